//! Fuzzes the DNS queries of programs: a response has the id of its query, and is no query itself.
#![no_main]

use libfuzzer_sys::fuzz_target;
use supervisor::dns::respond;

fuzz_target!(|query: &[u8]| {
    if let Some(response) = respond(query, "10.0.0.1 a\n") {
        assert_eq!(response.bytes[..2], query[..2]);
        assert_eq!(respond(&response.bytes, ""), None);
    }
});
