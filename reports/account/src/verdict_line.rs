//! The line of a run's verdict, whose words must agree with its figures.

use crate::{ProblemKind, RunReport, plain};

/// The failures that a scenario has declared and that have occurred, in words such as "the loss".
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Declared {
    /// Those that `has` requires.
    pub expected: Vec<&'static str>,
    /// Those that `allow` or a program's `delivery` permits.
    pub allowed: Vec<&'static str>,
}

impl Declared {
    /// Returns the words that follow PASS, such as "with the loss that the scenario expects".
    pub fn clause(&self) -> Option<String> {
        let list = |words: &[&str]| (!words.is_empty()).then(|| plain::list(words));
        Some(match (list(&self.expected), list(&self.allowed)) {
            (None, None) => return None,
            (Some(expected), None) => format!("with {expected} that the scenario expects"),
            (None, Some(allowed)) => format!("with {allowed} that the scenario allows"),
            (Some(expected), Some(allowed)) => {
                format!("with {expected} that the scenario expects, and {allowed} that it allows")
            }
        })
    }
}

impl RunReport {
    /// Returns the separator after the verdict's label: a comma in "PASS, with the loss …", and otherwise two spaces.
    pub fn verdict_separator(&self) -> &'static str {
        if self.unsettled.declared.clause().is_some() { ", " } else { "  " }
    }

    /// Returns the first words of the line. A run that lacks a required violation has the verdict `violation` too.
    pub fn verdict_label(&self) -> &'static str {
        if self.lacks_violation() { "NOT AS EXPECTED" } else { self.verdict.label() }
    }

    /// Returns true if the run has failed only because a violation that `finally.violations` requires is missing.
    pub fn lacks_violation(&self) -> bool {
        matches!(self.deciding_problem(), Some(ProblemKind::Missing(_)))
    }

    /// Returns the rest of the line. It begins with the violation that has failed the run, unless the figures show one.
    pub fn verdict_text(&self) -> String {
        let counts = self.counts();
        let shows_harm = counts.lost > 0 || counts.results.is_some_and(|it| it.missing + it.repeated > 0);

        let figures = self.summary();
        if let Some(clause) = self.unsettled.declared.clause() {
            return format!("{clause}: {}", self.after_replay_result(figures));
        }
        self.after_replay_result(match self.deciding_violation().filter(|_| !shows_harm) {
            Some(found) if found.invariant().is_some() => format!("an invariant is broken; {figures}"),
            Some(found) => format!("{}; {figures}", found.name),
            None => figures,
        })
    }
}
