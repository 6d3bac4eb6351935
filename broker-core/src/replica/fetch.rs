//! Fetch handling on the serving broker: reading partitions and tracking follower progress.
//!
//! Follows Kafka's `KafkaApis.handleFetchRequest`, `ReplicaManager.readFromLog` and `DelayedFetch`. A
//! response carries the high watermark from before the fetch itself was counted, so a follower sees an
//! advance one fetch later. A delayed follower fetch is completed by appends, and a delayed consumer fetch by
//! advances of the high watermark. A leadership change, an error or a timeout completes both.

use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::fast_path::fetch::FetchParams;
use wire::messages::FetchRequest;
use wire::messages::fetch_response::AbortedTransaction;
use wire::sans_io::Instant;
use wire::{ErrorCode, Rope};

use super::ReplicaManager;
use super::fetch_response::send_fetch_error;
use super::partition::PartitionIx;
use super::session::{
    CachedPartition, ContextIx, FollowerId, INVALID_SESSION_ID, PartitionFetch, ResolvedContext,
    SessionRequest, TopicKey, TopicRef,
};
use crate::ctx::Ctx;
use crate::disk::{Disk, DiskError};
use crate::event::Event;
use crate::log::{EpochEnd, Log, ReadError};
use crate::metadata::MetadataImage;
use crate::mutant::{Mutant, Mutants};
use crate::net::RequestToken;

/// Upper limit of a fetch (Kafka's `FetchIsolation`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(super) enum Isolation {
    /// For followers.
    LogEnd,
    /// For `read_uncommitted` consumers.
    #[default]
    HighWatermark,
    /// For `read_committed` consumers.
    LastStableOffset,
}

impl Isolation {
    /// Returns the offset up to which `log` may be read.
    #[inline]
    pub fn end_offset(self, log: &Log) -> i64 {
        match self {
            Isolation::LogEnd => log.log_end_offset(),
            Isolation::HighWatermark => log.high_watermark(),
            Isolation::LastStableOffset => log.last_stable_offset(),
        }
    }

    /// Returns the isolation that a broker with these mutants applies instead.
    #[inline(always)]
    pub fn with_mutants(self, mutants: Mutants) -> Isolation {
        match self {
            Isolation::LogEnd => self,
            _ if mutants.has(Mutant::FetchAboveHighWatermark) => Isolation::LogEnd,
            _ if mutants.has(Mutant::ReadCommittedToHighWatermark) => Isolation::HighWatermark,
            _ => self,
        }
    }
}

/// The path on which a request was decoded. The general path takes no shortcuts, so that tests can compare
/// the two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestPath {
    Fast,
    General,
}

/// Session type of a request, which determines whether its context outlives the response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FetchKind {
    Sessionless,
    Full,
    Incremental,
}

/// A Fetch request, without its partitions.
#[derive(Clone, Copy, Debug)]
pub(super) struct FetchOp {
    pub token: RequestToken,
    pub kind: FetchKind,
    pub isolation: Isolation,
    /// True if only the leader may serve the request.
    pub leader_only: bool,
    pub min_bytes: i32,
    pub max_bytes: i32,
    pub deadline: Instant,
}

/// Result of reading one partition.
#[derive(Clone, Debug)]
pub(super) struct PartitionRead {
    pub entry: u32,
    pub error: ErrorCode,
    /// True if the partition is not in the metadata or is denied. Such errors do not force an immediate response.
    pub unknown: bool,
    pub high_watermark: i64,
    pub last_stable_offset: i64,
    pub log_start_offset: i64,
    pub diverging: Option<EpochEnd>,
    pub preferred_read_replica: i32,
    pub records: Rope,
    /// Aborted transactions that overlap the records, for `read_committed` consumers.
    pub aborted: Vec<AbortedTransaction>,
    /// True if later segments have more data than this read returned.
    pub in_older_segment: bool,
    /// Bytes that were read but not returned because the follower is throttled.
    pub withheld: usize,
}

/// Error of reading one partition.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReadFailure {
    pub error: ErrorCode,
    /// True if the partition is not in the metadata.
    pub unknown: bool,
}

impl From<ErrorCode> for ReadFailure {
    fn from(error: ErrorCode) -> ReadFailure {
        ReadFailure { error, unknown: false }
    }
}

