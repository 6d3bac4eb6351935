//! The discrete events of a film: changes of leaders, ISRs, processes and groups, and steps, notes and
//! findings.

use std::sync::Arc;

use broker_core::event::{ChangeReason, Event, FenceReason, PartitionState};
use client::TopicPartition;
use reports::VerbKind;

use super::format::{FactFields, Member};
use crate::world::{ProcEvent, SimTime};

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
    /// Index of the fact that caused this one, if known.
    pub cause: Option<usize>,
    pub told: Told,
}

impl Fact {
    pub(super) fn new(at: SimTime, proc: Option<u32>, told: Told) -> Fact {
        Fact { at, proc, frame: None, line: None, cause: None, told }
    }

    /// For a fact that describes state, returns a key for that state. A later fact with the same key
    /// supersedes it.
    pub(super) fn stands(&self) -> Option<(&'static str, i64, i64, String)> {
        let proc = self.proc.map_or(-1, i64::from);
        let (kind, first, second) = match &self.told {
            Told::Process(_) => ("process", proc, 0),
            Told::Partition { partition, .. } => ("partition", i64::from(*partition), 0),
            Told::Leads { partition, .. } | Told::Follows { partition, .. } => {
                ("role", proc, i64::from(*partition))
            }
            Told::Fenced { broker, .. } | Told::Unfenced { broker } => ("fence", i64::from(*broker), 0),
            Told::Controller { .. } => ("controller", 0, 0),
            Told::Elected { .. } => ("quorum", 0, 0),
            Told::Topic { topic, .. } => return Some(("topic", 0, 0, topic.to_string())),
            Told::Setting { resource, name, .. } => {
                return Some(("setting", 0, 0, format!("{resource}\0{name}")));
            }
            _ => return None,
        };
        Some((kind, first, second, String::new()))
    }
}

