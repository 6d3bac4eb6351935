//! Replication: the leader's handling of Fetch, and the follower's fetch loop (KIP-595, KIP-1166).
//!
//! A fetch carries the replica's log end offset and last epoch. The leader responds with the following
//! records, the point at which the logs diverge, or the snapshot that the replica needs first. If there is
//! nothing new, the fetch is parked until the next append, a new high watermark, or its timeout. A voter's
//! fetch implies that everything before its offset is flushed, so it is the acknowledgement from which the
//! leader computes the high watermark.

use alloc::format;
use alloc::string::ToString;
use wire::Rope;
use wire::batch::Batches;
use wire::error::ErrorCode;
use wire::sans_io::Instant;
use wire::timer::{Timer, TimerSetting};

use super::log::{FetchValidation, MAX_BATCH_BYTES};
use super::records::{BatchContent, read_batches, read_control_records};
use super::rpc::{
    Fetch, FetchData, FetchSnapshot, LeaderAndEpoch, QuorumDescription, ReplicaDescription, Request, Response,
};
use super::snapshot::{self, SnapshotName};
use super::state::{OffsetAndEpoch, Role};
use super::{Effect, Io, Raft, Signal};
use crate::event::{BatchMark, BatchMarks, Event, Peer};
use crate::log::AppendError;
use crate::mutant::Mutant;
use crate::net::RequestToken;

/// Maximum time that the leader may park a fetch.
const MAX_FETCH_WAIT_MS: i32 = 500;

/// A fetch parked at the leader.
#[derive(Clone, Copy, Debug)]
pub(super) struct ParkedFetch {
    token: RequestToken,
    fetch: Fetch,
    pub(super) deadline: Instant,
}

/// The leader's side.
impl Raft {
    /// Returns the response to a fetch, or parks the fetch if there is nothing new.
    pub(super) fn process_fetch(
        &mut self,
        io: &mut Io<'_>,
        token: RequestToken,
        fetch: Fetch,
    ) -> Option<Response> {
        let is_valid = fetch.max_wait_ms >= 0
            && fetch.from.offset >= 0
            && fetch.from.epoch >= 0
            && fetch.from.epoch <= fetch.epoch;
        if !is_valid {
            return Some(self.fetch_error_response(ErrorCode::INVALID_REQUEST));
        }
        let (status, fetched) = self.try_fetch(io, &fetch);
        let respond_now = status.error.is_error()
            || !fetched.records.is_empty()
            || fetch.max_wait_ms == 0
            || fetched.diverging.is_some()
            || fetched.snapshot.is_some()
            || fetch.high_watermark < fetched.high_watermark.unwrap_or(-1);
        if respond_now {
            return Some(Response::Fetch(status, fetched));
        }
        let deadline = io.now.mono.plus_millis(fetch.max_wait_ms as u64);
        self.parked.push(ParkedFetch { token, fetch, deadline });
        None
    }

    fn try_fetch(&mut self, io: &mut Io<'_>, fetch: &Fetch) -> (LeaderAndEpoch, FetchData) {
        let mut fetched = self.empty_fetched();
        if let Some(error) = self.validate_leader_request(fetch.epoch) {
            return (self.status(error), fetched);
        }
        if fetch.replica.id == self.config.node_id {
            return (self.status(ErrorCode::UNKNOWN_SERVER_ERROR), fetched);
        }
        let latest = self.log.latest_snapshot().filter(|id| id.offset > 0);
        let validity = match latest {
            // An empty log is filled faster from a snapshot than record by record.
            Some(latest) if fetch.from.offset == 0 => FetchValidation::Snapshot(latest),
            _ => self.log.validate(fetch.from),
        };
        match validity {
            FetchValidation::Valid => {
                let (end, max_bytes) = (self.log.end_offset(), fetch.max_bytes.max(0) as usize);
                if fetch.from.offset < end {
                    match self.log.read(io.disk, fetch.from.offset, end, max_bytes) {
                        Ok(records) => fetched.records = records,
                        Err(error) => {
                            self.warn(io, || format!("the metadata log: {error}"));
                            return (self.status(ErrorCode::UNKNOWN_SERVER_ERROR), fetched);
                        }
                    }
                }
                self.record_replica_fetch(io, fetch);
            }
            FetchValidation::Diverging(point) => fetched.diverging = Some(point),
            FetchValidation::Snapshot(id) => fetched.snapshot = Some(id),
        }
        fetched.high_watermark = self.quorum.high_watermark;
        (self.status(ErrorCode::NONE), fetched)
    }

