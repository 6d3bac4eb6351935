//! The summary in the document of `sweep --json`. The names and the order of its fields are a public interface.

use std::collections::BTreeMap;

use reports::Verdict;
use serde::Serialize;
use serde_json::{Map, Value};

use super::fold::{Fold, Tally};
use super::line::round;
use super::plan::Plan;
use super::pool::Ended;
use super::show::About;
use crate::coverage::kinds;

#[derive(Serialize)]
struct Summary<'a> {
    done: u64,
    interrupted: bool,
    ended: &'static str,
    digest: String,
    virtual_seconds: f64,
    wall_seconds: f64,
    verdicts: VerdictCounts,
    passed_with_loss: u64,
    passed_with_duplicates: u64,
    cases: Vec<Case<'a>>,
    violations: Vec<Violation<'a>>,
    coverage: Coverage<'a>,
}

/// Numbers of runs, written as an object with a key for each verdict.
struct VerdictCounts(Vec<(Verdict, u64)>);

impl Serialize for VerdictCounts {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(verdict, runs)| (verdict.word(), runs)))
    }
}

#[derive(Serialize)]
struct Case<'a> {
    variant: Option<&'a str>,
    matrix: &'a Map<String, Value>,
    verdicts: VerdictCounts,
}

#[derive(Serialize)]
struct Violation<'a> {
    name: &'a str,
    runs: u64,
    promised: u64,
    first: FirstRun<'a>,
}

#[derive(Serialize)]
struct FirstRun<'a> {
    seed: u64,
    variant: Option<&'a str>,
    matrix: &'a Map<String, Value>,
    reproduce: String,
}

#[derive(Serialize)]
struct Coverage<'a> {
    states: u64,
    events: &'a BTreeMap<String, u64>,
    events_unseen: Vec<&'static str>,
    sometimes_missed: Vec<String>,
}

/// Returns the keys that follow the list of runs in the document.
pub fn tail(plan: &Plan, fold: &Fold, about: &About) -> Map<String, Value> {
    let summary = Summary {
        done: fold.runs,
        interrupted: about.ended == Ended::Interrupted,
        ended: ended(about.ended),
        digest: fold.digest(),
        virtual_seconds: round(fold.virtual_ms as f64 / 1e3),
        wall_seconds: round(about.wall_seconds),
        verdicts: VerdictCounts(Verdict::ALL.map(|verdict| (verdict, fold.count(verdict))).to_vec()),
        passed_with_loss: fold.passed_with_loss,
        passed_with_duplicates: fold.passed_with_duplicates,
        cases: (0..plan.cases.len()).map(|index| case(plan, fold, index)).collect(),
        violations: fold.violations.iter().map(|(name, tally)| violation(plan, name, tally)).collect(),
        coverage: Coverage {
            states: fold.states.count(),
            events: &fold.events,
            events_unseen: kinds().into_iter().filter(|name| !fold.events.contains_key(*name)).collect(),
            sometimes_missed: fold.sometimes_missed(plan).into_iter().map(Into::into).collect(),
        },
    };
    match reports::json::to_value(&summary) {
        Value::Object(keys) => keys,
        _ => unreachable!("a struct is serialized as an object"),
    }
}

fn case<'a>(plan: &'a Plan, fold: &Fold, index: usize) -> Case<'a> {
    let counts = fold.verdicts.iter().filter(|((case, _), _)| *case == index);
    let verdicts = VerdictCounts(counts.map(|((_, verdict), runs)| (*verdict, *runs)).collect());
    Case { variant: plan.cases[index].variant.as_deref(), matrix: &plan.cases[index].matrix, verdicts }
}

fn violation<'a>(plan: &'a Plan, name: &'a str, tally: &Tally) -> Violation<'a> {
    let (seed, index) = tally.first;
    let case = &plan.cases[index];
    let reproduce = plan.reproduce(seed, index);
    let first = FirstRun { seed, variant: case.variant.as_deref(), matrix: &case.matrix, reproduce };
    Violation { name, runs: tally.runs, promised: tally.promised, first }
}

fn ended(reason: Ended) -> &'static str {
    match reason {
        Ended::Done => "done",
        Ended::Enough => "until-violation",
        Ended::OutOfTime => "budget",
        Ended::Interrupted => "interrupted",
        Ended::Unread => "unread",
    }
}
