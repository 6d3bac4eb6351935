//! One Kafka node, composed of the components of this crate.
//!
//! A [`Node`] has the broker role, the controller role, or both. It owns its connections, its replica of the
//! metadata log and the image of the committed metadata. A broker adds replicas and a lifecycle; a controller
//! adds the controller state. Each input is routed to its component, and then pending signals are drained, so
//! that [`Node::handle`] returns with every consequence of the input in the outputs.
//!
//! In a combined node the two roles are independent: the broker reaches the controller over connections like
//! any other broker.

mod directories;
mod dispatch;
mod open;
mod quorum;
mod stop;

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::drive::{ConnId, Instant, Now};
use wire::{Codecs, Rope};

use crate::api::forward::Forwarder;
use crate::config::{ListenerSpec, NodeConfig};
use crate::controller::Controller;
use crate::coordinator::group::GroupView;
use crate::coordinator::{CoordinatorTopics, GroupCoordinator, Parts, TransactionCoordinator};
use crate::ctx::{Ctx, Rng};
use crate::disk::{Disk, DiskError, Ticket};
use crate::event::Event;
use crate::io::{Input, Listener, Output, Outputs};
use crate::lifecycle::{BrokerLifecycle, BrokerState, ControllerRegistrar, Progress};
use crate::metadata::{ImageDelta, MetadataImage};
use crate::net::{Arrived, Call, CallOutcome, Net};
use crate::producer_ids::ProducerIds;
use crate::raft::Raft;
use crate::replica::ReplicaManager;

pub use open::{FormatError, NewCluster, OpenError};
use stop::Stopping;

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
enum Reach {
    Replicas,
    AnyPart,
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
    /// True once the replicas follow the image, which requires the broker's own registration in it and all
    /// logs loaded.
    follows_metadata: bool,
    /// True once the controller has unfenced the broker.
    unfenced: bool,
    /// True once the broker's own image shows it unfenced, which opens its listeners. Earlier it could report
    /// a cluster without brokers, from which some clients never recover.
    open: bool,
}

