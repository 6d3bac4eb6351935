//! `LeaderCandidateCompleteness`: every member of the ISR and the ELR has every committed record.
//!
//! This is `LeaderCandidateCompletenessProperty` of Vanlightly/kafka-tlaplus
//! (kraft/kip-966/kip_966_properties.tla), for KIP-966. As in that model, a member whose disk lost data is
//! not checked until the controller has registered it again and removed it from both sets.

use super::Nodes;
use super::replication_quorum_superset::candidates;
use super::state::Partition;
use crate::{Checker, Detail, Observation};

/// Checks all candidates after a change of the ISR or the ELR.
pub fn changed(partition: &Partition, nodes: &Nodes) -> Option<Observation> {
    let state = partition.state.as_ref()?;
    if partition.unclean_epoch == Some(state.leader_epoch) {
        return None;
    }
    candidates(state).find_map(|member| lacks(partition, nodes, member))
}

/// Checks a candidate whose log became shorter, or whose broker registered again after its disk lost data.
pub fn shortened(partition: &Partition, nodes: &Nodes, node: i32) -> Option<Observation> {
    let state = partition.state.as_ref()?;
    if !candidates(state).any(|candidate| candidate == node)
        || partition.unclean_epoch.is_some_and(|epoch| epoch >= state.leader_epoch)
    {
        return None;
    }
    lacks(partition, nodes, node)
}

/// Checks the ELR after the high watermark advanced. `StrongIsr` covers the ISR.
pub fn committed(partition: &Partition, nodes: &Nodes) -> Option<Observation> {
    let state = partition.state.as_ref()?;
    candidates(state).skip(state.isr.len()).find_map(|member| lacks(partition, nodes, member))
}

fn lacks(partition: &Partition, nodes: &Nodes, node: i32) -> Option<Observation> {
    if partition.has_committed(node) || !nodes.is_trusted(node) {
        return None;
    }
    let state = partition.state.as_ref()?;
    let set = if state.isr.contains(&node) { "the ISR" } else { "the ELR" };
    let (committed, end) = (partition.committed.end, partition.replicas.get(&node).map_or(0, |r| r.log_end));
    Some(Observation::at(Checker::LeaderCandidateCompleteness, partition.first_missing(end), format!(
        "broker-{node} is in {set} and may be elected. Its log ends at {end}; records below {committed} were committed, but it does not have them all."
    )).with(Detail::Replica(node)))
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;

    #[test]
    fn fires_on_a_replica_added_to_the_isr_too_early() {
        let events = |log_end: i64| {
            vec![
                (1, state(1, 0, 1, &[1])),
                (1, append(10, 14, 0, 8)),
                (1, append(15, 19, 0, 9)),
                (1, watermark(20)),
                (2, append(10, 14, 0, 8)),
                (2, append(log_end - 5, log_end - 1, 0, if log_end == 20 { 9 } else { 8 })),
                (1, state(1, 0, 2, &[1, 2])),
            ]
        };
        assert_eq!(after(events(15)), ["LeaderCandidateCompleteness"]);
        assert_eq!(after(events(20)), [""; 0]);
    }

    #[test]
    fn fires_on_an_elr_member_that_lacks_committed_records() {
        let elr = |more: Vec<_>| {
            let mut events = vec![(1, with_elr(1, 0, 1, &[1], &[2]))];
            events.extend(more);
            after(events)
        };
        assert_eq!(elr(vec![(1, append(10, 12, 0, 8)), (1, watermark(13))]), ["LeaderCandidateCompleteness"]);
        assert_eq!(elr(vec![(1, append(10, 12, 0, 8))]), [""; 0]);
    }

    #[test]
    fn readded_replica_keeps_its_log_unless_it_opens_a_new_one() {
        let events = |deleted: bool| {
            let mut events = vec![
                (1, with_replicas(&[1], state(1, 0, 1, &[1]))),
                (1, with_replicas(&[1, 2], state(1, 0, 2, &[1]))),
            ];
            events.extend(deleted.then(|| (2, opened(0, &[]))));
            events.push((1, state(1, 0, 3, &[1, 2])));
            after(events)
        };
        assert_eq!(events(false), [""; 0]);
        assert_eq!(events(true), ["LeaderCandidateCompleteness"]);
    }

    #[test]
    fn replica_after_power_loss_is_not_checked_before_registration() {
        let events = |registered: bool| {
            let mut replicas = replay(&replicated());
            replicas.on_process_exit(2);
            replicas.disk_fault(2, fault(FaultKind::PowerLoss));
            replicas.on_event(2, &opened(4, &[(0, 0)]));
            if registered {
                replicas.on_event(1, &broker_registered(2));
            }
            replicas.on_event(1, &state(1, 0, 1, &[1, 2]));
            names(&mut replicas)
        };
        assert_eq!(events(false), [""; 0]);
        assert_eq!(events(true), ["LeaderCandidateCompleteness"]);
    }

    #[test]
    fn fires_when_a_damaged_replica_stays_a_member_after_registration() {
        let events = |kept: bool| {
            let mut replicas = replay(&replicated());
            replicas.on_process_exit(2);
            replicas.disk_fault(2, fault(FaultKind::PowerLoss));
            replicas.on_event(2, &opened(4, &[(0, 0)]));
            // The registration and the resulting partition changes are committed together.
            replicas.on_event(1, &broker_registered(2));
            if !kept {
                replicas.on_event(1, &state(1, 0, 9, &[1]));
            }
            replicas.compare(|_, _| None);
            names(&mut replicas)
        };
        assert_eq!(events(false), [""; 0]);
        assert_eq!(events(true), ["LeaderCandidateCompleteness"]);
    }
}
