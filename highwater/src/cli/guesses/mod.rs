//! Answers a command line that a user has guessed.
//!
//! clap suggests whatever is spelled alike, such as `import` for `report`. Here, a suggestion has the same meaning or
//! corrects one slip of the fingers. It comes with its description, so that the user can tell before trying it.

mod commands;
mod options;

use std::ffi::OsString;
use std::path::Path;

use clap::Command;
use clap::error::{ContextKind, ErrorKind};
use scenario::SettingOwner;
use scenario::text::quote_argument;

use super::input::{self, Expected, FileKind};

const FAULTS: &str = "faults are steps of the scenario, such as { \"kill\": \"broker-1\" }, or { \"chaos\": { \"for\": \"30s\" } } \
    for random ones; `highwater new` writes an example, and `highwater schema --markdown` lists all steps";
const RESTART: &str =
    "to restart a node of `highwater up`, run `highwater ctl stop NODE` and then `highwater ctl start NODE`";
const COMPARISONS: &str = "`highwater run {} --seed 1 --what-if acks=all` shows a run with and without a change, and \
    `highwater sweep {} --matrix acks=1,all` compares values over many seeds; `highwater compare` is for versions of Apache Kafka";

/// Returns the message for an error of clap, or `None` if clap's is good. `arguments` is the whole command line.
pub fn explain(cli: &Command, error: &clap::Error, arguments: &[OsString]) -> Option<String> {
    let words: Vec<String> =
        arguments.iter().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
    let first = words.first()?;
    let context = |kind| error.get(kind).map(ToString::to_string);

    let message = match error.kind() {
        ErrorKind::InvalidSubcommand if first != "help" && cli.find_subcommand(first).is_none() => {
            commands::unknown(cli, first, &words[1..])
        }
        ErrorKind::InvalidSubcommand => misplaced(&context(ContextKind::InvalidSubcommand)?, &words)?,
        ErrorKind::UnknownArgument => match context(ContextKind::InvalidArg)? {
            option if option.starts_with('-') => options::unknown(cli, &option, &words),
            word => misplaced(&word, &words)?,
        },
        ErrorKind::MissingRequiredArgument
            if first == "compare" && context(ContextKind::InvalidArg)?.contains("--kafka") =>
        {
            format!(
                "error: `highwater compare` needs --kafka <VERSION> or --kafka-home <DIR>\n  = help: {COMPARISONS}"
            )
        }
        _ => return None,
    };

    let scenario = words[1..].iter().find(|word| has_scenario(word));
    let scenario = scenario.map_or_else(|| "SCENARIO".to_owned(), |word| quote_argument(word).to_string());
    Some(message.replace("{}", &scenario))
}

/// Returns the error for a word for which the command has no place.
fn misplaced(word: &str, words: &[String]) -> Option<String> {
    let help = match words[0].as_str() {
        _ if words.windows(2).any(|pair| pair[0] == "--json" && pair[1] == word) && !has_scenario(word) => {
            format!("--json prints to standard output: --json > {}", quote_argument(word))
        }
        "compare" => COMPARISONS.to_owned(),
        "ctl" if word == "restart" => RESTART.to_owned(),
        "ctl" if matches!(word, "partition" | "isolate" | "disconnect") => {
            "`highwater ctl cut NODE` cuts the links of a node, and `highwater ctl heal` restores them"
                .to_owned()
        }
        "run" | "replay" if has_scenario(word) => "`highwater sweep` runs several scenarios".to_owned(),
        "run" | "replay" | "shrink" if word.parse::<u64>().is_ok() => {
            format!("for a seed, write --seed {word}")
        }
        "run" | "replay" | "shrink" if word.contains('=') => {
            "to change a setting, put --set before it".to_owned()
        }
        _ if words.get(1)? == word => return input::refusal(Path::new(word), Expected::NoFile),
        _ => return None,
    };
    Some(format!("error: unexpected argument '{word}'\n  = help: {help}"))
}

/// Returns the help for a word after `highwater list` that names a subject, and no scenario.
pub fn for_listing(word: &str) -> Option<String> {
    commands::advice(word)
        .filter(|_| !Path::new(word).exists())
        .map(|advice| advice.replace("{}", "SCENARIO"))
}

/// Returns true for a setting of Kafka's nodes, topics or clients.
fn is_setting(name: &str) -> bool {
    // An unknown name counts as one of the nodes.
    broker_core::config::node_key(name).is_some() || !matches!(SettingOwner::of(name), SettingOwner::Nodes)
}

fn has_scenario(word: &str) -> bool {
    matches!(FileKind::of_path(Path::new(word)), FileKind::Scenario | FileKind::Record)
}

/// Returns the values of the rows whose list of words has this one.
fn look_up(table: &[(&str, &'static str)], word: &str) -> Vec<&'static str> {
    table
        .iter()
        .filter(|(words, _)| words.split(' ').any(|listed| listed == word))
        .map(|(_, value)| *value)
        .collect()
}

/// Returns true if one letter is wrong, missing or extra, or if two are swapped.
fn is_typo_of(written: &str, name: &str) -> bool {
    let common = written.bytes().zip(name.bytes()).take_while(|(a, b)| a == b).count();
    let written = &written.as_bytes()[common..];
    let name = &name.as_bytes()[common..];

    let is_swapped =
        matches!((written, name), ([a, b, rest @ ..], [c, d, other @ ..]) if (a, b, rest) == (d, c, other));
    is_swapped
        || written.get(1..) == name.get(1..)
        || written.get(1..) == Some(name)
        || name.get(1..) == Some(written)
}
