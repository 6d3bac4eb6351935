//! Results in several places, expected results, dead letters, retry topics and final states.

use std::path::Path;

use account::{FinalState, PlaceRole};
use scenario::program::{Delivery, has_dead_letter_name};

use super::lab::{Dialect, Lab};
use crate::verdict::{Ending, Mistake, ProgramVerdict};

pub(super) const TOPIC: &str = "'to': 'invoices'";
pub(super) const ROWS: &str = "'to': { 'command': ['rows'] }";
pub(super) const STUB: &str = "'to': { 'requests': 'payments' }";
pub(super) const BOTH: &str = "'to': ['invoices', { 'command': ['rows'] }], 'expected': [{ 'results': { 'invoices': 1, 'command': 1 } }]";
pub(super) const TWO: &str = "'to': 'invoices', 'expected': [{ 'results': { 'invoices': 2 } }]";
pub(super) const FILTER: &str =
    "'to': 'invoices', 'expected': [{ 'inputs': { 'shop': '1..' }, 'results': {} }]";
const ROUTES: &str =
    "'to': ['invoices', 'audit'], 'expected': [{ 'results': [{ 'invoices': 1 }, { 'audit': 1 }] }]";
const LINES: &str = "'to': { 'command': ['rows'] }, 'state': { 'command': ['b|1', 'a|2'] }";
pub(super) const VALUES: &str = "'to': 'invoices', 'state': { 'invoices': { 'k': 'two' } }";
pub(super) const ANY: &str = "'to': 'invoices', 'expected': 'any'";

/// Parses the keys of a delivery from `orders` with the guarantee `exactly_once`.
pub(super) fn delivery(keys: &str) -> Result<Delivery, String> {
    let text = "{ 'cluster': { 'brokers': 1 }, 'steps': [], 'clients': {
        'billing': { 'program': { 'command': ['b'], 'delivery': { 'from': 'orders', 'guarantee': 'exactly_once', KEYS } } },
        'shop': { 'producer': { 'topic': 'orders', 'count': 2 } }, 'payments': { 'http_stub': { 'port': 80 } } } }";
    let file = scenario::parse(Path::new("t.json"), text.replace("KEYS", keys).replace('\'', "\""));
    let scenario = file.and_then(|file| file.variant(None)).map_err(|error| error.to_string())?;
    Ok(scenario.programs().find_map(|(_, program)| program.delivery.clone()).unwrap())
}

fn play(keys: &str, script: &str) -> Lab {
    Lab::play(Dialect::Old, delivery(keys).unwrap(), 2, script)
}

#[test]
fn accepted_outcomes_are_counted_at_once_and_without_warnings() {
    let declared = "'to': 'invoices', 'dead_letters': ['audit']";
    // The counts are those of processed inputs, of dead letters and of inputs that need no result.
    let cases = [
        (ROWS, "commit 2; rows shop-1 shop-0", [2, 0, 0]),
        (STUB, "call shop-0 503; call shop-0 200; call shop-1 201; commit 2", [2, 0, 0]),
        (BOTH, "commit 2; send 0; send 1; rows shop-0 shop-1", [2, 0, 0]),
        (TOPIC, "commit 2; db:start; db:send 0; db:send 1", [2, 0, 0]),
        (TWO, "send 0; send 0; send shop-1/a; send shop-1/b; commit 2", [2, 0, 0]),
        (FILTER, "send 0; commit 2", [1, 0, 1]),
        (ROUTES, "send 0; to audit; send 1; commit 2", [2, 0, 0]),
        (TOPIC, "send 0; to orders.DLT; consume; send 1; commit 2", [1, 1, 0]),
        (declared, "send 0; to audit; send 1; commit 2", [1, 1, 0]),
        (TOPIC, "send 0; to retry; consume; send 1; commit 2; to invoices; send 1", [2, 0, 0]),
        (LINES, "commit 2; rows a|2 b|1", [2, 0, 0]),
        (VALUES, "send one; send two; commit 2", [2, 0, 0]),
    ];
    for (keys, script, counts) in cases {
        let mut lab = play(keys, &format!("fetch 0 2; {script}"));
        assert_eq!(lab.wait(), (Ending::CaughtUp, 0), "{script}");
        let ProgramVerdict { findings, problems, reports, .. } = lab.judge();
        assert_eq!((findings, problems, &reports["billing"].warnings), (vec![], vec![], &vec![]), "{script}");
        let report = reports["billing"].delivery.as_ref().unwrap();
        assert_eq!(
            [report.processed, report.dead_letters.values().sum(), report.without_result],
            counts,
            "{script}"
        );
        assert_eq!((report.missing(), report.duplicates), (0, 0), "{script}");
    }
}

