//! Explains a second copy of a record that the leader could not recognize as a retry.

use super::case::{Case, Explanation};
use super::journal::{Attempt, Stamp};
use super::log::SendId;
use crate::mistake::Mistake;

impl Case<'_> {
    /// Explains the copy `again`. `first` is in the log too, but had no acknowledgement. `noun` names the record.
    pub(super) fn explain_second_copy(&self, first: SendId, again: SendId, noun: &str) -> Explanation {
        let facts = self.retry_facts(first, again, noun);
        if self.attempt(again).sequence.is_none() {
            return Mistake::RetryWithoutIdempotence.because(facts);
        }

        match self.refused_retry(first, again) {
            Some((broker, at)) => Mistake::RetryRefused.because(format!(
                "{facts} The client library had begun a new producer epoch, after broker-{broker} refused a retry with OUT_OF_ORDER_SEQUENCE_NUMBER at {}.",
                self.time(at)
            )),
            None => Mistake::SentAgain.because(facts),
        }
    }

    /// Returns the broker and the time of an OUT_OF_ORDER_SEQUENCE_NUMBER that made the library send the record again.
    /// After that error, an idempotent producer sends all its unacknowledged batches in a new epoch.
    fn refused_retry(&self, first: SendId, again: SendId) -> Option<(i32, Stamp)> {
        let one = self.attempt(first);
        let other = self.attempt(again);
        let (producer_id, epoch, base_sequence) = one.sequence?;
        let (new_id, new_epoch, _) = other.sequence?;

        let is_new_epoch = new_id == producer_id && new_epoch > epoch;
        // A new timestamp shows a new send by the application, but only if the library is known to keep timestamps.
        let is_same_record = self.record(first).fingerprint == self.record(again).fingerprint
            && (one.restamps || self.record(first).create_time == self.record(again).create_time);
        if !is_new_epoch || !is_same_record {
            return None;
        }

        // The leader may rightly refuse a later batch, which follows a gap.
        let is_not_later = |(id, its_epoch, its_base): (i64, i16, i32)| {
            (id, its_epoch) == (producer_id, epoch) && its_base <= base_sequence
        };
        let is_retry = |attempt: &&Attempt| {
            attempt.partition == one.partition
                && attempt.act.at > one.act.at
                && attempt.sequence.is_some_and(is_not_later)
        };
        self.journal.output.attempts.iter().filter(is_retry).find_map(|retry| {
            let refused = retry.refused_as_out_of_order().filter(|at| *at < other.act.at)?;
            Some((retry.broker, refused))
        })
    }
}
