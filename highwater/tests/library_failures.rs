//! What a failing test of the library API gets: madsim's seeds and note, a page, and a shrunk scenario.

use std::panic::catch_unwind;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use highwater::{ErrorKind, Scenario, json};

/// Tells a child process what to do with its report.
const CHILD_TASK: &str = "HIGHWATER_TEST_CHILD_TASK";

fn shop() -> Scenario {
    let producer = json!({ "producer": { "topic": "orders", "rate": "10/s" } });
    let builder = Scenario::builder("A shop").brokers(1).topic("orders", 1, 1).topic("spare", 1, 1);
    builder.client("shop", producer).step(json!({ "wait": "100ms..2s" })).build().unwrap()
}

/// Fails with the seeds that draw a long wait.
fn limited_shop() -> Scenario {
    shop().invariant("few orders", |cluster| {
        let sent = cluster.client("shop").ok_or("there is no shop")?.sent;
        if sent < 12 { Ok(()) } else { Err(format!("{sent} sent")) }
    })
}

/// Returns the page that a panic's message names.
fn page_in(message: &str) -> String {
    let path = message.lines().find_map(|line| line.strip_prefix("note: the page of this run is "));
    std::fs::read_to_string(path.expect(message)).unwrap()
}

/// Returns the output of a test that runs with these variables. They would affect all tests of this process.
fn child_output(task: &str, seed: &str, count: &str) -> String {
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["madsims_variables_choose_the_seeds", "--show-output"])
        .envs([(CHILD_TASK, task), ("MADSIM_TEST_SEED", seed), ("MADSIM_TEST_NUM", count)])
        .output()
        .unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

fn act_as_child(task: &str) {
    match task {
        "pass" => println!("ran seed {}.", shop().run().unwrap().seed()),
        "name a seed" => println!("ran seed {}.", shop().seed(99).run().unwrap().seed()),
        "fail" => limited_shop().run().unwrap().assert_passed(),
        "assert" => {
            let report = shop().run().unwrap();
            assert_eq!(report.ledger().lost, 1);
        }
        _ => unreachable!("{task} is not a task"),
    }
}

#[test]
fn madsims_variables_choose_the_seeds() {
    if let Some(task) = std::env::var_os(CHILD_TASK) {
        return act_as_child(task.to_str().unwrap());
    }

    let passes = |seed: &u64| limited_shop().seed(*seed).run().unwrap().passed();
    let passing = (1..30).find(passes).unwrap();
    let failing = (passing..60).find(|seed| !passes(seed)).unwrap();
    let note = |seed| {
        format!("note: run with `MADSIM_TEST_SEED={seed}` environment variable to reproduce this error")
    };

    for (task, seed, count, expected) in [
        ("pass", "5", "3", "ran seed 7."),
        ("pass", "18446744073709551615", "1", "ran seed 18446744073709551615."),
        ("name a seed", "5", "3", "ran seed 99."),
        ("fail", passing.to_string().as_str(), "1000", note(failing).as_str()),
        ("assert", "5", "1", note(5).as_str()),
        ("pass", "five", "1", "MADSIM_TEST_SEED is \"five\", expected an integer"),
        ("pass", "5", "0", "MADSIM_TEST_NUM is \"0\", expected an integer from 1"),
        ("pass", "18446744073709551614", "3", "MADSIM_TEST_NUM is \"3\", expected an integer from 1 to 2"),
    ] {
        let output = child_output(task, seed, count);
        assert_eq!(output.matches(expected).count(), 1, "{expected}: {output}");
    }
}

