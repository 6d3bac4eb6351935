//! The summary in the document of `sweep --json`. The names of its fields are a public interface.

use std::collections::BTreeMap;

use account::suite::Suite;
use account::withheld::WithheldFaults;
use account::{InvariantKind, OutcomeKind, Verdict};
use scenario::event_names;
use search::sweep::info::SweepInfo;
use search::sweep::invariants::{InvariantTally, Margin, RunKey};
use search::sweep::outages::{OutageDistribution, OutageQuantiles};
use search::sweep::plan::Plan;
use search::sweep::pool::StopReason;
use search::sweep::summary::round;
use search::sweep::totals::{SweepTotals, Tally};
use serde::Serialize;
use serde_json::{Map, Value};

#[derive(Serialize)]
struct Summary<'a> {
    done: u64,
    interrupted: bool,
    ended: &'static str,
    digest: String,
    virtual_seconds: f64,
    wall_seconds: f64,
    verdicts: VerdictCounts,
    counts: account::scope::Counts,
    #[serde(skip_serializing_if = "WithheldFaults::is_empty")]
    withheld: &'a WithheldFaults,
    passed_with_loss: u64,
    passed_with_duplicates: u64,
    cases: Vec<Case<'a>>,
    violations: Vec<Violation<'a>>,
    coverage: Coverage<'a>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    invariants: Vec<Invariant<'a>>,
}

#[derive(Serialize)]
struct Invariant<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    scenario: Option<&'a str>,
    name: &'a str,
    kind: InvariantKind,
    line: usize,
    outcomes: &'a BTreeMap<OutcomeKind, u64>,
    /// True for a `sometimes` that no run of the whole sweep has reached.
    unreached: bool,
    closest: Vec<Closest<'a>>,
    runs_with_gaps: u64,
}

#[derive(Serialize)]
struct Closest<'a> {
    #[serde(flatten)]
    margin: &'a Margin,
    first: FirstRun<'a>,
}

/// Numbers of runs, written as an object with a key for each verdict.
struct VerdictCounts(Vec<(Verdict, u64)>);

impl Serialize for VerdictCounts {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(verdict, runs)| (verdict.name(), runs)))
    }
}

#[derive(Serialize)]
struct Case<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    scenario: Option<&'a str>,
    variant: Option<&'a str>,
    matrix: &'a Map<String, Value>,
    verdicts: VerdictCounts,
    /// `None` if no run had an outage.
    longest_outage: Option<OutageQuantiles>,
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
    #[serde(skip_serializing_if = "Option::is_none")]
    scenario: Option<&'a str>,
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
pub fn tail(plan: &Plan, totals: &SweepTotals, info: &SweepInfo) -> Map<String, Value> {
    let summary = Summary {
        done: totals.runs,
        interrupted: info.ended == StopReason::Interrupted,
        ended: ended(info.ended),
        digest: totals.digest(),
        virtual_seconds: round(totals.virtual_ms as f64 / 1e3),
        wall_seconds: round(info.wall_seconds),
        verdicts: VerdictCounts(Verdict::ALL.map(|verdict| (verdict, totals.count(verdict))).to_vec()),
        counts: totals.counts,
        withheld: &totals.withheld,
        passed_with_loss: totals.passed_with_loss,
        passed_with_duplicates: totals.passed_with_duplicates,
        cases: (0..plan.cases.len()).map(|index| case(plan, totals, index)).collect(),
        violations: totals.violations.iter().map(|(name, tally)| violation(plan, name, tally)).collect(),
        coverage: Coverage {
            states: totals.states.count(),
            events: &totals.events,
            events_unseen: event_names()
                .into_iter()
                .filter(|name| !totals.events.contains_key(*name))
                .collect(),
            sometimes_missed: totals.sometimes_missed(plan),
        },
        invariants: invariants(plan, totals, info),
    };
    match reports::json::to_value(&summary) {
        Value::Object(keys) => keys,
        _ => unreachable!("a struct is serialized as an object"),
    }
}

/// Returns the keys with the verdict of a whole sweep, which can be undecided although each run has passed.
pub fn verdict_keys(suites: &[Suite]) -> Map<String, Value> {
    let checks = suites.iter().flat_map(|suite| &suite.checks);
    let undecided =
        checks.filter(|check| check.verdict == Verdict::Undecided).flat_map(|check| &check.remarks);
    Map::from_iter([
        ("verdict".to_owned(), Verdict::of_suites(suites).name().into()),
        ("undecided".to_owned(), undecided.map(|remark| remark.message.as_str()).collect()),
    ])
}

fn case<'a>(plan: &'a Plan, fold: &SweepTotals, index: usize) -> Case<'a> {
    let counts = fold.verdicts.iter().filter(|((case, _), _)| *case == index);
    let verdicts = VerdictCounts(counts.map(|((_, verdict), runs)| (*verdict, *runs)).collect());
    let longest_outage = fold.outages.get(&index).and_then(OutageDistribution::quantiles);
    Case {
        scenario: plan.cases[index].member_name(),
        variant: plan.cases[index].variant.as_deref(),
        matrix: &plan.cases[index].matrix,
        verdicts,
        longest_outage,
    }
}

fn violation<'a>(plan: &'a Plan, name: &'a str, tally: &Tally) -> Violation<'a> {
    Violation {
        name,
        runs: tally.runs,
        promised: tally.broken_guarantees,
        first: first_run(plan, tally.first),
    }
}

fn invariants<'a>(plan: &'a Plan, totals: &'a SweepTotals, info: &SweepInfo) -> Vec<Invariant<'a>> {
    let closest = |(margin, run): &'a (Margin, RunKey)| Closest { margin, first: first_run(plan, *run) };
    let mut all = Vec::new();
    for (cases, own) in totals.by_scenario(plan) {
        all.extend(own.invariants.tallies().into_iter().map(|tally: &'a InvariantTally| Invariant {
            scenario: plan.cases[cases.start].member_name(),
            name: &tally.name,
            kind: tally.kind,
            line: tally.line,
            outcomes: &tally.outcomes,
            unreached: tally.is_unreached() && info.is_whole(totals),
            closest: tally.closest.values().map(closest).collect(),
            runs_with_gaps: tally.runs_with_gaps,
        }));
    }
    all
}

fn first_run(plan: &Plan, (seed, index): RunKey) -> FirstRun<'_> {
    let case = &plan.cases[index];
    let reproduce = plan.reproduce(seed, index);
    FirstRun {
        scenario: case.member_name(),
        seed,
        variant: case.variant.as_deref(),
        matrix: &case.matrix,
        reproduce,
    }
}

/// Returns the value of the key `ended`.
pub fn ended(reason: StopReason) -> &'static str {
    match reason {
        StopReason::Done => "done",
        StopReason::Stopped => "until-violation",
        StopReason::OutOfTime => "budget",
        StopReason::Interrupted => "interrupted",
        StopReason::OutputClosed => "unread",
    }
}
