//! Keeps one state and one set of checkers for each cluster.
//!
//! The observer's own fields are those of the selected cluster, and those of the others are parked. So no key needs a
//! cluster id, and a scenario with one cluster pays one branch for each step of the world.

use std::mem::swap;

use checkers::suite::{Checkers, Finding, Nodes};
use history::ClusterState;
use scenario::{ClusterId, Scenario};
use world::{ProcId, World};

use super::Observer;
use crate::observer::damage::DamageEvents;
use crate::observer::group_history::GroupHistory;
use crate::observer::groups::Processing;

/// The fields of an [`Observer`] that each cluster has for itself, while that cluster is not selected.
#[derive(Clone)]
pub(super) struct ParkedCluster {
    id: ClusterId,
    cluster: ClusterState,
    checkers: Box<Checkers>,
    processing: Processing,
    damage: DamageEvents,
    voter_removals: Vec<ProcId>,
    group_history: Option<Box<GroupHistory>>,
}

impl ParkedCluster {
    pub(super) fn new(scenario: &Scenario) -> ParkedCluster {
        ParkedCluster {
            id: scenario.cluster.id,
            cluster: ClusterState::default(),
            checkers: Box::new(Checkers::new(scenario)),
            processing: Processing::default(),
            damage: DamageEvents::default(),
            voter_removals: Vec::new(),
            group_history: None,
        }
    }
}

impl Observer {
    pub fn selected(&self) -> ClusterId {
        self.selected
    }

    pub(crate) fn cluster_ids(&self) -> impl Iterator<Item = ClusterId> + use<> {
        (0..=self.parked.len() as u8).map(ClusterId)
    }

    /// Makes the observer's fields those of a cluster. Steps use `ScenarioRunner::select`.
    pub(crate) fn select(&mut self, id: ClusterId) {
        let Some(parked) = self.parked.iter_mut().find(|parked| parked.id == id) else { return };
        swap(&mut self.selected, &mut parked.id);
        swap(&mut self.cluster, &mut parked.cluster);
        swap(&mut self.checkers, &mut parked.checkers);
        swap(&mut self.clients.processing, &mut parked.processing);
        swap(&mut self.damage, &mut parked.damage);
        swap(&mut self.voter_removals, &mut parked.voter_removals);
        swap(&mut self.group_history, &mut parked.group_history);
        if let Some(export) = &mut self.export {
            export.select(id);
        }
        if let Some(builder) = self.recorder.builder() {
            builder.select(id);
        }
    }

    /// Calls `action` while a cluster is selected.
    pub fn in_cluster<T>(&mut self, id: ClusterId, action: impl FnOnce(&mut Observer) -> T) -> T {
        let previous = self.selected;
        self.select(id);
        let result = action(self);
        self.select(previous);
        result
    }

    fn parked(&self, id: ClusterId) -> Option<&ParkedCluster> {
        self.parked.iter().find(|parked| parked.id == id)
    }

    pub(crate) fn state_of(&self, id: ClusterId) -> &ClusterState {
        self.parked(id).map_or(&self.cluster, |parked| &parked.cluster)
    }

    pub(crate) fn checkers_of(&self, id: ClusterId) -> &Checkers {
        self.parked(id).map_or(&*self.checkers, |parked| &*parked.checkers)
    }

    pub(crate) fn checkers_of_mut(&mut self, id: ClusterId) -> &mut Checkers {
        self.parked
            .iter_mut()
            .find(|parked| parked.id == id)
            .map_or(&mut *self.checkers, |parked| &mut *parked.checkers)
    }

    /// Returns the cluster of a node, or the one that a client or a command uses now.
    pub fn cluster_of(&self, proc: ProcId) -> ClusterId {
        let process = self.roles.get(proc.0 as usize).and_then(Option::as_ref);
        process.map_or(self.selected, |process| process.cluster)
    }

    /// Returns the findings of all clusters, in the order of the timeline.
    pub fn findings(&self) -> Vec<(ClusterId, &Finding)> {
        let mut all: Vec<(ClusterId, usize)> = Vec::new();
        for id in self.cluster_ids() {
            all.extend((0..self.checkers_of(id).findings.len()).map(|index| (id, index)));
        }
        if !self.parked.is_empty() {
            all.sort_by_cached_key(|key| {
                self.finding_order.iter().position(|known| known == key).unwrap_or(usize::MAX)
            });
        }
        let findings = all.into_iter().map(|(id, index)| (id, &self.checkers_of(id).findings[index]));
        findings.filter(|(_, finding)| finding.count > 0).collect()
    }

    /// Returns the number of partition changes and of findings in all clusters.
    pub(crate) fn change_counts(&self) -> (u64, usize) {
        let own = (self.cluster.partition_changes, self.checkers.findings.len());
        self.parked.iter().fold(own, |(changes, findings), parked| {
            (changes + parked.cluster.partition_changes, findings + parked.checkers.findings.len())
        })
    }

    /// Returns true while a configuration change is propagating in any cluster.
    #[inline]
    pub(crate) fn config_change_pending(&self) -> bool {
        self.checkers.config_change_pending()
            || self.parked.iter().any(|parked| parked.checkers.config_change_pending())
    }

    /// [`observe`](Self::observe) for several clusters: each event is dispatched while its own cluster is selected.
    #[inline(never)]
    pub(super) fn observe_clusters(&mut self, world: &mut World) -> bool {
        let (previous, any, now) = (self.selected, world.has_events(), world.now());
        if let Some((proc, at)) = world.traffic().source {
            self.select(self.cluster_of(proc));
            if self.dispatch_traffic(world, proc, at) {
                world.clear_traffic();
            }
            self.pass_changes_to_mirrors();
        }
        if world.has_events() {
            let mut events = std::mem::take(&mut self.event_buffer);
            world.swap_events(&mut events);
            for event in &events {
                self.select(event.proc.map_or(self.selected, |proc| self.cluster_of(proc)));
                self.dispatch(Some(world), event);
                self.pass_changes_to_mirrors();
            }
            self.event_buffer = events;
        }
        self.select(previous);
        self.end_world_step(world);
        self.advance_to(now);
        for index in 0..self.parked.len() {
            let parked = &mut self.parked[index];
            let has_compared = parked.checkers.compare_isrs(Nodes { world, procs: &parked.cluster.nodes });
            if has_compared || parked.processing.due().is_some_and(|due| due <= now.0) {
                let id = parked.id;
                self.in_cluster(id, |observer| {
                    observer.collect_findings(now);
                    observer.advance_to(now);
                });
            }
        }
        any
    }
}
