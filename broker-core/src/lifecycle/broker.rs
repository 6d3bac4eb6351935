//! Broker lifecycle: registration, metadata catch-up, unfencing, heartbeats and controlled shutdown.

use alloc::string::String;
use alloc::vec::Vec;

use wire::error::ErrorCode;
use wire::messages::broker_registration_request::{Feature, Listener};
use wire::messages::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerRegistrationRequest, BrokerRegistrationResponse,
};
use wire::sans_io::{Instant, Nanos};
use wire::sorted::SortedMap;
use wire::{Message, Reader, Request, Uuid};

use crate::config::NodeConfig;
use crate::ctx::Ctx;
use crate::event::Event;
use crate::metadata::feature;
use crate::net::{Call, CallOutcome, ChannelId, LifecycleCall};

/// Maximum time that a controlled shutdown waits for the controller's approval (`KafkaBroker.shutdown`).
const CONTROLLED_SHUTDOWN_TIMEOUT: Nanos = Nanos::from_secs(300);
/// The time after which the replicas of a starting broker stop waiting for its registration.
const START_GRACE: Nanos = Nanos::from_millis(500);

/// Lifecycle state of a broker (Kafka's `BrokerState`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BrokerState {
    /// Registering and catching up with the cluster metadata.
    Starting,
    /// Caught up; loading logs and waiting to be unfenced.
    Recovery,
    /// Unfenced and serving requests.
    Running,
    /// Waiting for the controller to move partition leadership away.
    PendingControlledShutdown,
    /// No longer communicating with the controller.
    ShuttingDown,
}

/// A lifecycle transition that the node must act on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The broker is registered.
    Registered {
        /// The new broker epoch.
        epoch: i64,
    },
    /// The metadata image contains the broker's own registration, so its replicas may lead.
    CaughtUp,
    /// The broker was unfenced and serves requests.
    Unfenced,
    /// The broker may shut down: the controller approved, or the wait timed out.
    MayStop {
        /// True if the controller approved.
        granted: bool,
    },
    /// Registration timed out. The process must exit.
    RegistrationTimedOut,
    /// A log directory failure could not be reported to the controller in time. The process must exit.
    DirectoryFailureUnreported(Uuid),
}

/// The identifiers that a broker sends in its registration.
#[derive(Clone, Debug)]
pub struct Identity {
    pub cluster_id: String,
    /// Random id, generated at each start.
    pub incarnation_id: Uuid,
    /// Ids of the broker's log directories.
    pub directories: Vec<Uuid>,
    /// Broker epoch from the clean-shutdown marker, if there was one.
    pub previous_broker_epoch: Option<i64>,
}

#[derive(Clone, Copy)]
struct OfflineDirectory {
    /// True once a controller has acknowledged the failure.
    reported: bool,
    /// Deadline for reporting the failure.
    report_deadline: Instant,
}

/// `BrokerLifecycleManager`.
#[derive(Clone)]
pub struct BrokerLifecycle {
    identity: Identity,
    state: BrokerState,
    epoch: i64,
    registered: bool,
    ever_registered: bool,
    ready_to_unfence: bool,
    got_shutdown_response: bool,
    /// The error in the last response of the controller.
    last_error: ErrorCode,
    /// The number of requests that were refused or have timed out since the last success.
    failures: u32,
    offline: SortedMap<Uuid, OfflineDirectory>,
    /// Time of the next request to the controller.
    next_at: Option<Instant>,
    /// True if the state changed while a request was in flight, so the next request must be sent immediately.
    send_immediately: bool,
    is_in_flight: bool,
    /// The end of [`START_GRACE`], until it has passed.
    grace_ends: Option<Instant>,
    registration_deadline: Instant,
    shutdown_deadline: Option<Instant>,
    heartbeat_interval: Nanos,
}

