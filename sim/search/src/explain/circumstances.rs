//! Explains findings that are not about a single record, in terms of leaders, partition owners, elections and
//! process exits.

use std::sync::Arc;

use checkers::{Checker, Subject};
use sim::observer::recording::{Fact, FactKind};

use super::explanation::{Context, ids, is_failure, predicate};

/// The kind of explanation that suits a checker's findings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExplanationKind {
    /// The history of the offending record, which replaces the checker's description if the producer is
    /// known.
    RecordOnly,
    /// The checker's description, followed by the history of the offending record.
    Record,
    /// The partition's leaders and ISRs.
    Leadership,
    /// The partition's owners and the group's committed offsets.
    Group,
    /// The elections of the quorum.
    Quorum,
    /// The exits of a broker's process.
    Process,
}

/// Returns the kind of explanation for a checker. The match is exhaustive, so a new checker must be added
/// here.
pub(crate) fn explanation_kind(checker: Checker) -> ExplanationKind {
    use Checker::*;
    match checker {
        LostWrite => ExplanationKind::RecordOnly,
        InconsistentOffsets
        | Duplicate
        | Unseen
        | PollSkip
        | NonmonotonicPoll
        | IntPollSkip
        | IntNonmonotonicPoll
        | NonmonotonicSend
        | AbortedRead
        | ReadCommitted
        | PrecommittedRead
        | TornTransaction
        | HangingTransaction
        | LogMatching
        | LeaderCompleteness
        | NoCommittedRecordLost
        | StrongIsr
        | LeaderCandidateCompleteness
        | ValidHighWatermark
        | ConsistentRead
        | MonotonicEpoch
        | ContiguousSequences
        | NoZombieWrites
        | SyncedSurvivesPowerLoss
        | RecoveryKeepsPromised => ExplanationKind::Record,
        LeaderInIsr
        | EligibleIsr
        | UncleanShutdownLeavesIsr
        | ReplicationQuorumSuperset
        | SingleLeaderPerEpoch => ExplanationKind::Leadership,
        SingleOwnerPerGeneration | CommittedOffsetMonotonic | ExactlyOnce => ExplanationKind::Group,
        ElectionSafety
        | OneVotePerEpoch
        | OwnEpochFirst
        | PreVoteBeforeVote
        | MetadataLogMatching
        | FlushedBeforeCounted
        | CommittedMetadataNeverLost => ExplanationKind::Quorum,
        AuthorizedAccess => ExplanationKind::Process,
        CleanMarkHoldsOnce | MirrorSkip | MirrorReorder | MirrorDuplicate | MirrorOffsetTooHigh
        | MissingResult | AbortedInput | DuplicateResult | ReorderedResult | NoProgress => {
            ExplanationKind::Process
        }
    }
}

/// Returns the sentences for a finding without a record, based on the facts up to its detection.
pub fn sentences(context: &Context<'_>, facts: &[&Fact]) -> Vec<String> {
    match explanation_kind(context.violation.checker) {
        ExplanationKind::RecordOnly | ExplanationKind::Record | ExplanationKind::Leadership => {
            failures(context, facts).into_iter().chain(leaders(context, facts)).collect()
        }
        ExplanationKind::Group => owners(context, facts).into_iter().chain(commits(context, facts)).collect(),
        ExplanationKind::Quorum => {
            failures(context, facts).into_iter().chain(elections(context, facts)).collect()
        }
        ExplanationKind::Process => failures(context, facts).into_iter().collect(),
    }
}

/// Describes the last `count` matching facts in chronological order, as `first, second, and third`.
fn describe_last<'a>(
    facts: &[&'a Fact],
    count: usize,
    mut describe: impl FnMut(&'a Fact) -> Option<String>,
) -> Option<String> {
    let mut parts: Vec<String> = facts.iter().rev().filter_map(|fact| describe(fact)).take(count).collect();
    parts.reverse();
    let end = parts.pop()?;
    Some(if parts.is_empty() { end } else { format!("{}, and {end}", parts.join(", ")) })
}

/// Describes the latest process failures.
fn failures(context: &Context<'_>, facts: &[&Fact]) -> Option<String> {
    let describe = |fact: &Fact| {
        let FactKind::Proc(event) = &fact.kind else { return None };
        let other = matches!(context.violation.subject, Subject::Node(id) if fact.node != Some(id));
        (is_failure(event) && !other).then(|| {
            format!("{} {} at {}", fact.process, predicate(event, false), context.format_time(fact.at))
        })
    };
    describe_last(facts, 2, describe).map(|text| text + ".")
}

/// Describes the partition's previous and current leader.
fn leaders(context: &Context<'_>, facts: &[&Fact]) -> Option<String> {
    let describe = |fact: &Fact| {
        let FactKind::State { after, .. } = &fact.kind else { return None };
        let leader = if after.leader < 0 {
            "no broker led it".to_owned()
        } else {
            format!("broker-{} led it in epoch {}", after.leader, after.leader_epoch)
        };
        let isr = if after.isr.is_empty() {
            "an empty ISR".to_owned()
        } else {
            format!("the ISR {}", ids(&after.isr))
        };
        Some(format!("{leader} with {isr} from {} on", context.format_time(fact.at)))
    };
    describe_last(facts, 2, describe).map(|text| text + ".")
}

/// Describes the latest ownership change of each of the partition's last owners.
fn owners(context: &Context<'_>, facts: &[&Fact]) -> Option<String> {
    let mut known: Vec<Arc<str>> = Vec::new();
    let describe = |fact: &Fact| {
        let FactKind::Owns(owns) = fact.kind else { return None };
        if known.contains(&fact.process) {
            return None;
        }
        known.push(fact.process.clone());
        let verb = if owns { "had owned it since" } else { "had given it up at" };
        Some(format!("{} {verb} {}", fact.process, context.format_time(fact.at)))
    };
    describe_last(facts, 2, describe).map(|text| text + ".")
}

/// Describes the group's latest commits.
fn commits(context: &Context<'_>, facts: &[&Fact]) -> Option<String> {
    let describe = |fact: &Fact| match &fact.kind {
        FactKind::Committed { group, offset } => {
            Some(format!("{group} committed {offset} at {}", context.format_time(fact.at)))
        }
        _ => None,
    };
    describe_last(facts, 3, describe).map(|text| format!("Group {text}."))
}

/// Describes the latest elections of the quorum.
fn elections(context: &Context<'_>, facts: &[&Fact]) -> Option<String> {
    let describe = |fact: &Fact| match fact.kind {
        FactKind::ElectionWon { epoch, start } => {
            let at = context.format_time(fact.at);
            Some(format!("{} won epoch {epoch} at {at} with a log that ended at {start}", fact.process))
        }
        _ => None,
    };
    describe_last(facts, 2, describe).map(|text| text + ".")
}
