//! The verdict on a user's program, apart from its violations.

/// The activity of a program in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProgramReport {
    /// The number of times that an instance was started.
    pub starts: u64,
    /// `None` if the program has no guarantee to check.
    pub delivery: Option<DeliveryReport>,
    pub warnings: Vec<ProgramWarning>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryReport {
    /// The guarantee's name in a scenario.
    pub guarantee: &'static str,
    /// The messages in the input topic, or those that a producer considers sent.
    pub inputs: u64,
    /// The inputs that have a result.
    pub processed: u64,
    /// The results beyond the first for each input.
    pub duplicates: u64,
}

impl DeliveryReport {
    /// Returns the number of inputs without a result.
    pub fn missing(&self) -> u64 {
        self.inputs.saturating_sub(self.processed)
    }
}

/// A risky habit of a program. It does not fail the run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProgramWarning {
    /// Identifies the habit, such as `weak-acks`. Scripts may compare it.
    pub name: &'static str,
    pub text: String,
}
