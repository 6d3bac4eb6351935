//! Exemptions for the invariants of replicas and their logs.

use wire::TopicPartition;

use super::PartitionView;
use crate::evidence::Exemption;
use crate::evidence::copies::FaultKind;
use crate::evidence::expiries::Expiry;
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
        broker: i32,
        producer_id: i64,
        previous: i64,
        offset: i64,
    ) -> Option<Exemption> {
        let state_lost = self
            .committed_loss(|dropped| previous < dropped.committed().end && dropped.offsets.start <= offset);
        let expired = || {
            let at = TopicPartition::new(self.topic, self.partition);
            Some(self.producer_expired(self.checkers.expiries.of_batch(
                &at,
                broker,
                producer_id,
                previous,
            )?))
        };
        expired().or(state_lost).or_else(|| self.corrupt_on_leader(previous))
    }

    pub(in crate::suite) fn producer_expired(self, expiry: &Expiry) -> Exemption {
        let Expiry { broker, producer_id, moment, expiration_ms, .. } = expiry;
        let index = self.checkers.producer_ids.get(producer_id);
        let producer = index.map(|index| &self.checkers.settings.producers[*index as usize]);
        let kind = match producer {
            Some(producer) if *expiration_ms < producer.delivery_timeout_ms => {
                ExemptionKind::ProducerIdExpired
            }
            _ => ExemptionKind::IdleProducerExpired,
        };
        let name = producer.map_or(String::new(), |producer| format!(" ({})", producer.name));
        kind.because(format!(
            "At {}, broker-{broker} removed the state of producer {producer_id}{name} from this partition, because its last batch was older than producer.id.expiration.ms={expiration_ms}.",
            self.clock().format(moment.at)
        ))
    }
}
