//! Folds the events of a run into the state of the cluster, and passes them to subscribers.
//!
//! [`ClusterState`] is what the metadata log has committed. Checkers, client statistics, timeline, film, EDN history and
//! the recordings for explanations each implement `Subscriber`; `subscriber.rs` lists them. Nothing here changes the world.

mod checkers;
mod clients;
mod cluster;
mod dispatch;
mod polled;
mod recorders;
pub mod recording;
mod roles;
mod subscriber;
mod timeline;

use std::sync::Arc;

use client::workload::Names;
use reports::Tone;
use wire::sorted::SortedSet;

use super::damage::DamageEvents;
use super::export::Export;
use super::group_history::GroupHistory;
use super::logs::Content;
use super::session_log::SessionLog;
use super::stats::ClientStats;
use crate::checkers::history::{FinalRead, PartitionIndex};
use crate::checkers::judge::{Judge, Who};
use crate::checkers::transactions::Hanging;
use crate::coverage::Coverage;
use crate::film::{Camera, Film};
use crate::scenario::Scenario;
use crate::world::{Happened, ProcId, SimTime, World};
pub use clients::Clients;
pub use cluster::ClusterState;
use recorders::{Consoles, NodeEvents};
use recording::Recording;
pub use timeline::Timeline;

/// A process, and who it is in the scenario.
#[derive(Clone, Debug)]
struct Known {
    name: Arc<str>,
    role: Role,
    offset_reset: Option<OffsetReset>,
}

/// Marks a command that sets or deletes committed offsets while it runs.
#[derive(Clone, Debug)]
struct OffsetReset {
    /// `None` if it can affect any group.
    group: Option<Arc<str>>,
}

#[derive(Clone, Copy, Debug)]
enum Role {
    Node(i32),
    Client(ClientRole),
    /// The reader at the end.
    Reader,
    Other,
}

impl Role {
    fn node_id(self) -> Option<i32> {
        if let Role::Node(id) = self { Some(id) } else { None }
    }
}

/// A client's process.
#[derive(Clone, Copy, Debug)]
struct ClientRole {
    /// As checkers know it, with its own place among the clients that are known.
    who: Who,
    /// The place of the client of which it is an instance; its own if it is the only one.
    of: usize,
}

/// What a process wrote.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Console {
    /// To standard output.
    pub stdout: String,
    /// To standard error.
    pub stderr: String,
}

/// The state of the cluster, and the subscribers to the events of a run.
#[derive(Clone)]
pub struct Observer {
    /// By the process's number.
    roles: Vec<Option<Known>>,
    /// Commands that take voters out of the quorum.
    voters_leave: Vec<ProcId>,
    /// Where 0.0 s is.
    pub origin: SimTime,
    pub cluster: ClusterState,
    /// The events being dispatched; kept to reuse the allocation.
    happened: Vec<Happened>,

    // Subscribers.
    /// The checkers, what was promised, and what was found.
    pub judge: Judge,
    pub clients: Clients,
    pub timeline: Timeline,
    pub coverage: Coverage,
    /// What each process wrote.
    pub consoles: Consoles,
    /// Events of nodes since the last step that changed something: name and partition.
    pub node_events: NodeEvents,
    /// The events after which a partition or a transaction may not recover by itself.
    pub(super) damage: DamageEvents,
    /// Recorded only if a script sets it.
    pub group_history: Option<Box<GroupHistory>>,
    /// The clients' history for other checkers, if it is asked for.
    export: Option<Box<Export>>,
    /// Records the run, if a film is asked for.
    pub(crate) camera: Camera,
    /// What is kept for explanations, in a run that repeats one which found something.
    recordings: Vec<Recording>,
    /// Sees what somebody wants to know who plays by hand.
    pub session_log: Option<Box<SessionLog>>,
}

impl Observer {
    /// Of a scenario that has not begun.
    pub fn new(scenario: &Scenario) -> Observer {
        Observer {
            roles: Vec::new(),
            voters_leave: Vec::new(),
            origin: SimTime::ZERO,
            cluster: ClusterState::default(),
            happened: Vec::new(),
            judge: Judge::new(scenario),
            clients: Clients::new(scenario),
            timeline: Timeline::new(scenario),
            coverage: Coverage::default(),
            consoles: Consoles::new(),
            node_events: NodeEvents::new(),
            damage: DamageEvents::default(),
            group_history: None,
            export: None,
            camera: Camera::default(),
            recordings: Vec::new(),
            session_log: None,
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

    /// Returns when each send was acknowledged, in seconds. Empty unless the history is kept.
    pub fn ack_seconds(&self) -> Vec<f64> {
        self.export.as_ref().map_or_else(Vec::new, |export| export.ack_seconds(self.origin.0))
    }

    /// The clients' history as EDN, if it was kept.
    pub fn take_history(&mut self) -> Option<String> {
        self.export.take().map(|export| export.into_edn(self.origin.0))
    }

    /// The counts of a client, or of one of its processes.
    pub fn stats(&self, name: &str) -> Option<&ClientStats> {
        self.clients.get(name).map(|client| &client.stats)
    }

    /// How many messages a producer's process has made.
    pub fn made(&self, process: &str) -> u64 {
        self.clients.get(process).map_or(0, |client| client.made)
    }

    /// How many transactions a process has begun.
    pub fn transactions(&self, process: &str) -> u64 {
        self.clients.get(process).map_or(0, |client| client.transactions)
    }

    /// Whether a group gave a partition to a consumer's process.
    pub fn owns(&self, process: &str, topic: &str, partition: i32) -> bool {
        let known = self.clients.get(process).zip(self.judge.find(topic, partition));
        known.is_some_and(|(client, place)| client.owned.contains(&place))
    }

    /// Virtual time of the scenario, in seconds.
    pub fn seconds(&self, at: SimTime) -> f64 {
        (at.0 as f64 - self.origin.0 as f64) / 1e9
    }

    /// From now on the timeline is kept.
    pub fn begin(&mut self, origin: SimTime) {
        self.origin = origin;
        self.judge.begin(origin);
        self.timeline.begin(origin);
        if let Some(reel) = self.camera.reel() {
            reel.begin(origin);
        }
    }

    /// What is processed by now counts.
    #[inline]
    pub fn pass_to(&mut self, now: SimTime) {
        self.clients.count_processed_until(now);
    }

    /// A line of the timeline.
    pub fn tell(&mut self, at: SimTime, who: &str, text: String, tone: Tone) {
        let first = self.timeline.entries.len();
        self.timeline.push(at, who, text, tone);
        self.film_entries(at, first);
    }

    /// From here on a warning that was told before is news again.
    pub fn forget_warnings(&mut self) {
        self.timeline.forget_warnings();
    }

    /// The place of a partition in the history, if it has one.
    pub fn place(&self, topic: &str, partition: i32) -> Option<PartitionIndex> {
        self.judge.find(topic, partition)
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
            self.clients.each_stats(role, |s| {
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
