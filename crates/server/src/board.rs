//! Where the nodes of a cluster stand: each writes it down for itself, others read it and wait for it.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::NodeFailure;

/// Where a node stands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Phase {
    /// It does not run.
    Down,
    /// It recovers, registers, catches up.
    Starting,
    /// It serves.
    Running,
    /// It runs, but the controllers take it for dead.
    Fenced,
    /// It leaves in an orderly way.
    Stopping,
    /// It stands still.
    Paused,
    /// The node ended without being stopped or killed.
    Failed(NodeFailure),
}

impl Phase {
    /// Whether nothing of it runs.
    pub fn has_ended(&self) -> bool {
        matches!(self, Phase::Down | Phase::Failed(_))
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Phase::Down => "down",
            Phase::Starting => "starting",
            Phase::Running => "running",
            Phase::Fenced => "fenced",
            Phase::Stopping => "stopping",
            Phase::Paused => "paused",
            Phase::Failed(why) => return write!(f, "failed: {why}"),
        })
    }
}

/// The phases of all nodes.
#[derive(Debug)]
pub(crate) struct Board {
    phases: Mutex<Vec<Phase>>,
    changed: Condvar,
    hurried: AtomicBool,
}

impl Board {
    pub(crate) fn new(nodes: usize) -> Board {
        let phases = Mutex::new(vec![Phase::Down; nodes]);
        Board { phases, changed: Condvar::new(), hurried: AtomicBool::new(false) }
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Phase>> {
        // Nothing can panic in between that leaves it half written.
        self.phases.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set(&self, at: usize, phase: Phase) {
        let mut phases = self.lock();
        if phases[at] != phase {
            phases[at] = phase;
            self.changed.notify_all();
        }
    }

    pub(crate) fn get(&self, at: usize) -> Phase {
        self.lock()[at].clone()
    }

    /// Waits until something holds for the phases, or for so long. Whether it holds.
    pub(crate) fn wait(&self, longest: Duration, mut holds: impl FnMut(&[Phase]) -> bool) -> bool {
        let waited = self.changed.wait_timeout_while(self.lock(), longest, |phases| !holds(phases));
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }

    /// The same for what somebody may be tired of waiting for.
    pub(crate) fn wait_unless_hurried(&self, longest: Duration, mut holds: impl FnMut(&[Phase]) -> bool) {
        self.wait(longest, |phases| self.hurried.load(Ordering::Relaxed) || holds(phases));
    }

    /// Ends those waits, from now on.
    pub(crate) fn hurry(&self) {
        // Under the lock, so that nobody looks before it and sleeps after it.
        let _phases = self.lock();
        self.hurried.store(true, Ordering::Relaxed);
        self.changed.notify_all();
    }
}
