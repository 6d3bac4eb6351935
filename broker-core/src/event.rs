//! The events that a node emits.
//!
//! Checkers, reports, the terminal view and metrics consume these instead of log lines. The terminology is
//! Kafka's.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use smallvec::SmallVec;
use wire::ErrorCode;
use wire::timer::Timer;
pub use wire::{TopicPartition, Uuid};

/// The `reason` of an [`Event::GroupMemberLeft`] whose member missed its heartbeats.
pub const SESSION_EXPIRED: &str = "session expired";

/// Summary of a batch in a log, sufficient to check whether two logs contain the same batch.
///
/// The CRC does not cover the base offset and the leader epoch, so they are included separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BatchMark {
    /// Offset of the first record.
    pub base_offset: i64,
    /// Offset of the last record.
    pub last_offset: i64,
    /// Leader epoch (of the partition or the quorum) in which the batch was first appended.
    pub epoch: i32,
    /// Size in bytes, including the header.
    pub size: u32,
    pub crc: u32,
    /// Producer id, or -1 if the batch has none.
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// Sequence number of the first record, or -1 if there is none, as in transaction markers.
    pub sequence: i32,
}

impl From<&wire::batch::BatchHeader> for BatchMark {
    fn from(header: &wire::batch::BatchHeader) -> BatchMark {
        BatchMark {
            base_offset: header.base_offset,
            last_offset: header.last_offset(),
            epoch: header.partition_leader_epoch,
            size: header.size_in_bytes() as u32,
            crc: header.crc,
            producer_id: header.producer_id,
            producer_epoch: header.producer_epoch,
            sequence: header.base_sequence,
        }
    }
}

/// The batches of one append. Usually there is exactly one.
pub type BatchMarks = SmallVec<BatchMark, 1>;

/// The state of a voter or observer of the quorum (KIP-595, KIP-996).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RaftRole {
    /// No leader is known for the current epoch.
    Unattached,
    /// Requesting pre-votes.
    Prospective,
    /// Requesting votes in a new epoch.
    Candidate,
    Leader,
    Follower,
    /// Gave up leadership of the epoch.
    Resigned,
}

/// Reason why the quorum leader resigned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
pub enum ResignReason {
    #[strum(to_string = "shutdown")]
    Shutdown,
    #[strum(to_string = "the leader is not in the committed voter set")]
    RemovedFromVoters,
    #[strum(to_string = "did not receive fetch request from the majority of the voters")]
    CheckQuorum,
    #[strum(to_string = "the controller asked for it")]
    Requested,
}

/// Reason why a broker was fenced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FenceReason {
    /// No heartbeat for `broker.session.timeout.ms`.
    SessionExpired,
    /// The broker requested fencing, or has just registered.
    Requested,
    /// The broker completed its shutdown.
    ShutDown,
    /// The broker was unregistered.
    Unregistered,
}

/// Reason why the controller changed a partition's leader, ISR or epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ChangeReason {
    /// The topic or partition was created.
    Created,
    BrokerFenced,
    BrokerUnfenced,
    /// A broker is in controlled shutdown.
    ControlledShutdown,
    /// A broker registered again after a clean or unclean shutdown.
    BrokerRegistered,
    /// The leader sent an AlterPartition request.
    AlterPartition,
    /// ElectLeaders, or the periodic preferred election.
    PreferredElection,
    /// ElectLeaders with type unclean, or the periodic unclean election.
    UncleanElection,
    /// A reassignment started, progressed or completed.
    Reassignment,
    ConfigChange,
    LogDirFailure,
    /// A broker reported the log directory that hosts a replica.
    DirectoryAssigned,
}

/// The owner of a dynamic setting.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigResource {
    Topic(Arc<str>),
    /// One broker, by its decimal id.
    Broker(String),
    BrokerDefault,
    /// A group or a subscription of client metrics, by its type and name.
    Other(String),
}