/// The delivery, the script, and the mistake and the text of the first finding.
const FINDINGS: &[(&str, &str, Mistake, &str)] = &[
    (
        ROWS,
        "db:start; db:pause; fetch 0 2; commit 2; db:unpause; rows shop-0",
        Mistake::CommitDespiteFault,
        "fetched it at 0.300 s, while db was paused, and committed",
    ),
    (
        ROWS,
        "db:start; fetch 0 2; db:pause; db:unpause; commit 2; rows shop-0",
        Mistake::CommitDespiteFault,
        "In between, db was paused from 0.300 s to 0.400 s.",
    ),
    (
        BOTH,
        "fetch 0 2; commit 2; kill; start; send 0; send 1 INVALID_RECORD; rows shop-0 shop-1",
        Mistake::FailureIgnored,
        "billing sent it at 0.600 s, received INVALID_RECORD",
    ),
    (
        ROWS,
        "db:start; db:kill; fetch 0 2; commit 2; db:start; rows shop-0",
        Mistake::CommitDespiteFault,
        "shop-1 has no row. billing fetched it at 0.300 s, while db was down, and committed offset 2 of orders-0 at 0.400 s.",
    ),
    (
        ROWS,
        "db:start; db:kill; db:start; fetch 0 2; commit 2; kill; start; rows shop-0",
        Mistake::CommitBeforeResult,
        "fetched it at 0.400 s, and committed offset 2 of orders-0 at 0.500 s. billing was killed at 0.600 s.",
    ),
    (
        ROWS,
        "db:start; fetch 0 2; commit 2; db:kill; db:start; rows shop-0",
        Mistake::Unknown,
        "Later, db was down from 0.400 s to 0.500 s.",
    ),
    (
        ROWS,
        "fetch 0 2; lose-commit; commit 2; rows shop-0 shop-1 shop-1",
        Mistake::Unknown,
        "shop-1 has 2 rows, in lines 2 and 3 of the output. billing fetched the input once, at 0.100 s. Then, the response of db to a COMMIT was lost at 0.200 s.",
    ),
    (
        ROWS,
        "fetch 0 2; kill; start; fetch 0 2; commit 2; rows shop-0 shop-0 shop-1",
        Mistake::NotIdempotent,
        "It was killed at 0.200 s before it had committed beyond offset 0. billing fetched it again at 0.400 s.",
    ),
    (
        BOTH,
        "fetch 0 2; send 0; kill; start; fetch 0 2; commit 2; rows shop-0 shop-1",
        Mistake::PartialResults,
        "shop-1 has a row but no record in invoices. billing fetched the input at 0.100 s. It was killed at 0.300 s",
    ),
    (
        BOTH,
        "db:start; fetch 0 2; commit 2; db:send 0; db:kill; rows shop-0 shop-1",
        Mistake::Unknown,
        "db, which writes to invoices, never sent the missing record. Then, db was down from 0.500 s on.",
    ),
    (
        TOPIC,
        "db:start; fetch 0 2; commit 2; db:send 0; db:send 1 lost",
        Mistake::Unknown,
        "db sent it at 0.500 s, received no response",
    ),
    (
        STUB,
        "fetch 0 2; call shop-0 200; call shop-1 503; commit 2",
        Mistake::CommitDespiteFault,
        "payments answered a request for it with the status 503 at 0.300 s.",
    ),
    (
        TWO,
        "fetch 0 2; send 0; send 0; send 1; commit 2; kill; start",
        Mistake::CommitBeforeResult,
        "shop-1 has only 1 of 2 records in invoices. billing committed offset 2 of orders-0 at 0.500 s, and was killed at 0.600 s before it had produced the rest.",
    ),
    (
        TWO,
        "fetch 0 2; send 0; send 0; send 1; kill; start; fetch 1 2; send 1; commit 2; kill; start",
        Mistake::CommitBeforeResult,
        "only 1 of 2 records in invoices, apart from repetitions.",
    ),
    (
        TWO,
        "set not-idempotent; fetch 0 2; send 0; send 0; send 1 written; send 1; commit 2",
        Mistake::Unknown,
        "apart from repetitions.",
    ),
    (
        TWO,
        "fetch 0 2; send 0; send 0; send shop-1/a INVALID_RECORD; send shop-1/b; commit 2",
        Mistake::FailureIgnored,
        "A record for invoices is lost. billing sent it at 0.400 s",
    ),
    (
        TWO,
        "fetch 0 2; send 0; send 0; send 1; kill; start; fetch 1 2; send 1; send 1; commit 2",
        Mistake::Redelivery,
        "shop-1 has 3 records in invoices instead of 2.",
    ),
    (
        ROUTES,
        "fetch 0 2; send 0; send 1; kill; start; fetch 1 2; to audit; send 1; commit 2",
        Mistake::NotIdempotent,
        "shop-1 has both a record in invoices and a record in audit",
    ),
    (
        TOPIC,
        "fetch 0 2; send 0; to audit; send 1; commit 2",
        Mistake::Unknown,
        "shop-1 has a record in audit but no record in invoices.",
    ),
    (
        TOPIC,
        "fetch 0 2; send 0; to dlq; send 1 INVALID_RECORD; commit 2",
        Mistake::FailureIgnored,
        "A record for dlq is lost.",
    ),
    (
        TOPIC,
        "fetch 0 2; send 0; to retry; consume; send 1; commit 2; kill; start",
        Mistake::Unknown,
        "billing consumes that topic, but never fetched that record.",
    ),
    (
        LINES,
        "fetch 0 2; kill; start; fetch 1 2; commit 2; rows a|3 b|1",
        Mistake::Unknown,
        "has \"a|3\" instead of \"a|2\". billing fetched 1 input more than once, first shop-1 at 0.100 s and 0.400 s. billing was killed at 0.200 s.",
    ),
    (LINES, "fetch 0 2; commit 2; rows a|2 b|1 b|1", Mistake::Unknown, "also has \"b|1\"."),
    (
        VALUES,
        "fetch 0 2; send two; send one; commit 2",
        Mistake::Unknown,
        "In invoices, the key \"k\" has \"one\" instead of \"two\".",
    ),
    (
        VALUES,
        "resume -1; latest 1; fetch 1 2; send one; commit 2",
        Mistake::StartedAtLatest,
        "shop-0 was never processed.",
    ),
];

