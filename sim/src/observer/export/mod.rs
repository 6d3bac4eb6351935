//! Exports the clients' history for Jepsen's Kafka checker (`run --edn`).
//!
//! Operations are recorded in the order in which they happened, each as an invocation and a completion, in
//! the format that [`jepsen`] describes. A producer has many messages in flight, but a
//! Jepsen process performs one operation at a time, so a producer uses as many processes as it needs. A send
//! is invoked when its batch is first sent; a message that fails before that has no operation. The completion
//! reflects the result that the producer saw: `:ok` if acknowledged, `:fail` if definitely not appended,
//! `:info` otherwise. A transactional copier is one process, and each transaction is one operation that
//! includes the consumed records as polls.
//!
//! A process number is retired when its client exits and after an `:info`; its successor starts with an
//! assignment. At the end, a new process reads everything and then polls once more.
//!
//! Nothing is recorded unless the export was requested.

mod edn;
mod operations;
mod transactions;

use std::collections::{BTreeMap, BTreeSet};

use client::{ClientEvent, FailureOutcome, MessageId, Polled};
use jepsen::{F, Kind};
use scenario::{Client, ClientKind, ClusterId, Scenario};
use wire::sorted::{SortedMap, SortedSet};

/// A Jepsen process number.
type Process = u32;

/// A message and the index of its copy. A copier whose transaction is aborted copies the same messages again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Value {
    message: MessageId,
    copy: u32,
}

/// A micro-operation, as Jepsen calls one part of an operation.
#[derive(Clone, Debug)]
enum Mop {
    Send { key: usize, offset: Option<i64>, value: Value },
    Poll(Vec<(usize, Vec<(i64, MessageId)>)>),
}

/// The `:value` of an operation.
#[derive(Clone, Debug)]
enum Payload {
    Nothing,
    Keys(Vec<usize>),
    Mops(Vec<Mop>),
}

/// An invocation or a completion.
#[derive(Clone, Debug)]
struct Entry {
    at: u64,
    process: Process,
    kind: Kind,
    f: F,
    payload: Payload,
    error: Option<&'static str>,
    rebalanced: SortedSet<usize>,
}

/// A client's role in the history, with the state of its operations.
#[derive(Clone, Debug)]
enum Role {
    Producer {
        /// Processes without an open operation.
        idle: BTreeSet<Process>,
        /// Process and key of each open send, by message number.
        open: BTreeMap<u64, (Process, usize)>,
        /// Index among the scenario's producers.
        producer: u32,
    },
    Consumer {
        /// Topics of a group subscription, or `None` if the partitions are assigned manually.
        subscription: Option<Vec<String>>,
        assigned: SortedSet<usize>,
        process: Option<Process>,
        /// Number of the last poll, and the index of its completion entry.
        last: Option<(u64, usize)>,
    },
    Copier {
        from: String,
        process: Option<Process>,
        open: Option<Transaction>,
    },
}

/// An open transaction.
#[derive(Clone, Debug, Default)]
struct Transaction {
    /// Index of the invocation entry.
    entry: usize,
    /// Consumed records, by poll number.
    polls: Vec<(u64, Mop)>,
    /// Source message of each copy, by the copier's message number.
    sources: BTreeMap<u64, MessageId>,
    /// Number that the copier will give to its next message.
    next: u64,
    /// Send of each copy, by the copier's message number.
    sends: BTreeMap<u64, Mop>,
    rebalanced: SortedSet<usize>,
}

#[derive(Clone, Debug)]
struct ClientState {
    name: String,
    role: Role,
    processes: Vec<Process>,
}

