//! Puts the outcome of a what-if beside that of its original run.

pub(crate) mod extent;
mod headline;

use account::outage::{self, MAX_SHOWN};
use account::plain::thousands;
use account::{
    ComparedRow, InvariantReport, OutageKind, OutageReport, OutcomeKind, RunReport, SideBySide,
    ViolationReport, invariant_title,
};
use scenario::Scenario;

use crate::what_if::WhatIf;
use extent::{Extent, remains};

/// The most rows for violations, and for the outages of each run. The totals count the others.
const MAX_ROWS: usize = 2 * MAX_SHOWN;

const BROKEN: &str = "broken";
const NEVER_MEASURED: &str = "never measured";
const NOT_REACHED: &str = "not reached";

/// A count of both runs, such as that of "messages lost". It has a row unless it is 0 in both.
struct Total {
    noun: &'static str,
    participle: &'static str,
    of: fn(&RunReport) -> u64,
}

const FAULTS: Total = Total { noun: "fault", participle: "applied", of: |run| run.scope.applied_faults };
const OUTAGES: Total = Total { noun: "outage", participle: "", of: |run| run.outages.len() as u64 };

/// What went wrong with messages, the worst first.
const HARM: [Total; 5] = [
    Total::messages("lost", |run| run.counts().lost),
    Total::messages("duplicated", |run| run.clients.values().map(|client| client.duplicated).sum()),
    Total::messages("missed by readers", |run| run.counts().missed),
    Total::messages("failed", |run| run.clients.values().map(|it| it.failed + it.indefinite).sum()),
    Total::messages("processed again", |run| run.groups.values().map(|group| group.reprocessed).sum()),
];

const WORK: [Total; 2] = [
    Total::messages("acknowledged", |run| run.counts().acknowledged),
    Total::messages("received", |run| run.clients.values().map(|client| client.received).sum()),
];

impl Total {
    const fn messages(participle: &'static str, of: fn(&RunReport) -> u64) -> Total {
        Total { noun: "message", participle, of }
    }

    fn row(&self, original: &RunReport, changed: &RunReport) -> Option<ComparedRow> {
        let before = (self.of)(original);
        let after = (self.of)(changed);
        (before + after > 0).then(|| ComparedRow {
            name: format!("{}s {}", self.noun, self.participle).trim_end().to_owned(),
            original: thousands(before),
            what_if: thousands(after),
        })
    }
}

/// Compares two runs. `changed` is the report of `scenario`, and may be that of an experiment. Without changes, it may
/// be any other run, such as that of an edited file.
pub fn side_by_side(
    what_if: &WhatIf,
    scenario: &Scenario,
    original: &RunReport,
    changed: &RunReport,
) -> SideBySide {
    let has_same_seed = original.seed == changed.seed;
    assert!(has_same_seed || what_if.changes.is_empty(), "a what-if has the seed of its original");
    let row = |name: &str, cell: &dyn Fn(&RunReport) -> String| ComparedRow {
        name: name.to_owned(),
        original: cell(original),
        what_if: cell(changed),
    };

    let mut rows = vec![row("verdict", &|run| run.verdict_label().to_owned())];
    for name in invariant_names(original, changed) {
        let row = row(&invariant_title(name, 0), &|run| invariant_result(name, run).to_owned());
        if row.original != row.what_if || row.original == BROKEN {
            rows.push(row);
        }
    }
    rows.extend(FAULTS.row(original, changed));
    for found in distinct_violations(original, changed) {
        rows.push(row(&found.title(), &|run| match occurrences(found, run) {
            0 => "none".to_owned(),
            count => thousands(count),
        }));
    }

    rows.extend(WORK.iter().chain(&HARM).chain([&OUTAGES]).filter_map(|total| total.row(original, changed)));
    // The outages of another seed have other times, and cannot be paired.
    if has_same_seed {
        rows.extend(outage_rows(original, changed));
    }

    let set_aside = changed.steps.iter().filter(|step| step.is_set_aside);
    let mut unmet_steps: Vec<usize> = set_aside.map(|step| step.index).collect();
    unmet_steps.sort_unstable();
    unmet_steps.dedup();

    SideBySide {
        changes: what_if.shown(scenario),
        headline: headline::of(original, changed),
        original_verdict: original.verdict,
        original_digest: original.digest.clone(),
        rows,
        unmet_steps,
    }
}

