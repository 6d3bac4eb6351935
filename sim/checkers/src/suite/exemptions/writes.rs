//! Exemptions for acknowledged records that are lost. `writer` and `acks` are those of the record's own request.

use world::SimTime;

use super::PartitionView;
use crate::evidence::Exemption;
use crate::evidence::drops::Dropped;
use crate::history::{Message, Witness};
use crate::ledger::{Writer, WriterKind};
use crate::replicas::terms::epoch_at;
use crate::{Checker, ExemptionKind};

fn weak_acks(writer: &str, acks: i16) -> Option<Exemption> {
    let kind = match acks {
        0 => ExemptionKind::AcksZero,
        1 => ExemptionKind::AcksOne,
        _ => return None,
    };
    Some(kind.because(format!("{writer} sent it with acks={acks}.")))
}

/// Exempts a record that was not committed when `leader` took over without it.
fn never_committed(offset: i64, (epoch, leader): (i32, i32), writer: &str, acks: i16) -> Option<Exemption> {
    let lacks =
        format!("Offset {offset} was never committed, and broker-{leader} led epoch {epoch} without it.");
    Some(weak_acks(writer, acks)?.and(&lacks))
}

impl PartitionView<'_> {
    /// Exempts a record for which no broker gave an offset. It may be any record that the partition has dropped, so no
    /// committed one must have been dropped without a reason.
    pub(in crate::suite) fn unconfirmed_write(self, writer: &str, acks: i16) -> Option<Exemption> {
        let is_unexplained = |dropped: &Dropped| {
            dropped.committed().next_back().is_some_and(|offset| {
                self.drop_exemption(dropped, offset).or_else(|| self.corrupt_on_leader(offset)).is_none()
            })
        };
        (acks == 0 && !self.drops().any(is_unexplained)).then(|| {
            ExemptionKind::AcksZero
                .because(format!("{writer} sent it with acks=0, so no broker confirmed it."))
        })
    }

    /// Exempts the record of `epoch` at `offset`, which the newest leader lacks.
    pub(in crate::suite) fn dropped_write(
        self,
        offset: i64,
        epoch: i32,
        writer: &str,
        acks: i16,
    ) -> Option<Exemption> {
        let uncommitted = |term| never_committed(offset, term, writer, acks);
        let drops = self.drops().filter(|dropped| dropped.offsets.contains(&offset));
        let mut drops =
            drops.filter(|dropped| epoch_at(&dropped.epochs, offset).unwrap_or(-1) == epoch).peekable();
        let exemption = match drops.peek() {
            Some(_) => drops.find_map(|dropped| match dropped.committed().contains(&offset) {
                true => self.drop_exemption(dropped, offset),
                false => uncommitted((dropped.takeover.epoch, dropped.takeover.leader)),
            }),
            // No drop has what a former leader appends below the log start offset of its successor.
            None => uncommitted(self.state()?.newest()?).or_else(|| {
                let takeover = self.evidence()?.last_unclean.as_ref().filter(|it| it.epoch > epoch)?;
                takeover.copies.missing_record_exemption(
                    takeover.leader,
                    offset,
                    self.durability(),
                    self.clock(),
                )
            }),
        };
        exemption.or_else(|| self.corrupt_on_leader(offset))
    }

    /// Exempts a record that no replica has, in a partition without a new leader.
    pub(in crate::suite) fn destroyed_write(self, offset: i64, writer: &str, acks: i16) -> Option<Exemption> {
        let state = self.state()?;
        if offset < state.committed.end.max(self.evidence()?.committed_late) {
            return state.copies().total_loss_exemption(offset, self.durability(), self.clock());
        }
        Some(weak_acks(writer, acks)?.and(&format!("Offset {offset} was never committed.")))
    }

    /// Returns why a record without a name may no longer be at its offset. Faults before `since` do not count.
    pub(in crate::suite) fn witnessed_record_gone(
        self,
        offset: i64,
        witness: &Witness,
        since: SimTime,
    ) -> Option<Exemption> {
        let Some(acks) = witness.acks else { return self.committed_record_lost(offset, since) };
        let writer = &*witness.client;
        let mut losses =
            self.index().into_iter().flat_map(|at| self.checkers.losses_of_programs_at(at, offset));
        if let Some(loss) = losses.find(|loss| loss.entry.retry_at == Some(witness.at)) {
            return loss.exemption.clone();
        }

        // The ledger has no loss if the log has another attempt, if the topic is deleted, or if the transaction was aborted.
        let uncommitted = || {
            let mut drops = self.drops().filter(|it| it.until.at >= since && it.offsets.contains(&offset));
            let takeover = &drops.find(|it| !it.committed().contains(&offset))?.takeover;
            never_committed(offset, (takeover.epoch, takeover.leader), writer, acks)
        };
        let on_real_nodes = || weak_acks(writer, acks).filter(|_| self.checkers.real_nodes.is_some());
        self.committed_record_gone(offset, since).or_else(uncommitted).or_else(on_real_nodes)
    }

    /// Exempts a record that is not in the log, although no leader was seen to drop it.
    pub(in crate::suite) fn absent_write(
        self,
        offset: i64,
        message: Option<Message>,
        writer: &Writer,
        acks: i16,
    ) -> Option<Exemption> {
        let outcome = self.checkers.transactions.outcome(self.index()?, offset);
        if let Some(outcome) = outcome.filter(|_| writer.kind == WriterKind::Transactional) {
            return self.transaction(Checker::LostWrite, offset, &outcome);
        }
        // A leader epoch that the quorum has given out twice hides a drop.
        let metadata_loss = || self.evidence()?.copies.metadata_loss.clone();
        weak_acks(&writer.process, acks)
            .filter(|_| self.checkers.real_nodes.is_some())
            .or_else(|| self.missing_without_drop(offset, message))
            .or_else(metadata_loss)
    }
}
