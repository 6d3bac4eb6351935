use bytes::Bytes;
use wire::frame::{ResponseHeader, encode_any_request, encode_request, encode_response};
use wire::messages::*;
use wire::sans_io::Nanos;
use wire::{ApiKey, ErrorCode, Reader, Uuid};

use super::*;
use crate::rng::derive;

const CONN: ConnKey = ConnKey(1);
const CLIENT: ProcId = ProcId(7);
const TOPIC_ID: Uuid = Uuid([9; 16]);

/// One connection through an interceptor. Outputs are written as `>1` (request 1 reaches the broker), `<1` (its
/// response reaches the client) and words.
#[derive(Default)]
struct Proxy {
    machine: Interceptor,
    now: SimTime,
    last_response: Rope,
}

impl Proxy {
    /// Starts with a rule for the Produce requests of all clients.
    fn with(action: Action) -> Proxy {
        Proxy::with_rule(rule(ApiKey::Produce, action))
    }

    fn with_rule(rule: Rule) -> Proxy {
        let mut proxy = Proxy::default();
        proxy.handle(Input::Opened { conn: CONN, client: CLIENT, broker: 1 });
        proxy.handle(Input::Control(Control::Add(Box::new(rule))));
        proxy
    }

    fn handle(&mut self, input: Input) -> String {
        let mut outputs = Vec::new();
        self.machine.handle(self.now, input, &mut outputs);
        let words = outputs.into_iter().map(|output| match output {
            Output::ToBroker { frame, .. } => format!(">{}", number_at(&frame, 4)),
            Output::ToClient { frame, .. } => {
                self.last_response = frame;
                format!("<{}", number_at(&self.last_response, 0))
            }
            Output::CloseBroker { .. } => "close-broker".to_owned(),
            Output::CloseClient { .. } => "close-client".to_owned(),
            Output::Signal { proc, signal } => format!("{signal:?}-{}", proc.0),
            Output::Hit(_) => "hit".to_owned(),
            Output::ObstructionEnded(_) => unreachable!("these tests have no connection between nodes"),
            Output::NotInjected { reason, .. } => format!("({reason})"),
        });
        words.collect::<Vec<_>>().join(" ")
    }

    fn send(&mut self, frame: Rope) -> String {
        self.handle(Input::Request { conn: CONN, frame })
    }

    fn produce(&mut self, id: i32) -> String {
        self.send(produce(id, -1))
    }

    fn respond(&mut self, id: i32) -> String {
        self.handle(Input::Response { conn: CONN, frame: response(id) })
    }

    fn release(&mut self) -> String {
        self.handle(Input::Control(Control::End(RuleId(0))))
    }

    fn reach_deadline(&mut self) -> String {
        self.now = self.machine.deadline().unwrap();
        self.handle(Input::Timer)
    }
}

fn rule(api: ApiKey, action: Action) -> Rule {
    Rule {
        id: RuleId(0),
        filter: Filter { apis: vec![Api::Kafka(api)], ..Filter::default() },
        skip: 0,
        times: Some(1),
        action,
    }
}

fn number_at(frame: &Rope, at: usize) -> i32 {
    Reader::new(&frame.slice(at, 4)).i32().unwrap()
}

fn unprefixed(mut frame: Rope) -> Rope {
    frame.advance(4);
    frame
}

fn response(id: i32) -> Rope {
    Bytes::copy_from_slice(&id.to_be_bytes()).into()
}

fn produce(id: i32, acks: i16) -> Rope {
    let topic = produce_request::TopicProduceData { topic_id: TOPIC_ID, ..Default::default() };
    let request = ProduceRequest { acks, topic_data: vec![topic], ..Default::default() };
    unprefixed(encode_request(13, id, None, &request).unwrap())
}

fn on_sender(stage: Stage, fault: ProcessFault) -> Action {
    Action::Process { stage, fault, victim: Victim::Sender }
}

