//! The controller (KIP-500): manages brokers, topics, leaders and configurations, and writes its decisions to
//! the metadata log.
//!
//! Every controller node has a `Controller`; the one on the quorum leader is active. It applies records to a
//! private state as it appends them, so that each decision sees all earlier ones. Uncommitted records are
//! never visible outside: responses and events are held back until the commit. A controller that loses quorum
//! leadership discards its state and fails pending requests with NOT_CONTROLLER; their records may or may not
//! survive.
//!
//! The node drives it as follows:
//!
//! 1. [`Controller::activate`] when this node has won an election and has applied everything up to its epoch's start;
//! 2. [`Controller::handle_request`] for each request of the APIs in [`Controller::handles`];
//! 3. [`Controller::on_commit`] when the high watermark has moved, [`Controller::on_timer`] when
//!    [`Controller::deadline`] is due;
//! 4. [`Controller::resign`] when this node is no longer the leader.
//!
//! There is one module for each of Kafka's managers. Each adds methods to `State` that read the state and
//! return records and a response. [`partition_change`] and [`placement`] are pure functions.

mod acls;
pub mod bootstrap;
mod cluster_control;
mod configs;
mod features;
pub mod heartbeat;
pub mod index;
mod metadata_log;
pub mod partition_change;
pub mod placement;
pub(crate) mod quotas;
mod reassignment;
mod replication;
mod scram;
mod state;
mod topics;
mod transitions;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::codec::{DecodeError, Reader};
use wire::messages::{AnyRequest, AnyResponse};
use wire::records::{MetadataRecord, NoOpRecord};
use wire::sans_io::{Instant, Nanos};
use wire::timer::Timer;
use wire::{ApiKey, ErrorCode, Rope};

pub use self::cluster_control::PRODUCER_ID_BLOCK_SIZE;
use self::index::PartitionIndex;
pub use self::metadata_log::MetadataLog;
use self::state::{Env, State};
pub use self::transitions::{partition_changed, record_event};
use crate::api::fail;
use crate::config::{Dynamic, NodeConfig};
use crate::ctx::Ctx;
use crate::error::ApiError;
use crate::error::response::error_response;
use crate::event::{ChangeReason, Event, FenceReason};
use crate::metadata::MetadataImage;
use crate::net::{Peer, RequestToken};
use crate::quota::clients::MutationQuota;
use crate::raft::{AppendError, AppendedAt};

/// Maximum number of records in one batch of the metadata log.
const MAX_RECORDS_PER_BATCH: usize = 10_000;
/// Delay before a periodic task runs again when it has work left.
const IMMEDIATE_RETRY_DELAY: Nanos = Nanos::from_millis(10);

/// Result of a controller operation (Kafka's `ControllerResult`).
struct ControllerResult {
    records: Vec<MetadataRecord>,
    /// `None` for operations that no request triggered.
    response: Option<AnyResponse<'static>>,
    /// Reason reported in partition change events.
    reason: ChangeReason,
    /// Reason reported in the event if a broker is fenced.
    fence: FenceReason,
    /// True if the previous incarnation of a re-registering broker shut down cleanly.
    clean_shutdown: bool,
    /// A broker that is in controlled shutdown as of the last of these records.
    controlled_shutdown: Option<i32>,
    /// End of the throttle, if the client exceeded its quota.
    throttled_until: Option<Instant>,
}

impl ControllerResult {
    fn new(records: Vec<MetadataRecord>, response: AnyResponse<'static>) -> ControllerResult {
        ControllerResult { response: Some(response), ..ControllerResult::without_response(records) }
    }

    /// Creates the result of an operation that has no response, such as a periodic task.
    fn without_response(records: Vec<MetadataRecord>) -> ControllerResult {
        ControllerResult {
            records,
            response: None,
            reason: ChangeReason::AlterPartition,
            fence: FenceReason::Requested,
            clean_shutdown: true,
            controlled_shutdown: None,
            throttled_until: None,
        }
    }
}

/// A request that is being handled.
#[derive(Clone)]
struct PendingRequest {
    token: RequestToken,
    /// Kept because the error response depends on the items in the request.
    body: Rope,
}

#[derive(Clone)]
struct DeferredResponse {
    /// The offset that has to be committed.
    offset: i64,
    pending: PendingRequest,
    response: AnyResponse<'static>,
    throttled_until: Option<Instant>,
}

/// Deadlines of the periodic tasks. `None` means that the task is not scheduled.
#[derive(Clone, Copy)]
struct PeriodicTasks {
    fence_stale_broker: Instant,
    write_no_op: Option<Instant>,
    balance_leaders: Option<Instant>,
    elect_unclean: Option<Instant>,
}

