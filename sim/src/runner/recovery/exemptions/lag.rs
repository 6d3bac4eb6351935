//! Exemptions for a group that has not read and committed everything. Each partition with lag needs its own
//! reason.

use broker_core::coordinator::group::GroupView;
use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC};
use client::TopicPartition;
use scenario::{Client, ClientKind, Scenario};
use wire::sorted::SortedSet;

use super::{
    LivenessExemption, blocks_writes, for_all, history, is_alive, is_compacted, is_keyless, markers,
    never_commits,
};
use crate::build::transactional_id;
use crate::observer::group_history::is_classic;
use crate::runner::environment::view::SimView;
use crate::runner::recovery::bounds::is_member;
use crate::runner::recovery::damage::Damage;
use crate::runner::steps::evaluate::View;

/// Returns why a group need not have read everything, if there is a reason for each of its partitions.
pub(super) fn exemption(name: &str, sim: &SimView<'_>) -> Option<LivenessExemption> {
    let members = members(name, sim);
    if members.iter().all(|client| is_consumer_without_commits(client)) {
        return Some(LivenessExemption::NeverCommits);
    }
    let damage = sim.runner.damage(sim);
    if let Some(reason) = members.iter().find_map(|client| blocked_writer_exemption(client, &damage, sim)) {
        return Some(reason);
    }
    let group = Group { name, view: sim.group_view(name)?, members, sim };
    if group.members.iter().any(|client| group.is_stuck_at_keyless_record(client)) {
        return Some(LivenessExemption::NoKeys);
    }
    for_all(group.partitions().iter().map(|partition| group.partition_exemption(partition, &damage)))
}

/// Returns the bug of Kafka by which no member of a group has a partition, if the run shows one.
pub(crate) fn abandoned_partition(
    name: &str,
    partition: &TopicPartition,
    sim: &SimView<'_>,
) -> Option<LivenessExemption> {
    Group { name, view: sim.group_view(name)?, members: members(name, sim), sim }.abandoned(partition)
}

/// Returns true if a scenario has what those bugs need: a static member, or a group with both protocols.
pub(crate) fn may_abandon_partitions(scenario: &Scenario) -> bool {
    scenario.clients.iter().filter(|client| is_classic(client)).any(|client| {
        let (ClientKind::Consumer { group: Some(group), .. } | ClientKind::Transactional { group, .. }) =
            client.kind.declared()
        else {
            return false;
        };
        client.config.contains_key("group.instance.id")
            || scenario.clients.iter().any(|other| is_member(other, group) && !is_classic(other))
    })
}

/// Returns the lag that a group may keep: trailing markers, and the lag of partitions that no member is to commit.
pub fn allowed_lag(name: &str, sim: &SimView<'_>) -> i64 {
    let markers = markers(name, sim) as i64;
    let Some(view) = sim.group_view(name) else { return markers };
    let group = Group { name, view, members: members(name, sim), sim };
    let lag = |at: &TopicPartition| {
        let (_, end) = sim.leader_log(&at.topic, at.partition)?;
        let start = sim.log(&at.topic, at.partition)?.start;
        Some((end - group.view.committed.get(at).copied().unwrap_or(start)).max(0))
    };
    markers
        + group.partitions().iter().filter(|at| group.not_expected(at).is_some()).filter_map(lag).sum::<i64>()
}

/// Returns true if a client copies records without keys to a compacted topic. Each of its transactions is rejected and
/// repeated, so the topic grows for as long as the client runs.
pub fn repeats_forever(client: &Client, sim: &SimView<'_>) -> bool {
    let ClientKind::Transactional { from, to, group: name, .. } = &client.kind else {
        return false;
    };
    let is_stuck = |view| Group { name, view, members: Vec::new(), sim }.is_stuck_at_keyless_record(client);
    is_compacted(to, sim) && (is_keyless(from, sim) || sim.group_view(name).is_some_and(is_stuck))
}

/// Returns true if there is no committed record at or after `offset`; `None` is the start of the log.
pub(super) fn is_read(topic: &str, partition: i32, offset: Option<i64>, sim: &SimView<'_>) -> bool {
    let Some(log) = sim.log(topic, partition) else { return false };
    let from = offset.unwrap_or(log.start);
    // Reading the log is expensive, and most partitions of a large cluster do not need it.
    from >= log.end
        || sim.content(topic, partition).is_some_and(|content| {
            content.complete && content.offsets(true).last().is_none_or(|last| *last < from)
        })
}

/// Returns the running clients of a group.
fn members<'a>(group: &str, sim: &SimView<'a>) -> Vec<&'a Client> {
    sim.runner
        .scenario
        .clients
        .iter()
        .filter(|client| is_member(client, group) && is_alive(sim, client))
        .collect()
}

fn is_consumer_without_commits(client: &Client) -> bool {
    matches!(client.kind.declared(), ClientKind::Consumer { commit, .. } if never_commits(client, *commit))
}

fn subscription(client: &Client) -> &[String] {
    match client.kind.declared() {
        ClientKind::Consumer { topics, .. } => topics,
        ClientKind::Transactional { from, .. } => std::slice::from_ref(from),
        _ => &[],
    }
}

