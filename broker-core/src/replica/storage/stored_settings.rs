//! The settings of topics with which logs are recovered.
//!
//! Kafka loads its logs after it has caught up with the metadata (`LogManager.loadLog`). Here loading begins at once, so
//! the settings come from the node's own copy of the metadata log: those that were in force when the logs were written.

use alloc::collections::BTreeSet;
use alloc::string::String;
use wire::records::{ConfigRecord, MetadataRecord, RemoveTopicRecord, TopicRecord};
use wire::{Codecs, Uuid};

use crate::config::{Dynamic, NodeConfig};
use crate::disk::Disk;
use crate::log::{LogConfig, PartitionDir};
use crate::metadata::{ImageDelta, MetadataImage, ResourceType};
use crate::raft::Raft;

/// Topics and dynamic configurations, as the local metadata log has them.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoredSettings {
    /// Without brokers and partitions.
    image: MetadataImage,
    /// Topics whose `cleanup.policy` had `compact` at some time.
    compacted: BTreeSet<Uuid>,
    /// Whether a dynamic `log.cleanup.policy` had `compact` at some time.
    compacted_by_default: bool,
}

impl StoredSettings {
    /// Reads the metadata log that `raft` has just opened.
    pub(crate) fn read(
        raft: &Raft,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
    ) -> Result<StoredSettings, String> {
        let keys = [
            MetadataRecord::Topic(TopicRecord::default()).key(),
            MetadataRecord::RemoveTopic(RemoveTopicRecord::default()).key(),
            MetadataRecord::Config(ConfigRecord::default()).key(),
        ];
        let mut settings = StoredSettings::default();
        let (mut delta, mut applied) = (ImageDelta::default(), Ok(()));
        raft.read_stored(disk, codecs, &keys, &mut |record| {
            if applied.is_ok() {
                applied = settings.image.apply(&record, 0, &mut delta);
            }
            if let MetadataRecord::Config(config) = &record {
                settings.note_compaction(config);
            }
        })?;
        applied.map(|()| settings).map_err(|error| alloc::format!("{error}"))
    }

    fn note_compaction(&mut self, config: &ConfigRecord) {
        if !config.value.as_ref().is_some_and(|value| value.contains("compact")) {
            return;
        }
        match (ResourceType::from_id(config.resource_type), &*config.name) {
            (Some(ResourceType::Topic), "cleanup.policy") => {
                self.compacted.extend(self.image.topics.id_of(&config.resource_name));
            }
            (Some(ResourceType::Broker), "log.cleanup.policy") => self.compacted_by_default = true,
            _ => {}
        }
    }

    /// The settings of a topic's logs; the broker's if the topic is unknown.
    pub(super) fn log_config(&self, config: &NodeConfig, topic: &str) -> LogConfig {
        config.log_config(Dynamic::of_topic(&self.image.configs, config.node_id, topic))
    }

    /// The broker's own settings for logs.
    pub(super) fn default_log_config(&self, config: &NodeConfig) -> LogConfig {
        config.log_config(Dynamic::of_broker(&self.image.configs, config.node_id))
    }

    /// Whether a log may have been compacted, whatever its topic's `cleanup.policy` is now. That is so for every log of
    /// an unknown topic.
    pub(super) fn may_be_compacted(&self, log: &PartitionDir) -> bool {
        let known = self.image.topics.id_of(&log.topic).filter(|id| log.topic_id == Some(*id));
        self.compacted_by_default || known.is_none_or(|id| self.compacted.contains(&id))
    }
}
