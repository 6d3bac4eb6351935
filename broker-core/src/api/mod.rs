//! The APIs enabled on each listener, request header parsing, and the handlers that belong to no other
//! component: ApiVersions, Metadata, DescribeTopicPartitions, DescribeCluster, DescribeConfigs,
//! ListConfigResources, DescribeClientQuotas, and the security APIs.
//!
//! These handlers read only the metadata image. Requests that change the cluster go to the active controller
//! through [`forward`]; the node routes all others to the component that owns them. Follows `KafkaApis`,
//! `ControllerApis` and `KRaftMetadataCache`.

pub mod acls;
pub mod cluster;
pub mod configs;
pub mod envelope;
pub mod error;
pub mod error_response;
pub mod forward;
pub mod incoming;
pub mod metadata;
pub mod quotas;
pub mod security;
pub mod topic_partitions;
pub mod versions;

use crate::config::NodeConfig;
use crate::metadata::MetadataImage;

/// `AuthorizedOperations` of a topic when everything is allowed: read, write, create, delete, alter,
/// describe, describe configs and alter configs.
const TOPIC_OPERATIONS: i32 = 3576;
/// `AuthorizedOperations` of the cluster: create, alter, describe, cluster action, describe configs, alter
/// configs and idempotent write.
const CLUSTER_OPERATIONS: i32 = 8096;
/// Authorized operations were not requested or are unknown.
pub(crate) const NO_OPERATIONS: i32 = i32::MIN;

/// Read-only state available to the handlers of this module.
#[derive(Clone, Copy)]
pub struct View<'a> {
    /// Committed metadata.
    pub image: &'a MetadataImage,
    pub config: &'a NodeConfig,
    /// Name of the listener that received the request. Responses contain the endpoints of this name.
    pub listener: &'a str,
    pub cluster_id: &'a str,
    /// Finalized `kraft.version`, which is stored in the quorum's control records.
    pub kraft_version: i16,
}

impl<'a> View<'a> {
    /// Returns an unfenced broker selected by `random`, or -1. KRaft reports an arbitrary broker as the
    /// controller, because any broker forwards controller requests.
    fn random_alive_broker(&self, random: u32) -> i32 {
        let alive = || self.image.brokers.values().filter(|b| !b.fenced);
        match alive().count() {
            0 => -1,
            count => alive().nth(random as usize % count).map_or(-1, |b| b.id),
        }
    }
}

/// Returns true for Kafka's internal topics (`Topic.isInternal`).
pub(crate) fn is_internal(topic: &str) -> bool {
    matches!(topic, "__consumer_offsets" | "__transaction_state" | "__share_group_state")
}

/// Returns true if `name` is a legal topic name (`Topic.validate`).
pub(crate) fn is_valid_topic(name: &str) -> bool {
    let legal = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-');
    !matches!(name, "" | "." | "..") && name.len() <= 249 && name.bytes().all(legal)
}

#[cfg(test)]
mod tests;
