//! Marks a whole answer, as a hand-in has it. Nothing in the answer is trusted.
//!
//! ```json
//! { "designs": [{ "brokers": 2, "racks": 1, "replicas": 2, "min_isr": 1, "acks": "all", "unclean": false }, "none"] }
//! { "seeds": [3, 3, 8] }
//! { "invariant": "{ \"always\": { \"client\": \"shop\", \"duplicated\": 0 } }" }
//! ```

use std::collections::BTreeSet;

use scenario::chapter::{FormTask, Requirement, SeededScenario};
use search::plans::ShouldStop;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::design::Search;
use crate::{AttackError, Attacker, DesignAnswer, InvariantSweep, Poll, run_seed};

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum FormAnswer {
    Designs(Vec<DesignAnswer>),
    /// The seeds that the student has run.
    Seeds(Vec<u64>),
    Invariant(String),
}

/// The result for each goal of a task: `None` if it is reached, and otherwise why it is not.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Mark {
    pub problems: Vec<Option<String>>,
}

impl Mark {
    pub fn reached(&self) -> usize {
        self.problems.iter().filter(|problem| problem.is_none()).count()
    }

    /// Returns the first reason why the task is not solved.
    pub fn problem(&self) -> Option<&str> {
        assert!(!self.problems.is_empty(), "a task without a goal would be solved untouched");
        self.problems.iter().find_map(Option::as_deref)
    }

    fn of_goals<const N: usize>(goals: [(bool, &str); N]) -> Mark {
        Mark { problems: goals.map(|(is_reached, problem)| (!is_reached).then(|| problem.to_owned())).into() }
    }
}

impl Attacker {
    pub fn mark(
        &self,
        task: &FormTask,
        answer: &Value,
        should_stop: ShouldStop<'_>,
    ) -> Result<Poll<Mark>, AttackError> {
        let answer = FormAnswer::deserialize(answer)
            .map_err(|error| AttackError::Invalid(format!("the answer is damaged: {error}")))?;

        match (task, answer) {
            (FormTask::Design(requirements), FormAnswer::Designs(designs)) => {
                self.poll(should_stop, |search| mark_designs(search, requirements, &designs))
            }
            (FormTask::FindSeed(task), FormAnswer::Seeds(seeds)) => mark_seeds(task, &seeds).map(Poll::Ready),
            (FormTask::WriteInvariant { faulty, repaired }, FormAnswer::Invariant(text)) => {
                Ok(Poll::Ready(InvariantSweep::of(faulty, repaired, &text)?.mark()))
            }
            _ => Err(AttackError::Invalid("the answer is for another kind of task".to_owned())),
        }
    }

    /// Marks an answer in one call.
    pub fn mark_to_end(&self, task: &FormTask, answer: &Value) -> Result<Mark, AttackError> {
        loop {
            if let Poll::Ready(mark) = self.mark(task, answer, &|| false)? {
                return Ok(mark);
            }
        }
    }
}

impl InvariantSweep {
    fn mark(&self) -> Mark {
        Mark::of_goals([
            (self.counter_example().is_some(), "no seed breaks the invariant"),
            (self.holds_after_repair(), "the invariant is broken after the repair too"),
        ])
    }
}

fn mark_seeds(task: &SeededScenario, seeds: &[u64]) -> Result<Mark, AttackError> {
    let distinct = BTreeSet::from_iter(seeds.iter().copied());
    let runs = distinct.iter().map(|seed| run_seed(task, *seed)).collect::<Result<Vec<_>, _>>()?;

    Ok(Mark::of_goals([
        (distinct.len() < seeds.len(), "no seed was run twice"),
        (runs.iter().any(|run| run.broken.is_none()), "no seed keeps the invariants"),
        (runs.iter().any(|run| run.broken.is_some()), "no seed breaks an invariant"),
    ]))
}

fn mark_designs(
    search: &mut Search<'_>,
    requirements: &[Requirement],
    answers: &[DesignAnswer],
) -> Result<Poll<Mark>, AttackError> {
    if answers.len() != requirements.len() {
        let counts = format!("{} answers, expected {}", answers.len(), requirements.len());
        return Err(AttackError::Invalid(format!("found {counts}: one for each requirement")));
    }

    let mut problems = Vec::new();
    for (number, (requirement, answer)) in (1..).zip(requirements.iter().zip(answers)) {
        match search.problem(requirement, answer)? {
            Poll::Ready(problem) => {
                problems.push(problem.map(|text| format!("requirement {number}: {text}")))
            }
            Poll::Pending(progress) => return Ok(Poll::Pending(progress)),
        }
    }
    Ok(Poll::Ready(Mark { problems }))
}
