//! Runs the seed of a run again with a change: without some faults to prove a cause, or with a remedy to verify it.
//!
//! All trials have a budget, publish their progress, and end when the run's handle is stopped. None is run twice.

use std::collections::BTreeMap;

use checkers::suite::Finding;
use reports::{RemedyReport, RunReport, StepReport};
use scenario::{Duration, Scenario, VerbKind};
use sim::runner::experiment::Experiment;
use sim::runner::{self, Checkpoint, RunFailure, RunOptions};

/// The virtual time for one trial, as a multiple of the original run's length.
pub const TRIAL_RATIO: f64 = 2.0;

/// A change that may prevent a finding or shorten an outage.
#[derive(Clone, Debug)]
pub struct Remedy {
    /// A human-readable description.
    pub text: String,
    /// One line for each changed setting or step. Remedies with the same lines are tried once.
    pub settings: Vec<String>,
    /// What the change costs or endangers.
    pub risk: Option<String>,
    /// The scenario with the change applied.
    pub scenario: Scenario,
}

impl Remedy {
    pub(crate) fn report(self, helps: bool) -> RemedyReport {
        RemedyReport { text: self.text, settings: self.settings, risk: self.risk, helps: Some(helps) }
    }
}

/// What is left for further trials.
#[derive(Clone, Copy, Debug)]
pub enum Budget {
    VirtualSeconds(f64),
    /// Each run may take a minute more than [`TRIAL_RATIO`] allows.
    Runs(usize),
    Unlimited,
}

impl Budget {
    /// Returns the time limit of the next trial in virtual seconds, or `None` if the budget is spent.
    fn time_limit(self, original_seconds: f64) -> Option<f64> {
        let longest = TRIAL_RATIO * original_seconds;
        match self {
            Budget::VirtualSeconds(left) => (left >= original_seconds).then_some(longest.min(left)),
            Budget::Runs(left) => (left > 0).then_some(longest + 60.0),
            Budget::Unlimited => Some(longest + 60.0),
        }
    }

    fn spend(&mut self, virtual_seconds: f64) {
        match self {
            Budget::VirtualSeconds(left) => *left -= virtual_seconds,
            Budget::Runs(left) => *left -= 1,
            Budget::Unlimited => {}
        }
    }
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
    /// Trials use its seed, its handle and its invariants.
    options: &'a RunOptions,
    original: &'a RunReport,
    budget: Budget,
    checkpoint: Option<Checkpoint>,
    /// Each with the report of its trial, if that is comparable.
    tried: Vec<(Remedy, Option<RunReport>)>,
    /// Each experiment, the seconds at which it was cut off, and its result.
    experiments: Vec<(Experiment, f64, Trial)>,
}

