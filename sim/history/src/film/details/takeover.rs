//! Records the state that a new controller or coordinator loads. No event reports it, and it differs from the last one
//! that was reported if the predecessor ended before it had reported a change, or before the change was durable.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_core::coordinator::{GROUP_TOPIC, partition_for};
use broker_core::event::PartitionState;
use broker_core::metadata::MetadataImage;
use client::TopicPartition;
use world::{ProcId, SimTime, World};

use crate::film::FilmBuilder;
use crate::film::fact::{Fact, FactKind};

/// The coordinators of a cluster's groups.
#[derive(Clone, Debug, Default)]
pub(super) struct Coordinators {
    /// The number of partitions of `__consumer_offsets`.
    pub count: i32,
    /// The leader epoch in which each of them was last loaded, and the process.
    loaded: BTreeMap<i32, (i32, u32)>,
    /// Those of them in which a transaction has committed offsets.
    pub transactional: BTreeSet<i32>,
}

impl Coordinators {
    /// Returns the partitions in which a transaction has committed offsets, each with its coordinator.
    pub(crate) fn of_transactional_offsets(&self) -> Vec<(i32, ProcId)> {
        let coordinator = |number: &i32| Some((*number, ProcId(self.loaded.get(number)?.1)));
        self.transactional.iter().filter_map(coordinator).collect()
    }

    /// Returns true if another process has taken the group over. A broker that is cut off does not know that.
    pub fn is_replaced(&self, group: &str, proc: u32) -> bool {
        self.count > 0
            && self.loaded.get(&partition_for(group, self.count)).is_some_and(|(_, by)| *by != proc)
    }
}

impl FilmBuilder {
    pub(super) fn record_loaded_metadata(&mut self, at: SimTime, proc: u32, image: &MetadataImage) {
        let reported = self.reported_partitions();
        let mut topics: BTreeSet<Arc<str>> = reported.keys().map(|it| it.topic.clone()).collect();
        for topic in image.topics.iter_by_name().filter(|topic| !topic.name.starts_with("__")) {
            if !topics.remove(&topic.name) {
                self.add_loaded(at, proc, FactKind::Topic { topic: topic.name.clone(), exists: true });
            }
            for (number, loaded) in &topic.partitions {
                let state = PartitionState {
                    leader: loaded.leader,
                    leader_epoch: loaded.leader_epoch,
                    partition_epoch: loaded.partition_epoch,
                    replicas: loaded.replicas.to_vec(),
                    isr: loaded.isr.to_vec(),
                    elr: loaded.elr.to_vec(),
                    last_known_elr: loaded.last_known_elr.to_vec(),
                };
                let name = TopicPartition { topic: topic.name.clone(), partition: *number };
                let before = reported.get(&name).cloned();
                if let Some(partition) =
                    self.partition_index(&name).filter(|_| before.as_ref() != Some(&state))
                {
                    self.add_loaded(at, proc, FactKind::Partition { partition, before, state, reason: None });
                }
            }
        }
        for topic in topics {
            self.add_loaded(at, proc, FactKind::Topic { topic, exists: false });
        }
    }

    /// Returns the partitions of the selected cluster as the facts describe them.
    fn reported_partitions(&self) -> BTreeMap<TopicPartition, PartitionState> {
        let mut reported = BTreeMap::new();
        for fact in self.film.facts.iter().filter(|fact| fact.cluster == Some(self.selected)) {
            match &fact.kind {
                FactKind::Partition { partition, state, .. } => {
                    reported.insert(self.film.partitions[*partition as usize].clone(), state.clone());
                }
                FactKind::Topic { topic, exists: false } => reported.retain(|it, _| it.topic != *topic),
                _ => {}
            }
        }
        reported
    }

    /// Records the groups in the partition `number` of `__consumer_offsets`, which `proc` has loaded in `epoch`.
    pub(super) fn record_loaded_groups(
        &mut self,
        world: &World,
        at: SimTime,
        proc: ProcId,
        (number, epoch): (i32, i32),
    ) {
        let Some(node) = world.node(proc) else { return };
        let Some(topic) = node.image().topics.iter().find(|topic| &*topic.name == GROUP_TOPIC) else {
            return;
        };
        let count = topic.partitions.len() as i32;
        let known = self.film.details.group_coordinators.entry(self.selected).or_default();
        // A broker that was paused or cut off may apply an election that is long outdated.
        let is_newer = |(other, by): &(i32, u32)| *other > epoch && world.node(ProcId(*by)).is_some();
        if known.loaded.get(&number).is_some_and(is_newer) {
            return;
        }
        known.count = count;
        known.loaded.insert(number, (epoch, proc.0));
        // A group that the log has lost is dead for its new coordinator.
        let earlier = self.film.groups.iter().zip(&self.film.group_clusters);
        let earlier = earlier.filter(|(_, cluster)| **cluster == self.selected).map(|(group, _)| &**group);
        let groups = node.group_ids().chain(earlier).filter(|id| partition_for(id, count) == number);
        for group in groups.map(Arc::from).collect::<BTreeSet<Arc<str>>>() {
            self.record_coordinator(at, &group, proc.0);
            if let Some((_, view)) = node.group(&group) {
                self.record_changed_offsets(at, &group, &view);
                let kind = FactKind::Group { group, state: view.state, generation: view.generation };
                self.add_loaded(at, proc.0, kind);
            }
        }
    }

    fn add_loaded(&mut self, at: SimTime, proc: u32, kind: FactKind) {
        self.film.facts.push(Fact { cluster: Some(self.selected), ..Fact::new(at, Some(proc), kind) });
    }
}
