//! Runs the seeds of a test: plans each, confirms its verdict, and shrinks and saves what has failed or crashed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, PoisonError};

use reports::{Crash, Verdict};
use search::shrink::Goal;
use search::sweep::failures::{FailureKind, Failures};
use search::sweep::pool::StopReason;
use search::sweep::summary::RunSummary;
use sim::runner::{self, RunFailure};

use crate::faults::episode::{Episode, Fault};
use crate::planner::Planner;
use crate::planner::trace::Trial;
use crate::reference::Reference;
use crate::results::advice::advice;
use crate::results::record::{Basis, RunRecord};
use crate::results::saved::SavedRun;
use crate::runs::{Run, Stop, WINDOW};
use crate::test::shrink::{isolate, shrink};
use crate::test::{Listener, Test};

/// The most runs that are saved for one kind of failure, and the most of them that are fully shrunk. Different bugs can
/// have the same symptom.
pub const MAX_SAVED_FAILURES: usize = 10;
const MAX_SHRUNK_FAILURES: usize = 3;
/// The most crashes that are saved, and the most of them that are shrunk first.
const MAX_SAVED_CRASHES: usize = 50;
const MAX_SHRUNK_CRASHES: usize = 10;

/// The faults of the saved runs of each kind of failure.
type SavedFailures = BTreeMap<(Verdict, FailureKind), Vec<BTreeSet<String>>>;

/// The state of a test while it runs seeds. Its errors are complete messages for the user.
pub struct SearchLoop<'a> {
    test: &'a mut Test,
    listener: &'a mut dyn Listener,
    reference: Reference,
    planner: Planner,
    /// The plans of the next runs, by their number.
    trials: Arc<Mutex<BTreeMap<u64, Trial>>>,
    planned: u64,
    saved_failures: SavedFailures,
    saved_crashes: BTreeSet<(String, bool)>,
    last_basis: Option<Basis>,
}

impl<'a> SearchLoop<'a> {
    /// Runs the test to its end, and returns the reason for that.
    pub fn run(test: &'a mut Test, listener: &'a mut dyn Listener) -> Result<StopReason, String> {
        let planner = Planner::new(test.setup.clone(), test.plan.shard);
        let mut search = SearchLoop {
            reference: Reference::new(test.setup.clone(), test.plan.seeds.0),
            test,
            listener,
            planner,
            trials: Arc::default(),
            planned: 0,
            saved_failures: BTreeMap::new(),
            saved_crashes: BTreeSet::new(),
            last_basis: None,
        };
        let ended = match search.run_seeds() {
            Ok(()) => Ok(StopReason::Done),
            Err(Stop::Failed(run)) => {
                search.reference.setup.observed.to.clone_from(&run.setup.observed.to);
                let saved = SavedRun::new(&run, &search.test.executor);
                search.record(&run, Some(saved)).map(|()| StopReason::Stopped)
            }
            Err(Stop::Early(reason)) => Ok(reason),
            Err(Stop::Error(message)) => Err(message),
            Err(Stop::Bug { seed, error, scenario }) => {
                Err(search.listener.on_bug(search.test, seed, &error, &scenario))
            }
        };
        let basis = search.basis();
        search.test.results.set_basis(basis);
        ended
    }

    /// The reference changes only between two seeds, and later seeds then start again, so that `--jobs` has no effect
    /// on the results.
    fn run_seeds(&mut self) -> Result<(), Stop> {
        let elapsed = runner::stopwatch();
        self.run_without_faults()?;
        self.plan_ahead();
        while self.test.results.runs() < self.test.plan.len() {
            let budget = self.test.schedule.budget.map(|budget| budget - elapsed());
            if self.test.results.runs() > 0 && budget.is_some_and(|left| left <= 0.0) {
                return Err(Stop::Early(StopReason::OutOfTime));
            }
            let Some(run) = self.run_routine_seeds(budget)? else { break };
            let run = self.confirm(run)?;
            if run.has_failed() && !self.test.schedule.keep_going {
                return Err(Stop::failed(run));
            }
            self.add(&run)?;
        }
        Ok(())
    }

