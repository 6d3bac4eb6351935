//! Finds out from the timestamps of a program's records when its messages were due.
//!
//! Most libraries read the clock in `send`. But a program may set any timestamp, and no frame has its `linger.ms`.
//! So timestamps are corrected for the host's clock, and `linger.ms` is estimated from earlier batches.

use std::collections::VecDeque;

use history::outage::MIN_OUTAGE;
use wire::sans_io::Nanos;
use world::SimTime;
use world::time::WALL_EPOCH_MS;

use crate::verdict::traffic::SentMessage;

const NANOS_PER_MS: i64 = 1_000_000;
/// A smaller difference between two readings of a clock is rounding or drift.
const CLOCK_SLACK: Nanos = Nanos::from_millis(50);
/// The number of batches from which `linger.ms` is estimated. The first is slow, and a full one leaves early.
const LINGER_SAMPLES: usize = 9;

/// Converts the wall clock of a process to the world's time.
#[derive(Clone, Default)]
pub(super) struct HostClock {
    /// One for the start of the process, and one for each step of the clock since.
    periods: Vec<ClockPeriod>,
}

#[derive(Clone, Copy)]
struct ClockPeriod {
    from: SimTime,
    to: SimTime,
    /// The nanoseconds by which the clock was ahead.
    skew: i64,
}

impl HostClock {
    pub fn observe(&mut self, now: SimTime, skew: i64) {
        let Some(last) = self.periods.last_mut() else {
            return self.periods.push(ClockPeriod { from: now, to: now, skew });
        };

        // A step has happened at some time since the last call, so both periods include that time.
        let from = std::mem::replace(&mut last.to, now);
        if last.skew.abs_diff(skew) > CLOCK_SLACK.0 {
            self.periods.push(ClockPeriod { from, to: now, skew });
        }
    }

    /// Returns the last time in the life of the process at which its clock showed a timestamp.
    pub fn time_of(&self, timestamp_ms: i64) -> Option<SimTime> {
        let shown = timestamp_ms.checked_sub(WALL_EPOCH_MS)?.checked_mul(NANOS_PER_MS)?;
        self.periods.iter().rev().find_map(|period| {
            let time = SimTime(u64::try_from(shown.checked_sub(period.skew)?).ok()?);
            let nearest = time.clamp(period.from, period.to);
            (nearest.0.abs_diff(time.0) <= CLOCK_SLACK.0).then_some(nearest)
        })
    }
}

/// What the timestamps of a process's messages for one topic are worth.
#[derive(Clone, Default)]
pub(super) struct Timestamps {
    /// True once a timestamp cannot have been the time of its `send`.
    has_own: bool,
    messages: u64,
    /// A few messages have the timestamp of an input by chance. In Kafka Streams, all have.
    copied: u64,
    /// For how long the last batches that nothing held up have stayed in the client.
    holds: VecDeque<Nanos>,
}

impl Timestamps {
    /// Handles a new message. `created` is the time of its timestamp, and `newest` the latest one in its partition.
    pub fn add(&mut self, message: &SentMessage, created: Option<SimTime>, newest: SimTime) {
        self.has_own |= created.is_none_or(|created| newest.since(created) >= MIN_OUTAGE);
        self.messages += 1;
        self.copied += u64::from(message.has_time_of_input);
    }

    pub fn are_send_times(&self) -> bool {
        !self.has_own && 2 * self.copied <= self.messages
    }

    pub fn add_hold(&mut self, hold: Nanos) {
        if self.holds.len() == LINGER_SAMPLES {
            self.holds.pop_front();
        }
        self.holds.push_back(hold);
    }

    /// Returns the usual age of a batch when it is sent. This also covers timestamps that lag by a constant time.
    pub fn linger(&self) -> Option<Nanos> {
        let mut holds = Vec::from(self.holds.clone());
        holds.sort_unstable();
        holds.get(holds.len().checked_sub(1)? / 2).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn second(count: u64) -> SimTime {
        SimTime(Nanos::from_secs(count).0)
    }

    #[test]
    fn a_timestamp_is_read_with_the_clock_of_its_time() {
        let hour = 3_600_000;
        let mut clock = HostClock::default();
        for (at, skew_ms) in [(10, 0), (20, 0), (21, -hour), (30, -hour)] {
            clock.observe(second(at), skew_ms * NANOS_PER_MS);
        }

        for (shown, expected) in
            [(15_000, Some(15)), (25_000 - hour, Some(25)), (5_000, None), (25_000, None)]
        {
            assert_eq!(clock.time_of(WALL_EPOCH_MS + shown), expected.map(second));
        }
        assert_eq!([i64::MIN, -1, i64::MAX].map(|it| clock.time_of(it)), [None; 3]);
    }

    #[test]
    fn copied_or_unordered_timestamps_are_no_send_times() {
        for (messages, expected) in [
            ([(1, false), (2, true), (3, false)], true),
            ([(1, true), (2, true), (3, false)], false),
            ([(1, false), (5, false), (3, false)], false),
        ] {
            let mut timestamps = Timestamps::default();
            let mut newest = SimTime::ZERO;
            for (at, has_time_of_input) in messages {
                let message = SentMessage { identity: at, create_time: None, has_time_of_input };
                timestamps.add(&message, Some(second(at)), newest);
                newest = newest.max(second(at));
            }
            assert_eq!(timestamps.are_send_times(), expected);
        }
    }
}
