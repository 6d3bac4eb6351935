//! Finds the outages of a run.
//!
//! A client has an outage on a partition while a message of that partition is late: it has failed, or it waits a second
//! or more for the client. `writers` and `readers` find the late messages in the events, and `waits` merges them.
//!
//! - A producer's message waits from when it is due, plus all of `linger.ms`, until it is acknowledged or fails. After a
//!   failure, the outage stays open until the same partition acknowledges a message.
//! - A consumer's message waits from its append, or from the consumer's start, until a poll first returns it, or until it
//!   is skipped, lost or aborted. The members of a group share their outages. A compacted message waits until the next
//!   one is read, or for up to one sample once the consumer is idle.
//! - A group that joins late, or meets a new partition, has a `reset` if it skips the messages that were sent earlier.
//! - It is no outage if a new group waits for its first rebalances, for up to 12 s and until a member stops, is paused or
//!   joins late. Nor is it one if a consumer has no partitions, or if steps have ended all members of a group.
//! - Beyond 4,096 waiting batches of a partition, times are merged, which can only lengthen a wait. A run keeps its
//!   longest outages, about 2,000, and the longest of each client.
//!
//! Only what a client waits for is sampled, by [`wait`](crate::wait), a few times in each virtual second while that client
//! is overdue. Nothing here changes the world.

mod calls;
mod inference;
mod interval;
mod readers;
mod waits;
mod writers;

use std::sync::Arc;

use account::{Cause, OutageKind, OutageReport};
use broker_core::event::{BatchMark, Event, TopicPartition};
use client::event::TransactionEnd;
use client::{ClientEvent, ReportedError};
use scenario::{ClientKind, ClusterId};
use wire::sans_io::Nanos;
use wire::{ApiKey, ErrorCode};
use world::{ProcEvent, ProcId, ProcState, SimEventKind, SimTime, World};

use crate::run::{Failure, RunHistory};
pub use crate::wait::MIN_OUTAGE;
use crate::wait::{Awaited, Chain, Countdown, Inspector, OutsideView, PresentWait, RunView, Sources};
use calls::BlockingCall;
pub use inference::{Inference, PastWait, Subscription};
use interval::{Interval, Log};
use readers::Readers;
use writers::Writers;

pub const SAMPLE_INTERVAL: Nanos = Nanos::from_millis(250);
/// The number of client processes from which waits are looked up less often.
const MANY_CLIENTS: usize = 16;

/// The outages of a run so far.
#[derive(Clone, Default)]
pub struct Outages {
    pub history: RunHistory,
    /// `None` while no client runs.
    next_sample: Option<SimTime>,
    detector: Detector,
}

/// The parts of one cluster that a film shows.
pub(crate) struct ShownParts<'a> {
    pub cluster: ClusterId,
    pub partitions: Vec<&'a TopicPartition>,
    pub groups: Vec<&'a str>,
    /// The member id and the `client.id` of each member that a group has had.
    pub members: Vec<(&'a str, &'a str)>,
}

#[derive(Clone, Default)]
struct Detector {
    clients: Vec<Watched>,
    writers: Writers,
    readers: Readers,
    log: Log,
}

/// A process of a client or a command.
#[derive(Clone)]
struct Watched {
    proc: ProcId,
    name: Arc<str>,
    cluster: ClusterId,
    call: BlockingCall,
    /// Open from a failed commit to the next one that succeeds.
    commits: Option<Box<Interval>>,
    /// Open from a fatal error to the next start.
    crash: Option<Box<Interval>>,
    /// The longest time for which a crash has left messages of its group without any member.
    longest_abandonment: Nanos,
}

impl Outages {
    /// Returns true if a client's event can matter. Most are batches and polls of a healthy run, and do not.
    #[inline(always)]
    pub fn wants(&self, event: &ClientEvent) -> bool {
        match event {
            ClientEvent::MessagesMade { .. }
            | ClientEvent::BatchSent { .. }
            | ClientEvent::BatchAcked { .. } => false,
            ClientEvent::Polled(polled) => polled.per_record.0 > 0,
            _ => true,
        }
    }

    #[inline(never)]
    pub fn on_client_event(&mut self, at: SimTime, proc: ProcId, event: &ClientEvent) {
        let Detector { clients, readers, .. } = &mut self.detector;
        let Ok(index) = clients.binary_search_by_key(&proc, |client| client.proc) else { return };
        let client = &mut clients[index];
        self.history.on_client_event(at, proc, event);
        if readers.on_client_event(at, proc, event) {
            self.next_sample = Some(at);
        }
        match event {
            ClientEvent::CommitFailed { error, .. }
            | ClientEvent::RequestFailed { api: ApiKey::OffsetCommit, error } => {
                let open = || Box::new(Interval::new(OutageKind::Uncommitted, at));
                client.commits.get_or_insert_with(open).on_failed_commit(at, *error);
            }
            ClientEvent::OffsetsCommitted { .. } => {
                client.call.end();
                self.detector.end_commit_failures(index, true);
            }
            ClientEvent::TransactionEnded { end: TransactionEnd::Committed, .. } => {
                client.call.end();
            }
            _ => {}
        }
    }

