//! The intervals between a program's requests to each API. They set the timeouts of faults.

use std::collections::BTreeMap;
use std::ops::Range;

use programs::CensusEntry;
use world::intercept::Api;

/// The longest interval for which a fault waits, in seconds. Intervals of up to five minutes are common.
pub const MAX_INTERVAL: f64 = 330.0;

/// The longest interval of each API in the runs without faults, in seconds.
#[derive(Clone, Debug, Default)]
pub struct Rhythm(BTreeMap<Api, f64>);

impl Rhythm {
    /// `work` is the time in which the program had input.
    pub fn learn<'a>(&mut self, census: impl Iterator<Item = &'a CensusEntry>, work: Range<f64>) {
        for calls in census {
            let during_work = calls.seconds.iter().copied().filter(|at| work.contains(at));
            let times: Vec<f64> = [work.start].into_iter().chain(during_work).collect();
            if let Some(longest) = times.windows(2).map(|pair| pair[1] - pair[0]).reduce(f64::max) {
                let known = self.0.entry(calls.api).or_default();
                *known = known.max(longest);
            }
        }
    }

    /// Returns true if the program calls one of these APIs while it works.
    pub fn has_any(&self, apis: &[Api]) -> bool {
        apis.iter().any(|api| self.0.contains_key(api))
    }

    /// Returns the longest wait for the next call of one of these APIs. `slowdown` is the factor by which the input is
    /// slower than it was, which stretches the interval of a program that works in batches of a fixed size.
    pub fn wait(&self, apis: &[Api], slowdown: f64) -> f64 {
        let interval = apis.iter().filter_map(|api| self.0.get(api)).copied().reduce(f64::min);
        interval.map_or(0.0, |interval| (interval * slowdown.max(1.0)).min(MAX_INTERVAL) * 1.25 + 5.0)
    }
}
