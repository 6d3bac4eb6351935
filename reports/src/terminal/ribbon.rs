//! The ISR over time as a ribbon of text, below the answer to the scenario's question if it has one.

use std::fmt::Write;

use account::condense::elided;
use account::plain::sanitize_line;
use account::{Answer, ReplicaPhase, RibbonRow, RunReport};
use anstyle::Style;

use super::{BAD, BOLD, CAUTION, DIM, Page, wrapped};

/// The character of each phase, and its name in the legend.
const PHASES: [(ReplicaPhase, char, &str); 5] = [
    (ReplicaPhase::Leader, '━', "leader"),
    (ReplicaPhase::InSync, '─', "in sync"),
    (ReplicaPhase::DownInSync, '╱', "down, in the ISR"),
    (ReplicaPhase::Down, '✕', "down"),
    (ReplicaPhase::Out, '·', "out of sync"),
];
const MAX_COLUMNS: usize = 100;
const MIN_COLUMNS: usize = 20;
const MAX_NAME_WIDTH: usize = 20;

/// Draws the ribbon of the answer, or else that of the run. The answer's sentences are written if `has_words`.
pub(super) fn picture(page: &mut Page, report: &RunReport, answer: Option<&Answer>, has_words: bool) {
    page.end_paragraph();
    let worded = answer.filter(|_| has_words);
    if let Some(answer) = worded {
        let headline = format!("{} at {:.1} s: {}", answer.subject, answer.at_seconds, answer.headline);
        wrapped(page, "", "  ", &headline, BOLD);

        // A finding follows with the reason.
        if report.reason.as_ref().is_none_or(|reason| !answer.detail.ends_with(reason)) {
            wrapped(page, "  ", "  ", &answer.detail, Style::new());
        }
    }

    let of_answer = answer.map(|answer| answer.subject.as_str());
    let rows = |partition| Some((partition, report.spans.ribbon(partition)?));
    if let Some((partition, rows)) = of_answer.and_then(rows).or_else(|| rows(report.pictured.as_deref()?)) {
        ribbon(page, partition, &rows, report.virtual_seconds);
    }

    let Some(answer) = worded else { return };
    let is_new = |it: &&str| !answer.headline.contains(it) && !answer.detail.contains(it);
    let outcome = Vec::from_iter(answer.outcome.iter().map(String::as_str).filter(is_new));
    if !outcome.is_empty() {
        wrapped(page, "", "  ", &format!("In the end: {}", outcome.join(" ")), BOLD);
    }
}

fn has_changes(rows: &[RibbonRow]) -> bool {
    rows.iter().any(|row| row.spans.len() > 1)
}

/// Draws the axis beside the partition's name, and a row for each replica.
fn ribbon(page: &mut Page, partition: &str, rows: &[RibbonRow], end_seconds: f64) {
    let partition = elided(&sanitize_line(partition), MAX_NAME_WIDTH);
    let widest =
        |widths: &mut dyn Iterator<Item = &String>| widths.map(|it| it.chars().count()).fold(0, usize::max);
    let names = widest(&mut rows.iter().map(|row| &row.name).chain([&partition]));

    let (beside, below) = legend(rows);
    let margin = if beside.is_empty() { 0 } else { widest(&mut beside.iter()) + 2 };
    let width = page.width.saturating_sub(names + 4 + margin).min(MAX_COLUMNS);
    if width < MIN_COLUMNS || !has_changes(rows) {
        return;
    }

    let columns = columns(&changes(rows), end_seconds, width);
    let mut entries = beside.iter();
    let heading =
        format!("{:<1$}  {2}", axis(&columns), columns.len(), entries.next().map_or("", String::as_str));
    let _ = writeln!(page, "  {partition:<names$}  {DIM}{}{DIM:#}", heading.trim_end());

    for row in rows {
        let _ = write!(page, "  {:<names$}  ", sanitize_line(&row.name));
        let phases: Vec<ReplicaPhase> =
            columns.iter().map(|column| phase_at(row, column.at_seconds)).collect();
        for run in phases.chunk_by(|a, b| a == b) {
            let symbol =
                PHASES.iter().find(|(phase, ..)| *phase == run[0]).map_or(' ', |(_, symbol, _)| *symbol);
            let style = style_of(run[0]);
            let _ = write!(page, "{style}{}{style:#}", symbol.to_string().repeat(run.len()));
        }
        page.text.extend(entries.next().map(|entry| format!("  {DIM}{entry}{DIM:#}")));
        let _ = writeln!(page);
    }
    wrapped(page, "  ", "  ", &below, DIM);
}

