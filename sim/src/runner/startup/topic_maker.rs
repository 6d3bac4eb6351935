//! Creates the declared ACLs and topics before step 0, with the requests that any admin client would send.

use std::any::Any;
use std::sync::Arc;

use broker_core::disk::Disk;
use broker_core::io::{Input, Listener, Output, Outputs};
use scenario::{Topic, TopicRequest, topic_requests};
use wire::acl::AclBinding;
use wire::messages::create_acls_request::{AclCreation, CreateAclsRequest};
use wire::messages::create_partitions_request::{
    CreatePartitionsAssignment, CreatePartitionsRequest, CreatePartitionsTopic,
};
use wire::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use wire::sans_io::{ConnError, ConnId, Endpoint, Instant, Now};
use wire::security::{AuthenticationError, ClientSession, Login, SessionContext};
use wire::{ApiKey, Rope};
use wire::{DecodeError, ErrorCode, frame};
use world::Machine;

const CREATE_TOPICS_VERSION: i16 = 7;
const CREATE_PARTITIONS_VERSION: i16 = 3;
const CREATE_ACLS_VERSION: i16 = 3;
const TIMEOUT_MS: i32 = 30_000;

/// The reason why the declared topics were not created.
#[derive(Clone, Debug, thiserror::Error)]
pub enum TopicError {
    #[error("topic {topic}: {}: {message}", code.name())]
    Refused { topic: String, code: ErrorCode, message: String },
    #[error("the declared ACLs were not created: {}", .0.name())]
    AclsRefused(ErrorCode),
    #[error("the response to {api} cannot be decoded: {error}")]
    Decode { api: ApiKey, error: DecodeError },
    #[error("no response to {api} from {broker}: {error}")]
    Connection { api: ApiKey, broker: Endpoint, error: ConnError },
    #[error("the user admin cannot log in to create the topics: {0}")]
    Authentication(AuthenticationError),
}

/// Connects to a broker and sends each request after the response to the previous one.
#[derive(Clone)]
pub struct TopicCreator {
    /// The ACLs, until they are created. They come first, since followers may need them to replicate.
    acls: Option<Arc<[AclBinding]>>,
    requests: Vec<TopicRequest>,
    /// Number of requests that have succeeded.
    completed: usize,
    to: Endpoint,
    started: bool,
    login: Option<Login>,
    session: Option<ClientSession>,
    /// The result; an error names the topic.
    pub done: Option<Result<(), TopicError>>,
}

impl TopicCreator {
    /// Creates a client that creates `acls` and `topics`, which must not both be empty, through the broker at `to`.
    pub fn new(
        acls: Option<Arc<[AclBinding]>>,
        topics: &[Topic],
        to: Endpoint,
        login: Option<Login>,
    ) -> TopicCreator {
        TopicCreator {
            acls,
            requests: topic_requests(topics),
            completed: 0,
            to,
            started: false,
            login,
            session: None,
            done: None,
        }
    }

    fn on_connected(&mut self, now: Now, conn: ConnId, out: &mut Outputs) {
        if let Some(login) = &self.login {
            let (session, frame) = ClientSession::start(login.mechanism(), "highwater");
            self.session = Some(session);
            out.items.push(Output::Send { conn, frame });
        }
        self.send_request(now, conn, out);
    }

    fn send_request(&mut self, now: Now, conn: ConnId, out: &mut Outputs) {
        let request = self.request();
        let frame = match &mut self.session {
            Some(session) => session.send(now.mono, request),
            None => Some(request),
        };
        out.items.extend(frame.map(|frame| Output::Send { conn, frame }));
    }

    fn on_sasl_response(&mut self, now: Now, conn: ConnId, frame: &Rope, out: &mut Outputs) {
        let (Some(session), Some(login)) = (&mut self.session, &mut self.login) else { return };
        // This client exists only in the simulator, so its nonce protects nothing.
        let cx = SessionContext { now: now.mono, login, fill_random: &mut |bytes| bytes.fill(1) };
        match session.on_response(cx, frame) {
            Ok(frames) => out.items.extend(frames.into_iter().map(|frame| Output::Send { conn, frame })),
            Err(error) => self.done = Some(Err(TopicError::Authentication(error))),
        }
    }