#[test]
fn findings_say_where_an_input_is() {
    for (keys, script, mistake, text) in FINDINGS {
        let verdict = play(keys, script).judge();
        let finding = verdict.findings.first().unwrap_or_else(|| panic!("{script}: {verdict:?}"));
        assert!(finding.violation.text.contains(text), "{script}: {}", finding.violation.text);
        assert_eq!(finding.mistake(), *mistake, "{script}");
    }
}

#[test]
fn a_run_that_checks_nothing_is_a_problem() {
    let cases = [
        (
            TOPIC,
            "fetch 0 2; to dlq; send 0; send 1; commit 2",
            "every input of billing is a dead letter in dlq",
        ),
        (ROWS, "fetch 0 2; commit 2", "its results command did not run"),
        (ROWS, "fetch 0 2; commit 2; rows done", "the first is \"done\""),
        (LINES, "rows a|2 b|1", "never fetched from orders"),
    ];
    for (keys, script, text) in cases {
        let problems = play(keys, script).judge().problems;
        assert!(problems.concat().contains(text), "{script}: {problems:?}");
    }
}

#[test]
fn the_wait_lasts_while_a_result_may_come() {
    // The whole seconds, and the runs of the results command.
    let cases = [
        (TWO, "fetch 0 2; send 0; send 0; send 1; commit 2", (20, 0)),
        (ROWS, "fetch 0 2; commit 2; rows shop-0", (20, 7)),
        (VALUES, "fetch 0 2; send one; commit 2", (20, 0)),
        // The state is right, but the next instance has yet to receive both inputs again.
        (VALUES, "join; fetch 0 2; send two; kill; start", (65, 0)),
        (ANY, "fetch 0 2; send 0; send 1; commit 2", (10, 0)),
        (ANY, "fetch 0 2; send 0; send 0; send 1; commit 2", (20, 0)),
    ];
    for (keys, script, expected) in cases {
        let mut lab = play(keys, script);
        assert_eq!((lab.wait().1, lab.command_runs), expected, "{script}");
    }
}

