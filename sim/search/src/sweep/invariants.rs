//! Adds up what the runs of one scenario show of its invariants, and finds the `sometimes` that no run has reached.

use std::collections::{BTreeMap, BTreeSet};

use account::plain::{counted, thousands};
use account::{Extreme, InvariantKind, InvariantReport, OutcomeKind, Side, Verdict};
use serde::{Deserialize, Serialize};

use super::failures::SeedList;
use super::summary::RunSummary;

/// One invariant in the line of a run. The names of the fields are those of `sweep --jsonl`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InvariantSummary {
    pub name: String,
    pub kind: InvariantKind,
    pub line: usize,
    pub outcome: OutcomeKind,
    /// With a grace, the longest breach is one of these.
    pub closest: Vec<Margin>,
    pub unmeasured_seconds: f64,
}

/// The value that came closest to a bound.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Margin {
    pub label: String,
    pub side: Side,
    pub value: f64,
    pub unit: String,
}

impl InvariantSummary {
    pub fn of(report: &InvariantReport) -> InvariantSummary {
        // Rounded here, so that a merge of shards compares the same values as a whole sweep.
        let round = super::summary::round;
        let margin = |label: &str, side, value, unit: &str| Margin {
            label: label.to_owned(),
            side,
            value: round(value),
            unit: unit.trim_start().to_owned(),
        };
        let of_extreme = |it: &Extreme| margin(&it.label, it.side, it.value, &it.unit);
        let grace = report
            .grace_seconds
            .map(|_| margin("use of grace", Side::Highest, report.longest_breach_seconds, "s"));
        InvariantSummary {
            name: report.name.clone(),
            kind: report.kind,
            line: report.line,
            outcome: report.status(),
            closest: report.closest.iter().map(of_extreme).chain(grace).collect(),
            unmeasured_seconds: round(report.unmeasured_seconds),
        }
    }
}

impl Margin {
    fn is_beyond(&self, other: &Margin) -> bool {
        match self.side {
            Side::Lowest => self.value < other.value,
            Side::Highest => self.value > other.value,
        }
    }

    fn describe(&self) -> String {
        let space = if self.unit.starts_with(char::is_alphabetic) { " " } else { "" };
        self.side.describe(&self.label, self.value, &format!("{space}{}", self.unit))
    }
}

/// The seed of a run, and the index of its case.
pub type RunKey = (u64, usize);

/// The invariants of one scenario over its runs, in all variants. The order in which runs are added does not matter.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct InvariantTotals(BTreeMap<(String, InvariantKind), InvariantTally>);

#[derive(Clone, Debug, PartialEq)]
pub struct InvariantTally {
    pub name: String,
    pub kind: InvariantKind,
    pub line: usize,
    /// The number of runs with each outcome.
    pub outcomes: BTreeMap<OutcomeKind, u64>,
    /// By label and side. Of equal values, that of the first run counts.
    pub closest: BTreeMap<(String, Side), (Margin, RunKey)>,
    /// The number of runs that had a time without a measurement.
    pub runs_with_gaps: u64,
    /// By the index of each case that has the invariant.
    pub cases: BTreeMap<usize, CaseTally>,
}

/// One invariant in the runs of one case.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CaseTally {
    pub outcomes: BTreeSet<OutcomeKind>,
    /// The runs that have failed for the invariant, and their verdicts.
    pub failed: SeedList,
    pub verdicts: BTreeSet<Verdict>,
}

impl InvariantTotals {
    pub fn add(&mut self, run: &RunSummary) {
        for invariant in &run.invariants {
            let new = || InvariantTally {
                name: invariant.name.clone(),
                kind: invariant.kind,
                line: invariant.line,
                outcomes: BTreeMap::new(),
                closest: BTreeMap::new(),
                runs_with_gaps: 0,
                cases: BTreeMap::new(),
            };
            self.0.entry((invariant.name.clone(), invariant.kind)).or_insert_with(new).add(run, invariant);
        }
    }

    /// Returns them in the order of the file.
    pub fn tallies(&self) -> Vec<&InvariantTally> {
        let mut tallies = Vec::from_iter(self.0.values());
        tallies.sort_by_key(|tally| tally.line);
        tallies
    }