impl ConfigResource {
    pub fn is_internal_topic(&self) -> bool {
        matches!(self, ConfigResource::Topic(topic) if topic.starts_with("__"))
    }
}

impl core::fmt::Display for ConfigResource {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            ConfigResource::Topic(topic) => write!(f, "topic {topic}"),
            ConfigResource::Broker(id) => write!(f, "broker {id}"),
            ConfigResource::BrokerDefault => f.write_str("broker default"),
            ConfigResource::Other(label) => f.write_str(label),
        }
    }
}

/// Leadership and ISR of a partition, as committed by the controller.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionState {
    /// The leader's id, -1 for none.
    pub leader: i32,
    /// Incremented on every leader change.
    pub leader_epoch: i32,
    /// Incremented on every change.
    pub partition_epoch: i32,
    /// In assignment order.
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
    /// Eligible leader replicas (KIP-966).
    pub elr: Vec<i32>,
    /// Last known eligible leader replicas.
    pub last_known_elr: Vec<i32>,
}

/// The partitions assigned to one group member.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupAssignment {
    /// Member id.
    pub member: Arc<str>,
    pub client_id: Arc<str>,
    pub partitions: Vec<TopicPartition>,
}

/// Someone from whom a node expects to hear before a timer expires.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Peer {
    /// A broker, which sends heartbeats to the active controller.
    Broker(i32),
    /// A follower, which must catch up with the leader of its partition.
    Follower(i32),
    /// The leader of the quorum, which responds to a voter's fetches.
    QuorumLeader(i32),
    /// A member of a group, by its member id.
    Member(Arc<str>),
}

/// An event emitted by a node. The driver adds the node id and the time.
#[derive(Clone, Debug, PartialEq, Eq, strum::IntoStaticStr, strum::VariantNames)]
pub enum Event {
    // --- the node
    /// The node has loaded its state from disk and is listening.
    Started {
        /// True if the log directories had clean-shutdown markers.
        clean: bool,
    },
    /// The broker reads the segments above its recovery points, and stays fenced meanwhile. Only a simulated node
    /// emits this.
    RecoveryStarted { logs: u32, bytes: u64, duration_ms: u64 },
    /// The tail of a segment failed validation and was truncated when the log was opened.
    LogRecovered {
        partition: TopicPartition,
        /// Bytes removed.
        bytes_truncated: u64,
        /// Log end offset after the truncation.
        log_end_offset: i64,
    },
    /// A replica is being copied to another log directory of its broker.
    LogMoveStarted { partition: TopicPartition, to: String },
    /// The copy has replaced the replica's log.
    LogMoved { partition: TopicPartition, from: String, to: String },
    /// A log was opened, either one found on disk at startup or a new one.
    LogOpened {
        partition: TopicPartition,
        /// Topic id recorded in the log's directory, if any. Distinguishes successive topics with the same
        /// name.
        topic_id: Option<Uuid>,
        log_start_offset: i64,
        /// The log end offset, after recovery.
        log_end_offset: i64,
        /// Leader epochs and their start offsets, ascending.
        epochs: Vec<(i32, i64)>,
    },
    /// The recovery point advanced: as far as the node knows, all offsets below it are durable.
    LogFlushed {
        partition: TopicPartition,
        /// The new recovery point.
        up_to: i64,
    },
    /// Controlled shutdown started.
    ControlledShutdownStarted,
    /// Controlled shutdown finished, because all leadership was moved or it timed out.
    ControlledShutdownCompleted {
        /// True if the controller approved the shutdown.
        granted: bool,
    },
    /// A connection was closed because of invalid data from the peer.
    ConnectionRefused {
        peer: String,
        /// Human-readable reason.
        reason: String,
    },
    /// A log directory failed and is offline.
    LogDirOffline {
        dir: String,
        /// Human-readable reason.
        reason: String,
    },
    /// The node has given up waiting for a peer. What follows from that, such as a fencing, has its own event.
    TimerExpired { peer: Peer, timer: Timer },

