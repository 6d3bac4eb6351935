//! The scenario of `highwater test` for each seed: a cluster, the input, the program, and a few faults.

use serde_json::{Value, json};

use super::faults::{Fault, FaultKind};
use super::part::{Draft, Feed, Sink, Source};
use super::setup::{BROKERS, STDOUT, Setup};

/// The producer of the steady input, and that of [`FaultKind::Backlog`].
pub const SHOP: &str = "shop";
pub const BACKLOG: &str = "backlog";
/// The client that copies the input in transactions, and the topic that it reads, for [`FaultKind::AbortedInput`].
pub const UPSTREAM: &str = "upstream";
const UPSTREAM_TOPIC: &str = "highwater-upstream";

impl Setup {
    /// Returns the scenario with these faults.
    pub fn document(&self, faults: &[Fault]) -> Value {
        let has = |kind: FaultKind| faults.iter().any(|fault| fault.kind == kind);
        let feeds = self.feeds(has(FaultKind::Backlog));
        let mut topics = self.topics.clone();
        let mut clients = json!({});
        for feed in &feeds {
            let Source::Topic(topic) = &feed.source else { continue };
            let upstream_topic = numbered(UPSTREAM_TOPIC, feed.source_index);
            let mut producer = feed.pacing();
            producer["topic"] = json!(if has(FaultKind::AbortedInput) { &upstream_topic } else { topic });
            clients[&feed.name] = json!({ "producer": producer });
            if has(FaultKind::AbortedInput) && !topics.contains(&upstream_topic) {
                clients[numbered(UPSTREAM, feed.source_index)] = upstream(&upstream_topic, topic);
                topics.push(upstream_topic);
            }
        }
        clients[&self.name] = self.program();
        let mut steps: Vec<Value> = faults.iter().flat_map(|fault| fault.steps.clone()).collect();
        // The program must also cope with the input after the last fault. One without input needs time to finish.
        steps.push(json!({ "wait": if self.has_input() && !faults.is_empty() { "3s" } else { "15s" } }));
        let assignment = json!([[1, 2, 3], [2, 3, 1], [3, 1, 2]]);
        let topics: Vec<Value> =
            topics.iter().map(|name| json!({ "name": name, "assignment": assignment })).collect();
        let document = json!({
            "title": format!("{}: {}", self.name, self.promise()),
            "cluster": { "brokers": BROKERS.len(), "config": cluster_config() },
            "topics": topics,
            "clients": clients,
            "steps": steps,
            "finally": { "restore": true, "within": "60s" },
        });
        let mut draft = Draft { setup: self, feeds, document };
        self.parts().for_each(|part| part.edit(&mut draft));
        draft.document
    }

    fn feeds(&self, has_backlog: bool) -> Vec<Feed> {
        let mut feeds = Vec::new();
        for (source_index, source) in self.from.iter().enumerate() {
            let name = match source {
                Source::Topic(_) => numbered(SHOP, source_index),
                Source::Requests(client) => client.clone(),
            };
            let steady = Feed {
                name,
                source: source.clone(),
                source_index,
                index: 2 * source_index,
                rate: format!("{}/s", self.rate),
                count: None,
                starts_later: false,
            };
            let backlog = has_backlog.then(|| Feed {
                name: numbered(BACKLOG, source_index),
                index: steady.index + 1,
                rate: "3000/s".to_owned(),
                count: Some(600),
                starts_later: true,
                ..steady.clone()
            });
            feeds.push(steady);
            feeds.extend(backlog);
        }
        feeds
    }

    fn program(&self) -> Value {
        let mut program = json!({ "command": self.command, "restart": "1s" });
        if !self.env.is_empty() {
            program["env"] = self.env.clone().into();
        }
        if self.instances > 1 {
            program["instances"] = self.instances.into();
        }
        if self.has_delivery() {
            program["delivery"] = self.delivery();
        }
        json!({ "program": program })
    }

    fn delivery(&self) -> Value {
        let mut delivery = json!({});
        if self.has_input() {
            delivery["from"] = one_or_list(self.from.iter().map(|source| match source {
                Source::Topic(topic) => json!(topic),
                Source::Requests(client) => json!({ "requests": client }),
            }));
        }
        delivery["to"] = one_or_list(self.to.iter().map(|sink| match sink {
            Sink::Topic(topic) => json!(topic),
            Sink::Stdout => json!(STDOUT),
            Sink::Command(command) => json!({ "command": command }),
            Sink::Requests(stub) => json!({ "requests": stub }),
        }));
        delivery["guarantee"] = self.guarantee.as_str().into();
        if self.ordered {
            delivery["ordered"] = true.into();
        }
        if let Some(only) = &self.only {
            delivery["only"] = only.as_str().into();
        }
        delivery
    }
}

/// Returns the name of a client or topic that exists once for each source: `shop`, `shop2` and so on.
pub fn numbered(name: &str, source_index: usize) -> String {
    if source_index == 0 { name.to_owned() } else { format!("{name}{}", source_index + 1) }
}

pub fn one_or_list(values: impl Iterator<Item = Value>) -> Value {
    let mut values: Vec<Value> = values.collect();
    if values.len() == 1 { values.remove(0) } else { values.into() }
}

/// Returns the settings of a durable cluster, with few internal partitions and short waits so that runs are short.
fn cluster_config() -> Value {
    json!({
        "auto.create.topics.enable": true,
        "default.replication.factor": 3,
        "min.insync.replicas": 2,
        "num.partitions": 3,
        "offsets.topic.num.partitions": 3,
        "transaction.state.log.num.partitions": 3,
        "group.initial.rebalance.delay.ms": 500,
        "broker.heartbeat.interval.ms": 1000,
        "broker.session.timeout.ms": 5000,
    })
}

fn upstream(from: &str, to: &str) -> Value {
    json!({ "transactional": {
        "from": from, "to": to, "group": from, "transaction_size": 10, "abort_every": 3,
        "restart": "1s", "config": { "auto.offset.reset": "earliest" },
    } })
}
