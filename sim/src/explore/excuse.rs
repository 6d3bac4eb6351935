//! Who need not get on, though everything is healed: those to whom nobody promised it.

use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC};
use wire::sorted::SortedSet;

use super::patience::{joins, of_client};
use crate::checkers::Checker;
use crate::checkers::judge::Finding;
use crate::runner::evaluate::View;
use crate::runner::view::Look;
use crate::scenario::{Client, ClientKind, Commit};
use crate::world::ProcState;

/// What an `IllegalStateException` of Kafka's producer says.
const ILLEGAL_STATE: [&str; 3] =
    ["Invalid transition attempted", "while in state", "because the previous call to"];

/// What a step at the end expects something of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// Nodes and partitions.
    Cluster,
    /// A producer gets messages through.
    Producer(String),
    /// A group is stable.
    Group(String),
    /// A group stays stable while nothing happens.
    Calm(String),
    /// A group has read everything.
    Lag(String),
    /// A consumer with partitions of its own has committed for its group.
    Commits(String),
}

/// Why somebody need not get on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Excuse {
    /// The end of a run tells more of it, and knows what cannot be mended.
    ToldAtTheEnd,
    /// It ended by an error that no client of Kafka survives, or a step ended it.
    HasEnded,
    /// It has sent as many messages as it was to send.
    NothingToSend,
    /// Somebody deleted the topic, or nobody ever made it.
    NoTopic,
    /// Every replica is in sync, and they are fewer than `min.insync.replicas`.
    TooFewReplicas,
    /// The topic is compacted, and its messages have no keys.
    NoKeys,
    /// A command has made it compacted since, and its messages have no keys.
    NoKeysAnyMore,
    /// What was lost was not promised, and only a person can go on from there.
    Damaged,
    /// The network itself loses or delays packets, so a session may end at any time.
    Unreliable,
    /// A classic member closes its idle connection to the only broker, forgets its metadata and joins again, as Kafka's
    /// consumer does (`scenarios/anomalies/A55.json`).
    Rebootstraps,
    /// Its last commits were lost, which was not promised otherwise. Who commits only what it reads does not repeat them.
    CommitsLost,
    /// It became a classic group, and its coordinator moved before the rebalance (`scenarios/anomalies/A57.json`).
    RebalanceForgotten,
    /// It does not commit what it reads.
    NeverCommits,
    /// Partitions were added while a static member was away: who comes back takes them for assigned, as Kafka's consumer
    /// does (`scenarios/anomalies/A53.json`).
    AddedUnseen,
    /// Offsets are left of a topic that no member reads any more.
    NobodyReads,
    /// Behind the committed offset there are only markers and what was aborted.
    NothingToRead,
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
            Excuse::CommitsLost => "committed offsets were lost",
            Excuse::RebalanceForgotten => "Kafka bug A57: the rebalance of a downgrade is lost",
            Excuse::AddedUnseen => "Kafka bug A53: a static leader misses new partitions",
        })
    }

    /// Whether it holds only for who has tried in vain: an error from before may be over.
    pub fn needs_a_try(self) -> bool {
        matches!(
            self,
            Excuse::TooFewReplicas | Excuse::NoKeysAnyMore | Excuse::AddedUnseen | Excuse::CommitsLost
        )
    }
}

/// Why this need not even be tried, if so.
pub fn beforehand(subject: &Subject, look: &Look<'_>) -> Option<Excuse> {
    of(subject, look).filter(|excuse| !excuse.needs_a_try())
}

/// Why this need not be, if so.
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
        Subject::Lag(group) => of_group(group, look).or_else(|| of_lag(group, look)),
    }
}

/// Whether a process runs, or is about to.
pub fn runs(look: &Look<'_>, name: &str) -> bool {
    let state = look.world.proc(name).map(|proc| look.world.state(proc));
    matches!(state, Some(ProcState::Starting | ProcState::Running))
}

/// The groups that have members which run.
pub fn groups(look: &Look<'_>) -> SortedSet<String> {
    let clients = look.player.scenario.clients.iter().filter(|client| is_alive(look, client));
    let group = |client: &Client| match &client.kind {
        ClientKind::Consumer { group, topics, .. } if !topics.is_empty() => group.clone(),
        ClientKind::Transactional { group, .. } => Some(group.clone()),
        _ => None,
    };
    clients.filter_map(group).collect()
}

