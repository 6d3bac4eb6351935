//! DeleteRecords (KIP-107). The leader raises its log start offset immediately, and responds once all live
//! replicas have done so.

use alloc::borrow::Cow;
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::ErrorCode;
use wire::messages::delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult};
use wire::messages::{DeleteRecordsRequest, DeleteRecordsResponse};
use wire::sans_io::Instant;
use wire::topic_name::is_internal;

use super::ReplicaManager;
use super::partition::PartitionIx;
use super::purgatory::DelayedOp;
use super::session::TopicRef;
use crate::ctx::Ctx;
use crate::event::Event;
use crate::metadata::MetadataImage;
use crate::net::RequestToken;

/// Special offset that means the high watermark.
const HIGH_WATERMARK: i64 = -1;

/// Status of one partition of a request.
#[derive(Clone, Debug)]
struct PartitionStatus {
    topic: Arc<str>,
    index: i32,
    error: ErrorCode,
    low_watermark: i64,
    partition_ix: Option<PartitionIx>,
    required_offset: i64,
    pending: bool,
}

/// A DeleteRecords request that waits for low watermarks.
#[derive(Clone, Debug)]
pub(super) struct DelayedDelete {
    token: RequestToken,
    deadline: Instant,
    parts: Vec<PartitionStatus>,
}

impl ReplicaManager {
    /// Handles a DeleteRecords request.
    pub fn handle_delete_records(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        token: RequestToken,
        request: &DeleteRecordsRequest<'_>,
    ) {
        let mut parts = Vec::new();
        for topic in &request.topics {
            let name = self.topic_name(image, TopicRef::Name(&topic.name));
            for p in &topic.partitions {
                let mut part = PartitionStatus {
                    topic: name.clone(),
                    index: p.partition_index,
                    error: ErrorCode::NONE,
                    low_watermark: -1,
                    partition_ix: None,
                    required_offset: -1,
                    pending: false,
                };
                if let Err(error) = self.delete_on_leader(ctx, image, p.offset, &mut part) {
                    part.error = error;
                }
                parts.push(part);
            }
        }
        let deadline = ctx.now.mono.plus_millis(request.timeout_ms.max(0) as u64);
        let delayed = DelayedDelete { token, deadline, parts };
        if !delayed.parts.iter().any(|p| p.pending) {
            send_response(ctx, &delayed);
        } else {
            let pending_partitions: Vec<PartitionIx> =
                delayed.parts.iter().filter(|p| p.pending).filter_map(|p| p.partition_ix).collect();
            let op = self.purgatory.deletes.insert(delayed);
            self.purgatory.timeouts.insert((deadline, DelayedOp::DeleteRecords(op)));
            for ix in pending_partitions {
                self.table.get_mut(ix).delete_waiters.push(op);
            }
        }
        self.finish_input(ctx, image);
    }