    fn record_replica_fetch(&mut self, io: &mut Io<'_>, fetch: &Fetch) {
        if fetch.replica.id < 0 {
            return; // not a replica
        }
        let high_watermark = self.quorum.high_watermark;
        let Role::Leader(leader) = &mut self.quorum.role else { panic!("only a leader can serve fetches") };
        let moved = leader.on_fetch(fetch.replica, fetch.from.offset, high_watermark, io.now);
        if let Some(high_watermark) = moved {
            self.advance_high_watermark(io, high_watermark);
        }
    }

    /// Validates a request that only the leader of `epoch` can serve, and returns the error if there is one.
    pub(super) fn validate_leader_request(&self, epoch: i32) -> Option<ErrorCode> {
        let mine = self.quorum.epoch();
        if epoch < mine {
            Some(ErrorCode::FENCED_LEADER_EPOCH)
        } else if epoch > mine {
            Some(ErrorCode::UNKNOWN_LEADER_EPOCH)
        } else if !self.quorum.is_leader() {
            // Observers fetch from any peer to discover the leader.
            Some(ErrorCode::NOT_LEADER_OR_FOLLOWER)
        } else if self.shutdown.is_some() {
            Some(ErrorCode::BROKER_NOT_AVAILABLE)
        } else {
            None
        }
    }

    /// Completes the parked fetches for which there are new records or a new high watermark.
    pub(super) fn complete_parked(&mut self, io: &mut Io<'_>) {
        if self.parked.is_empty() || !self.quorum.is_leader() {
            return;
        }
        let mut i = 0;
        while i < self.parked.len() {
            let parked = &self.parked[i];
            let high_watermark = self.quorum.high_watermark.unwrap_or(-1);
            let ready = parked.fetch.from.offset < self.log.end_offset()
                || parked.fetch.high_watermark < high_watermark;
            if !ready {
                i += 1;
                continue;
            }
            let ParkedFetch { token, fetch, .. } = self.parked.remove(i);
            let (status, fetched) = self.try_fetch(io, &fetch);
            self.outbox.push(Effect::Reply(token, Response::Fetch(status, fetched)));
            // Rescan only if this fetch moved the high watermark, which may make earlier ones ready.
            if self.quorum.high_watermark.unwrap_or(-1) != high_watermark {
                i = 0;
            }
        }
    }

    /// Completes the parked fetches that have timed out, with an empty response.
    pub(super) fn expire_parked(&mut self, io: &mut Io<'_>) {
        let now = io.now.mono;
        let mut i = 0;
        while i < self.parked.len() {
            if self.parked[i].deadline > now {
                i += 1;
                continue;
            }
            let ParkedFetch { token, .. } = self.parked.remove(i);
            let mut fetched = self.empty_fetched();
            fetched.high_watermark = self.quorum.high_watermark;
            let response = Response::Fetch(self.status(ErrorCode::NONE), fetched);
            self.outbox.push(Effect::Reply(token, response));
        }
    }

    /// Fails all parked fetches after losing leadership, so that they go to the next leader.
    pub(super) fn fail_parked_fetches(&mut self) {
        for parked in core::mem::take(&mut self.parked) {
            let response = self.fetch_error_response(ErrorCode::NOT_LEADER_OR_FOLLOWER);
            self.outbox.push(Effect::Reply(parked.token, response));
        }
    }

    fn fetch_error_response(&self, error: ErrorCode) -> Response {
        Response::Fetch(self.status(error), self.empty_fetched())
    }

    fn empty_fetched(&self) -> FetchData {
        FetchData {
            high_watermark: None,
            log_start_offset: self.log.start_offset(),
            diverging: None,
            snapshot: None,
            records: Rope::new(),
        }
    }

    pub(super) fn process_describe_quorum(&mut self, io: &mut Io<'_>) -> Response {
        let (local, epoch, high_watermark) =
            (self.quorum.local, self.quorum.epoch(), self.quorum.high_watermark);
        let Role::Leader(leader) = &mut self.quorum.role else {
            return Response::DescribeQuorum(ErrorCode::NOT_LEADER_OR_FOLLOWER, None);
        };
        let describe = |progress: &super::ReplicaProgress| {
            let is_leader = progress.key.id == local.id;
            ReplicaDescription {
                key: progress.key,
                log_end_offset: progress.end_offset.unwrap_or(-1),
                last_fetch_ms: if is_leader { io.now.wall_ms } else { progress.last_fetch_ms },
                last_caught_up_ms: if is_leader { io.now.wall_ms } else { progress.last_caught_up_ms },
            }
        };
        let description = QuorumDescription {
            leader: local.id,
            epoch,
            high_watermark,
            voters: leader.voters().iter().map(describe).collect(),
            observers: leader.observers(io.now.mono).map(describe).collect(),
        };
        Response::DescribeQuorum(ErrorCode::NONE, Some(description))
    }
}

