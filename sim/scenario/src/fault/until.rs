//! The conditions for which generated steps wait.

use serde_json::{Value, json};

use super::Hosts;

/// A state of a run. A partition is named as in `orders-0`.
#[derive(Clone, Debug, PartialEq)]
pub enum Until {
    /// An intercept has acted on at least this many requests.
    Hits {
        intercept: String,
        at_least: u64,
    },
    /// Any node has reported this event.
    Event(&'static str),
    ActiveController,
    Running(Hosts),
    /// `None` means that the partition has no leader.
    Leader {
        partition: String,
        leader: Option<Hosts>,
    },
    AnyLeader {
        partition: String,
    },
    IsrAtLeast {
        partition: String,
        size: usize,
    },
    IsrAtMost {
        partition: String,
        size: usize,
    },
    /// Each partition of the topic.
    TopicIsrAtLeast {
        topic: String,
        size: usize,
    },
    SameLog {
        partition: String,
        is_same: bool,
    },
    /// The partition has a committed record.
    Written {
        partition: String,
    },
    /// The group has committed an offset.
    Committed {
        group: String,
    },
}

impl Until {
    pub(super) fn to_json(&self) -> Value {
        match self {
            Until::Hits { intercept, at_least } => {
                json!({ "intercept": intercept, "hits": { "at_least": at_least } })
            }
            Until::Event(name) => json!({ "event": name }),
            Until::ActiveController => json!({ "quorum": true, "leader": { "not": "none" } }),
            Until::Running(nodes) => json!({ "node": nodes, "state": "running" }),
            Until::Leader { partition, leader } => {
                json!({ "partition": partition, "leader": leader.clone().unwrap_or("none".into()) })
            }
            Until::AnyLeader { partition } => json!({ "partition": partition, "leader": { "not": "none" } }),
            Until::IsrAtLeast { partition, size } => {
                json!({ "partition": partition, "isr_size": { "at_least": size } })
            }
            Until::IsrAtMost { partition, size } => {
                json!({ "partition": partition, "isr_size": { "at_most": size } })
            }
            Until::TopicIsrAtLeast { topic, size } => {
                json!({ "topic": topic, "isr_size": { "at_least": size } })
            }
            Until::SameLog { partition, is_same } => json!({ "partition": partition, "same_log": is_same }),
            Until::Written { partition } => {
                json!({ "partition": partition, "high_watermark": { "at_least": 1 } })
            }
            Until::Committed { group } => json!({ "group": group, "committed": { "at_least": 1 } }),
        }
    }
}
