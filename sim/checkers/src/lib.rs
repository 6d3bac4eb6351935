//! The checkers that judge a run. They check invariants of replicas and controllers after every step, and the
//! clients' history at the end.
//!
//! A checker reports a [`Violation`]. It counts as a broken guarantee unless there is [`evidence`] that
//! exempts its record. [`suite::Checkers`] owns the checkers and the evidence.
//!
//! Start reading at `suite/mod.rs`, and at `suite/exemptions` for what is not guaranteed. Checkers see events and
//! `&World`, and never change a run.

// Each module imports only those of earlier groups.
pub mod authorization;
mod diagnosis;
mod exemption_kind;
pub mod handling;
pub mod history;
mod incarnations;
pub mod mistake;

pub mod evidence;
pub mod mirror;
pub mod transactions;
mod violation;

pub mod ledger;

mod exactly_once;
pub mod positions;
pub mod replicas;

pub mod groups;
pub mod quorum;

pub mod suite;

pub mod translation;

pub use diagnosis::ProgramDiagnosis;
pub use exemption_kind::ExemptionKind;
pub use scenario::Checker;
pub use violation::{Cause, Detail, Observation, Subject, Violation};
