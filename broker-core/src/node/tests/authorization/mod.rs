//! The authorizer on whole nodes. The nodes themselves are `User:ANONYMOUS`.

mod requests;

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};

use wire::acl::{Operation, Permission, ResourceType};
use wire::batch::{BatchBuilder, BatchOptions};
use wire::frame::{ResponseHeader, encode_any_request};
use wire::messages::create_acls_request::AclCreation;
use wire::messages::delete_acls_request::DeleteAclsFilter;
use wire::messages::*;
use wire::{ApiKey, Reader, Rope};

use super::lab::{Client, TestCluster};
use crate::Principal;
use crate::api::incoming::apis;
use crate::config::STANDARD_AUTHORIZER;
use crate::event::Event;
use crate::io::Listener;
use crate::metadata::MetadataImage;
use requests::Subjects;

const AUTHORIZER: (&str, &str) = ("authorizer.class.name", STANDARD_AUTHORIZER);

/// Parses `Allow User:alice Read Topic orders`. A name that ends in a dash is a prefix.
fn acl(text: &str) -> AclCreation<'static> {
    let words: Vec<&str> = text.split(' ').collect();
    AclCreation {
        permission_type: Permission::from_pascal_name(words[0]).unwrap().code(),
        principal: words[1].to_string().into(),
        operation: Operation::from_pascal_name(words[2]).unwrap().code(),
        resource_type: ResourceType::from_pascal_name(words[3]).unwrap().code(),
        resource_name: words[4].to_string().into(),
        resource_pattern_type: if words[4].ends_with('-') { 4 } else { 3 },
        host: "*".into(),
    }
}

fn filter(principal: Option<&'static str>) -> DeleteAclsFilter<'static> {
    DeleteAclsFilter {
        resource_type_filter: 1,
        resource_name_filter: None,
        pattern_type_filter: 1,
        principal_filter: principal.map(Into::into),
        host_filter: None,
        operation: 1,
        permission_type: 1,
    }
}

fn describe_all() -> DescribeAclsRequest<'static> {
    DescribeAclsRequest {
        resource_type_filter: 1,
        resource_name_filter: None,
        pattern_type_filter: 1,
        principal_filter: None,
        host_filter: None,
        operation: 1,
        permission_type: 1,
    }
}

/// A broker and a controller. `secret` and `open` are each a topic with a record, a group with offsets and a
/// transactional id.
struct Secured {
    lab: TestCluster,
    admin: Client,
}

impl Secured {
    fn new() -> Secured {
        let settings = [AUTHORIZER, ("super.users", "User:ANONYMOUS"), ("auto.create.topics.enable", "true")];
        let mut lab = TestCluster::new(1, 1, &settings);
        lab.start_all();
        lab.run_until(20_000, "every node serves", TestCluster::all_running);
        let admin = lab.dial("broker-1", Listener::Broker);
        let mut cluster = Secured { lab, admin };
        let topics = ["secret", "open", "__consumer_offsets", "__transaction_state"].map(|name| {
            let (name, num_partitions, replication_factor) = (name.into(), 1, 1);
            create_topics_request::CreatableTopic {
                name,
                num_partitions,
                replication_factor,
                ..Default::default()
            }
        });
        let create = CreateTopicsRequest { topics: topics.into(), ..Default::default() };
        cluster.lab.call(&mut cluster.admin, 7, &create, |_| ());
        cluster.lab.run(1000);
        let admin = cluster.lab.dial("broker-1", Listener::Broker);
        cluster.ask(&admin, ApiKey::InitProducerId, 4, &["open"]);
        cluster.lab.run(500);
        for names in [["open", "secret"], ["secret", "open"]] {
            for (key, version) in
                [(ApiKey::Produce, 9), (ApiKey::OffsetCommit, 8), (ApiKey::InitProducerId, 4)]
            {
                assert_eq!(errors(&cluster.ask(&admin, key, version, &names)), [0; 0], "{key}");
            }
        }
        cluster
    }

