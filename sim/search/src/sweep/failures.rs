//! Groups the runs of a sweep that failed in the same way.

use std::collections::{BTreeMap, BTreeSet};

use account::plain::thousands;
use account::{ProblemKind, Verdict};
use checkers::Detail;
use serde::{Deserialize, Serialize};
use sim::runner::{Outcome, RunFailure};

use super::plan::Plan;
use super::summary::RunSummary;

/// The number of groups that are kept: the first in the order of their keys, so that the order of runs does not matter.
const MAX_GROUPS: usize = 100;
/// The number of seeds that a group keeps for each case: the lowest.
const MAX_SEEDS: usize = 1000;

/// What equal failures share besides their verdict. Times, counts, nodes and partitions are no part of it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum FailureKind {
    /// `cause` is the mistake of a program, or the exemption.
    Finding {
        checker: String,
        cause: Option<String>,
    },
    /// One of the scenario's own invariants, which is broken or was never measured.
    Invariant {
        name: String,
    },
    /// A finding that the scenario requires.
    MissingFinding {
        checker: String,
    },
    Step {
        index: usize,
        line: usize,
    },
    /// An expectation of `finally`.
    Finally {
        expected: String,
    },
    IdleClient,
    /// `cause` is the kind of what a client was still waiting for.
    Stuck {
        cause: Option<String>,
    },
    /// The first line of the reason, with its numbers masked. An assertion has nothing else, nor has a line that an earlier
    /// release wrote.
    Message {
        template: String,
    },
}

impl FailureKind {
    /// Returns `None` if the run passed, or if only its message identifies the failure.
    pub fn of(outcome: &Outcome) -> Option<FailureKind> {
        let report = &outcome.report;
        if let Some(invariant) = report.deciding_invariant() {
            return Some(FailureKind::Invariant { name: invariant.name.clone() });
        }

        let all = &report.violations;
        let primary = all
            .iter()
            .find(|finding| finding.guaranteed && finding.invariant().is_none())
            .map(|finding| finding.primary(all));
        let broken = all.iter().position(|finding| Some(finding) == primary);
        let step = report.steps.iter().find(|step| step.fails_run());
        Some(match (&outcome.failure, outcome.report.mismatch()) {
            (Some(RunFailure::Crash(_) | RunFailure::CpuLimit(_) | RunFailure::Interrupted), _) => {
                return None;
            }
            (Some(RunFailure::Expectation(failure)), _) => match step {
                Some(step) => FailureKind::Step { index: step.index, line: step.line },
                None => FailureKind::Finally { expected: failure.reason.clone() },
            },
            (Some(RunFailure::Liveness(_)), _) => match broken {
                Some(index) => FailureKind::of_finding(outcome, index),
                None => {
                    let open = report.outages.iter().find(|outage| !outage.ended);
                    let cause = open.and_then(|outage| outage.causes().first());
                    FailureKind::Stuck { cause: cause.map(|cause| cause.kind.name().to_owned()) }
                }
            },
            (None, Some(ProblemKind::Unexpected(index))) => FailureKind::of_finding(outcome, *index),
            (None, Some(ProblemKind::Missing(checker))) => {
                FailureKind::MissingFinding { checker: checker.clone() }
            }
            (None, None)
                if report.unsettled.problems.iter().any(|it| it.kind == ProblemKind::IdleClients) =>
            {
                FailureKind::IdleClient
            }
            (None, _) => return None,
        })
    }

    pub(super) fn of_finding(outcome: &Outcome, index: usize) -> FailureKind {
        let finding = &outcome.report.violations[index];
        let cause = match &outcome.findings[index].violation.detail {
            Detail::Program { mistake, .. } => Some(format!("{mistake:?}")),
            _ => finding.reason.clone(),
        };
        FailureKind::Finding { checker: finding.name.clone(), cause }
    }
}

/// The failed runs of a sweep. The order in which they are added does not matter.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Failures(BTreeMap<(Verdict, FailureKind), FailureGroup>);

/// Runs that failed in the same way.
#[derive(Clone, Debug, PartialEq)]
pub struct FailureGroup {
    /// The run with the lowest seed.
    pub first: RunSummary,
    /// By the index of the case.
    pub seeds: BTreeMap<usize, SeedList>,
    /// The kinds of faults that any of the runs had.
    pub faults: BTreeSet<String>,
}

/// A number of seeds, and the lowest of them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SeedList {
    count: u64,
    lowest: BTreeSet<u64>,
}

impl Failures {
    /// Returns what the runs of one group share.
    pub fn key(run: &RunSummary) -> (Verdict, FailureKind) {
        let kind = run.failure.clone().unwrap_or_else(|| FailureKind::Message {
            template: account::condense::template(run.reason.lines().next().unwrap_or_default()),
        });
        (run.verdict, kind)
    }

    pub(super) fn add(&mut self, run: &RunSummary) {
        assert_ne!(run.verdict, Verdict::Pass, "only failed runs are grouped");
        let new = || FailureGroup { first: run.clone(), seeds: BTreeMap::new(), faults: BTreeSet::new() };
        let group = self.0.entry(Failures::key(run)).or_insert_with(new);
        if (run.seed, run.case) < (group.first.seed, group.first.case) {
            group.first = run.clone();
        }
        group.seeds.entry(run.case).or_default().add(run.seed);
        group.faults.extend(run.faults.iter().cloned());
        if self.0.len() > MAX_GROUPS {
            self.0.pop_last();
        }
    }

