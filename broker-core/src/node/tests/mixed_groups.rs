//! Groups with members of both protocols, upgrades and downgrades, offset expiration, and offsets of deleted
//! topics.

use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use wire::framing::encode_versioned;
use wire::messages::*;
use wire::records::ConsumerProtocolSubscription;
use wire::sorted::SortedSet;
use wire::{ErrorCode, Uuid};

use super::consumer_groups::{Consumer, Fixture, Owned, sizes};
use super::lab::{Client, TestCluster};
use crate::io::Listener;

/// Disables the initial rebalance delay.
const NO_INITIAL_DELAY: [(&str, &str); 1] = [("group.initial.rebalance.delay.ms", "0")];

/// A consumer that uses the classic protocol.
struct ClassicConsumer {
    id: String,
    instance: Option<&'static str>,
    generation: i32,
    owned: Owned,
}

impl ClassicConsumer {
    fn new() -> ClassicConsumer {
        ClassicConsumer { id: String::new(), instance: None, generation: -1, owned: Owned::new() }
    }

    fn owned_count(&self) -> usize {
        self.owned.values().map(SortedSet::len).sum()
    }

    fn subscription(&self, fixture: &Fixture) -> Vec<u8> {
        let name = |id: &Uuid| {
            let image = fixture.lab.node("broker-1").image();
            image.topics.topic(*id).map(|topic| topic.name.to_string())
        };
        let of = |(id, partitions): (&Uuid, &SortedSet<i32>)| {
            Some(wire::records::protocol::consumer_protocol_subscription::TopicPartition {
                topic: name(id)?,
                partitions: partitions.iter().copied().collect(),
            })
        };
        let subscription = ConsumerProtocolSubscription {
            topics: vec!["purchases".into()],
            owned_partitions: self.owned.iter().filter_map(of).collect(),
            ..Default::default()
        };
        encode_versioned(&subscription, 1).unwrap()
    }

    fn join_request<'a>(&'a self, metadata: &'a [u8]) -> JoinGroupRequest<'a> {
        let protocol = join_group_request::JoinGroupRequestProtocol {
            name: "cooperative-sticky".into(),
            metadata: metadata.into(),
        };
        JoinGroupRequest {
            group_id: "g".into(),
            member_id: (&*self.id).into(),
            group_instance_id: self.instance.map(Into::into),
            protocol_type: "consumer".into(),
            protocols: vec![protocol],
            session_timeout_ms: 45_000,
            rebalance_timeout_ms: 60_000,
            ..Default::default()
        }
    }

    /// Sends JoinGroup and discards the response, as if it were lost.
    fn join_and_forget(&mut self, fixture: &mut Fixture) {
        let metadata = self.subscription(fixture);
        let mut client = fixture.lab.dial("broker-1", Listener::Broker);
        if self.id.is_empty() {
            let id = |r: JoinGroupResponse<'_>| r.member_id.to_string();
            self.id = fixture.lab.call(&mut client, 9, &self.join_request(&metadata), id);
        }
        fixture.lab.send(&mut client, 9, &self.join_request(&metadata));
        fixture.lab.run(50);
    }

