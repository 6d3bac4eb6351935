//! `CommittedMetadataNeverLost`: a new quorum leader has all previously committed records, and no node
//! truncates records that it knows to be committed.
//!
//! These are `LeaderHasAllAckedValues` and `AckedValueNotLost` of Vanlightly/kafka-tlaplus
//! (kraft/kip_996/kraft_kip_996_properties.tla). `KafkaRaftClient` also treats a violation of the second as
//! fatal.

use crate::{Checker, Observation};
use wire::sorted::SortedMap;

/// The committed end of the metadata log.
#[derive(Clone, Debug, Default)]
pub struct Committed {
    end: i64,
    epoch: i32,
    /// The committed end at the close of each earlier epoch.
    earlier: SortedMap<i32, i64>,
    /// The epoch of each node's last candidacy, if no later epoch had committed by then. That excludes epochs which
    /// repeat because voters have lost their disks.
    candidates: SortedMap<i32, i32>,
    /// The high watermark that each node knows.
    known: SortedMap<i32, i64>,
}

impl Committed {
    /// Records that a node has begun to request votes.
    pub(crate) fn became_candidate(&mut self, node: i32, epoch: i32) {
        if epoch > self.epoch {
            self.candidates.insert(node, epoch);
        }
    }

    /// Checks a node that won an election with a log that ends at `start`.
    pub fn won(&mut self, node: i32, epoch: i32, start: i64) -> Option<Observation> {
        // A delayed vote can elect the leader of an epoch that is already over. That leader needs only the
        // records committed before its epoch.
        let is_late = self.candidates.remove(&node) == Some(epoch) && epoch < self.epoch;
        let before = self.earlier.range(..epoch).next_back().filter(|_| is_late);
        if start >= before.map_or(self.end, |(_, end)| *end) {
            return None;
        }
        let committed = std::mem::replace(&mut self.end, start);
        Some(Observation::at(
            Checker::CommittedMetadataNeverLost,
            start,
            format!(
                "Node {node} won epoch {epoch} with a log that ends at {start}. Metadata below offset {committed} had been committed before."
            ),
        ))
    }

    /// Records a node's new high watermark. `newest` is the newest epoch and its leader.
    pub(crate) fn advanced(&mut self, node: i32, high_watermark: i64, newest: Option<(i32, i32)>) {
        self.known.insert(node, high_watermark);
        // Only the leader of the newest epoch advances the committed end; the other nodes learn of it later.
        if let Some((epoch, leader)) = newest
            && leader == node
            && epoch >= self.epoch
            && high_watermark > self.end
        {
            if epoch > self.epoch {
                self.earlier.insert(self.epoch, self.end);
            }
            (self.end, self.epoch) = (high_watermark, epoch);
        }
    }

    /// Checks a truncation of a node's log.
    pub fn truncated(&mut self, node: i32, to: i64) -> Option<Observation> {
        let known = self.known.get_mut(&node).filter(|known| to < **known)?;
        let before = std::mem::replace(known, to);
        Some(Observation::at(
            Checker::CommittedMetadataNeverLost,
            to,
            format!(
                "Node {node} truncated its log to {to}. It knew that metadata below offset {before} was committed."
            ),
        ))
    }

    /// Forgets the high watermark of a node that has lost data.
    pub(crate) fn forget(&mut self, node: i32) {
        self.known.remove(&node);
    }
}

#[cfg(test)]
mod tests {
    use super::super::Quorum;
    use super::super::fixtures::*;
    use broker_core::event::{Event, RaftRole};

    #[test]
    fn fires_on_a_winner_that_lacks_committed_metadata() {
        assert_eq!(
            violated(&[(1, won(1, 0)), (1, committed(5)), (2, won(2, 4))]),
            ["CommittedMetadataNeverLost"]
        );
    }

    #[test]
    fn late_winner_of_earlier_epoch_needs_only_earlier_commits() {
        let violations = |start, candidacy_at| {
            let mut events = vec![(1, won(1, 0)), (1, committed(5)), (2, won(3, 5)), (2, committed(9))];
            events.insert(
                candidacy_at,
                (3, Event::RaftRoleChanged { role: RaftRole::Candidate, epoch: 2, leader: None }),
            );
            let mut quorum = Quorum::default();
            events.iter().for_each(|(node, event)| quorum.on_event(*node, event));
            quorum.power_lost(7);
            quorum.on_event(3, &won(2, start));
            quorum.take().len()
        };
        assert_eq!(violations(5, 2), 0);
        assert_eq!(violations(4, 2), 1);
        assert_eq!(
            violations(5, 4),
            1,
            "an epoch that begins after a later one has committed is a repeated one"
        );
    }

    #[test]
    fn fires_on_truncation_below_the_known_high_watermark() {
        let truncation = |to| Event::MetadataTruncated { from: 9, to };
        assert_eq!(violated(&[(2, committed(5)), (2, truncation(4))]), ["CommittedMetadataNeverLost"]);
        assert_eq!(violated(&[(2, committed(5)), (2, truncation(5))]), [""; 0]);
    }

    #[test]
    fn power_loss_may_drop_committed_records_that_only_others_flushed() {
        let mut quorum = Quorum::default();
        quorum.on_event(2, &committed(5));
        quorum.power_lost(2);
        quorum.on_event(2, &Event::MetadataTruncated { from: 5, to: 4 });
        assert!(quorum.take().is_empty());
        quorum.on_event(1, &committed(6));
        quorum.on_event(1, &Event::MetadataTruncated { from: 6, to: 4 });
        assert_eq!(quorum.take().len(), 1, "node 1 did not lose power");
    }

    #[test]
    fn is_silent_on_a_winner_with_all_committed_records() {
        let events =
            [(1, won(1, 0)), (1, append(0, 1, 5)), (2, append(0, 1, 5)), (1, committed(1)), (2, won(2, 1))];
        assert_eq!(violated(&events), [""; 0]);
    }
}
