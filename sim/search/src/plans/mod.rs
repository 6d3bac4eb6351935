//! The search of plans: tries every way in which a few faults can strike a cluster.
//!
//! A **plan** is a path in a tree. It begins at the user's scenario (`source`) without its faults (`base`), and with
//! traffic on every topic (`probes`). Each edge waits for a moment of the run (`moments`), and then injects a fault (`aim`,
//! `targets`) or repairs an earlier one. A leaf has repaired all its faults, and ends like any run. Its steps are ordinary
//! ones, so it can be saved as a scenario. `harm` says what the plan has done to each topic and group (`subjects`).
//!
//! `tree` has the rules for the edges. `level` walks the tree depth first, once for each number of faults, so the
//! shortest plans come first. `trail` follows one plan in another tree, such as that of the whole file.
//!
//! These **shortcuts** make the search affordable. `--no-shortcuts` turns them off, and `tests/judge_of_plans` compares the
//! answers.
//!
//! - `executor` clones a run where plans branch. A saved plan still has the digest of the run that found it.
//! - `targets` takes nodes in equal roles as one, and `tree` one order of simultaneous steps.
//! - `settled` ends a wait when no timer is pending.
//! - `reduce` leaves out equal topics, and thins the traffic. From two faults on, it keeps one partition of each class.
//! - `state_key` lets one state stand for those that are equal to it.

mod aim;
mod base;
mod baseline;
mod branch;
mod error;
mod executor;
mod harm;
mod level;
mod moments;
mod options;
pub(crate) mod probes;
mod question;
mod reduce;
mod scope;
mod search;
pub(crate) mod settings;
mod settled;
mod snapshot;
mod source;
mod state_key;
mod subjects;
mod targets;
mod timing;
mod trail;
mod tree;

pub use aim::Aim;
pub(crate) use base::{list, load, remove};
pub use branch::{FaultPlan, Move};
pub use error::SearchError;
pub use harm::{Damage, Harm, Impact, PlanResult, Weight};
pub use level::{Batch, Level, ShouldStop};
pub use options::{Entrance, MomentKind, SearchOptions};
pub use probes::Probe;
pub use question::Question;
pub use search::{PlanSearch, Replayed, Scale};
pub use source::Source;
pub use subjects::Subject;
