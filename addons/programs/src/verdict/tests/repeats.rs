//! A surplus of results is exempt only if each of its repetitions has an allowed cause.

use checkers::Checker;

use super::lab::{Dialect, Lab};
use super::places::{BOTH, ROWS, TOPIC, TWO, delivery};

/// Plays a script, and returns whether all of its duplicate results are exempt. It must have some.
fn is_exempt(keys: &str, script: &str) -> bool {
    let verdict = Lab::play(Dialect::Old, delivery(keys).unwrap(), 2, script).judge();
    let mut duplicates = verdict.findings;
    duplicates.retain(|finding| finding.violation.checker == Checker::DuplicateResult);
    assert!(!duplicates.is_empty(), "{script}");
    duplicates.iter().all(|finding| finding.exemption.is_some())
}

#[test]
fn each_repeated_record_needs_a_lost_commit() {
    let twice = "fetch 0 2; send 0; send 1; commit 2; lose-offsets; fetch 1 2; send 1";

    assert!(is_exempt(TOPIC, twice));
    assert!(is_exempt(TOPIC, &format!("{twice}; commit 2; lose-offsets; fetch 1 2; send 1")));
    assert!(!is_exempt(TOPIC, &format!("{twice}; commit 2; fetch 1 2; send 1")));
    assert!(!is_exempt(TOPIC, &format!("{twice}; send 1")));

    let too_late = "fetch 0 2; send 0; send 1; commit 2; fetch 1 2; send 1; commit 2; lose-offsets";
    assert!(!is_exempt(TOPIC, too_late));
}

#[test]
fn each_repeated_row_needs_a_lost_commit() {
    let one_loss = "fetch 0 2; commit 2; lose-offsets; fetch 1 2";
    let two_losses = format!("{one_loss}; fetch 1 2; commit 2; lose-offsets; fetch 1 2");
    let rows = "rows shop-0 shop-1 shop-1";

    assert!(is_exempt(ROWS, &format!("{one_loss}; {rows}")));
    assert!(!is_exempt(ROWS, &format!("{one_loss}; {rows} shop-1")));
    assert!(is_exempt(ROWS, &format!("{two_losses}; {rows} shop-1")));
    assert!(!is_exempt(ROWS, &format!("{two_losses}; {rows} shop-1 shop-1")));
}

#[test]
fn one_sink_does_not_excuse_another() {
    let twice = "fetch 0 2; send 0; send 1; commit 2; lose-offsets; fetch 1 2; send 1";

    assert!(is_exempt(BOTH, &format!("{twice}; rows shop-0 shop-1 shop-1")));
    assert!(!is_exempt(BOTH, &format!("{twice}; rows shop-0 shop-1 shop-1 shop-1")));
}

#[test]
fn a_retry_of_one_result_does_not_excuse_a_copy_of_another() {
    let retried = "set forgotten; fetch 0 2; send 0; send 0; send shop-1/a; \
        sequence 3; send shop-1/b written; sequence 3; send shop-1/b";

    assert!(is_exempt(TWO, retried));
    assert!(!is_exempt(TWO, &format!("{retried}; send shop-1/a")));
}

#[test]
fn a_wrongly_committed_transaction_excuses_only_its_own_record() {
    let start = "set transactional; fetch 0 2; send 0; offsets 1; end unanswered";
    let wanted = "send 1; offsets 2; end commit";
    let unwanted = "send 1; end overtaken";

    for pair in [format!("{unwanted}; {wanted}"), format!("{wanted}; {unwanted}")] {
        assert!(is_exempt(TOPIC, &format!("{start}; {pair}")), "{pair}");
        assert!(!is_exempt(TOPIC, &format!("{start}; {pair}; {wanted}")), "{pair}");
    }
}

#[test]
fn a_lower_commit_is_right_only_after_the_loss() {
    let script = |between: &str| format!("fetch 0 2; send 0; send 1; commit 2; {between}; fetch 1 2; send 1");

    assert!(is_exempt(TOPIC, &script("lose-offsets; commit 1")));
    assert!(!is_exempt(TOPIC, &script("commit 1; lose-offsets")));
    assert!(!is_exempt(TOPIC, &script("commit 0; lose-offsets; commit 1")));
    assert!(!is_exempt(TOPIC, &script("commit 1")));

    let warns = |between: &str| {
        let verdict = Lab::play(Dialect::Old, delivery(TOPIC).unwrap(), 2, &script(between)).judge();
        verdict.reports["billing"].warnings.iter().any(|warning| warning.name == "commit-went-back")
    };
    assert!(!warns("lose-offsets; commit 1"));
    assert!(warns("commit 1; lose-offsets"));
}
