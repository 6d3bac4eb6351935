//! Generates scenarios with two clusters and a mirror, with or without authentication and ACLs.
//!
//! The settings of the clusters vary less than in other scenarios. What varies is the mirror's mode, policy and intervals,
//! what happens to the topics that it copies, the faults, and whether the clients fail over.

use scenario::fault::{Action, Fault, FaultKind, GeneratedStep, Hosts, Links, ToolRun, Until};
use scenario::{Direction, Duration, DurationRange};
use serde_json::{Map, Value, json};

use super::rng::GeneratorRng;

/// One seed in this many has a mirror.
const ODDS: usize = 8;
const IDENTITY_POLICY: &str = "org.apache.kafka.connect.mirror.IdentityReplicationPolicy";
const CLUSTERS: [&str; 2] = ["dc1", "dc2"];
const TOPICS: [&str; 3] = ["a", "b", "c"];

/// Returns the scenario file of a seed, if the seed is one of those with a mirror.
pub fn generate(seed: u64) -> Option<Value> {
    let mut rng = GeneratorRng::for_purpose(seed, "mirror");
    if !rng.one_in(ODDS) {
        return None;
    }
    let mut generator = MirrorGenerator {
        brokers: [(); 2].map(|()| *rng.weighted(&[(1, 1), (3, 3)])),
        partitions: rng.between(1, 4),
        identity: rng.one_in(3),
        exactly_once: rng.one_in(3),
        destructive: rng.one_in(4),
        secured: rng.one_in(2),
        rng,
    };
    let clusters = [0, 1].map(|index| generator.cluster(index));
    let latency = generator.rng.log_uniform(1, 80);
    let mut document = json!({
        "title": "Drawn by explore",
        "clusters": { "dc1": clusters[0], "dc2": clusters[1] },
        "links": [{ "between": CLUSTERS, "latency": format!("{latency}ms..{}ms", 2 * latency) }],
        "clients": generator.clients(),
        "steps": Vec::from_iter(generator.steps().iter().map(GeneratedStep::to_json)),
        "finally": { "restore": true, "within": "10m" },
        "limit": "2h",
    });

    scenario::allow_possible_harm(&mut document);
    Some(document)
}

struct MirrorGenerator {
    rng: GeneratorRng,
    /// The number of brokers of each cluster.
    brokers: [i64; 2],
    /// The number of partitions of each topic.
    partitions: i64,
    /// True for `IdentityReplicationPolicy`.
    identity: bool,
    exactly_once: bool,
    /// True if faults may destroy committed records, after which the mirror need not catch up.
    destructive: bool,
    /// True if both clusters have users and ACLs.
    secured: bool,
}

impl MirrorGenerator {
    fn cluster(&mut self, index: usize) -> Value {
        let brokers = self.brokers[index];
        let topics: Vec<Value> = TOPICS.iter().map(|name| self.topic(name, brokers)).collect();
        let mut cluster = json!({
            "brokers": brokers,
            "controllers": *self.rng.weighted(&[(3, 1), (1, 3)]),
            "config": {
                "broker.session.timeout.ms": 3_000, "broker.heartbeat.interval.ms": 500,
                "replica.lag.time.max.ms": 4_000, "min.insync.replicas": brokers.min(2),
                "offsets.topic.num.partitions": 2, "transaction.state.log.num.partitions": 2,
                "log.retention.check.interval.ms": 1_000, "log.cleaner.backoff.ms": 1_000,
                "group.initial.rebalance.delay.ms": 0,
            },
            "topics": topics,
        });
        if self.secured {
            cluster["security"] = self.security();
        }
        cluster
    }

    fn topic(&mut self, name: &str, brokers: i64) -> Value {
        let config = match self.rng.below(8) {
            0 => {
                json!({ "cleanup.policy": "compact", "segment.ms": 2_000, "min.cleanable.dirty.ratio": 0.1 })
            }
            1 => json!({ "retention.ms": self.rng.log_uniform(3_000, 30_000), "segment.ms": 2_000 }),
            2 => json!({ "compression.type": self.rng.pick(&["gzip", "lz4"]) }),
            3 => json!({ "message.timestamp.type": "LogAppendTime" }),
            _ => json!({}),
        };
        json!({ "name": name, "partitions": self.partitions, "replication_factor": brokers, "config": config })
    }

