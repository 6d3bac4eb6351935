//! The result of marking, and its report for a terminal.

use std::fmt::{self, Write};

use serde::Serialize;

/// The result of marking a student's steps.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Grade {
    /// The goals, in the order of the task.
    pub results: Vec<GoalResult>,
    pub invariants: Vec<InvariantResult>,
    /// The first rule that the student has broken.
    pub forbidden: Option<Forbidden>,
    /// The number of faults that the student has caused.
    pub faults: u32,
    /// Reason why the run failed, if it did.
    pub failed: Option<String>,
}

/// The result for one goal.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GoalResult {
    /// Description of the goal.
    pub text: String,
    /// An exercise's note on the goal.
    pub note: Option<String>,
    /// Time at which the goal was reached, in virtual seconds.
    pub at: Option<f64>,
    /// The state observed at the last check.
    pub found: String,
    /// True if no further steps can reach the goal. False says nothing, since only some dead ends can be proved.
    pub is_out_of_reach: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct InvariantResult {
    pub label: String,
    pub holds: bool,
    /// The state that has broken the invariant.
    pub found: String,
}

/// A broken rule. The page translates it by its kind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Forbidden {
    /// `control` would allow the step.
    Step {
        step: String,
        control: Option<&'static str>,
    },
    TooManyFaults {
        step: String,
        max: u32,
    },
    OtherCluster,
    TooLong,
}

impl fmt::Display for Forbidden {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Forbidden::Step { step, .. } => write!(f, "the task does not allow this step: {step}"),
            Forbidden::TooManyFaults { step, max } => {
                write!(f, "this step exceeds the task's number of faults, which is {max}: {step}")
            }
            Forbidden::OtherCluster => f.write_str("the session has another cluster than the task"),
            Forbidden::TooLong => {
                f.write_str("the session is too long, or has too much traffic, to be marked")
            }
        }
    }
}

impl Grade {
    /// True if all goals were reached, and nothing was broken on the way.
    pub fn is_solved(&self) -> bool {
        self.problem().is_none()
    }

    /// True if the task stays unsolved, whatever steps follow.
    pub fn is_dead_end(&self) -> bool {
        self.forbidden.is_some()
            || self.failed.is_some()
            || self.invariants.iter().any(|invariant| !invariant.holds)
            || self.results.iter().any(|result| result.is_out_of_reach)
    }

    /// Returns the number of goals that were reached.
    pub fn reached(&self) -> usize {
        self.results.iter().filter(|result| result.at.is_some()).count()
    }

    /// Returns the main reason why the task is not solved.
    pub fn problem(&self) -> Option<String> {
        assert!(!self.results.is_empty(), "a task without a goal would be solved untouched");
        if let Some(forbidden) = &self.forbidden {
            return Some(forbidden.to_string());
        }
        if let Some(error) = &self.failed {
            return Some(format!("the session failed: {error}"));
        }
        if let Some(broken) = self.invariants.iter().find(|invariant| !invariant.holds) {
            return Some(format!("broken: {}", broken.label));
        }
        let missed = self.results.iter().find(|result| result.at.is_none());
        missed.map(|goal| format!("not reached: {}", goal.text))
    }

    /// Returns a line for each goal and invariant, and the verdict on the task `name`.
    pub fn report(&self, name: &str) -> String {
        let reached = self.reached();
        let mut report = String::new();
        for (index, result) in self.results.iter().enumerate() {
            let _ = match result.at {
                Some(at) => writeln!(report, "reached     {at:>7.1}s  {}", result.text),
                None if result.is_out_of_reach => writeln!(report, "out of reach          {}", result.text),
                None => writeln!(report, "not reached           {}", result.text),
            };
            // Goals after the first missed one were never checked.
            if index == reached {
                write_found(&mut report, &result.found);
                if let Some(note) = &result.note {
                    let _ = writeln!(report, "{:22}{note}", "");
                }
            }
        }
        for InvariantResult { label, holds, found } in &self.invariants {
            let _ = writeln!(report, "{:22}{label}", if *holds { "holds" } else { "broken" });
            write_found(&mut report, found);
        }

        if let Some(forbidden) = &self.forbidden {
            let _ = writeln!(report, "\nThis does not count: {forbidden}");
        }
        if let Some(error) = &self.failed {
            let _ = writeln!(report, "\nThe session failed: {error}");
        }
        let verdict = if self.is_solved() { "solved" } else { "not solved yet" };
        let _ = writeln!(report, "\n{name}: {verdict}, {reached} of {} reached", self.results.len());
        report
    }
}

fn write_found(report: &mut String, found: &str) {
    if !found.is_empty() {
        let _ = writeln!(report, "{:22}found: {found}", "");
    }
}
