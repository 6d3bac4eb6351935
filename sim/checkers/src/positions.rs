//! Tracks each client's position in each partition to detect `poll-skip`, `nonmonotonic-poll`,
//! `int-poll-skip`, `int-nonmonotonic-poll` and `nonmonotonic-send` online.
//!
//! The names are those of Jepsen's Kafka workload, which analyzes a complete history with a known order of
//! values. Here the offsets are compared as they arrive, so memory is constant for each client and partition.
//! A gap in a consumer's offsets is not an anomaly by itself, because markers and aborted or compacted
//! records occupy offsets too. [`History`] determines whether the gap holds a record that should have been
//! read.
//!
//! Tracking restarts when a client sets its own position (from a committed offset, the log start or a reset).
//! There is therefore no anomaly if a consumer regains a partition and resumes at the last commit, or if a
//! client aborts its transaction and consumes the same records again.

use client::{PolledRecord, SubmittedMessage};
use wire::sorted::SortedMap;

use crate::history::{History, Message, PartitionIndex};
use crate::{Cause, Checker, Detail, Observation, Violation};

type ClientPartition = (usize, PartitionIndex);

/// A consumer's position in a partition.
#[derive(Clone, Copy, Debug)]
struct Position {
    /// The last offset received.
    last: i64,
    /// The last offset received before the open transaction.
    before_transaction: Option<i64>,
}

/// A value for each partition and client. Every batch looks one up, and most partitions have few clients.
#[derive(Clone, Debug)]
struct PerPartition<T>(Vec<SortedMap<usize, T>>);

impl<T> Default for PerPartition<T> {
    fn default() -> Self {
        PerPartition(Vec::new())
    }
}

impl<T> PerPartition<T> {
    fn clients(&mut self, at: PartitionIndex) -> &mut SortedMap<usize, T> {
        if at.0 >= self.0.len() {
            self.0.resize_with(at.0 + 1, SortedMap::default);
        }
        &mut self.0[at.0]
    }

    /// Removes those values of a client for which `keep` returns false.
    fn retain_of(&mut self, client: usize, mut keep: impl FnMut(&mut T) -> bool) {
        for clients in &mut self.0 {
            clients.retain(|known, value| *known != client || keep(value));
        }
    }

    fn remove_topic(&mut self, topic: &str, history: &History) {
        for (index, clients) in self.0.iter_mut().enumerate() {
            if history.name(PartitionIndex(index)).0 == topic {
                clients.clear();
            }
        }
    }
}

/// The clients' positions.
#[derive(Clone, Debug, Default)]
pub struct Positions {
    polled: PerPartition<Position>,
    /// For each producer and partition: the acknowledged message with the highest number, and its offset.
    sent: PerPartition<(SubmittedMessage, i64)>,
    violations: Vec<Violation>,
}

impl Positions {
    /// Checks the records of a poll. `matters` returns true if a skipped offset holds a record that the
    /// consumer should have received.
    pub fn polled(
        &mut self,
        client: usize,
        at: PartitionIndex,
        records: &[PolledRecord],
        history: &History,
        matters: impl Fn(i64) -> bool,
    ) {
        let (Some(first), Some(end)) = (records.first(), records.last()) else { return };
        let position = self
            .polled
            .clients(at)
            .entry(client)
            .or_insert(Position { last: first.offset - 1, before_transaction: None });
        let last = std::mem::replace(&mut position.last, end.offset);
        if first.offset != last + 1 {
            self.check_jump(
                (Checker::PollSkip, Checker::NonmonotonicPoll),
                (client, at),
                last,
                first.offset,
                history,
                &matters,
            );
        }
        for pair in records.windows(2).filter(|pair| pair[1].offset != pair[0].offset + 1) {
            let (previous, next) = (pair[0].offset, pair[1].offset);
            self.check_jump(
                (Checker::IntPollSkip, Checker::IntNonmonotonicPoll),
                (client, at),
                previous,
                next,
                history,
                &matters,
            );
        }
    }

    /// Checks a jump from `last` to `next`, which is legal only if it goes forward and skips no record.
    #[inline(never)]
    fn check_jump(
        &mut self,
        (skip, backward): (Checker, Checker),
        (client, at): ClientPartition,
        last: i64,
        next: i64,
        history: &History,
        matters: &impl Fn(i64) -> bool,
    ) {
        let (topic, partition) = history.name(at);
        let observation = if next <= last {
            let text = format!("A consumer of {topic}-{partition} got offset {last}, and then {next} again.");
            Observation::at(backward, next, text)
        } else {
            let Some(skipped) = history.first_message_between(at, last + 1, next, matters) else { return };
            let text = format!(
                "A consumer of {topic}-{partition} got offset {last}, and then {next}. Offset {skipped} holds a message that it never got."
            );
            Observation::at(skip, skipped, text)
        };
        self.violations
            .push(observation.with(Detail::Poll { client, last, next }).on_partition(&topic, partition));
    }