#[test]
fn a_failed_sweep_has_a_page_and_no_note_about_variables() {
    let sweep = limited_shop().set("/steps/0/wait", "2s").sweep(1..=2).unwrap();
    let message = catch_unwind(|| sweep.assert_passed()).unwrap_err().downcast::<String>().unwrap();
    assert!(page_in(&message).contains("<script type=\"application/x-highwater-film\">"));
    assert!(!message.contains("MADSIM_TEST_SEED"), "{message}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_shrunk_closure_returns_the_same_error() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("new/small.json");
    let shrunk = limited_shop().set("/steps/0/wait", "9s").seed(1).shrink(&path).unwrap();
    assert!(shrunk.finished(), "{shrunk}");
    assert!(!std::fs::read_to_string(&path).unwrap().contains("spare"));

    let report = shrunk.scenario().run().unwrap();
    assert!(!report.passed() && report.to_string().contains("12 sent"), "{report}");
    assert_eq!(shrunk.scenario().shrink(&path).unwrap_err().kind(), ErrorKind::Unwritable);
}

#[test]
fn a_spent_budget_still_gives_a_scenario() {
    let dir = tempfile::tempdir().unwrap();
    let scenario = limited_shop().set("/steps/0/wait", "2s").seed(1);
    let shrunk = scenario.shrink_within(dir.path().join("small.json"), Duration::ZERO).unwrap();
    assert!(!shrunk.finished() && !shrunk.scenario().run().unwrap().passed(), "{shrunk}");
}

#[test]
fn nothing_is_written_that_would_mislead() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("output");
    let has_failed = AtomicBool::new(false);
    let fails_once =
        shop().seed(1).invariant("keeps state", move |_| match has_failed.swap(true, Ordering::Relaxed) {
            true => Ok(()),
            false => Err("the first call".to_owned()),
        });

    for (error, text) in [
        (shop().seed(1).shrink(&path).unwrap_err(), "nothing to shrink"),
        (shop().seed(1).run_with_page(dir.path()).unwrap_err(), "cannot be written"),
        (fails_once.run_with_page(&path).unwrap_err(), "does not repeat"),
    ] {
        assert!(error.to_string().contains(text), "{error}");
    }
    assert!(!path.exists());
}

#[cfg(madsim)]
#[test]
fn inside_madsims_runtime_the_error_says_what_to_write() {
    let error = madsim::runtime::Runtime::new().block_on(async { shop().run().unwrap_err() });
    assert!(error.to_string().contains("write `#[test] fn`"), "{error}");
}

#[cfg(madsim)]
#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_failing_function_has_a_page_and_is_shrunk() {
    use highwater::Value;
    use highwater::function::{Context, KafkaError, Record};

    async fn cannot_restart(context: Context) -> Result<(), KafkaError> {
        assert!(context.load("lock").is_none(), "the lock is taken");
        context.store("lock", "");
        context.producer(&[])?.send(Record::to("orders").value("hello")).await?;
        std::future::pending().await
    }

    let steps = json!([
        { "wait": "1s..2s" }, { "pause": "broker-1" }, { "wait": "1s" }, { "resume": "broker-1" },
        { "kill": "app" }, { "wait": "1s" }, { "start": "app" }, { "wait": "1s" },
    ]);
    let scenario = shop().set("/clients/app", json!({ "function": {} })).set("/steps", steps);
    let scenario = scenario.function("app", cannot_restart).seed(3);
    let report = scenario.run().unwrap();
    let message = catch_unwind(|| report.assert_passed()).unwrap_err().downcast::<String>().unwrap();
    assert!(page_in(&message).contains("<script type=\"application/x-highwater-film\">"));

    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("small.json");
    let shrunk = scenario.shrink(&path).unwrap();
    let small: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    let steps = small["steps"].to_string();
    assert!(steps.contains("kill") && !steps.contains("pause"), "{small}");
    assert_eq!(small["topics"].as_array().unwrap().len(), 2, "a function may need any topic");

    let again = Scenario::from_file(&path).unwrap().function("app", cannot_restart).seed(3).run().unwrap();
    assert!(again.to_string().contains("the lock is taken"), "{again}");
    assert_eq!(again.digest(), shrunk.scenario().run().unwrap().digest());
}
