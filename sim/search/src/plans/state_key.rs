//! Tells which states of a run are equal, so that only the first of them is searched further.
//!
//! Most paths lead to a state that another has reached: it does not matter whether a broker that is back in sync was killed
//! or lost its power. A key has the roles, the faults in effect, who has the committed records, and all harm so far. It has
//! no names of nodes, no times and no offsets. Whatever it omits can hide a counter-example.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hash;

use scenario::NodeDef;
use scenario::condition::Input;
use sim::runner::environment::view::SimView;
use sim::runner::steps::evaluate::{View, evaluate};
use xxhash_rust::xxh3::Xxh3Default;

use super::branch::Branch;
use super::probes::group_of;
use super::settled::{Reach, has_waiting_client};
use super::snapshot::{Partition, PartitionKey, Snapshot};
use super::tree::Tree;

/// The states that have been searched further, each with the fewest faults that have led to it.
#[derive(Clone, Default)]
pub struct Visited(BTreeMap<u128, usize>);

impl Visited {
    /// Returns false if the state has been reached with as few faults before.
    pub fn is_new(&mut self, key: u128, faults: usize) -> bool {
        let known = self.0.entry(key).or_insert(usize::MAX);
        let is_new = faults < *known;
        *known = faults.min(*known);
        is_new
    }

    /// Returns the states that need exactly that many faults.
    pub fn keys_after(&self, faults: usize) -> impl Iterator<Item = u128> {
        self.0.iter().filter(move |(_, fewest)| **fewest == faults).map(|(key, _)| *key)
    }
}

/// What follows a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Future {
    Faults,
    OnlyRepairs,
}

pub fn key(tree: &Tree, branch: &Branch, view: &SimView<'_>, future: Future) -> u128 {
    let state = Snapshot::of(view);
    let partitions = Vec::from_iter(state.partitions.iter().filter(|(key, _)| tree.traffic.matters(key)));
    let committed = Vec::from_iter(partitions.iter().map(|(key, now)| {
        let earlier = branch.faults.iter().filter_map(|(_, before)| before.partitions.get(key));
        earlier.chain([*now]).map(|it| it.high_watermark).max()
    }));

    let of_node = |node: &NodeDef| {
        let hits = |aim: &&super::Aim| aim.nodes.contains(&node.name);
        let in_effect = BTreeSet::from_iter(
            branch.faults_in_effect().filter(hits).map(|it| (it.kind.name(), &it.variant)),
        );
        // A node that has been away has other epochs and checkpoints, which only a further fault can bring to light.
        let was_hit = future == Future::Faults && branch.aims().any(|aim| hits(&aim));
        let replicas = partitions
            .iter()
            .zip(&committed)
            .map(|((key, now), mark)| replica(node, key, now, *mark, branch));
        let name = (!tree.uses_symmetry).then_some(&node.name);
        let is_active = state.active_controller.as_ref() == Some(&node.name);
        let own = (name, tree.profiles[&node.name], view.node_state(&node.name), is_active);
        hash(&(own, in_effect, was_hit, Vec::from_iter(replicas)))
    };
    let mut nodes = Vec::from_iter(view.runner.scenario.cluster.nodes.iter().map(of_node));
    nodes.sort_unstable();

    // What comes next in an unsettled run depends on the timers, which the moment and the last fault stand for.
    let is_calm =
        !has_waiting_client(view, &tree.subjects, false) && !Reach::of(view).has_pending_timer(&tree.traffic);
    let moment = branch.moment.as_ref().filter(|_| !is_calm).map(|it| (it.kind, &it.detail));
    let dead_clients = branch.faults_in_effect().filter(|aim| aim.nodes.is_empty()).map(|aim| aim.name());
    hash(&(future, nodes, moment, BTreeSet::from_iter(dead_clients), harm(tree, branch, view)))
}

/// Returns the roles of a replica, and whether it has all committed records. One that is down has what it had before.
fn replica(
    node: &NodeDef,
    key: &PartitionKey,
    now: &Partition,
    committed: Option<i64>,
    branch: &Branch,
) -> Option<[bool; 5]> {
    let state = &now.state;
    let index = state.replicas.iter().position(|id| *id == node.id)?;
    let earlier = branch.faults.iter().rev().filter_map(|(_, before)| before.partitions.get(key));
    let end = [now].into_iter().chain(earlier).find_map(|it| *it.ends.get(index)?);

    let [in_isr, in_elr, was_in_elr] =
        [&state.isr, &state.elr, &state.last_known_elr].map(|it| it.contains(&node.id));
    Some([state.leader == node.id, in_isr, in_elr, was_in_elr, end >= committed])
}

/// Returns a hash of all that the plan would be judged for, if it ended now.
fn harm(tree: &Tree, branch: &Branch, view: &SimView<'_>) -> u128 {
    let scenario = &view.runner.scenario;
    let validated = view.runner.validated_against_logs(view.world);
    let findings = validated.observer.findings().into_iter();
    let findings = findings.map(|(_, it)| (it.violation.checker.name(), it.violation.subject.to_string()));

    let groups = BTreeSet::from_iter(scenario.clients.iter().filter_map(|client| group_of(&client.kind)));
    let has_missed = Vec::from_iter(groups.into_iter().map(|group| !view.account(group).unread.is_empty()));
    let expectations = scenario.finally.expect.iter().filter(|it| !it.depends_on(Input::WholeLogs));
    let holds = Vec::from_iter(expectations.map(|condition| evaluate(condition, view).holds));

    let longest = view.runner.observer.outages.longest(view.world.now(), |_, _| true);
    let is_long =
        branch.aims().all(super::Aim::is_noticed_at_once) && longest > tree.options.max_outage.as_secs_f64();
    let stops = Vec::from_iter(branch.stops.keys());
    hash(&(BTreeSet::from_iter(findings), has_missed, holds, is_long && stops.is_empty(), stops))
}

fn hash(value: &impl Hash) -> u128 {
    let mut hasher = Xxh3Default::new();
    value.hash(&mut hasher);
    hasher.digest128()
}
