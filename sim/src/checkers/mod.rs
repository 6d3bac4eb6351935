//! Checkers: invariants of replicas and controllers that are checked after every step, and checks of the
//! clients' history at the end.
//!
//! A checker reports a [`Violation`]. It counts as a broken guarantee unless there is [`evidence`] that
//! exempts its record. [`suite::Checkers`] owns the checkers and the evidence.

mod breach;
pub mod evidence;
pub mod exactly_once;
mod excuse;
pub mod groups;
pub mod history;
pub mod incarnations;
pub mod jepsen;
pub mod judge;
pub mod positions;
pub mod quorum;
pub mod replicas;
pub mod storage;
pub mod transactions;

pub use crate::checker_names::Checker;
pub use breach::{Breach, Cause, Detail, Seen, Subject};
pub use excuse::Excuse;
