//! `Checkers` owns all checkers and the evidence, and decides for each finding whether it violates a
//! guarantee.
//!
//! Nodes and clients are identified here by id or index (`ClientInfo`). Their names in the scenario, the
//! statistics and the timeline belong to the observer (`sim/src/observer/`).

mod clients;
mod describe;
mod exemptions;
mod faults;
mod ledger;
mod mirror;
mod nodes;
mod queries;
mod retries;
mod testing;
mod unnamed;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use account::ledger::UnreadReason;
use account::plain::counted;
use scenario::{ClientKind, Scenario};
use wire::TopicPartition;
use wire::sorted::{SortedMap, SortedSet};
use world::SimTime;

use crate::evidence::Exemption;
use crate::evidence::deletions::Deletions;
use crate::evidence::expiries::Expiries;
use crate::evidence::min_isr_changes::MinIsrChanges;
use crate::evidence::out_of_isr::OutOfIsrIntervals;
use crate::evidence::readded::ReaddedReplicas;
use crate::evidence::real_nodes::RealNodeEvidence;
use crate::evidence::resends::Resends;
use crate::evidence::settings::Settings;
use crate::evidence::topology::Topology;
use crate::evidence::voters::Voters;
use crate::groups::Groups;
use crate::history::{Bits, FinalRead, History, Message, PartitionIndex};
use crate::incarnations::Incarnations;
use crate::ledger::{Entry, Ledger, Loss, Offsets};
use crate::positions::Positions;
use crate::quorum::Quorum;
use crate::replicas::Replicas;
use crate::transactions::{OpenTransactions, Transactions};
use crate::{Checker, Detail, ExemptionKind, Observation, Subject, Violation};
pub use clients::ClientInfo;
pub use exemptions::mirror::{RouteEnd, RouteEvidence};
pub use ledger::{ARRIVAL_TIME, LogState, Settlement};
use ledger::{CommandBatches, EarlierFindings};
pub use nodes::Nodes;
pub use unnamed::TransactionalFetch;

/// The number of messages that a finding names, which bounds its memory.
const MAX_NAMED_MESSAGES: usize = 1 << 16;

/// All violations of one checker with the same subject and cause.
#[derive(Clone, Debug, PartialEq)]
pub struct Finding {
    /// The first occurrence.
    pub violation: Violation,
    /// The reason why the configuration does not rule this out; `None` if a guarantee is violated.
    pub exemption_kind: Option<ExemptionKind>,
    /// The events that justify the exemption of the first occurrence, as sentences.
    pub evidence: Option<String>,
    /// The time of the first occurrence.
    pub at: SimTime,
    /// The number of occurrences. It is 0 for a loss whose records have all come back, which no report shows.
    pub count: u64,
    /// The occurrences that are about a message with a name.
    pub(crate) named: Vec<(Message, SimTime)>,
}

impl Finding {
    /// Returns a finding whose `count` occurrences name no message.
    pub fn new(violation: Violation, exemption: Option<Exemption>, at: SimTime, count: u64) -> Finding {
        let (exemption_kind, evidence) = exemption.map(|it| (it.kind, it.evidence)).unzip();
        Finding { violation, exemption_kind, evidence, at, count, named: Vec::new() }
    }

    /// Returns the message and the time of each occurrence, or `None` unless all of them are known.
    pub fn messages(&self) -> Option<&[(Message, SimTime)]> {
        (self.named.len() as u64 == self.count).then_some(self.named.as_slice())
    }

    /// Returns true if `name` in a scenario file refers to this finding.
    pub fn matches_name(&self, name: &str) -> bool {
        // An invariant that is called like a checker must not stand in for that checker.
        if let Subject::Invariant(own) = &self.violation.subject
            && Checker::ALL.iter().all(|checker| checker.name() != name)
        {
            return own == name;
        }
        name == self.violation.checker.name()
    }

    /// Returns true if a violation is one more occurrence of this finding. Those with different causes are not.
    fn includes(&self, violation: &Violation, exemption_kind: Option<ExemptionKind>) -> bool {
        let own = &self.violation;
        self.count > 0
            && (own.checker, own.cause, self.exemption_kind, &own.subject)
                == (violation.checker, violation.cause, exemption_kind, &violation.subject)
    }

