//! Turns the defects of a mirrored partition into violations, and decides which are exempt. The evidence is in the
//! checkers of both clusters.

use broker_core::coordinator::TRANSACTION_TOPIC;
use client::RecordId;
use wire::{ErrorCode, TopicPartition};
use world::SimTime;

use super::PartitionView;
use crate::evidence::Exemption;
use crate::history::Message;
use crate::mirror::{Checkpoint, Defect, PassStart, Passage, Repetition};
use crate::suite::Checkers;
use crate::{Checker, ExemptionKind, Observation, Violation};

/// The source or the target of a mirrored partition.
#[derive(Clone, Copy)]
pub struct RouteEnd<'a> {
    pub cluster: &'a str,
    pub partition: &'a TopicPartition,
    pub checkers: &'a Checkers,
}

/// A mirrored partition, with everything that can exempt its defects.
pub struct RouteEvidence<'a> {
    pub source: RouteEnd<'a>,
    pub target: RouteEnd<'a>,
    pub exactly_once: bool,
    /// True if the mirror's producer has `acks=1`.
    pub leader_acks: bool,
    /// The topic on the target in which the mirror stores its positions.
    pub positions_topic: &'a str,
}

impl<'a> RouteEnd<'a> {
    fn view(self) -> PartitionView<'a> {
        self.checkers.view(&self.partition.topic, self.partition.partition)
    }

    fn located(self, exemption: Exemption) -> Exemption {
        exemption.and(&format!("This was in {self}."))
    }

    /// Returns why the record that was acknowledged at `offset`, to a request of the time `sent`, may be gone.
    fn loss_of_write(self, offset: i64, sent: SimTime) -> Option<Exemption> {
        let view = self.view();
        let mut drops = view.drops().filter(|dropped| dropped.until.at >= sent);
        (drops.find_map(|dropped| view.drop_exemption(dropped, offset)))
            .or_else(|| view.in_deleted_topic(offset, |deletion| sent <= deletion.until.at))
            .or_else(|| view.corrupt_on_leader(offset))
            .map(|loss| self.located(loss))
    }

    /// Returns why this very record is gone.
    fn loss_of(self, record: RecordId) -> Option<Exemption> {
        let view = self.view();
        let is_deleted = self.checkers.incarnations.is_deleted(record.epoch.topic_id);
        let loss = match is_deleted {
            true => self.deletion(),
            false => view.dropped_record(record).map(|loss| self.located(loss)),
        };
        loss.or_else(|| view.corrupt_on_leader(record.offset).map(|loss| self.located(loss)))
    }

    fn deletion(self) -> Option<Exemption> {
        let deletion = self.checkers.deletions.get(&self.partition.topic)?;
        Some(self.located(deletion.exemption(&self.partition.topic, self.view().clock())))
    }

    /// Returns why offsets of the present topic may have been used twice.
    fn any_loss(self) -> Option<Exemption> {
        let view = self.view();
        view.committed_loss(|_| true).or_else(|| view.corrupt_on_leader(0)).map(|loss| self.located(loss))
    }

    /// Returns a loss of committed records in any partition of another topic of this cluster.
    fn loss_in(self, topic: &str) -> Option<Exemption> {
        (0..self.checkers.replicas.partitions(topic).len() as i32).find_map(|partition| {
            let other = RouteEnd { partition: &TopicPartition::new(topic, partition), ..self };
            other.any_loss().or_else(|| other.deletion())
        })
    }
}

impl std::fmt::Display for RouteEnd<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.cluster, self.partition)
    }
}

