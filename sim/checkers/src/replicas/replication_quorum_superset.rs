//! `ReplicationQuorumSuperset`: a leader's maximal ISR, which it needs for every commit, contains all
//! electable replicas: the controller's ISR and ELR.
//!
//! This is `ReplicationQuorumSupersetProperty` of Vanlightly/kafka-tlaplus
//! (kraft/kip-966/kip_966_properties.tla), for KIP-497 and KIP-966. It applies to a leader whose leader epoch
//! matches the controller's, and its second half only if the ISR has `min.insync.replicas` members. The check
//! runs when the controller's or the leader's view changes.

use crate::{Checker, Observation};
use broker_core::event::PartitionState;

/// A leader's own view of its ISR.
#[derive(Clone, Debug, Default)]
pub struct LeaderIsr {
    pub leader_epoch: i32,
    /// The committed ISR, as far as the leader knows.
    pub committed: Vec<i32>,
    /// The ISR including the replicas that are about to join.
    pub maximal: Vec<i32>,
    /// True if an ISR change is in flight.
    pub pending: bool,
    /// `min.insync.replicas`, capped at the number of replicas.
    pub min_isr: usize,
}

/// Returns the electable brokers: the ISR, and the members of the ELR that are replicas. The ELR can contain
/// others, because Kafka caps `min.insync.replicas` at the number of replicas of partition 0
/// (`getTopicEffectiveMinIsr`): if a reassignment leaves another partition with fewer, the removed replicas
/// stay in its ELR.
pub fn candidates(state: &PartitionState) -> impl Iterator<Item = i32> {
    let elr = state.elr.iter().filter(|id| state.replicas.contains(id));
    state.isr.iter().chain(elr).copied()
}

/// Compares the controller's state with the leader's view.
pub fn compare(state: &PartitionState, leader: &LeaderIsr) -> Option<Observation> {
    if state.leader_epoch != leader.leader_epoch {
        return None;
    }
    if !leader.pending && leader.maximal.len() != leader.committed.len() {
        return Some(Observation::new(
            Checker::ReplicationQuorumSuperset,
            format!(
                "broker-{} is not waiting for a change of the ISR {:?}, but it counts {:?} as in sync.",
                state.leader, leader.committed, leader.maximal
            ),
        ));
    }
    if leader.committed.len() < leader.min_isr {
        return None;
    }
    let missing = candidates(state).find(|id| !leader.maximal.contains(id))?;
    Some(Observation::new(
        Checker::ReplicationQuorumSuperset,
        format!(
            "The leader broker-{} would commit without broker-{missing}: it counts {:?} as in sync in leader epoch {}. The controller might elect broker-{missing}: its ISR is {:?}, its ELR {:?}.",
            state.leader, leader.maximal, leader.leader_epoch, state.isr, state.elr
        ),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(isr: &[i32], elr: &[i32]) -> PartitionState {
        PartitionState {
            leader: 1,
            leader_epoch: 3,
            partition_epoch: 4,
            replicas: vec![1, 2, 3],
            isr: isr.to_vec(),
            elr: elr.to_vec(),
            last_known_elr: vec![],
        }
    }

    fn leader(committed: &[i32], maximal: &[i32], min_isr: usize) -> LeaderIsr {
        let pending = committed.len() != maximal.len();
        LeaderIsr {
            leader_epoch: 3,
            committed: committed.to_vec(),
            maximal: maximal.to_vec(),
            pending,
            min_isr,
        }
    }

    #[test]
    fn fires_on_a_maximal_isr_without_a_candidate() {
        assert!(compare(&state(&[1, 2, 3], &[]), &leader(&[1, 2], &[1, 2], 2)).is_some());
        assert!(compare(&state(&[1, 2], &[3]), &leader(&[1, 2], &[1, 2], 2)).is_some());
        let idle = LeaderIsr { pending: false, ..leader(&[1, 2], &[1, 2, 3], 2) };
        assert!(compare(&state(&[1, 2], &[]), &idle).is_some());
    }

    #[test]
    fn is_silent_on_a_larger_isr_a_deposed_leader_or_below_min_isr() {
        assert_eq!(compare(&state(&[1, 2, 3], &[]), &leader(&[1, 2], &[1, 2, 3], 2)), None);
        assert_eq!(compare(&state(&[1], &[2]), &leader(&[1], &[1], 2)), None);
        assert_eq!(
            compare(&state(&[1, 2], &[4]), &leader(&[1, 2], &[1, 2], 2)),
            None,
            "broker 4 is not a replica"
        );
        let old = LeaderIsr { leader_epoch: 2, ..leader(&[1, 2], &[1, 2], 2) };
        assert_eq!(compare(&state(&[3], &[]), &old), None);
    }
}
