//! The list of all checkers and their names.
//!
//! Code refers to a checker by its [`Checker`] variant. Scenarios, reports and JSON use its name, which is
//! stable. Exhaustive matches on the enum (exemptions, explanations) make the compiler point out what a new
//! checker needs.

macro_rules! checkers {
    ($($(#[$doc:meta])* $checker:ident = $name:literal,)*) => {
        /// Identifies a checker. The module that implements it documents the details.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Checker {
            $($(#[$doc])* $checker,)*
        }

        impl Checker {
            /// All checkers, in reporting order.
            pub const ALL: &[Checker] = &[$(Checker::$checker,)*];

            /// Returns the name that scenarios and reports use.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Checker::$checker => $name,)*
                }
            }
        }
    };
}

checkers! {
    /// Two batches of records with the same offset and leader epoch must be identical.
    LogMatching = "LogMatching",
    /// A new leader must have every committed record.
    LeaderCompleteness = "LeaderCompleteness",
    /// Every committed record must be in the log of at least one replica.
    NoCommittedRecordLost = "NoCommittedRecordLost",
    /// Every replica in the ISR must have all records below the high watermark.
    StrongIsr = "StrongIsr",
    /// A leader must be in the ISR.
    LeaderInIsr = "LeaderInIsr",
    /// A fenced broker must not lead a partition, or join an ISR.
    EligibleIsr = "EligibleIsr",
    /// A broker that registers with the controller after a crash must not be in an ISR, or be an eligible
    /// leader replica.
    UncleanShutdownLeavesIsr = "UncleanShutdownLeavesIsr",
    /// Every replica that may be elected as the leader must have every committed record.
    LeaderCandidateCompleteness = "LeaderCandidateCompleteness",
    /// Before a leader commits a record, it must wait for every replica that may be elected as the next
    /// leader.
    ReplicationQuorumSuperset = "ReplicationQuorumSuperset",
    /// A replica's high watermark must not be beyond the end of its log. A leader's high watermark must not
    /// decrease within a leader epoch.
    ValidHighWatermark = "ValidHighWatermark",
    /// A record that was read must stay at its offset.
    ConsistentRead = "ConsistentRead",
    /// A partition must have at most one leader in each leader epoch.
    SingleLeaderPerEpoch = "SingleLeaderPerEpoch",
    /// The epochs of a partition must not decrease.
    MonotonicEpoch = "MonotonicEpoch",
    /// In the log, the sequence numbers of an idempotent producer must continue from one batch to the next.
    ContiguousSequences = "ContiguousSequences",
    /// A producer must not write after a newer epoch has fenced it.
    NoZombieWrites = "NoZombieWrites",
    /// Records that were synced to the disk must survive a power loss.
    SyncedSurvivesPowerLoss = "SyncedSurvivesPowerLoss",
    /// Records that a broker has appended to its log must survive a crash of its process.
    RecoveryKeepsPromised = "RecoveryKeepsPromised",
    /// A broker must recover its logs when it starts, unless its last shutdown was clean.
    CleanMarkHoldsOnce = "CleanMarkHoldsOnce",
    /// A request must not succeed unless the ACLs allow it.
    AuthorizedAccess = "AuthorizedAccess",
    /// The quorum of controllers must have at most one leader in each epoch.
    ElectionSafety = "ElectionSafety",
    /// A controller must vote for at most one candidate in each epoch.
    OneVotePerEpoch = "OneVotePerEpoch",
    /// A new leader of the quorum must not commit older records until it commits a record of its own epoch.
    OwnEpochFirst = "OwnEpochFirst",
    /// A controller must not request votes until it has received a pre-vote, which is a trial vote that
    /// changes no epoch. This applies from Kafka 4.0 on.
    PreVoteBeforeVote = "PreVoteBeforeVote",
    /// Two batches of metadata records with the same offset and epoch must be identical.
    MetadataLogMatching = "MetadataLogMatching",
    /// Committed metadata must be synced to the disks of a majority of the voters.
    FlushedBeforeCounted = "FlushedBeforeCounted",
    /// Committed metadata must not be lost.
    CommittedMetadataNeverLost = "CommittedMetadataNeverLost",
    /// A broker that can reach the controllers must keep fetching the metadata.
    BrokerFollowsMetadata = "BrokerFollowsMetadata",
    /// After each start, a controller must register with the active controller.
    ControllerRegisters = "ControllerRegisters",
    /// Once all faults have ended, a broker must not keep repeating a request that the controller refuses.
    NoEndlessRetry = "NoEndlessRetry",
    /// A broker must delete the segments that are beyond `retention.ms` or `retention.bytes`.
    RetentionProceeds = "RetentionProceeds",
    /// A broker must not take a log directory offline, unless a fault of that broker explains it.
    LogDirStaysOnline = "LogDirStaysOnline",
    /// A node of Apache Kafka must not have an uncaught exception, unless a fault of that node explains it.
    NoUncaughtException = "NoUncaughtException",
    /// A node must not halt by itself, unless a fault that it has suffered explains that.
    NoUnexplainedHalt = "NoUnexplainedHalt",
    /// Between two rebalances of a group, a partition must be assigned to at most one member.
    SingleOwnerPerGeneration = "SingleOwnerPerGeneration",
    /// A group's committed offsets must not decrease.
    CommittedOffsetMonotonic = "CommittedOffsetMonotonic",
    /// A group must consume each record in at most one committed transaction.
    ExactlyOnce = "ExactlyOnce",
    /// A transaction is open in a partition, and no coordinator will end it.
    HangingTransaction = "HangingTransaction",
    /// A record of an aborted transaction was read.
    AbortedRead = "G1a",
    /// A `read_committed` consumer received a record whose transaction was not yet committed or aborted.
    ReadCommitted = "ReadCommitted",
    /// A client read a record of its own open transaction.
    PrecommittedRead = "precommitted-read",
    /// Only part of a transaction is visible.
    TornTransaction = "torn-transaction",
    /// Two different messages were seen at the same offset of a partition.
    InconsistentOffsets = "inconsistent-offsets",
    /// A message is in the log more than once.
    Duplicate = "duplicate",
    /// An acknowledged message is lost.
    LostWrite = "lost-write",
    /// An acknowledged message was not found, because its partition could not be read up to its offset at
    /// the end of the run.
    Unseen = "unseen",
    /// A group that had begun to read has moved past messages, or retention has removed them, and no member
    /// has processed them.
    Missed = "missed",
    /// A consumer skipped records between two polls.
    PollSkip = "poll-skip",
    /// A consumer's position went back between two polls.
    NonmonotonicPoll = "nonmonotonic-poll",
    /// A consumer skipped records within one poll.
    IntPollSkip = "int-poll-skip",
    /// Offsets went back within one poll.
    IntNonmonotonicPoll = "int-nonmonotonic-poll",
    /// A producer's messages are not in the order in which it sent them.
    NonmonotonicSend = "nonmonotonic-send",
    /// A mirror has skipped a record, and has copied later records of the same partition.
    MirrorSkip = "mirror-skip",
    /// A mirror's copies are not in the order of their source records.
    MirrorReorder = "mirror-reorder",
    /// A mirror has copied a record more than once.
    MirrorDuplicate = "mirror-duplicate",
    /// A mirror has translated a group's offset to an offset that is too high. After a failover, the group
    /// would skip records.
    MirrorOffsetTooHigh = "mirror-offset-too-high",
    /// A program has moved past an input, and a result for that input is missing.
    MissingResult = "missing-result",
    /// A program made a result from a record of an aborted transaction.
    AbortedInput = "aborted-input",
    /// An input has more than one result.
    DuplicateResult = "duplicate-result",
    /// The results for one key are not in the order of their inputs.
    ReorderedResult = "reordered-result",
    /// A program has not caught up with its inputs after all faults were healed.
    NoProgress = "no-progress",
    /// At the end of the run, a program's results differ from the `state` in its `delivery`.
    DifferentState = "different-state",
    /// A field of a program's result differs from the value that `fields` in its `delivery` gives.
    WrongResult = "wrong-result",
    /// Long after the last fault, a program still sends new inputs to dead letters, or elsewhere than its
    /// `routes` allow.
    WrongRoute = "wrong-route",
    /// A program with `"crashes": "fail"` has crashed.
    Crash = "program-crash",
    /// Two instances of a program with `"shared_ids": "fail"` have used the same `transactional.id` or
    /// `group.instance.id`.
    SharedId = "shared-id",
    /// One of the scenario's own `invariants` is broken.
    Invariant = "invariant",
}

/// What the violations of a checker are about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Concern {
    Partition,
    /// A partition that a mirror copies.
    Mirror,
    Group,
    /// A node, or the quorum.
    Nodes,
    Program,
    /// One of the scenario's own invariants.
    Invariant,
}

