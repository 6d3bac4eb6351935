//! What is known of a run: folded from everything that happened, event by event.
//!
//! It feeds the checkers, the clients' history and statistics, the timeline, and the picture of the cluster as it is
//! committed in the metadata log. It never changes the world.

mod clients;
mod cluster;
mod roles;
mod timeline;

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_core::event::{Event, PartitionState};
use client::workload::Names;
use reports::{TimelineEntry, Tone};
use wire::sorted::{SortedMap, SortedSet};

use super::damage::DamageEvents;
use super::export::Export;
use super::group_history::GroupHistory;
use super::groups::{Coordinated, Processing};
use super::logs::Content;
use super::narrator;
use super::stats::ClientStats;
use super::witness::Witness;
use crate::checkers::history::{FinalRead, PartitionIndex};
use crate::checkers::judge::{Judge, Nodes, Who};
use crate::checkers::transactions::Hanging;
use crate::coverage::Coverage;
use crate::explain::record::Recording;
use crate::film::{Camera, Film, Heard};
use crate::scenario::Scenario;
use crate::world::{Happened, ProcEvent, ProcId, SimTime, What, World};
use timeline::InternalChanges;

/// A process, and who it is in the scenario.
#[derive(Clone, Debug)]
struct Known {
    name: Arc<str>,
    role: Role,
}

#[derive(Clone, Copy, Debug)]
enum Role {
    Node(i32),
    Client(ClientRole),
    /// The reader at the end.
    Reader,
    Other,
}

/// A client's process.
#[derive(Clone, Copy, Debug)]
struct ClientRole {
    /// As checkers know it, with its own place among the clients that are known.
    who: Who,
    /// The place of the client of which it is an instance; its own if it is the only one.
    of: usize,
}

/// What is known of a client of the scenario, or of one of its processes.
#[derive(Clone, Debug)]
struct ClientView {
    name: String,
    stats: ClientStats,
    /// How many messages it has made, and in how many transactions.
    made: u64,
    transactions: u64,
    /// What its group gave it.
    owned: SortedSet<PartitionIndex>,
}

/// What a process wrote.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Console {
    /// To standard output.
    pub stdout: String,
    /// To standard error.
    pub stderr: String,
}

/// What is known of a run.
#[derive(Clone)]
pub struct Observer {
    /// By the process's number.
    roles: Vec<Option<Known>>,
    producers: Vec<String>,
    /// Committed states by topic and partition.
    pub partitions: SortedMap<(String, i32), PartitionState>,
    /// How often one of them changed.
    pub partition_changes: u64,
    /// Grows with every change of `partitions` in a simulated run: also with deletions, and with a new controller.
    pub(super) partitions_version: u64,
    /// Those that had no leader when setting `min.insync.replicas` cleared their ELR and their last known leader. Kafka
    /// elects nobody there without an unclean election (`scenarios/anomalies/A56.json`).
    pub stranded: SortedSet<(String, i32)>,
    /// The groups of which a coordinator told last that they prepare a rebalance.
    pub rebalancing: SortedSet<String>,
    /// The events after which a partition or a transaction may not recover by itself.
    pub(super) damage: DamageEvents,
    /// Recorded only if a script sets it.
    pub group_history: Option<Box<GroupHistory>>,
    /// The clients and their processes, by name.
    clients: Vec<ClientView>,
    /// What each process wrote.
    pub consoles: SortedMap<ProcId, Console>,
    /// Events of nodes since the last step that changed something: name and partition.
    pub node_events: SortedMap<String, BTreeSet<(&'static str, Option<String>)>>,
    /// The nodes' processes, by id.
    pub(super) nodes: SortedMap<i32, ProcId>,
    /// The checkers, what was promised, and what was found.
    pub judge: Judge,
    /// Processes that set or delete offsets when they run: of a group, or of any.
    resets: SortedMap<ProcId, Option<String>>,
    /// The groups and transactional ids of the scenario: whose coordinators are told.
    coordinated: Coordinated,
    /// What consumers do with what they read.
    pub processing: Processing,
    /// Commands that take voters out of the quorum.
    voters_leave: Vec<ProcId>,
    /// What was reached.
    pub coverage: Coverage,
    /// What a class is told.
    pub timeline: Vec<TimelineEntry>,
    internal: Vec<InternalChanges>,
    /// Where 0.0 s is.
    pub origin: SimTime,
    told: bool,
    /// The warnings of each client since the last step that changed something: one that comes again and again is told
    /// once.
    warned: SortedSet<(String, String)>,
    /// How many transactions each transactional id has committed.
    commits: SortedMap<Arc<str>, u32>,
    /// What is being heard; its memory is used again.
    happened: Vec<Happened>,
    /// The clients' history for other checkers, if it is asked for.
    export: Option<Box<Export>>,
    /// Records the run, if a film is asked for.
    pub(crate) camera: Camera,
    /// What is kept for explanations, in a run that repeats one which found something.
    recordings: Vec<Recording>,
    /// Sees what somebody wants to know who plays by hand.
    pub witness: Option<Box<Witness>>,
}

fn heard(happened: &Happened, proc: ProcId, role: Role) -> Heard<'_> {
    let node = if let Role::Node(id) = role { Some(id) } else { None };
    let producer = if let Role::Client(role) = role { role.who.producer } else { None };
    Heard { happened, proc: proc.0, node, producer, reader: matches!(role, Role::Reader) }
}

