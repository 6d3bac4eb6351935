//! What becomes of the results of a scenario's own invariants: reports, sweeps, shrinking and the library.

use highwater::{ClusterView, ErrorKind, Scenario, Verdict};
use serde_json::{Value, json};

use crate::project::Project;

/// The line of the first invariant in [`scenario`].
const FIRST_LINE: usize = 4;

/// Returns a scenario in which step 1 shrinks the ISR of orders-1 to two members, and step 3 to one.
fn scenario(invariants: &[Value]) -> String {
    let lines: Vec<String> = invariants.iter().map(Value::to_string).collect();
    format!(
        r#"{{ "cluster": {{ "brokers": 5, "config": {{ "broker.session.timeout.ms": 3000 }} }},
        "topics": [{{ "name": "orders", "assignment": [[3, 4, 5], [1, 2, 3]] }}],
        "invariants": [
        {}
        ],
        "steps": [{{ "wait": "1s" }}, {{ "kill": "broker-1" }}, {{ "wait": "4s" }}, {{ "kill": "broker-2" }}, {{ "wait": "4s" }}] }}"#,
        lines.join(",\n")
    )
}

fn project(invariants: &[Value]) -> Project {
    let project = Project::with(&[]);
    project.write("a.json", &scenario(invariants));
    project
}

fn copies(count: u32) -> Value {
    json!({ "name": format!("copies-{count}"), "always": { "topic": "orders", "isr_size": { "at_least": count } } })
}

fn unreachable() -> Value {
    json!({ "name": "offline", "sometimes": { "topic": "orders", "leader": "none" } })
}

#[test]
fn a_pass_says_what_held_and_how_close_it_came() {
    let project = project(&[copies(1), unreachable()]);
    let parts =
        ["built-in, 1 of your own", "\"copies-1\" held: ISR size lowest 1 at", "\"offline\" was not reached"];
    project.highwater("run a.json --seed 1").assert(0, &parts);

    let built_in = |options: &str| {
        let report = project.highwater(&format!("run a.json --seed 1 --json{options}")).json();
        report["invariant_counts"]["built_in"].as_u64().unwrap()
    };
    assert_eq!(built_in("") - built_in(" --set /cluster/version=3.9"), 1, "3.9 has no pre-vote to check");
}