    fn delete_on_leader(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        offset: i64,
        part: &mut PartitionStatus,
    ) -> Result<(), ErrorCode> {
        let name = TopicRef::Name(&part.topic);
        let located =
            self.table.find(name, part.index).ok_or_else(|| super::not_hosted_error(image, name, part.index));
        if let Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) = located {
            return Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        }
        if is_internal(&part.topic) {
            return Err(ErrorCode::INVALID_TOPIC_EXCEPTION);
        }
        let ix = located?;
        let log = self.table.get(ix).local_log(-1, true)?;
        if log.config().compact && !log.config().delete {
            return Err(ErrorCode::POLICY_VIOLATION);
        }
        let high_watermark = log.high_watermark();
        let offset = if offset == HIGH_WATERMARK { high_watermark } else { offset };
        if offset < 0 || offset > high_watermark {
            return Err(ErrorCode::OFFSET_OUT_OF_RANGE);
        }
        self.raise_log_start(ctx, ix, offset);
        part.low_watermark =
            self.table.get(ix).low_watermark(&self.brokers).expect("leadership was checked above");
        part.required_offset = offset;
        part.partition_ix = Some(ix);
        part.pending = part.low_watermark < offset;
        Ok(())
    }

    /// Raises a replica's log start offset to `offset`, if it is lower.
    pub(super) fn raise_log_start(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx, offset: i64) {
        let log = self.table.get_mut(ix).log_mut();
        let from = log.log_start_offset();
        if log.increment_log_start_offset(ctx.disk, offset) {
            let partition = self.table.get(ix);
            let to = partition.log().log_start_offset();
            let expired = false;
            ctx.out.event(|| Event::LogStartOffsetAdvanced {
                partition: partition.name(),
                from,
                to,
                expired,
            });
            self.notify_changed(ix, false);
            self.after_log_change(ix);
        }
    }

    /// Completes requests that wait for the low watermark. Called when a log start offset or the set of live
    /// brokers changes.
    pub(super) fn check_low_watermark(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx) {
        let partition = self.table.get(ix);
        if partition.delete_waiters.is_empty() {
            return;
        }
        let Some(low_watermark) = partition.low_watermark(&self.brokers) else { return };
        for op in partition.delete_waiters.clone() {
            let delayed = self
                .purgatory
                .deletes
                .get_mut(op)
                .expect("a waiter is removed together with its delayed delete");
            for part in delayed.parts.iter_mut().filter(|p| p.pending && p.partition_ix == Some(ix)) {
                if low_watermark >= part.required_offset {
                    (part.pending, part.low_watermark) = (false, low_watermark);
                }
            }
            self.try_complete_delete(ctx, ix, op);
        }
    }

    /// Fails all requests that wait for this partition.
    pub(super) fn fail_deletes(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx, error: ErrorCode) {
        for op in self.table.get(ix).delete_waiters.clone() {
            let delayed = self
                .purgatory
                .deletes
                .get_mut(op)
                .expect("a waiter is removed together with its delayed delete");
            for part in delayed.parts.iter_mut().filter(|p| p.pending && p.partition_ix == Some(ix)) {
                (part.pending, part.low_watermark, part.error) = (false, -1, error);
            }
            self.try_complete_delete(ctx, ix, op);
        }
    }

    fn try_complete_delete(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx, op: u32) {
        let delayed =
            self.purgatory.deletes.get_mut(op).expect("a waiter is removed together with its delayed delete");
        if !delayed.parts.iter().any(|p| p.pending && p.partition_ix == Some(ix)) {
            self.table.get_mut(ix).delete_waiters.retain(|w| *w != op);
        }
        if !delayed.parts.iter().any(|p| p.pending) {
            let delayed = self.purgatory.deletes.remove(op).expect("the delayed delete was looked up above");
            self.purgatory.timeouts.remove(&(delayed.deadline, DelayedOp::DeleteRecords(op)));
            send_response(ctx, &delayed);
        }
    }

    /// Fails the pending partitions of a request that timed out.
    pub(super) fn on_delete_timeout(&mut self, ctx: &mut Ctx<'_>, op: u32) {
        let mut delayed =
            self.purgatory.deletes.remove(op).expect("a timeout is removed together with its delayed delete");
        for part in delayed.parts.iter_mut().filter(|p| p.pending) {
            part.error = ErrorCode::REQUEST_TIMED_OUT;
            let ix = part.partition_ix.expect("a pending partition has a local replica");
            self.table.get_mut(ix).delete_waiters.retain(|w| *w != op);
        }
        send_response(ctx, &delayed);
    }
}

fn send_response(ctx: &mut Ctx<'_>, delayed: &DelayedDelete) {
    let mut response = DeleteRecordsResponse::default();
    for part in &delayed.parts {
        if response.topics.last().is_none_or(|t: &DeleteRecordsTopicResult<'_>| *t.name != *part.topic) {
            response
                .topics
                .push(DeleteRecordsTopicResult { name: Cow::Borrowed(&part.topic), ..Default::default() });
        }
        response.topics.last_mut().expect("a topic was pushed above if none matched").partitions.push(
            DeleteRecordsPartitionResult {
                partition_index: part.index,
                low_watermark: part.low_watermark,
                error_code: part.error.0,
            },
        );
    }
    ctx.net.respond(ctx.out, delayed.token, &response);
}
