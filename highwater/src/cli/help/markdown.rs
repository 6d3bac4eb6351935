//! docs/reference/cli.md: the reference of all commands and options.

use std::collections::BTreeMap;
use std::fmt::Write;

use clap::{Arg, Command};

use super::{GROUPS, HELP, about, all_commands, description, examples, path, sentences};

const INTRODUCTION: &str = "\
# Commands and options

`highwater man --markdown` generates this page, and `highwater help COMMAND` prints all options of one command. \
Here, the options that several commands share are described once, [at the end](#shared-options). \
The [exit codes](../output.md#exit-codes) and [Kafka's tools](../kafka.md) have their own pages.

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

    let shared = SharedOptions::of(&cli);
    page.extend(all_commands(&cli).map(|command| section(command, &shared)));
    page.push_str("\n## Shared options\n\n");
    for (name, item) in &shared.items {
        let _ = write!(page, "- <a id=\"option-{name}\"></a>{item}");
    }
    page
}

/// The options that several commands describe in the same words.
struct SharedOptions<'a> {
    /// The list item of each option, by its long name.
    items: BTreeMap<&'a str, String>,
}

impl<'a> SharedOptions<'a> {
    /// An option such as `--seed` has several descriptions, of which only the most frequent is shared.
    fn of(cli: &'a Command) -> Self {
        let mut uses: BTreeMap<&str, BTreeMap<String, usize>> = BTreeMap::new();
        for arg in all_commands(cli).flat_map(listed_arguments) {
            if let Some(name) = arg.get_long() {
                *uses.entry(name).or_default().entry(list_item(arg)).or_default() += 1;
            }
        }

        let items = uses.into_iter().filter_map(|(name, counts)| {
            let (item, count) = counts.into_iter().max_by_key(|(_, count)| *count)?;
            (count > 1).then_some((name, item))
        });
        SharedOptions { items: items.collect() }
    }

    /// Returns a link to the description of an option, if that is shared.
    fn link(&self, arg: &Arg) -> Option<String> {
        let name = arg.get_long()?;
        (*self.items.get(name)? == list_item(arg)).then(|| format!("[`--{name}`](#option-{name})"))
    }
}

fn listed_arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|arg| {
        let is_inherited = arg.is_global_set() && !command.has_subcommands();
        !arg.is_hide_set() && arg.get_id() != HELP && !is_inherited
    })
}

fn section(command: &Command, shared: &SharedOptions) -> String {
    let path = path(command);
    let level = "#".repeat(path.split(' ').count());
    let usage = command.clone().render_usage().to_string();
    let usage = usage.trim_start_matches("Usage: ");
    let mut text =
        format!("\n{level} {path}\n\n{}\n\n```text\n{usage}\n```\n", escape(&description(command)));

    let mut list = String::new();
    let mut links = Vec::new();
    for arg in listed_arguments(command) {
        match shared.link(arg) {
            Some(link) => links.push(link),
            None => list += &format!("- {}", list_item(arg)),
        }
    }
    if !links.is_empty() {
        let _ = writeln!(list, "- Shared options: {}.", links.join(", "));
    }
    if !list.is_empty() {
        let _ = write!(text, "\n{list}");
    }

    let _ = write!(text, "\n```sh\n{}```\n", examples::script(path));
    text
}

/// Returns the description of an argument as an item of a list, without its bullet.
fn list_item(arg: &Arg) -> String {
    let short = arg.get_short().map(|short| format!("`-{short}`, ")).unwrap_or_default();
    let mut item = format!("{short}`{arg}`: {}", escape(&sentences(arg.get_long_help().or(arg.get_help()))));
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
