//! The events from which the waits of a run follow, in their order.

use std::collections::BTreeSet;

use broker_core::event::Event;
use client::{ClientEvent, Process};
use wire::{TopicPartition, Uuid};
use world::{ProcEvent, ProcId, SimEvent, SimEventKind, SimTime, World};

use super::skips::Skips;
use crate::judge_of_counts::logs::{Fate, Logs, Stored};

pub enum Fact {
    Client(ClientEvent),
    Process(ProcEvent),
    /// The producer is blocked in `send` at the change of its process that follows.
    Blocked,
    Appended(Appended),
    /// An idle consumer's position has passed this record, which compaction has removed.
    PassedOver(Appended),
    Marker {
        commit: bool,
        partition: TopicPartition,
        producer_id: i64,
    },
    NewLeader {
        partition: TopicPartition,
        epoch: i32,
        log_end: i64,
        /// The offset and the epoch of each record that is lost by now. The leader may have others at those offsets.
        lost: BTreeSet<(i64, i32)>,
    },
    TopicDeleted(String),
    /// A controller has taken over without this topic, as after the loss of the quorum's disks.
    TopicLost(Uuid),
}

/// A data record that the latest leader of its partition has appended.
#[derive(PartialEq)]
pub struct Appended {
    pub partition: TopicPartition,
    pub topic_id: Uuid,
    pub offset: i64,
    pub epoch: i32,
    pub transaction_of: Option<i64>,
}

impl Appended {
    fn of(record: &Stored) -> Appended {
        Appended {
            partition: record.partition.clone(),
            topic_id: record.topic_id,
            offset: record.offset,
            epoch: record.leader_epoch,
            transaction_of: record.transaction_of,
        }
    }
}

pub struct Entry {
    pub at: SimTime,
    pub process: String,
    pub fact: Fact,
}

/// The journal up to a moment.
#[derive(Clone, Copy)]
pub struct Past<'a> {
    pub entries: &'a [Entry],
    pub now: SimTime,
}

#[derive(Default)]
pub struct Journal {
    entries: Vec<Entry>,
    lost_topics: BTreeSet<Uuid>,
    skips: Skips,
    /// The time 0 of the report.
    pub origin: SimTime,
    /// The number of entries and the time at the end of the last step, unless a step has failed.
    last_step: Option<(usize, SimTime)>,
    end: SimTime,
}

impl Journal {
    /// Records an event that `logs` has already seen.
    pub fn on_event(&mut self, world: &World, logs: &Logs, proc: ProcId, event: &SimEvent) {
        // The event's own process may have polled records whose event is still to come.
        for other in world.procs().filter(|other| *other != proc) {
            for record in self.skips.take(world, logs, other) {
                let fact = Fact::PassedOver(Appended::of(record));
                self.entries.push(Entry { at: event.at, process: world.name(other).to_string(), fact });
            }
        }
        self.skips.on_event(proc, event);

        let facts = match &event.kind {
            // A position beyond the log skips nothing, because the leader refuses it.
            SimEventKind::Client(ClientEvent::PositionReset { partition, to, .. })
                if Some(*to) > logs.log_end(partition) =>
            {
                Vec::new()
            }
            SimEventKind::Client(event) => vec![Fact::Client(event.clone())],
            SimEventKind::Node(Event::ControllerActivated { .. }) => {
                let lost = topics_unknown_to(world, logs, proc);
                self.lost_topics.extend(&lost);
                lost.into_iter().map(Fact::TopicLost).collect()
            }
            SimEventKind::Node(event) => facts_of_node(logs, &self.lost_topics, event),
            SimEventKind::Proc(change) => {
                let is_blocked =
                    matches!(world.client(proc), Some(Process::Producer(it)) if it.producer().is_blocked());
                is_blocked
                    .then_some(Fact::Blocked)
                    .into_iter()
                    .chain([Fact::Process(change.clone())])
                    .collect()
            }
            _ => Vec::new(),
        };
        for fact in facts {
            self.entries.push(Entry { at: event.at, process: world.name(proc).to_string(), fact });
        }
    }

    pub fn end_steps(&mut self, now: SimTime) {
        self.last_step = Some((self.entries.len(), now));
    }

    pub fn finish(&mut self, origin: SimTime, now: SimTime) {
        self.origin = origin;
        self.end = now;
    }

    pub fn whole_run(&self) -> Past<'_> {
        Past { entries: &self.entries, now: self.end }
    }

    pub fn steps(&self) -> Option<Past<'_>> {
        self.last_step.map(|(count, now)| Past { entries: &self.entries[..count], now })
    }
}

/// Returns the topics of which a controller's cluster has had records, and which its metadata lacks.
fn topics_unknown_to(world: &World, logs: &Logs, controller: ProcId) -> BTreeSet<Uuid> {
    let Some(view) = world.node_view(controller) else { return BTreeSet::new() };
    let (cluster, _) = world.name(controller).split_once("controller-").expect("no broker is a controller");

    logs.records
        .iter()
        .filter(|it| it.nodes.iter().any(|node| world.name(*node).starts_with(cluster)))
        .filter(|it| view.image().topics.id_of(&it.partition.topic) != Some(it.topic_id))
        .map(|it| it.topic_id)
        .collect()
}

fn lost_records(logs: &Logs, partition: &TopicPartition) -> BTreeSet<(i64, i32)> {
    let records =
        || logs.records.iter().filter(|it| it.partition == *partition && !logs.is_topic_deleted(it));
    // A record that its own leader has removed on purpose keeps that fate, even if an older epoch takes its offset.
    let is_displaced = |record: &Stored| {
        records().any(|it| {
            it.fate == Fate::Present && it.leader_epoch < record.leader_epoch && it.offset >= record.offset
        })
    };
    records()
        .filter(|it| it.fate == Fate::Lost || is_displaced(it))
        .map(|it| (it.offset, it.leader_epoch))
        .collect()
}

fn facts_of_node(logs: &Logs, lost_topics: &BTreeSet<Uuid>, event: &Event) -> Vec<Fact> {
    match event {
        Event::RecordsAppended { partition, base_offset, log_end_offset, epoch, as_leader: true, .. } => {
            let offsets = *base_offset..*log_end_offset;
            let records = logs.of_topic(&partition.topic).map(|(_, record)| record);
            records
                .filter(|it| {
                    offsets.contains(&it.offset) && it.leader_epoch == *epoch && it.partition == *partition
                })
                .filter(|it| !logs.has_later_leader(it) && !logs.is_topic_deleted(it))
                .filter(|it| !lost_topics.contains(&it.topic_id))
                .map(Appended::of)
                .map(Fact::Appended)
                .collect()
        }
        Event::TransactionMarkerAppended { partition, producer_id, commit, .. } => {
            vec![Fact::Marker { commit: *commit, partition: partition.clone(), producer_id: *producer_id }]
        }
        Event::BecameLeader { partition, epoch, start_offset, .. } => {
            let lost = lost_records(logs, partition);
            vec![Fact::NewLeader {
                partition: partition.clone(),
                epoch: *epoch,
                log_end: *start_offset,
                lost,
            }]
        }
        Event::TopicDeleted { topic, .. } => vec![Fact::TopicDeleted(topic.to_string())],
        _ => Vec::new(),
    }
}