impl PartitionRead {
    #[inline(always)]
    pub(super) fn new(entry: u32, failure: impl Into<ReadFailure>) -> PartitionRead {
        let ReadFailure { error, unknown } = failure.into();
        PartitionRead {
            entry,
            error,
            unknown,
            high_watermark: -1,
            last_stable_offset: -1,
            log_start_offset: -1,
            diverging: None,
            preferred_read_replica: -1,
            records: Rope::new(),
            aborted: Vec::new(),
            in_older_segment: false,
            withheld: 0,
        }
    }

    /// Copies the log's high watermark, last stable offset and log start offset.
    fn set_offsets(&mut self, log: &Log) {
        self.high_watermark = log.high_watermark();
        self.last_stable_offset = log.last_stable_offset();
        self.log_start_offset = log.log_start_offset();
    }

    /// Returns the offset up to which the fetch may read. Call `set_offsets` first.
    fn visible_end(&self, isolation: Isolation, log_end_offset: i64, mutants: Mutants) -> i64 {
        match isolation.with_mutants(mutants) {
            Isolation::LogEnd => log_end_offset,
            Isolation::HighWatermark => self.high_watermark,
            Isolation::LastStableOffset => self.last_stable_offset,
        }
    }

    /// Drops the records because the follower is throttled.
    fn withhold(&mut self) {
        self.withheld = core::mem::take(&mut self.records).len();
        self.in_older_segment = false;
    }

    /// Whether an incremental response must list the partition.
    pub(super) fn must_respond(&self, entry: &CachedPartition) -> bool {
        !self.records.is_empty()
            || self.high_watermark != entry.sent_high_watermark
            || self.log_start_offset != entry.sent_log_start_offset
            || self.preferred_read_replica >= 0
            || self.error.is_error()
            || self.diverging.is_some()
    }
}

impl ReplicaManager {
    /// Handles a Fetch request for data partitions. Responds immediately or once enough data is available.
    #[inline(never)]
    pub fn handle_fetch(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        token: RequestToken,
        request: &FetchRequest<'_>,
    ) {
        let params = fetch_params(request, token.version);
        let Some((context_ix, kind)) = self.open_context(ctx, image, token, &params) else { return };
        self.update_partitions(image, context_ix, request);
        self.set_rack(context_ix, &request.rack_id, token.version);
        self.serve_fetch(ctx, image, token, &params, (context_ix, kind), RequestPath::General);
    }

    /// Finds or creates the fetch context of a request. Returns `None` after responding with a session error.
    #[inline(always)]
    pub(super) fn open_context(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        token: RequestToken,
        params: &FetchParams,
    ) -> Option<(ContextIx, FetchKind)> {
        let follower = follower_of(params);
        let session = SessionRequest {
            session_id: params.session_id,
            session_epoch: params.session_epoch,
            uses_topic_ids: token.version >= 13,
            follower,
        };
        // A full request closes the session whose id it carries.
        if session.is_full()
            && let Some(old) = self.fetch_contexts.session(params.session_id)
        {
            self.close_context(ctx, image, old);
        }
        let (context_ix, kind) = match self.fetch_contexts.resolve(ctx.now.mono, &session) {
            ResolvedContext::Sessionless(context_ix) => (context_ix, FetchKind::Sessionless),
            ResolvedContext::Full(context_ix) => (context_ix, FetchKind::Full),
            ResolvedContext::Incremental(context_ix) => (context_ix, FetchKind::Incremental),
            ResolvedContext::Error(error) => {
                send_fetch_error(ctx, token, error, INVALID_SESSION_ID);
                return None;
            }
        };
        if self.fetch_contexts.get(context_ix).parked.is_some()
            && let Some(superseded) = self.unpark(context_ix)
        {
            // The session has advanced past the parked request, whose response would be out of order.
            let id = self.fetch_contexts.get(context_ix).session_id;
            send_fetch_error(ctx, superseded.token, ErrorCode::INVALID_FETCH_SESSION_EPOCH, id);
        }
        let isolation = isolation_of(params, follower);
        let context = self.fetch_contexts.get_mut(context_ix);
        if context.follower != follower || context.isolation != isolation {
            (context.follower, context.isolation) = (follower, isolation);
            context.checked_for = None;
            context.mark_all_dirty();
        }
        context.last_fetch_at = ctx.now.mono;
        Some((context_ix, kind))
    }