impl Observer {
    /// Of a scenario that has not begun.
    pub fn new(scenario: &Scenario) -> Observer {
        let mut names = SortedSet::new();
        for client in &scenario.clients {
            names.insert(client.name.clone());
            names.extend(client.processes());
        }
        let (made, transactions) = (0, 0);
        let clients = names.into_iter().map(|name| ClientView {
            name,
            stats: ClientStats::default(),
            made,
            transactions,
            owned: SortedSet::new(),
        });
        Observer {
            roles: Vec::new(),
            producers: super::build::producer_names(scenario),
            partitions: SortedMap::new(),
            stranded: SortedSet::new(),
            rebalancing: SortedSet::new(),
            damage: DamageEvents::default(),
            group_history: None,
            partition_changes: 0,
            partitions_version: 0,
            clients: clients.collect(),
            consoles: SortedMap::new(),
            node_events: SortedMap::new(),
            nodes: SortedMap::new(),
            judge: Judge::new(scenario),
            resets: SortedMap::new(),
            coordinated: Coordinated::of(scenario),
            processing: Processing::default(),
            voters_leave: Vec::new(),
            coverage: Coverage::default(),
            timeline: Vec::new(),
            internal: Vec::new(),
            origin: SimTime::ZERO,
            told: false,
            warned: SortedSet::new(),
            commits: SortedMap::new(),
            happened: Vec::new(),
            export: None,
            camera: Camera::default(),
            recordings: Vec::new(),
            witness: None,
        }
    }

    /// What concerns findings is kept from now on.
    pub fn keep_recordings(&mut self, recordings: Vec<Recording>) {
        self.recordings = recordings;
    }

    /// What was kept.
    pub fn take_recordings(&mut self) -> Vec<Recording> {
        std::mem::take(&mut self.recordings)
    }

    /// The film of the run, if one was made.
    pub fn develop(&mut self, world: &mut World) -> Option<Film> {
        let reel = self.camera.take()?;
        let subjects = self.judge.findings.iter().map(|finding| &finding.breach.subject);
        Some(reel.develop(world, self.judge.lost_messages().into_iter(), subjects))
    }

    /// From now on the clients' history is kept, to be written as a file.
    pub fn keep_history(&mut self, export: Export) {
        self.export = Some(Box::new(export));
    }

    /// The clients' history as EDN, if it was kept.
    pub fn take_history(&mut self) -> Option<String> {
        self.export.take().map(|export| export.into_edn(self.origin.0))
    }

    fn client_place(&self, name: &str) -> Option<usize> {
        self.clients.binary_search_by(|c| c.name.as_str().cmp(name)).ok()
    }

    /// The counts of a client, or of one of its processes.
    pub fn stats(&self, name: &str) -> Option<&ClientStats> {
        self.client_place(name).map(|at| &self.clients[at].stats)
    }

    /// How many messages a producer's process has made.
    pub fn made(&self, process: &str) -> u64 {
        self.client_place(process).map_or(0, |at| self.clients[at].made)
    }

