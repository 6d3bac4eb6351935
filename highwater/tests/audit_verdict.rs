//! Tests an audit's verdict with accepted entries, and failures that rest on a guess.

use std::path::Path;

use serde_json::{Value, json};

use crate::audit_folder::{folder, run};

const AUDIT: &str = "highwater audit c.json --max-outage 15s --jobs 1 --faults wipe --skip transactions,wipe-broker-2,wipe-broker-3";

/// Returns a cluster whose topics `a` and `b` have one replica.
fn cluster(difference: Value) -> tempfile::TempDir {
    let topics = ["a", "b"].map(|name| json!({ "name": name, "partitions": 3, "replication_factor": 1 }));
    let config = json!({ "auto.create.topics.enable": false, "offsets.topic.num.partitions": 3 });
    let cluster = json!({ "brokers": 3, "controllers": "combined", "config": config });
    let scenario = json!({ "cluster": cluster, "topics": topics, "differences": [difference], "steps": [] });
    folder(&[("c.json", &scenario.to_string())])
}

fn audit(dir: &Path, entries: Value, options: &str) -> (i32, Value) {
    std::fs::write(dir.join("highwater-accepted.json"), entries.to_string()).unwrap();
    let (code, json, errors) = run(dir, &format!("{AUDIT} --json {options}"));
    (code, serde_json::from_str(&json).expect(&errors))
}

fn entry_of(item: &Value) -> Value {
    let mut entry = item["entry"].clone();
    entry["reason"] = json!("Agreed.");
    entry
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_printed_entries_pass_a_strict_audit_and_accept_nothing_else() {
    let dir = cluster(json!({ "text": "runs as KRaft", "name": "zookeeper" }));
    let of_gate = json!({ "finding": "program-crash", "reason": "x" });
    let of_a = json!({ "audit": "one-replica", "about": "a", "reason": "A cache." });
    let elsewhere = json!({ "audit": "one-replica", "cluster": "dev.json", "reason": "x" });
    let (code, report) = audit(dir.path(), json!([of_gate, of_a, elsewhere]), "");
    assert_eq!((code, &report["findings"][0]["about"]), (1, &json!(["b"])));

    let of_b = entry_of(&report["findings"][0]);
    assert_eq!(audit(dir.path(), json!([of_a, of_b]), "--strict").0, 7);

    let stale = json!({ "audit": "one-voter", "reason": "x" });
    let all = json!([of_gate, of_a, of_b, entry_of(&report["differences"][0]), stale]);
    let (code, report) = audit(dir.path(), all, "--strict --junit a.xml --sarif a.sarif");
    assert_eq!((code, &report["verdict"]), (0, &json!("pass")));
    assert_eq!([2, 3].map(|index| &report["accepted"][index]["state"]), ["occurred", "gone"]);

    let [junit, sarif] =
        ["a.xml", "a.sarif"].map(|name| std::fs::read_to_string(dir.path().join(name)).unwrap());
    assert!(junit.contains("Accepted: A cache.") && !junit.contains("<failure"), "{junit}");
    assert!(junit.contains("Entry 5 of") && junit.contains("presumes a cluster that starts"), "{junit}");
    let results = serde_json::from_str::<Value>(&sarif).unwrap()["runs"][0]["results"].take();
    assert_eq!(Vec::from_iter(results.as_array().unwrap().iter().map(|it| &it["ruleId"])), ["unused-entry"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_guess_holds_back_only_what_rests_on_it_until_it_is_accepted() {
    let guess = |fact: &str| json!({ "text": "a patch", "name": "unrendered", "unread": true, "facts": [fact], "render": "kubectl kustomize prod" });
    let (code, report) = audit(cluster(guess("topic:a")).path(), json!([]), "");
    assert_eq!((code, &report["findings"][0]["about"]), (1, &json!(["b"])));
    assert_eq!(report["undecided"][0]["subjects"][0], "topic a");

    let dir = cluster(guess("topics"));
    let (code, text, _) = run(dir.path(), AUDIT);
    assert!(code == 7 && !text.contains("1 replica") && text.contains("cluster was not read"), "{text}");
    assert!(
        text.contains(
            "\n  kubectl kustomize prod | highwater audit - --skip transactions --faults wipe --max-outage 15s\n"
        ),
        "{text}"
    );

    let (code, report) = audit(dir.path(), json!([entry_of(&report["differences"][0])]), "");
    assert_eq!((code, &report["findings"][0]["about"]), (1, &json!(["a", "b"])));
}

#[test]
fn a_wrong_entry_is_refused_with_its_line() {
    let dir = cluster(json!({ "text": "x" }));
    for (entry, problem) in [
        (json!({ "audit": "one-replica", "reason": " " }), "reason"),
        (json!({ "audit": "one-replika", "reason": "x" }), "one-replika"),
        (json!({ "audit": "one-replica", "topic": "a", "reason": "x" }), "topic"),
        (json!({ "audit": "one-replica", "about": [], "reason": "x" }), "about"),
        (json!({ "adit": "one-replica", "reason": "x" }), "adit"),
    ] {
        std::fs::write(dir.path().join("highwater-accepted.json"), format!("[\n{entry}\n]")).unwrap();
        let (code, _, error) = run(dir.path(), AUDIT);
        assert!(code == 2 && error.contains("accepted.json:2: ") && error.contains(problem), "{error}");
    }
}

#[test]
fn the_manual_has_every_name() {
    let manual = include_str!("../../docs/audit.md");
    for name in search::survival::FINDING_NAMES.iter().chain(::import::RULE_NAMES) {
        assert!(manual.contains(&format!("`{name}`")), "{name}");
    }
}
