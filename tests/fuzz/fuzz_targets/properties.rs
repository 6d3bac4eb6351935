//! Any server.properties: a node reads it, or says what is wrong.
#![no_main]

use libfuzzer_sys::fuzz_target;
use server::single::Properties;

fuzz_target!(|data: &[u8]| {
    if let Err(why) = Properties::from_text(data) {
        assert!(!why.is_empty());
    }
});
