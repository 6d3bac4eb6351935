//! Appends to partitions that this broker leads, and waiting for those appends to be committed.
//!
//! Produce requests, transaction markers and coordinator records share this path: the batch is appended to
//! the log, waiting fetches and the high watermark are updated, and an `acks=all` request is acknowledged
//! once every in-sync replica has the batch. Follows Kafka's `ReplicaManager.appendRecords`,
//! `Partition.appendRecordsToLeader` and `DelayedProduce`.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use smallvec::SmallVec;
use wire::sans_io::Instant;
use wire::{ErrorCode, Rope};

use super::ReplicaManager;
use super::partition::{PartitionIx, ProduceWaiter};
use super::purgatory::DelayedOp;
use super::session::{TopicKey, TopicRef};
use crate::ctx::Ctx;
use crate::event::Event;
use crate::log::{AppendError, AppendInfo, LeaderAppendParams, RecordError};
use crate::metadata::MetadataImage;
use crate::mutant::Mutant;
use crate::net::RequestToken;

/// One partition of a produce request.
#[derive(Clone, Copy)]
pub(super) struct ProducePartition<'a> {
    pub topic: TopicRef<'a>,
    pub index: i32,
    pub records: Option<&'a Rope>,
    /// The authorizer's error, or NONE. A refused partition has no records.
    pub refusal: ErrorCode,
}

/// Owned copies of a request's partitions, kept while the request waits.
pub(super) type OwnedPartitions = Vec<(TopicKey, i32, Option<Rope>, ErrorCode)>;

pub(super) fn to_owned_partitions(
    image: &MetadataImage,
    partitions: &[ProducePartition<'_>],
) -> OwnedPartitions {
    partitions.iter().map(|i| (topic_key(image, i.topic), i.index, i.records.cloned(), i.refusal)).collect()
}

pub(super) fn borrow_partitions(parts: &OwnedPartitions) -> SmallVec<ProducePartition<'_>, 4> {
    (parts.iter())
        .map(|(topic, index, records, refusal)| ProducePartition {
            topic: topic.as_ref(),
            index: *index,
            records: records.as_ref(),
            refusal: *refusal,
        })
        .collect()
}

/// Parameters shared by all partitions of a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct AppendParams {
    pub token: RequestToken,
    pub acks: i16,
    pub deadline: Instant,
    pub response_kind: ResponseKind,
}

/// Type of response that an append request gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ResponseKind {
    Produce,
    /// WriteTxnMarkers.
    Markers,
}

/// Result of the append to one partition.
#[derive(Clone, Debug)]
pub(super) struct PartitionResult {
    pub topic: TopicKey,
    pub index: i32,
    pub error: ErrorCode,
    /// For a marker, its index in the request and its producer id.
    pub marker: Option<(u32, i64)>,
    pub base_offset: i64,
    pub log_append_time: i64,
    pub log_start_offset: i64,
    pub record_errors: Vec<RecordError>,
    pub message: Option<String>,
    /// The partition, if the append succeeded.
    pub partition_ix: Option<PartitionIx>,
    pub required_offset: i64,
    pub pending: bool,
}

impl PartitionResult {
    pub(super) fn new(topic: TopicKey, index: i32, error: ErrorCode) -> PartitionResult {
        PartitionResult {
            topic,
            index,
            error,
            marker: None,
            base_offset: -1,
            log_append_time: -1,
            log_start_offset: -1,
            record_errors: Vec::new(),
            message: None,
            partition_ix: None,
            required_offset: -1,
            pending: false,
        }
    }
}

pub(super) type PartitionResults = Vec<PartitionResult>;

/// An acks=all request that waits for the high watermark.
#[derive(Clone, Debug)]
pub(super) struct DelayedProduce {
    params: AppendParams,
    parts: PartitionResults,
    pending: u32,
}

/// A completed append whose effects on other requests are deferred until after this request's response.
#[derive(Clone, Copy)]
pub(super) struct AppendEffect {
    pub partition_ix: PartitionIx,
    pub high_watermark_moved: bool,
}

