//! Kafka's consumer (`ClassicKafkaConsumer.java`, `AbstractFetch.java`, `OffsetFetcher.java`).
//!
//! Partitions are assigned manually ([`Consumer::assign`]) or by a group ([`Consumer::subscribe`]). Each
//! partition gets a position (explicit, committed, looked up, or reset by `auto.offset.reset`), which is
//! validated when the leader epoch changes (KIP-320). Records are fetched in a session with each leader, one
//! request at a time, while earlier ones are consumed. No fetch is sent to a broker whose records have not
//! been polled yet.
//!
//! The owner calls [`Consumer::handle`] with every input, [`Consumer::poll`] when its application is ready,
//! and then [`Consumer::drive`]. An exception that Java's `poll` would throw is returned once as the error of
//! [`Consumer::poll`].

pub mod assignor;
mod awaited;
mod completed_fetch;
mod coordinator;
mod fast_path;
mod fetcher;
mod group;
mod inspect;
mod offsets;
mod position;
mod session;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::ApiKey;
use wire::batch::Record;
use wire::error::ErrorCode;
use wire::sans_io::{Endpoint, Instant, Now};
use wire::sorted::{Cursor, SortedMap, SortedSet};
use wire::timer::Timer;
use wire::{Codecs, Uuid};

use self::awaited::AwaitedLeaders;
use crate::Rng;
use crate::config::{ConsumerConfig, Isolation};
use crate::error::ClientError;
use crate::event::{ClientEvent, ResetReason, TopicPartition};
use crate::io::{Input, Outputs};
use crate::metadata::{Metadata, TopicIndex, TopicPattern};
use crate::net::{NetworkClient, min_deadline};
use crate::random::fork;
use completed_fetch::CompletedFetch;
use coordinator::Group;
use coordinator::classic::Generation;
use coordinator::commit::Commit;
use coordinator::committed::OffsetFetchPurpose;
use coordinator::consumer_protocol::HeartbeatKind;
use position::{FetchState, LeaderAndEpoch, PartitionState, Position, ResetTo};
use session::FetchSession;

pub use group::{GroupMetadata, OffsetAndMetadata, Subscription};

/// A partition, with its topic as an index into the metadata cache.
type PartitionKey = (TopicIndex, i32);

/// Initial position of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartAt {
    /// According to `auto.offset.reset`.
    Reset,
    /// The log start offset.
    Beginning,
    /// The end of the log.
    End,
    Offset(i64),
}

/// Context of a consumer request that is in flight.
#[derive(Clone, Debug)]
enum Call {
    Fetch,
    /// ListOffsets to find positions.
    Reset(Vec<(PartitionKey, ResetTo)>),
    /// OffsetForLeaderEpoch to validate these positions.
    Validate(Vec<(PartitionKey, Position)>),
    /// ListOffsets for [`Consumer::request_end_offsets`].
    EndOffsets(Vec<PartitionKey>),
    /// The last Fetch of a session.
    CloseSession,
    FindCoordinator,
    /// JoinGroup with the generation at the time of sending; likewise `Sync` and `Heartbeat`.
    Join(Generation),
    Sync(Generation),
    Heartbeat(Generation),
    Leave,
    Commit(Box<Commit>),
    /// OffsetFetch.
    Committed(OffsetFetchPurpose),
    /// ConsumerGroupHeartbeat.
    ConsumerHeartbeat(HeartbeatKind),
}

/// Fetch state of one broker.
#[derive(Clone, Debug, Default)]
struct Source {
    session: FetchSession,
    /// True while a Fetch is in flight.
    pending: bool,
    /// Number of this broker's completed fetches that have not been polled yet.
    buffered: usize,
}

