//! The default report of a run: its steps and changes, each finding once, the answer and the verdict.

use super::{Page, answer, changes, found, header, mirror, outages, programs, proofs, rates, verdict};
use crate::{Answer, RunReport, Tone, Verdict, condense};

/// Optional sections are added while the report, with the line of its seed, stays within this many lines.
const SCREEN_LINES: usize = 60;

/// The optional sections.
#[derive(Clone, Copy)]
struct Sections {
    rates: bool,
    /// Without this, the cause of the worst outage is one sentence below the verdict.
    outages: bool,
}

pub(super) fn render(report: &RunReport, answer: Option<&Answer>, width: usize) -> Page {
    // The notes of a scenario explain the outages that it expects.
    let is_explained =
        report.verdict == Verdict::Pass && report.timeline.iter().any(|entry| entry.tone == Tone::Note);
    let required = Sections { rates: false, outages: !is_explained };
    let longer = [Sections { rates: true, outages: true }, Sections { rates: true, ..required }];
    let render = |sections| render_sections(report, answer, width, sections);
    let fitting = longer.into_iter().map(render).find(|page| page.text.lines().count() < SCREEN_LINES);
    fitting.unwrap_or_else(|| render(required))
}

fn render_sections(report: &RunReport, answer: Option<&Answer>, width: usize, sections: Sections) -> Page {
    let mut page = Page { text: String::new(), width };
    let named = condense::named(report);
    header(&mut page, report);
    changes::timeline(&mut page, report);
    if sections.rates {
        let clients: Vec<_> = report.clients.iter().collect();
        rates(&mut page, &condense::clients(&clients, &named).shown);
    }
    mirror::mirrors(&mut page, &report.mirrors);
    programs(&mut page, report);
    found::each_once(&mut page, report);
    super::snapshots(&mut page, report);
    if sections.outages {
        outages::worst(&mut page, &report.outages, 1);
    }
    answer::ribbon_of_run(&mut page, report, answer);
    if let Some(answer) = answer {
        let mut answer = answer.clone();
        answer
            .outcome
            .retain(|sentence| !answer.headline.contains(sentence) && !answer.detail.contains(sentence));
        // The verdict follows with its reason.
        if report.reason.as_ref().is_some_and(|reason| answer.detail.ends_with(reason)) {
            answer.detail.clear();
        }
        answer::answer(&mut page, &answer);
    }
    verdict::verdict(&mut page, report, found::short_reason(report).as_deref(), super::Verbosity::Normal);
    outages::conclude(&mut page, &report.outages);
    if !sections.outages {
        outages::cause_of_worst(&mut page, &report.outages);
    }
    proofs::why_unproved(&mut page, report);
    verdict::advice(&mut page, report);
    verdict::command(&mut page, report);
    page
}
