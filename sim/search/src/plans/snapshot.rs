//! The state of a run between two steps, as far as the choice of faults and moments needs it.

use std::collections::{BTreeMap, BTreeSet};

use broker_core::event::PartitionState;
use broker_core::raft::METADATA_TOPIC;
use scenario::Target;
use sim::runner::environment::view::SimView;
use sim::runner::steps::evaluate::View;
use world::{ProcState, SimTime};

use super::settings::is_internal;

pub type PartitionKey = (String, i32);

pub struct Snapshot {
    pub now: SimTime,
    /// The nodes and the processes of clients that run, or are about to.
    pub running: BTreeSet<String>,
    pub active_controller: Option<String>,
    /// The one that `follower_of` selects.
    pub standby_controller: Option<String>,
    /// For each client, the running process that has handled the most messages.
    pub busiest_processes: BTreeMap<String, String>,
    pub partitions: BTreeMap<PartitionKey, Partition>,
    /// True if the last step has waited in vain.
    pub gave_up: bool,
}

pub struct Partition {
    pub state: PartitionState,
    /// The log end of each replica that runs, in the order of the replicas.
    pub ends: Vec<Option<i64>>,
    /// 0 without a leader that runs.
    pub high_watermark: i64,
}

impl Partition {
    pub fn log_end(&self) -> i64 {
        self.ends.iter().flatten().copied().max().unwrap_or(0)
    }

    /// Returns true if one follower in the ISR has less than another.
    pub fn has_lagging_follower(&self) -> bool {
        let state = &self.state;
        let followers = state
            .replicas
            .iter()
            .zip(&self.ends)
            .filter(|(id, _)| **id != state.leader && state.isr.contains(id));
        BTreeSet::from_iter(followers.filter_map(|(_, end)| *end)).len() > 1
    }

    /// Returns true if a replica that runs lacks a record.
    pub fn has_uncopied_write(&self) -> bool {
        self.ends.iter().flatten().any(|end| *end < self.log_end())
    }
}

impl Snapshot {
    pub fn of(view: &SimView<'_>) -> Snapshot {
        let runner = view.runner;
        let runs = |name: &String| {
            let state = view.world.proc(name).map(|proc| view.world.state(proc));
            !matches!(state, None | Some(ProcState::Down | ProcState::Halted | ProcState::Paused))
        };
        let selected = |target: Target| view.resolve_names(&target).ok()?.pop();
        let partition = |(key, state): (&PartitionKey, &PartitionState)| {
            let ends = state.replicas.iter().map(|broker| view.log_end(*broker, &key.0, key.1)).collect();
            let high_watermark = view.offsets(state.leader, &key.0, key.1).map_or(0, |it| it.high_watermark);
            (key.clone(), Partition { state: state.clone(), ends, high_watermark })
        };
        let busiest = |client: &scenario::Client| {
            let handled = |name: &String| runner.observer.stats(name).map_or(0, |it| it.sent + it.received);
            let process = client.processes().into_iter().rev().filter(runs).max_by_key(handled)?;
            Some((client.name.clone(), process))
        };

        let nodes = runner.scenario.cluster.nodes.iter().map(|node| node.name.clone());
        let processes = runner.scenario.clients.iter().flat_map(scenario::Client::processes);
        Snapshot {
            now: view.world.now(),
            running: nodes.chain(processes).filter(runs).collect(),
            active_controller: selected(Target::ActiveController),
            standby_controller: selected(Target::FollowerOf(METADATA_TOPIC.to_owned(), 0)),
            busiest_processes: runner.scenario.clients.iter().filter_map(busiest).collect(),
            partitions: runner.observer.cluster.partitions.iter().map(partition).collect(),
            gave_up: runner.reports.last().is_some_and(|step| step.gave_up),
        }
    }

    pub fn partitions_of(&self, topic: &str) -> impl Iterator<Item = &Partition> + use<'_> {
        let all = (topic.to_owned(), 0)..=(topic.to_owned(), i32::MAX);
        self.partitions.range(all).map(|(_, partition)| partition)
    }

    /// Returns the number of records in the users' topics that `selects` accepts.
    pub fn written(&self, selects: impl Fn(&String) -> bool) -> i64 {
        let of_users = self.partitions.iter().filter(|((topic, _), _)| !is_internal(topic) && selects(topic));
        of_users.map(|(_, partition)| partition.log_end()).sum()
    }
}

/// Returns a name such as `orders-0`.
pub fn name((topic, index): &PartitionKey) -> String {
    format!("{topic}-{index}")
}
