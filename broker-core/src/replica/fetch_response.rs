//! Builds fetch responses and records in the session what was sent.

use alloc::borrow::Cow;
use alloc::vec::Vec;
use wire::messages::FetchResponse;
use wire::messages::fetch_response::{
    EpochEndOffset, FetchableTopicResponse, LeaderIdAndEpoch, NodeEndpoint, PartitionData,
};
use wire::{Compression, ErrorCode};

use super::ReplicaManager;
use super::fetch::{FetchKind, FetchOp, Isolation, PartitionRead};
use super::hints::LeaderHint;
use super::session::{CachedPartition, ContextIx, INVALID_SESSION_ID, TopicKey};
use super::throttle::response_size;
use crate::ctx::Ctx;
use crate::log::TargetCompression;
use crate::metadata::MetadataImage;
use crate::net::RequestToken;

/// The first version that supports zstd. From here on, responses need no adaptation.
const FIRST_VERSION_WITH_ZSTD: i16 = 10;

impl ReplicaManager {
    pub(super) fn respond_to_fetch(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        context_ix: ContextIx,
        op: FetchOp,
        mut reads: Vec<PartitionRead>,
    ) {
        if op.token.version < FIRST_VERSION_WITH_ZSTD {
            reads.iter_mut().for_each(|read| self.adapt_to_version(context_ix, read, op.token.version));
        }
        if ctx.net.quotas_enabled()
            && let Some(ms) = self.throttle_client(ctx, image, context_ix, op, &reads)
        {
            self.respond_throttled(ctx, context_ix, op, ms);
            return self.recycle(reads);
        }
        let session_id = match op.kind {
            FetchKind::Sessionless => INVALID_SESSION_ID,
            FetchKind::Full => self.try_create_session(ctx, image, context_ix),
            FetchKind::Incremental => {
                let context = self.fetch_contexts.get(context_ix);
                if reads.iter().any(|read| read.records.is_empty()) {
                    reads.retain(|read| read.must_respond(context.entry(read.entry)));
                }
                context.session_id
            }
        };
        if self.fetch_contexts.get(context_ix).session_id != INVALID_SESSION_ID {
            self.record_response(context_ix, op.kind, &reads);
        }
        let throttled_bytes = self.send_response(ctx, image, context_ix, op, session_id, &mut reads);
        if let Some(bytes) = throttled_bytes {
            self.quotas.leader.record(bytes, ctx.now.mono);
        } else if self.quotas.leader.needs_sample(ctx.now.mono)
            && self.fetch_contexts.get(context_ix).follower.is_some()
        {
            self.quotas.leader.start_sample(ctx.now.mono);
        }
        if self.fetch_contexts.get(context_ix).session_id == INVALID_SESSION_ID {
            self.drop_context(context_ix);
        }
        self.recycle(reads);
    }

    /// Caches the context of a full request as a session if there is room. Returns the session id.
    #[cold]
    #[inline(never)]
    fn try_create_session(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, context_ix: ContextIx) -> i32 {
        if self.fetch_contexts.get(context_ix).is_empty() {
            return INVALID_SESSION_ID;
        }
        let shard = self.fetch_contexts.next_shard();
        let (cached, evicted) = self.fetch_contexts.try_cache(context_ix, shard, ctx.now.mono, ctx.rng);
        if let Some(evicted) = evicted {
            self.close_context(ctx, image, evicted);
        }
        if cached {
            self.watch_all(context_ix);
        }
        self.fetch_contexts.get(context_ix).session_id
    }

