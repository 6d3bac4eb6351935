//! Builds a film from the events of a run in progress.

use std::sync::Arc;

use account::{Tone, VerbKind};
use broker_core::event::{BatchMark, Event};
use checkers::history::Message as Known;
use checkers::{Checker, Subject, Violation};
use client::{ClientEvent, Polled, TopicPartition};
use scenario::{ClusterId, Scenario};
use wire::ApiKey;
use wire::sorted::{SortedMap, SortedSet};
use world::{ProcId, SimEvent, SimEventKind, World};

use super::fact::{self, Fact};
use super::format::{Focus, Kind, Micros};
use super::messages::Messages;
use super::{Fate, Film};
use crate::outage::Outages;
use crate::run::RunHistory;

/// An event with the identity of its process.
#[derive(Clone, Copy, Debug)]
pub struct ProcessEvent<'a> {
    pub sim_event: &'a SimEvent,
    pub proc: u32,
    /// The node id, if the process is a node.
    pub node: Option<i32>,
    /// The producer index, if the process is a producer.
    pub producer: Option<u32>,
    /// True for the final reader, which belongs to the checkers.
    pub reader: bool,
}

/// A film under construction.
#[derive(Clone, Debug, Default)]
pub struct FilmBuilder {
    /// True if the contents of frames are kept.
    pub keeps_bytes: bool,
    /// True for an interactive session, whose clones are filmed too, and whose film has only the latest frames.
    pub is_session: bool,
    /// The number of frames after which the runner gives this film up.
    pub max_frames: Option<u64>,
    pub(super) film: Film,
    pub(super) messages: Messages,
    /// The number of batches that were acknowledged or have failed.
    pub(super) completed_batches: usize,
    /// The number of commits that have moved an offset. An idle consumer repeats its last commit.
    pub(super) changed_commits: usize,
    /// The cluster of the current event.
    pub(super) selected: ClusterId,
    pub(super) partition_indexes: SortedMap<(ClusterId, TopicPartition), u32>,
    /// The process of each node.
    pub(super) nodes: SortedMap<(ClusterId, i32), u32>,
    /// The process of each producer index.
    producers: SortedMap<u32, u32>,
    /// The partitions that each consumer process owns.
    owned: SortedMap<u32, SortedSet<u32>>,
    /// The process, frame and name of the current event.
    current_event: (Option<u32>, Option<u32>, &'static str),
    /// The process that last created messages, and the number of its first message whose original is not
    /// known yet.
    next_copy: (u32, u64),
    /// The fact to which the next line of the timeline belongs.
    open_fact: Option<usize>,
    /// The verb of the next step in the timeline.
    verb: Option<VerbKind>,
}

impl FilmBuilder {
    /// Sets the clusters and the programs of the run.
    pub fn set_scenario(&mut self, scenario: &Scenario) {
        self.selected = scenario.cluster.id;
        self.film.output.processes = scenario.programs().flat_map(|(client, _)| client.processes()).collect();
        self.film.clusters =
            scenario.clusters().map(|cluster| cluster.name.clone()).filter(|name| !name.is_empty()).collect();
    }

    pub fn set_focus(&mut self, focus: Focus) {
        self.film.focus = Some(focus);
    }

    /// Sets the cluster of the events that follow.
    pub fn select(&mut self, cluster: ClusterId) {
        self.selected = cluster;
    }

