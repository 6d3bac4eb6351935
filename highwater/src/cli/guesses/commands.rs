//! Answers a first word that is no command.

use std::path::Path;

use clap::Command;
use scenario::text::quote_argument;

use super::{COMPARISONS, FAULTS, RESTART, has_scenario, is_setting, is_typo_of, look_up};
use crate::cli::input::{self, FileKind};

const SETTINGS: &str = "Apache Kafka's documentation describes its settings; `highwater run {} --seed 1 --what-if KEY=VALUE` shows what one does";

/// Words that users try, and the command that does what they mean.
#[rustfmt::skip]
const SYNONYMS: &[(&str, &str)] = &[
    ("labs lab ls examples example exercises incidents show cat print", "scenarios"),
    ("lessons lesson course tutorial", "learn"),
    ("play simulate sim exec demo try repeat reproduce repro rerun", "run"),
    ("validate verify lint", "check"),
    ("init create generate scaffold", "new"),
    ("convert", "import"),
    ("serve server start cluster", "up"),
    ("web gui open browser view", "ui"),
    ("html render visualize visualise", "page"),
    ("repl console prompt", "shell"),
    ("ci batch seeds", "sweep"),
    ("fuzz search", "explore"),
    ("minimize minimise reduce", "shrink"),
    ("docs manual", "man"),
    ("version", "--version"),
    ("commands usage", "--help"),
];

/// Advice for words that are not commands. `{}` is replaced with the scenario.
#[rustfmt::skip]
const ADVICE: &[(&str, &str)] = &[
    ("diff what-if whatif", COMPARISONS),
    ("faults fault chaos nemesis inject steps", FAULTS),
    ("invariants checkers", "docs/reference/checkers.md lists the built-in invariants, and docs/invariants.md shows how to add your own"),
    ("explain why debug inspect analyze analyse describe info summary", "`highwater run {}` explains what happens in a run, and -v adds all details"),
    ("logs log timeline trace", "`highwater run {} -v` prints the events of each node"),
    ("export extract", "`highwater scenarios {}` prints the scenario, and `highwater run {} --html FILE` writes a page"),
    ("report", "a run writes its own reports, as in `highwater run {} --html FILE`; there are also --json, --junit and --svg"),
    ("produce publish", "`highwater kafka-console-producer` writes to a running cluster, such as that of `highwater up`"),
    ("consume tail", "`highwater kafka-console-consumer` reads from a running cluster, such as that of `highwater up`"),
    ("topic topics", "`highwater kafka-topics` lists and changes the topics of a running cluster, such as that of `highwater up`"),
    ("bench benchmark perf", "`highwater kafka-producer-perf-test` measures a running cluster, and `highwater matrix` compares durability settings"),
    ("down", "a cluster ends when you press Ctrl-C in the terminal of `highwater up`"),
    ("restart", RESTART),
    ("record save", "`highwater run {} --record FILE` writes a record"),
];

pub(super) fn advice(word: &str) -> Option<&'static str> {
    look_up(ADVICE, word).pop()
}

pub(super) fn unknown(cli: &Command, word: &str, rest: &[String]) -> String {
    let next = rest.first().filter(|next| !next.starts_with('-'));
    let file = next.or_else(|| rest.iter().find(|later| Path::new(later).is_file()));
    let help = match (advice(word), command_for(cli, word, file)) {
        _ if next.is_some_and(|next| is_setting(next)) => Some(SETTINGS.to_owned()),
        (Some(advice), _) => Some(advice.to_owned()),
        (None, Some(line)) => {
            let about = line.split(' ').next().and_then(|name| cli.find_subcommand(name)?.get_about());
            Some(format!(
                "did you mean `highwater {line}`?{}",
                about.map_or(String::new(), |it| format!(" {it}"))
            ))
        }
        (None, None) => None,
    };

    // What a file is says more about the user's aim than a guessed word does.
    let unexplained = file.map_or(word, String::as_str);
    let is_explained = help.is_some() && (file.is_none() || has_scenario(unexplained));
    let of_file = input::purpose(Path::new(unexplained)).filter(|_| !is_explained);

    let lines = of_file.or(help).into_iter().chain(["`highwater --help` lists all commands".to_owned()]);
    lines.fold(format!("error: there is no command \"{word}\""), |text, line| {
        format!("{text}\n  = help: {line}")
    })
}

/// Returns the words that should follow `highwater`. `argument` is the one after the guessed word.
fn command_for(cli: &Command, word: &str, argument: Option<&String>) -> Option<String> {
    let quoted = quote_argument(word);
    let synonym = look_up(SYNONYMS, word).pop();
    let kind = argument.map(|argument| FileKind::of_path(Path::new(argument)));

    // `start` alone starts a cluster, and `start broker-1` a node. No command of `ctl` takes a file.
    let is_of_ctl = cli.find_subcommand("ctl").is_some_and(|ctl| ctl.find_subcommand(word).is_some());
    if is_of_ctl && kind.map_or(synonym.is_none(), |kind| kind == FileKind::Unknown) {
        return Some(format!("ctl {quoted}"));
    }
    match FileKind::of_path(Path::new(word)) {
        _ if synonym.is_some() => {}
        FileKind::Scenario => return Some(format!("run {quoted}")),
        FileKind::Record => return Some(format!("replay {quoted}")),
        FileKind::Folder => return Some(format!("sweep {quoted}")),
        _ => {}
    }

    let mut names = cli.get_subcommands().map(Command::get_name);
    if let (None, Some(name)) = (synonym, names.find(|name| is_typo_of(word, name))) {
        return Some(name.to_owned());
    }
    let misspelt = SYNONYMS.iter().find(|(words, _)| words.split(' ').any(|listed| is_typo_of(word, listed)));

    // A synonym counts only if its command does something useful with the file.
    match (synonym.or(misspelt.map(|(_, command)| *command))?, kind) {
        (command, None | Some(FileKind::Unknown)) | (command @ "new", _) => Some(command.to_owned()),
        ("import", _) | ("scenarios", Some(FileKind::Record)) => None,
        ("explore", Some(FileKind::Scenario | FileKind::Record)) => Some("sweep {}".to_owned()),
        (command, Some(FileKind::Scenario | FileKind::Record)) => Some(format!("{command} {{}}")),
        _ => None,
    }
}