impl<'a> Trials<'a> {
    pub fn new(options: &'a RunOptions, original: &'a RunReport, budget: Budget) -> Trials<'a> {
        Trials { options, original, budget, checkpoint: None, tried: Vec::new(), experiments: Vec::new() }
    }

    /// Lets experiments continue from a checkpoint of the original run, instead of repeating its beginning.
    pub(crate) fn with_checkpoint(self, checkpoint: Option<Checkpoint>) -> Trials<'a> {
        Trials { checkpoint, ..self }
    }

    /// Returns `None` if the budget is spent, the handle is stopped, or the change has made the scenario invalid.
    fn run(&mut self, scenario: &Scenario, options: RunOptions, until_seconds: f64) -> Option<Trial> {
        let limit = self.budget.time_limit(self.original.virtual_seconds)?.min(until_seconds);
        let handle = self.options.handle.clone();
        if handle.as_ref().is_some_and(|handle| handle.is_stopped()) {
            return None;
        }
        handle.iter().for_each(|handle| handle.begin_trial());

        let time_limit = Duration((limit * 1e9) as u64);
        let resumed = (self.checkpoint.as_ref().zip(options.experiment.as_ref())).and_then(
            |(checkpoint, experiment)| checkpoint.run_experiment(experiment, time_limit, handle.clone()),
        );
        let options = RunOptions {
            seed: self.options.seed,
            time_limit: Some(time_limit),
            handle,
            invariants: self.options.invariants.clone(),
            ..options
        };
        let outcome = resumed.unwrap_or_else(|| runner::run(scenario, &options)).ok();

        self.budget.spend(outcome.as_ref().map_or(0.0, |outcome| outcome.report.virtual_seconds));
        outcome.map(|outcome| Trial {
            report: outcome.report,
            findings: outcome.findings,
            failure: outcome.failure,
        })
    }

    pub(crate) fn set_budget(&mut self, budget: Budget) {
        self.budget = budget;
    }

    pub(crate) fn is_spent(&self) -> bool {
        self.budget.time_limit(self.original.virtual_seconds).is_none()
    }

    /// Leaves only the trials that have run already, unless there is no budget.
    pub(crate) fn stop_unless_unlimited(&mut self) {
        if !matches!(self.budget, Budget::Unlimited) {
            self.budget = Budget::Runs(0);
        }
    }

    /// Returns the result of an experiment. With `until`, nothing is needed after that many seconds.
    pub(crate) fn without(
        &mut self,
        scenario: &Scenario,
        experiment: &Experiment,
        until: Option<f64>,
    ) -> Option<&Trial> {
        let is_same = |it: &Experiment| it.omitted == experiment.omitted && it.timing == experiment.timing;
        let until = until.unwrap_or(f64::INFINITY);
        if let Some(known) =
            self.experiments.iter().position(|(known, end, _)| is_same(known) && *end >= until)
        {
            return Some(&self.experiments[known].2);
        }
        let options = RunOptions { experiment: Some(experiment.clone()), ..RunOptions::default() };
        let trial = self.run(scenario, options, until)?;
        // A run that has ended by itself serves any later question.
        let end = if trial.report.virtual_seconds < until { f64::INFINITY } else { until };
        self.experiments.push((experiment.clone(), end, trial));
        self.experiments.last().map(|(.., trial)| trial)
    }

    /// Returns the remedies that had a comparable trial, in the order in which they were tried.
    pub(crate) fn tried(&self) -> impl Iterator<Item = &Remedy> {
        self.tried.iter().filter(|(_, report)| report.is_some()).map(|(remedy, _)| remedy)
    }

    /// Returns the first remedy for whose trial `judge` returns a result. Once the budget is spent, only those count
    /// that have been tried before.
    pub(crate) fn first_effective<T>(
        &mut self,
        remedies: Vec<Remedy>,
        judge: impl Fn(&RunReport) -> Option<T>,
    ) -> Option<(Remedy, T)> {
        remedies.into_iter().find_map(|remedy| {
            let result = judge(self.report_with(&remedy)?)?;
            Some((remedy, result))
        })
    }

    /// Returns the report of the run with a remedy, if the budget allows that run and it is comparable.
    pub(crate) fn report_with(&mut self, remedy: &Remedy) -> Option<&RunReport> {
        if let Some(known) = self.tried.iter().position(|(known, _)| known.settings == remedy.settings) {
            return self.tried[known].1.as_ref();
        }
        if self.is_spent() {
            return None;
        }

        let options = RunOptions { ignore_failed_expectations: true, ..RunOptions::default() };
        let trial = self.run(&paced(remedy.scenario.clone(), &self.original.steps), options, f64::INFINITY);
        let report = trial.filter(|trial| trial.failure.is_none()).map(|trial| trial.report);
        self.tried.push((remedy.clone(), report.filter(|report| self.is_comparable(report))));
        self.tried.last()?.1.as_ref()
    }

    /// The trial of a remedy counts only if the same faults occurred, and no checker found anything new.
    fn is_comparable(&self, trial: &RunReport) -> bool {
        let is_known = |name: &str| self.original.violations.iter().any(|known| known.name == name);
        trial.violations.iter().all(|found| is_known(&found.name))
            && self.original.steps.iter().all(|step| fault_recurred(step, &trial.steps))
    }
}

/// Keeps the steps at about their original times: each expectation waits at most as long as it took in the
/// original run, plus one second.
fn paced(mut scenario: Scenario, steps: &[StepReport]) -> Scenario {
    let mut started_at = 0.0;
    let mut took: BTreeMap<usize, f64> = BTreeMap::new();
    for step in steps {
        let longest = took.entry(step.index).or_default();
        *longest = longest.max(step.at_seconds - started_at);
        started_at = step.at_seconds;
    }
    for step in &mut scenario.steps {
        if let (Some(within), Some(took)) = (step.verb.within_mut(), took.get(&step.index)) {
            *within = (*within).min(Duration(((took + 1.0) * 1e9) as u64));
        }
    }
    scenario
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
