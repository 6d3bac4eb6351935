//! Verifies remedies before they are reported, by rerunning the same seed with the change.
//!
//! A remedy helps if the finding is gone *and the rest of the run is comparable*: it finished, the same
//! faults occurred, there are no new findings, and the clients made similar progress. A run takes about a
//! tenth of a second; all trials together may use `TOTAL_BUDGET_RATIO` times the virtual time of the
//! explained run.

use std::collections::BTreeMap;

use reports::{ClientReport, RunReport, StepReport, ViolationReport};

use super::remedy::Remedy;

use scenario::{Client, ClientKind, Duration, Scenario, VerbKind};
use sim::runner::{self, Outcome, RunOptions};

/// Virtual time for all trials together, as a multiple of the run's length. The run itself and its replay add
/// two more.
const TOTAL_BUDGET_RATIO: f64 = 7.0;
/// Virtual time for one trial, as a multiple of the run's length.
const TRIAL_BUDGET_RATIO: f64 = 2.0;

/// The remedies that have been tried for one run.
pub struct Trials<'a> {
    options: &'a RunOptions,
    /// The run that is explained.
    report: &'a RunReport,

    /// The group of each consumer and transactional client, by client name.
    groups: BTreeMap<String, String>,
    /// The remaining budget in virtual seconds.
    remaining: f64,
    tried: Vec<(Remedy, Outcome)>,
}

impl<'a> Trials<'a> {
    /// Creates the state for a run. `unlimited` removes the time budget.
    pub fn new(
        scenario: &Scenario,
        options: &'a RunOptions,
        report: &'a RunReport,

        unlimited: bool,
    ) -> Trials<'a> {
        // A virtual second of a program costs hundreds of times as much as one of the cluster.
        let ratio =
            if scenario.programs().next().is_some() { TRIAL_BUDGET_RATIO } else { TOTAL_BUDGET_RATIO };
        let remaining = if unlimited { f64::INFINITY } else { ratio * report.virtual_seconds };
        let group = |client: &Client| match &client.kind {
            ClientKind::Consumer { group: Some(group), .. } | ClientKind::Transactional { group, .. } => {
                Some((client.name.clone(), group.clone()))
            }
            _ => None,
        };
        let groups = scenario.clients.iter().filter_map(group).collect();
        Trials { options, report, groups, remaining, tried: Vec::new() }
    }

    /// Returns the first remedy that prevents a finding. Remedies already tried for other findings are
    /// considered first.
    pub fn first_effective(&mut self, finding: &ViolationReport, remedies: Vec<Remedy>) -> Option<Remedy> {
        if let Some((remedy, _)) = self.tried.iter().find(|(_, attempt)| self.helps(finding, attempt)) {
            return Some(remedy.clone());
        }
        for remedy in remedies {
            if self.tried.iter().any(|(known, _)| known.settings == remedy.settings) {
                continue;
            }
            let longest = (TRIAL_BUDGET_RATIO * self.report.virtual_seconds).min(self.remaining);
            if longest < self.report.virtual_seconds {
                return None;
            }
            // A remedy that makes the scenario invalid does not help.
            let limit = Duration((longest * 1e9) as u64);
            let paced = paced(remedy.scenario.clone(), &self.report.steps);
            let options = RunOptions {
                time_limit: Some(limit),
                ignore_failed_expectations: true,
                ..RunOptions::of_seed(self.options.seed)
            };
            let Ok(attempt) = runner::run(&paced, &options) else { continue };
            self.remaining -= attempt.report.virtual_seconds;
            let helps = self.helps(finding, &attempt);
            self.tried.push((remedy.clone(), attempt));
            if helps {
                return Some(remedy);
            }
        }
        None
    }

    /// Returns true if each client, or each group as a whole, made at least half as much progress as before.
    /// Acknowledged messages that were lost do not count.
    fn made_similar_progress(&self, clients: &BTreeMap<String, ClientReport>) -> bool {
        let totals = |clients: &BTreeMap<String, ClientReport>| {
            let mut done: BTreeMap<String, (u64, u64)> = BTreeMap::new();
            for (name, client) in clients {
                let key =
                    self.groups.get(name).map_or_else(|| name.clone(), |group| format!("group {group}"));
                let sum = done.entry(key).or_default();
                sum.0 += client.acked.saturating_sub(client.lost);
                sum.1 += client.received;
            }
            done
        };
        let half = |now: u64, then: u64| 2 * now >= then;
        let after = totals(clients);
        totals(&self.report.clients).iter().all(|(key, before)| {
            after.get(key).is_some_and(|after| half(after.0, before.0) && half(after.1, before.1))
        })
    }

    fn helps(&self, finding: &ViolationReport, attempt: &Outcome) -> bool {
        let is_same =
            |a: &ViolationReport, b: &ViolationReport| (&a.name, &a.subject) == (&b.name, &b.subject);
        let known =
            |found: &ViolationReport| self.report.violations.iter().any(|known| is_same(known, found));
        attempt.failure.is_none()
            && !attempt.report.violations.iter().any(|found| is_same(found, finding) || !known(found))
            && self.report.steps.iter().all(|step| fault_recurred(step, &attempt.report.steps))
            && self.made_similar_progress(&attempt.report.clients)
    }
}

/// Keeps the steps at about their original times: each expectation waits at most as long as it took in the
/// explained run, plus one second.
pub(crate) fn paced(mut scenario: Scenario, steps: &[StepReport]) -> Scenario {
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

/// Returns true if a fault of the explained run also occurred in a trial. A removed step has no report there,
/// and repair steps are ignored because they may have nothing left to repair.
pub(crate) fn fault_recurred(step: &StepReport, tried: &[StepReport]) -> bool {
    let is_passive = step.verb == VerbKind::Wait || step.verb.is_check() || step.verb.is_recovery();
    let matters = step.held == Some(true) && !is_passive;
    let mut same = tried.iter().filter(|other| other.index == step.index).peekable();
    !matters || same.peek().is_none() || same.any(|other| other.held == Some(true))
}
