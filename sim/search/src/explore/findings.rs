//! Runs generated scenarios and groups their failures by cause.

use std::sync::{Arc, Mutex};

use account::ledger::Unchecked;
use account::{OutageReport, Problem, ProblemKind, RunReport, Verdict};
use checkers::ExemptionKind;
use sim::runner::{self, Addons, Outcome, RunError, RunFailure, Setup};
use wire::ErrorCode;
use wire::sorted::{SortedMap, SortedSet};

use super::liveness::{ExecutedSteps, LivenessPhase};
use super::{GeneratedScenario, generate, name};
use crate::shrink::{CandidateRun, Goal, write};
use crate::sweep::summary::RunSummary;

/// The result of running a seed's generated scenario.
#[derive(Clone, Debug)]
pub struct Run {
    pub summary: RunSummary,
    /// The cause of the failure; `None` if the run passed.
    pub cause: Option<String>,
    /// The text of the scenario file.
    pub text: String,
    /// The largest number of replicas on one broker; 0 if the run crashed.
    pub partitions_per_broker: usize,
    /// The kinds of exemption that applied to findings of the checkers.
    pub exempt_findings: SortedSet<&'static str>,
    /// The kinds of exemption by which liveness expectations were waived.
    pub waived_expectations: SortedSet<&'static str>,
    /// The number of outages that were longer than [`LONG_OUTAGE_SECONDS`].
    pub long_outages: u64,
    /// A description of each of those whose causes do not end at a step or a setting.
    pub unexplained_outages: Vec<String>,
}

/// The length from which every outage should have a cause.
pub const LONG_OUTAGE_SECONDS: f64 = 5.0;

/// The kind of exemption for a run in which a client made no progress at all.
const SILENT_CLIENT: &str = "a client got nothing through";
/// The kind of exemption for messages that could not be checked after an allowed loss or stall, or on Apache Kafka.
const UNCHECKED_MESSAGES: &str = "messages could not be checked";

/// A generated scenario that cannot be run.
#[derive(Debug, thiserror::Error)]
#[error("error: the scenario generated from seed {seed} cannot be run: {source}\n  = help: {reproduce}")]
pub struct ExploreError {
    pub seed: u64,
    pub source: Box<RunError>,
    /// The command that repeats the run.
    pub reproduce: String,
}

/// Generates a seed's scenario and runs it, including the liveness phase.
pub fn run(seed: u64) -> Result<Run, ExploreError> {
    run_generated(generate(seed), &Addons::default(), seed, reproduce(seed))
}

/// Runs a generated scenario, including the liveness phase. `reproduce` is the command that repeats this.
pub fn run_generated(
    mut generated: GeneratedScenario,
    addons: &Addons,
    seed: u64,
    reproduce: String,
) -> Result<Run, ExploreError> {
    let written = ExecutedSteps::default();
    let liveness = Arc::new(Mutex::new(LivenessPhase::new(&generated, written.clone())));
    let options = Setup { reproduce, script: Some(liveness.clone()), ..Setup::new(seed, addons) };
    let (mut exempt_findings, mut waived_expectations) = (SortedSet::new(), SortedSet::new());
    let (mut partitions_per_broker, mut long_outages, mut unexplained_outages) = (0, 0, Vec::new());
    let (summary, cause) = match runner::run(&generated.scenario, &options) {
        Ok(outcome) => {
            let liveness = liveness.lock().expect("a run that panics has no outcome");
            exempt_findings
                .extend(outcome.findings.iter().filter_map(|found| Some(found.exemption_kind?.label())));
            waived_expectations = liveness.waived.clone();
            let excuses = excuses(&outcome, !liveness.waived.is_empty());
            waived_expectations.extend(excuses.iter().flatten().copied());
            partitions_per_broker = liveness.partitions_per_broker;
            let long = outcome.report.outages.iter().filter(|outage| outage.seconds() > LONG_OUTAGE_SECONDS);
            long_outages = long.clone().count() as u64;
            // No outage on Apache Kafka has causes.
            let has_causes = addons.nodes.is_none();
            unexplained_outages
                .extend(long.filter(|outage| has_causes && !outage.is_explained()).map(describe_unexplained));
            let tried = CandidateRun::from(outcome);
            let cause = if excuses.is_some() { None } else { cause(&tried) };
            (RunSummary::from_report(0, &tried.report), cause)
        }
        Err(RunError::Crash(crash)) => {
            let reason = crash.to_string();
            (RunSummary::failed(0, seed, Verdict::Crash, reason.clone()), Some(normalize(&reason)))
        }
        Err(source) => {
            return Err(ExploreError { seed, source: Box::new(source), reproduce: options.reproduce });
        }
    };
    let steps =
        generated.document["steps"].as_array_mut().expect("a generated scenario has an array of steps");
    steps.append(&mut written.steps());
    let text = write::text(&generated.document);
    Ok(Run {
        summary,
        cause,
        text,
        partitions_per_broker,
        exempt_findings,
        waived_expectations,
        long_outages,
        unexplained_outages,
    })
}

