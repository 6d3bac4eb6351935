//! ISR changes, which the leader proposes and the controller commits (KIP-497, KIP-841, KIP-903).
//!
//! A broker has at most one AlterPartition request in flight; proposals made in the meantime are batched into
//! the next. The channel repeats a request until a controller responds. Follows
//! Kafka's `AlterPartitionManager` and `Partition.submitAlterPartition`.

use alloc::vec::Vec;
use wire::messages::alter_partition_request::{BrokerState, PartitionData, TopicData};
use wire::messages::alter_partition_response::PartitionData as Decision;
use wire::messages::{AlterPartitionRequest, AlterPartitionResponse};
use wire::sans_io::Instant;
use wire::sorted::{SortedMap, SortedSet};
use wire::{ErrorCode, Message, Reader, Uuid};

use super::ReplicaManager;
use super::isr::{BrokerIds, IsrState, PendingIsr};
use super::partition::PartitionIx;
use crate::ctx::Ctx;
use crate::event::{Event, Peer};
use crate::metadata::MetadataImage;
use crate::net::{AlterPartitionCall, Call, CallOutcome, ChannelId};

/// The first version with broker epochs (KIP-903).
const ALTER_PARTITION_VERSION: i16 = 3;

/// A proposal in the in-flight request.
#[derive(Clone, Copy, Debug)]
struct SentProposal {
    topic_id: Uuid,
    index: i32,
    ix: PartitionIx,
    proposal: u64,
}

/// Unsent and in-flight ISR proposals.
#[derive(Clone, Debug, Default)]
pub(super) struct AlterPartitions {
    unsent: SortedMap<PartitionIx, u64>,
    in_flight: Option<Vec<SentProposal>>,
    pub retry_at: Option<Instant>,
}

impl ReplicaManager {
    /// Proposes adding a follower to the ISR if it is eligible and has caught up.
    #[cold]
    #[inline(never)]
    pub(super) fn maybe_expand_isr(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx, id: i32) {
        let partition = self.table.get(ix);
        let Some(view) = partition.view(&self.brokers, self.settings.lag_time_max) else { return };
        let leader_state = partition.leader_state.as_ref().expect("only a leader has a leader view");
        let Some(follower) = leader_state.follower(id) else { return };
        if view.may_join(follower, partition.log().high_watermark(), leader_state.epoch_start_offset) {
            self.propose_isr(ctx, ix, PendingIsr::Expand(id));
        }
    }

    /// Proposes removing lagging followers from their ISRs. Runs every half of `replica.lag.time.max.ms`.
    pub(super) fn shrink_isrs(&mut self, ctx: &mut Ctx<'_>) {
        // Kafka refuses a second proposal for a partition while the first has no response, even in a new leader epoch.
        let awaited: SortedSet<PartitionIx> =
            self.alter.in_flight.iter().flatten().map(|sent| sent.ix).collect();
        for ix in self.table.indexes() {
            let partition = self.table.get(ix);
            let Some(view) = partition.view(&self.brokers, self.settings.lag_time_max) else { continue };
            let leaving = view.out_of_sync(self.node_id, ctx.now.mono);
            if !leaving.is_empty() && !awaited.contains(&ix) {
                for follower in view.followers.iter().filter(|follower| leaving.contains(&follower.id)) {
                    let Some(timer) = follower.lag_timer(view.max_lag) else { continue };
                    ctx.out.event(|| Event::TimerExpired { peer: Peer::Follower(follower.id), timer });
                }
                self.propose_isr(ctx, ix, PendingIsr::Shrink(leaving));
            }
        }
    }

    fn propose_isr(&mut self, _ctx: &mut Ctx<'_>, ix: PartitionIx, change: PendingIsr) {
        let proposal = self.table.get_mut(ix).propose(change);
        self.alter.unsent.insert(ix, proposal);
    }

    /// Sends unsent proposals, unless a request is in flight or in backoff.
    #[inline]
    pub(super) fn send_alter_partitions(&mut self, ctx: &mut Ctx<'_>) {
        if self.alter.unsent.is_empty() || self.alter.in_flight.is_some() || self.alter.retry_at.is_some() {
            return;
        }
        self.send_proposals(ctx);
    }

    #[cold]
    #[inline(never)]
    fn send_proposals(&mut self, ctx: &mut Ctx<'_>) {
        let mut request = AlterPartitionRequest {
            broker_id: self.node_id,
            broker_epoch: self.broker_epoch,
            ..AlterPartitionRequest::default()
        };
        let mut sent = Vec::new();
        for (ix, proposal) in core::mem::take(&mut self.alter.unsent) {
            let Some(partition) = self.table.try_get(ix) else { continue };
            let Some(leader_state) = &partition.leader_state else { continue };
            if leader_state.proposal != proposal || leader_state.isr.pending.is_none() {
                continue;
            }
            sent.push(SentProposal { topic_id: partition.topic_id, index: partition.index, ix, proposal });
            let with_epoch = |id: i32| BrokerState {
                broker_id: id,
                // The broker epoch of a member that has not fetched from this leader yet is unknown. If that
                // broker dies, the controller removes it from the ISR, and this request fails on its
                // partition epoch.
                broker_epoch: match id == self.node_id {
                    true => self.broker_epoch,
                    false => leader_state.follower(id).and_then(|f| f.broker_epoch).unwrap_or(-1),
                },
            };
            let data = PartitionData {
                partition_index: partition.index,
                leader_epoch: partition.leader_epoch,
                new_isr_with_epochs: leader_state.isr.proposed().into_iter().map(with_epoch).collect(),
                // An uncleanly elected leader needs no further recovery, and reports that with its first
                // change.
                leader_recovery_state: 0,
                partition_epoch: partition.partition_epoch,
                ..PartitionData::default()
            };
            match request.topics.iter_mut().find(|t| t.topic_id == partition.topic_id) {
                Some(topic) => topic.partitions.push(data),
                None => request
                    .topics
                    .push(TopicData { topic_id: partition.topic_id, partitions: alloc::vec![data] }),
            }
        }
        if sent.is_empty() {
            return;
        }
        self.alter.in_flight = Some(sent);
        let call = Call::AlterPartition(AlterPartitionCall::AlterPartition);
        ctx.net.call_controller(ctx.now, ctx.out, &request, ALTER_PARTITION_VERSION, call);
    }

