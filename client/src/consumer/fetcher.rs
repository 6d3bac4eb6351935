//! Fetch requests and responses (`AbstractFetch.java`, `FetchCollector.java`).

use alloc::borrow::Cow;
use alloc::string::ToString;
use alloc::vec::Vec;

use smallvec::SmallVec;
use wire::error::ErrorCode;
use wire::fast_path::fetch;
use wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic, ForgottenTopic};
use wire::messages::fetch_response::{AbortedTransaction, FetchResponse, NodeEndpoint, PartitionData};
use wire::sans_io::{Endpoint, Instant, Now};
use wire::{ApiKey, Uuid};

use super::completed_fetch::CompletedFetch;
use super::position::ResetTo;
use super::session::{FetchParams, NextFetch};
use super::{Call, Consumer, PartitionKey, fast_path};
use crate::config::Isolation;
use crate::error::ClientError;
use crate::event::{ClientEvent, ResetReason};
use crate::io::Outputs;
use crate::metadata::Broker;
use crate::mutant::Mutant;
use crate::net::{Completion, Outcome, SendOptions};

/// Last version that identifies topics by name.
const LAST_WITH_NAMES: i16 = 12;

impl Consumer {
    pub(super) fn send_fetches(&mut self, now: Instant, out: &mut Outputs) {
        if self.preferred_expiry.is_some_and(|at| at <= now) {
            self.clear_preferred_replicas(|_, until| until <= now);
        }
        let nodes: SmallVec<i32, 8> = self
            .sources
            .iter()
            .filter(|(_, source)| !source.pending && source.buffered == 0 && !source.session.is_empty())
            .map(|(&node, _)| node)
            .collect();
        for node in nodes {
            if self.net.metadata.broker(node).is_none() && !self.handle_removed_broker(node) {
                continue;
            }
            if self.net.ready(now, node, out).is_err() {
                continue;
            }
            let (partitions, metadata) = (&self.partitions, &self.net.metadata);
            let params = |key: PartitionKey| {
                let state = partitions.get(&key)?;
                let fetched_here = state.node == Some(node) && state.is_fetchable() && state.retry_at <= now;
                let position = state.position.filter(|_| fetched_here)?;
                let topic_id = metadata.topic(key.0).id;
                Some(FetchParams { topic_id, offset: position.offset, leader_epoch: position.current.epoch })
            };
            let source = self.sources.get_mut(&node).expect("the node was taken from the sources above");
            if let Some(next) = source.session.build(params) {
                source.pending = true;
                self.send_fetch(now, node, &next, Call::Fetch, out);
            }
        }
    }

    /// Handles a broker that is not in the metadata. Returns true if it is still the leader in a fetch position
    /// (`AbstractFetch.maybeNodeForPosition`). A preferred read replica is given up (`selectReadReplica`).
    #[cold]
    #[inline(never)]
    fn handle_removed_broker(&mut self, node: i32) -> bool {
        if self.partitions.values().any(|state| state.preferred.is_some_and(|(replica, _)| replica == node)) {
            self.clear_preferred_replicas(|replica, _| replica == node);
            self.net.metadata.request_update();
        }

        let is_leader = self.partitions.values().any(|state| state.node == Some(node));
        if !is_leader {
            let source = self.sources.get_mut(&node).expect("the caller took the node from the sources");
            source.session.clear();
        }
        is_leader
    }

    fn send_fetch(&mut self, now: Instant, node: i32, next: &NextFetch, call: Call, out: &mut Outputs) {
        let has_ids = next.send.iter().all(|(_, params)| !params.topic_id.is_zero())
            && next.forget.iter().all(|(_, id)| !id.is_zero());
        let latest = if has_ids { i16::MAX } else { LAST_WITH_NAMES };
        let Some(version) = self.net.version(node, ApiKey::Fetch, latest) else {
            self.fail(ClientError::unsupported_version("The node does not support FETCH"));
            return;
        };
        if let Some(topic) = self.fast_path_topic(next, version) {
            let request = self.fast_path_request(topic, next);
            let options = SendOptions::with_version(version);
            return self.net.send_with(now, node, ApiKey::Fetch, options, call, out, request);
        }
        let by_name = version <= LAST_WITH_NAMES;
        let request = FetchRequest {
            max_wait_ms: self.config.fetch_max_wait_ms,
            min_bytes: self.config.fetch_min_bytes,
            max_bytes: self.config.fetch_max_bytes,
            isolation_level: self.config.isolation.code(),
            session_id: next.session_id,
            session_epoch: next.epoch,
            topics: self.fetch_topics(next, by_name),
            forgotten_topics_data: self.forgotten_topics(next, by_name),
            rack_id: Cow::Owned(self.config.rack.as_deref().unwrap_or("").to_string()),
            ..FetchRequest::default()
        };
        self.net.send(now, node, &request, SendOptions::with_version(version), call, out);
    }