    /// Gives each client a user that may do what it needs in either cluster.
    fn security(&mut self) -> Value {
        let mut acls = vec![
            json!({ "principal": "User:writer", "allow": ["Write"], "topic": "a" }),
            json!({ "principal": "User:writer", "allow": ["Write"], "topic": "b" }),
            json!({ "principal": "User:reader", "allow": ["Read"], "topic": "*", "group": "*" }),
            json!({ "principal": "User:reader", "allow": ["Write"], "topic": "c", "transactional_id": "*" }),
            json!({ "principal": "User:mirror", "allow": ["All"], "topic": "*", "group": "*", "transactional_id": "*" }),
            json!({ "principal": "User:mirror", "allow": ["Describe", "Alter"], "cluster": true }),
        ];
        if self.rng.one_in(2) {
            acls.push(json!({ "principal": "User:writer", "deny": ["Read"], "topic": "a" }));
        }
        let users =
            json!({ "writer": "writer-secret", "reader": "reader-secret", "mirror": "mirror-secret" });
        json!({ "mechanism": self.rng.pick(&["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]), "users": users, "acls": acls })
    }

    fn clients(&mut self) -> Value {
        let mut all = Map::new();
        for (name, topic) in [("producer-a", "a"), ("producer-b", "b")] {
            let config = match self.rng.below(6) {
                0 => json!({ "acks": 1, "enable.idempotence": false }),
                1 => json!({ "enable.idempotence": false }),
                _ => json!({}),
            };
            let (rate, keys) = (format!("{}/s", self.rng.log_uniform(5, 200)), self.rng.log_uniform(1, 100));
            let producer = json!({ "topic": topic, "rate": rate, "keys": keys, "config": config });
            all.insert(name.to_owned(), json!({ "producer": self.placed(producer, "writer") }));
        }
        let copier = json!({
            "from": "b", "to": "c", "group": "copiers", "transaction_size": self.rng.log_uniform(20, 200),
            "abort_every": self.rng.pick(&[0, 2, 5]), "config": { "auto.offset.reset": "earliest" },
        });
        all.insert("copier".to_owned(), json!({ "transactional": self.placed(copier, "reader") }));
        let consumer = json!({
            "topics": ["a", "c"], "group": "readers", "instances": self.rng.between(1, 2),
            "processing": format!("{}ms", self.rng.between(0, 2)), "commit": self.rng.pick(&["auto", "after"]),
            "config": {
                "auto.offset.reset": "earliest", "session.timeout.ms": 6_000, "heartbeat.interval.ms": 1_000,
                "isolation.level": self.rng.pick(&["read_committed", "read_uncommitted"]),
            },
        });
        all.insert("consumer".to_owned(), json!({ "consumer": self.placed(consumer, "reader") }));
        let mut mirror =
            json!({ "location": self.rng.pick(&CLUSTERS), "restart": "2s", "properties": self.properties() });
        if self.secured {
            mirror["user"] = json!("mirror");
        }
        all.insert("mm".to_owned(), json!({ "mirror": mirror }));
        Value::Object(all)
    }

    fn placed(&self, mut client: Value, user: &str) -> Value {
        client["cluster"] = json!("dc1");
        if self.secured {
            client["user"] = json!(user);
        }
        client
    }

    fn properties(&mut self) -> Value {
        let mut properties = json!({
            "clusters": "dc1, dc2",
            "dc1->dc2.enabled": true,
            // With the identity policy, both directions are an endless loop.
            "dc2->dc1.enabled": !self.identity && self.rng.one_in(3),
            "emit.heartbeats.enabled": self.rng.one_in(2),
            "sync.group.offsets.enabled": !self.rng.one_in(4),
            "offset.lag.max": self.rng.log_uniform(0, 200),
            "dc2.offset.flush.interval.ms": self.rng.log_uniform(200, 60_000),
            "offset.storage.partitions": self.rng.between(1, 3),
            "offset-syncs.topic.location": self.rng.pick(&["source", "target"]),
            "dc1.consumer.isolation.level": self.rng.pick(&["read_committed", "read_uncommitted"]),
        });
        for timer in [
            "refresh.topics",
            "refresh.groups",
            "emit.checkpoints",
            "sync.group.offsets",
            "sync.topic.configs",
        ] {
            properties[format!("{timer}.interval.seconds")] = json!(self.rng.log_uniform(1, 10));
        }
        let internal = ["checkpoints.topic.", "heartbeats.topic.", "offset-syncs.topic."];
        for prefix in
            ["", "offset.storage.", "status.storage.", "config.storage."].into_iter().chain(internal)
        {
            properties[format!("{prefix}replication.factor")] = json!(self.brokers[0].min(self.brokers[1]));
        }
        if self.identity {
            properties["replication.policy.class"] = json!(IDENTITY_POLICY);
        }
        if self.exactly_once {
            properties["dc2.exactly.once.source.support"] = json!("enabled");
        }
        properties
    }

    fn steps(&mut self) -> Vec<GeneratedStep> {
        let mut steps = vec![wait(10)];
        for _ in 0..self.rng.between(1, 4) {
            steps.extend(self.disturbance());
        }
        if self.rng.one_in(2) {
            steps.extend(self.failover());
        }
        if !self.destructive {
            // As in Kafka, a task whose transaction has timed out stays down until the process is restarted.
            if self.exactly_once {
                steps.push(wait(90));
                steps.extend(Fault::Kill("mm".into()).steps());
            }
            let writers = Hosts::list(["producer-a", "producer-b", "copier"]);
            steps.push(Action::Stop { processes: writers, waits: true }.into());
            let mirrored = Until::Mirrored { flow: "dc1->dc2".to_owned() };
            steps.push(Action::ExpectWithin(mirrored, Duration::from_secs(600)).into());
        }
        steps
    }

    fn disturbance(&mut self) -> Vec<GeneratedStep> {
        let lasts = GeneratedStep::from(Action::Wait(self.rng.duration(100, 40_000)));
        match self.rng.below(if self.secured { 7 } else { 6 }) {
            // The mirror restarts by itself.
            0 => [Fault::Kill("mm".into()).steps(), vec![wait(10)]].concat(),
            1 => {
                let pause = Fault::Pause("mm".into());
                [pause.steps(), vec![lasts, pause.repair().into()]].concat()
            }
            2 => {
                let direction = *self.rng.pick(&[Direction::Both, Direction::Forth, Direction::Back]);
                let sides = ["mm".into(), format!("{}/brokers", self.rng.pick(&CLUSTERS)).into()];
                let cut = Fault::CutLinks { links: Links { sides, direction }, resets: false, jams: false };
                [cut.steps(), vec![lasts, Action::HealAll.into()]].concat()
            }
            6 => {
                let acl = "--allow-principal User:writer --operation Write --topic a --force";
                let change = |action: &str| {
                    let line = format!("kafka-acls --bootstrap-server dc1:9092 {action} {acl}");
                    Action::Command(ToolRun::new(line)).into()
                };
                vec![change("--remove"), lasts, change("--add")]
            }
            _ => vec![self.chaos().into(), wait(30)],
        }
    }

    fn chaos(&mut self) -> Action {
        use FaultKind::*;
        let mut faults = vec![(Kill, 3), (Stop, 2), (Pause, 1), (Cut, 2), (Link, 1)];
        if self.destructive {
            faults.extend([(PowerOff, 3), (UncleanElection, 1)]);
        }
        let span = Duration::from_secs(self.rng.between(5, 40) as u64);
        Action::Chaos { span, every: DurationRange::millis(500, 5_000), faults }
    }

    fn failover(&mut self) -> Vec<GeneratedStep> {
        let topics: &[&str] = if self.identity { &["a", "c"] } else { &["a", "dc1.a", "dc1.c"] };
        let topics = topics.iter().map(|topic| (*topic).to_owned()).collect();
        let move_over = |client: &str, topics| Action::StartOn {
            client: client.into(),
            cluster: "dc2".to_owned(),
            topics,
        };
        let cut =
            Fault::Cut(["dc1/brokers".into(), Hosts::list(["dc2/brokers", "mm", "producer-a", "consumer"])]);

        let mut steps = cut.steps();
        steps.push(Action::Wait(self.rng.duration(100, 10_000)).into());
        steps.extend(Fault::Kill(Hosts::list(["producer-a", "consumer"])).steps());
        steps.push(move_over("producer-a", None).into());
        steps.push(move_over("consumer", Some(topics)).into());
        steps.extend([wait(15), cut.repair().into()]);
        steps
    }
}

fn wait(seconds: u64) -> GeneratedStep {
    Action::Wait(Duration::from_secs(seconds)).into()
}
