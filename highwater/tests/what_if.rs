//! `--what-if`: what it sets aside, what it keeps, and the remedies that are no settings.

use serde_json::{Value, json};

use crate::printed_commands::check_report;
use crate::project::{Project, expects_leader, loses_ten_messages};

const OTHER_LEADER: &str = "--what-if /topics/0/assignment=[[2]]";

fn with(mut scenario: Value, key: &str, value: Value) -> Project {
    scenario[key] = value;
    Project::with(&[("s.json", scenario)])
}

#[test]
fn a_met_expectation_is_set_aside_in_every_output() {
    let leads = json!({ "expect": { "partition": "orders-0", "leader": 1 } });
    let project = with(expects_leader(1), "finally", leads);

    let printed = project.highwater(&format!("run s.json {OTHER_LEADER} --junit r.xml"));
    printed.assert(0, &["step 0: set aside: ", "original what if verdict PASS PASS"]);
    assert!(!project.read("r.xml").contains("<failure"));

    project.highwater("run s.json --set /topics/0/assignment=[[2]]").assert(1, &["Try it: ", " --what-if "]);
    project
        .highwater("sweep s.json --seeds 1..2 --set /topics/0/assignment=[[2]] --set /what_if=true")
        .assert(0, &[]);
}

#[test]
fn an_expectation_that_the_original_fails_is_kept() {
    let in_step = Project::with(&[("s.json", expects_leader(2))]);
    let at_end = with(expects_leader(1), "finally", expects_leader(2)["steps"][0].clone());

    for project in [in_step, at_end] {
        project.highwater("run s.json --what-if message.max.bytes=2000000").assert(1, &["leader 2"]);
        project
            .highwater(&format!("run s.json {OTHER_LEADER}"))
            .assert(0, &["verdict EXPECTATION NOT MET PASS"]);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn only_what_the_original_has_checked_and_met_is_set_aside() {
    let wait = json!({ "wait": "1s" });
    let unmet = expects_leader(2)["steps"][0].clone();
    let list = "kafka-topics --bootstrap-server broker-1:9092 --list";
    let harmless = "--what-if message.max.bytes=2000000";

    for (steps, options) in [
        (json!([{ "command": list, "background": "bg", "prints": ["NEVER"] }, wait]), harmless),
        (json!([{ "intercept": { "api": "DeleteTopics", "do": "hold" } }, wait]), harmless),
        (json!([{ "repeat": { "times": 3, "steps": [wait] } }, unmet]), "--what-if /steps/0/repeat/times=2"),
        (expects_leader(1)["steps"].clone(), "--what-if /steps/0/expect/leader=2"),
        (
            json!([{ "kill": { "follower_of": "orders-0" } }]),
            "--set /topics/0/assignment=[[1,2]] --what-if /topics/0/assignment=[[1]]",
        ),
    ] {
        let mut scenario = expects_leader(1);
        scenario["clients"] = json!({ "shop": { "producer": { "topic": "orders", "count": 1 } } });
        let project = with(scenario, "steps", steps);
        project.highwater(&format!("run s.json --seed 1 -q {options} --film f.json")).assert(1, &[]);
        assert!(!project.read("f.json").contains("/what_if=true"), "{options}");
    }

    // The original ends at its first step, and never reaches these.
    for (finally, code) in
        [(expects_leader(1)["steps"][0].clone(), 1), (json!({ "violations": ["lost-write"] }), 3)]
    {
        with(expects_leader(2), "finally", finally)
            .highwater(&format!("run s.json -q {OTHER_LEADER}"))
            .assert(code, &[]);
    }
}

#[test]
fn every_verdict_counts_what_was_set_aside() {
    let mut finally = expects_leader(2)["steps"][0].clone();
    finally["violations"] = json!(["lost-write"]);
    let project = with(expects_leader(2), "finally", finally);

    for command in ["run s.json --json", "sweep s.json --seeds 1..1"] {
        project
            .highwater(&format!("{command} --set /what_if=true"))
            .assert(0, &["3 unmet expectations set aside"]);
    }
    let names = "Set aside: step 0, finally.expect (orders-0: leader 2), the required lost-write.";
    project.highwater("run s.json -q --set /what_if=true").assert(0, &[names]);
}

#[test]
fn an_invariant_is_kept() {
    let invariant = json!([{ "name": "first", "always": { "partition": "orders-0", "leader": 1 } }]);
    let printed =
        with(expects_leader(1), "invariants", invariant).highwater(&format!("run s.json {OTHER_LEADER}"));
    printed.assert(3, &["\"first\" not broken broken", "PASS becomes VIOLATION: \"first\" is broken"]);
}

/// Kills one of three brokers at a time, which `keep` allows only while two replicas are enough.
fn chaos_that_keeps_the_minimum() -> Value {
    let chaos = json!({ "for": "30s", "faults": { "kill": 1 }, "keep": { "quorum": true, "min_isr": true } });
    json!({
        "cluster": { "brokers": 3 },
        "topics": [{ "name": "orders", "replication_factor": 3, "config": { "min.insync.replicas": 2 } }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "10/s" } } },
        "steps": [{ "repeat": { "times": 2, "steps": [{ "wait": "2s" }, { "chaos": chaos }] } }],
    })
}

