//! State of the replica fetchers: each followed partition's position, and the fetch session with each leader
//! (`PartitionFetchState`, `FetchSessionHandler`).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use wire::fast_path::fetch::PartitionRequest;
use wire::sans_io::Instant;
use wire::sorted::{Cursor, SortedMap};
use wire::{ErrorCode, Uuid};

use super::epoch_syncs::EpochSyncs;
use super::partition::{Partition, PartitionIx};
use super::session::{FINAL_EPOCH, INVALID_SESSION_ID, next_epoch};
use super::slab::Slab;
use super::table::ReplicaTable;
use crate::hash::{LookupMap, LookupSet};
use crate::log::Log;
use crate::metadata::TopicIdPartition;
use crate::mutant::Mutant;
use crate::net::FetchCall;

/// Determines whether a partition is included in the next request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Fetching,
    /// Backing off after an error until the given time.
    Delayed(Instant),
    /// The fetch offset is out of range, and a ListOffsets request is in flight.
    Resetting,
    /// Paused while the follower quota is exceeded.
    Throttled,
}

/// Fetch state of one followed partition.
#[derive(Clone, Debug)]
pub(super) struct PartitionFetchState {
    pub partition_ix: PartitionIx,
    pub id: TopicIdPartition,
    pub leader_epoch: i32,
    pub fetch_offset: i64,
    pub last_fetched_epoch: Option<i32>,
    /// Distance to the leader's high watermark at the last append; `None` before the first response.
    pub lag: Option<i64>,
    pub state: State,
    /// Fetch offset and leader epoch last sent to the leader. A response is used only if they are still
    /// current.
    pub requested: Option<(i64, i32)>,
    /// True if the partition must be listed in the next request.
    pub changed: bool,
    /// True while the fetcher is blocked on a flush of this partition.
    pub flushing: bool,
}

impl PartitionFetchState {
    /// Returns true if the follower considers itself in sync.
    pub fn is_in_sync(&self) -> bool {
        self.lag == Some(0)
    }
}

/// Fetches all followed partitions from one leader.
#[derive(Clone, Debug)]
pub(super) struct Fetcher {
    pub id: u64,
    pub session_id: i32,
    pub session_epoch: i32,
    pub partitions: Slab<PartitionFetchState>,
    pub index: LookupMap<TopicIdPartition, u32>,
    pub len: usize,
    pub changed: Vec<u32>,
    /// Topic ids and partitions of the request being built.
    pub request_partitions: Vec<(Uuid, PartitionRequest)>,
    /// Partitions in the leader's session.
    pub in_session: LookupSet<TopicIdPartition>,
    /// Partitions in the session that may need to be removed from it.
    pub leaving: Vec<TopicIdPartition>,
    pub delayed: BTreeSet<(Instant, u32)>,
    /// Partitions in the topic's follower throttle list. May include some that were removed from the list.
    pub throttle_listed: BTreeSet<u32>,
    /// Time of the next quota check while no other partition is being fetched.
    pub quota_check_at: Option<Instant>,
    pub in_flight: bool,
    /// Number of pending ListOffsets requests and flushes. Kafka's fetcher blocks on these too.
    pub blocking_ops: u32,
    pub epoch_syncs: EpochSyncs,
}

impl Fetcher {
    pub fn new(id: u64) -> Fetcher {
        Fetcher {
            id,
            session_id: INVALID_SESSION_ID,
            session_epoch: 0,
            partitions: Slab::default(),
            index: LookupMap::default(),
            len: 0,
            changed: Vec::new(),
            request_partitions: Vec::new(),
            in_session: LookupSet::default(),
            leaving: Vec::new(),
            delayed: BTreeSet::new(),
            throttle_listed: BTreeSet::new(),
            quota_check_at: None,
            in_flight: false,
            blocking_ops: 0,
            epoch_syncs: EpochSyncs::default(),
        }
    }

    /// Returns the earliest time at which a delayed or throttled partition can be retried, or a wait for the disk ends.
    pub fn deadline(&self) -> Option<Instant> {
        let delayed = self.delayed.first().map(|(until, _)| *until);
        Instant::soonest([delayed, self.quota_check_at, self.epoch_syncs.deadline()])
    }

    #[inline]
    pub fn get(&mut self, slot: u32) -> &mut PartitionFetchState {
        self.partitions.get_mut(slot).expect("the slot holds a followed partition")
    }

    #[inline]
    pub fn find(&mut self, id: TopicIdPartition) -> Option<u32> {
        self.index.get(&id).copied()
    }

