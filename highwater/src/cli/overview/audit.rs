//! The overview of an audit.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use account::plain::counted;
use search::audit::show::Summary;
use search::audit::{Effect, Finding, Subject};

use super::{Cell, Grid, Group, Overview, Run};

/// The pages of findings, by the index of the finding.
pub type Pages = BTreeMap<usize, PathBuf>;

pub fn overview(summary: &Summary<'_>, pages: &Pages) -> Overview {
    let (diagnosis, runs) = (summary.diagnosis, summary.diagnosis.results.runs);
    let defects = diagnosis.defects.iter().map(|defect| Group {
        title: defect.to_string(),
        affected: Vec::new(),
        paragraphs: Vec::new(),
        runs: Vec::new(),
    });
    let findings =
        diagnosis.findings.iter().enumerate().map(|(index, it)| group(summary, it, pages.get(&index)));
    let scope = summary.qualifications().into_iter().chain(summary.introduction()).chain([summary.limits()]);
    Overview {
        title: format!("Audit of {}", summary.audit.scenario.name),
        verdict: summary.verdict(),
        result: format!(
            "{} in {runs} of {}{}",
            counted(diagnosis.count() as u64, "finding"),
            counted(summary.planned, "run"),
            summary.clauses()
        ),
        scope: scope.chain(summary.skipped_line()).collect(),
        groups: defects.chain(findings).collect(),
        grids: vec![grid(summary)],
    }
}

fn group(summary: &Summary<'_>, finding: &Finding, page: Option<&PathBuf>) -> Group {
    let worst = finding.worst();
    let name = format!("{}, seed {}", summary.audit.faults[worst.fault].name(), worst.seed);
    Group {
        title: summary.title(finding),
        affected: Vec::new(),
        paragraphs: summary.details(finding, true),
        runs: vec![Run { name, page: page.cloned(), command: summary.replay(worst) }],
    }
}

fn grid(summary: &Summary<'_>) -> Grid {
    let (diagnosis, results) = (summary.diagnosis, &summary.diagnosis.results);
    let mut by_fault: BTreeMap<usize, Vec<(&Subject, Effect)>> = BTreeMap::new();
    for run in results.worst_runs().into_iter().flat_map(|worst| results.of(&worst.subject)) {
        let is_counted = run.subject != Subject::Cluster || run.impact.fails();
        by_fault
            .entry(run.fault)
            .or_default()
            .extend(is_counted.then(|| (&run.subject, run.impact.effect())));
    }
    let effects: BTreeSet<Effect> = by_fault.values().flatten().map(|(_, effect)| *effect).collect();
    let harmed: Vec<BTreeSet<&Subject>> =
        diagnosis.findings.iter().map(|it| it.subjects().collect()).collect();
    let rows = by_fault.iter().map(|(fault, subjects)| {
        let cell = |effect: &Effect| {
            let counted = || subjects.iter().filter(|(_, own)| own == effect);
            let explains = |(finding, harmed): (&Finding, &BTreeSet<&Subject>)| {
                *effect != Effect::Unharmed
                    && finding.faults.contains(fault)
                    && counted().any(|(subject, _)| harmed.contains(subject))
            };
            let finding = diagnosis.findings.iter().zip(&harmed).position(explains);
            let group = finding.map(|index| diagnosis.defects.len() + index);
            Cell::count(counted().count() as u64, *effect != Effect::Unharmed, group)
        };
        (summary.audit.faults[*fault].description(), effects.iter().map(cell).collect())
    });
    Grid {
        title: "Faults and outcomes",
        caption: "Number of topics and clients, by their worst outcome. The cluster itself counts if it is harmed.",
        row_heading: "fault",
        columns: effects.iter().copied().map(column).collect(),
        rows: rows.collect(),
    }
}

fn column(effect: Effect) -> String {
    let heading = match effect {
        Effect::Unharmed => "pass",
        Effect::LongOutage => "down too long",
        Effect::FailedSends => "sends fail",
        Effect::NoRecovery => "no recovery",
        Effect::Loss => "data lost",
    };
    heading.to_owned()
}
