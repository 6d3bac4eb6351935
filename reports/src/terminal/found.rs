//! Renders the checkers' findings. Several checkers often detect the same loss, so explanations that were
//! already printed are not repeated.

use std::fmt::Write;

use super::{BAD, BOLD, DIM, GOOD, Page, Style, lines, wrapped};
use crate::condense;
use crate::plain::{self, shown};
use crate::{RemedyReport, StoryRow, ViolationReport};

pub(super) fn violations(page: &mut Page, violations: &[ViolationReport]) {
    if violations.is_empty() {
        let _ = writeln!(page, "{GOOD}No checker found anything.{GOOD:#}");
        return;
    }
    let findings = condense::findings(violations);
    for (i, v) in findings.shown.iter().enumerate() {
        let above = &findings.shown[..i];
        let promised = guarantee(v);
        let times = if v.count > 1 { format!(" ({} times)", v.count) } else { String::new() };
        let title = format!("{} on {}{times}, {promised}", v.name, v.subject);
        wrapped(page, "", "  ", &title, if v.promised { BAD.bold() } else { BOLD });
        wrapped(page, "  ", "  ", &new_sentences(v, above), Style::new());
        if let Some(evidence) = &v.evidence {
            let first = above.iter().find(|other| other.evidence == v.evidence);
            let evidence = first.map_or_else(|| evidence.clone(), |first| as_for(first));
            wrapped(page, "  ", "  ", &format!("Why this is allowed: {evidence}"), Style::new());
        }
        let Some(story) = &v.story else { continue };
        let mut stories = above.iter().filter_map(|v| v.story.as_ref());
        if !stories.any(|told| tells_all(&told.rows, &story.rows)) {
            decisive(page, &story.rows);
        }
        let Some(remedy) = &story.remedy else { continue };
        match above.iter().find(|v| v.story.as_ref().is_some_and(|other| other.remedy == story.remedy)) {
            Some(first) => {
                wrapped(page, "  ", "  ", &format!("What would have prevented it: {}", as_for(first)), GOOD);
            }
            None => prevented(page, remedy),
        }
    }
    for alike in &findings.omitted {
        let (first, times) = (alike[0], alike.iter().map(|v| v.count).sum::<u64>());
        let title = format!("{} on {} more ({times} times), {}", first.name, alike.len(), guarantee(first));
        wrapped(page, "", "  ", &title, if first.promised { BAD.bold() } else { BOLD });
        let subjects = condense::list(alike.iter().map(|v| &v.subject), ", ");
        wrapped(page, "  ", "  ", &format!("{subjects} (--json describes each)"), Style::new());
    }
}

fn guarantee(violation: &ViolationReport) -> String {
    match (&violation.reason, violation.promised) {
        (_, true) => "guarantee broken".to_owned(),
        (Some(reason), false) => format!("not promised: {reason}"),
        (None, false) => "not promised".to_owned(),
    }
}

/// Refers to an earlier finding by name, since several different ones may be above.
fn as_for(first: &ViolationReport) -> String {
    format!("as for {} on {}.", first.name, first.subject)
}

/// Returns the explanation without the sentences that were printed for an earlier finding.
fn new_sentences(violation: &ViolationReport, above: &[&ViolationReport]) -> String {
    let told: Vec<&str> = above.iter().copied().flat_map(sentences).collect();
    let new: Vec<&str> = sentences(violation).filter(|sentence| !told.contains(sentence)).collect();
    if new.is_empty() { "As above.".to_owned() } else { new.join(" ") }
}

fn sentences(violation: &ViolationReport) -> impl Iterator<Item = &str> {
    violation.explanation.split_inclusive(". ").map(str::trim_end)
}

/// True if all of `rows` have already been printed. Rows that only record the detection are ignored.
fn tells_all(told: &[StoryRow], rows: &[StoryRow]) -> bool {
    rows.iter().all(|row| row.who == crate::CHECKER || told.contains(row))
}

