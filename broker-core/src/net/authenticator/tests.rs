//! SASL on an inbound connection, frame by frame. The expected answers are those of Apache Kafka 4.3.1.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use proptest::prelude::*;
use rand_core::SeedableRng;
use wire::frame::{decode_response, encode_request};
use wire::messages::*;
use wire::sans_io::{ConnId, Instant, Now};
use wire::security::scram::{Credential, Hash};
use wire::security::{ClientSession, Login, Mechanism, SessionContext, jaas};
use wire::sorted::SortedMap;
use wire::{ApiKey, Request, Rope};

use crate::Rng;
use crate::config::{ConfigError, NodeConfig};
use crate::io::{Listener, Output, Outputs};
use crate::metadata::SecurityImage;
use crate::net::{Net, Received, RequestToken};

const CONN: ConnId = ConnId(1);
const SHA_256: Mechanism = Mechanism::Scram(Hash::Sha256);
const SHA_512: Mechanism = Mechanism::Scram(Hash::Sha512);
const BOB: &str = "\0bob\0bob-secret";
const REAUTH: (&str, &str) = ("listener.name.client.plain.connections.max.reauth.ms", "5000");

/// Returns the settings of a broker with a SASL listener for clients. An empty value removes a setting.
fn config(changes: &[(&str, &str)]) -> Result<NodeConfig, ConfigError> {
    let plain = jaas::entry(Mechanism::Plain, &[("user_bob", "bob-secret"), ("user_eve", "eve-secret")]);
    let scram = jaas::entry(SHA_256, &[]);
    let settings = [
        ("process.roles", "broker"),
        ("node.id", "1"),
        ("listeners", "PLAINTEXT://broker-1:9092,CLIENT://broker-1:9094"),
        ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"),
        ("controller.listener.names", "CONTROLLER"),
        ("controller.quorum.voters", "101@controller-101:9093"),
        ("listener.name.client.sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"),
        ("listener.name.client.plain.sasl.jaas.config", &plain),
        ("listener.name.client.scram-sha-256.sasl.jaas.config", &scram),
        ("listener.name.client.scram-sha-512.sasl.jaas.config", &scram),
    ];
    let mut given = SortedMap::new();
    for (name, value) in settings.iter().chain(changes) {
        given.insert(name.to_string(), value.to_string());
    }
    given.retain(|_, value| !value.is_empty());
    NodeConfig::parse(&given)
}

/// One connection to that listener.
struct Connection {
    net: Net,
    out: Outputs,
    image: SecurityImage,
    now: Now,
    /// The frames that were let through to the node, which responds to each with an empty ApiVersions response.
    passed: usize,
    closed: Option<String>,
}

impl Connection {
    fn open(changes: &[(&str, &str)]) -> Connection {
        let (config, now) = (config(changes).unwrap(), Now::default());
        let mut net = Net::new(&config, &Rng::from_seed([1; 32]));
        net.enable_sasl(&config.security, &mut Rng::from_seed([1; 32]));
        net.on_accepted(now, CONN, Listener::Client(1), "10.0.0.7".into());
        net.require_sasl(now.mono, CONN, config.security.of(Listener::Client(1)).sasl.clone().unwrap());
        Connection {
            net,
            out: Outputs::new(1),
            image: SecurityImage::default(),
            now,
            passed: 0,
            closed: None,
        }
    }

    fn token() -> RequestToken {
        let (listener, key) = (Listener::Client(1), ApiKey::ApiVersions);
        RequestToken { conn: CONN, listener, key, version: 0, correlation_id: i32::MAX - 7, envelope: None }
    }

    /// Delivers a frame without its size prefix, and returns the response.
    fn deliver(&mut self, mut frame: Rope) -> Option<Rope> {
        let is_request =
            matches!(self.net.frame(self.now, &mut self.out, CONN, &mut frame), Received::Request { .. });
        if is_request && self.net.admit(self.now.mono, &mut self.out, CONN, &frame, &self.image) {
            self.passed += 1;
            let api_key = ApiKey::SaslAuthenticate as i16;
            let api_keys =
                [api_versions_response::ApiVersion { api_key, min_version: 0, max_version: 2 }].into();
            self.net.respond(
                &mut self.out,
                Self::token(),
                &ApiVersionsResponse { api_keys, ..Default::default() },
            );
        }
        self.response()
    }

    fn send<'a, R: Request<'a>>(&mut self, version: i16, request: &R) -> Option<Rope> {
        self.deliver(body(encode_request(version, 7, None, request).unwrap()))
    }

    fn response(&mut self) -> Option<Rope> {
        let mut response = None;
        for output in self.out.items.drain(..) {
            match output {
                Output::Send { frame, .. } => response = Some(body(frame)),
                Output::Close { reason, .. } => self.closed = Some(reason),
                _ => {}
            }
        }
        response
    }