impl ReplicaManager {
    /// Responds to a request or delays it, then completes other requests that its appends unblocked.
    pub(super) fn complete_appends(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        params: AppendParams,
        parts: PartitionResults,
        effects: SmallVec<AppendEffect, 4>,
    ) {
        let appended = parts.iter().any(|p| p.error.is_none());
        let flushing = || effects.iter().any(|t| self.table.get(t.partition_ix).flush_barrier.is_some());
        if appended && (params.acks == -1 || flushing()) {
            self.await_commit(ctx, image, params, parts);
        } else {
            self.send_append_response(ctx, image, &params, parts);
        }
        for effect in &effects {
            if effect.high_watermark_moved {
                self.complete_produces(ctx, image, effect.partition_ix);
            }
        }
        self.complete_ready(ctx, image);
    }

    /// Appends to a local partition if this broker is its leader and the ISR is large enough for `acks`.
    #[allow(clippy::too_many_arguments, reason = "per-partition state of a request")]
    pub(super) fn append_to_leader(
        &mut self,
        ctx: &mut Ctx<'_>,
        acks: i16,
        ix: PartitionIx,
        records: &Rope,
        log_params: impl FnOnce(i32) -> LeaderAppendParams,
        part: &mut PartitionResult,
        effects: &mut SmallVec<AppendEffect, 4>,
    ) -> Result<(), ErrorCode> {
        let partition = self.table.get(ix);
        if partition.log.is_none() {
            return Err(ErrorCode::KAFKA_STORAGE_ERROR);
        }
        let view = partition.view(&self.brokers, self.settings.lag_time_max);
        let view = view.ok_or(ErrorCode::NOT_LEADER_OR_FOLLOWER)?;
        if acks == -1 && view.is_under_min_isr() {
            part.log_start_offset = partition.log().log_start_offset();
            return Err(ErrorCode::NOT_ENOUGH_REPLICAS);
        }
        let log_params = log_params(partition.leader_epoch);
        let log = self.table.get_mut(ix).log_mut();
        match log.append_as_leader_with(ctx.now, ctx.disk, ctx.codecs, records, &log_params) {
            Ok(mut info) => {
                // A duplicate appends nothing, but still waits for the original to be committed.
                if info.bytes > 0 {
                    self.on_leader_append(ctx, ix, &mut info, effects);
                }
                part.base_offset = info.base_offset;
                part.log_append_time = info.log_append_time;
                part.log_start_offset = info.log_start_offset;
                part.required_offset = info.last_offset + 1;
                part.partition_ix = Some(ix);
                Ok(())
            }
            Err(error) => Err(self.on_append_error(ctx, ix, error, part)),
        }
    }

    /// Handles an append on the leader: notifies waiting fetches and tries to advance the high watermark.
    fn on_leader_append(
        &mut self,
        ctx: &mut Ctx<'_>,
        ix: PartitionIx,
        info: &mut AppendInfo,
        effects: &mut SmallVec<AppendEffect, 4>,
    ) {
        let partition = self.table.get(ix);
        ctx.out.event(|| Event::RecordsAppended {
            partition: partition.name(),
            base_offset: info.base_offset,
            log_end_offset: info.last_offset + 1,
            epoch: partition.leader_epoch,
            as_leader: true,
            batches: core::mem::take(&mut info.marks),
        });
        self.notify_appended(ctx.now.mono, ix, info.bytes, info.rolled);
        self.after_log_change(ix);
        let high_watermark_moved = self.move_high_watermark(ctx, ix);
        self.table.get(ix).check_invariants(self.node_id);
        effects.push(AppendEffect { partition_ix: ix, high_watermark_moved });
    }

