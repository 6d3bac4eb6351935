//! Derives the evidence of a partition from its replicas' logs: copies that were lost, and records that were dropped.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_core::event::{PartitionState, TopicPartition};

use super::state::{Partition, Replica};
use super::terms::epoch_at;
use super::{Nodes, Replicas};
use crate::evidence::clock::{Clock, Moment};
use crate::evidence::copies::{Copies, CopyHistory, DiskFault, FaultKind, LostCopy, ReplicaFault};
use crate::evidence::drops::{Dropped, Drops, Takeover};

/// The evidence of one partition.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    /// The faults and elections that affected its copies.
    pub copies: CopyHistory,
    /// The records that new leaders did not have.
    pub drops: Drops,
    /// The last takeover after an unclean election. A former leader can go on committing after it.
    pub last_unclean: Option<Arc<Takeover>>,
    /// The end of the records that a former leader committed after its successor had taken over with them.
    pub committed_late: i64,
    /// The most recently restarted broker among those that have led, with the end of its earlier process.
    pub restarted_leader: Option<(i32, Moment)>,
}

/// The relation of a new leader's log to that of its predecessor.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Succession {
    /// Below this offset, both logs have had the same records.
    pub common_end: i64,
    /// True if the predecessor had records from there on.
    pub has_dropped: bool,
}

impl Partition {
    /// Returns the partition's evidence, and creates it if there is none.
    pub(crate) fn evidence_mut(&mut self) -> &mut Evidence {
        self.evidence.get_or_insert_default()
    }

    /// Returns the offset below which a broker holds the records of the newest leader.
    pub fn held_by(&self, node: i32) -> i64 {
        let Some(replica) = self.replicas.get(&node) else { return 0 };
        let common_end = self.leader_log.common_end(replica, self.intact_from());
        match replica.last_epoch() {
            // No record was found to be equal, so the logs may differ among the removed ones too.
            Some(epoch) if common_end <= self.intact_from() => common_end.min(self.fork_from_leader(epoch)),
            _ => common_end,
        }
    }

    /// Returns the offset from which no disk has the records of the newest leader.
    pub(crate) fn held_by_any(&self) -> i64 {
        self.replicas.keys().map(|node| self.held_by(*node)).max().unwrap_or(0)
    }

    /// Returns the epochs of a replica's log from offset 0 on, although retention and compaction have removed some.
    pub(super) fn all_epochs(&self, replica: &Replica) -> Vec<(i32, i64)> {
        // No lineage leads to a log that violates `MonotonicEpoch`.
        if !replica.epochs.is_sorted() {
            return replica.epochs.clone();
        }

        let first_known = replica.epochs.first().map_or(replica.log_end, |(_, start)| *start);
        let intact_from = first_known.max(self.cleaned).min(replica.log_end);
        let mut epochs = self.lineage.epochs(replica.last_epoch());
        epochs.retain(|(_, start)| *start < intact_from);
        if epochs.first().is_none_or(|(_, start)| *start > 0) {
            return replica.epochs.clone();
        }

        // Where the replica has all its records, they count. They can be of two lineages: after a bug, or if its leader
        // had removed the epoch at which the logs differ.
        let ends = replica.epochs.iter().skip(1).map(|(_, start)| *start).chain([replica.log_end]);
        for (&(epoch, start), _) in replica.epochs.iter().zip(ends).filter(|(_, end)| *end > intact_from) {
            epochs.retain(|(earlier, _)| *earlier <= epoch);
            if epochs.last().is_none_or(|(last, _)| *last < epoch) {
                epochs.push((epoch, start.max(intact_from)));
            }
        }
        epochs
    }

    /// Truncates a follower's log.
    pub(super) fn truncate(&mut self, node: i32, to: i64) {
        let replica = self.replicas.get_or_default(node).clone();
        let epochs = self.all_epochs(&replica);
        // A follower that starts again at its leader's log start offset continues the leader's log.
        let continued = if to > replica.log_end { &self.leader_log.epochs } else { &epochs };
        let last_epoch = epoch_at(continued, to - 1);
        let last_batch = last_epoch.and_then(|epoch| self.batches.last_below(to, epoch));
        let split = last_batch.filter(|batch| batch.last_offset >= to && to < replica.log_end);
        let gap = split.map(|batch| batch.base_offset..to);

        let replica = self.replica(node);
        replica.truncate(to);
        if replica.epochs.is_empty() {
            replica.expired_epoch = last_epoch;
        }
        if let Some(gap) = gap {
            replica.gap = gap;
        }
    }

    /// Returns the offset from which the newest leader's log differs from one that ends in `epoch`.
    fn fork_from_leader(&self, epoch: i32) -> i64 {
        self.leader_log.epochs.last().map_or(i64::MAX, |(newest, _)| self.lineage.fork(*newest, epoch))
    }

