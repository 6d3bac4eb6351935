//! Statistics of a client: counts, latencies, and rates over time windows.

use std::collections::VecDeque;

use client::ReportedError;
use hdrhistogram::Histogram;
use wire::ErrorCode;

/// Latencies are recorded from one microsecond to one hour of virtual time, with three significant digits.
const MAX_LATENCY_US: u64 = 3_600_000_000;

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
    latencies: Latencies,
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
    /// Records that the client ended with an error.
    pub(crate) fn end(&mut self, error: LastError, message: &str, illegal_state: bool) {
        self.last_error = Some(error);
        (self.fatal_error, self.ended_in_illegal_state) = (Some(message.to_owned()), illegal_state);
    }

    /// Records that `count` records were acknowledged at `at` (nanoseconds).
    #[inline]
    pub fn ack(&mut self, at: u64, count: u64) {
        self.acked += count;
        self.acks.add(at, count);
    }

    /// Records a latency of `ns` for `count` messages that were acknowledged at `at`. Both times are in
    /// nanoseconds.
    #[inline]
    pub fn latency(&mut self, at: u64, ns: u64, count: u64) {
        self.latencies.add(at, ns, count);
    }

    /// Records that `count` records were received at `at` (nanoseconds).
    #[inline]
    pub fn read(&mut self, at: u64, count: u64) {
        self.received += count;
        self.reads.add(at, count);
    }

    /// Returns the acknowledgements per second in the window that ends at `now`.
    pub fn acked_rate(&self, now: u64, over: u64) -> f64 {
        self.acks.rate(now, over)
    }

    /// Returns the number of acknowledgements in each full second between `from` and `to` (nanoseconds).
    pub(crate) fn acked_each_second(&self, from: u64, to: u64) -> Vec<u64> {
        self.acks.each_second(from, to)
    }

    /// Returns the records received per second in the window that ends at `now`.
    pub(crate) fn received_rate(&self, now: u64, over: u64) -> f64 {
        self.reads.rate(now, over)
    }

    /// Returns the longest time between the first record and `now` in which none was received, in seconds.
    pub fn longest_read_gap(&self, now: u64) -> Option<f64> {
        let starts = self.reads.buckets.iter().map(|(bucket, _)| *bucket);
        let ends = starts.clone().skip(1).chain([bucket_of(now)]);
        let longest = starts.zip(ends).map(|(start, end)| end.saturating_sub(start)).max()?;
        Some((u64::from(longest) * BUCKET_NS) as f64 / 1e9)
    }

    /// Returns a latency quantile in milliseconds, where 1.0 is the maximum. It covers the whole run, or
    /// `window` given as its end and its length.
    pub(crate) fn quantile_ms(&self, quantile: f64, window: Option<(u64, u64)>) -> Option<f64> {
        self.latencies.quantile_ms(quantile, window)
    }
}

/// Event counts over time, in buckets of ten milliseconds.
#[derive(Clone, Debug, Default)]
struct Series {
    /// Index and count of each nonempty bucket, in order.
    buckets: VecDeque<(u32, u32)>,
}

const BUCKET_NS: u64 = 10_000_000;
/// Number of buckets to keep. One hour suffices, since that is the default time limit of a run.
const MAX_BUCKETS: u32 = (3_600_000_000_000 / BUCKET_NS) as u32;

impl Series {
    fn add(&mut self, at: u64, count: u64) {
        let bucket = bucket_of(at);
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        match self.buckets.back_mut() {
            Some((last, n)) if *last == bucket => *n = n.saturating_add(count),
            _ => self.buckets.push_back((bucket, count)),
        }
        while bucket > MAX_BUCKETS
            && self.buckets.front().is_some_and(|(first, _)| bucket - first > MAX_BUCKETS)
        {
            self.buckets.pop_front();
        }
    }

    fn rate(&self, now: u64, over: u64) -> f64 {
        let from = now.saturating_sub(over);
        let first = self.buckets.partition_point(|(bucket, _)| u64::from(*bucket) * BUCKET_NS < from);
        let count: u64 = self.buckets.range(first..).map(|(_, n)| u64::from(*n)).sum();
        count as f64 * 1e9 / over.max(1) as f64
    }

    fn each_second(&self, from: u64, to: u64) -> Vec<u64> {
        let mut counts = vec![0; (to.saturating_sub(from) / 1_000_000_000) as usize];
        for (bucket, count) in &self.buckets {
            let since = (u64::from(*bucket) * BUCKET_NS).checked_sub(from);
            if let Some(second) = since.and_then(|ns| counts.get_mut((ns / 1_000_000_000) as usize)) {
                *second += u64::from(*count);
            }
        }
        counts
    }
}

/// Returns the index of the bucket for a time. A `u32` covers more than a year of virtual time.
fn bucket_of(at: u64) -> u32 {
    u32::try_from(at / BUCKET_NS).unwrap_or(u32::MAX)
}

