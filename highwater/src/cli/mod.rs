//! The `highwater` command line: arguments, output and exit codes.
//!
//! Exit codes: 0 pass; 1 an expectation failed; 2 bad usage or an invalid scenario; 3 a violation that the
//! scenario does not allow; 4 the cluster did not recover; 5 the run is not deterministic; 6 a node stopped
//! on an assertion; 7 a sweep ended before all of its runs were complete; 130 interrupted.

mod answer;
mod apache;
mod audit;
mod broker;
mod check;
mod ci;
mod compare;
mod ctl;
mod explore;
mod files;
mod film;
mod forecast;
mod grade;
mod groups;
mod guesses;
mod help;
mod import;
mod input;
mod json;
mod kafka;
mod learn;
mod list;
mod live;
mod matrix;
mod monitoring;
mod new;
mod options;
mod out;
mod overview;
mod page;
mod pages;
mod plans;
mod printer;
mod programs;
mod record;
mod replay;
mod run;
mod run_output;
mod saved_failure;
mod shell;
mod shrink;
mod spelling;
mod stacks;
mod sweep;
mod sweep_inputs;
mod test;
mod ticker;
mod ui;
mod up;
mod wait;
mod what_if;

use std::ffi::OsString;
use std::io::IsTerminal;
use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};

/// Exit code for bad usage, or a file that cannot be read or written.
pub const USAGE: u8 = 2;
/// Exit code after ^C; the results so far are printed.
pub const INTERRUPTED: u8 = 130;

/// A Kafka cluster that you can break on purpose, and get the very same break back from a seed.
#[derive(Parser, Debug)]
#[command(name = "highwater", bin_name = "highwater", version = record::VERSION)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Run a scenario once and show what happened
    Run(Box<run::RunArgs>),
    /// Test your own Kafka program under faults, without a scenario file
    ///
    /// Starts three brokers and topics with three replicas. A run without faults shows which results each input
    /// has. By default the test is a quick gate: it tries each named fault, and the failures in the folder
    /// highwater-failures. With --seeds or --budget, it searches for rarer faults. The first failure that
    /// highwater-accepted.json does not list ends the test, and is shrunk and saved in the current directory.
    /// So that runs are short, a broker's session lasts 5 s, its heartbeat interval is 1 s, and the
    /// first rebalance of a group waits 0.5 s.
    Test(test::LazyTestArgs),
    /// Replay a recorded run and compare it with the record
    ///
    /// It has all options of `run`. The verdict says whether the failure is the recorded one. Exits with 5 if this build
    /// wrote the record and the run differs.
    Replay(Box<run::RunArgs>),
    /// Run scenarios with many seeds, to find one that fails
    Sweep(sweep::SweepArgs),
    /// Find what your cluster loses, and how long it is down, when one part fails
    ///
    /// Exits with 0 without findings, with 1 with findings, and with 7 if --budget ended it early, a result is
    /// undecided, or a difference from the real cluster is not accepted.
    Audit(audit::AuditArgs),
    /// Run a scenario on Highwater and on versions of Apache Kafka, and show what differs
    ///
    /// Kafka runs once in the simulator. Its result differs only if none of many seeds of Highwater has it. Exits with
    /// 0 if all results are the same, with 1 if one differs, and with 7 if one is undecided.
    Compare(compare::CompareArgs),
    /// Measure the cost and benefit of durability settings over many seeds
    Matrix(matrix::MatrixArgs),
    /// Generate and run a random scenario for each seed, and report failures
    Explore(explore::ExploreArgs),
    /// Validate scenarios without running them, or check a history for Jepsen's anomalies
    Check(check::CheckArgs),
    /// Reduce a failed run to a scenario of a few fixed steps
    Shrink(shrink::ShrinkArgs),
    /// Run a real cluster on this machine, for any Kafka client
    Up(up::UpArgs),
    /// Inject faults into a cluster started with `up`, inspect it, and check its clients
    Ctl(ctl::CtlArgs),
    /// Run one node from Kafka's server.properties
    Broker(broker::BrokerArgs),
    /// Format the log directories of a node, as kafka-storage does
    #[command(subcommand)]
    Storage(broker::StorageCommand),
    /// Open a shell on a simulated cluster and run the commands of a lab sheet
    Shell(shell::ShellArgs),
    /// Mark the files that students have handed in
    Grade(grade::GradeArgs),
    /// List the built-in scenarios, or print one
    #[command(alias = "list")]
    Scenarios {
        /// The scenario to print
        name: Option<String>,
        /// Also list the variants, the anomalies, and Highwater's own tests and benchmarks
        #[arg(long, conflicts_with = "name")]
        all: bool,
    },
    /// Open a course on how Kafka fails, or write it to one file
    Learn(learn::LearnArgs),
    /// Write runs to a single HTML page that works offline
    Page(page::PageArgs),
    /// Serve the page on this machine, to change labs and play with a simulated cluster
    Ui(ui::UiArgs),
    /// Create a starter scenario
    New(new::NewArgs),
    /// Convert a running cluster, or its compose, properties or Kubernetes files, to a scenario
    Import(import::ImportArgs),
    /// Print the JSON Schema of scenario files, for editors
    Schema {
        /// Print a Markdown reference instead, with a table for each object
        #[arg(long)]
        markdown: bool,
    },
    /// Print a shell completion script
    Completions {
        /// The shell to generate completions for
        shell: clap_complete::Shell,
    },
    /// Print the manual page, for `man -l -`
    Man {
        /// Print the reference of all commands as Markdown instead
        #[arg(long)]
        markdown: bool,
    },
    /// Dump a log segment, index or snapshot, like Kafka's tool of the same name
    #[command(name = "kafka-dump-log", disable_help_flag = true)]
    KafkaDumpLog {
        /// Options of kafka-dump-log
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
}

