//! Renders what the blocks of findings leave out of a run's outages.

use account::outage::{self, OutagePhase, OutageReport};
use account::{Finding, RunReport};

use super::{CAUTION, Page, Style, finding, wrapped};

/// The number of phases that are shown besides the main one, and the share of the outage that they must have.
const MAX_OTHER_PHASES: usize = 2;
const MIN_PHASE_SHARE: f64 = 0.15;
const MIN_PHASE_SECONDS: f64 = 2.0;

/// Writes the other phases of an outage, and the changes that were tried besides its fix.
pub(super) fn details(page: &mut Page, outage: &OutageReport) {
    for phase in other_phases(outage) {
        let Some(wait) = outage::observed(&phase.causes) else { continue };
        let refused =
            if phase.refused > 0 { format!(", in which {} failed", phase.refused) } else { String::new() };
        let text = format!(
            "For {:.1} s of it, from {:.1} s{refused}: {wait}",
            phase.total_seconds, phase.from_seconds
        );
        wrapped(page, "  ", "    ", &text, Style::new());
    }

    for change in outage.tried.iter().filter(|change| Some(*change) != outage.remedy()) {
        let risk = change.risk.as_ref().filter(|_| change.helps == Some(true));
        let risk = risk.map_or(String::new(), |risk| format!("; then {risk}"));
        wrapped(page, "  tried: ", "         ", &format!("{}{risk}", change.text), Style::new());
        change.command.iter().for_each(|command| finding::command(page, command));
    }
}

/// Returns the longest phases besides the main one, in order of time.
fn other_phases(outage: &OutageReport) -> Vec<&OutagePhase> {
    let is_main = |phase: &OutagePhase| outage.main_phase().is_some_and(|main| std::ptr::eq(main, phase));
    let is_long = |phase: &OutagePhase| {
        phase.total_seconds >= (MIN_PHASE_SHARE * outage.seconds()).max(MIN_PHASE_SECONDS)
    };
    let mut phases: Vec<&OutagePhase> = outage
        .phases
        .iter()
        .filter(|phase| !is_main(phase) && !phase.causes.is_empty() && (is_long(phase) || phase.refused > 0))
        .collect();
    phases.sort_by(|a, b| b.refused.cmp(&a.refused).then(b.total_seconds.total_cmp(&a.total_seconds)));
    phases.truncate(MAX_OTHER_PHASES);
    phases.sort_by(|a, b| a.from_seconds.total_cmp(&b.from_seconds));
    phases
}

/// Counts the outages that none of the `shown` findings has.
pub(super) fn count_others(page: &mut Page, report: &RunReport, shown: &[&Finding]) {
    if let Some(text) = report.outages_besides(shown) {
        // Beyond these, even the full report only counts.
        let is_full = shown.iter().filter(|finding| !finding.outages.is_empty()).count() >= outage::MAX_SHOWN;
        let option = if is_full { "--json" } else { "-v" };
        wrapped(page, "  ", "    ", &format!("{text} ({option})"), CAUTION);
    }
}

/// Writes below the verdict that a program may have waited for longer than its outages say.
pub(super) fn unseen(page: &mut Page, report: &RunReport) {
    for text in report.programs.values().filter_map(|program| program.unseen_wait.as_ref()) {
        wrapped(page, "  ", "    ", &format!("Not measured: {text}."), CAUTION);
    }
}
