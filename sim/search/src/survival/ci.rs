//! The outcome of a sweep of plans as test suites for CI systems.

use reports::Verdict;
use reports::ci::{Case, Failure, Outcome, Suite};
use reports::plain::counted;

use super::answers::CounterExample;
use super::report::SurvivalReport;
use crate::sweep::show;

/// Returns a suite for each scenario, with the answers as its summary. `file` is the path of the only scenario.
pub fn suites(report: &SurvivalReport, file: &str) -> Vec<Suite> {
    let info = report.info();

    let mut suites = show::suites_of_runs(report.sweep, &report.totals, &info, file, |_, indexes| {
        indexes.map(|case| test_case(report, case)).collect()
    });
    for (suite, indexes) in suites.iter_mut().zip(report.sweep.cases_by_scenario()) {
        let answers = indexes.flat_map(|case| report.answer_lines(case));
        suite.summary = Some(Vec::from_iter(answers.chain(suite.summary.take())).join("\n"));
        if info.lacks_runs(&report.totals) {
            suite.cases.push(show::unfinished(&report.depth(), &info));
        }
    }
    suites
}

/// A counter-example that Kafka allows has passed, so it is only in the summary.
fn test_case(report: &SurvivalReport, case: usize) -> Case {
    let failed = report.examples.iter().filter(|example| {
        let summary = &example.tried.summary;
        summary.case == case && summary.verdict != Verdict::Pass
    });
    let failures = Vec::from_iter(failed.map(|example| failure(report, example)));

    let plans = report.survival.cases[case].total_plans();
    let outcome = match plans {
        0 => Outcome::Skipped("no plan was tried".to_owned()),
        _ if failures.is_empty() => Outcome::Passed,
        _ => Outcome::Failed(failures),
    };
    let name = format!("{}: {}", report.sweep.cases[case].name(), counted(plans, "plan"));
    Case { name, seconds: 0.0, line: 1, outcome }
}

fn failure(report: &SurvivalReport, example: &CounterExample) -> Failure {
    let of_run = show::failure(report.sweep, &example.tried.summary);
    Failure {
        message: example.title(),
        detail: format!("{}\n{}", example.tried.entry.plan.description, of_run.detail),
        reproduce: example.reproduce.clone().unwrap_or_default(),
        ..of_run
    }
}
