//! Checkers: invariants of replicas and controllers that are checked after every step, and checks of the
//! clients' history at the end.
//!
//! A checker reports a [`Violation`]. It counts as a broken guarantee unless there is [`evidence`] that
//! exempts its record. [`suite::Checkers`] owns the checkers and the evidence.

pub mod authorization;
pub mod evidence;
pub mod exactly_once;
mod exemption_kind;
pub mod groups;
pub mod history;
pub mod incarnations;
pub mod jepsen;
pub mod mirror;
pub mod positions;
pub mod program;
pub mod quorum;
pub mod replicas;
pub mod storage;
pub mod suite;
pub mod transactions;
mod violation;

pub use crate::checker_names::Checker;
pub use exemption_kind::ExemptionKind;
pub use violation::{Cause, Detail, Observation, Subject, Violation};
