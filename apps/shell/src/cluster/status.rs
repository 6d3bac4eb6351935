//! Read-only views of the cluster: `status`, `why`, and the node states in the prompt.

use std::fmt::Write;

use account::{EntryKind, TimelineEntry, Tone, VerbKind};
use reports::condense::{self, MAX_PARTITIONS};
use sim::runner::environment::view::SimView;
use sim::runner::steps::evaluate::View;
use wire::sorted::SortedSet;
use world::ProcState;

use super::lab::Lab;

/// Number of partition changes that `why` shows if there are many.
const SHOWN_CHANGES: usize = 12;

fn ids(ids: &[i32]) -> String {
    ids.iter().map(i32::to_string).collect::<Vec<_>>().join(",")
}

/// Renders the output of `status`: nodes, partitions, groups and losses.
pub fn status(lab: &Lab) -> String {
    let mut text = String::new();
    lab.for_each_view(|view| {
        if !text.is_empty() {
            text.push('\n');
        }
        text.push_str(&cluster_status(lab, view));
    });
    if let Some(mirrors) = lab.view().map(|view| view.mirrors()).filter(|mirrors| !mirrors.is_empty()) {
        let _ = writeln!(text, "\n{}", reports::terminal::render_mirrors(&mirrors).trim_end());
    }
    let total = lab.view().map(|view| view.runner.ledger_so_far(view.world).total()).unwrap_or_default();
    if total.lost > 0 {
        let verb = if total.lost == 1 { "is" } else { "are" };
        let _ = writeln!(text, "{} of {} acknowledged messages {verb} lost", total.lost, total.acknowledged);
    }
    text
}

fn cluster_status(lab: &Lab, view: &SimView<'_>) -> String {
    let cluster = &view.runner.scenario.cluster;
    let mut text = format!("{:.1}s", lab.seconds());
    for node in cluster.nodes.iter().filter(|node| !lab.spare.contains(&node.name)) {
        let shown = lab.display_name(&node.name);
        let other = if shown == node.name { String::new() } else { format!(" ({shown})") };
        let is_cut = lab.disconnected.contains(&node.name) || lab.disconnected.contains(&cluster.name);
        let cut = if is_cut { " but disconnected" } else { "" };
        let _ = write!(text, "  {}{other} {}{cut}", node.name, state_name(lab.node_state(&node.name)));
    }
    text.push('\n');
    let all = || view.runner.observer.cluster.partitions.iter().filter(|((t, _), _)| !t.starts_with("__"));
    // Without a mirror, `heartbeats` is a topic like any other.
    let has_mirror = all().any(|((topic, _), _)| is_mirror_state(topic));
    let (of_mirror, partitions): (Vec<_>, Vec<_>) = all().partition(|((topic, _), _)| {
        has_mirror && (is_mirror_state(topic) || topic.rsplit('.').next() == Some("heartbeats"))
    });
    let mirror_line = mirror_line(&of_mirror.iter().map(|(_, state)| state.leader).collect::<Vec<_>>());
    if partitions.is_empty() {
        return text + "no topics yet\n" + &mirror_line;
    }
    let width = partitions
        .iter()
        .map(|((topic, _), _)| cluster.qualify(topic).len() + 4)
        .max()
        .unwrap_or(0)
        .clamp(12, 48);
    let _ =
        writeln!(text, "{:<width$} {:<7} {:<12} {:<12} MESSAGES", "PARTITION", "LEADER", "REPLICAS", "ISR");
    let classes = ["without a leader", "not all in sync", "in sync"];
    let selection = condense::select(
        &partitions,
        MAX_PARTITIONS,
        "partitions",
        &classes,
        |(_, state)| match state.leader {
            ..0 => 0,
            _ if state.isr.len() < state.replicas.len() => 1,
            _ => 2,
        },
        |_| false,
    );
    for ((topic, partition), state) in selection.shown {
        let leader = if state.leader < 0 { "none".to_owned() } else { state.leader.to_string() };
        let end = view.leader_log(topic, *partition).map_or("?".to_owned(), |(end, _)| end.to_string());
        let name = cluster.qualify(&format!("{topic}-{partition}"));
        let warning = if state.isr.len() < state.replicas.len() { "  <- not all in sync" } else { "" };
        let (replicas, isr) = (ids(&state.replicas), ids(&state.isr));
        let _ = writeln!(text, "{name:<width$} {leader:<7} {replicas:<12} {isr:<12} {end}{warning}");
    }
    if let Some(omitted) = selection.omitted {
        let _ = writeln!(text, "... {omitted} (kafka-topics --describe lists them)");
    }
    text.push_str(&mirror_line);
    for group in lab.groups() {
        if let Ok(known) = view.group(&group) {
            let lag = known.lag;
            let group = cluster.qualify(&group);
            let _ = writeln!(text, "group {group}: {}, {} members, lag {lag}", known.state, known.members);
        }
    }
    text
}

/// True for the topics in which MirrorMaker keeps its offsets, settings, status and checkpoints.
fn is_mirror_state(topic: &str) -> bool {
    topic.ends_with(".checkpoints.internal") || (topic.starts_with("mm2-") && topic.ends_with(".internal"))
}

