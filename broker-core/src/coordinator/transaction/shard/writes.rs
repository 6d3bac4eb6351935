//! Appends state changes to the log. Once they are committed, applies them and responds.

use alloc::string::ToString;
use alloc::sync::Arc;
use bytes::Bytes;
use wire::batch::{BatchBuilder, BatchOptions};
use wire::records::TransactionLogKey;
use wire::sans_io::Nanos;
use wire::{ErrorCode, Rope};

use super::{Cx, DeferredEvent, EndWaiter, TransactionShard, Write, respond_added};
use crate::coordinator::transaction::state::{ProducerIdAndEpoch, Transaction, TransactionState};
use crate::coordinator::transaction::{respond_end, respond_init};
use crate::event::Event;
use crate::log::Verification;

impl TransactionShard {
    /// Writes a state change. No other change of the id is allowed until it is committed.
    pub(super) fn write_change(
        &mut self,
        cx: &mut Cx<'_, '_>,
        id: &Arc<str>,
        next: &Transaction,
        deferred: DeferredEvent,
    ) {
        let entry = self.entries.get_mut(id).expect("an id that is being changed has an entry");
        entry.pending = Some(next.state);
        let timeout = Nanos::from_millis(next.timeout_ms.max(0) as u64);
        let mut value = next.to_value();
        // Version 0 records lack the fields added in version 1.
        let version = i16::from(cx.server_version() >= 1);
        if version == 0 {
            value.previous_producer_id = -1;
            value.next_producer_id = -1;
            value.client_transaction_version = 0;
        }
        let value = value.encode_value(version).expect("a transaction fits into its record");
        self.write(cx, &[(id, Some(&value))], timeout, deferred);
    }

    pub(super) fn write(
        &mut self,
        cx: &mut Cx<'_, '_>,
        records: &[(&Arc<str>, Option<&[u8]>)],
        timeout: Nanos,
        deferred: DeferredEvent,
    ) {
        let mut builder = BatchBuilder::with_capacity(256);
        for (id, value) in records {
            let key = TransactionLogKey { transactional_id: id.to_string() };
            let key = key.encode_key().expect("a transactional id from a request fits in a record key");
            builder.append(cx.ctx.now.wall_ms, Some(&key), *value, &[]);
        }
        let batch: Bytes = builder
            .finish(cx.ctx.codecs, &BatchOptions::default())
            .expect("building an uncompressed batch cannot fail");
        let Cx { ctx, image, replicas, .. } = cx;
        let batch = Rope::from(batch);
        let appended = replicas.append_state(ctx, image, self.log(), self.epoch, &batch, Verification::Off);
        match appended {
            Ok(required_offset) => {
                let deadline = cx.ctx.now.mono + timeout;
                self.writes.push_back(Write { required_offset, deadline, deferred });
            }
            Err(error) => self.on_write_complete(cx, deferred, Err(map_append_error(error))),
        }
    }

    /// Returns true if any write is waiting for its commit.
    pub(in crate::coordinator::transaction) fn has_pending_writes(&self) -> bool {
        !self.writes.is_empty()
    }

    /// Completes the writes that were committed since the last call. Returns true if there were any.
    pub(in crate::coordinator::transaction) fn advance(&mut self, cx: &mut Cx<'_, '_>) -> bool {
        let mut progressed = false;
        while let Some(first) = self.writes.front() {
            let required = first.required_offset;
            let Some(result) = cx.replicas.state_committed(self.log(), self.epoch, required) else { break };
            let write = self.writes.pop_front().expect("the loop condition checked the first write");
            self.on_write_complete(cx, write.deferred, result.map_err(map_append_error));
            progressed = true;
        }
        self.markers.send(cx.ctx, self.partition, self.epoch);
        progressed
    }

