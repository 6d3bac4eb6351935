//! Lists the problems of a run. The report derives its checks from this list, and its verdict from the checks.

use account::{
    InvariantKind, InvariantOutcome, InvariantReport, Problem, ProblemKind, RunReport, Verdict, condense,
};

use crate::runner::environment::ClusterProbe;
use crate::runner::recovery::pending;
use crate::runner::{RunFailure, ScenarioRunner};

impl ScenarioRunner {
    /// Returns the problems in the order of their kinds. `report` has the violations and the invariants.
    pub(super) fn problems(
        &self,
        probe: &impl ClusterProbe,
        result: &Result<(), RunFailure>,
        report: &RunReport,
    ) -> Vec<Problem> {
        let mut problems = Vec::from_iter(result.as_ref().err().map(|failure| self.ending(probe, failure)));

        for (mismatch, reason) in self.mismatches() {
            let invariant = match mismatch {
                ProblemKind::Unexpected(index) => report.invariant_of(&report.violations[index]),
                // The rest of the run might have had it.
                ProblemKind::Missing(_) if result.is_err() => continue,
                _ => None,
            };
            let reason = invariant.map_or(reason, InvariantReport::statement);
            problems.push(Problem { kind: mismatch, reason });
        }
        problems.extend(report.invariants.iter().enumerate().filter_map(|(index, it)| unmeasured(index, it)));

        if !self.stalled_clients.is_empty() {
            let reason = condense::list(self.stalled_clients.iter(), "; ");
            problems.push(Problem { kind: ProblemKind::IdleClients, reason });
        }
        // A failure that comes before the final read leaves every message unchecked, which is no news.
        if result.is_ok()
            && let Some(reason) = self.unchecked_messages()
        {
            problems.push(Problem { kind: ProblemKind::UncheckedMessages, reason });
        }
        problems
    }

    fn ending(&self, probe: &impl ClusterProbe, failure: &RunFailure) -> Problem {
        let (verdict, reason) = match failure {
            RunFailure::Expectation(reason) => (Verdict::Expectation, reason.to_string()),
            RunFailure::Liveness(reason) => {
                (Verdict::Liveness, pending::failure_message(reason, &self.pending_in_all_clusters(probe)))
            }
            RunFailure::CpuLimit(reason) => (Verdict::Liveness, reason.clone()),
            RunFailure::Crash(reason) => (Verdict::Crash, reason.clone()),
            RunFailure::Interrupted => (Verdict::Interrupted, String::new()),
        };
        Problem { kind: ProblemKind::End(verdict), reason }
    }
}

/// Describes an invariant that has checked nothing.
fn unmeasured(index: usize, invariant: &InvariantReport) -> Option<Problem> {
    let InvariantReport { name, line, kind, outcome, .. } = invariant;
    let InvariantOutcome::NeverMeasured { reason } = outcome else { return None };

    (*kind != InvariantKind::Sometimes).then(|| Problem {
        kind: ProblemKind::UnmeasuredInvariant(index),
        reason: format!("the invariant \"{name}\" on line {line} had nothing to measure: {reason}"),
    })
}
