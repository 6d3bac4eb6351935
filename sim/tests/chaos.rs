//! End-to-end tests of the `chaos` verb: the properties that it preserves, the schedule that it records, and
//! the state that it leaves.

use std::path::{Path, PathBuf};

use account::{RunReport, Verdict};
use scenario::fault::{FaultKind, Use};
use serde_json::{Value, json};
use sim::runner::steps::chaos;
use sim::runner::{self, Setup};

fn scenarios() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios")
}

fn json(path: &str) -> Value {
    let text = std::fs::read_to_string(scenarios().join(path)).unwrap();
    serde_json::from_str(&text).unwrap()
}

fn run(scenario: &Value, seed: u64) -> RunReport {
    let file =
        scenario::parse(Path::new("chaos.json"), scenario.to_string()).unwrap_or_else(|e| panic!("{e}"));
    let scenario = file.variant(None).unwrap();
    let options = Setup::of_seed(seed);
    runner::run(&scenario, &options).unwrap().report
}

/// Returns a run's findings, without the parts that depend on their wording.
fn findings_of(report: &RunReport) -> Vec<(String, bool, Option<String>)> {
    report.violations.iter().map(|v| (v.name.clone(), v.guaranteed, v.reason.clone())).collect()
}

/// Checks that replacing chaos with its fixed steps gives the same run: the same frames, verdict and
/// findings, with the same exemptions.
fn assert_fixed_steps_give_same_run(chaotic: &Value, seed: u64) -> RunReport {
    let drawn = run(chaotic, seed);
    assert!(!drawn.schedule.is_empty(), "seed {seed}: the fault schedule is empty");
    let fixed = chaos::fixed(&chaos::with_drawn_options(chaotic, &drawn), &drawn.schedule).unwrap();
    let again = run(&fixed, seed);
    assert_eq!(
        (&drawn.digest, drawn.verdict),
        (&again.digest, again.verdict),
        "seed {seed}: {:?}",
        again.reason
    );
    assert_eq!(findings_of(&drawn), findings_of(&again), "seed {seed}");
    assert!(again.schedule.is_empty());
    drawn
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn fixed_schedule_gives_the_same_run() {
    let small = json("chaos/chaos-small.json");
    (1..=10).for_each(|seed| drop(assert_fixed_steps_give_same_run(&small, seed)));
    assert_fixed_steps_give_same_run(&json("chaos/everything.json"), 6);
    assert_fixed_steps_give_same_run(&json("chaos/requests.json"), 1);
}

/// A violation is not exempted although chaos powers off one broker after another. Chaos chose them so that
/// enough others held the lost data, and the fixed steps record this as `covered`.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn fixed_steps_reproduce_the_findings_of_chaos() {
    let mut chaotic = json("chaos/chaos-small.json");
    chaotic["cluster"]["mutants"] = json!(["high-watermark-is-log-end"]);
    // The violation happens after the power losses, which affect more brokers than the guarantee allows to
    // lose data.
    chaotic["clients"] =
        json!({ "shop": { "producer": { "topic": "purchases", "rate": "50/s", "start": "later" } } });
    let chaos = &mut chaotic["steps"][1]["chaos"];
    (chaos["for"], chaos["swarm"], chaos["faults"]) =
        (json!("20s"), json!(false), json!({ "power_off": 1, "wipe": 1 }));
    chaotic["steps"].as_array_mut().unwrap().extend([json!({ "start": "shop" }), json!({ "wait": "2s" })]);
    for seed in 1..=2 {
        let report = assert_fixed_steps_give_same_run(&chaotic, seed);
        assert_eq!(report.verdict, Verdict::Violation, "seed {seed}");
        let covered = report.schedule.iter().filter(|s| s.step["covered"] == true).count();
        assert!(covered > 2, "seed {seed}: {covered}");
        // The losses precede the first message, so they exempt nothing even without `covered`.
        let mut schedule = report.schedule;
        schedule.iter_mut().for_each(|s| drop(s.step.as_object_mut().unwrap().remove("covered")));
        let uncovered = run(&chaos::fixed(&chaotic, &schedule).unwrap(), seed);
        assert_eq!(
            (&uncovered.digest, uncovered.verdict),
            (&report.digest, Verdict::Violation),
            "seed {seed}"
        );
    }
}

