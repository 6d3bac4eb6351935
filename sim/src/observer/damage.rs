//! Records the events after which a partition or a transaction may not recover by itself.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_core::event::PartitionState;
use checkers::suite::Nodes;
use wire::sorted::{SortedMap, SortedSet};

/// A topic and the number of a partition.
pub type PartitionKey = (String, i32);

/// The events of a run from which the runner derives what needs an operator.
#[derive(Clone, Debug, Default)]
pub struct DamageEvents {
    /// The brokers whose disks were replaced or corrupted, each with the partitions whose ISR it has joined since.
    pub(crate) lost_disks: SortedMap<i32, BTreeSet<PartitionKey>>,
    /// By producer id.
    pub(crate) transactional_ids: SortedMap<i64, Arc<str>>,
    /// Partitions of which a new controller had an older state than one that was committed.
    pub(crate) rolled_back: SortedSet<PartitionKey>,
}

impl DamageEvents {
    /// Records that a broker's disk was replaced or corrupted.
    pub(crate) fn disk_lost(&mut self, broker: i32) {
        self.lost_disks.insert(broker, BTreeSet::new());
    }

    /// Records a committed state of a partition.
    pub(crate) fn partition_changed(
        &mut self,
        key: &PartitionKey,
        before: Option<&PartitionState>,
        after: &PartitionState,
        nodes: Nodes<'_>,
    ) {
        if before.is_some_and(|before| after.partition_epoch < before.partition_epoch) {
            self.rolled_back.insert(key.clone());
        }
        for (broker, recovered) in self.lost_disks.iter_mut() {
            let joins =
                after.isr.contains(broker) && before.is_none_or(|before| !before.isr.contains(broker));
            // Until the new process has registered, the controller may still elect the one that had the old disk.
            if joins && nodes.view(*broker).is_some_and(|node| node.is_registered()) {
                recovered.insert(key.clone());
            }
        }
    }

    /// Records which transactional id a producer id belongs to.
    pub(crate) fn transaction_changed(&mut self, producer_id: i64, transactional_id: &Arc<str>) {
        self.transactional_ids.entry(producer_id).or_insert_with(|| transactional_id.clone());
    }
}
