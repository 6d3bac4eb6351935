//! The cache of fetch sessions.

use alloc::vec::Vec;
use rand_core::SeedableRng;
use wire::sans_io::Instant;
use wire::{ErrorCode, Uuid};

use super::super::session::{
    ContextIx, FetchContexts, FollowerId, PartitionFetch, ResolvedContext, SHARDS, SessionRequest, TopicKey,
    TopicRef, next_epoch,
};
use crate::Rng;

fn at_s(seconds: u64) -> Instant {
    Instant(seconds * 1_000_000_000)
}

fn request(session: (i32, i32), follower: bool) -> SessionRequest {
    SessionRequest {
        session_id: session.0,
        session_epoch: session.1,
        uses_topic_ids: true,
        follower: follower.then_some(FollowerId { id: 2, broker_epoch: 5 }),
    }
}

struct Fixture {
    contexts: FetchContexts,
    rng: Rng,
}

impl Fixture {
    fn new(slots_per_shard: usize) -> Fixture {
        Fixture { contexts: FetchContexts::new(slots_per_shard * SHARDS), rng: Rng::seed_from_u64(1) }
    }

    /// Sends a full request for `partitions` partitions and removes any evicted context. Returns the session
    /// id, or 0 if the cache had no room.
    fn full(&mut self, at: u64, follower: bool, partitions: i32) -> i32 {
        self.full_in(0, at, follower, partitions)
    }

    /// Like `full`, but picks the shard round-robin, as a broker does.
    fn full_round_robin(&mut self, at: u64, follower: bool) -> i32 {
        let shard = self.contexts.next_shard();
        self.full_in(shard, at, follower, 1)
    }

    fn full_in(&mut self, shard: usize, at: u64, follower: bool, partitions: i32) -> i32 {
        let ResolvedContext::Full(context_ix) = self.contexts.resolve(at_s(at), &request((0, 0), follower))
        else {
            panic!()
        };
        for partition in 0..partitions {
            add_partition(&mut self.contexts, context_ix, partition);
        }
        let (cached, evicted) = self.contexts.try_cache(context_ix, shard, at_s(at), &mut self.rng);
        if let Some(evicted) = evicted {
            self.contexts.remove(evicted);
        }
        let id = self.contexts.get(context_ix).session_id;
        assert_eq!(cached, id != 0);
        if !cached {
            self.contexts.remove(context_ix);
        }
        id
    }

    fn has(&self, id: i32) -> bool {
        self.contexts.session(id).is_some()
    }
}

fn add_partition(contexts: &mut FetchContexts, context_ix: ContextIx, partition: i32) {
    let id = Uuid([1; 16]);
    let requested = PartitionFetch {
        partition,
        current_leader_epoch: -1,
        fetch_offset: 0,
        last_fetched_epoch: -1,
        log_start_offset: -1,
        max_bytes: 1,
    };
    contexts.get_mut(context_ix).upsert(TopicRef::Id(id), requested, || TopicKey::Id(id));
}

#[test]
fn session_epoch_is_validated_and_incremented() {
    assert_eq!([next_epoch(0), next_epoch(1), next_epoch(i32::MAX), next_epoch(-1)], [1, 2, 1, -1]);
    let mut b = Fixture::new(10);
    let id = b.full(0, false, 2);
    for (session, expected) in [
        ((id, 1), None),
        ((id, 2), None),
        ((id, 2), Some(ErrorCode::INVALID_FETCH_SESSION_EPOCH)),
        ((id ^ 1, 3), Some(ErrorCode::FETCH_SESSION_ID_NOT_FOUND)),
        ((id, 3), None),
    ] {
        let resolved = b.contexts.resolve(at_s(1), &request(session, false));
        match expected {
            Some(error) => assert_eq!(resolved, ResolvedContext::Error(error)),
            None => assert!(matches!(resolved, ResolvedContext::Incremental(_)), "{session:?}: {resolved:?}"),
        }
    }
    let by_name = SessionRequest { uses_topic_ids: false, ..request((id, 4), false) };
    assert_eq!(
        b.contexts.resolve(at_s(1), &by_name),
        ResolvedContext::Error(ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR)
    );
}

