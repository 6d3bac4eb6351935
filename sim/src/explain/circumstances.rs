//! Explains findings that are not about a single record, in terms of leaders, partition owners, elections and
//! process exits.

use std::sync::Arc;

use super::story::{Scene, ids, is_downfall, said};
use crate::checkers::{Checker, Subject};
use crate::runner::observer::recording::{Fact, Told};

/// The kind of explanation that suits a checker's findings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Angle {
    /// The history of the offending record, which replaces the checker's description if the producer is
    /// known.
    Fate,
    /// The checker's description, followed by the history of the offending record.
    Record,
    /// The partition's leaders and ISRs.
    Reign,
    /// The partition's owners and the group's committed offsets.
    Group,
    /// The elections of the quorum.
    Quorum,
    /// The exits of a broker's process.
    Process,
}

/// Returns the kind of explanation for a checker. The match is exhaustive, so a new checker must be added
/// here.
pub fn angle(checker: Checker) -> Angle {
    use Checker::*;
    match checker {
        LostWrite => Angle::Fate,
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
        | RecoveryKeepsPromised => Angle::Record,
        LeaderInIsr
        | EligibleIsr
        | UncleanShutdownLeavesIsr
        | ReplicationQuorumSuperset
        | SingleLeaderPerEpoch => Angle::Reign,
        SingleOwnerPerGeneration | CommittedOffsetMonotonic | ExactlyOnce => Angle::Group,
        ElectionSafety
        | OneVotePerEpoch
        | OwnEpochFirst
        | PreVoteBeforeVote
        | MetadataLogMatching
        | FlushedBeforeCounted
        | CommittedMetadataNeverLost => Angle::Quorum,
        CleanMarkHoldsOnce => Angle::Process,
    }
}

/// Returns the sentences for a finding without a record, based on the facts up to its detection.
pub fn sentences(scene: &Scene<'_>, facts: &[&Fact]) -> Vec<String> {
    match angle(scene.breach.checker) {
        Angle::Fate | Angle::Record | Angle::Reign => {
            fallen(scene, facts).into_iter().chain(reigns(scene, facts)).collect()
        }
        Angle::Group => owners(scene, facts).into_iter().chain(commits(scene, facts)).collect(),
        Angle::Quorum => fallen(scene, facts).into_iter().chain(elections(scene, facts)).collect(),
        Angle::Process => fallen(scene, facts).into_iter().collect(),
    }
}

/// Describes the last `count` matching facts in chronological order, as `first, second, and third`.
fn last<'a>(
    facts: &[&'a Fact],
    count: usize,
    mut say: impl FnMut(&'a Fact) -> Option<String>,
) -> Option<String> {
    let mut said: Vec<String> = facts.iter().rev().filter_map(|fact| say(fact)).take(count).collect();
    said.reverse();
    let end = said.pop()?;
    Some(if said.is_empty() { end } else { format!("{}, and {end}", said.join(", ")) })
}

/// Describes the latest process failures.
fn fallen(scene: &Scene<'_>, facts: &[&Fact]) -> Option<String> {
    let say = |fact: &Fact| {
        let Told::Proc(event) = &fact.what else { return None };
        let other = matches!(scene.breach.subject, Subject::Node(id) if fact.node != Some(id));
        (is_downfall(event) && !other)
            .then(|| format!("{} {} at {}", fact.who, said(event, false), scene.clock(fact.at)))
    };
    last(facts, 2, say).map(|text| text + ".")
}

/// Describes the partition's previous and current leader.
fn reigns(scene: &Scene<'_>, facts: &[&Fact]) -> Option<String> {
    let say = |fact: &Fact| {
        let Told::State { after, .. } = &fact.what else { return None };
        let who = if after.leader < 0 {
            "nobody led it".to_owned()
        } else {
            format!("broker-{} led it in epoch {}", after.leader, after.leader_epoch)
        };
        let isr = if after.isr.is_empty() {
            "an empty ISR".to_owned()
        } else {
            format!("the ISR {}", ids(&after.isr))
        };
        Some(format!("{who} with {isr} from {} on", scene.clock(fact.at)))
    };
    last(facts, 2, say).map(|text| capital(&text) + ".")
}

/// Describes the latest ownership change of each of the partition's last owners.
fn owners(scene: &Scene<'_>, facts: &[&Fact]) -> Option<String> {
    let mut known: Vec<Arc<str>> = Vec::new();
    let say = |fact: &Fact| {
        let Told::Owns(owns) = fact.what else { return None };
        if known.contains(&fact.who) {
            return None;
        }
        known.push(fact.who.clone());
        let what = if owns { "had owned it since" } else { "had given it up at" };
        Some(format!("{} {what} {}", fact.who, scene.clock(fact.at)))
    };
    last(facts, 2, say).map(|text| text + ".")
}

/// Describes the group's latest commits.
fn commits(scene: &Scene<'_>, facts: &[&Fact]) -> Option<String> {
    let say = |fact: &Fact| match &fact.what {
        Told::Committed { group, offset } => {
            Some(format!("{group} committed {offset} at {}", scene.clock(fact.at)))
        }
        _ => None,
    };
    last(facts, 3, say).map(|text| format!("Group {text}."))
}

/// Describes the latest elections of the quorum.
fn elections(scene: &Scene<'_>, facts: &[&Fact]) -> Option<String> {
    let say = |fact: &Fact| match fact.what {
        Told::Won { epoch, start } => {
            let at = scene.clock(fact.at);
            Some(format!("{} won epoch {epoch} at {at} with a log that ended at {start}", fact.who))
        }
        _ => None,
    };
    last(facts, 2, say).map(|text| text + ".")
}

fn capital(text: &str) -> String {
    text.strip_prefix("nobody").map_or_else(|| text.to_owned(), |rest| format!("Nobody{rest}"))
}
