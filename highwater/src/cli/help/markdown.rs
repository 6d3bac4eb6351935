//! docs/cli.md: the reference of all commands and options.

use std::fmt::Write;

use clap::{Arg, Command};

use super::{GROUPS, HELP, about, all_commands, description, examples, path, sentences};

const INTRODUCTION: &str = "\
# Commands and options

`highwater man --markdown` generates this page, and `highwater help COMMAND` prints a section of it. \
The [exit codes](output.md#exit-codes) and [Kafka's tools](kafka.md) have their own pages.

Values such as `exactly-once` and `broker-kill` may also be written with underscores, as in scenario files.
";

pub fn page(mut cli: Command) -> String {
    cli.build();
    let mut page = INTRODUCTION.to_owned();
    for (title, names) in GROUPS {
        let _ = writeln!(page, "\n**{}**\n", escape(title));
        for name in names.iter().filter(|name| **name != HELP) {
            let _ = writeln!(page, "- [`{name}`](#highwater-{name}): {}", escape(&about(&cli, name)));
        }
    }
    page.extend(all_commands(&cli).map(section));
    page
}

fn section(command: &Command) -> String {
    let path = path(command);
    let level = "#".repeat(path.split(' ').count());
    let usage = command.clone().render_usage().to_string();
    let usage = usage.trim_start_matches("Usage: ");
    let mut text =
        format!("\n{level} {path}\n\n{}\n\n```text\n{usage}\n```\n", escape(&description(command)));
    let is_inherited = |arg: &Arg| arg.is_global_set() && !command.has_subcommands();
    let is_listed = |arg: &&Arg| !arg.is_hide_set() && arg.get_id() != HELP && !is_inherited(arg);
    let arguments: String = command.get_arguments().filter(is_listed).map(list_item).collect();
    if !arguments.is_empty() {
        let _ = write!(text, "\n{arguments}");
    }
    let _ = write!(text, "\n```sh\n{}```\n", examples::script(path));
    text
}

fn list_item(arg: &Arg) -> String {
    let short = arg.get_short().map(|short| format!("`-{short}`, ")).unwrap_or_default();
    let mut item =
        format!("- {short}`{arg}`: {}", escape(&sentences(arg.get_long_help().or(arg.get_help()))));
    let takes_values = arg.get_action().takes_values();
    let defaults: Vec<_> = arg.get_default_values().iter().map(|value| value.to_string_lossy()).collect();
    if takes_values && !defaults.is_empty() && !arg.is_hide_default_value_set() {
        let _ = write!(item, " Default: `{}`.", defaults.join(","));
    }
    for alias in arg.get_all_aliases().unwrap_or_default() {
        let _ = write!(item, " Alias: `--{alias}`.");
    }
    item.push('\n');
    let shows_values = takes_values && !arg.is_hide_possible_values_set();
    for value in arg.get_possible_values().iter().filter(|value| shows_values && !value.is_hide_set()) {
        let help = value.get_help().map(|help| format!(": {}", escape(&help.to_string())));
        let _ = writeln!(item, "  - `{}`{}", value.get_name(), help.unwrap_or_default());
    }
    item
}

/// Escapes what Markdown would interpret outside of code spans. Options become code, or `--` would become a dash.
fn escape(text: &str) -> String {
    let word = |word: &str| {
        let option = word.trim_matches(|c: char| !c.is_ascii_alphanumeric() && c != '-');
        if option.starts_with("--") {
            return word.replace(option, &format!("`{option}`"));
        }
        word.replace('*', "\\*").replace('<', "\\<").replace('"', "\\\"")
    };
    let parts = text.split('`').enumerate().map(|(index, part)| match index % 2 {
        0 => part.split(' ').map(word).collect::<Vec<_>>().join(" "),
        _ => part.to_owned(),
    });
    parts.collect::<Vec<_>>().join("`")
}
