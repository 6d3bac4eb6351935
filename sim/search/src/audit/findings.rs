//! The worst impact of any fault on each topic and group.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::mem::discriminant;

use history::film::format::{Focus, FocusKind, Harm};
use sim::runner::Outcome;
use wire::sorted::ColdSort;

use crate::audit::plan::Audit;
use crate::sweep::totals::severity;
use reports::{Cause, Verdict};

use crate::audit::measure::Measurement;
use crate::audit::traffic::{reader, writer};

/// What a fault can harm.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Cluster,
    Topic(String),
    Group(String),
}

impl Subject {
    /// Makes the page of a filmed run open on this subject. One fault may harm several.
    pub fn focus(&self, outcome: &mut Outcome) {
        let (kind, name, harms) = match self {
            Subject::Cluster => (FocusKind::Quorum, String::new(), vec![Harm::Loss]),
            Subject::Topic(topic) => (FocusKind::Client, writer(topic), vec![Harm::Loss, Harm::Outage]),
            Subject::Group(group) => (FocusKind::Client, reader(group), vec![Harm::Outage]),
        };
        if let Some(film) = &mut outcome.film {
            film.focus = Some(Focus { kind, name, harms, unmet: None });
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Cluster => f.write_str("the cluster"),
            Subject::Topic(name) => write!(f, "topic {name}"),
            Subject::Group(name) => write!(f, "group {name}"),
        }
    }
}

/// What one fault did to one subject.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Impact {
    /// What did not recover, or the guarantee that was violated.
    pub failure: Option<String>,
    /// True if the metadata of the cluster is gone, and with it every topic and group.
    pub loses_metadata: bool,
    /// Acknowledged messages that the run's ledger has as lost.
    pub lost: u64,
    /// Messages whose send ended with an error.
    pub rejected: u64,
    /// For a topic, the longest wait for an acknowledgement, or the outage in which none came. For a group,
    /// the longest time without a record.
    pub down_seconds: f64,
    /// Kafka's name for the last error that the topic's producer got.
    pub error: Option<String>,
    /// The causes of the longest outage, without the fault.
    pub causes: Vec<Cause>,
}

/// The kind of an impact, from harmless to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    Unharmed,
    LongOutage,
    FailedSends,
    NoRecovery,
    Loss,
}

impl Impact {
    fn effect(&self, max_outage_seconds: f64) -> Effect {
        match self {
            _ if !self.exceeds(max_outage_seconds) => Effect::Unharmed,
            Impact { lost: 1.., .. } | Impact { loses_metadata: true, .. } => Effect::Loss,
            Impact { failure: Some(_), .. } => Effect::NoRecovery,
            Impact { rejected: 1.., .. } => Effect::FailedSends,
            _ => Effect::LongOutage,
        }
    }

    /// Returns true if the impact fails the audit.
    pub(crate) fn exceeds(&self, max_outage_seconds: f64) -> bool {
        self.failure.is_some() || self.lost > 0 || self.rejected > 0 || self.down_seconds > max_outage_seconds
    }

    fn compare(&self, other: &Impact) -> Ordering {
        let counts =
            |impact: &Impact| (impact.loses_metadata, impact.failure.is_some(), impact.lost, impact.rejected);
        counts(self).cmp(&counts(other)).then(self.down_seconds.total_cmp(&other.down_seconds))
    }
}

/// A change that was run against the faults that harm a subject.
#[derive(Clone, Debug, PartialEq)]
pub struct TriedRemedy {
    /// The change in words, to follow "with".
    pub change: String,
    /// The worst impact that remains.
    pub impact: Impact,
}

/// What is known about one subject.
#[derive(Clone, Debug, PartialEq)]
pub struct Finding {
    pub subject: Subject,
    /// The worst impact, with the index of its fault and its seed.
    pub worst: (Impact, usize, u64),
    /// The longest outage, with the index of its fault. A loss ranks as worse, but may come with a short outage.
    pub longest: (f64, usize),
    /// The indexes of the faults that fail the audit for this subject.
    pub faults: BTreeSet<usize>,
    pub remedy: Option<TriedRemedy>,
}

