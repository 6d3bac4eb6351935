//! Metadata refreshes: choosing a broker, sending the request and handling the response.

use alloc::boxed::Box;
use alloc::format;

use wire::error::ErrorCode;
use wire::frame::decode_response;
use wire::messages::describe_cluster_request::DescribeClusterRequest;
use wire::messages::describe_cluster_response::DescribeClusterResponse;
use wire::messages::metadata_request::MetadataRequest;
use wire::messages::metadata_response::{MetadataResponse, MetadataResponseBroker};
use wire::sans_io::Instant;
use wire::{ApiKey, Rope};

use super::node::{InFlight, RequestKind, State};
use super::sleep::CLOCK_RESOLUTION;
use super::{CONTROLLER_ENDPOINT_TYPE, Choice, NetworkClient};
use crate::error::ClientError;
use crate::event::{ClientEvent, WarningKind};
use crate::io::Outputs;
use crate::random::below;

/// The errors of DescribeCluster that no retry can mend (`RequestUtils.isFatalException`).
const FATAL_ERRORS: [ErrorCode; 3] = [
    ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
    ErrorCode::MISMATCHED_ENDPOINT_TYPE,
    ErrorCode::UNSUPPORTED_ENDPOINT_TYPE,
];

/// Converts a list of controllers to a Metadata response, so that the cache can treat them as brokers.
fn as_metadata<'a>(response: &'a DescribeClusterResponse<'_>) -> MetadataResponse<'a> {
    let node = |b: &'a wire::messages::describe_cluster_response::DescribeClusterBroker<'_>| {
        MetadataResponseBroker {
            node_id: b.broker_id,
            host: b.host.as_ref().into(),
            port: b.port,
            rack: b.rack.as_deref().map(Into::into),
        }
    };
    MetadataResponse {
        brokers: response.brokers.iter().map(node).collect(),
        cluster_id: Some(response.cluster_id.as_ref().into()),
        controller_id: response.controller_id,
        ..MetadataResponse::default()
    }
}

impl<C> NetworkClient<C> {
    /// Sends a metadata request if one is due and can be sent. Call this after taking the completions.
    #[inline]
    pub fn maybe_update_metadata(&mut self, now: Instant, out: &mut Outputs) {
        self.metadata_awaits_broker = false;
        if self.metadata.next_update().is_none_or(|due| due > now) {
            return;
        }
        self.update_metadata(now, out);
    }

    /// Takes the error of a refresh that retries will not mend, such as a broker's answer to a request for controllers.
    #[inline]
    pub fn take_fatal_metadata_error(&mut self) -> Option<Box<ClientError>> {
        self.fatal_metadata_error.take()
    }

    #[cold]
    #[inline(never)]
    fn update_metadata(&mut self, now: Instant, out: &mut Outputs) {
        self.metadata.record_attempt(now);
        let mut choice = self.choose_node(now);
        if matches!(choice, Choice::Unavailable) && self.settings.rebootstrap && !self.any_ready() {
            self.rebootstrap(out);
            self.metadata.record_attempt(now);
            choice = self.choose_node(now);
        }
        self.metadata_awaits_broker = !matches!(choice, Choice::Ready(_));
        match choice {
            Choice::Ready(at) => self.send_metadata_request(now, at, out),
            Choice::Connect(at) => self.connect(now, at, out),
            Choice::Connecting => {}
            Choice::Unavailable => {
                self.nodes.iter_mut().for_each(|node| node.connect_requested |= node.known)
            }
        }
    }

    fn send_metadata_request(&mut self, now: Instant, index: usize, out: &mut Outputs) {
        let id = self.nodes[index].id;
        let uses_controllers = self.metadata.uses_controllers();
        let key = if uses_controllers { ApiKey::DescribeCluster } else { ApiKey::Metadata };
        // The endpoint type exists only from version 1 of DescribeCluster (KIP-919).
        let Some(version) = self.version(id, key, i16::MAX).filter(|v| !uses_controllers || *v >= 1) else {
            let api = if uses_controllers { "DESCRIBE_CLUSTER" } else { "METADATA" };
            let error = ClientError::unsupported_version(format!("The node does not support {api}"));
            self.fatal_metadata_error = Some(Box::new(error));
            self.metadata.on_update_failed(now, &mut self.rng);
            return;
        };
        let timeout = self.request_timer(now);
        let frame = if uses_controllers {
            let request = DescribeClusterRequest {
                endpoint_type: CONTROLLER_ENDPOINT_TYPE,
                ..DescribeClusterRequest::default()
            };
            self.encode(version, &request, out)
        } else {
            self.encode(version, &self.metadata.request(version), out)
        };
        let correlation = self.correlation();
        let node = &mut self.nodes[index];
        node.on_sent(now, InFlight { correlation, key, version, timeout, kind: RequestKind::Metadata });
        node.transmit(now, frame, out);
        self.metadata.on_request_sent();
    }