impl Checker {
    pub fn named(name: &str) -> Option<Checker> {
        Checker::ALL.iter().copied().find(|checker| checker.name() == name)
    }

    pub(crate) fn concern(self) -> Concern {
        use Checker::*;
        match self {
            MirrorSkip | MirrorReorder | MirrorDuplicate | MirrorOffsetTooHigh => Concern::Mirror,
            AuthorizedAccess
            | CleanMarkHoldsOnce
            | ElectionSafety
            | OneVotePerEpoch
            | OwnEpochFirst
            | PreVoteBeforeVote
            | MetadataLogMatching
            | FlushedBeforeCounted
            | BrokerFollowsMetadata
            | ControllerRegisters
            | LogDirStaysOnline
            | NoUncaughtException
            | NoUnexplainedHalt
            | NoEndlessRetry
            | CommittedMetadataNeverLost => Concern::Nodes,
            MissingResult | AbortedInput | DuplicateResult | ReorderedResult | NoProgress
            | DifferentState | WrongResult | WrongRoute | Crash | SharedId => Concern::Program,
            Missed => Concern::Group,
            Invariant => Concern::Invariant,
            _ => Concern::Partition,
        }
    }

    /// The checkers of harm to a message, each with the words by which a verdict names that harm. Their violations keep a
    /// run from passing even where Kafka allows them, unless the scenario declares them.
    pub const HARMS: [(Checker, &str); 12] = [
        (Checker::LostWrite, "the loss"),
        (Checker::Duplicate, "the duplicates"),
        (Checker::NonmonotonicSend, "the reordering"),
        (Checker::Missed, "the missed messages"),
        (Checker::AbortedRead, "the aborted reads"),
        (Checker::TornTransaction, "the torn transactions"),
        (Checker::MirrorSkip, "the missing copies"),
        (Checker::MirrorDuplicate, "the repeated copies"),
        (Checker::MirrorReorder, "the reordered copies"),
        (Checker::MissingResult, "the missing results"),
        (Checker::DuplicateResult, "the repeated results"),
        (Checker::Unseen, "the unchecked messages"),
    ];

