//! Invariants of every partition's logs, leaders and high watermarks, checked after every step.
//!
//! The names come from the published models (hachikuji/kafka-specification, Vanlightly/kafka-tlaplus). Each
//! invariant has its own module, which cites its source and says which part is checked. [`Replicas`] applies
//! the nodes' events to a model in [`state`] and runs the invariants that an event could violate. The cost of
//! an event does not depend on the length of a log.
//!
//! The model outlives the nodes' processes. A killed process keeps its modelled log, since the page cache
//! survives. A power loss or a wiped disk is reported through [`Replicas::disk_fault`], and the remaining
//! contents become known when the log is opened again.
//!
//! Records deleted by retention never count as missing. A follower that replicates a compacted log from
//! scratch receives batches with fewer records, and no batches of some leader epochs, so neither batches nor
//! epochs are compared in that range. There, `lineage` shows which records a new leader has dropped.

pub(crate) mod consistent_read;
pub(crate) mod contiguous_sequences;
pub(crate) mod eligible_isr;
#[cfg(test)]
pub(crate) mod fixtures;
pub(crate) mod leader_candidate_completeness;
pub(crate) mod leader_completeness;
pub(crate) mod leader_in_isr;
mod lineage;
pub(crate) mod log_matching;
pub(crate) mod losses;
pub(crate) mod monotonic_epoch;
pub(crate) mod no_committed_record_lost;
pub(crate) mod replication_quorum_superset;
mod restarts;
pub(crate) mod single_leader_per_epoch;
pub mod state;
pub mod storage;
pub(crate) mod strong_isr;
pub(crate) mod terms;
mod topics;
pub(crate) mod unclean_shutdown_leaves_isr;
pub(crate) mod valid_high_watermark;

use broker_core::coordinator::{GROUP_TOPIC, partition_for};
use broker_core::event::{BatchMark, ChangeReason, Event, PartitionState, TopicPartition};
use broker_core::metadata::MetadataImage;
use wire::sorted::SortedMap;
use world::ProcEvent;

use crate::evidence::clock::Clock;
use crate::replicas::storage::OpenedLog;
use crate::replicas::storage::shutdowns::Shutdowns;
use crate::{Observation, Violation};
use eligible_isr::MetadataChange;
use losses::Succession;
use replication_quorum_superset::LeaderIsr;
use state::{Partition, Replica};
use topics::Topics;

/// The number of offsets for which removed or compacted records are remembered. A crash can undo a recent removal, and an
/// election can make a retry's earlier attempt count.
pub(crate) const RECENT_OFFSETS: i64 = 1_024;

#[derive(Clone, Copy, Debug, Default)]
struct Node {
    /// True if the broker's disk lost data and the controller has not registered it again.
    awaiting_registration: bool,
    /// True if the disk was replaced, so a log that the broker does not open no longer exists.
    replaced: bool,
    /// True if bits in the broker's files were flipped.
    corrupted: bool,
    /// True between the exit of the broker's process and the next start.
    down: bool,
}

/// The state of each broker's process and disk.
#[derive(Clone, Debug, Default)]
pub struct Nodes(SortedMap<i32, Node>);

impl Nodes {
    /// Returns true if the controller's state applies to a broker, which is not the case between a data loss
    /// on its disk and its next registration.
    pub(crate) fn is_trusted(&self, id: i32) -> bool {
        self.0.get(&id).is_none_or(|node| !node.awaiting_registration)
    }

    fn get_mut(&mut self, id: i32) -> &mut Node {
        self.0.entry(id).or_default()
    }
}