    #[inline(always)]
    pub fn mark_changed(&mut self, slot: u32) {
        if !core::mem::replace(&mut self.get(slot).changed, true) {
            self.changed.push(slot);
        }
    }

    pub fn add(&mut self, followed: PartitionFetchState) {
        let id = followed.id;
        self.remove(id);
        let slot = self.partitions.insert(followed);
        self.index.insert(id, slot);
        self.len += 1;
        self.mark_changed(slot);
    }

    /// Stops following a partition. The next request removes it from the leader's session.
    pub fn remove(&mut self, id: TopicIdPartition) {
        let Some(slot) = self.index.remove(&id) else { return };
        let removed = self.partitions.remove(slot).expect("indexed partitions are followed");
        self.len -= 1;
        if removed.changed {
            self.changed.retain(|c| *c != slot);
        }
        if removed.flushing {
            self.blocking_ops -= 1;
        }
        if let State::Delayed(until) = removed.state {
            self.delayed.remove(&(until, slot));
        }
        self.throttle_listed.remove(&slot);
        self.leave_session(id);
    }

    pub fn leave_session(&mut self, id: TopicIdPartition) {
        if self.in_session.contains(&id) {
            self.leaving.push(id);
        }
    }

    /// Excludes a partition from requests until `until`.
    fn delay(&mut self, slot: u32, until: Instant) {
        let followed = self.get(slot);
        if let State::Delayed(_) = followed.state {
            return;
        }
        followed.state = State::Delayed(until);
        followed.requested = None;
        let id = followed.id;
        self.delayed.insert((until, slot));
        self.leave_session(id);
    }

    pub fn delay_all(&mut self, until: Instant) {
        let fetching: Vec<u32> = self
            .partitions
            .iter()
            .filter(|(_, f)| f.state == State::Fetching)
            .map(|(slot, _)| slot)
            .collect();
        fetching.into_iter().for_each(|slot| self.delay(slot, until));
    }

    /// Excludes a partition from requests while the quota is exceeded.
    pub fn pause_for_quota(&mut self, slot: u32) {
        let followed = self.get(slot);
        (followed.state, followed.requested) = (State::Throttled, None);
        let id = followed.id;
        self.leave_session(id);
    }

    /// Includes a partition in requests again.
    pub fn resume(&mut self, slot: u32) {
        self.get(slot).state = State::Fetching;
        self.mark_changed(slot);
    }

    /// Moves a partition's fetch position to its log end offset.
    #[inline(always)]
    pub fn move_to_log_end(&mut self, slot: u32, partition: &Partition) {
        let followed = self.partitions.get_mut(slot).expect("the slot holds a followed partition");
        // Records in a log without `partition.metadata` would be in a stray log after a crash.
        let lacks_topic_id = partition.creating && partition.log().log_end_offset() > 0;
        if (partition.flush_barrier.is_some() || lacks_topic_id)
            && !core::mem::replace(&mut followed.flushing, true)
        {
            // The leader treats the next fetch offset as proof that all earlier records are stored.
            self.blocking_ops += 1;
        }
        let log = partition.log();
        let position = (log.log_end_offset(), last_fetched_epoch(log));
        if position != (followed.fetch_offset, followed.last_fetched_epoch) {
            (followed.fetch_offset, followed.last_fetched_epoch) = position;
            self.mark_changed(slot);
        }
    }

    /// Resets the session, so that the next request is a full one. If the leader may still have the session,
    /// that request carries its id in order to close it.
    pub fn reset_session(&mut self, close_existing: bool) {
        if !close_existing {
            self.session_id = INVALID_SESSION_ID;
        }
        self.session_epoch = 0;
        self.in_session.clear();
        self.leaving.clear();
        let fetching: Vec<u32> = self
            .partitions
            .iter()
            .filter(|(_, f)| f.state == State::Fetching)
            .map(|(slot, _)| slot)
            .collect();
        fetching.into_iter().for_each(|slot| self.mark_changed(slot));
    }

    /// Updates the session from a response's error, session id and partitions. Returns true if the partitions
    /// may be processed.
    pub fn on_session_response(
        &mut self,
        error: ErrorCode,
        session_id: i32,
        partition_ids: impl Iterator<Item = TopicIdPartition>,
    ) -> bool {
        if error.is_error() {
            self.reset_session(error != ErrorCode::FETCH_SESSION_ID_NOT_FOUND);
            return false;
        }
        let full = self.session_epoch == 0;
        let mut count = 0;
        let known = partition_ids.inspect(|_| count += 1).all(|id| self.in_session.contains(&id));
        let expected = known && (!full || count == self.in_session.len());
        if !expected {
            self.reset_session(!full);
            return false;
        }
        if session_id == INVALID_SESSION_ID {
            self.reset_session(false);
        } else {
            self.session_id = session_id;
            self.session_epoch = next_epoch(self.session_epoch);
            assert_ne!(self.session_epoch, FINAL_EPOCH);
        }
        true
    }