    /// Completes a write. A failed change is discarded.
    pub(super) fn on_write_complete(
        &mut self,
        cx: &mut Cx<'_, '_>,
        deferred: DeferredEvent,
        result: Result<(), ErrorCode>,
    ) {
        match deferred {
            DeferredEvent::Init { token, id, next } => {
                let claim = ProducerIdAndEpoch { producer_id: next.producer_id, epoch: next.producer_epoch };
                let result = self.apply_change(cx, &id, next, result);
                respond_init(cx.ctx, token, result.map(|()| claim));
            }
            DeferredEvent::Add { waiter, id, next } => {
                let result = self.apply_change(cx, &id, next, result);
                respond_added(cx, waiter, result.err().unwrap_or(ErrorCode::NONE));
            }
            DeferredEvent::End { waiter, id, next } => {
                let result = self.apply_change(cx, &id, next, result);
                let claim = result.map(|()| self.start_completion(cx, &id));
                match waiter {
                    EndWaiter::Producer(token) => respond_end(cx.ctx, token, claim),
                    EndWaiter::Init(token) => {
                        let error = claim.err().unwrap_or(ErrorCode::CONCURRENT_TRANSACTIONS);
                        respond_init(cx.ctx, token, Err(error));
                    }
                    EndWaiter::None => {}
                }
                self.complete_if_written(cx, &id);
            }
            DeferredEvent::Complete { id, next } => match result {
                Ok(()) => {
                    self.apply_change(cx, &id, next, result).expect("applying a committed change cannot fail")
                }
                Err(ErrorCode::COORDINATOR_NOT_AVAILABLE) => {
                    self.incomplete.push((id, next));
                    self.retry_at.get_or_insert(cx.ctx.now.mono + cx.ctx.config.lifecycle.request_timeout);
                }
                // This broker has lost the log. The next coordinator completes the transaction.
                Err(_) => {}
            },
            DeferredEvent::Expire { ids } => {
                for id in ids {
                    match result {
                        Ok(()) => {
                            let Some(entry) = self.entries.remove(&id) else { continue };
                            cx.ctx.event(|| Event::TransactionStateChanged {
                                transactional_id: id,
                                producer_id: entry.current.producer_id,
                                producer_epoch: entry.current.producer_epoch,
                                from: Some(entry.current.state.name()),
                                to: TransactionState::Dead.name(),
                            });
                        }
                        Err(_) => {
                            self.entries
                                .get_mut(&id)
                                .expect("an expiring id keeps its entry until the write commits")
                                .pending = None
                        }
                    }
                }
            }
        }
    }

    fn apply_change(
        &mut self,
        cx: &mut Cx<'_, '_>,
        id: &Arc<str>,
        next: Transaction,
        result: Result<(), ErrorCode>,
    ) -> Result<(), ErrorCode> {
        let entry = self.entries.get_mut(id).expect("an id with a pending change keeps its entry");
        entry.pending = None;
        result?;
        let state = next.state;
        let before = entry.current.state;
        assert!(state.may_follow(before), "{id}: {} after {}", state.name(), before.name());
        let from = (!entry.is_new).then(|| entry.current.state.name());
        cx.ctx.event(|| Event::TransactionStateChanged {
            transactional_id: id.clone(),
            producer_id: next.producer_id,
            producer_epoch: next.producer_epoch,
            from,
            to: next.state.name(),
        });
        let open = |transaction: &Transaction| usize::from(transaction.state == TransactionState::Ongoing);
        self.open = self.open + open(&next) - open(&entry.current);
        entry.current = next;
        entry.is_new = false;
        Ok(())
    }
}

/// Maps an append error to the one that the client gets.
pub(super) fn map_append_error(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
        | ErrorCode::NOT_ENOUGH_REPLICAS
        | ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND
        | ErrorCode::REQUEST_TIMED_OUT => ErrorCode::COORDINATOR_NOT_AVAILABLE,
        ErrorCode::NOT_LEADER_OR_FOLLOWER | ErrorCode::KAFKA_STORAGE_ERROR => ErrorCode::NOT_COORDINATOR,
        ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE => ErrorCode::UNKNOWN_SERVER_ERROR,
        other => other,
    }
}
