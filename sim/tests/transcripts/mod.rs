//! Replays sessions that were recorded with Apache Kafka 4.3.1's own tools as `command` steps, and compares
//! every line of output and every exit status.
//!
//! `transcripts/session-N.txt` contains the commands and Kafka's output: `⇥` is a TAB, `2> ` marks standard
//! error, `exit N` is the exit status, and `…` matches anything. log4j's timestamps and stack frames were not
//! recorded. Other lines describe the context: `%` the header of the scenario, `!` a step, `=` the command
//! line to run here, `<` a line of standard input, and `@` a file. The rules in `transcripts/rules.rs` mask
//! random and time-dependent output. Any remaining difference must be listed, with its reason, in
//! `transcripts/different.txt`.
//!
//! `TRANSCRIPTS=1` prints every difference.

mod rules;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use scenario::Verb;
use serde_json::{Value, json};
use sim::runner::{self, Setup};

/// A command of a session.
#[derive(Debug, Default)]
struct Command {
    /// The command line as written in the transcript.
    line: String,
    /// The command line to run here.
    run: String,
    stdin: Vec<String>,
    files: BTreeMap<String, String>,
    stdout: Vec<String>,
    stderr: Vec<String>,
    exit: i32,
}

enum Item {
    Step(Value),
    Command(Command),
}

struct Session {
    head: Value,
    items: Vec<Item>,
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/transcripts")
}

fn text_of(name: &str) -> String {
    std::fs::read_to_string(folder().join(name)).unwrap_or_else(|e| panic!("{name}: {e}"))
}

fn session(name: &str) -> Session {
    let mut head = String::new();
    let mut items = Vec::new();
    for line in text_of(&format!("{name}.txt")).lines() {
        if let Some(text) = line.strip_prefix("% ").or_else(|| line.strip_prefix('%')) {
            head.push_str(text);
        } else if let Some(step) = line.strip_prefix("! ") {
            items.push(Item::Step(
                serde_json::from_str(&translate_hosts(step)).unwrap_or_else(|e| panic!("{line}: {e}")),
            ));
        } else if let Some(command) = line.strip_prefix("$ ") {
            let (line, run) = (command.to_owned(), translate_hosts(command));
            items.push(Item::Command(Command { line, run, ..Command::default() }));
        } else if !line.starts_with("# ")
            && let Some(Item::Command(command)) = items.last_mut()
        {
            command.read(line);
        }
    }
    Session { head: serde_json::from_str(&head).expect("the session header is valid JSON"), items }
}

/// Translates the transcript's server names to those of the simulated cluster.
fn translate_hosts(line: &str) -> String {
    let all = "broker-1:9092,broker-2:9092,broker-3:9092";
    let line = line.replace("--bootstrap-server B", &format!("--bootstrap-server {all}"));
    (1..=3).fold(line, |line, id| {
        line.replace(&format!("localhost:1909{}", id + 1), &format!("broker-{id}:9092"))
    })
}

impl Command {
    fn read(&mut self, line: &str) {
        let printed = |text: &str| text.replace('⇥', "\t");
        if let Some(run) = line.strip_prefix("= ") {
            self.run = translate_hosts(run);
        } else if let Some(text) = line.strip_prefix("< ") {
            self.stdin.push(text.to_owned());
        } else if let Some((path, text)) = line.strip_prefix("@ ").and_then(|rest| rest.split_once(' ')) {
            self.files.insert(path.to_owned(), text.replace("\\n", "\n"));
        } else if let Some(text) = line.strip_prefix("2> ") {
            self.stderr.push(printed(text));
        } else if let Some(code) = line.strip_prefix("exit ") {
            self.exit = code.parse().expect("the exit status is a number");
        } else {
            self.stdout.push(printed(line));
        }
    }

    fn step(&self) -> Value {
        let mut step = json!({ "command": self.run, "exit": self.exit, "timeout": "200s" });
        if !self.stdin.is_empty() {
            step["stdin"] = json!(self.stdin);
        }
        if !self.files.is_empty() {
            step["files"] = json!(self.files);
        }
        step
    }

