//! The checks of a sweep of plans, which give its verdict: one for each case and question.

use account::plain::counted;
use account::{Check, INVARIANT, Remark, Verdict};
use checkers::Checker;
use reports::ci::Suite;

use super::answers::{Answer, CounterExample};
use super::report::SurvivalReport;
use crate::plans::Question;
use crate::sweep::checks;
use crate::sweep::show::ALL_RUNS;

/// Returns a suite for each scenario, with the answers as its summary. `file` is the path of the only scenario.
pub fn suites(report: &SurvivalReport, file: &str) -> Vec<Suite> {
    let info = report.info();

    let mut suites = checks::suites_of_runs(report.sweep, &report.totals, &info, file, |_, indexes| {
        let of_case =
            |case: usize| report.survival.cases[case].answers.iter().map(move |it| check(report, case, it));
        let unfinished = info.unfinished(report.totals.runs, &report.depth());
        indexes.flat_map(of_case).chain([unfinished.unwrap_or_else(|| Check::held(ALL_RUNS))]).collect()
    });
    for (suite, indexes) in suites.iter_mut().zip(report.sweep.cases_by_scenario()) {
        let answers = indexes.flat_map(|case| report.answer_lines(case));
        suite.summary = Some(Vec::from_iter(answers.chain(suite.summary.take())).join("\n"));
    }
    suites
}

fn check(report: &SurvivalReport, case: usize, answer: &Answer) -> Check {
    let question = &answer.question;
    let name = report.sweep.cases[case].check_name(&question.to_string());

    if report.survival.cases[case].total_plans() == 0 {
        // Shards divide the plans, and a case with few of them does not reach each shard.
        return match report.is_shard() && report.totals.runs > 0 {
            true => Check::excused(name, "other shards have its plans"),
            false => Check::unfinished(name, Verdict::Undecided, "no run was made"),
        };
    }

    if let Some(verdict) = answer.failure() {
        let examples = report.examples_of(case, question).into_iter().filter(|it| it.tried.fails(question));
        return Check::new(name, verdict, examples.map(|example| remark(report, answer, example)).collect());
    }

    // An undecided run is never left without a check.
    let undecided_runs = report.totals.verdicts.get(&(case, Verdict::Undecided)).copied().unwrap_or(0);
    let undecided = match question {
        Question::Checks => answer.undecided_plans.max(undecided_runs),
        _ if answer.fails_with().is_some() => 0,
        _ => answer.undecided_plans,
    };
    if undecided > 0 {
        let question = report.label(case, &question.to_string());
        Check::undecided(name, 1, format!("{question}: undecided in {}", counted(undecided, "plan")))
    } else if answer.fails_with().is_some() {
        Check::excused(name, format!("{}, which the scenario allows", report.sentence(case, answer)))
    } else {
        Check::held(name)
    }
}

fn remark(report: &SurvivalReport, answer: &Answer, example: &CounterExample) -> Remark {
    let run = &example.tried.summary;
    let of_run = checks::remark(run);
    let rule = match answer.question {
        Question::Loss => Checker::LostWrite.name(),
        Question::Duplicates => Checker::Duplicate.name(),
        Question::Invariant(_) => INVARIANT,
        Question::Checks => &of_run.rule,
    };
    let message = match &answer.question {
        Question::Checks => of_run.message.clone(),
        question => question.breach(),
    };

    let finding = example.finding(&answer.question);
    let detail = format!(
        "{}plan: {}\nanswer: {}; broken in {}",
        checks::detail(&finding, &message),
        example.tried.entry.plan.description,
        report.sentence(run.case, answer),
        counted(answer.broken_plans, "plan")
    );
    Remark {
        error: of_run.error,
        line: finding.line.unwrap_or(of_run.line),
        detail,
        reproduce: example.reproduce.clone().unwrap_or_default(),
        ..Remark::new(rule, report.sweep.cases[run.case].check_name(&message))
    }
}
