//! Finds the records that a program without inputs has sent in vain, and has never sent again.

use std::collections::BTreeSet;

use account::PlaceRole;

use crate::verdict::case::Case;
use crate::verdict::journal::{Act, Answer, Attempt, Journal};
use crate::verdict::log::{Fate, SendId};

impl Journal {
    /// Returns the fingerprint and the attempt of each send for which no equal record was ever confirmed.
    ///
    /// A record in a transaction may be aborted on purpose, and a program that states its messages says itself which
    /// of them count.
    pub fn unconfirmed_records(&self) -> impl Iterator<Item = (u64, &Attempt)> {
        let attempts = if self.output.stated.is_empty() { &self.output.attempts[..] } else { &[] };
        let sends = attempts
            .iter()
            .filter(|attempt| {
                attempt.transaction.is_none() && self.keeps_records_in(&attempt.partition.topic)
            })
            .flat_map(|attempt| attempt.records.iter().map(move |record| (record.fingerprint, attempt)));
        let (confirmed, failed): (Vec<_>, Vec<_>) =
            sends.partition(|(_, attempt)| self.output.is_confirmed(attempt));

        let mut open = BTreeSet::from_iter(failed.iter().map(|(fingerprint, _)| *fingerprint));
        confirmed.iter().for_each(|(fingerprint, _)| _ = open.remove(fingerprint));
        failed.into_iter().filter(move |(fingerprint, _)| open.contains(fingerprint))
    }

    /// Returns whether the records of a topic must not be lost.
    pub fn keeps_records_in(&self, topic: &str) -> bool {
        self.delivery.is_none() || matches!(self.role_of(topic), PlaceRole::Results | PlaceRole::DeadLetters)
    }
}

impl Case<'_> {
    /// Returns the last send of each record that is not in the log, because the program has given it up.
    pub(in crate::verdict) fn given_up_records(&self) -> Vec<SendId> {
        let mut open =
            BTreeSet::from_iter(self.journal.unconfirmed_records().map(|(fingerprint, _)| fingerprint));
        let mut sends = Vec::from_iter(self.sends().filter(|(_, attempt, record)| {
            open.contains(&record.fingerprint) && self.journal.keeps_records_in(&attempt.partition.topic)
        }));
        // A write that has failed may have been appended all the same.
        for (_, _, record) in sends.iter().filter(|(id, ..)| self.placement.fate(*id) != Fate::Absent) {
            open.remove(&record.fingerprint);
        }

        sends.sort_by_key(|(_, attempt, _)| std::cmp::Reverse(attempt.act.at));
        sends.retain(|(_, attempt, record)| open.remove(&record.fingerprint) && self.is_given_up(attempt));
        sends.into_iter().rev().map(|(id, ..)| id).collect()
    }

    /// Returns false if the process was ended while it may still have been retrying.
    fn is_given_up(&self, attempt: &Attempt) -> bool {
        let run = &self.journal.runs[attempt.act.run];
        let (failed_at, is_rejected) = match attempt.answer {
            Answer::Error { at, error } => (at, !error.retriable()),
            _ => (attempt.act.at, false),
        };
        let has_gone_on = self.end_soon_after(Act { at: failed_at, ..attempt.act }).is_none();
        match self.end_before_stop(attempt.act.run) {
            // During an outage, a library can retry for minutes without a request that shows it.
            Some(end) if end.exit_code.is_none() => is_rejected && has_gone_on,
            Some(_) => is_rejected || run.asked_to_stop.is_none(),
            None => is_rejected || has_gone_on,
        }
    }
}
