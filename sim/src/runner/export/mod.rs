//! The clients' history as Jepsen's Kafka checker reads it: what `run --edn` writes.
//!
//! Operations are told in the order in which they happened, each with an invocation and a completion, and in the form that
//! [`crate::checkers::jepsen`] describes. A producer has many messages on their way at once, and a process of a history
//! does one thing at a time, so a producer is as many processes as it needs. A message's operation begins when its batch
//! leaves for the first time: a message that was given up before has none. What becomes of it is what the producer was
//! told: acknowledged is `:ok`, certainly not appended `:fail`, anything else `:info`. A program that copies in
//! transactions is one process, each transaction one operation, with what was consumed in it as polls.
//!
//! A process number retires with its client and after `:info`; the next one begins with an assignment. At the end a fresh
//! process reads everything, and polls once more.
//!
//! Nothing is kept unless it is asked for.

mod edn;
mod transactions;

use std::collections::{BTreeMap, BTreeSet};

use client::{ClientEvent, Fate, MessageId, Polled};

use crate::checkers::jepsen::{F, Kind};
use crate::scenario::{Client, ClientKind, Scenario};

/// A process of the history.
type Process = u32;

/// A value: a message, and which of its copies. A program whose transaction is aborted copies its messages again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Value {
    message: MessageId,
    copy: u32,
}

/// A part of an operation.
#[derive(Clone, Debug)]
enum Mop {
    Send { key: usize, offset: Option<i64>, value: Value },
    Poll(Vec<(usize, Vec<(i64, MessageId)>)>),
}

/// What an operation is about.
#[derive(Clone, Debug)]
enum About {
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
    about: About,
    error: Option<&'static str>,
    rebalanced: BTreeSet<usize>,
}

/// What a client of the scenario does.
#[derive(Clone, Debug)]
enum Does {
    Sends {
        /// Its processes that have nothing to do.
        idle: BTreeSet<Process>,
        /// By number: its message's process, key and value.
        open: BTreeMap<u64, (Process, usize)>,
        /// Its index among the producers.
        producer: u32,
    },
    Polls {
        /// The topics of its group; or the partitions that it takes itself.
        subscribes: Option<Vec<String>>,
        takes: BTreeSet<usize>,
        process: Option<Process>,
        /// Its last poll, and the place of its completion.
        last: Option<(u64, usize)>,
    },
    Copies {
        from: String,
        process: Option<Process>,
        open: Option<Transaction>,
    },
}

/// A transaction that is open.
#[derive(Clone, Debug, Default)]
struct Transaction {
    /// The place of its invocation.
    entry: usize,
    /// What was consumed, by poll.
    polls: Vec<(u64, Mop)>,
    /// By the program's own number: which message it is.
    made: BTreeMap<u64, MessageId>,
    /// The number of the message that is told next.
    next: u64,
    /// By the program's own number: where it was sent.
    sends: BTreeMap<u64, Mop>,
    rebalanced: BTreeSet<usize>,
}

#[derive(Clone, Debug)]
struct Known {
    name: String,
    does: Does,
    processes: Vec<Process>,
}

/// The clients' history of a run.
#[derive(Clone, Debug)]
pub struct Export {
    title: String,
    producers: Vec<String>,
    /// Topic and partition of each key.
    keys: Vec<(String, i32)>,
    key_of: BTreeMap<(String, i32), usize>,
    /// Topics that clients write, which the reader at the end reads; and those of them that programs copy to.
    written: BTreeSet<String>,
    copied_to: BTreeSet<String>,
    entries: Vec<Entry>,
    processes: Process,
    /// By the place of a process among the observer's clients.
    clients: BTreeMap<usize, Known>,
    reader: Option<Process>,
    /// The number of its last poll.
    last_read: u64,
    /// By key and message: how often it was sent in a transaction.
    copies: BTreeMap<(usize, MessageId), u32>,
    /// Where copies lie.
    placed: BTreeMap<(usize, i64), Value>,
    /// Records that were polled and that no producer of the scenario wrote.
    foreign: u64,
}

