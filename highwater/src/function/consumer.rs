//! The async handle of a consumer.

use std::fmt;
use std::time::Duration;

use client::config::ConsumerConfig;
use client::consumer::{OffsetAndMetadata, StartAt, Subscription};
use client::error::ClientError;
use client::{Input, Outputs};
use codecs::StdCodecs;
use wire::sans_io::{Endpoint, Instant, Nanos, Now};

use super::driver::{Handle, Machine, SharedIo};
use super::record::{ClientOffsets, check_offset, client_offsets};
use super::{ConsumerRecord, KafkaError, Offsets, TopicPartition};

/// Computing takes no virtual time, so a loop around a poll without a timeout would keep time from passing.
const MIN_POLL_TIMEOUT: Duration = Duration::from_millis(1);

/// A Kafka consumer that behaves like the Java client. [`Context::consumer`](super::Context::consumer) creates one.
///
/// It fetches and sends heartbeats in the background. Its partitions change, and it commits automatically, only during
/// [`Consumer::poll`]. Dropping it without [`Consumer::close`] looks like a crash to its group.
pub struct Consumer(Handle<State>);

/// The identity of a group's member, for [`Producer::send_offsets_to_transaction`](super::Producer::send_offsets_to_transaction).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMetadata(pub(super) client::consumer::GroupMetadata);

impl Consumer {
    pub(super) fn new(
        io: &SharedIo,
        config: ConsumerConfig,
        name: &str,
        bootstrap: Vec<Endpoint>,
    ) -> Consumer {
        Consumer(io.add(|rng| {
            let mut client = client::consumer::Consumer::new(config, name, bootstrap, rng);
            client.track_revoked();
            State { client, is_started: false, is_committing: false, wants_committed: false, committed: None }
        }))
    }

    /// Subscribes to these topics instead of any earlier ones. The consumer joins its group in the next poll.
    ///
    /// # Errors
    ///
    /// Fails without a `group.id` or a topic, or after [`Consumer::assign`].
    pub fn subscribe(&mut self, topics: &[&str]) -> Result<(), KafkaError> {
        if topics.is_empty() {
            return Err(KafkaError::usage("a subscription needs at least one topic"));
        }
        topics.iter().try_for_each(|topic| KafkaError::check_topic(topic))?;
        let subscription = Subscription::Topics(topics.iter().map(|topic| (*topic).into()).collect());
        self.0.update(|State { client, .. }, _, _| {
            if !client.is_subscribed() && client.assignment().next().is_some() {
                return Err(KafkaError::usage("a consumer with assigned partitions cannot subscribe"));
            }
            client.subscribe(subscription).map_err(KafkaError::from_client)
        })
    }

    /// Reads these partitions instead of any earlier ones, without joining a group. A new partition starts at its
    /// committed offset if there is one, and otherwise follows `auto.offset.reset`.
    ///
    /// # Errors
    ///
    /// Fails after [`Consumer::subscribe`].
    pub fn assign(&mut self, partitions: &[TopicPartition]) -> Result<(), KafkaError> {
        let partitions: Vec<_> =
            partitions.iter().map(TopicPartition::to_client).collect::<Result<_, _>>()?;
        self.0.update(|State { client, .. }, _, _| {
            if client.is_subscribed() {
                return Err(KafkaError::usage("a consumer with a subscription cannot assign partitions"));
            }
            let removed: Vec<_> =
                client.assignment().filter(|old| !partitions.contains(old)).cloned().collect();
            removed.iter().for_each(|partition| client.unassign(partition));
            partitions.iter().for_each(|partition| client.assign(partition, StartAt::Reset));
            Ok(())
        })
    }

