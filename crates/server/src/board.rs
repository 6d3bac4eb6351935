//! Shared status of a cluster's nodes: each node updates its own entry, and other threads read or wait for
//! it.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::NodeFailure;

/// Lifecycle phase of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Not running.
    Down,
    /// Recovering, registering and catching up.
    Starting,
    /// Serving requests.
    Running,
    /// Running, but fenced by the controllers.
    Fenced,
    /// Shutting down gracefully.
    Stopping,
    /// Suspended, as by SIGSTOP.
    Paused,
    /// The node ended without being stopped or killed.
    Failed(NodeFailure),
}

impl Phase {
    /// Returns true if the node is no longer running.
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
        // No code under this lock can panic halfway through an update, so poisoning is ignored.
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

    /// Waits until the phases satisfy a condition or the timeout expires. Returns true if they satisfy it.
    pub(crate) fn wait(&self, longest: Duration, mut holds: impl FnMut(&[Phase]) -> bool) -> bool {
        let waited = self.changed.wait_timeout_while(self.lock(), longest, |phases| !holds(phases));
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }

    /// Like `wait`, but also returns once `interrupt` has been called.
    pub(crate) fn wait_unless_hurried(&self, longest: Duration, mut holds: impl FnMut(&[Phase]) -> bool) {
        self.wait(longest, |phases| self.hurried.load(Ordering::Relaxed) || holds(phases));
    }

    /// Ends all current and future interruptible waits.
    pub(crate) fn hurry(&self) {
        // Hold the lock so that no waiter can check the flag before the store and sleep after the
        // notification.
        let _phases = self.lock();
        self.hurried.store(true, Ordering::Relaxed);
        self.changed.notify_all();
    }
}
