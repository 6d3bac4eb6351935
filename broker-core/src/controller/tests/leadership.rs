//! Activation, resignation, and the timing of responses and events.

use alloc::string::ToString;
use alloc::vec;
use wire::messages::*;
use wire::{ErrorCode, Uuid};

use super::super::*;
use super::harness::Cluster;
use crate::event::Event;
use crate::net::EnvelopeToken;

#[test]
fn new_cluster_starts_with_the_bootstrap_records() {
    let cluster = Cluster::new(&[("min.insync.replicas", "2")]);
    assert_eq!(cluster.events[0], Event::ControllerActivated { epoch: 1 });
    assert_eq!(cluster.committed.features.metadata_version(), 30);
    let min_isr =
        cluster.committed.configs.value(crate::metadata::ResourceType::Broker, "", "min.insync.replicas");
    assert_eq!(min_isr.map(|v| &**v), Some("2"));

    // The next controller finds them in the log.
    let mut cluster = cluster;
    let appended = cluster.log.records.len();
    cluster.resign();
    cluster.activate(2);
    assert_eq!(cluster.log.records.len(), appended);
}

#[test]
fn responses_and_events_wait_for_the_commit() {
    let mut cluster = Cluster::with_brokers(1, &[]);
    cluster.events.clear();
    let topics = vec![Cluster::creatable("t", &[&[1]])];
    let create = cluster.send(&CreateTopicsRequest { topics, timeout_ms: 1, validate_only: false }, 7);
    // A read-only request may have seen uncommitted state, so it waits as well.
    let list = cluster.send(&ListPartitionReassignmentsRequest { topics: None, ..Default::default() }, 0);
    assert!(!cluster.has_response(&create) && !cluster.has_response(&list));
    assert_eq!(cluster.events, []);

    cluster.commit();
    assert!(cluster.has_response(&create) && cluster.has_response(&list));
    assert!(matches!(&cluster.events[0], Event::TopicCreated { partitions: 1, .. }));
    assert!(matches!(&cluster.events[1], Event::PartitionChanged { before: None, .. }));

    let list = cluster.send(&ListPartitionReassignmentsRequest { topics: None, ..Default::default() }, 0);
    assert!(cluster.has_response(&list), "the response is immediate when no records are uncommitted");
}

#[test]
fn resigning_fails_pending_requests_with_not_controller() {
    let mut cluster = Cluster::with_brokers(1, &[]);
    let topics = vec![Cluster::creatable("t", &[&[1]])];
    let request = CreateTopicsRequest { topics, timeout_ms: 1, validate_only: false };
    let waiting = cluster.send(&request, 7);
    cluster.resign();
    let reported = |r: &CreateTopicsResponse<'_>| {
        (r.topics[0].error_code, r.topics[0].error_message.as_ref().unwrap().to_string())
    };
    let error = cluster.inspect_response::<CreateTopicsRequest<'_>, _>(&waiting, reported);
    assert_eq!(error, (ErrorCode::NOT_CONTROLLER.0, "No controller appears to be active.".to_string()));
    assert_eq!(cluster.events.last(), Some(&Event::ControllerResigned { epoch: 1 }));

    // Later requests are rejected too.
    cluster.net.set_active_controller(Some(102));
    let later = cluster.send(&request, 7);
    let error = cluster.inspect_response::<CreateTopicsRequest<'_>, _>(&later, reported);
    assert_eq!(
        error,
        (ErrorCode::NOT_CONTROLLER.0, "The active controller appears to be node 102.".to_string())
    );
}