/// The clients' history of a run.
#[derive(Clone, Debug)]
pub struct Export {
    title: String,
    /// The simulated producers, and at the end also the processes of programs that have sent records.
    producers: Vec<String>,
    /// If true, polls keep their foreign records until the end, when those of programs are known.
    has_programs: bool,
    /// The Jepsen processes of each process of a program.
    program_processes: Vec<(String, Vec<Process>)>,
    /// The prefix of each cluster's topics, and the cluster of the current event.
    prefixes: Vec<String>,
    selected: ClusterId,
    /// Topic, with its prefix, and partition of each key.
    keys: Vec<(String, i32)>,
    key_index: SortedMap<(String, i32), usize>,
    /// Topics, with their prefix, that clients write to, which the final reader reads. `copied_to` is the subset that copiers
    /// write to.
    written: SortedSet<String>,
    copied_to: SortedSet<String>,
    entries: Vec<Entry>,
    processes: Process,
    /// Keyed by the process's index among the observer's clients.
    clients: SortedMap<usize, ClientState>,
    /// The final reader of each cluster.
    readers: SortedMap<ClusterId, Process>,
    /// Number of the final reader's last poll.
    last_read: u64,
    /// Number of times that each message was sent to each key in a transaction.
    copies: BTreeMap<(usize, MessageId), u32>,
    /// The copy at each key and offset.
    copy_at_offset: BTreeMap<(usize, i64), Value>,
    /// Number of polled records that no producer of the scenario wrote.
    foreign: u64,
}

impl Export {
    /// Creates an empty history for a scenario.
    pub fn new(scenario: &Scenario, seed: u64) -> Export {
        let variant = scenario.variant.as_ref().map_or(String::new(), |v| format!(", variant {v}"));
        let mut export = Export {
            title: format!("{}{variant}, seed {seed}", scenario.name),
            producers: scenario.producer_names(),
            has_programs: scenario.programs().next().is_some(),
            program_processes: Vec::new(),
            keys: Vec::new(),
            key_index: SortedMap::new(),
            written: SortedSet::new(),
            copied_to: SortedSet::new(),
            entries: Vec::new(),
            processes: 0,
            clients: SortedMap::new(),
            readers: SortedMap::new(),
            prefixes: scenario.clusters().map(|cluster| cluster.qualify("")).collect(),
            selected: scenario.cluster.id,
            last_read: 0,
            copies: BTreeMap::new(),
            copy_at_offset: BTreeMap::new(),
            foreign: 0,
        };
        for cluster in scenario.clusters() {
            export.select(cluster.id);
            for topic in scenario.topics_of(cluster.id) {
                for partition in 0..topic.partitions {
                    export.key(&topic.name, partition);
                }
            }
        }
        export.select(scenario.cluster.id);
        for client in &scenario.clients {
            let in_its_clusters = |topic: &str| -> Vec<String> {
                client.clusters.iter().map(|id| scenario.cluster_by_id(*id).qualify(topic)).collect()
            };
            match &client.kind {
                ClientKind::Producer { topic, .. } => export.written.extend(in_its_clusters(topic)),
                ClientKind::Transactional { to, .. } => {
                    export.written.extend(in_its_clusters(to));
                    export.copied_to.extend(in_its_clusters(to));
                }
                _ => {}
            }
        }
        export
    }

    /// Sets the cluster of the events that follow. Equal partitions of different clusters are different keys.
    pub fn select(&mut self, cluster: ClusterId) {
        self.selected = cluster;
    }

    /// Returns the time of each acknowledgement of a send outside a transaction, in seconds since `origin`.
    pub fn ack_seconds(&self, origin: u64) -> Vec<f64> {
        let acks = self.entries.iter().filter(|entry| entry.kind == Kind::Ok && entry.f == F::Send);
        acks.map(|entry| entry.at.saturating_sub(origin) as f64 / 1e9).collect()
    }

    fn qualify(&self, topic: &str) -> String {
        [&self.prefixes[self.selected.index()], topic].concat()
    }

    fn key(&mut self, topic: &str, partition: i32) -> usize {
        let name = (self.qualify(topic), partition);
        if let Some(&key) = self.key_index.get(&name) {
            return key;
        }
        self.keys.push(name.clone());
        self.key_index.insert(name, self.keys.len() - 1);
        self.keys.len() - 1
    }

    /// Returns the keys of topics of the selected cluster.
    fn topic_keys(&self, topics: &[String]) -> Vec<usize> {
        let prefix = self.prefixes[self.selected.index()].as_str();
        let is_listed = |name: &str| {
            name.strip_prefix(prefix).is_some_and(|name| topics.iter().any(|topic| topic == name))
        };
        let matching = self.keys.iter().enumerate().filter(|(_, (topic, _))| is_listed(topic));
        matching.map(|(key, _)| key).collect()
    }

