//! The things that can go wrong at a target.

use wire::ErrorCode;

use super::errors::RETRIABLE;

/// Saved failures have the names of these variants, so they must stay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Outcome {
    // The fate of a request.
    LostRequest,
    LostResponse,
    /// The request is late, but within the usual timeouts.
    Delay,
    /// The response is so late that the client gives up on it.
    Timeout,
    SlowResponse,
    /// The request is so late that later ones arrive first.
    Overtaken,
    /// The request arrives when the fault ends.
    Held,
    /// The request is lost, and its connection stays open until the fault ends.
    Silence,
    /// Like `Silence`, but only the client can end it.
    Unanswered,

    // Errors of Kafka. A class stands for the error that fits the program's settings.
    #[strum(disabled)]
    Error(ErrorCode),
    PartitionUnavailable,
    Rebalancing,
    OutdatedMember,
    /// A write gets a retriable error while later ones are in flight.
    FailsInFlight,

    // Errors of HTTP and of SQL.
    Unavailable,
    TooManyRequests,
    ServerError,
    BadGateway,
    Deadlock,
    SerializationFailure,

    // Faults of the program at a request.
    KillBefore,
    KillAfter,
    /// The program gets SIGTERM.
    Stop,
    Pause,

    // Faults of the receiver of a request.
    /// The broker dies, and returns after a failover.
    BrokerKillBefore,
    BrokerKillAfter,
    /// The broker dies, and the program must catch up without it.
    BrokerDown,
    /// The broker takes writes that its followers do not get, and dies.
    LeaderLoss,
    DatabaseKillBefore,
    DatabaseKillAfter,

    // Faults of a process. If the target is a kind of request, it is the broker that gets the next one.
    Crash,
    Restart,
    Down,
    Frozen,
    PowerLoss,
    /// The program cannot reach it.
    Unreachable,
    /// The other nodes cannot reach it.
    Isolated,
    UnknownHost,

    // Circumstances that are normal in production.
    LateJoin,
    SecondInstance,
    /// A second instance joins, and the first one leaves.
    Replacement,
    Backlog,
    AbortedTransactions,
    OffsetGaps,
    Tombstone,
}

