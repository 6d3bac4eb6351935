//! Follows a call in which a client's application waits, such as `commitSync` or `commitTransaction`.
//!
//! If the call times out, the process ends, and its state with it. So what it waits for is looked up while the call lasts.

use account::OutageKind;
use client::Process;
use world::{ProcId, SimTime};

use super::interval::{Interval, Pace};
use crate::wait::{Chain, Inspector};

#[derive(Clone, Default)]
pub(super) struct BlockingCall {
    /// The first sample that found the application waiting since its last commit.
    since: Option<SimTime>,
    /// Set from the second of these samples on.
    wait: Option<Box<Interval>>,
}

impl BlockingCall {
    /// Returns true if the application has been waiting since the previous sample.
    pub(crate) fn is_overdue(&mut self, process: Option<&Process>, now: SimTime) -> bool {
        let is_waiting = match process {
            Some(Process::Transactional(process)) => process.blocking_call().is_some(),
            Some(Process::Consumer(process)) => process.consumer().is_committing(),
            _ => false,
        };
        if !is_waiting {
            self.end();
        }
        is_waiting && *self.since.get_or_insert(now) < now
    }

    pub fn end(&mut self) {
        if self.since.take().is_some() {
            self.wait = None;
        }
    }

    pub fn sample(&mut self, inspector: &Inspector<'_>, proc: ProcId, pace: Pace) {
        let Some(since) = self.since else { return };
        let wait = self.wait.get_or_insert_with(|| Box::new(Interval::new(OutageKind::Stalled, since)));
        if wait.needs_cause(inspector.now, pace) {
            wait.add_cause(inspector.now, inspector.not_polling(proc, since).unwrap_or_else(Chain::unknown));
        }
    }

    /// Returns what the call has waited for longest.
    pub fn cause(&self) -> Option<&Chain> {
        self.wait.as_ref()?.main_cause()
    }
}
