//! The lines below a verdict that say what it does not cover, and why.

use std::collections::BTreeMap;

use account::ledger::{Reader, Unread, UnreadReason};
use account::logged_errors::LoggedErrors;
use account::plain::thousands;
use account::scope::{IdleClient, Unapplied, UnappliedFault};
use account::{MirrorReport, ProblemKind, RunReport, condense};

/// The largest number of sentences of one kind.
const MAX_SENTENCES: usize = 4;

pub(super) fn sentences(report: &RunReport) -> Vec<String> {
    let unchecked = report.ledger.total().unchecked.into_iter().map(|(why, count)| {
        let subject = if count == 1 { "message was" } else { "messages were" };
        format!("{} {subject} not checked, because {}.", thousands(count), why.reason())
    });
    let has_idle_finding = report.unsettled.problems.iter().any(|it| it.kind == ProblemKind::IdleClients);
    let mut kinds: [Vec<String>; 10] = [
        set_aside(&report.unsettled.set_aside).into_iter().collect(),
        unchecked.collect(),
        report.ledger.unread.iter().map(unread).collect(),
        report.mirrors.iter().filter_map(behind).collect(),
        report.scope.idle.iter().filter(|_| !has_idle_finding).map(idle).collect(),
        faults(&report.scope.unapplied_faults),
        report.scope.withheld_faults.lines().iter().map(|line| format!("{line}.")).collect(),
        report.scope.kafka_errors.iter().map(LoggedErrors::sentence).collect(),
        skipped(&report.scope.skipped_checkers).into_iter().collect(),
        report.scope.differences.iter().map(|difference| format!("{difference}.")).collect(),
    ];
    for sentences in kinds.iter_mut().filter(|sentences| sentences.len() > MAX_SENTENCES) {
        let omitted = sentences.split_off(MAX_SENTENCES - 1).len();
        sentences.push(format!("... {omitted} more like this (--json lists them)"));
    }
    kinds.concat()
}

fn set_aside(unmet: &[String]) -> Option<String> {
    (!unmet.is_empty()).then(|| format!("Set aside: {}.", condense::list(unmet.iter(), ", ")))
}

fn skipped(checkers: &[&str]) -> Option<String> {
    (!checkers.is_empty()).then(|| {
        format!("These checkers need the inner state of nodes, and did not run: {}.", checkers.join(", "))
    })
}

fn unread(Unread { reader, topic, reason, records }: &Unread) -> String {
    let (noun, verb, pronoun) =
        if *records == 1 { ("record", "was", "it") } else { ("records", "were", "them") };
    let action = if matches!(reader, Reader::Mirror(_)) { "copied" } else { "processed" };
    let (kind, name) = reader.parts();
    let reason = match reason {
        UnreadReason::Skipped => format!("{kind} {name} skipped {pronoun}"),
        UnreadReason::BeforeStart => format!("{kind} {name} began to read at a later offset"),
        UnreadReason::Expired => format!("retention removed {pronoun} before {kind} {name} got there"),
        UnreadReason::Deleted => format!("deleted before {kind} {name} got there"),
    };
    format!("{} {noun} of {topic} {verb} never {action}: {reason}.", thousands(*records))
}

fn behind(MirrorReport { source, target, topic, counts, .. }: &MirrorReport) -> Option<String> {
    let count = counts.missing - counts.missed.total();
    let (noun, verb) = if count == 1 { ("message", "has") } else { ("messages", "have") };
    (count > 0)
        .then(|| format!("{} {noun} of {source}/{topic} {verb} no copy on {target}.", thousands(count)))
}

fn idle(client: &IdleClient) -> String {
    match &client.reason {
        Some(reason) => format!("{}: {}.", client.summary(), reason.trim_end_matches('.')),
        None => format!("{}.", client.summary()),
    }
}

fn faults(unapplied: &[UnappliedFault]) -> Vec<String> {
    let mut by_reason: BTreeMap<Unapplied, Vec<String>> = BTreeMap::new();
    for fault in unapplied {
        by_reason.entry(fault.reason).or_default().push(format!("{} in step {}", fault.verb, fault.step));
    }
    let sentence = |(reason, mut steps): (Unapplied, Vec<String>)| {
        let reason = match reason {
            Unapplied::NeverFired => "Never fired",
            Unapplied::HitNothing => "No effect, because it found nothing to act on",
            Unapplied::AlreadyDown => "No effect, because the process was down",
            Unapplied::Failed => "Could not be applied",
            Unapplied::NotReached => "Not reached",
        };
        // The faults of chaos share their step.
        steps.dedup();
        format!("{reason}: {}.", condense::list(steps.iter(), ", "))
    };
    by_reason.into_iter().map(sentence).collect()
}
