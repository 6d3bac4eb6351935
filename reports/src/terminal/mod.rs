//! The human-readable report: timeline, findings and verdict. `brief` lays out the default one.
//!
//! No line is wider than the page, which has the terminal's width or 80 columns. Styles are ANSI escapes,
//! which the caller strips if needed (no terminal, NO_COLOR). Escapes in names, notes and command output are
//! made visible instead.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt::Write;

use account::condense::elided;
use account::plain::{self, sanitize};
use account::{Answer, ClientReport, PartitionReport, RunReport, Tone, Verdict};
use anstyle::{AnsiColor, Style};

use crate::chart;
use crate::condense::{self, Line};

mod brief;
mod changes;
mod evidence;
mod finding;
mod gaps;
mod invariants;
mod mirror;
mod outages;
mod proofs;
mod ribbon;
mod selection;
mod tidy;
mod verdict;
mod what_if;

pub use finding::render_finding;

/// Page width in columns when the output is not a terminal.
pub const WIDTH: usize = 80;

const BOLD: Style = Style::new().bold();
const DIM: Style = Style::new().dimmed();
const GOOD: Style = AnsiColor::Green.on_default();
const BAD: Style = AnsiColor::Red.on_default();
const CAUTION: Style = AnsiColor::Yellow.on_default();
const STEP: Style = AnsiColor::Cyan.on_default().bold();

/// How much a command prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verbosity {
    /// The verdict, what it does not cover, and how to repeat a failure.
    Quiet,
    Normal,
    Verbose,
}

/// The report being rendered, and its width in columns.
#[derive(Clone)]
struct Page {
    text: String,
    width: usize,
}

impl Page {
    fn new(width: usize) -> Page {
        Page { text: String::new(), width }
    }

    /// Returns the number of lines on a screen, where a long command takes several.
    fn height(&self) -> usize {
        height(&self.text, self.width)
    }

    /// Adds an empty line, unless the page is empty or ends with one.
    fn end_paragraph(&mut self) {
        if self.text.lines().next_back().is_some_and(|last| !last.is_empty()) {
            self.text.push('\n');
        }
    }
}

fn height(text: &str, width: usize) -> usize {
    text.lines().map(|line| textwrap::core::display_width(line).div_ceil(width).max(1)).sum()
}

impl Write for Page {
    fn write_str(&mut self, text: &str) -> std::fmt::Result {
        self.text.push_str(text);
        Ok(())
    }
}

/// Renders the full report at 80 columns, with ANSI styles.
pub fn render(report: &RunReport) -> String {
    render_with_width(report, WIDTH)
}

/// Renders the full report for a terminal of `width` columns.
pub fn render_with_width(report: &RunReport, width: usize) -> String {
    render_at(Verbosity::Verbose, report, None, width)
}

/// Renders as much of the report as `verbosity` asks for, with the answer to the scenario's question above the verdict.
pub fn render_at(verbosity: Verbosity, report: &RunReport, answer: Option<&Answer>, width: usize) -> String {
    let opening = Opening::new(verbosity, report, width);
    opening.text() + &opening.rest(report, answer)
}

/// The first part of a report: the title and, in the full report, the timeline. They are known before any experiment.
pub struct Opening {
    page: Page,
    verbosity: Verbosity,
}

impl Opening {
    pub fn new(verbosity: Verbosity, report: &RunReport, width: usize) -> Opening {
        let mut page = Page::new(width);
        match verbosity {
            Verbosity::Quiet => {}
            Verbosity::Normal => brief::header(&mut page, report),
            Verbosity::Verbose => {
                header(&mut page, report);
                timeline(&mut page, report, &condense::named(report));
            }
        }
        Opening { page, verbosity }
    }

    pub fn text(&self) -> String {
        plain::escape_workflow_commands(&self.page.text).into_owned()
    }