/// Returns the kind of exemption for each problem of a run, if it has problems and all of them have one. `has_stalled` is
/// true if Kafka allows that some part of the cluster has not recovered.
fn excuses(outcome: &Outcome, has_stalled: bool) -> Option<Vec<&'static str>> {
    let report = &outcome.report;
    let mut exemptions = outcome.findings.iter().filter_map(|found| found.exemption_kind);
    let has_loss = exemptions.any(|kind| kind.is_data_loss() && kind != ExemptionKind::Unreadable);
    let has_reason = |why: &Unchecked| match why {
        Unchecked::RealNodes => true,
        Unchecked::NoLeader | Unchecked::Unreadable => has_stalled || has_loss,
        Unchecked::NoOffset | Unchecked::InFlight | Unchecked::NotRead => false,
    };

    let excuse = |problem: &Problem| match problem.kind {
        // Random settings do not guarantee that every client can make progress.
        ProblemKind::IdleClients => (!has_exception_of_kafka(report)).then_some(SILENT_CLIENT),
        ProblemKind::UncheckedMessages => {
            report.ledger.total().unchecked.keys().all(has_reason).then_some(UNCHECKED_MESSAGES)
        }
        _ => None,
    };
    let excuses: Option<Vec<&str>> = report.unsettled.problems.iter().map(excuse).collect();
    excuses.filter(|excuses| !excuses.is_empty())
}

/// Returns whether a client's last error stands for an unexpected exception in Apache Kafka, which no setting excuses.
fn has_exception_of_kafka(report: &RunReport) -> bool {
    let mut errors = report.clients.values().filter_map(|client| client.last_error.as_deref());
    report.scope.kafka_version.is_some() && errors.any(|name| name == ErrorCode::UNKNOWN_SERVER_ERROR.name())
}

/// Describes an outage whose wait is unknown, with its client's last request.
fn describe_unexplained(outage: &OutageReport) -> String {
    format!("{}; {}", account::outage::summary(outage), account::outage::because(outage.causes()))
}

/// Returns the command line that runs a seed's scenario.
pub fn reproduce(seed: u64) -> String {
    format!("highwater run {} --seed {seed}", name(seed))
}

/// Returns the cause of a failed run, which is equal for runs that fail in the same way at the same point.
fn cause(run: &CandidateRun) -> Option<String> {
    let goal = Goal::from_run(run, None)?;
    if goal.cause.is_none() {
        return Some(goal.to_string());
    }
    let text = match &run.failure {
        Some(RunFailure::Expectation(failure)) => &failure.reason,
        // The first condition that the cluster is waiting for is enough.
        Some(RunFailure::Liveness(reason)) => run.waits.first().unwrap_or(reason),
        _ => run.report.reason.as_deref().unwrap_or_default(),
    };
    Some(format!("{}: {}", goal.verdict.name(), normalize(text)))
}

/// Replaces the words that contain digits, because names, offsets and times differ between runs.
fn normalize(text: &str) -> String {
    let first = text.lines().next().unwrap_or_default();
    let words =
        first.split(' ').map(|word| if word.contains(|c: char| c.is_ascii_digit()) { "…" } else { word });
    let mut masked: Vec<&str> = words.collect();
    masked.dedup();
    masked.join(" ")
}

/// Failed runs, grouped by cause.
#[derive(Clone, Debug, Default)]
pub struct Findings(SortedMap<String, Finding>);

/// The runs that failed with the same cause.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The first run, which is shown and shrunk.
    pub first: RunSummary,
    /// The scenario file of the first run.
    pub text: String,
    /// The seeds of all these runs.
    pub seeds: Vec<u64>,
}

impl Findings {
    /// Adds a run if it failed.
    pub fn add(&mut self, run: &Run) {
        let Some(cause) = &run.cause else { return };
        let finding = || Finding { first: run.summary.clone(), text: run.text.clone(), seeds: Vec::new() };
        self.0.entry(cause.clone()).or_insert_with(finding).seeds.push(run.summary.seed);
    }

    /// Returns the findings with their causes, ordered by their first seed.
    pub fn all(&self) -> Vec<(&str, &Finding)> {
        let mut all: Vec<(&str, &Finding)> =
            self.0.iter().map(|(cause, found)| (cause.as_str(), found)).collect();
        all.sort_by_key(|(_, found)| found.first.seed);
        all
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn cause_ignores_names_and_numbers() {
        let reason = "group g1 waits for consumer-2 since 10.5 s";
        assert_eq!(super::normalize(reason), "group … waits for … since … s");
    }
}
