//! The checks of a sweep, which give its verdict: the invariants and the other checks of each case, the runs that are
//! missing, each fault that the user has written, and what a folder has besides the scenarios.
//!
//! CI servers follow a result from build to build by its name. So neither the name of a check nor the message of a
//! failure has a seed or a count: those are in the failure's detail.

use std::ops::Range;

use account::plain::counted;
use account::suite::{SKIPPED, Suite, UNREACHED_INVARIANT};
use account::{Check, Finding, INVARIANT, InvariantKind, OutcomeKind, Remark, Verdict, invariant_title};

use super::explanation::{self, Reruns};
use super::failures::{FailureGroup, FailureKind, SeedList};
use super::info::{ALL_RUNS, SweepInfo};
use super::invariants::{InvariantTally, RunKey};
use super::plan::{Plan, Skipped};
use super::summary::RunSummary;
use super::totals::SweepTotals;
use super::words::{MAX_SEED_RANGES, summary_of_counts, unreached};

/// The check of everything but the scenario's own invariants.
const OTHER_CHECKS: &str = "checkers and expectations";

/// Returns a suite for each scenario, and for each skipped path. `file` is the path of the only scenario.
pub fn suites(
    plan: &Plan,
    totals: &SweepTotals,
    info: &SweepInfo,
    reruns: &Reruns,
    file: &str,
) -> Vec<Suite> {
    let suites = suites_of_runs(plan, totals, info, file, |own, indexes| {
        let planned = match plan.cases[indexes.start].member {
            Some(_) => plan.shard_seeds() * indexes.len() as u64,
            None => info.planned,
        };
        let progress = format!("{} of {planned} runs were made", own.runs);
        let unfinished = SweepInfo { planned, ..*info }.unfinished(own.runs, &progress);

        let mut checks = Vec::new();
        for case in indexes {
            let runs = CaseRuns { plan, totals: own, reruns, case };
            checks.push(runs.other_checks());
            checks.extend(runs.invariants().map(|tally| runs.invariant_check(tally)));
        }
        checks.push(unfinished.unwrap_or_else(|| Check::held(ALL_RUNS)));
        checks.extend(fault_checks(own, totals.is_shard));
        checks
    });

    let verdict = Verdict::of_suites(&suites);
    assert!(verdict.severity() >= totals.worst().severity(), "the verdict of each run is under a check");
    suites
}

/// Like [`suites`], with other checks of the runs. `checks_of` gets the totals of a scenario, and the indexes of its
/// cases.
pub(crate) fn suites_of_runs(
    plan: &Plan,
    totals: &SweepTotals,
    info: &SweepInfo,
    file: &str,
    checks_of: impl Fn(&SweepTotals, Range<usize>) -> Vec<Check>,
) -> Vec<Suite> {
    let of_scenario = |(indexes, own): (Range<usize>, &SweepTotals)| {
        let (name, file) = match &plan.cases[indexes.start].member {
            Some(member) => (&member.name, member.file.as_str()),
            None => (&plan.scenario, file),
        };
        let mut checks = checks_of(own, indexes);
        let sometimes = own.invariants.tallies().into_iter().filter(|it| it.kind == InvariantKind::Sometimes);
        checks.extend(sometimes.map(|tally| sometimes_check(tally, totals, info)));

        // The runs of all scenarios are interleaved, so each gets a share of the time.
        let share = if totals.runs == 0 { 1.0 } else { own.runs as f64 / totals.runs as f64 };
        let seconds = info.wall_seconds * share;
        Suite {
            other_findings: Vec::new(),
            name: name.clone(),
            file: file.to_owned(),
            seconds,
            summary: summary_of_counts(own),
            checks,
        }
    };

    let mut suites: Vec<Suite> = totals.by_scenario(plan).into_iter().map(of_scenario).collect();
    suites.extend(plan.skipped.iter().map(skipped_suite));
    suites
}

/// The runs of one variant with its options.
struct CaseRuns<'a> {
    plan: &'a Plan,
    /// Those of the whole scenario.
    totals: &'a SweepTotals,
    reruns: &'a Reruns,
    case: usize,
}

