//! `LeaderCompleteness`: a new leader has every committed record.
//!
//! This is `LeaderCompletenessProperty` of Vanlightly/kafka-tlaplus (kraft/kip-966/kip_966_properties.tla)
//! and Raft's property of the same name. An unclean election gives up records deliberately; the checks of the
//! clients' history report that loss.

use super::state::Partition;
use crate::{Checker, Detail, Observation};

/// Checks a new leader, whose epoch has already been recorded.
pub fn became_leader(partition: &mut Partition, node: i32, epoch: i32, start: i64) -> Option<Observation> {
    if partition.unclean_epoch == Some(epoch) && start < partition.committed.end {
        partition.committed.set(&partition.replicas[&node], start);
        return None;
    }
    let newest = partition.newest().is_none_or(|(newest, _)| newest <= epoch);
    if !newest || partition.has_committed(node) {
        return None;
    }
    let (committed, missing) = (partition.committed.end, partition.first_missing(start));
    // Report this only once: from now on, this log defines what is committed.
    partition.committed.set(&partition.replicas[&node], committed.min(start));
    Some(Observation::at(Checker::LeaderCompleteness, missing, format!(
        "broker-{node} became leader in epoch {epoch} with the log end offset {start}. Records below {committed} were committed before, but it does not have them all."
    )).with(Detail::Replica(node)))
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;

    #[test]
    fn fires_on_a_leader_that_lacks_committed_records() {
        assert_eq!(
            after(vec![(2, truncate(10, 4)), (2, lead(1, 4, 4))]),
            ["LeaderCandidateCompleteness", "LeaderCompleteness"]
        );
    }

    #[test]
    fn is_silent_on_a_clean_failover() {
        let events = vec![
            (1, append(10, 12, 0, 8)),
            (1, state(2, 1, 1, &[2])),
            (2, lead(1, 10, 5)),
            (2, append(10, 19, 1, 9)),
            (2, watermark(20)),
            (1, truncate(13, 10)),
            (1, append(10, 19, 1, 9)),
        ];
        assert_eq!(after(events), [""; 0]);
    }

    #[test]
    fn is_silent_on_an_unclean_leader() {
        let events = vec![
            (1, state(1, 0, 1, &[1])),
            (2, truncate(10, 4)),
            (1, state(2, 1, 2, &[2])),
            (2, lead(1, 4, 4)),
        ];
        assert_eq!(after(events), [""; 0]);
    }

    #[test]
    fn is_silent_on_records_deleted_by_retention() {
        assert_eq!(after(vec![(1, log_start(0, 10)), (2, truncate(10, 4)), (2, lead(1, 10, 10))]), [""; 0]);
    }

    #[test]
    fn compacted_log_may_lack_some_epochs() {
        assert_eq!(after(compacted(true, 19)), [""; 0]);
        assert!(after(compacted(false, 19)).contains(&"LeaderCompleteness"));
    }
}
