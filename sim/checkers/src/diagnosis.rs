//! Names what the explanation of a program's finding has established, so that nothing needs to read its sentences.

use wire::ApiKey;

/// One fact about a finding. Unlike a mistake, it need not be the cause, and a finding can have several.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProgramDiagnosis {
    /// One of the last requests of a stalled instance.
    LastRequest(ApiKey),
    /// That request has failed with a retriable error, and was never repeated.
    NotRetried(ApiKey),
    /// No instance has the partition of the input in its last assignment.
    UnassignedPartition,
    /// The consumer repeats OffsetForLeaderEpoch, and does not fetch.
    PositionCheckLoop,
    /// The last requests point neither to the program nor to its library.
    InconclusiveRequests,
    /// Nothing shows any work on a lost input.
    NeverProcessed,
    /// An input was fetched again after its commit, and the cluster has not lost that commit.
    RefetchedAfterCommit,
    /// The field of a result that has a wrong value.
    WrongField(String),
    /// The exit code of a crash.
    ExitCode(i32),
}

impl ProgramDiagnosis {
    /// Teams keep these names in their files, so they must stay.
    pub fn name(&self) -> &'static str {
        match self {
            Self::LastRequest(_) => "last-request",
            Self::NotRetried(_) => "not-retried",
            Self::UnassignedPartition => "unassigned-partition",
            Self::PositionCheckLoop => "position-check-loop",
            Self::InconclusiveRequests => "inconclusive-requests",
            Self::NeverProcessed => "never-processed",
            Self::RefetchedAfterCommit => "refetched-after-commit",
            Self::WrongField(_) => "wrong-field",
            Self::ExitCode(_) => "exit-code",
        }
    }

    /// Returns what follows the name and a colon, as in `not-retried:EndTxn`.
    pub fn argument(&self) -> Option<String> {
        match self {
            Self::LastRequest(api) | Self::NotRetried(api) => Some(api.to_string()),
            Self::WrongField(field) => Some(field.clone()),
            Self::ExitCode(code) => Some(code.to_string()),
            _ => None,
        }
    }
}
