//! The events that conditions and `sometimes` can name.
//!
//! The parser, the reference and the capabilities of Apache Kafka's nodes follow from [`EVENTS`]. The doc comment of a
//! row is its meaning in the reference, so it is written for users. `sim/src/observer/node_events.rs` decides which of
//! these events a node's report amounts to, and `sim/tests/events.rs` has a scenario for each.

use std::fmt;

/// A kind of event, with what decides whether a condition could ever see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventKind {
    pub name: &'static str,
    pub meaning: &'static str,
    pub source: EventSource,
    pub has_partition: bool,
    /// False for the events that only `sometimes` takes: those of clients, and those that are too frequent to keep.
    pub is_for_conditions: bool,
    pub nodes: ReportingNodes,
    /// What reports add to a name that could be taken for another event.
    note: Option<&'static str>,
}

/// The processes that report an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventSource {
    AnyNode,
    Broker,
    /// A broker, about one of the groups that it coordinates.
    GroupCoordinator,
    Controller,
    /// The controller that commits a change of a partition, and the partition's leaders before and after the change.
    ControllerAndLeader,
    Client,
}

/// The implementations of a node whose runs have an event. Those of Apache Kafka are derived from frames and files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReportingNodes {
    Highwater,
    Kafka,
    Both,
}

impl EventKind {
    pub fn named(name: &str) -> Option<&'static EventKind> {
        EVENTS.iter().find(|kind| kind.name == name)
    }

    const fn new(name: &'static str, source: EventSource, doc: &'static str) -> EventKind {
        EventKind {
            name,
            meaning: doc.trim_ascii(),
            source,
            has_partition: matches!(source, EventSource::ControllerAndLeader),
            is_for_conditions: !matches!(source, EventSource::Client),
            nodes: ReportingNodes::Highwater,
            note: None,
        }
    }

    const fn partition(self) -> EventKind {
        EventKind { has_partition: true, ..self }
    }

    const fn frequent(self) -> EventKind {
        EventKind { is_for_conditions: false, ..self }
    }

    const fn kafka(self) -> EventKind {
        EventKind { nodes: ReportingNodes::Both, ..self }
    }

    const fn only_kafka(self) -> EventKind {
        EventKind { nodes: ReportingNodes::Kafka, ..self }
    }

    const fn note(self, note: &'static str) -> EventKind {
        EventKind { note: Some(note), ..self }
    }
}

/// Writes the name as reports give it: `IsrShrunk`, `ElectionWon (in the controller quorum)`.
impl fmt::Display for EventKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.note {
            Some(note) => write!(f, "{} ({note})", self.name),
            None => f.write_str(self.name),
        }
    }
}

/// Returns the names of all events, sorted.
pub fn event_names() -> Vec<&'static str> {
    sorted_names(|_| true)
}

/// Returns the names of the events that a condition can match, sorted.
pub(crate) fn node_event_names() -> Vec<&'static str> {
    sorted_names(|kind| kind.is_for_conditions)
}

fn sorted_names(is_wanted: fn(&&EventKind) -> bool) -> Vec<&'static str> {
    let mut names: Vec<&str> = EVENTS.iter().filter(is_wanted).map(|kind| kind.name).collect();
    names.sort_unstable();
    names
}

