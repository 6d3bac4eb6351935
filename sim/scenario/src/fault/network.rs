//! The parts of the network that generated faults act on.

use serde_json::{Value, json};

use super::Hosts;
use super::step::without_nulls;
use crate::{Direction, LinkSettings};

/// The way in which a cut divides the hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CutShape {
    /// One node from all other nodes. Clients still reach it.
    FromNodes,
    /// A broker from the controllers.
    FromControllers,
    /// A host from the brokers.
    FromBrokers,
    FromOneBroker,
    /// Two nodes from each other. Both still reach the rest.
    BetweenTwoNodes,
    /// An arbitrary set of nodes from the other nodes.
    Split,
    /// Two data centres from each other.
    BetweenClusters,
}

/// The links between two sets of hosts.
#[derive(Clone, Debug, PartialEq)]
pub struct Links {
    pub sides: [Hosts; 2],
    pub direction: Direction,
}

/// Lookups of host names. `None` means all hosts.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Lookups {
    pub at: Option<Hosts>,
    pub of: Option<Hosts>,
}

impl Links {
    pub fn both_ways(sides: [Hosts; 2]) -> Links {
        Links { sides, direction: Direction::Both }
    }

    pub(super) fn cut_json(&self) -> Value {
        json!({ "between": self.sides, "direction": self.direction_word() })
    }

    /// Without `settings`, the links return to their initial ones.
    pub(super) fn link_json(&self, settings: Option<&LinkSettings>) -> Value {
        let LinkSettings { latency, bandwidth, loss, tail, connect, idle_timeout } =
            settings.cloned().unwrap_or_default();
        without_nulls(json!({
            "from": self.sides[0],
            "to": self.sides[1],
            "direction": self.direction_word(),
            "latency": latency.map(|range| range.to_string()),
            "loss": loss,
            "bandwidth": bandwidth.map(|bytes| format!("{}KiB/s", bytes as f64 / 1024.0)),
            "tail": tail.map(|(share, latency)| json!({ "share": share, "latency": latency.to_string() })),
            "connect": connect.map(|range| range.to_string()),
            "idle_timeout": idle_timeout.map(|time| time.to_string()),
            "default": settings.is_none().then_some(true),
        }))
    }

    fn direction_word(&self) -> &'static str {
        match self.direction {
            Direction::Both => "both",
            Direction::Forth => "forth",
            Direction::Back => "back",
        }
    }
}

impl Lookups {
    pub(super) fn to_json(&self, fault: &str) -> Value {
        without_nulls(json!({ "fault": fault, "at": self.at, "of": self.of }))
    }
}
