//! The findings that consist of outages. All outages with one cause are one finding.

use std::collections::BTreeSet;

use super::{Finding, OUTAGE, Severity, blame, index_in};
use crate::plain::counted;
use crate::{OutageReport, RunReport, outage};

/// Returns a finding for each cause, the worst first, without the outages that one of `others` has.
pub(super) fn findings(report: &RunReport, others: &[Finding]) -> Vec<Finding> {
    let is_taken = |group: &Vec<&OutageReport>| {
        let worst = index_in(&report.outages, group[0]);
        others.iter().any(|finding| finding.outages.contains(&worst))
    };
    let groups = outage::grouped(&report.outages).into_iter().filter(|group| !is_taken(group));
    groups.map(|group| finding(report, &group)).collect()
}

/// Returns the finding of outages with one cause. It describes the first of them.
pub(super) fn finding(report: &RunReport, group: &[&OutageReport]) -> Finding {
    let first = group[0];
    let wait = outage::observed(first.causes()).map(|wait| match first.partial_seconds() {
        Some(seconds) => format!("For {seconds:.1} s of it, {wait}"),
        None => wait,
    });
    let others = outage::others(group).map(|others| format!("Also: {others}."));

    let mut subjects = Vec::from_iter(group.iter().map(|outage| outage::subject(outage)));
    subjects.sort_unstable();
    subjects.dedup();
    subjects.extend(first.partitions.iter().cloned());

    let finding = Finding {
        severity: Severity::Outage,
        rule: OUTAGE.to_owned(),
        claim: outage::summary(first),
        at_seconds: first.from_seconds,
        subjects,
        what: Vec::from_iter(wait.into_iter().chain(others)).join(" "),
        fix: first.remedy().and_then(blame::fix_of_outage),
        outages: group.iter().map(|outage| index_in(&report.outages, *outage)).collect(),
        ..Finding::default()
    };
    finding.blamed(report, first.proof.as_ref())
}

/// Returns the worst outage among a run's findings, unless a checker has something graver to say. A short report explains
/// that outage, since it may be the reason for an unmet expectation.
pub fn leading_outage(findings: &[Finding]) -> Option<&Finding> {
    let mut gravest = findings.iter().take_while(|finding| finding.severity == findings[0].severity);
    let is_overshadowed =
        gravest.any(|finding| !finding.violations.is_empty() && finding.severity != Severity::Allowed);
    findings.iter().find(|finding| finding.severity == Severity::Outage).filter(|_| !is_overshadowed)
}

impl RunReport {
    /// Counts the outages that none of these findings has, and names the longest.
    pub fn outages_besides(&self, shown: &[&Finding]) -> Option<String> {
        let is_shown = |index: usize| shown.iter().any(|finding| finding.outages.contains(&index));
        let indexes = (0..self.outages.len()).filter(|index| !is_shown(*index));
        let others = Vec::from_iter(indexes.map(|index| &self.outages[index]));
        let longest = others.iter().max_by(|a, b| a.seconds().total_cmp(&b.seconds()))?;

        let noun = if others.len() < self.outages.len() { "more outage" } else { "outage" };
        let mut text = counted(others.len() as u64, noun);
        let subjects = BTreeSet::from_iter(others.iter().map(|outage| outage::subject(outage)));
        if subjects.len() > 1 {
            text += &format!(" of {} clients", subjects.len());
        }

        let superlative = if others.len() > 1 { ", the longest" } else { "" };
        Some(format!("{text}{superlative}: {}, {:.1} s", outage::subject(longest), longest.seconds()))
    }
}
