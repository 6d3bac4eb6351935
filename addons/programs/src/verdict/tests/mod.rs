//! Table tests of the verdict, over hand-built frames in the oldest and the latest versions. `lab` has the scripts' syntax.

mod catch_up;
mod lab;
mod places;
mod reactions;
mod repeats;
mod requests;
mod share;

use checkers::Detail;
use proptest::prelude::*;
use scenario::program::{Delivery, Guarantee, InputFilter, Sink, Source};
use wire::Rope;
use world::{ProgramEvent, SimEventKind, SimTime};

use super::{Ending, Mistake, ProgramVerdict};
use lab::{Dialect, Lab};

/// Parses words such as `exactly stdout ordered`. The default is at least once, from `orders` to `invoices`.
fn delivery(words: &str) -> Delivery {
    let guarantees = [("most", Guarantee::AtMostOnce), ("exactly", Guarantee::ExactlyOnce)];
    Delivery {
        from: Vec::from_iter((!words.contains("producer")).then(|| Source::Topic("orders".to_owned()))),
        to: vec![if words.contains("stdout") { Sink::Stdout } else { Sink::Topic("invoices".to_owned()) }],
        guarantee: guarantees
            .iter()
            .find(|(word, _)| words.contains(word))
            .map_or(Guarantee::AtLeastOnce, |found| found.1),
        ordered: words.contains("ordered"),
        only: words.split_once("only=").map(|(_, pattern)| InputFilter::new(pattern).unwrap()),
        ..Delivery::default()
    }
}

/// Returns the verdicts in both dialects, with the inputs `shop-0` and `shop-1`.
fn verdicts(guarantee: &str, script: &str) -> [ProgramVerdict; 2] {
    [Dialect::Old, Dialect::New].map(|dialect| Lab::play(dialect, delivery(guarantee), 2, script).judge())
}

#[test]
fn correct_programs_are_not_accused() {
    let cases = [
        ("", "fetch 0 2; send 0; send 1; commit 2"),
        // Automatic commits of what the previous poll returned.
        ("", "fetch 0 1; commit 0; send 0; fetch 1 2; commit 1; send 1"),
        ("", "fetch 0 2; send 0; kill; start; resume -1; fetch 0 2; send 0; send 1; commit 2"),
        ("", "fetch 0 2; send 0 NOT_ENOUGH_REPLICAS; send 0; send 1 written; commit 2"),
        // A member that leaves after a failed join has not been slow.
        ("", "join; fetch 0 2; send 0; send 1; commit 2; wait 5; join failed; leave; join"),
        // Each automatic commit comes while the last record is being processed.
        ("", "fetch 0 1; commit 0; send 0; fetch 1 2; commit 1; kill; start; fetch 1 2; commit 1; send 1"),
        ("ordered", "fetch 0 2; send 0; send 1; kill; start; fetch 0 2; send 0; send 1"),
        ("exactly", "fetch 0 2; send shop-0+shop-1+shop-11; commit 2"),
        (
            "exactly",
            "set transactional; fetch 0 2; send 0; end abort; fetch 0 2; send 0; send 1; offsets 2; end commit",
        ),
        (
            "exactly",
            "set transactional; fetch 0 2; send 0; send 1; offsets 2; end unanswered; kill; start; resume 2",
        ),
        ("exactly stdout", "print starting; fetch 0 2; print did shop-0; print did shop-1; commit 2"),
        ("exactly", "abort-input 0; fetch 0 2; send 1; commit 2"),
        ("most", "fetch 0 2; commit 2; send 0; kill; start; resume 2; fetch 2 2"),
        ("most", "fetch 0 2; send 0; kill; start; fetch 2 2"),
        ("", "set retention; fetch 0 2; send 0 gone; send 1; commit 2"),
        ("", "set compacted; fetch 0 2; send 0 gone; send 1; commit 2"),
        (
            "exactly producer",
            "print highwater: sent a-1; send a-1; send a-12; print highwater: sent a-12; send a-2 lost; kill",
        ),
        ("exactly producer", "send ping; send ping"),
        // This library would have kept the timestamp in a retry.
        ("exactly producer", "set clock; library librdkafka; send ping written; send ping"),
        ("exactly only=-1$", "fetch 0 2; send 1; commit 2"),
        ("exactly only=-0$", "fetch 0 2; send 0; send 1; commit 2"),
    ];
    for (guarantee, script) in cases {
        for verdict in verdicts(guarantee, script) {
            assert_eq!((verdict.findings, verdict.problems), (Vec::new(), Vec::new()), "{script}");
            assert_eq!(verdict.reports["billing"].warnings, [], "{script}");
        }
    }
}

