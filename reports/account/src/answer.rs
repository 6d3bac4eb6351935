//! The point of a run in a few sentences, as its page opens.

/// The most informative moment of a run.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Answer {
    pub at_seconds: f64,
    /// What the sentences are about: `purchases-0`, `group billing` or `controllers`.
    pub subject: String,
    pub headline: String,
    pub detail: String,
    /// Sentences on what was lost, duplicated, refused or missed in the whole run.
    pub outcome: Vec<String>,
}
