//! The options of a test, checked and parsed. They stay the same during a test.

pub mod connection;
pub mod dependencies;
pub mod given;
pub mod http;
pub mod input;
pub mod jvm;
pub mod liveness;
pub mod names;
pub mod part;
pub mod schemas;
pub mod server_url;

use std::error::Error;
use std::path::{Path, PathBuf};

use scenario::program::OWN_VALUE;
use scenario::secrets::Secrets;
use serde_json::{Map, Value};
use world::program::saved_files;

use crate::faults::ServiceFaultKind;
use crate::faults::point::Exclusion;
use connection::Connection;
use dependencies::{Dependencies, Kind};
use given::GivenOptions;
use http::{CALLER, Http};
use input::Input;
use jvm::Jvm;
use liveness::Liveness;
use names::{STDOUT, client_name};
use part::{Part, Sink, Source};
use schemas::Schemas;

const DEFAULT_PARTITIONS: u32 = 3;

/// The options of a test, checked against each other.
#[derive(Clone, Debug)]
pub struct Options {
    /// The program's name as a client.
    pub name: String,
    pub command: Vec<String>,
    /// The variables of `--env`, as a scenario has them. Their values are in the [`ProgramHost`](world::program::ProgramHost).
    pub env: Map<String, Value>,
    pub instances: u32,

    pub from: Vec<Source>,
    /// The places of results that the user has named.
    pub to: Vec<Sink>,
    pub dead_letters: Vec<String>,
    /// The topics of `--topic`.
    pub other_topics: Vec<String>,
    pub partitions: u32,
    /// The inputs per second of all runs, if the user has chosen them.
    pub rate: Option<f64>,
    /// A value that the user has chosen does not vary with the seed.
    pub are_partitions_given: bool,
    pub warms_up: bool,

    pub guarantee: String,
    pub same_state: bool,
    pub ordered: bool,
    pub only: Option<String>,
    /// The pattern of the inputs that may become dead letters without faults.
    pub invalid: Option<String>,
    pub ignored_fields: Vec<String>,
    pub fails_on_crash: bool,
    pub fails_on_loss: bool,
    /// The program's time to catch up, in seconds, if the user has chosen it.
    pub within: Option<f64>,

    /// The kinds of `--faults`. If there are none, all that apply are injected.
    pub chosen: Vec<ServiceFaultKind>,
    /// The kinds of `--also`.
    pub added: Vec<ServiceFaultKind>,
    pub skipped: Vec<ServiceFaultKind>,
    pub exclusions: Vec<Exclusion>,
    pub is_live: bool,
    /// The processor time of one run, in seconds.
    pub cpu_limit: f64,

    pub input: Input,
    pub schemas: Schemas,
    pub dependencies: Dependencies,
    pub http: Http,
    pub jvm: Jvm,
    pub liveness: Liveness,
    pub connection: Connection,
}

/// Options that do not describe a test.
#[derive(Debug, thiserror::Error)]
pub enum OptionsError {
    #[error("{0}")]
    Part(Box<dyn Error>),
    #[error("{0} has no meaning without topics\n  = help: name the program's input with --from TOPIC")]
    NoTopics(&'static str),
    #[error(
        "the test does not know where the program's results are\n  = help: name a topic with --to TOPIC, rows with \
         --results COMMAND, calls to a stub with --to http://HOST:PORT, or printed lines with --to stdout"
    )]
    NoSink,
    #[error("{flag} {}: this kind of fault needs {option}", kind.name())]
    FaultNeeds { flag: &'static str, kind: ServiceFaultKind, option: &'static str },
    #[error("--also adds {}, and --skip leaves it out\n  = help: remove it from one of them", .0.name())]
    AddedAndSkipped(ServiceFaultKind),
    #[error("--skip leaves no kind of fault\n  = help: `highwater test --help` lists them")]
    NoFaults,
    #[error(
        "the program's command is missing\n  = help: put it after --, as in `highwater test --from orders -- python3 \
         billing.py`, or keep the options and the command in the file highwater.args"
    )]
    NoCommand,
    #[error(
        "--same-state compares only topics and the lines of a command\n  = help: say where the state is with --to TOPIC \
         or --results COMMAND"
    )]
    NoState,
}

impl OptionsError {
    fn part(error: impl Into<Box<dyn Error>>) -> OptionsError {
        OptionsError::Part(error.into())
    }
}

