//! Finds what a cluster loses, and how long it is down, when one of its parts fails.
//!
//! [`Audit`] has a scenario's cluster. [`Sample`] chooses one of each set of equal topics, and runs an ordinary scenario
//! with traffic on those for each [`Fault`].
//!
//! [`Results`] keeps the [`Impact`] of each fault on each [`Subject`]. `weakness` names what
//! in the cluster lets a subject fail, with the changes that remove it. [`Diagnosis`] has one [`Finding`] for each
//! weakness, and reports its changes only with the result of running them. [`show`] formats all that.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

mod changes;
mod document;
mod edits;
mod faults;
mod findings;
mod json;
mod limits;
mod measure;
mod plan;
mod probes;
mod results;
mod sample;
mod settings;
pub mod show;
mod suite;
mod traffic;
mod weakness;

pub use edits::Origins;
pub use faults::Fault;
pub use findings::{Diagnosis, Finding};
pub use measure::{Measurement, Represented};
pub use plan::{Audit, AuditError, Grouping};
pub use probes::Probe;
pub use results::{Effect, Impact, Results, Run, Subject};
pub use sample::{Sample, SampleSize};
