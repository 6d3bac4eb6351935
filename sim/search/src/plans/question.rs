//! The questions that a search answers, and those that one plan breaks.

use std::fmt;

use account::{InvariantKind, OutcomeKind, ProblemKind, Verdict};
use checkers::Checker;
use scenario::Scenario;
use serde::{Deserialize, Serialize};
use sim::runner::{Outcome, RunError};

use super::branch::FaultPlan;
use crate::sweep::failures::FailureKind;
use crate::sweep::invariants::RunKey;
use crate::sweep::summary::RunSummary;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Question {
    Loss,
    Duplicates,
    /// An `always` or a `never` of the file.
    Invariant(String),
    /// Everything else that can fail a run: Kafka's guarantees, the recovery and the file's expectations.
    Checks,
}

pub struct PlanResult {
    pub plan: FaultPlan,
    pub summary: RunSummary,
    /// A plan that does not pass has at least one. One that passes can have a loss that its scenario allows.
    pub broken: Vec<Question>,
    pub undecided: Vec<Question>,
}

impl Question {
    pub(super) fn all(scenario: &Scenario) -> Vec<Question> {
        let stated = scenario.invariants.iter().filter(|it| it.kind != InvariantKind::Sometimes);
        let stated = stated.map(|invariant| Question::Invariant(invariant.name.clone()));
        [Question::Loss, Question::Duplicates].into_iter().chain(stated).chain([Question::Checks]).collect()
    }

    /// Says that a plan has broken the question.
    pub fn breach(&self) -> String {
        match self {
            Question::Loss => "acknowledged messages are lost".to_owned(),
            Question::Duplicates => "messages are written twice".to_owned(),
            Question::Invariant(name) => format!("{} is broken", account::invariant_title(name, 0)),
            Question::Checks => "another check fails".to_owned(),
        }
    }

    /// Returns true if a run that has broken the question fails for it. Otherwise the scenario allows that harm.
    pub fn fails(&self, run: &RunSummary) -> bool {
        match self {
            // No checker reports a loss that only the ledger counts.
            Question::Loss if run.verdict == Verdict::Violation && run.failure.is_none() => true,
            Question::Loss => run.fails_checker(Checker::LostWrite),
            Question::Duplicates => run.fails_checker(Checker::Duplicate),
            Question::Invariant(name) => run.fails_invariant(name),
            Question::Checks => true,
        }
    }

    /// Returns `None` if the run does not decide it.
    fn holds_in(&self, outcome: &Outcome) -> Option<bool> {
        let report = &outcome.report;
        let has_finding =
            |checker: Checker| outcome.findings.iter().any(|it| it.violation.checker == checker);
        match self {
            Question::Loss if report.counts().lost > 0 => Some(false),
            Question::Duplicates if has_finding(Checker::Duplicate) => Some(false),
            // A run that ends early does not look for duplicates.
            Question::Duplicates if outcome.failure.is_some() => None,
            Question::Loss | Question::Duplicates => (report.counts().unchecked == 0).then_some(true),
            Question::Invariant(name) => match report.invariants.iter().find(|it| it.name == *name)?.status()
            {
                OutcomeKind::Held => Some(true),
                OutcomeKind::Broken => Some(false),
                _ => None,
            },
            Question::Checks if report.verdict == Verdict::Undecided => None,
            Question::Checks => Some(passes_other_checks(outcome)),
        }
    }
}

/// Returns true if a run passes, or fails only for one of the other questions.
fn passes_other_checks(outcome: &Outcome) -> bool {
    let report = &outcome.report;
    let breaks_guarantee = report.violations.iter().any(|it| it.guaranteed && it.invariant().is_none());
    if report.verdict == Verdict::Pass || outcome.failure.is_some() || breaks_guarantee {
        return report.verdict == Verdict::Pass;
    }

    match report.mismatch() {
        _ if report.deciding_invariant().is_some_and(|it| it.status() == OutcomeKind::Broken) => true,
        Some(ProblemKind::Loss) => true,
        Some(ProblemKind::Unexpected(index)) => match outcome.findings[*index].violation.checker {
            Checker::LostWrite => report.counts().lost > 0,
            checker => checker == Checker::Duplicate,
        },
        _ => false,
    }
}

impl fmt::Display for Question {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Question::Loss => formatter.pad("no acknowledged message is lost"),
            Question::Duplicates => formatter.pad("no message is written twice"),
            Question::Invariant(name) => formatter.pad(&format!("\"{name}\"")),
            Question::Checks => formatter.pad("all other checks pass"),
        }
    }
}

impl PlanResult {
    pub(super) fn of(
        plan: FaultPlan,
        run: Result<Outcome, RunError>,
        scenario: &Scenario,
        (seed, case): RunKey,
    ) -> Result<PlanResult, RunError> {
        let (summary, outcome) = match run {
            Ok(outcome) => {
                let failure = FailureKind::of(&outcome);
                let summary = RunSummary::from_report(case, &outcome.report);
                // The faults are those of the plan, and not the user's.
                (RunSummary { failure, fault_steps: Vec::new(), ..summary }, Some(outcome))
            }
            Err(RunError::Crash(crash)) => {
                (RunSummary::failed(case, seed, Verdict::Crash, crash.to_string()), None)
            }
            Err(error) => return Err(error),
        };

        let mut result = PlanResult { plan, summary, broken: Vec::new(), undecided: Vec::new() };
        for question in Question::all(scenario) {
            let without_report = (question == Question::Checks).then_some(false);
            match outcome.as_ref().map_or(without_report, |outcome| question.holds_in(outcome)) {
                Some(true) => {}
                Some(false) => result.broken.push(question),
                None => result.undecided.push(question),
            }
        }
        Ok(result)
    }
}
