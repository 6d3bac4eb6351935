//! A leader's follower state, and the rules for ISR membership and the high watermark.
//!
//! These are pure functions over small values, so each rule can be read and tested without a log or a
//! network. They follow Kafka's `Replica` and `Partition` (KIP-497 for the maximal ISR, KIP-903 for broker
//! epochs, KAFKA-15583 for not advancing the high watermark below `min.insync.replicas`).

use alloc::vec::Vec;
use smallvec::SmallVec;
use wire::sans_io::{Instant, Nanos};
use wire::timer::{Timer, TimerSetting};

use crate::mutant::{Mutant, Mutants};

/// A short list of broker ids, stored inline.
pub type BrokerIds = SmallVec<i32, 6>;

/// Offset of a follower that has not fetched from this leader yet.
pub const UNKNOWN_OFFSET: i64 = -1;

/// The leader's state for one follower (Kafka's `Replica`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Follower {
    /// The follower's broker id.
    pub id: i32,
    /// Offset of the last fetch, which is the follower's log end offset; [`UNKNOWN_OFFSET`] before the first
    /// fetch.
    pub log_end_offset: i64,
    /// [`UNKNOWN_OFFSET`] before the first fetch.
    pub log_start_offset: i64,
    /// The leader's log end offset at the last fetch.
    pub last_fetch_leader_log_end_offset: i64,
    pub last_fetch_at: Option<Instant>,
    /// Latest time at which the follower is known to have had all of the leader's records.
    pub last_caught_up_at: Option<Instant>,
    /// Broker epoch in the last fetch, or -1 if it had none. `None` before the first fetch.
    pub broker_epoch: Option<i64>,
}

impl Follower {
    pub fn new(id: i32) -> Follower {
        Follower {
            id,
            log_end_offset: UNKNOWN_OFFSET,
            log_start_offset: UNKNOWN_OFFSET,
            last_fetch_leader_log_end_offset: 0,
            last_fetch_at: None,
            last_caught_up_at: None,
            broker_epoch: None,
        }
    }

    /// Resets the state for a new leader epoch. A new leader forgets the follower's position; a re-elected
    /// one keeps it.
    pub fn reset(&mut self, now: Instant, leader_log_end_offset: i64, new_leader: bool, in_isr: bool) {
        // An ISR member gets the full lag time to fetch. Other followers must not hold back the high
        // watermark.
        let since = in_isr.then_some(now);
        if new_leader {
            *self = Follower {
                last_fetch_leader_log_end_offset: UNKNOWN_OFFSET,
                last_caught_up_at: since,
                ..Follower::new(self.id)
            };
        } else {
            self.last_fetch_leader_log_end_offset = leader_log_end_offset;
            self.last_fetch_at = since;
            self.last_caught_up_at = since;
        }
    }

    /// Records a fetch from `offset` at time `at`, when the leader's log ended at `leader_log_end_offset`.
    ///
    /// A follower that always trails a busy leader by one round trip counts as caught up: if it now fetches
    /// from the leader's log end offset at its previous fetch, it was caught up as of that fetch.
    pub fn on_fetch(
        &mut self,
        offset: i64,
        log_start_offset: i64,
        at: Instant,
        leader_log_end_offset: i64,
        broker_epoch: i64,
    ) {
        if offset >= leader_log_end_offset {
            self.last_caught_up_at = self.last_caught_up_at.max(Some(at));
        } else if offset >= self.last_fetch_leader_log_end_offset {
            self.last_caught_up_at = self.last_caught_up_at.max(self.last_fetch_at);
        }
        self.log_start_offset = log_start_offset;
        self.log_end_offset = offset;
        self.last_fetch_leader_log_end_offset =
            leader_log_end_offset.max(self.last_fetch_leader_log_end_offset);
        self.last_fetch_at = Some(at);
        self.broker_epoch = Some(broker_epoch);
    }

    /// Returns true if the follower is at the leader's log end offset, or was caught up within `max_lag`.
    pub fn is_caught_up(&self, leader_log_end_offset: i64, now: Instant, max_lag: Nanos) -> bool {
        self.log_end_offset == leader_log_end_offset
            || self.last_caught_up_at.is_some_and(|at| now.since(at) <= max_lag)
    }

