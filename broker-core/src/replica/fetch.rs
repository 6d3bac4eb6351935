//! Fetch handling on the serving broker: reading partitions and tracking follower progress.
//!
//! Follows Kafka's `KafkaApis.handleFetchRequest`, `ReplicaManager.readFromLog` and `DelayedFetch`. A
//! response carries the high watermark from before the fetch itself was counted, so a follower sees an
//! advance one fetch later. A delayed follower fetch is completed by appends, and a delayed consumer fetch by
//! advances of the high watermark. A leadership change, an error or a timeout completes both.

use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::direct::fetch::Head;
use wire::drive::Instant;
use wire::messages::FetchRequest;
use wire::messages::fetch_response::AbortedTransaction;
use wire::{ErrorCode, Rope};

use super::ReplicaManager;
use super::fetch_response::refuse;
use super::partition::PartitionIx;
use super::session::{
    Begun, Entry, FollowerId, INVALID_SESSION_ID, SessionRequest, SetIx, TopicKey, TopicRef, Wanted,
};
use crate::ctx::Ctx;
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
    pub fn end_of(self, log: &Log) -> i64 {
        match self {
            Isolation::LogEnd => log.log_end_offset(),
            Isolation::HighWatermark => log.high_watermark(),
            Isolation::LastStableOffset => log.last_stable_offset(),
        }
    }

    /// Returns the isolation that a broker with these mutants applies instead.
    #[inline(always)]
    pub fn with(self, mutants: Mutants) -> Isolation {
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
pub(super) enum Way {
    Short,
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
pub(super) struct Read {
    pub entry: u32,
    pub error: ErrorCode,
    /// True if the partition is not in the metadata. Such errors do not force an immediate response.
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
    pub behind_a_segment: bool,
    /// Bytes that were read but not returned because the follower is throttled.
    pub withheld: usize,
}

/// Error of reading one partition.
#[derive(Clone, Copy, Debug)]
pub(super) struct Refusal {
    pub error: ErrorCode,
    /// True if the partition is not in the metadata.
    pub unknown: bool,
}

impl From<ErrorCode> for Refusal {
    fn from(error: ErrorCode) -> Refusal {
        Refusal { error, unknown: false }
    }
}

impl Read {
    #[inline(always)]
    pub(super) fn refused(entry: u32, refusal: impl Into<Refusal>) -> Read {
        let Refusal { error, unknown } = refusal.into();
        Read {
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
            behind_a_segment: false,
            withheld: 0,
        }
    }

    /// Copies the log's high watermark, last stable offset and log start offset.
    fn tell(&mut self, log: &Log) {
        self.high_watermark = log.high_watermark();
        self.last_stable_offset = log.last_stable_offset();
        self.log_start_offset = log.log_start_offset();
    }

    /// Returns the offset up to which the fetch may read. Call `set_offsets` first.
    fn visible_end(&self, isolation: Isolation, log_end_offset: i64, mutants: Mutants) -> i64 {
        match isolation.with(mutants) {
            Isolation::LogEnd => log_end_offset,
            Isolation::HighWatermark => self.high_watermark,
            Isolation::LastStableOffset => self.last_stable_offset,
        }
    }

    /// Drops the records because the follower is throttled.
    fn withhold(&mut self) {
        self.withheld = core::mem::take(&mut self.records).len();
        self.behind_a_segment = false;
    }

    /// Whether an incremental response must list the partition.
    pub(super) fn must_respond(&self, entry: &Entry) -> bool {
        !self.records.is_empty()
            || self.high_watermark != entry.told_high_watermark
            || self.log_start_offset != entry.told_log_start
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
        let head = head_of(request, token.version);
        let Some((at, kind)) = self.begin_fetch(ctx, image, token, &head) else { return };
        self.take_wishes(image, at, request);
        self.take_rack(at, &request.rack_id, token.version);
        self.serve_set(ctx, image, token, &head, (at, kind), Way::General);
    }

    /// Finds or creates the fetch context of a request. Returns `None` after responding with a session error.
    #[inline(always)]
    pub(super) fn begin_fetch(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        token: RequestToken,
        head: &Head,
    ) -> Option<(SetIx, FetchKind)> {
        let follower = follower_of(head);
        let session = SessionRequest {
            session_id: head.session_id,
            session_epoch: head.session_epoch,
            uses_topic_ids: token.version >= 13,
            follower,
        };
        // A full request closes the session whose id it carries.
        if session.is_full()
            && let Some(old) = self.sets.session(head.session_id)
        {
            self.end_set(ctx, image, old);
        }
        let (at, kind) = match self.sets.begin(ctx.now.mono, &session) {
            Begun::Sessionless(at) => (at, FetchKind::Sessionless),
            Begun::Full(at) => (at, FetchKind::Full),
            Begun::Incremental(at) => (at, FetchKind::Incremental),
            Begun::Refused(error) => {
                refuse(ctx, token, error, INVALID_SESSION_ID);
                return None;
            }
        };
        if self.sets.get(at).parked.is_some()
            && let Some(overtaken) = self.unpark(at)
        {
            // The session has advanced past the parked request, whose response would be out of order.
            let id = self.sets.get(at).session_id;
            refuse(ctx, overtaken.token, ErrorCode::INVALID_FETCH_SESSION_EPOCH, id);
        }
        let isolation = isolation_of(head, follower);
        let set = self.sets.get_mut(at);
        if set.follower != follower || set.isolation != isolation {
            (set.follower, set.isolation) = (follower, isolation);
            set.mark_all();
        }
        set.last_fetch_at = ctx.now.mono;
        Some((at, kind))
    }

    /// Reads the context's partitions, then responds or parks the request.
    #[inline(always)]
    pub(super) fn serve_set(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        token: RequestToken,
        head: &Head,
        (at, mut kind): (SetIx, FetchKind),
        way: Way,
    ) {
        if kind == FetchKind::Incremental && self.sets.get(at).is_empty() {
            self.sets.uncache(at);
            kind = FetchKind::Sessionless;
        }
        let mut max_bytes = head.max_bytes.min(self.settings.client_fetch_max_bytes);
        if head.replica_id < 0 {
            max_bytes = max_bytes.min(ctx.net.most_to_fetch(ctx.now.mono, token));
        }
        let op = FetchOp {
            token,
            kind,
            isolation: self.sets.get(at).isolation,
            leader_only: head.replica_id >= 0 || (head.replica_id == -1 && token.version < 11),
            min_bytes: head.min_bytes.min(max_bytes),
            max_bytes,
            deadline: ctx.now.mono.plus_millis(head.max_wait_ms.max(0) as u64),
        };
        if head.max_wait_ms > 0 && way == Way::Short && self.is_caught_up(ctx, at, &op) {
            self.wait_caught_up(ctx, image, at, op);
        } else {
            self.serve(ctx, image, at, op, head.max_wait_ms);
        }
        self.finish(ctx, image);
    }

    #[inline(never)]
    fn serve(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, at: SetIx, op: FetchOp, max_wait_ms: i32) {
        let reads = self.read_set(ctx, image, at, &op, false);
        let (mut bytes, mut unknown, mut hurry, mut behind) = (0, 0, false, false);
        for read in &reads {
            bytes += read.records.len();
            unknown += usize::from(read.unknown);
            behind |= read.behind_a_segment;
            hurry |= (read.error.is_error() && !read.unknown)
                || read.diverging.is_some()
                || read.preferred_read_replica >= 0;
        }
        let nothing_known = unknown == self.sets.get(at).len();
        let answer = max_wait_ms <= 0
            || nothing_known
            || hurry
            || bytes as i64 >= i64::from(op.min_bytes)
            || (behind && bytes > 0);
        // Responses that this fetch has unblocked are sent before its own.
        self.complete_ready(ctx, image);
        if answer {
            self.answer_fetch(ctx, image, at, op, reads);
        } else {
            self.park(at, op, &reads);
            self.recycle(reads);
        }
    }

    /// Applies the request's partitions and forgotten topics to the context.
    fn take_wishes(&mut self, image: &MetadataImage, at: SetIx, request: &FetchRequest<'_>) {
        let set = self.sets.get_mut(at);
        let by_id = set.uses_topic_ids;
        for topic in &request.topics {
            let key = if by_id { TopicRef::Id(topic.topic_id) } else { TopicRef::Name(&topic.topic) };
            for p in &topic.partitions {
                let wanted = Wanted {
                    partition: p.partition,
                    current_leader_epoch: p.current_leader_epoch,
                    fetch_offset: p.fetch_offset,
                    last_fetched_epoch: p.last_fetched_epoch,
                    log_start_offset: p.log_start_offset,
                    max_bytes: p.partition_max_bytes,
                };
                set.want(key, wanted, || match key {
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
                self.forget_entry(at, key, partition);
            }
        }
    }

    /// Records a consumer's rack if it is used to select a read replica.
    #[inline(always)]
    pub(super) fn take_rack(&mut self, at: SetIx, rack: &str, version: i16) {
        if !self.settings.rack_aware_selector || self.sets.get(at).follower.is_some() || version < 11 {
            return;
        }
        let set = self.sets.get_mut(at);
        let rack = Some(rack).filter(|rack| !rack.is_empty());
        if set.rack.as_deref() != rack {
            set.rack = rack.map(Arc::from);
        }
    }

    fn forget_entry(&mut self, at: SetIx, topic: TopicRef<'_>, partition: i32) {
        let set = self.sets.get(at);
        let Some(entry) = set.find(topic, partition) else { return };
        if let Some(ix) = set.entry(entry).at {
            self.settle_follower(at, entry);
            self.table.get_mut(ix).unwatch(at, entry);
        }
        self.sets.get_mut(at).forget(topic, partition);
    }

    /// Reads the dirty partitions of a context in session order. A new request also updates the follower's
    /// progress; a delayed one did so on arrival.
    pub(super) fn read_set(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        at: SetIx,
        op: &FetchOp,
        from_purgatory: bool,
    ) -> Vec<Read> {
        let mut reads = self.scratch_reads.pop().unwrap_or_default();
        self.sets.get_mut(at).dirty_in_order(&mut reads);
        let (mut limit, mut min_one) = (op.max_bytes, true);
        for read in &mut reads {
            if let Err(refusal) = self.read_entry(ctx, image, at, op, limit, min_one, from_purgatory, read) {
                *read = Read::refused(read.entry, refusal);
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
        at: SetIx,
        op: &FetchOp,
        limit: i32,
        min_one: bool,
        from_purgatory: bool,
        read: &mut Read,
    ) -> Result<(), Refusal> {
        let set = self.sets.get(at);
        let (entry, follower, has_rack) = (set.entry(read.entry), set.follower, set.rack.is_some());
        let wanted = entry.wanted;
        let ix = match entry.at {
            Some(ix) => ix,
            None => self.locate_entry(image, at, read.entry)?,
        };
        let partition = self.table.get(ix);
        let log = partition.local_log(wanted.current_leader_epoch, op.leader_only)?;
        if let Some(follower) = follower
            && partition.leading.as_ref().is_none_or(|l| l.follower(follower.id).is_none())
        {
            // This broker may not have seen the follower's assignment yet, so return a retriable error.
            let told_epoch = wanted.current_leader_epoch >= 0;
            return Err(Refusal::from(if told_epoch {
                ErrorCode::UNKNOWN_LEADER_EPOCH
            } else {
                ErrorCode::NOT_LEADER_OR_FOLLOWER
            }));
        }
        if has_rack && let Some(replica) = self.preferred_read_replica(image, at, ix, &wanted) {
            read.tell(log);
            read.preferred_read_replica = replica;
            return Ok(());
        }
        let (log_end_offset, is_listed) = (log.log_end_offset(), partition.throttled.leader);
        read.tell(log);
        let continues = Some(wanted.last_fetched_epoch) == log.latest_epoch()
            && (read.log_start_offset..=log_end_offset).contains(&wanted.fetch_offset);
        if wanted.last_fetched_epoch >= 0 && !continues {
            read.diverging = divergence(log, &wanted)?;
            if read.diverging.is_some() {
                // The follower's log has diverged, so its fetch offset must not count as progress
                // (KAFKA-13141).
                if let Some(follower) = follower
                    && ctx.config.mutants.has(Mutant::DivergingFetchCounts)
                {
                    self.follower_fetched(ctx, image, ix, follower, &wanted, log_end_offset)?;
                }
                return Ok(());
            }
        }
        let (from, up_to) =
            (wanted.fetch_offset, read.visible_end(op.isolation, log_end_offset, ctx.config.mutants));
        if from != up_to || from < read.log_start_offset {
            let bytes = wanted.max_bytes.min(limit).max(0) as usize;
            match log.read_into(ctx.disk, from..up_to, bytes, min_one, &mut read.records) {
                Ok(start) => {
                    read.behind_a_segment = from < up_to && start.segment_base < log.active_segment_base()
                }
                Err(error) => return Err(self.read_failed(ctx, ix, error).into()),
            }
            if op.isolation == Isolation::LastStableOffset && !read.records.is_empty() {
                read.aborted = aborted_transactions(log, from, &read.records);
            }
        }
        if let Some(follower) = follower
            && !from_purgatory
        {
            self.follower_fetched(ctx, image, ix, follower, &wanted, log_end_offset)?;
        }
        if let Some(follower) = follower
            && is_listed
            && !read.records.is_empty()
            && self.leader_throttles(ix, follower.id, ctx.now.mono)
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
        at: SetIx,
        ix: PartitionIx,
        wanted: &Wanted,
    ) -> Option<i32> {
        let rack = self.sets.get(at).rack.as_deref()?;
        let leading = self.table.get(ix).leading.as_ref()?;
        let stands_there =
            |id: i32| image.broker(id).is_some_and(|b| !b.fenced && b.rack.as_deref() == Some(rack));
        if stands_there(self.node_id) {
            return None;
        }
        let has_it =
            |f: &super::isr::Follower| (f.log_start_offset..=f.log_end_offset).contains(&wanted.fetch_offset);
        let near = leading.followers.iter().filter(|f| leading.isr.committed.contains(&f.id));
        let near = near.filter(|f| f.log_start_offset >= 0 && has_it(f) && stands_there(f.id));
        near.max_by_key(|f| (f.log_end_offset, f.last_caught_up_at, f.id)).map(|f| f.id)
    }

    #[cold]
    #[inline(never)]
    pub(super) fn read_failed(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx, error: ReadError) -> ErrorCode {
        match error {
            ReadError::OffsetOutOfRange { .. } => ErrorCode::OFFSET_OUT_OF_RANGE,
            ReadError::Corrupt { .. } => ErrorCode::CORRUPT_MESSAGE,
            ReadError::Disk(error) => {
                let dir = self.table.get(ix).dir;
                self.log_dir_failed(ctx, dir, &alloc::format!("{error}"));
                ErrorCode::KAFKA_STORAGE_ERROR
            }
        }
    }

    #[inline(always)]
    pub(super) fn recycle(&mut self, mut reads: Vec<Read>) {
        reads.clear();
        self.scratch_reads.push(reads);
    }

    // --- followers

    /// Validates a follower's broker epoch and records its fetch offset, which may expand the ISR and advance
    /// the high watermark.
    #[inline(never)]
    fn follower_fetched(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        ix: PartitionIx,
        follower: FollowerId,
        wanted: &Wanted,
        leader_log_end_offset: i64,
    ) -> Result<(), ErrorCode> {
        let stale = self.brokers.is_stale(follower.id, follower.broker_epoch);
        if stale && !ctx.config.mutants.has(Mutant::StaleReplicaJoins) {
            return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
        self.follower_advanced(ctx, image, ix, follower, wanted, leader_log_end_offset);
        Ok(())
    }

    /// Records the fetch offset of a follower whose broker epoch has already been validated.
    #[inline(always)]
    pub(super) fn follower_advanced(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        ix: PartitionIx,
        follower: FollowerId,
        wanted: &Wanted,
        leader_log_end_offset: i64,
    ) {
        let partition = self.table.get_mut(ix);
        let leading = partition.leading.as_mut().expect("leadership was checked before the read");
        let state = leading.follower_mut(follower.id).expect("the follower's assignment was checked before the read");
        let moved = state.log_end_offset != wanted.fetch_offset;
        let log_start_moved = state.log_start_offset != wanted.log_start_offset;
        state.fetched(
            wanted.fetch_offset,
            wanted.log_start_offset,
            ctx.now.mono,
            leader_log_end_offset,
            follower.broker_epoch,
        );
        if leading.isr.pending.is_none() && !leading.isr.committed.contains(&follower.id) {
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
    pub(super) fn fetch_failed(&self, ctx: &mut Ctx<'_>, ix: PartitionIx, error: ErrorCode) {
        let partition = self.table.get(ix);
        ctx.out.event(|| Event::FetchFailed { partition: partition.name(), error: error.name().into() });
    }
}

fn head_of(request: &FetchRequest<'_>, version: i16) -> Head {
    let (replica_id, replica_epoch) = if version >= 15 {
        (request.replica_state.replica_id, request.replica_state.replica_epoch)
    } else {
        (request.replica_id, -1)
    };
    Head {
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

fn follower_of(head: &Head) -> Option<FollowerId> {
    (head.replica_id >= 0).then_some(FollowerId { id: head.replica_id, broker_epoch: head.replica_epoch })
}

fn isolation_of(head: &Head, follower: Option<FollowerId>) -> Isolation {
    match (follower, head.isolation_level) {
        (Some(_), _) => Isolation::LogEnd,
        (None, 1) => Isolation::LastStableOffset,
        (None, _) => Isolation::HighWatermark,
    }
}

/// Returns the diverging epoch if the fetcher's log differs from this one (KIP-595).
#[inline(never)]
fn divergence(log: &Log, wanted: &Wanted) -> Result<Option<EpochEnd>, ErrorCode> {
    let end = log.end_offset_for_epoch(wanted.last_fetched_epoch);
    if end.epoch < 0 || end.offset < 0 || wanted.fetch_offset < log.log_start_offset() {
        return Err(ErrorCode::OFFSET_OUT_OF_RANGE);
    }
    let without_epoch = log.config().mutants.has(Mutant::EpochEndWithoutEpoch);
    let diverges =
        !without_epoch && end.epoch < wanted.last_fetched_epoch || end.offset < wanted.fetch_offset;
    Ok(diverges.then_some(end))
}

/// Returns the aborted transactions that may overlap `records`.
#[inline(never)]
fn aborted_transactions(log: &Log, from: i64, records: &Rope) -> Vec<AbortedTransaction> {
    if !log.has_aborted_transactions(from) {
        return Vec::new();
    }
    let last = wire::batch::HeaderIter::new(records).map_while(Result::ok).last();
    let up_to = last.map_or(from, |(_, header)| header.next_offset());
    let aborted = log.aborted_transactions(from, up_to);
    let told = |txn: wire::records::AbortedTxn| AbortedTransaction {
        producer_id: txn.producer_id,
        first_offset: txn.first_offset,
    };
    aborted.into_iter().map(told).collect()
}
