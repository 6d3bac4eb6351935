//! Proves causes by experiment: runs the same seed without some faults, and sees whether a symptom is still there.
//!
//! For each symptom, `suspects` orders the faults, `series` and `smallest` choose the sets to omit, and `symptom` judges
//! each run. [`Proof`] derives its sentences from the list of these runs. The times at which the conditions of a
//! wait began only supply the first suspects.

mod messages;
pub(crate) mod names;
mod series;
mod smallest;
mod suspects;
pub(crate) mod symptom;

pub(crate) use series::{Depth, prove};
pub(crate) use symptom::Symptom;
