//! The kinds of conditions for which something can wait.

/// The kind of a [`Cause`](super::Cause). Its name in snake case is part of the JSON formats, and must not change.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr, strum::EnumString,
)]
#[strum(serialize_all = "snake_case")]
pub enum CauseKind {
    /// Nothing was found that holds the client up.
    #[default]
    Unknown,
    /// A step of the scenario.
    Step,

    // --- a client and its connections
    Backoff,
    CommitPace,
    HalfOpen,
    Intercepted,
    MetadataAge,
    MetadataMismatch,
    NoBootstrap,
    NoBroker,
    NoConnection,
    NoLogin,
    NoResponse,
    NoSuchBroker,
    Quota,
    RequestPace,
    Retrying,
    StaleClient,
    StaleMetadata,
    TransactionPace,

    // --- producers
    InvalidTimestamp,
    InvalidTopic,
    LostSequence,
    NoKey,
    NoMetadata,
    NoProducerId,
    RequestTooLarge,
    ShortTimeout,
    SlowReplication,
    TooLarge,

    // --- consumers
    Backlog,
    Busy,
    Closing,
    Commit,
    FetchMinBytes,
    FirstPosition,
    FollowerRead,
    LogShorter,
    LongFetch,
    OffsetReset,
    OldTimestamps,
    Processing,
    RecordsDeleted,
    Retention,
    SlowRecord,
    TooSlow,

    // --- groups
    AbandonedMember,
    AssignmentInterval,
    CoordinatorUnknown,
    InitialRebalanceDelay,
    LongPoll,
    MemberBusy,
    MemberLeft,
    MemberSession,
    NewPartition,
    NoCommittedOffset,
    NoCoordinator,
    NoOffsets,
    NotAMember,
    OffsetsDeleted,
    OffsetsExpired,
    PollInterval,
    Rebalance,
    RebalanceHeartbeat,
    RevocationCommit,
    Unverified,
    WrongClock,

    // --- transactions
    Aborts,
    ForgottenTransaction,
    HangingTransaction,
    Markers,
    NoTransactionCoordinator,
    OffsetCommit,
    OpenTransaction,
    SameTransactionalId,
    TransactionCall,
    TransactionFails,
    TransactionTimedOut,
    TransactionTimeout,

    // --- errors that end a process, or that it gets whatever it does
    Authentication,
    CommitTooLarge,
    Crashed,
    Denied,
    FatalRecord,
    FirstAcl,
    GroupFull,
    Halted,
    IdExpired,
    InvalidSessionTimeout,
    MirrorTooLarge,
    NoReset,
    OtherAssignor,
    OtherProtocol,
    RegistrationTimeout,
    SameInstanceId,
    TaskFailed,
    TimeoutTooLong,

    // --- topics and partitions
    BelowMinIsr,
    CatchingUp,
    Flush,
    FollowerLag,
    FollowerSession,
    IsrChange,
    LeaderDisk,
    LeaderNotReplaced,
    LeaderOffline,
    LeaderSession,
    NoLeader,
    NoPartition,
    NoTopic,
    OnlyReplica,
    OutOfSync,
    Recreated,
    ReplicationThrottle,
    SlowFetcher,
    StaleLeader,
    TooFewBrokers,

    // --- processes and nodes
    AwaitsController,
    Down,
    Exited,
    Fenced,
    LogDirOffline,
    NotStarted,
    OldSession,
    Paused,
    RegistrationRefused,
    ShortSession,
    Starting,
    Stopping,
    Unregistered,

    // --- the quorum
    ClusterId,
    ControllerRequest,
    MetadataLost,
    NoQuorum,
    NotAVoter,
    QuorumElection,

    // --- networks, disks and processors
    Bandwidth,
    BusyNode,
    Cut,
    DiskFault,
    DiskFull,
    IdleTimeout,
    LogRecovery,
    OldAddress,
    Reassignment,
    SlowDisk,
    SlowLink,
    Unresolved,
    WrongAddress,
}

impl CauseKind {
    /// Returns the kind's name in JSON, such as `below_min_isr`.
    pub fn name(self) -> &'static str {
        self.into()
    }
}