    /// How many transactions a process has begun.
    pub fn transactions(&self, process: &str) -> u64 {
        self.client_place(process).map_or(0, |at| self.clients[at].transactions)
    }

    /// Whether a group gave a partition to a consumer's process.
    pub fn owns(&self, process: &str, topic: &str, partition: i32) -> bool {
        let known = self.client_place(process).zip(self.judge.find(topic, partition));
        known.is_some_and(|(at, place)| self.clients[at].owned.contains(&place))
    }

    /// Virtual time of the scenario, in seconds.
    pub fn seconds(&self, at: SimTime) -> f64 {
        (at.0 as f64 - self.origin.0 as f64) / 1e9
    }

    /// From now on the timeline is kept.
    pub fn begin(&mut self, origin: SimTime) {
        self.origin = origin;
        self.judge.begin(origin);
        self.told = true;
        if let Some(reel) = self.camera.reel() {
            reel.begin(origin);
        }
    }

    /// Takes what happened, up to now. Whether anything did.
    pub fn observe(&mut self, world: &mut World) -> bool {
        let any = self.hear_all(world);
        self.pass_to(world.now());
        any
    }

    /// What is processed by now counts.
    #[inline]
    pub fn pass_to(&mut self, now: SimTime) {
        if self.processing.due().is_some_and(|due| due <= now.0) {
            self.count_processed(now);
        }
    }

    #[inline(never)]
    fn count_processed(&mut self, now: SimTime) {
        let (clients, roles) = (&mut self.clients, &self.roles);
        self.processing.pass_to(now.0, |place, count| {
            clients[place].stats.processed += count;
            let of = roles.iter().flatten().find_map(|known| match known.role {
                Role::Client(role) if role.who.place == place => Some(role.of),
                _ => None,
            });
            if let Some(of) = of.filter(|of| *of != place) {
                clients[of].stats.processed += count;
            }
        });
    }

    /// The place of a partition in the history, if it has one.
    pub fn place(&self, topic: &str, partition: i32) -> Option<PartitionIndex> {
        self.judge.find(topic, partition)
    }

    fn hear_all(&mut self, world: &mut World) -> bool {
        // Most steps of the world tell nothing.
        let any = world.has_happened();
        if let Some((proc, at)) = world.traffic().of
            && self.hear_traffic(world, proc, at)
        {
            world.forget_traffic();
        }
        if world.has_happened() {
            self.hear_happened(world);
        }
        if self.judge.compare_isrs(Nodes { world, procs: &self.nodes }) {
            self.settle(world.now());
        }
        if let Some(reel) = self.camera.reel() {
            reel.silence();
        }
        any
    }

    #[inline(never)]
    fn hear_happened(&mut self, world: &mut World) {
        let mut happened = std::mem::take(&mut self.happened);
        world.swap_happened(&mut happened);
        for one in &happened {
            self.hear(Some(world), one);
        }
        self.happened = happened;
    }

    /// Takes what happened in another world than the simulated one, into which nobody can look.
    pub fn hear_outside(&mut self, happened: &Happened) {
        self.judge.on_real_nodes();
        self.hear(None, happened);
        self.pass_to(happened.at);
    }

    /// Hears what goes on all the time: it is checked and counted, and is no line of the timeline. Whether it did:
    /// whoever keeps more of a run gets every event by itself.
    #[inline(always)]
    fn hear_traffic(&mut self, world: &World, proc: ProcId, at: SimTime) -> bool {
        if !self.recordings.is_empty() || self.camera.reel().is_some() || self.witness.is_some() {
            return false;
        }
        self.judge.set_time(at);
        match self.roles.get(proc.0 as usize) {
            Some(&Some(Known { role: Role::Node(id), .. })) => {
                for event in world.traffic().of_node() {
                    self.coverage.kind(event.into());
                    if self.judge.replication(Nodes { world, procs: &self.nodes }, id, event) {
                        self.settle(at);
                    }
                }
            }
            Some(&Some(Known { role: Role::Client(role), .. })) => {
                for event in world.traffic().of_client() {
                    self.check_and_count(at, role, event);
                }
                self.settle(at);
            }
            _ => return false,
        }
        true
    }