impl Command {
    /// Returns the options for CI, if the command is going to write such reports.
    fn ci_reports(&self) -> Option<&ci::CiArgs> {
        match self {
            Command::Run(args) | Command::Replay(args) => Some(&args.reports.ci),
            Command::Test(args) if args.0.print.is_none() => Some(&args.0.reports.ci),
            Command::Sweep(args) => Some(&args.reports.ci),
            Command::Audit(args) => Some(&args.reports.ci),
            Command::Compare(args) => Some(&args.reports.ci),
            Command::Explore(args) => Some(&args.reports.ci),
            Command::Check(args) => Some(&args.ci),
            _ => None,
        }
    }
}

const GUIDE: &str = "\
Highwater: a Kafka cluster that you can break on purpose, and get the very same
break back from a seed.

Start with a lab:

  highwater run kill-broker-1

Then:

  highwater learn                             a course on how Kafka fails
  highwater new                               write my-scenario.json
  highwater run my-scenario.json              run it once
  highwater sweep my-scenario.json --seeds 1..100
                                              look for a seed that fails
  highwater shrink my-scenario.json --seed N  reduce that failure to a few steps

`highwater scenarios` lists the other labs, and `highwater --help` all commands.
";

/// Returns the definition of all commands, with their help.
pub fn command() -> clap::Command {
    help::complete(Cli::command())
}

/// Formatting the help of all commands costs half as much as a short run, so only an error or `--help` pays for it.
fn parse(arguments: &[OsString]) -> Result<Cli, clap::Error> {
    if let Some(args) = parse_as_run(arguments) {
        return Ok(Cli { command: Some(Command::Run(Box::new(args))) });
    }
    Cli::try_parse_from(arguments).or_else(|_| {
        let matches = command().try_get_matches_from(arguments)?;
        Cli::from_arg_matches(&matches)
    })
}

/// Returns the options of `run`, if that is the command and they are valid. Defining those of all other commands costs a
/// tenth of a short run.
fn parse_as_run(arguments: &[OsString]) -> Option<run::RunArgs> {
    let words = arguments.get(1..)?;
    words.first().filter(|first| *first == "run")?;
    let command = <run::RunArgs as clap::Args>::augment_args(clap::Command::new("run"));
    run::RunArgs::from_arg_matches(&command.try_get_matches_from(words).ok()?).ok()
}

/// Returns the message for arguments that cannot be parsed.
fn describe(error: &clap::Error, arguments: &[OsString]) -> String {
    // Only a built command has the options of `test`.
    let mut cli = command();
    cli.build();
    groups::absent::explain(error, arguments)
        .or_else(|| guesses::explain(&cli, error, arguments))
        .unwrap_or_else(|| error.render().ansi().to_string())
}

