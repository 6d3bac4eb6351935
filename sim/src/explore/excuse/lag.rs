//! Exemptions for a group that has not read and committed everything. Each partition with lag needs its own
//! reason.

use broker_core::coordinator::group::GroupView;
use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC};
use client::TopicPartition;
use wire::sorted::SortedSet;

use super::{
    Excuse, blocks_writes, for_all, history, is_alive, is_compacted, is_keyless, markers, never_commits,
};
use crate::explore::patience::joins;
use crate::runner::build::transactional_id;
use crate::runner::damage::Damage;
use crate::runner::evaluate::View;
use crate::runner::view::Look;
use crate::scenario::{Client, ClientKind};

/// Returns why a group need not have read everything, if there is a reason for each of its partitions.
pub(super) fn of(name: &str, look: &Look<'_>) -> Option<Excuse> {
    let members = members(name, look);
    if members.iter().all(|client| is_consumer_without_commits(client)) {
        return Some(Excuse::NeverCommits);
    }
    let damage = look.player.damage(look);
    if let Some(excuse) = members.iter().find_map(|client| of_blocked_copier(client, &damage, look)) {
        return Some(excuse);
    }
    let group = Group { name, view: look.coordinated(name)?, members, look };
    for_all(group.partitions().iter().map(|partition| group.of_partition(partition, &damage)))
}

/// Returns the lag that a group may keep: trailing markers, and the lag of partitions that no member is to commit.
pub fn allowed_lag(name: &str, look: &Look<'_>) -> i64 {
    let markers = markers(name, look) as i64;
    let Some(view) = look.coordinated(name) else { return markers };
    let group = Group { name, view, members: members(name, look), look };
    let lag = |at: &TopicPartition| {
        let (_, end) = look.leader_log(&at.topic, at.partition)?;
        let start = look.log(&at.topic, at.partition)?.log_start_offset();
        Some((end - group.view.committed.get(at).copied().unwrap_or(start)).max(0))
    };
    markers
        + group.partitions().iter().filter(|at| group.not_expected(at).is_some()).filter_map(lag).sum::<i64>()
}

/// Returns true if there is no committed record at or after `offset`; `None` is the start of the log.
pub(super) fn is_read(topic: &str, partition: i32, offset: Option<i64>, look: &Look<'_>) -> bool {
    let Some(log) = look.log(topic, partition) else { return false };
    let from = offset.unwrap_or(log.log_start_offset());
    // Reading the log is expensive, and most partitions of a large cluster do not need it.
    from >= log.log_end_offset()
        || look.content(topic, partition).is_some_and(|content| {
            content.complete && content.offsets(true).last().is_none_or(|last| *last < from)
        })
}

/// Returns the running clients of a group.
fn members<'a>(group: &str, look: &Look<'a>) -> Vec<&'a Client> {
    look.player
        .scenario
        .clients
        .iter()
        .filter(|client| joins(client, group) && is_alive(look, client))
        .collect()
}

fn is_consumer_without_commits(client: &Client) -> bool {
    matches!(&client.kind, ClientKind::Consumer { commit, .. } if never_commits(client, *commit))
}

fn subscription(client: &Client) -> &[String] {
    match &client.kind {
        ClientKind::Consumer { topics, .. } => topics,
        ClientKind::Transactional { from, .. } => std::slice::from_ref(from),
        _ => &[],
    }
}

/// A transactional member that cannot write keeps leaving and joining, which delays all partitions of its group.
fn of_blocked_copier(client: &Client, damage: &Damage, look: &Look<'_>) -> Option<Excuse> {
    let ClientKind::Transactional { from, to, .. } = &client.kind else { return None };
    if look.partitions(to).is_empty() {
        return Some(Excuse::NoTopic);
    }
    if is_compacted(to, look) && is_keyless(from, look) {
        return Some(Excuse::NoKeys);
    }
    let coordinator_is_damaged = |process: &String| {
        let id = transactional_id(client, process);
        let coordinator = id.and_then(|id| look.player.coordinator_partition(TRANSACTION_TOPIC, &id));
        coordinator.is_some_and(|key| {
            damage.blocks_writes(&key) || look.player.lost_records(&key) && !damage.transactions.is_empty()
        })
    };
    (blocks_writes(damage, to, look) || client.processes().iter().any(coordinator_is_damaged))
        .then_some(Excuse::Damaged)
}

