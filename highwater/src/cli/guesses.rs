//! Suggests a command for a first word that is none. clap finds only misspellings.

use std::ffi::OsString;
use std::path::Path;

use clap::error::{ContextKind, ErrorKind};
use scenario::nearest::nearest;
use scenario::text::quote_argument;

use super::input::{self, Expected, FileKind};

/// Words that users try, and the command that does what they mean.
#[rustfmt::skip]
const GUESSES: &[(&[&str], &str)] = &[
    (&["labs", "lab", "ls", "examples", "example", "exercises", "incidents", "lessons", "course", "show"], "scenarios"),
    (&["play", "simulate", "sim", "exec", "demo", "try", "validate", "lint", "repeat", "reproduce", "rerun"], "run"),
    (&["init", "create", "generate", "scaffold"], "new"),
    (&["convert"], "import"),
    (&["serve", "server", "start", "cluster"], "up"),
    (&["web", "gui", "open", "browser", "view"], "ui"),
    (&["repl", "console", "prompt"], "shell"),
    (&["ci", "batch", "seeds"], "sweep"),
    (&["fuzz", "chaos", "search"], "explore"),
    (&["minimize", "minimise", "reduce"], "shrink"),
    (&["diff"], "compare"),
    (&["docs", "manual"], "man"),
    (&["version"], "--version"),
    (&["commands", "usage"], "--help"),
];

/// Returns the error for `words`, whose first is no command of `cli`. `None` if there is no better guess than clap's.
pub fn error(cli: &clap::Command, words: &[OsString]) -> Option<String> {
    let words: Vec<String> = words.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    let (first, rest) = words.split_first()?;
    if cli.find_subcommand(first).is_some() || first == "help" {
        return None;
    }

    let meaning = |word: &str| GUESSES.iter().find(|(guesses, _)| guesses.contains(&word)).map(|(_, it)| *it);
    let is_of_ctl = cli.find_subcommand("ctl").is_some_and(|ctl| ctl.find_subcommand(first).is_some());
    let quoted = quote_argument(first);
    let command = match (meaning(first), FileKind::of_path(Path::new(first))) {
        // `start` alone starts a cluster, and `start broker-1` a node.
        (Some(command), _) if !is_of_ctl || rest.first().is_none_or(|next| next.starts_with('-')) => {
            command.to_owned()
        }
        _ if is_of_ctl => format!("ctl {quoted}"),
        (_, FileKind::Scenario) => format!("run {quoted}"),
        (_, FileKind::Record) => format!("replay {quoted}"),
        (_, FileKind::Folder) => format!("sweep {quoted}"),
        _ if Path::new(first).is_file() => return input::refusal(Path::new(first), Expected::NoFile),
        _ => {
            let commands = cli.get_subcommands().map(clap::Command::get_name);
            let guesses = GUESSES.iter().flat_map(|(guesses, _)| guesses.iter().copied());
            meaning(nearest(first, commands.chain(guesses))?)?.to_owned()
        }
    };
    Some(format!(
        "error: there is no command \"{first}\"\n  \
         = help: did you mean `highwater {command}`? `highwater --help` lists all commands"
    ))
}

/// Returns the error for a file that directly follows a command which takes none, as in `highwater explore run.rec`.
pub fn misplaced_file(error: &clap::Error, arguments: &[OsString]) -> Option<String> {
    let unexpected = match error.kind() {
        ErrorKind::UnknownArgument => error.get(ContextKind::InvalidArg),
        ErrorKind::InvalidSubcommand => error.get(ContextKind::InvalidSubcommand),
        _ => None,
    };
    let unexpected = unexpected?.to_string();
    let file = arguments.get(2).filter(|word| word.to_string_lossy() == unexpected)?;
    input::refusal(Path::new(file), Expected::NoFile)
}