impl Options {
    pub fn new(args: &GivenOptions) -> Result<Options, OptionsError> {
        if args.command.is_empty() {
            return Err(OptionsError::NoCommand);
        }
        let mut name = client_name(&Secrets::default().hide_arguments(&args.command));
        if name == CALLER && args.request.is_some() {
            name = "service".to_owned();
        }

        let schemas = Schemas::new(args, &name).map_err(OptionsError::part)?;
        let mut options = Options {
            input: Input::new(args, &schemas).map_err(OptionsError::part)?,
            schemas,
            dependencies: Dependencies::new(args, &name).map_err(OptionsError::part)?,
            http: Http::new(args, &name).map_err(OptionsError::part)?,
            jvm: Jvm::new(args),
            liveness: Liveness::new(args).map_err(OptionsError::part)?,
            connection: Connection::new(args).map_err(OptionsError::part)?,
            name,
            command: args.command.clone(),
            env: args.env.iter().map(|(name, _)| (name.clone(), OWN_VALUE.into())).collect(),
            instances: args.instances,
            from: Vec::new(),
            to: Vec::new(),
            dead_letters: without_repeats(args.dead_letters.iter().cloned()),
            other_topics: args.topic.clone(),
            partitions: args.partitions.unwrap_or(DEFAULT_PARTITIONS),
            rate: args.rate,
            are_partitions_given: args.partitions.is_some(),
            warms_up: args.warm_up,
            guarantee: args.guarantee.clone().unwrap_or_else(|| "at_least_once".to_owned()),
            same_state: args.same_state,
            ordered: args.ordered,
            only: args.only.clone(),
            invalid: args.invalid.clone(),
            ignored_fields: args.ignore_field.clone(),
            fails_on_crash: args.fail_on_crash,
            fails_on_loss: args.fail_on_loss,
            within: args.within,
            chosen: args.faults.clone(),
            added: args.also.clone(),
            skipped: args.skip.clone(),
            exclusions: args.skip_at.clone(),
            is_live: args.live,
            cpu_limit: args.cpu_limit,
        };
        options.set_places(args)?;
        Ok(options)
    }

    fn set_places(&mut self, args: &GivenOptions) -> Result<(), OptionsError> {
        let topics = args.from.iter().cloned().map(Source::Topic);
        self.from = without_repeats(topics.chain(self.parts().flat_map(Part::sources)));
        // A URL names an HTTP stub.
        let named = args.to.iter().filter(|to| !to.contains("://"));
        let named = named.map(|to| if to == STDOUT { Sink::Stdout } else { Sink::Topic(to.clone()) });
        self.to = without_repeats(named.chain(self.parts().flat_map(Part::sinks)));

        if !self.has_input() && self.to.contains(&Sink::Stdout) {
            return Err(OptionsError::NoTopics("--to stdout"));
        }
        if !self.has_delivery() && args.guarantee.is_some() {
            return Err(OptionsError::NoTopics("--guarantee"));
        }
        let has_state = |sink: &Sink| matches!(sink, Sink::Topic(_) | Sink::Command(_));
        if self.same_state && (self.to.is_empty() || !self.to.iter().all(has_state)) {
            return Err(OptionsError::NoState);
        }
        if self.has_input() && self.to.is_empty() {
            return Err(OptionsError::NoSink);
        }
        Ok(())
    }

    /// Returns the name of each source in a report.
    pub fn sources(&self) -> impl Iterator<Item = &str> {
        self.from.iter().map(|(Source::Topic(name) | Source::Requests(name))| name.as_str())
    }

    pub fn allows_loss(&self) -> bool {
        self.guarantee == "at_most_once"
    }

    pub fn forbids_duplicates(&self) -> bool {
        self.guarantee != "at_least_once"
    }

    /// Returns the groups of options in the order in which they edit a scenario.
    pub fn parts(&self) -> impl Iterator<Item = &dyn Part> {
        let parts: [&dyn Part; 7] = [
            &self.input,
            &self.schemas,
            &self.dependencies,
            &self.http,
            &self.jvm,
            &self.connection,
            &self.liveness,
        ];
        parts.into_iter()
    }

    pub fn files(&self) -> Vec<&Path> {
        self.parts().flat_map(Part::files).collect()
    }

    pub fn notes(&self) -> Vec<String> {
        let warm_up =
            "With --warm-up, input before the first fetch and faults before the first commit were not tried.";
        let mut notes: Vec<String> = self.parts().flat_map(Part::notes).collect();
        notes.extend(self.warms_up.then(|| warm_up.to_owned()));
        let excluded: Vec<String> = self.exclusions.iter().map(Exclusion::to_string).collect();
        notes.extend(
            (!excluded.is_empty())
                .then(|| format!("The search left out {} (--skip-at).", excluded.join(", "))),
        );
        notes
    }

    /// Returns the program, and the commands of `--with`, which may make results for it as the relay of an outbox does.
    pub fn workers(&self) -> impl Iterator<Item = &String> {
        let commands = self.dependencies.all.iter().filter(|it| it.kind == Kind::Command).map(|it| &it.name);
        [&self.name].into_iter().chain(commands)
    }

    pub fn has_input(&self) -> bool {
        !self.from.is_empty()
    }

    /// Returns true if the input comes from topics.
    pub fn consumes(&self) -> bool {
        matches!(self.from.first(), Some(Source::Topic(_)))
    }

    /// Returns the name under which the scenario of a failed seed is saved.
    pub fn file_name(&self, seed: u64) -> PathBuf {
        saved_files::scenario(&self.name).with_number(seed).into()
    }

    pub fn is_exactly_once(&self) -> bool {
        self.guarantee == "exactly_once"
    }

    /// Returns true if the program's results are checked, and not only its requests.
    pub fn has_delivery(&self) -> bool {
        self.has_input() || !self.to.is_empty()
    }
}

pub fn without_repeats<T: PartialEq>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut unique = Vec::new();
    for item in items {
        if !unique.contains(&item) {
            unique.push(item);
        }
    }
    unique
}
