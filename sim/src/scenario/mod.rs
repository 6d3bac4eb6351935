//! Scenario files: parsing, validation, and the model that a run uses.
//!
//! [`load`] reads and validates a file before anything runs. An error gives the file, line and column, what
//! was found, what was expected, and the most similar valid word. `ScenarioFile::variant` then returns the
//! scenario with a variant applied.

mod attack;
mod build;
mod cast;
mod end;
pub mod format;
mod limits;
mod misread;
mod names;
pub mod nearest;
mod properties;
mod read;
pub mod reference;
mod settings;
pub mod shape;
mod sheet;
mod step;
mod swarm;
mod topic_requests;
pub mod tree;
pub mod units;
mod values;
mod verbs;

pub use attack::Attack;
pub(crate) use cast::same_dir;
pub use cast::*;
pub use end::{Finally, WantedViolation, WantedViolations};
pub use names::{LAB, Who};
pub use properties::{BROKER_PORT, CONTROLLER_PORT, node_config};
pub use sheet::{LoadError, Sheet, load, parse};
pub use step::{Step, step_of};
pub use swarm::Swarm;
pub use topic_requests::{TopicRequest, topic_requests};
pub use units::{Duration, DurationRange};
pub use verbs::*;

pub use crate::problem::Problem;
pub use crate::world::{After, Direction, FaultKind, Rot, Unsynced};