/// The follower's side.
impl Raft {
    pub(super) fn poll_follower(&mut self, io: &mut Io<'_>) -> bool {
        let Role::Follower { leader, fetch_deadline, .. } = &self.quorum.role else {
            return false;
        };
        if self.shutdown.is_some() {
            return false;
        }
        let (leader, now) = (*leader, io.now.mono);
        if now >= *fetch_deadline && self.quorum.is_voter() {
            let timer = Timer::ending(*fetch_deadline, self.config.fetch_timeout, TimerSetting::QuorumFetch);
            io.out.event(|| Event::TimerExpired { peer: Peer::QuorumLeader(leader), timer });
            self.start_election(io);
            return true;
        }
        if now >= *fetch_deadline && self.config.observer_has_fetch_timeout {
            self.fetch_from_any_peer(io);
            return false;
        }
        if self.maybe_request_voter_change(io) {
            return false;
        }

        // If the leader is not responding, another peer may know a newer one (`maybeSendFetchToBestNode`).
        if self.requests.take_timed_out(leader, now) || self.requests.is_backing_off(leader, now) {
            self.fetch_from_any_peer(io);
            return false;
        }
        if self.requests.has_in_flight(now) {
            return false;
        }

        let Role::Follower { fetching_snapshot, .. } = &self.quorum.role else { return false };
        let request = match fetching_snapshot {
            Some(fetching) if fetching.is_sealing() => return false,
            Some(fetching) => Request::FetchSnapshot(FetchSnapshot {
                replica: self.quorum.local,
                epoch: self.quorum.epoch(),
                snapshot: fetching.id,
                position: fetching.size as i64,
                max_bytes: self.config.fetch_snapshot_max_bytes,
            }),
            None => match self.next_fetch() {
                Some(fetch) => Request::Fetch(fetch),
                None => return false,
            },
        };
        self.send(io, leader, request);
        false
    }

    /// Fetches from any ready peer, which either is the leader or reports it.
    pub(super) fn fetch_from_any_peer(&mut self, io: &mut Io<'_>) {
        let Some(fetch) = self.next_fetch() else { return };
        let known = self.quorum.voters.last();
        let others: smallvec::SmallVec<i32, 8> = match self.bootstrap.as_slice() {
            [] => known.ids().filter(|id| *id != self.config.node_id).collect(),
            bootstrap => bootstrap.iter().copied().collect(),
        };
        if let Some(peer) = self.requests.find_ready(&others, io.now.mono, io.rng) {
            self.send(io, peer, Request::Fetch(fetch));
        }
    }

    /// Builds the next fetch. Returns `None` while appended records are unflushed, because a voter's fetch
    /// acknowledges them.
    fn next_fetch(&self) -> Option<Fetch> {
        let wait_for_flush = !self.config.mutants.has(Mutant::VoterFetchesUnflushed);
        if wait_for_flush && self.must_flush() && !self.log.is_flushed() {
            return None;
        }
        Some(Fetch {
            replica: self.quorum.local,
            epoch: self.quorum.epoch(),
            from: self.log.end(),
            high_watermark: self.quorum.high_watermark.unwrap_or(-1),
            max_bytes: self.config.fetch_max_bytes,
            max_wait_ms: MAX_FETCH_WAIT_MS,
        })
    }

    fn must_flush(&self) -> bool {
        self.config.can_become_voter || self.quorum.is_voter()
    }

    pub(super) fn on_fetch_response(
        &mut self,
        io: &mut Io<'_>,
        status: LeaderAndEpoch,
        fetched: FetchData,
    ) -> bool {
        if let Some(success) = self.handle_common_leader_response(io, status) {
            return success;
        }
        if !matches!(self.quorum.role, Role::Follower { .. }) || status.error.is_error() {
            return false;
        }
        let success = if let Some(point) = fetched.diverging {
            self.truncate_diverging_log(io, point)
        } else if let Some(id) = fetched.snapshot {
            self.start_fetching_snapshot(io, id)
        } else {
            self.append_fetched(io, &fetched)
        };
        if success && !self.failed {
            self.reset_fetch_timeout(io);
        }
        success
    }

