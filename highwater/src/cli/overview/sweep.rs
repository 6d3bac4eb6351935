//! The overview of a sweep. `highwater test` is a sweep that stops at its first failure.

use account::Verdict;
use account::plain::counted;
use account::suite::Suite;
use search::sweep::explanation::{self, Reruns};
use search::sweep::failures::FailureGroup;
use search::sweep::info::SweepInfo;
use search::sweep::plan::Plan;
use search::sweep::totals::SweepTotals;
use search::sweep::words;

use super::{Cell, Grid, Group, Overview, Run};
use crate::cli::pages::Page;

const MAX_SEED_RANGES: usize = 40;

pub fn overview(
    plan: &Plan,
    totals: &SweepTotals,
    info: &SweepInfo,
    pages: &[Page],
    reruns: &Reruns,
    suites: &[Suite],
) -> Overview {
    let groups = totals.failure_groups(plan);
    let mut scope = words::scope(plan, totals, info);
    scope.extend(words::invariants(plan, totals, info));
    scope.extend(words::gaps(suites));
    let grouped: u64 = groups.iter().map(|group| group.runs()).sum();
    let omitted = totals.runs - totals.count(Verdict::Pass) - grouped;
    if omitted > 0 {
        scope.push(format!("{} failed in other ways than those below", counted(omitted, "run")));
    }
    Overview {
        title: format!("Sweep of {}", plan.scenario),
        verdict: Verdict::of_suites(suites),
        result: words::result(plan, totals, info),
        scope,
        groups: groups.iter().map(|failures| group(plan, failures, pages, reruns)).collect(),
        grids: grids(plan, totals, &groups),
    }
}

fn group(plan: &Plan, failures: &FailureGroup, pages: &[Page], reruns: &Reruns) -> Group {
    let run = |seed: u64, case: usize, page| {
        let name = match plan.cases.len() {
            1 => format!("seed {seed}"),
            _ => format!("seed {seed}, {}", plan.cases[case].full_name()),
        };
        Run { name, page, command: plan.reproduce(seed, case) }
    };
    let first = &failures.first;
    let pages: Vec<&Page> = pages.iter().filter(|page| failures.contains(page.seed, page.case)).collect();
    let mut runs: Vec<Run> =
        pages.iter().map(|page| run(page.seed, page.case, page.file.clone().ok())).collect();
    if runs.is_empty() {
        runs.push(run(first.seed, first.case, None));
    }

    let finding = explanation::of_failure(first, reruns.get(&(first.seed, first.case)));
    let mut affected = failures.seed_lines(plan, MAX_SEED_RANGES);
    affected[0].insert_str(0, &format!("{}: ", counted(failures.runs(), "run")));
    let title = plan.cases[first.case].label(&finding.claim);
    Group { title, affected, paragraphs: super::paragraphs(&finding), runs }
}

pub(super) fn grids(plan: &Plan, totals: &SweepTotals, groups: &[&FailureGroup]) -> Vec<Grid> {
    let verdicts = Verdict::ALL.into_iter().filter(|it| *it == Verdict::Pass || totals.count(*it) > 0);
    let column = |verdict: Verdict| verdict.label().to_lowercase();
    let cell = |verdict: Verdict, count: Option<&u64>, is_in_row: &dyn Fn(&FailureGroup) -> bool| {
        let group = groups.iter().position(|group| group.first.verdict == verdict && is_in_row(group));
        Cell::count(count.copied().unwrap_or(0), verdict != Verdict::Pass, group)
    };
    let faults = totals.faults.iter().map(|(fault, counts)| {
        let cell = |verdict| cell(verdict, counts.get(&verdict), &|group| group.faults.contains(fault));
        (fault.clone(), verdicts.clone().map(cell).collect())
    });
    let mut grids = vec![Grid {
        title: "Faults and outcomes",
        caption: "Number of runs. A run counts for each kind of fault that it had.",
        row_heading: "fault",
        columns: verdicts.clone().map(column).collect(),
        rows: faults.collect(),
    }];
    if plan.cases.len() > 1 {
        let cases = plan.cases.iter().enumerate().map(|(index, case)| {
            let count = |verdict| totals.verdicts.get(&(index, verdict));
            let cell = |verdict| cell(verdict, count(verdict), &|group| group.seeds.contains_key(&index));
            (case.full_name(), verdicts.clone().map(cell).collect())
        });
        let (title, row_heading) = match plan.members().len() {
            0 => ("Variants and outcomes", "variant"),
            _ => ("Scenarios and outcomes", "scenario"),
        };
        grids.insert(
            0,
            Grid {
                title,
                caption: "Number of runs.",
                row_heading,
                columns: verdicts.clone().map(column).collect(),
                rows: cases.collect(),
            },
        );
    }
    grids
}
