//! What a violation of each checker means, in plain words.

use crate::checker_names::Checker;

impl Checker {
    /// Returns [`Checker::sentence`] as a clause. A name at its start keeps its case.
    pub fn claim(self, it: &str) -> String {
        let mut claim = self.sentence(it);
        assert_eq!(claim.pop(), Some('.'), "a sentence ends with a full stop");

        let begins_with_name = self.sentence("").starts_with(' ');
        if !begins_with_name {
            claim[..1].make_ascii_lowercase();
        }
        claim
    }

    /// Describes a violation. `it` is its partition, node, program or invariant.
    pub fn sentence(self, it: &str) -> String {
        use Checker::*;
        match self {
            LogMatching => format!("The replicas of {it} have different records at one offset."),
            LeaderCompleteness => format!("The new leader of {it} lacks committed records."),
            NoCommittedRecordLost => format!("Committed records of {it} are in no log any more."),
            StrongIsr => format!("An in-sync replica of {it} lacks committed records."),
            LeaderInIsr => format!("The leader of {it} is not in its ISR."),
            EligibleIsr => format!("A fenced broker leads {it}, or has joined its ISR."),
            UncleanShutdownLeavesIsr => "A broker has stayed in an ISR after an unclean shutdown.".to_owned(),
            LeaderCandidateCompleteness => format!("A replica that may lead {it} lacks committed records."),
            ReplicationQuorumSuperset => {
                format!("{it} has committed records without a replica that may lead.")
            }
            ValidHighWatermark => format!("The high watermark of {it} went back or beyond its log."),
            ConsistentRead => format!("A record that was read from {it} is no longer at its offset."),
            SingleLeaderPerEpoch => format!("{it} has two leaders in one epoch."),
            MonotonicEpoch => format!("An epoch of {it} went back."),
            ContiguousSequences => format!("{it} has accepted a producer's batch out of sequence."),
            NoZombieWrites => format!("A fenced producer has written to {it}."),
            SyncedSurvivesPowerLoss => format!("{it} has lost flushed records in a power failure."),
            RecoveryKeepsPromised => format!("{it} has lost records in a restart."),
            CleanMarkHoldsOnce => "A broker took a crash for a clean shutdown.".to_owned(),
            AuthorizedAccess => "A request has succeeded that no ACL allows.".to_owned(),
            ElectionSafety => "Two controllers lead in one epoch.".to_owned(),
            OneVotePerEpoch => "A controller has voted twice in one epoch.".to_owned(),
            OwnEpochFirst => "A controller has committed older metadata before any of its own.".to_owned(),
            PreVoteBeforeVote => "A controller has called an election without a pre-vote.".to_owned(),
            MetadataLogMatching => "The controllers have different metadata at one offset.".to_owned(),
            FlushedBeforeCounted => "Metadata was committed that no majority has on disk.".to_owned(),
            CommittedMetadataNeverLost => "The cluster has lost committed metadata.".to_owned(),
            BrokerFollowsMetadata => "A broker has stopped fetching the metadata.".to_owned(),
            ControllerRegisters => "A controller has not registered.".to_owned(),
            NoEndlessRetry => "A broker keeps repeating a refused request.".to_owned(),
            RetentionProceeds => format!("Retention has stopped in {it}."),
            LogDirStaysOnline => "A log directory went offline without a fault.".to_owned(),
            NoUncaughtException => "A node had an uncaught exception.".to_owned(),
            NoUnexplainedHalt => "A node has halted without a fault.".to_owned(),
            SingleOwnerPerGeneration => format!("Two members of a group own {it} at once."),
            CommittedOffsetMonotonic => format!("A group's committed offset of {it} went back."),
            ExactlyOnce => format!("A record of {it} was processed in two committed transactions."),
            HangingTransaction => format!("A transaction in {it} hangs: no coordinator will end it."),
            AbortedRead => format!("A consumer has read a record of {it} whose write was aborted."),
            ReadCommitted => format!("A read_committed consumer has read an undecided record of {it}."),
            PrecommittedRead => format!("A client has read from its own open transaction in {it}."),
            TornTransaction => format!("Only part of a transaction in {it} is visible."),
            InconsistentOffsets => format!("One offset of {it} has held two different messages."),
            Duplicate => format!("A message is in {it} twice."),
            LostWrite => format!("{it} has lost an acknowledged message."),
            Unseen => format!("An acknowledged message cannot be read from {it}."),
            Missed => format!("The {it} has missed messages."),
            PollSkip | IntPollSkip => format!("A consumer has skipped records of {it}."),
            NonmonotonicPoll | IntNonmonotonicPoll => format!("A consumer went back in {it}."),
            NonmonotonicSend => format!("{it} has messages in another order than they were sent."),
            MirrorSkip => format!("The mirror has skipped a record of {it}."),
            MirrorReorder => format!("The mirror has reordered records of {it}."),
            MirrorDuplicate => format!("The mirror has copied a record of {it} twice."),
            MirrorOffsetTooHigh => format!("A translated offset would skip records of {it}."),
            MissingResult => format!("{it} has left an input without a result."),
            AbortedInput => format!("{it} has processed an aborted record."),
            DuplicateResult => format!("{it} has processed an input twice."),
            ReorderedResult => format!("The results of {it} are out of order."),
            DifferentState => format!("The final state of {it} is not the expected one."),
            WrongResult => format!("{it} has made a result with a wrong value."),
            SharedId => format!("The instances of {it} share an id, and fence each other."),
            WrongRoute => format!("{it} has not returned to the usual route of its inputs."),
            Crash => format!("{it} has crashed."),
            Invariant => format!("The invariant \"{it}\" is broken."),
            NoProgress => format!("{it} has not caught up with its inputs."),
        }
    }
}
