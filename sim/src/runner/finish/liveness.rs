//! Decides whether the cluster has converged and, if it has not, describes what is pending.
//!
//! The cluster has converged when every node is running, the quorum has a leader, every partition has a
//! leader and a full ISR, all groups are stable, all transactions have ended, and the consumers have read
//! everything. [`pending`] lists what is missing; every liveness failure message ends with that list.
//!
//! A node may halt by itself, for example if it cannot register in time. A process supervisor would restart
//! it, and so does `ScenarioRunner::await_convergence`.

use broker_core::coordinator::GROUP_TOPIC;
use broker_core::event::PartitionState;
use history::outage::Awaited;
use scenario::{Client, ClientKind, NodeDef};
use wire::TopicPartition;
use wire::sans_io::Nanos;
use wire::sorted::SortedSet;
use world::{ProcId, ProcState, SimTime, Simulation, World};

use super::damage::{Damage, PartitionKey};
use crate::runner::environment::view::SimView;
use crate::runner::steps::evaluate::View;
use crate::runner::{RunFailure, ScenarioRunner};

/// Maximum number of reasons in a message.
const MAX_REASONS: usize = 6;
/// Interval between convergence checks, in nanoseconds.
const POLL_INTERVAL: u64 = 100_000_000;
/// Initial delay before a halted node is restarted, in nanoseconds. The delay doubles each time.
const INITIAL_RESTART_DELAY: u64 = 1_000_000_000;

/// A reason why the cluster has not converged.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Reason {
    on: Pending,
    text: String,
}

/// The subject of a [`Reason`].
#[derive(Clone, Debug, PartialEq, Eq)]
enum Pending {
    /// A running node, by its id.
    Node(i32),
    /// A leader of the quorum.
    Quorum,
    /// A leader or a complete ISR.
    Partition(PartitionKey),
    /// The end of a producer id's transaction.
    Transaction(PartitionKey, i64),
    /// A stable group.
    Group(String),
    /// A consumer's position, with the consumer's group.
    Position(PartitionKey, Option<String>),
}

/// Describes what keeps the cluster from converging; empty if it has converged.
pub fn pending(runner: &ScenarioRunner, world: &World) -> Vec<String> {
    reasons(&SimView { runner, world }, usize::MAX).into_iter().map(|reason| reason.text).collect()
}

/// Appends the pending conditions to the message of a liveness failure.
pub fn failure_message(message: &str, pending: &[String]) -> String {
    if pending.is_empty() {
        return message.to_owned();
    }
    let more = pending.len().saturating_sub(MAX_REASONS);
    let rest = if more > 0 { format!("; and {more} more") } else { String::new() };
    format!("{message}: {}{rest}", pending[..pending.len() - more].join("; "))
}

impl ScenarioRunner {
    /// Advances time until the cluster has converged.
    ///
    /// Kafka's coordinators use the wall clock, so clock faults extend the deadline. A transaction that began
    /// while the clock was ahead times out only when the corrected clock catches up, and a group that was
    /// assigned partitions during that time gets no new assignment before then.
    pub(crate) async fn await_convergence(&mut self, sim: &mut Simulation) -> Result<(), RunFailure> {
        let within = self.scenario.finally.within;
        if self.recovers_within(sim, within.0).await? {
            return Ok(());
        }
        let retry_time = self.remaining_commit_retry_time(sim.world());
        if retry_time > 0 && self.recovers_within(sim, retry_time.saturating_add(within.0)).await? {
            return Ok(());
        }
        if self.max_clock_skew > 0
            && self.waits_for_clocks(sim.world())
            && self.recovers_within(sim, self.max_clock_skew).await?
        {
            return Ok(());
        }

        // Damage alone would have passed, so it is not why the run fails.
        let view = SimView { runner: self, world: sim.world() };
        let pending = self.unexplained_reasons(&self.damage(&view), &view);
        let awaited: Vec<Awaited> =
            pending.into_iter().take(MAX_REASONS).filter_map(|reason| self.awaited(reason.on)).collect();
        Err(self.explain_failure(sim.world(), RunFailure::not_recovered(within), &awaited))
    }

