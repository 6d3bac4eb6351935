//! Measures the cost and benefit of durability settings by running one scenario with every combination over
//! many seeds.
//!
//! [`cells`] enumerates the combinations, [`measure`] extracts the figures of one run, and [`estimate`] computes
//! confidence intervals. The runs and their verdicts are those of a
//! [sweep](crate::sweep), with one case for each combination.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

pub mod cells;
pub mod estimate;
pub mod measure;

use cells::Settings;
use estimate::{Estimate, median, proportion};
use measure::Measurement;

/// The results of all runs with one combination of settings.
#[derive(Clone, Debug)]
pub struct Cell {
    pub settings: Settings,
    pub runs: Vec<Measurement>,
    /// Number of runs that did not finish, and the seed of the first. These runs are excluded from all
    /// figures.
    pub unfinished: Option<(u64, u64)>,
}

impl Cell {
    pub fn new(settings: Settings) -> Cell {
        Cell { settings, runs: Vec::new(), unfinished: None }
    }

    /// Adds a run; `None` is a run that did not finish.
    pub fn add(&mut self, seed: u64, run: Option<Measurement>) {
        match run {
            Some(run) => self.runs.push(run),
            None => self.unfinished = Some(self.unfinished.map_or((1, seed), |(n, first)| (n + 1, first))),
        }
    }

    /// The share of acknowledged messages that were lost.
    pub fn lost(&self) -> Option<Estimate> {
        proportion(self.runs.iter().map(|run| (run.lost as f64, run.acked as f64)))
    }

    /// The share of runs that lost at least one message.
    pub fn losing_runs(&self) -> Option<Estimate> {
        proportion(self.runs.iter().map(|run| (f64::from(u8::from(run.lost > 0)), 1.0)))
    }

    /// The share of time in which nothing was acknowledged.
    pub fn unwritable(&self) -> Option<Estimate> {
        proportion(self.runs.iter().map(|run| (run.unwritable_seconds, run.seconds)))
    }

    /// The median over all runs of the p99 latency, in milliseconds.
    pub fn p99_ms(&self) -> Option<Estimate> {
        median(self.runs.iter().filter_map(|run| run.p99_ms).collect())
    }

    /// Returns the run with the lowest seed that lost a message.
    pub fn example(&self) -> Option<&Measurement> {
        self.runs.iter().filter(|run| run.lost > 0).min_by_key(|run| run.seed)
    }
}
