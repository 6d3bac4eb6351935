//! Finding and validating positions: ListOffsets and OffsetForLeaderEpoch (`OffsetFetcher.java`).

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use wire::ApiKey;
use wire::error::ErrorCode;
use wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use wire::messages::list_offsets_response::ListOffsetsPartitionResponse;
use wire::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use wire::messages::offset_for_leader_epoch_response::EpochEndOffset;
use wire::sans_io::{Instant, Now};
use wire::sorted::{Cursor, SortedMap};

use super::fetcher::transport_error;
use super::position::{FetchState, LeaderAndEpoch, Position, ResetTo};
use super::{Call, Consumer, PartitionKey};
use crate::error::ClientError;
use crate::event::{ClientEvent, ResetReason};
use crate::io::Outputs;
use crate::metadata::TopicIndex;
use crate::net::{Completion, Outcome, SendOptions, min_deadline};

/// First version of OffsetForLeaderEpoch that consumers may use.
const FIRST_EPOCH_VERSION: i16 = 3;

impl Consumer {
    /// Resets and validates the positions of partitions that cannot be fetched yet.
    pub(super) fn update_positions(&mut self, now: Now, out: &mut Outputs) {
        self.lookup_at = None;
        self.end_backoffs(now.mono);
        if !self.awaited_for_positions.is_still_waiting(&mut self.net, self.unpositioned.len(), now.mono, out)
        {
            self.request_positions(now, out);
        }
        self.send_end_offset_requests(now, out);
    }

    fn request_positions(&mut self, now: Now, out: &mut Outputs) {
        let mutants = self.config.common.mutants;
        let mut resets: SortedMap<i32, Vec<(PartitionKey, ResetTo)>> = SortedMap::new();
        let mut validations: SortedMap<i32, Vec<(PartitionKey, Position)>> = SortedMap::new();
        let mut undefined = Vec::new();
        let unpositioned: Vec<PartitionKey> = self.unpositioned.iter().copied().collect();
        let mut cursor = Cursor::default();
        for key in unpositioned {
            let current = LeaderAndEpoch::from_partition(self.net.metadata.partition(key.0, key.1));
            let state = self
                .partitions
                .get_mut_from(&mut cursor, &key)
                .expect("an unpositioned partition is assigned");
            if state.state == FetchState::Initializing {
                if self.group.is_some() {
                    // The committed offset is fetched from the coordinator first.
                    continue;
                }
                match ResetTo::from_policy(self.config.reset) {
                    Some(to) => state.reset(to, ResetReason::Start),
                    None => {
                        undefined.push(format!("{}", state.partition));
                        continue;
                    }
                }
            }
            // A validation goes to the leader in the position, even if that has left the metadata
            // (`OffsetFetcherUtils.regroupFetchPositionsByLeader`).
            let unvalidated = state.position.filter(|_| state.state == FetchState::AwaitValidation);
            let Some(leader) = current.leader.or_else(|| unvalidated?.current.leader) else {
                self.net.metadata.request_update();
                continue;
            };
            state.update_leader(current, mutants);
            if state.state == FetchState::Fetching {
                self.on_partition_changed(key);
                continue;
            }
            if state.lookup_in_flight {
                continue;
            }
            if state.retry_at > now.mono {
                self.lookup_at = min_deadline(self.lookup_at, Some(state.retry_at));
                continue;
            }
            match (state.state, state.position) {
                (FetchState::AwaitReset { to, .. }, _) => resets.entry(leader).or_default().push((key, to)),
                (FetchState::AwaitValidation, Some(position)) => {
                    validations.entry(leader).or_default().push((key, position));
                }
                (state, position) => unreachable!(
                    "an unpositioned partition awaits a reset or validation, but is {state:?} at {position:?}"
                ),
            }
        }
        if !undefined.is_empty() {
            self.fail_with_no_offset(&undefined);
        }
        if resets.values().map(Vec::len).sum::<usize>() == self.unpositioned.len() {
            self.awaited_for_positions.wait_for(&self.net, &resets);
        }
        for (leader, requested) in resets {
            self.send_resets(now, leader, requested, out);
        }
        for (leader, requested) in validations {
            self.send_validations(now.mono, leader, requested, out);
        }
    }

