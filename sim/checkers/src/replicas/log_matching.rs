//! `LogMatching`: two batches with the same offset and leader epoch are the same batch, on all replicas.
//!
//! `LogMatchingProperty` of Vanlightly/kafka-tlaplus (kraft/kip-966/kip_966_properties.tla) compares only
//! records below both high watermarks. This check compares entire logs, as Raft does (figure 3), since
//! KIP-101 gives each record an epoch. A follower that replicates a compacted log from scratch receives
//! batches with fewer records, which are not compared.

use crate::{Checker, Observation};
use broker_core::event::BatchMark;

use super::state::Partition;

/// Checks a batch that a broker appended.
#[inline]
pub fn appended(partition: &mut Partition, node: i32, mark: &BatchMark) -> Option<Observation> {
    let known = partition.batches.record(mark, node).filter(|known| !known.matches(mark))?;
    if mark.base_offset < partition.cleaned && mark.last_offset == known.last_offset {
        return None;
    }
    Some(Observation::at(
        Checker::LogMatching,
        mark.base_offset,
        format!(
            "Offset {} of leader epoch {} is one batch on broker-{} (last offset {}, {} bytes, CRC {:08x}) and another on broker-{node} (last offset {}, {} bytes, CRC {:08x}).",
            mark.base_offset,
            mark.epoch,
            known.node,
            known.last_offset,
            known.size,
            known.crc,
            mark.last_offset,
            mark.size,
            mark.crc
        ),
    ))
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;

    #[test]
    fn fires_on_different_batches_at_the_same_offset_and_epoch() {
        assert_eq!(after(vec![(1, append(10, 12, 0, 8)), (2, append(10, 12, 0, 9))]), ["LogMatching"]);
    }

    #[test]
    fn is_silent_on_batches_of_different_epochs() {
        assert_eq!(
            after(vec![(1, append(10, 12, 0, 8)), (2, lead(1, 10, 10)), (2, append(10, 12, 1, 9))]),
            [""; 0]
        );
    }

    #[test]
    fn a_compacted_log_is_copied_with_fewer_records() {
        let events = |cleaned, last| compacted(cleaned, last);
        assert_eq!(after(events(true, 19)), [""; 0]);
        assert_eq!(after(events(true, 18)), ["LogMatching"]);
        assert!(after(events(false, 19)).contains(&"LogMatching"));
    }
}
