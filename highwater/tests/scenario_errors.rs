//! A scenario's mistakes are reported together and without follow-on errors, and its short forms are accepted.

use std::path::Path;
use std::process::Command;

use highwater::{Scenario, Value, json};

/// Each `<valid|invalid>` is a mistake that does not depend on the others.
const TEMPLATE: &str = r#"{
  "<cluster|clutser>": {
    "brokers": <3|"3">,
    "config": { "<num.partitions|num.partition>": 2,
      "log.retention.ms": <1000|"soon"> } },
  "topics": [
    { "name": "orders", "replicas": <3|4>,
      "config": { "<retention.ms|keep>": 5 } },
    { "name": "<b|b c>" } ],
  "clients": {
    "shop": { "producer": { "topic": "orders", "instances": <2|0>,
      "rate": <"5/s"|5> } },
    "billing": { "<consumer|reader>": { "topics": ["orders"], "group": "g" } } },
  "steps": [
    { "kill": "<broker-1|broker-7>", "as": "victim" },
    { "start": "victim" },
    { "<stop|stpo>": ["shop.2", "billing"] },
    { "pause": [<2|8>,
      "<broker-3|broker3>"] },
    { "expect": { "node": <1|9>, "state": "running" },
      "within": <"5s"|5> } ],
  "variants": { "v": { "set": { "/<limit|limits/a>": "2h" } } }
}"#;

