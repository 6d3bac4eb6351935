//! The conditions for which generated steps wait.

use serde_json::{Value, json};

use super::Hosts;
use crate::condition::Reaction;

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
    NotStopping(Hosts),
    /// `None` means that the partition has no leader.
    Leader {
        partition: String,
        leader: Option<Hosts>,
    },
    LedBy {
        partition: String,
        broker: i32,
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
    /// Each partition of the topic has exactly this many replicas in sync.
    TopicIsr {
        topic: String,
        size: usize,
    },
    TopicHasLeaders {
        topic: String,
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
    Stable {
        group: String,
    },
    LagAtMost {
        group: String,
        lag: i64,
    },
    Sent {
        client: String,
        at_least: u32,
    },
    Acked {
        client: String,
        at_least: u32,
    },
    /// The client has got an acknowledgement in the last second.
    GetsAcks {
        client: String,
    },
    /// The client has received a message.
    Received {
        client: String,
    },
    /// The program shows one of the reactions.
    Reacts {
        client: String,
        reactions: Vec<Reaction>,
    },
    /// The opposite of [`Reaction::Exits`].
    NoExit {
        client: String,
    },
    /// A mirror has copied everything of a flow, such as `dc1->dc2`.
    Mirrored {
        flow: String,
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
            Until::NotStopping(nodes) => json!({ "node": nodes, "state": { "not": "stopping" } }),
            Until::Leader { partition, leader } => {
                json!({ "partition": partition, "leader": leader.clone().unwrap_or("none".into()) })
            }
            Until::LedBy { partition, broker } => json!({ "partition": partition, "leader": broker }),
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
            Until::TopicIsr { topic, size } => json!({ "topic": topic, "isr_size": size }),
            Until::TopicHasLeaders { topic } => json!({ "topic": topic, "leader": { "not": "none" } }),
            Until::SameLog { partition, is_same } => json!({ "partition": partition, "same_log": is_same }),
            Until::Written { partition } => {
                json!({ "partition": partition, "high_watermark": { "at_least": 1 } })
            }
            Until::Committed { group } => json!({ "group": group, "committed": { "at_least": 1 } }),
            Until::Stable { group } => json!({ "group": group, "state": "Stable" }),
            Until::LagAtMost { group, lag } => json!({ "group": group, "lag": { "at_most": lag } }),
            Until::Sent { client, at_least } => json!({ "client": client, "sent": { "at_least": at_least } }),
            Until::Acked { client, at_least } => {
                json!({ "client": client, "acked": { "at_least": at_least } })
            }
            Until::GetsAcks { client } => {
                json!({ "client": client, "acked_rate": { "at_least": "1/s", "over": "1s" } })
            }
            Until::Received { client } => json!({ "client": client, "received": { "at_least": 1 } }),
            Until::Reacts { client, reactions } => {
                let names: Vec<&str> = reactions.iter().map(|reaction| reaction.name()).collect();
                json!({ "client": client, "reacts": names })
            }
            Until::NoExit { client } => {
                json!({ "client": client, "reacts": { "not": Reaction::Exits.name() } })
            }
            Until::Mirrored { flow } => json!({ "mirror": flow, "behind": 0 }),
        }
    }
}