    // --- client lifecycle

    /// Registers a client process before it starts. `client_index` is its index among the observer's clients.
    pub fn client(&mut self, client_index: usize, name: &str, client: &Client) {
        let role = match &client.kind {
            ClientKind::Producer { .. } => {
                let Some(producer) = self.producers.iter().position(|p| p == name) else { return };
                Role::Producer { idle: BTreeSet::new(), open: BTreeMap::new(), producer: producer as u32 }
            }
            ClientKind::Consumer { topics, group, partitions, .. } => {
                let assigned =
                    partitions.iter().map(|(topic, partition)| self.key(topic, *partition)).collect();
                let subscription = group.as_ref().filter(|_| !topics.is_empty()).map(|_| topics.clone());
                Role::Consumer { subscription, assigned, process: None, last: None }
            }
            ClientKind::Transactional { from, .. } => {
                Role::Copier { from: from.clone(), process: None, open: None }
            }
            ClientKind::Admin { .. }
            | ClientKind::Hostile { .. }
            | ClientKind::Mirror(_)
            | ClientKind::Program(_) => return,
        };
        let processes = self.clients.get(&client_index).map_or(Vec::new(), |state| state.processes.clone());
        self.clients.insert(client_index, ClientState { name: name.to_owned(), role, processes });
    }

    /// Records the start of a client process.
    pub fn started(&mut self, at: u64, client_index: usize) {
        let Some(state) = self.clients.get(&client_index) else { return };
        let (f, keys) = match &state.role {
            Role::Producer { .. } => return,
            Role::Consumer { subscription: Some(topics), .. } => (F::Subscribe, self.topic_keys(topics)),
            Role::Consumer { assigned, .. } => (F::Assign, assigned.iter().copied().collect()),
            Role::Copier { from, .. } => (F::Subscribe, self.topic_keys(std::slice::from_ref(from))),
        };
        let new = self.new_process(client_index);
        if let Some(Role::Consumer { process, .. } | Role::Copier { process, .. }) =
            self.clients.get_mut(&client_index).map(|state| &mut state.role)
        {
            *process = Some(new);
        }
        self.record_instant_op(at, new, f, Payload::Keys(keys), Kind::Ok);
    }

    /// Records the sends that the exit of their process has certainly failed. Call it before [`Export::exited`].
    pub(crate) fn on_producer_exit(
        &mut self,
        at: u64,
        client_index: usize,
        outcomes: &[(u64, FailureOutcome)],
    ) {
        let Some(mut state) = self.clients.remove(&client_index) else { return };
        if let Role::Producer { open, producer, .. } = &mut state.role {
            for (number, _) in outcomes.iter().filter(|(_, outcome)| *outcome == FailureOutcome::Failed) {
                let Some((process, key)) = open.remove(number) else { continue };
                let sent = Mop::Send { key, offset: None, value: original(*producer, *number) };
                self.complete(at, process, Kind::Fail, F::Send, vec![sent], Some("client-gone"));
            }
        }
        self.clients.insert(client_index, state);
    }

    /// Records the exit of a client process. The outcome of its open operations stays unknown.
    pub fn exited(&mut self, at: u64, client_index: usize) {
        let Some(mut state) = self.clients.remove(&client_index) else { return };
        match &mut state.role {
            Role::Producer { idle, open, producer } => {
                for (number, (process, key)) in std::mem::take(open) {
                    let sent = Mop::Send { key, offset: None, value: original(*producer, number) };
                    self.complete(at, process, Kind::Info, F::Send, vec![sent], Some("client-gone"));
                }
                if let Some(process) = std::mem::take(idle).first() {
                    self.record_instant_op(at, *process, F::Crash, Payload::Nothing, Kind::Info);
                }
            }
            Role::Consumer { process, last, .. } => {
                *last = None;
                if let Some(process) = process.take() {
                    self.record_instant_op(at, process, F::Crash, Payload::Nothing, Kind::Info);
                }
            }
            Role::Copier { process, open, .. } => {
                if let Some(process) = process.take() {
                    match open.take() {
                        Some(transaction) => {
                            self.end_transaction(at, process, transaction, Kind::Info, Some("client-gone"))
                        }
                        None => self.record_instant_op(at, process, F::Crash, Payload::Nothing, Kind::Info),
                    }
                }
            }
        }
        self.clients.insert(client_index, state);
    }

