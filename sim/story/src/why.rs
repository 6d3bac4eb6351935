//! Words the causes that a film has recorded as chains: from a change of a subject back to a step, with the settings
//! that took part. No fault is chosen here: the proofs of the report say which are certain.

use std::cmp::Reverse;

use account::{Cause, CauseKind, Setting};
use history::film::format::{Fact, Kind};
use serde_json::Value;

use crate::Subject;
use crate::headline::violation_claims;
use crate::run::{Commit, Group, Message, Partition, Reason, Run, Skipped};
use crate::spans::Micros;
use crate::words::{count, duration, shortened, timestamp};

const MAX_LINKS: usize = 8;

/// The answer to "Why?" from a time on.
#[derive(Clone, Debug, PartialEq)]
pub struct Chain {
    pub from: Micros,
    pub title: String,
    /// The effect, and then its causes. None is later than the one before it.
    pub links: Vec<Dated>,
    /// The terminal's sentence on the experiments. Without one, all causes are only likely.
    pub proof: Option<String>,
}

impl Chain {
    fn new(title: &str, links: Vec<Dated>) -> Chain {
        Chain { from: links[0].at, title: title.to_owned(), links, proof: None }
    }

    /// Marks the faults of a proof, and adds the necessary ones that the rules have missed.
    fn adopt(&mut self, run: &Run, proof: &Value) {
        let Some(mut steps) = proved_steps(run, proof) else { return };
        let needs_fault = !steps.is_empty();
        steps.retain(|step| run.facts[*step].at <= self.from);
        if needs_fault && steps.is_empty() {
            // The proof is about a later part of the symptom.
            return;
        }
        let mut causes = self.links.split_off(1);
        causes.retain(|link| needs_fault || link.step(run).is_none());
        // Of several faults that can replace each other, the others may have caused other occurrences.
        let is_each_necessary =
            proof["needs"].as_array().map(Vec::len) == proof["faults"].as_array().map(Vec::len);
        for step in steps.iter().rev().filter(|_| is_each_necessary || steps.len() == 1) {
            if causes.iter().all(|link| link.step(run) != Some(*step)) {
                causes.push(Dated { is_further: true, ..Dated::fact(run, *step) });
            }
        }
        for link in &mut causes {
            let Some(step) = link.step(run) else { continue };
            link.is_tried = true;
            link.cause.is_proved = steps.contains(&step);
        }
        self.links.extend(causes);
        self.proof = proof["text"].as_str().map(str::to_owned);
    }
}

/// Returns the facts of the steps in a proof of the report, or `None` if nothing was proved.
fn proved_steps(run: &Run, proof: &Value) -> Option<Vec<usize>> {
    proof["faults"]
        .as_array()
        .filter(|_| proof["certainty"] == "proved")?
        .iter()
        .map(|fault| fact_of_step(run, fault))
        .collect()
}

/// Returns the fact of a cause in the report, if that cause is a step.
fn fact_of_step(run: &Run, fault: &Value) -> Option<usize> {
    let at = fault["step"]["at_seconds"].as_f64()? * 1e6;
    // The report rounds to milliseconds.
    let is_then = |it: &Fact| (it.at as f64 - at).abs() < 1e3;
    run.facts
        .iter()
        .position(|it| is_then(it) && fault["step"]["label"] == it.who && fault["text"] == it.text())
}

/// A cause with its place in the film.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Dated {
    pub cause: Cause,
    pub at: Micros,
    pub lasted: Option<Micros>,
    /// An index into the film's facts.
    pub fact: Option<usize>,
    /// True for a further cause of the chain's effect, which is not the reason for the link before it.
    pub is_further: bool,
    /// True for a fault in a chain that has a proof.
    is_tried: bool,
}

impl Dated {
    fn at(at: Micros, text: String) -> Dated {
        Dated { cause: Cause { kind: CauseKind::Event, text, ..Cause::default() }, at, ..Dated::default() }
    }

    fn fact(run: &Run, index: usize) -> Dated {
        Dated { fact: Some(index), ..Dated::at(run.facts[index].at, describe(run, index)) }
    }

    fn setting(at: Micros, name: &str, value: &str, of: &str) -> Dated {
        let (text, actor) = (format!("{name}={value}"), Some(of.to_owned()));
        let cause = Cause {
            kind: CauseKind::Setting,
            setting: Some(Setting::new(name, value)),
            text,
            actor,
            ..Cause::default()
        };
        Dated { cause, at, ..Dated::default() }
    }

