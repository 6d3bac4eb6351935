//! Adds faults and clients to a scenario that cannot affect its records: they come before the first message, or they hit
//! two extra brokers and a topic of their own. None of them may exempt what a mutant does.

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use serde_json::{Value, json};

/// The topic that lives on the extra brokers. Its losses are real, and allowed.
pub const SIDE_TOPIC: &str = "side";

struct Draw {
    random: ChaCha8Rng,
    document: Value,
    /// The scenario's own brokers are 1 to this number.
    brokers: u64,
}

/// Returns the scenario with unrelated faults and clients drawn from `seed`.
pub fn add_to(document: &Value, seed: u64) -> Value {
    let brokers = document["cluster"]["brokers"].as_u64().unwrap();
    let mut draw = Draw { random: ChaCha8Rng::seed_from_u64(seed), document: document.clone(), brokers };
    draw.keep_replicas_off_the_extra_brokers();
    let clients = draw.delay_clients();
    draw.add_side_topic();

    let mut steps = draw.faults_of_empty_logs();
    steps.extend(draw.faults_of_the_extra_brokers());
    steps.extend(draw.other_writers());
    steps.extend(clients.iter().map(|client| json!({ "start": client })));
    steps.extend(document["steps"].as_array().unwrap().iter().cloned());
    // Lost writes and duplicates are judged at the end, so faults after the bug matter too.
    steps.extend(draw.extra_brokers().map(|broker| json!({ "wipe": broker })));
    draw.document["steps"] = steps.into();
    draw.document["limit"] = "30m".into();
    draw.document
}

fn command(tool: &str, arguments: &str) -> Value {
    json!({ "command": format!("{tool} --bootstrap-server broker-1:9092 {arguments}") })
}

fn wait_for_brokers(brokers: &[String]) -> impl Iterator<Item = Value> {
    brokers.iter().map(|broker| json!({ "expect": { "node": broker, "state": "running" }, "within": "2m" }))
}

impl Draw {
    fn below(&mut self, bound: u64) -> u64 {
        self.random.next_u64() % bound
    }

    fn extra_brokers(&self) -> [String; 2] {
        [1, 2].map(|extra| format!("broker-{}", self.brokers + extra))
    }

    fn topics(&self) -> Vec<Value> {
        self.document["topics"].as_array().cloned().unwrap_or_default()
    }

    /// Returns one of the scenario's own topics, if it has any.
    fn own_topic(&mut self) -> Option<Value> {
        let is_own = |name: &str| !name.starts_with("__") && name != SIDE_TOPIC;
        let own: Vec<Value> =
            self.topics().into_iter().filter(|t| is_own(t["name"].as_str().unwrap())).collect();
        (!own.is_empty()).then(|| own[self.below(own.len() as u64) as usize].clone())
    }

    fn keep_replicas_off_the_extra_brokers(&mut self) {
        let brokers = self.brokers;
        let assignment = |partitions: u64, replicas: u64| -> Value {
            (0..partitions)
                .map(|first| (0..replicas).map(|i| (first + i) % brokers + 1).collect::<Value>())
                .collect()
        };
        let mut topics = self.topics();
        for topic in topics.iter_mut().filter(|topic| topic.get("assignment").is_none()) {
            let mut take = |key| topic.as_object_mut().unwrap().remove(key).unwrap().as_u64().unwrap();
            topic["assignment"] = assignment(take("partitions"), take("replication_factor"));
        }
        for (name, setting) in [
            ("__consumer_offsets", "offsets.topic.num.partitions"),
            ("__transaction_state", "transaction.state.log.num.partitions"),
        ] {
            let partitions = self.document["cluster"]["config"][setting].as_u64();
            if let Some(partitions) = partitions.filter(|_| topics.iter().all(|topic| topic["name"] != name))
            {
                let config = json!({ "cleanup.policy": "compact", "min.insync.replicas": 2 });
                topics.push(
                    json!({ "name": name, "assignment": assignment(partitions, brokers), "config": config }),
                );
            }
        }
        self.document["topics"] = topics.into();
        self.document["cluster"]["brokers"] = (brokers + 2).into();
    }

    /// Makes the scenario's clients wait for a `start` step, and returns their names.
    fn delay_clients(&mut self) -> Vec<String> {
        let Some(clients) = self.document.get_mut("clients").and_then(Value::as_object_mut) else {
            return Vec::new();
        };
        for kinds in clients.values_mut() {
            kinds.as_object_mut().unwrap().values_mut().for_each(|client| client["start"] = "later".into());
        }
        clients.keys().cloned().collect()
    }

