//! The points at which a program can fail, and the outcomes that the search tries at each.

use std::fmt;

use serde_json::{Value, json};
use wire::{ApiKey, ErrorCode};
use world::intercept::{self, Api};

use crate::faults::FaultKind;

/// A kind of request or write of a program.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Point {
    pub api: Api,
    /// The program under test, or one that works for it.
    pub from: String,
    /// The program that receives the request.
    pub to: Option<String>,
    /// Set for a write if the program has results in several topics.
    pub topic: Option<String>,
}

/// A fault that can be injected at a point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    LostRequest,
    LostResponse,
    /// The request is late, but within the usual timeouts.
    Delay,
    /// The response is so late that the client gives up on it.
    Timeout,
    Error(ErrorCode),
    /// An HTTP request gets the status 503.
    Unavailable,
    KillBefore,
    KillAfter,
    /// The program gets SIGTERM.
    Stop,
    Pause,
    /// The broker dies, and returns after a failover.
    BrokerKillBefore,
    BrokerKillAfter,
    /// The broker dies, and the program must catch up without it.
    BrokerDown,
}

/// The errors that report a passing state of the cluster, after which the same request can succeed.
const RETRIABLE: [ErrorCode; 20] = [
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode::UNKNOWN_TOPIC_ID,
    ErrorCode::KAFKA_STORAGE_ERROR,
    ErrorCode::NOT_ENOUGH_REPLICAS,
    ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND,
    ErrorCode::REQUEST_TIMED_OUT,
    ErrorCode::REPLICA_NOT_AVAILABLE,
    ErrorCode::UNKNOWN_LEADER_EPOCH,
    ErrorCode::FETCH_SESSION_ID_NOT_FOUND,
    ErrorCode::INVALID_FETCH_SESSION_EPOCH,
    ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR,
    ErrorCode::OFFSET_NOT_AVAILABLE,
    ErrorCode::LEADER_NOT_AVAILABLE,
    ErrorCode::LISTENER_NOT_FOUND,
    ErrorCode::NOT_COORDINATOR,
    ErrorCode::COORDINATOR_NOT_AVAILABLE,
    ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode::CONCURRENT_TRANSACTIONS,
    ErrorCode::UNSTABLE_OFFSET_COMMIT,
];

/// The errors after which a member joins its group again. A commit that gets one has failed for good.
const REJOIN: [ErrorCode; 5] = [
    ErrorCode::REBALANCE_IN_PROGRESS,
    ErrorCode::ILLEGAL_GENERATION,
    ErrorCode::UNKNOWN_MEMBER_ID,
    ErrorCode::FENCED_MEMBER_EPOCH,
    ErrorCode::STALE_MEMBER_EPOCH,
];

/// The errors that are not retriable, and that a correct request can get at any time.
///
/// All errors in none of these lists blame the request, such as MESSAGE_TOO_LARGE, or report something that has not
/// happened, such as OFFSET_OUT_OF_RANGE or PRODUCER_FENCED. A program that believed them would be failed unfairly.
const REJECTIONS: [ErrorCode; 6] = [
    ErrorCode::UNKNOWN_SERVER_ERROR,
    ErrorCode::TRANSACTION_ABORTABLE,
    ErrorCode::TOPIC_AUTHORIZATION_FAILED,
    ErrorCode::GROUP_AUTHORIZATION_FAILED,
    ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
];

impl Point {
    /// Returns true for a write to a file or to standard output, which has no response.
    pub fn is_local(&self) -> bool {
        self.api.is_write()
    }

    pub fn is_commit(&self) -> bool {
        use ApiKey::{EndTxn, OffsetCommit, ShareAcknowledge, TxnOffsetCommit};
        matches!(
            self.api,
            Api::Kafka(OffsetCommit | TxnOffsetCommit | EndTxn | ShareAcknowledge) | Api::SqlCommit
        )
    }

