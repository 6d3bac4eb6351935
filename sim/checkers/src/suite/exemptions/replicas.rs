//! Exemptions for the invariants of replicas and their logs.

use super::PartitionView;
use crate::evidence::Exemption;
use crate::evidence::copies::FaultKind;
use crate::{Checker, Detail, ExemptionKind, Violation};

impl PartitionView<'_> {
    pub(super) fn replica_invariant(self, violation: &Violation) -> Option<Exemption> {
        use Checker::*;
        use FaultKind::{Flipped, LyingSyncs, Stale};
        let metadata_loss = || self.evidence()?.copies.metadata_loss.clone();
        match (violation.checker, &violation.detail, violation.offset) {
            (LeaderCompleteness, Detail::Replica(broker), Some(offset)) => {
                let newest = self.drops().next().filter(|dropped| dropped.takeover.leader == *broker);
                newest.and_then(|dropped| self.drop_exemption(dropped, offset)).or_else(metadata_loss)
            }
            (LeaderCandidateCompleteness | StrongIsr, Detail::Replica(broker), Some(offset)) => {
                let copies = self.state()?.copies();
                let missing =
                    copies.missing_record_exemption(*broker, offset, self.durability(), self.clock());
                missing
                    .or_else(|| self.committed_too_early(offset))
                    .or_else(|| self.stayed_eligible(Some(*broker)))
            }
            (NoCommittedRecordLost, _, Some(offset)) => {
                self.state()?.copies().total_loss_exemption(offset, self.durability(), self.clock())
            }
            (ConsistentRead, Detail::LastRead(offset), Some(first)) => self
                .committed_loss_at(*offset)
                .or_else(|| self.corrupt_on_leader(first - 1))
                .or_else(metadata_loss),
            (RecoveryKeepsPromised, Detail::Replica(broker), _) => {
                self.damaged_files(Some(*broker), &[Stale]).or_else(metadata_loss)
            }
            (SyncedSurvivesPowerLoss, Detail::Replica(broker), _) => {
                self.damaged_files(Some(*broker), &[LyingSyncs, Stale])
            }
            // The CRC covers neither the offset nor the epoch of a batch, so replication spreads damage to these.
            (LogMatching | MonotonicEpoch, _, Some(_)) => {
                metadata_loss().or_else(|| self.damaged_files(None, &[Flipped, Stale]))
            }
            (ValidHighWatermark, ..) => metadata_loss().or_else(|| self.damaged_files(None, &[Flipped])),
            (MonotonicEpoch, _, None) => metadata_loss(),
            (ReplicationQuorumSuperset, ..) => self.stayed_eligible(None),
            _ => None,
        }
    }

    /// Returns the exemption for a fault of one of these kinds, in the files of one replica or of any.
    fn damaged_files(self, broker: Option<i32>, kinds: &[FaultKind]) -> Option<Exemption> {
        let faults = self.evidence()?.copies.faults.iter().filter(|known| kinds.contains(&known.fault.kind));
        let mut faults =
            faults.filter(|known| !known.fault.covered || known.fault.kind == FaultKind::LyingSyncs);
        let known = faults.rfind(|known| broker.is_none_or(|broker| broker == known.broker))?;
        Some(known.fault.exemption_kind().because(format!(
            "The log on broker-{} ended at {} when it was damaged by {}.",
            known.broker,
            known.log_end,
            known.fault.describe(self.clock())
        )))
    }

    fn stayed_eligible(self, broker: Option<i32>) -> Option<Exemption> {
        let mut eligible = self.checkers.readded.eligible(self.topic, self.partition);
        let broker = eligible.find(|readded| broker.is_none_or(|broker| broker == *readded))?;
        Some(ExemptionKind::StayedEligible.because(format!(
            "broker-{broker} stayed in the ELR when a reassignment removed it, and is a replica again."
        )))
    }

    /// Exempts a batch at `offset` that does not continue its producer's batch at `previous`.
    pub(super) fn sequence(
        self,
        checker: Checker,
        producer_id: i64,
        previous: i64,
        offset: i64,
    ) -> Option<Exemption> {
        let state_lost = self
            .committed_loss(|dropped| previous < dropped.committed().end && dropped.offsets.start <= offset);
        let expired = || {
            let producer = *self.checkers.producer_ids.get(&producer_id)?;
            self.producer_expired(producer).filter(|_| checker == Checker::ContiguousSequences)
        };
        state_lost.or_else(expired).or_else(|| self.corrupt_on_leader(previous))
    }

    /// Returns the exemption for a producer whose state in this partition can have expired by now.
    ///
    /// A leader compares its clock with the timestamp of the producer's last batch
    /// (`ProducerStateManager.removeExpiredProducers`). Kafka documents that an expiration of at least
    /// `delivery.timeout.ms` prevents duplicates.
    pub(in crate::suite) fn producer_expired(self, producer: u32) -> Option<Exemption> {
        let (checkers, clock) = (self.checkers, self.clock());
        let (settings, expiration) =
            (&checkers.settings.producers[producer as usize], checkers.settings.producer_expiration_ms());
        let last_acked = self.index().and_then(|at| checkers.positions.last_acked(producer, at));
        let age_ms =
            clock.now.0.saturating_sub(last_acked.map_or(clock.origin.0, |created| created.0)) / 1_000_000;
        let can_have_expired = age_ms >= expiration || checkers.settings.clock_changed;
        (expiration < settings.delivery_timeout_ms && can_have_expired).then(|| {
            ExemptionKind::ProducerIdExpired.because(format!(
                "At {}, the last acknowledged message of {} in this partition was {age_ms} ms old, and producer.id.expiration.ms is {expiration}.",
                clock.format(clock.now),
                settings.name
            ))
        })
    }
}
