//! Decides whether a broken guarantee only reports once more what `finally.violations` expects.
//!
//! One bug fires several checkers. A leader that commits too early breaks `StrongIsr`, its successor then breaks
//! `LeaderCompleteness`, and a client sees a `lost-write`. A scenario need name only one of them. But a scenario that
//! expects a `duplicate` must not pass with that loss.

use checkers::Checker::{self, *};
use checkers::suite::Finding;

/// The ways in which replicas come to lack committed records. One failure of a broker shows them on all its partitions,
/// whether or not a client loses anything there.
const REPLICAS_LACK_RECORDS: &[Checker] = &[
    LogMatching,
    LeaderCompleteness,
    NoCommittedRecordLost,
    StrongIsr,
    LeaderInIsr,
    MonotonicEpoch,
    EligibleIsr,
    UncleanShutdownLeavesIsr,
    LeaderCandidateCompleteness,
    ReplicationQuorumSuperset,
    ValidHighWatermark,
    SyncedSurvivesPowerLoss,
    RecoveryKeepsPromised,
    CleanMarkHoldsOnce,
];

/// What clients see when a log loses its end, and the offsets are used again.
const CLIENTS_SEE_LOSS: &[Checker] = &[LostWrite, Unseen, ConsistentRead, InconsistentOffsets];

/// These follow from such a loss, but have other causes too. So expecting one of them does not excuse a loss.
const OFFSETS_JUMP: &[Checker] =
    &[NonmonotonicSend, PollSkip, NonmonotonicPoll, CommittedOffsetMonotonic, ContiguousSequences];

const QUORUM_DIVERGES: &[Checker] = &[
    ElectionSafety,
    OneVotePerEpoch,
    OwnEpochFirst,
    MetadataLogMatching,
    FlushedBeforeCounted,
    CommittedMetadataNeverLost,
];

/// Returns true if `other` is a cause or an effect of the event that `expected` reports. Both are of one cluster.
pub(super) fn is_same_event(expected: &Finding, other: &Finding) -> bool {
    // The effects of an allowed event are allowed with it. So a broken guarantee beside it has another cause.
    expected.exemption_kind.is_none()
        && accompanies(
            expected.violation.checker,
            other.violation.checker,
            expected.violation.subject == other.violation.subject,
        )
}

/// Returns true if `harm`, which Kafka allows, is a cause or an effect of the event that `expected` reports.
pub(super) fn is_harm_of(expected: &Finding, harm: &Finding) -> bool {
    let (expected, harm) = (&expected.violation, &harm.violation);
    // These pairs have different subjects: a partition, a group or a program.
    let is_seen_elsewhere = matches!(
        (expected.checker, harm.checker),
        (PollSkip | IntPollSkip | MissingResult, Missed) | (MissingResult, LostWrite)
    );
    is_seen_elsewhere || accompanies(expected.checker, harm.checker, expected.subject == harm.subject)
}

fn accompanies(expected: Checker, other: Checker, has_same_subject: bool) -> bool {
    if REPLICAS_LACK_RECORDS.contains(&expected) || CLIENTS_SEE_LOSS.contains(&expected) {
        let is_effect = CLIENTS_SEE_LOSS.contains(&other) || OFFSETS_JUMP.contains(&other);
        return REPLICAS_LACK_RECORDS.contains(&other) && other != expected || is_effect && has_same_subject;
    }

    // A record that is consumed twice from one partition is written twice to another.
    if matches!((expected, other), (ExactlyOnce, Duplicate) | (Duplicate, ExactlyOnce)) {
        return true;
    }

    let companions: &[Checker] = match expected {
        _ if QUORUM_DIVERGES.contains(&expected) => QUORUM_DIVERGES,
        Duplicate => &[NonmonotonicSend, ContiguousSequences, NoZombieWrites],
        NoZombieWrites => &[Duplicate, TornTransaction, AbortedRead],
        TornTransaction => &[AbortedRead, HangingTransaction],
        LogDirStaysOnline | NoUnexplainedHalt => &[NoUncaughtException],
        SingleOwnerPerGeneration => &[CommittedOffsetMonotonic],
        NonmonotonicSend | ContiguousSequences => &[Duplicate, NonmonotonicSend, ContiguousSequences],
        AbortedRead | ReadCommitted | PrecommittedRead => &[AbortedRead, ReadCommitted, PrecommittedRead],
        PollSkip | IntPollSkip => &[PollSkip, IntPollSkip],
        NonmonotonicPoll | IntNonmonotonicPoll => &[NonmonotonicPoll, IntNonmonotonicPoll],
        SharedId => &[Crash, NoProgress],
        Crash | NoProgress => &[Crash, NoProgress, DifferentState],
        DuplicateResult => &[ReorderedResult, DifferentState],
        MissingResult | AbortedInput | ReorderedResult | WrongResult => &[DifferentState],
        _ => &[],
    };
    has_same_subject && companions.contains(&other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_causes_and_effects_accompany_a_violation() {
        for (expected, other, has_same_subject, is_excused) in [
            (LostWrite, InconsistentOffsets, true, true),
            (LostWrite, StrongIsr, false, true),
            (StrongIsr, LostWrite, true, true),
            (StrongIsr, LostWrite, false, false),
            (LostWrite, Duplicate, true, false),
            (Duplicate, LostWrite, true, false),
            (NonmonotonicSend, LostWrite, true, false),
            (DuplicateResult, MissingResult, true, false),
            (ExactlyOnce, Duplicate, false, true),
            (Crash, NoProgress, true, true),
            (Crash, NoProgress, false, false),
        ] {
            assert_eq!(accompanies(expected, other, has_same_subject), is_excused, "{expected}, {other}");
        }
    }
}
