//! Limits each peer to one in-flight request, with a backoff after a failure (`RequestManager`).
//!
//! A follower may have only one Fetch in flight across all peers, because two responses could make it append
//! an offset twice. Responses are therefore accepted only for the request that is still expected, and a state
//! change cancels all of them.

use alloc::vec::Vec;
use rand_core::Rng as _;
use wire::sans_io::{Instant, Nanos};

use crate::Rng;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Connection {
    Ready,
    Awaiting { call: u64 },
    BackingOff { until: Instant },
}

/// In-flight requests and backoffs by peer.
#[derive(Clone, Debug)]
pub(super) struct RequestManager {
    peers: Vec<(i32, Connection)>,
    next_call: u64,
    retry_backoff: Nanos,
}

impl RequestManager {
    pub(super) fn new(retry_backoff: Nanos) -> RequestManager {
        RequestManager { peers: Vec::new(), next_call: 0, retry_backoff }
    }

    /// Returns true if a request may be sent to the peer now.
    pub(super) fn is_ready(&self, peer: i32, now: Instant) -> bool {
        match self.connection(peer) {
            Connection::Ready => true,
            Connection::Awaiting { .. } => false,
            Connection::BackingOff { until } => now >= until,
        }
    }

    /// Returns true if the peer is in its backoff after a failure.
    pub(super) fn is_backing_off(&self, peer: i32, now: Instant) -> bool {
        matches!(self.connection(peer), Connection::BackingOff { until } if now < until)
    }

    /// Returns true if any request is in flight.
    pub(super) fn has_in_flight(&self) -> bool {
        self.peers.iter().any(|(_, connection)| matches!(connection, Connection::Awaiting { .. }))
    }

    /// Returns a ready peer, searching from a random start, or `None` while any request is in flight.
    pub(super) fn find_ready(&self, peers: &[i32], now: Instant, rng: &mut Rng) -> Option<i32> {
        if peers.is_empty() || self.has_in_flight() {
            return None;
        }
        let start = rng.next_u32() as usize % peers.len();
        (0..peers.len()).map(|i| peers[(start + i) % peers.len()]).find(|&peer| self.is_ready(peer, now))
    }

    /// Records a sent request and returns the id that identifies its response.
    pub(super) fn on_request_sent(&mut self, peer: i32) -> u64 {
        self.next_call += 1;
        let call = self.next_call;
        *self.connection_mut(peer) = Connection::Awaiting { call };
        call
    }

    /// Returns true if the response to `call` is still expected.
    pub(super) fn is_expected(&self, peer: i32, call: u64) -> bool {
        self.connection(peer) == Connection::Awaiting { call }
    }

    /// Records a response. The peer becomes ready, or backs off for `retry.backoff` if `success` is false.
    pub(super) fn on_response(&mut self, peer: i32, call: u64, success: bool, now: Instant) {
        if !self.is_expected(peer, call) {
            return; // the handler changed state, which reset all requests
        }
        *self.connection_mut(peer) = if success {
            Connection::Ready
        } else {
            Connection::BackingOff { until: now + self.retry_backoff }
        };
    }

    /// Resets all peers, so that outstanding responses are ignored.
    pub(super) fn reset_all(&mut self) {
        self.peers.clear();
    }

    /// Returns the time at which the next backoff ends.
    pub(super) fn next_ready(&self, now: Instant) -> Option<Instant> {
        self.peers
            .iter()
            .filter_map(|(_, connection)| match connection {
                Connection::BackingOff { until } if *until > now => Some(*until),
                _ => None,
            })
            .min()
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

    #[test]
    fn one_request_in_flight_and_backoff_after_failure() {
        let mut requests = RequestManager::new(Nanos::from_millis(20));
        let mut rng = Rng::seed_from_u64(1);
        assert!(requests.is_ready(2, ms(0)));
        let call = requests.on_request_sent(2);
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
        let stale = requests.on_request_sent(2);
        requests.reset_all();
        assert!(!requests.is_expected(2, stale) && requests.is_ready(2, ms(30)));
    }
}
