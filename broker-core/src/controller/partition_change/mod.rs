//! Computes the change record for a partition: a pure function of its registration, the target state, and
//! which replicas are acceptable leaders.
//!
//! The order of the steps matters, and is that of Kafka's `PartitionChangeBuilder`:
//!
//! 1. complete the reassignment, if possible;
//! 2. compute the eligible leader replicas (KIP-966), which the election may choose from;
//! 3. elect a leader;
//! 4. bump the leader epoch if replicas were removed, so that they learn of the change;
//! 5. write only the fields that differ from the registration.
//!
//! The last ISR member moves to the ELR when it is fenced. The ISR is then empty and there is no leader, but
//! that replica has everything below the high watermark, so it may lead when it returns. After an unclean
//! shutdown it may have lost data, so its new registration removes it from the ELR. Then only the last known
//! leader may lead, which counts as an unclean election.

use crate::mutant::{Mutant, Mutants};
use alloc::vec::Vec;
use wire::Uuid;
use wire::records::PartitionChangeRecord;

use crate::metadata::{
    Directories, LeaderRecoveryState, NO_LEADER, NO_LEADER_CHANGE, PartitionRegistration, Replicas,
    TopicIdPartition,
};

/// Strategy for choosing a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Election {
    /// The preferred replica if it is eligible, otherwise as [`Election::Online`].
    Preferred,
    /// The current leader if it is eligible, otherwise the first eligible replica.
    Online,
    /// As [`Election::Online`], falling back to the first live replica even if it lacks records.
    Unclean,
}

/// Builder of one partition's change record. Start with [`PartitionChangeBuilder::new`], set the target
/// fields, and call [`build`].
///
/// [`build`]: PartitionChangeBuilder::build
pub struct PartitionChangeBuilder<'a> {
    /// The current registration.
    pub partition: &'a PartitionRegistration,
    pub id: TopicIdPartition,
    /// True for a replica that may lead: registered, unfenced, not shutting down, and with an online log
    /// directory.
    pub is_acceptable_leader: &'a dyn Fn(i32) -> bool,
    /// Returns the log directory for a new replica on a broker.
    pub default_directory: &'a dyn Fn(i32) -> Uuid,
    /// The effective `min.insync.replicas`.
    pub min_isr: usize,
    /// True if eligible leader replicas are enabled.
    pub elr_enabled: bool,
    pub mutants: Mutants,
    pub election: Election,
    /// Target ISR.
    pub isr: Replicas,
    /// Target replicas.
    pub replicas: Replicas,
    /// Target list of replicas that a reassignment is removing.
    pub removing: Replicas,
    /// Target list of replicas that a reassignment is adding.
    pub adding: Replicas,
    /// A broker that returned after an unclean shutdown and may have lost data.
    pub unclean_shutdown: Option<i32>,
    /// Target recovery state.
    pub leader_recovery_state: LeaderRecoveryState,
    /// A broker and the new directory of its replica.
    pub directory: Option<(i32, Uuid)>,
}

/// The elected leader, and whether the election may lose records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ElectionResult {
    leader: i32,
    unclean: bool,
}

