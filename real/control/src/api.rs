//! The endpoints of the control API.
//!
//! `docs/fixtures.md` introduces `steps`, `check`, `topics`, `state` and `events`. `docs/reference/json.md` has the
//! responses.
//!
//! - `POST /v1/check` takes `delivery`, `within`, `allow` and `html`. A delivery, or each in a list, needs `from` and
//!   `to`. It may have `guarantee` (such as `"exactly_once"`), `ordered`, `only`, `id` and `result_id`. The status is
//!   409 if the history has exceeded its limit.
//! - `POST /v1/produce` sends 1 to 10,000 `messages` to an existing `topic`, with `acks` of `"0"`, `"1"` or `"all"`
//!   (the default). Each may have `partition`, `key`, `value` and `headers`, a list of pairs. It never retries, and the
//!   status is 200 even if a message fails.
//! - `POST /v1/messages` reads the newest messages of a `topic` from the logs, up to about 16 MiB. It takes
//!   `partitions`, `before` (an offset), `limit` (10 for each partition) and `max_bytes` (256 for each key and value).
//! - `POST /v1/settings` returns the settings of a `topic`.
//! - `POST /v1/commands` runs a short command of `highwater ctl`, given as a list `words`.
//! - `GET /metrics` and `GET /health` need the API's token here. Messages and requests are counted only with
//!   `up --metrics`.
//! - `GET /v1/overview` supplies the live page, and may change in any release.
//!
//! # Errors
//!
//! | status | `kind` | cause |
//! | --- | --- | --- |
//! | 400 | `malformed` | The request is invalid, or its URL has a query string. |
//! | 401 | `unauthorized` | The token is missing or wrong. |
//! | 403 | `forbidden` | `Host` is not `127.0.0.1` or `localhost`, or `Origin` names another site. |
//! | 404 | `not_found` | There is no such endpoint. |
//! | 405 | `method_not_allowed` | The endpoint needs another method. |
//! | 408 | `timeout` | The headers or the body took more than five seconds to arrive. |
//! | 409 | `expectation` | An expectation did not hold. |
//! | 409 | `failed` | The request is not possible in the cluster's present state. |
//! | 413 | `too_large` | The body is larger than 1 MiB. |
//! | 422 | `unsupported` | Real nodes cannot do this. |
//! | 431 | `too_large` | The request line and headers are larger than 16 KiB. |
//! | 503 | `busy` | Too many requests are running. |
//! | 503 | `shutting_down` | The cluster is ending. |

use std::io;
use std::net::TcpListener;
use std::sync::Arc;

use hyper::http::request::Parts;
use hyper::{Method, StatusCode};
use live::session::check::{CheckError, CheckOptions};
use live::session::{Session, StepError, StepErrorKind};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::access::{Token, authorize};
use crate::http::reply::{self, Body, ErrorBody, Reply, RequestError, json_line};
use crate::http::{Action, Limits, Server, bind, require_get};
use crate::site::{self, Backend};
use crate::{commands, monitoring};

pub const STEPS: &str = "/v1/steps";
pub const TOPICS: &str = "/v1/topics";
pub const STATE: &str = "/v1/state";
pub const EVENTS: &str = "/v1/events";
pub const CHECK: &str = "/v1/check";
pub const COMMANDS: &str = "/v1/commands";
const OVERVIEW: &str = "/v1/overview";
const SETTINGS: &str = "/v1/settings";
const MESSAGES: &str = "/v1/messages";
const PRODUCE: &str = "/v1/produce";

/// Maximum number of events that wait for one reader.
const MAX_QUEUED_EVENTS: usize = 10_000;

/// The body of a request to [`COMMANDS`].
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Command {
    /// A verb and its arguments, such as `["kill", "broker-1"]`.
    pub words: Vec<String>,
}

/// The response from [`COMMANDS`].
#[derive(Debug, Serialize, Deserialize)]
pub struct CommandResponse {
    pub ok: bool,
    /// The status of the nodes and links after the command.
    pub text: String,
}

