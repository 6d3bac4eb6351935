//! Folds the events of a run into the state of the cluster, and passes them to subscribers.
//!
//! [`ClusterState`] is what the metadata log has committed. Checkers, client statistics, timeline, film, EDN history and
//! the recordings for explanations each implement `Subscriber`; `subscriber.rs` lists them. Nothing here changes the world.

mod cleaned_keys;
mod clients;
mod cluster;
mod coverage;
pub(crate) mod damage;
mod dispatch;
pub(crate) mod export;
pub(crate) mod faults;
mod final_contents;
mod findings;
pub mod follower;
pub mod group_history;
pub mod groups;
mod input_changes;
pub mod intercepts;
pub(crate) mod latency;
mod ledger;
pub mod logs;
mod messages;
pub mod milestones;
pub(crate) mod mirror_routes;
pub(crate) mod mirrors;
pub mod narrator;
mod node_events;
pub(crate) mod node_lives;
mod outages;
mod polled;
mod recorders;
pub mod recording;
pub mod restarts;
mod roles;
mod selection;
pub mod session_log;
pub mod stats;
mod subscriber;
mod timeline;
pub mod translation;

use std::sync::Arc;

use account::{EntryKind, Tone};
use checkers::history::PartitionIndex;
use checkers::suite::{Checkers, ClientInfo};
use checkers::transactions::OpenTransactions;
use checkers::{Checker, Detail, Observation, Subject, Violation};
use history::ClusterState;
use history::film::{Film, Recorder};
use history::operations::Operations;
use history::outage::Outages;
use scenario::condition::Input;
use scenario::secrets::Secrets;
use scenario::{ClusterId, Scenario};
use wire::TopicPartition;
use world::{ProcId, SimEvent, SimTime, World};

pub use clients::{Clients, UnencodableMessage};
use coverage::Coverage;
use damage::DamageEvents;
use export::Export;
use group_history::GroupHistory;
use intercepts::Intercepts;
pub(crate) use node_events::NamedEvent;
use node_events::NodeEvents;
pub use recorders::Consoles;
use recording::Recording;
use restarts::Restarts;
use selection::ParkedCluster;
use session_log::SessionLog;
use stats::ClientStats;
pub use timeline::Timeline;

/// A process's name and its role in the scenario.
#[derive(Clone, Debug)]
struct ProcessInfo {
    name: Arc<str>,
    role: Role,
    /// The cluster of a node, or the one that this incarnation of a client uses.
    cluster: ClusterId,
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
    /// The final reader.
    Reader,
    Other,
}

impl Role {
    fn node_id(self) -> Option<i32> {
        if let Role::Node(id) = self { Some(id) } else { None }
    }
}

/// Identifies a client process.
#[derive(Clone, Copy, Debug)]
struct ClientRole {
    /// The process's identity for the checkers, including its own client index.
    identity: ClientInfo,
    proc: ProcId,
    /// Index of the client that this process is an instance of; equal to its own index if it is the only
    /// instance.
    parent: usize,
    /// The cluster that this incarnation uses.
    cluster: ClusterId,
}

/// Output of a process.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Console {
    pub stdout: String,
    pub stderr: String,
}

/// Receives every event of a simulated run as the world emitted it, with the world just after that step.
pub type EventListener = Arc<dyn Fn(&World, &SimEvent) + Send + Sync>;

/// The state of the cluster, and the subscribers to the events of a run.
#[derive(Clone)]
pub struct Observer {
    /// Indexed by process id.
    roles: Vec<Option<ProcessInfo>>,
    /// Commands that remove a voter from the quorum.
    voter_removals: Vec<ProcId>,
    /// The instant that reports show as 0.0 s.
    pub origin: SimTime,
    /// The cluster whose state and checkers the fields below are. `selection.rs` lists those fields.
    selected: ClusterId,
    parked: Vec<ParkedCluster>,
    /// The name of each cluster.
    cluster_names: Vec<String>,
    /// The cluster and the index of each finding, in the order of their timeline entries.
    finding_order: Vec<(ClusterId, usize)>,
    /// Those whose records have all come back.
    withdrawn_findings: Vec<(ClusterId, usize)>,
    pub cluster: ClusterState,
    /// The events being dispatched; kept to reuse the allocation.
    event_buffer: Vec<SimEvent>,
    secrets: Secrets,