    #[inline(never)]
    fn hear(&mut self, world: Option<&World>, happened: &Happened) {
        let Happened { at, proc, what, .. } = happened;
        self.judge.set_time(*at);
        let known = proc.and_then(|p| Some((p, self.roles.get(p.0 as usize)?.clone()?)));
        let Some((proc, Known { name, role })) = known else {
            // What the network does is told by the step that does it.
            return;
        };
        if !self.recordings.is_empty() {
            let node = if let Role::Node(id) = role { Some(id) } else { None };
            self.recordings.iter_mut().for_each(|recording| recording.hear(*at, &name, node, what));
        }
        if let Some(reel) = self.camera.reel() {
            reel.hear(heard(happened, proc, role));
        }
        if let (Some(witness), What::Client(event)) = (&mut self.witness, what) {
            witness.hear(*at, proc, matches!(role, Role::Other), event);
        }
        if let Some(history) = &mut self.group_history {
            history.record(world, happened, &name, &self.partitions);
        }
        if let (
            What::Proc(ProcEvent::Wiped | ProcEvent::Restored { .. }) | What::BitFlipped { .. },
            Role::Node(id),
        ) = (what, role)
        {
            self.damage.disk_lost(id);
        }
        match (what, role) {
            (What::Node(event), Role::Node(id)) => match world {
                Some(world) => self.node_event(world, *at, proc, &name, id, event),
                None => self.tell_node_event(*at, &name, event),
            },
            (What::Client(event), Role::Client(role)) => self.client_event(*at, &name, role, event),
            (What::Client(event), Role::Reader) => self.reader_event(*at, event),
            (What::Client(event), Role::Other) => self.judge.command_event(event),
            (What::Stdout(text), _) => self.consoles.entry(proc).or_default().stdout.push_str(text),
            (What::Stderr(text), _) => self.consoles.entry(proc).or_default().stderr.push_str(text),
            (What::Proc(event), role) => {
                self.resetting(proc, event);
                self.proc_event(world, *at, &name, role, event);
            }
            (What::BitFlipped { path, text }, role) => {
                if let Role::Node(id) = role {
                    self.judge.bit_flipped(id, path);
                }
                self.tell(*at, &name, text.clone(), Tone::Bad);
            }
            (What::Disk(text), _) => self.tell(*at, &name, text.clone(), Tone::Bad),
            (What::Clock(text), _) => {
                self.judge.settings.clock_changed = true;
                self.tell(*at, &name, text.clone(), Tone::Plain);
            }
            _ => {}
        }
    }

    /// While a process runs that sets offsets, somebody has asked for that.
    fn resetting(&mut self, proc: ProcId, event: &ProcEvent) {
        let Some(group) = self.resets.get(&proc) else { return };
        match event {
            ProcEvent::Started { .. } => self.judge.groups.reset_begins(proc, group.as_deref()),
            ProcEvent::Killed
            | ProcEvent::Exited { .. }
            | ProcEvent::Halted { .. }
            | ProcEvent::PowerLost { .. } => self.judge.groups.reset_ends(proc),
            _ => {}
        }
    }

    fn proc_event(&mut self, world: Option<&World>, at: SimTime, name: &str, role: Role, event: &ProcEvent) {
        if !matches!(role, Role::Reader | Role::Other) {
            self.coverage.process(name, event);
        }
        if let Role::Node(id) = role {
            let proc = self.nodes.get(&id).copied();
            let lied = world.zip(proc).is_some_and(|(world, proc)| world.has_lied(world.host_of(proc)));
            self.judge.node_process(id, event, lied);
        }
        if let Role::Client(role) = role
            && matches!(event, ProcEvent::Killed | ProcEvent::Exited { .. } | ProcEvent::PowerLost { .. })
        {
            if let Some(export) = &mut self.export {
                export.gone(at.0, role.who.place);
            }
            // What was done until then was done.
            self.pass_to(at);
            self.processing.gone(role.who.place);
            self.judge.client_gone(role.who.place);
            self.clients[role.who.place].owned.clear();
        }
        if let (Role::Client(role), ProcEvent::Killed | ProcEvent::Started { .. }) = (role, event) {
            // Who was started again has its time before it.
            self.each_stats(role, |s| (s.started, s.killed) = (true, matches!(event, ProcEvent::Killed)));
        }
        if let (Role::Client(role), ProcEvent::OpenFailed { why }) = (role, event) {
            self.each_stats(role, |s| s.ended = Some(why.clone()));
        }
        if let (Role::Client(role), ProcEvent::Started { .. }, Some(export)) = (role, event, &mut self.export)
        {
            export.started(at.0, role.who.place);
        }
        let tone = match event {
            ProcEvent::Killed
            | ProcEvent::Halted { .. }
            | ProcEvent::PowerLost { .. }
            | ProcEvent::OpenFailed { .. } => Tone::Bad,
            ProcEvent::Started { .. } => return,
            _ => Tone::Plain,
        };
        if !matches!(role, Role::Reader | Role::Other) {
            self.tell(at, name, event.to_string(), tone);
        }
    }

