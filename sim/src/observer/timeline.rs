//! Builds the timeline of a run, and collapses repetitive entries.

use std::cmp::Ordering;
use std::sync::Arc;

use account::{EntryKind, Leadership, Spans, TimelineEntry, Tone};
use broker_core::event::{Event, PartitionState, TopicPartition};
use client::ClientEvent;
use scenario::{ClusterId, Scenario};
use wire::sorted::{SortedMap, SortedSet};
use world::{ProcEvent, ProgramEvent, SimEventKind, SimTime};

use super::Role;
use super::subscriber::{Observed, Subscriber};
use crate::observer::groups::CoordinatorKeys;
use crate::observer::narrator;

/// The timeline of a run, and the state that suppresses repeated entries.
#[derive(Clone)]
pub struct Timeline {
    pub entries: Vec<TimelineEntry>,
    pub(crate) spans: Spans,
    /// The prefix of the names of partitions, for each cluster.
    prefixes: Vec<String>,
    /// The start of the first step. While it is `None`, the cluster is starting and entries are dropped.
    origin: Option<SimTime>,
    /// Groups and transactional ids whose coordinator changes appear in the timeline.
    coordinator_keys: CoordinatorKeys,
    /// The texts of those entries so far. A repetition means that a coordinator has moved.
    coordinated: SortedSet<String>,
    internal: Vec<InternalChanges>,
    /// Warnings of each client since the last step that changed something, so that repeats appear only once.
    warned: SortedSet<(String, String)>,
    /// Number of committed transactions, by transactional id.
    commits: SortedMap<Arc<str>, u32>,
    /// The number of lines that each process of a program has printed.
    printed: SortedMap<String, PrintedLines>,
    /// The `client.id` of each group member, by member id. The ids of the new protocol do not contain it.
    members: SortedMap<Arc<str>, Arc<str>>,
    /// `Some` after the last step.
    closing: Option<Closing>,
}

/// The clients that the end of the run has stopped, and the groups that they have left.
#[derive(Clone, Default)]
struct Closing {
    clients: SortedSet<String>,
    groups: SortedSet<Arc<str>>,
}

#[derive(Clone, Copy, Default)]
struct PrintedLines {
    /// In the current incarnation, on standard output and on standard error.
    by_stream: [u32; 2],
    /// In the timeline, from all incarnations.
    shown: u32,
}

/// The lines of a program that appear in the timeline: for each stream of an incarnation, and for each process.
const MAX_LINES_PER_STREAM: u32 = 20;
const MAX_LINES_PER_PROCESS: u32 = 400;

/// Partitions of an internal topic that changed at the same instant for the same reason. They share one
/// timeline entry.
#[derive(Clone, Debug)]
struct InternalChanges {
    at: SimTime,
    topic: String,
    reason: &'static str,
    partitions: SortedSet<i32>,
    line: usize,
}

/// Maximum number of commits per transactional id that appear in the timeline.
const MAX_COMMIT_ENTRIES: u32 = 200;

/// Maximum length of a timeline text, in characters. A hostile client sends names of many KiB.
const MAX_TEXT_CHARS: usize = 400;

fn truncated(mut text: String) -> String {
    if let Some((end, _)) = text.char_indices().nth(MAX_TEXT_CHARS) {
        text.truncate(end);
        text.push('…');
    }
    text
}