/// The payload of a fact. Partitions are indexes into the film's list.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "docs/film.md describes the fields")]
pub enum Told {
    /// A step of the scenario started.
    Step { verb: VerbKind },
    /// A note in the scenario.
    Note,
    /// A heading.
    Section,
    /// A line that a command printed.
    Output,
    /// A checker reported a finding. Findings are numbered from 0.
    Violation { number: usize },
    /// A timeline line without further fields. `event` is the name that `expect` uses for it, or empty.
    Line { event: &'static str },
    /// An event of a process.
    Process(ProcEvent),
    /// A disk failed or healed.
    Disk,
    /// A wall clock was changed.
    Clock,
    /// The controller committed a state of a partition.
    Partition { partition: u32, before: Option<PartitionState>, state: PartitionState, reason: ChangeReason },
    /// A broker became the leader of a partition.
    Leads { partition: u32, epoch: i32, offset: i64 },
    /// A broker became a follower of a partition.
    Follows { partition: u32, epoch: i32, leader: i32 },
    /// A replica truncated its log.
    Truncated { partition: u32, from: i64, to: i64, watermark: i64 },
    /// A topic was created or deleted.
    Topic { topic: Arc<str>, exists: bool },
    /// A dynamic setting of a topic or a broker changed. A value of `None` means that it was deleted.
    Setting { resource: String, name: String, value: Option<String> },
    /// A broker was fenced.
    Fenced { broker: i32, reason: FenceReason },
    /// A broker was unfenced.
    Unfenced { broker: i32 },
    /// A broker registered.
    Registered { broker: i32, clean: bool },
    /// A broker's controlled shutdown was accepted.
    Leaving { broker: i32 },
    /// A node became the active controller, or resigned.
    Controller { active: bool, epoch: i32 },
    /// A node became the leader of the quorum.
    Elected { epoch: i32, votes: Vec<i32> },
    /// A group changed its state.
    Group { group: Arc<str>, state: &'static str, generation: i32 },
    /// A member joined a group.
    Joined { group: Arc<str>, client: Arc<str> },
    /// A member left a group, or was removed.
    Left { group: Arc<str>, member: Arc<str>, why: Arc<str> },
    /// The coordinator's assignment for a group.
    Assigned { group: Arc<str>, generation: i32, members: Vec<(Arc<str>, Vec<u32>)> },
    /// The partitions that a consumer now believes it owns.
    Owns { partitions: Vec<u32>, lost: bool },
    /// A consumer's position was set.
    Position { partition: u32, from: i64, to: i64 },
    /// A transactional id changed its state.
    Transaction { id: Arc<str>, state: &'static str },
    /// Messages were acknowledged after a stall of a second or more.
    Acknowledged { partition: Option<u32>, count: u64, since: SimTime },
}

impl Told {
    /// Converts a node's event, if it needs more than a timeline line. `index_of` returns the index of a
    /// partition.
    pub(super) fn of_node(
        event: &Event,
        mut place: impl FnMut(&TopicPartition) -> Option<u32>,
    ) -> Option<Told> {
        Some(match event {
            Event::PartitionChanged { partition, before, after, reason } => Told::Partition {
                partition: place(partition)?,
                before: before.as_deref().cloned(),
                state: PartitionState::clone(after),
                reason: *reason,
            },
            Event::BecameLeader { partition, epoch, start_offset, .. } => {
                Told::Leads { partition: place(partition)?, epoch: *epoch, offset: *start_offset }
            }
            Event::BecameFollower { partition, epoch, leader, .. } => {
                Told::Follows { partition: place(partition)?, epoch: *epoch, leader: *leader }
            }
            Event::LogTruncated { partition, from, to, high_watermark } => Told::Truncated {
                partition: place(partition)?,
                from: *from,
                to: *to,
                watermark: *high_watermark,
            },
            // Internal topics are not shown.
            Event::TopicCreated { topic, .. } if !topic.starts_with("__") => {
                Told::Topic { topic: topic.clone(), exists: true }
            }
            Event::TopicDeleted { topic, .. } if !topic.starts_with("__") => {
                Told::Topic { topic: topic.clone(), exists: false }
            }
            Event::ConfigChanged { resource, name, value } if !resource.starts_with("topic __") => {
                Told::Setting { resource: resource.clone(), name: name.clone(), value: value.clone() }
            }
            Event::BrokerFenced { broker, reason } => Told::Fenced { broker: *broker, reason: *reason },
            Event::BrokerUnfenced { broker } => Told::Unfenced { broker: *broker },
            Event::BrokerRegistered { broker, clean, .. } => {
                Told::Registered { broker: *broker, clean: *clean }
            }
            Event::BrokerInControlledShutdown { broker } => Told::Leaving { broker: *broker },
            Event::ControllerActivated { epoch } => Told::Controller { active: true, epoch: *epoch },
            Event::ControllerResigned { epoch } => Told::Controller { active: false, epoch: *epoch },
            Event::ElectionWon { epoch, granting, .. } => {
                Told::Elected { epoch: *epoch, votes: granting.clone() }
            }
            Event::GroupStateChanged { group, to, generation, .. } => {
                Told::Group { group: group.clone(), state: to, generation: *generation }
            }
            Event::GroupMemberJoined { group, client_id, .. } => {
                Told::Joined { group: group.clone(), client: client_id.clone() }
            }
            Event::GroupMemberLeft { group, member, why } => {
                Told::Left { group: group.clone(), member: member.clone(), why: why.clone() }
            }
            Event::GroupAssigned { group, generation, members } => Told::Assigned {
                group: group.clone(),
                generation: *generation,
                members: members
                    .iter()
                    .map(|m| (m.client_id.clone(), m.partitions.iter().filter_map(&mut place).collect()))
                    .collect(),
            },
            Event::TransactionStateChanged { transactional_id, to, .. } => {
                Told::Transaction { id: transactional_id.clone(), state: to }
            }
            _ => return None,
        })
    }

    /// Converts to the format of a film. `micros` converts a time.
    pub(super) fn fields(&self, micros: impl Fn(SimTime) -> i64) -> FactFields<'_> {
        use FactFields as F;
        match *self {
            Told::Step { verb } => F::Step { verb },
            Told::Note => F::Note {},
            Told::Section => F::Section {},
            Told::Output => F::Output {},
            Told::Violation { number } => F::Violation { violation: number },
            Told::Line { event } => F::Line { event: Some(event).filter(|event| !event.is_empty()) },
            Told::Process(ref event) => process(event),
            Told::Disk => F::Disk {},
            Told::Clock => F::Clock {},
            Told::Partition { partition, ref state, reason, .. } => F::Partition {
                partition,
                leader: state.leader,
                epoch: state.leader_epoch,
                replicas: &state.replicas,
                isr: &state.isr,
                elr: &state.elr,
                reason: format!("{reason:?}"),
            },
            Told::Leads { partition, epoch, offset } => F::Leads { partition, epoch, offset },
            Told::Follows { partition, epoch, leader } => F::Follows { partition, epoch, leader },
            Told::Truncated { partition, from, to, watermark } => {
                F::Truncated { partition, from, to, watermark }
            }
            Told::Topic { ref topic, exists } => F::Topic { topic, exists },
            Told::Setting { ref resource, ref name, ref value } => {
                F::Setting { resource, name, value: value.as_deref() }
            }
            Told::Fenced { broker, reason } => F::Fenced { broker, reason: format!("{reason:?}") },
            Told::Unfenced { broker } => F::Unfenced { broker },
            Told::Registered { broker, clean } => F::Registered { broker, clean },
            Told::Leaving { broker } => F::Leaving { broker },
            Told::Controller { active, epoch } => F::Controller { active, epoch },
            Told::Elected { epoch, ref votes } => F::Elected { epoch, votes },
            Told::Group { ref group, state, generation } => F::Group { group, state, generation },
            Told::Joined { ref group, ref client } => F::Joined { group, client },
            Told::Left { ref group, ref member, ref why } => F::Left { group, member, why },
            Told::Assigned { ref group, generation, ref members } => {
                let members = members.iter().map(|(client, partitions)| Member { client, partitions });
                F::Assigned { group, generation, members: members.collect() }
            }
            Told::Owns { ref partitions, lost } => F::Owns { partitions, lost },
            Told::Position { partition, from, to } => F::Position { partition, from, to },
            Told::Transaction { ref id, state } => F::Transaction { id, state },
            Told::Acknowledged { partition, count, since } => {
                F::Acknowledged { partition, count, since: micros(since) }
            }
        }
    }
}

/// Returns the name of a process event and the resulting state, as JSON.
fn process(event: &ProcEvent) -> FactFields<'static> {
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
    FactFields::Process { event, state }
}