/// The guarantee, the script, and the checker, the mistake and the text of the first finding.
const MISTAKES: &[(&str, &str, &str, Mistake, &str)] = &[
    (
        "",
        "fetch 0 2; send 0; commit 2 unanswered; kill; start; resume 2; fetch 2 2",
        "missing-result",
        Mistake::CommitBeforeResult,
        "shop-1 was never processed. billing committed offset 2 of orders-0 at 0.300 s, and was killed at 0.400 s before it had produced a result.",
    ),
    (
        "stdout",
        "fetch 0 2; print shop-0; commit 2; exit 1",
        "missing-result",
        Mistake::CommitBeforeResult,
        "exited with code 1 at 0.400 s before it had printed a result.",
    ),
    (
        "",
        "fetch 0 2; send 0 INVALID_RECORD; send 1; commit 2",
        "missing-result",
        Mistake::FailureIgnored,
        "received INVALID_RECORD from broker-1 at 0.200 s, and did not send it again. It committed offset 2 of orders-0 at 0.400 s.",
    ),
    (
        "",
        "fetch 0 2; send 0; send 1 NOT_ENOUGH_REPLICAS; term; commit 2; exit 0",
        "missing-result",
        Mistake::ExitWithoutFlush,
        "committed offset 2 of orders-0 at 0.500 s, before the record was acknowledged, and exited at 0.600 s.",
    ),
    (
        "",
        "fetch 0 1; send 0; commit 2; kill; start; resume 2; fetch 2 2",
        "missing-result",
        Mistake::CommitBeyondFetched,
        "when it had fetched only the offsets below 1.",
    ),
    (
        "",
        "set transactional; fetch 0 2; send 0; end abort; send 1; offsets 2; end commit",
        "missing-result",
        Mistake::AbortWithoutRewind,
        "aborted the transaction that had it at 0.400 s. It did not fetch that offset again",
    ),
    (
        "",
        "set transactional; fetch 0 2; end abort; send 1; offsets 2; end commit",
        "missing-result",
        Mistake::AbortWithoutRewind,
        "aborted a transaction at 0.300 s.",
    ),
    (
        "",
        "set transactional; fetch 0 2; send 0; send 1; commit 2; kill",
        "missing-result",
        Mistake::OffsetsOutsideTransaction,
        "which was not committed. It committed offset 2 of orders-0 at 0.500 s, outside any transaction.",
    ),
    (
        "",
        "set acks=1; fetch 0 2; send 0 gone; send 1; commit 2",
        "missing-result",
        Mistake::WeakAcks,
        "as offset 0 of invoices-0",
    ),
    (
        "",
        "fetch 0 2; send 0 gone; send 1; commit 2",
        "missing-result",
        Mistake::Cluster,
        "The cluster has lost it, not billing.",
    ),
    (
        "",
        "set acks=0; fetch 0 2; send 0 lost; send 1 written; commit 2",
        "missing-result",
        Mistake::WeakAcks,
        "with acks=0",
    ),
    (
        "",
        "fetch 0 2; send 0 gone; send 1; commit 2",
        "missing-result",
        Mistake::Cluster,
        "The cluster has lost it, not billing.",
    ),
    (
        "",
        "library kgo; fetch 0 2; send 0 written; send 1 duplicate; commit 2",
        "missing-result",
        Mistake::SequenceReused,
        "offset 0 of invoices-0 without appending it. The record never was in the log, and the likely cause is its library, kgo 1.2.",
    ),
    (
        "",
        "resume -1; latest 1; fetch 1 2; send 1",
        "missing-result",
        Mistake::StartedAtLatest,
        "found no committed offset, asked for the end of the partition, and began to fetch at offset 1 at 0.300 s.",
    ),
    (
        "",
        "fetch 0 2; send 1; commit 2",
        "missing-result",
        Mistake::Unknown,
        "billing fetched it at 0.100 s, at offset 0, and committed offset 2 of orders-0 at 0.300 s without having produced a result.",
    ),
    (
        "",
        "set read-uncommitted; abort-input 0; fetch 0 2; send 0; send 1; commit 2",
        "aborted-input",
        Mistake::ReadUncommitted,
        "shop-0 has a result, although its transaction was aborted.",
    ),
    (
        "exactly stdout",
        "fetch 0 2; print shop-0; kill; start; fetch 0 2; print shop-0; print shop-1",
        "duplicate-result",
        Mistake::Redelivery,
        "It was killed at 0.300 s before it had committed beyond offset 0. billing fetched the input again at 0.500 s.",
    ),
    (
        "most",
        "fetch 0 2; send 0; commit 1 REBALANCE_IN_PROGRESS; fetch 0 2; send 0; send 1",
        "duplicate-result",
        Mistake::Redelivery,
        "Its commit of offset 1 failed with REBALANCE_IN_PROGRESS at 0.300 s.",
    ),
    (
        "exactly",
        "fetch 0 1; send 0; commit 0; fetch 1 2; send 1; commit 1; kill; start; resume 1; fetch 1 2; send 1; commit 1",
        "duplicate-result",
        Mistake::CommitOneShort,
        "committed offset 1 of orders-0 at 0.600 s, which is the offset of the input itself",
    ),
    (
        "exactly",
        "join; fetch 0 2; 2:start; 2:join; 2:fetch 0 2; 2:send 0; send 0; 2:send 1",
        "duplicate-result",
        Mistake::FormerOwner,
        "produced a result at 0.700 s, although orders-0 had been assigned to billing.2 at 0.400 s.",
    ),
    (
        "exactly",
        "join; fetch 0 2; join; fetch 0 2; send 0; send 1; send 0",
        "duplicate-result",
        Mistake::FormerOwner,
        "In between, at 0.300 s, a rebalance assigned orders-0 anew.",
    ),
    (
        "exactly",
        "fetch 0 2; send 0; send 1; commit 2; commit 1; kill; start; resume 1; fetch 1 2; send 1",
        "duplicate-result",
        Mistake::CommitWentBack,
        "although offset 2 was committed already.",
    ),
    (
        "exactly",
        "set transactional; fetch 0 2; send 0; end commit; kill; start; fetch 0 2; send 0; send 1; end commit; commit 2",
        "duplicate-result",
        Mistake::OffsetsOutsideTransaction,
        "in a transaction that had no offset of orders-0. It was killed at 0.500 s",
    ),
    (
        "exactly",
        "set transactional; fetch 0 2; send 0; offsets 1; end unanswered; end abort; fetch 0 2; send 0; send 1; offsets 2; end commit",
        "duplicate-result",
        Mistake::AssumedAbort,
        "committed offset 1 of orders-0 at 0.500 s, in a transaction for which an EndTxn request got no response, and yet",
    ),
    (
        "exactly",
        "set transactional real-nodes; fetch 0 2; send 0; offsets 1; end unanswered; fetch 0 2; send 0; send 1; offsets 2; end commit",
        "duplicate-result",
        Mistake::Unknown,
        "Its commit of offset 1 was in a transaction for which an EndTxn request got no response.",
    ),
    (
        "exactly",
        "set not-idempotent; fetch 0 2; send 0 NOT_ENOUGH_REPLICAS; send 0 written; send 0; send 1",
        "duplicate-result",
        Mistake::RetryWithoutIdempotence,
        "sent the record at 0.400 s, received no response, and sent it again at 0.500 s, without idempotence.",
    ),
    (
        "exactly",
        "fetch 0 2; send 0 written; send 0; send 1",
        "duplicate-result",
        Mistake::SentAgain,
        "as a new record.",
    ),
    (
        "exactly",
        "fetch 0 2; send 0; send 0; send 1",
        "duplicate-result",
        Mistake::Unknown,
        "billing had fetched it once, at 0.100 s.",
    ),
    (
        "ordered",
        "set not-idempotent; fetch 0 2; send 0 NOT_ENOUGH_REPLICAS; send 1; send 0",
        "reordered-result",
        Mistake::RetryWithoutIdempotence,
        "The result for shop-1 comes before that for shop-0, at offsets 1 and 2 of invoices-0",
    ),
    (
        "ordered stdout",
        "fetch 0 2; print shop-1; print shop-0",
        "reordered-result",
        Mistake::Unknown,
        "printed the other at 0.200 s.",
    ),
    (
        "",
        "fetch 0 2; send 0; commit 1; exit 1; start; fetch 1 2; exit 1; start; fetch 1 2; exit 1; start",
        "no-progress",
        Mistake::CrashLoop,
        "It fetched shop-1 3 times and exited by itself",
    ),
    (
        "",
        "join; fetch 0 2; send 0; wait 5; leave; join; fetch 0 2; send 0",
        "no-progress",
        Mistake::PollInterval,
        "max.poll.interval.ms of 5s",
    ),
    (
        "",
        "fetch 0 1; send 0; exit 0",
        "no-progress",
        Mistake::Exited,
        "billing exited at 0.300 s, and was not started again.",
    ),
    (
        "only=-1$",
        "fetch 0 2; send 0; commit 2",
        "missing-result",
        Mistake::Unknown,
        "shop-1 was never processed.",
    ),
    // Without a commit, a restart would still make the result.
    (
        "",
        "join; fetch 0 2; send 0 INVALID_RECORD; send 1",
        "no-progress",
        Mistake::Unknown,
        "shop-0 at offset 0",
    ),
    (
        "most",
        "fetch 0 1; commit 1; send 0",
        "no-progress",
        Mistake::Unknown,
        "It never fetched shop-1. The last request of billing for orders-0, Fetch to broker-1 at 0.100 s, succeeded at 0.100 s.",
    ),
    (
        "",
        "library kgo; fetch 0 2; send 0; send 1 NOT_LEADER_OR_FOLLOWER",
        "no-progress",
        Mistake::NotRetried,
        "for invoices-0, Produce to broker-1 at 0.400 s, failed with NOT_LEADER_OR_FOLLOWER at 0.400 s. That Produce request could be retried and never was, so the likely cause is its library, kgo 1.2.",
    ),
    (
        "",
        "library kgo; fetch 0 1; send 0; resume failed NOT_COORDINATOR",
        "no-progress",
        Mistake::NotRetried,
        "That OffsetFetch request could be retried and never was, so the likely cause is its library, kgo 1.2.",
    ),
    (
        "",
        "fetch 0 2; send 0; send 1 NOT_ENOUGH_REPLICAS; kill; start; resume failed NOT_COORDINATOR",
        "no-progress",
        Mistake::NotRetried,
        "at 0.100 s. billing was killed at 0.400 s, and the input was not fetched again. The last request",
    ),
    (
        "",
        "join; fetch 0 1; send 0; assign-nothing",
        "no-progress",
        Mistake::Unknown,
        "The last assignment of billing, at 0.400 s, did not have orders-0.",
    ),
    // The crashes are over, and something else holds up the last instance.
    (
        "",
        "fetch 0 2; send 0; exit 1; start; fetch 0 2; exit 1; start; join; resume failed NOT_COORDINATOR",
        "no-progress",
        Mistake::NotRetried,
        "billing exited with code 1 at 0.600 s, and the input was not fetched again.",
    ),
    // An aborted write must not be retried.
    (
        "",
        "set transactional; fetch 0 2; send 0; end commit; send 1 NOT_LEADER_OR_FOLLOWER; end abort",
        "no-progress",
        Mistake::Unknown,
        "It aborted that transaction at 0.600 s. The last request of billing for orders-0",
    ),
    // The library may have given up, and told the program.
    (
        "",
        "fetch 0 2; send 0; send 1 NOT_ENOUGH_REPLICAS; send 1 NOT_ENOUGH_REPLICAS",
        "no-progress",
        Mistake::Unknown,
        "; at least 1 before it had failed. The requests do not show whether",
    ),
    (
        "",
        "set transactional; fetch 0 2; send 0; end commit; send 1; offsets 2",
        "no-progress",
        Mistake::Unknown,
        "for the transactional id id, TxnOffsetCommit to broker-1 at 0.600 s, succeeded at 0.600 s.",
    ),
    (
        "producer",
        "print highwater: sent a; send a; print highwater: sent b; term; exit 0",
        "missing-result",
        Mistake::ExitWithoutFlush,
        "b is not in invoices. billing stated at 0.300 s that it was sent, and exited at 0.500 s before any request had contained it.",
    ),
    (
        "producer",
        "print highwater: sent a; send a lost; kill",
        "missing-result",
        Mistake::StatedBeforeAck,
        "was killed at 0.300 s.",
    ),
    (
        "producer",
        "print highwater: sent a; send a INVALID_RECORD",
        "missing-result",
        Mistake::FailureIgnored,
        "received INVALID_RECORD",
    ),
    (
        "producer",
        "set acks=1; send a gone; send b",
        "missing-result",
        Mistake::WeakAcks,
        "A record of billing is lost.",
    ),
    (
        "exactly producer",
        "set not-idempotent; send a written; send a",
        "duplicate-result",
        Mistake::RetryWithoutIdempotence,
        "is in invoices-0 twice, at offsets 0 and 1.",
    ),
    (
        "ordered producer",
        "set not-idempotent; send a lost; send b; send a",
        "reordered-result",
        Mistake::RetryWithoutIdempotence,
        "behind a record that was sent later",
    ),
];