    /// Records the relevant parts of an event.
    pub fn on_event(&mut self, input: ProcessEvent<'_>) {
        let ProcessEvent { sim_event, proc, node, producer, reader } = input;
        let at = sim_event.at;
        self.open_fact = None;
        self.current_event = (Some(proc), sim_event.frame, "");
        if let Some(producer) = producer {
            self.producers.insert(producer, proc);
        }
        if let Some(node) = node {
            self.nodes.insert((self.selected, node), proc);
        }
        if !reader {
            self.record_details(sim_event, proc, self.selected);
        }
        let kind = match &sim_event.kind {
            SimEventKind::Node(event) => {
                self.current_event.2 = event.into();
                self.film.progress.on_node_event(event);
                if self.record_log_event(at.0 as i64, i64::from(proc), event) {
                    return;
                }
                let mut kind =
                    Kind::from_node_event(event, |it| self.partition_index(it).map(|it| it as usize));
                self.track_members(at, event);
                if let Some(Kind::Left { client, member, .. }) = &mut kind {
                    *client = self.film.members.get(&**member).map(|(name, _)| name.to_string());
                }
                kind
            }
            SimEventKind::Client(event) => {
                self.current_event.2 = event.into();
                self.on_client_event(at.0, proc, event, reader)
            }
            SimEventKind::Proc(event) if !reader => Some(fact::process(event)),
            SimEventKind::Disk(_) | SimEventKind::BitFlipped { .. } => Some(Kind::Disk),
            SimEventKind::Clock(_) => Some(Kind::Clock),
            SimEventKind::Intercept(_) => {
                self.current_event.2 = "Intercepted";
                None
            }
            _ => None,
        };
        if let Some(kind) = kind {
            self.open_fact = Some(self.film.facts.len());
            self.film.facts.push(Fact {
                frame: sim_event.frame,
                cluster: Some(self.selected),
                ..Fact::new(at, Some(proc), kind)
            });
        }
    }

    fn track_members(&mut self, at: world::SimTime, event: &Event) {
        let mut add = |member: &Arc<str>, client: &Arc<str>| {
            self.film.members.entry(member.clone()).or_insert((client.clone(), at));
        };
        match event {
            Event::GroupMemberJoined { member, client_id, .. } => add(member, client_id),
            // A static member that returns gets a new id without joining.
            Event::GroupAssigned { members, .. } => {
                members.iter().for_each(|it| add(&it.member, &it.client_id))
            }
            _ => {}
        }
    }

    /// Returns the index of a partition, and adds it if it is new. Partitions of internal topics have none.
    pub(super) fn partition_index(&mut self, partition: &TopicPartition) -> Option<u32> {
        let key = (self.selected, partition.clone());
        if let Some(partition_index) = self.partition_indexes.get(&key) {
            return Some(*partition_index);
        }
        if partition.topic.starts_with("__") {
            return None;
        }
        let partition_index = self.film.partitions.len() as u32;
        self.film.partitions.push(partition.clone());
        self.film.partition_clusters.push(self.selected);
        self.partition_indexes.insert(key, partition_index);
        Some(partition_index)
    }

    /// Returns the index of a partition without adding it: a client may name one that does not exist.
    pub(super) fn known_partition(&self, partition: TopicPartition) -> Option<u32> {
        self.partition_indexes.get(&(self.selected, partition)).copied()
    }

    pub(super) fn group(&mut self, group: &Arc<str>) -> i64 {
        let film = &mut self.film;
        let known =
            film.groups.iter().zip(&film.group_clusters).position(|known| known == (group, &self.selected));
        known.unwrap_or_else(|| {
            film.groups.push(group.clone());
            film.group_clusters.push(self.selected);
            film.groups.len() - 1
        }) as i64
    }

