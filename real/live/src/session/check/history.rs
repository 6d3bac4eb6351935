//! Derives from the nodes' events who has led each partition, and whose log decides what the partition holds.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use account::VerbKind;
use broker_core::event::{Event, PartitionState};
use history::run::Leaders;
use programs::verdict::outside::{Recorded, Traffic};
use scenario::Scenario;
use server::{Cluster, Phase};
use wire::{TopicPartition, Uuid};
use world::SimTime;

use super::causes::Past;
use super::recording::{Entry, EntryKind, is_internal};

#[derive(Clone, Debug, Default)]
pub(super) struct ClusterHistory {
    pub past: Past,
    /// The id of each node.
    ids: BTreeMap<String, i32>,
    /// The partitions of the topics that exist.
    pub partitions: BTreeMap<TopicPartition, PartitionHistory>,
    topic_names: BTreeMap<Uuid, Arc<str>>,
    /// The topic of each broker's replica. A broker that is cut off keeps the replica of a deleted topic.
    replica_topics: BTreeMap<(i32, TopicPartition), Uuid>,
    deleted_ids: BTreeSet<Uuid>,
    /// The topics that were deleted, with the time at which one of that name had a leader again.
    pub deleted: BTreeMap<Arc<str>, Option<SimTime>>,
    /// The producers whose transaction is committed, and may still lack markers.
    pub committing: BTreeSet<i64>,
    /// The `client.id` of each outside client.
    pub client_ids: BTreeSet<Arc<str>>,
    /// Whether a step has run one of Kafka's tools, whose requests are not recorded.
    pub has_commands: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct PartitionHistory {
    topic_id: Option<Uuid>,
    /// The last state that a controller has committed. A partition of an earlier start may have none.
    pub state: Option<PartitionState>,
    pub leaders: Leaders,
    pub replicas: BTreeMap<i32, Replica>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Replica {
    pub start: i64,
    /// Each later log start offset, and whether retention has moved it there.
    pub starts: Vec<(i64, bool)>,
    pub end: i64,
    pub high_watermark: i64,
    /// Compaction may have removed records below this offset.
    pub cleaned: i64,
}

/// The nodes that work at one moment.
#[derive(Clone, Debug, Default)]
pub(super) struct Liveness {
    /// The brokers that serve and can renew their sessions.
    serving: BTreeSet<i32>,
    /// Those, and the brokers that are about to serve.
    electable: BTreeSet<i32>,
    has_quorum: bool,
}

impl Liveness {
    pub(super) fn of(cluster: &Cluster, scenario: &Scenario) -> Liveness {
        let (status, faults, nodes) = (cluster.status(), cluster.network().faults(), &scenario.cluster.nodes);
        let phase = |name: &str| status.iter().find(|node| *node.name == *name).map(|node| &node.phase);
        let is_cut = |one: &str, other: &str| {
            faults.iter().any(|((from, to), fault)| {
                fault.cut && (from == one && to == other || from == other && to == one)
            })
        };
        let controllers = nodes.iter().filter(|node| node.controller);
        let running = controllers
            .clone()
            .filter(|node| matches!(phase(&node.name), Some(Phase::Running | Phase::Starting)));
        let mut liveness =
            Liveness { has_quorum: 2 * running.count() > controllers.clone().count(), ..Liveness::default() };
        for broker in nodes.iter().filter(|node| node.broker) {
            if controllers.clone().any(|controller| is_cut(&broker.name, &controller.name)) {
                continue;
            }
            let phase = phase(&broker.name);
            liveness.serving.extend((phase == Some(&Phase::Running)).then_some(broker.id));
            let is_electable = matches!(phase, Some(Phase::Running | Phase::Starting | Phase::Fenced));
            liveness.electable.extend(is_electable.then_some(broker.id));
        }
        liveness
    }
}

impl ClusterHistory {
    pub(super) fn new(scenario: &Scenario) -> ClusterHistory {
        let ids = scenario.cluster.nodes.iter().map(|node| (node.name.clone(), node.id)).collect();
        ClusterHistory { ids, past: Past::new(scenario), ..ClusterHistory::default() }
    }

    pub(super) fn node_name(&self, id: i32) -> &str {
        self.ids.iter().find(|(_, known)| **known == id).map_or("", |(name, _)| name)
    }

    pub(super) fn topic(&self, topic: &str) -> impl Iterator<Item = (&TopicPartition, &PartitionHistory)> {
        self.partitions.range(TopicPartition::new(topic, i32::MIN)..=TopicPartition::new(topic, i32::MAX))
    }

    pub(super) fn has_topic(&self, topic: &str) -> bool {
        self.topic(topic).next().is_some()
    }

    /// Returns whether an election is under way whose winner may lack records that the last leader had.
    pub(super) fn awaits_election(&self, liveness: &Liveness) -> bool {
        liveness.has_quorum && self.partitions.values().any(|partition| partition.is_undecided(liveness))
    }

    /// Returns the frames among the entries, which must be those that were applied.
    pub(super) fn recorded<'a>(&self, entries: &'a [Arc<Entry>]) -> Recorded<'a> {
        let traffic = entries.iter().filter_map(|entry| match &entry.kind {
            EntryKind::Traffic { client, event } => Some(Traffic { at: entry.at, client, event }),
            _ => None,
        });
        Recorded {
            traffic: traffic.collect(),
            topic_names: self.topic_names.clone(),
            deleted: self.deleted.clone(),
        }
    }

