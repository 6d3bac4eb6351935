//! Records what a session does to its cluster as scenario steps, for execution and for saving to a file.

use serde_json::{Map, Value, json};
use sim::scenario::{Command, Duration, DurationRange, Step, Typed, Verb, Who};
use sim::text::word;
use wire::sorted::SortedMap;

/// Timeout for a command that runs in the foreground.
const LONGEST: Duration = Duration(3_600_000_000_000);

/// A recorded step of a session.
#[derive(Clone, Debug, PartialEq)]
pub enum Deed {
    /// Advances time by this many nanoseconds.
    Wait(u64),
    /// Runs a `kafka-*` command.
    Run(Run),
    /// Writes to the standard input of a running command.
    Type {
        /// Process name of the command.
        into: String,
        text: String,
        /// True if standard input is closed afterwards.
        ends: bool,
    },
    /// SIGKILL
    Kill(String),
    /// SIGTERM; the flag is true if the step waits for the process to exit.
    Stop(String, bool),
    /// SIGSTOP
    Pause(String),
    /// SIGCONT
    Resume(String),
    /// Starts a new process for a node or client.
    Start(String),
}

/// A `kafka-*` command.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Run {
    /// The arguments; the first is the tool's name without directory and `.sh`.
    pub words: Vec<String>,
    /// The node on whose host the command runs; `None` for the lab host.
    pub on: Option<String>,
    pub stdin: Option<String>,
    /// True if more input follows `stdin`.
    pub stdin_open: bool,
    /// Contents of the files that the command reads, by path.
    pub files: SortedMap<String, String>,
    /// Process name if the command runs in the background; otherwise the step waits for it to exit.
    pub background: Option<String>,
    /// The observed exit status.
    pub exit: i32,
}

impl Run {
    fn line(&self) -> String {
        let words = self.words.iter().map(|text| word(text).into_owned());
        let on = self.on.iter().map(|node| format!("docker compose exec {node}"));
        on.chain(words).collect::<Vec<_>>().join(" ")
    }

    fn verb(&self) -> Verb {
        Verb::Command(Box::new(Command {
            line: self.line(),
            words: self.words.clone(),
            on: self.on.clone(),
            prints: Vec::new(),
            prints_error: Vec::new(),
            lacks: Vec::new(),
            exit: self.exit,
            stdin: self.stdin.clone(),
            stdin_open: self.stdin_open,
            files: self.files.clone(),
            timeout: LONGEST,
            background: self.background.clone(),
        }))
    }

    fn json(&self) -> Value {
        let mut step = Map::new();
        step.insert("command".into(), self.line().into());
        if let Some(text) = &self.stdin {
            step.insert("stdin".into(), lines(text));
        }
        if self.stdin_open {
            step.insert("stdin_open".into(), true.into());
        }
        if !self.files.is_empty() {
            let files = self.files.iter().map(|(name, text)| (name.clone(), text.as_str().into()));
            step.insert("files".into(), Value::Object(files.collect()));
        }
        if self.exit != 0 {
            step.insert("exit".into(), self.exit.into());
        }
        step.insert("timeout".into(), LONGEST.to_string().into());
        if let Some(name) = &self.background {
            step.insert("background".into(), name.as_str().into());
        }
        Value::Object(step)
    }
}

impl Deed {
    /// Converts this to a step for the scenario runner.
    pub fn step(&self, index: usize) -> Step {
        let whom = |name: &String| vec![Who::Name(name.clone())];
        let verb = match self {
            Deed::Wait(span) => Verb::Wait(DurationRange { low: Duration(*span), high: Duration(*span) }),
            Deed::Run(run) => run.verb(),
            Deed::Type { into, text, ends } => {
                Verb::Type(Typed { into: into.clone(), text: text.clone(), ends: *ends })
            }
            Deed::Kill(name) => Verb::Kill(whom(name)),
            Deed::Stop(name, wait) => Verb::Stop(whom(name), *wait),
            Deed::Pause(name) => Verb::Pause(whom(name)),
            Deed::Resume(name) => Verb::Resume(whom(name)),
            Deed::Start(name) => Verb::Start(whom(name)),
        };
        let (line, covered) = (0, false);
        Step { index, line, verb, note: None, section: None, label: None, keep_as: None, covered }
    }

    /// Converts this to a step of a scenario file.
    pub fn json(&self) -> Value {
        match self {
            Deed::Wait(span) if span % 1_000_000 == 0 => json!({ "wait": Duration(*span).to_string() }),
            Deed::Wait(span) => json!({ "wait": format!("{span}ns") }),
            Deed::Run(run) => run.json(),
            Deed::Type { into, text, ends: false } => json!({ "type": lines(text), "into": into }),
            Deed::Type { into, text, ends: true } => {
                json!({ "type": lines(text), "into": into, "end_of_input": true })
            }
            Deed::Kill(name) => json!({ "kill": name }),
            Deed::Stop(name, true) => json!({ "stop": name }),
            Deed::Stop(name, false) => json!({ "stop": name, "wait": false }),
            Deed::Pause(name) => json!({ "pause": name }),
            Deed::Resume(name) => json!({ "resume": name }),
            Deed::Start(name) => json!({ "start": name }),
        }
    }
}

/// Returns `text` as a JSON array of lines if that is lossless, and as a string otherwise.
fn lines(text: &str) -> Value {
    match text.strip_suffix('\n') {
        Some(whole) if !whole.contains('\r') => whole.split('\n').collect::<Vec<_>>().into(),
        _ => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn a_file_says_what_the_player_did() {
        let run =
            |words: &[&str]| Run { words: words.iter().map(|w| w.to_string()).collect(), ..Run::default() };
        let deeds = [
            Deed::Run(Run {
                stdin_open: true,
                background: Some("producer-1".into()),
                on: Some("broker-1".into()),
                ..run(&["kafka-console-producer", "--topic", "a b", "--property", "key.separator=|"])
            }),
            Deed::Type { into: "producer-1".into(), text: "it's\n\n".into(), ends: false },
            Deed::Type { into: "producer-1".into(), text: String::new(), ends: true },
            Deed::Run(Run {
                stdin: Some("a\nb".into()),
                exit: 1,
                files: [("x.json".to_owned(), "{\"a\": 1}".to_owned())].into(),
                ..run(&["kafka-topics", "--list"])
            }),
            Deed::Wait(10_000_000),
            Deed::Wait(1_234_560_000_000),
            Deed::Wait(1),
            Deed::Kill("broker-1".into()),
            Deed::Start("broker-1".into()),
            Deed::Stop("broker-2".into(), false),
            Deed::Stop("producer-1".into(), true),
            Deed::Pause("broker-3".into()),
            Deed::Resume("broker-3".into()),
        ];
        let steps: Vec<Value> = deeds.iter().map(Deed::json).collect();
        let text = json!({ "title": "t", "cluster": { "brokers": 3 }, "steps": steps }).to_string();
        let sheet = sim::scenario::parse(Path::new("t.json"), text).unwrap_or_else(|e| panic!("{e}"));
        let read = sheet.variant(None).unwrap().steps;
        for (at, deed) in deeds.iter().enumerate() {
            assert_eq!(read[at].verb, deed.step(at).verb);
        }
    }
}
