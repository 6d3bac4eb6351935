//! Scenarios with several clusters.

use std::path::Path;

use account::{RunReport, Verdict};
use history::film::document::FilmMetadata;
use scenario::Scenario;
use search::shrink;
use serde_json::{Value, json};
use sim::runner::steps::chaos;
use sim::runner::{self, Outcome, Setup};

/// Two small clusters with equal node ids and topics, changed by the keys of `more`.
fn two_clusters(more: Value) -> Value {
    let cluster = json!({
        "brokers": 2,
        "config": { "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0 },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }]
    });
    let mut file =
        json!({ "title": "Two clusters", "clusters": { "dc1": cluster, "dc2": cluster }, "steps": [] });
    file.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    file
}

fn load(file: &Value) -> Result<Scenario, String> {
    let file = scenario::parse(Path::new("clusters.json"), file.to_string()).map_err(|e| e.to_string())?;
    Ok(file.variant(None).unwrap())
}

fn run_with(file: &Value, options: &Setup) -> Outcome {
    runner::run(&load(file).unwrap_or_else(|e| panic!("{e}")), options).unwrap()
}

fn passes(file: &Value) -> RunReport {
    let report = run_with(file, &Setup::of_seed(1)).report;
    assert_eq!(report.verdict, Verdict::Pass, "{:?} {:?}", report.reason, report.violations);
    report
}

fn log_end(report: &RunReport, partition: &str) -> u64 {
    report.partitions.iter().find(|p| p.partition == partition).unwrap().log_end.unwrap() as u64
}

fn moving_clients() -> Value {
    two_clusters(json!({
        "clients": {
            "shop": { "producer": { "topic": "orders", "rate": "20/s", "config": { "bootstrap.servers": "dc1:9092" } } },
            "billing": { "consumer": {
                "cluster": "dc1", "group": "billing", "topics": ["orders"], "processing": "1ms",
                "config": { "auto.offset.reset": "earliest" }
            } }
        },
        "steps": [
            { "expect": { "group": "dc1/billing", "processed": { "at_least": 20 } }, "within": "10s" },
            { "stop": "shop" },
            { "wait": "1s" },
            { "stop": "billing" },
            { "start": "shop", "cluster": "dc2" },
            { "start": "billing", "cluster": "dc2", "topics": ["dc1.orders", "orders"] },
            { "expect": { "group": "dc2/billing", "processed": { "at_least": 30 } }, "within": "10s" },
            { "expect": { "client": "shop", "lost": 0, "duplicated": 0 } },
            { "expect": { "group": "dc1/billing", "members": 0, "lag": 0 } }
        ],
        "finally": { "violations": [], "expect": { "group": "dc2/billing", "lag": 0, "reprocessed": 0, "missed": 0 } }
    }))
}

/// `shop` writes to both clusters with `acks=1`, and only `dc2` loses its leader with unreplicated records.
fn loss_in_dc2() -> Value {
    let producer =
        |cluster| json!({ "producer": { "cluster": cluster, "topic": "orders", "config": { "acks": "1" } } });
    two_clusters(json!({
        "clients": { "other": producer("dc1"), "shop": producer("dc2") },
        "steps": [
            { "wait": "1s" },
            { "cut": { "between": ["dc2-broker-1", "dc2-broker-2"] } },
            { "wait": "1s" },
            { "kill": { "leader_of": "dc2/orders-0" } },
            { "expect": { "partition": "dc2/orders-0", "leader": 2 }, "within": "20s" }
        ],
        "finally": { "violations": { "has": [{ "name": "lost-write", "topic": "dc2/orders" }] } }
    }))
}

#[test]
fn each_cluster_has_its_own_id_quorum_and_roles() {
    let report = passes(&two_clusters(json!({ "steps": [
        { "command": "kafka-metadata-quorum --bootstrap-server dc1:9092 describe --status" },
        { "command": "kafka-metadata-quorum --bootstrap-server broker-2:9092 describe --status", "cluster": "dc2" },
        { "command": "kafka-topics --bootstrap-server localhost:9092 --create --topic new", "cluster": "dc2" },
        { "command": "kafka-topics --bootstrap-server=dc1:9092 --list", "prints": ["orders"], "lacks": ["new"] },
        { "expect": { "topic": "dc2/new", "isr_size": 1 } },
        { "stop": { "leader_of": "dc2/orders-0" }, "as": "old" },
        { "expect": { "partition": "dc2/orders-0", "leader": { "not": "old" }, "isr": ["dc2-broker-2"] } },
        { "kill": { "controller": "dc2" } },
        { "expect": { "quorum": "dc2", "leader": "none" } },
        { "expect": { "quorum": "dc1", "leader": 101 } },
        { "expect": { "partition": "dc1/orders-0", "leader": 1, "isr_size": 2 } },
        { "expect": { "node": "dc1", "state": "running" } },
        { "kill": "dc1/brokers" },
        { "expect": { "node": "dc1/controllers", "state": "running" } },
        { "expect": { "node": "dc1-broker-2", "state": "down" } }
    ] })));
    let cluster_id = |step: usize| report.steps[step].output.as_ref().unwrap().stdout.lines().next().unwrap();
    assert!(cluster_id(0).starts_with("ClusterId:"), "{}", cluster_id(0));
    assert_ne!(cluster_id(0), cluster_id(1));
}

#[test]
fn sends_and_reads_of_a_moved_client_belong_to_the_cluster_that_they_went_to() {
    let outcome = run_with(&moving_clients(), &Setup::of_seed(1).with_history());
    let report = &outcome.report;
    assert_eq!(report.verdict, Verdict::Pass, "{:?} {:?}", report.reason, report.violations);
    let (first, second) = (log_end(report, "dc1/orders-0"), log_end(report, "dc2/orders-0"));
    assert_eq!(
        (report.groups["dc1/billing"].processed, report.groups["dc2/billing"].processed),
        (first, second)
    );
    assert_eq!(
        (report.clients["shop"].acked, report.clients["billing"].processed),
        (first + second, first + second)
    );
    let [warning] = &report.warnings[..] else { panic!("{:?}", report.warnings) };
    assert!(warning.contains("topic dc1.orders does not exist"), "{warning}");
    let edn = outcome.edn.unwrap();
    assert!(edn.contains("; key 0: dc1/orders-0\n; key 1: dc2/orders-0\n"), "{edn}");
    assert!(edn.contains(&format!("[:send 1 [0 {first}]]")), "the numbers of messages continue in dc2");
    let final_reads =
        edn.lines().filter(|line| line.contains(":type :ok, :f :assign") && line.contains("seek-to"));
    let keys: Vec<_> =
        final_reads.map(|line| line.split(":value ").nth(1).unwrap().split(',').next().unwrap()).collect();
    assert_eq!(keys, ["[0]", "[1]"]);
}

#[test]
fn observing_several_clusters_changes_nothing() {
    let file = moving_clients();
    let filmed = run_with(&file, &Setup::of_seed(1).filmed());
    let plain = passes(&file);
    assert_eq!((&filmed.report.digest, &filmed.report.clients), (&plain.digest, &plain.clients));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_loss_is_found_explained_and_filmed_in_its_own_cluster() {
    let (scenario, options) = (load(&loss_in_dc2()).unwrap(), Setup::of_seed(1).filmed());
    let mut outcome = runner::run(&scenario, &options).unwrap();
    search::investigate(&scenario, &options, &mut outcome, search::Effort::Budgeted).unwrap();
    let Outcome { report, film, .. } = outcome;
    assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.reason);
    assert!(
        report.violations.iter().all(|v| v.subject == "dc2/orders-0" && v.cluster.as_deref() == Some("dc2"))
    );
    assert!(report.clients["shop"].lost > 0 && report.clients["other"].lost == 0);

    let analysis =
        report.violations.iter().find(|v| v.name == "lost-write").unwrap().analysis.as_ref().unwrap();
    assert!(analysis.rows.iter().any(|row| row.actor == "dc2-broker-1"), "{:?}", analysis.rows);
    assert!(analysis.rows.iter().all(|row| !row.actor.starts_with("dc1") && row.actor != "other"));
    assert_eq!(analysis.remedy.as_ref().unwrap().settings, ["shop: acks=all"]);

    let metadata = FilmMetadata {
        program: "test",
        scenario: &scenario,
        text: "",
        set: &[],
        report: &report,
        report_json: &reports::json::document(&report),
    };
    let film: Value = serde_json::from_str(&story::film_to_json(&film.unwrap(), &metadata)).unwrap();
    assert_eq!((&film["clusters"], film["nodes"].as_array().unwrap().len()), (&json!(["dc1", "dc2"]), 6));
    let facts = film["facts"].as_array().unwrap();
    let cause = &facts[film["losses"][0]["causes"][0].as_u64().unwrap() as usize];
    assert!(cause["text"].as_str().unwrap().contains("dc2-broker-1"), "{cause}");
    let changed = facts.iter().rfind(|fact| fact["kind"] == "partition").unwrap();
    assert_eq!(film["partitions"][changed["partition"].as_u64().unwrap() as usize]["topic"], "dc2/orders");
}

#[test]
fn shrinking_removes_the_cluster_that_has_no_part_in_the_failure() {
    let mut file = loss_in_dc2();
    file["links"] = json!([{ "between": ["dc1", "dc2"], "latency": "5ms" }]);
    file["clients"].as_object_mut().unwrap().remove("other");
    let candidates = shrink::parts::candidates(&file, false);
    let without_dc1 = candidates.iter().find(|less| less["clusters"].get("dc1").is_none()).unwrap();
    assert_eq!(passes(without_dc1).violations[0].subject, "dc2/orders-0");
    let brokers = |less: &Value| ["dc1", "dc2"].map(|name| less["clusters"][name]["brokers"].as_u64());
    let smaller = candidates.iter().find(|less| brokers(less) == [Some(1), Some(2)]).unwrap();
    assert_eq!(load(smaller).unwrap().topics[0].assignment, Some(vec![vec![1]]));
}

#[test]
fn links_between_data_centres_have_their_own_settings_which_faults_restore() {
    let producer =
        |location| json!({ "producer": { "cluster": "dc1", "location": location, "topic": "orders" } });
    let latency = |client, low, high| json!({ "expect": { "client": client, "latency": { "p50": { "at_least": low, "at_most": high }, "over": "1s" } } });
    let wait = json!({ "wait": "2s" });
    passes(&two_clusters(json!({
        "links": [{ "between": ["dc2", "dc1"], "latency": "40ms" }],
        "clients": { "near": producer("dc1"), "far": producer("dc2") },
        "steps": [
            wait, latency("near", 0, 20), latency("far", 80, 100),
            { "link": { "from": "dc1", "to": "dc2", "bandwidth": "10MiB/s" } }, wait, latency("far", 80, 100),
            { "link": { "from": "dc1", "to": "dc2", "latency": "1ms" } }, wait, latency("far", 0, 20),
            { "heal": "everything" }, wait, latency("far", 80, 100),
            { "cut": { "between": ["dc1", "dc2"] } }, wait,
            { "expect": { "client": "far", "acked_rate": { "at_most": 0, "over": "1s" } } },
            { "expect": { "client": "near", "acked_rate": { "at_least": 9, "over": "1s" } } },
            { "heal": "all" }
        ]
    })));
}

#[test]
fn a_run_ends_while_a_cluster_is_cut_off_or_dead() {
    for fault in [json!({ "cut": { "between": ["dc2", "rest"] } }), json!({ "kill": "dc2" })] {
        let report = passes(&two_clusters(json!({
            "clients": { "shop": { "producer": { "cluster": "dc2", "topic": "orders", "count": 5 } } },
            "steps": [{ "expect": { "client": "shop", "acked": 5 }, "within": "5s" }, fault]
        })));
        assert_eq!((report.violations.len(), report.ledger.total().present), (0, 5));
    }
}

#[test]
fn an_intercept_tells_brokers_with_equal_ids_apart() {
    let producer = |cluster| json!({ "producer": { "cluster": cluster, "topic": "orders" } });
    passes(&two_clusters(json!({
        "clients": { "one": producer("dc1"), "two": producer("dc2") },
        "steps": [
            { "intercept": { "api": "Produce", "to": "dc2-broker-1", "times": "always", "do": "hold" } },
            { "wait": "2s" },
            { "expect": { "client": "one", "acked": { "at_least": 10 } } },
            { "expect": { "client": "two", "acked": 0 } }
        ]
    })));
}

#[test]
fn a_cluster_that_does_not_recover_is_named() {
    let file = two_clusters(
        json!({ "steps": [{ "kill": "dc2-broker-2" }], "finally": { "restore": true, "within": "1ms" } }),
    );
    let report = run_with(&file, &Setup::of_seed(1)).report;
    assert_eq!(report.verdict, Verdict::Liveness);
    assert!(report.reason.as_ref().unwrap().contains("dc2: dc2-broker-2 is starting"), "{:?}", report.reason);
}

#[test]
fn chaos_hits_each_cluster_or_the_named_one_and_can_be_replayed() {
    let chaos = json!({ "for": "8s", "every": "500ms", "swarm": false, "faults": { "pause": 1, "link": 1, "kill": 1 },
                        "keep": { "quorum": true, "min_isr": true } });
    let hits = |report: &RunReport| {
        ["dc1", "dc2"].map(|name| report.schedule.iter().any(|s| s.step.to_string().contains(name)))
    };
    assert_eq!(
        hits(&passes(&two_clusters(json!({ "steps": [{ "chaos": chaos, "cluster": "dc2" }] })))),
        [false, true]
    );
    let file = two_clusters(json!({ "steps": [{ "chaos": chaos }] }));
    let drawn = passes(&file);
    assert_eq!(hits(&drawn), [true, true]);
    assert_eq!(drawn.warnings, [] as [&str; 0]);
    assert_eq!(passes(&chaos::fixed(&file, &drawn.schedule).unwrap()).digest, drawn.digest);
}

#[test]
fn bootstrap_lists_of_properties_are_expanded() {
    let scenario = load(&two_clusters(json!({}))).unwrap();
    let text = "clusters = dc1\r\ndc1.bootstrap.servers = dc1:9092, x:1\r\nbootstrap.servers:dc2:9093";
    assert_eq!(
        scenario.expand_bootstrap_properties(text),
        "clusters = dc1\r\ndc1.bootstrap.servers = dc1-broker-1:9092,dc1-broker-2:9092, x:1\r\n\
         bootstrap.servers:dc2-controller-101:9093"
    );
}

#[test]
fn a_cut_that_no_client_can_notice_gets_a_warning() {
    let scenario =
        load(&two_clusters(json!({ "steps": [{ "cut": { "between": ["dc1", "dc2"] } }] }))).unwrap();
    assert!(scenario.warnings[0].starts_with("no client uses the links between dc1 and dc2"));
}

#[test]
fn mistakes_are_refused_with_their_reason() {
    let step = |step: Value| json!({ "clients": { "shop": { "producer": { "cluster": "dc1", "topic": "orders" } } }, "steps": [step] });
    let producer = |keys: Value| json!({ "clients": { "shop": { "producer": keys } } });
    let program = |cluster| json!({ "program": { "cluster": cluster, "command": ["true"] } });
    let link = json!({ "between": ["dc1", "dc2"] });
    let cases = [
        (json!({ "cluster": { "brokers": 1 } }), "found both \"cluster\" and \"clusters\""),
        (json!({ "topics": [] }), "these topics belong to no cluster"),
        (json!({ "clusters": {} }), "found 0 clusters"),
        (json!({ "clusters": { "a.b": { "brokers": 1 } } }), "\"a.b\" cannot be a cluster's name"),
        (json!({ "clusters": { "rest": { "brokers": 1 } } }), "it is reserved"),
        (
            json!({ "clusters": { "a": { "brokers": 1 }, "b": { "brokers": 1, "config": { "node.id": 7 } } } }),
            "node.id of b-broker-1",
        ),
        (json!({ "links": [{ "between": ["dc1", "dc1"] }] }), "expected two different clusters"),
        (json!({ "links": [link, link] }), "an earlier entry is between the same clusters"),
        (producer(json!({ "topic": "orders" })), "shop needs the key \"cluster\""),
        (producer(json!({ "topic": "orders", "cluster": "dc3" })), "there is no cluster \"dc3\""),
        (
            producer(
                json!({ "topic": "orders", "cluster": "dc1", "config": { "bootstrap.servers": "dc2:9092" } }),
            ),
            "dc2:9092 belongs to dc2, expected a server of dc1",
        ),
        (json!({ "clients": { "dc1": program("dc1") } }), "it is the name of a cluster"),
        (json!({ "clients": { "a": program("dc1"), "b": program("dc2") } }), "b uses another cluster than a"),
        (step(json!({ "kill": { "leader_of": "orders-0" } })), "write \"dc1/orders-0\" or \"dc2/orders-0\""),
        (step(json!({ "expect": { "group": "dc3/g", "lag": 0 } })), "write \"dc1/g\" or \"dc2/g\""),
        (step(json!({ "kill": { "controller": "active" } })), "each cluster has its own quorum"),
        (step(json!({ "expect": { "quorum": true, "epoch": 1 } })), "each cluster has its own quorum"),
        (step(json!({ "kill": "shop", "as": "dc2" })), "already the name of a cluster"),
        (
            step(json!({ "start": "dc1-broker-1", "cluster": "dc2" })),
            "dc1-broker-1 cannot change its cluster",
        ),
        (step(json!({ "start": "shop", "cluster": "dc2", "topics": ["a"] })), "shop takes no \"topics\""),
        (step(json!({ "start": "shop", "topics": ["a"] })), "\"topics\" needs \"cluster\""),
        (
            step(json!({ "command": "kafka-topics --bootstrap-server dc1:9092,dc2-broker-1:9092 --list" })),
            "belongs to dc2, expected a server of dc1",
        ),
    ];
    for (change, expected) in cases {
        let error =
            load(&two_clusters(change.clone())).err().unwrap_or_else(|| panic!("{change} was accepted"));
        assert!(error.contains(expected), "{change}: {error}");
    }
}