    // --- the quorum
    /// The Raft state machine changed its role.
    RaftRoleChanged {
        role: RaftRole,
        epoch: i32,
        /// The leader, if known.
        leader: Option<i32>,
    },
    /// This node won the epoch's election.
    ElectionWon {
        epoch: i32,
        /// Voters that granted their vote, including this node.
        granting: Vec<i32>,
        /// The log end offset at which the epoch starts.
        start_offset: i64,
    },
    /// This node granted its vote.
    VoteGranted {
        epoch: i32,
        candidate: i32,
        /// True for a pre-vote.
        pre_vote: bool,
    },
    /// The quorum leader resigned because a majority stopped fetching (check-quorum), or on shutdown.
    LeaderResigned { epoch: i32, reason: ResignReason },
    /// The high watermark of the metadata log advanced.
    MetadataCommitted { high_watermark: i64 },
    /// Batches were appended to this node's metadata log.
    MetadataAppended {
        /// The appended batches, for checkers that compare nodes.
        batches: BatchMarks,
    },
    /// The metadata log was truncated.
    MetadataTruncated {
        /// The log end offset before.
        from: i64,
        /// The log end offset after.
        to: i64,
    },
    /// The voter set in this node's metadata log changed.
    VotersChanged {
        /// Offset of the voters record, or -1 if the voters come from the bootstrap snapshot or the
        /// configuration.
        offset: i64,
        /// Voter ids, ascending.
        voters: Vec<i32>,
        /// True if this node is the quorum leader and therefore wrote the record.
        is_leader: bool,
    },
    /// A snapshot of the metadata was written.
    SnapshotWritten {
        /// End offset (exclusive) of the records that the snapshot covers.
        end_offset: i64,
        /// Epoch of the last record in the snapshot.
        epoch: i32,
    },
    /// A snapshot of the metadata was loaded.
    SnapshotLoaded {
        /// End offset (exclusive) of the records that the snapshot covers.
        end_offset: i64,
        /// Epoch of the last record in the snapshot.
        epoch: i32,
    },

    // --- the controller
    /// This node became the active controller.
    ControllerActivated { epoch: i32 },
    /// This node is no longer the active controller.
    ControllerResigned { epoch: i32 },
    /// A broker registered.
    BrokerRegistered {
        broker: i32,
        /// The new broker epoch, which is the offset of the registration record.
        broker_epoch: i64,
        /// True if the broker's previous shutdown was clean.
        clean: bool,
    },
    /// A broker was fenced.
    BrokerFenced { broker: i32, reason: FenceReason },
    /// A broker was unfenced.
    BrokerUnfenced { broker: i32 },
    /// A broker's controlled shutdown was accepted.
    BrokerInControlledShutdown { broker: i32 },
    /// A topic was created.
    TopicCreated {
        topic: Arc<str>,
        topic_id: Uuid,
        /// Number of partitions.
        partitions: i32,
    },
    /// A topic was deleted.
    TopicDeleted { topic: Arc<str>, topic_id: Uuid },
    /// A partition's leader, ISR, ELR or replicas changed, and the change is committed.
    PartitionChanged {
        partition: TopicPartition,
        /// Previous state; `None` for a new partition.
        before: Option<Box<PartitionState>>,
        after: Box<PartitionState>,
        reason: ChangeReason,
    },
    /// A dynamic configuration was set (`Some`) or removed.
    ConfigChanged { resource: ConfigResource, name: String, value: Option<String> },

