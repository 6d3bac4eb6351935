//! The summary of one run of a sweep. It is written as a line of JSON, which other programs read and from
//! which shards are merged.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;

use account::coverage::Sketch;
use account::scope::{Counts, FaultStep};
use account::withheld::WithheldFaults;
use account::{INVARIANT, ProblemKind, RunReport, Verdict};
use checkers::Checker;
use scenario::Scenario;
use serde::Serialize;
use serde_json::{Map, Value};
use sim::runner::{self, PlannedStep};

use super::failures::FailureKind;
use super::invariants::InvariantSummary;
use super::plan::{Case, Plan};

/// The result of one run.
#[derive(Clone, Debug, PartialEq)]
pub struct RunSummary {
    /// Index of the case in the plan.
    pub case: usize,
    pub seed: u64,
    pub verdict: Verdict,
    /// The reason for the failure; empty if the run passed.
    pub reason: String,
    /// `b3…`; empty if the run has none.
    pub digest: String,
    pub virtual_seconds: f64,
    /// Frames delivered.
    pub frames: u64,
    /// `None` if the run has no report, or if an earlier release wrote its line.
    pub counts: Option<Counts>,
    pub violations: Vec<FindingSummary>,
    pub invariants: Vec<InvariantSummary>,
    /// The number of built-in invariants that were checked; 0 if an earlier release wrote the line.
    pub built_in_invariants: usize,
    /// The duration of the longest outage in seconds, if there was one.
    pub longest_outage: Option<f64>,
    /// Names of the domain events.
    pub events: BTreeSet<String>,
    /// An estimate of the distinct cluster states.
    pub states: Sketch,
    /// The line of the scenario file at which a failure is reported.
    pub source_line: usize,
    /// The first line of each warning of a run with programs or on Apache Kafka, such as that it may not repeat.
    pub warnings: BTreeSet<String>,
    /// The kinds of faults that took effect.
    pub faults: BTreeSet<String>,
    pub fault_steps: Vec<FaultStep>,
    pub withheld: WithheldFaults,
    pub failure: Option<FailureKind>,
    /// Whether it has the failure that the sweep of a record looks for.
    pub same_failure: Option<bool>,
    /// The releases of Apache Kafka on which steps have started nodes, other than the first one.
    pub later_kafka_versions: BTreeSet<String>,
}

/// The reason why a line cannot be merged into a sweep.
#[derive(Debug, thiserror::Error)]
pub enum LineError {
    #[error("not a line of JSON: {0}")]
    NotJson(serde_json::Error),
    /// A key is absent, or its value has another type.
    #[error("the run's line has no valid field \"{0}\"")]
    MissingKey(&'static str),
    #[error("seed {seed} with variant {} and matrix {matrix} is not a run of this sweep", variant.as_deref().unwrap_or("none"))]
    NotInPlan { seed: u64, variant: Option<String>, matrix: Box<Value> },
    #[error(
        "this run belongs to another scenario, or was made with other --set, --mutant or --fail-on-loss options, or for other plans"
    )]
    OtherScenario,
}

/// The summary of a finding.
#[derive(Clone, Debug, PartialEq)]
pub struct FindingSummary {
    pub name: String,
    /// True if a guarantee was broken.
    pub promised: bool,
    /// True if the scenario does not allow it, so that it fails the run.
    pub forbidden: bool,
    /// A partition, a client, the quorum.
    pub subject: String,
    /// The time of the first occurrence, in virtual seconds.
    pub at_seconds: f64,
    /// The number of occurrences.
    pub count: u64,
}

/// The format of a line of `sweep --jsonl`. The names of its fields are a public interface.
#[derive(Serialize)]
struct LineJson<'a> {
    of: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    scenario: Option<&'a str>,
    variant: Option<&'a str>,
    matrix: &'a Map<String, Value>,
    seed: u64,
    verdict: &'static str,
    why: &'a str,
    digest: &'a str,
    virtual_seconds: f64,
    frames: u64,
    counts: Option<Counts>,
    violations: Vec<FoundJson<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    longest_outage_seconds: Option<f64>,
    events: &'a BTreeSet<String>,
    states: u64,
    sketch: String,
    line: usize,
    reproduce: Option<String>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    warnings: &'a BTreeSet<String>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    faults: &'a BTreeSet<String>,
    #[serde(skip_serializing_if = "WithheldFaults::is_empty")]
    withheld: &'a WithheldFaults,
    #[serde(skip_serializing_if = "Option::is_none")]
    failure: Option<&'a FailureKind>,
    #[serde(skip_serializing_if = "Option::is_none")]
    same_failure: Option<bool>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    later_kafka_versions: &'a BTreeSet<String>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    invariants: &'a [InvariantSummary],
    built_in_invariants: usize,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    fault_steps: &'a [FaultStep],
}