#[derive(Clone)]
pub struct Consumer {
    config: ConsumerConfig,
    net: NetworkClient<Call>,
    rng: Rng,
    partitions: SortedMap<PartitionKey, PartitionState>,
    /// Partitions that cannot be fetched yet.
    unpositioned: SortedSet<PartitionKey>,
    awaited_for_positions: AwaitedLeaders,
    awaited_for_end_offsets: AwaitedLeaders,
    /// Partitions that are backing off after a fetch error.
    backing_off: SortedSet<PartitionKey>,
    sources: SortedMap<i32, Source>,
    /// Completed fetches with their brokers, in arrival order.
    buffer: VecDeque<(i32, CompletedFetch)>,
    /// Partitions whose end offsets still have to be requested.
    end_offsets_pending: SortedSet<PartitionKey>,
    /// Time at which failed end offset lookups are retried.
    end_offsets_retry_at: Instant,
    /// The last pause before a retry of any request. Only [`Consumer::last_backoff`] reads it.
    last_backoff: Option<Timer>,
    end_offsets: Vec<(TopicPartition, i64)>,
    error: Option<ClientError>,
    metadata_version: u64,
    /// Earliest expiry of a preferred read replica (KIP-392).
    preferred_expiry: Option<Instant>,
    lookup_at: Option<Instant>,
    closing: bool,
    /// `None` without a `group.id`.
    group: Option<Box<Group>>,
    /// Pattern of a client-side pattern subscription.
    pattern: Option<TopicPattern>,
}

impl Consumer {
    /// Maximum number of requests in flight per connection.
    const MAX_IN_FLIGHT: usize = 100;

    /// Creates a consumer that starts from the given bootstrap servers.
    pub fn new(config: ConsumerConfig, client_id: &str, bootstrap: Vec<Endpoint>, mut rng: Rng) -> Consumer {
        let own = fork(&mut rng);
        let mut net = NetworkClient::new(
            bootstrap,
            config.common.net(client_id, Consumer::MAX_IN_FLIGHT),
            config.common.metadata(config.allow_auto_create),
            rng,
        );
        // Java's `FetchPosition` has the address of its leader, and keeps it until the metadata names another leader.
        net.keep_removed_brokers();
        let group = config.group.clone().map(|id| Box::new(Group::new(id, config.group_instance.clone())));
        Consumer {
            config,
            group,
            pattern: None,
            net,
            rng: own,
            partitions: SortedMap::new(),
            unpositioned: SortedSet::new(),
            awaited_for_positions: AwaitedLeaders::default(),
            awaited_for_end_offsets: AwaitedLeaders::default(),
            backing_off: SortedSet::new(),
            sources: SortedMap::new(),
            buffer: VecDeque::new(),
            end_offsets_pending: SortedSet::new(),
            end_offsets_retry_at: Instant(0),
            last_backoff: None,
            end_offsets: Vec::new(),
            error: None,
            metadata_version: 0,
            preferred_expiry: None,
            lookup_at: None,
            closing: false,
        }
    }

    pub fn config(&self) -> &ConsumerConfig {
        &self.config
    }

    /// Returns the metadata cache.
    pub fn metadata(&self) -> &Metadata {
        &self.net.metadata
    }

    /// Includes a topic in all future metadata requests.
    pub fn add_topic(&mut self, name: &str) -> TopicIndex {
        self.net.metadata.add_topic(name)
    }

    /// Refreshes the metadata as soon as the backoff allows.
    pub(crate) fn request_metadata(&mut self) {
        self.net.metadata.request_update();
    }

    // --- the assignment

    /// Adds a partition, if it is not assigned yet.
    pub fn assign(&mut self, partition: &TopicPartition, start: StartAt) {
        let key = (self.net.metadata.add_topic(&partition.topic), partition.partition);
        if self.partitions.contains_key(&key) {
            return;
        }
        let current = LeaderAndEpoch::from_partition(self.net.metadata.partition(key.0, key.1));
        let mut state = PartitionState::new(partition.clone());
        match start {
            StartAt::Reset => {}
            StartAt::Beginning => state.reset(ResetTo::Earliest, ResetReason::Start),
            StartAt::End => state.reset(ResetTo::Latest, ResetReason::Start),
            StartAt::Offset(offset) => state.seek(Position { offset, epoch: None, current }),
        }
        self.partitions.insert(key, state);
        self.on_partition_changed(key);
    }

    /// Removes a partition and drops its buffered records.
    pub fn unassign(&mut self, partition: &TopicPartition) {
        let Some(key) = self.partition_key(partition) else { return };
        let Some(state) = self.partitions.remove(&key) else { return };
        self.unpositioned.remove(&key);
        self.backing_off.remove(&key);
        self.end_offsets_pending.remove(&key);
        if let Some(source) = state.node.and_then(|node| self.sources.get_mut(&node)) {
            source.session.touch(key);
        }
    }

    pub fn assignment(&self) -> impl Iterator<Item = &TopicPartition> {
        self.partitions.values().map(|state| &state.partition)
    }

