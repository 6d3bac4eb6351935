//! Why something happened: the chain of causes that rules have found.

/// A link in the chain of causes.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Cause {
    /// A stable name for the kind of cause, such as `below_min_isr`.
    pub kind: &'static str,
    /// A clause in the present tense, without a capital or a full stop.
    pub text: String,
    /// The node, client or topic that it is about.
    pub actor: Option<String>,
    /// The step that it is.
    pub step: Option<CausingStep>,
    /// The setting that decides it, as `name=value`.
    pub setting: Option<String>,
    /// True for a step that is in a [`Proof`](crate::Proof). Any other step is only a likely cause.
    pub is_proved: bool,
}

impl Cause {
    /// The kind of the link that ends a chain whose reason was not found.
    pub const UNKNOWN: &str = "unknown";

    pub fn is_unknown(&self) -> bool {
        self.kind == Cause::UNKNOWN
    }

    /// Returns true if a chain may end with this cause.
    pub fn is_root(&self) -> bool {
        self.step.is_some() || self.setting.is_some()
    }

    /// Returns true if both causes are one step. The parts of a roll share their label, and often their time.
    pub fn is_same_step(&self, other: &Cause) -> bool {
        self.text == other.text
            && self.step.as_ref().zip(other.step.as_ref()).is_some_and(|(a, b)| a.is_at(b))
    }

    /// Returns true if two causes differ only in their figures, partitions and processes.
    pub fn is_like(&self, other: &Cause) -> bool {
        (self.kind, &self.step, &self.setting) == (other.kind, &other.step, &other.setting)
    }
}

/// The step at which a chain of causes ends.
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

    /// Returns true if both have the same label and time.
    pub fn is_at(&self, other: &CausingStep) -> bool {
        self.label == other.label && (self.at_seconds - other.at_seconds).abs() < CausingStep::ROUNDING
    }
}
