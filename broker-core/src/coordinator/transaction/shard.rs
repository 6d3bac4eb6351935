//! One `__transaction_state` partition that this broker leads: its transactional ids and their pending
//! writes.
//!
//! A change is appended first; it takes effect and is acknowledged when it is committed. A commit or abort
//! decision is acknowledged as soon as it is committed, and its markers follow. Transactions that were
//! decided but not completed when the partition was loaded are completed by this coordinator. Follows Kafka's
//! `TransactionCoordinator` and `TransactionStateManager`.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;
use bytes::Bytes;
use wire::batch::{BatchBuilder, BatchOptions, Batches};
use wire::records::{TransactionLogKey, TransactionLogValue};
use wire::sans_io::{Instant, Nanos};
use wire::{ErrorCode, Rope};

use super::AddResult;
use super::decide::{EndRequest, Entry, InitDecision};
use super::markers::{MarkerResult, Markers};
use super::state::{Partition, ProducerIdAndEpoch, Transaction, TransactionState};
use crate::ctx::Ctx;
use crate::event::{Event, TopicPartition};
use crate::log::Verification;
use crate::metadata::{MetadataImage, TRANSACTION_TOPIC};
use crate::mutant::Mutant;
use crate::net::{CallOutcome, RequestToken, TransactionCall};
use crate::producer_ids::ProducerIds;
use crate::replica::{ReplicaManager, StatePartition};

/// Maximum decompressed size of a batch, in bytes.
const DECOMPRESSED_LIMIT: usize = 100 << 20;

/// Context of a call into a shard.
pub(super) struct Cx<'c, 'a> {
    pub ctx: &'c mut Ctx<'a>,
    pub image: &'c MetadataImage,
    pub replicas: &'c mut ReplicaManager,
    /// Results for requests that span several shards.
    pub added: &'c mut Vec<AddResult>,
}

impl Cx<'_, '_> {
    /// Returns the cluster's finalized `transaction.version`.
    fn server_version(&self) -> i16 {
        self.image.features.level("transaction.version")
    }
}

/// Source of new producer ids.
pub(super) struct IdSource<'i> {
    pub ids: &'i mut ProducerIds,
    pub broker_epoch: i64,
}

/// The request that waits for partitions to be added.
#[derive(Clone, Copy, Debug)]
pub(super) enum AddWaiter {
    /// AddOffsetsToTxn.
    Offsets(RequestToken),
    /// One transaction of an AddPartitionsToTxn request, by request id and index.
    Partitions { request: u64, index: usize },
}

/// The request that waits for a commit or abort decision.
#[derive(Clone, Copy, Debug)]
enum EndWaiter {
    Producer(RequestToken),
    /// InitProducerId, which the producer retries afterwards.
    Init(RequestToken),
    /// No request: the transaction timed out.
    None,
}

/// Continuation of a write.
#[derive(Clone, Debug)]
enum DeferredEvent {
    Init { token: RequestToken, id: Arc<str>, next: Transaction },
    Add { waiter: AddWaiter, id: Arc<str>, next: Transaction },
    End { waiter: EndWaiter, id: Arc<str>, next: Transaction },
    Complete { id: Arc<str>, next: Transaction },
    Expire { ids: Vec<Arc<str>> },
}

#[derive(Clone, Debug)]
struct Write {
    required_offset: i64,
    deadline: Instant,
    deferred: DeferredEvent,
}

/// The transactional ids of one partition.
#[derive(Clone, Debug)]
pub struct TransactionShard {
    pub(super) partition: i32,
    /// The leader epoch, used as coordinator epoch to fence the markers of earlier coordinators.
    pub(super) epoch: i32,
    pub(super) entries: BTreeMap<Arc<str>, Entry>,
    writes: VecDeque<Write>,
    markers: Markers,
    /// Completion records whose write failed. See [`TransactionShard::retry_completions`].
    incomplete: Vec<(Arc<str>, Transaction)>,
    retry_at: Option<Instant>,
    abort_check: Instant,
    expiry_check: Instant,
    /// Number of ongoing transactions.
    open: usize,
}

