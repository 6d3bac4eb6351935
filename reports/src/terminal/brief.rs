//! The default report of a run: what led to its findings, the findings, and the verdict.
//!
//! It is made to fit one screen. The findings and the verdict come first, the timeline gets the lines that they leave,
//! and pictures are drawn only if the timeline is whole. A scenario with notes tells a story, so none of it is cut.

use account::plain::counted;
use account::{Answer, EntryKind, Finding, RunReport, Severity, Unproved, Verdict};

use super::changes::{self, Timeline};
use super::{
    BOLD, DIM, Page, Verbosity, finding, invariants, mirror, outages, programs, proofs, rates, ribbon,
    snapshots, verdict, warnings, wrapped,
};
use crate::condense;

/// The lines of a report with at most one finding, and those that each further finding adds.
const SCREEN_LINES: usize = 24;
const LINES_PER_FINDING: usize = 16;
/// The lines within which a scenario with notes gets the chart of its rates.
const STORY_LINES: usize = 60;
/// The timeline keeps this many lines, however long the rest is.
const MIN_TIMELINE_LINES: usize = 4;

/// The most findings that are explained, and the most of which the claim is shown.
const MAX_EXPLAINED: usize = 3;
const MAX_NAMED: usize = 8;

/// What a report gives up, in this order, while it does not fit. A fix matters more than how to accept a violation. An
/// outage that broke no check keeps its cause longest, and in a run that has passed is at last only counted.
const TRIMS: [fn(&mut Vec<Finding>, Verdict); 4] = [
    |all, _| all.iter_mut().filter(|it| it.fix.is_some()).for_each(|it| it.help = None),
    |all, _| mere_outages(all).for_each(|it| it.fix = None),
    |all, _| mere_outages(all).filter(|it| it.cause.is_some()).for_each(|it| it.what.clear()),
    |all, verdict| all.retain(|it| it.severity != Severity::Outage || verdict != Verdict::Pass),
];

fn mere_outages(findings: &mut [Finding]) -> impl Iterator<Item = &mut Finding> {
    findings.iter_mut().filter(|finding| finding.severity == Severity::Outage)
}

fn screen_lines(explained: &[&Finding]) -> usize {
    SCREEN_LINES + LINES_PER_FINDING * explained.len().saturating_sub(1)
}

/// Writes the title, the seed and the size of the cluster.
pub(super) fn header(page: &mut Page, report: &RunReport) {
    let mut title = report.title.clone();
    title.extend(report.variant.iter().map(|variant| format!(", variant {variant}")));
    title += &format!(", seed {}", report.seed);
    title.extend(layout(report).map(|layout| format!(": {layout}")));

    wrapped(page, "", "  ", &title, BOLD);
    if let Some(about) =
        report.about.as_ref().filter(|_| changes::has_notes(report) || about_is_question(report))
    {
        wrapped(page, "", "", about, DIM);
    }
    warnings(page, report);
    page.end_paragraph();
}

fn about_is_question(report: &RunReport) -> bool {
    report.about.as_ref().is_some_and(|about| about.contains('?'))
}

/// Returns the numbers of nodes and partitions, unless the timeline begins with them.
fn layout(report: &RunReport) -> Option<String> {
    let entry = report.timeline.iter().find(|entry| entry.kind == EntryKind::Layout)?;
    let nodes = entry.text.split("; ").next().filter(|_| !changes::shows_layout(report))?;
    Some(match report.partitions.len() {
        0 | 1 => nodes.to_owned(),
        count => format!("{nodes}, {}", counted(count as u64, "partition")),
    })
}

/// Adds everything after the header.
pub(super) fn render(header: &Page, report: &RunReport, answer: Option<&Answer>) -> Page {
    let is_story = changes::has_notes(report);
    let mut findings = report.findings();
    for trim in TRIMS.iter().filter(|_| !is_story) {
        let explained = explained(&findings);
        let height = ending(header.width, report, &findings, &explained).height();
        if header.height() + MIN_TIMELINE_LINES + 1 + height > screen_lines(&explained) {
            trim(&mut findings, report.verdict);
        }
    }

    let explained = explained(&findings);
    let end = ending(header.width, report, &findings, &explained);
    let screen = screen_lines(&explained);
    let room = screen.saturating_sub(header.height() + 1 + end.height()).max(MIN_TIMELINE_LINES);
    let timeline = Timeline::new(report, &explained, header.width);

    let is_whole = is_story || timeline.fits(room);
    let mut page = header.clone();
    page.text += &if is_story { timeline.whole() } else { timeline.within(room) };
    page.end_paragraph();

    let mut add_picture = |lines: usize, draw: &dyn Fn(&mut Page)| {
        let mut picture = Page::new(header.width);
        draw(&mut picture);
        picture.end_paragraph();
        if is_whole && page.height() + picture.height() + end.height() <= lines {
            page.text += &picture.text;
        }
    };
    // The answer to a lab's question would repeat its finding, and the chart is about outages.
    let has_violation = explained.iter().any(|finding| !finding.violations.is_empty());
    add_picture(if is_story { usize::MAX } else { screen }, &|it| {
        ribbon::picture(it, report, answer, !has_violation)
    });
    if !has_violation {
        add_picture(if is_story { STORY_LINES } else { screen }, &|it| chart(it, report));
    }

    page.text += &end.text;
    page
}

/// Selects the findings that get a block.
fn explained(findings: &[Finding]) -> Vec<&Finding> {
    let is_gravest = |it: &&Finding| it.severity == findings[0].severity && it.severity != Severity::Outage;
    findings.iter().filter(is_gravest).take(MAX_EXPLAINED).chain(account::leading_outage(findings)).collect()
}

fn chart(page: &mut Page, report: &RunReport) {
    let clients: Vec<_> = report.clients.iter().collect();
    rates(page, &condense::clients(&clients, &condense::named(report)).shown);
}

/// Renders all that follows the timeline and the pictures.
fn ending(width: usize, report: &RunReport, findings: &[Finding], explained: &[&Finding]) -> Page {
    let mut page = Page::new(width);
    mirror::mirrors(&mut page, &report.mirrors);
    programs(&mut page, report);

    for finding in explained {
        page.end_paragraph();
        finding::block(&mut page, finding, report.file.as_deref());
    }
    page.end_paragraph();
    claims_of_others(&mut page, findings, explained);
    snapshots(&mut page, report);

    verdict::verdict(&mut page, report, Verbosity::Normal);
    outages::count_others(&mut page, report, explained);
    outages::unseen(&mut page, report);
    invariants::conclude(&mut page, report, Verbosity::Normal);
    if report.unproved == Some(Unproved::Budget) || explained.iter().any(|finding| finding.cause.is_none()) {
        proofs::why_unproved(&mut page, report);
    }
    verdict::advice(&mut page, report);
    verdict::command(&mut page, report);
    page
}

fn claims_of_others(page: &mut Page, findings: &[Finding], explained: &[&Finding]) {
    let is_other = |finding: &&Finding| finding.severity != Severity::Outage && !explained.contains(finding);
    let others = Vec::from_iter(findings.iter().filter(is_other));
    let (named, omitted) = others.split_at(others.len().min(MAX_NAMED - explained.len()));

    named.iter().for_each(|finding| finding::claim(page, "", finding));
    if !omitted.is_empty() {
        wrapped(page, "", "", &format!("... {} (-v)", counted(omitted.len() as u64, "more finding")), DIM);
    }
}
