//! `GET /metrics` for Prometheus, and `GET /health` for probes.

use std::io;
use std::net::TcpListener;
use std::sync::Arc;

use hyper::StatusCode;
use hyper::http::request::Parts;
use server::Phase;
use server::metrics::{Source, page};

use crate::http::reply::{Body, Reply, RequestError, reply};
use crate::http::{Action, Limits, Server, require_get};

/// Serves only these two endpoints, without a token.
pub fn serve(listener: TcpListener, source: Arc<dyn Source>) -> io::Result<Server> {
    let router = move |head: &Parts| match head.uri.path() {
        "/metrics" => metrics(head, source.clone()),
        "/health" => health(head, &*source),
        _ => Err(RequestError::NotFound("/metrics, /health".to_owned())),
    };
    Server::start(listener, Limits::of_this_process(), Box::new(router))
}

pub(crate) fn metrics(head: &Parts, source: Arc<dyn Source>) -> Result<Action, RequestError> {
    require_get(head)?;
    Ok(Action::Run(Box::new(move |_| Ok(text(StatusCode::OK, page(&source.samples()))))))
}

/// Responds with status 200 if all nodes are serving, and lists each node's phase.
pub(crate) fn health(head: &Parts, source: &dyn Source) -> Result<Action, RequestError> {
    require_get(head)?;
    let phases = source.phases();
    let all_running = phases.iter().all(|(_, phase)| *phase == Phase::Running);
    let status = if all_running { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    Ok(Action::Reply(text(status, phases.iter().map(|(name, phase)| format!("{name} {phase}\n")).collect())))
}

fn text(status: StatusCode, text: String) -> Reply {
    reply(status, "text/plain; version=0.0.4; charset=utf-8", Body::Whole(Some(text.into())))
}
