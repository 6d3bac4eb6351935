//! Recognises a finding, an outage or a failure of one run in another run of the same seed.

use account::proof::{ProvedSymptom, Seen};
use account::{Cause, InvariantReport, OutageKind, OutageReport, OutcomeKind, RunReport, ViolationReport};
use checkers::suite::Finding;
use scenario::secrets::Secrets;
use scenario::{ClientKind, Scenario};
use sim::runner::RunFailure;

use super::messages;
use super::suspects::Clues;
use crate::remedy::client_of;
use crate::trial::Trial;

/// The seconds by which a wait or a refusal may move in another run and still be the same one.
pub(crate) const SLACK: f64 = 5.0;
/// The seconds by which another run may put off a finding. The longest usual wait is a group's session of 45 s.
const LATE_FINDING: f64 = 60.0;
/// Crashes or resets of one subject within this many seconds are one incident, and move together.
const ONE_INCIDENT: f64 = 1.0;
/// The share of an outage that another one in its time must reach to count as it. A long one often hides short ones.
const SAME_SHARE: f64 = 0.5;
/// A refusal of fewer seconds is an event, whose length says nothing.
const SHORT_REFUSAL: f64 = 2.0;
/// Fewer seconds would be printed as 0.0.
pub(crate) const NO_TIME: f64 = 0.05;

#[derive(Clone, Copy)]
pub(crate) enum Symptom<'a> {
    Finding(&'a ViolationReport, &'a Finding),
    /// With the violations of the invariants that it breaks. It counts as long as one of them is broken.
    Outage(&'a OutageReport, &'a [ViolationReport]),
    /// An unmet expectation, or a cluster that did not recover.
    Failure(&'a RunFailure),
}

impl<'a> Symptom<'a> {
    pub fn kind(self) -> ProvedSymptom {
        match self {
            Symptom::Finding(finding, _) if finding.invariant().is_some() => ProvedSymptom::BrokenInvariant,
            Symptom::Finding(finding, _) => ProvedSymptom::Finding(finding.subject.clone()),
            Symptom::Outage(..) => ProvedSymptom::Outage,
            Symptom::Failure(RunFailure::Expectation(_)) => ProvedSymptom::UnmetExpectation,
            Symptom::Failure(_) => ProvedSymptom::NoRecovery,
        }
    }

    /// Returns true if the symptom counts at any time of another run, so that later faults could cause it again.
    pub fn counts_at_any_time(self) -> bool {
        match self {
            Symptom::Finding(..) | Symptom::Outage(_, [_, ..]) => true,
            Symptom::Outage(outage, []) => is_event(outage),
            Symptom::Failure(_) => false,
        }
    }

    /// Returns the seconds after which an experiment has nothing more to show.
    pub fn horizon(self) -> Option<f64> {
        match self {
            Symptom::Finding(finding, found) => {
                Some(finding.at_seconds + messages::delay_of_first(found) + LATE_FINDING)
            }
            // An invariant must hold for the whole run.
            Symptom::Outage(_, [_, ..]) => None,
            // A message that still waits when a run is cut off may yet fail, and an event may only have been put off.
            Symptom::Outage(outage, _) if outage.kind == OutageKind::Refused || is_event(outage) => None,
            Symptom::Outage(outage, _) => Some(outage.to_seconds + SLACK),
            Symptom::Failure(_) => None,
        }
    }