impl Broker {
    /// Reads the partition counts of the coordinators' topics, if they are not known yet.
    fn count_coordinators(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) {
        self.coordinators.count(image);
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
    broker: Option<Broker>,
    controller: Option<ControllerRole>,
    stopping: Option<Stopping>,
    /// Events from opening the node, emitted with the first input.
    news: Vec<Event>,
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
            core.tell_news(&mut ctx);
        }
        let reach = match input {
            Input::Frame { conn, frame } => core.take_frame(&mut ctx, conn, frame),
            other => core.take(&mut ctx, other),
        };
        let is_settled = core.is_settled(ctx.net);
        if !is_settled {
            core.settle(&mut ctx);
        }
        if !is_settled || reach == Reach::AnyPart {
            core.check_after(&ctx);
            core.others_due = core.deadline_of_others();
        }
        debug_assert_eq!(core.others_due, core.deadline_of_others());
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
        broker.groups.group(&self.core.image, broker.coordinators.of_group(id)?, id)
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
        self.others_due.min(replicas).min(net.due()).if_ever().filter(|_| !self.halted)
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
            .or_sooner(broker.forwarder.deadline())
            .or_sooner(broker.producer_ids.deadline())
            .or_sooner(broker.transactions.deadline())
            .or_sooner(broker.groups.deadline())
    }

    /// Emits the events from opening the node. Called for the first input.
    #[cold]
    fn tell_news(&mut self, ctx: &mut Ctx<'_>) {
        self.start_at = None;
        for event in self.news.drain(..) {
            ctx.event(|| event);
        }
    }

    fn broker_open(&self) -> bool {
        let stopped = self.stopping.as_ref().is_some_and(|s| !s.still_serves());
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
    fn take_frame(&mut self, ctx: &mut Ctx<'_>, conn: ConnId, mut frame: Rope) -> Reach {
        match (ctx.net.frame(ctx.now, ctx.out, conn, &mut frame), &mut self.broker) {
            (Arrived::Request { listener }, _) => return self.request(ctx, conn, listener, &frame),
            (Arrived::Answer { call: Call::Fetcher(call), version }, Some(broker)) => {
                broker.replicas.handle_fetch_outcome(
                    ctx,
                    &self.image,
                    call,
                    CallOutcome::Answered { body: frame, version },
                );
                return Reach::Replicas;
            }
            (Arrived::Answer { call, version }, _) => {
                self.on_call_outcome(ctx, call, CallOutcome::Answered { body: frame, version })
            }
            (Arrived::Nothing, _) => {}
        }
        Reach::AnyPart
    }

    #[inline(never)]
    fn take(&mut self, ctx: &mut Ctx<'_>, input: Input) -> Reach {
        match input {
            Input::Frame { conn, frame } => return self.take_frame(ctx, conn, frame),
            Input::Sent { conn, bytes_left } => ctx.net.sent(ctx.out, conn, bytes_left),
            Input::Timer => self.on_timer(ctx),
            Input::Synced { ticket, result } => self.synced(ctx, ticket, result),
            Input::Accepted { conn, listener, peer } => self.accepted(ctx, conn, listener, peer),
            Input::Connected { conn } => ctx.net.connected(ctx.now, ctx.out, conn),
            Input::ConnectFailed { conn, why } | Input::Closed { conn, why } => {
                ctx.net.closed(ctx.now, conn, why);
            }
            Input::Oversized { conn, announced } => self.oversized(ctx, conn, announced),
            Input::Shutdown => self.begin_stop(ctx),
        }
        Reach::AnyPart
    }

    fn accepted(&mut self, ctx: &mut Ctx<'_>, conn: ConnId, listener: Listener, peer: String) {
        if self.accepts(listener) {
            ctx.net.accepted(ctx.now, conn, listener, peer);
        } else {
            ctx.out.items.push(Output::Close { conn, why: "the listener is not open".into() });
        }
    }

    fn oversized(&mut self, ctx: &mut Ctx<'_>, conn: ConnId, announced: i32) {
        let limit = ctx.config.socket_request_max_bytes;
        let why = match announced {
            ..0 => alloc::format!("Invalid receive (size = {announced})"),
            _ => alloc::format!("Invalid receive (size = {announced} larger than {limit})"),
        };
        ctx.net.close(ctx.out, conn, why);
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
        if due(broker.forwarder.deadline()) {
            broker.forwarder.on_timer(ctx);
        }
        if due(broker.producer_ids.deadline()) {
            broker.producer_ids.on_timer(ctx, broker.lifecycle.epoch());
        }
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
            groups.on_timer(&mut Parts { ctx, image: &self.image, replicas });
        }
        if due(broker.lifecycle.deadline()) {
            let progress = broker.lifecycle.on_timer(ctx, offset);
            self.on_lifecycle_progress(ctx, progress);
        }
    }

    fn synced(&mut self, ctx: &mut Ctx<'_>, ticket: Ticket, result: Result<(), DiskError>) {
        if self.raft.synced(ctx, ticket, result) {
            return;
        }
        if let Some(broker) = &mut self.broker {
            broker.replicas.synced(ctx, &self.image, ticket, result);
        }
    }

    /// Routes the outcome of an outgoing request to the component that sent it.
    #[inline(never)]
    fn on_call_outcome(&mut self, ctx: &mut Ctx<'_>, call: Call, outcome: CallOutcome) {
        use crate::lifecycle::LifecycleCall;
        let offset = self.image.offset;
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
                broker.producer_ids.handle_outcome(ctx, broker.lifecycle.epoch(), outcome);
            }
            (Call::Lifecycle(LifecycleCall::RegisterController), _, Some(role)) => {
                role.registrar.handle_outcome(ctx, outcome);
            }
            (Call::Lifecycle(call), Some(broker), _) => {
                let progress = broker.lifecycle.handle_outcome(ctx, call, outcome, offset);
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
            Some(Progress::MayStop { .. }) => self.broker_may_stop(ctx),
            Some(Progress::NotRegistered) => {
                self.halt(
                    ctx,
                    "Shutting down because we were unable to register with the controller quorum.",
                );
            }
            Some(Progress::DirectoryFailureUntold(id)) => {
                let why = alloc::format!(
                    "Shutting down because couldn't communicate offline log dir {id} with controllers"
                );
                self.halt(ctx, why);
            }
        }
    }

    /// Starts applying metadata to the replicas, once it has caught up and all logs are loaded.
    fn follow_metadata(&mut self, ctx: &mut Ctx<'_>) {
        let Some(broker) = &mut self.broker else { return };
        let caught_up = broker.lifecycle.state() == BrokerState::Recovery;
        if broker.follows_metadata || !caught_up || broker.replicas.is_loading() {
            return;
        }
        if let Err(why) = broker.replicas.reconcile_logs(ctx, &self.image) {
            return self.halt(ctx, why);
        }
        // Logs are about to be created, and the next start recovers them with the settings in the metadata log.
        self.raft.flush_observer_log(ctx);
        broker.follows_metadata = true;
        broker.count_coordinators(ctx, &self.image);
        let everything = ImageDelta { everything: true, ..ImageDelta::default() };
        broker.replicas.on_metadata(ctx, &self.image, &everything);
        broker.transactions.on_metadata(ctx, &mut broker.replicas, &self.image);
        broker.replicas.metadata_caught_up(ctx);
        broker.lifecycle.set_ready_to_unfence(ctx.now.mono);
    }

    /// Opens the listeners of an unfenced broker once its own image also shows it unfenced.
    fn open_doors(&mut self, id: i32) {
        if let Some(broker) = &mut self.broker
            && broker.unfenced
            && !broker.open
        {
            broker.open = self.image.broker(id).is_some_and(|itself| !itself.fenced);
        }
    }

    /// Returns true if [`Core::drain_pending`] would have nothing to do, as after most frames.
    #[inline(always)]
    fn is_settled(&self, net: &Net) -> bool {
        let is_quiet = |broker: &Broker| {
            broker.open
                && !broker.replicas.has_failed_dirs()
                && !broker.replicas.has_group_news()
                && broker.transactions.is_idle()
        };
        !self.raft.has_signals()
            && net.is_drained()
            && self.stopping.is_none()
            && self.broker.as_ref().is_none_or(is_quiet)
    }

    /// Processes pending work from the quorum, the connections and the replicas until there is none left.
    #[inline(never)]
    fn settle(&mut self, ctx: &mut Ctx<'_>) {
        loop {
            let signalled = self.take_signals(ctx);
            if self.halted {
                return;
            }
            if let Some((call, outcome)) = ctx.net.next_outcome() {
                self.on_call_outcome(ctx, call, outcome);
            } else if let Some((conn, listener, frame)) = ctx.net.next_request(ctx.out) {
                self.request(ctx, conn, listener, &frame);
            } else if !signalled && !self.directories_failed(ctx) && !self.coordinators_advanced(ctx) {
                break;
            }
        }
        self.open_doors(ctx.config.node_id);
        self.go_on_stopping(ctx);
    }

    /// Lets the coordinators complete committed writes. Returns true if they did anything.
    fn coordinators_advanced(&mut self, ctx: &mut Ctx<'_>) -> bool {
        let Some(Broker { transactions, groups, replicas, .. }) = &mut self.broker else { return false };
        let advanced = transactions.advance(ctx, replicas, &self.image);
        groups.advance(&mut Parts { ctx, image: &self.image, replicas }) || advanced
    }

    /// Handles log directories that have failed since the last call. Returns true if there were any.
    fn directories_failed(&mut self, ctx: &mut Ctx<'_>) -> bool {
        let Some(broker) = &mut self.broker else { return false };
        let failed = broker.replicas.take_failed_dirs();
        if failed.is_empty() {
            return false;
        }
        for id in failed {
            broker.lifecycle.directory_failed(ctx, id);
        }
        if let Some(why) = broker.replicas.fatal_load_error(&ctx.config.metadata.dir) {
            self.halt(ctx, why);
        } else if broker.replicas.is_offline() {
            self.halt(ctx, "Shutdown broker because all log dirs have failed");
        }
        true
    }

    /// Halts the node, as Kafka's fault handlers do.
    fn halt(&mut self, ctx: &mut Ctx<'_>, why: impl Into<String>) {
        if !self.halted {
            self.halted = true;
            ctx.out.items.push(Output::Halt { why: why.into() });
        }
    }

    /// Checks the cheap cross-component invariants at the end of each call.
    #[inline(never)]
    fn check_after(&self, ctx: &Ctx<'_>) {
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
            let me = ctx.config.node_id;
            assert!(ctx.net.active_controller().is_some_and(|p| p == crate::net::Peer::Controller(me)));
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