    /// Records the offsets that are about to be sent, and marks entries with nothing more to report as clean.
    fn record_response(&mut self, context_ix: ContextIx, kind: FetchKind, reads: &[PartitionRead]) {
        let context = self.fetch_contexts.get_mut(context_ix);
        for read in reads {
            let entry = context.entry_mut(read.entry);
            entry.in_response = !read.records.is_empty() || read.error.is_error() || read.diverging.is_some();
            // After an error, the partition is included again as soon as the error clears.
            entry.sent_high_watermark = if read.error.is_error() { -1 } else { read.high_watermark };
            entry.sent_log_start_offset = read.log_start_offset;
            if kind == FetchKind::Incremental
                && entry.in_response
                && read.error.is_none()
                && read.diverging.is_none()
            {
                context.move_to_end(read.entry);
            }
        }
        let (table, follower, isolation) = (&self.table, context.follower, context.isolation);
        context.clean(|entry| {
            if core::mem::take(&mut entry.in_response) {
                return true;
            }
            let Some(ix) = entry.partition_ix else { return true };
            let partition = table.get(ix);
            let Some(log) = &partition.log else { return true };
            let follower_in_isr = follower.is_none_or(|f| {
                let leader_state = partition.leader_state.as_ref();
                leader_state.is_some_and(|l| l.isr.committed.contains(&f.id) && l.follower(f.id).is_some())
            });
            let up_to = isolation.end_offset(log);
            let epoch_matches = partition.check_epoch(entry.requested.current_leader_epoch).is_ok();
            let unchanged = follower_in_isr
                && epoch_matches
                && entry.requested.fetch_offset >= up_to
                && entry.sent_high_watermark == log.high_watermark()
                && entry.sent_log_start_offset == log.log_start_offset();
            !unchanged
        });
    }

    /// Replaces results that older versions cannot represent.
    #[cold]
    #[inline(never)]
    fn adapt_to_version(&self, context_ix: ContextIx, read: &mut PartitionRead, version: i16) {
        if version < FIRST_VERSION_WITH_ZSTD
            && let Some(ix) =
                self.fetch_contexts.get(context_ix).entry(read.entry).partition_ix.or_else(|| {
                    let e = self.fetch_contexts.get(context_ix).entry(read.entry);
                    self.table.find(e.topic.as_ref(), e.requested.partition)
                })
            && let Some(log) = &self.table.get(ix).log
            && matches!(log.config().compression, TargetCompression::Fixed { codec: Compression::Zstd, .. })
        {
            *read = PartitionRead::new(read.entry, ErrorCode::UNSUPPORTED_COMPRESSION_TYPE);
        }
        if version <= 5 && read.error == ErrorCode::KAFKA_STORAGE_ERROR {
            read.error = ErrorCode::NOT_LEADER_OR_FOLLOWER;
        }
    }

    /// Sends a response. If it counts towards the leader quota, returns the size of a response with only the
    /// throttled partitions.
    fn send_response(
        &self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        context_ix: ContextIx,
        op: FetchOp,
        session_id: i32,
        reads: &mut [PartitionRead],
    ) -> Option<usize> {
        let counts_for_quota =
            self.fetch_contexts.get(context_ix).follower.is_some() && self.quotas.leader.is_used();
        if !counts_for_quota
            && let Some(frame) = self.encode_fetch_response_fast(context_ix, &op, session_id, reads)
        {
            ctx.net.respond_encoded(ctx.out, op.token, frame);
            return None;
        }
        self.send_response_general(ctx, image, (context_ix, session_id), op, reads, counts_for_quota)
    }

    /// General path of `send_response`.
    #[inline(never)]
    fn send_response_general(
        &self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        (context_ix, session_id): (ContextIx, i32),
        op: FetchOp,
        reads: &mut [PartitionRead],
        counts_for_quota: bool,
    ) -> Option<usize> {
        let mut throttled = counts_for_quota.then(Vec::new);
        let mut hints: Vec<LeaderHint<'_>> = Vec::new();
        let responses = self.topic_responses(image, context_ix, op, reads, &mut hints, throttled.as_mut());
        let mut response = FetchResponse { session_id, responses, ..FetchResponse::default() };
        for hint in &hints {
            let Some(node) = &hint.node else { continue };
            response.node_endpoints.push(NodeEndpoint {
                node_id: hint.leader,
                host: Cow::Borrowed(node.host),
                port: i32::from(node.port),
                rack: node.rack.map(Cow::Borrowed),
            });
        }
        ctx.net.respond(ctx.out, op.token, &response);
        throttled.map(|responses| response_size(op.token.version, responses))
    }

