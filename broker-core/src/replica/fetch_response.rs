//! Builds fetch responses and records in the session what was sent.

use alloc::borrow::Cow;
use alloc::vec::Vec;
use wire::messages::FetchResponse;
use wire::messages::fetch_response::{
    EpochEndOffset, FetchableTopicResponse, LeaderIdAndEpoch, NodeEndpoint, PartitionData,
};
use wire::{Compression, ErrorCode};

use super::ReplicaManager;
use super::fetch::{FetchKind, FetchOp, Isolation, Read};
use super::hints::LeaderHint;
use super::session::{Entry, INVALID_SESSION_ID, SetIx, TopicKey};
use super::throttle::size_of;
use crate::ctx::Ctx;
use crate::log::TargetCompression;
use crate::metadata::MetadataImage;
use crate::net::RequestToken;

/// The first version that supports zstd. From here on, responses need no adaptation.
const FIRST_WITH_ZSTD: i16 = 10;

impl ReplicaManager {
    pub(super) fn answer_fetch(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        at: SetIx,
        op: FetchOp,
        mut reads: Vec<Read>,
    ) {
        if op.token.version < FIRST_WITH_ZSTD {
            reads.iter_mut().for_each(|read| self.adapt_to_version(at, read, op.token.version));
        }
        if ctx.net.measures_clients()
            && let Some(ms) = self.throttle_client(ctx, image, at, op, &reads)
        {
            self.answer_throttled(ctx, at, op, ms);
            return self.recycle(reads);
        }
        let session_id = match op.kind {
            FetchKind::Sessionless => INVALID_SESSION_ID,
            FetchKind::Full => self.try_session(ctx, image, at),
            FetchKind::Incremental => {
                let set = self.sets.get(at);
                if reads.iter().any(|read| read.records.is_empty()) {
                    reads.retain(|read| read.must_respond(set.entry(read.entry)));
                }
                set.session_id
            }
        };
        if self.sets.get(at).session_id != INVALID_SESSION_ID {
            self.told(at, op.kind, &reads);
        }
        let throttled_bytes = self.send_response(ctx, image, at, op, session_id, &mut reads);
        if let Some(bytes) = throttled_bytes {
            self.quotas.leader.record(bytes, ctx.now.mono);
        }
        if self.sets.get(at).session_id == INVALID_SESSION_ID {
            self.drop_set(at);
        }
        self.recycle(reads);
    }

    /// Caches the context of a full request as a session if there is room. Returns the session id.
    #[cold]
    #[inline(never)]
    fn try_session(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, at: SetIx) -> i32 {
        if self.sets.get(at).is_empty() {
            return INVALID_SESSION_ID;
        }
        let shard = self.sets.next_shard();
        let (cached, evicted) = self.sets.try_cache(at, shard, ctx.now.mono, ctx.rng);
        if let Some(evicted) = evicted {
            self.end_set(ctx, image, evicted);
        }
        if cached {
            self.watch_all(at);
        }
        self.sets.get(at).session_id
    }

    /// Records the offsets that are about to be sent, and marks entries with nothing more to report as clean.
    fn told(&mut self, at: SetIx, kind: FetchKind, reads: &[Read]) {
        let set = self.sets.get_mut(at);
        for read in reads {
            let entry = set.entry_mut(read.entry);
            entry.gave = !read.records.is_empty() || read.error.is_error() || read.diverging.is_some();
            // After an error, the partition is included again as soon as the error clears.
            entry.told_high_watermark = if read.error.is_error() { -1 } else { read.high_watermark };
            entry.told_log_start = read.log_start_offset;
            if kind == FetchKind::Incremental
                && entry.gave
                && read.error.is_none()
                && read.diverging.is_none()
            {
                set.move_to_end(read.entry);
            }
        }
        let (table, follower, isolation) = (&self.table, set.follower, set.isolation);
        set.clean(|entry| {
            if core::mem::take(&mut entry.gave) {
                return true;
            }
            let Some(ix) = entry.at else { return true };
            let partition = table.get(ix);
            let Some(log) = &partition.log else { return true };
            let settled_follower = follower.is_none_or(|f| {
                let leading = partition.leading.as_ref();
                leading.is_some_and(|l| l.isr.committed.contains(&f.id) && l.follower(f.id).is_some())
            });
            let up_to = isolation.end_of(log);
            let epoch_holds = partition.check_epoch(entry.wanted.current_leader_epoch).is_ok();
            let quiet = settled_follower
                && epoch_holds
                && entry.wanted.fetch_offset >= up_to
                && entry.told_high_watermark == log.high_watermark()
                && entry.told_log_start == log.log_start_offset();
            !quiet
        });
    }

