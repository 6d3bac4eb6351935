//! Identifies a failure across builds of Highwater, for record files and saved failures.
//!
//! A [`FailureKind`] groups the runs of one build, and may contain a report's sentences. A [`FailureId`] is kept for
//! years, so it has only the names of types and places in the scenario. Times, counts and nodes are no part of either.

use std::fmt::{self, Display};

use account::scope::Unapplied;
use account::{ProblemKind, RunReport, Verdict};
use checkers::{Detail, ExemptionKind};
use serde::{Deserialize, Serialize};
use sim::runner::experiment::Ending;
use sim::runner::{Outcome, RunFailure};

use super::failures::FailureKind;

/// One way in which a run has failed. Users keep it in files, so its names must stay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum FailureId {
    Violation {
        checker: String,
        /// The kind of exemption, unless a guarantee is broken.
        exemption: Option<String>,
        /// The mistake of a program, if it is known.
        mistake: Option<String>,
    },
    /// One of the scenario's own invariants.
    Invariant {
        name: String,
    },
    /// A violation that the scenario requires.
    MissingViolation {
        checker: String,
    },
    /// A loss that `fail_on_loss` rules out, and that no checker reports.
    Loss,
    Step {
        index: usize,
        line: usize,
    },
    /// `index` counts the expectations of `finally` from 0.
    Finally {
        index: usize,
    },
    IdleClient,
    /// `cause` is the kind of what a client was still waiting for.
    Stuck {
        cause: Option<String>,
    },
    /// The name of the source file. Its lines move with every build.
    Assertion {
        file: String,
    },
    /// A failure of which only the name of the verdict is known.
    Verdict {
        name: String,
    },
}

impl FailureId {
    /// Returns all failures of a run, or none if it has passed. The first has decided the verdict.
    pub fn all_of(outcome: &Outcome) -> Vec<FailureId> {
        let verdict = outcome.report.verdict;
        if matches!(verdict, Verdict::Pass | Verdict::Interrupted) {
            return Vec::new();
        }

        let mut all = Vec::from_iter(FailureId::deciding(outcome));
        all.push(FailureId::of_verdict(verdict));
        all.extend((0..outcome.report.violations.len()).map(|index| FailureId::of_violation(outcome, index)));
        all
    }

    /// Like [`FailureId::all_of`], for the run of a saved failure. Its faults had all fired, so a fault that does not
    /// is never that failure.
    pub fn all_except_missed_fault(outcome: &Outcome) -> Vec<FailureId> {
        let mut all = FailureId::all_of(outcome);
        if has_missed_fault(&outcome.report) {
            all.retain(|found| *found != FailureId::of_verdict(outcome.report.verdict));
        }
        all
    }

    pub fn of_verdict(verdict: Verdict) -> FailureId {
        FailureId::Verdict { name: verdict.name().to_owned() }
    }

    /// Returns true if a later run, which has the failures `found`, reproduces this stored one. It need not decide that
    /// run's verdict: a new checker may report the same event first.
    pub fn is_among(&self, found: &[FailureId]) -> bool {
        found.iter().any(|found| self.covers(found))
    }

    fn covers(&self, found: &FailureId) -> bool {
        use FailureId::Violation;
        match (self, found) {
            (
                Violation { checker, exemption, mistake },
                Violation { checker: found_checker, exemption: found_exemption, mistake: found_mistake },
            ) => {
                checker == found_checker
                    && exemption == found_exemption
                    && covers_mistake(mistake.as_deref(), found_mistake.as_deref())
            }
            _ => self == found,
        }
    }

    fn deciding(outcome: &Outcome) -> Option<FailureId> {
        let Some(kind) = FailureKind::of(outcome) else {
            return match (&outcome.failure, outcome.report.mismatch()) {
                (Some(RunFailure::Crash(panic)), _) => {
                    let file = panic.rsplit([' ', '(', '/', '\\', ':']).find(|word| word.ends_with(".rs"))?;
                    Some(FailureId::Assertion { file: file.to_owned() })
                }
                (None, Some(ProblemKind::Loss)) => Some(FailureId::Loss),
                _ => None,
            };
        };

        match kind {
            FailureKind::Finding { .. } => (0..outcome.report.violations.len())
                .find(|index| FailureKind::of_finding(outcome, *index) == kind)
                .map(|index| FailureId::of_violation(outcome, index)),
            FailureKind::Invariant { name } => Some(FailureId::Invariant { name }),
            FailureKind::MissingFinding { checker } => Some(FailureId::MissingViolation { checker }),
            FailureKind::Step { index, line } => Some(FailureId::Step { index, line }),
            FailureKind::Finally { .. } => match outcome.steps.ending {
                Ending::FinalExpectation(index) => Some(FailureId::Finally { index }),
                _ => None,
            },
            FailureKind::IdleClient => Some(FailureId::IdleClient),
            FailureKind::Stuck { cause } => Some(FailureId::Stuck { cause }),
            FailureKind::Message { .. } => None,
        }
    }

