//! Follows each message that a program writes, through its retries.
//!
//! A message waits from its first request. If something has kept it inside the client, it waits from its timestamp plus
//! the usual linger. So whatever the timestamps are, a program that meets no obstacle has no outage.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use client::{ClientEvent, SubmittedMessage, TopicPartition};
use history::messages::{batch_acked, batch_failed};
use history::outage::{Inference, MIN_OUTAGE, PastWait, SAMPLE_INTERVAL};
use history::wait::{OutsideView, WaitTrail};
use wire::ErrorCode;
use wire::sans_io::Nanos;
use world::{ProcId, ProcState, SimTime, World};

use super::Output;
use super::timestamps::{HostClock, Timestamps};
use super::unseen::UnseenWaits;
use crate::verdict::traffic::{RequestId, SentBatch, SentMessage, Traffic};

/// The time in which a client usually finds a new leader. librdkafka asks once a second.
const RECOVERY: Nanos = Nanos::from_secs(2);
/// A message that is not retried for this long, although its leader can be reached, has been given up. A client may
/// spend 30 s on a connection to the former leader, and then back off for 10 s.
const MAX_RETRY_PAUSE: Nanos = Nanos::from_secs(45);

#[derive(Clone)]
pub(super) struct Sends {
    proc: ProcId,
    topics: BTreeMap<Arc<str>, TopicUse>,
    timestamps: BTreeMap<Arc<str>, Timestamps>,
    partitions: BTreeMap<TopicPartition, PartitionSends>,
    clock: HostClock,
    /// Each attempt to send a message has a number of its own in the events.
    next_number: u64,
    in_flight: Vec<OpenBatch>,
    /// The last time at which the process was paused, or a request kept it waiting.
    held_up_at: Option<SimTime>,
    sampled_at: SimTime,
    /// The last sample at which an outage could still begin, once none can.
    watched_until: Option<SimTime>,
    pub unseen: UnseenWaits,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum TopicUse {
    /// The process has asked for the topic's metadata, perhaps for a first message.
    Named,
    Read,
    Written,
}

#[derive(Clone, Default)]
struct PartitionSends {
    /// The time of the latest timestamp.
    newest: SimTime,
    last_ack: Option<SimTime>,
    obstacle: Option<Obstacle>,
    /// The messages whose last attempt has failed, by their identity.
    unsent: BTreeMap<u64, VecDeque<UnsentMessage>>,
}

/// The last time in which a partition's leader was out of reach, or refused the program's batches.
#[derive(Clone)]
struct Obstacle {
    from: SimTime,
    to: SimTime,
    /// The first acknowledgement after it. Until then, the client may not know that the obstacle is gone.
    overcome_at: Option<SimTime>,
    causes: WaitTrail,
}

#[derive(Clone, Copy)]
struct TrackedMessage {
    identity: u64,
    waits_from: SimTime,
    maybe_appended: bool,
}

#[derive(Clone, Copy)]
struct UnsentMessage {
    message: TrackedMessage,
    last_seen: SimTime,
    error: ErrorCode,
    /// True if its wait so far is in an outage, in case it is never seen again.
    is_counted: bool,
}

#[derive(Clone)]
struct OpenBatch {
    request: Option<RequestId>,
    sent: SimTime,
    partition: TopicPartition,
    messages: Vec<TrackedMessage>,
    /// `messages`, as the events name them.
    records: Arc<[SubmittedMessage]>,
}

impl OpenBatch {
    fn waits_from(&self) -> SimTime {
        self.messages.iter().map(|message| message.waits_from).min().unwrap_or(self.sent)
    }
}

impl Sends {
    pub fn new(proc: ProcId) -> Sends {
        Sends {
            proc,
            topics: BTreeMap::new(),
            timestamps: BTreeMap::new(),
            partitions: BTreeMap::new(),
            clock: HostClock::default(),
            next_number: 0,
            in_flight: Vec::new(),
            held_up_at: None,
            sampled_at: SimTime::ZERO,
            watched_until: None,
            unseen: UnseenWaits::default(),
        }
    }

    /// Forgets the messages of the last incarnation. The habits of the program stay the same.
    pub fn on_start(&mut self, world: &World) {
        self.partitions.clear();
        self.in_flight.clear();
        self.sampled_at = world.now();
        self.clock = HostClock::default();
        self.observe_clock(world);
    }

    pub fn has_written(&self) -> bool {
        !self.timestamps.is_empty()
    }