    fn join(&mut self, fixture: &mut Fixture) -> ErrorCode {
        for _ in 0..3 {
            let metadata = self.subscription(fixture);
            let request = self.join_request(&metadata);
            let look = |r: JoinGroupResponse<'_>| {
                let leads = r.leader == r.member_id && !r.member_id.is_empty();
                (ErrorCode(r.error_code), r.generation_id, r.member_id.to_string(), leads)
            };
            let (error, generation, id, leads) = fixture.lab.call(&mut fixture.client, 9, &request, look);
            self.id = id;
            if error == ErrorCode::MEMBER_ID_REQUIRED {
                continue;
            }
            if error.is_none() {
                self.generation = generation;
                return self.sync(fixture, leads);
            }
            return error;
        }
        ErrorCode::MEMBER_ID_REQUIRED
    }

    /// Sends SyncGroup. The leader of a classic generation assigns everything to itself.
    fn sync(&mut self, fixture: &mut Fixture, leads: bool) -> ErrorCode {
        use wire::records::ConsumerProtocolAssignment;
        let all = ConsumerProtocolAssignment {
            assigned_partitions: vec![
                wire::records::protocol::consumer_protocol_assignment::TopicPartition {
                    topic: "purchases".into(),
                    partitions: (0..4).collect(),
                },
            ],
            user_data: None,
        };
        let all = encode_versioned(&all, 1).unwrap();
        let mine = sync_group_request::SyncGroupRequestAssignment {
            member_id: (&*self.id).into(),
            assignment: (&*all).into(),
        };
        let request = SyncGroupRequest {
            group_id: "g".into(),
            generation_id: self.generation,
            member_id: (&*self.id).into(),
            group_instance_id: self.instance.map(Into::into),
            protocol_type: Some("consumer".into()),
            protocol_name: Some("cooperative-sticky".into()),
            assignments: if leads { vec![mine] } else { Vec::new() },
        };
        let topics = fixture.lab.node("broker-1").image().topics.clone();
        let look = |r: SyncGroupResponse<'_>| {
            if r.error_code != 0 {
                return Err(ErrorCode(r.error_code));
            }
            if r.assignment.is_empty() {
                return Ok(Owned::new());
            }
            let decoded =
                wire::framing::decode_versioned_or_later::<ConsumerProtocolAssignment>(&r.assignment);
            let all = decoded.unwrap().0.assigned_partitions.into_iter();
            Ok(all.map(|t| (topics.id_of(&t.topic).unwrap(), t.partitions.into_iter().collect())).collect())
        };
        match fixture.lab.call(&mut fixture.client, 5, &request, look) {
            Ok(owned) => {
                self.owned = owned;
                ErrorCode::NONE
            }
            Err(error) => error,
        }
    }

    fn heartbeat(&mut self, fixture: &mut Fixture) -> ErrorCode {
        let request = HeartbeatRequest {
            group_id: "g".into(),
            generation_id: self.generation,
            member_id: (&*self.id).into(),
            group_instance_id: self.instance.map(Into::into),
        };
        match fixture.lab.call(&mut fixture.client, 4, &request, |r| ErrorCode(r.error_code)) {
            ErrorCode::REBALANCE_IN_PROGRESS => self.join(fixture),
            error => error,
        }
    }
}

#[test]
fn classic_group_is_upgraded_and_downgraded() {
    let mut fixture = Fixture::new(&NO_INITIAL_DELAY, &[("purchases", 4)]);
    let mut old = ClassicConsumer::new();
    assert_eq!(old.join(&mut fixture), ErrorCode::NONE);
    assert_eq!((old.generation, old.owned_count()), (1, 4));
    assert_eq!(fixture.view("g").state, "Stable");
    let mut new = Consumer::new("g", "new", &["purchases"]);
    new.heartbeat(&mut fixture).unwrap();
    let (state, _, _, members) = fixture.describe("g");
    assert_eq!((&*state, members), ("Reconciling", 2), "the group was upgraded to the consumer protocol");
    for _ in 0..6 {
        fixture.lab.run(1_500);
        old.heartbeat(&mut fixture);
        let _ = new.heartbeat(&mut fixture);
        let both = old.owned.iter().flat_map(|(t, p)| p.iter().map(|p| (*t, *p)));
        let shared =
            both.filter(|(t, p)| new.owned.get(t).is_some_and(|owned_count| owned_count.contains(p))).count();
        assert_eq!(shared, 0);
    }
    assert_eq!((old.owned_count(), sizes(&[&new])), (2, vec![2]));
    assert_eq!(fixture.describe("g").0, "Stable");
    assert_eq!(old.heartbeat(&mut fixture), ErrorCode::NONE);
    // The last consumer-protocol member leaves.
    new.leave(&mut fixture, -1);
    fixture.lab.run(100);
    let (state, epoch, ..) = fixture.describe("g");
    assert_eq!((&*state, epoch), ("", 0), "not a consumer group");
    for _ in 0..4 {
        fixture.lab.run(1_000);
        old.heartbeat(&mut fixture);
    }
    assert_eq!(fixture.view("g").state, "Stable");
    assert_eq!(old.owned_count(), 4, "the classic member owns all partitions again");
}

