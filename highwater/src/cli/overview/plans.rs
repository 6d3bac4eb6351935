//! The overview of a sweep of plans: the answers, and a group for each finding of a counter-example.

use account::{Finding, Verdict};
use search::survival::answers::{Answer, CounterExample};
use search::survival::report::SurvivalReport;
use search::sweep::show;

use super::{Cell, Grid, Group, Overview, Run, Tone};
use crate::cli::pages::Page;

pub fn overview(report: &SurvivalReport, pages: &[Page], verdict: Verdict) -> Overview {
    let mut findings = Vec::new();
    for example in &report.examples {
        findings.extend(example.findings().into_iter().map(|finding| (example, finding)));
    }

    let mut rows = Vec::new();
    for (case, own) in report.survival.cases.iter().enumerate() {
        rows.extend(own.answers.iter().map(|answer| row(report, case, answer, &findings)));
    }
    let answers = Grid {
        title: "Answers",
        caption: "A broken answer links to its shortest counter-example.",
        row_heading: "question",
        columns: vec!["answer".to_owned(), "fix".to_owned()],
        rows,
    };

    let mut scope = report.scope();
    scope.extend(show::invariants(report.sweep, &report.totals, &report.info()));
    scope.extend(report.enumerated());
    Overview {
        title: format!("Plans of faults for {}", report.sweep.scenario),
        verdict,
        result: report.result(),
        scope,
        groups: findings.iter().map(|(example, finding)| group(report, example, finding, pages)).collect(),
        grids: [answers].into_iter().chain(super::sweep::grids(report.sweep, &report.totals, &[])).collect(),
    }
}

/// `findings` are in the order of the groups.
fn row(
    report: &SurvivalReport,
    case: usize,
    answer: &Answer,
    findings: &[(&CounterExample, Finding)],
) -> (String, Vec<Cell>) {
    let group = report.examples_of(case, &answer.question).first().and_then(|shortest| {
        let claim = shortest.finding(&answer.question).claim;
        findings
            .iter()
            .position(|(example, finding)| std::ptr::eq(*example, *shortest) && finding.claim == claim)
    });
    let fix = group.and_then(|index| findings[index].1.fix.as_ref());

    let tone = if answer.fails_with().is_some() {
        Tone::Failed
    } else if answer.undecided_plans == 0 && report.survival.is_complete() {
        Tone::Passed
    } else {
        Tone::Neutral
    };
    let cells = vec![
        Cell { text: report.sentence(case, answer), tone, group },
        Cell { text: fix.map_or(String::new(), |fix| fix.text.clone()), tone: Tone::Neutral, group: None },
    ];
    (report.label(case, &answer.question.to_string()), cells)
}

fn group(report: &SurvivalReport, example: &CounterExample, finding: &Finding, pages: &[Page]) -> Group {
    let tried = &example.tried;
    let page = pages.iter().find(|page| example.reproduce.as_ref() == Some(&page.reproduce));
    let run = example.reproduce.clone().map(|command| Run {
        name: format!("plan {}", tried.entry.number),
        page: page.and_then(|page| page.file.clone().ok()),
        command,
    });

    let mut paragraphs = super::paragraphs(finding);
    paragraphs.push(format!("plan: {}", tried.entry.plan.description));
    let title = report.label(tried.summary.case, &format!("{}: {}", finding.severity.label(), finding.claim));
    Group { title, affected: Vec::new(), paragraphs, runs: Vec::from_iter(run) }
}
