//! Truncation of a follower whose log is not a prefix of the leader's, and resetting of an out-of-range fetch
//! offset.
//!
//! The leader's fetch response contains the diverging epoch (KIP-595). An out-of-range offset is reset as in
//! Kafka's `AbstractFetcherThread.fetchOffsetAndTruncate`, which requests the leader's end offset first and
//! then its start offset.

use wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::{ListOffsetsRequest, ListOffsetsResponse};
use wire::{ErrorCode, Message, Reader};

use super::ReplicaManager;
use super::fetcher::FetchError;
use super::fetcher_state::State;
use super::offsets::{EARLIEST_TIMESTAMP, LATEST_TIMESTAMP};
use super::partition::PartitionIx;
use crate::ctx::Ctx;
use crate::event::Event;
use crate::log::{EpochEnd, Log};
use crate::net::{Call, CallOutcome, FetchCall, FetchCallKind, Peer};

const LIST_OFFSETS_VERSION: i16 = 11;

impl ReplicaManager {
    #[cold]
    #[inline(never)]
    pub(super) fn truncate_to_leader(
        &mut self,
        ctx: &mut Ctx<'_>,
        ix: PartitionIx,
        leader: EpochEnd,
    ) -> Result<(), FetchError> {
        let to = truncation_offset(self.table.get(ix).log(), leader);
        self.truncate(ctx, ix, to)
    }

    /// Truncates a follower's log.
    pub(super) fn truncate(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx, to: i64) -> Result<(), FetchError> {
        let log = self.table.get_mut(ix).log_mut();
        let high_watermark = log.high_watermark();
        let truncation = match log.truncate_to(ctx.now, ctx.disk, ctx.codecs, to) {
            Ok(truncation) => truncation,
            Err(error) => {
                self.on_log_error(ctx, ix, &error);
                return Err(FetchError::Fatal);
            }
        };
        if truncation.from == truncation.to {
            // Empty epochs may still have been removed from the checkpoint.
            self.after_log_change(ix);
        } else {
            let partition = self.table.get(ix);
            ctx.out.event(|| Event::LogTruncated {
                partition: partition.name(),
                from: truncation.from,
                to: truncation.to,
                high_watermark,
            });
            self.on_log_truncated(ctx, ix);
        }
        Ok(())
    }

    /// Deletes a follower's entire log and restarts it at `offset`, because the leader no longer has the
    /// records that follow it.
    fn truncate_fully(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx, offset: i64) -> Result<(), FetchError> {
        let from = self.table.get(ix).log().log_start_offset();
        self.restart_log(ctx, ix, offset)?;

        let partition = self.table.get(ix);
        ctx.out.event(|| Event::LogStartOffsetAdvanced {
            partition: partition.name(),
            from,
            to: offset,
            expired: false,
        });
        self.on_log_truncated(ctx, ix);
        Ok(())
    }

    /// Replaces a follower's log with an empty one that ends at `offset`.
    pub(super) fn restart_log(
        &mut self,
        ctx: &mut Ctx<'_>,
        ix: PartitionIx,
        offset: i64,
    ) -> Result<(), FetchError> {
        let log = self.table.get_mut(ix).log_mut();
        let from = log.log_end_offset();
        let high_watermark = log.high_watermark();
        if let Err(error) = log.truncate_fully_and_start_at(ctx.now, ctx.disk, offset) {
            self.on_log_error(ctx, ix, &error);
            return Err(FetchError::Fatal);
        }
        let partition = self.table.get(ix);
        ctx.out.event(|| Event::LogTruncated {
            partition: partition.name(),
            from,
            to: offset,
            high_watermark,
        });
        Ok(())
    }

    fn on_log_truncated(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx) {
        self.after_log_change(ix);
        self.lower_flush_barrier(ix);
        let dir = self.table.get(ix).dir;
        self.checkpoint_recovery_points(ctx, dir);
        self.notify_changed(ix, true);
        self.truncate_future_log(ctx, ix);
    }

    /// Lowers the flush barrier to the truncated log end. If that is already durable, no flush will follow,
    /// so the fetcher resumes now.
    fn lower_flush_barrier(&mut self, ix: PartitionIx) {
        let partition = self.table.get_mut(ix);
        let (end, durable) = (partition.log().log_end_offset(), partition.log().recovery_point());
        let Some(barrier) = &mut partition.flush_barrier else { return };
        *barrier = end.min(*barrier);
        if durable >= *barrier {
            partition.flush_barrier = None;
            self.on_follower_flushed(ix);
        }
    }

    // --- out of range