    /// Returns the offset of a partition's next record, once it is known.
    pub fn position(&self, partition: &TopicPartition) -> Option<i64> {
        self.partitions.get(&self.partition_key(partition)?)?.known_offset()
    }

    /// Returns a function that does what [`position`](Self::position) does, faster for partitions in ascending order.
    pub(crate) fn positions(&self) -> impl FnMut(&TopicPartition) -> Option<i64> {
        let (mut recent, mut cursor) = (None::<(Arc<str>, TopicIndex)>, Cursor::default());
        move |partition| {
            let topic = match &recent {
                Some((name, index)) if Arc::ptr_eq(name, &partition.topic) => *index,
                _ => recent.insert((partition.topic.clone(), self.partition_key(partition)?.0)).1,
            };
            self.partitions.get_from(&mut cursor, &(topic, partition.partition))?.known_offset()
        }
    }

    /// Moves the position of a partition.
    pub fn seek(&mut self, partition: &TopicPartition, offset: i64) {
        let Some(key) = self.partition_key(partition) else { return };
        let current = LeaderAndEpoch::from_partition(self.net.metadata.partition(key.0, key.1));
        if let Some(state) = self.partitions.get_mut(&key) {
            state.seek(Position { offset, epoch: None, current });
            self.on_partition_changed(key);
        }
    }

    /// Pauses or resumes fetching and returning records of a partition.
    pub fn pause(&mut self, partition: &TopicPartition, paused: bool) {
        let Some(key) = self.partition_key(partition) else { return };
        if let Some(state) = self.partitions.get_mut(&key) {
            state.paused = paused;
            self.on_partition_changed(key);
        }
    }

    /// Requests the end offsets of the assigned partitions: the high watermark, or the last stable offset.
    pub fn request_end_offsets(&mut self) {
        self.end_offsets_pending = self.partitions.keys().copied().collect();
        self.awaited_for_end_offsets.clear();
    }

    /// Returns the end offsets received since the last call.
    pub fn take_end_offsets(&mut self) -> Vec<(TopicPartition, i64)> {
        core::mem::take(&mut self.end_offsets)
    }

    /// Returns the end offset from the partition's last fetch response: the high watermark, or the last
    /// stable offset.
    pub fn known_end_offset(&self, partition: &TopicPartition) -> Option<i64> {
        let state = self.partitions.get(&self.partition_key(partition)?)?;
        match self.config.isolation {
            Isolation::ReadUncommitted => state.high_watermark,
            Isolation::ReadCommitted => state.last_stable_offset,
        }
    }

    fn partition_key(&self, partition: &TopicPartition) -> Option<PartitionKey> {
        Some((self.net.metadata.topic_by_name(&partition.topic)?, partition.partition))
    }

    // --- the loop

    /// Handles an input and the requests that it completes.
    pub fn handle(&mut self, now: Now, input: &Input, out: &mut Outputs) {
        self.handle_owned(now, input.clone(), out);
    }

    /// Like [`Consumer::handle`], but consumes the input.
    pub fn handle_owned(&mut self, now: Now, input: Input, out: &mut Outputs) {
        self.net.handle_owned(now.mono, input, out);
        while let Some(completion) = self.net.next_completion() {
            self.on_request_completed(now, completion, out);
        }
        if let Some(failure) = self.net.take_authentication_failure() {
            self.fail(failure.error);
        }
    }

    /// Looks up and validates positions, and fetches. Call this after every input and every poll.
    pub fn drive(&mut self, now: Now, out: &mut Outputs) {
        self.net.sync_nodes();
        self.sync_leaders();
        if self.group.is_some() {
            self.drive_group(now, out);
        }
        if !self.closing {
            self.update_positions(now, out);
            self.send_fetches(now.mono, out);
        }
        self.net.maybe_update_metadata(now.mono, out);
        self.check_invariants();
    }

    /// Returns the time at which the consumer needs [`Input::Timer`].
    pub fn next_deadline(&self) -> Option<Instant> {
        let group = self.group.as_ref().and_then(|group| group.deadline);
        min_deadline(group, min_deadline(self.lookup_at, self.net.next_deadline()))
    }

    /// Returns true if a poll would return records or an error.
    pub fn has_records(&self) -> bool {
        self.error.is_some() || !self.buffer.is_empty()
    }

    /// Takes the error that the next poll would return, for an owner that does not poll records.
    pub fn take_error(&mut self) -> Option<ClientError> {
        self.error.take()
    }