    /// Describes how the actual output differs from the transcript, if it does.
    fn differs(&self, stdout: &str, stderr: &str, exit: Option<i32>) -> Option<String> {
        let ours = |text: &str| text.lines().map(str::to_owned).collect::<Vec<_>>();
        let told: Vec<String> = [
            rules::compare(&self.line, "stdout", &self.stdout, &ours(stdout)),
            rules::compare(&self.line, "stderr", &self.stderr, &ours(stderr)),
            (exit != Some(self.exit)).then(|| format!("exit {exit:?}, expected {}", self.exit)),
        ]
        .into_iter()
        .flatten()
        .collect();
        (!told.is_empty()).then(|| told.join("\n"))
    }
}

/// Replays a session. Returns the differences by command number, and the number of commands.
///
/// An unexpected exit status ends a run, so the actual status is adopted and the session is replayed.
fn play(name: &str) -> (BTreeMap<usize, String>, usize) {
    let session = session(name);
    let mut file = session.head.clone();
    file["steps"] = session
        .items
        .iter()
        .map(|item| match item {
            Item::Step(step) => step.clone(),
            Item::Command(command) => command.step(),
        })
        .collect();
    let file = scenario::parse(Path::new("session.json"), file.to_string()).unwrap_or_else(|e| panic!("{e}"));
    let mut scenario = file.variant(None).unwrap_or_else(|e| panic!("{e}"));
    let options = Setup::of_seed(1);
    let report = loop {
        let report = runner::run(&scenario, &options).unwrap().report;
        let Some(failed) = report.steps.iter().find(|step| step.held == Some(false)) else { break report };
        let exit = failed.output.as_ref().and_then(|output| output.exit);
        let step = scenario
            .steps
            .iter_mut()
            .find(|step| step.index == failed.index)
            .expect("the failed step is in the scenario");
        match (&mut step.verb, exit) {
            (Verb::Command(command), Some(exit)) if command.exit.unwrap_or(0) != exit => {
                command.exit = Some(exit)
            }
            _ => panic!("{name}, step {}: {}: {}", failed.index, failed.text, failed.detail),
        }
    };
    let mut different = BTreeMap::new();
    let mut number = 0;
    for (index, item) in session.items.iter().enumerate() {
        let Item::Command(command) = item else { continue };
        number += 1;
        let output =
            report.steps.iter().find(|step| step.index == index).and_then(|step| step.output.as_ref());
        let differs = match output {
            None => Some("it was not run".to_owned()),
            Some(output) => command.differs(&output.stdout, &output.stderr, output.exit),
        };
        if let Some(text) = differs {
            different.insert(number, format!("$ {}\n{text}", command.line));
        }
    }
    (different, number)
}

/// Returns the commands of each session that may differ, with the reason.
fn known_differences() -> BTreeMap<String, BTreeMap<usize, String>> {
    let mut known_differences: BTreeMap<String, BTreeMap<usize, String>> = BTreeMap::new();
    for line in text_of("different.txt").lines().filter(|line| !line.starts_with('#') && !line.is_empty()) {
        let mut words = line.splitn(3, ' ');
        let (session, number) =
            (words.next().unwrap(), words.next().unwrap().parse().expect("the command index is a number"));
        known_differences
            .entry(session.to_owned())
            .or_default()
            .insert(number, words.next().expect("each known difference has a reason").to_owned());
    }
    known_differences
}

/// Returns the number of matching commands and the total number.
fn check(name: &str) -> (usize, usize) {
    let (different, commands) = play(name);
    let equal = commands - different.len();
    if std::env::var_os("TRANSCRIPTS").is_some() {
        for (number, text) in &different {
            println!("--- {name} {number}: {text}");
        }
        println!("{name}: {equal} of {commands} commands are equal");
    }
    let known = known_differences().remove(name).unwrap_or_default();
    for (number, text) in &different {
        assert!(known.contains_key(number), "{name}, command {number} differs from Kafka's:\n{text}");
    }
    for (number, reason) in known.iter().filter(|(_, reason)| !reason.starts_with("Perhaps")) {
        assert!(different.contains_key(number), "{name}, command {number} is equal, but listed: {reason}");
    }
    (equal, commands)
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn tool_output_matches_kafka_transcripts() {
    let (mut equal, mut commands) = (0, 0);
    for name in ["session-1", "session-2", "session-3", "session-4"] {
        let (e, c) = check(name);
        equal += e;
        commands += c;
    }
    assert!(equal * 100 >= commands * 95, "only {equal} of {commands} commands are equal");
}
