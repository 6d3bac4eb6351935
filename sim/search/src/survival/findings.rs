//! Decides which harms count, and makes one finding of all that have one cause.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use account::{RunReport, Verdict};
use scenario::Caveat;
use scenario::fault::FaultKind;
use scenario::origin::{Item, Origin};

use super::accepted::{AcceptedEntries, FindingId};
use super::against::Earlier;
use super::answers::{CaseAnswers, Example, HarmKey, is_part_of};
use super::changes::Changed;
use super::edits::{self, Edit, Origins};
use super::proofs;
use super::races::RaceTest;
use super::standing::{JudgedCaveat, Standing, StandingJudge};
use super::weakness::{Examiner, Repair};
use crate::plans::settings::DEFAULT_REPLICAS;
use crate::plans::{Harm, Impact, PlanSearch, Question, SearchError, Subject, Weight};
use crate::remedy::join_risks;

/// What a diagnosis needs besides the answers.
pub struct Inquiry<'a> {
    /// Returns the search of the case for a seed.
    pub search_of: &'a dyn Fn(u64) -> Result<Arc<PlanSearch>, SearchError>,
    /// That of the first seed.
    pub search: Arc<PlanSearch>,
    pub origins: Origins<'a>,
    pub accepted: &'a AcceptedEntries,
    pub earlier: Option<&'a Earlier>,
    pub effort: Effort,
    pub jobs: usize,
}

/// The further runs that the outputs need.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effort {
    None,
    CounterExamples,
    Fixes,
}

/// A harm that counts, with what it means for the verdict.
#[derive(Clone, Debug)]
pub struct CountedHarm {
    pub key: HarmKey,
    pub example: Example,
    pub verdict: Verdict,
}

/// The harms that have one cause.
#[derive(Debug, Default)]
pub struct Finding {
    /// The gravest first.
    pub harms: Vec<CountedHarm>,
    /// The harms of subjects that have no weakness of their own, and fail with those.
    pub dependents: Vec<CountedHarm>,
    /// The weakness, if it is known.
    pub title: Option<String>,
    pub edits: Vec<Edit>,
    /// The changes in words, to follow "with".
    pub remedy: Option<String>,
    /// What the changes cost or endanger.
    pub risk: Option<String>,
    /// What is left of the harms with all remedies, if they were tried.
    pub after: Option<Impact>,
    /// The changes since the earlier version without which the gravest harm is gone.
    pub changed: Vec<(String, Option<Origin>)>,
    /// One for each question that it breaks, that of the gravest harm first.
    pub examples: Vec<CounterExample>,
    pub(super) id: FindingId,
    pub(super) standing: Standing,
    pub(super) repair: Option<Repair>,
}

/// A plan that the report shows.
#[derive(Debug)]
pub struct CounterExample {
    pub harm: CountedHarm,
    pub description: String,
    /// The text of a scenario that fails for the harm.
    pub text: String,
    /// False if the harm has shown only on the reduced file.
    pub is_confirmed: bool,
    /// The report of its run. The caller may replace it by one with causes and fixes.
    pub report: Option<RunReport>,
    /// The paths of its scenario and its HTML page, once those are written, and the command that runs it.
    pub file: Option<String>,
    pub page: Option<String>,
    pub reproduce: Option<String>,
}

/// All that the search of one case has found.
#[derive(Debug, Default)]
pub struct Diagnosis {
    /// The gravest first. Those that are accepted or undecided come last.
    pub findings: Vec<Finding>,
    /// The problems of the real cluster that need no fault, and its differences from the simulated one.
    pub(super) defects: Vec<JudgedCaveat>,
    pub(super) differences: Vec<JudgedCaveat>,
}

impl CountedHarm {
    pub fn harm(&self) -> &Harm {
        &self.key.damage.harm
    }

    pub(super) fn rank(&self) -> impl Ord + use<'_> {
        let HarmKey { subject, damage, kinds } = &self.key;
        let is_simulated = *subject == self.example.simulated;
        let subject =
            (matches!(subject, Subject::Group(_) | Subject::Transactions), *subject != Subject::Cluster);
        let gravity = (Reverse(self.verdict.severity()), &damage.harm);
        (gravity, self.example.faults(), subject, !is_simulated, kinds, self.example.tried.order())
    }
}

impl Finding {
    pub fn gravest(&self) -> &CountedHarm {
        &self.harms[0]
    }

    pub fn verdict(&self) -> Verdict {
        Verdict::of(self.all_harms().map(|harm| harm.verdict))
    }

    pub fn is_open(&self) -> bool {
        self.standing == Standing::Open
    }

    pub fn all_harms(&self) -> impl Iterator<Item = &CountedHarm> {
        self.harms.iter().chain(&self.dependents)
    }

    /// Returns each subject once, that of the gravest harm first.
    pub fn subjects(&self) -> Vec<&Subject> {
        let mut seen = BTreeSet::new();
        self.all_harms().map(|harm| &harm.key.subject).filter(|subject| seen.insert(*subject)).collect()
    }

