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
use super::fetcher::{Asked, FetchCall, Trouble};
use super::following::State;
use super::offsets::{EARLIEST_TIMESTAMP, LATEST_TIMESTAMP};
use super::partition::PartitionIx;
use crate::ctx::Ctx;
use crate::event::Event;
use crate::log::{EpochEnd, Log};
use crate::net::{Call, CallOutcome, Peer};

const LIST_OFFSETS_VERSION: i16 = 11;

impl ReplicaManager {
    #[cold]
    #[inline(never)]
    pub(super) fn truncate_to_leader(
        &mut self,
        ctx: &mut Ctx<'_>,
        ix: PartitionIx,
        leader: EpochEnd,
    ) -> Result<(), Trouble> {
        let to = truncation_offset(self.table.get(ix).log(), leader);
        self.truncate(ctx, ix, to)
    }

    /// Truncates a follower's log.
    pub(super) fn truncate(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx, to: i64) -> Result<(), Trouble> {
        let log = self.table.get_mut(ix).log_mut();
        let high_watermark = log.high_watermark();
        let cut = match log.truncate_to(ctx.now, ctx.disk, ctx.codecs, to) {
            Ok(cut) => cut,
            Err(error) => {
                self.log_failed(ctx, ix, &error);
                return Err(Trouble::Failed);
            }
        };
        if cut.from == cut.to {
            // Empty epochs may still have been removed from the checkpoint.
            self.after_log_change(ix);
        } else {
            let partition = self.table.get(ix);
            ctx.out.event(|| Event::LogTruncated {
                partition: partition.name(),
                from: cut.from,
                to: cut.to,
                high_watermark,
            });
            self.log_truncated(ctx, ix);
        }
        Ok(())
    }

    /// Deletes a follower's entire log and restarts it at `offset`, because the leader no longer has the
    /// records that follow it.
    fn start_over(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx, at: i64) -> Result<(), Trouble> {
        let log = self.table.get_mut(ix).log_mut();
        let (start, from, high_watermark) =
            (log.log_start_offset(), log.log_end_offset(), log.high_watermark());
        if let Err(error) = log.truncate_fully_and_start_at(ctx.now, ctx.disk, at) {
            self.log_failed(ctx, ix, &error);
            return Err(Trouble::Failed);
        }
        let partition = self.table.get(ix);
        ctx.out.event(|| Event::LogTruncated { partition: partition.name(), from, to: at, high_watermark });
        let (from, to, expired) = (start, at, false);
        ctx.out.event(|| Event::LogStartOffsetAdvanced { partition: partition.name(), from, to, expired });
        self.log_truncated(ctx, ix);
        Ok(())
    }

