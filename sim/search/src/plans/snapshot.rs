//! The state of a run between two steps, as far as the choice of faults and moments needs it.

use std::collections::{BTreeMap, BTreeSet};

use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC};
use broker_core::event::PartitionState;
use broker_core::raft::METADATA_TOPIC;
use scenario::Target;
use sim::observer::milestones::Milestone;
use sim::runner::environment::view::SimView;
use sim::runner::steps::evaluate::View;
use world::{ProcState, SimTime};

pub type PartitionKey = (String, i32);

pub struct Snapshot {
    pub now: SimTime,
    /// The nodes that run, or are about to.
    pub running: BTreeSet<String>,
    pub active_controller: Option<String>,
    /// The one that `follower_of` selects.
    pub standby_controller: Option<String>,
    pub partitions: BTreeMap<PartitionKey, Partition>,
    /// Those of the whole run.
    pub milestones: Vec<(SimTime, Milestone)>,
    /// True if the last step has waited in vain.
    pub gave_up: bool,
}

pub struct Partition {
    pub state: PartitionState,
    /// The highest among the running replicas.
    pub log_end: i64,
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
            let ends = state.replicas.iter().filter_map(|broker| view.log_end(*broker, &key.0, key.1));
            (key.clone(), Partition { state: state.clone(), log_end: ends.max().unwrap_or(0) })
        };

        Snapshot {
            now: view.world.now(),
            running: runner
                .scenario
                .cluster
                .nodes
                .iter()
                .map(|node| node.name.clone())
                .filter(runs)
                .collect(),
            active_controller: selected(Target::ActiveController),
            standby_controller: selected(Target::FollowerOf(METADATA_TOPIC.to_owned(), 0)),
            partitions: runner.observer.cluster.partitions.iter().map(partition).collect(),
            milestones: runner.observer.milestones.as_ref().expect("a search records milestones").0.clone(),
            gave_up: runner.reports.last().is_some_and(|step| step.gave_up),
        }
    }

    pub fn partitions_of(&self, topic: &str) -> impl Iterator<Item = &Partition> + use<'_> {
        let all = (topic.to_owned(), 0)..=(topic.to_owned(), i32::MAX);
        self.partitions.range(all).map(|(_, partition)| partition)
    }

    /// Returns the number of records that clients have written.
    pub fn written(&self) -> i64 {
        let of_users = self.partitions.iter().filter(|((topic, _), _)| !is_internal(topic));
        of_users.map(|(_, partition)| partition.log_end).sum()
    }
}

/// Returns true for a topic to which no client may write.
pub fn is_internal(topic: &str) -> bool {
    [GROUP_TOPIC, TRANSACTION_TOPIC].contains(&topic)
}
