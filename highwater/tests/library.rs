//! Tests the library API against the command line. The doc tests cover its plain use.

use std::panic::{AssertUnwindSafe, catch_unwind};

use highwater::{ErrorKind, Scenario, Verdict, json};
#[cfg(unix)]
use highwater::{Report, Value};

const WITH_VARIANT: &str = r#"{
  // Quotes and a variant must survive the trip through a shell.
  "title": "It's \"quoted\" $HOME", "cluster": { "brokers": 3 },
  "topics": [{ "name": "orders", "replication_factor": 3 }],
  "clients": { "shop": { "producer": { "topic": "orders", "rate": "10/s" } } },
  "steps": [{ "wait": "1s" }, { "expect": { "topic": "orders", "isr_size": 3 } }],
  "variants": { "two-replicas": { "set": { "/topics/0/replication_factor": 2 } } }
}"#;

fn panic_message(test: impl FnOnce()) -> String {
    *catch_unwind(AssertUnwindSafe(test)).unwrap_err().downcast::<String>().unwrap()
}

/// Runs the report's command in a shell, and checks that it repeats the run.
#[cfg(unix)]
fn assert_command_repeats(report: &Report) {
    let bin = std::path::Path::new(env!("CARGO_BIN_EXE_highwater")).parent().unwrap();
    let output = std::process::Command::new("sh")
        .args(["-c", &format!("PATH=\"$0:$PATH\"; {} --json", report.command())])
        .arg(bin)
        .output()
        .unwrap();
    let document: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    assert_eq!(document["digest"], report.digest(), "{}", report.command());
    assert_eq!(document["verdict"], report.to_json()["verdict"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn failed_run_panics_with_timeline_and_command() {
    let report = Scenario::from_json(WITH_VARIANT).unwrap().variant("two-replicas").seed(3).run().unwrap();
    assert_eq!(report.verdict(), Verdict::Expectation);
    let message = panic_message(|| report.assert_passed());
    assert!(message.contains("what happened") && message.contains(report.command()), "{message}");
    assert!(!message.contains('\u{1b}'), "{message}");
    #[cfg(unix)]
    assert_command_repeats(&report);
}

#[test]
fn command_repeats_a_file_with_overrides_and_a_random_seed() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("my orders.json");
    std::fs::write(&path, WITH_VARIANT).unwrap();
    let report = Scenario::from_file(&path).unwrap().set("/steps/0/wait", "2s").run().unwrap();
    report.assert_passed();
    let shop = report.client("shop").unwrap();
    assert!(shop.acked >= 19 && shop.lost == 0, "{shop:?}");
    assert!(report.client("billing").is_none() && report.virtual_time().as_secs() >= 2);
    #[cfg(unix)]
    assert_command_repeats(&report);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn sweep_reports_failed_seeds_in_order() {
    let scenario = Scenario::from_json(WITH_VARIANT).unwrap().variant("two-replicas");
    let sweep = scenario.sweep(5..=16).unwrap();
    assert_eq!((sweep.runs(), sweep.failed_seeds()), (12, &Vec::from_iter(5..=16)[..]));
    assert_eq!(sweep.first_failure().unwrap().digest(), scenario.seed(5).run().unwrap().digest());
    let message = panic_message(|| sweep.assert_passed());
    assert!(message.starts_with("12 of 12 runs did not pass (seeds 5, 6,") && message.contains("14, ...)"));
}

#[test]
fn invalid_input_is_an_error() {
    let scenario = || Scenario::from_json(WITH_VARIANT).unwrap();
    let producer = || json!({ "producer": { "topic": "orders", "rate": "1/s" } });
    let builder = || Scenario::builder("t").topic("orders", 1, 1).client("shop", producer());
    let (first, last) = (2, 1);
    for (error, kind, text) in [
        (Scenario::from_file("missing.json").unwrap_err(), ErrorKind::Unreadable, "missing.json"),
        (Scenario::builtin("kill-brokr-1").unwrap_err(), ErrorKind::Unreadable, "\"kill-broker-1\""),
        (scenario().variant("three").run().unwrap_err(), ErrorKind::Invalid, "three"),
        (scenario().mutant("no-such-bug").run().unwrap_err(), ErrorKind::Invalid, "no-such-bug"),
        (scenario().set("cluster", 1).run().unwrap_err(), ErrorKind::Invalid, "cluster"),
        (scenario().seed(1).sweep(1..=2).unwrap_err(), ErrorKind::Invalid, ".seed(1)"),
        (scenario().sweep(first..=last).unwrap_err(), ErrorKind::Invalid, "2..=1"),
        (builder().client("shop", producer()).build().unwrap_err(), ErrorKind::Invalid, "two clients"),
        (builder().step(json!({ "kil": "broker-1" })).build().unwrap_err(), ErrorKind::Invalid, "\"kill\""),
    ] {
        assert_eq!(error.kind(), kind, "{error}");
        assert!(error.to_string().contains(text), "{error}");
    }
}
