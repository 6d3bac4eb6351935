//! The end of a broker's process, faults of its disk, and the logs that the next process opens.
//!
//! A broker opens its logs in bounded steps and can crash between two of them. Each replica therefore records
//! how its last process ended, until its log is opened again.

use std::ops::Range;

use broker_core::event::TopicPartition;

use super::state::{Partition, Replica, ShutdownKind};
use super::terms::epoch_at;
use super::{Replicas, leader_candidate_completeness, losses, no_committed_record_lost};
use crate::evidence::copies::{DiskFault, FaultKind};
use crate::replicas::storage::{OpenedLog, clean_mark, recovery, synced};
use crate::{Detail, Subject};

impl Replicas {
    /// Records that a broker's process has ended, so it no longer leads any partition.
    pub(crate) fn on_process_exit(&mut self, node: i32) {
        let known = self.nodes.get_mut(node);
        known.awaiting_registration |= known.corrupted;
        known.down = true;
        let now = self.clock.moment();
        for partition in self.topics.values_mut() {
            partition.end_term(node, now.at);
            let Some(replica) = partition.replicas.get_mut(&node) else { continue };
            if replica.shutdown.is_none() {
                replica.shutdown = Some(ShutdownKind::Process);
            }
            replica.closed = Some(now.clone());
        }
    }

    /// Records a power loss, a wiped disk or a stale disk of a broker that is down.
    pub fn disk_fault(&mut self, node: i32, fault: DiskFault) {
        let known = self.nodes.get_mut(node);
        known.awaiting_registration = true;
        known.replaced |= fault.kind == FaultKind::Stale;
        self.topics.values_mut().for_each(|partition| mark_replica(partition, node, fault));
        if fault.kind != FaultKind::Wiped {
            return;
        }
        self.nodes.get_mut(node).corrupted = false;
        for at in self.topics.all() {
            let partition = self.partition(&at);
            let held = partition.held_by(node);
            partition.replicas.remove(&node);
            losses::shortened(partition, node, held, Some(fault));
            let lost =
                no_committed_record_lost::shortened(partition, &format!("broker-{node}'s disk was wiped"));
            self.report(&at, lost);
        }
    }

    /// Records a flipped bit in the files of one replica, or in a file that all replicas of a broker share.
    pub fn bit_flipped(&mut self, node: i32, only: Option<&TopicPartition>, fault: DiskFault) {
        let known = self.nodes.get_mut(node);
        known.corrupted = true;
        known.awaiting_registration |= known.down;
        match only {
            Some(at) if self.topics.partitions_of(&at.topic).len() <= at.partition as usize => {}
            Some(at) => losses::fault(self.partition(at), node, fault),
            None => self.topics.values_mut().for_each(|partition| losses::fault(partition, node, fault)),
        }
    }

    /// Records that a broker has read a damaged topic id. That costs the whole log, with the records that came after the flip.
    pub(crate) fn stray_log_opened(&mut self, node: i32, at: &TopicPartition) {
        let known = self.partitions(&at.topic).get(at.partition as usize);
        if let Some((fault, _)) = known.and_then(|partition| flipped_bit(partition, node)) {
            self.replica(node, at).fault = Some(fault);
        }
    }

    /// Records that a log directory has failed. `is_open` tells the logs in the broker's other directories, whose losses
    /// this failure does not explain.
    pub(crate) fn log_dir_failed(&mut self, node: i32, is_open: impl Fn(&TopicPartition) -> bool) {
        let fault = DiskFault { kind: FaultKind::Failed, at: self.clock.now, covered: false };
        for at in self.topics.all().iter().filter(|at| !is_open(at)) {
            mark_replica(self.topics.partition(at), node, fault);
        }
    }

    pub(super) fn started(&mut self, node: i32, clean: bool) {
        self.nodes.get_mut(node).down = false;
        let unmarked = self.shutdowns.started(node);
        let marked = clean_mark::started(node, clean, unmarked);
        self.violations.extend(marked.map(|observation| observation.on(Subject::Node(node))));
    }

    /// Records that a broker has opened all logs on its disk. A log that it should have and did not open is empty.
    pub(crate) fn logs_loaded(&mut self, node: i32) {
        let replaced = std::mem::take(&mut self.nodes.get_mut(node).replaced);
        for at in self.topics.all() {
            let partition = self.partition(&at);
            let hosts = partition.state.as_ref().is_some_and(|state| state.replicas.contains(&node));
            let Some(replica) = partition.replicas.get_mut(&node) else { continue };
            // A log in a failed directory is not lost, it cannot be opened yet.
            if replica.shutdown.is_none_or(|shutdown| shutdown == ShutdownKind::Disk && !replaced) {
                continue;
            }
            if hosts {
                self.opened(&at, &OpenedLog { node, log_start: 0, log_end: 0, epochs: &[] });
            } else {
                replica.shutdown = None;
            }
        }
    }

