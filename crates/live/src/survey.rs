//! How the cluster stands, as far as any client can ask it.

use broker_core::event::PartitionState;
use client::TopicPartition;
use client::admin::{
    Admin, AdminResult, Each, GroupDescription, OffsetInfo, PartitionDescription, QuorumInfo,
};
use client::config::Isolation;
use sim::runner::evaluate::QuorumView;
use wire::drive::Now;
use wire::sorted::{SortedMap, SortedSet};

/// The end of a partition, as ListOffsets takes it.
const LATEST: i64 = -1;
/// Its start.
const EARLIEST: i64 = -2;

/// What is to be asked besides partitions and brokers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Wanted {
    /// Where partitions begin and end. Only those whose leader is one of these can tell.
    pub ends: Option<SortedSet<i32>>,
    /// These groups.
    pub groups: Vec<String>,
    /// The metadata quorum.
    pub quorum: bool,
}

/// What a group's coordinator says.
#[derive(Clone, Debug)]
pub(crate) struct GroupFacts {
    pub group: GroupDescription,
    pub committed: SortedMap<TopicPartition, i64>,
}

/// What the cluster answered.
#[derive(Clone, Debug, Default)]
pub(crate) struct Facts {
    /// All partitions; absent if nobody answered.
    pub partitions: Option<SortedMap<(String, i32), PartitionState>>,
    /// The brokers that are not fenced; absent if nobody answered.
    pub brokers: Option<SortedSet<i32>>,
    /// First offset and high watermark.
    pub ends: SortedMap<TopicPartition, (i64, i64)>,
    /// By name; in words, why a coordinator did not tell.
    pub groups: SortedMap<String, Result<GroupFacts, String>>,
    pub quorum: Option<QuorumView>,
    starts: SortedMap<TopicPartition, i64>,
}

impl Facts {
    /// Takes an answer and asks what follows from it.
    pub(crate) fn next(&mut self, wanted: &Wanted, answer: Option<AdminResult>, admin: &mut Admin, now: Now) {
        match answer {
            None => self.begin(wanted, admin, now),
            Some(AdminResult::Cluster(Ok(cluster))) => {
                let nodes = cluster.nodes.iter().filter(|node| !node.fenced);
                self.brokers = Some(nodes.map(|node| node.id).collect());
            }
            Some(AdminResult::Topics(Ok(topics))) => {
                let names: Vec<String> = topics.into_iter().map(|topic| topic.name).collect();
                if names.is_empty() {
                    self.partitions = Some(SortedMap::new());
                }
                admin.describe_topics(now, &names);
            }
            Some(AdminResult::TopicDescriptions(topics)) => {
                // One that was deleted meanwhile has none.
                let found = topics.into_iter().filter_map(|(name, topic)| Some((name, topic.ok()?)));
                let all = found.flat_map(|(name, topic)| {
                    let of = move |p: PartitionDescription| ((name.clone(), p.partition), state(p));
                    topic.partitions.into_iter().map(of)
                });
                self.partitions = Some(all.collect());
                self.ask_ends(wanted, admin, now);
            }
            Some(AdminResult::Offsets(offsets)) => self.take_ends(offsets, admin, now),
            Some(AdminResult::GroupDescriptions(groups)) => {
                for (name, group) in groups {
                    let group = group.map(|group| GroupFacts { group, committed: SortedMap::new() });
                    self.groups.insert(name, group.map_err(|why| why.message));
                }
                for (name, _) in self.groups.iter().filter(|(_, group)| group.is_ok()) {
                    admin.list_group_offsets(now, name);
                }
            }
            Some(AdminResult::GroupOffsets(groups)) => {
                for (name, offsets) in groups {
                    let Some(Ok(known)) = self.groups.get_mut(&name) else { continue };
                    match offsets {
                        Ok(all) => known.committed = all.into_iter().map(|(at, c)| (at, c.offset)).collect(),
                        Err(why) => drop(self.groups.insert(name, Err(why.message))),
                    }
                }
            }
            Some(AdminResult::Quorum(Ok(quorum))) => self.quorum = Some(view(&quorum)),
            // Nobody answered.
            Some(_) => {}
        }
    }

    fn begin(&mut self, wanted: &Wanted, admin: &mut Admin, now: Now) {
        admin.describe_cluster(now, false);
        admin.list_topics(now, true);
        if !wanted.groups.is_empty() {
            admin.describe_groups(now, &wanted.groups);
        }
        if wanted.quorum {
            admin.describe_quorum(now);
        }
    }

    fn ask_ends(&self, wanted: &Wanted, admin: &mut Admin, now: Now) {
        let (Some(partitions), Some(alive)) = (&self.partitions, &wanted.ends) else { return };
        let own = partitions
            .iter()
            .filter(|((topic, _), state)| !topic.starts_with("__") && alive.contains(&state.leader));
        let at =
            own.map(|((topic, partition), _)| (TopicPartition::new(topic.as_str(), *partition), EARLIEST));
        admin.list_offsets(now, at.collect(), Isolation::ReadUncommitted);
    }

    /// Starts come first, and then ends.
    fn take_ends(&mut self, offsets: Each<TopicPartition, OffsetInfo>, admin: &mut Admin, now: Now) {
        let found: SortedMap<TopicPartition, i64> =
            offsets.into_iter().filter_map(|(at, info)| Some((at, info.ok()?.offset))).collect();
        if self.starts.is_empty() {
            let ends = found.keys().map(|at| (at.clone(), LATEST)).collect();
            self.starts = found;
            if !self.starts.is_empty() {
                admin.list_offsets(now, ends, Isolation::ReadUncommitted);
            }
        } else {
            let starts = &self.starts;
            let both = found.into_iter().filter_map(|(at, end)| Some((at.clone(), (*starts.get(&at)?, end))));
            self.ends = both.collect();
        }
    }
}

fn state(found: PartitionDescription) -> PartitionState {
    PartitionState {
        leader: found.leader.unwrap_or(-1),
        leader_epoch: found.leader_epoch,
        // Only brokers and controllers tell each other.
        partition_epoch: 0,
        replicas: found.replicas,
        isr: found.isr,
        elr: found.elr.unwrap_or_default(),
        last_known_elr: found.last_known_elr.unwrap_or_default(),
    }
}

fn view(quorum: &QuorumInfo) -> QuorumView {
    let ends = quorum.voters.iter().map(|voter| voter.log_end_offset);
    let leader = quorum.voters.iter().find(|voter| voter.id == quorum.leader);
    QuorumView {
        leader: (quorum.leader >= 0).then_some(quorum.leader),
        epoch: quorum.leader_epoch,
        voters: quorum.voters.iter().map(|voter| voter.id).collect(),
        lag: leader.zip(ends.min()).map(|(leader, slowest)| leader.log_end_offset - slowest),
    }
}
