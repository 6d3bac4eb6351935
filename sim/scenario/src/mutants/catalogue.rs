//! Lists the checkers that must catch each mutant, with a run in which they do, and the mutants that no
//! checker is required to catch.

use crate::checker_names::Checker;

/// The expected detection of one mutant.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    /// The mutant's name.
    pub mutant: &'static str,
    /// At least one of these checkers must catch the mutant.
    pub checkers: &'static [Checker],
    /// A scenario of `scenarios/explore` and a seed in which the mutant is caught.
    pub run: (&'static str, u64),
}

impl Entry {
    /// Returns true if `found` names one of the expected checkers.
    pub fn is_caught_by(&self, found: &str) -> bool {
        self.checkers.iter().any(|checker| checker.name() == found)
    }
}

/// The mutants that exploration catches, each with a run that catches it.
pub const CATALOGUE: &[Entry] = &[
    Entry {
        mutant: "truncate-to-high-watermark",
        checkers: &[Checker::LeaderCandidateCompleteness, Checker::LeaderCompleteness, Checker::LogMatching],
        run: ("replication", 1),
    },
    Entry {
        mutant: "epoch-end-without-epoch",
        checkers: &[Checker::LogMatching, Checker::MonotonicEpoch],
        run: ("unclean", 80),
    },
    Entry {
        mutant: "diverging-fetch-counts",
        checkers: &[Checker::LeaderCandidateCompleteness, Checker::StrongIsr, Checker::LeaderCompleteness],
        run: ("groups", 2),
    },
    Entry {
        mutant: "joins-below-epoch-start",
        checkers: &[Checker::LeaderCandidateCompleteness, Checker::LeaderCompleteness],
        run: ("replication", 36),
    },
    Entry {
        mutant: "shrink-before-committed",
        checkers: &[Checker::StrongIsr, Checker::LeaderCandidateCompleteness],
        run: ("replication", 12),
    },
    Entry {
        mutant: "stale-replica-joins",
        checkers: &[Checker::EligibleIsr, Checker::LeaderCandidateCompleteness],
        run: ("transactions", 2),
    },
    Entry { mutant: "high-watermark-is-log-end", checkers: &[Checker::StrongIsr], run: ("replication", 1) },
    Entry { mutant: "high-watermark-by-majority", checkers: &[Checker::StrongIsr], run: ("replication", 1) },
    Entry { mutant: "ack-before-replication", checkers: &[Checker::LostWrite], run: ("groups", 3) },
    Entry {
        mutant: "min-isr-ignored",
        checkers: &[Checker::LeaderCandidateCompleteness],
        run: ("replication", 1),
    },
    Entry {
        mutant: "fetch-above-high-watermark",
        checkers: &[Checker::ConsistentRead, Checker::NonmonotonicPoll, Checker::InconsistentOffsets],
        run: ("groups", 3),
    },
    Entry {
        mutant: "leader-not-from-isr",
        checkers: &[Checker::ReplicationQuorumSuperset, Checker::ConsistentRead, Checker::LeaderInIsr],
        run: ("replication", 1),
    },
    Entry {
        mutant: "unclean-although-disabled",
        checkers: &[
            Checker::ConsistentRead,
            Checker::LostWrite,
            Checker::InconsistentOffsets,
            Checker::LeaderCompleteness,
        ],
        run: ("replication", 1),
    },
    Entry {
        mutant: "unclean-shutdown-keeps-isr",
        checkers: &[Checker::UncleanShutdownLeavesIsr],
        run: ("replication", 1),
    },
    Entry { mutant: "clean-mark-kept", checkers: &[Checker::CleanMarkHoldsOnce], run: ("unclean", 7) },
    Entry {
        mutant: "recovery-drops-last-batch",
        checkers: &[Checker::RecoveryKeepsPromised],
        run: ("replication", 1),
    },
    Entry { mutant: "compaction-drops-last-value", checkers: &[Checker::LostWrite], run: ("chaos", 1) },
    Entry {
        mutant: "producer-state-lost",
        checkers: &[Checker::Duplicate, Checker::ContiguousSequences],
        run: ("replication", 2),
    },
    Entry {
        mutant: "duplicate-window-of-one",
        checkers: &[Checker::Duplicate, Checker::ContiguousSequences],
        run: ("replication", 1),
    },
    Entry {
        mutant: "sequence-not-checked",
        checkers: &[Checker::ContiguousSequences, Checker::Duplicate, Checker::NonmonotonicSend],
        run: ("replication", 9),
    },
    Entry { mutant: "zombie-not-fenced", checkers: &[Checker::NoZombieWrites], run: ("late", 2) },
    Entry {
        mutant: "partition-not-added",
        checkers: &[Checker::HangingTransaction],
        run: ("transactions", 1),
    },
    Entry { mutant: "marker-left-out", checkers: &[Checker::HangingTransaction], run: ("transactions", 1) },
    Entry {
        mutant: "late-marker-accepted",
        checkers: &[Checker::AbortedRead, Checker::LostWrite],
        run: ("late", 14),
    },
    Entry { mutant: "late-end-accepted", checkers: &[Checker::AbortedRead], run: ("late", 12) },
    Entry {
        mutant: "last-stable-offset-off-by-one",
        checkers: &[Checker::ReadCommitted],
        run: ("transactions", 1),
    },
    Entry {
        mutant: "read-committed-to-high-watermark",
        checkers: &[Checker::ReadCommitted],
        run: ("transactions", 1),
    },
    Entry {
        mutant: "aborted-transaction-not-indexed",
        checkers: &[Checker::AbortedRead],
        run: ("transactions", 1),
    },
    Entry { mutant: "transaction-offsets-dropped", checkers: &[Checker::ExactlyOnce], run: ("chaos", 2) },
    Entry {
        mutant: "commit-acked-unreplicated",
        checkers: &[Checker::CommittedOffsetMonotonic],
        run: ("groups", 26),
    },
    Entry {
        mutant: "zombie-commit-accepted",
        checkers: &[Checker::CommittedOffsetMonotonic],
        run: ("chaos", 8),
    },
    Entry {
        mutant: "given-before-revoked",
        checkers: &[Checker::SingleOwnerPerGeneration],
        run: ("replication", 1),
    },
    Entry { mutant: "produce-fast-path-unchecked", checkers: &[Checker::AuthorizedAccess], run: ("acls", 1) },
    Entry {
        mutant: "fetch-session-keeps-permission",
        checkers: &[Checker::AuthorizedAccess],
        run: ("acls", 1),
    },
    Entry { mutant: "forwarded-as-broker", checkers: &[Checker::AuthorizedAccess], run: ("acls", 1) },
    Entry { mutant: "vote-not-persisted", checkers: &[Checker::OneVotePerEpoch], run: ("elections", 10) },
    Entry { mutant: "two-votes", checkers: &[Checker::OneVotePerEpoch], run: ("elections", 2) },
    Entry {
        mutant: "vote-for-shorter-log",
        checkers: &[Checker::CommittedMetadataNeverLost],
        run: ("elections", 1),
    },
    Entry { mutant: "pre-vote-left-out", checkers: &[Checker::PreVoteBeforeVote], run: ("chaos", 1) },
    Entry {
        mutant: "metadata-committed-by-minority",
        checkers: &[Checker::CommittedMetadataNeverLost],
        run: ("elections", 1),
    },
    Entry {
        mutant: "metadata-committed-of-earlier-epoch",
        checkers: &[Checker::OwnEpochFirst],
        run: ("chaos", 1),
    },
    Entry {
        mutant: "voter-fetches-unflushed",
        checkers: &[Checker::FlushedBeforeCounted],
        run: ("chaos", 1),
    },
    Entry { mutant: "new-sequence-on-retry", checkers: &[Checker::Duplicate], run: ("replication", 3) },
    Entry { mutant: "aborted-not-filtered", checkers: &[Checker::AbortedRead], run: ("transactions", 1) },
    Entry {
        mutant: "partition-given-twice",
        checkers: &[Checker::SingleOwnerPerGeneration],
        run: ("replication", 1),
    },
    Entry {
        mutant: "translation-by-arithmetic",
        checkers: &[Checker::MirrorOffsetTooHigh],
        run: ("mirror", 1),
    },
    Entry { mutant: "position-before-ack", checkers: &[Checker::MirrorSkip], run: ("mirror", 1) },
    Entry { mutant: "resume-skips-record", checkers: &[Checker::MirrorSkip], run: ("mirror", 1) },
    Entry { mutant: "mirror-reorders", checkers: &[Checker::MirrorReorder], run: ("mirror", 1) },
    Entry {
        mutant: "position-outside-transaction",
        checkers: &[Checker::MirrorDuplicate],
        run: ("mirror", 1),
    },
];

/// The mutants that no checker is required to catch, with the reason.
pub const UNPROVEN: &[(&str, &str)] = &[
    (
        "end-offset-below-epoch-start",
        "Only a client that compares the end offsets of two leaders would notice, and no scenario client does. `scenarios/anomalies` covers it (A32).",
    ),
    (
        "offsets-outlive-topic",
        "Kafka gives no guarantee: brokers delete the offsets of a deleted topic on a best-effort basis. `scenarios/anomalies` covers it (A40).",
    ),
    (
        "position-not-validated",
        "No guarantee covers the records that a consumer misses after an unclean election. `scenarios/anomalies` covers it (A04).",
    ),
    (
        "stale-fetch-accepted",
        "A fetch also names the epoch of its last record (KIP-595), which the leader compares with its log: that alone keeps replicas consistent, and no guarantee covers the records that a consumer misses after an unclean election. `scenarios/anomalies` covers it (A04).",
    ),
];