    /// Returns true if a result or an offset depends on the outcome.
    pub fn has_effect(&self) -> bool {
        self.is_commit() || matches!(self.api.kafka(), None | Some(ApiKey::Produce))
    }

    /// Returns true if a correct program survives this outcome for the retries of its request too.
    pub fn may_repeat(&self, outcome: Outcome) -> bool {
        // Each lost response uses up a delivery of its records, so Kafka would discard inputs that no program has seen.
        let may_deliver = matches!(self.api, Api::Kafka(ApiKey::ShareFetch | ApiKey::ShareAcknowledge));
        outcome.can_repeat() && !(may_deliver && outcome == Outcome::LostResponse)
    }

    /// Returns the outcomes to try. `errors` are those that Kafka can return to the program's requests.
    pub fn outcomes(&self, errors: impl Iterator<Item = ErrorCode>) -> Vec<Outcome> {
        use Outcome::*;
        let mut outcomes = vec![KillAfter, KillBefore];
        if self.is_local() {
            return outcomes;
        }
        outcomes.extend([LostResponse, LostRequest, Delay, Timeout, Stop, Pause]);
        match self.api {
            Api::Kafka(_) => outcomes.extend([BrokerKillBefore, BrokerKillAfter, BrokerDown]),
            Api::HttpRequest => outcomes.push(Unavailable),
            _ => {}
        }

        outcomes.extend(errors.filter(is_fair).map(Error));
        outcomes
    }

    /// Returns the conditions of an intercept.
    pub fn conditions(&self) -> Value {
        let mut conditions = json!({ "api": self.api.name(), "from": self.from });
        if let Some(to) = &self.to {
            conditions["to"] = to.as_str().into();
        }
        if let Some(topic) = &self.topic {
            conditions["topic"] = topic.as_str().into();
        }
        conditions
    }
}

/// An argument of `--skip-at`.
#[derive(Clone, Copy, Debug)]
pub struct Exclusion {
    api: Api,
    /// `None` excludes all outcomes.
    error: Option<ErrorCode>,
}

impl Exclusion {
    pub fn parse(text: &str) -> Result<Exclusion, String> {
        let (name, error) = text.split_once(':').map_or((text, None), |(name, error)| (name, Some(error)));
        let api = api_named(name).ok_or_else(|| {
            format!("there is no API {name}; expected one such as OffsetFetch or FileWrite")
        })?;
        let is_tried = |code: &ErrorCode| {
            api.kafka().is_some_and(|api| intercept::can_fail(api) && intercept::can_return(api, *code))
        };
        let code = |error: &str| {
            let code = error_named(error).filter(is_tried);
            code.ok_or_else(|| format!("the search never answers {name} with {error}"))
        };
        Ok(Exclusion { api, error: error.map(code).transpose()? })
    }

    pub fn covers(self, point: &Point, outcome: Outcome) -> bool {
        self.api == point.api && self.error.is_none_or(|code| outcome == Outcome::Error(code))
    }
}

impl fmt::Display for Exclusion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.api)?;
        self.error.map_or(Ok(()), |code| write!(f, ":{code}"))
    }
}

/// Returns an API at which the search can aim.
pub fn api_named(name: &str) -> Option<Api> {
    let kafka = intercept::client_apis().iter().copied().map(Api::Kafka);
    kafka.chain(Api::BETWEEN_PROGRAMS).chain(Api::WRITES).find(|api| api.name() == name)
}

/// Returns an error that the search can inject.
pub fn error_named(name: &str) -> Option<ErrorCode> {
    intercept::all_errors().filter(is_fair).find(|code| code.name() == name)
}

fn is_fair(code: &ErrorCode) -> bool {
    RETRIABLE.contains(code) || REJOIN.contains(code) || REJECTIONS.contains(code)
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.api)?;
        self.to.as_ref().or(self.topic.as_ref()).map_or(Ok(()), |place| write!(f, " to {place}"))
    }
}

