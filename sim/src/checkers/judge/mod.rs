//! `Checkers` owns all checkers and the evidence, and decides for each finding whether it violates a
//! guarantee.
//!
//! Nodes and clients are identified here by id or index (`ClientInfo`). Their names in the scenario, the
//! statistics and the timeline belong to the observer (`sim/src/runner/observer.rs`).

mod clients;
mod exemptions;
mod faults;
mod nodes;
mod retries;
mod words;

use std::collections::BTreeMap;
use std::sync::Arc;

use wire::sorted::{SortedMap, SortedSet};

use super::evidence::absence::Absence;
use super::evidence::deletions::Deletions;
use super::evidence::raise::Raise;
use super::evidence::real_nodes::RealNodeEvidence;
use super::evidence::resends::Resends;
use super::evidence::returned::Returned;
use super::evidence::settings::Settings;
use super::evidence::topology::Topology;
use super::evidence::voters::Voters;
use super::groups::Groups;
use super::history::{FinalRead, History, PartitionIndex};
use super::incarnations::Incarnations;
use super::positions::Positions;
use super::quorum::Quorum;
use super::replicas::Replicas;
use super::transactions::{Hanging, Transactions};
use super::{Breach, Checker, Excuse};
use crate::scenario::{ClientKind, Scenario};
use crate::world::SimTime;
pub use clients::Who;
pub use nodes::Nodes;

/// All violations of one checker with the same subject and cause.
#[derive(Clone, Debug, PartialEq)]
pub struct Finding {
    /// The first occurrence.
    pub breach: Breach,
    /// The reason why the configuration does not rule this out; `None` if a guarantee is violated.
    pub excuse: Option<Excuse>,
    /// The events that justify the exemption of the first occurrence, as sentences.
    pub evidence: Option<String>,
    /// The time of the first occurrence.
    pub at: SimTime,
    /// The number of occurrences.
    pub count: u64,
}

impl Finding {
    /// Returns true if both findings have the same checker and subject, whatever their causes.
    pub fn is_like(&self, other: &Finding) -> bool {
        (self.breach.checker, &self.breach.subject) == (other.breach.checker, &other.breach.subject)
    }

    /// Returns true if `name` in a scenario file refers to this finding. Files from release 0.1.0 use
    /// `precommitted-read` for an aborted record that a `read_uncommitted` consumer read.
    pub fn is_called(&self, name: &str) -> bool {
        let asked =
            (self.breach.checker, self.excuse) == (Checker::AbortedRead, Some(Excuse::ReadsUncommitted));
        name == self.breach.checker.name() || asked && name == Checker::PrecommittedRead.name()
    }

    /// Returns the finding's line in the timeline.
    pub fn headline(&self) -> String {
        let promised = if self.excuse.is_none() { ", guarantee broken" } else { "" };
        format!("{} on {}{promised}", self.breach.checker, self.breach.subject)
    }
}

/// The checkers of a run, with their evidence and findings.
#[derive(Clone)]
pub struct Judge {
    history: History,
    positions: Positions,
    transactions: Transactions,
    final_reads: BTreeMap<(String, i32), FinalRead>,
    replicas: Replicas,
    incarnations: Incarnations,
    quorum: Quorum,
    /// Partition ownership and committed offsets of consumer groups.
    pub groups: Groups,
    /// The settings that guarantees depend on.
    pub settings: Settings,
    topology: Topology,
    resends: Resends,
    deletions: Deletions,
    voters: Voters,
    absence: Absence,
    raise: Raise,
    returned: Returned,
    /// The index of the producer that has each producer id.
    producer_ids: SortedMap<i64, u32>,
    /// The transactional ids of each group's members.
    transactional_ids: SortedMap<Arc<str>, SortedSet<Arc<str>>>,
    /// Present only with real nodes, whose logs the checkers cannot see.
    real_nodes: Option<RealNodeEvidence>,
    /// The brokers that have started and are still opening their logs.
    loading: SortedSet<i32>,
    /// True while faults are chosen so that enough other nodes keep the data.
    covered: bool,
    pub findings: Vec<Finding>,
    /// The process generation of the world at the last poll of the brokers' configuration.
    asked: Option<u64>,
    /// Disables all checks, to measure the cost of the rest of a run.
    unchecked: bool,
}

