//! The controller's registration of one partition: replicas, leader, in-sync and eligible replicas, epochs.

use alloc::vec::Vec;
use smallvec::SmallVec;
use wire::Uuid;
use wire::records::{PartitionChangeRecord, PartitionRecord};

use super::{SparseLists, SparseReplicas};
use crate::event::PartitionState;

/// Leader id of a leaderless partition.
pub const NO_LEADER: i32 = -1;
/// In a `PartitionChangeRecord`: the leader and the leader epoch are unchanged.
pub const NO_LEADER_CHANGE: i32 = -2;

/// Broker ids in a significant order: that of the assignment, or of the leader's request.
pub type Replicas = SmallVec<i32, 4>;
/// Log directory ids, one for each replica.
pub type Directories = SmallVec<Uuid, 3>;

/// Special directory ids (KIP-858).
pub mod directory {
    use wire::Uuid;

    /// The broker has not reported the replica's directory yet.
    pub const UNASSIGNED: Uuid = Uuid::ZERO;
    /// The replica is in an offline directory whose id the broker does not know.
    pub const LOST: Uuid = with_low_byte(1);
    /// The partition was created before directories had ids.
    pub const MIGRATING: Uuid = with_low_byte(2);

    const fn with_low_byte(low: u8) -> Uuid {
        let mut bytes = [0; 16];
        bytes[15] = low;
        Uuid(bytes)
    }

    /// Returns true for the first hundred ids, which Kafka reserves and no real directory may have.
    pub fn is_reserved(id: Uuid) -> bool {
        id.0[..15].iter().all(|&b| b == 0) && id.0[15] < 100
    }

    /// Returns true if a broker with the sorted directories `online` can serve a replica in directory `id`.
    pub fn is_online(id: Uuid, online: &[Uuid]) -> bool {
        if id == UNASSIGNED || id == MIGRATING {
            return true;
        }
        if id == LOST {
            return false;
        }
        online.is_empty() || online.binary_search(&id).is_ok()
    }
}

/// A partition identified by topic id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicIdPartition {
    pub topic_id: Uuid,
    pub partition: i32,
}

/// Whether a leader that was elected uncleanly has finished its recovery (KIP-704).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub enum LeaderRecoveryState {
    /// The leader was elected from the ISR, or has recovered since.
    #[default]
    Recovered,
    /// The leader was elected uncleanly and has not reported its recovery yet. It is the only ISR member.
    Recovering,
}

impl LeaderRecoveryState {
    /// In a change record: the state is unchanged.
    pub const NO_CHANGE: i8 = -1;

    pub fn from_value(value: i8) -> Option<LeaderRecoveryState> {
        match value {
            0 => Some(LeaderRecoveryState::Recovered),
            1 => Some(LeaderRecoveryState::Recovering),
            _ => None,
        }
    }

    /// Returns the wire value.
    pub fn value(self) -> i8 {
        match self {
            LeaderRecoveryState::Recovered => 0,
            LeaderRecoveryState::Recovering => 1,
        }
    }
}

/// The controller's state of a partition.
///
/// Invariants: the leader is in `isr`; `isr` and `elr` are disjoint; `directories` is as long as `replicas`;
/// both epochs only grow, and the leader epoch never grows without the partition epoch. `elr` may contain a
/// replica that a reassignment has removed, which is no longer eligible because only replicas are elected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionRegistration {
    /// All replicas, in the order of the assignment: the first is the preferred leader.
    pub replicas: Replicas,
    /// The log directory of each replica.
    pub directories: Directories,
    pub isr: Replicas,
    /// The lists of a reassignment, and the eligible leader replicas.
    pub sparse: SparseReplicas,
    /// The leader, or [`NO_LEADER`].
    pub leader: i32,
    /// Whether the leader has recovered from an unclean election.
    pub leader_recovery_state: LeaderRecoveryState,
    /// Incremented by every election.
    pub leader_epoch: i32,
    /// Incremented by every change.
    pub partition_epoch: i32,
}

impl PartitionRegistration {
    /// Creates a partition led by the first member of its ISR, with both epochs 0.
    pub fn new(replicas: Replicas, directories: Directories, isr: Replicas) -> PartitionRegistration {
        assert!(!isr.is_empty(), "a new partition needs a non-empty ISR");
        assert_eq!(replicas.len(), directories.len(), "each replica must have one directory");
        PartitionRegistration {
            leader: isr[0],
            replicas,
            directories,
            isr,
            sparse: SparseReplicas::default(),
            leader_recovery_state: LeaderRecoveryState::Recovered,
            leader_epoch: 0,
            partition_epoch: 0,
        }
    }