    /// Returns true if the cluster converges in time, apart from damage that needs an operator.
    async fn recovers_within(&mut self, sim: &mut Simulation, nanos: u64) -> Result<bool, RunFailure> {
        if self.converges_within(sim, nanos).await? {
            return Ok(true);
        }

        let is_damaged_only = self.is_damaged_only(sim.world());
        if is_damaged_only {
            self.report_damage(sim.world());
        }
        Ok(is_damaged_only)
    }

    /// Returns the state of the cluster that ends a wait. A consumer that is behind has an outage, with its own causes.
    fn awaited(&self, pending: Pending) -> Option<Awaited> {
        let partition = |(topic, number): &PartitionKey| TopicPartition::new(topic.as_str(), *number);
        Some(match pending {
            Pending::Node(id) => Awaited::Node(id),
            Pending::Quorum => Awaited::Quorum,
            Pending::Partition(key) => match self.observer.cluster.partitions.get(&key)? {
                state if state.leader < 0 => Awaited::Leader(partition(&key)),
                state => {
                    let absent = state.replicas.iter().copied().filter(|id| !state.isr.contains(id));
                    Awaited::InSync(partition(&key), absent.collect())
                }
            },
            Pending::Transaction(key, _) => Awaited::Decided(partition(&key)),
            Pending::Group(group) => Awaited::Stable(group),
            Pending::Position(..) => return None,
        })
    }
}

impl ScenarioRunner {
    /// Explains in the timeline why the run passes although the cluster has not converged.
    fn report_damage(&mut self, world: &World) {
        for at in self.damaged(&SimView { runner: self, world }) {
            let state = self.observer.cluster.partitions.get(&at);
            let reason = match self.observer.cluster.stranded.contains(&at) {
                true => {
                    "min.insync.replicas was set while it had no leader, so only an unclean election gives it one"
                }
                false if state.is_some_and(super::damage::waits_for_removed_replicas) => {
                    "only removed replicas are left in its ELR, so only an unclean election gives it a leader"
                }
                false => "something was lost that the configuration does not protect",
            };
            let text = format!(
                "{}-{} does not recover by itself: {reason}",
                self.scenario.cluster.qualify(&at.0),
                at.1
            );
            self.observer.add_entry(world.now(), "cluster", text, reports::Tone::Bad);
        }
    }

    fn waits_for_clocks(&self, world: &World) -> bool {
        let (view, mut found) = (SimView { runner: self, world }, Vec::new());
        transactions(&view, 1, &mut found);
        groups(&view, 1, &mut found);
        !found.is_empty()
    }

    async fn converges_within(&mut self, sim: &mut Simulation, span: u64) -> Result<bool, RunFailure> {
        let until = sim.world().now() + Nanos(span);
        let (mut next, mut restart_delay) = (SimTime::ZERO, INITIAL_RESTART_DELAY);
        loop {
            let remaining = until.since(sim.world().now()).0;
            let converged = self.run_until(sim, remaining, |runner, world| {
                if world.now() < next {
                    return false;
                }
                next = SimTime(world.now().0 + POLL_INTERVAL);
                runner.halted(world).next().is_some() || reasons(&SimView { runner, world }, 1).is_empty()
            })?;
            if self.halted(sim.world()).next().is_none() {
                // The cluster may have converged since the last check.
                return Ok(converged || reasons(&SimView { runner: self, world: sim.world() }, 1).is_empty());
            }
            if sim.world().now() >= until {
                return Ok(false);
            }
            self.run_for(sim, restart_delay.min(until.since(sim.world().now()).0))?;
            restart_delay = restart_delay.saturating_mul(2);
            for proc in self.halted(sim.world()).collect::<Vec<_>>() {
                sim.start(proc).await.map_err(|e| RunFailure::Liveness(e.to_string()))?;
            }
        }
    }

    /// Returns the nodes that have halted by themselves.
    fn halted<'a>(&'a self, world: &'a World) -> impl Iterator<Item = ProcId> + 'a {
        let nodes = self.scenario.cluster.nodes.iter().filter_map(|node| world.proc(&node.name));
        nodes.filter(|proc| world.state(*proc) == ProcState::Halted)
    }
}

