//! Statistics of the scenario's clients.

use checkers::history::PartitionIndex;
use checkers::ledger::Ledger;
use checkers::suite::Checkers;
use client::ClientEvent;
use client::event::TransactionEnd;
use client::mirror::MirrorEventKind;
use scenario::{ClientKind, Scenario};
use wire::sorted::SortedSet;
use world::{ProcEvent, ProcId, SimEventKind, SimTime};

use super::subscriber::{Observed, Subscriber};
use super::{ClientRole, Role};
use crate::observer::groups::Processing;
use crate::observer::stats::{ClientStats, LastError};

/// The statistics of all clients and of their processes.
#[derive(Clone)]
pub struct Clients {
    /// Sorted by name.
    clients: Vec<ClientView>,
    /// The names of the producers' processes, in the order of the file.
    pub(super) producers: Vec<String>,
    /// Consumers' progress in processing the records that they polled.
    pub processing: Processing,
    /// The first message that did not fit its schema or format. It ends the run.
    unencodable: Option<UnencodableMessage>,
}

/// A mistake in a producer's template that the sample at load time did not show.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{client} cannot send its message {number}: {problem}")]
pub struct UnencodableMessage {
    client: String,
    number: u64,
    problem: String,
}

/// State of a client of the scenario, or of one of its processes.
#[derive(Clone, Debug)]
pub(super) struct ClientView {
    name: String,
    /// Index of the client that this process is an instance of, or its own index if there is none.
    parent: usize,
    pub stats: ClientStats,
    /// True if an add-on counts its messages from its frames, so that their history must not count them again.
    is_counted_by_addon: bool,
    /// Number of messages created so far.
    pub made: u64,
    pub transactions: u64,
    /// The processes that have been registered under this name.
    processes: Vec<ProcId>,
    /// Partitions assigned by the client's group.
    pub owned: SortedSet<PartitionIndex>,
}

impl Clients {
    pub(super) fn new(scenario: &Scenario) -> Clients {
        let mut names = SortedSet::new();
        for client in &scenario.clients {
            names.insert(client.name.clone());
            names.extend(client.processes());
        }
        let windows = scenario.conditions().into_iter().filter_map(|condition| condition.longest_window());
        let longest_window = windows.map(|over| over.0).max().unwrap_or(0);
        let is_program = |name: &String| {
            let mut clients = scenario.clients.iter();
            clients.any(|it| it.name == *name && matches!(it.kind.declared(), ClientKind::Program(_)))
        };

        let clients = names.into_iter().enumerate().map(|(index, name)| ClientView {
            is_counted_by_addon: is_program(&name),
            name,
            parent: index,
            stats: ClientStats::new(longest_window),
            made: 0,
            transactions: 0,
            processes: Vec::new(),
            owned: SortedSet::new(),
        });
        Clients {
            clients: clients.collect(),
            producers: scenario.producer_names(),
            processing: Processing::default(),
            unencodable: None,
        }
    }

    pub(super) fn index_of(&self, name: &str) -> Option<usize> {
        self.clients.binary_search_by(|client| client.name.as_str().cmp(name)).ok()
    }

    pub(super) fn get(&self, name: &str) -> Option<&ClientView> {
        self.index_of(name).map(|index| &self.clients[index])
    }

    pub(super) fn procs(&self, name: &str) -> &[ProcId] {
        self.get(name).map_or(&[][..], |client| client.processes.as_slice())
    }

    /// Returns true if one of the scenario's consumers in a group has been started.
    pub(crate) fn has_started_member(&self, group: &str) -> bool {
        self.processing.member_indexes(group).any(|index| self.clients[index].stats.started)
    }

    /// Fails if a producer could not encode a message.
    #[inline]
    pub fn check_encoded(&self) -> Result<(), UnencodableMessage> {
        self.unencodable.clone().map_or(Ok(()), Err)
    }

    /// Sets the number of lost messages of each client and process.
    pub(super) fn set_lost(&mut self, lost: impl Fn(&str) -> u64) {
        self.clients.iter_mut().for_each(|client| client.stats.lost = lost(&client.name));
    }

    pub(super) fn register(&mut self, role: ClientRole, group: Option<&str>) {
        self.clients[role.identity.index].parent = role.parent;
        for index in [role.identity.index, role.parent] {
            let processes = &mut self.clients[index].processes;
            if !processes.contains(&role.proc) {
                processes.push(role.proc);
            }
        }
        self.processing.register(role.identity.index, group);
    }

    /// Returns the subscriber that updates these statistics.
    #[inline(always)]
    pub(super) fn counter<'a>(&'a mut self, judge: &'a mut Checkers) -> Counter<'a> {
        Counter { clients: self, judge }
    }

    /// Counts the records whose processing has ended by `now`. Returns true if there are any.
    #[inline]
    pub(super) fn count_processed_until(&mut self, ledger: &mut Ledger, now: SimTime) -> bool {
        let is_due = self.processing.due().is_some_and(|due| due <= now.0);
        if is_due {
            self.count_processed(ledger, now);
        }
        is_due
    }

    #[inline(never)]
    fn count_processed(&mut self, ledger: &mut Ledger, now: SimTime) {
        let clients = &mut self.clients;
        self.processing.advance_to(ledger, now.0, |index, count| {
            clients[index].stats.processed += count;
            let parent = clients[index].parent;
            if parent != index {
                clients[parent].stats.processed += count;
            }
        });
    }

    #[inline(always)]
    pub(super) fn update_stats(&mut self, role: ClientRole, mut change: impl FnMut(&mut ClientStats)) {
        if role.identity.index != role.parent {
            change(&mut self.clients[role.identity.index].stats);
        }
        change(&mut self.clients[role.parent].stats);
    }

