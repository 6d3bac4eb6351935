//! The checked options of `highwater test`, and the named faults of each seed.

pub mod rhythm;
pub mod setting;

use std::error::Error;
use std::path::{Path, PathBuf};

use scenario::program::Delivery;
use scenario::secrets::Secrets;
use serde_json::{Map, Value};
use world::rng::derive;

use crate::faults::FaultKind;
use crate::faults::episode::Episode;
use crate::faults::point::{Exclusion, Outcome, Point};
use crate::options::connection::Connection;
use crate::options::dependencies::{Dependencies, Kind};
use crate::options::given::GivenOptions;
use crate::options::http::{CALLER, Http};
use crate::options::input::Input;
use crate::options::jvm::Jvm;
use crate::options::part::{Part, Sink, Source};
use crate::options::schemas::Schemas;
use crate::script::document::{BACKLOG, Expected, ReferenceRun, SHOP, UPSTREAM};
use crate::setup::rhythm::Rhythm;
use crate::setup::setting::Setting;

pub const BROKERS: [&str; 3] = ["broker-1", "broker-2", "broker-3"];
pub const STDOUT: &str = "stdout";

/// The program and its test, as the options and then the reference define them.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The program's name as a client.
    pub name: String,
    pub from: Vec<Source>,
    pub to: Vec<Sink>,
    /// The topics that exist from the start.
    pub topics: Vec<String>,
    /// True without `--to`: the reference then adds all topics that have results.
    pub finds_places: bool,
    /// The topics at whose writes faults aim.
    pub written_topics: Vec<String>,
    pub dead_letters: Vec<String>,
    pub partitions: u32,
    pub same_state: bool,
    pub warms_up: bool,
    pub expected: Expected,
    /// The places in which inputs had several results without faults, and never two equal ones.
    pub distinct: Vec<String>,
    /// The number of inputs of each steady feed. Without one, they send until the end of the steps.
    pub count: Option<u32>,
    /// Set for a run without faults.
    pub reference: Option<ReferenceRun>,
    pub ordered: bool,
    pub instances: u32,
    /// Not empty.
    pub kinds: Vec<FaultKind>,
    pub guarantee: String,
    pub only: Option<String>,
    pub command: Vec<String>,
    pub env: Map<String, Value>,
    /// The inputs per second of the runs without faults.
    pub rate: f64,
    /// What the user has chosen does not vary with the seed.
    pub is_rate_given: bool,
    pub varies_partitions: bool,
    /// A number of partitions with which the program has failed without faults.
    pub unsupported_partitions: Option<u32>,
    /// True if it has failed without faults when its results had more partitions than its inputs.
    pub needs_equal_partitions: bool,
    pub skipped: Vec<FaultKind>,
    pub exclusions: Vec<Exclusion>,
    pub setting: Setting,
    pub rhythm: Rhythm,
    pub is_live: bool,
    pub fails_on_crash: bool,
    pub fails_on_loss: bool,
    /// The program's time to catch up, in seconds.
    pub within: f64,
    /// The processor time of one run, in seconds.
    pub cpu_limit: f64,
    pub input: Input,
    pub schemas: Schemas,
    pub dependencies: Dependencies,
    pub http: Http,
    pub jvm: Jvm,
    pub connection: Connection,
}

