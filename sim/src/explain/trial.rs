//! Remedies are tried before they are told: the same seed runs again with the change.
//!
//! One helps if the finding is gone *and the rest of the run is as it was*: it came to its end, the same faults happened,
//! nothing else was found, and clients got as much done as before. A run takes a tenth of a second; all trials together take
//! no more than `PATIENCE` times the virtual time of the run that is explained.

use std::collections::BTreeMap;

use reports::{ClientReport, RunReport, StepReport};

use super::remedy::Remedy;
use crate::checkers::judge::Finding;
use crate::runner::{self, Outcome, RunOptions};
use crate::scenario::{Client, ClientKind, Duration, Scenario, VerbKind};

/// All trials together take at most this many times the length of the run. The run itself and its recording are two
/// more.
const PATIENCE: f64 = 7.0;
/// One trial takes at most this many times the length of the run.
const ONE: f64 = 2.0;

/// What was tried for one run.
pub struct Trials<'a> {
    options: &'a RunOptions,
    /// The run that is explained.
    report: &'a RunReport,
    findings: &'a [Finding],
    /// The groups of its consumers and transactional clients.
    groups: BTreeMap<String, String>,
    /// Virtual seconds that are left.
    left: f64,
    tried: Vec<(Remedy, Outcome)>,
}

impl<'a> Trials<'a> {
    /// None yet; `patient`: whatever it takes.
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

    /// The first remedy that helps against a finding. What helped against another one may help here as well.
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
            // What cannot be run does not help.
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

    /// Whether each client got at least half as much done; members of a group do it together. What was acknowledged and
    /// lost was not done.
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

/// The same steps at about the same times: what does not hold in a trial is waited for as long as it took in the run that is
/// explained, and a second.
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

/// Whether a fault of the run that is explained happened in a trial as well. One that is left out has no report there, and
/// what mends has nothing to mend without it.
fn happened(step: &StepReport, tried: &[StepReport]) -> bool {
    let is_passive = step.verb == VerbKind::Wait || step.verb.is_check() || step.verb.is_recovery();
    let matters = step.held == Some(true) && !is_passive;
    let mut same = tried.iter().filter(|other| other.index == step.index).peekable();
    !matters || same.peek().is_none() || same.any(|other| other.held == Some(true))
}