#[test]
fn a_share_fetch_counts_as_an_acknowledgement_only_if_it_has_one() {
    use wire::messages::share_fetch_request::{FetchPartition, FetchTopic, ShareFetchRequest};
    let outputs = |api, batches: usize| {
        let acknowledgement_batches = vec![Default::default(); batches];
        let partitions = vec![FetchPartition { partition_index: 0, acknowledgement_batches }];
        let request = ShareFetchRequest {
            topics: vec![FetchTopic { topic_id: TOPIC_ID, partitions }],
            ..Default::default()
        };
        let mut proxy = Proxy::with_rule(rule(api, Action::Hold(Stage::Request)));
        proxy.send(unprefixed(encode_request(1, 1, None, &request).unwrap()))
    };

    let held = outputs(ApiKey::ShareFetch, 0);
    let passed = outputs(ApiKey::Fetch, 1);
    assert_ne!(held, passed);
    assert_eq!(outputs(ApiKey::ShareAcknowledge, 0), passed);
    assert_eq!(outputs(ApiKey::ShareAcknowledge, 1), held);
}

#[test]
fn error_waits_for_earlier_responses_and_is_not_applied() {
    let action = Action::Error(vec![ErrorCode::NOT_ENOUGH_REPLICAS]);
    let mut proxy = Proxy::with_rule(Rule { skip: 1, ..rule(ApiKey::Produce, action) });
    assert_eq!([1, 2, 3].map(|id| proxy.produce(id)), [">1", "hit", ">3"]);
    assert_eq!([1, 3].map(|id| proxy.respond(id)), ["<1 <2", "<3"]);
}

#[test]
fn drop_closes_the_connection_after_the_earlier_responses() {
    for (stage, sent, answered) in [
        (Stage::Request, [">1", "hit", ""], ["<1 close-client close-broker", ""]),
        (Stage::Response, [">1", ">2", ""], ["<1", "hit close-client close-broker"]),
    ] {
        let action = Action::Drop { stage, close: true };
        let mut proxy = Proxy::with_rule(Rule { skip: 1, ..rule(ApiKey::Produce, action) });
        assert_eq!([1, 2, 3].map(|id| proxy.produce(id)), sent);
        assert_eq!([1, 2].map(|id| proxy.respond(id)), answered);
    }
}

#[test]
fn silent_drop_delivers_nothing_more_and_closes_when_it_ends() {
    let mut proxy = Proxy::with(Action::Drop { stage: Stage::Request, close: false });
    assert_eq!([1, 2].map(|id| proxy.produce(id)), ["hit", ""]);
    assert_eq!(proxy.release(), "close-client close-broker");
}

#[test]
fn held_request_and_those_behind_it_outlive_their_client() {
    let mut proxy = Proxy::with(Action::Hold(Stage::Request));
    assert_eq!([1, 2].map(|id| proxy.produce(id)), ["hit", ""]);
    assert_eq!(proxy.handle(Input::ClientClosed { conn: CONN }), "");
    assert_eq!(proxy.release(), ">1 >2");
    assert_eq!([1, 2].map(|id| proxy.respond(id)), ["", "close-broker"]);
}

#[test]
fn delayed_response_keeps_later_ones_behind_it() {
    let mut proxy = Proxy::with(Action::Delay { stage: Stage::Response, by: Nanos(5) });
    assert_eq!([1, 2].map(|id| proxy.produce(id)), [">1", ">2"]);
    assert_eq!([1, 2].map(|id| proxy.respond(id)), ["hit", ""]);
    assert_eq!(proxy.reach_deadline(), "<1 <2");
    assert_eq!((proxy.now, proxy.machine.deadline()), (SimTime(5), None));
}

#[test]
fn killed_sender_loses_its_request_or_its_response() {
    let mut proxy = Proxy::with(on_sender(Stage::Request, ProcessFault::Kill));
    assert_eq!(proxy.produce(1), "hit Kill-7 close-client close-broker");

    let mut proxy = Proxy::with(on_sender(Stage::Response, ProcessFault::Kill));
    assert_eq!(proxy.produce(1), ">1");
    assert_eq!(proxy.respond(1), "hit Kill-7 close-client close-broker");

    let victim = Victim::Processes(vec![ProcId(8)]);
    let mut proxy = Proxy::with(Action::Process { stage: Stage::Request, fault: ProcessFault::Kill, victim });
    assert_eq!(proxy.produce(1), "hit Kill-8 >1");
}

#[test]
fn request_of_a_paused_sender_arrives_when_it_resumes() {
    for end in [Proxy::reach_deadline, Proxy::release] {
        let mut proxy = Proxy::with(on_sender(Stage::Request, ProcessFault::Pause(Nanos(5))));
        assert_eq!(proxy.produce(1), "hit Pause-7");
        assert_eq!(end(&mut proxy), "Resume-7 >1");
    }
}

