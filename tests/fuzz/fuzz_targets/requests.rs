//! Fuzzes requests to the broker and controller listeners: the node keeps running and still responds to other
//! clients.
#![no_main]

use std::cell::OnceCell;

use broker_core::io::Listener;
use bytes::Bytes;
use highwater_fuzz::FuzzNode;
use libfuzzer_sys::fuzz_target;
use wire::frame::encode_request;
use wire::messages::{CreateTopicsRequest, DescribeClusterRequest, create_topics_request::CreatableTopic};
use wire::sans_io::Nanos;
use wire::{ApiKey, Rope};

thread_local!(static READY: OnceCell<FuzzNode> = const { OnceCell::new() });

/// Returns a running node with one topic.
fn ready() -> FuzzNode {
    let mut fixture = FuzzNode::start();
    let topic =
        CreatableTopic { name: "t".into(), num_partitions: 2, replication_factor: 1, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 1000, ..Default::default() };
    let conn = fixture.connect(Listener::Broker);
    let frame = encode_request(7, 1, None, &request).expect("the request is valid");
    fixture.deliver(conn, frame.slice(4, frame.len() - 4));
    fixture.run(Nanos::from_millis(1_000));
    assert!(fixture.response.is_some());
    fixture
}

/// Takes the next request from the input: two bytes select the API and version, and two give the length.
fn request<'a>(data: &'a [u8], apis: &[ApiKey]) -> Option<(Rope, &'a [u8])> {
    let ([which, version, long, longer], rest) = data.split_first_chunk::<4>()?;
    let key = apis[usize::from(*which) % apis.len()];
    let versions = key.info().stable()?;
    let version = versions.min + i16::from(*version) % (versions.max - versions.min + 1);
    let (body, rest) = rest.split_at(usize::from(u16::from_le_bytes([*long, *longer])).min(rest.len()));
    // The correlation ID is 7 and the client ID is `x`.
    let mut frame =
        [&(key as i16).to_be_bytes()[..], &version.to_be_bytes(), &[0, 0, 0, 7, 0, 1, b'x']].concat();
    if key.is_flexible(version) {
        frame.push(0);
    }
    frame.extend(body);
    Some((Rope::from(Bytes::from(frame)), rest))
}

fuzz_target!(|data: &[u8]| {
    let Some((&listener, mut rest)) = data.split_first() else { return };
    let listener = if listener & 1 == 0 { Listener::Broker } else { Listener::Controller };
    let mut fixture = READY.with(|cell| cell.get_or_init(ready).clone());
    while let Some((frame, later)) = request(rest, broker_core::api::incoming::apis(listener)) {
        rest = later;
        // A connection handles one request at a time.
        let conn = fixture.connect(listener);
        fixture.deliver(conn, frame);
        fixture.run(Nanos::from_millis(20));
    }
    fixture.run(Nanos::from_millis(500));
    fixture.response = None;
    let probe = DescribeClusterRequest {
        endpoint_type: if listener == Listener::Broker { 1 } else { 2 },
        ..Default::default()
    };
    let frame = encode_request(2, 1, None, &probe).expect("the request is valid");
    let conn = fixture.connect(listener);
    fixture.deliver(conn, frame.slice(4, frame.len() - 4));
    fixture.run(Nanos::from_millis(10));
    assert!(fixture.response.is_some(), "the node no longer responds");
});