    /// Reads the context's partitions, then responds or parks the request.
    #[inline(always)]
    pub(super) fn serve_fetch(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        token: RequestToken,
        params: &FetchParams,
        (context_ix, mut kind): (ContextIx, FetchKind),
        path: RequestPath,
    ) {
        if kind == FetchKind::Incremental && self.fetch_contexts.get(context_ix).is_empty() {
            self.fetch_contexts.uncache(context_ix);
            kind = FetchKind::Sessionless;
        }
        if ctx.config.authorizer.is_some() {
            self.authorize_fetch(ctx, image, token, context_ix);
        }
        let mut max_bytes = params.max_bytes.min(self.settings.client_fetch_max_bytes);
        if params.replica_id < 0 {
            max_bytes = max_bytes.min(ctx.net.max_fetch_bytes(ctx.now.mono, token));
        }
        let op = FetchOp {
            token,
            kind,
            isolation: self.fetch_contexts.get(context_ix).isolation,
            leader_only: params.replica_id >= 0 || (params.replica_id == -1 && token.version < 11),
            min_bytes: params.min_bytes.min(max_bytes),
            max_bytes,
            deadline: ctx.now.mono.plus_millis(params.max_wait_ms.max(0) as u64),
        };
        if params.max_wait_ms > 0 && path == RequestPath::Fast && self.is_caught_up(ctx, context_ix, &op) {
            self.park_caught_up(ctx, image, context_ix, op);
        } else {
            self.read_and_respond(ctx, image, context_ix, op, params.max_wait_ms);
        }
        self.finish_input(ctx, image);
    }

    #[inline(never)]
    fn read_and_respond(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        context_ix: ContextIx,
        op: FetchOp,
        max_wait_ms: i32,
    ) {
        let reads = self.read_partitions(ctx, image, context_ix, &op, false);
        let (mut bytes, mut unknown, mut respond_now, mut behind) = (0, 0, false, false);
        for read in &reads {
            bytes += read.records.len();
            unknown += usize::from(read.unknown);
            behind |= read.in_older_segment;
            respond_now |= (read.error.is_error() && !read.unknown)
                || read.diverging.is_some()
                || read.preferred_read_replica >= 0;
        }
        let all_unknown = unknown == self.fetch_contexts.get(context_ix).len();
        let complete = max_wait_ms <= 0
            || all_unknown
            || respond_now
            || bytes as i64 >= i64::from(op.min_bytes)
            || (behind && bytes > 0);
        // Responses that this fetch has unblocked are sent before its own.
        self.complete_ready(ctx, image);
        if complete {
            self.respond_to_fetch(ctx, image, context_ix, op, reads);
        } else {
            self.park(context_ix, op, &reads);
            self.recycle(reads);
        }
    }

    /// Applies the request's partitions and forgotten topics to the context.
    fn update_partitions(
        &mut self,
        image: &MetadataImage,
        context_ix: ContextIx,
        request: &FetchRequest<'_>,
    ) {
        let context = self.fetch_contexts.get_mut(context_ix);
        let by_id = context.uses_topic_ids;
        for topic in &request.topics {
            let key = if by_id { TopicRef::Id(topic.topic_id) } else { TopicRef::Name(&topic.topic) };
            for p in &topic.partitions {
                let requested = PartitionFetch {
                    partition: p.partition,
                    current_leader_epoch: p.current_leader_epoch,
                    fetch_offset: p.fetch_offset,
                    last_fetched_epoch: p.last_fetched_epoch,
                    log_start_offset: p.log_start_offset,
                    max_bytes: p.partition_max_bytes,
                };
                context.upsert(key, requested, || match key {
                    TopicRef::Id(id) => TopicKey::Id(id),
                    TopicRef::Name(name) => TopicKey::Name(match image.topics.topic_named(name) {
                        Some(topic) => topic.name.clone(),
                        None => Arc::from(name),
                    }),
                });
            }
        }
        for topic in &request.forgotten_topics_data {
            let key = if by_id { TopicRef::Id(topic.topic_id) } else { TopicRef::Name(&topic.topic) };
            for &partition in &topic.partitions {
                self.forget_entry(context_ix, key, partition);
            }
        }
    }

