//! Answers the keys that a Kafka engineer would guess, where the format does the same thing in another way.
//!
//! A guess that is only another word for a key is among the synonyms in [`super::advice`].

use crate::syntax::schema::ObjectId;

const RACKS: &str =
    r#"each broker has its own rack, as in "brokers": { "1": { "rack": "a" }, "2": { "rack": "b" } }"#;
const MIN_ISR: &str = r#"Kafka's settings go into "config", as in "config": { "min.insync.replicas": 2 }"#;

/// An object, guesses of its keys with their words joined by dots, and the advice. The first row that fits is used.
#[rustfmt::skip]
const GUESSES: &[(ObjectId, &[&str], &str)] = &[
    (ObjectId::Scenario, &["racks", "zones"], RACKS),
    (ObjectId::Scenario, &["seed", "seeds"], "the command gives the seed: `highwater run FILE --seed 7`, or `highwater sweep FILE --seeds 1..100`"),
    (ObjectId::Scenario, &["duration"], r#"a run lasts as long as its steps, such as { "wait": "30s" }"#),
    (ObjectId::Scenario, &["assertions", "asserts", "checks", "expectations"], r#"a step "expect" checks one moment, "finally" the end, and "invariants" the whole run"#),
    (ObjectId::Cluster, &["rack", "racks", "zone", "zones"], RACKS),
    (ObjectId::Cluster, &["zookeeper", "zookeepers", "zk", "kraft"], r#"every cluster uses KRaft, and "controllers" gives the size of its quorum"#),
    (ObjectId::Cluster, &["min.isr"], MIN_ISR),
    (ObjectId::Topic, &["min.isr"], MIN_ISR),
    (ObjectId::Topic, &["compact", "compacted", "compaction"], r#"Kafka's settings go into "config", as in "config": { "cleanup.policy": "compact" }"#),
    (ObjectId::Step, &["produce", "producer", "publish"], concat!(
        r#"a producer is a client, which sends while the steps run: "clients": { "shop": { "producer": { "topic": "orders" } } }"#,
        "\n",
        r#"to send single messages, give the producer "count": 0, and write the step { "send": "A" }"#,
    )),
    (ObjectId::Step, &["consume", "consumer", "poll", "subscribe"], r#"a consumer is a client, which reads while the steps run: "clients": { "billing": { "consumer": { "topics": ["orders"], "group": "billing" } } }"#),
    (ObjectId::Step, &["delay"], r#"did you mean "wait"? It lets virtual time pass. To delay the network, use "link""#),
    (ObjectId::Step, &["reassign", "reassignment"], r#"a step "command" runs Kafka's tools, and kafka-reassign-partitions moves replicas"#),
    (ObjectId::Step, &["elect", "election"], r#"a step "command" runs Kafka's tools, and kafka-leader-election elects a leader"#),
    (ObjectId::Step, &["config", "configs", "configure", "reconfigure"], r#"a step "command" runs Kafka's tools, and kafka-configs changes a setting"#),
    (ObjectId::Step, &["add.partitions", "drop.topic"], r#"a step "command" runs Kafka's tools, and kafka-topics changes topics"#),
    (ObjectId::Step, &["add.broker", "add.node", "scale"], r#"give the new broker "start": "later" in the cluster, and write the step { "start": "broker-4" }"#),
    (ObjectId::Step, &["rebalance"], r#"a group rebalances when a member joins or leaves: "start", "stop" or "kill" a consumer"#),
    (ObjectId::Step, &["upgrade", "downgrade"], r#"on Apache Kafka (--kafka), a step can change the release: { "roll": "brokers", "kafka": "4.3.1" }"#),
    (ObjectId::Step, &["drop"], r#""cut" drops all traffic between hosts, "link" a share of the packets, and "intercept" single requests"#),
];

/// Returns the advice on a guessed key of `object`. `dotted` is the key's words, joined by dots.
pub(super) fn advice_on(object: ObjectId, dotted: &str) -> Option<&'static str> {
    let row = GUESSES.iter().find(|(owner, guesses, _)| *owner == object && guesses.contains(&dotted));
    row.map(|(.., advice)| *advice)
}
