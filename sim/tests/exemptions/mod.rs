//! Each kind of exemption has a scenario that earns it, and a near miss that is a broken guarantee.
//!
//! A file in this folder has the exemption's label as its `title`, the checker in `finally.violations.has`, and the near
//! miss as a variant. In `writes`, the producer `shop` writes when a step starts it, so that another writer can take its
//! place. `tests/interop/services/test_exemptions.py` runs these files with a program, and also those in `programs`.
#![cfg(feature = "mutants")]

use std::path::{Path, PathBuf};

use checkers::ExemptionKind;
use reports::ViolationReport;
use serde_json::{Value, json};
use sim::runner::{self, RunOptions};

const NEAR_MISS: &str = "near-miss";

enum Case {
    /// A file in `writes`, which runs with a simulated producer and with `kafka-console-producer`.
    Write(&'static str),
    /// A file in `writes` that no command can show. Its records have no names, by which a duplicate or a record without
    /// an offset is recognised, and its requests cannot be intercepted.
    NamedWrite(&'static str),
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
        AcksZero => NamedWrite("acks-0"),
        AcksOne => Write("acks-1"),
        NotIdempotent => NamedWrite("not-idempotent"),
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
            near_miss: &[r#"/steps/4={"wait":"1ms"}"#, r#"/cluster/mutants=["given-before-revoked"]"#],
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
        ProducerIdExpired => NamedWrite("producer-id-expired"),
        IdleProducerExpired => NamedWrite("idle-producer-expired"),
        LastBatchOnly => NamedWrite("last-batch-only"),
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
        Unreadable => NamedWrite("unreadable"),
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
            Case::NamedWrite(name) => check_file(kind, "writes", name, |document| document),
            Case::Other(name) => check_file(kind, "others", name, |document| document),
            Case::Program(name) => _ = load(kind, "programs", name),
            Case::Shipped { file, checker, near_miss } => {
                let file = scenario::load(&path("../scenarios", file)).unwrap();
                let overrides: Vec<String> = near_miss.iter().map(ToString::to_string).collect();
                assert_earned(kind, checker, &file.document(None, &[]).unwrap());
                assert_missed(kind, checker, &file.document(None, &overrides).unwrap());
            }
        }
    }
}

/// Runs both sides of a file in this folder, each after `change`.
fn check_file(kind: ExemptionKind, folder: &str, name: &str, change: fn(Value) -> Value) {
    let file = load(kind, folder, name);
    let earned: Value = file.document(None, &[]).unwrap();
    let checker = earned["finally"]["violations"]["has"][0].as_str().unwrap();
    assert_earned(kind, checker, &change(earned.clone()));

    // Kafka guarantees neither that a partition can be read, nor that a group processes it.
    if !matches!(checker, "unseen" | "missed") {
        assert_missed(kind, checker, &change(file.document(Some(NEAR_MISS), &[]).unwrap()));
    }
}

fn assert_earned(kind: ExemptionKind, checker: &str, document: &Value) {
    let all = violations(document);
    let is_exempt = |it: &ViolationReport| it.name == checker && it.reason.as_deref() == Some(kind.label());
    assert!(all.iter().any(is_exempt), "{kind:?} is not earned: {:?}\n{document}", outline(&all));
    assert!(
        all.iter().all(|it| !it.guaranteed),
        "{kind:?} leaves a broken guarantee: {:?}\n{document}",
        outline(&all)
    );
}

fn assert_missed(kind: ExemptionKind, checker: &str, document: &Value) {
    let all = violations(document);
    let is_broken = |it: &ViolationReport| it.name == checker && it.guaranteed;
    assert!(
        all.iter().any(is_broken),
        "the near miss of {kind:?} breaks nothing: {:?}\n{document}",
        outline(&all)
    );
}

fn outline(all: &[ViolationReport]) -> Vec<(&str, Option<&str>)> {
    all.iter().map(|it| (it.name.as_str(), it.reason.as_deref())).collect()
}

fn violations(document: &Value) -> Vec<ViolationReport> {
    let mut document = document.clone();
    // Their pointers may name a client that a command has replaced.
    document.as_object_mut().unwrap().remove("variants");

    let file = scenario::parse(Path::new("exemption.json"), document.to_string());
    let scenario = file.and_then(|file| file.variant(None)).unwrap_or_else(|error| panic!("{error}"));
    runner::run(&scenario, &RunOptions::of_seed(1)).unwrap().report.violations
}

/// Replaces the producer `shop` by a command with the same settings and as many messages.
fn with_command(mut document: Value) -> Value {
    let clients = document.as_object_mut().unwrap().remove("clients").unwrap();
    let producer = &clients["shop"]["producer"];

    let mut command = "kafka-console-producer --bootstrap-server broker-1:9092 --topic orders".to_owned();
    for (key, value) in producer["config"].as_object().unwrap() {
        command += &format!(" --command-property {key}={value}");
    }
    // Long values make it likely that a flipped bit is in the log, and not in an index.
    let lines: Vec<String> =
        (0..producer["count"].as_u64().unwrap()).map(|number| format!("{number:0100}")).collect();

    let steps = document["steps"].as_array_mut().unwrap();
    let start = steps.iter_mut().find(|step| step["start"] == "shop").expect("a step starts the producer");
    *start = json!({ "command": command, "stdin": lines, "background": "shop" });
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
