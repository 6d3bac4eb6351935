//! Records the state that a new controller or coordinator loads. No event reports it, and it differs from the last one
//! that was reported if the predecessor ended before it had reported a change, or before the change was durable.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_core::coordinator::{GROUP_TOPIC, partition_for};
use broker_core::metadata::MetadataImage;
use client::TopicPartition;
use world::{ProcId, SimTime, World};

use crate::film::FilmBuilder;
use crate::film::fact::Fact;
use crate::film::format::{Kind, Reason};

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
                self.add_loaded(at, proc, Kind::Topic { topic: topic.name.to_string(), exists: true });
            }
            for (number, loaded) in &topic.partitions {
                let name = TopicPartition { topic: topic.name.clone(), partition: *number };
                let Some(partition) = self.partition_index(&name).map(|index| index as usize) else {
                    continue;
                };
                let (leader, epoch) = (loaded.leader, loaded.leader_epoch);
                let (replicas, isr, elr) =
                    (loaded.replicas.to_vec(), loaded.isr.to_vec(), loaded.elr().to_vec());
                let kind =
                    Kind::Partition { partition, leader, epoch, replicas, isr, elr, reason: Reason::Loaded };
                if reported.get(&name) != Some(&kind) {
                    self.add_loaded(at, proc, kind);
                }
            }
        }
        for topic in topics {
            self.add_loaded(at, proc, Kind::Topic { topic: topic.to_string(), exists: false });
        }
    }

    /// Returns the partitions of the selected cluster as the facts describe them, with the reason `Loaded`.
    fn reported_partitions(&self) -> BTreeMap<TopicPartition, Kind> {
        let mut reported = BTreeMap::new();
        for fact in self.film.facts.iter().filter(|fact| fact.cluster == Some(self.selected)) {
            match &fact.kind {
                Kind::Partition { partition, .. } => {
                    let mut kind = fact.kind.clone();
                    if let Kind::Partition { reason, .. } = &mut kind {
                        *reason = Reason::Loaded;
                    }
                    reported.insert(self.film.partitions[*partition].clone(), kind);
                }
                Kind::Topic { topic, exists: false } => reported.retain(|it, _| *it.topic != **topic),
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
        let Some(node) = world.node_view(proc) else { return };
        let Some(topic) = node.image().topics.iter().find(|topic| &*topic.name == GROUP_TOPIC) else {
            return;
        };
        let count = topic.partitions.len() as i32;
        let known = self.film.details.group_coordinators.entry(self.selected).or_default();
        // A broker that was paused or cut off may apply an election that is long outdated.
        let is_newer = |(other, by): &(i32, u32)| *other > epoch && world.node_view(ProcId(*by)).is_some();
        if known.loaded.get(&number).is_some_and(is_newer) {
            return;
        }
        known.count = count;
        known.loaded.insert(number, (epoch, proc.0));
        // A group that the log has lost is dead for its new coordinator.
        let earlier = self.film.groups.iter().zip(&self.film.group_clusters);
        let earlier = earlier.filter(|(_, cluster)| **cluster == self.selected).map(|(group, _)| &**group);
        let groups =
            node.group_ids().into_iter().chain(earlier).filter(|id| partition_for(id, count) == number);
        for group in groups.map(Arc::from).collect::<BTreeSet<Arc<str>>>() {
            self.record_coordinator(at, &group, proc.0);
            if let Some((_, view)) = node.group(&group) {
                self.record_changed_offsets(at, &group, &view);
                let kind = Kind::Group {
                    group: group.to_string(),
                    state: view.state.to_owned(),
                    generation: view.generation,
                };
                self.add_loaded(at, proc.0, kind);
            }
        }
    }

    fn add_loaded(&mut self, at: SimTime, proc: u32, kind: Kind) {
        self.film.facts.push(Fact { cluster: Some(self.selected), ..Fact::new(at, Some(proc), kind) });
    }
}