    pub fn on_traffic(&mut self, world: &World, now: SimTime, traffic: &Traffic, out: &mut Vec<Output>) {
        match traffic {
            Traffic::Sent(batch) => {
                self.observe_clock(world);
                self.note_use(&batch.partition.topic, TopicUse::Written);
                self.on_batch(now, batch, out);
            }
            Traffic::Answered { request, partition, error } => {
                self.end_attempts(now, *error, out, |open| {
                    open.request == Some(*request) && open.partition == *partition
                });
            }
            Traffic::Closed(conn) => {
                self.end_attempts(now, ErrorCode::NETWORK_EXCEPTION, out, |open| {
                    open.request.is_some_and(|request| request.conn == *conn)
                });
            }
            Traffic::HeldUp => self.held_up_at = Some(now),
            Traffic::Named(topics) => topics.iter().for_each(|topic| self.note_use(topic, TopicUse::Named)),
            Traffic::Joining { topics, .. } => {
                topics.iter().for_each(|topic| self.note_use(topic, TopicUse::Read))
            }
            Traffic::Fetching(fetch) => {
                fetch.offsets.iter().for_each(|(at, _)| self.note_use(&at.topic, TopicUse::Read));
            }
            _ => {}
        }
    }

    fn on_batch(&mut self, now: SimTime, batch: &SentBatch, out: &mut Vec<Output>) {
        let Some(first) = batch.messages.first() else { return };
        let partition = &batch.partition;

        // Some libraries retry on another connection, and leave the first one open.
        self.end_attempts(now, ErrorCode::REQUEST_TIMED_OUT, out, |open| {
            now.since(open.sent) >= MIN_OUTAGE
                && open.partition == *partition
                && open.request.map(|it| it.conn) != batch.request.map(|it| it.conn)
                && open.messages[0].identity == first.identity
        });

        let state = self.partitions.entry(partition.clone()).or_default();
        let mut messages = Vec::new();
        let mut new = Vec::new();
        let mut counted = 0;
        for sent in &batch.messages {
            if let Some(unsent) = state.take_unsent(sent.identity) {
                counted += i64::from(unsent.is_counted);
                messages.push(unsent.message);
            } else {
                new.push(sent);
            }
        }
        messages.extend(self.track(now, partition, &new));

        let records = make_messages(&mut self.next_number, partition, &messages, out);
        let open =
            OpenBatch { request: batch.request, sent: now, partition: partition.clone(), messages, records };
        let period = open.waits_from()..now;
        if counted > 0 || self.is_late(&period) {
            // The outcome of this attempt counts the messages again.
            out.push(self.partitions[partition].waited(partition, period, -counted));
        }
        match batch.request {
            Some(_) => self.in_flight.push(open),
            None => self.end_attempt(now, ErrorCode::NONE, open, out),
        }
    }

    /// Decides since when the messages have waited that a request has for the first time.
    fn track(
        &mut self,
        now: SimTime,
        partition: &TopicPartition,
        new: &[&SentMessage],
    ) -> Vec<TrackedMessage> {
        let state = self.partitions.entry(partition.clone()).or_default();
        let timestamps = self.timestamps.entry(partition.topic.clone()).or_default();
        let mut times = Vec::new();
        for message in new {
            let created = message.create_time.and_then(|timestamp| self.clock.time_of(timestamp));
            timestamps.add(message, created, state.newest);
            state.newest = state.newest.max(created.unwrap_or(SimTime::ZERO));
            times.push(created.unwrap_or(now));
        }
        let Some(&oldest) = times.iter().min() else { return Vec::new() };

        let obstacle = state.obstacle.as_ref();
        let is_held = Some(oldest) <= self.held_up_at
            || obstacle.is_some_and(|it| it.overcome_at.is_none_or(|at| oldest <= at));
        if !is_held || timestamps.linger().is_none() && now.since(oldest) < SAMPLE_INTERVAL {
            timestamps.add_hold(now.since(oldest));
        }

        // A first batch that leaves long after its obstacle may just have lingered.
        let follows_obstacle = obstacle.is_some_and(|it| now.since(it.to) <= RECOVERY);
        let linger = timestamps.linger().or(follows_obstacle.then_some(Nanos::ZERO));
        let linger = linger.filter(|_| timestamps.are_send_times());
        // The oldest message has stopped lingering by now. The younger ones have left early.
        let linger = linger.map(|linger| linger.min(now.since(oldest)));
        let earliest = if is_held { SimTime::ZERO } else { now };

        let tracked = new.iter().zip(times).map(|(message, created)| TrackedMessage {
            identity: message.identity,
            waits_from: linger.map_or(now, |linger| earliest.max(created + linger)),
            maybe_appended: false,
        });
        tracked.collect()
    }

