//! The anomalies of the client history that a program's Produce requests prove by themselves: an acknowledged record is
//! gone, or a retry wrote a record twice or behind a later one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use wire::TopicPartition;
use world::SimTime;

use super::case::{Case, Explanation, ProgramFinding};
use super::frames::whole_records;
use super::ids::excerpt;
use super::journal::{Answer, Attempt, Stamp};
use super::log::{Fate, SendId, acked_offset, acknowledgement, sends_of};
use crate::evidence::Exemption;
use crate::mistake::Mistake;
use crate::{Checker, ExemptionKind, Subject};

#[derive(Clone, Copy, Debug)]
pub enum Anomaly {
    Gone(SendId),
    /// Both sends are in the log, at these offsets.
    Repeated([(SendId, i64); 2]),
    /// `older` was first sent, as `first_try`, before `newer`, and is behind it in the log.
    Overtaken {
        first_try: SendId,
        older: (SendId, i64),
        newer: (SendId, i64),
    },
}

impl Anomaly {
    /// Returns whether two anomalies of one program are of one kind, and concern records of the same attempts.
    pub fn shares_attempts_with(self, other: Anomaly) -> bool {
        match (self, other) {
            (Anomaly::Gone(one), Anomaly::Gone(other)) => one.attempt == other.attempt,
            (Anomaly::Repeated(one), Anomaly::Repeated(other)) => {
                one.map(|(id, _)| id.attempt) == other.map(|(id, _)| id.attempt)
            }
            _ => false,
        }
    }

    pub fn send(self) -> SendId {
        match self {
            Anomaly::Gone(id)
            | Anomaly::Repeated([(id, _), _])
            | Anomaly::Overtaken { older: (id, _), .. } => id,
        }
    }
}

/// What the content of the logs tells the ledger, by process and partition.
pub type ProgramWrites = BTreeMap<(Arc<str>, TopicPartition), WriteFates>;

#[derive(Clone, Debug, Default)]
pub struct WriteFates {
    /// The offset of each record that is gone, and the time of its acknowledgement.
    gone: BTreeSet<(i64, SimTime)>,
    pub gone_without_offset: u64,
    pub found_without_offset: u64,
}

impl WriteFates {
    pub(crate) fn is_gone(&self, offset: i64, acknowledged: Option<SimTime>) -> bool {
        acknowledged.is_some_and(|at| self.gone.contains(&(offset, at)))
    }
}

impl<'a> Case<'a> {
    pub(super) fn add_fates(&self, anomalies: &[Anomaly], all: &mut ProgramWrites) {
        let key = |attempt: &Attempt| {
            (self.journal.runs[attempt.act.run].process.clone(), attempt.partition.clone())
        };
        for anomaly in anomalies {
            let Anomaly::Gone(id) = *anomaly else { continue };
            let fates = all.entry(key(self.attempt(id))).or_default();
            match acknowledgement(id, self.attempt(id)) {
                Some(ack) => _ = fates.gone.insert((ack.offset, ack.at)),
                None => fates.gone_without_offset += 1,
            }
        }
        for (id, attempt, _) in self.sends().filter(|(id, attempt, _)| acked_offset(*id, attempt).is_none()) {
            if self.journal.output.is_confirmed(attempt) && matches!(self.placement.fate(id), Fate::Found(_))
            {
                all.entry(key(attempt)).or_default().found_without_offset += 1;
            }
        }
    }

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

