//! Times out writes and transactions, and expires unused transactional ids.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::ErrorCode;
use wire::sans_io::{Instant, Nanos};

use super::writes::map_append_error;
use super::{Cx, DeferredEvent, EndWaiter, IdSource, TransactionShard, Write};
use crate::coordinator::transaction::state::TransactionState;

impl TransactionShard {
    pub(in crate::coordinator::transaction) fn deadline(&self) -> Option<Instant> {
        let times = [
            self.writes.iter().map(|w| w.deadline).min(),
            self.markers.retry_at,
            self.retry_at,
            (self.open > 0).then_some(self.abort_check),
            (!self.entries.is_empty()).then_some(self.expiry_check),
        ];
        times.into_iter().flatten().min()
    }

    pub(in crate::coordinator::transaction) fn on_timer(
        &mut self,
        cx: &mut Cx<'_, '_>,
        ids: &mut IdSource<'_>,
    ) {
        let now = cx.ctx.now.mono;
        let (overdue, remaining) =
            core::mem::take(&mut self.writes).into_iter().partition(|write: &Write| write.deadline <= now);
        self.writes = remaining;
        let overdue: VecDeque<Write> = overdue;
        for write in overdue {
            self.on_write_complete(cx, write.deferred, Err(map_append_error(ErrorCode::REQUEST_TIMED_OUT)));
        }
        let written = self.markers.on_timer(cx.image, now);
        self.on_markers_written(cx, written);
        if self.retry_at.is_some_and(|index| index <= now) {
            self.retry_completions(cx);
        }
        if advance_if_due(&mut self.abort_check, now, cx.ctx.config.transactions.abort_interval) {
            self.abort_timed_out(cx, ids);
        }
        if advance_if_due(&mut self.expiry_check, now, cx.ctx.config.transactions.expiry_interval) {
            self.expire(cx);
        }
        self.markers.send(cx.ctx, self.partition, self.epoch);
    }

    fn abort_timed_out(&mut self, cx: &mut Cx<'_, '_>, ids: &mut IdSource<'_>) {
        let now_ms = cx.ctx.now.wall_ms;
        let timed_out = self.entries.iter().filter(|(_, entry)| entry.has_timed_out(now_ms));
        let timed_out: Vec<Arc<str>> = timed_out.map(|(id, _)| id.clone()).collect();
        for id in timed_out {
            self.abort(cx, ids, &id, EndWaiter::None);
        }
    }

    fn expire(&mut self, cx: &mut Cx<'_, '_>) {
        let now_ms = cx.ctx.now.wall_ms;
        let expiration_ms = cx.ctx.config.transactions.id_expiration_ms;
        let expired = self.entries.iter().filter(|(_, entry)| entry.has_expired(now_ms, expiration_ms));
        let ids: Vec<Arc<str>> = expired.map(|(id, _)| id.clone()).collect();
        // Limit the number of tombstones to keep each batch small.
        for ids in ids.chunks(64) {
            for id in ids {
                self.entries.get_mut(id).expect("the id was collected from the entries above").pending =
                    Some(TransactionState::Dead);
            }
            let records: Vec<(&Arc<str>, Option<&[u8]>)> = ids.iter().map(|id| (id, None)).collect();
            let timeout = cx.ctx.config.lifecycle.request_timeout;
            self.write(cx, &records, timeout, DeferredEvent::Expire { ids: ids.to_vec() });
        }
    }
}

/// Returns true if a periodic deadline is due, and then moves it to its next run.
fn advance_if_due(deadline: &mut Instant, now: Instant, interval: Nanos) -> bool {
    if *deadline > now {
        return false;
    }
    *deadline = next_run(*deadline, now, interval);
    true
}

/// Returns the first run after `now` of a task that runs at a fixed rate from `start`.
pub(super) fn next_run(start: Instant, now: Instant, interval: Nanos) -> Instant {
    let runs = now.since(start).0 / interval.0.max(1) + 1;
    start + Nanos(runs * interval.0)
}
