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
use wire::drive::Instant;
use wire::{ErrorCode, Rope};

use super::ReplicaManager;
use super::partition::{PartitionIx, ProduceWaiter};
use super::purgatory::Waiting;
use super::session::{TopicKey, TopicRef};
use crate::ctx::Ctx;
use crate::event::Event;
use crate::log::{AppendError, AppendInfo, AppendTerms, RecordError};
use crate::metadata::MetadataImage;
use crate::mutant::Mutant;
use crate::net::RequestToken;

/// One partition of a produce request.
#[derive(Clone, Copy)]
pub(super) struct Incoming<'a> {
    pub topic: TopicRef<'a>,
    pub index: i32,
    pub records: Option<&'a Rope>,
}

/// Owned copies of a request's partitions, kept while the request waits.
pub(super) type Kept = Vec<(TopicKey, i32, Option<Rope>)>;

pub(super) fn keep(image: &MetadataImage, incoming: &[Incoming<'_>]) -> Kept {
    incoming.iter().map(|i| (key_of(image, i.topic), i.index, i.records.cloned())).collect()
}

pub(super) fn kept(parts: &Kept) -> SmallVec<[Incoming<'_>; 4]> {
    (parts.iter())
        .map(|(topic, index, records)| Incoming {
            topic: topic.as_ref(),
            index: *index,
            records: records.as_ref(),
        })
        .collect()
}

/// Parameters shared by all partitions of a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Terms {
    pub token: RequestToken,
    pub acks: i16,
    pub deadline: Instant,
    pub answer: Answer,
}

/// Type of response that an append request gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    Produce,
    /// WriteTxnMarkers.
    Markers,
}

/// Result of the append to one partition.
#[derive(Clone, Debug)]
pub(super) struct PartitionAnswer {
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
    pub at: Option<PartitionIx>,
    pub required_offset: i64,
    pub pending: bool,
}

impl PartitionAnswer {
    pub(super) fn refused(topic: TopicKey, index: i32, error: ErrorCode) -> PartitionAnswer {
        PartitionAnswer {
            topic,
            index,
            error,
            marker: None,
            base_offset: -1,
            log_append_time: -1,
            log_start_offset: -1,
            record_errors: Vec::new(),
            message: None,
            at: None,
            required_offset: -1,
            pending: false,
        }
    }
}

pub(super) type PartitionAnswers = Vec<PartitionAnswer>;

/// An acks=all request that waits for the high watermark.
#[derive(Clone, Debug)]
pub(super) struct DelayedProduce {
    terms: Terms,
    parts: PartitionAnswers,
    pending: u32,
}

/// A completed append whose effects on other requests are deferred until after this request's response.
#[derive(Clone, Copy)]
pub(super) struct Touched {
    pub at: PartitionIx,
    pub high_watermark_moved: bool,
}

impl ReplicaManager {
    /// Responds to a request or delays it, then completes other requests that its appends unblocked.
    pub(super) fn appended_all(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        terms: Terms,
        parts: PartitionAnswers,
        touched: SmallVec<[Touched; 4]>,
    ) {
        let appended = parts.iter().any(|p| p.error.is_none());
        let flushing = || touched.iter().any(|t| self.table.get(t.at).flush_barrier.is_some());
        if appended && (terms.acks == -1 || flushing()) {
            self.await_commit(ctx, image, terms, parts);
        } else {
            self.answer(ctx, image, &terms, parts);
        }
        for effect in &touched {
            if effect.high_watermark_moved {
                self.complete_produces(ctx, image, effect.at);
            }
        }
        self.complete_ready(ctx, image);
    }

    /// Appends to a local partition if this broker is its leader and the ISR is large enough for `acks`.
    #[allow(clippy::too_many_arguments, reason = "per-partition state of a request")]
    pub(super) fn append_to(
        &mut self,
        ctx: &mut Ctx<'_>,
        acks: i16,
        ix: PartitionIx,
        records: &Rope,
        terms_of_log: impl FnOnce(i32) -> AppendTerms,
        part: &mut PartitionAnswer,
        touched: &mut SmallVec<[Touched; 4]>,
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
        let terms_of_log = terms_of_log(partition.leader_epoch);
        let log = self.table.get_mut(ix).log_mut();
        match log.append_on_terms(ctx.now, ctx.disk, ctx.codecs, records, &terms_of_log) {
            Ok(mut info) => {
                // A duplicate appends nothing, but still waits for the original to be committed.
                if info.bytes > 0 {
                    self.appended(ctx, ix, &mut info, touched);
                }
                part.base_offset = info.base_offset;
                part.log_append_time = info.log_append_time;
                part.log_start_offset = info.log_start_offset;
                part.required_offset = info.last_offset + 1;
                part.at = Some(ix);
                Ok(())
            }
            Err(error) => Err(self.append_refused(ctx, ix, error, part)),
        }
    }

    /// Handles an append on the leader: notifies waiting fetches and tries to advance the high watermark.
    fn appended(
        &mut self,
        ctx: &mut Ctx<'_>,
        ix: PartitionIx,
        info: &mut AppendInfo,
        touched: &mut SmallVec<[Touched; 4]>,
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
        touched.push(Touched { at: ix, high_watermark_moved });
    }

