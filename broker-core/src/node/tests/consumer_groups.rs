//! Consumer-protocol groups on a node: scripted cases, frames recorded from Kafka, and random membership and
//! topic changes.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng as _};
use wire::messages::consumer_group_heartbeat_request::TopicPartitions;
use wire::messages::*;
use wire::sorted::{SortedMap, SortedSet};
use wire::{ErrorCode, Uuid};

use super::lab::{Client, TestCluster};
use crate::event::Event;
use crate::io::Listener;

pub(super) type Owned = SortedMap<Uuid, SortedSet<i32>>;

pub(super) struct Fixture {
    pub(super) lab: TestCluster,
    pub(super) client: Client,
}

/// Result of a heartbeat: the epoch and, if present, the assignment.
pub(super) type HeartbeatResult = Result<(i32, Option<Owned>), (ErrorCode, String)>;

impl Fixture {
    pub(super) fn new(extra: &[(&str, &str)], topics: &[(&str, i32)]) -> Fixture {
        let mut lab = TestCluster::combined(1, extra);
        lab.start_all();
        lab.run_until(20_000, "the node serves", TestCluster::all_running);
        let client = lab.dial("broker-1", Listener::Broker);
        let mut fixture = Fixture { lab, client };
        fixture.create("__consumer_offsets", 1);
        for (name, partitions) in topics {
            fixture.create(name, *partitions);
        }
        fixture.lab.run(500);
        fixture
    }

    pub(super) fn create(&mut self, name: &str, partitions: i32) {
        let topic = create_topics_request::CreatableTopic {
            name: name.into(),
            num_partitions: partitions,
            replication_factor: 1,
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, validate_only: false };
        assert_eq!(self.lab.call(&mut self.client, 7, &request, |r| r.topics[0].error_code), 0, "{name}");
        self.lab.run(50);
    }

    pub(super) fn grow(&mut self, name: &str, count: i32) {
        let topic =
            create_partitions_request::CreatePartitionsTopic { name: name.into(), count, assignments: None };
        let request =
            CreatePartitionsRequest { topics: vec![topic], timeout_ms: 30_000, ..Default::default() };
        assert_eq!(self.lab.call(&mut self.client, 3, &request, |r| r.results[0].error_code), 0);
        self.lab.run(50);
    }

    pub(super) fn delete(&mut self, name: &str) {
        let topic = delete_topics_request::DeleteTopicState { name: Some(name.into()), topic_id: Uuid::ZERO };
        let request = DeleteTopicsRequest { topics: vec![topic], timeout_ms: 30_000, ..Default::default() };
        assert_eq!(self.lab.call(&mut self.client, 6, &request, |r| r.responses[0].error_code), 0);
        self.lab.run(50);
    }

    pub(super) fn id(&self, topic: &str) -> Uuid {
        self.lab.node("broker-1").image().topics.id_of(topic).unwrap()
    }

    pub(super) fn heartbeat(&mut self, request: &ConsumerGroupHeartbeatRequest<'_>) -> HeartbeatResult {
        self.lab.call(&mut self.client, 1, request, |r| {
            if r.error_code != 0 {
                let message = r.error_message.map(|m| m.to_string()).unwrap_or_default();
                return Err((ErrorCode(r.error_code), message));
            }
            let owned = |a: consumer_group_heartbeat_response::Assignment| {
                let all = a.topic_partitions.into_iter();
                all.map(|t| (t.topic_id, t.partitions.into_iter().collect())).collect()
            };
            Ok((r.member_epoch, r.assignment.map(owned)))
        })
    }

    pub(super) fn view(&self, group: &str) -> crate::coordinator::group::GroupView {
        self.lab.node("broker-1").group(group).unwrap().1
    }

    pub(super) fn describe(&mut self, group: &str) -> (String, i32, i32, usize) {
        let request = ConsumerGroupDescribeRequest { group_ids: vec![group.into()], ..Default::default() };
        self.lab.call(&mut self.client, 1, &request, |r| {
            let g = &r.groups[0];
            (g.group_state.to_string(), g.group_epoch, g.assignment_epoch, g.members.len())
        })
    }
}

