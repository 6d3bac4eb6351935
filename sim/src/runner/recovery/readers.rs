//! Finds the partitions that running consumers have not read to the end.

use std::ops::ControlFlow;

use scenario::{Client, ClientKind};
use wire::TopicPartition;
use wire::sorted::{SortedMap, SortedSet};
use world::ProcState;

use super::pending::{Pending, Reason};
use crate::runner::environment::view::SimView;

/// The place at which a search for an unread partition begins. It affects only the cost of the search.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UnreadCursor {
    client: usize,
    /// An index into the client's assigned partitions, or into the topics of its group.
    input: usize,
    /// A partition of that topic.
    partition: i32,
}

/// A partition that a consumer or a group has to read.
struct Reading<'a> {
    at: UnreadCursor,
    topic: &'a str,
    reader: PartitionReader<'a>,
}

#[derive(Clone, Copy)]
enum PartitionReader<'a> {
    /// A consumer with manually assigned partitions, and the group for which it commits.
    Assigned {
        process: &'a str,
        group: Option<&'a str>,
    },
    Member {
        process: &'a str,
        group: &'a str,
    },
    /// No member of the group has the partition.
    Missing {
        group: &'a str,
    },
}

/// Returns true if all running consumers have read up to the high watermarks.
///
/// This is asked after each event. So it first looks at the partition that was unread last time, which it usually still is.
pub(crate) fn is_all_read(view: &SimView<'_>, cursor: &mut UnreadCursor) -> bool {
    let first_unread = |from| {
        let clients = &view.runner.scenario.clients;
        visit_unread(view, clients, from, |reading| ControlFlow::Break(reading.at)).break_value()
    };

    let mut unread = first_unread(*cursor);
    if unread.is_none() && *cursor != UnreadCursor::default() {
        // A rebalance or a later record can have made an earlier partition unread again.
        unread = first_unread(UnreadCursor::default());
    }
    *cursor = unread.unwrap_or_default();
    unread.is_none()
}