/// The results of all runs.
#[derive(Clone, Debug)]
pub struct Findings {
    max_outage_seconds: f64,
    subjects: BTreeMap<Subject, Finding>,
    defect: Option<Verdict>,
    /// The worst effect on each subject, by the index of the fault. The cluster is listed only if it is harmed.
    pub effects: BTreeMap<usize, BTreeMap<Subject, Effect>>,
    pub runs: u64,
}

impl Findings {
    pub fn new(max_outage_seconds: f64) -> Findings {
        Findings {
            max_outage_seconds,
            subjects: BTreeMap::new(),
            defect: None,
            effects: BTreeMap::new(),
            runs: 0,
        }
    }

    pub fn add(&mut self, fault: usize, seed: u64, run: Measurement) {
        self.runs += 1;
        self.defect = self.defect.into_iter().chain(run.defect).max_by_key(|verdict| severity(*verdict));
        let effects = self.effects.entry(fault).or_default();
        for (subject, impact) in run.impacts {
            let effect = impact.effect(self.max_outage_seconds);
            if subject != Subject::Cluster || effect != Effect::Unharmed {
                let worst = effects.entry(subject.clone()).or_insert(effect);
                *worst = effect.max(*worst);
            }
            let finding = self.subjects.entry(subject.clone()).or_insert_with(|| Finding {
                subject,
                worst: (impact.clone(), fault, seed),
                longest: (impact.down_seconds, fault),
                faults: BTreeSet::new(),
                remedy: None,
            });
            finding.faults.extend(impact.exceeds(self.max_outage_seconds).then_some(fault));
            if impact.down_seconds > finding.longest.0 {
                finding.longest = (impact.down_seconds, fault);
            }
            if impact.compare(&finding.worst.0).is_gt() {
                finding.worst = (impact, fault, seed);
            }
        }
    }

    /// Records the result of the runs with the `changes` for each subject.
    pub fn add_remedies(&mut self, changes: BTreeMap<Subject, String>, repaired: &Findings) {
        for (subject, change) in changes {
            if let (Some(finding), Some(after)) =
                (self.subjects.get_mut(&subject), repaired.subjects.get(&subject))
            {
                finding.remedy = Some(TriedRemedy { change, impact: after.worst.0.clone() });
            }
        }
    }

    /// Returns all subjects, worst first.
    pub fn all(&self) -> Vec<&Finding> {
        let mut all: Vec<&Finding> = self.subjects.values().collect();
        all.cold_sort_by(|a, b| b.worst.0.compare(&a.worst.0));
        all
    }

    /// Returns the subjects that fail the audit, worst first.
    pub fn failing(&self) -> Vec<&Finding> {
        self.all().into_iter().filter(|finding| !finding.faults.is_empty()).collect()
    }

    /// Groups the failing subjects that one kind of fault harms in the same way and for the same reason, worst first.
    pub fn by_cause(&self, audit: &Audit) -> Vec<Vec<&Finding>> {
        let key = |finding: &Finding| {
            let (impact, fault, _) = &finding.worst;
            let cause = impact.causes.first().map(|cause| (cause.kind, cause.setting.clone()));
            (
                discriminant(&finding.subject),
                discriminant(&audit.faults[*fault]),
                impact.effect(self.max_outage_seconds),
                cause,
            )
        };
        let mut groups: Vec<Vec<&Finding>> = Vec::new();
        for finding in self.failing() {
            match groups.iter_mut().find(|group| key(group[0]) == key(finding)) {
                Some(group) => group.push(finding),
                None => groups.push(vec![finding]),
            }
        }
        groups
    }

    pub fn verdict(&self) -> Verdict {
        self.defect.unwrap_or(if self.failing().is_empty() { Verdict::Pass } else { Verdict::Expectation })
    }
}