/// Options that do not describe a test.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    #[error("{0}")]
    Part(Box<dyn Error>),
    #[error("{0} has no meaning without topics\n  = help: name the program's input with --from TOPIC")]
    NoTopics(&'static str),
    #[error("--faults {}: this kind of fault needs {option}", kind.name())]
    FaultNeeds { kind: FaultKind, option: &'static str },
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

impl SetupError {
    fn part(error: impl Into<Box<dyn Error>>) -> SetupError {
        SetupError::Part(error.into())
    }
}

impl Setup {
    pub fn new(args: &GivenOptions) -> Result<Setup, SetupError> {
        if args.command.is_empty() {
            return Err(SetupError::NoCommand);
        }
        let mut name = client_name(&Secrets::default().hide_arguments(&args.command));
        if name == CALLER && args.request.is_some() {
            name = "service".to_owned();
        }
        let schemas = Schemas::new(args, &name).map_err(SetupError::part)?;
        let mut setup = Setup {
            input: Input::new(args, &schemas).map_err(SetupError::part)?,
            schemas,
            dependencies: Dependencies::new(args, &name).map_err(SetupError::part)?,
            http: Http::new(args, &name).map_err(SetupError::part)?,
            jvm: Jvm::new(args),
            connection: Connection::new(args).map_err(SetupError::part)?,
            name,
            from: Vec::new(),
            to: Vec::new(),
            topics: Vec::new(),
            finds_places: args.to.is_empty(),
            written_topics: Vec::new(),
            dead_letters: without_repeats(args.dead_letters.iter().cloned()),
            partitions: args.partitions.unwrap_or(3),
            same_state: args.same_state,
            warms_up: args.warm_up,
            expected: if args.same_state { Expected::Any } else { Expected::OneResult },
            distinct: Vec::new(),
            count: None,
            reference: None,
            ordered: args.ordered,
            instances: args.instances,
            kinds: Vec::new(),
            guarantee: args.guarantee.clone().unwrap_or_else(|| "at_least_once".to_owned()),
            only: args.only.clone(),
            command: args.command.clone(),
            env: args.env.iter().map(|(name, value)| (name.clone(), value.as_str().into())).collect(),
            rate: args.rate.unwrap_or(20.0),
            is_rate_given: args.rate.is_some(),
            varies_partitions: args.partitions.is_none(),
            unsupported_partitions: None,
            needs_equal_partitions: false,
            skipped: args.skip.clone(),
            exclusions: args.skip_at.clone(),
            setting: Setting::default(),
            rhythm: Rhythm::default(),
            is_live: args.live,
            fails_on_crash: args.fail_on_crash,
            fails_on_loss: args.fail_on_loss,
            within: args.within,
            cpu_limit: args.cpu_limit,
        };
        setup.set_places(args)?;
        let mut widest = setup.clone();
        if setup.has_input() && setup.finds_places && !args.only_prints {
            // Faults on writes can be refused only when the reference has found no topic.
            widest.add_result_topic("results");
        }
        setup.kinds = widest.chosen_kinds(args)?;
        Ok(setup)
    }

    /// Returns the kinds of faults that the options select for the current places.
    pub fn chosen_kinds(&self, args: &GivenOptions) -> Result<Vec<FaultKind>, SetupError> {
        for &kind in &args.faults {
            kind.missing_option(self)
                .map_or(Ok(()), |option| Err(SetupError::FaultNeeds { kind, option }))?;
        }
        let is_skipped = |kind: &FaultKind| args.skip.contains(kind);
        let is_chosen = |kind: &FaultKind| match args.faults.is_empty() {
            true => kind.is_default(self) && !is_skipped(kind) && !kind.overlaps().iter().any(is_skipped),
            false => args.faults.contains(kind),
        };
        let kinds: Vec<FaultKind> = FaultKind::all().filter(is_chosen).collect();
        if kinds.is_empty() { Err(SetupError::NoFaults) } else { Ok(kinds) }
    }

    fn set_places(&mut self, args: &GivenOptions) -> Result<(), SetupError> {
        let topics = args.from.iter().cloned().map(Source::Topic);
        self.from = without_repeats(topics.chain(self.parts().flat_map(Part::sources)));
        // A URL names an HTTP stub.
        let named = args.to.iter().filter(|to| !to.contains("://"));
        let named = named.map(|to| if to == STDOUT { Sink::Stdout } else { Sink::Topic(to.clone()) });
        self.to = without_repeats(named.chain(self.parts().flat_map(Part::sinks)));
        if !self.has_input() && self.to.contains(&Sink::Stdout) {
            return Err(SetupError::NoTopics("--to stdout"));
        }
        if !self.has_delivery() && args.guarantee.is_some() {
            return Err(SetupError::NoTopics("--guarantee"));
        }
        if self.has_input() && self.to.is_empty() {
            self.to.push(Sink::Stdout);
        }
        if self.same_state && !self.to.iter().all(|sink| matches!(sink, Sink::Topic(_) | Sink::Command(_))) {
            return Err(SetupError::NoState);
        }
        self.written_topics = self.result_topics().cloned().collect();
        let topics = [&args.from, &self.written_topics, &args.dead_letters, &args.topic];
        self.topics = without_repeats(topics.into_iter().flatten().cloned());
        Ok(())
    }

    /// Returns true if printed lines are taken for results only because no other place is known.
    pub fn assumes_stdout(&self) -> bool {
        self.finds_places && self.to == [Sink::Stdout]
    }

    pub fn add_result_topic(&mut self, topic: &str) {
        if self.assumes_stdout() {
            self.to.clear();
        }
        self.to.push(Sink::Topic(topic.to_owned()));
        if !self.topics.iter().any(|known| known == topic) {
            self.topics.push(topic.to_owned());
        }
    }

    /// Returns the name of each source in a report.
    pub fn sources(&self) -> impl Iterator<Item = &str> {
        self.from.iter().map(|(Source::Topic(name) | Source::Requests(name))| name.as_str())
    }

    /// Returns the name of each sink in a scenario and a report.
    pub fn places(&self) -> Vec<String> {
        let delivery = Delivery { to: self.to.clone(), ..Delivery::default() };
        (0..self.to.len()).map(|sink| delivery.place(sink)).collect()
    }

    /// Returns the name by which the user knows a place.
    pub fn label(&self, place: &str) -> String {
        match self.places().iter().zip(&self.to).find(|(name, _)| *name == place) {
            Some((_, Sink::Command(_))) => place.replace("command", "--results"),
            _ => place.to_owned(),
        }
    }

    /// Returns the number of inputs that a steady feed sends in this time.
    pub fn inputs_in(&self, seconds: f64) -> u32 {
        (self.rate * seconds).ceil() as u32
    }

    pub fn with_setting(&self, setting: Setting) -> Setup {
        Setup { setting: setting.within(self), ..self.clone() }
    }

    /// Returns the inputs per second in the current setting.
    pub fn input_rate(&self) -> f64 {
        self.setting.rate.unwrap_or(self.rate)
    }

    pub fn forbids_duplicates(&self) -> bool {
        self.guarantee != "at_least_once"
    }

    /// Returns the groups of options in the order in which they edit a scenario.
    pub fn parts(&self) -> impl Iterator<Item = &dyn Part> {
        let parts: [&dyn Part; 7] = [
            &self.setting,
            &self.input,
            &self.schemas,
            &self.dependencies,
            &self.http,
            &self.jvm,
            &self.connection,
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

    pub fn result_topics(&self) -> impl Iterator<Item = &String> {
        self.to.iter().filter_map(|sink| if let Sink::Topic(topic) = sink { Some(topic) } else { None })
    }

    pub fn with_one_instance(&self) -> Setup {
        Setup { instances: 1, ..self.clone() }
    }

    /// Returns the name under which the scenario of a failed seed is saved.
    pub fn file_name(&self, seed: u64) -> PathBuf {
        format!("{}-seed-{seed}.json", self.name).into()
    }

    pub fn is_exactly_once(&self) -> bool {
        self.guarantee == "exactly_once"
    }

    /// Returns true if the program's results are checked, and not only its requests.
    pub fn has_delivery(&self) -> bool {
        self.has_input() || !self.to.is_empty()
    }

    /// Describes the promise: `orders to invoices, at_least_once`.
    pub fn promise(&self) -> String {
        let order = if self.ordered { ", in order" } else { "" };
        let from = self.from.iter().map(|source| match source {
            Source::Topic(topic) => topic,
            Source::Requests(_) => "requests",
        });
        let to = self.places().into_iter().map(|place| self.label(&place));
        let from = from.collect::<Vec<_>>().join(" and ");
        let to = to.collect::<Vec<_>>().join(" and ");
        match (self.has_input(), self.has_delivery()) {
            _ if self.same_state => format!("{from} to {to}, same state"),
            (true, _) => format!("{from} to {to}, {}{order}", self.guarantee),
            (false, true) => format!("writes to {to}, {}", self.guarantee),
            (false, false) => "requests only".to_owned(),
        }
    }

    pub fn named_kinds(&self) -> Vec<FaultKind> {
        self.kinds.iter().copied().filter(|kind| kind.is_named()).collect()
    }

    /// Returns true if the options let the search try an outcome at a point.
    pub fn tries(&self, point: &Point, outcome: Outcome) -> bool {
        self.kinds.contains(&outcome.kind(point))
            && !self.exclusions.iter().any(|it| it.covers(point, outcome))
    }

    /// Returns true if the test aims faults at the program's points.
    pub fn searches(&self) -> bool {
        self.kinds.iter().any(|kind| !kind.is_named())
    }

    /// Returns the named faults of a seed. Seeds from 1 go through the kinds in rounds, so that a few seeds try all of them.
    /// The first round has one fault in each run. Later ones add a random fault, and every second one starts with a backlog.
    pub fn named_episodes(&self, seed: u64) -> Vec<Episode> {
        let named = self.named_kinds();
        if named.is_empty() {
            return Vec::new();
        }
        let (index, count) = (seed.wrapping_sub(1), named.len() as u64);
        let (round, first) = (index / count, named[(index % count) as usize]);
        let mut rng = derive(seed, "test/kinds");
        let mut kinds = vec![(first, round)];
        if round > 0 && self.has_input() {
            let second = named[rng.below(count) as usize];
            let is_once_only =
                matches!(second, FaultKind::KillAtStart | FaultKind::AbortedInput | FaultKind::Backlog);
            if !is_once_only || second != first {
                kinds.insert(usize::from(second != FaultKind::KillAtStart), (second, rng.below(6)));
            }
            let can_start =
                |(kind, _): &(FaultKind, u64)| !matches!(kind, FaultKind::Backlog | FaultKind::KillAtStart);
            if round % 2 == 1 && self.kinds.contains(&FaultKind::Backlog) && kinds.iter().all(can_start) {
                kinds.insert(0, (FaultKind::Backlog, 0));
            }
        }
        kinds
            .into_iter()
            .zip(0..)
            .map(|((kind, form), position)| Episode::named(kind, form, (seed, position)))
            .collect()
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

/// Returns a client name for a command: that of its script, module or main class, or else of the executable.
fn client_name(command: &[String]) -> String {
    const SCRIPTS: [&str; 10] = ["py", "js", "mjs", "cjs", "ts", "jar", "java", "rb", "sh", "dll"];
    let follows =
        |index: usize, options: &[&str]| index > 0 && options.contains(&command[index - 1].as_str());
    let is_class_path = |index: usize| follows(index, &["-cp", "-classpath", "--class-path"]);
    let is_java = command.first().is_some_and(|executable| Path::new(executable).ends_with("java"));
    let name = command.iter().enumerate().find_map(|(index, word)| {
        let path = Path::new(word);
        if is_class_path(index) || word.starts_with('-') {
            None
        } else if path.extension().is_some_and(|found| SCRIPTS.iter().any(|known| found == *known)) {
            path.file_stem()?.to_str()
        } else {
            (follows(index, &["-m"]) || is_java && index > 0).then(|| word.rsplit('.').next())?
        }
    });
    let name = name.or_else(|| Path::new(command.first()?).file_name()?.to_str()).unwrap_or_default();
    let plain = |c: char| if c.is_ascii_alphanumeric() || c == '_' { c } else { '-' };
    let name: String = name.chars().map(plain).take(40).collect();
    if is_reserved_name(&name) { "service".to_owned() } else { name }
}

/// Returns whether the scenarios of a test cannot give this name to a program.
pub fn is_reserved_name(name: &str) -> bool {
    let stem = name.trim_end_matches(|c: char| c.is_ascii_digit());
    let is_taken = scenario::RESERVED.into_iter().chain(["sender", "receiver"]).any(|taken| taken == name)
        || [SHOP, BACKLOG, UPSTREAM].contains(&stem)
        || name.starts_with("broker-")
        || name.starts_with("controller-");
    is_taken || !name.starts_with(|c: char| c.is_ascii_alphabetic())
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Checks options that are written as on the command line.
    pub fn setup(options: &str) -> Result<Setup, SetupError> {
        let command = vec!["./billing".to_owned()];
        let mut given =
            GivenOptions { command, instances: 1, within: 60.0, cpu_limit: 120.0, ..GivenOptions::default() };
        let mut words = options.split_whitespace().map(str::to_owned);
        while let Some(flag) = words.next() {
            let mut value = || words.next().unwrap();
            match flag.as_str() {
                "--from" => given.from.push(value()),
                "--to" => given.to.push(value()),
                "--dead-letters" => given.dead_letters.push(value()),
                "--value" => given.value.push(value()),
                "--values" => given.values.push(value()),
                "--with" => given.with.push(value()),
                "--results" => given.results.push(value()),
                "--stub" => given.stub.push(crate::options::http::parse_stub(&value()).unwrap()),
                "--faults" => given.faults.push(value().parse().unwrap()),
                "--skip" => given.skip.push(value().parse().unwrap()),
                "--skip-at" => given.skip_at.push(Exclusion::parse(&value()).unwrap()),
                "--guarantee" => given.guarantee = Some(value()),
                "--only" => given.only = Some(value()),
                "--partitions" => given.partitions = Some(value().parse().unwrap()),
                "--rate" => given.rate = Some(value().parse().unwrap()),
                "--instances" => given.instances = value().parse().unwrap(),
                "--same-state" => given.same_state = true,
                "--warm-up" => given.warm_up = true,
                "--ordered" => given.ordered = true,
                "--fail-on-crash" => given.fail_on_crash = true,
                "--live" => given.live = true,
                _ => panic!("the tests do not know {flag}"),
            }
        }
        Setup::new(&given)
    }

    #[test]
    fn every_seed_has_a_valid_scenario_and_the_first_ones_try_every_kind() {
        let all = [
            "",
            "--to b",
            "--from a",
            "--from a --from b --to c --to d --dead-letters e --guarantee exactly_once --partitions 1",
            "--from a --to b --same-state --warm-up --rate 0.5",
            "--from a --to b --ordered --only k[0-5]",
            "--from a --to b --guarantee exactly_once --instances 3",
        ];
        for options in all {
            [options.to_owned(), format!("{options} --live")]
                .iter()
                .for_each(|options| check_named_faults(options));
        }
    }

    fn check_named_faults(options: &str) {
        let setup = setup(options).unwrap();
        let first: Vec<FaultKind> = (1..=setup.named_kinds().len() as u64)
            .map(|seed| setup.named_episodes(seed)[0].faults[0].kind())
            .collect();
        assert_eq!(first, setup.named_kinds());
        for seed in (0..60).chain([u64::MAX]) {
            let text = setup.document(&setup.named_episodes(seed)).to_string();
            let file =
                scenario::parse(Path::new("t.json"), text).unwrap_or_else(|e| panic!("{options}: {e}"));
            let scenario = file.variant(None).unwrap();
            assert_eq!(scenario.warnings, Vec::<String>::new(), "{options}");
            if setup.is_live {
                live::check(&scenario, live::NodeKind::Highwater, &file.text)
                    .unwrap_or_else(|e| panic!("{e:?}"));
            }
        }
    }

    #[test]
    fn options_without_meaning_are_refused() {
        assert!(matches!(setup("--to stdout"), Err(SetupError::NoTopics(_))));
        assert!(matches!(setup("--guarantee exactly_once"), Err(SetupError::NoTopics(_))));
        assert!(matches!(setup("--from a --value {}"), Err(SetupError::Part(_))));
        assert!(matches!(
            setup("--from a --to stdout --faults lost-ack"),
            Err(SetupError::FaultNeeds { .. })
        ));
        assert!(matches!(setup("--from a --values ."), Err(SetupError::Part(_))));
    }

    #[test]
    fn a_line_of_spaces_in_a_file_of_values_is_empty() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (text, is_valid) in [("a {message}\n \t\nb {message}\n", true), ("  \n", false)] {
            std::fs::write(&file, text).unwrap();
            assert_eq!(
                setup(&format!("--from a --values {}", file.path().display())).is_ok(),
                is_valid,
                "{text}"
            );
        }
    }

    #[test]
    fn a_program_is_named_after_its_script_or_executable() {
        for (command, name) in [
            ("python3 -u src/billing.py --fast", "billing"),
            ("python3 -m shop.billing", "billing"),
            ("java -Xmx1g -cp lib/a.jar com.shop.Billing x", "Billing"),
            ("java -jar billing-1.2.jar", "billing-1-2"),
            ("bin/billing --port 1", "billing"),
            ("./shop", "service"),
            ("node broker-1.js", "service"),
            ("..", "service"),
        ] {
            assert_eq!(
                client_name(&command.split(' ').map(str::to_owned).collect::<Vec<_>>()),
                name,
                "{command}"
            );
        }
    }
}