    fn end_attempts(
        &mut self,
        now: SimTime,
        error: ErrorCode,
        out: &mut Vec<Output>,
        ends: impl Fn(&OpenBatch) -> bool,
    ) {
        while let Some(index) = self.in_flight.iter().position(&ends) {
            let batch = self.in_flight.remove(index);
            self.end_attempt(now, error, batch, out);
        }
    }

    fn end_attempt(&mut self, now: SimTime, error: ErrorCode, batch: OpenBatch, out: &mut Vec<Output>) {
        let partition = &batch.partition;
        let mut unseen_from = batch.waits_from();

        if error.is_none() || error == ErrorCode::DUPLICATE_SEQUENCE_NUMBER {
            let state = self.partitions.entry(partition.clone()).or_default();
            state.last_ack = Some(now);
            if let Some(obstacle) = state.obstacle.as_mut().filter(|it| it.overcome_at.is_none()) {
                obstacle.overcome_at = Some(now);
                if unseen_from.since(obstacle.to) <= RECOVERY {
                    unseen_from = unseen_from.min(obstacle.from);
                }
            }
            out.push(Output::Event(batch_acked(partition.clone(), batch.sent.mono(), batch.records)));
        } else if may_be_retried(error, batch.messages.len()) {
            self.await_retry(now, error, &batch, out);
        } else {
            out.push(Output::Event(failure(partition, error, &batch.messages, batch.records)));
        }

        if self.watched_until.is_none() {
            self.unseen.add(partition, unseen_from, now);
        }
    }

    /// Withdraws a batch. Only a retry proves that its messages have gone on waiting.
    fn await_retry(&mut self, now: SimTime, error: ErrorCode, batch: &OpenBatch, out: &mut Vec<Output>) {
        out.push(Output::Inference(Inference::Withdrawn(batch.records.clone())));
        let maybe_appended = matches!(
            error,
            ErrorCode::NETWORK_EXCEPTION
                | ErrorCode::REQUEST_TIMED_OUT
                | ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND
        );

        for mut message in batch.messages.iter().copied() {
            message.maybe_appended |= maybe_appended;
            let period = message.waits_from..now;
            let is_counted = self.is_late(&period);
            let state = self.partitions.entry(batch.partition.clone()).or_default();
            out.extend(is_counted.then(|| state.waited(&batch.partition, period, 1)));

            let unsent = UnsentMessage { message, last_seen: now, error, is_counted };
            state.unsent.entry(message.identity).or_default().push_back(unsent);
        }
        self.partitions.entry(batch.partition.clone()).or_default().obstruct(batch.sent, now);
    }

    fn is_late(&self, wait: &Range<SimTime>) -> bool {
        let watched_end = wait.end.min(self.watched_until.unwrap_or(SimTime::END));
        watched_end.since(wait.start) >= MIN_OUTAGE
    }

    /// Looks for obstacles, and for their causes while those still hold.
    pub fn sample(&mut self, world: &World, view: &OutsideView<'_>) {
        let now = world.now();
        let previous = std::mem::replace(&mut self.sampled_at, now);
        self.watched_until = if view.may_open { None } else { self.watched_until.or(Some(previous)) };
        self.observe_clock(world);
        if world.state(self.proc) == ProcState::Paused {
            self.held_up_at = Some(now);
        }

        let written = self.topics.iter().filter(|(_, used)| **used != TopicUse::Read);
        for partition in written.flat_map(|(topic, _)| view.partitions_of(topic)) {
            let state = self.partitions.entry(partition.clone()).or_default();
            if view.is_out_of_reach(self.proc, &partition) {
                state.obstruct(previous, now);
            } else if state.unsent.is_empty() {
                continue;
            }

            let obstacle = state.obstacle.as_mut().expect("a failed attempt is an obstacle too");
            view.add_wait(&mut obstacle.causes, self.proc, &partition, obstacle.from);
            if view.may_open && obstacle.overcome_at.is_none() {
                self.unseen.add(&partition, obstacle.from, now);
            }
        }
    }

    /// Fails the messages that their client has evidently given up. They failed no earlier than they were last seen.
    pub fn fail_abandoned(&mut self, now: SimTime, out: &mut Vec<Output>) {
        for (partition, state) in &mut self.partitions {
            for UnsentMessage { message, last_seen, error, is_counted } in
                state.take_abandoned(now, self.held_up_at)
            {
                if self.watched_until.is_some_and(|until| until < last_seen) {
                    continue;
                }
                let period = message.waits_from.min(last_seen)..last_seen;
                out.push(state.waited(partition, period, -i64::from(is_counted)));

                let records = make_messages(&mut self.next_number, partition, &[message], out);
                out.push(Output::PastEvent(last_seen, failure(partition, error, &[message], records)));
                // The partition may have recovered before its failure was known.
                if let Some(at) = state.last_ack.filter(|at| *at > last_seen) {
                    out.push(Output::PastEvent(
                        at,
                        batch_acked(partition.clone(), at.mono(), Arc::default()),
                    ));
                }
            }
        }
    }

