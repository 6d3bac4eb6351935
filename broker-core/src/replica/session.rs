//! Fetch sessions (KIP-227) and sessionless fetch requests.
//!
//! A [`FetchContext`] holds the partitions of one fetch session or of one sessionless request. Kafka iterates
//! over all partitions of a session on every request, and again whenever a delayed request may complete. Here
//! a context keeps a list of *dirty* entries, those that may have something to report, and partitions notify
//! the contexts that watch them. The cost of a fetch is therefore proportional to what changed, not to the
//! size of the session.
//!
//! An entry is clean only if a read would return no records, no error, and the high watermark and log start
//! offset that were already sent. A follower's entry is clean only if the follower is also in the ISR, since
//! otherwise any fetch may be the one that lets it rejoin.
//!
//! The session cache follows Kafka's `FetchSessionCache`: 1,000 slots in 8 shards, which receive new sessions
//! round-robin. In a full shard, a new session evicts one that has been idle for two minutes, or else a less
//! valuable one that is old enough (consumers before followers, and small sessions before large ones).

use alloc::sync::Arc;
use alloc::vec::Vec;
use hashbrown::HashTable;
use rand_core::Rng as _;
use wire::sans_io::{ConnId, Instant, Nanos};
use wire::{ErrorCode, Uuid};

use super::fetch::{FetchOp, Isolation, PartitionRead};
use super::partition::PartitionIx;
use crate::Rng;
use crate::hash::{LookupMap, hash_of};

/// Index into [`FetchContexts`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ContextIx(pub u32);

/// Idle time or age after which a session may be evicted.
const MIN_EVICTION_TIME: Nanos = Nanos::from_secs(120);
/// Number of cache shards. Each gets an equal share of the slots, rounded down
/// (`KafkaBroker.NumFetchSessionCacheShards`).
pub(super) const SHARDS: usize = 8;
/// Size of each shard's range of session ids.
const IDS_PER_SHARD: i32 = i32::MAX / SHARDS as i32;
/// Up to this number of entries, a linear search is faster than hashing.
const LINEAR_SEARCH_MAX: usize = 8;
pub(super) const INVALID_SESSION_ID: i32 = 0;
const INITIAL_EPOCH: i32 = 0;
/// Closes the session without creating a new one.
pub(super) const FINAL_EPOCH: i32 = -1;

/// Returns the next session epoch. Wraps to 1, because 0 starts a new session.
pub(super) fn next_epoch(epoch: i32) -> i32 {
    match epoch {
        FINAL_EPOCH => FINAL_EPOCH,
        i32::MAX => 1,
        epoch => epoch + 1,
    }
}

/// The shard of a cached session.
fn shard_of(session_id: i32) -> usize {
    (session_id / IDS_PER_SHARD) as usize
}

/// A topic as a request identifies it: by id from version 13 on, otherwise by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TopicRef<'a> {
    Id(Uuid),
    Name(&'a str),
}

/// Owned version of [`TopicRef`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TopicKey {
    Id(Uuid),
    Name(Arc<str>),
}

impl TopicKey {
    pub(super) fn as_ref(&self) -> TopicRef<'_> {
        match self {
            TopicKey::Id(id) => TopicRef::Id(*id),
            TopicKey::Name(name) => TopicRef::Name(name),
        }
    }
}

impl TopicRef<'_> {
    fn hash_with(&self, partition: i32) -> u64 {
        match self {
            TopicRef::Id(id) => hash_of(&(id.0, partition)),
            TopicRef::Name(name) => hash_of(&(*name, partition)),
        }
    }
}

/// Fetch parameters for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PartitionFetch {
    pub partition: i32,
    /// -1 if the request has none.
    pub current_leader_epoch: i32,
    pub fetch_offset: i64,
    /// -1 if the request has none.
    pub last_fetched_epoch: i32,
    /// The follower's log start offset; -1 for consumers.
    pub log_start_offset: i64,
    pub max_bytes: i32,
}

