//! Fuzzes the URLs of `highwater test --with`: none panics, and no part is empty.
#![no_main]

// Its crate would bring the whole simulator into the build.
#[path = "../../../crates/service-test/src/options/server_url.rs"]
mod server_url;

use libfuzzer_sys::fuzz_target;

fuzz_target!(|text: &str| {
    let Ok(url) = server_url::ServerUrl::parse(text) else { return };
    assert_ne!(url.port, Some(0));
    assert!(
        [url.user, url.password, url.host, url.path, url.query].iter().flatten().all(|it| !it.is_empty())
    );
});