#[test]
fn inactive_controller_returns_not_controller_for_every_api() {
    let mut cluster = Cluster::new(&[]);
    cluster.resign();
    let code = ErrorCode::NOT_CONTROLLER.0;
    let pending = cluster.send(&cluster_registration(), 4);
    assert_eq!(cluster.response::<BrokerRegistrationResponse>(&pending).error_code, code);
    let pending = cluster.send(&BrokerHeartbeatRequest::default(), 2);
    assert_eq!(cluster.response::<BrokerHeartbeatResponse>(&pending).error_code, code);
    let pending = cluster.send(&AlterPartitionRequest::default(), 3);
    assert_eq!(cluster.response::<AlterPartitionResponse>(&pending).error_code, code);
    let pending = cluster.send(&AllocateProducerIdsRequest::default(), 0);
    assert_eq!(cluster.response::<AllocateProducerIdsResponse>(&pending).error_code, code);
    let pending = cluster.send(&AssignReplicasToDirsRequest::default(), 0);
    assert_eq!(cluster.response::<AssignReplicasToDirsResponse>(&pending).error_code, code);
    let request = ElectLeadersRequest::default();
    let pending = cluster.send(&request, 2);
    assert_eq!(cluster.inspect_response::<ElectLeadersRequest<'_>, _>(&pending, |r| r.error_code), code);
    let state = delete_topics_request::DeleteTopicState { name: Some("t".into()), topic_id: Uuid::ZERO };
    let request = DeleteTopicsRequest { topics: vec![state], ..Default::default() };
    let pending = cluster.send(&request, 6);
    assert_eq!(
        cluster.inspect_response::<DeleteTopicsRequest<'_>, _>(&pending, |r| r.responses[0].error_code),
        code
    );
}

fn cluster_registration() -> BrokerRegistrationRequest<'static> {
    BrokerRegistrationRequest { broker_id: 1, ..Default::default() }
}

#[test]
fn forwarded_request_fails_in_the_envelope_response() {
    let mut cluster = Cluster::new(&[]);
    cluster.resign();
    let mut token = cluster.token(ApiKey::UnregisterBroker, 0);
    token.envelope = Some(EnvelopeToken { version: 0, correlation_id: 1 });
    let pending = cluster.send_as(token, &UnregisterBrokerRequest { broker_id: 1 });
    let code = cluster
        .inspect_response::<EnvelopeRequest<'_>, _>(&pending, |r| (r.error_code, r.response_data.is_none()));
    assert_eq!(code, (ErrorCode::NOT_CONTROLLER.0, true));
}

#[test]
fn not_leader_append_error_deactivates_the_controller() {
    let mut cluster = Cluster::new(&[]);
    cluster.log.is_leader = false;
    let request = cluster.registration(1, -1);
    let pending = cluster.send(&request, 4);
    assert_eq!(
        cluster.response::<BrokerRegistrationResponse>(&pending).error_code,
        ErrorCode::NOT_CONTROLLER.0
    );
    assert!(!cluster.controller.is_active());
    assert_eq!(cluster.controller.deadline(), None);
}

#[test]
fn malformed_request_is_a_decode_error() {
    let mut cluster = Cluster::new(&[]);
    for key in [ApiKey::CreateTopics, ApiKey::BrokerHeartbeat] {
        for active in [true, false] {
            if !active && cluster.controller.is_active() {
                cluster.resign();
            }
            assert!(cluster.handle_bytes(key, 2, &[0xff; 3]).is_err());
        }
        cluster.activate_again();
    }
}

#[test]
fn no_op_record_is_written_every_half_second() {
    let mut cluster = Cluster::new(&[]);
    let before = cluster.log.records.len();
    cluster.advance(5_000);
    let written = &cluster.log.records[before..];
    assert_eq!(written.len(), 10);
    assert!(written.iter().all(|r| r.name() == "NoOpRecord"));
}

#[test]
fn before_kafka_4_the_interval_of_preferred_elections_starts_with_the_imbalance() {
    for (version, leader) in [((4, 0), 1), ((3, 9), 2)] {
        let mut cluster = Cluster::with_brokers(2, &[("leader.imbalance.check.interval.seconds", "60")]);
        cluster.resign();
        cluster.config.release = crate::config::Release::nearest(version);
        cluster.activate(2);
        cluster.topic("t", &[&[1, 2]], "");

        cluster.advance_with_heartbeats(20_000, &[1, 2]);
        cluster.advance_with_heartbeats(12_000, &[2]);
        cluster.start(1);
        assert_eq!(cluster.alter_isr("t", 0, &[1, 2]).error_code, 0);
        cluster.advance_with_heartbeats(40_000, &[1, 2]);
        assert_eq!(cluster.partition("t", 0).leader, leader, "{version:?}");

        cluster.advance_with_heartbeats(20_000, &[1, 2]);
        assert_eq!(cluster.partition("t", 0).leader, 1, "{version:?}");
    }
}
