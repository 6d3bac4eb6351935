//! Exemptions from the liveness that `explore` expects once all faults are healed.
//!
//! An exemption applies to one client, group or partition, and needs evidence from the run for that one. For a known bug
//! of Kafka the evidence is the bug's sequence of events ([`GroupHistory`]), and for lost data it is [`Damage`]. A
//! configuration in which a bug could happen is never enough.

mod lag;

use broker_core::coordinator::GROUP_TOPIC;
use wire::sorted::SortedSet;

pub use self::lag::allowed_lag;
use super::patience::{joins, of_client};
use crate::runner::damage::Damage;
use crate::runner::evaluate::View;
use crate::runner::group_history::GroupHistory;
use crate::runner::view::Look;
use crate::scenario::{Client, ClientKind, Commit};
use crate::world::ProcState;

/// The subject of an expectation in the liveness phase.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// Nodes and partitions.
    Cluster,
    /// A producer gets acknowledgements.
    Producer(String),
    /// A group is stable.
    Group(String),
    /// A group stays stable while the cluster is idle.
    Calm(String),
    /// A group has read everything.
    Lag(String),
    /// A consumer with manually assigned partitions has committed for its group.
    Commits(String),
}

/// The reason why a client, group or partition need not make progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Excuse {
    /// The checks at the end of the run diagnose this better, since they know which damage is permanent.
    ToldAtTheEnd,
    /// The client exited with an error that is fatal for Kafka's clients too, or a step stopped it.
    HasEnded,
    /// The producer has a fixed message count.
    NothingToSend,
    /// The topic was deleted or never created.
    NoTopic,
    /// Never returned: Kafka limits `min.insync.replicas` to the number of replicas (`Partition.effectiveMinIsr`), so a
    /// complete ISR accepts every write.
    TooFewReplicas,
    /// The topic is compacted, and its messages have no keys.
    NoKeys,
    /// A command made the topic compacted, and its messages have no keys.
    NoKeysAnyMore,
    /// Data was lost without violating a guarantee, and recovery needs an operator.
    Damaged,
    /// The network itself loses or delays packets, so a session may end at any time.
    Unreliable,
    /// A classic member closes its idle connection to the only broker, forgets its metadata and joins again, as Kafka's
    /// consumer does (`scenarios/anomalies/A55.json`).
    Rebootstraps,
    /// The last commits were lost without violating a guarantee. A consumer that commits only after reading
    /// does not repeat them.
    CommitsLost,
    /// The group was downgraded to the classic protocol, and its coordinator moved before the rebalance
    /// (`scenarios/anomalies/A57.json`).
    RebalanceForgotten,
    /// The consumer never commits.
    NeverCommits,
    /// Partitions were added while a static member was away. On its return it assumes that they are assigned,
    /// as Kafka's consumer does (`scenarios/anomalies/A53.json`).
    AddedUnseen,
    /// The group has offsets for a topic that no member subscribes to any more.
    NobodyReads,
    /// Only markers and aborted records follow the committed offset.
    NothingToRead,
    /// The topic was deleted and created again, and the new log has not reached the consumer's old position.
    TopicReplaced,
}

impl Excuse {
    /// Returns the name under which `explore` counts this exemption, or `None` if there was nothing to expect.
    pub fn kind(self) -> Option<&'static str> {
        Some(match self {
            Excuse::HasEnded
            | Excuse::NothingToSend
            | Excuse::NoTopic
            | Excuse::NoKeys
            | Excuse::NeverCommits
            | Excuse::NobodyReads
            | Excuse::NothingToRead => return None,
            Excuse::ToldAtTheEnd => "nodes or leaders returned too late for the client checks",
            Excuse::TooFewReplicas => "fewer replicas than min.insync.replicas",
            Excuse::NoKeysAnyMore => "messages without keys for a topic that became compacted",
            Excuse::Damaged => "a partition does not recover without an operator",
            Excuse::Unreliable => "a rebalance on a network that loses or delays packets",
            Excuse::Rebootstraps => "Kafka bug A55: a rebalance after a rebootstrap",
            Excuse::TopicReplaced => "a consumer is ahead of a topic that was created again",
            Excuse::CommitsLost => "committed offsets were lost",
            Excuse::RebalanceForgotten => "Kafka bug A57: the rebalance of a downgrade is lost",
            Excuse::AddedUnseen => "Kafka bug A53: a static leader misses new partitions",
        })
    }

    /// Returns true if this applies only after the expectation has failed, as every real exemption does.
    pub fn needs_a_try(self) -> bool {
        self.kind().is_some()
    }
}

