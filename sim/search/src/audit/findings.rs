//! One finding for each cause, with its remedy and the result of trying that.

use std::collections::BTreeSet;
use std::mem::discriminant;

use reports::{Cause, Verdict};
use scenario::Caveat;
use scenario::origin::Item;

use crate::audit::edits::{self, Edit, Origins};
use crate::audit::faults::Fault;
use crate::audit::plan::Audit;
use crate::audit::results::{Impact, Results, Run, Subject, worst};
use crate::audit::settings::DEFAULT_REPLICAS;
use crate::audit::weakness::{Examiner, Repair, Weakness};
use crate::remedy::{Applied, Change, Scope, join_risks, risks};

/// The failures that have one cause.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The cause, if it is known.
    pub title: Option<String>,
    /// The worst run of each subject that has the weakness, worst first.
    pub runs: Vec<Run>,
    /// The subjects that have no weakness of their own, and fail with those.
    pub dependents: Vec<Subject>,
    /// The indexes of the faults that show it.
    pub faults: BTreeSet<usize>,
    pub edits: Vec<Edit>,
    /// The changes in words, to follow "with".
    pub remedy: Option<String>,
    /// What the changes cost or endanger.
    pub risk: Option<String>,
    /// The worst run that is left with all remedies, if they were tried.
    pub after: Option<Run>,
    repair: Option<Repair>,
}

/// All that an audit has found.
#[derive(Clone, Debug)]
pub struct Diagnosis {
    /// The problems that need no fault.
    pub defects: Vec<Caveat>,
    /// Worst first.
    pub findings: Vec<Finding>,
    pub results: Results,
    /// The results with all remedies.
    pub(super) repaired: Option<Results>,
}

impl Finding {
    pub fn worst(&self) -> &Run {
        &self.runs[0]
    }

    pub fn subjects(&self) -> impl Iterator<Item = &Subject> {
        self.runs.iter().map(|run| &run.subject).chain(&self.dependents)
    }

    /// Returns true if the causes of an outage name the setting that is this finding's weakness.
    fn is_named_in(&self, causes: &[Cause]) -> bool {
        let Some(Weakness::Replicas { setting: Some(own), .. } | Weakness::MinIsr { setting: Some(own), .. }) =
            self.weakness()
        else {
            return false;
        };
        causes.iter().filter_map(|cause| cause.setting.as_ref()).any(|setting| setting.name == *own)
    }

    fn new(run: Run, faults: BTreeSet<usize>, repair: Option<Repair>) -> Finding {
        let (dependents, edits) = (Vec::new(), Vec::new());
        Finding {
            title: None,
            runs: vec![run],
            dependents,
            faults,
            edits,
            remedy: None,
            risk: None,
            after: None,
            repair,
        }
    }

    fn weakness(&self) -> Option<&Weakness> {
        self.repair.as_ref().map(|repair| &repair.weakness)
    }
}

impl Diagnosis {
    pub fn new(audit: &Audit, results: Results, origins: Origins<'_>) -> Diagnosis {
        let mut diagnosis =
            Diagnosis { defects: defects(audit, origins), findings: Vec::new(), results, repaired: None };
        let failing = diagnosis.results.worst_runs().into_iter().filter(|run| run.impact.fails());
        let subjects: Vec<Subject> = failing.map(|run| run.subject.clone()).collect();
        let mut unexplained = Vec::new();
        for subject in &subjects {
            let faults = diagnosis.results.failing(subject).map(|run| &audit.faults[run.fault]).collect();
            let repairs = Examiner { audit, origins, faults }.repairs(subject);
            let is_open =
                |run: &&Run| !repairs.iter().any(|repair| repair.weakness.explains(&audit.faults[run.fault]));
            unexplained.extend(worst(diagnosis.results.failing(subject).filter(is_open)).cloned());
            repairs.into_iter().for_each(|repair| diagnosis.add(audit, subject, repair));
        }
        // A subject comes after those on which it depends.
        unexplained.sort_by(|a, b| a.subject.cmp(&b.subject));
        unexplained.into_iter().for_each(|run| diagnosis.add_dependent(audit, run));
        for finding in &mut diagnosis.findings {
            finding.runs.sort_by(Run::rank);
            let Some(repair) = &finding.repair else { continue };
            let subjects: Vec<Subject> = finding.runs.iter().map(|run| run.subject.clone()).collect();
            finding.title = Some(repair.weakness.title(&audit.scenario, &subjects));
            finding.edits = edits::resolve(&repair.values, origins);
            finding.remedy = describe(audit, &repair.changes);
            finding.risk = risk(audit, &repair.changes);
        }
        diagnosis.findings.sort_by(|a, b| a.worst().rank(b.worst()));
        diagnosis
    }