    pub(super) fn clues(self, original: &'a RunReport) -> Clues<'a> {
        match self {
            Symptom::Finding(finding, found) => {
                let related = || original.violations.iter().filter(|other| other.subject == finding.subject);
                let rows = related().flat_map(|it| &it.analysis).flat_map(|analysis| &analysis.rows);
                let proofs = related().filter(|it| it.reason == finding.reason).flat_map(|it| &it.proof);
                let chain = original.invariant_of(finding).map_or(&[][..], InvariantReport::causes);
                let causes = proofs.flat_map(|proof| &proof.faults).chain(chain.iter().rev());
                let actors = chain.iter().flat_map(processes);
                Clues {
                    until_seconds: finding.at_seconds + messages::delay_of_first(found),
                    onset_seconds: None,
                    onsets: causes.flat_map(onsets).collect(),
                    rows: rows.clone().collect(),
                    actors: rows.map(|row| row.actor.as_str()).chain(actors).collect(),
                }
            }
            Symptom::Outage(outage, _) => Clues {
                until_seconds: outage.to_seconds,
                onset_seconds: Some(outage.from_seconds),
                onsets: outage.onsets(),
                rows: Vec::new(),
                actors: outage.phases.iter().flat_map(|phase| &phase.causes).flat_map(processes).collect(),
            },
            Symptom::Failure(_) => {
                let proofs = original.violations.iter().filter_map(|finding| finding.proof.as_ref());
                let causes =
                    proofs.flat_map(|proof| &proof.faults).chain(original.unsettled.causes.iter().rev());
                let of_outages = original.outages.iter().rev().flat_map(OutageReport::onsets);
                let onsets = causes.flat_map(onsets).chain(of_outages).collect();
                Clues { until_seconds: f64::INFINITY, onsets, ..Clues::default() }
            }
        }
    }

    /// Returns what a trial shows of the symptom. `next_fault` is the time of the first fault after the symptom.
    pub fn seen_in(
        self,
        trial: &Trial,
        original: &RunReport,
        next_fault: Option<f64>,
        scenario: &Scenario,
    ) -> Seen {
        let report = &trial.report;
        let is_complete = match &trial.failure {
            None | Some(RunFailure::Expectation(_)) => true,
            Some(RunFailure::Liveness(_)) => report.verdict == original.verdict,
            Some(RunFailure::Crash(_) | RunFailure::CpuLimit(_) | RunFailure::Interrupted) => false,
        };
        let (seen, could_occur) = match self {
            Symptom::Finding(finding, found) => {
                let seen = rest_of_finding(finding, found, trial, original, scenario);
                let has_passed = self.horizon().is_some_and(|horizon| report.virtual_seconds >= horizon)
                    && report.ledger.accounts.iter().all(|account| account.balance.unchecked.is_empty());
                (seen, (is_complete || has_passed) && is_measured(finding, report))
            }
            Symptom::Outage(outage, invariants) => {
                let mut others = counterparts(outage, report, original, next_fault);
                others.retain(|other| !is_elsewhere(outage, other, scenario));
                let seen = match invariants {
                    [] => rest_of_outage(outage, &others),
                    _ => rest_of_breach(outage, invariants, &others, report),
                };
                let has_passed = is_complete || report.virtual_seconds >= outage.to_seconds;
                (seen, has_passed && invariants.iter().all(|invariant| is_measured(invariant, report)))
            }
            Symptom::Failure(failure) => {
                (rest_of_failure(failure, trial.failure.as_ref(), &scenario.secrets), trial.failure.is_none())
            }
        };
        if could_occur || seen.occurs() == Some(true) { seen } else { Seen::EndedEarly }
    }
}

/// Returns the time of a step, or those at which a condition began.
fn onsets(cause: &Cause) -> impl Iterator<Item = f64> {
    cause.step.iter().map(|step| step.at_seconds).chain(cause.onsets.iter().copied())
}

fn processes(cause: &Cause) -> impl Iterator<Item = &str> {
    cause.actor.iter().chain(&cause.nodes).map(String::as_str)
}

fn rest_of_finding(
    finding: &ViolationReport,
    found: &Finding,
    trial: &Trial,
    original: &RunReport,
    scenario: &Scenario,
) -> Seen {
    assert_eq!(trial.report.violations.len(), trial.findings.len(), "each finding has one report");
    let all = trial.report.violations.iter().zip(&trial.findings);
    let alike: Vec<&Finding> =
        all.filter(|(other, _)| is_like_finding(finding, other, original)).map(|(_, other)| other).collect();
    if alike.is_empty() {
        return Seen::Gone;
    }

    let count = alike.iter().map(|other| other.count).sum();
    let drifts = messages::drifts(scenario, original, &trial.report);
    if alike.iter().all(|other| messages::are_disjoint(found, other, &drifts)) {
        Seen::OtherMessages(count)
    } else {
        Seen::Finding(count)
    }
}

fn rest_of_failure(failure: &RunFailure, other: Option<&RunFailure>, secrets: &Secrets) -> Seen {
    match (failure, other) {
        // Only an expectation has found something. Other checks fail with the same verdict.
        (RunFailure::Expectation(unmet), Some(RunFailure::Expectation(other)))
            if unmet.found.is_some() == other.found.is_some() =>
        {
            let found = other.found.as_ref().filter(|_| other.found != unmet.found);
            Seen::Failure(found.map(|found| secrets.hide_known(found).into_owned()))
        }
        (RunFailure::Liveness(_), Some(RunFailure::Liveness(_))) => Seen::Failure(None),
        _ => Seen::Gone,
    }
}

/// Returns false if another run lacks the finding of an invariant only because it had nothing to measure.
pub(crate) fn is_measured(finding: &ViolationReport, other: &RunReport) -> bool {
    finding.invariant().is_none()
        || other.invariant_of(finding).is_some_and(|it| it.status() != OutcomeKind::NeverMeasured)
}

fn is_like_finding(finding: &ViolationReport, other: &ViolationReport, original: &RunReport) -> bool {
    let is_like = |it: &ViolationReport| (&it.name, &it.subject) == (&finding.name, &finding.subject);
    // A subject has one finding for each exemption, and each has a cause of its own.
    let is_sibling = other.reason != finding.reason
        && original.violations.iter().any(|it| is_like(it) && it.reason == other.reason);
    is_like(other) && !is_sibling
}

/// Returns true for an outage whose harm is the same whenever it happens.
pub(crate) fn is_event(outage: &OutageReport) -> bool {
    matches!(outage.kind, OutageKind::Crashed | OutageKind::Reset)
}

/// Returns true if two outages concern the same client or group.
fn share_subject(outage: &OutageReport, other: &OutageReport) -> bool {
    fn parent(process: &str) -> &str {
        let instance = process.rsplit_once('.').filter(|(_, number)| number.parse::<u32>().is_ok());
        instance.map_or(process, |(parent, _)| parent)
    }
    parent(&other.client) == parent(&outage.client) || (other.group.is_some() && other.group == outage.group)
}

/// Returns true if an outage of another run may be `outage`: it has the same subject, and is at about the same time.
/// An event may have moved to any time, unless the original run has a nearer one of its kind.
pub(crate) fn may_be_same(outage: &OutageReport, other: &OutageReport, original: &RunReport) -> bool {
    let is_near =
        other.from_seconds <= outage.to_seconds + SLACK && outage.from_seconds <= other.to_seconds + SLACK;

    let distance = |it: &OutageReport| (it.from_seconds - other.from_seconds).abs();
    let is_nearer = |it: &OutageReport| {
        it.kind == other.kind && share_subject(it, other) && distance(it) + ONE_INCIDENT < distance(outage)
    };
    let is_moved_event =
        || is_event(outage) && other.kind == outage.kind && !original.outages.iter().any(is_nearer);

    share_subject(outage, other) && (is_near || is_moved_event())
}

/// Returns the outages of a trial that may be `outage`, and are not rather one of its neighbours in the original run.
fn counterparts<'a>(
    outage: &OutageReport,
    trial: &'a RunReport,
    original: &RunReport,
    next_fault: Option<f64>,
) -> Vec<&'a OutageReport> {
    let is_neighbour = |other: &OutageReport| {
        let distance = |it: &OutageReport| (it.from_seconds - other.from_seconds).abs();
        let overlaps = other.from_seconds <= outage.to_seconds && outage.from_seconds <= other.to_seconds;
        let mut similar =
            original.outages.iter().filter(|it| (&it.client, it.kind) == (&other.client, other.kind));
        let margin = if is_event(outage) { ONE_INCIDENT } else { 0.0 };
        !overlaps && similar.any(|it| distance(it) + margin < distance(outage))
    };
    // A setting causes its outages again and again, so any of them is this one.
    let repeats = outage.limiting_setting().is_some();
    let is_of_next_fault = |other: &OutageReport| {
        other.from_seconds > outage.to_seconds && next_fault.is_some_and(|at| other.to_seconds >= at)
    };
    let is_counterpart = |other: &&OutageReport| {
        may_be_same(outage, other, original) && !is_of_next_fault(other) && (repeats || !is_neighbour(other))
    };
    trial.outages.iter().filter(is_counterpart).collect()
}

