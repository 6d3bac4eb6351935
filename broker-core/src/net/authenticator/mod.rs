//! The server's side of SASL on one connection (`SaslServerAuthenticator`, `PlainSaslServer`; KIP-43, KIP-152, KIP-368).
//!
//! Every frame of a connection to a SASL listener passes its [`Authenticator`] first. Until an exchange has succeeded,
//! the only request that it lets through is ApiVersions.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use rand_core::Rng as _;
use wire::frame::{RequestHeader, encode_any_response, encode_response};
use wire::messages::*;
use wire::sans_io::{Instant, Nanos};
use wire::security::scram::{self, ScramError};
use wire::security::{Mechanism, Secret};
use wire::{ApiKey, DecodeError, ErrorCode, Message, Reader, Rope};

use crate::config::SaslConfig;
use crate::error::ApiError;
use crate::error::response::error_response;
use crate::metadata::SecurityImage;
use crate::{Principal, Rng};

/// A connection may start to re-authenticate at most this often.
const MIN_REAUTHENTICATION_INTERVAL: Nanos = Nanos::from_secs(1);

/// What the connection does with a frame.
pub(super) enum Verdict {
    /// The node handles it as a request.
    Pass,
    Respond(Rope),
    Authenticated {
        principal: Principal,
        response: Rope,
    },
    /// Authentication has failed. The response is sent and the connection closed at [`Authenticator::deadline`].
    Failed,
    /// The frame violates the protocol. The connection is closed without a response.
    Close(String),
}

/// What an authenticator needs from its node.
pub(super) struct Environment<'a> {
    pub now: Instant,
    /// The committed SCRAM credentials.
    pub image: &'a SecurityImage,
    pub rng: &'a mut Rng,
}

#[derive(Clone)]
enum State {
    /// Waiting for SaslHandshake, which one ApiVersions may precede.
    Handshake {
        has_versions: bool,
    },
    /// Waiting for a token. After SaslHandshake v0, tokens are `bare`: frames without a header.
    Token {
        mechanism: Mechanism,
        bare: bool,
        scram: Option<Box<scram::Server>>,
    },
    /// A re-authentication has named another mechanism. As in Kafka, the next frame fails it.
    OtherMechanism(Mechanism),
    Authenticated,
    Failed {
        response: Option<Rope>,
        reason: String,
    },
}

/// The result of the last successful exchange.
#[derive(Clone)]
struct Session {
    mechanism: Mechanism,
    user: String,
    expires_at: Option<Instant>,
}

#[derive(Clone)]
pub(super) struct Authenticator {
    config: Arc<SaslConfig>,
    state: State,
    session: Option<Session>,
    deadline: Option<Instant>,
    last_reauthentication: Option<Instant>,
}

/// A request's header, and a reader at its body.
struct Incoming<'a> {
    key: ApiKey,
    version: i16,
    correlation_id: i32,
    body: Reader<'a>,
}

impl<'a> Incoming<'a> {
    fn parse(frame: &'a Rope) -> Result<Incoming<'a>, String> {
        let mut body = Reader::new(frame);
        let header = RequestHeader::decode(&mut body).ok();
        let Some((key, header)) = header.and_then(|header| Some((header.key()?, header))) else {
            return Err(
                "Invalid request, potential reasons: kafka client configured with the wrong security \
                        protocol, it does not support KIP-43 or it is not a kafka client."
                    .into(),
            );
        };
        Ok(Incoming { key, version: header.api_version, correlation_id: header.correlation_id, body })
    }

    fn decode<M: Message<'a>>(&mut self) -> Result<M, String> {
        M::decode(&mut self.body, self.version).map_err(|error| self.malformed(&error))
    }

    fn malformed(&self, error: &DecodeError) -> String {
        format!("Error getting request for apiKey: {}, apiVersion: {}: {error}", self.key, self.version)
    }

    fn response<'r, M: Message<'r>>(&self, response: &M) -> Rope {
        encode_response(self.key, self.version, self.correlation_id, response)
            .expect("the request was decoded at this version, and the texts of SASL responses are short")
    }

