//! `MonotonicEpoch`: leader epochs and partition epochs never decrease, in the controller's state and within
//! a log.
//!
//! Kip101.tla, Kip279.tla and Kip320.tla of hachikuji/kafka-specification assume "monotonically increasing
//! leader epochs". Within a log, this is rule 2 of Kafka's `LeaderEpochFileCache`.

use crate::{Checker, Observation};
use broker_core::event::{BatchMark, PartitionState};

use super::state::Replica;

/// Checks two successive committed states. The last change of a previous controller may be reported twice: by
/// the new controller, and by the old one when it learns of the commit.
pub fn changed(before: &PartitionState, after: &PartitionState) -> Option<Observation> {
    if before == after {
        return None;
    }
    if after.leader_epoch < before.leader_epoch {
        return Some(Observation::new(
            Checker::MonotonicEpoch,
            format!("The leader epoch went back from {} to {}.", before.leader_epoch, after.leader_epoch),
        ));
    }
    (after.partition_epoch <= before.partition_epoch).then(|| {
        Observation::new(
            Checker::MonotonicEpoch,
            format!("The partition epoch went from {} to {}.", before.partition_epoch, after.partition_epoch),
        )
    })
}

/// Checks a batch before it is added to the replica.
pub fn appended(replica: &Replica, node: i32, mark: &BatchMark) -> Option<Observation> {
    let (last, _) = replica.epochs.last().filter(|(last, _)| *last > mark.epoch)?;
    Some(Observation::at(
        Checker::MonotonicEpoch,
        mark.base_offset,
        format!(
            "broker-{node} appended offset {} with leader epoch {} after records of epoch {last}.",
            mark.base_offset, mark.epoch
        ),
    ))
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;

    #[test]
    fn fires_on_decreasing_epochs() {
        assert_eq!(after(vec![(1, state(1, 3, 1, &[1])), (1, state(1, 2, 2, &[1]))]), ["MonotonicEpoch"]);
        assert_eq!(after(vec![(1, state(1, 3, 2, &[1])), (1, state(1, 3, 2, &[1, 2]))]), ["MonotonicEpoch"]);
        assert_eq!(after(vec![(1, append(10, 12, 3, 8)), (1, append(13, 14, 2, 8))]), ["MonotonicEpoch"]);
    }

    #[test]
    fn is_silent_on_increasing_epochs() {
        let events = vec![
            (1, state(1, 3, 1, &[1])),
            (1, state(1, 3, 2, &[1])),
            (1, append(10, 12, 2, 8)),
            (1, append(13, 14, 3, 8)),
        ];
        assert_eq!(after(events), [""; 0]);
    }
}