/// Returns true if two outages of a client have no partition in common, and that is no matter of chance. It is one for a
/// group, which divides its partitions anew, and for a producer that picks them at random.
fn is_elsewhere(outage: &OutageReport, other: &OutageReport, scenario: &Scenario) -> bool {
    let has_fixed_partitions = client_of(scenario, &outage.client).is_some_and(|client| {
        matches!(
            client.kind,
            ClientKind::Producer { keys: 1.., .. } | ClientKind::Consumer { group: None, .. }
        )
    });
    // A message that fails before it has a partition counts for its whole topic.
    let is_topic = |name: &String| scenario.topics.iter().any(|topic| topic.name == *name);
    let lists_all = |it: &OutageReport| {
        (1..OutageReport::MAX_PARTITIONS).contains(&it.partitions.len())
            && !it.partitions.iter().any(is_topic)
    };
    let share_partition = outage.partitions.iter().any(|it| other.partitions.contains(it));

    has_fixed_partitions && lists_all(outage) && lists_all(other) && !share_partition
}

fn rest_of_outage(outage: &OutageReport, counterparts: &[&OutageReport]) -> Seen {
    let seconds = remaining_seconds(outage, counterparts);
    let is_event =
        is_event(outage) || (outage.kind == OutageKind::Refused && outage.seconds() < SHORT_REFUSAL);
    let recurs =
        counterparts.iter().any(|other| other.kind == outage.kind && (is_event || share_time(outage, other)));

    match outage.kind {
        _ if is_event && recurs => Seen::Outage(seconds),
        _ if seconds < NO_TIME => Seen::Gone,
        OutageKind::Refused if !recurs => Seen::OnlyWait(seconds),
        _ if seconds < SAME_SHARE * outage.seconds() => Seen::Shortened(seconds),
        _ => Seen::Outage(seconds),
    }
}