impl CaseRuns<'_> {
    /// Returns the invariants with `always` or `never`, each of which has a check of its own.
    fn invariants(&self) -> impl Iterator<Item = &InvariantTally> {
        let tallies = self.totals.invariants.tallies().into_iter();
        tallies.filter(|tally| tally.kind != InvariantKind::Sometimes && tally.cases.contains_key(&self.case))
    }

    fn groups(&self) -> impl Iterator<Item = &FailureGroup> {
        self.totals.failures.groups().into_iter().filter(|group| group.seeds.contains_key(&self.case))
    }

    /// Returns the check of all failures but those of invariants, with a remark on each kind of failure.
    fn other_checks(&self) -> Check {
        let name = self.plan.cases[self.case].check_name(OTHER_CHECKS);
        if self.totals.of_case(self.case).next().is_none() {
            return Check::unfinished(name, Verdict::Undecided, "no run was made");
        }

        let has_own_check = |group: &&FailureGroup| {
            let mut failed =
                self.invariants().filter(|it| it.cases[&self.case].verdicts.contains(&group.first.verdict));
            failed.any(|tally| is_about(group, tally))
        };
        let (of_invariants, others): (Vec<_>, Vec<_>) = self.groups().partition(has_own_check);

        // Beyond `failures::MAX_GROUPS` kinds of failure, a run is in no group. So the verdict comes from the counts.
        let has_other_runs = |(verdict, runs): &(Verdict, u64)| {
            let groups = of_invariants.iter().filter(|group| group.first.verdict == *verdict);
            *runs > groups.map(|group| group.seeds[&self.case].count()).sum()
        };
        let verdicts = self.totals.of_case(self.case).filter(has_other_runs).map(|(verdict, _)| verdict);
        let of_checkers = self.remarks_behind_invariants();
        let least = if of_checkers.is_empty() { Verdict::Pass } else { Verdict::Violation };
        let verdict = Verdict::of(verdicts.chain([least]));
        if verdict == Verdict::Pass && !of_invariants.is_empty() {
            return Check::excused(name, "a run that an invariant has failed counts only for that invariant");
        }

        let mut remarks = Vec::from_iter(others.iter().map(|group| self.remark_on_group(group)));
        remarks.extend(of_checkers);
        if remarks.is_empty() && verdict != Verdict::Pass {
            remarks.push(Remark::new("sweep", "some runs did not pass"));
        }
        Check::new(name, verdict, remarks)
    }

    /// Returns a remark on each checker with a forbidden violation in runs that an invariant has decided.
    fn remarks_behind_invariants(&self) -> Vec<Remark> {
        let mut remarks = Vec::new();
        for ((case, checker), seeds) in &self.totals.behind_invariants {
            if *case != self.case {
                continue;
            }

            let example = (seeds.first().expect("a failure has a seed"), self.case);
            let finding =
                self.reruns.get(&example).and_then(|report| explanation::of_checker_alone(report, checker));
            let remark =
                Remark::new(checker.as_str(), format!("{checker}, in a run that also breaks an invariant"));
            remarks.push(self.with_seeds(remark, finding.as_ref(), example, seeds));
        }
        remarks
    }

    fn invariant_check(&self, tally: &InvariantTally) -> Check {
        let title = invariant_title(&tally.name, 0);
        let name = self.plan.cases[self.case].check_name(&title);
        let own = &tally.cases[&self.case];

        if own.failed.count() > 0 {
            let mut remarks = Vec::new();
            let mut remaining = own.failed.clone();
            for group in self.groups().filter(|group| is_about(group, tally)) {
                remarks.push(self.remark_on_group(group));
                remaining.remove_all(&group.seeds[&self.case]);
            }

            // Another failure has decided each of the remaining runs.
            if let Some(seed) = remaining.first() {
                let report = self.reruns.get(&(seed, self.case));
                let finding = report.and_then(|report| explanation::of_invariant(report, &tally.name));
                let remark =
                    Remark { line: tally.line.max(1), ..Remark::new(INVARIANT, title + " is broken") };
                remarks.push(self.with_seeds(remark, finding.as_ref(), (seed, self.case), &remaining));
            }
            return Check::new(name, Verdict::of(own.verdicts.iter().copied()), remarks);
        }

        if own.outcomes.contains(&OutcomeKind::Broken) {
            Check::excused(name, "it broke, but no run is recorded as failing for it")
        } else if own.outcomes.contains(&OutcomeKind::Held) {
            Check::held(name)
        } else if tally.count(OutcomeKind::Held) + tally.count(OutcomeKind::Broken) > 0 {
            Check::excused(name, "only the runs of other variants have decided it")
        } else {
            let remark =
                Remark { line: tally.line.max(1), ..Remark::new("sweep", title + " held in no run") };
            Check::new(name, Verdict::Undecided, vec![remark])
        }
    }

    fn remark_on_group(&self, group: &FailureGroup) -> Remark {
        let example = (group.first.seed, group.first.case);
        let finding = explanation::of_failure(&group.first, self.reruns.get(&example));
        self.with_seeds(remark(&group.first), Some(&finding), example, &group.seeds[&self.case])
    }

    /// Adds the finding of the run `example` to a remark, and the seeds with which this case fails in that way.
    fn with_seeds(
        &self,
        remark: Remark,
        finding: Option<&Finding>,
        example: RunKey,
        seeds: &SeedList,
    ) -> Remark {
        let first = seeds.first().expect("a failure has a seed");
        let mut runs =
            format!("runs: {} ended in this way: {}", seeds.count(), seeds.describe(MAX_SEED_RANGES));
        if example != (first, self.case) {
            runs += &format!(
                "; the lines above describe seed {} of {}",
                example.0,
                self.plan.cases[example.1].name()
            );
        }

        Remark {
            line: finding.and_then(|finding| finding.line).unwrap_or(remark.line),
            detail: finding.map_or(String::new(), |finding| detail(finding, &remark.message)) + &runs,
            message: self.plan.cases[self.case].check_name(&remark.message),
            reproduce: self.plan.reproduce(first, self.case),
            ..remark
        }
    }
}

