//! The faults of a test as data: the [`table`] of targets and outcomes, its names, and the episodes that combine faults.

pub mod episode;
pub mod errors;
pub mod fault;
pub mod outcome;
pub mod point;
pub mod table;
pub mod target;

use strum::{EnumMessage, VariantArray};

/// The longest time without input in [`ServiceFaultKind::IdleInput`].
pub const MAX_IDLE_SECONDS: u32 = 20;

/// A name that selects rows of the table.
///
/// The first seeds take the named kinds in this order, so those that find the most bugs come first.
/// The search aims the others, from [`ServiceFaultKind::KillAtWrite`] on, at the points of the program.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    strum::EnumString,
    strum::IntoStaticStr,
    EnumMessage,
    VariantArray,
)]
#[strum(serialize_all = "kebab-case")]
pub enum ServiceFaultKind {
    /// A dependency is killed, and stays down for 6 s
    DependencyKill,
    /// The program is killed after its database has applied a commit
    KillAfterDbCommit,
    /// A dependency is silent, and then the program is killed
    KillInDbOutage,
    /// The database applies a commit, and its response is lost
    LostDbAck,
    /// Writes fail, and then the program is killed
    KillInOutage,
    /// The program is killed right after it has answered an HTTP request
    KillAfterResponse,
    /// Calls get 429 or a 5xx status, or lose their connection; a kill may follow
    StubError,
    /// Calls are answered late or never; a kill may follow
    SlowStub,
    /// A stub handles a call, and its response is lost
    LostStubResponse,
    /// One write fails with an error that is not retriable
    RejectedWrite,
    /// The program is killed after the broker has applied a commit
    KillAfterCommit,
    /// The program is killed, and its commit is lost
    KillBeforeCommit,
    /// The program is killed, and its commit to the database is lost
    KillBeforeDbCommit,
    /// The database is killed just after or before a commit
    DbKillInCommit,
    /// The program gets SIGTERM while writes fail
    StopInOutage,
    /// A leader takes writes that its followers do not get, and is killed
    LeaderLoss,
    /// The broker applies a write, and its response is lost
    LostAck,
    /// Writes are slow, and one fails while later ones are in flight
    SlowRetry,
    /// The group rebalances; with several instances, one joins late
    Rebalance,
    /// A commit fails, or its response is lost
    FailedCommit,
    /// The program gets SIGTERM, after 10 s SIGKILL, and is started again
    Restart,
    /// The program is paused for 50 s, longer than its session
    Pause,
    /// The program is killed before its first commit
    KillAtStart,
    /// The input is written in transactions, of which some abort
    AbortedInput,
    /// 600 inputs arrive at once; for a program that batches its writes, also while those fail
    Backlog,
    /// The program reaches no broker for 35 s
    Disconnect,
    /// The program cannot reach a dependency for 35 s
    DependencyDisconnect,
    /// A dependency is paused for 35 s
    DependencyPause,
    /// A broker is killed
    BrokerKill,
    /// All brokers are restarted, one after the other
    RollingRestart,
    /// The leader of a partition is restarted
    LeaderChange,
    /// A broker's name does not resolve for 7 s
    UnknownHost,
    /// No input arrives for up to 20 s, and then all of it
    IdleInput,
    /// A commit reaches the database 2 s late, after later ones
    LateDbCommit,
    /// A topic, dependency or stub fails until the program gives up, for up to 6 minutes
    LongOutage,
    /// A write to PostgreSQL meets a deadlock or a serialization failure
    DbError,
    /// The input is written in transactions, so its offsets have gaps
    OffsetGaps,
    /// The input has a message without a value; only on request
    Tombstone,
    /// A second instance runs beside the first for a while, as in a deployment
    SecondInstance,
    /// A broker is cut off from the other nodes; in a search, it also loses power or is paused
    BrokerOutage,
    /// The controller is killed, restarted or cut off; in a search, it also loses power or is paused
    ControllerOutage,
    /// The program starts while it cannot reach the brokers or a dependency
    StartInOutage,
    /// Search: the program is killed just before or after a write to a file or to its output
    KillAtWrite,
    /// Search: the program is killed just before or after a request
    KillAtRequest,
    /// Search: the program gets SIGTERM at a request
    StopAtRequest,
    /// Search: the program is paused for 50 s at a request
    PauseAtRequest,
    /// Search: a request is lost, and perhaps its retries
    LostRequest,
    /// Search: a response is lost, and perhaps those to the retries
    LostResponse,
    /// Search: a request is late, or its response outlasts a timeout
    SlowRequest,
    /// Search: a request gets a retriable error, and perhaps its retries too
    RequestError,
    /// Search: a request gets an error that is not retriable
    RejectedRequest,
    /// Search: the broker that gets a request is killed
    BrokerKillAtRequest,
    /// Search: likewise, and the program must catch up while it stays down
    BrokerDown,
}

