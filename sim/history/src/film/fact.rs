//! The discrete events of a film: changes of leaders, ISRs, processes and groups, and steps, notes and
//! findings.

use broker_core::event::{Event, FenceReason, PartitionState};
use client::TopicPartition;
use scenario::ClusterId;
use world::{ProcEvent, SimTime};

use super::format::{Kind, Member, Reason};

/// An event in a film.
#[derive(Clone, Debug, PartialEq)]
pub struct Fact {
    pub at: SimTime,
    /// The process that emitted the event, or that it affected.
    pub proc: Option<u32>,
    /// The frame that this process was handling.
    pub frame: Option<u32>,
    /// Index of the corresponding timeline line, if there is one.
    pub line: Option<usize>,
    /// Index of the step to which a note, an output or the change of a process belongs.
    pub cause: Option<usize>,
    /// The cluster whose ids, topics and groups the fact names. A step or a note has none.
    pub cluster: Option<ClusterId>,
    pub kind: Kind,
}

impl Fact {
    pub(super) fn new(at: SimTime, proc: Option<u32>, kind: Kind) -> Fact {
        Fact { at, proc, frame: None, line: None, cause: None, cluster: None, kind }
    }

    /// For a fact that describes state, returns a key for that state. A later fact with the same key
    /// supersedes it.
    pub(super) fn state_key(&self) -> Option<(&'static str, i64, i64, String)> {
        let proc = self.proc.map_or(-1, i64::from);
        let (kind, first, second) = match &self.kind {
            Kind::Process { .. } => ("process", proc, 0),
            Kind::Partition { partition, .. } => ("partition", *partition as i64, 0),
            Kind::Leads { partition, .. } | Kind::Follows { partition, .. } => {
                ("role", proc, *partition as i64)
            }
            Kind::Fenced { broker, .. } | Kind::Unfenced { broker } => ("fence", i64::from(*broker), 0),
            Kind::Controller { .. } => ("controller", 0, 0),
            Kind::Elected { .. } => ("quorum", 0, 0),
            Kind::Topic { topic, .. } => return Some(("topic", 0, 0, topic.to_string())),
            Kind::Setting { resource, name, .. } => {
                return Some(("setting", 0, 0, format!("{resource}\0{name}")));
            }
            _ => return None,
        };
        Some((kind, first, second, String::new()))
    }
}

impl Kind {
    /// Converts a node's event, if it needs more than a timeline line. `index_of` returns the index of a
    /// partition.
    pub(super) fn from_node_event(
        event: &Event,
        mut index_of: impl FnMut(&TopicPartition) -> Option<usize>,
    ) -> Option<Kind> {
        Some(match event {
            Event::PartitionChanged { partition, after, reason, .. } => {
                Kind::of_partition(index_of(partition)?, after, format!("{reason:?}").into())
            }
            Event::BecameLeader { partition, epoch, start_offset, .. } => {
                Kind::Leads { partition: index_of(partition)?, epoch: *epoch, offset: *start_offset }
            }
            Event::BecameFollower { partition, epoch, leader, .. } => {
                Kind::Follows { partition: index_of(partition)?, epoch: *epoch, leader: *leader }
            }
            Event::LogTruncated { partition, from, to, high_watermark } => Kind::Truncated {
                partition: index_of(partition)?,
                from: *from,
                to: *to,
                watermark: *high_watermark,
            },
            // Internal topics are not shown.
            Event::TopicCreated { topic, .. } if !topic.starts_with("__") => {
                Kind::Topic { topic: topic.to_string(), exists: true }
            }
            Event::TopicDeleted { topic, .. } if !topic.starts_with("__") => {
                Kind::Topic { topic: topic.to_string(), exists: false }
            }
            Event::ConfigChanged { resource, name, value } if !resource.is_internal_topic() => {
                Kind::Setting { resource: resource.clone(), name: name.clone(), value: value.clone() }
            }
            Event::BrokerFenced { broker, reason } => Kind::Fenced {
                broker: *broker,
                reason: format!("{reason:?}"),
                silent_since: (*reason == FenceReason::SessionExpired).then_some(0),
            },
            Event::BrokerUnfenced { broker } => Kind::Unfenced { broker: *broker },
            Event::BrokerRegistered { broker, clean, .. } => {
                Kind::Registered { broker: *broker, clean: *clean }
            }
            Event::BrokerInControlledShutdown { broker } => Kind::Leaving { broker: *broker },
            Event::ControllerActivated { epoch } => Kind::Controller { active: true, epoch: *epoch },
            Event::ControllerResigned { epoch } => Kind::Controller { active: false, epoch: *epoch },
            Event::ElectionWon { epoch, granting, .. } => {
                Kind::Elected { epoch: *epoch, votes: granting.clone() }
            }
            Event::GroupStateChanged { group, to, generation, .. } => {
                Kind::Group { group: group.to_string(), state: to.to_string(), generation: *generation }
            }
            Event::GroupMemberJoined { group, client_id, .. } => {
                Kind::Joined { group: group.to_string(), client: client_id.to_string() }
            }
            Event::GroupMemberLeft { group, member, reason } => Kind::Left {
                group: group.to_string(),
                member: member.to_string(),
                client: None,
                why: reason.to_string(),
            },
            Event::GroupAssigned { group, generation, members } => Kind::Assigned {
                group: group.to_string(),
                generation: *generation,
                members: members
                    .iter()
                    .map(|m| Member {
                        client: m.client_id.to_string(),
                        partitions: m.partitions.iter().filter_map(&mut index_of).collect(),
                    })
                    .collect(),
            },
            Event::TransactionStateChanged { transactional_id, to, .. } => {
                Kind::Transaction { id: transactional_id.to_string(), state: to.to_string() }
            }
            _ => return None,
        })
    }

    pub(super) fn of_partition(partition: usize, state: &PartitionState, reason: Reason) -> Kind {
        let PartitionState { leader, leader_epoch: epoch, replicas, isr, elr, .. } = state.clone();
        Kind::Partition { partition, leader, epoch, replicas, isr, elr, reason }
    }
}

/// Returns the name of a process event and the resulting state, as JSON.
pub(super) fn process(event: &ProcEvent) -> Kind {
    let (event, state) = match event {
        ProcEvent::Started { .. } => ("started", "starting"),
        ProcEvent::Running => ("running", "running"),
        ProcEvent::OpenFailed { .. } => ("open_failed", "halted"),
        ProcEvent::Killed => ("killed", "down"),
        ProcEvent::AskedToStop => ("asked_to_stop", "stopping"),
        ProcEvent::Exited { .. } => ("exited", "down"),
        ProcEvent::Halted { .. } => ("halted", "halted"),
        ProcEvent::PowerLost { .. } => ("power_lost", "down"),
        ProcEvent::Paused => ("paused", "paused"),
        ProcEvent::Resumed => ("resumed", "running"),
        ProcEvent::Wiped => ("wiped", "down"),
        ProcEvent::Restored { .. } => ("restored", "down"),
    };
    Kind::Process { event: event.to_owned(), state: state.to_owned() }
}