    /// Resumes fetching of partitions whose error backoff has expired.
    fn end_backoffs(&mut self, now: Instant) {
        let backing_off: Vec<PartitionKey> = self.backing_off.iter().copied().collect();
        for key in backing_off {
            match self.partitions.get(&key).map(|state| state.retry_at) {
                Some(at) if at > now => self.lookup_at = min_deadline(self.lookup_at, Some(at)),
                _ => {
                    self.backing_off.remove(&key);
                    self.on_partition_changed(key);
                }
            }
        }
    }

    pub(super) fn fail_with_no_offset(&mut self, partitions: &[String]) {
        let text =
            format!("Undefined offset with no reset policy for partitions: [{}]", partitions.join(", "));
        let mut error = ClientError::kafka(text);
        error.class = "org.apache.kafka.clients.consumer.NoOffsetForPartitionException";
        self.fail(error);
    }

    // --- ListOffsets

    fn send_resets(
        &mut self,
        now: Now,
        node: i32,
        requested: Vec<(PartitionKey, ResetTo)>,
        out: &mut Outputs,
    ) {
        if self.net.ready(now.mono, node, out).is_err() {
            return;
        }
        let partitions: Vec<(PartitionKey, i64)> =
            requested.iter().map(|&(key, to)| (key, to.timestamp(now.wall_ms))).collect();
        let retry_at = now.mono + self.net.request_timeout();
        for (key, _) in &partitions {
            let state = self.partitions.get_mut(key).expect("a partition that awaits a reset is assigned");
            (state.lookup_in_flight, state.retry_at) = (true, retry_at);
        }
        self.send_list_offsets(now.mono, node, &partitions, Call::Reset(requested), out);
    }

    fn send_list_offsets(
        &mut self,
        now: Instant,
        node: i32,
        partitions: &[(PartitionKey, i64)],
        call: Call,
        out: &mut Outputs,
    ) {
        let Some(version) = self.net.version(node, ApiKey::ListOffsets, i16::MAX) else {
            return self.fail(ClientError::unsupported_version("The node does not support LIST_OFFSETS"));
        };
        let mut topics: Vec<(TopicIndex, Vec<ListOffsetsPartition>)> = Vec::new();
        for &((topic, partition), timestamp) in partitions {
            let epoch = self.net.metadata.partition(topic, partition).map_or(-1, |known| known.leader_epoch);
            let requested =
                ListOffsetsPartition { partition_index: partition, current_leader_epoch: epoch, timestamp };
            match topics.last_mut().filter(|(last, _)| *last == topic) {
                Some((_, partitions)) => partitions.push(requested),
                None => topics.push((topic, alloc::vec![requested])),
            }
        }
        let name = |topic: TopicIndex| Cow::Owned(String::from(&*self.net.metadata.topic(topic).name));
        let topics = topics
            .into_iter()
            .map(|(topic, partitions)| ListOffsetsTopic { name: name(topic), partitions })
            .collect();
        let request = ListOffsetsRequest {
            replica_id: -1,
            isolation_level: self.config.isolation.code(),
            topics,
            timeout_ms: self.net.request_timeout().as_millis().min(i32::MAX as u64) as i32,
        };
        self.net.send(now, node, &request, SendOptions::with_version(version), call, out);
    }

    pub(super) fn on_reset_completed(
        &mut self,
        now: Now,
        requested: &[(PartitionKey, ResetTo)],
        completion: &Completion<Call>,
        out: &mut Outputs,
    ) {
        let keys: Vec<PartitionKey> = requested.iter().map(|&(key, _)| key).collect();
        let results = self.parse_list_offsets_response(now.mono, &keys, completion, out);
        for (&(key, to), result) in requested.iter().zip(results) {
            match result {
                Some(result) => self.handle_reset_result(key, to, &result, out),
                None if self.awaits_reset(key, to) => self.back_off(now.mono, key),
                // A seek or another reset has superseded the request.
                None => {}
            }
        }
    }

