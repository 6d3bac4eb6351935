//! Connection lifecycle: setup with ApiVersions, responses, throttling, disconnects and timeouts.

use alloc::format;

use wire::drive::{ConnError, ConnId, Instant};
use wire::error::ErrorCode;
use wire::messages::api_versions_request::ApiVersionsRequest;
use wire::{ApiKey, DecodeError, Reader, Rope};

use super::node::{InFlight, Kind, Node, State};
use super::throttle::throttle_time;
use super::{Done, NetworkClient, Outcome};
use crate::event::ClientEvent;
use crate::io::{Output, Outputs};

/// Client software name and version sent in ApiVersions.
const SOFTWARE: (&str, &str) = ("apache-kafka-java", "4.3.1");

impl<C> NetworkClient<C> {
    pub(super) fn position(&self, id: i32) -> Option<usize> {
        self.nodes.binary_search_by_key(&id, |node| node.id).ok()
    }

    fn with_connection(&self, conn: ConnId) -> Option<usize> {
        self.nodes.iter().position(|node| node.conn == Some(conn))
    }

    /// Syncs the nodes with the brokers in the metadata. Connections to removed brokers stay open until they
    /// break.
    #[cold]
    #[inline(never)]
    pub(super) fn take_nodes(&mut self) {
        self.metadata_version = self.metadata.version();
        for node in &mut self.nodes {
            node.known = false;
        }
        for broker in self.metadata.brokers() {
            match self.nodes.binary_search_by_key(&broker.id, |node| node.id) {
                Ok(at) => {
                    self.nodes[at].known = true;
                    self.nodes[at].endpoint = broker.endpoint.clone();
                }
                Err(at) => {
                    let backoffs = (self.settings.reconnect_backoff, self.settings.setup_timeout);
                    self.nodes
                        .insert(at, Node::new(broker.id, broker.endpoint.clone(), backoffs, &mut self.rng));
                }
            }
        }
        self.nodes.retain(|node| node.known || node.pinned || node.conn.is_some());
    }

    #[cold]
    #[inline(never)]
    pub(super) fn connect(&mut self, now: Instant, at: usize, out: &mut Outputs) {
        let node = &mut self.nodes[at];
        assert!(node.conn.is_none(), "a node has at most one connection");
        let conn = out.next_conn();
        node.connecting(now, conn);
        out.items.push(Output::Connect { conn, to: node.endpoint.clone() });
    }

    #[cold]
    #[inline(never)]
    pub(super) fn connected(&mut self, now: Instant, conn: ConnId, out: &mut Outputs) {
        let Some(at) = self.with_connection(conn) else { return };
        self.nodes[at].state = State::CheckingVersions;
        let latest = ApiKey::ApiVersions.info().stable().map_or(0, |range| range.max);
        self.ask_versions(now, at, latest, out);
    }

    fn ask_versions(&mut self, now: Instant, at: usize, version: i16, out: &mut Outputs) {
        let request = ApiVersionsRequest {
            client_software_name: SOFTWARE.0.into(),
            client_software_version: SOFTWARE.1.into(),
            ..ApiVersionsRequest::default()
        };
        let deadline = now + self.settings.request_timeout;
        self.transmit(now, at, &request, version, (deadline, Kind::Versions), out);
    }

    pub(super) fn frame(&mut self, now: Instant, conn: ConnId, frame: Rope, out: &mut Outputs) {
        let Some(at) = self.with_connection(conn) else { return };
        let node = &mut self.nodes[at];
        node.last_used = now;
        let correlation = Reader::new(&frame).i32().ok();
        let answers_first =
            node.in_flight.front().is_some_and(|first| Some(first.correlation) == correlation);
        if !answers_first {
            let text =
                format!("Node {} answered a request that was not sent; closing the connection", node.id);
            out.event(|| ClientEvent::Warning { text });
            return self.drop_connection(now, at, false, out);
        }
        let InFlight { correlation, key, version, kind, .. } = node.answered().expect("the oldest request in flight was checked above");
        if let Some(time) = throttle_time(&frame, key, version) {
            node.throttle(now, time);
            self.throttled = true;
        }
        match kind {
            Kind::Call(call) => {
                let outcome = Outcome::Answered(frame);
                let node = self.nodes[at].id;
                self.done.push_back(Done { call, node, key, version, correlation, outcome });
            }
            Kind::Metadata => self.metadata_answered(now, at, version, &frame, out),
            Kind::Versions => self.versions_answered(now, at, version, &frame, out),
        }
    }

    /// Unthrottles the brokers whose throttle time has expired.
    pub(super) fn end_throttles(&mut self, now: Instant) {
        self.throttled = false;
        for node in &mut self.nodes {
            self.throttled |= node.is_throttled(now);
        }
    }