#[test]
fn a_commit_before_the_last_result_is_a_warning() {
    let verdict = play(TWO, "fetch 0 2; send 0; send 0; send 1; commit 2; send 1").judge();
    assert_eq!(verdict.reports["billing"].warnings[0].name, "commit-before-result");
}

#[test]
fn an_input_in_an_undeclared_topic_is_parked_unless_all_inputs_go_there() {
    for (script, mistake) in [
        ("send 1 INVALID_RECORD; to parked; send 1", Mistake::Parked),
        ("to parked; send 1", Mistake::Unknown),
        ("send 1 INVALID_RECORD; to parked; send 1 INVALID_RECORD", Mistake::FailureIgnored),
        ("send 1 INVALID_RECORD; to audit; send 0; send 1", Mistake::FailureIgnored),
    ] {
        let verdict = play(TOPIC, &format!("fetch 0 2; send 0; {script}; commit 2")).judge();
        let finding = &verdict.findings[0];
        assert_eq!(finding.mistake(), mistake, "{script}");
        let has_hint = finding.violation.text.contains("--dead-letters");
        assert_eq!(has_hint, mistake != Mistake::FailureIgnored, "{script}");
    }
}

#[test]
fn outcomes_show_every_place() {
    let keys = format!("{ANY}, 'state': {{ 'invoices': 'any' }}");
    let verdict = play(&keys, "fetch 0 2; send 0; send shop-0\u{1}; to audit; send 1; commit 1").judge();
    assert_eq!(verdict.findings, []);
    let outcomes = &verdict.reports["billing"].delivery.as_ref().unwrap().outcomes;
    let inputs = outcomes.inputs.iter().map(|input| format!("{:?} {}", input.results, input.is_committed));
    assert_eq!(Vec::from_iter(inputs), [r#"{"invoices": 2} true"#, r#"{"audit": 1} false"#]);
    assert_eq!(outcomes.places["audit"], PlaceRole::Other);
    assert_eq!(
        outcomes.state["invoices"],
        FinalState::LastValues([("k".into(), "0x73686f702d3001".into())].into())
    );
}

#[test]
fn dead_letter_topics_are_known_by_their_names() {
    for name in
        ["orders.DLT", "orders-dlt", "dlq", "dlq.orders", "ordersDLQ", "dead-letter", "a_dead_letters"]
    {
        assert!(has_dead_letter_name(name), "{name}");
    }
    for name in ["orders-retry", "midlt", "letters", "deadline"] {
        assert!(!has_dead_letter_name(name), "{name}");
    }
}

#[test]
fn a_contradictory_delivery_is_refused() {
    let cases = [
        ("'to': []", "empty list"),
        ("'to': 'a', 'distinct': ['b']", "\"b\" is not in"),
        ("'to': 'a', 'distinct': ['a']", "needs numbers of results"),
        ("'to': {}", "needs either"),
        ("'to': ['command', { 'command': ['a'] }]", "two sinks"),
        ("'to': 'a', 'dead_letters': ['a']", "also in"),
        ("'to': 'a', 'expected': [{ 'results': { 'b': 1 } }]", "\"b\" is not in"),
        ("'to': 'a', 'expected': [{ 'results': [] }]", "no alternative"),
        ("'to': 'a', 'expected': [{ 'inputs': { 'shop': '3..2' } }]", "expected numbers and ranges"),
        ("'to': 'a', 'expected': [{ 'inputs': { 'shops': '3' } }]", "no producer"),
        ("'to': 'stdout', 'state': { 'stdout': [] }", "only a topic or a command"),
        ("'to': 'a', 'state': { 'a': [] }", "a value for each key"),
        ("'to': 'orders', 'state': { 'orders': {} }", "also has the inputs"),
        ("'to': 'a', 'ordered': true, 'state': { 'a': {} }", "only the final state"),
    ];
    for (keys, text) in cases {
        let error = delivery(keys).unwrap_err();
        assert!(error.contains(text), "{keys}: {error}");
    }
}

/// Returns the acts that make these results in a topic, in a command or in a stub.
fn acts(keys: &str, results: &str) -> String {
    let each = |act: fn(&str) -> String| results.split(' ').map(act).collect::<Vec<_>>().join("; ");
    match keys {
        TOPIC => each(|result| format!("send {result}")),
        STUB => each(|result| format!("call {result} 200")),
        _ => format!("rows {results}"),
    }
}

#[test]
fn a_copy_does_not_replace_a_distinct_result() {
    for (to, place) in [(TOPIC, "invoices"), (ROWS, "command"), (STUB, "payments")] {
        let counts = format!("{to}, 'expected': [{{ 'results': {{ '{place}': 2 }} }}]");
        let distinct = format!("{counts}, 'distinct': ['{place}']");
        for (keys, last, missing) in [(&distinct, "a", 1), (&distinct, "b", 0), (&counts, "a", 0)] {
            let results = acts(to, &format!("shop-0/a shop-0/b shop-1/a shop-1/{last}"));
            let mut lab = play(keys, &format!("fetch 0 2; {results}; commit 2"));
            assert_eq!(lab.wait().0 == Ending::CaughtUp, missing == 0, "{keys}: {results}");
            let verdict = lab.judge();
            let report = verdict.reports["billing"].delivery.as_ref().unwrap();
            assert_eq!([report.missing(), verdict.findings.len() as u64], [missing; 2], "{keys}: {results}");
            assert_eq!(report.outcomes.inputs[1].equal_results == [place], last == "a");
        }
    }
}

#[test]
fn rows_and_calls_have_an_order() {
    for (to, text) in
        [(ROWS, "in lines 1 and 2 of the results command"), (STUB, "comes before that for shop-0, although")]
    {
        let findings = |results: &str| {
            let script = format!("fetch 0 2; {}; commit 2", acts(to, results));
            play(&format!("{to}, 'ordered': true"), &script).judge().findings
        };
        assert_eq!(findings("shop-0 shop-1"), []);
        assert!(findings("shop-1 shop-0")[0].violation.text.contains(text), "{to}");
    }
}

#[test]
fn a_loss_excuses_only_the_state_that_is_traced_to_it() {
    let two_keys = "'to': 'invoices', 'state': { 'invoices': { 'k': 'two', 'never-written': 'one' } }";
    let named = "'to': { 'command': ['rows'] }, 'state': { 'command': ['shop-0', 'shop-1'] }";
    for (keys, script, expected) in [
        (VALUES, "set unclean; send one; send two gone", "excused"),
        (VALUES, "set unclean; send two gone; send one", "wrong"),
        (VALUES, "set acks=1; send one; send two gone", "wrong"),
        (two_keys, "set unclean; send one; send two gone", "wrong"),
        (two_keys, "set unclean; send two; send two gone", "wrong"),
        (LINES, "kill; start; fetch 0 2; commit 2; lose-offsets; fetch 0 2; rows a|4 b|2", "undecided"),
        (LINES, "set unclean-input; rows a|1 b|1", "undecided"),
        (LINES, "commit 2; lose-offsets; kill; start; fetch 0 2; rows a|4 b|2", "undecided"),
        (LINES, "lose-offsets; kill; start; fetch 0 2; rows a|4 b|2", "wrong"),
        (named, "set unclean-input; replace-input 1; rows shop-0", "excused"),
        (named, "set unclean-input; replace-input 1; rows shop-1", "undecided"),
        (named, "set unclean-input; replace-input 1; rows shop-0 shop-0", "undecided"),
    ] {
        let verdict = play(keys, &format!("fetch 0 2; {script}; commit 2")).judge();
        let state =
            verdict.findings.iter().find(|it| it.violation.checker == checkers::Checker::DifferentState);
        let found = match (state.map(|it| it.exemption.is_some()), verdict.uncompared_states.len()) {
            (Some(true), 0) => "excused",
            (Some(false), 0) => "wrong",
            (None, 1) => "undecided",
            other => panic!("{script}: {other:?}"),
        };
        assert_eq!(found, expected, "{script}");
    }
}

#[test]
fn one_result_with_the_expected_value_is_enough() {
    for (to, place) in [(TOPIC, "invoices"), (ROWS, "command"), (STUB, "payments")] {
        let values = "'values': { 'shop': { '0..': '42' } }";
        let keys = format!("{to}, 'fields': [{{ 'place': '{place}', 'field': 'column 2', {values} }}]");
        let wrong = |results: &str| {
            let findings =
                play(&keys, &format!("fetch 0 2; {}; commit 2", acts(to, results))).judge().findings;
            findings.into_iter().find(|it| it.violation.checker == checkers::Checker::WrongResult)
        };
        assert_eq!(wrong("shop-0|42 shop-1|42"), None);
        assert_eq!(wrong("shop-0|42 shop-1|0 shop-1|42"), None);
        assert_eq!(wrong("shop-0|shop-1|0"), None);

        let text = wrong("shop-0|42 shop-1|0").unwrap().violation.text;
        let expected =
            format!(r#"shop-1 in {place} has "0" in the field "column 2", where "42" is expected"#);
        assert!(text.contains(&expected), "{text}");
    }
}

#[test]
fn a_detour_is_a_violation_only_after_the_time_to_recover() {
    let mut delivery = delivery(TOPIC).unwrap();
    delivery.routes = vec![scenario::program::Route { inputs: None, places: vec!["invoices".to_owned()] }];
    let script = "fetch 0 2; send 0; to orders.DLT; send 1; commit 2";
    for (sent_in_time, violations) in [(2, 0), (1, 1)] {
        let mut lab = Lab::play(Dialect::Old, delivery.clone(), 2, script);
        assert!(lab.programs.has_recent_detour(0, &["shop".to_owned()]));
        lab.programs.on_inputs_sent("shop", sent_in_time);
        lab.programs.require_routes(0, wire::sans_io::Nanos::from_secs(60));

        let findings = lab.judge().findings;
        assert_eq!(findings.len(), violations);
        let sentence = "shop-1 was sent more than 60 s after the last fault, and still became a dead letter";
        assert!(findings.iter().all(|it| it.violation.text.contains(sentence)), "{findings:?}");
    }
}

#[test]
fn fields_and_routes_that_cannot_be_checked_are_refused() {
    let field =
        |values: &str| format!("'fields': [{{ 'place': 'invoices', 'field': 'a', 'values': {values} }}]");
    for (keys, error) in [
        (field("{ 'shop': { '0..5': 'x', '5': 'y' } }"), "input 5 has two entries"),
        (field("{ 'shop': { 'first': 'x' } }"), "expected numbers and ranges"),
        (field("{ 'till': { '0': 'x' } }"), "there is no producer"),
        ("'routes': [{ 'places': ['audit'] }]".to_owned(), "is not in \"to\""),
        ("'routes': [{ 'places': ['invoices'] }]".to_owned(), "every producer has a \"count\""),
    ] {
        let found = delivery(&format!("{TOPIC}, {keys}")).unwrap_err();
        assert!(found.contains(error), "{found}");
    }
}
