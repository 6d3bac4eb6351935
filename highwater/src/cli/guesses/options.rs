//! Answers an option that a command does not have.

use clap::{Arg, Command};

use super::{FAULTS, is_setting, is_typo_of, look_up};
use crate::source;

/// The most options that one error suggests.
const MAX_SUGGESTIONS: usize = 5;

/// The names that other tools have for an option, and ours. A name may have several meanings.
#[rustfmt::skip]
const SYNONYMS: &[(&str, &str)] = &[
    ("n runs iterations count repeat times num-seeds test-count", "seeds"),
    ("s", "seed"),
    ("j parallel threads workers concurrency", "jobs"),
    ("x bail exitfirst stop-on-failure", "fail-fast"),
    ("timeout time-limit max-time duration time", "budget"),
    ("o output save", "out"),
    ("o format output-format report reporter", "json"),
    ("o format output-format report reporter open page", "html"),
    ("o format output-format report reporter xml junitxml", "junit"),
    ("o save", "record"),
    ("D c config override property setting param", "set"),
    ("param vary grid", "matrix"),
    ("debug log-level logs explain timeline", "verbose"),
    ("silent", "quiet"),
    ("compare diff", "what-if"),
    ("kafka-version", "kafka"),
    ("history", "edn"),
    ("input input-topic", "from"),
    ("output output-topic", "to"),
];

/// Options for what a scenario decides, or what another command does. `{}` stands for the scenario.
#[rustfmt::skip]
const ADVICE: &[(&str, &str)] = &[
    ("nemesis fault faults chaos kill inject", FAULTS),
    ("timeout time-limit max-time duration time until", "a run lasts as long as its steps, such as { \"wait\": \"30s\" }"),
    ("invariant invariants", "invariants are a key of the scenario; docs/invariants.md has examples"),
    ("dry-run validate check", "every run validates its scenario first; `highwater check {}` only validates it"),
    ("rack racks zones", "racks are part of a scenario's cluster, as in \"brokers\": { \"1\": { \"rack\": \"a\" } }"),
    ("shrink minimize", "`highwater shrink {} --seed N` reduces a failed run"),
];

/// Options that users try with `up`, which usually has no scenario to change.
#[rustfmt::skip]
const ADVICE_FOR_UP: &[(&str, &str)] = &[
    ("d detach daemon background", "`highwater up` stays in the foreground; start it with & or in another terminal"),
    ("partitions replicas replication-factor rf", "--topic orders:6:3 creates a topic with 6 partitions and 3 replicas"),
];

/// Options with which other tools take their input.
const INPUT_OPTIONS: [&str; 10] =
    ["f", "i", "file", "input", "load", "resume", "scenario", "session", "replay", "compose"];

pub(super) fn unknown(cli: &Command, written: &str, words: &[String]) -> String {
    let mut command = cli;
    let mut line = "highwater".to_owned();
    for word in words.iter().take_while(|word| !word.starts_with(written)) {
        if let Some(inner) = command.find_subcommand(word) {
            command = inner;
            line = format!("{line} {word}");
        }
    }

    let help = help(cli, command, &line, written.trim_start_matches('-'));
    let help = help.map_or(String::new(), |help| format!("\n  = help: {help}"));
    format!("error: `{line}` has no option {written}{help}\n  = help: `{line} --help` lists all options")
}

/// `line` is the words that name `command`, and `name` has no leading hyphens.
fn help(cli: &Command, command: &Command, line: &str, name: &str) -> Option<String> {
    if let Some(advice) = look_up(ADVICE_FOR_UP, name).pop().filter(|_| command.get_name() == "up") {
        return Some(advice.to_owned());
    }

    let synonyms = look_up(SYNONYMS, name);
    if let Some(suggestions) = suggest(command, |long| synonyms.contains(&long)) {
        return Some(suggestions);
    }
    if INPUT_OPTIONS.contains(&name)
        && command.get_positionals().any(|arg| !arg.is_last_set())
        && command.get_name() != "new"
    {
        return Some(format!("a file needs no option: {line} FILE"));
    }
    if matches!(name, "color" | "no-color") {
        return Some("the variable NO_COLOR=1 turns colours off".to_owned());
    }
    if let Some(help) = in_scenario(command, name) {
        return Some(help);
    }

    // The option of another command is no misspelling, unless it is a plural.
    let meant = synonyms.first().copied().unwrap_or(name);
    let mut siblings: Vec<&Command> = cli.get_subcommands().filter(|other| has(other, meant)).collect();
    siblings.sort_by_key(|other| !matches!(other.get_name(), "run" | "sweep"));
    let siblings: Vec<String> =
        siblings.iter().map(|other| format!("`highwater {}`", other.get_name())).collect();
    let is_alike = |long: &str| match name.len() {
        1 => long.starts_with(name),
        _ => {
            is_typo_of(&name.replace('_', "-"), long)
                || long.contains(name)
                || name.split('-').any(|part| part == long)
        }
    };
    if siblings.is_empty() {
        return suggest(command, is_alike);
    }
    suggest(command, |long| long.trim_end_matches('s') == name.trim_end_matches('s'))
        .or_else(|| Some(format!("--{meant} is an option of {}", siblings.join(", "))))
}

/// Returns the help for an option that names a part of a scenario, or one of Kafka's settings.
fn in_scenario(command: &Command, name: &str) -> Option<String> {
    if !has(command, "set") {
        return None;
    }
    if let Some(pointer) = source::pointer_for(name) {
        return Some(format!("that is a value of the scenario: --set {pointer}=N"));
    }
    if let Some(advice) = look_up(ADVICE, name).pop() {
        return Some(advice.to_owned());
    }

    let setting = if name == "min-isr" { "min.insync.replicas".to_owned() } else { name.replace('-', ".") };
    let is_of_kafka = name.contains('.') || is_setting(&setting);
    let is_address = setting.starts_with("bootstrap");
    (is_of_kafka && !is_address).then(|| format!("to change a setting of Kafka, write --set {setting}=VALUE"))
}

fn has(command: &Command, long: &str) -> bool {
    command.get_arguments().any(|arg| arg.get_long() == Some(long))
}

/// Lists the options that fit, each with its description.
fn suggest(command: &Command, fits: impl Fn(&str) -> bool) -> Option<String> {
    let describe = |arg: &Arg| {
        let long = arg.get_long().filter(|long| fits(long) && !arg.is_hide_set())?;
        Some(format!("\n      --{long}  {}", arg.get_help()?))
    };
    let lines: String = command.get_arguments().filter_map(describe).take(MAX_SUGGESTIONS).collect();
    (!lines.is_empty()).then(|| format!("you may mean{lines}"))
}
