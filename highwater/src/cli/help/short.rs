//! The help that `-h` prints. It fits a screen, and has only what most users need. `--help` has everything.

use std::ffi::OsString;
use std::fmt::Write;

use clap::{Arg, Command};
use textwrap::{Options, WordSplitter};

use super::common::COMMON;
use super::{HELP, examples, path};
use crate::cli::out;

/// The width of a terminal that nobody has resized.
const MAX_WIDTH: usize = 80;

/// A longer name gets a line of its own, so that the descriptions beside the others keep their room.
const MAX_NAME_WIDTH: usize = 24;

/// Two examples, each below its comment.
const EXAMPLE_LINES: usize = 4;

/// A subcommand, an argument or an option.
struct Row {
    heading: &'static str,
    name: String,
    description: String,
}

/// Returns the short help of the command that `arguments` name, or `None` if they have no `-h`.
pub fn for_arguments(arguments: &[OsString]) -> Option<String> {
    // What follows `--` belongs to the user's program.
    let mut own = arguments.iter().take_while(|word| *word != "--" && *word != "--help");
    let flag = own.position(|word| word == "-h")?;
    let mut cli = crate::cli::command();
    cli.build();

    let words = arguments[..flag].iter().skip(1);
    let command = words.fold(&cli, |command, word| command.find_subcommand(word).unwrap_or(command));
    Some(render(command))
}

/// `command` must be built.
fn render(command: &Command) -> String {
    let header = *command.get_styles().get_header();
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    let usage = command.clone().render_usage().to_string();
    let usage = wrap(usage.trim_start_matches("Usage:").trim(), "Usage: ".len());
    let mut text = format!("{}\n\n{header}Usage:{header:#} {usage}\n", wrap(&about, 0));

    let rows = rows(command);
    for group in rows.chunk_by(|a, b| a.heading == b.heading) {
        text += &section(command, group);
    }

    let _ = writeln!(text, "\n{header}Examples:{header:#}");
    for line in examples::script(path(command)).lines().take(EXAMPLE_LINES) {
        let _ = writeln!(text, "  {line}");
    }

    let subject = if command.has_subcommands() { "commands" } else { "options" };
    let _ = writeln!(text, "\n`{} --help` describes all {subject}.", path(command));
    text
}

/// Returns what [`COMMON`] lists for the command, or else all that the command has.
fn rows(command: &Command) -> Vec<Row> {
    let name = path(command).split_once(' ').map_or("", |(_, name)| name);
    if let Some((_, common)) = COMMON.iter().find(|(listed, _)| *listed == name) {
        return common.iter().map(|(name, description)| listed_row(command, name, description)).collect();
    }

    let subcommands = command
        .get_subcommands()
        .filter(|inner| inner.get_name() != HELP)
        .map(|inner| subcommand_row(inner, inner.get_about().map(ToString::to_string).unwrap_or_default()));
    let options = command.get_arguments().filter(|arg| arg.get_long().is_some_and(|long| long != HELP));
    let arguments = command.get_positionals().chain(options).filter(|arg| !arg.is_hide_set());
    subcommands.chain(arguments.map(|arg| argument_row(arg, with_default(arg)))).collect()
}

fn listed_row(command: &Command, name: &str, description: &str) -> Row {
    if let Some(subcommand) = command.find_subcommand(name) {
        return subcommand_row(subcommand, description.to_owned());
    }

    let has_name = |arg: &&Arg| match arg.get_long() {
        Some(long) => name.strip_prefix("--") == Some(long),
        None => arg.get_value_names().is_some_and(|names| names.iter().any(|value| value.as_str() == name)),
    };
    let Some(arg) = command.get_arguments().find(has_name) else {
        panic!("the short help lists {name}, which `{}` does not have", path(command));
    };
    argument_row(arg, description.to_owned())
}

fn subcommand_row(subcommand: &Command, description: String) -> Row {
    Row { heading: "Commands", name: subcommand.get_name().to_owned(), description }
}

fn argument_row(arg: &Arg, description: String) -> Row {
    let heading = if arg.is_positional() { "Arguments" } else { "Options" };
    let short = arg.get_short().map_or(String::new(), |short| format!("-{short}, "));
    Row { heading, name: format!("{short}{arg}"), description }
}

/// Returns the description of an argument, followed by its default value if clap knows one.
fn with_default(arg: &Arg) -> String {
    let description = arg.get_help().map(ToString::to_string).unwrap_or_default();
    match arg.get_default_values() {
        [value] if arg.get_action().takes_values() => format!("{description} [default: {}]", value.display()),
        _ => description,
    }
}

/// Formats rows that have the same heading.
fn section(command: &Command, rows: &[Row]) -> String {
    let header = *command.get_styles().get_header();
    let literal = *command.get_styles().get_literal();
    let widths = rows.iter().map(|row| row.name.chars().count());
    let name_width = widths.filter(|width| *width <= MAX_NAME_WIDTH).max().unwrap_or(0);
    let indent = name_width + 4;

    let mut text = format!("\n{header}{}:{header:#}\n", rows[0].heading);
    for Row { name, description, .. } in rows {
        let is_too_long = name.chars().count() > name_width;
        let gap = if is_too_long { format!("\n{:indent$}", "") } else { "  ".to_owned() };
        let _ = writeln!(text, "  {literal}{name:name_width$}{literal:#}{gap}{}", wrap(description, indent));
    }
    text
}

/// Wraps a text whose first line begins at column `indent`, and indents the other lines as far.
fn wrap(text: &str, indent: usize) -> String {
    let width = out::width().min(MAX_WIDTH) - indent;
    let options = Options::new(width).word_splitter(WordSplitter::NoHyphenation);
    textwrap::wrap(text, options).join(&format!("\n{:indent$}", ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_names_only_commands_and_options_that_exist() {
        let mut cli = crate::cli::command();
        cli.build();

        for (words, common) in COMMON {
            let command = words.split_whitespace().try_fold(&cli, |outer, word| outer.find_subcommand(word));
            let command = command.unwrap_or_else(|| panic!("there is no command {words}"));
            assert_eq!(rows(command).len(), common.len(), "{words}");
        }
    }
}
