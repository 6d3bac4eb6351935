//! Replica fetchers: one for each broker that leads partitions which this broker follows.
//!
//! Follows Kafka's `AbstractFetcherThread`, `ReplicaFetcherThread`, `RemoteLeaderEndPoint` and
//! `FetchSessionHandler`: one Fetch at a time, in a fetch session (KIP-227), with leader epochs (KIP-320) and
//! truncation on a diverging epoch in the response (KIP-595). After a transient error a partition backs off
//! for `replica.fetch.backoff.ms`; after a permanent one it stops until its leadership changes. A throttled,
//! out-of-sync partition is left out of requests while the follower quota is exceeded (KIP-73).
//!
//! The cost of a round trip is proportional to what changed: a request lists only partitions whose position
//! moved, and a response only those with updates.

use alloc::vec::Vec;
use wire::fast_path::fetch::{self, FetchParams};
use wire::sans_io::Instant;
use wire::{ApiKey, ErrorCode, Reader, Rope};

use super::ReplicaManager;
use super::fetch_codec::{self, FetchedPartition};
use super::fetcher_state::{Fetcher, Fetchers, PartitionFetchState, State, last_fetched_epoch};
use super::partition::PartitionIx;
use crate::ctx::Ctx;
use crate::event::Event;
use crate::log::{AppendError, AppendInfo};
use crate::metadata::{MetadataImage, TopicIdPartition};
use crate::net::{Call, CallOutcome, ChannelId, FetchCall, FetchCallKind, Peer};

/// A replica's fetch position at the time of the request.
#[derive(Clone, Copy, Debug)]
struct Position {
    ix: PartitionIx,
    epoch: i32,
    offset: i64,
}

/// Failure of a fetch for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FetchError {
    /// The fetch offset is outside of the leader's log.
    OutOfRange,
    /// Transient error; retry after a backoff.
    Retry,
    /// Permanent until the leadership changes.
    Fatal,
}

impl ReplicaManager {
    /// Stops following a partition's leader.
    #[cold]
    #[inline(never)]
    pub(super) fn stop_fetching(&mut self, ix: PartitionIx) {
        let Some(leader) = self.fetchers.leader_of.remove(&ix) else { return };
        let partition = self.table.get(ix);
        let id = TopicIdPartition { topic_id: partition.topic_id, partition: partition.index };
        let fetcher = self.fetchers.get_by_leader(leader).expect("every followed partition has a fetcher");
        let before = fetcher.deadline();
        fetcher.remove(id);
        if fetcher.deadline() != before {
            self.fetchers.update_deadline();
        }
        self.fetchers.schedule_send(leader);
    }

    /// Starts fetching from the partition's leader at the local log end offset.
    ///
    /// A log without leader epochs cannot be compared with the leader's, so it is first truncated to its high
    /// watermark.
    pub(super) fn start_fetching(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx) {
        let partition = self.table.get(ix);
        let log = partition.log();
        if last_fetched_epoch(log).is_none() && log.high_watermark() < log.log_end_offset() {
            let to = log.high_watermark();
            if self.truncate(ctx, ix, to).is_err() {
                return;
            }
        }
        let partition = self.table.get(ix);
        let log = partition.log();
        let partition_state = PartitionFetchState {
            partition_ix: ix,
            id: TopicIdPartition { topic_id: partition.topic_id, partition: partition.index },
            leader_epoch: partition.leader_epoch,
            fetch_offset: log.log_end_offset(),
            last_fetched_epoch: last_fetched_epoch(log),
            lag: None,
            state: State::Fetching,
            requested: None,
            changed: false,
            flushing: false,
        };
        let leader = partition.leader;
        self.fetchers.last_fetcher_id += 1;
        let fetcher_id = self.fetchers.last_fetcher_id;
        self.fetchers
            .by_leader
            .entry(leader)
            .or_insert_with(|| Fetcher::new(fetcher_id))
            .add(partition_state);
        self.fetchers.leader_of.insert(ix, leader);
        self.track_follower_throttle(ix);
        self.fetchers.schedule_send(leader);
    }

    /// Makes the fetcher check the follower quota for this partition if the topic's list includes it.
    /// Partitions that are no longer listed are dropped at the next check.
    pub(super) fn track_follower_throttle(&mut self, ix: PartitionIx) {
        let partition = self.table.get(ix);
        if !partition.throttled.follower {
            return;
        }
        let Some(leader) = self.fetchers.leader_of.get(&ix) else { return };
        let id = TopicIdPartition { topic_id: partition.topic_id, partition: partition.index };
        let fetcher =
            self.fetchers.by_leader.get_mut(leader).expect("every followed partition has a fetcher");
        let slot = fetcher.find(id).expect("a followed partition is in its fetcher");
        fetcher.throttle_listed.insert(slot);
    }

