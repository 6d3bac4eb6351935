//! The sentences on the outcome of a sweep, which all outputs share.

use std::fmt::Write;

use account::plain::{counted, thousands};
use account::suite::Suite;
use account::{Verdict, invariant_title};
use scenario::events::EventKind;

use super::info::SweepInfo;
use super::invariants::{InvariantTally, RunKey};
use super::plan::Plan;
use super::pool::StopReason;
use super::totals::SweepTotals;

/// The most ranges of seeds that an output lists for one failure.
pub const MAX_SEED_RANGES: usize = 10;

/// Returns a line for each check that is undecided for another reason than a missing run, which the result tells of.
pub fn gaps(suites: &[Suite]) -> Vec<String> {
    let mut lines = Vec::new();
    for suite in suites {
        let label = if suites.len() > 1 { format!("{}: ", suite.name) } else { String::new() };
        let gaps = suite.checks.iter().flat_map(|check| &check.remarks).filter(|it| it.is_gap());
        lines.extend(gaps.map(|gap| format!("{label}undecided: {}", gap.message)));
    }
    lines
}

/// Returns a text such as `3 of 100 runs failed, 2 undecided`. `runs` is the number of all runs with its noun.
pub fn tally(runs: &str, failed: u64, undecided: u64) -> String {
    match (failed, undecided) {
        (0, 0) => format!("{runs} passed"),
        (0, _) => format!("{} of {runs} undecided", thousands(undecided)),
        (_, 0) => format!("{} of {runs} failed", thousands(failed)),
        _ => format!("{} of {runs} failed, {} undecided", thousands(failed), thousands(undecided)),
    }
}

/// Returns the text beside the verdict, such as `3 of 100 runs failed, seeds 1..100`.
pub fn result(plan: &Plan, totals: &SweepTotals, info: &SweepInfo) -> String {
    let mut text = tally(&counted(totals.runs, "run"), totals.failed(), totals.count(Verdict::Undecided));
    text += &scenarios_and_unreached(plan, totals, info, |_, own| own.count(Verdict::Pass) < own.runs);
    if totals.runs < info.planned {
        let _ = write!(text, ", {} not run", thousands(info.planned - totals.runs));
    }
    let _ = write!(text, ", seeds {}", plan.seeds);
    text + &shard_and_skipped(plan)
}

/// Returns the part of a result that counts the scenarios, and the invariants that no run has reached.
pub(crate) fn scenarios_and_unreached(
    plan: &Plan,
    totals: &SweepTotals,
    info: &SweepInfo,
    has_failed: impl Fn(std::ops::Range<usize>, &SweepTotals) -> bool,
) -> String {
    let mut text = String::new();
    if !plan.members().is_empty() {
        let scenarios = totals.by_scenario(plan);
        let all = counted(scenarios.len() as u64, "scenario");
        let started = scenarios.iter().filter(|(_, totals)| totals.runs > 0).count();
        let _ = match scenarios.iter().filter(|(cases, totals)| has_failed(cases.clone(), totals)).count() {
            0 if started == scenarios.len() => write!(text, " in {all}"),
            0 => write!(text, " in {started} of {all}"),
            failed => write!(text, " in {failed} of {all}"),
        };
    }
    if let unreached @ 1.. = totals.unreached_invariants()
        && info.is_whole(totals)
    {
        let _ = write!(text, ", {} never reached", counted(unreached as u64, "invariant"));
    }
    text
}

/// Returns the end of a result, which says what this process has left out.
pub(crate) fn shard_and_skipped(plan: &Plan) -> String {
    let mut text = String::new();
    if let (index, shards @ 2..) = plan.shard {
        let _ = write!(text, ", shard {index}/{shards}");
    }
    if !plan.skipped.is_empty() {
        let _ = write!(text, ", {} skipped", counted(plan.skipped.len() as u64, "path"));
    }
    text
}