    fn log_truncated(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx) {
        self.after_log_change(ix);
        self.lower_flush_barrier(ix);
        let dir = self.table.get(ix).dir;
        self.checkpoint_recovery_points(ctx, dir);
        self.notify_changed(ix, true);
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
            self.follower_flushed(ix);
        }
    }

    // --- out of range

    #[cold]
    #[inline(never)]
    pub(super) fn ask_offset(&mut self, ctx: &mut Ctx<'_>, call: FetchCall) {
        let (partition, leader_epoch, timestamp) = match call.what {
            Asked::LatestOffset { partition, leader_epoch } => (partition, leader_epoch, LATEST_TIMESTAMP),
            Asked::EarliestOffset { partition, leader_epoch } => {
                (partition, leader_epoch, EARLIEST_TIMESTAMP)
            }
            Asked::Records => unreachable!("records are requested with Fetch, not ListOffsets"),
        };
        let fetcher = self.fetchers.of_call(&call).expect("the caller looked up the fetcher");
        let slot = fetcher.find(partition).expect("the caller looked up the partition");
        let name = self.table.get(fetcher.get(slot).at).topic.clone();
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
        let (to, timeout) = (Peer::Broker(call.leader), self.settings.socket_timeout);
        ctx.net.call(ctx.now, ctx.out, to, &request, LIST_OFFSETS_VERSION, timeout, Call::Fetcher(call));
    }

    #[cold]
    #[inline(never)]
    pub(super) fn offset_arrived(&mut self, ctx: &mut Ctx<'_>, call: &FetchCall, outcome: CallOutcome) {
        let (Asked::LatestOffset { partition: id, leader_epoch }
        | Asked::EarliestOffset { partition: id, leader_epoch }) = call.what
        else {
            unreachable!("the caller passes only ListOffsets calls")
        };
        let retry_at = ctx.now.mono + self.settings.fetch_backoff;
        let fetcher = self.fetchers.of_call(call).expect("the caller looked up the fetcher");
        fetcher.busy -= 1;
        // A leadership change in the meantime may have reset the fetch state.
        let Some(slot) = fetcher.find(id) else { return };
        if fetcher.get(slot).state != State::Resetting || fetcher.get(slot).leader_epoch != leader_epoch {
            return;
        }
        let ix = fetcher.get(slot).at;
        let leaders = match offset_of(outcome) {
            Ok(offset) => offset,
            Err(error) => {
                self.fetch_failed(ctx, ix, error);
                if error == ErrorCode::FENCED_LEADER_EPOCH {
                    self.stop_fetching(ix);
                } else {
                    self.fetchers.delay(call, slot, retry_at);
                }
                return;
            }
        };
        let own_end = self.table.get(ix).log().log_end_offset();
        let result = match call.what {
            Asked::LatestOffset { .. } if leaders < own_end => self.truncate(ctx, ix, leaders),
            Asked::LatestOffset { .. } => {
                let fetcher = self.fetchers.of_call(call).expect("the fetcher was looked up above");
                fetcher.busy += 1;
                let what = Asked::EarliestOffset { partition: id, leader_epoch };
                return self.ask_offset(ctx, FetchCall { what, ..*call });
            }
            _ if leaders > own_end => self.start_over(ctx, ix, leaders),
            _ => Ok(()),
        };
        if result.is_err() {
            return;
        }
        let Some(fetcher) = self.fetchers.of_call(call) else { return };
        let Some(slot) = fetcher.find(id) else { return };
        // A follower truncated to the leader's end is in sync. Otherwise the next response determines the
        // lag.
        fetcher.get(slot).lag = matches!(call.what, Asked::LatestOffset { .. }).then_some(0);
        fetcher.resume(slot);
        self.position_moved(call, slot);
    }
}

/// Returns the truncation offset, given the leader's end of the largest epoch not above the follower's latest
/// (KIP-279). If the follower does not have that epoch, this is an intermediate step, and the next fetch uses
/// the epoch below it.
fn truncation_offset(log: &Log, leader: EpochEnd) -> i64 {
    let end = log.log_end_offset();
    let own = log.end_offset_for_epoch(leader.epoch);
    if own.epoch < 0 || own.offset < 0 {
        leader.offset.min(end)
    } else if own.epoch != leader.epoch {
        own.offset.min(end)
    } else {
        own.offset.min(leader.offset).min(end)
    }
}

fn offset_of(outcome: CallOutcome) -> Result<i64, ErrorCode> {
    let CallOutcome::Answered { body, version } = outcome else { return Err(ErrorCode::NETWORK_EXCEPTION) };
    let mut reader = Reader::new(&body);
    let response =
        ListOffsetsResponse::decode(&mut reader, version).map_err(|_| ErrorCode::UNKNOWN_SERVER_ERROR)?;
    let one = response.topics.iter().flat_map(|t| &t.partitions).next();
    let one = one.ok_or(ErrorCode::UNKNOWN_SERVER_ERROR)?;
    match ErrorCode(one.error_code) {
        ErrorCode::NONE => Ok(one.offset),
        error => Err(error),
    }
}
