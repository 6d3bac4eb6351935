//! `MetadataLogMatching`: two batches of the metadata log with the same offset and epoch are the same batch, on all nodes.
//!
//! Raft's Log Matching; `NoLogDivergence` of Vanlightly/kafka-tlaplus (kraft/kip_996/kraft_kip_996_properties.tla) and
//! `MetadataLogMatchingProperty` of its kraft/kip-966/kip_966_properties.tla.

use crate::{Checker, Detail, Observation};
use broker_core::event::BatchMark;

use crate::replicas::state;

/// The number of batches that are kept. A node that is further behind loads a snapshot.
const MAX_BATCHES: usize = 1 << 16;

/// The batches that any node has appended, each with the first node that appended it.
#[derive(Clone, Debug, Default)]
pub struct Batches(state::Batches);

impl Batches {
    /// Checks a batch that a node appended.
    pub fn appended(&mut self, node: i32, mark: &BatchMark) -> Option<Observation> {
        let Some(known) = self.0.record(mark, node) else {
            self.0.limit_to(MAX_BATCHES);
            return None;
        };
        (!known.matches(mark)).then(|| {
            Observation::at(Checker::MetadataLogMatching, mark.base_offset, format!(
                "Offset {} of epoch {} is one batch on node {} (last offset {}, CRC {:08x}) and another on node {node} (last offset {}, CRC {:08x}).",
                mark.base_offset, mark.epoch, known.node, known.last_offset, known.crc, mark.last_offset, mark.crc
            )).with(Detail::Epoch(mark.epoch))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;

    #[test]
    fn fires_on_different_batches_at_the_same_offset_and_epoch() {
        assert_eq!(violated(&[(1, append(0, 1, 5)), (2, append(0, 1, 6))]), ["MetadataLogMatching"]);
    }

    #[test]
    fn is_silent_on_logs_that_agree_or_differ_by_epoch() {
        assert_eq!(
            violated(&[
                (1, append(0, 1, 5)),
                (2, append(0, 1, 5)),
                (2, append(1, 2, 6)),
                (1, append(1, 1, 7))
            ]),
            [""; 0]
        );
    }
}