/// Whether a client runs, or would if it had not asked its library for something out of order. No program of a scenario
/// does that unless one of the two is wrong.
fn is_alive(look: &Look<'_>, client: &Client) -> bool {
    let ended = look.client(&client.name).and_then(|stats| stats.ended.as_deref());
    let out_of_order = |why: &str| ILLEGAL_STATE.iter().any(|text| why.contains(text));
    ended.is_some_and(out_of_order) || client.processes().iter().any(|name| runs(look, name))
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
        return Some(Excuse::NoKeys);
    }
    let error = look.client(&client.name).and_then(|stats| stats.last_error);
    let complete =
        |at: &i32| look.partition(topic, *at).is_some_and(|state| state.isr.len() == state.replicas.len());
    if error == Some("NOT_ENOUGH_REPLICAS") && partitions.iter().any(complete) {
        return Some(Excuse::TooFewReplicas);
    }
    if error == Some("INVALID_RECORD") && *keys == 0 {
        return Some(Excuse::NoKeysAnyMore);
    }
    is_damaged(look, [topic.as_str()]).then_some(Excuse::Damaged)
}

fn of_committer(client: &Client, look: &Look<'_>) -> Option<Excuse> {
    let ClientKind::Consumer { partitions, commit, .. } = &client.kind else { return None };
    let topics = || partitions.iter().map(|(topic, _)| topic.as_str());
    let is_empty = |(topic, at): &(String, i32)| is_partition_read(topic, *at, &Default::default(), look);
    if !is_alive(look, client) {
        Some(Excuse::HasEnded)
    } else if never_commits(client, *commit) {
        Some(Excuse::NeverCommits)
    } else if topics()
        .any(|topic| look.partitions(topic).is_empty() || look.player.observer.judge.was_deleted(topic))
    {
        Some(Excuse::NoTopic)
    } else if partitions.iter().all(is_empty) {
        Some(Excuse::NothingToRead)
    } else {
        is_damaged(look, topics().chain([GROUP_TOPIC])).then_some(Excuse::Damaged)
    }
}

fn never_commits(client: &Client, commit: Commit) -> bool {
    let auto = client.config.get("enable.auto.commit").is_none_or(|value| value != "false");
    commit == Commit::None || commit == Commit::Auto && !auto
}

fn of_group(group: &str, look: &Look<'_>) -> Option<Excuse> {
    if !groups(look).contains(group) {
        return Some(Excuse::HasEnded);
    }
    is_damaged(look, [GROUP_TOPIC]).then_some(Excuse::Damaged)
}

fn of_calm(group: &str, look: &Look<'_>) -> Option<Excuse> {
    let scenario = &look.player.scenario;
    if scenario.cluster.network.loss.is_some() || scenario.cluster.network.tail.is_some() {
        return Some(Excuse::Unreliable);
    }
    let idles = |client: &Client| {
        of_client(client, "connections.max.idle.ms") <= of_client(client, "metadata.max.age.ms")
    };
    let forgets = |client: &Client| joins(client, group) && is_classic(client) && idles(client);
    (scenario.cluster.brokers().len() == 1 && scenario.clients.iter().any(forgets))
        .then_some(Excuse::Rebootstraps)
}

fn is_classic(client: &Client) -> bool {
    client.config.get("group.protocol").is_none_or(|protocol| protocol != "consumer")
}

fn of_lag(group: &str, look: &Look<'_>) -> Option<Excuse> {
    let members: Vec<&Client> = look.player.scenario.clients.iter().filter(|c| joins(c, group)).collect();
    let (mut read, mut touched) = (SortedSet::new(), vec![TRANSACTION_TOPIC]);
    for client in members.into_iter().filter(|client| is_alive(look, client)) {
        match &client.kind {
            ClientKind::Consumer { topics, commit, .. } => {
                if never_commits(client, *commit) {
                    return Some(Excuse::NeverCommits);
                }
                read.extend(topics.iter().map(String::as_str));
            }
            ClientKind::Transactional { from, to, .. } => {
                if look.partitions(to).is_empty() {
                    return Some(Excuse::NoTopic);
                }
                if is_compacted(to, look) && is_keyless(from, look) {
                    return Some(Excuse::NoKeys);
                }
                read.insert(from.as_str());
                touched.push(to);
            }
            _ => {}
        }
    }
    let known = look.group(group).ok()?;
    let committed = known.committed.keys().filter_map(|at| at.rsplit_once('-')).map(|(topic, _)| topic);
    let all = look.player.scenario.topics_of_group(group);
    let mut all = all.iter().map(String::as_str).chain(committed).filter(|t| !look.partitions(t).is_empty());
    if all.any(|topic| !read.contains(topic)) {
        return Some(Excuse::NobodyReads);
    }
    let is_read = read.iter().all(|topic| is_read(topic, &known.committed, look));
    if is_read {
        return Some(Excuse::NothingToRead);
    }
    if is_damaged(look, read.iter().copied().chain(touched)) {
        return Some(Excuse::Damaged);
    }
    if known.state == "Stable" && was_to_rebalance_as_classic(group, look) {
        return Some(Excuse::RebalanceForgotten);
    }
    if are_commits_lost(look) {
        return Some(Excuse::CommitsLost);
    }
    let unseen = |topic: &&str| all_but_added_is_read(topic, &known.committed, look);
    (has_static_member(group, look) && read.iter().all(unseen)).then_some(Excuse::AddedUnseen)
}