impl RouteEvidence<'_> {
    /// Returns the violation, whose subject is the target partition.
    pub fn violation(&self, defect: &Defect) -> Violation {
        let (source, target) = (self.source, self.target);
        let observation = match *defect {
            Defect::Skipped { origin: RecordId { offset: origin, .. }, .. } => Observation::new(
                Checker::MirrorSkip,
                format!(
                    "The record at offset {origin} of {source} has no copy in {target}, although later records have one."
                ),
            ),
            Defect::Reordered { origin: RecordId { offset: origin, .. }, offset, overtaken_by, .. } => {
                Observation::at(
                    Checker::MirrorReorder,
                    offset,
                    format!(
                        "The record at offset {origin} of {source} was copied to offset {offset}, behind the one at offset \
                     {overtaken_by}."
                    ),
                )
            }
            Defect::Duplicated { origin: RecordId { offset: origin, .. }, offset, first, .. } => {
                Observation::at(
                    Checker::MirrorDuplicate,
                    offset,
                    format!(
                        "The record at offset {origin} of {source} was copied to the offsets {first} and {offset}."
                    ),
                )
            }
            Defect::TooHigh {
                checkpoint: Checkpoint { ref group, upstream, downstream }, passed, ..
            } => {
                let problem = passed.map_or("That is beyond the end of the log.".to_owned(), |origin| {
                    format!(
                        "From there, the group would never get the record at offset {origin} of the source."
                    )
                });
                Observation::new(
                    Checker::MirrorOffsetTooHigh,
                    format!(
                        "Offset {upstream} of group {group} in {source} was translated to {downstream}. {problem}"
                    ),
                )
            }
        };
        observation.on_partition(&target.partition.topic, target.partition.partition)
    }

    /// Returns why a defect is not a broken guarantee; `None` if it is one.
    pub fn exemption(&self, defect: &Defect) -> Option<Exemption> {
        match *defect {
            Defect::Skipped { acknowledged: Some((offset, sent)), .. } => self.copy_lost(offset, sent),
            Defect::Skipped { origin, passage, failure, .. } => {
                self.never_acknowledged(origin.offset, passage, failure)
            }
            Defect::Reordered { origin, retried, .. } => (retried && !self.exactly_once).then(|| {
                ExemptionKind::NotIdempotent.because(format!(
                    "The mirror retried offset {} without idempotence, with more than one request in flight.",
                    origin.offset
                ))
            }),
            Defect::Duplicated { origin, cause, .. } => self.repeated(origin.offset, cause?),
            Defect::TooHigh { of_deleted_source, of_deleted_target, .. } => (self.source.any_loss())
                .or_else(|| self.target.any_loss())
                .or_else(|| self.source.deletion().filter(|_| of_deleted_source))
                .or_else(|| self.target.deletion().filter(|_| of_deleted_target)),
        }
    }

    fn copy_lost(&self, offset: i64, sent: SimTime) -> Option<Exemption> {
        let uncommitted = || {
            let mut drops = self.target.view().drops();
            let dropped = drops.find(|dropped| self.leader_acks && dropped.offsets.contains(&offset))?;
            Some(ExemptionKind::AcksOne.because(format!(
                "The mirror sent it with acks=1, and broker-{} led epoch {} without offset {offset}.",
                dropped.takeover.leader, dropped.takeover.epoch
            )))
        };
        self.target.loss_of_write(offset, sent).or_else(uncommitted).or_else(|| self.transaction_lost())
    }

    fn never_acknowledged(
        &self,
        origin: i64,
        passage: Passage,
        failure: Option<ErrorCode>,
    ) -> Option<Exemption> {
        let failed = || {
            let error = failure?.name();
            Some(
                ExemptionKind::MirrorTaskFailed
                    .because(format!("The mirror could not write offset {origin}: {error}.")),
            )
        };
        let passed = match passage {
            Passage::Reset => Some(
                ExemptionKind::OutOfRange
                    .because(format!("auto.offset.reset moved the mirror past offset {origin}.")),
            ),
            Passage::AfterRecord(record) => self.source.loss_of(record).map(|loss| {
                loss.and(&format!("The mirror's position came from its record at offset {}.", record.offset))
            }),
            // A mirror that is killed while it commits a transaction does not report the copies in it.
            Passage::Polled(at) if self.exactly_once => {
                let deleted_until = self.target.checkers.deleted_until(&self.target.partition.topic);
                self.target.deletion().filter(|_| Some(at) <= deleted_until)
            }
            Passage::Polled(_) | Passage::Unexplained => None,
        };
        let corrupt = || self.source.view().corrupt_on_leader(origin).map(|loss| self.source.located(loss));
        passed.or_else(corrupt).or_else(failed).or_else(|| self.transaction_lost())
    }

    /// Returns why only a part of one of the mirror's transactions may have had effect.
    fn transaction_lost(&self) -> Option<Exemption> {
        let target = self.exactly_once.then_some(self.target)?;
        (target.any_loss())
            .or_else(|| target.loss_in(self.positions_topic))
            .or_else(|| target.loss_in(TRANSACTION_TOPIC))
    }

    fn repeated(&self, origin: i64, cause: Repetition) -> Option<Exemption> {
        let clock = self.target.view().clock();
        match cause {
            Repetition::Reread(pass) if pass.start == PassStart::Reset => {
                Some(ExemptionKind::OutOfRange.because(format!(
                    "At {}, the source no longer had the mirror's position, so the mirror went back.",
                    clock.format(pass.at)
                )))
            }
            _ if self.exactly_once => self.transaction_lost(),
            Repetition::Reread(pass) => {
                let position = pass.from.map_or("without a stored position".to_owned(), |from| {
                    format!("from its stored position, offset {from}")
                });
                let evidence = format!("At {}, the mirror started again {position}.", clock.format(pass.at));
                Some(ExemptionKind::MirrorRestarted.because(evidence))
            }
            Repetition::Retry => Some(
                ExemptionKind::NotIdempotent
                    .because(format!("The mirror retried offset {origin} without idempotence.")),
            ),
        }
    }
}

impl Checkers {
    /// Returns the last time at which a deleted topic of this name took records.
    pub fn deleted_until(&self, topic: &str) -> Option<SimTime> {
        self.deletions.get(topic).map(|deletion| deletion.until.at)
    }

    /// Returns the exemption for a message that a transactional client has read twice in a mirrored topic.
    pub(super) fn mirrored_twice(&self, topic: &str, message: Message) -> Option<Exemption> {
        self.mirrored.keys().find(|at| self.history.name(**at).0 == topic)?;
        let positions: Vec<_> = self.history.positions(topic, message).collect();
        let (at, offset) = positions.iter().rfind(|(at, offset)| self.is_mirrored(*at, *offset))?;
        (positions.len() > 1).then(|| {
            let partition = self.history.name(*at).1;
            ExemptionKind::MultipleRoutes
                .because(format!("A mirror wrote another copy to offset {offset} of {topic}-{partition}."))
        })
    }
}
