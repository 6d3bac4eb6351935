//! Adds up the results of plans without keeping them. The order in which they are added does not matter.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use account::{Finding, RunReport, Severity, Verdict, ViolationReport};
use checkers::Checker;
use serde::{Deserialize, Serialize};

use crate::plans::{FaultPlan, Question};
use crate::sweep::explanation;
use crate::sweep::failures::{FailureKind, Failures};
use crate::sweep::summary::RunSummary;

/// The number of kinds of failure under [`Question::Checks`] that get a counter-example in each case.
pub const MAX_FAILURE_KINDS: usize = 5;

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
}

/// The answers of a sweep of plans.
#[derive(Debug)]
pub struct Survival {
    pub max_faults: u32,
    /// All plans of up to this many faults have been added. In a shard, that means all of its own.
    pub complete_faults: Option<u32>,
    /// In the order of the sweep's cases.
    pub cases: Vec<CaseAnswers>,
}

/// The answers for one case, over all seeds.
#[derive(Debug)]
pub struct CaseAnswers {
    /// Sentences on what the search enumerates, and what it does not.
    pub scope: Vec<String>,
    /// The number of plans, by their number of faults.
    pub plans: BTreeMap<u32, u64>,
    pub answers: Vec<Answer>,
}

/// What the plans of one case show about one question.
#[derive(Debug)]
pub struct Answer {
    pub question: Question,
    pub broken_plans: u64,
    pub undecided_plans: u64,
    /// The fewest faults of an undecided plan.
    undecided_with: Option<u32>,
    /// The first plan that breaks the question. [`Question::Checks`] has the first of each kind of failure, in order.
    examples: Vec<TriedPlan>,
    /// Of the plans that fail for the question, the first with the most serious verdict.
    worst: Option<TriedPlan>,
}

/// A plan that the report shows.
#[derive(Debug)]
pub struct CounterExample {
    pub tried: TriedPlan,
    /// The questions under which it is shown. It may break others too.
    pub questions: Vec<Question>,
    /// The path of its scenario, once that is written.
    pub file: Option<String>,
    /// The command that runs the file.
    pub reproduce: Option<String>,
    /// The path of its HTML page.
    pub page: Option<String>,
    /// The report of its scenario, if that was run.
    pub report: Option<RunReport>,
}

impl CounterExample {
    /// Returns the finding with which the plan breaks a question. Its line is one of the user's file.
    pub fn finding(&self, question: &Question) -> Finding {
        let run = &self.tried.summary;
        let report = self.report.as_ref();
        let of_checker =
            |checker: Checker| explanation::of_violation(report?, |it| it.name == checker.name());
        let found = match question {
            Question::Loss => of_checker(Checker::LostWrite),
            Question::Duplicates => of_checker(Checker::Duplicate),
            Question::Invariant(name) => report.and_then(|report| explanation::of_invariant(report, name)),
            // An invariant has its own question, so something else has broken this one.
            Question::Checks if matches!(run.failure, Some(FailureKind::Invariant { .. })) => {
                let is_other = |it: &ViolationReport| it.guaranteed && it.invariant().is_none();
                let other = report.and_then(|report| explanation::of_violation(report, is_other));
                other.or_else(|| Some(explanation::of_failure(run, report)))
            }
            Question::Checks => Some(explanation::of_failure(run, report)),
        };
        let mut finding = found.unwrap_or_else(|| Finding {
            claim: question.breach(),
            what: if self.tried.fails(question) { run.reason.clone() } else { String::new() },
            ..Finding::default()
        });

        // The report has the lines of the plan's file, and the summary those of the user's file.
        let broken = |name: &str| match report {
            Some(report) => {
                finding.violations.iter().any(|it| report.violations[*it].invariant() == Some(name))
            }
            None => *question == Question::Invariant(name.to_owned()),
        };
        let invariant = run.invariants.iter().find(|it| broken(&it.name));
        finding.line = Some(invariant.map_or(run.source_line, |it| it.line).max(1));

        // The plan's file forbids even the harm that the user's file allows.
        if !self.tried.fails(question) {
            finding.severity = Severity::Allowed;
            finding.help = None;
        }
        finding
    }

    /// Returns the findings of its questions, each once. One that fails the plan comes before one that is allowed.
    pub fn findings(&self) -> Vec<Finding> {
        let mut all = Vec::from_iter(self.questions.iter().map(|question| self.finding(question)));
        all.sort_by_key(|finding| finding.severity);

        let mut findings: Vec<Finding> = Vec::new();
        for finding in all {
            if findings.iter().all(|known| known.claim != finding.claim) {
                findings.push(finding);
            }
        }
        findings
    }
}

