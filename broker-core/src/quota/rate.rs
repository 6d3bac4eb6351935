//! Sampled rates, token buckets and throttle times.
//!
//! Integer versions of Kafka's `Rate`, `SimpleRate`, `SampledStat`, `TokenBucket` and `QuotaUtils`. Amounts
//! are whole numbers, bounds are in millionths, and times are in milliseconds. Where Kafka divides and
//! compares doubles, this module multiplies and compares exactly.

use alloc::vec::Vec;

use wire::sans_io::{Instant, Nanos};

use crate::config::quota::SampleWindow;

/// Upper bound of a rate, in millionths per second. Never zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Bound(u128);

const MILLION: u128 = 1_000_000;

impl Bound {
    /// Creates a bound of `bound` units per second. Zero becomes one millionth.
    pub const fn per_second(bound: u64) -> Bound {
        if bound == 0 { Bound(1) } else { Bound(bound as u128 * MILLION) }
    }

    /// Converts the bits of an IEEE 754 double, which is how quotas are stored in the metadata.
    pub fn from_double_bits(bits: u64) -> Bound {
        // The cast saturates and converts NaN to zero.
        Bound(((f64::from_bits(bits) * 1e6 + 0.5) as u128).clamp(1, u128::from(u64::MAX) * MILLION))
    }

    /// Returns the amount allowed in `seconds` seconds, rounded down.
    pub fn times_seconds(self, seconds: u64) -> u64 {
        u64::try_from(self.0.saturating_mul(u128::from(seconds)) / MILLION).unwrap_or(u64::MAX)
    }
}

/// Total recorded during one sample interval.
#[derive(Clone, Copy, Debug)]
struct Sample {
    total: i64,
    start_ms: u64,
    last_event_ms: u64,
}

impl Sample {
    fn new(now_ms: u64) -> Sample {
        Sample { total: 0, start_ms: now_ms, last_event_ms: now_ms }
    }
}

/// Minimum time span over which a rate is computed while the window is not yet full.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MinWindow {
    /// Assume that all samples but the current one already existed (`Rate`).
    AllSamples,
    /// Use at least the length of one sample (`SimpleRate`).
    OneSample,
}

/// The rate of what is recorded, per second.
#[derive(Clone, Debug)]
pub struct Rate {
    window: SampleWindow,
    min_window: MinWindow,
    /// Ring buffer with one extra slot, for the sample that overlaps the start of the window.
    samples: Vec<Sample>,
    current: usize,
}

impl Rate {
    /// Creates a rate for client quotas. Time without samples counts as idle, so an initial burst does not
    /// look like a high rate.
    pub fn new(window: SampleWindow) -> Rate {
        Rate { window, min_window: MinWindow::AllSamples, samples: Vec::new(), current: 0 }
    }

    /// Creates a rate for replication throttles. It is measured since the start of the oldest sample, over at
    /// least one sample length.
    pub fn simple(window: SampleWindow) -> Rate {
        Rate { min_window: MinWindow::OneSample, ..Rate::new(window) }
    }

    /// Records an amount. A negative amount undoes an earlier one.
    pub fn record(&mut self, amount: i64, now: Instant) {
        let now_ms = now_ms(now);
        if self.samples.is_empty() {
            self.samples.push(Sample::new(now_ms));
        } else if now_ms.saturating_sub(self.samples[self.current].start_ms) >= self.window.length_ms() {
            self.advance(now_ms);
        }
        let sample = &mut self.samples[self.current];
        sample.total = sample.total.saturating_add(amount);
        sample.last_event_ms = now_ms;
    }

    fn advance(&mut self, now_ms: u64) {
        self.current = (self.current + 1) % (self.window.num as usize + 1);
        match self.samples.get_mut(self.current) {
            Some(sample) => *sample = Sample::new(now_ms),
            None => self.samples.push(Sample::new(now_ms)),
        }
    }

    /// The rate per second, rounded down.
    pub fn per_second(&mut self, now: Instant) -> i64 {
        let (total, window_ms) = self.measure(now);
        total.saturating_mul(1000).div_euclid(i128::from(window_ms)) as i64
    }

    /// Whether the rate is greater than the bound.
    pub fn exceeds(&mut self, bound: Bound, now: Instant) -> bool {
        let (total, window_ms) = self.measure(now);
        exceeds_bound(total, window_ms, bound)
    }

    /// Returns the idle time needed to bring the rate down to the bound: (O - T) / T * W for rate O, bound T
    /// and window W, rounded to milliseconds. Zero if the rate does not exceed the bound.
    pub fn throttle_time(&mut self, bound: Bound, now: Instant) -> Nanos {
        let (total, window_ms) = self.measure(now);
        if !exceeds_bound(total, window_ms, bound) {
            return Nanos::ZERO;
        }
        // O * W is the total, so that the formula is total / T - W. Half of the divisor is added for rounding.
        let thousandths = total.unsigned_abs() * 1000 * MILLION;
        let until_ms = (thousandths + bound.0 / 2) / bound.0;
        millis(until_ms.saturating_sub(u128::from(window_ms)))
    }

