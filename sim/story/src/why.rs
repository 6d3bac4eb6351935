//! The chains of causes: from a change of a subject back to a step, with the cuts and settings that took part.

use history::film::format::{Fact, Kind, Link};
use serde::Serialize;
use wire::sorted::ColdSort;

use crate::Subject;
use crate::run::{Group, Message, Partition, Reason, Run, Skipped};
use crate::spans::Micros;
use crate::words::{count, duration, short_list, timestamp};

const MAX_LINKS: usize = 8;

/// The answer to "Why?" from a time on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Chain {
    pub from: Micros,
    pub title: String,
    /// The effect, and then its causes, nearest first.
    pub links: Vec<Cause>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Cause {
    pub at: Micros,
    pub word: String,
    /// Its time, its duration, or whose setting it is.
    pub when: String,
    /// An index into the film's facts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fact: Option<usize>,
}

impl Cause {
    fn at(at: Micros, word: String) -> Cause {
        Cause { at, word, when: timestamp(at), fact: None }
    }

    fn setting(at: Micros, name: &str, value: &str, of: &str) -> Cause {
        Cause { at, word: format!("{name}={value}"), when: format!("setting of {of}"), fact: None }
    }

    fn cut(run: &Run, cut: &Link) -> Cause {
        let [from, to] = [&cut.from, &cut.to].map(|hosts| short_list(&run.host_names(hosts)));
        let word = if cut.one_way {
            format!("link from {from} to {to} cut")
        } else {
            format!("{from} cut off from {to}")
        };
        Cause::at(cut.since, word)
    }
}

/// Returns the chains of a subject in order of time. Each holds until the next.
pub(crate) fn chains(run: &Run, subject: Subject) -> Vec<Chain> {
    let mut chains = match subject {
        Subject::Isr(index) | Subject::Logs(index) => partition_chains(run, &run.partitions[index]),
        Subject::Group(index) => group_chains(run, &run.groups[index]),
        Subject::Quorum(index) => {
            let controllers = &run.quorums[index].controllers;
            let concerns = |fact: &Fact| {
                matches!(fact.kind, Kind::Elected { .. } | Kind::Process { .. })
                    && controllers.contains(&fact.who)
            };
            chains_of(run, concerns)
        }
        Subject::Transactions(index) => {
            let writers = &run.topics[run.partitions[index].topic].producers;
            let ids: Vec<_> = writers
                .iter()
                .map(|name| run.client_setting(name, "transactional.id").unwrap_or(name))
                .collect();
            chains_of(run, |fact| match &fact.kind {
                Kind::Transaction { id, .. } => {
                    !fact.text().is_empty() && ids.iter().any(|own| id.starts_with(own))
                }
                Kind::Process { .. } => writers.contains(&fact.who),
                _ => false,
            })
        }
    };
    // Of the chains of one instant, the last is the most complete.
    chains.retain(|chain| chain.from > 0);
    chains.cold_sort_by_key(|chain| chain.from);
    chains.reverse();
    chains.dedup_by_key(|chain| chain.from);
    chains.reverse();
    chains
}

fn chains_of(run: &Run, concerns: impl Fn(&Fact) -> bool) -> Vec<Chain> {
    let facts = run.facts.iter().enumerate().filter(|(_, fact)| fact.at > 0 && concerns(fact));
    facts.map(|(index, _)| chain_of(run, index)).collect()
}

fn chain_of(run: &Run, index: usize) -> Chain {
    let fact = &run.facts[index];
    let title = match &fact.kind {
        Kind::Partition { partition, .. } => match run.partitions[*partition].commit_of(index) {
            Some(commit) if commit.before.leader != commit.after.leader => {
                "Why did the leader change?".to_owned()
            }
            Some(commit) if commit.before.isr != commit.after.isr => "Why did the ISR change?".to_owned(),
            _ => "Why did the replicas change?".to_owned(),
        },
        Kind::Truncated { .. } => format!("Why did {} cut its log?", fact.who),
        Kind::Assigned { .. } => "Why were the partitions assigned?".to_owned(),
        Kind::Left { member, .. } => format!("Why is {member} out?"),
        Kind::Elected { .. } => "Why was there an election?".to_owned(),
        _ => "Why?".to_owned(),
    };
    Chain { from: fact.at, title, links: causes(run, index) }
}

