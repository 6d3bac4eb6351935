//! Metadata refreshes: choosing a broker, sending the request and handling the response.

use alloc::format;

use wire::drive::Instant;
use wire::frame::decode_response;
use wire::messages::describe_cluster_request::DescribeClusterRequest;
use wire::messages::describe_cluster_response::DescribeClusterResponse;
use wire::messages::metadata_request::MetadataRequest;
use wire::messages::metadata_response::{MetadataResponse, MetadataResponseBroker};
use wire::{ApiKey, Rope};

use super::node::{InFlight, Kind, State};
use super::{CONTROLLERS, Choice, NetworkClient};
use crate::backoff::below;
use crate::event::{ClientEvent, REBOOTSTRAPPING};
use crate::io::{Output, Outputs};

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
        self.metadata_waits = false;
        if self.metadata.next_update().is_none_or(|due| due > now) {
            return;
        }
        self.update_metadata(now, out);
    }

    #[cold]
    #[inline(never)]
    fn update_metadata(&mut self, now: Instant, out: &mut Outputs) {
        self.metadata.trying(now);
        if self.settings.rebootstrap && self.metadata.rebootstrap_at().is_some_and(|at| at <= now) {
            self.rebootstrap(out);
            self.metadata.trying(now);
        }
        let mut choice = self.choose(now);
        if matches!(choice, Choice::Nothing) && self.settings.rebootstrap && !self.any_ready() {
            self.rebootstrap(out);
            self.metadata.trying(now);
            choice = self.choose(now);
        }
        self.metadata_waits = !matches!(choice, Choice::Ready(_));
        match choice {
            Choice::Ready(at) => self.send_metadata_request(now, at, out),
            Choice::Connect(at) if !self.any_connecting() => self.connect(now, at, out),
            Choice::Connect(_) | Choice::Connecting => {}
            Choice::Nothing => self.nodes.iter_mut().for_each(|node| node.wanted |= node.known),
        }
    }

    fn send_metadata_request(&mut self, now: Instant, at: usize, out: &mut Outputs) {
        let id = self.nodes[at].id;
        let of_controllers = self.metadata.is_of_controllers();
        let key = if of_controllers { ApiKey::DescribeCluster } else { ApiKey::Metadata };
        // The endpoint type exists only from version 1 of DescribeCluster (KIP-919).
        let Some(version) = self.version(id, key, i16::MAX).filter(|v| !of_controllers || *v >= 1) else {
            self.metadata.failed(now, &mut self.rng);
            return;
        };
        let deadline = now + self.settings.request_timeout;
        let frame = if of_controllers {
            let request =
                DescribeClusterRequest { endpoint_type: CONTROLLERS, ..DescribeClusterRequest::default() };
            self.encode(version, &request, out)
        } else {
            self.encode(version, &self.metadata.request(version), out)
        };
        let correlation = self.correlation();
        let node = &mut self.nodes[at];
        node.sent(now, InFlight { correlation, key, version, deadline, kind: Kind::Metadata });
        let conn = node.conn.expect("a ready node has a connection");
        out.items.push(Output::Send { conn, frame });
        self.metadata.sent();
    }

    pub(super) fn choose(&mut self, now: Instant) -> Choice {
        let known = self.nodes.iter().filter(|node| node.known).count();
        if known == 0 {
            return Choice::Nothing;
        }
        let skip = below(&mut self.rng, known as u64) as usize;
        let order = (0..self.nodes.len()).filter(|&at| self.nodes[at].known).cycle().skip(skip).take(known);
        let (mut ready, mut connecting, mut connect) = (None, false, None);
        for at in order {
            let node = &self.nodes[at];
            if node.can_send(self.settings.max_in_flight) {
                let load = node.in_flight.len();
                if ready.is_none_or(|(least, _)| load < least) {
                    ready = Some((load, at));
                }
            } else if matches!(node.state, State::Connecting | State::CheckingVersions) {
                connecting = true;
            } else if node.can_connect(now)
                && connect.is_none_or(|(last, _): (Option<Instant>, usize)| node.last_attempt < last)
            {
                connect = Some((node.last_attempt, at));
            }
        }
        match (ready, connect) {
            (Some((_, at)), _) => Choice::Ready(at),
            (None, _) if connecting => Choice::Connecting,
            (None, Some((_, at))) => Choice::Connect(at),
            (None, None) => Choice::Nothing,
        }
    }

    fn any_ready(&self) -> bool {
        self.nodes.iter().any(|node| node.known && node.state == State::Ready)
    }

    fn any_connecting(&self) -> bool {
        self.nodes.iter().any(|node| matches!(node.state, State::Connecting | State::CheckingVersions))
    }

    fn rebootstrap(&mut self, out: &mut Outputs) {
        if self.metadata.is_bootstrap() {
            return self.metadata.give_up_trying();
        }
        out.event(|| ClientEvent::Warning { text: REBOOTSTRAPPING.into() });
        self.metadata.begin_again();
        self.take_nodes();
    }

    #[cold]
    #[inline(never)]
    pub(super) fn metadata_answered(
        &mut self,
        now: Instant,
        at: usize,
        version: i16,
        frame: &Rope,
        out: &mut Outputs,
    ) {
        if self.metadata.is_of_controllers() {
            return self.controllers_answered(now, at, version, frame, out);
        }
        match decode_response::<MetadataRequest>(frame, version) {
            Ok((_, response)) => {
                self.metadata.answered(now, &response, &mut self.rng);
                self.sync_nodes();
            }
            Err(error) => {
                self.metadata.failed(now, &mut self.rng);
                self.undecodable(now, at, "Metadata", &error, out);
            }
        }
    }

    fn controllers_answered(
        &mut self,
        now: Instant,
        at: usize,
        version: i16,
        frame: &Rope,
        out: &mut Outputs,
    ) {
        match decode_response::<DescribeClusterRequest>(frame, version) {
            Ok((_, response)) if response.error_code == 0 => {
                self.metadata.answered(now, &as_metadata(&response), &mut self.rng);
                self.sync_nodes();
            }
            Ok((_, response)) => {
                let text = response.error_message.as_deref().unwrap_or_default();
                let text = format!("Node {} does not tell of controllers: {text}", self.nodes[at].id);
                out.event(|| ClientEvent::Warning { text });
                self.metadata.failed(now, &mut self.rng);
            }
            Err(error) => {
                self.metadata.failed(now, &mut self.rng);
                self.undecodable(now, at, "DescribeCluster", &error, out);
            }
        }
    }
}