    /// Returns the groups in the order of their first runs.
    pub fn groups(&self) -> Vec<&FailureGroup> {
        let mut groups: Vec<&FailureGroup> = self.0.values().collect();
        groups.sort_unstable_by_key(|group| (group.first.seed, group.first.case));
        groups
    }

    /// Returns the seed and case of at most `limit` runs. Each group has one before any has a second.
    pub fn examples(&self, limit: usize) -> Vec<(u64, usize)> {
        let mut ranked = BTreeSet::new();
        for group in self.0.values() {
            let of_cases = group
                .seeds
                .iter()
                .flat_map(|(case, seeds)| seeds.lowest.iter().take(limit).map(|seed| (*seed, *case)));
            ranked.extend(BTreeSet::from_iter(of_cases).into_iter().enumerate());
        }
        ranked.into_iter().take(limit).map(|(_, run)| run).collect()
    }
}

impl FailureGroup {
    pub fn runs(&self) -> u64 {
        self.seeds.values().map(|seeds| seeds.count).sum()
    }

    /// Returns true if the group has this run among its lowest seeds.
    pub fn contains(&self, seed: u64, case: usize) -> bool {
        self.seeds.get(&case).is_some_and(|seeds| seeds.lowest.contains(&seed))
    }

    /// Returns the seeds of each case as a line, with at most `max_ranges` ranges.
    pub fn seed_lines(&self, plan: &Plan, max_ranges: usize) -> Vec<String> {
        let member = &plan.cases[self.first.case].member;
        let cases = plan.cases.iter().filter(|case| case.member == *member).count();
        let line = |(case, seeds): (&usize, &SeedList)| match cases {
            1 => seeds.describe(max_ranges),
            _ => format!("{}: {}", plan.cases[*case].name(), seeds.describe(max_ranges)),
        };
        self.seeds.iter().map(line).collect()
    }
}

impl SeedList {
    pub(super) fn count(&self) -> u64 {
        self.count
    }

    pub(super) fn first(&self) -> Option<u64> {
        self.lowest.first().copied()
    }

    pub(super) fn add(&mut self, seed: u64) {
        self.count += 1;
        self.lowest.insert(seed);
        if self.lowest.len() > MAX_SEEDS {
            self.lowest.pop_last();
        }
    }

    /// Removes the seeds of a list that is a part of this one.
    pub(super) fn remove_all(&mut self, part: &SeedList) {
        self.count = self.count.saturating_sub(part.count);
        self.lowest.retain(|seed| !part.lowest.contains(seed));
    }

    /// Returns `seeds 1..4, 7 and 20 more`, with at most `max_ranges` ranges.
    pub fn describe(&self, max_ranges: usize) -> String {
        let seeds = Vec::from_iter(self.lowest.iter().copied());
        let ranges: Vec<&[u64]> = seeds.chunk_by(|a, b| a + 1 == *b).take(max_ranges).collect();
        let range = |seeds: &&[u64]| match seeds {
            [first, .., last] => format!("{first}..{last}"),
            _ => seeds[0].to_string(),
        };
        let list = ranges.iter().map(range).collect::<Vec<_>>().join(", ");
        match self.count - ranges.concat().len() as u64 {
            0 if self.count == 1 => format!("seed {list}"),
            0 => format!("seeds {list}"),
            more => format!("seeds {list} and {} more", thousands(more)),
        }
    }
}

impl FromIterator<u64> for SeedList {
    fn from_iter<I: IntoIterator<Item = u64>>(seeds: I) -> SeedList {
        let mut list = SeedList::default();
        seeds.into_iter().for_each(|seed| list.add(seed));
        list
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rare_failure_is_an_example_before_the_second_of_a_frequent_one() {
        let mut failures = Failures::default();
        for seed in (1..=10_000).rev() {
            let failure = Some(FailureKind::Step { index: usize::from(seed == 9_000), line: 1 });
            failures.add(&RunSummary {
                failure,
                ..RunSummary::failed(0, seed, Verdict::Expectation, String::new())
            });
        }
        assert_eq!(failures.examples(3), [(1, 0), (9_000, 0), (2, 0)]);
        let seeds: Vec<String> = failures.groups().iter().map(|group| group.seeds[&0].describe(5)).collect();
        assert_eq!(seeds, ["seeds 1..1000 and 8,999 more", "seed 9000"]);
    }

    #[test]
    fn a_part_of_the_seeds_can_be_removed() {
        let mut seeds = SeedList::from_iter(1..=4);
        seeds.remove_all(&SeedList::from_iter([1, 3]));
        assert_eq!(seeds, SeedList::from_iter([2, 4]));
    }

    #[test]
    fn seeds_are_written_as_ranges() {
        let seeds = SeedList::from_iter([1, 2, 3, 7, u64::MAX]);
        assert_eq!(seeds.describe(2), "seeds 1..3, 7 and 1 more");
        assert_eq!(seeds.describe(3), format!("seeds 1..3, 7, {}", u64::MAX));
    }
}
