//! Why a configuration does not rule something out: each reason, with its words.

/// The kind of cause that exempts a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Excuse {
    /// Nobody acknowledges anything.
    AcksZero,
    /// The leader alone acknowledges.
    AcksOne,
    /// What is sent again may be there twice, or behind what was sent after it.
    NotIdempotent,
    /// Somebody was elected who did not have everything.
    UncleanElection,
    /// What was not flushed may be gone.
    PowerLoss,
    /// So may what was flushed.
    LyingSyncs,
    /// A disk was replaced by an empty one.
    WipedDisk,
    /// A disk was replaced by one with what it held before.
    StaleDisk,
    /// What is read is not what was written.
    FlippedBit,
    /// An IO error took a log directory offline.
    FailedDisk,
    /// The loss of one replica may be the loss of all.
    WithoutElr,
    /// Who reads uncommitted records may read what was aborted.
    ReadsUncommitted,
    /// Two processes may own one partition.
    SharedInstance,
    /// So they may if one was told of a new assignment while it committed for the old one: it takes that over first.
    OutdatedAssignment,
    /// What is late may end another transaction of the same producer.
    OneEpoch,
    /// A late batch may open a transaction that nobody ends.
    Unverified,
    /// A late copy of a batch may be appended again.
    Forgotten,
    /// So may a batch that is not the producer's last one, after the leader was started again.
    LastBatchOnly,
    /// A message may be there twice although each producer sent it once.
    ByHand,
    /// A copy may be there twice.
    CopiedTwice,
    /// So may one that comes by another topic as well, or comes back.
    SeveralWays,
    /// Nothing is promised of a topic's records any more.
    TopicDeleted,
    /// A consumer begins where it is told to.
    OutOfRange,
    /// A group whose offsets have expired begins anew.
    OffsetsExpired,
    /// So does one whose offsets somebody has set or deleted.
    OffsetsReset,
    /// A replica that was away for longer never hears how a transaction ended.
    MarkersDeleted,
    /// A leader commits by the old value until it hears of the new one.
    MinIsrRaised,
    /// Who was removed as a replica has stayed eligible, and came back.
    StayedEligible,
    /// A commit without an answer was tried again, and came last.
    LateCommit,
    /// Unread is not lost: nobody promised that a partition can always be read.
    Unreadable,
}

impl Excuse {
    /// The words that reports and JSON use; scripts may compare them.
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
    /// Whether something that was acknowledged may be gone: then whatever keeps more of it may help.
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
