//! Current-leader hints in error responses, which redirect clients (KIP-951).

use alloc::vec::Vec;

use super::ReplicaManager;
use super::session::TopicRef;
use crate::metadata::MetadataImage;

/// A broker's endpoint.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodeAddress<'a> {
    pub host: &'a str,
    pub port: u16,
    pub rack: Option<&'a str>,
}

/// The current leader of a partition, as known to this broker.
#[derive(Clone, Copy, Debug)]
pub(super) struct LeaderHint<'a> {
    /// -1 for none.
    pub leader: i32,
    pub leader_epoch: i32,
    pub node: Option<NodeAddress<'a>>,
}

impl<'a> LeaderHint<'a> {
    /// Inserts a hint, keeping the list sorted and unique by leader id.
    pub(super) fn add(hints: &mut Vec<LeaderHint<'a>>, hint: LeaderHint<'a>) {
        if let Err(index) = hints.binary_search_by_key(&hint.leader, |h| h.leader) {
            hints.insert(index, hint);
        }
    }
}

impl ReplicaManager {
    /// Returns the leader known to the local replica, or else the one in the metadata.
    pub(super) fn leader_hint<'i>(
        &self,
        image: &'i MetadataImage,
        topic: TopicRef<'_>,
        partition: i32,
    ) -> LeaderHint<'i> {
        let (leader, leader_epoch) = match self.table.find(topic, partition) {
            Some(ix) => {
                let p = self.table.get(ix);
                (p.leader, p.leader_epoch)
            }
            None => match super::find_topic(image, topic).and_then(|t| t.partitions.get(&partition)) {
                Some(registration) => (registration.leader, registration.leader_epoch),
                None => (-1, -1),
            },
        };
        let node = image.broker(leader).and_then(|broker| {
            let listener = broker.listeners.first()?;
            Some(NodeAddress { host: &listener.host, port: listener.port, rack: broker.rack.as_deref() })
        });
        LeaderHint { leader, leader_epoch, node }
    }
}