    /// Records a consumer's rack if it is used to select a read replica.
    #[inline(always)]
    pub(super) fn set_rack(&mut self, context_ix: ContextIx, rack: &str, version: i16) {
        if !self.settings.rack_aware_selector
            || self.fetch_contexts.get(context_ix).follower.is_some()
            || version < 11
        {
            return;
        }
        let context = self.fetch_contexts.get_mut(context_ix);
        let rack = Some(rack).filter(|rack| !rack.is_empty());
        if context.rack.as_deref() != rack {
            context.rack = rack.map(Arc::from);
        }
    }

    fn forget_entry(&mut self, context_ix: ContextIx, topic: TopicRef<'_>, partition: i32) {
        let context = self.fetch_contexts.get(context_ix);
        let Some(entry) = context.find(topic, partition) else { return };
        if let Some(ix) = context.entry(entry).partition_ix {
            self.record_idle_fetches(context_ix, entry);
            self.table.get_mut(ix).unwatch(context_ix, entry);
        }
        self.fetch_contexts.get_mut(context_ix).forget(topic, partition);
    }

    /// Reads the dirty partitions of a context in session order. A new request also updates the follower's
    /// progress; a delayed one did so on arrival.
    pub(super) fn read_partitions(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        context_ix: ContextIx,
        op: &FetchOp,
        from_purgatory: bool,
    ) -> Vec<PartitionRead> {
        let mut reads = self.scratch_reads.pop().unwrap_or_default();
        self.fetch_contexts.get_mut(context_ix).dirty_in_order(&mut reads);
        let (mut limit, mut min_one) = (op.max_bytes, true);
        for read in &mut reads {
            if let Err(failure) =
                self.read_entry(ctx, image, context_ix, op, limit, min_one, from_purgatory, read)
            {
                *read = PartitionRead::new(read.entry, failure);
            }
            if !read.records.is_empty() {
                // The first partition with data returns at least one batch regardless of the limits. Later
                // ones obey them.
                min_one = false;
                limit = limit.saturating_sub(read.records.len() as i32).max(0);
            }
        }
        reads
    }

    #[allow(clippy::too_many_arguments, reason = "per-partition state of a request")]
    fn read_entry(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        context_ix: ContextIx,
        op: &FetchOp,
        limit: i32,
        min_one: bool,
        from_purgatory: bool,
        read: &mut PartitionRead,
    ) -> Result<(), ReadFailure> {
        let context = self.fetch_contexts.get(context_ix);
        let (entry, follower, has_rack) =
            (context.entry(read.entry), context.follower, context.rack.is_some());
        let requested = entry.requested;
        let ix = match entry.partition_ix {
            Some(ix) => ix,
            None => self.locate_entry(image, context_ix, read.entry, from_purgatory)?,
        };
        let partition = self.table.get(ix);
        let log = partition.local_log(requested.current_leader_epoch, op.leader_only)?;
        if let Some(follower) = follower
            && partition.leader_state.as_ref().is_none_or(|l| l.follower(follower.id).is_none())
        {
            // This broker may not have seen the follower's assignment yet, so return a retriable error.
            let has_epoch = requested.current_leader_epoch >= 0;
            return Err(ReadFailure::from(if has_epoch {
                ErrorCode::UNKNOWN_LEADER_EPOCH
            } else {
                ErrorCode::NOT_LEADER_OR_FOLLOWER
            }));
        }
        if has_rack && let Some(replica) = self.preferred_read_replica(image, context_ix, ix, &requested) {
            read.set_offsets(log);
            read.preferred_read_replica = replica;
            return Ok(());
        }
        let (log_end_offset, is_throttled_replica) = (log.log_end_offset(), partition.throttled.leader);
        read.set_offsets(log);
        let continues = Some(requested.last_fetched_epoch) == log.latest_epoch()
            && (read.log_start_offset..=log_end_offset).contains(&requested.fetch_offset);
        if requested.last_fetched_epoch >= 0 && !continues {
            read.diverging = divergence(log, &requested)?;
            if read.diverging.is_some() {
                // The follower's log has diverged, so its fetch offset must not count as progress
                // (KAFKA-13141).
                if let Some(follower) = follower
                    && ctx.config.mutants.has(Mutant::DivergingFetchCounts)
                {
                    self.on_follower_fetch(ctx, image, ix, follower, &requested, log_end_offset)?;
                }
                return Ok(());
            }
        }
        let (from, up_to) =
            (requested.fetch_offset, read.visible_end(op.isolation, log_end_offset, ctx.config.mutants));
        if from != up_to || from < read.log_start_offset {
            let bytes = requested.max_bytes.min(limit).max(0) as usize;
            match log.read_into::<true>(ctx.disk, from..up_to, bytes, min_one, &mut read.records) {
                Ok(start) => {
                    read.in_older_segment = from < up_to && start.segment_base < log.active_segment_base()
                }
                Err(error) => return Err(self.on_read_error(ctx, ix, error).into()),
            }
            if op.isolation == Isolation::LastStableOffset
                && !read.records.is_empty()
                && let Err(error) = add_aborted_transactions(ctx.disk, log, from, read)
            {
                return Err(self.on_read_error(ctx, ix, ReadError::Disk(error)).into());
            }
        }
        if let Some(follower) = follower
            && !from_purgatory
        {
            self.on_follower_fetch(ctx, image, ix, follower, &requested, log_end_offset)?;
        }
        if let Some(follower) = follower
            && is_throttled_replica
            && !read.records.is_empty()
            && self.should_leader_throttle(ix, follower.id, ctx.now.mono)
        {
            read.withhold();
        }
        Ok(())
    }

