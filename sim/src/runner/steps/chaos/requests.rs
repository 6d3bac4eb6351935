//! Generates the faults on single requests: one optional `intercept` for one client process or node, and its `release`.

use broker_core::raft::METADATA_TOPIC;
use scenario::fault::{AfterDrop, Fault, FaultKind, InterceptRule, Party, RequestAction, Times, When};
use scenario::{ClientKind, Duration, NodeDef};
use wire::sans_io::Nanos;
use wire::{ApiKey, ErrorCode};
use world::Between;
use world::intercept::{Api, NodeRole};
use world::rng::SimRng;

use super::draw::{Candidate, Draw};
use super::keep::FaultImpact;
use super::keys;

/// The APIs that a fault aims at. Those of one entry belong to one phase of a client, or replace each other.
type Apis = &'static [ApiKey];

const PRODUCING: &[Apis] =
    &[&[ApiKey::Produce], &[ApiKey::Produce], &[ApiKey::Metadata, ApiKey::InitProducerId]];
const FETCHING: &[Apis] = &[&[ApiKey::Fetch], &[ApiKey::ListOffsets, ApiKey::OffsetForLeaderEpoch]];
const MEMBERSHIP: &[Apis] = &[
    &[ApiKey::Heartbeat, ApiKey::ConsumerGroupHeartbeat],
    &[ApiKey::JoinGroup],
    &[ApiKey::SyncGroup],
    &[ApiKey::FindCoordinator, ApiKey::OffsetFetch],
];
const COMMITTING: &[Apis] = &[&[ApiKey::OffsetCommit], &[ApiKey::OffsetCommit]];
const TRANSACTIONS: &[Apis] = &[
    &[ApiKey::EndTxn],
    &[ApiKey::EndTxn],
    &[ApiKey::TxnOffsetCommit],
    &[ApiKey::AddPartitionsToTxn, ApiKey::AddOffsetsToTxn],
];

/// The requests of one entry go between the same roles. Replication is listed twice, so that it is drawn more often.
const BETWEEN_NODES: &[&[Api]] = &[
    &[Api::Kafka(ApiKey::Fetch)],
    &[Api::Kafka(ApiKey::Fetch), Api::Kafka(ApiKey::OffsetForLeaderEpoch)],
    &[Api::Kafka(ApiKey::AlterPartition)],
    &[Api::Kafka(ApiKey::BrokerHeartbeat), Api::Kafka(ApiKey::BrokerRegistration)],
    &[Api::MetadataFetch],
    &[Api::Kafka(ApiKey::Vote), Api::Kafka(ApiKey::BeginQuorumEpoch), Api::Kafka(ApiKey::EndQuorumEpoch)],
    &[Api::Kafka(ApiKey::WriteTxnMarkers), Api::Kafka(ApiKey::AddPartitionsToTxn)],
];

/// The time that a node may back off after a lost request, by which the fault outlasts its `release`.
const NODE_BACKOFF: Nanos = Nanos::from_secs(3);

fn apis_of(kind: &ClientKind) -> Vec<Apis> {
    match kind {
        ClientKind::Producer { .. } => PRODUCING.to_vec(),
        ClientKind::Consumer { group: None, .. } => FETCHING.to_vec(),
        ClientKind::Consumer { .. } => [FETCHING, MEMBERSHIP, COMMITTING].concat(),
        ClientKind::Transactional { .. } => [PRODUCING, FETCHING, MEMBERSHIP, TRANSACTIONS].concat(),
        ClientKind::Admin { .. } | ClientKind::Hostile { .. } | ClientKind::Mirror(_) => Vec::new(),
        ClientKind::Program(_) => [PRODUCING, FETCHING, MEMBERSHIP, COMMITTING, TRANSACTIONS].concat(),
    }
}

/// Returns errors that Kafka gives to a correct client for this API while leaders and coordinators move. A client is
/// expected to recover from each. The interceptor decides whether a request can get one, and whether it is applied.
fn transient_errors(api: ApiKey) -> Vec<ErrorCode> {
    use ErrorCode as E;
    let leader = [E::NOT_LEADER_OR_FOLLOWER, E::UNKNOWN_TOPIC_OR_PARTITION, E::KAFKA_STORAGE_ERROR];
    let epoch = [E::FENCED_LEADER_EPOCH, E::UNKNOWN_LEADER_EPOCH];
    let moved = [E::NOT_COORDINATOR, E::COORDINATOR_NOT_AVAILABLE];
    let loading = [E::COORDINATOR_LOAD_IN_PROGRESS];
    match api {
        ApiKey::Produce => [&leader[..], &[E::NOT_ENOUGH_REPLICAS, E::REQUEST_TIMED_OUT]].concat(),
        ApiKey::Fetch => [&leader[..], &epoch, &[E::FETCH_SESSION_ID_NOT_FOUND]].concat(),
        ApiKey::ListOffsets => [&leader[..], &epoch, &[E::OFFSET_NOT_AVAILABLE]].concat(),
        ApiKey::OffsetForLeaderEpoch => [&leader[..], &epoch].concat(),
        ApiKey::Metadata => vec![E::UNKNOWN_TOPIC_OR_PARTITION],
        ApiKey::FindCoordinator => vec![E::COORDINATOR_NOT_AVAILABLE],
        // While a coordinator loads, Kafka reports no error to Heartbeat.
        ApiKey::Heartbeat | ApiKey::SyncGroup => [&moved[..], &[E::REBALANCE_IN_PROGRESS]].concat(),
        ApiKey::AddPartitionsToTxn | ApiKey::AddOffsetsToTxn | ApiKey::EndTxn => {
            [&moved[..], &loading, &[E::CONCURRENT_TRANSACTIONS]].concat()
        }
        // A producer without a transactional id has no coordinator, but can wait for a block of producer ids.
        ApiKey::InitProducerId => loading.to_vec(),
        _ => [&moved[..], &loading].concat(),
    }
}