/// The invariants of all partitions.
#[derive(Clone, Debug, Default)]
pub struct Replicas {
    topics: Topics,
    /// The time of the current event, for timestamps in the evidence.
    pub clock: Clock,
    /// True if any partition has dropped records.
    pub(crate) any_drop: bool,
    /// The last takeover, until the ledger has seen it.
    pub(crate) succession: Option<Succession>,
    nodes: Nodes,
    /// The changes that are not checked yet, each with the controller that has committed it.
    metadata_changes: Vec<(i32, MetadataChange)>,
    /// Partitions whose leader's ISR must be compared with the controller's.
    isr_changed: Vec<TopicPartition>,
    /// Brokers that lost data and have registered again since the last comparison.
    reregistered: Vec<i32>,
    shutdowns: Shutdowns,
    /// Brokers that were registered again after an unclean shutdown since the last comparison.
    unclean: Vec<i32>,
    /// True if eligible leader replicas (KIP-966) are disabled.
    without_elr: bool,
    violations: Vec<Violation>,
}

type Observations = Vec<Observation>;

/// Returns a closure that records an invariant's result for a partition. The result is nearly always `None`,
/// which costs one branch.
fn reporter(violations: &mut Vec<Violation>, at: &TopicPartition) -> impl FnMut(Option<Observation>) {
    #[cold]
    #[inline(never)]
    fn push_violation(violations: &mut Vec<Violation>, at: &TopicPartition, observation: Observation) {
        violations.push(observation.on_partition(&at.topic, at.partition));
    }
    move |observation| {
        if let Some(observation) = observation {
            push_violation(violations, at, observation);
        }
    }
}

impl Replicas {
    /// Handles an event of a broker.
    #[inline(always)]
    pub fn on_event(&mut self, node: i32, event: &Event) {
        match event {
            Event::RecordsAppended { partition, batches, as_leader, .. } => {
                self.appended(node, partition, batches, *as_leader)
            }
            Event::HighWatermarkAdvanced { partition, to, as_leader, .. } => {
                self.watermark(node, partition, *to, *as_leader)
            }
            _ => self.on_rare_event(node, event),
        }
    }

    /// Handles the events that do not come with every batch.
    #[inline(never)]
    fn on_rare_event(&mut self, node: i32, event: &Event) {
        self.metadata_changes.extend(MetadataChange::of(event).map(|change| (node, change)));
        match event {
            Event::LogFlushed { partition, up_to } => {
                let replica = self.replica(node, partition);
                replica.flushed = replica.flushed.max(*up_to).min(replica.log_end);
            }
            Event::LogTruncated { partition, to, .. } => self.truncated(node, partition, *to),
            Event::BecameLeader { partition, epoch, start_offset, high_watermark } => {
                self.became_leader(node, partition, *epoch, *start_offset, *high_watermark);
            }
            Event::BecameFollower { partition, log_end_offset, .. } => {
                self.topics.partition(partition).end_term(node, self.clock.now);
                let replica = self.replica(node, partition);
                if *log_end_offset < replica.log_end {
                    replica.truncate(*log_end_offset);
                }
            }
            Event::LogOpened { partition, topic_id, log_start_offset, log_end_offset, epochs } => {
                let model = self.topics.partition(partition);
                if let Some(topic_id) = topic_id.filter(|_| model.topic_id.is_zero()) {
                    model.topic_id = topic_id;
                    model.opened_at = self.clock.now;
                }
                let (log_start, log_end) = (*log_start_offset, *log_end_offset);
                self.opened(partition, &OpenedLog { node, log_start, log_end, epochs })
            }
            Event::LogStartOffsetAdvanced { partition, to, .. } => self.log_start(partition, *to),
            // A cleaner pass replaces one segment at a time, so a concurrent fetch can already return cleaned
            // data.
            Event::LogCleaningBegan { partition, up_to: end }
            | Event::LogCleaned { partition, first_dirty: end, .. } => self.cleaned(partition, *end),
            Event::PartitionChanged { partition, after, reason, .. } => {
                self.changed(partition, after, *reason)
            }
            Event::IsrShrunk { partition, .. } | Event::IsrExpanded { partition, .. } => {
                self.isr_changed.push(partition.clone());
            }
            Event::BrokerRegistered { broker, .. } => self.registered(*broker),
            Event::ControlledShutdownStarted | Event::ControlledShutdownCompleted { .. } => {
                self.shutdowns.on_event(node, event)
            }
            Event::LogDirOffline { .. } => self.shutdowns.on_event(node, event),
            Event::Started { clean } => self.started(node, *clean),
            _ => {}
        }
    }