    /// Lets time pass, and returns the response that was held back.
    fn wait(&mut self, ms: u64) -> Option<Rope> {
        self.now.mono = self.now.mono.plus_millis(ms);
        if self.net.deadline().is_some_and(|due| due <= self.now.mono) {
            self.net.on_timer(self.now, &mut self.out);
        }
        self.response()
    }

    /// Returns the error code and the mechanisms.
    fn handshake(&mut self, version: i16, mechanism: &str) -> (i16, String) {
        let frame = self.send(version, &SaslHandshakeRequest { mechanism: mechanism.into() });
        let frame = frame.or_else(|| self.wait(100)).expect("a handshake is answered");
        let (_, response) = decode_response::<SaslHandshakeRequest<'_>>(&frame, version).unwrap();
        (response.error_code, response.mechanisms.join(" "))
    }

    /// Returns the error code, the message and the session's lifetime. A failure must be held back for 100 ms.
    fn authenticate(&mut self, token: &str) -> (i16, String, i64) {
        let frame = self.send(1, &SaslAuthenticateRequest { auth_bytes: token.as_bytes().into() });
        let is_late = frame.is_none() && self.wait(99).is_none() && self.closed.is_none();
        let frame = frame.or_else(|| self.wait(1)).expect("a token is answered");
        let (_, response) = decode_response::<SaslAuthenticateRequest<'_>>(&frame, 1).unwrap();
        assert_eq!((is_late, self.closed.is_some()), (response.error_code == 58, response.error_code == 58));
        (response.error_code, response.error_message.unwrap().into(), response.session_lifetime_ms)
    }

    fn log_in_as_bob(changes: &[(&str, &str)]) -> Connection {
        let mut connection = Connection::open(changes);
        connection.handshake(1, "PLAIN");
        assert_eq!(connection.authenticate(BOB).0, 0);
        connection
    }

    fn metadata_passes(&mut self) -> bool {
        let before = self.passed;
        self.send(1, &MetadataRequest::default());
        self.passed > before
    }

    fn principal(&self) -> Option<String> {
        self.net.requester(Self::token()).map(|requester| requester.principal.to_string())
    }
}

fn body(frame: Rope) -> Rope {
    frame.slice(4, frame.len() - 4)
}

fn bare(bytes: &[u8]) -> Rope {
    bytes::Bytes::copy_from_slice(bytes).into()
}

#[test]
fn plain_logs_in_once() {
    let mut connection = Connection::open(&[]);
    connection.send(0, &ApiVersionsRequest::default());
    assert_eq!(connection.passed, 1);
    assert_eq!(connection.handshake(1, "PLAIN"), (0, "PLAIN SCRAM-SHA-512 SCRAM-SHA-256".into()));
    assert_eq!(connection.authenticate(BOB), (0, String::new(), 0));
    let again = "SaslAuthenticate request received after successful authentication";
    assert_eq!(connection.authenticate("\0eve\0eve-secret"), (34, again.into(), 0));
    assert_eq!(connection.handshake(1, "PLAIN"), (34, String::new()));
    connection.wait(60_000);
    assert!(connection.metadata_passes());
    assert_eq!(connection.principal().unwrap(), "User:bob");
}

#[test]
fn failures_get_kafkas_messages_after_a_delay() {
    let scram = "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256";
    for (mechanism, token, expected) in [
        ("PLAIN", "\0bob\0nope", "Authentication failed: Invalid username or password"),
        ("PLAIN", "\0bob\0eve-secret", "Authentication failed: Invalid username or password"),
        ("PLAIN", "\0nobody\0nope", "Authentication failed: Invalid username or password"),
        ("PLAIN", "\0nobody\0", "Authentication failed: password not specified"),
        ("PLAIN", "\0\0nope", "Authentication failed: username not specified"),
        ("PLAIN", "bob", "Invalid SASL/PLAIN response: expected 3 tokens, got 1"),
        ("PLAIN", "\0\0\0\0\0", "Invalid SASL/PLAIN response: expected 3 tokens, got 4"),
        (
            "PLAIN",
            "eve\0bob\0bob-secret",
            "Authentication failed: Client requested an authorization id that is different from username",
        ),
        ("SCRAM-SHA-256", "n,,n=bob,r=abc", scram),
        ("SCRAM-SHA-256", BOB, scram),
    ] {
        let mut connection = Connection::open(&[]);
        connection.handshake(1, mechanism);
        assert_eq!(connection.authenticate(token), (58, expected.into(), 0), "{token:?}");
        assert_eq!(connection.closed.unwrap(), format!("Failed authentication ({expected})"));
    }
}

