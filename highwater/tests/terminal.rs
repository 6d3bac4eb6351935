//! The output of runs and sweeps by default, with `-v` and with `-q`.

use std::process::Command;

fn output(line: &str, verbose: &str) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    let output = command
        .args(line.split(' '))
        .env("HIGHWATER_VERBOSE", verbose)
        .env("NO_COLOR", "1")
        .output()
        .unwrap();
    (output.status.code(), String::from_utf8(output.stdout).unwrap())
}

fn printed(line: &str) -> String {
    output(line, "0").1
}

/// Removes what wrapping adds.
fn unwrapped(text: &str) -> String {
    text.replace([' ', '\n', '|'], "")
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_lab_shows_the_expectations_that_held_only_when_verbose() {
    let story = printed("run stop-broker-1 --seed 7");
    assert!(!story.contains("as expected") && story.contains("| No session had to expire"), "{story}");
    assert!(printed("run stop-broker-1 --seed 7 -v").contains("as expected"));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn labs_are_short_and_keep_their_notes() {
    let entries = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/labs")).unwrap();
    let mut labs: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    labs.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
    labs.sort();

    let mut lengths = Vec::new();
    for path in &labs {
        let file = scenario::parse(path, std::fs::read_to_string(path).unwrap()).unwrap();
        let page = printed(&format!("run {} --seed 7", file.name));
        // A command is never wrapped, so that it can be copied.
        let fits = |line: &str| line.chars().count() <= 80 || line.starts_with("  highwater ");
        assert!(page.contains("\nPASS") && page.lines().all(fits), "{page}");
        for note in file.variant(None).unwrap().steps.iter().filter_map(|step| step.note.as_ref()) {
            assert!(unwrapped(&page).contains(&unwrapped(note)), "{note} is not in\n{page}");
        }
        lengths.push(page.lines().count());
    }

    lengths.sort_unstable();
    assert!(lengths[lengths.len() / 2] <= 60, "{lengths:?}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_first_lab_shows_its_point_in_70_lines() {
    for seed in 1..=5 {
        let page = printed(&format!("run kill-broker-1 --seed {seed}"));
        assert!(page.lines().count() <= 70, "{page}");
        for part in
            ["kill broker-1", "ISR 1,2,3 -> 2,3", "Isr: 2,3", "ISR 2,3 -> 1,2,3", "\n  broker-1     ━"]
        {
            assert!(page.contains(part), "{part} is not in\n{page}");
        }
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_run_without_a_question_has_a_picture_of_its_isr() {
    let page = printed("run kill-broker-1 --seed 1 --set /about=Failover");
    let (_, picture) = page.split_once("\n  purchases-0  0.0").expect(&page);
    let rows = picture.lines().skip(1).take(3).flat_map(|line| line.split_whitespace().take(2));
    let mut phases: Vec<char> = rows.flat_map(|word| " ".chars().chain(word.chars())).collect();
    phases.dedup();
    assert_eq!(String::from_iter(phases), " broker-1 ━╱✕·─ broker-2 ─━ broker-3 ─");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_picture_shows_the_partition_of_the_finding() {
    let page = printed("run tests/data/loss-after-other-elections.json --seed 1 -v");
    assert!(page.contains("\n  orders-0  0.0"), "{page}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn one_loss_is_reported_once() {
    assert_eq!(printed("run power-loss --seed 1").matches(", not guaranteed: ").count(), 1);
    assert_eq!(printed("run power-loss --seed 1 -v").matches(", not guaranteed: ").count(), 4);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_failure_has_its_finding_its_cause_and_its_command() {
    let page = printed("run acks-1-loses --seed 1 --set /finally/violations=[]");
    for part in [
        "\nerror: 500 acknowledged messages are lost\n",
        "lost-write on purchases-0",
        "cause: step 2 at 5.0 s (cut broker-1 | broker-2, broker-3) and step 5",
        "\nVIOLATION",
        "\nhighwater run acks-1-loses --seed 1 --set",
    ] {
        assert!(page.contains(part), "{part} is not in\n{page}");
    }
}

/// Asserts that a report fits a screen of 80 columns, on which a long command takes several lines.
#[track_caller]
fn assert_fits(page: &str, lines: usize) {
    let height: usize = page.lines().map(|line| line.chars().count().div_ceil(80).max(1)).sum();
    assert!(height <= lines, "{height} lines:\n{page}");
}

#[test]
fn the_replay_of_a_loss_is_one_finding_on_one_screen() {
    let page = printed("run ../examples/orders.json --seed 3");

    assert_fits(&page, 24);
    assert_eq!(page.matches("\nerror: ").count(), 1, "{page}");
    for part in [
        "\nerror: 1 acknowledged message is lost, which breaks \"no order is lost\"\n",
        "\n  --> ../examples/orders.json:7 ",
        "\n  cause: step 1 at 1.2 s (kill the leader of orders-0 = broker-3)\n",
        "\n  fix:   acks=all for shop; then ",
        "\n  broker-3  ━",
    ] {
        assert!(page.contains(part), "{part} is not in\n{page}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_passing_run_without_notes_fits_one_screen() {
    for file in ["../examples/failover.json", "../scenarios/chaos/sound-transactions.json"] {
        let page = printed(&format!("run {file} --seed 1"));
        assert!(page.contains("\nPASS"), "{page}");
        assert_fits(&page, 24);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn quiet_takes_precedence_over_the_environment() {
    let run = "run sticky-partitioner --seed 1";
    assert!(output(run, "1").1.contains("\ndigest b3") && !printed(run).contains("\ndigest b3"));
    assert_eq!(output(&format!("{run} -q"), "1").1, "PASS  80 acknowledged, all present; no faults\n");
    assert_eq!(output(&format!("{run} --json"), "1").0, Some(0));
    for conflict in ["-v -q", "-v --json", "-q --json"] {
        assert_eq!(output(&format!("{run} {conflict}"), "").0, Some(2), "{conflict}");
    }
}

#[test]
fn a_quiet_verdict_names_a_fault_without_effect() {
    let page = printed(
        r#"run sticky-partitioner --seed 1 -q --set /steps/1={"intercept":{"api":"EndTxn","optional":true,"do":{"error":"NOT_COORDINATOR"}}}"#,
    );
    assert!(page.starts_with("PASS") && page.contains("Never fired: intercept in step 1."), "{page}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_sweep_has_default_seeds_and_ends_in_its_verdict() {
    let page = printed("sweep sticky-partitioner --variant none");
    assert!(
        page.ends_with("\nPASS  100 runs passed, seeds 1..100\n") && !page.contains("never seen"),
        "{page}"
    );
    assert!(printed("sweep sticky-partitioner --seeds 1..1 -v").contains("never seen"));
    assert!(printed("explore --seeds 1..1").ends_with("PASS  1 scenario passed\n"));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_shard_of_an_exploration_runs_only_its_seeds() {
    // The statistics tell scenarios apart. The real time follows them.
    let statistics = |options: &str| {
        let page = printed(&format!("explore -v {options}"));
        page.split_once(" virtual seconds in ").unwrap().0.to_owned()
    };
    assert_eq!(statistics("--seeds 2..5 --shard 2/3"), statistics("--seeds 3..3"));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_sweep_reports_equal_failures_once() {
    let page = printed("sweep acks-1-loses --seeds 1..3 --set /finally/violations=[]");
    assert!(page.contains("\n  runs:  3 ended in this way: (no variant): seeds 1..3\n"), "{page}");
    assert_eq!(page.matches("\nerror: ").count(), 1, "{page}");
    assert!(page.ends_with("\nFAIL  3 of 6 runs failed, seeds 1..3\n"), "{page}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_group_and_its_reason_name_the_finding_that_fails_the_run() {
    for (allowed, checker) in [("[]", "lost-write"), (r#"["lost-write"]"#, "inconsistent-offsets")] {
        let page = printed(&format!(
            "sweep acks-1-loses --variant none --seeds 1..1 --set /finally/violations={allowed}"
        ));
        assert!(page.contains(&format!("{checker} is not listed")), "{page}");
    }
}
