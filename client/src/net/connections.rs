//! Connection lifecycle: setup with ApiVersions, responses, throttling, disconnects and timeouts.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;

use wire::error::ErrorCode;
use wire::messages::api_versions_request::ApiVersionsRequest;
use wire::sans_io::{ConnError, ConnId, Instant};
use wire::{ApiKey, DecodeError, Reader, Rope};

use super::node::{InFlight, Node, RequestKind, State};
use super::throttle::throttle_time;
use super::{Completion, NetworkClient, Outcome};
use crate::event::{ClientEvent, WarningKind};
use crate::io::{Output, Outputs};

/// Client software name and version sent in ApiVersions.
const SOFTWARE: (&str, &str) = ("apache-kafka-java", "4.3.1");

impl<C> NetworkClient<C> {
    pub(super) fn node_index(&self, id: i32) -> Option<usize> {
        self.nodes.binary_search_by_key(&id, |node| node.id).ok()
    }

    pub(super) fn index_of_connection(&self, conn: ConnId) -> Option<usize> {
        self.nodes.iter().position(|node| node.conn == Some(conn))
    }

    /// Syncs the nodes with the brokers in the metadata. Connections to removed brokers stay open until they
    /// break.
    #[cold]
    #[inline(never)]
    pub(super) fn update_nodes(&mut self) {
        self.metadata_version = self.metadata.version();
        for node in &mut self.nodes {
            node.known = false;
        }
        for broker in self.metadata.brokers() {
            match self.nodes.binary_search_by_key(&broker.id, |node| node.id) {
                Ok(index) => {
                    self.nodes[index].known = true;
                    self.nodes[index].endpoint = broker.endpoint.clone();
                }
                Err(index) => {
                    let backoffs = (self.settings.reconnect_backoff, self.settings.setup_timeout);
                    self.nodes.insert(
                        index,
                        Node::new(broker.id, broker.endpoint.clone(), backoffs, &mut self.rng),
                    );
                }
            }
        }
        let is_kept = |node: &Node<C>| node.pinned || self.keeps_removed_brokers && node.id >= 0;
        self.nodes.retain(|node| node.known || node.conn.is_some() || is_kept(node));
    }

    #[cold]
    #[inline(never)]
    pub(super) fn connect(&mut self, now: Instant, index: usize, out: &mut Outputs) {
        let node = &mut self.nodes[index];
        assert!(node.conn.is_none(), "a node has at most one connection");
        let conn = out.next_conn();
        node.on_connecting(now, conn);
        out.items.push(Output::Connect {
            conn,
            to: node.endpoint.clone(),
            tls: self.settings.security.tls.clone(),
        });
    }

    #[cold]
    #[inline(never)]
    pub(super) fn on_connected(&mut self, now: Instant, conn: ConnId, out: &mut Outputs) {
        let Some(index) = self.index_of_connection(conn) else { return };
        self.wakeup();
        self.start_session(index, conn, out);
        self.finish_connecting(now, index, out);
    }

    /// Ends the connection attempt and asks for the broker's versions, unless the login is still in progress.
    pub(super) fn finish_connecting(&mut self, now: Instant, index: usize, out: &mut Outputs) {
        let node = &mut self.nodes[index];
        let is_logging_in = node.session.as_ref().is_some_and(|session| !session.is_authenticated());
        if node.state != State::Connecting || is_logging_in {
            return;
        }

        node.state = State::CheckingVersions;
        let latest = ApiKey::ApiVersions.info().stable().map_or(0, |range| range.max);
        self.send_api_versions(now, index, latest, out);
    }

    fn send_api_versions(&mut self, now: Instant, index: usize, version: i16, out: &mut Outputs) {
        let request = ApiVersionsRequest {
            client_software_name: SOFTWARE.0.into(),
            client_software_version: SOFTWARE.1.into(),
            ..ApiVersionsRequest::default()
        };
        self.transmit(now, index, &request, version, RequestKind::Versions, out);
    }