    /// Resets the fetch timeout after a successful response from the leader.
    pub(super) fn reset_fetch_timeout(&mut self, io: &Io<'_>) {
        let timeout = self.config.fetch_timeout;
        if let Role::Follower { fetch_deadline, has_fetched, .. } = &mut self.quorum.role {
            *fetch_deadline = io.now.mono + timeout;
            *has_fetched = true;
        }
    }

    /// Truncates the log at the divergence point. Committed records are never truncated.
    fn truncate_diverging_log(&mut self, io: &mut Io<'_>, point: OffsetAndEpoch) -> bool {
        if point.epoch < 0 || point.offset < 0 {
            self.warn(io, || format!("the leader sent the diverging point {point:?}"));
            return false;
        }
        let to = self.log.truncation_offset(point);
        let committed = self.quorum.high_watermark.unwrap_or(0).max(self.log.high_watermark());
        if point.offset < committed || to < committed {
            self.fail(format!(
                "The leader requested truncation to offset {}, which is below the current high watermark {committed}",
                point.offset.min(to)
            ));
            return false;
        }
        let from = self.log.end_offset();
        if let Err(error) = self.log.truncate_to(io.now, io.disk, io.codecs, to) {
            self.fail(error.to_string());
            return false;
        }
        self.quorum.voters.truncate_new(to);
        self.emit_voters_if_changed(io);
        if self.must_flush() {
            self.log.flush(io.now, io.disk);
        }
        io.out.event(|| Event::MetadataTruncated { from, to });
        true
    }

    fn append_fetched(&mut self, io: &mut Io<'_>, fetched: &FetchData) -> bool {
        if !fetched.records.is_empty() {
            let epoch = self.quorum.epoch();
            let appended = self.log.append_as_follower(io.now, io.disk, io.codecs, &fetched.records, epoch);
            match appended {
                Ok(info) => self.after_follower_append(io, &fetched.records, info.base_offset),
                Err(AppendError::Disk(error)) => {
                    self.fail(format!("the metadata log: {error}"));
                    return false;
                }
                Err(error) => {
                    // Corrupted in transit or by the leader. The records are fetched again after a backoff.
                    self.warn(io, || format!("records of the metadata log were not appended: {error}"));
                    return false;
                }
            }
        }
        let Some(leader_high_watermark) = fetched.high_watermark else { return true };
        self.leader_high_watermark = Some(leader_high_watermark);
        let high_watermark = leader_high_watermark.min(self.log.end_offset());
        let before = self.quorum.high_watermark;
        if let Some(before) = before.filter(|before| high_watermark < *before) {
            self.fail(format!("Non-monotonic update of high watermark from {before} to {high_watermark}"));
            return false;
        }
        if before != Some(high_watermark) {
            self.advance_high_watermark(io, high_watermark);
        }
        true
    }

    fn after_follower_append(&mut self, io: &mut Io<'_>, records: &Rope, base_offset: i64) {
        let end = self.log.end_offset();
        let voters = &mut self.quorum.voters;
        let read = read_control_records(records, io.codecs, |offset, record| {
            if offset >= base_offset && offset < end {
                voters.apply_control_record(offset, &record);
            }
        });
        if let Err(error) = read {
            self.warn(io, || format!("a control record of the metadata log: {error}"));
        }
        self.emit_voters_if_changed(io);
        emit_appended(io, records, base_offset);
        if self.must_flush() {
            self.log.flush(io.now, io.disk);
        }
    }
}

/// Commit handling.
impl Raft {
    pub(super) fn advance_high_watermark(&mut self, io: &mut Io<'_>, high_watermark: i64) {
        let before = self.quorum.high_watermark;
        assert!(
            before.is_none_or(|before| before <= high_watermark),
            "the high watermark must not go back from {before:?} to {high_watermark}"
        );
        assert!(
            high_watermark <= self.log.end_offset(),
            "the high watermark must not exceed the log end offset"
        );
        self.quorum.high_watermark = Some(high_watermark);
        self.log.update_high_watermark(high_watermark.max(self.log.high_watermark()));
        io.out.event(|| Event::MetadataCommitted { high_watermark });
        if self.quorum.is_leader() {
            self.maybe_complete_voter_change();
        }
        self.signal_committed(io, high_watermark);
        self.fire_leader_change();
    }