    /// Returns the follower that a consumer should read from instead of this leader (KIP-392).
    /// `RackAwareReplicaSelector` picks the most caught-up in-sync replica in the consumer's rack that has
    /// the offset.
    #[inline(never)]
    fn preferred_read_replica(
        &self,
        image: &MetadataImage,
        context_ix: ContextIx,
        ix: PartitionIx,
        requested: &PartitionFetch,
    ) -> Option<i32> {
        let rack = self.fetch_contexts.get(context_ix).rack.as_deref()?;
        let leader_state = self.table.get(ix).leader_state.as_ref()?;
        let in_rack =
            |id: i32| image.broker(id).is_some_and(|b| !b.fenced && b.rack.as_deref() == Some(rack));
        if in_rack(self.node_id) {
            return None;
        }
        let has_offset = |f: &super::isr::Follower| {
            (f.log_start_offset..=f.log_end_offset).contains(&requested.fetch_offset)
        };
        let candidates = leader_state.followers.iter().filter(|f| leader_state.isr.committed.contains(&f.id));
        let candidates = candidates.filter(|f| f.log_start_offset >= 0 && has_offset(f) && in_rack(f.id));
        candidates.max_by_key(|f| (f.log_end_offset, f.last_caught_up_at, f.id)).map(|f| f.id)
    }

    #[cold]
    #[inline(never)]
    pub(super) fn on_read_error(
        &mut self,
        ctx: &mut Ctx<'_>,
        ix: PartitionIx,
        error: ReadError,
    ) -> ErrorCode {
        match error {
            ReadError::OffsetOutOfRange { .. } => ErrorCode::OFFSET_OUT_OF_RANGE,
            ReadError::Corrupt { .. } => ErrorCode::CORRUPT_MESSAGE,
            ReadError::Disk(error) => {
                let dir = self.table.get(ix).dir;
                self.fail_log_dir(ctx, dir, &alloc::format!("{error}"));
                ErrorCode::KAFKA_STORAGE_ERROR
            }
        }
    }

    #[inline(always)]
    pub(super) fn recycle(&mut self, mut reads: Vec<PartitionRead>) {
        reads.clear();
        self.scratch_reads.push(reads);
    }

    // --- followers

