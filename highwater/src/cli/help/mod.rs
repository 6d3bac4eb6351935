//! The help of the command line. `--help`, the manual page and docs/reference/cli.md all come from clap's definitions, to which
//! this module adds the groups of commands, the examples, and the choice of options for `-h`.

mod common;
mod examples;
pub mod manual;
pub mod markdown;
pub mod short;

use std::fmt::Write;

use clap::Command;

use super::out;

/// The commands by task. The first group is the way through the main job, in its order.
const GROUPS: [(&str, &[&str]); 7] = [
    ("Start here", &["learn", "new", "run", "sweep", "shrink"]),
    ("Work with scenarios", &["scenarios", "replay", "explore", "import", "schema"]),
    ("Teach", &["ui", "shell", "page", "grade"]),
    ("Test your program or configuration", &["test", "audit", "compare", "matrix", "check"]),
    ("Run a real cluster", &["up", "ctl", "broker", "storage"]),
    ("Kafka's tools (the other kafka-* commands work too, on any cluster)", &["kafka-dump-log"]),
    ("Get help", &[HELP, "man", "completions"]),
];

/// The subcommand that clap adds to each command that has others.
const HELP: &str = "help";
const HELP_ABOUT: &str = "Show the options and examples of a command";

/// Adds the examples to all commands, and replaces clap's list of commands, which cannot have groups.
pub fn complete(cli: Command) -> Command {
    let (header, literal) = (*cli.get_styles().get_header(), *cli.get_styles().get_literal());
    let name_width = cli.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or(0);
    let indent = " ".repeat(name_width + 4);
    let about_width = out::width() - indent.len();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (title, names) in GROUPS {
        let _ = writeln!(template, "\n{header}{title}:{header:#}");
        for name in names {
            let about = textwrap::wrap(&about(&cli, name), about_width).join(&format!("\n{indent}"));
            let _ = writeln!(template, "  {literal}{name:name_width$}{literal:#}  {about}");
        }
    }
    let _ = write!(template, "\n{header}Options:{header:#}\n{{options}}\n");
    with_examples(cli, "highwater", &template)
}

fn about(cli: &Command, name: &str) -> String {
    if name == HELP {
        return HELP_ABOUT.to_owned();
    }
    let command = cli.find_subcommand(name).expect("the groups name only commands that exist");
    command.get_about().map(ToString::to_string).unwrap_or_default()
}

/// The examples are part of the template, because clap would wrap them in `after_help`, and they could not be pasted.
fn with_examples(command: Command, path: &str, template: &str) -> Command {
    const SUBCOMMAND_TEMPLATE: &str = "{about-with-newline}\n{usage-heading} {usage}\n\n{all-args}\n";
    let header = *command.get_styles().get_header();
    let examples = textwrap::indent(&examples::script(path), "  ");
    command.help_template(format!("{template}\n{header}Examples:{header:#}\n{examples}")).mut_subcommands(
        |subcommand| {
            let path = format!("{path} {}", subcommand.get_name());
            with_examples(subcommand, &path, SUBCOMMAND_TEMPLATE)
        },
    )
}

/// Returns the commands in the order of their groups, each followed by its subcommands. `cli` must be built.
fn all_commands(cli: &Command) -> impl Iterator<Item = &Command> {
    let is_ours = |command: &&Command| command.get_name() != HELP;
    let names = GROUPS.iter().flat_map(|(_, names)| *names);
    let commands = names.filter_map(|name| cli.find_subcommand(name)).filter(is_ours);
    commands.flat_map(|command| std::iter::once(command).chain(command.get_subcommands())).filter(is_ours)
}

/// Returns the words that start a command, such as `highwater ctl check`.
fn path(command: &Command) -> &str {
    command.get_bin_name().unwrap_or(command.get_name())
}

fn description(command: &Command) -> String {
    sentences(command.get_long_about().or(command.get_about()))
}

/// Joins the paragraphs of a help text, and ends each with a full stop.
fn sentences(text: Option<&clap::builder::StyledStr>) -> String {
    let text = text.map(ToString::to_string).unwrap_or_default();
    let paragraphs = text.split("\n\n").map(|paragraph| format!("{}.", paragraph.trim_end_matches('.')));
    paragraphs.collect::<Vec<_>>().join(" ")
}
