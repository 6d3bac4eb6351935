//! Collects a [`Snapshot`] of Apache Kafka's nodes with admin requests.

use std::sync::Arc;

use broker_core::event::PartitionState;
use client::TopicPartition;
use client::admin::{
    Admin, AdminResult, GroupDescription, OffsetInfo, PartitionDescription, QuorumInfo, ResultMap,
};
use client::config::Isolation;
use client::error::ClientError;
use scenario::Scenario;
use server::Clock;
use server::network::Network;
use sim::build;
use sim::runner::environment::ConditionInputs;
use sim::runner::steps::evaluate::{GroupUnavailable, QuorumView};
use wire::sans_io::Now;
use wire::sorted::{SortedMap, SortedSet};

use crate::admin::AdminSession;
use crate::snapshot::{GroupSnapshot, Offsets, Snapshot};

/// The timestamps with which ListOffsets asks for the end and for the start of a partition.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

/// Requests that are polled should fail quickly.
const SHORT_TIMEOUTS: &[(&str, &str)] = &[("default.api.timeout.ms", "5000"), ("request.timeout.ms", "2000")];

/// Returns a session that reaches only `brokers`.
pub(crate) fn session(
    scenario: &Scenario,
    network: &Network,
    clock: Clock,
    brokers: &SortedSet<i32>,
) -> AdminSession {
    let others = scenario.cluster.nodes.iter().filter(|node| !node.broker || !brokers.contains(&node.id));
    let others: Vec<&str> = others.map(|node| &*node.name).collect();
    let mut bootstrap = build::bootstrap(scenario);
    bootstrap.retain(|endpoint| !others.contains(&&*endpoint.host));
    let network = Arc::new(network.without(&others));
    AdminSession { network, clock, bootstrap, settings: SHORT_TIMEOUTS, security: SortedMap::new() }
}

/// Requests brokers, partitions and `inputs`. Offsets are requested only from the leaders in `reachable`.
pub(crate) fn snapshot(
    session: &AdminSession,
    inputs: &ConditionInputs,
    reachable: &SortedSet<i32>,
) -> Snapshot {
    let mut collector = Collector { inputs, reachable, snapshot: Snapshot::default(), log_starts: None };
    // A cluster that cannot be reached gives an empty snapshot.
    session.run(&mut |result, admin, now| collector.on_result(result, admin, now)).ok();
    collector.snapshot
}

/// Describes the metadata quorum. This blocks while it has no leader.
pub(crate) fn describe_quorum(session: &AdminSession) -> Option<QuorumInfo> {
    let mut info = None;
    let result = session.run(&mut |result, admin, now| match result {
        None => drop(admin.describe_quorum(now)),
        Some(AdminResult::Quorum(Ok(quorum))) => info = Some(quorum),
        Some(_) => {}
    });
    result.ok().and(info)
}

/// Returns the offset of the last metadata record that a broker has applied. This blocks while it is fenced.
pub(crate) fn metadata_offset(session: &AdminSession, broker: i32) -> Option<i64> {
    let mut offset = None;
    let result = session.run(&mut |result, admin, now| match result {
        None => drop(admin.describe_features(now, Some(broker))),
        Some(AdminResult::Features(Ok(features))) => offset = features.epoch,
        Some(_) => {}
    });
    result.ok().and(offset)
}

struct Collector<'a> {
    inputs: &'a ConditionInputs,
    reachable: &'a SortedSet<i32>,
    snapshot: Snapshot,
    /// The result of the first ListOffsets, while the second is in flight.
    log_starts: Option<SortedMap<TopicPartition, i64>>,
}

