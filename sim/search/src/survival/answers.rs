//! Adds up the results of plans without keeping them. The order in which they are added does not matter.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use checkers::ExemptionKind;
use scenario::fault::FaultKind;
use serde::{Deserialize, Serialize};

use crate::plans::{Damage, FaultPlan, Harm, Impact, PlanResult, PlanSearch, Question, Subject, Weight};
use crate::sweep::summary::RunSummary;

/// A plan that has been run.
#[derive(Clone, Debug)]
pub struct TriedPlan {
    pub entry: PlanEntry,
    pub summary: RunSummary,
}

/// What a plan adds to the line of its run. The names of the fields are those of `sweep --jsonl`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PlanEntry {
    /// How many plans of this case and seed come before it. A shard counts only its own.
    pub number: u64,
    /// The number of faults that the search was at. A plan has one fewer if its run ended while it waited for the last.
    pub level: u32,
    pub batch: u64,
    pub index_in_batch: u32,
    #[serde(flatten)]
    pub plan: FaultPlan,
    pub broken: Vec<Question>,
    pub undecided: Vec<Question>,
    #[serde(default)]
    pub impacts: Vec<(Subject, Impact)>,
}

impl TriedPlan {
    /// `place` is the plan's level, its batch, and its index in that batch.
    pub fn new(
        result: PlanResult,
        number: u64,
        (level, batch, index_in_batch): (u32, u64, u32),
    ) -> TriedPlan {
        let PlanResult { plan, summary, impacts, broken, undecided } = result;
        let impacts = impacts.into_iter().collect();
        TriedPlan {
            entry: PlanEntry { number, level, batch, index_in_batch, plan, broken, undecided, impacts },
            summary,
        }
    }

    /// Orders the plans of one case by their faults, and then as a sweep without shards tries them.
    pub fn order(&self) -> (u32, u32, u64, u64, u32) {
        let entry = &self.entry;
        (entry.plan.faults, entry.level, self.summary.seed, entry.batch, entry.index_in_batch)
    }

    pub fn impact_on(&self, subject: &Subject) -> Option<&Impact> {
        self.entry.impacts.iter().find(|(own, _)| own == subject).map(|(_, impact)| impact)
    }
}

/// One harm that faults of certain kinds do to one subject.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HarmKey {
    pub subject: Subject,
    pub damage: Damage,
    /// Sorted, with one for each fault.
    pub kinds: Vec<FaultKind>,
}

impl HarmKey {
    pub(super) fn exemption(&self) -> Option<ExemptionKind> {
        let label = self.damage.exemption.as_deref()?;
        ExemptionKind::ALL.iter().copied().find(|kind| kind.label() == label)
    }

    /// Returns true if the harm has come from disks that lost records.
    pub(super) fn is_lost_with_disks(&self) -> bool {
        match self.exemption() {
            Some(kind) => matches!(
                kind,
                ExemptionKind::PowerLoss | ExemptionKind::WipedDisk | ExemptionKind::WithoutElr
            ),
            None => {
                self.damage.harm == Harm::Loss && self.damage.weight != Weight::Bug && !self.kinds.is_empty()
            }
        }
    }
}

/// Returns true if each fault of `part` has one of its kind in `whole`. Both are sorted.
pub(super) fn is_part_of(part: &[FaultKind], whole: &[FaultKind]) -> bool {
    let mut rest = whole.iter();
    part.iter().all(|kind| rest.any(|other| other == kind))
}

/// A plan that stands for others.
#[derive(Clone, Debug)]
pub struct Example {
    pub tried: Arc<TriedPlan>,
    /// The subject on which it was measured: the one in question, or an equal one.
    pub simulated: Subject,
}

impl Example {
    pub fn impact(&self) -> &Impact {
        self.tried.impact_on(&self.simulated).expect("an example has an impact on its subject")
    }

    pub fn faults(&self) -> u32 {
        self.tried.entry.plan.faults
    }

    /// Of two outages, the longer shows more. Of anything else, the first plan is the simplest.
    fn is_better_than(&self, other: &Example, is_outage: bool) -> bool {
        let key = |it: &Example| {
            let milliseconds = if is_outage { (it.impact().down_seconds * 1e3) as u64 } else { 0 };
            let plan = &it.tried.entry.plan;
            (plan.faults, is_outage && plan.replay_name().is_none(), Reverse(milliseconds), it.tried.order())
        };
        key(self) < key(other)
    }
}

/// What the plans of one fault have done to one subject.
#[derive(Debug, Default)]
pub struct SingleFaults {
    /// The faults that have harmed it, by their kinds and names.
    pub harmful: BTreeSet<(FaultKind, String)>,
    /// Its longest outage that does not depend on the clients' own timeouts.
    pub longest: Option<Example>,
}

/// The answers of a sweep of plans.
#[derive(Debug)]
pub struct Survival {
    pub max_faults: u32,
    /// All plans of up to this many faults have been added. In a shard, that means all of its own.
    pub complete_faults: Option<u32>,
    /// False after the lines of an earlier release, which do not say what a plan has harmed.
    pub has_subjects: bool,
    /// In the order of the sweep's cases.
    pub cases: Vec<CaseAnswers>,
}