    #[cold]
    #[inline(never)]
    fn append_refused(
        &mut self,
        ctx: &mut Ctx<'_>,
        ix: PartitionIx,
        error: AppendError,
        part: &mut PartitionAnswer,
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
                self.log_dir_failed(ctx, dir, &alloc::format!("{error}"));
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
        terms: Terms,
        mut parts: PartitionAnswers,
    ) {
        let mut pending = 0;
        for part in &mut parts {
            let (Some(ix), true) = (part.at, part.error.is_none()) else { continue };
            part.pending = if terms.acks == -1 {
                !self.committed(ix, part) && !ctx.config.mutants.has(Mutant::AckBeforeReplication)
            } else {
                self.table.get(ix).flush_barrier.is_some_and(|barrier| barrier >= part.required_offset)
            };
            pending += u32::from(part.pending);
        }
        if pending == 0 {
            return self.answer(ctx, image, &terms, parts);
        }
        // Kafka flushes synchronously while handling the request, so only the wait for replication can time
        // out.
        let terms = if terms.acks == -1 { terms } else { Terms { deadline: Instant(u64::MAX), ..terms } };
        let op = self.purgatory.produces.insert(DelayedProduce { terms, parts, pending });
        self.purgatory.timeouts.insert((terms.deadline, Waiting::Produce(op)));
        let delayed = self.purgatory.produces.get_mut(op).expect("the operation was inserted above");
        for part in delayed.parts.iter().filter(|p| p.pending) {
            let ix = part.at.expect("a pending partition has been appended to");
            let partition = self.table.get_mut(ix);
            let waiters = match terms.acks {
                -1 => &mut partition.produce_waiters,
                _ => &mut partition.flush_waiters,
            };
            // A duplicate batch waits at its original offset, so waiters for later offsets may already be
            // queued.
            let behind = |w: &&ProduceWaiter| w.required_offset > part.required_offset;
            let behind = waiters.iter().rev().take_while(behind).count();
            let waiter = ProduceWaiter { required_offset: part.required_offset, op };
            waiters.insert(waiters.len() - behind, waiter);
        }
    }

    /// Returns true if the wait for an append is over. Sets an error if it was committed with too few in-sync
    /// replicas.
    fn committed(&self, ix: PartitionIx, part: &mut PartitionAnswer) -> bool {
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
                    self.part_done(ctx, image, op, ix, error);
                }
                _ => return,
            }
        }
    }

    /// Acknowledges requests that were waiting only for a flush.
    pub(super) fn complete_flushed(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, ix: PartitionIx) {
        for waiter in core::mem::take(&mut self.table.get_mut(ix).flush_waiters) {
            self.part_done(ctx, image, waiter.op, ix, ErrorCode::NONE);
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
            self.part_done(ctx, image, waiter.op, ix, error);
        }
    }

    /// Completes one pending partition of a request. A request may list the same partition twice.
    fn part_done(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        op: u32,
        ix: PartitionIx,
        error: ErrorCode,
    ) {
        let delayed = self.purgatory.produces.get_mut(op).expect("a waiter is removed together with its delayed produce");
        let part = delayed.parts.iter_mut().find(|p| p.pending && p.at == Some(ix));
        let part = part.expect("every waiter has a pending partition in its request");
        part.pending = false;
        part.error = error;
        delayed.pending -= 1;
        if delayed.pending == 0 {
            let delayed = self.purgatory.produces.remove(op).expect("the delayed produce was looked up above");
            let was_there = self.purgatory.timeouts.remove(&(delayed.terms.deadline, Waiting::Produce(op)));
            assert!(was_there, "a delayed produce must have a registered timeout");
            self.answer(ctx, image, &delayed.terms, delayed.parts);
        }
    }

    /// Fails the pending partitions of a request that timed out. Their records may still be committed later.
    pub(super) fn produce_timed_out(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, op: u32) {
        let mut delayed = self.purgatory.produces.remove(op).expect("a timeout is removed together with its delayed produce");
        for part in delayed.parts.iter_mut().filter(|p| p.pending) {
            part.error = ErrorCode::REQUEST_TIMED_OUT;
            let ix = part.at.expect("a pending partition has been appended to");
            self.table.get_mut(ix).produce_waiters.retain(|w| w.op != op);
        }
        self.answer(ctx, image, &delayed.terms, delayed.parts);
    }

    /// Sends the response with the result of each partition.
    fn answer(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, terms: &Terms, parts: PartitionAnswers) {
        match terms.answer {
            Answer::Produce => self.answer_produce(ctx, image, terms, parts),
            Answer::Markers => self.answer_markers(ctx, terms, &parts),
        }
    }
}

pub(super) fn key_of(image: &MetadataImage, topic: TopicRef<'_>) -> TopicKey {
    match topic {
        TopicRef::Id(id) => TopicKey::Id(id),
        TopicRef::Name(name) => {
            TopicKey::Name(image.topics.topic_named(name).map_or_else(|| Arc::from(name), |t| t.name.clone()))
        }
    }
}
