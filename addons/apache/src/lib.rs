//! Runs Apache Kafka's nodes in the simulator, and compares them with Highwater's.
//!
//! The world runs each node as a program (`sim/world/src/engine/program/node.rs`). This crate supplies what it needs:
//!
//! - [`installation`] finds Java and Kafka, also for real nodes.
//! - [`release`] selects the jars, and prepares them once.
//! - [`nodes`] is the add-on that the runner gets. It knows what Kafka's nodes support.
//! - [`observer`] derives the nodes' events and state from their frames and files.
//! - [`compare`] runs a scenario on Highwater's core and on releases of Kafka, and finds what differs.

pub mod installation;
pub mod nodes;
pub mod observer;
pub mod release;

pub mod compare;
