//! The end of a report: the verdict with what it covers, and how to repeat the run.

use std::fmt::Write;

use account::replay::ReplayReport;
use account::{RunReport, Severity, Verdict, outage, plain};

use super::{BAD, CAUTION, DIM, GOOD, Page, Style, Verbosity, finding, gaps, what_if, wrapped};

pub(super) fn verdict(page: &mut Page, report: &RunReport, verbosity: Verbosity) {
    what_if::side_by_side(page, report);
    page.end_paragraph();
    let gaps = gaps::sentences(report);
    let word = report.verdict_label();
    let style = match report.verdict {
        Verdict::Pass if report.violations.is_empty() && gaps.is_empty() => GOOD.bold(),
        Verdict::Pass | Verdict::Undecided => CAUTION.bold(),
        _ => BAD.bold(),
    };
    wrapped(
        page,
        &format!("{style}{word}{style:#}{}", report.verdict_separator()),
        &" ".repeat(word.len() + 2),
        &report.verdict_text(),
        Style::new(),
    );
    if let Some(sentence) = report.ledger.lost_by_name() {
        wrapped(page, "  ", "  ", &sentence, CAUTION);
    }
    if verbosity == Verbosity::Quiet {
        reason(page, report);
    }
    gaps.iter().for_each(|sentence| wrapped(page, "  ", "    ", sentence, CAUTION));
    if let Some(state) = outage::observed(&report.unsettled.out_of_sync) {
        wrapped(page, "  ", "    ", &format!("At the end, {state}"), CAUTION);
    }
}

/// Stands in for the blocks of findings, which a quiet report lacks.
fn reason(page: &mut Page, report: &RunReport) {
    if report.verdict == Verdict::Pass {
        let findings = report.findings();
        let violations = findings.iter().filter(|finding| finding.severity != Severity::Outage);
        return violations.for_each(|it| finding::claim(page, "  ", it));
    }
    if let Some(reason) = &report.reason {
        wrapped(page, "  ", "  ", &report.with_explanation(reason), Style::new());
    }
}

/// Says how to look for a failure that was not reproduced, or how to run a change as a what-if. That is the reader's
/// next step, and so comes last.
pub(super) fn advice(page: &mut Page, report: &RunReport) {
    if let Some(ReplayReport { recorded_failure: Some(failure), sweep: Some(sweep), .. }) =
        report.scope.replay.as_deref()
    {
        let failure = plain::sanitize_line(failure);
        let text =
            format!("The recorded run failed with {failure}. To look for that failure with other seeds:");
        wrapped(page, "  ", "    ", &text, CAUTION);
        let _ = writeln!(page, "    {}", plain::sanitize_line(sweep));
    }
    what_if::offer(page, report);
}

pub(super) fn speed_and_digest(page: &mut Page, report: &RunReport) {
    if report.is_live() {
        let _ = writeln!(page, "{DIM}{:.1} seconds on real nodes{DIM:#}", report.wall_seconds);
    } else {
        let RunReport { virtual_seconds, wall_seconds, frames, .. } = report;
        let (ms, speed) = (wall_seconds * 1e3, virtual_seconds / wall_seconds.max(1e-9));
        let _ = writeln!(
            page,
            "{DIM}{virtual_seconds:.1} virtual seconds in {ms:.0} ms ({speed:.0}x), {frames} frames{DIM:#}"
        );
        let _ = writeln!(page, "{DIM}digest {}{DIM:#}", report.digest);
    }
}

pub(super) fn command(page: &mut Page, report: &RunReport) {
    let _ = writeln!(page, "{}", plain::sanitize_line(&report.reproduce));
}
