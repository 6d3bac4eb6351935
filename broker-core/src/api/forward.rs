//! Forwarding of requests to the active controller in an Envelope (KIP-590), and automatic creation of topics
//! named in Metadata requests.
//!
//! Follows `ForwardingManager` and `AutoTopicCreationManager`. If the channel finds no active controller in
//! time, the client gets REQUEST_TIMED_OUT.

use alloc::borrow::Cow;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use bytes::Bytes;
use wire::error::ErrorCode;
use wire::frame::{RequestHeader, ResponseHeader, encode_request};
use wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use wire::messages::{CreateTopicsRequest, EnvelopeRequest, EnvelopeResponse};
use wire::sans_io::Nanos;
use wire::sorted::{SortedMap, SortedSet};
use wire::{ApiKey, Message, Reader, Rope};

use super::envelope::{encode_host, encode_principal};
use super::fail;
use crate::config::NodeConfig;
use crate::ctx::Ctx;
use crate::error::ApiError;
use crate::metadata::{GROUP_TOPIC, MetadataImage, TRANSACTION_TOPIC};
use crate::net::{Call, CallOutcome, ForwardCall, RequestToken};
use crate::{Principal, Requester};

/// CreateTopics version used for automatic topic creation.
const CREATE_TOPICS_VERSION: i16 = 7;

/// A coordinator's topic, created on first use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InternalTopic {
    /// `__consumer_offsets`.
    Offsets,
    /// `__transaction_state`.
    Transactions,
}

impl InternalTopic {
    /// Returns the topic name and the prefix of its broker settings.
    fn names(self) -> (&'static str, &'static str) {
        match self {
            InternalTopic::Offsets => (GROUP_TOPIC, "offsets.topic"),
            InternalTopic::Transactions => (TRANSACTION_TOPIC, "transaction.state.log"),
        }
    }

    /// Returns the topic's `compression.type`. Coordinators compress their own batches, or do not compress.
    fn compression(self) -> &'static str {
        match self {
            InternalTopic::Offsets => "producer",
            InternalTopic::Transactions => "uncompressed",
        }
    }
}

#[derive(Clone)]
enum Origin {
    /// A client that is waiting for the response, and its request with the header.
    Client(RequestToken, Bytes),
    /// The broker itself, auto-creating these topics.
    AutoCreation(Vec<String>),
}

/// Tracks the requests that this broker is forwarding to the controller.
#[derive(Clone, Default)]
pub struct Forwarder {
    pending: SortedMap<u64, Origin>,
    creating: SortedSet<String>,
    next_id: u64,
}

impl Forwarder {
    /// Forwards a client's request. `frame` holds its header and body.
    pub fn forward(&mut self, ctx: &mut Ctx<'_>, token: RequestToken, frame: &Rope) {
        let Some(client) = ctx.net.requester(token).cloned() else { return };
        let data = frame.to_bytes();
        let call = self.track(Origin::Client(token, data.clone()));
        send_envelope(ctx, &data, &client, call);
    }

    /// Sends CreateTopics for those of `names` whose creation is not already in progress. The controller checks the
    /// rights of `client`, or else those of this broker.
    pub fn create_topics(&mut self, ctx: &mut Ctx<'_>, names: &[Cow<'_, str>], client: Option<Requester>) {
        let mut new: Vec<String> = names.iter().map(|n| n.to_string()).collect();
        new.retain(|name| self.creating.insert(name.clone()));
        if new.is_empty() {
            return;
        }
        let topics = new.iter().map(|name| creatable_topic(ctx.config, name)).collect();
        // Without an authorizer only the principal matters, for its quota, and one path serves both cases.
        let client = match ctx.config.authorizer {
            Some(_) => client,
            None => {
                let principal = client.map_or(Principal::ANONYMOUS, |client| client.principal);
                Some(Requester { principal, host: "127.0.0.1".into() })
            }
        };
        self.create(ctx, new, topics, client);
    }

    /// Requests creation of a coordinator's topic, unless it exists or is being created. The broker count is
    /// left to the controller to check, because it also places replicas on fenced brokers.
    pub fn create_internal_topic(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, topic: InternalTopic) {
        let (name, _) = topic.names();
        if image.topics.topic_named(name).is_none() {
            self.create_topics(ctx, &[Cow::Borrowed(name)], None);
        }
    }

    fn create(
        &mut self,
        ctx: &mut Ctx<'_>,
        names: Vec<String>,
        topics: Vec<CreatableTopic<'_>>,
        client: Option<Requester>,
    ) {
        let request = CreateTopicsRequest {
            topics,
            timeout_ms: ctx.config.lifecycle.request_timeout.as_millis() as i32,
            ..CreateTopicsRequest::default()
        };
        let call = self.track(Origin::AutoCreation(names));
        let Some(client) = client else {
            return ctx.net.call_controller(ctx.now, ctx.out, &request, CREATE_TOPICS_VERSION, call);
        };

        let client_id = ctx.config.node_id.to_string();
        let frame = encode_request(CREATE_TOPICS_VERSION, 0, Some(&client_id), &request);
        let frame = frame.expect("topic names fit into a request");
        // Strip the size prefix: the Envelope carries the length of its request.
        let data = frame.slice(4, frame.len() - 4).to_bytes();
        send_envelope(ctx, &data, &client, call);
    }

    fn track(&mut self, origin: Origin) -> Call {
        let id = self.next_id;
        self.next_id += 1;
        self.pending.insert(id, origin);
        Call::Forward(ForwardCall { id })
    }

    /// Completes a request. A client gets the controller's response, or an error.
    pub fn handle_outcome(&mut self, ctx: &mut Ctx<'_>, call: ForwardCall, outcome: CallOutcome) {
        let (token, request) = match self.pending.remove(&call.id).expect("a request has one outcome") {
            Origin::Client(token, request) => (token, request),
            // If a topic was not created, the next request that needs it tries again.
            Origin::AutoCreation(names) => return self.creating.retain(|name| !names.contains(name)),
        };

        match unwrap_envelope(outcome) {
            Ok(response) => {
                // The broker enforces the throttle time that the controller returned
                // (`sendForwardedResponse`).
                if let Some(throttle) = throttle_time(token, &response) {
                    ctx.net.throttle(token, ctx.now.mono + throttle);
                }
                ctx.net.respond_bytes(ctx.out, token, Rope::from(response));
            }
            Err(error) => {
                let mut body = Reader::from_slice(&request);
                RequestHeader::decode(&mut body)
                    .expect("the header was decoded before the request was forwarded");
                let body = request.slice(body.position()..);
                fail(ctx, token, &Rope::from(body), &ApiError::with_default_message(error));
            }
        }
    }
}