#[test]
fn static_member_rejoining_as_classic_downgrades_the_group() {
    let mut fixture = Fixture::new(&NO_INITIAL_DELAY, &[("purchases", 4)]);
    let mut old = ClassicConsumer::new();
    assert_eq!(old.join(&mut fixture), ErrorCode::NONE);
    let mut new = Consumer { instance: Some("i"), ..Consumer::new("g", "new", &["purchases"]) };
    for _ in 0..6 {
        let _ = new.heartbeat(&mut fixture);
        fixture.lab.run(1_500);
        old.heartbeat(&mut fixture);
    }
    let epoch = fixture.view("g").generation;
    let mut back = ClassicConsumer { instance: Some("i"), ..ClassicConsumer::new() };
    assert_eq!(back.join(&mut fixture), ErrorCode::NONE);
    let view = fixture.view("g");
    assert_eq!(
        (view.state, view.generation, view.members.len()),
        ("Stable", epoch, 2),
        "no rebalance was triggered"
    );
    assert_eq!(back.owned, new.owned, "the static member keeps its partitions");
    assert_eq!(
        (old.heartbeat(&mut fixture), back.heartbeat(&mut fixture)),
        (ErrorCode::NONE, ErrorCode::NONE)
    );
    assert_eq!(fixture.describe("g").0, "", "the group was downgraded to classic");
}

#[test]
fn disabled_migration_policy_prevents_conversion() {
    let settings =
        [("group.initial.rebalance.delay.ms", "0"), ("group.consumer.migration.policy", "disabled")];
    let mut fixture = Fixture::new(&settings, &[("purchases", 4)]);
    let mut old = ClassicConsumer::new();
    assert_eq!(old.join(&mut fixture), ErrorCode::NONE);
    let refused = fixture.heartbeat(&Consumer::new("g", "new", &["purchases"]).request()).unwrap_err();
    assert_eq!(refused, (ErrorCode::GROUP_ID_NOT_FOUND, "Group g is not a consumer group.".to_string()));
    assert_eq!(old.heartbeat(&mut fixture), ErrorCode::NONE);
}

#[test]
fn member_that_syncs_late_stays_in_the_group() {
    let mut fixture = Fixture::new(&NO_INITIAL_DELAY, &[("purchases", 4)]);
    let (mut old, mut late) = (ClassicConsumer::new(), ClassicConsumer::new());
    assert_eq!(old.join(&mut fixture), ErrorCode::NONE);
    late.join_and_forget(&mut fixture);
    assert_eq!(old.heartbeat(&mut fixture), ErrorCode::NONE, "the member rejoins");
    late.generation = old.generation;
    assert_eq!((old.generation, fixture.view("g").state), (2, "Stable"));
    assert_eq!(late.sync(&mut fixture, false), ErrorCode::NONE);
    for _ in 0..8 {
        fixture.lab.run(10_000);
        assert_eq!(
            (old.heartbeat(&mut fixture), late.heartbeat(&mut fixture)),
            (ErrorCode::NONE, ErrorCode::NONE)
        );
    }
    let view = fixture.view("g");
    assert_eq!((view.state, view.generation, view.members.len()), ("Stable", 2, 2));
}

