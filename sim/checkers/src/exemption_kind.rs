//! The reasons why a guarantee may not apply to a finding, and their labels in reports.
//!
//! The manual's table of allowed cases is generated from the doc comments of the list, so each is written for users.

macro_rules! exemption_kinds {
    ($($(#[$doc:meta])* $kind:ident = $label:literal,)*) => {
        /// The kind of cause that exempts a finding.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum ExemptionKind {
            $($(#[$doc])* $kind,)*
        }

        impl ExemptionKind {
            /// All kinds, in the order of the list.
            pub const ALL: &[ExemptionKind] = &[$(ExemptionKind::$kind,)*];

            /// Returns the label used in reports and JSON. Scripts may compare it.
            pub const fn label(self) -> &'static str {
                match self {
                    $(ExemptionKind::$kind => $label,)*
                }
            }
        }
    };
}

exemption_kinds! {
    /// A message that was never committed may be lost, because its producer does not wait for an acknowledgement.
    AcksZero = "acks=0",
    /// A message that was never committed may be lost, because only the leader has acknowledged it.
    AcksOne = "acks=1",
    /// A message that a producer or a mirror has retried may be duplicated. Messages may be in the wrong order if a
    /// batch was resent, whole or in parts, after a later batch.
    NotIdempotent = "retries without idempotence",
    /// A committed message may be lost if a setting or a command permitted an unclean election, and the new leader
    /// lacks the message.
    UncleanElection = "unclean election",
    /// A replica may lose what it had not flushed.
    PowerLoss = "power loss without fsync",
    /// After the fault `lying_sync` and a power loss, a disk may lack even what its broker had flushed.
    LyingSyncs = "power loss after syncs that lied",
    /// The replicas on that disk lose all their messages.
    WipedDisk = "a disk was wiped",
    /// A restored disk may lack what its broker had written, and the replicas of its partitions may differ.
    StaleDisk = "a disk was replaced by a stale one",
    /// The replicas of that partition may differ. If the broker has led the partition, violations are allowed at
    /// all offsets that it held when the bit flipped. If the bit has changed its topic id or log start offset, the broker
    /// may also lose later messages.
    FlippedBit = "a bit flipped on a disk",
    /// The replicas in a log directory may lose their messages after an IO error has taken it offline.
    FailedDisk = "a disk failed",
    /// A committed message may be lost if a disk fault destroyed the copy of the ISR's last member.
    WithoutElr = "a loss on one disk without eligible leader replicas",
    /// The consumer may read an aborted message.
    ReadsUncommitted = "isolation.level=read_uncommitted",
    /// Two members of a group may own the same partition.
    SharedInstance = "two processes with one group.instance.id",
    /// Two members may own a partition if one of them received a new assignment while it committed for the old
    /// assignment. This is Kafka's bug A54.
    OutdatedAssignment = "a consumer took over an assignment that had changed meanwhile",
    /// A late request can end the producer's next transaction, and so commit what the producer aborted, or the
    /// reverse. A program's result may then be missing or repeated, if a request to end an earlier transaction got
    /// no response and the producer's epoch is unchanged.
    SharedTransactionEpoch = "transaction.version below 2",
    /// With `transaction.version` below 2, a late batch may open a transaction that never ends.
    VerificationDisabled = "transaction.partition.verification.enable=false",
    /// The leader has forgotten the producer. So a retried message may be duplicated, and a batch may have a wrong
    /// sequence number or an old epoch.
    ProducerIdExpired = "producer.id.expiration.ms below delivery.timeout.ms",
    /// A leader can forget a producer with any `delivery.timeout.ms`, with the same effects. The state expires by
    /// the timestamp of the producer's last batch, and a batch can arrive after its producer has given up on it.
    IdleProducerExpired = "producer.id.expiration.ms: the producer's state had expired",
    /// After the leader has restarted, a batch other than the producer's last one may be appended again. This is
    /// Kafka's bug A52.
    LastBatchOnly = "a restarted broker knows only the last batch of each producer",
    /// A message may be duplicated, because a command sent a copy of it.
    SentByCommand = "a command sent it as well",
    /// A message may be duplicated, because a program sent a copy of it.
    SentByProgram = "a program sent it as well",
    /// A program's result may be missing, because retention or a command deleted its input.
    InputDeleted = "the input was deleted before it was fetched",
    /// A message may be duplicated, because two groups of transactional clients copy it into the topic.
    CopiedTwice = "two groups copy it there",
    /// A message may be duplicated, because it also reaches the topic through another topic, a cycle or a mirror.
    MultipleRoutes = "copies come there in several ways",
    /// Deleting a topic ends the guarantees for its messages. If the topic is created again, the guarantees apply
    /// to its new messages. They do not apply to a group or a mirror that still uses an offset of the deleted
    /// topic.
    TopicDeleted = "the topic was deleted",
    /// A consumer or a mirror may skip or repeat offsets after its position was out of range.
    OutOfRange = "auto.offset.reset gave another position",
    /// The group starts over. So two transactions may consume one message, and duplicate it.
    OffsetsExpired = "offsets.retention.minutes: the group's offsets have expired",
    /// After its offsets were reset or deleted, two transactions of the group may consume one message, and
    /// duplicate it.
    OffsetsReset = "somebody has reset the group's offsets",
    /// Compaction has removed the marker that ends a transaction before a replica had fetched it. The transaction
    /// may never end, or be committed although its producer aborted it, or the reverse.
    MarkersDeleted = "delete.retention.ms below the time that a replica was out of the ISR",
    /// A committed message may be lost if the leader still used the old value when it committed the message.
    /// `scenarios/faults/min-isr-raised-late.json` shows this.
    MinIsrRaised = "min.insync.replicas was raised, and the leader had not heard of it",
    /// A replica that may be elected as the leader can lack committed messages. This is Kafka's bug A51.
    StayedEligible = "a replica that was removed stayed in the ELR and came back",
    /// A committed offset may go back if a commit timed out while its consumer may still have been in the group,
    /// and arrived after a later commit.
    LateCommit = "a commit that had timed out came behind a later one",
    /// With `group.protocol=consumer`, a committed offset may go back if a member lost the partition, joined again,
    /// and committed before its next poll.
    CommitAfterRejoin = "a member that had joined again committed for a lost partition",
    /// The mirror may duplicate messages, because it copies everything after its stored position again.
    MirrorRestarted = "a mirror restarted without exactly-once mode",
    /// The mirror may skip that record, and copy later ones.
    MirrorTaskFailed = "a mirror could not write a record",
    /// A committed offset may go back. A mirror compares and commits a group's offsets in two requests, and the
    /// group can commit in between.
    MirrorSyncedOffsets = "a mirror committed a translated offset",
    /// A group misses messages if a member commits their offsets and ends before it has processed them, or if
    /// `auto.offset.reset` or a reset of its offsets moves the group past them.
    GroupMovedOn = "the group's offset moved past them",
    /// Retention does not wait for a group.
    ExpiredUnread = "retention removed them before the group read them",
    /// The violation `unseen` is allowed if the scenario has left the partition broken, because the message may still
    /// be there. It is not allowed if the partition has no leader after all faults are repaired, and no allowed damage
    /// explains that.
    Unreadable = "the partition could not be read to its end",
}

impl ExemptionKind {
    pub const fn is_producer_expiry(self) -> bool {
        matches!(self, ExemptionKind::ProducerIdExpired | ExemptionKind::IdleProducerExpired)
    }

    /// Returns true if acknowledged data may have been lost, in which case more durable settings may help.
    pub const fn is_data_loss(self) -> bool {
        match self {
            ExemptionKind::AcksZero
            | ExemptionKind::AcksOne
            | ExemptionKind::NotIdempotent
            | ExemptionKind::UncleanElection
            | ExemptionKind::PowerLoss
            | ExemptionKind::LyingSyncs
            | ExemptionKind::WipedDisk
            | ExemptionKind::StaleDisk
            | ExemptionKind::FlippedBit
            | ExemptionKind::FailedDisk
            | ExemptionKind::WithoutElr
            | ExemptionKind::OutOfRange
            | ExemptionKind::Unreadable => true,
            ExemptionKind::ReadsUncommitted
            | ExemptionKind::SharedInstance
            | ExemptionKind::OutdatedAssignment
            | ExemptionKind::SharedTransactionEpoch
            | ExemptionKind::VerificationDisabled
            | ExemptionKind::ProducerIdExpired
            | ExemptionKind::IdleProducerExpired
            | ExemptionKind::LastBatchOnly
            | ExemptionKind::SentByCommand
            | ExemptionKind::SentByProgram
            | ExemptionKind::InputDeleted
            | ExemptionKind::CopiedTwice
            | ExemptionKind::MultipleRoutes
            | ExemptionKind::TopicDeleted
            | ExemptionKind::OffsetsExpired
            | ExemptionKind::OffsetsReset
            | ExemptionKind::MarkersDeleted
            | ExemptionKind::MinIsrRaised
            | ExemptionKind::StayedEligible
            | ExemptionKind::MirrorRestarted
            | ExemptionKind::MirrorTaskFailed
            | ExemptionKind::MirrorSyncedOffsets
            | ExemptionKind::CommitAfterRejoin
            | ExemptionKind::GroupMovedOn
            | ExemptionKind::ExpiredUnread
            | ExemptionKind::LateCommit => false,
        }
    }
}

impl std::fmt::Display for ExemptionKind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.label())
    }
}