    /// Returns true if a message has come to harm, whether or not Kafka allows that.
    pub fn is_harm(&self) -> bool {
        match self.violation.checker {
            // Offsets also go back when a log has lost its end. The harm is then that loss.
            Checker::NonmonotonicSend => {
                self.exemption_kind.is_none_or(|kind| kind == ExemptionKind::NotIdempotent)
            }
            // Nobody knows whether these messages are there, which leaves a run undecided.
            Checker::Unseen => false,
            checker => checker.harm().is_some(),
        }
    }

    /// Returns the finding's line in the timeline.
    pub fn headline(&self) -> String {
        if let Subject::Invariant(name) = &self.violation.subject {
            return format!("{} is broken", account::invariant_title(name, 0));
        }
        let suffix = if self.exemption_kind.is_none() { ", guarantee broken" } else { "" };
        format!("{} on {}{suffix}", self.violation.checker, self.violation.subject)
    }
}

/// The checkers of a run, with their evidence and findings.
#[derive(Clone)]
pub struct Checkers {
    history: History,
    positions: Positions,
    transactions: Transactions,
    /// A tree, since partitions arrive in any order, and there can be ten thousand.
    final_reads: BTreeMap<(String, i32), FinalRead>,
    /// The offsets of the records that the final read has found.
    final_offsets: BTreeMap<PartitionIndex, Offsets>,
    pub ledger: Ledger,
    earlier: EarlierFindings,
    commands: CommandBatches,
    /// The records without names that could not be read, until they are findings.
    unseen: Vec<(PartitionIndex, Entry)>,
    /// The partitions that have no leader at the end, although the scenario has left nothing of them broken.
    offline_without_cause: SortedSet<TopicPartition>,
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
    expiries: Expiries,
    voters: Voters,
    out_of_isr: OutOfIsrIntervals,
    min_isr_changes: MinIsrChanges,
    readded: ReaddedReplicas,
    /// By the index of the client.
    transaction_polls: SortedMap<usize, Vec<clients::TransactionPoll>>,
    /// The index of the producer that has each producer id.
    producer_ids: SortedMap<i64, u32>,
    /// The transactional ids of each group's members.
    transactional_ids: SortedMap<Arc<str>, SortedSet<Arc<str>>>,
    /// The messages that programs' records name, for each topic that programs have written to.
    program_writes: BTreeMap<Arc<str>, BTreeSet<Message>>,
    /// The offsets of the records that mirrors have copied here. They are known only at the end of a run.
    mirrored: SortedMap<PartitionIndex, Bits>,
    /// Present only with real nodes, whose logs the checkers cannot see.
    real_nodes: Option<RealNodeEvidence>,
    /// The brokers that have started and are still opening their logs.
    loading: SortedSet<i32>,
    /// The brokers whose latest process has opened all its logs, even if it has ended since.
    loaded: SortedSet<i32>,
    /// True while faults are chosen so that enough other nodes keep the data.
    covered: bool,
    pub findings: Vec<Finding>,
    /// The process generation of the world at the last poll of the brokers' configuration.
    polled_generation: Option<u64>,
    /// The checkers whose observations mean nothing for these nodes.
    skipped: &'static [Checker],
    /// Disables all checks, to measure the cost of the rest of a run.
    unchecked: bool,
}

impl Checkers {
    pub fn new(scenario: &Scenario) -> Checkers {
        let mut history = History::default();
        for (number, keys) in scenario.producer_keys().into_iter().enumerate() {
            history.keys(number as u32, keys);
        }
        history.key_templates = crate::history::KeyTemplates::of(scenario);
        Checkers {
            history,
            positions: Positions::default(),
            transactions: Transactions::new(scenario.clients.iter().filter_map(|c| match &c.kind {
                ClientKind::Transactional { to, .. } => Some(to.to_string()),
                _ => None,
            })),
            final_reads: BTreeMap::new(),
            final_offsets: BTreeMap::new(),
            ledger: Ledger::new(scenario.has_named_clusters()),
            earlier: EarlierFindings::default(),
            commands: CommandBatches::default(),
            unseen: Vec::new(),
            offline_without_cause: SortedSet::new(),
            replicas: Replicas::default(),
            incarnations: Incarnations::default(),
            quorum: Quorum::new(scenario.cluster.release),
            groups: Groups::from_scenario(scenario),
            settings: Settings::from_scenario(scenario),
            topology: Topology::from_scenario(scenario),
            resends: Resends::default(),
            deletions: Deletions::default(),
            expiries: Expiries::default(),
            voters: Voters::default(),
            out_of_isr: OutOfIsrIntervals::default(),
            min_isr_changes: MinIsrChanges::default(),
            readded: ReaddedReplicas::default(),
            transaction_polls: SortedMap::new(),
            producer_ids: SortedMap::new(),
            transactional_ids: SortedMap::new(),
            program_writes: BTreeMap::new(),
            mirrored: SortedMap::new(),
            real_nodes: None,
            loading: SortedSet::new(),
            loaded: SortedSet::new(),
            covered: false,
            findings: Vec::new(),
            polled_generation: None,
            skipped: &[],
            unchecked: false,
        }
    }

