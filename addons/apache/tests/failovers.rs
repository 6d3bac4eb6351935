//! Compares failovers with Apache Kafka. Each has default settings, and two faults that its seed draws.

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng as _};
use rayon::prelude::*;
use serde_json::{Value, json};

use crate::recordings::Pair;

/// `FAILOVER_SEEDS=21..40` takes others, which must be recorded first.
const SEEDS: &str = "1..20";

struct Draws(ChaCha8Rng);

impl Draws {
    fn between(&mut self, least: u32, most: u32) -> u32 {
        least + self.0.next_u32() % (most - least + 1)
    }

    fn one_of<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.0.next_u32() as usize % items.len()].clone()
    }

    fn wait(&mut self, least_seconds: u32, most_seconds: u32) -> Value {
        json!({ "wait": format!("{}ms", self.between(least_seconds * 1_000, most_seconds * 1_000)) })
    }
}

fn document(seed: u64) -> Value {
    let mut draws = Draws(ChaCha8Rng::seed_from_u64(seed));
    let controllers = draws.one_of(&[json!(1), json!(3), json!(3), json!("combined")]);

    // Which combined node is the active controller is a matter of chance, so those are only named.
    let mut targets = vec![json!("broker-1"), json!("broker-2"), json!("broker-3")];
    if controllers != "combined" {
        targets.extend([json!({ "controller": "active" }), json!({ "controller": "active" })]);
    }

    let mut steps = vec![json!({ "wait": "6s" })];
    let mut repairs = vec![json!({ "heal": "all" })];
    for (victim, least_seconds, most_seconds) in [("first", 1, 20), ("second", 5, 40)] {
        let target = draws.one_of(&targets);
        targets.retain(|other| *other != target);

        let verb = draws.one_of(&["kill", "stop", "pause", "power_off", "cut"]);
        if verb == "cut" {
            steps.push(json!({ "cut": { "between": [target, "rest"] } }));
        } else {
            steps.push(json!({ verb: target, "as": victim }));
            // A controlled shutdown waits for a controller.
            if verb == "stop" {
                repairs.push(
                    json!({ "expect": { "node": victim, "state": { "not": "stopping" } }, "within": "6m" }),
                );
                repairs.push(json!({ "start": victim }));
            } else {
                let repair = if verb == "pause" { "resume" } else { "start" };
                repairs.insert(0, json!({ repair: victim }));
            }
        }
        steps.push(draws.wait(least_seconds, most_seconds));
    }
    steps.extend(repairs);
    steps.push(json!({ "expect": { "partition": "orders-0", "isr_size": 3 }, "within": "2m" }));

    json!({
        "cluster": { "brokers": 3, "controllers": controllers },
        "topics": [{ "name": "orders", "assignment": [[1, 2, 3]], "config": { "min.insync.replicas": 2 } }],
        "clients": {
            "shop": { "producer": { "topic": "orders", "rate": "2/s" } },
            "billing": { "consumer": { "topics": ["orders"], "group": "billing", "config": { "auto.offset.reset": "earliest" } } },
        },
        "steps": steps,
    })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn drawn_failovers_are_the_same_on_kafka() {
    let seeds =
        std::env::var_os("FAILOVER_SEEDS").map_or(SEEDS.to_owned(), |seeds| seeds.into_string().unwrap());
    let (first, last) = seeds.split_once("..").unwrap();
    let seeds = first.parse::<u64>().unwrap()..=last.parse().unwrap();

    let compare = |seed| {
        let differences = Pair::load(&format!("failover-{seed}"), "4.3.1", &document(seed)).differences();
        println!("seed {seed}: {differences:#?}");
        (!differences.is_empty()).then_some(seed)
    };
    let differing: Vec<u64> = seeds.into_par_iter().filter_map(compare).collect();
    assert_eq!(differing, [0; 0]);
}
