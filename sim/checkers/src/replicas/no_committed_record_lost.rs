//! `NoCommittedRecordLost`: every committed record is in at least one replica's log.
//!
//! This is `NoCommittedRecordLostGlobally` of Vanlightly/kafka-tlaplus
//! (kraft/kip-966/kip_966_properties.tla). It detects a loss even if no electable replica is left. The check
//! runs whenever a log becomes shorter.

use super::state::Partition;
use crate::{Checker, Observation};

/// Checks a partition after a replica's log became shorter. `cause` describes the event.
pub fn shortened(partition: &mut Partition, cause: &str) -> Option<Observation> {
    let committed = partition.committed.end;
    if committed <= partition.log_start || partition.loss_reported {
        return None;
    }
    let start = partition.start();
    if partition.replicas.values().any(|r| partition.committed.is_contained_in(r, start)) {
        return None;
    }
    partition.loss_reported = true;
    let ends: Vec<String> =
        partition.replicas.iter().map(|(n, r)| format!("broker-{n} at {}", r.log_end)).collect();
    let longest = partition.replicas.values().map(|r| r.log_end).max().unwrap_or(0);
    let text = format!(
        "Records below offset {committed} were committed. After {cause}, no replica has them all: {}.",
        if ends.is_empty() { "there is no replica left".to_owned() } else { ends.join(", ") }
    );
    Some(Observation::at(Checker::NoCommittedRecordLost, partition.first_missing(longest), text))
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;

    #[test]
    fn fires_when_no_replica_has_a_committed_record() {
        let events = vec![(1, state(1, 0, 1, &[])), (2, truncate(10, 4)), (1, truncate(10, 4))];
        assert_eq!(after(events), ["LeaderInIsr", "NoCommittedRecordLost"]);
    }

    #[test]
    fn is_silent_while_one_replica_has_the_record() {
        assert_eq!(after(vec![(1, state(1, 0, 1, &[1])), (2, truncate(10, 4))]), [""; 0]);
    }
}
