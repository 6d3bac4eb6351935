//! Builds the film of a real cluster from a recording, without a world.

use std::collections::BTreeMap;
use std::sync::Arc;

use account::{Tone, VerbKind};
use checkers::Violation;
use client::{ClientEvent, SubmittedMessage};
use scenario::{BROKER_PORT, ClusterId};
use wire::sans_io::ConnId;
use wire::sans_io::Nanos;
use wire::{Reader, Rope};
use world::{CapturedFrame, ProcId, ProgramEvent, SimEvent, SimEventKind, SimTime};

use super::{Fate, Film, FilmBuilder, Message, ProcessEvent};
use crate::messages::{MessageHistory, batch_acked};
use crate::operations::{Operations, Outcome, SendOperation};
use crate::outage::Outages;
use crate::run::RunHistory;

/// A film under construction. Its calls must be in the order of their times.
#[derive(Debug)]
pub struct LiveFilm {
    builder: FilmBuilder,
    processes: BTreeMap<Arc<str>, u32>,
    /// The frame of each request that waits for its response, by connection and correlation id.
    requests: BTreeMap<(ConnId, i32), usize>,
}

impl LiveFilm {
    /// `nodes` has the name and the id of each node.
    pub fn new<'a>(nodes: impl IntoIterator<Item = (&'a str, i32)>) -> LiveFilm {
        let mut film = LiveFilm {
            builder: FilmBuilder::default(),
            processes: BTreeMap::new(),
            requests: BTreeMap::new(),
        };
        for (name, id) in nodes {
            let proc = film.process(name);
            film.builder.nodes.insert((ClusterId::FIRST, id), proc);
        }
        film
    }

    fn process(&mut self, name: &str) -> u32 {
        if let Some(proc) = self.processes.get(name) {
            return *proc;
        }
        let proc = self.processes.len() as u32;
        self.processes.insert(name.into(), proc);
        self.builder.film.processes.push(name.into());
        self.builder.film.hosts.push((name.into(), "127.0.0.1".to_owned()));
        proc
    }

    /// Records an event of a node or of a client. A following `line` describes it.
    pub fn on_event(&mut self, at: SimTime, process: &str, kind: SimEventKind) {
        let (proc, sim_event) = (self.process(process), &SimEvent { at, proc: None, frame: None, kind });
        self.builder.on_event(ProcessEvent { sim_event, proc, node: None, producer: None, reader: false });
    }

    /// Records the entry of the timeline with this index.
    pub fn line(&mut self, at: SimTime, tone: Tone, index: usize) {
        self.builder.line(at, tone, index);
        self.builder.clear_current_event();
    }

    pub fn step(&mut self, at: SimTime, verb: VerbKind, index: usize) {
        self.builder.step(verb);
        self.line(at, Tone::Step, index);
    }

    /// Records the entry of the timeline for a request on which an intercept has acted.
    pub fn hit(&mut self, at: SimTime, client: &str, index: usize) {
        let proc = self.process(client);
        self.builder.set_current_event(proc, "Intercepted");
        self.line(at, Tone::Bad, index);
    }

    /// Records the entry of the timeline for the next finding.
    pub fn violation(&mut self, at: SimTime, index: usize) {
        self.builder.violation(at, index);
    }

    pub fn on_traffic(&mut self, at: SimTime, client: &str, event: &ProgramEvent) {
        let (client, frames) = (self.process(client), self.builder.film.frames.len());
        let size = |frame: &Rope| u32::try_from(frame.len() + 4).unwrap_or(u32::MAX);
        let captured = match event {
            ProgramEvent::Request { conn, broker, frame } => {
                let mut reader = Reader::new(frame);
                let (Ok(api), Ok(_), Ok(id)) = (reader.i16(), reader.i16(), reader.i32()) else { return };
                let Some(&to) = self.builder.nodes.get(&(ClusterId::FIRST, *broker)) else { return };
                self.requests.insert((*conn, id), frames);
                CapturedFrame {
                    sent: at,
                    taken: Some(at),
                    from: client,
                    to,
                    api,
                    is_response: false,
                    bytes: size(frame),
                    cause: None,
                    connection: conn.0,
                    port: BROKER_PORT,
                }
            }
            ProgramEvent::Response { conn, frame } => {
                let id = Reader::new(frame).i32().ok();
                let Some(index) = id.and_then(|id| self.requests.remove(&(*conn, id))) else { return };
                let request = &self.builder.film.frames[index];
                let (from, to, bytes, cause) = (request.to, request.from, size(frame), Some(index as u32));
                CapturedFrame {
                    sent: at,
                    taken: Some(at),
                    from,
                    to,
                    is_response: true,
                    bytes,
                    cause,
                    ..*request
                }
            }
            _ => return,
        };
        self.builder.film.frames.push(captured);
    }

    /// Completes the film. The first processes of `history` must be the nodes, in the same order.
    pub fn finish<'a>(
        mut self,
        end: SimTime,
        operations: &Operations,
        history: &RunHistory,
        findings: impl Iterator<Item = &'a Violation>,
    ) -> Film {
        let mut outages = Outages::default();
        for send in &operations.sends {
            let fate = match (send.outcome, send.transaction) {
                _ if send.is_lost => Fate::Lost,
                (Outcome::Acknowledged, None) => Fate::Acknowledged,
                (Outcome::Acknowledged, Some(_)) => Fate::Committed,
                (Outcome::Failed, None) => Fate::Failed,
                (Outcome::Failed, Some(_)) => Fate::Aborted,
                (Outcome::Indefinite, _) if send.completed.is_none() => Fate::Open,
                (Outcome::Indefinite, _) => Fate::Indefinite,
            };
            let (proc, partition) =
                (self.process(&send.process), self.builder.partition_index(&send.partition));
            let (offset, completed) =
                (send.offset.or(send.found_at.first().copied()), send.completed.map(|at| at.0));
            let message = Message { created: send.sent.0, completed, partition, offset, fate };
            self.builder.messages.0.entry(proc).or_default().push(message);

            if let Some(at) = send.completed.filter(|_| matches!(send.outcome, Outcome::Acknowledged)) {
                add_acked(&mut outages, ProcId(proc), send, at);
            }
        }
        let mut polls: Vec<_> = operations.polls.iter().collect();
        polls.sort_by_key(|poll| poll.received);
        for poll in polls {
            let (at, proc) = (poll.received.0 as i64, self.process(&poll.process).into());
            let Some(partition) = self.builder.partition_index(&poll.partition) else { continue };
            for run in poll.records.chunk_by(|one, next| one.0 + 1 == next.0) {
                self.builder.film.reads.push([at, proc, partition.into(), run[0].0, run[run.len() - 1].0]);
            }
        }
        self.builder.complete(end, history, &outages, findings.map(|it| (ClusterId::FIRST, it)))
    }
}

/// Reports a message that was acknowledged at a time, as a simulated producer would.
fn add_acked(outages: &mut Outages, proc: ProcId, send: &SendOperation, at: SimTime) {
    outages.watch_messages(proc, &send.process);
    let first = outages.messages(proc).map_or(0, MessageHistory::next_number);
    let topic = send.partition.topic.clone();
    let due = send.sent.mono();

    let made = ClientEvent::MessagesMade { topic, first, count: 1, due, linger: Nanos::ZERO };
    let acked =
        batch_acked(send.partition.clone(), due, Arc::new([SubmittedMessage { number: first, at: due }]));
    outages.on_producer_event(send.sent, proc, &made, |_, _| {});
    outages.on_producer_event(at, proc, &acked, |_, _| {});
}
