//! The key `outages` of the document.

use account::outage::{self, OutagePhase, OutageReport};
use serde::Serialize;

use super::proof::{Proof, proof};
use super::{Remedy, round};

/// See [`OutageReport`].
#[derive(Serialize)]
pub struct Outage<'a> {
    kind: &'static str,
    client: &'a str,
    group: Option<&'a str>,
    partitions: &'a [String],
    from_seconds: f64,
    to_seconds: f64,
    seconds: f64,
    ended: bool,
    messages: u64,
    failed: u64,
    indefinite: u64,
    longest_wait_seconds: f64,
    error: Option<&'a str>,
    summary: String,
    explained: bool,
    proof: Proof<'a>,
    causes: Vec<Cause>,
    /// Those besides the one that `causes` belongs to.
    other_phases: Vec<Phase>,
    remedy: Option<Remedy<'a>>,
    tried: Vec<Remedy<'a>>,
}

#[derive(Serialize)]
struct Phase {
    from_seconds: f64,
    to_seconds: f64,
    seconds: f64,
    refused: u64,
    causes: Vec<Cause>,
}

#[derive(Serialize)]
pub(super) struct Cause {
    kind: &'static str,
    text: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    about: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    setting: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    step: Option<Step>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    setting_refuted: bool,
}

#[derive(Serialize)]
struct Step {
    index: usize,
    label: String,
    at_seconds: f64,
}

/// See [`account::Unsettled`].
#[derive(Serialize)]
pub(super) struct Unsettled<'a> {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    causes: Vec<Cause>,
    #[serde(skip_serializing_if = "Option::is_none")]
    advice: Option<&'a str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    out_of_sync: Vec<Cause>,
}

pub(super) fn unsettled(report: &account::RunReport) -> Unsettled<'_> {
    let unsettled = &report.unsettled;
    Unsettled {
        causes: report.failure_causes().iter().map(cause).collect(),
        advice: unsettled.advice.as_deref(),
        out_of_sync: unsettled.out_of_sync.iter().map(cause).collect(),
    }
}

pub fn outages(outages: &[OutageReport]) -> Vec<Outage<'_>> {
    outages.iter().map(one).collect()
}

fn one(outage: &OutageReport) -> Outage<'_> {
    let is_other = |phase: &&OutagePhase| outage.main_phase().is_some_and(|main| !std::ptr::eq(main, *phase));
    Outage {
        kind: outage.kind.name(),
        client: &outage.client,
        group: outage.group.as_deref(),
        partitions: &outage.partitions,
        from_seconds: round(outage.from_seconds, 3),
        to_seconds: round(outage.to_seconds, 3),
        seconds: round(outage.seconds(), 3),
        ended: outage.ended,
        messages: outage.messages,
        failed: outage.failed,
        indefinite: outage.indefinite,
        longest_wait_seconds: round(outage.longest_wait_seconds, 3),
        error: outage.error.as_deref(),
        summary: outage::summary(outage),
        explained: outage.is_explained(),
        proof: proof(outage.proof.as_ref()),
        causes: outage.causes_with_step().iter().map(cause).collect(),
        other_phases: outage.phases.iter().filter(is_other).map(phase).collect(),
        remedy: outage.remedy().map(Remedy::of),
        tried: outage.tried.iter().map(Remedy::of).collect(),
    }
}

fn phase(phase: &OutagePhase) -> Phase {
    Phase {
        from_seconds: round(phase.from_seconds, 3),
        to_seconds: round(phase.to_seconds, 3),
        seconds: round(phase.total_seconds, 3),
        refused: phase.refused,
        causes: phase.causes.iter().map(cause).collect(),
    }
}

pub(super) fn cause(cause: &account::Cause) -> Cause {
    let step = cause.step.as_ref();
    Cause {
        kind: cause.kind.name(),
        text: cause.text.clone(),
        about: cause.actor.clone(),
        setting: cause.setting.as_ref().map(ToString::to_string),
        setting_refuted: cause.is_setting_refuted,
        step: step.map(|step| Step {
            index: step.index,
            label: step.label.clone(),
            at_seconds: round(step.at_seconds, 3),
        }),
    }
}