    fn add(&mut self, audit: &Audit, subject: &Subject, repair: Repair) {
        let explained =
            self.results.failing(subject).filter(|run| repair.weakness.explains(&audit.faults[run.fault]));
        // A run in which the quorum is down would give that as the reason.
        let has_quorum =
            |run: &&Run| self.results.failing(&Subject::Cluster).all(|other| other.fault != run.fault);
        let run = worst(explained.clone().filter(has_quorum)).or_else(|| worst(explained.clone()));
        let run = run.expect("a repair explains a fault").clone();
        let faults = explained.map(|run| run.fault).collect();
        match self.findings.iter_mut().find(|finding| finding.weakness() == Some(&repair.weakness)) {
            Some(finding) => {
                finding.runs.push(run);
                finding.faults.extend(faults);
                finding.repair.iter_mut().for_each(|known| known.absorb(repair.clone()));
            }
            None => self.findings.push(Finding::new(run, faults, Some(repair))),
        }
    }

    /// Adds a subject to the finding that has its worst fault and that it can depend on. A group needs its topics, the
    /// transactional client a group, and everything the cluster.
    fn add_dependent(&mut self, audit: &Audit, run: Run) {
        let depends_on = |other: &Subject| match (&run.subject, other) {
            (Subject::Cluster, _) => false,
            (_, Subject::Cluster) | (Subject::Transactions, Subject::Group(_)) => true,
            // Its own topics are as slow to fail over as any.
            (Subject::Transactions, Subject::Topic(_)) => run.impact.unavailable.is_none(),
            (Subject::Group(group), Subject::Topic(topic)) => audit.groups[group].contains(topic),
            _ => false,
        };
        let is_cause = |finding: &&mut Finding| {
            finding.faults.contains(&run.fault) && finding.runs.iter().any(|it| depends_on(&it.subject))
        };
        match self.findings.iter_mut().find(is_cause) {
            Some(finding) if finding.subjects().any(|known| *known == run.subject) => {}
            Some(finding) => finding.dependents.push(run.subject),
            None => self.add_unexplained(audit, run),
        }
    }

    /// Groups the subjects that one kind of fault harms in the same way and for the same reason.
    fn add_unexplained(&mut self, audit: &Audit, run: Run) {
        let key = |run: &Run| {
            let cause = run.impact.causes.iter().rev().find_map(|cause| cause.setting.clone());
            (discriminant(&audit.faults[run.fault]), run.impact.effect(), cause)
        };
        let faults = self.results.failing(&run.subject).map(|run| run.fault).collect();
        match self
            .findings
            .iter_mut()
            .find(|finding| finding.repair.is_none() && key(finding.worst()) == key(&run))
        {
            Some(finding) => {
                finding.runs.push(run);
                finding.faults.extend(faults);
            }
            None => self.findings.push(Finding::new(run, faults, None)),
        }
    }

    /// Returns the audit of the cluster with all remedies at once, if there are any.
    pub fn trial(&self, audit: &Audit) -> Option<Audit> {
        let repairable = || self.findings.iter().filter(|finding| finding.remedy.is_some());
        let mut changes: Vec<Change> =
            repairable().flat_map(|it| &it.repair).flat_map(|it| it.changes.clone()).collect();
        changes.sort_by_key(rank);
        let subjects: BTreeSet<&Subject> = repairable().flat_map(Finding::subjects).collect();
        let faults: BTreeSet<usize> =
            subjects.iter().flat_map(|it| self.results.failing(it)).map(|run| run.fault).collect();
        let faults: Vec<&Fault> = faults.into_iter().map(|index| &audit.faults[index]).collect();
        (!changes.is_empty()).then(|| audit.with_changes(&changes, &faults, &subjects))
    }