    /// Forgets a deleted topic. Later events refer to a new topic of that name.
    pub fn topic_deleted(&mut self, topic: &str) {
        self.topics.remove(topic);
        self.isr_changed.retain(|at| *at.topic != *topic);
    }

    /// Returns the known partitions of a topic, by number.
    pub fn partitions(&self, topic: &str) -> &[Partition] {
        self.topics.partitions_of(topic)
    }

    /// Returns the topics to which records were appended.
    pub fn written_topics(&self) -> impl Iterator<Item = &str> {
        let is_written =
            |partitions: &[Partition]| partitions.iter().any(|partition| partition.leader_log.end > 0);
        self.topics.iter().filter(move |(_, partitions)| is_written(partitions)).map(|(topic, _)| topic)
    }

    /// Handles a process or disk event, in addition to the specific methods for exits and faults.
    pub fn on_process_event(&mut self, node: i32, event: &ProcEvent) {
        self.shutdowns.on_process_event(node, event);
    }

    /// Sets whether eligible leader replicas are enabled.
    pub(crate) fn set_elr_enabled(&mut self, enabled: bool) {
        self.without_elr = !enabled;
    }

    /// Records that the controller has registered the broker's running process, as opposed to an earlier
    /// process whose request was delayed.
    pub(crate) fn on_current_process_registered(&mut self, broker: i32) {
        if self.shutdowns.registered(broker) {
            self.unclean.push(broker);
        }
    }

    /// Records that a previous controller registered a broker's process without emitting an event.
    pub(crate) fn on_registered_without_event(&mut self, broker: i32) {
        self.shutdowns.registered(broker);
    }

    /// Checks that a consumer could read the records of a partition below `to`.
    pub fn read(&mut self, at: &TopicPartition, to: i64) {
        if self.topics.partitions_of(&at.topic).is_empty() {
            return;
        }
        let observation = consistent_read::read(self.partition(at), to);
        reporter(&mut self.violations, at)(observation);
    }

    /// Returns true if another broker leads the partition in its newest epoch.
    pub fn is_deposed(&self, node: i32, at: &TopicPartition) -> bool {
        let known = self.topics.partitions_of(&at.topic).get(at.partition as usize);
        known.and_then(Partition::newest).is_some_and(|(_, leader)| leader != node)
    }

    /// Returns the leader of a partition's newest epoch, and the committed end offset.
    pub(crate) fn leader_and_committed_end(&self, topic: &str, partition: i32) -> Option<(i32, i64)> {
        let known = self.topics.partitions_of(topic).get(partition as usize)?;
        known.newest().map(|(_, leader)| (leader, known.committed.end))
    }

    /// Returns true if a broker's running process is in the leader role of a partition, possibly in an old epoch.
    pub(crate) fn acts_as_leader(&self, node: i32, topic: &str, partition: i32) -> bool {
        let known = self.topics.partitions_of(topic).get(partition as usize);
        known.and_then(|known| known.replicas.get(&node)?.leader_epoch).is_some()
    }

    /// Returns true if the controller has a broker in the ISR of a partition.
    pub(crate) fn is_in_isr(&self, node: i32, topic: &str, partition: i32) -> bool {
        let known = self.topics.partitions_of(topic).get(partition as usize);
        known.and_then(|known| known.state.as_ref()).is_some_and(|state| state.isr.contains(&node))
    }

    /// Returns true if another broker coordinates the group in the newest epoch.
    pub(crate) fn is_deposed_coordinator(&self, node: i32, group: &str) -> bool {
        let all = self.topics.partitions_of(GROUP_TOPIC);
        if all.is_empty() {
            return false;
        }
        let group_partition = &all[partition_for(group, all.len() as i32) as usize];
        group_partition.newest().is_some_and(|(_, leader)| leader != node)
    }

