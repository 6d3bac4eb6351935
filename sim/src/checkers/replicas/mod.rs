//! Invariants of replicas: what must hold of every partition's logs, leaders and watermarks after every step.
//!
//! The names are those of the published models (hachikuji/kafka-specification, Vanlightly/kafka-tlaplus); each has a file
//! of its own, which says where it is defined and what of it is looked at here. [`Replicas`] hears the nodes' events,
//! keeps in [`state`] what they tell, and asks those invariants that an event could break. The work for an event does
//! not depend on how long a log is.
//!
//! It survives what the nodes forget: a killed process keeps its view, since its page cache survives; a power loss or a
//! wiped disk is told with [`Replicas::disk_fault`], and what is left then is told by the log when it is opened.
//!
//! What retention has deleted is missed by nobody. Where a log was compacted, a follower that begins anew gets batches
//! with fewer records, and of some leader epochs none: there neither batches nor epochs are compared.

#[cfg(test)]
pub mod by_hand;
pub(super) mod consistent_read;
pub(super) mod contiguous_sequences;
pub(super) mod eligible_isr;
pub(super) mod leader_candidate_completeness;
pub(super) mod leader_completeness;
pub(super) mod leader_in_isr;
pub(super) mod log_matching;
pub mod losses;
pub(super) mod monotonic_epoch;
pub(super) mod no_committed_record_lost;
pub mod replication_quorum_superset;
mod restarts;
pub(super) mod single_leader_per_epoch;
pub mod state;
pub(super) mod strong_isr;
mod topics;
pub(super) mod unclean_shutdown_leaves_isr;
pub(super) mod valid_high_watermark;

use broker_core::coordinator::{GROUP_TOPIC, partition_for};
use broker_core::event::{BatchMark, ChangeReason, Event, PartitionState, TopicPartition};
use wire::sorted::SortedMap;

use super::evidence::clock::Clock;
use super::storage::Opened;
use super::storage::shutdowns::Shutdowns;
use super::{Breach, Seen};
use crate::world::ProcEvent;
use eligible_isr::Ineligible;
use replication_quorum_superset::LeaderIsr;
use state::{Partition, Replica};
use topics::Topics;

#[derive(Clone, Copy, Debug, Default)]
struct Node {
    /// Its disk lost something, and the controller has not registered it again.
    unproven: bool,
    /// Its disk is another one: what it had and does not open is not there.
    replaced: bool,
    /// Bits of its files have flipped: what it finds there is not what it wrote.
    rotten: bool,
    /// Its process has ended, and the next one has not started.
    down: bool,
}

/// What is known of the brokers' processes.
#[derive(Clone, Debug, Default)]
pub struct Nodes(SortedMap<i32, Node>);

impl Nodes {
    /// Whether a broker can be held to what the controller says of it: not between a loss of its disk and its next
    /// registration.
    pub fn is_proven(&self, id: i32) -> bool {
        self.0.get(&id).is_none_or(|node| !node.unproven)
    }

    fn of(&mut self, id: i32) -> &mut Node {
        self.0.entry(id).or_default()
    }
}

/// The invariants of all partitions.
#[derive(Clone, Debug, Default)]
pub struct Replicas {
    topics: Topics,
    /// The time of the present event, for the evidence that it leaves.
    pub clock: Clock,
    /// Some partition has dropped records.
    any_drop: bool,
    /// The partitions whose newest drop does not list its messages yet.
    new_drops: Vec<TopicPartition>,
    nodes: Nodes,
    ineligible: Ineligible,
    /// Partitions whose leader's ISR is to be compared with the controller's.
    touched: Vec<TopicPartition>,
    /// Brokers whose disk lost something and that were registered again since the last comparison.
    returned: Vec<i32>,
    shutdowns: Shutdowns,
    /// Brokers that were registered again after an unclean shutdown since the last comparison.
    unclean: Vec<i32>,
    /// Nobody is kept as eligible for elections (KIP-966).
    without_elr: bool,
    breaches: Vec<Breach>,
}

