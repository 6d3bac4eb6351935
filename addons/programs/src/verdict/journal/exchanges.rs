//! Records the requests of a run, and matches each response with its request.

use std::sync::Arc;

use checkers::groups::Call;
use checkers::translation::Translated;
use wire::sans_io::{ConnId, Nanos};
use wire::{ApiKey, Rope, TopicPartition};
use world::SimTime;

use super::input::{self, Commit, PartitionId};
use super::output::{self, Transaction};
use super::traffic::{RequestId, SentFetch, Traffic};
use super::{Act, Exchange, Journal, MAX_REPEATS, Shared, Stamp, quotation};
use crate::verdict::concerns::Concern;
use crate::verdict::frames::{self, Header, Request, Response};
use crate::verdict::share_frames::ShareRequest;

/// The number of requests of one process that may wait for a response. Older ones count as unanswered.
const MAX_OPEN_REQUESTS: usize = 4096;
/// Kafka's default for `group.consumer.session.timeout.ms`.
const CONSUMER_SESSION_TIMEOUT: Nanos = Nanos::from_millis(45_000);

/// A request that waits for its response.
#[derive(Clone, Debug)]
pub(super) struct OpenRequest {
    header: Header,
    sent: Stamp,
    broker: i32,
    awaits: Awaits,
}

#[derive(Clone, Debug)]
enum Awaits {
    /// Indexes of attempts.
    Produce(Vec<usize>),
    Fetch(input::OpenFetch),
    Share(ShareRequest),
    ListOffsets(Vec<(TopicPartition, i64)>),
    Commit {
        /// The index of the commit in each input partition.
        indexes: Vec<(PartitionId, usize)>,
        group: Arc<str>,
        /// Empty in a transaction, where the response does not make them visible.
        offsets: Vec<(TopicPartition, i64)>,
    },
    OffsetFetch(Arc<str>),
    Heartbeat(Arc<str>),
    /// An assignment in this group.
    Assignment(Arc<str>),
    EndTxn {
        transaction: usize,
        commit: bool,
    },
    Other,
}

impl Journal {
    /// Returns the API and the time of each request that waits for its response.
    pub(crate) fn open_requests(&self) -> impl Iterator<Item = (ApiKey, SimTime)> {
        let open = self.latest.values().flat_map(|run| self.runs[*run].open.values());
        open.map(|request| (request.header.api, request.sent.time))
    }

    /// Returns whether a request to this node waits for its response.
    pub(crate) fn awaits_broker(&self, broker: i32) -> bool {
        self.latest
            .values()
            .flat_map(|run| self.runs[*run].open.values())
            .any(|request| request.broker == broker)
    }

    pub(super) fn on_closed(&mut self, shared: &mut Shared, act: Act, conn: ConnId) {
        let run = &mut self.runs[act.run];
        for (_, request) in run.open.iter().filter(|((other, _), _)| *other == conn) {
            let waited = act.at.time.since(request.sent.time);
            shared.effects.traffic.extend(Traffic::after_wait(request.header.api, waited));
        }
        shared.effects.traffic.push(Traffic::Closed(conn));

        run.keep_timestamps.remove(&conn);
        if self.stopped_at.is_none() {
            run.last_requests.on_closed(act.at, conn);
        }
        run.open.retain(|(other, _), request| {
            if let (true, Awaits::Produce(attempts)) = (*other == conn, &request.awaits) {
                attempts.iter().for_each(|index| self.output.attempts[*index].abandoned = Some(act.at));
            }
            *other != conn
        });
    }

