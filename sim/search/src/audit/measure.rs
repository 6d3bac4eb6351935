//! Runs one fault and extracts its impact on each topic and group.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use crate::sweep::summary::failure_reason;
use checkers::Checker;
use reports::ledger::Unchecked;
use reports::{Cause, RunReport, Verdict};
use scenario::Scenario;
use sim::runner::script::Script;
use sim::runner::{self, Outcome, RunError, RunFailure, RunOptions, ScenarioRunner};
use world::World;

use crate::audit::findings::{Impact, Subject};
use crate::audit::plan::Audit;
use crate::audit::traffic::{reader, writer};

/// The impacts of one run.
#[derive(Clone, Debug, Default)]
pub struct Measurement {
    pub impacts: BTreeMap<Subject, Impact>,
    /// Set if a guarantee was violated or Highwater itself failed.
    pub defect: Option<Verdict>,
}

/// Notes after the last step how long each consumer went without a record.
struct ReadGaps(BTreeMap<String, f64>);

impl Script for ReadGaps {
    fn add_steps(&mut self, runner: &mut ScenarioRunner, world: &World) -> bool {
        for (name, longest) in &mut self.0 {
            let Some(stats) = runner.observer.stats(name) else { continue };
            // A consumer that never read anything was down for the whole run.
            *longest =
                stats.longest_read_gap(world.now().0).unwrap_or_else(|| runner.observer.seconds(world.now()));
        }
        false
    }
}

/// Runs a scenario of [`Audit::scenario_of`].
pub fn measure(audit: &Audit, scenario: &Scenario, seed: u64) -> Result<Measurement, RunError> {
    let gaps =
        Arc::new(Mutex::new(ReadGaps(audit.groups.keys().map(|group| (reader(group), 0.0)).collect())));
    let outcome = match runner::run(
        scenario,
        &RunOptions { script: Some(gaps.clone()), ..RunOptions::of_seed(seed) },
    ) {
        Ok(outcome) => outcome,
        Err(RunError::Crash(crash)) => {
            let impact = Impact { failure: Some(crash.to_string()), ..Impact::default() };
            return Ok(Measurement {
                impacts: [(Subject::Cluster, impact)].into(),
                defect: Some(Verdict::Crash),
            });
        }
        Err(error) => return Err(error),
    };
    let verdict = outcome.report.verdict;
    let defect =
        (!matches!(verdict, Verdict::Pass | Verdict::Expectation | Verdict::Liveness)).then_some(verdict);
    if has_lost_all_metadata(scenario, &outcome.report) {
        // As the worst impact on every topic and group, it would hide their own weaknesses.
        let impact =
            Impact { loses_metadata: true, failure: Some(METADATA_LOST.to_owned()), ..Impact::default() };
        return Ok(Measurement { impacts: [(Subject::Cluster, impact)].into(), defect });
    }
    let mut impacts = BTreeMap::new();
    for topic in &audit.scenario.topics {
        impacts.extend(
            on_topic(&topic.name, &outcome.report).map(|impact| (Subject::Topic(topic.name.clone()), impact)),
        );
    }
    let gaps = gaps.lock().expect("a run that panics has no outcome");
    for group in audit.groups.keys() {
        impacts.insert(
            Subject::Group(group.clone()),
            Impact {
                down_seconds: gaps.0[&reader(group)],
                causes: longest_outage_causes(&outcome.report, &reader(group)),
                ..Impact::default()
            },
        );
    }
    let failure = (defect.is_some() || ended_early(&outcome)).then(|| failure_reason(&outcome.report));
    impacts.insert(Subject::Cluster, Impact { failure, ..Impact::default() });
    Ok(Measurement { impacts, defect })
}

const METADATA_LOST: &str =
    "That disk had the only metadata log that counts. The brokers' logs remain, but no topic refers to them.";

/// Returns true if the only controller has started without the metadata that it had committed.
fn has_lost_all_metadata(scenario: &Scenario, report: &RunReport) -> bool {
    let mut findings = report.violations.iter();
    scenario.cluster.controllers().len() == 1
        && findings.any(|found| found.name == Checker::CommittedMetadataNeverLost.name())
}

fn longest_outage_causes(report: &RunReport, client: &str) -> Vec<Cause> {
    let own = report.outages.iter().filter(|outage| outage.client == client);
    let longest =
        own.max_by(|a, b| a.seconds().total_cmp(&b.seconds())).filter(|outage| outage.is_explained());
    let causes = longest.into_iter().flat_map(|outage| outage.causes());
    // The headline names the fault.
    causes.take_while(|cause| cause.step.is_none()).cloned().collect()
}

/// Returns true if the run did not reach its final read, so that losses are unknown. The expectations of `finally` come
/// after it, and the impacts already show what they found.
fn ended_early(outcome: &Outcome) -> bool {
    let step_failed = outcome.report.steps.iter().any(|step| step.held.is_none());
    match outcome.failure {
        None => false,
        Some(RunFailure::Expectation(_)) => step_failed,
        Some(_) => true,
    }
}

fn on_topic(topic: &str, report: &RunReport) -> Option<Impact> {
    let client = report.clients.get(&writer(topic))?;
    let is_own = |partition: &str| partition.rsplit_once('-').is_some_and(|(name, _)| name == topic);
    let leaderless =
        report.partitions.iter().find(|state| state.leader.is_none() && is_own(&state.partition));
    let account = report.ledger.accounts.iter().find(|account| account.topic == topic);
    let balance = account.map(|account| account.balance.clone()).unwrap_or_default();
    let unchecked = balance.unchecked.iter().find(|(why, _)| **why != Unchecked::NotRead);
    let unchecked =
        unchecked.map(|(why, count)| format!("{count} messages were not checked, because {}.", why.reason()));
    // A message that is never acknowledged has no latency.
    let outages = report.outages.iter().filter(|outage| outage.client == writer(topic));
    let unanswered =
        outages.filter(|outage| !outage.ended || outage.failed > 0).map(|outage| outage.seconds());
    Some(Impact {
        lost: balance.lost,
        rejected: client.failed + client.indefinite,
        down_seconds: unanswered.fold(client.latency_ms.map_or(0.0, |[_, _, max]| max / 1e3), f64::max),
        error: client.last_error.clone(),
        causes: longest_outage_causes(report, &writer(topic)),
        loses_metadata: false,
        failure: leaderless
            .map(|state| format!("{} has no leader although all nodes are back.", state.partition))
            .or(unchecked),
    })
}