impl Judge {
    pub fn new(scenario: &Scenario) -> Judge {
        let mut history = History::default();
        for (number, keys) in scenario.producer_keys().into_iter().enumerate() {
            history.keys(number as u32, keys);
        }
        Judge {
            history,
            positions: Positions::default(),
            transactions: Transactions::of(scenario.clients.iter().filter_map(|c| match &c.kind {
                ClientKind::Transactional { to, .. } => Some(to.to_string()),
                _ => None,
            })),
            final_reads: BTreeMap::new(),
            replicas: Replicas::default(),
            incarnations: Incarnations::default(),
            quorum: Quorum::default(),
            groups: Groups::of(scenario),
            settings: Settings::of(scenario),
            topology: Topology::of(scenario),
            resends: Resends::default(),
            deletions: Deletions::default(),
            voters: Voters::default(),
            absence: Absence::default(),
            raise: Raise::default(),
            returned: Returned::default(),
            producer_ids: SortedMap::new(),
            transactional_ids: SortedMap::new(),
            real_nodes: None,
            loading: SortedSet::new(),
            covered: false,
            findings: Vec::new(),
            asked: None,
            unchecked: false,
        }
    }

    /// Sets the time that reports call 0.0 s.
    pub fn begin(&mut self, origin: SimTime) {
        self.replicas.clock.origin = origin;
    }

    /// Sets the time of the events that follow.
    #[inline(always)]
    pub fn set_time(&mut self, now: SimTime) {
        self.replicas.clock.now = now;
        self.groups.now = now;
    }

    /// Declares that the nodes are real ones. Exemptions then rely on what clients and the metadata show.
    pub fn on_real_nodes(&mut self) {
        self.real_nodes.get_or_insert_default();
    }

    /// Disables all checks. Intended only for benchmarks.
    pub fn check_nothing(&mut self) {
        self.unchecked = true;
    }

    /// Returns the index of a partition in the history, if it is known.
    pub fn find(&self, topic: &str, partition: i32) -> Option<PartitionIndex> {
        self.history.find(topic, partition)
    }

    /// Returns the topic of a partition in the history.
    pub fn topic_of(&self, place: PartitionIndex) -> String {
        self.history.name(place).0
    }

    /// Returns true if a topic of this name was ever deleted, which also deletes its groups' offsets.
    pub fn was_deleted(&self, topic: &str) -> bool {
        self.deletions.of(topic).is_some()
    }

    /// Returns the offsets in `from..to` that hold messages not known to be aborted.
    pub fn messages_between(
        &self,
        at: PartitionIndex,
        from: i64,
        to: i64,
    ) -> impl Iterator<Item = i64> + Clone + '_ {
        let known = self.history.known_between(at, from, to);
        known.filter(move |offset| self.transactions.is_committed(at, *offset) != Some(false))
    }

    /// Returns the index of a partition in the history, and adds the partition if it is new.
    pub fn place(&mut self, topic: &str, partition: i32) -> PartitionIndex {
        self.history.partition(topic, partition)
    }

    /// Turns the violations detected since the last call into findings, and returns the index of the first
    /// new finding. A violation that matches an existing finding only increments its count.
    #[cold]
    #[inline(never)]
    pub fn settle(&mut self, at: SimTime) -> usize {
        let known = self.findings.len();
        for anomaly in self.history.take_anomalies() {
            let breach = self.of_history(&anomaly);
            self.found(at, breach);
        }
        for finding in self.transactions.take() {
            let breach = self.of_transaction(&finding);
            self.found(at, breach);
        }
        let found = self.replicas.take().into_iter().chain(self.quorum.take()).chain(self.groups.take());
        for breach in found.chain(self.positions.take()) {
            self.found(at, breach);
        }
        known
    }

    /// Returns true if a checker has a violation that `collect_findings` has not processed yet.
    #[inline]
    pub fn is_broken(&self) -> bool {
        self.history.has_anomalies()
            || self.transactions.is_broken()
            || self.replicas.is_broken()
            || self.quorum.is_broken()
            || self.groups.is_broken()
            || self.positions.is_broken()
    }

    fn found(&mut self, at: SimTime, breach: Breach) {
        let exemption = self.committed_too_early(&breach).or_else(|| self.exemption(&breach));
        if let Some(expired) = exemption.as_ref().filter(|exemption| exemption.excuse == Excuse::Forgotten) {
            self.accepted_after_expiry(&breach, expired);
        }
        let (excuse, evidence) = exemption.map(|exemption| (exemption.excuse, exemption.evidence)).unzip();
        // Records with different causes are different findings.
        let alike = |f: &&mut Finding| {
            (f.breach.checker, f.breach.cause, f.excuse, &f.breach.subject)
                == (breach.checker, breach.cause, excuse, &breach.subject)
        };
        match self.findings.iter_mut().rfind(alike) {
            Some(known) => known.count += 1,
            None => self.findings.push(Finding { breach, excuse, evidence, at, count: 1 }),
        }
    }

    /// Reports the transactions that are open in a log although no coordinator will end them.
    pub fn hanging(&mut self, at: SimTime, hanging: &Hanging) {
        for (partition, producer, since) in hanging.found() {
            self.found(at, words::hanging(partition, *producer, *since));
        }
    }
}