    /// Sets the time that reports call 0.0 s.
    pub fn set_origin(&mut self, origin: SimTime) {
        self.replicas.clock.origin = origin;
    }

    /// Formats a time as reports do.
    pub fn format_time(&self, at: SimTime) -> String {
        self.replicas.clock.format(at)
    }

    /// Sets the time of the events that follow.
    #[inline(always)]
    pub fn set_time(&mut self, now: SimTime) {
        self.replicas.clock.now = now;
        self.groups.now = now;
    }

    /// Declares that the nodes are real ones. Exemptions then rely on what clients and the metadata show.
    pub fn set_real_nodes(&mut self) {
        self.real_nodes.get_or_insert_default();
    }

    /// Drops the violations of checkers that cannot judge the nodes of this run.
    pub fn skip(&mut self, checkers: &'static [Checker]) {
        self.skipped = checkers;
    }

    /// Disables all checks. Intended only for benchmarks.
    pub fn disable_checks(&mut self) {
        self.unchecked = true;
    }

    /// Returns the index of a partition in the history, if it is known.
    pub fn find(&self, topic: &str, partition: i32) -> Option<PartitionIndex> {
        self.history.find(topic, partition)
    }

    /// Returns the topic of a partition in the history.
    pub fn topic_of(&self, index: PartitionIndex) -> String {
        self.history.name(index).0
    }

    pub fn partition_of(&self, index: PartitionIndex) -> TopicPartition {
        let (topic, partition) = self.history.topic_and_number(index);
        TopicPartition::new(topic, partition)
    }

    /// Returns true if a topic of this name was ever deleted, which also deletes its groups' offsets.
    pub fn was_deleted(&self, topic: &str) -> bool {
        self.deletions.get(topic).is_some()
    }

    /// Returns the index of a partition in the history, and adds the partition if it is new.
    pub fn partition_index(&mut self, topic: &str, partition: i32) -> PartitionIndex {
        self.history.partition(topic, partition)
    }

    /// Turns the violations detected since the last call into findings, and returns the index of the first
    /// new finding. A violation that matches an existing finding only increments its count.
    #[cold]
    #[inline(never)]
    pub fn collect_findings(&mut self, at: SimTime) -> usize {
        let first_new = self.findings.len();
        for violation in self.take_history_violations() {
            self.add_violation(at, violation);
        }
        let violations = self.replicas.take().into_iter().chain(self.quorum.take()).chain(self.groups.take());
        for violation in violations.chain(self.positions.take()) {
            self.add_violation(at, violation);
        }
        for (partition, loss) in std::mem::take(&mut self.ledger.withdrawn) {
            self.withdraw_finding(partition, &loss);
        }
        for (partition, loss) in std::mem::take(&mut self.ledger.unreported) {
            let violation = self.lost_write(partition, &loss);
            let messages = loss.messages.iter().map(|(_, message)| *message);
            self.add_occurrences(at, violation, loss.exemption, loss.entry.len(), messages);
        }
        self.report_unseen(at);
        first_new
    }

    fn take_history_violations(&mut self) -> Vec<Violation> {
        let (of_history, of_transactions) = (self.history.take_anomalies(), self.transactions.take());
        let of_history = of_history.iter().map(|anomaly| self.history_violation(anomaly));
        of_history.chain(of_transactions.iter().map(|anomaly| self.transaction_violation(anomaly))).collect()
    }

    /// Returns true if a checker has a violation that `collect_findings` has not processed yet.
    #[inline]
    pub fn has_violations(&self) -> bool {
        self.history.has_anomalies()
            || !self.ledger.unreported.is_empty()
            || !self.ledger.withdrawn.is_empty()
            || !self.unseen.is_empty()
            || self.transactions.has_violations()
            || self.replicas.has_violations()
            || self.quorum.has_violations()
            || self.groups.has_violations()
            || self.positions.has_violations()
    }

    /// Records that a node has served a request without permission.
    pub fn on_unauthorized(&mut self, at: SimTime, node: i32, text: &str) {
        let observation = Observation::new(crate::Checker::AuthorizedAccess, text.to_owned());
        self.add_violation(at, observation.on(Subject::Node(node)));
    }

