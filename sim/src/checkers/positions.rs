//! Where each client is in each partition: `poll-skip`, `nonmonotonic-poll`, `int-poll-skip`, `int-nonmonotonic-poll` and
//! `nonmonotonic-send`, found while clients tell what they do.
//!
//! The names are those of Jepsen's Kafka workload. It looks at a whole history and knows an order of values; here the
//! offsets themselves are compared as they come, so that a client and a partition cost one number, however long they go
//! on. A gap in the offsets of a consumer is no anomaly by itself: markers, aborted and compacted records take offsets
//! too. [`History`] says whether something that was to be read lies in it.
//!
//! A position that the client set itself (a committed offset, the start, a reset) is a new beginning. So a consumer that
//! gets its partition back from its group and begins where the last commit was does nothing wrong; nor does a program
//! that aborts its transaction and consumes the same again.

use std::collections::BTreeMap;

use client::{Made, PolledRecord};
use wire::drive::Instant;

use super::history::{History, Message, PartitionIndex};
use super::{Breach, Cause, Checker, Detail};

/// A client and a partition.
type Place = (usize, PartitionIndex);

/// How far a consumer is.
#[derive(Clone, Copy, Debug)]
struct Position {
    /// The last offset that it got.
    last: i64,
    /// The last offset that it got outside of the transaction that is open.
    kept: Option<i64>,
}

/// The clients' positions.
#[derive(Clone, Debug, Default)]
pub struct Positions {
    polled: BTreeMap<Place, Position>,
    /// By producer and partition: the acknowledged message with the highest number, and its offset.
    sent: BTreeMap<Place, (Made, i64)>,
    breaches: Vec<Breach>,
}

impl Positions {
    /// A consumer got records of a partition. `matters` says whether an offset that it did not get holds something that it
    /// should have got.
    pub fn polled(
        &mut self,
        client: usize,
        at: PartitionIndex,
        records: &[PolledRecord],
        history: &History,
        matters: impl Fn(i64) -> bool,
    ) {
        let (Some(first), Some(end)) = (records.first(), records.last()) else { return };
        let position =
            self.polled.entry((client, at)).or_insert(Position { last: first.offset - 1, kept: None });
        let last = std::mem::replace(&mut position.last, end.offset);
        if first.offset != last + 1 {
            self.follows(
                (Checker::PollSkip, Checker::NonmonotonicPoll),
                (client, at),
                last,
                first.offset,
                history,
                &matters,
            );
        }
        for pair in records.windows(2).filter(|pair| pair[1].offset != pair[0].offset + 1) {
            let (one, next) = (pair[0].offset, pair[1].offset);
            self.follows(
                (Checker::IntPollSkip, Checker::IntNonmonotonicPoll),
                (client, at),
                one,
                next,
                history,
                &matters,
            );
        }
    }

    /// The record at `last` was not followed by the next offset: it must be the next one that is there.
    #[inline(never)]
    fn follows(
        &mut self,
        (skip, backward): (Checker, Checker),
        (client, at): Place,
        last: i64,
        next: i64,
        history: &History,
        matters: &impl Fn(i64) -> bool,
    ) {
        let (topic, partition) = history.name(at);
        let seen = if next <= last {
            let text = format!("A consumer of {topic}-{partition} got offset {last}, and then {next} again.");
            backward.saw_at(next, text)
        } else {
            let Some(skipped) = history.holds_between(at, last + 1, next, matters) else { return };
            let text = format!(
                "A consumer of {topic}-{partition} got offset {last}, and then {next}. Offset {skipped} holds a message that it never got."
            );
            skip.saw_at(skipped, text)
        };
        self.breaches.push(seen.with(Detail::Poll { client, last, next }).on_partition(&topic, partition));
    }

    /// A consumer's position was set: what it gets next need not follow what it got.
    pub fn set(&mut self, client: usize, at: PartitionIndex) {
        self.polled.remove(&(client, at));
    }

    /// A client's process is gone, and the next one begins anew.
    pub fn gone(&mut self, client: usize) {
        self.polled.retain(|(known, _), _| *known != client);
    }

    /// A program's transaction ended. What it consumed in one that was not committed it consumes again.
    pub fn transaction_ended(&mut self, client: usize, committed: bool) {
        self.polled.retain(|(known, _), position| {
            if *known != client {
                return true;
            }
            match (committed, position.kept) {
                (true, _) => position.kept = Some(position.last),
                (false, Some(kept)) => position.last = kept,
                (false, None) => return false,
            }
            true
        });
    }

    /// Checks a batch that was acknowledged from `base` on. `producer` is the index that messages carry.
    pub fn acked(&mut self, producer: u32, at: PartitionIndex, base: i64, batch: &[Made], history: &History) {
        let (Some(first), Some(end)) = (batch.first(), batch.last()) else { return };
        if base < 0 {
            return;
        }
        let (first, last) = (first.number, (*end, base + batch.len() as i64 - 1));
        let Some(known) = self.sent.get_mut(&(producer as usize, at)) else {
            self.sent.insert((producer as usize, at), last);
            return;
        };
        let (number, offset) = (known.0.number, known.1);
        if end.number > number {
            *known = last;
        }
        if (first > number) == (base > offset) {
            return;
        }
        let (topic, partition) = history.name(at);
        let text = format!(
            "A producer's message {first} is at offset {base} of {topic}-{partition}, and its message {number} at offset {offset}: they are not in the order in which it sent them."
        );
        let message = |number: u64| Message { client: producer, number: number as u32 };
        let detail = Detail::Order { message: message(first), other: (message(number), offset) };
        let breach =
            Checker::NonmonotonicSend.saw_at(base, text).with(detail).on_partition(&topic, partition);
        // An offset that is given again was another message's before: its log was cut. Where offsets go on, later messages
        // were appended first.
        let cause = if base > offset { Cause::Overtaken } else { Cause::Unknown };
        self.breaches.push(Breach { cause, ..breach });
    }

