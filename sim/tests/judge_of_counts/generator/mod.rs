//! Draws small scenarios in which offsets and topic names are used again, and records disappear in every way.
//!
//! A scenario is a few episodes, each of which begins and ends with all processes running. One episode may happen in the
//! middle of another: for example, a topic is created again while its consumer is paused.

mod waiting;

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use serde_json::{Value, json};

/// The topic of the plain producers.
pub const INPUT: &str = "orders";
/// The topic of the transactional client.
pub const OUTPUT: &str = "invoices";
/// The mirror's copy of [`INPUT`].
pub const COPY: &str = "dc1.orders";
pub const COPIER: &str = "copier";
pub const MIRROR: &str = "mm";
const CONSUMER: &str = "app";
const GROUP: &str = "billing";

/// From this number on, draws have more elections, disk faults and removals, which meet more often.
pub const FIRST_HARSH_DRAW: u64 = 1_000_000;
/// From this number on, draws are those of [`waiting`].
pub const FIRST_WAITING_DRAW: u64 = 2_000_000;

/// Long enough for the controller to fence a broker, and for a leader to shrink its ISR.
const UNTIL_NOTICED: &str = "2s";

pub struct GroupPlan {
    pub name: &'static str,
    pub client: &'static str,
    pub topic: &'static str,
}

/// A scenario, and what the judge needs to know of it.
pub struct Plan {
    pub document: Value,
    pub groups: Vec<GroupPlan>,
    pub has_mirror: bool,
    pub has_compaction: bool,
}

impl Plan {
    pub fn never_commits(&self) -> bool {
        self.document["clients"][CONSUMER]["consumer"]["commit"] == "none"
    }
}

/// A drawn topic. Its replicas are on the brokers 1 and 2, so that broker 3 keeps the coordinators' data.
#[derive(Clone)]
struct Topic {
    name: &'static str,
    partitions: usize,
    config: Value,
}

struct Generator {
    random: ChaCha8Rng,
    is_harsh: bool,
    has_mirror: bool,
    has_copier: bool,
    topics: Vec<Topic>,
    /// The number of commands so far.
    commands: usize,
}

pub fn draw(number: u64) -> Plan {
    let random = ChaCha8Rng::seed_from_u64(number);
    let mut generator = Generator {
        random,
        is_harsh: (FIRST_HARSH_DRAW..FIRST_WAITING_DRAW).contains(&number),
        has_mirror: false,
        has_copier: false,
        topics: Vec::new(),
        commands: 0,
    };
    if number >= FIRST_WAITING_DRAW {
        return generator.waiting_plan();
    }

    generator.has_mirror = generator.one_in(5);
    generator.has_copier = !generator.has_mirror && generator.sometimes();
    generator.plan()
}

impl Generator {
    fn below(&mut self, count: usize) -> usize {
        self.random.next_u32() as usize % count
    }

    fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    /// Decides on a complication.
    fn sometimes(&mut self) -> bool {
        self.one_in(if self.is_harsh { 2 } else { 4 })
    }

    fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())].clone()
    }

    fn plan(&mut self) -> Plan {
        let names: &[&str] = if self.has_copier { &[INPUT, OUTPUT] } else { &[INPUT] };
        self.topics = names.iter().map(|name| self.topic(name)).collect();
        let consumed = self.pick(names);
        let mut groups = vec![GroupPlan { name: GROUP, client: CONSUMER, topic: consumed }];
        if self.has_copier {
            groups.push(GroupPlan { name: "copying", client: COPIER, topic: INPUT });
        }

        let clients = self.clients(consumed);
        let mut steps = vec![json!({ "wait": "2s" })];
        let episodes = if self.is_harsh { 2 + self.below(2) } else { 1 + self.below(3) };
        for _ in 0..episodes {
            steps.extend(self.episode(consumed));
            steps.push(self.short_wait());
        }
        steps.extend(self.ending());

        let mut document = json!({ "clients": clients, "steps": steps, "finally": { "within": "8s" } });
        let topics: Vec<Value> = self.topics.iter().map(Topic::declaration).collect();
        if self.has_mirror {
            let source = json!({ "brokers": 3, "config": node_config(3), "topics": topics });
            document["clusters"] =
                json!({ "dc1": source, "dc2": { "brokers": 2, "config": node_config(2) } });
        } else {
            document["cluster"] = json!({ "brokers": 3, "config": node_config(3) });
            document["topics"] = topics.into();
        }
        Plan { document, groups, has_mirror: self.has_mirror, has_compaction: self.has_compaction() }
    }

    // --- topics and clients

    fn topic(&mut self, name: &'static str) -> Topic {
        let mut config = match self.below(if self.is_harsh { 3 } else { 6 }) {
            0 => json!({ "retention.ms": self.pick(&[1500, 4000]), "segment.ms": 700 }),
            1 => {
                json!({ "cleanup.policy": "compact", "segment.ms": 700, "min.cleanable.dirty.ratio": 0.01 })
            }
            _ => json!({}),
        };
        config["unclean.leader.election.enable"] = (!self.one_in(if self.is_harsh { 6 } else { 4 })).into();
        Topic { name, partitions: self.pick(&[1, 1, 2]), config }
    }

    fn has_compaction(&self) -> bool {
        self.topics.iter().any(|topic| topic.config["cleanup.policy"] == "compact")
    }

    fn clients(&mut self, consumed: &str) -> Value {
        let mut clients = json!({ "shop": self.producer(), CONSUMER: self.consumer(consumed) });
        if self.one_in(5) {
            clients["till"] = self.producer();
        }
        if self.has_copier {
            clients[COPIER] = self.copier();
        }
        if self.has_mirror {
            for client in clients.as_object_mut().unwrap().values_mut() {
                client.as_object_mut().unwrap().values_mut().for_each(|it| it["cluster"] = "dc1".into());
            }
            clients[MIRROR] = self.mirror();
        }
        clients
    }

    fn producer(&mut self) -> Value {
        let mut config = self.pick(&[
            json!({ "acks": 0 }),
            json!({ "acks": 1 }),
            json!({ "acks": 1 }),
            json!({ "acks": "all", "enable.idempotence": false }),
            json!({ "acks": "all" }),
            json!({ "acks": "all" }),
        ]);
        config["request.timeout.ms"] = 1000.into();
        config["delivery.timeout.ms"] = self.pick(&[2000, 8000]).into();
        config["max.block.ms"] = 2000.into();
        config["metadata.max.age.ms"] = 1000.into();

        // Without keys, a producer stays on one partition. With more keys than messages, nothing is replaced.
        let keys = if self.has_compaction() { self.pick(&[3, 20]) } else { self.pick(&[0, 1000, 1000]) };
        let rate = self.pick(&["4/s", "10/s"]);
        let count = self.pick(&[40, 200, 200]);
        json!({ "producer": { "topic": INPUT, "rate": rate, "count": count, "keys": keys, "size": 16, "config": config } })
    }

    fn consumer(&mut self, topic: &str) -> Value {
        let mut config = json!({
            "auto.offset.reset": self.pick(&["earliest", "earliest", "latest"]),
            "isolation.level": self.pick(&["read_committed", "read_uncommitted"]),
            "auto.commit.interval.ms": self.pick(&[500, 3000]),
            "request.timeout.ms": 2000,
            "metadata.max.age.ms": self.pick(&[1000, 300_000]),
        });
        if self.one_in(3) {
            config["group.protocol"] = "consumer".into();
        } else {
            config["session.timeout.ms"] = self.pick(&[2000, 6000]).into();
            config["heartbeat.interval.ms"] = 500.into();
        }
        json!({ "consumer": {
            "topics": [topic], "group": GROUP, "config": config,
            "instances": self.pick(&[1, 1, 1, 2]),
            "processing": self.pick(&["0s", "20ms", "90ms"]),
            "commit": self.pick(&["auto", "auto", "before", "after"]),
        } })
    }

    fn copier(&mut self) -> Value {
        json!({ "transactional": {
            "from": INPUT, "to": OUTPUT, "group": "copying", "restart": "1s",
            "transaction_size": self.pick(&[2, 5]),
            "abort_every": self.pick(&[0, 3]),
            "config": {
                "auto.offset.reset": "earliest", "transaction.timeout.ms": 3000, "request.timeout.ms": 1000,
                "session.timeout.ms": 2000, "heartbeat.interval.ms": 500, "max.block.ms": 4000,
            },
        } })
    }

    fn mirror(&mut self) -> Value {
        let mut properties = json!({
            "clusters": "dc1, dc2", "dc1->dc2.enabled": true, "topics": INPUT,
            "emit.heartbeats.enabled": false, "emit.checkpoints.enabled": false,
            "refresh.topics.interval.seconds": 1, "dc2.offset.flush.interval.ms": self.pick(&[500, 3000]),
            "offset.storage.partitions": 1, "status.storage.partitions": 1,
            "dc1.consumer.request.timeout.ms": 2000, "dc2.producer.request.timeout.ms": 1000,
        });
        for topic in
            ["offset.storage", "status.storage", "config.storage", "checkpoints.topic", "heartbeats.topic"]
        {
            properties[format!("{topic}.replication.factor")] = 2.into();
        }
        if self.sometimes() {
            properties["dc2.exactly.once.source.support"] = "enabled".into();
        }
        json!({ "mirror": { "properties": properties } })
    }

    // --- episodes

    fn episode(&mut self, consumed: &'static str) -> Vec<Value> {
        if self.one_in(2) { self.reader_is_away(consumed) } else { self.disturbance() }
    }

    /// Stops, kills or pauses a reader while something happens to its topic.
    fn reader_is_away(&mut self, consumed: &'static str) -> Vec<Value> {
        let reader = match self.one_in(2) {
            true if self.has_mirror => MIRROR,
            true if self.has_copier => COPIER,
            _ => CONSUMER,
        };
        let (leave, come_back) = self.pick(&[("stop", "start"), ("kill", "start"), ("pause", "resume")]);
        let mut steps = vec![json!({ leave: reader })];
        if !self.one_in(5) {
            steps.extend(self.disturbance());
        }
        steps.push(self.short_wait());

        if reader == CONSUMER && leave == "stop" && self.one_in(2) {
            let position = self.pick(&["--to-latest", "--to-earliest", "--shift-by 7", "--shift-by -7"]);
            let line = format!(
                "kafka-consumer-groups --group {GROUP} --topic {consumed} --reset-offsets {position} --execute"
            );
            steps.extend(self.command("dc1", &line));
        }
        // The copier's supervisor starts it again after a kill.
        if reader != COPIER || leave != "kill" {
            steps.push(json!({ come_back: reader }));
        }
        steps
    }

    fn disturbance(&mut self) -> Vec<Value> {
        let topic = self.pick(&self.topics.clone());
        let cluster = if self.has_mirror && self.sometimes() { "dc2" } else { "dc1" };
        let name = if cluster == "dc2" { COPY } else { topic.name };
        let kind = if self.is_harsh { self.pick(&[0, 0, 0, 0, 4, 4, 4, 6, 8, 9]) } else { self.below(12) };
        match kind {
            0..=2 => self.divergence(cluster),
            3 => self.restart(cluster),
            4..=5 => self.disk_loss(cluster),
            6..=7 if cluster == "dc2" => {
                self.command(cluster, &format!("kafka-topics --delete --topic {COPY}"))
            }
            6..=7 => self.recreation(&topic),
            8 => self.record_deletion(cluster, name),
            9 => self.expiry(cluster, name),
            _ => self.lost_frames(),
        }
    }

    /// One replica goes on alone, and is then replaced by the other. Whether that election is clean depends on the time.
    fn divergence(&mut self, cluster: &str) -> Vec<Value> {
        let [ahead, behind] = self.replicas(cluster);
        let others = json!([behind, self.node(cluster, "controller-101")]);
        if self.sometimes() {
            // The deposed leader keeps its clients.
            let cut = json!({ "cut": { "between": [[ahead], others] } });
            return vec![cut, json!({ "wait": "3s" }), json!({ "heal": "all" })];
        }

        let alone = self.pick(&["500ms", "3s", "3s"]);
        let mut steps = vec![json!({ "cut": { "between": [ahead, behind] } }), json!({ "wait": alone })];
        if self.sometimes() {
            steps.extend(self.record_deletion(cluster, if cluster == "dc2" { COPY } else { INPUT }));
        }
        steps.extend([json!({ "kill": ahead }), json!({ "heal": "all" }), json!({ "wait": UNTIL_NOTICED })]);
        steps.push(self.short_wait());
        if self.sometimes() {
            // The first leader takes over again before it has truncated its log.
            steps.extend([json!({ "kill": behind }), json!({ "start": ahead }), json!({ "wait": "3s" })]);
            steps.push(json!({ "start": behind }));
        } else {
            steps.push(json!({ "start": ahead }));
        }
        steps.push(json!({ "wait": UNTIL_NOTICED }));
        steps
    }

    fn restart(&mut self, cluster: &str) -> Vec<Value> {
        let [broker, _] = self.replicas(cluster);
        let verb = self.pick(&["stop", "kill"]);
        let noticed = json!({ "wait": UNTIL_NOTICED });
        vec![json!({ verb: broker }), noticed.clone(), json!({ "start": broker }), noticed]
    }

    /// One replica or both lose their disk, or what they had not synced.
    fn disk_loss(&mut self, cluster: &str) -> Vec<Value> {
        let count = 1 + self.below(2);
        let brokers = self.replicas(cluster)[..count].to_vec();
        let mut steps = Vec::new();
        if self.one_in(2) {
            steps.push(json!({ "power_off": brokers, "unsynced": self.pick(&["lost", "by chance"]) }));
        } else {
            steps.push(json!({ "kill": brokers }));
            let wiped = 1 + self.below(count);
            steps.extend(brokers[..wiped].iter().map(|broker| json!({ "wipe": broker })));
        }
        steps.extend([self.short_wait(), json!({ "start": brokers }), json!({ "wait": "3s" })]);
        steps
    }

    fn recreation(&mut self, topic: &Topic) -> Vec<Value> {
        let assignment = ["1:2", "2:1", "1:2"][..topic.partitions].join(",");
        let mut create =
            format!("kafka-topics --create --topic {} --replica-assignment {assignment}", topic.name);
        for (name, value) in topic.config.as_object().unwrap() {
            create += &format!(" --config {name}={}", value.to_string().trim_matches('"'));
        }

        let mut steps = self.command("dc1", &format!("kafka-topics --delete --topic {}", topic.name));
        steps.extend(self.command("dc1", &create));
        // The new topic may or may not grow beyond the readers' old positions.
        steps.push(json!({ "wait": self.pick(&["1s", "5s"]) }));
        steps
    }

    fn record_deletion(&mut self, cluster: &str, topic: &str) -> Vec<Value> {
        let partition = json!({ "topic": topic, "partition": 0, "offset": self.pick(&[-1, -1, 6]) });
        let mut steps = self.command(cluster, "kafka-delete-records --offset-json-file offsets.json");
        steps[0]["files"] = json!({ "offsets.json": { "version": 1, "partitions": [partition] } });
        steps
    }

    fn expiry(&mut self, cluster: &str, topic: &str) -> Vec<Value> {
        let alter = format!("kafka-configs --alter --topic {topic} --add-config retention.ms=");
        let mut steps = self.command(cluster, &format!("{alter}300"));
        steps.push(json!({ "wait": "1s" }));
        steps.extend(self.command(cluster, &format!("{alter}600000")));
        steps
    }

    fn lost_frames(&mut self) -> Vec<Value> {
        let api = if self.has_copier { self.pick(&["Produce", "EndTxn"]) } else { "Produce" };
        let action = self.pick(&["drop_response", "drop_response", "drop_request"]);
        vec![
            json!({ "intercept": { "api": api, "times": 1 + self.below(3), "do": action, "optional": true } }),
        ]
    }

    /// Returns the last steps, which are not undone.
    fn ending(&mut self) -> Vec<Value> {
        let [broker, other] = self.replicas("dc1");
        let controller = self.node("dc1", "controller-101");
        let nodes = json!([broker, other, self.node("dc1", "broker-3"), controller]);
        match self.below(24) {
            0 => vec![json!({ "kill": [broker, other] })],
            1 if !self.has_mirror => {
                // The topics vanish, although nobody has deleted them.
                vec![
                    json!({ "kill": nodes }),
                    json!({ "wipe": controller }),
                    json!({ "start": nodes }),
                    json!({ "wait": "4s" }),
                ]
            }
            2 => self.command("dc1", &format!("kafka-topics --delete --topic {INPUT}")),
            3..=5 => vec![json!({ "kill": CONSUMER }), self.short_wait()],
            6..=10 if self.has_mirror => {
                vec![json!({ self.pick(&["kill", "stop"]): MIRROR }), self.short_wait()]
            }
            _ => vec![json!({ "wait": "1s" })],
        }
    }

    // --- steps

    fn short_wait(&mut self) -> Value {
        json!({ "wait": format!("{}ms", 300 + 100 * self.below(20)) })
    }

    /// Runs a command in the background, where the run goes on if the cluster refuses it.
    fn command(&mut self, cluster: &str, line: &str) -> Vec<Value> {
        self.commands += 1;
        let mut step = json!({
            "command": format!("{line} --bootstrap-server broker-1:9092,broker-2:9092"),
            "background": format!("tool-{}", self.commands),
        });
        if self.has_mirror {
            step["cluster"] = cluster.into();
        }
        vec![step, json!({ "wait": "700ms" })]
    }

    /// Returns the two brokers that have the replicas, in either order.
    fn replicas(&mut self, cluster: &str) -> [String; 2] {
        let names =
            self.pick(&[["broker-1", "broker-2"], ["broker-1", "broker-2"], ["broker-2", "broker-1"]]);
        names.map(|name| self.node(cluster, name))
    }

    fn node(&self, cluster: &str, name: &str) -> String {
        if self.has_mirror { format!("{cluster}-{name}") } else { name.to_owned() }
    }
}

