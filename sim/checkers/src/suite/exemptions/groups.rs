//! Exemptions for the invariants of consumer groups.

use std::ops::Range;

use broker_core::coordinator::GROUP_TOPIC;
use client::{RecordId, TopicEpoch};
use wire::Uuid;
use world::SimTime;

use super::PartitionView;
use crate::ExemptionKind;
use crate::evidence::Exemption;
use crate::evidence::drops::Dropped;
use crate::ledger::Reader;
use crate::suite::Checkers;

impl Checkers {
    /// Returns a loss of committed records in the partition that stores a group's members and offsets.
    pub(super) fn offsets_loss(
        &self,
        group: &str,
        is_relevant: impl Fn(&Dropped) -> bool,
    ) -> Option<Exemption> {
        self.coordinator_loss(GROUP_TOPIC, group, is_relevant)
    }
}

impl<'a> PartitionView<'a> {
    /// Exempts two owners in one generation, of which the first joined at `since`.
    pub(super) fn owned_twice(self, group: &str, since: SimTime) -> Option<Exemption> {
        let generation_lost = self.checkers.offsets_loss(group, |dropped| dropped.until.at >= since);
        generation_lost.or_else(|| {
            // Both members own it right now, so only a deletion that one of them has not noticed counts.
            let unaware =
                self.checkers.groups.owned_across_deletion().contains(&(group.into(), self.topic.into()));
            self.owned_across_deletion(group, None).filter(|_| unaware)
        })
    }

    /// Exempts a commit of `undone.start` after a commit of `undone.end` at `since`.
    pub(super) fn commit_went_back(
        self,
        group: &str,
        since: SimTime,
        undone: Range<i64>,
    ) -> Option<Exemption> {
        (self.checkers.offsets_loss(group, |dropped| dropped.until.at >= since))
            .or_else(|| self.committed_loss_at(undone.end - 1))
            .or_else(|| self.in_deleted_topic(undone.end - 1, |_| !self.has_processed(group, undone.end - 1)))
            .or_else(|| {
                self.in_deleted_topic(undone.start - 1, |_| self.ended_in_deleted_topic(group, undone.start))
            })
            .or_else(|| self.owned_across_deletion(group, Some(undone.start)))
            .or_else(|| self.corrupt_on_leader(undone.start - 1))
    }

    /// Exempts an offset that two committed transactions consumed.
    pub(super) fn consumed_twice(self, group: &str, offset: i64) -> Option<Exemption> {
        (self.committed_loss_at(offset))
            .or_else(|| self.checkers.group_went_back(group, self.topic, self.message_at(offset)))
            .or_else(|| self.corrupt_on_leader(offset))
    }

    /// Returns whether a group has processed the present topic's record at an offset.
    fn has_processed(self, group: &str, offset: i64) -> bool {
        let epoch = TopicEpoch { topic_id: self.topic_id(), ..TopicEpoch::UNKNOWN };
        self.reader(group).is_some_and(|reader| reader.processed.may_contain(RecordId { epoch, offset }))
    }

    /// Returns whether a position is the group's last one in a deleted topic of this name.
    fn ended_in_deleted_topic(self, group: &str, position: i64) -> bool {
        self.reader(group)
            .is_some_and(|reader| reader.processed.end_in_other_topics(self.topic_id()) == Some(position))
    }

    fn reader(self, group: &str) -> Option<&'a Reader> {
        self.checkers.ledger.reader(self.index()?, group)
    }

    fn topic_id(self) -> Uuid {
        self.state().map_or(Uuid::ZERO, |state| state.topic_id)
    }

    fn owned_across_deletion(self, group: &str, offset: Option<i64>) -> Option<Exemption> {
        let message = offset.and_then(|offset| self.message_at(offset));
        let mut reasons = self.checkers.resends.reread_exemptions(group, self.topic, message);
        reasons.find(|exemption| exemption.kind == ExemptionKind::TopicDeleted).cloned()
    }
}
