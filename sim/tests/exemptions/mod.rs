//! Each kind of exemption has a scenario that earns it, and a near miss that is a broken guarantee.
//!
//! A file in this folder has the exemption's label as its `title`, the checker in `finally.violations.has`, and the near
//! miss as a variant. In `writes`, the producer `shop` writes when a step starts it, so that another writer can take its
//! place. Its requests are disturbed by the network, because intercepts do not act on commands.
//! `tests/interop/services/test_exemptions.py` runs all these files with a program, and also those in `programs`.
#![cfg(feature = "mutants")]

use std::path::{Path, PathBuf};

use account::{RunReport, Verdict, ViolationReport};
use checkers::{Checker, ExemptionKind};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

const NEAR_MISS: &str = "near-miss";

/// Long values make it likely that a flipped bit is in the log, and not in an index.
const VALUE_BYTES: usize = 100;

enum Case {
    /// A file in `writes`, which runs with a simulated producer, a command and a program.
    Write(&'static str),
    /// A file in `others`.
    Other(&'static str),
    /// A file in `programs`.
    Program(&'static str),
    /// A file in `scenarios`, with the overrides that make it a near miss.
    Shipped { file: &'static str, checker: &'static str, near_miss: &'static [&'static str] },
}

fn case(kind: ExemptionKind) -> Case {
    use Case::*;
    use ExemptionKind::*;
    match kind {
        AcksZero => Write("acks-0"),
        AcksOne => Write("acks-1"),
        NotIdempotent => Write("not-idempotent"),
        UncleanElection => Write("unclean-election"),
        PowerLoss => Write("power-loss"),
        LyingSyncs => Write("lying-syncs"),
        WipedDisk => Write("wiped-disk"),
        StaleDisk => Write("stale-disk"),
        FlippedBit => Write("flipped-bit"),
        FailedDisk => Write("failed-disk"),
        WithoutElr => Write("without-elr"),
        ReadsUncommitted => Other("reads-uncommitted"),
        SharedInstance => Other("shared-instance"),
        OutdatedAssignment => Shipped {
            file: "anomalies/A54",
            checker: "SingleOwnerPerGeneration",
            // The wait outlasts `group.consumer.assignment.interval.ms`, so the second member is assigned as it joins.
            near_miss: &[r#"/steps/4={"wait":"2s"}"#, r#"/cluster/mutants=["given-before-revoked"]"#],
        },
        SharedTransactionEpoch => Shipped {
            file: "single-faults/held-end-txn",
            checker: "G1a",
            near_miss: &[r#"/steps/0={"wait":"1ms"}"#, r#"/cluster/mutants=["late-end-accepted"]"#],
        },
        VerificationDisabled => Shipped {
            file: "anomalies/A20",
            checker: "HangingTransaction",
            near_miss: &[
                "/cluster/config/transaction.partition.verification.enable=true",
                r#"/cluster/mutants=["partition-not-added"]"#,
            ],
        },
        ProducerIdExpired => Write("producer-id-expired"),
        IdleProducerExpired => Write("idle-producer-expired"),
        LastBatchOnly => Write("last-batch-only"),
        SentByCommand => Other("sent-by-command"),
        SentByProgram => Program("sent-by-program"),
        InputDeleted => Program("input-deleted"),
        CopiedTwice => Other("copied-twice"),
        MultipleRoutes => Other("multiple-routes"),
        TopicDeleted => Shipped {
            file: "anomalies/A58",
            checker: "duplicate",
            near_miss: &[r#"/steps/1={"wait":"1ms"}"#, r#"/cluster/mutants=["given-before-revoked"]"#],
        },
        OutOfRange => Other("out-of-range"),
        OffsetsExpired => Other("offsets-expired"),
        OffsetsReset => Other("offsets-reset"),
        MarkersDeleted => Other("markers-deleted"),
        MinIsrRaised => Write("min-isr-raised"),
        StayedEligible => Write("stayed-eligible"),
        LateCommit => Other("late-commit"),
        CommitAfterRejoin => Other("commit-after-rejoin"),
        MirrorRestarted => Other("mirror-restarted"),
        MirrorTaskFailed => Other("mirror-task-failed"),
        MirrorSyncedOffsets => Other("mirror-synced-offsets"),
        GroupMovedOn => Other("group-moved-on"),
        ExpiredUnread => Other("expired-unread"),
        Unreadable => Write("unreadable"),
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_exemption_is_earned_and_narrowly_missed() {
    for &kind in ExemptionKind::ALL {
        match case(kind) {
            Case::Write(name) => {
                check_file(kind, "writes", name, |document| document);
                check_file(kind, "writes", name, with_command);
            }
            Case::Other(name) => check_file(kind, "others", name, |document| document),
            Case::Program(name) => {
                load(kind, "programs", name).variant(Some(NEAR_MISS)).unwrap();
            }
            Case::Shipped { file, checker, near_miss } => {
                let file = scenario::load(&path("../scenarios", file)).unwrap();
                let overrides: Vec<String> = near_miss.iter().map(ToString::to_string).collect();
                assert_earned(kind, checker, &file.document(None, &[]).unwrap());
                assert_missed(kind, checker, &file.document(None, &overrides).unwrap());
            }
        }
    }
}

/// A command has no names for its records, and yet the same retries do the same harm.
#[test]
fn the_retries_of_a_command_count_as_those_of_a_producer() {
    let harm = |document: Value| {
        let all = run(&document).violations;
        ["duplicate", "nonmonotonic-send"]
            .map(|name| all.iter().find(|it| it.name == name).map(|it| (it.count, it.reason.clone())))
    };
    let kind = ExemptionKind::NotIdempotent;
    let allowed = |count| Some((count, Some(kind.label().to_owned())));

    let pipelined: Value = load(kind, "writes", "not-idempotent").document(None, &[]).unwrap();
    let mut one_in_flight = pipelined.clone();
    // Nothing tells the producer that the broker has died, so it waits for this timeout.
    one_in_flight["clients"]["shop"]["producer"]["config"]["request.timeout.ms"] = 2000.into();
    one_in_flight["clients"]["shop"]["producer"]["config"]["max.in.flight.requests.per.connection"] =
        1.into();

    for (document, expected) in [(pipelined, [allowed(3), allowed(2)]), (one_in_flight, [allowed(1), None])] {
        assert_eq!(harm(document.clone()), expected);
        assert_eq!(harm(with_command(document)), expected);
    }
}

/// Runs both sides of a file in this folder, each after `change`.
fn check_file(kind: ExemptionKind, folder: &str, name: &str, change: fn(Value) -> Value) {
    let file = load(kind, folder, name);
    let earned: Value = file.document(None, &[]).unwrap();
    let checker = earned["finally"]["violations"]["has"][0].as_str().unwrap();
    assert_earned(kind, checker, &change(earned.clone()));
    assert_missed(kind, checker, &change(file.document(Some(NEAR_MISS), &[]).unwrap()));
}

fn assert_earned(kind: ExemptionKind, checker: &str, document: &Value) {
    let all = run(document).violations;
    let is_exempt = |it: &ViolationReport| it.name == checker && it.reason.as_deref() == Some(kind.label());
    assert!(all.iter().any(is_exempt), "{kind:?} is not earned: {:?}\n{document}", outline(&all));
    assert!(
        all.iter().all(|it| !it.guaranteed),
        "{kind:?} leaves a broken guarantee: {:?}\n{document}",
        outline(&all)
    );
}

fn assert_missed(kind: ExemptionKind, checker: &str, document: &Value) {
    // The strongest declaration short of expecting a bug.
    let harms: Vec<&str> = Checker::HARMS.iter().map(|(harm, _)| harm.name()).collect();
    let mut document = document.clone();
    document["finally"] = json!({ "violations": { "allow": harms } });
    let RunReport { violations: all, verdict, .. } = run(&document);
    let context = format!("{kind:?}: {:?}\n{document}", outline(&all));

    // Kafka guarantees neither that a damaged log can be read, nor that a group processes it. So in their near misses the
    // messages are lost, and must not pass for unseen or missed.
    let is_always_allowed = matches!(checker, "unseen" | "missed");
    let broken = if is_always_allowed { "lost-write" } else { checker };
    assert!(
        all.iter().any(|it| it.name == broken && it.guaranteed),
        "nothing breaks in the near miss of {context}"
    );
    assert!(!is_always_allowed || all.iter().all(|it| it.name != checker), "the near miss earns {context}");
    assert_ne!(verdict, Verdict::Pass, "{context}");
}

fn outline(all: &[ViolationReport]) -> Vec<(&str, Option<&str>)> {
    all.iter().map(|it| (it.name.as_str(), it.reason.as_deref())).collect()
}

fn run(document: &Value) -> RunReport {
    let mut document = document.clone();
    // Their pointers may name a client that a command has replaced.
    document.as_object_mut().unwrap().remove("variants");

    let file = scenario::parse(Path::new("exemption.json"), document.to_string());
    let scenario = file.and_then(|file| file.variant(None)).unwrap_or_else(|error| panic!("{error}"));
    runner::run(&scenario, &Setup::of_seed(1)).unwrap().report
}

/// Replaces the producer `shop` by a command with the same settings and as many messages, at the same `rate` if it has one.
fn with_command(mut document: Value) -> Value {
    let clients = document.as_object_mut().unwrap().remove("clients").unwrap();
    let producer = &clients["shop"]["producer"];
    let count = producer["count"].as_u64().unwrap();

    let mut options = "--bootstrap-server broker-1:9092 --topic orders".to_owned();
    for (key, value) in producer["config"].as_object().unwrap() {
        options += &format!(" --command-property {key}={value}");
    }

    let mut command = match producer["rate"].as_str() {
        Some(rate) => {
            let rate = rate.strip_suffix("/s").unwrap();
            let load = format!("--num-records {count} --record-size {VALUE_BYTES} --throughput {rate}");
            json!({ "command": format!("kafka-producer-perf-test {options} {load}") })
        }
        None => {
            let lines: Vec<String> = (0..count).map(|number| format!("{number:0VALUE_BYTES$}")).collect();
            json!({ "command": format!("kafka-console-producer {options}"), "stdin": lines })
        }
    };
    command["background"] = "shop".into();

    let steps = document["steps"].as_array_mut().unwrap();
    let start = steps.iter_mut().find(|step| step["start"] == "shop").expect("a step starts the producer");
    *start = command;
    document
}

fn load(kind: ExemptionKind, folder: &str, name: &str) -> scenario::ScenarioFile {
    let file = scenario::load(&path(&format!("tests/exemptions/{folder}"), name)).unwrap();
    let document: Value = file.document(None, &[]).unwrap();
    assert_eq!(document["title"], kind.label());
    file
}

fn path(folder: &str, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(folder).join(format!("{name}.json"))
}