#[test]
fn a_finding_carries_its_diagnoses() {
    use checkers::ProgramDiagnosis::*;
    use wire::ApiKey;

    for (guarantee, script, diagnosis) in [
        ("", "fetch 0 1; send 0; resume failed NOT_COORDINATOR", NotRetried(ApiKey::OffsetFetch)),
        ("", "join; fetch 0 1; send 0; assign-nothing", UnassignedPartition),
        ("", "fetch 0 2; send 0; commit 2; kill; start; resume 2", NeverProcessed),
        ("most", "fetch 0 1; commit 1; send 0", LastRequest(ApiKey::Fetch)),
        ("most", "fetch 0 1; commit 1; send 0", InconclusiveRequests),
        (
            "exactly",
            "fetch 0 2; send 0; send 1; commit 2; kill; start; fetch 0 2; send 0",
            RefetchedAfterCommit,
        ),
    ] {
        for verdict in verdicts(guarantee, script) {
            let Detail::Program { diagnoses, .. } = &verdict.findings[0].violation.detail else {
                panic!("{script}")
            };
            assert!(diagnoses.contains(&diagnosis), "{script}: {diagnoses:?}");
        }
    }
}

#[test]
fn each_mistake_is_explained_by_its_own_facts() {
    for (guarantee, script, checker, mistake, text) in MISTAKES {
        for verdict in verdicts(guarantee, script) {
            let finding =
                verdict.findings.first().unwrap_or_else(|| panic!("{script}: {:?}", verdict.problems));
            let Detail::Program { summary, .. } = &finding.violation.detail else { panic!("{finding:?}") };
            let found = (finding.violation.checker.name(), finding.mistake(), &finding.exemption);
            assert_eq!(found, (*checker, *mistake, &None), "{script}: {summary}");
            assert!(summary.contains(text), "{script}: {summary}");
        }
    }
}