    pub(super) fn apply(&mut self, entry: &Entry) {
        self.past.apply(entry);
        match &entry.kind {
            EntryKind::Node { node, event } => match (event.replica(), self.ids.get(&**node)) {
                (Some(partition), Some(broker)) => self.on_replica_event(entry.at, *broker, partition, event),
                (_, id) => self.on_cluster_event(entry.at, id.copied().unwrap_or(-1), event),
            },
            EntryKind::Traffic { client, .. } => _ = self.client_ids.insert(client.clone()),
            EntryKind::Step { verb: VerbKind::Command, .. } => self.has_commands = true,
            _ => {}
        }
    }

    fn on_cluster_event(&mut self, at: SimTime, node: i32, event: &Event) {
        match event {
            Event::TopicDeleted { topic, topic_id } => self.delete(topic, *topic_id),
            // A controller that ends may not report its last deletion.
            Event::TopicCreated { topic, topic_id, .. } if !self.deleted_ids.contains(topic_id) => {
                let earlier = self.topic(topic).find_map(|(_, partition)| partition.topic_id);
                earlier.filter(|id| id != topic_id).into_iter().for_each(|id| self.delete(topic, id));
            }
            Event::PartitionChanged { partition, after, .. } if !is_internal(&partition.topic) => {
                let PartitionHistory { state, leaders, .. } =
                    self.partitions.entry(partition.clone()).or_default();
                leaders.on_event(at, node, event);
                // A controller that was paused reports its last changes late.
                if state.as_ref().is_none_or(|known| known.partition_epoch <= after.partition_epoch) {
                    *state = Some(PartitionState::clone(after));
                }
            }
            Event::TransactionStateChanged { producer_id, to: "PrepareCommit", .. } => {
                _ = self.committing.insert(*producer_id)
            }
            Event::TransactionStateChanged { producer_id, .. } => _ = self.committing.remove(producer_id),
            _ => {}
        }
    }

    fn delete(&mut self, topic: &Arc<str>, id: Uuid) {
        let is_replaced =
            self.topic(topic).any(|(_, partition)| partition.topic_id.is_some_and(|known| known != id));
        if self.deleted_ids.insert(id) && !is_replaced {
            self.partitions.retain(|partition, _| partition.topic != *topic);
            self.deleted.insert(topic.clone(), None);
        }
    }

