//! The discrete events of a film: changes of leaders, ISRs, processes and groups, and steps, notes and
//! findings.

use std::sync::Arc;

use broker_core::event::{ChangeReason, ConfigResource, Event, FenceReason, PartitionState};
use client::TopicPartition;
use reports::VerbKind;
use scenario::ClusterId;
use world::{ProcEvent, SimTime};

use super::format::{Kind, Member};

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
    /// The cluster whose ids, topics and groups the fact names. A step or a note has none.
    pub cluster: Option<ClusterId>,
    pub kind: FactKind,
}

impl Fact {
    pub(super) fn new(at: SimTime, proc: Option<u32>, kind: FactKind) -> Fact {
        Fact { at, proc, frame: None, line: None, cause: None, cluster: None, kind }
    }

    /// For a fact that describes state, returns a key for that state. A later fact with the same key
    /// supersedes it.
    pub(super) fn state_key(&self) -> Option<(&'static str, i64, i64, String)> {
        let proc = self.proc.map_or(-1, i64::from);
        let (kind, first, second) = match &self.kind {
            FactKind::Process(_) => ("process", proc, 0),
            FactKind::Partition { partition, .. } => ("partition", i64::from(*partition), 0),
            FactKind::BecameLeader { partition, .. } | FactKind::BecameFollower { partition, .. } => {
                ("role", proc, i64::from(*partition))
            }
            FactKind::Fenced { broker, .. } | FactKind::Unfenced { broker } => {
                ("fence", i64::from(*broker), 0)
            }
            FactKind::Controller { .. } => ("controller", 0, 0),
            FactKind::Elected { .. } => ("quorum", 0, 0),
            FactKind::Topic { topic, .. } => return Some(("topic", 0, 0, topic.to_string())),
            FactKind::Setting { resource, name, .. } => {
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
pub enum FactKind {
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
    /// The controller committed a state of a partition. Without a `reason`, a new controller has loaded it.
    Partition {
        partition: u32,
        before: Option<PartitionState>,
        state: PartitionState,
        reason: Option<ChangeReason>,
    },
    /// A broker became the leader of a partition.
    BecameLeader { partition: u32, epoch: i32, offset: i64 },
    /// A broker became a follower of a partition.
    BecameFollower { partition: u32, epoch: i32, leader: i32 },
    /// A replica truncated its log.
    Truncated { partition: u32, from: i64, to: i64, watermark: i64 },
    /// A topic was created or deleted.
    Topic { topic: Arc<str>, exists: bool },
    /// A dynamic setting of a topic or a broker changed. A value of `None` means that it was deleted.
    Setting { resource: ConfigResource, name: String, value: Option<String> },
    /// A broker was fenced.
    Fenced { broker: i32, reason: FenceReason },
    /// A broker was unfenced.
    Unfenced { broker: i32 },
    /// A broker registered.
    Registered { broker: i32, clean: bool },
    /// A broker's controlled shutdown was accepted.
    ShuttingDown { broker: i32 },
    /// A node became the active controller, or resigned.
    Controller { active: bool, epoch: i32 },
    /// A node became the leader of the quorum.
    Elected { epoch: i32, votes: Vec<i32> },
    /// A group changed its state.
    Group { group: Arc<str>, state: &'static str, generation: i32 },
    /// A member joined a group.
    Joined { group: Arc<str>, client: Arc<str> },
    /// A member left a group, or was removed.
    Left { group: Arc<str>, member: Arc<str>, client: Option<Arc<str>>, reason: Arc<str> },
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

impl FactKind {
    /// Converts a node's event, if it needs more than a timeline line. `index_of` returns the index of a
    /// partition.
    pub(super) fn from_node_event(
        event: &Event,
        mut index_of: impl FnMut(&TopicPartition) -> Option<u32>,
    ) -> Option<FactKind> {
        Some(match event {
            Event::PartitionChanged { partition, before, after, reason } => FactKind::Partition {
                partition: index_of(partition)?,
                before: before.as_deref().cloned(),
                state: PartitionState::clone(after),
                reason: Some(*reason),
            },
            Event::BecameLeader { partition, epoch, start_offset, .. } => FactKind::BecameLeader {
                partition: index_of(partition)?,
                epoch: *epoch,
                offset: *start_offset,
            },
            Event::BecameFollower { partition, epoch, leader, .. } => {
                FactKind::BecameFollower { partition: index_of(partition)?, epoch: *epoch, leader: *leader }
            }
            Event::LogTruncated { partition, from, to, high_watermark } => FactKind::Truncated {
                partition: index_of(partition)?,
                from: *from,
                to: *to,
                watermark: *high_watermark,
            },
            // Internal topics are not shown.
            Event::TopicCreated { topic, .. } if !topic.starts_with("__") => {
                FactKind::Topic { topic: topic.clone(), exists: true }
            }
            Event::TopicDeleted { topic, .. } if !topic.starts_with("__") => {
                FactKind::Topic { topic: topic.clone(), exists: false }
            }
            Event::ConfigChanged { resource, name, value } if !resource.is_internal_topic() => {
                FactKind::Setting { resource: resource.clone(), name: name.clone(), value: value.clone() }
            }
            Event::BrokerFenced { broker, reason } => FactKind::Fenced { broker: *broker, reason: *reason },
            Event::BrokerUnfenced { broker } => FactKind::Unfenced { broker: *broker },
            Event::BrokerRegistered { broker, clean, .. } => {
                FactKind::Registered { broker: *broker, clean: *clean }
            }
            Event::BrokerInControlledShutdown { broker } => FactKind::ShuttingDown { broker: *broker },
            Event::ControllerActivated { epoch } => FactKind::Controller { active: true, epoch: *epoch },
            Event::ControllerResigned { epoch } => FactKind::Controller { active: false, epoch: *epoch },
            Event::ElectionWon { epoch, granting, .. } => {
                FactKind::Elected { epoch: *epoch, votes: granting.clone() }
            }
            Event::GroupStateChanged { group, to, generation, .. } => {
                FactKind::Group { group: group.clone(), state: to, generation: *generation }
            }
            Event::GroupMemberJoined { group, client_id, .. } => {
                FactKind::Joined { group: group.clone(), client: client_id.clone() }
            }
            Event::GroupMemberLeft { group, member, reason } => FactKind::Left {
                group: group.clone(),
                member: member.clone(),
                client: None,
                reason: reason.clone(),
            },
            Event::GroupAssigned { group, generation, members } => FactKind::Assigned {
                group: group.clone(),
                generation: *generation,
                members: members
                    .iter()
                    .map(|m| (m.client_id.clone(), m.partitions.iter().filter_map(&mut index_of).collect()))
                    .collect(),
            },
            Event::TransactionStateChanged { transactional_id, to, .. } => {
                FactKind::Transaction { id: transactional_id.clone(), state: to }
            }
            _ => return None,
        })
    }

    /// Converts to the format of a film. `micros` converts a time.
    pub(super) fn to_format(&self, micros: impl Fn(SimTime) -> i64) -> Kind {
        let index = |partition: u32| partition as usize;
        let indexes = |partitions: Vec<u32>| partitions.into_iter().map(index).collect();
        let text = |text: Arc<str>| text.to_string();
        match self.clone() {
            FactKind::Step { verb } => Kind::Step { verb: verb.word().to_owned() },
            FactKind::Note => Kind::Note,
            FactKind::Section => Kind::Section,
            FactKind::Output => Kind::Output,
            FactKind::Violation { number } => Kind::Violation { violation: number },
            FactKind::Line { event } => Kind::Line { event: (!event.is_empty()).then(|| event.to_owned()) },
            FactKind::Process(event) => process(&event),
            FactKind::Disk => Kind::Disk,
            FactKind::Clock => Kind::Clock,
            FactKind::Partition { partition, state, reason, .. } => Kind::Partition {
                partition: index(partition),
                leader: state.leader,
                epoch: state.leader_epoch,
                replicas: state.replicas,
                isr: state.isr,
                elr: state.elr,
                reason: reason.map_or_else(|| "Loaded".to_owned(), |reason| format!("{reason:?}")),
            },
            FactKind::BecameLeader { partition, epoch, offset } => {
                Kind::Leads { partition: index(partition), epoch, offset }
            }
            FactKind::BecameFollower { partition, epoch, leader } => {
                Kind::Follows { partition: index(partition), epoch, leader }
            }
            FactKind::Truncated { partition, from, to, watermark } => {
                Kind::Truncated { partition: index(partition), from, to, watermark }
            }
            FactKind::Topic { topic, exists } => Kind::Topic { topic: text(topic), exists },
            FactKind::Setting { resource, name, value } => Kind::Setting { resource, name, value },
            FactKind::Fenced { broker, reason } => Kind::Fenced { broker, reason: format!("{reason:?}") },
            FactKind::Unfenced { broker } => Kind::Unfenced { broker },
            FactKind::Registered { broker, clean } => Kind::Registered { broker, clean },
            FactKind::ShuttingDown { broker } => Kind::Leaving { broker },
            FactKind::Controller { active, epoch } => Kind::Controller { active, epoch },
            FactKind::Elected { epoch, votes } => Kind::Elected { epoch, votes },
            FactKind::Group { group, state, generation } => {
                Kind::Group { group: text(group), state: state.to_owned(), generation }
            }
            FactKind::Joined { group, client } => Kind::Joined { group: text(group), client: text(client) },
            FactKind::Left { group, member, client, reason } => Kind::Left {
                group: text(group),
                member: text(member),
                client: client.map(text),
                why: text(reason),
            },
            FactKind::Assigned { group, generation, members } => {
                let member = |(client, owned)| Member { client: text(client), partitions: indexes(owned) };
                let members = members.into_iter().map(member).collect();
                Kind::Assigned { group: text(group), generation, members }
            }
            FactKind::Owns { partitions, lost } => Kind::Owns { partitions: indexes(partitions), lost },
            FactKind::Position { partition, from, to } => {
                Kind::Position { partition: index(partition), from, to }
            }
            FactKind::Transaction { id, state } => {
                Kind::Transaction { id: text(id), state: state.to_owned() }
            }
            FactKind::Acknowledged { partition, count, since } => {
                Kind::Acknowledged { partition, count, since: micros(since) }
            }
        }
    }
}

/// Returns the name of a process event and the resulting state, as JSON.
fn process(event: &ProcEvent) -> Kind {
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
    Kind::Process { event: event.to_owned(), state }
}