/// Whether enough other nodes hold the lost data is decided at the time of the loss, regardless of what the
/// file claims.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn loss_is_covered_only_if_other_nodes_hold_the_data() {
    let exempt = |mutants: &[&str], faults: Value| {
        let mut steps = vec![json!({ "wait": "2s" })];
        steps.extend(faults.as_array().unwrap().iter().cloned());
        steps.push(json!({ "wait": "30s" }));
        let scenario = json!({
            "title": "Power losses under load",
            "cluster": { "brokers": 3, "controllers": 1, "mutants": mutants },
            "topics": [{ "name": "t", "assignment": [[1, 2, 3]], "config": { "min.insync.replicas": 2 } }],
            "clients": { "shop": { "producer": { "topic": "t", "rate": "50/s", "count": 50 } } },
            "steps": steps,
        });
        let report = run(&scenario, 1);
        assert!(!report.violations.is_empty(), "{:?}", report.reason);
        report.violations.iter().all(|v| !v.guaranteed)
    };
    let off = |who: Value, covered: bool| json!({ "power_off": who, "unsynced": "lost", "covered": covered });
    let all = json!(["broker-1", "broker-2", "broker-3"]);
    assert!(
        exempt(&[], json!([off(all.clone(), true), { "start": all }])),
        "no other broker has the records"
    );
    for covered in [true, false] {
        let one = json!([off(json!("broker-3"), covered), { "start": "broker-3" }]);
        assert!(!exempt(&["high-watermark-is-log-end"], one), "the power loss is not the cause");
    }
}

/// The kept properties hold at every instant, no guarantee is violated, and the cluster converges.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn kept_properties_are_never_broken() {
    let mut kinds = wire::sorted::SortedSet::new();
    for seed in 1..=crate::sweeps::size(3, 8) {
        let report = run(&json("chaos/chaos-small.json"), seed);
        assert_eq!(report.verdict, Verdict::Pass, "seed {seed}: {:?}", report.reason);
        assert_eq!(report.warnings, Vec::<String>::new(), "seed {seed}");
        for scheduled in &report.schedule {
            kinds.extend(scheduled.step.as_object().unwrap().keys().cloned());
        }
    }
    assert!(kinds.len() > 6, "{kinds:?}");
}

/// Chaos draws three kills for a cluster that can spare neither its broker nor its controller.
#[test]
fn the_report_counts_what_each_rule_has_withheld() {
    let with_keep = |keep: Value| {
        let chaos =
            json!({ "for": "35ms", "every": "10ms", "faults": { "kill": 1 }, "swarm": false, "keep": keep });
        let scenario = json!({
            "title": "No node to spare",
            "cluster": { "brokers": 1, "controllers": 1 },
            "topics": [{ "name": "orders", "partitions": 1, "replication_factor": 1 }],
            "steps": [{ "wait": "1s" }, { "chaos": chaos }]
        });
        run(&scenario, 1)
    };

    for (rule, value) in [("min_isr", json!(true)), ("brokers", json!(1))] {
        let report = with_keep(json!({ "quorum": true, rule: value }));
        let withheld = json!(report.scope.withheld_faults);
        let kills = |rule: &str| withheld[rule]["kill"].as_u64().unwrap_or(0);
        assert!(report.schedule.is_empty());
        assert_eq!(kills("quorum") + kills(rule), 3, "{withheld}");
        assert!(kills(rule) > 0, "{withheld}");
    }

    // The third kill finds both nodes down, which is not due to `keep`.
    assert!(with_keep(json!({})).scope.withheld_faults.is_empty());
}

/// Each kind that `keep` can cover produces the expected scenario steps in the schedule, and violates no
/// guarantee.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_fault_kind_produces_its_steps() {
    let kinds: [(&str, &[&str]); 7] = [
        ("crash_loop", &["kill", "start"]),
        ("wipe", &["wipe", "start"]),
        ("stale_disk", &["snapshot", "kill", "restore", "start"]),
        ("client_stop", &["stop", "start"]),
        ("voters", &["remove-controller", "add-controller"]),
        ("hostile", &["start", "kill"]),
        ("disk", &["disk", "\"dir\""]),
    ];
    for (kind, words) in kinds {
        let mut scenario = json("chaos/chaos-small.json");
        scenario["clients"]["mallory"] = json!({ "hostile": { "rate": "20/s", "start": "later" } });
        scenario["cluster"]["config"] = json!({
            "controller.quorum.bootstrap.servers": "controller-101:9093",
            "controller.quorum.auto.join.enable": true,
            "log.dirs": "/disks/a,/disks/b",
        });
        scenario["steps"][1]["chaos"]["for"] = json!("20s");
        scenario["steps"][1]["chaos"]["faults"] = json!({ kind: 1 });
        let mut findings_of = String::new();
        for seed in 1..=3 {
            let report = run(&scenario, seed);
            assert_eq!(report.verdict, Verdict::Pass, "{kind}, seed {seed}: {:?}", report.reason);
            assert_eq!(report.warnings, Vec::<String>::new(), "{kind}, seed {seed}");
            report.schedule.iter().for_each(|s| findings_of.push_str(&s.step.to_string()));
        }
        for word in words {
            assert!(findings_of.contains(word), "{kind} without {word}: {findings_of}");
        }
    }
}

