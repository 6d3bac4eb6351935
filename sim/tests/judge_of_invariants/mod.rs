//! A naive judge of the invariants that a scenario states.
//!
//! Each draw runs with its invariants, and with a film instead, which goes on for the longest grace. The judge reads only
//! that film, and shares no code with the watcher. Both must agree on each outcome and on its moment. Unless the steps end
//! within a grace, the invariants must not change the digest.
//!
//! `INVARIANT_DRAWS` is the number of draws, or a range such as `17..18`. The totals are printed with `--nocapture`.

mod generator;
mod invariant;
mod moments;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use account::{InvariantKind, InvariantOutcome, OutcomeKind};
use rayon::prelude::*;
use serde_json::{Value, json};
use sim::runner::{self, Outcome, Setup};

use invariant::{Field, Invariant, Subject};
use moments::Moment;

const DEFAULT_DRAWS: u64 = 64;
const FULL_DRAWS: u64 = 256;

const NANOS_PER_MS: i64 = 1_000_000;
/// A node changes its logs and groups when it takes an input. The film has the change when that work is done.
const MAX_WORK_NANOS: i64 = NANOS_PER_MS;

/// An outcome, and its time in nanoseconds if it has one.
type Ruling = (OutcomeKind, Option<i64>);

/// Returns the ruling, and whether the steps end within a grace. They end at `end`.
fn judge(invariant: &Invariant, moments: &[Moment<'_>], end: i64) -> (Ruling, bool) {
    let partitions = match invariant.subject {
        Subject::Partition(number) => vec![number],
        Subject::Topic => moments[0].partitions.keys().copied().collect(),
        Subject::Group => vec![0],
    };
    let is_measured =
        |moment: &Moment<'_>| partitions.iter().any(|it| holds(invariant, *it, moment).is_some());
    let Some(begin) = moments.iter().position(|moment| moment.at <= end && is_measured(moment)) else {
        return ((OutcomeKind::NeverMeasured, None), false);
    };

    let first =
        partitions.iter().filter_map(|it| first_decision(invariant, *it, &moments[begin..], end)).min();
    let status = match (invariant.kind, first) {
        (InvariantKind::Sometimes, Some(_)) => OutcomeKind::Reached,
        (InvariantKind::Sometimes, None) => OutcomeKind::NotReached,
        (_, Some(_)) => OutcomeKind::Broken,
        (_, None) => OutcomeKind::Held,
    };

    let last = moments.iter().rfind(|moment| moment.at <= end).unwrap();
    let ends_in_breach = partitions.iter().any(|it| is_deciding(invariant, *it, last));
    ((status, first), ends_in_breach && first.is_none_or(|at| at >= end))
}

/// Returns when one partition, or the group, breaks an invariant or reaches a `sometimes`.
fn first_decision(invariant: &Invariant, partition: i32, moments: &[Moment<'_>], end: i64) -> Option<i64> {
    let mut onset = None;
    for (index, moment) in moments.iter().enumerate() {
        if moment.at > end && onset.is_none() {
            break;
        }
        if !is_deciding(invariant, partition, moment) {
            onset = None;
            continue;
        }

        let Some(grace_ms) = invariant.grace_ms else { return Some(moment.at) };
        let due = *onset.get_or_insert(moment.at) + grace_ms * NANOS_PER_MS;
        if moments.get(index + 1).is_none_or(|next| due < next.at) {
            return Some(due);
        }
    }
    None
}

/// Returns whether a moment is a breach, or reaches a `sometimes`. A lack of measurements counts against a grace.
fn is_deciding(invariant: &Invariant, partition: i32, moment: &Moment<'_>) -> bool {
    match holds(invariant, partition, moment) {
        Some(holds) => holds != (invariant.kind == InvariantKind::Always),
        None => invariant.grace_ms.is_some(),
    }
}

/// One field that fails decides a condition, even if another has no measurement.
fn holds(invariant: &Invariant, partition: i32, moment: &Moment<'_>) -> Option<bool> {
    let results =
        invariant.conditions.iter().map(|(field, it)| Some(it.accepts(moment.measure(*field, partition)?)));
    let results: Vec<Option<bool>> = results.collect();
    if results.contains(&Some(false)) { Some(false) } else { (!results.contains(&None)).then_some(true) }
}

fn run(document: &Value, options: &Setup) -> Outcome {
    let file = scenario::parse(Path::new("draw.json"), document.to_string());
    let scenario = file.and_then(|file| file.variant(None)).unwrap_or_else(|error| panic!("{error}"));
    runner::run(&scenario, options).unwrap()
}

fn nanos(seconds: f64) -> i64 {
    (seconds * 1e9).round() as i64
}

/// One invariant of a draw.
struct Comparison {
    draw: u64,
    invariant: Invariant,
    judged: Ruling,
    reported: Ruling,
}

impl Comparison {
    fn agrees(&self) -> bool {
        let is_exact = self.invariant.conditions.iter().all(|(field, _)| field.is_metadata());
        let tolerance = if is_exact { 0 } else { MAX_WORK_NANOS };
        let times = self.judged.1.zip(self.reported.1);
        self.judged.0 == self.reported.0
            && times.is_none_or(|(judged, reported)| (judged - reported).abs() <= tolerance)
    }
}

fn compare(draw: u64) -> Vec<Comparison> {
    let generator::Plan { mut document, invariants } = generator::draw(draw);
    let plain = run(&document, &Setup::of_seed(draw)).report;
    let last_step = plain.steps.last().unwrap();
    assert_eq!(last_step.held, Some(true), "draw {draw}: {:?}", plain.reason);
    let end = nanos(last_step.at_seconds);

    let overtime_ms = generator::GRACES_MS.into_iter().max().unwrap() + 1;
    let mut prolonged = document.clone();
    prolonged["steps"].as_array_mut().unwrap().push(json!({ "wait": format!("{overtime_ms}ms") }));
    let filmed = run(&prolonged, &Setup::of_seed(draw).filmed());
    let moments = moments::moments(filmed.film.as_ref().unwrap(), end + overtime_ms * NANOS_PER_MS);

    document["invariants"] =
        invariants.iter().enumerate().map(|(index, it)| it.to_json(&index.to_string())).collect();
    let watched = run(&document, &Setup::of_seed(draw)).report;
    assert_eq!(watched.invariants.len(), invariants.len());

    let mut comparisons = Vec::new();
    let mut has_overtime = false;
    for (invariant, report) in invariants.into_iter().zip(&watched.invariants) {
        let at = match report.outcome {
            InvariantOutcome::Broken { at_seconds, .. } | InvariantOutcome::Reached { at_seconds } => {
                Some(nanos(at_seconds))
            }
            _ => None,
        };
        let (judged, ends_within_grace) = judge(&invariant, &moments, end);
        has_overtime |= ends_within_grace;
        comparisons.push(Comparison { draw, invariant, judged, reported: (report.status(), at) });
    }
    assert!(has_overtime || watched.digest == plain.digest, "draw {draw}: {document}");
    if !comparisons.iter().all(Comparison::agrees) {
        println!("the scenario of draw {draw}: {document}");
    }
    comparisons
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn invariants_agree_with_the_film() {
    let draws = crate::judged_draws::selected("INVARIANT_DRAWS", DEFAULT_DRAWS, FULL_DRAWS);
    let all: Vec<Comparison> = draws.clone().into_par_iter().flat_map_iter(compare).collect();

    let mut totals: BTreeMap<OutcomeKind, usize> = BTreeMap::new();
    all.iter().for_each(|it| *totals.entry(it.judged.0).or_default() += 1);
    println!("{totals:?}");

    let describe = |Comparison { draw, invariant, judged, reported }: &Comparison| {
        format!("draw {draw}: judged {judged:?}, reported {reported:?}: {invariant:?}")
    };
    let errors: Vec<String> = all.iter().filter(|it| !it.agrees()).map(describe).collect();
    assert!(errors.is_empty(), "{} of {} differ:\n{}", errors.len(), all.len(), errors.join("\n"));

    // Agreement shows little about a field that never holds, or is only ever broken from the start.
    if draws.end - draws.start >= DEFAULT_DRAWS {
        for status in [OutcomeKind::Held, OutcomeKind::Broken] {
            let matching = all.iter().filter(|it| it.judged.0 == status && it.judged.1 != Some(0));
            let fields: BTreeSet<&str> = matching.map(|it| it.invariant.conditions[0].0.key()).collect();
            assert_eq!(fields.len(), Field::COUNT, "{status:?}: only {fields:?}");
        }
    }
}
