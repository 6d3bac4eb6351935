//! The options of `highwater test`.

use std::path::PathBuf;

use clap::builder::{PossibleValue, TypedValueParser};
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};
use scenario::program::InputFilter;

use super::arg_groups::{ConnectionArgs, DependencyArgs, HttpArgs, InputArgs, SchemaArgs};
use crate::cli::groups::nodes::KafkaArgs;
use crate::cli::groups::reports::ReportArgs;
use crate::cli::groups::seeds::{ManySeeds, Shard, Stopping, parse_budget};
use crate::cli::spelling;
use crate::cli::up::passwords;
use service_test::faults::ServiceFaultKind;
use service_test::faults::point::Exclusion;
use service_test::options::given::GivenOptions;

/// Options of `highwater test`.
#[derive(Args, Debug)]
#[command(mut_args(describe_for_test))]
pub struct TestArgs {
    /// A topic that the program reads, to which Highwater writes input; may be repeated
    ///
    /// Without it, the program is tested as a producer, and is not killed.
    #[arg(long, value_name = "TOPIC", group = "source")]
    pub from: Vec<String>,
    /// A topic for the program's results, or `stdout` if it prints them; may be repeated
    ///
    /// Each input needs a result in some sink, and each sink needs results. With neither input nor results, only the program's requests are checked.
    #[arg(long, value_name = "TOPIC")]
    pub to: Vec<String>,
    /// Another topic that must exist from the start; may be repeated
    ///
    /// Other topics are created when a client asks for that, as in Kafka.
    #[arg(long, value_name = "TOPIC")]
    pub topic: Vec<String>,
    /// Partitions of each topic, from 1 to 12 [default: 3, and varied by later seeds]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=12))]
    pub partitions: Option<u32>,
    /// Read options, and after `--` the command, from this file [default: highwater.args, unless the command line has
    /// a command and --from, --to or --request]
    ///
    /// Words are quoted as in a shell, nothing is expanded, and # starts a comment. Paths are relative to the current
    /// directory. An option or a command on the command line replaces the file's; --env adds to it. The folder
    /// highwater-failures and the file highwater-accepted.json are read from beside it, or for billing.args,
    /// billing-failures and billing-accepted.json.
    #[arg(long, value_name = "FILE")]
    pub options: Option<PathBuf>,
    /// Run nothing; print the scenario of this seed with named faults, without what earlier runs would add to it
    #[arg(
        long,
        value_name = "SEED",
        conflicts_with_all = ["seeds", "seed", "fail_fast", "jobs", "budget", "keep_going", "shard", "merge", "live", "KafkaArgs", "html", "json", "jsonl", "junit", "sarif", "github", "verbose", "quiet"]
    )]
    pub print: Option<u64>,
    /// The program and its arguments. It runs with your rights and without a sandbox
    ///
    /// It starts in the current directory, finds the brokers in KAFKA_BOOTSTRAP_SERVERS, and is started again after
    /// a kill or an exit code other than 0: at first after a second, and after up to 30 s if it keeps exiting.
    #[arg(last = true, value_name = "COMMAND")]
    pub command: Vec<String>,
    #[command(flatten)]
    pub input: InputArgs,
    /// Inputs per second for each source, from 0.1 to 10000 [default: 20, or less for a slow program; varied by later seeds]
    #[arg(long, value_name = "N", requires = "source", value_parser = parse_rate, help_heading = "Input")]
    pub rate: Option<f64>,
    /// Start the input only when the program reads, and the faults only when it has committed
    ///
    /// This accepts that a new group with auto.offset.reset=latest skips earlier input.
    #[arg(long, requires = "from", help_heading = "Input")]
    pub warm_up: bool,
    /// The program's delivery guarantee [default: at-least-once]
    ///
    /// Repeated results fail only at-most-once and exactly-once.
    #[arg(long, value_parser = spelling::guarantee(), help_heading = "Checks")]
    pub guarantee: Option<String>,
    /// Also require that the results for each key are in the order of their inputs
    #[arg(long, requires = "from", help_heading = "Checks")]
    pub ordered: bool,
    /// Require the final state of a run without faults, in place of results for each input
    ///
    /// The state is the lines of --results in any order, and the last value for each key of the topics of --to. This
    /// tests counters and aggregates.
    #[arg(long, requires = "from", conflicts_with_all = ["guarantee", "ordered", "only", "result_id"], help_heading = "Checks")]
    pub same_state: bool,
    /// Require a result only for the inputs whose value contains a match of this regular expression
    /// [default: all inputs]
    ///
    /// This declares a filter. If the program skips other inputs, the test fails.
    #[arg(long, value_name = "REGEX", requires = "source", value_parser = parse_filter, help_heading = "Checks")]
    pub only: Option<String>,
    /// Let the inputs whose value contains a match of this regular expression become dead letters even without faults
    ///
    /// They must still not be lost.
    #[arg(long, value_name = "REGEX", requires = "source", value_parser = parse_filter, help_heading = "Checks")]
    pub invalid: Option<String>,
    /// Do not compare this field of the results with the runs without faults; may be repeated
    ///
    /// Name it as the report does, such as customer.name or 'column 3'. The name of an object covers all its fields.
    #[arg(
        long,
        value_name = "NAME",
        requires = "source",
        conflicts_with = "same_state",
        help_heading = "Checks"
    )]
    pub ignore_field: Vec<String>,
    /// A topic for inputs that the program gives up during a fault, which are counted and not lost; may be repeated
    ///
    /// Topics with dlt, dlq or dead-letter in their name need no option.
    #[arg(long, value_name = "TOPIC", requires = "source", help_heading = "Checks")]
    pub dead_letters: Vec<String>,
    /// The program's time to catch up after the last fault, in virtual time [default: 60s, or more if its results come late]
    ///
    /// After a long outage it gets six minutes more, because it may be in a long pause between retries.
    #[arg(long, value_name = "TIME", value_parser = parse_budget, help_heading = "Checks")]
    pub within: Option<f64>,
    /// Fail even for a crash from which the program recovers, if all faults of the run are retriable
    #[arg(long, help_heading = "Checks")]
    pub fail_on_crash: bool,
    /// Fail if an acknowledged message is lost, even if Kafka allows the loss, as it does with acks=1
    #[arg(long, help_heading = "Checks")]
    pub fail_on_loss: bool,
    /// Set an environment variable of the program; may be repeated
    ///
    /// Reports hide its value, also where the program prints it. The saved scenario of a failure has only its name.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_variable, help_heading = "Program")]
    pub env: Vec<(String, String)>,
    /// Number of processes of the program, from 1 to 10
    ///
    /// With two or more, partitions move between them. Derive a transactional.id from the variable
    /// HIGHWATER_INSTANCE.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=10), help_heading = "Program")]
    pub instances: u32,
    /// Restart the program when this liveness probe fails: a port and a path such as ':8080/health', or a command
    ///
    /// As in Kubernetes, the probe checks every 10 s, waits 1 s for the result, and restarts after 3 failures in a row.
    #[arg(long, value_name = "PROBE", conflicts_with = "live", help_heading = "Program")]
    pub liveness: Option<String>,
    /// Do not give a JVM the options that shorten its start
    #[arg(long, help_heading = "Program")]
    pub no_jvm_defaults: bool,
    /// Give up a seed whose programs have used this much processor time (exits with 7 unless a seed fails)
    ///
    /// A long run gets this time for every three of its faults.
    #[arg(long, value_name = "TIME", value_parser = parse_budget, default_value = "2m", conflicts_with = "live", help_heading = "Program")]
    pub cpu_limit: f64,
    /// Inject only these kinds of faults; one of the search starts a search [default: all that apply]
    #[arg(long, alias = "fault", value_name = "KIND,…", value_delimiter = ',', value_parser = fault_kind(), help_heading = "Faults")]
    pub faults: Vec<ServiceFaultKind>,
    /// Also inject these kinds, which are left out by default: tombstone, aborted-input, or with --ordered rejected-write
    #[arg(
        long,
        value_name = "KIND,…",
        value_delimiter = ',',
        value_parser = fault_kind(),
        conflicts_with = "faults",
        hide_possible_values = true,
        help_heading = "Faults"
    )]
    pub also: Vec<ServiceFaultKind>,
    /// Do not inject these kinds of faults, nor other kinds that can have the same effect
    #[arg(
        long,
        value_name = "KIND,…",
        value_delimiter = ',',
        alias = "without",
        value_parser = fault_kind(),
        conflicts_with = "faults",
        hide_possible_values = true,
        help_heading = "Faults"
    )]
    pub skip: Vec<ServiceFaultKind>,
    /// Search, but do not aim at these APIs, or only not with these errors, such as OffsetFetch:NOT_COORDINATOR
    ///
    /// Named faults are not affected. To get past one known bug, prefer an entry in highwater-accepted.json.
    #[arg(long, value_name = "API[:ERROR],…", value_delimiter = ',', value_parser = Exclusion::parse, conflicts_with = "live", help_heading = "Faults")]
    pub skip_at: Vec<Exclusion>,
    #[command(flatten)]
    pub dependencies: DependencyArgs,
    #[command(flatten)]
    pub http: HttpArgs,
    #[command(flatten)]
    pub schemas: SchemaArgs,
    #[command(flatten)]
    pub connection: ConnectionArgs,
    /// Run on real nodes on this machine, in real time
    ///
    /// A failure is not shrunk, and a seed repeats the faults but not their timing.
    #[arg(long, conflicts_with_all = ["html", "KafkaArgs"], help_heading = "Nodes")]
    pub live: bool,
    #[command(flatten)]
    pub kafka: KafkaArgs,
    #[command(flatten)]
    pub seeds: ManySeeds,
    #[command(flatten)]
    pub stopping: Stopping,
    #[command(flatten)]
    pub shard: Shard,
    /// Run nothing; merge the --jsonl files of all shards of this test, and save their scenarios
    ///
    /// --html then writes only the overview.
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = ["shard", "jsonl"])]
    pub merge: Vec<PathBuf>,
    #[command(flatten)]
    pub reports: ReportArgs,
    /// Write an overview, index.html, and a page of each saved failure to this directory
    #[arg(long, value_name = "DIR")]
    pub html: Option<PathBuf>,
    /// Write one line of JSON per run to this file, in seed order; `-` is standard output
    #[arg(long, value_name = "FILE")]
    pub jsonl: Option<PathBuf>,
}

