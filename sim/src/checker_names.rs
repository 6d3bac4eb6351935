//! The checkers by name, in one place: what a run can find.
//!
//! A [`Checker`] is what code speaks of; its name is what scenarios, reports and JSON use, and does not change. Whoever
//! matches on it (what allows it, how it is explained) is asked by the compiler about a new one.

macro_rules! checkers {
    ($($(#[$doc:meta])* $checker:ident = $name:literal,)*) => {
        /// A checker: what it looks for stands in the file that has it.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Checker {
            $($(#[$doc])* $checker,)*
        }

        impl Checker {
            /// All of them, in the order in which they are told.
            pub const ALL: &[Checker] = &[$(Checker::$checker,)*];

            /// The name that scenarios and reports use.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Checker::$checker => $name,)*
                }
            }
        }
    };
}

checkers! {
    /// Two batches with one offset and leader epoch are the same.
    LogMatching = "LogMatching",
    /// A new leader has every committed record.
    LeaderCompleteness = "LeaderCompleteness",
    /// Every committed record lies in some log.
    NoCommittedRecordLost = "NoCommittedRecordLost",
    /// The ISR has everything below the high watermark.
    StrongIsr = "StrongIsr",
    /// A leader is in the ISR.
    LeaderInIsr = "LeaderInIsr",
    /// Nobody joins an ISR while it is fenced.
    EligibleIsr = "EligibleIsr",
    /// Who died without a goodbye comes back into no ISR.
    UncleanShutdownLeavesIsr = "UncleanShutdownLeavesIsr",
    /// Whoever may be elected has every committed record.
    LeaderCandidateCompleteness = "LeaderCandidateCompleteness",
    /// A leader commits nothing without those who may be elected.
    ReplicationQuorumSuperset = "ReplicationQuorumSuperset",
    /// A high watermark lies in its log, and a leader's does not go back.
    ValidHighWatermark = "ValidHighWatermark",
    /// What was read stays where it was read.
    ConsistentRead = "ConsistentRead",
    /// One leader in a leader epoch.
    SingleLeaderPerEpoch = "SingleLeaderPerEpoch",
    /// Epochs of a partition do not go back.
    MonotonicEpoch = "MonotonicEpoch",
    /// Each batch of a producer continues its last one.
    ContiguousSequences = "ContiguousSequences",
    /// Nobody writes with an epoch that was fenced.
    NoZombieWrites = "NoZombieWrites",
    /// What was synced outlives a power loss.
    SyncedSurvivesPowerLoss = "SyncedSurvivesPowerLoss",
    /// What was appended outlives the process.
    RecoveryKeepsPromised = "RecoveryKeepsPromised",
    /// The mark of a clean shutdown holds for one start.
    CleanMarkHoldsOnce = "CleanMarkHoldsOnce",
    /// One leader in an epoch of the quorum.
    ElectionSafety = "ElectionSafety",
    /// One vote for each voter in an epoch.
    OneVotePerEpoch = "OneVotePerEpoch",
    /// A leader of the quorum commits a record of its own epoch first.
    OwnEpochFirst = "OwnEpochFirst",
    /// Nobody asks for votes before it was told that it could win.
    PreVoteBeforeVote = "PreVoteBeforeVote",
    /// Two metadata batches with one offset and epoch are the same.
    MetadataLogMatching = "MetadataLogMatching",
    /// What the quorum commits is durable on enough voters.
    FlushedBeforeCounted = "FlushedBeforeCounted",
    /// Committed metadata stays.
    CommittedMetadataNeverLost = "CommittedMetadataNeverLost",
    /// One owner of a partition in a generation of a group.
    SingleOwnerPerGeneration = "SingleOwnerPerGeneration",
    /// A group's offsets do not go back.
    CommittedOffsetMonotonic = "CommittedOffsetMonotonic",
    /// What is consumed in a committed transaction is consumed in one only.
    ExactlyOnce = "ExactlyOnce",
    /// A transaction that no coordinator will end.
    HangingTransaction = "HangingTransaction",
    /// A record of an aborted transaction was read.
    AbortedRead = "G1a",
    /// Who reads committed transactions got a record before its transaction was decided.
    ReadCommitted = "ReadCommitted",
    /// A program read what its own open transaction had written.
    PrecommittedRead = "precommitted-read",
    /// A transaction is there in part.
    TornTransaction = "torn-transaction",
    /// One offset held two messages.
    InconsistentOffsets = "inconsistent-offsets",
    /// In the log more than once.
    Duplicate = "duplicate",
    /// Acknowledged, and gone.
    LostWrite = "lost-write",
    /// Acknowledged, and nobody could read that far.
    Unseen = "unseen",
    /// A consumer went on behind records that it had not got.
    PollSkip = "poll-skip",
    /// A consumer went back.
    NonmonotonicPoll = "nonmonotonic-poll",
    /// A gap within one poll.
    IntPollSkip = "int-poll-skip",
    /// A step back within one poll.
    IntNonmonotonicPoll = "int-nonmonotonic-poll",
    /// A producer's messages are not in the order in which it sent them.
    NonmonotonicSend = "nonmonotonic-send",
}

impl std::fmt::Display for Checker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.name())
    }
}

/// The name and the description of each anomaly that `highwater check` finds in a history.
pub const HISTORY_ANOMALIES: &[(&str, &str)] = &[
    ("G0", "writes of operations depend on each other in a cycle"),
    ("G0-realtime", "the offsets of writes contradict their order in time"),
    ("G1a", "a value was polled, although its send had failed"),
    ("G1c", "operations wrote and read each other's values in a cycle"),
    ("G1c-realtime", "operations wrote and read each other's values in a cycle that goes back in time"),
    ("duplicate", "a value is at several offsets"),
    ("empty-transaction-graph", "no operation depends on another, so nothing was judged"),
    ("inconsistent-offsets", "one offset held several values"),
    ("int-nonmonotonic-poll", "one operation polled a key's values in the wrong order"),
    ("int-nonmonotonic-send", "one operation's sends to a key are in the wrong order in the log"),
    ("int-poll-skip", "one operation polled a key and skipped values"),
    ("int-send-skip", "values of other operations are between one operation's sends to a key"),
    ("lost-write", "a value that was acknowledged is missing, although a later one was polled"),
    ("nonmonotonic-poll", "a process polled a value again, or an earlier one"),
    ("nonmonotonic-send", "a process's sends to a key are in the wrong order in the log"),
    ("poll-skip", "between two polls of a key, a process skipped values"),
    ("precommitted-read", "an operation polled a value that it had sent itself"),
    ("unseen", "a value that was acknowledged was never polled"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_have_one_name() {
        let mut names: Vec<&str> = Checker::ALL.iter().map(|checker| checker.name()).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), Checker::ALL.len());
    }
}
