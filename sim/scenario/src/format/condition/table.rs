//! The table of what a condition can measure.
//!
//! To add a field, add its row. The compiler then asks for its measurement in `sim`, and `highwater/tests/conditions` for two
//! runs in which it differs.

use ClientClass::*;
use Input::*;
use SubjectKind::*;

use super::{
    ClientFigure, Figure, FigureUnit, GroupFigure, LeaderOf, MirrorFigure, Named, NodeList, PartitionFigure,
    RateOf,
};
use crate::ClientKind;

/// One field of one kind of subject.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Measurable {
    pub subject: SubjectKind,
    /// The key in a scenario file.
    pub key: &'static str,
    pub value: FieldType,
    /// What can change the value, besides [`Input::Cluster`].
    pub inputs: &'static [Input],
    /// True for a count or a collection that covers the run so far.
    pub only_grows: bool,
    /// What an environment must be able to see. Without it, every environment can measure the field.
    pub needs: Option<Insight>,
    /// The clients that have the field, if the subject is a client.
    pub clients: &'static [ClientClass],
    /// The description in the reference and the JSON Schema, in Markdown.
    pub doc: &'static str,
}

/// The subjects that have the same fields. A topic has those of its partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubjectKind {
    Partition,
    Client,
    Group,
    Quorum,
    Node,
    Intercept,
    Mirror,
    Violation,
}

/// The keys that select the subject of a condition.
pub const SUBJECTS: [&str; 9] =
    ["partition", "topic", "client", "group", "quorum", "node", "intercept", "mirror", "violation"];

impl SubjectKind {
    pub const fn key(self) -> &'static str {
        match self {
            Partition => "partition",
            Client => "client",
            Group => "group",
            Quorum => "quorum",
            Node => "node",
            Intercept => "intercept",
            Mirror => "mirror",
            Violation => "violation",
        }
    }
}

/// What a field measures. It decides which forms and names the field accepts.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum FieldType {
    Number(&'static Figure),
    Rate(RateOf),
    Latency,
    /// A group's committed offsets, as a sum or by partition.
    Offsets,
    Leader(LeaderOf),
    Nodes(NodeList),
    Name(Named),
    SameLog,
    Printed,
    Reactions,
    Assigned,
    Event,
    Violation,
}

/// A part of a run from which fields are measured. A condition is evaluated again only when one of its inputs changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::EnumCount)]
pub enum Input {
    /// What is rare, and can change any field: steps, processes, metadata, the roles of replicas, and truncations.
    Cluster,
    /// The log end offsets and high watermarks of leaders.
    Offsets,
    /// The appends of all replicas.
    Replication,
    /// The members and committed offsets of groups.
    Groups,
    /// The inner state of nodes, some of which changes without an event.
    Nodes,
    /// The events of nodes.
    Events,
    /// The messages that clients create.
    Sends,
    /// The acknowledgements and errors that clients get.
    Outcomes,
    /// The batches that are sent again, and their acknowledgements.
    Resends,
    /// The records that clients receive.
    Reads,
    /// The records that consumers finish, which happens without an event.
    Processing,
    /// What processes print, and what intercepts hit.
    Output,
    /// The clock, since a window slides or a wait grows.
    Time,
    /// The contents of all logs, which are expensive to read. A finding counts as a change of them, and so does a new
    /// leader that may lack acknowledged records.
    WholeLogs,
}

impl Input {
    pub const NUMBER: usize = <Input as strum::EnumCount>::COUNT;
}

/// Something that not every environment can see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Insight {
    LogEnds,
    Rebalances,
    Outages,
    Reactions,
    Events,
    DeletionCauses,
}

impl Insight {
    /// Says for the reference where a field is refused.
    pub(crate) fn limit(self) -> &'static str {
        match self {
            Insight::LogEnds | Insight::Rebalances => "Real nodes of Apache Kafka refuse it.",
            Insight::Outages | Insight::Reactions => "Real nodes refuse it.",
            Insight::Events => "Simulated nodes of Apache Kafka refuse some events, and real ones all.",
            Insight::DeletionCauses => {
                "Real nodes of Apache Kafka refuse it if the scenario runs `kafka-delete-records`."
            }
        }
    }
}

