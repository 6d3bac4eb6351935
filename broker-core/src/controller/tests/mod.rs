//! Tests that drive a whole controller through its requests, with explicit commits.

mod alter_partition;
mod brokers;
mod configs;
mod golden;
mod harness;
mod leadership;
mod quotas;
mod random;
mod topics;
