//! Orders messages against faults without storing a time for each message.
//!
//! A producer numbers its messages in the order in which it creates them. So the producers' counts at the time of a fault
//! say which messages existed then, and a fault cannot have affected any other.

use std::sync::Arc;

use world::SimTime;

use crate::history::Message;

/// The present time of a run, and the number of messages that each producer has created.
#[derive(Clone, Debug, Default)]
pub struct Clock {
    /// The time of the event that is being checked.
    pub now: SimTime,
    /// The time that reports call 0.0 s.
    pub origin: SimTime,
    created: Vec<u64>,
}

/// A past state of the [`Clock`].
#[derive(Clone, Debug)]
pub struct Moment {
    pub at: SimTime,
    created: Arc<[u64]>,
}

/// The time of an event. Unlike times, stamps also order simultaneous events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Stamp {
    order: u64,
    pub time: SimTime,
}

impl Stamp {
    /// Returns the stamp of the following event.
    pub fn next(self, time: SimTime) -> Stamp {
        Stamp { order: self.order + 1, time }
    }

    pub fn millis(self) -> u64 {
        self.time.0 / 1_000_000
    }
}

impl Clock {
    /// Records that a producer has created all messages with numbers below `end`.
    #[inline]
    pub fn created(&mut self, producer: u32, end: u64) {
        let index = producer as usize;
        if index >= self.created.len() {
            self.created.resize(index + 1, 0);
        }
        self.created[index] = end;
    }

    /// Returns the present state.
    pub(crate) fn moment(&self) -> Moment {
        Moment { at: self.now, created: self.created.as_slice().into() }
    }

    /// Formats a time as reports do: `5.000 s`.
    pub fn format(&self, at: SimTime) -> String {
        format!("{:.3} s", (at.0 as f64 - self.origin.0 as f64) / 1e9)
    }
}

impl Moment {
    /// Returns whether the message had been created by then.
    pub fn follows(&self, message: Message) -> bool {
        self.created.get(message.client as usize).is_some_and(|end| u64::from(message.number) < *end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_follows_only_messages_that_existed() {
        let mut clock = Clock::default();
        clock.created(1, 10);
        let moment = clock.moment();
        clock.created(1, 20);
        let follows = |client, number| moment.follows(Message { client, number });
        assert_eq!(
            [follows(1, 9), follows(1, 10), follows(0, 0), follows(2, 0)],
            [true, false, false, false]
        );
    }
}