    fn new(harm: CountedHarm, (id, standing): (FindingId, Standing), repair: Option<Repair>) -> Finding {
        Finding { harms: vec![harm], id, standing, repair, ..Finding::default() }
    }

    /// Makes another finding a part of this one.
    pub(super) fn adopt(&mut self, other: Finding) {
        self.dependents.extend(other.harms.into_iter().chain(other.dependents));
        self.examples.extend(other.examples);
    }
}

impl Diagnosis {
    pub fn new(answers: &CaseAnswers, inquiry: &Inquiry<'_>) -> Result<Diagnosis, SearchError> {
        let Inquiry { search, origins, .. } = inquiry;
        let source = &search.source;
        let [differences, defects] = caveats(inquiry);
        let examiner = Examiner::new(source, *origins, search.options.max_outage);
        let judge = StandingJudge::new(&examiner, &differences, inquiry.accepted);
        let mut diagnosis = Diagnosis {
            findings: Vec::new(),
            defects: defects.into_iter().map(|defect| judge.of_defect(defect)).collect(),
            differences: judge.differences.clone(),
        };

        let harms = counted_harms(answers, inquiry)?;
        let mut unexplained = Vec::new();
        for of_subject in harms.chunk_by(|one, next| one.key.subject == next.key.subject) {
            let needs_zones = of_subject.iter().all(|harm| harm.key.kinds.contains(&FaultKind::Rack));
            for harm in of_subject {
                let repairs = examiner.repairs(&harm.key);
                unexplained.extend(repairs.is_empty().then_some((harm, needs_zones)));
                for repair in repairs {
                    let standing = judge.of_harm(&harm.key, needs_zones, Some(&repair));
                    diagnosis.add(Finding::new(harm.clone(), standing, Some(repair)));
                }
            }
        }
        // A subject comes after those on which it depends.
        for (harm, needs_zones) in unexplained {
            if let Some(finding) = diagnosis.finding_behind(harm, search) {
                finding.dependents.push(harm.clone());
            } else {
                diagnosis.add(Finding::new(harm.clone(), judge.of_harm(&harm.key, needs_zones, None), None));
            }
        }

        diagnosis.findings.iter_mut().for_each(|finding| describe(finding, &examiner, inquiry));
        diagnosis
            .findings
            .sort_by(|a, b| (!a.is_open(), a.gravest().rank()).cmp(&(!b.is_open(), b.gravest().rank())));
        proofs::add(&mut diagnosis.findings, &examiner, inquiry)?;
        Ok(diagnosis)
    }

    /// Merges a finding into one with the same cause and standing, if there is one.
    fn add(&mut self, new: Finding) {
        let is_alike = |known: &&mut Finding| {
            let has_same_cause = match (&known.repair, &new.repair) {
                (Some(one), Some(other)) => one.weakness == other.weakness,
                (None, None) => known.gravest().key.damage == new.gravest().key.damage,
                _ => false,
            };
            has_same_cause && known.standing == new.standing && known.id.name == new.id.name
        };
        let Some(known) = self.findings.iter_mut().find(is_alike) else { return self.findings.push(new) };

        known.id.about.extend(new.id.about);
        known.harms.extend(new.harms);
        if let Some((repair, other)) = known.repair.as_mut().zip(new.repair) {
            repair.absorb(other);
        }
    }

    /// Returns the finding of a subject that this one needs, and that the same plan has harmed.
    fn finding_behind(&mut self, harm: &CountedHarm, search: &PlanSearch) -> Option<&mut Finding> {
        // Waiting loses no message, so such harm has another cause.
        if harm.key.damage.weight == Weight::Bug
            || matches!(harm.harm(), Harm::Loss | Harm::Duplicate | Harm::Message(_))
        {
            return None;
        }
        let is_harmed = |subject: &Subject| {
            harm.example.tried.impact_on(subject).is_some_and(|it| !it.damages.is_empty())
        };
        let needed =
            BTreeSet::from_iter(search.dependencies(&harm.example.simulated).into_iter().filter(is_harmed));
        let is_cause = |other: &CountedHarm| {
            let can_cause = *harm.harm() != Harm::Missed || *other.harm() == Harm::Loss;
            needed.contains(&other.key.subject) && is_part_of(&other.key.kinds, &harm.key.kinds) && can_cause
        };
        // An accepted single voter must not excuse a topic that an open finding harms too.
        self.findings.iter_mut().filter(|it| it.all_harms().any(is_cause)).min_by_key(|it| !it.is_open())
    }

