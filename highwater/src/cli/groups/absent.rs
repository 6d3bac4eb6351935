//! Why a simulating command lacks a shared option, and what to use in its place.
//!
//! Without this, clap would suggest an option with a similar spelling and another meaning.

use std::ffi::OsString;

use clap::error::{ContextKind, ErrorKind};

/// The commands, the long names of the options that they lack, and the reason. The first row that matches applies.
#[rustfmt::skip]
const ABSENT: &[(&str, &str, &str)] = &[
    // Changes
    ("test", "variant set mutant what-if", "a test writes its own scenarios; `highwater run` changes one that --print or a failure has saved"),
    ("test", "allow-programs", "a test always executes its command; leave the option out"),
    ("learn", "variant set mutant what-if fail-on-loss", "the text of a lesson describes its own runs; `highwater page` changes a scenario"),
    ("explore", "what-if allow-programs", "a generated scenario has neither a story nor programs; --set changes its settings"),
    ("explore", "fail-on-loss", "many generated scenarios are meant to lose messages; a loss that Kafka does not allow always fails"),
    ("audit matrix compare", "fail-on-loss", "it always reports lost messages; leave the option out"),
    ("ui shell", "fail-on-loss", "it is interactive, so no verdict decides its exit code; `highwater run` has one"),
    ("audit", "allow-programs", "an audit runs no programs; `highwater sweep` with --max-faults does"),
    ("matrix ui shell learn", "allow-programs", "it cannot run programs; `highwater run` and `highwater sweep` can"),
    ("audit compare shell", "what-if", "it does not depend on the expectations of a scenario; use --set"),
    ("ui", "what-if", "the page has \"What if\" beside each run; --set changes the first run"),
    ("sweep matrix shrink page", "what-if", "only `highwater run` compares two outcomes; here, use --set, and add --set /what_if=true to set the expectations aside"),
    // Seeds
    ("compare", "seeds budget shard fail-fast keep-going", "Kafka runs once, with --seed; --core-seeds limits the runs of Highwater"),
    ("run replay shrink page ui shell learn", "seeds jobs budget shard fail-fast keep-going jsonl", "it takes one seed, with --seed; `highwater sweep` runs many"),
    ("matrix", "fail-fast keep-going junit sarif github", "it measures, and has no verdict; `highwater sweep` with --matrix has one"),
    ("audit matrix", "shard", "its result needs all runs together; --jobs uses more cores"),
    ("explore audit test", "until-violation", "use --fail-fast"),
    // Nodes
    ("ui shell learn", "kafka kafka-home kafka-jar later-kafka-home kafka-log-level", "Apache Kafka is too slow for interactive use; `highwater run` and `highwater page` take it"),
    ("compare", "kafka-log-level", "a comparison runs each release as it is; `highwater run` takes it, with --kafka-logs"),
    ("compare", "later-kafka-home", "each side of a comparison has one release; repeat --kafka-home to compare several"),
    // Reports
    ("audit matrix compare", "jsonl", "its result needs all runs together; --json prints it"),
    ("matrix", "html verbose quiet", "its result is one table; --markdown and --json print that in other forms"),
    ("compare", "html", "a page shows one side; write the scenario with --save, and give that to `highwater page`"),
    ("shrink", "html junit sarif github verbose quiet", "its result is a scenario file; `highwater run` reports on that"),
    ("ui", "html", "it serves the page; `highwater page` writes it to a file"),
    ("shell", "html json junit sarif github verbose quiet", "type `save FILE` in the shell, and give that file to `highwater run`"),
    ("page ui learn", "json junit sarif github verbose quiet", "its result is a page; `highwater run` prints and writes reports"),
    ("run replay sweep audit test", "out", "each kind of file has its own option, such as --html for pages and --junit for CI"),
];

fn reason(command: &str, option: &str) -> Option<&'static str> {
    let has = |list: &str, word: &str| list.split(' ').any(|listed| listed == word);
    let row = ABSENT.iter().find(|(commands, options, _)| has(commands, command) && has(options, option));
    row.map(|(.., reason)| *reason)
}

/// Returns the message for an error of clap, if that is about a shared option. `arguments` is the whole command line.
pub fn explain(error: &clap::Error, arguments: &[OsString]) -> Option<String> {
    if error.kind() != ErrorKind::UnknownArgument {
        return None;
    }

    let command = arguments.get(1)?.to_str()?;
    let written = error.get(ContextKind::InvalidArg)?.to_string();
    let option = match written.as_str() {
        "-v" => "verbose",
        "-q" => "quiet",
        long => long.strip_prefix("--")?,
    };
    let reason = reason(command, option)?;
    Some(format!("error: `highwater {command}` has no option {written}\n  = help: {reason}"))
}