    fn new_process(&mut self, client_index: usize) -> Process {
        let process = self.processes;
        self.processes += 1;
        if let Some(state) = self.clients.get_mut(&client_index) {
            state.processes.push(process);
        }
        process
    }

    // --- client events

    pub(crate) fn on_client_event(&mut self, at: u64, client_index: usize, event: &ClientEvent) {
        // Take the client out of the map, so that both it and the history can be mutated.
        let Some(mut state) = self.clients.remove(&client_index) else { return };
        match &mut state.role {
            Role::Producer { idle, open, producer } => {
                let before = self.processes;
                self.on_producer_event(at, (idle, open, *producer), event);
                state.processes.extend(before..self.processes);
            }
            Role::Consumer { subscription, assigned, process: Some(process), last } => {
                if let ClientEvent::Polled(polled) = event {
                    let key = self.key(&polled.partition.topic, polled.partition.partition);
                    // A topic that is consumed in full has gained a partition.
                    if subscription.is_none() && assigned.insert(key) {
                        let keys = assigned.iter().copied().collect();
                        self.record_instant_op(at, *process, F::Assign, Payload::Keys(keys), Kind::Ok);
                        *last = None;
                    }
                    self.polled(at, *process, last, polled);
                }
            }
            Role::Copier { process: Some(process), open, .. } => {
                let process = *process;
                self.on_copier_event(at, process, open, event);
            }
            Role::Consumer { .. } | Role::Copier { .. } => {}
        }
        self.clients.insert(client_index, state);
    }

    fn on_producer_event(
        &mut self,
        at: u64,
        (idle, open, producer): (&mut BTreeSet<Process>, &mut BTreeMap<u64, (Process, usize)>, u32),
        event: &ClientEvent,
    ) {
        match event {
            ClientEvent::BatchSent { partition, records, .. } => {
                let key = self.key(&partition.topic, partition.partition);
                for record in records.iter() {
                    if open.contains_key(&record.number) {
                        continue;
                    }
                    let process = idle.pop_first().unwrap_or_else(|| {
                        self.processes += 1;
                        self.processes - 1
                    });
                    open.insert(record.number, (process, key));
                    let sent = Mop::Send { key, offset: None, value: original(producer, record.number) };
                    self.push_entry(at, process, Kind::Invoke, F::Send, Payload::Mops(vec![sent]));
                }
            }
            ClientEvent::BatchAcked { base_offset, records, .. } => {
                for (i, record) in records.iter().enumerate() {
                    let Some((process, key)) = open.remove(&record.number) else { continue };
                    let offset = (*base_offset >= 0).then_some(base_offset + i as i64);
                    let sent = Mop::Send { key, offset, value: original(producer, record.number) };
                    self.complete(at, process, Kind::Ok, F::Send, vec![sent], None);
                    idle.insert(process);
                }
            }
            ClientEvent::BatchFailed { error, fate, records, .. } => {
                for record in records.iter() {
                    let Some((process, key)) = open.remove(&record.number) else { continue };
                    let sent = Mop::Send { key, offset: None, value: original(producer, record.number) };
                    let kind = if *fate == FailureOutcome::Failed { Kind::Fail } else { Kind::Info };
                    self.complete(at, process, kind, F::Send, vec![sent], Some(error.name()));
                    if *fate == FailureOutcome::Failed {
                        idle.insert(process);
                    }
                }
            }
            _ => {}
        }
    }