#[test]
fn advice_allows_that_the_library_is_at_fault() {
    for verdict in verdicts("", "library kgo; fetch 0 2; send 0 INVALID_RECORD; send 1; commit 2") {
        let text = &verdict.findings[0].violation.text;
        assert!(
            text.ends_with("If the program does that already, the cause may be its library, kgo 1.2."),
            "{text}"
        );
        assert_eq!(verdict.reports["billing"].libraries, ["kgo 1.2"]);
    }
}

#[test]
fn a_finding_has_the_steps_of_its_input_without_the_middle_retries() {
    use checkers::handling::Action::*;
    let script = format!(
        "fetch 0 2; send 0; {}commit 2; kill; start; resume 2; fetch 2 2",
        "send 1 NOT_ENOUGH_REPLICAS; ".repeat(5)
    );
    for verdict in verdicts("", &script) {
        let Detail::Program { handling: Some(handling), .. } = &verdict.findings[0].violation.detail else {
            panic!("{verdict:?}")
        };
        assert_eq!((handling.message.as_deref(), handling.offset), (Some("shop-1"), Some(1)));
        let actions: Vec<_> = handling.steps.iter().map(|(.., action)| action.clone()).collect();
        let attempt = [Sent { acks: -1 }, Refused { error: "NOT_ENOUGH_REPLICAS".to_owned() }];
        assert_eq!(
            actions,
            [&[Fetched][..], &attempt, &attempt, &[Committed { offset: 2 }, Killed]].concat()
        );
    }
}

