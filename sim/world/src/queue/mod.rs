//! The event queue: all future events, ordered by (time, sequence number).
//!
//! Keys are small and `Copy`. An event's data stays with its owner (a connection's queue, a process's slot),
//! which also detects when a key has become stale. Events at the same time are ordered by the sequence
//! numbers of their keys.

mod wheel;

use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;

use crate::time::SimTime;
use wheel::Wheel;

/// The kind of an event, which determines the meaning of the key's operands `(a, b)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Kind {
    /// The first queued item of one direction of a connection arrives: (sending end, generation).
    Arrive,
    /// A SYN arrives: (initiating end, generation).
    Syn,
    /// The SYN-ACK arrives: (initiating end, generation).
    SynAck,
    /// The refusal of a SYN arrives: (initiating end, generation).
    SynRefused,
    /// An unanswered SYN is retransmitted: (initiating end, generation).
    SynRetry,
    /// A stalled direction is retried: (sending end, generation).
    Retransmit,
    /// Acknowledgements free buffer space in a direction: (sending end, generation).
    Drain,
    /// A reset reaches a sender whose peer is gone: (sending end, generation).
    ResetBack,
    /// A process is no longer busy: (process, incarnation).
    Wake,
    /// A process's deadline expires: (process, incarnation).
    Timer,
    /// A process has finished starting and begins to listen: (process, incarnation).
    Boot,
    /// A sync or replace completes: (host, ticket).
    SyncDone,
    /// A delayed disk fault starts: (host, fault).
    FaultStarts,
    /// An alarm set by the driver of the world fires: (token, 0).
    Alarm,
    /// A delay or a pause of an intercept ends: (0, 0).
    Intercept,
    /// A stall of a slow disk ends: (process, incarnation).
    StallEnds,
    /// A keep-alive probe may be due: (sending end, generation).
    KeepAlive,
}

const KINDS: [Kind; 17] = [
    Kind::Arrive,
    Kind::Syn,
    Kind::SynAck,
    Kind::SynRefused,
    Kind::SynRetry,
    Kind::Retransmit,
    Kind::Drain,
    Kind::ResetBack,
    Kind::Wake,
    Kind::Timer,
    Kind::Boot,
    Kind::SyncDone,
    Kind::FaultStarts,
    Kind::Alarm,
    Kind::Intercept,
    Kind::StallEnds,
    Kind::KeepAlive,
];

const KIND_BITS: u32 = 5;
const _: () = assert!(KINDS.len() <= 1 << KIND_BITS);

/// A sequence number, which orders events at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Seq(u64);

/// A scheduled event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Key {
    at: u64,
    seq_and_kind: u64,
    /// First operand; see [`Kind`].
    pub a: u32,
    /// Second operand; see [`Kind`].
    pub b: u32,
}

/// Sequence numbers are unique, so the operands need not be compared.
impl Ord for Key {
    #[inline(always)]
    fn cmp(&self, other: &Key) -> Ordering {
        self.order().cmp(&other.order())
    }
}

impl PartialOrd for Key {
    #[inline(always)]
    fn partial_cmp(&self, other: &Key) -> Option<Ordering> {
        Some(self.cmp(other))
    }

    /// The heap compares with `le` and `ge`; overriding them avoids building an `Ordering`.
    #[inline(always)]
    fn le(&self, other: &Key) -> bool {
        self.order() <= other.order()
    }

    #[inline(always)]
    fn ge(&self, other: &Key) -> bool {
        self.order() >= other.order()
    }
}

impl Key {
    /// Returns the sort key as a single integer.
    #[inline(always)]
    fn order(&self) -> u128 {
        u128::from(self.at) << 64 | u128::from(self.seq_and_kind)
    }

    pub fn at(&self) -> SimTime {
        SimTime(self.at)
    }

    pub fn kind(&self) -> Kind {
        KINDS[(self.seq_and_kind & ((1 << KIND_BITS) - 1)) as usize]
    }

    #[inline]
    pub fn is(&self, kind: Kind) -> bool {
        self.seq_and_kind & ((1 << KIND_BITS) - 1) == kind as u64
    }
}

/// Capacity of the short sorted list for keys that precede everything in the heap. Most of them are `Wake`
/// events a few microseconds ahead, and never need to sift through the heap.
const NEAR_CAPACITY: usize = 32;

/// The size of the heap at which a queue gets a [`Wheel`]. A smaller heap is faster without one.
const WHEEL_THRESHOLD: usize = 512;

/// Inserts a key into a list that has the earliest key last.
#[inline(always)]
fn insert_sorted(keys: &mut Vec<Key>, key: Key) {
    keys.push(key);
    let keys = &mut keys[..];
    let mut index = keys.len() - 1;
    while index > 0 && keys[index - 1].order() < key.order() {
        keys[index] = keys[index - 1];
        index -= 1;
    }
    keys[index] = key;
}

/// Priority queue of future events.
#[derive(Clone, Debug, Default)]
pub struct EventQueue {
    /// Sorted with the earliest key last. No key in it is later than one in the heap or the wheel.
    near: Vec<Key>,
    heap: BinaryHeap<Reverse<Key>>,
    wheel: Option<Box<Wheel>>,
    next_seq: u64,
}

impl EventQueue {
    /// Reserves the next sequence number for an event that is pushed later.
    #[inline]
    pub(crate) fn take_seq(&mut self) -> Seq {
        self.next_seq += 1;
        assert!(self.next_seq < 1 << (64 - KIND_BITS), "the event queue ran out of sequence numbers");
        Seq(self.next_seq)
    }

