//! Recognizes the retries of a record, and explains those that are in the log twice or out of order.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use checkers::Checker;
use checkers::mistake::Mistake;

use super::case::{Because, Case, Clue, Explanation, ProgramFinding, subject};
use super::journal::{Answer, Attempt, Stamp};
use super::log::{Fate, SendId, sends_of};

/// A retry that is not where its record belongs.
#[derive(Clone, Copy, Debug)]
pub enum Misplaced {
    /// Both sends are in the log, at these offsets.
    Repeated([(SendId, i64); 2]),
    /// `older` was first sent, as `first_try`, before `newer`, and is behind it in the log.
    Overtaken { first_try: SendId, older: (SendId, i64), newer: (SendId, i64) },
}

impl Misplaced {
    /// Returns the two attempts that it concerns. Retries with the same ones have the same explanation.
    pub fn attempts(self) -> [usize; 2] {
        match self {
            Misplaced::Repeated([(first, _), (again, _)]) => [first.attempt, again.attempt],
            Misplaced::Overtaken { first_try, older: (again, _), .. } => [first_try.attempt, again.attempt],
        }
    }

    pub fn send(self) -> SendId {
        match self {
            Misplaced::Repeated([(id, _), _]) | Misplaced::Overtaken { older: (id, _), .. } => id,
        }
    }
}

/// Returns whether an attempt that expects an acknowledgement had none at the time `by`.
pub fn has_failed(attempt: &Attempt, by: Stamp) -> bool {
    attempt.acks != 0 && attempt.act.at < by && !attempt.answer.is_acked()
}

