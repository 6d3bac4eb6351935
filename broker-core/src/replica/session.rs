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
use wire::drive::{Instant, Nanos};
use wire::{ErrorCode, Uuid};

use super::fetch::{FetchOp, Isolation, Read};
use super::hash::{LookupMap, hash_of};
use super::partition::PartitionIx;
use crate::ctx::Rng;

/// Index into [`FetchContexts`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SetIx(pub u32);

/// Idle time or age after which a session may be evicted.
const MIN_EVICTION: Nanos = Nanos::from_secs(120);
/// Number of cache shards. Each gets an equal share of the slots, rounded down
/// (`KafkaBroker.NumFetchSessionCacheShards`).
pub(super) const SHARDS: usize = 8;
/// Size of each shard's range of session ids.
const IDS_PER_SHARD: i32 = i32::MAX / SHARDS as i32;
/// Up to this number of entries, a linear search is faster than hashing.
const FEW_ENTRIES: usize = 8;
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
pub(super) struct Wanted {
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
pub(super) struct Entry {
    pub topic: TopicKey,
    pub wanted: Wanted,
    /// The local replica, once resolved. While this is set, the context is among the partition's watchers.
    pub at: Option<PartitionIx>,
    /// High watermark last sent; -1 initially and after an error.
    pub told_high_watermark: i64,
    /// Log start offset last sent.
    pub told_log_start: i64,
    /// Bytes available to the parked request.
    pub available: usize,
    /// Bytes that would be available but for the leader throttle.
    pub withheld: usize,
    /// True if the response being built has records, an error or a diverging epoch for this partition.
    pub gave: bool,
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
pub(super) struct FetchSet {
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
    entries: Vec<Option<Entry>>,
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
}

impl FetchSet {
    fn new(now: Instant, uses_topic_ids: bool, follower: Option<FollowerId>) -> FetchSet {
        FetchSet {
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
        }
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(super) fn entry(&self, at: u32) -> &Entry {
        self.entries[at as usize].as_ref().expect("the slot holds an entry")
    }

    pub(super) fn entry_mut(&mut self, at: u32) -> &mut Entry {
        self.entries[at as usize].as_mut().expect("the slot holds an entry")
    }

    /// Returns the entry in a slot, or `None` if the slot is free.
    pub(super) fn live_entry(&self, at: u32) -> Option<&Entry> {
        self.entries[at as usize].as_ref()
    }

    /// Returns the number of slots, including free ones.
    pub(super) fn slots(&self) -> u32 {
        self.entries.len() as u32
    }

    #[inline(always)]
    pub(super) fn find(&self, topic: TopicRef<'_>, partition: i32) -> Option<u32> {
        let same = |e: &Entry| e.wanted.partition == partition && e.topic.as_ref() == topic;
        if self.entries.len() <= FEW_ENTRIES {
            return self.entries.iter().position(|e| e.as_ref().is_some_and(same)).map(|at| at as u32);
        }
        self.index.find(topic.hash_with(partition), |at| same(self.entry(*at))).copied()
    }

    /// Adds or updates a partition from a request and marks it dirty.
    #[inline(always)]
    pub(super) fn want(&mut self, topic: TopicRef<'_>, wanted: Wanted, name: impl FnOnce() -> TopicKey) {
        if let Some(at) = self.find(topic, wanted.partition) {
            self.entry_mut(at).wanted = wanted;
            self.mark(at);
            return;
        }
        self.add(topic, wanted, name());
    }

    #[inline(never)]
    fn add(&mut self, topic: TopicRef<'_>, wanted: Wanted, key: TopicKey) {
        let entry = Entry {
            topic: key,
            wanted,
            at: None,
            told_high_watermark: -1,
            told_log_start: -1,
            available: 0,
            withheld: 0,
            gave: false,
            dirty: false,
            order: self.next_order,
        };
        self.next_order += 1;
        let at = match self.free.pop() {
            Some(at) => {
                self.entries[at as usize] = Some(entry);
                at
            }
            None => {
                self.entries.push(Some(entry));
                (self.entries.len() - 1) as u32
            }
        };
        self.len += 1;
        let entries = &self.entries;
        self.index.insert_unique(topic.hash_with(wanted.partition), at, |at| {
            let e = entries[*at as usize].as_ref().expect("an indexed slot holds an entry");
            e.topic.as_ref().hash_with(e.wanted.partition)
        });
        self.mark(at);
    }

    /// Removes a partition. Returns its slot and entry, so that the caller can stop watching it.
    pub(super) fn forget(&mut self, topic: TopicRef<'_>, partition: i32) -> Option<(u32, Entry)> {
        let at = self.find(topic, partition)?;
        let hash = topic.hash_with(partition);
        self.index.find_entry(hash, |other| *other == at).expect("every entry is in the index").remove();
        let entry = self.entries[at as usize].take().expect("the entry was found above");
        self.free.push(at);
        self.len -= 1;
        if entry.dirty {
            self.dirty.retain(|d| *d != at);
        }
        Some((at, entry))
    }

    /// Marks an entry dirty. Returns true if it was clean.
    #[inline(always)]
    pub(super) fn mark(&mut self, at: u32) -> bool {
        let entry = self.entries[at as usize].as_mut().expect("the slot holds an entry");
        let was_clean = !core::mem::replace(&mut entry.dirty, true);
        if was_clean {
            self.dirty.push(at);
        }
        was_clean
    }

    pub(super) fn mark_all(&mut self) {
        for at in 0..self.entries.len() as u32 {
            if self.entries[at as usize].is_some() {
                self.mark(at);
            }
        }
    }

    pub(super) fn is_dirty(&self, at: u32) -> bool {
        self.entry(at).dirty
    }

    /// Appends an empty read for each dirty entry, in session order. Entries stay dirty until
    /// [`FetchContext::clean`].
    #[inline(always)]
    pub(super) fn dirty_in_order(&mut self, out: &mut Vec<Read>) {
        self.sort_dirty();
        out.extend(self.dirty.iter().map(|entry| Read::refused(*entry, ErrorCode::NONE)));
    }

    /// Returns the slots of the dirty entries.
    pub(super) fn dirty(&self) -> &[u32] {
        &self.dirty
    }

    /// Sorts the dirty entries into session order.
    #[inline(always)]
    pub(super) fn sort_dirty(&mut self) {
        let entries = &self.entries;
        let order = |at: &u32| entries[*at as usize].as_ref().map_or(u64::MAX, |e| e.order);
        match &mut self.dirty[..] {
            [first, second] if order(first) > order(second) => core::mem::swap(first, second),
            [] | [_] | [_, _] => {}
            many => many.sort_unstable_by_key(order),
        }
    }

    /// Keeps only those entries dirty for which `keep_dirty` returns true, and resets the counts of available
    /// bytes.
    #[inline(always)]
    pub(super) fn clean(&mut self, mut still: impl FnMut(&mut Entry) -> bool) {
        self.accumulated = 0;
        let mut kept = 0;
        for place in 0..self.dirty.len() {
            let at = self.dirty[place];
            let entry = self.entry_mut(at);
            (entry.available, entry.withheld) = (0, 0);
            entry.dirty = still(entry);
            if entry.dirty {
                self.dirty[kept] = at;
                kept += 1;
            }
        }
        self.dirty.truncate(kept);
    }

    /// Moves an entry that returned data to the end, so that the others are read first next time.
    pub(super) fn move_to_end(&mut self, at: u32) {
        let order = self.next_order;
        self.next_order += 1;
        self.entry_mut(at).order = order;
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
pub(super) enum Begun {
    /// A request without a session. Its context is dropped with the response.
    Sessionless(SetIx),
    /// A full request, whose context may be cached as a session when the response is sent.
    Full(SetIx),
    /// The next request of a session.
    Incremental(SetIx),
    /// The request fails with this top-level error.
    Refused(ErrorCode),
}

/// All fetch contexts: cached sessions, and sessionless requests that are being handled or are parked.
#[derive(Clone, Debug)]
pub(super) struct FetchSets {
    sets: Vec<Option<FetchSet>>,
    free: Vec<u32>,
    by_session: LookupMap<i32, SetIx>,
    slots_per_shard: usize,
    /// The number of sessions in each shard.
    shard_sizes: [usize; SHARDS],
    next_shard: usize,
}

impl FetchSets {
    pub(super) fn new(max_sessions: usize) -> FetchSets {
        FetchSets {
            sets: Vec::new(),
            free: Vec::new(),
            by_session: LookupMap::default(),
            slots_per_shard: max_sessions / SHARDS,
            shard_sizes: [0; SHARDS],
            next_shard: 0,
        }
    }

    pub(super) fn get(&self, at: SetIx) -> &FetchSet {
        self.sets[at.0 as usize].as_ref().expect("the index refers to a live fetch context")
    }

    pub(super) fn get_mut(&mut self, at: SetIx) -> &mut FetchSet {
        self.sets[at.0 as usize].as_mut().expect("the index refers to a live fetch context")
    }

    /// Iterates over all contexts by index.
    pub(super) fn iter(&self) -> impl Iterator<Item = (SetIx, &FetchSet)> {
        self.sets.iter().enumerate().filter_map(|(at, s)| Some((SetIx(at as u32), s.as_ref()?)))
    }

    /// The number of cached sessions.
    pub(super) fn sessions(&self) -> usize {
        self.by_session.len()
    }

    /// Looks up a cached session by id.
    pub(super) fn session(&self, id: i32) -> Option<SetIx> {
        if id == INVALID_SESSION_ID { None } else { self.by_session.get(&id).copied() }
    }

    /// Finds or creates the context of a request. For a full request, the caller must first remove the
    /// session whose id it carries.
    pub(super) fn begin(&mut self, now: Instant, request: &SessionRequest) -> Begun {
        if request.is_full() {
            let set = self.add(FetchSet::new(now, request.uses_topic_ids, request.follower));
            return match request.session_epoch {
                FINAL_EPOCH => Begun::Sessionless(set),
                _ => Begun::Full(set),
            };
        }
        let Some(at) = self.session(request.session_id) else {
            return Begun::Refused(ErrorCode::FETCH_SESSION_ID_NOT_FOUND);
        };
        let set = self.get_mut(at);
        if set.epoch != request.session_epoch {
            return Begun::Refused(ErrorCode::INVALID_FETCH_SESSION_EPOCH);
        }
        if set.uses_topic_ids != request.uses_topic_ids {
            return Begun::Refused(ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR);
        }
        set.last_used_at = now;
        set.epoch = next_epoch(set.epoch);
        Begun::Incremental(at)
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
        at: SetIx,
        shard: usize,
        now: Instant,
        rng: &mut Rng,
    ) -> (bool, Option<SetIx>) {
        let (privileged, size) = (self.get(at).follower.is_some(), self.get(at).len());
        let mut evicted = None;
        if self.shard_sizes[shard] >= self.slots_per_shard {
            evicted = self.evictable_for(shard, privileged, size, now);
            match evicted {
                None => return (false, None),
                Some(gone) => self.uncache(gone),
            }
        }
        let id = loop {
            let id = shard as i32 * IDS_PER_SHARD + (rng.next_u32() % IDS_PER_SHARD as u32) as i32;
            if id != INVALID_SESSION_ID && !self.by_session.contains_key(&id) {
                break id;
            }
        };
        self.by_session.insert(id, at);
        self.shard_sizes[shard] += 1;
        let set = self.get_mut(at);
        set.session_id = id;
        set.epoch = next_epoch(INITIAL_EPOCH);
        (set.created_at, set.last_used_at) = (now, now);
        (true, evicted)
    }

    fn evictable_for(&self, shard: usize, privileged: bool, size: usize, now: Instant) -> Option<SetIx> {
        let sessions = || {
            self.iter().filter(|(_, s)| s.session_id != INVALID_SESSION_ID && shard_of(s.session_id) == shard)
        };
        let (oldest, set) = sessions().min_by_key(|(_, s)| (s.last_used_at, s.session_id))?;
        if now.since(set.last_used_at) > MIN_EVICTION {
            return Some(oldest);
        }
        let (at, key) = sessions()
            .filter(|(_, s)| {
                (privileged && s.follower.is_none()) || s.last_used_at.since(s.created_at) > MIN_EVICTION
            })
            .map(|(at, s)| (at, (s.follower.is_some(), s.len(), s.session_id)))
            .min_by_key(|(_, key)| *key)?;
        ((privileged, size, 0) >= key).then_some(at)
    }

    /// Removes a session from the cache. Its context remains until [`FetchContexts::remove`].
    pub(super) fn uncache(&mut self, at: SetIx) {
        let id = core::mem::replace(&mut self.get_mut(at).session_id, INVALID_SESSION_ID);
        if id != INVALID_SESSION_ID {
            self.by_session.remove(&id);
            self.shard_sizes[shard_of(id)] -= 1;
        }
    }

    fn add(&mut self, set: FetchSet) -> SetIx {
        match self.free.pop() {
            Some(at) => {
                self.sets[at as usize] = Some(set);
                SetIx(at)
            }
            None => {
                self.sets.push(Some(set));
                SetIx((self.sets.len() - 1) as u32)
            }
        }
    }

    /// Removes a context that no longer watches any partition.
    pub(super) fn remove(&mut self, at: SetIx) -> FetchSet {
        self.uncache(at);
        self.free.push(at.0);
        self.sets[at.0 as usize].take().expect("the index refers to a live fetch context")
    }
}
