//! Exemptions from the progress that is expected once all faults are healed.
//!
//! An exemption applies to one client, group or partition, and needs evidence from the run for that one. For a known bug
//! of Kafka the evidence is the bug's sequence of events ([`GroupHistory`]), and for lost data it is [`Damage`]. A
//! configuration in which a bug could happen is never enough. Each exemption needs this evidence:
//!
//! - **A partition does not recover without an operator.** It has no leader, ISR or ELR, and its last known
//!   leader lost its disk and has not been in the ISR since, or `min.insync.replicas` was set meanwhile
//!   (A56). Or only replicas that a reassignment removed are left in its ELR (A61). Or a transaction in it
//!   cannot end, because its marker or its coordinator's records were lost. Or the controllers lost its
//!   committed state. Each loss must be one that the configuration allows.
//! - **Committed offsets were lost.** The group's own partition of `__consumer_offsets` lost records, and a
//!   commit of everything had been acknowledged.
//! - **A53.** The partition was added, then the static leader returned with `skipAssignment`, and no member
//!   has the partition in that generation.
//! - **A55.** The group's leader rebootstrapped at most 10 s before the rebalance, and it closes idle
//!   connections to the only broker.
//! - **A57.** The last member of the consumer protocol left, the coordinator moved before the rebalance was
//!   complete, and no member has the partition.
//! - **A59.** A member is retrying its commit before a rebalance, and owns a partition that no longer exists.
//!   The group must still read everything: its deadline is extended once.
//! - **An unreliable network.** Packets are lost or delayed, and at most 10 s before the rebalance a session
//!   expired, such a member or broker returned, the leader rebootstrapped or the coordinator moved.
//! - **A topic changed.** It is compacted now and the messages have no keys, or it was created again and the
//!   consumer's position is beyond its end.

mod lag;

use broker_core::config::Dynamic;
use broker_core::coordinator::GROUP_TOPIC;
use scenario::{Client, ClientKind, Commit};
use wire::sorted::SortedSet;
use world::ProcState;

pub(super) use self::lag::{abandoned_partition, may_abandon_partitions};
pub use self::lag::{allowed_lag, repeats_forever};
use super::bounds::{client_setting, is_member};
use crate::observer::group_history::GroupHistory;
use crate::runner::environment::view::SimView;
use crate::runner::recovery::damage::Damage;
use crate::runner::steps::evaluate::View;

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
    StaysStable(String),
    /// A group has read everything.
    Lag(String),
    /// A consumer with manually assigned partitions has committed for its group.
    Commits(String),
}

/// The reason why a client, group or partition need not make progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LivenessExemption {
    /// The checks at the end of the run diagnose this better, since they know which damage is permanent.
    DeferredToFinalChecks,
    /// The client exited with an error that is fatal for Kafka's clients too, or a step stopped it.
    ClientExited,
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
    NoSubscriber,
    /// Only markers and aborted records follow the committed offset.
    NothingToRead,
    /// The topic was deleted and created again, and the new log has not reached the consumer's old position.
    TopicReplaced,
    /// A member delays a rebalance by retrying a commit for a deleted partition, as Kafka's consumer does
    /// (`scenarios/anomalies/A59.json`). This extends the deadline once, and does not waive the expectation.
    CommitRetried,
}

impl LivenessExemption {
    /// Returns the name under which `explore` counts this exemption, or `None` if there was nothing to expect.
    pub fn kind(self) -> Option<&'static str> {
        Some(match self {
            LivenessExemption::ClientExited
            | LivenessExemption::NothingToSend
            | LivenessExemption::NoTopic
            | LivenessExemption::NoKeys
            | LivenessExemption::NeverCommits
            | LivenessExemption::NoSubscriber
            | LivenessExemption::NothingToRead => return None,
            LivenessExemption::DeferredToFinalChecks => {
                "nodes or leaders returned too late for the client checks"
            }
            LivenessExemption::TooFewReplicas => "fewer replicas than min.insync.replicas",
            LivenessExemption::NoKeysAnyMore => "messages without keys for a topic that became compacted",
            LivenessExemption::Damaged => "a partition does not recover without an operator",
            LivenessExemption::Unreliable => "a rebalance on a network that loses or delays packets",
            LivenessExemption::Rebootstraps => "Kafka bug A55: a rebalance after a rebootstrap",
            LivenessExemption::TopicReplaced => "a consumer is ahead of a topic that was created again",
            LivenessExemption::CommitsLost => "committed offsets were lost",
            LivenessExemption::RebalanceForgotten => "Kafka bug A57: the rebalance of a downgrade is lost",
            LivenessExemption::AddedUnseen => "Kafka bug A53: a static leader misses new partitions",
            LivenessExemption::CommitRetried => {
                "Kafka bug A59: commits for deleted partitions delay a rebalance"
            }
        })
    }

    /// Returns true if this applies only after the expectation has failed, as every real exemption does.
    pub(crate) fn applies_after_failure(self) -> bool {
        self.kind().is_some()
    }
}

