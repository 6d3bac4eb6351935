//! Scenario files: parsing, validation, and the model that a run uses.
//!
//! [`load`] reads and validates a file before anything runs. An error gives the file, line and column, what
//! was found, what was expected, and the most similar valid word. `ScenarioFile::variant` then returns the
//! scenario with a variant applied.
//!
//! Start reading at `file.rs`, which loads a file, and `format/model.rs`, which has [`Scenario`]. `syntax` parses JSON
//! with positions and checks it against a schema. [`mod@format`] has the schema, the types and the reader of every key.

// Each module imports only those of earlier groups.
mod checker_names;
pub mod events;
mod generated;
pub mod text;
pub mod units;

mod checker_claims;
pub mod secrets;

pub mod diagnostic;
pub mod mutants;

mod syntax;

mod fault_kinds;
pub mod format;

pub mod fault;
pub mod fragment;
pub mod reference;
mod topic_requests;

mod limits;
mod recovery;

mod file;

pub mod origin;

pub use account::InvariantKind;
pub use checker_names::{Checker, HISTORY_ANOMALIES};
pub use diagnostic::Diagnostic;
pub use events::event_names;
pub use file::{
    LoadError, Mistake, ScenarioFile, load, load_bytes, load_cluster_file, load_for, parse, parse_for,
    parse_generated, parse_generated_for,
};
pub use format::acls::Authorization;
pub use format::addresses::advertise;
pub use format::attack::Attack;
pub use format::builtin;
pub use format::caveats::{Caveat, ClusterFact};
pub use format::chapter;
pub use format::cluster_from::is_cluster_file;
pub use format::clusters::{ClusterId, ClusterLink, Placement};
pub use format::condition::{self, Condition, MirrorSubject, SUBJECTS, Subject};
pub use format::end::Finally;
pub use format::invariants::Invariant;
pub use format::kafka_versions::{SMALL_SEGMENTS, SMALL_SEGMENTS_SINCE, parse_kafka_version};
pub use format::mirror::MirrorSpec;
pub use format::model::*;
pub use format::named_settings::{SettingOwner, is_in_several_layers};
pub use format::names::{LAB, RESERVED, Target};
pub use format::overrides::ALLOW_NO_EFFECT;
pub use format::placement::MoveError;
pub use format::program;
pub use format::properties::{BROKER_PORT, CONTROLLER_PORT, node_config, parse_node_config};
pub use format::security::{ADMIN_USER, BROKER_USER, NODE_USER, Security, UserLogin};
pub use format::setting_changes::SettingChanges;
pub use format::step::{Step, parse_step};
pub use format::swarm::Swarm;
pub use format::value_templates::{ValueFileError, read_value_lines};
pub use format::verbs::*;
pub use format::violations::{DeclaredViolation, DeclaredViolations};
pub use format::what_if::{DrawnChaos, ScenarioSource, SetAside};
pub use generated::allow_possible_harm;
pub use recovery::MAX_ERRORS;
pub use syntax::{nearest, read, schema, tree};
pub use topic_requests::{TopicRequest, topic_requests};
pub use units::{Duration, DurationRange};

pub use world::{After, CorruptionTarget, Direction, FaultKind, Unsynced};