#[test]
fn member_that_never_syncs_is_removed_after_the_rebalance_timeout() {
    let mut fixture = Fixture::new(&NO_INITIAL_DELAY, &[("purchases", 4)]);
    let (mut old, mut mute) = (ClassicConsumer::new(), ClassicConsumer::new());
    assert_eq!(old.join(&mut fixture), ErrorCode::NONE);
    mute.join_and_forget(&mut fixture);
    assert_eq!(old.heartbeat(&mut fixture), ErrorCode::NONE);
    mute.generation = old.generation;
    for second in (10..=70).step_by(10) {
        fixture.lab.run(10_000);
        let reported = if second < 60 { ErrorCode::NONE } else { ErrorCode::UNKNOWN_MEMBER_ID };
        let _ = old.heartbeat(&mut fixture);
        let request = HeartbeatRequest {
            group_id: "g".into(),
            generation_id: mute.generation,
            member_id: (&*mute.id).into(),
            ..Default::default()
        };
        let error = fixture.lab.call(&mut fixture.client, 4, &request, |r| ErrorCode(r.error_code));
        assert_eq!(error, reported, "after {second} s");
    }
}

#[test]
fn member_dead_during_migration_is_removed_on_session_expiry() {
    let mut fixture = Fixture::new(&NO_INITIAL_DELAY, &[("purchases", 4)]);
    let mut dead = ClassicConsumer::new();
    assert_eq!(dead.join(&mut fixture), ErrorCode::NONE);
    fixture.lab.run(2_000);
    let mut new = Consumer::new("g", "new", &["purchases"]);
    for _ in 0..8 {
        new.heartbeat(&mut fixture).unwrap();
        fixture.lab.run(5_000);
    }
    assert_eq!(
        (sizes(&[&new]), fixture.describe("g").3),
        (vec![0], 2),
        "after 40 s, the dead member's 45 s session has not expired"
    );
    for _ in 0..3 {
        fixture.lab.run(5_000);
        new.heartbeat(&mut fixture).unwrap();
    }
    assert_eq!((sizes(&[&new]), fixture.describe("g").3), (vec![4], 1));
}

// --- offsets