    /// Returns the present state of the copies of the newest leader's records.
    pub fn copies(&self) -> Copies {
        let Some(evidence) = &self.evidence else { return Copies::default() };
        let held: Vec<(i32, i64)> = self.replicas.keys().map(|node| (*node, self.held_by(*node))).collect();
        let at_risk = held.iter().filter_map(|&(broker, end)| {
            let replica = &self.replicas[&broker];
            let fault = replica.fault?;
            let start = if fault.kind == FaultKind::PowerLoss { replica.flushed } else { 0 };
            Some(LostCopy { broker, offsets: start..end, fault: Some(fault) })
        });
        Copies { at_risk: at_risk.collect(), held, history: evidence.copies.clone() }
    }
}

impl Replicas {
    /// Returns a partition for changes to its evidence.
    pub(crate) fn partition_mut(&mut self, at: &TopicPartition) -> &mut Partition {
        self.topics.partition(at)
    }

    /// Returns a partition's drops, if it has any evidence.
    #[inline]
    pub(crate) fn drops_mut(&mut self, at: &TopicPartition) -> Option<&mut Drops> {
        if !self.any_drop || self.topics.partitions_of(&at.topic).len() <= at.partition as usize {
            return None;
        }
        self.topics.partition(at).evidence.as_mut().map(|evidence| &mut evidence.drops)
    }
}

/// Records a fault of a replica's files, if the broker has a replica.
pub(super) fn fault(partition: &mut Partition, broker: i32, fault: DiskFault) {
    let Some(replica) = partition.replicas.get(&broker) else { return };
    let (log_end, led) = (replica.log_end, replica.leader_epoch.is_some());
    partition.evidence_mut().copies.add_fault(ReplicaFault { broker, fault, log_end, led });
}

/// Records the loss of a replica that used to hold the leader's records below `held`.
pub(super) fn shortened(partition: &mut Partition, broker: i32, held: i64, fault: Option<DiskFault>) {
    let offsets = partition.held_by(broker)..held;
    if !offsets.is_empty() {
        partition.evidence_mut().copies.add_loss(LostCopy { broker, offsets, fault });
    }
}

/// Records the followers that a change of the partition takes back into the ISR. Call it before the change is applied.
pub(super) fn rejoined(partition: &mut Partition, nodes: &Nodes, after: &PartitionState) {
    let (Some(before), Some(evidence)) = (&partition.state, &mut partition.evidence) else { return };
    // A broker that joins by its own election has not caught up with anyone.
    let joined = after.isr.iter().filter(|id| !before.isr.contains(id) && **id != after.leader);
    for broker in joined {
        // Until the broker has registered again, the controller also accepts a request from before the fault.
        let log_end = partition.replicas.get(broker).map_or(0, |replica| replica.log_end);
        evidence.copies.caught_up(*broker, if nodes.is_trusted(*broker) { i64::MAX } else { log_end });
    }
}

/// Records that a broker has become the newest leader.
pub(super) fn took_over(partition: &mut Partition, leader: i32, epoch: i32, clock: &Clock) -> Succession {
    let common_end = partition.held_by(leader);
    let offsets = common_end..partition.leader_log.end;
    let is_unclean =
        partition.evidence.as_ref().is_some_and(|evidence| !evidence.copies.elections.is_empty());
    let dropped = !offsets.is_empty();
    if let Some((previous_epoch, previous)) = partition.newest().filter(|_| dropped || is_unclean) {
        let takeover = Arc::new(Takeover { leader, epoch, at: clock.now, copies: partition.copies() });
        let (committed_end, epochs) = (partition.committed.end, partition.leader_log.epochs.clone());
        partition.loss_reported &= committed_end <= common_end;
        let evidence = partition.evidence_mut();
        if is_unclean {
            evidence.last_unclean = Some(takeover.clone());
        }
        if dropped {
            let (writer, committed_end) =
                ((previous, previous_epoch), committed_end.max(evidence.committed_late));
            let (until, messages) = (clock.moment(), BTreeSet::new());
            evidence.drops.add(Dropped { writer, offsets, epochs, committed_end, until, takeover, messages });
        }
    }
    let replica = &partition.replicas[&leader];
    partition.leader_log.epochs = partition.all_epochs(replica);
    partition.leader_log.epochs.push((epoch, replica.log_end));
    partition.leader_log.end = replica.log_end;
    partition.forgotten_below = partition.forgotten_below.min(replica.log_end);
    if let Some(closed) = replica.closed.clone().filter(|_| replica.log_end > 0) {
        let restarted = &mut partition.evidence_mut().restarted_leader;
        if restarted.as_ref().is_none_or(|(_, known)| known.at < closed.at) {
            *restarted = Some((leader, closed));
        }
    }
    if let Some(evidence) = &mut partition.evidence {
        evidence.committed_late = evidence.committed_late.min(common_end);
        evidence.copies.leader_changed(leader, epoch, common_end);
    }
    Succession { common_end, has_dropped: dropped }
}

