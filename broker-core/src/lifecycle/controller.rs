//! Registers a controller's endpoints and features in the metadata log (KIP-919).

use wire::error::ErrorCode;
use wire::messages::controller_registration_request::{Feature, Listener};
use wire::messages::{ControllerRegistrationRequest, ControllerRegistrationResponse};
use wire::sans_io::{Instant, Nanos};
use wire::{Message, Reader, Uuid};

use super::broker::latest_version;
use super::{Attempt, Next, backoff};
use crate::ctx::Ctx;
use crate::metadata::{MetadataImage, feature};
use crate::net::{Call, CallOutcome, LifecycleCall, Peer};

/// Maximum backoff between attempts.
const BACKOFF_MAX: Nanos = Nanos::from_secs(120);
/// 3.7-IV0, the first metadata version that supports controller registration.
const REGISTRATION_SUPPORTED: i16 = 15;

/// Kafka's `ControllerRegistrationManager`: retries until the metadata log contains this incarnation's
/// registration.
#[derive(Clone)]
pub struct ControllerRegistrar {
    incarnation_id: Uuid,
    registered: bool,
    supported: bool,
    attempt: Option<Attempt>,
    next_at: Option<Instant>,
    failures: u32,
}

impl ControllerRegistrar {
    pub fn new(incarnation_id: Uuid) -> ControllerRegistrar {
        ControllerRegistrar {
            incarnation_id,
            registered: false,
            supported: false,
            attempt: None,
            next_at: None,
            failures: 0,
        }
    }

    /// Handles a committed change to the features or to this controller's registration.
    pub fn on_metadata(&mut self, now: Instant, id: i32, image: &MetadataImage) {
        self.supported = image.features.metadata_version() >= REGISTRATION_SUPPORTED;
        let registration = image.controllers.get(&id);
        self.registered = registration.is_some_and(|r| r.incarnation_id == self.incarnation_id);
        if self.needs_registration() && self.attempt.is_none() && self.next_at.is_none() {
            self.next_at = Some(now);
        }
    }

    fn needs_registration(&self) -> bool {
        self.supported && !self.registered
    }

    /// Stops all communication with the active controller.
    pub fn stop(&mut self) {
        self.supported = false;
        self.attempt = None;
        self.next_at = None;
    }

    /// Returns the time at which [`ControllerRegistrar::on_timer`] must be called next.
    pub fn deadline(&self) -> Option<Instant> {
        match &self.attempt {
            Some(attempt) => attempt.due(),
            None => self.next_at,
        }
    }

    /// Sends the registration if it is due.
    pub fn on_timer(&mut self, ctx: &mut Ctx<'_>) {
        let now = ctx.now.mono;
        if self.attempt.is_none() && self.next_at.is_some_and(|at| at <= now) {
            self.next_at = None;
            if !self.needs_registration() {
                return;
            }
            self.attempt = Some(Attempt::new(now));
        }
        self.send_if_due(ctx);
    }

    fn send_if_due(&mut self, ctx: &mut Ctx<'_>) {
        let now = ctx.now.mono;
        let Some(attempt) = &mut self.attempt else { return };
        if attempt.due().is_none_or(|at| at > now) {
            return;
        }
        // No timeout: retry until an active controller is found.
        match attempt.next(now, ctx.net, None) {
            Next::Send(peer) => self.send(ctx, peer),
            Next::Wait | Next::Expired => {}
        }
    }

    fn send(&self, ctx: &mut Ctx<'_>, to: Peer) {
        let config = ctx.config;
        let listeners = config.advertised.iter().filter(|l| l.controller).map(|l| Listener {
            name: l.name.as_str().into(),
            host: (&*l.endpoint.host).into(),
            port: l.endpoint.port,
            security_protocol: config.security.named(&l.name).protocol.id(),
        });
        let features = feature::SUPPORTED.iter().map(|(name, range)| Feature {
            name: (*name).into(),
            min_supported_version: range.min,
            max_supported_version: range.max,
        });
        let request = ControllerRegistrationRequest {
            controller_id: config.node_id,
            incarnation_id: self.incarnation_id,
            zk_migration_ready: false,
            listeners: listeners.collect(),
            features: features.collect(),
        };
        let timeout = config.lifecycle.controller_socket_timeout;
        let call = Call::Lifecycle(LifecycleCall::RegisterController);
        let version = latest_version::<ControllerRegistrationRequest<'_>>();
        ctx.net.call(ctx.now, ctx.out, to, &request, version, timeout, call);
    }

    /// Handles the outcome of a registration request.
    pub fn handle_outcome(&mut self, ctx: &mut Ctx<'_>, outcome: CallOutcome) {
        let now = ctx.now.mono;
        let Some(attempt) = &mut self.attempt else { return };
        let CallOutcome::Response { body, version } = outcome else {
            attempt.failed(now);
            self.send_if_due(ctx);
            return;
        };
        let response = ControllerRegistrationResponse::decode(&mut Reader::new(&body), version);
        let error = response.map_or(ErrorCode::UNKNOWN_SERVER_ERROR, |r| ErrorCode(r.error_code));
        if error == ErrorCode::NOT_CONTROLLER {
            attempt.not_controller(now);
            return;
        }
        self.attempt = None;
        if error.is_error() {
            let wait = backoff::after_failures(self.failures, BACKOFF_MAX, ctx.rng);
            self.failures += 1;
            self.next_at = Some(now + wait);
        } else {
            self.failures = 0;
        }
    }
}
