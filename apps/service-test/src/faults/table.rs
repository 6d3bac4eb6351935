//! The faults of a test. Each row has a class of targets, an outcome, and the name that selects it.
//!
//! The faults of nodes come from Highwater's [table of faults](FaultKind). The others need a program to aim at.
//!
//! The gate applies its rows to each target that the service uses. The search goes through all rows.
//!
//! Faults are fair, so a correct program passes whatever its library, start-up time and commit interval:
//!
//! - A fault waits for a request of the program, and the run goes on if that request never comes.
//! - No fault destroys what the cluster or a database has committed, and the program can get past each one.
//! - Errors are those that a server can return at any time, and never blame a record.

use std::sync::LazyLock;

use scenario::fault::{FaultKind, Use};
use wire::ErrorCode;
use world::intercept::Api;

use super::fault::Extent::{self, BetweenMs, Seconds, Times, UntilCommitted, UntilGivenUp};
use super::fault::{Ending, ServiceFault};
use super::outcome::Outcome::{self, *};
use super::target::Target;
use super::{MAX_IDLE_SECONDS, ServiceFaultKind as Kind};
use Class::*;

/// Outlasts an automatic commit, which comes every 5 s by default, and the session of a broker.
const SHORT: Extent = Seconds(7);
/// Outlasts the usual timeouts of requests, drivers and pools.
const PAST_TIMEOUTS: Extent = Seconds(35);
/// Outlasts most of the time limits that programs set themselves, but not the usual timeouts of their libraries.
pub const BEFORE_TIMEOUTS: Extent = Seconds(25);
const A_MOMENT: Extent = BetweenMs(200, 1500);
/// Outlasts the session that a test gives to the members of a share group.
const SHARE_SESSION: Extent = Seconds(11);
/// In this time, twice as many inputs follow a backlog as it has.
pub const LASTING_BACKLOG: Extent = Seconds(60);

/// A class of targets. The service decides which targets it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    Writes,
    Offsets,
    Commits,
    Heartbeats,
    /// The writes of results, or else any write or fetch.
    Traffic,
    /// The requests that show that the program is at work.
    Work,
    /// PostgreSQL's commits, and any request to another dependency.
    DatabaseCommits,
    SqlCommits,
    SqlWrites,
    Stubs,
    Served,
    InputWrites,
    Program,
    Input,
    Dependencies,
    AnyBroker,
    Leaders,
    Brokers,
    Controller,

    // The points that the search finds.
    LocalPoints,
    RequestPoints,
    KafkaPoints,
    Points(Api),
}

/// The targets of a row that the gate tries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InGate {
    Each,
    First,
    None,
}

/// The services to which a row applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Only {
    ShareGroups,
    WithoutShareGroups,
    SeveralInstances,
    /// Those in a consumer group, or that assign their partitions themselves.
    Consumers,
}

#[derive(Clone, Copy, Debug)]
pub struct Row {
    pub kind: Kind,
    pub class: Class,
    pub outcome: Outcome,
    pub extent: Extent,
    pub ending: Ending,
    pub in_batch: bool,
    pub skip: u32,
    pub in_gate: InGate,
    pub only: Option<Only>,
}

/// Saved failures refer to rows, and the oldest ones by their position among those of a name.
pub static TABLE: LazyLock<Vec<Row>> = LazyLock::new(|| {
    SERVICE_ROWS.iter().copied().chain(FaultKind::ALL.iter().copied().flat_map(node_rows)).collect()
});