impl Topic {
    fn declaration(&self) -> Value {
        let assignment = &[[1, 2], [2, 1], [1, 2]][..self.partitions];
        json!({ "name": self.name, "assignment": assignment, "config": self.config })
    }
}

/// Returns settings under which a failover, an expiry or a compaction takes a second or two.
fn node_config(brokers: u32) -> Value {
    json!({
        "auto.create.topics.enable": false,
        "broker.session.timeout.ms": 1200, "broker.heartbeat.interval.ms": 400,
        "replica.lag.time.max.ms": 1200, "request.timeout.ms": 2000, "replica.fetch.backoff.ms": 200,
        "controller.quorum.request.timeout.ms": 1000, "unclean.leader.election.interval.ms": 500,
        "group.initial.rebalance.delay.ms": 0, "group.min.session.timeout.ms": 1000,
        "group.consumer.heartbeat.interval.ms": 500, "group.consumer.min.heartbeat.interval.ms": 500,
        "group.consumer.session.timeout.ms": 3000, "group.consumer.min.session.timeout.ms": 3000,
        "offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": brokers,
        "transaction.state.log.num.partitions": 1, "transaction.state.log.replication.factor": brokers,
        "transaction.state.log.min.isr": 1, "transaction.abort.timed.out.transaction.cleanup.interval.ms": 500,
        "log.initial.task.delay.ms": 0, "log.retention.check.interval.ms": 500, "log.cleaner.backoff.ms": 500,
    })
}