impl<'a> Case<'a> {
    /// Returns the sends of each record: its first attempt, and the retries. They are in the order of the first ones.
    ///
    /// Equal content does not make a retry, since a client may send one value any number of times.
    pub fn records(&self) -> impl Iterator<Item = Vec<SendId>> + use<'a> {
        let Case { index, journal, .. } = *self;
        let mut attempts = Vec::from_iter(0..journal.output.attempts.len());
        // The latest of many retries takes the index of an earlier one.
        attempts.sort_by_key(|number| journal.output.attempts[*number].act.at);
        let sends = attempts.into_iter().flat_map(move |number| sends_of(index, journal, number));
        // The next attempt of each send that was retried.
        let mut retries: BTreeMap<SendId, SendId> = BTreeMap::new();
        // The last attempts of the records that have no acknowledgement.
        let mut failed: BTreeMap<_, VecDeque<SendId>> = BTreeMap::new();
        for (id, attempt, sent) in sends.clone() {
            let time = sent.create_time.filter(|_| !attempt.restamps);
            let producer = (attempt.act.run, attempt.sequence.map(|(id, ..)| id), attempt.transaction);
            let identity = (producer, &attempt.partition, sent.fingerprint, time);
            if let Some(equal) = failed.get_mut(&identity) {
                if self.attempt(equal[0]).had_failed_before(attempt) {
                    retries.extend(equal.pop_front().map(|last| (last, id)));
                }
                if equal.is_empty() {
                    failed.remove(&identity);
                }
            }
            if attempt.acks != 0 && !attempt.answer.is_acked() {
                failed.entry(identity).or_default().push_back(id);
            }
        }
        let later: BTreeSet<SendId> = retries.values().copied().collect();
        let first_tries = sends.map(|(id, ..)| id).filter(move |id| !later.contains(id));
        first_tries.map(move |id| std::iter::successors(Some(id), |id| retries.get(id).copied()).collect())
    }

    /// Returns the program's retries that are misplaced. With `by_key`, only records with the same key are in an order.
    pub(crate) fn misplaced_retries(&self, by_key: bool) -> Vec<Misplaced> {
        let mut misplaced = Vec::new();
        // For each run, partition and key: the highest offset among the records that were first sent earlier.
        let (mut highest, mut reported) = (BTreeMap::new(), BTreeSet::new());
        for sends in self.records() {
            let found = sends.iter().filter_map(|id| match self.placement.fate(*id) {
                Fate::Found(offset) | Fate::Removed(offset) => Some((*id, offset)),
                _ => None,
            });
            let found: Vec<(SendId, i64)> = found.collect();
            // With another sequence number, the application may have sent the record as a new one. A program's guarantee
            // decides on that copy, unless a refusal has made the library renumber it. An outside client may have none.
            let is_retry = |pair: &&[(SendId, i64)]| {
                let (first, again) = (self.attempt(pair[0].0), self.attempt(pair[1].0));
                let is_renumbered =
                    || self.refused_retries(pair[0].0, pair[1].0).any(|(retry, _)| retry.is_resent);
                pair[0].1 != pair[1].1
                    && (first.sequence == again.sequence
                        || self.names.ids().is_some() && !first.restamps
                        || is_renumbered())
            };
            misplaced.extend(
                found.windows(2).filter(is_retry).map(|pair| Misplaced::Repeated([pair[0], pair[1]])),
            );
            let Some(&newer) = found.iter().min_by_key(|(_, offset)| *offset) else { continue };
            let first_try = sends[0];
            let (attempt, key) = (self.attempt(first_try), self.record(first_try).key.filter(|_| by_key));
            let (older_try, older) =
                *highest.entry((attempt.act.run, &attempt.partition, key)).or_insert((first_try, newer));
            if newer.1 >= older.1 {
                highest.insert((attempt.act.run, &attempt.partition, key), (first_try, newer));
            } else if older_try != older.0
                && self.attempt(older_try).sequence.is_none()
                && reported.insert(older)
            {
                misplaced.push(Misplaced::Overtaken { first_try: older_try, older, newer });
            }
        }
        misplaced.sort_by_key(|retry| retry.send());
        misplaced
    }

    /// Returns the finding of a retry, as the checkers judge it.
    pub(super) fn retry_finding(&self, retry: Misplaced) -> ProgramFinding {
        let checker = match retry {
            Misplaced::Repeated(_) => Checker::Duplicate,
            Misplaced::Overtaken { .. } => Checker::NonmonotonicSend,
        };
        let attempt = self.attempt(retry.send());
        let process = self.journal.runs[attempt.act.run].process.clone();
        let producer_id = attempt.sequence.map(|(producer_id, ..)| producer_id);
        let sent = self.journal.output.first_sent(attempt)..=self.journal.output.last_sent(attempt);
        let exemption = self.cluster.misplaced_retry(&attempt.partition, &process, producer_id, sent);

        let [first, again] = retry.attempts().map(|index| &self.journal.output.attempts[index]);
        let clue = Clue::Retried {
            process,
            broker: first.broker,
            first: first.act.at.time,
            again: again.act.at.time,
        };
        let (headline, explanation) = self.explain_retry(retry);
        Explanation { exemption, clue, ..explanation }.finding(
            checker,
            subject(&attempt.partition),
            &headline,
        )
    }

    /// Returns the first sentence and the explanation of a retry.
    pub(crate) fn explain_retry(&self, retry: Misplaced) -> (String, Explanation) {
        let (label, attempt) = (self.label(retry.send()), self.attempt(retry.send()));
        let partition = &attempt.partition;
        match retry {
            Misplaced::Repeated([(first, one), (again, other)]) => {
                let headline = format!("{label} is in {partition} twice, at offsets {one} and {other}.");
                let explanation = match attempt.sequence {
                    Some((producer_id, ..)) if attempt.sequence == self.attempt(again).sequence => {
                        self.explain_appended_again(attempt, producer_id)
                    }
                    _ => self.explain_second_copy(first, again, "it"),
                };
                (headline, explanation)
            }
            Misplaced::Overtaken { first_try, older: (older, offset), newer: (_, newer_offset) } => {
                let headline = format!(
                    "{label} is at offset {offset} of {partition}, behind a record that was sent later and is at offset {newer_offset}."
                );
                (headline, Mistake::RetryWithoutIdempotence.because(self.retry_facts(first_try, older, "it")))
            }
        }
    }

    /// Explains a batch of an idempotent producer that is in the log twice.
    pub(crate) fn explain_appended_again(&self, attempt: &Attempt, producer_id: i64) -> Explanation {
        let facts = format!(
            "{} retried its batch with the same sequence number, and the cluster appended it again.",
            self.who(attempt.act.run)
        );
        Mistake::Cluster
            .because(facts)
            .allowed_by(self.cluster.forgotten_producer(&attempt.partition, producer_id))
    }

    /// States that a record was sent again after a failure.
    pub(crate) fn retry_facts(&self, first: SendId, again: SendId, noun: &str) -> String {
        let (first, again) = (self.attempt(first), self.attempt(again));
        let outcome = match first.answer {
            Answer::Error { at, error } if at < again.act.at => format!("received {}", error.name()),
            _ => "received no response".to_owned(),
        };
        let manner = if again.sequence.is_none() { "without idempotence" } else { "as a new record" };
        let (who, sent, resent) = (self.who(first.act.run), self.time(first.act.at), self.time(again.act.at));
        format!("{who} sent {noun} at {sent}, {outcome}, and sent it again at {resent}, {manner}.")
    }

    /// Explains the copy `again`. `first` is in the log too, but had no acknowledgement. `noun` names the record.
    pub(super) fn explain_second_copy(&self, first: SendId, again: SendId, noun: &str) -> Explanation {
        let facts = self.retry_facts(first, again, noun);
        if self.attempt(again).sequence.is_none() {
            return Mistake::RetryWithoutIdempotence.because(facts);
        }

        match self.refused_retries(first, again).next() {
            Some((Attempt { broker, .. }, at)) => Mistake::RetryRefused.because(format!(
                "{facts} The client library had begun a new producer epoch, after broker-{broker} refused a retry with OUT_OF_ORDER_SEQUENCE_NUMBER at {}.",
                self.time(at)
            )),
            None => Mistake::SentAgain.because(facts),
        }
    }

    /// Returns the attempts whose OUT_OF_ORDER_SEQUENCE_NUMBER made the library send the record again, each with the time
    /// of that error. After it, an idempotent producer sends all its unacknowledged batches in a new epoch.
    fn refused_retries(&self, first: SendId, again: SendId) -> impl Iterator<Item = (&'a Attempt, Stamp)> {
        let (one, other) = (self.attempt(first), self.attempt(again));
        let is_new_epoch = (one.sequence.zip(other.sequence))
            .is_some_and(|((id, epoch, _), (new_id, new_epoch, _))| new_id == id && new_epoch > epoch);
        // A new timestamp shows a new send by the application, but only if the library is known to keep timestamps.
        let is_same_record = self.record(first).fingerprint == self.record(again).fingerprint
            && (one.restamps || self.record(first).create_time == self.record(again).create_time);
        let attempts = if is_new_epoch && is_same_record { &self.journal.output.attempts[..] } else { &[] };

        // The leader may rightly refuse a later batch, which follows a gap.
        let is_not_later = |attempt: &Attempt| {
            (attempt.sequence.zip(one.sequence))
                .is_some_and(|((id, epoch, base), own)| (id, epoch) == (own.0, own.1) && base <= own.2)
        };
        let retries = attempts.iter().filter(move |attempt| {
            attempt.partition == one.partition && attempt.act.at > one.act.at && is_not_later(attempt)
        });
        retries.filter_map(|retry| {
            Some((retry, retry.refused_as_out_of_order().filter(|at| *at < other.act.at)?))
        })
    }
}
