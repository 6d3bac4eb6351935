//! The kinds of statements. A [`Change`] has the label `change.KIND` in the page, and a [`WaitReason`] has `why.KIND`.

use serde::Serialize;

/// One sentence about one or several things: "D and E are lost."
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Statement<T> {
    #[serde(flatten)]
    pub what: T,
    pub names: Vec<String>,
}

/// Joins what is said about several names into one statement, at the place of the first.
pub(super) fn merged<T: PartialEq>(single: impl IntoIterator<Item = (T, String)>) -> Vec<Statement<T>> {
    let mut statements: Vec<Statement<T>> = Vec::new();
    for (what, name) in single {
        match statements.iter_mut().find(|statement| statement.what == what) {
            Some(statement) if statement.names.contains(&name) => {}
            Some(statement) => statement.names.push(name),
            None => statements.push(Statement { what, names: vec![name] }),
        }
    }
    statements
}

/// What has happened, with the most important kind first. `times` counts how often the same thing has happened.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, strum::VariantNames)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Change {
    // The names are those of messages. With a `total` since the start of the run, they are those of producers.
    Lost,
    LostTotal { total: usize },
    Duplicate,
    ReadAgain { consumer: String },
    Failed { producer: String },
    FailedTotal { total: usize },

    // The names are those of partitions. A broker that `Led` was elected, and no longer leads.
    NoLeader,
    Leader { broker: String },
    Led { broker: String, times: usize },

    // The names are those of messages.
    Truncated { broker: String },

    // The names are those of controllers.
    NoController,
    Controller,
    WasController { times: usize },

    // The names are those of brokers. Without `partitions`, the change concerns all partitions of the broker.
    WasOutOfIsr { partitions: Vec<String>, times: usize },
    WasInIsr { partitions: Vec<String>, times: usize },
    LeftIsr,
    JoinedIsr,
    LeftIsrOf { partitions: Vec<String> },
    JoinedIsrOf { partitions: Vec<String> },

    // The names are those of messages or producers. With acks=0, no broker confirms a message.
    Acknowledged,
    AcknowledgedTotal { total: usize },
    Unconfirmed { producer: String },

    // The names are those of consumers, and then those of groups.
    Assigned { partitions: Vec<String> },
    LeftGroup { group: String },
    Rebalance,
    Coordinator { broker: String },

    // The names are those of processes.
    Dead,
    Stopped,
    Paused,
    Fenced,
    Running,
    SteppedDown,

    // The names are those of messages. Without `brokers`, all replicas have them on disk.
    NotOnDisk { broker: String },
    Gone { broker: String },
    Read { consumer: String },
    OnDisk,
    OnDiskAt { brokers: Vec<String> },
    Stored { broker: String },
    KnownCommitted { brokers: Vec<String> },

    // The names are those of groups.
    Committed,
}

/// How much room a change deserves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Rank {
    /// A loss. It must be shown.
    Loss,
    /// An election, or a change of an ISR. It must be shown.
    Essential,
    /// It is more important than that something waits.
    Major,
    Minor,
}

impl Change {
    pub(super) fn rank(&self) -> Rank {
        use Change::*;
        match self {
            Lost | LostTotal { .. } => Rank::Loss,
            NoLeader | Leader { .. } | Led { .. } | NoController | Controller | WasController { .. } => {
                Rank::Essential
            }
            WasOutOfIsr { .. } | WasInIsr { .. } | LeftIsr | JoinedIsr => Rank::Essential,
            LeftIsrOf { .. } | JoinedIsrOf { .. } => Rank::Essential,
            other if *other < Fenced => Rank::Major,
            _ => Rank::Minor,
        }
    }
}

/// Why something waits. `seconds` is the time that a timer has left.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, strum::VariantNames)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum WaitReason {
    // The names are those of the messages, producers, partitions or consumers that wait.
    Summary,
    AllPartitions,
    Unknown,
    LeaderSession { process: String, seconds: i64 },
    NewLeader { process: String },
    LeaderNotReplaced { process: String },
    NoLeader { nodes: Vec<String> },
    AnyLeader,
    NoCompleteReplica,
    OnlyReplica { nodes: Vec<String> },
    StaleMetadata { process: String },
    BelowMinIsr { has: usize, needs: usize },
    WatermarkBelowMinIsr { has: usize, needs: usize },
    FollowerTimer { process: String, seconds: i64 },
    Follower { process: String },
    SlowLink,
    IsrChange { process: String },
    ResponseTimer { seconds: i64 },
    Response,
    NoConnection,
    NoBroker,
    StaleClient { process: String },
    NoProducerId { process: String },
    Retry,
    Intercepted,
    NoCoordinator,
    MemberTimer { process: String, seconds: i64 },
    Member { process: String },
    Rebalance,
    Processing,
    OpenTransaction,
    Process { process: String },

    // The fault behind a wait. The names are those of the processes that have it.
    RootNoQuorum { has: usize, needs: usize },
    RootNoController,
    RootElection,
    RootStaleLeader { process: String },
    RootStaleBroker,
    RootOldSession,
    RootHalfOpen,
    RootCut { nodes: Vec<String> },
    RootHeld,
    RootSlow,
    RootStarting,
    RootPaused,
    RootDown,

    // The names are those of the processes whose time runs out.
    TimerBrokerSession { seconds: i64 },
    TimerReplicaLag { seconds: i64 },
    TimerGroupSession { seconds: i64 },
}

#[cfg(test)]
mod tests {
    use serde_json::Value;
    use strum::VariantNames;

    use super::*;

    #[test]
    fn the_page_has_a_label_for_each_kind() {
        let labels: Value = serde_json::from_str(include_str!("../../../../page/src/labels.json")).unwrap();
        let changes = Change::VARIANTS.iter().map(|kind| format!("change.{kind}"));
        let reasons = WaitReason::VARIANTS.iter().map(|kind| format!("why.{kind}"));

        let missing = Vec::from_iter(changes.chain(reasons).filter(|key| !labels[key].is_string()));
        assert_eq!(missing, [""; 0]);
    }
}
