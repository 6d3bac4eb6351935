//! `--fail-on-loss` and `finally.fail_on_loss`.

use serde_json::json;

use crate::project::{Project, expects_leader, loses_ten_messages};

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_allowed_loss_passes_without_the_option() {
    let project = Project::with(&[("loss.json", loses_ten_messages()), ("fine.json", expects_leader(1))]);
    project
        .highwater("run loss.json --seed 1 -q")
        .assert(0, &["PASS, with the loss that the scenario allows"]);
    project.highwater("sweep loss.json --seeds 1..2 -q").assert(0, &["as the scenario declares"]);

    for line in ["run fine.json --seed 1 -q --fail-on-loss", "sweep fine.json --seeds 1..1 -q --fail-on-loss"]
    {
        let printed = project.highwater(line);
        assert!(printed.code == 0 && !printed.text().contains("loss"), "{printed:?}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn expecting_another_violation_does_not_excuse_a_loss() {
    let expecting = |has: &[&str]| {
        let mut file = loses_ten_messages();
        file["cluster"]["mutants"] = json!(["ack-before-replication"]);
        file["clients"]["shop"]["producer"]["config"] = json!({ "acks": "all" });
        file["finally"] = json!({ "violations": { "has": has } });
        file
    };

    let project = Project::with(&[
        ("other.json", expecting(&["duplicate"])),
        ("loss.json", expecting(&["lost-write"])),
    ]);
    project.highwater("run loss.json --seed 1 -q").assert(0, &["10 lost"]);
    let other = project.highwater("run other.json --seed 1 --json");
    other.assert(3, &["lost-write on orders-0 violates a guarantee", "If you expect this too"]);
}

#[test]
fn a_loss_whose_records_return_does_not_fail_the_run() {
    let mut returns = loses_ten_messages();
    returns["topics"][0]["config"] = json!({ "unclean.leader.election.enable": true, "flush.messages": 1 });
    // broker-1 has synced the ten messages, but not their truncation.
    returns["steps"].as_array_mut().unwrap().extend([
        json!({ "heal": "all" }),
        json!({ "start": "broker-1" }),
        json!({ "wait": "3s" }),
        json!({ "power_off": "brokers", "unsynced": "lost" }),
        json!({ "wait": "5s" }),
        json!({ "start": "broker-1" }),
        json!({ "wait": "5s" }),
    ]);

    let project = Project::with(&[("returns.json", returns)]);
    let run = project.highwater("run returns.json --seed 1 --fail-on-loss -v --film film.json");
    run.assert(0, &["truncated from 10 to 0", "is taken back", "10 acknowledged, all present"]);

    let film = project.read_json("film.json");
    let facts = film["facts"].as_array().unwrap().iter().filter(|fact| fact["kind"] == "violation");
    assert_eq!(facts.count(), film["violations"].as_array().unwrap().len());
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn all_outputs_of_a_run_agree_that_it_has_failed() {
    let project = Project::with(&[("loss.json", loses_ten_messages())]);
    let run = project
        .highwater("run loss.json --seed 1 --fail-on-loss --json --junit j.xml --sarif s.json --record r");
    run.assert(3, &["the run lost 10 acknowledged messages"]);
    assert_eq!(run.json()["verdict"], "violation");
    assert!(project.read("j.xml").contains("type=\"lost-write\""), "{}", project.read("j.xml"));
    assert_eq!(project.read_json("s.json")["runs"][0]["results"][0]["ruleId"], "lost-write");

    project.highwater(run.json()["reproduce"].as_str().unwrap()).assert(3, &["--fail-on-loss"]);
    project.highwater("replay r").assert(3, &["the digest matches the record"]);
    let plain = project.highwater("run loss.json --seed 1 --json");
    assert_eq!(plain.json()["digest"], run.json()["digest"], "the option changes only the verdict");
}

#[test]
fn a_sweep_fails_and_its_commands_and_shards_carry_the_option() {
    let project = Project::with(&[("loss.json", loses_ten_messages())]);
    let sweep =
        project.highwater("sweep loss.json --seeds 1..2 --fail-on-loss --json --jsonl runs --junit j.xml");
    sweep.assert(3, &["highwater run loss.json --seed 2 --fail-on-loss"]);
    assert_eq!(sweep.json()["verdicts"]["violation"], 2);
    assert!(project.read("j.xml").contains("type=\"lost-write\""), "{}", project.read("j.xml"));

    project
        .highwater("sweep loss.json --seeds 1..2 --fail-on-loss --merge runs")
        .assert(3, &["2 of 2 runs failed"]);
    project.highwater("sweep loss.json --seeds 1..2 --merge runs").assert(2, &["--fail-on-loss"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_loss_fails_although_the_scenario_requires_it_or_a_command_has_written_it() {
    let mut required = loses_ten_messages();
    required["finally"] = json!({ "violations": { "has": ["lost-write"] } });

    let mut of_command = loses_ten_messages();
    of_command["clients"] = json!({});
    of_command["steps"][1] = json!({
        "command": "kafka-producer-perf-test --topic orders --num-records 10 --record-size 10 --throughput -1 \
                    --producer-props bootstrap.servers=broker-1:9092 acks=1",
    });
    of_command["finally"] = json!({ "violations": [] });

    let project = Project::with(&[("required.json", required), ("command.json", of_command)]);
    project.highwater("run required.json --seed 1 -q").assert(0, &[]);
    project.highwater("run required.json --seed 1 -q --fail-on-loss").assert(3, &["requires this loss"]);
    project.highwater("run command.json --seed 1 -q").assert(3, &["10 lost", "is not listed"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_shrunk_loss_fails_without_the_option() {
    let project = Project::with(&[("loss.json", loses_ten_messages())]);
    project.highwater("shrink loss.json --seed 1").assert(2, &["add --fail-on-loss"]);
    project
        .highwater("shrink loss.json --seed 1 --fail-on-loss --out small.json")
        .assert(0, &["shows lost-write"]);
    project.highwater("run small.json --seed 1 -q").assert(3, &["finally.fail_on_loss"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_variant_keeps_the_rule_unless_it_sets_it() {
    let mut scenario = loses_ten_messages();
    scenario["finally"] = json!({ "fail_on_loss": true });
    scenario["variants"] = json!({
        "own": { "finally": { "within": "30s" } },
        "pointer": { "set": { "/finally": { "within": "30s" } } },
        "off": { "finally": { "fail_on_loss": false } },
        "set-off": { "set": { "/finally/fail_on_loss": false }, "finally": { "within": "30s" } },
    });

    let project = Project::with(&[("loss.json", scenario)]);
    for (variant, has_rule) in [("own", true), ("pointer", true), ("off", false), ("set-off", false)] {
        let run = project.highwater(&format!("run loss.json --variant {variant} --seed 1 -q"));
        assert_eq!((run.code, run.text().contains("finally.fail_on_loss")), (3, has_rule), "{run:?}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn forbidding_another_violation_does_not_allow_a_broken_guarantee() {
    let mut scenario = loses_ten_messages();
    scenario["finally"] = json!({ "violations": { "allow": ["lost-write"], "lacks": ["duplicate"] } });
    let project = Project::with(&[("loss.json", scenario)]);

    project.highwater("run loss.json --seed 1 -q").assert(0, &["10 lost"]);
    project
        .highwater("run loss.json --seed 1 -q --set acks=all --mutant ack-before-replication")
        .assert(3, &["lost-write on", "violates a guarantee"]);
}
