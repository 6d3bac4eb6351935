//! The JSON documents of `check`, `explore` and `shrink`. Users' scripts read them, so keys are only ever added.

use jepsen::{Case, History, KeyName, Verdict};
use search::explore::findings::Run;
use search::shrink::Progress;
use serde::Serialize;
use serde_json::Value;

/// Serializes a document without line breaks.
pub fn to_line(document: &impl Serialize) -> String {
    serde_json::to_string(document).expect("these documents have only string keys")
}

/// The output of `check --json`.
#[derive(Serialize)]
pub struct Check<'a> {
    file: &'a str,
    /// `true`, `false` or `"unknown"`, like Jepsen's `:valid?`.
    valid: Value,
    found: Vec<Anomaly<'a>>,
    never_sent: Vec<NeverSent>,
}

#[derive(Serialize)]
struct Anomaly<'a> {
    name: &'a str,
    allowed: Option<&'a str>,
    count: usize,
    cases: Vec<AnomalyCase<'a>>,
}

#[derive(Serialize)]
struct AnomalyCase<'a> {
    explanation: &'a str,
    operations: Vec<Operation>,
}

#[derive(Serialize)]
struct Operation {
    line: usize,
    process: i64,
}

#[derive(Serialize)]
struct NeverSent {
    line: usize,
    /// A number or a string, as in the history.
    key: Value,
    value: i64,
}

impl<'a> Check<'a> {
    /// `line_at` maps a byte offset in the file to its line number.
    pub fn new(
        file: &'a str,
        history: &History,
        verdict: &'a Verdict,
        line_at: impl Fn(usize) -> usize,
    ) -> Self {
        let line = |index: usize| line_at(history.ops[index].span.start);
        let operation = |&index: &usize| Operation { line: line(index), process: history.ops[index].process };
        let case = |case: &'a Case| AnomalyCase {
            explanation: &case.text,
            operations: case.ops.iter().map(operation).collect(),
        };
        let found = verdict.found.iter().map(|found| Anomaly {
            name: found.name,
            allowed: found.allowed,
            count: found.cases.len(),
            cases: found.cases.iter().map(case).collect(),
        });
        let never_sent = verdict.unknown.iter().map(|&(index, key, value)| {
            let key = match &history.keys[key] {
                KeyName::Number(number) => Value::from(*number),
                KeyName::Text(text) => Value::from(text.as_str()),
            };
            NeverSent { line: line(index), key, value }
        });
        let valid = match (verdict.is_valid(), verdict.unknown.is_empty()) {
            (true, false) => Value::from("unknown"),
            (valid, _) => Value::from(valid),
        };
        Check { file, valid, found: found.collect(), never_sent: never_sent.collect() }
    }
}

/// One line of `explore --jsonl`.
#[derive(Serialize)]
pub struct ExploreRun<'a> {
    seed: u64,
    verdict: &'a str,
    cause: Option<&'a str>,
    #[serde(rename = "why")]
    reason: &'a str,
    digest: &'a str,
    virtual_seconds: f64,
    violations: Vec<ExploreViolation<'a>>,
    partitions_per_broker: usize,
    exempt_findings: Vec<&'a str>,
    waived_expectations: Vec<&'a str>,
    long_outages: u64,
    unexplained_outages: &'a [String],
    reproduce: Option<String>,
}

#[derive(Serialize)]
struct ExploreViolation<'a> {
    name: &'a str,
    #[serde(rename = "promised")]
    guaranteed: bool,
    subject: &'a str,
}

impl<'a> ExploreRun<'a> {
    pub fn new(run: &'a Run, reproduce: String) -> Self {
        let summary = &run.summary;
        let violations = summary.violations.iter().map(|violation| ExploreViolation {
            name: &violation.name,
            guaranteed: violation.promised,
            subject: &violation.subject,
        });
        ExploreRun {
            seed: summary.seed,
            verdict: summary.verdict.name(),
            cause: run.cause.as_deref(),
            reason: &summary.reason,
            digest: &summary.digest,
            virtual_seconds: summary.virtual_seconds,
            violations: violations.collect(),
            partitions_per_broker: run.partitions_per_broker,
            exempt_findings: run.exempt_findings.iter().copied().collect(),
            waived_expectations: run.waived_expectations.iter().copied().collect(),
            long_outages: run.long_outages,
            unexplained_outages: &run.unexplained_outages,
            reproduce: run.cause.as_ref().map(|_| reproduce),
        }
    }
}

/// The output of `shrink --json`.
#[derive(Serialize)]
pub struct Shrink<'a> {
    pub file: String,
    pub seed: u64,
    pub shows: String,
    pub verdict: &'a str,
    pub violations: Vec<&'a str>,
    pub before: ScenarioSize,
    pub after: ScenarioSize,
    pub attempts: u64,
    pub finished: bool,
    pub reproduce: &'a str,
}

#[derive(Serialize)]
pub struct ScenarioSize {
    steps: usize,
    nodes: usize,
    clients: usize,
    virtual_seconds: f64,
}

impl From<&Progress> for ScenarioSize {
    fn from(progress: &Progress) -> Self {
        let Progress { steps, nodes, clients, virtual_seconds, .. } = *progress;
        ScenarioSize { steps, nodes, clients, virtual_seconds }
    }
}