#[test]
fn eviction_matches_kafka() {
    // In a full cache, a new consumer session does not evict a young one, but a follower session does.
    let mut b = Fixture::new(2);
    let (first, second) = (b.full(0, false, 3), b.full(1, false, 5));
    assert_eq!(b.full(2, false, 9), 0);
    let follower = b.full(3, true, 1);
    assert!(follower != 0 && !b.has(first) && b.has(second), "the smaller session is evicted");
    let another = b.full(4, true, 1);
    assert!(another != 0 && !b.has(second));
    assert_eq!(b.full(5, true, 9), 0, "recent follower sessions are not evicted");
    // After two idle minutes, any new session evicts the least recently used one.
    assert_ne!(b.full(124, false, 1), 0);
    assert!(!b.has(follower) && b.has(another));
}

#[test]
fn slots_are_divided_among_eight_shards_and_rounded_down() {
    for (slots, sessions) in [(0, 0), (7, 0), (8, 8), (15, 8), (16, 16)] {
        let mut b = Fixture { contexts: FetchContexts::new(slots), ..Fixture::new(0) };
        assert_eq!((0..20).filter(|_| b.full_round_robin(0, false) != 0).count(), sessions, "{slots} slots");
    }
}

#[test]
fn a_session_is_evicted_only_within_its_shard() {
    let mut b = Fixture::new(1);
    let ids: Vec<i32> = (0..8).map(|shard| b.full_round_robin(0, shard != 1)).collect();
    assert!(ids.iter().zip(0..).all(|(id, shard)| id / (i32::MAX / 8) == shard), "{ids:?}");
    assert_eq!(b.full_round_robin(1, true), 0, "the only consumer is in the next shard");
    assert_ne!(b.full_round_robin(1, true), 0);
    assert_eq!(ids.iter().filter(|id| !b.has(**id)).collect::<Vec<_>>(), [&ids[1]]);
}

#[test]
fn old_session_is_evicted_for_a_larger_one() {
    let mut b = Fixture::new(1);
    let old = b.full(0, false, 3);
    // The session is active and older than two minutes.
    for epoch in 1..=13 {
        assert!(matches!(
            b.contexts.resolve(at_s(10 * epoch as u64), &request((old, epoch), false)),
            ResolvedContext::Incremental(_)
        ));
    }
    assert_eq!(b.full(131, false, 2), 0);
    assert_ne!(b.full(131, false, 4), 0);
    assert!(!b.has(old));
}

#[test]
fn entries_are_found_forgotten_and_kept_in_order() {
    let mut b = Fixture::new(1);
    let ResolvedContext::Full(context_ix) = b.contexts.resolve(at_s(0), &request((0, 0), false)) else {
        panic!()
    };
    for partition in 0..100 {
        add_partition(&mut b.contexts, context_ix, partition);
    }
    let s = b.contexts.get_mut(context_ix);
    let topic = TopicRef::Id(Uuid([1; 16]));
    assert!((0..100).all(|p| s.find(topic, p).is_some()));
    for partition in (0..100).step_by(2) {
        assert!(s.forget(topic, partition).is_some());
        assert!(s.forget(topic, partition).is_none());
    }
    assert_eq!(s.len(), 50);
    s.move_to_end(s.find(topic, 1).unwrap());
    let mut dirty = Vec::new();
    s.dirty_in_order(&mut dirty);
    let order: Vec<i32> = dirty.iter().map(|read| s.entry(read.entry).requested.partition).collect();
    assert_eq!(order[..3], [3, 5, 7]);
    assert_eq!(order[49], 1);
    s.clean(|e| e.requested.partition > 90);
    dirty.clear();
    s.dirty_in_order(&mut dirty);
    assert_eq!(dirty.len(), 5);
    assert!(!s.mark_dirty(dirty[0].entry) && s.mark_dirty(s.find(topic, 3).unwrap()));
}