    /// Records the result of a poll for one partition. Results of the same poll are merged into one
    /// operation.
    fn polled(&mut self, at: u64, process: Process, last: &mut Option<(u64, usize)>, polled: &Polled) {
        let part = self.part(polled);
        if let Some((poll, entry)) = *last
            && poll == polled.poll
            && let Payload::Mops(mops) = &mut self.entries[entry].payload
            && let Some(Mop::Poll(parts)) = mops.first_mut()
        {
            merge_into_poll(parts, part);
            return;
        }
        self.push_entry(at, process, Kind::Invoke, F::Poll, Payload::Mops(vec![Mop::Poll(Vec::new())]));
        let mut parts = Vec::new();
        merge_into_poll(&mut parts, part);
        self.complete(at, process, Kind::Ok, F::Poll, vec![Mop::Poll(parts)], None);
        *last = Some((polled.poll, self.entries.len() - 1));
    }

    fn part(&mut self, polled: &Polled) -> (usize, Vec<(i64, MessageId)>) {
        let key = self.key(&polled.partition.topic, polled.partition.partition);
        let recognized = polled
            .records
            .iter()
            .filter(|record| self.has_programs || record.message.client != MessageId::FOREIGN);
        let recognized: Vec<(i64, MessageId)> =
            recognized.map(|record| (record.offset, record.message)).collect();
        self.foreign += (polled.records.len() - recognized.len()) as u64;
        (key, recognized)
    }

    pub(crate) fn on_reader_event(&mut self, at: u64, event: &ClientEvent) {
        let process = match self.readers.get(&self.selected) {
            Some(process) => *process,
            None => {
                let process = self.processes;
                self.processes += 1;
                self.readers.insert(self.selected, process);
                let prefix = self.prefixes[self.selected.index()].as_str();
                let topics = self.written.iter().filter_map(|topic| topic.strip_prefix(prefix));
                let topics: Vec<String> = topics.map(str::to_owned).collect();
                let keys = self.topic_keys(&topics);
                self.record_instant_op(at, process, F::Assign, Payload::Keys(keys), Kind::Ok);
                process
            }
        };
        match event {
            // Each poll is a separate operation, identified by its number.
            ClientEvent::Polled(polled) => {
                let end = self.entries.len() - 1;
                let same = self.entries[end].process == process && self.entries[end].f == F::Poll;
                let mut last = same.then_some((self.last_read, end));
                self.polled(at, process, &mut last, polled);
                self.last_read = polled.poll;
            }
            // The reader has reached the end, which an empty poll indicates.
            ClientEvent::ClientClosed => {
                self.push_entry(
                    at,
                    process,
                    Kind::Invoke,
                    F::Poll,
                    Payload::Mops(vec![Mop::Poll(Vec::new())]),
                );
                self.complete(at, process, Kind::Ok, F::Poll, vec![Mop::Poll(Vec::new())], None);
            }
            _ => {}
        }
    }

    // --- operations

    fn push_entry(&mut self, at: u64, process: Process, kind: Kind, f: F, payload: Payload) {
        let (error, rebalanced) = (None, SortedSet::new());
        self.entries.push(Entry { at, process, kind, f, payload, error, rebalanced });
    }

    fn complete(
        &mut self,
        at: u64,
        process: Process,
        kind: Kind,
        f: F,
        mops: Vec<Mop>,
        error: Option<&'static str>,
    ) {
        self.push_entry(at, process, kind, f, Payload::Mops(mops));
        self.entries.last_mut().expect("an entry was pushed above").error = error;
    }

    /// Records an operation that completes immediately.
    fn record_instant_op(&mut self, at: u64, process: Process, f: F, payload: Payload, kind: Kind) {
        self.push_entry(at, process, Kind::Invoke, f, payload.clone());
        self.push_entry(at, process, kind, f, payload);
    }
}

/// Returns the value of an original message, as opposed to a later copy.
fn original(producer: u32, number: u64) -> Value {
    Value { message: MessageId { client: producer, number: number as u32 }, copy: 0 }
}

/// Merges one partition's records into a poll.
fn merge_into_poll(
    parts: &mut Vec<(usize, Vec<(i64, MessageId)>)>,
    (key, records): (usize, Vec<(i64, MessageId)>),
) {
    match parts.iter_mut().find(|(existing, _)| *existing == key) {
        Some((_, existing)) => existing.extend(records),
        None => parts.push((key, records)),
    }
}
