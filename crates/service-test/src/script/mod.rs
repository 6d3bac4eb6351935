//! Writes the scenario of one run.

mod dependency_faults;
pub mod document;