    fn note_use(&mut self, topic: &Arc<str>, used: TopicUse) {
        let known = self.topics.entry(topic.clone()).or_insert(used);
        *known = used.max(*known);
    }

    fn observe_clock(&mut self, world: &World) {
        self.clock.observe(world.now(), world.clock_skew(world.host_of(self.proc)));
    }
}

impl PartitionSends {
    fn obstruct(&mut self, from: SimTime, now: SimTime) {
        match self.obstacle.as_mut().filter(|it| it.overcome_at.is_none() && from.since(it.to) <= RECOVERY) {
            Some(obstacle) => obstacle.to = now,
            None => {
                self.obstacle =
                    Some(Obstacle { from, to: now, overcome_at: None, causes: WaitTrail::default() })
            }
        }
    }

    /// Returns a wait for the partition, with the causes that held during it.
    fn waited(&self, partition: &TopicPartition, period: Range<SimTime>, messages: i64) -> Output {
        let causes = self.obstacle.as_ref().map(|obstacle| obstacle.causes.clone()).unwrap_or_default();
        Output::Inference(Inference::Waited(PastWait {
            partition: partition.clone(),
            period,
            messages,
            causes,
        }))
    }

    fn take_unsent(&mut self, identity: u64) -> Option<UnsentMessage> {
        let equal = self.unsent.get_mut(&identity)?;
        let unsent = equal.pop_front();
        if equal.is_empty() {
            self.unsent.remove(&identity);
        }
        unsent
    }

    /// Removes the messages whose retry is overdue, and returns them in the order in which they were last seen.
    fn take_abandoned(&mut self, now: SimTime, held_up_at: Option<SimTime>) -> Vec<UnsentMessage> {
        let deadline = match &self.obstacle {
            // Without idempotence, a later message can overtake a retry.
            Some(Obstacle { overcome_at: Some(at), .. }) => *at + RECOVERY,
            Some(obstacle) => obstacle.to.max(held_up_at.unwrap_or(SimTime::ZERO)) + MAX_RETRY_PAUSE,
            None => SimTime::END,
        };
        if now < deadline {
            return Vec::new();
        }

        let mut abandoned = Vec::from_iter(std::mem::take(&mut self.unsent).into_values().flatten());
        abandoned.sort_by_key(|unsent| unsent.last_seen);
        abandoned
    }
}

/// Reports messages as made and sent, and returns them with their numbers. Outages need no details of the request.
fn make_messages(
    next_number: &mut u64,
    partition: &TopicPartition,
    messages: &[TrackedMessage],
    out: &mut Vec<Output>,
) -> Arc<[SubmittedMessage]> {
    let mut records = Vec::new();
    for together in messages.chunk_by(|one, next| one.waits_from == next.waits_from) {
        let first = *next_number;
        let count = together.len() as u32;
        let due = together[0].waits_from.mono();
        *next_number += u64::from(count);
        records.extend((first..*next_number).map(|number| SubmittedMessage { number, at: due }));
        // Each topic has a linger of its own, which `waits_from` includes.
        let topic = partition.topic.clone();
        out.push(Output::Event(ClientEvent::MessagesMade { topic, first, count, due, linger: Nanos::ZERO }));
    }

    let records: Arc<[_]> = records.into();
    let partition = partition.clone();
    out.push(Output::Event(ClientEvent::BatchSent {
        partition,
        node: -1,
        attempt: 1,
        crc: 0,
        records: records.clone(),
    }));
    records
}

/// Besides the retriable errors, clients renumber a batch that is out of sequence, and split one that is too large.
fn may_be_retried(error: ErrorCode, messages: usize) -> bool {
    error.retriable()
        || matches!(error, ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER | ErrorCode::UNKNOWN_PRODUCER_ID)
        || error == ErrorCode::MESSAGE_TOO_LARGE && messages > 1
}

fn failure(
    partition: &TopicPartition,
    error: ErrorCode,
    messages: &[TrackedMessage],
    records: Arc<[SubmittedMessage]>,
) -> ClientEvent {
    let maybe_appended = messages.iter().any(|message| message.maybe_appended);
    batch_failed(partition.topic.clone(), Some(partition.partition), error, maybe_appended, records)
}