    #[cold]
    #[inline(never)]
    fn versions_answered(&mut self, now: Instant, at: usize, version: i16, frame: &Rope, out: &mut Outputs) {
        match self.nodes[at].versions.take(frame, version) {
            Ok(ErrorCode::NONE) => {
                let told = self.nodes[at].versions.features;
                if told.epoch > self.features.epoch {
                    self.features = told;
                }
                self.nodes[at].is_ready(&mut self.rng);
            }
            Ok(ErrorCode::UNSUPPORTED_VERSION) if version > 0 => {
                let latest = self.nodes[at].versions.range(ApiKey::ApiVersions).map_or(0, |range| range.max);
                self.ask_versions(now, at, latest.clamp(0, version - 1), out);
            }
            Ok(error) => {
                let text =
                    format!("Received error {} from node {} to ApiVersions", error.name(), self.nodes[at].id);
                out.event(|| ClientEvent::Warning { text });
                self.drop_connection(now, at, false, out);
            }
            Err(error) => self.undecodable(now, at, "ApiVersions", &error, out),
        }
    }

    /// Closes the connection after a response could not be decoded.
    pub fn undecodable_answer(
        &mut self,
        now: Instant,
        id: i32,
        key: ApiKey,
        error: &DecodeError,
        out: &mut Outputs,
    ) {
        if let Some(at) = self.position(id) {
            self.undecodable(now, at, key.name(), error, out);
        }
    }

    pub(super) fn undecodable(
        &mut self,
        now: Instant,
        at: usize,
        api: &str,
        error: &DecodeError,
        out: &mut Outputs,
    ) {
        let text = format!("Node {} answered {api} with what cannot be read: {error}", self.nodes[at].id);
        out.event(|| ClientEvent::Warning { text });
        self.drop_connection(now, at, false, out);
    }

    #[cold]
    #[inline(never)]
    pub(super) fn closed(&mut self, now: Instant, conn: ConnId, why: ConnError, out: &mut Outputs) {
        let Some(at) = self.with_connection(conn) else { return };
        let node = &mut self.nodes[at];
        node.conn = None;
        if node.state == State::Connecting {
            let text = format!(
                "Connection to node {} ({}) could not be established ({why}). Node may not be available.",
                node.id, node.endpoint
            );
            out.event(|| ClientEvent::Warning { text });
        } else if self.metadata.is_bootstrap() {
            let text = format!("Bootstrap broker {} (id: {}) disconnected", node.endpoint, node.id);
            out.event(|| ClientEvent::Warning { text });
        }
        self.disconnected(now, at, false);
    }

    /// Closes a connection from this side.
    #[cold]
    #[inline(never)]
    pub(super) fn drop_connection(&mut self, now: Instant, at: usize, timed_out: bool, out: &mut Outputs) {
        if let Some(conn) = self.nodes[at].conn.take() {
            out.items.push(Output::Close { conn });
            self.disconnected(now, at, timed_out);
        }
    }

    /// Fails the requests in flight on a lost connection and requests a metadata update.
    fn disconnected(&mut self, now: Instant, at: usize, timed_out: bool) {
        let node = &mut self.nodes[at];
        node.disconnected(now, &mut self.rng);
        let mut metadata_lost = false;
        for InFlight { correlation, key, version, kind, .. } in core::mem::take(&mut node.in_flight) {
            match kind {
                Kind::Call(call) => {
                    let outcome = if timed_out { Outcome::TimedOut } else { Outcome::Disconnected };
                    self.done.push_back(Done { call, node: node.id, key, version, correlation, outcome });
                }
                Kind::Metadata => metadata_lost = true,
                Kind::Versions => {}
            }
        }
        if metadata_lost || self.metadata.next_update().is_some_and(|due| due <= now) {
            self.metadata.failed(now, &mut self.rng);
        }
        self.metadata.request_update();
    }

    #[inline(never)]
    pub(super) fn time_out(&mut self, now: Instant, out: &mut Outputs) {
        for at in 0..self.nodes.len() {
            let node = &self.nodes[at];
            if node.is_setup_overdue(now) {
                let text = format!(
                    "Disconnecting from node {} due to socket connection setup timeout. The timeout value is {} ms.",
                    node.id,
                    node.setup_timeout.as_millis()
                );
                out.event(|| ClientEvent::Warning { text });
                self.drop_connection(now, at, true, out);
            } else if node.is_request_overdue(now) {
                let text = format!("Disconnecting from node {} due to request timeout.", node.id);
                out.event(|| ClientEvent::Warning { text });
                self.drop_connection(now, at, true, out);
            } else if node.is_idle(now, self.settings.max_idle) {
                self.drop_connection(now, at, false, out);
            }
        }
        for node in &mut self.nodes {
            // An owner that still needs the connection will request it again.
            node.wanted &= node.is_blacked_out(now);
        }
    }
}