/// The kinds of clients, by what can be measured of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientClass {
    Producer,
    Consumer,
    Transactional,
    Program,
    /// A mirror, or an `admin` client whose command sends or reads messages.
    MessageTool,
    /// Any other command.
    Command,
    Hostile,
}

impl ClientClass {
    pub(crate) fn of(kind: &ClientKind) -> ClientClass {
        let moves_messages = |tool: &String| {
            tool != "kafka-consumer-groups"
                && ["producer", "consumer", "latency", "cat"].iter().any(|it| tool.contains(it))
        };
        match kind {
            ClientKind::Producer { .. } => Producer,
            ClientKind::Consumer { .. } => Consumer,
            ClientKind::Transactional { .. } => Transactional,
            ClientKind::Program(_) => Program,
            ClientKind::Mirror(_) => MessageTool,
            ClientKind::Admin { words, .. } if words.first().is_some_and(moves_messages) => MessageTool,
            ClientKind::Admin { .. } => Command,
            ClientKind::Hostile { .. } => Hostile,
        }
    }

    pub(crate) fn noun(self) -> &'static str {
        match self {
            Producer => "producer",
            Consumer => "consumer",
            Transactional => "transactional client",
            Program => "program",
            MessageTool => "message tool",
            Command => "command",
            Hostile => "hostile client",
        }
    }
}

const WRITERS: &[ClientClass] = &[Producer, Transactional, Program, MessageTool];
const READERS: &[ClientClass] = &[Consumer, Transactional, Program, MessageTool];

const fn row(
    subject: SubjectKind,
    key: &'static str,
    value: FieldType,
    inputs: &'static [Input],
    doc: &'static str,
) -> Measurable {
    Measurable { subject, key, value, inputs, only_grows: false, needs: None, clients: &[], doc }
}

impl Measurable {
    /// Returns the fields of one of [`SUBJECTS`].
    pub fn of_subject(subject: &str) -> impl Iterator<Item = &'static Measurable> + Clone {
        let subject = if subject == "topic" { Partition.key() } else { subject };
        MEASURABLES.iter().filter(move |field| field.subject.key() == subject)
    }

    /// Returns true for a count of things that have happened. Unlike a count that is read from the logs, such as that of
    /// missed messages, no repair can lower it.
    pub fn is_running_count(&self) -> bool {
        let is_count = matches!(self.value, FieldType::Number(figure) if figure.unit() == FigureUnit::Count);
        is_count && self.only_grows && !self.inputs.contains(&WholeLogs)
    }

    const fn growing(self) -> Measurable {
        Measurable { only_grows: true, ..self }
    }

    const fn needing(self, insight: Insight) -> Measurable {
        Measurable { needs: Some(insight), ..self }
    }

    const fn of(self, clients: &'static [ClientClass]) -> Measurable {
        Measurable { clients, ..self }
    }
}