    // Subscribers.
    /// The checkers, with the guarantees and the findings.
    pub checkers: Box<Checkers>,
    reader_copies: final_contents::ReaderCopies,
    pub clients: Clients,
    pub outages: Outages,
    pub timeline: Timeline,
    pub coverage: Coverage,
    pub consoles: Consoles,
    pub restarts: Restarts,
    pub intercepts: Intercepts,
    pub(crate) faults: faults::Faults,
    /// Present if an add-on runs clients of the scenario.
    following: Option<Box<follower::Following>>,
    /// Present if the scenario has several clusters.
    pub(crate) mirrors: Option<Box<mirrors::Mirrors>>,
    /// Name and partition of each node's events since the last step that changed something.
    pub node_events: NodeEvents,
    pub(crate) node_lives: node_lives::NodeLives,
    pub(crate) changes: input_changes::InputChanges,
    /// The events after which a partition or a transaction may not recover by itself.
    pub(crate) damage: DamageEvents,
    /// Recorded only if a script or the judge of recovery may need it.
    pub group_history: Option<Box<GroupHistory>>,
    /// Recorded only for a search of plans.
    pub milestones: Option<Box<milestones::Milestones>>,
    /// History for external checkers, if requested.
    export: Option<Box<Export>>,
    /// Records the film, if requested.
    pub(crate) recorder: Recorder,
    /// Events captured for explanations, when a run with findings is replayed.
    recordings: Vec<Recording>,
    /// Collects warnings and rates for the interactive shell.
    pub session_log: Option<Box<SessionLog>>,
    /// For tests that judge the report. Unlike a subscriber that needs traffic, it leaves the fast path on, so the
    /// report is made in the usual way.
    pub listener: Option<EventListener>,
}

impl Observer {
    pub fn new(scenario: &Scenario) -> Observer {
        let others = scenario.other_clusters.iter().map(|(cluster, _)| scenario.seen_from(cluster.id));
        Observer {
            selected: scenario.cluster.id,
            parked: others.map(|other| ParkedCluster::new(&other)).collect(),
            cluster_names: scenario.clusters().map(|cluster| cluster.name.clone()).collect(),
            finding_order: Vec::new(),
            withdrawn_findings: Vec::new(),
            roles: Vec::new(),
            voter_removals: Vec::new(),
            origin: SimTime::ZERO,
            cluster: ClusterState::default(),
            event_buffer: Vec::new(),
            secrets: scenario.secrets.clone(),
            checkers: Box::new(Checkers::new(scenario)),
            reader_copies: Default::default(),
            clients: Clients::new(scenario),
            outages: Outages::default(),
            timeline: Timeline::new(scenario),
            coverage: Coverage::default(),
            consoles: Consoles::new(),
            restarts: Restarts::new(scenario),
            intercepts: Intercepts::default(),
            faults: Default::default(),
            following: None,
            mirrors: mirrors::Mirrors::new(scenario),
            node_events: NodeEvents::default(),
            node_lives: Default::default(),
            changes: Default::default(),
            damage: DamageEvents::default(),
            group_history: None,
            milestones: None,
            export: None,
            recorder: Recorder::default(),
            recordings: Vec::new(),
            session_log: None,
            listener: None,
        }
    }

    /// Starts capturing the events that are relevant to the given findings.
    pub(crate) fn start_recordings(&mut self, recordings: Vec<Recording>) {
        self.recordings = recordings;
    }

    pub(crate) fn take_recordings(&mut self) -> Vec<Recording> {
        self.recordings.iter_mut().for_each(|it| it.history = self.outages.history.clone());
        std::mem::take(&mut self.recordings)
    }