/// A simulated consumer, as seen by its group.
#[derive(Clone, Debug)]
pub(super) struct Consumer {
    pub(super) group: &'static str,
    pub(super) id: String,
    pub(super) instance: Option<&'static str>,
    pub(super) topics: Vec<String>,
    pub(super) regex: Option<String>,
    pub(super) epoch: i32,
    pub(super) owned: Owned,
    /// Set after a lost response: the next heartbeat is a full request and gets a full response.
    pub(super) lost: bool,
}

impl Consumer {
    pub(super) fn new(group: &'static str, id: &str, topics: &[&str]) -> Consumer {
        Consumer {
            group,
            id: id.to_string(),
            instance: None,
            topics: topics.iter().map(ToString::to_string).collect(),
            regex: None,
            epoch: 0,
            owned: Owned::new(),
            lost: false,
        }
    }

    pub(super) fn request(&self) -> ConsumerGroupHeartbeatRequest<'_> {
        let joins = self.epoch == 0;
        let full = joins || self.lost;
        let partitions = |owned: &Owned| {
            let of = |(topic_id, p): (&Uuid, &SortedSet<i32>)| TopicPartitions {
                topic_id: *topic_id,
                partitions: p.iter().copied().collect(),
            };
            owned.iter().map(of).collect()
        };
        ConsumerGroupHeartbeatRequest {
            group_id: self.group.into(),
            member_id: (&*self.id).into(),
            member_epoch: self.epoch,
            instance_id: self.instance.map(Into::into),
            rebalance_timeout_ms: if full { 60_000 } else { -1 },
            subscribed_topic_names: full.then(|| self.topics.iter().map(|t| (&**t).into()).collect()),
            subscribed_topic_regex: self.regex.as_deref().filter(|_| full).map(Into::into),
            topic_partitions: Some(if joins { Vec::new() } else { partitions(&self.owned) }),
            ..Default::default()
        }
    }

    /// Sends one heartbeat. A fenced member drops its partitions and rejoins.
    pub(super) fn heartbeat(&mut self, fixture: &mut Fixture) -> Result<(), ErrorCode> {
        match fixture.heartbeat(&self.request()) {
            Ok((epoch, assignment)) => {
                (self.epoch, self.lost) = (epoch, false);
                if let Some(owned) = assignment {
                    self.owned = owned;
                }
                Ok(())
            }
            Err((error, _)) => {
                if matches!(error, ErrorCode::FENCED_MEMBER_EPOCH | ErrorCode::UNKNOWN_MEMBER_ID) {
                    (self.epoch, self.owned) = (0, Owned::new());
                }
                Err(error)
            }
        }
    }

    pub(super) fn leave(&mut self, fixture: &mut Fixture, epoch: i32) {
        let request = ConsumerGroupHeartbeatRequest {
            group_id: self.group.into(),
            member_id: (&*self.id).into(),
            member_epoch: epoch,
            instance_id: self.instance.map(Into::into),
            ..Default::default()
        };
        assert_eq!(fixture.heartbeat(&request).map(|(epoch, _)| epoch), Ok(epoch));
        self.owned.clear();
    }
}

pub(super) fn sizes(members: &[&Consumer]) -> Vec<usize> {
    members.iter().map(|m| m.owned.values().map(SortedSet::len).sum()).collect()
}

/// Asserts that no partition has two owners.
pub(super) fn assert_no_shared_partition<'m>(members: impl Iterator<Item = &'m Consumer>) -> usize {
    let mut seen = SortedSet::new();
    for member in members {
        for (topic, partitions) in &member.owned {
            for p in partitions {
                assert!(
                    seen.insert((*topic, *p)),
                    "partition {p} of {topic} is owned by {} and another member",
                    member.id
                );
            }
        }
    }
    seen.len()
}

pub(super) fn converge(fixture: &mut Fixture, members: &mut [&mut Consumer]) {
    for _ in 0..12 {
        fixture.lab.run(1_000);
        for member in members.iter_mut() {
            let _ = member.heartbeat(fixture);
        }
        assert_no_shared_partition(members.iter().map(|m| &**m));
    }
}