    /// Builds a registration from its record. Returns `None` if the record is inconsistent.
    #[inline]
    pub fn from_record(record: &PartitionRecord) -> Option<PartitionRegistration> {
        Some(PartitionRegistration {
            replicas: copied(&record.replicas),
            directories: checked_directories(&record.directories, record.replicas.len())?,
            isr: copied(&record.isr),
            sparse: SparseReplicas::new(SparseLists {
                removing: &record.removing_replicas,
                adding: &record.adding_replicas,
                elr: record.eligible_leader_replicas.as_deref().unwrap_or_default(),
                last_known_elr: record.last_known_elr.as_deref().unwrap_or_default(),
            }),
            leader: record.leader,
            leader_recovery_state: LeaderRecoveryState::from_value(record.leader_recovery_state)?,
            leader_epoch: record.leader_epoch,
            partition_epoch: record.partition_epoch,
        })
    }

    /// Converts to a record. Empty ELR fields are omitted, as in Kafka.
    pub fn to_record(&self, id: TopicIdPartition) -> PartitionRecord {
        PartitionRecord {
            partition_id: id.partition,
            topic_id: id.topic_id,
            replicas: self.replicas.to_vec(),
            isr: self.isr.to_vec(),
            removing_replicas: self.removing_replicas().to_vec(),
            adding_replicas: self.adding_replicas().to_vec(),
            leader: self.leader,
            leader_recovery_state: self.leader_recovery_state.value(),
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            directories: self.directories.to_vec(),
            eligible_leader_replicas: (!self.elr().is_empty()).then(|| self.elr().to_vec()),
            last_known_elr: (!self.last_known_elr().is_empty()).then(|| self.last_known_elr().to_vec()),
        }
    }

    /// Returns the registration after a change, or `None` if the record is inconsistent with itself or with
    /// this registration.
    ///
    /// Every change bumps the partition epoch. A change that names a leader also bumps the leader epoch, even
    /// if the leader stays the same: that is how a reassignment forces a new epoch.
    pub fn merge(&self, change: &PartitionChangeRecord) -> Option<PartitionRegistration> {
        let replicas = changed(&change.replicas, &self.replicas);
        let directories = match &change.directories {
            Some(new) => checked_directories(new, replicas.len())?,
            None if self.directories.len() == replicas.len() => self.directories.clone(),
            None => return None,
        };
        let (leader, leader_epoch) = match change.leader {
            NO_LEADER_CHANGE => (self.leader, self.leader_epoch),
            leader => (leader, self.leader_epoch + 1),
        };
        let leader_recovery_state = match change.leader_recovery_state {
            LeaderRecoveryState::NO_CHANGE => self.leader_recovery_state,
            value => LeaderRecoveryState::from_value(value)?,
        };
        Some(PartitionRegistration {
            directories,
            isr: changed(&change.isr, &self.isr),
            sparse: SparseReplicas::new(SparseLists {
                removing: change.removing_replicas.as_deref().unwrap_or(self.removing_replicas()),
                adding: change.adding_replicas.as_deref().unwrap_or(self.adding_replicas()),
                elr: change.eligible_leader_replicas.as_deref().unwrap_or(self.elr()),
                last_known_elr: change.last_known_elr.as_deref().unwrap_or(self.last_known_elr()),
            }),
            replicas,
            leader,
            leader_recovery_state,
            leader_epoch,
            partition_epoch: self.partition_epoch + 1,
        })
    }

    /// Clears the eligible leader replicas for a `ClearElrRecord`. Returns true if there were any.
    pub fn clear_elr(&mut self) -> bool {
        if self.elr().is_empty() && self.last_known_elr().is_empty() {
            return false;
        }
        self.sparse =
            SparseReplicas::new(SparseLists { elr: &[], last_known_elr: &[], ..self.sparse.lists() });
        self.partition_epoch += 1;
        true
    }

    /// Returns the replicas that a reassignment is removing.
    #[inline]
    pub fn removing_replicas(&self) -> &[i32] {
        self.sparse.lists().removing
    }

    /// Returns the replicas that a reassignment is adding.
    #[inline]
    pub fn adding_replicas(&self) -> &[i32] {
        self.sparse.lists().adding
    }

    /// Returns the eligible leader replicas: they have everything below the high watermark (KIP-966).
    #[inline]
    pub fn elr(&self) -> &[i32] {
        self.sparse.lists().elr
    }

    /// Returns the last known eligible leader replicas. In Kafka 4.x that is only the last leader.
    #[inline]
    pub fn last_known_elr(&self) -> &[i32] {
        self.sparse.lists().last_known_elr
    }

    pub fn has_leader(&self) -> bool {
        self.leader != NO_LEADER
    }