    /// Finishes the film and returns it, if one was recorded.
    pub(crate) fn finish_film(&mut self, world: &mut World) -> Option<Film> {
        let mut builder = self.recorder.take()?;
        self.cluster_ids().for_each(|id| builder.mark_lost(id, self.checkers_of(id).lost_records()));
        builder
            .withdraw_violations(self.finding_order.iter().map(|key| self.withdrawn_findings.contains(key)));
        let findings = self.findings().into_iter().map(|(cluster, finding)| (cluster, &finding.violation));
        let lost =
            self.cluster_ids().flat_map(|id| self.checkers_of(id).ledger.lost_messages().iter().copied());
        Some(builder.finish(world, lost, &self.outages, findings))
    }

    /// Starts recording the clients' history for export.
    pub(crate) fn start_export(&mut self, export: Export) {
        self.export = Some(Box::new(export));
    }

    /// Returns when each send was acknowledged, in seconds. Empty unless the history is kept.
    pub fn ack_seconds(&self) -> Vec<f64> {
        self.export.as_ref().map_or_else(Vec::new, |export| export.ack_seconds(self.origin.0))
    }

    /// Returns the clients' history as EDN, if it was recorded. `operations` are those of the add-on's clients.
    pub(crate) fn take_history(&mut self, operations: Option<&Operations>) -> Option<String> {
        let mut export = self.export.take()?;
        export.select(self.cluster_of_addon());
        Some(export.into_edn(self.origin.0, operations))
    }

    /// Returns the statistics of a client or of one of its processes.
    pub fn stats(&self, name: &str) -> Option<&ClientStats> {
        self.clients.get(name).map(|client| &client.stats)
    }

    /// Returns all output of these processes, or `None` if one of them does not exist.
    pub fn printed(&self, procs: impl Iterator<Item = Option<ProcId>>) -> Option<String> {
        let mut text = String::new();
        for proc in procs {
            if let Some(console) = self.consoles.get(&proc?) {
                text.extend([console.stdout.as_str(), &console.stderr]);
            }
        }
        Some(text)
    }

    /// Returns the number of messages that a producer process has created.
    pub fn messages_created(&self, process: &str) -> u64 {
        self.clients.get(process).map_or(0, |client| client.made)
    }

    /// Returns the number of transactions that a process has started.
    pub fn transactions(&self, process: &str) -> u64 {
        self.clients.get(process).map_or(0, |client| client.transactions)
    }

    /// Returns true if a partition is assigned to a consumer process by its group.
    pub fn owns(&self, process: &str, topic: &str, partition: i32) -> bool {
        let known = self.clients.get(process).zip(self.checkers.find(topic, partition));
        known.is_some_and(|(client, index)| client.owned.contains(&index))
    }

    /// Converts an instant to seconds since the start of the scenario.
    pub fn seconds(&self, at: SimTime) -> f64 {
        (at.0 as f64 - self.origin.0 as f64) / 1e9
    }

    /// Starts the timeline, with `origin` as time zero.
    pub fn start(&mut self, origin: SimTime) {
        self.origin = origin;
        for id in self.cluster_ids() {
            self.checkers_of_mut(id).set_origin(origin);
        }
        self.timeline.begin(origin);
        self.coverage.forget_events();
        self.node_events.clear();
        if let Some(builder) = self.recorder.builder() {
            builder.set_origin(origin);
        }
    }

    /// Counts the records whose processing has finished by `now`.
    #[inline]
    pub fn advance_to(&mut self, now: SimTime) {
        if self.clients.count_processed_until(&mut self.checkers.ledger, now) {
            self.changes.mark(Input::Processing);
        }
    }

    /// Adds an entry to the timeline, if the timeline has started.
    pub fn add_entry(&mut self, at: SimTime, source: &str, text: String, tone: Tone) {
        self.add_entry_of_kind(EntryKind::Other, at, source, text, tone);
    }

    pub(crate) fn add_entry_of_kind(
        &mut self,
        kind: EntryKind,
        at: SimTime,
        source: &str,
        text: String,
        tone: Tone,
    ) {
        let first = self.timeline.entries.len();
        let text = self.secrets.hide_known(&text).into_owned();
        self.timeline.push_of_kind(kind, at, source, text, tone);
        self.film_entries(at, first);
    }

