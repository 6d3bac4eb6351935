//! The sequences of events by which Kafka's own consumer groups stop reading or keep rebalancing.
//!
//! A group is exempt from making progress only if the run shows such a sequence for that group
//! (`sim/src/runner/recovery/exemptions`). The size of this history does not grow with virtual time.

use std::sync::Arc;

use broker_core::coordinator::group::GroupView;
use broker_core::coordinator::{GROUP_TOPIC, partition_for};
use broker_core::event::{Event, PartitionState, SESSION_EXPIRED, TopicPartition};
use client::ClientEvent;
use client::consumer::Consumer;
use client::event::{TransactionEnd, WarningKind};
use scenario::{Client, ClientKind, Scenario};
use wire::sorted::{SortedMap, SortedSet};
use world::{SimEvent, SimEventKind, SimTime, World};

/// An event counts as the cause of a rebalance that begins at most this long after it, in nanoseconds.
const CAUSE_WINDOW: u64 = 10_000_000_000;

/// The committed state of all partitions.
type Partitions = SortedMap<(String, i32), PartitionState>;

/// The history of a scenario's groups.
#[derive(Clone, Debug, Default)]
pub struct GroupHistory {
    /// Keyed by process name, which is also the `client.id`.
    members: SortedMap<String, Member>,
    groups: SortedMap<String, Group>,
}

#[derive(Clone, Debug)]
struct Member {
    group: String,
    is_classic: bool,
    is_static: bool,
    has_rack: bool,
    /// True if the member was the leader of the last generation that it joined.
    is_leader: bool,
}

#[derive(Clone, Debug, Default)]
struct Group {
    /// The ids of the members that use the consumer protocol (KIP-848).
    consumer_protocol: SortedSet<Arc<str>>,
    downgrade: Downgrade,
    /// The generation in which a static leader returned, and how many partitions each topic had then.
    leader_returned: Option<(i32, SortedMap<String, i32>)>,
    leader_rebootstrapped_at: Option<SimTime>,
    timed_out_at: Option<SimTime>,
    /// Members whose session expired and that have not joined again.
    expired: usize,
    /// Cause of the current rebalance; `None` while the group is stable.
    rebalance: Option<RebalanceCause>,
    /// The last commit of each partition that was acknowledged to a member.
    acknowledged: SortedMap<TopicPartition, i64>,
}

/// Progress of a group's downgrade from the consumer protocol to the classic protocol.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Downgrade {
    #[default]
    None,
    /// The coordinator moved while the group had members of the consumer protocol. The old coordinator may have written
    /// the downgrade and ended before it could report it.
    MovedBefore,
    LastMemberLeft,
    /// The rebalance of the downgrade has begun, in the coordinator's memory only.
    Rebalancing,
    /// Another coordinator loaded the group before that rebalance was complete.
    Lost,
}

/// The events that came shortly before a group stopped being stable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RebalanceCause {
    /// The group's leader went back to its bootstrap servers.
    pub leader_rebootstrapped: bool,
    /// The session of a member or a broker expired, such a member returned, or the coordinator moved.
    pub timed_out: bool,
}

/// Returns whether a client uses the classic group protocol.
pub(crate) fn is_classic(client: &Client) -> bool {
    client.config.get("group.protocol").is_none_or(|protocol| protocol != "consumer")
}

fn consumer_of(process: &client::Process) -> Option<&Consumer> {
    match process {
        client::Process::Consumer(process) => Some(process.consumer()),
        client::Process::Transactional(process) => Some(process.consumer()),
        _ => None,
    }
}

/// Returns the number of partitions of a topic.
pub(crate) fn partition_count(partitions: &Partitions, topic: &str) -> i32 {
    partitions.range((topic.to_owned(), 0)..).take_while(|((name, _), _)| name == topic).count() as i32
}

