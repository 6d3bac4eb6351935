//! Virtual time in nanoseconds since the start of the world, and ranges from which durations are drawn.

use std::fmt;
use std::ops::{Add, Sub};
use wire::sans_io::{Instant, Nanos};

/// An instant, in nanoseconds since the start of the world. Every host's monotonic clock shows this time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct SimTime(pub u64);

/// Wall clock time of an unskewed host at [`SimTime::ZERO`]: 2026-01-01T00:00:00Z, in milliseconds since
/// 1970.
pub const WALL_EPOCH_MS: i64 = 1_767_225_600_000;

impl SimTime {
    /// The start of the world.
    pub const ZERO: SimTime = SimTime(0);
    /// An instant later than all others.
    pub const END: SimTime = SimTime(u64::MAX);

    /// Returns the time since `earlier`, or zero if `earlier` is later.
    pub const fn since(self, earlier: SimTime) -> Nanos {
        Nanos(self.0.saturating_sub(earlier.0))
    }

    /// Converts to an instant of a host's monotonic clock.
    pub const fn mono(self) -> Instant {
        Instant(self.0)
    }
}

impl Add<Nanos> for SimTime {
    type Output = SimTime;
    fn add(self, span: Nanos) -> SimTime {
        SimTime(self.0.saturating_add(span.0))
    }
}

impl Sub<SimTime> for SimTime {
    type Output = Nanos;
    fn sub(self, earlier: SimTime) -> Nanos {
        self.since(earlier)
    }
}

/// Formats as seconds with millisecond precision: `12.345s`.
impl fmt::Display for SimTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:03}s", self.0 / 1_000_000_000, self.0 / 1_000_000 % 1_000)
    }
}

/// A span of virtual time in nanoseconds, which prints as scenario files write it: `250ms`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Duration(pub u64);

impl Duration {
    pub const fn from_millis(millis: u64) -> Duration {
        Duration(millis * 1_000_000)
    }

    pub const fn from_secs(seconds: u64) -> Duration {
        Duration::from_millis(seconds * 1_000)
    }

    pub fn as_secs_f64(self) -> f64 {
        self.0 as f64 / 1e9
    }
}

impl fmt::Display for Duration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ns = self.0;
        match ns {
            0 => write!(f, "0s"),
            _ if ns.is_multiple_of(86_400_000_000_000) => write!(f, "{}d", ns / 86_400_000_000_000),
            _ if ns.is_multiple_of(3_600_000_000_000) => write!(f, "{}h", ns / 3_600_000_000_000),
            _ if ns.is_multiple_of(60_000_000_000) => write!(f, "{}m", ns / 60_000_000_000),
            _ if ns.is_multiple_of(1_000_000_000) => write!(f, "{}s", ns / 1_000_000_000),
            _ if ns.is_multiple_of(1_000_000) => write!(f, "{}ms", ns / 1_000_000),
            1_000_000_000.. => write!(f, "{:.3}s", ns as f64 / 1e9),
            1_000_000.. => write!(f, "{:.3}ms", ns as f64 / 1e6),
            _ => write!(f, "{}us", ns as f64 / 1e3),
        }
    }
}

/// An inclusive range of durations to sample uniformly, such as `"200us..600us"`.
///
/// The `Debug` output of this type enters the digest through `World::set_link`, so renaming it or its fields
/// changes digests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Between {
    pub low: Nanos,
    /// Must not be less than `low`.
    pub high: Nanos,
}

impl Between {
    /// Creates the range from `low` to `high` microseconds.
    pub const fn micros(low: u64, high: u64) -> Between {
        assert!(low <= high);
        Between { low: Nanos::from_micros(low), high: Nanos::from_micros(high) }
    }

    /// Creates a range that contains only `span`.
    pub const fn exactly(span: Nanos) -> Between {
        Between { low: span, high: span }
    }

    /// Returns the middle of the range.
    pub const fn mean(self) -> Nanos {
        Nanos(self.low.0.midpoint(self.high.0))
    }
}
