//! The overview of a search of plans: how many faults each topic and group survives, and a group for each finding.

use std::path::PathBuf;

use account::Verdict;
use search::survival::answers::Answer;
use search::survival::findings::{CountedHarm, Finding};
use search::survival::report::SurvivalReport;
use search::sweep::words;

use super::{Cell, Grid, Group, Overview, Run, Tone};

/// The most characters of the names in one row.
const HEADING_WIDTH: usize = 80;

/// The open findings with their cases, in the order of their groups.
type Findings<'a> = [(usize, &'a Finding)];

pub fn overview(report: &SurvivalReport<'_>, verdict: Verdict) -> Overview {
    let cases = || report.cases.iter().enumerate();
    let findings =
        Vec::from_iter(cases().flat_map(|(case, own)| own.diagnosis.open().map(move |it| (case, it))));
    let mut groups = Vec::from_iter(findings.iter().map(|(case, finding)| group(report, *case, finding)));
    groups.extend(report.cases.iter().flat_map(|own| own.diagnosis.open_defects()).map(|defect| Group {
        title: defect.to_string(),
        affected: Vec::new(),
        paragraphs: Vec::new(),
        runs: Vec::new(),
    }));

    let mut grids = Vec::from_iter(survived(report, &findings));
    if !report.is_audit() {
        grids.push(answers(report, &findings));
        grids.extend(super::sweep::grids(report.sweep, &report.totals, &[]));
    }

    let invariants = words::invariants(report.sweep, &report.totals, &report.info());
    Overview {
        title: match report.is_audit() {
            true => format!("Audit of {}", report.cases[0].search.source.scenario.name),
            false => format!("Plans of faults for {}", report.sweep.scenario),
        },
        verdict,
        result: report.result(verdict),
        scope: [report.qualifications(), report.counts(), invariants, report.enumerated(), report.limits()]
            .concat(),
        groups,
        grids,
    }
}

fn group_of(findings: &Findings<'_>, case: usize, is_meant: impl Fn(&CountedHarm) -> bool) -> Option<usize> {
    findings.iter().position(|(own, finding)| *own == case && finding.all_harms().any(&is_meant))
}

fn survived(report: &SurvivalReport<'_>, findings: &Findings<'_>) -> Option<Grid> {
    let max_outage = report.cases[0].search.options.max_outage;
    let mut columns = Vec::new();
    let mut rows = Vec::new();
    for case in 0..report.cases.len() {
        let table = report.table(case, true)?;
        columns = table.columns.iter().map(|column| column.heading(max_outage)).collect();
        for row in &table.rows {
            let cell = |index: usize| {
                let is_meant = |it: &CountedHarm| {
                    row.subjects.contains(&&it.key.subject) && table.columns[index].has(it.harm())
                };
                let group = group_of(findings, case, is_meant);
                let tone = match row.cells[index] {
                    _ if group.is_some() => Tone::Failed,
                    Some(cell)
                        if cell.fails_with.is_none() && cell.survives == report.survival.complete_faults =>
                    {
                        Tone::Passed
                    }
                    _ => Tone::Neutral,
                };
                Cell { text: row.text(index), tone, group }
            };
            rows.push((
                report.label(case, &row.heading(HEADING_WIDTH)),
                (0..row.cells.len()).map(cell).collect(),
            ));
        }
    }
    Some(Grid {
        title: "Faults survived",
        caption: "The most faults that do no such harm. A cell with a finding links to it.",
        row_heading: "topic or group",
        columns,
        rows,
    })
}

fn answers(report: &SurvivalReport<'_>, findings: &Findings<'_>) -> Grid {
    let row = |case: usize, answer: &Answer| {
        let tone = if answer.fails_with.is_some() {
            Tone::Failed
        } else if answer.undecided_plans == 0 && report.survival.is_complete() {
            Tone::Passed
        } else {
            Tone::Neutral
        };
        let group = group_of(findings, case, |it| it.harm().question() == answer.question);
        (
            report.label(case, &answer.question.to_string()),
            vec![Cell { text: report.sentence(case, answer), tone, group }],
        )
    };
    let cases = report.survival.cases.iter().enumerate();
    Grid {
        title: "Answers",
        caption: "A broken answer links to its shortest counter-example.",
        row_heading: "question",
        columns: vec!["answer".to_owned()],
        rows: cases.flat_map(|(case, own)| own.answers.iter().map(move |answer| row(case, answer))).collect(),
    }
}

fn group(report: &SurvivalReport<'_>, case: usize, finding: &Finding) -> Group {
    let own = &report.cases[case];
    let (block, file) = own.block(finding);
    let (plan, command) = own.plan_of(finding);
    let example = finding.examples.first();
    let run = command.map(|command| Run {
        name: format!("plan {}", example.map_or(finding.gravest(), |it| &it.harm).example.tried.entry.number),
        page: example.and_then(|it| it.page.as_ref()).map(PathBuf::from),
        command,
    });

    let place = block.line.map(|line| format!("{file}, line {line}"));
    Group {
        title: report.label(case, &format!("{}: {}", block.severity.label(), block.claim)),
        affected: finding.subjects().iter().map(ToString::to_string).collect(),
        paragraphs: place
            .into_iter()
            .chain([block.details(), format!("plan: {plan}")])
            .filter(|it| !it.is_empty())
            .collect(),
        runs: Vec::from_iter(run),
    }
}
