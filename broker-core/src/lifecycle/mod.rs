//! Cluster membership of brokers and controllers: registration, heartbeats, unfencing and controlled
//! shutdown.
//!
//! [`BrokerLifecycle`] follows `BrokerLifecycleManager`, [`ControllerRegistrar`] follows `ControllerRegistrationManager`
//! (KIP-631, KIP-919). Both talk to the active controller over a channel of their own, also when the controller is
//! in the same node.

mod broker;
mod controller;

pub use broker::{BrokerLifecycle, BrokerState, Identity, Progress};
pub use controller::ControllerRegistrar;
