//! The key `invariants` of the document.

use account::{Extreme, InvariantKind, InvariantOutcome, InvariantReport, OutcomeKind, RunReport, Side};
use serde::Serialize;

use super::outage::{Cause, cause};
use super::round;

/// See [`InvariantReport`].
#[derive(Serialize)]
pub(super) struct Invariant<'a> {
    name: &'a str,
    kind: InvariantKind,
    condition: &'a str,
    /// `None` for a closure.
    line: Option<usize>,
    outcome: OutcomeKind,
    summary: String,
    /// The moment at which it was broken or reached.
    at_seconds: Option<f64>,
    since_seconds: Option<f64>,
    found: Option<&'a str>,
    causes: Vec<Cause>,
    closest: Vec<Closest<'a>>,
    grace_seconds: Option<f64>,
    longest_breach_seconds: f64,
    unmeasured_seconds: f64,
    unmeasured_reason: Option<&'a str>,
}

#[derive(Serialize)]
struct Closest<'a> {
    label: &'a str,
    side: Side,
    value: f64,
    unit: &'a str,
    at_seconds: f64,
}

pub(super) fn invariant<'a>(run: &RunReport, report: &'a InvariantReport) -> Invariant<'a> {
    let mut json = Invariant {
        name: &report.name,
        kind: report.kind,
        condition: &report.condition,
        line: (report.line > 0).then_some(report.line),
        outcome: report.status(),
        summary: report.result(),
        at_seconds: None,
        since_seconds: None,
        found: None,
        causes: run.invariant_causes(report).iter().map(cause).collect(),
        closest: report.closest.iter().map(closest).collect(),
        grace_seconds: report.grace_seconds,
        longest_breach_seconds: round(report.longest_breach_seconds, 3),
        unmeasured_seconds: round(report.unmeasured_seconds, 3),
        unmeasured_reason: report.unmeasured_reason.as_deref(),
    };

    match &report.outcome {
        InvariantOutcome::Broken { at_seconds, since_seconds, found, .. } => {
            json.at_seconds = Some(round(*at_seconds, 3));
            json.since_seconds = Some(round(*since_seconds, 3));
            json.found = Some(found);
        }
        InvariantOutcome::Reached { at_seconds } => json.at_seconds = Some(round(*at_seconds, 3)),
        InvariantOutcome::NeverMeasured { reason } | InvariantOutcome::Undecided { reason } => {
            json.unmeasured_reason = Some(reason)
        }
        InvariantOutcome::Held | InvariantOutcome::NotReached => {}
    }
    json
}

fn closest(extreme: &Extreme) -> Closest<'_> {
    Closest {
        label: &extreme.label,
        side: extreme.side,
        value: round(extreme.value, 3),
        unit: extreme.unit.trim_start(),
        at_seconds: round(extreme.at_seconds, 3),
    }
}
