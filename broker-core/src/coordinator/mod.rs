//! A broker's group coordinator and transaction coordinator.
//!
//! The coordinators store their state in `__consumer_offsets` and `__transaction_state`, and serve the groups
//! and transactional ids whose partition this broker leads. [`runtime`] holds the shared machinery; [`find`]
//! locates coordinators for clients and triggers creation of the topics.

pub mod find;
pub mod group;
pub mod runtime;
pub mod transaction;

pub use group::GroupCoordinator;
pub use runtime::{BrokerParts, Runtime, Shard, ShardCx};
pub use transaction::TransactionCoordinator;

pub use crate::metadata::{GROUP_TOPIC, TRANSACTION_TOPIC, partition_for};
