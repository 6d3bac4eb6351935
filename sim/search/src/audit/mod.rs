//! Finds what a cluster loses, and how long it is down, when one of its parts fails.
//!
//! [`Audit`] has a scenario's cluster. [`Sample`] chooses one of each set of equal topics, and runs an ordinary scenario
//! with traffic on those for each [`Fault`].
//!
//! [`Results`] keeps the [`Impact`] of each fault on each [`Subject`]. `weakness` names what
//! in the cluster lets a subject fail, with the changes that remove it. [`Diagnosis`] has one [`Finding`] for each
//! weakness, and reports its changes only with the result of running them. [`show`] formats all that.
//!
//! `standing` sets aside the findings that a team has accepted, and those that rest on a guess of the import.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

mod accepted;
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
mod standing;
mod suite;
mod traffic;
mod verdict;
mod weakness;

pub use accepted::AcceptedEntries;
pub use edits::Origins;
pub use faults::Fault;
pub use findings::{Diagnosis, Finding};
pub use measure::{Measurement, Represented};
pub use plan::{Audit, AuditError, Grouping};
pub use probes::Probe;
pub use results::{Effect, Impact, Results, Run, Subject};
pub use sample::{Sample, SampleSize};
pub use standing::FINDING_NAMES;