    fn node_event(&mut self, world: &World, at: SimTime, proc: ProcId, name: &str, id: i32, event: &Event) {
        self.coverage.node(id, event);
        let (past, gone) = self.judge.speaks_of(id, event);
        if let Some(topic) = gone {
            self.topic_gone(&topic);
        }
        if let Event::LogStartOffsetAdvanced { partition, from, to, expired: true } = event
            && let Some(place) = self.judge.find(&partition.topic, partition.partition)
        {
            self.processing.expire(place, self.judge.messages_between(place, *from, *to));
        }
        // Nobody expects anything of the replicas of a topic that is gone.
        if !past {
            self.judge.node_event(Nodes { world, procs: &self.nodes }, id, event);
            self.metadata_event(at, world, proc, name, event);
        }
        self.tell_node_event(at, name, event);
        self.settle(at);
    }

    fn tell_node_event(&mut self, at: SimTime, name: &str, event: &Event) {
        // What has no name goes on all the time, and is not told either.
        let Some((kind, partition)) = narrator::named(event) else { return };
        self.node_events.entry(name.to_owned()).or_default().insert((kind, partition));
        if let Some((topic, reason)) = narrator::internal_change(event) {
            self.tell_internal(at, name, &topic, reason);
        } else if let Some((text, tone)) = narrator::node_event(event) {
            self.tell_unless_routine(at, name, event, text, tone);
        }
    }

    /// The log of a partition's leader holds this now: as if the reader at the end had read it.
    pub fn finally_holds(&mut self, topic: &str, partition: i32, log: &Content, names: &Names) {
        let read = FinalRead { start: log.start, end: log.end, complete: log.complete };
        self.judge.finally_holds(topic, partition, &log.messages(names), read);
    }

    /// Whether the reader has everything of a partition.
    pub fn finally_complete(&self, topic: &str, partition: i32) -> bool {
        self.judge.finally_read(topic, partition).is_some_and(|read| read.complete)
    }

    /// Judges the history by what the final reader found.
    pub fn judge(&mut self, at: SimTime) {
        self.judge.judge_history();
        self.settle(at);
        for at in 0..self.roles.len() {
            let Some(Known { role: Role::Client(role), .. }) = self.roles[at] else { continue };
            let Some(producer) = role.who.producer else { continue };
            let (lost, duplicated) = self.judge.lost_and_duplicated(producer);
            self.each_stats(role, |s| {
                s.lost += lost;
                s.duplicated += duplicated;
            });
        }
    }

    /// What was not read to its high watermark was not read to its end, whatever the reader could see.
    pub fn finally_cut_short(&mut self, topic: &str, partition: i32) {
        self.judge.finally_cut_short(topic, partition);
    }

    /// How far the final read has come in a partition.
    pub fn finally_read_to(&self, topic: &str, partition: i32) -> Option<i64> {
        self.judge.finally_read(topic, partition).map(|read| read.end)
    }

    /// What is open in logs although no coordinator will end it.
    pub fn hanging(&mut self, at: SimTime, hanging: &Hanging) {
        let known = self.judge.findings.len();
        self.judge.hanging(at, hanging);
        self.tell_findings(at, known);
    }

    /// The names of all that was found.
    pub fn found_names(&self) -> SortedSet<String> {
        self.judge.findings.iter().map(|f| f.breach.checker.name().to_owned()).collect()
    }
}