fn error_lines(text: &str) -> Vec<usize> {
    let error = Scenario::from_json(text).err();
    error.iter().flat_map(|error| error.diagnostics()).map(|found| found.line).collect()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn any_set_of_independent_mistakes_is_reported_exactly() {
    let choice = regex::Regex::new(r"<(.*)\|(.*)>").unwrap();
    let mut rng = world::rng::derive(1, "mistakes");
    for round in 0..300 {
        let (mut text, mut expected) = (String::new(), Vec::new());
        for (number, line) in (1..).zip(TEMPLATE.lines()) {
            let is_wrong = choice.is_match(line) && rng.below(10) < round % 11;
            text += &choice.replace(line, if is_wrong { "$2" } else { "$1" });
            text.push('\n');
            expected.extend(is_wrong.then_some(number));
        }
        assert_eq!(error_lines(&text), expected, "{text}\n{:?}", Scenario::from_json(&text).err());
    }
}

fn pointers(value: &Value, pointer: &str) -> Vec<String> {
    let below = |key: String, child| pointers(child, &format!("{pointer}/{}", key.replace('/', "~1")));
    let entries = value.as_object().into_iter().flatten().flat_map(|(key, child)| below(key.clone(), child));
    let items = value.as_array().into_iter().flatten().enumerate();
    entries
        .chain(items.flat_map(|(index, child)| below(index.to_string(), child)))
        .chain([pointer.to_owned()])
        .collect()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn one_damaged_value_in_a_bundled_scenario_is_one_error() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios");
    let mut follow_ons = Vec::new();
    let mut damages = 0;
    let mut refused = 0;
    for entry in ["labs", "incidents"].iter().flat_map(|folder| root.join(folder).read_dir().unwrap()) {
        let file = scenario::load(&entry.unwrap().path()).unwrap_or_else(|error| panic!("{error}"));
        let valid = scenario::tree::parse(&file.text).unwrap().to_json();
        let (all, mut rng) = (pointers(&valid, ""), world::rng::derive(1, &file.name));
        for _ in 0..25 {
            let (pointer, mut damaged) = (&all[rng.below(all.len() as u64) as usize], valid.clone());
            // Not null, because that would also erase the names that the value defines.
            let value = damaged.pointer_mut(pointer).unwrap();
            *value = json!([[[value.take()]]]);
            damages += 1;

            // A few keys take any JSON.
            let Err(error) = Scenario::from_json(&format!("{damaged:#}")) else { continue };
            refused += 1;
            let second = error.diagnostics().get(1).map(|_| error.diagnostics());
            follow_ons.extend(
                second.map(|all| format!("{} {pointer}: {} / {}", file.name, all[0].message, all[1].message)),
            );
        }
    }
    assert!(follow_ons.is_empty(), "{follow_ons:#?}");
    assert!(
        damages >= 1_000 && refused * 100 >= damages * 95,
        "{refused} of {damages} damaged files were refused"
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_number_of_errors_is_bounded() {
    for (step, count) in
        [json!({ "kill": 7 }), json!({ "kil": 1 })].iter().flat_map(|step| [20, 21, 2_000].map(|n| (step, n)))
    {
        let text = json!({ "cluster": { "brokers": 1 }, "steps": vec![step; count] });
        let error = Scenario::from_json(&format!("{text:#}")).unwrap_err();
        assert_eq!(error.diagnostics().len(), scenario::MAX_ERRORS);
        assert_eq!(error.to_string().ends_with("there may be more."), count > 20, "{error}");
    }
}

#[test]
fn short_forms_mean_the_same_as_long_ones() {
    let read = |document: &Value, set: &[&str]| {
        let file = scenario::parse(Path::new("t.json"), document.to_string()).unwrap();
        let scenario =
            file.with_overrides(None, &set.iter().map(ToString::to_string).collect::<Vec<_>>()).unwrap();
        (scenario.title, scenario.cluster, scenario.topics, scenario.steps)
    };
    let short = json!({
        "cluster": { "brokers": { "1": { "config": { "num.partitions": 9 } }, "2": {} } },
        "topics": [{ "name": "a", "replicas": 2 }, { "name": "b", "replicas": 1 }],
        "steps": [{ "kill": 1 }, { "cut": { "between": [[2], 101] } }],
    });
    let long = json!({
        "title": "t",
        "cluster": { "brokers": 2, "config": { "num.partitions": 4 } },
        "topics": [{ "name": "a", "replication_factor": 2 }, { "name": "b", "replication_factor": 2 }],
        "steps": [{ "kill": "broker-1" }, { "cut": { "between": ["broker-2", "controller-101"] } }],
    });
    assert_eq!(read(&short, &["num.partitions=4", "/topics/1/replication_factor=2"]), read(&long, &[]));
}

/// Returns all that a command prints when it refuses a file.
fn refusal(command: &str, name: &str, text: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join(name), text).unwrap();
    let mut highwater = Command::new(env!("CARGO_BIN_EXE_highwater"));
    let output = highwater.args(command.split(' ')).arg(name).current_dir(&dir).output().unwrap();
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn each_error_is_printed_and_annotated() {
    let text = "{ \"cluster\": { \"brokers\": 1 },\n\"steps\": [{ \"kill\": 2 },\n{ \"wait\": 5 }] }";
    let printed = refusal("run --github", "t.json", text);
    for expected in ["t.json:2:21", "t.json:3:11", "line=2", "line=3", "t.json has 2 errors."] {
        assert!(printed.contains(expected), "{expected} is not in\n{printed}");
    }
}

#[test]
fn a_guessed_step_is_printed_with_its_way_out() {
    let text = r#"{ "cluster": { "brokers": 1 }, "topics": [{ "name": "t" }],
                    "steps": [{ "kill": "leader" }, { "sleep": "1s" }] }"#;
    let printed = refusal("run", "t.json", text);
    for expected in [r#"{ "leader_of": "t-0" }"#, r#"did you mean "wait"?"#] {
        assert!(printed.contains(expected), "{expected} is not in\n{printed}");
    }
}

#[test]
fn the_files_of_a_real_cluster_lead_to_import() {
    let compose = "services:\n  kafka:\n    image: apache/kafka:4.1.0\n";
    for command in ["run", "up", "sweep --seeds 1..2", "matrix", "shrink", "page", "ui", "grade exercise-4"] {
        for (name, text) in
            [("compose", compose), ("k.yaml", "kind: Kafka\n"), ("a.properties", "node.id=1\n")]
        {
            let printed = refusal(command, name, text);
            assert!(printed.contains(&format!("highwater import {name}")), "{command}: {printed}");
        }
    }
}
