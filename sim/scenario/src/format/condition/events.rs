//! The events of nodes that a condition can name.

/// A kind of event, with what decides whether a condition could ever see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeEventKind {
    pub name: &'static str,
    pub source: EventSource,
    pub has_partition: bool,
}

/// The nodes that report an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventSource {
    AnyNode,
    Broker,
    /// A broker, about one of the groups that it coordinates.
    GroupCoordinator,
    Controller,
}

/// A source, whether its events are about a partition, and their names.
const EVENTS: [(EventSource, bool, &[&str]); 6] = [
    (
        EventSource::AnyNode,
        false,
        &[
            "Started",
            "ConnectionRefused",
            "RaftRoleChanged",
            "MetadataTruncated",
            "VotersChanged",
            "SnapshotWritten",
            "SnapshotLoaded",
            "ClientThrottled",
            "AuthorizationDenied",
            "Warning",
        ],
    ),
    (
        EventSource::Broker,
        false,
        &[
            "RecoveryStarted",
            "ControlledShutdownStarted",
            "ControlledShutdownCompleted",
            "LogDirOffline",
            "TransactionStateChanged",
        ],
    ),
    (
        EventSource::Broker,
        true,
        &[
            "LogRecovered",
            "LogMoveStarted",
            "LogMoved",
            "BecameLeader",
            "BecameFollower",
            "IsrShrunk",
            "IsrExpanded",
            "LogTruncated",
            "LogStartOffsetAdvanced",
            "SegmentRolled",
            "FetchFailed",
            "ProduceRefused",
            "CoordinatorLoaded",
            "CoordinatorUnloaded",
            "TransactionMarkerAppended",
            "SegmentsDeleted",
            "ProducerExpired",
            "LogCleaningBegan",
            "LogCleaned",
        ],
    ),
    (
        EventSource::GroupCoordinator,
        false,
        &[
            "GroupStateChanged",
            "GroupMemberJoined",
            "GroupMemberLeft",
            "GroupAssigned",
            "OffsetsRemoved",
            "GroupDeleted",
        ],
    ),
    (
        EventSource::Controller,
        false,
        &[
            "ElectionWon",
            "VoteGranted",
            "LeaderResigned",
            "ControllerActivated",
            "ControllerResigned",
            "BrokerRegistered",
            "BrokerFenced",
            "BrokerUnfenced",
            "BrokerInControlledShutdown",
            "TopicCreated",
            "TopicDeleted",
            "ConfigChanged",
        ],
    ),
    (EventSource::Controller, true, &["PartitionChanged"]),
];

impl NodeEventKind {
    /// The event that is derived from the files of Apache Kafka's nodes, and that Highwater's own nodes do not emit.
    pub const ONLY_OF_KAFKA: &str = "SegmentRolled";

    pub fn all() -> impl Iterator<Item = NodeEventKind> {
        EVENTS.into_iter().flat_map(|(source, has_partition, names)| {
            names.iter().map(move |name| NodeEventKind { name, source, has_partition })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_event_that_is_kept_is_listed_once() {
        let mut names: Vec<&str> = NodeEventKind::all().map(|kind| kind.name).collect();
        names.sort_unstable();
        assert_eq!(names, crate::event_names::node_event_names());
    }
}