    /// Resumes a fetcher that was waiting for a follower's append to become durable.
    pub(super) fn on_follower_flushed(&mut self, ix: PartitionIx) {
        let Some(&leader) = self.fetchers.leader_of.get(&ix) else { return };
        let partition = self.table.get(ix);
        let id = TopicIdPartition { topic_id: partition.topic_id, partition: partition.index };
        let fetcher =
            self.fetchers.by_leader.get_mut(&leader).expect("every followed partition has a fetcher");
        let slot = fetcher.find(id).expect("a followed partition is in its fetcher");
        if core::mem::replace(&mut fetcher.get(slot).flushing, false) {
            fetcher.blocking_ops -= 1;
            self.fetchers.schedule_send(leader);
        }
    }

    /// Stops all fetchers for shutdown.
    pub(super) fn stop_fetchers(&mut self, ctx: &mut Ctx<'_>) {
        self.fetchers.leader_of.clear();
        self.fetchers.to_send.clear();
        for (leader, _) in core::mem::take(&mut self.fetchers.by_leader) {
            ctx.net.shut_down_channel(ctx.now, ctx.out, ChannelId::Fetcher { leader });
        }
        self.fetchers.update_deadline();
    }

    /// Sends a request from each fetcher that is ready, and removes fetchers without partitions.
    #[inline]
    pub(super) fn send_fetches(&mut self, ctx: &mut Ctx<'_>) {
        while let Some(leader) = self.fetchers.to_send.pop() {
            self.send_fetch(ctx, leader);
        }
    }

    /// Pauses or resumes throttled out-of-sync partitions, according to the follower quota.
    #[cold]
    #[inline(never)]
    fn apply_follower_throttle(&mut self, now: Instant, leader: i32) {
        let fetcher = self.fetchers.by_leader.get_mut(&leader).expect("the caller looked up the fetcher");
        let exceeded = self.quotas.follower.exceeded(now);
        for slot in fetcher.throttle_listed.iter().copied().collect::<Vec<_>>() {
            let partition_state = fetcher.get(slot);
            let listed = self.table.get(partition_state.partition_ix).throttled.follower;
            let paused = listed && exceeded && !partition_state.is_in_sync();
            match partition_state.state {
                State::Fetching if paused => fetcher.pause_for_quota(slot),
                State::Throttled if !paused => fetcher.resume(slot),
                _ => {}
            }
            if !listed {
                fetcher.throttle_listed.remove(&slot);
            }
        }
    }

    #[inline(never)]
    fn send_fetch(&mut self, ctx: &mut Ctx<'_>, leader: i32) {
        let Some(mut fetcher) = self.fetchers.get_by_leader(leader) else { return };
        if fetcher.len == 0 {
            self.fetchers.by_leader.remove(&leader);
            self.fetchers.update_deadline();
            return ctx.net.shut_down_channel(ctx.now, ctx.out, ChannelId::Fetcher { leader });
        }
        if !fetcher.epoch_syncs.is_idle() {
            fetcher.epoch_syncs.advance(ctx.now.mono, ctx.disk);
            self.fetchers.update_deadline();
            fetcher = self.fetchers.by_leader.get_mut(&leader).expect("the fetcher was looked up above");
        }
        if fetcher.in_flight || fetcher.blocking_ops > 0 || !fetcher.epoch_syncs.is_idle() {
            return;
        }
        if !fetcher.throttle_listed.is_empty() {
            self.apply_follower_throttle(ctx.now.mono, leader);
            fetcher = self.fetchers.by_leader.get_mut(&leader).expect("the fetcher was looked up above");
        }
        let params = FetchParams {
            replica_id: self.node_id,
            replica_epoch: self.broker_epoch,
            max_wait_ms: self.settings.fetch_wait_max_ms,
            min_bytes: self.settings.fetch_min_bytes,
            max_bytes: self.settings.fetch_response_max_bytes,
            isolation_level: 0,
            session_id: fetcher.session_id,
            session_epoch: fetcher.session_epoch,
        };
        let forgotten = fetcher.build_partition_list(&self.table, self.settings.fetch_max_bytes);
        let had_timer = fetcher.quota_check_at.take().is_some();
        if fetcher.in_session.is_empty() && forgotten.is_empty() {
            // No response will trigger another quota check, so set a timer.
            let throttled = |f: &PartitionFetchState| f.state == State::Throttled;
            let needs_timer =
                !fetcher.throttle_listed.is_empty() && fetcher.partitions.iter().any(|(_, f)| throttled(f));
            fetcher.quota_check_at = needs_timer.then(|| ctx.now.mono + self.settings.fetch_backoff);
            if needs_timer || had_timer {
                self.fetchers.update_deadline();
            }
            return;
        }
        fetcher.in_flight = true;
        let call = Call::Fetcher(FetchCall { leader, fetcher_id: fetcher.id, kind: FetchCallKind::Records });
        let to = Some(Peer::Broker(leader));
        let api = (ApiKey::Fetch, fetch_codec::VERSION);
        ctx.net.call_with(ctx.now, ctx.out, to, api, call, |correlation_id, client_id| {
            fetch_codec::encode(correlation_id, client_id, &params, &fetcher.request_partitions, &forgotten)
        });
        if had_timer {
            self.fetchers.update_deadline();
        }
    }

