//! Groups outages by their cause, and describes them in sentences.

use std::collections::BTreeSet;

use super::{OutageKind, OutageReport};
use crate::{Cause, CauseKind, Proof, condense};

/// Groups the outages of one cause. The worst group comes first, and in each group the worst outage.
pub fn grouped(outages: &[OutageReport]) -> Vec<Vec<&OutageReport>> {
    let mut worst_first: Vec<&OutageReport> = outages.iter().collect();
    let weight = |outage: &OutageReport| match outage.kind {
        // A consumer that is behind still gets its work done.
        OutageKind::Behind => 0.5 * outage.seconds(),
        // A crash says more than the stall of about the same length that follows from it.
        OutageKind::Crashed => 2.0 * outage.seconds(),
        _ => outage.seconds(),
    };
    let has_damage = |outage: &OutageReport| outage.unsuccessful() > 0 || outage.kind == OutageKind::Reset;
    worst_first.sort_by(|a, b| has_damage(b).cmp(&has_damage(a)).then(weight(b).total_cmp(&weight(a))));
    let mut groups: Vec<Vec<&OutageReport>> = Vec::new();
    for outage in worst_first {
        match groups.iter_mut().find(|group| has_same_cause(group[0], outage)) {
            Some(group) => group.push(outage),
            None => groups.push(vec![outage]),
        }
    }
    groups
}

/// Goes by the reruns if both outages have a cause, and otherwise by what their clients waited for.
fn has_same_cause(one: &OutageReport, other: &OutageReport) -> bool {
    // On Apache Kafka no waits are known, and only outages at the same time are likely to share a cause.
    if one.phases.is_empty() && other.phases.is_empty() {
        return one.kind == other.kind
            && one.from_seconds < other.to_seconds
            && other.from_seconds < one.to_seconds;
    }
    // A crash or a reset is a finding of its own, even beside a wait with the same cause.
    let is_event = |outage: &OutageReport| matches!(outage.kind, OutageKind::Crashed | OutageKind::Reset);
    if (is_event(one) || is_event(other)) && one.kind != other.kind {
        return false;
    }

    let steps = [one, other].map(|outage| outage.proof.as_ref().map(Proof::last_steps));
    if let [Some(own), Some(theirs)] = &steps
        && !(own.is_empty() && theirs.is_empty())
    {
        return own == theirs;
    }
    match [one, other].map(|outage| outage.onsets().first().copied()) {
        [None, None] => {
            one.causes().len() == other.causes().len()
                && one.causes().iter().zip(other.causes()).all(|(a, b)| a.is_like(b))
        }
        [own, theirs] => own == theirs,
    }
}

/// Names who had an outage: `shop`, or `group billing`.
pub fn subject(outage: &OutageReport) -> String {
    let is_of_group = matches!(outage.kind, OutageKind::Stalled | OutageKind::Behind | OutageKind::Reset);
    outage
        .group
        .as_ref()
        .filter(|_| is_of_group)
        .map_or_else(|| outage.client.clone(), |group| format!("group {group}"))
}

/// Returns true if an outage is one of a client, of any of its instances, or of a group such as `group billing`.
pub fn concerns(outage: &OutageReport, subject: &str) -> bool {
    let instance = outage.client.strip_prefix(subject).and_then(|rest| rest.strip_prefix('.'));
    let is_instance = instance.is_some_and(|number| number.parse::<u32>().is_ok());
    let is_group = outage.group.is_some() && outage.group.as_deref() == subject.strip_prefix("group ");
    outage.client == subject || is_instance || is_group
}

