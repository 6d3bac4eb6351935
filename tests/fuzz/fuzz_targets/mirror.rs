//! Fuzzes the properties of a mirror and the records of its internal topics: they are accepted or give an error.
#![no_main]

use client::mirror::MirrorConfig;
use client::mirror::records::{Checkpoint, Heartbeat, OffsetSync};
use libfuzzer_sys::fuzz_target;

const CLUSTERS: &[u8] = b"clusters = a, b\nbootstrap.servers = host:1\na->b.enabled = true\n";

fuzz_target!(|data: &[u8]| {
    if let Ok(properties) = wire::properties::load(&[CLUSTERS, data].concat()) {
        match MirrorConfig::parse(&properties) {
            Ok(config) => {
                let topic = String::from_utf8_lossy(&data[..data.len().min(20)]);
                for flow in config.flows.iter().filter(|flow| flow.copies(&topic)) {
                    assert!(flow.remote_topic(&topic).ends_with(&*topic));
                }
            }
            Err(error) => assert!(!error.to_string().is_empty()),
        }
    }
    let (key, value) = data.split_at(data.len() / 2);
    drop((Heartbeat::decode(Some(key), Some(value)), Checkpoint::decode(Some(key), Some(value))));
    if let Ok(sync) = OffsetSync::decode(Some(key), Some(value)) {
        assert_eq!(sync.encode().1, value[..16]);
    }
});
