//! The intercepts of generated steps.

use serde_json::{Value, json};
use wire::ErrorCode;

use super::Hosts;
use crate::Duration;

/// Selects requests, and says what happens to them. A generated intercept is optional: it may never meet a request.
#[derive(Clone, Debug, PartialEq)]
pub struct InterceptRule {
    /// Names such as `Produce`.
    pub apis: Vec<&'static str>,
    pub from: Option<Hosts>,
    pub to: Option<Hosts>,
    pub topic: Option<String>,
    pub group: Option<String>,
    /// The number of matching requests that pass first.
    pub skip: u64,
    pub times: Times,
    pub action: RequestAction,
    pub after_drop: AfterDrop,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Times {
    Count(u64),
    Always,
    /// The first request and all its retries.
    Retries,
}

#[derive(Clone, Debug, PartialEq)]
pub enum RequestAction {
    DropRequest,
    DropResponse,
    Delay(Duration),
    DelayResponse(Duration),
    Hold,
    HoldResponse,
    /// Responds with the first of these errors that Kafka can return for the request.
    Error(Vec<ErrorCode>),
    /// Responds to an HTTP request with this status.
    Status(u16),
    /// Fails a write to PostgreSQL with a code such as `40P01`.
    SqlState(&'static str),
    Kill(Party, When),
    Stop(Party, When),
    Pause(Party, When, Duration),
}

/// What happens to the connection of a dropped request or response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterDrop {
    Close,
    /// It delivers nothing more until the intercept ends.
    Silence,
    /// It delivers nothing more, even after the intercept has ended.
    LastingSilence,
}

/// One end of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Party {
    Sender,
    Receiver,
}

/// Relative to the moment at which the receiver applies the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum When {
    Before,
    After,
    /// A program has sent its whole response.
    Answered,
}

impl InterceptRule {
    /// Returns a rule for the next request of one kind.
    pub fn next(api: &'static str, from: impl Into<Hosts>, action: RequestAction) -> InterceptRule {
        InterceptRule::next_of(vec![api], from, action)
    }

    /// Returns a rule for the next request of any of these kinds.
    pub fn next_of(apis: Vec<&'static str>, from: impl Into<Hosts>, action: RequestAction) -> InterceptRule {
        InterceptRule {
            apis,
            from: Some(from.into()),
            to: None,
            topic: None,
            group: None,
            skip: 0,
            times: Times::Count(1),
            action,
            after_drop: AfterDrop::Close,
        }
    }

    pub(super) fn to_json(&self) -> Value {
        let times = match self.times {
            Times::Count(1) => Value::Null,
            Times::Count(count) => count.into(),
            Times::Always => "always".into(),
            Times::Retries => "retries".into(),
        };
        let close = match self.after_drop {
            AfterDrop::Close => Value::Null,
            AfterDrop::Silence => false.into(),
            AfterDrop::LastingSilence => "never".into(),
        };

        super::step::without_nulls(json!({
            "api": one_or_list(&self.apis), "from": self.from, "to": self.to, "topic": self.topic,
            "group": self.group, "skip": (self.skip > 0).then_some(self.skip), "times": times,
            "do": self.action.to_json(), "close": close, "optional": true,
        }))
    }
}

impl RequestAction {
    fn to_json(&self) -> Value {
        let signal = |verb: &str, party: &Party, when: &When| json!({ verb: <&str>::from(party), "when": <&str>::from(when) });
        match self {
            RequestAction::DropRequest => json!("drop_request"),
            RequestAction::DropResponse => json!("drop_response"),
            RequestAction::Delay(time) => json!({ "delay": time.to_string() }),
            RequestAction::DelayResponse(time) => json!({ "delay_response": time.to_string() }),
            RequestAction::Hold => json!("hold"),
            RequestAction::HoldResponse => json!("hold_response"),
            RequestAction::Error(codes) => {
                let names: Vec<&str> = codes.iter().map(|code| code.name()).collect();
                json!({ "error": one_or_list(&names) })
            }
            RequestAction::Status(status) => json!({ "status": status }),
            RequestAction::SqlState(code) => json!({ "sqlstate": code }),
            RequestAction::Kill(party, when) => signal("kill", party, when),
            RequestAction::Stop(party, when) => signal("stop", party, when),
            RequestAction::Pause(party, when, time) => {
                let mut pause = signal("pause", party, when);
                pause["for"] = time.to_string().into();
                pause
            }
        }
    }
}

fn one_or_list(names: &[&str]) -> Value {
    match names {
        [only] => json!(only),
        _ => json!(names),
    }
}