/// Counts the partitions of MirrorMaker's own topics, given their leaders. They would hide the user's few.
fn mirror_line(leaders: &[i32]) -> String {
    let offline = match leaders.iter().filter(|leader| **leader < 0).count() {
        0 => String::new(),
        count => format!(", {count} without a leader"),
    };
    match leaders.len() {
        0 => String::new(),
        1 => format!("... 1 partition of the mirror's own topics{offline}\n"),
        count => format!("... {count} partitions of the mirror's own topics{offline}\n"),
    }
}

fn state_name(state: ProcState) -> &'static str {
    match state {
        ProcState::Down | ProcState::Halted => "down",
        ProcState::Paused => "paused",
        ProcState::Starting => "starting",
        ProcState::Stopping => "stopping",
        ProcState::Running => "up",
    }
}

/// Describes the nodes that are not running, for the prompt.
pub fn unavailable_nodes(lab: &Lab) -> Vec<String> {
    let nodes = lab.nodes().into_iter().filter(|node| !lab.spare.contains(&node.name));
    let state = nodes.map(|node| (node, lab.node_state(&node.name)));
    let unavailable = state.filter(|(_, state)| !matches!(state, ProcState::Running | ProcState::Starting));
    unavailable
        .map(|(node, state)| format!("{} {}", lab.display_name(&node.name), state_name(state)))
        .chain(lab.disconnected.iter().map(|name| format!("{} disconnected", lab.display_name(name))))
        .collect()
}

/// True if the entry reports a change of a partition's leader or ISR.
fn is_change(entry: &TimelineEntry) -> bool {
    matches!(entry.kind, EntryKind::Partition { changes_leader_or_isr: true, .. })
}

/// Returns the indexes of the last steps among some entries of the timeline that can have changed the cluster. These are
/// the steps since its last change, or else the one before that. A command counts only if it is the last thing that was
/// done, since most only read.
fn last_actions(earlier: &[TimelineEntry]) -> Vec<usize> {
    const MAX_SHOWN: usize = 3;

    let last_step = earlier.iter().rposition(|entry| entry.tone == Tone::Step);
    let mut actions = (0..earlier.len()).rev().filter(|index| match earlier[*index].kind {
        EntryKind::Step(VerbKind::Command) => Some(*index) == last_step,
        EntryKind::Step(verb) => history::RunHistory::keeps(verb),
        _ => false,
    });

    let previous_change = earlier.iter().rposition(is_change);
    let last = actions.next();
    last.into_iter()
        .chain(actions.take_while(|index| Some(*index) > previous_change))
        .take(MAX_SHOWN)
        .collect()
}

/// Renders the output of `why`: the last change of the cluster, and the outages of clients that are open or ended last.
pub fn why(lab: &Lab) -> String {
    let mut outages = lab.view().map_or_else(Vec::new, |SimView { runner, world }| {
        runner.observer.outages.reports(runner.observer.origin, world.now())
    });
    let latest = outages.iter().map(|outage| outage.from_seconds).fold(0.0, f64::max);
    outages.retain(|outage| outage.to_seconds >= latest);
    last_change(lab) + &reports::terminal::render_outages(&outages)
}

/// Renders the last leader or ISR change from the last steps before it on.
fn last_change(lab: &Lab) -> String {
    let all = lab.timeline();
    let Some(last) = all.iter().rposition(is_change) else {
        return "no leader or ISR has changed yet\n".to_owned();
    };
    let at = all[last].at_seconds;
    // Simultaneous changes belong together.
    let first = all[..=last]
        .iter()
        .position(|entry| is_change(entry) && entry.at_seconds >= at - 0.001)
        .unwrap_or(last);
    let actions = last_actions(&all[..first]);
    let start = actions.last().copied().unwrap_or(first);
    // The controller logs the fencing after the partition changes that result from it.
    let last = all.iter().rposition(|entry| entry.at_seconds <= at + 0.001).unwrap_or(last);
    let mut printed = SortedSet::new();
    let mut text = String::new();
    let changes = all[start..=last].iter().filter(|entry| is_change(entry)).count();
    let mut omitted = if changes > MAX_PARTITIONS { changes - SHOWN_CHANGES } else { 0 };
    if omitted > 0 {
        let _ = writeln!(text, "the last {SHOWN_CHANGES} of {changes} changes of leaders and ISRs:");
    }
    for (index, entry) in all[start..=last].iter().enumerate() {
        if omitted > 0 && is_change(entry) {
            omitted -= 1;
            continue;
        }
        let is_step = entry.tone == Tone::Step;
        let is_relevant = actions.contains(&(start + index))
            || is_change(entry)
            || matches!(entry.kind, EntryKind::Node(_) | EntryKind::Partition { cause: Some(_), .. });
        if !is_relevant || !printed.insert((entry.at_seconds.to_bits(), entry.text.clone())) {
            continue;
        }
        let actor = if is_step { "you" } else { entry.actor.as_str() };
        let _ = writeln!(text, "{:8.3}s  {actor:<15} {}", entry.at_seconds, entry.text);
    }
    text
}