impl Outcome {
    pub fn kind(self, point: &Point) -> FaultKind {
        use Outcome::*;
        match self {
            LostRequest => FaultKind::LostRequest,
            LostResponse => FaultKind::LostResponse,
            Delay | Timeout => FaultKind::SlowRequest,
            Error(code) if REJECTIONS.contains(&code) || REJOIN.contains(&code) && point.is_commit() => {
                FaultKind::RejectedRequest
            }
            Error(_) | Unavailable => FaultKind::RequestError,
            KillBefore | KillAfter if point.is_local() => FaultKind::KillAtWrite,
            KillBefore | KillAfter => FaultKind::KillAtRequest,
            Stop => FaultKind::StopAtRequest,
            Pause => FaultKind::PauseAtRequest,
            BrokerKillBefore | BrokerKillAfter => FaultKind::BrokerKillAtRequest,
            BrokerDown => FaultKind::BrokerDown,
        }
    }

    /// Returns true if the retries of a request can have this outcome too.
    pub fn can_repeat(self) -> bool {
        match self {
            Outcome::LostRequest | Outcome::LostResponse | Outcome::Delay | Outcome::Unavailable => true,
            Outcome::Error(code) => RETRIABLE.contains(&code),
            _ => false,
        }
    }

    pub fn kills_broker(self) -> bool {
        matches!(self, Outcome::BrokerKillBefore | Outcome::BrokerKillAfter | Outcome::BrokerDown)
    }

    pub fn describe(self, point: &Point) -> String {
        use Outcome::*;
        match self {
            LostRequest => format!("{point} is lost"),
            LostResponse => format!("the response to {point} is lost"),
            Delay => format!("{point} is slow"),
            Timeout => format!("the response to {point} is very late"),
            Error(code) => format!("{point} gets {code}"),
            Unavailable => format!("{point} gets 503"),
            KillBefore => format!("{} is killed just before {point}", point.from),
            KillAfter => format!("{} is killed just after {point}", point.from),
            Stop => format!("{} gets SIGTERM at {point}", point.from),
            Pause => format!("{} is paused at {point}", point.from),
            BrokerKillBefore => format!("the broker dies just before {point}"),
            BrokerKillAfter => format!("the broker dies just after {point}"),
            BrokerDown => format!("the broker dies at {point} and stays down"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exclusion_names_an_api_and_perhaps_one_of_its_errors() {
        let point =
            Point { api: Api::Kafka(ApiKey::OffsetFetch), from: "billing".to_owned(), to: None, topic: None };
        let covers = |text, outcome| Exclusion::parse(text).unwrap().covers(&point, outcome);
        assert!(covers("OffsetFetch", Outcome::LostRequest) && !covers("Fetch", Outcome::LostRequest));
        assert!(covers("OffsetFetch:NOT_COORDINATOR", Outcome::Error(ErrorCode::NOT_COORDINATOR)));
        assert!(!covers("OffsetFetch:NOT_COORDINATOR", Outcome::LostRequest));
        for text in ["", "Fetsch", "Fetch:", "Fetch:NOT_COORDINATOR", "FileWrite:NOT_COORDINATOR"] {
            assert!(Exclusion::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn only_errors_that_a_correct_request_can_get_are_tried() {
        let point = |api| Point { api: Api::Kafka(api), from: "billing".to_owned(), to: None, topic: None };
        let (commit, heartbeat) = (point(ApiKey::OffsetCommit), point(ApiKey::Heartbeat));
        let possible = [ErrorCode::OFFSET_METADATA_TOO_LARGE, ErrorCode::ILLEGAL_GENERATION];
        let mut errors = commit.outcomes(possible.into_iter());
        errors.retain(|outcome| matches!(outcome, Outcome::Error(_)));
        assert_eq!(errors, [Outcome::Error(ErrorCode::ILLEGAL_GENERATION)]);
        assert_eq!(errors[0].kind(&commit), FaultKind::RejectedRequest);
        assert_eq!(errors[0].kind(&heartbeat), FaultKind::RequestError);
    }
}
