//! The document of `highwater run --json`.
//!
//! The structs here are its format. Scripts rely on the names of their fields, so they are kept apart from
//! [`RunReport`], which may change freely. `None` is written as `null` unless a field says otherwise.
//! `docs/schemas/run.schema.json` describes each key for users.

mod invariant;
mod mirror;
mod outage;
mod proof;
mod scope;
mod snapshot;
mod what_if;

use std::collections::{BTreeMap, BTreeSet};

use account::{
    ClientReport, GroupReport, PartitionReport, ProgramReport, RunReport, StepReport, VerbKind,
    ViolationReport,
};
use serde::{Serialize, Serializer};
use serde_json::Value;

pub use outage::{Outage, outages};

use mirror::Mirror;

/// Returns the document as one JSON object.
pub fn document(report: &RunReport) -> Value {
    to_value(&Document::of(report))
}

/// Converts one of the project's output formats, all of which have only strings as keys.
pub fn to_value(format: &impl Serialize) -> Value {
    serde_json::to_value(format).expect("all keys of an output format are strings")
}

/// The result of one run.
#[derive(Serialize)]
struct Document<'a> {
    scenario: &'a str,
    variant: Option<&'a str>,
    seed: u64,
    /// `None` on real nodes, as are `frames` and `frame_bytes`.
    digest: Option<&'a str>,
    verdict: &'static str,
    why: Option<&'a str>,
    #[serde(flatten)]
    unsettled: outage::Unsettled<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    proof: Option<proof::Proof<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    unproved: Option<proof::Unproved>,
    virtual_seconds: f64,
    wall_seconds: f64,
    events: u64,
    frames: Option<u64>,
    frame_bytes: Option<u64>,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    clusters: &'a [String],
    summary: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    declared: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    replay: Option<&'a account::replay::ReplayReport>,
    ledger: scope::Ledger<'a>,
    faults: scope::Faults<'a>,
    idle: Vec<scope::Idle<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kafka: Option<scope::Kafka<'a>>,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    differences: &'a [String],
    steps: Vec<Step<'a>>,
    findings: Vec<account::Finding>,
    violations: Vec<Violation<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    invariants: Vec<invariant::Invariant<'a>>,
    /// Only a run that has passed is sure to have made all checks.
    #[serde(skip_serializing_if = "Option::is_none")]
    invariant_counts: Option<account::InvariantCounts>,
    outages: Vec<Outage<'a>>,
    clients: Named<'a, Client<'a>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    programs: BTreeMap<&'a str, Program<'a>>,
    groups: Named<'a, Group<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    mirrors: Vec<Mirror<'a>>,
    partitions: Named<'a, Partition<'a>>,
    coverage: Coverage<'a>,
    options: &'a BTreeMap<String, String>,
    reproduce: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    what_if: Option<what_if::WhatIf<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    schedule: Vec<ScheduledStep<'a>>,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    warnings: &'a [String],
}

/// A list that is written as an object, in its own order.
struct Named<'a, T>(Vec<(&'a str, T)>);

impl<T: Serialize> Serialize for Named<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(name, value)| (name, value)))
    }
}

/// See [`StepReport`].
#[derive(Serialize)]
struct Step<'a> {
    index: usize,
    verb: VerbKind,
    at_seconds: f64,
    held: Option<bool>,
    detail: &'a str,
    output: Option<Output<'a>>,
}

#[derive(Serialize)]
struct Output<'a> {
    stdout: &'a str,
    stderr: &'a str,
    exit: Option<i32>,
}

/// See [`ViolationReport`].
#[derive(Serialize)]
struct Violation<'a> {
    name: &'a str,
    promised: bool,
    reason: Option<&'a str>,
    evidence: Option<&'a str>,
    at_seconds: f64,
    subject: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster: Option<&'a str>,
    explanation: &'a str,
    count: u64,
    events: Option<Vec<KeyEvent<'a>>>,
    proof: proof::Proof<'a>,
    remedy: Option<Remedy<'a>>,
}

#[derive(Serialize)]
struct KeyEvent<'a> {
    at_seconds: f64,
    who: &'a str,
    event: &'a str,
    offsets: &'a str,
}

#[derive(Serialize)]
struct Remedy<'a> {
    text: &'a str,
    settings: &'a [String],
    risk: Option<&'a str>,
    helps: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    command: Option<&'a str>,
}