fn is_about(group: &FailureGroup, tally: &InvariantTally) -> bool {
    matches!(&group.first.failure, Some(FailureKind::Invariant { name }) if *name == tally.name)
}

/// Returns the lines of a finding for the detail of a remark, each with its line break.
pub(crate) fn detail(finding: &Finding, message: &str) -> String {
    let claim = Some(finding.claim.as_str()).filter(|claim| *claim != message);
    claim.into_iter().chain(finding.details().lines()).flat_map(|line| [line, "\n"]).collect()
}

/// Returns a check for each fault that has taken effect in no run of its scenario, and so has tested nothing.
fn fault_checks(totals: &SweepTotals, is_shard: bool) -> impl Iterator<Item = Check> {
    totals.fault_steps.iter().filter(|(_, applied)| !**applied).map(move |((line, step, verb), _)| {
        let name = format!("step {step}: {verb}");
        let fault = format!("{verb} in step {step} (line {line})");
        if is_shard {
            return Check::excused(
                name,
                format!("{fault} took effect in no run of this shard; --merge decides"),
            );
        }

        let runs = counted(totals.runs, "run");
        Check::undecided(name, *line, format!("{fault} had no effect in {runs}; correct or remove the step"))
    })
}

/// Returns the check of a `sometimes`, which any case of its scenario may reach.
fn sometimes_check(tally: &InvariantTally, totals: &SweepTotals, info: &SweepInfo) -> Check {
    let name = invariant_title(&tally.name, 0);
    if !tally.is_unreached() {
        return Check::held(name);
    }
    if totals.is_shard {
        return Check::excused(name, unreached(tally, totals, info));
    }

    let remark = Remark {
        line: tally.line.max(1),
        detail: unreached(tally, totals, info),
        ..Remark::new(UNREACHED_INVARIANT, format!("{name} was never reached"))
    };
    let verdict = if info.is_whole(totals) { Verdict::Expectation } else { Verdict::Undecided };
    Check::new(name, verdict, vec![remark])
}

pub fn skipped_suite(skipped: &Skipped) -> Suite {
    let verdict = if skipped.hides_scenario { Verdict::Undecided } else { Verdict::Pass };
    let check = Check::new(SKIPPED, verdict, vec![Remark::new(SKIPPED, skipped.warning())]);
    Suite::of_file(&skipped.path.display().to_string(), check)
}

/// Returns the rule, the line and the message for a run that has not passed.
pub fn remark(summary: &RunSummary) -> Remark {
    let promised = summary.violations.iter().find(|v| v.promised);
    let deciding = match (promised, &summary.failure) {
        (None, Some(FailureKind::Finding { checker, .. })) => Some(checker),
        _ => promised.or(summary.violations.first()).map(|found| &found.name),
    };
    let rule = match (summary.verdict, &summary.failure, deciding) {
        (Verdict::Violation, Some(FailureKind::Invariant { .. }), _) => INVARIANT,
        (Verdict::Violation, _, Some(checker)) => checker,
        (verdict, ..) => verdict.name(),
    };

    Remark {
        error: matches!(summary.verdict, Verdict::Crash | Verdict::Nondeterministic),
        line: summary.source_line,
        ..Remark::new(rule, explanation::title(summary))
    }
}