    /// Returns the findings that count for the verdict, and those that the scenario allows.
    pub fn open(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| finding.is_open())
    }

    pub fn open_defects(&self) -> impl Iterator<Item = &Caveat> {
        self.defects.iter().filter(|defect| defect.standing == Standing::Open).map(|defect| &defect.caveat)
    }

    /// Returns the number of findings and defects that fail the search.
    pub fn count(&self) -> usize {
        self.open_defects().count() + self.open().filter(|finding| finding.verdict().is_failure()).count()
    }

    /// Returns the counter-examples of a question, the shortest first.
    pub fn examples_of(&self, question: &Question) -> Vec<&CounterExample> {
        let all = self.findings.iter().flat_map(|finding| &finding.examples);
        let mut own = Vec::from_iter(all.filter(|example| example.harm.harm().question() == *question));
        own.sort_by_key(|example| example.harm.example.tried.order());
        own
    }
}

/// Returns the differences and the defects that count. A sweep is about its scenario, and a comparison about what is new.
fn caveats(inquiry: &Inquiry<'_>) -> [Vec<Caveat>; 2] {
    let source = &inquiry.search.source;
    let of_default = source.default_topic.as_ref().and_then(|default| default.defect.clone()).map(|defect| {
        let origin = (inquiry.origins)(&Item::Setting(DEFAULT_REPLICAS.to_owned())).into_iter().next();
        Caveat { line: origin.as_ref().map(|it| it.line), file: origin.map(|it| it.file), ..defect }
    });
    let defects = source.scenario.defects.iter().cloned().chain(of_default).collect();

    let is_new = |caveat: &Caveat| {
        inquiry.earlier.is_none_or(|it| !it.caveats.contains(&FindingId::of_caveat(caveat)))
    };
    [source.scenario.differences.clone(), defects].map(|mut all: Vec<Caveat>| {
        all.retain(|caveat| inquiry.search.options.is_audit() && is_new(caveat));
        all
    })
}

/// Returns the harms that fail the search or that the scenario allows, ordered by subject.
fn counted_harms(answers: &CaseAnswers, inquiry: &Inquiry<'_>) -> Result<Vec<CountedHarm>, SearchError> {
    let is_audit = inquiry.search.options.is_audit();
    let minimal = answers.minimal_harms();
    let may_lose = |key: &HarmKey| key.damage.weight == Weight::Allowed && key.damage.harm == Harm::Loss;
    let expendable =
        BTreeSet::from_iter(minimal.iter().filter(|(key, _)| may_lose(key)).map(|(key, _)| &key.subject));
    let mut races = RaceTest::default();

    let mut all = Vec::new();
    for (key, example) in minimal {
        let harm = &key.damage.harm;
        let of_run = example.tried.summary.verdict;
        let failure = match harm {
            Harm::Check(_) if of_run.is_failure() && (!is_audit || key.damage.weight == Weight::Bug) => {
                of_run
            }
            _ if key.damage.weight == Weight::Bug => Verdict::Violation,
            _ if is_audit || harm.checker().is_none() && !matches!(harm, Harm::Invariant(_)) => {
                Verdict::Expectation
            }
            _ => Verdict::Violation,
        };

        let verdict = match (key.damage.weight, inquiry.earlier) {
            (Weight::Bug, _) => Some(failure),
            (weight, Some(earlier)) => {
                let is_worse =
                    earlier.is_worse(key, expendable.contains(&key.subject), &inquiry.search.source.document);
                match is_worse && races.is_new(earlier, key, example, inquiry)? {
                    true => Some(failure),
                    false => (weight == Weight::Unmet).then_some(Verdict::Undecided),
                }
            }
            (Weight::Unmet | Weight::Forbidden, _) => Some(failure),
            (Weight::Undecided, _) => Some(if is_audit { failure } else { Verdict::Undecided }),
            // No usual cluster stays available through two faults.
            (Weight::Unchecked, _) => (is_audit && example.faults() <= 1).then_some(failure),
            (Weight::Allowed, _) => (*harm != Harm::NoRecovery).then_some(Verdict::Pass),
        };
        let Some(verdict) = verdict else { continue };
        all.push(CountedHarm { key: key.clone(), example: example.clone(), verdict });
    }
    Ok(all)
}

/// Adds the words and the lines of a finding's repair.
fn describe(finding: &mut Finding, examiner: &Examiner<'_>, inquiry: &Inquiry<'_>) {
    finding.harms.sort_by(|a, b| a.rank().cmp(&b.rank()));
    let Some(repair) = &mut finding.repair else { return };
    repair.dedup();

    let source = &inquiry.search.source;
    let subjects = BTreeSet::from_iter(finding.harms.iter().map(|harm| harm.key.subject.clone()));
    finding.title = Some(repair.title(&source.scenario, &Vec::from_iter(subjects)));
    finding.edits = edits::resolve(&repair.values, inquiry.origins);

    let changed = Changed::new(source, &examiner.bare, repair.changes.iter().collect());
    finding.remedy = changed.describe(source);
    finding.risk =
        join_risks(&Vec::from_iter(changed.applied.iter().filter_map(|(change, _)| change.risk())));
}
