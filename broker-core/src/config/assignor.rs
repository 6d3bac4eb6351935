//! The values of `group.consumer.assignors`. The algorithms are in the group coordinator.

/// An assignor named in `group.consumer.assignors`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// `uniform`: an equal number of partitions for every member.
    Uniform,
    /// `range`: ranges of each topic's partitions.
    Range,
}

impl Assignor {
    pub fn from_name(name: &str) -> Option<Assignor> {
        match name.trim() {
            "uniform" => Some(Assignor::Uniform),
            "range" => Some(Assignor::Range),
            _ => None,
        }
    }

    /// Parses an entry of the broker setting: an assignor name or Kafka's class name.
    pub fn from_config(name: &str) -> Option<Assignor> {
        match name.trim().rsplit('.').next()? {
            "UniformAssignor" => Some(Assignor::Uniform),
            "RangeAssignor" => Some(Assignor::Range),
            name => Assignor::from_name(name),
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Assignor::Uniform => "uniform",
            Assignor::Range => "range",
        }
    }
}