/// Renders the key events of a violation as a table.
fn decisive(page: &mut Page, rows: &[StoryRow]) {
    if rows.is_empty() {
        return;
    }
    let widest = |of: fn(&StoryRow) -> &String| rows.iter().map(|row| of(row).chars().count()).max();
    let (who, offsets) = (widest(|r| &r.who).unwrap_or(0).max(4), widest(|r| &r.offsets).unwrap_or(0).max(7));
    let event = page.width.saturating_sub(2 + 9 + 2 + who + 2 + 2 + offsets).max(8);
    let _ = writeln!(page, "{DIM}    seconds  {:<who$}  {:<event$}  offsets{DIM:#}", "node", "event");
    for row in rows {
        let text = shown(&row.event);
        for (i, line) in lines(&text, event).iter().enumerate() {
            let text = match i {
                0 => {
                    let (at, name, offsets) = (row.at_seconds, plain::line(&row.who), &row.offsets);
                    format!("  {at:>9.3}  {name:<who$}  {line:<event$}  {offsets}")
                }
                _ => format!("  {:>9}  {:<who$}  {line}", "", ""),
            };
            let _ = writeln!(page, "{}", text.trim_end());
        }
    }
}

/// Renders the remedy for a violation.
fn prevented(page: &mut Page, remedy: &RemedyReport) {
    let tried = match remedy.helps {
        Some(true) => ". Tried with this seed: the violation is gone.",
        Some(false) => ". Tried with this seed: the violation is still there.",
        None => ".",
    };
    let settings = match remedy.settings.is_empty() {
        true => String::new(),
        false => format!(" ({})", remedy.settings.join("; ")),
    };
    let style = if remedy.helps == Some(false) { BAD } else { GOOD };
    let text = format!("What would have prevented it: {}{settings}{tried}", remedy.text);
    wrapped(page, "  ", "  ", &text, style);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::StoryReport;

    fn found(name: &str, explanation: &str, events: &[&str]) -> ViolationReport {
        let row =
            |event: &&str| StoryRow { who: "broker-1".into(), event: (*event).into(), ..Default::default() };
        let by = StoryRow { who: "checker".into(), event: format!("finds {name}"), ..Default::default() };
        let remedy = RemedyReport { text: "with two".into(), helps: Some(true), ..Default::default() };
        ViolationReport {
            name: name.into(),
            promised: true,
            reason: None,
            evidence: None,
            at_seconds: 1.5,
            subject: "purchases-0".into(),
            explanation: explanation.into(),
            count: 1,
            story: Some(StoryReport {
                rows: events.iter().map(row).chain([by]).collect(),
                remedy: Some(remedy),
            }),
        }
    }

    fn page(found: &[ViolationReport]) -> String {
        let mut page = Page { text: String::new(), width: 80 };
        violations(&mut page, found);
        anstream::adapter::strip_str(&page.text).to_string()
    }

    #[test]
    fn one_loss_found_twice_is_told_once() {
        let lost = "Offset 7 is gone. broker-1 was killed at 3.0 s.";
        let moved = "Offset 7 has another message. broker-1 was killed at 3.0 s.";
        let page = page(&[found("lost-write", lost, &["appends", "dies"]), found("moved", moved, &["dies"])]);
        assert_eq!(page.matches("was killed").count(), 1, "{page}");
        assert_eq!(page.matches("dies").count(), 1, "{page}");
        assert!(page.contains("has another message."), "{page}");
        assert!(
            page.ends_with("What would have prevented it: as for lost-write on purchases-0.\n"),
            "{page}"
        );
    }

    #[test]
    fn another_event_is_told() {
        let one = found("lost-write", "Offset 7 is gone.", &["appends"]);
        let other = found("moved", "Offset 7 is gone.", &["appends", "truncates"]);
        let page = page(&[one, other]);
        assert_eq!(page.matches("appends").count(), 2, "{page}");
        assert!(page.contains("truncates") && page.contains("As above."), "{page}");
    }
}
