//! Registers a controller's endpoints and features in the metadata log (KIP-919).

use wire::error::ErrorCode;
use wire::messages::controller_registration_request::{Feature, Listener};
use wire::messages::{ControllerRegistrationRequest, ControllerRegistrationResponse};
use wire::sans_io::Instant;
use wire::{Message, Reader, Uuid};

use super::broker::send;
use crate::ctx::Ctx;
use crate::metadata::{MetadataImage, feature};
use crate::net::{CallOutcome, ChannelId, LifecycleCall};

/// 3.7-IV0, the first metadata version that supports controller registration.
const REGISTRATION_SUPPORTED: i16 = 15;

/// Kafka's `ControllerRegistrationManager`: retries until the metadata log contains this incarnation's
/// registration.
#[derive(Clone)]
pub struct ControllerRegistrar {
    incarnation_id: Uuid,
    registered: bool,
    supported: bool,
    is_in_flight: bool,
    next_at: Option<Instant>,
    failures: u32,
}

impl ControllerRegistrar {
    pub fn new(incarnation_id: Uuid) -> ControllerRegistrar {
        ControllerRegistrar {
            incarnation_id,
            registered: false,
            supported: false,
            is_in_flight: false,
            next_at: None,
            failures: 0,
        }
    }

    /// Handles a committed change to the features or to this controller's registration.
    pub fn on_metadata(&mut self, now: Instant, id: i32, image: &MetadataImage) {
        self.supported = image.features.metadata_version() >= REGISTRATION_SUPPORTED;
        let registration = image.controllers.get(&id);
        self.registered = registration.is_some_and(|r| r.incarnation_id == self.incarnation_id);
        if self.needs_registration() && !self.is_in_flight && self.next_at.is_none() {
            self.next_at = Some(now);
        }
    }

    fn needs_registration(&self) -> bool {
        self.supported && !self.registered
    }

    /// Stops all communication with the active controller.
    pub fn stop(&mut self, ctx: &mut Ctx<'_>) {
        self.supported = false;
        self.next_at = None;
        ctx.net.shut_down_channel(ctx.now, ctx.out, ChannelId::ControllerRegistration);
    }

    /// Returns the time at which [`ControllerRegistrar::on_timer`] must be called next.
    pub fn deadline(&self) -> Option<Instant> {
        self.next_at
    }

    /// Sends the registration if it is due.
    pub fn on_timer(&mut self, ctx: &mut Ctx<'_>) {
        if self.next_at.take_if(|at| *at <= ctx.now.mono).is_some() && self.needs_registration() {
            self.is_in_flight = true;
            self.send_registration(ctx);
        }
    }

    fn send_registration(&self, ctx: &mut Ctx<'_>) {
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
        send(ctx, &request, LifecycleCall::RegisterController);
    }

    /// Handles the outcome of a registration request.
    pub fn handle_outcome(&mut self, ctx: &mut Ctx<'_>, outcome: CallOutcome) {
        self.is_in_flight = false;

        if let CallOutcome::Response { body, version } = outcome
            && let Ok(response) = ControllerRegistrationResponse::decode(&mut Reader::new(&body), version)
            && response.error_code == ErrorCode::NONE.0
        {
            self.failures = 0;
            return;
        }

        let pause = ctx.net.retry_backoff(ChannelId::ControllerRegistration, self.failures);
        self.failures = self.failures.saturating_add(1);
        self.next_at = Some(ctx.now.mono + pause);
    }
}