    /// Returns the time for which the follower may lag, unless it has never caught up.
    pub fn lag_timer(&self, max_lag: Nanos) -> Option<Timer> {
        Some(Timer::starting(self.last_caught_up_at?, max_lag, TimerSetting::ReplicaLag))
    }
}

/// An ISR change that has been proposed to the controller but not yet resolved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PendingIsr {
    /// Add this follower.
    Expand(i32),
    /// Remove these followers.
    Shrink(BrokerIds),
}

/// The committed ISR and at most one pending change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IsrState {
    /// As committed by the controller, in the controller's order.
    pub committed: BrokerIds,
    pub pending: Option<PendingIsr>,
}

impl IsrState {
    pub fn committed(isr: &[i32]) -> IsrState {
        IsrState { committed: isr.iter().copied().collect(), pending: None }
    }

    /// Returns true if the broker is in the maximal ISR, the union of the committed and the proposed ISR. A
    /// record is committed only when all of them have it, since the leader cannot know which ISR is in
    /// effect.
    pub fn maximal_contains(&self, id: i32) -> bool {
        self.committed.contains(&id)
            || matches!(self.pending, Some(PendingIsr::Expand(joining)) if joining == id)
    }

    /// The number of members of the maximal ISR.
    pub fn maximal_len(&self) -> usize {
        self.committed.len() + usize::from(matches!(self.pending, Some(PendingIsr::Expand(_))))
    }

    /// Returns the ISR with the pending change applied, sorted.
    pub fn proposed(&self) -> BrokerIds {
        let mut ids = self.committed.clone();
        match &self.pending {
            Some(PendingIsr::Expand(joining)) => ids.push(*joining),
            Some(PendingIsr::Shrink(leaving)) => ids.retain(|id| !leaving.contains(id)),
            None => {}
        }
        ids.sort_unstable();
        ids
    }
}

/// The parts of a broker's registration that affect ISR eligibility.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrokerStatus {
    pub id: i32,
    /// Broker epoch, which is the offset of its registration record.
    pub epoch: i64,
    pub fenced: bool,
    pub in_controlled_shutdown: bool,
}

/// The brokers of the cluster, ascending by id.
#[derive(Clone, Debug, Default)]
pub struct Brokers(pub Vec<BrokerStatus>);

impl Brokers {
    fn find(&self, id: i32) -> Option<&BrokerStatus> {
        // Ids are usually consecutive, and this runs for every follower fetch.
        let guess = self.0.get(id.wrapping_sub(self.0.first()?.id) as usize);
        if guess.is_some_and(|broker| broker.id == id) {
            return guess;
        }
        self.0.binary_search_by_key(&id, |b| b.id).ok().map(|index| &self.0[index])
    }

    /// The epoch of a broker that is registered and not fenced.
    pub fn alive_epoch(&self, id: i32) -> Option<i64> {
        self.find(id).filter(|b| !b.fenced).map(|b| b.epoch)
    }

    /// Whether a broker is registered and not fenced.
    pub fn is_alive(&self, id: i32) -> bool {
        self.alive_epoch(id).is_some()
    }

    /// Returns true if the follower's broker is unfenced, is not in controlled shutdown, and is the same
    /// incarnation that fetched.
    #[inline(never)]
    pub fn isr_eligible(&self, follower: &Follower) -> bool {
        let Some(broker) = self.find(follower.id) else { return false };
        !broker.fenced
            && !broker.in_controlled_shutdown
            && follower.broker_epoch.is_some_and(|epoch| epoch == -1 || epoch == broker.epoch)
    }

    /// Whether a fetch comes from an incarnation that the metadata has already replaced.
    pub fn is_stale(&self, id: i32, broker_epoch: i64) -> bool {
        broker_epoch != -1 && self.alive_epoch(id).is_some_and(|alive| alive > broker_epoch)
    }
}