    /// Returns the response with ILLEGAL_SASL_STATE, if the request's API can fail as a whole.
    fn refusal(&mut self, message: &str) -> Result<Option<Rope>, String> {
        let request =
            AnyRequest::decode(self.key, self.version, &mut self.body).map_err(|e| self.malformed(&e))?;
        let response = match request {
            AnyRequest::Metadata(_) => Some(AnyResponse::Metadata(MetadataResponse::default())),
            _ => {
                error_response(&request, self.version, &ApiError::new(ErrorCode::ILLEGAL_SASL_STATE, message))
            }
        };
        Ok(response
            .and_then(|response| encode_any_response(self.version, self.correlation_id, &response).ok()))
    }
}

impl Authenticator {
    pub(super) fn new(config: Arc<SaslConfig>, now: Instant) -> Authenticator {
        let (state, deadline) = (State::Handshake { has_versions: false }, Some(now + config.timeout));
        Authenticator { config, state, session: None, deadline, last_reauthentication: None }
    }

    /// Returns the size limit of frames until the first exchange has succeeded.
    pub(super) fn frame_limit(&self) -> Option<usize> {
        self.session.is_none().then_some(self.config.max_frame_bytes)
    }

    /// Returns the time at which the connection is closed, unless an exchange succeeds first.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Returns the last response and the reason for closing the connection at its deadline.
    pub(super) fn farewell(&self) -> (Option<Rope>, String) {
        match &self.state {
            State::Failed { response, reason } => {
                (response.clone(), format!("Failed authentication ({reason})"))
            }
            _ => {
                let ms = self.config.timeout.as_millis();
                (None, format!("not authenticated within socket.connection.setup.timeout.max.ms ({ms} ms)"))
            }
        }
    }

    pub(super) fn on_frame(&mut self, env: Environment<'_>, frame: &Rope) -> Verdict {
        let verdict = match self.state {
            State::Authenticated => self.on_request(env.now, frame),
            State::Failed { .. } => unreachable!("a connection stays muted after a failure"),
            _ if frame.len() > self.config.max_frame_bytes => {
                Ok(self.fail(env.now, None, "Failing SASL authentication due to invalid receive size".into()))
            }
            State::Handshake { has_versions } => self.before_handshake(env.now, frame, has_versions),
            State::Token { bare: true, .. } => Ok(self.on_bare_token(env, frame)),
            State::Token { bare: false, .. } => self.on_authenticate(env, frame),
            State::OtherMechanism(other) => {
                let reason = format!(
                    "SASL mechanism '{}' requested by client is not supported for re-authentication of mechanism '{}'",
                    other.name(),
                    self.session.as_ref().map_or("", |session| session.mechanism.name())
                );
                Ok(self.fail(env.now, None, reason))
            }
        };
        verdict.unwrap_or_else(Verdict::Close)
    }

    /// Handles a request of an authenticated connection.
    fn on_request(&mut self, now: Instant, frame: &Rope) -> Result<Verdict, String> {
        let key = Reader::new(frame).i16().ok().and_then(ApiKey::from_i16);
        let expires_at = self.session.as_ref().and_then(|session| session.expires_at);
        if key == Some(ApiKey::SaslHandshake)
            && expires_at.is_some()
            && self.last_reauthentication.is_none_or(|last| now.since(last) >= MIN_REAUTHENTICATION_INTERVAL)
        {
            (self.last_reauthentication, self.deadline) = (Some(now), Some(now + self.config.timeout));
            return self.on_handshake(now, Incoming::parse(frame)?);
        }
        if expires_at.is_some_and(|at| now > at) {
            return Err(
                "the session has expired (connections.max.reauth.ms) and was not re-authenticated".into()
            );
        }
        if !matches!(key, Some(ApiKey::SaslHandshake | ApiKey::SaslAuthenticate)) {
            return Ok(Verdict::Pass);
        }
        let message = "SaslAuthenticate request received after successful authentication";
        Incoming::parse(frame)?.refusal(message)?.map(Verdict::Respond).ok_or_else(|| message.into())
    }