#[test]
fn acks_0_has_no_response_to_act_on() {
    for (action, expected) in [
        (Action::Drop { stage: Stage::Response, close: true }, ">1"),
        (Action::Hold(Stage::Response), ">1"),
        (Action::Error(vec![ErrorCode::NOT_LEADER_OR_FOLLOWER]), "hit close-client close-broker"),
        (on_sender(Stage::Response, ProcessFault::Kill), "hit Kill-7 >1"),
    ] {
        assert_eq!(Proxy::with(action.clone()).send(produce(1, 0)), expected, "{action:?}");
    }
}

#[test]
fn response_that_never_comes_uses_up_no_hit() {
    let mut proxy = Proxy::with(Action::Drop { stage: Stage::Response, close: true });
    proxy.produce(1);
    assert_eq!(proxy.handle(Input::BrokerClosed { conn: CONN }), "close-client");
    let conn = ConnKey(2);
    proxy.handle(Input::Opened { conn, client: CLIENT, broker: 1 });
    proxy.handle(Input::Request { conn, frame: produce(2, 1) });
    assert_eq!(proxy.handle(Input::Response { conn, frame: response(2) }), "hit close-client close-broker");
}

#[test]
fn topic_is_found_by_its_id_and_in_a_fetch_session() {
    let mut rule = rule(ApiKey::Fetch, Action::Error(vec![ErrorCode::OFFSET_OUT_OF_RANGE]));
    (rule.filter.topic, rule.skip) = (Some("orders".to_owned()), 1);
    let mut proxy = Proxy::with_rule(rule);
    proxy.send(unprefixed(encode_request(12, 1, None, &MetadataRequest::default()).unwrap()));
    let topic = metadata_response::MetadataResponseTopic {
        name: Some("orders".into()),
        topic_id: TOPIC_ID,
        ..Default::default()
    };
    let metadata = MetadataResponse { topics: vec![topic], ..Default::default() };
    let frame = unprefixed(encode_response(ApiKey::Metadata, 12, 1, &metadata).unwrap());
    proxy.handle(Input::Response { conn: CONN, frame });

    let mut fetch = |id, session_epoch, topic_ids: &[Uuid]| {
        let partitions = vec![fetch_request::FetchPartition { partition: 4, ..Default::default() }];
        let topic = |id: &Uuid| fetch_request::FetchTopic {
            topic_id: *id,
            partitions: partitions.clone(),
            ..Default::default()
        };
        let request = FetchRequest {
            session_epoch,
            topics: topic_ids.iter().map(topic).collect(),
            ..Default::default()
        };
        let sent = proxy.send(unprefixed(encode_request(17, id, None, &request).unwrap()));
        if sent.starts_with('>') { proxy.respond(id) } else { sent }
    };
    assert_eq!(
        [fetch(2, 0, &[Uuid([1; 16])]), fetch(3, 0, &[TOPIC_ID]), fetch(4, 1, &[])],
        ["<2", "<3", "hit <4"]
    );
    let (_, response) = wire::frame::decode_response::<FetchRequest<'_>>(&proxy.last_response, 17).unwrap();
    let partition = &response.responses[0].partitions[0];
    assert_eq!((partition.partition_index, partition.error_code), (4, ErrorCode::OFFSET_OUT_OF_RANGE.0));
}

/// Returns a request whose lists are not empty: the longest that random small bytes decode to.
fn sample(api: ApiKey, version: i16) -> Rope {
    const TRIES: usize = 2_000;
    const LENGTH: usize = 160;
    /// The tries overlap, since drawing all their bytes takes half a minute without optimisation.
    const STRIDE: usize = 8;

    let flexible = api.is_flexible(version);
    let mut rng = derive(0, api.name());
    let byte = |_| if flexible { [0, 1, 1, 2][rng.below(4) as usize] } else { u8::from(rng.below(6) == 0) };
    let random: Vec<u8> = (0..TRIES * STRIDE + LENGTH).map(byte).collect();

    let samples = random.windows(LENGTH).step_by(STRIDE).filter_map(|bytes| {
        let mut request = AnyRequest::decode(api, version, &mut Reader::from_slice(bytes)).ok()?;
        if let AnyRequest::Produce(produce) = &mut request {
            produce.acks = 1;
        }
        if let AnyRequest::AlterReplicaLogDirs(moves) = &mut request {
            moves.dirs.iter_mut().flat_map(|dir| &mut dir.topics).for_each(|topic| topic.partitions.push(0));
        }
        encode_any_request(version, 1, None, &request).ok()
    });
    unprefixed(samples.max_by_key(Rope::len).unwrap_or_else(|| panic!("no sample of {api} {version}")))
}

