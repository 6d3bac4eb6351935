//! Coordinator discovery: FindCoordinator to any broker, then a dedicated connection to the coordinator.

use alloc::format;
use alloc::string::ToString;
use alloc::vec;

use wire::ApiKey;
use wire::error::ErrorCode;
use wire::messages::find_coordinator_request::FindCoordinatorRequest;
use wire::sans_io::{Endpoint, Instant, Nanos};

use super::super::fetcher::transport_error;
use super::super::{Call, Consumer};
use super::Membership;
use crate::error::ClientError;
use crate::event::ClientEvent;
use crate::io::Outputs;
use crate::net::{Completion, Outcome, SendOptions};

/// First version that batches groups.
const FIRST_WITH_KEYS: i16 = 4;

/// The time after which a member of a classic group repeats a lookup that has no response, so that a silent broker
/// does not hold it up for `request.timeout.ms`.
///
/// Java's heartbeat thread discards the pending lookup whenever it gets the coordinator's lock
/// (`clearFindCoordinatorFuture`), and the application releases that lock between two polls. This is the time of two
/// polls, and longer than a lookup usually waits behind a Fetch.
const LOOKUP_REPEAT_INTERVAL: Nanos = Nanos::from_secs(1);

#[derive(Clone, Debug, Default)]
pub(in crate::consumer) struct CoordinatorLookup {
    /// Node id of the coordinator connection.
    pub node: Option<i32>,
    /// The time at which the request was sent whose response is awaited.
    sent_at: Option<Instant>,
    retry_at: Instant,
    failures: u32,
}

impl Consumer {
    /// Returns the coordinator if it is ready for requests. Otherwise starts to look it up or connect to it.
    pub(super) fn coordinator(&mut self, now: Instant, out: &mut Outputs) -> Option<i32> {
        let Some(node) = self.group_mut().lookup.node else {
            self.find_coordinator(now, out);
            return None;
        };
        if self.net.ready(now, node, out).is_ok() {
            return Some(node);
        }
        if self.net.is_unavailable(now, node) {
            self.on_coordinator_lost();
            self.find_coordinator(now, out);
        }
        None
    }

    /// Returns true if the coordinator is known. Otherwise starts to look it up.
    pub(super) fn ensure_coordinator_known(&mut self, now: Instant, out: &mut Outputs) -> bool {
        if let Some(node) = self.group_mut().lookup.node {
            if !self.net.is_unavailable(now, node) {
                return true;
            }
            self.on_coordinator_lost();
        }
        self.find_coordinator(now, out);
        false
    }

    pub(super) fn find_coordinator(&mut self, now: Instant, out: &mut Outputs) {
        let group = self.group_mut();
        if let Some(sent_at) = group.lookup.sent_at {
            if !matches!(&group.membership, Membership::Classic(classic) if classic.heartbeats_enabled) {
                return;
            }
            let repeat_at = sent_at + LOOKUP_REPEAT_INTERVAL;
            if repeat_at > now {
                return group.wake_at(repeat_at);
            }
        }
        if group.lookup.retry_at > now {
            return group.wake_at(group.lookup.retry_at);
        }
        let Some(node) = self.net.least_loaded(now, out) else { return };
        let Some(version) = self.net.version(node, ApiKey::FindCoordinator, i16::MAX) else {
            return self.fail(ClientError::unsupported_version("The node does not support FIND_COORDINATOR"));
        };
        let group = self.group_mut();
        group.lookup.sent_at = Some(now);
        group.wake_at(now + LOOKUP_REPEAT_INTERVAL);
        let id = group.id.clone();
        let request = match version >= FIRST_WITH_KEYS {
            true => FindCoordinatorRequest { coordinator_keys: vec![(&*id).into()], ..Default::default() },
            false => FindCoordinatorRequest { key: (&*id).into(), ..Default::default() },
        };
        self.net.send(now, node, &request, SendOptions::with_version(version), Call::FindCoordinator, out);
    }

