//! What happened in a run: its history, the film, and the outages.
//!
//! The runner's observer passes events to all three. They only read the world, so a run has the same digest with and
//! without them. Start reading at [`run`] for faults and leaders, at [`film`] for the recording,
//! at [`outage`] for the delayed clients, and at [`wait`] for the conditions behind a delay.

mod cluster;
pub mod film;
pub mod messages;
pub mod operations;
pub mod outage;
pub mod run;
pub mod wait;

pub use cluster::ClusterState;
pub use run::RunHistory;