/// Describes an outage in one sentence, without its causes and without a full stop.
pub fn summary(outage: &OutageReport) -> String {
    let (who, from, seconds) = (subject(outage), outage.from_seconds, outage.seconds());
    let time = match outage.ended {
        true if seconds < 0.05 => format!("at {from:.1} s"),
        true => format!("for {seconds:.1} s, from {from:.1} s to {:.1} s", outage.to_seconds),
        false if seconds < 0.05 => format!("at {from:.1} s, and has not recovered"),
        false => format!("for {seconds:.1} s, from {from:.1} s on, and has not recovered"),
    };
    let error = outage.error.as_ref().map_or(String::new(), |error| format!(" ({error})"));
    let (all, failed) = (messages(outage.messages), messages(outage.failed));
    let place = match outage.partitions.as_slice() {
        [] => String::new(),
        [one] => format!(" for {one}"),
        [one, two] => format!(" for {one} and {two}"),
        all if all.len() == OutageReport::MAX_PARTITIONS => format!(" for {} or more partitions", all.len()),
        [one, others @ ..] => format!(" for {one} and {} more partitions", others.len()),
    };
    let wait = outage.longest_wait_seconds;
    match outage.kind {
        OutageKind::Refused => format!("{who} was refused {time}: {}", outcomes(outage, &place, &error)),
        OutageKind::Stalled => {
            format!("{who} was stalled {time}: {all}{place} waited a second or more{error}")
        }
        OutageKind::Behind => {
            format!("{who} was behind {time}: {all}{place} waited up to {wait:.1} s{error}")
        }
        OutageKind::Uncommitted => format!("{who} could not commit offsets {time}{error}"),
        OutageKind::Crashed => format!("{who} was down after an error{error} {time}"),
        OutageKind::Reset
            if outage.causes().first().is_some_and(|cause| cause.kind == CauseKind::FirstPosition) =>
        {
            format!("{who} skipped {failed}{place} {time}")
        }
        OutageKind::Reset if outage.failed > 0 => {
            format!("{who} lost its position {time}, and skipped {failed}{error}")
        }
        OutageKind::Reset => format!("{who} lost its position {time}, and went back by {all}{error}"),
    }
}

/// Counts the messages of a refused producer by their outcome.
fn outcomes(outage: &OutageReport, place: &str, error: &str) -> String {
    let errors = outage.failed_by_error.iter().map(|(name, count)| format!("{count} with {name}"));
    let mut clauses = vec![match (outage.failed, errors.len()) {
        (0, _) => format!("{}{place} had an unknown outcome{error}", messages(outage.indefinite)),
        (failed, ..2) => format!("{}{place} failed{error}", messages(failed)),
        (failed, _) => {
            format!("{}{place} failed ({})", messages(failed), errors.collect::<Vec<_>>().join(", "))
        }
    }];
    if outage.failed > 0 && outage.indefinite > 0 {
        clauses.push(format!("{} more had an unknown outcome", outage.indefinite));
    }
    if outage.messages > outage.unsuccessful() {
        clauses.push(format!("{} more waited", outage.messages - outage.unsuccessful()));
    }
    clauses.join(", and ")
}

fn messages(count: u64) -> String {
    if count == 1 { "1 message".to_owned() } else { format!("{count} messages") }
}

/// Describes a cause, with its step or its setting.
pub fn describe(cause: &Cause) -> String {
    match (&cause.step, &cause.setting) {
        (Some(step), _) => format!("{} at {:.1} s: {}", step.label, step.at_seconds, cause.text),
        (None, Some(setting)) if cause.is_setting_refuted => {
            format!("{} (but changing {} did not shorten the outage)", cause.text, setting.name)
        }
        (None, Some(setting)) => format!("{} ({setting})", cause.text),
        (None, None) => cause.text.clone(),
    }
}

/// Returns one clause for each cause. All but the first begin with "because".
pub fn clauses(causes: &[Cause]) -> impl Iterator<Item = String> {
    causes.iter().enumerate().map(|(index, cause)| match (index, &cause.step) {
        (0, _) => describe(cause),
        (_, Some(_)) => format!("because of {}", describe(cause)),
        (_, None) => format!("because {}", describe(cause)),
    })
}

/// Describes a chain of causes in one sentence, without a full stop.
pub fn because(causes: &[Cause]) -> String {
    clauses(causes).collect::<Vec<_>>().join(", ")
}

/// Describes what something has waited for as a sentence, or returns `None` for an empty chain.
pub fn observed(chain: &[Cause]) -> Option<String> {
    (!chain.is_empty()).then(|| format!("{}.", because(chain).trim_end_matches('.')))
}

/// Describes the outages of a group besides its worst one, or returns `None` if there are none.
pub fn others(group: &[&OutageReport]) -> Option<String> {
    let (worst, others) = group.split_first()?;
    if let [only] = others {
        return Some(summary(only));
    }
    let longest = others.iter().map(|outage| outage.seconds()).reduce(f64::max)?;
    let names: BTreeSet<String> = others.iter().map(|outage| subject(outage)).collect();
    let whose = match names.len() == 1 && names.contains(&subject(worst)) {
        true => String::new(),
        false => format!(" of {}", condense::list(names.iter(), ", ")),
    };
    let last = others.iter().map(|outage| outage.to_seconds).fold(0.0, f64::max);
    let failed = match others.iter().map(|outage| outage.failed).sum() {
        0 => String::new(),
        count => format!(", in which {} failed", messages(count)),
    };
    Some(format!(
        "{} more outages{whose} until {last:.1} s, the longest of {longest:.1} s{failed}",
        others.len()
    ))
}