#[test]
fn partitions_of_a_crashed_member_move_to_the_other() {
    let mut fixture = Fixture::new(&[], &[("purchases", 3)]);
    let mut a = Consumer::new("g", "a", &["purchases"]);
    let mut b = Consumer::new("g", "b", &["purchases"]);
    a.heartbeat(&mut fixture).unwrap();
    assert_eq!(
        (a.epoch, sizes(&[&a])),
        (2, vec![3]),
        "the first member gets epoch 2 and all partitions immediately"
    );
    fixture.lab.run(2_000);
    b.heartbeat(&mut fixture).unwrap();
    assert_eq!((b.epoch, sizes(&[&b])), (3, vec![0]), "b's target partition has not been revoked yet");
    assert_eq!(fixture.describe("g"), ("Reconciling".to_string(), 3, 3, 2));
    a.heartbeat(&mut fixture).unwrap();
    assert_eq!(
        (a.epoch, sizes(&[&a])),
        (2, vec![2]),
        "a must revoke one partition and stays in its old epoch"
    );
    b.heartbeat(&mut fixture).unwrap();
    assert_eq!(sizes(&[&b]), [0], "a has not acknowledged the revocation yet");
    a.heartbeat(&mut fixture).unwrap();
    b.heartbeat(&mut fixture).unwrap();
    assert_eq!((a.epoch, b.epoch, sizes(&[&a, &b])), (3, 3, vec![2, 1]));
    assert_eq!(fixture.describe("g"), ("Stable".to_string(), 3, 3, 2));
    for _ in 0..10 {
        fixture.lab.run(5_000);
        b.heartbeat(&mut fixture).unwrap();
    }
    assert_eq!(sizes(&[&b]), [3], "a's session expired after 45 s");
    let left = |e: &Event| matches!(e, Event::GroupMemberLeft { member, reason, .. } if **member == *"a" && **reason == *"session expired");
    assert!(fixture.lab.first(0, left).is_some());
    assert_eq!(a.heartbeat(&mut fixture), Err(ErrorCode::UNKNOWN_MEMBER_ID));
    b.leave(&mut fixture, -1);
    fixture.lab.run(100);
    assert_eq!(fixture.view("g").state, "Empty");
    let request = DeleteGroupsRequest { groups_names: vec!["g".into()] };
    assert_eq!(fixture.lab.call(&mut fixture.client, 2, &request, |r| r.results[0].error_code), 0);
    assert_eq!(fixture.view("g").state, "Dead");
}

