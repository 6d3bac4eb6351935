//! Produce: validation before the append, and the response after it.
//!
//! The order of the checks and the errors are those of Kafka's `KafkaApis.handleProduceRequest`,
//! `ProduceRequest.validateRecords` and `ReplicaManager.appendToLocalLog`.

use alloc::borrow::Cow;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use smallvec::SmallVec;
use wire::messages::produce_response::{
    BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceResponse, TopicProduceResponse,
};
use wire::messages::{ProduceRequest, ProduceResponse};
use wire::topic_name::is_internal;
use wire::{Compression, ErrorCode, Rope};

use super::ReplicaManager;
use super::append::{
    AppendEffect, AppendParams, OwnedPartitions, PartitionResult, PartitionResults, ProducePartition,
    ResponseKind, borrow_partitions, to_owned_partitions, topic_key,
};
use super::authorize::authorize_produce;
use super::fast_path::encode_produce_response_fast;
use super::hints::LeaderHint;
use super::partition::PartitionIx;
use super::session::{TopicKey, TopicRef};
use super::verify::VerificationResult;
use crate::ctx::Ctx;
use crate::event::{Event, TopicPartition};
use crate::log::{LeaderAppendParams, Origin, Verification};
use crate::metadata::MetadataImage;
use crate::net::RequestToken;

/// A produce request that arrived before a new leader's epoch was durable.
#[derive(Clone, Debug)]
pub(super) struct HeldProduce {
    params: AppendParams,
    parts: OwnedPartitions,
    /// Set if the request is transactional.
    transactional_id: Option<String>,
}

impl ReplicaManager {
    /// Handles a Produce request. Depending on `acks`, it responds immediately, after the commit, or not at
    /// all.
    #[inline(never)]
    pub fn handle_produce(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        token: RequestToken,
        request: &ProduceRequest<'_>,
    ) {
        let mut partitions: SmallVec<ProducePartition<'_>, 4> = SmallVec::new();
        for topic in &request.topic_data {
            let name =
                if token.version >= 13 { TopicRef::Id(topic.topic_id) } else { TopicRef::Name(&topic.name) };
            for p in &topic.partition_data {
                partitions.push(ProducePartition {
                    topic: name,
                    index: p.index,
                    records: p.records.as_ref(),
                    refusal: ErrorCode::NONE,
                });
            }
        }
        if ctx.config.authorizer.is_some() {
            authorize_produce(ctx, image, token, &mut partitions, request.transactional_id.as_deref());
        }
        let deadline = ctx.now.mono.plus_millis(request.timeout_ms.max(0) as u64);
        let params =
            AppendParams { token, acks: request.acks, deadline, response_kind: ResponseKind::Produce };
        self.start_produce(ctx, image, params, &partitions, request.transactional_id.as_deref());
    }

