//! A naive judge of the invariants that a scenario states.
//!
//! Each draw runs twice: with its invariants, and with a film instead. The judge reads only that film, and shares no code
//! with the watcher. Both must agree on each outcome and on its moment, and the two runs must have the same digest.
//!
//! `INVARIANT_DRAWS` is the number of draws, or a range such as `17..18`. The totals are printed with `--nocapture`.

mod generator;
mod invariant;
mod moments;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use rayon::prelude::*;
use reports::{InvariantKind, InvariantOutcome, InvariantStatus};
use serde_json::Value;
use sim::runner::{self, Outcome, RunOptions};

use invariant::{Condition, Field, Invariant, Subject};
use moments::Moment;

const DEFAULT_DRAWS: u64 = 64;
const FULL_DRAWS: u64 = 256;

const NANOS_PER_MS: i64 = 1_000_000;
/// A node changes its logs and groups when it takes an input. The film has the change when that work is done.
const MAX_WORK_NANOS: i64 = NANOS_PER_MS;

/// An outcome, and its time in nanoseconds if it has one.
type Ruling = (InvariantStatus, Option<i64>);

fn judge(invariant: &Invariant, moments: &[Moment<'_>], end: i64) -> Ruling {
    let partitions = match invariant.subject {
        Subject::Partition(number) => vec![number],
        Subject::Topic => moments[0].partitions.keys().copied().collect(),
        Subject::Group => vec![0],
    };
    let first = partitions.iter().filter_map(|it| first_decision(invariant, *it, moments, end)).min();
    let is_measured =
        |partition: &i32| moments.iter().any(|moment| holds(invariant, *partition, moment).is_some());

    let good = invariant.kind == InvariantKind::Always;
    let results =
        |partition: i32| moments.iter().filter_map(move |moment| holds(invariant, partition, moment));
    let was_met = partitions.iter().any(|it| results(*it).any(|result| result == good));
    let ends_in_breach = partitions.iter().any(|it| results(*it).next_back() == Some(!good));

    let status = match (invariant.kind, first) {
        _ if !partitions.iter().any(is_measured) => InvariantStatus::NeverMeasured,
        (InvariantKind::Sometimes, Some(_)) => InvariantStatus::Reached,
        (InvariantKind::Sometimes, None) => InvariantStatus::NotReached,
        (_, Some(_)) => InvariantStatus::Broken,
        (_, None) if !was_met => InvariantStatus::NeverMeasured,
        (_, None) if ends_in_breach => InvariantStatus::Undecided,
        (_, None) => InvariantStatus::Held,
    };
    (status, first)
}

/// Returns when one partition, or the group, breaks an invariant or reaches a `sometimes`.
fn first_decision(invariant: &Invariant, partition: i32, moments: &[Moment<'_>], end: i64) -> Option<i64> {
    let deciding = invariant.kind != InvariantKind::Always;
    let mut onset = None;
    for (index, moment) in moments.iter().enumerate() {
        let Some(holds) = holds(invariant, partition, moment) else { continue };
        if holds != deciding {
            onset = None;
            continue;
        }

        let Some(grace_ms) = invariant.grace_ms else { return Some(moment.at) };
        let due = *onset.get_or_insert(moment.at) + grace_ms * NANOS_PER_MS;
        let lasts_until = moments.get(index + 1).map_or(end, |next| next.at);
        if due < lasts_until {
            // The grace may have run out while there was nothing to measure.
            return Some(due.max(moment.at));
        }
    }
    None
}

/// One field that fails decides a condition, even if another has no measurement.
fn holds(invariant: &Invariant, partition: i32, moment: &Moment<'_>) -> Option<bool> {
    let results =
        invariant.conditions.iter().map(|(field, it)| match (moment.measure(*field, partition), field, it) {
            (Some(found), ..) => Some(it.accepts(found)),
            (None, Field::Lag, Condition::AtMost(bound)) => (moment.known_lag()? > *bound).then_some(false),
            (None, Field::Lag, Condition::AtLeast(bound)) => (moment.known_lag()? >= *bound).then_some(true),
            (None, ..) => None,
        });
    let results: Vec<Option<bool>> = results.collect();
    if results.contains(&Some(false)) { Some(false) } else { (!results.contains(&None)).then_some(true) }
}

fn run(document: &Value, options: &RunOptions) -> Outcome {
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
    let filmed = run(&document, &RunOptions { film: true, ..RunOptions::of_seed(draw) });
    let last_step = filmed.report.steps.last().unwrap();
    assert_eq!(last_step.held, Some(true), "draw {draw}: {:?}", filmed.report.reason);
    let end = nanos(last_step.at_seconds);
    let moments = moments::moments(filmed.film.as_ref().unwrap(), end);

    document["invariants"] =
        invariants.iter().enumerate().map(|(index, it)| it.to_json(&index.to_string())).collect();
    let watched = run(&document, &RunOptions::of_seed(draw)).report;
    assert_eq!(watched.digest, filmed.report.digest, "draw {draw}: {document}");
    assert_eq!(watched.invariants.len(), invariants.len());

    let mut comparisons = Vec::new();
    for (invariant, report) in invariants.into_iter().zip(&watched.invariants) {
        let at = match report.outcome {
            InvariantOutcome::Broken { at_seconds, .. } | InvariantOutcome::Reached { at_seconds } => {
                Some(nanos(at_seconds))
            }
            _ => None,
        };
        let judged = judge(&invariant, &moments, end);
        comparisons.push(Comparison { draw, invariant, judged, reported: (report.status(), at) });
    }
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

    let mut totals: BTreeMap<InvariantStatus, usize> = BTreeMap::new();
    all.iter().for_each(|it| *totals.entry(it.judged.0).or_default() += 1);
    println!("{totals:?}");

    let describe = |Comparison { draw, invariant, judged, reported }: &Comparison| {
        format!("draw {draw}: judged {judged:?}, reported {reported:?}: {invariant:?}")
    };
    let errors: Vec<String> = all.iter().filter(|it| !it.agrees()).map(describe).collect();
    assert!(errors.is_empty(), "{} of {} differ:\n{}", errors.len(), all.len(), errors.join("\n"));

    // Agreement shows little about a field that never holds, or is only ever broken from the start.
    if draws.end - draws.start >= DEFAULT_DRAWS {
        for status in [InvariantStatus::Held, InvariantStatus::Broken] {
            let matching = all.iter().filter(|it| it.judged.0 == status && it.judged.1 != Some(0));
            let fields: BTreeSet<&str> = matching.map(|it| it.invariant.conditions[0].0.key()).collect();
            assert_eq!(fields.len(), Field::COUNT, "{status:?}: only {fields:?}");
        }
    }
}
