//! Handles a finished run of the gate or the search: confirms its verdict, shrinks and saves a failure, and records it.

use std::collections::{BTreeMap, BTreeSet};

use account::{Crash, Verdict};
use search::shrink::Goal;
use search::sweep::failures::{FailureKind, Failures};
use search::sweep::pool::StopReason;
use search::sweep::seeds::SeedSet;
use search::sweep::summary::RunSummary;
use sim::runner::RunFailure;

use super::gate::Gate;
use super::search::Search;
use super::shrink::{isolate, shrink};
use super::{Listener, Test};
use crate::faults::episode::Episode;
use crate::faults::fault::ServiceFault;
use crate::findings;
use crate::planner::Planner;
use crate::reference::Reference;
use crate::results::advice::advice;
use crate::results::record::{AcceptedRun, Basis, RunRecord};
use crate::results::saved::SavedRun;
use crate::runs::{Run, Stop};

/// The most runs that are saved for one kind of failure, and the most of them that are fully shrunk. Different bugs can
/// have the same symptom.
pub const MAX_SAVED_FAILURES: usize = 10;
const MAX_SHRUNK_FAILURES: usize = 3;
/// The most crashes that are saved, and the most of them that are shrunk first.
const MAX_SAVED_CRASHES: usize = 50;
const MAX_SHRUNK_CRASHES: usize = 10;

/// The faults of the saved runs of each kind of failure.
type SavedFailures = BTreeMap<(Verdict, FailureKind), Vec<BTreeSet<String>>>;

/// The state of a test while it makes its runs. Its errors are complete messages for the user.
pub struct Session<'a> {
    pub test: &'a mut Test,
    pub listener: &'a mut dyn Listener,
    pub planner: Planner,
    /// The number of failed runs so far that were not accepted.
    pub failures: u64,
    /// The runs of the gate that have passed, and wait for their comparison with the reference.
    pub unrecorded: Vec<Run>,
    reference: Reference,
    saved_failures: SavedFailures,
    saved_crashes: BTreeSet<(String, bool)>,
    /// The seeds under which a run is saved.
    saved_seeds: BTreeSet<u64>,
    /// The kind and the faults of each shrunk run that was accepted.
    accepted: Vec<((Verdict, FailureKind), BTreeSet<String>)>,
    last_basis: Option<Basis>,
    /// The runs of the gate. Its reports begin with their number, which is known only at the end.
    held: Vec<(RunSummary, RunRecord)>,
}

impl<'a> Session<'a> {
    /// Runs the test to its end, and returns the reason for that.
    pub fn run(test: &'a mut Test, listener: &'a mut dyn Listener) -> Result<StopReason, String> {
        let mut session = Session {
            planner: Planner::new(test.setup.clone(), test.plan.shard),
            reference: Reference::new(test.setup.clone(), test.plan.seeds.first()),
            test,
            listener,
            failures: 0,
            unrecorded: Vec::new(),
            saved_failures: BTreeMap::new(),
            saved_crashes: BTreeSet::new(),
            saved_seeds: BTreeSet::new(),
            accepted: Vec::new(),
            last_basis: None,
            held: Vec::new(),
        };

        let result = if session.test.is_gate { Gate::run(&mut session) } else { Search::run(&mut session) };
        let ended = match result {
            Ok(()) => StopReason::Done,
            Err(Stop::Failed(run)) => {
                session.reference.setup.observed.pace = run.setup.observed.pace;
                let saved = SavedRun::new(&run, &session.test.executor);
                session.record(&run, Some(saved), None)?;
                StopReason::Stopped
            }
            Err(Stop::Early(reason)) => {
                // Such a test never passes, so it can count these runs among what it has tried.
                for run in std::mem::take(&mut session.unrecorded) {
                    session.record(&run, None, None)?;
                }
                reason
            }
            Err(Stop::Error(message)) => return Err(message),
            Err(Stop::Bug { seed, error, scenario }) => {
                return Err(session.listener.on_bug(session.test, seed, &error, &scenario));
            }
        };

        session.release_held_runs(ended)?;
        let basis = session.basis();
        session.test.results.set_basis(basis);
        Ok(ended)
    }

    fn release_held_runs(&mut self, ended: StopReason) -> Result<(), String> {
        let is_cut_short = !matches!(ended, StopReason::Done | StopReason::Stopped);
        self.test.gate_runs = self.held.len() as u64 + u64::from(is_cut_short);

        self.held.sort_by_key(|(line, _)| line.seed);
        let (Some((first, _)), Some((last, _))) = (self.held.first(), self.held.last()) else {
            return Ok(());
        };
        self.test.plan.seeds = SeedSet::range(first.seed, last.seed);
        self.held.drain(..).try_for_each(|(line, record)| self.test.add(&line, record, self.listener))
    }

    /// Runs a program with input without faults. Returns the runs that show its points.
    pub fn establish_reference(&mut self) -> Result<Vec<Run>, Stop> {
        let Test { setup, executor, plan, results, .. } = &mut *self.test;
        if !setup.options.has_input() {
            return Ok(Vec::new());
        }

        let (reference, runs) = Reference::establish(setup, executor, plan.seeds.first())?;
        if runs.iter().filter_map(Run::program).any(|program| program.liveness_restarts > Some(0)) {
            results
                .notes
                .push(format!("The liveness probe restarted {} even without faults.", setup.options.name));
        }
        *setup = reference.setup.clone();
        self.planner = Planner::new(setup.clone(), plan.shard);
        self.reference = reference;
        Ok(runs)
    }

    /// Returns `seed`, or if a run is saved under it, the next free one in steps of `step`.
    pub fn unused_seed(&self, mut seed: u64, step: u64) -> u64 {
        while self.saved_seeds.contains(&seed) {
            seed = seed.wrapping_add(step);
        }
        seed
    }

