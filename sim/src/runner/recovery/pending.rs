//! Lists what keeps a simulated cluster from having recovered. Every message about a stalled run ends with that list.
//!
//! The cluster has recovered when every node is running, the quorum has a leader, every partition has a
//! leader and a full ISR, all groups are stable, all transactions have ended, and the consumers have read
//! everything.

use broker_core::event::PartitionState;
use scenario::NodeDef;
use wire::sorted::SortedSet;
use world::World;

use super::damage::PartitionKey;
use super::readers::{self, group_joined, running};
use crate::runner::ScenarioRunner;
use crate::runner::environment::view::SimView;
use crate::runner::steps::evaluate::View;

/// Maximum number of reasons in a message.
pub(super) const MAX_REASONS: usize = 6;

/// A reason why the cluster has not recovered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Reason {
    pub on: Pending,
    /// The number of records that replicas or a consumer still have to fetch.
    pub backlog: i64,
    pub text: String,
}

/// The subject of a [`Reason`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Pending {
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

/// Describes what keeps the cluster from recovering; empty if it has recovered.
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

/// Returns up to `limit` reasons why the cluster has not recovered.
pub(super) fn reasons(view: &SimView<'_>, limit: usize) -> Vec<Reason> {
    let mut found = Vec::new();
    let parts: [fn(&SimView<'_>, usize, &mut Vec<Reason>); 6] =
        [nodes, quorum, partitions, transactions, groups, readers::unread];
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
            found.push(Reason { on: Pending::Node(node.id), backlog: 0, text });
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
        found.push(Reason { on: Pending::Quorum, backlog: 0, text });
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
            let ends = state.replicas.iter().map(|id| view.log_end(*id, topic, *number).unwrap_or(0));
            // Without a running leader the backlog is unknown, and any later number is progress.
            let backlog = high_watermark.map_or(i64::MAX, |high| ends.map(|end| (high - end).max(0)).sum());
            found.push(Reason { on: Pending::Partition((topic.clone(), *number)), backlog, text });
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
            found.push(Reason {
                on: Pending::Transaction((topic.clone(), *partition), producer),
                backlog: 0,
                text,
            });
        }
        if found.len() >= limit {
            return;
        }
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
        found.push(Reason { on: Pending::Group(group.to_owned()), backlog: 0, text });
    }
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
