//! Exemptions for transactions that are lost, torn, read although aborted, or never ended.

use broker_core::coordinator::TRANSACTION_TOPIC;
use world::SimTime;

use super::PartitionView;
use crate::evidence::Exemption;
use crate::history::PartitionIndex;
use crate::suite::Checkers;
use crate::transactions::{Fate, Outcome, ended_by_late_request};
use crate::{Checker, ExemptionKind};

impl Checkers {
    fn transaction_log_loss(&self, id: &str, since: SimTime) -> Option<Exemption> {
        self.coordinator_loss(TRANSACTION_TOPIC, id, |dropped| dropped.until.at >= since)
    }
}

impl PartitionView<'_> {
    /// Exempts a finding about the record at `offset`, if that belongs to a known transaction.
    pub(in crate::suite) fn transaction_at(self, checker: Checker, offset: i64) -> Option<Exemption> {
        self.transaction(checker, offset, &self.checkers.transactions.outcome(self.index()?, offset)?)
    }

    /// Exempts a fetched record that is not among the committed ones.
    pub(super) fn aborted_fetch(self, offset: i64) -> Option<Exemption> {
        (self.committed_record_lost(offset, SimTime::ZERO))
            .or_else(|| self.loss_after(offset))
            .or_else(|| self.transaction_at(Checker::AbortedRead, offset))
    }

    pub(super) fn transaction(self, checker: Checker, offset: i64, outcome: &Outcome) -> Option<Exemption> {
        let ended_by_another = || {
            let commits = outcome.marker?.1;
            let contradicts = match checker {
                Checker::TornTransaction => !commits,
                Checker::PrecommittedRead => commits,
                _ => false,
            };
            self.shared_epoch(outcome).filter(|_| contradicts)
        };
        let deleted = || self.in_deleted_topic(offset, |deletion| outcome.began <= deletion.until.at);
        let others = || self.others_ended_wrongly(outcome).filter(|_| checker == Checker::TornTransaction);
        ended_by_another().or_else(|| self.wrong_end(offset, outcome)).or_else(deleted).or_else(others)
    }

    /// Returns why an aborted transaction is committed in part: each such record has lost its own marker, and the next
    /// transaction's marker has ended it.
    fn others_ended_wrongly(self, outcome: &Outcome) -> Option<Exemption> {
        let exemption = |&(at, offset): &(PartitionIndex, i64)| {
            let (topic, partition) = self.checkers.history.topic_and_number(at);
            let own = self.checkers.transactions.outcome(at, offset)?;
            let loss = self.checkers.view(topic, partition).wrong_end(offset, &own)?;
            Some(loss.and(&format!("This was in {topic}-{partition}, whose offset {offset} the read found.")))
        };
        let all: Option<Vec<Exemption>> = outcome.committed_others.iter().map(exemption).collect();
        all?.into_iter().next()
    }

    /// Returns why the log may disagree with the program about the end of the record at `offset`.
    pub(super) fn wrong_end(self, offset: i64, outcome: &Outcome) -> Option<Exemption> {
        let marker = outcome.marker.map_or(i64::MAX, |(offset, _)| offset);
        let contradicts = matches!(
            (outcome.fate, outcome.marker),
            (Fate::Aborted, Some((_, true))) | (Fate::Committed, Some((_, false)))
        );
        // Real nodes do not show their markers.
        let unseen_marker = || self.late_end(outcome).filter(|_| self.checkers.real_nodes.is_some());
        // The drop removed the record itself, or the marker that ended it.
        let dropped = || {
            self.committed_loss(|dropped| {
                let committed = dropped.committed();
                dropped.until.at >= outcome.began && offset < committed.end && committed.start <= marker
            })
        };
        (self.shared_epoch(outcome).filter(|_| contradicts))
            .or_else(unseen_marker)
            .or_else(dropped)
            .or_else(|| self.marker_deleted(offset))
            .or_else(|| self.checkers.transaction_log_loss(&outcome.id, outcome.since))
            .or_else(|| self.corrupt_on_leader(offset))
    }

    /// Exempts a transaction that has been open since `offset` and that no coordinator knows.
    pub(super) fn hanging(self, producer_id: i64, offset: i64) -> Option<Exemption> {
        let (checkers, settings) = (self.checkers, &self.checkers.settings);
        let outcome = self.index().and_then(|at| checkers.transactions.outcome(at, offset));
        let (began, since) =
            outcome.as_ref().map_or_else(Default::default, |outcome| (outcome.began, outcome.since));
        // Without verification, a leader accepts a batch that its producer has abandoned (KIP-890).
        let late =
            outcome.is_none() && settings.shared_transaction_epochs && !settings.verifies_transactions();
        let unverified = late.then(|| {
            ExemptionKind::VerificationDisabled.because(format!(
                "The batch at offset {offset} was never acknowledged. The leader appended it without asking the coordinator whether its transaction was open."
            ))
        });
        unverified
            .or_else(|| self.marker_deleted(offset))
            .or_else(|| {
                self.committed_loss(|dropped| dropped.until.at >= began && offset < dropped.committed().end)
            })
            .or_else(|| checkers.transaction_log_loss(checkers.transactions.id_of(producer_id)?, since))
            .or_else(|| self.corrupt_on_leader(offset))
    }

    /// Below `transaction.version` 2 a producer keeps its epoch, so a late request can end its next transaction.
    fn shared_epoch(self, outcome: &Outcome) -> Option<Exemption> {
        if outcome.unanswered_end.is_some() {
            return self.late_end(outcome);
        }
        let (offset, commits) =
            outcome.marker.filter(|_| self.checkers.settings.shared_transaction_epochs)?;
        Some(ExemptionKind::SharedTransactionEpoch.because(format!(
            "The marker at offset {offset} {} the record against the outcome of its transaction. Below transaction.version 2, a late request of {} can end its next transaction.",
            if commits { "committed" } else { "aborted" },
            outcome.id
        )))
    }

    fn late_end(self, outcome: &Outcome) -> Option<Exemption> {
        outcome.unanswered_end.map(|began| ended_by_late_request(&self.clock().format(began)))
    }

    /// Returns the exemption for a record whose marker was compacted away before a replica had fetched it.
    fn marker_deleted(self, offset: i64) -> Option<Exemption> {
        let settings = &self.checkers.settings;
        let out_of_isr_ms = self.checkers.out_of_isr.longest(self.topic, self.partition, Some(offset))?;
        let retention = settings.marker_retention_ms(self.topic);
        (out_of_isr_ms + settings.replica_lag_ms() >= retention).then(|| {
            ExemptionKind::MarkersDeleted.because(format!(
                "A replica had been out of the ISR for {out_of_isr_ms} ms when the others compacted offset {offset}, and delete.retention.ms is {retention}."
            ))
        })
    }
}