type Found = Vec<Seen>;

/// Notes what an invariant of a partition has seen. Nearly always that is nothing, and costs a branch.
fn noting(breaches: &mut Vec<Breach>, at: &TopicPartition) -> impl FnMut(Option<Seen>) {
    #[cold]
    #[inline(never)]
    fn note(breaches: &mut Vec<Breach>, at: &TopicPartition, seen: Seen) {
        breaches.push(seen.on_partition(&at.topic, at.partition));
    }
    move |seen| {
        if let Some(seen) = seen {
            note(breaches, at, seen);
        }
    }
}

impl Replicas {
    /// Hears what a broker said.
    #[inline(always)]
    pub fn hear(&mut self, node: i32, event: &Event) {
        match event {
            Event::RecordsAppended { partition, batches, as_leader, .. } => {
                self.appended(node, partition, batches, *as_leader)
            }
            Event::HighWatermarkAdvanced { partition, to, as_leader, .. } => {
                self.watermark(node, partition, *to, *as_leader)
            }
            _ => self.hear_change(node, event),
        }
    }

    /// Hears what does not come with every batch.
    #[inline(never)]
    fn hear_change(&mut self, node: i32, event: &Event) {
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
                let replica = self.replica(node, partition);
                replica.leads = None;
                if *log_end_offset < replica.log_end {
                    replica.truncate(*log_end_offset);
                }
            }
            Event::LogOpened { partition, log_start_offset, log_end_offset, epochs, .. } => {
                let (log_start, log_end) = (*log_start_offset, *log_end_offset);
                self.opened(partition, &Opened { node, log_start, log_end, epochs })
            }
            Event::LogStartOffsetAdvanced { partition, to, .. } => self.log_start(partition, *to),
            // A pass replaces segment after segment, and who fetches meanwhile gets what is cleaned already.
            Event::LogCleaningBegan { partition, up_to: end }
            | Event::LogCleaned { partition, first_dirty: end, .. } => self.cleaned(partition, *end),
            Event::PartitionChanged { partition, after, reason, .. } => {
                self.changed(partition, after, *reason)
            }
            Event::IsrShrunk { partition, .. } | Event::IsrExpanded { partition, .. } => {
                self.touched.push(partition.clone());
            }
            Event::BrokerRegistered { broker, .. } => self.registered(*broker),
            Event::BrokerFenced { .. }
            | Event::BrokerUnfenced { .. }
            | Event::BrokerInControlledShutdown { .. }
            | Event::ControllerActivated { .. } => self.ineligible.hear(event),
            Event::ControlledShutdownStarted | Event::ControlledShutdownCompleted { .. } => {
                self.shutdowns.hear(node, event)
            }
            Event::LogDirOffline { .. } => {
                self.shutdowns.hear(node, event);
                self.log_dir_failed(node);
            }
            Event::Started { clean } => self.started(node, *clean),
            _ => {}
        }
    }

    /// A topic is gone, and what is heard from now on is of another one of that name.
    pub fn topic_deleted(&mut self, topic: &str) {
        self.topics.remove(topic);
        self.touched.retain(|at| *at.topic != *topic);
    }

    /// Returns the known partitions of a topic, by number.
    pub fn partitions(&self, topic: &str) -> &[Partition] {
        self.topics.of(topic)
    }

    /// Returns the topics to which records were appended.
    pub fn written_topics(&self) -> impl Iterator<Item = &str> {
        let is_written =
            |partitions: &[Partition]| partitions.iter().any(|partition| partition.leader_log.end > 0);
        self.topics.iter().filter(move |(_, partitions)| is_written(partitions)).map(|(topic, _)| topic)
    }

    /// Something happened to a broker's process or disk, besides what is told with the methods below.
    pub fn process_event(&mut self, node: i32, event: &ProcEvent) {
        self.shutdowns.process(node, event);
    }

    /// Whether the cluster keeps eligible leader replicas.
    pub fn eligible_leader_replicas(&mut self, kept: bool) {
        self.without_elr = !kept;
    }

    /// The controller has registered the very process of a broker that runs now, and not one before it whose request was
    /// late.
    pub fn own_registration(&mut self, broker: i32) {
        if self.shutdowns.registered(broker) {
            self.unclean.push(broker);
        }
    }

    /// A controller that is gone now had registered a broker's process, without a word to anybody.
    pub fn registered_unheard(&mut self, broker: i32) {
        self.shutdowns.registered(broker);
    }

    /// A consumer has read the records of a partition below `to`.
    pub fn read(&mut self, at: &TopicPartition, to: i64) {
        if self.topics.of(&at.topic).is_empty() {
            return;
        }
        let broken = consistent_read::read(self.partition(at), to);
        noting(&mut self.breaches, at)(broken);
    }

    /// Whether another broker leads a partition in a newer epoch than this one does.
    pub fn was_succeeded(&self, node: i32, at: &TopicPartition) -> bool {
        let known = self.topics.of(&at.topic).get(at.partition as usize);
        known.and_then(Partition::newest).is_some_and(|(_, leader)| leader != node)
    }

    /// Who leads a partition in its newest epoch, and how far it is committed.
    pub fn led(&self, topic: &str, partition: i32) -> Option<(i32, i64)> {
        let known = self.topics.of(topic).get(partition as usize)?;
        known.newest().map(|(_, leader)| (leader, known.committed.end))
    }

    /// Whether another broker coordinates a group in a newer epoch than this one does.
    pub fn coordinates_no_more(&self, node: i32, group: &str) -> bool {
        let all = self.topics.of(GROUP_TOPIC);
        if all.is_empty() {
            return false;
        }
        let of_group = &all[partition_for(group, all.len() as i32) as usize];
        of_group.newest().is_some_and(|(_, leader)| leader != node)
    }

    /// What the controller had committed before anybody could tell of it.
    pub fn refreshed(&mut self, at: &TopicPartition, state: &PartitionState) {
        let partition = self.partition(at);
        if partition.state.as_ref().is_none_or(|known| known.partition_epoch < state.partition_epoch) {
            self.changed(at, state, ChangeReason::AlterPartition);
        }
    }

    /// Compares what leaders take to be in sync with what the controller does, where either changed; `look` asks a broker
    /// that runs for its view of a partition that it leads.
    pub fn compare(&mut self, look: impl Fn(i32, &TopicPartition) -> Option<LeaderIsr>) {
        for at in std::mem::take(&mut self.touched) {
            let Some(state) = &self.partition(&at).state else { continue };
            let view = (state.leader >= 0).then(|| look(state.leader, &at)).flatten();
            let broken = view.and_then(|view| replication_quorum_superset::compared(state, &view));
            self.broken(&at, broken);
        }
        for node in std::mem::take(&mut self.unclean) {
            let elr = !self.without_elr;
            for at in self.topics.all() {
                let state = self.partition(&at).state.as_ref();
                let broken =
                    state.and_then(|state| unclean_shutdown_leaves_isr::registered(node, state, elr));
                self.broken(&at, broken);
            }
        }
        for node in std::mem::take(&mut self.returned) {
            for at in self.topics.all() {
                let broken =
                    leader_candidate_completeness::shortened(self.topics.partition(&at), &self.nodes, node);
                self.broken(&at, broken);
            }
        }
    }

    /// Whether [`Replicas::compare`] has anything to compare.
    pub fn has_touched(&self) -> bool {
        !self.touched.is_empty() || !self.returned.is_empty() || !self.unclean.is_empty()
    }

    /// Whether [`Replicas::take`] has anything to give.
    pub fn is_broken(&self) -> bool {
        !self.breaches.is_empty()
    }

    /// What was broken since the last call.
    pub fn take(&mut self) -> Vec<Breach> {
        std::mem::take(&mut self.breaches)
    }

    fn replica(&mut self, node: i32, at: &TopicPartition) -> &mut Replica {
        self.partition(at).replica(node)
    }

    fn partition(&mut self, at: &TopicPartition) -> &mut Partition {
        self.topics.partition(at)
    }

    fn broken(&mut self, at: &TopicPartition, found: impl IntoIterator<Item = Seen>) {
        self.breaches.extend(found.into_iter().map(|seen| seen.on_partition(&at.topic, at.partition)));
    }

    fn appended(&mut self, node: i32, at: &TopicPartition, batches: &[BatchMark], as_leader: bool) {
        let mut found = noting(&mut self.breaches, at);
        let partition = self.topics.partition(at);
        for mark in batches {
            let replica = partition.replica(node);
            found(monotonic_epoch::appended(replica, node, mark));
            replica.append(mark);
            let leads = replica.leads;
            found(log_matching::appended(partition, node, mark));
            if as_leader && leads.is_some() && leads == partition.newest().map(|(epoch, _)| epoch) {
                // A coordinator writes for its producers, and counts nothing for them.
                let sequence = if at.topic.starts_with("__") { -1 } else { mark.sequence };
                found(partition.producers.appended(node, &BatchMark { sequence, ..*mark }));
                partition.leader_log.end = mark.last_offset + 1;
            } else if as_leader {
                self.any_drop |= losses::former_leader_advanced(partition, node, &self.clock);
            }
        }
    }

    fn truncated(&mut self, node: i32, at: &TopicPartition, to: i64) {
        let partition = self.topics.partition(at);
        let held = partition.held_by(node);
        partition.replica(node).truncate(to);
        losses::shortened(partition, node, held, None);
        self.shortened(node, at, || format!("broker-{node} truncated its log to {to}"));
    }

    fn shortened(&mut self, node: i32, at: &TopicPartition, what: impl Fn() -> String) {
        let partition = self.topics.partition(at);
        let lost = no_committed_record_lost::shortened(partition, &what());
        let candidate = leader_candidate_completeness::shortened(partition, &self.nodes, node);
        self.broken(at, candidate);
        self.broken(at, lost);
    }

    fn watermark(&mut self, node: i32, at: &TopicPartition, to: i64, as_leader: bool) {
        let mut found = noting(&mut self.breaches, at);
        let partition = self.topics.partition(at);
        let replica = partition.replica(node);
        let (log_end, leads) = (replica.log_end, replica.leads);
        let moved = valid_high_watermark::moved(node, replica.high_watermark, to, log_end, as_leader);
        found(moved);
        replica.high_watermark = to;
        if as_leader && to <= log_end {
            found(strong_isr::advanced(partition, &self.nodes, node, to));
            // Later leaders owe nothing to the high watermark of an older epoch.
            if leads != partition.newest().map(|(epoch, _)| epoch) {
                self.any_drop |= losses::former_leader_advanced(partition, node, &self.clock);
            } else if to > partition.committed.end {
                partition.committed.set(&partition.replicas[&node], to);
                found(leader_candidate_completeness::committed(partition, &self.nodes));
            }
        }
    }

    fn became_leader(&mut self, node: i32, at: &TopicPartition, epoch: i32, start: i64, high_watermark: i64) {
        let mut found = Found::new();
        let partition = self.topics.partition(at);
        let before = partition.newest();
        let replica = partition.replicas.entry(node).or_default();
        replica.leads = Some(epoch);
        replica.high_watermark = high_watermark;
        if start < replica.log_end {
            replica.truncate(start);
        }
        replica.log_end = start;
        if before.is_none_or(|(newest, _)| newest <= epoch)
            && losses::took_over(partition, node, epoch, &self.clock)
        {
            self.any_drop = true;
            self.new_drops.push(at.clone());
        }
        found.extend(single_leader_per_epoch::became_leader(partition, node, epoch));
        if before.is_none_or(|(newest, _)| newest < epoch) {
            follow_producers(partition, node, before.map(|(_, leader)| leader), start);
        }
        found.extend(leader_completeness::became_leader(partition, node, epoch, start));
        found.extend(consistent_read::became_leader(partition, node, epoch));
        self.touched.push(at.clone());
        self.broken(at, found);
    }

    fn log_start(&mut self, at: &TopicPartition, to: i64) {
        let partition = self.partition(at);
        if to > partition.log_start {
            partition.log_start = to;
            partition.batches.forget_below(to);
            if let Some(evidence) = &mut partition.evidence {
                evidence.drops.forget_below(to);
            }
        }
    }

    /// A compacted log goes on for ever, and what is known of its batches must not: what was compacted by the pass before
    /// this one is forgotten.
    fn cleaned(&mut self, at: &TopicPartition, up_to: i64) {
        let partition = self.partition(at);
        if up_to > partition.cleaned {
            partition.batches.forget_below(partition.cleaned);
            partition.cleaned = up_to;
        }
    }

    /// From here on a broker is held to what the controller says of it.
    fn registered(&mut self, node: i32) {
        if std::mem::take(&mut self.nodes.of(node).unproven) {
            self.returned.push(node);
        }
    }

    fn changed(&mut self, at: &TopicPartition, after: &PartitionState, reason: ChangeReason) {
        let mut found = Found::new();
        let partition = self.topics.partition(at);
        if let Some(before) = &partition.state {
            found.extend(monotonic_epoch::changed(before, after));
            let joined = self.ineligible.changed(before, after, reason);
            found.extend(joined);
            if was_unclean(before, after) {
                partition.unclean_epoch = Some(after.leader_epoch);
            }
            // Who hosts it no more goes on until it hears of that.
            for id in after.replicas.iter().filter(|id| !before.replicas.contains(id)) {
                if let Some(replica) = partition.replicas.get_mut(id) {
                    replica.came_back = true;
                }
            }
        }
        if reason == ChangeReason::UncleanElection && after.leader >= 0 {
            partition.unclean_epoch = Some(after.leader_epoch);
        }
        found.extend(leader_in_isr::changed(after));
        (partition.state, partition.changed_at) = (Some(after.clone()), self.clock.now);
        found.extend(leader_candidate_completeness::changed(partition, &self.nodes));
        self.touched.push(at.clone());
        self.broken(at, found);
    }
}