    /// Handles the records that a client's polls return, whether or not [`Outages::wants`] the event.
    #[inline(always)]
    pub fn on_client_traffic(&mut self, at: SimTime, proc: ProcId, event: &ClientEvent) {
        if let ClientEvent::Polled(polled) = event {
            self.detector.readers.on_poll(at, proc, polled);
        }
    }

    /// Handles batches that a leader has appended, in place of [`Outages::on_log_event`].
    #[inline(always)]
    pub fn on_append(
        &mut self,
        at: SimTime,
        cluster: ClusterId,
        partition: &TopicPartition,
        batches: &[BatchMark],
    ) {
        self.detector.readers.on_append(at, cluster, partition, batches);
    }

    /// Handles an event of a node that is not about a deleted topic.
    pub fn on_log_event(
        &mut self,
        world: &World,
        at: SimTime,
        proc: ProcId,
        cluster: ClusterId,
        event: &Event,
    ) {
        if let Event::BecameLeader { partition, .. } = event
            && let Some(log) = world
                .node(proc)
                .and_then(|node| node.replicas()?.partition(&partition.topic, partition.partition)?.log)
        {
            let epochs = log.epochs().iter().map(|entry| (entry.epoch, entry.start_offset));
            self.detector.readers.on_leader_epochs(at, cluster, partition, epochs.collect());
        }
        self.detector.readers.on_node_event(at, cluster, event);
    }

    pub fn on_topic_deleted(&mut self, at: SimTime, cluster: ClusterId, topic: &str) {
        self.detector.readers.on_topic_deleted(at, cluster, topic);
    }

    /// Handles an event of a node, or one in the lifecycle of a process.
    pub fn on_event(&mut self, at: SimTime, proc: ProcId, cluster: ClusterId, kind: &SimEventKind) {
        if self.history.on_event(at, proc, cluster, kind) {
            self.next_sample = Some(at);
        }
    }

    /// Handles the end of a task of a mirror, whose process goes on without it.
    pub fn on_task_failure(&mut self, at: SimTime, proc: ProcId, error: ErrorCode, message: String) {
        let error = Some(ReportedError::Code(error));
        self.history.add_failure(proc, Failure { at, error, message, state: None });
        self.next_sample = Some(at);
    }

    /// Handles an event in the lifecycle of a client or a command.
    pub fn on_lifecycle(
        &mut self,
        at: SimTime,
        (proc, name, cluster): (ProcId, &Arc<str>, ClusterId),
        event: &ProcEvent,
    ) {
        self.watch_messages(proc, name);
        let detector = &mut self.detector;
        if matches!(event, ProcEvent::Started { .. }) {
            detector.note_abandonments(at);
        }
        detector.readers.on_lifecycle(at, proc, cluster, event);
        let found = detector.clients.binary_search_by_key(&proc, |client| client.proc);
        match (event, found) {
            (ProcEvent::Started { .. }, Ok(index)) => {
                let client = &mut detector.clients[index];
                client.cluster = cluster;
                self.next_sample = Some(at);
                if let Some(mut crash) = client.crash.take() {
                    crash.to = at;
                    detector.log.add(crash.finish(&client.subject(&detector.readers), true));
                }
            }
            (ProcEvent::Started { .. }, Err(index)) => {
                let client = Watched {
                    proc,
                    name: name.clone(),
                    cluster,
                    call: BlockingCall::default(),
                    commits: None,
                    crash: None,
                    longest_abandonment: Nanos::ZERO,
                };
                detector.clients.insert(index, client);
                self.next_sample = Some(at);
            }
            (event, Ok(index)) if event.ends_client() => {
                // The last sample of an outage may be its first.
                self.next_sample = Some(at);
                detector.end_commit_failures(index, false);
            }
            _ => {}
        }
    }

    /// Returns all outages in the order of their start. Those that are open last until `now`.
    pub fn reports(&self, origin: SimTime, now: SimTime) -> Vec<OutageReport> {
        let mut open = self.open_outages(now);
        open.extend(self.detector.writers.iter().flat_map(|writer| writer.reports(now, self.may_open())));
        self.detector.log.reports(open, origin)
    }

    /// Returns false after the last step, when the runner itself stops clients and restarts nodes, unless the recovery is
    /// slow.
    fn may_open(&self) -> bool {
        !self.history.is_finishing() || self.history.is_recovery_slow
    }

