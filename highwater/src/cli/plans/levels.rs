//! Runs the plans of a sweep on its pool, the shortest first. A level is all plans with one number of faults.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, RangeInclusive};

use account::Verdict;
use account::plain::{counted, thousands};
use indicatif::{ProgressBar, ProgressStyle};
use search::plans::{Batch, PlanSearch, SearchError};
use search::survival::answers::{Survival, TriedPlan};
use search::survival::lines::{LevelEnd, PLAN_KEY};
use search::sweep::pool::{self, PoolError, StopReason};
use search::sweep::totals::SweepTotals;
use serde_json::{Map, Value, json};
use sim::runner;

use super::Search;
use super::searches::{CaseError, Searches};
use crate::cli::out;
use crate::cli::sweep::{RunWriter, progress_bar};
use crate::cli::ticker::Ticker;

/// Why a sweep ends before its last plan.
pub enum EarlyEnd {
    Stop(StopReason),
    Search(CaseError),
    /// An output or a thread has failed.
    System(String),
}

/// A sweep of plans in progress.
pub struct LevelRunner<'a> {
    pub search: &'a Search<'a>,
    /// Those of the request, or those of its earlier version.
    pub searches: &'a Searches<'a>,
    /// Says which, to follow "plans".
    pub version: &'a str,
    /// Returns true if the answers for a case should end the sweep.
    pub has_finding: &'a dyn Fn(&Survival, usize) -> bool,
    pub lines: Option<RunWriter>,
    pub totals: &'a mut SweepTotals,
    pub survival: &'a mut Survival,
}