#[test]
fn only_the_exchange_is_served_before_it_has_succeeded() {
    let mut early = Connection::open(&[]);
    assert!(early.send(1, &MetadataRequest::default()).is_none() && early.closed.is_some());

    let mut twice = Connection::open(&[]);
    twice.send(0, &ApiVersionsRequest::default());
    assert!(twice.send(0, &ApiVersionsRequest::default()).is_none() && twice.closed.is_some());

    let mut kerberos = Connection::open(&[]);
    assert_eq!(kerberos.handshake(1, "GSSAPI"), (33, "PLAIN SCRAM-SHA-512 SCRAM-SHA-256".into()));
    assert!(kerberos.closed.is_some());

    let mut halfway = Connection::open(&[]);
    halfway.handshake(1, "PLAIN");
    assert!(!halfway.metadata_passes());
    // The right password is too late now.
    assert!(halfway.send(1, &SaslAuthenticateRequest { auth_bytes: BOB.as_bytes().into() }).is_none());
    let frame = halfway.wait(100).unwrap();
    assert!(
        decode_response::<MetadataRequest<'_>>(&frame, 1).unwrap().1.brokers.is_empty()
            && halfway.closed.is_some()
    );
}

#[test]
fn size_and_time_are_limited_until_the_login() {
    let limit = [("sasl.server.max.receive.size", "100")];
    let mut large = Connection::open(&limit);
    assert_eq!(large.net.unauthenticated_frame_limit(CONN), Some(100));
    assert!(large.deliver(bare(&[0; 101])).or_else(|| large.wait(100)).is_none());
    assert!(large.closed.unwrap().contains("invalid receive size"));
    assert_eq!(Connection::log_in_as_bob(&limit).net.unauthenticated_frame_limit(CONN), None);

    let mut slow = Connection::open(&[]);
    slow.wait(29_999);
    slow.handshake(1, "PLAIN");
    assert_eq!(slow.closed, None);
    slow.wait(1);
    assert!(slow.closed.unwrap().starts_with("not authenticated within"));
}

#[test]
fn tokens_have_no_header_after_handshake_v0() {
    for (token, is_valid) in [(BOB, true), ("\0bob\0nope", false)] {
        let mut connection = Connection::open(&[]);
        connection.handshake(0, "PLAIN");
        let response = connection.deliver(bare(token.as_bytes())).or_else(|| connection.wait(100));
        assert_eq!((response, connection.metadata_passes()), (is_valid.then(Rope::new), is_valid));
    }
}

#[test]
fn a_session_expires_unless_the_same_user_renews_it() {
    let mut renewed = Connection::log_in_as_bob(&[REAUTH]);
    renewed.wait(6_000);
    renewed.handshake(1, "PLAIN");
    assert_eq!(renewed.authenticate(BOB), (0, String::new(), 5_000));
    assert_eq!(renewed.handshake(1, "PLAIN").0, 34, "at most one renewal in a second");
    renewed.wait(5_000);
    assert!(renewed.metadata_passes());
    renewed.wait(1);
    assert!(!renewed.metadata_passes() && renewed.closed.is_some());

    let mut other_user = Connection::log_in_as_bob(&[REAUTH]);
    other_user.handshake(1, "PLAIN");
    let message = "Cannot change principals during re-authentication from User.bob: User.eve";
    assert_eq!(other_user.authenticate("\0eve\0eve-secret"), (58, message.into(), 0));

    let mut other_mechanism = Connection::log_in_as_bob(&[REAUTH]);
    assert_eq!(other_mechanism.handshake(1, "SCRAM-SHA-256").0, 0);
    assert!(!other_mechanism.metadata_passes() && other_mechanism.wait(100).is_none());
    assert!(
        other_mechanism.closed.unwrap().contains("not supported for re-authentication of mechanism 'PLAIN'")
    );
}

#[test]
fn a_client_session_logs_in_with_scram() {
    for (mechanism, hash) in [(SHA_256, Hash::Sha256), (SHA_512, Hash::Sha512)] {
        let credential = Credential::from_password(hash, "a=,b", "secret", b"salt", 4096).to_record();
        for (password, expected) in [("secret", Some("User:a=,b")), ("wrong", None)] {
            let mut connection = Connection::open(&[]);
            connection.image.scram.insert((hash.id(), Arc::from("a=,b")), credential.clone());
            let mut login = Login::new(mechanism, "a=,b", password.into());
            let (mut session, first) = ClientSession::start(mechanism, "test");
            let mut next = Some(first);
            while let Some(frame) = next {
                let response = connection.deliver(body(frame)).or_else(|| connection.wait(100)).unwrap();
                let cx = SessionContext {
                    now: Instant(0),
                    login: &mut login,
                    fill_random: &mut |bytes| bytes.fill(7),
                };
                next = session.on_response(cx, &response).ok().and_then(|mut frames| frames.pop());
            }
            assert_eq!(
                (connection.principal().as_deref(), session.is_authenticated()),
                (expected, expected.is_some())
            );
        }
    }
}