    pub(super) fn received(&mut self, now: Instant, conn: ConnId, received: Rope, out: &mut Outputs) {
        let Some(index) = self.index_of_connection(conn) else { return };
        self.wakeup();
        let node = &mut self.nodes[index];
        node.last_used = now;
        if node.session.as_ref().is_some_and(|session| session.expects(&received)) {
            return self.on_sasl_response(now, index, conn, &received, out);
        }
        let correlation = Reader::new(&received).i32().ok();
        let matches_oldest =
            node.in_flight.front().is_some_and(|first| Some(first.correlation) == correlation);
        if !matches_oldest {
            let text =
                format!("Node {} answered a request that was not sent; closing the connection", node.id);
            out.event(|| ClientEvent::Warning { kind: WarningKind::Other, text });
            return self.drop_connection(now, index, false, out);
        }
        let InFlight { correlation, key, version, kind, .. } =
            node.pop_in_flight().expect("the oldest request in flight was checked above");
        node.last_request = Some(super::EndedRequest { api: key, at: now, is_answered: true });
        if let Some(time) = throttle_time(&received, key, version) {
            node.throttle(now, time);
            self.throttled = true;
        }
        match kind {
            RequestKind::Call(call) => {
                let outcome = Outcome::Response(received);
                let node = self.nodes[index].id;
                self.completions.push_back(Completion { call, node, key, version, correlation, outcome });
            }
            RequestKind::Metadata => self.handle_metadata_response(now, index, version, &received, out),
            RequestKind::Versions => self.handle_api_versions_response(now, index, version, &received, out),
        }
    }

    /// Unthrottles the brokers whose throttle time has expired, which ends a sleep.
    pub(super) fn end_throttles(&mut self, now: Instant) {
        self.throttled = false;
        for node in &mut self.nodes {
            if node.throttled_until.is_some_and(|until| until <= now) {
                self.sleeps_until = None;
            }
            self.throttled |= node.is_throttled(now);
        }
    }

    #[cold]
    #[inline(never)]
    fn handle_api_versions_response(
        &mut self,
        now: Instant,
        index: usize,
        version: i16,
        frame: &Rope,
        out: &mut Outputs,
    ) {
        match self.nodes[index].versions.update(frame, version) {
            Ok(ErrorCode::NONE) => {
                let reported = self.nodes[index].versions.features;
                if reported.epoch > self.features.epoch {
                    self.features = reported;
                }
                self.nodes[index].on_ready(&mut self.rng);
                self.authentication_failure = None;
            }
            Ok(ErrorCode::UNSUPPORTED_VERSION) if version > 0 => {
                let latest =
                    self.nodes[index].versions.range(ApiKey::ApiVersions).map_or(0, |range| range.max);
                self.send_api_versions(now, index, latest.clamp(0, version - 1), out);
            }
            Ok(error) => {
                let text = format!(
                    "Received error {} from node {} to ApiVersions",
                    error.name(),
                    self.nodes[index].id
                );
                out.event(|| ClientEvent::Warning { kind: WarningKind::Other, text });
                self.drop_connection(now, index, false, out);
            }
            Err(error) => self.close_undecodable(now, index, "ApiVersions", &error, out),
        }
    }

    /// Closes the connection after a response could not be decoded.
    pub fn on_decode_error(
        &mut self,
        now: Instant,
        id: i32,
        key: ApiKey,
        error: &DecodeError,
        out: &mut Outputs,
    ) {
        if let Some(index) = self.node_index(id) {
            self.close_undecodable(now, index, key.name(), error, out);
        }
    }

    pub(super) fn close_undecodable(
        &mut self,
        now: Instant,
        index: usize,
        api: &str,
        error: &DecodeError,
        out: &mut Outputs,
    ) {
        let text = format!("Node {} answered {api} with what cannot be read: {error}", self.nodes[index].id);
        out.event(|| ClientEvent::Warning { kind: WarningKind::Other, text });
        self.drop_connection(now, index, false, out);
    }

