//! One Kafka node, composed of the components of this crate.
//!
//! A [`Node`] has the broker role, the controller role, or both. It owns its connections, its replica of the
//! metadata log and the image of the committed metadata. A broker adds replicas and a lifecycle; a controller
//! adds the controller state. Each input is routed to its component, and then pending signals are drained, so
//! that [`Node::handle`] returns with every consequence of the input in the outputs.
//!
//! In a combined node the two roles are independent: the broker reaches the controller over connections like
//! any other broker.
//!
//! After each input, a node checks the invariants that are cheap to check. [`Node::check_invariants`] checks all of them,
//! and the simulator calls it after a start, periodically, and at the end of a run.

mod directories;
mod dispatch;
mod inspect;
mod open;
mod quorum;
mod start;
mod stop;

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::sans_io::{ConnId, Instant, Now};
use wire::security::TlsSettings;
use wire::{Codecs, Rope};

use crate::api::forward::Forwarder;
use crate::config::{ListenerSpec, NodeConfig};
use crate::controller::Controller;
use crate::coordinator::group::GroupView;
use crate::coordinator::{BrokerParts, GroupCoordinator, TransactionCoordinator};
use crate::ctx::Ctx;
use crate::disk::{Disk, DiskError, Ticket};
use crate::event::Event;
use crate::io::{Input, Listener, Output, Outputs};
use crate::lifecycle::{BrokerLifecycle, BrokerState, ControllerRegistrar, Progress};
use crate::metadata::{CoordinatorTopics, ImageDelta, MetadataImage};
use crate::net::{Call, CallOutcome, ChannelId, LifecycleCall, Net, Peer, Received};
use crate::producer_ids::ProducerIds;
use crate::raft::Raft;
use crate::replica::ReplicaManager;
use crate::{Principal, Rng};

pub use open::{FormatError, NewCluster, OpenError};
use stop::Shutdown;

/// Coarse state of a node, for display.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NodeState {
    /// Recovering logs, registering or catching up.
    Starting,
    /// Serving requests.
    Running,
    /// Running, but fenced by the controller.
    Fenced,
    /// Shutting down cleanly.
    Stopping,
}

/// The components that an input may have changed, besides the connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Affected {
    Replicas,
    AnyComponent,
}

/// The components of the broker role.
#[derive(Clone)]
struct Broker {
    lifecycle: BrokerLifecycle,
    replicas: ReplicaManager,
    forwarder: Forwarder,
    producer_ids: ProducerIds,
    transactions: TransactionCoordinator,
    groups: GroupCoordinator,
    coordinators: CoordinatorTopics,
    /// True once the replicas follow the image, which requires that it has caught up and that all logs are loaded.
    follows_metadata: bool,
    /// True once the controller has unfenced the broker.
    unfenced: bool,
    /// True once the broker's own image shows it unfenced, which opens its listeners. Earlier it could report
    /// a cluster without brokers, from which some clients never recover.
    open: bool,
}

impl Broker {
    /// Reads the partition counts of the coordinators' topics, if they are not known yet.
    fn update_coordinator_topics(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) {
        self.coordinators.update(image);
        ctx.coordinators = self.coordinators;
    }
}

/// The components of the controller role.
#[derive(Clone)]
struct ControllerRole {
    controller: Controller,
    registrar: ControllerRegistrar,
}

/// The state of a node that is not borrowed by [`Ctx`].
#[derive(Clone)]
struct Core {
    cluster_id: Arc<str>,
    raft: Raft,
    /// Committed metadata known to this node.
    image: MetadataImage,
    /// Changes to the image that have not been published to the other components yet.
    delta: ImageDelta,
    /// The epoch of the last record applied.
    image_epoch: i32,
    /// True once the image has reached the high watermark. Until then a controller serves only super users.
    acls_loaded: bool,
    broker: Option<Broker>,
    controller: Option<ControllerRole>,
    stopping: Option<Shutdown>,
    /// Events from opening the node, emitted with the first input.
    startup_events: Vec<Event>,
    start_at: Option<Instant>,
    /// Cached [`Core::deadline_of_others`], updated after each input that may have changed it.
    others_due: Instant,
    halted: bool,
}

/// One Kafka node. See [`crate::io`] for how it is driven.
#[derive(Clone)]
pub struct Node {
    config: Arc<NodeConfig>,
    codecs: Arc<dyn Codecs>,
    rng: Rng,
    net: Net,
    core: Core,
    /// Cached, because the driver reads it before and after every input.
    deadline: Option<Instant>,
}