impl Outcome {
    pub fn name(self) -> &'static str {
        if let Outcome::Error(code) = self { code.name() } else { self.into() }
    }

    pub fn named(name: &str) -> Option<Outcome> {
        name.parse().ok().or_else(|| super::errors::error_named(name).map(Outcome::Error))
    }

    /// Returns true if the retries of a request can have this outcome too.
    pub fn can_repeat(self) -> bool {
        use Outcome::*;
        match self {
            LostRequest | LostResponse | Delay | SlowResponse | Held | Silence | PartitionUnavailable => true,
            Error(code) => RETRIABLE.contains(&code),
            _ => self.status().is_some() || self.sqlstate().is_some(),
        }
    }

    /// Returns true if a fault at a request hits the broker that gets it, and leaves the request alone.
    pub fn hits_receiving_broker(self) -> bool {
        use Outcome::*;
        matches!(self, Crash | Restart | Frozen | PowerLoss | Isolated | UnknownHost)
    }

    pub fn kills_broker(self) -> bool {
        matches!(self, Outcome::BrokerKillBefore | Outcome::BrokerKillAfter | Outcome::BrokerDown)
    }

    /// Returns errors of Kafka, of which a request gets the first that is possible for it.
    pub fn errors(self) -> Vec<ErrorCode> {
        match self {
            Outcome::Error(code) => vec![code],
            Outcome::PartitionUnavailable => {
                vec![ErrorCode::NOT_ENOUGH_REPLICAS, ErrorCode::NOT_LEADER_OR_FOLLOWER]
            }
            // A member gets these errors when another one joins and leaves at once.
            Outcome::Rebalancing => vec![ErrorCode::REBALANCE_IN_PROGRESS, ErrorCode::FENCED_MEMBER_EPOCH],
            // For a classic member, a member of the consumer protocol, and a consumer that assigns its partitions itself.
            Outcome::OutdatedMember => vec![
                ErrorCode::ILLEGAL_GENERATION,
                ErrorCode::STALE_MEMBER_EPOCH,
                ErrorCode::COORDINATOR_NOT_AVAILABLE,
            ],
            _ => Vec::new(),
        }
    }

    pub fn status(self) -> Option<u16> {
        match self {
            Outcome::TooManyRequests => Some(429),
            Outcome::ServerError => Some(500),
            Outcome::BadGateway => Some(502),
            Outcome::Unavailable => Some(503),
            _ => None,
        }
    }

    pub fn sqlstate(self) -> Option<&'static str> {
        match self {
            Outcome::Deadlock => Some("40P01"),
            Outcome::SerializationFailure => Some("40001"),
            _ => None,
        }
    }

    /// Returns true if it acts on a response, which a write with `acks=0` does not have.
    pub fn needs_response(self) -> bool {
        matches!(self, Outcome::LostResponse | Outcome::Error(ErrorCode::REQUEST_TIMED_OUT))
    }

    /// `target` names a request of `sender`, or a process.
    pub fn describe(self, target: &str, sender: &str) -> String {
        use Outcome::*;
        match self {
            LostRequest => format!("{target} is lost"),
            LostResponse => format!("the response to {target} is lost"),
            Delay => format!("{target} is slow"),
            Timeout => format!("the response to {target} is very late"),
            SlowResponse => format!("the response to {target} is slow"),
            Overtaken => format!("{target} arrives after later ones"),
            Held => format!("{target} is held back"),
            Silence => format!("{target} gets no response"),
            Unanswered => format!("{target} is never answered"),
            Error(code) => format!("{target} gets {code}"),
            PartitionUnavailable => format!("{target} gets a retriable error"),
            Rebalancing => format!("{target} meets a rebalance"),
            OutdatedMember => format!("{target} is refused as outdated"),
            FailsInFlight => format!("{target} fails with later ones in flight"),
            Unavailable | TooManyRequests | ServerError | BadGateway => {
                format!("{target} gets {}", self.status().expect("these outcomes have a status"))
            }
            Deadlock => format!("{target} meets a deadlock"),
            SerializationFailure => format!("{target} gets a serialization failure"),
            KillBefore => format!("{sender} is killed just before {target}"),
            KillAfter => format!("{sender} is killed just after {target}"),
            Stop => format!("{sender} gets SIGTERM at {target}"),
            Pause => format!("{sender} is paused at {target}"),
            BrokerKillBefore => format!("the broker dies just before {target}"),
            BrokerKillAfter => format!("the broker dies just after {target}"),
            BrokerDown => format!("the broker dies at {target} and stays down"),
            LeaderLoss => format!("the leader takes {target} that its followers do not get, and dies"),
            DatabaseKillBefore => format!("the database dies just before {target}"),
            DatabaseKillAfter => format!("the database dies just after {target}"),
            Crash => format!("{target} is killed"),
            Restart => format!("{target} is restarted"),
            Down => format!("{target} is down"),
            Frozen => format!("{target} is paused"),
            PowerLoss => format!("{target} loses power"),
            Isolated => format!("{target} is cut off from the other nodes"),
            Unreachable => format!("{target} is unreachable"),
            UnknownHost => format!("the name of {target} does not resolve"),
            LateJoin => format!("an instance of {target} joins late"),
            SecondInstance => format!("a second instance of {target} joins and leaves"),
            Replacement => format!("a second instance of {target} replaces the first"),
            Backlog => format!("{target} has a backlog"),
            AbortedTransactions => format!("{target} has aborted transactions"),
            OffsetGaps => format!("{target} has gaps in its offsets"),
            Tombstone => format!("{target} has a tombstone"),
        }
    }
}