    fn run_without_faults(&mut self) -> Result<(), Stop> {
        let Test { schedule, setup, executor, plan, .. } = &mut *self.test;
        let mut runs = Vec::new();
        if setup.options.has_input() {
            (self.reference, runs) = Reference::establish(setup, executor, plan.seeds.0)?;
            *setup = self.reference.setup.clone();
            plan.seeds = schedule.seeds(setup);
            self.listener.on_plan(plan.len());
        } else if setup.searches() && plan.seeds.1 > setup.named_kinds().len() as u64 {
            runs.push(executor.run_alone(setup.clone(), Vec::new(), plan.seeds.0)?.passed()?);
        }

        self.planner = Planner::new(setup.clone(), plan.shard);
        runs.iter().for_each(|run| self.planner.observe_reference(&run.trace()));
        Ok(())
    }

    /// Plans the runs that may start before the next one has ended.
    fn plan_ahead(&mut self) {
        let (plan, done) = (&self.test.plan, self.test.results.runs());
        let mut trials = self.trials.lock().unwrap_or_else(PoisonError::into_inner);
        // The runs of a test that is ending can arrive with gaps, so the oldest plan may still be needed.
        trials.retain(|number, _| number + WINDOW >= done);
        while self.planned < plan.len().min(done + WINDOW) {
            trials.insert(self.planned, self.planner.plan(plan.seed_and_case(self.planned).0));
            self.planned += 1;
        }
    }

    /// Runs the remaining seeds, and returns the first run that must be shrunk or that needs a longer reference.
    fn run_routine_seeds(&mut self, budget: Option<f64>) -> Result<Option<Run>, Stop> {
        let first = self.test.results.runs();
        let (plan, trials) = (self.test.plan.clone(), self.trials.clone());
        let count = plan.len() - first;
        let trial = move |number: u64| {
            let trials = trials.lock().unwrap_or_else(PoisonError::into_inner);
            (plan.seed_and_case(first + number).0, trials[&(first + number)].clone())
        };
        let limits =
            (self.test.schedule.jobs.unwrap_or(usize::from(self.test.setup.options.is_live)), budget);
        let mut outcome = Ok(None);
        let ended =
            self.test.executor.fork().run_trials(self.test.setup.clone(), count, trial, limits, |run| {
                if matches!(outcome, Ok(None)) {
                    outcome =
                        if self.is_routine(&run) { self.add(&run).map(|()| None) } else { Ok(Some(run)) };
                }
                if matches!(outcome, Ok(None)) { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            })?;
        match outcome {
            Ok(None) if ended != StopReason::Done => Err(Stop::Early(ended)),
            outcome => outcome,
        }
    }

    fn is_routine(&self, run: &Run) -> bool {
        if run.has_passed() {
            self.reference.supports(run)
        } else {
            run.is_unfinished() || self.is_known_failure(run)
        }
    }

    /// Returns true if a saved run has failed in the same way, and with faults that this one has too.
    fn is_known_failure(&self, run: &Run) -> bool {
        let labels = labels(run);
        let saved = self.saved_failures.get(&Failures::key(&line(run)));
        saved.is_some_and(|all| {
            all.len() >= MAX_SAVED_FAILURES || all.iter().any(|saved| saved.is_subset(&labels))
        })
    }

    fn confirm(&mut self, run: Run) -> Result<Run, Stop> {
        let shrink = |run: Run| shrink_failure(self.test, &self.saved_failures, run);
        let run = self.reference.confirm(&self.test.executor, run, &shrink)?;
        self.test.setup = self.reference.setup.clone();
        Ok(run)
    }

    /// Records a run with a confirmed verdict, and plans the next one.
    fn add(&mut self, run: &Run) -> Result<(), Stop> {
        if run.has_passed() {
            self.planner.observe(&run.trace());
        }
        let saved = if run.has_passed() {
            self.save_crash(run)
        } else if run.is_unfinished() {
            self.test.results.unfinished.is_empty().then(|| SavedRun::new(run, &self.test.executor))
        } else if self.is_known_failure(run) {
            self.save_crash(run)
        } else {
            self.saved_crashes.extend(self.new_crashes(run).iter().map(|crash| crash_key(run, crash)));
            self.saved_failures.entry(Failures::key(&line(run))).or_default().push(labels(run));
            Some(SavedRun::new(run, &self.test.executor))
        };
        self.record(run, saved).map_err(Stop::Error)?;
        self.plan_ahead();
        if self.listener.is_closed() { Err(Stop::Early(StopReason::OutputClosed)) } else { Ok(()) }
    }

    /// Returns the serious crashes of a run that no saved run has.
    fn new_crashes<'r>(&self, run: &'r Run) -> Vec<&'r Crash> {
        if self.saved_crashes.len() >= MAX_SAVED_CRASHES {
            return Vec::new();
        }
        let is_retriable = run.episodes.iter().all(Episode::is_retriable);
        let serious = run.crashes().filter(|crash| is_retriable || crash.has_fault_signal);
        serious.filter(|crash| !self.saved_crashes.contains(&crash_key(run, crash))).collect()
    }

    /// Saves a run if it is the first in which the program has some serious crash.
    fn save_crash(&mut self, run: &Run) -> Option<SavedRun> {
        let new = self.new_crashes(run);
        let shrinks = run.has_passed()
            && !self.test.setup.options.is_live
            && self.saved_crashes.len() < MAX_SHRUNK_CRASHES;
        let seconds = new.first()?.first_at_seconds;
        self.saved_crashes.extend(new.iter().map(|crash| crash_key(run, crash)));
        let has_crashes = |run: &Run| {
            run.has_passed()
                && new.iter().all(|crash| run.crashes().any(|it| it.signature == crash.signature))
        };
        let executor = &self.test.executor;
        let smaller = shrinks.then(|| isolate(run.clone(), seconds, executor, &has_crashes));
        Some(SavedRun::new(smaller.as_ref().unwrap_or(run), executor))
    }

    fn basis(&self) -> Basis {
        Basis::new(&self.reference, &self.planner)
    }

    fn record(&mut self, run: &Run, saved: Option<SavedRun>) -> Result<(), String> {
        let basis = Some(self.basis()).filter(|basis| self.last_basis.as_ref() != Some(basis));
        if basis.is_some() {
            self.last_basis.clone_from(&basis);
        }
        let mut line = line(run);
        line.reason.extend(advice(run).iter().map(|advice| format!("\n{advice}")));
        self.test.add(
            &line,
            RunRecord { saved, basis, ..RunRecord::new(run, self.test.plan.shard) },
            self.listener,
        )
    }
}

