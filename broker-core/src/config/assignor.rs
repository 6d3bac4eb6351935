//! The values of `group.consumer.assignors`. The algorithms are in the group coordinator.

/// An assignor by its name in `group.consumer.assignors`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// `uniform`: as many partitions for everybody.
    Uniform,
    /// `range`: ranges of each topic's partitions.
    Range,
}

impl Assignor {
    /// The assignor of this name.
    pub fn named(name: &str) -> Option<Assignor> {
        match name.trim() {
            "uniform" => Some(Assignor::Uniform),
            "range" => Some(Assignor::Range),
            _ => None,
        }
    }

    /// The assignor that a broker's setting means: by its name, or by that of Kafka's class.
    pub fn configured(name: &str) -> Option<Assignor> {
        match name.trim().rsplit('.').next()? {
            "UniformAssignor" => Some(Assignor::Uniform),
            "RangeAssignor" => Some(Assignor::Range),
            name => Assignor::named(name),
        }
    }

    /// Its name.
    pub fn name(self) -> &'static str {
        match self {
            Assignor::Uniform => "uniform",
            Assignor::Range => "range",
        }
    }
}
