//! Evaluates an expectation on a mirror. Counts are sums over its topics and groups, and a pause is the longest one.

use reports::{CopyCounts, GroupFailover, MirrorReport};
use scenario::{Expect, ExpectField, MirrorSubject};

use crate::runner::steps::evaluate::number;

/// Returns `Ok` if the expectation holds. Both variants describe the actual values.
pub(crate) fn holds(
    expect: &Expect,
    subject: &MirrorSubject,
    reports: &[MirrorReport],
) -> Result<String, String> {
    let is_selected = |report: &&MirrorReport| {
        (&report.source, &report.target) == (&subject.source, &subject.target)
            && subject.topic.as_ref().is_none_or(|topic| *topic == report.topic)
    };
    let selected: Vec<&MirrorReport> = reports.iter().filter(is_selected).collect();
    if selected.is_empty() {
        let topic = subject.topic.as_deref().unwrap_or("a topic");
        return Err(format!(
            "no mirror has been started that copies {topic} from {} to {}",
            subject.source, subject.target
        ));
    }
    let mut found = Vec::new();
    for (field, matcher) in &expect.fields {
        let value = value(*field, subject, &selected)
            .map_err(|reason| format!("{field}: unknown, because {reason}"))?;
        let text = if field.is_pause() {
            format!("{field} {:.1} s", value / 1e3)
        } else {
            format!("{field} {value}")
        };
        if !number(matcher, value) {
            return Err(text);
        }
        found.push(text);
    }
    Ok(found.join(", "))
}

/// Returns a count, or a pause in milliseconds, or the reason why there is none.
fn value(field: ExpectField, subject: &MirrorSubject, reports: &[&MirrorReport]) -> Result<f64, String> {
    let count = |pick: fn(&CopyCounts) -> u64| {
        Ok(reports.iter().map(|report| pick(&report.counts)).sum::<u64>() as f64)
    };
    let failovers = || reports.iter().filter_map(|report| report.failover.as_ref());
    let groups = || {
        let all = failovers().flat_map(|failover| &failover.groups);
        all.filter(|(name, _)| subject.group.as_ref().is_none_or(|group| group == *name))
            .map(|(_, group)| group)
    };
    let not_moved = |who: &str| format!("{who} moved from {} to {}", subject.source, subject.target);
    let no_group = || {
        not_moved(&subject.group.as_ref().map_or("no group has".to_owned(), |g| format!("group {g} has not")))
    };
    let reads = |pick: fn(&GroupFailover) -> u64| {
        groups().map(pick).reduce(|sum, count| sum + count).map(|sum| sum as f64).ok_or_else(no_group)
    };
    let millis = |seconds: f64| seconds * 1e3;
    match field {
        ExpectField::Copied => count(|counts| counts.copied),
        ExpectField::Behind => count(|counts| counts.behind),
        ExpectField::Missing => count(|counts| counts.missing),
        ExpectField::Duplicated => count(|counts| counts.duplicated),
        ExpectField::Aborted => count(|counts| counts.aborted),
        ExpectField::Shifted => count(|counts| counts.shifted),
        ExpectField::MissingAtFailover => {
            let missing =
                failovers().map(|failover| failover.missing as f64).reduce(|sum, count| sum + count);
            missing.ok_or_else(|| not_moved("no client has"))
        }
        ExpectField::WritePause => {
            let pauses = failovers().filter_map(|failover| failover.write_pause_seconds);
            pauses.reduce(f64::max).map(millis).ok_or_else(|| not_moved("no producer has"))
        }
        ExpectField::Reread => reads(|group| group.reads.reread),
        ExpectField::Skipped => reads(|group| group.reads.skipped),
        ExpectField::ReadPause => {
            groups().filter_map(|group| group.pause_seconds).reduce(f64::max).map(millis).ok_or_else(no_group)
        }
        other => unreachable!("the parser accepts {other} only for other subjects"),
    }
}
