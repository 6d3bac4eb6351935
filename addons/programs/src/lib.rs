//! Runs users' programs and their databases in a scenario, and checks their delivery guarantees.
//!
//! The simulator knows this crate only as a [`ClientAddon`](sim::runner::addons::ClientAddon). Start reading at `addon`,
//! which says what happens at each seam.
//!
//! - `servers` finds and prepares databases, and `launch` builds the process of each program.
//! - [`observer`] follows the events of a run: the frames of programs, their output and their health.
//! - `runner` acts on the run. It starts dependencies, probes liveness, and lets programs catch up at the end.
//! - [`verdict`] judges a program by its frames and its output, also outside a run.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

mod addon;
mod launch;
pub mod observer;
mod report;
mod runner;
mod servers;
pub mod verdict;

use std::path::Path;
use std::sync::Arc;

use sim::runner::Addons;
use supervisor::SupervisorCommand;
use world::program::ProgramHost;

pub use addon::ProgramsAddon;
pub use runner::census::{Activity, CensusEntry};

/// Returns the permission to run programs in `dir`. `highwater` is the executable that supervises them.
pub fn host(highwater: &Path, dir: &Path) -> ProgramHost {
    ProgramHost::new(Arc::new(SupervisorCommand::of_highwater(highwater)), dir)
}

/// Returns the add-ons that run a scenario's functions, and with a `host` also its commands.
pub fn addons(host: Option<Arc<ProgramHost>>) -> Addons {
    Addons { host, clients: Some(Arc::new(ProgramsAddon::default())), ..Addons::default() }
}
