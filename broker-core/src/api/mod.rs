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
pub mod forward;
pub mod incoming;
pub mod metadata;
pub mod quotas;
pub mod security;
pub mod topic_partitions;
pub mod versions;

use wire::messages::AnyRequest;
use wire::{Reader, Rope};

use crate::config::NodeConfig;
use crate::ctx::Ctx;
use crate::error::ApiError;
use crate::error::response::error_response;
use crate::metadata::MetadataImage;
use crate::net::RequestToken;

/// `AuthorizedOperations` of a topic when everything is allowed: read, write, create, delete, alter,
/// describe, describe configs and alter configs.
const TOPIC_OPERATIONS: i32 = 3576;
/// `AuthorizedOperations` of the cluster: create, alter, describe, cluster action, describe configs, alter
/// configs and idempotent write.
const CLUSTER_OPERATIONS: i32 = 8096;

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

/// Sends the error response for a request. `body` excludes the header and must have been decoded successfully
/// before.
pub fn fail(ctx: &mut Ctx<'_>, token: RequestToken, body: &Rope, error: &ApiError) {
    let request = AnyRequest::decode(token.key, token.version, &mut Reader::new(body));
    let request = request.expect("the request was decoded successfully before");
    match error_response(&request, token.version, error) {
        Some(response) => ctx.net.respond_any(ctx.out, token, &response),
        None => {
            ctx.net.close(ctx.out, token.conn, alloc::format!("{} failed: {}", token.key, error.code.name()))
        }
    }
}

#[cfg(test)]
mod tests;
