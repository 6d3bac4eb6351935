//! Finds the anomalies of Jepsen's Kafka workload in a history of operations, which is a file in EDN.
//!
//! Start reading at [`check`]. Unlike the checkers of a run, this knows only what clients saw.

// Each module imports only those of earlier groups.
mod edn;

mod anomalies;

pub use anomalies::*;