    /// Records that a consumer's position was set, so its next poll need not continue the previous one.
    pub fn set(&mut self, client: usize, at: PartitionIndex) {
        self.polled.clients(at).remove(&client);
    }

    /// Forgets the positions of a client whose process has exited.
    pub fn on_exit(&mut self, client: usize) {
        self.polled.retain_of(client, |_| false);
    }

    /// Records the end of a client's transaction. Unless it committed, the client consumes its records again.
    pub(crate) fn transaction_ended(&mut self, client: usize, committed: bool) {
        self.polled.retain_of(client, |position| {
            match (committed, position.before_transaction) {
                (true, _) => position.before_transaction = Some(position.last),
                (false, Some(before_transaction)) => position.last = before_transaction,
                (false, None) => return false,
            }
            true
        });
    }

    /// Checks a batch that was acknowledged from `base` on. `producer` is the index that messages carry.
    pub fn acked(
        &mut self,
        producer: u32,
        at: PartitionIndex,
        base: i64,
        batch: &[SubmittedMessage],
        history: &History,
    ) {
        let (Some(first), Some(end)) = (batch.first(), batch.last()) else { return };
        if base < 0 {
            return;
        }
        let (first, last) = (first.number, (*end, base + batch.len() as i64 - 1));
        let producers = self.sent.clients(at);
        let Some(known) = producers.get_mut(&(producer as usize)) else {
            producers.insert(producer as usize, last);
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
        let violation = Observation::at(Checker::NonmonotonicSend, base, text)
            .with(detail)
            .on_partition(&topic, partition);
        // A reused offset means that the log was truncated. If the offsets increase instead, later messages
        // were appended first.
        let cause = if base > offset { Cause::Reordered } else { Cause::Unknown };
        self.violations.push(Violation { cause, ..violation });
    }

    /// Forgets the positions in a deleted topic.
    pub fn topic_deleted(&mut self, topic: &str, history: &History) {
        self.polled.remove_topic(topic, history);
        self.sent.remove_topic(topic, history);
    }

    /// Returns true if [`Positions::take`] would return any violations.
    pub fn has_violations(&self) -> bool {
        !self.violations.is_empty()
    }

    /// Returns the violations since the last call.
    pub fn take(&mut self) -> Vec<Violation> {
        std::mem::take(&mut self.violations)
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

    /// Returns a partition with messages at offsets 0 to 9, except 5.
    fn partition() -> (History, PartitionIndex) {
        let mut history = History::default();
        let at = history.partition("t", 0);
        for number in (0..10).filter(|n| *n != 5) {
            history.acked(at, i64::from(number), 0, [number].into_iter());
        }
        (history, at)
    }

    fn found(positions: &mut Positions) -> Vec<&'static str> {
        positions.take().into_iter().map(|violation| violation.checker.name()).collect()
    }

    #[test]
    fn poll_must_continue_where_the_last_one_ended() {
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
    fn gap_without_readable_records_is_not_a_skip() {
        let (history, at) = partition();
        let mut positions = Positions::default();
        positions.polled(1, at, &records(&[0]), &history, |_| true);
        positions.polled(1, at, &records(&[3]), &history, |offset| offset == 4);
        assert_eq!(found(&mut positions), [""; 0]);
    }

    #[test]
    fn setting_the_position_restarts_tracking() {
        let (history, at) = partition();
        for new in [|p: &mut Positions, at| p.set(1, at), |p: &mut Positions, _| p.on_exit(1)] {
            let mut positions = Positions::default();
            positions.polled(1, at, &records(&[0, 1]), &history, |_| true);
            new(&mut positions, at);
            positions.polled(1, at, &records(&[0, 1]), &history, |_| true);
            assert_eq!(found(&mut positions), [""; 0]);
        }
    }

    #[test]
    fn aborted_transaction_may_consume_its_records_again() {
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
    fn offsets_must_follow_the_send_order() {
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
                let at_once = wire::sans_io::Instant(0);
                let batch: Vec<SubmittedMessage> =
                    (first..=end).map(|number| SubmittedMessage { number, at: at_once }).collect();
                positions.acked(1, at, base, &batch, &history);
            }
            assert_eq!(found(&mut positions).len(), expected, "{acks:?}");
        }
    }
}