impl ScenarioRunner {
    /// Returns how much longer consumers will retry a commit before they give up their partitions. If such a
    /// partition's topic was deleted and their metadata does not show it, Kafka's consumers retry until
    /// `max.poll.interval.ms` expires, which blocks the group.
    fn remaining_commit_retry_time(&self, world: &World) -> u64 {
        let clients = self.scenario.clients.iter().flat_map(Client::processes);
        let until = clients.filter_map(|name| match world.client(world.proc(&name)?)? {
            client::Process::Consumer(process) => process.consumer().revocation_commit_deadline(),
            _ => None,
        });
        until.map(|until| until.0.saturating_sub(world.now().0)).max().unwrap_or(0)
    }

    /// Returns whether [`ScenarioRunner::damage`] explains each thing that the cluster waits for.
    pub(crate) fn is_damaged_only(&self, world: &World) -> bool {
        let view = SimView { runner: self, world };
        let damage = self.damage(&view);
        !(damage.leaderless.is_empty() && damage.transactions.is_empty())
            && self.unexplained_reasons(&damage, &view).is_empty()
    }

    /// Returns the things that the cluster waits for, and that `damage` does not explain.
    fn unexplained_reasons(&self, damage: &Damage, view: &SimView<'_>) -> Vec<Reason> {
        let offsets = |group: &str| self.coordinator_partition(GROUP_TOPIC, group);
        let is_explained = |reason: &Reason| match &reason.on {
            Pending::Node(_) | Pending::Quorum => false,
            Pending::Partition(key) => damage.leaderless.contains(key),
            Pending::Transaction(key, producer) => damage.transactions.contains(&(key.clone(), *producer)),
            Pending::Group(group) => offsets(group).is_some_and(|key| damage.leaderless.contains(&key)),
            // A consumer cannot fetch its group's offsets while a transaction on them is open.
            Pending::Position(key, group) => {
                let offsets = group.as_deref().and_then(offsets);
                damage.blocks_reads(key) || offsets.is_some_and(|key| damage.blocks_reads(&key))
            }
        };
        reasons(view, usize::MAX).into_iter().filter(|reason| !is_explained(reason)).collect()
    }
}