/// One partition of a fetch context.
#[derive(Clone, Debug)]
pub(super) struct CachedPartition {
    pub topic: TopicKey,
    pub requested: PartitionFetch,
    /// The local replica, once resolved. While this is set, the context is among the partition's watchers.
    pub partition_ix: Option<PartitionIx>,
    /// High watermark last sent; -1 initially and after an error.
    pub sent_high_watermark: i64,
    /// Log start offset last sent.
    pub sent_log_start_offset: i64,
    /// Bytes available to the parked request.
    pub available: usize,
    /// Bytes that would be available but for the leader throttle.
    pub withheld: usize,
    /// True if the response being built has records, an error or a diverging epoch for this partition.
    pub in_response: bool,
    /// The authorizer's error, or NONE. A refused entry has no `partition_ix`.
    pub refusal: ErrorCode,
    /// The error of a partition that was unknown or refused when the parked request arrived, or NONE.
    pub error_on_arrival: ErrorCode,
    dirty: bool,
    /// Sort key for reads. A partition that returned data moves to the end.
    order: u64,
}

/// Identity of a fetching follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FollowerId {
    pub id: i32,
    pub broker_epoch: i64,
}

/// The partitions of one session or of one sessionless request.
#[derive(Clone, Debug)]
pub(super) struct FetchContext {
    /// [`INVALID_SESSION_ID`] unless this is a cached session.
    pub session_id: i32,
    pub uses_topic_ids: bool,
    pub follower: Option<FollowerId>,
    pub isolation: Isolation,
    /// The consumer's rack, if it sent one and the rack-aware selector is enabled.
    pub rack: Option<Arc<str>>,
    /// True if partitions notify this context of changes: always for a session, otherwise while a request is
    /// parked.
    pub watching: bool,
    /// Session epoch expected in the next request.
    pub epoch: i32,
    created_at: Instant,
    last_used_at: Instant,
    /// Arrival time of the latest request.
    pub last_fetch_at: Instant,
    entries: Vec<Option<CachedPartition>>,
    free: Vec<u32>,
    len: usize,
    index: HashTable<u32>,
    dirty: Vec<u32>,
    next_order: u64,
    /// The request that waits for data.
    pub parked: Option<FetchOp>,
    /// Bytes available to the parked request, summed over all entries.
    pub accumulated: usize,
    /// True if already queued for completion.
    pub ready: bool,
    /// The connection and the version of the ACLs for which all entries were authorized.
    pub checked_for: Option<(ConnId, i64)>,
}

