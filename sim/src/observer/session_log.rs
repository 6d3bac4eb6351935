//! Collects client warnings and message rates for the interactive shell.
//!
//! A scenario's run needs neither: the output of its commands is compared without the client library's log.

use std::collections::BTreeMap;

use client::ClientEvent;
use client::event::WarningKind;
use wire::sorted::SortedMap;
use world::{ProcId, SimTime};

/// Further warnings are dropped until the buffered ones are taken.
const MAX_WARNINGS: usize = 10_000;

/// A warning that the client library of a command has logged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoggedWarning {
    pub at: SimTime,
    pub proc: ProcId,
    pub kind: WarningKind,
    pub text: String,
}

/// The warnings, groups and message rates of a shell session.
#[derive(Clone, Debug, Default)]
pub struct SessionLog {
    warnings: Vec<LoggedWarning>,
    /// The group that each command's consumer has joined.
    groups: SortedMap<ProcId, String>,
    /// The number of acknowledged messages, by topic and second of virtual time.
    acked: BTreeMap<String, BTreeMap<u64, u64>>,
}

impl SessionLog {
    /// Records an event of a command (`is_tool`) or of one of the scenario's clients.
    pub(crate) fn record(&mut self, at: SimTime, proc: ProcId, is_tool: bool, event: &ClientEvent) {
        match event {
            ClientEvent::Warning { kind, text } if is_tool && self.warnings.len() < MAX_WARNINGS => {
                self.warnings.push(LoggedWarning { at, proc, kind: kind.clone(), text: text.clone() });
            }
            ClientEvent::GroupJoined { group, .. } if is_tool => {
                self.groups.insert(proc, group.to_string());
            }
            ClientEvent::BatchAcked { partition, records, .. } => {
                let second = at.0 / 1_000_000_000;
                if !self.acked.contains_key(&*partition.topic) {
                    self.acked.insert(partition.topic.to_string(), BTreeMap::new());
                }
                if let Some(seconds) = self.acked.get_mut(&*partition.topic) {
                    *seconds.entry(second).or_default() += records.len() as u64;
                }
            }
            _ => {}
        }
    }

    /// Returns the warnings since the last call, oldest first.
    pub fn take_warnings(&mut self) -> Vec<LoggedWarning> {
        std::mem::take(&mut self.warnings)
    }

    /// Returns the group that a command's consumer has joined.
    pub fn group(&self, proc: ProcId) -> Option<&str> {
        self.groups.get(&proc).map(String::as_str)
    }

    /// Returns the topics with acknowledged messages.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.acked.keys().map(String::as_str)
    }

    /// Returns the number of acknowledged messages of a topic for each second from `from` to `to`.
    pub fn acked(&self, topic: &str, from: SimTime, to: SimTime) -> Vec<u64> {
        let seconds = from.0 / 1_000_000_000..to.0 / 1_000_000_000;
        let count = |second: u64| Some(*self.acked.get(topic)?.get(&second)?);
        seconds.map(|second| count(second).unwrap_or(0)).collect()
    }
}