/// Returns the lines that say what the verdict covers, and what it does not.
pub fn scope(plan: &Plan, totals: &SweepTotals, info: &SweepInfo) -> Vec<String> {
    let mut lines = Vec::new();
    let stop_reason = match (info.ended, totals.same_failure) {
        (StopReason::Stopped, Some(_)) => Some("stopped at the first run with the recorded failure"),
        _ => info.stop_reason(),
    };
    lines.extend(stop_reason.filter(|_| totals.runs < info.planned).map(str::to_owned));
    let later_versions = Vec::from_iter(totals.later_kafka_versions.iter().cloned());
    lines.extend(plan.cases.first().and_then(|case| case.addons.scope_note(&later_versions)));
    lines.extend(totals.withheld.lines());
    lines.extend(summary_of_counts(totals));
    lines.extend(allowed(totals));

    for (cases, totals) in totals.by_scenario(plan) {
        let cases = &plan.cases[cases];
        if let Some(failure) = &cases[0].recorded_failure {
            let result = match totals.same_failure {
                Some((runs, (seed, _))) => {
                    format!("the same failure in {runs} of the runs, first with seed {seed}")
                }
                None => "not reproduced in any run".to_owned(),
            };
            lines.push(cases[0].label(&format!("{result}: the recorded run failed with {failure}")));
        }

        let missed = totals.sometimes_missed_in(cases);
        if !missed.is_empty() {
            let events = event_list(&missed);
            lines.push(cases[0].label(&format!("expected by \"sometimes\", but never reached: {events}")));
        }
        for (text, (runs, seed)) in &totals.warnings {
            lines.push(
                cases[0].label(&format!("warning in {runs} of the runs, first with seed {seed}: {text}")),
            );
        }
    }
    lines
}

/// Returns the lines on how many invariants held, how close each own one came, and which were never reached.
pub fn invariants(plan: &Plan, totals: &SweepTotals, info: &SweepInfo) -> Vec<String> {
    let has_passed = totals.count(Verdict::Pass) == totals.runs;
    let mut lines = Vec::from_iter(totals.invariant_counts().summary().filter(|_| has_passed));

    for (cases, own) in totals.by_scenario(plan) {
        let first = &plan.cases[cases.start];
        let name_run = |(seed, index): RunKey| match &plan.cases[index] {
            case if case.variant.is_none() && case.matrix.is_empty() => format!("seed {seed}"),
            case => format!("seed {seed} of {}", case.name()),
        };
        lines.extend(own.invariants.tallies().iter().map(|tally| first.label(&tally.describe(name_run))));
        lines.extend(own.invariants.unreached().map(|tally| first.label(&unreached(tally, totals, info))));
    }
    lines
}

/// Says what it means for the sweep that none of these runs has reached a `sometimes`.
pub(super) fn unreached(tally: &InvariantTally, totals: &SweepTotals, info: &SweepInfo) -> String {
    let title = invariant_title(&tally.name, tally.line);
    if info.is_whole(totals) {
        format!("no run reached {title}: use more seeds, or change the scenario so that it can occur")
    } else if totals.is_shard {
        format!("this shard did not reach {title}; --merge fails if no shard does")
    } else {
        format!("{title} is not reached yet; the remaining runs may reach it")
    }
}

/// Returns the lines on what the checkers found in runs that passed, and why those passed all the same.
fn allowed(totals: &SweepTotals) -> Vec<String> {
    let passed = totals.count(Verdict::Pass);
    let line = |runs: u64, outcome: &str| {
        format!("{runs} of the {passed} runs that passed {outcome}, as the scenario declares")
    };

    let mut lines = Vec::new();
    if totals.passed_with_loss > 0 {
        lines.push(line(totals.passed_with_loss, "lost acknowledged messages"));
    }
    if totals.passed_with_duplicates > 0 {
        lines.push(line(totals.passed_with_duplicates, "wrote duplicates"));
    }
    if lines.is_empty() && passed == totals.runs && !totals.violations.is_empty() {
        let names = account::condense::list(totals.violations.keys(), ", ");
        lines.push(format!(
            "the checkers found {names}, which the scenario declares or which harms no message"
        ));
    }
    lines
}

pub(super) fn summary_of_counts(totals: &SweepTotals) -> Option<String> {
    let summary = totals.counts.summary(&[]);
    match totals.counted_runs {
        0 => None,
        all if all == totals.runs => Some(summary),
        some => Some(format!("in {some} of the runs: {summary}")),
    }
}

/// Joins the names of events, each with the note that tells it from another event.
pub fn event_list(names: &[impl AsRef<str>]) -> String {
    let names = names.iter().map(AsRef::as_ref);
    let names = names.map(|name| EventKind::named(name).map_or(name.to_owned(), ToString::to_string));
    names.collect::<Vec<_>>().join(", ")
}