impl<'a> PartitionChangeBuilder<'a> {
    /// Creates a builder that changes nothing, except that it elects a leader if one is needed and available.
    pub fn new(
        partition: &'a PartitionRegistration,
        id: TopicIdPartition,
        is_acceptable_leader: &'a dyn Fn(i32) -> bool,
        default_directory: &'a dyn Fn(i32) -> Uuid,
    ) -> PartitionChangeBuilder<'a> {
        PartitionChangeBuilder {
            partition,
            id,
            is_acceptable_leader,
            default_directory,
            min_isr: 1,
            elr_enabled: false,
            mutants: Mutants::NONE,
            election: Election::Online,
            isr: partition.isr.clone(),
            replicas: partition.replicas.clone(),
            removing: Replicas::from(partition.removing_replicas()),
            adding: Replicas::from(partition.adding_replicas()),
            unclean_shutdown: None,
            leader_recovery_state: partition.leader_recovery_state,
            directory: None,
        }
    }

    /// Returns the record, or `None` if nothing changes.
    pub fn build(mut self) -> Option<PartitionChangeRecord> {
        let mut record = PartitionChangeRecord {
            topic_id: self.id.topic_id,
            partition_id: self.id.partition,
            ..PartitionChangeRecord::default()
        };
        assert_eq!((record.leader, record.leader_recovery_state), (NO_LEADER_CHANGE, -1));

        self.complete_reassignment();
        let mut elr = self.target_elr();
        self.elect(&mut elr, &mut record);
        if record.leader == NO_LEADER_CHANGE && !contains_all(&self.replicas, &self.partition.replicas) {
            record.leader = self.partition.leader;
        }
        self.write_elr(elr, &mut record);
        self.write_isr(&mut record);
        self.write_last_known_leader(&mut record);
        self.write_assignment(&mut record);
        if self.leader_recovery_state != self.partition.leader_recovery_state {
            record.leader_recovery_state = self.leader_recovery_state.value();
        }
        (!is_noop(&record)).then_some(record)
    }

    /// Completes a reassignment once the ISR contains all added replicas. If more replicas are removed than
    /// added, the ISR must also contain all remaining ones.
    fn complete_reassignment(&mut self) {
        if self.removing.is_empty() && self.adding.is_empty() {
            return;
        }
        let isr = without(&self.isr, &self.removing);
        let replicas = without(&self.replicas, &self.removing);
        let complete = !isr.is_empty()
            && !replicas.is_empty()
            && contains_all(&isr, &self.adding)
            && (self.removing.len() <= self.adding.len() || contains_all(&isr, &replicas));
        if complete {
            self.isr = isr;
            self.replicas = replicas;
            self.removing.clear();
            self.adding.clear();
        }
    }

    /// Returns the ELR for the target ISR: empty if the ISR has at least `min_isr` members, otherwise the
    /// current ISR and ELR members that are not in the target ISR and did not shut down uncleanly.
    fn target_elr(&self) -> Replicas {
        if !self.elr_enabled {
            return Replicas::from(self.partition.elr());
        }
        if self.isr.len() >= self.min_isr {
            return Replicas::new();
        }
        let candidates = self.partition.elr().iter().chain(&self.partition.isr).copied();
        let stays = |r: &i32| !self.isr.contains(r) && self.unclean_shutdown != Some(*r);
        let mut elr: Replicas = candidates.filter(stays).collect();
        elr.sort_unstable();
        elr.dedup();
        elr
    }

    fn elect(&mut self, elr: &mut Replicas, record: &mut PartitionChangeRecord) {
        let ElectionResult { leader, unclean } = match self.election {
            Election::Preferred => self.elect_preferred(elr),
            Election::Online | Election::Unclean => self.elect_any(elr),
        };
        if leader == self.partition.leader {
            return;
        }
        if elr.contains(&leader) || self.mutants.has(Mutant::LeaderNotFromIsr) && leader != NO_LEADER {
            self.isr = Replicas::from([leader]);
            elr.retain(|r| *r != leader);
        }
        record.leader = leader;
        if unclean {
            record.isr = Some(alloc::vec![leader]);
            if self.partition.leader_recovery_state != LeaderRecoveryState::Recovering {
                record.leader_recovery_state = LeaderRecoveryState::Recovering.value();
            }
        }
    }

    fn elect_preferred(&self, elr: &[i32]) -> ElectionResult {
        let may_lead = |r: i32| self.may_lead(r, elr);
        let clean = |leader| ElectionResult { leader, unclean: false };
        let preferred = self.replicas.first().copied().filter(|&r| may_lead(r));
        let current = Some(self.partition.leader).filter(|&r| may_lead(r));
        let online = || self.replicas.iter().skip(1).copied().find(|&r| may_lead(r));
        match preferred.or(current).or_else(online) {
            Some(leader) => clean(leader),
            None => self.last_known_leader(elr).unwrap_or(clean(NO_LEADER)),
        }
    }

    fn elect_any(&self, elr: &[i32]) -> ElectionResult {
        let clean = |leader| ElectionResult { leader, unclean: false };
        if self.may_lead(self.partition.leader, elr) {
            return clean(self.partition.leader);
        }
        if let Some(leader) = self.replicas.iter().copied().find(|&r| self.may_lead(r, elr)) {
            return clean(leader);
        }
        if let Some(elected) = self.last_known_leader(elr) {
            return elected;
        }
        if self.election == Election::Unclean {
            let alive = self.replicas.iter().copied().find(|&r| (self.is_acceptable_leader)(r));
            if let Some(leader) = alive {
                return ElectionResult { leader, unclean: true };
            }
        }
        clean(NO_LEADER)
    }

    /// Elects the last known leader as a last resort, once both the ISR and the ELR are empty.
    fn last_known_leader(&self, elr: &[i32]) -> Option<ElectionResult> {
        if !self.elr_enabled || !self.isr.is_empty() || !elr.is_empty() {
            return None;
        }
        match *self.partition.last_known_elr() {
            [leader] if (self.is_acceptable_leader)(leader) => Some(ElectionResult { leader, unclean: true }),
            _ => None,
        }
    }

    fn may_lead(&self, replica: i32, elr: &[i32]) -> bool {
        let complete = self.isr.contains(&replica)
            || (self.isr.is_empty() && elr.contains(&replica))
            || self.mutants.has(Mutant::LeaderNotFromIsr);
        complete && (self.is_acceptable_leader)(replica)
    }

    fn write_elr(&self, mut elr: Replicas, record: &mut PartitionChangeRecord) {
        // An unclean election has reset the ISR, so the previous ELR is no longer eligible.
        if record.isr.is_some() || !self.elr_enabled {
            elr.clear();
        }
        if elr[..] != *self.partition.elr() {
            record.eligible_leader_replicas = Some(elr.to_vec());
        }
    }

    fn write_isr(&self, record: &mut PartitionChangeRecord) {
        let may_be_empty = self.elr_enabled;
        if record.isr.is_none() && (may_be_empty || !self.isr.is_empty()) && self.isr != self.partition.isr {
            record.isr = Some(self.isr.to_vec());
        }
    }

    /// Records the last leader when the partition loses its leader, and clears it when it has one again.
    fn write_last_known_leader(&self, record: &mut PartitionChangeRecord) {
        if !self.elr_enabled {
            return;
        }
        let partition = self.partition;
        // The ISR need not be empty yet: its other members may be unable to lead.
        if record.leader == NO_LEADER && partition.last_known_elr().is_empty() {
            record.last_known_elr = Some(alloc::vec![partition.leader]);
        } else if record.leader >= 0 && !partition.last_known_elr().is_empty() {
            record.last_known_elr = Some(Vec::new());
        }
    }

    fn write_assignment(&self, record: &mut PartitionChangeRecord) {
        let partition = self.partition;
        let directories: Directories = self.replicas.iter().map(|&r| self.directory_of(r)).collect();
        if directories != partition.directories {
            record.directories = Some(directories.to_vec());
        }
        if self.replicas != partition.replicas {
            record.replicas = Some(self.replicas.to_vec());
        }
        if self.removing[..] != *partition.removing_replicas() {
            record.removing_replicas = Some(self.removing.to_vec());
        }
        if self.adding[..] != *partition.adding_replicas() {
            record.adding_replicas = Some(self.adding.to_vec());
        }
    }

    fn directory_of(&self, replica: i32) -> Uuid {
        match self.directory {
            Some((broker, directory)) if broker == replica => directory,
            _ => self.partition.directory_of(replica).unwrap_or_else(|| (self.default_directory)(replica)),
        }
    }
}

fn is_noop(record: &PartitionChangeRecord) -> bool {
    record.isr.is_none()
        && record.eligible_leader_replicas.is_none()
        && record.last_known_elr.is_none()
        && record.leader == NO_LEADER_CHANGE
        && record.replicas.is_none()
        && record.removing_replicas.is_none()
        && record.adding_replicas.is_none()
        && record.leader_recovery_state == LeaderRecoveryState::NO_CHANGE
        && record.directories.is_none()
}

fn contains_all(all: &[i32], some: &[i32]) -> bool {
    some.iter().all(|r| all.contains(r))
}

fn without(replicas: &[i32], removed: &[i32]) -> Replicas {
    replicas.iter().copied().filter(|r| !removed.contains(r)).collect()
}

#[cfg(test)]
mod tests;