/// Whether a group with members of the newer protocol was last heard of preparing a classic rebalance.
fn was_to_rebalance_as_classic(group: &str, look: &Look<'_>) -> bool {
    look.player.observer.rebalancing.contains(group)
        && look.player.scenario.clients.iter().any(|client| joins(client, group) && !is_classic(client))
}

fn are_commits_lost(look: &Look<'_>) -> bool {
    let mut excused = look.player.observer.judge.findings.iter().filter(|finding| finding.excuse.is_some());
    excused.any(|f| {
        f.breach.checker == Checker::NoCommittedRecordLost && f.breach.subject.topic() == Some(GROUP_TOPIC)
    })
}

/// Whether a member with a place of its own assigns the partitions: with the newer protocol the coordinator does.
fn has_static_member(group: &str, look: &Look<'_>) -> bool {
    let is_static = |client: &Client| client.config.contains_key("group.instance.id") && is_classic(client);
    look.player.scenario.clients.iter().any(|client| joins(client, group) && is_static(client))
}

/// Whether a group has read those partitions of a topic that were there at the start.
fn all_but_added_is_read(
    name: &str,
    committed: &wire::sorted::SortedMap<String, i64>,
    look: &Look<'_>,
) -> bool {
    let own = look.player.scenario.topics.iter().find(|topic| topic.name == name);
    let was_there = |partition: &i32| own.is_none_or(|topic| *partition < topic.partitions);
    look.partitions(name).into_iter().filter(was_there).all(|p| is_partition_read(name, p, committed, look))
}

fn is_compacted(name: &str, look: &Look<'_>) -> bool {
    let scenario = &look.player.scenario;
    let own = scenario.topics.iter().find(|topic| topic.name == name);
    let own = own.and_then(|topic| topic.config.get("cleanup.policy"));
    own.or(scenario.cluster.config.get("log.cleanup.policy")).is_some_and(|policy| policy.contains("compact"))
}

/// Whether a producer writes messages without keys to a topic, or to one whose records are copied on to it.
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

/// How many markers may be the last that is written to what a group reads: who copies commits only what it has read, and
/// so not what lies behind the last record.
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

/// Whether nothing that was committed lies behind a group's offsets of a topic.
fn is_read(topic: &str, committed: &wire::sorted::SortedMap<String, i64>, look: &Look<'_>) -> bool {
    look.partitions(topic).into_iter().all(|partition| is_partition_read(topic, partition, committed, look))
}

fn is_partition_read(
    topic: &str,
    partition: i32,
    committed: &wire::sorted::SortedMap<String, i64>,
    look: &Look<'_>,
) -> bool {
    let Some(content) = look.content(topic, partition) else { return false };
    let from = committed.get(&format!("{topic}-{partition}")).copied().unwrap_or(content.start);
    content.complete && content.offsets(true).last().is_none_or(|last| *last < from)
}

/// Whether something of these topics, or of the metadata, is lost that was not promised.
fn is_damaged<'a>(look: &Look<'_>, topics: impl IntoIterator<Item = &'a str>) -> bool {
    // Brokers that had what the controllers lost end by themselves.
    let findings = &look.player.observer.judge.findings;
    let of_metadata =
        |f: &Finding| f.breach.checker == Checker::CommittedMetadataNeverLost && f.excuse.is_some();
    if findings.iter().any(of_metadata) {
        return true;
    }
    let damaged = look.player.damaged(look);
    topics.into_iter().any(|topic| damaged.iter().any(|(known, _)| known == topic))
}