/// The response from [`CHECK`].
#[derive(Debug, Serialize, Deserialize)]
pub struct CheckResponse {
    pub ok: bool,
    pub exit_code: u8,
    pub text: String,
    pub report: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub html: Option<String>,
}

/// Handles a request, given its body.
type Endpoint = fn(&Session, &str) -> Result<Reply, RequestError>;

/// Serves the API of a session on a free port.
pub fn serve(session: Arc<Session>, token: Token) -> io::Result<Server> {
    let listener = bind(0)?;
    let port = listener.local_addr()?.port();
    let router = move |head: &Parts| {
        authorize(head, &token, port)?;
        route(head, session.clone())
    };
    Server::start(listener, Limits::of_this_process(), Box::new(router))
}

/// Serves the API of a session, and the live page at `/`.
pub fn serve_with_page(listener: TcpListener, session: Arc<Session>, token: Token) -> io::Result<Server> {
    site::serve(listener, token, Backend::Live, move |head| route(head, session.clone()))
}

fn route(head: &Parts, session: Arc<Session>) -> Result<Action, RequestError> {
    let (method, endpoint): (Method, Endpoint) = match head.uri.path() {
        "/metrics" => return monitoring::metrics(head, session.cluster().clone()),
        "/health" => return monitoring::health(head, &**session.cluster()),
        STEPS => (Method::POST, steps),
        TOPICS => (Method::POST, topics),
        CHECK => (Method::POST, check),
        COMMANDS => (Method::POST, command),
        STATE => (Method::GET, state),
        EVENTS => (Method::GET, events),
        OVERVIEW => (Method::GET, overview),
        SETTINGS => (Method::POST, settings),
        MESSAGES => (Method::POST, messages),
        PRODUCE => (Method::POST, produce),
        _ => {
            let paths = [
                STEPS, TOPICS, STATE, EVENTS, CHECK, COMMANDS, OVERVIEW, SETTINGS, MESSAGES, PRODUCE,
                "/metrics", "/health",
            ];
            return Err(RequestError::NotFound(paths.join(", ")));
        }
    };
    if method == Method::GET {
        require_get(head)?;
    } else if head.method != method {
        return Err(RequestError::MethodNotAllowed("POST"));
    }
    if head.uri.query().is_some_and(|query| !query.is_empty()) {
        return Err(RequestError::Query);
    }
    Ok(Action::Run(Box::new(move |body| endpoint(&session, &text(body)?))))
}

fn text(body: &[u8]) -> Result<String, RequestError> {
    user_files::decode(body).map_err(|error| RequestError::MalformedJson {
        message: error.problem.to_string(),
        line: error.line,
        column: error.column,
    })
}

fn parse<T: DeserializeOwned>(body: &str) -> Result<T, RequestError> {
    serde_json::from_str(body).map_err(|error| RequestError::MalformedJson {
        message: error.to_string(),
        line: error.line(),
        column: error.column().max(1),
    })
}

fn steps(session: &Session, body: &str) -> Result<Reply, RequestError> {
    Ok(step_reply(session.step(body)))
}

fn topics(session: &Session, body: &str) -> Result<Reply, RequestError> {
    Ok(step_reply(session.create_topic(body).map(|()| json!({ "ok": true }))))
}

fn step_reply(result: Result<impl Serialize, StepError>) -> Reply {
    let error = match result {
        Ok(outcome) => return reply::json(StatusCode::OK, &outcome),
        Err(error) => error,
    };
    let status = match error.kind {
        StepErrorKind::Malformed => StatusCode::BAD_REQUEST,
        StepErrorKind::Unsupported => StatusCode::UNPROCESSABLE_ENTITY,
        StepErrorKind::Expectation | StepErrorKind::Failed => StatusCode::CONFLICT,
        StepErrorKind::ShuttingDown => StatusCode::SERVICE_UNAVAILABLE,
    };
    reply::json(status, &ErrorBody::new(error))
}

