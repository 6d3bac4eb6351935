//! The simulated world, scenarios, checkers, and the `highwater` binary.
//!
//! [`world`] is a seeded world in virtual time: hosts, processes, links, disks and clocks, driven by madsim, or, in
//! a build without `--cfg madsim`, by themselves.

mod checker_names;
pub mod checkers;
pub mod coverage;
pub mod edn;
pub mod explain;
pub mod explore;
pub mod film;
#[cfg(feature = "mutants")]
pub mod hunt;
pub mod mutants;
pub mod problem;
pub mod runner;
pub mod scenario;
pub mod shrink;
pub mod sweep;
pub mod text;
pub mod tools;
pub mod world;
