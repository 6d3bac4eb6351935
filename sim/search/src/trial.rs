//! Runs the seed of a run again with a change: without some faults to prove a cause, or with a remedy to verify it.
//!
//! All trials share a budget, publish their progress, and end when the run's handle is stopped. None is run twice.
//!
//! Each rerun leaves checkpoints in the part that it has in common with the original run. An experiment continues from the
//! last one before its first change, so it costs only the time from that fault to its effect. The original run takes
//! none: most runs have no finding, and a report must not depend on who has started its run.

use std::sync::Arc;

use account::scope::Unapplied;
use account::{RemedyReport, RunReport, StepReport, Verdict, ViolationReport};
use checkers::suite::Finding;
use scenario::{Duration, Scenario, VerbKind};
use sim::observer::recording::Recording;
use sim::runner::experiment::{Experiment, StepLog};
use sim::runner::{self, Outcome, RunError, RunFailure, Setup, StepCheckpoint};

use crate::budget::{Budget, Portion};
use crate::step_effects::is_fault;
use crate::what_if::WhatIf;

/// A trial ends after this multiple of the original run's length, and a minute.
const TRIAL_RATIO: f64 = 2.0;
/// Checkpoints are spread over a run, so an experiment repeats at most this part of it in vain.
const MAX_CHECKPOINTS: f64 = 16.0;
/// The memory of a copy grows with the events before it. This many for all copies together take up to about 500 MB.
const MAX_COPIED_EVENTS: u64 = 4_000_000;

/// A change that may prevent a finding or shorten an outage.
#[derive(Clone, Debug)]
pub struct Remedy {
    /// A human-readable description.
    pub text: String,
    /// One line for each changed setting or step. Remedies with the same lines are tried once.
    pub settings: Vec<String>,
    /// What the change costs or endangers.
    pub risk: Option<String>,
    /// The scenario with the change applied. A trial runs the what-if that makes the same change in the file.
    pub scenario: Scenario,
}

/// A remedy that has had its trial.
struct TriedRemedy {
    remedy: Remedy,
    /// The options that turn the original's command into that of the trial.
    arguments: String,
    /// `None` unless the trial is comparable.
    report: Option<RunReport>,
}

/// The result of running the seed again.
pub struct Trial {
    pub report: RunReport,
    /// In the order of the report's violations.
    pub findings: Vec<Finding>,
    pub failure: Option<RunFailure>,
}

/// The trials for one run.
pub struct Trials<'a> {
    /// As the seed has drawn it.
    pub scenario: &'a Scenario,
    pub original: &'a RunReport,
    pub log: Arc<StepLog>,
    /// Trials use its seed, its handle and its add-ons.
    setup: &'a Setup,
    budget: Budget,
    has_lacked_budget: bool,
    /// The steps before which a checkpoint is still to be taken.
    wanted_checkpoints: Vec<usize>,
    checkpoints: Vec<StepCheckpoint>,
    tried: Vec<TriedRemedy>,
    /// Each experiment, the seconds at which it was cut off, and its result.
    experiments: Vec<(Experiment, f64, Trial)>,
    /// The experiments that have returned an error, and would return it again.
    failed_experiments: Vec<Experiment>,
}

