//! Deleted topics. A client's acknowledgement, poll or commit may refer to the deleted topic of a name, while the checkers
//! already know the next one. Only records that the deleted topic could have held are exempt.

use std::sync::Arc;

use broker_core::event::TopicPartition;
use wire::Uuid;
use wire::sorted::SortedMap;
use world::SimTime;

use super::Exemption;
use super::clock::{Clock, Moment};
use crate::ExemptionKind;
use crate::history::Message;

/// The range of records that the deleted topics of one name held.
#[derive(Clone, Debug)]
pub struct Deletion {
    /// The id of the last of these topics; zero on real nodes.
    pub topic_id: Uuid,
    at: SimTime,
    /// The time of the deletion, or of the last append of a broker that was unaware of it.
    pub until: Moment,
    /// The last time at which a broker replaced a log of the deleted topic, from which it may have served fetches until then.
    replaced_at: Option<SimTime>,
    /// The highest log end offset of each partition.
    ends: Vec<i64>,
    /// The reason, if nobody has deleted the topic.
    metadata_loss: Option<Exemption>,
}

impl Deletion {
    /// Returns whether a deleted topic had a record at this offset. The next topic has one there too, so this alone exempts
    /// nothing.
    pub(crate) fn had_offset(&self, partition: i32, offset: i64) -> bool {
        self.ends.get(partition as usize).is_some_and(|end| offset < *end)
    }

    /// Returns whether a deleted topic had a record at this offset, and whether the message is old enough to be that one.
    pub(crate) fn may_have_held(&self, partition: i32, offset: i64, message: Message) -> bool {
        self.had_offset(partition, offset) && self.until.follows(message)
    }

    /// Returns whether a broker may still have used a log of the deleted topic at this time.
    pub(crate) fn may_have_existed(&self, at: SimTime) -> bool {
        self.replaced_at.is_none_or(|replaced_at| at <= replaced_at.max(self.until.at))
    }

    pub(crate) fn metadata_loss(&self) -> Option<&Exemption> {
        self.metadata_loss.as_ref()
    }

    /// Returns the exemption for a record of the deleted topic.
    pub fn exemption(&self, topic: &str, clock: &Clock) -> Exemption {
        if let Some(exemption) = &self.metadata_loss {
            return exemption.clone();
        }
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
    pub fn deleted(
        &mut self,
        topic: &Arc<str>,
        topic_id: Uuid,
        ends: impl Iterator<Item = i64>,
        now: Moment,
        metadata_loss: Option<Exemption>,
    ) {
        let earlier = self.0.remove(topic).map(|earlier| earlier.ends).unwrap_or_default();
        let mut deletion =
            Deletion { topic_id, at: now.at, until: now, replaced_at: None, ends: earlier, metadata_loss };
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

    /// Records that a broker has opened a log in place of that of a deleted topic.
    pub fn replaced(&mut self, topic: &str, now: SimTime) {
        if let Some(deletion) = self.0.get_mut(topic) {
            deletion.replaced_at = Some(now);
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
        deletions.deleted(&"t".into(), Uuid::ZERO, [8, 0].into_iter(), clock.moment(), None);
        let held = |deletions: &Deletions, partition, offset, number| {
            deletions.get("t").unwrap().may_have_held(partition, offset, Message { client: 0, number })
        };
        assert!(held(&deletions, 0, 7, 9));
        assert!(!held(&deletions, 0, 8, 9) && !held(&deletions, 0, 7, 10) && !held(&deletions, 1, 0, 0));
        clock.created(0, 12);
        deletions.appended(&TopicPartition::new("t", 0), 9, clock.moment());
        assert!(held(&deletions, 0, 8, 11));
    }
}
