//! Tests of a member of a KIP-848 group against a scripted coordinator.

use alloc::borrow::ToOwned;

use wire::Codecs;
use wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use wire::messages::consumer_group_heartbeat_response::{
    Assignment as Assigned, ConsumerGroupHeartbeatResponse, TopicPartitions,
};
use wire::sans_io::{Instant, Now};

use super::*;
use crate::config::{ConfigError, ConsumerConfig};
use crate::consumer::{Consumer, Subscription};
use crate::io::{Input, Outputs};
use crate::testing::{Machine, TOPIC_ID};

const PROTOCOL: (&str, &str) = ("group.protocol", "consumer");

/// A heartbeat as received by the coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ReceivedHeartbeat {
    epoch: i32,
    timeout: i32,
    topics: Option<Vec<String>>,
    regex: Option<String>,
    assignor: Option<String>,
    owned: Option<Vec<i32>>,
}

/// State and scripted responses of the KIP-848 coordinator.
#[derive(Default)]
struct Plan {
    received: Vec<ReceivedHeartbeat>,
    member: String,
    epoch: i32,
    target: Vec<i32>,
    sent: Option<Vec<i32>>,
    errors: VecDeque<ErrorCode>,
}

fn consumer_protocol_cluster(partitions: i32) -> (FakeCluster, Shared, Rc<RefCell<Plan>>) {
    let (mut fake, script) = cluster(partitions);
    let plan: Rc<RefCell<Plan>> = Rc::default();
    plan.borrow_mut().target = (0..partitions).collect();
    let own = plan.clone();
    let handler = move |version: i16, correlation: i32, r: &mut Reader<'_>| {
        let request = ConsumerGroupHeartbeatRequest::decode(r, version).unwrap();
        let mut plan = own.borrow_mut();
        let response = heartbeat(&mut plan, &request);
        encode_reply(ApiKey::ConsumerGroupHeartbeat, version, correlation, &response)
    };
    fake.handlers.insert(ApiKey::ConsumerGroupHeartbeat, Box::new(handler));
    (fake, script, plan)
}

fn heartbeat(
    plan: &mut Plan,
    request: &ConsumerGroupHeartbeatRequest<'_>,
) -> ConsumerGroupHeartbeatResponse<'static> {
    let owned = request.topic_partitions.as_ref();
    let owned = owned.map(|topics| topics.first().map_or(Vec::new(), |topic| topic.partitions.clone()));
    plan.received.push(ReceivedHeartbeat {
        epoch: request.member_epoch,
        timeout: request.rebalance_timeout_ms,
        topics: request
            .subscribed_topic_names
            .as_ref()
            .map(|names| names.iter().map(|n| n.to_string()).collect()),
        regex: request.subscribed_topic_regex.as_deref().map(str::to_owned),
        assignor: request.server_assignor.as_deref().map(str::to_owned),
        owned: owned.clone(),
    });
    plan.member = request.member_id.to_string();
    let error = plan.errors.pop_front().unwrap_or(ErrorCode::NONE);
    let mut response = ConsumerGroupHeartbeatResponse {
        error_code: error.0,
        member_id: Some(plan.member.clone().into()),
        member_epoch: request.member_epoch,
        heartbeat_interval_ms: 5000,
        ..Default::default()
    };
    if !error.is_none() || request.member_epoch < 0 {
        return response;
    }
    if request.member_epoch == 0 {
        plan.epoch += 1;
        plan.sent = None;
    }
    response.member_epoch = plan.epoch;
    if plan.sent.as_ref() != Some(&plan.target) {
        plan.sent = Some(plan.target.clone());
        let topic = TopicPartitions { topic_id: TOPIC_ID, partitions: plan.target.clone() };
        response.assignment = Some(Assigned { topic_partitions: vec![topic] });
    }
    response
}

fn consumer_protocol_spec(commit: Commit, config: &[(&str, &str)]) -> ConsumerSpec {
    let mut all = vec![PROTOCOL];
    all.extend(config);
    spec(commit, &all)
}