    fn of_violation(outcome: &Outcome, index: usize) -> FailureId {
        let violation = &outcome.report.violations[index];
        if let Some(name) = violation.invariant() {
            return FailureId::Invariant { name: name.to_owned() };
        }

        let finding = outcome.findings.get(index);
        FailureId::Violation {
            checker: violation.name.clone(),
            exemption: finding.and_then(|finding| finding.exemption_kind).map(|kind| format!("{kind:?}")),
            mistake: finding.and_then(|finding| mistake_name(&finding.violation.detail)),
        }
    }
}

/// Returns true if a run has failed only because an intercept has never fired.
pub fn has_missed_fault(report: &RunReport) -> bool {
    report.verdict == Verdict::Expectation
        && report.steps.iter().all(|step| step.held == Some(true))
        && report.scope.unapplied_faults.iter().any(|fault| fault.reason == Unapplied::NeverFired)
}

/// Returns the name that films have for a program's mistake, with hyphens as in the names of checkers.
pub fn mistake_name(detail: &Detail) -> Option<String> {
    let Detail::Program { mistake, .. } = detail else { return None };
    Some(serde_json::to_value(mistake).ok()?.as_str()?.replace('_', "-"))
}

/// Each pair has a mistake that users' files can name, and one that was split off from it later.
const SPLIT_MISTAKES: [(&str, &str); 2] = [("failure-ignored", "parked"), ("sent-again", "retry-refused")];

/// Returns true if the mistake in a user's file stands for the one that a run has found. A file without a mistake stands
/// for any, and a name also stands for those that were split off from it.
pub fn covers_mistake(stored: Option<&str>, found: Option<&str>) -> bool {
    stored.is_none()
        || stored == found
        || stored.zip(found).is_some_and(|pair| SPLIT_MISTAKES.contains(&pair))
}

/// Completes "The run failed with".
impl Display for FailureId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FailureId::Violation { checker, mistake: Some(mistake), .. } => {
                write!(f, "{checker} ({mistake})")
            }
            FailureId::Violation { checker, exemption: Some(name), .. } => {
                // A file of a later release can name a kind that this one lacks.
                let kind = ExemptionKind::ALL.iter().find(|kind| format!("{kind:?}") == *name);
                write!(f, "{checker} ({})", kind.map_or(name.as_str(), |kind| kind.label()))
            }
            FailureId::Violation { checker, .. } => f.write_str(checker),
            FailureId::Invariant { name } => write!(f, "the {}", account::invariant_title(name, 0)),
            FailureId::MissingViolation { checker } => write!(f, "the lack of the required {checker}"),
            FailureId::Loss => f.write_str("a loss of acknowledged messages"),
            FailureId::Step { line, .. } => write!(f, "the step on line {line}"),
            FailureId::Finally { index } => {
                write!(f, "expectation {} of \"finally\"", index.saturating_add(1))
            }
            FailureId::IdleClient => f.write_str("a client that achieved nothing"),
            FailureId::Stuck { cause: Some(cause) } => write!(f, "a cluster that did not recover ({cause})"),
            FailureId::Stuck { cause: None } => f.write_str("a cluster that did not recover"),
            FailureId::Assertion { file } => write!(f, "an assertion in {file}"),
            FailureId::Verdict { name } => {
                let verdict = Verdict::ALL.into_iter().find(|verdict| verdict.name() == name);
                write!(f, "the verdict {}", verdict.map_or(name.as_str(), |verdict| verdict.label()))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn loss(exemption: Option<&str>, mistake: Option<&str>) -> FailureId {
        FailureId::Violation {
            checker: "lost-write".to_owned(),
            exemption: exemption.map(str::to_owned),
            mistake: mistake.map(str::to_owned),
        }
    }

    #[test]
    fn an_exemption_is_shown_in_the_words_of_reports() {
        assert_eq!(loss(Some("AcksOne"), None).to_string(), "lost-write (acks=1)");
        assert_eq!(loss(Some("Unknown"), None).to_string(), "lost-write (Unknown)");
    }

    #[test]
    fn an_allowed_loss_does_not_reproduce_a_broken_guarantee() {
        assert!(!loss(None, None).is_among(&[loss(Some("AcksOne"), None)]));
        assert!(loss(None, None).is_among(&[FailureId::IdleClient, loss(None, None)]));
    }

    #[test]
    fn a_stored_mistake_covers_one_that_was_split_off() {
        for (old, new) in [("failure-ignored", "parked"), ("sent-again", "retry-refused")] {
            assert!(loss(None, Some(old)).is_among(&[loss(None, Some(new))]));
            assert!(!loss(None, Some(new)).is_among(&[loss(None, Some(old))]));
        }
    }

    #[test]
    fn a_mistake_counts_only_if_it_was_stored() {
        assert!(loss(None, None).is_among(&[loss(None, Some("a"))]));
        assert!(!loss(None, Some("b")).is_among(&[loss(None, Some("a"))]));
    }
}