impl Node {
    /// Processes one input and appends all resulting outputs to `out`. Never fails: malformed bytes lead to
    /// an error response or a closed connection. Inputs after [`Output::Halt`] or [`Output::Stopped`] are
    /// ignored.
    pub fn handle(&mut self, now: Now, input: Input, disk: &mut dyn Disk, out: &mut Outputs) {
        let Node { config, codecs, rng, net, core, deadline } = self;
        if core.halted {
            return;
        }
        let coordinators = core.broker.as_ref().map(|broker| broker.coordinators).unwrap_or_default();
        let mut ctx = Ctx { now, disk, codecs: &**codecs, out, net, rng, config, coordinators };
        if core.start_at.is_some() {
            core.emit_startup_events(&mut ctx);
        }
        let affected = match input {
            Input::Frame { conn, frame } => core.on_frame(&mut ctx, conn, frame),
            other => core.on_input(&mut ctx, other),
        };
        let is_idle = core.is_idle(ctx.net);
        if !is_idle {
            core.drain_pending(&mut ctx);
        }
        if !is_idle || affected == Affected::AnyComponent {
            core.check_cheap_invariants(&ctx);
            core.others_due = core.deadline_of_others();
        }
        // This check costs as much as the cache saves, so users' builds leave it out.
        if cfg!(any(test, debug_assertions)) {
            assert_eq!(core.others_due, core.deadline_of_others());
        }
        *deadline = core.deadline(ctx.net);
    }

    /// Returns the next time to call [`Node::handle`] with [`Input::Timer`].
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Returns the maximum frame size on a listener, in bytes excluding the size prefix.
    pub fn frame_limit(&self, listener: Listener) -> usize {
        match listener {
            Listener::Broker | Listener::Client(_) | Listener::Controller => {
                self.config.socket_request_max_bytes.max(0) as usize
            }
        }
    }

    /// Returns the maximum frame size of a new connection, which is smaller on a SASL listener.
    pub fn initial_frame_limit(&self, listener: Listener) -> usize {
        let sasl = self.config.security.of(listener).sasl.as_ref();
        sasl.map_or(usize::MAX, |sasl| sasl.max_frame_bytes).min(self.frame_limit(listener))
    }

    /// Returns the maximum frame size of an inbound connection, which rises once it has authenticated.
    pub fn connection_frame_limit(&self, conn: ConnId) -> usize {
        self.net
            .unauthenticated_frame_limit(conn)
            .unwrap_or(usize::MAX)
            .min(self.frame_limit(Listener::Broker))
    }

    /// Returns the TLS settings for the connection of an [`Output::Connect`], or `None` if it is plain TCP.
    pub fn outbound_tls(&self, conn: ConnId) -> Option<&Arc<TlsSettings>> {
        self.config.security.of(self.net.destination(conn)?).tls.as_ref()
    }

    /// Returns the channel and the peer of a connection that this node has opened.
    pub fn outbound_channel(&self, conn: ConnId) -> Option<(ChannelId, Peer)> {
        self.net.channel_of(conn)
    }

    /// Returns the controller for which a request of a channel waits. It may not be the active one any more.
    pub fn awaited_controller(&self, channel: ChannelId) -> Option<Peer> {
        self.net.awaited_controller(channel)
    }

    /// Returns the listeners that currently accept connections. A broker's open once it knows that it is
    /// unfenced, and close when it may shut down; a controller's is open from the start.
    pub fn listeners(&self) -> impl Iterator<Item = (Listener, &ListenerSpec)> {
        let open = |listener: &ListenerSpec| {
            if listener.controller { self.core.controller_open() } else { self.core.broker_open() }
        };
        self.all_listeners().filter(move |(_, l)| open(l))
    }

    /// Every listener of this node, open or not.
    pub fn all_listeners(&self) -> impl Iterator<Item = (Listener, &ListenerSpec)> {
        self.config.listeners.iter().enumerate().map(|(i, l)| (self.config.listener_at(i), l))
    }

