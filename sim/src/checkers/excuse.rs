//! The reasons why a guarantee may not apply to a finding, and their labels in reports.

/// The kind of cause that exempts a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Excuse {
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
    OneEpoch,
    /// A delayed batch may open a transaction that is never ended.
    Unverified,
    /// A delayed copy of a batch may be appended again once the producer's state has expired.
    Forgotten,
    /// After the leader has restarted, a batch other than the producer's last one may be appended again.
    LastBatchOnly,
    /// A command sent the same message, so it is there twice although each producer sent it once.
    ByHand,
    /// Two groups copy the same messages into the topic.
    CopiedTwice,
    /// A message also reaches the topic through another topic, or through a cycle.
    SeveralWays,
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
    /// A commit that got no response was retried, and arrived after a later commit.
    LateCommit,
    /// A message that could not be read is not known to be lost: there is no guarantee that a partition is
    /// always readable.
    Unreadable,
}

impl Excuse {
    /// Returns the label used in reports and JSON. Scripts may compare it.
    pub const fn words(self) -> &'static str {
        match self {
            Excuse::AcksZero => "acks=0",
            Excuse::AcksOne => "acks=1",
            Excuse::NotIdempotent => "retries without idempotence",
            Excuse::UncleanElection => "unclean election",
            Excuse::PowerLoss => "power loss without fsync",
            Excuse::LyingSyncs => "power loss after syncs that lied",
            Excuse::WipedDisk => "a disk was wiped",
            Excuse::StaleDisk => "a disk was replaced by a stale one",
            Excuse::FlippedBit => "a bit flipped on a disk",
            Excuse::FailedDisk => "a disk failed",
            Excuse::WithoutElr => "a loss on one disk without eligible leader replicas",
            Excuse::ReadsUncommitted => "isolation.level=read_uncommitted",
            Excuse::SharedInstance => "two processes with one group.instance.id",
            Excuse::OutdatedAssignment => "a consumer took over an assignment that had changed meanwhile",
            Excuse::OneEpoch => "transaction.version below 2",
            Excuse::Unverified => "transaction.partition.verification.enable=false",
            Excuse::Forgotten => "producer.id.expiration.ms below delivery.timeout.ms",
            Excuse::LastBatchOnly => "a restarted broker knows only the last batch of each producer",
            Excuse::ByHand => "a command sent it as well",
            Excuse::CopiedTwice => "two groups copy it there",
            Excuse::SeveralWays => "copies come there in several ways",
            Excuse::TopicDeleted => "the topic was deleted",
            Excuse::OutOfRange => "auto.offset.reset gave another position",
            Excuse::OffsetsExpired => "offsets.retention.minutes: the group's offsets have expired",
            Excuse::OffsetsReset => "somebody has reset the group's offsets",
            Excuse::MarkersDeleted => "delete.retention.ms below the time that a replica was out of the ISR",
            Excuse::MinIsrRaised => "min.insync.replicas was raised, and the leader had not heard of it",
            Excuse::StayedEligible => "a replica that was removed stayed in the ELR and came back",
            Excuse::LateCommit => "a commit that had timed out came behind a later one",
            Excuse::Unreadable => "the partition could not be read to its end",
        }
    }
}

impl Excuse {
    /// Returns true if acknowledged data may have been lost, in which case more durable settings may help.
    pub const fn is_of_data(self) -> bool {
        match self {
            Excuse::AcksZero
            | Excuse::AcksOne
            | Excuse::NotIdempotent
            | Excuse::UncleanElection
            | Excuse::PowerLoss
            | Excuse::LyingSyncs
            | Excuse::WipedDisk
            | Excuse::StaleDisk
            | Excuse::FlippedBit
            | Excuse::FailedDisk
            | Excuse::WithoutElr
            | Excuse::OutOfRange
            | Excuse::Unreadable => true,
            Excuse::ReadsUncommitted
            | Excuse::SharedInstance
            | Excuse::OutdatedAssignment
            | Excuse::OneEpoch
            | Excuse::Unverified
            | Excuse::Forgotten
            | Excuse::LastBatchOnly
            | Excuse::ByHand
            | Excuse::CopiedTwice
            | Excuse::SeveralWays
            | Excuse::TopicDeleted
            | Excuse::OffsetsExpired
            | Excuse::OffsetsReset
            | Excuse::MarkersDeleted
            | Excuse::MinIsrRaised
            | Excuse::StayedEligible
            | Excuse::LateCommit => false,
        }
    }
}

impl std::fmt::Display for Excuse {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.words())
    }
}