impl TransactionShard {
    /// Loads the partition and resumes the completion of decided transactions. The periodic checks count from
    /// `started_at`, the start of the coordinator.
    pub(super) fn load(
        cx: &mut Cx<'_, '_>,
        partition: i32,
        epoch: i32,
        started_at: Instant,
    ) -> Result<TransactionShard, ErrorCode> {
        let now = cx.ctx.now.mono;
        let mut shard = TransactionShard {
            partition,
            epoch,
            entries: BTreeMap::new(),
            writes: VecDeque::new(),
            markers: Markers::default(),
            incomplete: Vec::new(),
            retry_at: None,
            abort_check: next_run(started_at, now, cx.ctx.config.transactions.abort_interval),
            expiry_check: next_run(started_at, now, cx.ctx.config.transactions.expiry_interval),
            open: 0,
        };
        shard.read(cx)?;
        let open = |entry: &&Entry| entry.current.state == TransactionState::Ongoing;
        shard.open = shard.entries.values().filter(open).count();
        let name = TopicPartition { topic: Arc::from(TRANSACTION_TOPIC), partition };
        cx.ctx.event(|| Event::CoordinatorLoaded { partition: name, epoch });
        let decided = shard.entries.iter().filter(|(_, entry)| entry.current.state.is_prepared());
        let decided: Vec<Arc<str>> = decided.map(|(id, _)| id.clone()).collect();
        for id in decided {
            shard.start_completion(cx, &id);
            shard.complete_if_written(cx, &id);
        }
        shard.markers.send(cx.ctx, partition, epoch);
        Ok(shard)
    }

