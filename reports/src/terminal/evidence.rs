//! The findings of the full report, each with the evidence that its block leaves out. Several checkers often detect the
//! same loss, so sentences and events that were already printed are not repeated.

use std::fmt::Write;

use account::condense::{self, MAX_ITEMS};
use account::plain::{self, counted, sanitize};
use account::{Finding, KeyEventRow, Proof, RunReport, Severity, ViolationReport, outage};

use super::{BOLD, DIM, GOOD, Page, Style, finding, outages, wrap_lines, wrapped};

/// The most violations of one finding that are described, besides those that have been analyzed.
const MAX_DESCRIBED: usize = 6;

/// Selects the findings that the full report explains.
pub(super) fn shown(findings: &[Finding]) -> Vec<&Finding> {
    let (outages, others): (Vec<_>, Vec<_>) = findings.iter().partition(|it| it.severity == Severity::Outage);
    others.into_iter().take(MAX_ITEMS).chain(outages.into_iter().take(outage::MAX_SHOWN)).collect()
}

pub(super) fn findings(page: &mut Page, report: &RunReport, findings: &[Finding]) {
    if report.violations.is_empty() {
        let is_watched = report.outages.is_empty() && !report.is_live() && report.programs.is_empty();
        let has_no_outage = is_watched && !report.clients.is_empty();
        let outages = if has_no_outage { " No producer or consumer had an outage." } else { "" };
        wrapped(page, "", "", &format!("No checker found a violation.{outages}"), GOOD);
    }

    let mut above = Vec::new();
    for finding in shown(findings) {
        page.end_paragraph();
        finding::block(page, finding, report.file.as_deref());
        for caveat in report.proof_of(finding).map(Proof::caveats).unwrap_or_default() {
            wrapped(page, "  ", "    ", &caveat, Style::new());
        }
        if let Some(first) = finding.outages.first() {
            outages::details(page, &report.outages[*first]);
        }
        violations(page, report, finding, &mut above);
    }

    let omitted = findings.iter().filter(|it| it.severity != Severity::Outage).skip(MAX_ITEMS).count();
    if omitted > 0 {
        page.end_paragraph();
        wrapped(page, "", "", &format!("... {} (--json)", counted(omitted as u64, "more finding")), DIM);
    }
}

/// Describes what each checker has seen of a finding. `above` has the violations that are on the page already.
fn violations<'a>(
    page: &mut Page,
    report: &'a RunReport,
    finding: &Finding,
    above: &mut Vec<&'a ViolationReport>,
) {
    let all = finding.violations.iter().map(|index| &report.violations[*index]);
    let mut omitted = Vec::new();

    for (position, violation) in all.enumerate() {
        if position >= MAX_DESCRIBED && violation.analysis.is_none() {
            omitted.push(violation.title());
            continue;
        }

        let has_title = position > 0 || !finding.outages.is_empty();
        if has_title {
            wrapped(page, "  ", "    ", &title(report, violation), BOLD);
        }
        describe(page, violation, finding, above);
        above.push(violation);
    }

    if !omitted.is_empty() {
        let titles = condense::list(omitted.iter(), ", ");
        wrapped(page, "  ", "    ", &format!("Also {titles} (--json describes each)"), DIM);
    }
}

fn title(report: &RunReport, violation: &ViolationReport) -> String {
    if let Some(invariant) = report.invariant_of(violation) {
        return invariant.statement();
    }
    let times = if violation.count > 1 { format!(" ({} times)", violation.count) } else { String::new() };
    format!("{}{times}, {}", violation.title(), violation.guarantee())
}

fn describe(page: &mut Page, violation: &ViolationReport, finding: &Finding, above: &[&ViolationReport]) {
    // The claim or the title of an invariant has what was found.
    let explanation = sentences(violation).filter(|_| violation.invariant().is_none());
    let is_printed = |sentence: &&str| {
        finding.what.contains(sentence)
            || above.iter().any(|it| sentences(it).any(|known| known == *sentence))
    };
    let new = Vec::from_iter(explanation.filter(|sentence| !is_printed(sentence)));
    wrapped(page, "    ", "    ", &new.join(" "), Style::new());

    let is_new =
        |text: &&String| **text != finding.what && above.iter().all(|it| it.evidence != violation.evidence);
    if let Some(evidence) = violation.evidence.as_ref().filter(is_new) {
        wrapped(page, "    ", "    ", &format!("Why this is allowed: {evidence}"), Style::new());
    }

    let Some(analysis) = &violation.analysis else { return };
    let mut printed = above.iter().filter_map(|it| it.analysis.as_ref());
    if !printed.any(|printed| contains_all(&printed.rows, &analysis.rows)) {
        key_events(page, &analysis.rows);
    }
}