fn shrink_failure(test: &Test, saved_failures: &SavedFailures, run: Run) -> Run {
    let Some(goal) = Goal::from_run(&run.result, None).filter(|_| !test.setup.options.is_live) else {
        return run;
    };
    let saved = saved_failures.get(&Failures::key(&line(&run)));
    let is_frequent = saved.is_some_and(|saved| saved.len() >= MAX_SHRUNK_FAILURES);
    // The shrunk run is reported for its group of failures, so it must stay in that group.
    let group = test.schedule.keep_going.then(|| Failures::key(&line(&run)));
    let fails_alike = |smaller: &Run| {
        let is_in_group = group.as_ref().is_none_or(|group| *group == Failures::key(&line(smaller)));
        !smaller.has_passed() && goal.is_reproduced_by(&smaller.result) && is_in_group
    };
    // A program that ends a run early has often used up a limit, which each attempt would have to reach again.
    match run.result.failure {
        _ if run.episodes.is_empty() => shrink(run, &test.executor, &fails_alike),
        ref failure if is_frequent || matches!(failure, Some(RunFailure::Expectation(_))) => {
            // A failure that needs no fault is worth the further attempts, since its setting may be the cause.
            let without_faults = test.executor.run(run.setup.clone(), Vec::new(), run.seed());
            match without_faults.ok().filter(fails_alike) {
                Some(simple) => shrink(simple, &test.executor, &fails_alike),
                None => isolate(run, f64::INFINITY, &test.executor, &fails_alike),
            }
        }
        _ => shrink(run, &test.executor, &fails_alike),
    }
}

fn line(run: &Run) -> RunSummary {
    let faults = run.kinds().map(|kind| kind.name().to_owned()).collect();
    RunSummary { faults, failure: run.failure_kind.clone(), ..RunSummary::from_report(0, &run.result.report) }
}

/// A crash with a signal is saved again when it first happens under retriable faults, since the report names that run.
fn crash_key(run: &Run, crash: &Crash) -> (String, bool) {
    (crash.signature.clone(), run.episodes.iter().all(Episode::is_retriable))
}

fn labels(run: &Run) -> BTreeSet<String> {
    run.episodes.iter().flat_map(|episode| &episode.faults).map(Fault::label).collect()
}