    /// Handles the outcome of an AlterPartition or AssignReplicasToDirs request.
    pub fn handle_alter_partition_outcome(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        call: AlterPartitionCall,
        outcome: CallOutcome,
    ) {
        match call {
            AlterPartitionCall::AlterPartition => self.on_alter_partition_response(ctx, image, outcome),
            AlterPartitionCall::AssignReplicasToDirs => self.on_assignments_response(ctx, outcome),
        }
        self.finish_input(ctx, image);
    }

    fn on_alter_partition_response(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        outcome: CallOutcome,
    ) {
        let sent = self.alter.in_flight.take().expect("an outcome implies a request in flight");
        let response = decode(outcome);
        match response {
            Some(response) => {
                for sent in sent {
                    let decision = (response.topics.iter().filter(|t| t.topic_id == sent.topic_id))
                        .flat_map(|t| &t.partitions)
                        .find(|p| p.partition_index == sent.index);
                    match decision {
                        Some(decision) => self.on_proposal_result(ctx, image, sent, decision),
                        None => self.retry_proposal(sent),
                    }
                }
            }
            None => {
                self.alter.retry_at =
                    Some(ctx.now.mono + ctx.net.retry_backoff(ChannelId::AlterPartition, 0));
                sent.into_iter().for_each(|sent| self.retry_proposal(sent));
            }
        }
    }

    fn retry_proposal(&mut self, sent: SentProposal) {
        self.alter.unsent.entry(sent.ix).or_insert(sent.proposal);
    }

    /// Applies the controller's response for one proposal.
    fn on_proposal_result(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        sent: SentProposal,
        decision: &Decision,
    ) {
        let Some(partition) = self.table.try_get_mut(sent.ix) else { return };
        let same = partition.topic_id == sent.topic_id && partition.index == sent.index;
        let Some(leader_state) =
            partition.leader_state.as_mut().filter(|l| same && l.proposal == sent.proposal)
        else {
            return;
        };
        if leader_state.isr.pending.is_none() {
            // A metadata update has already resolved the proposal.
            return;
        }
        match ErrorCode(decision.error_code) {
            ErrorCode::NONE => {
                if decision.leader_epoch != partition.leader_epoch
                    || decision.partition_epoch < partition.partition_epoch
                {
                    return;
                }
                let before = core::mem::replace(&mut leader_state.isr, IsrState::committed(&decision.isr));
                partition.partition_epoch = decision.partition_epoch;
                self.on_isr_committed(ctx, image, sent.ix, &before.committed);
            }
            // The epochs were current and the controller changed nothing, so the committed ISR still applies.
            ErrorCode::OPERATION_NOT_ATTEMPTED | ErrorCode::INELIGIBLE_REPLICA => {
                leader_state.isr.pending = None
            }
            // The controller has newer state, which a metadata update will deliver. Until then, assume that
            // the proposal may have been applied.
            ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
            | ErrorCode::UNKNOWN_TOPIC_ID
            | ErrorCode::FENCED_LEADER_EPOCH
            | ErrorCode::INVALID_UPDATE_VERSION
            | ErrorCode::INVALID_REQUEST
            | ErrorCode::NEW_LEADER_ELECTED => {}
            _ => self.retry_proposal(sent),
        }
    }

    /// Handles a newly committed ISR: the high watermark may advance, and fetches of followers outside of the
    /// ISR are evaluated again.
    pub(super) fn on_isr_committed(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        ix: PartitionIx,
        before: &[i32],
    ) {
        let partition = self.table.get(ix);
        let after = &partition.leader_state.as_ref().expect("only a leader's ISR is committed").isr.committed;
        let sorted = |ids: &[i32]| {
            let mut ids = BrokerIds::from(ids);
            ids.sort_unstable();
            ids
        };
        if sorted(before) != sorted(after) {
            let (name, from, to) = (|| partition.name(), || before.to_vec(), || after.to_vec());
            ctx.out.event(|| match before.iter().all(|id| after.contains(id)) {
                true => Event::IsrExpanded { partition: name(), from: from(), to: to() },
                false => Event::IsrShrunk { partition: name(), from: from(), to: to() },
            });
            self.notify_changed(ix, false);
        }
        self.advance_high_watermark(ctx, image, ix);
    }
}

/// Decodes the response. Returns `None` if the entire request failed and must be retried.
fn decode(outcome: CallOutcome) -> Option<AlterPartitionResponse> {
    let CallOutcome::Response { body, version } = outcome else { return None };
    let response = AlterPartitionResponse::decode(&mut Reader::new(&body), version).ok()?;
    (response.error_code == 0).then_some(response)
}
