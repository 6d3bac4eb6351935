//! Fuzzes the files that students hand in: none panics, and each refusal has a reason.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|text: &str| {
    if let Err(reason) = shell::grade::hand_in::HandIn::read(text) {
        assert!(!reason.is_empty());
    }
});