#[rustfmt::skip]
const SERVICE_ROWS: &[Row] = &[
    // Topics. A program can commit past a held result only if it has later inputs at hand, as in a batch.
    row(Kind::KillInOutage, Writes, PartitionUnavailable).lasts(SHORT).then(Ending::Kill).search_only(),
    row(Kind::KillInOutage, Writes, PartitionUnavailable).in_batch().lasts(UntilCommitted).then(Ending::Kill),
    row(Kind::StopInOutage, Writes, PartitionUnavailable).in_batch().lasts(A_MOMENT).then(Ending::Stop).first_only(),
    row(Kind::RejectedWrite, Writes, Error(ErrorCode::UNKNOWN_SERVER_ERROR)),
    row(Kind::LostAck, Writes, LostResponse),
    row(Kind::LostAck, Writes, LostResponse).lasts(Times(2)),
    row(Kind::LostAck, Writes, Error(ErrorCode::REQUEST_TIMED_OUT)),
    // Whether a retry overtakes a write depends on the moment in the program's batch.
    row(Kind::SlowRetry, Writes, FailsInFlight),
    row(Kind::SlowRetry, Writes, FailsInFlight).lasts(Times(2)),
    row(Kind::SlowRetry, Writes, FailsInFlight).lasts(Times(3)).first_only(),
    row(Kind::SlowRetry, Writes, PartitionUnavailable).lasts(SHORT).in_batch(),
    row(Kind::SlowRetry, Writes, PartitionUnavailable).lasts(BEFORE_TIMEOUTS).in_batch().first_only(),
    row(Kind::LeaderLoss, Writes, LeaderLoss).lasts(SHORT),

    // Groups. The requests of a share group cannot get errors.
    row(Kind::KillAfterCommit, Commits, KillAfter),
    row(Kind::KillAfterCommit, Offsets, KillAfter).search_only(),
    row(Kind::KillBeforeCommit, Offsets, KillBefore),
    row(Kind::KillBeforeCommit, Commits, KillBefore).search_only(),
    row(Kind::KillAtStart, Commits, KillBefore),
    row(Kind::FailedCommit, Commits, LostResponse),
    row(Kind::FailedCommit, Offsets, OutdatedMember).only(Only::WithoutShareGroups),
    row(Kind::FailedCommit, Offsets, Error(ErrorCode::NOT_COORDINATOR)).only(Only::WithoutShareGroups),
    row(Kind::FailedCommit, Commits, LostRequest).only(Only::ShareGroups),
    row(Kind::Rebalance, Program, LateJoin).lasts(Seconds(8)).only(Only::SeveralInstances),
    row(Kind::Rebalance, Heartbeats, Rebalancing).only(Only::WithoutShareGroups),
    row(Kind::Rebalance, Heartbeats, Held).lasts(SHARE_SESSION).only(Only::ShareGroups),
    // Partitions are revoked while work on them is unfinished.
    row(Kind::Rebalance, Writes, PartitionUnavailable).lasts(A_MOMENT).then(Ending::Rebalance).first_only(),
    row(Kind::Rebalance, Stubs, Unavailable).lasts(A_MOMENT).then(Ending::Rebalance),
    row(Kind::Rebalance, Dependencies, Unreachable).lasts(A_MOMENT).then(Ending::Rebalance),

    // Dependencies. An input may take several commits, so the second one gets faults too.
    row(Kind::KillAfterDbCommit, DatabaseCommits, KillAfter),
    row(Kind::KillAfterDbCommit, DatabaseCommits, KillAfter).skips(1),
    row(Kind::KillBeforeDbCommit, DatabaseCommits, KillBefore),
    row(Kind::LostDbAck, DatabaseCommits, LostResponse),
    row(Kind::LostDbAck, DatabaseCommits, LostResponse).skips(1),
    row(Kind::DbKillInCommit, DatabaseCommits, DatabaseKillAfter),
    row(Kind::DbKillInCommit, DatabaseCommits, DatabaseKillBefore).skips(1),
    row(Kind::LateDbCommit, SqlCommits, Overtaken).first_only(),
    row(Kind::DbError, SqlWrites, Deadlock),
    row(Kind::DbError, SqlWrites, SerializationFailure).in_batch().skips(1),
    row(Kind::DbError, SqlWrites, Deadlock).lasts(SHORT),
    row(Kind::KillInDbOutage, Dependencies, Unreachable).lasts(SHORT).then(Ending::Kill),
    row(Kind::KillInDbOutage, DatabaseCommits, Silence).in_batch().lasts(UntilCommitted).then(Ending::Kill),
    row(Kind::DependencyKill, Dependencies, Crash).lasts(SHORT),
    row(Kind::DependencyDisconnect, Dependencies, Unreachable).lasts(PAST_TIMEOUTS),
    row(Kind::DependencyPause, Dependencies, Frozen).lasts(PAST_TIMEOUTS),

    // HTTP. A kill finds retries that are only in memory.
    row(Kind::StubError, Stubs, Unavailable).lasts(SHORT),
    row(Kind::StubError, Stubs, Unavailable).lasts(SHORT).then(Ending::Kill),
    row(Kind::StubError, Stubs, Unavailable).in_batch().lasts(UntilCommitted).then(Ending::Kill),
    row(Kind::StubError, Stubs, TooManyRequests).lasts(SHORT),
    row(Kind::StubError, Stubs, ServerError),
    row(Kind::StubError, Stubs, BadGateway).in_batch().skips(1),
    row(Kind::StubError, Stubs, LostRequest),
    row(Kind::SlowStub, Stubs, SlowResponse).lasts(SHORT).then(Ending::Kill),
    row(Kind::SlowStub, Stubs, Timeout).lasts(PAST_TIMEOUTS),
    row(Kind::SlowStub, Stubs, Silence).lasts(UntilCommitted).then(Ending::Kill),
    row(Kind::SlowStub, Stubs, Unanswered).lasts(PAST_TIMEOUTS),
    row(Kind::LostStubResponse, Stubs, LostResponse),
    row(Kind::KillAfterResponse, Served, KillAfter),

    // Outages that last until the service gives up. Kafka's libraries have one timeout for all failures of a write, so
    // the gate tries one of them. A share group would use up the deliveries of its messages.
    row(Kind::LongOutage, Dependencies, Down).lasts(UntilGivenUp),
    row(Kind::LongOutage, Stubs, Unavailable).lasts(UntilGivenUp),
    row(Kind::LongOutage, Stubs, TooManyRequests).lasts(UntilGivenUp).then(Ending::Kill),
    row(Kind::LongOutage, Stubs, LostRequest).lasts(UntilGivenUp),
    row(Kind::LongOutage, Stubs, Silence).lasts(UntilGivenUp),
    row(Kind::LongOutage, Writes, PartitionUnavailable).lasts(UntilGivenUp).then(Ending::Kill).only(Only::WithoutShareGroups),
    row(Kind::LongOutage, Writes, Silence).lasts(UntilGivenUp).then(Ending::Kill).only(Only::WithoutShareGroups).search_only(),
    row(Kind::LongOutage, Dependencies, Unreachable).lasts(UntilGivenUp).search_only(),
    row(Kind::LongOutage, SqlWrites, Deadlock).lasts(UntilGivenUp).search_only(),

    // Brokers, besides the `node_rows`.
    row(Kind::Disconnect, Brokers, Unreachable).lasts(PAST_TIMEOUTS),
    row(Kind::RollingRestart, Brokers, Restart),
    row(Kind::BrokerKill, AnyBroker, Crash).lasts(SHORT).search_only(),
    row(Kind::LeaderChange, Leaders, Restart).lasts(A_MOMENT).search_only(),
    row(Kind::UnknownHost, AnyBroker, UnknownHost).lasts(SHORT).search_only(),
    row(Kind::UnknownHost, Traffic, UnknownHost).lasts(SHORT),

    // The program and its input.
    row(Kind::Restart, Program, Restart),
    row(Kind::StartInOutage, Brokers, Unreachable).lasts(PAST_TIMEOUTS),
    row(Kind::StartInOutage, Dependencies, Unreachable).lasts(PAST_TIMEOUTS),
    row(Kind::Pause, Work, Pause),
    row(Kind::Pause, Offsets, Pause).search_only(),
    row(Kind::SecondInstance, Program, SecondInstance),
    row(Kind::SecondInstance, Program, Replacement).search_only(),
    row(Kind::IdleInput, InputWrites, Held).lasts(BetweenMs(2000, MAX_IDLE_SECONDS * 1000)),
    row(Kind::Backlog, Input, Backlog),
    row(Kind::Backlog, Input, Backlog).lasts(LASTING_BACKLOG).search_only(),
    // A queue of results overflows only while it cannot be emptied.
    row(Kind::Backlog, Writes, PartitionUnavailable).lasts(LASTING_BACKLOG).search_only().only(Only::Consumers),
    row(Kind::AbortedInput, Input, AbortedTransactions).lasts(Seconds(3)),
    row(Kind::OffsetGaps, Input, OffsetGaps),
    row(Kind::Tombstone, Input, Tombstone),

    // The points of the search, which draws their extents. A request to Kafka also gets each fair error of its API.
    row(Kind::KillAtWrite, LocalPoints, KillAfter),
    row(Kind::KillAtWrite, LocalPoints, KillBefore),
    row(Kind::KillAtRequest, RequestPoints, KillAfter),
    row(Kind::KillAtRequest, RequestPoints, KillBefore),
    row(Kind::LostResponse, RequestPoints, LostResponse),
    row(Kind::LostRequest, RequestPoints, LostRequest),
    row(Kind::SlowRequest, RequestPoints, Delay),
    row(Kind::SlowRequest, RequestPoints, Timeout),
    row(Kind::StopAtRequest, RequestPoints, Stop),
    row(Kind::PauseAtRequest, RequestPoints, Pause),
    row(Kind::BrokerKillAtRequest, KafkaPoints, BrokerKillBefore),
    row(Kind::BrokerKillAtRequest, KafkaPoints, BrokerKillAfter),
    row(Kind::BrokerDown, KafkaPoints, BrokerDown),
    row(Kind::RequestError, Points(Api::HttpRequest), Unavailable),
    row(Kind::RequestError, Points(Api::HttpRequest), TooManyRequests),
    row(Kind::RequestError, Points(Api::HttpRequest), ServerError),
    row(Kind::RequestError, Points(Api::HttpRequest), BadGateway),
    row(Kind::RequestError, Points(Api::SqlWrite), Deadlock),
    row(Kind::RequestError, Points(Api::SqlWrite), SerializationFailure),
];