    pub(super) fn on_request(
        &mut self,
        shared: &mut Shared,
        act: Act,
        (conn, broker): (ConnId, i32),
        frame: &Rope,
    ) {
        let Some((header, request)) = shared.decoder.request(frame) else { return };
        self.fencing.on_request(&self.runs, act, &request);
        if self.delivery.is_some()
            && self.stopped_at.is_none()
            && let Some(scope) = shared.decoder.scope(header, frame)
        {
            if let [Concern::Transaction(id)] = &scope.concerns[..] {
                self.fencing.on_transaction(&self.runs, act, id);
            }
            self.runs[act.run].last_requests.on_request(act.at, (conn, broker), header, scope);
        }
        let awaits = match request {
            Request::Produce { acks, transactional_id, batches } => {
                let restamps = !self.runs[act.run].keep_timestamps.contains(&conn);
                let request = output::Produce { act, broker, conn, restamps, acks, transactional_id };
                let attempts: Vec<usize> =
                    batches.into_iter().map(|batch| self.output.on_batch(shared, &request, batch)).collect();
                let id = RequestId { conn, correlation_id: header.correlation_id };
                for index in &attempts {
                    shared.effects.traffic.push(Traffic::sent(
                        id,
                        &self.output.attempts[*index],
                        &self.reads,
                    ));
                }
                self.last_activity = act.at.time;
                if acks == 0 {
                    return;
                }
                Awaits::Produce(attempts)
            }
            Request::Fetch { read_committed, offsets, forgotten } => {
                self.runs[act.run].last_fetch = Some(act.at);
                self.reads.on_fetch(&offsets);
                for (partition, offset) in offsets.iter().filter(|(_, offset)| *offset >= 0) {
                    shared.effects.reads.extend(self.runs[act.run].group_read(partition, *offset..*offset));
                }
                let open = self.input.on_fetch(act, broker, read_committed, &offsets);
                let fetch = SentFetch { conn, broker, read_committed, offsets, forgotten };
                shared.effects.traffic.push(Traffic::Fetching(fetch));
                Awaits::Fetch(open)
            }
            Request::Share(request) => {
                self.on_share_request(act, &request);
                Awaits::Share(request)
            }
            Request::ListOffsets(timestamps) => Awaits::ListOffsets(timestamps),
            Request::Commit { group, transactional_id, mut offsets } => {
                let transaction = transactional_id.map(|id| self.output.open_transaction(shared, act, &id));
                let indexes = self.input.on_commit(act, &group, transaction, &offsets);
                shared.report(Translated::CommitSent { group: group.clone(), offsets: offsets.clone() });
                for (partition, _) in &offsets {
                    self.runs[act.run].groups.insert(partition.clone(), group.clone());
                }
                offsets.retain(|_| transaction.is_none());
                Awaits::Commit { indexes, group, offsets }
            }
            Request::OffsetFetch(group) => Awaits::OffsetFetch(group),
            Request::Software { name, version } => {
                let libraries = &mut self.runs[act.run].libraries;
                if !name.is_empty() && libraries.len() < MAX_REPEATS {
                    // A library that does not know its version gives a word such as "dev".
                    let version = if version.contains(char::is_numeric) { &*version } else { "" };
                    libraries.insert(quotation(format!("{name} {version}").as_bytes()));
                }
                // Sarama, and KafkaJS and kafka-go, which give no name, read the clock when they build a request.
                let keeps_timestamps = !name.is_empty() && !name.contains("sarama");
                self.runs[act.run].keep_timestamps.extend(keeps_timestamps.then_some(conn));
                Awaits::Other
            }
            Request::InitTransactions { transactional_id, timeout_ms } => {
                self.output.on_init(act, transactional_id, millis(timeout_ms));
                Awaits::Other
            }
            Request::EndTxn { transactional_id, commit } => {
                let transaction = self.output.on_end_request(shared, act, &transactional_id, commit);
                Awaits::EndTxn { transaction, commit }
            }
            Request::Join { group, topics, session_timeout_ms, max_poll_interval_ms, .. } => {
                shared.effects.traffic.push(Traffic::Joining { group: group.clone(), topics });
                self.on_join(act, session_timeout_ms.map(millis), millis(max_poll_interval_ms));
                Awaits::Assignment(group)
            }
            Request::Metadata(topics) => {
                shared.effects.traffic.push(Traffic::Named(topics));
                Awaits::Other
            }
            Request::Heartbeat(group) => Awaits::Heartbeat(group),
            Request::Sync(group) => Awaits::Assignment(group),
            Request::Leave(group) if self.stopped_at.is_none() => {
                self.on_leave(shared, act, group);
                Awaits::Other
            }
            Request::Leave(_) | Request::Other => Awaits::Other,
        };
        let open = &mut self.runs[act.run].open;
        if open.len() >= MAX_OPEN_REQUESTS {
            let first = *open.keys().next().expect("a full map has a key");
            open.remove(&first);
        }
        open.insert((conn, header.correlation_id), OpenRequest { header, sent: act.at, broker, awaits });
    }

