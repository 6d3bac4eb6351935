//! The topics of the coordinators, and the partition that each group and transactional id belongs to.

use super::MetadataImage;

/// The topic of the group coordinator.
pub const GROUP_TOPIC: &str = "__consumer_offsets";
/// The topic of the transaction coordinator.
pub const TRANSACTION_TOPIC: &str = "__transaction_state";

/// The kinds of key in FindCoordinator.
pub mod key_type {
    pub const GROUP: i8 = 0;
    pub const TRANSACTION: i8 = 1;
}

/// The partition counts that this broker assumes for the coordinators' topics.
///
/// As in Kafka, they are read once at startup: if a topic grows, groups and transactional ids keep their
/// partitions until the broker restarts. A topic that did not exist then is counted when it is created.
/// (Kafka uses the configured count instead, so groups have no coordinator if the topic was created manually
/// with a different one.)
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CoordinatorTopics {
    groups: Option<i32>,
    transactions: Option<i32>,
}

impl CoordinatorTopics {
    /// Reads the counts that are not known yet from `image`.
    pub fn update(&mut self, image: &MetadataImage) {
        let partitions = |topic: &str| {
            let len = image.topics.topic_named(topic)?.partitions.len() as i32;
            (len > 0).then_some(len)
        };
        self.groups = self.groups.or_else(|| partitions(GROUP_TOPIC));
        self.transactions = self.transactions.or_else(|| partitions(TRANSACTION_TOPIC));
    }

    /// Returns the `__consumer_offsets` partition of a group, or `None` if the topic does not exist.
    pub fn group_partition(&self, group: &str) -> Option<i32> {
        self.groups.map(|count| partition_for(group, count))
    }

    /// Returns the `__transaction_state` partition of a transactional id, or `None` if the topic does not
    /// exist.
    pub fn transaction_partition(&self, id: &str) -> Option<i32> {
        self.transactions.map(|count| partition_for(id, count))
    }
}

/// Returns the partition of an id: the absolute value of its Java hash, modulo `partitions`. As in
/// `Utils.abs`, the absolute value of `i32::MIN` is 0.
pub fn partition_for(id: &str, partitions: i32) -> i32 {
    let hash = id.encode_utf16().fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    hash.checked_abs().unwrap_or(0) % partitions
}

#[cfg(test)]
mod tests {
    use super::{CoordinatorTopics, partition_for};

    #[test]
    fn partition_for_matches_java_hashing() {
        // `Math.abs("billing".hashCode()) % 50` and the like, as Java computes them.
        for (id, partitions, partition) in [("", 50, 0), ("a", 50, 47), ("polygenelubricants", 50, 0)] {
            assert_eq!(partition_for(id, partitions), partition, "{id}");
        }
    }

    #[test]
    fn no_coordinator_before_the_topic_exists() {
        assert_eq!(CoordinatorTopics::default().group_partition("billing"), None);
    }
}