impl PeriodicTasks {
    fn new(now: Instant, config: &NodeConfig) -> PeriodicTasks {
        PeriodicTasks {
            fence_stale_broker: now + fence_period(config),
            write_no_op: config.metadata.max_idle_interval.map(|idle| now + idle),
            balance_leaders: None,
            elect_unclean: None,
        }
    }

    /// Schedules the elections that are not scheduled. Before Kafka 4.0, a partition must need them
    /// (`maybeScheduleNextBalancePartitionLeaders`).
    fn schedule_elections(&mut self, now: Instant, config: &NodeConfig, index: &PartitionIndex) {
        let is_periodic = config.release.has_periodic_elections;
        if self.balance_leaders.is_none()
            && config.controller.auto_leader_rebalance
            && (is_periodic || index.imbalanced().next().is_some())
        {
            self.balance_leaders = Some(now + config.controller.leader_imbalance_check_interval);
        }
        if self.elect_unclean.is_none() && (is_periodic || !index.leaderless().is_empty()) {
            self.elect_unclean = Some(now + config.controller.unclean_leader_election_interval);
        }
    }

    fn next(&self) -> Instant {
        let optional = [self.write_no_op, self.balance_leaders, self.elect_unclean].into_iter().flatten();
        optional.fold(self.fence_stale_broker, Instant::min)
    }
}

/// Sessions are checked eight times per session timeout, so a dead broker is fenced at most an eighth late.
fn fence_period(config: &NodeConfig) -> Nanos {
    Nanos(config.controller.session_timeout.0 / 8).max(Nanos::from_millis(1))
}

#[derive(Clone)]
struct Active {
    epoch: i32,
    state: State,
    deferred: VecDeque<DeferredResponse>,
    events: VecDeque<(i64, Event)>,
    last_appended: i64,
    last_committed: i64,
    tasks: PeriodicTasks,
}

/// The controller of one node.
#[derive(Clone)]
pub struct Controller {
    node_id: i32,
    cluster_id: Arc<str>,
    bootstrap: Arc<[MetadataRecord]>,
    active: Option<Box<Active>>,
}

impl Controller {
    /// Creates an inactive controller. `bootstrap` holds the records of the node's `bootstrap.checkpoint`.
    pub fn new(config: &NodeConfig, cluster_id: Arc<str>, bootstrap: Vec<MetadataRecord>) -> Controller {
        Controller { node_id: config.node_id, cluster_id, bootstrap: bootstrap.into(), active: None }
    }

    pub fn is_active(&self) -> bool {
        self.active.is_some()
    }

    /// Returns the epoch in which this controller is active, if it is.
    pub fn epoch(&self) -> Option<i32> {
        self.active.as_ref().map(|a| a.epoch)
    }

    /// Returns the active controller's image, including uncommitted records. For inspection only.
    pub fn image(&self) -> Option<&MetadataImage> {
        self.active.as_ref().map(|a| &a.state.image)
    }

    /// Returns true if the controller handles this API. With an authorizer it also handles CreateAcls and DeleteAcls.
    pub fn handles(key: ApiKey) -> bool {
        matches!(
            key,
            ApiKey::BrokerRegistration
                | ApiKey::BrokerHeartbeat
                | ApiKey::ControllerRegistration
                | ApiKey::UnregisterBroker
                | ApiKey::AllocateProducerIds
                | ApiKey::AlterPartition
                | ApiKey::AssignReplicasToDirs
                | ApiKey::CreateTopics
                | ApiKey::DeleteTopics
                | ApiKey::CreatePartitions
                | ApiKey::ElectLeaders
                | ApiKey::IncrementalAlterConfigs
                | ApiKey::AlterConfigs
                | ApiKey::AlterPartitionReassignments
                | ApiKey::ListPartitionReassignments
                | ApiKey::AlterClientQuotas
                | ApiKey::AlterUserScramCredentials
                | ApiKey::UpdateFeatures
        )
    }