/// Returns the reason why an expectation need not be attempted at all, if there is one.
pub fn beforehand(subject: &Subject, look: &Look<'_>) -> Option<Excuse> {
    of(subject, look).filter(|excuse| !excuse.needs_a_try())
}

/// Returns the reason why an expectation need not hold, if there is one.
pub fn of(subject: &Subject, look: &Look<'_>) -> Option<Excuse> {
    match subject {
        Subject::Cluster => Some(Excuse::ToldAtTheEnd),
        Subject::Producer(name) => {
            let client = look.player.scenario.clients.iter().find(|client| client.name == *name)?;
            of_producer(client, look)
        }
        Subject::Commits(name) => {
            of_committer(look.player.scenario.clients.iter().find(|client| client.name == *name)?, look)
        }
        Subject::Group(group) => of_group(group, look),
        Subject::Calm(group) => of_group(group, look).or_else(|| of_calm(group, look)),
        Subject::Lag(group) => of_group(group, look).or_else(|| lag::of(group, look)),
    }
}

/// Returns true if a process is running or starting.
pub fn runs(look: &Look<'_>, name: &str) -> bool {
    let state = look.world.proc(name).map(|proc| look.world.state(proc));
    matches!(state, Some(ProcState::Starting | ProcState::Running))
}

/// Returns the groups that have running members.
pub fn groups(look: &Look<'_>) -> SortedSet<String> {
    let clients = look.player.scenario.clients.iter().filter(|client| is_alive(look, client));
    let group = |client: &Client| match &client.kind {
        ClientKind::Consumer { group, topics, .. } if !topics.is_empty() => group.clone(),
        ClientKind::Transactional { group, .. } => Some(group.clone()),
        _ => None,
    };
    clients.filter_map(group).collect()
}

/// Returns true if a client is running, or exited with an illegal-state error. That error indicates a bug in
/// the workload or the client library, so it is no reason for an exemption.
fn is_alive(look: &Look<'_>, client: &Client) -> bool {
    let out_of_order = look.client(&client.name).is_some_and(|stats| stats.ended_in_illegal_state);
    out_of_order || client.processes().iter().any(|name| runs(look, name))
}

fn of_producer(client: &Client, look: &Look<'_>) -> Option<Excuse> {
    let ClientKind::Producer { topic, count, keys, .. } = &client.kind else { return None };
    let partitions = look.partitions(topic);
    if !is_alive(look, client) {
        return Some(Excuse::HasEnded);
    }
    if count.is_some() {
        return Some(Excuse::NothingToSend);
    }
    if partitions.is_empty() {
        return Some(Excuse::NoTopic);
    }
    if *keys == 0 && is_compacted(topic, look) {
        let declared = look.player.scenario.topics.iter().find(|declared| declared.name == *topic);
        let policy = declared.and_then(|declared| declared.config.get("cleanup.policy"));
        let policy = policy.or(look.player.scenario.cluster.config.get("log.cleanup.policy"));
        let from_the_start = policy.is_some_and(|policy| policy.contains("compact"));
        return Some(if from_the_start { Excuse::NoKeys } else { Excuse::NoKeysAnyMore });
    }
    blocks_writes(&look.player.damage(look), topic, look).then_some(Excuse::Damaged)
}

fn of_committer(client: &Client, look: &Look<'_>) -> Option<Excuse> {
    let ClientKind::Consumer { partitions, commit, group, .. } = &client.kind else { return None };
    if !is_alive(look, client) {
        return Some(Excuse::HasEnded);
    }
    if never_commits(client, *commit) {
        return Some(Excuse::NeverCommits);
    }
    let damage = look.player.damage(look);
    let offsets = group.as_ref().and_then(|group| look.player.coordinator_partition(GROUP_TOPIC, group));
    // One commit meets the expectation, so each partition needs a reason.
    let of_partition = |key: &(String, i32)| {
        let (topic, index) = (key.0.as_str(), key.1);
        let end = look.leader_log(topic, index).map_or(i64::MAX, |(_, high_watermark)| high_watermark);
        let is_ahead = || client.processes().iter().all(|name| look.position(name, topic, index) >= end);
        let lost = |offsets: &(String, i32)| {
            let acknowledged = history(look)?
                .acknowledged_commit(group.as_ref()?, &client::TopicPartition::new(topic, index));
            acknowledged.filter(|_| look.player.lost_records(offsets) && is_ahead())
        };
        if look.partition(topic, index).is_none() {
            Some(Excuse::NoTopic)
        } else if lag::is_read(topic, index, None, look) {
            Some(Excuse::NothingToRead)
        } else if look.player.observer.judge.was_deleted(topic) && is_ahead() {
            Some(Excuse::TopicReplaced)
        } else if damage.blocks_reads(key) || offsets.as_ref().is_some_and(|key| damage.blocks_reads(key)) {
            Some(Excuse::Damaged)
        } else {
            offsets.as_ref().and_then(lost).map(|_| Excuse::CommitsLost)
        }
    };
    for_all(partitions.iter().map(of_partition))
}