/// Returns the reason why an expectation need not be attempted at all, if there is one.
pub fn find_in_advance(subject: &Subject, view: &SimView<'_>) -> Option<LivenessExemption> {
    find(subject, view).filter(|exemption| !exemption.applies_after_failure())
}

/// Returns the reason why an expectation need not hold, if there is one.
pub fn find(subject: &Subject, view: &SimView<'_>) -> Option<LivenessExemption> {
    match subject {
        Subject::Cluster => Some(LivenessExemption::DeferredToFinalChecks),
        Subject::Producer(name) => {
            let client = view.runner.scenario.clients.iter().find(|client| client.name == *name)?;
            producer_exemption(client, view)
        }
        Subject::Commits(name) => committer_exemption(
            view.runner.scenario.clients.iter().find(|client| client.name == *name)?,
            view,
        ),
        Subject::Group(group) => group_exemption(group, view),
        Subject::StaysStable(group) => group_exemption(group, view)
            .or_else(|| stability_exemption(group, view))
            .or_else(|| commit_retry_exemption(group, view)),
        Subject::Lag(group) => group_exemption(group, view)
            .or_else(|| lag::exemption(group, view))
            .or_else(|| commit_retry_exemption(group, view)),
    }
}

fn commit_retry_exemption(group: &str, view: &SimView<'_>) -> Option<LivenessExemption> {
    let is_retrying = |name: String| {
        let process = view.world.proc(&name).and_then(|proc| view.world.client(proc));
        let Some(client::Process::Consumer(process)) = process else { return false };
        let consumer = process.consumer();
        consumer.is_committing_before_join()
            && consumer.assignment().any(|at| view.partition(&at.topic, at.partition).is_none())
    };
    let members = view.runner.scenario.clients.iter().filter(|client| is_member(client, group));
    members.flat_map(Client::processes).any(is_retrying).then_some(LivenessExemption::CommitRetried)
}

/// Returns true if a process is running or starting.
pub fn is_running(view: &SimView<'_>, name: &str) -> bool {
    let state = view.world.proc(name).map(|proc| view.world.state(proc));
    matches!(state, Some(ProcState::Starting | ProcState::Running))
}

/// Returns the groups that have running members.
pub fn groups(view: &SimView<'_>) -> SortedSet<String> {
    let clients = view.runner.scenario.clients.iter().filter(|client| is_alive(view, client));
    let group = |client: &Client| match client.kind.declared() {
        ClientKind::Consumer { group, topics, .. } if !topics.is_empty() => group.clone(),
        ClientKind::Transactional { group, .. } => Some(group.clone()),
        _ => None,
    };
    clients.filter_map(group).collect()
}

/// Returns true if a client is running, or exited with an illegal-state error. That error indicates a bug in
/// the workload or the client library, so it is no reason for an exemption.
fn is_alive(view: &SimView<'_>, client: &Client) -> bool {
    let is_illegal_state = view.client(&client.name).is_some_and(|stats| stats.ended_in_illegal_state);
    is_illegal_state || client.processes().iter().any(|name| is_running(view, name))
}

fn producer_exemption(client: &Client, view: &SimView<'_>) -> Option<LivenessExemption> {
    let ClientKind::Producer { topic, count, keys, .. } = client.kind.declared() else { return None };
    let partitions = view.partitions(topic);
    if !is_alive(view, client) {
        return Some(LivenessExemption::ClientExited);
    }
    if count.is_some() {
        return Some(LivenessExemption::NothingToSend);
    }
    if partitions.is_empty() {
        return Some(LivenessExemption::NoTopic);
    }
    if *keys == 0 && client.kind.key_template().is_none() && is_compacted(topic, view) {
        let declared = view.runner.scenario.topics.iter().find(|declared| declared.name == *topic);
        let policy = declared.and_then(|declared| declared.config.get("cleanup.policy"));
        let policy = policy.or(view.runner.scenario.cluster.config.get("log.cleanup.policy"));
        let from_the_start = policy.is_some_and(|policy| policy.contains("compact"));
        return Some(if from_the_start {
            LivenessExemption::NoKeys
        } else {
            LivenessExemption::NoKeysAnyMore
        });
    }
    blocks_writes(&view.runner.damage(view), topic, view).then_some(LivenessExemption::Damaged)
}

fn committer_exemption(client: &Client, view: &SimView<'_>) -> Option<LivenessExemption> {
    let ClientKind::Consumer { partitions, commit, group, .. } = client.kind.declared() else { return None };
    if !is_alive(view, client) {
        return Some(LivenessExemption::ClientExited);
    }
    if never_commits(client, *commit) {
        return Some(LivenessExemption::NeverCommits);
    }
    let damage = view.runner.damage(view);
    let offsets = group.as_ref().and_then(|group| view.runner.coordinator_partition(GROUP_TOPIC, group));
    // One commit meets the expectation, so each partition needs a reason.
    let partition_exemption = |key: &(String, i32)| {
        let (topic, index) = (key.0.as_str(), key.1);
        let end = view.leader_log(topic, index).map_or(i64::MAX, |(_, high_watermark)| high_watermark);
        let is_ahead = || client.processes().iter().all(|name| view.position(name, topic, index) >= end);
        let lost = |offsets: &(String, i32)| {
            let acknowledged = history(view)?
                .acknowledged_commit(group.as_ref()?, &client::TopicPartition::new(topic, index));
            acknowledged.filter(|_| view.runner.lost_records(offsets) && is_ahead())
        };
        if view.partition(topic, index).is_none() {
            Some(LivenessExemption::NoTopic)
        } else if lag::is_read(topic, index, None, view) {
            Some(LivenessExemption::NothingToRead)
        } else if view.runner.observer.checkers.was_deleted(topic) && is_ahead() {
            Some(LivenessExemption::TopicReplaced)
        } else if damage.blocks_reads(key) || offsets.as_ref().is_some_and(|key| damage.blocks_reads(key)) {
            Some(LivenessExemption::Damaged)
        } else {
            offsets.as_ref().and_then(lost).map(|_| LivenessExemption::CommitsLost)
        }
    };
    for_all(partitions.iter().map(partition_exemption))
}

