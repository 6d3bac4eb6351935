//! `ContiguousSequences` and `NoZombieWrites`: in a leader's log, each batch of a producer continues its
//! previous one, and no producer writes with a fenced epoch.
//!
//! Under KIP-98 and KIP-890, the first sequence of a batch is one more than the last sequence of the previous
//! batch in that producer epoch, which rules out duplicates and gaps. A new epoch starts at 0, and a
//! producer's epoch never decreases; a transaction marker may bump it. A leader rebuilds this state from its
//! log when it opens it, so these checks reveal producer state that was not recovered
//! (`ProducerStateManager`).

use std::collections::VecDeque;
use std::ops::Range;

use broker_core::event::BatchMark;
use wire::batch::increment_sequence;

use crate::{Checker, Detail, Observation};

/// The number of batches kept for each producer. If a new leader lacks all of them, the producer's next batch
/// is not checked.
const KEPT_BATCHES: usize = 6;

#[derive(Clone, Copy, Debug)]
struct ProducerBatch {
    last_offset: i64,
    epoch: i16,
    /// -1 for a marker or for a group's offsets.
    last_sequence: i32,
}

/// The producers in the log of a partition's newest leader, by id.
#[derive(Clone, Debug, Default)]
pub struct Producers {
    known: Vec<(i64, VecDeque<ProducerBatch>)>,
    /// Index of the producer that wrote last, which is likely to write again.
    recent: usize,
    /// The known end offset of that log.
    end: i64,
}

impl Producers {
    /// Checks a batch that the newest leader appended.
    pub fn appended(&mut self, node: i32, mark: &BatchMark) -> Option<Observation> {
        self.end = mark.last_offset + 1;
        if mark.producer_id < 0 {
            return None;
        }
        let records = (mark.last_offset - mark.base_offset) as i32;
        let last_sequence = if mark.sequence < 0 { -1 } else { increment_sequence(mark.sequence, records) };
        let written =
            ProducerBatch { last_offset: mark.last_offset, epoch: mark.producer_epoch, last_sequence };
        let before = self.batches_of(mark.producer_id);
        let observation = before.back().and_then(|last| check_batch(before, last, node, mark));
        if before.len() == KEPT_BATCHES {
            before.pop_front();
        }
        before.push_back(written);
        observation
    }

    fn batches_of(&mut self, id: i64) -> &mut VecDeque<ProducerBatch> {
        if self.known.get(self.recent).is_none_or(|(known, _)| *known != id) {
            self.recent = match self.known.binary_search_by_key(&id, |(known, _)| *known) {
                Ok(at) => at,
                Err(at) => {
                    self.known.insert(at, (id, VecDeque::new()));
                    at
                }
            };
        }
        &mut self.known[self.recent].1
    }

    /// Switches to a new leader, which has had the records at `offsets`. `same` is true if its log matches the previous
    /// leader's below their end, as far as is known.
    pub fn follow(&mut self, offsets: Range<i64>, same: bool) {
        let end = offsets.end;
        if !same || self.end < end {
            self.known.clear();
        }
        self.end = end;
        for (_, written) in &mut self.known {
            while written.back().is_some_and(|last| last.last_offset >= end) {
                written.pop_back();
            }
        }
        // Producer state is not replicated, so a replica knows only the producers whose batches it has copied.
        self.known
            .retain(|(_, written)| written.back().is_some_and(|last| last.last_offset >= offsets.start));
    }
}

fn check_batch(
    before: &VecDeque<ProducerBatch>,
    last: &ProducerBatch,
    node: i32,
    mark: &BatchMark,
) -> Option<Observation> {
    let (id, epoch, offset) = (mark.producer_id, mark.producer_epoch, mark.base_offset);
    let detail = || Detail::Batch { broker: node, producer_id: id, previous: last.last_offset };
    if epoch < last.epoch {
        let text = format!(
            "broker-{node} appended offset {offset} of producer {id} with epoch {epoch}. The producer had been fenced: offset {} has its epoch {}.",
            last.last_offset, last.epoch
        );
        return Some(Observation::at(Checker::NoZombieWrites, offset, text).with(detail()));
    }
    if mark.sequence < 0 {
        return None;
    }
    let expected = match before.iter().rev().find(|w| w.epoch == epoch && w.last_sequence >= 0) {
        Some(same) => increment_sequence(same.last_sequence, 1),
        None if epoch > last.epoch && last.last_sequence >= 0 => 0,
        // Only markers remain in the window, so the previous sequence is unknown.
        None => return None,
    };
    (mark.sequence != expected).then(|| {
        let text = format!(
            "broker-{node} appended offset {offset} of producer {id}, epoch {epoch}, with sequence {}. After the records before it, sequence {expected} had to follow.",
            mark.sequence
        );
        Observation::at(Checker::ContiguousSequences, offset, text).with(detail())
    })
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;

    #[test]
    fn fires_on_a_gap_and_on_a_repeated_batch() {
        let first = (1, produce(10, 12, 7, 0, 0));
        for (sequence, observation) in [(3, false), (0, true), (4, true), (2, true)] {
            let found = after(vec![first.clone(), (1, produce(13, 13, 7, 0, sequence))]);
            assert_eq!(found, if observation { vec!["ContiguousSequences"] } else { vec![] }, "{sequence}");
        }
    }

    #[test]
    fn new_epoch_starts_at_0_and_new_producer_at_any_sequence() {
        let first = (1, produce(10, 12, 7, 0, 0));
        for (producer, epoch, sequence, observation) in [(7, 1, 0, false), (7, 1, 3, true), (8, 0, 41, false)]
        {
            let found = after(vec![first.clone(), (1, produce(13, 13, producer, epoch, sequence))]);
            assert_eq!(
                found,
                if observation { vec!["ContiguousSequences"] } else { vec![] },
                "{producer} {epoch}"
            );
        }
    }

    #[test]
    fn fires_on_a_write_after_the_fencing_marker() {
        let events = |epoch, sequence| {
            vec![
                (1, produce(10, 12, 7, 0, 0)),
                (1, produce(13, 13, 7, 1, -1)),
                (1, produce(14, 14, 7, epoch, sequence)),
            ]
        };
        assert_eq!(after(events(0, 3)), ["NoZombieWrites"]);
        assert_eq!(after(events(1, 0)), [""; 0]);
    }

    /// The first leader appends two batches; the second leader has only one of them, and leads from offset
    /// 13.
    fn second_leader(more: Vec<(i32, broker_core::event::Event)>) -> Vec<&'static str> {
        let mut events = vec![
            (1, produce(10, 12, 7, 0, 0)),
            (2, as_follower(produce(10, 12, 7, 0, 0))),
            (1, produce(13, 13, 7, 0, 3)),
            (1, state(2, 1, 1, &[2])),
            (2, lead(1, 13, 10)),
        ];
        events.extend(more);
        after(events)
    }

    #[test]
    fn batch_missing_only_on_an_intermediate_leader_is_not_a_gap() {
        // The second leader writes nothing, and the leader after it still has the last batch.
        let first_again =
            vec![(1, state(1, 2, 2, &[1])), (1, lead(2, 14, 10)), (1, produce(14, 14, 7, 0, 4))];
        assert!(!second_leader(first_again).contains(&"ContiguousSequences"));
    }

    #[test]
    fn new_leader_continues_from_its_own_log_end() {
        let continues = |sequence| second_leader(vec![(2, produce(13, 13, 7, 0, sequence))]);
        assert!(!continues(3).contains(&"ContiguousSequences"));
        assert!(continues(4).contains(&"ContiguousSequences"));
    }
}