    fn request(&self) -> Rope {
        let (correlation_id, client_id) = (self.completed as i32 + 1, Some("highwater"));
        if let Some(acls) = &self.acls {
            let request = CreateAclsRequest { creations: acls.iter().map(acl_creation).collect() };
            let frame = frame::encode_request(CREATE_ACLS_VERSION, 0, client_id, &request);
            return frame.expect("the names of declared ACLs are short");
        }
        let frame = match &self.requests[self.completed] {
            TopicRequest::CreateTopics(topics) => {
                let topics = topics.iter().map(creatable_topic).collect();
                let request = CreateTopicsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only: false };
                frame::encode_request(CREATE_TOPICS_VERSION, correlation_id, client_id, &request)
            }
            TopicRequest::CreatePartitions { topic, count, assignment } => {
                let assign = |ids: &Vec<i32>| CreatePartitionsAssignment { broker_ids: ids.clone() };
                let assignments = assignment.as_ref().map(|all| all.iter().map(assign).collect());
                let topics =
                    vec![CreatePartitionsTopic { name: topic.as_str().into(), count: *count, assignments }];
                let request =
                    CreatePartitionsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only: false };
                frame::encode_request(CREATE_PARTITIONS_VERSION, correlation_id, client_id, &request)
            }
        };
        frame.expect("the request can be encoded in its fixed version")
    }

    /// Checks the response to the current request.
    ///
    /// After a change of the active controller, the broker forwards a request again, and the controller reports that
    /// its result exists already. That counts as success, since no other client creates topics yet.
    fn check_response(&self, frame: &Rope) -> Result<(), TopicError> {
        let check = |topic: &str, code: i16, message: Option<&str>, exists: ErrorCode| match ErrorCode(code) {
            code if code == ErrorCode::NONE || code == exists => Ok(()),
            code => {
                let message = message.unwrap_or(code.message()).to_owned();
                Err(TopicError::Refused { topic: topic.to_owned(), code, message })
            }
        };
        let unreadable = |error| TopicError::Decode { api: self.api(), error };
        if self.acls.is_some() {
            let (_, response) = frame::decode_response::<CreateAclsRequest<'_>>(frame, CREATE_ACLS_VERSION)
                .map_err(unreadable)?;
            let error = response
                .results
                .iter()
                .map(|result| ErrorCode(result.error_code))
                .find(|code| code.is_error());
            return error.map_or(Ok(()), |code| Err(TopicError::AclsRefused(code)));
        }
        match self.requests[self.completed] {
            TopicRequest::CreateTopics(_) => {
                let (_, response) =
                    frame::decode_response::<CreateTopicsRequest<'_>>(frame, CREATE_TOPICS_VERSION)
                        .map_err(unreadable)?;
                response.topics.iter().try_for_each(|t| {
                    check(&t.name, t.error_code, t.error_message.as_deref(), ErrorCode::TOPIC_ALREADY_EXISTS)
                })
            }
            TopicRequest::CreatePartitions { .. } => {
                let (_, response) =
                    frame::decode_response::<CreatePartitionsRequest<'_>>(frame, CREATE_PARTITIONS_VERSION)
                        .map_err(unreadable)?;
                response.results.iter().try_for_each(|t| {
                    check(&t.name, t.error_code, t.error_message.as_deref(), ErrorCode::INVALID_PARTITIONS)
                })
            }
        }
    }

    fn api(&self) -> ApiKey {
        if self.acls.is_some() {
            return ApiKey::CreateAcls;
        }
        match self.requests[self.completed] {
            TopicRequest::CreateTopics(_) => ApiKey::CreateTopics,
            TopicRequest::CreatePartitions { .. } => ApiKey::CreatePartitions,
        }
    }
}

fn acl_creation(AclBinding { pattern, entry }: &AclBinding) -> AclCreation<'_> {
    AclCreation {
        resource_type: pattern.resource_type.code(),
        resource_name: pattern.name.as_str().into(),
        resource_pattern_type: pattern.pattern_type.code(),
        principal: entry.principal.as_str().into(),
        host: entry.host.as_str().into(),
        operation: entry.operation.code(),
        permission_type: entry.permission.code(),
    }
}

fn creatable_topic(topic: &Topic) -> CreatableTopic<'_> {
    let assignments = topic.assignment.iter().flatten().enumerate().map(|(i, replicas)| {
        CreatableReplicaAssignment { partition_index: i as i32, broker_ids: replicas.clone() }
    });
    let configs = topic.config.iter().map(|(name, value)| CreatableTopicConfig {
        name: name.as_str().into(),
        value: Some(value.as_str().into()),
    });
    CreatableTopic {
        name: topic.name.as_str().into(),
        num_partitions: if topic.assignment.is_some() { -1 } else { topic.partitions },
        replication_factor: if topic.assignment.is_some() { -1 } else { topic.replication_factor },
        assignments: assignments.collect(),
        configs: configs.collect(),
    }
}

impl Machine for TopicCreator {
    fn handle(&mut self, now: Now, input: Input, _: &mut dyn Disk, out: &mut Outputs) {
        match input {
            Input::Timer if !self.started => {
                self.started = true;
                let conn = out.next_conn();
                out.items.push(Output::Connect { conn, to: self.to.clone() });
            }
            Input::Connected { conn } => self.on_connected(now, conn, out),
            Input::Frame { conn, frame } if self.session.as_ref().is_some_and(|it| it.expects(&frame)) => {
                self.on_sasl_response(now, conn, &frame, out);
            }
            Input::Frame { conn, frame, .. } => match self.check_response(&frame) {
                Ok(()) if self.completed + usize::from(self.acls.is_none()) < self.requests.len() => {
                    self.completed += usize::from(self.acls.take().is_none());
                    self.send_request(now, conn, out);
                }
                result => self.done = Some(result),
            },
            Input::ConnectFailed { reason, .. } | Input::Closed { reason, .. } if self.done.is_none() => {
                self.done = Some(Err(TopicError::Connection {
                    api: self.api(),
                    broker: self.to.clone(),
                    error: reason,
                }));
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Instant> {
        (!self.started).then_some(Instant(0))
    }

    fn listeners(&self) -> Vec<(u16, Listener)> {
        Vec::new()
    }

    fn box_clone(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }

    fn as_any(&self) -> &dyn Any {
        self
    }
}