    /// Applies a state that a controller committed without emitting an event.
    pub fn refresh(&mut self, at: &TopicPartition, state: &PartitionState) {
        let partition = self.partition(at);
        if partition.state.as_ref().is_none_or(|known| known.partition_epoch < state.partition_epoch) {
            self.changed(at, state, ChangeReason::AlterPartition);
        }
    }

    /// Compares the leaders' ISRs with the controller's where either has changed. `leader_view` returns a
    /// running broker's view of a partition that it leads.
    pub fn compare(&mut self, leader_view: impl Fn(i32, &TopicPartition) -> Option<LeaderIsr>) {
        for at in std::mem::take(&mut self.isr_changed) {
            let Some(state) = &self.partition(&at).state else { continue };
            let view = (state.leader >= 0).then(|| leader_view(state.leader, &at)).flatten();
            let observation = view.and_then(|view| replication_quorum_superset::compare(state, &view));
            self.report(&at, observation);
        }
        for node in std::mem::take(&mut self.unclean) {
            let elr = !self.without_elr;
            for at in self.topics.all() {
                let state = self.partition(&at).state.as_ref();
                let observation =
                    state.and_then(|state| unclean_shutdown_leaves_isr::registered(node, state, elr));
                self.report(&at, observation);
            }
        }
        for node in std::mem::take(&mut self.reregistered) {
            for at in self.topics.all() {
                let observation =
                    leader_candidate_completeness::shortened(self.topics.partition(&at), &self.nodes, node);
                self.report(&at, observation);
            }
        }
    }