    /// Compares an opened log with what its broker had. From now on the broker has this log.
    pub(super) fn opened(&mut self, at: &TopicPartition, found: &OpenedLog<'_>) {
        let node = found.node;
        let partition = self.topics.partition(at);
        let held = partition.held_by(node);
        partition.end_term(node, self.clock.now);
        let epochs = epochs_of_records(partition, found);
        let replica = Replica { log_end: found.log_end, epochs, ..Replica::default() };
        let Some(mut before) = partition.replicas.insert(node, replica) else { return };
        // Recovery finds the end after the last record.
        if before.gap.end == before.promised_end() && before.gap.contains(&found.log_end) {
            before.truncate(before.gap.start);
        }
        let flipped = flipped_bit(partition, node);
        let (log_start, cleaned) = (partition.log_start, partition.cleaned);
        let is_comparable = !before.readded && flipped.is_none() && !before.may_end_in_gap(cleaned);
        let observation = match before.shutdown.filter(|_| is_comparable) {
            Some(ShutdownKind::Process) => recovery::opened(&before, log_start, cleaned, found),
            Some(ShutdownKind::Power) => synced::opened(&before, log_start, cleaned, found),
            Some(ShutdownKind::Disk) | None => None,
        };
        let flip = flipped.filter(|(_, log_end)| found.log_end < *log_end).map(|(fault, _)| fault);
        losses::shortened(partition, node, held, flip.or(before.fault));
        let last_epoch = epoch_at(&partition.all_epochs(&before), found.log_end - 1);
        let replica = partition.replica(node);
        if replica.epochs.is_empty() && found.log_end <= before.log_end {
            replica.expired_epoch = last_epoch;
        }
        // A power loss can undo the truncation that has left a gap. The batch then goes on beyond it.
        let is_whole = |gap: &Range<i64>| {
            gap.end < found.log_end && epoch_at(found.epochs, gap.start) == epoch_at(found.epochs, gap.end)
        };
        if before.gap.end <= found.log_end && !is_whole(&before.gap) {
            replica.gap = before.gap.clone();
        }
        replica.copied_from = before.copied_from.min(found.log_end);
        replica.closed = before.closed;
        if !before.readded {
            replica.flushed = before.flushed.min(found.log_end);
        }
        self.report(at, observation.map(|seen| seen.with(Detail::Replica(node))));
        if found.log_end >= before.log_end {
            return;
        }
        if before.readded {
            let candidate =
                leader_candidate_completeness::shortened(self.topics.partition(at), &self.nodes, node);
            self.report(at, candidate);
        } else {
            self.shortened(node, at, || format!("broker-{node} found its log's end at {}", found.log_end));
        }
    }
}

/// Returns the epochs of the records in an opened log, with their start offsets.
fn epochs_of_records(partition: &Partition, found: &OpenedLog<'_>) -> Vec<(i32, i64)> {
    if let Some(before) = partition.replicas.get(&found.node) {
        // The checkpoint of the broker's epoch cache has no checksum, and the cache cannot describe an epoch that falls.
        let is_cache_doubtful = flipped_bit(partition, found.node).is_some() || !before.epochs.is_sorted();
        let has_same_files =
            before.shutdown.is_some_and(|kind| kind != ShutdownKind::Disk) && !before.readded;
        if is_cache_doubtful && has_same_files && found.log_end <= before.promised_end() {
            return before.epochs_below(found.log_end).to_vec();
        }
    }

    found.epochs.iter().copied().filter(|(_, start)| *start < found.log_end).collect()
}

/// Returns the last flipped bit in a replica's files, and the log end offset at that time.
fn flipped_bit(partition: &Partition, node: i32) -> Option<(DiskFault, i64)> {
    let flip = partition.evidence.as_ref()?.copies.fault(node, FaultKind::Flipped)?;
    Some((flip.fault, flip.log_end))
}

/// Records a fault of the disk that holds a broker's replica, if it has one.
fn mark_replica(partition: &mut Partition, node: i32, fault: DiskFault) {
    let Some(replica) = partition.replicas.get_mut(&node) else { return };
    let is_power = matches!(fault.kind, FaultKind::PowerLoss | FaultKind::LyingSyncs);
    let shutdown = Some(if is_power { ShutdownKind::Power } else { ShutdownKind::Disk });
    replica.shutdown = replica.shutdown.max(shutdown);

    // Of several faults before one start, the one that can destroy more explains the loss.
    let weight = |fault: DiskFault| (!fault.covered, fault.kind);
    if replica.fault.is_none_or(|earlier| weight(earlier) < weight(fault)) {
        replica.fault = Some(fault);
    }
    losses::fault(partition, node, fault);
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{opened, replay, replicated, tp};
    use super::*;

    #[test]
    fn a_damaged_epoch_cache_does_not_change_the_records() {
        let mut replicas = replay(&replicated());
        let fault = DiskFault { kind: FaultKind::Flipped, at: replicas.clock.now, covered: false };
        replicas.bit_flipped(2, Some(&tp()), fault);

        replicas.on_process_exit(2);
        replicas.on_event(2, &opened(10, &[(4, 0)]));

        assert_eq!(replicas.partitions("t")[0].held_by(2), 10);
    }
}
