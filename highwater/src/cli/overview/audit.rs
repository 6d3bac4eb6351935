//! The overview of an audit.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use reports::plain::counted;
use search::audit::show::Summary;
use search::audit::{Effect, Finding};
use search::sweep::pool::StopReason;
use search::sweep::show::Status;

use super::{Cell, Column, Grid, Group, Overview, Run};

/// The pages of findings, by the subject on which they open.
pub type Pages = BTreeMap<search::audit::Subject, PathBuf>;

pub fn overview(summary: &Summary<'_>, ended: StopReason, pages: &Pages) -> Overview {
    let (findings, groups) = (summary.findings, summary.findings.by_cause(summary.audit));
    Overview {
        title: format!("Audit of {}", summary.audit.scenario.name),
        status: Status::of(findings.verdict(), ended, findings.runs < summary.planned),
        result: format!(
            "{} in {} of {}",
            counted(findings.failing().len() as u64, "finding"),
            findings.runs,
            counted(summary.planned, "run")
        ),
        scope: summary.introduction().lines().map(str::to_owned).chain(summary.skipped_faults()).collect(),
        groups: groups.iter().map(|findings| group(summary, findings, pages)).collect(),
        grids: vec![grid(summary, &groups)],
    }
}

fn group(summary: &Summary<'_>, findings: &[&Finding], pages: &Pages) -> Group {
    let (worst, others) = findings.split_first().expect("a group has a finding");
    let mut seen = BTreeSet::new();
    let runs = findings.iter().filter_map(|finding| {
        let (_, fault, seed) = finding.worst;
        seen.insert((fault, seed)).then(|| Run {
            name: format!("{}, seed {seed}", summary.audit.faults[fault].name()),
            page: pages.get(&finding.subject).cloned(),
            command: summary.replay(finding),
        })
    });
    let subjects: Vec<String> = others.iter().map(|finding| finding.subject.to_string()).collect();
    let affected = (!others.is_empty()).then(|| format!("With the same cause: {}", subjects.join(", ")));
    Group {
        title: summary.headline(worst),
        affected: affected.into_iter().collect(),
        paragraphs: summary.details(worst),
        runs: runs.collect(),
    }
}

fn grid(summary: &Summary<'_>, groups: &[Vec<&Finding>]) -> Grid {
    let by_fault = &summary.findings.effects;
    let effects: BTreeSet<Effect> = by_fault.values().flat_map(BTreeMap::values).copied().collect();
    let rows = by_fault.iter().map(|(fault, subjects)| {
        let cell = |effect: &Effect| {
            let is_counted = |finding: &&Finding| {
                *effect != Effect::Unharmed && subjects.get(&finding.subject) == Some(effect)
            };
            Cell {
                count: subjects.values().filter(|own| *own == effect).count() as u64,
                group: groups.iter().position(|group| group.iter().any(is_counted)),
            }
        };
        (summary.audit.faults[*fault].description(), effects.iter().map(cell).collect())
    });
    Grid {
        title: "Faults and outcomes",
        caption: "Number of topics and groups, by their worst outcome. The cluster itself counts if it is harmed.",
        row_heading: "fault",
        columns: effects.iter().copied().map(column).collect(),
        rows: rows.collect(),
    }
}

fn column(effect: Effect) -> Column {
    let heading = match effect {
        Effect::Unharmed => "pass",
        Effect::LongOutage => "down too long",
        Effect::FailedSends => "sends fail",
        Effect::NoRecovery => "no recovery",
        Effect::Loss => "data lost",
    };
    Column { heading: heading.to_owned(), is_failure: effect != Effect::Unharmed }
}
