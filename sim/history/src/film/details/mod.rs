//! What a picture of the cluster needs besides logs and leaders: faults in force, voters, coordinators, the
//! errors of clients, and the contents of records. `docs/reference/film.md` describes the format.

mod commands;
mod commits;
mod faults;
mod lost_tails;
mod records;
mod takeover;

use std::collections::BTreeMap;

use broker_core::coordinator::GROUP_TOPIC;
use broker_core::event::Event;
use client::ClientEvent;
use scenario::ClusterId;
use world::{ProcEvent, ProcId, SimEvent, SimEventKind, SimTime, World};

use super::FilmBuilder;
use super::table::Table;

/// The recorded details of a film. The first column of each table is the time.
#[derive(Clone, Debug, Default)]
pub struct Details {
    pub(super) faults: faults::Faults,
    pub(super) voters: Vec<(SimTime, ClusterId, Vec<i32>)>,
    pub(super) texts: Texts,
    pub(super) errors: Table<6>,
    pub(super) resends: Table<3>,
    pub(super) positions: Table<4>,
    pub(super) coordinators: Table<3>,
    pub(super) removed_commits: Table<3>,
    pub(super) records: Table<8>,
    pub(super) compactions: Table<5>,
    pub(super) offline: Table<3>,
    pub(super) fetch_errors: Table<4>,
    group_coordinators: BTreeMap<ClusterId, takeover::Coordinators>,
    /// The process that coordinates each group now.
    coordinator_of: BTreeMap<i64, u32>,
    /// The last committed offset that was recorded, by group and partition.
    committed: BTreeMap<(i64, u32), i64>,
    /// The state of each compacted replica, by process and partition.
    cleaned: BTreeMap<(u32, u32), records::Cleaned>,
    command_producers: BTreeMap<u32, commands::CommandProducer>,
    unconfirmed_ends: lost_tails::Unconfirmed,
}

/// Strings that tables refer to by index.
#[derive(Clone, Debug, Default)]
pub(super) struct Texts {
    pub(super) all: Vec<String>,
    indexes: BTreeMap<String, i64>,
}

impl Texts {
    fn index(&mut self, text: &str) -> i64 {
        if let Some(index) = self.indexes.get(text) {
            return *index;
        }
        let index = self.all.len() as i64;
        self.all.push(text.to_owned());
        self.indexes.insert(text.to_owned(), index);
        index
    }
}

/// The column `outcome` of the table `errors`.
#[derive(Clone, Copy)]
enum Outcome {
    Retried,
    Failed,
    RequestFailed,
    ClientFailed,
}

impl FilmBuilder {
    /// Records the details that need a look at the world. It is called for the events without a process too.
    pub fn inspect(&mut self, world: &World, sim_event: &SimEvent) {
        let at = sim_event.at;
        if let SimEventKind::Proc(ProcEvent::PowerLost { .. } | ProcEvent::Wiped | ProcEvent::Restored { .. }) =
            sim_event.kind
            && let Some(proc) = sim_event.proc
        {
            self.record_surviving_logs(world, at, proc);
        }
        if let Some(proc) = sim_event.proc {
            self.record_command_producer(world, proc);
        }
        match (&sim_event.kind, sim_event.proc) {
            (SimEventKind::Link(_), _) => {
                let nodes = self.nodes.values().map(|proc| world.host_of(ProcId(*proc))).collect();
                self.film.details.faults.update_links(world, at, &nodes);
                self.film.details.faults.update_hosts(world, at);
            }
            (
                SimEventKind::Disk(_)
                | SimEventKind::Clock(_)
                | SimEventKind::Proc(ProcEvent::Wiped | ProcEvent::Restored { .. }),
                _,
            ) => self.film.details.faults.update_hosts(world, at),
            (SimEventKind::Node(event), Some(proc)) => match event {
                Event::RecordsAppended { partition, as_leader: true, batches, .. } => {
                    self.record_contents(world, at, proc, partition, batches);
                }
                Event::LogCleaned { partition, first_dirty, .. } => {
                    self.record_compaction(world, at, proc, partition, *first_dirty);
                }
                Event::CoordinatorLoaded { partition, epoch } if &*partition.topic == GROUP_TOPIC => {
                    self.record_loaded_groups(world, at, proc, (partition.partition, *epoch));
                }
                Event::TransactionMarkerAppended { partition, commit: true, .. }
                    if &*partition.topic == GROUP_TOPIC =>
                {
                    let coordinators = self.film.details.group_coordinators.entry(self.selected).or_default();
                    coordinators.transactional.insert(partition.partition);
                }
                Event::TransactionStateChanged { to: "CompleteCommit", .. } => {
                    self.record_transactional_commits(world, at);
                }
                Event::ControllerActivated { .. } => {
                    if let Some(node) = world.node_view(proc) {
                        self.record_loaded_metadata(at, proc.0, node.image());
                    }
                }
                Event::LogOpened { partition, log_end_offset, .. } => {
                    self.confirm_surviving_log(proc, partition, *log_end_offset)
                }
                // With `flush.messages`, a message must be seen on disk before it is seen to be acknowledged.
                Event::HighWatermarkAdvanced { .. } if self.film.follows_disks() => {
                    self.film.record_flushed(world)
                }
                Event::LogDirOffline { .. } => self.record_offline(world, at, proc),
                _ => {}
            },
            _ => {}
        }
    }

