//! Node mutants: historical Kafka bugs and plausible programming mistakes, each behind a switch at the point
//! in the code where it would occur.
//!
//! Mutants prove that the checkers fire: random exploration finds them, and `docs/reference/mutants.md` lists the
//! checker for each. The enabled set is in [`NodeConfig::mutants`](crate::config::NodeConfig::mutants) and is
//! copied into the settings of the components that need it. Builds without the `mutants` feature contain none
//! of this code.

wire::mutants! {
    /// A bug that can be switched on.
    pub enum Mutant;
    /// The bugs that are switched on in a node.
    pub struct Mutants;

    // --- replication

    /// A follower truncates to its own high watermark, which lags by one fetch, instead of to the point of divergence.
    /// Acknowledged records are lost when both replicas restart, and logs diverge.
    TruncateToHighWatermark = "truncate-to-high-watermark", "KIP-101, Kafka up to 0.10.2";
    /// The leader returns an epoch's end offset without the epoch. After two elections in quick succession, a follower
    /// keeps records from an epoch that the leader never had.
    EpochEndWithoutEpoch = "epoch-end-without-epoch", "KIP-279, Kafka 0.11 to 1.1";
    /// The leader epoch in requests is not validated, so a delayed fetch counts in a later epoch, in which
    /// the follower's log is different.
    StaleFetchAccepted = "stale-fetch-accepted", "KIP-320, Kafka up to 2.0";
    /// The leader reports a diverging epoch to a follower but still counts its fetch offset, so the high watermark
    /// advances past records that the follower lacks.
    DivergingFetchCounts = "diverging-fetch-counts", "KAFKA-13141, Kafka 2.7.0, 2.7.1 and 2.8.0";
    /// A follower joins the ISR on reaching the high watermark, which lags on a new leader, so it lacks records that were
    /// committed before.
    JoinsBelowEpochStart = "joins-below-epoch-start", "KAFKA-7128, Kafka up to 2.0.0";
    /// The leader advances the high watermark before the controller has committed an ISR shrink, so the
    /// removed replica can still be elected.
    ShrinkBeforeCommitted = "shrink-before-committed", "synthetic, against KIP-497 (the maximal ISR)";
    /// A broker joins the ISR although it is fenced, is shutting down, or has restarted since its fetch.
    StaleReplicaJoins = "stale-replica-joins", "KIP-841 and KIP-903, Kafka up to 3.4";
    /// The leader uses its log end offset as the high watermark, so consumers read unreplicated records.
    HighWatermarkIsLogEnd = "high-watermark-is-log-end", "synthetic";
    /// The high watermark follows a majority of the replicas, as in Raft. A replica outside of the ISR may count while
    /// one inside does not.
    HighWatermarkByMajority = "high-watermark-by-majority", "synthetic";
    /// A write with acks=all is acknowledged as soon as the leader has appended it.
    AckBeforeReplication = "ack-before-replication", "synthetic";
    /// Writes with acks=all succeed, and the high watermark advances, while the ISR is below `min.insync.replicas`.
    MinIsrIgnored = "min-isr-ignored", "KAFKA-15583, Kafka up to 3.6 (for the high watermark)";
    /// Consumers read up to the log end offset instead of the high watermark.
    FetchAboveHighWatermark = "fetch-above-high-watermark", "synthetic";

    /// A new leader reports the latest offset to consumers before its high watermark has reached the start of its epoch,
    /// so that offset moves backwards.
    EndOffsetBelowEpochStart = "end-offset-below-epoch-start", "KIP-207, Kafka up to 2.1";

    // --- leader elections

    /// Any live replica can be elected, even one outside of the ISR, and the election is reported as clean.
    LeaderNotFromIsr = "leader-not-from-isr", "synthetic";
    /// An unclean leader election happens although the topic disables it.
    UncleanAlthoughDisabled = "unclean-although-disabled", "KIP-106, the default up to Kafka 0.10.2";
    /// A broker stays in the ISR and ELR after an unclean shutdown, although it may have lost records.
    UncleanShutdownKeepsIsr = "unclean-shutdown-keeps-isr", "KIP-966, Kafka up to 3.9";

    // --- logs

    /// Log recovery drops the last batch of a segment.
    RecoveryDropsLastBatch = "recovery-drops-last-batch", "synthetic";
    /// The cleaner drops the last value of a key.
    CompactionDropsLastValue = "compaction-drops-last-value", "synthetic";
    /// Producer state is lost on restart, so a retried batch is appended twice.
    ProducerStateLost = "producer-state-lost", "KAFKA-5793 and KIP-360, in another form";
    /// Duplicates are detected only for the last batch of a producer.
    DuplicateWindowOfOne = "duplicate-window-of-one", "KAFKA-5494, before brokers retained five batches";
    /// A batch is appended regardless of its sequence number.
    SequenceNotChecked = "sequence-not-checked", "synthetic";

    /// The clean-shutdown marker is not removed at startup, so a later crash is mistaken for a clean shutdown and
    /// nothing is recovered.
    CleanMarkKept = "clean-mark-kept", "KAFKA-10471, Kafka up to 2.7, where it outlived the loading of logs";

    // --- transactions

    /// Neither the coordinator nor the log checks the producer epoch, so a fenced producer can keep writing.
    ZombieNotFenced = "zombie-not-fenced", "synthetic, against KIP-98";
    /// A transactional batch is appended to a partition that was not added to the transaction, so no marker follows.
    PartitionNotAdded = "partition-not-added", "KAFKA-14402 and KIP-890, Kafka up to 3.5, in another form";
    /// One of a transaction's partitions gets no marker.
    MarkerLeftOut = "marker-left-out", "synthetic";
    /// A marker with the epoch of the next transaction is accepted, so a late marker ends the wrong transaction.
    LateMarkerAccepted = "late-marker-accepted", "KAFKA-19367 and KIP-1228, Kafka 4.0 and 4.1";
    /// A late EndTxn request with the previous transaction's epoch ends the open transaction.
    LateEndAccepted = "late-end-accepted", "KIP-890, Kafka up to 3.9, where both had one epoch";
    /// The last stable offset is one past the first record of an open transaction.
    LastStableOffsetOffByOne = "last-stable-offset-off-by-one", "synthetic";
    /// Consumers with `read_committed` read up to the high watermark instead of the last stable offset.
    ReadCommittedToHighWatermark = "read-committed-to-high-watermark", "synthetic";
    /// Aborted transactions are not reported to consumers with `read_committed`.
    AbortedTransactionNotIndexed = "aborted-transaction-not-indexed", "synthetic";
    /// Offsets committed in a transaction are not applied when its marker arrives.
    TransactionOffsetsDropped = "transaction-offsets-dropped", "KAFKA-17507, Kafka up to 3.9.0";

    // --- groups

    /// An offset commit is acknowledged as soon as it is appended, before it is replicated.
    CommitAckedUnreplicated = "commit-acked-unreplicated", "synthetic";
    /// Offset commits are accepted from former members and from earlier generations.
    ZombieCommitAccepted = "zombie-commit-accepted", "synthetic";
    /// Committed offsets survive the deletion of a topic and apply to a new topic with the same name.
    OffsetsOutliveTopic = "offsets-outlive-topic", "synthetic; topic name reuse as in KAFKA-12257 and KIP-516";
    /// A partition is assigned before its previous owner has revoked it (consumer protocol).
    GivenBeforeRevoked = "given-before-revoked", "synthetic, against KIP-848";

    // --- authorization

    /// The fast path of Produce appends without asking the authorizer.
    ProduceFastPathUnchecked = "produce-fast-path-unchecked", "synthetic";
    /// A fetch session keeps its permission after the ACLs have changed.
    FetchSessionKeepsPermission = "fetch-session-keeps-permission", "synthetic";
    /// A forwarded request is checked with the principal of the broker instead of the client's.
    ForwardedAsBroker = "forwarded-as-broker", "synthetic, against KIP-590";

    // --- the quorum

    /// A voter persists its epoch but keeps its vote only in memory.
    VoteNotPersisted = "vote-not-persisted", "synthetic";
    /// A voter grants a second vote in the same epoch.
    TwoVotes = "two-votes", "synthetic";
    /// A candidate whose log is shorter than the voter's gets the vote.
    VoteForShorterLog = "vote-for-shorter-log", "synthetic";
    /// A voter that loses contact with the leader becomes a candidate immediately, without a pre-vote.
    PreVoteLeftOut = "pre-vote-left-out", "KIP-996, Kafka up to 3.9";
    /// Metadata is committed with one voter fewer than a majority.
    MetadataCommittedByMinority = "metadata-committed-by-minority", "synthetic";
    /// Metadata from an earlier epoch is committed by counting its replicas (Raft paper, figure 8).
    MetadataCommittedOfEarlierEpoch = "metadata-committed-of-earlier-epoch", "synthetic";
    /// A voter sends its next fetch before flushing, so the leader counts unflushed records as durable.
    VoterFetchesUnflushed = "voter-fetches-unflushed", "synthetic";
}

impl Mutants {
    /// Adds a mutant by its name. Returns `None` if this build has no such mutant.
    #[cfg(feature = "mutants")]
    pub fn with_named(self, name: &str) -> Option<Mutants> {
        Mutant::ALL.iter().find(|mutant| mutant.name() == name).map(|mutant| self.with(*mutant))
    }

    /// Returns `None`, since this build has no mutants.
    #[cfg(not(feature = "mutants"))]
    pub fn with_named(self, _name: &str) -> Option<Mutants> {
        None
    }
}
