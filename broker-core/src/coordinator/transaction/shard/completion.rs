//! Completes a decided transaction: first its markers, and then its CompleteCommit or CompleteAbort record.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::{Cx, DeferredEvent, TransactionShard};
use crate::coordinator::transaction::markers::MarkerResult;
use crate::coordinator::transaction::state::{ProducerIdAndEpoch, TransactionState};
use crate::mutant::Mutant;
use crate::net::{CallOutcome, TransactionCall};

impl TransactionShard {
    /// Starts writing the markers of a committed decision. Returns the id and epoch that the producer
    /// continues with.
    pub(super) fn start_completion(&mut self, cx: &mut Cx<'_, '_>, id: &Arc<str>) -> ProducerIdAndEpoch {
        let entry = self.entries.get_mut(id).expect("a decided transaction has an entry");
        entry.fenced = false;
        let complete = entry.current.completed(cx.ctx.now.wall_ms);
        entry.pending = Some(complete.state);
        if cx.ctx.config.mutants.has(Mutant::MarkerLeftOut) && entry.current.partitions.len() > 1 {
            entry.current.partitions.pop_last();
        }
        let decided = entry.current.clone();
        let deleted = self.markers.add(cx.image, id, &decided, cx.ctx.now.mono);
        for written in deleted {
            self.entries
                .get_mut(id)
                .expect("the entry was looked up above")
                .current
                .partitions
                .remove(&written.partition);
        }
        ProducerIdAndEpoch { producer_id: complete.producer_id, epoch: complete.producer_epoch }
    }

    /// Writes a transaction's completion record once all its markers are written.
    pub(super) fn complete_if_written(&mut self, cx: &mut Cx<'_, '_>, id: &Arc<str>) {
        let Some(entry) = self.entries.get(id) else { return };
        let completing =
            matches!(entry.pending, Some(TransactionState::CompleteCommit | TransactionState::CompleteAbort));
        if !completing || !entry.current.state.is_prepared() || !entry.current.partitions.is_empty() {
            return;
        }
        if self
            .writes
            .iter()
            .any(|w| matches!(&w.deferred, DeferredEvent::Complete { id: other, .. } if other == id))
        {
            return;
        }
        let next = entry.current.completed(cx.ctx.now.wall_ms);
        self.write_change(cx, id, &next.clone(), DeferredEvent::Complete { id: id.clone(), next });
    }

    /// Writes the completion records again whose write has failed.
    ///
    /// Kafka does so whenever the thread that sends markers wakes up (`retryLogAppends`): for any marker of this
    /// broker, or else after `request.timeout.ms`. Until then, the producer gets CONCURRENT_TRANSACTIONS.
    pub(in crate::coordinator::transaction) fn retry_completions(&mut self, cx: &mut Cx<'_, '_>) {
        self.retry_at = None;
        for (id, next) in core::mem::take(&mut self.incomplete) {
            self.write_change(cx, &id.clone(), &next.clone(), DeferredEvent::Complete { id, next });
        }
    }

    /// Returns true if a completion record waits for a retry.
    pub(in crate::coordinator::transaction) fn has_failed_completions(&self) -> bool {
        !self.incomplete.is_empty()
    }

    pub(super) fn on_markers_written(&mut self, cx: &mut Cx<'_, '_>, written: Vec<MarkerResult>) {
        for MarkerResult { id, partition, error } in written {
            let Some(entry) = self.entries.get_mut(&id) else { continue };
            if error.is_error() {
                // A later epoch has taken over and will complete the transaction.
                self.markers.cancel(&id);
                continue;
            }
            if entry.current.state.is_prepared() {
                entry.current.partitions.remove(&partition);
            }
            self.complete_if_written(cx, &id);
        }
    }

    /// Handles the outcome of a WriteTxnMarkers request.
    pub(in crate::coordinator::transaction) fn handle_outcome(
        &mut self,
        cx: &mut Cx<'_, '_>,
        call: TransactionCall,
        outcome: CallOutcome,
    ) {
        let written = self.markers.on_response(call.id, outcome, cx.ctx.now.mono);
        self.on_markers_written(cx, written);
        self.markers.send(cx.ctx, self.partition, self.epoch);
    }
}