    /// Signals all newly committed batches, starting with a snapshot if the log starts after the next offset.
    fn signal_committed(&mut self, io: &mut Io<'_>, high_watermark: i64) {
        let behind = self.next_committed.is_none_or(|next| next < self.log.start_offset());
        if behind && self.next_committed.is_none_or(|next| next < high_watermark) {
            match self.log.latest_snapshot() {
                Some(id) if id.offset <= high_watermark => self.signal_snapshot(io, id),
                Some(_) | None if self.log.start_offset() == 0 => self.next_committed = Some(0),
                _ => return, // the high watermark has not reached the snapshot's end yet
            }
        }
        while let Some(next) = self.next_committed.filter(|next| *next < high_watermark && !self.failed) {
            if !self.signal_from_memory(next, high_watermark) {
                self.signal_from_log(io, next, high_watermark);
            }
        }
    }

    /// Signals one of this leader's own batches from memory. Returns false if it must be read from the log.
    fn signal_from_memory(&mut self, next: i64, high_watermark: i64) -> bool {
        while self.uncommitted.front().is_some_and(|batch| batch.base_offset < next) {
            self.uncommitted.pop_front();
        }
        let own = |b: &super::CompletedBatch| b.base_offset == next && b.last_offset < high_watermark;
        if !self.uncommitted.front().is_some_and(own) {
            return false;
        }
        let batch = self.uncommitted.pop_front().expect("the front batch was checked above");
        self.bytes_since_snapshot += batch.bytes.len() as u64;
        self.last_committed_timestamp = batch.append_time;
        self.next_committed = Some(batch.last_offset + 1);
        self.signals.push(Signal::Committed {
            base_offset: batch.base_offset,
            last_offset: batch.last_offset,
            epoch: self.quorum.epoch(),
            append_time: batch.append_time,
            records: batch.records,
            partitions: alloc::vec::Vec::new(),
        });
        true
    }

    fn signal_from_log(&mut self, io: &mut Io<'_>, from: i64, high_watermark: i64) {
        let chunk = match self.log.read(io.disk, from, high_watermark, MAX_BATCH_BYTES) {
            Ok(chunk) => chunk,
            Err(error) => return self.fail(format!("the metadata log: {error}")),
        };
        let mut next = from;
        let mut timestamp = self.last_committed_timestamp;
        let signals = &mut self.signals;
        let read = read_batches(&chunk, io.codecs, |batch| {
            let header = batch.header;
            let (base_offset, last_offset) = (header.base_offset, header.last_offset());
            if last_offset < next || last_offset >= high_watermark {
                return Ok(()); // cannot happen: reads end on batch boundaries
            }
            next = last_offset + 1;
            timestamp = header.max_timestamp;
            let (records, partitions) = match batch.content {
                BatchContent::Data(records, partitions) => (records, partitions),
                BatchContent::Control(_) => Default::default(),
            };
            signals.push(Signal::Committed {
                base_offset,
                last_offset,
                epoch: header.partition_leader_epoch,
                append_time: header.max_timestamp,
                records,
                partitions,
            });
            Ok(())
        });
        if let Err(error) = read {
            return self.fail(format!("a committed record of the metadata log cannot be read: {error}"));
        }
        if next == from {
            return self.fail(format!("no batch at offset {from} of the metadata log"));
        }
        self.bytes_since_snapshot += chunk.len() as u64;
        self.last_committed_timestamp = timestamp;
        self.next_committed = Some(next);
    }

    fn signal_snapshot(&mut self, io: &mut Io<'_>, id: OffsetAndEpoch) {
        let path = SnapshotName::complete(id).path(self.log.dir());
        match snapshot::load(io.disk, io.codecs, &path) {
            Ok(loaded) => {
                self.next_committed = Some(id.offset);
                self.last_committed_timestamp = loaded.last_timestamp;
                self.reset_snapshot_counters(io.now.mono);
                io.out.event(|| Event::SnapshotLoaded { end_offset: id.offset, epoch: id.epoch });
                self.signals.push(Signal::LoadSnapshot {
                    end_offset: id.offset,
                    epoch: id.epoch,
                    last_timestamp: loaded.last_timestamp,
                    records: loaded.records,
                });
            }
            Err(reason) => self.fail(format!("{path}: {reason}")),
        }
    }
}

/// Emits an event for the batches appended from `base_offset` on.
pub(super) fn emit_appended(io: &mut Io<'_>, records: &Rope, base_offset: i64) {
    io.out.event(|| {
        let headers = Batches::new(records).filter_map(Result::ok).map(|batch| batch.header);
        let marks =
            headers.filter(|header| header.base_offset >= base_offset).map(|header| BatchMark::from(&header));
        Event::MetadataAppended { batches: marks.collect::<BatchMarks>() }
    });
}