/// The answers for one case, over all seeds.
#[derive(Debug, Default)]
pub struct CaseAnswers {
    pub subjects: BTreeSet<Subject>,
    /// The number of plans, by their number of faults.
    pub plans: BTreeMap<u32, u64>,
    pub answers: Vec<Answer>,
    pub harms: BTreeMap<HarmKey, Example>,
    pub single_faults: BTreeMap<Subject, SingleFaults>,
}

/// What the plans of one case show about one question.
#[derive(Debug)]
pub struct Answer {
    pub question: Question,
    pub broken_plans: u64,
    pub undecided_plans: u64,
    /// The fewest faults of a plan that has broken the question, and of one that has left it undecided.
    pub fails_with: Option<u32>,
    undecided_with: Option<u32>,
}

impl Survival {
    /// `searches` has that of each case for the first seed.
    pub fn new<'a>(max_faults: u32, searches: impl IntoIterator<Item = &'a PlanSearch>) -> Survival {
        let cases = searches.into_iter().map(CaseAnswers::new).collect();
        Survival { max_faults, complete_faults: None, has_subjects: true, cases }
    }

    pub fn add(&mut self, tried: TriedPlan, search: &PlanSearch) {
        assert!(tried.entry.plan.faults <= self.max_faults, "a plan has at most --max-faults faults");
        self.cases[tried.summary.case].add(tried, |subject| search.represented_by(subject));
    }

    pub fn is_complete(&self) -> bool {
        self.complete_faults == Some(self.max_faults)
    }

    /// Returns the number of plans with exactly this many faults, in all cases.
    pub fn plans_of(&self, faults: u32) -> u64 {
        self.cases.iter().filter_map(|case| case.plans.get(&faults)).sum()
    }

    /// Gives new numbers to the plans that are kept.
    pub(super) fn renumber(&mut self, number_of: impl Fn(&TriedPlan) -> u64) {
        for example in self.cases.iter_mut().flat_map(|case| case.harms.values_mut()) {
            let number = number_of(&example.tried);
            Arc::make_mut(&mut example.tried).entry.number = number;
        }
    }
}

impl CaseAnswers {
    pub fn new(search: &PlanSearch) -> CaseAnswers {
        let answers = search.questions().into_iter().map(Answer::new).collect();
        CaseAnswers { subjects: search.subjects(), answers, ..CaseAnswers::default() }
    }

    /// Returns the most faults that any plan had.
    pub(super) fn most_faults(&self) -> u32 {
        self.plans.keys().next_back().copied().unwrap_or(0)
    }

    pub fn total_plans(&self) -> u64 {
        self.plans.values().sum()
    }

    /// `equal_to` returns the subjects that get the results of a simulated one.
    pub(super) fn add<'a>(&mut self, tried: TriedPlan, equal_to: impl Fn(&Subject) -> &'a [Subject]) {
        let tried = Arc::new(tried);
        let entry = &tried.entry;
        let faults = entry.plan.faults;
        *self.plans.entry(faults).or_default() += 1;

        let lower =
            |fewest: &mut Option<u32>| *fewest = Some(fewest.map_or(faults, |known| known.min(faults)));
        for question in &entry.broken {
            let answer = self.answer_to(question);
            answer.broken_plans += 1;
            lower(&mut answer.fails_with);
        }
        for question in &entry.undecided {
            let answer = self.answer_to(question);
            answer.undecided_plans += 1;
            lower(&mut answer.undecided_with);
        }

        let kinds = entry.plan.kinds();
        for (simulated, impact) in
            entry.impacts.iter().filter(|(_, it)| faults == 1 || !it.damages.is_empty())
        {
            let example = Example { tried: tried.clone(), simulated: simulated.clone() };
            for subject in [simulated].into_iter().chain(equal_to(simulated)) {
                for damage in &impact.damages {
                    let key =
                        HarmKey { subject: subject.clone(), damage: damage.clone(), kinds: kinds.clone() };
                    let known = self.harms.entry(key).or_insert_with(|| example.clone());
                    if example.is_better_than(known, damage.harm.question() == Question::Outage) {
                        *known = example.clone();
                    }
                }
                if faults == 1 {
                    self.single_faults.entry(subject.clone()).or_default().add(&example);
                }
            }
        }
    }

    /// A swarm can draw an invariant that the first seed lacks, so the question may be new.
    fn answer_to(&mut self, question: &Question) -> &mut Answer {
        let known = self.answers.iter().position(|answer| answer.question == *question);
        let index = known.unwrap_or_else(|| {
            self.answers.push(Answer::new(question.clone()));
            self.answers.len() - 1
        });
        &mut self.answers[index]
    }

    /// Returns the harms that no part of their faults does too.
    pub(super) fn minimal_harms(&self) -> Vec<(&HarmKey, &Example)> {
        let all = Vec::from_iter(&self.harms);
        let alike =
            all.chunk_by(|(one, _), (next, _)| (&one.subject, &one.damage) == (&next.subject, &next.damage));
        let minimal = alike.flat_map(|alike| {
            let has_part = |key: &HarmKey| {
                alike.iter().any(|(it, _)| it.kinds != key.kinds && is_part_of(&it.kinds, &key.kinds))
            };
            alike.iter().filter(move |(key, _)| !has_part(key)).copied()
        });
        minimal.collect()
    }
}

