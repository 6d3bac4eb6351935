//! Runs the gate: the failures that the team has saved, and then the named faults as [`planner::gate`] groups them.
//!
//! If a run with several faults fails, its faults are tried one by one, and the first that fails is reported. A fault
//! whose request does not come is tried alone, and then from the program's start.
//!
//! [`planner::gate`]: crate::planner::gate

use std::collections::VecDeque;
use std::ops::ControlFlow;

use super::Test;
use super::coverage::Coverage;
use super::session::Session;
use crate::faults::episode::Episode;
use crate::planner::gate::{self, Doubt};
use crate::planner::trace::Trial;
use crate::runs::{Run, Stop};
use crate::saved_failure::folder::KeptFailure;
use crate::saved_failure::{RETIMINGS, seed_of_timing};

/// Added to a seed under which another failure is saved already.
const SEED_DETOUR: u64 = 1_000_000;

/// The checks of one run.
struct Batch {
    checks: Vec<Episode>,
    seed: u64,
    /// True if an earlier run has left them in doubt.
    is_repetition: bool,
}

pub struct Gate<'a, 'b> {
    session: &'b mut Session<'a>,
    coverage: Coverage,
    next_long_seed: u64,
    /// The long runs that have failed, although each of their faults passes by itself.
    unexplained: Vec<Run>,
    /// The number of runs that were made, and of those that are planned so far. Doubts and failures add to the plan.
    done: u64,
    planned: u64,
}

impl<'a, 'b> Gate<'a, 'b> {
    pub fn run(session: &'b mut Session<'a>) -> Result<(), Stop> {
        let reference = session.establish_reference()?;
        let setup = session.test.setup.clone();
        let kept = kept_failures(session.test).map_err(Stop::Error)?;
        let coverage = Coverage::new(&setup, &reference);

        let groups = gate::group(&setup, coverage.checks());
        let planned = (kept.len() * (1 + RETIMINGS.len()) + groups.len()) as u64;
        let next_long_seed = gate::LONG_SEEDS.start;
        let mut gate = Gate { session, coverage, next_long_seed, unexplained: Vec::new(), done: 0, planned };
        gate.session.listener.on_progress(0, planned);
        for failure in &kept {
            gate.retry(failure)?;
            gate.session.test.results.saved_failures += 1;
        }
        let batches = gate.batches(groups, false);
        gate.run_batches(batches)?;

        let groups = gate::group(&setup, &gate.coverage.fallbacks.episodes(&setup));
        gate.planned += groups.len() as u64;
        let batches = gate.batches(groups, false);
        gate.run_batches(batches)?;

        gate.report_unexplained()?;
        gate.coverage.report(&setup, &mut gate.session.test.results);
        Ok(())
    }

    /// Aims the faults of a saved failure at today's program: as they were recorded, and then in other timings.
    fn retry(&mut self, kept: &KeptFailure) -> Result<(), Stop> {
        let seeds =
            (0..).map(|index| self.session.unused_seed(seed_of_timing(kept.record.seed, index), SEED_DETOUR));
        let others = RETIMINGS.map(|retiming| retiming.apply(kept.trial.clone()));
        let mut timings: VecDeque<_> = seeds.zip([kept.trial.clone()].into_iter().chain(others)).collect();

        let mut passed: Vec<Run> = Vec::new();
        while !timings.is_empty() {
            for run in self.run_until_failure(timings.iter().cloned().collect())? {
                timings.pop_front();
                let mut run = self.session.confirm_unshrunk(run)?;
                // Another timing may have a new finding.
                if !run.has_passed() && !self.session.test.accepts(&run) {
                    self.planned -= timings.len() as u64;
                    run.kept_as = Some(kept.path.clone());
                    run.differs_from_kept = !kept.record.is_reproduced_by(&run);
                    return self.session.finish(run);
                }
                passed.push(run);
            }
        }

        if !passed.iter().any(|run| kept.missed_fault(run).is_none()) {
            let first = passed.swap_remove(0);
            let reason = format!(
                "{} no longer fires, so the runs do not show that the failure in {} is fixed. If the program has \
                 changed so that this fault cannot happen, delete that file",
                kept.missed_fault(&first).expect("no timing has had all faults"),
                kept.path.display()
            );
            return self.session.finish(first.reject(reason));
        }
        passed.into_iter().try_for_each(|run| self.session.finish(run))
    }

    fn batches(&mut self, groups: Vec<Vec<Episode>>, is_repetition: bool) -> VecDeque<Batch> {
        if is_repetition {
            self.planned += groups.len() as u64;
            self.session.listener.on_progress(self.done, self.planned);
        }

        let mut batch = |checks: Vec<Episode>| {
            let seed = match &checks[..] {
                [only] => gate::seed(only),
                _ => {
                    self.next_long_seed += 1;
                    self.next_long_seed - 1
                }
            };
            Batch { checks, seed: self.session.unused_seed(seed, SEED_DETOUR), is_repetition }
        };
        let mut batches = Vec::from_iter(groups.into_iter().map(&mut batch));

        // The faults with the lowest seeds find the most bugs, and a failure ends the test.
        batches.sort_by_key(|batch| batch.checks.iter().map(gate::seed).min());
        batches.into()
    }