fn commit(fixture: &mut Fixture, member: &str, generation: i32, partition: i32) -> ErrorCode {
    let partition = offset_commit_request::OffsetCommitRequestPartition {
        partition_index: partition,
        committed_offset: 7,
        ..Default::default()
    };
    let request = OffsetCommitRequest {
        group_id: "g".into(),
        member_id: member.into(),
        generation_id_or_member_epoch: generation,
        topics: vec![offset_commit_request::OffsetCommitRequestTopic {
            name: "purchases".into(),
            partitions: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    };
    fixture.lab.call(&mut fixture.client, 8, &request, |r| ErrorCode(r.topics[0].partitions[0].error_code))
}

/// Returns a stable group whose offsets are on the brokers 1 and 2, and need both.
fn replicated_group() -> (Fixture, ClassicConsumer) {
    let settings = [NO_INITIAL_DELAY[0], ("min.insync.replicas", "2")];
    let mut lab = TestCluster::new(2, 1, &settings);
    lab.start_all();
    lab.run_until(20_000, "every node serves", TestCluster::all_running);
    let mut client = lab.dial("broker-1", Listener::Broker);

    let replicas =
        create_topics_request::CreatableReplicaAssignment { partition_index: 0, broker_ids: vec![1, 2] };
    let topic = create_topics_request::CreatableTopic {
        name: "__consumer_offsets".into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![replicas],
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, validate_only: false };
    assert_eq!(lab.call(&mut client, 7, &request, |r| r.topics[0].error_code), 0);

    let mut fixture = Fixture { lab, client };
    fixture.create("purchases", 4);
    fixture.lab.run(2_000);
    let mut member = ClassicConsumer::new();
    assert_eq!(member.join(&mut fixture), ErrorCode::NONE);
    (fixture, member)
}

#[test]
fn with_a_small_isr_commits_and_heartbeats_time_out_and_the_commit_survives() {
    let (mut fixture, mut member) = replicated_group();
    fixture.lab.kill("broker-2");
    fixture.lab.run(12_000);
    assert_eq!(member.heartbeat(&mut fixture), ErrorCode::NONE, "no write is pending");

    let start = fixture.lab.ms();
    assert_eq!(commit(&mut fixture, &member.id, member.generation, 0), ErrorCode::COORDINATOR_NOT_AVAILABLE);
    assert_eq!(member.heartbeat(&mut fixture), ErrorCode::COORDINATOR_NOT_AVAILABLE);
    assert_eq!((fixture.lab.ms() - start) / 1_000, 10, "each waits for offsets.commit.timeout.ms");
    assert!(fixture.view("g").committed.is_empty());

    fixture.lab.start("broker-2");
    fixture.lab.run(10_000);
    assert_eq!(member.heartbeat(&mut fixture), ErrorCode::NONE);
    assert_eq!(fixture.view("g").committed.len(), 1);
}

/// Returns a group with one member, whose coordinator has a write that cannot commit.
fn stalled_group() -> (Fixture, ClassicConsumer) {
    let (mut fixture, member) = replicated_group();
    fixture.lab.kill("broker-2");
    fixture.lab.run(12_000);
    assert_eq!(commit(&mut fixture, &member.id, member.generation, 0), ErrorCode::COORDINATOR_NOT_AVAILABLE);
    (fixture, member)
}

/// Returns the result of `call`, and how many whole seconds it took.
fn timed<T>(fixture: &mut Fixture, call: impl FnOnce(&mut Fixture) -> T) -> (T, u64) {
    let start = fixture.lab.ms();
    let result = call(fixture);
    (result, (fixture.lab.ms() - start) / 1_000)
}

#[test]
fn leave_group_waits_for_a_stalled_write_unless_the_group_is_unknown() {
    let (mut fixture, member) = stalled_group();
    let leave = |fixture: &mut Fixture, group: &str| {
        let request = LeaveGroupRequest {
            group_id: group.into(),
            member_id: (&*member.id).into(),
            ..Default::default()
        };
        fixture.lab.call(&mut fixture.client, 2, &request, |r| ErrorCode(r.error_code))
    };

    assert_eq!(timed(&mut fixture, |fixture| leave(fixture, "other")), (ErrorCode::UNKNOWN_MEMBER_ID, 0));
    assert_eq!(timed(&mut fixture, |fixture| leave(fixture, "g")), (ErrorCode::COORDINATOR_NOT_AVAILABLE, 5));
    assert_eq!(fixture.view("g").state, "Empty", "the member has left nevertheless");
}

#[test]
fn a_parked_join_times_out_behind_a_stalled_write_and_still_counts_as_joined() {
    let (mut fixture, mut old) = stalled_group();
    let mut new = ClassicConsumer::new();
    assert_eq!(timed(&mut fixture, |fixture| new.join(fixture)), (ErrorCode::COORDINATOR_NOT_AVAILABLE, 5));

    old.join_and_forget(&mut fixture);
    let view = fixture.view("g");
    assert_eq!((view.state, view.members.len()), ("CompletingRebalance", 2));
}

#[test]
fn a_parked_sync_times_out_behind_a_stalled_write() {
    let (mut fixture, mut leader) = stalled_group();
    let mut follower = ClassicConsumer::new();
    follower.join_and_forget(&mut fixture);
    leader.join_and_forget(&mut fixture);
    follower.generation = leader.generation + 1;

    let synced = timed(&mut fixture, |fixture| follower.sync(fixture, false));
    assert_eq!(synced, (ErrorCode::COORDINATOR_NOT_AVAILABLE, 5));
    assert_eq!(fixture.view("g").state, "CompletingRebalance");
}

#[test]
fn a_coordinator_keeps_its_sessions_when_only_its_leader_epoch_grows() {
    let (mut fixture, _) = replicated_group();
    let epoch = |fixture: &Fixture| fixture.lab.node("broker-1").group("g").unwrap().0;
    let before = epoch(&fixture);
    fixture.lab.run(30_000);

    let partition = alter_partition_reassignments_request::ReassignablePartition {
        partition_index: 0,
        replicas: Some(vec![1]),
    };
    let topic = alter_partition_reassignments_request::ReassignableTopic {
        name: "__consumer_offsets".into(),
        partitions: vec![partition],
    };
    let request = AlterPartitionReassignmentsRequest { topics: vec![topic], ..Default::default() };
    assert_eq!(fixture.lab.call(&mut fixture.client, 0, &request, |r| r.error_code), 0);
    fixture.lab.run(16_000);
    assert!(epoch(&fixture) > before);
    assert_eq!(fixture.view("g").state, "Empty", "the session of 45 s has expired");
}

#[test]
fn classic_member_may_commit_retained_partitions_in_an_older_generation() {
    let mut fixture = Fixture::new(&NO_INITIAL_DELAY, &[("purchases", 4)]);
    let mut old = ClassicConsumer::new();
    assert_eq!(old.join(&mut fixture), ErrorCode::NONE);
    let mut new = Consumer::new("g", "new", &["purchases"]);
    new.heartbeat(&mut fixture).unwrap();
    assert_eq!(old.heartbeat(&mut fixture), ErrorCode::NONE);
    assert_eq!(
        (old.generation, old.owned_count()),
        (1, 2),
        "the classic member revokes the new member's partitions"
    );
    // The member reports this and moves to the next generation, but the response is lost.
    old.join_and_forget(&mut fixture);
    let kept = *old.owned.values().next().unwrap().first().unwrap();
    let gone = (0..4).find(|p| !old.owned.values().any(|kept| kept.contains(p))).unwrap();
    let id = old.id.clone();
    assert_eq!(commit(&mut fixture, &id, 1, kept), ErrorCode::NONE);
    assert_eq!(commit(&mut fixture, &id, 1, gone), ErrorCode::ILLEGAL_GENERATION);
    assert_eq!(commit(&mut fixture, &id, 9, kept), ErrorCode::ILLEGAL_GENERATION);
}

/// Retention counts from the last member's departure, regardless of later commits by an administrator.
#[test]
fn offsets_expire_after_the_last_member_leaves() {
    let settings = [
        NO_INITIAL_DELAY[0],
        ("offsets.retention.minutes", "1"),
        ("offsets.retention.check.interval.ms", "1000"),
    ];
    let mut fixture = Fixture::new(&settings, &[("purchases", 4)]);
    let mut old = ClassicConsumer::new();
    assert_eq!(old.join(&mut fixture), ErrorCode::NONE);
    let id = old.id.clone();
    assert_eq!(commit(&mut fixture, &id, old.generation, 0), ErrorCode::NONE);
    for _ in 0..9 {
        fixture.lab.run(10_000);
        assert_eq!(old.heartbeat(&mut fixture), ErrorCode::NONE);
    }
    assert_eq!(fixture.view("g").committed.len(), 1, "offsets of a subscribed topic do not expire");
    let leaves = leave_group_request::MemberIdentity { member_id: (&*id).into(), ..Default::default() };
    let request = LeaveGroupRequest { group_id: "g".into(), members: vec![leaves], ..Default::default() };
    assert_eq!(fixture.lab.call(&mut fixture.client, 5, &request, |r| r.error_code), 0);
    fixture.lab.run(45_000);
    assert_eq!(commit(&mut fixture, "", -1, 1), ErrorCode::NONE);
    fixture.lab.run(10_000);
    assert_eq!(fixture.view("g").committed.len(), 2);
    fixture.lab.run(10_000);
    let view = fixture.view("g");
    assert_eq!((view.state, view.committed.len()), ("Dead", 0), "the group is deleted with its last offsets");
}

fn create_on(lab: &mut TestCluster, client: &mut Client, name: &str, broker: i32) {
    let assignment =
        create_topics_request::CreatableReplicaAssignment { partition_index: 0, broker_ids: vec![broker] };
    let topic = create_topics_request::CreatableTopic {
        name: name.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![assignment],
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, validate_only: false };
    assert_eq!(lab.call(client, 7, &request, |r| r.topics[0].error_code), 0, "{name}");
    lab.run(500);
}

/// The coordinator was down while the topic was recreated, so the old offsets remain. As in Kafka, a fetch by
/// topic id does not return them, but a fetch by name does.
#[test]
fn recreated_topic_does_not_inherit_offsets() {
    let mut lab = TestCluster::new(2, 1, &[]);
    lab.start_all();
    lab.run_until(20_000, "the nodes serve", TestCluster::all_running);
    let mut other = lab.dial("broker-2", Listener::Broker);
    create_on(&mut lab, &mut other, "__consumer_offsets", 1);
    create_on(&mut lab, &mut other, "purchases", 2);
    let client = lab.dial("broker-1", Listener::Broker);
    let mut fixture = Fixture { lab, client };
    assert_eq!(commit(&mut fixture, "", -1, 0), ErrorCode::NONE);
    let id = fixture.id("purchases");
    let fetch = |fixture: &mut Fixture, id: Uuid| {
        let name = if id == Uuid::ZERO { "purchases" } else { "" };
        let topic = offset_fetch_request::OffsetFetchRequestTopics {
            name: name.into(),
            topic_id: id,
            partition_indexes: vec![0],
        };
        let group = offset_fetch_request::OffsetFetchRequestGroup {
            group_id: "g".into(),
            member_epoch: -1,
            topics: Some(vec![topic]),
            ..Default::default()
        };
        let request = OffsetFetchRequest { groups: vec![group], ..Default::default() };
        let version = if id == Uuid::ZERO { 9 } else { 10 };
        let look = |r: OffsetFetchResponse<'_>| r.groups[0].topics[0].partitions[0].committed_offset;
        fixture.lab.call(&mut fixture.client, version, &request, look)
    };
    assert_eq!((fetch(&mut fixture, id), fetch(&mut fixture, Uuid::ZERO)), (7, 7));
    fixture.lab.kill("broker-1");
    fixture.client = other;
    fixture.delete("purchases");
    create_on(&mut fixture.lab, &mut fixture.client, "purchases", 2);
    fixture.lab.start("broker-1");
    fixture.lab.run_until(30_000, "the node serves", TestCluster::all_running);
    fixture.lab.run(2_000);
    fixture.client = fixture.lab.dial("broker-1", Listener::Broker);
    let id = fixture.id("purchases");
    assert_eq!((fetch(&mut fixture, id), fetch(&mut fixture, Uuid::ZERO)), (-1, 7));
}

/// Groups keep their partitions until the broker restarts.
#[test]
fn the_partitions_of_the_offsets_topic_are_counted_when_a_broker_starts() {
    let mut fixture = Fixture::new(&NO_INITIAL_DELAY, &[("purchases", 4)]);
    assert_eq!(commit(&mut fixture, "", -1, 0), ErrorCode::NONE);
    fixture.grow("__consumer_offsets", 7);
    fixture.lab.run(1_000);
    assert_eq!(fixture.view("g").committed.len(), 1);
    fixture.lab.kill("broker-1");
    fixture.lab.start("broker-1");
    fixture.lab.run_until(30_000, "the node serves", TestCluster::all_running);
    fixture.lab.run(2_000);
    assert_eq!(crate::coordinator::partition_for("g", 7), 5, "the group now maps to a different partition");
    assert_eq!(fixture.view("g").committed.len(), 0);
}
