//! Broker sessions on the active controller: last contact, position in the metadata log, and the state
//! transitions that heartbeats cause.
//!
//! None of this is stored in the metadata log. A new active controller restarts the session of every unfenced
//! broker, so that time without a controller does not get brokers fenced. Follows `BrokerHeartbeatManager`
//! and `BrokerHeartbeatTracker`.

use rand_core::Rng as _;
use wire::sans_io::{Instant, Nanos};
use wire::sorted::{SortedMap, SortedSet};
use wire::timer::{Timer, TimerSetting};

use crate::Rng;
use crate::config::Release;
use crate::hash::hash_of;

/// State of a broker as tracked by the active controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BrokerControlState {
    /// Leads no partition and is in no ISR.
    Fenced,
    Unfenced,
    /// Handing over its leaderships before shutting down.
    ControlledShutdown,
    /// Allowed to shut down.
    ShutdownNow,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Heartbeat {
    /// The last offset of the metadata log that the broker has replayed.
    pub metadata_offset: i64,
    pub want_fence: bool,
    pub want_shut_down: bool,
}

#[derive(Clone, Copy, Debug)]
struct BrokerState {
    fenced: bool,
    metadata_offset: i64,
    /// In controlled shutdown, the metadata offset that all active brokers must reach before this one may
    /// stop.
    controlled_shutdown_offset: Option<i64>,
}

impl BrokerState {
    fn is_active(&self) -> bool {
        !self.fenced && self.controlled_shutdown_offset.is_none()
    }

    fn control_state(&self) -> BrokerControlState {
        match self {
            BrokerState { controlled_shutdown_offset: Some(_), .. } => BrokerControlState::ControlledShutdown,
            BrokerState { fenced: true, .. } => BrokerControlState::Fenced,
            _ => BrokerControlState::Unfenced,
        }
    }
}

/// The sessions of all registered brokers.
#[derive(Clone, Debug)]
pub struct HeartbeatManager {
    session_timeout: Nanos,
    release: &'static Release,
    brokers: SortedMap<i32, BrokerState>,
    /// Time of the last contact, by broker id and epoch.
    contacts: SortedMap<(i32, i64), Instant>,
    /// The metadata offsets of active brokers, lowest first.
    active: SortedSet<(i64, i32)>,
}

impl HeartbeatManager {
    pub fn new(session_timeout: Nanos, release: &'static Release) -> HeartbeatManager {
        HeartbeatManager {
            session_timeout,
            release,
            brokers: SortedMap::new(),
            contacts: SortedMap::new(),
            active: SortedSet::new(),
        }
    }

    /// Records contact with a broker.
    pub fn touch_session(&mut self, broker: i32, epoch: i64, now: Instant) {
        self.contacts.insert((broker, epoch), now);
    }

    /// Ends the session of one incarnation of a broker.
    pub fn remove_session(&mut self, broker: i32, epoch: i64) {
        self.contacts.remove(&(broker, epoch));
    }

    /// Returns true if this incarnation made contact within the session timeout.
    pub fn has_valid_session(&self, broker: i32, epoch: i64, now: Instant) -> bool {
        self.contacts.get(&(broker, epoch)).is_some_and(|&at| !self.is_expired(at, now))
    }

    /// Returns the session of one incarnation of a broker.
    pub fn session(&self, broker: i32, epoch: i64) -> Option<Timer> {
        let contact = *self.contacts.get(&(broker, epoch))?;
        Some(Timer::starting(contact, self.session_timeout, TimerSetting::BrokerSession))
    }

    /// Removes one expired session and returns it with its broker id and epoch. Sessions expire one at a time, so
    /// that each fencing is applied before the next.
    ///
    /// The order of two fencings decides which broker stays eligible to lead. Kafka takes it from a hash map, before 4.0
    /// only among sessions of the same age. Here the hash is salted from `rng`, so that seeds reach every order.
    pub fn remove_one_expired(&mut self, now: Instant, rng: &Rng) -> Option<(i32, i64, Timer)> {
        let expired = || self.contacts.iter().filter(|(_, at)| self.is_expired(**at, now));
        let is_unfenced = |(id, _): (i32, i64)| self.brokers.get(&id).is_some_and(|broker| !broker.fenced);
        let mut key = *expired().next()?.0;

        // The expiry of a fenced broker changes no partition, so its turn is not drawn.
        if is_unfenced(key) {
            // Drawing from a copy leaves the node's other random numbers as they are.
            let salt = rng.clone().next_u64();
            let is_oldest_first = !self.release.has_heartbeat_tracker;
            let unfenced = expired().filter(|(key, _)| is_unfenced(**key));
            key = *unfenced
                .min_by_key(|(key, at)| (is_oldest_first.then_some(**at), hash_of(&(salt, **key))))?
                .0;
        }

        let (broker, epoch) = key;
        let session = self.session(broker, epoch)?;
        self.remove_session(broker, epoch);
        Some((broker, epoch, session))
    }