impl GroupHistory {
    /// Creates the empty history of a scenario's groups.
    pub fn new(scenario: &Scenario) -> GroupHistory {
        let mut history = GroupHistory::default();
        for client in &scenario.clients {
            let (ClientKind::Consumer { group: Some(group), .. } | ClientKind::Transactional { group, .. }) =
                client.kind.declared()
            else {
                continue;
            };
            let member = Member {
                group: group.clone(),
                is_classic: is_classic(client),
                is_static: client.config.contains_key("group.instance.id"),
                has_rack: client.rack.is_some() || client.config.contains_key("client.rack"),
                is_leader: false,
            };
            history.members.extend(client.processes().into_iter().map(|name| (name, member.clone())));
            history.groups.entry(group.clone()).or_default();
        }
        history
    }

    /// Records an event of the process `name`.
    pub(crate) fn record(
        &mut self,
        world: Option<&World>,
        sim_event: &SimEvent,
        name: &str,
        partitions: &Partitions,
    ) {
        match &sim_event.kind {
            SimEventKind::Node(event) => self.node_event(sim_event.at, event, partitions),
            SimEventKind::Client(event) => {
                let process = world.zip(sim_event.proc).and_then(|(world, proc)| world.client(proc));
                self.client_event(sim_event.at, name, process.and_then(consumer_of), event, partitions);
            }
            _ => {}
        }
    }

    fn node_event(&mut self, at: SimTime, event: &Event, partitions: &Partitions) {
        match event {
            Event::GroupMemberJoined { group, member, client_id, .. } => {
                let Some(group) = self.groups.get_mut(&**group) else { return };
                if self.members.get(&**client_id).is_some_and(|member| !member.is_classic) {
                    group.consumer_protocol.insert(member.clone());
                    group.downgrade = Downgrade::None;
                }
                if group.expired > 0 {
                    (group.expired, group.timed_out_at) = (group.expired - 1, Some(at));
                }
            }
            Event::GroupMemberLeft { group, member, reason } => {
                let Some(group) = self.groups.get_mut(&**group) else { return };
                if group.consumer_protocol.remove(member) && group.consumer_protocol.is_empty() {
                    group.downgrade = Downgrade::LastMemberLeft;
                }
                if &**reason == SESSION_EXPIRED {
                    (group.expired, group.timed_out_at) = (group.expired + 1, Some(at));
                }
            }
            Event::GroupStateChanged { group, to, .. } => {
                if let Some(group) = self.groups.get_mut(&**group) {
                    group.state_changed(at, to);
                }
            }
            Event::CoordinatorLoaded { partition, .. } | Event::CoordinatorUnloaded { partition }
                if &*partition.topic == GROUP_TOPIC =>
            {
                let count = partition_count(partitions, GROUP_TOPIC).max(1);
                let groups = self.groups.iter_mut();
                for (_, group) in groups.filter(|(id, _)| partition_for(id, count) == partition.partition) {
                    group.timed_out_at = Some(at);
                    if matches!(event, Event::CoordinatorLoaded { .. }) {
                        group.loaded();
                    }
                }
            }
            // The racks of replicas change for the leader of a classic group.
            Event::BrokerFenced { .. } | Event::BrokerUnfenced { .. } => {
                for member in self.members.values().filter(|member| member.is_leader && member.has_rack) {
                    self.groups.entry(member.group.clone()).or_default().timed_out_at = Some(at);
                }
            }
            _ => {}
        }
    }

    /// `consumer` is the state of the process after the event.
    fn client_event(
        &mut self,
        at: SimTime,
        process: &str,
        consumer: Option<&Consumer>,
        event: &ClientEvent,
        partitions: &Partitions,
    ) {
        let Some(member) = self.members.get_mut(process) else { return };
        let Some(group) = self.groups.get_mut(&member.group) else { return };
        match event {
            ClientEvent::GroupJoined { generation, .. } => {
                member.is_leader = consumer.is_some_and(Consumer::is_group_leader);
                if member.is_leader && member.is_static && consumer.is_some_and(Consumer::skipped_assignment)
                {
                    let mut counts = SortedMap::new();
                    for (topic, index) in partitions.keys() {
                        counts.insert(topic.clone(), index + 1);
                    }
                    group.leader_returned = Some((*generation, counts));
                }
            }
            ClientEvent::Warning { kind: WarningKind::Rebootstrap, .. } if member.is_leader => {
                group.leader_rebootstrapped_at = Some(at);
            }
            ClientEvent::OffsetsCommitted { offsets, .. }
            | ClientEvent::TransactionEnded { end: TransactionEnd::Committed, offsets, .. } => {
                for (partition, offset) in offsets {
                    group.acknowledged.insert(partition.clone(), *offset);
                }
            }
            _ => {}
        }
    }