/// A transactional member that cannot write keeps leaving and joining, which delays all partitions of its group.
fn blocked_writer_exemption(
    client: &Client,
    damage: &Damage,
    sim: &SimView<'_>,
) -> Option<LivenessExemption> {
    let ClientKind::Transactional { from, to, .. } = &client.kind else { return None };
    if sim.partitions(to).is_empty() {
        return Some(LivenessExemption::NoTopic);
    }
    if is_compacted(to, sim) && is_keyless(from, sim) {
        return Some(LivenessExemption::NoKeys);
    }
    let coordinator_is_damaged = |process: &String| {
        let id = transactional_id(client, process);
        let coordinator = id.and_then(|id| sim.runner.coordinator_partition(TRANSACTION_TOPIC, &id));
        coordinator.is_some_and(|key| {
            damage.blocks_writes(&key) || sim.runner.lost_records(&key) && !damage.transactions.is_empty()
        })
    };
    (blocks_writes(damage, to, sim) || client.processes().iter().any(coordinator_is_damaged))
        .then_some(LivenessExemption::Damaged)
}

/// The coordinator's current view of a group.
struct Group<'a> {
    name: &'a str,
    view: GroupView,
    members: Vec<&'a Client>,
    sim: &'a SimView<'a>,
}

impl Group<'_> {
    /// Returns the partitions that count for the group's lag.
    fn partitions(&self) -> Vec<TopicPartition> {
        let mut topics: SortedSet<String> =
            self.sim.runner.scenario.topics_of_group(self.name).into_iter().collect();
        topics.extend(self.view.committed.keys().map(|at| at.topic.to_string()));
        let topic_partitions = |topic: &String| {
            let all = self.sim.partitions(topic).into_iter();
            all.map(|index| TopicPartition::new(topic.as_str(), index)).collect::<Vec<_>>()
        };
        topics.iter().flat_map(topic_partitions).collect()
    }

    /// Returns whether a member must still copy a record without a key, such as one of a command, to a compacted topic.
    /// The broker rejects it, which aborts each transaction that the member begins.
    fn is_stuck_at_keyless_record(&self, member: &Client) -> bool {
        let ClientKind::Transactional { from, to, .. } = &member.kind else { return false };
        is_compacted(to, self.sim)
            && self.sim.partitions(from).into_iter().any(|index| {
                let committed = self.view.committed.get(&TopicPartition::new(from.as_str(), index));
                let log = self.sim.content(from, index);
                log.is_some_and(|log| log.has_keyless_record_from(committed.copied().unwrap_or(0)))
            })
    }

    /// Returns the `client.id` of the member to which a partition is assigned.
    fn owner(&self, partition: &TopicPartition) -> Option<&str> {
        let owner = self.view.members.iter().find(|member| member.partitions.contains(partition));
        owner.map(|member| &*member.client_id)
    }

    /// Returns the reason why the scenario expects no commits for a partition.
    fn not_expected(&self, partition: &TopicPartition) -> Option<LivenessExemption> {
        let subscribes =
            |client: &&Client| subscription(client).iter().any(|topic| **topic == *partition.topic);
        if !self.members.iter().any(subscribes) {
            return Some(LivenessExemption::NoSubscriber);
        }
        let owner = self.owner(partition)?;
        let owner = self.members.iter().find(|client| client.processes().iter().any(|name| name == owner))?;
        is_consumer_without_commits(owner).then_some(LivenessExemption::NeverCommits)
    }

    fn partition_exemption(&self, partition: &TopicPartition, damage: &Damage) -> Option<LivenessExemption> {
        let (sim, topic, index) = (self.sim, &*partition.topic, partition.partition);
        if let Some(reason) = self.not_expected(partition) {
            return Some(reason);
        }
        if is_read(topic, index, self.view.committed.get(partition).copied(), sim) {
            return Some(LivenessExemption::NothingToRead);
        }
        let offsets = sim.runner.coordinator_partition(GROUP_TOPIC, self.name)?;
        if damage.blocks_reads(&(topic.to_owned(), index)) || damage.blocks_reads(&offsets) {
            return Some(LivenessExemption::Damaged);
        }
        let history = history(sim)?;
        let acknowledged = history.acknowledged_commit(self.name, partition);
        if sim.runner.lost_records(&offsets) && is_read(topic, index, acknowledged, sim) {
            return Some(LivenessExemption::CommitsLost);
        }
        self.abandoned(partition)
    }

    fn abandoned(&self, partition: &TopicPartition) -> Option<LivenessExemption> {
        let history = history(self.sim)?;
        // Both bugs of Kafka leave a stable group in which no member has the partition.
        if self.view.state != "Stable" || self.owner(partition).is_some() {
            return None;
        }
        if history.lost_downgrade_rebalance(self.name, &self.view) {
            return Some(LivenessExemption::RebalanceForgotten);
        }
        (self.was_added(partition)
            && history.leader_returned_after(self.name, self.view.generation, partition))
        .then_some(LivenessExemption::AddedUnseen)
    }

    /// Returns whether a partition was created after the start of the scenario.
    fn was_added(&self, partition: &TopicPartition) -> bool {
        let runner = self.sim.runner;
        let declared = runner.scenario.topics.iter().find(|topic| *topic.name == *partition.topic);
        declared.is_none_or(|topic| partition.partition >= topic.partitions)
            || runner.observer.checkers.was_deleted(&partition.topic)
    }
}
