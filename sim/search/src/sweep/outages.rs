//! The distribution of the longest outage over the runs of a sweep, in constant memory.

use std::collections::BTreeMap;

use serde::Serialize;

/// The number of runs for each length of the longest outage, and the worst run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OutageDistribution {
    /// By milliseconds, rounded to three significant digits.
    runs: BTreeMap<u64, u64>,
    /// Milliseconds and seed. Of equal runs, the lowest seed counts.
    worst: Option<(u64, u64)>,
}

/// The summary of a distribution, in seconds. A run without an outage counts as 0.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct OutageQuantiles {
    pub runs_with_outage: u64,
    pub min: f64,
    pub p50: f64,
    pub p90: f64,
    pub p99: f64,
    pub max: f64,
    pub max_seed: u64,
}

impl OutageDistribution {
    /// Adds a run. An outage of no length, such as one refused message, counts as a millisecond.
    pub fn add(&mut self, seed: u64, longest_seconds: Option<f64>) {
        let ms = longest_seconds.map_or(0, |seconds| ((seconds * 1e3).round() as u64).max(1));
        let unit = 10_u64.pow(ms.max(1).ilog10().saturating_sub(2));
        *self.runs.entry(ms.saturating_add(unit / 2) / unit * unit).or_default() += 1;
        if self.worst.is_none_or(|(longest, first)| (ms, first) > (longest, seed)) {
            self.worst = Some((ms, seed));
        }
    }

    /// Returns `None` if no run had an outage.
    pub fn quantiles(&self) -> Option<OutageQuantiles> {
        let (max, max_seed) = self.worst.filter(|(ms, _)| *ms > 0)?;
        let all: u64 = self.runs.values().sum();
        let at_percent = |percent: u64| {
            let (rank, mut seen) = ((all * percent).div_ceil(100).max(1), 0);
            let found = self.runs.iter().find(|(_, runs)| {
                seen += **runs;
                seen >= rank
            });
            found.map_or(max, |(ms, _)| max.min(*ms)) as f64 / 1e3
        };
        Some(OutageQuantiles {
            runs_with_outage: all - self.runs.get(&0).unwrap_or(&0),
            min: at_percent(0),
            p50: at_percent(50),
            p90: at_percent(90),
            p99: at_percent(99),
            max: max as f64 / 1e3,
            max_seed,
        })
    }
}