    /// Returns true if a run needs neither shrinking nor a longer reference.
    pub fn is_routine(&self, run: &Run) -> bool {
        if run.has_passed() {
            self.reference.supports(run)
        } else {
            run.is_unfinished() || self.is_known_failure(run) || self.is_accepted_again(run)
        }
    }

    /// Returns true if a routine run may still be saved to a file.
    pub fn may_save(&self, run: &Run) -> bool {
        let is_first_unfinished = run.is_unfinished() && self.test.results.unfinished.is_empty();
        is_first_unfinished || !self.new_crashes(run).is_empty()
    }

    /// Returns true if a run has the findings of one that was shrunk and accepted, and all of its faults.
    fn is_accepted_again(&self, run: &Run) -> bool {
        let key = Failures::key(&line(run));
        let labels = labels(run);
        self.accepted.iter().any(|(kind, faults)| *kind == key && faults.is_subset(&labels))
            && self.test.accepts(run)
    }

    /// Returns true if a saved run has failed in the same way, and with faults that this one has too.
    fn is_known_failure(&self, run: &Run) -> bool {
        let labels = labels(run);
        let saved = self.saved_failures.get(&Failures::key(&line(run)));
        saved.is_some_and(|all| {
            all.len() >= MAX_SAVED_FAILURES || all.iter().any(|saved| saved.is_subset(&labels))
        })
    }

    pub fn prepare_for(&mut self, runs: &[Run]) -> Result<(), Stop> {
        self.reference.prepare_for(&self.test.executor, runs)?;
        self.test.setup = self.reference.setup.clone();
        Ok(())
    }

    /// Returns the run with a verdict that the reference supports, and shrunk if it has failed.
    pub fn confirm(&mut self, run: Run) -> Result<Run, Stop> {
        let shrink = |run: Run| shrink_failure(self.test, &self.saved_failures, run);
        let run = self.reference.confirm(&self.test.executor, run, &shrink)?;
        self.test.setup = self.reference.setup.clone();
        Ok(run)
    }

    pub fn confirm_unshrunk(&mut self, run: Run) -> Result<Run, Stop> {
        if run.has_passed() && self.reference.supports(&run) {
            return Ok(run);
        }
        let run = self.reference.confirm(&self.test.executor, run, &|run| run)?;
        self.test.setup = self.reference.setup.clone();
        Ok(run)
    }

    /// Records a run with a confirmed verdict. A new failure ends the test, unless the user wants it to go on.
    pub fn finish(&mut self, run: Run) -> Result<(), Stop> {
        let accepted = findings::accepting(&self.test.team.accepted, &run);
        if run.has_failed() && accepted.is_none() {
            self.failures += 1;
            if !self.test.schedule.keep_going {
                return Err(Stop::failed(run));
            }
        }

        if accepted.is_some() && !self.is_accepted_again(&run) {
            self.accepted.push((Failures::key(&line(&run)), labels(&run)));
        }
        let saved = if accepted.is_some() { None } else { self.save(&run) };
        self.record(&run, saved, accepted).map_err(Stop::Error)?;
        if self.listener.is_closed() { Err(Stop::Early(StopReason::OutputClosed)) } else { Ok(()) }
    }

    /// Saves a run if it shows something that no saved run does.
    fn save(&mut self, run: &Run) -> Option<SavedRun> {
        if run.is_unfinished() {
            return self.test.results.unfinished.is_empty().then(|| SavedRun::new(run, &self.test.executor));
        }
        // The report must name each of the team's saved failures that fails again, even if two fail alike.
        let is_new_failure = run.has_failed() && (run.kept_as.is_some() || !self.is_known_failure(run));
        if !is_new_failure {
            return self.save_crash(run);
        }

        self.saved_crashes.extend(self.new_crashes(run).iter().map(|crash| crash_key(run, crash)));
        self.saved_failures.entry(Failures::key(&line(run))).or_default().push(labels(run));
        Some(SavedRun::new(run, &self.test.executor))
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

    /// `accepted` has the positions of the entries that accept the run.
    fn record(
        &mut self,
        run: &Run,
        saved: Option<SavedRun>,
        accepted: Option<Vec<usize>>,
    ) -> Result<(), String> {
        self.unrecorded.retain(|other| other.seed() != run.seed());

        let basis = Some(self.basis()).filter(|basis| self.last_basis.as_ref() != Some(basis));
        if basis.is_some() {
            self.last_basis.clone_from(&basis);
        }
        self.saved_seeds.extend(saved.as_ref().map(|saved| saved.seed));

        let mut line = line(run);
        let accepted = accepted.map(|entries| AcceptedRun {
            entries,
            reason: line.reason.lines().next().unwrap_or_default().to_owned(),
            faults: run.describe_faults(),
        });
        line.reason.extend(advice(run).iter().map(|advice| format!("\n{advice}")));

        let faults = run.fired_faults();
        let entries = self.test.team.accepted.iter().enumerate();
        let tried_entries =
            entries.filter(|(_, entry)| entry.is_tried_by(&faults)).map(|(index, _)| index).collect();
        let record =
            RunRecord { saved, basis, accepted, tried_entries, ..RunRecord::new(run, self.test.plan.shard) };

        if self.test.is_gate {
            self.held.push((line, record));
            return Ok(());
        }
        self.test.add(&line, record, self.listener)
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
    // A run can have a new finding behind an accepted one. Shrinking must not leave only the accepted one.
    let is_new = !test.accepts(&run);
    let fails_alike = |smaller: &Run| {
        if is_new && test.accepts(smaller) {
            return false;
        }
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
    run.episodes.iter().flat_map(|episode| &episode.faults).map(ServiceFault::label).collect()
}
