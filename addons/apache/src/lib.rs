//! Runs Apache Kafka's nodes in the simulator, and compares them with Highwater's.
//!
//! The world runs each node as a program (`sim/world/src/engine/program/node.rs`). This crate supplies what it needs:
//!
//! - [`installation`] finds Java and Kafka, also for real nodes.
//! - [`release`] selects the jars, and prepares them once.
//! - [`nodes`] is the add-on that the runner gets. It knows what Kafka's nodes support.
//! - [`observer`] derives the nodes' events and state from their frames and files.
//! - [`compare`] runs a scenario on Highwater's core and on releases of Kafka, and finds what differs.
//!
//! A plugin's files in `/highwater-dir` survive a restart, but nodes do not share that directory. So Kafka's
//! `LocalTieredStorage`, from `org.apache.kafka:kafka-storage:VERSION:jar:test`, works only with one broker.
//!
//! In an upgrade, all releases use the same JDK and get the jars of `--kafka-jar`. A node keeps its release until a
//! step names another, also when it crashes. `wipe` formats a disk with the release that its node ran last, and a node
//! that joins later is formatted by the first release.

pub mod installation;
pub mod nodes;
pub mod observer;
pub mod release;

pub mod compare;