impl SingleFaults {
    fn add(&mut self, example: &Example) {
        let plan = &example.tried.entry.plan;
        if example.impact().damages.iter().any(|damage| damage.weight != Weight::Allowed) {
            self.harmful.extend(plan.aims().map(|aim| (aim.kind, aim.name())));
        }
        if plan.is_noticed_at_once()
            && self.longest.as_ref().is_none_or(|known| example.is_better_than(known, true))
        {
            self.longest = Some(example.clone());
        }
    }
}

impl Answer {
    fn new(question: Question) -> Answer {
        Answer { question, broken_plans: 0, undecided_plans: 0, fails_with: None, undecided_with: None }
    }

    /// Returns the most faults up to which the question has held in every plan, if all plans of up to `complete_faults`
    /// have been tried. An undecided plan has not shown that it holds.
    pub fn survives(&self, complete_faults: Option<u32>) -> Option<u32> {
        most_survived(complete_faults, self.fails_with.into_iter().chain(self.undecided_with).min())
    }
}

/// Returns the most faults that are survived, if all plans of up to `depth` were tried and none below `limit` has failed.
pub(super) fn most_survived(depth: Option<u32>, limit: Option<u32>) -> Option<u32> {
    let Some(limit) = limit else { return depth };
    Some(limit.checked_sub(1)?.min(depth?))
}

#[cfg(test)]
mod tests {
    use account::Verdict;

    use super::*;
    use crate::plans::{Aim, MomentKind, Move};

    fn tried(kinds: &[FaultKind], batch: u64, weight: Option<Weight>) -> TriedPlan {
        let strike = |kind: &FaultKind| {
            let aim = Aim {
                kind: *kind,
                target: String::new(),
                variant: String::new(),
                role: None,
                nodes: Vec::new(),
            };
            Move { moment: MomentKind::AtOnce, detail: String::new(), fault: Some(aim), repairs: Vec::new() }
        };
        let faults = kinds.len() as u32;
        let damages =
            Vec::from_iter(weight.map(|weight| Damage { harm: Harm::Loss, weight, exemption: None }));
        let result = PlanResult {
            plan: FaultPlan {
                faults,
                description: String::new(),
                steps: Vec::new(),
                trail: kinds.iter().map(strike).collect(),
            },
            summary: RunSummary::failed(0, 1, Verdict::Pass, String::new()),
            impacts: [(Subject::Topic("a".to_owned()), Impact { damages, ..Impact::default() })].into(),
            broken: Vec::from_iter(weight.map(|_| Question::Loss)),
            undecided: Vec::new(),
        };
        TriedPlan::new(result, batch, (faults, batch, 0))
    }

    fn answers<'a>(plans: impl IntoIterator<Item = &'a TriedPlan>) -> CaseAnswers {
        let mut case = CaseAnswers::default();
        plans.into_iter().for_each(|plan| case.add(plan.clone(), |_| &[]));
        case
    }

    fn shown(case: &CaseAnswers) -> Vec<u64> {
        case.minimal_harms().iter().map(|(_, example)| example.tried.entry.number).collect()
    }

    #[test]
    fn a_harm_hides_only_the_equal_harm_of_more_faults() {
        use FaultKind::*;
        let plans = [
            tried(&[Kill], 7, Some(Weight::Allowed)),
            tried(&[Cut, Kill], 1, Some(Weight::Allowed)),
            tried(&[Cut, Cut], 2, Some(Weight::Allowed)),
            tried(&[Kill, Kill], 3, Some(Weight::Forbidden)),
            tried(&[Kill, Kill], 4, Some(Weight::Forbidden)),
        ];
        assert_eq!(shown(&answers(&plans)), [3, 7, 2]);
        assert_eq!(shown(&answers(plans.iter().rev())), [3, 7, 2]);
    }

    #[test]
    fn neither_untried_nor_undecided_plans_are_survived() {
        let mut case = answers(&[tried(&[FaultKind::Kill; 3], 0, Some(Weight::Allowed))]);
        assert_eq!(case.answers[0].survives(Some(3)), Some(2));
        assert_eq!(case.answers[0].survives(Some(1)), Some(1));
        assert_eq!(case.answers[0].survives(None), None);

        let mut undecided = tried(&[FaultKind::Kill], 0, None);
        undecided.entry.undecided.push(Question::Loss);
        case.add(undecided, |_| &[]);
        assert_eq!(case.answers[0].survives(Some(3)), Some(0));
    }
}
