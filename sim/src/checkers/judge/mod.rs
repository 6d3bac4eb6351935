//! The judge owns the checkers and the evidence, and decides for each finding whether it is a broken guarantee.
//!
//! It hears what nodes and clients tell, each with its place among those that are known ([`Who`]). Who they are in the
//! scenario, what is counted and what a class is told are the observer's business (`sim/src/runner/observer.rs`).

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

/// Something that a checker found, with how often.
#[derive(Clone, Debug, PartialEq)]
pub struct Finding {
    /// The first of them.
    pub breach: Breach,
    /// Why the configuration did not rule it out; absent: it did.
    pub excuse: Option<Excuse>,
    /// The events that show `excuse` for the first of them, as sentences.
    pub evidence: Option<String>,
    /// When the first of them was found.
    pub at: SimTime,
    /// How many.
    pub count: u64,
}

impl Finding {
    /// Whether another one tells of the same, however it came to it.
    pub fn is_like(&self, other: &Finding) -> bool {
        (self.breach.checker, &self.breach.subject) == (other.breach.checker, &other.breach.subject)
    }

    /// Whether a scenario file means it by this name. Files of release 0.1.0 call an aborted record that somebody read who
    /// had asked for uncommitted ones `precommitted-read`.
    pub fn is_called(&self, name: &str) -> bool {
        let asked =
            (self.breach.checker, self.excuse) == (Checker::AbortedRead, Some(Excuse::ReadsUncommitted));
        name == self.breach.checker.name() || asked && name == Checker::PrecommittedRead.name()
    }

    /// A line of the timeline.
    pub fn headline(&self) -> String {
        let promised = if self.excuse.is_none() { ", guarantee broken" } else { "" };
        format!("{} on {}{promised}", self.breach.checker, self.breach.subject)
    }
}

/// The checkers of a run, what was promised, and what was found.
#[derive(Clone)]
pub struct Judge {
    history: History,
    positions: Positions,
    transactions: Transactions,
    final_reads: BTreeMap<(String, i32), FinalRead>,
    replicas: Replicas,
    incarnations: Incarnations,
    quorum: Quorum,
    /// What groups own and commit.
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
    /// Faults are chosen so that enough other nodes keep the data.
    covered: bool,
    /// What was found.
    pub findings: Vec<Finding>,
    /// Which nodes there were when they were last asked what they know ([`World::comings`](crate::world::World::comings)).
    asked: Option<u64>,
    /// Nothing is checked: what the rest of a run costs.
    unchecked: bool,
}

impl Judge {
    /// Of a scenario that has not begun.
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

    /// Declares that the nodes are real ones. Exemptions then rest on what clients and the metadata show.
    pub fn on_real_nodes(&mut self) {
        self.real_nodes.get_or_insert_default();
    }

    /// From now on nothing is checked. Only a benchmark wants that.
    pub fn check_nothing(&mut self) {
        self.unchecked = true;
    }

    /// The place of a partition in the history, if it has one.
    pub fn find(&self, topic: &str, partition: i32) -> Option<PartitionIndex> {
        self.history.find(topic, partition)
    }

    /// The topic of a place in the history.
    pub fn topic_of(&self, place: PartitionIndex) -> String {
        self.history.name(place).0
    }

    /// Whether a topic of this name was ever deleted, and with it the offsets of its groups.
    pub fn was_deleted(&self, topic: &str) -> bool {
        self.deletions.of(topic).is_some()
    }

    /// The offsets between two at which messages lie that are not known to be aborted.
    pub fn messages_between(
        &self,
        at: PartitionIndex,
        from: i64,
        to: i64,
    ) -> impl Iterator<Item = i64> + Clone + '_ {
        let known = self.history.known_between(at, from, to);
        known.filter(move |offset| self.transactions.is_committed(at, *offset) != Some(false))
    }

    /// The place of a partition in the history; new ones are added.
    pub fn place(&mut self, topic: &str, partition: i32) -> PartitionIndex {
        self.history.partition(topic, partition)
    }

    /// Takes what checkers have found since the last call, and judges it. The findings that are new begin at the place that
    /// is given; more of the same kind on the same subject only count.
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

    /// Whether a checker has found something that was not judged yet.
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

    /// What is open in logs although no coordinator will end it.
    pub fn hanging(&mut self, at: SimTime, hanging: &Hanging) {
        for (partition, producer, since) in hanging.found() {
            self.found(at, words::hanging(partition, *producer, *since));
        }
    }
}