impl BrokerLifecycle {
    /// Creates the lifecycle of a newly started broker, which registers immediately.
    pub fn new(config: &NodeConfig, identity: Identity, now: Instant) -> BrokerLifecycle {
        BrokerLifecycle {
            identity,
            state: BrokerState::Starting,
            epoch: -1,
            registered: false,
            ever_registered: false,
            ready_to_unfence: false,
            got_shutdown_response: false,
            last_error: ErrorCode::NONE,
            failures: 0,
            offline: SortedMap::new(),
            next_at: Some(now),
            send_immediately: false,
            is_in_flight: false,
            grace_ends: Some(now + START_GRACE),
            registration_deadline: now + config.lifecycle.registration_timeout,
            shutdown_deadline: None,
            heartbeat_interval: config.lifecycle.heartbeat_interval,
        }
    }

    pub fn state(&self) -> BrokerState {
        self.state
    }

    /// Returns the broker epoch, or -1 before registration.
    pub fn epoch(&self) -> i64 {
        self.epoch
    }

    /// Returns the error with which the controller refused the last registration or heartbeat.
    pub fn last_error(&self) -> Option<ErrorCode> {
        self.last_error.is_error().then_some(self.last_error)
    }

    /// Returns true if the start takes long, usually because the previous process still has its session.
    pub fn is_start_delayed(&self) -> bool {
        self.state == BrokerState::Starting && (self.failures > 0 || self.grace_ends.is_none())
    }

    /// Returns true from [`Progress::CaughtUp`] until [`BrokerLifecycle::set_ready_to_unfence`].
    pub fn awaits_replicas(&self) -> bool {
        self.state == BrokerState::Recovery && !self.ready_to_unfence
    }

    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Signals that the replicas have started, and schedules an immediate heartbeat that requests unfencing.
    pub fn set_ready_to_unfence(&mut self, now: Instant) {
        self.ready_to_unfence = true;
        self.schedule_at(now);
    }

    /// Asks the controller to move this broker's leadership away. [`Progress::MayStop`] follows. It is
    /// returned immediately if the broker is not running yet or controlled shutdown is disabled.
    pub fn start_controlled_shutdown(&mut self, ctx: &mut Ctx<'_>) -> Option<Progress> {
        match self.state {
            BrokerState::Running if ctx.config.lifecycle.controlled_shutdown_enable => {
                ctx.event(|| Event::ControlledShutdownStarted);
                self.state = BrokerState::PendingControlledShutdown;
                self.shutdown_deadline = Some(ctx.now.mono + CONTROLLED_SHUTDOWN_TIMEOUT);
                self.schedule_at(ctx.now.mono);
                None
            }
            BrokerState::PendingControlledShutdown | BrokerState::ShuttingDown => None,
            BrokerState::Starting | BrokerState::Recovery | BrokerState::Running => {
                Some(self.stop(ctx, false))
            }
        }
    }

    /// Records a log directory failure and schedules an immediate heartbeat to report it.
    pub fn directory_failed(&mut self, ctx: &Ctx<'_>, directory: Uuid) {
        let report_deadline = ctx.now.mono + ctx.config.lifecycle.log_dir_failure_timeout;
        self.offline.entry(directory).or_insert(OfflineDirectory { reported: false, report_deadline });
        if self.registered {
            self.schedule_at(ctx.now.mono);
        }
    }

    /// Returns the time at which [`BrokerLifecycle::on_timer`] must be called next.
    #[inline(always)]
    pub fn deadline(&self) -> Option<Instant> {
        if self.state == BrokerState::ShuttingDown {
            return None;
        }
        let registration = (!self.ever_registered).then_some(self.registration_deadline);
        let report_deadline = match self.offline.is_empty() {
            true => None,
            false => self.next_report_deadline(),
        };
        Instant::soonest([
            self.next_at,
            self.grace_ends,
            registration,
            self.shutdown_deadline,
            report_deadline,
        ])
    }

    /// Returns the earliest deadline for reporting a failed log directory to the controller.
    #[cold]
    fn next_report_deadline(&self) -> Option<Instant> {
        self.offline.values().filter(|d| !d.reported).map(|d| d.report_deadline).min()
    }