/// A row is a name, its source, and any of the methods above that change a property.
macro_rules! events {
    ($($(#[doc = $doc:literal])+ $name:ident: $source:ident $(, $property:ident $(($value:expr))?)*;)*) => {
        /// All events, in the order of the reference.
        pub const EVENTS: &[EventKind] = &[$(
            EventKind::new(stringify!($name), EventSource::$source, concat!($($doc),+))$(.$property($($value)?))*,
        )*];
    };
}

const OF_QUORUM: &str = "in the controller quorum";

events! {
    // --- partitions
    /// A partition has got a new leader, or a leader after it had none.
    LeaderChanged: ControllerAndLeader, kafka;
    /// A partition has lost its leader, and no other replica was elected.
    PartitionOffline: ControllerAndLeader, kafka;
    /// A replica that was in neither the ISR nor the ELR has become the leader.
    UncleanElection: ControllerAndLeader, kafka;
    /// A replica has left the ISR, for whatever reason.
    IsrShrunk: ControllerAndLeader, kafka;
    /// A replica has joined the ISR.
    IsrExpanded: ControllerAndLeader, kafka;
    /// A reassignment has changed the list of a partition's replicas.
    ReplicasChanged: ControllerAndLeader, kafka;
    /// The leader, leader epoch, ISR, ELR or replicas of an existing partition have changed.
    PartitionChanged: ControllerAndLeader, kafka;

    // --- replicas
    /// A broker has begun to lead a partition in a new leader epoch, also of a new partition.
    BecameLeader: Broker, partition, kafka;
    /// A broker has begun to follow in a new leader epoch, or has stopped leading.
    BecameFollower: Broker, partition, kafka;
    /// A follower has removed records to match its leader's log.
    LogTruncated: Broker, partition, kafka;
    /// A follower's fetch from its leader has returned an error.
    FetchFailed: Broker, partition, note("of a follower");
    /// A broker has refused to append a producer's batch.
    ProduceRefused: Broker, partition, kafka;
    /// A replica has forgotten an idle producer, after `producer.id.expiration.ms`.
    ProducerExpired: Broker, partition;

    // --- logs
    /// A replica has begun a new segment.
    SegmentRolled: Broker, partition, only_kafka;
    /// A replica has deleted old segments.
    SegmentsDeleted: Broker, partition;
    /// The first offset of a replica has advanced, as after retention or `kafka-delete-records`.
    LogStartOffsetAdvanced: Broker, partition, kafka;
    /// The compaction of a replica has begun.
    LogCleaningBegan: Broker, partition;
    /// The compaction of a replica has ended.
    LogCleaned: Broker, partition;
    /// A broker has begun to copy a replica to another of its log directories.
    LogMoveStarted: Broker, partition;
    /// The copy in another log directory has replaced a replica.
    LogMoved: Broker, partition;
    /// A log directory has failed.
    LogDirOffline: Broker;
    /// After an unclean shutdown, a broker has so much to read that the recovery of its logs delays its start.
    RecoveryStarted: Broker;
    /// A starting broker has cut torn or damaged bytes off the end of a log.
    LogRecovered: Broker, partition, kafka, note("with bytes cut off");

    // --- nodes
    /// A node has read its disk, and accepts connections.
    Started: AnyNode, kafka;
    /// A broker has begun its controlled shutdown.
    ControlledShutdownStarted: Broker, kafka;
    /// A broker has handed over its partitions, or has given up waiting for that.
    ControlledShutdownCompleted: Broker;
    /// A node has closed a connection after an invalid request or a failed login.
    ConnectionRefused: AnyNode, note("after an invalid request or login");
    /// A client has exceeded a quota, for the first time since that quota was set.
    ClientThrottled: AnyNode;
    /// A node has denied an operation, for the first time since the ACLs changed.
    AuthorizationDenied: AnyNode;
    /// A node has logged a warning that has no event of its own. In `sometimes`, a client's warning counts too.
    Warning: AnyNode;

    // --- the controller
    /// A broker has registered with the controller.
    BrokerRegistered: Controller, kafka;
    /// The controller has fenced a broker, because its session has expired or it has shut down.
    BrokerFenced: Controller, kafka;
    /// The controller has unfenced a broker.
    BrokerUnfenced: Controller, kafka;
    /// The controller has accepted a broker's controlled shutdown.
    BrokerInControlledShutdown: Controller, kafka;
    /// A topic was created, also an internal one such as `__consumer_offsets`.
    TopicCreated: Controller, kafka;
    /// A topic was deleted.
    TopicDeleted: Controller, kafka;
    /// A dynamic setting was set or removed. Those of internal topics do not count.
    ConfigChanged: Controller, kafka;
    /// A controller has become the active one.
    ControllerActivated: Controller, kafka;
    /// A controller that still runs is no longer the active one.
    ControllerResigned: Controller;

    // --- the quorum
    /// A controller was elected as the leader of the quorum. For a partition's election, see `LeaderChanged`.
    ElectionWon: Controller, kafka, note(OF_QUORUM);
    /// A controller has granted its vote or pre-vote in an election of the quorum.
    VoteGranted: Controller, kafka, note(OF_QUORUM);
    /// The leader of the quorum has resigned.
    LeaderResigned: Controller, note(OF_QUORUM);
    /// A node has a new role, epoch or leader in the quorum.
    RaftRoleChanged: AnyNode;
    /// A node's metadata log has a new record of the quorum's voters, or has lost the latest one.
    VotersChanged: AnyNode, kafka;
    /// A node has removed records from the end of its metadata log.
    MetadataTruncated: AnyNode, kafka;
    /// A node has written a snapshot of the metadata.
    SnapshotWritten: AnyNode;
    /// A node has loaded a snapshot of the metadata.
    SnapshotLoaded: AnyNode;

    // --- coordinators
    /// A broker has become the coordinator for a partition of `__consumer_offsets` or `__transaction_state`.
    CoordinatorLoaded: Broker, partition, kafka;
    /// A broker that still runs is no longer the coordinator for such a partition.
    CoordinatorUnloaded: Broker, partition;
    /// A group has a new state, such as `PreparingRebalance`.
    GroupStateChanged: GroupCoordinator, kafka;
    /// A member has joined a group.
    GroupMemberJoined: GroupCoordinator, kafka;
    /// A member has left a group, or was removed from it.
    GroupMemberLeft: GroupCoordinator, kafka;
    /// The members of a group have got a new assignment.
    GroupAssigned: GroupCoordinator, kafka;
    /// Committed offsets of a group have expired, or were deleted.
    OffsetsRemoved: GroupCoordinator, kafka;
    /// A group was deleted.
    GroupDeleted: GroupCoordinator, kafka;
    /// A coordinator has completed the commit of a transaction.
    TransactionCommitted: Broker, kafka;
    /// A coordinator has completed the abort of a transaction, for whatever reason.
    TransactionAborted: Broker, kafka;
    /// A transactional id has a new state, such as `Ongoing`.
    TransactionStateChanged: Broker, kafka;
    /// A leader has appended the marker that ends a transaction.
    TransactionMarkerAppended: Broker, partition, kafka;

    // --- frequent events of nodes
    /// A replica has appended records.
    RecordsAppended: Broker, frequent;
    /// The high watermark of a replica has moved.
    HighWatermarkAdvanced: Broker, frequent;
    /// A broker has opened or created the log of a replica.
    LogOpened: Broker, frequent;
    /// A replica has synced records to its disk.
    LogFlushed: Broker, frequent;
    /// A node has appended records to its metadata log.
    MetadataAppended: AnyNode, frequent;
    /// The high watermark of a node's metadata log has advanced.
    MetadataCommitted: AnyNode, frequent;
    /// A group has committed offsets.
    OffsetsCommitted: GroupCoordinator, frequent;
    /// A node has given up waiting for a broker, a follower, the quorum's leader or a member of a group.
    TimerExpired: AnyNode, frequent;

    // --- producers
    /// A client has passed messages to its producer.
    MessagesMade: Client;
    /// A client has made a message with a name of its own, as in a `send` step.
    MessageNamed: Client;
    /// A message does not fit its schema. The run then ends with an error.
    MessageUnencodable: Client;
    /// A transactional client has had to wait in `send`.
    SendBlocked: Client;
    /// A producer has sent a batch.
    BatchSent: Client;
    /// A batch was acknowledged. With `acks=0`, it was sent.
    BatchAcked: Client;
    /// A batch was refused or got no response, and its producer will send it again.
    BatchRetried: Client;
    /// A batch was too large, and its producer will send it again in parts.
    BatchSplit: Client;
    /// A producer has given up on messages.
    BatchFailed: Client;
    /// A producer has got its id, or a new epoch.
    ProducerIdentity: Client;
    /// A producer has ended with a fatal error, such as `PRODUCER_FENCED`.
    ProducerFailed: Client;
    /// A client has begun a transaction.
    TransactionBegan: Client;
    /// A client has committed or aborted a transaction, or cannot learn its outcome.
    TransactionEnded: Client;

    // --- consumers
    /// A poll has returned records.
    Polled: Client;
    /// A poll has returned records to a transactional client, or to a consumer that commits first.
    RecordsBuffered: Client;
    /// A consumer's position was set: at its start, to a committed offset, or because it was invalid.
    PositionReset: Client;
    /// A consumer has joined a generation of its group.
    GroupJoined: Client;
    /// A consumer has received its assignment.
    PartitionsAssigned: Client;
    /// A consumer has given up partitions, in a rebalance or as it closes.
    PartitionsRevoked: Client;
    /// A consumer has learnt that its group went on without it.
    PartitionsLost: Client;
    /// A commit of offsets got no response, and may still arrive.
    CommitUnanswered: Client;
    /// A consumer has given up on a commit of offsets.
    CommitFailed: Client;
    /// A consumer has ended with an error.
    ConsumerFailed: Client;

    // --- other clients
    /// A client's request was refused, or got no response.
    RequestFailed: Client;
    /// A client has closed cleanly.
    ClientClosed: Client;
    /// A mirror has reported anything, such as its start or a copy.
    Mirror: Client;
    /// A tool such as `kafka-console-consumer` has printed or counted records.
    RecordsPrinted: Client;
    /// Highwater's own reader, which checks the logs, has got the end offset of a partition.
    EndOffset: Client;
    /// That reader has kept the whole content of a record, to check a program's results.
    RecordRead: Client;
    /// That reader has read a partition to its end.
    EndReached: Client;
}

#[cfg(test)]
mod tests {
    use strum::VariantNames;

    use super::*;

    #[test]
    fn each_event_of_a_node_or_a_client_has_one_row() {
        for name in [broker_core::event::Event::VARIANTS, client::ClientEvent::VARIANTS].concat() {
            assert_eq!(EVENTS.iter().filter(|kind| kind.name == name).count(), 1, "{name}");
        }
    }
}
