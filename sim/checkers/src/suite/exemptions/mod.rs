//! Decides for each finding whether there is evidence that exempts it.
//!
//! Every rule starts from the record, replica or vote of the finding and looks for the events that affected
//! it. The submodules have the rules for each group of checkers; this file has the queries that they share.

mod duplicates;
mod groups;
mod messages;
pub(super) mod mirror;
mod replicas;
mod transactions;
mod writes;

use std::ops::Range;

use broker_core::coordinator::partition_for;
use client::RecordId;
use world::SimTime;

use super::Checkers;
use crate::evidence::Exemption;
use crate::evidence::clock::Clock;
use crate::evidence::copies::{Durability, FaultKind};
use crate::evidence::deletions::Deletion;
use crate::evidence::drops::Dropped;
use crate::history::{Message, PartitionIndex};
use crate::replicas::losses::Evidence;
use crate::replicas::state::Partition;
use crate::replicas::terms::epoch_at;
use crate::{Cause, Checker, Detail, ExemptionKind, Subject, Violation};

/// A partition, with access to all evidence that the checkers have collected.
#[derive(Clone, Copy)]
pub(super) struct PartitionView<'a> {
    checkers: &'a Checkers,
    topic: &'a str,
    partition: i32,
}

impl Checkers {
    /// Returns why a finding is not a broken guarantee; `None` if it is one.
    pub(super) fn exemption(&self, violation: &Violation) -> Option<Exemption> {
        if let Cause::Allowed(kind) = violation.cause {
            return Some(kind.because(checker_evidence(kind).to_owned()));
        }
        match &violation.subject {
            Subject::Partition(topic, partition) => self.view(topic, *partition).exemption(violation),
            Subject::Quorum => self.quorum_exemption(violation),
            Subject::Group(_)
            | Subject::Node(_)
            | Subject::Controller(_)
            | Subject::Program(_)
            | Subject::Invariant(_) => None,
        }
    }

    pub(super) fn view<'a>(&'a self, topic: &'a str, partition: i32) -> PartitionView<'a> {
        PartitionView { checkers: self, topic, partition }
    }

    fn quorum_exemption(&self, violation: &Violation) -> Option<Exemption> {
        let (voters, clock) = (&self.voters, &self.replicas.clock);
        match (violation.checker, &violation.detail) {
            (Checker::CommittedMetadataNeverLost, _) => {
                voters.lost_record_exemption(violation.offset?, clock)
            }
            (Checker::ElectionSafety, Detail::Epoch(epoch)) => {
                voters.double_election_exemption(*epoch, clock)
            }
            (Checker::OneVotePerEpoch, Detail::Vote { voter, epoch }) => {
                voters.lost_vote_exemption(*voter, *epoch, clock)
            }
            (Checker::MetadataLogMatching, Detail::Epoch(epoch)) => voters
                .double_election_exemption(*epoch, clock)
                .or_else(|| voters.corruption_exemption(violation.offset?, clock)),
            _ => None,
        }
    }

    /// Returns the loss of committed records in the partition of an internal topic that stores the state of `key`.
    fn coordinator_loss(
        &self,
        topic: &str,
        key: &str,
        matters: impl Fn(&Dropped) -> bool,
    ) -> Option<Exemption> {
        let count = self.replicas.partitions(topic).len() as i32;
        let partition = (count > 0).then(|| partition_for(key, count))?;
        let loss = self.view(topic, partition).committed_loss(matters)?;
        Some(loss.and(&format!("This was in {topic}-{partition}, which stores the state of {key}.")))
    }

    /// Returns why the offsets that a group had committed at the start of `span` may have been lost before its end.
    pub fn offsets_lost_during(&self, group: &str, span: Range<SimTime>) -> Option<Exemption> {
        self.offsets_loss(group, |dropped| dropped.until.at >= span.start && dropped.takeover.at < span.end)
    }

    /// Returns whether a new leader of a partition has dropped committed records in an allowed way.
    pub fn has_dropped_committed_records(&self, topic: &str, partition: i32) -> bool {
        self.view(topic, partition).committed_loss(|_| true).is_some()
    }
}

impl<'a> PartitionView<'a> {
    fn exemption(self, violation: &Violation) -> Option<Exemption> {
        use Checker::*;
        match (violation.checker, &violation.detail, violation.offset) {
            (_, Detail::Transaction(outcome), Some(offset)) => {
                self.transaction(violation.checker, offset, outcome)
            }
            (_, Detail::OpenTransaction(producer_id), Some(offset)) => self.hanging(*producer_id, offset),
            (Duplicate, Detail::Message(message), Some(offset)) => self.duplicate(*message, offset),
            (AbortedRead, Detail::Witnessed(_), Some(offset)) => self.aborted_fetch(offset),
            (_, Detail::Witnessed(witnesses), Some(offset)) => witnesses
                .iter()
                .find_map(|witness| self.witnessed_record_gone(offset, witness, SimTime::ZERO)),
            (_, Detail::LostCommit { group, span }, _) => {
                self.checkers.offsets_lost_during(group, span.clone())
            }
            (Unseen, ..) => self.checkers.unreadable(self.topic, self.partition),
            (_, Detail::TwoMessages(first, second), Some(offset)) => {
                self.reused_offset(offset, [*first, *second])
            }
            (_, Detail::Order { message, other }, Some(offset)) => {
                self.wrong_order([(*message, offset), *other])
            }
            (_, Detail::Poll { client, last, next }, Some(offset)) => {
                let between_polls = matches!(violation.checker, PollSkip | NonmonotonicPoll);
                self.jump(between_polls.then_some(*client), *last, *next, offset)
            }
            (_, Detail::Batch { broker, producer_id, previous }, Some(offset)) => {
                self.sequence(*broker, *producer_id, *previous, offset)
            }
            (_, Detail::Group { group, since, previous }, offset) => match violation.checker {
                ExactlyOnce => self.consumed_twice(group, offset?),
                CommittedOffsetMonotonic => self.commit_went_back(group, *since, offset?..(*previous)?),
                _ => self.owned_twice(group, *since),
            },
            _ => self.replica_invariant(violation),
        }
    }

