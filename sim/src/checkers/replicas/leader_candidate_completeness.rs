//! `LeaderCandidateCompleteness`: every member of the ISR and the ELR has every committed record.
//!
//! This is `LeaderCandidateCompletenessProperty` of Vanlightly/kafka-tlaplus
//! (kraft/kip-966/kip_966_properties.tla), for KIP-966. As in that model, a member whose disk lost data is
//! not checked until the controller has registered it again and removed it from both sets.

use super::Nodes;
use super::replication_quorum_superset::candidates;
use super::state::Partition;
use crate::checkers::{Checker, Detail, Seen};

/// Checks all candidates after a change of the ISR or the ELR.
pub fn changed(partition: &Partition, nodes: &Nodes) -> Option<Seen> {
    let state = partition.state.as_ref()?;
    if partition.unclean_epoch == Some(state.leader_epoch) {
        return None;
    }
    candidates(state).find_map(|member| lacks(partition, nodes, member))
}

/// Checks a candidate whose log became shorter, or whose broker registered again after its disk lost data.
pub fn shortened(partition: &Partition, nodes: &Nodes, node: i32) -> Option<Seen> {
    let state = partition.state.as_ref()?;
    if !candidates(state).any(|candidate| candidate == node)
        || partition.unclean_epoch.is_some_and(|epoch| epoch >= state.leader_epoch)
    {
        return None;
    }
    lacks(partition, nodes, node)
}

/// Checks the ELR after the high watermark advanced. `StrongIsr` covers the ISR.
pub fn committed(partition: &Partition, nodes: &Nodes) -> Option<Seen> {
    let state = partition.state.as_ref()?;
    candidates(state).skip(state.isr.len()).find_map(|member| lacks(partition, nodes, member))
}

fn lacks(partition: &Partition, nodes: &Nodes, node: i32) -> Option<Seen> {
    if partition.has_committed(node) || !nodes.is_proven(node) {
        return None;
    }
    let state = partition.state.as_ref()?;
    let of = if state.isr.contains(&node) { "the ISR" } else { "the ELR" };
    let (committed, end) = (partition.committed.end, partition.replicas.get(&node).map_or(0, |r| r.log_end));
    Some(Checker::LeaderCandidateCompleteness.saw_at(partition.first_missing(end), format!(
        "broker-{node} is in {of} and may be elected. Its log ends at {end}; records below {committed} were committed, but it does not have them all."
    )).with(Detail::Replica(node)))
}

#[cfg(test)]
mod tests {
    use super::super::by_hand::*;

    #[test]
    fn fires_on_a_member_that_is_taken_in_too_early() {
        let story = |log_end: i64| {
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
        assert_eq!(after(story(15)), ["LeaderCandidateCompleteness"]);
        assert_eq!(after(story(20)), [""; 0]);
    }

    #[test]
    fn fires_on_a_member_of_the_elr_that_lacks_something() {
        let elr = |more: Vec<_>| {
            let mut story = vec![(1, with_elr(1, 0, 1, &[1], &[2]))];
            story.extend(more);
            after(story)
        };
        assert_eq!(elr(vec![(1, append(10, 12, 0, 8)), (1, watermark(13))]), ["LeaderCandidateCompleteness"]);
        assert_eq!(elr(vec![(1, append(10, 12, 0, 8))]), [""; 0]);
    }

    #[test]
    fn who_was_taken_away_and_came_back_has_its_log_unless_it_opens_another() {
        let story = |deleted: bool| {
            let mut story = vec![
                (1, of_replicas(&[1], state(1, 0, 1, &[1]))),
                (1, of_replicas(&[1, 2], state(1, 0, 2, &[1]))),
            ];
            story.extend(deleted.then(|| (2, opened(0, &[]))));
            story.push((1, state(1, 0, 3, &[1, 2])));
            after(story)
        };
        assert_eq!(story(false), [""; 0]);
        assert_eq!(story(true), ["LeaderCandidateCompleteness"]);
    }

    #[test]
    fn who_lost_something_with_the_power_does_not_count_before_it_is_registered() {
        let story = |registered: bool| {
            let mut replicas = told(&replicated());
            replicas.process_gone(2);
            replicas.disk_fault(2, fault(FaultKind::PowerLoss));
            replicas.hear(2, &opened(4, &[(0, 0)]));
            if registered {
                replicas.hear(1, &broker_registered(2));
            }
            replicas.hear(1, &state(1, 0, 1, &[1, 2]));
            names(&mut replicas)
        };
        assert_eq!(story(false), [""; 0]);
        assert_eq!(story(true), ["LeaderCandidateCompleteness"]);
    }

    #[test]
    fn fires_when_it_is_registered_and_stays_a_member() {
        let story = |kept: bool| {
            let mut replicas = told(&replicated());
            replicas.process_gone(2);
            replicas.disk_fault(2, fault(FaultKind::PowerLoss));
            replicas.hear(2, &opened(4, &[(0, 0)]));
            // The registration and the resulting partition changes are committed together.
            replicas.hear(1, &broker_registered(2));
            if !kept {
                replicas.hear(1, &state(1, 0, 9, &[1]));
            }
            replicas.compare(|_, _| None);
            names(&mut replicas)
        };
        assert_eq!(story(false), [""; 0]);
        assert_eq!(story(true), ["LeaderCandidateCompleteness"]);
    }
}