    /// Handles the outcome of a fetcher's request.
    pub fn handle_fetch_outcome(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        call: FetchCall,
        outcome: CallOutcome,
    ) {
        if self.fetchers.get_by_call(&call).is_some() {
            match call.kind {
                FetchCallKind::Records => self.on_fetch_response(ctx, image, &call, outcome),
                FetchCallKind::LatestOffset { .. } | FetchCallKind::EarliestOffset { .. } => {
                    self.on_list_offsets_response(ctx, &call, outcome);
                }
            }
            self.fetchers.schedule_send(call.leader);
        }
        self.finish_input(ctx, image);
    }

    fn on_fetch_response(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        call: &FetchCall,
        outcome: CallOutcome,
    ) {
        let fetcher = self.fetchers.get_by_call(call).expect("the caller looked up the fetcher");
        assert!(
            core::mem::replace(&mut fetcher.in_flight, false),
            "got a fetch response without a fetch in flight"
        );
        let mut fast = fetch::Response::default();
        let fast = match &outcome {
            CallOutcome::Response { body, version: fetch::VERSION } => fast.read(&mut Reader::new(body)),
            _ => None,
        };
        let Some(&mut fetch::Response { session_id, topic_id, ref mut partitions }) = fast else {
            return self.on_fetch_response_general(ctx, image, call, &outcome);
        };
        let partition_ids = partitions
            .iter()
            .map(|partition_ids| TopicIdPartition { topic_id, partition: partition_ids.index });
        if fetcher.on_session_response(ErrorCode::NONE, session_id, partition_ids) {
            for partition in partitions {
                self.on_partition_response(
                    ctx,
                    image,
                    call,
                    &FetchedPartition::from_fast_path(topic_id, partition),
                );
            }
        }
    }

    #[inline(never)]
    fn on_fetch_response_general(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        call: &FetchCall,
        outcome: &CallOutcome,
    ) {
        let retry_at = ctx.now.mono + self.settings.fetch_backoff;
        let fetcher = self.fetchers.get_by_call(call).expect("the caller looked up the fetcher");
        let response = match outcome {
            CallOutcome::Response { body, version } => fetch_codec::decode(body, *version).ok(),
            CallOutcome::TimedOut | CallOutcome::Disconnected => None,
        };
        let Some(response) = response else {
            fetcher.reset_session(true);
            fetcher.delay_all(retry_at);
            return self.fetchers.update_deadline();
        };
        let partition_ids = response.partitions.iter().map(|fetched| fetched.id);
        if !fetcher.on_session_response(response.error, response.session_id, partition_ids) {
            if response.error == ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR {
                fetcher.delay_all(retry_at);
                self.fetchers.update_deadline();
            }
            return;
        }
        for fetched in &response.partitions {
            self.on_partition_response(ctx, image, call, fetched);
        }
    }

