//! Renders the outcome of a search of plans for the terminal.

use std::fmt::Write;

use account::Verdict;
use account::plain::{sanitize, sanitize_line};
use reports::terminal::{Verbosity, WIDTH, render_finding};
use search::plans::Question;
use search::survival::answers::Answer;
use search::survival::report::SurvivalReport;
use search::sweep::info::SweepInfo;
use search::sweep::words;

use crate::cli::sweep::show;

/// The column at which an answer begins, beside its question.
const ANSWER_COLUMN: usize = 35;
/// The width of a cell of the table.
const CELL_WIDTH: usize = 15;
/// The most findings of a case that the terminal shows without `-v`.
const MAX_FINDINGS: usize = 20;

/// Renders the summary for the terminal, with styles and sanitized. `pages` is the list of HTML pages.
pub fn page(report: &SurvivalReport<'_>, verbosity: Verbosity, pages: &str, verdict: Verdict) -> String {
    let info = report.info();
    let is_verbose = verbosity == Verbosity::Verbose;
    let mut page = String::new();
    let mut lines = Vec::new();
    if verbosity == Verbosity::Quiet {
        let failed = report.cases.iter().find_map(|case| {
            case.plan_of(case.diagnosis.open().find(|finding| finding.verdict().is_failure())?).1
        });
        page.extend(
            failed.filter(|_| !report.is_audit()).map(|command| sanitize_line(&command).to_string() + "\n"),
        );
    } else {
        for case in 0..report.cases.len() {
            page += &sanitize(&answers(report, case));
            page += &blocks(report, case, is_verbose);
            page.push('\n');
        }
        page += &sanitize(pages);
        lines.extend(report.of_cases(|case| {
            if report.is_audit() || is_verbose { case.suggested_entries() } else { Vec::new() }
        }));
        lines.extend(report.limits());
    }

    if is_verbose {
        let mut tables = String::new();
        show::tables(&mut tables, report.sweep, &report.totals);
        show::speed_and_digest(
            &mut tables,
            &report.totals,
            &SweepInfo { planned: report.totals.runs, ..info },
        );
        page += &sanitize(&(tables + "\n"));
        lines.extend([report.enumerated(), report.counts()].concat());
    }
    if is_verbose
        || report.totals.has_own_invariants() && (verbosity == Verbosity::Quiet || has_sometimes(report))
    {
        lines.extend(words::invariants(report.sweep, &report.totals, &info));
    }
    lines.extend(report.qualifications());
    page.extend(lines.iter().map(|line| paragraph(line)));
    format!("{page}{}  {}\n", verdict.word(), sanitize_line(&report.result(verdict)))
}

fn has_sometimes(report: &SurvivalReport<'_>) -> bool {
    report.totals.invariants.tallies().iter().any(|tally| tally.kind == account::InvariantKind::Sometimes)
}

/// Renders the table of a case, and the answers that are not in it.
fn answers(report: &SurvivalReport<'_>, case: usize) -> String {
    let own = &report.cases[case];
    let name =
        if report.sweep.cases.len() > 1 { report.sweep.cases[case].full_name() } else { own.file.clone() };
    let mut page = paragraph(&format!("{name}: {}", own.search.size())) + "\n";

    let table = report.table(case, false);
    if let Some(table) = &table {
        // With all columns, long names make the table wider than the page.
        let room = WIDTH - CELL_WIDTH * table.columns.len() - 1;
        let longest = table.rows.iter().map(|row| row.heading(room - 2).chars().count() + 2).max();
        let width = room.max(longest.unwrap_or(0));
        let mut write = |heading: &str, cells: Vec<String>| {
            let cells = String::from_iter(cells.iter().map(|cell| format!(" {cell:<0$}", CELL_WIDTH - 1)));
            let _ = writeln!(page, "{heading:<width$}{}", cells.trim_end());
        };
        let headings = table.columns.iter().map(|it| it.heading(own.search.options.max_outage));
        write("faults survived", headings.collect());
        for row in &table.rows {
            let cells = (0..row.cells.len()).map(|column| row.text(column));
            write(&format!("  {}", row.heading(width - 2)), cells.collect());
        }
    }

    let is_shown = |answer: &&Answer| table.is_none() || matches!(answer.question, Question::Invariant(_));
    for answer in report.survival.cases[case].answers.iter().filter(is_shown) {
        write_row(&mut page, &answer.question.to_string(), &report.sentence(case, answer));
    }
    page
}

/// Renders each defect and finding of a case, with its plan.
fn blocks(report: &SurvivalReport<'_>, case: usize, shows_all: bool) -> String {
    let own = &report.cases[case];
    let mut page = String::new();
    for defect in own.diagnosis.open_defects() {
        let block = account::Finding { claim: defect.to_string(), ..account::Finding::default() };
        page += &format!("\n{}", render_finding(&block, &own.file, WIDTH));
    }

    let limit = if shows_all { usize::MAX } else { MAX_FINDINGS };
    for finding in own.diagnosis.open().take(limit) {
        let (block, file) = own.block(finding);
        let (plan, command) = own.plan_of(finding);
        let ending = show::block_ending("plan", plan, command.as_deref());
        page += &format!("\n{}{ending}", render_finding(&block, &file, WIDTH));
    }
    if let rest @ 1.. = own.diagnosis.open().count().saturating_sub(limit) {
        let _ = writeln!(page, "\n-v shows {rest} more findings.");
    }
    page
}

/// Wraps a line with a hanging indent. Names stay whole, so that they can be searched for, and so does an indented command.
fn paragraph(text: &str) -> String {
    let options = textwrap::Options::new(if text.starts_with(' ') { usize::MAX } else { WIDTH })
        .subsequent_indent("  ")
        .break_words(false)
        .word_separator(textwrap::WordSeparator::AsciiSpace)
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    textwrap::fill(&sanitize_line(text), options) + "\n"
}

/// Writes an answer beside its question, or below a long one.
fn write_row(page: &mut String, question: &str, answer: &str) {
    const GAP: usize = 2;
    let mut beside = question;
    if question.chars().count() + GAP > ANSWER_COLUMN {
        *page += &paragraph(question);
        beside = "";
    }
    for row in textwrap::wrap(answer, WIDTH - ANSWER_COLUMN) {
        let _ = writeln!(page, "{beside:<ANSWER_COLUMN$}{row}");
        beside = "";
    }
}
