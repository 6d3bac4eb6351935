//! The state that expectations are evaluated against, taken from the observer and directly from the nodes.

use broker_core::coordinator::group::GroupView;
use broker_core::raft::ReplicaKey;
use scenario::Target;
use world::{LogView, ProcId, ProcState, World};

use crate::observer::logs::LogContent;
use crate::runner::ScenarioRunner;
use crate::runner::TargetError;
use crate::runner::steps::evaluate::{GroupSnapshot, GroupUnavailable, LeaderOffsets, QuorumView, View};

/// A read-only view of a run between two simulation steps.
pub struct SimView<'a> {
    pub runner: &'a ScenarioRunner,
    pub world: &'a World,
}

impl SimView<'_> {
    /// Returns the host and the log of a partition on a running broker. Until that broker has registered, the
    /// leader and the ISR in the metadata refer to its previous process, so its logs do not count.
    fn replica(&self, broker: i32, topic: &str, partition: i32) -> Option<(u32, LogView<'_>)> {
        let proc = *self.runner.observer.cluster.nodes.get(&broker)?;
        let node = self.world.node_view(proc).filter(|node| node.is_registered())?;
        Some((self.world.host_of(proc), node.log(topic, partition)?))
    }

    fn leader(&self, topic: &str, partition: i32) -> Option<i32> {
        Some(self.runner.observer.cluster.partitions.get(&(topic.to_owned(), partition))?.leader)
    }

    /// Returns a replica's log end offset, if its broker is running.
    pub fn log_end(&self, broker: i32, topic: &str, partition: i32) -> Option<i64> {
        Some(self.replica(broker, topic, partition)?.1.end)
    }

    /// Returns the log of a partition's leader, if that broker runs.
    pub fn log(&self, topic: &str, partition: i32) -> Option<LogView<'_>> {
        Some(self.replica(self.leader(topic, partition)?, topic, partition)?.1)
    }

    /// Returns a group's state, if its coordinator is running.
    pub(crate) fn group_state(&self, group: &str) -> Option<String> {
        self.group_view(group).map(|view| view.state.to_owned())
    }

    /// Returns the position of a consumer process in a partition, or 0 if it has none yet.
    pub fn position(&self, process: &str, topic: &str, partition: i32) -> i64 {
        let client = self.world.proc(process).and_then(|proc| self.world.client(proc));
        let partition = client::TopicPartition::new(topic, partition);
        let position = match client {
            Some(client::Process::Consumer(consumer)) => consumer.consumer().position(&partition),
            _ => self.runner.observer.follower().and_then(|it| it.position(process, &partition)),
        };
        position.unwrap_or(0)
    }

    /// Returns whether a partition has an open transaction, or `None` if it has no running leader.
    pub fn has_open_transaction(&self, topic: &str, partition: i32) -> Option<bool> {
        self.log(topic, partition).map(|log| log.last_stable_offset < log.high_watermark)
    }

    /// Returns the first offset and producer id of each open transaction in a partition. Empty without a
    /// running leader.
    pub(crate) fn open_transaction_starts(&self, topic: &str, partition: i32) -> Vec<(i64, i64)> {
        let proc =
            self.leader(topic, partition).and_then(|leader| self.runner.observer.cluster.nodes.get(&leader));
        let node = proc.and_then(|proc| self.world.node_view(*proc));
        node.map_or_else(Vec::new, |node| node.open_transactions(topic, partition))
    }

    /// Returns the content of the leader's log, if the leader is running.
    pub fn content(&self, topic: &str, partition: i32) -> Option<LogContent> {
        let (host, log) = self.replica(self.leader(topic, partition)?, topic, partition)?;
        let open = self.open_transaction_starts(topic, partition).into_iter().map(|(since, _)| since).min();
        Some(LogContent::parse(self.world.log_segments(host, log.dir), log.start, log.end, open))
    }

    /// Returns the concatenated bytes of all log segments of a replica.
    fn log_bytes(&self, broker: i32, topic: &str, partition: i32) -> Option<Vec<u8>> {
        let (host, log) = self.replica(broker, topic, partition)?;
        Some(self.world.log_segments(host, log.dir))
    }
}