impl Export {
    /// Of a scenario that has not begun.
    pub fn new(scenario: &Scenario, seed: u64) -> Export {
        let variant = scenario.variant.as_ref().map_or(String::new(), |v| format!(", variant {v}"));
        let mut export = Export {
            title: format!("{}{variant}, seed {seed}", scenario.name),
            producers: scenario.producer_names(),
            keys: Vec::new(),
            key_of: BTreeMap::new(),
            written: BTreeSet::new(),
            copied_to: BTreeSet::new(),
            entries: Vec::new(),
            processes: 0,
            clients: BTreeMap::new(),
            reader: None,
            last_read: 0,
            copies: BTreeMap::new(),
            placed: BTreeMap::new(),
            foreign: 0,
        };
        for topic in &scenario.topics {
            for partition in 0..topic.partitions {
                export.key(&topic.name, partition);
            }
        }
        for client in &scenario.clients {
            match &client.kind {
                ClientKind::Producer { topic, .. } => drop(export.written.insert(topic.clone())),
                ClientKind::Transactional { to, .. } => {
                    export.written.insert(to.clone());
                    export.copied_to.insert(to.clone());
                }
                _ => {}
            }
        }
        export
    }

    /// Returns the time of each acknowledgement of a send outside a transaction, in seconds since `origin`.
    pub fn ack_seconds(&self, origin: u64) -> Vec<f64> {
        let acks = self.entries.iter().filter(|entry| entry.kind == Kind::Ok && entry.f == F::Send);
        acks.map(|entry| entry.at.saturating_sub(origin) as f64 / 1e9).collect()
    }

    fn key(&mut self, topic: &str, partition: i32) -> usize {
        if let Some(&key) = self.key_of.get(&(topic.to_owned(), partition)) {
            return key;
        }
        self.keys.push((topic.to_owned(), partition));
        self.key_of.insert((topic.to_owned(), partition), self.keys.len() - 1);
        self.keys.len() - 1
    }

    fn keys_of(&self, topics: &[String]) -> Vec<usize> {
        let of_topics = self.keys.iter().enumerate().filter(|(_, (topic, _))| topics.contains(topic));
        of_topics.map(|(key, _)| key).collect()
    }

    // --- clients come and go

    /// A client's process will be started; `own` is its place among the observer's clients.
    pub fn client(&mut self, own: usize, name: &str, client: &Client) {
        let does = match &client.kind {
            ClientKind::Producer { .. } => {
                let Some(producer) = self.producers.iter().position(|p| p == name) else { return };
                Does::Sends { idle: BTreeSet::new(), open: BTreeMap::new(), producer: producer as u32 }
            }
            ClientKind::Consumer { topics, group, partitions, .. } => {
                let takes = partitions.iter().map(|(topic, partition)| self.key(topic, *partition)).collect();
                let subscribes = group.as_ref().filter(|_| !topics.is_empty()).map(|_| topics.clone());
                Does::Polls { subscribes, takes, process: None, last: None }
            }
            ClientKind::Transactional { from, .. } => {
                Does::Copies { from: from.clone(), process: None, open: None }
            }
            ClientKind::Admin { .. } | ClientKind::Hostile { .. } => return,
        };
        let processes = self.clients.get(&own).map_or(Vec::new(), |known| known.processes.clone());
        self.clients.insert(own, Known { name: name.to_owned(), does, processes });
    }

    /// A client's process began.
    pub fn started(&mut self, at: u64, own: usize) {
        let Some(known) = self.clients.get(&own) else { return };
        let (f, keys) = match &known.does {
            Does::Sends { .. } => return,
            Does::Polls { subscribes: Some(topics), .. } => (F::Subscribe, self.keys_of(topics)),
            Does::Polls { takes, .. } => (F::Assign, takes.iter().copied().collect()),
            Does::Copies { from, .. } => (F::Subscribe, self.keys_of(std::slice::from_ref(from))),
        };
        let new = self.new_process(own);
        if let Some(Does::Polls { process, .. } | Does::Copies { process, .. }) =
            self.clients.get_mut(&own).map(|known| &mut known.does)
        {
            *process = Some(new);
        }
        self.at_once(at, new, f, About::Keys(keys), Kind::Ok);
    }