impl<'a> Remedy<'a> {
    fn of(remedy: &'a account::RemedyReport) -> Remedy<'a> {
        Remedy {
            text: &remedy.text,
            settings: &remedy.settings,
            risk: remedy.risk.as_deref(),
            helps: remedy.helps,
            command: remedy.command.as_deref(),
        }
    }
}

/// See [`ClientReport`].
#[derive(Serialize)]
struct Client<'a> {
    sent: u64,
    acked: u64,
    failed: u64,
    indefinite: u64,
    lost: u64,
    duplicated: u64,
    received: u64,
    processed: u64,
    committed: u64,
    aborted: u64,
    last_error: Option<&'a str>,
    latency_ms: Option<Latency>,
}

#[derive(Serialize)]
struct Latency {
    p50: f64,
    p99: f64,
    max: f64,
}

/// See [`ProgramReport`].
#[derive(Serialize)]
struct Program<'a> {
    starts: u64,
    delivery: Option<Delivery<'a>>,
    warnings: Vec<Warning<'a>>,
    crashes: Vec<Crash<'a>>,
    libraries: &'a [String],
    liveness_restarts: Option<u64>,
    snapshots: Vec<snapshot::Snapshot<'a>>,
}

/// See [`account::Crash`].
#[derive(Serialize)]
struct Crash<'a> {
    exit_code: i32,
    error: &'a str,
    signature: &'a str,
    count: u32,
    first_at_seconds: f64,
    text: &'a str,
}

#[derive(Serialize)]
struct Delivery<'a> {
    guarantee: &'static str,
    inputs: u64,
    processed: u64,
    missing: u64,
    duplicates: u64,
    dead_letters: &'a BTreeMap<String, u64>,
    without_result: u64,
    same_state: Option<bool>,
    accepts_any: bool,
}

#[derive(Serialize)]
struct Warning<'a> {
    name: &'static str,
    text: &'a str,
}

/// See [`GroupReport`].
#[derive(Serialize)]
struct Group<'a> {
    state: &'a str,
    members: u64,
    rebalances: u64,
    committed: &'a BTreeMap<String, i64>,
    lag: i64,
    processed: u64,
    reprocessed: u64,
    missed: u64,
}

#[derive(Serialize)]
struct Partition<'a> {
    leader: Option<i32>,
    leader_epoch: i32,
    replicas: &'a [i32],
    isr: &'a [i32],
    elr: &'a [i32],
    log_end: Option<i64>,
    high_watermark: Option<i64>,
}

#[derive(Serialize)]
struct Coverage<'a> {
    events: &'a BTreeSet<&'static str>,
    states: u64,
    sometimes_missed: &'a [String],
}

#[derive(Serialize)]
struct ScheduledStep<'a> {
    chaos: usize,
    /// Not rounded: replaying the schedule needs every nanosecond.
    at_seconds: f64,
    step: &'a Value,
}

impl<'a> Document<'a> {
    /// Borrows the content of a report.
    fn of(report: &'a RunReport) -> Document<'a> {
        let simulated = !report.is_live();
        let scheduled = |s: &'a account::ScheduledStep| ScheduledStep {
            chaos: s.chaos,
            at_seconds: s.at_seconds,
            step: &s.step,
        };
        Document {
            scenario: &report.scenario,
            variant: report.variant.as_deref(),
            seed: report.seed,
            digest: simulated.then_some(&report.digest),
            verdict: report.verdict.name(),
            why: report.reason.as_deref(),
            unsettled: outage::unsettled(report),
            proof: matches!(report.verdict, account::Verdict::Expectation | account::Verdict::Liveness)
                .then(|| proof::proof(report.proof.as_ref())),
            unproved: report.unproved.map(proof::unproved),
            virtual_seconds: round(report.virtual_seconds, 3),
            wall_seconds: round(report.wall_seconds, 4),
            events: report.events,
            frames: simulated.then_some(report.frames),
            frame_bytes: simulated.then_some(report.frame_bytes),
            clusters: &report.clusters,
            summary: report.summary(),
            declared: report.unsettled.declared.clause(),
            replay: report.scope.replay.as_deref(),
            ledger: scope::ledger(&report.ledger),
            faults: scope::faults(&report.scope),
            idle: scope::idle(&report.scope),
            kafka: scope::kafka(&report.scope),
            differences: &report.scope.differences,
            steps: report.steps.iter().map(step).collect(),
            findings: report.findings(),
            violations: report.violations.iter().map(violation).collect(),
            invariants: report.invariants.iter().map(|it| invariant::invariant(report, it)).collect(),
            invariant_counts: Some(report.invariant_counts())
                .filter(|counts| report.verdict == account::Verdict::Pass && counts.built_in > 0),
            outages: outages(&report.outages),
            clients: Named(report.clients.iter().map(|(name, c)| (name.as_str(), client(c))).collect()),
            programs: report.programs.iter().map(|(name, p)| (name.as_str(), program(p))).collect(),
            groups: Named(report.groups.iter().map(|(name, g)| (name.as_str(), group(g))).collect()),
            mirrors: report.mirrors.iter().map(mirror::mirror).collect(),
            partitions: Named(
                report.partitions.iter().map(|p| (p.partition.as_str(), partition(p))).collect(),
            ),
            coverage: Coverage {
                events: &report.coverage.events,
                states: report.coverage.states.count(),
                sometimes_missed: &report.coverage.sometimes_missed,
            },
            options: &report.options,
            reproduce: &report.reproduce,
            what_if: what_if::of(report),
            warnings: &report.warnings,
            schedule: report.schedule.iter().map(scheduled).collect(),
        }
    }
}