    /// Records the high-volume events of logs in the tables. Returns true if the event needs no fact.
    fn record_log_event(&mut self, at: i64, proc: i64, event: &Event) -> bool {
        let Some(partition) = event.replica() else {
            let Event::OffsetsCommitted { group, offsets } = event else { return false };
            let group = self.group(group);
            for (partition, offset) in offsets {
                if let Some(index) = self.partition_index(partition) {
                    self.record_commit(at, group, index, *offset);
                }
            }
            return true;
        };
        let Some(index) = self.partition_index(partition).map(i64::from) else { return false };
        self.film.progress.on_log_event([at, proc, index], event);
        match event {
            Event::RecordsAppended { batches, .. } => {
                let runs = batches.chunk_by(|a: &BatchMark, b| a.epoch == b.epoch);
                for (first, last) in runs.filter_map(|run| Some((run.first()?, run.last()?))) {
                    let (from, to) = (first.base_offset, last.last_offset);
                    self.film.appends.push([at, proc, index, from, to, first.epoch.into()]);
                }
            }
            Event::HighWatermarkAdvanced { to, .. } => self.film.watermarks.push([at, proc, index, *to]),
            Event::LogOpened { log_start_offset, log_end_offset, .. } => {
                self.film.ends.push([at, proc, index, *log_end_offset]);
                self.film.starts.push([at, proc, index, *log_start_offset]);
            }
            Event::LogStartOffsetAdvanced { to, .. } => self.film.starts.push([at, proc, index, *to]),
            Event::TransactionMarkerAppended { offset, commit, .. } => {
                self.film.markers.push([at, proc, index, *offset, i64::from(*commit)]);
            }
            Event::LogTruncated { to, .. } => {
                self.film.ends.push([at, proc, index, *to]);
                return false;
            }
            _ => return false,
        }
        true
    }

    fn on_client_event(&mut self, now: u64, proc: u32, event: &ClientEvent, reader: bool) -> Option<Kind> {
        match event {
            ClientEvent::Polled(polled) => self.polled(now, proc, polled, reader),
            ClientEvent::PartitionsAssigned { owned, .. } => {
                let owned = owned.iter().filter_map(|p| self.partition_index(p)).collect();
                self.owned.insert(proc, owned);
                return Some(self.owns(proc, false));
            }
            ClientEvent::PartitionsRevoked { partitions, .. }
            | ClientEvent::PartitionsLost { partitions, .. } => {
                for partition in partitions {
                    let index = self.partition_index(partition);
                    self.owned.entry(proc).or_default().retain(|owned| Some(*owned) != index);
                }
                return Some(self.owns(proc, matches!(event, ClientEvent::PartitionsLost { .. })));
            }
            ClientEvent::PositionReset { partition, from: Some(from), to, .. } => {
                return Some(Kind::Position {
                    partition: self.partition_index(partition)? as usize,
                    from: *from,
                    to: *to,
                });
            }
            other => {
                if let ClientEvent::MessagesMade { first, .. } = other {
                    self.next_copy = (proc, *first);
                }
                self.on_producer_event(now, proc, other);
            }
        }
        None
    }

    fn owns(&self, proc: u32, lost: bool) -> Kind {
        Kind::Owns {
            partitions: self.owned.get(&proc).into_iter().flatten().map(|it| *it as usize).collect(),
            lost,
        }
    }

    /// Records a poll, with one row for each run of consecutive offsets. The records may also reveal the
    /// offsets of messages.
    fn polled(&mut self, now: u64, proc: u32, polled: &Polled, reader: bool) {
        let Some(index) = self.partition_index(&polled.partition) else { return };
        if !reader {
            let mut position = 0;
            for run in polled.records.chunk_by(|a, b| a.offset + 1 == b.offset) {
                let (first, last) = (run[0].offset, run[run.len() - 1].offset);
                self.film.reads.push([now as i64, proc.into(), index.into(), first, last]);
                let row = [now as i64, proc.into(), index.into(), first];
                self.film.progress.on_read(row, position, polled, self.film.origin);
                position += run.len();
            }
        }
        self.copied(proc, polled);
        for record in &polled.records {
            let Some(producer) = self.producers.get(&record.message.client) else { continue };
            let messages = self.messages.0.get_mut(producer);
            let message = messages.and_then(|all| all.get_mut(record.message.number as usize));
            if let Some(message) = message.filter(|m| m.offset.is_none() && m.partition == Some(index)) {
                message.offset = Some(record.offset);
            }
        }
    }

    /// Links copies to their originals. A transactional client reports the records that it has read right
    /// after it has sent their copies.
    fn copied(&mut self, proc: u32, polled: &Polled) {
        let (copier, next) = &mut self.next_copy;
        if *copier == proc && self.messages.0.contains_key(&proc) {
            for record in &polled.records {
                self.film.copies.insert((proc, *next), record.message);
                *next += 1;
            }
        }
    }