    /// Returns the first replica of the assignment.
    pub fn preferred_leader(&self) -> i32 {
        self.replicas.first().copied().unwrap_or(NO_LEADER)
    }

    pub fn has_preferred_leader(&self) -> bool {
        self.leader == self.preferred_leader()
    }

    /// Returns true if a reassignment is in progress.
    pub fn is_reassigning(&self) -> bool {
        !self.removing_replicas().is_empty() || !self.adding_replicas().is_empty()
    }

    pub fn directory_of(&self, broker: i32) -> Option<Uuid> {
        let index = self.replicas.iter().position(|&r| r == broker)?;
        self.directories.get(index).copied()
    }

    /// Returns the partition's state as reported in events.
    pub fn state(&self) -> PartitionState {
        PartitionState {
            leader: self.leader,
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            replicas: self.replicas.to_vec(),
            isr: self.isr.to_vec(),
            elr: self.elr().to_vec(),
            last_known_elr: self.last_known_elr().to_vec(),
        }
    }
}

/// `Replicas::from_slice_copy` without a call of `memcpy` for the usual lengths.
#[inline(always)]
fn copied(ids: &[i32]) -> Replicas {
    match *ids {
        [] => Replicas::new(),
        [a, b, c] => Replicas::inline([a, b, c]),
        _ => Replicas::from(ids),
    }
}

fn changed(new: &Option<Vec<i32>>, old: &Replicas) -> Replicas {
    new.as_deref().map_or_else(|| old.clone(), Replicas::from)
}

/// Returns one directory per replica, or `None` if the counts differ. Partitions created before directories
/// had ids list none, and get `MIGRATING`.
#[inline]
fn checked_directories(ids: &[Uuid], replicas: usize) -> Option<Directories> {
    if ids.is_empty() {
        return Some(core::iter::repeat_n(directory::MIGRATING, replicas).collect());
    }
    (ids.len() == replicas).then(|| Directories::from(ids))
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    fn ids(ids: &[i32]) -> Replicas {
        Replicas::from(ids)
    }

    fn registration() -> PartitionRegistration {
        let dirs = (0..3).map(|i| Uuid([i + 200; 16])).collect();
        PartitionRegistration::new(ids(&[1, 2, 3]), dirs, ids(&[1, 2, 3]))
    }

    #[test]
    fn change_bumps_the_epochs() {
        let before = registration();
        let mut change = PartitionChangeRecord { isr: Some(vec![1, 2]), ..PartitionChangeRecord::default() };
        let after = before.merge(&change).unwrap();
        assert_eq!((after.leader, after.leader_epoch, after.partition_epoch), (1, 0, 1));
        assert_eq!(after.isr.as_slice(), [1, 2]);

        // Naming the same leader bumps the leader epoch.
        change.leader = 1;
        let again = after.merge(&change).unwrap();
        assert_eq!((again.leader, again.leader_epoch, again.partition_epoch), (1, 1, 2));
    }

    #[test]
    fn record_round_trip_preserves_the_registration() {
        let mut before = registration();
        let id = TopicIdPartition { topic_id: Uuid([9; 16]), partition: 4 };
        assert_eq!(before.to_record(id).eligible_leader_replicas, None);
        before.sparse = SparseReplicas::new(SparseLists {
            removing: &[1],
            adding: &[2, 3],
            elr: &[2],
            last_known_elr: &[3],
        });
        before.leader_recovery_state = LeaderRecoveryState::Recovering;
        assert_eq!(PartitionRegistration::from_record(&before.to_record(id)), Some(before));
    }

    #[test]
    fn inconsistent_records_are_rejected() {
        let mut record = registration().to_record(TopicIdPartition { topic_id: Uuid::ZERO, partition: 0 });
        record.directories.pop();
        assert_eq!(PartitionRegistration::from_record(&record), None);
        let change = PartitionChangeRecord { leader_recovery_state: 7, ..PartitionChangeRecord::default() };
        assert_eq!(registration().merge(&change), None);
        let shorter =
            PartitionChangeRecord { replicas: Some(vec![1, 2]), ..PartitionChangeRecord::default() };
        assert_eq!(registration().merge(&shorter), None);
    }

    #[test]
    fn directories_decide_whether_a_replica_is_online() {
        let (a, b) = (Uuid([150; 16]), Uuid([160; 16]));
        assert!(directory::is_online(a, &[a]) && !directory::is_online(b, &[a]));
        assert!(directory::is_online(directory::UNASSIGNED, &[a]));
        assert!(!directory::is_online(directory::LOST, &[a]));
        assert!(directory::is_online(b, &[]), "the broker registered no directories");
        assert!(directory::is_reserved(directory::MIGRATING) && !directory::is_reserved(a));
    }
}
