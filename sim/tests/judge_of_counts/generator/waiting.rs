//! Draws scenarios in which clients wait: `send` blocks, batches expire, one partition of several is dead, consumers are
//! slow or never commit, and a client ends in the middle of it.

use serde_json::{Value, json};

use super::{CONSUMER, GROUP, Generator, GroupPlan, INPUT, Plan, node_config};

const PRODUCER: &str = "shop";

impl Generator {
    pub(super) fn waiting_plan(&mut self) -> Plan {
        let mut topic = self.topic(INPUT);
        topic.partitions = self.pick(&[1, 2, 3, 3]);
        let mut declaration = topic.declaration();
        if self.one_in(2) {
            // A partition is then dead for as long as its broker, while the others go on.
            declaration["assignment"] = json!([[1], [2], [3]][..topic.partitions]);
        } else if self.one_in(3) {
            declaration["config"]["min.insync.replicas"] = 2.into();
        }
        self.topics = vec![topic];

        let mut clients = json!({ PRODUCER: self.waiting_producer(), CONSUMER: self.waiting_consumer() });
        if self.one_in(4) {
            clients["till"] = self.waiting_producer();
        }
        if self.one_in(4) {
            clients["auditor"] = json!({ "consumer": {
                "partitions": [format!("{INPUT}-0")],
                "from": "beginning",
                "processing": self.pick(&["0s", "150ms"]),
                "config": { "request.timeout.ms": 2000 },
            } });
        }

        let mut steps = vec![json!({ "wait": self.pick(&["2s", "2s", "13s"]) })];
        for _ in 0..1 + self.below(3) {
            steps.extend(self.waiting_episode());
            steps.push(self.short_wait());
        }
        steps.extend(self.waiting_ending());

        let document = json!({
            "cluster": { "brokers": 3, "config": node_config(3) },
            "topics": [declaration],
            "clients": clients,
            "steps": steps,
            "finally": { "within": "8s" },
        });
        let groups = vec![GroupPlan { name: GROUP, client: CONSUMER, topic: INPUT }];
        Plan { document, groups, has_mirror: false, has_compaction: self.has_compaction() }
    }

    fn waiting_producer(&mut self) -> Value {
        let mut client = self.producer();
        let producer = &mut client["producer"];
        producer["rate"] = self.pick(&["1/s", "3/s", "7/s", "20/s"]).into();
        producer["count"] = self.pick(&[60, 400, 400]).into();

        let linger_ms = self.pick(&[0, 5, 5, 200, 1500]);
        let batch_size = self.pick(&[128, 400, 16_384]);
        let config = &mut producer["config"];
        config["linger.ms"] = linger_ms.into();
        config["delivery.timeout.ms"] = (linger_ms + self.pick(&[1200, 2500, 20_000])).into();
        config["batch.size"] = batch_size.into();
        config["buffer.memory"] = (batch_size * self.pick(&[1, 3, 1000, 1000])).into();
        config["max.block.ms"] = self.pick(&[0, 300, 2000, 20_000]).into();
        if config["acks"] != "all" && self.one_in(3) {
            config["retries"] = 0.into();
        }
        client
    }

    fn waiting_consumer(&mut self) -> Value {
        let mut client = self.consumer(INPUT);
        let consumer = &mut client["consumer"];
        consumer["commit"] = self.pick(&["none", "none", "auto", "before", "after"]).into();
        consumer["processing"] = self.pick(&["0s", "0s", "20ms", "90ms", "230ms"]).into();
        consumer["config"]["max.poll.records"] = self.pick(&[1, 10, 500]).into();
        client
    }

    fn waiting_episode(&mut self) -> Vec<Value> {
        if self.one_in(3) {
            return self.episode(INPUT);
        }

        let (fault, repair) = self.obstacle();
        let mut steps = vec![fault, self.long_wait()];
        if self.one_in(2) {
            let client = self.pick(&[PRODUCER, PRODUCER, CONSUMER]);
            let (leave, come_back) =
                self.pick(&[("kill", "start"), ("kill", "start"), ("stop", "start"), ("pause", "resume")]);
            steps.extend([json!({ leave: client }), self.short_wait()]);
            steps.extend([json!({ come_back: client }), self.short_wait()]);
        }
        steps.extend([repair, self.short_wait()]);
        steps
    }

    /// Returns a step that makes clients wait, and the step that undoes it.
    fn obstacle(&mut self) -> (Value, Value) {
        let [broker, _] = self.replicas("dc1");
        let client = self.pick(&[PRODUCER, CONSUMER]);
        let heal = json!({ "heal": "all" });
        match self.below(5) {
            0 | 1 => (json!({ "kill": broker }), json!({ "start": broker })),
            2 => (json!({ "pause": broker }), json!({ "resume": broker })),
            3 => (json!({ "cut": { "between": [client, broker] } }), heal),
            _ => (json!({ "cut": { "between": [client, "brokers"] } }), heal),
        }
    }

    /// Returns the last steps, which may leave messages waiting.
    fn waiting_ending(&mut self) -> Vec<Value> {
        if !self.one_in(3) {
            return vec![json!({ "wait": "3s" })];
        }

        let (fault, _) = self.obstacle();
        let mut steps = vec![fault, self.long_wait()];
        if self.one_in(2) {
            steps.push(json!({ "kill": self.pick(&[PRODUCER, CONSUMER]) }));
        }
        steps
    }

    fn long_wait(&mut self) -> Value {
        json!({ "wait": format!("{}ms", 500 + self.below(6000)) })
    }
}
