//! The simulated world: hosts, processes, links, disks and clocks in virtual time.
//!
//! - One `EventQueue` holds all future events. [`World::step`] pops the next one and passes it to the
//!   process that it concerns. A run is a pure function of the initial setup, the seed and the verbs, which
//!   its [digest] verifies.
//! - The world is a value: a clone can run independently, and produces the digest that the original would.
//!   The exception is a world in which a user's [program] is running: cloning it panics.
//! - [`run`] drives a world on its own thread, in one of two [`runtime`]s. With madsim, each process is a
//!   madsim node, and kill, start and pause go through madsim. Without it, they are applied to the world
//!   directly.
//! - Work takes time. A process is busy for as long as its input costs; only then are its outputs sent and
//!   its next input taken.
//!
//! The world knows nothing of scenario files or checkers. Start reading at [`World::step`], in `engine/step.rs`. The
//! modules `time` to `net` below are its parts, each usable alone.

// Each module imports only those of earlier groups.
mod chunks;
mod id;
pub mod report;
pub mod time;
mod witness;

pub mod clock;
pub mod digest;
mod queue;
pub mod rng;

pub mod disk;
pub mod intercept;
pub mod link;

pub mod event;
pub mod net;

mod engine;

pub use digest::DigestTrail;
pub use disk::{After, CorruptionTarget, DiskFault, DiskImage, DiskSpec, FaultKind, SimDisk, Unsynced};
pub use engine::capture::{CapturedFrame, FrameCapture};
pub use engine::inspection::{InputFilter, Inspector};
pub use engine::node_view::{LogView, NodeView, QuorumMember};
pub use engine::observed::{ClusterObserver, Observation, ObservedNodes};
pub use engine::process::{
    Boot, ClientBoot, ClientFactory, ClientStartError, Machine, MachineFactory, NODE_START_TIME, NodeSetup,
    ProcSpec, ProcState, ProcessFactory, WorkCost,
};
pub use engine::program::{ProgramCode, ProgramError, ProgramSpec};
pub use engine::refusals::RefusalStreak;
pub use engine::runtime::{Crash, Runtime, Simulation, run, run_in};
pub use engine::sent_requests::SentRequests;
pub use engine::step::{Step, WorldError};
pub use engine::traffic::Traffic;
pub use engine::verbs::{Direction, VerbError};
pub use engine::waits::DiskWait;
pub use engine::{Counts, MAX_STEPS_PER_INSTANT, World, WorldSpec, program, runtime};
pub use event::{ProcEvent, ProgramEvent, SimEvent, SimEventKind};
pub use id::ProcId;
pub use link::{LinkSpec, Sites};
pub use net::{BandwidthWait, ForgottenConnection};
pub use time::{Between, SimTime};
pub use witness::FaultId;
