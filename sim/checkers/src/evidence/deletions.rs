//! Deleted topics. A client's acknowledgement, poll or commit may refer to the deleted topic of a name, while the checkers
//! already know the next one. Only records that the deleted topic could have held are exempt.

use std::sync::Arc;

use broker_core::event::TopicPartition;
use wire::sorted::SortedMap;
use world::SimTime;

use super::Exemption;
use super::clock::{Clock, Moment};
use crate::ExemptionKind;
use crate::history::Message;

/// The range of records that the deleted topics of one name held.
#[derive(Clone, Debug)]
pub struct Deletion {
    at: SimTime,
    /// The time of the deletion, or of the last append of a broker that was unaware of it.
    pub until: Moment,
    /// The highest log end offset of each partition.
    ends: Vec<i64>,
}

impl Deletion {
    /// Returns whether a deleted topic had a record at this offset, and whether the message is old enough to be that one.
    pub(crate) fn may_have_held(&self, partition: i32, offset: i64, message: Option<Message>) -> bool {
        self.ends.get(partition as usize).is_some_and(|end| offset < *end)
            && message.is_none_or(|message| self.until.follows(message))
    }

    /// Returns the exemption for a record of the deleted topic.
    pub fn exemption(&self, topic: &str, clock: &Clock) -> Exemption {
        let at = clock.format(self.at);
        ExemptionKind::TopicDeleted
            .because(format!("The record was in the topic {topic} that was deleted at {at}."))
    }

    fn extend(&mut self, partition: usize, end: i64) {
        if partition >= self.ends.len() {
            self.ends.resize(partition + 1, 0);
        }
        self.ends[partition] = self.ends[partition].max(end);
    }
}

/// The deletions of a run, by topic name.
#[derive(Clone, Debug, Default)]
pub struct Deletions(SortedMap<Arc<str>, Deletion>);

impl Deletions {
    /// Records the deletion of a topic whose partitions ended at these offsets.
    pub fn deleted(&mut self, topic: &Arc<str>, ends: impl Iterator<Item = i64>, now: Moment) {
        let earlier = self.0.remove(topic).map(|earlier| earlier.ends).unwrap_or_default();
        let mut deletion = Deletion { at: now.at, until: now, ends: earlier };
        ends.enumerate().for_each(|(partition, end)| deletion.extend(partition, end));
        self.0.insert(topic.clone(), deletion);
    }

    /// Records an append to a replica of a topic that is already deleted.
    pub fn appended(&mut self, partition: &TopicPartition, log_end: i64, now: Moment) {
        if let Some(deletion) = self.0.get_mut(&partition.topic) {
            deletion.extend(partition.partition as usize, log_end);
            deletion.until = now;
        }
    }

    /// Returns whether no topic was deleted.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the deletions of topics with this name.
    #[inline]
    pub fn get(&self, topic: &str) -> Option<&Deletion> {
        self.0.get(topic)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deleted_topic_held_only_old_messages_below_its_end() {
        let (mut deletions, mut clock) = (Deletions::default(), Clock::default());
        clock.created(0, 10);
        deletions.deleted(&"t".into(), [8, 0].into_iter(), clock.moment());
        let held = |deletions: &Deletions, partition, offset, number| {
            deletions.get("t").unwrap().may_have_held(partition, offset, Some(Message { client: 0, number }))
        };
        assert!(held(&deletions, 0, 7, 9));
        assert!(!held(&deletions, 0, 8, 9) && !held(&deletions, 0, 7, 10) && !held(&deletions, 1, 0, 0));
        clock.created(0, 12);
        deletions.appended(&TopicPartition::new("t", 0), 9, clock.moment());
        assert!(held(&deletions, 0, 8, 11));
    }
}