#[test]
fn invalid_heartbeats_get_kafka_errors() {
    let mut fixture = Fixture::new(&[("group.consumer.max.size", "1")], &[("purchases", 3)]);
    let mut a = Consumer::new("g", "a", &["purchases"]);
    a.heartbeat(&mut fixture).unwrap();
    let join = Consumer::new("g", "b", &["purchases"]);
    let base = || ConsumerGroupHeartbeatRequest { member_epoch: a.epoch, ..a.request() };
    let newer = "The consumer group member has a greater member epoch (9) than the one known by the group coordinator \
                 (2). The member must abandon all its partitions and rejoin.";
    let older = "The consumer group member has a smaller member epoch (1) than the one known by the group coordinator \
                 (2). The member must abandon all its partitions and rejoin.";
    let assignor = "ServerAssignor sticky is not supported. Supported assignors: uniform, range.";
    let full = "The consumer group has reached its maximum capacity of 1 members.";
    let invalid = ErrorCode::INVALID_REQUEST;
    for (request, error, message) in [
        (ConsumerGroupHeartbeatRequest { member_epoch: 9, ..base() }, ErrorCode::FENCED_MEMBER_EPOCH, newer),
        (ConsumerGroupHeartbeatRequest { member_epoch: 1, ..base() }, ErrorCode::FENCED_MEMBER_EPOCH, older),
        (ConsumerGroupHeartbeatRequest { member_epoch: -3, ..base() }, invalid, "MemberEpoch is invalid."),
        (ConsumerGroupHeartbeatRequest { group_id: "".into(), ..base() }, invalid, "GroupId can't be empty."),
        (
            ConsumerGroupHeartbeatRequest { member_id: "".into(), ..base() },
            invalid,
            "MemberId can't be empty.",
        ),
        (
            ConsumerGroupHeartbeatRequest { member_id: "nobody".into(), ..base() },
            ErrorCode::GROUP_MAX_SIZE_REACHED,
            full,
        ),
        (
            ConsumerGroupHeartbeatRequest { server_assignor: Some("sticky".into()), ..base() },
            ErrorCode::UNSUPPORTED_ASSIGNOR,
            assignor,
        ),
        (
            ConsumerGroupHeartbeatRequest { group_id: "other".into(), ..base() },
            ErrorCode::GROUP_ID_NOT_FOUND,
            "Consumer group other not found.",
        ),
        (join.request(), ErrorCode::GROUP_MAX_SIZE_REACHED, full),
        (
            ConsumerGroupHeartbeatRequest { subscribed_topic_names: None, ..join.request() },
            invalid,
            "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.",
        ),
        (
            ConsumerGroupHeartbeatRequest { instance_id: Some("i".into()), ..base() },
            ErrorCode::UNKNOWN_MEMBER_ID,
            "Instance id i is unknown.",
        ),
    ] {
        assert_eq!(fixture.heartbeat(&request), Err((error, message.to_string())));
    }
    let bad = ConsumerGroupHeartbeatRequest { subscribed_topic_regex: Some("(a".into()), ..base() };
    let (error, message) = fixture.heartbeat(&bad).unwrap_err();
    assert_eq!(error, ErrorCode::INVALID_REGULAR_EXPRESSION);
    assert!(
        message.starts_with("SubscribedTopicRegex `(a` is not a valid regular expression: "),
        "{message}"
    );
    assert_eq!(a.heartbeat(&mut fixture), Ok(()), "the invalid heartbeats did not affect the member");
}

#[test]
fn static_member_keeps_its_assignment_on_rejoin() {
    let mut fixture = Fixture::new(&[], &[("purchases", 4)]);
    let mut a = Consumer { instance: Some("shelf-1"), ..Consumer::new("g", "a", &["purchases"]) };
    let mut b = Consumer { instance: Some("shelf-2"), ..Consumer::new("g", "b", &["purchases"]) };
    let _ = (a.heartbeat(&mut fixture), b.heartbeat(&mut fixture));
    converge(&mut fixture, &mut [&mut a, &mut b]);
    assert_eq!(sizes(&[&a, &b]), [2, 2]);
    let (had, epoch) = (a.owned.clone(), fixture.view("g").generation);
    let mut late = Consumer { instance: Some("shelf-1"), ..Consumer::new("g", "c", &["purchases"]) };
    let (error, message) = fixture.heartbeat(&late.request()).unwrap_err();
    let words = "Static member c with instance id shelf-1 cannot join the group because the instance id is owned by a \
                 member.";
    assert_eq!((error, &*message), (ErrorCode::UNRELEASED_INSTANCE_ID, words));
    a.leave(&mut fixture, -2);
    late.heartbeat(&mut fixture).unwrap();
    assert_eq!(
        (late.owned.clone(), fixture.view("g").generation),
        (had, epoch),
        "no rebalance was triggered"
    );
    let (error, _) = fixture.heartbeat(&a.request()).unwrap_err();
    assert_eq!(error, ErrorCode::FENCED_INSTANCE_ID);
    converge(&mut fixture, &mut [&mut late, &mut b]);
    assert_eq!(assert_no_shared_partition([&late, &b].into_iter()), 4);
}