    #[inline(never)]
    fn fetch_topics(&self, next: &NextFetch, by_name: bool) -> Vec<FetchTopic<'static>> {
        let mut topics: Vec<FetchTopic<'static>> = Vec::new();
        let mut last: Option<(crate::metadata::TopicIndex, Uuid)> = None;
        // Keys are sorted by topic, so each topic appears once.
        for &(key, params) in &next.send {
            if last != Some((key.0, params.topic_id)) {
                last = Some((key.0, params.topic_id));
                topics.push(FetchTopic {
                    topic: self.name_if(by_name, key),
                    topic_id: if by_name { Uuid::ZERO } else { params.topic_id },
                    partitions: Vec::new(),
                });
            }
            topics.last_mut().expect("the key's topic was pushed above").partitions.push(FetchPartition {
                partition: key.1,
                current_leader_epoch: params.leader_epoch,
                fetch_offset: params.offset,
                partition_max_bytes: self.config.max_partition_bytes,
                ..FetchPartition::default()
            });
        }
        topics
    }

    fn forgotten_topics(&self, next: &NextFetch, by_name: bool) -> Vec<ForgottenTopic<'static>> {
        let forgotten = |&(key, topic_id): &(PartitionKey, Uuid)| ForgottenTopic {
            topic: self.name_if(by_name, key),
            topic_id: if by_name { Uuid::ZERO } else { topic_id },
            partitions: alloc::vec![key.1],
        };
        next.forget.iter().map(forgotten).collect()
    }

    fn name_if(&self, by_name: bool, key: PartitionKey) -> Cow<'static, str> {
        if by_name { Cow::Owned(self.topic_name(key).to_string()) } else { Cow::Borrowed("") }
    }

    pub(super) fn close_sessions(&mut self, now: Instant, out: &mut Outputs) {
        let nodes: Vec<i32> = self.sources.keys().copied().collect();
        for node in nodes {
            let source = self.sources.get_mut(&node).expect("the node was taken from the sources above");
            let Some((session_id, epoch)) = source.session.close().filter(|_| self.net.is_ready(node)) else {
                continue;
            };
            let last = NextFetch { session_id, epoch, ..NextFetch::default() };
            self.send_fetch(now, node, &last, Call::CloseSession, out);
        }
    }

    pub(super) fn on_request_completed(&mut self, now: Now, completion: Completion<Call>, out: &mut Outputs) {
        match &completion.call {
            Call::Fetch => self.on_fetch_completed(now, &completion, out),
            Call::Reset(requested) => self.on_reset_completed(now, requested, &completion, out),
            Call::Validate(requested) => self.on_validation_completed(now, requested, &completion, out),
            Call::EndOffsets(requested) => self.on_end_offsets_completed(now, requested, &completion, out),
            Call::CloseSession => {}
            Call::FindCoordinator => self.on_find_coordinator_completed(now.mono, &completion, out),
            Call::Join(sent) => self.on_join_group_completed(now.mono, sent, &completion, out),
            Call::Sync(sent) => self.on_sync_group_completed(now.mono, sent, &completion, out),
            Call::Heartbeat(sent) => self.on_heartbeat_completed(now.mono, sent, &completion, out),
            Call::Leave => self.on_leave_completed(now.mono, &completion, out),
            Call::Commit(commit) => self.on_commit_completed(now.mono, commit, &completion, out),
            Call::Committed(requested) => {
                self.on_offset_fetch_completed(now.mono, requested, &completion, out)
            }
            Call::ConsumerHeartbeat(kind) => {
                self.on_consumer_heartbeat_completed(now.mono, *kind, &completion, out)
            }
        }
    }

    #[inline(never)]
    fn on_fetch_completed(&mut self, now: Now, completion: &Completion<Call>, out: &mut Outputs) {
        let source = self
            .sources
            .get_mut(&completion.node)
            .expect("a broker that was fetched from has a source entry");
        source.pending = false;
        let Outcome::Response(frame) = &completion.outcome else {
            source.session.restart();
            out.event(|| ClientEvent::RequestFailed {
                api: ApiKey::Fetch,
                error: transport_error(&completion.outcome),
            });
            self.clear_preferred_replicas(|preferred, _| preferred == completion.node);
            return;
        };
        let mut parsed = fetch::Response::default();
        if fast_path::read_response(frame, completion.version, &mut parsed) {
            return self.handle_fast_path_response(now.mono, completion.node, &mut parsed);
        }
        match completion.decode::<FetchRequest<'_>>(frame) {
            Ok(response) => self.handle_fetch_response(now, completion.node, response, out),
            Err(error) => {
                source.session.restart();
                self.net.on_decode_error(now.mono, completion.node, ApiKey::Fetch, &error, out);
            }
        }
    }

    #[inline(never)]
    fn handle_fetch_response(&mut self, now: Now, node: i32, response: FetchResponse<'_>, out: &mut Outputs) {
        let source = self.sources.get_mut(&node).expect("a broker that was fetched from has a source entry");
        let error = ErrorCode(response.error_code);
        if !source.session.handle_response(error, response.session_id) {
            out.event(|| ClientEvent::RequestFailed { api: ApiKey::Fetch, error });
            if matches!(error, ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR | ErrorCode::UNKNOWN_TOPIC_ID) {
                self.net.metadata.request_update();
            }
            return;
        }
        self.add_endpoints(&response.node_endpoints);
        for topic in response.responses {
            let index = match topic.topic_id.is_zero() {
                true => self.net.metadata.topic_by_name(&topic.topic),
                false => self.net.metadata.topic_by_id(topic.topic_id),
            };
            let Some(index) = index else { continue };
            for data in topic.partitions {
                let key = (index, data.partition_index);
                if ErrorCode(data.error_code) == ErrorCode::NONE {
                    let aborted = data.aborted_transactions.unwrap_or_default();
                    let partition = &mut fetch::Partition {
                        index: data.partition_index,
                        high_watermark: data.high_watermark,
                        last_stable_offset: data.last_stable_offset,
                        log_start_offset: data.log_start_offset,
                        records: data.records.unwrap_or_default(),
                    };
                    self.on_partition_fetched(
                        now.mono,
                        node,
                        key,
                        partition,
                        aborted,
                        data.preferred_read_replica,
                    );
                } else {
                    self.on_partition_error(now.mono, node, key, &data, out);
                }
            }
        }
    }

    fn add_endpoints(&mut self, endpoints: &[NodeEndpoint<'_>]) {
        for endpoint in endpoints {
            if self.net.metadata.broker(endpoint.node_id).is_none() {
                self.net.metadata.update_broker(Broker {
                    id: endpoint.node_id,
                    endpoint: Endpoint::new(endpoint.host.as_ref(), endpoint.port as u16),
                    rack: endpoint.rack.as_deref().map(Into::into),
                });
            }
        }
    }

    pub(super) fn on_partition_fetched(
        &mut self,
        now: Instant,
        node: i32,
        key: PartitionKey,
        data: &mut fetch::Partition,
        aborted: Vec<AbortedTransaction>,
        preferred: i32,
    ) {
        let preferred_until = now + self.config.common.metadata_max_age;
        let Some(state) = self.partitions.get_mut(&key).filter(|state| state.is_fetchable()) else { return };
        state.failures = 0;
        if data.high_watermark >= 0 {
            state.high_watermark = Some(data.high_watermark);
        }
        if data.last_stable_offset >= 0 {
            state.last_stable_offset = Some(data.last_stable_offset);
        }
        if data.log_start_offset >= 0 {
            state.log_start_offset = Some(data.log_start_offset);
        }
        if preferred >= 0 {
            state.preferred = Some((preferred, preferred_until));
            let first = self.preferred_expiry.unwrap_or(preferred_until);
            self.preferred_expiry = Some(first.min(preferred_until));
            return self.on_partition_changed(key);
        }
        let offset = state.position.expect("a fetchable partition has a position").offset;
        if data.records.is_empty() {
            return;
        }
        let source = self.sources.get_mut(&node).expect("a broker that was fetched from has a source entry");
        // Discard data that was requested before a seek.
        let requested = source.session.requested(key).map(|params| params.offset);
        if state.node != Some(node) || requested != Some(offset) {
            return;
        }
        source.buffered += 1;
        let aborted = match self.config.isolation {
            Isolation::ReadUncommitted => None,
            _ if self.config.common.mutants.has(Mutant::AbortedNotFiltered) => Some(Vec::new()),
            Isolation::ReadCommitted => Some(aborted),
        };
        let topic_id = self.net.metadata.topic(key.0).id;
        let records = core::mem::take(&mut data.records);
        self.buffer.push_back((node, CompletedFetch::new(key, topic_id, offset, records, aborted)));
    }

    #[cold]
    #[inline(never)]
    fn on_partition_error(
        &mut self,
        now: Instant,
        node: i32,
        key: PartitionKey,
        data: &PartitionData,
        out: &mut Outputs,
    ) {
        let error = ErrorCode(data.error_code);
        out.event(|| ClientEvent::RequestFailed { api: ApiKey::Fetch, error });
        let Some(state) = self.partitions.get_mut(&key).filter(|state| state.is_fetchable()) else { return };
        let partition = state.partition.clone();
        match error {
            ErrorCode::OFFSET_OUT_OF_RANGE => {
                let position = state.position.expect("a fetchable partition has a position");
                let requested = self.sources.get(&node).and_then(|source| source.session.requested(key));
                if requested.is_none_or(|requested| requested.offset != position.offset) {
                    // The position was changed by a seek after the request was sent.
                } else if state.preferred.take().is_some_and(|(follower, _)| follower == node) {
                    // The follower may only be lagging, so fetch from the leader before resetting (KIP-392).
                } else if let Some(to) = ResetTo::from_policy(self.config.reset) {
                    state.reset(to, ResetReason::OutOfRange);
                } else {
                    let error = self.out_of_range(&partition, position);
                    return self.fail(error);
                }
            }
            ErrorCode::TOPIC_AUTHORIZATION_FAILED => {
                let text = alloc::format!("Not authorized to access topics: [{}]", partition.topic);
                return self.fail(ClientError::from_code(error, Some(&text)));
            }
            ErrorCode::CORRUPT_MESSAGE => {
                let offset = state.position.map_or(-1, |position| position.offset);
                let text = alloc::format!(
                    "Encountered corrupt message when fetching offset {offset} for topic-partition {partition}"
                );
                return self.fail(ClientError::kafka(text));
            }
            ErrorCode::UNKNOWN_LEADER_EPOCH | ErrorCode::UNKNOWN_SERVER_ERROR => self.retry_fetch(now, key),
            _ => {
                state.preferred = None;
                let leader = &data.current_leader;
                let (id, epoch) = (leader.leader_id, leader.leader_epoch);
                let is_new_leader = id >= 0 && self.net.metadata.update_leader(key.0, key.1, id, epoch);
                if !is_new_leader {
                    self.retry_fetch(now, key);
                }
                self.net.metadata.request_update();
            }
        }
        self.on_partition_changed(key);
    }

    /// Clears the preferred read replicas for which `ends(replica, expiry)` is true. Those partitions return
    /// to the leader, which may select a replica again.
    fn clear_preferred_replicas(&mut self, ends: impl Fn(i32, Instant) -> bool) {
        if self.preferred_expiry.is_none() {
            return;
        }
        let chosen = self.partitions.iter().filter_map(|(key, state)| Some((*key, state.preferred?)));
        let (expired, remaining): (Vec<_>, Vec<_>) =
            chosen.partition(|(_, (node, until))| ends(*node, *until));
        self.preferred_expiry = remaining.into_iter().map(|(_, (_, until))| until).min();
        for (key, _) in expired {
            self.partitions.get_mut(&key).expect("the key was taken from the partitions above").preferred =
                None;
            self.on_partition_changed(key);
        }
    }

    fn retry_fetch(&mut self, now: Instant, key: PartitionKey) {
        self.back_off(now, key);
        self.backing_off.insert(key);
    }
}

pub(super) fn transport_error(outcome: &Outcome) -> ErrorCode {
    match outcome {
        Outcome::TimedOut => ErrorCode::REQUEST_TIMED_OUT,
        _ => ErrorCode::NETWORK_EXCEPTION,
    }
}
