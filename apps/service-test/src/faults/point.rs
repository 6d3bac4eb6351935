//! The points at which a program can fail, and the outcomes that the search tries at each.

use std::fmt;

use wire::{ApiKey, ErrorCode};
use world::intercept::{self, Api};

use super::ServiceFaultKind;
use super::errors::{REJECTIONS, REJOIN, error_named, is_fair};
use super::outcome::Outcome;
use super::table::rows_at;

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

impl Point {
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
        rows_at(self.api)
            .map(|row| row.outcome)
            .chain(errors.filter(|code| self.api.kafka().is_some() && is_fair(code)).map(Outcome::Error))
            .collect()
    }

    /// Returns the name by which users select an outcome here.
    pub fn kind_of(&self, outcome: Outcome) -> ServiceFaultKind {
        match outcome {
            Outcome::Error(code)
                if REJECTIONS.contains(&code) || REJOIN.contains(&code) && self.is_commit() =>
            {
                ServiceFaultKind::RejectedRequest
            }
            Outcome::Error(_) => ServiceFaultKind::RequestError,
            _ => {
                rows_at(self.api)
                    .find(|row| row.outcome == outcome)
                    .expect("it is an outcome of the point")
                    .kind
            }
        }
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

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.api)?;
        self.to.as_ref().or(self.topic.as_ref()).map_or(Ok(()), |place| write!(f, " to {place}"))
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
        assert_eq!(commit.kind_of(errors[0]), ServiceFaultKind::RejectedRequest);
        assert_eq!(heartbeat.kind_of(errors[0]), ServiceFaultKind::RequestError);
    }
}
