//! Fuzzes the SASL exchange from both ends, and the parsers of JAAS entries and of text with passwords. Nothing may
//! panic, and a connection that lacks the password is served only ApiVersions and the exchange.
#![no_main]

use std::sync::LazyLock;

use broker_core::io::Listener;
use bytes::Bytes;
use highwater_fuzz::FuzzNode;
use libfuzzer_sys::fuzz_target;
use wire::frame::{encode_request, encode_response};
use wire::messages::api_versions_response::ApiVersion;
use wire::messages::*;
use wire::sans_io::{Instant, Nanos};
use wire::security::scram::{Credential, Hash};
use wire::security::{ClientSession, Login, Mechanism, SessionContext, jaas};
use wire::{ApiKey, Rope};

/// Only its hash is ever compared, so the fuzzer cannot find it.
const PASSWORD: &str = "0Xq8eYw3kTz1uVb6";

static NODE: LazyLock<FuzzNode> = LazyLock::new(|| {
    let plain = jaas::entry(Mechanism::Plain, &[("user_a", PASSWORD)]);
    let scram = jaas::entry(Mechanism::Scram(Hash::Sha256), &[]);
    let settings = [
        ("listeners", "PLAINTEXT://node-1:9092,CLIENT://node-1:9094,CONTROLLER://node-1:9093"),
        ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"),
        ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"),
        ("listener.name.client.plain.sasl.jaas.config", &plain),
        ("listener.name.client.scram-sha-256.sasl.jaas.config", &scram),
        ("listener.name.client.scram-sha-512.sasl.jaas.config", &scram),
        ("socket.connection.setup.timeout.max.ms", "200"),
    ];
    let user = |hash| Credential::from_password(hash, "a", PASSWORD, b"salt", 4096);
    FuzzNode::start_with(&settings, vec![user(Hash::Sha256), user(Hash::Sha512)])
});

fuzz_target!(|data: &[u8]| {
    let Some((&first, rest)) = data.split_first() else { return };
    let mechanism = Mechanism::ALL[usize::from(first >> 2) % 3];
    match first & 3 {
        0 => parse_text(&String::from_utf8_lossy(rest), mechanism),
        1 => answer_a_client(rest, mechanism),
        _ => talk_to_a_node(rest, mechanism),
    }
});

/// Splits the input into pieces, each after one byte that says what to do with it.
fn pieces(data: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    data.split(|byte| *byte == 0xff)
        .filter_map(|piece| piece.split_first().map(|(how, rest)| (*how, rest)))
        .take(8)
}

fn body(frame: Rope) -> Rope {
    frame.slice(4, frame.len() - 4)
}

fn parse_text(text: &str, mechanism: Mechanism) {
    drop(jaas::parse(text).and_then(|entry| entry.login(mechanism)));
    drop(scenario::secrets::hide(text));
    let entry = jaas::parse(&jaas::client_entry(mechanism, "a", text)).expect("a generated entry is valid");
    assert_eq!(entry.option("password").map(|password| password.expose()), Some(text));
}

fn talk_to_a_node(data: &[u8], mechanism: Mechanism) {
    let mut node = NODE.clone();
    let conn = node.connect(Listener::Client(1));
    for (how, piece) in pieces(data) {
        let version = i16::from(how >> 2);
        let frame = match how & 3 {
            0 => encode_request(
                version % 2,
                7,
                None,
                &SaslHandshakeRequest { mechanism: mechanism.name().into() },
            )
            .map(body),
            1 => encode_request(version % 3, 7, None, &SaslAuthenticateRequest { auth_bytes: piece.into() })
                .map(body),
            _ => Ok(Bytes::copy_from_slice(piece).into()),
        };
        node.deliver(conn, frame.expect("the request is valid"));
        node.run(Nanos::ZERO);
    }
    node.run(Nanos::from_millis(301));
    assert!(!node.is_connected(conn), "a connection without the password has outlived the time limit");
}

fn answer_a_client(data: &[u8], mechanism: Mechanism) {
    let mut login = Login::new(mechanism, "a", PASSWORD.into());
    let (mut session, _) = ClientSession::start(mechanism, "fuzz");
    for (step, (how, piece)) in pieces(data).enumerate() {
        let id = i32::MAX - 7 + step as i32;
        let api_keys =
            vec![ApiVersion { api_key: ApiKey::SaslAuthenticate as i16, min_version: 0, max_version: 2 }];
        let token = SaslAuthenticateResponse { auth_bytes: piece.into(), ..Default::default() };
        let frame = match step {
            _ if how & 1 == 1 => Ok(Bytes::from([&id.to_be_bytes()[..], piece].concat()).into()),
            0 => encode_response(
                ApiKey::ApiVersions,
                0,
                id,
                &ApiVersionsResponse { api_keys, ..Default::default() },
            )
            .map(body),
            1 => encode_response(ApiKey::SaslHandshake, 1, id, &SaslHandshakeResponse::default()).map(body),
            _ => encode_response(ApiKey::SaslAuthenticate, 2, id, &token).map(body),
        };
        let frame = frame.expect("the response is valid");
        let cx =
            SessionContext { now: Instant(0), login: &mut login, fill_random: &mut |bytes| bytes.fill(0) };
        if !session.expects(&frame) || session.on_response(cx, &frame).is_err() {
            break;
        }
    }
    assert!(
        mechanism == Mechanism::Plain || !session.is_authenticated(),
        "a server without the credential was accepted"
    );
}