    fn add_side_topic(&mut self) {
        let config = json!({ "min.insync.replicas": 1, "unclean.leader.election.enable": true });
        let topic = json!({ "name": SIDE_TOPIC, "assignment": [[self.brokers + 1, self.brokers + 2]], "config": config });
        self.document["topics"].as_array_mut().unwrap().push(topic);
        let config = json!({ "acks": self.below(2), "enable.idempotence": false });
        self.document["clients"]["side-writer"] =
            json!({ "producer": { "topic": SIDE_TOPIC, "count": 5, "config": config } });
    }

    /// Returns faults of the scenario's own brokers and topics, while those hold no record.
    fn faults_of_empty_logs(&mut self) -> Vec<Value> {
        let all: Vec<String> = (1..=self.brokers).map(|id| format!("broker-{id}")).collect();
        let mut steps = vec![json!({ "wait": "1s" })];
        if let Some(topic) = self.own_topic() {
            let name = topic["name"].as_str().unwrap();
            let alter = |change| command("kafka-configs", &format!("--alter --topic {name} {change}"));
            match self.below(3) {
                0 => steps.extend(recreate(&topic)),
                1 if topic["config"].get("unclean.leader.election.enable").is_none() => steps.extend([
                    alter("--add-config unclean.leader.election.enable=true"),
                    alter("--delete-config unclean.leader.election.enable"),
                ]),
                _ => {}
            }
        }
        match self.below(3) {
            0 => steps.push(json!({ "power_off": all })),
            1 => steps.push(json!({ "stop": all })),
            _ => {
                steps.push(json!({ "kill": all }));
                steps.extend(all.iter().map(|broker| json!({ "wipe": broker })));
            }
        }
        steps.push(json!({ "start": all }));
        steps.extend(wait_for_brokers(&all));
        steps
    }

    /// Returns faults that destroy the side topic's records. The extra brokers stay down, so that chaos spends its faults
    /// on the others.
    fn faults_of_the_extra_brokers(&mut self) -> Vec<Value> {
        let extra = self.extra_brokers();
        let disk = match self.below(3) {
            0 => json!({ "disk": { "node": extra[0], "fault": "lying_sync" } }),
            1 => json!({ "disk": { "node": extra[0], "fault": "bit_flip" } }),
            _ => json!({ "wait": "100ms" }),
        };
        let mut steps = vec![disk, json!({ "power_off": extra, "unsynced": "lost" })];
        if self.below(2) == 0 {
            steps.push(json!({ "wipe": extra[1] }));
        }
        steps.push(json!({ "wait": "2s" }));
        steps
    }

    /// Returns a few messages of other writers to one of the scenario's topics. They are committed before its faults.
    fn other_writers(&mut self) -> Vec<Value> {
        let Some(topic) = self.own_topic() else { return Vec::new() };
        let name = topic["name"].as_str().unwrap();
        let config = json!({ "acks": self.below(2), "enable.idempotence": false });
        self.document["clients"]["weak-writer"] = json!({ "producer": { "topic": name, "count": 1, "keys": 1, "start": "later", "config": config } });
        let options =
            format!("--topic {name} --reader-property parse.key=true --reader-property key.separator=:");
        let mut by_command = command("kafka-console-producer", &options);
        by_command["stdin"] = json!(["key:value"]);
        vec![json!({ "start": "weak-writer" }), by_command, json!({ "wait": "1s" })]
    }
}

/// Returns the steps that delete a topic and create it again.
fn recreate(topic: &Value) -> [Value; 4] {
    let name = topic["name"].as_str().unwrap();
    let replicas = |partition: &Value| {
        partition.as_array().unwrap().iter().map(Value::to_string).collect::<Vec<_>>().join(":")
    };
    let assignment: Vec<String> = topic["assignment"].as_array().unwrap().iter().map(replicas).collect();
    let mut create = format!("--create --topic {name} --replica-assignment {}", assignment.join(","));
    for (key, value) in topic["config"].as_object().into_iter().flatten() {
        create += &format!(" --config {key}={}", value.to_string().trim_matches('"'));
    }
    let pause = || json!({ "wait": "500ms" });
    [
        command("kafka-topics", &format!("--delete --topic {name}")),
        pause(),
        command("kafka-topics", &create),
        pause(),
    ]
}
