//! The clocks of this machine, as nodes and clients are told the time.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use wire::drive::{Instant, Now};

/// A monotonic clock that begins with its making, and the wall clock. All nodes of one process share one, so that time
/// goes on while a node is down.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    began: std::time::Instant,
}

impl Default for Clock {
    fn default() -> Clock {
        Clock { began: std::time::Instant::now() }
    }
}

impl Clock {
    /// Both clocks.
    pub fn now(&self) -> Now {
        // A wall clock that stands before 1970 is told as 0: records have no earlier time.
        let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Now { mono: self.mono(), wall_ms: i64::try_from(wall.as_millis()).unwrap_or(i64::MAX) }
    }

    /// The monotonic clock alone.
    pub fn mono(&self) -> Instant {
        Instant(u64::try_from(self.began.elapsed().as_nanos()).unwrap_or(u64::MAX))
    }

    /// How long it is until then; nothing if that is past.
    pub fn until(&self, at: Instant) -> Duration {
        Duration::from_nanos(at.since(self.mono()).0)
    }
}
