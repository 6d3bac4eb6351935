//! Fuzzes the URLs of `highwater test --with`: none panics, and no part is empty.
#![no_main]

use libfuzzer_sys::fuzz_target;
use service_test::options::server_url::ServerUrl;

fuzz_target!(|text: &str| {
    let Ok(url) = ServerUrl::parse(text) else { return };
    assert_ne!(url.port, Some(0));
    assert!(
        [url.user, url.password, url.host, url.path, url.query].iter().flatten().all(|it| !it.is_empty())
    );
});
