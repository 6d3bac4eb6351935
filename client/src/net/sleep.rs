//! The sleep of a client's network thread, during which it notices no timeout (`NetworkClient.poll`).
//!
//! Java has no timer for a request or a connection attempt. Its thread blocks in `select` for a time that the owner
//! chooses, and looks for timeouts whenever `select` returns. So a timeout is noticed late if nothing else happens.
//!
//! An owner that sleeps ends each round with [`NetworkClient::sleep_until`]. The sleep ends with an event on one of the
//! connections, or with [`NetworkClient::wakeup`], which the owner also calls at [`NetworkClient::next_deadline`].
//! A client that never sleeps notices each timeout at once. That fits a consumer, whose application keeps polling.

use wire::sans_io::{Instant, Nanos};
use wire::timer::select_slack;

use super::NetworkClient;
use super::node::{Node, State};
use crate::io::Outputs;

/// Java compares whole milliseconds, and a timeout must be exceeded, not only reached.
pub(super) const CLOCK_RESOLUTION: Nanos = Nanos::from_millis(1);

impl<C> NetworkClient<C> {
    /// Returns the time at which the thread wakes by itself, or `None` if it is awake.
    #[inline]
    pub fn sleeps_until(&self) -> Option<Instant> {
        self.sleeps_until
    }

    /// Notices no timeout before `until`, unless the sleep ends sooner.
    #[inline]
    pub fn sleep_until(&mut self, until: Instant) {
        self.sleeps_until = Some(until);
    }

    /// Sleeps for `request.timeout.ms`, or for less if the owner has requests for brokers that are still connecting.
    ///
    /// The slack of the timer decides a race. A leader gives up on a Produce request after `request.timeout.ms` too.
    /// Its response arrives before the client wakes, so the client keeps the connection.
    #[inline]
    pub fn sleep(&mut self, now: Instant, awaited_brokers: &[i32]) {
        // A due metadata request looks for a broker every `reconnect.backoff.ms`.
        if self.metadata_awaits_broker {
            return;
        }

        // `pollDelayMs` is the whole timeout of a connection attempt, and not what is left of it.
        let awaited = awaited_brokers.iter().filter_map(|&id| Some(&self.nodes[self.node_index(id)?]));
        let connecting = awaited.filter(|node| node.state == State::Connecting);
        let timeout =
            connecting.map(|node| node.setup_timeout).fold(self.settings.request_timeout, Nanos::min);

        let slack = select_slack(timeout).max(CLOCK_RESOLUTION);
        self.sleep_until(now + timeout + slack);
    }

    /// Ends the sleep.
    #[inline]
    pub fn wakeup(&mut self) {
        self.sleeps_until = None;
    }

    /// Handles the timeouts that have expired during a sleep. Returns true if requests may have completed.
    #[inline]
    pub fn notice_timeouts(&mut self, now: Instant, out: &mut Outputs) -> bool {
        let max_idle = self.settings.max_idle;
        if self.nodes.iter().all(|node| node.deadline(max_idle, None) > now) {
            return false;
        }
        self.handle_timeouts(now, Instant(now.0.saturating_sub(CLOCK_RESOLUTION.0)), out);
        true
    }

    /// Returns the first timeout of a connection attempt, or of a request that is not the owner's.
    pub fn next_internal_timeout(&self) -> Instant {
        self.nodes.iter().map(Node::internal_timeout).fold(Instant::NEVER, Instant::min)
    }
}