#[derive(Serialize)]
struct FoundJson<'a> {
    name: &'a str,
    promised: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    forbidden: bool,
    subject: &'a str,
    at_seconds: f64,
    count: u64,
}

/// Describes why a run did not pass.
pub fn failure_reason(report: &RunReport) -> String {
    let failed_step = report.steps.iter().find(|s| s.fails_run());
    match (&report.reason, failed_step, report.violations.iter().find(|v| v.guaranteed)) {
        (Some(reason), _, _) => reason.clone(),
        (None, Some(step), _) => format!("step {} ({}): {}", step.index, step.verb, step.detail),
        (None, None, Some(v)) => format!("{}: {}", v.title(), v.explanation),
        (None, None, None) => String::new(),
    }
}

impl RunSummary {
    /// Summarizes a run from its report.
    pub fn from_report(case: usize, report: &RunReport) -> RunSummary {
        let is_forbidden = |index| {
            let kind = ProblemKind::Unexpected(index);
            report.unsettled.problems.iter().any(|problem| problem.kind == kind)
        };
        let violations = report.violations.iter().enumerate().map(|(index, v)| FindingSummary {
            name: v.name.clone(),
            promised: v.guaranteed,
            forbidden: is_forbidden(index),
            subject: v.subject.clone(),
            at_seconds: v.at_seconds,
            count: v.count,
        });
        let has_processes = !report.programs.is_empty() || report.scope.kafka_version.is_some();
        let warnings = report.warnings.iter().filter(|_| has_processes);
        // Without nodes and times, the same errors of different runs add up.
        let logged =
            report.scope.kafka_errors.iter().map(|it| format!("the nodes logged errors in {}", it.logger));
        RunSummary {
            case,
            seed: report.seed,
            verdict: report.verdict,
            reason: if report.verdict == Verdict::Pass {
                String::new()
            } else {
                report.with_explanation(&failure_reason(report))
            },
            digest: report.digest.clone(),
            virtual_seconds: report.virtual_seconds,
            frames: report.frames,
            counts: Some(report.counts()),
            violations: violations.collect(),
            invariants: report.invariants.iter().map(InvariantSummary::of).collect(),
            built_in_invariants: report.scope.checkers.len(),
            longest_outage: report.outages.iter().map(|outage| round(outage.seconds())).reduce(f64::max),
            events: report.coverage.events.iter().map(|name| (*name).to_owned()).collect(),
            states: report.coverage.states.clone(),
            source_line: report.failure_line(),
            warnings: warnings
                .filter_map(|text| text.lines().next())
                .map(str::to_owned)
                .chain(logged)
                .collect(),
            faults: report.scope.applied_verbs.iter().map(|verb| (*verb).to_owned()).collect(),
            fault_steps: report.scope.fault_steps.clone(),
            withheld: report.scope.withheld_faults.clone(),
            failure: None,
            same_failure: None,
            later_kafka_versions: report.scope.later_kafka_versions.iter().cloned().collect(),
        }
    }

    /// Summarizes a run that ended without a report.
    pub fn failed(case: usize, seed: u64, verdict: Verdict, reason: String) -> RunSummary {
        RunSummary {
            case,
            seed,
            verdict,
            reason,
            digest: String::new(),
            virtual_seconds: 0.0,
            frames: 0,
            counts: None,
            violations: Vec::new(),
            invariants: Vec::new(),
            built_in_invariants: 0,
            longest_outage: None,
            events: BTreeSet::new(),
            states: Sketch::default(),
            source_line: 1,
            warnings: BTreeSet::new(),
            faults: BTreeSet::new(),
            fault_steps: Vec::new(),
            withheld: WithheldFaults::default(),
            failure: None,
            same_failure: None,
            later_kafka_versions: BTreeSet::new(),
        }
    }