    /// Checks the metadata that controllers have changed in this step. `image_of` returns that of a running node.
    pub(crate) fn check_metadata<'a>(&mut self, image_of: impl Fn(i32) -> Option<&'a MetadataImage>) {
        for (controller, change) in self.metadata_changes.drain(..) {
            if let Some(image) = image_of(controller) {
                change.check(image, &mut self.violations);
            }
        }
    }

    /// Returns true if [`Replicas::compare`] or [`Replicas::check_metadata`] has work to do.
    pub(crate) fn has_pending_comparisons(&self) -> bool {
        !self.isr_changed.is_empty()
            || !self.reregistered.is_empty()
            || !self.unclean.is_empty()
            || !self.metadata_changes.is_empty()
    }

    /// Returns true if [`Replicas::take`] would return any violations.
    pub fn has_violations(&self) -> bool {
        !self.violations.is_empty()
    }

    /// Returns the violations since the last call.
    pub fn take(&mut self) -> Vec<Violation> {
        std::mem::take(&mut self.violations)
    }

    fn replica(&mut self, node: i32, at: &TopicPartition) -> &mut Replica {
        self.partition(at).replica(node)
    }

    fn partition(&mut self, at: &TopicPartition) -> &mut Partition {
        self.topics.partition(at)
    }

    fn report(&mut self, at: &TopicPartition, observations: impl IntoIterator<Item = Observation>) {
        self.violations.extend(
            observations.into_iter().map(|observation| observation.on_partition(&at.topic, at.partition)),
        );
    }

    fn appended(&mut self, node: i32, at: &TopicPartition, batches: &[BatchMark], as_leader: bool) {
        let mut report = reporter(&mut self.violations, at);
        let partition = self.topics.partition(at);
        for mark in batches {
            let replica = partition.replica(node);
            report(monotonic_epoch::appended(replica, node, mark));
            replica.append(mark);
            replica.appended_at = self.clock.now;
            let leads = replica.leader_epoch;
            report(log_matching::appended(partition, node, mark));
            if as_leader && leads.is_some() && leads == partition.newest().map(|(epoch, _)| epoch) {
                // A coordinator writes on behalf of its producers and does not use sequence numbers.
                let sequence = if at.topic.starts_with("__") { -1 } else { mark.sequence };
                report(partition.producers.appended(node, &BatchMark { sequence, ..*mark }));
                partition.leader_log.end = mark.last_offset + 1;
            } else if as_leader {
                self.any_drop |= losses::former_leader_advanced(partition, node, &self.clock);
            }
        }
    }

    fn truncated(&mut self, node: i32, at: &TopicPartition, to: i64) {
        let partition = self.topics.partition(at);
        let held = partition.held_by(node);
        partition.truncate(node, to);
        losses::shortened(partition, node, held, None);
        self.shortened(node, at, || format!("broker-{node} truncated its log to {to}"));
    }

    fn shortened(&mut self, node: i32, at: &TopicPartition, cause: impl Fn() -> String) {
        let partition = self.topics.partition(at);
        let lost = no_committed_record_lost::shortened(partition, &cause());
        let candidate = leader_candidate_completeness::shortened(partition, &self.nodes, node);
        self.report(at, candidate);
        self.report(at, lost);
    }

    fn watermark(&mut self, node: i32, at: &TopicPartition, to: i64, as_leader: bool) {
        let mut report = reporter(&mut self.violations, at);
        let partition = self.topics.partition(at);
        let replica = partition.replica(node);
        let (log_end, leads) = (replica.log_end, replica.leader_epoch);
        let moved = valid_high_watermark::moved(node, replica.high_watermark, to, log_end, as_leader);
        report(moved);
        replica.high_watermark = to;
        if as_leader && to <= log_end {
            report(strong_isr::advanced(partition, &self.nodes, node, to));
            // Later leaders need not honor the high watermark of an older epoch.
            if leads != partition.newest().map(|(epoch, _)| epoch) {
                self.any_drop |= losses::former_leader_advanced(partition, node, &self.clock);
            } else if to > partition.committed.end {
                partition.committed.set(&partition.replicas[&node], to);
                report(leader_candidate_completeness::committed(partition, &self.nodes));
            }
        }
    }

    fn became_leader(&mut self, node: i32, at: &TopicPartition, epoch: i32, start: i64, high_watermark: i64) {
        let mut observations = Observations::new();
        let partition = self.topics.partition(at);
        let before = partition.newest();
        partition.end_term(node, self.clock.now);
        let replica = partition.replicas.entry(node).or_default();
        replica.leader_epoch = Some(epoch);
        replica.leads_since = self.clock.now;
        replica.high_watermark = high_watermark;
        if start < replica.log_end {
            replica.truncate(start);
        }
        replica.log_end = start;
        // A log that has no records was emptied to follow the previous leader.
        if replica.last_epoch().is_none() {
            replica.expired_epoch = terms::epoch_at(&partition.leader_log.epochs, start - 1);
        }
        partition.lineage.add(epoch, start, replica.last_epoch());
        if before.is_none_or(|(newest, _)| newest <= epoch) {
            let succession = losses::took_over(partition, node, epoch, &self.clock);
            self.any_drop |= succession.has_dropped;
            self.succession = Some(succession);
        }
        observations.extend(single_leader_per_epoch::became_leader(partition, node, epoch));
        if before.is_none_or(|(newest, _)| newest < epoch) {
            follow_producers(partition, node, before.map(|(_, leader)| leader), start);
        }
        observations.extend(leader_completeness::became_leader(partition, node, epoch, start));
        observations.extend(consistent_read::became_leader(partition, node, epoch));
        self.isr_changed.push(at.clone());
        self.report(at, observations);
    }

    fn log_start(&mut self, at: &TopicPartition, to: i64) {
        let partition = self.partition(at);
        partition.log_start = partition.log_start.max(to);
    }

    /// Forgets the records below an offset, which no election is expected to bring back.
    pub(crate) fn forget_below(&mut self, at: &TopicPartition, offset: i64) {
        let partition = self.partition(at);
        partition.forgotten_below = partition.forgotten_below.max(offset);
        partition.batches.forget_below(offset);
        if let Some(evidence) = &mut partition.evidence {
            evidence.drops.forget_below(offset);
        }
    }

    /// Records a cleaner pass. A compacted log has no retention limit, so old batches are forgotten to bound memory.
    fn cleaned(&mut self, at: &TopicPartition, up_to: i64) {
        let partition = self.partition(at);
        if up_to <= partition.cleaned {
            return;
        }

        // Only the batches tell the ledger which offsets are markers or aborted records. So with transactions, memory follows
        // their number, as it does in the checker of transactions.
        let has_transactions = !at.topic.starts_with("__") && partition.batches.iter().any(|it| it.is_marker);
        if !has_transactions {
            partition.batches.forget_below(partition.cleaned - RECENT_OFFSETS);
        }
        partition.cleaned = up_to;
    }

    /// Records a registration, from which on the controller's state applies to the broker again.
    fn registered(&mut self, node: i32) {
        if std::mem::take(&mut self.nodes.get_mut(node).awaiting_registration) {
            self.reregistered.push(node);
        }
    }

    fn changed(&mut self, at: &TopicPartition, after: &PartitionState, reason: ChangeReason) {
        let mut observations = Observations::new();
        let partition = self.topics.partition(at);
        if let Some(before) = &partition.state {
            observations.extend(monotonic_epoch::changed(before, after));
            if was_unclean(before, after) {
                partition.unclean_epoch = Some(after.leader_epoch);
            }
            // A removed replica keeps running until its broker applies the change.
            for id in after.replicas.iter().filter(|id| !before.replicas.contains(id)) {
                if let Some(replica) = partition.replicas.get_mut(id) {
                    replica.readded = true;
                }
            }
        }
        if reason == ChangeReason::UncleanElection && after.leader >= 0 {
            partition.unclean_epoch = Some(after.leader_epoch);
        }
        losses::rejoined(partition, &self.nodes, after);
        observations.extend(leader_in_isr::changed(after));
        (partition.state, partition.changed_at) = (Some(after.clone()), self.clock.now);
        observations.extend(leader_candidate_completeness::changed(partition, &self.nodes));
        self.isr_changed.push(at.clone());
        self.report(at, observations);
    }
}