    /// Checks all invariants: after a restart, periodically, and at the end of a run. [`Node::handle`] checks
    /// only what the call touched.
    pub fn check_invariants(&self) {
        self.core.raft.check_invariants();
        if let Some(role) = &self.core.controller {
            role.controller.check_invariants();
        }
        if let Some(broker) = &self.core.broker {
            broker.replicas.check_invariants();
            broker.transactions.check_invariants();
            broker.groups.check_invariants();
        }
    }

    // --- inspection, for display and checkers

    pub fn state(&self) -> NodeState {
        if self.core.stopping.is_some() {
            return NodeState::Stopping;
        }
        match &self.core.broker {
            None => NodeState::Running,
            Some(broker) if broker.lifecycle.state() < BrokerState::Running => NodeState::Starting,
            Some(_) if self.core.image.broker(self.config.node_id).is_none_or(|b| b.fenced) => {
                NodeState::Fenced
            }
            Some(_) => NodeState::Running,
        }
    }

    /// The static configuration.
    pub fn config(&self) -> &NodeConfig {
        &self.config
    }

    pub fn cluster_id(&self) -> &str {
        &self.core.cluster_id
    }

    /// Returns the committed metadata known to this node.
    pub fn image(&self) -> &MetadataImage {
        &self.core.image
    }

    /// Returns the listener and the peer of an open inbound connection.
    pub fn requester(&self, conn: ConnId) -> Option<(Listener, &crate::Requester)> {
        self.net.inbound_peer(conn)
    }

    /// The replica of the metadata log.
    pub fn raft(&self) -> &Raft {
        &self.core.raft
    }

    /// The controller, if the node has that role.
    pub fn controller(&self) -> Option<&Controller> {
        self.core.controller.as_ref().map(|role| &role.controller)
    }

    /// Returns true if a log directory is offline. It comes back only with a restart.
    pub fn has_offline_log_dir(&self) -> bool {
        self.core.broker.as_ref().is_some_and(|broker| broker.replicas.has_offline_dir())
    }

    /// The replicas, if the node is a broker.
    pub fn replicas(&self) -> Option<&ReplicaManager> {
        self.core.broker.as_ref().map(|broker| &broker.replicas)
    }

    /// Returns the transaction coordinator, if the node is a broker.
    pub fn transactions(&self) -> Option<&TransactionCoordinator> {
        self.core.broker.as_ref().map(|broker| &broker.transactions)
    }

    /// Returns the coordinator epoch and a snapshot of a group that this node coordinates. An unknown group
    /// is reported as `Dead`.
    pub fn group(&self, id: &str) -> Option<(i32, GroupView)> {
        let broker = self.core.broker.as_ref()?;
        broker.groups.group(&self.core.image, broker.coordinators.group_partition(id)?, id)
    }

    /// Returns the ids of the groups that this node coordinates.
    pub fn group_ids(&self) -> impl Iterator<Item = &str> {
        self.core.broker.iter().flat_map(|broker| broker.groups.group_ids())
    }

    /// Returns the random id with which this process registers, if the node is a broker.
    pub fn incarnation_id(&self) -> Option<wire::Uuid> {
        self.core.broker.as_ref().map(|broker| broker.lifecycle.identity().incarnation_id)
    }

    /// The broker epoch of its registration, if the node is a broker; -1 before it is registered.
    pub fn broker_epoch(&self) -> Option<i64> {
        self.core.broker.as_ref().map(|broker| broker.lifecycle.epoch())
    }
}

impl Core {
    /// Returns the earliest deadline of all components.
    #[inline(always)]
    fn deadline(&self, net: &Net) -> Option<Instant> {
        let replicas = if let Some(broker) = &self.broker { broker.replicas.due() } else { Instant::NEVER };
        self.others_due.min(replicas).min(net.due()).as_deadline().filter(|_| !self.halted)
    }

    /// Returns the earliest deadline of all components except connections and replicas.
    #[inline(never)]
    fn deadline_of_others(&self) -> Instant {
        let mut soonest = Instant::NEVER.or_sooner(self.start_at).or_sooner(self.raft.deadline());
        if let Some(role) = &self.controller {
            soonest = soonest.or_sooner(role.controller.deadline()).or_sooner(role.registrar.deadline());
        }
        let Some(broker) = &self.broker else { return soonest };
        soonest
            .or_sooner(broker.lifecycle.deadline())
            .or_sooner(broker.transactions.deadline())
            .or_sooner(broker.groups.deadline())
    }

