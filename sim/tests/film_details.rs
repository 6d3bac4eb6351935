//! The parts of a film that the page's cluster view needs: faults, errors, voters and the contents of records.

use serde_json::{Value, json};

use crate::film::{filmed_with, rows};

/// Films a lab with other steps.
fn film_of(lab: &str, steps: &Value) -> Value {
    filmed_with(lab, 7, &[format!("/steps={steps}"), "/finally={}".to_owned()]).1
}

/// Returns the key and the value of each record.
fn contents(film: &Value) -> Vec<(Option<String>, Option<String>)> {
    let text = |index: i64, number: i64| {
        let stem = film["texts"].get(usize::try_from(index).ok()?)?.as_str()?;
        Some(if number < 0 { stem.to_owned() } else { format!("{stem}{number}") })
    };
    let records = rows(film, "records", ["key", "key_number", "value", "value_number"]);
    records.into_iter().map(|[key, k, value, v]| (text(key, k), text(value, v))).collect()
}

#[test]
fn faults_have_their_sides_and_intervals() {
    let film = film_of(
        "keys-and-order",
        &json!([
            { "cut": { "between": [["broker-1"], ["broker-2", "broker-3"]] } },
            { "wait": "100ms" },
            { "cut": { "between": [["broker-1"], ["shop"]], "direction": "forth" } },
            { "link": { "from": "broker-2", "to": "broker-3", "latency": "5ms", "direction": "both" } },
            { "disk": { "node": "broker-3", "fault": "slow", "stall": "1ms..2ms" } },
            { "clock": { "node": "broker-2", "step": "1h" } },
            { "wait": "100ms" },
            { "heal": "all" },
            { "wait": "100ms" },
            { "heal": "everything" },
        ]),
    );
    let link = |kind: &str, from: &[&str], to: &[&str], one_way: bool, [since, until]: [i64; 2]| json!({ "kind": kind, "from": from, "to": to, "one_way": one_way, "since": since, "until": until });
    let links = [
        link("cut", &["broker-1"], &["broker-2", "broker-3"], false, [0, 200_000]),
        link("cut", &["broker-1"], &["shop"], true, [100_000, 200_000]),
        link("slow", &["broker-2"], &["broker-3"], false, [100_000, 300_000]),
    ];
    assert_eq!(film["links"], json!(links));
    let fault = |process: &str, kind: &str, text: &str| json!({ "process": process, "kind": kind, "text": text, "since": 100_000, "until": 300_000 });
    let faults = [fault("broker-2", "clock", "wrong clock"), fault("broker-3", "disk", "slow disk")];
    assert_eq!(film["faults"], json!(faults));
    assert_eq!(film["voters"], json!([{ "at": 0, "voters": [101] }]));
    assert_eq!(film["clients"][0]["acks"], "all");
    assert_eq!(film["clients"][1]["isolation"], "read_uncommitted");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn records_of_a_command_are_kept_as_short_text() {
    let long = "é".repeat(5_000);
    let film = film_of(
        "keys-and-order",
        &json!([{
            "command": "kafka-console-producer --bootstrap-server broker-1:9092 --topic purchases \
                --reader-property parse.key=true --reader-property key.separator=:",
            "stdin": ["<b>:agent007", format!("long:{long}"), "binary:\u{1}\u{2}a", "big:12345678901234567890"],
        }]),
    );
    let records = contents(&film);
    let value_of = |key: &str| records.iter().find(|r| r.0.as_deref() == Some(key)).and_then(|r| r.1.clone());
    assert_eq!(value_of("<b>").unwrap(), "agent007");
    assert_eq!(value_of("long").unwrap(), format!("{}…", "é".repeat(48)));
    assert_eq!(value_of("binary").unwrap(), "0x010261");
    assert_eq!(value_of("big").unwrap(), "12345678901234567890");
    assert_eq!(value_of("k0").unwrap(), "shop-0");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn offsets_that_transactions_commit_are_recorded() {
    let film = filmed_with("transaction-torn", 7, &[]).1;
    let commits = rows(&film, "commits", ["group", "partition", "offset"]);
    let mut last = json!({});
    for [group, partition, offset] in &commits {
        let (group, partition) = (&film["groups"][*group as usize], &film["partitions"][*partition as usize]);
        let name = format!("{}-{}", partition["topic"].as_str().unwrap(), partition["partition"]);
        last[group.as_str().unwrap()][name] = json!(offset);
    }
    let copier = film["clients"].as_array().unwrap().iter().find(|it| it["kind"] == "transactional").unwrap();
    let group = copier["group"].as_str().unwrap();
    assert!(last[group].is_object(), "{last}");
    assert_eq!(last[group], film["results"]["groups"][group]["committed"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn compaction_leaves_what_a_late_consumer_receives() {
    let (_, film) = filmed_with("compacted-topic", 7, &[]);
    assert_eq!(contents(&film).len(), 605);
    let removed = rows(&film, "compactions", ["process", "first", "last"]);
    let of_leader = removed.iter().filter(|[process, ..]| *process == 0);
    let removed: Vec<i64> = of_leader.flat_map(|[_, first, last]| *first..=*last).collect();
    let left: Vec<i64> = (0..605).filter(|offset| !removed.contains(offset)).collect();
    let read = rows(&film, "reads", ["first", "last"]).into_iter().flat_map(|[first, last]| first..=last);
    assert_eq!(left, read.collect::<Vec<_>>());
    assert_eq!(removed.len() + left.len(), 605, "each offset is removed once");
    assert_eq!(rows(&film, "positions", ["offset"]), [[0]]);
    assert_eq!(rows(&film, "coordinators", ["group"]), [[0]]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn every_failed_message_has_its_error() {
    let (_, film) = filmed_with("min-isr", 7, &[]);
    let errors = rows(&film, "errors", ["count", "error", "outcome"]);
    let failures: Vec<_> = errors.iter().filter(|[.., outcome]| *outcome == 1).collect();
    let fate = |[fate]: &[i64; 1]| film["fates"][*fate as usize].as_str().unwrap();
    let messages = rows(&film, "messages", ["fate"]);
    let failed = messages.iter().filter(|m| ["failed", "indefinite"].contains(&fate(m))).count();
    assert_eq!(failures.iter().map(|[count, ..]| *count as usize).sum::<usize>(), failed);
    assert!(failures.iter().any(|[_, error, _]| film["texts"][*error as usize] == "NOT_ENOUGH_REPLICAS"));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_log_is_short_from_the_moment_at_which_its_disk_loses_records() {
    let mut steps = vec![
        json!({ "wait": "1s" }),
        json!({ "stop": "shop" }),
        json!({ "power_off": "broker-1" }),
        json!({ "kill": "broker-2" }),
        json!({ "wipe": "broker-2" }),
        json!({ "wait": "1s" }),
    ];
    let last_ends = |film: &Value| {
        ["broker-1", "broker-2"].map(|name| {
            let mut ends = rows(film, "ends", ["at", "process", "partition", "offset"]);
            ends.retain(|[at, process, ..]| *at > 0 && film["processes"][*process as usize] == name);
            std::collections::BTreeMap::from_iter(
                ends.into_iter().map(|[.., partition, end]| (partition, end)),
            )
        })
    };
    let while_down = last_ends(&film_of("keys-and-order", &json!(steps)));
    assert_eq!(while_down[1].values().max(), Some(&0));
    steps.extend([json!({ "start": "broker-1" }), json!({ "wait": "20s" })]);
    let recovered = last_ends(&film_of("keys-and-order", &json!(steps)));
    assert!(!while_down[0].is_empty());
    assert_eq!(while_down[0], recovered[0]);
}