    /// Activates the controller when this node leads the quorum in `epoch`. `image` holds everything before
    /// the epoch's start, all of it committed. Restarts every broker's session, and writes the bootstrap
    /// records if the log is empty.
    pub fn activate(
        &mut self,
        ctx: &mut Ctx<'_>,
        log: &mut impl MetadataLog,
        image: &MetadataImage,
        epoch: i32,
    ) {
        assert!(self.active.is_none(), "controller {} is active already", self.node_id);
        let (config, now) = (ctx.config, ctx.now.mono);
        let state = State::new(self.node_id, self.cluster_id.clone(), image.clone(), config, now);
        let last_appended = log.next_offset() - 1;
        self.active = Some(Box::new(Active {
            epoch,
            state,
            deferred: VecDeque::new(),
            events: VecDeque::new(),
            last_appended,
            last_committed: last_appended,
            tasks: PeriodicTasks::new(now, config),
        }));
        ctx.event(|| Event::ControllerActivated { epoch });
        let min_isr = config.node_value(Dynamic::default(), "min.insync.replicas").unwrap_or("1");
        let records = bootstrap::activation_records(image, &self.bootstrap, min_isr);
        self.append_and_respond(ctx, log, None, ControllerResult::without_response(records));
    }

    /// Deactivates the controller after this node has lost quorum leadership.
    pub fn resign(&mut self, ctx: &mut Ctx<'_>) {
        let Some(active) = self.active.take() else { return };
        let error = not_controller(None);
        for deferred in active.deferred {
            reject(ctx, &deferred.pending, &error);
        }
        ctx.event(|| Event::ControllerResigned { epoch: active.epoch });
    }

    /// Decodes and executes a request. The response is sent once its records are committed. On a decode
    /// error, the caller must close the connection.
    pub fn handle_request(
        &mut self,
        ctx: &mut Ctx<'_>,
        log: &mut impl MetadataLog,
        token: RequestToken,
        reader: &mut Reader<'_>,
    ) -> Result<(), DecodeError> {
        let pending = PendingRequest { token, body: reader.clone().take_rope(reader.remaining())? };
        let request = AnyRequest::decode(token.key, token.version, reader)?;
        let Some(active) = &mut self.active else {
            let leader = ctx.net.active_controller().map(|peer| match peer {
                Peer::Broker(id) | Peer::Controller(id) => id,
            });
            reject(ctx, &pending, &not_controller(leader));
            return Ok(());
        };
        let mut env = Env {
            now: ctx.now,
            config: ctx.config,
            rng: &mut *ctx.rng,
            next_offset: log.next_offset(),
            mutations: ctx.net.mutation_quota(ctx.now.mono, token),
        };
        let outcome = process(&mut active.state, &mut env, token.version, &request);
        let mut outcome = outcome.unwrap_or_else(|error| {
            let response = error_response(&request, token.version, &error);
            ControllerResult::new(Vec::new(), response.expect("every controller API has an error response"))
        });
        if let Some(violation) = env.mutations.violation() {
            ctx.net.emit_violation(ctx.out, token, &violation);
            outcome.throttled_until = Some(ctx.now.mono + violation.throttle);
        }
        self.append_and_respond(ctx, log, Some(pending), outcome);
        Ok(())
    }

    /// Records that the Raft layer appended a batch of its own, for a voter change, ending at `up_to`.
    pub fn on_quorum_append(&mut self, up_to: i64) {
        if let Some(active) = &mut self.active {
            active.last_appended = active.last_appended.max(up_to);
        }
    }

    /// Releases the responses and events that were waiting for offsets up to and including `up_to` to be
    /// committed.
    pub fn on_commit(&mut self, ctx: &mut Ctx<'_>, up_to: i64) {
        let Some(active) = &mut self.active else { return };
        active.last_committed = active.last_committed.max(up_to);
        while active.events.front().is_some_and(|(offset, _)| *offset <= up_to) {
            let (_, event) = active.events.pop_front().expect("the loop condition checked the front event");
            ctx.event(|| event);
        }
        while active.deferred.front().is_some_and(|w| w.offset <= up_to) {
            let deferred =
                active.deferred.pop_front().expect("the loop condition checked the front response");
            send_response(ctx, deferred.pending.token, deferred.response, deferred.throttled_until);
        }
    }

    /// Returns the next time to call [`Controller::on_timer`].
    pub fn deadline(&self) -> Option<Instant> {
        self.active.as_ref().map(|a| a.tasks.next())
    }

    /// Returns the session of a registered broker, if this controller is active.
    pub fn session(&self, broker: i32) -> Option<Timer> {
        let epoch = self.image()?.broker(broker)?.epoch;
        self.active.as_ref()?.state.heartbeats.session(broker, epoch)
    }

