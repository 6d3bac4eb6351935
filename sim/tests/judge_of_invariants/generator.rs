//! Draws small scenarios with faults, and invariants that those faults may or may not break.

use account::InvariantKind;
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use serde_json::{Value, json};

use super::invariant::{Condition, Field, Invariant, Subject};

pub const TOPIC: &str = "orders";
pub const GROUP: &str = "billing";
/// The group's only coordinator, so that the film has all of the group's history. It has no replica of [`TOPIC`].
pub const COORDINATOR: i32 = 4;

const INVARIANTS: usize = 12;
/// None of these is a multiple of a timeout or a wait, so a breach seldom ends just when its grace does.
pub const GRACES_MS: [i64; 4] = [37, 430, 1_270, 2_930];

/// A scenario, and the invariants to add to it.
pub struct Plan {
    pub document: Value,
    pub invariants: Vec<Invariant>,
}

struct Generator {
    random: ChaCha8Rng,
    assignment: Vec<Vec<i32>>,
}

pub fn draw(number: u64) -> Plan {
    let mut generator = Generator { random: ChaCha8Rng::seed_from_u64(number), assignment: Vec::new() };
    let replicas = generator.pick(&[2, 3, 3]);
    for first in 0..generator.pick(&[1, 2, 3]) {
        generator.assignment.push((first..first + replicas).map(|broker| 1 + broker % 3).collect());
    }

    Plan {
        document: generator.document(),
        invariants: (0..INVARIANTS).map(|_| generator.invariant()).collect(),
    }
}

impl Generator {
    fn below(&mut self, count: usize) -> usize {
        self.random.next_u32() as usize % count
    }

    fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())].clone()
    }

    fn broker(&mut self) -> i32 {
        self.pick(&[1, 2, 3])
    }

    fn wait(&mut self) -> Value {
        json!({ "wait": self.pick(&["200ms..900ms", "1500ms..2500ms", "2s..4s"]) })
    }

    fn document(&mut self) -> Value {
        let has_group = !self.one_in(12);
        let mut steps = vec![self.wait()];
        for _ in 0..self.pick(&[1, 2, 2]) {
            let (fault, repair) = self.fault(has_group);
            steps.extend([fault, self.wait(), repair, self.wait()]);
        }
        if self.one_in(5) {
            steps.extend([json!({ "kill": COORDINATOR }), self.wait()]);
        }

        let nodes = json!({
            "broker.session.timeout.ms": 1200, "broker.heartbeat.interval.ms": 400,
            "replica.lag.time.max.ms": 1200, "request.timeout.ms": 2000, "replica.fetch.backoff.ms": 200,
            "group.initial.rebalance.delay.ms": self.pick(&[50, 300]), "group.min.session.timeout.ms": 1000,
            "offsets.topic.num.partitions": 1,
        });
        let consumer = json!({
            "topics": [TOPIC], "group": GROUP, "instances": 2, "start": if has_group { "now" } else { "later" },
            "config": {
                "auto.offset.reset": "earliest", "auto.commit.interval.ms": 610,
                "session.timeout.ms": 1500, "heartbeat.interval.ms": 400,
            },
        });
        let producer = json!({ "request.timeout.ms": 1000, "delivery.timeout.ms": 4000 });
        json!({
            "cluster": { "brokers": COORDINATOR, "config": nodes },
            "topics": [
                { "name": TOPIC, "assignment": self.assignment, "config": { "min.insync.replicas": self.pick(&[1, 2]) } },
                { "name": "__consumer_offsets", "assignment": [[COORDINATOR]] },
            ],
            "clients": {
                "shop": { "producer": { "topic": TOPIC, "rate": "10/s", "keys": 50, "config": producer } },
                "app": { "consumer": consumer },
            },
            "steps": steps,
            "finally": { "restore": true },
        })
    }

    /// Returns a fault, and the step that ends it.
    fn fault(&mut self, has_group: bool) -> (Value, Value) {
        let broker = self.broker();
        let two = [broker, 1 + broker % 3];
        match self.below(if has_group { 8 } else { 5 }) {
            0 | 1 => (json!({ "kill": broker }), json!({ "start": broker })),
            2 => (json!({ "stop": broker }), json!({ "start": broker })),
            3 => (json!({ "pause": two }), json!({ "resume": two })),
            4 => {
                let other_side = self.pick(&[json!("rest"), json!("controllers"), json!(two[1])]);
                (json!({ "cut": { "between": [broker, other_side] } }), json!({ "heal": "all" }))
            }
            5 => (json!({ "kill": "app.1" }), json!({ "start": "app.1" })),
            6 => (json!({ "stop": "app.2" }), json!({ "start": "app.2" })),
            _ => (json!({ "pause": "app" }), json!({ "resume": "app" })),
        }
    }

    fn invariant(&mut self) -> Invariant {
        use InvariantKind::{Always, Never, Sometimes};
        let kind = self.pick(&[Always, Always, Never, Never, Sometimes]);
        let partition = self.below(self.assignment.len()) as i32;
        let subject = self.pick(&[Subject::Partition(partition), Subject::Topic, Subject::Group]);

        // Most conditions of `always` describe a healthy cluster, and most others a troubled one.
        let is_healthy = (kind == Always) != self.one_in(8);
        let mut conditions: Vec<(Field, Condition)> = Vec::new();
        for _ in 0..self.pick(&[1, 1, 1, 2]) {
            let (field, healthy, troubled) =
                if subject == Subject::Group { self.of_group() } else { self.of_partition() };
            conditions.retain(|(other, _)| *other != field);
            conditions.push((field, if is_healthy { healthy } else { troubled }));
        }

        let grace_ms = (kind != Sometimes && self.one_in(2)).then(|| self.pick(&GRACES_MS));
        Invariant { kind, subject, conditions, grace_ms }
    }

    /// Returns a field, a condition for good times, and one for bad times.
    fn of_partition(&mut self) -> (Field, Condition, Condition) {
        use Condition::*;
        let broker = self.broker();
        match self.below(9) {
            0 => (Field::Leader, AnyLeader, NoLeader),
            1 => (Field::Leader, OtherLeader(broker), Leader(broker)),
            2 => (Field::Isr, Has(broker), Lacks(broker)),
            3 => (Field::Elr, Lacks(broker), Has(broker)),
            4 | 5 => self.lower_bound(Field::IsrSize, &[1, 2, 2, 3]),
            6 => self.upper_bound(Field::LeaderEpoch, &[0, 1, 2]),
            7 => self.upper_bound(Field::HighWatermark, &[10, 30, 70]),
            _ => self.upper_bound(Field::LogEnd, &[10, 30, 70]),
        }
    }

    fn of_group(&mut self) -> (Field, Condition, Condition) {
        match self.below(5) {
            0 => (Field::State, Condition::State("Stable"), Condition::State("PreparingRebalance")),
            1 => self.lower_bound(Field::Members, &[1, 2]),
            2 => self.upper_bound(Field::Committed, &[20, 60, 150]),
            _ => self.upper_bound(Field::Lag, &[4, 12, 30]),
        }
    }

    fn lower_bound(&mut self, field: Field, bounds: &[i64]) -> (Field, Condition, Condition) {
        let bound = self.pick(bounds);
        (field, Condition::AtLeast(bound), Condition::AtMost(bound - 1))
    }

    fn upper_bound(&mut self, field: Field, bounds: &[i64]) -> (Field, Condition, Condition) {
        let bound = self.pick(bounds);
        (field, Condition::AtMost(bound), Condition::AtLeast(bound + 1))
    }
}