    /// Schedules an event at `at`, after all events that were created earlier for the same time.
    #[inline(always)]
    pub fn push(&mut self, at: SimTime, kind: Kind, a: u32, b: u32) {
        let seq = self.take_seq();
        self.push_with(at, seq, kind, a, b);
    }

    /// Schedules an event with a sequence number that was reserved earlier.
    #[inline(always)]
    pub(crate) fn push_with(&mut self, at: SimTime, seq: Seq, kind: Kind, a: u32, b: u32) {
        let key = Key { at: at.0, seq_and_kind: (seq.0 << KIND_BITS) | kind as u64, a, b };
        if self.near.len() < NEAR_CAPACITY
            && self.near.last().is_some_and(|soonest| key.order() < soonest.order())
        {
            self.near.push(key);
        } else {
            self.push_slow(key);
        }
    }

    #[inline(never)]
    fn push_slow(&mut self, key: Key) {
        if self.peek_far().is_some_and(|first| first.order() < key.order()) {
            return self.push_far(key);
        }
        insert_sorted(&mut self.near, key);
        if self.near.len() > NEAR_CAPACITY {
            let latest = self.near.remove(0);
            self.push_far(latest);
        }
    }

    #[inline(never)]
    fn push_far(&mut self, key: Key) {
        if self.wheel.as_mut().is_some_and(|wheel| wheel.try_push(key)) {
            return;
        }
        self.heap.push(Reverse(key));
        if self.heap.len() == WHEEL_THRESHOLD {
            self.add_wheel();
        }
    }

    #[cold]
    #[inline(never)]
    fn add_wheel(&mut self) {
        self.wheel.get_or_insert_with(|| Box::new(Wheel::new()));
    }

    #[inline(always)]
    fn peek_far(&self) -> Option<&Key> {
        let top = self.heap.peek().map(|Reverse(key)| key);
        let Some(wheel) = &self.wheel else { return top };
        wheel.peek().filter(|first| top.is_none_or(|top| first.order() < top.order())).or(top)
    }

    #[inline(never)]
    fn pop_far(&mut self) -> Option<Key> {
        if let Some(wheel) = &mut self.wheel
            && let Some(key) = wheel.pop_before(self.heap.peek().map(|Reverse(key)| key))
        {
            return Some(key);
        }
        self.heap.pop().map(|Reverse(key)| key)
    }

    /// Returns the next event.
    #[inline]
    pub fn peek(&self) -> Option<&Key> {
        self.near.last().or_else(|| self.peek_far())
    }

    /// Removes and returns the next event.
    #[inline]
    pub fn pop(&mut self) -> Option<Key> {
        self.near.pop().or_else(|| self.pop_far())
    }

    /// Returns the number of queued keys, including stale ones.
    pub fn len(&self) -> usize {
        self.near.len() + self.heap.len() + self.wheel.as_ref().map_or(0, |wheel| wheel.len())
    }

    pub fn is_empty(&self) -> bool {
        self.peek().is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::derive;

    #[test]
    fn kinds_round_trip_through_keys() {
        let mut queue = EventQueue::default();
        for (i, kind) in KINDS.into_iter().enumerate() {
            assert_eq!(kind as usize, i);
            queue.push(SimTime(5), kind, i as u32, 0);
        }
        for kind in KINDS {
            assert_eq!(queue.pop().unwrap().kind(), kind);
        }
    }

    #[test]
    fn keys_pop_in_order_of_time_then_sequence() {
        let mut rng = derive(3, "agenda");
        let mut queue = EventQueue::default();
        let mut model = std::collections::BTreeSet::new();
        let mut now = 0;
        for i in 0..20_000u32 {
            if model.is_empty() || rng.below(100) < 52 {
                let reach = if rng.below(2) == 0 { 4 } else { 1_000 };
                let at = now + rng.below(reach);
                queue.push(SimTime(at), Kind::Alarm, i, 0);
                model.insert((at, i));
            } else {
                let (at, i) = model.pop_first().unwrap();
                let key = queue.pop().unwrap();
                assert_eq!((key.at, key.a), (at, i));
                now = at;
            }
            assert_eq!(queue.len(), model.len());
        }
    }

    #[test]
    fn a_queue_with_a_wheel_keeps_the_order_through_bursts_and_pauses() {
        let mut rng = derive(4, "agenda");
        let mut queue = EventQueue::default();
        let mut model = std::collections::BTreeSet::new();
        let (mut now, mut number, mut used_wheel) = (0, 0, false);
        for round in 0..60 {
            // Within one slot, within the wheel, around its end, and far beyond it.
            let reach = [100, 300_000, 1_100_000, 50_000_000][rng.below(4) as usize];
            for _ in 0..rng.below(1_500) {
                let at = now + rng.below(reach);
                queue.push(SimTime(at), Kind::Alarm, number, 0);
                model.insert((at, number));
                number += 1;
            }
            used_wheel |= queue.wheel.as_ref().is_some_and(|wheel| wheel.len() > 100);
            assert_eq!(queue.len(), model.len());
            let count = if round % 10 == 9 { model.len() as u64 } else { rng.below(1_500) };
            for (at, number) in std::iter::from_fn(|| model.pop_first()).take(count as usize) {
                assert_eq!(queue.peek().map(|key| key.a), Some(number));
                assert_eq!(queue.pop().map(|key| (key.at, key.a)), Some((at, number)));
                now = at;
            }
        }
        assert!(used_wheel && queue.pop().is_none());
    }
}
