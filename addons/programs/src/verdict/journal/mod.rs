//! Records the requests, the output and the lifecycle of the instances of one program.
//!
//! A journal keeps a few facts for each message, commit and start. Repetitions, such as the retries of a batch or the
//! fetches of a record, are kept only up to a fixed number.

mod exchanges;
mod external;
mod fencing;
mod input;
mod last_requests;
mod output;
mod reads;
mod requests;
mod share;
mod tally;
pub mod traffic;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use broker_core::event::Event;
use checkers::translation::Translated;
use scenario::program::{Delivery, Guarantee, Sink};
use scenario::secrets::Secrets;
use wire::sans_io::{ConnId, Nanos};
use wire::sorted::{SortedMap, SortedSet};
use wire::{ErrorCode, TopicPartition};
use world::{ProcEvent, ProgramEvent, SimEventKind, SimTime};

use super::contents::Contents;
use super::dependencies::Incidents;
use super::frames::Decoder;
use super::http::Http;
use super::last_values::LastValues;
use super::names::MessageNames;
use super::needs::Needs;
pub use checkers::evidence::clock::Stamp;
use exchanges::OpenRequest;
use external::External;
pub use fencing::{ExclusiveId, Fencing, SharedId};
pub use input::{Arrival, Commit, Fetched, Input, Jump, JumpReason, PartitionId};
pub use last_requests::{LastRequest, LastRequests, RequestEnd};
pub use output::{Attempt, Output, SentRecord, fingerprint, key_hash};
pub use reads::{Read, Reads};
pub use requests::{HttpRequest, Reply, Requests};
pub use share::ShareRecord;
pub use tally::Tally;
use traffic::Traffic;

/// The number of repetitions of one thing that are kept.
const MAX_REPEATS: usize = 8;
/// The length of a quotation from a program's output, in characters.
const MAX_QUOTED_CHARS: usize = 160;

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
    fn to_commit(at: Stamp, error: ErrorCode) -> Answer {
        if error.is_none() { Answer::Acked { at, offset: -1 } } else { Answer::Error { at, error } }
    }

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
    /// Up to the time at which the end of the run stopped the program. `None` after it has left its group.
    pub last_assignment: Option<Stamp>,
    last_join: Option<Stamp>,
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
    pub events: Vec<Translated>,
    pub reads: Vec<GroupRead>,
    pub traffic: Vec<Traffic>,
}

/// Offsets that a program has fetched for a group. An empty range is the position in a request.
#[derive(Clone, Debug)]
pub struct GroupRead {
    pub group: Arc<str>,
    pub partition: TopicPartition,
    pub offsets: Range<i64>,
}

/// The state that all journals share.
#[derive(Clone, Debug)]
pub struct Shared {
    /// Hidden in quotations of printed lines. Results are recognised in the lines as they were printed.
    pub secrets: Secrets,
    pub names: MessageNames,
    pub decoder: Decoder,
    pub decoding: super::decoding::Decoding,
    pub http: Http,
    /// The topics of the programs without inputs.
    pub stated_topics: BTreeSet<String>,
    pub incidents: Incidents,
    /// The values in the records of programs that are acknowledged and committed.
    pub acked_values: LastValues,
    pub contents: Contents,
    /// The stamp of the current event.
    pub now: Stamp,
    /// The number of transactions of all programs.
    transactions: usize,
    /// Records with `acks=0` that were sent from this time on may not have arrived when the logs were read.
    pub in_flight_from: SimTime,
    effects: Effects,
}

impl Shared {
    pub fn new(names: MessageNames) -> Shared {
        Shared {
            secrets: Secrets::default(),
            names,
            decoder: Decoder::default(),
            decoding: Default::default(),
            http: Http::default(),
            stated_topics: BTreeSet::new(),
            incidents: Incidents::default(),
            acked_values: LastValues::default(),
            contents: Contents::default(),
            now: Stamp::default(),
            transactions: 0,
            in_flight_from: SimTime::END,
            effects: Effects::default(),
        }
    }

    /// Begins the next event.
    pub fn tick(&mut self, time: SimTime) -> Stamp {
        self.now = self.now.next(time);
        self.now
    }

    fn report(&mut self, event: Translated) {
        self.effects.events.push(event);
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
    pub fencing: Fencing,
    pub share_groups: BTreeSet<Arc<str>>,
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
    /// Set if the program's time to return to its routes has passed.
    pub overdue: Option<super::routes::Overdue>,
    /// The names of the brokers that were kept down until `stopped_at`.
    pub down_brokers: Vec<String>,
}

impl Journal {
    pub fn new(name: String, delivery: Option<Delivery>) -> Journal {
        Journal {
            name,
            input: Input::new(delivery.as_ref()),
            reads: Reads::default(),
            share_groups: BTreeSet::new(),
            requests: Requests::default(),
            external: BTreeMap::new(),
            uses_programs: false,
            needs: delivery.as_ref().map(Needs::new).unwrap_or_default(),
            output: Output::new(delivery.as_ref()),
            delivery,
            runs: Vec::new(),
            latest: SortedMap::new(),
            poll_timeouts: None,
            fencing: Fencing::default(),
            last_activity: SimTime::ZERO,
            last_errors: [None; 2],
            stopped_at: None,
            overdue: None,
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
            SimEventKind::Program(ProgramEvent::Closed { conn }) => self.on_closed(shared, act, *conn),
            SimEventKind::Program(ProgramEvent::Refused { is_node: true, .. }) => {
                shared.effects.traffic.push(Traffic::HeldUp);
            }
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
            last_join: None,
            partition_counts: SortedMap::new(),
            left_late: None,
            open: SortedMap::new(),
            keep_timestamps: SortedSet::new(),
            groups: SortedMap::new(),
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