/// Returns a fact and its causes.
fn causes(run: &Run, first: usize) -> Vec<Cause> {
    let (mut links, mut next): (Vec<Cause>, _) = (Vec::new(), Some(first));
    while let Some(index) =
        next.filter(|index| links.len() < MAX_LINKS && links.iter().all(|it| it.fact != Some(*index)))
    {
        let fact = &run.facts[index];
        // The step of a kill says no more than the process's own fact.
        if matches!(fact.kind, Kind::Step { .. }) && links.last().is_some_and(|last| last.at == fact.at) {
            break;
        }
        // That a process runs says that it was started.
        let is_start = matches!(&fact.kind, Kind::Process { event, .. } if event == "started");
        if is_start && links.last().is_some_and(|last| last.word == format!("{} running", fact.who)) {
            break;
        }
        links.push(Cause { fact: Some(index), ..Cause::at(fact.at, describe(run, index)) });
        next = fact.cause;
        let is_step = |verb: &str| {
            next.is_some_and(|it| matches!(&run.facts[it].kind, Kind::Step { verb: is } if is == verb))
        };
        let cut = explaining_cut(run, index)
            .filter(|_| next.is_none_or(|it| matches!(run.facts[it].kind, Kind::Step { .. })));
        // The film names the last fault of the network, which may have healed or be elsewhere.
        if cut.is_some() || is_step("cut") && run.links.is_some() {
            next = None;
        }
        let has_expired = match &fact.kind {
            Kind::Fenced { reason, .. } => reason == "SessionExpired",
            Kind::Left { why, .. } => why == broker_core::event::SESSION_EXPIRED,
            _ => false,
        };
        if has_expired {
            let since = cut.map(|cut| cut.since).or(next.map(|it| run.facts[it].at));
            let when = since
                .map_or_else(|| timestamp(fact.at), |since| format!("for {}", duration(fact.at - since)));
            links.push(Cause { when, ..Cause::at(since.unwrap_or(fact.at), "no heartbeat".to_owned()) });
            if let Kind::Left { member, .. } = &fact.kind
                && let Some(value) = run.client_setting(member, "session.timeout.ms")
            {
                links.push(Cause::setting(fact.at, "session.timeout.ms", value, member));
            }
        }
        links.extend(cut.map(|cut| Cause::cut(run, cut)));
        links.extend(failed_fetch(run, index).filter(|_| next.is_none() && cut.is_none()));
    }
    links
}

/// Returns the first failed fetch of a follower that a fact removes from the ISR, of those since its last append.
fn failed_fetch(run: &Run, index: usize) -> Option<Cause> {
    let Kind::Partition { partition, .. } = run.facts[index].kind else {
        return None;
    };
    let partition = &run.partitions[partition];
    let commit = partition.commit_of(index).filter(|it| it.reason == Reason::AlterPartition)?;
    commit.before.isr.iter().filter(|id| !commit.after.isr.contains(id)).find_map(|id| {
        let log = partition.logs.get(id)?;
        let is_last =
            |at: Micros| at <= commit.at && log.end.next_change(at).is_none_or(|next| next > commit.at);
        let (at, error) = log.fetch_errors.iter().find(|(at, _)| is_last(*at))?;
        Some(Cause::at(*at, format!("{} gets {error}", run.node_name(&partition.cluster, *id))))
    })
}

/// Returns the cut that separates the process which a fact removes from the one that removes it.
fn explaining_cut(run: &Run, index: usize) -> Option<&Link> {
    let fact = &run.facts[index];
    let name = |id: &i32| run.node_name(&fact.cluster, *id);
    let (these, those) = match &fact.kind {
        Kind::Fenced { broker, .. } => (vec![name(broker)], vec![fact.who.clone()]),
        Kind::Left { member, .. } => (vec![member.clone()], vec![fact.who.clone()]),
        Kind::Elected { .. } => {
            run.quorum(&fact.cluster).map(|it| (it.controllers.clone(), it.controllers.clone()))?
        }
        Kind::Partition { partition, .. } => {
            let commit = run.partitions[*partition].commit_of(index);
            let commit = commit.filter(|it| it.reason == Reason::AlterPartition)?;
            let removed = commit.before.isr.iter().filter(|id| !commit.after.isr.contains(id));
            (removed.map(name).collect(), commit.before.leader.iter().map(name).collect())
        }
        _ => return None,
    };
    run.cuts_between(&these, &those).into_iter().find(|cut| cut.holds_at(fact.at - 1))
}

