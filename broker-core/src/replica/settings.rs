//! What the configurations in force say of a topic's replicas.
//!
//! It takes dozens of look-ups, and the partitions of a topic come one after the other: so the last topic's is kept for as
//! long as the metadata stay as they are.

use alloc::string::String;
use alloc::sync::Arc;

use super::ReplicaManager;
use crate::config::quota::{FOLLOWER_REPLICAS, LEADER_REPLICAS, lists};
use crate::config::{Dynamic, NodeConfig};
use crate::log::LogConfig;
use crate::metadata::MetadataImage;
use crate::quota::replication::Throttled;

/// The settings of a topic that its replicas on this broker go by.
#[derive(Clone, Debug)]
pub(super) struct TopicSettings {
    topic: Arc<str>,
    pub(super) log: LogConfig,
    pub(super) min_insync_replicas: i32,
    throttled_leaders: String,
    throttled_followers: String,
}

impl TopicSettings {
    /// How this broker's replica of a partition is throttled.
    pub(super) fn throttled(&self, partition: i32, broker: i32) -> Throttled {
        Throttled {
            leader: lists(&self.throttled_leaders, partition, broker),
            follower: lists(&self.throttled_followers, partition, broker),
        }
    }
}

impl ReplicaManager {
    /// The settings of a topic.
    pub(super) fn topic_settings(
        &mut self,
        config: &NodeConfig,
        image: &MetadataImage,
        topic: &Arc<str>,
    ) -> Arc<TopicSettings> {
        if let Some(last) = self.last_settings.as_ref().filter(|last| last.topic == *topic) {
            return last.clone();
        }
        let dynamic = Dynamic::of_topic(&image.configs, self.node_id, topic);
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
