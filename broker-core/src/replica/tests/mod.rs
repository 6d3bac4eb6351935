//! Tests of the data plane: table-driven ISR rules, the session cache in isolation, and replica managers in a
//! small cluster.

mod clients;
mod cluster;
mod failover;
mod fast_path;
mod rules;
mod sessions;
mod storage;
mod throttle;
