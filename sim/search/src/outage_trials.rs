//! Runs the same seed with each remedy for an outage, until the outage is at most half as bad.

use reports::{OutageKind, OutageReport, RemedyReport, RunReport, Verdict};
use scenario::Scenario;
use sim::runner::{self, RunError, RunOptions};

use crate::proof::symptom::{is_event, may_be_same};
use crate::remedy::outage::candidates;
use crate::trial::{Budget, Remedy, Trials};

/// The number of runs for all outages together, unless the effort is unlimited.
const MAX_TRIALS: usize = 4;

/// Adds a remedy to the worst outage of each of the `causes` worst causes. `unlimited` removes the limit on the number
/// of runs.
pub(crate) fn try_remedies(
    scenario: &Scenario,
    options: &RunOptions,
    report: &mut RunReport,
    causes: usize,
    unlimited: bool,
) -> Result<(), RunError> {
    if report.outages.is_empty() || report.verdict == Verdict::Interrupted {
        return Ok(());
    }
    let scenario = runner::drawn(scenario, options)?;
    let index_of =
        |outage: &OutageReport| report.outages.iter().position(|known| std::ptr::eq(known, outage));
    let groups = reports::outage::grouped(&report.outages);
    let worst: Vec<usize> = groups.iter().take(causes).filter_map(|group| index_of(group[0])).collect();
    let mut trials =
        Trials::new(options, report, if unlimited { Budget::Unlimited } else { Budget::Runs(MAX_TRIALS) });
    let try_for = |index: &usize| {
        let outage = &report.outages[*index];
        let (Remedy { text, settings, .. }, result) = trials
            .first_effective(candidates(&scenario, outage), |trial| improvement(outage, report, trial))?;
        Some(RemedyReport { text: format!("{text}, {result}"), settings, helps: Some(true) })
    };
    let remedies: Vec<Option<RemedyReport>> = worst.iter().map(try_for).collect();
    for (index, remedy) in worst.into_iter().zip(remedies) {
        report.outages[index].remedy = remedy;
    }
    Ok(())
}

/// Describes what has become of an outage in another run, if it is at most half as bad.
fn improvement(outage: &OutageReport, before: &RunReport, after: &RunReport) -> Option<String> {
    let is_same = |other: &&OutageReport| {
        // A consumer may be behind for a reason of its own, which a remedy for its stall does not address.
        let is_related = other.kind != OutageKind::Behind || outage.kind == OutageKind::Behind;
        let is_related = is_related
            && (outage.kind != OutageKind::Reset
                || other.kind == OutageKind::Reset
                || other.kind == OutageKind::Crashed);
        is_related && may_be_same(outage, other, before)
    };
    let remaining: Vec<&OutageReport> = after.outages.iter().filter(is_same).collect();
    if is_event(outage) && remaining.iter().any(|other| other.kind == outage.kind) {
        return None;
    }

    let seconds = remaining.iter().map(|other| other.seconds()).fold(0.0, f64::max);
    let failed: u64 = remaining.iter().map(|other| other.unsuccessful()).sum();
    let is_gone = remaining.is_empty() || (seconds < 0.05 && failed == 0 && outage.kind != OutageKind::Reset);
    match (is_gone, outage.unsuccessful()) {
        (true, 0) if outage.seconds() >= 1.0 => {
            Some(format!("there is no outage, instead of one of {:.1} s", outage.seconds()))
        }
        (true, _) => Some("there is no outage".to_owned()),
        _ if 2.0 * seconds > outage.seconds()
            || 2 * failed > outage.unsuccessful()
            || outage.kind == OutageKind::Reset =>
        {
            None
        }
        (_, 0) => Some(format!("the outage is {seconds:.1} s instead of {:.1} s", outage.seconds())),
        (_, before) => Some(format!(
            "the outage is {seconds:.1} s instead of {:.1} s, and {failed} messages fail instead of {before}",
            outage.seconds()
        )),
    }
}
