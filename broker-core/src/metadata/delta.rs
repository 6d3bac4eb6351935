//! The changes that records made to an image.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use wire::Uuid;
use wire::sorted::SortedSet;

use super::configs::ConfigKey;
use super::partition_set::PartitionSet;
use super::topics::TopicImage;

/// Identifies what changed while records were applied. The new values are in the image.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ImageDelta {
    /// True if anything may have changed, because a snapshot was loaded or a transaction was aborted. The
    /// other fields are then incomplete.
    pub everything: bool,
    pub topics_created: BTreeSet<Uuid>,
    /// Deleted topics with their last state.
    pub topics_deleted: BTreeMap<Uuid, Arc<TopicImage>>,
    /// Created or changed partitions, excluding those of deleted topics.
    pub partitions: PartitionSet,
    /// Brokers that were registered, changed or unregistered.
    pub brokers: SortedSet<i32>,
    /// Controllers that were registered or unregistered.
    pub controllers: SortedSet<i32>,
    /// Resources whose settings changed.
    pub configs: BTreeSet<ConfigKey>,
    pub features: bool,
    pub client_quotas: bool,
    /// True if ACLs, SCRAM credentials or delegation tokens changed.
    pub security: bool,
    /// True if a block of producer ids was allocated.
    pub producer_ids: bool,
}

impl ImageDelta {
    pub fn is_empty(&self) -> bool {
        *self == ImageDelta::default()
    }

    /// Resets the delta for reuse.
    pub fn clear(&mut self) {
        *self = ImageDelta::default();
    }
}