    /// Forgets the commits of a topic that was deleted.
    pub(crate) fn topic_deleted(&mut self, topic: &str) {
        for group in self.groups.values_mut() {
            group.acknowledged.retain(|partition, _| &*partition.topic != topic);
        }
    }

    /// Returns whether the group was downgraded to the classic protocol, and its coordinator moved before the rebalance
    /// that follows was complete (`scenarios/anomalies/A57.json`).
    pub fn lost_downgrade_rebalance(&self, group: &str, now: &GroupView) -> bool {
        self.groups.get(group).is_some_and(|group| match group.downgrade {
            Downgrade::Lost => true,
            Downgrade::MovedBefore => {
                !now.members.iter().any(|member| group.consumer_protocol.contains(&member.member))
            }
            _ => false,
        })
    }

    /// Returns whether the group's static leader returned in this generation, with `skipAssignment`, when the partition
    /// already existed (`scenarios/anomalies/A53.json`).
    pub fn leader_returned_after(&self, group: &str, generation: i32, partition: &TopicPartition) -> bool {
        let returned = self.groups.get(group).and_then(|group| group.leader_returned.as_ref());
        returned.is_some_and(|(returned_in, counts)| {
            *returned_in == generation
                && counts.get(&*partition.topic).is_some_and(|count| partition.partition < *count)
        })
    }

    /// Returns what preceded the group's current rebalance, or this moment if there is none.
    pub fn rebalance_cause(&self, group: &str, now: SimTime) -> RebalanceCause {
        let Some(group) = self.groups.get(group) else { return RebalanceCause::default() };
        // A rebootstrap explains a rebalance, but not a coordinator that is missing.
        group.rebalance.unwrap_or(RebalanceCause { leader_rebootstrapped: false, ..group.recent(now) })
    }

    /// Returns the last offset of a partition whose commit was acknowledged to a member of the group.
    pub fn acknowledged_commit(&self, group: &str, partition: &TopicPartition) -> Option<i64> {
        self.groups.get(group)?.acknowledged.get(partition).copied()
    }
}

impl Group {
    fn state_changed(&mut self, at: SimTime, to: &str) {
        self.rebalance = match to {
            "Stable" => None,
            _ => self.rebalance.or(Some(self.recent(at))),
        };
        match to {
            "PreparingRebalance" => {
                // Only classic groups have this state.
                if !self.consumer_protocol.is_empty() || self.downgrade == Downgrade::LastMemberLeft {
                    self.downgrade = Downgrade::Rebalancing;
                }
                self.consumer_protocol.clear();
            }
            "CompletingRebalance" | "Empty" => {
                self.consumer_protocol.clear();
                (self.downgrade, self.leader_returned) = (Downgrade::None, None);
            }
            _ => {}
        }
    }

    fn loaded(&mut self) {
        // The rebalance was in the memory of the old coordinator.
        self.rebalance = None;
        if self.downgrade == Downgrade::Rebalancing {
            self.downgrade = Downgrade::Lost;
        } else if !self.consumer_protocol.is_empty() {
            self.downgrade = Downgrade::MovedBefore;
        }
    }

    fn recent(&self, now: SimTime) -> RebalanceCause {
        let is_recent = |at: Option<SimTime>| at.is_some_and(|at| now.since(at).0 <= CAUSE_WINDOW);
        RebalanceCause {
            leader_rebootstrapped: is_recent(self.leader_rebootstrapped_at),
            timed_out: is_recent(self.timed_out_at),
        }
    }
}