    fn awaits_reset(&self, key: PartitionKey, to: ResetTo) -> bool {
        let state = self.partitions.get(&key).map(|state| state.state);
        matches!(state, Some(FetchState::AwaitReset { to: target, .. }) if target == to)
    }

    /// Returns the result for each requested partition; `None` for those that must be retried.
    fn parse_list_offsets_response(
        &mut self,
        now: Instant,
        keys: &[PartitionKey],
        completion: &Completion<Call>,
        out: &mut Outputs,
    ) -> Vec<Option<ListOffsetsPartitionResponse>> {
        let mut results = alloc::vec![None; keys.len()];
        let Outcome::Response(frame) = &completion.outcome else {
            out.event(|| ClientEvent::RequestFailed {
                api: ApiKey::ListOffsets,
                error: transport_error(&completion.outcome),
            });
            return results;
        };
        let response = match completion.decode::<ListOffsetsRequest<'_>>(frame) {
            Ok(response) => response,
            Err(error) => {
                self.net.on_decode_error(now, completion.node, ApiKey::ListOffsets, &error, out);
                return results;
            }
        };
        for topic in response.topics {
            let Some(index) = self.net.metadata.topic_by_name(&topic.name) else { continue };
            for partition in topic.partitions {
                let key = (index, partition.partition_index);
                let Some(at) = keys.iter().position(|&requested| requested == key) else { continue };
                let error = ErrorCode(partition.error_code);
                if error == ErrorCode::NONE {
                    results[at] = Some(partition);
                    continue;
                }
                out.event(|| ClientEvent::RequestFailed { api: ApiKey::ListOffsets, error });
                if error == ErrorCode::TOPIC_AUTHORIZATION_FAILED {
                    let text = format!("Not authorized to access topics: [{}]", topic.name);
                    self.fail(ClientError::from_code(error, Some(&text)));
                }
                self.net.metadata.request_update();
            }
        }
        results
    }

    fn handle_reset_result(
        &mut self,
        key: PartitionKey,
        to: ResetTo,
        result: &ListOffsetsPartitionResponse,
        out: &mut Outputs,
    ) {
        let current = LeaderAndEpoch::from_partition(self.net.metadata.partition(key.0, key.1));
        let Some(state) = self.partitions.get_mut(&key) else { return };
        // A seek or another reset has superseded the request.
        let FetchState::AwaitReset { to: target, reason } = state.state else { return };
        if target != to {
            return;
        }
        if result.offset < 0 {
            // No record is that recent. Kafka's consumer retries one request timeout after it sent the
            // request.
            state.lookup_in_flight = false;
            return;
        }
        let from = state.position.map(|position| position.offset);
        // The position has no epoch and needs no validation, since it has just come from the leader.
        state.seek(Position { offset: result.offset, epoch: None, current });
        let partition = state.partition.clone();
        out.event(|| ClientEvent::PositionReset { partition, from, to: result.offset, reason });
        if result.leader_epoch > current.epoch {
            self.net.metadata.request_update();
        }
        self.on_partition_changed(key);
    }

    fn send_end_offset_requests(&mut self, now: Now, out: &mut Outputs) {
        if self.end_offsets_pending.is_empty() {
            return;
        }
        if self.end_offsets_retry_at > now.mono {
            self.lookup_at = min_deadline(self.lookup_at, Some(self.end_offsets_retry_at));
            return;
        }
        if self.awaited_for_end_offsets.is_still_waiting(
            &mut self.net,
            self.end_offsets_pending.len(),
            now.mono,
            out,
        ) {
            return;
        }
        let mut by_leader: SortedMap<i32, Vec<PartitionKey>> = SortedMap::new();
        let mut cursor = Cursor::default();
        for &key in
            self.end_offsets_pending.iter().filter(|key| self.partitions.get_from(&mut cursor, key).is_some())
        {
            match self.net.metadata.leader(key.0, key.1) {
                Some(leader) => by_leader.entry(leader).or_default().push(key),
                None => self.net.metadata.request_update(),
            }
        }
        if by_leader.values().map(Vec::len).sum::<usize>() == self.end_offsets_pending.len() {
            self.awaited_for_end_offsets.wait_for(&self.net, &by_leader);
        }
        for (leader, keys) in by_leader {
            if self.net.ready(now.mono, leader, out).is_ok() {
                for key in &keys {
                    self.end_offsets_pending.remove(key);
                }
                let partitions: Vec<(PartitionKey, i64)> = keys.iter().map(|&key| (key, -1)).collect();
                self.send_list_offsets(now.mono, leader, &partitions, Call::EndOffsets(keys), out);
            }
        }
    }

    pub(super) fn on_end_offsets_completed(
        &mut self,
        now: Now,
        requested: &[PartitionKey],
        completion: &Completion<Call>,
        out: &mut Outputs,
    ) {
        let results = self.parse_list_offsets_response(now.mono, requested, completion, out);
        for (&key, result) in requested.iter().zip(results) {
            let Some(state) = self.partitions.get(&key) else { continue };
            match result {
                Some(result) => self.end_offsets.push((state.partition.clone(), result.offset)),
                None => {
                    // Only this lookup backs off; fetching continues.
                    self.end_offsets_pending.insert(key);
                    self.end_offsets_retry_at = now.mono + self.config.common.retry_backoff.initial;
                }
            }
        }
    }

    // --- OffsetForLeaderEpoch

    fn send_validations(
        &mut self,
        now: Instant,
        node: i32,
        requested: Vec<(PartitionKey, Position)>,
        out: &mut Outputs,
    ) {
        if self.net.ready(now, node, out).is_err() {
            return;
        }
        let version = self.net.version(node, ApiKey::OffsetForLeaderEpoch, i16::MAX);
        let Some(version) = version.filter(|&version| version >= FIRST_EPOCH_VERSION) else {
            // Brokers before 2.3 do not accept this request from consumers, so the position is not validated.
            for (key, _) in requested {
                self.complete_validation(key);
            }
            return;
        };
        let mut topics: Vec<(TopicIndex, Vec<OffsetForLeaderPartition>)> = Vec::new();
        for &(key, position) in &requested {
            self.partitions
                .get_mut(&key)
                .expect("a partition that awaits validation is assigned")
                .lookup_in_flight = true;
            let partition = OffsetForLeaderPartition {
                partition: key.1,
                current_leader_epoch: position.current.epoch,
                leader_epoch: position.epoch.unwrap_or(-1),
            };
            match topics.last_mut().filter(|(last, _)| *last == key.0) {
                Some((_, partitions)) => partitions.push(partition),
                None => topics.push((key.0, alloc::vec![partition])),
            }
        }
        let name = |topic: TopicIndex| Cow::Owned(String::from(&*self.net.metadata.topic(topic).name));
        let topics = topics
            .into_iter()
            .map(|(topic, partitions)| OffsetForLeaderTopic { topic: name(topic), partitions })
            .collect();
        let request = OffsetForLeaderEpochRequest { replica_id: -1, topics };
        self.net.send(
            now,
            node,
            &request,
            SendOptions::with_version(version),
            Call::Validate(requested),
            out,
        );
    }

    pub(super) fn on_validation_completed(
        &mut self,
        now: Now,
        requested: &[(PartitionKey, Position)],
        completion: &Completion<Call>,
        out: &mut Outputs,
    ) {
        let mut remaining: Vec<(PartitionKey, Position)> = requested.to_vec();
        match &completion.outcome {
            Outcome::Response(frame) => match completion.decode::<OffsetForLeaderEpochRequest<'_>>(frame) {
                Ok(response) => {
                    for topic in &response.topics {
                        let Some(index) = self.net.metadata.topic_by_name(&topic.topic) else { continue };
                        for result in &topic.partitions {
                            let key = (index, result.partition);
                            if let Some(at) = remaining.iter().position(|&(requested, _)| requested == key) {
                                let (key, position) = remaining.remove(at);
                                self.handle_validation_result(now.mono, key, position, result, out);
                            }
                        }
                    }
                }
                Err(error) => {
                    self.net.on_decode_error(now.mono, completion.node, completion.key, &error, out);
                }
            },
            outcome => {
                let error = transport_error(outcome);
                out.event(|| ClientEvent::RequestFailed { api: ApiKey::OffsetForLeaderEpoch, error });
            }
        }
        for (key, position) in remaining {
            if self.awaits_validation(key, position) {
                self.back_off(now.mono, key);
            }
        }
    }

    /// Returns true if a partition still awaits the validation of `position`. After a seek, a reset or a
    /// leader change it may already be fetching again, and the stale request must not delay that.
    fn awaits_validation(&self, key: PartitionKey, position: Position) -> bool {
        self.partitions.get(&key).is_some_and(|state| {
            state.state == FetchState::AwaitValidation && state.position == Some(position)
        })
    }

    fn handle_validation_result(
        &mut self,
        now: Instant,
        key: PartitionKey,
        requested: Position,
        result: &EpochEndOffset,
        out: &mut Outputs,
    ) {
        if !self.awaits_validation(key, requested) {
            return;
        }
        let error = ErrorCode(result.error_code);
        if error != ErrorCode::NONE {
            out.event(|| ClientEvent::RequestFailed { api: ApiKey::OffsetForLeaderEpoch, error });
            self.net.metadata.request_update();
            return self.back_off(now, key);
        }
        if result.end_offset < 0 || result.leader_epoch < 0 {
            // The leader knows no epoch that old, so any record that was read may be gone.
            return self.on_truncation(key, requested, None, out);
        }
        if result.end_offset < requested.offset {
            return self.on_truncation(key, requested, Some((result.end_offset, result.leader_epoch)), out);
        }
        self.complete_validation(key);
    }

    fn complete_validation(&mut self, key: PartitionKey) {
        let state = self.partitions.get_mut(&key).expect("the caller checked that the partition is assigned");
        let position = state.position.expect("a partition that awaits validation has a position");
        state.seek(position);
        self.on_partition_changed(key);
    }

    /// Handles a truncation below the position: seeks to the point of divergence, or fails (KIP-320).
    fn on_truncation(
        &mut self,
        key: PartitionKey,
        requested: Position,
        diverging: Option<(i64, i32)>,
        out: &mut Outputs,
    ) {
        let policy = ResetTo::from_policy(self.config.reset);
        let state = self.partitions.get_mut(&key).expect("the caller checked that the partition is assigned");
        let partition = state.partition.clone();
        match (policy, diverging) {
            (Some(_), Some((offset, epoch))) => {
                state.seek(Position { offset, epoch: Some(epoch), current: requested.current });
                let (from, reason) = (Some(requested.offset), ResetReason::Truncation);
                out.event(|| ClientEvent::PositionReset { partition, from, to: offset, reason });
            }
            (Some(to), None) => state.reset(to, ResetReason::Truncation),
            (None, _) => {
                let divergent = diverging.map_or(String::new(), |(offset, epoch)| {
                    format!(
                        "{partition}=OffsetAndMetadata{{offset={offset}, leaderEpoch={epoch}, metadata=''}}"
                    )
                });
                let mut error = ClientError::kafka(format!(
                    "Truncated partitions detected with divergent offsets {{{divergent}}}"
                ));
                error.class = "org.apache.kafka.clients.consumer.LogTruncationException";
                error.code = ErrorCode::OFFSET_OUT_OF_RANGE;
                self.fail(error);
            }
        }
        self.on_partition_changed(key);
    }
}