    /// Passes at most `max.poll.records` records to `sink`, partition by partition, and returns their number.
    pub fn poll(
        &mut self,
        codecs: &dyn Codecs,
        out: &mut Outputs,
        sink: &mut impl FnMut(&TopicPartition, &Record<'_>),
    ) -> Result<usize, ClientError> {
        self.poll_with_epochs(codecs, out, &mut |partition, _, record| sink(partition, record))
    }

    /// Like [`poll`](Self::poll), with the epoch that completes the identity of each record.
    pub fn poll_with_epochs(
        &mut self,
        codecs: &dyn Codecs,
        out: &mut Outputs,
        sink: &mut impl FnMut(&TopicPartition, &crate::TopicEpoch, &Record<'_>),
    ) -> Result<usize, ClientError> {
        if let Some(error) = self.error.take() {
            return Err(error);
        }
        let mut taken = 0;
        while taken < self.config.max_poll_records {
            let Some((node, fetch)) = self.buffer.front_mut() else { break };
            let (node, key) = (*node, fetch.key);
            // Records that do not start at the position were requested before a seek or a reset.
            let state = self.partitions.get_mut(&key).filter(|state| {
                state.is_fetchable()
                    && state.position.is_some_and(|position| position.offset == fetch.next_offset)
            });
            let Some(state) = state else {
                self.buffer.pop_front();
                self.on_fetch_consumed(node, key);
                continue;
            };
            let limit = self.config.max_poll_records - taken;
            let result = fetch.take(&state.partition, limit, self.config.check_crcs, codecs, sink);
            let position = state.position.as_mut().expect("the position was checked above");
            if fetch.next_offset > position.offset {
                position.offset = fetch.next_offset;
                position.epoch = fetch.last_epoch.or(position.epoch);
            }
            if result.is_err() || fetch.is_consumed() {
                self.buffer.pop_front();
                self.on_fetch_consumed(node, key);
            }
            match result {
                Ok(count) => taken += count,
                Err(error) => {
                    out.event(|| ClientEvent::RequestFailed { api: ApiKey::Fetch, error: error.origin() });
                    if taken == 0 {
                        return Err(error);
                    }
                    self.error = Some(error);
                    break;
                }
            }
        }
        Ok(taken)
    }

    /// Releases a consumed fetch, so that its broker may be fetched from again.
    fn on_fetch_consumed(&mut self, node: i32, key: PartitionKey) {
        let source = self.sources.get_mut(&node).expect("the broker of a buffered fetch has a source entry");
        source.buffered -= 1;
        source.session.touch(key);
    }

    /// Starts to close: auto-commits, leaves the group and closes fetch sessions. Done when
    /// [`Consumer::is_closed`].
    pub fn start_close(&mut self, now: Now, out: &mut Outputs) {
        self.closing = true;
        self.lookup_at = None;
        if self.group.is_some() {
            self.start_close_group(now, out);
        }
        self.close_sessions(now.mono, out);
    }

    /// Returns true once closing has finished and no request is in flight.
    pub fn is_closed(&self) -> bool {
        let has_left = self.group.as_ref().is_none_or(|group| group.has_left());
        self.closing && has_left && self.net.in_flight_total() == 0
    }

    /// Closes the connections.
    pub fn finish_close(&mut self, out: &mut Outputs) {
        self.net.close(out);
    }

    // --- internals

    /// Updates the bookkeeping after a partition's state or position has changed; its broker or session entry
    /// may change too.
    fn on_partition_changed(&mut self, key: PartitionKey) {
        self.awaited_for_positions.clear();
        self.awaited_for_end_offsets.clear();
        let Some(state) = self.partitions.get_mut(&key) else { return };
        if state.state == FetchState::Fetching {
            self.unpositioned.remove(&key);
        } else {
            self.unpositioned.insert(key);
        }
        let leader = state.position.and_then(|position| position.current.leader);
        let node = state.preferred.map(|(node, _)| node).or(leader);
        let moves = state.node != node;
        if let Some(before) = state.node.filter(|_| moves) {
            self.sources.entry(before).or_default().session.touch(key);
        }
        state.node = node;
        match node {
            Some(node) => {
                self.sources.entry(node).or_default().session.touch(key);
                if moves {
                    self.transfer_buffered(key, node);
                }
            }
            // No broker to fetch from, so the partition waits for a leader.
            None => drop(self.unpositioned.insert(key)),
        }
    }

    /// Charges a partition's buffered data to its new broker, which is not fetched from until the data is
    /// consumed (`AbstractFetch.bufferedNodes`). Otherwise the position would advance without that broker's
    /// session being updated.
    fn transfer_buffered(&mut self, key: PartitionKey, node: i32) {
        let others = |(from, fetch): &&mut (i32, CompletedFetch)| *from != node && fetch.key == key;
        for (from, _) in self.buffer.iter_mut().filter(others) {
            self.sources
                .get_mut(from)
                .expect("the broker of a buffered fetch has a source entry")
                .buffered -= 1;
            self.sources.entry(node).or_default().buffered += 1;
            *from = node;
        }
    }

    fn sync_leaders(&mut self) {
        if self.metadata_version == self.net.metadata.version() {
            return;
        }
        self.metadata_version = self.net.metadata.version();
        self.fail_on_denied_topics();
        let mutants = self.config.common.mutants;
        let keys: Vec<PartitionKey> = self.partitions.keys().copied().collect();
        for key in keys {
            let current = LeaderAndEpoch::from_partition(self.net.metadata.partition(key.0, key.1));
            let topic_id = self.net.metadata.topic(key.0).id;
            let state = self.partitions.get_mut(&key).expect("the key was taken from the partitions above");
            let before = (state.state, state.position, state.preferred);
            state.update_leader(current, mutants);
            // A recreated topic may have the same leader and epoch as its predecessor; only the id differs.
            let requested = state.node.and_then(|node| self.sources.get(&node)?.session.requested(key));
            let is_recreated = requested.is_some_and(|requested| requested.topic_id != topic_id);
            if is_recreated || before != (state.state, state.position, state.preferred) {
                self.on_partition_changed(key);
            }
        }
    }

    /// Fails if the metadata denies a subscribed or assigned topic (`Metadata.checkUnauthorizedTopics`).
    fn fail_on_denied_topics(&mut self) {
        let is_wanted = |name: &Arc<str>| {
            self.group.as_ref().is_some_and(|group| group.topics.contains(name))
                || self.assignment().any(|partition| partition.topic == *name)
        };
        let code = wire::ErrorCode::TOPIC_AUTHORIZATION_FAILED;
        let denied = self.net.metadata.topics().iter().filter(|it| it.error == code && is_wanted(&it.name));
        let names: Vec<&str> = denied.map(|topic| &*topic.name).collect();
        if !names.is_empty() {
            let text = alloc::format!("Not authorized to access topics: [{}]", names.join(", "));
            self.fail(ClientError::from_code(code, Some(&text)));
        }
    }

    /// Records an error that Java's `poll` would throw.
    fn fail(&mut self, error: ClientError) {
        self.error.get_or_insert(error);
    }

    /// Delays the next request for a partition by the retry backoff.
    fn back_off(&mut self, now: Instant, key: PartitionKey) {
        if let Some(state) = self.partitions.get_mut(&key) {
            state.lookup_in_flight = false;
            state.retry_at = self.config.common.retry_backoff.pause(
                now,
                state.failures,
                &mut self.rng,
                &mut self.last_backoff,
            );
            state.failures = state.failures.saturating_add(1);
        }
    }

    fn position_text(&self, position: Position) -> alloc::string::String {
        position.to_text(position.current.leader.and_then(|id| self.net.metadata.broker(id)))
    }

    fn out_of_range(&self, partition: &TopicPartition, position: Position) -> ClientError {
        let text = format!(
            "Fetch position {} is out of range for partition {partition}",
            self.position_text(position)
        );
        ClientError::from_code(ErrorCode::OFFSET_OUT_OF_RANGE, Some(&text))
    }

    /// Returns the id of a topic that exists according to the metadata, or zero: a deleted topic can be
    /// referred to only by name.
    fn topic_id(&self, name: &str) -> Uuid {
        let topic = self.net.metadata.topic_by_name(name).map(|index| self.net.metadata.topic(index));
        topic.filter(|topic| topic.error == ErrorCode::NONE).map_or(Uuid::ZERO, |topic| topic.id)
    }

    fn topic_name(&self, key: PartitionKey) -> Arc<str> {
        self.net.metadata.topic(key.0).name.clone()
    }

    fn check_invariants(&self) {
        let buffered: usize = self.sources.values().map(|source| source.buffered).sum();
        assert_eq!(buffered, self.buffer.len(), "every fetched partition is counted with its broker");
    }
}
