//! How far a sweep got, and the check that no run is missing.

use account::{Check, Verdict};

use super::pool::StopReason;
use super::totals::SweepTotals;

/// The name of the check that no run is missing.
pub(crate) const ALL_RUNS: &str = "all runs were made";

/// The information about a sweep besides its totals.
#[derive(Clone, Copy, Debug)]
pub struct SweepInfo {
    /// The number of planned runs.
    pub planned: u64,
    pub ended: StopReason,
    /// True if the sweep searches for a failing run, and so need not execute all runs.
    pub search: bool,
    /// Elapsed wall-clock time.
    pub wall_seconds: f64,
}

impl SweepInfo {
    /// Returns true if the totals have every run of every shard. Otherwise a missing run may reach a `sometimes`.
    pub fn is_whole(&self, totals: &SweepTotals) -> bool {
        !totals.is_shard && totals.runs >= self.planned
    }

    /// Returns the check that all runs were made, unless it holds. `progress` says how far the command got.
    pub fn unfinished(&self, made: u64, progress: &str) -> Option<Check> {
        // A search has no last run that it must reach.
        let is_enough = self.search && self.ended == StopReason::OutOfTime && made > 0;
        let verdict = match self.ended {
            StopReason::Interrupted => Verdict::Interrupted,
            _ if made < self.planned && !is_enough => Verdict::Undecided,
            _ => return None,
        };

        let reason = self.stop_reason().unwrap_or("the others are in none of the files");
        Some(Check::unfinished(ALL_RUNS, verdict, format!("{progress}: {reason}")))
    }

    /// Describes why the sweep ended before its last run.
    pub fn stop_reason(&self) -> Option<&'static str> {
        match self.ended {
            StopReason::Done => None,
            StopReason::Stopped if self.search => Some("stopped at the first failure (--until-violation)"),
            StopReason::Stopped => Some("stopped at the first failure"),
            StopReason::OutOfTime => Some("stopped early: the time budget (--budget) ran out"),
            StopReason::Interrupted => Some("interrupted"),
            StopReason::OutputClosed => Some("the output was closed"),
        }
    }
}