/// Reports unread partitions until `found` has `limit` reasons.
pub(super) fn unread(view: &SimView<'_>, limit: usize, found: &mut Vec<Reason>) {
    _ = visit_unread(view, &view.runner.scenario.clients, UnreadCursor::default(), |reading| {
        found.push(reading.reason(view));
        if found.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
}

/// Describes one partition that a running consumer has not read to the end, if there is any.
pub(crate) fn unread_by(view: &SimView<'_>, client: &Client) -> Option<String> {
    let describe = |reading: Reading<'_>| ControlFlow::Break(reading.reason(view).text);
    visit_unread(view, std::slice::from_ref(client), UnreadCursor::default(), describe).break_value()
}

/// Counts the backlog of partitions without a position from their committed offsets. During a rebalance, only those show
/// how far a group has come.
pub(super) fn credit_commits(view: &SimView<'_>, pending: &mut [Reason]) {
    let mut groups = SortedMap::new();
    for reason in pending {
        let Pending::Position((topic, index), Some(group)) = &reason.on else { continue };
        let has_position = view.log(topic, *index).is_none_or(|log| reason.backlog < log.high_watermark);
        if has_position {
            continue;
        }

        let Some(group) = groups.entry(group.clone()).or_insert_with(|| view.group_view(group)) else {
            continue;
        };
        if let Some(committed) = group.committed.get(&TopicPartition::new(topic.as_str(), *index)) {
            reason.backlog -= (*committed).clamp(0, reason.backlog);
        }
    }
}

fn visit_unread<T>(
    view: &SimView<'_>,
    clients: &[Client],
    from: UnreadCursor,
    mut visit: impl FnMut(Reading<'_>) -> ControlFlow<T>,
) -> ControlFlow<T> {
    let mut visit_if_unread = |reading: Reading<'_>| {
        let is_unread = reading.position(view) < reading.high_watermark(view);
        if is_unread { visit(reading) } else { ControlFlow::Continue(()) }
    };

    let mut seen_groups = SortedSet::new();
    for (index, client) in clients.iter().enumerate().skip(from.client) {
        let ClientKind::Consumer { partitions, group, .. } = client.kind.declared() else { continue };
        let from =
            if index == from.client { from } else { UnreadCursor { client: index, input: 0, partition: 0 } };

        for process in running(view, client) {
            let reader = PartitionReader::Assigned { process: &process, group: group.as_deref() };
            for (input, (topic, partition)) in partitions.iter().enumerate().skip(from.input) {
                let at = UnreadCursor { input, partition: *partition, ..from };
                visit_if_unread(Reading { at, topic, reader })?;
            }
        }
        if let Some(group) = group_joined(client).filter(|group| seen_groups.insert(*group)) {
            visit_group(view, group, from, &mut visit_if_unread)?;
        }
    }
    ControlFlow::Continue(())
}

/// Visits the partitions that the running members of a group subscribe to.
fn visit_group<T>(
    view: &SimView<'_>,
    group: &str,
    from: UnreadCursor,
    mut visit: impl FnMut(Reading<'_>) -> ControlFlow<T>,
) -> ControlFlow<T> {
    let observer = &view.runner.observer;
    let (members, topics) = members_and_topics(view, group);

    for (input, topic) in topics.into_iter().enumerate().skip(from.input) {
        let first = if input == from.input { from.partition } else { 0 };
        let keys = observer.cluster.partitions.range((topic.to_owned(), first)..).map(|(key, _)| key);

        for &(_, partition) in keys.take_while(|(name, _)| name == topic) {
            let reader = match members.iter().find(|name| observer.owns(name, topic, partition)) {
                Some(process) => PartitionReader::Member { process, group },
                None => PartitionReader::Missing { group },
            };
            visit(Reading { at: UnreadCursor { input, partition, ..from }, topic, reader })?;
        }
    }
    ControlFlow::Continue(())
}

/// Returns the running consumers of a group, and their topics. Transactional clients in the same group may read others.
fn members_and_topics<'a>(view: &SimView<'a>, group: &str) -> (Vec<String>, Vec<&'a str>) {
    let mut members = Vec::new();
    let mut subscribed = Vec::new();
    for client in view.runner.scenario.clients.iter().filter(|client| group_joined(client) == Some(group)) {
        let ClientKind::Consumer { topics, .. } = client.kind.declared() else { continue };
        let earlier = members.len();
        members.extend(running(view, client));
        if members.len() > earlier {
            subscribed.extend(topics.iter().map(String::as_str));
        }
    }

    subscribed.sort_unstable();
    subscribed.dedup();
    (members, subscribed)
}

impl Reading<'_> {
    /// Returns 0 without a reader, so that each partition with records needs one.
    fn position(&self, view: &SimView<'_>) -> i64 {
        match self.reader {
            PartitionReader::Assigned { process, .. } | PartitionReader::Member { process, .. } => {
                view.position(process, self.topic, self.at.partition)
            }
            PartitionReader::Missing { .. } => 0,
        }
    }

    fn high_watermark(&self, view: &SimView<'_>) -> i64 {
        view.log(self.topic, self.at.partition).map_or(0, |log| log.high_watermark)
    }

    fn reason(&self, view: &SimView<'_>) -> Reason {
        let partition = TopicPartition::new(self.topic, self.at.partition);
        let end = self.high_watermark(view);
        let position = self.position(view);

        let (group, text) = match self.reader {
            PartitionReader::Assigned { process, group } => {
                (group, format!("{process} has read {partition} up to {position} of {end}"))
            }
            PartitionReader::Member { process, group } => (
                Some(group),
                format!("group {group} has read {partition} up to {position} of {end}, which {process} has"),
            ),
            PartitionReader::Missing { group } => {
                (Some(group), format!("no member of group {group} has {partition}, which ends at {end}"))
            }
        };

        let on = Pending::Position((self.topic.to_owned(), self.at.partition), group.map(str::to_owned));
        Reason { on, backlog: end - position, text }
    }
}

/// Returns the running processes of a client that use the selected cluster.
pub(super) fn running<'a>(view: &'a SimView<'_>, client: &Client) -> impl Iterator<Item = String> + use<'a> {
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
pub(super) fn group_joined(client: &Client) -> Option<&str> {
    match client.kind.declared() {
        ClientKind::Consumer { group, topics, .. } if !topics.is_empty() => group.as_deref(),
        _ => None,
    }
}
