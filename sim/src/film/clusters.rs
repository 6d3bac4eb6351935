//! The film of a scenario with named clusters: prefixes for names, and the part that concerns one cluster.

use std::sync::Arc;

use super::Film;
use super::fact::FactKind;
use crate::scenario::ClusterId;

impl Film {
    /// Prefixes all topics and groups with their cluster, as reports do. Node ids stay those of their own cluster.
    pub(super) fn qualify_names(&mut self) {
        if self.clusters.is_empty() {
            return;
        }
        let prefix = |cluster: ClusterId| &self.clusters[cluster.index()];
        let qualify =
            |name: &mut Arc<str>, cluster: ClusterId| *name = format!("{}/{name}", prefix(cluster)).into();
        for (partition, cluster) in self.partitions.iter_mut().zip(&self.partition_clusters) {
            qualify(&mut partition.topic, *cluster);
        }
        for (group, cluster) in self.groups.iter_mut().zip(&self.group_clusters) {
            qualify(group, *cluster);
        }
        for fact in &mut self.facts {
            let Some(cluster) = fact.cluster else { continue };
            match &mut fact.kind {
                FactKind::Topic { topic: name, .. }
                | FactKind::Group { group: name, .. }
                | FactKind::Joined { group: name, .. }
                | FactKind::Left { group: name, .. }
                | FactKind::Assigned { group: name, .. } => qualify(name, cluster),
                FactKind::Setting { resource, .. } => {
                    if let Some(topic) = resource.strip_prefix("topic ") {
                        *resource = format!("topic {}/{topic}", prefix(cluster));
                    }
                }
                _ => {}
            }
        }
    }

    /// Returns a copy without the partition changes and groups of the other clusters, so that node ids are unique.
    /// Its facts have no causes.
    pub fn of_cluster(&self, id: ClusterId) -> Film {
        let mut film = self.clone();
        film.facts.retain(|fact| {
            fact.cluster.is_none_or(|cluster| cluster == id)
                || matches!(fact.kind, FactKind::Process(_) | FactKind::Violation { .. })
        });
        film.facts.iter_mut().for_each(|fact| fact.cause = None);
        film
    }
}
