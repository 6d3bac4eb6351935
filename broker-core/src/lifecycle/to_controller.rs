//! Retry state of a request to the active controller (`NodeToControllerRequestThread`).
//!
//! The active controller is the quorum leader known to this node. After a disconnect or NOT_CONTROLLER, the
//! controller is looked up again and the request is retried until it times out.

use wire::sans_io::{Instant, Nanos};

use crate::net::{Net, Peer};

/// Backoff while no active controller is known.
const NO_CONTROLLER_BACKOFF: Nanos = Nanos::from_millis(100);
/// Backoff after a NOT_CONTROLLER response.
const NOT_CONTROLLER_BACKOFF: Nanos = Nanos::from_millis(50);

/// State of one request across its retries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Attempt {
    created: Instant,
    /// Time of the next retry; `None` while the request is in flight.
    retry_at: Option<Instant>,
}

/// Action to take for a request that is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Next {
    /// Send the request to this peer.
    Send(Peer),
    /// No active controller is known yet.
    Wait,
    /// The request timed out.
    Expired,
}

impl Attempt {
    /// Creates a request that is due immediately.
    pub(crate) fn new(now: Instant) -> Attempt {
        Attempt { created: now, retry_at: Some(now) }
    }

    /// Returns the time at which to call [`Attempt::next`].
    pub(crate) fn due(&self) -> Option<Instant> {
        self.retry_at
    }

    /// Returns the destination of the request, if one is known. The caller does the sending.
    pub(crate) fn next(&mut self, now: Instant, net: &Net, timeout: Option<Nanos>) -> Next {
        if timeout.is_some_and(|limit| now.since(self.created) >= limit) {
            return Next::Expired;
        }
        match net.active_controller() {
            Some(peer) => {
                self.retry_at = None;
                Next::Send(peer)
            }
            None => {
                self.retry_at = Some(now + NO_CONTROLLER_BACKOFF);
                Next::Wait
            }
        }
    }

    /// Records that no response arrived. Retrying immediately is safe because connections have their own
    /// backoff.
    pub(crate) fn failed(&mut self, now: Instant) {
        self.retry_at = Some(now);
    }

    /// Records a NOT_CONTROLLER response.
    pub(crate) fn not_controller(&mut self, now: Instant) {
        self.retry_at = Some(now + NOT_CONTROLLER_BACKOFF);
    }
}