    fn open_outages(&self, now: SimTime) -> Vec<OutageReport> {
        let Detector { clients, readers, .. } = &self.detector;
        let mut open = readers.open_outages(now);
        for client in clients.iter().filter(|it| it.commits.is_some() || it.crash.is_some()) {
            let subject = client.subject(readers);
            open.extend(client.commits.clone().and_then(|commits| commits.finish(&subject, false)));
            open.extend(client.crash.clone().and_then(|mut crash| {
                crash.to = now;
                crash.finish(&subject, false)
            }));
        }
        open
    }

    /// Returns the duration in seconds of the longest outage that `selects` accepts by its process and its group.
    ///
    /// A crash is an outage of its process. The group has one only while the messages of that process are left to no other
    /// member: a zombie that its successor has fenced holds nothing up.
    pub fn longest(&self, now: SimTime, selects: impl Fn(&str, Option<&str>) -> bool) -> f64 {
        let open = self.open_outages(now);
        let selected = self.detector.log.iter().chain(&open).filter(|outage| {
            selects(&outage.client, outage.group.as_deref().filter(|_| outage.kind != OutageKind::Crashed))
        });
        let is_selected = |subject: &interval::Subject| selects(&subject.client, subject.group.as_deref());
        let writers =
            self.detector.writers.iter().filter(|writer| writer.subject.as_ref().is_some_and(is_selected));
        let of_writers =
            writers.map(|writer| interval::seconds(SimTime(writer.longest(now, self.may_open()).0)));

        let Detector { clients, readers, .. } = &self.detector;
        let of_crashes = clients.iter().filter_map(|client| {
            let longest = client.longest_abandonment(readers, now);
            (longest >= MIN_OUTAGE && is_selected(&client.subject(readers)))
                .then(|| interval::seconds(SimTime(longest.0)))
        });
        selected.map(OutageReport::seconds).chain(of_writers).chain(of_crashes).fold(0.0, f64::max)
    }
}

impl Watched {
    fn subject(&self, readers: &Readers) -> interval::Subject {
        let group = readers.group_name(self.proc);
        interval::Subject { client: self.name.to_string(), group }
    }

    /// Returns the field of this name, with the wait that is going on.
    fn longest_abandonment(&self, readers: &Readers, now: SimTime) -> Nanos {
        let since =
            self.crash.as_ref().and_then(|crash| Some(readers.abandoned_since(self.proc)?.max(crash.from)));
        since.map_or(Nanos::ZERO, |since| now.since(since)).max(self.longest_abandonment)
    }

    fn sample_commits(&mut self, inspector: &Inspector<'_>, pace: interval::Pace) {
        // The next failure can be a whole timeout away.
        if let Some(commits) = self.commits.as_mut().filter(|open| open.needs_cause(inspector.now, pace)) {
            commits.add_commit_cause(inspector.now, inspector.commit_failure(self.proc, commits.from));
        }
    }
}

impl Detector {
    /// Keeps the waits that crashes have caused so far, before a new process can end them.
    fn note_abandonments(&mut self, now: SimTime) {
        for client in self.clients.iter_mut().filter(|client| client.crash.is_some()) {
            client.longest_abandonment = client.longest_abandonment(&self.readers, now);
        }
    }

    fn end_commit_failures(&mut self, index: usize, ended: bool) {
        let client = &mut self.clients[index];
        if let Some(commits) = client.commits.take() {
            self.log.add(commits.finish(&client.subject(&self.readers), ended));
        }
    }

    fn sample(&mut self, sources: Sources<'_>, may_open: bool) {
        let world = sources.world;
        let pace = interval::Pace { is_relaxed: self.clients.len() > MANY_CLIENTS, may_open };
        self.readers.add_started(sources);
        for client in &mut self.clients {
            let process = world.client(client.proc);
            if let Some(consumer) = process.and_then(client::Process::consumer) {
                self.readers.inspect(sources, client.proc, consumer);
            }
            if client.call.is_overdue(process, world.now()) {
                client.call.sample(&Inspector::new(sources, client.cluster), client.proc, pace);
            }
            let writer = self.writers.of(client.proc);
            if writer.is_quiet(world.now()) && client.commits.is_none() {
                continue;
            }
            let inspector = Inspector::new(sources, client.cluster);
            let producer = process.and_then(client::Process::producer);
            writer.subject = Some(client.subject(&self.readers));
            writer.sample(&inspector, client.proc, producer, pace, &mut self.log);
            client.sample_commits(&inspector, pace);
        }
        self.readers.sample(sources, pace, &mut self.log);
        // Commands come and go by the hundred.
        self.clients.retain(|client| {
            let is_alive = world.state(client.proc) != ProcState::Down;
            is_alive || client.crash.is_some() || self.readers.member_of(client.proc).is_some()
        });
    }
}

impl Outages {
    #[inline]
    pub fn sample_is_due(&self, now: SimTime) -> bool {
        self.next_sample.is_some_and(|at| at <= now)
    }