    /// Returns the first instant at which a session has expired, if this release sets a timer for it.
    pub fn expiry_timer(&self) -> Option<Instant> {
        if self.release.has_heartbeat_tracker {
            return None;
        }
        self.contacts.values().min().map(|oldest| *oldest + self.session_timeout + Nanos(1))
    }

    fn is_expired(&self, last_contact: Instant, now: Instant) -> bool {
        last_contact + self.session_timeout < now
    }

    /// Records that a registration or a registration change was applied.
    pub fn register(&mut self, broker: i32, fenced: bool) {
        let metadata_offset = self.brokers.get(&broker).map_or(-1, |b| b.metadata_offset);
        self.touch(broker, fenced, metadata_offset);
    }

    /// Records the result of a heartbeat.
    pub fn touch(&mut self, broker: i32, fenced: bool, metadata_offset: i64) {
        self.deactivate(broker);
        let state = self.brokers.entry(broker).or_insert(BrokerState {
            fenced,
            metadata_offset,
            controlled_shutdown_offset: None,
        });
        state.fenced = fenced;
        state.metadata_offset = metadata_offset;
        if fenced {
            state.controlled_shutdown_offset = None;
        }
        if state.is_active() {
            self.active.insert((metadata_offset, broker));
        }
        if fenced && !self.release.has_heartbeat_tracker {
            self.contacts.retain(|(id, _), _| *id != broker);
        }
    }

    /// Marks a broker as fenced.
    pub fn fence(&mut self, broker: i32) {
        self.deactivate(broker);
        if let Some(state) = self.brokers.get_mut(&broker) {
            state.fenced = true;
            state.controlled_shutdown_offset = None;
        }
    }

    /// Forgets a broker that has unregistered or is registering again.
    pub fn remove(&mut self, broker: i32) {
        self.deactivate(broker);
        self.brokers.remove(&broker);
    }

    fn deactivate(&mut self, broker: i32) {
        if let Some(state) = self.brokers.get(&broker) {
            self.active.remove(&(state.metadata_offset, broker));
        }
    }

    /// Sets the offset that the other brokers must reach before this one may shut down: past the records that
    /// moved its leaderships. Later calls keep the first offset.
    pub fn enter_controlled_shutdown(&mut self, broker: i32, offset: i64) {
        self.deactivate(broker);
        let state = self.brokers.get_mut(&broker).expect("a broker that sent a heartbeat is registered");
        assert!(!state.fenced, "fenced brokers cannot enter controlled shutdown");
        state.controlled_shutdown_offset.get_or_insert(offset);
    }

    fn lowest_active_offset(&self) -> i64 {
        self.active.first().map_or(i64::MAX, |&(offset, _)| offset)
    }

