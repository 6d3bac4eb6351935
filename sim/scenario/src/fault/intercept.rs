//! The intercepts of generated steps.

use serde_json::{Value, json};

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
    pub times: Times,
    pub action: RequestAction,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Times {
    Count(u64),
    Always,
}

#[derive(Clone, Debug, PartialEq)]
pub enum RequestAction {
    DropResponse,
    Delay(Duration),
    Hold,
    Kill(Party, When),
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
}

impl InterceptRule {
    /// Returns a rule for the next request of one kind.
    pub fn next(api: &'static str, from: impl Into<Hosts>, action: RequestAction) -> InterceptRule {
        InterceptRule {
            apis: vec![api],
            from: Some(from.into()),
            to: None,
            topic: None,
            times: Times::Count(1),
            action,
        }
    }

    pub(super) fn to_json(&self) -> Value {
        let api = match self.apis[..] {
            [only] => json!(only),
            _ => json!(self.apis),
        };
        let times = match self.times {
            Times::Count(1) => Value::Null,
            Times::Count(count) => count.into(),
            Times::Always => "always".into(),
        };
        let action = match &self.action {
            RequestAction::DropResponse => json!("drop_response"),
            RequestAction::Delay(time) => json!({ "delay": time.to_string() }),
            RequestAction::Hold => json!("hold"),
            RequestAction::Kill(party, when) => {
                json!({ "kill": <&str>::from(party), "when": <&str>::from(when) })
            }
        };

        super::step::without_nulls(json!({
            "api": api, "from": self.from, "to": self.to, "topic": self.topic, "times": times, "do": action,
            "optional": true,
        }))
    }
}