fn describe(run: &Run, index: usize) -> String {
    let Fact { kind, who, cluster, .. } = &run.facts[index];
    let text = run.facts[index].text();
    let name = |id: &i32| run.node_name(cluster, *id);
    let ids = |ids: &[i32]| ids.iter().map(i32::to_string).collect::<Vec<_>>().join(" ");
    match kind {
        Kind::Partition { partition, .. } => match run.partitions[*partition].commit_of(index) {
            Some(it) if it.before.leader != it.after.leader => {
                it.after.leader.map_or_else(|| "nobody leads".to_owned(), |id| format!("{} leads", name(&id)))
            }
            Some(it) if it.before.isr == it.after.isr => format!("replicas {}", ids(&it.after.replicas)),
            Some(it) if it.after.isr.is_empty() => "ISR empty".to_owned(),
            Some(it) => format!("ISR {}", ids(&it.after.isr)),
            None => format!("state of {}", run.partitions[*partition].name),
        },
        Kind::Process { event, .. } => format!("{who} {}", event.replace('_', " ")),
        Kind::Fenced { broker, .. } => format!("{} fenced", name(broker)),
        Kind::Unfenced { broker } => format!("{} unfenced", name(broker)),
        Kind::Registered { broker, .. } => format!("{} registered", name(broker)),
        Kind::Leaving { broker } => format!("{} shuts down", name(broker)),
        Kind::Leads { .. } => format!("{who} takes the lead"),
        Kind::Follows { leader, .. } if *leader >= 0 => format!("{who} follows {}", name(leader)),
        Kind::Follows { .. } => format!("{who} has no leader"),
        Kind::Elected { .. } => format!("{who} elected"),
        Kind::Truncated { to, .. } => format!("log cut to {}", count(*to)),
        Kind::Assigned { .. } => "partitions assigned".to_owned(),
        Kind::Group { state, .. } => state.clone(),
        Kind::Joined { client, .. } => format!("{client} joins"),
        Kind::Left { member, .. } => format!("{member} is out"),
        Kind::Transaction { id, state } => format!("{id}: {state}"),
        _ if text.chars().count() > 60 => format!("{}…", text.chars().take(58).collect::<String>()),
        _ if text.is_empty() => format!("event of {who}"),
        _ => text.to_owned(),
    }
}

fn partition_chains(run: &Run, partition: &Partition) -> Vec<Chain> {
    let brokers: Vec<String> =
        partition.brokers.iter().map(|id| run.node_name(&partition.cluster, *id)).collect();
    let mut chains =
        chains_of(run, |fact| matches!(fact.kind, Kind::Process { .. }) && brokers.contains(&fact.who));
    let hosts: Vec<String> = run.processes.iter().map(|process| process.name.clone()).collect();
    let cut =
        |cut: &Link| Chain { from: cut.since, title: "Why?".to_owned(), links: vec![Cause::cut(run, cut)] };
    chains.extend(run.cuts_between(&brokers, &hosts).into_iter().map(cut));
    let truncations =
        partition.replica_facts.iter().filter(|it| matches!(run.facts[**it].kind, Kind::Truncated { .. }));
    chains.extend(
        partition
            .commits
            .iter()
            .map(|commit| commit.fact)
            .chain(truncations.copied())
            .map(|it| chain_of(run, it)),
    );

    let topic = &run.topics[partition.topic];
    let own = || topic.messages.iter().filter(|message| message.partition == Some(partition.index));
    for episode in &topic.failing.0 {
        let below = |at: Micros| {
            let min = run.setting(partition, "min.insync.replicas", at)?;
            (partition.at(at).isr.len() < min.parse().ok()?).then_some(min)
        };
        // Failures begin with timeouts, and may go on as refusals once the ISR has shrunk.
        let during = partition.commits.iter().filter(|commit| commit.at < episode.to);
        let shrunk = during.filter(|commit| below(commit.at.max(episode.from)).is_some());
        let Some(commit) =
            shrunk.min_by_key(|commit| (commit.at.max(episode.from), usize::MAX - commit.fact))
        else {
            continue;
        };
        let from = commit.at.max(episode.from);
        let mut links = vec![Cause::at(episode.from, "messages fail".to_owned())];
        links.extend(below(from).map(|min| Cause::setting(from, "min.insync.replicas", min, &topic.name)));
        links.extend(causes(run, commit.fact));
        chains.retain(|chain| !(from..episode.to).contains(&chain.from) || below(chain.from).is_none());
        chains.push(Chain { from, title: "Why do messages fail?".to_owned(), links });
    }
    // A loss stays the headline, so it stays the question.
    let mut losses: Vec<&Message> = own().filter(|message| message.lost.is_some()).collect();
    losses.cold_sort_by_key(|message| (message.lost, message.made));
    losses.dedup_by(|next, first| {
        next.lost.zip(first.lost).is_some_and(|(next, first)| next - first < 1_000_000)
    });
    let losses: Vec<Chain> = losses.into_iter().map(|message| loss_chain(run, partition, message)).collect();
    chains.retain(|chain| losses.first().is_none_or(|first| chain.from < first.from));
    chains.extend(losses);
    chains
}

