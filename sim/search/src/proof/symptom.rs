//! Recognises a finding, an outage or a failure of one run in another run of the same seed.

use std::mem::discriminant;

use reports::{OutageKind, OutageReport, RunReport, ViolationReport};
use sim::runner::RunFailure;

use super::suspects::Clues;
use crate::trial::Trial;

/// The seconds by which a crash, a reset or a refusal may move in another run and still be the same one.
pub(crate) const SLACK: f64 = 5.0;
/// The share of an outage that another one in its time must reach to count as it. A long one often hides short ones.
const SAME_SHARE: f64 = 0.5;

#[derive(Clone, Copy)]
pub(super) enum Symptom<'a> {
    Finding(&'a ViolationReport),
    Outage(&'a OutageReport),
    /// An unmet expectation, or a cluster that did not recover.
    Failure(&'a RunFailure),
}

impl<'a> Symptom<'a> {
    pub fn clues(self, original: &'a RunReport) -> Clues<'a> {
        match self {
            Symptom::Finding(finding) => {
                let related = || original.violations.iter().filter(|other| other.subject == finding.subject);
                let rows = related().flat_map(|it| &it.analysis).flat_map(|analysis| &analysis.rows);
                let proofs = related().filter(|it| it.reason == finding.reason).flat_map(|it| &it.proof);
                Clues {
                    until_seconds: finding.at_seconds,
                    roots: proofs.flat_map(|proof| &proof.faults).flat_map(|fault| &fault.step).collect(),
                    actors: rows.map(|row| row.actor.as_str()).collect(),
                }
            }
            Symptom::Outage(outage) => {
                let causes = || outage.causes().iter().chain(outage.phases.iter().flat_map(|it| &it.causes));
                Clues {
                    until_seconds: outage.to_seconds,
                    roots: causes().filter_map(|cause| cause.step.as_ref()).collect(),
                    actors: causes().filter_map(|cause| cause.actor.as_deref()).collect(),
                }
            }
            Symptom::Failure(_) => {
                let proofs = original.violations.iter().filter_map(|finding| finding.proof.as_ref());
                let chains = original.outages.iter().rev().flat_map(OutageReport::causes);
                let causes =
                    proofs.flat_map(|proof| &proof.faults).chain(&original.unsettled.causes).chain(chains);
                let roots = causes.filter_map(|cause| cause.step.as_ref()).collect();
                Clues { until_seconds: f64::INFINITY, roots, actors: Vec::new() }
            }
        }
    }

    /// Returns `None` if the trial has ended before the symptom could occur.
    pub fn occurs_in(self, trial: &Trial, original: &RunReport) -> Option<bool> {
        let report = &trial.report;
        let is_complete = match &trial.failure {
            None | Some(RunFailure::Expectation(_)) => true,
            Some(RunFailure::Liveness(_)) => report.verdict == original.verdict,
            Some(RunFailure::Crash(_) | RunFailure::CpuLimit(_) | RunFailure::Interrupted) => false,
        };
        let (occurs, could_occur) = match self {
            Symptom::Finding(finding) => {
                (report.violations.iter().any(|other| is_same_finding(finding, other, original)), is_complete)
            }
            Symptom::Outage(outage) => {
                (recurs(outage, report, original), is_complete || report.virtual_seconds >= outage.to_seconds)
            }
            Symptom::Failure(failure) => (
                trial.failure.as_ref().map(discriminant) == Some(discriminant(failure)),
                trial.failure.is_none(),
            ),
        };
        (occurs || could_occur).then_some(occurs)
    }
}

fn is_same_finding(finding: &ViolationReport, other: &ViolationReport, original: &RunReport) -> bool {
    let is_like = |it: &ViolationReport| (&it.name, &it.subject) == (&finding.name, &finding.subject);
    // A subject has one finding for each exemption, and each has a cause of its own.
    let is_sibling = other.reason != finding.reason
        && original.violations.iter().any(|it| is_like(it) && it.reason == other.reason);
    is_like(other) && !is_sibling
}

/// Returns true if two outages concern the same client or group, at about the same time.
pub(crate) fn is_near(outage: &OutageReport, other: &OutageReport) -> bool {
    fn parent(process: &str) -> &str {
        let instance = process.rsplit_once('.').filter(|(_, number)| number.parse::<u32>().is_ok());
        instance.map_or(process, |(parent, _)| parent)
    }
    let has_subject = parent(&other.client) == parent(&outage.client)
        || (other.group.is_some() && other.group == outage.group);
    has_subject
        && other.from_seconds <= outage.to_seconds + SLACK
        && outage.from_seconds <= other.to_seconds + SLACK
}

/// Returns the outages of a trial that may be `outage`, and are not rather one of its neighbours in the original run.
fn counterparts<'a>(
    outage: &OutageReport,
    trial: &'a RunReport,
    original: &RunReport,
) -> Vec<&'a OutageReport> {
    let is_neighbour = |other: &OutageReport| {
        let distance = |it: &OutageReport| (it.from_seconds - other.from_seconds).abs();
        let overlaps = other.from_seconds <= outage.to_seconds && outage.from_seconds <= other.to_seconds;
        let mut similar =
            original.outages.iter().filter(|it| (&it.client, it.kind) == (&other.client, other.kind));
        !overlaps && similar.any(|it| distance(it) < distance(outage))
    };
    // A setting causes its outages again and again, so any of them is this one.
    let repeats = outage.causes().last().is_some_and(|root| root.step.is_none());
    trial.outages.iter().filter(|other| is_near(outage, other) && (repeats || !is_neighbour(other))).collect()
}

fn recurs(outage: &OutageReport, trial: &RunReport, original: &RunReport) -> bool {
    match outage.kind {
        OutageKind::Crashed | OutageKind::Reset | OutageKind::Refused => {
            counterparts(outage, trial, original).iter().any(|other| other.kind == outage.kind)
        }
        OutageKind::Stalled | OutageKind::Behind | OutageKind::Uncommitted => {
            remaining_seconds(outage, trial, original) >= SAME_SHARE * outage.seconds()
        }
    }
}

/// Returns the longest part of an outage in which its client also waits in another run.
pub(super) fn remaining_seconds(outage: &OutageReport, trial: &RunReport, original: &RunReport) -> f64 {
    use OutageKind::{Behind, Refused, Stalled};
    let is_related = |other: &&OutageReport| {
        other.kind == outage.kind
            || matches!((outage.kind, other.kind), (Stalled, Refused) | (Refused | Behind, Stalled))
    };
    let setting = |of: &OutageReport| of.causes().last().and_then(|root| root.setting.clone());
    let seconds = |other: &OutageReport| {
        // A wait that a setting causes again and again has only moved.
        if setting(outage).is_some() && setting(outage) == setting(other) {
            return other.seconds();
        }
        other.to_seconds.min(outage.to_seconds) - other.from_seconds.max(outage.from_seconds)
    };
    counterparts(outage, trial, original).into_iter().filter(is_related).map(seconds).fold(0.0, f64::max)
}