    /// Returns the fact of the step that it is, or that has done this to a process.
    fn step(&self, run: &Run) -> Option<usize> {
        let fact = &run.facts[self.fact?];
        let step = if matches!(fact.kind, Kind::Process { .. }) { fact.cause } else { self.fact };
        step.filter(|it| matches!(run.facts[*it].kind, Kind::Step { .. }))
    }

    /// Returns whose setting it is, its duration, or its time.
    pub fn when(&self) -> String {
        match (&self.cause.actor, self.lasted) {
            (Some(owner), _) => format!("setting of {owner}"),
            (_, Some(time)) => format!("for {}", duration(time)),
            _ if self.cause.is_proved => format!("proved, {}", timestamp(self.at)),
            _ if self.is_tried => format!("likely, {}", timestamp(self.at)),
            _ => timestamp(self.at),
        }
    }
}

/// Returns the chains of a subject in order of time. Each holds until the next.
pub(crate) fn chains(run: &Run, subject: Subject) -> Vec<Chain> {
    let mut chains = match subject {
        Subject::Isr(index) | Subject::Logs(index) => partition_chains(run, &run.partitions[index]),
        Subject::Group(index) => group_chains(run, &run.groups[index]),
        // The steps of a lane take the place of a chain.
        Subject::Program(_) => Vec::new(),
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
    for chain in &mut chains {
        let causes = &mut chain.links[1..];
        causes.sort_by_key(|link| Reverse(link.at));
        // A further cause interrupts the sequence.
        causes.iter_mut().skip_while(|link| !link.is_further).for_each(|link| link.is_further = true);
    }
    // Of the chains of one instant, the last is the most complete.
    chains.retain(|chain| chain.from > 0);
    chains.sort_by_key(|chain| chain.from);
    chains.reverse();
    chains.dedup_by_key(|chain| chain.from);
    chains.reverse();
    chains
}

/// Returns the chain of a violation for the time at which it happened, which may be before a checker saw it.
pub(crate) fn violation_chain(run: &Run, violation: usize, at: Micros) -> Option<Chain> {
    let mut chain = chain_of(run, run.facts.iter().position(|it| it.kind == Kind::Violation { violation })?);
    (chain.from, chain.links[0].at) = (at, at);
    let [violation, _] = violation_claims(&run.violations[violation]);
    chain.links[0].cause.text = violation.text(run, at);
    chain.links.retain(|link| link.at <= at);
    chain.links.sort_by_key(|link| Reverse(link.at));
    Some(chain)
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
        Kind::Violation { .. } => "Why this violation?".to_owned(),
        _ => "Why this change?".to_owned(),
    };
    let mut chain = Chain::new(&title, causes(run, index));
    if let Kind::Violation { violation } = fact.kind {
        let link = |cause: &Value| match fact_of_step(run, cause) {
            Some(step) => Dated::fact(run, step),
            None => Dated::at(fact.at, cause["text"].as_str().unwrap_or_default().to_owned()),
        };
        chain
            .links
            .extend(run.results.invariant_causes(&run.violations[violation]).into_iter().flatten().map(link));
        chain.adopt(run, &run.violations[violation].proof);
    }
    // Alone under a question, the fact would read as the answer.
    if chain.links.len() == 1 && chain.proof.is_none() {
        chain.title = "The last change".to_owned();
    }
    chain
}

/// Returns a fact and its causes.
fn causes(run: &Run, first: usize) -> Vec<Dated> {
    let (mut links, mut next): (Vec<Dated>, _) = (Vec::new(), Some(first));
    while let Some(index) =
        next.filter(|index| links.len() < MAX_LINKS && links.iter().all(|it| it.fact != Some(*index)))
    {
        let fact = &run.facts[index];
        links.push(Dated::fact(run, index));
        next = fact.cause;
        let at = next.map_or(fact.at, |cause| run.facts[cause].at);
        let silence = |lasted| Dated { lasted, ..Dated::at(at, "no heartbeat".to_owned()) };
        match &fact.kind {
            // The step of a kill says no more than the process's own fact.
            Kind::Process { event, .. } if !matches!(&**event, "exited" | "halted" | "open_failed") => {
                next = next
                    .filter(|it| matches!(&run.facts[*it].kind, Kind::Step { verb } if verb == "intercept"));
            }
            Kind::Fenced { reason, silent_since, .. } if reason == "SessionExpired" => {
                links.push(silence(silent_since.map(|since| fact.at - since)))
            }
            Kind::Left { why, member, .. } if why == broker_core::event::SESSION_EXPIRED => {
                let timeout = run.client_setting(member, "session.timeout.ms");
                links.push(silence(
                    timeout.and_then(|it| it.parse::<u32>().ok()).map(|ms| i64::from(ms) * 1_000),
                ));
                links.extend(timeout.map(|value| Dated::setting(at, "session.timeout.ms", value, member)));
            }
            _ => links.extend(failed_fetch(run, index).filter(|_| next.is_none())),
        }
    }
    links
}