    /// Returns true if this invariant is a reason for which the run has failed.
    pub fn fails_invariant(&self, name: &str) -> bool {
        matches!(&self.failure, Some(FailureKind::Invariant { name: deciding }) if deciding == name)
            || self.violations.iter().any(|it| it.forbidden && it.name == INVARIANT && it.subject == name)
    }

    /// Returns true if a violation of this checker is a reason for which the run has failed.
    pub fn fails_checker(&self, checker: Checker) -> bool {
        let name = checker.name();
        matches!(&self.failure, Some(FailureKind::Finding { checker: deciding, .. }) if deciding == name)
            || self.violations.iter().any(|it| it.forbidden && it.name == name)
    }

    /// Returns the JSON object, which contains nothing machine-dependent.
    pub fn to_json(&self, plan: &Plan) -> Value {
        let case = &plan.cases[self.case];
        let reproduce = (self.verdict != Verdict::Pass).then(|| plan.reproduce(self.seed, self.case));
        let json = LineJson {
            of: plan.fingerprint_of(self.case),
            scenario: case.member_name(),
            variant: case.variant.as_deref(),
            matrix: &case.matrix,
            seed: self.seed,
            verdict: self.verdict.name(),
            why: &self.reason,
            digest: &self.digest,
            virtual_seconds: round(self.virtual_seconds),
            frames: self.frames,
            counts: self.counts,
            violations: self.violations.iter().map(FindingSummary::to_json).collect(),
            longest_outage_seconds: self.longest_outage,
            events: &self.events,
            states: self.states.count(),
            sketch: self.states.to_text(),
            line: self.source_line,
            reproduce,
            warnings: &self.warnings,
            faults: &self.faults,
            withheld: &self.withheld,
            failure: self.failure.as_ref(),
            same_failure: self.same_failure,
            later_kafka_versions: &self.later_kafka_versions,
            invariants: &self.invariants,
            built_in_invariants: self.built_in_invariants,
            fault_steps: &self.fault_steps,
        };
        serde_json::to_value(&json).expect("all keys of a summary are strings")
    }

    /// Parses the output of [`RunSummary::to_json`]. An error names what is missing or does not belong to the
    /// plan.
    pub fn parse(text: &str, plan: &Plan) -> Result<RunSummary, LineError> {
        let value: Value = serde_json::from_str(text).map_err(LineError::NotJson)?;
        // Lines from older builds have no fingerprint of the scenario.
        let mut scenarios = plan.cases_by_scenario();
        if let Some(of) = value["of"].as_str() {
            scenarios.retain(|cases| plan.fingerprint_of(cases.start) == of);
        }

        // Only the name tells copies of one file apart. It need not match, since a shard may have run in another folder.
        // So the path with the longest common ending wins, and among those the shortest.
        let written = Path::new(value["scenario"].as_str().unwrap_or_default());
        let distance = |cases: &Range<usize>| {
            let own = Path::new(plan.cases[cases.start].member_name().unwrap_or_default());
            let common = own.iter().rev().zip(written.iter().rev()).take_while(|(a, b)| a == b).count();
            (Reverse(common), own.iter().count())
        };
        let cases = scenarios.into_iter().min_by_key(distance).ok_or(LineError::OtherScenario)?;
        RunSummary::from_json(&value, plan, cases)
    }

    /// `cases` are those of the line's scenario.
    fn from_json(value: &Value, plan: &Plan, mut cases: Range<usize>) -> Result<RunSummary, LineError> {
        let lacks = LineError::MissingKey;
        let number = |key: &'static str| value[key].as_u64().ok_or_else(|| lacks(key));
        let string = |key: &'static str| value[key].as_str().map(str::to_owned).ok_or_else(|| lacks(key));
        let list = |key: &'static str| value[key].as_array().ok_or_else(|| lacks(key));
        let matrix = value["matrix"].as_object().ok_or_else(|| lacks("matrix"))?;
        let (variant, seed) = (value["variant"].as_str(), number("seed")?);
        let is_same = |case: &Case| case.variant.as_deref() == variant && case.matrix == *matrix;
        let index = cases.find(|index| is_same(&plan.cases[*index]));
        let case = index.filter(|_| plan.seeds.position(seed).is_some()).ok_or_else(|| {
            let matrix = Box::new(value["matrix"].clone());
            LineError::NotInPlan { seed, variant: variant.map(str::to_owned), matrix }
        })?;
        let verdict = string("verdict")?;
        let strings = |key: &'static str| {
            let all: Option<BTreeSet<String>> =
                list(key)?.iter().map(|e| e.as_str().map(str::to_owned)).collect();
            all.ok_or_else(|| lacks(key))
        };
        let optional_strings =
            |key: &'static str| if value[key].is_null() { Ok(BTreeSet::new()) } else { strings(key) };
        let invariants: Option<Vec<InvariantSummary>> =
            serde_json::from_value(value["invariants"].clone()).map_err(|_| lacks("invariants"))?;
        let fault_steps: Option<Vec<FaultStep>> =
            serde_json::from_value(value["fault_steps"].clone()).map_err(|_| lacks("fault_steps"))?;
        let withheld: Option<WithheldFaults> =
            serde_json::from_value(value["withheld"].clone()).map_err(|_| lacks("withheld"))?;