fn loss_chain(run: &Run, partition: &Partition, message: &Message) -> Chain {
    let (from, acknowledged) = (message.lost.unwrap_or(run.end), message.answered.unwrap_or(0));
    let name = |id: &i32| run.node_name(&partition.cluster, *id);
    let mut links = vec![Cause::at(from, "the leader lacks them".to_owned())];
    let power = partition.at(from).leader.and_then(|id| {
        let broker = run.broker(&partition.cluster, id);
        let at = broker.power_losses.iter().find(|at| (acknowledged..=from).contains(*at))?;
        Some(Cause::at(*at, format!("{} power lost", broker.name)))
    });
    let mut elections =
        partition.commits.iter().filter(|it| it.at <= from && it.after.leader != it.before.leader);
    let election = elections.rfind(|commit| commit.after.leader.is_some());
    match (power, election) {
        (Some(power), _) => {
            links.extend([Cause::at(acknowledged, "acknowledged before a flush".to_owned()), power])
        }
        (None, Some(election)) => links.extend(causes(run, election.fact).into_iter().take(5)),
        (None, None) => {}
    }
    let then = partition.at(acknowledged);
    let (leader, replicas): (Vec<_>, Vec<_>) =
        (then.leader.iter().map(name).collect(), then.replicas.iter().map(name).collect());
    let cuts = run.cuts_between(&leader, &replicas).into_iter().filter(|cut| cut.holds_at(acknowledged));
    let cuts: Vec<Cause> = cuts.map(|cut| Cause::cut(run, cut)).filter(|cut| !links.contains(cut)).collect();
    links.extend(cuts);
    let producer = &run.processes[message.producer].name;
    let acks = run.client_setting(producer, "acks").filter(|acks| matches!(*acks, "0" | "1"));
    links.extend(acks.map(|acks| Cause::setting(acknowledged, "acks", acks, producer)));
    let unclean = "unclean.leader.election.enable";
    if election.is_some_and(|it| it.reason == Reason::UncleanElection)
        && run.setting(partition, unclean, from) == Some("true")
    {
        links.push(Cause::setting(from, unclean, "true", &partition.topic_name));
    }
    Chain { from, title: "Why are acknowledged messages gone?".to_owned(), links }
}

fn group_chains(run: &Run, group: &Group) -> Vec<Chain> {
    let coordinates =
        |fact: &Fact| crate::spans::at(&group.coordinators, fact.at).value.as_ref() == Some(&fact.who);
    let mut chains = chains_of(run, |fact| {
        matches!(fact.kind, Kind::Process { .. }) && (group.members.contains(&fact.who) || coordinates(fact))
    });
    let changes = group.facts.iter().filter(|index| !matches!(run.facts[**index].kind, Kind::Group { .. }));
    chains.extend(changes.map(|index| chain_of(run, *index)));
    let exit = |member: &str, before: Micros| {
        let process = run.process(member);
        let at = *process.exits.iter().rfind(|at| **at <= before)?;
        Some(Cause::at(at, format!("{member} ended")))
    };
    if let Some(from) = run.curve(group.repeated).times().next().filter(|_| !group.repeated_after.is_empty())
    {
        let mut links = vec![Cause::at(from, "continues at the committed offset".to_owned())];
        links.extend(group.repeated_after.iter().filter_map(|member| exit(member, from)).take(3));
        chains.push(Chain { from, title: "Why are messages processed again?".to_owned(), links });
    }
    if let Some((from, reason)) = run.curve(group.missed).times().next().zip(group.skipped.as_ref()) {
        let (partition, member) = (&run.partitions[group.rows[0].0], &group.members[0]);
        let reset = run.client_setting(member, "auto.offset.reset").unwrap_or("latest");
        let reset = Cause::setting(from, "auto.offset.reset", reset, member);
        let mut links = vec![Cause::at(from, "the group continues after them".to_owned())];
        match reason {
            Skipped::Dropped(member) => links.extend(exit(member, from)),
            Skipped::BeforeStart => links.push(reset),
            Skipped::Deleted => {
                let deleted = run.curve(partition.start).times().next();
                links.extend(
                    deleted
                        .filter(|at| *at <= from)
                        .map(|at| Cause::at(at, "old records are deleted".to_owned())),
                );
                let limits = ["retention.ms", "retention.bytes"]
                    .map(|name| (name, run.setting(partition, name, from)));
                links.extend(limits.iter().filter_map(|(name, value)| {
                    Some(Cause::setting(from, name, (*value)?, &partition.topic_name))
                }));
            }
        }
        let chain = Chain { from, title: "Why were messages never processed?".to_owned(), links };
        // The miss is told again whenever the group has been assigned anew.
        let is_assignment = |it: &Chain| {
            it.links[0].fact.is_some_and(|it| matches!(run.facts[it].kind, Kind::Assigned { .. }))
        };
        for later in chains.iter_mut().filter(|later| later.from > from && is_assignment(later)) {
            *later = Chain { from: later.from, ..chain.clone() };
        }
        chains.push(chain);
    }
    chains
}