    fn before_handshake(
        &mut self,
        now: Instant,
        frame: &Rope,
        has_versions: bool,
    ) -> Result<Verdict, String> {
        let mut request = Incoming::parse(frame)?;
        match request.key {
            ApiKey::SaslHandshake => self.on_handshake(now, request),
            ApiKey::ApiVersions if !has_versions => {
                // A request that gets an error may be repeated, for example at a lower version.
                let is_supported =
                    request.key.info().stable().is_some_and(|range| range.contains(request.version));
                let has_versions = is_supported && is_valid_api_versions(request.version, &request.decode()?);
                self.state = State::Handshake { has_versions };
                Ok(Verdict::Pass)
            }
            key => Err(format!("Unexpected Kafka request of type {key} during SASL handshake.")),
        }
    }

    fn on_handshake(&mut self, now: Instant, mut request: Incoming<'_>) -> Result<Verdict, String> {
        let wanted = request.decode::<SaslHandshakeRequest<'_>>()?.mechanism;
        let enabled = || self.config.mechanisms.iter().map(|(mechanism, _)| *mechanism);
        let mut response = SaslHandshakeResponse {
            error_code: 0,
            mechanisms: enabled().map(|it| it.name().into()).collect(),
        };
        let Some(mechanism) = enabled().find(|mechanism| mechanism.name() == wanted) else {
            response.error_code = ErrorCode::UNSUPPORTED_SASL_MECHANISM.0;
            // RFC 4422 limits names to 20 characters.
            let name: String = wanted.chars().take(20).flat_map(char::escape_debug).collect();
            return Ok(self.fail(
                now,
                Some(request.response(&response)),
                format!("Unsupported SASL mechanism {name}"),
            ));
        };
        self.state = match &self.session {
            Some(session) if session.mechanism != mechanism => State::OtherMechanism(mechanism),
            _ => State::Token { mechanism, bare: request.version == 0, scram: None },
        };
        Ok(Verdict::Respond(request.response(&response)))
    }

    fn on_bare_token(&mut self, mut env: Environment<'_>, frame: &Rope) -> Verdict {
        match self.evaluate(&mut env, &frame.to_bytes()) {
            Ok(token) => {
                let frame = [&(token.len() as u32).to_be_bytes()[..], &token].concat();
                self.respond(Bytes::from(frame).into())
            }
            Err(reason) => self.fail(env.now, None, reason),
        }
    }

    fn on_authenticate(&mut self, mut env: Environment<'_>, frame: &Rope) -> Result<Verdict, String> {
        let mut request = Incoming::parse(frame)?;
        if request.key != ApiKey::SaslAuthenticate {
            let reason =
                format!("Unexpected Kafka request of type {} during SASL authentication.", request.key);
            return Ok(self.fail(env.now, request.refusal(&reason)?, reason));
        }
        let token = request.decode::<SaslAuthenticateRequest<'_>>()?.auth_bytes;
        let mut response = SaslAuthenticateResponse::default();
        Ok(match self.evaluate(&mut env, &token) {
            Ok(token) => {
                response.auth_bytes = token.into();
                if let (State::Authenticated, Some(Session { expires_at: Some(at), .. })) =
                    (&self.state, &self.session)
                {
                    response.session_lifetime_ms = at.since(env.now).as_millis() as i64;
                }
                self.respond(request.response(&response))
            }
            Err(reason) => {
                response.error_code = ErrorCode::SASL_AUTHENTICATION_FAILED.0;
                // The message can quote a user's name, whose length the client chooses.
                response.error_message = Some(reason.chars().take(1000).collect::<String>().into());
                self.fail(env.now, Some(request.response(&response)), reason)
            }
        })
    }

