//! Client and replication quotas.
//!
//! [`rate`] implements Kafka's sampled rates and the computation of throttle times. [`limits`] resolves which
//! quota applies to a client. [`clients`] measures produced bytes, fetched bytes and partition mutations, as
//! `ClientQuotaManager` and `ControllerMutationQuotaManager` do.
//!
//! `request_percentage` limits a client's share of broker thread time. A node has no clock and handles each
//! input at a single instant, so only the driver could measure that. This quota is therefore stored and
//! reported but never enforced. The same holds for `connection_creation_rate`, which applies to IP addresses.

pub mod clients;
pub mod limits;
pub mod rate;
pub mod replication;