    fn on_join(&mut self, act: Act, session_timeout: Option<Nanos>, max_poll_interval: Nanos) {
        let run = &mut self.runs[act.run];
        run.last_join = Some(act.at);
        run.session_timeout = Some(session_timeout.unwrap_or(CONSUMER_SESSION_TIMEOUT));
        run.max_poll_interval = Some(max_poll_interval).filter(|interval| interval.0 > 0);
        if let Some(at) = run.left_late.take() {
            self.poll_timeouts =
                Some((self.poll_timeouts.map_or(0, |(count, _)| count) + 1, Act { at, ..act }));
        }
    }

    fn on_leave(&mut self, shared: &mut Shared, act: Act, group: Arc<str>) {
        let run = &mut self.runs[act.run];
        let is_late = |(assigned, interval): (Stamp, Nanos)| act.at.time >= assigned.time + interval;
        // A member that leaves while it joins again has given up on the rebalance, and not on a slow program.
        let assigned = run.last_assignment.take().filter(|assigned| run.last_join < Some(*assigned));
        if assigned.zip(run.max_poll_interval).is_some_and(is_late) {
            run.left_late = Some(act.at);
        } else if assigned.is_some() && run.asked_to_stop.is_none() {
            shared.effects.traffic.push(Traffic::Left(group));
        }
    }