impl TriedPlan {
    /// Orders the plans of one case by their faults, and then as a sweep without shards tries them.
    fn order(&self) -> (u32, u32, u64, u64, u32) {
        let entry = &self.entry;
        (entry.plan.faults, entry.level, self.summary.seed, entry.batch, entry.index_in_batch)
    }

    /// Returns true if the plan fails for this question. Each plan that fails does so for at least one.
    pub fn fails(&self, question: &Question) -> bool {
        let run = &self.summary;
        let mut failed = self.entry.broken.iter().filter(|it| it.fails(run)).peekable();
        match failed.peek() {
            _ if !run.verdict.is_failure() => false,
            Some(_) => failed.any(|it| it == question),
            None => *question == Question::Checks,
        }
    }

    fn failure_kind(&self) -> (Verdict, FailureKind) {
        match Failures::key(&self.summary) {
            // The index of a step depends on the length of the plan before it.
            (verdict, FailureKind::Step { line, .. }) => (verdict, FailureKind::Step { index: 0, line }),
            key => key,
        }
    }
}

impl Survival {
    pub fn add(&mut self, tried: &TriedPlan) {
        assert!(tried.entry.plan.faults <= self.max_faults, "a plan has at most --max-faults faults");
        self.cases[tried.summary.case].add(tried);
    }

    pub fn is_complete(&self) -> bool {
        self.complete_faults == Some(self.max_faults)
    }

    /// Returns the number of plans with exactly this many faults, in all cases.
    pub fn plans_of(&self, faults: u32) -> u64 {
        self.cases.iter().filter_map(|case| case.plans.get(&faults)).sum()
    }

    /// Returns each plan once, by case and then the shortest first.
    pub fn counter_examples(&self) -> Vec<CounterExample> {
        self.cases.iter().flat_map(CaseAnswers::counter_examples).collect()
    }

    /// Gives new numbers to the plans that are kept.
    pub(super) fn renumber(&mut self, number_of: impl Fn(&TriedPlan) -> u64) {
        for answer in self.cases.iter_mut().flat_map(|case| &mut case.answers) {
            for tried in answer.examples.iter_mut().chain(&mut answer.worst) {
                tried.entry.number = number_of(tried);
            }
        }
    }
}

impl CaseAnswers {
    pub fn new(questions: Vec<Question>, scope: Vec<String>) -> CaseAnswers {
        let answers = questions.into_iter().map(Answer::new).collect();
        CaseAnswers { scope, plans: BTreeMap::new(), answers }
    }

    /// Returns the most faults that any plan had.
    pub(super) fn most_faults(&self) -> u32 {
        self.plans.keys().next_back().copied().unwrap_or(0)
    }

    pub fn total_plans(&self) -> u64 {
        self.plans.values().sum()
    }