#[test]
fn a_broken_invariant_is_proved_and_reported_at_its_line() {
    let project = project(&[copies(1), copies(2)]);
    let line = FIRST_LINE + 1;
    let printed =
        project.highwater("run a.json --seed 1 --github --junit a.xml --sarif a.sarif --film a.film");
    printed.assert(
        3,
        &[
            "error: \"copies-2\" was broken at",
            &format!("--> a.json:{line}"),
            "and step 3 at 5.0 s (kill broker-2); it needs both",
            "4 replicas for topic orders",
            &format!("::error file=a.json,line={line},title=\"copies-2\" was broken at"),
        ],
    );
    assert_eq!(project.read("a.xml").matches("<failure").count(), 1);

    let result = &project.read_json("a.sarif")["runs"][0]["results"][0];
    assert_eq!(result["ruleId"], "invariant");
    assert_eq!(result["locations"][0]["physicalLocation"]["region"]["startLine"], line);

    let story = story::Story::read(&project.read("a.film")).unwrap();
    let (subject, at) = story.opening().unwrap();
    assert_eq!((story.key(subject).as_str(), at), ("isr:orders-1", story.run.violations[0].at));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn requiring_one_broken_invariant_does_not_excuse_another() {
    let project = project(&[copies(2), copies(3)]);
    let run = |has: &str| {
        project.highwater(&format!(r#"run a.json --seed 1 -q --set /finally/violations={{"has":[{has}]}}"#))
    };
    run(r#""copies-3""#).assert(3, &[&format!("\"copies-2\" (line {FIRST_LINE}) was broken")]);
    run(r#""copies-3","copies-2""#).assert(0, &["0 of your own"]);
    run(r#""copeis-3""#).assert(2, &["there is no invariant"]);
}

#[test]
fn only_a_whole_sweep_fails_for_an_unreached_invariant() {
    let project = project(&[copies(1), unreachable()]);
    let sweep = |options: &str| project.highwater(&format!("sweep a.json --seeds 3..4 {options}"));
    let annotation = format!("::error file=a.json,line={}", FIRST_LINE + 1);
    let parts = ["lowest 1, seed 3", "FAIL 2 runs passed, 1 invariant never reached", &annotation];
    sweep("--github").assert(1, &parts);

    sweep("--shard 1/2 --jsonl 1.jsonl").assert(0, &["--merge fails if no shard does"]);
    sweep("--shard 2/2 --jsonl 2.jsonl").assert(0, &["lowest 1, seed 4"]);
    sweep("--github --merge 2.jsonl 1.jsonl").assert(1, &parts);

    project.write("2.jsonl", &project.read("2.jsonl").replace("not_reached", "reached"));
    sweep("--merge 1.jsonl 2.jsonl").assert(0, &["\"offline\" was reached in 1 of 2 runs"]);
}

#[test]
fn a_sweep_groups_its_failures_by_invariant() {
    let project = project(&[copies(1), copies(2)]);
    let printed =
        project.highwater("sweep a.json --seeds 1..2 --matrix /invariants/0/always/isr_size/at_least=1,3");
    printed.assert(3, &["error: \"copies-1\"", "error: \"copies-2\""]);
    assert_eq!(printed.text().matches("runs: 2 ended in this way").count(), 2, "{printed:?}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn shrinking_keeps_the_same_invariant_broken_and_removes_the_others() {
    let project = project(&[copies(2), copies(3), unreachable()]);
    for (options, kept, kills) in [("", 3, 1), (" --violation copies-2", 2, 2)] {
        project.highwater(&format!("shrink a.json --seed 1 --out small-{kept}.json{options}")).assert(0, &[]);
        let small = project.read_json(&format!("small-{kept}.json"));
        assert_eq!(small["invariants"], json!([copies(kept)]));
        assert_eq!(small["steps"].to_string().matches("broker-").count(), kills, "{small}");
    }
}

#[test]
fn a_password_in_an_invariant_is_in_no_output() {
    let password = "correct-horse-battery";
    let mut document: Value = serde_json::from_str(&scenario(&[copies(3)])).unwrap();
    // Passwords are searched for in all text only if the file has this word.
    document["title"] = "program".into();
    document["cluster"]["security"] = json!({ "users": { "alice": password } });
    document["invariants"][0]["name"] = format!("not {password}").into();

    let project = Project::with(&[("a.json", document)]);
    let printed = project.highwater("run a.json --seed 1 -v --junit a.xml --film a.film");
    printed.assert(3, &["invariant \"not [hidden]\"", "cause: step 1"]);
    for text in [printed.text(), project.read("a.xml"), project.read("a.film")] {
        assert!(!text.contains(password), "{text}");
    }
}

#[test]
fn the_library_checks_and_proves_a_closure() {
    let led_by = |brokers: &'static [i32]| {
        move |cluster: ClusterView<'_>| {
            assert!(
                cluster.partitions("x").is_none()
                    && cluster.group("x").is_none()
                    && cluster.client("x").is_none()
            );
            match cluster.partition("orders", 1).ok_or("no partition")?.leader {
                Some(id) if brokers.contains(&id) => Ok(()),
                other => Err(format!("leader {other:?}")),
            }
        }
    };
    let plain = Scenario::from_json(&scenario(&[copies(1)])).unwrap().seed(1);

    let held = plain.clone().invariant("led", led_by(&[1, 2, 3])).run().unwrap();
    held.assert_passed();
    assert_eq!(held.digest(), plain.run().unwrap().digest());

    let broken = plain.clone().invariant("led", led_by(&[1, 2])).run().unwrap();
    assert_eq!((broken.verdict(), broken.violations()[0].subject.as_str()), (Verdict::Violation, "led"));
    assert_eq!(broken.to_json()["invariants"][1]["found"], "leader Some(3)");
    assert_eq!(broken.to_json()["violations"][0]["proof"]["faults"].as_array().unwrap().len(), 2);

    assert_eq!(plain.invariant("copies-1", led_by(&[])).run().unwrap_err().kind(), ErrorKind::Invalid);
}

#[test]
fn a_sweep_of_the_library_fails_for_an_unreached_invariant() {
    let fenced = json!({ "sometimes": { "event": "BrokerFenced" } });
    let sweep = Scenario::from_json(&scenario(&[fenced, unreachable()])).unwrap().sweep(1..=2).unwrap();
    assert!(!sweep.passed() && sweep.failed_seeds().is_empty());
    assert_eq!(sweep.unreached_invariants(), ["offline"]);
}

#[test]
fn a_grace_spares_an_idle_client_and_may_outlast_the_limit() {
    let latency = json!({ "client": "shop", "latency": { "p99": "1s", "over": "1s" } });
    let isr = json!({ "topic": "orders", "isr_size": 2 });
    let (stop, wait) = (json!({ "stop": "broker-2" }), json!({ "wait": "4s" }));
    for (always, grace, count, steps, code) in [
        (&latency, "2s", 5, json!([wait, wait]), 0),
        (&latency, "2s", 500, json!([{ "wait": "1s" }, stop, wait]), 3),
        (&isr, "48h", 5, json!([wait, stop, { "start": "broker-2" }]), 0),
        (&isr, "48h", 5, json!([wait, stop]), 7),
    ] {
        let config = json!({ "retries": 0, "enable.idempotence": false });
        let scenario = json!({
            "cluster": { "brokers": 2 },
            "topics": [{ "name": "orders", "assignment": [[1, 2]], "config": { "min.insync.replicas": 2 } }],
            "clients": { "shop": { "producer": { "topic": "orders", "count": count, "config": config } } },
            "invariants": [{ "always": always, "grace": grace }],
            "steps": steps,
            "limit": "20s",
        });
        Project::with(&[("it.json", scenario)]).highwater("run it.json --seed 1 -q").assert(code, &[]);
    }
}

#[test]
fn a_fault_without_effect_keeps_a_sweep_from_passing_unless_it_is_optional() {
    let with = |steps: Value| json!({ "cluster": { "brokers": 1 }, "steps": steps });
    let twice = with(json!([{ "kill": "broker-1" }, { "pause": "broker-1" }, { "wait": "1s" }]));
    let sweep = Scenario::from_json(&twice.to_string()).unwrap().sweep(1..=2).unwrap();
    assert_eq!((sweep.passed(), sweep.faults_without_effect()), (false, &["pause in step 1".to_owned()][..]));

    let intercept = json!({ "intercept": { "api": "AlterPartition", "from": "broker-1", "do": "drop_request", "optional": true } });
    let project = Project::with(&[("it.json", with(json!([intercept, { "wait": "1s" }])))]);
    project.highwater("sweep it.json --seeds 1..2").assert(0, &["0 of 2 faults applied"]);
}
