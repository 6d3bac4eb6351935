//! Kafka's producer, consumer, admin client and command-line tools as state machines.
//!
//! The clients use no clock, socket or thread: a driver passes them timestamped inputs and executes their
//! outputs (see [`io`]). They send the frames that a Java client would send, in the same order and with the
//! timeouts, backoffs and defaults of Kafka 4.3.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.
#![no_std]
extern crate alloc;

pub mod admin;
pub mod backoff;
pub mod command;
pub mod config;
pub mod consumer;
pub mod error;
pub mod event;
pub mod io;
pub mod metadata;
pub mod mirror;
pub mod mutant;
pub mod net;
pub mod producer;
#[cfg(test)]
mod testing;
pub mod workload;

pub use event::{
    ClientEvent, FailureOutcome, MessageId, Polled, PolledRecord, ResetReason, SubmittedMessage,
    TopicPartition, WholeRecord,
};
pub use io::{Input, Output, Outputs, Process};
pub use net::NO_BOOTSTRAP;

/// A client's only source of randomness. The driver supplies one per process and incarnation.
pub type Rng = rand_chacha::ChaCha8Rng;
