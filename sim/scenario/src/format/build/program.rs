//! Builds a client of the kind `program` or `function`.

use wire::sorted::SortedMap;
use world::program::{DIR_VARIABLE, INSTANCE_VARIABLE};

use super::delivery::delivery;
use crate::diagnostic::Diagnostic;
use crate::format::program::Program;
use crate::format::values::strings;
use crate::syntax::read::{duration_range, scalar_to_string};
use crate::syntax::tree::Tree;
use crate::units::{Duration, DurationRange};

const MAX_THREAD_DELAY: Duration = Duration(10_000_000_000);

pub(super) fn program(tree: &Tree) -> Result<Program, Diagnostic> {
    with_command(tree, command(tree.required("command")?)?)
}

pub(in crate::format) fn command(words: &Tree) -> Result<Vec<String>, Diagnostic> {
    let command: Vec<String> = words.one_or_many().iter().map(os_string).collect::<Result<_, _>>()?;
    if command.first().is_none_or(String::is_empty) {
        return Err(words
            .error("this command names no executable")
            .help("list the executable and its arguments, such as [\"python3\", \"billing.py\"]"));
    }
    Ok(command)
}

pub(super) fn with_command(tree: &Tree, command: Vec<String>) -> Result<Program, Diagnostic> {
    Ok(Program {
        command,
        builtin: None,
        dir: tree.optional("dir", os_string)?,
        env: tree.optional("env", environment)?.unwrap_or_default(),
        delivery: tree.optional("delivery", delivery)?,
        fails_on_crash: tree.field("crashes").and_then(Tree::text) == Some("fail"),
        fails_on_shared_id: tree.field("shared_ids").and_then(Tree::text) == Some("fail"),
        needs: strings(tree.field("needs")),
        aliases: strings(tree.field("aliases")),
        broker_addresses: tree
            .optional("broker_addresses", crate::format::broker_addresses::read)?
            .unwrap_or_default(),
        thread_delays: tree.optional("thread_delays", thread_delays)?,
        liveness: tree.optional("liveness", crate::format::liveness::read)?,
        ..Program::default()
    })
}

fn thread_delays(tree: &Tree) -> Result<DurationRange, Diagnostic> {
    let range = duration_range(tree)?;
    if range.high > MAX_THREAD_DELAY {
        return Err(tree
            .error(format!("found {}, but a thread is held back for at most {MAX_THREAD_DELAY}", range.high))
            .help("use a range such as \"0ms..50ms\", or \"pause\" the whole program"));
    }
    Ok(range)
}

/// Parses a value that is passed to the operating system, whose strings end at a NUL.
pub(super) fn os_string(tree: &Tree) -> Result<String, Diagnostic> {
    let text = scalar_to_string(tree);
    if text.contains('\0') {
        return Err(tree.error("a program cannot be given the character NUL"));
    }
    Ok(text)
}

fn environment(tree: &Tree) -> Result<SortedMap<String, String>, Diagnostic> {
    let mut variables = SortedMap::new();
    for entry in tree.entries() {
        let name = entry.key.as_str();
        let refuse = |text| Err(entry.key_error(text));
        if name.is_empty() || name.contains(['=', '\0']) {
            return refuse("the name of an environment variable cannot be empty or contain \"=\" or NUL");
        }
        if name == DIR_VARIABLE || name == INSTANCE_VARIABLE {
            return refuse("Highwater sets this variable for each process; choose another name");
        }
        let value = os_string(&entry.value)?;
        // The command that a report gives would otherwise run with other values, without saying so.
        if value == wire::security::HIDDEN {
            let text =
                format!("the value of {name} was hidden in the report or film that this is copied from");
            return Err(entry.value.error(text).help("fill it in again"));
        }
        variables.insert(entry.key.clone(), value);
    }
    Ok(variables)
}
