//! What settings of durability cost and save, measured: the same scenario with every combination of them, over many seeds.
//!
//! [`cells`] says which combinations there are, [`measure`] what is taken from one run, [`estimate`] how sure the figures
//! are, and [`show`] prints them. Runs are made by [`sim::sweep::pool`], so the result depends on the seeds alone.

pub mod cells;
pub mod estimate;
pub mod measure;
pub mod show;

use cells::Settings;
use estimate::{Estimate, median, share};
use measure::Measured;

/// What all runs of a cell gave.
#[derive(Clone, Debug)]
pub struct Cell {
    /// Its settings.
    pub settings: Settings,
    /// The runs that were measured.
    pub runs: Vec<Measured>,
    /// Runs that came to no end, with the first seed: they are in no figure.
    pub unfinished: Option<(u64, u64)>,
}

impl Cell {
    /// One without runs.
    pub fn new(settings: Settings) -> Cell {
        Cell { settings, runs: Vec::new(), unfinished: None }
    }

    /// Adds a run.
    pub fn add(&mut self, seed: u64, run: Option<Measured>) {
        match run {
            Some(run) => self.runs.push(run),
            None => self.unfinished = Some(self.unfinished.map_or((1, seed), |(n, first)| (n + 1, first))),
        }
    }

    /// The share of acknowledged messages that were lost.
    pub fn lost(&self) -> Option<Estimate> {
        share(self.runs.iter().map(|run| (run.lost as f64, run.acked as f64)))
    }

    /// The share of runs that lost at least one.
    pub fn losing_runs(&self) -> Option<Estimate> {
        share(self.runs.iter().map(|run| (f64::from(u8::from(run.lost > 0)), 1.0)))
    }

    /// The share of time in which nothing was acknowledged.
    pub fn unwritable(&self) -> Option<Estimate> {
        share(self.runs.iter().map(|run| (run.unwritable, run.seconds)))
    }

    /// The 99th percentile of the latency in the median run, in milliseconds.
    pub fn p99_ms(&self) -> Option<Estimate> {
        median(self.runs.iter().filter_map(|run| run.p99_ms).collect())
    }

    /// The run with the lowest seed that shows a loss.
    pub fn example(&self) -> Option<&Measured> {
        self.runs.iter().filter(|run| run.lost > 0).min_by_key(|run| run.seed)
    }
}
