//! Runs one scenario with many seeds.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use rayon::prelude::*;
use search::sweep::invariants::InvariantTotals;
use search::sweep::summary::RunSummary;

use crate::prepared::Prepared;
use crate::{Error, ErrorKind, Report};

/// Maximum number of failed seeds that [`Sweep::assert_passed`] lists.
const MAX_LISTED_SEEDS: usize = 10;

/// The result of [`Scenario::sweep`](crate::Scenario::sweep). It does not depend on the number of cores.
#[derive(Clone, Debug)]
#[must_use = "a sweep does not fail a test by itself: call `assert_passed`"]
pub struct Sweep {
    runs: u64,
    failed_seeds: Vec<u64>,
    first_failure: Option<Report>,
    unreached_invariants: Vec<String>,
    faults_without_effect: Vec<String>,
}

impl Sweep {
    pub(crate) fn run(scenario: &Arc<Prepared>, seeds: RangeInclusive<u64>) -> Result<Sweep, Error> {
        let runs = (seeds.end() - seeds.start()).saturating_add(1);
        // The sweep of the command line would install a handler for Ctrl-C in the host process.
        let threads = search::sweep::pool::threads(0).map_err(|error| {
            Error::new(ErrorKind::Internal, format!("error: cannot start the threads of a sweep: {error}"))
        })?;
        // Seeds above an error are skipped: a function that blocks costs each of them seconds and a thread.
        let lowest_error = AtomicU64::new(u64::MAX);
        let invariants = Mutex::new(InvariantTotals::default());
        let has_had_effect = Mutex::new(BTreeMap::<String, bool>::new());
        let failure = |seed| {
            if seed > lowest_error.load(Ordering::Relaxed) {
                return None;
            }
            let report = match scenario.unexplained_report(seed) {
                Ok(report) => report,
                Err(error) => {
                    lowest_error.fetch_min(seed, Ordering::Relaxed);
                    return Some(Err(error));
                }
            };

            let summary = RunSummary::from_report(0, &report);
            invariants.lock().expect("adding a run does not panic").add(&summary);
            for fault in &report.scope.fault_steps {
                let name = format!("{} in step {}", fault.verb, fault.step);
                *has_had_effect.lock().expect("adding a run does not panic").entry(name).or_default() |=
                    fault.applied;
            }
            (report.verdict != account::Verdict::Pass).then_some(Ok(seed))
        };
        let failures: Vec<Result<u64, Error>> =
            threads.install(|| seeds.into_par_iter().filter_map(failure).collect());
        // Collected in two steps, so that the error is always that of the lowest seed.
        let failed_seeds = failures.into_iter().collect::<Result<Vec<u64>, Error>>()?;
        let first_failure = failed_seeds.first().map(|seed| scenario.report(*seed)).transpose()?;

        let invariants = invariants.into_inner().expect("adding a run does not panic");
        let unreached_invariants = invariants.unreached().map(|tally| tally.name.clone()).collect();
        let faults = has_had_effect.into_inner().expect("adding a run does not panic").into_iter();
        let faults_without_effect = faults.filter(|(_, applied)| !applied).map(|(name, _)| name).collect();
        Ok(Sweep { runs, failed_seeds, first_failure, unreached_invariants, faults_without_effect })
    }

    /// Returns the number of runs.
    pub fn runs(&self) -> u64 {
        self.runs
    }

    /// Returns true if every run passed, and some run has reached each `sometimes` invariant and applied each fault.
    pub fn passed(&self) -> bool {
        self.failed_seeds.is_empty()
            && self.unreached_invariants.is_empty()
            && self.faults_without_effect.is_empty()
    }

    /// Returns the faults that took effect in no run, such as `cut in step 2`.
    pub fn faults_without_effect(&self) -> &[String] {
        &self.faults_without_effect
    }

    /// Returns the names of the `sometimes` invariants that no run has reached.
    pub fn unreached_invariants(&self) -> &[String] {
        &self.unreached_invariants
    }

    /// Returns the seeds whose runs did not pass, in ascending order.
    pub fn failed_seeds(&self) -> &[u64] {
        &self.failed_seeds
    }

    /// Returns the report of the lowest failed seed.
    pub fn first_failure(&self) -> Option<&Report> {
        self.first_failure.as_ref()
    }

    /// Panics unless the sweep passed. The message lists the failed seeds and shows the first as
    /// [`Report::assert_passed`] does.
    #[track_caller]
    pub fn assert_passed(&self) {
        let Some(report) = &self.first_failure else {
            let unreached = &self.unreached_invariants;
            assert!(unreached.is_empty(), "none of {} runs reached the invariants {unreached:?}", self.runs);
            let idle = &self.faults_without_effect;
            assert!(idle.is_empty(), "the faults {idle:?} had no effect in any of {} runs", self.runs);
            return;
        };

        let failed = self.failed_seeds.len();
        let seeds: Vec<String> =
            self.failed_seeds.iter().take(MAX_LISTED_SEEDS).map(u64::to_string).collect();
        let more = if failed > MAX_LISTED_SEEDS { ", ..." } else { "" };
        let report = report.failure_text();
        panic!("{failed} of {} runs did not pass (seeds {}{more})\n\n{report}", self.runs, seeds.join(", "));
    }
}