    /// Replaces results that older versions cannot represent.
    #[cold]
    #[inline(never)]
    fn adapt_to_version(&self, at: SetIx, read: &mut Read, version: i16) {
        if version < FIRST_WITH_ZSTD
            && let Some(ix) = self.sets.get(at).entry(read.entry).at.or_else(|| {
                let e = self.sets.get(at).entry(read.entry);
                self.table.find(e.topic.as_ref(), e.wanted.partition)
            })
            && let Some(log) = &self.table.get(ix).log
            && matches!(log.config().compression, TargetCompression::Fixed { codec: Compression::Zstd, .. })
        {
            *read = Read::refused(read.entry, ErrorCode::UNSUPPORTED_COMPRESSION_TYPE);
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
        at: SetIx,
        op: FetchOp,
        session_id: i32,
        reads: &mut [Read],
    ) -> Option<usize> {
        let counts = self.sets.get(at).follower.is_some() && self.quotas.leader.is_used();
        if !counts && let Some(frame) = self.fetched_directly(at, &op, session_id, reads) {
            ctx.net.respond_encoded(ctx.out, op.token, frame);
            return None;
        }
        self.send_message(ctx, image, (at, session_id), op, reads, counts)
    }

    /// General path of `send_response`.
    #[inline(never)]
    fn send_message(
        &self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        (at, session_id): (SetIx, i32),
        op: FetchOp,
        reads: &mut [Read],
        counts: bool,
    ) -> Option<usize> {
        let mut throttled = counts.then(Vec::new);
        let mut hints: Vec<LeaderHint<'_>> = Vec::new();
        let responses = self.topic_responses(image, at, op, reads, &mut hints, throttled.as_mut());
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
        throttled.map(|responses| size_of(op.token.version, responses))
    }

    /// Builds the topics of a response, moving the records out of `reads`. Partitions subject to the leader
    /// throttle are also copied into `throttled`.
    pub(super) fn topic_responses<'s>(
        &'s self,
        image: &'s MetadataImage,
        at: SetIx,
        op: FetchOp,
        reads: &mut [Read],
        hints: &mut Vec<LeaderHint<'s>>,
        mut throttled: Option<&mut Vec<FetchableTopicResponse<'s>>>,
    ) -> Vec<FetchableTopicResponse<'s>> {
        let set = self.sets.get(at);
        let mut responses = Vec::new();
        for unknown in [false, true] {
            for read in reads.iter_mut().filter(|r| r.unknown == unknown) {
                let entry = set.entry(read.entry);
                let mut data = partition_data(entry, op.isolation, read);
                if op.token.version >= 16
                    && matches!(
                        read.error,
                        ErrorCode::NOT_LEADER_OR_FOLLOWER | ErrorCode::FENCED_LEADER_EPOCH
                    )
                {
                    let hint = self.leader_hint(image, entry.topic.as_ref(), entry.wanted.partition);
                    data.current_leader =
                        LeaderIdAndEpoch { leader_id: hint.leader, leader_epoch: hint.leader_epoch };
                    LeaderHint::add(hints, hint);
                }
                if let Some(throttled) = &mut throttled
                    && self.is_listed(entry)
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
pub(super) fn refuse(ctx: &mut Ctx<'_>, token: RequestToken, error: ErrorCode, session_id: i32) {
    let response = FetchResponse { error_code: error.0, session_id, ..FetchResponse::default() };
    ctx.net.respond(ctx.out, token, &response);
}

fn partition_data(entry: &Entry, isolation: Isolation, read: &mut Read) -> PartitionData {
    let diverging = read.diverging.map_or_else(EpochEndOffset::default, |end| EpochEndOffset {
        epoch: end.epoch,
        end_offset: end.offset,
    });
    let readable = read.error.is_none() && read.diverging.is_none() && read.preferred_read_replica < 0;
    PartitionData {
        partition_index: entry.wanted.partition,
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