    fn clock(self) -> &'a Clock {
        &self.checkers.replicas.clock
    }

    fn state(self) -> Option<&'a Partition> {
        self.checkers.replicas.partitions(self.topic).get(self.partition as usize)
    }

    fn evidence(self) -> Option<&'a Evidence> {
        self.state()?.evidence.as_deref()
    }

    fn index(self) -> Option<PartitionIndex> {
        self.checkers.history.find(self.topic, self.partition)
    }

    fn message_at(self, offset: i64) -> Option<Message> {
        self.checkers.history.message_at(self.index()?, offset)
    }

    fn durability(self) -> Durability {
        let replicas = self.state().and_then(|known| known.state.as_ref()).map(|state| state.replicas.len());
        self.checkers.settings.durability(self.topic, replicas.unwrap_or(usize::MAX))
    }

    /// Returns the drops, newest first.
    fn drops(self) -> impl Iterator<Item = &'a Dropped> + Clone {
        self.evidence().into_iter().flat_map(|evidence| evidence.drops.newest_first())
    }

    /// Returns why a drop may have removed the committed record at `offset`.
    fn drop_exemption(self, dropped: &Dropped, offset: i64) -> Option<Exemption> {
        if !dropped.committed().contains(&offset) {
            return None;
        }
        let takeover = &dropped.takeover;
        let missing = takeover.copies.missing_record_exemption(
            takeover.leader,
            offset,
            self.durability(),
            self.clock(),
        );
        missing.or_else(|| self.committed_too_early(offset))
    }

    /// Returns why a committed record at `offset` may have been dropped.
    fn committed_loss_at(self, offset: i64) -> Option<Exemption> {
        self.drops().find_map(|dropped| self.drop_exemption(dropped, offset))
    }

    /// Returns why this very record may have been dropped, although it was committed.
    fn dropped_record(self, record: RecordId) -> Option<Exemption> {
        let epoch = Some(record.epoch.leader_epoch);
        let mut drops = self.drops().filter(|dropped| epoch_at(&dropped.epochs, record.offset) == epoch);
        drops.find_map(|dropped| self.drop_exemption(dropped, record.offset))
    }

    /// Returns the newest allowed loss of committed records among the drops that matter.
    fn committed_loss(self, matters: impl Fn(&Dropped) -> bool) -> Option<Exemption> {
        let mut drops = self.drops().filter(|dropped| matters(dropped));
        drops.find_map(|dropped| self.drop_exemption(dropped, dropped.committed().end - 1))
    }

    fn committed_too_early(self, offset: i64) -> Option<Exemption> {
        self.checkers.min_isr_changes.has_raced(self.topic, self.partition, offset).then(|| {
            ExemptionKind::MinIsrRaised.because(format!(
                "The leader committed offset {offset} by the old min.insync.replicas, while the controller kept replicas eligible by the new one."
            ))
        })
    }

    /// Returns the exemption for a record that a leader may have served from a corrupt file.
    fn corrupt_on_leader(self, offset: i64) -> Option<Exemption> {
        let mut faults = self.evidence()?.copies.faults.iter();
        let flip = faults.find(|f| f.fault.kind == FaultKind::Flipped && f.led && offset < f.log_end)?;
        Some(ExemptionKind::FlippedBit.because(format!(
            "broker-{} held offset {offset} when its files got {}, and has served them as the leader.",
            flip.broker,
            flip.fault.describe(self.clock())
        )))
    }

    /// Returns the exemption for a record of a deleted topic of this name. The next topic has the same offsets, so
    /// `is_old` must show that the record of the finding is not one of those.
    fn in_deleted_topic(self, offset: i64, is_old: impl FnOnce(&Deletion) -> bool) -> Option<Exemption> {
        let deletion = self.checkers.deletions.get(self.topic)?;
        let applies = deletion.had_offset(self.partition, offset) && is_old(deletion);
        applies.then(|| deletion.exemption(self.topic, self.clock()))
    }
}

/// Returns the evidence for a cause that the checker has seen itself, in the events of the finding.
fn checker_evidence(kind: ExemptionKind) -> &'static str {
    match kind {
        ExemptionKind::ReadsUncommitted => {
            "The consumer that read the record has isolation.level=read_uncommitted."
        }
        ExemptionKind::SharedInstance => {
            "One of the two members has the same group.instance.id as another process."
        }
        ExemptionKind::OutdatedAssignment => {
            "One of the two members took the partition from an assignment that had been replaced while it committed."
        }
        ExemptionKind::LateCommit => {
            "The partition's owner had committed this lower offset before, and had received no response."
        }
        ExemptionKind::CommitAfterRejoin => {
            "A member had lost the partition and joined again, and had not yet polled for its new assignment."
        }
        ExemptionKind::MirrorSyncedOffsets => {
            "A mirror had translated the group's offset on another cluster to this lower offset."
        }
        ExemptionKind::OffsetsExpired => {
            "The group's committed offset expired after this record was first consumed."
        }
        other => other.label(),
    }
}