    // --- replicas
    /// This broker became the leader of a partition.
    BecameLeader {
        partition: TopicPartition,
        epoch: i32,
        /// The log end offset at which the epoch starts.
        start_offset: i64,
        /// High watermark at the time of the transition.
        high_watermark: i64,
    },
    /// This broker became a follower of a partition.
    BecameFollower {
        partition: TopicPartition,
        epoch: i32,
        /// The leader, -1 for none.
        leader: i32,
        log_end_offset: i64,
    },
    /// The leader's ISR shrank, and the change is committed.
    IsrShrunk { partition: TopicPartition, from: Vec<i32>, to: Vec<i32> },
    /// The leader's ISR expanded, and the change is committed.
    IsrExpanded { partition: TopicPartition, from: Vec<i32>, to: Vec<i32> },
    /// Records were appended.
    RecordsAppended {
        partition: TopicPartition,
        /// The first offset.
        base_offset: i64,
        /// Log end offset after the append.
        log_end_offset: i64,
        /// The leader epoch of the last batch.
        epoch: i32,
        /// True if appended as leader, false if as follower.
        as_leader: bool,
        /// The appended batches, for checkers that compare replicas.
        batches: BatchMarks,
    },
    /// A replica's high watermark advanced. On a follower it may also move back.
    HighWatermarkAdvanced {
        partition: TopicPartition,
        from: i64,
        to: i64,
        /// True if this replica is the leader.
        as_leader: bool,
    },
    /// A replica truncated its log to match the leader's.
    LogTruncated {
        partition: TopicPartition,
        /// The log end offset before.
        from: i64,
        /// The log end offset after.
        to: i64,
        /// The local high watermark before.
        high_watermark: i64,
    },
    /// The log start offset advanced.
    LogStartOffsetAdvanced {
        partition: TopicPartition,
        from: i64,
        to: i64,
        /// True if retention deleted the records, as opposed to an explicit request.
        expired: bool,
    },
    /// A segment was rolled.
    SegmentRolled {
        partition: TopicPartition,
        /// The base offset of the new segment.
        base_offset: i64,
    },
    /// A fetch from the leader failed. The partition backs off, or stops fetching until new metadata arrives.
    FetchFailed { partition: TopicPartition, error: ErrorCode },
    /// A produce request was rejected.
    ProduceRefused { partition: TopicPartition, error: ErrorCode },
    // --- coordinators
    /// This broker loaded a partition of `__consumer_offsets` or `__transaction_state` and is now its
    /// coordinator.
    CoordinatorLoaded {
        partition: TopicPartition,
        /// The leader epoch, which is also the coordinator epoch.
        epoch: i32,
    },
    /// This broker is no longer the coordinator for a partition of a coordinator topic.
    CoordinatorUnloaded { partition: TopicPartition },
    /// A group changed its state.
    GroupStateChanged {
        group: Arc<str>,
        /// Kafka's name for the previous state, for example `PreparingRebalance`; `None` for a new group.
        from: Option<&'static str>,
        /// Kafka's name for the new state.
        to: &'static str,
        /// The generation (classic) or group epoch (KIP-848).
        generation: i32,
    },
    /// A member joined a group.
    GroupMemberJoined {
        group: Arc<str>,
        /// Member id.
        member: Arc<str>,
        client_id: Arc<str>,
        /// The member's `group.instance.id`.
        instance: Option<Arc<str>>,
    },
    /// A member left a group or was removed from it.
    GroupMemberLeft {
        group: Arc<str>,
        /// Member id.
        member: Arc<str>,
        /// The reason in Kafka's wording, for example `session expired`.
        reason: Arc<str>,
    },
    /// The assignment of a group in one generation. With the classic protocol, emitted when the group
    /// leader's assignment is committed. With KIP-848, emitted when the partitions that members own or are
    /// assigned change.
    GroupAssigned {
        group: Arc<str>,
        /// The generation or group epoch.
        generation: i32,
        members: Vec<GroupAssignment>,
    },
    /// Offsets of a group were committed.
    OffsetsCommitted {
        group: Arc<str>,
        /// Committed offsets. Each is the next offset to read.
        offsets: Vec<(TopicPartition, i64)>,
    },
    /// Offsets of a group were deleted or have expired.
    OffsetsRemoved {
        group: Arc<str>,
        partitions: Vec<TopicPartition>,
        /// True after `offsets.retention.minutes`, false if they or their topic were deleted.
        expired: bool,
    },
    /// A group was deleted.
    GroupDeleted { group: Arc<str> },
    /// A transactional id changed its state, and the change is committed.
    TransactionStateChanged {
        transactional_id: Arc<str>,
        producer_id: i64,
        producer_epoch: i16,
        /// Kafka's name for the previous state, for example `Ongoing`; `None` for a new transactional id.
        from: Option<&'static str>,
        /// Kafka's name for the new state. It is `Dead` after `transactional.id.expiration.ms`.
        to: &'static str,
    },
    /// The marker that ends a transaction was appended to a partition.
    TransactionMarkerAppended {
        partition: TopicPartition,
        producer_id: i64,
        producer_epoch: i16,
        /// True for a commit marker, false for an abort marker.
        commit: bool,
        /// Offset of the marker.
        offset: i64,
    },

