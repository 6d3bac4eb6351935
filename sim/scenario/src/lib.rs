//! Scenario files: parsing, validation, and the model that a run uses.
//!
//! [`load`] reads and validates a file before anything runs. An error gives the file, line and column, what
//! was found, what was expected, and the most similar valid word. `ScenarioFile::variant` then returns the
//! scenario with a variant applied.

mod acls;
mod addresses;
mod attack;
mod build;
mod clusters;
mod end;
mod file;
pub mod format;
pub mod fragment;
mod limits;
mod mirror;
mod model;
mod names;
pub mod nearest;
mod placement;
mod poison;
pub mod program;
mod properties;
mod read;
pub mod reference;
pub mod schema;
mod security;
mod setting_changes;
mod settings;
mod step;
mod swarm;
mod syntax_hints;
mod topic_requests;
pub mod tree;
pub mod units;
mod value_templates;
mod values;
mod verbs;

pub use acls::Authorization;
pub(crate) use addresses::advertise;
pub use attack::Attack;
pub use clusters::{ClusterId, ClusterLink, Placement};
pub use end::{ExpectedViolation, ExpectedViolations, Finally};
pub use file::{LoadError, ScenarioFile, load, parse};
pub use mirror::MirrorSpec;
pub(crate) use model::same_dir;
pub use model::*;
pub use names::{LAB, RESERVED, Target};
pub use placement::MoveError;
pub use properties::{BROKER_PORT, CONTROLLER_PORT, node_config};
pub use security::{ADMIN_USER, BROKER_USER, NODE_USER, Security, UserLogin};
pub use setting_changes::SettingChanges;
pub use step::{Step, parse_step};
pub use swarm::Swarm;
pub use topic_requests::{TopicRequest, topic_requests};
pub use units::{Duration, DurationRange};
pub use value_templates::{ValueFileError, read_value_lines};
pub use verbs::*;

pub use crate::diagnostic::Diagnostic;
pub use crate::world::{After, CorruptionTarget, Direction, FaultKind, Unsynced};