    pub(super) fn choose_node(&mut self, now: Instant) -> Choice {
        let known = self.nodes.iter().filter(|node| node.known).count();
        if known == 0 {
            return Choice::Unavailable;
        }
        let skip = below(&mut self.rng, known as u64) as usize;
        let order =
            (0..self.nodes.len()).filter(|&index| self.nodes[index].known).cycle().skip(skip).take(known);
        let (mut ready, mut connecting, mut connect) = (None, false, None);
        for index in order {
            let node = &self.nodes[index];
            if node.can_send(self.settings.max_in_flight) {
                let load = node.in_flight.len();
                if ready.is_none_or(|(least, _)| load < least) {
                    ready = Some((load, index));
                }
            } else if matches!(node.state, State::Connecting | State::CheckingVersions) {
                connecting = true;
            } else if node.can_connect(now)
                && connect.is_none_or(|(last, _): (Option<Instant>, usize)| node.last_attempt < last)
            {
                connect = Some((node.last_attempt, index));
            }
        }
        match (ready, connect) {
            (Some((_, index)), _) => Choice::Ready(index),
            (None, _) if connecting => Choice::Connecting,
            (None, Some((_, index))) => Choice::Connect(index),
            (None, None) => Choice::Unavailable,
        }
    }

    fn any_ready(&self) -> bool {
        self.nodes.iter().any(|node| node.known && node.state == State::Ready)
    }

    /// Returns the time at which updates have failed for longer than `metadata.recovery.rebootstrap.trigger.ms`.
    #[inline]
    pub(super) fn rebootstrap_at(&self) -> Option<Instant> {
        self.metadata.rebootstrap_at().filter(|_| self.settings.rebootstrap).map(|at| at + CLOCK_RESOLUTION)
    }

    /// Gives up the connections to all known brokers, and bootstraps again (KIP-1102, `NetworkClient.handleRebootstrap`).
    #[cold]
    #[inline(never)]
    pub(super) fn disconnect_and_rebootstrap(&mut self, now: Instant, out: &mut Outputs) {
        for index in 0..self.nodes.len() {
            if self.nodes[index].known {
                self.drop_connection(now, index, false, out);
            }
        }
        self.rebootstrap(out);
    }

    fn rebootstrap(&mut self, out: &mut Outputs) {
        if self.metadata.is_bootstrap() {
            return self.metadata.reset_attempt();
        }
        out.event(|| ClientEvent::Warning { kind: WarningKind::Rebootstrap, text: "Rebootstrapping".into() });
        self.metadata.rebootstrap();
        self.update_nodes();
    }

    #[cold]
    #[inline(never)]
    pub(super) fn handle_metadata_response(
        &mut self,
        now: Instant,
        index: usize,
        version: i16,
        frame: &Rope,
        out: &mut Outputs,
    ) {
        if self.metadata.uses_controllers() {
            return self.handle_describe_cluster_response(now, index, version, frame, out);
        }
        match decode_response::<MetadataRequest>(frame, version) {
            Ok((_, response))
                if self.settings.rebootstrap && response.error_code == ErrorCode::REBOOTSTRAP_REQUIRED.0 =>
            {
                self.metadata.on_update_failed(now, &mut self.rng);
                self.disconnect_and_rebootstrap(now, out);
            }
            Ok((_, response)) => {
                self.metadata.handle_response(now, &response, &mut self.rng);
                self.sync_nodes();
            }
            Err(error) => {
                self.metadata.on_update_failed(now, &mut self.rng);
                self.close_undecodable(now, index, "Metadata", &error, out);
            }
        }
    }

    fn handle_describe_cluster_response(
        &mut self,
        now: Instant,
        index: usize,
        version: i16,
        frame: &Rope,
        out: &mut Outputs,
    ) {
        match decode_response::<DescribeClusterRequest>(frame, version) {
            Ok((_, response)) if response.error_code == 0 => {
                self.metadata.handle_response(now, &as_metadata(&response), &mut self.rng);
                self.sync_nodes();
            }
            Ok((_, response)) => {
                let error =
                    ClientError::from_code(ErrorCode(response.error_code), response.error_message.as_deref());
                if FATAL_ERRORS.contains(&error.code) {
                    let text = format!("Fatal error during metadata update: {error}");
                    out.event(|| ClientEvent::Warning { kind: WarningKind::Other, text });
                    self.fatal_metadata_error = Some(Box::new(error));
                }
                self.metadata.on_update_failed(now, &mut self.rng);
            }
            Err(error) => {
                self.metadata.on_update_failed(now, &mut self.rng);
                self.close_undecodable(now, index, "DescribeCluster", &error, out);
            }
        }
    }
}
