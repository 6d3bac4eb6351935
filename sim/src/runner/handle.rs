//! Progress and cancellation of a run, for use from another thread.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Shared between a run and the thread that waits for it. Reading it does not affect the run.
#[derive(Debug, Default)]
pub struct Handle {
    now: AtomicU64,
    trials: AtomicU64,
    stop_requested: AtomicBool,
}

impl Handle {
    /// Returns the run's current time, in seconds since its nodes were started.
    pub fn seconds(&self) -> f64 {
        self.now.load(Ordering::Relaxed) as f64 / 1e9
    }

    /// Requests that the run ends early, with a report of what has happened so far.
    pub fn stop(&self) {
        self.stop_requested.store(true, Ordering::Relaxed);
    }

    pub fn is_stopped(&self) -> bool {
        self.stop_requested.load(Ordering::Relaxed)
    }

    /// Counts a further run of the same seed, which looks for a cause or a remedy.
    pub fn begin_trial(&self) {
        self.trials.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the number of the current trial, or 0 during the run itself.
    pub fn trial(&self) -> u64 {
        self.trials.load(Ordering::Relaxed)
    }

    /// Publishes the run's current time. Returns whether a stop was requested.
    pub fn update(&self, nanos: u64) -> bool {
        self.now.store(nanos, Ordering::Relaxed);
        self.is_stopped()
    }
}