    fn on_partition_response(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        call: &FetchCall,
        fetched: &FetchedPartition,
    ) {
        let id = fetched.id;
        // A log directory failure in the meantime may have removed the fetcher or the partition.
        let Some(fetcher) = self.fetchers.get_by_call(call) else { return };
        let Some(slot) = fetcher.find(id) else { return };
        let partition_state = fetcher.get(slot);
        if partition_state.state != State::Fetching
            || partition_state.requested != Some((partition_state.fetch_offset, partition_state.leader_epoch))
        {
            return;
        }
        let (ix, epoch) = (partition_state.partition_ix, partition_state.leader_epoch);
        let position = Position { ix, epoch, offset: partition_state.fetch_offset };
        let result = match (fetched.error, fetched.diverging) {
            (ErrorCode::NONE, Some(end)) => self.truncate_to_leader(ctx, ix, end),
            (ErrorCode::NONE, None) => self.append_fetched(ctx, image, (call, slot), position, fetched),
            (error, _) => {
                self.emit_fetch_failed(ctx, ix, error);
                Err(match error {
                    ErrorCode::OFFSET_OUT_OF_RANGE => FetchError::OutOfRange,
                    // The leader has a newer epoch, which a metadata update will deliver.
                    ErrorCode::FENCED_LEADER_EPOCH => FetchError::Fatal,
                    _ => FetchError::Retry,
                })
            }
        };
        // Requests waiting for these records were completed above, and their reads may have taken a log
        // directory offline.
        let Some(fetcher) = self.fetchers.get_by_call(call) else { return };
        let Some(partition_state) =
            fetcher.partitions.get_mut(slot).filter(|partition_state| partition_state.id == id)
        else {
            return;
        };
        match result {
            Ok(()) => {
                let partition = self.table.get(ix);
                if fetched.diverging.is_none()
                    && (partition_state.lag.is_none() || !fetched.records.is_empty())
                {
                    partition_state.lag =
                        Some((fetched.high_watermark - partition.log().log_end_offset()).max(0));
                }
                fetcher.move_to_log_end(slot, partition);
            }
            Err(FetchError::OutOfRange) => {
                fetcher.get(slot).state = State::Resetting;
                fetcher.blocking_ops += 1;
                let kind = FetchCallKind::LatestOffset { partition: id, leader_epoch: epoch };
                self.send_list_offsets(ctx, FetchCall { kind, ..*call });
            }
            Err(FetchError::Fatal) => self.stop_fetching(ix),
            Err(FetchError::Retry) => {
                self.fetchers.delay(call, slot, ctx.now.mono + self.settings.fetch_backoff)
            }
        }
    }

    /// Moves the fetch position to the new log end offset.
    pub(super) fn update_fetch_position(&mut self, call: &FetchCall, slot: u32) {
        let Some(fetcher) = self.fetchers.get_by_call(call) else { return };
        let partition = self.table.get(fetcher.get(slot).partition_ix);
        fetcher.move_to_log_end(slot, partition);
    }

    /// Appends the fetched records, then adopts the leader's high watermark and log start offset.
    #[inline(always)]
    fn append_fetched(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        (call, slot): (&FetchCall, u32),
        Position { ix, epoch, offset }: Position,
        data: &FetchedPartition,
    ) -> Result<(), FetchError> {
        assert_eq!(
            offset,
            self.table.get(ix).log().log_end_offset(),
            "the fetch offset must equal the log end offset"
        );
        let records = Some(&data.records).filter(|r| !r.is_empty());
        if let Some(records) = records {
            let latest_epoch = self.table.get(ix).log().latest_epoch();
            let info = self.append_as_follower(ctx, ix, records, epoch)?;
            if self.table.get(ix).log().latest_epoch() != latest_epoch {
                self.await_epoch_syncs(call, ix, latest_epoch);
            }
            if self.table.get(ix).throttled.follower {
                self.quotas.follower.record(records.len(), ctx.now.mono);
            }
            let partition = self.table.get(ix);
            ctx.out.event(|| Event::RecordsAppended {
                partition: partition.name(),
                base_offset: info.base_offset,
                log_end_offset: info.last_offset + 1,
                epoch: partition.log().latest_epoch().unwrap_or(-1),
                as_leader: false,
                batches: info.marks,
            });
            self.after_log_change(ix);
        }
        let log = self.table.get_mut(ix).log_mut();
        let from = log.high_watermark();
        if log.update_high_watermark(data.high_watermark) {
            let partition = self.table.get(ix);
            let to = partition.log().high_watermark();
            ctx.out.event(|| Event::HighWatermarkAdvanced {
                partition: partition.name(),
                from,
                to,
                as_leader: false,
            });
            if !partition.watchers.is_empty() {
                self.notify_high_watermark(ctx, ix);
            }
        }
        let log = self.table.get(ix).log();
        if data.log_start_offset > log.log_start_offset() && data.log_start_offset <= log.high_watermark() {
            self.raise_log_start(ctx, ix, data.log_start_offset);
            // Report it in the next request, since a DeleteRecords on the leader may be waiting for it.
            if let Some(fetcher) = self.fetchers.get_by_call(call) {
                fetcher.mark_changed(slot);
            }
        }
        self.table.get(ix).check_invariants(self.node_id);
        self.complete_ready(ctx, image);
        Ok(())
    }