    /// Renders the rest of the report, which may have got proofs and remedies since this part was rendered.
    pub fn rest(&self, report: &RunReport, answer: Option<&Answer>) -> String {
        let page = match self.verbosity {
            Verbosity::Quiet => quiet(self.page.clone(), report),
            Verbosity::Normal => brief::render(&self.page, report, answer),
            Verbosity::Verbose => verbose(self.page.clone(), report, answer),
        };
        let rest = page.text.strip_prefix(&self.page.text).expect("sections only append to a page");
        plain::escape_workflow_commands(rest).into_owned()
    }
}

fn quiet(mut page: Page, report: &RunReport) -> Page {
    verdict::verdict(&mut page, report, Verbosity::Quiet);
    invariants::conclude(&mut page, report, Verbosity::Quiet);
    warnings(&mut page, report);
    program_warnings(&mut page, report);
    verdict::advice(&mut page, report);
    if report.verdict != Verdict::Pass {
        verdict::command(&mut page, report);
    }
    page
}

fn verbose(mut page: Page, report: &RunReport, answer: Option<&Answer>) -> Page {
    let named = condense::named(report);
    partitions(&mut page, &report.partitions, &named);
    clients(&mut page, report, &named);
    groups(&mut page, report, &named);
    mirror::mirrors(&mut page, &report.mirrors);
    programs(&mut page, report);

    let findings = report.findings();
    let shown = evidence::shown(&findings);
    evidence::findings(&mut page, report, &findings);
    snapshots(&mut page, report);
    proofs::experiments(&mut page, report, &shown);
    ribbon::picture(&mut page, report, answer, true);

    verdict::verdict(&mut page, report, Verbosity::Verbose);
    outages::count_others(&mut page, report, &shown);
    outages::unseen(&mut page, report);
    invariants::conclude(&mut page, report, Verbosity::Verbose);
    proofs::why_unproved(&mut page, report);
    verdict::advice(&mut page, report);
    verdict::speed_and_digest(&mut page, report);
    verdict::command(&mut page, report);
    page
}

/// Renders only the figures of mirrors, at 80 columns and without styles.
pub fn render_mirrors(mirrors: &[account::MirrorReport]) -> String {
    let mut page = Page::new(WIDTH);
    mirror::mirrors(&mut page, mirrors);
    unstyled(&page)
}

/// Renders only outages, at 80 columns and without styles.
pub fn render_outages(outages: &[account::OutageReport]) -> String {
    let report = RunReport { outages: outages.to_vec(), ..RunReport::default() };
    let findings = report.findings();
    let shown = evidence::shown(&findings);

    let mut page = Page::new(WIDTH);
    for finding in &shown {
        page.text.push('\n');
        finding::block(&mut page, finding, None);
        outages::details(&mut page, &outages[finding.outages[0]]);
    }
    page.text.extend(report.outages_besides(&shown).map(|others| format!("\n{others}\n")));
    unstyled(&page)
}

/// Removes the styles. A page has no other escapes, since those in users' text are made visible.
fn unstyled(page: &Page) -> String {
    let mut parts = page.text.split('\u{1b}');
    let start = parts.next();
    start.into_iter().chain(parts.filter_map(|part| Some(part.split_once('m')?.1))).collect()
}

fn header(page: &mut Page, report: &RunReport) {
    wrapped(page, "", "", &report.title, BOLD);
    if let Some(about) = &report.about {
        wrapped(page, "", "", about, DIM);
    }
    warnings(page, report);
    let _ = writeln!(page);
}

fn warnings(page: &mut Page, report: &RunReport) {
    for warning in &report.warnings {
        wrapped(page, "warning: ", "         ", warning, BAD);
    }
}

/// The most that the column of actors grows for the name of a cluster.
const MAX_CLUSTER_PREFIX: usize = 10;

