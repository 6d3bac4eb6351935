//! The reasons why a guarantee may not apply to a finding, and their labels in reports.

/// The kind of cause that exempts a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ExemptionKind {
    /// The producer does not wait for an acknowledgement.
    AcksZero,
    /// Only the leader acknowledges a write.
    AcksOne,
    /// A retried batch may be duplicated, or be appended after later batches.
    NotIdempotent,
    /// A replica that lacked records was elected.
    UncleanElection,
    /// Unflushed data may be lost.
    PowerLoss,
    /// Even flushed data may be lost.
    LyingSyncs,
    /// A disk was replaced by an empty one.
    WipedDisk,
    /// A disk was replaced by an earlier snapshot of itself.
    StaleDisk,
    /// Data on a disk was corrupted.
    FlippedBit,
    /// An IO error took a log directory offline.
    FailedDisk,
    /// Without eligible leader replicas, a loss on one replica can spread to all of them.
    WithoutElr,
    /// A `read_uncommitted` consumer may read aborted records.
    ReadsUncommitted,
    /// Two processes with the same `group.instance.id` may own the same partition.
    SharedInstance,
    /// Two members may own a partition if one received a new assignment while committing for the old one,
    /// which it applies first.
    OutdatedAssignment,
    /// A delayed request may end another transaction of the same producer.
    SharedTransactionEpoch,
    /// A delayed batch may open a transaction that is never ended.
    VerificationDisabled,
    /// A delayed copy of a batch may be appended again once the producer's state has expired.
    ProducerIdExpired,
    /// The same with a `delivery.timeout.ms` that is not known to be too long. State expires by the timestamp of the
    /// producer's last batch, and a batch can arrive after its producer has given up on it.
    IdleProducerExpired,
    /// After the leader has restarted, a batch other than the producer's last one may be appended again.
    LastBatchOnly,
    /// A command sent the same message, so it is there twice although each producer sent it once.
    SentByCommand,
    /// A program sent a record that looks like the same message.
    SentByProgram,
    /// Retention or a command deleted a program's input before the program fetched it.
    InputDeleted,
    /// Two groups copy the same messages into the topic.
    CopiedTwice,
    /// A message also reaches the topic through another topic, or through a cycle.
    MultipleRoutes,
    /// No guarantee covers the records of a deleted topic.
    TopicDeleted,
    /// A consumer continues at the position that `auto.offset.reset` selects.
    OutOfRange,
    /// A group whose offsets have expired starts over.
    OffsetsExpired,
    /// A group whose offsets were reset or deleted starts over.
    OffsetsReset,
    /// A replica that was out of the ISR for longer than markers are retained never learns how a transaction
    /// ended.
    MarkersDeleted,
    /// A leader commits under the old value until it has applied the new one.
    MinIsrRaised,
    /// A removed replica stayed in the ELR and was added again.
    StayedEligible,
    /// A commit that got no response arrived after a later commit.
    LateCommit,
    /// With `group.protocol=consumer`, a member joins again in the background, and its pending commit is then accepted.
    CommitAfterRejoin,
    /// A mirror that starts again copies everything after its stored position.
    MirrorRestarted,
    /// A mirror has failed to write a record, but has written later ones.
    MirrorTaskFailed,
    /// A mirror compares and commits a group's offsets in two requests, and the group can commit in between.
    MirrorSyncedOffsets,
    /// A message that could not be read is not known to be lost: there is no guarantee that a partition is
    /// always readable.
    Unreadable,
}

impl ExemptionKind {
    /// Returns the label used in reports and JSON. Scripts may compare it.
    pub const fn label(self) -> &'static str {
        match self {
            ExemptionKind::AcksZero => "acks=0",
            ExemptionKind::AcksOne => "acks=1",
            ExemptionKind::NotIdempotent => "retries without idempotence",
            ExemptionKind::UncleanElection => "unclean election",
            ExemptionKind::PowerLoss => "power loss without fsync",
            ExemptionKind::LyingSyncs => "power loss after syncs that lied",
            ExemptionKind::WipedDisk => "a disk was wiped",
            ExemptionKind::StaleDisk => "a disk was replaced by a stale one",
            ExemptionKind::FlippedBit => "a bit flipped on a disk",
            ExemptionKind::FailedDisk => "a disk failed",
            ExemptionKind::WithoutElr => "a loss on one disk without eligible leader replicas",
            ExemptionKind::ReadsUncommitted => "isolation.level=read_uncommitted",
            ExemptionKind::SharedInstance => "two processes with one group.instance.id",
            ExemptionKind::OutdatedAssignment => {
                "a consumer took over an assignment that had changed meanwhile"
            }
            ExemptionKind::SharedTransactionEpoch => "transaction.version below 2",
            ExemptionKind::VerificationDisabled => "transaction.partition.verification.enable=false",
            ExemptionKind::ProducerIdExpired => "producer.id.expiration.ms below delivery.timeout.ms",
            ExemptionKind::IdleProducerExpired => {
                "producer.id.expiration.ms: the producer's state had expired"
            }
            ExemptionKind::LastBatchOnly => "a restarted broker knows only the last batch of each producer",
            ExemptionKind::SentByCommand => "a command sent it as well",
            ExemptionKind::SentByProgram => "a program sent it as well",
            ExemptionKind::InputDeleted => "the input was deleted before it was fetched",
            ExemptionKind::CopiedTwice => "two groups copy it there",
            ExemptionKind::MultipleRoutes => "copies come there in several ways",
            ExemptionKind::TopicDeleted => "the topic was deleted",
            ExemptionKind::OutOfRange => "auto.offset.reset gave another position",
            ExemptionKind::OffsetsExpired => "offsets.retention.minutes: the group's offsets have expired",
            ExemptionKind::OffsetsReset => "somebody has reset the group's offsets",
            ExemptionKind::MarkersDeleted => {
                "delete.retention.ms below the time that a replica was out of the ISR"
            }
            ExemptionKind::MinIsrRaised => {
                "min.insync.replicas was raised, and the leader had not heard of it"
            }
            ExemptionKind::StayedEligible => "a replica that was removed stayed in the ELR and came back",
            ExemptionKind::LateCommit => "a commit that had timed out came behind a later one",
            ExemptionKind::CommitAfterRejoin => {
                "a member that had joined again committed for a lost partition"
            }
            ExemptionKind::MirrorRestarted => "a mirror restarted without exactly-once mode",
            ExemptionKind::MirrorTaskFailed => "a mirror could not write a record",
            ExemptionKind::MirrorSyncedOffsets => "a mirror committed a translated offset",
            ExemptionKind::Unreadable => "the partition could not be read to its end",
        }
    }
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
            | ExemptionKind::LateCommit => false,
        }
    }
}

impl std::fmt::Display for ExemptionKind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.label())
    }
}