    /// Records the details that an event of a process carries itself.
    pub(super) fn record_details(&mut self, sim_event: &SimEvent, proc: u32, cluster: ClusterId) {
        let at = sim_event.at;
        match &sim_event.kind {
            SimEventKind::Client(event) => self.record_client_details(at.0 as i64, proc.into(), event),
            SimEventKind::Node(Event::VotersChanged { voters, is_leader: true, .. }) => {
                self.film.details.voters.push((at, cluster, voters.clone()));
            }
            SimEventKind::Node(
                Event::GroupStateChanged { group, .. } | Event::OffsetsCommitted { group, .. },
            ) => self.record_coordinator(at, group, proc),
            SimEventKind::Node(Event::OffsetsRemoved { group, partitions, .. }) => {
                let group = self.group(group);
                for partition in partitions {
                    if let Some(index) = self.partition_index(partition) {
                        self.record_removed_commit(at, group, Some(index));
                    }
                }
            }
            SimEventKind::Node(Event::FetchFailed { partition, error }) => {
                if let Some(index) = self.partition_index(partition) {
                    let error = self.film.details.texts.index(error.name());
                    self.film.details.fetch_errors.push([at.0 as i64, proc.into(), index.into(), error]);
                }
            }
            SimEventKind::Node(Event::GroupDeleted { group }) => {
                let group = self.group(group);
                self.record_removed_commit(at, group, None);
            }
            _ => {}
        }
    }

    fn record_coordinator(&mut self, at: SimTime, name: &std::sync::Arc<str>, proc: u32) {
        let group = self.group(name);
        let details = &mut self.film.details;
        if details.coordinator_of.get(&group) != Some(&proc)
            && !details.group_coordinators.get(&self.selected).is_some_and(|it| it.is_replaced(name, proc))
        {
            details.coordinator_of.insert(group, proc);
            details.coordinators.push([at.0 as i64, group, proc.into()]);
        }
    }

    fn record_offline(&mut self, world: &World, at: SimTime, proc: ProcId) {
        let Some(replicas) = world.node(proc).and_then(|node| node.replicas()) else { return };
        for replica in replicas.partitions().filter(|replica| replica.log.is_none()) {
            let partition = client::TopicPartition::new(&**replica.topic, replica.partition);
            if let Some(index) = self.known_partition(partition) {
                self.film.details.offline.push([at.0 as i64, proc.0.into(), index.into()]);
            }
        }
    }

    fn record_client_details(&mut self, at: i64, proc: i64, event: &ClientEvent) {
        let (partition, count, error, outcome) = match event {
            ClientEvent::BatchSent { attempt: 2, records, .. } => {
                return self.film.details.resends.push([at, proc, records.len() as i64]);
            }
            ClientEvent::PositionReset { partition, to, .. } => {
                if let Some(index) = self.partition_index(partition) {
                    self.film.details.positions.push([at, proc, index.into(), *to]);
                }
                return;
            }
            // Tools report no polls.
            ClientEvent::RecordsPrinted { partition, offsets } => {
                let Some(index) = self.partition_index(partition) else { return };
                for run in offsets.chunk_by(|a, b| a + 1 == *b) {
                    self.film.reads.push([at, proc, index.into(), run[0], run[run.len() - 1]]);
                }
                return;
            }
            ClientEvent::BatchRetried { partition, error, records, .. } => {
                (self.partition_index(partition), records.len(), error.name(), Outcome::Retried)
            }
            ClientEvent::BatchFailed { topic, partition, error, records, .. } => {
                let partition = partition.map(|number| client::TopicPartition::new(&**topic, number));
                let index = partition.and_then(|partition| self.known_partition(partition));
                (index, records.len(), error.name(), Outcome::Failed)
            }
            ClientEvent::RequestFailed { error, .. } => (None, 0, error.name(), Outcome::RequestFailed),
            ClientEvent::ConsumerFailed { error, .. } | ClientEvent::ProducerFailed { error, .. } => {
                (None, 0, error.name(), Outcome::ClientFailed)
            }
            _ => return,
        };
        let details = &mut self.film.details;
        let (partition, error) = (partition.map_or(-1, i64::from), details.texts.index(error));
        details.errors.push([at, proc, partition, count as i64, error, outcome as i64]);
    }
}