/// Judges an outage by the invariants that it breaks, since their bounds say how much of it is too much.
fn rest_of_breach(
    outage: &OutageReport,
    invariants: &[ViolationReport],
    counterparts: &[&OutageReport],
    trial: &RunReport,
) -> Seen {
    let breaks_again =
        |found: &ViolationReport| invariants.iter().any(|known| known.invariant() == found.invariant());
    match remaining_seconds(outage, counterparts) {
        seconds if trial.violations.iter().any(breaks_again) => Seen::Outage(seconds),
        seconds if seconds < NO_TIME => Seen::Gone,
        seconds => Seen::Shortened(seconds),
    }
}

fn share_time(outage: &OutageReport, other: &OutageReport) -> bool {
    has_moved(outage, other)
        || (other.from_seconds <= outage.to_seconds && outage.from_seconds <= other.to_seconds)
}

/// A wait that a setting causes again and again has only moved if it is at another time.
fn has_moved(outage: &OutageReport, other: &OutageReport) -> bool {
    outage.limiting_setting().is_some() && outage.limiting_setting() == other.limiting_setting()
}

/// Returns the seconds of an outage in which its client also waits in another run.
fn remaining_seconds(outage: &OutageReport, counterparts: &[&OutageReport]) -> f64 {
    use OutageKind::{Behind, Refused, Stalled};
    let is_related = |other: &&&OutageReport| {
        other.kind == outage.kind
            || matches!((outage.kind, other.kind), (Stalled, Refused) | (Refused | Behind, Stalled))
    };

    // Outages are in the order of their start. Those of several members of a group overlap, and count once.
    let mut seconds = 0.0;
    let mut counted_until = outage.from_seconds;
    let mut longest_moved: f64 = 0.0;
    for other in counterparts.iter().filter(is_related) {
        let end = other.to_seconds.min(outage.to_seconds);
        seconds += (end - other.from_seconds.max(counted_until)).max(0.0);
        counted_until = counted_until.max(end);
        if has_moved(outage, other) {
            longest_moved = longest_moved.max(other.seconds());
        }
    }
    longest_moved.max(seconds)
}