/// Returns the legend as an entry beside each line, or else as a line below a ribbon that is too low for that.
fn legend(rows: &[RibbonRow]) -> (Vec<String>, String) {
    let occurs = |phase: ReplicaPhase| rows.iter().flat_map(|row| &row.spans).any(|(_, own)| *own == phase);
    let phases = PHASES.iter().filter(|(phase, ..)| occurs(*phase));
    let mut entries = Vec::from_iter(phases.map(|(_, symbol, name)| format!("{symbol} {name}")));

    // The last line has room for two.
    let lines = rows.len() + 1;
    if entries.len() > lines + 1 {
        return (Vec::new(), entries.join("   "));
    }
    if entries.len() > lines {
        let last_two = entries.split_off(lines - 1);
        entries.push(last_two.join("  "));
    }
    (entries, String::new())
}

fn style_of(phase: ReplicaPhase) -> Style {
    match phase {
        ReplicaPhase::DownInSync | ReplicaPhase::Down => BAD,
        ReplicaPhase::Out => CAUTION,
        ReplicaPhase::Leader | ReplicaPhase::InSync | ReplicaPhase::Absent => Style::new(),
    }
}

fn phase_at(row: &RibbonRow, at_seconds: f64) -> ReplicaPhase {
    row.spans.iter().rfind(|(from, _)| *from <= at_seconds).map_or(ReplicaPhase::Absent, |(_, phase)| *phase)
}

/// Returns 0 and the later times at which a replica changes its phase, in ascending order.
fn changes(rows: &[RibbonRow]) -> Vec<f64> {
    let starts = rows.iter().flat_map(|row| &row.spans).map(|(from, _)| from.max(0.0));
    let mut times: Vec<f64> = starts.chain([0.0]).collect();
    times.sort_by(f64::total_cmp);
    times.dedup();
    times
}

/// A column of the ribbon, which shows the state at one time.
struct Column {
    at_seconds: f64,
    /// True if the axis may name its time.
    is_labelled: bool,
}

/// Returns at most `width` columns. Each interval between two changes gets columns by the square root of its length, so
/// that a short one stays visible. With too many changes for that, the axis is linear.
fn columns(changes: &[f64], end_seconds: f64, width: usize) -> Vec<Column> {
    if changes.len() * 2 > width {
        let at = |index: usize| end_seconds * index as f64 / width as f64;
        return (0..width)
            .map(|index| Column { at_seconds: at(index), is_labelled: index % 10 == 0 })
            .collect();
    }
    let ends = changes.iter().skip(1).chain([&end_seconds]);
    let weights: Vec<f64> = changes.iter().zip(ends).map(|(from, to)| (to - from).max(0.0).sqrt()).collect();
    let per_weight = (width - changes.len()) as f64 / weights.iter().sum::<f64>().max(f64::EPSILON);
    let interval = |(&at_seconds, weight): (&f64, &f64)| {
        (0..=(weight * per_weight) as usize).map(move |index| Column { at_seconds, is_labelled: index == 0 })
    };
    changes.iter().zip(&weights).flat_map(interval).collect()
}

/// Writes each time below its column, if there is room.
fn axis(columns: &[Column]) -> String {
    let mut text = String::new();
    for (index, column) in columns.iter().enumerate().filter(|(_, column)| column.is_labelled) {
        let label = format!("{:.1}", column.at_seconds);
        if (index == 0 || text.len() < index) && index + label.len() <= columns.len() {
            text = format!("{text:<index$}{label}");
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use ReplicaPhase::*;

    fn rendered(spans: Vec<(f64, ReplicaPhase)>, width: usize) -> Vec<String> {
        let ribbon = vec![RibbonRow { name: "broker-1".to_owned(), spans }];
        let mut page = Page::new(width);
        super::ribbon(&mut page, "t-0", &ribbon, 600.0);
        anstream::adapter::strip_str(&page.text).to_string().lines().map(str::to_owned).collect()
    }

    #[test]
    fn a_short_phase_of_a_long_run_is_visible() {
        let lines = rendered(vec![(0.0, Leader), (100.0, DownInSync), (109.0, Out), (109.01, InSync)], 50);
        assert_eq!(lines[1], "  broker-1  ━━━━━━━━━━╱╱╱·──────────────────────");
        assert_eq!(lines[0], "  t-0       0.0       100.0");
    }

    #[test]
    fn many_changes_fit_the_page() {
        let spans = (0..500).map(|second| (f64::from(second), if second % 7 == 0 { Out } else { InSync }));
        let lines = rendered(spans.collect(), 60);
        assert!(lines.len() == 2 && lines.iter().all(|line| line.chars().count() <= 60), "{lines:?}");
    }
}
