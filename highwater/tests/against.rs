//! `--against`: a search fails only for what has got worse, and names the change.

use serde_json::{Value, json};

use crate::project::{Printed, Project};

const SWEEP: &str = "sweep new.json --max-faults 1 --faults kill,wipe --repairs settled";

/// An imperfect cluster: `cache` has one replica.
fn old() -> Value {
    json!({
        "cluster": { "brokers": 3, "config": { "broker.session.timeout.ms": 2000, "broker.heartbeat.interval.ms": 500 } },
        "topics": [
            { "name": "orders", "replication_factor": 3, "config": { "min.insync.replicas": 2 } },
            { "name": "cache", "replication_factor": 1 },
        ],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "2/s", "config": { "acks": "all" } } } },
        "steps": [{ "wait": "2s" }],
    })
}

fn project(change: impl Fn(&mut Value)) -> Project {
    let mut new = old();
    change(&mut new);
    let project = Project::with(&[("old.json", old())]);
    project.write("new.json", &format!("{new:#}"));
    project
}

fn add_topic(document: &mut Value, replicas: u32) {
    let topic = json!({ "name": "mail", "replication_factor": replicas, "config": { "min.insync.replicas": replicas.min(2) } });
    document["topics"].as_array_mut().unwrap().push(topic);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_imperfect_cluster_passes_with_a_harmless_change() {
    let project = project(|new| {
        new["topics"][0]["partitions"] = 3.into();
        new["topics"][1]["partitions"] = 2.into();
        add_topic(new, 3);
    });
    project.highwater(&format!("{SWEEP} --fail-on-loss")).assert(3, &["topic cache loses"]);
    project
        .highwater(&format!("{SWEEP} --fail-on-loss --against old.json"))
        .assert(0, &["PASS no regression"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_regression_is_named_with_its_line() {
    type Change = fn(&mut Value);
    let regressions: [(Change, i32, &str, &str); 3] = [
        (
            |new| new["clients"]["shop"]["producer"]["config"]["acks"] = "1".into(),
            3,
            "topic orders",
            r#""acks": "1""#,
        ),
        (
            |new| new["topics"][0]["config"]["min.insync.replicas"] = 3.into(),
            1,
            "topic orders",
            r#""min.insync.replicas": 3"#,
        ),
        (|new| add_topic(new, 1), 3, "topic mail", r#""replication_factor": 1"#),
    ];
    for (change, code, subject, setting) in regressions {
        let project = project(change);
        let printed = project.highwater(&format!("{SWEEP} --against old.json --json"));
        printed.assert(code, &[]);

        let document = printed.json();
        let [finding] = &document["findings"].as_array().unwrap()[..] else {
            panic!("{:#}", document["findings"])
        };
        assert_eq!(finding["subjects"], json!([subject]));
        let line = finding["line"].as_u64().unwrap() as usize;
        assert!(project.read("new.json").lines().nth(line - 1).unwrap().contains(setting), "{finding:#}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_stored_result_stands_for_its_file_if_it_has_the_same_plans() {
    let project = project(|new| new["topics"][0]["config"]["min.insync.replicas"] = 3.into());
    let store = |options: &str| {
        project.write(
            "old.out",
            &project.highwater(format!("{} --json {options}", SWEEP.replace("new", "old")).trim()).stdout,
        );
        project.highwater(&format!("{SWEEP} --against old.out"))
    };
    assert_eq!(store("").stdout, project.highwater(&format!("{SWEEP} --against old.json")).stdout);
    store("--faults cut").assert(2, &["it is the result of `sweep --faults kill,cut,wipe "]);
    store("--budget 1ms").assert(2, &["has not tried all plans of 1 fault"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_budget_that_ends_in_the_earlier_version_decides_nothing() {
    let printed = project(|_| {}).highwater("sweep new.json --max-faults 3 --against old.json --budget 2s");
    printed.assert(7, &["UNDECIDED no regression in 0 plans"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn deployment_files_are_compared_with_those_of_an_earlier_checkout() {
    const KAFKA: &str = include_str!("../../examples/kafka.yaml");
    const SOUND: &str = "partitions: 3, replicas: 3";
    let project = Project::with(&[]);
    project.write("base/deploy/kafka.yaml", KAFKA);
    project.write("deploy/kafka.yaml", KAFKA);
    let audit = || project.highwater("audit deploy/kafka.yaml --faults kill --against base");
    project.highwater("audit deploy/kafka.yaml --faults kill").assert(1, &[]);
    audit().assert(0, &["no regression"]);

    let line = 1 + KAFKA.lines().position(|line| line.contains(SOUND)).unwrap();
    project.write("deploy/kafka.yaml", &KAFKA.replace(SOUND, "partitions: 3, replicas: 2"));
    audit().assert(1, &[&format!("--> deploy/kafka.yaml:{line} "), "1 regression"]);

    // Below `../old`, this path would lead to the new file too.
    let mut from_base =
        project.command("audit ../deploy/kafka.yaml --faults kill --against ../old".split(' '));
    project.write("old/kafka.yaml", KAFKA);
    Printed::from(from_base.current_dir(project.path("base")).output().unwrap()).assert(1, &["1 regression"]);
}

/// Compares two changes of [`old`] by kills.
fn compare(before: impl Fn(&mut Value), after: impl Fn(&mut Value), options: &str) -> Printed {
    let mut earlier = old();
    before(&mut earlier);
    let project = project(|new| {
        before(new);
        after(new);
    });
    project.write("old.json", &earlier.to_string());
    project
        .highwater(format!("sweep new.json --max-faults 1 --faults kill --against old.json {options}").trim())
}

fn weaken_shop(document: &mut Value) {
    document["clients"]["shop"]["producer"]["config"]["acks"] = "1".into();
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn no_old_weakness_and_no_other_allowance_excuses_a_regression() {
    let weak_twin = |it: &mut Value| {
        it["topics"][1] =
            json!({ "name": "cache", "replication_factor": 3, "config": { "min.insync.replicas": 2 } });
        it["topics"].as_array_mut().unwrap().reverse();
        it["clients"]["clicks"] =
            json!({ "producer": { "topic": "cache", "rate": "2/s", "config": { "acks": "1" } } });
    };
    compare(weak_twin, weaken_shop, "").assert(3, &["topic orders now loses"]);

    let allow =
        |it: &mut Value, allowed: Value| it["finally"] = json!({ "violations": { "allow": allowed } });
    let after = |it: &mut Value| {
        weaken_shop(it);
        allow(it, json!(["lost-write", { "duplicate": "cache" }]));
    };
    compare(|it| allow(it, json!(["lost-write"])), after, "").assert(3, &["topic orders now loses"]);
    let scoped =
        |topics: &[&str]| Value::from_iter(topics.iter().map(|topic| json!({ "lost-write": topic })));
    let for_another = |it: &mut Value| {
        weaken_shop(it);
        allow(it, scoped(&["orders", "cache"]));
    };
    compare(|it| allow(it, scoped(&["orders"])), for_another, "").assert(3, &["topic orders now loses"]);

    let meant = |it: &mut Value| {
        weaken_shop(it);
        allow(it, json!(["lost-write", "duplicate", "nonmonotonic-send"]));
    };
    compare(|_| {}, meant, "").assert(0, &["no regression"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_expectation_that_fails_in_both_versions_leaves_the_change_undecided() {
    let unmet = |it: &mut Value| {
        it["steps"] = json!([{ "wait": "2s" }, { "expect": { "topic": "orders", "isr_size": 4 } }])
    };
    let printed = compare(unmet, weaken_shop, "");
    assert!(printed.code != 0 && printed.text().contains("since the run ends before it"), "{printed:?}");

    let bound =
        |it: &mut Value| it["finally"] = json!({ "expect": [{ "client": "shop", "longest_outage": "1s" }] });
    compare(bound, |_| {}, "").assert(7, &["The earlier version fails there too"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn names_for_racks_and_invariants_are_no_regression() {
    let named = |name: &'static str| {
        move |it: &mut Value| {
            it["invariants"] = json!([{ "name": name, "always": { "topic": "orders", "isr_size": 3 } }])
        }
    };
    compare(named("full"), named("three copies"), "").assert(0, &["no regression"]);

    let racks = |it: &mut Value| {
        let in_racks = |ids: [&str; 3]| {
            Value::from_iter(
                ids.into_iter().zip(["a", "b", "c"]).map(|(id, rack)| (id, json!({ "rack": rack }))),
            )
        };
        it["cluster"]["brokers"] = in_racks(["1", "2", "3"]);
        it["cluster"]["controllers"] = in_racks(["101", "102", "103"]);
    };
    compare(|_| {}, racks, "--faults power_off,rack").assert(0, &["no regression"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn no_password_is_stored_or_blamed() {
    let password = |it: &mut Value, password: &str| {
        it["cluster"]["security"] = json!({ "users": { "alice": password } });
        it["clients"]["shop"]["producer"]["user"] = "alice".into();
        it["clients"]["shop"]["producer"]["password"] = password.into();
    };
    let after = |it: &mut Value| {
        password(it, "NewSecret2");
        weaken_shop(it);
    };
    let printed = compare(|it| password(it, "OldSecret1"), after, "--json");
    assert_eq!(printed.json()["findings"][0]["changed"], json!(["acks of shop is now 1, and was all"]));
    assert!(!printed.text().contains("Secret"), "{printed:?}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_race_that_the_earlier_search_has_missed_is_no_regression() {
    // With about one seed in ten, a wiped voter elects one that was cut off.
    let project = Project::with(&[]);
    project.write("plain.json", include_str!("../../tests/judge_of_plans/plain.json"));
    let search = |options: &str| {
        project.highwater(&format!(
            "sweep plain.json --max-faults 2 --faults cut,wipe --moments election --fail-on-loss {options}"
        ))
    };
    let mut searched = (1..=40).map(|seed| (seed, search(&format!("--seed {seed} --json"))));
    let (_, lucky) = searched.by_ref().find(|(_, printed)| printed.code == 0).unwrap();
    let (seed, _) = searched.find(|(_, printed)| printed.code == 3).unwrap();

    project.write("lucky.json", &lucky.stdout);
    search(&format!("--seed {seed} --against lucky.json")).assert(0, &["2+ -> 1", "no regression"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_swarm_is_compared_with_the_values_of_each_seed() {
    // Seed 6 draws 2, and seed 7 draws 1.
    let swarm = |it: &mut Value| it["swarm"] = json!({ "/topics/0/config/min.insync.replicas": [2, 1] });
    let project = project(swarm);
    let options =
        "--max-faults 2 --faults cut,wipe --moments isr --repairs at_once --seeds 6..7 --against old.json";
    project.highwater(&format!("sweep new.json {options}")).assert(3, &["topic orders now loses"]);
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_change_of_a_program_is_a_regression() {
    let mut scenario = old();
    scenario["clients"]["app"] = json!({ "program": { "command": ["bash", "app.sh"], "restart": "1s" } });
    scenario["invariants"] =
        json!([{ "name": "no restart", "always": { "client": "app", "starts": { "at_most": 1 } } }]);
    let project = Project::with(&[]);
    for (folder, script) in [("old", "sleep 100000"), ("new", "sleep 5; exit 1")] {
        project.write(&format!("{folder}/s.json"), &scenario.to_string());
        project.write(&format!("{folder}/app.sh"), script);
    }
    let options = "--max-faults 1 --faults request_drop --allow-programs --against old/s.json";
    project.highwater(&format!("sweep new/s.json {options}")).assert(3, &["no restart"]);
}

#[test]
fn what_cannot_be_compared_is_refused() {
    let project = project(|_| {});
    project.write("broken.json", "{");
    project.write("base/other.json", &old().to_string());
    for (options, message) in [
        ("--against old.json", "--max-faults"),
        ("--max-faults 1 --against old.json --shard 1/2", "--shard"),
        ("--max-faults 1 --against broken.json", "this is the earlier version, --against broken.json"),
        ("--max-faults 1 --against base", "it has no earlier version of"),
        ("--max-faults 1 --against old.json --junit old.json", "old.json"),
    ] {
        project.highwater(&format!("sweep new.json {options}")).assert(2, &[message]);
    }
}
