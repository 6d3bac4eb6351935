//! The simulated cluster of a session, and read-only views of it.
//!
//! Every change is a scenario [`step`], so a session can be saved and replayed. Nothing here depends on the shell language.

pub mod advertised;
pub mod alias;
mod client_log;
pub mod containers;
pub mod expectations;
pub mod lab;
pub mod names;
mod network;
mod nodes;
pub mod project;
pub mod rate;
pub mod replay;
mod save;
pub mod settings;
pub mod status;
pub mod step;
