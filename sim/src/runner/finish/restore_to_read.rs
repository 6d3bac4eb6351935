//! Brings the cluster back after the last step if acknowledged messages could not be read otherwise. A message in an
//! offline partition may be on its disk or not, and only a running leader can tell.

use checkers::history::PartitionIndex;
use reports::Tone;
use wire::sorted::SortedSet;

use crate::runner::environment::{ClusterProbe, Environment};
use crate::runner::{RunFailure, ScenarioRunner};

impl ScenarioRunner {
    /// Returns true if acknowledged messages are in a partition without a leader, or may be behind an open transaction.
    pub(super) fn has_unreadable_messages(&self, probe: &impl ClusterProbe) -> bool {
        if self.must_recover() {
            return false;
        }

        let mut is_found = false;
        self.inspect_each_cluster(|runner| {
            let checkers = &runner.observer.checkers;
            let written = checkers.ledger.balances().filter(|(.., balance)| balance.acknowledged > 0);
            let written: SortedSet<PartitionIndex> = written.map(|(at, ..)| at).collect();

            is_found |= written.iter().any(|at| {
                let partition = checkers.partition_of(*at);
                let (topic, index) = (&*partition.topic, partition.partition);
                let exists = runner.observer.cluster.partitions.contains_key(&(topic.to_owned(), index));
                exists
                    && (!probe.has_running_leader(runner, topic, index)
                        || checkers.awaits_takeover(topic, index)
                        || probe.has_open_transaction(runner, topic, index))
            });
        });
        is_found
    }

    /// Heals all faults, starts all nodes, and waits for them.
    pub(super) async fn restore_to_read<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        let text = "is restored, so that its messages can be checked".to_owned();
        self.observer.add_entry(env.now(), "cluster", text, Tone::Plain);
        self.restore_cluster(env).await?;
        if env.simulator().is_some() {
            self.time_limit = self.scenario.recovery_limit;
        }

        for id in self.cluster_ids() {
            self.select(id);
            self.await_rest(env).await?;
        }
        Ok(())
    }
}