    /// Returns a broker's current state and its state after this heartbeat. A broker is unfenced only once it
    /// has replayed its own registration at `registration_offset`.
    pub fn next_state(
        &self,
        broker: i32,
        heartbeat: Heartbeat,
        registration_offset: i64,
        has_leaderships: bool,
    ) -> (BrokerControlState, BrokerControlState) {
        use BrokerControlState::{ControlledShutdown, Fenced, ShutdownNow, Unfenced};
        let state = self.brokers.get(&broker).expect("a broker that sent a heartbeat is registered");
        let current = state.control_state();
        let next = match current {
            Fenced if heartbeat.want_shut_down => ShutdownNow,
            Fenced if heartbeat.want_fence => Fenced,
            Fenced if heartbeat.metadata_offset >= registration_offset => Unfenced,
            Fenced => Fenced,
            Unfenced => match (heartbeat.want_fence, heartbeat.want_shut_down) {
                (true, true) => ShutdownNow,
                (true, false) => Fenced,
                (false, true) if has_leaderships => ControlledShutdown,
                (false, true) => ShutdownNow,
                (false, false) => Unfenced,
            },
            ControlledShutdown => match state.controlled_shutdown_offset {
                Some(offset) if !has_leaderships && offset <= self.lowest_active_offset() => ShutdownNow,
                _ => ControlledShutdown,
            },
            ShutdownNow => ShutdownNow,
        };
        (current, next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use BrokerControlState::{ControlledShutdown, Fenced, ShutdownNow, Unfenced};
    use alloc::vec::Vec;
    use rand_core::SeedableRng as _;

    fn at(ms: u64) -> Instant {
        Instant(0).plus_millis(ms)
    }

    fn manager() -> HeartbeatManager {
        HeartbeatManager::new(Nanos::from_millis(9000), Release::NEWEST)
    }

    fn heartbeat_at(metadata_offset: i64, want_fence: bool, want_shut_down: bool) -> Heartbeat {
        Heartbeat { metadata_offset, want_fence, want_shut_down }
    }

    #[test]
    fn sessions_expire_one_at_a_time() {
        let mut m = manager();
        let rng = Rng::seed_from_u64(1);
        m.touch_session(1, 10, at(0));
        m.touch_session(2, 11, at(100));
        m.touch_session(3, 12, at(5000));
        assert_eq!(m.remove_one_expired(at(9000), &rng), None, "a session is still valid at its deadline");
        assert_eq!(
            m.remove_one_expired(at(9200), &rng).map(|(broker, epoch, _)| (broker, epoch)),
            Some((1, 10))
        );
        assert_eq!(
            m.remove_one_expired(at(9200), &rng).map(|(broker, epoch, _)| (broker, epoch)),
            Some((2, 11))
        );
        assert_eq!(m.remove_one_expired(at(9200), &rng), None);
        assert!(m.has_valid_session(3, 12, at(9200)));
        assert!(!m.has_valid_session(3, 13, at(9200)), "the session belongs to another incarnation");
    }

    /// Returns the orders in which seeds fence the brokers 1 to 3, given the times of their last heartbeats.
    fn fencing_orders(version: (u32, u32), contacts_ms: [u64; 3]) -> Vec<[i32; 3]> {
        let order = |seed| {
            let mut m = HeartbeatManager::new(Nanos::from_millis(9000), Release::nearest(version));
            for (broker, ms) in (1..).zip(contacts_ms) {
                m.register(broker, false);
                m.touch_session(broker, 10 + i64::from(broker), at(ms));
            }
            let rng = Rng::seed_from_u64(seed);
            core::array::from_fn(|_| m.remove_one_expired(at(9900), &rng).unwrap().0)
        };
        (0..100).map(order).collect::<SortedSet<[i32; 3]>>().into_iter().collect()
    }

    #[test]
    fn seeds_reach_every_order_of_fencing_that_kafka_has() {
        assert_eq!(fencing_orders((4, 0), [200, 0, 100]).len(), 6);
        assert_eq!(fencing_orders((3, 9), [200, 0, 100]), [[2, 3, 1]]);
        assert_eq!(fencing_orders((3, 9), [200, 0, 0]), [[2, 3, 1], [3, 2, 1]]);
    }

    #[test]
    fn heartbeat_state_transitions() {
        let cases = [
            // (fenced, heartbeat, has leaderships) -> next state
            (true, heartbeat_at(4, false, false), false, Fenced),
            (true, heartbeat_at(5, false, false), false, Unfenced),
            (true, heartbeat_at(5, true, false), false, Fenced),
            (true, heartbeat_at(5, false, true), false, ShutdownNow),
            (false, heartbeat_at(5, false, false), true, Unfenced),
            (false, heartbeat_at(5, true, false), true, Fenced),
            (false, heartbeat_at(5, true, true), true, ShutdownNow),
            (false, heartbeat_at(5, false, true), true, ControlledShutdown),
            (false, heartbeat_at(5, false, true), false, ShutdownNow),
        ];
        for (fenced, heartbeat, leads, expected) in cases {
            let mut m = manager();
            m.register(1, fenced);
            let (current, next) = m.next_state(1, heartbeat, 5, leads);
            assert_eq!(current, if fenced { Fenced } else { Unfenced });
            assert_eq!(next, expected, "fenced {fenced}, {heartbeat:?}, leads {leads}");
        }
    }

    #[test]
    fn controlled_shutdown_waits_for_active_brokers() {
        let mut m = manager();
        for broker in [1, 2, 3] {
            m.register(broker, false);
            m.touch(broker, false, 50);
        }
        m.enter_controlled_shutdown(1, 60);
        let next_state = heartbeat_at(61, false, true);
        assert_eq!(
            m.next_state(1, next_state, 5, true).1,
            ControlledShutdown,
            "the broker still leads partitions"
        );
        assert_eq!(
            m.next_state(1, next_state, 5, false).1,
            ControlledShutdown,
            "brokers 2 and 3 have not reached the shutdown offset"
        );
        m.touch(2, false, 61);
        m.touch(3, false, 59);
        m.enter_controlled_shutdown(1, 70);
        assert_eq!(
            m.next_state(1, next_state, 5, false).1,
            ControlledShutdown,
            "broker 3 has not reached the shutdown offset"
        );
        m.touch(3, false, 60);
        assert_eq!(m.next_state(1, next_state, 5, false).1, ShutdownNow, "the offset is set once");

        // A fenced broker does not delay the shutdown.
        m.touch(3, false, 10);
        assert_eq!(m.next_state(1, next_state, 5, false).1, ControlledShutdown);
        m.fence(3);
        assert_eq!(m.next_state(1, next_state, 5, false).1, ShutdownNow);
    }
}
