//! What a run has found, in the one form that every output shows: a claim, its line, what happened, a cause and a fix.
//!
//! One event is one finding. A loss fires several checkers and can break an invariant, and one fault stalls many
//! clients. `violations` and `outages` merge these, and `problems` adds what else has failed the run.
//!
//! A cause or a fix is there only if a rerun has shown it. So the list is computed from the report, and gains as
//! `search` adds proofs and remedies to that.

mod blame;
mod outages;
mod problems;
#[cfg(test)]
mod tests;
mod violations;

use serde::Serialize;

use crate::{Proof, RunReport};
pub use outages::leading_outage;

/// The rule of a finding that consists only of outages.
pub const OUTAGE: &str = "outage";

/// One event of a run. The names of the fields are those of `run --json`.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Finding {
    pub severity: Severity,
    /// The name of a checker or of a verdict, `invariant` or `outage`.
    pub rule: String,
    /// A clause without a full stop.
    pub claim: String,
    /// The line of the scenario file that states the broken check, or else that of the last step before the event.
    pub line: Option<usize>,
    /// The check in the terms of the scenario format, such as `lost-write on orders-0, not guaranteed: acks=1`.
    pub check: Option<String>,
    pub at_seconds: f64,
    /// The partitions, clients and groups that it concerns.
    pub subjects: Vec<String>,
    /// Sentences, or nothing if the claim says it all.
    pub what: String,
    /// The steps without which the finding is gone.
    pub cause: Option<String>,
    /// The time of each of those steps, and its text in the timeline.
    #[serde(skip)]
    pub causing_steps: Vec<(f64, String)>,
    pub fix: Option<Fix>,
    /// What to write in the scenario, if that may be at fault.
    pub help: Option<String>,
    /// Indexes in [`RunReport::violations`], the most direct first.
    pub violations: Vec<usize>,
    /// Indexes in [`RunReport::outages`], the worst first.
    pub outages: Vec<usize>,
    /// The index of the problem that it is, unless it consists of violations or outages.
    #[serde(skip)]
    pub problem: Option<usize>,
}

/// What a finding means for the verdict, the gravest first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, strum::IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Severity {
    /// It fails the run.
    #[default]
    Error,
    /// Something could not be checked.
    Undecided,
    /// The scenario requires it.
    Expected,
    /// Kafka allows it, and either it harms no message or the scenario allows it too.
    Allowed,
    /// Clients had to wait, which has broken no check.
    Outage,
}

impl Severity {
    pub fn label(self) -> &'static str {
        self.into()
    }
}

/// A change with which the same seed has run better.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Fix {
    /// The change and its risk, without a full stop.
    pub text: String,
    /// The command that repeats that run.
    pub command: Option<String>,
}

impl Finding {
    /// Returns the labelled parts below the claim, in the order in which all outputs show them.
    pub fn parts(&self) -> Vec<(&'static str, &str)> {
        let all = [
            ("what", Some(self.what.as_str()).filter(|what| !what.is_empty())),
            ("cause", self.cause.as_deref()),
            ("fix", self.fix.as_ref().map(|fix| fix.text.as_str())),
            ("help", self.help.as_deref()),
        ];
        all.into_iter().filter_map(|(label, text)| Some((label, text?))).collect()
    }

    /// Returns all but the claim and the line as plain text, with a line for each part.
    pub fn details(&self) -> String {
        let mut lines = Vec::from_iter(self.check.clone());
        for (label, text) in self.parts() {
            lines.push(format!("{label}: {text}"));
            if label == "fix" {
                lines.extend(self.fix.iter().filter_map(|fix| fix.command.clone()));
            }
        }
        lines.join("\n")
    }
}

impl RunReport {
    /// Returns the findings, the gravest first. The first error is the reason for the verdict.
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = problems::findings(self);
        findings.extend(violations::findings(self));
        let of_outages = outages::findings(self, &findings);
        findings.extend(of_outages);

        findings.sort_by_cached_key(|finding| (finding.severity, problems::first_of(self, finding)));
        findings
    }

    /// Returns the proof from which a finding has its cause.
    pub fn proof_of(&self, finding: &Finding) -> Option<&Proof> {
        match (finding.problem, finding.outages.first(), finding.violations.first()) {
            // Only the failure that has ended the run can have one, and that is the first problem.
            (Some(problem), ..) => self.proof.as_ref().filter(|_| problem == 0),
            (_, Some(outage), _) => self.outages[*outage].proof.as_ref(),
            (.., violation) => self.violations[*violation?].proof.as_ref(),
        }
    }

    /// Returns the line of the last step that had ended by a time.
    pub(crate) fn line_at(&self, seconds: f64) -> Option<usize> {
        let ended = self.steps.iter().rfind(|step| step.held.is_some() && step.at_seconds <= seconds);
        ended.map(|step| step.line).filter(|line| *line > 0)
    }
}

/// Returns the index of an element that is borrowed from a list.
fn index_in<T>(all: &[T], element: &T) -> usize {
    all.element_offset(element).expect("groups consist of the report's own elements")
}
