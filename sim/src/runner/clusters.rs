//! Selects the cluster that the runner looks at, and moves clients from one cluster to another.
//!
//! `scenario` and the observer's state are those of the selected cluster. A step selects the cluster that it concerns,
//! and the first one is selected between steps.

use std::sync::Arc;

use scenario::{Client, ClientKind, ClusterId, Condition, Placement, Scenario, Subject};

use super::environment::ClusterProbe;
use super::{RunFailure, ScenarioRunner};

impl ScenarioRunner {
    pub fn selected(&self) -> ClusterId {
        self.observer.selected()
    }

    pub(crate) fn cluster_ids(&self) -> impl Iterator<Item = ClusterId> + use<> {
        self.observer.cluster_ids()
    }

    pub fn select(&mut self, id: ClusterId) {
        if id != self.selected() {
            self.scenario = self.scenarios[id.index()].clone();
            self.observer.select(id);
        }
    }

    /// Returns the scenario as it is seen from a cluster.
    pub fn scenario_of(&self, id: ClusterId) -> &Arc<Scenario> {
        if id == self.selected() { &self.scenario } else { &self.scenarios[id.index()] }
    }

    /// Calls `action` while a cluster is selected.
    pub fn in_cluster<T>(&mut self, id: ClusterId, action: impl FnOnce(&mut ScenarioRunner) -> T) -> T {
        let previous = self.selected();
        self.select(id);
        let result = action(self);
        self.select(previous);
        result
    }

    /// Calls `action` for each cluster, while it is selected.
    pub fn for_each_cluster(&mut self, mut action: impl FnMut(&mut ScenarioRunner)) {
        self.cluster_ids().for_each(|id| self.in_cluster(id, &mut action));
    }

    /// Like [`for_each_cluster`](Self::for_each_cluster), but works on a copy of the runner if there are several.
    pub fn inspect_each_cluster(&self, mut inspect: impl FnMut(&ScenarioRunner)) {
        if self.scenarios.len() == 1 {
            return inspect(self);
        }
        self.clone().for_each_cluster(|runner| inspect(runner));
    }

    /// Describes each condition that keeps any cluster from being healthy and idle.
    pub(crate) fn pending_in_all_clusters(&self, probe: &impl ClusterProbe) -> Vec<String> {
        let mut all = Vec::new();
        self.inspect_each_cluster(|runner| {
            all.extend(probe.pending(runner).iter().map(|text| runner.scenario.cluster.label(text)));
        });
        all
    }

    /// Returns the cluster that a process of a client uses now, or will use when it is started.
    pub(crate) fn cluster_of_process(&self, client: &Client, process: &str) -> ClusterId {
        self.moved.get(process).copied().unwrap_or(client.clusters[0])
    }

    /// Returns the cluster of a client's first process.
    pub(crate) fn cluster_of_client(&self, client: &Client) -> ClusterId {
        self.cluster_of_process(client, &client.processes()[0])
    }

    /// Makes the next incarnation of a process use another cluster.
    pub(super) fn move_process(&mut self, process: &str, placement: &Placement) -> Result<(), RunFailure> {
        let clients = &self.scenario.clients;
        let index = clients.iter().position(|client| client.processes().iter().any(|name| name == process));
        let checked = placement.check(process, index.map(|index| &clients[index]));
        checked.map_err(|error| RunFailure::in_verb("start", error))?;
        let index = index.expect("only a client passes the check");
        self.moved.insert(process.to_owned(), placement.cluster);
        for scenario in &mut self.scenarios {
            let scenario = Arc::make_mut(scenario);
            let client = &mut scenario.clients[index];
            client.add_cluster(placement.cluster);
            if let (ClientKind::Consumer { topics, .. }, Some(new)) = (&mut client.kind, &placement.topics)
                && scenario.cluster.id == placement.cluster
            {
                topics.clone_from(new);
            }
        }
        self.scenario = self.scenarios[self.selected().index()].clone();
        Ok(())
    }

    /// Returns the cluster in which a condition is evaluated, and the condition without the prefix of its subject.
    pub fn localize(&self, condition: &Condition) -> (ClusterId, Condition) {
        let mut local = condition.clone();
        let cluster = match &mut local.subject {
            Subject::Partition(name, _) | Subject::Topic(name) | Subject::Group(name) => {
                let (cluster, rest) = self.scenario.split_name(name);
                *name = rest.to_owned();
                Some(cluster)
            }
            Subject::Client(name) => {
                self.scenario.clients.iter().find_map(|client| match client.name == *name {
                    true => Some(self.cluster_of_client(client)),
                    false => client.processes().contains(name).then(|| self.cluster_of_process(client, name)),
                })
            }
            _ => condition.cluster.as_ref().and_then(|name| Some(self.scenario.cluster_named(name)?.id)),
        };
        (cluster.unwrap_or(self.selected()), local)
    }
}