impl View for SimView<'_> {
    fn runner(&self) -> &ScenarioRunner {
        self.runner
    }

    fn offsets(&self, leader: i32, topic: &str, partition: i32) -> Option<LeaderOffsets> {
        let (_, log) = self.replica(leader, topic, partition)?;
        Some(LeaderOffsets { start: log.start, end: log.end, high_watermark: log.high_watermark })
    }

    fn have_different_ends(&self, brokers: &[i32], topic: &str, partition: i32) -> Option<bool> {
        let mut ends = brokers.iter().map(|broker| self.log_end(*broker, topic, partition));
        let first = ends.next()??;
        ends.find(|end| *end != Some(first)).map_or(Some(false), |other| other.map(|_| true))
    }

    fn coordinated_group(&self, name: &str) -> Result<GroupSnapshot, GroupUnavailable> {
        let view = self
            .group_view(name)
            .ok_or_else(|| GroupUnavailable::NoCoordinator { group: name.to_owned() })?;
        Ok(GroupSnapshot {
            state: view.state.to_owned(),
            generation: view.generation,
            members: view.members.into_iter().map(|it| (it.client_id.to_string(), it.partitions)).collect(),
            committed: view.committed,
        })
    }

    fn now(&self) -> u64 {
        self.world.now().0
    }

    fn same_log(&self, topic: &str, partition: i32) -> Option<bool> {
        let state = self.runner.observer.cluster.partitions.get(&(topic.to_owned(), partition))?;
        let mut all = state.isr.iter().map(|broker| self.log_bytes(*broker, topic, partition));
        let first = all.next()??;
        for other in all {
            if other? != first {
                return Some(false);
            }
        }
        Some(true)
    }

    fn printed(&self, name: &str) -> Option<String> {
        let names = self.runner.resolve(self.world, &Target::Name(name.to_owned())).ok()?;
        self.runner.observer.printed(names.iter().map(|name| self.world.proc(name)))
    }

    fn node_state(&self, name: &str) -> String {
        let Some(proc) = self.world.proc(name) else { return "down".to_owned() };
        match self.world.state(proc) {
            ProcState::Running => match self.world.node_view(proc) {
                // The controller decides whether a broker is fenced, so the broker's own state does not show
                // it.
                Some(node) => match node.state() {
                    broker_core::node::NodeState::Starting => "starting",
                    broker_core::node::NodeState::Stopping => "stopping",
                    _ if self.is_fenced(proc) => "fenced",
                    _ => "running",
                }
                .to_owned(),
                None => "running".to_owned(),
            },
            other => other.to_string(),
        }
    }

    fn account(&self, group: &str) -> crate::runner::GroupAccount {
        self.runner.group_account(self.world, group, self.committed_offsets(group))
    }

    fn quorum(&self) -> QuorumView {
        let mut view = QuorumView::default();
        let controllers = self.runner.scenario.cluster.nodes.iter().filter(|n| n.controller);
        let members: Vec<_> = controllers
            .clone()
            .filter_map(|n| {
                let node = self.world.node_view(*self.runner.observer.cluster.nodes.get(&n.id)?)?;
                Some((n.id, node.quorum_member()))
            })
            .collect();
        view.epoch = members.iter().map(|(_, member)| member.epoch).max().unwrap_or(0);
        let leader = members.iter().find(|(_, member)| member.is_leader && member.epoch == view.epoch);
        // Without a leader, use the most advanced controller. If none is running, use the scenario's voters.
        let latest = leader.or(members.iter().max_by_key(|(_, member)| (member.epoch, member.log_end)));
        view.voters = match latest {
            Some((_, member)) => member.voters.ids().collect(),
            None => controllers.filter(|n| n.voter).map(|n| n.id).collect(),
        };
        if let Some((id, leader)) = leader {
            view.leader = Some(*id);
            // For a voter that is down, has a different directory id or does not follow this leader, use the
            // offset of its last fetch.
            let ends = leader.progress.iter().map(|(key, fetched)| {
                let following = members.iter().find(|(node, member)| {
                    key.matches(ReplicaKey::new(*node, member.directory_id))
                        && (member.leader, member.epoch) == (leader.leader, leader.epoch)
                });
                following.map_or(*fetched, |(_, member)| member.log_end)
            });
            view.lag = Some(leader.log_end - ends.fold(leader.log_end, i64::min));
        }
        view
    }

    fn mirrors(&self) -> Vec<account::MirrorReport> {
        self.runner.mirror_reports(self.world)
    }

    fn resolve(&self, target: &Target) -> Result<Vec<i32>, TargetError> {
        self.runner.resolve_node_ids(self.world, target)
    }

    fn resolve_names(&self, target: &Target) -> Result<Vec<String>, TargetError> {
        self.runner.resolve(self.world, target)
    }
}

impl SimView<'_> {
    /// Returns a group's state from the coordinator with the highest epoch.
    pub fn group_view(&self, group: &str) -> Option<GroupView> {
        let nodes =
            self.runner.observer.cluster.nodes.values().filter_map(|proc| self.world.node_view(*proc));
        nodes.filter_map(|node| node.group(group)).max_by_key(|(epoch, _)| *epoch).map(|(_, view)| view)
    }

    /// Returns true if a broker is fenced in the newest metadata image of any running node.
    fn is_fenced(&self, proc: ProcId) -> bool {
        let observer = &self.runner.observer;
        let nodes = &observer.state_of(observer.cluster_of(proc)).nodes;
        let Some((id, _)) = nodes.iter().find(|(_, known)| **known == proc) else { return false };

        let images = nodes.values().filter_map(|proc| self.world.node_view(*proc)).map(|node| node.image());
        let newest = images.max_by_key(|image| image.offset);
        newest.and_then(|image| image.broker(*id)).is_some_and(|broker| broker.fenced)
    }
}
