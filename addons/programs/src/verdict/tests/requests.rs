//! HTTP requests as inputs.

use scenario::program::{Delivery, Expected, Guarantee, Sink, Source};

use super::lab::{Dialect, Lab};
use crate::verdict::{Ending, Mistake};

/// Plays a script about request 1, after request 0 was accepted and its record sent. Each needs a record and a row.
fn play(script: &str) -> Lab {
    let delivery = Delivery {
        from: vec![Source::Requests("shop".to_owned())],
        to: vec![Sink::Topic("invoices".to_owned()), Sink::Command(vec!["rows".to_owned()])],
        expected: vec![Expected { inputs: None, results: vec![vec![1, 1]] }],
        guarantee: Guarantee::ExactlyOnce,
        ..Delivery::default()
    };
    Lab::play(Dialect::Old, delivery, 0, &format!("request 0; send 0; answer 0 201; request 1; {script}"))
}

#[test]
fn a_request_that_was_not_accepted_may_have_all_results_or_none() {
    for script in ["rows shop-0", "answer 1 300; rows shop-0", "send 1; answer 1 500; rows shop-0 shop-1"] {
        let mut lab = play(script);
        assert_eq!(lab.wait().0, Ending::CaughtUp, "{script}");
        let verdict = lab.judge();
        assert_eq!((verdict.findings, verdict.problems), (vec![], vec![]), "{script}");
    }
}

#[test]
fn the_wait_includes_the_event_of_an_unanswered_request() {
    assert!(matches!(play("rows shop-0 shop-1").wait().0, Ending::TimedOut { .. }));
}

#[test]
fn a_finding_names_only_the_cause_that_the_journal_shows() {
    let later = "answer 1 201; wait 2; request 2; send 2; answer 2 201; kill; start; rows shop-0 shop-2";
    for (script, mistake, text) in [
        (
            "answer 1 299; kill; start; rows shop-0",
            Mistake::AnsweredBeforeResult,
            "before it had sent the record",
        ),
        (
            "db:start; db:kill; answer 1 201; db:start; rows shop-0",
            Mistake::AcceptedDespiteFault,
            "db was down",
        ),
        (later, Mistake::Unknown, "billing never sent the record"),
        ("kill; start; rows shop-0 shop-1", Mistake::DualWrite, "has a row but no record in invoices"),
        ("send 1; answer 1 500; rows shop-0", Mistake::DualWrite, "has a record in invoices but no row"),
        ("send 1; rows shop-0 shop-1 shop-1", Mistake::Unknown, "has 2 rows instead of 1"),
    ] {
        let mut lab = play(script);
        lab.wait();
        let findings = lab.judge().findings;
        let [finding] = &findings[..] else { panic!("{script}: {findings:?}") };
        assert_eq!(finding.mistake(), mistake, "{script}");
        assert!(finding.violation.text.contains(text), "{script}: {finding:?}");
    }
}