fn timeline(page: &mut Page, report: &RunReport, named: &BTreeSet<&str>) {
    // The names of nodes begin with that of their cluster.
    let prefix = report.clusters.iter().map(|name| name.len() + 1).max().unwrap_or(0);
    let who = "controller-101".len() + prefix.min(MAX_CLUSTER_PREFIX);
    let indent = who + 13;
    let _ = writeln!(page, "{DIM}  seconds  {:<who$}  what happened{DIM:#}", "who");
    let mut output = Vec::new();
    let entries = tidy::entries(&report.timeline);
    for line in condense::timeline(report, &entries, named) {
        if let Line::Entry(entry) = &line
            && entry.tone == Tone::Output
        {
            output.push(entry.text.clone());
            continue;
        }
        command_output(page, &std::mem::take(&mut output));
        let entry = match line {
            Line::Entry(entry) => entry,
            Line::More { count, first, until_seconds } => {
                // Over a period, one partition may have several of the omitted lines.
                let description = match until_seconds {
                    Some(until) => format!("more like this until {until:.3}"),
                    None if starts_with_partition(&first.text) => "more partitions".to_owned(),
                    None => "more like this".to_owned(),
                };
                let _ = writeln!(page, "{:indent$}{DIM}... {count} {description}{DIM:#}", "");
                continue;
            }
        };
        let style = style_of(entry.tone);
        let rest = " ".repeat(indent);
        match entry.tone {
            Tone::Note => wrapped(page, &format!("{rest}| "), &format!("{rest}| "), &entry.text, style),
            Tone::Section => {
                let _ = writeln!(page);
                wrapped(page, "", "", &entry.text, style);
            }
            _ => {
                let first =
                    format!("{:>9.3}  {:<who$}  ", entry.at_seconds, plain::sanitize_line(&entry.actor));
                wrapped(page, &first, &rest, &entry.text, style);
            }
        }
    }
    command_output(page, &output);
    let _ = writeln!(page);
}

fn style_of(tone: Tone) -> Style {
    match tone {
        Tone::Step => STEP,
        Tone::Note | Tone::Closing => DIM,
        Tone::Section => BOLD,
        Tone::Plain | Tone::Output => Style::new(),
        Tone::Good => GOOD,
        Tone::Bad => BAD,
    }
}

/// Writes consecutive lines that commands have printed.
fn command_output(page: &mut Page, lines: &[String]) {
    let lines: Vec<&str> =
        lines.iter().map(|line| line.trim_end_matches(' ')).filter(|line| !line.is_empty()).collect();
    for line in crate::tool_tables::fit_shortened(&lines, page.width.saturating_sub(6)) {
        // Only the parts of a table have empty lines between them.
        if line.is_empty() {
            let _ = writeln!(page);
        }
        wrapped(page, "    ", "      ", line.replace('\t', "  ").trim_end(), Style::new());
    }
}

/// True if the line starts with a partition, as in `purchases-0: `.
fn starts_with_partition(text: &str) -> bool {
    let name = text.split_once(": ").and_then(|(name, _)| name.rsplit_once('-'));
    name.is_some_and(|(_, number)| number.parse::<u32>().is_ok())
}

fn partitions(page: &mut Page, partitions: &[PartitionReport], named: &BTreeSet<&str>) {
    if partitions.is_empty() {
        return;
    }
    let ids = |ids: &[i32]| if ids.is_empty() { "-".to_owned() } else { join(ids) };
    let number = |n: Option<i64>| n.map_or("-".to_owned(), |n| n.to_string());
    let mut rows = vec![
        ["partition", "leader", "epoch", "replicas", "ISR", "ELR", "log end", "high watermark"]
            .map(str::to_owned),
    ];
    let selection = condense::partitions(partitions, named);
    for p in selection.shown {
        rows.push([
            p.partition.clone(),
            p.leader.map_or("none".to_owned(), |l| l.to_string()),
            p.leader_epoch.to_string(),
            ids(&p.replicas),
            ids(&p.isr),
            ids(&p.elr),
            number(p.log_end),
            number(p.high_watermark),
        ]);
    }
    table(page, &rows, &[false, true, true, false, false, false, true, true], selection.omitted);
}