    /// A client's process is gone: nobody will hear any more of what is open.
    pub fn gone(&mut self, at: u64, own: usize) {
        let Some(mut known) = self.clients.remove(&own) else { return };
        match &mut known.does {
            Does::Sends { idle, open, producer } => {
                for (number, (process, key)) in std::mem::take(open) {
                    let sent = Mop::Send { key, offset: None, value: plain(*producer, number) };
                    self.complete(at, process, Kind::Info, F::Send, vec![sent], Some("client-gone"));
                }
                if let Some(process) = std::mem::take(idle).first() {
                    self.at_once(at, *process, F::Crash, About::Nothing, Kind::Info);
                }
            }
            Does::Polls { process, last, .. } => {
                *last = None;
                if let Some(process) = process.take() {
                    self.at_once(at, process, F::Crash, About::Nothing, Kind::Info);
                }
            }
            Does::Copies { process, open, .. } => {
                if let Some(process) = process.take() {
                    match open.take() {
                        Some(transaction) => {
                            self.end(at, process, transaction, Kind::Info, Some("client-gone"))
                        }
                        None => self.at_once(at, process, F::Crash, About::Nothing, Kind::Info),
                    }
                }
            }
        }
        self.clients.insert(own, known);
    }

    fn new_process(&mut self, own: usize) -> Process {
        let process = self.processes;
        self.processes += 1;
        if let Some(known) = self.clients.get_mut(&own) {
            known.processes.push(process);
        }
        process
    }

    // --- what they tell

    /// A client told something.
    pub fn hear(&mut self, at: u64, own: usize, event: &ClientEvent) {
        // Taken out, so that what it does and the history can both be changed.
        let Some(mut known) = self.clients.remove(&own) else { return };
        match &mut known.does {
            Does::Sends { idle, open, producer } => {
                let before = self.processes;
                self.hear_producer(at, (idle, open, *producer), event);
                known.processes.extend(before..self.processes);
            }
            Does::Polls { subscribes, takes, process: Some(process), last } => {
                if let ClientEvent::Polled(polled) = event {
                    let key = self.key(&polled.partition.topic, polled.partition.partition);
                    // A topic that is read as a whole has grown.
                    if subscribes.is_none() && takes.insert(key) {
                        let keys = takes.iter().copied().collect();
                        self.at_once(at, *process, F::Assign, About::Keys(keys), Kind::Ok);
                        *last = None;
                    }
                    self.polled(at, *process, last, polled);
                }
            }
            Does::Copies { process: Some(process), open, .. } => {
                let process = *process;
                self.hear_copier(at, process, open, event);
            }
            Does::Polls { .. } | Does::Copies { .. } => {}
        }
        self.clients.insert(own, known);
    }

    fn hear_producer(
        &mut self,
        at: u64,
        (idle, open, producer): (&mut BTreeSet<Process>, &mut BTreeMap<u64, (Process, usize)>, u32),
        event: &ClientEvent,
    ) {
        match event {
            ClientEvent::BatchSent { partition, records, .. } => {
                let key = self.key(&partition.topic, partition.partition);
                for made in records.iter() {
                    if open.contains_key(&made.number) {
                        continue;
                    }
                    let process = idle.pop_first().unwrap_or_else(|| {
                        self.processes += 1;
                        self.processes - 1
                    });
                    open.insert(made.number, (process, key));
                    let sent = Mop::Send { key, offset: None, value: plain(producer, made.number) };
                    self.tell(at, process, Kind::Invoke, F::Send, About::Mops(vec![sent]));
                }
            }
            ClientEvent::BatchAcked { base_offset, records, .. } => {
                for (i, made) in records.iter().enumerate() {
                    let Some((process, key)) = open.remove(&made.number) else { continue };
                    let offset = (*base_offset >= 0).then_some(base_offset + i as i64);
                    let sent = Mop::Send { key, offset, value: plain(producer, made.number) };
                    self.complete(at, process, Kind::Ok, F::Send, vec![sent], None);
                    idle.insert(process);
                }
            }
            ClientEvent::BatchFailed { error, fate, records, .. } => {
                for made in records.iter() {
                    let Some((process, key)) = open.remove(&made.number) else { continue };
                    let sent = Mop::Send { key, offset: None, value: plain(producer, made.number) };
                    let kind = if *fate == Fate::Failed { Kind::Fail } else { Kind::Info };
                    self.complete(at, process, kind, F::Send, vec![sent], Some(error));
                    if *fate == Fate::Failed {
                        idle.insert(process);
                    }
                }
            }
            _ => {}
        }
    }