#[test]
fn every_version_of_every_api_has_an_error_response() {
    let code = ErrorCode::INVALID_REQUEST;
    for api in client_apis().iter().copied().filter(|api| can_fail(*api)) {
        let versions = api.info().stable().unwrap();
        for version in versions.min..=versions.max {
            let mut proxy = Proxy::with_rule(rule(api, Action::Error(vec![code])));
            let has_no_place =
                matches!((api, version), (ApiKey::ElectLeaders, 0) | (ApiKey::DescribeLogDirs, ..3));
            let expected = if has_no_place { ">1" } else { "hit <1" };
            assert_eq!(proxy.send(sample(api, version)), expected, "{api} {version}");
            if has_no_place {
                continue;
            }
            let mut reader = Reader::new(&proxy.last_response);
            ResponseHeader::decode(&mut reader, api, version).unwrap();
            let response = AnyResponse::decode(api, version, &mut reader).unwrap();
            reader.finish().unwrap();
            assert!(
                format!("{response:?}").contains(&format!("error_code: {}", code.0)),
                "{version}: {response:?}"
            );
        }
    }
}

#[test]
fn request_gets_an_error_only_if_its_api_can() {
    assert!(
        all_errors().all(ErrorCode::is_error)
            && all_errors().any(|code| code == ErrorCode::REBOOTSTRAP_REQUIRED)
    );
    for api in client_apis().iter().copied().filter(|api| can_fail(*api)) {
        let request = sample(api, api.info().stable().unwrap().max);
        assert!(!can_return(api, ErrorCode::DUPLICATE_SEQUENCE_NUMBER));
        for code in all_errors() {
            let outputs = Proxy::with_rule(rule(api, Action::Error(vec![code]))).send(request.clone());
            assert!(can_return(api, code) || outputs.ends_with(">1"), "{api} {code}: {outputs}");
        }
    }
}

#[test]
fn error_after_an_append_replaces_only_successes() {
    let response = |id, errors: [ErrorCode; 2]| {
        use produce_response::*;
        let partitions =
            errors.map(|code| PartitionProduceResponse { error_code: code.0, ..Default::default() });
        let topic = TopicProduceResponse { partition_responses: partitions.into(), ..Default::default() };
        let response = ProduceResponse { responses: vec![topic], ..Default::default() };
        unprefixed(encode_response(ApiKey::Produce, 13, id, &response).unwrap())
    };
    let refused = ErrorCode::NOT_LEADER_OR_FOLLOWER;
    for code in [ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND, ErrorCode::REQUEST_TIMED_OUT] {
        let mut proxy = Proxy::with(Action::Error(vec![code]));
        for (id, own, outputs, seen) in [(1, refused, "<1", refused), (2, ErrorCode::NONE, "hit <2", code)] {
            assert_eq!(proxy.produce(id), format!(">{id}"));
            assert_eq!(
                proxy.handle(Input::Response { conn: CONN, frame: response(id, [refused, own]) }),
                outputs
            );
            assert_eq!(proxy.last_response, response(id, [refused, seen]));
        }
    }
}

#[test]
fn impossible_error_is_reported_once_and_uses_up_no_hit() {
    let mut proxy = Proxy::with(Action::Error(vec![ErrorCode::NOT_ENOUGH_REPLICAS]));
    assert_eq!(
        [(1, 1), (2, 0), (3, -1)].map(|(id, acks)| proxy.send(produce(id, acks))),
        ["(Kafka answers Produce with NOT_ENOUGH_REPLICAS only with acks=all) >1", ">2", "hit"]
    );
}