impl TestArgs {
    /// Returns the options that say what is tested. The error is about `--user`.
    pub fn given_options(&self) -> Result<GivenOptions, String> {
        let users = self.connection.user.iter().map(|text| passwords::user(text));
        Ok(GivenOptions {
            from: self.from.clone(),
            to: self.to.clone(),
            dead_letters: self.dead_letters.clone(),
            topic: self.topic.clone(),
            partitions: self.partitions,
            same_state: self.same_state,
            guarantee: self.guarantee.clone(),
            ordered: self.ordered,
            only: self.only.clone(),
            invalid: self.invalid.clone(),
            ignore_field: self.ignore_field.clone(),
            instances: self.instances,
            rate: self.rate,
            warm_up: self.warm_up,
            env: self.env.clone(),
            no_jvm_defaults: self.no_jvm_defaults,
            liveness: self.liveness.clone(),
            faults: self.faults.clone(),
            also: self.also.clone(),
            skip: self.skip.clone(),
            skip_at: self.skip_at.clone(),
            fail_on_crash: self.fail_on_crash,
            fail_on_loss: self.fail_on_loss,
            within: self.within,
            cpu_limit: self.cpu_limit,
            live: self.live,
            command: self.command.clone(),
            value: self.input.value.clone(),
            values: self.input.values.clone(),
            key: self.input.key.clone(),
            header: self.input.header.clone(),
            key_format: self.input.key_format.clone(),
            value_format: self.input.value_format.clone(),
            id: self.input.id.clone(),
            result_id: self.input.result_id.clone(),
            first: self.input.first,
            broker_address: self.connection.broker_address.clone(),
            value_schema: self.schemas.value_schema.clone(),
            key_schema: self.schemas.key_schema.clone(),
            wire_format: self.schemas.wire_format,
            result_schema: self.schemas.result_schema.clone(),
            subject: self.schemas.subject.clone(),
            schema_path: self.schemas.schema_path.clone(),
            with: self.dependencies.with.clone(),
            sql: self.dependencies.sql.clone(),
            results: self.dependencies.results.clone(),
            request: self.http.request.clone(),
            response_id: self.http.response_id.clone(),
            stub: self.http.stub.clone(),
            users: users.collect::<Result<_, _>>()?,
        })
    }