#[test]
fn what_settings_allow_is_exempt() {
    let cases: &[(&str, &str, &[&str])] = &[
        (
            "",
            "set unclean; fetch 0 2; send 0 gone; send 1; commit 2",
            &["missing-result: unclean election", "lost-write: unclean election"],
        ),
        (
            "exactly",
            "fetch 0 2; send 0; send 1; commit 2; lose-offsets; kill; start; fetch 1 2; send 1",
            &["duplicate-result: unclean election"],
        ),
        ("most", "set acks=1; fetch 0 2; send 0 gone; send 1; commit 2", &["lost-write: acks=1"]),
        ("most", "fetch 0 2; send 0 gone; send 1; commit 2", &["lost-write: broken"]),
        (
            "",
            "set not-idempotent; fetch 0 2; send 0 written; send 0; send 1",
            &["duplicate: retries without idempotence"],
        ),
        (
            "",
            "set not-idempotent; fetch 0 2; send 0 lost; send 1; send 0",
            &["nonmonotonic-send: retries without idempotence"],
        ),
    ];
    for (guarantee, script, expected) in cases {
        for verdict in verdicts(guarantee, script) {
            let findings = verdict.findings.iter().map(|finding| {
                let reason = finding.exemption.as_ref().map_or("broken", |exemption| exemption.kind.label());
                format!("{}: {reason}", finding.violation.checker)
            });
            assert_eq!(findings.collect::<Vec<_>>(), *expected, "{script}");
        }
    }
}

