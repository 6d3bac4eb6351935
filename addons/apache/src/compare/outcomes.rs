//! The form to which a run is reduced for a comparison: a number or a set of facts for each subject.
//!
//! - Of the result: The verdict, broken guarantees, and faults that had no effect.
//! - Of each step: Whether it holds, and how long it takes.
//! - Of each command: Its exit code and the lines that it prints.
//! - Of each client: Its numbers of messages and transactions, its last error, the errors of its failed messages, its
//!   latencies, and its longest outage.
//! - Of each group: Its state, members, rebalances, committed offsets, lag and longest outage, and what it has
//!   processed, reprocessed or missed.
//! - Of each program or mirror: Its numbers of results or copies, a program's crashes, and a mirror's failover.
//! - Of each topic: How many messages are present, lost or removed.
//! - Of each partition: Its changes of leader, ISR and eligible leader replicas, its last replicas and its leader
//!   epoch.
//! - Of the nodes: Halts, the time until a failed broker is fenced, and the elections and epochs of the quorum.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::timeline::ComparedTimeline;
use super::workload::Workload;

/// The only fact about a subject that a run does not have.
pub const NONE: &str = "none";

/// The order in which differences are listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Section {
    Verdict,
    /// With the position of the step in the run.
    Step(usize),
    Nodes,
    Clients,
    Outages,
    Partitions,
}

/// What a number measures, which decides its tolerance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Unit {
    /// A count that does not grow with time, such as that of elections.
    Events,
    /// A count that grows with the traffic.
    Messages,
    /// Lost or duplicated messages. A few more messages in the run do not explain more of these.
    Harms,
    /// Seconds that depend only on the sessions of brokers.
    SessionSeconds,
    /// Seconds that also depend on retries.
    RetrySeconds,
    /// Seconds that also depend on the heartbeats of consumers.
    GroupSeconds,
}

impl Unit {
    pub fn format(self, number: f64) -> String {
        match self {
            Unit::Events | Unit::Messages | Unit::Harms => format!("{number:.0}"),
            Unit::SessionSeconds | Unit::RetrySeconds | Unit::GroupSeconds => format!("{number:.1} s"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Subject {
    pub section: Section,
    pub name: String,
    /// `None` if its values are facts.
    pub unit: Option<Unit>,
    /// True if a run without a value says nothing, as about a step that it has not reached. Otherwise such a run has
    /// the value 0 or [`NONE`].
    pub is_optional: bool,
}

impl Section {
    pub fn facts(self, name: impl Into<String>) -> Subject {
        Subject { section: self, name: name.into(), unit: None, is_optional: false }
    }

    pub fn number(self, unit: Unit, name: impl Into<String>) -> Subject {
        Subject { unit: Some(unit), ..self.facts(name) }
    }
}

impl Subject {
    pub fn optional(self) -> Subject {
        Subject { is_optional: true, ..self }
    }
}

/// The value of a subject that is not a number.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Facts {
    /// Each must occur in some seed, and one that all seeds have must not be missing.
    pub items: BTreeSet<String>,
    /// These may be new, like a line with an offset. But one that all seeds have must not be missing.
    pub details: BTreeSet<String>,
    /// For display only. `None` if the value is too long, so that only what differs is shown.
    pub text: Option<String>,
}

impl Facts {
    pub fn one(value: &str, remark: &str) -> Facts {
        let text = if remark.is_empty() { value.to_owned() } else { format!("{value} ({remark})") };
        Facts { items: [value.to_owned()].into(), details: BTreeSet::new(), text: Some(text) }
    }
}

/// The client that the producers and consumers of a run have used, and to which their times belong.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ClientLibrary {
    #[default]
    Highwater,
    Java,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Outcomes {
    pub client: ClientLibrary,
    pub workload: Workload,
    #[serde(skip)]
    pub timeline: ComparedTimeline,
    #[serde(with = "as_pairs")]
    pub numbers: BTreeMap<Subject, f64>,
    #[serde(with = "as_pairs")]
    pub facts: BTreeMap<Subject, Facts>,
    /// For a subject about a partition, its first replicas. Only runs with the same ones can be compared.
    #[serde(with = "as_pairs")]
    pub placements: BTreeMap<Subject, Vec<i32>>,
    /// The names of the steps and final checks that have failed.
    pub failed_steps: Vec<String>,
    /// The verdict, the failed steps and the kinds of harm. A single seed must have them all.
    pub result: BTreeSet<String>,
    /// The parts of the report that no subject covers.
    #[serde(skip)]
    pub left_out: BTreeSet<&'static str>,
}

impl Outcomes {
    pub fn subjects(&self) -> impl Iterator<Item = &Subject> {
        self.numbers.keys().chain(self.facts.keys())
    }

    pub fn has(&self, subject: &Subject) -> bool {
        self.numbers.contains_key(subject) || self.facts.contains_key(subject)
    }

    pub fn number(&self, subject: &Subject) -> f64 {
        self.numbers.get(subject).copied().unwrap_or(0.0)
    }

    pub fn add(&mut self, subject: Subject, number: f64) {
        *self.numbers.entry(subject).or_default() += number;
    }

    pub fn keep_largest(&mut self, subject: Subject, number: f64) {
        let largest = self.numbers.entry(subject).or_insert(number);
        *largest = largest.max(number);
    }

    /// Adds counts such as "lost messages" of a client, a group or a mirror.
    pub fn add_counts(&mut self, unit: Unit, owner: &str, counts: &[(&str, &u64)]) {
        for (what, count) in counts.iter().filter(|(_, count)| **count > 0) {
            self.add(Section::Clients.number(unit, format!("{what} of {owner}")), **count as f64);
        }
    }

    /// The remark is for display only.
    pub fn set(&mut self, subject: Subject, value: &str, remark: &str) {
        self.facts.insert(subject, Facts::one(value, remark));
    }

    pub fn add_fact(&mut self, subject: Subject, fact: &str) {
        self.facts.entry(subject).or_default().items.insert(fact.to_owned());
    }

    pub fn leave_out(&mut self, part: &'static str) {
        self.left_out.insert(part);
    }
}

/// Stores a map as a list of pairs, because a key in JSON must be a string.
mod as_pairs {
    use serde::{Deserializer, Serializer};

    use super::{BTreeMap, Deserialize, Serialize, Subject};

    pub fn serialize<S: Serializer>(
        map: &BTreeMap<Subject, impl Serialize>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        to.collect_seq(map)
    }

    pub fn deserialize<'de, D: Deserializer<'de>, V: Deserialize<'de>>(
        from: D,
    ) -> Result<BTreeMap<Subject, V>, D::Error> {
        Vec::<(Subject, V)>::deserialize(from).map(BTreeMap::from_iter)
    }
}
