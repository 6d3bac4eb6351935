//! Writes the scenario of one run.

mod dependency_faults;
pub mod document;
pub mod episode;
mod http_faults;
mod named_faults;
pub mod share;
pub mod writer;
