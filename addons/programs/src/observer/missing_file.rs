//! Recognises a program that cannot start because its command names a script or another file that does not exist.
//!
//! Only the program knows which of its arguments are files, and where it looks for them. So nothing is refused in
//! advance: the program must crash before it connects, and say itself that it has not found the argument.

use std::path::PathBuf;

use scenario::Scenario;
use wire::security::HIDDEN;
use world::program::ProgramHost;

use super::program_output::readable;

/// What the C library and the launchers of Python, Node, Java, .NET, PHP and shells print, in lower case.
const NOT_FOUND: [&str; 9] = [
    "no such file",
    "not found",
    "cannot find",
    "could not find",
    "does not exist",
    "cannot open",
    "could not open",
    "unable to access",
    "no module named",
];

#[derive(Clone, Debug, thiserror::Error)]
#[error(
    "{process}: cannot find \"{argument}\"\n  | {line}\n  = help: the program starts in {}; give a path from there",
    dir.display()
)]
pub struct MissingFile {
    process: String,
    argument: String,
    line: String,
    dir: PathBuf,
}

pub(super) fn is_not_found(line: &str) -> bool {
    let line = line.to_lowercase();
    NOT_FOUND.iter().any(|phrase| line.contains(phrase))
}

/// Returns the argument of a process that one of `lines` reports as not found, if there is no such file.
pub(super) fn find<'a>(
    scenario: &Scenario,
    host: Option<&ProgramHost>,
    process: &str,
    lines: impl Iterator<Item = &'a String>,
) -> Option<MissingFile> {
    let (_, program) =
        scenario.programs().find(|(client, _)| client.processes().iter().any(|name| name == process))?;
    let mut dir = host?.working_dir.clone();
    dir.extend(&program.dir);
    let command = &program.command;
    let shown = scenario.secrets.hide_arguments(command);
    // An argument may also be `--config=FILE`, or a script for a shell.
    let arguments =
        command.iter().skip(1).flat_map(|whole| [whole.as_str()].into_iter().chain(whole.split([' ', '='])));
    let is_file_name = |word: &str| {
        word.contains(['.', '/']) && !word.contains(':') || command.last().is_some_and(|last| last == word)
    };
    let missing: Vec<&str> = arguments
        .filter(|word| !word.starts_with('-') && is_file_name(word) && !dir.join(word).exists())
        .collect();
    lines.into_iter().find_map(|line| {
        let argument = missing.iter().find(|argument| names(line, argument))?;

        // An argument may be a secret, even one that is too short to be recognised in the line.
        let is_shown = shown.iter().any(|word| word.contains(argument));
        let line = if is_shown { line.clone() } else { line.replace(argument, HIDDEN) };
        Some(MissingFile {
            process: process.to_owned(),
            argument: account::plain::sanitize_line(if is_shown { argument } else { HIDDEN }).into_owned(),
            line: readable(&scenario.secrets.hide(&line)),
            dir: dir.clone(),
        })
    })
}

/// Returns true if a line has this path, or a longer one that ends with it.
fn names(line: &str, path: &str) -> bool {
    let path = path.trim_start_matches("./").trim_start_matches("../");
    let is_in_name = |c: char| c.is_alphanumeric() || "_-./".contains(c);
    line.match_indices(path).any(|(at, _)| {
        let (before, after) = (&line[..at], line[at + path.len()..].trim_end_matches('.'));
        (before.ends_with('/') || !before.ends_with(is_in_name)) && !after.starts_with(is_in_name)
    })
}