    // --- retention
    /// Segments were deleted.
    SegmentsDeleted {
        partition: TopicPartition,
        count: u32,
        /// The reason in Kafka's wording, for example `retention time 60000ms breach`.
        reason: Arc<str>,
    },
    /// A replica removed the state of an idle producer, and so accepts any sequence number from it.
    ProducerExpired {
        partition: TopicPartition,
        producer_id: i64,
        log_end_offset: i64,
        /// `producer.id.expiration.ms`
        expiration_ms: i64,
    },
    /// A cleaner pass started. From now on, segments below `up_to` may be replaced by cleaned ones, one at a
    /// time.
    LogCleaningBegan {
        partition: TopicPartition,
        /// End offset (exclusive) of the cleanable range.
        up_to: i64,
    },
    /// A log was compacted.
    LogCleaned {
        partition: TopicPartition,
        /// The new first dirty offset.
        first_dirty: i64,
        bytes_before: u64,
        bytes_after: u64,
    },
    /// A client exceeded a quota and was throttled for the first time since that quota was set.
    ClientThrottled {
        client_id: Arc<str>,
        /// The quota, for example `producer_byte_rate`.
        quota: &'static str,
        throttle_ms: u64,
    },
    /// The authorizer denied an operation, for the first time since the ACLs changed.
    AuthorizationDenied(Box<crate::denial::Denial>),
    /// A condition that Kafka logs as a warning or error and that no other event covers.
    Warning { text: String },
}

impl Event {
    /// Returns the partition if this is an event of a broker's replica. Returns `None` for the controller's
    /// partition changes.
    pub fn replica(&self) -> Option<&TopicPartition> {
        match self {
            Event::LogRecovered { partition, .. }
            | Event::LogOpened { partition, .. }
            | Event::LogMoveStarted { partition, .. }
            | Event::LogMoved { partition, .. }
            | Event::LogFlushed { partition, .. }
            | Event::BecameLeader { partition, .. }
            | Event::BecameFollower { partition, .. }
            | Event::IsrShrunk { partition, .. }
            | Event::IsrExpanded { partition, .. }
            | Event::RecordsAppended { partition, .. }
            | Event::HighWatermarkAdvanced { partition, .. }
            | Event::LogTruncated { partition, .. }
            | Event::LogStartOffsetAdvanced { partition, .. }
            | Event::SegmentRolled { partition, .. }
            | Event::FetchFailed { partition, .. }
            | Event::ProduceRefused { partition, .. }
            | Event::TransactionMarkerAppended { partition, .. }
            | Event::SegmentsDeleted { partition, .. }
            | Event::ProducerExpired { partition, .. }
            | Event::LogCleaningBegan { partition, .. }
            | Event::LogCleaned { partition, .. } => Some(partition),
            _ => None,
        }
    }
}
