//! Steps that change a node's release, as far as no Java is needed. `tests/interop/releases` runs them on Apache Kafka.

use std::path::Path;

use serde_json::{Value, json};

use crate::project::Project;

fn with_step(step: Value) -> Value {
    json!({
        "cluster": { "brokers": 1 },
        "topics": [{ "name": "orders" }],
        "clients": { "shop": { "producer": { "topic": "orders" } } },
        "steps": [{ "repeat": { "times": 1, "steps": [step] } }]
    })
}

fn roll(version: &str) -> Value {
    json!({ "roll": "brokers", "kafka": version })
}

#[test]
fn only_apache_kafka_in_the_simulator_changes_its_release() {
    let project = Project::with(&[("a.json", with_step(roll("4.3.1")))]);
    for command in ["run a.json", "sweep a.json --seeds 1..2", "shrink a.json --seed 1"] {
        project.highwater(command).assert(2, &["own nodes cannot change their release", "--kafka VERSION"]);
    }
    project.highwater("run a.json --live").assert(2, &["real nodes keep the release"]);

    for option in ["--kafka-jar", "--later-kafka-home"] {
        project.highwater(&format!("run a.json {option} x")).assert(2, &["--kafka <VERSION>"]);
        project.highwater(&format!("run a.json --live --kafka-home . {option} x")).assert(2, &[option]);
    }
}

#[test]
fn a_step_names_nodes_and_a_version_but_never_a_path() {
    let error =
        |step| scenario::parse(Path::new("a.json"), with_step(step).to_string()).unwrap_err().to_string();
    for version in ["4.3", "latest", "/opt/kafka", "4.3.1-/../x", "4.3.1-${a}", "+4.3.1"] {
        assert!(error(roll(version)).contains("expected a version of Apache Kafka"), "{version}");
    }
    assert!(error(json!({ "roll": "shop", "kafka": "4.3.1" })).contains("is a client"));
    assert!(error(json!({ "kill": "broker-1", "kafka": "4.3.1" })).contains("does not go with"));
}

#[test]
fn the_versions_of_variants_swarms_and_overrides_are_known_before_the_run() {
    let mut document = with_step(roll("4.3.1"));
    document["steps"].as_array_mut().unwrap().extend([roll("4.3.1"), roll("4.3.1")]);
    document["variants"] = json!({ "older": { "set": { "/steps/0/repeat/steps/0/kafka": "4.2.1" } } });
    document["swarm"] = json!({ "/steps/1/kafka": ["4.0.2", "4.1.2"] });
    let file = scenario::parse(Path::new("a.json"), document.to_string()).unwrap();

    let versions = file.kafka_versions(&["/steps/2/kafka=3.9.1".to_owned()]);
    assert_eq!(Vec::from_iter(versions), ["3.9.1", "4.0.2", "4.1.2", "4.2.1", "4.3.1"]);
}

#[test]
fn the_example_goes_there_and_back() {
    let file =
        scenario::load(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples/upgrade.json")).unwrap();
    assert_eq!(Vec::from_iter(file.kafka_versions(&[])), ["3.9.1", "4.3.1"]);
}
