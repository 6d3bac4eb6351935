//! The integration tests, in one binary so that they are linked once.

mod agreement;
mod channels;
mod comparing;
mod failovers;
mod node_health;
mod recordings;
