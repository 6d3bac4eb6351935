//! All that qualifies the verdict of one case: differences, undecided failures and accepted entries.

use std::collections::BTreeSet;

use account::plain::counted;

use super::accepted::{AuditEntry, EntryUsage, FindingId};
use super::report::CaseReport;
use super::standing::{JudgedCaveat, Standing};
use super::words::some;
use crate::plans::Subject;

/// The import does not check health checks, start order, images or permissions.
pub const PRESUMPTION: &str = "a cluster that starts";

/// What has failed in the copy, but may not in the real cluster. It leaves out the cause, which would be a guess.
pub struct UndecidedFailure<'a> {
    pub subjects: Vec<String>,
    pub differences: &'a BTreeSet<String>,
}

impl CaseReport {
    /// Returns what follows the number of plans beside the verdict.
    pub(super) fn clauses(&self) -> Vec<String> {
        let undecided = self.undecided().len() as u64;
        let accepted = self.accepted_lines().len();
        let others = self.open_differences().filter(|it| !it.caveat.is_unread).count();
        let all = [
            (undecided > 0).then(|| counted(undecided, "undecided result")),
            (others < self.open_differences().count())
                .then(|| "part of your cluster was not read".to_owned()),
            account::scope::differences(others as u64),
            (accepted > 0).then(|| format!("{accepted} accepted")),
        ];
        all.into_iter().flatten().collect()
    }

    fn caveats(&self) -> impl Iterator<Item = &JudgedCaveat> {
        self.diagnosis.defects.iter().chain(&self.diagnosis.differences)
    }

    fn open_differences(&self) -> impl Iterator<Item = &JudgedCaveat> {
        self.diagnosis.differences.iter().filter(|it| it.standing == Standing::Open)
    }