fn invariant_names<'a>(original: &'a RunReport, changed: &'a RunReport) -> Vec<&'a str> {
    let is_new = |name: &&str| original.invariants.iter().all(|known| known.name != *name);
    let added = changed.invariants.iter().map(|it| it.name.as_str()).filter(is_new);
    original.invariants.iter().map(|it| it.name.as_str()).chain(added).collect()
}

/// Returns the words for a cell of the table, which can also follow "is".
fn invariant_result(name: &str, run: &RunReport) -> &'static str {
    match run.invariants.iter().find(|it| it.name == name).map(InvariantReport::status) {
        Some(OutcomeKind::Held) => "not broken",
        Some(OutcomeKind::Broken) => BROKEN,
        Some(OutcomeKind::NeverMeasured) => NEVER_MEASURED,
        Some(OutcomeKind::Undecided) => "undecided",
        Some(OutcomeKind::Reached) => "reached",
        Some(OutcomeKind::NotReached) => NOT_REACHED,
        None => "not checked",
    }
}

fn is_same(one: &ViolationReport, other: &ViolationReport) -> bool {
    one.name == other.name && one.subject == other.subject
}

/// Returns the violations of built-in checkers in either run.
fn distinct_violations<'a>(original: &'a RunReport, changed: &'a RunReport) -> Vec<&'a ViolationReport> {
    let mut distinct: Vec<&ViolationReport> = Vec::new();
    for found in [original, changed].into_iter().flat_map(|run| run.violations.iter().take(MAX_ROWS)) {
        if found.invariant().is_none() && !distinct.iter().any(|known| is_same(known, found)) {
            distinct.push(found);
        }
    }
    distinct
}

fn occurrences(violation: &ViolationReport, run: &RunReport) -> u64 {
    run.violations.iter().filter(|it| is_same(it, violation)).map(|it| it.count).sum()
}

/// Returns what has become of the original's outages, as the sentence of a remedy measures it, and then the new ones.
fn outage_rows(original: &RunReport, changed: &RunReport) -> Vec<ComparedRow> {
    let row = |named: &OutageReport, before: &[&OutageReport], after: &[&OutageReport]| ComparedRow {
        name: outage_name(named),
        original: Extent::of(before, original).cell(),
        what_if: Extent::of(after, changed).cell(),
    };

    let mut rows = Vec::new();
    let mut matched = Vec::new();
    for old in worst(original) {
        let left = remains(old, original, changed);
        rows.push(row(old, &[old], &left));
        matched.extend(left);
    }

    // Otherwise an outage may be what is left of one that has no row.
    if original.outages.len() <= MAX_ROWS {
        let new = worst(changed).into_iter().filter(|new| !matched.contains(new));
        rows.extend(new.map(|new| row(new, &[], &[new])));
    }
    rows
}

/// Returns the outages that get a row, in the order of their start. The worst one of each cause is preferred.
fn worst(run: &RunReport) -> Vec<&OutageReport> {
    let groups = outage::grouped(&run.outages);
    let others = groups.iter().flat_map(|group| group[1..].iter().copied());
    let mut worst: Vec<&OutageReport> =
        groups.iter().map(|group| group[0]).chain(others).take(MAX_ROWS).collect();
    worst.sort_by(|a, b| a.from_seconds.total_cmp(&b.from_seconds));
    worst
}

fn outage_name(named: &OutageReport) -> String {
    let kind = match named.kind {
        OutageKind::Crashed => "crash",
        OutageKind::Reset => "offset reset",
        OutageKind::Behind => "lag",
        _ => "outage",
    };
    format!("{kind} of {} at {:.1} s", outage::subject(named), named.from_seconds)
}
