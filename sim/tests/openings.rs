//! Checks where the story of a failed run opens, and what it says there.

use std::path::Path;

use serde_json::{Value, json};
use sim::runner::{self, Setup};
use story::Story;

/// Runs steps on the topics `safe` and `weak`, whose only replica is on broker-3.
fn story_of(steps: Value, expect: Value) -> Story {
    let config = json!({ "enable.idempotence": false, "request.timeout.ms": 1000 });
    let producer =
        |topic| json!({ "producer": { "topic": topic, "rate": "10/s", "keys": 4, "config": config } });
    let document = json!({
        "title": "Openings",
        "cluster": { "brokers": 3 },
        "topics": [{ "name": "safe", "assignment": [[1, 2], [2, 1]] }, { "name": "weak", "assignment": [[3]] }],
        "clients": { "to-safe": producer("safe"), "to-weak": producer("weak") },
        "steps": steps,
        "finally": { "expect": [expect] },
    });
    let scenario = scenario::parse(Path::new("s.json"), document.to_string()).unwrap().variant(None).unwrap();
    let outcome = runner::run(&scenario, &Setup::of_seed(1).filmed()).unwrap();
    Story::of(
        outcome.film.as_ref().unwrap(),
        &scenario,
        &outcome.report,
        &reports::json::document(&outcome.report),
    )
}

#[track_caller]
fn assert_opens(story: &Story, key: &str, seconds: std::ops::Range<f64>, words: &str) {
    let (subject, at) = story.opening().unwrap();
    let told = story.told(subject);
    let [_, warning, _] = told.headline(at).texts(&story.run, at);
    assert_eq!(story.key(subject), key);
    assert!(seconds.contains(&(at as f64 / 1e6)) && warning.starts_with(words), "{at}: {warning}");
    assert!(told.stops().contains(&at) && told.headlines().contains(&(at, told.headline(at))));
}

fn outage() -> Value {
    json!([{ "wait": "2s" }, { "kill": "broker-3" }, { "wait": "20s" }, { "start": "broker-3" }, { "wait": "10s" }])
}

#[test]
fn a_message_is_lost_with_its_last_copy_and_not_with_that_of_its_leader() {
    let steps = json!([
        { "wait": "2s" },
        { "power_off": "broker-1", "unsynced": "lost" },
        { "wait": "3s" },
        { "power_off": "broker-2", "unsynced": "lost" },
        { "wait": "15s" },
        { "start": ["broker-1", "broker-2"] },
        { "wait": "10s" },
    ]);
    let story = story_of(steps, json!({ "client": "to-safe", "lost": 0 }));

    let run = &story.run;
    let partition = run.partitions.iter().find(|it| it.name == "safe-0").unwrap();
    let losses: Vec<i64> = run.curve(partition.lost).times().collect();
    assert_eq!(losses, run.process("broker-2").power_losses);
}

#[test]
fn an_unmet_expectation_opens_on_its_partition_although_another_had_a_fault() {
    let story = story_of(outage(), json!({ "partition": "safe-1", "leader": 1 }));
    assert_opens(&story, "isr:safe-1", 32.0..40.0, "Expected ");
}

#[test]
fn an_exceeded_latency_opens_in_the_outage() {
    let story = story_of(outage(), json!({ "client": "to-weak", "lost": 0, "latency": { "max": "5s" } }));
    assert_opens(&story, "isr:weak-0", 2.0..22.0, "Writes to topic weak are blocked for 2");
}

#[test]
fn a_field_that_holds_does_not_move_the_opening() {
    let story = story_of(outage(), json!({ "client": "to-weak", "acked": 1, "latency": { "max": "60s" } }));
    assert_opens(&story, "isr:weak-0", 32.0..40.0, "Expected ");
}

#[test]
fn a_duplicate_opens_when_it_is_written() {
    let intercept = json!({ "api": "Produce", "from": "to-weak", "do": "drop_response" });
    let steps = json!([{ "wait": "2s" }, { "intercept": intercept }, { "wait": "20s" }]);
    let story = story_of(steps, json!({ "client": "to-weak", "duplicated": 0 }));
    assert_opens(&story, "isr:weak-0", 2.0..4.0, "A message is in weak-0 twice.");
}