    /// Sets the verb for the next step in the timeline.
    pub fn step(&mut self, verb: VerbKind) {
        self.verb = Some(verb);
    }

    /// Records the timeline line with the index `line`.
    pub fn line(&mut self, at: world::SimTime, tone: Tone, line: usize) {
        let (proc, frame, event) = self.current_event;
        let kind = match tone {
            Tone::Step => Kind::Step { verb: self.verb.take().unwrap_or(VerbKind::Expect).word().to_owned() },
            Tone::Note => Kind::Note,
            Tone::Section => Kind::Section,
            Tone::Output => Kind::Output,
            _ => match self.open_fact.take() {
                Some(open) => {
                    self.film.facts[open].line = Some(line);
                    return;
                }
                None => Kind::Line { event: (!event.is_empty()).then(|| event.to_owned()) },
            },
        };
        let known = matches!(kind, Kind::Line { .. }).then_some((proc, frame));
        let (proc, frame) = known.unwrap_or_default();
        self.film.facts.push(Fact {
            frame,
            line: Some(line),
            cluster: proc.map(|_| self.selected),
            ..Fact::new(at, proc, kind)
        });
    }

    /// Records that the timeline entry with index `line` reports a violation.
    pub fn violation(&mut self, at: world::SimTime, line: usize) {
        self.film.facts.push(Fact {
            line: Some(line),
            cluster: Some(self.selected),
            ..Fact::new(at, None, Kind::Violation { violation: 0 })
        });
    }

    /// Makes plain lines of the violations whose findings were taken back. `withdrawn` has one item for each, in order.
    pub fn withdraw_violations(&mut self, withdrawn: impl Iterator<Item = bool>) {
        let facts = self.film.facts.iter_mut().filter(|fact| matches!(fact.kind, Kind::Violation { .. }));
        for (fact, _) in facts.zip(withdrawn).filter(|(_, is_withdrawn)| *is_withdrawn) {
            fact.kind = Kind::Line { event: None };
        }
    }

    /// Attributes the next timeline line to an event that has no fact of its own.
    pub(super) fn set_current_event(&mut self, proc: u32, name: &'static str) {
        (self.open_fact, self.current_event) = (None, (Some(proc), None, name));
    }

    /// Clears the current event, so that later timeline lines are not attributed to it.
    pub fn clear_current_event(&mut self) {
        (self.open_fact, self.current_event) = (None, (None, None, ""));
    }

    /// Marks the start of step 0. Of the earlier facts, only those that describe the current state are kept.
    pub fn set_origin(&mut self, origin: world::SimTime) {
        self.film.origin = origin;
        let mut known = SortedSet::new();
        let facts = std::mem::take(&mut self.film.facts);
        let last = facts
            .into_iter()
            .rev()
            .filter(|fact| fact.state_key().is_some_and(|key| known.insert((fact.cluster, key))));
        self.film.facts = last.map(|fact| Fact { at: origin, frame: None, ..fact }).collect();
        self.film.facts.reverse();
    }

    /// Completes the film at the end of the run. `lost` are the messages that the final read did not find.
    pub fn finish<'a>(
        mut self,
        world: &mut World,
        lost: impl Iterator<Item = Known>,
        outages: &Outages,
        findings: impl Iterator<Item = (ClusterId, &'a Violation)>,
    ) -> Film {
        self.record_queued_messages(world);
        for known in lost {
            let producer = self.producers.get(&known.client);
            let messages = producer.and_then(|producer| self.messages.0.get_mut(producer));
            if let Some(message) = messages.and_then(|all| all.get_mut(known.number as usize)) {
                message.fate = Fate::Lost;
            }
        }
        let film = &mut self.film;
        let capture = world.take_capture();
        for fact in &mut film.facts {
            fact.frame = fact.frame.and_then(|index| capture.kept_index(index));
        }
        (film.frames, film.contents) = capture.into_frames();
        let host = |proc| (world.host_name(proc).clone(), world.address(proc).to_owned());
        film.hosts = world.procs().map(|proc| host(world.host_of(proc))).collect();
        film.processes = world.procs().map(|proc| world.name(proc).clone()).collect();
        self.complete(world.now(), &outages.history, outages, findings)
    }