/// Aims a kind of fault at the broker that has the program's traffic, and at the controller.
fn node_rows(kind: FaultKind) -> Vec<Row> {
    let in_gate = match kind.row().in_test {
        Use::Never => return Vec::new(),
        Use::OnRequest => InGate::None,
        Use::ByDefault => InGate::Each,
    };
    let (name_for_broker, outcome, extent) = match kind {
        FaultKind::Kill => (Kind::BrokerKill, Crash, SHORT),
        FaultKind::Stop => (Kind::LeaderChange, Restart, A_MOMENT),
        FaultKind::Cut => (Kind::BrokerOutage, Isolated, SHORT),
        FaultKind::PowerOff => (Kind::BrokerOutage, PowerLoss, SHORT),
        FaultKind::Pause => (Kind::BrokerOutage, Frozen, SHORT),
        _ => unreachable!("a test has no outcome for {kind:?}"),
    };
    let rows = [row(name_for_broker, Traffic, outcome), row(Kind::ControllerOutage, Controller, outcome)];
    rows.map(|row| Row { extent, in_gate, ..row }).into()
}

pub fn rows_of(kind: Kind) -> impl Iterator<Item = &'static Row> {
    TABLE.iter().filter(move |row| row.kind == kind)
}

/// Returns the rows that the search tries at a point with this API.
pub fn rows_at(api: Api) -> impl Iterator<Item = &'static Row> {
    TABLE.iter().filter(move |row| match row.class {
        LocalPoints => api.is_write(),
        RequestPoints => !api.is_write(),
        KafkaPoints => api.kafka().is_some(),
        class => class == Points(api),
    })
}