    fn log(&self) -> StatePartition<'static> {
        StatePartition { topic: TRANSACTION_TOPIC, partition: self.partition }
    }

    fn read(&mut self, cx: &mut Cx<'_, '_>) -> Result<(), ErrorCode> {
        let mut offset = None;
        loop {
            let records = cx.replicas.read_state(cx.ctx, self.log(), offset)?;
            let mut end = offset;
            for batch in Batches::new(&records).map_while(Result::ok) {
                end = Some(batch.header.next_offset());
                if batch.header.is_control() {
                    continue;
                }
                let Ok(records) = batch.records(cx.ctx.codecs, DECOMPRESSED_LIMIT) else { continue };
                for record in records.iter().map_while(Result::ok) {
                    self.replay(record.key, record.value);
                }
            }
            if end == offset {
                return Ok(());
            }
            offset = end;
        }
    }

    /// Applies a loaded record. Unknown records are skipped.
    fn replay(&mut self, key: Option<&[u8]>, value: Option<&[u8]>) {
        let Some(Ok(key)) = key.map(TransactionLogKey::decode_key) else { return };
        match value.map(TransactionLogValue::decode_value) {
            None => {
                self.entries.remove(&*key.transactional_id);
            }
            Some(Ok(value)) => {
                if let Some(transaction) = Transaction::from_value(&value) {
                    self.entries.insert(Arc::from(key.transactional_id), Entry::new(transaction, false));
                }
            }
            Some(Err(_)) => {}
        }
    }

    // --- requests

    pub(super) fn init(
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
                    Err(error) => return super::respond_init(cx.ctx, token, Err(error)),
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
            Err(error) => super::respond_init(cx.ctx, token, Err(error)),
            Ok(InitDecision::Transition(next)) => {
                self.write_change(cx, &id.clone(), &next.clone(), DeferredEvent::Init { token, id, next });
            }
            Ok(InitDecision::Abort) => self.abort(cx, ids, &id, EndWaiter::Init(token)),
        }
    }

    pub(super) fn add_partitions(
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

    pub(super) fn verify(
        &self,
        id: &str,
        claim: ProducerIdAndEpoch,
        partition: &Partition,
    ) -> Result<(), ErrorCode> {
        let entry = self.entries.get(id).ok_or(ErrorCode::INVALID_PRODUCER_ID_MAPPING)?;
        entry.verify(claim, partition)
    }

    pub(super) fn end(
        &mut self,
        cx: &mut Cx<'_, '_>,
        ids: &mut IdSource<'_>,
        token: RequestToken,
        id: &str,
        request: EndRequest,
    ) {
        use super::decide::EndDecision;
        let now_ms = cx.ctx.now.wall_ms;
        let Some((id, entry)) = self.entries.get_key_value(id) else {
            return super::respond_end(cx.ctx, token, Err(ErrorCode::INVALID_PRODUCER_ID_MAPPING));
        };
        let ctx = &mut *cx.ctx;
        let request = entry.effective_end_request(request, ctx.config.mutants);
        let mut next_id = || ids.ids.generate(ctx, ids.broker_epoch);
        match entry.end(request, now_ms, &mut next_id) {
            Err(error) => super::respond_end(cx.ctx, token, Err(error)),
            Ok(EndDecision::Retry(claim)) => super::respond_end(cx.ctx, token, Ok(claim)),
            Ok(EndDecision::Decide(next)) => {
                let id = id.clone();
                let waiter = EndWaiter::Producer(token);
                self.write_change(cx, &id.clone(), &next.clone(), DeferredEvent::End { waiter, id, next });
            }
        }
    }

    /// Aborts an id's open transaction on the coordinator's initiative.
    fn abort(&mut self, cx: &mut Cx<'_, '_>, ids: &mut IdSource<'_>, id: &Arc<str>, waiter: EndWaiter) {
        let version = cx.server_version();
        let entry = self.entries.get_mut(id).expect("an id that is being aborted has an entry");
        let ctx = &mut *cx.ctx;
        let now_ms = ctx.now.wall_ms;
        let mut next_id = || ids.ids.generate(ctx, ids.broker_epoch);
        match (entry.abort(version, now_ms, &mut next_id), waiter) {
            (Ok(next), waiter) => {
                self.write_change(cx, id, &next.clone(), DeferredEvent::End { waiter, id: id.clone(), next });
            }
            (Err(error), EndWaiter::Init(token)) => super::respond_init(cx.ctx, token, Err(error)),
            // No new producer id is available. The next timeout check finds the transaction again.
            (Err(_), _) => {}
        }
    }

    // --- writing

    /// Writes a state change. No other change of the id is allowed until it is committed.
    fn write_change(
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
            (value.previous_producer_id, value.next_producer_id) = (-1, -1);
            value.client_transaction_version = 0;
        }
        let value = value.encode_value(version).expect("a transaction fits into its record");
        self.write(cx, &[(id, Some(&value))], timeout, deferred);
    }

    fn write(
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
        let (batch, off) = (Rope::from(batch), Verification::Off);
        let appended = replicas.append_state(ctx, image, self.log(), self.epoch, &batch, off);
        match appended {
            Ok(required_offset) => {
                let deadline = cx.ctx.now.mono + timeout;
                self.writes.push_back(Write { required_offset, deadline, deferred });
            }
            Err(error) => self.on_write_complete(cx, deferred, Err(map_append_error(error))),
        }
    }

    /// Returns true if any write is waiting for its commit.
    pub(super) fn has_pending_writes(&self) -> bool {
        !self.writes.is_empty()
    }

    /// Completes the writes that were committed since the last call. Returns true if there were any.
    pub(super) fn advance(&mut self, cx: &mut Cx<'_, '_>) -> bool {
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
    fn on_write_complete(
        &mut self,
        cx: &mut Cx<'_, '_>,
        deferred: DeferredEvent,
        result: Result<(), ErrorCode>,
    ) {
        match deferred {
            DeferredEvent::Init { token, id, next } => {
                let claim = ProducerIdAndEpoch { producer_id: next.producer_id, epoch: next.producer_epoch };
                let result = self.apply_change(cx, &id, next, result);
                super::respond_init(cx.ctx, token, result.map(|()| claim));
            }
            DeferredEvent::Add { waiter, id, next } => {
                let result = self.apply_change(cx, &id, next, result);
                respond_added(cx, waiter, result.err().unwrap_or(ErrorCode::NONE));
            }
            DeferredEvent::End { waiter, id, next } => {
                let result = self.apply_change(cx, &id, next, result);
                let claim = result.map(|()| self.start_completion(cx, &id));
                match waiter {
                    EndWaiter::Producer(token) => super::respond_end(cx.ctx, token, claim),
                    EndWaiter::Init(token) => {
                        let error = claim.err().unwrap_or(ErrorCode::CONCURRENT_TRANSACTIONS);
                        super::respond_init(cx.ctx, token, Err(error));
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
        let (state, before) = (next.state, entry.current.state);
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

    // --- completing

    /// Starts writing the markers of a committed decision. Returns the id and epoch that the producer
    /// continues with.
    fn start_completion(&mut self, cx: &mut Cx<'_, '_>, id: &Arc<str>) -> ProducerIdAndEpoch {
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
    fn complete_if_written(&mut self, cx: &mut Cx<'_, '_>, id: &Arc<str>) {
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
    pub(super) fn retry_completions(&mut self, cx: &mut Cx<'_, '_>) {
        self.retry_at = None;
        for (id, next) in core::mem::take(&mut self.incomplete) {
            self.write_change(cx, &id.clone(), &next.clone(), DeferredEvent::Complete { id, next });
        }
    }

    /// Returns true if a completion record waits for a retry.
    pub(super) fn has_failed_completions(&self) -> bool {
        !self.incomplete.is_empty()
    }

    fn on_markers_written(&mut self, cx: &mut Cx<'_, '_>, written: Vec<MarkerResult>) {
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
    pub(super) fn handle_outcome(
        &mut self,
        cx: &mut Cx<'_, '_>,
        call: TransactionCall,
        outcome: CallOutcome,
    ) {
        let written = self.markers.on_response(call.id, outcome, cx.ctx.now.mono);
        self.on_markers_written(cx, written);
        self.markers.send(cx.ctx, self.partition, self.epoch);
    }

    // --- timers

    pub(super) fn deadline(&self) -> Option<Instant> {
        let times = [
            self.writes.iter().map(|w| w.deadline).min(),
            self.markers.retry_at,
            self.retry_at,
            (self.open > 0).then_some(self.abort_check),
            (!self.entries.is_empty()).then_some(self.expiry_check),
        ];
        times.into_iter().flatten().min()
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, '_>, ids: &mut IdSource<'_>) {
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

    /// Fails all pending requests with NOT_COORDINATOR after losing the partition.
    pub(super) fn unload(mut self, cx: &mut Cx<'_, '_>) {
        for write in core::mem::take(&mut self.writes) {
            let error = ErrorCode::NOT_COORDINATOR;
            match write.deferred {
                DeferredEvent::Init { token, .. } => super::respond_init(cx.ctx, token, Err(error)),
                DeferredEvent::Add { waiter, .. } => respond_added(cx, waiter, error),
                DeferredEvent::End { waiter: EndWaiter::Producer(token), .. } => {
                    super::respond_end(cx.ctx, token, Err(error));
                }
                DeferredEvent::End { waiter: EndWaiter::Init(token), .. } => {
                    super::respond_init(cx.ctx, token, Err(error));
                }
                DeferredEvent::End { waiter: EndWaiter::None, .. }
                | DeferredEvent::Complete { .. }
                | DeferredEvent::Expire { .. } => {}
            }
        }
        let partition = TopicPartition { topic: Arc::from(TRANSACTION_TOPIC), partition: self.partition };
        cx.ctx.event(|| Event::CoordinatorUnloaded { partition });
    }

    /// Panics if the shard holds work that would never be completed.
    pub(super) fn check_invariants(&self) {
        let mut open = 0;
        for (id, entry) in &self.entries {
            open += usize::from(entry.current.state == TransactionState::Ongoing);
            if entry.current.state.is_prepared() {
                assert!(
                    entry.pending.is_some(),
                    "{id}: a decided transaction must have a pending completion"
                );
            }
        }
        assert_eq!(
            self.open, open,
            "the count of open transactions must be exact, or they would not time out"
        );
        for write in &self.writes {
            let (DeferredEvent::Init { id, next, .. }
            | DeferredEvent::Add { id, next, .. }
            | DeferredEvent::End { id, next, .. }
            | DeferredEvent::Complete { id, next }) = &write.deferred
            else {
                continue;
            };
            let pending = self.entries.get(id).and_then(|entry| entry.pending);
            assert_eq!(pending, Some(next.state), "{id}: the pending state must match the write in flight");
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
fn next_run(start: Instant, now: Instant, interval: Nanos) -> Instant {
    let runs = now.since(start).0 / interval.0.max(1) + 1;
    start + Nanos(runs * interval.0)
}

fn respond_added(cx: &mut Cx<'_, '_>, waiter: AddWaiter, error: ErrorCode) {
    match waiter {
        AddWaiter::Offsets(token) => super::respond_add_offsets(cx.ctx, token, error),
        AddWaiter::Partitions { request, index } => cx.added.push(AddResult { request, index, error }),
    }
}

/// Maps an append error to the one that the client gets.
fn map_append_error(error: ErrorCode) -> ErrorCode {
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