#[test]
fn a_copy_after_a_refused_retry_is_told_from_one_that_the_application_sent() {
    let refusal = "send 0 OUT_OF_ORDER_SEQUENCE_NUMBER";
    let many_retries = "sequence 0; send 0 NOT_LEADER_OR_FOLLOWER; ".repeat(12);
    let cases = [
        (format!("sequence 0; {refusal}; set new-epoch"), Mistake::RetryRefused),
        (format!("{many_retries}sequence 0; {refusal}; set new-epoch"), Mistake::RetryRefused),
        // No refusal, the refusal of a later batch, the same epoch, and a record with a new timestamp.
        ("set new-epoch".to_owned(), Mistake::SentAgain),
        (format!("sequence 1; {refusal}; set new-epoch"), Mistake::SentAgain),
        (format!("sequence 0; {refusal}"), Mistake::SentAgain),
        (format!("sequence 0; {refusal}; set new-epoch clock"), Mistake::SentAgain),
    ];
    for (between, expected) in cases {
        let script =
            format!("library librdkafka; fetch 0 2; send 0 written; {between}; send 0; send 1; commit 2");
        for verdict in verdicts("exactly", &script) {
            let [finding, others @ ..] = &verdict.findings[..] else { panic!("{script}") };
            // Only the library's own copy is a retry, and nothing in this cluster explains the refusal.
            let others = Vec::from_iter(others.iter().map(|it| (it.violation.checker.name(), &it.exemption)));
            let duplicate = (expected == Mistake::RetryRefused).then_some(("duplicate", &None));
            assert_eq!(others, duplicate.as_slice(), "{script}");

            let Detail::Program { mistake, .. } = finding.violation.detail else { panic!("{finding:?}") };
            // The program has promised one result, and a setting of its own would have kept that promise.
            assert_eq!((mistake, &finding.exemption), (expected, &None), "{script}");
        }
    }
}

#[test]
fn the_frames_are_a_client_history() {
    let sent = "fetch 0 2; send 0; send 1";
    let cases: &[(&str, &str, &[&str])] = &[
        (
            "most",
            "set acks=1; fetch 0 2; send x; send x gone; send x gone; send 0; send 1",
            &["lost-write: acks=1 (2)"],
        ),
        (
            "most",
            &format!("set not-idempotent; {sent}; send x; send x written; send x; send x"),
            &["duplicate: retries without idempotence (1)"],
        ),
        (
            "most",
            &format!("set not-idempotent; {sent}; set clock; library sarama; send x written; send x"),
            &["duplicate: retries without idempotence (1)"],
        ),
        (
            "most",
            &format!("set not-idempotent; {sent}; set clock; library librdkafka; send x written; send x"),
            &[],
        ),
        ("", &format!("{sent}; send x duplicate"), &["lost-write: broken (1)"]),
        // KafkaJS, which gives no name, and Sarama give a retry new timestamps. The log keeps the first ones.
        ("", &format!("{sent}; set clock; send x written; send x duplicate"), &[]),
        ("", &format!("{sent}; set clock; library sarama; send x written; send x duplicate"), &[]),
        ("", &format!("{sent}; set clock; send x; send x duplicate"), &[]),
        // This library keeps them, so its second batch is another record.
        (
            "",
            &format!("{sent}; set clock; library librdkafka; send x written; send x duplicate"),
            &["lost-write: broken (1)"],
        ),
        ("", &format!("{sent}; fetch 0 1; fetch 1 2; fetch 0 2"), &[]),
        ("", &format!("{sent}; replace-input 1"), &["inconsistent-offsets: broken (1)"]),
        ("", "set unlisted; abort-input 0; fetch 0 2; fetch 0 2; send 1", &["G1a: broken (1)"]),
        (
            "",
            "set read-uncommitted; abort-input 0; fetch 0 2; send 1",
            &["G1a: isolation.level=read_uncommitted (1)"],
        ),
        ("", &format!("{sent}; commit 1; commit 2; resume 1"), &["CommittedOffsetMonotonic: broken (1)"]),
        (
            "",
            &format!("{sent}; commit 1; commit 2; lose-offsets; broker 2; resume 1; commit 2"),
            &["CommittedOffsetMonotonic: unclean election (1)"],
        ),
        // A former coordinator, a rewind, and a request that arrives late.
        ("", &format!("{sent}; commit 1; commit 2; broker 2; resume 1; commit 2 NOT_COORDINATOR"), &[]),
        ("", &format!("{sent}; commit 1; commit 2; commit 1; resume 1"), &[]),
        ("", &format!("{sent}; commit 1 unanswered; commit 1; commit 2; resume 1"), &[]),
    ];
    for (guarantee, script, expected) in cases {
        for verdict in verdicts(guarantee, script) {
            let findings = verdict.findings.iter().map(|finding| {
                let reason = finding.exemption.as_ref().map_or("broken", |exemption| exemption.kind.label());
                format!("{}: {reason} ({})", finding.violation.checker, finding.count)
            });
            assert_eq!(findings.collect::<Vec<_>>(), *expected, "{script}");
            let warnings = &verdict.reports["billing"].warnings;
            assert_eq!(
                warnings.iter().any(|w| w.name == "read-uncommitted"),
                script.contains("read-uncommitted")
            );
        }
    }
}