    /// Sends the request that is due and handles expired deadlines. `metadata_offset` is the offset of the
    /// last applied record.
    pub fn on_timer(&mut self, ctx: &mut Ctx<'_>, metadata_offset: i64) -> Option<Progress> {
        if self.state == BrokerState::ShuttingDown {
            return None;
        }
        let now = ctx.now.mono;
        if !self.ever_registered && self.registration_deadline <= now {
            return Some(Progress::RegistrationTimedOut);
        }
        if self.shutdown_deadline.is_some_and(|at| at <= now) {
            return Some(self.stop(ctx, false));
        }
        if let Some((id, _)) = self.offline.iter().find(|(_, d)| !d.reported && d.report_deadline <= now) {
            return Some(Progress::DirectoryFailureUnreported(*id));
        }

        self.grace_ends.take_if(|at| *at <= now);
        if self.next_at.take_if(|at| *at <= now).is_some() {
            self.is_in_flight = true;
            match self.registered {
                true => self.send_heartbeat(ctx, metadata_offset),
                false => self.send_registration(ctx),
            }
        }
        None
    }

    fn send_registration(&self, ctx: &mut Ctx<'_>) {
        let config = ctx.config;
        let listeners = config.advertised.iter().filter(|l| !l.controller).map(|l| Listener {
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
        let mut log_dirs = self.identity.directories.clone();
        log_dirs.sort_unstable();
        let request = BrokerRegistrationRequest {
            broker_id: config.node_id,
            cluster_id: self.identity.cluster_id.as_str().into(),
            incarnation_id: self.identity.incarnation_id,
            listeners: listeners.collect(),
            features: features.collect(),
            rack: config.rack.as_deref().map(Into::into),
            log_dirs,
            previous_broker_epoch: self.identity.previous_broker_epoch.unwrap_or(-1),
            ..BrokerRegistrationRequest::default()
        };
        send(ctx, &request, LifecycleCall::Register);
    }

    fn send_heartbeat(&self, ctx: &mut Ctx<'_>, metadata_offset: i64) {
        let request = BrokerHeartbeatRequest {
            broker_id: ctx.config.node_id,
            broker_epoch: self.epoch,
            current_metadata_offset: metadata_offset,
            want_fence: !self.ready_to_unfence,
            want_shut_down: self.state == BrokerState::PendingControlledShutdown,
            offline_log_dirs: self.offline.keys().copied().collect(),
            ..BrokerHeartbeatRequest::default()
        };
        send(ctx, &request, LifecycleCall::Heartbeat);
    }

    /// Handles the outcome of a registration or heartbeat request.
    pub fn handle_outcome(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: LifecycleCall,
        outcome: CallOutcome,
    ) -> Option<Progress> {
        let now = ctx.now.mono;
        if !core::mem::take(&mut self.is_in_flight) {
            // The broker has stopped meanwhile.
            return None;
        }
        let CallOutcome::Response { body, version } = outcome else {
            self.schedule_after_failure(ctx);
            return None;
        };

        let mut reader = Reader::new(&body);
        let decoded = match call {
            LifecycleCall::Register => {
                BrokerRegistrationResponse::decode(&mut reader, version).map(LifecycleResponse::Registration)
            }
            _ => BrokerHeartbeatResponse::decode(&mut reader, version).map(LifecycleResponse::Heartbeat),
        };
        let Ok(decoded) = decoded else {
            self.schedule_after_failure(ctx);
            return None;
        };

        let previous = core::mem::replace(&mut self.last_error, decoded.error());
        if decoded.error().is_error() {
            if call == LifecycleCall::Register && previous != decoded.error() {
                ctx.event(|| Event::Warning { text: describe_refusal(decoded.error()) });
            }
            self.schedule_after_failure(ctx);
            return None;
        }

        self.failures = 0;
        match decoded {
            LifecycleResponse::Registration(response) => {
                self.epoch = response.broker_epoch;
                self.registered = true;
                self.ever_registered = true;
                self.schedule_at(now);
                Some(Progress::Registered { epoch: self.epoch })
            }
            LifecycleResponse::Heartbeat(response) => self.on_heartbeat_response(ctx, &response),
        }
    }

    fn on_heartbeat_response(
        &mut self,
        ctx: &mut Ctx<'_>,
        response: &BrokerHeartbeatResponse,
    ) -> Option<Progress> {
        let now = ctx.now.mono;
        for directory in self.offline.values_mut() {
            directory.reported = true;
        }
        match self.state {
            BrokerState::Starting => {
                // The short interval speeds up startup when there is nothing to recover.
                self.schedule_after(now, Nanos::from_millis(10));
                if !response.is_caught_up {
                    return None;
                }
                self.state = BrokerState::Recovery;
                Some(Progress::CaughtUp)
            }
            BrokerState::Recovery => {
                self.schedule_after(now, self.heartbeat_interval);
                if response.is_fenced {
                    return None;
                }
                self.state = BrokerState::Running;
                Some(Progress::Unfenced)
            }
            BrokerState::Running => {
                self.schedule_after(now, self.heartbeat_interval);
                None
            }
            BrokerState::PendingControlledShutdown if response.should_shut_down => Some(self.stop(ctx, true)),
            BrokerState::PendingControlledShutdown => {
                // Send the second heartbeat early, in case leadership moves quickly.
                let first = !core::mem::replace(&mut self.got_shutdown_response, true);
                let wait = if first { Nanos::from_millis(50) } else { self.heartbeat_interval };
                self.schedule_after(now, wait);
                None
            }
            BrokerState::ShuttingDown => None,
        }
    }

    /// Stops all communication with the controller.
    fn stop(&mut self, ctx: &mut Ctx<'_>, granted: bool) -> Progress {
        if self.state == BrokerState::PendingControlledShutdown {
            ctx.event(|| Event::ControlledShutdownCompleted { granted });
        }
        self.state = BrokerState::ShuttingDown;
        self.is_in_flight = false;
        self.next_at = None;
        self.shutdown_deadline = None;
        ctx.net.shut_down_channel(ctx.now, ctx.out, ChannelId::Heartbeat);
        Progress::MayStop { granted }
    }

    fn schedule_at(&mut self, now: Instant) {
        if self.is_in_flight {
            self.send_immediately = true;
        } else {
            self.next_at = Some(now);
        }
    }

    fn schedule_after(&mut self, now: Instant, wait: Nanos) {
        let immediately = core::mem::take(&mut self.send_immediately);
        self.next_at = Some(if immediately { now } else { now + wait });
    }

    fn schedule_after_failure(&mut self, ctx: &mut Ctx<'_>) {
        let wait = ctx.net.retry_backoff(ChannelId::Heartbeat, self.failures);
        self.failures = self.failures.saturating_add(1);

        // Always wait after a failure, even if an immediate request was scheduled.
        self.send_immediately = false;
        self.schedule_after(ctx.now.mono, wait);
    }
}

fn describe_refusal(error: ErrorCode) -> String {
    let until = match error {
        ErrorCode::DUPLICATE_BROKER_REGISTRATION => ", until the session of the previous process has expired",
        _ => "",
    };
    alloc::format!("unable to register: the controller returns {}{until}", error.name())
}

enum LifecycleResponse {
    Registration(BrokerRegistrationResponse),
    Heartbeat(BrokerHeartbeatResponse),
}

impl LifecycleResponse {
    fn error(&self) -> ErrorCode {
        ErrorCode(match self {
            LifecycleResponse::Registration(r) => r.error_code,
            LifecycleResponse::Heartbeat(r) => r.error_code,
        })
    }
}

/// Sends the latest stable version of a request to the controller.
pub(super) fn send<'r, R: Request<'r>>(ctx: &mut Ctx<'_>, request: &R, call: LifecycleCall) {
    let version = R::KEY.info().stable().map_or(R::MAX_VERSION, |range| range.max);
    ctx.net.call_controller(ctx.now, ctx.out, request, version, Call::Lifecycle(call));
}
