//! Turns producers' requests into writes, or responds at once if nothing changes.

use alloc::sync::Arc;
use wire::ErrorCode;

use super::{AddWaiter, Cx, DeferredEvent, EndWaiter, IdSource, TransactionShard, respond_added};
use crate::coordinator::transaction::decide::{EndDecision, EndRequest, Entry, InitDecision};
use crate::coordinator::transaction::state::{Partition, ProducerIdAndEpoch, Transaction};
use crate::coordinator::transaction::{respond_end, respond_init};
use crate::net::RequestToken;

impl TransactionShard {
    pub(in crate::coordinator::transaction) fn init(
        &mut self,
        cx: &mut Cx<'_, '_>,
        ids: &mut IdSource<'_>,
        token: RequestToken,
        id: &str,
        timeout_ms: i32,
        claim: Option<ProducerIdAndEpoch>,
    ) {
        let now_ms = cx.ctx.now.wall_ms;
        let id: Arc<str> = match self.entries.get_key_value(id) {
            Some((known, _)) => known.clone(),
            None => {
                let producer_id = match ids.ids.generate(cx.ctx, ids.broker_epoch) {
                    Ok(producer_id) => producer_id,
                    Err(error) => return respond_init(cx.ctx, token, Err(error)),
                };
                let id: Arc<str> = Arc::from(id);
                let transaction = Transaction::new(producer_id, timeout_ms, now_ms);
                self.entries.insert(id.clone(), Entry::new(transaction, true));
                id
            }
        };
        let entry = &self.entries[&id];
        let ctx = &mut *cx.ctx;
        let mut next_id = || ids.ids.generate(ctx, ids.broker_epoch);
        match entry.init(timeout_ms, claim, now_ms, &mut next_id) {
            Err(error) => respond_init(cx.ctx, token, Err(error)),
            Ok(InitDecision::Transition(next)) => {
                self.write_change(cx, &id.clone(), &next.clone(), DeferredEvent::Init { token, id, next });
            }
            Ok(InitDecision::Abort) => self.abort(cx, ids, &id, EndWaiter::Init(token)),
        }
    }

    pub(in crate::coordinator::transaction) fn add_partitions(
        &mut self,
        cx: &mut Cx<'_, '_>,
        id: &str,
        claim: ProducerIdAndEpoch,
        partitions: &[Partition],
        client_version: i16,
        waiter: AddWaiter,
    ) {
        let now_ms = cx.ctx.now.wall_ms;
        let Some((id, entry)) = self.entries.get_key_value(id) else {
            return respond_added(cx, waiter, ErrorCode::INVALID_PRODUCER_ID_MAPPING);
        };
        let claim = entry.effective_claim(claim, cx.ctx.config.mutants);
        match entry.add_partitions(claim, partitions, client_version, now_ms) {
            Err(error) => respond_added(cx, waiter, error),
            Ok(None) => respond_added(cx, waiter, ErrorCode::NONE),
            Ok(Some(next)) => {
                let id = id.clone();
                self.write_change(cx, &id.clone(), &next.clone(), DeferredEvent::Add { waiter, id, next });
            }
        }
    }

    pub(in crate::coordinator::transaction) fn verify(
        &self,
        id: &str,
        claim: ProducerIdAndEpoch,
        partition: &Partition,
    ) -> Result<(), ErrorCode> {
        let entry = self.entries.get(id).ok_or(ErrorCode::INVALID_PRODUCER_ID_MAPPING)?;
        entry.verify(claim, partition)
    }

    pub(in crate::coordinator::transaction) fn end(
        &mut self,
        cx: &mut Cx<'_, '_>,
        ids: &mut IdSource<'_>,
        token: RequestToken,
        id: &str,
        request: EndRequest,
    ) {
        let now_ms = cx.ctx.now.wall_ms;
        let Some((id, entry)) = self.entries.get_key_value(id) else {
            return respond_end(cx.ctx, token, Err(ErrorCode::INVALID_PRODUCER_ID_MAPPING));
        };
        let ctx = &mut *cx.ctx;
        let request = entry.effective_end_request(request, ctx.config.mutants);
        let mut next_id = || ids.ids.generate(ctx, ids.broker_epoch);
        match entry.end(request, now_ms, &mut next_id) {
            Err(error) => respond_end(cx.ctx, token, Err(error)),
            Ok(EndDecision::Retry(claim)) => respond_end(cx.ctx, token, Ok(claim)),
            Ok(EndDecision::Decide(next)) => {
                let id = id.clone();
                let waiter = EndWaiter::Producer(token);
                self.write_change(cx, &id.clone(), &next.clone(), DeferredEvent::End { waiter, id, next });
            }
        }
    }

    /// Aborts an id's open transaction on the coordinator's initiative.
    pub(super) fn abort(
        &mut self,
        cx: &mut Cx<'_, '_>,
        ids: &mut IdSource<'_>,
        id: &Arc<str>,
        waiter: EndWaiter,
    ) {
        let version = cx.server_version();
        let entry = self.entries.get_mut(id).expect("an id that is being aborted has an entry");
        let ctx = &mut *cx.ctx;
        let now_ms = ctx.now.wall_ms;
        let mut next_id = || ids.ids.generate(ctx, ids.broker_epoch);
        match (entry.abort(version, now_ms, &mut next_id), waiter) {
            (Ok(next), waiter) => {
                self.write_change(cx, id, &next.clone(), DeferredEvent::End { waiter, id: id.clone(), next });
            }
            (Err(error), EndWaiter::Init(token)) => respond_init(cx.ctx, token, Err(error)),
            // No new producer id is available. The next timeout check finds the transaction again.
            (Err(_), _) => {}
        }
    }
}
