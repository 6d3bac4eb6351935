//! The conditions behind a wait, and the steps that reruns have shown to cause it.

mod kind;

use std::fmt;
use std::str::FromStr;

pub use kind::CauseKind;

/// A condition that something has waited for, or a step of the scenario.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Cause {
    pub kind: CauseKind,
    /// A clause in the present tense, without a capital or a full stop.
    pub text: String,
    /// The node, client or topic that it is about.
    pub actor: Option<String>,
    /// The processes that `text` lists: the brokers that could lead, or the ends of a cut.
    pub nodes: Vec<String>,
    /// How many replicas or voters there are, and how many are needed.
    pub shortfall: Option<(usize, usize)>,
    /// The seconds at which the condition began: one for each process that `text` lists, if they are known. They are in
    /// no output. Reruns try the steps at these times first.
    pub onsets: Vec<f64>,
    /// The step that it is.
    pub step: Option<CausingStep>,
    /// The timer or the limit that it has met.
    pub setting: Option<Setting>,
    /// True if the same seed has run with another value of `setting`, and the outage was as long.
    pub is_setting_refuted: bool,
}

impl Cause {
    pub fn is_unknown(&self) -> bool {
        self.kind == CauseKind::Unknown
    }

    /// Returns true if two conditions differ only in their figures and partitions.
    pub fn is_like(&self, other: &Cause) -> bool {
        (self.kind, &self.onsets, &self.setting) == (other.kind, &other.onsets, &other.setting)
    }
}

/// A setting of Kafka, or a key of the scenario. It is displayed as `name=value`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Setting {
    pub name: String,
    /// `None` if the value is unknown, secret or too long to show.
    pub value: Option<String>,
}

impl Setting {
    pub fn new(name: impl Into<String>, value: impl fmt::Display) -> Setting {
        Setting { name: name.into(), value: Some(value.to_string()) }
    }

    /// Returns a setting without a value.
    pub fn named(name: impl Into<String>) -> Setting {
        Setting { name: name.into(), value: None }
    }

    pub fn is(&self, value: &str) -> bool {
        self.value.as_deref() == Some(value)
    }

    /// Returns the value, if it is a number.
    pub fn number<N: FromStr>(&self) -> Option<N> {
        self.value.as_ref()?.parse().ok()
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.value {
            Some(value) => write!(f, "{}={value}", self.name),
            None => f.write_str(&self.name),
        }
    }
}

/// The place and the time of an executed step.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct CausingStep {
    /// Index in the file's list of steps.
    pub index: usize,
    /// Its name in the timeline: `step 3`, or `chaos`.
    pub label: String,
    /// The indexes of the `repeat` steps around it, then its own. Empty for a fault of chaos. It is in no output.
    pub path: Vec<usize>,
    pub at_seconds: f64,
}

impl CausingStep {
    /// The seconds by which two conversions of one instant can differ.
    pub const ROUNDING: f64 = 1e-6;

    pub fn is_at_time(&self, seconds: f64) -> bool {
        (self.at_seconds - seconds).abs() < CausingStep::ROUNDING
    }
}