    #[cold]
    #[inline(never)]
    fn on_append_error(
        &mut self,
        ctx: &mut Ctx<'_>,
        ix: PartitionIx,
        error: AppendError,
        part: &mut PartitionResult,
    ) -> ErrorCode {
        let log_start = self.table.get(ix).log().log_start_offset();
        match error {
            AppendError::InvalidRecord { message, record_errors } => {
                part.log_start_offset = log_start;
                part.message = (!record_errors.is_empty()).then_some(message);
                part.record_errors = record_errors;
                ErrorCode::INVALID_RECORD
            }
            AppendError::InvalidTimestamp { message, record_errors } => {
                part.log_start_offset = log_start;
                part.message = (!record_errors.is_empty()).then_some(message);
                part.record_errors = record_errors;
                ErrorCode::INVALID_TIMESTAMP
            }
            AppendError::UnsupportedCompression { .. } => {
                part.log_start_offset = log_start;
                ErrorCode::UNSUPPORTED_COMPRESSION_TYPE
            }
            AppendError::Corrupt { .. } => ErrorCode::CORRUPT_MESSAGE,
            AppendError::MessageTooLarge { .. } => ErrorCode::MESSAGE_TOO_LARGE,
            AppendError::RecordListTooLarge { .. } => ErrorCode::RECORD_LIST_TOO_LARGE,
            AppendError::OutOfOrderSequence { .. } => ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER,
            AppendError::InvalidProducerEpoch { .. } => ErrorCode::INVALID_PRODUCER_EPOCH,
            AppendError::InvalidTxnState { .. } => ErrorCode::INVALID_TXN_STATE,
            AppendError::CoordinatorFenced { .. } => ErrorCode::TRANSACTION_COORDINATOR_FENCED,
            AppendError::UnexpectedOffset { .. } => ErrorCode::UNKNOWN_SERVER_ERROR,
            AppendError::Disk(error) => {
                let dir = self.table.get(ix).dir;
                self.fail_log_dir(ctx, dir, &alloc::format!("{error}"));
                ErrorCode::KAFKA_STORAGE_ERROR
            }
        }
    }

    // --- acks=all

    /// Responds if all partitions are already committed, and otherwise adds the request to the purgatory.
    fn await_commit(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        params: AppendParams,
        mut parts: PartitionResults,
    ) {
        let mut pending = 0;
        for part in &mut parts {
            let (Some(ix), true) = (part.partition_ix, part.error.is_none()) else { continue };
            part.pending = if params.acks == -1 {
                !self.check_committed(ix, part) && !ctx.config.mutants.has(Mutant::AckBeforeReplication)
            } else {
                self.table.get(ix).flush_barrier.is_some_and(|barrier| barrier >= part.required_offset)
            };
            pending += u32::from(part.pending);
        }
        if pending == 0 {
            return self.send_append_response(ctx, image, &params, parts);
        }
        // Kafka flushes synchronously while handling the request, so only the wait for replication can time
        // out.
        let params =
            if params.acks == -1 { params } else { AppendParams { deadline: Instant(u64::MAX), ..params } };
        let op = self.purgatory.produces.insert(DelayedProduce { params, parts, pending });
        self.purgatory.timeouts.insert((params.deadline, DelayedOp::Produce(op)));
        let delayed = self.purgatory.produces.get_mut(op).expect("the operation was inserted above");
        for part in delayed.parts.iter().filter(|p| p.pending) {
            let ix = part.partition_ix.expect("a pending partition has been appended to");
            let partition = self.table.get_mut(ix);
            let waiters = match params.acks {
                -1 => &mut partition.produce_waiters,
                _ => &mut partition.flush_waiters,
            };
            // A duplicate batch waits at its original offset, so waiters for later offsets may already be
            // queued.
            let later = |w: &&ProduceWaiter| w.required_offset > part.required_offset;
            let later = waiters.iter().rev().take_while(later).count();
            let waiter = ProduceWaiter { required_offset: part.required_offset, op };
            waiters.insert(waiters.len() - later, waiter);
        }
    }

    /// Returns true if the wait for an append is over. Sets an error if it was committed with too few in-sync
    /// replicas.
    fn check_committed(&self, ix: PartitionIx, part: &mut PartitionResult) -> bool {
        let partition = self.table.get(ix);
        let Some(view) = partition.view(&self.brokers, self.settings.lag_time_max) else {
            // The log directory failed while a later partition of the same request was appended.
            part.error = ErrorCode::KAFKA_STORAGE_ERROR;
            return true;
        };
        if partition.log().high_watermark() < part.required_offset {
            return false;
        }
        if view.effective_min_isr() > view.isr.maximal_len() {
            part.error = ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND;
        }
        true
    }

