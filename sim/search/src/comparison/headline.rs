//! Sums up a comparison in one sentence, such as `PASS becomes VIOLATION: "two copies" is broken`.
//!
//! The verdicts come first, and then the differences in the order of their weight. A gain never stands alone if
//! something has got worse, since the reader would take the change for a remedy.

use account::plain::{counted, decimal, thousands};
use account::{Finding, RunReport, Verdict, ViolationReport};

use super::extent::Extent;
use super::{
    BROKEN, FAULTS, HARM, NEVER_MEASURED, NOT_REACHED, Total, WORK, distinct_violations, invariant_names,
    invariant_result, is_same, occurrences,
};

/// The table has the other differences.
const MAX_CLAUSES: usize = 2;
/// Figures that timing alone can move are alike if the smaller one is at least this share of the larger one.
const ALIKE_SHARE: f64 = 0.95;
/// The same for latencies, which vary more.
const ALIKE_LATENCY_SHARE: f64 = 0.8;

struct Difference {
    text: String,
    is_worse: bool,
}

pub(super) fn of(original: &RunReport, changed: &RunReport) -> String {
    let verdicts = match (original.verdict_label(), changed.verdict_label()) {
        (before, after) if before == after => format!("{after} in both runs"),
        (before, after) => format!("{before} becomes {after}"),
    };

    let mut all = differences(original, changed);
    if all.is_empty() {
        return format!("{verdicts}, with about the same figures");
    }

    let last = MAX_CLAUSES - 1;
    if let Some(first_worse) = all.iter().position(|it| it.is_worse).filter(|at| *at > last) {
        all.swap(last, first_worse);
    }
    let clauses: Vec<String> = all.into_iter().take(MAX_CLAUSES).map(|it| it.text).collect();
    format!("{verdicts}: {}", clauses.join("; "))
}

/// Returns the differences, the most important first.
fn differences(original: &RunReport, changed: &RunReport) -> Vec<Difference> {
    let mut all = Vec::from_iter(new_failure(original, changed));
    all.extend(invariants(original, changed));

    // With fewer faults, all other figures can improve for that reason alone.
    all.extend(count(&FAULTS, original, changed, |before, after| after < before).filter(|it| it.is_worse));

    let harm =
        HARM.iter().filter_map(|total| count(total, original, changed, |before, after| after > before));
    all.extend(harm);
    all.extend(violations(original, changed));
    all.extend(longest_outage(original, changed));

    let work =
        WORK.iter().filter(|it| !are_alike((it.of)(original) as f64, (it.of)(changed) as f64, ALIKE_SHARE));
    all.extend(work.filter_map(|total| count(total, original, changed, |before, after| after < before)));
    all.extend(median_latency(original, changed));
    all
}

/// Returns the reason for a new verdict that no violation explains.
fn new_failure(original: &RunReport, changed: &RunReport) -> Option<Difference> {
    let is_new = changed.verdict_label() != original.verdict_label();
    let has_violation = changed.verdict == Verdict::Violation && !changed.lacks_violation();
    let reason = changed.reason.as_ref().filter(|_| is_new && !has_violation)?.lines().next()?;
    Some(Difference { text: reason.trim_end_matches(['.', ':']).to_owned(), is_worse: true })
}

/// Returns the invariants whose result differs, those that have got worse first.
fn invariants(original: &RunReport, changed: &RunReport) -> Vec<Difference> {
    let mut all = Vec::new();
    for name in invariant_names(original, changed) {
        let result = invariant_result(name, changed);
        if result != invariant_result(name, original) {
            let is_worse = [BROKEN, NOT_REACHED, NEVER_MEASURED].contains(&result);
            all.push(Difference { text: format!("\"{name}\" is {result}"), is_worse });
        }
    }
    all.sort_by_key(|it| !it.is_worse);
    all
}

fn count(
    total: &Total,
    original: &RunReport,
    changed: &RunReport,
    is_worse: fn(u64, u64) -> bool,
) -> Option<Difference> {
    let before = (total.of)(original);
    let after = (total.of)(changed);
    (before != after).then(|| Difference {
        text: format!("{} {} instead of {}", counted(after, total.noun), total.participle, thousands(before)),
        is_worse: is_worse(before, after),
    })
}

/// Returns the violations that only the changed run has, and then those that only the original has.
fn violations(original: &RunReport, changed: &RunReport) -> Vec<Difference> {
    // One event is one clause: the checkers that see a loss or a duplicate add nothing to its count.
    let has_risen = HARM[..2].iter().any(|total| (total.of)(changed) > (total.of)(original));
    let has_fallen = HARM[..2].iter().any(|total| (total.of)(changed) < (total.of)(original));

    let mut all = Vec::new();
    for found in distinct_violations(original, changed) {
        match (occurrences(found, original), occurrences(found, changed)) {
            (0, _) if !has_risen => all.push(Difference { text: claim(found, changed), is_worse: true }),
            (_, 0) if !has_fallen => {
                let text = format!("only in the original run, {}", claim(found, original));
                all.push(Difference { text, is_worse: false });
            }
            _ => {}
        }
    }
    all.sort_by_key(|it| !it.is_worse);
    all.dedup_by(|one, other| one.text == other.text);
    all
}

/// Returns the claim of the finding to which a violation of `run` belongs.
fn claim(violation: &ViolationReport, run: &RunReport) -> String {
    let includes = |finding: &Finding| {
        finding.violations.iter().any(|index| is_same(&run.violations[*index], violation))
    };
    run.findings().into_iter().find(includes).map_or_else(|| violation.title(), |finding| finding.claim)
}

fn longest_outage(original: &RunReport, changed: &RunReport) -> Option<Difference> {
    let before = Extent::of_longest(original);
    let after = Extent::of_longest(changed);

    let text = match (before.is_gone(), after.is_gone()) {
        (true, true) => return None,
        (false, false) if after.is_about(before) => return None,
        (true, false) => format!("an outage of {} is new", after.cell()),
        (false, true) => format!("the outage of {} is gone", before.cell()),
        (false, false) => format!("the longest outage takes {} instead of {}", after.cell(), before.cell()),
    };
    Some(Difference { text, is_worse: after.is_longer_than(before) })
}

/// Compares the slowest producer of each run.
fn median_latency(original: &RunReport, changed: &RunReport) -> Option<Difference> {
    let median = |run: &RunReport| {
        run.clients
            .values()
            .filter_map(|client| client.latency_ms)
            .map(|[median, ..]| median)
            .reduce(f64::max)
    };
    let before = median(original)?;
    let after = median(changed)?;
    (!are_alike(before, after, ALIKE_LATENCY_SHARE)).then(|| Difference {
        text: format!(
            "the median acknowledgement takes {} ms instead of {} ms",
            decimal(after),
            decimal(before)
        ),
        is_worse: after > before,
    })
}

fn are_alike(one: f64, other: f64, share: f64) -> bool {
    one.min(other) >= share * one.max(other)
}
