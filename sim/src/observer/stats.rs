//! Statistics of a client: counts, latencies, and rates over time windows.

use std::collections::VecDeque;

use client::ReportedError;
use history::messages::{EndedWait, MessageCounts};
use scenario::condition::RateOf;
use wire::ErrorCode;
use world::SimTime;

use super::latency::Latencies;

/// Counts and latencies of one client of the scenario, summed over all its instances and restarts.
#[derive(Clone, Debug, Default)]
pub struct ClientStats {
    /// Messages created.
    pub sent: u64,
    pub acked: u64,
    /// Messages that failed and are definitely not in a log.
    pub failed: u64,
    /// Messages that failed but may be in a log.
    pub indefinite: u64,
    /// The sum of `failed` and `indefinite` at the time of the last acknowledgement.
    pub failed_before_last_ack: u64,
    /// Messages of aborted transactions, without those that had failed.
    pub aborted_messages: u64,
    pub received: u64,
    /// Records whose processing has finished.
    pub processed: u64,
    pub committed: u64,
    pub aborted: u64,
    /// Acknowledged messages that are lost. It is copied from the ledger when that is closed.
    pub lost: u64,
    /// Copies beyond the first. Known only after the final read.
    pub duplicated: u64,
    /// The error of the last failed attempt to send, or the one that ended the client.
    pub last_error: Option<LastError>,
    /// True once the client has sent a batch.
    pub has_sent_batch: bool,
    /// True once the client has been started.
    pub started: bool,
    /// True if the client was killed and has not been restarted.
    pub killed: bool,
    /// The fatal error that ended the client, if any.
    pub fatal_error: Option<String>,
    /// True if that error is an `IllegalStateException`: the program called its library out of order.
    pub ended_in_illegal_state: bool,
    acks: Series,
    reads: Series,
    pub(crate) latencies: Latencies,
    /// In nanoseconds.
    pub(crate) first_started_at: Option<u64>,
    /// The longest window of the scenario's conditions, in nanoseconds.
    longest_window: u64,
}

/// The value of the expectation `last_error`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LastError {
    Reported(ReportedError),
    /// The process could not be started.
    StartFailed,
}

impl LastError {
    pub fn name(self) -> &'static str {
        match self {
            LastError::Reported(error) => error.name(),
            LastError::StartFailed => "START_FAILED",
        }
    }
}

impl From<ErrorCode> for LastError {
    fn from(code: ErrorCode) -> LastError {
        LastError::Reported(ReportedError::Code(code))
    }
}

impl ClientStats {
    pub(super) fn new(longest_window: u64) -> ClientStats {
        ClientStats { longest_window, ..ClientStats::default() }
    }

    /// Records that the client ended with an error.
    pub(crate) fn end(&mut self, error: LastError, message: &str, illegal_state: bool) {
        self.last_error = Some(error);
        (self.fatal_error, self.ended_in_illegal_state) = (Some(message.to_owned()), illegal_state);
    }

    /// Counts messages that have changed their state, and the latencies of those that were acknowledged.
    #[inline(always)]
    pub(super) fn count(&mut self, at: SimTime, counts: MessageCounts, waits: &[EndedWait]) {
        self.sent += counts.sent;
        self.failed += counts.failed;
        self.indefinite += counts.indefinite;
        self.aborted_messages += counts.aborted;
        if counts.acked > 0 {
            self.ack(at.0, counts.acked);
        }
        for wait in waits {
            self.latency(at.0, at.since(wait.due).0, wait.count);
        }
    }

    /// Records that `count` records were acknowledged at `at` (nanoseconds).
    #[inline]
    pub fn ack(&mut self, at: u64, count: u64) {
        self.acked += count;
        self.failed_before_last_ack = self.failed + self.indefinite;
        self.acks.add(at, count, self.longest_window);
    }

    /// Records a latency of `ns` for `count` messages that were acknowledged at `at`. Both times are in
    /// nanoseconds.
    #[inline]
    pub fn latency(&mut self, at: u64, ns: u64, count: u64) {
        self.latencies.add(at, ns, count, self.longest_window);
    }

    /// Records that `count` records were received at `at` (nanoseconds).
    #[inline]
    pub fn read(&mut self, at: u64, count: u64) {
        self.received += count;
        self.reads.add(at, count, self.longest_window);
    }

    /// Returns the messages per second in the window that ends at `now`, unless its start is no longer kept.
    pub(crate) fn rate(&self, of: RateOf, now: u64, over: u64) -> Option<f64> {
        match of {
            RateOf::Acked => self.acks.rate(now, over),
            RateOf::Received => self.reads.rate(now, over),
        }
    }