    fn add_violation(&mut self, at: SimTime, violation: Violation) {
        if self.skipped.contains(&violation.checker) {
            return;
        }
        let exemption = self.committed_too_early(&violation).or_else(|| self.exemption(&violation));
        if let Some(expired) = exemption.as_ref().filter(|exemption| exemption.kind.is_producer_expiry()) {
            self.accepted_after_expiry(&violation, expired);
        }
        // A fault after the first sight of a violation is not its cause.
        let was_violation = self.earlier.take(&violation);
        self.add_finding(at, violation, exemption.filter(|_| !was_violation));
    }

    /// Adds a violation whose exemption has been decided.
    pub fn add_finding(&mut self, at: SimTime, violation: Violation, exemption: Option<Exemption>) {
        let message = match violation.detail {
            Detail::Message(message) | Detail::TwoMessages(message, _) | Detail::Order { message, .. } => {
                Some(message)
            }
            _ => None,
        };
        self.add_occurrences(at, violation, exemption, 1, message.into_iter());
    }

    /// Reports the messages of a topic that a group will never process, if it had begun to read before them.
    pub fn on_missed(&mut self, at: SimTime, group: &str, topic: &str, reason: UnreadReason, count: u64) {
        let messages = counted(count, "message");
        let (kind, text) = match reason {
            UnreadReason::Skipped => (
                ExemptionKind::GroupMovedOn,
                format!("Group {group} has moved past {messages} of {topic} that no member has processed."),
            ),
            UnreadReason::Expired => (
                ExemptionKind::ExpiredUnread,
                format!("Retention has removed {messages} of {topic} that group {group} had not processed."),
            ),
            UnreadReason::BeforeStart | UnreadReason::Deleted => return,
        };
        let violation = Observation::new(Checker::Missed, text.clone()).on(Subject::Group(group.to_owned()));
        self.add_occurrences(at, violation, Some(kind.because(text)), count, std::iter::empty());
    }

    fn add_occurrences(
        &mut self,
        at: SimTime,
        violation: Violation,
        exemption: Option<Exemption>,
        count: u64,
        messages: impl Iterator<Item = Message>,
    ) {
        let (exemption_kind, evidence) =
            exemption.map(|exemption| (exemption.kind, exemption.evidence)).unzip();
        let known = self.findings.iter().rposition(|known| known.includes(&violation, exemption_kind));
        let index = known.unwrap_or(self.findings.len());
        if known.is_none() {
            self.findings.push(Finding {
                violation,
                exemption_kind,
                evidence,
                at,
                count: 0,
                named: Vec::new(),
            });
        }

        let finding = &mut self.findings[index];
        let room = MAX_NAMED_MESSAGES - finding.named.len();
        finding.count += count;
        finding.named.extend(messages.take(room).map(|message| (message, at)));
    }

    /// Takes records that have come back out of their finding.
    fn withdraw_finding(&mut self, at: PartitionIndex, loss: &Loss) {
        let kind_of = |loss: &Loss| loss.exemption.as_ref().map(|exemption| exemption.kind);
        let violation = self.lost_write(at, loss);
        let index = self.findings.iter().rposition(|known| known.includes(&violation, kind_of(loss)));
        let index = index.expect("a loss is withdrawn only after it was reported");

        // A finding describes its first record, so another one takes the place of a record that is back.
        let others = self.ledger.book(at).into_iter().flat_map(|book| &book.topic.truncated);
        let successor = (others.map(|other| (self.lost_write(at, other), other)))
            .find(|(violation, other)| self.findings[index].includes(violation, kind_of(other)));

        let finding = &mut self.findings[index];
        finding.count -= loss.entry.len();
        let returned: BTreeSet<Message> = loss.messages.iter().map(|(_, message)| *message).collect();
        finding.named.retain(|(message, _)| !returned.contains(message));
        if let Some((next, other)) = successor.filter(|_| finding.violation == violation) {
            finding.violation = next;
            finding.evidence = other.exemption.as_ref().map(|exemption| exemption.evidence.clone());
        }
    }

    /// Reports the transactions that are open in a log although no coordinator will end them.
    pub fn hanging(&mut self, at: SimTime, hanging: &OpenTransactions) {
        for (partition, producer, since) in hanging.hanging() {
            self.add_violation(at, describe::hanging(partition, *producer, *since));
        }
    }
}