/// Runs the command line of this process.
pub fn main() -> ExitCode {
    let arguments = kafka::arguments();
    if matches!(&arguments[..], [_, only] if only == supervisor::SUPERVISE_ARGUMENT) {
        return supervisor::serve();
    }
    #[cfg(unix)]
    if matches!(&arguments[..], [_, only] if only == scenario::builtin::ARGUMENT) {
        return services::main();
    }
    os::signal::keep_hangup_ignored();
    if let Some(words) = kafka::cluster_command(&arguments) {
        return ExitCode::from(out::finish(kafka::run(words)));
    }
    let mut arguments = os::process::expand_wildcards(arguments);
    if arguments.get(1).is_some_and(|command| command == "test") {
        let given = arguments.split_off(2);
        match test::options_file::expand(&given) {
            Ok(words) => arguments.extend(words),
            Err(error) => {
                ci::CiArgs::of_invalid(&given).begin();
                return ExitCode::from(out::finish(usage_error(&error.explain())));
            }
        }
    }
    let cli = match parse(&arguments) {
        Ok(cli) => cli,
        Err(error) if error.use_stderr() => {
            ci::CiArgs::of_invalid(&arguments).begin();
            return ExitCode::from(usage_error(&describe(&error, &arguments)));
        }
        Err(help) => {
            let is_help = help.kind() == clap::error::ErrorKind::DisplayHelp;
            let short = is_help.then(|| help::short::for_arguments(&arguments)).flatten();
            out::styled(&short.unwrap_or_else(|| help.render().ansi().to_string()));
            return ExitCode::from(out::finish(0));
        }
    };
    let code = run_command(cli.command).unwrap_or_else(|message| usage_error(&message));
    world::program::StateDir::remove_all();
    ExitCode::from(out::finish(code))
}

/// Returns the exit code, or the message of a usage error.
fn run_command(command: Option<Command>) -> Result<u8, String> {
    if let Some(ci) = command.as_ref().and_then(Command::ci_reports) {
        ci.begin();
    }

    Ok(match command {
        None => print(GUIDE),
        Some(Command::Run(args)) => run::run(&args),
        Some(Command::Test(args)) => test::test(&args.0),
        Some(Command::Replay(mut args)) => {
            args.is_replay = true;
            run::run(&args)
        }
        Some(Command::Sweep(args)) => sweep::sweep(&args),
        Some(Command::Audit(args)) => audit::audit(&args),
        Some(Command::Compare(args)) => compare::compare(&args),
        Some(Command::Matrix(args)) => matrix::matrix(&args)?,
        Some(Command::Explore(args)) => explore::explore(&args),
        Some(Command::Check(args)) => check::check(&args),
        Some(Command::Shrink(args)) => shrink::shrink(&args)?,
        Some(Command::Up(args)) => up::up(&args),
        Some(Command::Ctl(args)) => ctl::ctl(&args),
        Some(Command::Broker(args)) => broker::broker(&args),
        Some(Command::Storage(command)) => broker::storage(&command),
        Some(Command::Shell(args)) => shell::shell(&args)?,
        Some(Command::Grade(args)) => grade::grade(&args)?,
        Some(Command::Scenarios { name: None, all }) => list::list(all),
        Some(Command::Scenarios { name: Some(name), .. }) => list::show(&name),
        Some(Command::Page(args)) => page::page(&args)?,
        Some(Command::Ui(args)) => ui::ui(&args)?,
        Some(Command::Learn(args)) => learn::learn(&args)?,
        Some(Command::New(args)) => new::new(&args)?,
        Some(Command::Import(args)) => import::import(&args)?,
        Some(Command::Completions { shell }) => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "highwater", &mut script);
            print(&String::from_utf8_lossy(&script))
        }
        Some(Command::Man { markdown: true }) => print(&help::markdown::page(Cli::command())),
        Some(Command::Man { markdown: false }) => {
            print(&String::from_utf8_lossy(&help::manual::page(Cli::command())))
        }
        Some(Command::Schema { markdown: true }) => print(&scenario::reference::markdown()),
        Some(Command::Schema { markdown: false }) => print(
            &(serde_json::to_string_pretty(&scenario::format::schema())
                .expect("a JSON value always serializes")
                + "\n"),
        ),
        Some(Command::KafkaDumpLog { args }) => {
            let (printed, code) = sim::tools::dump_log(&args);
            // Kafka's tool prints record contents verbatim, and a terminal would interpret any escape
            // sequences.
            if std::io::stdout().is_terminal() {
                out::plain(&printed)
            } else {
                out::print(&printed)
            }
            code
        }
    })
}

/// Prints trusted text without sanitizing it, and returns exit code 0.
fn print(text: &str) -> u8 {
    out::print(text);
    0
}

/// Prints why nothing was run to standard error, and returns the usage exit code.
fn usage_error(message: &str) -> u8 {
    out::eprintln(message);
    // ^C makes an error of what it cuts short, such as the preparation of Apache Kafka.
    if search::sweep::pool::interrupted() { INTERRUPTED } else { USAGE }
}
