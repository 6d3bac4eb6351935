//! One fault: an outcome at a target, for some time.

use serde::{Deserialize, Serialize};

use super::ServiceFaultKind;
use super::outcome::Outcome;
use super::point::Point;
use super::target::Target;

/// The usual timeout of a request. After a fault of this length, a client may give up.
pub const TIMEOUT_SECONDS: u32 = 30;
/// The longest fault. It outlasts most loops of retries, and the 5 minutes of `max.poll.interval.ms`.
pub const LONG_OUTAGE_SECONDS: f64 = 360.0;

/// A row of the table, aimed at a target of the service. `script` writes it as the steps of a scenario.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceFault {
    /// The name by which users select it.
    pub kind: ServiceFaultKind,
    pub target: Target,
    pub outcome: Outcome,
    pub extent: Extent,
    pub ending: Ending,
    /// True if the program has just fetched a batch with several inputs of each key.
    pub in_batch: bool,
    /// The number of requests that pass first.
    pub skip: u32,
    /// The wait for the first request in seconds, unless the target or the rhythm of the program needs more.
    pub wait: f64,
}

/// The duration of a fault. Saved failures have the names of these variants.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Extent {
    Times(u32),
    /// For [`Outcome::Timeout`], the delay of the one response.
    Seconds(u32),
    /// A time that the seed draws.
    BetweenMs(u32, u32),
    /// One request and its retries, while others pass, until the program commits an input whose result is missing.
    UntilCommitted,
    /// All requests, until the program exits or has dealt with its inputs in another way.
    UntilGivenUp,
}

/// An event that meets the program just before a fault ends. Saved failures have the names of these variants.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    None,
    Kill,
    Stop,
    Rebalance,
    /// The run only looks whether the program has committed past a result. If so, the gate repeats it with a kill.
    DeferredKill,
}

impl ServiceFault {
    /// Returns a fault of the search, which hits the next request once.
    pub fn at(point: Point, outcome: Outcome) -> ServiceFault {
        ServiceFault {
            kind: point.kind_of(outcome),
            target: Target::Point(point),
            outcome,
            extent: Extent::Times(1),
            ending: Ending::None,
            in_batch: false,
            skip: 0,
            wait: 0.0,
        }
    }

    pub fn kind(&self) -> ServiceFaultKind {
        self.kind
    }

    /// Returns the point at which the search has aimed it.
    pub fn point(&self) -> Option<&Point> {
        if let Target::Point(point) = &self.target { Some(point) } else { None }
    }

    pub fn is_retriable(&self) -> bool {
        let is_long = matches!(self.extent, Extent::Seconds(TIMEOUT_SECONDS..) | Extent::UntilCommitted);
        // Libraries leave these errors to the application, for which an exit is a fair way to retry.
        let is_left_to_program = matches!(self.outcome, Outcome::ServerError | Outcome::BadGateway)
            || self.outcome.sqlstate().is_some();
        self.kind.is_retriable() && !is_long && !is_left_to_program && self.ending != Ending::Rebalance
    }

    /// Returns true if it is retriable, and over within seconds.
    pub fn is_mild(&self) -> bool {
        self.is_retriable() && !self.kind.kills_program()
    }

    /// Returns true if it can keep a correct program waiting for [`LONG_OUTAGE_SECONDS`].
    pub fn is_long(&self) -> bool {
        self.extent == Extent::UntilGivenUp || self.outcome == Outcome::Unanswered
    }

    /// Returns true if it ends the program's process, whatever the program does.
    pub fn restarts_program(&self) -> bool {
        use Outcome::*;
        matches!(self.ending, Ending::Kill | Ending::Stop)
            || matches!(self.outcome, KillBefore | KillAfter | Stop | LateJoin)
            || (&self.target, self.outcome) == (&Target::Program, Restart)
    }

    /// Returns true if it does not wait until the program works.
    pub fn begins_at_start(&self) -> bool {
        matches!(self.kind, ServiceFaultKind::KillAtStart | ServiceFaultKind::StartInOutage)
            || self.outcome == Outcome::LateJoin
    }

    /// Returns the other kinds that show the same mistakes. A team that skips or accepts one of them means this too.
    pub fn resembles(&self) -> &'static [ServiceFaultKind] {
        use ServiceFaultKind::*;
        match (self.kind, &self.target) {
            (LongOutage, Target::Writes(_)) => &[KillInOutage, RejectedWrite, Disconnect],
            (BrokerOutage, _) => &[BrokerKill, LeaderChange, LeaderLoss],
            (StartInOutage, Target::Brokers) => &[Disconnect],
            (StartInOutage, _) => &[DependencyDisconnect],
            (Backlog, Target::Writes(_)) => &[LongOutage, KillInOutage, RejectedWrite, Disconnect],
            (Rebalance, Target::Writes(_)) => &[KillInOutage],
            (SlowRetry, _) if self.outcome == Outcome::PartitionUnavailable => &[KillInOutage],
            (Rebalance, Target::Calls(_)) => &[StubError],
            (Rebalance, Target::Dependency(_)) => &[DependencyDisconnect],
            (LongOutage, Target::Calls(_)) if self.outcome == Outcome::Silence => &[SlowStub],
            _ if self.outcome.sqlstate().is_some() => &[DbError, DbKillInCommit, DependencyKill],
            _ => &[],
        }
    }

    /// Returns the name of a named fault, or the point and the outcome.
    pub fn label(&self) -> String {
        if self.kind.is_named() { self.kind.name().to_owned() } else { self.event() }
    }

    /// Returns a phrase such as `a call to mail gets 429 for 7 s, and then the program is killed`.
    pub fn describe(&self) -> String {
        let extent = match self.extent {
            _ if matches!(self.outcome, Outcome::Timeout | Outcome::Unanswered) => String::new(),
            Extent::Times(..=1) => String::new(),
            Extent::Times(times) => format!(" {times} times"),
            Extent::Seconds(seconds) => format!(" for {seconds} s"),
            Extent::BetweenMs(_, longest) => format!(" for up to {} s", f64::from(longest) / 1000.0),
            Extent::UntilCommitted => " while the program has time to commit".to_owned(),
            Extent::UntilGivenUp => format!(" for up to {} minutes", LONG_OUTAGE_SECONDS / 60.0),
        };
        let ending = match self.ending {
            Ending::None | Ending::DeferredKill => "",
            Ending::Kill => ", and then the program is killed",
            Ending::Stop => ", and then the program gets SIGTERM",
            Ending::Rebalance => ", and on through a rebalance",
        };
        let occasion = match self.kind {
            ServiceFaultKind::Backlog if self.target.is_request() => "during a backlog, ",
            _ if self.in_batch => "in a batch of inputs, ",
            _ => "",
        };
        format!("{occasion}{}{extent}{ending}", self.event())
    }

    fn event(&self) -> String {
        let mut target = self.target.describe();
        if self.target.is_request() && self.outcome.hits_receiving_broker() {
            target = format!("the broker that gets {target}");
        }

        let worker = self.target.route().and_then(|route| route.from.as_ref());
        let sender = self.point().map(|point| &point.from).or(worker);
        self.outcome.describe(&target, sender.map_or("the program", String::as_str))
    }
}