#[test]
fn a_wrong_setup_is_a_problem_and_no_finding() {
    let cases = [
        ("most", "fetch 0 2; send done; commit 2", "the first is \"done\""),
        (
            "",
            "fetch 0 2; send shop-12; commit 2",
            "no result of billing in invoices contains the name of an input",
        ),
        ("stdout", "fetch 0 2; send 0; commit 2", "It wrote to invoices"),
        ("most", "fetch 0 2; commit 2", "nothing in invoices contains the name of an input"),
        ("", "print hello", "billing never fetched from orders"),
        (
            "",
            "resume failed NOT_COORDINATOR",
            "from orders. The last request of billing for its committed offsets",
        ),
        (
            "",
            "metadata failed TOPIC_AUTHORIZATION_FAILED",
            "for the metadata of orders, Metadata to broker-1 at 0.100 s, failed with TOPIC_AUTHORIZATION_FAILED",
        ),
        ("", "set unreadable; fetch 0 2; send 0", "orders-0 could not be read to its end"),
        ("only=refund", "fetch 0 2; send 0; commit 2", "\"only\" matches no value in orders"),
        ("producer", "print hello", "billing sent no record to invoices"),
        ("producer", "send a; print highwater: sent b", "contains an id that it stated, such as b"),
        ("producer", "send a; print highwater: sent a b", "expected \"highwater: sent ID\""),
    ];
    for (guarantee, script, text) in cases {
        for verdict in verdicts(guarantee, script) {
            assert_eq!(verdict.findings, [], "{script}");
            assert!(verdict.problems.concat().contains(text), "{script}: {:?}", verdict.problems);
        }
    }
}

#[test]
fn risky_habits_are_warnings() {
    let cases = [
        ("", "fetch 0 2; commit 2; send 0; send 1", "commit-before-result"),
        ("", "fetch 0 2; send 0; send 1; commit 3", "commit-beyond-fetched"),
        (
            "",
            "fetch 0 1; send 0; commit 0; fetch 1 2; send 1; commit 1; kill; start; fetch 1 2; commit 1",
            "commit-one-short",
        ),
        ("", "fetch 0 2; send 0; send 1; commit 2; commit 1", "commit-went-back"),
        (
            "exactly",
            "set transactional; fetch 0 2; send 0; send 1; end commit; commit 2",
            "offsets-outside-transaction",
        ),
        ("", "resume -1; latest 0; fetch 0 2; send 0; send 1", "starts-at-latest"),
        ("", "set acks=1; fetch 0 2; send 0; send 1", "weak-acks"),
        ("ordered", "set not-idempotent; fetch 0 2; send 0; send 1", "no-idempotence"),
        ("", "fetch 0 2; send 0; send 1; term; wait 30; kill", "ignores-sigterm"),
        ("", "fetch 0 2; send 0; kill", "not-running"),
    ];
    for (guarantee, script, name) in cases {
        for verdict in verdicts(guarantee, script) {
            let names: Vec<&str> =
                verdict.reports["billing"].warnings.iter().map(|warning| warning.name).collect();
            assert_eq!((names, verdict.findings), (vec![name], Vec::new()), "{script}");
        }
    }
}

#[test]
fn a_producer_must_repeat_a_failed_write_unless_it_is_ended_while_it_retries() {
    for (script, is_lost) in [
        ("send a INVALID_RECORD; send b", true),
        ("send b; send a INVALID_RECORD; exit 1; start", true),
        ("send b; send a NOT_ENOUGH_REPLICAS", true),
        ("send b; send a NOT_ENOUGH_REPLICAS; exit 0", true),
        ("send b; send a NOT_ENOUGH_REPLICAS; exit 1; start", true),
        ("send a INVALID_RECORD; wait 20; send b; kill", true),
        ("send a INVALID_RECORD; send b; send a", false),
        ("send a INVALID_RECORD; send b; after 15 send a", false),
        ("send b; send a INVALID_RECORD; kill", false),
        ("send b; send a NOT_ENOUGH_REPLICAS; term; exit 0", false),
    ] {
        for verdict in verdicts("producer", script) {
            let mistakes = Vec::from_iter(verdict.findings.iter().map(|finding| finding.mistake()));
            assert_eq!(mistakes, Vec::from_iter(is_lost.then_some(Mistake::FailureIgnored)), "{script}");
        }
    }
}

