//! The problems that keep a run from passing. [`RunReport::checks`] puts each problem under its check.

use crate::{RunReport, Verdict};

/// One reason for which a run does not pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub kind: ProblemKind,
    /// One sentence or a few lines. Empty for ^C.
    pub reason: String,
}

impl Problem {
    /// Returns the index of the violation that the scenario does not allow.
    pub(crate) fn violation(&self) -> Option<usize> {
        let ProblemKind::Mismatch(Mismatch::Unexpected(index)) = self.kind else { return None };
        Some(index)
    }
}

/// A report lists its problems in the order of these kinds, so the first one is the reason for its verdict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProblemKind {
    /// A failure or ^C has ended the run, or a comparison with another run has overruled its result.
    End(Verdict),
    Mismatch(Mismatch),
    /// The index of an invariant that had nothing to measure.
    UnmeasuredInvariant(usize),
    IdleClients,
    UncheckedMessages,
}

/// A difference between the findings of a run and those that its scenario allows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Mismatch {
    /// The index of a finding that is not allowed.
    Unexpected(usize),
    /// The name of a checker that had to find something.
    Missing(String),
    /// `finally.fail_on_loss` rules out a loss that the ledger counts, and no `lost-write` reports it.
    Loss,
}

impl RunReport {
    /// Returns the first mismatch. It is the reason for the verdict, unless a failure has ended the run.
    pub fn mismatch(&self) -> Option<&Mismatch> {
        self.unsettled.problems.iter().find_map(|problem| match &problem.kind {
            ProblemKind::Mismatch(mismatch) => Some(mismatch),
            _ => None,
        })
    }

    /// Returns the kind of the problem that is the reason for the verdict.
    pub(crate) fn deciding_problem(&self) -> Option<&ProblemKind> {
        self.unsettled.problems.first().map(|problem| &problem.kind)
    }

    /// Returns the violation that is the reason for the verdict.
    pub(crate) fn deciding_violation(&self) -> Option<&crate::ViolationReport> {
        match self.deciding_problem()? {
            ProblemKind::Mismatch(Mismatch::Unexpected(index)) => self.violations.get(*index),
            _ => None,
        }
    }

    /// Overrides the verdict of the run, for a reason that the runner cannot see.
    pub fn overrule(&mut self, verdict: Verdict, reason: String) {
        assert!(verdict != Verdict::Pass, "only its own checks let a run pass");

        self.unsettled.problems.insert(0, Problem { kind: ProblemKind::End(verdict), reason });
        self.unsettled.declared = crate::Declared::default();
        self.fold_checks();
    }
}
