//! Fuzzes the steps and topics of the control API: the result is valid, or a mistake that has a place in the text.
#![no_main]

use std::sync::LazyLock;

use libfuzzer_sys::fuzz_target;
use scenario::Scenario;
use scenario::fragment::{Fragment, Place, Scope};

static SCENARIO: LazyLock<Scenario> = LazyLock::new(|| {
    let text = r#"{ "title": "t", "cluster": { "brokers": 3 }, "steps": [] }"#;
    scenario::parse("t.json".as_ref(), text.to_owned()).unwrap().variant(None).unwrap()
});

fuzz_target!(|text: &str| {
    let fragment = match Fragment::parse(text) {
        Ok(fragment) => fragment,
        Err(mistake) => return assert!(Place::in_text(text, mistake.span.start).line >= 1),
    };
    let mistakes = [fragment.steps(&SCENARIO, Scope::default()).err(), fragment.topic(&SCENARIO).err()];
    for mistake in mistakes.into_iter().flatten() {
        assert!(text.get(mistake.span.clone()).is_some(), "{mistake:?}");
        fragment.place(mistake.span.start);
    }
});