    /// Fills `request_partitions` with the changes since the last request. Returns the partitions to remove
    /// from the session.
    pub fn build_partition_list(&mut self, table: &ReplicaTable, max_bytes: i32) -> Vec<TopicIdPartition> {
        let full = self.session_epoch == 0;
        self.request_partitions.clear();
        for &slot in &self.changed {
            let followed = self.partitions.get_mut(slot).expect("changed partitions are followed");
            followed.changed = false;
            if followed.state != State::Fetching {
                continue;
            }
            let Some(log) = table.get(followed.partition_ix).log.as_ref() else { continue };
            followed.requested = Some((followed.fetch_offset, followed.leader_epoch));
            self.in_session.insert(followed.id);
            let request = PartitionRequest {
                partition: followed.id.partition,
                current_leader_epoch: followed.leader_epoch,
                fetch_offset: followed.fetch_offset,
                last_fetched_epoch: followed.last_fetched_epoch.unwrap_or(-1),
                log_start_offset: log.log_start_offset(),
                max_bytes,
            };
            self.request_partitions.push((followed.id.topic_id, request));
        }
        self.changed.clear();
        if self.leaving.is_empty() { Vec::new() } else { self.forget_leaving(full) }
    }

    #[cold]
    fn forget_leaving(&mut self, full: bool) -> Vec<TopicIdPartition> {
        let mut forgotten = Vec::new();
        for id in core::mem::take(&mut self.leaving) {
            let slot = self.index.get(&id).copied();
            let stays = slot.is_some_and(|slot| self.get(slot).state == State::Fetching);
            if !stays && self.in_session.remove(&id) && !full {
                forgotten.push(id);
            }
        }
        forgotten
    }
}

/// All fetchers, by leader.
#[derive(Clone, Debug, Default)]
pub(super) struct Fetchers {
    pub by_leader: SortedMap<i32, Fetcher>,
    /// Leader id of the fetcher that has each partition.
    pub leader_of: BTreeMap<PartitionIx, i32>,
    pub last_fetcher_id: u64,
    /// Leaders whose fetcher may have something to send.
    pub to_send: Vec<i32>,
    /// The earliest [`Fetcher::deadline`]. It is read after every input, so it is not computed from all fetchers.
    deadline: Option<Instant>,
    /// The fetcher that was used last: a response and the next request look it up several times.
    recent: Cursor,
}

impl Fetchers {
    /// When a delayed or throttled partition may try again.
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Must be called after a change of a fetcher's `delayed` or `quota_check_at`, and after the removal of a
    /// fetcher.
    #[cold]
    pub fn update_deadline(&mut self) {
        self.deadline = self.earliest_deadline();
    }

    fn earliest_deadline(&self) -> Option<Instant> {
        self.by_leader.values().filter_map(Fetcher::deadline).min()
    }

    /// Excludes a partition of the call's fetcher from requests until `until`.
    pub fn delay(&mut self, call: &FetchCall, slot: u32, until: Instant) {
        let Some(fetcher) = self.get_by_call(call) else { return };
        fetcher.delay(slot, until);
        let own = fetcher.deadline();
        self.deadline = self.deadline.into_iter().chain(own).min();
    }

    pub fn check_invariants(&self) {
        assert_eq!(
            self.deadline,
            self.earliest_deadline(),
            "the cached deadline must match the fetchers' earliest deadline"
        );
    }

    #[inline(always)]
    pub fn get_by_leader(&mut self, leader: i32) -> Option<&mut Fetcher> {
        match self.by_leader.len() {
            ..=4 => self.by_leader.get_mut(&leader),
            _ => self.by_leader.get_mut_from(&mut self.recent, &leader),
        }
    }

    #[inline]
    pub fn schedule_send(&mut self, leader: i32) {
        if !self.to_send.contains(&leader) {
            self.to_send.push(leader);
        }
    }

    #[inline(always)]
    pub fn get_by_call(&mut self, call: &FetchCall) -> Option<&mut Fetcher> {
        self.get_by_leader(call.leader).filter(|f| f.id == call.fetcher_id)
    }
}

/// Returns the epoch that the leader uses to detect divergence.
pub(super) fn last_fetched_epoch(log: &Log) -> Option<i32> {
    let by_epoch = !log.config().mutants.has(Mutant::TruncateToHighWatermark);
    log.latest_epoch().filter(|_| by_epoch)
}
