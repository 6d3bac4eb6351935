//! The state of a real cluster at one moment, on which conditions are evaluated.

use broker_core::event::PartitionState;
pub(crate) use sim::runner::steps::evaluate::GroupSnapshot;
use sim::runner::steps::evaluate::{GroupUnavailable, QuorumView};
use wire::TopicPartition;
use wire::sorted::{SortedMap, SortedSet};

/// Whatever was not asked for, or not returned in time, is absent.
#[derive(Clone, Debug, Default)]
pub(crate) struct Snapshot {
    pub partitions: Option<SortedMap<(String, i32), PartitionState>>,
    pub unfenced_brokers: Option<SortedSet<i32>>,
    /// Of the partitions that have a running leader.
    pub offsets: SortedMap<TopicPartition, Offsets>,
    pub groups: SortedMap<String, Result<GroupSnapshot, GroupUnavailable>>,
    pub quorum: Option<QuorumView>,
    pub active_controller: Option<i32>,
    /// The offset of the last metadata record that a polled broker has applied.
    pub metadata_offset: Option<i64>,
    /// True if the snapshot is empty because the running brokers have yet to catch up with the quorum.
    pub awaits_metadata: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Offsets {
    pub log_start: i64,
    pub high_watermark: i64,
    /// The high watermark on Apache Kafka's nodes, which show nothing beyond it.
    pub log_end: i64,
}

impl Snapshot {
    pub(crate) fn is_unfenced(&self, broker: i32) -> bool {
        self.unfenced_brokers.as_ref().is_some_and(|unfenced| unfenced.contains(&broker))
    }

    pub(crate) fn group(&self, name: &str) -> Option<&GroupSnapshot> {
        self.groups.get(name)?.as_ref().ok()
    }
}