fn clients(page: &mut Page, report: &RunReport, named: &BTreeSet<&str>) {
    let (writers, readers): (Vec<_>, Vec<_>) =
        report.clients.iter().partition(|(_, c)| c.sent > 0 || c.received == 0);
    if !writers.is_empty() {
        let headings =
            ["client", "sent", "acked", "failed", "indefinite", "lost", "p50 ms", "p99 ms", "max ms"];
        let mut rows = vec![headings.map(str::to_owned)];
        let selection = condense::clients(&writers, named);
        rows.extend(selection.shown.iter().map(|(name, c)| producer_row(name, c)));
        table(page, &rows, &[false, true, true, true, true, true, true, true, true], selection.omitted);
        rates(page, &selection.shown);
    }
    if !readers.is_empty() {
        let mut rows = vec![["client", "received", "last error"].map(str::to_owned)];
        let selection = condense::clients(&readers, named);
        rows.extend(selection.shown.iter().map(|(name, c)| {
            [(*name).clone(), c.received.to_string(), c.last_error.clone().unwrap_or_else(|| "-".to_owned())]
        }));
        table(page, &rows, &[false, true, false], selection.omitted);
    }
}

/// Renders a sparkline of acknowledgements per second for each client whose rate had a gap.
fn rates(page: &mut Page, writers: &[&(&String, &ClientReport)]) {
    let has_gap = |client: &ClientReport| {
        let is_unfinished = client.acked > 0 && client.acked < client.sent;
        chart::has_gap(&client.acked_each_second)
            || is_unfinished && chart::ends_early(&client.acked_each_second)
    };
    let changed: Vec<_> = writers.iter().filter(|(_, client)| has_gap(client)).collect();
    let Some(name) = changed.iter().map(|(name, _)| name.chars().count()).max() else { return };
    let _ = writeln!(page, "{DIM}acknowledged messages per second, from the first step to the last{DIM:#}");
    for (client, report) in changed {
        let max = report.acked_each_second.iter().max().unwrap_or(&0).to_string();
        let columns = page.width.saturating_sub(name + 2 + 9 + max.len()).max(1);
        let line = chart::sparkline(&report.acked_each_second, columns);
        let _ = writeln!(page, "{:<name$}  {line}  0 to {max}", plain::sanitize_line(client));
    }
    let _ = writeln!(page);
}

fn groups(page: &mut Page, report: &RunReport, named: &BTreeSet<&str>) {
    if report.groups.is_empty() {
        return;
    }
    let headings = ["group", "state", "members", "rebalances", "lag", "processed", "again", "missed"];
    let mut rows = vec![headings.map(str::to_owned)];
    let groups: Vec<_> = report.groups.iter().collect();
    let selection = condense::groups(&groups, named);
    rows.extend(selection.shown.iter().map(|(name, g)| {
        [
            (*name).clone(),
            g.state.clone(),
            g.members.to_string(),
            g.rebalances.to_string(),
            g.lag.to_string(),
            g.processed.to_string(),
            g.reprocessed.to_string(),
            g.missed.to_string(),
        ]
    }));
    table(page, &rows, &[false, false, true, true, true, true, true, true], selection.omitted);
}

/// Renders the counts of each guarantee, and the warnings about programs.
fn programs(page: &mut Page, report: &RunReport) {
    let mut rows = vec![
        ["program", "guarantee", "starts", "inputs", "processed", "missing", "duplicates"].map(str::to_owned),
    ];
    for (name, program) in &report.programs {
        let Some(delivery) = &program.delivery else { continue };
        let [starts, inputs, processed, missing, duplicates] =
            [program.starts, delivery.inputs, delivery.processed, delivery.missing(), delivery.duplicates]
                .map(|n| n.to_string());
        rows.push([
            name.clone(),
            delivery.guarantee.to_owned(),
            starts,
            inputs,
            processed,
            missing,
            duplicates,
        ]);
    }
    if rows.len() > 1 {
        table(page, &rows, &[false, false, true, true, true, true, true], None);
    }
    for (name, program) in &report.programs {
        let remarks = program.delivery.as_ref().map(|delivery| delivery.remarks()).unwrap_or_default();
        if !remarks.is_empty() {
            wrapped(page, "", "  ", &format!("{name}: {}.", remarks.join("; ")), Style::new());
            let _ = writeln!(page);
        }
    }
    program_warnings(page, report);
}

