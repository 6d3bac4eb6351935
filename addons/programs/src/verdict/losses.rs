//! Finds by their content the acknowledged records that the logs lack, and words the advice on them.
//!
//! The ledger decides which of them are lost, and whether Kafka allows that.

use std::collections::BTreeMap;
use std::sync::Arc;

use checkers::evidence::Exemption;
use checkers::history::Witness;
use checkers::ledger::{Absence, ProgramWrites};
use checkers::mistake::Mistake;
use checkers::suite::Checkers;
use checkers::transactions::ended_by_late_request;
use checkers::{Checker, ExemptionKind};
use wire::TopicPartition;
use world::SimTime;

use super::case::{Because, Case, Clue, Explanation, ProgramFinding, subject};
use super::frames::whole_records;
use super::ids::excerpt;
use super::journal::Attempt;
use super::log::{Fate, SendId, acked_offset, acknowledgement};

/// The process and the partition of a record, and its offset with the time of its acknowledgement.
type Place = (Arc<str>, TopicPartition, Option<(i64, SimTime)>);

/// Returns the losses of the closed ledger, each with the mistake and the advice for its first record.
pub(super) fn findings(cases: &[Case<'_>], checkers: &Checkers) -> impl Iterator<Item = ProgramFinding> {
    // Of the records without an offset, this has the first.
    let mut sends = BTreeMap::<Place, (&Case<'_>, SendId)>::new();
    for case in cases {
        case.absent_records().for_each(|id| _ = sends.entry(case.place(id)).or_insert((case, id)));
    }

    checkers.awaiting_advice().map(move |(violation, exemption, process, entry)| {
        let partition = violation.partition().expect("a loss is about a partition");
        let acknowledged = entry.retry_at.map(|at| (entry.offsets.start, at));
        let count = entry.len();
        let Some(&(case, id)) = sends.get(&(process.clone(), partition.clone(), acknowledged)) else {
            return ProgramFinding { violation, exemption, count, clue: Clue::None };
        };

        let (headline, explanation) = case.explain_absent(id);
        let finding = explanation.finding(Checker::LostWrite, subject(&partition), &headline);
        ProgramFinding { exemption, count, ..finding }
    })
}

impl<'a> Case<'a> {
    /// Returns the confirmed send of each record of which the log has no attempt.
    pub(super) fn absent_records(&self) -> impl Iterator<Item = SendId> {
        let is_written = |id: &SendId| matches!(self.placement.fate(*id), Fate::Found(_) | Fate::Removed(_));
        // Whether a failed attempt was written may be unknown. The acknowledged one is lost all the same.
        let unwritten = self.records().filter(move |sends| !sends.iter().any(is_written));
        unwritten.filter_map(|sends| self.gone(&sends[sends.len() - 1..]))
    }

    /// Returns the last of these sends that was confirmed, if none of them can be in the log.
    pub fn gone(&self, sends: &[SendId]) -> Option<SendId> {
        let is_confirmed = |id: &&SendId| {
            let attempt = self.attempt(**id);
            let has_had_time = attempt.acks == 0 && attempt.act.at.time < self.shared.in_flight_from;
            self.journal.output.is_confirmed(attempt)
                && (has_had_time || acked_offset(**id, attempt).is_some())
        };
        let all_absent = sends.iter().all(|id| self.placement.fate(*id) == Fate::Absent);
        sends.iter().rfind(is_confirmed).copied().filter(|_| all_absent)
    }

    pub(super) fn add_fates(&self, all: &mut ProgramWrites) {
        for id in self.absent_records() {
            let (process, partition, acknowledged) = self.place(id);
            let fates = all.entry((process, partition)).or_default();
            match acknowledged {
                Some(acknowledged) => _ = fates.gone.insert(acknowledged, self.absence(id)),
                None => fates.gone_without_offset += 1,
            }
        }

        for (id, attempt, _) in self.sends().filter(|(id, attempt, _)| acked_offset(*id, attempt).is_none()) {
            if self.journal.output.is_confirmed(attempt) && matches!(self.placement.fate(id), Fate::Found(_))
            {
                let (process, partition, _) = self.place(id);
                all.entry((process, partition)).or_default().found_without_offset += 1;
            }
        }
    }

    fn place(&self, id: SendId) -> Place {
        let attempt = self.attempt(id);
        let acknowledged = acknowledgement(id, attempt).map(|ack| (ack.offset, ack.at));
        (self.journal.runs[attempt.act.run].process.clone(), attempt.partition.clone(), acknowledged)
    }

    fn absence(&self, id: SendId) -> Absence {
        match (self.explain_reused_sequence(id, "it"), self.attempt(id).transaction) {
            (Some(_), _) => Absence::ReusedSequence,
            (None, Some(_)) => Absence::InTransaction,
            (None, None) => Absence::Unexplained,
        }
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

    /// Returns the first sentence and the explanation for one of [`Case::absent_records`].
    pub(super) fn explain_absent(&self, id: SendId) -> (String, Explanation) {
        (format!("{} is lost.", self.label(id)), self.explain_gone(id, "it"))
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
            "{who} sent {noun} with {acks_text}. broker-{broker} acknowledged it as offset {offset} of {partition} at {}, and it is no longer there.",
            self.cluster.format_time(ack.at)
        );
        let client = self.journal.runs[act.run].process.clone();
        let witness = Witness { client, broker: *broker, at: ack.at, acks: Some(*acks) };
        let exemption = (self.cluster.loss_of_write(partition, offset, &witness, act.at.time))
            .or_else(|| self.ended_by_late_request(attempt));

        // `acks=1` is the program's choice, and no excuse for its delivery.
        let explanation = match &exemption {
            Some(Exemption { kind: ExemptionKind::AcksOne, .. }) => Mistake::WeakAcks.because(facts),
            _ => Mistake::Cluster
                .because(format!("{facts} The cluster has lost it, not {who}."))
                .allowed_by(exemption),
        };
        Explanation { clue: Clue::Gone(ack), ..explanation }
    }

    /// Returns the exemption for a record whose transaction an earlier transaction's EndTxn may have ended.
    pub(crate) fn ended_by_late_request(&self, attempt: &Attempt) -> Option<Exemption> {
        let earlier = self.journal.output.unanswered_end_before(attempt.transaction?)?;
        Some(ended_by_late_request(&self.time(earlier.began.at)))
    }
}
