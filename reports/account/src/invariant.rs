//! What has become of the invariants that a scenario states, and the sentences that all outputs use for it.
//!
//! A broken invariant is also a [`ViolationReport`], which has its proof and its remedy.

use serde::{Deserialize, Serialize};

use crate::plain::thousands;
use crate::{Cause, ProblemKind, RunReport, ViolationReport};

/// The checker's name in the violation of a broken invariant. The violation's subject is the invariant's name.
pub const INVARIANT: &str = "invariant";

/// The result of watching one invariant through a run. All times are virtual seconds.
#[derive(Clone, Debug, PartialEq)]
pub struct InvariantReport {
    /// Unique in the run: the name from the file, or else the kind and the condition.
    pub name: String,
    pub kind: InvariantKind,
    pub condition: String,
    /// The line in the scenario file; 0 for a closure.
    pub line: usize,
    /// Set if it bounds what a client or a group suffers.
    pub watched: Option<Watched>,
    pub outcome: InvariantOutcome,
    /// True if `finally.violations` requires that it breaks.
    pub must_break: bool,
    /// The measurement that came closest to each bound of the condition.
    pub closest: Vec<Extreme>,
    pub grace_seconds: Option<f64>,
    /// The longest time for which the condition was broken without a pause.
    pub longest_breach_seconds: f64,
    /// The time without a measurement, after the first measurement.
    pub unmeasured_seconds: f64,
    pub unmeasured_reason: Option<String>,
}

/// The kind of event that can break an invariant. Its subject is a client's name, or a text such as `group billing`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Watched {
    /// The violations of a checker, as `lost` counts those of `lost-write`.
    Harm { checker: &'static str, subject: String },
    /// An outage, which shows in a wait, a latency, a rate, a lag or a count of errors.
    Service(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum InvariantKind {
    Always,
    Never,
    Sometimes,
}

/// `Reached` and `NotReached` are the outcomes of `sometimes`. JSON has only the variant, as an `OutcomeKind`.
#[derive(Clone, Debug, PartialEq, strum::EnumDiscriminants)]
#[strum_discriminants(
    name(OutcomeKind),
    derive(PartialOrd, Ord, Serialize, Deserialize),
    serde(rename_all = "snake_case")
)]
pub enum InvariantOutcome {
    Held,
    Broken {
        at_seconds: f64,
        /// The start of the breach, which is earlier than `at_seconds` if the invariant has a grace.
        since_seconds: f64,
        found: String,
        causes: Vec<Cause>,
    },
    NeverMeasured {
        reason: String,
    },
    /// It was not broken, but the run ended too early to say that it held.
    Undecided {
        reason: String,
    },
    Reached {
        at_seconds: f64,
    },
    NotReached,
}

/// The lowest or the highest value of something that an invariant bounds.
#[derive(Clone, Debug, PartialEq)]
pub struct Extreme {
    /// Such as `ISR size` or `latency p99`.
    pub label: String,
    pub side: Side,
    pub value: f64,
    /// As it follows the value: empty, ` ms` or `/s`.
    pub unit: String,
    pub at_seconds: f64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Side {
    Lowest,
    Highest,
}

impl InvariantKind {
    /// Returns the key in a scenario file.
    pub fn word(self) -> &'static str {
        match self {
            InvariantKind::Always => "always",
            InvariantKind::Never => "never",
            InvariantKind::Sometimes => "sometimes",
        }
    }
}

impl Side {
    /// Returns a text such as `ISR size lowest 2`.
    pub fn describe(self, label: &str, value: f64, unit: &str) -> String {
        let side = match self {
            Side::Lowest => "lowest",
            Side::Highest => "highest",
        };
        let is_count = value >= 0.0 && value.fract() == 0.0;
        let value =
            if is_count { thousands(value as u64) } else { ((value * 1e2).round() / 1e2).to_string() };
        format!("{label} {side} {value}{unit}")
    }
}

/// Returns a text such as `invariant "two copies" (line 12)`. Line 0 is left out.
pub fn invariant_title(name: &str, line: usize) -> String {
    match line {
        0 => format!("{INVARIANT} \"{name}\""),
        _ => format!("{INVARIANT} \"{name}\" (line {line})"),
    }
}

impl InvariantReport {
    pub fn title(&self) -> String {
        invariant_title(&self.name, self.line)
    }

    pub fn status(&self) -> OutcomeKind {
        OutcomeKind::from(&self.outcome)
    }

    /// Returns the chain of causes of a broken invariant, and nothing for any other.
    pub fn causes(&self) -> &[Cause] {
        match &self.outcome {
            InvariantOutcome::Broken { causes, .. } => causes,
            _ => &[],
        }
    }

    /// Returns the outcome as a predicate, such as `was broken at 12.031 s: orders-0: ISR [1]`.
    pub fn result(&self) -> String {
        match &self.outcome {
            InvariantOutcome::Held => format!("held{}", self.margins()),
            InvariantOutcome::Broken { at_seconds, since_seconds, found, .. } => match self.grace_seconds {
                Some(grace) => format!(
                    "was broken at {at_seconds:.3} s, when its grace of {grace} s from {since_seconds:.3} s ran out: {found}"
                ),
                None => format!("was broken at {at_seconds:.3} s: {found}"),
            },
            InvariantOutcome::NeverMeasured { reason } => format!("was never measured: {reason}"),
            InvariantOutcome::Undecided { reason } => format!("is undecided: {reason}"),
            InvariantOutcome::Reached { at_seconds } => format!("was reached at {at_seconds:.1} s"),
            InvariantOutcome::NotReached => format!("was not reached{}", self.margins()),
        }
    }

