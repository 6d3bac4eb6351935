//! Verifies remedies before they are reported, by rerunning the same seed with the change.
//!
//! A remedy helps if the finding is gone *and the rest of the run is comparable*: it finished, the same
//! faults occurred, there are no new findings, and the clients made similar progress. A run takes about a
//! tenth of a second; all trials together may use `TOTAL_BUDGET_RATIO` times the virtual time of the
//! explained run.

use std::collections::BTreeMap;

use reports::{ClientReport, RunReport, StepReport};

use super::remedy::Remedy;
use crate::checkers::judge::Finding;
use crate::runner::{self, Outcome, RunOptions};
use crate::scenario::{Client, ClientKind, Duration, Scenario, VerbKind};

/// Virtual time for all trials together, as a multiple of the run's length. The run itself and its replay add
/// two more.
const PATIENCE: f64 = 7.0;
/// Virtual time for one trial, as a multiple of the run's length.
const ONE: f64 = 2.0;

/// The remedies that have been tried for one run.
pub struct Trials<'a> {
    options: &'a RunOptions,
    /// The run that is explained.
    report: &'a RunReport,
    findings: &'a [Finding],
    /// The group of each consumer and transactional client, by client name.
    groups: BTreeMap<String, String>,
    /// The remaining budget in virtual seconds.
    left: f64,
    tried: Vec<(Remedy, Outcome)>,
}

impl<'a> Trials<'a> {
    /// Creates the state for a run. `unlimited` removes the time budget.
    pub fn of(
        scenario: &Scenario,
        options: &'a RunOptions,
        report: &'a RunReport,
        findings: &'a [Finding],
        patient: bool,
    ) -> Trials<'a> {
        let left = if patient { f64::INFINITY } else { PATIENCE * report.virtual_seconds };
        let group = |client: &Client| match &client.kind {
            ClientKind::Consumer { group: Some(group), .. } | ClientKind::Transactional { group, .. } => {
                Some((client.name.clone(), group.clone()))
            }
            _ => None,
        };
        let groups = scenario.clients.iter().filter_map(group).collect();
        Trials { options, report, findings, groups, left, tried: Vec::new() }
    }

    /// Returns the first remedy that prevents a finding. Remedies already tried for other findings are
    /// considered first.
    pub fn first(&mut self, finding: &Finding, remedies: Vec<Remedy>) -> Option<Remedy> {
        if let Some((remedy, _)) = self.tried.iter().find(|(_, attempt)| self.helps(finding, attempt)) {
            return Some(remedy.clone());
        }
        for remedy in remedies {
            if self.tried.iter().any(|(known, _)| known.settings == remedy.settings) {
                continue;
            }
            let longest = (ONE * self.report.virtual_seconds).min(self.left);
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
            self.left -= attempt.report.virtual_seconds;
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
    fn are_as_busy(&self, clients: &BTreeMap<String, ClientReport>) -> bool {
        let together = |clients: &BTreeMap<String, ClientReport>| {
            let mut done: BTreeMap<String, (u64, u64)> = BTreeMap::new();
            for (name, client) in clients {
                let who =
                    self.groups.get(name).map_or_else(|| name.clone(), |group| format!("group {group}"));
                let sum = done.entry(who).or_default();
                sum.0 += client.acked.saturating_sub(client.lost);
                sum.1 += client.received;
            }
            done
        };
        let half = |now: u64, then: u64| 2 * now >= then;
        let after = together(clients);
        together(&self.report.clients).iter().all(|(who, before)| {
            after.get(who).is_some_and(|after| half(after.0, before.0) && half(after.1, before.1))
        })
    }

    fn helps(&self, finding: &Finding, attempt: &Outcome) -> bool {
        let known = |found: &Finding| self.findings.iter().any(|known| known.is_like(found));
        attempt.failure.is_none()
            && !attempt.findings.iter().any(|found| found.is_like(finding) || !known(found))
            && self.report.steps.iter().all(|step| happened(step, &attempt.report.steps))
            && self.are_as_busy(&attempt.report.clients)
    }
}

/// Keeps the steps at about their original times: each expectation waits at most as long as it took in the
/// explained run, plus one second.
fn paced(mut scenario: Scenario, steps: &[StepReport]) -> Scenario {
    let mut began = 0.0;
    let mut took: BTreeMap<usize, f64> = BTreeMap::new();
    for step in steps {
        let longest = took.entry(step.index).or_default();
        *longest = longest.max(step.at_seconds - began);
        began = step.at_seconds;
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
fn happened(step: &StepReport, tried: &[StepReport]) -> bool {
    let is_passive = step.verb == VerbKind::Wait || step.verb.is_check() || step.verb.is_recovery();
    let matters = step.held == Some(true) && !is_passive;
    let mut same = tried.iter().filter(|other| other.index == step.index).peekable();
    !matters || same.peek().is_none() || same.any(|other| other.held == Some(true))
}