impl<'a> Trials<'a> {
    pub(crate) fn new(
        scenario: &'a Scenario,
        setup: &'a Setup,
        original: &'a RunReport,
        log: StepLog,
        budget: Budget,
    ) -> Trials<'a> {
        Trials {
            scenario,
            original,
            wanted_checkpoints: checkpoint_steps(&log, original),
            log: Arc::new(log),
            setup,
            budget,
            has_lacked_budget: false,
            checkpoints: Vec::new(),
            tried: Vec::new(),
            experiments: Vec::new(),
            failed_experiments: Vec::new(),
        }
    }

    pub(crate) fn release(&mut self, portion: Portion) {
        self.budget.release(portion);
    }

    /// Returns true if a trial was not run for lack of budget.
    pub(crate) fn has_lacked_budget(&self) -> bool {
        self.has_lacked_budget
    }

    /// Repeats the original run, and returns the filled recordings. Returns `None` if it is interrupted.
    pub(crate) fn replay(&mut self, recordings: Vec<Recording>) -> Result<Option<Vec<Recording>>, RunError> {
        let mut setup = self.begin(f64::INFINITY);
        setup.limits.time = None;
        setup.recorders.recordings = recordings;
        setup.recorders.checkpoints.clone_from(&self.wanted_checkpoints);
        let mut replay = runner::run(self.scenario, &setup)?;

        self.account_for(&mut replay, 0);
        Ok((replay.report.verdict != Verdict::Interrupted).then_some(replay.recordings))
    }

    /// Returns the result of an experiment. With `until`, nothing is needed after that many seconds.
    pub(crate) fn without(&mut self, experiment: &Experiment, until: Option<f64>) -> Option<&Trial> {
        let is_same = |it: &Experiment| it.omitted == experiment.omitted && it.timing == experiment.timing;
        // A cut at or after the original's end saves no time. An uncut experiment can be reused for any question.
        let until = until.filter(|until| *until < self.original.virtual_seconds).unwrap_or(f64::INFINITY);
        if let Some(known) =
            self.experiments.iter().position(|(known, end, _)| is_same(known) && *end >= until)
        {
            return Some(&self.experiments[known].2);
        }
        if self.failed_experiments.iter().any(is_same) {
            return None;
        }

        let usable = self.checkpoints.iter().filter(|it| Some(it.step) <= experiment.first_change());
        let start = usable.max_by_key(|checkpoint| checkpoint.step).cloned();
        let events_before = start.as_ref().map_or(0, |checkpoint| checkpoint.events);
        let expected_events = events_until(self.original, until).saturating_sub(events_before);
        if !self.can_run(expected_events) {
            return None;
        }

        let mut setup = Setup { experiment: Some(experiment.clone()), ..self.begin(until) };
        setup.recorders.checkpoints.clone_from(&self.wanted_checkpoints);
        let outcome = match start {
            Some(checkpoint) => checkpoint.run_experiment(self.scenario, &setup),
            None => runner::run(self.scenario, &setup),
        };
        let Ok(outcome) = outcome else {
            // An error does not tell how far the run got.
            self.budget.spend(expected_events);
            self.failed_experiments.push(experiment.clone());
            return None;
        };
        let trial = self.finish(outcome, events_before);

        // A run that has ended by itself serves any later question.
        let end = if trial.report.virtual_seconds < until { f64::INFINITY } else { until };
        self.experiments.push((experiment.clone(), end, trial));
        self.experiments.last().map(|(.., trial)| trial)
    }

    /// Returns true if the budget allows a trial of about this many events, and the handle is not stopped.
    fn can_run(&mut self, events: u64) -> bool {
        let mut rest = self.budget;
        rest.release(Portion::Rest);
        self.has_lacked_budget |= !rest.allows(events);

        self.budget.allows(events) && !self.setup.is_stopped()
    }

    /// Announces a trial, and returns the setup that all trials have.
    fn begin(&self, until_seconds: f64) -> Setup {
        let limit = until_seconds.min(TRIAL_RATIO * self.original.virtual_seconds + 60.0);
        self.setup.limits.handle.iter().for_each(|handle| handle.begin_trial());

        let mut setup = self.setup.for_rerun();
        setup.limits.time = Some(Duration((limit * 1e9) as u64));
        setup
    }

    fn finish(&mut self, mut outcome: Outcome, events_before: u64) -> Trial {
        self.account_for(&mut outcome, events_before);
        Trial { report: outcome.report, findings: outcome.findings, failure: outcome.failure }
    }

    /// Charges a rerun to the budget, and keeps its checkpoints.
    fn account_for(&mut self, outcome: &mut Outcome, events_before: u64) {
        self.budget.spend(outcome.report.events - events_before);
        self.checkpoints.append(&mut outcome.checkpoints);
        self.wanted_checkpoints.retain(|step| self.checkpoints.iter().all(|taken| taken.step != *step));
    }

    /// Returns the remedies that had a comparable trial, in the order in which they were tried.
    pub(crate) fn tried(&self) -> impl Iterator<Item = &Remedy> {
        self.tried.iter().filter(|it| it.report.is_some()).map(|it| &it.remedy)
    }

    /// Returns the first remedy for whose trial `judge` returns a result. Once the budget is spent, only those count
    /// that have been tried before.
    pub(crate) fn first_effective<T>(
        &mut self,
        scenario: &Scenario,
        remedies: Vec<Remedy>,
        judge: impl Fn(&RunReport) -> Option<T>,
    ) -> Option<(Remedy, T)> {
        remedies.into_iter().find_map(|remedy| {
            let result = judge(self.report_with(scenario, &remedy)?)?;
            Some((remedy, result))
        })
    }

    /// Returns the report of the run with a remedy, if the budget allows that run and it is comparable.
    pub(crate) fn report_with(&mut self, scenario: &Scenario, remedy: &Remedy) -> Option<&RunReport> {
        if let Some(known) = self.position_of(remedy) {
            return self.tried[known].report.as_ref();
        }
        if !self.can_run(self.original.events) {
            return None;
        }

        let what_if = WhatIf::from_edit(scenario, &remedy.scenario)?;
        let changed = what_if.scenario(scenario, self.original).ok()?;
        // The change may have made the scenario invalid.
        let outcome = runner::run(&changed, &self.begin(f64::INFINITY)).ok();
        let trial = outcome.map(|outcome| self.finish(outcome, 0));
        let report = trial.filter(|trial| self.is_comparable(trial)).map(|trial| trial.report);

        self.tried.push(TriedRemedy {
            remedy: remedy.clone(),
            arguments: what_if.arguments(&changed),
            report,
        });
        self.tried.last()?.report.as_ref()
    }

    /// Returns a remedy that has been tried as a report has it, with the command that repeats its trial.
    pub(crate) fn describe(&self, remedy: Remedy, helps: bool) -> RemedyReport {
        let tried = &self.tried[self.position_of(&remedy).expect("only a remedy that was tried is reported")];
        let command = self.original.run_command().map(|run| format!("{run}{}", tried.arguments));
        RemedyReport {
            text: remedy.text,
            settings: remedy.settings,
            risk: remedy.risk,
            helps: Some(helps),
            command,
        }
    }

    fn position_of(&self, remedy: &Remedy) -> Option<usize> {
        self.tried.iter().position(|known| known.remedy.settings == remedy.settings)
    }

    /// The trial of a remedy counts only if the same faults occurred, and no checker found anything new.
    fn is_comparable(&self, Trial { report: trial, failure, .. }: &Trial) -> bool {
        let has_ended = match failure {
            // A what-if goes on to its end, also if it fails an expectation that the original has not met either.
            Some(RunFailure::Expectation(_)) => self.original.verdict != Verdict::Pass,
            other => other.is_none(),
        };
        let is_known = |found: &ViolationReport| {
            let mut known = self.original.violations.iter();
            known.any(|known| known.name == found.name && known.invariant() == found.invariant())
        };
        has_ended
            && trial.violations.iter().all(is_known)
            && self.original.steps.iter().all(|step| fault_recurred(step, &trial.steps))
            && impossible_faults(trial) <= impossible_faults(self.original)
    }
}

