//! Makes sure that the verdict of a run with faults rests only on inputs that were also run without faults.

use reports::Verdict;

use super::{INPUT_AFTER_FAULT, Reference, steady_counts};
use crate::faults::FaultKind;
use crate::runs::{Executor, Run, Stop};
use crate::setup::model::Model;

impl Reference {
    /// Grows the reference at once for several runs that are about to be confirmed.
    pub fn prepare_for(&mut self, executor: &Executor, runs: &[Run]) -> Result<(), Stop> {
        let unsupported = runs.iter().filter(|run| run.has_passed() && !self.supports(run));
        match unsupported.max_by_key(|run| steady_counts(run).max()) {
            Some(longest) => self.extend(executor, longest),
            None => Ok(()),
        }
    }

    /// Learns from runs without faults until they support a run's verdict, and repeats the run if that changes its
    /// scenario. Returns a failed run in its shrunk form, which has fewer inputs for the reference to cover.
    pub fn confirm(
        &mut self,
        executor: &Executor,
        mut run: Run,
        shrink: &dyn Fn(Run) -> Run,
    ) -> Result<Run, Stop> {
        loop {
            let has_failed = run.has_failed();
            let smallest = if has_failed { shrink(run.clone()) } else { run.clone() };
            if has_failed && smallest.episodes.is_empty() {
                self.setup.avoid_partitions_of(smallest.setup.setting);
            }

            while !self.has_outdated_scenario(&run) && !self.supports(&smallest) {
                self.extend(executor, &smallest)?;
            }
            if !self.has_outdated_scenario(&run) {
                return Ok(smallest);
            }
            let setup = self.setup.with_setting(run.setup.setting);
            run = executor.run_alone(setup, run.episodes.clone(), run.seed())?;
        }
    }

    fn has_outdated_scenario(&self, run: &Run) -> bool {
        self.setup.with_setting(run.setup.setting).document(&run.episodes)
            != run.setup.document(&run.episodes)
    }

    /// Returns true if the verdict of a seed stands without a longer reference.
    pub fn supports(&self, run: &Run) -> bool {
        let has_passed = run.result.report.verdict == Verdict::Pass;
        if self.setup.options.same_state {
            return !has_passed || self.count_for_faults(run) <= self.count;
        }
        let is_covered = steady_counts(run).all(|count| count <= self.count)
            && (self.has_backlog || !run.has(FaultKind::Backlog));
        is_covered || has_passed && self.models.iter().all(Model::is_uniform)
    }

    /// Makes the reference again with enough inputs for a seed.
    fn extend(&mut self, executor: &Executor, run: &Run) -> Result<(), Stop> {
        self.seed = run.result.report.seed;
        if self.setup.options.same_state {
            self.count = self.count_for_faults(run).max(self.count + self.count / 2);
            return self.learn_state(executor);
        }
        // The margin is for shrinking, and without a uniform rule also for later seeds.
        let needed = steady_counts(run).max().unwrap_or(0);
        let margin = if self.models.iter().all(Model::is_uniform) { needed / 8 } else { needed };
        if needed > self.count {
            self.count = needed + margin;
        }
        self.has_backlog |= run.has(FaultKind::Backlog);
        let first = self.first_run(executor, Some(self.count))?;
        self.learn_results(executor, first)
    }

    /// Returns the number of inputs that lasts until all faults of a run have begun.
    fn count_for_faults(&self, run: &Run) -> u32 {
        self.setup.options.inputs_in(run.last_fault_seconds() + INPUT_AFTER_FAULT)
    }
}