    pub(super) fn undecided(&self) -> Vec<UndecidedFailure<'_>> {
        let defects = self.diagnosis.defects.iter().map(|it| (&it.standing, vec![&Subject::Cluster]));
        let findings = self.diagnosis.findings.iter().map(|it| (&it.standing, it.subjects()));
        let all = defects.chain(findings).filter_map(|(standing, subjects)| match standing {
            Standing::Undecided { differences } => Some(UndecidedFailure {
                subjects: subjects.iter().map(ToString::to_string).collect(),
                differences,
            }),
            Standing::Open | Standing::Accepted { .. } => None,
        });
        all.collect()
    }

    pub(super) fn undecided_line(&self) -> Option<String> {
        let all = self.undecided();
        let subjects: BTreeSet<String> = all.iter().flat_map(|it| &it.subjects).cloned().collect();
        let names: BTreeSet<&str> = all.iter().flat_map(|it| it.differences).map(String::as_str).collect();
        (!all.is_empty()).then(|| format!(
            "Undecided: {}. The simulated copy fails, but that rests on a guess ({}). Supply what is missing, or audit the \
             running cluster. If the guess is right, accept the difference to see the findings.",
            some(&Vec::from_iter(subjects), ", "), Vec::from_iter(names).join(", ")
        ))
    }

    fn accepted_lines(&self) -> Vec<String> {
        let findings = self.diagnosis.findings.iter().map(|it| (&it.standing, it.name()));
        let caveats = self.caveats().map(|it| (&it.standing, it.caveat.to_string()));
        let all = findings.chain(caveats).filter_map(|(standing, text)| match standing {
            Standing::Accepted { reason } => Some(format!("Accepted: {text}. Reason: {reason}")),
            Standing::Open | Standing::Undecided { .. } => None,
        });
        all.collect()
    }

    /// Returns the defects, findings and differences, without what the scenario allows.
    fn ids(&self) -> impl Iterator<Item = (&FindingId, &Standing)> {
        let findings = self.diagnosis.findings.iter().filter(|it| it.verdict() != account::Verdict::Pass);
        findings.map(|it| (&it.id, &it.standing)).chain(self.caveats().map(|it| (&it.id, &it.standing)))
    }

    pub(super) fn entries(&self, is_complete: bool) -> Vec<(&AuditEntry, EntryUsage)> {
        let usage = self.accepted.usage(self.ids().map(|(id, _)| id)).into_iter().map(|usage| match usage {
            EntryUsage::Gone if !is_complete => EntryUsage::Untried,
            EntryUsage::Occurred { .. } if !is_complete => EntryUsage::Occurred { gone: Vec::new() },
            usage => usage,
        });
        self.accepted.entries.iter().zip(usage).collect()
    }

    /// Returns the line in the file, and a sentence, for each entry that accepts more than has occurred. A sweep has fewer
    /// kinds of findings than an audit, and a comparison only the new ones, so neither can tell.
    pub(super) fn unused_entries(&self, is_complete: bool) -> Vec<(usize, String)> {
        let options = &self.search.options;
        let condition = if options.skipped.is_empty() { "" } else { ", unless --skip has hidden it" };
        let all = self.entries(is_complete && options.is_audit() && self.earlier.is_none()).into_iter();
        let unused = all.filter_map(|(AuditEntry { name, place, .. }, usage)| {
            let advice = match usage {
                EntryUsage::Gone => ". Remove it".to_owned(),
                EntryUsage::Occurred { gone } if !gone.is_empty() => {
                    format!(" for {}. Remove that from \"about\"", some(&gone, ", "))
                }
                EntryUsage::Occurred { .. } | EntryUsage::Untried => return None,
            };
            let entry = format!("Entry {} of {} ({name})", place.number, self.accepted.file);
            Some((place.line, format!("{entry} no longer occurred{advice}{condition}.")))
        });
        unused.collect()
    }

    /// Returns the lines above the verdict. A command is indented, and must not be wrapped.
    pub(super) fn qualifications(&self, is_complete: bool) -> Vec<String> {
        let skipped = &self.search.options.skipped;
        let mut lines = Vec::from_iter(
            (!skipped.is_empty()).then(|| format!("Not tried (--skip): {}", skipped.join(", "))),
        );
        lines.extend(self.accepted_lines());
        lines.extend(self.unused_entries(is_complete).into_iter().map(|(_, text)| text));

        let (unread, others): (Vec<_>, Vec<_>) =
            self.open_differences().map(|it| &it.caveat).partition(|it| it.is_unread);
        for caveat in others {
            // Without a name, a difference does not say which kind it is.
            let kind = if caveat.name.is_some() { " (approximation)" } else { "" };
            lines.push(format!("Difference{kind}: {caveat}."));
        }
        lines.extend((!unread.is_empty()).then(|| "Part of your cluster was not read:".to_owned()));
        lines.extend(unread.iter().map(|caveat| format!("- {caveat}.")));

        let commands: BTreeSet<&str> = unread.iter().filter_map(|caveat| caveat.render.as_deref()).collect();
        lines.extend((!commands.is_empty()).then(|| "Audit the rendered files instead:".to_owned()));
        lines.extend(commands.into_iter().map(|command| format!("  {}", self.pipeline(command))));
        lines.extend(self.undecided_line());
        lines
    }

    /// Returns the lines with the entries that would accept what is open.
    pub fn suggested_entries(&self) -> Vec<String> {
        let open = self.ids().filter(|(_, standing)| **standing == Standing::Open);
        let mut seen = BTreeSet::new();
        let mut lines = Vec::from_iter(open.map(|(id, _)| format!("  {},", self.accepted.suggest(id))));
        lines.retain(|line| seen.insert(line.clone()));
        if lines.is_empty() {
            return lines;
        }

        let file = &self.accepted.file;
        lines
            .insert(0, format!("To accept one of these, add its entry with a reason to the list in {file}:"));
        let others = Vec::from_iter(self.accepted.other_clusters.iter().cloned());
        if !others.is_empty() {
            lines.push(format!("Its entries for other clusters do not apply: {}.", some(&others, ", ")));
        }
        lines
    }

    /// Returns the command that audits the output of another.
    pub(super) fn pipeline(&self, render: &str) -> String {
        format!("{render} | {}", self.commands.for_rendered)
    }
}
