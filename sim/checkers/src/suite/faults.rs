//! Collects the evidence that faults and elections provide.

use broker_core::event::{PartitionState, TopicPartition};
use broker_core::log::checkpoint::PARTITION_METADATA;
use world::{ProcEvent, SimTime};

use super::Checkers;
use crate::evidence::copies::{DiskFault, Election, FaultKind};
use crate::replicas::was_unclean;

const METADATA_TOPIC: &str = "__cluster_metadata";

impl Checkers {
    /// Sets whether the following faults are chosen so that `min.insync.replicas` and the quorum keep all
    /// data.
    pub fn covered(&mut self, is_covered: bool) {
        self.covered = is_covered;
    }

    /// Handles an event of a node's process or disk. `lying_syncs` is true if its host has acknowledged syncs
    /// that wrote nothing.
    pub fn on_process_event(&mut self, id: i32, event: &ProcEvent, lying_syncs: bool) {
        self.replicas.on_process_event(id, event);
        match event {
            ProcEvent::Running => self.quorum.process_started(id),
            ProcEvent::Killed | ProcEvent::Exited { .. } | ProcEvent::Halted { .. } => {
                self.on_process_exit(id)
            }
            ProcEvent::PowerLost { .. } => {
                self.on_process_exit(id);
                self.quorum.power_lost(id);
                if let Some(evidence) = &mut self.real_nodes {
                    evidence.power_losses.insert(id, self.replicas.clock.moment());
                }
                self.disk_fault(id, if lying_syncs { FaultKind::LyingSyncs } else { FaultKind::PowerLoss });
            }
            ProcEvent::Wiped => {
                self.quorum.wiped(id);
                self.disk_fault(id, FaultKind::Wiped);
            }
            ProcEvent::Restored { .. } => {
                self.quorum.wiped(id);
                self.disk_fault(id, FaultKind::Stale);
            }
            _ => {}
        }
    }

    fn on_process_exit(&mut self, id: i32) {
        self.loading.remove(&id);
        self.replicas.on_process_exit(id);
    }

    fn disk_fault(&mut self, id: i32, kind: FaultKind) {
        // The nemesis cannot know what a disk with lying syncs has lost.
        let covered = self.covered && kind != FaultKind::LyingSyncs;
        let fault = DiskFault { kind, at: self.replicas.clock.now, covered };
        self.replicas.disk_fault(id, fault);
        self.voters.fault(id, fault);
    }

    /// Records a flipped bit in the file at `path` of a node.
    pub fn bit_flipped(&mut self, id: i32, path: &str) {
        let fault = DiskFault { kind: FaultKind::Flipped, at: self.replicas.clock.now, covered: false };
        match partition_of_file(path) {
            Some(at) if &*at.topic == METADATA_TOPIC => {
                self.quorum.disk_lost(id);
                self.voters.fault(id, fault);
            }
            Some(at) if path.ends_with(PARTITION_METADATA) => {
                self.replicas.bit_flipped(id, Some(&at), fault);
                self.incarnations.id_damaged(id, at);
            }
            at => self.replicas.bit_flipped(id, at.as_ref(), fault),
        }
    }

    /// Records a committed change of a partition, taken from an event or from a new controller's image.
    pub fn on_partition_change(
        &mut self,
        at: SimTime,
        partition: &TopicPartition,
        before: Option<&PartitionState>,
        after: &PartitionState,
    ) {
        let (topic, number) = (&*partition.topic, partition.partition);
        if let Some(evidence) = &mut self.real_nodes {
            evidence.replicas.insert((topic.to_owned(), number), after.replicas.clone());
            if before.is_some_and(|before| was_unclean(before, after)) {
                evidence.unclean_elections.insert((topic.to_owned(), number), self.replicas.clock.moment());
            }
            return self.on_real_leader(partition, after.leader, after.leader_epoch);
        }
        let Some(before) = before else { return };
        self.out_of_isr.on_partition_change(at, topic, number, before, after);
        let unclean = was_unclean(before, after);
        // The change that removes the last eligible replica after its unclean shutdown can also elect.
        let none_eligible = before.isr.is_empty() && before.elr.len() <= 1;
        let election = Election {
            broker: after.leader,
            epoch: after.leader_epoch,
            at,
            allowed_by: unclean.then(|| self.settings.unclean_election_allowed_by(topic, number)).flatten(),
            last_known_leader: unclean && none_eligible && before.last_known_elr.contains(&after.leader),
            stayed_eligible: self.readded.on_partition_change(topic, number, before, after),
        };
        if election.allowed_by.is_some() || election.last_known_leader || election.stayed_eligible {
            self.replicas.partition_mut(partition).evidence_mut().copies.elections.push(election);
        }
    }

    /// Checks whether a controller's state of a partition is older than one that was committed before.
    pub(super) fn check_for_lost_metadata(&mut self, at: &TopicPartition, state: &PartitionState) {
        let Some(partition) = self.replicas.partitions(&at.topic).get(at.partition as usize) else { return };
        let went_back =
            |known: &PartitionState| state.partition_epoch <= known.partition_epoch && known != state;
        if !partition.state.as_ref().is_some_and(went_back) {
            return;
        }
        if let Some(exemption) = self.voters.lost_since_exemption(partition.changed_at, &self.replicas.clock)
        {
            self.replicas.partition_mut(at).evidence_mut().copies.metadata_loss = Some(exemption);
        }
    }
}

/// Returns the partition whose directory contains the file at `path`.
fn partition_of_file(path: &str) -> Option<TopicPartition> {
    let (topic, number) = path.rsplit('/').nth(1)?.rsplit_once('-')?;
    Some(TopicPartition::new(topic, number.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_belongs_to_the_partition_of_its_directory() {
        let segment = partition_of_file("var/lib/kafka/web-orders-12/00000000000000000000.log");
        assert_eq!(segment, Some(TopicPartition::new("web-orders", 12)));
        assert_eq!(partition_of_file("var/lib/kafka/recovery-point-offset-checkpoint"), None);
    }
}
