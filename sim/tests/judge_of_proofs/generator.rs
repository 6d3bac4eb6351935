//! Draws small scenarios in which faults depend on each other, replace each other, or do not matter.
//!
//! All steps but `wait` take no time, so deleting one leaves the others where they were. Timeouts are short and the
//! traffic is slow, because each draw is run about twenty times.

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use serde_json::{Value, json};

const MAX_FAULTS: usize = 5;
/// The milliseconds after which a silent broker is fenced, and a silent follower leaves the ISR.
const TIMEOUT_MS: u64 = 2000;
/// The milliseconds in which the cluster gets over any one fault.
const SETTLE_MS: u64 = 4000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    Fault,
    Repair,
    /// A wait or an expectation, which is never deleted.
    Frame,
}

#[derive(Clone)]
pub struct Draw {
    pub seed: u64,
    /// The scenario without its steps.
    pub base: Value,
    pub steps: Vec<(Purpose, Value)>,
}

impl Draw {
    pub fn new(number: u64) -> Draw {
        let mut plan = Plan::new(number);
        match number % 7 {
            0 => plan.voters(),
            1 => plan.losses(),
            2 => plan.too_few_replicas(),
            3 => plan.wipes(),
            4 => plan.unclean_election(),
            5 => plan.two_unclean_elections(),
            _ => plan.any_fault(),
        }

        for _ in 0..plan.pick(&[0, 0, 1, 1, 2]) {
            plan.any_fault();
        }
        if plan.below(5) == 0 {
            plan.base["clients"]["audit"] =
                json!({ "consumer": { "partitions": ["orders-0"], "from": "beginning" } });
        }
        if plan.expectation.is_none() && plan.below(3) == 0 {
            plan.any_expectation();
        }
        plan.into_draw(number)
    }

    /// Steps 1 to 3 kill the three voters, of which any two are needed to leave the quorum without a leader.
    pub fn three_voters() -> Draw {
        let mut plan = Plan::new(1);
        plan.base["cluster"]["controllers"] = json!(3);
        for id in 101..=103 {
            plan.fault(1000, json!({ "kill": format!("controller-{id}") }));
        }
        plan.expectation = Some(json!({ "quorum": true, "leader": { "not": "none" } }));
        plan.into_draw(1)
    }
}

/// A scenario under construction, whose steps have times in milliseconds.
struct Plan {
    random: ChaCha8Rng,
    base: Value,
    steps: Vec<(u64, Purpose, Value)>,
    expectation: Option<Value>,
}

impl Plan {
    fn new(number: u64) -> Plan {
        let config = json!({
            "broker.session.timeout.ms": TIMEOUT_MS,
            "broker.heartbeat.interval.ms": 500,
            "replica.lag.time.max.ms": TIMEOUT_MS,
        });
        let producer = json!({ "topic": "orders", "rate": "4/s", "config": {
            "request.timeout.ms": TIMEOUT_MS, "delivery.timeout.ms": 6000,
        } });
        let base = json!({
            "cluster": { "brokers": 3, "controllers": 1, "config": config },
            "topics": [{ "name": "orders", "assignment": [[1, 2, 3]], "config": {} }],
            "clients": { "shop": { "producer": producer } },
        });
        Plan { random: ChaCha8Rng::seed_from_u64(number), base, steps: Vec::new(), expectation: None }
    }

    fn below(&mut self, count: u64) -> u64 {
        self.random.next_u64() % count
    }

    fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.below(items.len() as u64) as usize].clone()
    }

    fn fault(&mut self, at: u64, step: Value) {
        if self.steps.iter().filter(|(_, purpose, _)| *purpose == Purpose::Fault).count() < MAX_FAULTS {
            self.steps.push((at, Purpose::Fault, step));
        }
    }

    fn repair(&mut self, at: u64, step: Value) {
        self.steps.push((at, Purpose::Repair, step));
    }

    fn alter_topic(&mut self, at: u64, setting: &str) {
        let tool = "kafka-configs --bootstrap-server broker-1:9092,broker-2:9092,broker-3:9092";
        let command = format!("{tool} --alter --topic orders --add-config {setting}");
        self.fault(at, json!({ "command": command, "background": format!("tool-{}", self.steps.len()) }));
    }

    fn use_two_replicas(&mut self) {
        self.base["topics"][0]["assignment"] = json!([[1, 2]]);
    }

    /// Any two of three voters take the quorum with them, and then no dead leader is replaced.
    fn voters(&mut self) {
        self.base["cluster"]["controllers"] = json!(3);
        let first = self.below(3);
        let gap = self.pick(&[0, 500]);
        let returns = self.below(2) == 0;
        for index in 0..self.pick(&[2, 3, 3]) {
            let name = format!("controller-{}", 101 + (first + index) % 3);
            self.fault(1000 + index * gap, json!({ "kill": name }));
            if returns {
                self.repair(12_000, json!({ "start": name }));
            }
        }

        if returns || self.below(2) == 0 {
            self.fault(3000, json!({ "kill": "broker-1" }));
            self.repair(12_000, json!({ "start": "brokers" }));
        } else {
            self.expectation = Some(json!({ "quorum": true, "leader": { "not": "none" } }));
        }
    }

    /// A leader acknowledges alone and dies, once or twice. With roles, the first episode decides whom the second hits.
    fn losses(&mut self) {
        self.use_two_replicas();
        let config = &mut self.base["clients"]["shop"]["producer"]["config"];
        config["acks"] = json!("1");
        config["enable.idempotence"] = json!(false);

        let has_roles = self.below(3) > 0;
        for episode in 0..self.pick(&[1, 2, 2]) {
            let (leader, follower) = match has_roles {
                true => (json!({ "leader_of": "orders-0" }), json!({ "follower_of": "orders-0" })),
                false => (json!(format!("broker-{}", 1 + episode)), json!(format!("broker-{}", 2 - episode))),
            };
            let cut_at = 1000 + episode * 7000;
            let kill_at = cut_at + self.pick(&[600, 1400]);
            self.fault(cut_at, json!({ "cut": { "between": [[leader], [follower]] } }));
            self.fault(kill_at, json!({ "kill": leader }));
            self.repair(kill_at + 3000, json!({ "heal": "all" }));
            self.repair(kill_at + 3000, json!({ "start": "brokers" }));
        }
    }

    /// The ISR falls below its minimum, which a command may have raised before or afterwards.
    fn too_few_replicas(&mut self) {
        let minimum = self.pick(&[2, 3]);
        let setting = format!("min.insync.replicas={minimum}");
        match self.below(3) {
            0 => self.base["topics"][0]["config"]["min.insync.replicas"] = json!(minimum),
            1 => self.alter_topic(500, &setting),
            _ => self.alter_topic(7000, &setting),
        }

        let gap = self.pick(&[0, 500, 3000]);
        for index in 0..self.pick(&[1, 2, 2]) {
            self.fault(1000 + index * gap, json!({ "kill": format!("broker-{}", 3 - index) }));
        }
        let end = self.pick(&[11_000, 15_000]);
        self.repair(end, json!({ "start": "brokers" }));
    }

    /// Nodes lose power, and some of them their disks.
    fn wipes(&mut self) {
        let nodes: &[&str] = match self.below(3) {
            0 => &["controller-101", "controller-102", "controller-103"],
            1 => &["broker-1", "broker-2"],
            _ => &["broker-1"],
        };
        match nodes.len() {
            3 => self.base["cluster"]["controllers"] = json!(3),
            2 => self.use_two_replicas(),
            _ => self.base["topics"][0]["assignment"] = json!([[1]]),
        }

        let verb = self.pick(&["kill", "power_off"]);
        self.fault(2000, json!({ verb: nodes }));
        let spared = self.pick(&[0, 0, 1]);
        for node in &nodes[spared..] {
            self.fault(2000, json!({ "wipe": node }));
        }
        self.repair(3000, json!({ "start": nodes }));
    }

    /// A replica that is behind becomes the leader, if a setting or a command allows it.
    fn unclean_election(&mut self) {
        self.use_two_replicas();
        match self.below(3) {
            0 => self.base["topics"][0]["config"]["unclean.leader.election.enable"] = json!(true),
            _ => self.alter_topic(500, "unclean.leader.election.enable=true"),
        }

        let victim = self.pick(&[json!("broker-1"), json!({ "leader_of": "orders-0" })]);
        self.fault(1000, json!({ "kill": "broker-2" }));
        self.fault(5000, json!({ "kill": victim }));
        self.repair(5500, json!({ "start": "broker-2" }));
        self.repair(10_000, json!({ "start": "brokers" }));
    }

    /// The second election brings back what the first has lost, and loses later messages.
    fn two_unclean_elections(&mut self) {
        self.use_two_replicas();
        self.base["topics"][0]["config"]["unclean.leader.election.enable"] = json!(true);
        self.base["cluster"]["config"]["unclean.leader.election.interval.ms"] = json!(500);
        // Messages fail between the two losses, which sets them apart.
        self.base["clients"]["shop"]["producer"]["config"]["delivery.timeout.ms"] = json!(TIMEOUT_MS + 100);

        let second = self.pick(&[11_000, 12_000]);
        self.fault(1000, json!({ "kill": "broker-2" }));
        self.fault(5000, json!({ "kill": "broker-1" }));
        self.repair(8000, json!({ "start": "broker-2" }));
        self.fault(second, json!({ "kill": "broker-2" }));
        self.repair(second + 3000, json!({ "start": "broker-1" }));
        self.repair(second + 6000, json!({ "start": "brokers" }));
    }

    /// Adds a fault that may be harmless, a cause of its own, or a condition of another.
    fn any_fault(&mut self) {
        let at = 500 + 250 * self.below(32);
        let end = at + self.pick(&[1000, 3000, 6000]);
        let broker = json!(format!("broker-{}", 1 + self.below(3)));
        let leader = json!({ "leader_of": "orders-0" });
        match self.below(9) {
            0..=2 => {
                let victim = self.pick(&[broker, leader]);
                self.fault(at, json!({ "kill": victim }));
                self.repair(end, json!({ "start": "brokers" }));
            }
            3 => {
                self.fault(at, json!({ "pause": broker }));
                self.repair(end, json!({ "resume": broker }));
            }
            4 => {
                self.fault(at, json!({ "cut": { "between": [["shop"], [broker]] } }));
                self.repair(end, json!({ "heal": "all" }));
            }
            5 => {
                self.fault(at, json!({ "kill": "controller-101" }));
                self.repair(end, json!({ "start": "controller-101" }));
            }
            6 => self.fault(at, json!({ "link": { "from": "shop", "to": broker, "latency": "3ms" } })),
            7 => self.alter_topic(at, "retention.ms=86400000"),
            _ => self.alter_topic(at, "min.insync.replicas=2"),
        }
    }

    /// Some of these are spoilt by a fault, some need one, and some never hold.
    fn any_expectation(&mut self) {
        self.expectation = Some(self.pick(&[
            json!({ "client": "shop", "lost": 0 }),
            json!({ "client": "shop", "lost": { "at_least": 1 } }),
            json!({ "client": "shop", "failed": 0, "indefinite": 0 }),
            json!({ "partition": "orders-0", "leader": 1 }),
            json!({ "partition": "orders-0", "leader": 2 }),
            json!({ "partition": "orders-0", "isr_size": 3 }),
        ]));
    }

    fn into_draw(mut self, seed: u64) -> Draw {
        self.steps.sort_by_key(|(at, ..)| *at);
        let wait = |ms: u64| (Purpose::Frame, json!({ "wait": format!("{ms}ms") }));
        let mut steps = Vec::new();
        let mut now = 0;
        for (at, purpose, step) in std::mem::take(&mut self.steps) {
            if at > now {
                steps.push(wait(at - now));
            }
            steps.push((purpose, step));
            now = at;
        }
        steps.push(wait(SETTLE_MS));

        match self.expectation.take() {
            Some(expectation) if self.below(2) == 0 => {
                self.base["finally"] = json!({ "expect": [expectation] })
            }
            // Without `within`, each unmet one would cost a look at whether it holds later.
            Some(expectation) => {
                steps.push((Purpose::Frame, json!({ "expect": expectation, "within": "1ms" })))
            }
            None => {}
        }
        Draw { seed, base: self.base, steps }
    }
}