impl LevelRunner<'_> {
    /// Runs the plans. A search that ends early keeps its lines too.
    pub fn run(mut self) -> Result<(), EarlyEnd> {
        let ended = self.run_levels();
        if let Some(lines) = self.lines.as_mut().filter(|_| ended.is_ok() || self.totals.runs > 0) {
            lines.finish().map_err(EarlyEnd::System)?;
        }
        ended
    }

    /// Finishes each level in all cases and seeds before it begins the next.
    fn run_levels(&mut self) -> Result<(), EarlyEnd> {
        let sweep = self.searches.sweep;
        let request = self.search.request;
        let max_faults = self.survival.max_faults;
        // Estimating a deep level takes runs, which a search that may end before that level cannot spare.
        let is_cheap = self.searches.of_first_seed.iter().all(|search| search.can_clone());
        let announces_all = is_cheap && request.seeds.budget.is_none() && !request.stops_at_finding;

        let mut numbers: BTreeMap<(u64, usize), u64> = BTreeMap::new();
        for faults in 0..=max_faults {
            match faults {
                1 if announces_all => self.announce(1..=max_faults)?,
                1.. if !announces_all => self.announce(faults..=faults)?,
                _ => {}
            }

            let earlier_plans = self.totals.runs;
            for seed in (0..sweep.seeds.count()).map(|position| sweep.seeds.at(position)) {
                for case in 0..sweep.cases.len() {
                    self.run_level(faults, (seed, case), numbers.entry((seed, case)).or_default())?;
                }
            }

            self.survival.complete_faults = Some(faults);
            if let Some(lines) = &mut self.lines {
                let end = LevelEnd::new(sweep, faults, self.totals.runs - earlier_plans);
                lines.write_line(&json!(end)).map_err(EarlyEnd::System)?;
            }
        }
        Ok(())
    }

    /// `number` counts the plans of this seed and case.
    fn run_level(
        &mut self,
        faults: u32,
        (seed, case): (u64, usize),
        number: &mut u64,
    ) -> Result<(), EarlyEnd> {
        let should_stop = self.should_stop()?;
        let search = self.searches.of(seed, case).map_err(|error| self.failure(seed, case, &error))?;
        let level = search.level(faults, self.searches.sweep.shard, &should_stop);
        let level = level.map_err(|error| self.failure(seed, case, &error))?;

        let batches = level.batches();
        let (bar, _ticker) = self.progress(faults, batches);
        let run_batch = move |position| level.run(position, &should_stop).map(|batch| (position, batch));
        let mut next = 0;
        let mut added = Ok(());
        let ended =
            pool::run(batches, run_batch, self.search.jobs, self.remaining_budget()?, |(position, batch)| {
                // A pool that stops also delivers what has finished after a gap. Those plans would get wrong numbers.
                if added.is_ok() && position == next {
                    next += 1;
                    bar.inc(1);
                    added = self.add(faults, batch, &search, number);
                }
                if added.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            });
        bar.finish_and_clear();

        added?;
        match ended {
            Ok(_) if next == batches => Ok(()),
            Ok(reason) => Err(EarlyEnd::Stop(reason)),
            Err(PoolError::Run(error)) => Err(self.failure(seed, case, &error)),
            Err(error) => Err(EarlyEnd::System(error.to_string())),
        }
    }

    fn failure(&self, seed: u64, case: usize, error: &SearchError) -> EarlyEnd {
        match error {
            SearchError::Stopped if pool::interrupted() => EarlyEnd::Stop(StopReason::Interrupted),
            SearchError::Stopped => EarlyEnd::Stop(StopReason::OutOfTime),
            error => EarlyEnd::Search(self.searches.error(seed, case, error)),
        }
    }

    /// Returns the seconds that are left, if there is a budget. Fails once they are spent, and after ^C.
    fn remaining_budget(&self) -> Result<Option<f64>, EarlyEnd> {
        match self.search.request.seeds.budget.map(|budget| budget - (self.search.elapsed)()) {
            _ if pool::interrupted() => Err(EarlyEnd::Stop(StopReason::Interrupted)),
            Some(seconds) if seconds <= 0.0 => Err(EarlyEnd::Stop(StopReason::OutOfTime)),
            remaining => Ok(remaining),
        }
    }

    /// A batch of three faults can take minutes, so it has to look at the time itself.
    fn should_stop(&self) -> Result<impl Fn() -> bool + Send + Sync + use<>, EarlyEnd> {
        let budget = self.remaining_budget()?;
        let elapsed = runner::stopwatch();
        Ok(move || pool::interrupted() || budget.is_some_and(|seconds| elapsed() >= seconds))
    }

    /// Prints about how many plans these levels have in this shard. The first seed stands for all.
    fn announce(&self, levels: RangeInclusive<u32>) -> Result<(), EarlyEnd> {
        if self.search.request.reports.verbosity.quiet {
            return Ok(());
        }
        let sweep = self.searches.sweep;
        let should_stop = self.should_stop()?;

        let mut sizes = Vec::new();
        for faults in levels {
            let mut plans = 0.0;
            for search in &self.searches.of_first_seed {
                let level = search.level(faults, sweep.shard, &should_stop);
                plans += level.map_err(|error| self.failure(search.seed, search.case, &error))?.estimate();
            }
            let plans = two_digits(plans * sweep.seeds.count() as f64 / sweep.shard.1 as f64);
            sizes.push(format!("{} with {}", thousands(plans), counted(faults.into(), "fault")));
        }
        out::eprintln(&format!("plans{} to try: about {}", self.version, sizes.join(", ")));
        Ok(())
    }

    /// Returns the bar of a level, and what prints it into a log. It counts batches, which mean nothing to a user.
    fn progress(&self, faults: u32, batches: u64) -> (ProgressBar, Option<Ticker>) {
        let reports = self.search.request.reports;
        let name = format!("plans{} with {}", self.version, counted(faults.into(), "fault"));
        let bar = progress_bar(reports.json || reports.verbosity.quiet || faults == 0, batches);
        let style = ProgressStyle::with_template("{msg} {wide_bar} {percent}% {eta}");
        bar.set_style(style.expect("the progress template is valid"));
        bar.set_message(name.clone());

        let describe = move |done, _| format!("{} % of the {name} done", 100 * done / batches.max(1));
        let ticker =
            (bar.is_hidden() && !reports.verbosity.quiet).then(|| Ticker::start(bar.clone(), describe));
        (bar, ticker)
    }

    fn add(
        &mut self,
        level: u32,
        batch: Batch,
        search: &PlanSearch,
        number: &mut u64,
    ) -> Result<(), EarlyEnd> {
        let sweep = self.searches.sweep;
        for (index_in_batch, result) in (0..).zip(batch.results) {
            if result.summary.verdict == Verdict::Interrupted {
                return Err(EarlyEnd::Stop(StopReason::Interrupted));
            }
            let tried = TriedPlan::new(result, *number, (level, batch.number, index_in_batch));
            *number += 1;
            self.totals.add(sweep, &tried.summary);

            if let Some(lines) = self.lines.as_mut().filter(|_| self.search.request.jsonl.is_some()) {
                // The usual command would run the scenario without this plan.
                let keys = [("reproduce".to_owned(), Value::Null), (PLAN_KEY.to_owned(), json!(tried.entry))];
                lines.write(sweep, &tried.summary, Map::from_iter(keys)).map_err(EarlyEnd::System)?;
            }
            let known_harms = self.survival.cases[search.case].harms.len();
            self.survival.add(tried, search);

            if out::closed() {
                return Err(EarlyEnd::Stop(StopReason::OutputClosed));
            }
            let has_new_harm = self.survival.cases[search.case].harms.len() > known_harms;
            if has_new_harm && (self.has_finding)(self.survival, search.case) {
                return Err(EarlyEnd::Stop(StopReason::Stopped));
            }
        }
        Ok(())
    }
}

/// Rounds an estimate, so that it does not look like a count.
fn two_digits(number: f64) -> u64 {
    let number = number.ceil() as u64;
    let unit = 10_u64.pow(number.max(10).ilog10() - 1);
    number.div_ceil(unit).saturating_mul(unit)
}