    /// Returns the anomalies of the program's records. With `by_key`, only records with the same key are in an order.
    pub(crate) fn write_anomalies(&self, by_key: bool) -> Vec<Anomaly> {
        let mut anomalies = Vec::new();
        // For each run, partition and key: the highest offset among the records that were first sent earlier.
        let (mut highest, mut reported) = (BTreeMap::new(), BTreeSet::new());
        for sends in self.records() {
            let found = sends.iter().filter_map(|id| match self.placement.fate(*id) {
                Fate::Found(offset) | Fate::Removed(offset) => Some((*id, offset)),
                _ => None,
            });
            let found: Vec<(SendId, i64)> = found.collect();
            // With another sequence number, the record was sent as a new one. Kafka allows that copy, and a program's
            // guarantee decides on it. An outside client may have none.
            let is_retry = |pair: &&[(SendId, i64)]| {
                let (first, again) = (self.attempt(pair[0].0), self.attempt(pair[1].0));
                let is_reported =
                    first.sequence == again.sequence || self.names.ids().is_some() && !first.restamps;
                pair[0].1 != pair[1].1 && is_reported
            };
            anomalies
                .extend(found.windows(2).filter(is_retry).map(|pair| Anomaly::Repeated([pair[0], pair[1]])));
            let Some(&newer) = found.iter().min_by_key(|(_, offset)| *offset) else {
                // Whether a failed attempt was written may be unknown. The acknowledged one is lost all the same.
                anomalies.extend(self.gone(&sends[sends.len() - 1..]).map(Anomaly::Gone));
                continue;
            };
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
                anomalies.push(Anomaly::Overtaken { first_try: older_try, older, newer });
            }
        }
        anomalies.sort_by_key(|anomaly| anomaly.send());
        anomalies
    }

    /// Returns the last of these sends that was confirmed, if none of them can be in the log.
    pub fn gone(&self, sends: &[SendId]) -> Option<SendId> {
        let is_confirmed = |id: &&SendId| {
            let attempt = self.attempt(**id);
            self.journal.output.is_confirmed(attempt)
                && (attempt.acks == 0 || acked_offset(**id, attempt).is_some())
        };
        let all_absent = sends.iter().all(|id| self.placement.fate(*id) == Fate::Absent);
        sends.iter().rfind(is_confirmed).copied().filter(|_| all_absent)
    }

    /// Returns the name of a record for the beginning of a sentence.
    pub fn label(&self, id: SendId) -> String {
        let (record, client) = (self.record(id), &self.journal.name);
        let value =
            self.attempt(id).batch.as_ref().map(|batch| whole_records(batch).swap_remove(id.record).value);
        match (record.names.first(), value.filter(|value| !value.is_empty())) {
            (Some(message), _) => format!("The record of {client} for {}", self.names.format(*message)),
            (None, Some(value)) => format!("The record \"{}\" of {client}", excerpt(&value)),
            (None, None) => format!("A record of {client}"),
        }
    }

    /// Returns the first sentence and the explanation of an anomaly.
    pub(crate) fn explain_write(&self, anomaly: Anomaly) -> (String, Explanation) {
        let (label, attempt) = (self.label(anomaly.send()), self.attempt(anomaly.send()));
        let partition = &attempt.partition;
        match anomaly {
            Anomaly::Gone(id) => (format!("{label} is lost."), self.explain_gone(id, "it")),
            Anomaly::Repeated([(first, one), (again, other)]) => {
                let headline = format!("{label} is in {partition} twice, at offsets {one} and {other}.");
                let explanation = match attempt.sequence {
                    Some((producer_id, ..)) if attempt.sequence == self.attempt(again).sequence => {
                        self.explain_appended_again(attempt, producer_id)
                    }
                    _ => self.explain_second_copy(first, again, "it"),
                };
                (headline, explanation)
            }
            Anomaly::Overtaken { first_try, older: (older, offset), newer: (_, newer_offset) } => {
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

    /// Returns the finding of the client history, which is exempt if the program's own settings allow it.
    pub(crate) fn history_finding(&self, anomaly: Anomaly) -> ProgramFinding {
        let (headline, explanation) = self.explain_write(anomaly);
        let attempt = self.attempt(anomaly.send());
        let who = self.who(attempt.act.run);
        let retried =
            || Some(ExemptionKind::NotIdempotent.because(format!("{who} retried it without idempotence.")));
        let (checker, exemption) = match anomaly {
            Anomaly::Gone(_) if explanation.mistake == Mistake::WeakAcks => {
                let kind = if attempt.acks == 0 { ExemptionKind::AcksZero } else { ExemptionKind::AcksOne };
                (Checker::LostWrite, Some(kind.because(format!("{who} sent it with {kind}."))))
            }
            Anomaly::Gone(_) => (Checker::LostWrite, explanation.exemption.clone()),
            Anomaly::Repeated(_) if attempt.sequence.is_some() => {
                (Checker::Duplicate, explanation.exemption.clone())
            }
            Anomaly::Repeated(_) => (Checker::Duplicate, retried()),
            Anomaly::Overtaken { .. } => (Checker::NonmonotonicSend, retried()),
        };
        let subject = Subject::Partition(attempt.partition.topic.to_string(), attempt.partition.partition);
        explanation.allowed_by(exemption).finding(checker, subject, &headline)
    }

    /// Explains a confirmed record that is not in the log. `noun` names the record.
    pub(crate) fn explain_gone(&self, id: SendId, noun: &str) -> Explanation {
        if let Some(explanation) = self.explain_reused_sequence(id, noun) {
            return explanation;
        }
        let attempt = self.attempt(id);
        let Attempt { act, broker, partition, acks, .. } = attempt;
        let who = self.who(act.run);
        let Some(ack) = acknowledgement(id, attempt) else {
            let at = self.time(act.at);
            return Mistake::WeakAcks.because(format!(
                "{who} sent {noun} to broker-{broker} at {at} with acks=0, and {partition} does not have it."
            ));
        };
        let (acks_text, offset) = (if *acks == 1 { "acks=1" } else { "acks=all" }, ack.offset);
        let facts = format!(
            "{who} sent {noun} with {acks_text}. broker-{broker} acknowledged it as offset {offset} of {partition} at {}, and it is no longer there.{}",
            self.cluster.format_time(ack.at),
            self.cluster.cause_of_loss(&ack)
        );
        let exemption =
            self.cluster.loss(partition, offset, act.at.time).or_else(|| self.ended_by_late_request(attempt));
        if *acks == 1 && exemption.is_none() {
            return Mistake::WeakAcks.because(facts);
        }
        Mistake::Cluster.because(format!("{facts} The cluster has lost it, not {who}.")).allowed_by(exemption)
    }

    /// Returns the exemption for a record whose transaction an earlier transaction's EndTxn may have ended.
    pub(crate) fn ended_by_late_request(&self, attempt: &Attempt) -> Option<Exemption> {
        let earlier = self.journal.output.unanswered_end_before(attempt.transaction?)?;
        Some(ExemptionKind::SharedTransactionEpoch.because(format!(
            "An EndTxn request for the transaction that began at {} got no response. The record's transaction has the same epoch, so that request can end it.",
            self.time(earlier.began.at)
        )))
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
}

/// Returns whether an attempt that expects an acknowledgement had none at the time `by`.
pub fn has_failed(attempt: &Attempt, by: Stamp) -> bool {
    attempt.acks != 0 && attempt.act.at < by && !attempt.answer.is_acked()
}
