//! `highwater sweep --max-faults`: its answers, its files, and that no way of running it changes them.

use serde_json::{Value, json};

use crate::project::Project;

/// A search of a few plans. With `acks=1`, a leader that is cut off loses messages.
const SWEEP: &str = "sweep orders.json --max-faults 1 --faults cut --moments at_once --repairs settled";

pub fn orders() -> Value {
    json!({
        "cluster": { "brokers": 2, "config": { "broker.session.timeout.ms": 3000, "replica.lag.time.max.ms": 4000 } },
        "topics": [{ "name": "orders", "replication_factor": 2 }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "2/s", "config": { "acks": "1" } } } },
        "steps": [{ "wait": "2s" }],
        "finally": { "violations": { "allow": ["lost-write", "duplicate", "nonmonotonic-send"] } },
    })
}

fn project() -> Project {
    Project::with(&[("orders.json", orders())])
}

/// Runs [`SWEEP`] with further options, and returns its document without the real time.
fn document(project: &Project, options: &str, code: i32) -> Value {
    document_of(project, &format!("{SWEEP} {options}"), code)
}

fn document_of(project: &Project, line: &str, code: i32) -> Value {
    let printed = project.highwater(&format!("{line} --json"));
    printed.assert(code, &[]);
    let mut document = printed.json();
    document["wall_seconds"].take();
    document
}

/// Returns the answer of each case to a question.
fn answers<'a>(document: &'a Value, question: &str) -> Vec<&'a Value> {
    document["answers"].as_array().unwrap().iter().filter(|answer| answer["question"] == question).collect()
}