    /// Evaluates a token, and returns the server's token or the message for the client.
    fn evaluate(&mut self, env: &mut Environment<'_>, token: &[u8]) -> Result<Vec<u8>, String> {
        let State::Token { mechanism, scram: server, .. } = &mut self.state else {
            unreachable!("a token follows a handshake")
        };
        let mechanism = *mechanism;
        let what = if self.session.is_some() { "re-authentication" } else { "authentication" };
        let message = |error: ScramError| match error {
            ScramError::OtherIdentity => error.to_string(),
            _ => format!(
                "Authentication failed during {what} due to invalid credentials with SASL mechanism {}",
                mechanism.name()
            ),
        };
        let (user, answer) = match (mechanism, server.take()) {
            (Mechanism::Plain, _) => (verify_plain(&self.config, token)?, String::new()),
            (Mechanism::Scram(_), Some(started)) => started.finish(token).map_err(message)?,
            (Mechanism::Scram(hash), None) => {
                let mut random = [0; 17];
                env.rng.fill_bytes(&mut random);
                let image = env.image;
                let find = |user: &str| image.scram.get(&(hash.id(), Arc::from(user)));
                let (started, answer) =
                    scram::Server::start(hash, token, &scram::random_text(random), find).map_err(message)?;
                *server = Some(Box::new(started));
                return Ok(answer.into());
            }
        };
        if let Some(Session { user: before, .. }) =
            self.session.as_ref().filter(|session| session.user != user)
        {
            return Err(format!(
                "Cannot change principals during re-authentication from User.{before}: User.{user}"
            ));
        }
        let lifetime =
            self.config.mechanisms.iter().find(|(it, _)| *it == mechanism).and_then(|(_, time)| *time);
        self.session = Some(Session { mechanism, user, expires_at: lifetime.map(|time| env.now + time) });
        (self.state, self.deadline) = (State::Authenticated, None);
        Ok(answer.into())
    }

    fn respond(&self, response: Rope) -> Verdict {
        match (&self.state, &self.session) {
            (State::Authenticated, Some(session)) => {
                Verdict::Authenticated { principal: Principal::user(&session.user), response }
            }
            _ => Verdict::Respond(response),
        }
    }

    /// Holds the response back for `connection.failed.authentication.delay.ms`, which slows down guessing.
    fn fail(&mut self, now: Instant, response: Option<Rope>, reason: String) -> Verdict {
        (self.state, self.deadline) =
            (State::Failed { response, reason }, Some(now + self.config.failure_delay));
        Verdict::Failed
    }
}

/// Verifies `IDENTITY\0USER\0PASSWORD`, and returns the user or the message for the client.
fn verify_plain(config: &SaslConfig, token: &[u8]) -> Result<String, String> {
    let fields: Vec<&[u8]> = token.split(|byte| *byte == 0).take(4).collect();
    let [identity, user, password] = fields[..] else {
        return Err(format!("Invalid SASL/PLAIN response: expected 3 tokens, got {}", fields.len()));
    };
    let name = String::from_utf8_lossy(user);
    let expected = config.plain_users.get(&*name);
    // An unknown user costs the same comparison as a known one.
    let is_valid = expected.unwrap_or(&Secret::default()).matches(password) & expected.is_some();
    let problem = if user.is_empty() {
        "username not specified"
    } else if password.is_empty() {
        "password not specified"
    } else if !is_valid {
        "Invalid username or password"
    } else if !identity.is_empty() && identity != user {
        "Client requested an authorization id that is different from username"
    } else {
        return Ok(name.into_owned());
    };
    Err(format!("Authentication failed: {problem}"))
}

/// Returns true if the name and version of the client's software are well-formed.
pub(crate) fn is_valid_api_versions(version: i16, request: &ApiVersionsRequest<'_>) -> bool {
    version < 3
        || is_valid_software(&request.client_software_name)
            && is_valid_software(&request.client_software_version)
}

/// `[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?`
fn is_valid_software(software: &str) -> bool {
    let edge = |b: Option<&u8>| b.is_some_and(u8::is_ascii_alphanumeric);
    let bytes = software.as_bytes();
    let inner = |b: &u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'.');
    edge(bytes.first()) && edge(bytes.last()) && bytes.iter().all(inner)
}

#[cfg(test)]
mod tests;