    /// The total of all samples and the time over which they were taken.
    fn measure(&mut self, now: Instant) -> (i128, u64) {
        let now_ms = now_ms(now);
        if self.samples.is_empty() {
            self.samples.push(Sample::new(now_ms));
        }
        // A sample that overlaps the start of the window counts in full.
        let expire_ms = self.window.expire_ms();
        for sample in &mut self.samples {
            if now_ms.saturating_sub(sample.last_event_ms) >= expire_ms {
                *sample = Sample::new(now_ms);
            }
        }
        let total = self.samples.iter().map(|sample| i128::from(sample.total)).sum();
        let oldest = self.samples.iter().map(|sample| sample.start_ms).min().unwrap_or(now_ms);
        (total, self.window_ms(now_ms.saturating_sub(oldest)))
    }

    fn window_ms(&self, elapsed_ms: u64) -> u64 {
        let length_ms = self.window.length_ms();
        match self.min_window {
            MinWindow::OneSample => elapsed_ms.max(length_ms),
            MinWindow::AllSamples => {
                let full = elapsed_ms / length_ms;
                let missing = u64::from(self.window.num.saturating_sub(1)).saturating_sub(full);
                (elapsed_ms + missing * length_ms).max(1)
            }
        }
    }
}

fn exceeds_bound(total: i128, window_ms: u64, bound: Bound) -> bool {
    total > 0 && total.unsigned_abs() * 1000 * MILLION > bound.0.saturating_mul(u128::from(window_ms))
}

/// Clamps to `i32::MAX` milliseconds, the range of throttle times in responses.
fn millis(ms: u128) -> Nanos {
    Nanos::from_millis(ms.min(i32::MAX as u128) as u64)
}

fn now_ms(now: Instant) -> u64 {
    now.0 / 1_000_000
}

/// Token bucket that refills at the bound's rate, holds at most one window's worth of tokens, and may be
/// overdrawn.
///
/// Unlike a [`Rate`], it stops throttling as soon as a burst has been paid off.
#[derive(Clone, Debug)]
pub struct TokenBucket {
    window: SampleWindow,
    /// In billionths of a token, so that a bound in millionths earns a whole number per millisecond. `None`
    /// until first use, when the bucket is full.
    tokens: Option<i128>,
    updated_ms: u64,
}

/// One token in the unit of `TokenBucket::tokens`.
const TOKEN: i128 = MILLION as i128 * 1000;

impl TokenBucket {
    /// A full bucket.
    pub fn new(window: SampleWindow) -> TokenBucket {
        TokenBucket { window, tokens: None, updated_ms: 0 }
    }

    /// Removes tokens, overdrawing the bucket if necessary.
    pub fn record(&mut self, tokens: i64, bound: Bound, now: Instant) {
        let left = self.refill(bound, now) - i128::from(tokens) * TOKEN;
        self.tokens = Some(left.min(self.burst(bound)));
    }

    /// Returns true if the bucket is overdrawn.
    pub fn exceeded(&mut self, bound: Bound, now: Instant) -> bool {
        self.refill(bound, now) < 0
    }

    /// Returns the time until the bucket is no longer overdrawn, rounded to milliseconds.
    pub fn throttle_time(&mut self, bound: Bound, now: Instant) -> Nanos {
        let owed = (-self.refill(bound, now)).max(0).unsigned_abs();
        millis((owed + bound.0 / 2) / bound.0)
    }

    fn refill(&mut self, bound: Bound, now: Instant) -> i128 {
        let now_ms = now_ms(now);
        let burst = self.burst(bound);
        let earned = bound.0.saturating_mul(u128::from(now_ms.saturating_sub(self.updated_ms)));
        let tokens = self.tokens.map_or(burst, |previous| {
            previous.saturating_add(i128::try_from(earned).unwrap_or(i128::MAX)).min(burst)
        });
        self.tokens = Some(tokens);
        self.updated_ms = now_ms;
        tokens
    }