/// Counts the faults, also those of `chaos`, that could not be applied or whose process was down already. Those that
/// hit nothing do not count: any change shifts the timing, and a long run has some of them by chance.
fn impossible_faults(run: &RunReport) -> usize {
    let faults = run.scope.unapplied_faults.iter();
    faults.filter(|fault| matches!(fault.reason, Unapplied::Failed | Unapplied::AlreadyDown)).count()
}

/// Estimates the events of a run up to a time.
fn events_until(run: &RunReport, seconds: f64) -> u64 {
    (run.events as f64 * (seconds / run.virtual_seconds).min(1.0)) as u64
}

/// Chooses the faults before which a run is copied: the first, and then others at even distances.
fn checkpoint_steps(log: &StepLog, run: &RunReport) -> Vec<usize> {
    let mut steps = Vec::new();
    let mut next_seconds = 0.0;
    let mut copied_events = 0;
    for (index, executed) in log.steps.iter().enumerate().filter(|(_, executed)| is_fault(executed)) {
        let seconds = executed.place().at_seconds;
        let events = events_until(run, seconds);
        if seconds >= next_seconds && copied_events + events <= MAX_COPIED_EVENTS {
            steps.push(index);
            next_seconds = seconds + run.virtual_seconds / MAX_CHECKPOINTS;
            copied_events += events;
        }
    }
    steps
}

/// Returns true if a fault of the original run also occurred in a trial. Repair steps
/// are ignored because they may have nothing left to repair.
fn fault_recurred(step: &StepReport, tried: &[StepReport]) -> bool {
    let is_passive = matches!(step.verb, VerbKind::Wait | VerbKind::Show)
        || step.verb.is_check()
        || step.verb.is_recovery();
    let matters = step.held == Some(true) && !is_passive;
    let mut same = tried.iter().filter(|other| other.index == step.index).peekable();
    !matters || same.peek().is_none() || same.any(|other| other.held == Some(true))
}