impl FetchContext {
    fn new(now: Instant, uses_topic_ids: bool, follower: Option<FollowerId>) -> FetchContext {
        FetchContext {
            session_id: INVALID_SESSION_ID,
            uses_topic_ids,
            follower,
            isolation: Isolation::default(),
            rack: None,
            watching: false,
            epoch: INITIAL_EPOCH,
            created_at: now,
            last_used_at: now,
            last_fetch_at: now,
            entries: Vec::new(),
            free: Vec::new(),
            len: 0,
            index: HashTable::new(),
            dirty: Vec::new(),
            next_order: 0,
            parked: None,
            accumulated: 0,
            ready: false,
            checked_for: None,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(super) fn entry(&self, slot: u32) -> &CachedPartition {
        self.entries[slot as usize].as_ref().expect("the slot holds an entry")
    }

    pub(super) fn entry_mut(&mut self, slot: u32) -> &mut CachedPartition {
        self.entries[slot as usize].as_mut().expect("the slot holds an entry")
    }

    /// Returns the entry in a slot, or `None` if the slot is free.
    pub(super) fn live_entry(&self, slot: u32) -> Option<&CachedPartition> {
        self.entries[slot as usize].as_ref()
    }

    /// Returns the number of slots, including free ones.
    pub(super) fn slots(&self) -> u32 {
        self.entries.len() as u32
    }

    #[inline(always)]
    pub(super) fn find(&self, topic: TopicRef<'_>, partition: i32) -> Option<u32> {
        let same = |e: &CachedPartition| e.requested.partition == partition && e.topic.as_ref() == topic;
        if self.entries.len() <= LINEAR_SEARCH_MAX {
            return self.entries.iter().position(|e| e.as_ref().is_some_and(same)).map(|slot| slot as u32);
        }
        self.index.find(topic.hash_with(partition), |slot| same(self.entry(*slot))).copied()
    }

    /// Adds or updates a partition from a request and marks it dirty.
    #[inline(always)]
    pub(super) fn upsert(
        &mut self,
        topic: TopicRef<'_>,
        requested: PartitionFetch,
        make_key: impl FnOnce() -> TopicKey,
    ) {
        if let Some(slot) = self.find(topic, requested.partition) {
            self.entry_mut(slot).requested = requested;
            self.mark_dirty(slot);
            return;
        }
        self.add(topic, requested, make_key());
    }

    #[inline(never)]
    fn add(&mut self, topic: TopicRef<'_>, requested: PartitionFetch, key: TopicKey) {
        let entry = CachedPartition {
            topic: key,
            requested,
            partition_ix: None,
            sent_high_watermark: -1,
            sent_log_start_offset: -1,
            available: 0,
            withheld: 0,
            in_response: false,
            refusal: ErrorCode::NONE,
            error_on_arrival: ErrorCode::NONE,
            dirty: false,
            order: self.next_order,
        };
        self.next_order += 1;
        self.checked_for = None;
        let slot = match self.free.pop() {
            Some(slot) => {
                self.entries[slot as usize] = Some(entry);
                slot
            }
            None => {
                self.entries.push(Some(entry));
                (self.entries.len() - 1) as u32
            }
        };
        self.len += 1;
        let entries = &self.entries;
        self.index.insert_unique(topic.hash_with(requested.partition), slot, |slot| {
            let e = entries[*slot as usize].as_ref().expect("an indexed slot holds an entry");
            e.topic.as_ref().hash_with(e.requested.partition)
        });
        self.mark_dirty(slot);
    }

    /// Removes a partition. Returns its slot and entry, so that the caller can stop watching it.
    pub(super) fn forget(&mut self, topic: TopicRef<'_>, partition: i32) -> Option<(u32, CachedPartition)> {
        let slot = self.find(topic, partition)?;
        let hash = topic.hash_with(partition);
        self.index.find_entry(hash, |other| *other == slot).expect("every entry is in the index").remove();
        let entry = self.entries[slot as usize].take().expect("the entry was found above");
        self.free.push(slot);
        self.len -= 1;
        if entry.dirty {
            self.dirty.retain(|d| *d != slot);
        }
        Some((slot, entry))
    }

    /// Marks an entry dirty. Returns true if it was clean.
    #[inline(always)]
    pub(super) fn mark_dirty(&mut self, slot: u32) -> bool {
        let entry = self.entries[slot as usize].as_mut().expect("the slot holds an entry");
        let was_clean = !core::mem::replace(&mut entry.dirty, true);
        if was_clean {
            self.dirty.push(slot);
        }
        was_clean
    }

    pub(super) fn mark_all_dirty(&mut self) {
        for slot in 0..self.entries.len() as u32 {
            if self.entries[slot as usize].is_some() {
                self.mark_dirty(slot);
            }
        }
    }

    pub(super) fn is_dirty(&self, slot: u32) -> bool {
        self.entry(slot).dirty
    }

    /// Appends an empty read for each dirty entry, in session order. Entries stay dirty until
    /// [`FetchContext::clean`].
    #[inline(always)]
    pub(super) fn dirty_in_order(&mut self, out: &mut Vec<PartitionRead>) {
        self.sort_dirty();
        out.extend(self.dirty.iter().map(|entry| PartitionRead::new(*entry, ErrorCode::NONE)));
    }

    /// Returns the slots of the dirty entries.
    pub(super) fn dirty(&self) -> &[u32] {
        &self.dirty
    }

    /// Sorts the dirty entries into session order.
    #[inline(always)]
    pub(super) fn sort_dirty(&mut self) {
        let entries = &self.entries;
        let order = |slot: &u32| entries[*slot as usize].as_ref().map_or(u64::MAX, |e| e.order);
        match &mut self.dirty[..] {
            [first, second] if order(first) > order(second) => core::mem::swap(first, second),
            [] | [_] | [_, _] => {}
            many => many.sort_unstable_by_key(order),
        }
    }

    /// Keeps only those entries dirty for which `keep_dirty` returns true, and resets the counts of available
    /// bytes.
    #[inline(always)]
    pub(super) fn clean(&mut self, mut keep_dirty: impl FnMut(&mut CachedPartition) -> bool) {
        self.accumulated = 0;
        let mut kept = 0;
        for position in 0..self.dirty.len() {
            let slot = self.dirty[position];
            let entry = self.entry_mut(slot);
            (entry.available, entry.withheld) = (0, 0);
            entry.dirty = keep_dirty(entry);
            if entry.dirty {
                self.dirty[kept] = slot;
                kept += 1;
            }
        }
        self.dirty.truncate(kept);
    }

    /// Moves an entry that returned data to the end, so that the others are read first next time.
    pub(super) fn move_to_end(&mut self, slot: u32) {
        let order = self.next_order;
        self.next_order += 1;
        self.entry_mut(slot).order = order;
    }
}

/// The session part of a Fetch request.
#[derive(Clone, Copy, Debug)]
pub(super) struct SessionRequest {
    pub session_id: i32,
    pub session_epoch: i32,
    pub uses_topic_ids: bool,
    pub follower: Option<FollowerId>,
}

impl SessionRequest {
    pub(super) fn is_full(&self) -> bool {
        matches!(self.session_epoch, INITIAL_EPOCH | FINAL_EPOCH)
    }
}

/// Result of resolving a request's session fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ResolvedContext {
    /// A request without a session. Its context is dropped with the response.
    Sessionless(ContextIx),
    /// A full request, whose context may be cached as a session when the response is sent.
    Full(ContextIx),
    /// The next request of a session.
    Incremental(ContextIx),
    /// The request fails with this top-level error.
    Error(ErrorCode),
}

/// All fetch contexts: cached sessions, and sessionless requests that are being handled or are parked.
#[derive(Clone, Debug)]
pub(super) struct FetchContexts {
    contexts: Vec<Option<FetchContext>>,
    free: Vec<u32>,
    by_session: LookupMap<i32, ContextIx>,
    slots_per_shard: usize,
    /// The number of sessions in each shard.
    shard_sizes: [usize; SHARDS],
    next_shard: usize,
}

impl FetchContexts {
    pub(super) fn new(max_sessions: usize) -> FetchContexts {
        FetchContexts {
            contexts: Vec::new(),
            free: Vec::new(),
            by_session: LookupMap::default(),
            slots_per_shard: max_sessions / SHARDS,
            shard_sizes: [0; SHARDS],
            next_shard: 0,
        }
    }

