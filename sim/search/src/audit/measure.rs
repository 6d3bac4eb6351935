//! Runs one fault and extracts its impact on each topic and group.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use account::ledger::Unchecked;
use account::{Cause, RunReport, Verdict};
use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC};
use checkers::Checker;
use scenario::{Scenario, Subject as Expected, Verb};
use sim::runner::script::Script;
use sim::runner::{self, Outcome, RunError, RunFailure, RunOptions, ScenarioRunner};
use world::World;

use crate::audit::faults::Fault;
use crate::audit::plan::Audit;
use crate::audit::results::{Impact, Subject};
use crate::audit::traffic::{TRANSACTIONAL, reader, writer};
use crate::remedy::{replicas, replication_setting};
use crate::sweep::summary::failure_reason;

/// The impacts of one run.
#[derive(Clone, Debug, Default)]
pub struct Measurement {
    pub impacts: BTreeMap<Subject, Impact>,
    /// The topics and groups that were not simulated, under the equal subject that was.
    pub represented: BTreeMap<Subject, Vec<Represented>>,
    /// Set if a guarantee was violated or Highwater itself failed.
    pub violation: Option<Verdict>,
}

/// A subject that gets the impact of an equal one.
#[derive(Clone, Debug)]
pub struct Represented {
    pub subject: Subject,
    /// The index of the run's fault, or of the subject's own unclean election.
    pub fault: usize,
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

/// Runs the scenario of [`Audit::file`] for a fault. There is no outcome if Highwater itself has failed.
pub fn measure<'a>(
    audit: &Audit,
    groups: impl Iterator<Item = &'a String>,
    fault: &Fault,
    scenario: &Scenario,
    options: &RunOptions,
) -> Result<(Measurement, Option<Outcome>), RunError> {
    let groups = groups.map(|group| (Subject::Group(group.clone()), reader(group), GROUP_TOPIC));
    let readers: Vec<_> = groups
        .chain([(Subject::Transactions, TRANSACTIONAL.to_owned(), TRANSACTION_TOPIC)])
        .filter(|(_, name, _)| scenario.clients.iter().any(|client| client.name == *name))
        .collect();
    let gaps =
        Arc::new(Mutex::new(ReadGaps(readers.iter().map(|(_, name, _)| (name.clone(), 0.0)).collect())));
    let outcome = match runner::run(scenario, &RunOptions { script: Some(gaps.clone()), ..options.clone() }) {
        Ok(outcome) => outcome,
        Err(RunError::Crash(crash)) => {
            let impacts =
                [(Subject::Cluster, Impact { failure: Some(crash.to_string()), ..Impact::default() })].into();
            return Ok((
                Measurement { impacts, violation: Some(Verdict::Crash), ..Measurement::default() },
                None,
            ));
        }
        Err(error) => return Err(error),
    };
    let (run, verdict) = (Finished { scenario, report: &outcome.report }, outcome.report.verdict);
    let violation =
        (!matches!(verdict, Verdict::Pass | Verdict::Undecided | Verdict::Expectation | Verdict::Liveness))
            .then_some(verdict);
    let mut impacts = BTreeMap::new();
    for topic in scenario.topics.iter().filter(|topic| audit.topic(&topic.name).is_some()) {
        impacts.extend(
            on_topic(&topic.name, run.report).map(|impact| (Subject::Topic(topic.name.clone()), impact)),
        );
    }
    let gaps = gaps.lock().expect("a run that panics has no outcome");
    impacts.extend(
        readers
            .into_iter()
            .map(|(subject, name, topic)| (subject, run.on_reader(&name, topic, gaps.0[&name]))),
    );

    // Unchecked messages count against the cluster, unless the impact on a topic or a group shows a failure already.
    let reports_topics = fault.allowed_outage(audit.max_outage).is_some();
    let is_reported = reports_topics && impacts.values().any(|impact| impact.failure.is_some());
    let has_unchecked = verdict == Verdict::Undecided && !is_reported;
    let cluster = Impact {
        failure: (violation.is_some() || has_unchecked || ended_early(&outcome))
            .then(|| failure_reason(run.report)),
        unavailable: run.gave_up_on(&Expected::Quorum).map(|_| NO_QUORUM.to_owned()),
        ..Impact::default()
    };
    impacts.insert(Subject::Cluster, cluster);
    let impacts = match fault.allowed_outage(audit.max_outage) {
        // As the worst impact on every topic and group, it would hide their own weaknesses.
        _ if run.has_lost_all_metadata(fault) => [(Subject::Cluster, lost_metadata(fault))].into(),
        Some(allowed) => {
            impacts.values_mut().for_each(|impact| impact.allowed_seconds = allowed.as_secs_f64());
            impacts
        }
        None => only_losses(impacts, fault, scenario),
    };
    Ok((Measurement { impacts, violation, ..Measurement::default() }, Some(outcome)))
}