    /// Returns the creation time of the last message that was acknowledged to a producer in a partition.
    pub fn last_acked(&self, producer: u32, at: PartitionIndex) -> Option<Instant> {
        self.sent.get(&(producer as usize, at)).map(|(made, _)| made.at)
    }

    /// A topic was deleted: its partitions begin anew if there is another one of its name.
    pub fn topic_deleted(&mut self, topic: &str, history: &History) {
        self.polled.retain(|(_, at), _| history.name(*at).0 != topic);
        self.sent.retain(|(_, at), _| history.name(*at).0 != topic);
    }

    /// Whether something was found since the last [`Positions::take`].
    pub fn is_broken(&self) -> bool {
        !self.breaches.is_empty()
    }

    /// What was found since the last call.
    pub fn take(&mut self) -> Vec<Breach> {
        std::mem::take(&mut self.breaches)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use client::MessageId;

    fn records(offsets: &[i64]) -> Vec<PolledRecord> {
        let message = MessageId { client: 0, number: 0 };
        offsets.iter().map(|&offset| PolledRecord { offset, message }).collect()
    }

    /// A partition with messages at the offsets 0 to 9, but for 5.
    fn partition() -> (History, PartitionIndex) {
        let mut history = History::default();
        let at = history.partition("t", 0);
        for number in (0..10).filter(|n| *n != 5) {
            history.acked(at, i64::from(number), 0, [number].into_iter());
        }
        (history, at)
    }

    fn found(positions: &mut Positions) -> Vec<&'static str> {
        positions.take().into_iter().map(|breach| breach.checker.name()).collect()
    }

    #[test]
    fn polls_go_on_where_the_last_one_ended() {
        let (history, at) = partition();
        for (polls, expected) in [
            (vec![vec![0, 1], vec![2, 3]], vec![]),
            (vec![vec![0, 1, 2, 3, 4], vec![6]], vec![]),
            (vec![vec![4, 6, 7]], vec![]),
            (vec![vec![0], vec![2]], vec!["poll-skip"]),
            (vec![vec![0, 1], vec![1]], vec!["nonmonotonic-poll"]),
            (vec![vec![6], vec![3], vec![4]], vec!["nonmonotonic-poll"]),
            (vec![vec![0, 2]], vec!["int-poll-skip"]),
            (vec![vec![2, 1]], vec!["int-nonmonotonic-poll"]),
            (vec![vec![9], vec![12]], vec![]),
        ] {
            let mut positions = Positions::default();
            for poll in &polls {
                positions.polled(1, at, &records(poll), &history, |_| true);
            }
            assert_eq!(found(&mut positions), expected, "{polls:?}");
        }
    }

    #[test]
    fn what_was_not_to_be_read_is_not_skipped() {
        let (history, at) = partition();
        let mut positions = Positions::default();
        positions.polled(1, at, &records(&[0]), &history, |_| true);
        positions.polled(1, at, &records(&[3]), &history, |offset| offset == 4);
        assert_eq!(found(&mut positions), [""; 0]);
    }

    #[test]
    fn a_position_that_is_set_is_a_new_beginning() {
        let (history, at) = partition();
        for new in [|p: &mut Positions, at| p.set(1, at), |p: &mut Positions, _| p.gone(1)] {
            let mut positions = Positions::default();
            positions.polled(1, at, &records(&[0, 1]), &history, |_| true);
            new(&mut positions, at);
            positions.polled(1, at, &records(&[0, 1]), &history, |_| true);
            assert_eq!(found(&mut positions), [""; 0]);
        }
    }

    #[test]
    fn a_program_consumes_again_what_it_did_not_commit() {
        let (history, at) = partition();
        let mut positions = Positions::default();
        let mut transaction = |offsets: &[i64], committed| {
            positions.polled(1, at, &records(offsets), &history, |_| true);
            positions.transaction_ended(1, committed);
            found(&mut positions)
        };
        assert_eq!(transaction(&[0, 1], false), [""; 0]);
        assert_eq!(transaction(&[0, 1], true), [""; 0]);
        assert_eq!(transaction(&[2, 3], false), [""; 0]);
        assert_eq!(transaction(&[2], true), [""; 0]);
        assert_eq!(transaction(&[2], true), ["nonmonotonic-poll"]);
        assert_eq!(transaction(&[4, 6], false), ["poll-skip"], "3 was not committed");
    }

    #[test]
    fn a_producers_messages_lie_in_its_order() {
        let (history, at) = partition();
        for (acks, expected) in [
            (vec![(0, (0, 1)), (2, (2, 4))], 0),
            (vec![(0, (0, 1)), (7, (2, 4))], 0),
            (vec![(2, (2, 3)), (0, (0, 1))], 0),
            (vec![(2, (0, 1)), (0, (2, 3))], 1),
            (vec![(0, (2, 3)), (2, (0, 1))], 1),
            (vec![(-1, (2, 3)), (2, (0, 1))], 0),
        ] {
            let mut positions = Positions::default();
            for (base, (first, end)) in acks.iter().copied() {
                let at_once = wire::drive::Instant(0);
                let batch: Vec<Made> = (first..=end).map(|number| Made { number, at: at_once }).collect();
                positions.acked(1, at, base, &batch, &history);
            }
            assert_eq!(found(&mut positions).len(), expected, "{acks:?}");
        }
    }
}
