//! Tests of checks on real nodes, with a client that sends single requests and retries only when it is told to.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use account::{RunReport, Verdict};
use bytes::Bytes;
use codecs::StdCodecs;
use server::ClusterSpec;
use wire::batch::{BatchBuilder, BatchOptions};
use wire::frame::{ResponseHeader, encode_any_request};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{AnyRequest, AnyResponse, ProduceRequest};
use wire::{ApiKey, Compression, Reader, Rope};

use super::{CheckError, CheckOptions};
use crate::session::{Session, SessionSpec};

const VERSION: i16 = 9;
const DELIVERY: &str = r#""from": "orders", "to": "invoices""#;

fn start(cluster: ClusterSpec, topics: &[&str]) -> Session {
    // A busy machine must neither fence a broker nor shrink an ISR.
    let mut cluster = ClusterSpec { brokers: cluster.brokers.or(Some(1)), ..cluster };
    for name in ["broker.session.timeout.ms", "replica.lag.time.max.ms"] {
        cluster.settings.entry(name.to_owned()).or_insert_with(|| "60000".to_owned());
    }
    let session =
        Session::start(SessionSpec { cluster, fast: true, history_limit: 1 << 22, ..SessionSpec::default() })
            .unwrap();
    session.wait_ready().unwrap();
    topics.iter().for_each(|name| session.ensure_topic(&format!(r#"{{ "name": "{name}" }}"#)).unwrap());
    session
}

/// Returns a cluster for a test that waits until the session of a broker has expired.
fn with_short_sessions(brokers: u32) -> ClusterSpec {
    let mut cluster = ClusterSpec { brokers: Some(brokers), ..ClusterSpec::default() };
    cluster.settings.insert("broker.session.timeout.ms".to_owned(), "3000".to_owned());
    cluster
}

#[track_caller]
fn step(session: &Session, json: &str) {
    session.step(json).unwrap_or_else(|error| panic!("{error:?}"));
}

fn command(session: &Session, line: &str) {
    step(session, &format!(r#"{{ "command": "{line} --bootstrap-server {}" }}"#, session.bootstrap()));
}

fn check(session: &Session, options: &str) -> RunReport {
    session.check(&CheckOptions::parse(options).unwrap()).unwrap().report
}

/// Returns the exit code and the findings, such as `3 lost-write 2`.
fn summary(report: &RunReport) -> String {
    let findings = report.violations.iter().map(|found| format!(" {} {}", found.name, found.count));
    report.verdict.exit_code().to_string() + &findings.collect::<String>()
}

/// Sends one batch to broker 1 on a new connection. All records have the same timestamp.
fn send(session: &Session, topic: &str, values: &[&str], acks: i16, producer_id: i64) -> TcpStream {
    let mut builder = BatchBuilder::new();
    values.iter().for_each(|value| builder.append(1, Some(b"k"), Some(value.as_bytes()), &[]));
    let (producer_epoch, base_sequence) = if producer_id < 0 { (-1, -1) } else { (0, 0) };
    let options = BatchOptions {
        compression: Compression::Gzip,
        producer_id,
        producer_epoch,
        base_sequence,
        ..BatchOptions::default()
    };
    let records = Some(builder.finish(&StdCodecs, &options).unwrap().into());
    let partition_data = vec![PartitionProduceData { records, ..Default::default() }];
    let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    let request =
        AnyRequest::Produce(ProduceRequest { acks, timeout_ms: 60_000, topic_data, ..Default::default() });
    let mut stream = TcpStream::connect(("127.0.0.1", session.state().nodes[0].port)).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    stream.write_all(&encode_any_request(VERSION, 1, Some("shop"), &request).unwrap().to_bytes()).unwrap();
    stream
}

fn await_ack(mut stream: TcpStream) {
    let mut size = [0; 4];
    stream.read_exact(&mut size).unwrap();
    let mut frame = vec![0; u32::from_be_bytes(size) as usize];
    stream.read_exact(&mut frame).unwrap();
    let frame = Rope::from(Bytes::from(frame));
    let mut reader = Reader::new(&frame);
    ResponseHeader::decode(&mut reader, ApiKey::Produce, VERSION).unwrap();
    let Ok(AnyResponse::Produce(response)) = AnyResponse::decode(ApiKey::Produce, VERSION, &mut reader)
    else {
        panic!()
    };
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
}

fn write(session: &Session, topic: &str, values: &[&str]) {
    await_ack(send(session, topic, values, 1, -1));
}

#[test]
fn a_write_that_the_next_leader_lacks_is_lost() {
    let session = start(with_short_sessions(2), &[]);
    session.create_topic(r#"{ "name": "orders", "assignment": [[1, 2]] }"#).unwrap();
    await_ack(send(&session, "orders", &["same"], -1, -1));
    step(&session, r#"{ "cut": { "between": ["broker-1", "broker-2"] } }"#);
    step(&session, r#"{ "link": { "from": "lab", "to": "broker-2", "latency": "1ms" } }"#);
    write(&session, "orders", &["same", "same"]);
    assert_eq!(summary(&check(&session, "")), "0");

    step(&session, r#"{ "kill": "broker-1" }"#);
    let outcome = session.check(&CheckOptions { html: true, ..CheckOptions::default() }).unwrap();
    let (report, film) = (outcome.report, outcome.film.unwrap());
    assert_eq!((summary(&report), report.clients["shop"].lost), ("3 lost-write 2".to_owned(), 2));
    assert_eq!(report.counts().summary(&[]), "3 acknowledged, 2 lost, 1 present; 3 of 3 faults applied");
    for text in
        ["The record \"same\" of shop is lost", "step \"cut ", "step \"kill broker-1\"", "Set acks=all."]
    {
        assert!(report.violations[0].explanation.contains(text), "{text}: {:?}", report.violations);
    }
    for text in [
        r#""kind":"violation""#,
        r#""text":"{ "#,
        r#""event":"running","state":"running","who":"broker-2""#,
        r#""complete":true"#,
    ] {
        assert!(film.contains(text), "{text}");
    }

    assert!(!format!("{:?}", report.violations).contains("latency"), "{:?}", report.violations);

    let allowed = check(&session, r#"{ "allow": "lost-write" }"#);
    assert_eq!((summary(&allowed), allowed.warnings.len()), ("0".to_owned(), 1));
    step(&session, r#"{ "kill": "broker-2" }"#);
    assert_eq!(summary(&check(&session, "")), "3 lost-write 2");
}

#[test]
fn an_equal_record_at_the_same_offset_does_not_hide_a_loss() {
    let session = start(with_short_sessions(1), &["orders"]);
    write(&session, "orders", &["same"]);
    step(&session, r#"{ "power_off": "broker-1" }"#);
    assert_eq!(summary(&check(&session, "")), "3 lost-write 1");
    step(&session, r#"{ "start": "broker-1" }"#);
    step(
        &session,
        r#"{ "expect": { "partition": "orders-0", "leader": 1, "log_end": 0 }, "within": "60s" }"#,
    );
    write(&session, "orders", &["same"]);
    assert_eq!(summary(&check(&session, "")), "3 lost-write 1");
}

#[test]
fn a_missing_record_with_acks_0_is_lost() {
    let session = start(ClusterSpec::default(), &["orders"]);
    let _connection = send(&session, "orders", &["unconfirmed"], 0, -1);
    step(&session, r#"{ "expect": { "partition": "orders-0", "log_end": 1 }, "within": "60s" }"#);
    assert_eq!(check(&session, "").counts().summary(&[]), "1 acknowledged, all present; no faults");

    step(&session, r#"{ "power_off": "broker-1" }"#);
    assert_eq!(summary(&check(&session, "")), "3 lost-write 1");
}

#[test]
fn only_a_retry_without_idempotence_is_a_duplicate() {
    let session = start(ClusterSpec::default(), &["orders"]);
    assert_eq!(check(&session, "").verdict, Verdict::Expectation);
    write(&session, "orders", &["same", "same"]);
    write(&session, "orders", &["same", "same"]);
    for (name, producer_id, expected) in [("first", 7, "0"), ("second", -1, "3 duplicate 2")] {
        step(
            &session,
            &format!(r#"{{ "intercept": {{ "api": "Produce", "do": "drop_response" }}, "as": "{name}" }}"#),
        );
        assert_eq!(summary(&check(&session, "")), "1");
        let unanswered = send(&session, "orders", &[name, name], -1, producer_id);
        step(
            &session,
            &format!(r#"{{ "expect": {{ "intercept": "{name}", "hits": 1 }}, "within": "60s" }}"#),
        );
        unanswered.shutdown(std::net::Shutdown::Write).unwrap();
        // The broker closes its end once it has seen that of the client.
        assert_eq!((&unanswered).read(&mut [0]).unwrap_or(0), 0);
        assert_eq!(summary(&check(&session, "")), "0");
        await_ack(send(&session, "orders", &[name, name], -1, producer_id));
        assert_eq!(summary(&check(&session, "")), expected);
    }

    step(&session, r#"{ "kill": "broker-1" }"#);
    let outcome = session.check(&CheckOptions { html: true, ..CheckOptions::default() }).unwrap();
    let text = &outcome.report.violations[0].explanation;
    assert!(text.contains("It happened with the step \"intercept") && !text.contains("kill"), "{text}");
    assert!(story::Story::read(&outcome.film.unwrap()).unwrap().answer().is_some());
}

#[test]
fn a_response_after_the_client_has_given_up_is_no_acknowledgement() {
    let session = start(ClusterSpec::default(), &["orders"]);
    step(&session, r#"{ "pause": "broker-1" }"#);
    drop(send(&session, "orders", &["late"], 1, -1));
    step(&session, r#"{ "resume": "broker-1" }"#);
    step(&session, r#"{ "expect": { "partition": "orders-0", "log_end": 1 }, "within": "60s" }"#);
    write(&session, "orders", &["late"]);
    assert_eq!(summary(&check(&session, "")), "3 duplicate 1");
}

#[test]
fn each_input_needs_its_result() {
    let session = start(ClusterSpec::default(), &["orders", "invoices"]);
    let verdict = |keys: &str| {
        summary(&check(&session, &format!(r#"{{ "delivery": {{ {DELIVERY}{keys} }}, "within": "0s" }}"#)))
    };
    write(&session, "orders", &[r#"{"id":1}"#, r#"{"id":2}"#, r#"{"id":2}"#]);
    assert_eq!(verdict(""), "1");
    write(&session, "invoices", &[r#"{"order":2,"cents":1}"#]);
    let by_field = r#", "id": "json:id", "result_id": "json:order""#;
    assert_eq!([verdict(""), verdict(r#", "id": "json:nothing""#)], ["1", "1"]);
    assert_eq!(verdict(by_field), "3 missing-result 1");
    assert_eq!(verdict(&format!(r#"{by_field}, "only": "2""#)), "0");

    write(&session, "invoices", &[r#"paid {"id":1}"#, r#"paid {"id":2}"#]);
    assert_eq!(verdict(""), "3 missing-result 1");
    std::thread::scope(|scope| {
        let waiting = scope
            .spawn(|| check(&session, &format!(r#"{{ "delivery": {{ {DELIVERY} }}, "within": "60s" }}"#)));
        write(&session, "invoices", &[r#"paid {"id":2}"#]);
        let report = waiting.join().unwrap();
        let counts = report.programs["orders to invoices"].delivery.clone().unwrap();
        assert_eq!((summary(&report), counts.inputs, counts.processed), ("0".to_owned(), 3, 3));
    });
    assert_eq!(verdict(r#", "guarantee": "exactly_once""#), "0");
    write(&session, "invoices", &[r#"paid {"id":1}"#]);
    assert_eq!([verdict(""), verdict(r#", "guarantee": "exactly_once""#)], ["0", "3 duplicate-result 1"]);
}

#[test]
fn records_of_an_earlier_start_or_of_a_deleted_topic_are_not_judged() {
    let dir = tempfile::tempdir().unwrap();
    let spec = || ClusterSpec { dir: Some(dir.path().to_owned()), ..ClusterSpec::default() };
    let earlier = start(spec(), &["orders", "invoices"]);
    write(&earlier, "orders", &["old"]);
    earlier.cluster().stop_all();
    drop(earlier);

    let session = start(spec(), &["orders", "invoices"]);
    step(
        &session,
        r#"{ "expect": { "partition": "orders-0", "leader": 1, "high_watermark": 1 }, "within": "60s" }"#,
    );
    write(&session, "orders", &["new"]);
    write(&session, "invoices", &["new"]);
    assert_eq!(summary(&check(&session, &format!(r#"{{ "delivery": {{ {DELIVERY} }} }}"#))), "0");

    command(&session, "kafka-topics --delete --topic invoices");
    assert_eq!(summary(&check(&session, "")), "0");
    session.create_topic(r#"{ "name": "invoices" }"#).unwrap();
    write(&session, "orders", &["other"]);
    write(&session, "invoices", &["other"]);
    let report = check(&session, &format!(r#"{{ "delivery": {{ {DELIVERY} }} }}"#));
    assert_eq!((summary(&report), report.clients["shop"].acked), ("0".to_owned(), 3));
}

#[test]
fn the_ledger_has_the_records_of_a_deleted_topic() {
    let session = start(ClusterSpec::default(), &["orders", "invoices"]);
    // This batch spans two of the windows in which offsets are compared.
    write(&session, "orders", &vec!["same"; 20_000]);
    write(&session, "invoices", &["a", "b"]);
    let covered = || check(&session, "").counts().summary(&[]);
    assert_eq!(covered(), "20,002 acknowledged, all present; no faults");
    command(&session, "kafka-topics --delete --topic invoices");
    assert_eq!(covered(), "20,002 acknowledged, 2 not checked, 20,000 present; no faults");
}

#[test]
fn a_history_beyond_its_limit_is_no_pass() {
    let recording = super::Recording::new(1_000);
    (0..10).for_each(|_| recording.on_step(account::VerbKind::Wait, "wait 1s"));
    assert_eq!(recording.entries(0).err(), Some(CheckError::HistoryLimit { limit: 1_000 }));
    assert_eq!(super::Recording::new(0).entries(0).err(), Some(CheckError::NotRecorded));
}
