//! The film of a scenario with named clusters: prefixes for names.

use std::sync::Arc;

use broker_core::event::ConfigResource;
use scenario::ClusterId;

use super::Film;
use super::format::Kind;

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
                Kind::Topic { topic: name, .. }
                | Kind::Group { group: name, .. }
                | Kind::Joined { group: name, .. }
                | Kind::Left { group: name, .. }
                | Kind::Assigned { group: name, .. } => *name = format!("{}/{name}", prefix(cluster)),
                Kind::Setting { resource: ConfigResource::Topic(name), .. } => qualify(name, cluster),
                _ => {}
            }
        }
    }
}
