//! Records the requests, the output and the lifecycle of the instances of one program.
//!
//! A journal keeps a few facts for each message, commit and start. Repetitions, such as the retries of a batch or the
//! fetches of a record, are kept only up to a fixed number.

mod external;
mod input;
mod last_requests;
mod output;
mod reads;
mod requests;
mod tally;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use broker_core::event::Event;
use scenario::program::{Delivery, Guarantee, Sink};
use scenario::secrets::Secrets;
use wire::sans_io::{ConnId, Nanos};
use wire::sorted::{SortedMap, SortedSet};
use wire::{ApiKey, ErrorCode, Rope, TopicPartition};
use world::{ProcEvent, ProgramEvent, SimEventKind, SimTime};

use super::commits::Commits;
use super::dependencies::Incidents;
use super::frames::{self, Decoder, Header, Request, Response};
use super::http::Http;
use super::last_values::LastValues;
use super::names::MessageNames;
use super::needs::Needs;
use crate::history::Message;
use external::External;
pub use input::{Commit, Fetched, Input, Jump, JumpReason, PartitionId};
pub use last_requests::{LastRequest, LastRequests, RequestEnd};
use output::Transaction;
pub use output::{Attempt, Output, SentRecord, fingerprint, key_hash};
pub use reads::{Read, ReadRecord, Reads};
pub use requests::{HttpRequest, Reply, Requests};
pub use tally::Tally;

/// The number of repetitions of one thing that are kept.
const MAX_REPEATS: usize = 8;
/// The number of requests of one process that may wait for a response. Older ones count as unanswered.
const MAX_OPEN_REQUESTS: usize = 4096;
/// The length of a quotation from a program's output, in characters.
const MAX_QUOTED_CHARS: usize = 160;
/// Kafka's default for `group.consumer.session.timeout.ms`.
const CONSUMER_SESSION_TIMEOUT: Nanos = Nanos::from_millis(45_000);

/// The time of an event. Unlike times, stamps also order simultaneous events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Stamp {
    order: u64,
    pub time: SimTime,
}

/// An index into [`Journal::runs`].
pub type RunId = usize;

/// Something that one run did or received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Act {
    pub run: RunId,
    pub at: Stamp,
}

/// A request and its response.
#[derive(Clone, Copy, Debug)]
pub struct Exchange {
    pub sent: Stamp,
    pub answered: Act,
    pub broker: i32,
    pub conn: ConnId,
}

/// The answer to a request, for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    None,
    /// `offset` is the base offset of a batch, or -1.
    Acked {
        at: Stamp,
        offset: i64,
    },
    /// After some errors, the request has taken effect all the same.
    Error {
        at: Stamp,
        error: ErrorCode,
    },
}

impl Answer {
    /// Returns true if a library may still be waiting for the response, or for its next retry.
    pub(crate) fn may_be_retried(self) -> bool {
        match self {
            Answer::None => true,
            Answer::Error { error, .. } => error.retriable(),
            Answer::Acked { .. } => false,
        }
    }

    pub(crate) fn is_acked(self) -> bool {
        matches!(self, Answer::Acked { .. })
    }
}

/// One incarnation of one instance.
#[derive(Clone, Debug)]
pub struct Run {
    pub process: Arc<str>,
    pub started: SimTime,
    pub asked_to_stop: Option<Stamp>,
    pub end: Option<End>,
    pub last_fetch: Option<Stamp>,
    /// Up to the time at which the end of the run stopped the program. Only a program with a delivery has any.
    pub last_requests: LastRequests,
    /// The last line on standard error that is not blank, and not a part of that stop.
    pub last_error_line: Option<(Stamp, String)>,
    /// The names and versions that its libraries have given.
    pub libraries: BTreeSet<String>,
    /// The nodes to which it has tried to connect.
    pub dialed: SortedSet<i32>,
    /// Whether a node has responded, and so could tell it the addresses of the others.
    pub has_response: bool,
    /// `None` unless the run has joined a group.
    pub session_timeout: Option<Nanos>,
    pub max_poll_interval: Option<Nanos>,
    pub last_assignment: Option<Stamp>,
    /// For each input topic: its number of partitions in the last Metadata response that had it, and the time of that.
    partition_counts: SortedMap<Arc<str>, (usize, Stamp)>,
    /// The time at which the run left its group at least `max_poll_interval` after an assignment, until it joins again.
    left_late: Option<Stamp>,
    open: SortedMap<(ConnId, i32), OpenRequest>,
    /// The connections of libraries that keep the timestamp of a record when they retry it.
    keep_timestamps: SortedSet<ConnId>,
    /// The group for which each partition is read. A Fetch names none, so it is that of the last commit, or else of the
    /// first OffsetFetch.
    groups: SortedMap<TopicPartition, Arc<str>>,
}

