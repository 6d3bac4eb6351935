//! A host's wall clock, with offset, drift and steps. The monotonic clock always shows the world's time.

use wire::sans_io::Now;

use crate::time::{SimTime, WALL_EPOCH_MS};

/// The wall clock of one host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Clock {
    /// Offset from the true time at `since`, in nanoseconds.
    offset: i64,
    /// Drift from `since` on, in parts per million.
    drift_ppm: i64,
    since: SimTime,
}

impl Clock {
    /// Reads the host's monotonic clock and wall clock.
    #[inline]
    pub fn now(&self, at: SimTime) -> Now {
        let elapsed_ms = match self.offset | self.drift_ppm {
            0 => (at.0 / 1_000_000) as i64,
            // Round down as a clock does, even before the world's epoch.
            _ => (at.0 as i64 + self.skew(at)).div_euclid(1_000_000),
        };
        let wall_ms = WALL_EPOCH_MS + elapsed_ms;
        Now { mono: at.mono(), wall_ms }
    }

    /// Returns how far the wall clock is ahead of the true time, in nanoseconds.
    #[inline(never)]
    pub fn skew(&self, at: SimTime) -> i64 {
        let drifted = i128::from(at.since(self.since).0) * i128::from(self.drift_ppm) / 1_000_000;
        self.offset + drifted as i64
    }

    /// Returns true if the wall clock has an offset or drifts.
    pub(crate) fn is_wrong(&self) -> bool {
        self.offset != 0 || self.drift_ppm != 0
    }

    /// Steps the wall clock by `nanos`.
    pub fn step(&mut self, at: SimTime, nanos: i64) {
        *self = Clock { offset: self.skew(at) + nanos, since: at, ..*self };
    }

    /// Sets the drift from `at` on, keeping the offset accumulated so far.
    pub(crate) fn drift(&mut self, at: SimTime, ppm: i64) {
        *self = Clock { offset: self.skew(at), since: at, drift_ppm: ppm };
    }

    /// Resets the wall clock to the true time.
    pub fn heal(&mut self) {
        *self = Clock::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_and_drift_move_the_wall_clock_only() {
        let second = |s: u64| SimTime(s * 1_000_000_000);
        let mut clock = Clock::default();
        assert_eq!(clock.now(second(2)).wall_ms, WALL_EPOCH_MS + 2_000);
        clock.drift(second(10), 200);
        assert_eq!(clock.now(second(20)).wall_ms, WALL_EPOCH_MS + 20_002);
        clock.step(second(20), -7_200_000_000_000);
        assert_eq!(clock.now(second(20)).wall_ms, WALL_EPOCH_MS + 20_002 - 7_200_000);
        assert_eq!(clock.now(second(30)).wall_ms, WALL_EPOCH_MS + 30_004 - 7_200_000);
        clock.drift(second(30), 0);
        assert_eq!(clock.now(second(40)).wall_ms, WALL_EPOCH_MS + 40_004 - 7_200_000);
        assert_eq!(clock.now(second(40)).mono.0, second(40).0);
        clock.heal();
        assert_eq!(clock.now(second(50)).wall_ms, WALL_EPOCH_MS + 50_000);
    }
}
