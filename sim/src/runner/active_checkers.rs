//! Finds the built-in invariants that a verdict may count. A checker of mirrors has not held in a run without a mirror.

use account::{ClientReport, RunReport};
use scenario::program::Guarantee;
use scenario::{Checker, ClientKind};

use super::ScenarioRunner;

impl ScenarioRunner {
    /// Returns the names of the checkers that ran, and had something to check. `sees_nodes` is false for real nodes.
    pub(super) fn active_checkers(&self, report: &RunReport, sees_nodes: bool) -> Vec<&'static str> {
        use Checker::*;

        let scenario = &self.scenario;
        // The polls of a program are not checked, because libraries fetch ahead.
        let simulated = || report.clients.iter().filter(|(name, _)| !report.programs.contains_key(*name));
        let any_client = |count: fn(&ClientReport) -> u64| simulated().any(|(_, client)| count(client) > 0);
        let programs = || scenario.programs().map(|(_, program)| program);
        let deliveries = || programs().filter_map(|program| program.delivery.as_ref());

        let has_partitions = !report.partitions.is_empty();
        let has_writes = report.ledger.accounts.iter().any(|account| account.balance.acknowledged > 0);
        let has_reads = any_client(|client| client.received);
        let has_transactions = any_client(|client| client.committed + client.aborted);
        let has_copier =
            scenario.clients.iter().any(|it| matches!(it.kind, ClientKind::Transactional { .. }));

        let is_active = |checker: &&Checker| match checker {
            LogMatching
            | LeaderCompleteness
            | NoCommittedRecordLost
            | StrongIsr
            | LeaderInIsr
            | EligibleIsr
            | UncleanShutdownLeavesIsr
            | LeaderCandidateCompleteness
            | ReplicationQuorumSuperset
            | ValidHighWatermark
            | SingleLeaderPerEpoch
            | MonotonicEpoch
            | SyncedSurvivesPowerLoss
            | RecoveryKeepsPromised
            | CleanMarkHoldsOnce => has_partitions,
            ElectionSafety
            | OneVotePerEpoch
            | OwnEpochFirst
            | MetadataLogMatching
            | FlushedBeforeCounted
            | CommittedMetadataNeverLost
            | NoUnexplainedHalt => true,
            BrokerFollowsMetadata | ControllerRegisters | NoEndlessRetry | RetentionProceeds => {
                self.background_checkers.contains(checker)
            }
            LogDirStaysOnline => has_partitions,
            NoUncaughtException => self.addons.distribution().is_some(),
            PreVoteBeforeVote => scenario.clusters().any(|it| it.release.has_pre_vote),
            AuthorizedAccess => scenario.clusters().any(|it| it.security.is_some()),
            ContiguousSequences | NoZombieWrites => has_writes,
            ConsistentRead => has_reads,
            InconsistentOffsets | Duplicate | LostWrite | Unseen | NonmonotonicSend => has_writes,
            PollSkip | NonmonotonicPoll | IntPollSkip | IntNonmonotonicPoll => has_reads,
            SingleOwnerPerGeneration | Missed => !report.groups.is_empty(),
            CommittedOffsetMonotonic => !report.groups.is_empty(),
            AbortedRead | ReadCommitted | TornTransaction => has_transactions,
            ExactlyOnce | PrecommittedRead => has_transactions && has_copier,
            HangingTransaction => has_transactions,
            MirrorSkip | MirrorReorder | MirrorDuplicate | MirrorOffsetTooHigh => !report.mirrors.is_empty(),
            AbortedInput | NoProgress => deliveries().next().is_some(),
            MissingResult => deliveries().any(|it| it.guarantee != Guarantee::AtMostOnce),
            DuplicateResult => deliveries().any(|it| it.guarantee != Guarantee::AtLeastOnce),
            ReorderedResult => deliveries().any(|it| it.ordered),
            DifferentState => deliveries().any(|it| it.state.values().any(Option::is_some)),
            WrongResult => deliveries().any(|it| !it.fields.is_empty()),
            WrongRoute => deliveries().any(|it| !it.routes.is_empty()),
            SharedId => programs().any(|it| it.fails_on_shared_id),
            Crash => programs().any(|it| it.fails_on_crash),
            Invariant => false,
        };
        let has_fired =
            |checker: &Checker| report.violations.iter().any(|found| found.name == checker.name());

        let built_in = Checker::ALL
            .iter()
            .filter(|it| **it != Invariant && !self.addons.skipped_checkers().contains(it));
        built_in
            .filter(|it| is_active(it) && (sees_nodes || !needs_nodes(**it)) || has_fired(it))
            .map(|checker| checker.name())
            .collect()
    }
}

/// Returns true if a checker looks into the nodes, which real nodes do not allow. The others judge what clients see.
pub(super) fn needs_nodes(checker: Checker) -> bool {
    use Checker::*;
    Checker::NEED_INNER_STATE.contains(&checker)
        || Checker::OF_NODE_HEALTH.contains(&checker)
        || matches!(
            checker,
            LogMatching
                | LeaderCompleteness
                | NoCommittedRecordLost
                | StrongIsr
                | LeaderInIsr
                | EligibleIsr
                | LeaderCandidateCompleteness
                | SingleLeaderPerEpoch
                | MonotonicEpoch
                | RecoveryKeepsPromised
                | ElectionSafety
                | OneVotePerEpoch
                | MetadataLogMatching
                | CommittedMetadataNeverLost
                | ContiguousSequences
                | NoZombieWrites
                | ConsistentRead
                | CommittedOffsetMonotonic
                | HangingTransaction
        )
}
