//! Renders the account of a run for terminals, scripts and CI systems.
//!
//! This crate only reads a [`RunReport`](account::RunReport). [`json::document`] builds the output of
//! `highwater run --json` and [`terminal::render`] the human-readable report. [`junit`], [`github`] and [`sarif`]
//! serialize the [`Check`](account::Check)s of a command.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

pub mod chart;
mod ci;
pub mod condense;
pub mod fold;
pub mod github;
pub mod json;
pub mod junit;
pub mod sarif;
pub mod terminal;
pub mod tool_tables;