/// Everything that a condition can measure, in the order of the reference.
pub const MEASURABLES: &[Measurable] = &[
    row(
        Partition,
        "leader",
        FieldType::Leader(LeaderOf::Partition),
        &[],
        "The leader. `\"none\"` means that there is no leader. A list accepts any of its entries. A \
         negation needs another leader: `[\"none\", { \"not\": 1 }]` also accepts none.",
    ),
    row(Partition, "isr", FieldType::Nodes(NodeList::Isr), &[], "The in-sync replicas, in any order."),
    row(
        Partition,
        "isr_size",
        FieldType::Number(&Figure::Partition(PartitionFigure::IsrSize)),
        &[],
        "The number of in-sync replicas.",
    ),
    row(
        Partition,
        "elr",
        FieldType::Nodes(NodeList::Elr),
        &[],
        "The eligible leader replicas, in any order.",
    ),
    row(
        Partition,
        "replicas",
        FieldType::Nodes(NodeList::Replicas),
        &[],
        "The replicas, in the order of the assignment.",
    ),
    row(
        Partition,
        "leader_epoch",
        FieldType::Number(&Figure::Partition(PartitionFigure::LeaderEpoch)),
        &[],
        "The leader epoch.",
    ),
    row(
        Partition,
        "log_end",
        FieldType::Number(&Figure::Partition(PartitionFigure::LogEnd)),
        &[Offsets],
        "The log end offset of the current leader.",
    )
    .needing(Insight::LogEnds),
    row(
        Partition,
        "high_watermark",
        FieldType::Number(&Figure::Partition(PartitionFigure::HighWatermark)),
        &[Offsets],
        "The high watermark of the current leader.",
    ),
    row(
        Partition,
        "uncommitted",
        FieldType::Number(&Figure::Partition(PartitionFigure::Uncommitted)),
        &[Offsets],
        "The number of offsets between the high watermark and the log end of the current leader.",
    )
    .needing(Insight::LogEnds),
    row(
        Partition,
        "same_log",
        FieldType::SameLog,
        &[Replication],
        "Whether the logs of all in-sync replicas are equal, byte for byte.",
    ),
    row(
        Client,
        "sent",
        FieldType::Number(&Figure::Client(ClientFigure::Sent)),
        &[Sends],
        "The number of messages that the client has sent.",
    )
    .growing()
    .of(WRITERS),
    row(
        Client,
        "acked",
        FieldType::Number(&Figure::Client(ClientFigure::Acked)),
        &[Outcomes],
        "The number of messages that were acknowledged.",
    )
    .growing()
    .of(WRITERS),
    row(
        Client,
        "failed",
        FieldType::Number(&Figure::Client(ClientFigure::Failed)),
        &[Outcomes],
        "The number of messages that failed and are certainly not in the log.",
    )
    .growing()
    .of(&[Producer, Transactional, MessageTool]),
    row(
        Client,
        "indefinite",
        FieldType::Number(&Figure::Client(ClientFigure::Indefinite)),
        &[Outcomes],
        "The number of messages that failed, but may be in the log.",
    )
    .growing()
    .of(&[Producer, Transactional, MessageTool]),
    row(
        Client,
        "received",
        FieldType::Number(&Figure::Client(ClientFigure::Received)),
        &[Reads],
        "The number of messages that the client has received.",
    )
    .growing()
    .of(READERS),
    row(
        Client,
        "lost",
        FieldType::Number(&Figure::Client(ClientFigure::Lost)),
        &[WholeLogs],
        "The number of messages that were acknowledged, but are missing from the log now.",
    )
    .growing()
    .of(WRITERS),
    row(
        Client,
        "duplicated",
        FieldType::Number(&Figure::Client(ClientFigure::Duplicated)),
        &[WholeLogs, Resends],
        "The number of extra copies of the client's messages in the log.",
    )
    .growing()
    .of(&[Producer, Program]),
    row(
        Client,
        "processed",
        FieldType::Number(&Figure::Client(ClientFigure::Processed)),
        &[Reads, Processing],
        "The number of messages that were processed.",
    )
    .growing()
    .of(READERS),
    row(
        Client,
        "committed",
        FieldType::Number(&Figure::Client(ClientFigure::Committed)),
        &[Outcomes],
        "The number of committed transactions.",
    )
    .growing()
    .of(&[Transactional, Program, MessageTool]),
    row(
        Client,
        "aborted",
        FieldType::Number(&Figure::Client(ClientFigure::Aborted)),
        &[Outcomes],
        "The number of aborted transactions.",
    )
    .growing()
    .of(&[Transactional, Program, MessageTool]),
    row(
        Client,
        "acked_rate",
        FieldType::Rate(RateOf::Acked),
        &[Outcomes, Time],
        "The acknowledged messages per second.",
    )
    .of(WRITERS),
    row(
        Client,
        "received_rate",
        FieldType::Rate(RateOf::Received),
        &[Reads, Time],
        "The received messages per second.",
    )
    .of(READERS),
    row(
        Client,
        "latency",
        FieldType::Latency,
        &[Outcomes, Time],
        "The time from when a message is due to its acknowledgement.",
    )
    .of(&[Producer, MessageTool]),
    row(
        Client,
        "last_error",
        FieldType::Name(Named::LastError),
        &[Outcomes],
        "The error of the last failed attempt to send, or the error that ended the client. Three values \
         are not errors of Kafka. `\"none\"` means no error, `\"FATAL_RECORD\"` means a fatal `poison` \
         message, and `\"START_FAILED\"` means that the client could not start.",
    )
    .of(&[Producer, Consumer, Transactional, Program, MessageTool]),
    row(
        Client,
        "longest_outage",
        FieldType::Number(&Figure::LongestOutage),
        &[Time],
        "The longest [outage](../output.md#outages) so far, or 0 if there was none. A plain duration is an upper \
         bound.",
    )
    .growing()
    .needing(Insight::Outages)
    .of(&[Producer, Consumer, Transactional, Program, MessageTool]),
    row(
        Client,
        "printed",
        FieldType::Printed,
        &[Output],
        "A text that a background command, or any instance of a program, has printed.",
    )
    .growing()
    .of(&[Program, MessageTool, Command]),
    row(
        Client,
        "starts",
        FieldType::Number(&Figure::Client(ClientFigure::Starts)),
        &[],
        "The number of times that a program has been started, including the first.",
    )
    .growing()
    .of(&[Program]),
    row(
        Client,
        "reacts",
        FieldType::Reactions,
        &[Reads, Outcomes, Output, Time],
        "A [reaction to a fault](../programs.md#waiting-for-a-reaction) of a program whose `delivery` has inputs. \
         A list accepts any of its entries.",
    )
    .needing(Insight::Reactions)
    .of(&[Program]),
    row(
        Group,
        "state",
        FieldType::Name(Named::GroupState),
        &[Groups],
        "The state of the group, under Kafka's name. A group that does not exist is `\"Dead\"`.",
    ),
    row(
        Group,
        "members",
        FieldType::Number(&Figure::Group(GroupFigure::Members)),
        &[Groups],
        "The number of members.",
    ),
    row(
        Group,
        "assigned",
        FieldType::Assigned,
        &[Groups],
        "The partitions of each member, as in `{ \"billing\": [\"orders-0\"] }`. Members that you leave \
         out are not checked.",
    ),
    row(
        Group,
        "lag",
        FieldType::Number(&Figure::Group(GroupFigure::Lag)),
        &[Groups, Offsets],
        "The high watermark minus the committed offset, summed over the group's partitions.",
    ),
    row(
        Group,
        "committed",
        FieldType::Offsets,
        &[Groups],
        "The sum of the committed offsets. An object gives the offset of each partition, as in `{ \
         \"orders-0\": 10 }`.",
    ),
    row(
        Group,
        "rebalances",
        FieldType::Number(&Figure::Group(GroupFigure::Rebalances)),
        &[Groups],
        "The number of completed rebalances.",
    )
    .needing(Insight::Rebalances),
    row(
        Group,
        "processed",
        FieldType::Number(&Figure::Group(GroupFigure::Processed)),
        &[Groups, Reads, Processing],
        "The number of messages that were processed.",
    )
    .growing(),
    row(
        Group,
        "reprocessed",
        FieldType::Number(&Figure::Group(GroupFigure::Reprocessed)),
        &[Groups, Reads, Processing],
        "How often the group processed a message that it had processed before.",
    )
    .growing(),
    row(
        Group,
        "missed",
        FieldType::Number(&Figure::Group(GroupFigure::Missed)),
        &[Groups, Processing, WholeLogs],
        "The number of messages that the group will never process, because the group has skipped them, or \
         because retention has removed them before they were read.",
    )
    .growing()
    .needing(Insight::DeletionCauses),
    row(
        Group,
        "longest_outage",
        FieldType::Number(&Figure::LongestOutage),
        &[Time],
        "The longest [outage](../output.md#outages) so far, or 0 if there was none. A plain duration is an upper \
         bound.",
    )
    .growing()
    .needing(Insight::Outages),
    row(
        Quorum,
        "leader",
        FieldType::Leader(LeaderOf::Quorum),
        &[Nodes],
        "The active controller. `\"none\"` means that there is no active controller.",
    ),
    row(Quorum, "epoch", FieldType::Number(&Figure::QuorumEpoch), &[Nodes], "The epoch of the quorum."),
    row(
        Quorum,
        "voters",
        FieldType::Nodes(NodeList::Voters),
        &[Nodes],
        "The voters of the quorum, in any order.",
    ),
    row(
        Quorum,
        "lag",
        FieldType::Number(&Figure::QuorumLag),
        &[Nodes],
        "The number of metadata records by which the slowest voter is behind the leader.",
    ),
    row(
        Node,
        "state",
        FieldType::Name(Named::NodeState),
        &[Nodes],
        "The state of the node. A `\"fenced\"` broker runs, but the controller does not let it lead or \
         join an ISR. A `\"halted\"` node has ended by itself after an error.",
    ),
    row(
        Node,
        "event",
        FieldType::Event,
        &[Events],
        "An event that the node has reported since the previous step. `expect` and `show` do not count as \
         steps here. Without `node`, any node may report it.",
    )
    .growing()
    .needing(Insight::Events),
    row(
        Intercept,
        "hits",
        FieldType::Number(&Figure::InterceptHits),
        &[Output],
        "The number of requests that the intercept has acted on.",
    )
    .growing(),
    row(
        Mirror,
        "copied",
        FieldType::Number(&Figure::Mirror(MirrorFigure::Copied)),
        &[WholeLogs, Offsets, Reads, Outcomes],
        "The number of messages that have a copy on the target.",
    ),
    row(
        Mirror,
        "behind",
        FieldType::Number(&Figure::Mirror(MirrorFigure::Behind)),
        &[WholeLogs, Offsets, Reads, Outcomes],
        "The number of messages that the mirror has yet to copy.",
    ),
    row(
        Mirror,
        "missing",
        FieldType::Number(&Figure::Mirror(MirrorFigure::Missing)),
        &[WholeLogs, Offsets, Reads, Outcomes],
        "The number of acknowledged messages that have no copy on the target.",
    ),
    row(
        Mirror,
        "duplicated",
        FieldType::Number(&Figure::Mirror(MirrorFigure::Duplicated)),
        &[WholeLogs, Offsets, Reads, Outcomes],
        "The number of extra copies on the target.",
    ),
    row(
        Mirror,
        "aborted",
        FieldType::Number(&Figure::Mirror(MirrorFigure::Aborted)),
        &[WholeLogs, Offsets, Reads, Outcomes],
        "The number of messages that were aborted on the source, but whose copy on the target is an \
         ordinary message.",
    ),
    row(
        Mirror,
        "shifted",
        FieldType::Number(&Figure::Mirror(MirrorFigure::Shifted)),
        &[WholeLogs, Offsets, Reads, Outcomes],
        "The number of messages whose copy has a different offset.",
    ),
    row(
        Mirror,
        "missing_at_failover",
        FieldType::Number(&Figure::Mirror(MirrorFigure::MissingAtFailover)),
        &[WholeLogs, Offsets, Reads, Outcomes],
        "The number of acknowledged messages that had no copy on the target at the failover. The failover \
         is the moment at which the first client continues on the target.",
    ),
    row(
        Mirror,
        "write_pause",
        FieldType::Number(&Figure::Mirror(MirrorFigure::WritePause)),
        &[WholeLogs, Offsets, Reads, Outcomes],
        "The time from the last acknowledgement on the source to the first on the target. A plain duration \
         is an upper bound.",
    ),
    row(
        Mirror,
        "reread",
        FieldType::Number(&Figure::Mirror(MirrorFigure::Reread)),
        &[WholeLogs, Offsets, Reads, Outcomes],
        "The number of messages that a group has received on the source, and again on the target.",
    ),
    row(
        Mirror,
        "skipped",
        FieldType::Number(&Figure::Mirror(MirrorFigure::Skipped)),
        &[WholeLogs, Offsets, Reads, Outcomes],
        "The number of messages that a group has skipped on the target, and received on neither cluster.",
    ),
    row(
        Mirror,
        "read_pause",
        FieldType::Number(&Figure::Mirror(MirrorFigure::ReadPause)),
        &[WholeLogs, Offsets, Reads, Outcomes],
        "The time from a group's last message on the source to its first on the target. A plain duration \
         is an upper bound.",
    ),
    row(
        Violation,
        "violation",
        FieldType::Violation,
        &[WholeLogs, Resends],
        "A checker that must have reported a violation by now. This expectation has no other fields.",
    )
    .growing(),
];
