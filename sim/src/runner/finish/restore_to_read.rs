//! Brings the cluster back after the last step if acknowledged messages could not be read otherwise. A message in an
//! offline partition may be on its disk or not, and only a running leader can tell.
//!
//! The brokers start in stages. A partition's *heir* is a replica with the last leader's whole log, and its *rivals* are
//! the replicas that lack a part of that log. Heirs start before rivals, so that no rival wins an unclean election.

use account::Tone;
use checkers::history::PartitionIndex;
use scenario::ClusterId;
use wire::sans_io::Nanos;
use wire::sorted::SortedSet;
use world::World;

use crate::runner::environment::view::SimView;
use crate::runner::environment::{ClusterProbe, ConditionInputs, Environment};
use crate::runner::recovery::damage::PartitionKey;
use crate::runner::{RunFailure, ScenarioRunner};

/// A partition with acknowledged messages that has no leader, or an open transaction.
pub(super) struct Unreadable {
    cluster: ClusterId,
    key: PartitionKey,
    leader_epoch: i32,
    /// If it has no leader: the name of a broker whose disk has the whole log of the last one.
    heir: Option<String>,
    /// The names of the replicas that lack a part of that log.
    rivals: Vec<String>,
}

impl ScenarioRunner {
    /// Returns the partitions that need a restored cluster. There are none if the scenario has restored it already.
    pub(super) fn unreadable_partitions(&self, probe: &impl ClusterProbe) -> Vec<Unreadable> {
        let mut all = Vec::new();
        if self.must_recover() {
            return all;
        }

        self.inspect_each_cluster(|runner| {
            let balances = runner.observer.checkers.ledger.balances();
            let written = balances.filter(|(.., balance)| balance.acknowledged > 0);
            let written: SortedSet<PartitionIndex> = written.map(|(at, ..)| at).collect();
            all.extend(written.iter().filter_map(|at| runner.unreadable(probe, *at)));
        });
        all
    }

    fn unreadable(&self, probe: &impl ClusterProbe, at: PartitionIndex) -> Option<Unreadable> {
        let checkers = &self.observer.checkers;
        let partition = checkers.partition_of(at);
        let (topic, index) = (&*partition.topic, partition.partition);
        let key = (topic.to_owned(), index);
        let state = self.observer.cluster.partitions.get(&key)?;

        let is_offline = !probe.has_running_leader(self, topic, index);
        if !is_offline
            && !checkers.awaits_takeover(topic, index)
            && !probe.has_open_transaction(self, topic, index)
        {
            return None;
        }

        let heir = checkers.intact_copy(topic, index).filter(|_| is_offline).map(|(id, _)| id);
        let name =
            |id: i32| Some(self.scenario.cluster.nodes.iter().find(|node| node.id == id)?.name.clone());
        Some(Unreadable {
            cluster: self.selected(),
            key,
            leader_epoch: state.leader_epoch,
            heir: heir.and_then(name),
            rivals: state
                .replicas
                .iter()
                .copied()
                .filter(|id| !checkers.has_intact_copy(*id, topic, index))
                .filter_map(name)
                .collect(),
        })
    }

    /// Heals all faults, starts all nodes, and waits for them.
    pub(super) async fn restore_to_read<E: Environment>(
        &mut self,
        env: &mut E,
        unreadable: &[Unreadable],
    ) -> Result<(), RunFailure> {
        let text = "is restored, so that its messages can be checked".to_owned();
        self.observer.add_entry(env.now(), "cluster", text, Tone::Plain);
        if env.simulator().is_some() {
            self.time_limit = self.time_limit.max(self.scenario.recovery_limit);
        }

        // A stale replica that came up first could win an unclean election, and lose what the steps have not lost.
        let mut waiting: Vec<&Unreadable> = unreadable.iter().filter(|it| it.heir.is_some()).collect();
        while !waiting.is_empty() {
            let is_harmless = |it: &&Unreadable| {
                waiting.iter().flat_map(|other| &other.rivals).all(|rival| it.heir.as_ref() != Some(rival))
            };
            let (first, later): (Vec<_>, Vec<_>) = waiting.iter().copied().partition(is_harmless);
            // If each heir is another's rival, no order is safer than any other.
            let (first, later) = if first.is_empty() { (later, first) } else { (first, later) };
            self.start_heirs(env, &first, &waiting).await?;
            waiting = later;
        }

        self.restore_cluster(env).await?;
        for id in self.cluster_ids() {
            self.select(id);
            self.await_rest(env).await?;

            let Some(simulation) = env.simulator() else { continue };
            let world = simulation.world();
            for Unreadable { key, .. } in unreadable.iter().filter(|it| it.cluster == id) {
                if self.is_offline_without_cause(world, key) {
                    self.observer.checkers.mark_offline_without_cause(&key.0, key.1);
                }
            }
        }
        Ok(())
    }

    /// Returns true if a partition of a restored cluster has no leader, and the scenario has left nothing of it broken.
    fn is_offline_without_cause(&self, world: &World, key: &PartitionKey) -> bool {
        let Some(state) = self.observer.cluster.partitions.get(key) else { return false };
        let nodes = self.scenario.cluster.nodes.iter();
        let mut needed = nodes.filter(|node| node.controller || state.replicas.contains(&node.id));

        !world.has_running_leader(self, &key.0, key.1)
            && !self.damage(&SimView { runner: self, world }).blocks_reads(key)
            && !self.is_metadata_broken(world.now())
            && !needed.any(|node| self.is_left_broken(world, node))
    }

    /// Starts the heirs of some partitions and gives them time to take over. Controllers start too, except those that
    /// are also a stale replica of a `waiting` partition.
    async fn start_heirs<E: Environment>(
        &mut self,
        env: &mut E,
        partitions: &[&Unreadable],
        waiting: &[&Unreadable],
    ) -> Result<(), RunFailure> {
        let is_heir = |name: &String| partitions.iter().any(|it| it.heir.as_ref() == Some(name));
        let is_rival = |name: &String| waiting.iter().any(|it| it.rivals.contains(name));
        self.restore_nodes(env, |node| is_heir(&node.name) || node.controller && !is_rival(&node.name))
            .await?;

        let deadline = env.now() + Nanos(self.scenario.finally.catch_up_time().0);
        for Unreadable { cluster, key, leader_epoch, .. } in partitions {
            self.select(*cluster);
            self.advance(env, deadline, &ConditionInputs::metadata(), |runner, probe| {
                runner.observer.cluster.partitions.get(key).is_none_or(|state| {
                    state.leader_epoch > *leader_epoch && probe.has_running_leader(runner, &key.0, key.1)
                })
            })?;
        }
        Ok(())
    }
}