    fn run_batches(&mut self, mut queue: VecDeque<Batch>) -> Result<(), Stop> {
        while !queue.is_empty() {
            let setup = &self.session.test.setup;
            let trials = queue.iter().map(|batch| (batch.seed, gate::trial(setup, &batch.checks))).collect();
            let mut runs = self.run_until_failure(trials)?;
            let mut batches: Vec<Batch> = queue.drain(..runs.len()).collect();

            // A failure usually ends the test, and the others then need no longer reference.
            if let Some(failed) = runs.pop_if(|run| run.has_failed()) {
                let batch = batches.pop().expect("each run has a batch");
                queue.extend(self.judge(&batch, failed)?);
            }
            self.session.prepare_for(&runs)?;
            for (batch, run) in batches.iter().zip(runs) {
                queue.extend(self.judge(batch, run)?);
            }
        }
        Ok(())
    }

    /// Makes runs side by side, and returns them in order, up to the first that has failed.
    fn run_until_failure(&mut self, trials: Vec<(u64, Trial)>) -> Result<Vec<Run>, Stop> {
        let Session { test, listener, unrecorded, .. } = &mut *self.session;
        let count = trials.len() as u64;
        let trial = move |number: u64| trials[number as usize].clone();

        let mut runs: Vec<Run> = Vec::new();
        let collect = |run: Run| {
            if !runs.last().is_some_and(Run::has_failed) {
                unrecorded.extend(run.has_passed().then(|| run.clone()));
                runs.push(run);
                self.done += 1;
                listener.on_progress(self.done, self.planned);
            }
            if runs.last().is_some_and(Run::has_failed) {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        };
        test.executor.fork().run_trials(test.setup.clone(), count, trial, (test.jobs(), None), collect)?;
        Ok(runs)
    }

    /// Records the verdict of a run. Returns the runs that must follow for the checks that it leaves in doubt.
    fn judge(&mut self, batch: &Batch, run: Run) -> Result<VecDeque<Batch>, Stop> {
        self.coverage.fallbacks.observe(&self.session.test.setup, &run.trace(), run.starts());
        if let [check] = &batch.checks[..] {
            return self.judge_alone(check, run);
        }
        let run = if run.has_passed() { self.session.confirm_unshrunk(run)? } else { run };
        if !run.has_passed() {
            self.find_cause(batch, run)?;
            return Ok(VecDeque::new());
        }

        let mut together = Vec::new();
        let mut alone = Vec::new();
        let trace = run.trace();
        for ((check, outcome), doubt) in
            batch.checks.iter().zip(&trace.outcomes).zip(gate::doubts(&trace.outcomes, run.starts()))
        {
            if let Some(next) = gate::escalation(&self.session.test.setup, check, outcome, &trace) {
                alone.push(next);
                continue;
            }
            match doubt {
                None => {}
                Some(Doubt::Repaired) if !batch.is_repetition => together.push(check.clone()),
                // A run with one fault leaves no doubt, so the repetitions end.
                Some(_) => alone.push(check.clone()),
            }
        }
        self.session.finish(run)?;

        let mut groups = gate::group(&self.session.test.setup, &together);
        groups.extend(gate::alone(&alone));
        Ok(self.batches(groups, true))
    }

    /// Records the verdict of a run with one check, or aims that check again if it has missed.
    fn judge_alone(&mut self, check: &Episode, run: Run) -> Result<VecDeque<Batch>, Stop> {
        let run = self.session.confirm(run)?;
        let trace = run.trace();
        if run.has_passed()
            && let Some(next) = gate::escalation(&self.session.test.setup, check, &trace.outcomes[0], &trace)
        {
            return Ok(self.batches(vec![vec![next]], true));
        }
        if run.has_passed()
            && run.fired_faults().len() < check.faults.len()
            && let Some(next) = self.coverage.after_miss(check, &run)
        {
            return Ok(self.batches(vec![vec![next]], true));
        }
        self.session.finish(run)?;
        Ok(VecDeque::new())
    }

    /// Tries each fault of a run that has not passed by itself.
    fn find_cause(&mut self, batch: &Batch, long_run: Run) -> Result<(), Stop> {
        let mut checks = batch.checks.clone();
        checks.sort_by_key(gate::seed);
        let singles = self.batches(gate::alone(&checks), true);

        let failures_before = self.session.failures;
        self.run_batches(singles)?;
        if self.session.failures == failures_before {
            self.unexplained.push(long_run);
        }
        Ok(())
    }

    /// Shrinks and records the long runs that no single fault explains. They come last, because such a failure depends
    /// on timing and shrinks badly, and a later run may show the same bug with one fault.
    fn report_unexplained(&mut self) -> Result<(), Stop> {
        for long_run in std::mem::take(&mut self.unexplained) {
            if !self.session.is_routine(&long_run) {
                let run = self.session.confirm(long_run)?;
                self.session.finish(run)?;
            }
        }
        Ok(())
    }
}

/// Returns the team's saved failures that the options select. An error is a complete message.
fn kept_failures(test: &mut Test) -> Result<Vec<KeptFailure>, String> {
    let mut kept = Vec::new();
    for stored in &test.team.failures {
        let path = stored.path.display();
        if let Some(kind) = stored.left_out_kind(&test.setup)? {
            test.results
                .notes
                .push(format!("{path} was not run, because the options leave out {}.", kind.name()));
            continue;
        }

        kept.push(stored.aim(&test.setup, &test.executor)?);
        if stored.record.was_on_kafka() && test.plan.cases[0].addons.distribution().is_none() {
            test.results
                .notes
                .push(format!("{path} failed on Apache Kafka, and may need --kafka to fail again."));
        }
    }
    Ok(kept)
}
