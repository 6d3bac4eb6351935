//! The requests and processes at which faults aim.

use serde::{Deserialize, Serialize};
use wire::ApiKey;
use world::intercept::Api;

use super::point::Point;

/// Saved failures have the names of these variants, so they must stay. A topic or group that is `None` means any.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Target {
    /// The Produce requests for a topic.
    Writes(Option<String>),
    /// The requests that send a group's offsets, which a transaction has yet to commit.
    Offsets(Option<String>),
    /// The requests that make a group's offsets final.
    Commits(Option<String>),
    Heartbeats(Option<String>),
    /// Any write or fetch.
    Traffic,
    /// Any write or heartbeat.
    Work,
    SqlCommits(Route),
    SqlWrites(Route),
    /// The requests to a dependency whose protocol is not known.
    TcpWrites(Route),
    /// The HTTP calls to a stub.
    Calls(String),
    /// The HTTP requests that the program serves.
    Served,
    /// The writes of the test's own producers.
    InputWrites,
    /// Saved failures have a form of their own for this.
    #[serde(skip)]
    Point(Point),

    Program,
    Input,
    Dependency(String),
    /// A broker that the seed draws.
    AnyBroker,
    /// The leader of a topic's first partition.
    Leader(String),
    Brokers,
    Controller,
}

/// The connections to a dependency.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Route {
    /// A command that works for the program, or `None` for the program itself.
    pub from: Option<String>,
    pub to: String,
}

impl Target {
    /// Returns the kinds of its requests, whatever the program's library. A process has none.
    pub fn apis(&self) -> Vec<Api> {
        use ApiKey::*;
        use Target::*;
        let kafka = |keys: &[ApiKey]| keys.iter().copied().map(Api::Kafka).collect();
        match self {
            Writes(_) | InputWrites => kafka(&[Produce]),
            // The end of a transaction names no group.
            Offsets(_) | Commits(Some(_)) => kafka(&[OffsetCommit, TxnOffsetCommit]),
            Commits(None) => kafka(&[OffsetCommit, EndTxn]),
            Heartbeats(_) => kafka(&[Heartbeat, ConsumerGroupHeartbeat]),
            Traffic => kafka(&[Produce, Fetch]),
            Work => kafka(&[Produce, Heartbeat, ConsumerGroupHeartbeat]),
            SqlCommits(_) => vec![Api::SqlCommit],
            SqlWrites(_) => vec![Api::SqlWrite],
            TcpWrites(_) => vec![Api::TcpWrite],
            Calls(_) | Served => vec![Api::HttpRequest],
            Point(point) => vec![point.api],
            Program | Input | Dependency(_) | AnyBroker | Leader(_) | Brokers | Controller => Vec::new(),
        }
    }

    pub fn is_request(&self) -> bool {
        !self.apis().is_empty()
    }

    /// Returns true for requests that the program sends, or a command that works for it.
    pub fn is_own_request(&self) -> bool {
        self.is_request() && !matches!(self, Target::Served | Target::InputWrites)
    }

    pub fn route(&self) -> Option<&Route> {
        match self {
            Target::SqlCommits(route) | Target::SqlWrites(route) | Target::TcpWrites(route) => Some(route),
            _ => None,
        }
    }

    /// Returns the dependency or stub that gets its requests.
    pub fn receiver(&self) -> Option<&String> {
        match self {
            Target::Calls(stub) => Some(stub),
            Target::Point(point) => point.to.as_ref(),
            _ => self.route().map(|route| &route.to),
        }
    }

    pub fn topic(&self) -> Option<&String> {
        match self {
            Target::Writes(topic) | Target::Point(Point { topic, .. }) => topic.as_ref(),
            _ => None,
        }
    }

    pub fn group(&self) -> Option<&String> {
        match self {
            Target::Offsets(group) | Target::Commits(group) | Target::Heartbeats(group) => group.as_ref(),
            _ => None,
        }
    }

    /// Returns the same requests for any group.
    pub fn without_group(&self) -> Target {
        match self {
            Target::Offsets(_) => Target::Offsets(None),
            Target::Commits(_) => Target::Commits(None),
            Target::Heartbeats(_) => Target::Heartbeats(None),
            other => other.clone(),
        }
    }

    /// Returns a phrase such as `a write to invoices`.
    pub fn describe(&self) -> String {
        let noun = match self {
            Target::Point(point) => return point.to_string(),
            Target::Leader(topic) => return format!("the leader of {topic}-0"),
            Target::Dependency(name) => name,
            Target::Writes(_) | Target::SqlWrites(_) => "a write",
            Target::Offsets(_) => "a commit of offsets",
            Target::Commits(_) | Target::SqlCommits(_) => "a commit",
            Target::Heartbeats(_) => "a heartbeat",
            Target::Traffic | Target::Work | Target::TcpWrites(_) => "a request",
            Target::Calls(_) => "a call",
            Target::Served => "its response to a request",
            Target::Input | Target::InputWrites => "the input",
            Target::Program => "the program",
            Target::AnyBroker => "a broker",
            Target::Brokers => "each broker",
            Target::Controller => "the controller",
        };

        let mut text = noun.to_owned();
        text.extend(self.route().and_then(|route| route.from.as_ref()).map(|from| format!(" of {from}")));
        text.extend(self.group().map(|group| format!(" in the group {group}")));
        text.extend(self.receiver().or(self.topic()).map(|place| format!(" to {place}")));
        text
    }
}
