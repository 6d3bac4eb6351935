//! Fuzzes the file of accepted findings: none panics, each entry has a reason, and an error names a line of the file.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|text: &str| {
    match service_test::findings::entry::parse(text) {
        Ok(entries) => assert!(entries.iter().all(|entry| !entry.reason.trim().is_empty())),
        Err((line, _)) => assert!((1..=1 + text.matches('\n').count()).contains(&line)),
    }
});