    /// Emits the events from opening the node. Called for the first input.
    #[cold]
    fn emit_startup_events(&mut self, ctx: &mut Ctx<'_>) {
        self.start_at = None;
        for event in self.startup_events.drain(..) {
            ctx.event(|| event);
        }
    }

    fn broker_open(&self) -> bool {
        let stopped = self.stopping.as_ref().is_some_and(|s| !s.broker_serves());
        !stopped && self.broker.as_ref().is_some_and(|b| b.open)
    }

    fn controller_open(&self) -> bool {
        self.controller.is_some() && self.stopping.as_ref().is_none_or(|s| s.controller_serves())
    }

    fn accepts(&self, listener: Listener) -> bool {
        match listener {
            Listener::Broker | Listener::Client(_) => self.broker_open(),
            Listener::Controller => self.controller_open(),
        }
    }

    #[inline(always)]
    fn on_frame(&mut self, ctx: &mut Ctx<'_>, conn: ConnId, mut frame: Rope) -> Affected {
        match (ctx.net.frame(ctx.now, ctx.out, conn, &mut frame), &mut self.broker) {
            (Received::Request { listener }, _) => {
                if ctx.net.admit(ctx.now.mono, ctx.out, conn, &frame, &self.image.security) {
                    return self.handle_request(ctx, conn, listener, &frame);
                }
            }
            (Received::Response { call: Call::Fetcher(call), version }, Some(broker)) => {
                broker.replicas.handle_fetch_outcome(
                    ctx,
                    &self.image,
                    call,
                    CallOutcome::Response { body: frame, version },
                );
                return Affected::Replicas;
            }
            (Received::Response { call, version }, _) => {
                self.on_call_outcome(ctx, call, CallOutcome::Response { body: frame, version })
            }
            (Received::Nothing, _) => {}
        }
        Affected::AnyComponent
    }

    #[inline(never)]
    fn on_input(&mut self, ctx: &mut Ctx<'_>, input: Input) -> Affected {
        match input {
            Input::Frame { conn, frame } => return self.on_frame(ctx, conn, frame),
            Input::Sent { conn, bytes_left } => ctx.net.on_sent(ctx.out, conn, bytes_left),
            Input::Timer => self.on_timer(ctx),
            Input::Synced { ticket, result } => self.on_synced(ctx, ticket, result),
            Input::Accepted { conn, listener, peer, principal } => {
                self.on_accepted(ctx, conn, listener, peer, principal)
            }
            Input::Connected { conn } => ctx.net.on_connected(ctx.now, ctx.out, conn),
            Input::ConnectFailed { conn, reason } | Input::Closed { conn, reason } => {
                ctx.net.on_closed(ctx.now, ctx.out, conn, reason);
            }
            Input::Oversized { conn, announced } => self.on_oversized(ctx, conn, announced),
            Input::Shutdown => self.start_shutdown(ctx),
        }
        Affected::AnyComponent
    }

    fn on_accepted(
        &mut self,
        ctx: &mut Ctx<'_>,
        conn: ConnId,
        listener: Listener,
        peer: String,
        principal: Option<Principal>,
    ) {
        if self.accepts(listener) {
            ctx.net.on_accepted(ctx.now, conn, listener, peer);
            if let Some(sasl) = &ctx.config.security.of(listener).sasl {
                ctx.net.require_sasl(ctx.now.mono, conn, sasl.clone());
            } else if let Some(principal) = principal {
                ctx.net.set_principal(conn, principal);
            }
        } else {
            ctx.out.items.push(Output::Close { conn, reason: "the listener is not open".into() });
        }
    }

    fn on_oversized(&mut self, ctx: &mut Ctx<'_>, conn: ConnId, announced: i32) {
        let limit = ctx.config.socket_request_max_bytes.max(0) as usize;
        let limit = ctx.net.unauthenticated_frame_limit(conn).map_or(limit, |small| small.min(limit));
        let reason = match announced {
            ..0 => alloc::format!("Invalid receive (size = {announced})"),
            _ => alloc::format!("Invalid receive (size = {announced} larger than {limit})"),
        };
        match ctx.net.channel_of(conn) {
            Some(owner) => ctx.net.fail_connection(ctx.now.mono, ctx.out, owner, &reason),
            None => ctx.net.close(ctx.out, conn, reason),
        }
    }