    /// Acknowledges the appends below the high watermark.
    pub(super) fn complete_produces(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, ix: PartitionIx) {
        let partition = self.table.get(ix);
        let Some(view) = partition.view(&self.brokers, self.settings.lag_time_max) else { return };
        let error = if view.effective_min_isr() > view.isr.maximal_len() {
            ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND
        } else {
            ErrorCode::NONE
        };
        let high_watermark = partition.log().high_watermark();
        loop {
            let waiters = &mut self.table.get_mut(ix).produce_waiters;
            match waiters.front() {
                Some(first) if first.required_offset <= high_watermark => {
                    let op = waiters.pop_front().expect("the first waiter was checked above").op;
                    self.complete_partition(ctx, image, op, ix, error);
                }
                _ => return,
            }
        }
    }

    /// Acknowledges requests that were waiting only for a flush.
    pub(super) fn complete_flushed(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, ix: PartitionIx) {
        for waiter in core::mem::take(&mut self.table.get_mut(ix).flush_waiters) {
            self.complete_partition(ctx, image, waiter.op, ix, ErrorCode::NONE);
        }
    }

    /// Fails all waiting appends after the loss of leadership, the log directory or the replica.
    pub(super) fn fail_produces(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        ix: PartitionIx,
        error: ErrorCode,
    ) {
        let partition = self.table.get_mut(ix);
        let committing = core::mem::take(&mut partition.produce_waiters);
        let flushing = core::mem::take(&mut partition.flush_waiters);
        for waiter in committing.into_iter().chain(flushing) {
            self.complete_partition(ctx, image, waiter.op, ix, error);
        }
    }

    /// Completes one pending partition of a request. A request may list the same partition twice.
    fn complete_partition(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        op: u32,
        ix: PartitionIx,
        error: ErrorCode,
    ) {
        let delayed = self
            .purgatory
            .produces
            .get_mut(op)
            .expect("a waiter is removed together with its delayed produce");
        let part = delayed.parts.iter_mut().find(|p| p.pending && p.partition_ix == Some(ix));
        let part = part.expect("every waiter has a pending partition in its request");
        part.pending = false;
        part.error = error;
        delayed.pending -= 1;
        if delayed.pending == 0 {
            let delayed =
                self.purgatory.produces.remove(op).expect("the delayed produce was looked up above");
            let removed = self.purgatory.timeouts.remove(&(delayed.params.deadline, DelayedOp::Produce(op)));
            assert!(removed, "a delayed produce must have a registered timeout");
            self.send_append_response(ctx, image, &delayed.params, delayed.parts);
        }
    }

    /// Fails the pending partitions of a request that timed out. Their records may still be committed later.
    pub(super) fn on_produce_timeout(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, op: u32) {
        let mut delayed = self
            .purgatory
            .produces
            .remove(op)
            .expect("a timeout is removed together with its delayed produce");
        for part in delayed.parts.iter_mut().filter(|p| p.pending) {
            part.error = ErrorCode::REQUEST_TIMED_OUT;
            let ix = part.partition_ix.expect("a pending partition has been appended to");
            self.table.get_mut(ix).produce_waiters.retain(|w| w.op != op);
        }
        self.send_append_response(ctx, image, &delayed.params, delayed.parts);
    }

    /// Sends the response with the result of each partition.
    fn send_append_response(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        params: &AppendParams,
        parts: PartitionResults,
    ) {
        match params.response_kind {
            ResponseKind::Produce => self.respond_to_produce(ctx, image, params, parts),
            ResponseKind::Markers => self.respond_to_markers(ctx, params, &parts),
        }
    }
}

pub(super) fn topic_key(image: &MetadataImage, topic: TopicRef<'_>) -> TopicKey {
    match topic {
        TopicRef::Id(id) => TopicKey::Id(id),
        TopicRef::Name(name) => {
            TopicKey::Name(image.topics.topic_named(name).map_or_else(|| Arc::from(name), |t| t.name.clone()))
        }
    }
}