/// Combines the reasons of several partitions: `None` if one has none, otherwise a real exemption if there is one.
fn for_all(reasons: impl Iterator<Item = Option<LivenessExemption>>) -> Option<LivenessExemption> {
    let reasons: Vec<LivenessExemption> = reasons.collect::<Option<_>>()?;
    Some(
        reasons
            .into_iter()
            .max_by_key(|reason| {
                (reason.applies_after_failure(), *reason != LivenessExemption::NothingToRead)
            })
            .unwrap_or(LivenessExemption::NothingToRead),
    )
}

fn history<'a>(view: &SimView<'a>) -> Option<&'a GroupHistory> {
    view.runner.observer.group_history.as_deref()
}

/// Returns whether some partition of a topic cannot be written to: its batches fill the producer's buffer.
fn blocks_writes(damage: &Damage, topic: &str, view: &SimView<'_>) -> bool {
    view.partitions(topic).into_iter().any(|index| damage.blocks_writes(&(topic.to_owned(), index)))
}

fn never_commits(client: &Client, commit: Commit) -> bool {
    let auto = client.config.get("enable.auto.commit").is_none_or(|value| value != "false");
    commit == Commit::None || commit == Commit::Auto && !auto
}

fn group_exemption(group: &str, view: &SimView<'_>) -> Option<LivenessExemption> {
    if !groups(view).contains(group) {
        return Some(LivenessExemption::ClientExited);
    }
    let offsets = view.runner.coordinator_partition(GROUP_TOPIC, group)?;
    view.runner.damage(view).blocks_writes(&offsets).then_some(LivenessExemption::Damaged)
}

fn stability_exemption(group: &str, view: &SimView<'_>) -> Option<LivenessExemption> {
    let scenario = &view.runner.scenario;
    let cause = history(view)?.rebalance_cause(group, view.world.now());
    let is_unreliable = scenario.cluster.network.loss.is_some() || scenario.cluster.network.tail.is_some();
    if is_unreliable && (cause.timed_out || cause.leader_rebootstrapped) {
        return Some(LivenessExemption::Unreliable);
    }
    // On a reliable network, only an idle connection to the only broker explains the rebootstrap itself.
    let idles = |client: &Client| {
        is_member(client, group)
            && client_setting(client, "connections.max.idle.ms")
                <= client_setting(client, "metadata.max.age.ms")
    };
    (cause.leader_rebootstrapped
        && scenario.cluster.brokers().len() == 1
        && scenario.clients.iter().any(idles))
    .then_some(LivenessExemption::Rebootstraps)
}

/// Returns whether a topic is compacted now, whatever the scenario declared.
fn is_compacted(topic: &str, view: &SimView<'_>) -> bool {
    let cluster = &view.runner.observer.cluster;
    let on_leader = |index: i32| {
        let id = view.partition(topic, index)?.leader;
        let leader = *cluster.nodes.get(&id)?;
        let node = view.world.node_view(leader).filter(|node| node.log(topic, index).is_some())?;
        let overrides = Dynamic::for_topic(&node.image().configs, id, topic);
        Some(view.world.node_config(leader)?.topic_value(overrides, "cleanup.policy").contains("compact"))
    };
    view.partitions(topic).into_iter().find_map(on_leader).unwrap_or(false)
}

/// Returns true if a producer writes messages without keys to the topic, or to a topic that is copied into
/// it.
fn is_keyless(name: &str, view: &SimView<'_>) -> bool {
    let (mut sources, mut visited) = (vec![name], 0);
    while let Some(&source) = sources.get(visited) {
        visited += 1;
        for client in &view.runner.scenario.clients {
            match client.kind.declared() {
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
pub(crate) fn markers(group: &str, view: &SimView<'_>) -> usize {
    let clients = &view.runner.scenario.clients;
    let writers = |topic: &str| {
        let writes =
            |client: &&Client| matches!(&client.kind, ClientKind::Transactional { to, .. } if to == topic);
        clients.iter().filter(writes).map(|client| client.processes().len()).sum::<usize>()
    };
    let topics = view.runner.scenario.topics_of_group(group);
    topics.iter().map(|topic| view.partitions(topic).len() * writers(topic)).sum()
}