    fn add(&mut self, tried: &TriedPlan) {
        let faults = tried.entry.plan.faults;
        *self.plans.entry(faults).or_default() += 1;

        for question in &tried.entry.broken {
            self.answer_to(question).add_broken(tried);
        }
        for question in &tried.entry.undecided {
            let answer = self.answer_to(question);
            answer.undecided_plans += 1;
            answer.undecided_with = Some(answer.undecided_with.map_or(faults, |known| known.min(faults)));
        }

        let rank = |plan: &TriedPlan| (Reverse(plan.summary.verdict.severity()), plan.order());
        for answer in self.answers.iter_mut().filter(|answer| tried.fails(&answer.question)) {
            if answer.worst.as_ref().is_none_or(|worst| rank(tried) < rank(worst)) {
                answer.worst = Some(tried.clone());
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

    fn counter_examples(&self) -> Vec<CounterExample> {
        let mut shown: Vec<(&TriedPlan, &Question)> = Vec::new();
        for answer in &self.answers {
            shown.extend(answer.examples.iter().map(|tried| (tried, &answer.question)));

            // A failure needs a counter-example too: the first loss may be allowed, and only a later one forbidden.
            let is_shown = |worst: &&TriedPlan| {
                let mut failed = answer.examples.iter().filter(|tried| tried.fails(&answer.question));
                failed.any(|tried| tried.summary.verdict == worst.summary.verdict)
            };
            shown.extend(
                answer.worst.iter().filter(|worst| !is_shown(worst)).map(|worst| (worst, &answer.question)),
            );
        }

        // A merge has one plan with two verdicts if its shards disagree.
        let key = |tried: &TriedPlan| (tried.order(), tried.summary.verdict);
        shown.sort_by_key(|(tried, _)| key(tried));
        let of_plan = |uses: &[(&TriedPlan, &Question)]| CounterExample {
            tried: uses[0].0.clone(),
            questions: uses.iter().map(|(_, question)| (*question).clone()).collect(),
            file: None,
            reproduce: None,
            page: None,
            report: None,
        };
        shown.chunk_by(|a, b| key(a.0) == key(b.0)).map(of_plan).collect()
    }
}

impl Answer {
    fn new(question: Question) -> Answer {
        Answer {
            question,
            broken_plans: 0,
            undecided_plans: 0,
            undecided_with: None,
            examples: Vec::new(),
            worst: None,
        }
    }

    fn add_broken(&mut self, tried: &TriedPlan) {
        self.broken_plans += 1;

        let kind = |plan: &TriedPlan| (self.question == Question::Checks).then(|| plan.failure_kind());
        match self.examples.iter().position(|known| kind(known) == kind(tried)) {
            Some(index) if self.examples[index].order() <= tried.order() => return,
            Some(index) => self.examples[index] = tried.clone(),
            None => self.examples.push(tried.clone()),
        }
        self.examples.sort_by_key(TriedPlan::order);
        self.examples.truncate(MAX_FAILURE_KINDS);
    }

    /// Returns the worst verdict of the plans that fail for the question, if there are any.
    pub fn failure(&self) -> Option<Verdict> {
        self.worst.as_ref().map(|worst| worst.summary.verdict)
    }

    /// Returns the fewest faults of a plan that has broken the question.
    pub fn fails_with(&self) -> Option<u32> {
        self.examples.first().map(|tried| tried.entry.plan.faults)
    }

    /// Returns the most faults up to which the question has held in every plan, if all plans of up to `complete_faults`
    /// have been tried. An undecided plan has not shown that it holds.
    pub fn survives(&self, complete_faults: Option<u32>) -> Option<u32> {
        let complete_faults = complete_faults?;
        match self.fails_with().into_iter().chain(self.undecided_with).min() {
            Some(faults) => Some(faults.checked_sub(1)?.min(complete_faults)),
            None => Some(complete_faults),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tried(faults: u32, batch: u64, verdict: Verdict, broken: &[Question]) -> TriedPlan {
        let entry = PlanEntry {
            number: batch,
            level: faults,
            batch,
            index_in_batch: 0,
            plan: FaultPlan { faults, description: String::new(), steps: Vec::new() },
            broken: broken.to_vec(),
            undecided: Vec::new(),
        };
        TriedPlan { entry, summary: RunSummary::failed(0, 1, verdict, String::new()) }
    }

    fn answers<'a>(plans: impl IntoIterator<Item = &'a TriedPlan>) -> CaseAnswers {
        let mut case = CaseAnswers::new(vec![Question::Loss, Question::Checks], Vec::new());
        plans.into_iter().for_each(|plan| case.add(plan));
        case
    }

    fn shown(case: &CaseAnswers) -> Vec<u64> {
        case.counter_examples().iter().map(|example| example.tried.entry.number).collect()
    }

    #[test]
    fn an_allowed_loss_does_not_hide_the_plan_that_fails_the_sweep() {
        let plans = [
            tried(1, 7, Verdict::Pass, &[Question::Loss]),
            tried(2, 1, Verdict::Pass, &[Question::Loss]),
            tried(2, 3, Verdict::Violation, &[Question::Loss]),
            tried(2, 4, Verdict::Violation, &[Question::Loss]),
        ];
        assert_eq!(shown(&answers(&plans)), [7, 3]);
        assert_eq!(shown(&answers(plans.iter().rev())), [7, 3]);
    }

    #[test]
    fn the_first_kinds_of_failure_are_shown_in_any_order() {
        let plans = Vec::from_iter((0..40).map(|batch| {
            let mut plan = tried(1, batch, Verdict::Expectation, &[Question::Checks]);
            plan.summary.failure =
                Some(FailureKind::Step { index: batch as usize, line: batch as usize / 2 % 8 });
            plan
        }));
        assert_eq!(shown(&answers(&plans)), [0, 2, 4, 6, 8]);
        assert_eq!(shown(&answers(plans.iter().rev())), [0, 2, 4, 6, 8]);
    }

    #[test]
    fn neither_untried_nor_undecided_plans_are_survived() {
        let mut case = answers(&[tried(3, 0, Verdict::Pass, &[Question::Loss])]);
        assert_eq!(case.answers[0].survives(Some(3)), Some(2));
        assert_eq!(case.answers[0].survives(Some(1)), Some(1));
        assert_eq!(case.answers[0].survives(None), None);

        let mut undecided = tried(1, 0, Verdict::Pass, &[]);
        undecided.entry.undecided.push(Question::Loss);
        case.add(&undecided);
        assert_eq!(case.answers[0].survives(Some(3)), Some(0));
    }
}