impl Subscriber for Timeline {
    fn on_event(&mut self, event: &Observed<'_>) {
        let (at, name) = (event.sim_event.at, &*event.process.name);
        let entry = match (&event.sim_event.kind, event.process.role) {
            (SimEventKind::Node(node_event), Role::Node(_)) => {
                return self.push_node_event(event, node_event);
            }
            (SimEventKind::Client(client_event), Role::Client(_)) => narrator::client_event(client_event)
                .filter(|(text, _)| self.warned.insert((name.to_owned(), text.clone()))),
            (SimEventKind::Stdout(line), _) => self.printed_line(name, 0, line),
            (SimEventKind::Stderr(line), _) => self.printed_line(name, 1, line),
            (SimEventKind::Program(program_event), _) => describe_program_event(program_event)
                .filter(|(text, _)| self.is_new_about_program(name, text)),
            (SimEventKind::Proc(proc_event), Role::Node(_) | Role::Client(_)) => {
                if let (ProcEvent::Started { .. }, Some(printed)) = (proc_event, self.printed.get_mut(name)) {
                    printed.by_stream = [0; 2];
                }
                if let (Some(origin), Role::Node(_)) = (self.origin, event.process.role)
                    && let Some(runs) = runs_after(proc_event)
                {
                    self.spans.on_node(seconds_since(origin, at), name, runs);
                }
                let tone = self.closing_tone(name, proc_event).or_else(|| process_tone(proc_event));
                tone.map(|tone| (proc_event.to_string(), tone))
            }
            (
                SimEventKind::BitFlipped { text, .. } | SimEventKind::Disk(text) | SimEventKind::Link(text),
                _,
            ) => Some((text.clone(), Tone::Bad)),
            (SimEventKind::Clock(text), _) => Some((text.clone(), Tone::Plain)),
            _ => None,
        };
        if let Some((text, tone)) = entry {
            self.push_of_kind(entry_kind(&event.sim_event.kind), at, name, text, tone);
        }
    }
}

/// Returns the kind of the entry for an event that is not a node's.
fn entry_kind(event: &SimEventKind) -> EntryKind {
    match event {
        SimEventKind::Client(ClientEvent::Warning { .. }) => EntryKind::ClientWarning,
        SimEventKind::Proc(ProcEvent::Exited { code }) if *code != 0 => EntryKind::Other,
        SimEventKind::Proc(ProcEvent::Halted { .. } | ProcEvent::OpenFailed { .. }) => EntryKind::Other,
        SimEventKind::Proc(_) | SimEventKind::Stdout(_) | SimEventKind::Stderr(_) => EntryKind::Routine,
        _ => EntryKind::Other,
    }
}

fn describe_program_event(event: &ProgramEvent) -> Option<(String, Tone)> {
    match event {
        ProgramEvent::Listening { port } => Some((format!("listens on port {port}"), Tone::Plain)),
        ProgramEvent::Refused { address, .. } => Some((format!("could not connect to {address}"), Tone::Bad)),
        ProgramEvent::Report(report) => report.problem().map(|text| (text, Tone::Bad)),
        ProgramEvent::Notice(notice) => Some((notice.to_string(), Tone::Bad)),
        _ => None,
    }
}

fn seconds_since(origin: SimTime, at: SimTime) -> f64 {
    at.since(origin).0 as f64 / 1e9
}

/// Returns whether a process runs after an event, or `None` if the event does not change that.
fn runs_after(event: &ProcEvent) -> Option<bool> {
    use ProcEvent::*;
    match event {
        Started { .. } | Resumed => Some(true),
        Killed | Exited { .. } | Halted { .. } | PowerLost { .. } | OpenFailed { .. } | Paused => Some(false),
        Running | AskedToStop | Wiped | Restored { .. } => None,
    }
}

/// Returns `None` if the event gets no entry.
fn process_tone(event: &ProcEvent) -> Option<Tone> {
    match event {
        ProcEvent::Killed
        | ProcEvent::Halted { .. }
        | ProcEvent::PowerLost { .. }
        | ProcEvent::OpenFailed { .. } => Some(Tone::Bad),
        ProcEvent::Started { .. } => None,
        _ => Some(Tone::Plain),
    }
}

impl Timeline {
    pub(super) fn new(scenario: &Scenario) -> Timeline {
        let programs = scenario.programs().flat_map(|(client, _)| client.processes());
        let mut spans = Spans::default();
        for cluster in scenario.clusters() {
            cluster.nodes.iter().for_each(|node| spans.add_node(cluster.id.0, node.id, &node.name));
        }

        Timeline {
            entries: Vec::new(),
            spans,
            prefixes: scenario.clusters().map(|cluster| cluster.qualify("")).collect(),
            origin: None,
            coordinator_keys: CoordinatorKeys::new(scenario),
            coordinated: SortedSet::new(),
            internal: Vec::new(),
            warned: SortedSet::new(),
            commits: SortedMap::new(),
            members: SortedMap::new(),
            closing: None,
            printed: programs.map(|name| (name, PrintedLines::default())).collect(),
        }
    }