#[test]
fn settings_that_cannot_work_are_refused() {
    let mechanisms = "listener.name.client.sasl.enabled.mechanisms";
    let plain = "listener.name.client.plain.sasl.jaas.config";
    let inter_broker = ("inter.broker.listener.name", "CLIENT");
    let scram_login = jaas::client_entry(SHA_256, "node", "hunter");
    let controllers = [
        ("process.roles", "controller"),
        ("listeners", "CONTROLLER://node-1:9093"),
        ("listener.security.protocol.map", "CONTROLLER:SASL_PLAINTEXT"),
        ("controller.quorum.voters", "1@node-1:9093,2@node-2:9093"),
        ("sasl.enabled.mechanisms", "SCRAM-SHA-256"),
        ("sasl.mechanism.controller.protocol", "SCRAM-SHA-256"),
        ("listener.name.controller.scram-sha-256.sasl.jaas.config", &scram_login),
    ];
    let cases: [(&[(&str, &str)], &str); 8] = [
        (&[(mechanisms, "")], "GSSAPI is not supported: use PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512"),
        (&[(mechanisms, "PLAIN,OAUTHBEARER")], "OAUTHBEARER is not supported"),
        (&[(plain, "")], "set listener.name.client.plain.sasl.jaas.config="),
        (&[(plain, "a.Module required user_a=\"hunter\"")], "not terminated by semi-colon"),
        (&[inter_broker, ("sasl.mechanism.inter.broker.protocol", "PLAIN")], "has no username"),
        (
            &[inter_broker, (mechanisms, "PLAIN"), ("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-256")],
            "must be included in",
        ),
        (
            &[("listener.security.protocol.map", ""), ("listeners", "PLAINTEXT://a:1,SSL://a:2")],
            "an explicit security mapping",
        ),
        (&controllers, "Controllers cannot authenticate each other with SCRAM"),
    ];
    for (changes, expected) in cases {
        let error = config(changes).unwrap_err().to_string();
        assert!(error.contains(expected) && !error.contains("hunter"), "{expected}: {error}");
    }
}

#[test]
fn tls_settings_follow_the_listener_prefix() {
    let config = config(&[
        ("listener.security.protocol.map", "PLAINTEXT:SSL,CLIENT:SASL_SSL,CONTROLLER:PLAINTEXT"),
        ("ssl.client.auth", "required"),
        ("ssl.keystore.location", "all.pem"),
        ("listener.name.client.ssl.keystore.location", "client.pem"),
    ])
    .unwrap();
    let tls = |listener| config.security.of(listener).tls.as_ref().map(|tls| tls.iter().collect::<Vec<_>>());
    assert_eq!(
        tls(Listener::Broker).unwrap(),
        [("ssl.client.auth", "required"), ("ssl.keystore.location", "all.pem")]
    );
    assert_eq!(tls(Listener::Client(1)).unwrap(), [("ssl.keystore.location", "client.pem")]);
    assert_eq!(tls(Listener::Controller), None);
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// Frames are valid requests in any order, some with a changed byte. None has the right password.
    #[test]
    fn no_sequence_logs_in_without_a_password(steps in prop::collection::vec((0..7usize, 0..3i16, any::<u8>(), 0..4u8), 1..8)) {
        let mut connection = Connection::open(&[]);
        let credential = Credential::from_salted_password(Hash::Sha256, "bob", b"unknown", b"salt", 4096);
        connection.image.scram.insert((1, Arc::from("bob")), credential.to_record());
        for (kind, version, at, flip) in steps {
            let text = ["PLAIN", "SCRAM-SHA-256", "\0bob\0nope", "n,,n=bob,r=a", "c=biws,r=a,p=AAAA", "", ""][kind];
            let frame = match kind {
                0 | 1 => encode_request(version % 2, 7, None, &SaslHandshakeRequest { mechanism: text.into() }),
                2..=4 => encode_request(version, 7, None, &SaslAuthenticateRequest { auth_bytes: text.as_bytes().into() }),
                5 => encode_request(version, 7, None, &ApiVersionsRequest::default()),
                _ => encode_request(1, 7, None, &MetadataRequest::default()),
            };
            let mut bytes = body(frame.unwrap()).to_bytes().to_vec();
            let at = usize::from(at) % bytes.len();
            bytes[at] ^= u8::from(flip == 0);
            let before = connection.passed;
            connection.deliver(bare(&bytes));
            prop_assert!(connection.passed == before || bytes[..2] == [0, ApiKey::ApiVersions as u8]);
            prop_assert!(connection.principal().is_none_or(|principal| principal == "User:ANONYMOUS"));
        }
        connection.wait(30_100);
        prop_assert!(connection.closed.is_some());
    }
}