    /// Appends now, or holds or verifies the request first if that is required.
    pub(super) fn start_produce(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        params: AppendParams,
        partitions: &[ProducePartition<'_>],
        transactional_id: Option<&str>,
    ) {
        let transactional = partitions.iter().any(|i| i.records.is_some_and(is_transactional));
        if transactional && transactional_id.is_none() {
            let error = ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
            let rejected =
                partitions.iter().map(|i| PartitionResult::new(topic_key(image, i.topic), i.index, error));
            let parts = rejected.collect();
            return self.respond_to_produce(ctx, image, &params, parts);
        }
        let transactional_id = transactional_id.filter(|_| transactional);
        if self.must_hold(partitions) {
            let parts = to_owned_partitions(image, partitions);
            let transactional_id = transactional_id.map(ToString::to_string);
            self.purgatory.held.push_back(HeldProduce { params, parts, transactional_id });
            return;
        }
        match transactional_id {
            None => self.produce(ctx, image, params, partitions, &[]),
            Some(id) => self.verify_produce(ctx, image, params, partitions, id),
        }
        self.finish_input(ctx, image);
    }

    /// Returns true if a partition's new leader epoch is not yet durable, which blocks appends.
    fn must_hold(&self, partitions: &[ProducePartition<'_>]) -> bool {
        partitions.iter().any(|i| {
            self.table.find(i.topic, i.index).is_some_and(|ix| {
                let p = self.table.get(ix);
                p.is_leader() && !p.may_append()
            })
        })
    }

    /// Resumes, in order, the held requests that a completed sync has unblocked.
    pub(super) fn release_held(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) {
        for _ in 0..self.purgatory.held.len() {
            let Some(held) = self.purgatory.held.pop_front() else { return };
            let partitions = borrow_partitions(&held.parts);
            if self.must_hold(&partitions) {
                drop(partitions);
                self.purgatory.held.push_back(held);
                continue;
            }
            ctx.disk.work_for(held.params.token.conn);
            match &held.transactional_id {
                None => self.produce(ctx, image, held.params, &partitions, &[]),
                Some(id) => self.verify_produce(ctx, image, held.params, &partitions, id),
            }
        }
    }

    /// Appends and responds. `verifications` has one entry per partition, or is empty if nothing was
    /// verified.
    pub(super) fn produce(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        params: AppendParams,
        partitions: &[ProducePartition<'_>],
        verifications: &[VerificationResult],
    ) {
        let mut effects: SmallVec<AppendEffect, 4> = SmallVec::new();
        let mut parts = PartitionResults::with_capacity(partitions.len());
        for (i, data) in partitions.iter().enumerate() {
            let ix = self.table.find(data.topic, data.index);
            let topic = match (data.topic, ix) {
                (TopicRef::Id(id), _) => TopicKey::Id(id),
                (TopicRef::Name(_), Some(ix)) => TopicKey::Name(self.table.get(ix).topic.clone()),
                (name, None) => topic_key(image, name),
            };
            parts.push(PartitionResult::new(topic, data.index, ErrorCode::NONE));
            let part = &mut parts[i];
            let appended = match verifications.get(i).unwrap_or(&Ok(Verification::Off)) {
                Ok(verification) => {
                    self.produce_partition(ctx, image, &params, data, ix, *verification, part, &mut effects)
                }
                Err(failure) => {
                    part.message.clone_from(&failure.message);
                    Err(failure.error)
                }
            };
            if let Err(error) = appended {
                part.error = error;
                let name =
                    || TopicPartition { topic: self.topic_name(image, data.topic), partition: data.index };
                ctx.out.event(|| Event::ProduceRefused { partition: name(), error });
            }
        }
        self.complete_appends(ctx, image, params, parts, effects);
    }

    #[allow(clippy::too_many_arguments, reason = "per-partition state of a request")]
    fn produce_partition(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        params: &AppendParams,
        data: &ProducePartition<'_>,
        ix: Option<PartitionIx>,
        verification: Verification,
        part: &mut PartitionResult,
        effects: &mut SmallVec<AppendEffect, 4>,
    ) -> Result<(), ErrorCode> {
        if data.refusal.is_error() {
            return Err(data.refusal);
        }
        let located = ix.ok_or_else(|| super::not_hosted_error(image, data.topic, data.index));
        // Unknown partitions are rejected before the records are validated, and partitions on other brokers
        // after.
        if let Err(error @ (ErrorCode::UNKNOWN_TOPIC_ID | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)) = located {
            return Err(error);
        }
        let records = validate_records(params.token.version, data.records)?;
        if !matches!(params.acks, -1..=1) {
            return Err(ErrorCode::INVALID_REQUIRED_ACKS);
        }
        let internal = match ix {
            Some(ix) => self.table.get(ix).internal,
            None => is_internal(&self.topic_name(image, data.topic)),
        };
        if internal {
            return Err(ErrorCode::INVALID_TOPIC_EXCEPTION);
        }
        let ix = located?;
        let log_params = |leader_epoch| LeaderAppendParams {
            leader_epoch,
            origin: Origin::Client,
            verification,
            transaction_version: 0,
        };
        self.append_to_leader(ctx, params.acks, ix, records, log_params, part, effects)
    }

    // --- responses

    pub(super) fn respond_to_produce(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        params: &AppendParams,
        parts: PartitionResults,
    ) {
        let throttle_time_ms = ctx.net.throttle_produce(ctx.now.mono, ctx.out, params.token);
        if params.acks == 0 {
            // There is no response. Closing the connection makes the producer refresh its metadata.
            match parts.iter().find(|p| p.error.is_error()) {
                Some(part) => {
                    let reason = alloc::format!(
                        "error during produce request with correlation id {} with ack=0: {}",
                        params.token.correlation_id,
                        part.error.name()
                    );
                    ctx.net.close(ctx.out, params.token.conn, reason);
                }
                None => ctx.net.complete_without_response(ctx.out, params.token),
            }
            return;
        }
        if throttle_time_ms == 0
            && let Some(frame) = encode_produce_response_fast(params, &parts)
        {
            return ctx.net.respond_encoded(ctx.out, params.token, frame);
        }
        self.respond_to_produce_general(ctx, image, params, &parts, throttle_time_ms);
    }

    #[inline(never)]
    fn respond_to_produce_general(
        &self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        params: &AppendParams,
        parts: &[PartitionResult],
        throttle_time_ms: i32,
    ) {
        let mut response = ProduceResponse { throttle_time_ms, ..ProduceResponse::default() };
        let mut hints: Vec<LeaderHint<'_>> = Vec::new();
        for part in parts {
            let mut partition_response = PartitionProduceResponse {
                index: part.index,
                error_code: part.error.0,
                base_offset: part.base_offset,
                log_append_time_ms: part.log_append_time,
                log_start_offset: part.log_start_offset,
                error_message: part.message.as_deref().map(Cow::Borrowed),
                ..PartitionProduceResponse::default()
            };
            partition_response.record_errors.extend(part.record_errors.iter().map(|e| {
                BatchIndexAndErrorMessage {
                    batch_index: e.batch_index,
                    batch_index_error_message: Some(Cow::Borrowed(&e.message)),
                }
            }));
            if params.token.version >= 10 && part.error == ErrorCode::NOT_LEADER_OR_FOLLOWER {
                let hint = self.leader_hint(image, part.topic.as_ref(), part.index);
                partition_response.current_leader =
                    LeaderIdAndEpoch { leader_id: hint.leader, leader_epoch: hint.leader_epoch };
                LeaderHint::add(&mut hints, hint);
            }
            push_partition(&mut response.responses, &part.topic, partition_response);
        }
        for hint in &hints {
            let Some(node) = &hint.node else { continue };
            response.node_endpoints.push(NodeEndpoint {
                node_id: hint.leader,
                host: Cow::Borrowed(node.host),
                port: i32::from(node.port),
                rack: node.rack.map(Cow::Borrowed),
            });
        }
        ctx.net.respond(ctx.out, params.token, &response);
    }

    /// Returns a topic's name for display, or its id as text if it is unknown.
    pub(super) fn topic_name(&self, image: &MetadataImage, topic: TopicRef<'_>) -> Arc<str> {
        match super::find_topic(image, topic) {
            Some(topic) => topic.name.clone(),
            None => match topic {
                TopicRef::Name(name) => Arc::from(name),
                TopicRef::Id(id) => Arc::from(id.to_text()),
            },
        }
    }
}

fn push_partition<'s>(
    topics: &mut Vec<TopicProduceResponse<'s>>,
    topic: &'s TopicKey,
    part: PartitionProduceResponse<'s>,
) {
    let same = |t: &TopicProduceResponse<'_>| match topic {
        TopicKey::Id(id) => t.topic_id == *id,
        TopicKey::Name(name) => *t.name == **name,
    };
    let index = match topics.iter().rposition(same) {
        Some(index) => index,
        None => {
            let mut new = TopicProduceResponse::default();
            match topic {
                TopicKey::Id(id) => new.topic_id = *id,
                TopicKey::Name(name) => new.name = Cow::Borrowed(name),
            }
            topics.push(new);
            topics.len() - 1
        }
    };
    topics[index].partition_responses.push(part);
}

/// The header fields needed for the initial validation of a batch.
struct BatchHead {
    size: usize,
    magic: u8,
    attributes: u8,
}

/// Returns the header fields of the batch at `position`, or `None` if it is incomplete.
#[inline(always)]
fn batch_at(records: &Rope, position: usize) -> Result<Option<BatchHead>, ErrorCode> {
    const MIN_RECORD_SIZE: i32 = 14;
    let left = records.len() - position;
    if left < 12 {
        return Ok(None);
    }
    let mut length = [0; 4];
    records.copy_to(position + 8, &mut length);
    let length = i32::from_be_bytes(length);
    if length < MIN_RECORD_SIZE {
        return Err(ErrorCode::CORRUPT_MESSAGE);
    }
    let size = 12 + length as usize;
    if left < size || left < 23 {
        return Ok(None);
    }
    let mut head = [0; 7];
    records.copy_to(position + 16, &mut head);
    if head[0] > 2 {
        return Err(ErrorCode::CORRUPT_MESSAGE);
    }
    Ok(Some(BatchHead { size, magic: head[0], attributes: head[6] }))
}

/// Checks for exactly one batch of format 2, with a codec that `version` supports.
fn validate_records(version: i16, records: Option<&Rope>) -> Result<&Rope, ErrorCode> {
    let records = records.ok_or(ErrorCode::INVALID_RECORD)?;
    let first = batch_at(records, 0)?.ok_or(ErrorCode::INVALID_RECORD)?;
    if first.magic != 2 {
        return Err(ErrorCode::INVALID_RECORD);
    }
    if version < 7 && first.attributes & 7 == Compression::Zstd as u8 {
        return Err(ErrorCode::UNSUPPORTED_COMPRESSION_TYPE);
    }
    match batch_at(records, first.size)? {
        Some(_) => Err(ErrorCode::INVALID_RECORD),
        None => Ok(records),
    }
}

pub(super) fn is_transactional(records: &Rope) -> bool {
    matches!(batch_at(records, 0), Ok(Some(head)) if head.magic == 2 && head.attributes & 0x10 != 0)
}