/// Returns up to `limit` reasons why the cluster has not converged.
fn reasons(view: &SimView<'_>, limit: usize) -> Vec<Reason> {
    let mut found = Vec::new();
    let parts: [fn(&SimView<'_>, usize, &mut Vec<Reason>); 6] =
        [nodes, quorum, partitions, transactions, groups, unread];
    for part in parts {
        part(view, limit, &mut found);
        if found.len() >= limit {
            break;
        }
    }
    found.truncate(limit);
    found
}

/// Describes the free space of a node's fullest disk, if its disks have a size.
fn fullest_disk(view: &SimView<'_>, node: &NodeDef) -> Option<String> {
    let disk = view.world.disk(view.world.host(&node.name)?);
    let dirs = view.runner.scenario.cluster.log_dirs(node);
    let space = dirs.iter().filter_map(|dir| disk.space(dir)).min_by_key(|space| space.usable)?;
    Some(format!(", with {} of {} bytes free on its disk", space.usable, space.total))
}

fn nodes(view: &SimView<'_>, limit: usize, found: &mut Vec<Reason>) {
    for node in &view.runner.scenario.cluster.nodes {
        let state = view.node_state(&node.name);
        if state != "running" && !view.runner.not_joined.contains(&node.name) {
            let space = if state == "halted" { fullest_disk(view, node) } else { None };
            let text = format!("{} is {state}{}", node.name, space.unwrap_or_default());
            found.push(Reason { on: Pending::Node(node.id), text });
        }
        if found.len() >= limit {
            return;
        }
    }
}

fn quorum(sim_view: &SimView<'_>, _: usize, found: &mut Vec<Reason>) {
    let view = sim_view.quorum();
    if view.leader.is_none() {
        let controllers = sim_view.runner.scenario.cluster.nodes.iter().filter(|n| n.controller);
        let states: Vec<String> =
            controllers.map(|n| format!("{} is {}", n.name, sim_view.node_state(&n.name))).collect();
        let text = format!("the quorum has no leader in epoch {}: {}", view.epoch, states.join(", "));
        found.push(Reason { on: Pending::Quorum, text });
    }
}

/// A broker, as described in the message about a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Member {
    name: String,
    state: String,
    /// Log end offset of its replica, if known.
    end: Option<i64>,
}

impl Member {
    fn is_unavailable(&self) -> bool {
        self.state != "running"
    }
}

fn member(view: &SimView<'_>, id: i32, topic: &str, partition: i32) -> Member {
    let def = view.runner.scenario.cluster.nodes.iter().find(|n| n.id == id && n.broker);
    let name = def.map_or_else(|| format!("broker {id}"), |n| n.name.clone());
    Member { state: view.node_state(&name), end: view.log_end(id, topic, partition), name }
}

/// Client topics come first, because they are more informative than internal ones.
fn partitions(view: &SimView<'_>, limit: usize, found: &mut Vec<Reason>) {
    for internal in [false, true] {
        let all = view.runner.observer.cluster.partitions.iter();
        for ((topic, number), state) in all.filter(|((topic, _), _)| topic.starts_with("__") == internal) {
            if state.leader >= 0 && state.isr.len() == state.replicas.len() {
                continue;
            }
            let high_watermark = view.leader_log(topic, *number).map(|(_, high_watermark)| high_watermark);
            let member_of = |id: i32| member(view, id, topic, *number);
            let text = partition(&format!("{topic}-{number}"), state, high_watermark, &member_of);
            found.push(Reason { on: Pending::Partition((topic.clone(), *number)), text });
            if found.len() >= limit {
                return;
            }
        }
    }
}

/// Describes what a partition without a leader or with an incomplete ISR is waiting for.
fn partition(
    name: &str,
    state: &PartitionState,
    high_watermark: Option<i64>,
    member_of: &dyn Fn(i32) -> Member,
) -> String {
    if state.leader < 0 {
        return no_leader(name, state, member_of);
    }
    let out = state.replicas.iter().filter(|r| !state.isr.contains(r)).map(|r| member_of(*r));
    let behind = |m: Member| match (m.end, high_watermark) {
        _ if m.is_unavailable() => format!("{}, which is {}", m.name, m.state),
        (Some(end), Some(high_watermark)) if end < high_watermark => {
            format!("{}, which is at {end} of {high_watermark}", m.name)
        }
        (Some(_), Some(_)) => format!("{}, which has everything and is not in the ISR yet", m.name),
        (None, _) => format!("{}, which has no log of it", m.name),
        (Some(end), None) => format!("{}, which is at {end}, while its leader is unavailable", m.name),
    };
    format!("{name} waits for {}", out.map(behind).collect::<Vec<_>>().join(", and for "))
}

fn no_leader(name: &str, state: &PartitionState, member_of: &dyn Fn(i32) -> Member) -> String {
    let (set, ids) = match (&state.isr, &state.elr) {
        (isr, _) if !isr.is_empty() => ("ISR", isr),
        (_, elr) if !elr.is_empty() => ("ELR", elr),
        _ => {
            let last = state
                .last_known_elr
                .iter()
                .map(|id| member_of(*id))
                .map(|m| format!("{}, which led it last and is {}", m.name, m.state));
            let last = last.collect::<Vec<_>>().join(", ");
            let last = if last.is_empty() { "a replica".to_owned() } else { last };
            return format!(
                "{name} has neither ISR nor ELR: it waits for {last}, or for an unclean election"
            );
        }
    };
    let members: Vec<Member> = ids.iter().map(|id| member_of(*id)).collect();
    match members.as_slice() {
        [only] => {
            format!("{name} waits for {}, the only member of its {set}, which is {}", only.name, only.state)
        }
        many => {
            let all: Vec<String> = many.iter().map(|m| format!("{}, which is {}", m.name, m.state)).collect();
            format!("{name} waits for a member of its {set}: {}", all.join(", or "))
        }
    }
}

fn transactions(view: &SimView<'_>, limit: usize, found: &mut Vec<Reason>) {
    let all = view.runner.observer.cluster.partitions.keys();
    for (topic, partition) in all.filter(|(topic, _)| !topic.starts_with("__")) {
        for (since, producer) in view.open_transaction_starts(topic, *partition) {
            let text = format!(
                "{topic}-{partition} waits for the end of the transaction that producer id {producer} began at offset {since}"
            );
            found.push(Reason { on: Pending::Transaction((topic.clone(), *partition), producer), text });
        }
        if found.len() >= limit {
            return;
        }
    }
}

/// Returns the running processes of a client that use the selected cluster.
fn running<'a>(view: &'a SimView<'_>, client: &Client) -> impl Iterator<Item = String> + use<'a> {
    let observer = &view.runner.observer;
    let runs = move |name: &String| {
        view.world.proc(name).is_some_and(|p| {
            view.world.state(p) == ProcState::Running && observer.cluster_of(p) == observer.selected()
        })
    };
    client.processes().into_iter().filter(runs)
}

/// Returns the group that a consumer is a member of. A consumer with manually assigned partitions only
/// commits to its group.
fn group_joined(client: &Client) -> Option<&str> {
    match &client.kind {
        ClientKind::Consumer { group, topics, .. } if !topics.is_empty() => group.as_deref(),
        _ => None,
    }
}

/// Reports the groups of running consumers that are not stable.
fn groups(view: &SimView<'_>, limit: usize, found: &mut Vec<Reason>) {
    let mut seen_groups = SortedSet::new();
    for client in &view.runner.scenario.clients {
        let Some(group) = group_joined(client) else { continue };
        if running(view, client).next().is_none() || !seen_groups.insert(group) || found.len() >= limit {
            continue;
        }
        let text = match view.group_state(group) {
            Some(state) if state == "Stable" => continue,
            Some(state) => format!("group {group} is {state}, not Stable"),
            None => format!("group {group} has no running coordinator"),
        };
        found.push(Reason { on: Pending::Group(group.to_owned()), text });
    }
}

/// Reports the partitions that running consumers have not read to the end.
fn unread(view: &SimView<'_>, limit: usize, found: &mut Vec<Reason>) {
    unread_by_clients(view, &view.runner.scenario.clients, limit, found);
}

/// Describes one partition that a running consumer has not read to the end, if there is any.
pub(crate) fn unread_by(view: &SimView<'_>, client: &Client) -> Option<String> {
    let mut found = Vec::new();
    unread_by_clients(view, std::slice::from_ref(client), 1, &mut found);
    found.pop().map(|reason| reason.text)
}

fn unread_by_clients(view: &SimView<'_>, clients: &[Client], limit: usize, found: &mut Vec<Reason>) {
    let mut lag =
        |reader: &str, group: Option<&str>, topic: &str, partition: i32, position: i64, owner_note: &str| {
            let high_watermark =
                view.leader_log(topic, partition).map_or(0, |(_, high_watermark)| high_watermark);
            if position < high_watermark {
                let text = format!(
                    "{reader} has read {topic}-{partition} up to {position} of {high_watermark}{owner_note}"
                );
                let on = Pending::Position((topic.to_owned(), partition), group.map(str::to_owned));
                found.push(Reason { on, text });
            }
            found.len() >= limit
        };
    let mut seen_groups = SortedSet::new();
    for client in clients {
        let ClientKind::Consumer { partitions, group, .. } = &client.kind else { continue };
        for name in running(view, client) {
            for (topic, partition) in partitions {
                if lag(
                    &name,
                    group.as_deref(),
                    topic,
                    *partition,
                    view.position(&name, topic, *partition),
                    "",
                ) {
                    return;
                }
            }
        }
        let Some(group) = group_joined(client).filter(|group| seen_groups.insert(*group)) else { continue };
        let members = members(view, group);
        if members.is_empty() {
            continue;
        }
        for topic in topics_of_members(view, group) {
            for partition in view.partitions(&topic) {
                let owner = members.iter().find(|name| view.runner.observer.owns(name, &topic, partition));
                let position = owner.map_or(0, |name| view.position(name, &topic, partition));
                let owner_note =
                    owner.map_or(", which no member has".to_owned(), |name| format!(", which {name} has"));
                if lag(&format!("group {group}"), Some(group), &topic, partition, position, &owner_note) {
                    return;
                }
            }
        }
    }
}

/// Returns the topics that a group's running consumers subscribe to. Transactional clients in the same group
/// may read other topics.
fn topics_of_members(view: &SimView<'_>, group: &str) -> SortedSet<String> {
    let clients = view.runner.scenario.clients.iter();
    let members = clients
        .filter(|client| group_joined(client) == Some(group) && running(view, client).next().is_some());
    let topics = members.filter_map(|client| match &client.kind {
        ClientKind::Consumer { topics, .. } => Some(topics.iter().cloned()),
        _ => None,
    });
    topics.flatten().collect()
}

/// Returns the running consumers of a group.
fn members(view: &SimView<'_>, group: &str) -> Vec<String> {
    let clients = view.runner.scenario.clients.iter();
    clients
        .filter(|client| group_joined(client) == Some(group))
        .flat_map(|client| running(view, client))
        .collect()
}

/// Returns true if all running consumers have read up to the high watermarks.
pub(crate) fn is_all_read(runner: &ScenarioRunner, world: &World) -> bool {
    let mut found = Vec::new();
    unread(&SimView { runner, world }, 1, &mut found);
    found.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(leader: i32, isr: &[i32], elr: &[i32]) -> PartitionState {
        PartitionState {
            leader,
            leader_epoch: 3,
            partition_epoch: 5,
            replicas: vec![1, 2, 3],
            isr: isr.to_vec(),
            elr: elr.to_vec(),
            last_known_elr: Vec::new(),
        }
    }

    /// Broker 1 is running and has 90 records, broker 2 is down, and broker 3 is paused.
    fn member_of(id: i32) -> Member {
        let state = ["running", "down", "paused"][id as usize - 1].to_owned();
        Member { name: format!("broker-{id}"), state, end: (id == 1).then_some(90) }
    }

    #[test]
    fn describes_what_a_partition_waits_for() {
        let mut last = state(-1, &[], &[]);
        last.last_known_elr = vec![2];
        for (state, high_watermark, expected) in [
            (
                state(-1, &[], &[2]),
                None,
                "purchases-0 waits for broker-2, the only member of its ELR, which is down",
            ),
            (
                state(-1, &[3], &[2]),
                None,
                "purchases-0 waits for broker-3, the only member of its ISR, which is paused",
            ),
            (
                state(-1, &[], &[2, 3]),
                None,
                "purchases-0 waits for a member of its ELR: broker-2, which is down, or broker-3, which is paused",
            ),
            (
                last,
                None,
                "purchases-0 has neither ISR nor ELR: it waits for broker-2, which led it last and is down, or for an unclean election",
            ),
            (state(1, &[1, 3], &[]), Some(100), "purchases-0 waits for broker-2, which is down"),
            (
                state(3, &[3], &[]),
                Some(100),
                "purchases-0 waits for broker-1, which is at 90 of 100, and for broker-2, which is down",
            ),
            (
                state(3, &[2, 3], &[]),
                Some(90),
                "purchases-0 waits for broker-1, which has everything and is not in the ISR yet",
            ),
            (
                state(3, &[2, 3], &[]),
                None,
                "purchases-0 waits for broker-1, which is at 90, while its leader is unavailable",
            ),
        ] {
            assert_eq!(partition("purchases-0", &state, high_watermark, &member_of), expected);
        }
    }

    #[test]
    fn failure_message_lists_only_the_first_reasons() {
        let reasons: Vec<String> = (0..9).map(|n| format!("reason {n}")).collect();
        assert_eq!(failure_message("it did not end", &[]), "it did not end");
        assert_eq!(failure_message("it did not end", &reasons[..2]), "it did not end: reason 0; reason 1");
        assert!(failure_message("it did not end", &reasons).ends_with("reason 5; and 3 more"));
    }
}
