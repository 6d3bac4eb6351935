//! Finds acknowledged batches that were never appended, because their producer had reused a sequence number.
//!
//! A leader takes a batch with the producer id, the epoch and the sequence numbers of one of that producer's last five
//! for a retry (KIP-98). It does not compare the records, and acknowledges it with the offset of the first.

use checkers::mistake::Mistake;

use super::case::{Because, Case, Explanation};
use super::journal::{Answer, Attempt};
use super::log::{Fate, SendId, acknowledgement};

/// The number of earlier batches with one sequence number that are examined.
const MAX_EARLIER: usize = 16;

impl<'a> Case<'a> {
    /// Returns the other batches for which a leader can have taken an acknowledged attempt, with their first records.
    fn twins(&self, id: SendId) -> impl Iterator<Item = (SendId, &'a Attempt)> {
        let (attempts, attempt) = (&self.journals[id.journal].output.attempts, self.attempt(id));
        let earlier = std::iter::successors(attempt.same_sequence, |index| attempts[*index].same_sequence);
        let twins = earlier
            .take(MAX_EARLIER)
            .map(move |index| (SendId { attempt: index, record: 0, ..id }, &attempts[index]));
        let content =
            |attempt: &'a Attempt| attempt.records.iter().map(|it| (it.fingerprint, it.create_time));
        twins.filter(move |(_, twin)| {
            twin.sequence == attempt.sequence
                && twin.records.len() == attempt.records.len()
                && !content(twin).eq(content(attempt))
        })
    }

    /// Returns the other batch that is at the offset with which the attempt of a record was acknowledged.
    pub(super) fn appended_instead(&self, id: SendId) -> Option<&'a Attempt> {
        self.attempt(id).same_sequence?;
        let ack = acknowledgement(SendId { record: 0, ..id }, self.attempt(id))?;
        let is_there = |(first, twin): &(SendId, &Attempt)| {
            let is_logged =
                self.log.get(&ack.partition, ack.offset).is_some_and(|it| it.is(&twin.records[0]));
            // The final read does not show a batch that is aborted or deleted.
            let was_there = matches!(twin.answer, Answer::Acked { offset, .. } if offset == ack.offset)
                && self.cluster.loss(&ack.partition, ack.offset, twin.act.at.time).is_none();
            is_logged || was_there || self.placement.fate(*first) == Fate::Removed(ack.offset)
        };
        let twin = self.twins(id).find(is_there)?.1;
        (!self.cluster.was_dropped(&ack)).then_some(twin)
    }

    /// Explains an acknowledged record that is not in the log, if another batch had its sequence number.
    pub(super) fn explain_reused_sequence(&self, id: SendId, noun: &str) -> Option<Explanation> {
        let attempt = self.attempt(id);
        let (ack, (producer_id, epoch, sequence)) = (acknowledgement(id, attempt)?, attempt.sequence?);
        let appended = self.appended_instead(id);
        // An earlier batch without a response leaves no trace if its transaction was aborted.
        let is_unexplained = || {
            self.log.get(&ack.partition, ack.offset).is_none()
                && !self.cluster.was_dropped(&ack)
                && self.cluster.loss(&ack.partition, ack.offset, attempt.act.at.time).is_none()
        };
        let possible = || self.twins(id).map(|(_, twin)| twin).find(|twin| twin.answer.may_be_retried());
        let twin = appended.or_else(|| possible().filter(|_| is_unexplained()))?;
        let facts = format!(
            "{} sent {noun} at {} with sequence number {sequence} of producer id {producer_id} and epoch {epoch}, which it had used for other records at {}.",
            self.who(attempt.act.run),
            self.time(attempt.act.at),
            self.time(twin.act.at)
        );
        let (broker, offset, partition) = (ack.broker, ack.offset, &ack.partition);
        let library = self.library(attempt.act.run);
        Some(match appended {
            Some(_) => Mistake::SequenceReused.because(format!(
                "{facts} broker-{broker} therefore took the batch for a retry, as Kafka does, and acknowledged offset {offset} of {partition} without appending it. The record never was in the log, and the likely cause is {library}."
            )),
            None => Mistake::Unknown.because(format!(
                "{facts} broker-{broker} acknowledged offset {offset} of {partition}, which has no committed record. If those were appended, it took the batch for their retry, and the cause is {library}."
            )),
        })
    }
}