#[test]
fn the_wait_ends_as_early_as_is_sound() {
    let cases = [
        ("", "fetch 0 2; send 0; send 1", true, 0),
        ("only=-0$", "fetch 0 2; send 0", true, 0),
        ("exactly only=-0$", "fetch 0 2; send 0; commit 2", true, 0),
        ("exactly", "fetch 0 2; send 0; send 1; commit 2", true, 0),
        ("exactly", "fetch 0 2; send 0; send 1", true, 2),
        // The next instance may repeat both results once the session of the first has expired.
        ("exactly", "join; fetch 0 2; send 0; send 1; kill; start", false, 65),
        ("", "join; fetch 0 1; send 0", false, 65),
        // No rebalance brings a committed input back, but the program may still have it.
        ("", "join; fetch 0 2; send 0; commit 2", false, 20),
        ("", "set transactional; fetch 0 2; send 0; send 1; offsets 2", false, 30),
    ];
    for (guarantee, script, catches_up, seconds) in cases {
        let (ending, waited) = Lab::play(Dialect::Old, delivery(guarantee), 2, script).wait();
        assert_eq!(ending == Ending::CaughtUp, catches_up, "{script}");
        assert!((seconds..seconds + 2).contains(&waited), "{script}: {waited} s");
    }
}

#[test]
fn fetches_count_for_a_group_once_the_process_has_named_it() {
    for script in ["fetch 0 1; resume 1; fetch 1 3", "fetch 0 1; commit 1; fetch 1 3; kill; start; fetch 0 2"]
    {
        for dialect in [Dialect::Old, Dialect::New] {
            let lab = Lab::play(dialect, delivery(""), 3, script);
            let received = lab.reads.iter().filter(|read| !read.offsets.is_empty());
            let ends = Vec::from_iter(received.map(|read| (&*read.group, read.offsets.end)));
            assert_eq!(ends, [("g", 3)], "{script}");
        }
    }
}

#[test]
fn repetitions_take_no_memory() {
    let script = ["fetch 0 2; send 0 NOT_ENOUGH_REPLICAS; commit 1 NOT_COORDINATOR"; 40].join(";");
    let journal = &Lab::play(Dialect::Old, delivery(""), 2, &script).programs.journals[0];
    let fetches = journal.input.fetched.values().map(|fetched| fetched.acts.len()).max();
    assert_eq!(
        (
            journal.output.attempts.len(),
            journal.input.partitions.values().next().unwrap().commits.len(),
            fetches
        ),
        (8, 8, Some(8))
    );
}

proptest! {
    #[test]
    fn damaged_frames_do_not_panic(
        case in 0..MISTAKES.len(),
        is_new: bool,
        damage in proptest::collection::vec(any::<(usize, usize, u8)>(), 1..12),
    ) {
        let ((guarantee, script, ..), dialect) = (MISTAKES[case], if is_new { Dialect::New } else { Dialect::Old });
        let mut lab = Lab::play(dialect, delivery(guarantee), 2, script);
        let mut events = std::mem::take(&mut lab.events);
        for (index, position, byte) in damage {
            let index = index % events.len();
            if let SimEventKind::Program(ProgramEvent::Request { frame, .. } | ProgramEvent::Response { frame, .. }) = &mut events[index] {
                let mut bytes = frame.to_bytes().to_vec();
                bytes[position % frame.len()] = byte;
                *frame = Rope::from(bytes::Bytes::from(bytes));
            }
        }
        for event in &events {
            lab.emit(event.clone());
        }
        lab.judge();
    }
}

#[test]
fn a_printed_result_counts_although_it_contains_a_password() {
    let secrets = scenario::secrets::Secrets::of(&[r#"{"program": {"env": {"DB_PASSWORD": "inventory"}}}"#]);
    assert_eq!(secrets.hide_known("inventory-feed-0"), "[hidden]-feed-0");
    let billing = ("billing".to_owned(), Some(delivery("stdout")));
    let mut programs = super::Programs::new(vec!["inventory-feed".to_owned()], vec![billing]).hiding(secrets);
    let mut handle = |event| programs.on_event(0, &"billing".into(), SimTime::ZERO, &event);
    handle(SimEventKind::Proc(world::ProcEvent::Started { incarnation: 1 }));
    assert_eq!(handle(SimEventKind::Stdout("inventory-feed-0\n".to_owned())).processed, 1);
}