    /// Returns true if standard output is reserved for JSON.
    pub fn json_on_stdout(&self) -> bool {
        self.reports.json || self.jsonl.as_ref().is_some_and(|path| path.as_os_str() == "-")
    }
}

/// [`TestArgs`], whose many definitions are built only for this command, so that the others start faster.
#[derive(Debug)]
pub struct LazyTestArgs(pub Box<TestArgs>);

impl Args for LazyTestArgs {
    fn augment_args(command: Command) -> Command {
        command.defer(|command| {
            // The doc comments of the structs would replace the command's description.
            let about = command.get_about().cloned().unwrap_or_default();
            let long_about = command.get_long_about().cloned().unwrap_or_default();
            let command = TestArgs::augment_args(command).about(about).long_about(long_about);
            command.next_help_heading(None)
        })
    }

    fn augment_args_for_update(command: Command) -> Command {
        TestArgs::augment_args_for_update(command)
    }
}

impl FromArgMatches for LazyTestArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<LazyTestArgs, clap::Error> {
        Box::from_arg_matches(matches).map(LazyTestArgs)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.0.update_from_arg_matches(matches)
    }
}

/// Says in the help of a shared option what it means for a test.
fn describe_for_test(arg: Arg) -> Arg {
    let (summary, details) = match arg.get_id().as_str() {
        "seeds" => (
            "Search with these seeds, such as 1..500 or 5,8, in place of the gate",
            "A search without it has 1..100, or 1..50 with only named --faults. With --budget it has as many as fit, \
             and with --live one for each kind of fault.",
        ),
        "seed" => (
            "Search with only this seed",
            "A search learns from its earlier seeds. So to repeat a failure, run the scenario that it has saved.",
        ),
        "jobs" => {
            ("Number of parallel runs [default: the number of cores; with --live, 1]", "At most 16 are used.")
        }
        "budget" => (
            "Search for this much real time, such as 30s, 10m or 2h",
            "The exit code is 7 if it ends before the last of --seeds, or before each named fault was tried.",
        ),
        "shard" => (
            "Search with every Nth seed: 2/5 is the second of five shards",
            "The lines of --jsonl then have all that --merge needs, including the saved scenarios.",
        ),
        _ => return arg,
    };
    arg.help(summary).long_help(format!("{summary}\n\n{details}"))
}

fn fault_kind() -> impl TypedValueParser<Value = ServiceFaultKind> {
    let kinds = ServiceFaultKind::all().map(|kind| PossibleValue::new(kind.name()).help(kind.about()));
    spelling::listed(kinds).map(|name| name.parse().expect("the list has only names of kinds"))
}

fn parse_rate(text: &str) -> Result<f64, &'static str> {
    let rate = text.parse().ok().filter(|rate| (0.1..=10_000.0).contains(rate));
    rate.ok_or("expected a number from 0.1 to 10000")
}

fn parse_filter(text: &str) -> Result<String, String> {
    InputFilter::new(text).map(|_| text.to_owned()).map_err(|error| error.to_string())
}

fn parse_variable(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("expected a name and a value, such as MODE=fast")?;
    if value == wire::security::HIDDEN {
        return Err("the value was hidden in the report that this is copied from; fill it in again");
    }
    Ok((name.to_owned(), value.to_owned()))
}