    pub fn unreached(&self) -> impl Iterator<Item = &InvariantTally> {
        self.tallies().into_iter().filter(|tally| tally.is_unreached())
    }
}

impl InvariantTally {
    fn add(&mut self, summary: &RunSummary, invariant: &InvariantSummary) {
        let run = (summary.seed, summary.case);
        self.line = self.line.min(invariant.line);
        *self.outcomes.entry(invariant.outcome).or_default() += 1;
        self.runs_with_gaps += u64::from(invariant.unmeasured_seconds > 0.0);

        let case = self.cases.entry(summary.case).or_default();
        case.outcomes.insert(invariant.outcome);
        if summary.fails_invariant(&invariant.name) {
            case.failed.add(summary.seed);
            case.verdicts.insert(summary.verdict);
        }

        for margin in &invariant.closest {
            let key = (margin.label.clone(), margin.side);
            let beats = |(known, first): &(Margin, RunKey)| {
                margin.is_beyond(known) || !known.is_beyond(margin) && run < *first
            };
            if self.closest.get(&key).is_none_or(beats) {
                self.closest.insert(key, (margin.clone(), run));
            }
        }
    }

    pub fn runs(&self) -> u64 {
        self.outcomes.values().sum()
    }

    pub fn count(&self, outcome: OutcomeKind) -> u64 {
        self.outcomes.get(&outcome).copied().unwrap_or(0)
    }

    pub fn is_unreached(&self) -> bool {
        self.kind == InvariantKind::Sometimes && self.count(OutcomeKind::Reached) == 0
    }

    /// Returns a line such as `"two copies" held in 20 runs: ISR size lowest 2, seed 17`.
    pub fn describe(&self, name_run: impl Fn(RunKey) -> String) -> String {
        let (verb, count) = match self.kind {
            InvariantKind::Sometimes => ("was reached", self.count(OutcomeKind::Reached)),
            InvariantKind::Always | InvariantKind::Never => ("held", self.count(OutcomeKind::Held)),
        };
        let share = if count == self.runs() { String::new() } else { format!("{} of ", thousands(count)) };

        let closest =
            self.closest.values().map(|(margin, run)| format!("{}, {}", margin.describe(), name_run(*run)));
        // A run stops watching a `sometimes` that it has reached, so its values say nothing.
        let has_margins = self.kind != InvariantKind::Sometimes || self.is_unreached();
        let mut details: Vec<String> = closest.filter(|_| has_margins).collect();
        if self.count(OutcomeKind::Undecided) > 0 {
            details.push(format!("undecided in {}", counted(self.count(OutcomeKind::Undecided), "run")));
        }
        if self.runs_with_gaps > 0 {
            details.push(format!("at times not measured in {}", counted(self.runs_with_gaps, "run")));
        }

        let colon = if details.is_empty() { "" } else { ": " };
        format!(
            "\"{}\" {verb} in {share}{}{colon}{}",
            self.name,
            counted(self.runs(), "run"),
            details.join("; ")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_closest_run_is_the_first_with_the_extreme_value_in_any_order() {
        for runs in [[(3, 3.0), (17, 2.0), (40, 2.0)], [(40, 2.0), (17, 2.0), (3, 3.0)]] {
            let mut totals = InvariantTotals::default();
            for (seed, value) in runs {
                let invariant = InvariantSummary {
                    name: "two copies".to_owned(),
                    kind: InvariantKind::Always,
                    line: 4,
                    outcome: OutcomeKind::Held,
                    closest: vec![Margin {
                        label: "ISR size".to_owned(),
                        side: Side::Lowest,
                        value,
                        unit: String::new(),
                    }],
                    unmeasured_seconds: 0.0,
                };
                let passed = RunSummary::failed(0, seed, Verdict::Pass, String::new());
                totals.add(&RunSummary { invariants: vec![invariant], ..passed });
            }

            let line = totals.tallies()[0].describe(|(seed, _)| format!("seed {seed}"));
            assert_eq!(line, "\"two copies\" held in 3 runs: ISR size lowest 2, seed 17");
        }
    }
}
