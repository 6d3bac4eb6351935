//! The statements that a film makes about a run. `text.rs` has their wording.

use history::film::format::{Fault, Mistake};
use serde::Serialize;

use crate::curve::Count;
use crate::run::{Reason, Skipped, Status};
use crate::spans::Micros;

/// A statement about a subject at a time. Brokers of a partition are given by id, other processes by name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, strum::IntoStaticStr, strum::VariantNames)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Claim {
    // A partition.
    /// It has not been created, or has been deleted.
    Absent,
    InSync {
        isr: Vec<i32>,
    },
    DownInSync {
        brokers: Vec<i32>,
        status: Status,
    },
    Leaderless,
    Out {
        brokers: Vec<i32>,
    },
    /// These replicas run, and have never been in the ISR.
    CatchingUp {
        brokers: Vec<i32>,
    },
    /// The leader has this many offsets more than the slowest member of the ISR.
    Unreplicated {
        records: Count,
    },
    /// The leader has this many offsets more than the slowest replica.
    Behind {
        records: Count,
    },
    Watermark {
        offset: Count,
    },
    BelowMinIsr {
        in_sync: usize,
        min: usize,
    },
    /// A broker in the ISR does not run. `since` is left out in the first second.
    NotFenced {
        broker: String,
        status: Status,
        since: Option<Micros>,
    },
    /// A change by the controller. `leader` is set if it changed and still leads, and `expired` if a session had expired.
    Changed {
        at: Micros,
        reason: Reason,
        expired: bool,
        removed: Vec<String>,
        added: Vec<String>,
        leader: Option<String>,
        leaderless: bool,
        replicas: Vec<i32>,
    },
    StaleLeader {
        broker: String,
    },
    /// The log directory of a replica has failed.
    Offline {
        broker: String,
    },
    /// A follower has not appended anything since a fetch failed with this error.
    FetchFailed {
        broker: String,
        error: String,
    },
    /// The preferred replica is in sync, but leads no partition of the topic.
    LeadsNothing {
        broker: String,
        topic: String,
    },
    /// The preferred replica leads.
    LeadsAgain {
        broker: String,
    },
    /// A disk or a clock has a fault.
    Faulty {
        process: String,
        fault: Fault,
    },
    UnderReplicated {
        partitions: Count,
        of: Count,
    },
    Divergent {
        broker: String,
        records: Count,
    },
    /// A log lost its end: by a truncation, or else when it was opened.
    Shortened {
        broker: String,
        at: Micros,
        records: i64,
        truncated: bool,
        power_lost: bool,
    },
    Lost {
        messages: Count,
    },
    /// Most of the lost messages are lost because this broker lacked them when it was elected.
    ElectedWithout {
        at: Micros,
        broker: String,
        unclean: bool,
    },
    Compacted {
        records: Count,
    },
    LogStart {
        offset: Count,
    },
    ReadFromFollower {
        client: String,
        broker: String,
    },
    Cut {
        from: Vec<String>,
        to: Vec<String>,
        one_way: bool,
    },

    // The messages of a topic.
    Waiting {
        producers: Vec<String>,
        messages: Count,
    },
    Failed {
        producers: Vec<String>,
        messages: Count,
    },
    Indefinite {
        producers: Vec<String>,
        messages: Count,
    },
    LastError {
        client: String,
        error: String,
    },
    /// Nothing was acknowledged to the client since it failed to authenticate.
    LoginFailed {
        client: String,
    },
    /// An upper bound of the time from a send to its acknowledgement, in the whole run.
    LongestWait {
        producers: Vec<String>,
        longest: Micros,
    },
    /// The final read has found every acknowledged message.
    NoneLost {
        producers: Vec<String>,
        topic: String,
    },
    Resent {
        producers: Vec<String>,
        messages: Count,
    },
    /// The result of the final read.
    Duplicated {
        producers: Vec<String>,
        messages: i64,
    },
    /// The acknowledged messages of one partition, and of its topic.
    Share {
        partition: String,
        own: Count,
        all: Count,
    },
    Keyless,
    Keys {
        partition: String,
        keys: Vec<i64>,
    },
    /// No key has been in two partitions.
    KeysStay,
    KeysMoved {
        keys: Vec<i64>,
        from: String,
        to: String,
    },
    HotKey {
        key: i64,
        own: Count,
        all: Count,
    },

    // The transactional records of a partition.
    Undecided {
        records: Count,
    },
    Decided {
        committed: Count,
        aborted: Count,
    },
    /// The oldest open transaction begins at this offset.
    OpenSince {
        offset: Count,
    },
    NoneOpen,
    Down {
        process: String,
        status: Status,
        since: Option<Micros>,
    },

    // A group. Partitions are given by name.
    Reads {
        member: String,
        partitions: Vec<String>,
        everything: bool,
    },
    Readers {
        members: usize,
    },
    NoReader {
        any_more: bool,
    },
    Unread {
        partitions: Vec<String>,
    },
    /// Partitions are still assigned to a member whose process has ended or is paused.
    StillAssigned {
        member: String,
        status: Status,
        since: Option<Micros>,
        partitions: usize,
    },
    Removed {
        member: String,
        at: Micros,
        why: String,
    },
    GroupState {
        state: String,
    },
    Spare {
        members: Vec<String>,
    },
    CoordinatorDown {
        broker: String,
        status: Status,
    },
    CoordinatorMoved {
        from: String,
        to: String,
    },
    Lag {
        messages: Count,
    },
    LagIn {
        partition: String,
        messages: Count,
    },
    Repeated {
        messages: Count,
    },
    RepeatedAfter {
        members: Vec<String>,
    },
    Missed {
        messages: Count,
    },
    MissedBecause {
        reason: Skipped,
    },

    // A quorum.
    QuorumLeader {
        leader: Option<String>,
    },
    /// `are_voters` is false if the film only tells which controllers exist.
    Running {
        running: usize,
        of: usize,
        are_voters: bool,
    },
    VotersChanged {
        from: usize,
        to: usize,
    },
    Observers {
        controllers: Vec<String>,
    },

    // The handling of one message by a program.
    Untouched {
        program: String,
        message: Option<String>,
    },
    Step {
        at: Micros,
        who: String,
        predicate: String,
    },
    Mistake {
        mistake: Mistake,
        harm: String,
        cause: Option<String>,
    },
    Occurrences {
        count: i64,
    },
    Advice {
        advice: &'static str,
    },

    // The whole run.
    Copied {
        source: String,
        target: String,
        topic: String,
        copied: i64,
    },
    /// Two mirrors copy a partition to each other. Producers wrote `messages` to it, and it has `records`.
    Looped {
        messages: Count,
        records: i64,
    },
    CopyDiffers {
        duplicated: i64,
        aborted: i64,
        shifted: i64,
    },
    FailedOver {
        source: String,
        target: String,
        missing: i64,
    },
    /// The records of `source` that a group read on both clusters, and those that it read on neither.
    GroupMoved {
        group: String,
        source: String,
        target: String,
        reread: i64,
        skipped: i64,
    },
    Finding {
        name: String,
        subject: String,
    },
    /// The beginning of a checker's explanation.
    Explanation {
        name: String,
        quote: String,
    },
    Unmet {
        expected: String,
        found: String,
    },
    /// The acknowledged messages that a topic loses in the whole run.
    TopicLost {
        topic: String,
        messages: i64,
    },
    OnlyReplica {
        broker: String,
    },
    OnlyController,
    LostIn {
        partition: String,
        messages: i64,
    },
    /// A producer's outage. Its messages `fail`, or else they only wait.
    WritesDown {
        topic: String,
        lasted: Micros,
        fail: bool,
    },
    /// Words of the run's report.
    Quote {
        quote: String,
    },
    RunFailed {
        why: String,
    },
}