/// Returns the first failed fetch of a follower that a fact removes from the ISR, of those since its last append.
fn failed_fetch(run: &Run, index: usize) -> Option<Dated> {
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
        Some(Dated::at(*at, format!("{} gets {error}", run.node_name(&partition.cluster, *id))))
    })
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
        _ if text.is_empty() => format!("event of {who}"),
        _ => shortened(text, 60),
    }
}

fn partition_chains(run: &Run, partition: &Partition) -> Vec<Chain> {
    let brokers: Vec<String> =
        partition.brokers.iter().map(|id| run.node_name(&partition.cluster, *id)).collect();
    let mut chains =
        chains_of(run, |fact| matches!(fact.kind, Kind::Process { .. }) && brokers.contains(&fact.who));
    let is_own =
        |violation: usize| run.violations.get(violation).is_some_and(|it| it.subject == partition.name);
    chains.extend(chains_of(run, |it| matches!(it.kind, Kind::Violation { violation } if is_own(violation))));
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
    let ends = partition.commits.iter().skip(1).map(|commit| commit.at).chain([Micros::MAX]);
    for (commit, end) in partition.commits.iter().zip(ends) {
        let Some(chain) = failure_chain(run, partition, commit, end) else { continue };
        chains.retain(|other| !(chain.from..end).contains(&other.from));
        chains.push(chain);
    }
    // A loss stays the headline, so it stays the question.
    let mut losses: Vec<&Message> = own().filter(|message| message.lost.is_some()).collect();
    losses.sort_by_key(|message| (message.lost, message.made));
    losses.dedup_by(|next, first| {
        next.lost.zip(first.lost).is_some_and(|(next, first)| next - first < 1_000_000)
    });
    let losses: Vec<Chain> = losses.into_iter().map(|message| loss_chain(run, partition, message)).collect();
    chains.retain(|chain| losses.first().is_none_or(|first| chain.from < first.from));
    chains.extend(losses);
    chains
}

/// Explains the messages that fail between a commit and `end`, if the commit has left the partition unable to take them.
fn failure_chain(run: &Run, partition: &Partition, commit: &Commit, end: Micros) -> Option<Chain> {
    let (state, name) = (&commit.after, "min.insync.replicas");
    // Kafka requires no more replicas than the partition has.
    let is_unmet = |min: &&str| min.parse().is_ok_and(|min| state.isr.len() < state.replicas.len().min(min));
    let min = |at| run.setting(partition, name, at).filter(is_unmet).filter(|_| state.leader.is_some());
    if state.leader.is_some() && state.isr.len() == state.replicas.len() {
        return None;
    }
    // A message gets its partition in the film when it is sent, which needs a leader.
    let own = run.topics[partition.topic]
        .messages
        .iter()
        .filter(|it| it.partition.map_or(state.leader.is_none(), |of| of == partition.index));
    let failures = own.filter_map(|it| Some((it, it.failed().filter(|at| (commit.at..end).contains(at))?)));
    let refused = failures
        .filter(|(it, at)| state.leader.is_none() || min(*at).is_some() && weak_acks(run, it).is_none());
    let (message, from) = refused.min_by_key(|(_, at)| *at)?;
    let mut links = vec![Dated::at(from, "messages fail".to_owned())];
    links.extend(min(from).map(|min| Dated::setting(from, name, min, &partition.topic_name)));
    links.extend(causes(run, commit.fact));
    let mut chain = Chain::new("Why do messages fail?", links);
    let mut outages = run.outages.iter().filter(|it| it.client == run.processes[message.producer].name);
    // The times of an outage are rounded, and those of messages are truncated.
    if let Some(outage) = outages.find(|it| it.from <= from + 1 && from <= it.to) {
        chain.adopt(run, &outage.proof);
    }
    Some(chain)
}

fn weak_acks<'a>(run: &'a Run, message: &Message) -> Option<&'a str> {
    let producer = &run.processes[message.producer].name;
    let change = run.acks_changes.iter().rfind(|it| it.process == *producer && it.at <= message.made);
    change
        .map(|it| it.acks.as_str())
        .or_else(|| run.client_setting(producer, "acks"))
        .filter(|acks| matches!(*acks, "0" | "1"))
}