    /// Runs the periodic tasks that are due: fencing a broker with an expired session, leader balancing,
    /// unclean elections where enabled, and the NoOpRecord that keeps brokers' offsets advancing.
    pub fn on_timer(&mut self, ctx: &mut Ctx<'_>, log: &mut impl MetadataLog) {
        let (now, config) = (ctx.now.mono, ctx.config);
        let mut expired = None;
        self.run_task(ctx, log, |active, env| {
            if active.tasks.fence_stale_broker > now {
                return None;
            }
            let fenced = active.state.fence_one_stale_broker(env);
            // Fence one broker at a time, but check for the next one soon.
            let delay = if fenced.is_some() { IMMEDIATE_RETRY_DELAY } else { fence_period(config) };
            let expiry = active.state.heartbeats.expiry_timer();
            active.tasks.fence_stale_broker =
                expiry.map_or(now + delay, |at| at.clamp(now + Nanos(1), now + delay));

            let (result, event) = fenced?;
            expired = Some(event);
            Some(result)
        });
        if let Some(event) = expired {
            ctx.out.event(|| event);
        }

        self.run_task(ctx, log, |active, env| {
            active.tasks.balance_leaders.filter(|due| *due <= now)?;
            let (outcome, more) = active.state.balance_leaders(env);
            active.tasks.balance_leaders = more.then(|| now + IMMEDIATE_RETRY_DELAY);
            Some(outcome)
        });
        self.run_task(ctx, log, |active, env| {
            active.tasks.elect_unclean.filter(|due| *due <= now)?;
            let (outcome, more) = active.state.elect_unclean_leaders(env);
            active.tasks.elect_unclean = more.then(|| now + IMMEDIATE_RETRY_DELAY);
            Some(outcome)
        });
        self.run_task(ctx, log, |active, _| {
            active.tasks.write_no_op.filter(|due| *due <= now)?;
            active.tasks.write_no_op = config.metadata.max_idle_interval.map(|idle| now + idle);
            Some(ControllerResult::without_response(alloc::vec![NoOpRecord::default().into()]))
        });
    }