    fn on_replica_event(&mut self, at: SimTime, broker: i32, partition: &TopicPartition, event: &Event) {
        if let Event::LogOpened { topic_id: Some(id), .. } = event {
            self.topic_names.insert(*id, partition.topic.clone());
            self.replica_topics.insert((broker, partition.clone()), *id);
        }
        let topic_id = self.replica_topics.get(&(broker, partition.clone())).copied();
        if topic_id.is_some_and(|id| self.deleted_ids.contains(&id))
            || matches!(event, Event::ProduceRefused { .. })
        {
            return;
        }
        let history = self.partitions.entry(partition.clone()).or_default();
        let replica = history.replicas.entry(broker).or_default();
        match *event {
            Event::LogOpened { log_start_offset, log_end_offset, .. } => {
                (replica.start, replica.end) = (log_start_offset, log_end_offset);
            }
            Event::RecordsAppended { log_end_offset: end, .. } | Event::LogTruncated { to: end, .. } => {
                replica.end = end
            }
            Event::HighWatermarkAdvanced { to, .. } => replica.high_watermark = to,
            Event::LogStartOffsetAdvanced { to, expired, .. } => {
                replica.start = to;
                replica.starts.push((to, expired));
            }
            Event::LogCleaningBegan { up_to, .. } => replica.cleaned = replica.cleaned.max(up_to),
            Event::BecameLeader { start_offset: start, high_watermark, .. } => {
                (replica.end, replica.high_watermark) = (start, high_watermark);
                history.leaders.on_event(at, broker, event);
                history.topic_id = topic_id.or(history.topic_id);
                if let Some(recreated) = self.deleted.get_mut(&partition.topic) {
                    recreated.get_or_insert(at);
                }
            }
            _ => {}
        }
    }
}

impl PartitionHistory {
    /// Returns the leader, if it serves and has not been replaced.
    pub(super) fn acting_leader(&self, liveness: &Liveness) -> Option<i32> {
        let last = self.leaders.terms.last()?;
        let is_replaced = self.state.as_ref().is_some_and(|state| state.leader_epoch > last.epoch);
        (!is_replaced && liveness.serving.contains(&last.broker)).then_some(last.broker)
    }

    /// Returns the brokers that a clean election can choose, and the last leader.
    pub(super) fn candidates(&self) -> BTreeSet<i32> {
        let mut brokers: BTreeSet<i32> = match &self.state {
            Some(state) => {
                [&state.isr, &state.elr, &state.last_known_elr].into_iter().flatten().copied().collect()
            }
            None => self.replicas.keys().copied().collect(),
        };
        brokers.extend(self.leaders.terms.last().map(|leader| leader.broker));
        brokers
    }

    /// Returns whether a broker may be about to lead whose log differs from that of the last leader.
    pub(super) fn is_undecided(&self, liveness: &Liveness) -> bool {
        let Some(last) = self.leaders.terms.last().filter(|_| self.acting_leader(liveness).is_none()) else {
            return false;
        };
        let end = |broker: i32| self.replicas.get(&broker).map_or(0, |replica| replica.end);
        let contenders = match &self.state {
            // The winner is known. It may have lost records since its own last term, or be in no ISR.
            Some(state) if state.leader >= 0 && state.leader_epoch > last.epoch => {
                return liveness.electable.contains(&state.leader);
            }
            // An unclean election would have taken place with the end of the last leader.
            Some(state) if state.leader < 0 => self.candidates(),
            _ => self.replicas.keys().copied().collect(),
        };
        contenders
            .into_iter()
            .any(|broker| liveness.electable.contains(&broker) && end(broker) != end(last.broker))
    }

    /// Returns the lowest offset that can have been written since the nodes first started.
    pub(super) fn first_new_offset(&self) -> i64 {
        self.leaders.terms.iter().map(|leader| leader.start).min().unwrap_or(0)
    }
}
