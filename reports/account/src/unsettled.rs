//! Explains the state in which a run has ended, whether or not a client was waiting.

use crate::{Cause, RunReport, outage};

/// Why the cluster was not in the state that a run waited for. Each chain is empty if nothing was found that held it up.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Unsettled {
    /// The chain of an unmet expectation, a roll that has timed out, or a cluster that did not recover.
    pub causes: Vec<Cause>,
    /// What to change in an expectation that was checked too early, as sentences.
    pub advice: Option<String>,
    /// True if that expectation has held in a copy of the run that went on.
    pub would_have_held: bool,
    /// In a run that has reached its end: the chain of a replica that stays out of sync although its broker runs.
    pub out_of_sync: Vec<Cause>,
    /// All that keeps the run from passing. The first one is the reason for the verdict.
    pub problems: Vec<crate::Problem>,
    /// The checks after the last step that were made, and have held.
    pub met_final_checks: Vec<crate::FinalCheck>,
    /// Names each expectation that did not hold, and that a what-if has set aside.
    pub set_aside: Vec<String>,
    /// In a run that has passed: the violations that occurred, and that the scenario has declared.
    pub declared: crate::Declared,
}

impl RunReport {
    /// Returns [`Unsettled::causes`], followed by the last step that reruns have shown the failure to need.
    pub fn failure_causes(&self) -> Vec<Cause> {
        crate::proof::with_step(&self.unsettled.causes, self.proof.as_ref())
    }

    /// Returns the description of a failure, followed by a line for the state behind it and a line for the advice.
    pub fn with_explanation(&self, failure: &str) -> String {
        let state =
            self.deciding_invariant().map_or(&self.unsettled.causes[..], |invariant| invariant.causes());
        let why = outage::observed(state).map(|state| format!("Why: {state}"));

        let lines = [Some(failure), why.as_deref(), self.unsettled.advice.as_deref()];
        lines.into_iter().flatten().collect::<Vec<_>>().join("\n")
    }
}