const fn row(kind: Kind, class: Class, outcome: Outcome) -> Row {
    Row {
        kind,
        class,
        outcome,
        extent: Times(1),
        ending: Ending::None,
        in_batch: false,
        skip: 0,
        in_gate: InGate::Each,
        only: None,
    }
}

impl Row {
    pub fn at(&self, target: Target) -> ServiceFault {
        let Row { kind, outcome, extent, ending, in_batch, skip, .. } = *self;
        ServiceFault { kind, target, outcome, extent, ending, in_batch, skip, wait: 0.0 }
    }

    const fn lasts(self, extent: Extent) -> Row {
        Row { extent, ..self }
    }

    const fn then(self, ending: Ending) -> Row {
        Row { ending, ..self }
    }

    const fn in_batch(self) -> Row {
        Row { in_batch: true, ..self }
    }

    const fn skips(self, skip: u32) -> Row {
        Row { skip, ..self }
    }

    const fn only(self, only: Only) -> Row {
        Row { only: Some(only), ..self }
    }

    const fn first_only(self) -> Row {
        Row { in_gate: InGate::First, ..self }
    }

    const fn search_only(self) -> Row {
        Row { in_gate: InGate::None, ..self }
    }
}

impl Class {
    /// Returns true if some service can have this target in this class.
    pub fn admits(self, target: &Target) -> bool {
        let classes: &[Class] = match target {
            Target::Writes(_) => &[Writes, Traffic],
            Target::Offsets(_) => &[Offsets],
            Target::Commits(_) => &[Commits],
            Target::Heartbeats(_) => &[Heartbeats],
            Target::Traffic => &[Traffic],
            Target::Work => &[Work],
            Target::SqlCommits(_) => &[SqlCommits, DatabaseCommits],
            Target::SqlWrites(_) => &[SqlWrites],
            Target::TcpWrites(_) => &[DatabaseCommits],
            Target::Calls(_) => &[Stubs],
            Target::Served => &[Served, Work],
            Target::InputWrites => &[InputWrites],
            Target::Program => &[Program],
            Target::Input => &[Input],
            Target::Dependency(_) => &[Dependencies],
            Target::AnyBroker => &[AnyBroker],
            Target::Leader(_) => &[Leaders],
            Target::Brokers => &[Brokers],
            Target::Controller => &[Controller],
            Target::Point(point) => return rows_at(point.api).any(|row| row.class == self),
        };
        classes.contains(&self)
    }
}