    #[cold]
    #[inline(never)]
    pub(super) fn on_closed(&mut self, now: Instant, conn: ConnId, reason: ConnError, out: &mut Outputs) {
        let Some(index) = self.index_of_connection(conn) else { return };
        let node = &mut self.nodes[index];
        node.conn = None;
        if node.state == State::Connecting && node.session.is_none() {
            let text = format!(
                "Connection to node {} ({}) could not be established ({reason}). Node may not be available.",
                node.id, node.endpoint
            );
            let kind = WarningKind::ConnectFailed { node: node.id, endpoint: node.endpoint.clone().into() };
            out.event(|| ClientEvent::Warning { kind, text });
        } else if self.metadata.is_bootstrap() {
            let text = format!("Bootstrap broker {} (id: {}) disconnected", node.endpoint, node.id);
            let kind =
                WarningKind::BootstrapDisconnected { node: node.id, endpoint: node.endpoint.clone().into() };
            out.event(|| ClientEvent::Warning { kind, text });
        }
        self.on_disconnected(now, index, false);
    }

    /// Closes a connection whose timer has expired.
    fn time_out(&mut self, now: Instant, index: usize, text: String, out: &mut Outputs) {
        let node = &self.nodes[index];
        let timer = Box::new(node.timer().expect("an overdue connection has a timer"));
        out.event(|| ClientEvent::Warning { kind: WarningKind::TimedOut { node: node.id, timer }, text });
        self.drop_connection(now, index, true, out);
    }

    /// Closes a connection from this side.
    #[cold]
    #[inline(never)]
    pub(super) fn drop_connection(&mut self, now: Instant, index: usize, timed_out: bool, out: &mut Outputs) {
        if let Some(conn) = self.nodes[index].conn.take() {
            out.items.push(Output::Close { conn });
            self.on_disconnected(now, index, timed_out);
        }
    }

    /// Fails the requests in flight on a lost connection and requests a metadata update.
    pub(super) fn on_disconnected(&mut self, now: Instant, index: usize, timed_out: bool) {
        let was_update_due = self.metadata.next_update().is_some_and(|due| due <= now);
        self.fail_requests(now, index, timed_out);
        if was_update_due {
            self.metadata.on_update_failed(now, &mut self.rng);
        }
        self.metadata.request_update();
    }

    /// Fails the requests in flight on a closed connection, and starts its reconnect backoff.
    pub(super) fn fail_requests(&mut self, now: Instant, index: usize, timed_out: bool) {
        self.wakeup();
        let node = &mut self.nodes[index];
        node.on_disconnected(now, &mut self.rng);
        for InFlight { correlation, key, version, kind, .. } in core::mem::take(&mut node.in_flight) {
            node.last_request = Some(super::EndedRequest { api: key, at: now, is_answered: false });
            match kind {
                RequestKind::Call(call) => {
                    let outcome = if timed_out { Outcome::TimedOut } else { Outcome::Disconnected };
                    self.completions.push_back(Completion {
                        call,
                        node: node.id,
                        key,
                        version,
                        correlation,
                        outcome,
                    });
                }
                RequestKind::Metadata => self.metadata.on_update_failed(now, &mut self.rng),
                RequestKind::Versions => {}
            }
        }
    }

    /// Closes the connections that are idle, or have a timeout that had expired by `expired_by`.
    #[inline(never)]
    pub(super) fn handle_timeouts(&mut self, now: Instant, expired_by: Instant, out: &mut Outputs) {
        for index in 0..self.nodes.len() {
            let node = &self.nodes[index];
            if node.is_setup_overdue(expired_by) {
                let text = format!(
                    "Disconnecting from node {} due to socket connection setup timeout. The timeout value is {} ms.",
                    node.id,
                    node.setup_timeout.as_millis()
                );
                self.time_out(now, index, text, out);
            } else if node.is_request_overdue(expired_by) {
                let text = format!("Disconnecting from node {} due to request timeout.", node.id);
                self.time_out(now, index, text, out);
            } else if node.is_idle(now, self.settings.max_idle) {
                self.drop_connection(now, index, false, out);
            }
        }
        for node in &mut self.nodes {
            // An owner that still needs the connection will request it again.
            node.connect_requested &= node.is_blacked_out(now);
        }
    }
}