    /// Validates a follower's broker epoch and records its fetch offset, which may expand the ISR and advance
    /// the high watermark.
    #[inline(never)]
    fn on_follower_fetch(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        ix: PartitionIx,
        follower: FollowerId,
        requested: &PartitionFetch,
        leader_log_end_offset: i64,
    ) -> Result<(), ErrorCode> {
        let stale = self.brokers.is_stale(follower.id, follower.broker_epoch);
        if stale && !ctx.config.mutants.has(Mutant::StaleReplicaJoins) {
            return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
        self.update_follower_state(ctx, image, ix, follower, requested, leader_log_end_offset);
        Ok(())
    }

    /// Records the fetch offset of a follower whose broker epoch has already been validated.
    #[inline(always)]
    pub(super) fn update_follower_state(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        ix: PartitionIx,
        follower: FollowerId,
        requested: &PartitionFetch,
        leader_log_end_offset: i64,
    ) {
        let partition = self.table.get_mut(ix);
        let leader_state = partition.leader_state.as_mut().expect("leadership was checked before the read");
        let state = leader_state
            .follower_mut(follower.id)
            .expect("the follower's assignment was checked before the read");
        let moved = state.log_end_offset != requested.fetch_offset;
        let log_start_moved = state.log_start_offset != requested.log_start_offset;
        state.on_fetch(
            requested.fetch_offset,
            requested.log_start_offset,
            ctx.now.mono,
            leader_log_end_offset,
            follower.broker_epoch,
        );
        if leader_state.isr.pending.is_none() && !leader_state.isr.committed.contains(&follower.id) {
            self.maybe_expand_isr(ctx, ix, follower.id);
        }
        if moved {
            self.advance_high_watermark(ctx, image, ix);
        }
        if log_start_moved {
            self.check_low_watermark(ctx, ix);
        }
    }

    /// Emits `FetchFailed` for a partition.
    #[cold]
    #[inline(never)]
    pub(super) fn emit_fetch_failed(&self, ctx: &mut Ctx<'_>, ix: PartitionIx, error: ErrorCode) {
        let partition = self.table.get(ix);
        ctx.out.event(|| Event::FetchFailed { partition: partition.name(), error });
    }
}

fn fetch_params(request: &FetchRequest<'_>, version: i16) -> FetchParams {
    let (replica_id, replica_epoch) = if version >= 15 {
        (request.replica_state.replica_id, request.replica_state.replica_epoch)
    } else {
        (request.replica_id, -1)
    };
    FetchParams {
        replica_id,
        replica_epoch,
        max_wait_ms: request.max_wait_ms,
        min_bytes: request.min_bytes,
        max_bytes: request.max_bytes,
        isolation_level: request.isolation_level,
        session_id: request.session_id,
        session_epoch: request.session_epoch,
    }
}

fn follower_of(params: &FetchParams) -> Option<FollowerId> {
    (params.replica_id >= 0)
        .then_some(FollowerId { id: params.replica_id, broker_epoch: params.replica_epoch })
}

fn isolation_of(params: &FetchParams, follower: Option<FollowerId>) -> Isolation {
    match (follower, params.isolation_level) {
        (Some(_), _) => Isolation::LogEnd,
        (None, 1) => Isolation::LastStableOffset,
        (None, _) => Isolation::HighWatermark,
    }
}

/// Returns the diverging epoch if the fetcher's log differs from this one (KIP-595).
#[inline(never)]
fn divergence(log: &Log, requested: &PartitionFetch) -> Result<Option<EpochEnd>, ErrorCode> {
    let end = log.end_offset_for_epoch(requested.last_fetched_epoch);
    if end.epoch < 0 || end.offset < 0 || requested.fetch_offset < log.log_start_offset() {
        return Err(ErrorCode::OFFSET_OUT_OF_RANGE);
    }
    let without_epoch = log.config().mutants.has(Mutant::EpochEndWithoutEpoch);
    let diverges =
        !without_epoch && end.epoch < requested.last_fetched_epoch || end.offset < requested.fetch_offset;
    Ok(diverges.then_some(end))
}

/// Adds the aborted transactions that may overlap the records of a read.
#[inline(never)]
fn add_aborted_transactions(
    disk: &mut dyn Disk,
    log: &Log,
    from: i64,
    read: &mut PartitionRead,
) -> Result<(), DiskError> {
    if !log.has_aborted_transactions(from) {
        return Ok(());
    }
    disk.load(&mut read.records)?;
    let last = wire::batch::HeaderIter::new(&read.records).map_while(Result::ok).last();
    let up_to = last.map_or(from, |(_, header)| header.next_offset());
    let aborted = log.aborted_transactions(from, up_to);
    let to_response = |txn: wire::records::AbortedTxn| AbortedTransaction {
        producer_id: txn.producer_id,
        first_offset: txn.first_offset,
    };
    read.aborted = aborted.into_iter().map(to_response).collect();
    Ok(())
}