    pub(in crate::consumer) fn on_find_coordinator_completed(
        &mut self,
        now: Instant,
        completion: &Completion<Call>,
        out: &mut Outputs,
    ) {
        let lookup = &mut self.group_mut().lookup;
        lookup.sent_at = None;
        // A lookup was repeated, and the other request has succeeded.
        if lookup.node.is_some() {
            return;
        }

        let Outcome::Response(frame) = &completion.outcome else {
            let error = transport_error(&completion.outcome);
            out.event(|| ClientEvent::RequestFailed { api: ApiKey::FindCoordinator, error });
            return self.on_coordinator_lookup_failed(now, error, out);
        };
        let response = match completion.decode::<FindCoordinatorRequest<'_>>(frame) {
            Ok(response) => response,
            Err(error) => {
                self.net.on_decode_error(now, completion.node, ApiKey::FindCoordinator, &error, out);
                return self.on_coordinator_lookup_failed(now, ErrorCode::NETWORK_EXCEPTION, out);
            }
        };
        let (node, host, port, code) = match response.coordinators.first() {
            Some(entry) => (entry.node_id, &entry.host, entry.port, entry.error_code),
            None => (response.node_id, &response.host, response.port, response.error_code),
        };
        let error = ErrorCode(code);
        if error != ErrorCode::NONE {
            out.event(|| ClientEvent::RequestFailed { api: ApiKey::FindCoordinator, error });
            return self.on_coordinator_lookup_failed(now, error, out);
        }
        // As in Kafka, an id that no broker has keeps this connection separate from the one for fetches.
        let id = i32::MAX - node.max(0);
        self.net.pin(now, id, Endpoint::new(host.as_ref(), port as u16), out);
        let retry = self.config.common.retry_backoff;
        let group = self.group.as_mut().expect("only a consumer with a group.id gets here");
        group.lookup.node = Some(id);
        // If the coordinator turns out to be unreachable, the next lookup backs off.
        group.lookup.retry_at =
            retry.pause(now, group.lookup.failures, &mut self.rng, &mut self.last_backoff);
        if let Membership::Classic(classic) = &mut group.membership {
            classic.session_deadline = now + self.config.session_timeout;
        }
        let _ = self.net.ready(now, id, out);
    }

    fn on_coordinator_lookup_failed(&mut self, now: Instant, error: ErrorCode, out: &mut Outputs) {
        let backoff = self.config.common.retry_backoff;
        let group = self.group.as_mut().expect("only a consumer with a group.id gets here");
        group.lookup.retry_at =
            backoff.pause(now, group.lookup.failures, &mut self.rng, &mut self.last_backoff);
        group.lookup.failures = group.lookup.failures.saturating_add(1);
        self.net.metadata.request_update();
        if error.retriable() {
            let failure = ClientError::from_code(error, None);
            return self.fail_unsent_commits(now, &failure, out);
        }
        let text = match error {
            // Java has the metadata first, so of a denied topic and a denied group it reports the topic.
            ErrorCode::GROUP_AUTHORIZATION_FAILED
                if self.net.metadata.topics().iter().any(|it| !it.resolved) =>
            {
                return;
            }
            ErrorCode::GROUP_AUTHORIZATION_FAILED => {
                Some(format!("Not authorized to access group: {}", self.group_mut().id))
            }
            _ => None,
        };
        let failure = ClientError::from_code(error, text.as_deref());
        self.fail_unsent_commits(now, &failure, out);
        self.fail(failure);
    }

    /// Resets the lookup backoff after a successful response.
    pub(super) fn on_coordinator_response(&mut self) {
        self.group_mut().lookup.failures = 0;
    }

    /// Forgets the coordinator after its connection was lost.
    pub(in crate::consumer) fn on_coordinator_lost(&mut self) {
        let finder = &mut self.group_mut().lookup;
        if finder.node.take().is_some() {
            finder.failures = finder.failures.saturating_add(1);
        }
    }

    /// Forgets the coordinator and closes its connection, after it has moved or stopped responding.
    pub(in crate::consumer) fn mark_coordinator_unknown(&mut self, now: Instant, out: &mut Outputs) {
        if let Some(node) = self.group_mut().lookup.node.take() {
            self.net.disconnect(now, node, out);
        }
    }

    /// Forgets the coordinator after a request got no response, and returns a retriable error.
    pub(super) fn coordinator_disconnected(&mut self, outcome: &Outcome) -> ClientError {
        self.on_coordinator_lost();
        let code = transport_error(outcome);
        ClientError { code, ..ClientError::disconnected(code.message().to_string()) }
    }
}