    /// Opens and closes outages, and looks up what those that are open wait for.
    pub fn sample(&mut self, run: &dyn RunView, world: &World) {
        self.inspect_failures(run, world);
        let may_open = self.may_open();
        let detector = &mut self.detector;
        detector.sample(Sources { run, world, history: &self.history }, may_open);
        for client in &detector.clients {
            if let Some(cause) = client.call.cause() {
                self.history.set_blocked(client.proc, world.now(), cause.clone());
            }
        }
        self.next_sample = (!detector.clients.is_empty()).then(|| world.now() + SAMPLE_INTERVAL);
    }

    /// Returns the state of a cluster at the present sample. Call it before [`Outages::sample`].
    pub fn outside_view<'a>(
        &'a mut self,
        run: &'a dyn RunView,
        world: &'a World,
        cluster: ClusterId,
    ) -> OutsideView<'a> {
        // The failure of a node can be a link in any chain.
        self.inspect_failures(run, world);
        OutsideView::new(
            Inspector::new(Sources { run, world, history: &self.history }, cluster),
            self.may_open(),
        )
    }

    /// Returns what keeps the cluster from the first of these states that it has not reached. Onsets count from the start
    /// of the world.
    pub fn explain(
        &self,
        run: &dyn RunView,
        world: &World,
        cluster: ClusterId,
        awaited: &[Awaited],
    ) -> Vec<Cause> {
        let inspector = Inspector::new(Sources { run, world, history: &self.history }, cluster);
        let chain = awaited.iter().find_map(|state| inspector.not_reached(state));
        chain.map_or_else(Vec::new, Chain::into_causes)
    }

    /// Returns the chain of a replica that stays out of sync although its broker runs, if there is one.
    pub fn out_of_sync(&self, run: &dyn RunView, world: &World) -> Vec<Cause> {
        let sources = Sources { run, world, history: &self.history };
        let mut clusters = (0..run.cluster_count()).map(ClusterId);
        let chain = clusters.find_map(|cluster| Inspector::new(sources, cluster).staying_out_of_sync());
        chain.map_or_else(Vec::new, Chain::into_causes)
    }

    /// Returns everything that waits now in a cluster.
    pub(crate) fn present_waits(
        &self,
        run: &dyn RunView,
        world: &World,
        shown: &ShownParts<'_>,
    ) -> Vec<PresentWait> {
        let inspector = Inspector::new(Sources { run, world, history: &self.history }, shown.cluster);
        let mut waits = inspector.present_waits(&shown.partitions);
        waits.extend(self.detector.readers.present_waits(&inspector));
        waits
    }

    /// Returns the timers of a cluster and its clients that are running out.
    pub(crate) fn countdowns(
        &self,
        run: &dyn RunView,
        world: &World,
        shown: &ShownParts<'_>,
    ) -> Vec<Countdown> {
        let inspector = Inspector::new(Sources { run, world, history: &self.history }, shown.cluster);
        let mut all = inspector.node_countdowns();
        all.extend(shown.partitions.iter().filter_map(|at| inspector.lag_countdowns(at)).flatten());
        for group in &shown.groups {
            all.extend(
                shown.members.iter().filter_map(|(id, client)| inspector.member_countdown(group, id, client)),
            );
        }
        all.extend(inspector.producer_countdowns());

        // A paused process does not act on its timers.
        all.retain(|it| it.deadline > world.now().mono() && world.state(it.owner) != ProcState::Paused);
        all
    }

    fn inspect_failures(&mut self, run: &dyn RunView, world: &World) {
        for proc in self.history.take_new_failures() {
            self.inspect_failure(run, world, proc);
        }
    }

    /// Records the state in which a process has failed, while it still holds.
    fn inspect_failure(&mut self, run: &dyn RunView, world: &World, proc: ProcId) {
        let inspector = Inspector::new(Sources { run, world, history: &self.history }, run.cluster_of(proc));
        let Some(failure) = self.history.process(proc).failure.clone() else { return };
        let chain = inspector.failure(proc, &failure);
        let is_workload = inspector.client_of(proc).is_some_and(|client| {
            matches!(
                client.kind,
                ClientKind::Producer { .. }
                    | ClientKind::Consumer { .. }
                    | ClientKind::Transactional { .. }
                    | ClientKind::Mirror(_)
            )
        });
        let watched = self.detector.clients.iter_mut().find(|client| client.proc == proc);
        if let Some(client) = watched.filter(|_| is_workload && !self.history.is_finishing()) {
            let mut crash = Interval::new(OutageKind::Crashed, failure.at);
            crash.error = failure.error;
            crash.add_cause(failure.at, chain.clone());
            client.crash.get_or_insert(Box::new(crash));
        }
        self.history.set_failure_state(proc, chain);
    }
}