const NO_QUORUM: &str =
    "Until the quorum has elected one, no partition gets a new leader and no topic is created.";

fn lost_metadata(fault: &Fault) -> Impact {
    let failure = match fault {
        Fault::PodsAreReplaced(_) => "The new pods start without the metadata log, so no topic exists.",
        _ => {
            "That disk had the only metadata log that counts. The brokers' logs remain, but no topic refers to them."
        }
    };
    Impact { loses_metadata: true, failure: Some(failure.to_owned()), ..Impact::default() }
}

/// Keeps what counts after a fault that stops any cluster. All that ephemeral storage loses has one cause.
fn only_losses(
    mut impacts: BTreeMap<Subject, Impact>,
    fault: &Fault,
    scenario: &Scenario,
) -> BTreeMap<Subject, Impact> {
    let lost = impacts.values().map(|impact| impact.lost).sum();
    let failure = impacts.remove(&Subject::Cluster).and_then(|impact| impact.failure);
    let failure =
        failure.or_else(|| unread_loss(scenario).filter(|_| matches!(fault, Fault::PodsAreReplaced(_))));
    let subject = if let Fault::UncleanElection(topic) = fault {
        Subject::Topic(topic.clone())
    } else {
        Subject::Cluster
    };
    [(subject, Impact { lost, failure, ..Impact::default() })].into()
}

/// Describes what ephemeral nodes can lose although it is none of the messages that a run reads back.
fn unread_loss(scenario: &Scenario) -> Option<String> {
    let nodes = &scenario.cluster.nodes;
    let brokers = nodes.iter().filter(|node| node.broker && node.is_ephemeral).count();
    let voters = nodes.iter().filter(|node| node.voter);
    if voters.clone().filter(|node| node.is_ephemeral).count() * 2 > voters.count() {
        return Some(
            "A majority of the voters lose the metadata log, and can elect a leader without it.".to_owned(),
        );
    }
    let topic = [GROUP_TOPIC, TRANSACTION_TOPIC]
        .into_iter()
        .find(|topic| replicas(scenario, topic) <= Some(brokers))?;
    Some(format!("A partition of {topic} can have all its replicas on these nodes."))
}

struct Finished<'a> {
    scenario: &'a Scenario,
    report: &'a RunReport,
}

impl Finished<'_> {
    /// Returns true if no voter is left with the metadata that the quorum had committed.
    fn has_lost_all_metadata(&self, fault: &Fault) -> bool {
        let mut controllers = self.scenario.cluster.nodes.iter().filter(|node| node.controller);
        let is_lost = self
            .report
            .violations
            .iter()
            .any(|found| found.name == Checker::CommittedMetadataNeverLost.name());
        match fault {
            // Apache Kafka's nodes do not show that checker's state.
            Fault::PodsAreReplaced(_) => is_lost || controllers.all(|node| node.is_ephemeral),
            _ => is_lost && controllers.count() == 1,
        }
    }

    /// Returns what an optional expectation on a subject has found, if it did not hold.
    fn gave_up_on(&self, subject: &Expected) -> Option<&str> {
        let is_about = |index: usize| matches!(&self.scenario.steps[index].verb, Verb::Expect(it) if it.condition.subject == *subject);
        self.report
            .steps
            .iter()
            .find(|step| step.gave_up && is_about(step.index))
            .map(|step| step.detail.as_str())
    }

    /// Returns the impact on a client that reads, and that needs an internal topic for its commits.
    fn on_reader(&self, client: &str, topic: &str, down_seconds: f64) -> Impact {
        let causes = longest_outage_causes(self.report, client);
        if self.gave_up_on(&Expected::Client(client.to_owned())).is_some() {
            let (brokers, needed) =
                (self.scenario.cluster.initial_brokers().len(), replicas(self.scenario, topic).unwrap_or(1));
            let failure = match replication_setting(topic).filter(|_| needed > brokers) {
                Some(setting) => format!("{topic} cannot be created, because {setting} is {needed}."),
                None => "It commits nothing in its first 30 s.".to_owned(),
            };
            return Impact {
                never_works: true,
                failure: Some(failure),
                down_seconds,
                causes,
                ..Impact::default()
            };
        }
        let found = self.gave_up_on(&Expected::Topic(topic.to_owned()));
        let unavailable = found.map(|found| format!("A partition with its state takes no writes ({found})."));
        Impact { down_seconds, causes, unavailable, ..Impact::default() }
    }
}

fn longest_outage_causes(report: &RunReport, client: &str) -> Vec<Cause> {
    let own = report.outages.iter().filter(|outage| outage.client == client);
    let longest =
        own.max_by(|a, b| a.seconds().total_cmp(&b.seconds())).filter(|outage| outage.is_explained());
    longest.map_or_else(Vec::new, |outage| outage.causes().to_vec())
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
        failure: leaderless
            .map(|state| format!("{} has no leader although all nodes are back.", state.partition))
            .or(unchecked),
        ..Impact::default()
    })
}