    fn burst(&self, bound: Bound) -> i128 {
        i128::try_from(bound.0.saturating_mul(u128::from(self.window.expire_ms()))).unwrap_or(i128::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOW: SampleWindow = SampleWindow { num: 11, seconds: 1 };

    fn at(ms: u64) -> Instant {
        Instant::default().plus_millis(ms)
    }

    /// Time in milliseconds and amount to record, followed by the expected window, total and throttle time at
    /// a bound of 100 per second.
    type Step = (u64, i64, u64, i128, u64);

    fn check(mut rate: Rate, steps: &[Step]) {
        for &(ms, amount, window, total, throttle) in steps {
            rate.record(amount, at(ms));
            assert_eq!(rate.measure(at(ms)), (total, window), "at {ms}");
            let bound = Bound::per_second(100);
            assert_eq!(rate.throttle_time(bound, at(ms)), Nanos::from_millis(throttle), "at {ms}");
            assert_eq!(rate.exceeds(bound, at(ms)), throttle > 0, "at {ms}");
        }
    }

    #[test]
    fn initial_window_is_padded_to_ten_seconds() {
        check(
            Rate::new(WINDOW),
            &[
                (5_000, 1_000, 10_000, 1_000, 0),
                // (1,100 / 10 s - 100) / 100 * 10 s.
                (5_000, 100, 10_000, 1_100, 1_000),
                (5_400, 0, 10_400, 1_100, 600),
                // Another full second replaces one of the ten assumed ones.
                (6_000, 0, 10_000, 1_100, 1_000),
                (6_999, 0, 10_999, 1_100, 1),
                (14_999, 0, 10_999, 1_100, 1),
                (15_000, 0, 10_000, 1_100, 1_000),
                (15_999, 0, 10_999, 1_100, 1),
                (16_399, 5, 11_399, 1_105, 0),
                // The sample's last event, at 5,400, is eleven seconds old, so it expires.
                (16_400, 0, 10_400, 5, 0),
            ],
        );
    }

    #[test]
    fn sample_expires_when_its_last_event_leaves_the_window() {
        check(
            Rate::new(WINDOW),
            &[
                (0, 2_000, 10_000, 2_000, 10_000),
                (900, 100, 10_900, 2_100, 10_100),
                // The sample started eleven seconds ago, but its last event is more recent.
                (11_899, 0, 11_899, 2_100, 9_101),
                (11_900, 0, 10_001, 0, 0),
            ],
        );
    }

    #[test]
    fn negative_amount_undoes_a_recorded_one() {
        let mut rate = Rate::new(WINDOW);
        rate.record(5_000, at(100));
        rate.record(-5_000, at(100));
        assert_eq!(rate.throttle_time(Bound::per_second(1), at(100)), Nanos::ZERO);
        assert_eq!(rate.per_second(at(100)), 0);
    }

    #[test]
    fn simple_rate_uses_elapsed_time_of_at_least_one_sample() {
        check(
            Rate::simple(WINDOW),
            &[
                (3_000, 100, 1_000, 100, 0),
                (3_000, 50, 1_000, 150, 500),
                (3_999, 50, 1_000, 200, 1_000),
                (4_500, 50, 1_500, 250, 1_000),
                (6_000, 0, 3_000, 250, 0),
            ],
        );
    }

    #[test]
    fn the_ring_has_one_sample_more_than_the_window() {
        let mut rate = Rate::new(WINDOW);
        for second in 0..100 {
            rate.record(100, at(second * 1_000));
            // The ring wraps after the twelfth sample: eleven full seconds precede the current one, and the
            // oldest has just expired.
            let expected = (second + 1).min(11);
            assert_eq!(rate.measure(at(second * 1_000)).0, i128::from(expected) * 100, "in second {second}");
        }
        assert_eq!(rate.samples.len(), 12);
        assert_eq!(rate.per_second(at(99_000)), 110);
    }

    #[test]
    fn token_bucket_holds_one_window_and_can_be_overdrawn() {
        let five = Bound::per_second(5);
        let mut bucket = TokenBucket::new(WINDOW);
        bucket.record(55, five, at(0));
        assert!(!bucket.exceeded(five, at(0)));
        bucket.record(60, five, at(0));
        assert!(bucket.exceeded(five, at(0)));
        assert_eq!(bucket.throttle_time(five, at(0)), Nanos::from_secs(12));
        assert_eq!(bucket.throttle_time(five, at(11_999)), Nanos::from_millis(1));
        assert!(bucket.exceeded(five, at(11_999)));
        assert!(!bucket.exceeded(five, at(12_000)));
        bucket.record(55, five, at(1_000_000));
        assert!(!bucket.exceeded(five, at(1_000_000)), "the full bucket is drained but not overdrawn");
        bucket.record(1, five, at(1_000_000));
        assert_eq!(bucket.throttle_time(five, at(1_000_000)), Nanos::from_millis(200));
    }

    #[test]
    fn a_bound_may_be_a_fraction_and_is_never_zero() {
        let tenth = Bound::from_double_bits(0.1_f64.to_bits());
        assert_eq!(tenth, Bound(100_000));
        assert_eq!(tenth.times_seconds(10), 1);
        assert_eq!(Bound::from_double_bits(1024.0_f64.to_bits()), Bound::per_second(1024));
        for odd in [0.0, -1.0, f64::NAN, 1e-9] {
            assert_eq!(Bound::from_double_bits(odd.to_bits()), Bound(1), "{odd}");
        }
        let large = Bound::from_double_bits(f64::INFINITY.to_bits());
        let mut rate = Rate::new(WINDOW);
        rate.record(i64::MAX, at(0));
        rate.record(i64::MAX, at(0));
        assert!(!rate.exceeds(large, at(0)));
        assert!(rate.throttle_time(Bound(1), at(0)) > Nanos::ZERO);
    }
}