fn program(program: &ProgramReport) -> Program<'_> {
    let delivery = program.delivery.as_ref().map(|delivery| Delivery {
        guarantee: delivery.guarantee,
        inputs: delivery.inputs,
        processed: delivery.processed,
        missing: delivery.missing(),
        duplicates: delivery.duplicates,
        dead_letters: &delivery.dead_letters,
        without_result: delivery.without_result,
        same_state: delivery.same_state,
        accepts_any: delivery.accepts_any,
    });
    let warnings = program.warnings.iter().map(|warning| Warning { name: warning.name, text: &warning.text });
    let crashes = program.crashes.iter().map(|crash| Crash {
        exit_code: crash.exit_code,
        error: &crash.error,
        signature: &crash.signature,
        count: crash.count,
        first_at_seconds: round(crash.first_at_seconds, 3),
        text: &crash.text,
    });
    Program {
        starts: program.starts,
        delivery,
        warnings: warnings.collect(),
        crashes: crashes.collect(),
        libraries: &program.libraries,
        liveness_restarts: program.liveness_restarts,
        snapshots: program.snapshots.iter().map(snapshot::snapshot).collect(),
    }
}

fn step(step: &StepReport) -> Step<'_> {
    Step {
        index: step.index,
        verb: step.verb,
        at_seconds: round(step.at_seconds, 3),
        held: step.held,
        detail: &step.detail,
        output: step.output.as_ref().map(|o| Output { stdout: &o.stdout, stderr: &o.stderr, exit: o.exit }),
    }
}

fn violation(violation: &ViolationReport) -> Violation<'_> {
    let events = violation.analysis.as_ref().map(|story| {
        let events = story.rows.iter().map(|row| KeyEvent {
            at_seconds: round(row.at_seconds, 3),
            who: &row.actor,
            event: &row.event,
            offsets: &row.offsets,
        });
        events.collect()
    });
    let remedy = violation.analysis.as_ref().and_then(|story| story.remedy.as_ref());
    Violation {
        name: &violation.name,
        promised: violation.guaranteed,
        reason: violation.reason.as_deref(),
        evidence: violation.evidence.as_deref(),
        at_seconds: round(violation.at_seconds, 3),
        subject: &violation.subject,
        cluster: violation.cluster.as_deref(),
        explanation: &violation.explanation,
        proof: proof::proof(violation.proof.as_ref()),
        count: violation.count,
        events,
        remedy: remedy.map(Remedy::of),
    }
}

fn client(client: &ClientReport) -> Client<'_> {
    let latency =
        |[p50, p99, max]: [f64; 3]| Latency { p50: round(p50, 3), p99: round(p99, 3), max: round(max, 3) };
    Client {
        sent: client.sent,
        acked: client.acked,
        failed: client.failed,
        indefinite: client.indefinite,
        lost: client.lost,
        duplicated: client.duplicated,
        received: client.received,
        processed: client.processed,
        committed: client.committed,
        aborted: client.aborted,
        last_error: client.last_error.as_deref(),
        latency_ms: client.latency_ms.map(latency),
    }
}

fn group(group: &GroupReport) -> Group<'_> {
    Group {
        state: &group.state,
        members: group.members,
        rebalances: group.rebalances,
        committed: &group.committed,
        lag: group.lag,
        processed: group.processed,
        reprocessed: group.reprocessed,
        missed: group.missed,
    }
}

fn partition(partition: &PartitionReport) -> Partition<'_> {
    Partition {
        leader: partition.leader,
        leader_epoch: partition.leader_epoch,
        replicas: &partition.replicas,
        isr: &partition.isr,
        elr: &partition.elr,
        log_end: partition.log_end,
        high_watermark: partition.high_watermark,
    }
}

/// Rounds away digits that would only add noise when documents are compared.
fn round(value: f64, digits: i32) -> f64 {
    let factor = 10f64.powi(digits);
    (value * factor).round() / factor
}
