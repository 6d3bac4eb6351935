//! The problems that keep a run from passing. [`RunReport::checks`] puts each problem under its check.

use crate::{RunReport, Verdict};

/// One reason for which a run does not pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub kind: ProblemKind,
    /// One sentence or a few lines. Empty for ^C.
    pub reason: String,
}

/// A report lists its problems in the order of these kinds, so the first one is the reason for its verdict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProblemKind {
    /// A failure or ^C has ended the run, or a comparison with another run has overruled its result.
    End(Verdict),
    /// The index of a violation that the scenario does not allow.
    Unexpected(usize),
    /// The name of a checker that had to find something.
    Missing(String),
    /// `finally.fail_on_loss` rules out a loss that the ledger counts, and no `lost-write` reports it.
    Loss,
    /// The index of an invariant that had nothing to measure.
    UnmeasuredInvariant(usize),
    IdleClients,
    UncheckedMessages,
    /// The right final state of a program is not known.
    UncomparedState,
}

impl ProblemKind {
    /// Returns the index of the violation that the scenario does not allow.
    pub fn violation(&self) -> Option<usize> {
        let ProblemKind::Unexpected(index) = self else { return None };
        Some(*index)
    }

    /// Returns true if the findings of the run differ from those that its scenario declares.
    pub(crate) fn is_mismatch(&self) -> bool {
        matches!(self, ProblemKind::Unexpected(_) | ProblemKind::Missing(_) | ProblemKind::Loss)
    }
}

impl RunReport {
    /// Returns the first problem with the findings. It is the reason for the verdict, unless a failure has ended the run.
    pub fn mismatch(&self) -> Option<&ProblemKind> {
        self.unsettled.problems.iter().map(|problem| &problem.kind).find(|kind| kind.is_mismatch())
    }

    /// Returns the kind of the problem that is the reason for the verdict.
    pub(crate) fn deciding_problem(&self) -> Option<&ProblemKind> {
        self.unsettled.problems.first().map(|problem| &problem.kind)
    }

    /// Returns the violation that is the reason for the verdict.
    pub(crate) fn deciding_violation(&self) -> Option<&crate::ViolationReport> {
        self.violations.get(self.deciding_problem()?.violation()?)
    }

    /// Overrides the verdict of the run, for a reason that the runner cannot see.
    pub fn overrule(&mut self, verdict: Verdict, reason: String) {
        assert!(verdict != Verdict::Pass, "only its own checks let a run pass");

        self.unsettled.problems.insert(0, Problem { kind: ProblemKind::End(verdict), reason });
        self.unsettled.declared = crate::Declared::default();
        self.fold_checks();
    }
}
