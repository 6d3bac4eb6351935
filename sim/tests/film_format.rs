//! Checks the page's hand-written types of a film against real films, and that these can be read back.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use history::film::document::FilmMetadata;
use regex::Regex;
use search::what_if::WhatIf;
use serde_json::Value;
use sim::runner::{self, Setup};

/// Together, the films of these labs have every key that the page reads.
const LABS: [&str; 5] = [
    "stop-broker-1",
    "consumer-group-of-two",
    "transaction-torn",
    "unclean-election",
    "../single-faults/data-centre-cut",
];

/// The film of this lesson has every key of `mechanism.ts`.
const LESSON: &str = r#"{
  "cluster": { "brokers": 3, "controllers": 1 },
  "topics": [{ "name": "orders", "assignment": [[1, 2, 3]], "config": { "min.insync.replicas": 3 } }],
  "clients": {
    "shop": { "producer": { "topic": "orders", "count": 0 } },
    "billing": { "consumer": { "topics": ["orders"], "group": "billing" } }
  },
  "steps": [
    { "send": "A", "acks": 1 },
    { "wait": "5s" },
    { "intercept": { "api": "Fetch", "from": "broker-2", "do": "hold" }, "as": "late" },
    { "wait": "1s" },
    { "release": "late" },
    { "cut": { "between": [["broker-3"], "rest"] } },
    { "send": "B", "acks": "all" },
    { "wait": "1s" },
    { "show": "B waits for broker-3." },
    { "wait": "12s" },
    { "show": "Too few replicas are in sync." },
    { "heal": "all" }
  ]
}"#;

fn text_of(lab: &str) -> String {
    std::fs::read_to_string(path_of(lab)).unwrap()
}

fn path_of(lab: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../scenarios/labs/{lab}.json"))
}

fn film_of(lab: &str, text: String) -> Value {
    let sheet = scenario::parse(&path_of(lab), text).unwrap();
    // A change by name adds a key to the film. This one sets the default, so the lab keeps its course.
    let set = Vec::from_iter((lab == "stop-broker-1").then(|| "num.replica.fetchers=1".to_owned()));
    let scenario = sheet.with_overrides(None, &set).unwrap();
    let options = Setup::of_seed(7);
    let mut outcome = runner::run(&scenario, &options.clone().filmed()).unwrap();
    search::investigate(&scenario, &options, &mut outcome, search::Effort::Brief).unwrap();
    // A run on Apache Kafka needs Java, and its film differs only in this.
    outcome.report.scope.kafka_version = (lab == "unclean-election").then(|| "4.3.1".to_owned());
    outcome.report.scope.later_kafka_versions = vec!["3.9.1".to_owned()];
    outcome.report.scope.kafka_jars = vec!["policy.jar".to_owned()];
    let both = search::comparison::side_by_side(
        &WhatIf { changes: Vec::new() },
        &scenario,
        &outcome.report,
        &outcome.report,
    );
    outcome.report.what_if = Some(account::WhatIfReport::Compared(both));
    let about = FilmMetadata {
        program: "test",
        scenario: &scenario,
        text: &sheet.text,
        set: &set,
        report: &outcome.report,
        report_json: &reports::json::document(&outcome.report),
    };
    let film = outcome.film.as_ref().unwrap();
    let text = story::film_to_json(film, &about);
    // The story is derived from the document in memory, so this is what shows that reading loses nothing.
    let read_back = story::add_to(film.document(&about).to_json()).unwrap();
    assert!(read_back == text, "{lab} has another story when it is read from its text");
    serde_json::from_str(&text).unwrap()
}

/// Adds every key at any depth, with the TypeScript name of its value's type.
fn collect_keys(value: &Value, keys: &mut BTreeSet<(String, &'static str)>) {
    for item in value.as_array().into_iter().flatten() {
        collect_keys(item, keys);
    }
    for (key, inner) in value.as_object().into_iter().flatten() {
        let kind = match inner {
            Value::Null => "null",
            Value::Bool(_) => "boolean",
            Value::Number(_) => "number",
            Value::String(_) => "string",
            Value::Array(_) | Value::Object(_) => "object",
        };
        keys.insert((key.clone(), kind));
        collect_keys(inner, keys);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn films_have_every_key_that_the_page_declares() {
    let mut keys = BTreeSet::new();
    for lab in LABS {
        collect_keys(&film_of(lab, text_of(lab)), &mut keys);
    }
    assert_declared_keys(include_str!("../../page/src/film/format.ts"), 100, &keys);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_lesson_has_the_timers_and_waits_that_the_page_declares() {
    let mut keys = BTreeSet::new();
    collect_keys(&film_of("lesson", LESSON.to_owned()), &mut keys);
    let types = include_str!("../../page/src/film/mechanism.ts").replace(": TimerKind", ": string");
    assert_declared_keys(&types, 30, &keys);
}

/// Asserts that TypeScript's `types` declare more than `min_count` keys, and that all of them are among `keys`.
fn assert_declared_keys(types: &str, min_count: usize, keys: &BTreeSet<(String, &'static str)>) {
    let property = Regex::new(r#"readonly (\w+)\??: (boolean|number|string|")?( \| null)?"#).unwrap();
    let column = Regex::new(r#""(\w+)"(?: \| "\w+")*, Column>"#).unwrap();
    let mut declared: Vec<(&str, &str, bool)> = Vec::new();
    for found in property.captures_iter(types) {
        let kind = found
            .get(2)
            .map_or("object", |kind| if kind.as_str() == "\"" { "string" } else { kind.as_str() });
        declared.push((found.get(1).unwrap().as_str(), kind, found.get(3).is_some()));
    }
    for found in column.find_iter(types) {
        declared.extend(found.as_str().split('"').skip(1).step_by(2).map(|name| (name, "object", false)));
    }
    assert!(declared.len() > min_count, "only {} keys were found", declared.len());
    let has = |name: &str, kind: &str| keys.iter().any(|(key, found)| key == name && *found == kind);
    declared.retain(|(name, kind, nullable)| !(has(name, kind) || *nullable && has(name, "null")));
    assert!(declared.is_empty(), "no film has these keys with these types: {declared:?}");
}