/// The coordinator's current view of a group.
struct Group<'a> {
    name: &'a str,
    view: GroupView,
    members: Vec<&'a Client>,
    look: &'a Look<'a>,
}

impl Group<'_> {
    /// Returns the partitions that count for the group's lag.
    fn partitions(&self) -> Vec<TopicPartition> {
        let mut topics: SortedSet<String> =
            self.look.player.scenario.topics_of_group(self.name).into_iter().collect();
        topics.extend(self.view.committed.keys().map(|at| at.topic.to_string()));
        let of_topic = |topic: &String| {
            let all = self.look.partitions(topic).into_iter();
            all.map(|index| TopicPartition::new(topic.as_str(), index)).collect::<Vec<_>>()
        };
        topics.iter().flat_map(of_topic).collect()
    }

    /// Returns the `client.id` of the member to which a partition is assigned.
    fn owner(&self, partition: &TopicPartition) -> Option<&str> {
        let owner = self.view.members.iter().find(|member| member.partitions.contains(partition));
        owner.map(|member| &*member.client_id)
    }

    /// Returns the reason why the scenario expects no commits for a partition.
    fn not_expected(&self, partition: &TopicPartition) -> Option<Excuse> {
        let subscribes =
            |client: &&Client| subscription(client).iter().any(|topic| **topic == *partition.topic);
        if !self.members.iter().any(subscribes) {
            return Some(Excuse::NobodyReads);
        }
        let owner = self.owner(partition)?;
        let owner = self.members.iter().find(|client| client.processes().iter().any(|name| name == owner))?;
        is_consumer_without_commits(owner).then_some(Excuse::NeverCommits)
    }

    fn of_partition(&self, partition: &TopicPartition, damage: &Damage) -> Option<Excuse> {
        let (look, topic, index) = (self.look, &*partition.topic, partition.partition);
        if let Some(excuse) = self.not_expected(partition) {
            return Some(excuse);
        }
        if is_read(topic, index, self.view.committed.get(partition).copied(), look) {
            return Some(Excuse::NothingToRead);
        }
        let offsets = look.player.coordinator_partition(GROUP_TOPIC, self.name)?;
        if damage.blocks_reads(&(topic.to_owned(), index)) || damage.blocks_reads(&offsets) {
            return Some(Excuse::Damaged);
        }
        let history = history(look)?;
        let acknowledged = history.acknowledged_commit(self.name, partition);
        if look.player.lost_records(&offsets) && is_read(topic, index, acknowledged, look) {
            return Some(Excuse::CommitsLost);
        }
        // Both bugs of Kafka leave a stable group in which no member has the partition.
        if self.view.state != "Stable" || self.owner(partition).is_some() {
            return None;
        }
        if history.lost_downgrade_rebalance(self.name, &self.view) {
            return Some(Excuse::RebalanceForgotten);
        }
        (self.was_added(partition)
            && history.leader_returned_after(self.name, self.view.generation, partition))
        .then_some(Excuse::AddedUnseen)
    }

    /// Returns whether a partition was created after the start of the scenario.
    fn was_added(&self, partition: &TopicPartition) -> bool {
        let player = self.look.player;
        let declared = player.scenario.topics.iter().find(|topic| *topic.name == *partition.topic);
        declared.is_none_or(|topic| partition.partition >= topic.partitions)
            || player.observer.judge.was_deleted(&partition.topic)
    }
}
