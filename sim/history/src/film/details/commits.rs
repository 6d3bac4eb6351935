//! Records the committed offsets of groups. No event reports those that a transaction commits: they are read from the
//! coordinator when the transaction is complete.

use std::sync::Arc;

use broker_core::coordinator::group::GroupView;
use broker_core::coordinator::partition_for;
use world::{SimTime, World};

use crate::film::FilmBuilder;

impl FilmBuilder {
    pub(in crate::film) fn record_commit(&mut self, at: i64, group: i64, partition: u32, offset: i64) {
        if self.film.details.committed.insert((group, partition), offset) != Some(offset) {
            self.changed_commits += 1;
        }
        self.film.commits.push([at, group, partition.into(), offset]);
    }

    /// Records the removal of a group's offset in a partition, or in all partitions.
    pub(super) fn record_removed_commit(&mut self, at: SimTime, group: i64, partition: Option<u32>) {
        let details = &mut self.film.details;
        details.committed.retain(|(of, index), _| *of != group || partition.is_some_and(|it| it != *index));
        details.removed_commits.push([at.0 as i64, group, partition.map_or(-1, i64::from)]);
    }

    /// Records the offsets that the transactions of the selected cluster have changed.
    pub(super) fn record_transactional_commits(&mut self, world: &World, at: SimTime) {
        let Some(coordinators) = self.film.details.group_coordinators.get(&self.selected) else { return };
        let count = coordinators.count;
        for (number, proc) in coordinators.of_transactional_offsets() {
            let Some(node) = world.node_view(proc) else { continue };
            for id in node.group_ids().into_iter().filter(|id| partition_for(id, count) == number) {
                if let Some((_, view)) = node.group(id) {
                    self.record_changed_offsets(at, &Arc::from(id), &view);
                }
            }
        }
    }

    /// Records those offsets of a group that differ from the last ones recorded.
    pub(super) fn record_changed_offsets(&mut self, at: SimTime, id: &Arc<str>, view: &GroupView) {
        let group = self.group(id);
        for (partition, offset) in view.committed.iter() {
            let Some(index) = self.partition_index(partition) else { continue };
            if self.film.details.committed.get(&(group, index)) != Some(offset) {
                self.record_commit(at.0 as i64, group, index, *offset);
            }
        }
    }
}