    /// Builds the topics of a response, moving the records out of `reads`. Partitions subject to the leader
    /// throttle are also copied into `throttled`.
    pub(super) fn topic_responses<'s>(
        &'s self,
        image: &'s MetadataImage,
        context_ix: ContextIx,
        op: FetchOp,
        reads: &mut [PartitionRead],
        hints: &mut Vec<LeaderHint<'s>>,
        mut throttled: Option<&mut Vec<FetchableTopicResponse<'s>>>,
    ) -> Vec<FetchableTopicResponse<'s>> {
        let context = self.fetch_contexts.get(context_ix);
        let mut responses = Vec::new();
        for unknown in [false, true] {
            for read in reads.iter_mut().filter(|r| r.unknown == unknown) {
                let entry = context.entry(read.entry);
                let mut data = partition_data(entry, op.isolation, read);
                if op.token.version >= 16
                    && matches!(
                        read.error,
                        ErrorCode::NOT_LEADER_OR_FOLLOWER | ErrorCode::FENCED_LEADER_EPOCH
                    )
                {
                    let hint = self.leader_hint(image, entry.topic.as_ref(), entry.requested.partition);
                    data.current_leader =
                        LeaderIdAndEpoch { leader_id: hint.leader, leader_epoch: hint.leader_epoch };
                    LeaderHint::add(hints, hint);
                }
                if let Some(throttled) = &mut throttled
                    && self.is_leader_throttled(entry)
                {
                    push_partition(throttled, &entry.topic, data.clone());
                }
                push_partition(&mut responses, &entry.topic, data);
            }
        }
        responses
    }
}

#[cold]
#[inline(never)]
pub(super) fn send_fetch_error(ctx: &mut Ctx<'_>, token: RequestToken, error: ErrorCode, session_id: i32) {
    let response = FetchResponse { error_code: error.0, session_id, ..FetchResponse::default() };
    ctx.net.respond(ctx.out, token, &response);
}

fn partition_data(entry: &CachedPartition, isolation: Isolation, read: &mut PartitionRead) -> PartitionData {
    let diverging = read.diverging.map_or_else(EpochEndOffset::default, |end| EpochEndOffset {
        epoch: end.epoch,
        end_offset: end.offset,
    });
    let readable = read.error.is_none() && read.diverging.is_none() && read.preferred_read_replica < 0;
    PartitionData {
        partition_index: entry.requested.partition,
        error_code: read.error.0,
        high_watermark: read.high_watermark,
        last_stable_offset: read.last_stable_offset,
        log_start_offset: read.log_start_offset,
        diverging_epoch: diverging,
        aborted_transactions: (isolation == Isolation::LastStableOffset && readable)
            .then(|| core::mem::take(&mut read.aborted)),
        preferred_read_replica: read.preferred_read_replica,
        records: Some(core::mem::take(&mut read.records)),
        ..PartitionData::default()
    }
}

fn push_partition<'s>(
    topics: &mut Vec<FetchableTopicResponse<'s>>,
    topic: &'s TopicKey,
    data: PartitionData,
) {
    let same = topics.last().is_some_and(|last| match topic {
        TopicKey::Id(id) => last.topic_id == *id,
        TopicKey::Name(name) => *last.topic == **name,
    });
    if !same {
        let mut new = FetchableTopicResponse::default();
        match topic {
            TopicKey::Id(id) => new.topic_id = *id,
            TopicKey::Name(name) => new.topic = Cow::Borrowed(name),
        }
        topics.push(new);
    }
    topics.last_mut().expect("a topic was pushed above if none matched").partitions.push(data);
}
