//! A producer's `value`: messages keep their identity, and files of values become part of the scenario's text.

use std::path::Path;

use account::Verdict;
use scenario::ClientKind;
use serde_json::{Value, json};
use sim::runner::{self, Setup};

fn document(value: &Value) -> Value {
    json!({
        "title": "Values", "cluster": { "brokers": 3 },
        "topics": [{ "name": "orders" }, { "name": "copies" }],
        "clients": { "shop": { "producer": { "topic": "orders", "count": 20, "keys": 2, "value": value } } },
        "steps": [],
    })
}

#[test]
fn values_are_exact_and_every_client_recognizes_the_messages() {
    let mut document = document(&json!(["{\"id\": \"{message}\", \"key\": \"{key}\"}", "shop-0"]));
    document["clients"]["copier"] = json!({ "transactional": {
        "from": "orders", "to": "copies", "group": "g", "abort_every": 3,
        "config": { "auto.offset.reset": "earliest" },
    } });
    document["clients"]["audit"] = json!({ "consumer": {
        "partitions": ["copies-0"], "from": "beginning", "config": { "isolation.level": "read_committed" },
    } });
    document["steps"] = json!([
        { "expect": { "client": "audit", "received": 20 }, "within": "30s" },
        {
            "command": "kafka-console-consumer --bootstrap-server broker-1:9092 --topic copies --from-beginning \
                        --max-messages 3 --isolation-level read_committed --property print.headers=true",
            "prints": ["highwater-message:shop-0\t{\"id\": \"shop-0\", \"key\": \"k0\"}\n", "highwater-message:shop-1\tshop-0\n"],
        },
    ]);
    document["finally"] = json!({ "violations": [] });
    let file = scenario::parse(Path::new("t.json"), document.to_string()).unwrap_or_else(|e| panic!("{e}"));
    let report = runner::run(&file.variant(None).unwrap(), &Setup::of_seed(1)).unwrap().report;
    assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(&report));
}

#[test]
fn a_message_that_cannot_be_encoded_ends_the_run_with_its_own_error() {
    let schema = json!({ "type": "record", "name": "Order", "fields": [{ "name": "id", "type": "int" }] });
    let value = json!({ "value": "{\"id\":{number}}", "value_schema": { "sources": { "a.avsc": schema.to_string() } } });
    let key = json!({ "key": "{number}", "key_format": "int" });
    for (mut producer, problem) in [
        (value, "the value `{\"id\":2147483648}` cannot be encoded: field id: found 2147483648"),
        (key, "the key `2147483648` cannot be encoded: the format int expects"),
    ] {
        // The check at load time does not get this far.
        producer["first"] = (i32::MAX - 199).into();
        producer["topic"] = "orders".into();
        let mut document = document(&Value::Null);
        document["clients"]["shop"]["producer"] = producer;
        document["steps"] = json!([{ "wait": "60s" }]);

        let file =
            scenario::parse(Path::new("t.json"), document.to_string()).unwrap_or_else(|e| panic!("{e}"));
        let error = runner::run(&file.variant(None).unwrap(), &Setup::of_seed(1)).err().unwrap().to_string();
        assert!(error.starts_with(&format!("shop cannot send its message 200: {problem}")), "{error}");
    }
}

#[test]
fn a_file_of_values_is_copied_into_the_text_or_refused() {
    let root = Path::new(env!("CARGO_TARGET_TMPDIR")).join("value-files");
    let folder = root.join("scenario");
    std::fs::create_dir_all(&folder).unwrap();
    std::fs::write(root.join("outside.txt"), "secret\n").unwrap();
    std::fs::write(folder.join("lines.txt"), "a \"{message}\"\r\n\nb\n").unwrap();
    std::fs::write(folder.join("empty.txt"), "\n").unwrap();
    let text = |name: &str| format!("{:#}", document(&json!({ "file": name })));
    let load = |name: &str| {
        std::fs::write(folder.join("t.json"), text(name)).unwrap();
        scenario::load(&folder.join("t.json"))
    };

    let loaded = load("lines.txt").unwrap_or_else(|e| panic!("{e}"));
    assert_eq!(loaded.text.lines().count(), text("lines.txt").lines().count());
    let copy = scenario::parse(Path::new("elsewhere.json"), loaded.text).unwrap().variant(None).unwrap();
    let ClientKind::Producer { template: Some(template), .. } = &copy.clients[0].kind else {
        panic!("no values")
    };
    assert_eq!(template.values, ["a \"{message}\"", "b"].map(client::workload::Template::new));

    let problems =
        [("../outside.txt", "outside"), ("empty.txt", "empty"), (".", "regular"), ("none", "cannot be read")];
    for (name, problem) in problems {
        let error = load(name).unwrap_err().to_string();
        assert!(error.lines().next().unwrap().contains(problem), "{error}");
    }
    assert!(scenario::parse(&folder.join("t.json"), text("lines.txt")).is_err(), "parsing reads no file");
}
