//! The reasons why a scenario cannot be searched.

use std::sync::Arc;

use account::plain::thousands;
use scenario::Duration;
use sim::runner::RunError;

#[derive(Clone, Debug, thiserror::Error)]
pub enum SearchError {
    #[error(
        "error: plans have faults for one cluster, and this scenario has several\n  = help: sweep it with a chaos step, and without --max-faults"
    )]
    SeveralClusters,
    #[error(
        "error: no message is written {when}, so no plan could lose one\n  = help: add a producer that runs from the \
         start, has no \"count\", and gets a message acknowledged at least every {interval}"
    )]
    NoTraffic { when: &'static str, interval: Duration },
    #[error(
        "error: this scenario has no target for these kinds of faults: {0}\n  = help: choose others with --faults"
    )]
    NoTarget(String),
    /// The text is a rendered diagnostic.
    #[error(
        "{0}\n  = note: this is the scenario without the steps that plans replace\n  = help: remove what depends on \
         those steps, or put a chaos step where the plans should go"
    )]
    Invalid(String),
    #[error(
        "error: a plan cannot have the step {step}: {reason}\n  = help: leave its kind out of --faults or --moments"
    )]
    Step { step: String, reason: String },
    #[error(
        "error: {name}: the cluster is too large to search: a run needs at least {} {unit} even without the equal ones, and the limit is {}\n  \
         = help: search a part of the topics at a time, or give more of them equal settings in a copy\n  \
         = help: `highwater import` writes your files as a scenario, in which you can edit \"topics\"",
        thousands(*.count), thousands(*.limit)
    )]
    TooLarge { name: String, count: u64, unit: &'static str, limit: u64 },
    /// The caller's `should_stop` has ended the work.
    #[error("error: the search was stopped")]
    Stopped,
    #[error("error: {0}")]
    Run(Arc<RunError>),
}

impl From<RunError> for SearchError {
    fn from(error: RunError) -> SearchError {
        SearchError::Run(Arc::new(error))
    }
}