    fn image(&self) -> &MetadataImage {
        self.lab.node("broker-1").image()
    }

    fn dial(&mut self, user: &str) -> Client {
        self.lab.dial_as("broker-1", Listener::Broker, Some(Principal::user(user)))
    }

    fn grant(&mut self, acls: &[&str]) {
        let request = CreateAclsRequest { creations: acls.iter().map(|text| acl(text)).collect() };
        self.lab.call(&mut self.admin, 3, &request, |r| assert!(r.results.iter().all(|r| r.error_code == 0)));
        self.lab.run(600);
    }

    fn revoke(&mut self, principal: &'static str) {
        self.lab.call(
            &mut self.admin,
            3,
            &DeleteAclsRequest { filters: vec![filter(Some(principal))] },
            |_| (),
        );
        self.lab.run(600);
    }

    fn request(&self, key: ApiKey, version: i16, names: &[&'static str]) -> AnyRequest<'static> {
        let id = |name: &str| self.image().topics.id_of(name).unwrap_or_default();
        Subjects { names: names.iter().map(|name| (*name, id(name))).collect() }.request(key, version)
    }

    /// Sends the request of an API about these names.
    fn ask(&mut self, client: &Client, key: ApiKey, version: i16, names: &[&'static str]) -> String {
        let request = self.request(key, version, names);
        self.send(client, version, &request)
    }

    /// Returns the response as its `Debug` text.
    fn send(&mut self, client: &Client, version: i16, request: &AnyRequest<'_>) -> String {
        let key = request.key();
        let frame =
            encode_any_request(version, 1, Some("test"), request).unwrap_or_else(|e| panic!("{key}: {e}"));
        self.lab.send_raw(client, frame.slice(4, frame.len() - 4));
        let frame = self
            .lab
            .next_response(client, 10_000)
            .unwrap_or_else(|| panic!("no response to {key} v{version}"));
        let mut reader = Reader::new(&frame);
        ResponseHeader::decode(&mut reader, key, version).unwrap();
        format!("{:?}", AnyResponse::decode(key, version, &mut reader).unwrap())
    }
}

/// Returns the error codes in a response that are not NONE.
fn errors(response: &str) -> Vec<i16> {
    let code = |rest: &str| rest.split([',', ' ']).next().unwrap().parse().unwrap();
    response.split("error_code: ").skip(1).map(code).filter(|code| *code != 0).collect()
}

fn versions(key: ApiKey) -> core::ops::RangeInclusive<i16> {
    let range = key.info().stable().unwrap();
    range.min..=range.max
}

/// Returns the error that Kafka gives a principal without ACLs, or 0 if it gives none.
fn denial_of(key: ApiKey, version: i16, listener: Listener) -> i16 {
    use ApiKey::*;
    match key {
        Fetch | DescribeCluster if listener == Listener::Controller => 31,
        // These versions have no error code, and get an empty list.
        DescribeLogDirs if version < 3 => 0,
        ApiVersions | DescribeCluster | ListGroups | ListTransactions => 0,
        Produce
        | Fetch
        | ListOffsets
        | OffsetForLeaderEpoch
        | Metadata
        | DescribeTopicPartitions
        | DeleteRecords
        | DescribeProducers
        | CreateTopics
        | DeleteTopics
        | CreatePartitions
        | DescribeConfigs
        | AlterConfigs
        | IncrementalAlterConfigs => 29,
        FindCoordinator
        | JoinGroup
        | SyncGroup
        | Heartbeat
        | LeaveGroup
        | ConsumerGroupHeartbeat
        | DescribeGroups
        | ConsumerGroupDescribe
        | DeleteGroups
        | OffsetCommit
        | OffsetFetch
        | OffsetDelete => 30,
        AddPartitionsToTxn if version >= 4 => 31,
        InitProducerId | AddPartitionsToTxn | AddOffsetsToTxn | TxnOffsetCommit | EndTxn
        | DescribeTransactions => 53,
        SaslHandshake | SaslAuthenticate => 34,
        CreateDelegationToken | RenewDelegationToken | ExpireDelegationToken | DescribeDelegationToken => 64,
        _ => 31,
    }
}

#[test]
fn principal_without_acls_gets_kafkas_error_and_changes_nothing_with_every_api_and_version() {
    let mut cluster = Secured::new();
    cluster.grant(&["Allow User:alice All Topic *"]);
    let (before, first_event) = (cluster.image().to_records(), cluster.lab.events.len());
    for (node, listener) in [("broker-1", Listener::Broker), ("controller-101", Listener::Controller)] {
        let client = cluster.lab.dial_as(node, listener, Some(Principal::user("nobody")));
        for (key, version) in
            apis(listener).iter().flat_map(|key| versions(*key).map(|version| (*key, version)))
        {
            let response = cluster.ask(&client, key, version, &["secret"]);
            let mut found = errors(&response);
            found.dedup();
            match denial_of(key, version, listener) {
                // The request has no valid name of its software.
                0 if key == ApiKey::ApiVersions => assert!(!found.contains(&31)),
                0 => assert!(found.is_empty() && !response.contains("secret"), "{response}"),
                expected => assert_eq!(found, [expected], "{node}, version {version}: {response}"),
            }
        }
    }
    cluster.lab.run(1000);
    assert_eq!(cluster.image().to_records(), before);
    for (_, _, event) in &cluster.lab.events[first_event..] {
        let is_idle = matches!(event, Event::MetadataAppended { .. } | Event::MetadataCommitted { .. });
        let is_denial = matches!(event, Event::AuthorizationDenied(_) | Event::ProduceRefused { .. });
        assert!(is_idle || is_denial, "{event:?}");
    }
}

#[test]
fn denied_item_fails_alone_in_every_version() {
    use ApiKey::*;
    let mut cluster = Secured::new();
    cluster.grant(&[
        "Allow User:alice All Topic open",
        "Allow User:alice All Topic open-",
        "Allow User:alice All Group open",
        "Allow User:alice All TransactionalId open",
    ]);
    let alice = cluster.dial("alice");
    let topics = [
        Produce,
        Fetch,
        ListOffsets,
        OffsetForLeaderEpoch,
        Metadata,
        DescribeTopicPartitions,
        DeleteRecords,
        DescribeProducers,
        CreateTopics,
        CreatePartitions,
        DescribeConfigs,
        AlterConfigs,
        IncrementalAlterConfigs,
        OffsetCommit,
        OffsetFetch,
        OffsetDelete,
    ];
    let others = [(DescribeGroups, 30), (DescribeTransactions, 53)];
    // Fetch comes before DeleteRecords, which removes the offset that it reads.
    for (key, expected) in topics.map(|key| (key, 29)).into_iter().chain(others) {
        for version in versions(key) {
            let response = cluster.ask(&alice, key, version, &["secret", "open"]);
            assert_eq!(errors(&response), [expected], "version {version}: {response}");
            let alone = cluster.ask(&alice, key, version, &["secret"]);
            let has_allowed_item =
                response.matches("error_code").count() > alone.matches("error_code").count();
            assert!(has_allowed_item || key == OffsetFetch, "version {version}: {response}");
        }
    }
    for (key, version, expected) in [
        (FindCoordinator, 4, &[30][..]),
        (AddPartitionsToTxn, 3, &[29, 55]),
        (ConsumerGroupHeartbeat, 1, &[29]),
        (DeleteGroups, 2, &[30]),
        (DeleteTopics, 6, &[29]),
    ] {
        assert_eq!(errors(&cluster.ask(&alice, key, version, &["secret", "open"])), expected, "{key}");
    }
    cluster.lab.run(600);
    let exists = |name| cluster.image().topics.topic_named(name).is_some();
    assert_eq!(["open", "secret", "open-new-7", "secret-new-7"].map(exists), [false, true, true, false]);
}

#[test]
fn repeated_names_do_not_pass_the_check() {
    let mut cluster = Secured::new();
    let (before, nobody) = (cluster.image().to_records(), cluster.dial("nobody"));
    for key in [
        ApiKey::CreateTopics,
        ApiKey::DeleteTopics,
        ApiKey::CreatePartitions,
        ApiKey::AlterConfigs,
        ApiKey::IncrementalAlterConfigs,
    ] {
        for version in versions(key) {
            assert_eq!(errors(&cluster.ask(&nobody, key, version, &["secret", "secret"]))[0], 42, "{key}");
        }
    }
    cluster.lab.run(600);
    assert_eq!(cluster.image().to_records(), before);
}

#[test]
fn listings_and_authorized_operations_show_only_what_is_allowed() {
    let mut cluster = Secured::new();
    cluster.grant(&[
        "Allow User:alice Read Topic open",
        "Allow User:alice Read Group open",
        "Allow User:alice Write TransactionalId open",
    ]);
    let alice = cluster.dial("alice");
    let read_and_describe = "authorized_operations: 264";
    let all_topics =
        MetadataRequest { topics: None, include_topic_authorized_operations: true, ..Default::default() };
    let one_page = DescribeTopicPartitionsRequest { response_partition_limit: 1, ..Default::default() };
    let group = DescribeGroupsRequest { groups: vec!["open".into()], include_authorized_operations: true };
    let all_offsets = OffsetFetchRequest { group_id: "open".into(), topics: None, ..Default::default() };
    for (version, request, expected) in [
        (12, AnyRequest::Metadata(all_topics), read_and_describe),
        (0, AnyRequest::Metadata(MetadataRequest { topics: Some(Vec::new()), ..Default::default() }), "open"),
        (0, AnyRequest::DescribeTopicPartitions(one_page), read_and_describe),
        (5, AnyRequest::DescribeGroups(group), read_and_describe),
        (5, AnyRequest::ListGroups(Default::default()), "open"),
        (0, AnyRequest::ListTransactions(Default::default()), "open"),
        (7, AnyRequest::OffsetFetch(all_offsets), "open"),
    ] {
        let response = cluster.send(&alice, version, &request);
        assert!(
            response.contains(expected) && !response.contains("secret") && !response.contains("__"),
            "{response}"
        );
    }
    let groups = vec![offset_fetch_request::OffsetFetchRequestGroup {
        group_id: "open".into(),
        topics: None,
        ..Default::default()
    }];
    let by_id = cluster.send(
        &alice,
        10,
        &AnyRequest::OffsetFetch(OffsetFetchRequest { groups, ..Default::default() }),
    );
    assert_eq!(by_id.matches("committed_offset").count(), 1);
    let request =
        DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
    assert!(
        cluster.send(&alice, 1, &AnyRequest::DescribeCluster(request)).contains("authorized_operations: 0")
    );
}

#[test]
fn regular_expression_matches_only_topics_that_the_member_may_describe() {
    let mut cluster = Secured::new();
    cluster.grant(&["Allow User:alice Read Topic open", "Allow User:alice Read Group *"]);
    let mut alice = cluster.dial("alice");
    let request = ConsumerGroupHeartbeatRequest {
        group_id: "new".into(),
        member_id: "member".into(),
        rebalance_timeout_ms: 10_000,
        subscribed_topic_regex: Some(".*e.*".into()),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    let member_epoch = cluster.lab.call(&mut alice, 1, &request, |r| r.member_epoch);
    cluster.lab.run(5_000);

    let request = ConsumerGroupHeartbeatRequest { member_epoch, ..request };
    let assigned: Vec<_> = cluster.lab.call(&mut alice, 1, &request, |r| {
        r.assignment.unwrap().topic_partitions.iter().map(|topic| topic.topic_id).collect()
    });
    assert_eq!(assigned, [cluster.image().topics.id_of("open").unwrap()]);
}

#[test]
fn changed_acls_apply_to_open_connections_and_fetch_sessions() {
    let mut cluster = Secured::new();
    let mut alice = cluster.dial("alice");
    let AnyRequest::Fetch(mut fetch) = cluster.request(ApiKey::Fetch, 18, &["open"]) else { unreachable!() };
    (fetch.session_epoch, fetch.min_bytes, fetch.max_wait_ms) = (0, 1, 100);
    // At the log end, so that an allowed fetch takes the path of caught-up fetches.
    fetch.topics[0].partitions[0].fetch_offset = 2;
    fetch.topics[0].partitions[0].current_leader_epoch = 0;
    let mut next_fetch = |cluster: &mut Secured, client: &mut Client| {
        let (id, response) = cluster.lab.call(client, 18, &fetch, |r| (r.session_id, format!("{r:?}")));
        (fetch.session_id, fetch.session_epoch) = (id, fetch.session_epoch + 1);
        fetch.topics.clear();
        errors(&response)
    };
    for _ in 0..2 {
        assert_eq!(next_fetch(&mut cluster, &mut alice), [29]);
        assert_eq!(errors(&cluster.ask(&alice, ApiKey::Produce, 13, &["secret"])), [29]);
        cluster.grant(&["Allow User:alice Read Topic open", "Allow User:alice Write Topic secret"]);
        for _ in 0..3 {
            assert_eq!(next_fetch(&mut cluster, &mut alice), [0; 0]);
            assert_eq!(errors(&cluster.ask(&alice, ApiKey::Produce, 13, &["secret"])), [0; 0]);
        }
        let mut bob = cluster.dial("bob");
        assert_eq!(next_fetch(&mut cluster, &mut bob), [29], "the session gives its id's holder no rights");
        assert_eq!(next_fetch(&mut cluster, &mut alice), [0; 0]);
        cluster.revoke("User:alice");
    }
    cluster.lab.check_invariants();
}

/// Version 13 takes the fast path unless the request names a transactional id.
#[test]
fn transactional_batch_needs_an_allowed_id_whatever_the_connection_has_written() {
    let mut cluster = Secured::new();
    cluster.grant(&["Allow User:alice Write Topic open", "Allow User:alice Write TransactionalId open"]);
    let mut builder = BatchBuilder::with_capacity(128);
    builder.append(1_795_209_600_000, None, Some(b"value"), &[]);
    let options = BatchOptions {
        transactional: true,
        producer_id: 7,
        producer_epoch: 0,
        base_sequence: 0,
        ..Default::default()
    };
    let batch = Rope::from(builder.finish(&codecs::StdCodecs, &options).unwrap());
    for version in [9, 13] {
        let alice = cluster.dial("alice");
        let produce = |cluster: &mut Secured, id: Option<&'static str>| {
            let AnyRequest::Produce(mut request) = cluster.request(ApiKey::Produce, version, &["open"])
            else {
                unreachable!()
            };
            request.transactional_id = id.map(Into::into);
            request.topic_data[0].partition_data[0].records = Some(batch.clone());
            errors(&cluster.send(&alice, version, &AnyRequest::Produce(request)))
        };
        assert_eq!(produce(&mut cluster, None), [53], "v{version}, on a new connection");
        assert_eq!(errors(&cluster.ask(&alice, ApiKey::Produce, version, &["open"])), [0; 0]);
        assert_eq!(produce(&mut cluster, None), [53], "v{version}, with the topic granted");
        // The id is allowed, and the coordinator then finds that producer 7 does not own it.
        assert_eq!(produce(&mut cluster, Some("open")), [49], "v{version}");
        assert_eq!(produce(&mut cluster, None), [53], "v{version}, with the topic and an id granted");
        assert_eq!(produce(&mut cluster, Some("secret")), [53], "v{version}, with another id granted");
    }
}

#[test]
fn follower_needs_cluster_action_and_an_idempotent_producer_any_topic() {
    let mut cluster = Secured::new();
    cluster.grant(&["Allow User:alice Read Topic open", "Allow User:bob Write Topic other-"]);
    let (mut alice, mut bob) = (cluster.dial("alice"), cluster.dial("bob"));
    let AnyRequest::Fetch(mut fetch) = cluster.request(ApiKey::Fetch, 18, &["open"]) else { unreachable!() };
    fetch.replica_state.replica_id = 2;
    assert_eq!(errors(&cluster.send(&alice, 18, &AnyRequest::Fetch(fetch))), [29]);
    let init = InitProducerIdRequest { transactional_id: None, ..Default::default() };
    assert_eq!(
        [&mut alice, &mut bob].map(|client| cluster.lab.call(client, 4, &init, |r| r.error_code)),
        [31, 0]
    );
}

#[test]
fn automatic_creation_needs_create() {
    let mut cluster = Secured::new();
    cluster.grant(&["Allow User:alice Describe Topic *", "Allow User:alice Create Topic mine"]);
    let alice = cluster.dial("alice");
    assert_eq!(errors(&cluster.ask(&alice, ApiKey::Metadata, 12, &["mine", "theirs"])), [3, 29]);
    cluster.lab.run(1000);
    assert_eq!(["mine", "theirs"].map(|name| cluster.image().topics.id_of(name).is_some()), [true, false]);
}

#[test]
fn acls_are_validated_stored_once_and_survive_a_snapshot() {
    let mut cluster = Secured::new();
    let texts = ["Allow User:a Read Topic t", "Allow User:a Read Topic t", "Deny User:b All Group g-"];
    let invalid = ["Allow a Read Topic t", "Allow User:a Alter Cluster other", "Allow User:a Any Topic t"];
    let create =
        CreateAclsRequest { creations: texts.iter().chain(&invalid).map(|text| acl(text)).collect() };
    let codes: Vec<i16> = cluster
        .lab
        .call(&mut cluster.admin, 3, &create, |r| r.results.iter().map(|r| r.error_code).collect());
    assert_eq!(codes, [0, 0, 0, 42, 42, 42]);
    cluster.grant(&texts);
    let count = |cluster: &mut Secured| {
        cluster.lab.call(&mut cluster.admin, 3, &describe_all(), |r| {
            r.resources.iter().map(|r| r.acls.len()).sum::<usize>()
        })
    };
    assert_eq!(count(&mut cluster), 2);
    let restored =
        MetadataImage::from_snapshot(&cluster.image().to_records(), cluster.image().offset + 1).unwrap();
    assert_eq!(restored.security.acls, cluster.image().security.acls);
    assert_eq!(restored.security.acls.covering(ResourceType::Group, "g-1").count(), 1);
    let delete = DeleteAclsRequest { filters: vec![filter(Some("User:b")); 2] };
    let matched: Vec<usize> = cluster.lab.call(&mut cluster.admin, 3, &delete, |r| {
        r.filter_results.iter().map(|r| r.matching_acls.len()).collect()
    });
    cluster.lab.run(600);
    assert_eq!((matched, count(&mut cluster)), (vec![1, 1], 1));
    cluster.lab.send(&mut cluster.admin, 3, &CreateAclsRequest { creations: vec![Default::default()] });
    assert!(
        cluster.lab.next_response(&cluster.admin, 1000).is_none() && cluster.lab.is_closed(&cluster.admin)
    );
}

#[test]
fn controllers_that_are_not_super_users_elect_no_leader() {
    let mut lab = TestCluster::new(0, 2, &[AUTHORIZER, ("allow.everyone.if.no.acl.found", "true")]);
    lab.start_all();
    lab.run(10_000);
    assert_eq!((lab.active_controller(), lab.halts.len()), (None, 0));
}

#[test]
fn broker_without_cluster_action_at_the_controller_halts() {
    let mut lab = TestCluster::new(1, 1, &[AUTHORIZER]);
    lab.start_all();
    lab.run_until(10_000, "the broker halts", |lab| !lab.halts.is_empty());
    let (node, reason) = &lab.halts[0];
    assert!(node == "broker-1" && reason.contains("cluster authorization error"), "{node}: {reason}");
}
