//! `ConsistentRead`: every later leader has the records that a consumer has read, at the same offsets.
//!
//! This is `ConsistentReadProperty` of Vanlightly/kafka-tlaplus (kraft/kip-966/kip_966_properties.tla).
//! Consumers may read only below the high watermark, so it follows from `LeaderCompleteness` unless a broker
//! exposes more.

use super::state::Partition;
use crate::{Checker, Detail, Observation};

/// Checks that a consumer could read the records below `to`.
pub fn read(partition: &mut Partition, to: i64) -> Option<Observation> {
    if to <= partition.read.end {
        return None;
    }
    if to <= partition.committed.end {
        // The response may be old: the leader may since have crashed and lost its disk.
        partition.read.follow(&partition.committed, to);
        return None;
    }
    let (epoch, leader) = partition.newest()?;
    let replica = partition.replicas.get(&leader)?;
    if replica.log_end < to {
        let end = replica.log_end;
        // Report this only once.
        partition.read.set(replica, end);
        return Some(Observation::at(Checker::ConsistentRead, end, format!(
            "A consumer has read the records below offset {to}. The log of the leader, broker-{leader} in epoch {epoch}, ends at {end}."
        )).with(Detail::LastRead(to - 1)));
    }
    partition.read.set(replica, to);
    None
}

/// Checks a new leader, whose epoch has already been recorded.
pub fn became_leader(partition: &mut Partition, node: i32, epoch: i32) -> Option<Observation> {
    let newest = partition.newest().is_none_or(|(newest, _)| newest <= epoch);
    let replica = partition.replicas.get(&node)?;
    let start = partition.log_start.max(partition.cleaned.min(partition.read.end));
    if !newest || partition.read.is_contained_in(replica, start) {
        return None;
    }
    let (read, end) = (partition.read.end, replica.log_end);
    partition.read.set(replica, read.min(end));
    Some(Observation::at(Checker::ConsistentRead, end.min(read - 1), format!(
        "A consumer has read the records below offset {read}. broker-{node}, the leader in epoch {epoch}, does not have them all: its log ends at {end}."
    )).with(Detail::LastRead(read - 1)))
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;

    fn failover_after_read(reads: i64) -> Vec<&'static str> {
        let mut replicas = replay(&replicated());
        replicas.on_event(1, &append(10, 12, 0, 8));
        replicas.read(&tp(), reads);
        for (node, event) in [(1, state(2, 1, 1, &[2])), (2, lead(1, 10, 10)), (2, append(10, 14, 1, 9))] {
            replicas.on_event(node, &event);
        }
        names(&mut replicas)
    }

    #[test]
    fn committed_records_may_be_read_after_the_leader_lost_them() {
        let events = |to: i64| {
            let mut replicas = replay(&replicated());
            replicas.on_process_exit(1);
            replicas.disk_fault(1, fault(FaultKind::Stale));
            replicas.on_event(1, &opened(4, &[(0, 0)]));
            replicas.take();
            replicas.read(&tp(), to);
            names(&mut replicas)
        };
        assert_eq!(events(10), [""; 0]);
        assert_eq!(events(11), ["ConsistentRead"]);
    }

    #[test]
    fn fires_when_a_later_leader_lacks_read_records() {
        assert_eq!(failover_after_read(13), ["ConsistentRead"]);
    }

    #[test]
    fn is_silent_when_only_committed_records_were_read() {
        assert_eq!(failover_after_read(10), [""; 0]);
    }

    #[test]
    fn fires_on_a_read_that_the_leader_does_not_have() {
        let mut replicas = replay(&replicated());
        replicas.read(&tp(), 11);
        assert_eq!(names(&mut replicas), ["ConsistentRead"]);
    }
}