impl ServiceFaultKind {
    pub fn all() -> impl Iterator<Item = ServiceFaultKind> {
        ServiceFaultKind::VARIANTS.iter().copied()
    }

    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns its doc comment, which is also its help.
    pub fn about(self) -> &'static str {
        self.get_documentation().expect("each kind has a doc comment")
    }

    /// Returns true if the gate has the kind, and false if the search aims it at points.
    pub fn is_named(self) -> bool {
        self < ServiceFaultKind::KillAtWrite
    }

    /// Returns true if the program can retry every request that fails within the usual timeouts, so that it has no reason
    /// to exit.
    pub fn is_retriable(self) -> bool {
        use ServiceFaultKind::*;
        let is_rejection = matches!(self, RejectedWrite | RejectedRequest | FailedCommit);
        // Unlike Kafka, a database does not deduplicate a retried commit.
        let is_in_doubt = matches!(self, LostDbAck | DbKillInCommit);
        let is_long = matches!(
            self,
            Disconnect
                | StartInOutage
                | DependencyDisconnect
                | DependencyPause
                | LongOutage
                | SlowStub
                | Pause
                | PauseAtRequest
        );
        // A commit can be rejected while partitions move, and a controller that returns may fence all brokers at once.
        !(is_rejection || is_in_doubt || is_long || matches!(self, SecondInstance | ControllerOutage))
    }

    /// Returns true if the kind shares no run with others, because it adds a client or an instance to the whole run.
    pub fn runs_apart(self) -> bool {
        matches!(self, ServiceFaultKind::SecondInstance | ServiceFaultKind::Tombstone)
    }

    /// Returns true if the program is killed, after which its group waits until its session has timed out.
    pub fn kills_program(self) -> bool {
        use ServiceFaultKind::*;
        let in_kafka =
            matches!(self, KillInOutage | KillAfterCommit | KillBeforeCommit | KillAtStart | KillAtRequest);
        in_kafka || matches!(self, KillAfterDbCommit | KillBeforeDbCommit | KillInDbOutage | KillAtWrite)
    }

    pub fn stops_broker(self) -> bool {
        use ServiceFaultKind::*;
        matches!(
            self,
            LeaderLoss
                | BrokerKill
                | RollingRestart
                | LeaderChange
                | BrokerOutage
                | ControllerOutage
                | BrokerKillAtRequest
                | BrokerDown
        )
    }

    /// Returns the kinds whose effect this one can also have. `--skip` of any of them also disables this one.
    pub fn overlaps(self) -> &'static [ServiceFaultKind] {
        use ServiceFaultKind::*;
        match self {
            KillAtWrite | KillAtRequest => &[
                KillInOutage,
                KillAfterCommit,
                KillBeforeCommit,
                KillAtStart,
                KillAfterDbCommit,
                KillBeforeDbCommit,
            ],
            StopAtRequest => &[StopInOutage, Restart],
            PauseAtRequest => &[Pause],
            LostRequest => &[Disconnect, DependencyDisconnect],
            LostResponse => &[LostAck, LostDbAck, LostStubResponse, FailedCommit],
            SlowRequest => &[Disconnect, SlowRetry, SlowStub, DependencyPause, LateDbCommit],
            RequestError => &[SlowRetry, FailedCommit, Rebalance, StubError],
            RejectedRequest => &[RejectedWrite, FailedCommit],
            LeaderChange => &[RollingRestart],
            UnknownHost => &[Disconnect],
            LongOutage => &[DependencyKill, StubError],
            BrokerKillAtRequest | BrokerDown => &[BrokerKill, LeaderLoss],
            _ => &[],
        }
    }
}