/// Inputs of the ISR and high watermark rules for one partition.
#[derive(Clone, Copy, Debug)]
pub struct LeaderView<'a> {
    pub log_end_offset: i64,
    /// The other replicas.
    pub followers: &'a [Follower],
    pub isr: &'a IsrState,
    /// `min.insync.replicas` of the topic, as configured.
    pub min_insync_replicas: i32,
    /// `replica.lag.time.max.ms`.
    pub max_lag: Nanos,
    pub brokers: &'a Brokers,
    pub mutants: Mutants,
}

impl LeaderView<'_> {
    /// Returns `min.insync.replicas`, capped at the replication factor.
    pub fn effective_min_isr(&self) -> usize {
        (self.min_insync_replicas.max(0) as usize).min(self.followers.len() + 1)
    }

    /// Whether the committed ISR is too small for acks=all.
    pub fn is_under_min_isr(&self) -> bool {
        self.isr.committed.len() < self.effective_min_isr() && !self.mutants.has(Mutant::MinIsrIgnored)
    }

    /// Returns the offset to which the high watermark may advance, or `None` if it must not move.
    ///
    /// This is the smallest log end offset among the leader, the maximal ISR, and caught-up followers that
    /// are eligible to join. Without the latter, a lone leader's high watermark would outrun a follower that
    /// is about to rejoin. Nothing is committed while the ISR is below `min.insync.replicas`.
    #[inline(always)]
    pub fn high_watermark(&self, now: Instant) -> Option<i64> {
        if self.is_under_min_isr() {
            return None;
        }
        if self.mutants.has(Mutant::HighWatermarkIsLogEnd) {
            return Some(self.log_end_offset);
        }
        if self.mutants.has(Mutant::HighWatermarkByMajority) {
            return Some(self.majority_offset());
        }
        let mut lowest = self.log_end_offset;
        for follower in self.followers {
            if follower.log_end_offset < lowest
                && (self.is_required_for_commit(follower.id)
                    || (follower.is_caught_up(self.log_end_offset, now, self.max_lag)
                        && self.brokers.isr_eligible(follower)))
            {
                lowest = follower.log_end_offset;
            }
        }
        Some(lowest)
    }

    /// Returns true if a record is committed only once this follower has it.
    fn is_required_for_commit(&self, id: i32) -> bool {
        if self.mutants.has(Mutant::ShrinkBeforeCommitted) {
            return self.isr.proposed().contains(&id);
        }
        self.isr.maximal_contains(id)
    }

    /// Returns the highest offset that a majority of all replicas has reached, in sync or not.
    #[cold]
    #[inline(never)]
    fn majority_offset(&self) -> i64 {
        let ends = self.followers.iter().map(|f| f.log_end_offset.max(0));
        let mut ends: SmallVec<i64, 6> = ends.chain([self.log_end_offset]).collect();
        ends.sort_unstable_by(|a, b| b.cmp(a));
        ends[ends.len() / 2]
    }

    /// Returns the ISR members that lag too far behind, or none while a change is pending.
    pub fn out_of_sync(&self, leader: i32, now: Instant) -> BrokerIds {
        if self.isr.pending.is_some() {
            return BrokerIds::new();
        }
        let in_sync = |id: &i32| {
            *id == leader
                || self
                    .followers
                    .iter()
                    .find(|f| f.id == *id)
                    .is_some_and(|f| f.is_caught_up(self.log_end_offset, now, self.max_lag))
        };
        self.isr.committed.iter().copied().filter(|id| !in_sync(id)).collect()
    }

    /// Returns true if a follower may be proposed for the ISR: it has reached both the high watermark and the
    /// start of this leader's epoch.
    ///
    /// The second condition protects committed records. A new leader's high watermark may lag behind the true
    /// one, and a follower between the two could be elected without acknowledged records.
    pub fn may_join(&self, follower: &Follower, high_watermark: i64, epoch_start_offset: i64) -> bool {
        self.isr.pending.is_none()
            && !self.isr.committed.contains(&follower.id)
            && follower.log_end_offset >= high_watermark
            && (follower.log_end_offset >= epoch_start_offset
                || self.mutants.has(Mutant::JoinsBelowEpochStart))
            && (self.brokers.isr_eligible(follower) || self.mutants.has(Mutant::StaleReplicaJoins))
    }
}
