//! Fuzzes the URLs of `highwater test --with`: none panics, and no part is empty.
#![no_main]

// The module is private to the command line.
#[path = "../../../highwater/src/cli/test/server_url.rs"]
mod server_url;

use libfuzzer_sys::fuzz_target;

fuzz_target!(|text: &str| {
    let Ok(url) = server_url::ServerUrl::parse(text) else { return };
    assert_ne!(url.port, Some(0));
    assert!(
        [url.user, url.password, url.host, url.path, url.query].iter().flatten().all(|it| !it.is_empty())
    );
});
