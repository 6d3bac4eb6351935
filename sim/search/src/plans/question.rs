//! The questions that a search answers for a whole scenario. Each is a test case in CI.

use std::fmt;

use account::{InvariantKind, OutcomeKind, Verdict};
use scenario::Scenario;
use serde::{Deserialize, Serialize};
use sim::runner::Outcome;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Question {
    Loss,
    Duplicates,
    /// An `always` or a `never` of the file.
    Invariant(String),
    /// Everything else that can fail a run: Kafka's guarantees, the recovery and the file's expectations.
    Checks,
    /// Only an audit, or a comparison with an earlier version, fails for it.
    Outage,
}

impl Question {
    pub(super) fn all(scenario: &Scenario) -> Vec<Question> {
        let stated = scenario.invariants.iter().filter(|it| it.kind != InvariantKind::Sometimes);
        let stated = stated.map(|invariant| Question::Invariant(invariant.name.clone()));
        [Question::Loss, Question::Duplicates].into_iter().chain(stated).chain([Question::Checks]).collect()
    }

    /// Returns true if the run leaves open whether the question holds.
    pub(super) fn is_undecided_in(&self, outcome: &Outcome) -> bool {
        let report = &outcome.report;
        match self {
            // A run that ends early does not look for duplicates.
            Question::Duplicates if outcome.failure.is_some() => true,
            Question::Loss | Question::Duplicates => {
                report.ledger.accounts.iter().any(|it| !it.balance.unchecked.is_empty())
            }
            Question::Invariant(name) => {
                let status = report.invariants.iter().find(|it| it.name == *name).map(|it| it.status());
                !matches!(status, Some(OutcomeKind::Held | OutcomeKind::Broken))
            }
            Question::Checks => report.verdict == Verdict::Undecided,
            Question::Outage => false,
        }
    }
}

impl fmt::Display for Question {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Question::Loss => formatter.pad("no acknowledged message is lost"),
            Question::Duplicates => formatter.pad("no message is written twice"),
            Question::Invariant(name) => formatter.pad(&format!("\"{name}\"")),
            Question::Checks => formatter.pad("all other checks pass"),
            Question::Outage => formatter.pad("no topic or group is down for long"),
        }
    }
}