    pub(super) fn on_response(&mut self, shared: &mut Shared, act: Act, conn: ConnId, frame: &Rope) {
        let open = frames::correlation_id(frame).and_then(|id| self.runs[act.run].open.remove(&(conn, id)));
        let Some(OpenRequest { header, sent, broker, awaits }) = open else { return };
        let Some(response) = shared.decoder.response(header, frame) else { return };
        if self.stopped_at.is_none() {
            let errors = || shared.decoder.errors(header, frame);
            self.runs[act.run].last_requests.on_response(act.at, (conn, header.correlation_id), errors);
        }
        shared.effects.traffic.extend(Traffic::after_wait(header.api, act.at.time.since(sent.time)));

        let exchange = Exchange { sent, answered: act, broker, conn };
        match (awaits, response) {
            (Awaits::Produce(attempts), Response::Produce { answers, is_throttled }) => {
                self.output.on_answers(shared, &attempts, &answers);
                let request = RequestId { conn, correlation_id: header.correlation_id };
                for (partition, error, _) in answers {
                    shared.effects.traffic.push(Traffic::Answered { request, partition, error });
                }
                shared.effects.traffic.extend(is_throttled.then_some(Traffic::HeldUp));
            }
            (Awaits::Fetch(fetch), Response::Fetch(partitions)) => {
                shared.effects.traffic.push(Traffic::fetched(conn, &partitions));
                for partition in &partitions {
                    self.input.on_fetched(shared, act, &fetch, partition);
                    self.reads.on_fetched(shared, exchange, fetch.read_committed, partition);
                    if let Some(offsets) = partition.offsets() {
                        shared
                            .effects
                            .reads
                            .extend(self.runs[act.run].group_read(&partition.partition, offsets));
                    }
                }
                if shared.effects.received > 0 {
                    self.last_activity = act.at.time;
                }
            }
            (Awaits::Share(request), Response::Share(response)) => {
                self.on_share_response(shared, exchange, &request, &response);
            }
            (Awaits::ListOffsets(timestamps), Response::ListOffsets(offsets)) => {
                self.input.on_listed(act, &timestamps, &offsets);
            }
            (Awaits::Commit { indexes, group, mut offsets }, Response::Commit(errors)) => {
                self.input.on_committed(act, &indexes, &errors);
                offsets.retain(|(sent, _)| errors.iter().any(|(at, error)| at == sent && error.is_none()));
                shared.report(Translated::Committed {
                    call: self.call(exchange),
                    group: group.clone(),
                    offsets,
                });
                shared
                    .effects
                    .traffic
                    .extend(errors.iter().find_map(|(_, error)| Traffic::membership(&group, *error)));
            }
            (Awaits::Heartbeat(group), Response::Heartbeat(error)) => {
                shared.effects.traffic.extend(Traffic::membership(&group, error));
            }
            (Awaits::EndTxn { transaction, commit }, Response::EndTxn(error)) => {
                self.output.on_end_answer(shared, transaction, commit, error);
            }
            (awaits, Response::OffsetFetch(offsets)) => {
                if let Awaits::OffsetFetch(group) = awaits {
                    let call = self.call(exchange);
                    shared.report(Translated::Returned {
                        call,
                        group: group.clone(),
                        offsets: offsets.clone(),
                    });
                    for (partition, _) in &offsets {
                        self.runs[act.run].groups.entry(partition.clone()).or_insert_with(|| group.clone());
                    }
                }
                for (partition, offset) in &offsets {
                    self.on_committed_offset(shared, act, partition, *offset);
                }
            }
            (_, Response::Metadata(counts)) if self.stopped_at.is_none() => {
                let inputs = counts.into_iter().filter(|(topic, _)| self.input.topics.contains(topic));
                self.runs[act.run]
                    .partition_counts
                    .extend(inputs.map(|(topic, count)| (topic, (count, act.at))));
            }
            (Awaits::Assignment(group), Response::Assignment(partitions)) => {
                if self.stopped_at.is_none() {
                    self.runs[act.run].last_assignment = Some(act.at);
                }
                self.input.on_assignment(act, &partitions);
                shared.effects.traffic.push(Traffic::Assigned { group, partitions });
            }
            _ => {}
        }
    }

    fn call(&self, Exchange { sent, answered, broker, conn }: Exchange) -> Call {
        let client = self.runs[answered.run].process.clone();
        Call { client, connection: (answered.run, conn), broker, sent, answered: answered.at }
    }

    /// Handles an offset from OffsetFetch. It proves that a commit has taken effect whose response was lost.
    fn on_committed_offset(
        &mut self,
        shared: &mut Shared,
        act: Act,
        partition: &TopicPartition,
        offset: i64,
    ) {
        let Some(index) = self.input.index_of(partition) else { return };
        self.input.on_offset_found(act.run, index, offset);
        let transactions = &self.output.transactions;
        let is_known =
            |commit: &Commit| commit.transaction.is_none_or(|index| transactions[index].is_committed());
        if self.committed(index) == Some(offset)
            && self.effective_commits(index).next_back().is_some_and(is_known)
        {
            return;
        }
        let may_be_it = |commit: &&mut Commit| {
            let may_be_committed = |transaction: &Transaction| {
                commit.answer.is_acked() && transaction.commit_requested && transaction.outcome != Some(false)
            };
            commit.offset == offset
                && commit.transaction.is_none_or(|index| may_be_committed(&transactions[index]))
        };
        let Some(commit) = self.input.commits_mut(index).iter_mut().rfind(may_be_it) else { return };
        commit.confirmed = true;
        if let Some(transaction) = commit.transaction {
            self.output.decide(shared, transaction, true);
        }
    }
}

pub(super) fn millis(millis: i32) -> Nanos {
    Nanos::from_millis(u64::try_from(millis).unwrap_or(0))
}