    #[cold]
    #[inline(never)]
    pub(super) fn send_list_offsets(&mut self, ctx: &mut Ctx<'_>, call: FetchCall) {
        let (partition, leader_epoch, timestamp) = match call.kind {
            FetchCallKind::LatestOffset { partition, leader_epoch } => {
                (partition, leader_epoch, LATEST_TIMESTAMP)
            }
            FetchCallKind::EarliestOffset { partition, leader_epoch } => {
                (partition, leader_epoch, EARLIEST_TIMESTAMP)
            }
            FetchCallKind::Records => unreachable!("records are requested with Fetch, not ListOffsets"),
        };
        let fetcher = self.fetchers.get_by_call(&call).expect("the caller looked up the fetcher");
        let slot = fetcher.find(partition).expect("the caller looked up the partition");
        let name = self.table.get(fetcher.get(slot).partition_ix).topic.clone();
        let request = ListOffsetsRequest {
            replica_id: self.node_id,
            topics: alloc::vec![ListOffsetsTopic {
                name: (&*name).into(),
                partitions: alloc::vec![ListOffsetsPartition {
                    partition_index: partition.partition,
                    current_leader_epoch: leader_epoch,
                    timestamp,
                }],
            }],
            ..ListOffsetsRequest::default()
        };
        let to = Peer::Broker(call.leader);
        ctx.net.call(ctx.now, ctx.out, to, &request, LIST_OFFSETS_VERSION, Call::Fetcher(call));
    }

    #[cold]
    #[inline(never)]
    pub(super) fn on_list_offsets_response(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: &FetchCall,
        outcome: CallOutcome,
    ) {
        let (FetchCallKind::LatestOffset { partition: id, leader_epoch }
        | FetchCallKind::EarliestOffset { partition: id, leader_epoch }) = call.kind
        else {
            unreachable!("the caller passes only ListOffsets calls")
        };
        let retry_at = ctx.now.mono + self.settings.fetch_backoff;
        let fetcher = self.fetchers.get_by_call(call).expect("the caller looked up the fetcher");
        fetcher.blocking_ops -= 1;
        // A leadership change in the meantime may have reset the fetch state.
        let Some(slot) = fetcher.find(id) else { return };
        if fetcher.get(slot).state != State::Resetting || fetcher.get(slot).leader_epoch != leader_epoch {
            return;
        }
        let ix = fetcher.get(slot).partition_ix;
        let leader_offset = match decode_offset(outcome) {
            Ok(offset) => offset,
            Err(error) => {
                self.emit_fetch_failed(ctx, ix, error);
                if error == ErrorCode::FENCED_LEADER_EPOCH {
                    self.stop_fetching(ix);
                } else {
                    self.fetchers.delay(call, slot, retry_at);
                }
                return;
            }
        };
        let local_end = self.table.get(ix).log().log_end_offset();
        let result = match call.kind {
            FetchCallKind::LatestOffset { .. } if leader_offset < local_end => {
                self.truncate(ctx, ix, leader_offset)
            }
            FetchCallKind::LatestOffset { .. } => {
                let fetcher = self.fetchers.get_by_call(call).expect("the fetcher was looked up above");
                fetcher.blocking_ops += 1;
                let kind = FetchCallKind::EarliestOffset { partition: id, leader_epoch };
                return self.send_list_offsets(ctx, FetchCall { kind, ..*call });
            }
            _ if leader_offset > local_end => self.truncate_fully(ctx, ix, leader_offset),
            _ => Ok(()),
        };
        if result.is_err() {
            return;
        }
        let Some(fetcher) = self.fetchers.get_by_call(call) else { return };
        let Some(slot) = fetcher.find(id) else { return };
        // A follower truncated to the leader's end is in sync. Otherwise the next response determines the
        // lag.
        fetcher.get(slot).lag = matches!(call.kind, FetchCallKind::LatestOffset { .. }).then_some(0);
        fetcher.resume(slot);
        self.update_fetch_position(call, slot);
    }
}

/// Returns the truncation offset, given the leader's end of the largest epoch not above the follower's latest
/// (KIP-279). If the follower does not have that epoch, this is an intermediate step, and the next fetch uses
/// the epoch below it.
fn truncation_offset(log: &Log, leader: EpochEnd) -> i64 {
    let end = log.log_end_offset();
    let local = log.end_offset_for_epoch(leader.epoch);
    if local.epoch < 0 || local.offset < 0 {
        leader.offset.min(end)
    } else if local.epoch != leader.epoch {
        local.offset.min(end)
    } else {
        local.offset.min(leader.offset).min(end)
    }
}

fn decode_offset(outcome: CallOutcome) -> Result<i64, ErrorCode> {
    let CallOutcome::Response { body, version } = outcome else { return Err(ErrorCode::NETWORK_EXCEPTION) };
    let mut reader = Reader::new(&body);
    let response =
        ListOffsetsResponse::decode(&mut reader, version).map_err(|_| ErrorCode::UNKNOWN_SERVER_ERROR)?;
    let partition = response.topics.iter().flat_map(|t| &t.partitions).next();
    let partition = partition.ok_or(ErrorCode::UNKNOWN_SERVER_ERROR)?;
    match ErrorCode(partition.error_code) {
        ErrorCode::NONE => Ok(partition.offset),
        error => Err(error),
    }
}
