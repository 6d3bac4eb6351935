//! A record is a scenario for every command, and knows how its run has ended.

use serde_json::{Value, json};

use crate::project::{Project, expects_leader, loses_ten_messages};

/// Returns the key `saved_failure` of a run with seed 1.
pub fn saved_failure(finding: &str) -> Value {
    json!({ "finding": finding, "seed": 1, "digest": "b3", "episodes": [], "setting": {}, "surroundings": {} })
}

/// Returns a project with the record `r`, whose scenario file is gone.
fn recorded(scenario: Value, options: &str) -> Project {
    let project = Project::with(&[("a.json", scenario)]);
    project.highwater(&format!("run a.json --seed 1 --record r {options}"));
    std::fs::remove_file(project.path("a.json")).unwrap();
    project
}

/// Makes `r` the record of another build, with other values for some of its keys.
fn rewrite(project: &Project, mut changes: Value) {
    changes["build"] = json!("highwater 0.0.1");
    changes["digest"] = json!("b3");
    let line = |line: &str| {
        let mut value: Value = serde_json::from_str(line.split_once(' ').unwrap().1).unwrap();
        if let Some(keys) = value.as_object_mut() {
            keys.extend(changes.as_object().unwrap().clone());
        }
        format!("{:08x} {value}\n", wire::Codecs::crc32c(&codecs::StdCodecs, 0, value.to_string().as_bytes()))
    };
    project.write("r", &project.read("r").lines().map(line).collect::<String>());
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn another_build_says_whether_the_failure_is_the_same() {
    let project = recorded(loses_ten_messages(), "-q --fail-on-loss");
    assert!(
        project.read("r").contains(r#"{"kind":"violation","checker":"lost-write","exemption":"AcksOne""#)
    );
    rewrite(&project, json!({}));
    project.highwater("replay r -q").assert(3, &["VIOLATION the same failure;"]);
    project.highwater("sweep r --seeds 1..2").assert(3, &["the same failure in 2 of the runs"]);

    // The override stands for a build in which the failure is gone.
    rewrite(&project, json!({ "overrides": ["acks=all"] }));
    let sweep = "highwater sweep r --seeds 1..1000 --until-violation";
    project.highwater("run r -q").assert(0, &["PASS not reproduced;", "lost-write", sweep]);
    project.highwater("replay r -q --film film");
    assert!(project.read("film").contains("not reproduced; "));
    let replay = project.highwater("replay r --json").json()["replay"].take();
    assert_eq!(replay["result"], "not_reproduced");
    assert_eq!(replay["recorded_verdict"], "violation");
    assert_eq!(replay["sweep"], sweep);
}

#[test]
fn a_replay_that_misses_the_recorded_failure_is_undecided() {
    let project = recorded(expects_leader(2), "-q");
    rewrite(&project, json!({ "overrides": ["/steps/0/expect/leader=1"] }));

    let sweep = "highwater sweep r --seeds 1..1000 --until-violation";
    project
        .highwater("replay r -q --junit r.xml")
        .assert(7, &["UNDECIDED not reproduced;", "by chance", sweep]);
    assert!(project.read("r.xml").contains("<failure "));

    // These ask only whether a run of the scenario passes.
    project.highwater("run r -q").assert(0, &["PASS not reproduced;"]);
    project.highwater("replay r -q --seed 2").assert(0, &["PASS not reproduced;"]);
}

#[test]
fn another_expectation_is_another_failure() {
    let mut scenario = expects_leader(1);
    let unmet = json!({ "partition": "orders-0", "leader": 2 });
    scenario["finally"] = json!({ "expect": [unmet, unmet] });
    let project = recorded(scenario, "-q");
    assert_eq!(project.highwater("sweep r --seeds 1..3 --jobs 1 --until-violation --json").json()["done"], 1);

    rewrite(&project, json!({ "overrides": ["/finally/expect/0/leader=1"] }));
    project.highwater("replay r -q").assert(1, &["NOT MET not reproduced;", "expectation 1 of \"finally\""]);
    let sweep = project.highwater("sweep r --seeds 1..3 --jobs 1 --until-violation --json").json();
    assert_eq!(sweep["runs"][2]["same_failure"], false);
}

#[test]
fn a_record_claims_only_what_it_knows() {
    let project = recorded(expects_leader(2), "-q");
    for (verdict, finding, result) in [
        (json!("pass"), Value::Null, json!("new_failure")),
        (json!("violation"), json!({ "kind": "of_a_later_build" }), Value::Null),
        (Value::Null, Value::Null, Value::Null),
    ] {
        rewrite(&project, json!({ "verdict": verdict, "finding": finding }));
        let printed = project.highwater("replay r --json");
        printed.assert(1, &[]);
        assert_eq!(printed.json()["replay"]["result"], result);
    }
}

#[test]
fn a_record_brings_its_seed_its_variant_and_its_overrides() {
    let mut scenario = expects_leader(1);
    scenario["variants"] = json!({ "large": { "set": { "/cluster/brokers": 3 } } });
    let project = recorded(scenario, "-q --variant large --set retention.ms=77000");
    let digest = project.highwater("replay r --json").json()["digest"].take();

    for line in
        ["run r --film out", "replay r --film out", "sweep r --seeds 1..1 --jsonl out", "run r --record out"]
    {
        project.highwater(line).assert(0, &[]);
        assert!(project.read("out").contains(digest.as_str().unwrap()), "{line}");
        std::fs::remove_file(project.path("out")).unwrap();
    }
    // A page of another run than the recorded one would be NOT DETERMINISTIC.
    for line in ["replay r --html page", "page r --films-only --out page"] {
        assert!(!project.highwater(line).stdout.contains("DETERMINISTIC"));
        assert!(project.read("page").contains("x-highwater-film"));
        std::fs::remove_file(project.path("page")).unwrap();
    }

    project.write("b.json", &project.highwater("scenarios r").stdout);
    assert_eq!(project.highwater("run b.json --seed 1 --json").json()["digest"], digest);

    for change in ["--seed 2", "--variant none", "--set retention.ms=88000"] {
        let report = project.highwater(&format!("replay r --json {change}")).json();
        assert_eq!(report["verdict"], "pass");
        assert_ne!(report["digest"], digest);
    }
}

#[test]
fn a_record_alone_starts_neither_a_program_nor_apache_kafka() {
    let project = recorded(expects_leader(1), "-q");
    rewrite(
        &project,
        json!({ "dir": ".", "overrides": [r#"/clients={"p":{"program":{"command":["true"]}}}"#] }),
    );
    for command in ["run", "replay", "sweep", "shrink", "page", "shell"] {
        project.highwater(&format!("{command} r")).assert(2, &["--allow-programs"]);
    }

    rewrite(&project, json!({ "overrides": [], "kafka": { "version": "4.3.1", "fingerprint": "0" } }));
    for command in ["run", "replay", "sweep", "shrink"] {
        project.highwater(&format!("{command} r")).assert(2, &["add --kafka 4.3.1"]);
    }
}

#[test]
fn a_saved_failure_is_compared_like_a_record() {
    for (leader, finding, code, text) in
        [(2, "cannot-run", 1, "the same failure;"), (1, "lost-write", 0, "PASS not reproduced;")]
    {
        let mut scenario = expects_leader(leader);
        scenario["saved_failure"] = saved_failure(finding);
        Project::with(&[("a.json", scenario)]).highwater("run a.json -q").assert(code, &[text]);
    }
}

#[test]
fn the_sweep_of_a_saved_failure_compares_and_stops_at_any_failure() {
    for (finding, text) in
        [("cannot-run", "the same failure in 1 of"), ("lost-write", "not reproduced in any run")]
    {
        let mut scenario = expects_leader(2);
        scenario["saved_failure"] = saved_failure(finding);
        let project = Project::with(&[("a.json", scenario)]);

        let sweep = "sweep a.json --seeds 1..3 --jobs 1 --until-violation";
        project.highwater(sweep).assert(1, &[text]);
        assert_eq!(project.highwater(&format!("{sweep} --json")).json()["done"], 1);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn shrink_says_if_the_recorded_failure_is_not_reproduced() {
    let project = recorded(expects_leader(2), "-q");
    let shrink = || project.highwater("shrink r --jobs 1 --budget 1s");
    assert!(!shrink().stderr.contains("not reproduced"));

    let warning = ["not reproduced", "highwater sweep r --seeds 1..1000 --until-violation"];
    rewrite(&project, json!({ "finding": { "kind": "loss" } }));
    shrink().assert(0, &warning);
    rewrite(&project, json!({ "overrides": [r#"/steps=[{"wait":"1s"}]"#] }));
    shrink().assert(2, &warning);
}

#[test]
fn an_option_that_changes_nothing_keeps_the_comparison() {
    let project = recorded(loses_ten_messages(), "-q --fail-on-loss");
    project.highwater("replay r -q --fail-on-loss").assert(3, &["the same failure;"]);
    assert!(project.highwater("replay r --json --set acks=all").json()["replay"].is_null());
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_audit_takes_the_recorded_seed_and_hides_passwords() {
    let project = recorded(loses_ten_messages(), "-q");
    rewrite(&project, json!({ "seed": 42 }));
    for (option, seeds) in [("", "--seeds 42..42"), (" --seed 3", "--seeds 3..3")] {
        let line = format!("audit r --set ssl.keystore.password=SEKRET99 --replay kill-broker-1{option}");
        let printed = project.highwater(&line);
        let text = format!("{}{}", printed.stdout, printed.stderr);
        assert!(text.contains(seeds) && !text.contains("SEKRET99"), "{text}");
    }
}

#[test]
fn a_printed_password_gets_a_warning() {
    let project = recorded(expects_leader(1), "-q");
    assert_eq!(project.highwater("scenarios r").stderr, "");
    rewrite(&project, json!({ "overrides": ["ssl.keystore.password=SEKRET99"] }));
    assert!(project.highwater("scenarios r").stderr.contains("with its passwords"));
}

#[test]
fn a_seed_for_a_film_gets_a_warning() {
    let project = recorded(expects_leader(1), "-q --film film.json");
    project
        .highwater("page film.json --films-only --seed 3")
        .assert(0, &["--seed does not apply to film.json"]);
}

#[test]
fn a_saved_session_brings_its_seed() {
    let mut session = expects_leader(1);
    session["from"] = json!("highwater shell --seed 42");
    assert_eq!(Project::with(&[("a.json", session)]).highwater("run a.json --json").json()["seed"], 42);
}