    /// Returns the title and the result.
    pub fn statement(&self) -> String {
        format!("{} {}", self.title(), self.result())
    }

    /// Says how close the run came, after a colon. It is empty for a condition without a bound.
    fn margins(&self) -> String {
        let describe = |it: &Extreme| {
            format!("{} at {:.1} s", it.side.describe(&it.label, it.value, &it.unit), it.at_seconds)
        };
        let mut parts: Vec<String> = self.closest.iter().map(describe).collect();
        if let Some(grace) = self.grace_seconds {
            parts.push(format!("used {:.1} s of its grace of {grace} s", self.longest_breach_seconds));
        }
        if parts.is_empty() { String::new() } else { format!(": {}", parts.join("; ")) }
    }

    /// Returns a predicate on the time without a measurement, if there was any.
    pub fn gap(&self) -> Option<String> {
        let reason = self.unmeasured_reason.as_ref().map_or(String::new(), |reason| format!(": {reason}"));
        (self.unmeasured_seconds > 0.0)
            .then(|| format!("was not measured for {:.3} s{reason}", self.unmeasured_seconds))
    }

    /// Returns each text that can quote the scenario or the output of a process.
    pub fn texts_mut(&mut self) -> Vec<&mut String> {
        let mut texts = vec![&mut self.name, &mut self.condition];
        texts.extend(&mut self.unmeasured_reason);
        match &mut self.outcome {
            InvariantOutcome::Broken { found, causes, .. } => {
                texts.push(found);
                texts.extend(causes.iter_mut().map(|cause| &mut cause.text));
            }
            InvariantOutcome::NeverMeasured { reason } | InvariantOutcome::Undecided { reason } => {
                texts.push(reason)
            }
            InvariantOutcome::Held | InvariantOutcome::Reached { .. } | InvariantOutcome::NotReached => {}
        }
        texts
    }
}

/// How many invariants were checked, and how many of those held. `sometimes` does not count, since nothing can break it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct InvariantCounts {
    pub built_in: usize,
    pub built_in_held: usize,
    pub own: usize,
    pub own_held: usize,
}

impl InvariantCounts {
    /// Returns a text such as `38 invariants held: 36 built-in, 2 of your own`, unless nothing was checked.
    pub fn summary(&self) -> Option<String> {
        let all = self.built_in + self.own;
        let held = self.built_in_held + self.own_held;
        assert!(held <= all, "only an invariant that was checked can hold");

        let share = if held == all { all.to_string() } else { format!("{held} of {all}") };
        (all > 0).then(|| match self.own {
            0 => format!("{share} built-in invariants held"),
            _ => format!(
                "{share} invariants held: {} built-in, {} of your own",
                self.built_in_held, self.own_held
            ),
        })
    }
}

impl ViolationReport {
    /// Returns the name of the scenario's invariant, if this violation is a broken one.
    pub fn invariant(&self) -> Option<&str> {
        (self.name == INVARIANT).then_some(&self.subject)
    }

    /// Returns `lost-write on orders-0`, or `invariant "two copies"`.
    pub fn title(&self) -> String {
        match self.invariant() {
            Some(name) => invariant_title(name, 0),
            None => format!("{} on {}", self.name, self.subject),
        }
    }
}

impl RunReport {
    /// Returns this run's result for the invariant that a violation names. The violation may be of another run.
    pub fn invariant_of(&self, violation: &ViolationReport) -> Option<&InvariantReport> {
        let name = violation.invariant()?;
        self.invariants.iter().find(|invariant| invariant.name == name)
    }

    /// Returns the invariant that is the reason for the verdict.
    pub fn deciding_invariant(&self) -> Option<&InvariantReport> {
        match self.deciding_problem()? {
            ProblemKind::UnmeasuredInvariant(index) => self.invariants.get(*index),
            _ => self.invariant_of(self.deciding_violation()?),
        }
    }

    /// Returns the chain of a broken invariant, followed by the last step that reruns have shown to be necessary.
    pub fn invariant_causes(&self, invariant: &InvariantReport) -> Vec<Cause> {
        let violation = self.violations.iter().find(|it| it.invariant() == Some(&invariant.name));
        crate::proof::with_step(invariant.causes(), violation.and_then(|it| it.proof.as_ref()))
    }

    pub fn invariant_counts(&self) -> InvariantCounts {
        let checkers = &self.scope.checkers;
        let has_held = |name: &&&str| self.violations.iter().all(|found| found.name != **name);
        let own = self.invariants.iter().filter(|it| it.kind != InvariantKind::Sometimes);
        InvariantCounts {
            built_in: checkers.len(),
            built_in_held: checkers.iter().filter(has_held).count(),
            own: own.clone().count(),
            own_held: own.filter(|it| it.outcome == InvariantOutcome::Held).count(),
        }
    }
}