#[test]
fn chaos_repeats_its_faults_although_keep_would_now_forbid_them() {
    let project = Project::with(&[("s.json", chaos_that_keeps_the_minimum())]);
    let run =
        |options: &str| project.highwater(format!("run s.json --seed 7 --json {options}").trim_end()).json();
    let original = run("");
    assert!(original["schedule"].to_string().contains("broker-"), "{}", original["schedule"]);

    let stricter = run("--what-if min.insync.replicas=3");
    assert_eq!(stricter["schedule"], original["schedule"]);
    let faults = &stricter["what_if"]["rows"][1];
    assert_eq!(faults["name"], "faults applied");
    assert_eq!(faults["what_if"], faults["original"]);

    // A change that does not reach the cluster gives the same run, and a change of the step gives other faults.
    assert_eq!(run("--what-if /limit=2h")["digest"], original["digest"]);
    assert_ne!(run("--what-if /steps/0/repeat/steps/1/chaos/every=1s")["schedule"], original["schedule"]);
}

#[test]
fn repeated_chaos_of_all_kinds_gives_the_same_run() {
    let scenario = serde_json::from_str(include_str!("../../scenarios/chaos/chaos-small.json")).unwrap();
    let project = Project::with(&[("s.json", scenario)]);
    for seed in 1..=6 {
        let report =
            project.highwater(&format!("run s.json --seed {seed} --json --what-if /limit=2h")).json();
        assert_eq!(report["digest"], report["what_if"]["original_digest"], "seed {seed}");
    }
}

#[test]
fn chaos_fails_if_the_node_of_a_fault_is_gone() {
    let project = Project::with(&[("s.json", chaos_that_keeps_the_minimum())]);
    project
        .highwater("run s.json --seed 7 -q --what-if /cluster/brokers=[4,5,6]")
        .assert(1, &["PASS becomes EXPECTATION NOT MET", "cannot repeat"]);
}

#[test]
fn an_expectation_that_is_set_aside_takes_about_its_original_time() {
    let leads = json!({ "partition": "orders-0", "leader": 1 });
    let steps = json!([{ "expect": leads, "within": "1m" }, { "expect": leads, "for": "5s" }]);
    let report = with(expects_leader(1), "steps", steps)
        .highwater(&format!("run s.json --json {OTHER_LEADER}"))
        .json();

    assert_eq!(report["what_if"]["unmet_steps"], json!([0, 1]));
    assert_eq!(report["steps"][0]["at_seconds"], 1.0);
    assert_eq!(report["steps"][1]["at_seconds"], 6.0);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_change_that_brings_a_loss_fails_unless_that_is_allowed() {
    for (finally, code) in [
        (json!({ "violations": [] }), 3),
        (json!({ "violations": { "allow": ["lost-write"] } }), 0),
        (json!({ "violations": { "lacks": ["lost-write"] } }), 3),
        (json!({ "fail_on_loss": true }), 3),
    ] {
        let project = with(loses_ten_messages(), "finally", finally);
        project
            .highwater("run s.json --seed 1 -q --set acks=all --what-if acks=1")
            .assert(code, &["messages lost 0 10"]);
    }
}

#[test]
fn a_mistake_names_the_option() {
    let project = Project::with(&[("s.json", expects_leader(1))]);
    project.highwater("run s.json --what-if brokers=5").assert(2, &["--what-if", "/cluster/brokers=5"]);
    project.highwater("run s.json --what-if acks").assert(2, &["--what-if acks: expected KEY=VALUE"]);
    project
        .highwater("run s.json --what-if message.max.bytes=2000000 --record r")
        .assert(2, &["cannot be used with"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn remedies_that_change_steps_or_nodes_have_commands() {
    let failover = json!({
        "cluster": { "brokers": 2 },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "5/s" } } },
        "steps": [{ "wait": "2s" }, { "repeat": { "times": 1, "steps": [{ "kill": "broker-1" }] } }, { "wait": "12s" }],
    });
    let two_copies =
        json!([{ "name": "two", "always": { "topic": "orders", "isr_size": { "at_least": 2 } } }]);

    for (key, value, expected) in [
        ("title", json!("stop"), "/steps/1/repeat/steps/0={"),
        ("invariants", two_copies, "/cluster/brokers=[1,2,"),
        ("swarm", json!({ "/cluster/config": [{ "num.partitions": 2 }] }), "/cluster/config={"),
    ] {
        let commands = check_report(&with(failover.clone(), key, value), "highwater run s.json --seed 1 -v");
        assert!(commands.iter().any(|command| command.contains(expected)), "{commands:#?}");
    }
}