    /// Returns up to `max.poll.records` records as soon as there are any, or none after `timeout`, which is at least
    /// 1 ms. No record is lost if the future is dropped.
    pub async fn poll(&mut self, timeout: Duration) -> Result<Vec<ConsumerRecord>, KafkaError> {
        if self.0.read(|State { client, .. }| !client.is_subscribed() && client.assignment().next().is_none())
        {
            return Err(KafkaError::usage(
                "the consumer has nothing to poll; call subscribe or assign first",
            ));
        }
        let timeout = Nanos(u64::try_from(timeout.max(MIN_POLL_TIMEOUT).as_nanos()).unwrap_or(u64::MAX));
        let until = self.0.update(|state, now, out| {
            (state.is_started, state.wants_committed) = (true, false);
            state.client.start_poll(now, out);
            now.mono + timeout
        });
        let _in_poll = InPoll(&self.0);
        let mut records = Vec::new();
        while records.is_empty() && self.0.wait_until(until, |state| state.client.has_records()).await {
            let polled = self.0.update(|State { client, .. }, now, out| {
                let mut push = |partition: &_, record: &wire::batch::Record<'_>| {
                    records.push(ConsumerRecord::new(partition, record));
                };
                let polled = client.poll(&StdCodecs, out, &mut push);
                // Before the client is driven again: it would take the records for processed, and might commit them.
                if polled != Ok(0) {
                    client.end_poll(now);
                }
                polled
            });
            polled.map_err(KafkaError::from_client)?;
        }
        Ok(records)
    }

    /// Commits the [positions](Consumer::positions) of all partitions, and so every record that was polled.
    ///
    /// # Errors
    ///
    /// Fails without a `group.id`, after `default.api.timeout.ms`, or if the group is rebalancing or has removed this
    /// member. In the last two cases, the next poll joins it again.
    pub async fn commit(&mut self) -> Result<(), KafkaError> {
        self.commit_sync(None).await
    }

    /// Commits the given offsets, with the errors of [`Consumer::commit`].
    pub async fn commit_offsets(&mut self, offsets: &Offsets) -> Result<(), KafkaError> {
        self.commit_sync(Some(client_offsets(offsets)?)).await
    }

    /// Fetches the group's committed offsets for the assigned partitions. A partition without one is left out.
    pub async fn committed(&mut self) -> Result<Offsets, KafkaError> {
        self.group_metadata()?;
        let until = self.0.update(|state, now, _| {
            state.start(now);
            let partitions: Vec<_> = state.client.assignment().cloned().collect();
            state.client.fetch_committed(&partitions);
            (state.wants_committed, state.committed) = (true, None);
            now.mono + state.client.config().api_timeout
        });
        self.0.wait_until(until, |state| state.committed.is_some()).await;
        let timeout = || Err(ClientError::timeout("no committed offsets within default.api.timeout.ms"));
        let found = self.0.update(|state, _, _| {
            state.wants_committed = false;
            state.committed.take().unwrap_or_else(timeout)
        });
        let found = found.map_err(KafkaError::from_client)?.into_iter();
        Ok(found.filter_map(|(at, found)| Some((TopicPartition::from_client(&at), found?.offset))).collect())
    }

    /// Returns the partitions that the consumer reads.
    pub fn assignment(&self) -> Vec<TopicPartition> {
        self.0.read(|state| state.client.assignment().map(TopicPartition::from_client).collect())
    }

    /// Returns the partitions that the group has taken away since the last call, even if it has given them back.
    /// Their uncommitted records will be read again. This takes the place of a rebalance listener.
    pub fn take_revoked(&mut self) -> Vec<TopicPartition> {
        self.0
            .update(|state, _, _| state.client.take_revoked())
            .iter()
            .map(TopicPartition::from_client)
            .collect()
    }

    /// Returns the offset of the next record that a poll will return, for each partition where it is known.
    pub fn positions(&self) -> Offsets {
        let positions = self.0.read(|state| state.client.all_consumed()).into_iter();
        positions
            .map(|(partition, position)| (TopicPartition::from_client(&partition), position.offset))
            .collect()
    }

    /// Sets the offset of the next record of a partition.
    ///
    /// # Errors
    ///
    /// Fails if the partition is not assigned to this consumer.
    pub fn seek(&mut self, partition: &TopicPartition, offset: i64) -> Result<(), KafkaError> {
        check_offset(offset)?;
        let target = partition.to_client()?;
        self.0.update(|State { client, .. }, _, _| {
            if !client.assignment().any(|assigned| *assigned == target) {
                return Err(KafkaError::usage(format!("{partition} is not assigned to this consumer")));
            }
            client.seek(&target, offset);
            Ok(())
        })
    }

    /// Returns the consumer's current identity in its group.
    ///
    /// # Errors
    ///
    /// Fails without a `group.id`.
    pub fn group_metadata(&self) -> Result<GroupMetadata, KafkaError> {
        let metadata = self.0.read(|state| state.client.group_metadata());
        metadata.map(GroupMetadata).ok_or_else(|| KafkaError::usage("this call needs the setting group.id"))
    }

    /// Commits if `enable.auto.commit` is set, and leaves the group.
    pub async fn close(self) {
        if self.0.read(|state| state.is_started) {
            self.0.update(|state, now, out| state.client.start_close(now, out));
            self.0.wait(|state| state.client.is_closed()).await;
        }
    }

    async fn commit_sync(&mut self, offsets: Option<ClientOffsets>) -> Result<(), KafkaError> {
        self.group_metadata()?;
        // A commit whose future was dropped has gone on in the background.
        let is_free = |state: &State| !state.is_committing || state.client.has_commit_result();
        self.0.wait(is_free).await;
        self.0.update(|state, now, out| {
            state.start(now);
            state.is_committing = true;
            state.client.take_commit_result();
            state.client.commit_sync(now, offsets, out);
        });
        self.0.wait(is_free).await;
        let result = self.0.update(|state, _, _| {
            state.is_committing = false;
            state.client.take_commit_result()
        });
        result.expect("the commit has a result").map_err(KafkaError::from_client)
    }
}

impl fmt::Debug for Consumer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Consumer").finish_non_exhaustive()
    }
}

/// Ends a poll, also one that is cancelled.
struct InPoll<'a>(&'a Handle<State>);

impl Drop for InPoll<'_> {
    fn drop(&mut self) {
        // The client may be what has panicked, and a second panic would abort all tests.
        if !std::thread::panicking() {
            self.0.update(|state, now, _| state.client.end_poll(now));
        }
    }
}

type Committed = Vec<(wire::TopicPartition, Option<OffsetAndMetadata>)>;

struct State {
    client: client::consumer::Consumer,
    /// A new client counts as being in a poll, so it is not driven before the first call that needs the cluster.
    is_started: bool,
    /// True from the start of a commit until its result is taken.
    is_committing: bool,
    /// True while `Consumer::committed` waits. Errors of the client are then its own, and not those of the next poll.
    wants_committed: bool,
    committed: Option<Result<Committed, ClientError>>,
}

impl State {
    /// Starts the client outside a poll.
    fn start(&mut self, now: Now) {
        self.is_started = true;
        self.client.end_poll(now);
    }
}

impl Machine for State {
    fn handle(&mut self, now: Now, input: Input, out: &mut Outputs) {
        self.client.handle_owned(now, input, out);
    }

    fn drive(&mut self, now: Now, out: &mut Outputs) {
        if self.is_started {
            self.client.drive(now, out);
        }
        if self.wants_committed && self.committed.is_none() {
            self.committed =
                self.client.take_committed().map(Ok).or_else(|| self.client.take_error().map(Err));
        }
    }

    fn deadline(&self) -> Option<Instant> {
        self.client.next_deadline().filter(|_| self.is_started)
    }
}
