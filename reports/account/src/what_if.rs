//! The outcome of a what-if beside that of its original run.

/// An expectation that is checked after the last step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FinalCheck {
    InterceptsFired,
    BackgroundCommands,
    /// An index in `finally.expect`.
    Expectation(usize),
}

/// What a report says about another run of the same seed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WhatIfReport {
    /// The run has failed under `--set`. This command makes the same changes as a what-if.
    Offered(String),
    /// The run is a what-if.
    Compared(SideBySide),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SideBySide {
    /// The arguments of `--what-if`, without passwords. An experiment that only leaves out steps has none.
    pub changes: Vec<String>,
    /// One sentence without a full stop: both verdicts, and the most important differences.
    pub headline: String,
    pub original_verdict: crate::Verdict,
    pub original_digest: String,
    /// The verdict, the invariants, the faults, the other violations, the counts and the outages, in this order.
    pub rows: Vec<ComparedRow>,
    /// The indexes of the steps that were set aside, and did not hold.
    pub unmet_steps: Vec<usize>,
}

impl crate::RunReport {
    /// Returns true if a checker or an invariant with this name has a violation.
    pub fn has_violation(&self, name: &str) -> bool {
        self.violations.iter().any(|found| found.name == name || found.invariant() == Some(name))
    }

    /// Returns the command to which the options of a what-if can be added. A run of the library may have none.
    pub fn run_command(&self) -> Option<&str> {
        let is_command =
            ["highwater run ", "highwater replay "].iter().any(|start| self.reproduce.starts_with(start));
        is_command.then_some(self.reproduce.as_str())
    }
}

/// One figure of both runs, as it is printed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComparedRow {
    pub name: String,
    pub original: String,
    pub what_if: String,
}
