//! Exemptions for the invariants of consumer groups.

use std::ops::Range;

use broker_core::coordinator::GROUP_TOPIC;
use client::{RecordId, TopicEpoch};
use world::SimTime;

use super::PartitionView;
use crate::ExemptionKind;
use crate::evidence::Exemption;
use crate::evidence::drops::Dropped;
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

impl PartitionView<'_> {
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
            .or_else(|| {
                self.in_deleted_topic(undone.end - 1, |_| self.is_commit_of_deleted_topic(group, &undone))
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

    /// Returns whether one of two commits may be a position in a deleted topic: the higher one if the group has not
    /// processed the present topic's record before it, the lower one if it is where the group ended there.
    fn is_commit_of_deleted_topic(self, group: &str, undone: &Range<i64>) -> bool {
        let Some((at, reader)) =
            self.index().and_then(|at| Some((at, self.checkers.ledger.reader(at, group)?)))
        else {
            return true;
        };
        let epoch = TopicEpoch { topic_id: self.checkers.topic_id(at), ..TopicEpoch::UNKNOWN };
        !reader.processed.may_contain(RecordId { epoch, offset: undone.end - 1 })
            || reader.processed.end_in_other_topics(epoch.topic_id) == Some(undone.start)
    }

    fn owned_across_deletion(self, group: &str, offset: Option<i64>) -> Option<Exemption> {
        let message = offset.and_then(|offset| self.message_at(offset));
        let mut reasons = self.checkers.resends.reread_exemptions(group, self.topic, message);
        reasons.find(|exemption| exemption.kind == ExemptionKind::TopicDeleted).cloned()
    }
}