/// Records an append or a commit of a leader that has a successor. Returns whether it has records that the successor lacks.
#[cold]
#[inline(never)]
pub(super) fn former_leader_advanced(partition: &mut Partition, node: i32, clock: &Clock) -> bool {
    let replica = &partition.replicas[&node];
    let (Some(own_epoch), Some((epoch, leader))) = (replica.leader_epoch, partition.newest()) else {
        return false;
    };
    let (writer, log_end, committed_end) = ((node, own_epoch), replica.log_end, replica.high_watermark);
    let common_end = partition.held_by(node);
    let evidence = partition.evidence.get_or_insert_default();
    evidence.committed_late = evidence.committed_late.max(committed_end.min(common_end));
    if common_end == log_end {
        return false;
    }
    if !evidence.drops.extend(writer, common_end..log_end, committed_end, clock.moment()) {
        let unclean = evidence.last_unclean.clone().filter(|takeover| takeover.epoch > own_epoch);
        let clean = || Arc::new(Takeover { leader, epoch, at: clock.now, copies: Copies::default() });
        let (takeover, until, messages) = (unclean.unwrap_or_else(clean), clock.moment(), BTreeSet::new());
        evidence.drops.add(Dropped {
            writer,
            offsets: common_end..log_end,
            epochs: replica.epochs.iter().copied().chain([(own_epoch, log_end)]).collect(),
            committed_end,
            until,
            takeover,
            messages,
        });
    }
    true
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;

    /// Returns the offsets and the committed offsets of each drop, newest first.
    fn drops(more: Vec<(i32, broker_core::event::Event)>) -> Vec<[std::ops::Range<i64>; 2]> {
        let mut replicas = replay(&replicated().into_iter().chain(more).collect::<Vec<_>>());
        let drops = replicas.drops_mut(&tp()).into_iter().flat_map(|drops| drops.newest_first());
        drops.map(|dropped| [dropped.offsets.clone(), dropped.committed()]).collect()
    }

    #[test]
    fn takeover_drops_the_records_that_the_new_leader_lacks() {
        assert!(drops(vec![(2, lead(1, 10, 10))]).is_empty());
        assert_eq!(drops(vec![(1, append(10, 12, 0, 8)), (2, lead(1, 10, 10))]), [[10..13, 10..10]]);
        assert_eq!(drops(vec![(2, truncate(10, 4)), (2, lead(1, 4, 4))]), [[4..10, 4..10]]);
    }

    #[test]
    fn a_former_leader_adds_to_its_drop() {
        let events = vec![
            (2, lead(1, 10, 10)),
            (1, append(10, 12, 0, 8)),
            (1, append(13, 14, 0, 8)),
            (1, watermark(13)),
        ];
        assert_eq!(drops(events), [[10..15, 10..13]]);
    }

    #[test]
    fn a_longer_log_of_an_older_epoch_drops_from_where_it_diverges() {
        let events = vec![
            (1, append(10, 19, 0, 8)),
            (2, lead(1, 10, 10)),
            (2, append(10, 12, 1, 9)),
            (1, lead(2, 20, 10)),
        ];
        assert_eq!(drops(events), [[10..13, 10..10], [10..20, 10..10]]);
    }

    #[test]
    fn a_fault_explains_nothing_after_its_replica_has_rejoined_the_isr() {
        let losses_after = |kind, events: &[broker_core::event::Event]| {
            let mut replicas = replay(&replicated());
            replicas.on_event(1, &state(1, 0, 1, &[1]));
            replicas.on_process_exit(2);
            replicas.disk_fault(2, fault(kind));
            events.iter().for_each(|event| replicas.on_event(2, event));
            replicas.partitions("t")[0].copies().history.lost.len()
        };
        let shorter = || opened(7, &[(0, 0)]);
        let rejoins = || state(1, 0, 2, &[1, 2]);

        assert_eq!(
            losses_after(FaultKind::PowerLoss, &[started(), shorter(), broker_registered(2), rejoins()]),
            0
        );
        assert_eq!(
            losses_after(FaultKind::PowerLoss, &[shorter(), as_follower(append(7, 9, 0, 7)), rejoins()]),
            0
        );
        assert_eq!(losses_after(FaultKind::PowerLoss, &[shorter(), state(2, 1, 2, &[2])]), 1, "elected");
        assert_eq!(
            losses_after(FaultKind::PowerLoss, &[started(), shorter(), rejoins()]),
            1,
            "an older request"
        );
        assert_eq!(losses_after(FaultKind::Wiped, &[rejoins()]), 1, "an older request");
    }

    #[test]
    fn a_power_loss_destroys_only_what_is_missing_afterwards() {
        let mut replicas = replay(&replicated());
        replicas.on_process_exit(2);
        replicas.disk_fault(2, fault(FaultKind::PowerLoss));
        assert!(replicas.partitions("t")[0].copies().history.lost.is_empty());
        replicas.on_event(2, &opened(7, &[(0, 0)]));
        let copies = replicas.partitions("t")[0].copies();
        assert_eq!(copies.held, [(1, 10), (2, 7)]);
        assert_eq!(
            copies.history.lost.iter().map(|lost| (lost.broker, lost.offsets.clone())).collect::<Vec<_>>(),
            [(2, 7..10)]
        );
    }
}