    /// Returns the words for this checker's harm to a message, if it is in [`Checker::HARMS`].
    pub fn harm(self) -> Option<&'static str> {
        Checker::HARMS.iter().find(|(checker, _)| *checker == self).map(|(_, words)| *words)
    }

    /// The checkers of the nodes' health, which run after the last expectation.
    pub const OF_NODE_HEALTH: [Checker; 7] = [
        Checker::BrokerFollowsMetadata,
        Checker::ControllerRegisters,
        Checker::NoEndlessRetry,
        Checker::RetentionProceeds,
        Checker::LogDirStaysOnline,
        Checker::NoUncaughtException,
        Checker::NoUnexplainedHalt,
    ];

    /// The checkers that need more than a node's frames and files show, and so cannot judge Apache Kafka's nodes.
    pub const NEED_INNER_STATE: [Checker; 9] = [
        Checker::UncleanShutdownLeavesIsr,
        Checker::ReplicationQuorumSuperset,
        Checker::ValidHighWatermark,
        Checker::SyncedSurvivesPowerLoss,
        Checker::CleanMarkHoldsOnce,
        Checker::AuthorizedAccess,
        Checker::OwnEpochFirst,
        Checker::PreVoteBeforeVote,
        Checker::FlushedBeforeCounted,
    ];
}

impl std::fmt::Display for Checker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.name())
    }
}

/// The name and the description of each anomaly that `highwater check` finds in a history.
pub const HISTORY_ANOMALIES: &[(&str, &str)] = &[
    ("G0", "by their offsets, operations form a cycle: each wrote before the next"),
    ("G0-realtime", "the offsets of some sends contradict the order in which they were made"),
    ("G1a", "a value was polled, although its send had failed"),
    ("G1c", "operations wrote and read each other's values in a cycle"),
    ("G1c-realtime", "an operation polled a value that depends on a later operation"),
    ("duplicate", "a value is at several offsets"),
    ("empty-transaction-graph", "no operation depends on another, so nothing was checked"),
    ("inconsistent-offsets", "one offset held several values"),
    ("int-nonmonotonic-poll", "one operation polled a key's values in the wrong order"),
    ("int-nonmonotonic-send", "one operation's sends to a key are in the wrong order in the log"),
    ("int-poll-skip", "one operation polled a key and skipped values"),
    ("int-send-skip", "one operation's values of a key have other values between them in the log"),
    ("lost-write", "a value that was acknowledged is missing, although a later one was polled"),
    ("nonmonotonic-poll", "a poll of a process repeated a value, or went back to an earlier value"),
    ("nonmonotonic-send", "a process's sends to a key are in the wrong order in the log"),
    ("poll-skip", "between two polls of a key, a process skipped values"),
    ("precommitted-read", "an operation polled a value that it had sent itself"),
    ("unseen", "a value that was acknowledged was never polled"),
];

/// Returns the names that a scenario can use for a violation: those of all checkers, then the other anomalies.
pub(crate) fn violation_names() -> Vec<&'static str> {
    let mut names: Vec<&str> = Checker::ALL.iter().map(|checker| checker.name()).collect();
    for (anomaly, _) in HISTORY_ANOMALIES {
        if !names.contains(anomaly) {
            names.push(anomaly);
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checker_names_are_unique() {
        let mut names: Vec<&str> = Checker::ALL.iter().map(|checker| checker.name()).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), Checker::ALL.len());
        assert_eq!(Checker::Invariant.name(), account::INVARIANT);
    }
}