/// Returns true if the new leader was in neither the ISR nor the ELR. A reassignment that removes the leader
/// is an exception: the last new replica may join the ISR and become leader in one change, which the old
/// leader has approved.
pub(crate) fn was_unclean(before: &PartitionState, after: &PartitionState) -> bool {
    let elected = after.leader >= 0 && after.leader_epoch > before.leader_epoch;
    let candidate = before.isr.contains(&after.leader) || before.elr.contains(&after.leader);
    let handed_over = before.isr.contains(&before.leader)
        && before.replicas.contains(&after.leader)
        && !after.replicas.contains(&before.leader);
    elected && !candidate && !handed_over
}

/// Switches the producer state to a new leader's log. If that log continues the previous leader's, the state
/// below its end is kept.
fn follow_producers(partition: &mut Partition, node: i32, before: Option<i32>, start: i64) {
    let epochs = |node: &i32| partition.replicas.get(node).map(|r| r.epochs_below(start).last().copied());
    let same = before.is_some_and(|before| before == node || epochs(&before) == epochs(&node));
    partition.producers.follow(partition.replicas[&node].copied_from..start, same);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn successor_of_a_leader_removed_by_reassignment_is_a_clean_election() {
        let state = |leader: i32, replicas: &[i32], isr: &[i32]| PartitionState {
            leader,
            leader_epoch: leader,
            partition_epoch: 0,
            replicas: replicas.to_vec(),
            isr: isr.to_vec(),
            elr: vec![],
            last_known_elr: vec![],
        };
        assert!(!was_unclean(&state(1, &[1, 2], &[1]), &state(2, &[2], &[2])));
        assert!(was_unclean(&state(1, &[1, 2], &[1]), &state(2, &[1, 2], &[2])));
        assert!(
            was_unclean(&state(-1, &[1, 2], &[]), &state(2, &[2], &[2])),
            "without a previous leader there is no handover"
        );
    }
}
