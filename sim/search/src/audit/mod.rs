//! Finds what a cluster loses, and how long it is down, when one of its parts fails.
//!
//! [`Audit`] turns a scenario's cluster into an ordinary scenario with traffic on every topic, for each
//! [`Fault`]. [`measure()`] runs one, [`Findings`] keeps the worst [`Impact`] on each [`Subject`], and `remedy`
//! proposes changes, which are reported only with the result of running them. [`show`] formats all that.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

mod faults;
mod findings;
mod measure;
mod plan;
mod remedy;
pub mod show;
mod traffic;

pub use faults::Fault;
pub use findings::{Effect, Finding, Findings, Impact, Subject, TriedRemedy};
pub use measure::{Measurement, measure};
pub use plan::{Audit, AuditError};