/// Combines the reasons of several partitions: `None` if one has none, otherwise a real exemption if there is one.
fn for_all(reasons: impl Iterator<Item = Option<Excuse>>) -> Option<Excuse> {
    let reasons: Vec<Excuse> = reasons.collect::<Option<_>>()?;
    Some(
        reasons
            .into_iter()
            .max_by_key(|reason| (reason.needs_a_try(), *reason != Excuse::NothingToRead))
            .unwrap_or(Excuse::NothingToRead),
    )
}

fn history<'a>(look: &Look<'a>) -> Option<&'a GroupHistory> {
    look.player.observer.group_history.as_deref()
}

/// Returns whether some partition of a topic cannot be written to: its batches fill the producer's buffer.
fn blocks_writes(damage: &Damage, topic: &str, look: &Look<'_>) -> bool {
    look.partitions(topic).into_iter().any(|index| damage.blocks_writes(&(topic.to_owned(), index)))
}

fn never_commits(client: &Client, commit: Commit) -> bool {
    let auto = client.config.get("enable.auto.commit").is_none_or(|value| value != "false");
    commit == Commit::None || commit == Commit::Auto && !auto
}

fn of_group(group: &str, look: &Look<'_>) -> Option<Excuse> {
    if !groups(look).contains(group) {
        return Some(Excuse::HasEnded);
    }
    let offsets = look.player.coordinator_partition(GROUP_TOPIC, group)?;
    look.player.damage(look).blocks_writes(&offsets).then_some(Excuse::Damaged)
}

fn of_calm(group: &str, look: &Look<'_>) -> Option<Excuse> {
    let scenario = &look.player.scenario;
    let cause = history(look)?.rebalance_cause(group, look.world.now());
    let is_unreliable = scenario.cluster.network.loss.is_some() || scenario.cluster.network.tail.is_some();
    if is_unreliable && (cause.timed_out || cause.leader_rebootstrapped) {
        return Some(Excuse::Unreliable);
    }
    // On a reliable network, only an idle connection to the only broker explains the rebootstrap itself.
    let idles = |client: &Client| {
        joins(client, group)
            && of_client(client, "connections.max.idle.ms") <= of_client(client, "metadata.max.age.ms")
    };
    (cause.leader_rebootstrapped
        && scenario.cluster.brokers().len() == 1
        && scenario.clients.iter().any(idles))
    .then_some(Excuse::Rebootstraps)
}

/// Returns whether a topic is compacted now, whatever the scenario declared.
fn is_compacted(topic: &str, look: &Look<'_>) -> bool {
    look.partitions(topic)
        .into_iter()
        .find_map(|index| look.log(topic, index))
        .is_some_and(|log| log.config().compact)
}

/// Returns true if a producer writes messages without keys to the topic, or to a topic that is copied into
/// it.
fn is_keyless(name: &str, look: &Look<'_>) -> bool {
    let (mut sources, mut looked_at) = (vec![name], 0);
    while let Some(&source) = sources.get(looked_at) {
        looked_at += 1;
        for client in &look.player.scenario.clients {
            match &client.kind {
                ClientKind::Producer { topic, keys: 0, .. } if topic == source => return true,
                ClientKind::Transactional { from, to, .. }
                    if to == source && !sources.contains(&from.as_str()) =>
                {
                    sources.push(from)
                }
                _ => {}
            }
        }
    }
    false
}

/// Returns the maximum number of trailing markers in the topics that a group reads. A transactional client
/// commits only the records that it has read, and not the markers after them.
pub fn markers(group: &str, look: &Look<'_>) -> usize {
    let clients = &look.player.scenario.clients;
    let into = |topic: &str| {
        let writes =
            |client: &&Client| matches!(&client.kind, ClientKind::Transactional { to, .. } if to == topic);
        clients.iter().filter(writes).map(|client| client.processes().len()).sum::<usize>()
    };
    let topics = look.player.scenario.topics_of_group(group);
    topics.iter().map(|topic| look.partitions(topic).len() * into(topic)).sum()
}