/// Builds the CreateTopics entry for an auto-created topic
/// (`DefaultAutoTopicCreationManager.creatableTopic`).
fn creatable_topic(config: &NodeConfig, name: &str) -> CreatableTopic<'static> {
    let mut internal = [InternalTopic::Offsets, InternalTopic::Transactions].into_iter();
    if let Some(topic) = internal.find(|topic| topic.names().0 == name) {
        return creatable_internal_topic(config, topic);
    }
    // -1 leaves the choice to the controller, whose configuration may differ from this broker's.
    let given = |key: &str| if config.given.contains_key(key) { config.static_number(key) } else { -1 };
    let replicas = match config.release.controller_has_default_replicas {
        true => given("default.replication.factor"),
        false => config.static_number("default.replication.factor"),
    };
    CreatableTopic {
        name: Cow::Owned(name.to_string()),
        num_partitions: given("num.partitions") as i32,
        replication_factor: replicas as i16,
        ..CreatableTopic::default()
    }
}

fn creatable_internal_topic(config: &NodeConfig, topic: InternalTopic) -> CreatableTopic<'static> {
    let (name, prefix) = topic.names();
    let number = |key: &str| config.static_number(&alloc::format!("{prefix}.{key}"));
    let setting = |name: &'static str, value: String| CreatableTopicConfig {
        name: Cow::Borrowed(name),
        value: Some(Cow::Owned(value)),
    };
    let mut configs = alloc::vec![
        setting("cleanup.policy", "compact".into()),
        setting("compression.type", topic.compression().into()),
        setting("segment.bytes", number("segment.bytes").to_string()),
    ];
    if topic == InternalTopic::Transactions {
        configs.push(setting("min.insync.replicas", number("min.isr").to_string()));
        configs.push(setting("unclean.leader.election.enable", "false".into()));
    }
    CreatableTopic {
        name: Cow::Borrowed(name),
        num_partitions: number("num.partitions") as i32,
        replication_factor: number("replication.factor") as i16,
        configs,
        ..CreatableTopic::default()
    }
}

/// Sends a request, with its header, in the name of `client`.
fn send_envelope(ctx: &mut Ctx<'_>, request: &[u8], client: &Requester, call: Call) {
    let envelope = EnvelopeRequest {
        request_data: Cow::Borrowed(request),
        request_principal: Some(encode_principal(&client.principal).into()),
        client_host_address: encode_host(&client.host).into(),
    };
    ctx.net.call_controller(ctx.now, ctx.out, &envelope, 0, call);
}

/// Returns the response inside an Envelope, or the error for the client.
fn unwrap_envelope(outcome: CallOutcome) -> Result<Bytes, ErrorCode> {
    let (body, version) = match outcome {
        CallOutcome::Response { body, version } => (body, version),
        CallOutcome::TimedOut => return Err(ErrorCode::REQUEST_TIMED_OUT),
        CallOutcome::Disconnected => return Err(ErrorCode::UNKNOWN_SERVER_ERROR),
    };
    match EnvelopeResponse::decode(&mut Reader::new(&body), version) {
        Ok(EnvelopeResponse { error_code: 0, response_data: Some(data) }) => {
            Ok(Bytes::copy_from_slice(&data))
        }
        _ => Err(ErrorCode::UNKNOWN_SERVER_ERROR),
    }
}

/// Returns the throttle time of a controller response. In the APIs subject to the controller mutation quota
/// it is the first field, in versions that have it.
fn throttle_time(token: RequestToken, response: &[u8]) -> Option<Nanos> {
    let min_version = match token.key {
        ApiKey::CreateTopics => 2,
        ApiKey::DeleteTopics => 1,
        ApiKey::CreatePartitions => 0,
        _ => return None,
    };
    if token.version < min_version {
        return None;
    }
    let mut reader = Reader::from_slice(response);
    ResponseHeader::decode(&mut reader, token.key, token.version).ok()?;
    let ms = u64::try_from(reader.i32().ok()?).ok()?;
    (ms > 0).then(|| Nanos::from_millis(ms))
}