#[test]
fn a_regex_is_resolved_after_the_heartbeat_and_at_most_every_ten_seconds() {
    let mut fixture = Fixture::new(&[], &[("orders-eu", 2)]);
    let mut a = Consumer { regex: Some("orders-.*".into()), ..Consumer::new("g", "a", &[]) };
    a.heartbeat(&mut fixture).unwrap();
    fixture.create("orders-us", 1);

    let mut owned = sizes(&[&a]);
    for _ in 0..4 {
        fixture.lab.run(4_000);
        a.heartbeat(&mut fixture).unwrap();
        owned.extend(sizes(&[&a]));
    }
    assert_eq!(owned, [0, 2, 2, 2, 3]);
}

#[test]
fn topic_growth_or_regex_match_bumps_the_epoch() {
    let mut fixture = Fixture::new(&[], &[("orders-eu", 2), ("other", 2)]);
    let regex = Some("orders-.*".to_string());
    let mut a = Consumer { regex, ..Consumer::new("g", "a", &[]) };
    a.heartbeat(&mut fixture).unwrap();
    converge(&mut fixture, &mut [&mut a]);
    assert_eq!(a.owned, [(fixture.id("orders-eu"), [0, 1].into())].into());
    let epoch = a.epoch;
    fixture.create("orders-us", 1);
    converge(&mut fixture, &mut [&mut a]);
    assert!(a.owned.contains_key(&fixture.id("orders-us")) && a.epoch == epoch + 1);
    fixture.grow("orders-us", 3);
    converge(&mut fixture, &mut [&mut a]);
    assert_eq!((sizes(&[&a]), a.epoch), (vec![5], epoch + 2));
    fixture.delete("orders-eu");
    converge(&mut fixture, &mut [&mut a]);
    assert_eq!(a.owned, [(fixture.id("orders-us"), [0, 1, 2].into())].into());
}

