//! `StrongIsr`: every member of a leader's ISR has all records below the leader's high watermark.
//!
//! This is `StrongIsr` of hachikuji/kafka-specification (KafkaReplication.tla). The ISR is the one that the
//! controller committed, so a deposed leader is not checked. Neither is a member whose disk lost data and
//! that has not registered again: its registration removes it from the ISR (KIP-966).

use super::Nodes;
use super::state::Partition;
use crate::{Checker, Detail, Observation};

/// Checks a leader's new high watermark.
pub(crate) fn advanced(
    partition: &Partition,
    nodes: &Nodes,
    leader: i32,
    high_watermark: i64,
) -> Option<Observation> {
    let state = partition.state.as_ref()?;
    let leader_epoch = partition.replicas.get(&leader)?.leader_epoch?;
    if state.leader != leader || state.leader_epoch != leader_epoch {
        return None;
    }
    let lacks = |member: &&i32| {
        partition.replicas.get(member).is_none_or(|r| r.log_end < high_watermark)
            && nodes.is_trusted(**member)
    };
    let behind = state.isr.iter().find(lacks)?;
    let end = partition.replicas.get(behind).map_or(0, |r| r.log_end);
    Some(Observation::at(Checker::StrongIsr, end.min(high_watermark - 1), format!(
        "The leader broker-{leader} moved its high watermark to {high_watermark}. broker-{behind} is in the ISR, but its log ends at {end}."
    )).with(Detail::Replica(*behind)))
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;

    #[test]
    fn fires_on_a_high_watermark_beyond_a_members_log_end() {
        assert_eq!(after(vec![(1, append(10, 12, 0, 8)), (1, watermark(13))]), ["StrongIsr"]);
    }

    #[test]
    fn is_silent_once_the_member_has_left_or_caught_up() {
        let followed = vec![(1, append(10, 12, 0, 8)), (2, append(10, 12, 0, 8)), (1, watermark(13))];
        assert_eq!(after(followed), [""; 0]);
        let left = vec![(1, append(10, 12, 0, 8)), (1, state(1, 0, 1, &[1])), (1, watermark(13))];
        assert_eq!(after(left), [""; 0]);
    }
}
