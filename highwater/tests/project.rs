//! A temporary folder with scenarios, in which tests run the command line.

use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};
use tempfile::TempDir;

pub struct Project(TempDir);

/// What a command has printed.
#[derive(Debug)]
pub struct Printed {
    pub code: i32,
    pub stdout: String,
    pub stderr: String,
}

impl Project {
    pub fn with(scenarios: &[(&str, Value)]) -> Project {
        let project = Project(TempDir::new().unwrap());
        scenarios.iter().for_each(|(name, scenario)| project.write(name, &format!("{scenario:#}")));
        project
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    #[cfg(unix)]
    pub fn link(&self, name: &str, target: &str) {
        std::os::unix::fs::symlink(target, self.0.path().join(name)).unwrap();
    }

    pub fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    pub fn read_json(&self, name: &str) -> Value {
        serde_json::from_str(&self.read(name)).unwrap()
    }

    /// Runs a line whose words have no spaces. It may be a command as Highwater prints it.
    pub fn highwater(&self, line: &str) -> Printed {
        let words = line.trim_start_matches("highwater ").split(' ').map(|word| word.trim_matches('\''));
        self.run(words)
    }

    pub fn command<'a>(&self, words: impl IntoIterator<Item = &'a str>) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
        command.args(words).current_dir(self.0.path()).env("NO_COLOR", "1").env_remove("GITHUB_STEP_SUMMARY");
        command
    }

    pub fn run<'a>(&self, words: impl IntoIterator<Item = &'a str>) -> Printed {
        self.command(words).output().unwrap().into()
    }
}

impl From<std::process::Output> for Printed {
    fn from(output: std::process::Output) -> Printed {
        Printed {
            code: output.status.code().unwrap(),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    }
}

impl Printed {
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// Returns both streams, with their line breaks folded.
    pub fn text(&self) -> String {
        self.stdout.split_whitespace().chain(self.stderr.split_whitespace()).collect::<Vec<_>>().join(" ")
    }

    #[track_caller]
    pub fn assert(&self, code: i32, parts: &[&str]) {
        assert_eq!(self.code, code, "{self:#?}");
        for part in parts {
            assert!(self.text().contains(part), "{part} is not in\n{}", self.text());
        }
    }
}

/// Returns a scenario in which a leader that is cut off acknowledges ten messages and dies. It allows their loss.
pub fn loses_ten_messages() -> Value {
    json!({
        "cluster": { "brokers": 2, "config": { "broker.session.timeout.ms": 3000 } },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }],
        "clients": { "shop": { "producer": { "topic": "orders", "count": 10, "start": "later", "config": { "acks": "1" } } } },
        "steps": [
            { "cut": { "between": [["broker-1"], ["broker-2"]] } },
            { "start": "shop" },
            { "wait": "2s" },
            { "kill": "broker-1" },
            { "wait": "5s" },
        ],
        "finally": { "violations": { "allow": ["lost-write"] } },
    })
}

/// Returns a scenario without faults, which passes only if `leader` is 1.
pub fn expects_leader(leader: u32) -> Value {
    json!({
        "cluster": { "brokers": 2 },
        "topics": [{ "name": "orders", "assignment": [[1]] }],
        "steps": [{ "expect": { "partition": "orders-0", "leader": leader } }],
    })
}
