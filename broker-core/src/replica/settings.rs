//! Resolves the topic configuration that applies to replicas.
//!
//! Resolving takes dozens of lookups, and the partitions of a topic are processed consecutively, so the last
//! topic's settings are cached until the metadata changes.

use alloc::string::String;
use alloc::sync::Arc;

use super::ReplicaManager;
use wire::config::throttled_replicas::{FOLLOWER_REPLICAS, LEADER_REPLICAS, list_contains};

use crate::config::{Dynamic, NodeConfig};
use crate::log::LogConfig;
use crate::metadata::MetadataImage;
use crate::quota::replication::Throttled;

/// The topic settings that replicas on this broker use.
#[derive(Clone, Debug)]
pub(super) struct TopicSettings {
    topic: Arc<str>,
    pub(super) log: LogConfig,
    pub(super) min_insync_replicas: i32,
    throttled_leaders: String,
    throttled_followers: String,
}

impl TopicSettings {
    /// Returns the roles in which a broker's replica of a partition is throttled.
    pub(super) fn throttled(&self, partition: i32, broker: i32) -> Throttled {
        Throttled {
            leader: list_contains(&self.throttled_leaders, partition, broker),
            follower: list_contains(&self.throttled_followers, partition, broker),
        }
    }
}

impl ReplicaManager {
    pub(super) fn topic_settings(
        &mut self,
        config: &NodeConfig,
        image: &MetadataImage,
        topic: &Arc<str>,
    ) -> Arc<TopicSettings> {
        if let Some(last) = self.last_settings.as_ref().filter(|last| last.topic == *topic) {
            return last.clone();
        }
        let dynamic = Dynamic::for_topic(&image.configs, self.node_id, topic);
        let settings = Arc::new(TopicSettings {
            topic: topic.clone(),
            log: config.log_config(dynamic),
            min_insync_replicas: config.topic_number(dynamic, "min.insync.replicas") as i32,
            throttled_leaders: config.topic_value(dynamic, LEADER_REPLICAS).into_owned(),
            throttled_followers: config.topic_value(dynamic, FOLLOWER_REPLICAS).into_owned(),
        });
        self.last_settings = Some(settings.clone());
        settings
    }
}