#[test]
fn offset_commit_checks_the_member_epoch() {
    let mut fixture = Fixture::new(&[], &[("purchases", 3)]);
    let mut a = Consumer::new("g", "a", &["purchases"]);
    a.heartbeat(&mut fixture).unwrap();
    let commit = |fixture: &mut Fixture, member: &str, epoch: i32, partition: i32| {
        let partition = offset_commit_request::OffsetCommitRequestPartition {
            partition_index: partition,
            committed_offset: 7,
            ..Default::default()
        };
        let request = OffsetCommitRequest {
            group_id: "g".into(),
            member_id: member.to_string().into(),
            generation_id_or_member_epoch: epoch,
            topics: vec![offset_commit_request::OffsetCommitRequestTopic {
                name: "purchases".into(),
                partitions: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        };
        fixture
            .lab
            .call(&mut fixture.client, 9, &request, |r| ErrorCode(r.topics[0].partitions[0].error_code))
    };
    assert_eq!(commit(&mut fixture, "a", 2, 0), ErrorCode::NONE);
    assert_eq!(commit(&mut fixture, "a", 3, 0), ErrorCode::STALE_MEMBER_EPOCH, "a later epoch");
    assert_eq!(commit(&mut fixture, "nobody", 2, 0), ErrorCode::UNKNOWN_MEMBER_ID);
    assert_eq!(commit(&mut fixture, "", -1, 0), ErrorCode::UNKNOWN_MEMBER_ID, "while there are members");
    // The coordinator bumps the member's epoch and the response is lost. The member may still commit the
    // partitions that it has owned since its old epoch.
    fixture.grow("purchases", 4);
    fixture.lab.run(2_000);
    fixture.heartbeat(&a.request()).unwrap();
    assert_eq!(commit(&mut fixture, "a", 2, 0), ErrorCode::NONE);
    assert_eq!(
        commit(&mut fixture, "a", 2, 3),
        ErrorCode::STALE_MEMBER_EPOCH,
        "partition 3 was assigned in a later epoch"
    );
    let fetch = |fixture: &mut Fixture, epoch: i32| {
        let group = offset_fetch_request::OffsetFetchRequestGroup {
            group_id: "g".into(),
            member_id: Some("a".into()),
            member_epoch: epoch,
            topics: None,
        };
        let request = OffsetFetchRequest { groups: vec![group], ..Default::default() };
        fixture.lab.call(&mut fixture.client, 9, &request, |r| {
            (ErrorCode(r.groups[0].error_code), r.groups[0].topics.len())
        })
    };
    assert_eq!(fetch(&mut fixture, 3), (ErrorCode::NONE, 1));
    assert_eq!(fetch(&mut fixture, 2).0, ErrorCode::STALE_MEMBER_EPOCH);
    assert_eq!(fixture.view("g").committed.len(), 1);
}

#[test]
fn member_that_revokes_too_late_is_fenced() {
    let mut fixture = Fixture::new(&[], &[("purchases", 4)]);
    let mut a = Consumer::new("g", "a", &["purchases"]);
    let mut b = Consumer::new("g", "b", &["purchases"]);
    a.heartbeat(&mut fixture).unwrap();
    fixture.lab.run(2_000);
    b.heartbeat(&mut fixture).unwrap();
    let stuck = a.request();
    let mut fenced_after = None;
    for second in 0..70 {
        fixture.lab.run(1_000);
        b.heartbeat(&mut fixture).unwrap();
        match fixture.heartbeat(&stuck) {
            Ok((epoch, _)) => assert_eq!((epoch, sizes(&[&b])), (2, vec![0])),
            Err((error, _)) => {
                assert_eq!(error, ErrorCode::UNKNOWN_MEMBER_ID);
                fenced_after = Some(second);
                break;
            }
        }
    }
    assert!(matches!(fenced_after, Some(58..=62)), "the rebalance timeout is 60 s: {fenced_after:?}");
    converge(&mut fixture, &mut [&mut b]);
    assert_eq!(sizes(&[&b]), [4]);
}

// --- a new coordinator

#[test]
fn restarted_coordinator_recovers_acknowledged_state() {
    let mut fixture = Fixture::new(&[], &[("purchases", 5)]);
    let mut a = Consumer::new("g", "a", &["purchases"]);
    let mut b = Consumer { regex: Some("purch.*".into()), ..Consumer::new("g", "b", &[]) };
    let _ = (a.heartbeat(&mut fixture), b.heartbeat(&mut fixture));
    converge(&mut fixture, &mut [&mut a, &mut b]);
    let before = fixture.view("g");
    fixture.lab.kill("broker-1");
    fixture.lab.start("broker-1");
    fixture.lab.run_until(30_000, "the node serves", TestCluster::all_running);
    fixture.client = fixture.lab.dial("broker-1", Listener::Broker);
    fixture.lab.run(2_000);
    assert_eq!(fixture.view("g"), before);
    let owned = (a.owned.clone(), b.owned.clone());
    converge(&mut fixture, &mut [&mut a, &mut b]);
    assert_eq!((a.owned, b.owned), owned, "the restart did not change the assignments");
}

// --- recordings from Kafka

/// Returns the recorded requests and responses of an API, in order.
fn recorded(api: &str) -> Vec<(Vec<u8>, Vec<u8>)> {
    let lines = include_str!("../../../../base/wire/tests/data/frames.jsonl").lines();
    let field = |line: &str, name: &str| {
        let begin = format!("\"{name}\": \"");
        let from = line.find(&begin).unwrap_or_else(|| panic!("{line} has {name}")) + begin.len();
        String::from(line[from..].split('"').next().unwrap())
    };
    let hex = |text: String| {
        let digit = |c: u8| (c as char).to_digit(16).unwrap() as u8;
        text.as_bytes().chunks(2).map(|pair| digit(pair[0]) << 4 | digit(pair[1])).collect()
    };
    let of_api = lines.filter(|line| !line.is_empty() && field(line, "api") == api);
    of_api.map(|line| (hex(field(line, "request")), hex(field(line, "response")))).collect()
}

fn replaced(bytes: &[u8], from: &[u8], to: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    let mut rest = bytes;
    while let Some(at) = rest.windows(from.len()).position(|w| w == from) {
        out.extend_from_slice(&rest[..at]);
        out.extend_from_slice(to);
        rest = &rest[at + from.len()..];
    }
    out.extend_from_slice(rest);
    out
}

/// Responses equal Kafka's byte for byte, apart from the recording's topic id and client address.
#[test]
fn responses_to_recorded_requests_match_kafka() {
    let mut fixture = Fixture::new(&[], &[("purchases", 1)]);
    let theirs = 0x4b14_356d_5478_47b2_b920_30e7_9664_7135_u128.to_be_bytes();
    let ours = fixture.id("purchases").0;
    let ask = |fixture: &mut Fixture, (request, response): &(Vec<u8>, Vec<u8>)| {
        let client = fixture.lab.dial("broker-1", Listener::Broker);
        let request = replaced(request, &theirs, &ours);
        fixture.lab.send_raw(&client, wire::Rope::from(bytes::Bytes::from(request)));
        let actual =
            fixture.lab.next_response(&client, 30_000).expect("the broker responds").to_bytes().to_vec();
        let actual = replaced(&actual, &ours, &theirs);
        let host = [&[10u8][..], b"/10.0.0.7"].concat();
        assert_eq!(replaced(&actual, &host, b"\x0b/127.0.0.1"), *response);
    };
    let heartbeats = recorded("ConsumerGroupHeartbeat");
    let describes = recorded("ConsumerGroupDescribe");
    ask(&mut fixture, &heartbeats[2]);
    ask(&mut fixture, &heartbeats[1]);
    ask(&mut fixture, &heartbeats[0]);
    ask(&mut fixture, &describes[4]);
    ask(&mut fixture, &describes[0]);
}

/// A join writes records of the same types, key lengths and value lengths as in Kafka's log.
#[test]
fn join_writes_the_same_records_as_kafka() {
    let mut fixture = Fixture::new(&[], &[("purchases", 1)]);
    // The recording's client, whose address is one byte longer.
    let (request, _) = recorded("ConsumerGroupHeartbeat").remove(2);
    let client = fixture.lab.dial("broker-1", Listener::Broker);
    fixture.lab.send_raw(&client, wire::Rope::from(bytes::Bytes::from(request)));
    fixture.lab.next_response(&client, 30_000).expect("the broker responds");
    let request = FetchRequest {
        replica_id: -1,
        max_bytes: i32::MAX,
        session_epoch: -1,
        topics: vec![fetch_request::FetchTopic {
            topic: "__consumer_offsets".into(),
            partitions: vec![fetch_request::FetchPartition {
                current_leader_epoch: -1,
                partition_max_bytes: 1 << 20,
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    };
    let written = fixture.lab.call(&mut fixture.client, 11, &request, |r| {
        let mut all = Vec::new();
        let records = r.responses[0].partitions[0].records.clone().unwrap();
        for batch in wire::batch::Batches::new(&records).map_while(Result::ok) {
            for record in &batch.records(&codecs::StdCodecs, 1 << 20).unwrap() {
                let record = record.unwrap();
                let (key, value) = (record.key.unwrap(), record.value.unwrap());
                all.push((i16::from_be_bytes([key[0], key[1]]), key.len(), value.len()));
            }
        }
        all
    });
    assert_eq!(written, [(5, 35, 53 - 1), (3, 11, 17), (7, 35, 26), (6, 11, 17), (8, 35, 43)]);
}

// --- randomized

/// Members join, leave and crash, responses are lost, and topics are created, expanded and deleted. No
/// partition ever has two live owners, and every partition has one once the group is stable.
fn run_random(seed: u64) {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let assignor = if seed.is_multiple_of(2) { "uniform,range" } else { "range,uniform" };
    let settings = [("group.consumer.assignors", assignor)];
    let mut fixture = Fixture::new(&settings, &[("t-0", 3), ("t-1", 5)]);
    let mut counts: SortedMap<String, i32> = [("t-0".into(), 3), ("t-1".into(), 5)].into();
    let mut members: Vec<Consumer> = Vec::new();
    let mut created = 0;
    for _ in 0..60 {
        let pick = |rng: &mut ChaCha8Rng, below: usize| rng.next_u32() as usize % below.max(1);
        match pick(&mut rng, 16) {
            0..3 if members.len() < 6 => {
                created += 1;
                let topics: Vec<&str> =
                    ["t-0", "t-1", "t-2"].into_iter().filter(|_| pick(&mut rng, 3) > 0).collect();
                let mut new = Consumer::new("g", &format!("m{created}"), &topics);
                if topics.is_empty() || pick(&mut rng, 5) == 0 {
                    new.regex = Some("t-.*".into());
                }
                members.push(new);
            }
            3 if !members.is_empty() => {
                let n = pick(&mut rng, members.len());
                let mut gone = members.remove(n);
                if gone.epoch > 0 {
                    gone.leave(&mut fixture, -1);
                }
            }
            // The member crashes. Its partitions stay unavailable until its session expires.
            4 if !members.is_empty() => drop(members.remove(pick(&mut rng, members.len()))),
            5 => {
                let name = format!("t-{}", pick(&mut rng, 3));
                match counts.get_mut(&name) {
                    Some(count) => {
                        *count += 1;
                        fixture.grow(&name, *count);
                    }
                    None => {
                        fixture.create(&name, 2);
                        counts.insert(name, 2);
                    }
                }
            }
            6 if counts.len() > 1 => {
                let name = counts.keys().nth(pick(&mut rng, counts.len())).cloned().unwrap();
                fixture.delete(&name);
                counts.remove(&name);
            }
            // A response is lost.
            7 if !members.is_empty() => {
                let n = pick(&mut rng, members.len());
                let _ = fixture.heartbeat(&members[n].request());
                members[n].lost = true;
            }
            8 => fixture.lab.run(3_000),
            _ if !members.is_empty() => {
                let n = pick(&mut rng, members.len());
                let _ = members[n].heartbeat(&mut fixture);
            }
            _ => {}
        }
        fixture.lab.run(200);
        let id = |name: &str| fixture.lab.node("broker-1").image().topics.id_of(name);
        let existing: SortedSet<Uuid> = counts.keys().filter_map(|name| id(name)).collect();
        for member in &mut members {
            // Partitions of deleted topics have no owner.
            member.owned.retain(|topic, _| existing.contains(topic));
        }
        assert_no_shared_partition(members.iter());
    }
    members.push(Consumer::new("g", "last", &["t-0", "t-1", "t-2"]));
    for _ in 0..30 {
        fixture.lab.run(4_000);
        for member in &mut members {
            let _ = member.heartbeat(&mut fixture);
        }
        assert_no_shared_partition(members.iter());
    }
    let total: i32 = counts.values().sum();
    assert_eq!(
        assert_no_shared_partition(members.iter()) as i32,
        total,
        "seed {seed}: {members:#?} {:?}",
        fixture.view("g")
    );
    assert_eq!(fixture.view("g").state, "Stable", "seed {seed}");
    let result = fixture.lab.events.iter().rev().find_map(|(_, _, event)| match event {
        Event::GroupAssigned { members, .. } => Some(members.clone()),
        _ => None,
    });
    let result: usize = result.unwrap().iter().map(|m| m.partitions.len()).sum();
    assert_eq!(result as i32, total, "the last GroupAssigned event covers all partitions");
}

#[test]
fn random_membership_changes_assign_each_partition_once() {
    for seed in 0..24 {
        run_random(seed);
    }
}

#[test]
fn two_hundred_members_share_a_thousand_partitions() {
    let mut fixture = Fixture::new(&[], &[("wide", 1_000)]);
    let mut members: Vec<Consumer> =
        (0..200).map(|n| Consumer::new("g", &format!("m{n:03}"), &["wide"])).collect();
    for member in &mut members {
        let _ = member.heartbeat(&mut fixture);
    }
    for _ in 0..4 {
        fixture.lab.run(1_500);
        for member in &mut members {
            let _ = member.heartbeat(&mut fixture);
        }
        assert_no_shared_partition(members.iter());
    }
    assert!(members.iter().all(|m| m.owned.values().map(SortedSet::len).sum::<usize>() == 5));
    let name: Arc<str> = Arc::from("g");
    assert_eq!(fixture.describe(&name), ("Stable".to_string(), 201, 201, 200));
}