    fn run_task(
        &mut self,
        ctx: &mut Ctx<'_>,
        log: &mut impl MetadataLog,
        task: impl FnOnce(&mut Active, &mut Env<'_>) -> Option<ControllerResult>,
    ) {
        let Some(active) = &mut self.active else { return };
        let mut env = Env {
            now: ctx.now,
            config: ctx.config,
            rng: &mut *ctx.rng,
            next_offset: log.next_offset(),
            mutations: MutationQuota::UNBOUNDED,
        };
        if let Some(outcome) = task(active, &mut env) {
            self.append_and_respond(ctx, log, None, outcome);
        }
    }

    /// Appends an operation's records and defers its response until they are committed. An operation without
    /// records may have read uncommitted state, so its response waits for the earlier records.
    fn append_and_respond(
        &mut self,
        ctx: &mut Ctx<'_>,
        log: &mut impl MetadataLog,
        pending: Option<PendingRequest>,
        outcome: ControllerResult,
    ) {
        let active = self.active.as_mut().expect("only an active controller performs operations");
        for batch in outcome.records.chunks(MAX_RECORDS_PER_BATCH) {
            let expected = log.next_offset();
            let AppendedAt { base_offset, last_offset } = match log.append(ctx, batch) {
                Ok(at) => at,
                Err(error) => return self.append_failed(ctx, pending, error),
            };
            assert_eq!(
                base_offset, expected,
                "records must be appended at the offset that the log predicted"
            );
            assert_eq!(last_offset, base_offset + batch.len() as i64 - 1, "each record has an offset");
            active.apply(batch, base_offset, &outcome, ctx.out.events_wanted);
            active.last_appended = last_offset;
        }
        active.tasks.schedule_elections(ctx.now.mono, ctx.config, &active.state.index);
        if let Some(broker) = outcome.controlled_shutdown {
            active.state.heartbeats.enter_controlled_shutdown(broker, active.last_appended);
        }
        let (Some(pending), Some(response)) = (pending, outcome.response) else { return };
        let throttled_until = outcome.throttled_until;
        if active.last_appended <= active.last_committed {
            send_response(ctx, pending.token, response, throttled_until);
        } else {
            let offset = active.last_appended;
            active.deferred.push_back(DeferredResponse { offset, pending, response, throttled_until });
        }
    }

    fn append_failed(&mut self, ctx: &mut Ctx<'_>, pending: Option<PendingRequest>, error: AppendError) {
        match (error, pending) {
            // The request's records exceed the batch size limit. Nothing was written.
            (AppendError::TooLarge { .. }, Some(pending)) => {
                fail(
                    ctx,
                    pending.token,
                    &pending.body,
                    &ApiError::without_message(ErrorCode::UNKNOWN_SERVER_ERROR),
                );
            }
            (AppendError::TooLarge { size, limit }, None) => {
                panic!("the controller's own records of {size} bytes exceed a batch of {limit}")
            }
            (AppendError::NotLeader, pending) => {
                if let Some(pending) = pending {
                    reject(ctx, &pending, &not_controller(None));
                }
                self.resign(ctx);
            }
        }
    }

    /// Checks all invariants by a full scan. Meant for restarts, occasional checks and the end of a run.
    pub fn check_invariants(&self) {
        let Some(active) = &self.active else { return };
        active.state.check_invariants();
        assert!(
            active.last_committed <= active.last_appended,
            "the committed offset must not exceed the appended offset"
        );
        let offsets = active.deferred.iter().map(|w| w.offset);
        assert!(offsets.is_sorted(), "deferred responses must be ordered by offset");
    }
}

/// Computes the records and the response for a request. An error applies to the whole request.
fn process(
    state: &mut State,
    env: &mut Env<'_>,
    version: i16,
    request: &AnyRequest<'_>,
) -> Result<ControllerResult, ApiError> {
    match request {
        AnyRequest::BrokerHeartbeat(r) => state.heartbeat(env, r),
        AnyRequest::AlterPartition(r) => state.alter_partition(env, r, version),
        AnyRequest::BrokerRegistration(r) => state.register_broker(env, r, version),
        AnyRequest::ControllerRegistration(r) => Ok(state.register_controller(r)),
        AnyRequest::UnregisterBroker(r) => state.unregister_broker(env, r),
        AnyRequest::AllocateProducerIds(r) => state.allocate_producer_ids(r),
        AnyRequest::AssignReplicasToDirs(r) => state.assign_replicas_to_dirs(env, r),
        AnyRequest::CreateTopics(r) => state.create_topics(env, r),
        AnyRequest::DeleteTopics(r) => Ok(state.delete_topics(env, r, version)),
        AnyRequest::CreatePartitions(r) => state.create_partitions(env, r),
        AnyRequest::ElectLeaders(r) => state.elect_leaders(env, r),
        AnyRequest::IncrementalAlterConfigs(r) => Ok(state.incremental_alter_configs(env, r)),
        AnyRequest::AlterConfigs(r) => Ok(state.alter_configs(env, r)),
        AnyRequest::AlterPartitionReassignments(r) => Ok(state.alter_partition_reassignments(env, r)),
        AnyRequest::ListPartitionReassignments(r) => Ok(state.list_partition_reassignments(r)),
        AnyRequest::AlterClientQuotas(r) => Ok(state.alter_client_quotas(r)),
        AnyRequest::AlterUserScramCredentials(r) => Ok(state.alter_user_scram_credentials(r)),
        AnyRequest::UpdateFeatures(r) => state.update_features(env, r, version),
        AnyRequest::CreateAcls(r) => state.create_acls(env, r),
        AnyRequest::DeleteAcls(r) => state.delete_acls(r),
        other => unreachable!("the controller does not serve {}", other.key()),
    }
}

/// Sends a response, with the remaining throttle time if there is one. For a forwarded request, the
/// forwarding broker enforces the throttle.
fn send_response(
    ctx: &mut Ctx<'_>,
    token: RequestToken,
    mut response: AnyResponse<'static>,
    throttled_until: Option<Instant>,
) {
    if let Some(until) = throttled_until.filter(|until| *until > ctx.now.mono) {
        set_throttle_time(&mut response, until.since(ctx.now.mono).as_millis() as i32);
        if token.envelope.is_none() {
            ctx.net.throttle(token, until);
        }
    }
    ctx.net.respond_any(ctx.out, token, &response);
}

/// Sets the throttle time of a response to an API that is subject to the controller mutation quota.
fn set_throttle_time(response: &mut AnyResponse<'_>, ms: i32) {
    match response {
        AnyResponse::CreateTopics(r) => r.throttle_time_ms = ms,
        AnyResponse::DeleteTopics(r) => r.throttle_time_ms = ms,
        AnyResponse::CreatePartitions(r) => r.throttle_time_ms = ms,
        _ => unreachable!("only APIs that create or delete partitions have a mutation quota"),
    }
}

/// Fails a request. If it was forwarded, the error goes in the Envelope response, so that the broker looks
/// for the active controller and retries.
fn reject(ctx: &mut Ctx<'_>, pending: &PendingRequest, error: &ApiError) {
    if !ctx.net.fail_envelope(ctx.out, pending.token, error.code.0) {
        fail(ctx, pending.token, &pending.body, error);
    }
}

fn not_controller(leader: Option<i32>) -> ApiError {
    let message = match leader {
        Some(id) => format!("The active controller appears to be node {id}."),
        None => "No controller appears to be active.".into(),
    };
    ApiError::new(ErrorCode::NOT_CONTROLLER, message)
}

#[cfg(test)]
mod tests;