    pub(super) fn get(&self, ix: ContextIx) -> &FetchContext {
        self.contexts[ix.0 as usize].as_ref().expect("the index refers to a live fetch context")
    }

    pub(super) fn get_mut(&mut self, ix: ContextIx) -> &mut FetchContext {
        self.contexts[ix.0 as usize].as_mut().expect("the index refers to a live fetch context")
    }

    /// Iterates over all contexts by index.
    pub(super) fn iter(&self) -> impl Iterator<Item = (ContextIx, &FetchContext)> {
        self.contexts.iter().enumerate().filter_map(|(ix, s)| Some((ContextIx(ix as u32), s.as_ref()?)))
    }

    /// The number of cached sessions.
    pub(super) fn sessions(&self) -> usize {
        self.by_session.len()
    }

    /// Looks up a cached session by id.
    pub(super) fn session(&self, id: i32) -> Option<ContextIx> {
        if id == INVALID_SESSION_ID { None } else { self.by_session.get(&id).copied() }
    }

    /// Finds or creates the context of a request. For a full request, the caller must first remove the
    /// session whose id it carries.
    pub(super) fn resolve(&mut self, now: Instant, request: &SessionRequest) -> ResolvedContext {
        if request.is_full() {
            let context = self.add(FetchContext::new(now, request.uses_topic_ids, request.follower));
            return match request.session_epoch {
                FINAL_EPOCH => ResolvedContext::Sessionless(context),
                _ => ResolvedContext::Full(context),
            };
        }
        let Some(ix) = self.session(request.session_id) else {
            return ResolvedContext::Error(ErrorCode::FETCH_SESSION_ID_NOT_FOUND);
        };
        let context = self.get_mut(ix);
        if context.epoch != request.session_epoch {
            return ResolvedContext::Error(ErrorCode::INVALID_FETCH_SESSION_EPOCH);
        }
        if context.uses_topic_ids != request.uses_topic_ids {
            return ResolvedContext::Error(ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR);
        }
        context.last_used_at = now;
        context.epoch = next_epoch(context.epoch);
        ResolvedContext::Incremental(ix)
    }