/// The random numbers of one slot, which are the same for all its candidates.
struct Numbers {
    apis: usize,
    variant: usize,
    skip: u64,
    times: u64,
    delay: Nanos,
}

impl Numbers {
    fn draw(rng: &mut SimRng) -> Numbers {
        let longest = [100, 2_000, 40_000][rng.below(3) as usize];
        Numbers {
            apis: rng.below(1 << 30) as usize,
            variant: rng.below(1 << 30) as usize,
            skip: rng.below(3),
            times: 1 + rng.below(4),
            delay: rng.between(Between { low: Nanos::from_millis(10), high: Nanos::from_millis(longest) }),
        }
    }
}

pub(super) fn candidates(draw: &Draw<'_>, rng: &mut SimRng, duration: Nanos) -> Vec<Candidate> {
    let numbers = Numbers::draw(rng);
    let name = format!("chaos-{}-{}", draw.runner.chaos_count, draw.slot.number);
    let clients = &draw.runner.scenario.clients;
    let processes: Vec<String> = clients.iter().flat_map(|client| client.processes()).collect();
    let candidate = |process: String| {
        let choices = apis_of(&clients.iter().find(|client| client.processes().contains(&process))?.kind);
        let apis = choices.get(numbers.apis % choices.len().max(1))?;
        let rule = intercept(draw.slot.kind, apis, &process, &numbers);
        let mut candidate = Candidate::of(&Fault::Intercept { name: name.clone(), rule }, duration);
        if draw.slot.kind == FaultKind::RequestKill {
            candidate.keys.push(keys::process(&process));
            candidate.recovery.recover.push(process);
        } else {
            candidate.keys.push(name.clone());
        }
        Some(candidate)
    };
    let running = draw.plan.order(draw.slot, &processes).into_iter().filter(|name| draw.is_running(name));
    running.filter_map(candidate).collect()
}

/// Returns a candidate for each sender. For `keep`, it counts as a slow link to all possible receivers.
pub(super) fn between_nodes(draw: &Draw<'_>, rng: &mut SimRng, duration: Nanos) -> Vec<Candidate> {
    // Most requests between nodes are rare, so the first one must not pass.
    let numbers = Numbers { skip: 0, ..Numbers::draw(rng) };
    let apis = BETWEEN_NODES[numbers.apis % BETWEEN_NODES.len()];
    let api_keys: Vec<ApiKey> = apis.iter().filter_map(|api| api.kafka()).collect();
    let (sender_role, receiver_role) = apis[0].node_roles().expect("nodes send these requests");
    let name = format!("chaos-{}-{}", draw.runner.chaos_count, draw.slot.number);

    let candidate = |sender: String| {
        let mut rule = intercept(draw.slot.kind, &api_keys, &sender, &numbers);
        rule.topic = (apis[0] == Api::MetadataFetch).then(|| METADATA_TOPIC.to_owned());

        let mut receivers = nodes_with(draw, receiver_role);
        receivers.retain(|receiver| *receiver != sender);
        let senders = [sender];
        (!receivers.is_empty()).then(|| Candidate {
            keys: keys::links(&senders, &receivers),
            impact: FaultImpact {
                separated: draw.separated_pairs(&senders, &receivers),
                duration: duration.0 + NODE_BACKOFF.0,
                ..FaultImpact::default()
            },
            ..Candidate::of(&Fault::Intercept { name: name.clone(), rule }, duration)
        })
    };
    let senders = draw.plan.order(draw.slot, &nodes_with(draw, sender_role));
    senders.into_iter().filter(|name| draw.is_running(name)).filter_map(candidate).collect()
}

fn nodes_with(draw: &Draw<'_>, role: NodeRole) -> Vec<String> {
    let has_role = |node: &&NodeDef| match role {
        NodeRole::Broker => node.broker,
        NodeRole::Controller => node.controller,
        NodeRole::Any => true,
    };
    draw.runner.scenario.cluster.nodes.iter().filter(has_role).map(|node| node.name.clone()).collect()
}

fn intercept(kind: FaultKind, apis: &[ApiKey], sender: &str, numbers: &Numbers) -> InterceptRule {
    let Numbers { variant, skip, times, delay, .. } = *numbers;
    let rule = |apis: &[ApiKey], action| {
        let names = apis.iter().map(|api| api.name()).collect();
        InterceptRule { skip, times: Times::Count(times), ..InterceptRule::next_of(names, sender, action) }
    };

    let is_late = variant % 2 == 1;
    match kind {
        FaultKind::RequestDrop | FaultKind::NodeRequestDrop => {
            let action = if is_late { RequestAction::DropResponse } else { RequestAction::DropRequest };
            let after_drop = if variant / 2 % 4 > 0 { AfterDrop::Close } else { AfterDrop::Silence };
            InterceptRule { after_drop, ..rule(apis, action) }
        }
        FaultKind::RequestDelay | FaultKind::NodeRequestDelay => {
            let action = if is_late { RequestAction::DelayResponse } else { RequestAction::Delay };
            rule(apis, action(Duration::from_millis(delay.as_millis())))
        }
        FaultKind::RequestKill => {
            let when = if is_late { When::After } else { When::Before };
            InterceptRule { times: Times::Count(1), ..rule(apis, RequestAction::Kill(Party::Sender, when)) }
        }
        _ => {
            let api = apis[variant % apis.len()];
            let errors = transient_errors(api);
            let error = errors[variant / apis.len() % errors.len()];
            assert!(world::intercept::can_return(api, error), "chaos draws only errors of the API");
            rule(&[api], RequestAction::Error(vec![error]))
        }
    }
}
