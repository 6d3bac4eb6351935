//! Searches many runs of a scenario: sweeps, shrinking, exploration, remedies, audits and the matrix.
//!
//! Each module changes a scenario or its seed, calls [`sim::runner::run`], and compares the outcomes. Runs are
//! independent, so [`sweep::pool`] spreads them over threads without changing a result. Start reading at [`sweep`].

// Each module imports only those of earlier groups.
pub mod accepted_file;
mod step_effects;
pub mod what_if;

mod budget;
mod trial;

mod remedy;

pub mod explain;
mod proof;
pub mod sweep;

pub mod comparison;
#[cfg(feature = "mutants")]
pub mod hunt;
pub mod matrix;
pub mod shrink;

pub mod plans;

pub mod explore;
mod outage_trials;
pub mod survival;

mod investigate;
pub mod stacks;

pub use investigate::{Effort, investigate};
pub use proof::names::{ExperimentRequest, OtherLatencies, UnknownStep};
