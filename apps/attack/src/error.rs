//! The reasons why an answer has no result.

use scenario::LoadError;
use search::plans::SearchError;
use sim::runner::RunError;

#[derive(Clone, Debug, thiserror::Error)]
pub enum AttackError {
    /// The answer does not fit its task. The text says what to change.
    #[error("{0}")]
    Invalid(String),
    #[error("the attack was stopped")]
    Stopped,
    /// Highwater cannot say whether the answer is right.
    #[error("the attack has no result: {0}")]
    Undecided(String),
}

impl From<SearchError> for AttackError {
    fn from(error: SearchError) -> AttackError {
        match error {
            SearchError::Stopped => AttackError::Stopped,
            other => AttackError::Undecided(other.to_string().trim_start_matches("error: ").to_owned()),
        }
    }
}

impl From<RunError> for AttackError {
    fn from(error: RunError) -> AttackError {
        AttackError::Undecided(error.to_string())
    }
}

impl From<LoadError> for AttackError {
    fn from(error: LoadError) -> AttackError {
        AttackError::Invalid(match error {
            // The line and column are left out, because they refer to a generated file.
            LoadError::Invalid { diagnostic, .. } => match diagnostic.help {
                Some(help) => format!("{}; {help}", diagnostic.text),
                None => diagnostic.text,
            },
            other => other.to_string(),
        })
    }
}
