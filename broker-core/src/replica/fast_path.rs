//! Fast path for the common forms of Fetch and Produce: requests are parsed in place and responses are
//! written directly, without building message structs.
//!
//! Only the encoding differs ([`wire::fast_path`]); the handling is the same for all requests. Other forms go
//! through [`ReplicaManager::handle_fetch`] and [`ReplicaManager::handle_produce`].

use smallvec::SmallVec;
use wire::fast_path::{fetch, produce};
use wire::messages::{FetchRequest, ProduceRequest};
use wire::{DecodeError, ErrorCode, Message, Reader, Rope};

use super::ReplicaManager;
use super::append::{AppendParams, PartitionResult, ProducePartition, ResponseKind};
use super::authorize::authorize_produce;
use super::fetch::{FetchOp, Isolation, PartitionRead, RequestPath};
use super::session::{ContextIx, PartitionFetch, TopicKey, TopicRef};
use crate::ctx::Ctx;
use crate::metadata::MetadataImage;
use crate::mutant::Mutant;
use crate::net::RequestToken;

impl ReplicaManager {
    /// Handles a Fetch request for a data partition. `r` must be positioned at the body.
    pub fn handle_fetch_body(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        token: RequestToken,
        r: &mut Reader<'_>,
    ) -> Result<(), DecodeError> {
        let body = r.as_contiguous().filter(|_| token.version == fetch::VERSION);
        let Some(request) = body.and_then(fetch::Request::read) else {
            self.handle_fetch(ctx, image, token, &FetchRequest::decode(r, token.version)?);
            return Ok(());
        };
        let Some((context_ix, kind)) = self.open_context(ctx, image, token, &request.params) else {
            return Ok(());
        };
        let context = self.fetch_contexts.get_mut(context_ix);
        for partition in request.partitions() {
            let requested = PartitionFetch {
                partition: partition.partition,
                current_leader_epoch: partition.current_leader_epoch,
                fetch_offset: partition.fetch_offset,
                last_fetched_epoch: partition.last_fetched_epoch,
                log_start_offset: partition.log_start_offset,
                max_bytes: partition.max_bytes,
            };
            context.upsert(TopicRef::Id(request.topic_id), requested, || TopicKey::Id(request.topic_id));
        }
        self.set_rack(context_ix, "", token.version);
        self.serve_fetch(ctx, image, token, &request.params, (context_ix, kind), RequestPath::Fast);
        Ok(())
    }

    /// Handles a Produce request. `r` must be positioned at the body.
    pub fn handle_produce_body(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        token: RequestToken,
        r: &mut Reader<'_>,
    ) -> Result<(), DecodeError> {
        let is_fast_version = token.version == produce::VERSION;
        let Some(request) = is_fast_version.then(|| produce::Request::read(&mut r.clone())).flatten() else {
            self.handle_produce(ctx, image, token, &ProduceRequest::decode(r, token.version)?);
            return Ok(());
        };
        let topic = TopicRef::Id(request.topic_id);
        let mut partitions: SmallVec<ProducePartition<'_>, 4> = SmallVec::new();
        for part in &request.partitions {
            partitions.push(ProducePartition {
                topic,
                index: part.index,
                records: Some(&part.records),
                refusal: ErrorCode::NONE,
            });
        }
        if ctx.config.authorizer.is_some() && !ctx.config.mutants.has(Mutant::ProduceFastPathUnchecked) {
            authorize_produce(ctx, image, token, &mut partitions, None);
        }
        let deadline = ctx.now.mono.plus_millis(request.timeout_ms.max(0) as u64);
        let params =
            AppendParams { token, acks: request.acks, deadline, response_kind: ResponseKind::Produce };
        self.start_produce(ctx, image, params, &partitions, None);
        Ok(())
    }

    /// Encodes a fetch response directly if it contains only offsets and records of a single topic. Moves the
    /// records out of `reads`.
    pub(super) fn encode_fetch_response_fast(
        &self,
        context_ix: ContextIx,
        op: &FetchOp,
        session_id: i32,
        reads: &mut [PartitionRead],
    ) -> Option<Rope> {
        if op.token.version != fetch::VERSION {
            return None;
        }
        let Some(first) = reads.first() else {
            return Some(fetch::empty_response(op.token.correlation_id, session_id));
        };
        let context = self.fetch_contexts.get(context_ix);
        let topic = &context.entry(first.entry).topic;
        let TopicKey::Id(topic_id) = *topic else { return None };
        let is_plain = |read: &PartitionRead| {
            read.error.is_none()
                && !read.unknown
                && read.diverging.is_none()
                && read.preferred_read_replica < 0
                && read.aborted.is_empty()
        };
        let is_same_topic = |read: &PartitionRead| matches!(context.entry(read.entry).topic, TopicKey::Id(id) if id == topic_id);
        if !reads.iter().all(is_plain) || !reads[1..].iter().all(is_same_topic) {
            return None;
        }
        let lengths = reads.iter().map(|read| read.records.len());
        let mut writer = fetch::ResponseWriter::new(op.token.correlation_id, session_id, topic_id, lengths)?;
        for read in reads {
            let partition = fetch::Partition {
                index: context.entry(read.entry).requested.partition,
                high_watermark: read.high_watermark,
                last_stable_offset: read.last_stable_offset,
                log_start_offset: read.log_start_offset,
                records: core::mem::take(&mut read.records),
            };
            writer.partition(partition, op.isolation == Isolation::LastStableOffset);
        }
        Some(writer.finish())
    }
}

/// Encodes a produce response directly if it contains only successful appends to a single topic.
pub(super) fn encode_produce_response_fast(params: &AppendParams, parts: &[PartitionResult]) -> Option<Rope> {
    let topic = &parts.first()?.topic;
    let TopicKey::Id(topic_id) = *topic else { return None };
    let is_plain = |part: &PartitionResult| {
        part.error.is_none()
            && part.message.is_none()
            && part.record_errors.is_empty()
            && part.topic == *topic
    };
    if params.token.version != produce::VERSION || !parts.iter().all(is_plain) {
        return None;
    }
    let appended = parts.iter().map(|part| produce::PartitionResponse {
        index: part.index,
        base_offset: part.base_offset,
        log_append_time_ms: part.log_append_time,
        log_start_offset: part.log_start_offset,
    });
    produce::response(params.token.correlation_id, topic_id, appended)
}