/// Returns a field of the first counter-example that loses a message.
fn of_loss<'a>(document: &'a Value, key: &str) -> &'a str {
    answers(document, "loss")[0]["counter_examples"][0][key].as_str().unwrap()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_loss_is_answered_either_way_and_each_report_has_its_command() {
    let project = project();
    let allowed = project.highwater(SWEEP);
    allowed.assert(
        0,
        &["allowed: topic orders loses acknowledged", "PASS no finding in ", " of up to 1 fault, seed 1"],
    );
    let command = allowed.stdout.lines().map(str::trim).find(|line| line.ends_with(".json --seed 1"));
    project.highwater(&format!("{} -q", command.unwrap())).assert(3, &["lost"]);

    let forbidden = document(&project, "--fail-on-loss --junit j.xml --sarif s.sarif --html out", 3);
    assert!(of_loss(&forbidden, "file").starts_with("highwater-results/orders-plan-"));
    assert!(project.read(of_loss(&forbidden, "page")).contains("<html"));
    for report in ["j.xml", "s.sarif", "out/index.html"] {
        assert!(project.read(report).contains(of_loss(&forbidden, "reproduce")), "{report}");
    }
    assert!(!forbidden.to_string().contains("highwater run orders.json"), "that run has no plan");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn jobs_and_shards_change_neither_answers_nor_files() {
    let sweep = "sweep orders.json --max-faults 2 --faults wipe --moments at_once --repairs settled --seeds 1..2 --fail-on-loss";
    let alone = project();
    let whole = document_of(&alone, &format!("{sweep} --jobs 1"), 3);
    assert_eq!(answers(&whole, "loss")[0]["fails_with"], 2);
    assert_eq!(document_of(&alone, &format!("{sweep} --jobs 3"), 3), whole);

    let sharded = project();
    for index in 1..=3 {
        let shard = sharded.highwater(&format!("{sweep} --shard {index}/3 --jsonl {index}.jsonl"));
        assert!(!shard.text().contains("survives"), "{shard:?}");
    }
    assert_eq!(document_of(&sharded, &format!("{sweep} --merge 3.jsonl 1.jsonl 2.jsonl 1.jsonl"), 3), whole);
    assert_eq!(sharded.read(of_loss(&whole, "file")), alone.read(of_loss(&whole, "file")));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_merge_notices_every_missing_line_and_other_options() {
    let project = project();
    for index in 1..=2 {
        project.highwater(&format!("{SWEEP} --shard {index}/2 --jsonl {index}.jsonl")).assert(0, &[]);
    }
    let merge = |rest: &str| project.highwater(&format!("{SWEEP} --merge 2.jsonl {rest}"));
    merge("1.jsonl").assert(0, &["PASS no finding"]);
    merge("2.jsonl").assert(2, &["shard 1/2 is missing", "UNDECIDED"]);
    for other in ["--faults kill", "--seeds 1..2", "--no-shortcuts", "--set acks=all"] {
        merge(&format!("1.jsonl {other}")).assert(2, &["for other plans"]);
    }
    project.highwater("sweep orders.json --seed 1 --merge 1.jsonl").assert(2, &["for other plans"]);

    let text = project.read("1.jsonl");
    for line in text.lines() {
        project.write("cut.jsonl", &text.replace(line, ""));
        merge("cut.jsonl").assert(2, &["not complete even for 1 fault"]);
    }
    project.write("cut.jsonl", &text[..text.len() - 5]);
    merge("cut.jsonl").assert(2, &["cut off"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_search_that_is_cut_short_claims_only_what_it_has_finished() {
    let project = project();
    let stopped = document(&project, "--fail-on-loss --fail-fast", 3);
    assert_eq!(stopped["verdicts"]["violation"], 1);
    assert_eq!(stopped["complete_faults"], 0);
    assert_eq!(answers(&stopped, "checks")[0]["survives"], 0);

    let late = project.highwater("sweep orders.json --max-faults 3 --budget 1ms --junit j.xml");
    late.assert(7, &["UNDECIDED", "not complete even for 1 fault"]);
    assert!(!late.text().contains("survives"), "{late:?}");
    assert!(project.read("j.xml").contains("<failure"));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_case_has_its_own_answers_and_an_edited_file_is_kept() {
    let project = project();
    let options = "--matrix acks=1,all --plans-dir found";
    let first = document(&project, options, 0);
    assert_eq!(
        Vec::from_iter(answers(&first, "loss").iter().map(|it| it["survives"].as_u64())),
        [Some(0), Some(1)]
    );

    let file = of_loss(&first, "file");
    assert!(file.starts_with("found/orders-acks-1-plan-"), "{file}");
    project.write(file, "edited");
    assert_eq!(of_loss(&document(&project, options, 0), "file"), file.replace(".json", "-2.json"));
    assert_eq!(project.read(file), "edited");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn only_a_whole_search_fails_for_an_unreached_invariant() {
    let mut scenario = orders();
    scenario["cluster"]["brokers"] = json!(3);
    scenario["topics"] = json!([{ "name": "orders", "assignment": [[1, 2]] }]);
    scenario["invariants"] =
        json!([{ "name": "third", "sometimes": { "partition": "orders-0", "leader": 3 } }]);
    let project = Project::with(&[("orders.json", scenario)]);
    project.highwater(SWEEP).assert(1, &["1 invariant never reached"]);
    project.highwater(&format!("{SWEEP} --shard 1/2")).assert(0, &["this shard did not reach"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_number_of_faults_without_any_plan_is_not_survived() {
    // A lost response changes no ISR, so a second fault has no moment.
    let printed = project().highwater("sweep orders.json --max-faults 2 --faults request_drop --moments isr");
    printed.assert(0, &["orders 1 or more ", "there is no plan of 2 faults"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_shard_without_a_plan_leaves_the_verdict_to_the_merge() {
    project()
        .highwater(&format!("{SWEEP} --shard 99/100"))
        .assert(0, &["no finding in 0 plans", "--merge says"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_size_is_printed_first_and_a_finding_can_be_accepted() {
    let project = project();
    let failed = project.highwater(&format!("{SWEEP} --fail-on-loss --json"));
    assert!(failed.stderr.starts_with("plans to try: about "), "{failed:?}");

    let mut entry = failed.json()["findings"][0]["entry"].take();
    assert_eq!((&entry["audit"], &entry["about"]), (&json!("weak-client"), &json!(["shop:acks"])));
    entry["reason"] = "Only clicks.".into();
    project.write("highwater-accepted.json", &json!([entry]).to_string());
    project.highwater(&format!("{SWEEP} --fail-on-loss")).assert(0, &["Reason: Only clicks.", "1 accepted"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_accepted_single_voter_excuses_no_expectation() {
    let mut scenario = orders();
    scenario["finally"]["expect"] = json!([{ "client": "shop", "longest_outage": "1s" }]);
    let project = Project::with(&[("orders.json", scenario)]);
    let entries =
        ["one-voter", "no-recovery"].map(|name| json!({ "audit": name, "reason": "A test cluster." }));
    project.write("highwater-accepted.json", &json!(entries).to_string());
    project.highwater("sweep orders.json --max-faults 1 --faults kill").assert(1, &["longest outage"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_slow_consumer_keeps_its_load_and_an_unused_partition_is_probed() {
    let mut slow = orders();
    slow["topics"][0]["config"] = json!({ "retention.ms": 15_000, "segment.ms": 5_000 });
    slow["clients"]["shop"]["producer"]["rate"] = "20/s".into();
    let mut busy = orders();
    busy["clients"]["billing"] =
        json!({ "consumer": { "topics": ["orders"], "group": "billing", "processing": "400ms" } });
    let mut unused = orders();
    unused["topics"] = json!([{ "name": "orders", "assignment": [[1], [2]] }]);
    unused["clients"]["shop"]["producer"]["partition"] = 0.into();

    let project = Project::with(&[("slow.json", slow), ("busy.json", busy), ("unused.json", unused)]);
    for name in ["slow.json", "busy.json"] {
        let printed = project.highwater(&format!("sweep {name} --max-faults 1 --faults request_drop"));
        assert!(
            printed.stdout.contains("Not tried") && !printed.stdout.contains("thin traffic"),
            "{printed:?}"
        );
    }
    let lost = project.highwater("audit unused.json --replay wipe-broker-2");
    lost.assert(1, &["lost"]);
    assert!(
        project.highwater("audit unused.json --replay no-fault --print").json()["clients"]["to-orders"]
            .is_object()
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_audit_leaves_out_only_the_invariants_that_it_cannot_check() {
    let mut scenario = orders();
    scenario["clients"]["manual"] = json!({ "producer": { "topic": "orders", "count": 0 } });
    scenario["invariants"] = json!([
        { "name": "by hand", "always": { "client": "manual", "lost": 0 } },
        { "name": "full", "always": { "topic": "orders", "isr_size": 2 } },
    ]);
    let printed = Project::with(&[("orders.json", scenario)])
        .highwater("audit orders.json --faults kill --skip transactions");
    printed.assert(1, &["does not survive 1 fault", "the client manual, which only a sweep has", "by hand"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn brokers_go_on_without_their_only_controller() {
    let mut scenario = orders();
    scenario["cluster"]["brokers"] = 3.into();
    scenario["topics"][0]["replication_factor"] = 3.into();
    let document = document(&Project::with(&[("orders.json", scenario)]), "--jobs 1", 0);
    let survived = |row: usize| {
        (document["survival"][row]["kind"].clone(), document["survival"][row]["outage"]["survives"].clone())
    };
    assert_eq!([survived(0), survived(1)], [(json!("topic"), json!(1)), (json!("cluster"), json!(0))]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn lines_without_subjects_are_still_merged() {
    let project = Project::with(&[]);
    let stored =
        std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/records/plans-without-subjects");
    for name in ["one-broker.json", "part-1.jsonl", "part-2.jsonl"] {
        project.write(name, &std::fs::read_to_string(stored.join(name)).unwrap());
    }
    let merged =
        document_of(&project, "sweep one-broker.json --max-faults 1 --merge part-1.jsonl part-2.jsonl", 3);
    assert_eq!(
        (&merged["plans"], &answers(&merged, "loss")[0]["broken_plans"]),
        (&json!([1, 14]), &json!(4))
    );
    project.highwater(of_loss(&merged, "reproduce")).assert(3, &["2 lost"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_loss_of_the_metadata_hides_no_broken_invariant() {
    let mut scenario = orders();
    scenario["cluster"] = json!({ "brokers": 1, "controllers": "combined" });
    scenario["topics"][0]["replication_factor"] = 1.into();
    scenario["invariants"] = json!([{ "name": "up", "always": { "node": "brokers", "state": "running" } }]);
    let project = Project::with(&[("orders.json", scenario)]);
    let document =
        document_of(&project, "sweep orders.json --max-faults 1 --faults wipe --repairs settled", 3);
    assert_eq!(answers(&document, "invariant")[0]["fails_with"], 1);
}

#[test]
fn options_that_would_have_no_effect_are_refused() {
    let mut idle = orders();
    idle["clients"]["shop"]["producer"]["count"] = 1.into();
    let project = Project::with(&[("orders.json", orders()), ("idle.json", idle)]);
    for (line, message) in [
        ("orders.json --faults kill", "--max-faults"),
        ("orders.json --plans-dir found", "--max-faults"),
        ("orders.json --faults kill --html out --html-runs 2", "--html-runs"),
        ("orders.json --max-faults 0", "1..=9"),
        ("orders.json --max-faults 1 --faults kil", "expected kill, "),
        ("orders.json --max-faults 1 --html out --html-runs 2", "--html-runs"),
        ("orders.json --max-faults 1 --json --jsonl -", "both write"),
        ("orders.json --max-outage 5s", "--max-faults"),
        ("idle.json --max-faults 1", "no message is written"),
    ] {
        project.highwater(&format!("sweep {line}")).assert(2, &[message]);
    }
}
