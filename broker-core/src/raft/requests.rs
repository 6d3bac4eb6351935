//! Limits each peer to one in-flight request, with a timeout, and a backoff after a failure (`RequestManager`).
//!
//! A follower may have only one Fetch in flight across all peers, because two responses could make it append
//! an offset twice. Responses are therefore accepted only for the request that is still expected, and a state
//! change cancels all of them.

use alloc::vec::Vec;
use rand_core::Rng as _;
use wire::sans_io::{Instant, Nanos};

use crate::Rng;

/// The pause after a response that reveals nothing new. Kafka sends its next request at once, so a quorum without a
/// leader exchanges requests at the speed of the network. The pause applies to all peers, so it does not change
/// which peer is asked next.
const PAUSE: Nanos = Nanos::from_millis(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Connection {
    Ready,
    Awaiting { call: u64, until: Instant },
    BackingOff { until: Instant },
}

impl Connection {
    /// Returns the end of the request's timeout or of the backoff.
    fn busy_until(self) -> Option<Instant> {
        match self {
            Connection::Ready => None,
            Connection::Awaiting { until, .. } | Connection::BackingOff { until } => Some(until),
        }
    }
}

/// In-flight requests and backoffs by peer.
#[derive(Clone, Debug)]
pub(super) struct RequestManager {
    peers: Vec<(i32, Connection)>,
    next_call: u64,
    retry_backoff: Nanos,
    request_timeout: Nanos,
    paused_until: Instant,
}

impl RequestManager {
    pub(super) fn new(retry_backoff: Nanos, request_timeout: Nanos) -> RequestManager {
        let paused_until = Instant::default();
        RequestManager { peers: Vec::new(), next_call: 0, retry_backoff, request_timeout, paused_until }
    }

    /// Returns true if a request may be sent to the peer now.
    pub(super) fn is_ready(&self, peer: i32, now: Instant) -> bool {
        now >= self.paused_until && self.connection(peer).busy_until().is_none_or(|until| now >= until)
    }

    /// Returns true if the request to the peer has timed out, and then forgets that request.
    pub(super) fn take_timed_out(&mut self, peer: i32, now: Instant) -> bool {
        let has_timed_out =
            matches!(self.connection(peer), Connection::Awaiting { until, .. } if now >= until);
        if has_timed_out {
            *self.connection_mut(peer) = Connection::Ready;
        }
        has_timed_out
    }

    /// Returns true if the peer is in its backoff after a failure.
    pub(super) fn is_backing_off(&self, peer: i32, now: Instant) -> bool {
        matches!(self.connection(peer), Connection::BackingOff { until } if now < until)
    }

    /// Returns true if any request is in flight. Forgets those that have timed out, so that the response to one of
    /// them is not accepted beside the response to the next Fetch.
    pub(super) fn has_in_flight(&mut self, now: Instant) -> bool {
        let mut has_in_flight = false;
        for (_, connection) in &mut self.peers {
            match *connection {
                Connection::Awaiting { until, .. } if now >= until => *connection = Connection::Ready,
                Connection::Awaiting { .. } => has_in_flight = true,
                Connection::Ready | Connection::BackingOff { .. } => {}
            }
        }
        has_in_flight
    }

    /// Returns a ready peer, searching from a random start, or `None` while any request is in flight.
    pub(super) fn find_ready(&mut self, peers: &[i32], now: Instant, rng: &mut Rng) -> Option<i32> {
        if peers.is_empty() || self.has_in_flight(now) {
            return None;
        }
        let start = rng.next_u32() as usize % peers.len();
        (0..peers.len()).map(|i| peers[(start + i) % peers.len()]).find(|&peer| self.is_ready(peer, now))
    }

    /// Records a sent request and returns the id that identifies its response.
    pub(super) fn on_request_sent(&mut self, peer: i32, now: Instant) -> u64 {
        self.next_call += 1;
        let call = self.next_call;
        *self.connection_mut(peer) = Connection::Awaiting { call, until: now + self.request_timeout };
        call
    }

    /// Returns true if the response to `call` is still expected.
    pub(super) fn is_expected(&self, peer: i32, call: u64) -> bool {
        matches!(self.connection(peer), Connection::Awaiting { call: expected, .. } if expected == call)
    }

    /// Records a response. The peer becomes ready, or backs off for `retry.backoff` if `success` is false. A
    /// request that has already timed out causes no backoff.
    pub(super) fn on_response(&mut self, peer: i32, call: u64, success: bool, now: Instant) {
        if !self.is_expected(peer, call) {
            return; // the handler changed state, which reset all requests
        }
        if success {
            *self.connection_mut(peer) = Connection::Ready;
        } else if self.connection(peer).busy_until().is_some_and(|until| now < until) {
            *self.connection_mut(peer) = Connection::BackingOff { until: now + self.retry_backoff };
        }
    }

    /// Delays the next request to any peer by [`PAUSE`].
    pub(super) fn pause(&mut self, now: Instant) {
        self.paused_until = now + PAUSE;
    }

    /// Resets all peers, so that outstanding responses are ignored.
    pub(super) fn reset_all(&mut self) {
        self.peers.clear();
        self.paused_until = Instant::default();
    }

    /// Returns the next time at which a request times out, or a backoff or the pause ends.
    pub(super) fn next_ready(&self, now: Instant) -> Option<Instant> {
        let busy = self.peers.iter().filter_map(|(_, connection)| connection.busy_until());
        busy.chain([self.paused_until]).filter(|until| *until > now).min()
    }

    fn connection(&self, peer: i32) -> Connection {
        self.peers.iter().find(|(id, _)| *id == peer).map_or(Connection::Ready, |(_, connection)| *connection)
    }

    fn connection_mut(&mut self, peer: i32) -> &mut Connection {
        let index = match self.peers.iter().position(|(id, _)| *id == peer) {
            Some(index) => index,
            None => {
                self.peers.push((peer, Connection::Ready));
                self.peers.len() - 1
            }
        };
        &mut self.peers[index].1
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand_core::SeedableRng;

    fn ms(ms: u64) -> Instant {
        Instant::default().plus_millis(ms)
    }

    fn manager() -> RequestManager {
        RequestManager::new(Nanos::from_millis(20), Nanos::from_secs(2))
    }

    #[test]
    fn a_request_times_out_without_a_backoff() {
        let mut requests = manager();
        let call = requests.on_request_sent(2, ms(0));
        assert_eq!(requests.next_ready(ms(0)), Some(ms(2_000)));
        assert!(requests.has_in_flight(ms(1_999)) && !requests.take_timed_out(2, ms(1_999)));

        requests.on_response(2, call, false, ms(2_000));
        assert!(requests.take_timed_out(2, ms(2_000)));
        assert!(requests.is_ready(2, ms(2_000)) && !requests.is_expected(2, call));
    }

    #[test]
    fn a_pause_delays_all_peers_and_backs_off_none() {
        let mut requests = manager();
        requests.pause(ms(5));
        assert!(!requests.is_ready(2, ms(14)) && !requests.is_backing_off(2, ms(14)));
        assert_eq!(requests.next_ready(ms(5)), Some(ms(15)));
        assert!(requests.is_ready(2, ms(15)));
    }

    #[test]
    fn one_request_in_flight_and_backoff_after_failure() {
        let mut requests = manager();
        let mut rng = Rng::seed_from_u64(1);
        assert!(requests.is_ready(2, ms(0)));
        let call = requests.on_request_sent(2, ms(0));
        assert!(!requests.is_ready(2, ms(0)) && requests.is_ready(3, ms(0)));
        assert_eq!(requests.find_ready(&[2, 3], ms(0), &mut rng), None, "a request is already in flight");
        requests.on_response(2, call + 1, true, ms(1));
        assert!(requests.is_expected(2, call), "a response to another call is ignored");
        requests.on_response(2, call, false, ms(10));
        assert!(requests.is_backing_off(2, ms(29)) && !requests.is_backing_off(2, ms(30)));
        assert_eq!(requests.next_ready(ms(10)), Some(ms(30)));
        assert_eq!(requests.find_ready(&[2, 3], ms(10), &mut rng), Some(3));
        assert_eq!(requests.find_ready(&[2], ms(10), &mut rng), None);
        assert_eq!(requests.find_ready(&[2], ms(30), &mut rng), Some(2));
        let stale = requests.on_request_sent(2, ms(30));
        requests.reset_all();
        assert!(!requests.is_expected(2, stale) && requests.is_ready(2, ms(30)));
    }
}