    /// Records the results of [`Diagnosis::trial`].
    pub fn add_trial(&mut self, trial: &Audit, repaired: Results) {
        for finding in self.findings.iter_mut().filter(|finding| finding.remedy.is_some()) {
            let explains =
                |run: &&Run| finding.weakness().is_some_and(|it| it.explains(&trial.faults[run.fault]));
            let left = worst(finding.subjects().flat_map(|subject| repaired.of(subject)).filter(explains));
            // A result of the subject in the headline reads best, unless another one still fails.
            let own = worst(repaired.of(&finding.worst().subject).filter(explains));
            finding.after = left.filter(|run| run.impact.fails()).or(own).or(left).cloned();
        }
        self.repaired = Some(repaired);
    }

    /// Returns the remedies that concern a subject, and its worst impact with them.
    pub(super) fn remedy_of(&self, subject: &Subject) -> Option<(String, &Impact)> {
        let own = self.findings.iter().filter(|finding| finding.subjects().any(|it| it == subject));
        let texts: Vec<&str> = own.filter_map(|finding| finding.remedy.as_deref()).collect();
        let after = worst(self.repaired.as_ref()?.of(subject)).filter(|_| !texts.is_empty())?;
        Some((texts.join(" and "), &after.impact))
    }

    /// Returns true if the outage of a finding's worst run is explained by another finding. One fault can show both.
    pub(super) fn has_foreign_causes(&self, finding: &Finding) -> bool {
        let causes = &finding.worst().impact.causes;
        !finding.is_named_in(causes) && self.findings.iter().any(|other| other.is_named_in(causes))
    }

    pub fn count(&self) -> usize {
        self.defects.len() + self.findings.len()
    }

    pub fn verdict(&self) -> Verdict {
        self.results.violation.unwrap_or(if self.count() == 0 { Verdict::Pass } else { Verdict::Expectation })
    }
}

fn defects(audit: &Audit, origins: Origins<'_>) -> Vec<Caveat> {
    let of_default = audit.default_topic.as_ref().and_then(|default| default.defect.clone()).map(|defect| {
        let origin = origins(&Item::Setting(DEFAULT_REPLICAS.to_owned())).into_iter().next();
        Caveat { line: origin.as_ref().map(|it| it.line), file: origin.map(|it| it.file), ..defect }
    });
    audit.scenario.defects.iter().cloned().chain(of_default).collect()
}

/// Orders changes so that nodes exist and have their zones before replicas are assigned to them.
fn rank(change: &Change) -> u8 {
    match change {
        Change::Brokers(_) => 0,
        Change::Controllers(_) => 1,
        Change::SpreadOverZones => 2,
        Change::RackAwareness => 3,
        _ => 4,
    }
}

fn risk(audit: &Audit, changes: &[Change]) -> Option<String> {
    let mut changes = changes.to_vec();
    changes.sort_by_key(rank);
    join_risks(&risks(&audit.scenario, &changes))
}

/// Returns the words for the changes that have an effect. Equal changes of several topics are named once.
fn describe(audit: &Audit, changes: &[Change]) -> Option<String> {
    let (mut scenario, mut phrases) = (audit.scenario.clone(), Vec::new());
    let mut changes = changes.to_vec();
    changes.sort_by_key(rank);
    for change in &changes {
        let Some(Applied { new, place, old, method, .. }) = change.apply(&mut scenario) else { continue };
        let is_declared = |name: &String| scenario.topics.iter().any(|topic| topic.name == *name);
        let place = match change {
            Change::Reassign { topic, .. } | Change::Set { scope: Scope::Topic(topic), .. }
                if is_declared(topic) =>
            {
                ""
            }
            _ => &place,
        };
        let old = old.map_or_else(String::new, |old| format!(" instead of {old}"));
        let phrase = format!("{new}{place}{old}{method}");
        phrases.extend((!phrases.contains(&phrase)).then_some(phrase));
    }
    let last = phrases.pop()?;
    Some(if phrases.is_empty() { last } else { format!("{} and {last}", phrases.join(", ")) })
}
