//! The planner's input and output: the trace of an earlier run, and the plan of the next.

use std::ops::Range;

use programs::CensusEntry;

use crate::faults::episode::Episode;
use crate::setup::setting::Setting;

/// The plan of a run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Trial {
    pub episodes: Vec<Episode>,
    pub setting: Setting,
}

/// The faults of an episode that fired, and its time range.
#[derive(Clone, Debug)]
pub struct EpisodeOutcome {
    /// For each fault, false if the call at which it aims did not come.
    pub fired: Vec<bool>,
    /// The time from its first fault until the program worked again.
    pub seconds: Range<f64>,
    /// The time at which its last step ended.
    pub faults_end: f64,
    /// False if it has waited in vain for the program to work before its first fault.
    pub found_working: bool,
    /// True if its kill was deferred, and the program has committed past the held result.
    pub needs_kill: bool,
}

/// The activity of a program in a run that has passed. The requests after a failure are its symptoms, and teach nothing.
#[derive(Clone, Debug, Default)]
pub struct RunTrace {
    pub trial: Trial,
    /// One for each episode.
    pub outcomes: Vec<EpisodeOutcome>,
    /// The calls of the program, and of the commands that work for it.
    pub calls: Vec<CensusEntry>,
    /// In a run without faults, the time from when the program has input until the last step.
    pub work: Range<f64>,
    /// The names of its warnings.
    pub warnings: Vec<String>,
    /// The signatures of its crashes.
    pub crashes: Vec<String>,
}