impl Run {
    fn group_read(&self, partition: &TopicPartition, offsets: Range<i64>) -> Option<GroupRead> {
        Some(GroupRead { group: self.groups.get(partition)?.clone(), partition: partition.clone(), offsets })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct End {
    pub at: Stamp,
    /// `None` if the process was killed.
    pub exit_code: Option<i32>,
}

/// A request that waits for its response.
#[derive(Clone, Debug)]
struct OpenRequest {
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
    ListOffsets(Vec<(TopicPartition, i64)>),
    Commit {
        /// The index of the commit in each input partition.
        indexes: Vec<(PartitionId, usize)>,
        group: Arc<str>,
        /// Empty in a transaction, where the response does not make them visible.
        offsets: Vec<(TopicPartition, i64)>,
    },
    OffsetFetch(Arc<str>),
    EndTxn {
        transaction: usize,
        commit: bool,
    },
    Other,
}

/// The effects of one event of a program on its statistics and on the other checkers.
#[derive(Clone, Debug, Default)]
pub struct Effects {
    pub sent: u64,
    pub acked: u64,
    pub received: u64,
    /// The inputs that have got their first result.
    pub processed: u64,
    pub committed: u64,
    pub aborted: u64,
    pub error: Option<ErrorCode>,
    pub writes: Vec<Write>,
    /// The batches that `acked` counts.
    pub acks: Vec<(TopicPartition, crate::ledger::Ack)>,
    pub reads: Vec<GroupRead>,
}

/// Offsets that a program has fetched for a group. An empty range is the position in a request.
#[derive(Clone, Debug)]
pub struct GroupRead {
    pub group: Arc<str>,
    pub partition: TopicPartition,
    pub offsets: Range<i64>,
}

/// A batch that a program has sent.
#[derive(Clone, Debug)]
pub struct Write {
    pub topic: Arc<str>,
    pub is_transactional: bool,
    /// The messages that its records name.
    pub names: Vec<Message>,
}

/// The state that all journals share.
#[derive(Clone, Debug)]
pub struct Shared {
    /// Hidden in quotations of printed lines. Results are recognised in the lines as they were printed.
    pub secrets: Secrets,
    pub names: MessageNames,
    pub decoder: Decoder,
    pub decoding: super::decoding::Decoding,
    pub commits: Commits,
    pub http: Http,
    /// The topics of the programs without inputs.
    pub stated_topics: BTreeSet<String>,
    pub incidents: Incidents,
    /// The values in the records of programs that are acknowledged and committed.
    pub acked_values: LastValues,
    /// The stamp of the current event.
    pub now: Stamp,
    effects: Effects,
}

impl Shared {
    pub fn new(names: MessageNames) -> Shared {
        let (decoder, commits) = (Decoder::default(), Commits::default());
        Shared {
            secrets: Secrets::default(),
            names,
            decoder,
            decoding: Default::default(),
            commits,
            http: Http::default(),
            stated_topics: BTreeSet::new(),
            incidents: Incidents::default(),
            acked_values: LastValues::default(),
            now: Stamp::default(),
            effects: Effects::default(),
        }
    }

    /// Begins the next event.
    pub fn tick(&mut self, time: SimTime) -> Stamp {
        self.now = Stamp { order: self.now.order + 1, time };
        self.now
    }
}

#[derive(Clone, Debug)]
pub struct Journal {
    /// The client's name.
    pub name: String,
    pub delivery: Option<Delivery>,
    pub needs: Needs,
    pub runs: Vec<Run>,
    /// The latest run of each instance.
    pub latest: SortedMap<Arc<str>, RunId>,
    pub input: Input,
    pub output: Output,
    pub reads: Reads,
    pub requests: Requests,
    /// The results of commands and stubs, by the index of the sink.
    pub external: BTreeMap<usize, External>,
    /// Whether it has connected to another program.
    pub uses_programs: bool,
    /// The number of times that an instance left its group after `max.poll.interval.ms` and joined again, and the
    /// last of them.
    pub poll_timeouts: Option<(u64, Act)>,
    /// The last time at which an instance started, resumed, received an input or sent a result.
    pub last_activity: SimTime,
    /// The last two errors in responses to writes and transactions before `stopped_at`, the later one first.
    pub last_errors: [Option<(Act, ErrorCode)>; 2],
    /// The time at which the end of the run stopped the program.
    pub stopped_at: Option<Stamp>,
    /// The names of the brokers that were kept down until then.
    pub down_brokers: Vec<String>,
}

impl Journal {
    pub fn new(name: String, delivery: Option<Delivery>) -> Journal {
        Journal {
            name,
            input: Input::new(delivery.as_ref()),
            reads: Reads::default(),
            requests: Requests::default(),
            external: BTreeMap::new(),
            uses_programs: false,
            needs: delivery.as_ref().map(Needs::new).unwrap_or_default(),
            output: Output::new(delivery.as_ref()),
            delivery,
            runs: Vec::new(),
            latest: SortedMap::new(),
            poll_timeouts: None,
            last_activity: SimTime::ZERO,
            last_errors: [None; 2],
            stopped_at: None,
            down_brokers: Vec::new(),
        }
    }

    pub(crate) fn sinks(&self) -> &[Sink] {
        self.delivery.as_ref().map_or(&[], |delivery| &delivery.to)
    }

    pub(crate) fn is_result_topic(&self, topic: &str) -> bool {
        self.sinks().iter().any(|sink| sink.topic() == Some(topic))
    }

    /// Returns the results so far in a sink that is no topic.
    pub(crate) fn lines(&self, sink: usize) -> Option<&Tally> {
        match self.sinks()[sink] {
            Sink::Stdout => Some(&self.output.printed),
            _ => self.external.get(&sink).map(|external| &external.tally),
        }
    }

    pub(crate) fn forbids_loss(&self) -> bool {
        self.delivery.as_ref().is_some_and(|delivery| delivery.guarantee != Guarantee::AtMostOnce)
    }

    pub(crate) fn forbids_duplicates(&self) -> bool {
        self.delivery.as_ref().is_some_and(|delivery| delivery.guarantee != Guarantee::AtLeastOnce)
    }

    pub fn libraries(&self) -> BTreeSet<&String> {
        self.runs.iter().flat_map(|run| &run.libraries).collect()
    }

    pub fn is_alive(&self, run: RunId) -> bool {
        self.runs[run].end.is_none()
    }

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

    /// Returns the last Metadata response of a running instance, if it lacked an input partition that no instance has
    /// asked for since. The partition was then added later.
    pub(crate) fn undiscovered(&self, partition: PartitionId) -> Option<Act> {
        if self.input.partition(partition).last_request.is_some() {
            return None;
        }
        let TopicPartition { topic, partition: index } = self.input.name_of(partition);
        let responses = self.latest.values().filter_map(|&run| {
            let &(count, at) = self.runs[run].partition_counts.get(&topic)?;
            let is_running =
                self.runs[run].end.is_none_or(|end| self.stopped_at.is_some_and(|stop| stop < end.at));
            (is_running && index as usize >= count).then_some(Act { run, at })
        });
        responses.max_by_key(|act| act.at)
    }

    /// Returns whether a commit has taken effect.
    pub(crate) fn is_effective(&self, commit: &Commit) -> bool {
        let committed = |transaction: usize| self.output.transactions[transaction].took_effect();
        commit.confirmed || commit.answer.is_acked() && commit.transaction.is_none_or(committed)
    }

    /// Returns the time at which the coordinator decided the transaction of a commit, or else that of its request.
    pub(crate) fn time_of(&self, commit: &Commit) -> Stamp {
        commit
            .transaction
            .and_then(|index| self.output.transactions[index].committed_at)
            .unwrap_or(commit.act.at)
    }

    /// Returns the commits in an input partition that have taken effect, in the order of their requests.
    pub(crate) fn effective_commits(
        &self,
        partition: PartitionId,
    ) -> impl DoubleEndedIterator<Item = &Commit> + Clone {
        self.input.partition(partition).commits.iter().filter(|commit| self.is_effective(commit))
    }

    /// Returns the committed offset of an input partition. With several groups, it is the lowest.
    pub fn committed(&self, partition: PartitionId) -> Option<i64> {
        let last_of =
            |group: &Arc<str>| self.effective_commits(partition).rfind(|commit| commit.group == *group);
        self.input.partition(partition).groups.iter().filter_map(last_of).map(|commit| commit.offset).min()
    }

    /// Returns the commits in all input partitions that have taken effect.
    pub(crate) fn all_effective_commits(&self) -> impl Iterator<Item = (PartitionId, &Commit)> + Clone {
        let of =
            |partition: PartitionId| self.effective_commits(partition).map(move |commit| (partition, commit));
        self.input.partitions.keys().copied().flat_map(of)
    }

    /// Returns whether the program habitually commits the offset of its last record, and never that of the next.
    pub(crate) fn commits_one_short(&self) -> bool {
        let mut commits =
            self.all_effective_commits().filter_map(|(_, c)| Some(c.offset.cmp(&c.last_fetched?)));
        commits.clone().filter(|order| order.is_eq()).count() >= 3 && !commits.any(std::cmp::Ordering::is_gt)
    }

    /// Records an event of the instance `process`.
    pub fn on_event(&mut self, shared: &mut Shared, process: &Arc<str>, event: &SimEventKind) -> Effects {
        if let SimEventKind::Proc(ProcEvent::Started { .. }) = event {
            self.start(process, shared.now);
        }
        let Some(&run) = self.latest.get(process) else { return Effects::default() };
        let act = Act { run, at: shared.now };
        match event {
            SimEventKind::Proc(event) => self.on_process_event(act, event),
            SimEventKind::Stdout(text) => {
                for line in text.lines() {
                    if self.output.on_line(shared, act, line) {
                        self.last_activity = act.at.time;
                    }
                }
            }
            SimEventKind::Stderr(text)
                if self.stopped_at.is_none() || self.runs[run].asked_to_stop.is_none() =>
            {
                if let Some(line) = text.lines().map(str::trim).rfind(|line| !line.is_empty()) {
                    self.runs[run].last_error_line =
                        Some((act.at, quotation(shared.secrets.hide(line).as_bytes())));
                }
            }
            SimEventKind::Program(ProgramEvent::Request { conn, broker, frame }) => {
                self.on_request(shared, act, (*conn, *broker), frame);
            }
            SimEventKind::Program(ProgramEvent::Response { conn, frame }) => {
                self.runs[run].has_response = true;
                self.on_response(shared, act, *conn, frame);
            }
            SimEventKind::Node(event) => {
                if let Some(index) = self.transaction_committed_by(event) {
                    self.output.transactions[index].committed_at = Some(act.at);
                }
            }
            SimEventKind::Program(ProgramEvent::Connecting { broker }) => {
                _ = self.runs[run].dialed.insert(*broker)
            }
            SimEventKind::Program(ProgramEvent::ConnectedToProgram { .. }) => self.uses_programs = true,
            SimEventKind::Program(ProgramEvent::Closed { conn }) => self.on_closed(act, *conn),
            _ => {}
        }
        if let Some(error) = shared.effects.error.filter(|_| self.stopped_at.is_none()) {
            self.last_errors = [Some((act, error)), self.last_errors[0]];
        }
        std::mem::take(&mut shared.effects)
    }

    /// Returns the program's transaction that an event of its coordinator commits.
    pub(super) fn transaction_committed_by(&self, event: &Event) -> Option<usize> {
        match event {
            Event::TransactionStateChanged {
                transactional_id,
                producer_id,
                producer_epoch,
                to: "PrepareCommit",
                ..
            } => self.output.being_committed(transactional_id, (*producer_id, *producer_epoch)),
            _ => None,
        }
    }

    fn start(&mut self, process: &Arc<str>, now: Stamp) {
        self.last_activity = now.time;
        self.latest.insert(process.clone(), self.runs.len());
        self.runs.push(Run {
            process: process.clone(),
            started: now.time,
            asked_to_stop: None,
            end: None,
            last_fetch: None,
            last_requests: LastRequests::default(),
            dialed: SortedSet::new(),
            has_response: false,
            last_error_line: None,
            libraries: BTreeSet::new(),
            session_timeout: None,
            max_poll_interval: None,
            last_assignment: None,
            partition_counts: SortedMap::new(),
            left_late: None,
            open: SortedMap::new(),
            keep_timestamps: SortedSet::new(),
            groups: SortedMap::new(),
        });
    }

    fn on_closed(&mut self, act: Act, conn: ConnId) {
        let run = &mut self.runs[act.run];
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

    fn on_process_event(&mut self, Act { run, at }: Act, event: &ProcEvent) {
        let run = &mut self.runs[run];
        match event {
            ProcEvent::AskedToStop => _ = run.asked_to_stop.get_or_insert(at),
            ProcEvent::Resumed => self.last_activity = at.time,
            ProcEvent::Exited { code } => _ = run.end.get_or_insert(End { at, exit_code: Some(*code) }),
            ProcEvent::Killed
            | ProcEvent::PowerLost { .. }
            | ProcEvent::Halted { .. }
            | ProcEvent::OpenFailed { .. } => {
                run.end.get_or_insert(End { at, exit_code: None });
            }
            _ => {}
        }
        if run.end.is_some() {
            run.open.clear();
        }
    }

    fn on_request(&mut self, shared: &mut Shared, act: Act, (conn, broker): (ConnId, i32), frame: &Rope) {
        let Some((header, request)) = shared.decoder.request(frame) else { return };
        if self.delivery.is_some()
            && self.stopped_at.is_none()
            && let Some(scope) = shared.decoder.scope(header, frame)
        {
            self.runs[act.run].last_requests.on_request(act.at, (conn, broker), header, scope);
        }
        let awaits = match request {
            Request::Produce { acks, transactional_id, batches } => {
                let restamps = !self.runs[act.run].keep_timestamps.contains(&conn);
                let request = output::Produce { act, broker, conn, restamps, acks, transactional_id };
                let attempts: Vec<usize> =
                    batches.into_iter().map(|batch| self.output.on_batch(shared, &request, batch)).collect();
                self.last_activity = act.at.time;
                if acks == 0 {
                    return;
                }
                Awaits::Produce(attempts)
            }
            Request::Fetch { read_committed, offsets } => {
                self.runs[act.run].last_fetch = Some(act.at);
                self.reads.on_fetch(&offsets);
                for (partition, offset) in offsets.iter().filter(|(_, offset)| *offset >= 0) {
                    shared.effects.reads.extend(self.runs[act.run].group_read(partition, *offset..*offset));
                }
                Awaits::Fetch(self.input.on_fetch(act, broker, read_committed, &offsets))
            }
            Request::ListOffsets(timestamps) => Awaits::ListOffsets(timestamps),
            Request::Commit { group, transactional_id, mut offsets } => {
                let transaction = transactional_id.map(|id| self.output.open_transaction(act, &id));
                let indexes = self.input.on_commit(act, &group, transaction, &offsets);
                shared.commits.on_request(&group, &offsets);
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
                let transaction = self.output.on_end_request(act, &transactional_id, commit);
                Awaits::EndTxn { transaction, commit }
            }
            Request::Join { session_timeout_ms, max_poll_interval_ms } => {
                self.on_join(act.run, session_timeout_ms.map(millis), millis(max_poll_interval_ms));
                Awaits::Other
            }
            Request::Leave => {
                self.on_leave(act);
                Awaits::Other
            }
            Request::Other => Awaits::Other,
        };
        let open = &mut self.runs[act.run].open;
        if open.len() >= MAX_OPEN_REQUESTS {
            let first = *open.keys().next().expect("a full map has a key");
            open.remove(&first);
        }
        open.insert((conn, header.correlation_id), OpenRequest { header, sent: act.at, broker, awaits });
    }

    fn on_join(&mut self, id: RunId, session_timeout: Option<Nanos>, max_poll_interval: Nanos) {
        let run = &mut self.runs[id];
        run.session_timeout = Some(session_timeout.unwrap_or(CONSUMER_SESSION_TIMEOUT));
        run.max_poll_interval = Some(max_poll_interval).filter(|interval| interval.0 > 0);
        if let Some(at) = run.left_late.take() {
            self.poll_timeouts =
                Some((self.poll_timeouts.map_or(0, |(count, _)| count) + 1, Act { run: id, at }));
        }
    }

    fn on_leave(&mut self, act: Act) {
        let run = &mut self.runs[act.run];
        let is_late = |(assigned, interval): (Stamp, Nanos)| act.at.time >= assigned.time + interval;
        if run.last_assignment.take().zip(run.max_poll_interval).is_some_and(is_late) {
            run.left_late = Some(act.at);
        }
    }

    fn on_response(&mut self, shared: &mut Shared, act: Act, conn: ConnId, frame: &Rope) {
        let open = frames::correlation_id(frame).and_then(|id| self.runs[act.run].open.remove(&(conn, id)));
        let Some(OpenRequest { header, sent, broker, awaits }) = open else { return };
        let Some(response) = shared.decoder.response(header, frame) else { return };
        if self.stopped_at.is_none() {
            let errors = || shared.decoder.errors(header, frame);
            self.runs[act.run].last_requests.on_response(act.at, (conn, header.correlation_id), errors);
        }
        let exchange = Exchange { sent, answered: act, broker, conn };
        match (awaits, response) {
            (Awaits::Produce(attempts), Response::Produce(answers)) => {
                self.output.on_answers(shared, &attempts, &answers);
            }
            (Awaits::Fetch(fetch), Response::Fetch(partitions)) => {
                for partition in &partitions {
                    self.input.on_fetched(shared, act, &fetch, partition);
                    self.reads.on_fetched(&shared.names, exchange, fetch.read_committed, partition);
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
            (Awaits::ListOffsets(timestamps), Response::ListOffsets(offsets)) => {
                self.input.on_listed(act, &timestamps, &offsets);
            }
            (Awaits::Commit { indexes, group, offsets }, Response::Commit(errors)) => {
                self.input.on_committed(act, &indexes, &errors);
                shared.commits.on_response(&self.runs[act.run].process, exchange, &group, &offsets, &errors);
            }
            (Awaits::EndTxn { transaction, commit }, Response::EndTxn(error)) => {
                self.output.on_end_answer(shared, transaction, commit, error);
            }
            (awaits, Response::OffsetFetch(offsets)) => {
                if let Awaits::OffsetFetch(group) = awaits {
                    shared.commits.on_fetched(&self.runs[act.run].process, exchange, &group, &offsets);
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
            (_, Response::Assignment(partitions)) => {
                self.runs[act.run].last_assignment = Some(act.at);
                self.input.on_assignment(act, &partitions);
            }
            _ => {}
        }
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

fn millis(millis: i32) -> Nanos {
    Nanos::from_millis(u64::try_from(millis).unwrap_or(0))
}

/// Returns the beginning of a program's bytes as text for a message.
pub(crate) fn quotation(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(4 * MAX_QUOTED_CHARS + 1)]);
    let mut quoted = String::new();
    for (index, c) in text.trim_end().chars().enumerate() {
        match c {
            _ if index == MAX_QUOTED_CHARS => return quoted + "…",
            _ if c.is_control() => quoted.extend(c.escape_default()),
            _ => quoted.push(c),
        }
    }
    quoted
}
