//! The error type of [`TestCluster`](super::TestCluster).

use std::fmt;

use live::session::check::CheckError;
use live::session::{StepError, StepErrorKind};

/// The reason why a [`TestCluster`](crate::TestCluster) did not start, or did not carry out a request.
#[derive(Clone)]
pub struct ClusterError {
    kind: ClusterErrorKind,
    message: String,
    pointer: Option<String>,
}

/// The category of a [`ClusterError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ClusterErrorKind {
    /// The cluster did not start, for example because a setting is wrong.
    Start,
    /// A step, a topic or the options of a check are invalid. Nothing was done.
    Invalid,
    /// Real nodes cannot do a step. Nothing was done.
    Unsupported,
    /// An `expect` step did not hold in time.
    Expectation,
    /// A step or a topic's creation failed.
    Failed,
    /// A check has no verdict, because the clients' requests exceeded the history limit.
    NotRecorded,
}

impl ClusterError {
    // These are not `From` implementations, which would make internal types part of the API.
    pub(super) fn from_start(error: impl fmt::Display) -> ClusterError {
        ClusterError { kind: ClusterErrorKind::Start, message: error.to_string(), pointer: None }
    }

    pub(super) fn from_step(error: StepError) -> ClusterError {
        let kind = match error.kind {
            StepErrorKind::Malformed => ClusterErrorKind::Invalid,
            StepErrorKind::Unsupported => ClusterErrorKind::Unsupported,
            StepErrorKind::Expectation => ClusterErrorKind::Expectation,
            StepErrorKind::Failed | StepErrorKind::ShuttingDown => ClusterErrorKind::Failed,
        };
        ClusterError::with_help(kind, error.message, error.pointer, error.help)
    }

    pub(super) fn from_check(error: CheckError) -> ClusterError {
        let kind = match error {
            CheckError::Malformed { message, pointer, help, .. } => {
                return ClusterError::with_help(ClusterErrorKind::Invalid, message, pointer, help);
            }
            CheckError::NotRecorded | CheckError::HistoryLimit { .. } => ClusterErrorKind::NotRecorded,
            _ => ClusterErrorKind::Failed,
        };
        ClusterError { kind, message: error.to_string(), pointer: None }
    }

    pub(super) fn no_page() -> ClusterError {
        let (message, help) =
            ("the library does not write pages", "use `highwater up` and `highwater ctl check --html`");
        ClusterError::with_help(
            ClusterErrorKind::Invalid,
            message.into(),
            Some("/html".into()),
            Some(help.into()),
        )
    }

    fn with_help(
        kind: ClusterErrorKind,
        mut message: String,
        pointer: Option<String>,
        help: Option<String>,
    ) -> ClusterError {
        message.extend(pointer.iter().filter(|at| !at.is_empty()).map(|at| format!("\n  --> at {at}")));
        message.extend(help.map(|help| format!("\n  = help: {help}")));
        ClusterError { kind, message, pointer }
    }

    /// Returns the category of this error.
    pub fn kind(&self) -> ClusterErrorKind {
        self.kind
    }

    /// Returns the JSON pointer to the part of the request that the error refers to.
    pub fn pointer(&self) -> Option<&str> {
        self.pointer.as_deref()
    }
}

impl fmt::Display for ClusterError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

// `unwrap` and `?` in a test print `Debug`, which would escape the line breaks of the message.
impl fmt::Debug for ClusterError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}\n{}", self.kind, self.message)
    }
}

impl std::error::Error for ClusterError {}