impl Collector<'_> {
    /// Stores a result, and sends the requests that depend on it.
    fn on_result(&mut self, result: Option<AdminResult>, admin: &mut Admin, now: Now) {
        let snapshot = &mut self.snapshot;
        match result {
            None => self.send_first_requests(admin, now),
            Some(AdminResult::Cluster(Ok(cluster))) => {
                let unfenced = cluster.nodes.iter().filter(|node| !node.fenced);
                snapshot.unfenced_brokers = Some(unfenced.map(|node| node.id).collect());
            }
            Some(AdminResult::Topics(Ok(topics))) => {
                let names: Vec<String> = topics.into_iter().map(|topic| topic.name).collect();
                if names.is_empty() {
                    snapshot.partitions = Some(SortedMap::new());
                }
                admin.describe_topics(now, &names);
            }
            Some(AdminResult::TopicDescriptions(topics)) => {
                // A topic may have been deleted since it was listed.
                let topics = topics.into_iter().filter_map(|(name, topic)| Some((name, topic.ok()?)));
                let partitions = topics.flat_map(|(name, topic)| {
                    topic
                        .partitions
                        .into_iter()
                        .map(move |p| ((name.clone(), p.partition), partition_state(p)))
                });
                snapshot.partitions = Some(partitions.collect());
                self.request_log_starts(admin, now);
            }
            Some(AdminResult::Offsets(offsets)) => self.on_offsets(offsets, admin, now),
            Some(AdminResult::GroupDescriptions(groups)) => {
                for (name, group) in groups {
                    if group.is_ok() {
                        admin.list_group_offsets(now, &name);
                    }
                    let group = group.map(group_snapshot).map_err(|error| unavailable(&name, &error));
                    snapshot.groups.insert(name, group);
                }
            }
            Some(AdminResult::GroupOffsets(groups)) => {
                for (name, offsets) in groups {
                    let Some(Ok(group)) = snapshot.groups.get_mut(&name) else { continue };
                    match offsets {
                        Ok(all) => {
                            group.committed = all.into_iter().map(|(key, c)| (key, c.offset)).collect()
                        }
                        Err(error) => {
                            drop(snapshot.groups.insert(name.clone(), Err(unavailable(&name, &error))))
                        }
                    }
                }
            }
            Some(AdminResult::Quorum(Ok(quorum))) => snapshot.quorum = Some(quorum_view(&quorum)),
            Some(AdminResult::Features(Ok(features))) => snapshot.metadata_offset = features.epoch,
            // The request failed.
            Some(_) => {}
        }
    }

    fn send_first_requests(&self, admin: &mut Admin, now: Now) {
        admin.describe_features(now, None);
        admin.describe_cluster(now, false);
        admin.list_topics(now, true);
        if !self.inputs.groups.is_empty() {
            admin.describe_groups(now, &self.inputs.groups);
        }
        if self.inputs.quorum {
            admin.describe_quorum(now);
        }
    }

    fn request_log_starts(&self, admin: &mut Admin, now: Now) {
        let Some(partitions) = self.snapshot.partitions.as_ref().filter(|_| self.inputs.offsets) else {
            return;
        };
        let queries = partitions
            .iter()
            .filter(|((topic, _), state)| !topic.starts_with("__") && self.reachable.contains(&state.leader))
            .map(|((topic, partition), _)| (TopicPartition::new(topic.as_str(), *partition), EARLIEST));
        admin.list_offsets(now, queries.collect(), Isolation::ReadUncommitted);
    }

    /// Handles the log start offsets first, and the high watermarks second.
    fn on_offsets(&mut self, offsets: ResultMap<TopicPartition, OffsetInfo>, admin: &mut Admin, now: Now) {
        let offsets =
            offsets.into_iter().filter_map(|(partition, info)| Some((partition, info.ok()?.offset)));
        if let Some(starts) = self.log_starts.take() {
            let both = offsets.filter_map(|(partition, high_watermark)| {
                let log_start = *starts.get(&partition)?;
                Some((partition, Offsets { log_start, high_watermark, log_end: high_watermark }))
            });
            self.snapshot.offsets = both.collect();
            return;
        }
        let starts = self.log_starts.insert(offsets.collect());
        if !starts.is_empty() {
            let queries = starts.keys().map(|partition| (partition.clone(), LATEST)).collect();
            admin.list_offsets(now, queries, Isolation::ReadUncommitted);
        }
    }
}

fn group_snapshot(group: GroupDescription) -> GroupSnapshot {
    let members =
        group.members.into_iter().map(|member| (member.client_id, member.assignment.into_iter().collect()));
    GroupSnapshot {
        state: group.state,
        generation: 0,
        members: members.collect(),
        committed: SortedMap::new(),
    }
}

fn unavailable(group: &str, error: &ClientError) -> GroupUnavailable {
    GroupUnavailable::ErrorResponse { group: group.to_owned(), message: error.message.to_string() }
}

fn partition_state(description: PartitionDescription) -> PartitionState {
    PartitionState {
        leader: description.leader.unwrap_or(-1),
        leader_epoch: description.leader_epoch,
        // Clients do not see the partition epoch.
        partition_epoch: 0,
        replicas: description.replicas,
        isr: description.isr,
        elr: description.elr.unwrap_or_default(),
        last_known_elr: description.last_known_elr.unwrap_or_default(),
    }
}

fn quorum_view(quorum: &QuorumInfo) -> QuorumView {
    let slowest = quorum.voters.iter().map(|voter| voter.log_end_offset).min();
    let leader = quorum.voters.iter().find(|voter| voter.id == quorum.leader);
    QuorumView {
        leader: (quorum.leader >= 0).then_some(quorum.leader),
        epoch: quorum.leader_epoch,
        voters: quorum.voters.iter().map(|voter| voter.id).collect(),
        lag: leader.zip(slowest).map(|(leader, slowest)| leader.log_end_offset - slowest),
    }
}
