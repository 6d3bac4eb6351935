//! Renders a what-if beside its original run, and the commands that run one.

use std::fmt::Write;

use account::{ComparedRow, RunReport, WhatIfReport, plain};

use super::{BOLD, DIM, Page, Style, wrap_lines, wrapped};

/// The width below which the names of the rows are not wrapped any further.
const MIN_NAME_WIDTH: usize = 16;
/// The spaces between the three columns.
const GAPS: usize = 4;

/// Renders the headline and the table of both outcomes. Rows that differ are bold.
pub(super) fn side_by_side(page: &mut Page, report: &RunReport) {
    let Some(WhatIfReport::Compared(both)) = &report.what_if else { return };
    let heading = ComparedRow { name: String::new(), original: "original".into(), what_if: "what if".into() };
    let rows = || [&heading].into_iter().chain(&both.rows);
    let widest =
        |cell: fn(&ComparedRow) -> &String| rows().map(|row| cell(row).chars().count()).fold(0, usize::max);
    let left = widest(|row| &row.original);
    let right = widest(|row| &row.what_if);
    let names =
        widest(|row| &row.name).min(page.width.saturating_sub(left + right + GAPS)).max(MIN_NAME_WIDTH);

    page.end_paragraph();
    wrapped(page, "", "  ", &plain::sanitize_line(&both.headline), BOLD);
    for ComparedRow { name, original, what_if } in rows() {
        let style = if original == what_if { Style::new() } else { BOLD };
        let name = plain::sanitize_line(name);
        let lines = wrap_lines(&name, names);
        let first = lines.first().map_or("", |line| &**line);
        let _ = writeln!(page, "{style}{first:<names$}  {original:>left$}  {what_if:>right$}{style:#}");
        for line in lines.iter().skip(1) {
            let _ = writeln!(page, "  {style}{line}{style:#}");
        }
    }
}

/// Tells the user of `--set` how to run the same change without the scenario's expectations.
pub(super) fn offer(page: &mut Page, report: &RunReport) {
    let Some(WhatIfReport::Offered(command)) = &report.what_if else { return };
    let text = "--set keeps the scenario's expectations. --what-if sets aside those that the unchanged run meets, and compares the two outcomes.";
    wrapped(page, "  ", "    ", text, Style::new());
    try_it(page, "  ", Some(command));
}

/// Writes a command, unless the page has it already. It is not wrapped, so that it can be copied.
pub(super) fn try_it(page: &mut Page, indent: &str, command: Option<&String>) {
    let Some(command) = command else { return };
    let line = format!("{indent}{DIM}Try it: {}{DIM:#}\n", plain::sanitize_line(command));
    if !page.text.contains(&line) {
        page.text.push_str(&line);
    }
}
