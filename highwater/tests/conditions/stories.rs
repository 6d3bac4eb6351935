//! For each field, two runs at whose ends it differs. The values follow from the scenarios.

use scenario::condition::{Measurable, SubjectKind};
use serde_json::{Value, json};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Story {
    /// Ten messages are written, read and copied in two transactions.
    Calm,
    /// More of everything, and consumers that start late and are killed.
    Busy,
    /// A producer with `acks=1` meets every kind of trouble.
    Lossy,
    /// Two replicas and a controller are down, and the consumer has left.
    Degraded,
    PlannedFailover,
    SuddenFailover,
    /// The group continues at the end of the target's log.
    SkippingFailover,
    OneStart,
    TwoStarts,
}

/// `value` is the field's value in the first story. In the second it is `other`, or else a higher number. For a time or
/// a rate, `value` lies between the two.
pub struct Contrast {
    pub subject: Value,
    pub stories: [Story; 2],
    pub value: Value,
    pub other: Value,
}

pub fn contrast(field: &Measurable) -> Contrast {
    let (second, value, other) = values(field);
    let first = match second {
        Story::SuddenFailover | Story::SkippingFailover => Story::PlannedFailover,
        Story::TwoStarts => Story::OneStart,
        _ => Story::Calm,
    };
    Contrast { subject: subject(field), stories: [first, second], value, other }
}

fn subject(field: &Measurable) -> Value {
    use SubjectKind::*;
    match (field.subject, field.key) {
        (Partition, _) => json!({ "partition": "orders-0" }),
        (Client, "received" | "processed" | "received_rate") => json!({ "client": "reader" }),
        (Client, "committed" | "aborted") => json!({ "client": "copy" }),
        (Client, "printed") => json!({ "client": "describe" }),
        (Client, "starts") => json!({ "client": "app" }),
        (Client, "reacts") => json!({ "client": "worker" }),
        (Client, _) => json!({ "client": "shop" }),
        (Group, _) => json!({ "group": "billing" }),
        (Quorum, _) => json!({ "quorum": true }),
        (Node, _) => json!({ "node": "broker-3" }),
        (Intercept, _) => json!({ "intercept": "slow" }),
        (Mirror, _) => json!({ "mirror": "dc1->dc2" }),
        (Violation, _) => json!({}),
    }
}

fn values(field: &Measurable) -> (Story, Value, Value) {
    use Story::*;
    use SubjectKind::*;
    let above = |story, value: u32| (story, json!(value), Value::Null);
    let only_in = |story, word: &str| (story, Value::Null, json!(word));

    match (field.subject, field.key) {
        (Partition, "leader") => (Busy, json!(1), json!(3)),
        (Partition, "isr") => (Degraded, json!([3, 2, 1]), json!([1])),
        (Partition, "isr_size") => above(Busy, 3),
        (Partition, "elr") => (Degraded, json!([]), json!([3])),
        (Partition, "replicas") => (Busy, json!([1, 2, 3]), json!([3, 2, 1, 4])),
        (Partition, "leader_epoch" | "uncommitted") => above(Lossy, 0),
        (Partition, "same_log") => (Lossy, json!(true), json!(false)),
        (Partition, "log_end" | "high_watermark")
        | (Client, "sent" | "acked" | "received" | "processed")
        | (Group, "committed" | "processed") => above(Busy, 10),
        (Client, "failed" | "indefinite" | "lost" | "duplicated") => above(Lossy, 0),
        (Client, "committed") => above(Busy, 2),
        (Client, "aborted") | (Group, "lag" | "reprocessed" | "missed") => above(Busy, 0),
        (Client, "acked_rate" | "received_rate") => above(Busy, 5),
        (Client, "latency") => above(Busy, 500),
        (Client, "last_error") => (Degraded, json!("none"), json!("NOT_ENOUGH_REPLICAS")),
        (Client, "longest_outage") => above(Degraded, 5_000),
        (Client, "printed") => only_in(Busy, "ReplicationFactor: 4"),
        (Client, "starts") => above(TwoStarts, 1),
        (Client, "reacts") => only_in(TwoStarts, "exits"),
        (Group, "state") => (Degraded, json!("Stable"), json!("Empty")),
        (Group, "members" | "rebalances") | (Intercept, "hits") => above(Busy, 1),
        (Group, "assigned") => (Degraded, json!({ "reader": ["orders-0"] }), json!({ "reader": [] })),
        (Group, "longest_outage") => above(Busy, 5_000),
        (Quorum, "leader") => (Degraded, json!(101), json!([102, 103])),
        (Quorum, "epoch") => above(Degraded, 1),
        (Quorum, "voters") => (Degraded, json!([101]), json!([101, 102, 103])),
        (Quorum, "lag") => above(Degraded, 0),
        (Node, "state") => (Degraded, json!("running"), json!("down")),
        (Node, "event") => only_in(Busy, "SegmentsDeleted"),
        (Mirror, "copied") => above(SuddenFailover, 10),
        (
            Mirror,
            "behind" | "missing" | "duplicated" | "aborted" | "shifted" | "missing_at_failover" | "reread",
        ) => above(SuddenFailover, 0),
        (Mirror, "skipped") => above(SkippingFailover, 0),
        (Mirror, "write_pause" | "read_pause") => above(SuddenFailover, 35_000),
        (Violation, "violation") => only_in(Lossy, "lost-write"),
        (subject, key) => panic!("name two stories in which the field {key} of a {subject:?} differs"),
    }
}

impl Story {
    /// Returns the scenario, and the name of its variant.
    pub fn document(self) -> (Value, Option<&'static str>) {
        let cluster = include_str!("cluster.json");
        let mirror = include_str!("mirror.json");
        let program = include_str!("program.json");
        let (text, variant) = match self {
            Story::Calm => (cluster, None),
            Story::Busy => (cluster, Some("busy")),
            Story::Lossy => (cluster, Some("lossy")),
            Story::Degraded => (cluster, Some("degraded")),
            Story::PlannedFailover => (mirror, None),
            Story::SuddenFailover => (mirror, Some("sudden")),
            Story::SkippingFailover => (mirror, Some("skipping")),
            Story::OneStart => (program, None),
            Story::TwoStarts => (program, Some("twice")),
        };
        (serde_json::from_str(text).unwrap(), variant)
    }
}