#[test]
fn commit_gets_the_error_of_its_group_protocol() {
    let codes = [ErrorCode::ILLEGAL_GENERATION, ErrorCode::STALE_MEMBER_EPOCH, ErrorCode::NOT_COORDINATOR];
    let [classic, consumer, no_member] = codes;
    for (version, member, epoch, expected) in [
        (9, "billing-3f2504e0-4f89-41d3-9a0c-0305e82c3301", 1, classic),
        (9, "3f2504e0-4f89-41d3-9a0c-0305e82c3301", 1, consumer),
        (9, "PyUE4E-JQdOaDAMF6CwzAQ", 1, consumer),
        (8, "PyUE4E-JQdOaDAMF6CwzAQ", 1, classic),
        (9, "has-sent-a-heartbeat", 1, classic),
        (9, "", -1, no_member),
    ] {
        let mut proxy = Proxy::with_rule(rule(ApiKey::OffsetCommit, Action::Error(codes.into())));
        let heartbeat = HeartbeatRequest { member_id: "has-sent-a-heartbeat".into(), ..Default::default() };
        proxy.send(unprefixed(encode_request(4, 1, None, &heartbeat).unwrap()));
        proxy.respond(1);
        let topic = offset_commit_request::OffsetCommitRequestTopic {
            partitions: vec![Default::default()],
            ..Default::default()
        };
        let commit = OffsetCommitRequest {
            member_id: member.into(),
            generation_id_or_member_epoch: epoch,
            topics: vec![topic],
            ..Default::default()
        };
        assert_eq!(proxy.send(unprefixed(encode_request(version, 2, None, &commit).unwrap())), "hit <2");
        let (_, response) =
            wire::frame::decode_response::<OffsetCommitRequest<'_>>(&proxy.last_response, version).unwrap();
        assert_eq!(ErrorCode(response.topics[0].partitions[0].error_code), expected, "{version} {member}");
    }
}

#[test]
fn errors_of_partitions_and_members_are_not_those_of_the_group() {
    use offset_fetch_request::*;
    let denied = ErrorCode::TOPIC_AUTHORIZATION_FAILED;
    let mut proxy = Proxy::with_rule(rule(ApiKey::OffsetFetch, Action::Error(vec![denied])));
    let topic = OffsetFetchRequestTopics { partition_indexes: vec![3], ..Default::default() };
    let group = OffsetFetchRequestGroup { topics: Some(vec![topic]), ..Default::default() };
    let fetch = OffsetFetchRequest { groups: vec![group], ..Default::default() };
    proxy.send(unprefixed(encode_request(9, 1, None, &fetch).unwrap()));
    let (_, response) =
        wire::frame::decode_response::<OffsetFetchRequest<'_>>(&proxy.last_response, 9).unwrap();
    let group = &response.groups[0];
    assert_eq!((group.error_code, group.topics[0].partitions[0].error_code), (0, denied.0));

    let unknown = ErrorCode::UNKNOWN_MEMBER_ID;
    let mut proxy = Proxy::with_rule(rule(ApiKey::LeaveGroup, Action::Error(vec![unknown])));
    let leave = LeaveGroupRequest { members: vec![Default::default()], ..Default::default() };
    proxy.send(unprefixed(encode_request(5, 1, None, &leave).unwrap()));
    let (_, response) =
        wire::frame::decode_response::<LeaveGroupRequest<'_>>(&proxy.last_response, 5).unwrap();
    assert_eq!((response.error_code, response.members[0].error_code), (0, unknown.0));
}

#[test]
fn missing_leader_is_an_error_of_each_partition() {
    use metadata_response::*;
    let response = |error_code, leader_id| {
        let partition = MetadataResponsePartition { error_code, leader_id, ..Default::default() };
        let topic = MetadataResponseTopic { partitions: vec![partition], ..Default::default() };
        let response = MetadataResponse { topics: vec![topic], ..Default::default() };
        unprefixed(encode_response(ApiKey::Metadata, 12, 1, &response).unwrap())
    };
    let code = ErrorCode::LEADER_NOT_AVAILABLE;
    let mut proxy = Proxy::with_rule(rule(ApiKey::Metadata, Action::Error(vec![code])));
    proxy.send(sample(ApiKey::Metadata, 12));
    proxy.handle(Input::Response { conn: CONN, frame: response(0, 2) });
    assert_eq!(proxy.last_response, response(code.0, -1));
}