fn sentences(violation: &ViolationReport) -> impl Iterator<Item = &str> {
    violation.explanation.split_inclusive(". ").map(str::trim_end)
}

/// True if all of `rows` have already been printed. Rows that only record the detection are ignored.
fn contains_all(printed: &[KeyEventRow], rows: &[KeyEventRow]) -> bool {
    rows.iter().all(|row| row.actor == account::CHECKER || printed.contains(row))
}

/// Renders the key events of a violation as a table.
fn key_events(page: &mut Page, rows: &[KeyEventRow]) {
    if rows.is_empty() {
        return;
    }
    let widest = |field: fn(&KeyEventRow) -> &String| rows.iter().map(|row| field(row).chars().count()).max();
    let (actor_width, offsets) =
        (widest(|r| &r.actor).unwrap_or(0).max(4), widest(|r| &r.offsets).unwrap_or(0).max(7));
    let event = page.width.saturating_sub(2 + 9 + 2 + actor_width + 2 + 2 + offsets).max(8);
    let _ = writeln!(page, "{DIM}    seconds  {:<actor_width$}  {:<event$}  offsets{DIM:#}", "node", "event");
    for row in rows {
        let text = sanitize(&row.event);
        for (i, line) in wrap_lines(&text, event).iter().enumerate() {
            let text = match i {
                0 => {
                    let (at, name, offsets) =
                        (row.at_seconds, plain::sanitize_line(&row.actor), &row.offsets);
                    format!("  {at:>9.3}  {name:<actor_width$}  {line:<event$}  {offsets}")
                }
                _ => format!("  {:>9}  {:<actor_width$}  {line}", "", ""),
            };
            let _ = writeln!(page, "{}", text.trim_end());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use account::ExplanationReport;

    fn found(name: &str, explanation: &str, events: &[&str]) -> ViolationReport {
        let row = |event: &&str| KeyEventRow {
            actor: "broker-1".into(),
            event: (*event).into(),
            ..Default::default()
        };
        let by =
            KeyEventRow { actor: "checker".into(), event: format!("finds {name}"), ..Default::default() };
        let rows = events.iter().map(row).chain([by]).collect();
        ViolationReport {
            name: name.into(),
            guaranteed: true,
            subject: "purchases-0".into(),
            explanation: explanation.into(),
            count: 1,
            analysis: Some(ExplanationReport { rows, ..Default::default() }),
            ..Default::default()
        }
    }

    fn page(found: &[ViolationReport]) -> String {
        let mut page = Page::new(80);
        let report = RunReport { violations: found.to_vec(), ..RunReport::default() };
        findings(&mut page, &report, &report.findings());
        anstream::adapter::strip_str(&page.text).to_string()
    }

    #[test]
    fn one_loss_found_twice_is_explained_once() {
        let lost = "Offset 7 is gone. broker-1 was killed at 3.0 s.";
        let moved = "Offset 7 has another message. broker-1 was killed at 3.0 s.";
        let page = page(&[
            found("lost-write", lost, &["appends", "dies"]),
            found("ConsistentRead", moved, &["dies"]),
        ]);
        assert_eq!(page.matches("was killed").count(), 1, "{page}");
        assert_eq!(page.matches("dies").count(), 1, "{page}");
        assert!(page.contains("has another message."), "{page}");
    }

    #[test]
    fn different_key_events_are_printed() {
        let one = found("lost-write", "Offset 7 is gone.", &["appends"]);
        let other = found("ConsistentRead", "Offset 7 is gone.", &["appends", "truncates"]);
        let page = page(&[one, other]);
        assert_eq!(page.matches("appends").count(), 2, "{page}");
        assert!(page.contains("truncates") && page.matches("is gone").count() == 1, "{page}");
    }
}
