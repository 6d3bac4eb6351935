//! One Kafka node as a state machine: log, replication, KRaft quorum, controller.
//!
//! The core performs no I/O: it is `no_std` and has no clock, threads, sockets, files or entropy source. A
//! driver passes it timestamped inputs and executes its outputs in order (see [`io`]). Files are accessed
//! through [`disk::Disk`]. The same code runs in the simulator and behind real sockets.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.
#![no_std]
extern crate alloc;

pub mod api;
pub mod authorizer;
pub mod config;
pub mod controller;
pub mod coordinator;
pub mod ctx;
pub mod disk;
pub mod event;
mod hash;
pub mod io;
pub mod lifecycle;
pub mod log;
pub mod metadata;
pub mod mutant;
pub mod net;
pub mod node;
mod principal;
pub mod producer_ids;
pub mod quota;
pub mod raft;
pub mod replica;

pub use principal::Principal;

/// Test helpers for this crate and others. Not used by a node.
pub mod testing {
    pub use crate::disk::mem::{Fault, MemDisk, Op, Unsynced};
}