    /// Derives the facts that need the whole recording.
    pub(super) fn complete<'a>(
        self,
        end: world::SimTime,
        history: &RunHistory,
        outages: &Outages,
        findings: impl Iterator<Item = (ClusterId, &'a Violation)>,
    ) -> Film {
        let index = |(cluster, subject): (ClusterId, &Subject)| match subject {
            Subject::Partition(topic, partition) => self
                .partition_indexes
                .get(&(cluster, TopicPartition::new(topic.as_str(), *partition)))
                .copied(),
            _ => None,
        };
        let findings: Vec<_> = findings.collect();
        let traces = findings
            .iter()
            .enumerate()
            .filter_map(|(index, (cluster, it))| self.trace(index, *cluster, it))
            .collect();
        let findings: Vec<_> =
            findings.into_iter().map(|(cluster, it)| (index((cluster, &it.subject)), it)).collect();
        let mut film = self.film;
        film.end = end;
        film.traces = traces;
        film.appended = findings
            .iter()
            .enumerate()
            .filter_map(|(index, (partition, it))| Some((index, film.append_time((*partition)?, it)?)))
            .collect();
        film.messages = self.messages.0;
        film.add_stalls(&outages.reports(world::SimTime::ZERO, end));
        film.number_violations();
        film.date_silences(history);
        film.link_to_steps();
        film.find_intercepts(history);
        film.find_losses(history);
        film.qualify_names();
        film
    }
}

impl Film {
    /// Returns when the leader wrote a repeated or misplaced record, which a checker may see only in the final read.
    fn append_time(&self, partition: u32, finding: &Violation) -> Option<Micros> {
        let offset = finding
            .offset
            .filter(|_| matches!(finding.checker, Checker::Duplicate | Checker::NonmonotonicSend))?;
        let mut appends = self.appends.iter().filter(|[_, _, of, first, last, _]| {
            *of == i64::from(partition) && (*first..=*last).contains(&offset)
        });
        let [.., epoch] = appends.clone().next_back()?;
        let [at, ..] = appends.find(|[.., of]| of == epoch)?;
        Some(self.micros(world::SimTime(*at as u64)))
    }

    /// Finds the last heartbeat of each session that has expired. Without its frame, that is the latest possible time.
    fn date_silences(&mut self, history: &RunHistory) {
        for Fact { at, proc, cluster, kind, .. } in &mut self.facts {
            let (Kind::Fenced { broker, silent_since: Some(since), .. }, Some(controller)) = (kind, *proc)
            else {
                continue;
            };
            let Some(broker) = cluster.and_then(|cluster| history.node(cluster, *broker)) else { continue };
            let latest = at.0.saturating_sub(history.process(ProcId(controller)).session_timeout.0);
            let sent = self.frames[..self.frames.partition_point(|it| it.sent.0 <= latest)].iter().rev();
            let heartbeats = sent.filter(|it| {
                it.api == ApiKey::BrokerHeartbeat as i16 && !it.is_response && ProcId(it.from) == broker
            });
            let last = heartbeats.filter_map(|it| it.taken).find(|taken| taken.0 <= latest);
            *since = (last.map_or(latest, |taken| taken.0) as i64 - self.origin.0 as i64) / 1_000;
        }
    }

    /// Numbers the violation facts. Findings and their timeline lines are in the same order.
    fn number_violations(&mut self) {
        let mut next = 0..;
        for fact in &mut self.facts {
            if let Kind::Violation { violation: number } = &mut fact.kind {
                *number = next.next().unwrap_or_default();
            }
        }
    }
}
