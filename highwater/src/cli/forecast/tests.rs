use std::path::Path;

use super::*;

/// An hour of 10 MB a second.
const LARGE_LOGS: &str = r#"{
  "cluster": { "brokers": 3 },
  "topics": [{ "name": "t", "partitions": 3, "replication_factor": 3 }],
  "clients": { "p": { "producer": { "topic": "t", "rate": "1000/s", "size": 10000 } } },
  "steps": [{ "wait": "1s" }, { "wait": "1h" }],
  "limit": "2h"
}"#;

fn large_logs(changes: &[&str]) -> Scenario {
    let file = scenario::parse(Path::new("logs.json"), LARGE_LOGS.to_owned()).unwrap();
    file.with_overrides(None, &Vec::from_iter(changes.iter().map(ToString::to_string))).unwrap()
}

fn built_in(name: &str, variant: Option<&str>) -> Scenario {
    let (path, text) = crate::builtin::find(name).unwrap();
    scenario::parse(Path::new(&path), text.to_owned()).unwrap().variant(variant).unwrap()
}

fn eight_cores(memory: &str) -> Machine {
    Machine { cores: 8, capacities: vec![Capacity::given(memory).unwrap()] }
}

/// The figures were measured with the binary of tools/package/static, to which the prices are fitted.
#[test]
fn estimates_are_near_the_measurements() {
    for (name, variant, seconds, mib) in [
        ("reference-failover", None, 0.12, 38.0),
        ("reference-failover", Some("keys"), 0.28, 51.0),
        ("reference-failover", Some("ten-times-as-long"), 1.2, 46.0),
        ("ordinary-size-under-chaos", None, 0.44, 57.0),
        ("hundred-brokers", None, 5.4, 435.0),
        ("soak", None, 27.0, 59.0),
    ] {
        let scenario = built_in(name, variant);
        let cost = Estimate::of(&scenario, false, false).total();
        let bytes = mib * 1_048_576.0;
        assert!((0.33..3.0).contains(&(cost.seconds / seconds)), "{name}: {cost:?}");
        assert!((0.5..2.0).contains(&((PROCESS_BYTES + cost.bytes) / bytes)), "{name}: {cost:?}");
        assert!(lower_bound::in_process(&scenario) < bytes, "{name}");
    }
}

#[test]
fn logs_are_no_reason_to_refuse_if_anything_can_keep_them_small() {
    let decide = |changes: &[&str]| {
        Forecast::default().runs(&large_logs(changes), 1, 1).decide(&eight_cores("1GiB"), 1, None)
    };
    assert!(decide(&[]).unwrap_err().contains("at least 33.5 GiB"));

    for change in [
        "retention.ms=1000",
        "cleanup.policy=compact",
        "max.request.size=1000",
        r#"/clients/p/producer/config={"compression.type":"lz4"}"#,
        "/clients/p/producer/count=10",
        r#"/cluster/network={"bandwidth":"10KiB/s"}"#,
        r#"/steps/0={"stop":"p"}"#,
        r#"/steps/0={"kill":"brokers"}"#,
        r#"/steps/1={"wait":"1s..1h"}"#,
    ] {
        assert!(decide(&[change]).is_ok(), "{change}");
    }
}

#[test]
fn logs_after_a_step_that_can_fail_get_only_a_warning() {
    let scenario = large_logs(&[r#"/steps/0={"expect":{"topic":"t","isr_size":2}}"#]);
    let admission = Forecast::default().runs(&scenario, 1, 1).decide(&eight_cores("1GiB"), 1, None).unwrap();
    assert!(admission.messages[0].starts_with("warning: "), "{admission:?}");
}

#[test]
fn parallel_runs_share_the_memory() {
    let decide = |runs, jobs| {
        Forecast::default().runs(&large_logs(&[]), 1, runs).decide(&eight_cores("120GiB"), jobs, None)
    };
    assert_eq!(decide(100, 0).unwrap().jobs, 3);
    assert!(decide(100, 4).unwrap_err().contains("4 parallel runs need at least"));
    assert_eq!(decide(2, 4).unwrap().jobs, 4);
}

#[test]
fn only_a_long_time_that_the_user_has_not_chosen_gets_a_note() {
    let soak = built_in("soak", None);
    let notes = |runs, jobs, budget| {
        Forecast::default()
            .runs(&soak, 1, runs)
            .decide(&eight_cores("8GiB"), jobs, budget)
            .unwrap()
            .messages
            .concat()
    };
    assert!(notes(30, 1, None).contains(" minutes and "));
    assert!(notes(10_000, 0, None).contains(" hours and "));
    assert_eq!(notes(30, 0, None), "");
    assert_eq!(notes(10_000, 0, Some(600.0)), "");
}