    fn count_process_event(
        &mut self,
        judge: &mut Checkers,
        at: SimTime,
        role: ClientRole,
        event: &ProcEvent,
    ) {
        if event.ends_client() {
            self.count_processed_until(&mut judge.ledger, at);
            self.processing.set_running(role.identity.index, false);
            if let Some(group) = self.processing.abandoned_group(role.identity.index) {
                judge.on_last_member_ended(group);
            }
            self.processing.client_exited(role.identity.index);
            self.clients[role.identity.index].owned.clear();
        } else if matches!(event, ProcEvent::Started { .. }) {
            self.processing.set_running(role.identity.index, true);
        }
        match event {
            ProcEvent::Started { .. } => self.update_stats(role, |s| {
                s.started = true;
                s.killed = false;
                s.first_started_at.get_or_insert(at.0);
            }),
            ProcEvent::Killed => self.update_stats(role, |s| (s.started, s.killed) = (true, true)),
            ProcEvent::OpenFailed { reason } => {
                self.update_stats(role, |s| s.end(LastError::StartFailed, reason, false))
            }
            _ => {}
        }
    }

    pub(super) fn is_counted_by_addon(&self, role: ClientRole) -> bool {
        self.clients[role.parent].is_counted_by_addon
    }

    pub(super) fn process_name(&self, role: ClientRole) -> &str {
        &self.clients[role.identity.index].name
    }

    /// Updates the client's statistics, except those that follow from the history of its messages.
    #[inline(always)]
    fn count(&mut self, judge: &mut Checkers, at: SimTime, role: ClientRole, event: &ClientEvent) {
        let index = role.identity.index;
        match event {
            ClientEvent::MessagesMade { first, count, .. } => {
                self.clients[index].made = first + u64::from(*count);
            }
            ClientEvent::TransactionBegan { number, .. } => self.clients[index].transactions = number + 1,
            ClientEvent::TransactionEnded { end, .. } => self.update_stats(role, |s| match end {
                TransactionEnd::Committed => s.committed += 1,
                TransactionEnd::Aborted => s.aborted += 1,
                TransactionEnd::Indefinite => {}
            }),
            ClientEvent::MessageUnencodable { number, problem } => {
                self.unencodable.get_or_insert_with(|| UnencodableMessage {
                    client: self.clients[index].name.clone(),
                    number: *number,
                    problem: problem.clone(),
                });
            }
            ClientEvent::BatchSent { .. } => self.update_stats(role, |s| s.has_sent_batch = true),
            ClientEvent::BatchRetried { error, .. } | ClientEvent::BatchFailed { error, .. } => {
                let error = *error;
                self.update_stats(role, |s| s.last_error = Some(error.into()));
            }
            ClientEvent::ConsumerFailed { error, message } => {
                self.update_stats(role, |s| s.end(LastError::Reported(*error), message, false));
            }
            ClientEvent::ProducerFailed { error, message, illegal_state, .. } => {
                self.update_stats(role, |s| s.end(LastError::Reported(*error), message, *illegal_state));
            }
            ClientEvent::Polled(polled) => {
                self.update_stats(role, |s| s.read(at.0, polled.records.len() as u64));
                let partition_index =
                    judge.partition_index(&polled.partition.topic, polled.partition.partition);
                if self.processing.try_process_immediately(
                    &mut judge.ledger,
                    index,
                    partition_index,
                    polled,
                    at.0,
                ) {
                    self.update_stats(role, |s| s.processed += polled.records.len() as u64);
                } else {
                    self.processing.start(index, partition_index, polled);
                }
            }
            ClientEvent::RecordsBuffered { partition, epoch, offsets } => {
                let partition_index = judge.partition_index(&partition.topic, partition.partition);
                self.processing.buffer(index, partition_index, *epoch, offsets.clone());
            }
            ClientEvent::PartitionsAssigned { owned, .. } => {
                let indexes = owned.iter().map(|p| judge.partition_index(&p.topic, p.partition)).collect();
                self.clients[index].owned = indexes;
            }
            ClientEvent::PartitionsRevoked { partitions, .. }
            | ClientEvent::PartitionsLost { partitions, .. } => {
                for p in partitions {
                    let partition_index = judge.partition_index(&p.topic, p.partition);
                    self.clients[index].owned.remove(&partition_index);
                    if role.identity.transactional {
                        self.processing.drop_buffered(index, partition_index);
                    }
                }
            }
            _ => {}
        }
    }
}

/// Updates [`Clients`]. It borrows the checkers, whose history assigns the indexes of partitions.
pub(super) struct Counter<'a> {
    clients: &'a mut Clients,
    judge: &'a mut Checkers,
}

impl Subscriber for Counter<'_> {
    fn on_event(&mut self, event: &Observed<'_>) {
        let Role::Client(client) = event.process.role else { return };
        match &event.sim_event.kind {
            SimEventKind::Proc(change) => {
                self.clients.count_process_event(self.judge, event.sim_event.at, client, change)
            }
            // The error ends one task, and the mirror's process goes on without it.
            SimEventKind::Client(ClientEvent::Mirror(mirror)) => {
                if let MirrorEventKind::TaskFailed { error, .. } = mirror.kind {
                    self.clients.update_stats(client, |s| s.last_error = Some(error.into()));
                }
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn on_client_event(&mut self, at: SimTime, client: ClientRole, event: &ClientEvent) {
        self.clients.count(self.judge, at, client, event);
    }
}