        let counts: Option<Counts> =
            serde_json::from_value(value["counts"].clone()).map_err(|_| lacks("counts"))?;
        let faults = optional_strings("faults")?;
        let fault_steps = fault_steps
            .or_else(|| Some(fault_steps_by_verb(&plan.cases[case].scenario, counts?, &faults)))
            .unwrap_or_default();

        Ok(RunSummary {
            case,
            seed,
            verdict: Verdict::ALL
                .into_iter()
                .find(|v| v.name() == verdict)
                .ok_or_else(|| lacks("verdict"))?,
            reason: string("why")?,
            digest: string("digest")?,
            virtual_seconds: value["virtual_seconds"].as_f64().ok_or_else(|| lacks("virtual_seconds"))?,
            frames: number("frames")?,
            counts,
            violations: list("violations")?
                .iter()
                .map(FindingSummary::parse)
                .collect::<Option<_>>()
                .ok_or_else(|| lacks("violations"))?,
            invariants: invariants.unwrap_or_default(),
            built_in_invariants: value["built_in_invariants"]
                .as_u64()
                .unwrap_or(0)
                .min(Checker::ALL.len() as u64) as usize,
            longest_outage: value["longest_outage_seconds"].as_f64(),
            events: strings("events")?,
            states: Sketch::parse(&string("sketch")?).ok_or_else(|| lacks("sketch"))?,
            source_line: number("line")? as usize,
            warnings: optional_strings("warnings")?,
            faults,
            fault_steps,
            withheld: withheld.unwrap_or_default(),
            failure: serde_json::from_value(value["failure"].clone()).map_err(|_| lacks("failure"))?,
            same_failure: value["same_failure"].as_bool(),
            later_kafka_versions: optional_strings("later_kafka_versions")?,
        })
    }
}

/// Returns the faults of a line that names only the verbs that took effect, and not their steps.
fn fault_steps_by_verb(scenario: &Scenario, counts: Counts, verbs: &BTreeSet<String>) -> Vec<FaultStep> {
    let steps = PlannedStep::expand(&scenario.steps);
    runner::fault_steps(scenario, &steps, |planned| {
        let verb = &planned.step.verb;
        // If two steps have the verb, the line does not say which of them took effect.
        let is_only_one = || steps.iter().filter(|it| it.step.verb.kind() == verb.kind()).count() == 1;
        let has_effect =
            counts.applied_faults == counts.faults || verbs.contains(verb.kind().word()) && is_only_one();
        runner::injects_fault(scenario, verb).then_some(has_effect)
    })
}

impl FindingSummary {
    fn to_json(&self) -> FoundJson<'_> {
        let FindingSummary { name, promised, forbidden, subject, at_seconds, count } = self;
        FoundJson {
            name,
            promised: *promised,
            forbidden: *forbidden,
            subject,
            at_seconds: round(*at_seconds),
            count: *count,
        }
    }

    fn parse(value: &Value) -> Option<FindingSummary> {
        Some(FindingSummary {
            name: value["name"].as_str()?.to_owned(),
            promised: value["promised"].as_bool()?,
            forbidden: value["forbidden"] == true,
            subject: value["subject"].as_str()?.to_owned(),
            at_seconds: value["at_seconds"].as_f64()?,
            count: value["count"].as_u64()?,
        })
    }
}

/// Rounds seconds to the millisecond.
pub fn round(seconds: f64) -> f64 {
    (seconds * 1e3).round() / 1e3
}