    /// Returns the entry for a line that a program has printed, unless it has printed too many. `stream` is 0 or 1.
    fn printed_line(&mut self, process: &str, stream: usize, line: &str) -> Option<(String, Tone)> {
        let printed = self.printed.get_mut(process)?;
        let count = &mut printed.by_stream[stream];
        if *count > MAX_LINES_PER_STREAM || printed.shown > MAX_LINES_PER_PROCESS {
            return None;
        }
        (*count, printed.shown) = (*count + 1, printed.shown + 1);
        let label = ["stdout", "stderr"][stream];
        let text = if printed.shown > MAX_LINES_PER_PROCESS {
            "its further output is not shown".to_owned()
        } else if *count > MAX_LINES_PER_STREAM {
            format!("its further {label} is not shown")
        } else {
            format!(
                "{label}: {}",
                account::plain::sanitize_line(&scenario::secrets::hide(line).trim_end().replace('\t', "  "))
            )
        };
        Some((text, Tone::Plain))
    }

    /// Returns true if a text about a program is no repetition, and counts it against the program's lines.
    fn is_new_about_program(&mut self, process: &str, text: &str) -> bool {
        let Some(printed) = self.printed.get_mut(process) else { return false };
        let is_new = printed.shown < MAX_LINES_PER_PROCESS
            && self.warned.insert((process.to_owned(), text.to_owned()));
        printed.shown += u32::from(is_new);
        is_new
    }

    pub(super) fn begin(&mut self, origin: SimTime) {
        self.origin = Some(origin);
    }

    /// Marks the end of the last step. From here on, the orderly exit of a client has the tone [`Tone::Closing`].
    pub(crate) fn begin_closing(&mut self) {
        self.closing = Some(Closing::default());
    }

    fn closing_tone(&mut self, process: &str, event: &ProcEvent) -> Option<Tone> {
        let closing = self.closing.as_mut()?;
        if matches!(event, ProcEvent::AskedToStop) {
            closing.clients.insert(process.to_owned());
        }
        let is_orderly = matches!(event, ProcEvent::AskedToStop | ProcEvent::Exited { code: 0 });
        (is_orderly && closing.clients.contains(process)).then_some(Tone::Closing)
    }

    /// Returns the entry of a node's event.
    fn describe(&mut self, event: &Event) -> Option<(String, Tone)> {
        let (mut entry, group) = match event {
            Event::GroupMemberJoined { member, client_id, .. } => {
                self.members.insert(member.clone(), client_id.clone());
                return narrator::node_event(event);
            }
            Event::GroupMemberLeft { group, member, reason } => {
                let Some(name) = self.members.remove(member) else { return narrator::node_event(event) };
                if let Some(closing) = self.closing.as_mut().filter(|it| it.clients.contains(&*name)) {
                    closing.groups.insert(group.clone());
                }
                (narrator::member_left(group, &name, reason), group)
            }
            Event::GroupAssigned { group, members, .. } => {
                // A static member that returns gets a new id without joining.
                self.members.extend(members.iter().map(|it| (it.member.clone(), it.client_id.clone())));
                (narrator::node_event(event)?, group)
            }
            Event::GroupStateChanged { group, .. } => (narrator::node_event(event)?, group),
            _ => return narrator::node_event(event),
        };
        if self.closing.as_ref().is_some_and(|closing| closing.groups.contains(group)) {
            entry.1 = Tone::Closing;
        }
        Some(entry)
    }

    /// Adds an entry and returns its index, or `None` before the first step.
    pub(super) fn push(&mut self, at: SimTime, source: &str, text: String, tone: Tone) -> Option<usize> {
        self.push_of_kind(EntryKind::Other, at, source, text, tone)
    }

    pub(super) fn push_of_kind(
        &mut self,
        kind: EntryKind,
        at: SimTime,
        source: &str,
        text: String,
        tone: Tone,
    ) -> Option<usize> {
        let origin = self.origin?;
        self.entries.push(TimelineEntry {
            at_seconds: (at.0 as f64 - origin.0 as f64) / 1e9,
            actor: truncated(source.to_owned()),
            text: if matches!(tone, Tone::Plain | Tone::Bad) { truncated(text) } else { text },
            tone,
            kind,
        });
        Some(self.entries.len() - 1)
    }