/// Under any rules, the broker gets requests in order, the client gets a gapless prefix of its responses, each side is
/// closed at most once, and nothing remains once the rules have ended and the client has gone.
#[test]
fn random_rules_keep_the_order_of_a_connection() {
    for seed in 0..500 {
        let mut rng = derive(seed, "intercepts");
        let mut proxy = Proxy::default();
        proxy.handle(Input::Opened { conn: CONN, client: CLIENT, broker: 1 });
        let (mut sent, mut applied, mut answered, mut closes) = (0, Vec::new(), 0, Vec::new());
        let mut at_broker = std::collections::VecDeque::new();
        for round in 0..120 {
            let stage = [Stage::Request, Stage::Response][rng.below(2) as usize];
            let id = RuleId(rng.below(3) as u32);
            let outputs = match (round, rng.below(10)) {
                (40, _) => proxy.handle(Input::Control(Control::EndAll)),
                (..40, 0) => {
                    let action = match rng.below(8) {
                        0 => Action::Drop { stage, close: rng.below(2) == 0 },
                        1 => on_sender(stage, ProcessFault::Pause(Nanos(3))),
                        2 | 3 => Action::Hold(stage),
                        4 | 5 => Action::Delay { stage, by: Nanos(rng.below(9)) },
                        _ => Action::Error(vec![ErrorCode::NOT_ENOUGH_REPLICAS]),
                    };
                    let rule =
                        Rule { id, skip: rng.below(2), times: Some(2), ..rule(ApiKey::Produce, action) };
                    proxy.handle(Input::Control(Control::Add(Box::new(rule))))
                }
                (..40, 1) => proxy.handle(Input::Control(Control::End(id))),
                (..40, 2) if proxy.machine.deadline().is_some() => proxy.reach_deadline(),
                (..40, 3..7) => {
                    sent += 1;
                    proxy.produce(sent)
                }
                _ => at_broker.pop_front().map_or_else(String::new, |id| proxy.respond(id)),
            };
            for word in outputs.split(' ') {
                if let Some(id) = word.strip_prefix('>').map(|id| id.parse::<i32>().unwrap()) {
                    assert!(applied.last() < Some(&id) && closes.is_empty(), "seed {seed}");
                    applied.push(id);
                    at_broker.push_back(id);
                } else if let Some(id) = word.strip_prefix('<') {
                    answered += 1;
                    assert!(id == answered.to_string() && closes.is_empty(), "seed {seed}");
                } else if word.starts_with("close") {
                    closes.push(word.to_owned());
                }
            }
        }
        assert!(closes.len() == 2 || closes.is_empty() && answered == sent, "seed {seed}: {closes:?}");
        proxy.handle(Input::ClientClosed { conn: CONN });
        assert!(proxy.machine.connections.is_empty() && proxy.machine.deadline().is_none(), "seed {seed}");
    }
}

#[test]
fn proxy_is_idle_once_its_rules_are_used_up_and_hold_nothing() {
    let mut proxy = Proxy::with(Action::Hold(Stage::Response));
    assert!(!proxy.machine.is_idle());
    proxy.produce(1);
    assert!(!proxy.machine.is_idle(), "the rule waits for the response");
    proxy.respond(1);
    assert!(!proxy.machine.is_idle(), "the response is held");
    proxy.produce(2);
    assert_eq!(proxy.release(), "<1");
    assert!(proxy.machine.is_idle());
}

#[test]
fn fetch_session_that_began_earlier_is_evicted_if_a_rule_needs_its_topics() {
    let fetch = |id, session_epoch, topics| {
        let request = FetchRequest { session_id: 5, session_epoch, topics, ..Default::default() };
        unprefixed(encode_request(16, id, None, &request).unwrap())
    };
    let mut rule = rule(ApiKey::Fetch, Action::Hold(Stage::Request));
    rule.filter.topic = Some("orders".to_owned());
    let mut proxy = Proxy::with_rule(rule);
    let name = Some("orders".into());
    let topic = metadata_response::MetadataResponseTopic { name, topic_id: TOPIC_ID, ..Default::default() };
    proxy.machine.catch_up(&MetadataResponse { topics: vec![topic], ..Default::default() });

    assert_eq!(proxy.send(fetch(1, 40, Vec::new())), "<1");
    let (_, response) = wire::frame::decode_response::<FetchRequest<'_>>(&proxy.last_response, 16).unwrap();
    assert_eq!(ErrorCode(response.error_code), ErrorCode::FETCH_SESSION_ID_NOT_FOUND);
    let partitions = vec![fetch_request::FetchPartition::default()];
    let all = vec![fetch_request::FetchTopic { topic_id: TOPIC_ID, partitions, ..Default::default() }];
    assert_eq!(proxy.send(fetch(2, 0, all)), "hit");
}