/// Returns the assignment history without the random member id.
fn anonymized_history(fake: &FakeCluster, plan: &Rc<RefCell<Plan>>) -> Vec<String> {
    assignment_history(fake).into_iter().map(|line| line.replace(&plan.borrow().member, "me")).collect()
}

fn epochs(plan: &Rc<RefCell<Plan>>) -> Vec<(i32, Option<Vec<i32>>)> {
    plan.borrow().received.iter().map(|received| (received.epoch, received.owned.clone())).collect()
}

#[test]
fn joins_acknowledges_commits_with_its_epoch_and_leaves() {
    let (mut fake, script, plan) = consumer_protocol_cluster(2);
    fake.produce(0, &["shop-0", "shop-1"]);
    let mut billing = process(consumer_protocol_spec(Commit::Auto, &[("group.remote.assignor", "range")]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(7_000));
    assert_eq!(anonymized_history(&fake, &plan), ["me joined 1", "+0,1 =0,1"]);
    assert_eq!(fake.polled(0), vec![(0, 0), (1, 1)]);
    // The first heartbeat has all fields, the second acknowledges at once, and later ones have no changes.
    assert_eq!(epochs(&plan), [(0, Some(vec![])), (1, Some(vec![0, 1])), (1, None)]);
    {
        let plan = plan.borrow();
        let joins = &plan.received[0];
        assert_eq!((joins.timeout, joins.topics.as_deref()), (300_000, Some(&[TOPIC.to_string()][..])));
        assert_eq!((joins.assignor.as_deref(), plan.received[1].topics.as_ref()), (Some("range"), None));
        let member = &script.borrow().commits[0];
        assert_eq!((member.0, member.1.as_str()), (1, plan.member.as_str()));
    }
    assert_eq!(script.borrow().committed, SortedMap::from([(0, 2), (1, 0)]));
    assert!(
        fake.seen.iter().any(|seen| seen.key == ApiKey::OffsetCommit && seen.version == 10),
        "OffsetCommit v10 identifies topics by id"
    );
    fake.stop(&mut billing);
    fake.run(&mut billing, ms(8_000));
    assert_eq!((fake.exit, plan.borrow().received.last().unwrap().epoch), (Some(0), -1));
    assert_eq!(anonymized_history(&fake, &plan)[2..], ["-0,1"]);
}

#[test]
fn revokes_after_committing_and_keeps_other_partitions() {
    let (mut fake, script, plan) = consumer_protocol_cluster(3);
    for partition in 0..3 {
        fake.produce(partition, &["shop-0"]);
    }
    let mut billing = process(consumer_protocol_spec(Commit::Auto, &[("auto.commit.interval.ms", "600000")]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(3_000));
    assert_eq!(script.borrow().commits.len(), 0);
    plan.borrow_mut().target = vec![1, 2];
    plan.borrow_mut().epoch = 2;
    script.borrow_mut().inject_errors(ApiKey::OffsetCommit, &[ErrorCode::COORDINATOR_LOAD_IN_PROGRESS]);
    fake.run(&mut billing, ms(7_000));
    assert_eq!(anonymized_history(&fake, &plan)[2..], ["me joined 2", "-0", "+ =1,2"]);
    assert_eq!(script.borrow().committed[&0], 1, "the offset is committed before the partition is revoked");
    assert_eq!(epochs(&plan)[2..], [(1, None), (2, Some(vec![1, 2]))]);
    // Reading of the retained partition was not interrupted.
    assert_eq!(fake.polled(1), vec![(0, 0)]);
}

/// Another member may have committed offsets for the partitions by then.
#[test]
fn no_revocation_while_commit_sync_is_retried() {
    let (mut fake, script, plan) = consumer_protocol_cluster(2);
    fake.produce(0, &["shop-0"]);
    script.borrow_mut().inject_errors(ApiKey::OffsetCommit, &[ErrorCode::COORDINATOR_LOAD_IN_PROGRESS; 8]);
    let mut billing = process(consumer_protocol_spec(Commit::After, &[("retry.backoff.max.ms", "2000")]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(2_000));
    plan.borrow_mut().target = vec![1];
    plan.borrow_mut().epoch = 2;
    fake.run(&mut billing, ms(6_000));
    assert_eq!(anonymized_history(&fake, &plan), ["me joined 1", "+0,1 =0,1", "me joined 2"]);
    fake.run(&mut billing, ms(20_000));
    assert_eq!(script.borrow().committed[&0], 1);
    assert_eq!(anonymized_history(&fake, &plan)[3..], ["-0", "+ =1"]);
}

/// Otherwise the member would start at the offset from before that commit, and poll the same records again.
#[test]
fn no_assignment_while_commit_sync_is_retried() {
    let (mut fake, script, plan) = consumer_protocol_cluster(1);
    fake.produce(0, &["shop-0"]);
    script.borrow_mut().inject_errors(ApiKey::OffsetCommit, &[ErrorCode::COORDINATOR_LOAD_IN_PROGRESS; 8]);
    let mut billing = process(consumer_protocol_spec(Commit::After, &[("retry.backoff.max.ms", "2000")]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(2_000));
    plan.borrow_mut().errors.push_back(ErrorCode::UNKNOWN_MEMBER_ID);
    fake.run(&mut billing, ms(6_000));
    assert_eq!(anonymized_history(&fake, &plan)[2..], ["lost 0", "me joined 2"]);
    fake.run(&mut billing, ms(20_000));
    assert_eq!(script.borrow().committed[&0], 1);
    assert_eq!(anonymized_history(&fake, &plan)[4..], ["+0 =0"]);
}

#[test]
fn fenced_member_rejoins() {
    for error in [ErrorCode::FENCED_MEMBER_EPOCH, ErrorCode::UNKNOWN_MEMBER_ID] {
        let (mut fake, _, plan) = consumer_protocol_cluster(1);
        let mut billing = process(consumer_protocol_spec(Commit::None, &[]));
        fake.start(&mut billing);
        fake.run(&mut billing, ms(3_000));
        plan.borrow_mut().errors.push_back(error);
        fake.run(&mut billing, ms(8_000));
        assert_eq!(anonymized_history(&fake, &plan)[2..], ["lost 0", "me joined 2", "+0 =0"], "{error:?}");
        assert_eq!(epochs(&plan)[3..], [(0, Some(vec![])), (2, Some(vec![0]))], "{error:?}");
    }
}

#[test]
fn retriable_heartbeat_errors_are_retried_and_others_are_fatal() {
    let (mut fake, _, plan) = consumer_protocol_cluster(1);
    let retriable = [ErrorCode::COORDINATOR_LOAD_IN_PROGRESS, ErrorCode::NOT_COORDINATOR];
    plan.borrow_mut().errors.extend(retriable);
    let mut billing = process(consumer_protocol_spec(Commit::None, &[]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(3_000));
    assert_eq!(anonymized_history(&fake, &plan), ["me joined 1", "+0 =0"]);
    plan.borrow_mut().errors.push_back(ErrorCode::UNRELEASED_INSTANCE_ID);
    fake.run(&mut billing, ms(8_000));
    assert_eq!(anonymized_history(&fake, &plan)[2..], ["lost 0", "failed UNRELEASED_INSTANCE_ID"]);
}

#[test]
fn static_member_leaves_temporarily() {
    let (mut fake, _, plan) = consumer_protocol_cluster(1);
    let mut billing = process(consumer_protocol_spec(Commit::None, &[("group.instance.id", "one")]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(3_000));
    fake.stop(&mut billing);
    fake.run(&mut billing, ms(4_000));
    assert_eq!(plan.borrow().received.last().unwrap().epoch, -2);
}

#[test]
fn poll_timeout_leaves_and_rejoins() {
    let (mut fake, _, plan) = consumer_protocol_cluster(1);
    fake.produce(0, &["shop-0", "shop-1"]);
    let mut slow = consumer_protocol_spec(Commit::Auto, &[("max.poll.interval.ms", "4000")]);
    slow.processing = Nanos::from_millis(3_000);
    let mut billing = process(slow);
    fake.start(&mut billing);
    fake.run(&mut billing, ms(8_000));
    assert_eq!(anonymized_history(&fake, &plan)[2..], ["lost 0", "me joined 2", "+0 =0"]);
    let sent: Vec<i32> = plan.borrow().received.iter().map(|received| received.epoch).collect();
    assert_eq!(sent[..5], [0, 1, -1, 0, 2]);
    // Uncommitted records are read again.
    fake.run(&mut billing, ms(9_000));
    assert_eq!(fake.polled(0).len(), 4);
}

#[test]
fn poll_timeout_goes_unnoticed_without_a_coordinator() {
    let (mut fake, script, plan) = consumer_protocol_cluster(1);
    fake.produce(0, &["shop-0"]);
    let mut slow = consumer_protocol_spec(Commit::Auto, &[("max.poll.interval.ms", "8000")]);
    slow.processing = Nanos::from_secs(10);
    let mut billing = process(slow);
    fake.start(&mut billing);
    fake.run(&mut billing, ms(1_000));

    fake.kill(2);
    script.borrow_mut().inject_errors(ApiKey::FindCoordinator, &[ErrorCode::COORDINATOR_NOT_AVAILABLE; 100]);
    fake.run(&mut billing, ms(11_000));

    script.borrow_mut().errors.clear();
    script.borrow_mut().node = 1;
    fake.run(&mut billing, ms(15_000));
    assert_eq!(anonymized_history(&fake, &plan), ["me joined 1", "+0 =0"]);
}

/// An application that only polls.
struct App {
    consumer: Consumer,
    subscription: Option<Subscription>,
}

impl Machine for App {
    fn handle(&mut self, now: Now, input: Input, codecs: &dyn Codecs, out: &mut Outputs) {
        if let Some(subscription) = self.subscription.take() {
            self.consumer.subscribe(subscription).unwrap();
        }
        self.consumer.handle(now, &input, out);
        while self.consumer.has_records() {
            self.consumer.poll(codecs, out, &mut |_, _| {}).unwrap();
        }
        self.consumer.drive(now, out);
    }

    fn deadline(&self) -> Option<Instant> {
        self.consumer.next_deadline()
    }
}

fn app(subscription: Subscription, config: &[(&str, &str)]) -> App {
    let mut all = vec![("group.id", "billing")];
    all.extend(config);
    let config = ConsumerConfig::parse(&settings(&all)).unwrap();
    App { consumer: Consumer::new(config, "billing", bootstrap(), rng(1)), subscription: Some(subscription) }
}

#[test]
fn broker_side_pattern_is_resolved_by_topic_id() {
    let (mut fake, _, plan) = consumer_protocol_cluster(2);
    let mut app = app(Subscription::BrokerPattern("t.*".into()), &[PROTOCOL]);
    fake.start(&mut app);
    fake.run(&mut app, ms(1_000));
    assert_eq!(plan.borrow().received[0].regex.as_deref(), Some("t.*"));
    assert_eq!(plan.borrow().received[1].owned, Some(vec![]), "the topic id is not resolved to a name yet");
    let history = anonymized_history(&fake, &plan);
    assert_eq!(history.last().unwrap(), "+0,1 =0,1", "{history:?}");
}

#[test]
fn client_side_pattern_is_resolved_from_metadata() {
    for config in [&[][..], &[PROTOCOL]] {
        let (mut fake, script, plan) = consumer_protocol_cluster(2);
        fake.topic_exists = false;
        let mut app = app(Subscription::Pattern("t".into()), config);
        fake.start(&mut app);
        fake.run(&mut app, ms(6_000));
        let (given, _) = (script.borrow().joins.len(), plan.borrow().received.len());
        assert!(
            assignment_history(&fake).iter().all(|line| !line.starts_with("+0")),
            "{:?}",
            assignment_history(&fake)
        );
        fake.topic_exists = true;
        // Metadata is refreshed only every five minutes.
        fake.run(&mut app, ms(310_000));
        let history = assignment_history(&fake);
        assert_eq!(history.last().unwrap(), "+0,1 =0,1", "{history:?}");
        if config.is_empty() {
            let last = script.borrow().joins.last().unwrap().clone();
            assert_eq!(
                (last.1.topics, last.2.as_str()),
                (vec![TOPIC.to_string()], "subscription has changed")
            );
            assert!(given >= 2);
        } else {
            let topics =
                plan.borrow().received.iter().filter_map(|received| received.topics.clone()).next_back();
            assert_eq!(topics, Some(vec![TOPIC.to_string()]));
        }
    }
}

#[test]
fn configs_of_the_other_protocol_are_rejected() {
    let refused = |pairs: &[(&str, &str)]| ConsumerConfig::parse(&settings(pairs)).unwrap_err();
    let error = refused(&[PROTOCOL, ("session.timeout.ms", "6000"), ("heartbeat.interval.ms", "1000")]);
    assert_eq!(
        error.to_string(),
        "heartbeat.interval.ms, session.timeout.ms cannot be set when group.protocol=CONSUMER"
    );
    let error = refused(&[("group.remote.assignor", "uniform")]);
    assert_eq!(error.to_string(), "group.remote.assignor cannot be set when group.protocol=CLASSIC");
    assert!(matches!(refused(&[("enable.auto.commit", "true")]), ConfigError::Contradiction { .. }));
    assert!(matches!(refused(&[("partition.assignment.strategy", "a.b")]), ConfigError::Invalid { .. }));
    let mut classic = app(Subscription::Pattern("t".into()), &[]);
    let error = classic.consumer.subscribe(Subscription::BrokerPattern("t".into())).unwrap_err();
    assert!(error.message.starts_with("Subscribe to RE2/J pattern is not supported"), "{error}");
}

#[test]
fn survives_corrupt_responses() {
    for seed in 0..40 {
        let (mut fake, script, _) = consumer_protocol_cluster(3);
        for partition in 0..3 {
            fake.produce(partition, &["shop-0", "shop-1"]);
        }
        let protocol = if seed % 2 == 0 { "classic" } else { "consumer" };
        fake.mangle = Some(rng(seed));
        let config = [("group.protocol", protocol), ("auto.commit.interval.ms", "200")];
        let mut billing = process(spec(Commit::Auto, &config));
        fake.start(&mut billing);
        fake.run(&mut billing, ms(20_000));
        if seed % 4 == 0 {
            script.borrow_mut().given = Some(vec![1]);
        }
        fake.stop(&mut billing);
        fake.run(&mut billing, ms(80_000));
        assert!(fake.exit.is_some(), "{protocol} {seed}: the consumer exits");
    }
}

/// Their offsets can no longer be committed, so the revocation does not wait for a commit.
#[test]
fn partitions_of_deleted_topic_are_revoked_immediately() {
    let (mut fake, script, plan) = consumer_protocol_cluster(2);
    fake.produce(0, &["shop-0"]);
    let mut billing = process(consumer_protocol_spec(Commit::Auto, &[("auto.commit.interval.ms", "200")]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(7_000));
    (fake.topic_exists, fake.topic_id) = (false, wire::Uuid([8; 16]));
    script.borrow_mut().is_topic_gone = true;
    plan.borrow_mut().target = Vec::new();
    fake.run(&mut billing, ms(12_000));
    assert_eq!(anonymized_history(&fake, &plan), ["me joined 1", "+0,1 =0,1", "-0,1", "+ ="]);
    assert_eq!(
        plan.borrow().received.last().unwrap().owned,
        Some(vec![]),
        "the revocation is reported to the coordinator"
    );
}