    /// Records a change of a partition from one state to another.
    pub(super) fn add_span(
        &mut self,
        at: SimTime,
        cluster: ClusterId,
        partition: &TopicPartition,
        states: [&PartitionState; 2],
    ) {
        let Some(origin) = self.origin.filter(|_| !wire::topic_name::is_internal(&partition.topic)) else {
            return;
        };
        let name = format!("{}{partition}", self.prefixes[usize::from(cluster.0)]);
        let states = states.map(|it| Leadership {
            leader: it.leader,
            isr: it.isr.clone(),
            replicas: it.replicas.clone(),
        });
        self.spans.on_partition(seconds_since(origin, at), cluster.0, name, states);
    }

    fn push_node_event(&mut self, observed: &Observed<'_>, event: &Event) {
        let (at, name) = (observed.sim_event.at, &*observed.process.name);
        if let Event::CoordinatorLoaded { partition, .. } = event
            && observed.is_checked()
        {
            let topic = partition.topic.to_string();
            let count =
                observed.cluster.partitions.range((topic.clone(), 0)..=(topic, i32::MAX)).len() as i32;
            for text in self.coordinator_keys.describe_for(partition, count) {
                let is_first = self.coordinated.insert(text.clone());
                let kind = if is_first { EntryKind::Routine } else { EntryKind::Other };
                self.push_of_kind(kind, at, name, text, Tone::Plain);
            }
        }
        // Events without a name are too frequent for the timeline.
        if narrator::event_name(event).is_none() {
            return;
        }
        if let Event::PartitionChanged { partition, before: Some(before), after, .. } = event {
            self.add_span(at, observed.process.cluster, partition, [before, after]);
        }
        if let Some((partition, reason)) = narrator::internal_change(event) {
            self.add_internal_change(narrator::entry_kind(event), at, name, partition, reason);
        } else if let Some((text, tone)) = self.describe(event) {
            // A client with a wrong password is refused again after every backoff.
            let repeats = matches!(event, Event::ConnectionRefused { .. })
                && !self.warned.insert((name.to_owned(), text.clone()));
            if !repeats {
                self.add_entry_unless_routine(at, name, event, text, tone);
            }
        }
    }

    /// Adds an entry, but only for the first commits of a transactional id: a copier may commit every second
    /// for a day.
    fn add_entry_unless_routine(
        &mut self,
        at: SimTime,
        source: &str,
        event: &Event,
        mut text: String,
        tone: Tone,
    ) {
        if let Event::TransactionStateChanged { transactional_id, to: "CompleteCommit", .. } = event {
            let commits = self.commits.entry(transactional_id.clone()).or_default();
            *commits += 1;
            match (*commits).cmp(&MAX_COMMIT_ENTRIES) {
                Ordering::Less => {}
                Ordering::Equal => text.push_str("; later commits of it are not told here"),
                Ordering::Greater => return,
            }
        }
        self.push_of_kind(narrator::entry_kind(event), at, source, text, tone);
    }

    /// Adds or updates the single entry for all partitions of an internal topic that change together.
    fn add_internal_change(
        &mut self,
        kind: EntryKind,
        at: SimTime,
        source: &str,
        partition: &TopicPartition,
        reason: &'static str,
    ) {
        if self.origin.is_none() {
            return;
        }
        let (topic, index) = (&*partition.topic, partition.partition);
        let text = |count: usize| {
            let partitions = if count == 1 { "partition" } else { "partitions" };
            format!("{topic}: {count} {partitions} changed ({reason})")
        };
        self.internal.retain(|existing| existing.at == at);
        let existing =
            self.internal.iter_mut().find(|existing| existing.topic == topic && existing.reason == reason);
        if let Some(existing) = existing {
            existing.partitions.insert(index);
            self.entries[existing.line].text = text(existing.partitions.len());
            return;
        }
        let line = self.entries.len();
        self.internal.push(InternalChanges {
            at,
            topic: topic.to_owned(),
            reason,
            partitions: [index].into_iter().collect(),
            line,
        });
        self.push_of_kind(kind, at, source, text(1), Tone::Plain);
    }

    pub(super) fn forget_warnings(&mut self) {
        self.warned.clear();
    }
}
