//! The verdict on the consumer of a share group. `acquire` takes a range of offsets and their delivery count.

use checkers::Checker::{DuplicateResult, MissingResult, NoProgress};

use super::lab::{Dialect, Lab};
use super::{Ending, Mistake, delivery};

fn play(guarantee: &str, script: &str) -> Lab {
    Lab::play(Dialect::New, delivery(guarantee), 2, script)
}

#[test]
fn correct_workers_catch_up_and_pass() {
    for (guarantee, script) in [
        ("exactly", "acquire 0 2 1; send 0; send 1; poll 0 aa"),
        ("exactly", "acquire 0 2 1; ack 0 nn acked; send 0; send 1; ack 0 aa acked"),
        ("exactly", "acquire 0 2 1; send 1; poll 0 la; acquire 0 1 2; send 0; poll 0 a"),
        ("most", "acquire 0 2 1; ack 0 aa acked; send 0; kill; start"),
        // The lock outlasts the session and `within`.
        ("", "acquire 0 2 1; send 1; poll 1 a; kill; start; after 70 acquire 0 1 2; after 70 send 0"),
    ] {
        assert_eq!(play(guarantee, script).wait().0, Ending::CaughtUp, "{script}");
        let verdict = play(guarantee, script).judge();
        assert_eq!((verdict.findings, verdict.problems), (Vec::new(), Vec::new()), "{script}");

        let report = &verdict.reports["billing"];
        assert_eq!(report.warnings, [], "{script}");
        assert!(report.delivery.as_ref().unwrap().outcomes.share_groups.contains("g"));
    }
}

#[test]
fn findings_state_how_the_delivery_ended() {
    use Mistake::{AcknowledgedBeforeResult as Early, NotIdempotent, Unknown};
    for (script, checker, mistake, text) in [
        ("acquire 0 1 1; poll 0 a; kill; start", MissingResult, Early, "accepted offset 0 of orders-0"),
        ("acquire 0 1 1; ack 0 a unanswered; kill; start", MissingResult, Early, "did not deliver"),
        ("acquire 0 1 1; poll 0 r", MissingResult, Unknown, "rejected offset 0"),
        ("acquire 0 1 1; ack 0 a INVALID_RECORD_STATE", NoProgress, Unknown, "fetched shop-0"),
        ("acquire 0 1 1; ack 0 a unanswered; acquire 0 1 2", NoProgress, Unknown, "shop-0 twice"),
        ("acquire 0 1 5; poll 0 l", NoProgress, Unknown, "count of 5. It released offset 0"),
        ("wait 1", NoProgress, Unknown, "share.auto.offset.reset"),
        (
            "acquire 0 1 1; send 0; kill; start; acquire 0 1 2; send 0",
            DuplicateResult,
            NotIdempotent,
            "before it had acknowledged",
        ),
    ] {
        let verdict = play("exactly", &format!("acquire 1 2 1; send 1; poll 1 a; {script}")).judge();
        let [finding] = &verdict.findings[..] else { panic!("{script}: {verdict:?}") };
        assert_eq!((finding.violation.checker, finding.mistake()), (checker, mistake), "{script}");
        assert!(finding.violation.text.contains(text), "{script}: {}", finding.violation.text);
    }
}

#[test]
fn an_early_acknowledgement_is_a_warning_without_a_fault() {
    let verdict = play("", "acquire 0 2 1; poll 0 aa; send 0; send 1").judge();
    assert_eq!(verdict.reports["billing"].warnings[0].name, "commit-before-result");
}