    #[inline(never)]
    fn on_timer(&mut self, ctx: &mut Ctx<'_>) {
        let now = ctx.now.mono;
        let due = |at: Option<Instant>| at.is_some_and(|at| at <= now);
        if due(ctx.net.deadline()) {
            ctx.net.on_timer(ctx.now, ctx.out);
        }
        if due(self.raft.deadline()) {
            self.raft.on_timer(ctx);
        }
        if let Some(role) = &mut self.controller {
            if due(role.controller.deadline()) {
                role.controller.on_timer(ctx, &mut self.raft);
            }
            if due(role.registrar.deadline()) {
                role.registrar.on_timer(ctx);
            }
        }
        let offset = self.image.offset;
        let Some(broker) = &mut self.broker else { return };
        if due(broker.replicas.deadline()) {
            broker.replicas.on_timer(ctx, &self.image);
            self.follow_metadata(ctx);
        }
        let Some(broker) = &mut self.broker else { return };
        if due(broker.transactions.deadline()) {
            let (ids, epoch) = (&mut broker.producer_ids, broker.lifecycle.epoch());
            broker.transactions.on_timer(ctx, &mut broker.replicas, &self.image, ids, epoch);
        }
        if due(broker.groups.deadline()) {
            let Broker { groups, replicas, .. } = broker;
            groups.on_timer(&mut BrokerParts { ctx, image: &self.image, replicas });
        }
        if due(broker.lifecycle.deadline()) {
            let progress = broker.lifecycle.on_timer(ctx, offset);
            self.on_lifecycle_progress(ctx, progress);
        }
    }

    fn on_synced(&mut self, ctx: &mut Ctx<'_>, ticket: Ticket, result: Result<(), DiskError>) {
        if self.raft.synced(ctx, ticket, result) {
            return;
        }
        if let Some(broker) = &mut self.broker {
            broker.replicas.on_synced(ctx, &self.image, ticket, result);
        }
    }

    /// Routes the outcome of an outgoing request to the component that sent it.
    #[inline(never)]
    fn on_call_outcome(&mut self, ctx: &mut Ctx<'_>, call: Call, outcome: CallOutcome) {
        match (call, &mut self.broker, &mut self.controller) {
            (Call::Raft(call), _, _) => self.raft.handle_outcome(ctx, call, outcome),
            (Call::Fetcher(call), Some(broker), _) => {
                broker.replicas.handle_fetch_outcome(ctx, &self.image, call, outcome);
            }
            (Call::AlterPartition(call), Some(broker), _) => {
                broker.replicas.handle_alter_partition_outcome(ctx, &self.image, call, outcome);
            }
            (Call::Forward(call), Some(broker), _) => broker.forwarder.handle_outcome(ctx, call, outcome),
            (Call::Verify(call), Some(broker), _) => {
                broker.replicas.handle_verify_outcome(ctx, &self.image, call, outcome);
            }
            (Call::Transaction(call), Some(broker), _) => {
                let Broker { transactions, replicas, .. } = broker;
                transactions.handle_outcome(ctx, replicas, &self.image, call, outcome);
            }
            (Call::AllocateProducerIds, Some(broker), _) => {
                broker.producer_ids.handle_outcome(ctx, outcome);
            }
            (Call::Lifecycle(LifecycleCall::RegisterController), _, Some(role)) => {
                role.registrar.handle_outcome(ctx, outcome);
            }
            (Call::Lifecycle(call), Some(broker), _) => {
                let progress = broker.lifecycle.handle_outcome(ctx, call, outcome);
                self.on_lifecycle_progress(ctx, progress);
            }
            (call, ..) => unreachable!("{call:?} was sent by a role that this node does not have"),
        }
    }

    /// Reacts to a step in the broker's lifecycle.
    fn on_lifecycle_progress(&mut self, ctx: &mut Ctx<'_>, progress: Option<Progress>) {
        let Some(broker) = &mut self.broker else { return };
        match progress {
            None => {}
            Some(Progress::Registered { epoch }) => broker.replicas.set_broker_epoch(epoch),
            Some(Progress::CaughtUp) => self.follow_metadata(ctx),
            Some(Progress::Unfenced) => broker.unfenced = true,
            Some(Progress::MayStop { .. }) => self.stop_broker(ctx),
            Some(Progress::RegistrationTimedOut) => {
                self.halt(
                    ctx,
                    "Shutting down because we were unable to register with the controller quorum.",
                );
            }
            Some(Progress::DirectoryFailureUnreported(id)) => {
                let reason = alloc::format!(
                    "Shutting down because couldn't communicate offline log dir {id} with controllers"
                );
                self.halt(ctx, reason);
            }
        }
    }