/// Whether somebody leads now who was neither in sync nor eligible. Where a reassignment takes the leader away, the last of
/// the new replicas may join the ISR and lead with one change: then the old leader has vouched for it.
pub fn was_unclean(before: &PartitionState, after: &PartitionState) -> bool {
    let elected = after.leader >= 0 && after.leader_epoch > before.leader_epoch;
    let candidate = before.isr.contains(&after.leader) || before.elr.contains(&after.leader);
    let handed_over = before.isr.contains(&before.leader)
        && before.replicas.contains(&after.leader)
        && !after.replicas.contains(&before.leader);
    elected && !candidate && !handed_over
}

/// A new leader's log is the one whose producers count: if it continues the last leader's, they are the same below its
/// end.
fn follow_producers(partition: &mut Partition, node: i32, before: Option<i32>, start: i64) {
    let epochs = |node: &i32| partition.replicas.get(node).map(|r| r.epochs_below(start).last().copied());
    let same = before.is_some_and(|before| before == node || epochs(&before) == epochs(&node));
    partition.producers.follow(start, same);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_takes_over_from_a_leader_that_a_reassignment_removes_is_elected_cleanly() {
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
        assert!(was_unclean(&state(-1, &[1, 2], &[]), &state(2, &[2], &[2])), "nobody vouched for it");
    }
}
