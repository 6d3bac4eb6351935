//! Topic settings used for log recovery.
//!
//! Kafka loads its logs after it has caught up with the metadata (`LogManager.loadLog`). Here loading starts
//! immediately, so the settings come from the node's own copy of the metadata log. These are the settings
//! that were in effect when the logs were written.

use alloc::collections::BTreeSet;
use alloc::string::String;
use wire::records::{ConfigRecord, MetadataRecord, RemoveTopicRecord, TopicRecord};
use wire::{Codecs, Uuid};

use crate::config::{Dynamic, NodeConfig};
use crate::disk::Disk;
use crate::log::{LogConfig, PartitionDir};
use crate::metadata::{ImageDelta, MetadataImage, ResourceType};
use crate::raft::Raft;

/// Topics and dynamic configs from the local metadata log.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoredSettings {
    /// Contains no brokers or partitions.
    image: MetadataImage,
    /// Topics whose `cleanup.policy` has ever included `compact`.
    compacted: BTreeSet<Uuid>,
    /// True if a dynamic `log.cleanup.policy` has ever included `compact`.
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
                settings.track_compaction(config);
            }
        })?;
        applied.map(|()| settings).map_err(|error| alloc::format!("{error}"))
    }

    fn track_compaction(&mut self, config: &ConfigRecord) {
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

    /// Returns a topic's log config, or the broker's defaults if the topic is unknown.
    pub(super) fn log_config(&self, config: &NodeConfig, topic: &str) -> LogConfig {
        config.log_config(Dynamic::for_topic(&self.image.configs, config.node_id, topic))
    }

    /// Returns the broker's default log config.
    pub(super) fn default_log_config(&self, config: &NodeConfig) -> LogConfig {
        config.log_config(Dynamic::for_broker(&self.image.configs, config.node_id))
    }

    /// Returns true if a log may have been compacted, regardless of its topic's current `cleanup.policy`.
    /// Always true for an unknown topic.
    pub(super) fn may_be_compacted(&self, log: &PartitionDir) -> bool {
        let known = self.image.topics.id_of(&log.topic).filter(|id| log.topic_id == Some(*id));
        self.compacted_by_default || known.is_none_or(|id| self.compacted.contains(&id))
    }
}