    /// Opens the listeners of an unfenced broker once its own image also shows it unfenced.
    fn open_listeners(&mut self, id: i32) {
        if let Some(broker) = &mut self.broker
            && broker.unfenced
            && !broker.open
        {
            broker.open = self.image.broker(id).is_some_and(|registration| !registration.fenced);
        }
    }

    /// Returns true if [`Core::drain_pending`] would have nothing to do, as after most frames.
    #[inline(always)]
    fn is_idle(&self, net: &Net) -> bool {
        let is_broker_idle = |broker: &Broker| {
            broker.open
                && !broker.replicas.has_failed_dirs()
                && !broker.replicas.has_group_events()
                && broker.transactions.is_idle()
        };
        !self.raft.has_signals()
            && net.is_drained()
            && self.stopping.is_none()
            && self.broker.as_ref().is_none_or(is_broker_idle)
    }

    /// Processes pending work from the quorum, the connections and the replicas until there is none left.
    #[inline(never)]
    fn drain_pending(&mut self, ctx: &mut Ctx<'_>) {
        loop {
            let signalled = self.process_raft_signals(ctx);
            if self.may_follow_early() {
                self.follow_metadata(ctx);
            }
            if self.halted {
                return;
            }
            if let Some((call, outcome)) = ctx.net.next_outcome() {
                self.on_call_outcome(ctx, call, outcome);
            } else if let Some((conn, listener, frame)) = ctx.net.next_request(ctx.out) {
                ctx.disk.work_for(conn);
                if ctx.net.admit(ctx.now.mono, ctx.out, conn, &frame, &self.image.security) {
                    self.handle_request(ctx, conn, listener, &frame);
                }
            } else if !signalled && !self.handle_failed_directories(ctx) && !self.advance_coordinators(ctx) {
                break;
            }
        }
        self.open_listeners(ctx.config.node_id);
        self.advance_shutdown(ctx);
    }

    /// Lets the coordinators complete committed writes. Returns true if they did anything.
    fn advance_coordinators(&mut self, ctx: &mut Ctx<'_>) -> bool {
        let Some(Broker { transactions, groups, replicas, .. }) = &mut self.broker else { return false };
        let advanced = transactions.advance(ctx, replicas, &self.image);
        groups.advance(&mut BrokerParts { ctx, image: &self.image, replicas }) || advanced
    }

    /// Handles log directories that have failed since the last call. Returns true if there were any.
    fn handle_failed_directories(&mut self, ctx: &mut Ctx<'_>) -> bool {
        let Some(broker) = &mut self.broker else { return false };
        let failed = broker.replicas.take_failed_dirs();
        if failed.is_empty() {
            return false;
        }
        for id in failed {
            broker.lifecycle.directory_failed(ctx, id);
        }
        if let Some(reason) = broker.replicas.fatal_load_error(&ctx.config.metadata.dir) {
            self.halt(ctx, reason);
        } else if broker.replicas.is_offline() {
            self.halt(ctx, "Shutdown broker because all log dirs have failed");
        }
        true
    }

    /// Halts the node, as Kafka's fault handlers do.
    fn halt(&mut self, ctx: &mut Ctx<'_>, reason: impl Into<String>) {
        if !self.halted {
            self.halted = true;
            ctx.out.items.push(Output::Halt { reason: reason.into() });
        }
    }

    /// Checks the cheap cross-component invariants at the end of each call.
    #[inline(never)]
    fn check_cheap_invariants(&self, ctx: &Ctx<'_>) {
        if self.halted {
            return;
        }
        if let Some(role) = &self.controller
            && let Some(epoch) = role.controller.epoch()
        {
            assert!(
                epoch <= self.raft.epoch(),
                "the controller is active in epoch {epoch}, which is ahead of the quorum's epoch"
            );
            let node_id = ctx.config.node_id;
            assert!(ctx.net.active_controller().is_some_and(|p| p == Peer::Controller(node_id)));
        }
        let committed = self.raft.high_watermark().unwrap_or(0);
        assert!(
            self.image.offset < committed.max(1) || committed == 0,
            "the image is ahead of the high watermark"
        );
    }
}

#[cfg(test)]
mod tests;
