//! The clients of an audit, and how much they send.
//!
//! If it simulates more than 50 topics or about 400 partitions, the audit sends less. The interval between messages is
//! then a fifth of `--max-outage`, but at least 1 s and at most 4 s. A group's reported outage includes this interval,
//! because the group has nothing to read meanwhile.

use std::collections::{BTreeMap, BTreeSet};

use scenario::{Duration, Topic};
use serde_json::{Map, Value, json};

/// Keys for each partition: with this many, hardly any partition gets none.
const KEYS_PER_PARTITION: i32 = 10;
/// The lowest rate of a producer in a small cluster, in messages a second. It limits the precision of an outage's length.
const MIN_RATE: i32 = 4;
/// The total rate above which the traffic is reduced, because the time of a run is proportional to its messages.
const MAX_TOTAL_RATE: i32 = 200;
/// The longest time between two messages of a partition, in seconds. All values up to it divide a minute.
const MAX_INTERVAL_S: i32 = 4;
/// The fewest messages that a partition gets within the longest allowed outage.
const MESSAGES_PER_OUTAGE: f64 = 5.0;
/// How long the clients run before the fault, in seconds.
const WARM_UP_S: i32 = 5;

/// The wait for the next input is a part of every pause that is measured.
const MIN_TRANSACTIONS_PER_MINUTE: f64 = 60.0;
/// The name of the transactional client and of its group.
pub const TRANSACTIONAL: &str = "any-transaction";

/// The pace of the producers and consumers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Traffic {
    Full,
    /// Each partition gets one message in this many seconds, unless that is more than in `Full`.
    Reduced {
        interval_s: i32,
    },
}

impl Traffic {
    pub fn new(topics: &[Topic], max_outage: Duration) -> Traffic {
        if topics.iter().map(|topic| i64::from(full_rate(topic))).sum::<i64>() <= MAX_TOTAL_RATE.into() {
            return Traffic::Full;
        }
        let interval_s = (max_outage.as_secs_f64() / MESSAGES_PER_OUTAGE) as i32;
        Traffic::Reduced { interval_s: interval_s.clamp(1, MAX_INTERVAL_S) }
    }

    /// Returns the time from the start of the clients to the fault.
    pub(crate) fn warm_up(self) -> String {
        match self {
            Traffic::Full => format!("{WARM_UP_S}s"),
            // Every producer sends at the multiples of the interval. A fault just before one is measured in full.
            Traffic::Reduced { interval_s } => {
                format!("{}ms", (WARM_UP_S / interval_s + 1) * interval_s * 1000 - 100)
            }
        }
    }

    /// Returns a producer for each topic and a consumer for each group, with the defaults of Kafka's clients.
    pub fn clients<'a>(
        self,
        topics: impl Iterator<Item = &'a Topic>,
        groups: &BTreeMap<String, BTreeSet<String>>,
    ) -> Map<String, Value> {
        let mut clients = Map::new();
        for topic in topics {
            // Messages without keys would avoid the partitions that are down.
            let keys = KEYS_PER_PARTITION * topic.partitions;
            let producer = json!({ "topic": topic.name, "keys": keys, "rate": self.rate(topic) });
            clients.insert(writer(&topic.name), json!({ "producer": producer }));
        }
        for (group, topics) in groups {
            let mut config = json!({ "auto.offset.reset": "earliest", "fetch.min.bytes": 1 << 20 });
            if let Traffic::Reduced { interval_s } = self {
                // Each poll is followed by a commit of all partitions, so the number of polls must not grow with them.
                config["max.poll.records"] = json!(i32::MAX);
                config["fetch.max.wait.ms"] = json!(interval_s * 500);
            }
            // A consumer that waits for each commit stops reading when its group cannot store offsets.
            let consumer = json!({ "group": group, "topics": topics, "commit": "after", "restart": "1s", "config": config });
            clients.insert(reader(group), json!({ "consumer": consumer }));
        }
        clients
    }

    fn rate(self, topic: &Topic) -> String {
        match self {
            Traffic::Full => format!("{}/s", full_rate(topic)),
            Traffic::Reduced { interval_s } => {
                format!("{}/m", (topic.partitions * 60 / interval_s).min(full_rate(topic) * 60))
            }
        }
    }
}

/// Returns a client that copies one topic to the other in transactions, and a producer for it.
pub fn transactional_clients([input, output]: &[Topic; 2], max_outage: Duration) -> Map<String, Value> {
    let per_minute = (60.0 * MESSAGES_PER_OUTAGE / max_outage.as_secs_f64()).max(MIN_TRANSACTIONS_PER_MINUTE);
    let producer = json!({ "topic": input.name, "rate": format!("{per_minute:.0}/m") });
    // After a restart, a static member need not wait for the session of its predecessor.
    let config = json!({ "auto.offset.reset": "earliest", "group.instance.id": TRANSACTIONAL });
    let copier = json!({ "from": input.name, "to": output.name, "group": TRANSACTIONAL, "restart": "1s", "config": config });
    Map::from_iter([
        (writer(&input.name), json!({ "producer": producer })),
        (TRANSACTIONAL.to_owned(), json!({ "transactional": copier })),
    ])
}

/// Returns the messages a second for a topic of a small cluster.
fn full_rate(topic: &Topic) -> i32 {
    (topic.partitions / 2).max(MIN_RATE)
}

/// Returns the name of a topic's producer.
pub fn writer(topic: &str) -> String {
    format!("to-{topic}")
}

/// Returns the name of a group's consumer.
pub fn reader(group: &str) -> String {
    format!("in-{group}")
}