/// A kind that `keep` cannot cover is drawn only if it has an explicit weight, and then exempts its
/// consequences.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn uncoverable_kinds_need_an_explicit_weight() {
    let drawn = |scenario: &Value| {
        let file = scenario::parse(Path::new("chaos.json"), scenario.to_string()).unwrap();
        let steps = file.variant(None).unwrap().steps;
        let scenario::Verb::Chaos(chaos) = &steps[1].verb else { panic!("{:?}", steps[1]) };
        chaos.faults.iter().map(|(kind, weight)| (kind.name(), *weight)).collect::<Vec<_>>()
    };
    let mut scenario = json("chaos/chaos-small.json");
    let by_default = drawn(&scenario);
    let uncovered: Vec<_> =
        FaultKind::IN_CHAOS.iter().copied().filter(|kind| kind.row().in_chaos == Use::OnRequest).collect();
    assert_eq!(by_default.len() + uncovered.len(), FaultKind::IN_CHAOS.len());
    for kind in &uncovered {
        assert!(!by_default.iter().any(|(word, _)| *word == kind.name()), "{}", kind.name());
        scenario["steps"][1]["chaos"]["faults"] = json!({ kind.name(): 2 });
        assert_eq!(drawn(&scenario), [(kind.name(), 2)]);
    }
    for (kind, words) in [("lost_sync", ["lying_sync", "power_off"]), ("bit_flip", ["bit_flip", "node"])] {
        scenario["steps"][1]["chaos"]["faults"] = json!({ kind: 1 });
        let report = run(&scenario, 1);
        let schedule: String = report.schedule.iter().map(|s| s.step.to_string()).collect();
        assert!(words.iter().all(|word| schedule.contains(word)), "{kind}: {schedule}");
        let promised: Vec<_> = report.violations.iter().filter(|v| v.guaranteed).collect();
        assert!(promised.is_empty(), "{kind}: {promised:?}");
    }
}

/// Each seed draws its own cluster, and a scenario with the drawn values gives the same run.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_swarm_draws_clusters() {
    let mut scenario = json("chaos/chaos-small.json");
    scenario["steps"] = json!([{ "wait": "2s" }]);
    scenario["cluster"]["config"] = json!({});
    scenario["swarm"] = json!({
        "/cluster/brokers": "3..5",
        "/cluster/config/replica.lag.time.max.ms": [5000, 30000],
    });
    let mut seen = wire::sorted::SortedSet::new();
    for seed in 1..=8 {
        let drawn = run(&scenario, seed);
        assert_eq!(drawn.verdict.name(), "pass", "seed {seed}: {:?}", drawn.reason);
        seen.insert((drawn.options["drawn /cluster/brokers"].clone(), drawn.options["brokers"].clone()));
        if seed < 3 {
            let again = run(&chaos::with_drawn_options(&scenario, &drawn), seed);
            assert_eq!(drawn.digest, again.digest, "seed {seed}");
        }
    }
    assert!(seen.contains(&("4".to_owned(), "1,2,3,4".to_owned())), "{seen:?}");
    assert!(seen.len() == 3, "{seen:?}");
}

/// The explanation of a finding refers to the cluster that the seed drew, and uses the times of that run.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn swarm_finding_is_explained_with_the_drawn_cluster() {
    let mut scenario = json("chaos/chaos-small.json");
    scenario["cluster"]["mutants"] = json!(["high-watermark-is-log-end"]);
    scenario["swarm"] =
        json!({ "/cluster/brokers": [{ "4": {}, "5": {}, "6": {} }], "/cluster/controllers": [5] });
    let file = scenario::parse(Path::new("chaos.json"), scenario.to_string()).unwrap();
    let scenario = file.variant(None).unwrap();
    let options = Setup::of_seed(1);
    let mut outcome = runner::run(&scenario, &options).unwrap();
    search::investigate(&scenario, &options, &mut outcome, search::Effort::Brief).unwrap();
    let violation = &outcome.report.violations[0];
    let rows = &violation.analysis.as_ref().unwrap().rows;
    assert_eq!(rows.last().unwrap().at_seconds, violation.at_seconds);
    // The file itself has only the brokers 1, 2 and 3.
    assert!(rows.iter().any(|row| row.actor.ends_with(['4', '5', '6'])), "{rows:?}");
}

#[test]
fn chaos_inside_a_repeat_cannot_be_fixed() {
    let mut scenario = json("chaos/chaos-small.json");
    let steps = scenario["steps"].clone();
    scenario["steps"] = json!([{ "repeat": { "times": 2, "steps": steps } }]);
    assert!(matches!(chaos::fixed(&scenario, &[]), Err(chaos::ScheduleError::RepeatedChaos(_))));
}