fn state(session: &Session, _: &str) -> Result<Reply, RequestError> {
    Ok(reply::json(StatusCode::OK, &session.state()))
}

fn overview(session: &Session, _: &str) -> Result<Reply, RequestError> {
    Ok(reply::json(StatusCode::OK, &session.overview()))
}

fn settings(session: &Session, body: &str) -> Result<Reply, RequestError> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Query {
        topic: String,
    }
    let settings = session.topic_settings(&parse::<Query>(body)?.topic);
    Ok(step_reply(settings.map(|settings| json!({ "ok": true, "settings": settings }))))
}

fn messages(session: &Session, body: &str) -> Result<Reply, RequestError> {
    let partitions = session.messages(&parse(body)?);
    Ok(step_reply(partitions.map(|partitions| json!({ "ok": true, "partitions": partitions }))))
}

fn produce(session: &Session, body: &str) -> Result<Reply, RequestError> {
    Ok(step_reply(session.produce(&parse(body)?).map(|deliveries| {
        json!({ "ok": deliveries.iter().all(|delivery| delivery.error.is_none()), "deliveries": deliveries })
    })))
}

/// Subscribes before the response's head is sent, so a client that has the head misses no later event.
fn events(session: &Session, _: &str) -> Result<Reply, RequestError> {
    let (sender, receiver) = tokio::sync::mpsc::channel(MAX_QUEUED_EVENTS + 1);
    session.subscribe(move |event| {
        let has_room = sender.capacity() > 1;
        let line = if has_room { json_line(event) } else { json_line(&RequestError::SlowReader.body()) };
        sender.try_send(line).is_ok() && has_room
    });
    Ok(reply::reply(StatusCode::OK, "application/x-ndjson", Body::Stream(receiver)))
}

fn check(session: &Session, body: &str) -> Result<Reply, RequestError> {
    let outcome = match CheckOptions::parse(body).and_then(|options| session.check(&options)) {
        Ok(outcome) => outcome,
        Err(error) => return Ok(step_reply(Err::<(), _>(check_error(error)))),
    };
    let exit_code = outcome.report.verdict.exit_code();
    let response = CheckResponse {
        ok: exit_code == 0,
        exit_code,
        text: anstream::adapter::strip_str(&reports::terminal::render(&outcome.report)).to_string(),
        report: reports::json::document(&outcome.report),
        html: outcome.film.map(|film| page::page(&[&film], None)),
    };
    Ok(reply::json(StatusCode::OK, &response))
}

fn check_error(error: CheckError) -> StepError {
    let (kind, message) = match error {
        CheckError::Malformed { message, pointer, line, column, help } => {
            return StepError { kind: StepErrorKind::Malformed, message, pointer, line, column, help };
        }
        CheckError::Interrupted => (StepErrorKind::ShuttingDown, error.to_string()),
        _ => (StepErrorKind::Failed, error.to_string()),
    };
    StepError { kind, message, pointer: None, line: None, column: None, help: None }
}

fn command(session: &Session, body: &str) -> Result<Reply, RequestError> {
    let command: Command = parse(body)?;
    let words: Vec<&str> = command.words.iter().flat_map(|word| word.split_whitespace()).collect();
    let result = session.record_command(&words, || commands::execute(session.cluster(), &words));
    let text = result.map_err(|error| RequestError::Failed(error.to_string()))?;
    Ok(reply::json(StatusCode::OK, &CommandResponse { ok: true, text }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_utf8_is_located() {
        assert_eq!(text("\u{feff}{}".as_bytes()).unwrap(), "{}");
        let error = text(b"[\n\"\xc3\xa9\xff\"]").unwrap_err();
        assert!(matches!(error, RequestError::MalformedJson { line: 2, column: 3, .. }), "{error:?}");
    }
}
