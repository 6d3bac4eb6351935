//! When the sender's thread sleeps and wakes (`Sender.runOnce`, and the calls of `wakeup` in `KafkaProducer.java`).
//!
//! The sender notices a timeout only while it is awake, and each sleep lasts for a whole `request.timeout.ms`. With a
//! message every five seconds and a silent leader:
//!
//! 1. The messages of 0 to 20 s fill the five requests that may be in flight.
//! 2. The message of 25 s begins a batch, which wakes the sender. No request is 30 s old, so it sleeps again.
//! 3. Later messages join that batch, which wakes nobody. The timeout of the first request is noticed at 55 s.

use wire::Codecs;
use wire::sans_io::Instant;

use super::Producer;
use super::transaction::Operation;
use crate::io::Outputs;

impl Producer {
    /// Wakes the sender if a timer or the application calls for it. A sender that is awake handles the timeouts that
    /// have expired. Returns true if it is awake.
    #[inline]
    pub(super) fn wake_sender(&mut self, now: Instant, codecs: &dyn Codecs, out: &mut Outputs) -> bool {
        let is_awake = self.accumulator.take_wakeup()
            || self.net.sleeps_until().is_none()
            || self.accumulator.deadline().is_some_and(|due| due <= now)
            || self.net.next_deadline().is_some_and(|due| due <= now);
        if !is_awake {
            return false;
        }

        self.net.wakeup();
        if self.net.notice_timeouts(now, out) {
            self.handle_completions(now, codecs, out);
        }
        true
    }

    /// Lets the sender sleep at the end of a round, unless it polls so often that it notices timeouts at once.
    #[inline]
    pub(super) fn let_sender_sleep(&mut self, now: Instant) {
        // A ready broker makes the timeout of the poll 0, even if none of its batches may be sent.
        let net = &self.net;
        let spins = self.accumulator.holds_back_for(|broker| net.is_ready(broker));

        if !spins && !self.awaits_transaction_request() {
            self.net.sleep(now, self.accumulator.awaited_brokers());
        }
    }

    /// Returns true if a request for a producer id or a transaction is due or in flight. The sender then polls every
    /// `retry.backoff.ms`.
    #[inline]
    pub(super) fn awaits_transaction_request(&self) -> bool {
        let Some(transactions) = &self.transactions else { return self.lacks_producer_id() };
        let is_due = match &transactions.operation {
            Some((Operation::End { .. }, _)) => self.accumulator.incomplete() == 0,
            Some((Operation::Init | Operation::Offsets { .. }, _)) => true,
            None => false,
        };
        is_due || transactions.request_in_flight || transactions.has_partitions_to_add()
    }
}
