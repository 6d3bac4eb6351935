//! The reasons why a run ends early.

use std::fmt::{self, Display};

use scenario::Duration;
use world::WorldError;

use super::TargetError;

/// The reason why a run ended early. The variant decides the verdict; the text only goes into the report.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RunFailure {
    /// An expectation did not hold, or a step could not be executed.
    #[error("{0}")]
    Expectation(StepFailure),
    /// The cluster did not reach a required state in time.
    #[error("{0}")]
    Liveness(String),
    /// The programs have used the scenario's `cpu_limit`. The run is not finished, and says nothing about them. Where it
    /// ends depends on the machine.
    #[error("{0}")]
    CpuLimit(String),
    /// An assertion failed in a process.
    #[error("{0}")]
    Crash(String),
    /// [`Handle::stop`](super::handle::Handle::stop) was called.
    #[error("interrupted")]
    Interrupted,
}

/// The reason why a step does not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepFailure {
    /// The unmet expectation, or the reason why another kind of step failed.
    pub reason: String,
    /// The state that was found instead. Only an expectation has one.
    pub found: Option<String>,
}

impl Display for StepFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.found {
            Some(found) => write!(f, "{}; found {found}", self.reason),
            None => f.write_str(&self.reason),
        }
    }
}

impl RunFailure {
    pub fn expectation(error: impl Display) -> RunFailure {
        RunFailure::Expectation(StepFailure { reason: error.to_string(), found: None })
    }

    pub fn liveness(error: impl Display) -> RunFailure {
        RunFailure::Liveness(error.to_string())
    }

    /// Returns the failure of a cluster that was still not healthy `within` this time after all faults had ended.
    pub(super) fn not_recovered(within: Duration) -> RunFailure {
        RunFailure::Liveness(format!(
            "everything was healed, and within {within} the cluster did not come to rest"
        ))
    }

    /// Returns the failure of a step whose verb could not be applied.
    pub fn in_verb(verb: &str, error: impl Display) -> RunFailure {
        RunFailure::expectation(format!("{verb}: {error}"))
    }
}

impl From<WorldError> for RunFailure {
    fn from(error: WorldError) -> RunFailure {
        match error {
            WorldError::Livelock { .. } => RunFailure::Liveness(error.to_string()),
            WorldError::Assertion { .. } => RunFailure::Crash(error.to_string()),
            WorldError::Program { error: ref cause, .. } if cause.is_cpu_limit() => {
                RunFailure::CpuLimit(error.to_string())
            }
            WorldError::Program { .. } => RunFailure::expectation(error),
        }
    }
}

impl From<TargetError> for RunFailure {
    fn from(error: TargetError) -> RunFailure {
        RunFailure::expectation(error)
    }
}
