//! Fuzzes the templates of records: any text can be rendered, searched for its id, and encoded or refused.
#![no_main]

use client::workload::{Encoder, RecordTemplate, Template};
use libfuzzer_sys::fuzz_target;
use scenario::format::ids::InputId;
use scenario::format::templates::Format;

fuzz_target!(|text: &str| {
    let template = RecordTemplate { values: vec![Template::new(text)], keys: 3, ..RecordTemplate::default() };
    let value = template.render("shop", 7, 0).value;
    assert!(template.values[0].placeholders().next().is_some() || value == text);
    assert_eq!(InputId::find(&template, &[]).len(), 1);
    for format in Format::NAMES.into_iter().filter_map(Format::from_name) {
        assert!(format.encode(&value).err().is_none_or(|reason| !reason.is_empty()));
    }
});