    /// Lets warnings that were already reported appear in the timeline again.
    pub(crate) fn forget_warnings(&mut self) {
        self.timeline.forget_warnings();
    }

    /// Returns a partition's index in the history, if it has one.
    pub fn partition_index(&self, topic: &str, partition: i32) -> Option<PartitionIndex> {
        self.checkers.find(topic, partition)
    }

    /// Returns true if the final reader has read a partition completely.
    pub(crate) fn is_final_read_complete(&self, topic: &str, partition: i32) -> bool {
        self.checkers.final_read_progress(topic, partition).is_some_and(|read| read.complete)
    }

    /// Checks the history against the records that the final reader found.
    pub(crate) fn check_history(&mut self, at: SimTime) {
        self.checkers.check_history();
        self.collect_findings(at);
        let first_new = self.checkers.findings.len();
        self.checkers.report_earlier_findings(at);
        self.add_finding_entries(at, first_new);
        self.count_duplicates(None);
    }

    /// Adds the duplicates that the checkers have found to the clients' numbers, or those that a copy of them has.
    pub(crate) fn count_duplicates(&mut self, copy: Option<&Checkers>) {
        for at in 0..self.roles.len() {
            let Some(ProcessInfo { role: Role::Client(role), .. }) = self.roles[at] else { continue };
            let Some(producer) = role.identity.producer else { continue };
            let duplicated = copy.unwrap_or(&self.checkers).duplicated(producer);
            self.clients.update_stats(role, |s| s.duplicated += duplicated);
        }
    }

    /// Marks a partition's final read as incomplete because it did not reach the high watermark, regardless
    /// of what the reader could see.
    pub(crate) fn mark_final_read_incomplete(&mut self, topic: &str, partition: i32) {
        self.checkers.mark_final_read_incomplete(topic, partition);
    }

    /// Returns the offset that the final read has reached in a partition.
    pub(crate) fn final_read_offset(&self, topic: &str, partition: i32) -> Option<i64> {
        self.checkers.final_read_progress(topic, partition).map(|read| read.end)
    }

    /// Reports transactions that are open in a log although no coordinator will end them.
    pub fn hanging(&mut self, at: SimTime, hanging: &OpenTransactions) {
        let first_new = self.checkers.findings.len();
        self.checkers.hanging(at, hanging);
        self.add_finding_entries(at, first_new);
    }

    /// Reports that one of the scenario's own invariants is broken in the selected cluster. `partition` is the one that
    /// has broken it, without the prefix of the cluster. `text` has the condition, the moment and the value, as sentences.
    pub fn report_broken_invariant(
        &mut self,
        at: SimTime,
        name: &str,
        partition: Option<TopicPartition>,
        text: String,
    ) {
        let subject = Subject::Invariant(name.to_owned());
        let detail = partition.map_or(Detail::None, Detail::Partition);
        let violation = Observation::new(Checker::Invariant, text).with(detail).on(subject);
        self.report_broken_guarantee(at, at, violation);
    }

    /// Reports a violation in the selected cluster that has occurred `at` some time, and that was found `now`.
    pub(crate) fn report_broken_guarantee(&mut self, at: SimTime, now: SimTime, violation: Violation) {
        let first_new = self.checkers.findings.len();
        self.checkers.add_finding(at, violation, None);
        self.add_finding_entries(now, first_new);
    }

    /// Reports the messages that groups of the selected cluster have missed.
    pub(crate) fn report_missed<'a>(
        &mut self,
        at: SimTime,
        unread: impl Iterator<Item = (&'a str, &'a str, account::ledger::UnreadReason, u64)>,
    ) {
        let first_new = self.checkers.findings.len();
        for (group, topic, reason, count) in unread {
            self.checkers.on_missed(at, group, topic, reason, count);
        }
        self.add_finding_entries(at, first_new);
    }
}