fn loss_chain(run: &Run, partition: &Partition, message: &Message) -> Chain {
    let (from, acknowledged) = (message.lost.unwrap_or(run.end), message.answered.unwrap_or(0));
    let loss =
        run.losses.iter().rfind(|it| it.partition == partition.index && it.acknowledged <= acknowledged);
    let has_leader = partition.at(from).leader.is_some();
    let effect = if has_leader { "the leader lacks them" } else { "no leader has them" };
    let mut links = vec![Dated::at(from, effect.to_owned())];
    let is_election = |it: &&Commit| it.after.leader.is_some() && it.after.leader != it.before.leader;
    let election =
        partition.commits.iter().filter(is_election).rfind(|it| (acknowledged..=from).contains(&it.at));
    links.extend(election.into_iter().flat_map(|it| causes(run, it.fact)).take(4));
    let sequence = links.len();
    for &fault in loss.iter().flat_map(|loss| &loss.causes).filter(|it| run.facts[**it].at <= from) {
        links.extend(Some(Dated::fact(run, fault)).filter(|link| !links.contains(link)));
    }
    let is_power_loss =
        |it: usize| matches!(&run.facts[it].kind, Kind::Process { event, .. } if event == "power_lost");
    if links.iter().filter_map(|link| link.fact).any(is_power_loss) {
        links.push(Dated::at(acknowledged, "acknowledged before a flush".to_owned()));
    }
    let first = links.iter().map(|link| link.at).fold(acknowledged, Micros::min);
    let producer = &run.processes[message.producer].name;
    links.extend(weak_acks(run, message).map(|acks| Dated::setting(first, "acks", acks, producer)));
    let unclean = "unclean.leader.election.enable";
    if loss.is_some_and(|it| it.unclean) && run.setting(partition, unclean, from) == Some("true") {
        links.push(Dated::setting(first, unclean, "true", &partition.topic_name));
    }
    links[sequence..].iter_mut().for_each(|link| link.is_further = true);
    let proof = proof_of_loss(run, partition, &links);
    let mut chain = Chain::new("Why are acknowledged messages gone?", links);
    chain.adopt(run, proof.unwrap_or(&Value::Null));
    chain
}

/// A partition has a violation for each reason that allows a loss. Of several, that of a loss shares a fault with it.
fn proof_of_loss<'a>(run: &'a Run, partition: &Partition, links: &[Dated]) -> Option<&'a Value> {
    let is_only = run.lost_writes(partition).count() == 1;
    let is_linked = |step: usize| links.iter().any(|link| link.step(run) == Some(step));
    let mut proofs = run.lost_writes(partition).map(|found| &found.proof);
    proofs.find(|proof| is_only || proved_steps(run, proof).into_iter().flatten().any(is_linked))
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
        Some(Dated::at(at, format!("{member} ended")))
    };
    if let Some(from) = run.curve(group.repeated).times().next().filter(|_| !group.repeated_after.is_empty())
    {
        let mut links = vec![Dated::at(from, "continues at the committed offset".to_owned())];
        links.extend(group.repeated_after.iter().filter_map(|member| exit(member, from)).take(3));
        links[1..].iter_mut().for_each(|link| link.is_further = true);
        chains.push(Chain::new("Why are messages processed again?", links));
    }
    if let Some((from, reason)) = run.curve(group.missed).times().next().zip(group.skipped.as_ref()) {
        let (partition, member) = (&run.partitions[group.rows[0].0], &group.members[0]);
        let reset = run.client_setting(member, "auto.offset.reset").unwrap_or("latest");
        let reset = Dated::setting(from, "auto.offset.reset", reset, member);
        let mut links = vec![Dated::at(from, "the group continues after them".to_owned())];
        match reason {
            Skipped::Dropped(member) => {
                links.extend(exit(member, from));
                let commit = |(at, offset)| {
                    Dated::at(at, format!("offset {} committed before processing", count(offset)))
                };
                links.extend(
                    group
                        .early_commit
                        .filter(|(at, _)| *at <= from)
                        .map(commit)
                        .map(|link| Dated { is_further: true, ..link }),
                );
            }
            Skipped::BeforeStart => links.push(reset),
            Skipped::Deleted => {
                let deleted = run.curve(partition.start).times().next();
                links.extend(
                    deleted
                        .filter(|at| *at <= from)
                        .map(|at| Dated::at(at, "old records are deleted".to_owned())),
                );
                let limits = ["retention.ms", "retention.bytes"]
                    .map(|name| (name, run.setting(partition, name, from)));
                links.extend(limits.iter().filter_map(|(name, value)| {
                    Some(Dated::setting(from, name, (*value)?, &partition.topic_name))
                }));
            }
        }
        let chain = Chain::new("Why were messages never processed?", links);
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
