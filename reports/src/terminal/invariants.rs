//! The lines below a verdict that say how many invariants held, and how close the scenario's own ones came.

use account::{OutcomeKind, RunReport, Verdict};

use super::{CAUTION, Page, Style, Verbosity, wrapped};

/// The default report says how close each invariant came, if there are at most this many.
const MAX_MARGINS: usize = 2;
const UNREACHED: &str = "A sweep fails if none of its runs reaches a \"sometimes\" invariant.";

pub(super) fn conclude(page: &mut Page, report: &RunReport, verbosity: Verbosity) {
    if report.verdict != Verdict::Pass {
        // A report that is not quiet has the broken ones among its findings.
        if verbosity == Verbosity::Quiet {
            other_failures(page, report);
        }
        return;
    }
    if verbosity == Verbosity::Quiet && report.invariants.is_empty() {
        return;
    }

    if let Some(summary) = report.invariant_counts().summary() {
        wrapped(page, "  ", "    ", &summary, Style::new());
    }
    for invariant in report.invariants.iter().filter(|it| it.status() != OutcomeKind::Broken) {
        let mut line = |predicate: &str, style| {
            wrapped(page, "    ", "      ", &format!("\"{}\" {predicate}", invariant.name), style);
        };
        let is_good = matches!(invariant.status(), OutcomeKind::Held | OutcomeKind::Reached);
        if !is_good {
            line(&invariant.result(), CAUTION);
        } else if verbosity != Verbosity::Normal || report.invariants.len() <= MAX_MARGINS {
            line(&invariant.result(), Style::new());
        }
        if let Some(gap) = invariant.gap() {
            line(&gap, CAUTION);
        }
    }
    if report.invariants.iter().any(|it| it.status() == OutcomeKind::NotReached) {
        wrapped(page, "  ", "    ", UNREACHED, CAUTION);
    }
}

/// Names the broken invariants besides the reason for the verdict. The others may not have seen the whole scenario.
fn other_failures(page: &mut Page, report: &RunReport) {
    let broken = report.invariants.iter().filter(|it| it.status() == OutcomeKind::Broken);
    for invariant in broken.filter(|it| Some(*it) != report.deciding_invariant()) {
        wrapped(page, "  ", "    ", &format!("Also, {}", invariant.statement()), Style::new());
    }
}