/// Renders what programs were doing when they stalled, or when the user asked.
fn snapshots(page: &mut Page, report: &RunReport) {
    for program in report.programs.values().filter(|program| !program.snapshots.is_empty()) {
        if !page.text.ends_with("\n\n") {
            let _ = writeln!(page);
        }
        for line in program.snapshot_lines() {
            let (indent, text) = line.split_at(line.len() - line.trim_start().len());
            let style = if indent.is_empty() { BOLD } else { Style::new() };
            wrapped(page, indent, &format!("{indent}  "), text, style);
        }
        let _ = writeln!(page);
    }
}

fn program_warnings(page: &mut Page, report: &RunReport) {
    for warning in report.programs.values().flat_map(|program| &program.warnings) {
        wrapped(page, "warning: ", "         ", &format!("{} [{}]", warning.text, warning.name), CAUTION);
        let _ = writeln!(page);
    }
}

fn producer_row(name: &str, client: &ClientReport) -> [String; 9] {
    let latency = |i: usize| client.latency_ms.map_or("-".to_owned(), |l| format!("{:.1}", l[i]));
    [
        name.to_owned(),
        client.sent.to_string(),
        client.acked.to_string(),
        client.failed.to_string(),
        client.indefinite.to_string(),
        client.lost.to_string(),
        latency(0),
        latency(1),
        latency(2),
    ]
}

/// Wraps `text` to `columns`. Breaks only at spaces, so that commands and names can be copied intact.
fn wrap_lines(text: &str, columns: usize) -> Vec<Cow<'_, str>> {
    let options = textwrap::Options::new(columns)
        .word_separator(textwrap::WordSeparator::AsciiSpace)
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    textwrap::wrap(text, options)
}

/// Writes `text` wrapped to the page, with `first` before its first line and `rest` before the others. Only
/// the text is styled.
fn wrapped(page: &mut Page, first: &str, rest: &str, text: &str, style: Style) {
    let columns = page.width.saturating_sub(rest.len()).max(1);
    for (i, line) in sanitize(text).lines().flat_map(|l| wrap_lines(l, columns)).enumerate() {
        let indent = if i == 0 { first } else { rest };
        let _ = writeln!(page, "{indent}{style}{line}{style:#}");
    }
}

/// Writes a table whose columns are two spaces apart and as wide as their widest cell. `right` marks the
/// right-aligned columns, and `omitted` summarizes the rows that were left out.
fn table<const N: usize>(page: &mut Page, rows: &[[String; N]], right: &[bool; N], omitted: Option<String>) {
    let mut widths = [0; N];
    let mut rows: Vec<[String; N]> =
        rows.iter().map(|row| row.each_ref().map(|cell| plain::sanitize_line(cell).into_owned())).collect();
    for row in &rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.chars().count());
        }
    }
    // Long names must not push the figures off the page.
    let excess = (widths.iter().sum::<usize>() + 2 * (N - 1)).saturating_sub(page.width);
    widths[0] = widths[0].saturating_sub(excess).max(widths[0].min(MIN_NAME_WIDTH));
    rows.iter_mut().for_each(|row| row[0] = elided(&row[0], widths[0]));
    for (i, row) in rows.iter().enumerate() {
        let mut line = String::new();
        for ((cell, width), right) in row.iter().zip(widths).zip(right) {
            if !line.is_empty() {
                line.push_str("  ");
            }
            let _ = if *right { write!(line, "{cell:>width$}") } else { write!(line, "{cell:<width$}") };
        }
        let style = if i == 0 { DIM } else { Style::new() };
        let line: String = line.trim_end().chars().take(page.width).collect();
        let _ = writeln!(page, "{style}{line}{style:#}");
    }
    if let Some(omitted) = omitted {
        wrapped(page, "... ", "    ", &format!("{omitted} (--json lists them)"), DIM);
    }
    let _ = writeln!(page);
}

/// The width to which the first column of a table may be narrowed.
const MIN_NAME_WIDTH: usize = 12;

fn join(ids: &[i32]) -> String {
    ids.iter().map(i32::to_string).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests;
