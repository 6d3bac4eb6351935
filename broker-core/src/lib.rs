//! One Kafka node as a state machine: log, replication, KRaft quorum, controller.
//!
//! The core performs no I/O: it is `no_std` and has no clock, threads, sockets, files or entropy source. A
//! driver passes it timestamped inputs and executes its outputs in order (see [`io`]). Files are accessed
//! through [`disk::Disk`]. The same code runs in the simulator and behind real sockets.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.
#![no_std]
extern crate alloc;

// The modules are in layers: each imports only those above it.
pub mod disk;
pub mod error;
mod hash;
pub mod mutant;
mod principal;

// The contract with the driver.
pub mod denial;

pub mod event;

pub mod io;

// State and its storage.
pub mod log;
pub mod metadata;

pub mod config;

mod access;
pub mod quota;

// Connections, and the context that handlers run in.
pub mod net;

pub mod ctx;

// The components.
pub mod lifecycle;
pub mod raft;

pub mod api;
pub mod producer_ids;

pub mod authorizer;
pub mod controller;

pub mod replica;

pub mod coordinator;

pub mod node;

pub use principal::{Principal, Requester};

/// Seeded RNG of one incarnation of a node.
pub type Rng = rand_chacha::ChaCha8Rng;

/// Test helpers for this crate and others. Not used by a node.
pub mod testing {
    pub use crate::disk::mem::{Fault, MemDisk, Op, Unsynced};
}