/// A histogram of all latencies, plus recent samples for queries over a window.
#[derive(Clone, Debug)]
struct Latencies {
    histogram: Histogram<u64>,
    /// The latest samples, covering at most an hour. Few scenarios query windows, and those windows are
    /// short.
    recent: VecDeque<LatencySample>,
    /// Number of messages in `recent`.
    recent_count: u64,
}

/// The latency of messages that were created together and sent in one batch.
#[derive(Clone, Copy, Debug)]
struct LatencySample {
    at: u64,
    us: u32,
    count: u32,
}

const MAX_RECENT_MESSAGES: u64 = 1 << 16;

impl Default for Latencies {
    fn default() -> Latencies {
        // Let the histogram grow on demand: most clients record no latencies, and the range of one hour takes
        // 180 KB.
        let histogram = Histogram::new(3).expect("three significant digits are a valid precision");
        Latencies { histogram, recent: VecDeque::new(), recent_count: 0 }
    }
}

impl Latencies {
    fn add(&mut self, at: u64, ns: u64, count: u64) {
        let us = (ns / 1_000).clamp(1, MAX_LATENCY_US);
        self.histogram.record_n(us, count).expect("the histogram resizes automatically");
        let us = us.min(u64::from(u32::MAX)) as u32;
        self.recent.push_back(LatencySample { at, us, count: u32::try_from(count).unwrap_or(u32::MAX) });
        self.recent_count += count;
        let old = at.saturating_sub(u64::from(MAX_BUCKETS) * BUCKET_NS);
        while (self.recent_count > MAX_RECENT_MESSAGES || old > 0)
            && let Some(first) = self.recent.front_mut()
        {
            let too_many =
                self.recent_count.saturating_sub(MAX_RECENT_MESSAGES).min(u64::from(first.count)) as u32;
            let dropped = if first.at < old { first.count } else { too_many };
            self.recent_count -= u64::from(dropped);
            first.count -= dropped;
            if first.count > 0 {
                break;
            }
            self.recent.pop_front();
        }
    }

    fn quantile_ms(&self, quantile: f64, window: Option<(u64, u64)>) -> Option<f64> {
        match window {
            None if self.histogram.is_empty() => None,
            None if quantile >= 1.0 => Some(self.histogram.max() as f64 / 1e3),
            None => Some(self.histogram.value_at_quantile(quantile) as f64 / 1e3),
            Some((now, over)) => {
                let from = now.saturating_sub(over);
                let within = self.recent.iter().rev().take_while(|sample| sample.at >= from);
                // Expectations query this after every event, so the maximum must not need a sort.
                if quantile >= 1.0 {
                    return within.map(|sample| sample.us).max().map(|us| f64::from(us) / 1e3);
                }
                let mut all: Vec<u32> =
                    within.flat_map(|sample| std::iter::repeat_n(sample.us, sample.count as usize)).collect();
                all.sort_unstable();
                let index = ((all.len() as f64 * quantile).ceil() as usize).clamp(1, all.len().max(1)) - 1;
                all.get(index).map(|us| f64::from(*us) / 1e3)
            }
        }
    }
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
        assert_eq!(stats.acked_rate(10 * S, 5 * S), 1_000.0);
        assert_eq!(stats.acked_rate(15 * S, 5 * S), 0.0);
        assert_eq!(stats.acked_rate(12 * S + S / 2, 5 * S), 500.0);
    }

    #[test]
    fn quantiles_of_the_run_and_of_a_window() {
        let mut stats = ClientStats::default();
        assert_eq!(stats.quantile_ms(0.5, None), None);
        for n in 1..=100u64 {
            stats.latency(n * S, n * 1_000_000, 1);
        }
        assert!((stats.quantile_ms(0.5, None).unwrap() - 50.0).abs() < 0.1);
        assert!((stats.quantile_ms(1.0, None).unwrap() - 100.0).abs() < 0.1);
        assert_eq!(stats.quantile_ms(0.5, Some((100 * S, 9 * S))), Some(95.0));
        assert_eq!(stats.quantile_ms(0.5, Some((500 * S, 9 * S))), None);
    }

    #[test]
    fn latencies_count_for_each_message_of_a_batch() {
        let (mut together, mut alone) = (ClientStats::default(), ClientStats::default());
        let (mut expected, batches) = (0, [1, 5, 40_000, 3, 30_000, 2, 65_536, 1]);
        for (n, count) in (1..).zip(batches) {
            together.latency(n * S, n * 1_000_000, count);
            (0..count).for_each(|_| alone.latency(n * S, n * 1_000_000, 1));
            expected += count;
            let recent_count: u64 = alone.latencies.recent.iter().map(|sample| u64::from(sample.count)).sum();
            assert_eq!(
                (together.latencies.recent_count, recent_count),
                (expected.min(MAX_RECENT_MESSAGES), expected.min(MAX_RECENT_MESSAGES))
            );
            for window in [None, Some((n * S, 100 * S)), Some((n * S, 3 * S))] {
                for quantile in [0.0, 0.3, 0.5, 0.99, 1.0] {
                    assert_eq!(together.quantile_ms(quantile, window), alone.quantile_ms(quantile, window));
                }
            }
        }
    }
}