    /// Returns the shard for the next full request, in round-robin order.
    pub(super) fn next_shard(&mut self) -> usize {
        let shard = self.next_shard;
        self.next_shard = (shard + 1) % SHARDS;
        shard
    }

    /// Caches a full request's context as a session, if the shard has room or a session can be evicted.
    ///
    /// Also returns the evicted session, which may still have a parked request and watch partitions.
    pub(super) fn try_cache(
        &mut self,
        ix: ContextIx,
        shard: usize,
        now: Instant,
        rng: &mut Rng,
    ) -> (bool, Option<ContextIx>) {
        let (privileged, size) = (self.get(ix).follower.is_some(), self.get(ix).len());
        let mut evicted = None;
        if self.shard_sizes[shard] >= self.slots_per_shard {
            evicted = self.evictable_for(shard, privileged, size, now);
            match evicted {
                None => return (false, None),
                Some(victim) => self.uncache(victim),
            }
        }
        let id = loop {
            let id = shard as i32 * IDS_PER_SHARD + (rng.next_u32() % IDS_PER_SHARD as u32) as i32;
            if id != INVALID_SESSION_ID && !self.by_session.contains_key(&id) {
                break id;
            }
        };
        self.by_session.insert(id, ix);
        self.shard_sizes[shard] += 1;
        let context = self.get_mut(ix);
        context.session_id = id;
        context.epoch = next_epoch(INITIAL_EPOCH);
        (context.created_at, context.last_used_at) = (now, now);
        (true, evicted)
    }

    fn evictable_for(&self, shard: usize, privileged: bool, size: usize, now: Instant) -> Option<ContextIx> {
        let sessions = || {
            self.iter().filter(|(_, s)| s.session_id != INVALID_SESSION_ID && shard_of(s.session_id) == shard)
        };
        let (oldest, context) = sessions().min_by_key(|(_, s)| (s.last_used_at, s.session_id))?;
        if now.since(context.last_used_at) > MIN_EVICTION_TIME {
            return Some(oldest);
        }
        let (ix, key) = sessions()
            .filter(|(_, s)| {
                (privileged && s.follower.is_none()) || s.last_used_at.since(s.created_at) > MIN_EVICTION_TIME
            })
            .map(|(ix, s)| (ix, (s.follower.is_some(), s.len(), s.session_id)))
            .min_by_key(|(_, key)| *key)?;
        ((privileged, size, 0) >= key).then_some(ix)
    }

    /// Removes a session from the cache. Its context remains until [`FetchContexts::remove`].
    pub(super) fn uncache(&mut self, ix: ContextIx) {
        let id = core::mem::replace(&mut self.get_mut(ix).session_id, INVALID_SESSION_ID);
        if id != INVALID_SESSION_ID {
            self.by_session.remove(&id);
            self.shard_sizes[shard_of(id)] -= 1;
        }
    }

    fn add(&mut self, context: FetchContext) -> ContextIx {
        match self.free.pop() {
            Some(ix) => {
                self.contexts[ix as usize] = Some(context);
                ContextIx(ix)
            }
            None => {
                self.contexts.push(Some(context));
                ContextIx((self.contexts.len() - 1) as u32)
            }
        }
    }

    /// Removes a context that no longer watches any partition.
    pub(super) fn remove(&mut self, ix: ContextIx) -> FetchContext {
        self.uncache(ix);
        self.free.push(ix.0);
        self.contexts[ix.0 as usize].take().expect("the index refers to a live fetch context")
    }
}