    /// Returns the number of acknowledgements in each full second between `from` and `to` (nanoseconds).
    pub(crate) fn acked_each_second(&self, from: u64, to: u64) -> Vec<u64> {
        self.acks.each_second(from, to)
    }

    /// Returns the longest time between the first record and `now` in which none was received, in seconds.
    pub fn longest_read_gap(&self, now: u64) -> Option<f64> {
        let starts = self.reads.buckets.iter().map(|(bucket, _)| *bucket);
        let ends = starts.clone().skip(1).chain([bucket_of(now)]);
        let longest = starts.zip(ends).map(|(start, end)| end.saturating_sub(start)).max()?;
        Some((u64::from(longest) * BUCKET_NS) as f64 / 1e9)
    }
}

/// Event counts over time, in buckets of ten milliseconds.
#[derive(Clone, Debug, Default)]
struct Series {
    /// The index of each nonempty bucket, in order, and the count of all earlier ones.
    buckets: VecDeque<(u32, u64)>,
    total: u64,
    last_dropped: Option<u32>,
}

const BUCKET_NS: u64 = 10_000_000;
/// The least time to keep: one hour, which is the default limit of a run.
const MIN_KEPT_NS: u64 = 3_600_000_000_000;

impl Series {
    fn add(&mut self, at: u64, count: u64, keep: u64) {
        let bucket = bucket_of(at);
        if self.buckets.back().is_none_or(|(last, _)| *last < bucket) {
            self.buckets.push_back((bucket, self.total));
            let oldest = bucket_of(at.saturating_sub(keep.max(MIN_KEPT_NS)));
            while self.buckets[0].0 < oldest {
                self.last_dropped = self.buckets.pop_front().map(|(bucket, _)| bucket);
            }
        }
        self.total += count;
    }

    /// Returns the count of the buckets that begin before `time`.
    fn before(&self, time: u64) -> u64 {
        let next = self.buckets.partition_point(|(bucket, _)| u64::from(*bucket) * BUCKET_NS < time);
        self.buckets.get(next).map_or(self.total, |(_, earlier)| *earlier)
    }

    fn rate(&self, now: u64, over: u64) -> Option<f64> {
        let from = now.saturating_sub(over);
        let is_kept = self.last_dropped.is_none_or(|bucket| u64::from(bucket) * BUCKET_NS < from);
        is_kept.then(|| (self.total - self.before(from)) as f64 * 1e9 / over as f64)
    }

    fn each_second(&self, from: u64, to: u64) -> Vec<u64> {
        const SECOND: u64 = 1_000_000_000;
        let starts = (0..to.saturating_sub(from) / SECOND).map(|second| from + second * SECOND);
        starts.map(|start| self.before(start + SECOND) - self.before(start)).collect()
    }
}

/// Returns the index of the bucket for a time. A `u32` covers more than a year of virtual time.
fn bucket_of(at: u64) -> u32 {
    u32::try_from(at / BUCKET_NS).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: u64 = 1_000_000_000;

    #[test]
    fn rates_look_back_over_their_window() {
        let mut stats = ClientStats::default();
        for ms in 0..10_000u64 {
            stats.ack(ms * 1_000_000, 1);
        }
        assert_eq!(stats.acked, 10_000);
        assert_eq!(stats.rate(RateOf::Acked, 10 * S, 5 * S), Some(1_000.0));
        assert_eq!(stats.rate(RateOf::Acked, 15 * S, 5 * S), Some(0.0));
        assert_eq!(stats.rate(RateOf::Acked, 12 * S + S / 2, 5 * S), Some(500.0));
    }

    #[test]
    fn a_rate_over_hours_is_complete_or_refused() {
        let two_hours = 7_200 * S;
        for (window, rate) in [(two_hours, Some(1.0)), (0, None)] {
            let mut stats = ClientStats::new(window);
            (0..7_200).for_each(|second| stats.ack(second * S, 1));
            assert_eq!(stats.rate(RateOf::Acked, two_hours, two_hours), rate);
        }
    }

    #[test]
    fn quantiles_of_the_run_count_each_message_of_a_batch() {
        let mut stats = ClientStats::default();
        assert_eq!(stats.latencies.quantile_ms(0.5), None);
        stats.latency(S, 1_000_000, 1);
        stats.latency(S, 1_500_000, 1);
        stats.latency(S, 2_000_000, 3);
        assert_eq!([0.2, 0.5, 1.0].map(|it| stats.latencies.quantile_ms(it).unwrap()), [1.0, 2.0, 2.0]);
    }
}