    #[inline(always)]
    fn append_as_follower(
        &mut self,
        ctx: &mut Ctx<'_>,
        ix: PartitionIx,
        records: &Rope,
        epoch: i32,
    ) -> Result<AppendInfo, FetchError> {
        let log = self.table.get_mut(ix).log_mut();
        match log.append_as_follower(ctx.now, ctx.disk, ctx.codecs, records, epoch) {
            Ok(info) => Ok(info),
            Err(error) => self.on_follower_append_error(ctx, ix, records, epoch, error),
        }
    }

    /// Makes the fetcher wait for one sync for each leader epoch that a log has got after `previous`.
    #[cold]
    #[inline(never)]
    fn await_epoch_syncs(&mut self, call: &FetchCall, ix: PartitionIx, previous: Option<i32>) {
        let Some(fetcher) = self.fetchers.get_by_call(call) else { return };
        let log = self.table.get(ix).log();
        for _ in log.epochs().iter().rev().take_while(|entry| Some(entry.epoch) > previous) {
            fetcher.epoch_syncs.push(log.dir());
        }
    }

    /// Handles an error from appending the leader's records.
    #[cold]
    #[inline(never)]
    fn on_follower_append_error(
        &mut self,
        ctx: &mut Ctx<'_>,
        ix: PartitionIx,
        records: &Rope,
        epoch: i32,
        error: AppendError,
    ) -> Result<AppendInfo, FetchError> {
        let log = self.table.get(ix).log();
        let mut result = Err(error);
        if let Err(AppendError::UnexpectedOffset { first_offset, .. }) = result
            && log.log_end_offset() == log.log_start_offset()
            && first_offset < log.log_end_offset()
        {
            // The leader's log start offset is inside a batch, so restart the empty log at that batch's base
            // offset.
            self.restart_log(ctx, ix, first_offset)?;
            let log = self.table.get_mut(ix).log_mut();
            result = log.append_as_follower(ctx.now, ctx.disk, ctx.codecs, records, epoch);
        }
        if result.is_err() {
            // The log may have been restarted or rolled before the error.
            self.after_log_change(ix);
        }
        result.map_err(|error| match error {
            AppendError::Disk(error) => {
                let dir = self.table.get(ix).dir;
                self.fail_log_dir(ctx, dir, &alloc::format!("{error}"));
                FetchError::Fatal
            }
            AppendError::Corrupt { .. }
            | AppendError::InvalidRecord { .. }
            | AppendError::InvalidTimestamp { .. }
            | AppendError::UnsupportedCompression { .. } => {
                // The next fetch may return intact data.
                self.emit_fetch_failed(ctx, ix, ErrorCode::CORRUPT_MESSAGE);
                FetchError::Retry
            }
            AppendError::MessageTooLarge { .. }
            | AppendError::RecordListTooLarge { .. }
            | AppendError::OutOfOrderSequence { .. }
            | AppendError::InvalidProducerEpoch { .. }
            | AppendError::InvalidTxnState { .. }
            | AppendError::CoordinatorFenced { .. }
            | AppendError::UnexpectedOffset { .. } => {
                let partition = self.table.get(ix);
                let (name, end) = (partition.name(), partition.log().log_end_offset());
                ctx.event(|| Event::Warning {
                    text: alloc::format!(
                        "Unexpected error while processing data for partition {name} at offset {end}: {error}"
                    ),
                });
                self.emit_fetch_failed(ctx, ix, ErrorCode::UNKNOWN_SERVER_ERROR);
                FetchError::Fatal
            }
        })
    }

    /// Resumes partitions whose backoff has elapsed, and fetchers that have waited for the disk.
    pub(super) fn resume_delayed(&mut self, ctx: &mut Ctx<'_>) {
        let now = ctx.now.mono;
        if self.fetchers.deadline().is_none_or(|at| at > now) {
            return;
        }
        let Fetchers { by_leader, to_send, .. } = &mut self.fetchers;
        for (leader, fetcher) in by_leader {
            let mut any = false;
            while let Some(&(at, slot)) = fetcher.delayed.first()
                && at <= now
            {
                fetcher.delayed.pop_first();
                fetcher.resume(slot);
                any = true;
            }
            if fetcher.quota_check_at.is_some_and(|at| at <= now) {
                fetcher.quota_check_at = None;
                any = true;
            }
            if fetcher.epoch_syncs.deadline().is_some_and(|at| at <= now) {
                fetcher.epoch_syncs.advance(now, ctx.disk);
                any = true;
            }
            if any && !to_send.contains(leader) {
                to_send.push(*leader);
            }
        }
        self.fetchers.update_deadline();
    }
}