    /// Takes what a poll returned of a partition; more of the same poll belong to the same operation.
    fn polled(&mut self, at: u64, process: Process, last: &mut Option<(u64, usize)>, polled: &Polled) {
        let part = self.part(polled);
        if let Some((poll, entry)) = *last
            && poll == polled.poll
            && let About::Mops(mops) = &mut self.entries[entry].about
            && let Some(Mop::Poll(parts)) = mops.first_mut()
        {
            add(parts, part);
            return;
        }
        self.tell(at, process, Kind::Invoke, F::Poll, About::Mops(vec![Mop::Poll(Vec::new())]));
        let mut parts = Vec::new();
        add(&mut parts, part);
        self.complete(at, process, Kind::Ok, F::Poll, vec![Mop::Poll(parts)], None);
        *last = Some((polled.poll, self.entries.len() - 1));
    }

    fn part(&mut self, polled: &Polled) -> (usize, Vec<(i64, MessageId)>) {
        let key = self.key(&polled.partition.topic, polled.partition.partition);
        let known = polled.records.iter().filter(|record| record.message.client != MessageId::FOREIGN);
        let known: Vec<(i64, MessageId)> = known.map(|record| (record.offset, record.message)).collect();
        self.foreign += (polled.records.len() - known.len()) as u64;
        (key, known)
    }

    /// The reader at the end told something.
    pub fn hear_reader(&mut self, at: u64, event: &ClientEvent) {
        let process = match self.reader {
            Some(process) => process,
            None => {
                let process = self.processes;
                self.processes += 1;
                self.reader = Some(process);
                let topics: Vec<String> = self.written.iter().cloned().collect();
                let keys = self.keys_of(&topics);
                self.at_once(at, process, F::Assign, About::Keys(keys), Kind::Ok);
                process
            }
        };
        match event {
            // Each poll is an operation of its own: they are told apart by their number.
            ClientEvent::Polled(polled) => {
                let end = self.entries.len() - 1;
                let same = self.entries[end].process == process && self.entries[end].f == F::Poll;
                let mut last = same.then_some((self.last_read, end));
                self.polled(at, process, &mut last, polled);
                self.last_read = polled.poll;
            }
            // It has everything; the poll that returns nothing says so.
            ClientEvent::ClientClosed => {
                self.tell(at, process, Kind::Invoke, F::Poll, About::Mops(vec![Mop::Poll(Vec::new())]));
                self.complete(at, process, Kind::Ok, F::Poll, vec![Mop::Poll(Vec::new())], None);
            }
            _ => {}
        }
    }

    // --- operations

    fn tell(&mut self, at: u64, process: Process, kind: Kind, f: F, about: About) {
        let (error, rebalanced) = (None, BTreeSet::new());
        self.entries.push(Entry { at, process, kind, f, about, error, rebalanced });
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
        self.tell(at, process, kind, f, About::Mops(mops));
        self.entries.last_mut().expect("just told").error = error;
    }

    /// An operation that takes no time.
    fn at_once(&mut self, at: u64, process: Process, f: F, about: About, kind: Kind) {
        self.tell(at, process, Kind::Invoke, f, about.clone());
        self.tell(at, process, kind, f, about);
    }
}

/// A producer's message.
fn plain(producer: u32, number: u64) -> Value {
    Value { message: MessageId { client: producer, number: number as u32 }, copy: 0 }
}

/// Adds what was polled of a partition to the rest of the poll.
fn add(parts: &mut Vec<(usize, Vec<(i64, MessageId)>)>, (key, records): (usize, Vec<(i64, MessageId)>)) {
    match parts.iter_mut().find(|(known, _)| *known == key) {
        Some((_, known)) => known.extend(records),
        None => parts.push((key, records)),
    }
}
