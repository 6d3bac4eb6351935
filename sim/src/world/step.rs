//! The world's event loop: delivers each due event to its process, and applies the process's outputs.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use broker_core::config::NodeConfig;
use broker_core::disk::Ticket;
use broker_core::io::Output;
use broker_core::node::{NewCluster, Node};
use codecs::StdCodecs;
use wire::Rope;
use wire::drive::{ConnId, Nanos, Now};

use super::agenda::{Key, Kind};
use super::chance::derive_seed;
use super::digest::ItemKind;
use super::disk::{DiskPort, Unsynced};
use super::happened::{ProcEvent, What};
use super::net::{Arrival, Delivery, EndRef, Leaving, Listening};
use super::process::{Boot, ClientBoot, IntoInput, Item, Make, ProcId, ProcState, Slot};
use super::runtime::panic_text;
use super::time::SimTime;
use super::{STEPS_AN_INSTANT, World};

/// The outcome of one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// A process handled an input, or its outputs took effect.
    Ran(ProcId),
    /// An internal event that no process observes.
    Inside,
    /// An alarm fired; contains its token.
    Alarm(u32),
}

/// A failure that stops the world.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WorldError {
    /// Too many steps happened at one instant.
    #[error("no progress at {at}: {STEPS_AN_INSTANT} steps at one instant, the last of them:\n  {}", last.join("\n  "))]
    Livelock {
        at: SimTime,
        /// The last ten digested items.
        last: Vec<String>,
    },
    /// A process panicked.
    #[error("{name} stopped on an assertion at {at}: {text}")]
    Assertion {
        at: SimTime,
        proc: ProcId,
        name: String,
        /// Message and source location of the panic.
        text: String,
    },
}

/// Interval, in inputs of the whole world, at which a node checks all its invariants. After other inputs it
/// checks only those that the input affected.
const FULL_CHECK_EVERY: u64 = 4096;

/// Number of steps before the livelock limit at which recording of recent items starts.
const LAST_EVENTS: u32 = 200;

impl World {
    /// Checks all invariants of every running node. Called at the end of a run.
    pub fn check_nodes(&mut self) -> Result<(), WorldError> {
        for p in 0..self.procs.len() {
            let Slot::Node(node) = &self.procs[p].slot else { continue };
            if let Err(panic) = catch_unwind(AssertUnwindSafe(|| node.check_invariants())) {
                self.assertion(p as u32, &panic_text(&*panic));
            }
        }
        self.check_failure()
    }

    /// Processes the next event. Returns `None` if the event queue is empty.
    pub fn step(&mut self) -> Result<Option<Step>, WorldError> {
        self.check_failure()?;
        let step = self.agenda.pop().map(|key| self.happen(key));
        self.check_failure().map(|()| step)
    }

    /// Takes at least one step, and continues up to and including `limit`. Stops early if an event is
    /// emitted, a process exits, or a step happens at or after `poll_at`.
    pub(super) fn step_quietly(&mut self, limit: SimTime, look: SimTime) {
        while self.failure.is_none()
            && let Some(key) = self.agenda.pop()
        {
            self.happen(key);
            if self.must_look(limit, look) || !self.ended.is_empty() {
                return;
            }
        }
    }

    /// Returns true if an event is pending, `poll_at` has been reached, or nothing is scheduled up to
    /// `limit`.
    #[inline(always)]
    pub fn must_look(&self, limit: SimTime, look: SimTime) -> bool {
        self.has_happened() || self.now >= look || self.next_at().is_none_or(|next| next > limit)
    }

    #[inline(always)]
    pub(super) fn check_failure(&self) -> Result<(), WorldError> {
        match &self.failure {
            None => Ok(()),
            Some(failure) => Err(failure.clone()),
        }
    }

    #[inline(always)]
    fn happen(&mut self, key: Key) -> Step {
        self.move_to(key.at());
        self.tick();
        if key.is(Kind::Wake) {
            return self.wake(key.a, key.b);
        }
        if key.is(Kind::Arrive)
            && let Some(delivery) = self.net.frame_due(&mut self.agenda, self.now, key.a, key.b)
        {
            return self.frame_arrived(delivery);
        }
        self.happen_any(key)
    }

    #[inline(never)]
    fn happen_any(&mut self, key: Key) -> Step {
        match key.kind() {
            Kind::Timer => self.timer(key.a, key.b),
            Kind::Boot => self.boot(key.a, key.b),
            Kind::SyncDone => self.sync_done(key.a, key.b),
            Kind::FaultBegins => {
                self.fault_begins(key.a, key.b);
                Step::Inside
            }
            Kind::Alarm => Step::Alarm(key.a),
            kind => match self.net.due(&mut self.agenda, self.now, kind, key.a, key.b) {
                Some((proc, incarnation, arrival)) => self.arrived(proc, incarnation, arrival),
                None => Step::Inside,
            },
        }
    }

    #[inline(always)]
    fn frame_arrived(&mut self, delivery: Delivery) -> Step {
        let Delivery { proc: p, incarnation, conn, end, frame } = delivery;
        let proc = &self.procs[p as usize];
        if proc.incarnation != incarnation || !proc.lives() || !proc.is_free() || !proc.inbox.is_empty() {
            return self.arrived(p, incarnation, Arrival::Frame { conn, end, frame });
        }
        self.take_frame(p, conn, end, frame);
        self.take_waiting(p);
        Step::Ran(ProcId(p))
    }

    /// Advances the world's clock.
    #[inline(always)]
    pub(super) fn move_to(&mut self, at: SimTime) {
        assert!(at >= self.now, "virtual time never goes backwards");
        if at > self.now {
            self.now = at;
            if self.steps_here + LAST_EVENTS > STEPS_AN_INSTANT {
                self.digest.keep_recent(false);
            }
            self.steps_here = 0;
        }
    }

    /// Counts a step at the current instant, to detect livelocks.
    #[inline]
    fn tick(&mut self) {
        self.steps_here += 1;
        if self.steps_here + LAST_EVENTS > STEPS_AN_INSTANT {
            self.maybe_livelock();
        }
    }

    #[cold]
    fn maybe_livelock(&mut self) {
        if self.steps_here + LAST_EVENTS == STEPS_AN_INSTANT + 1 {
            self.digest.keep_recent(true);
        }
        if self.steps_here >= STEPS_AN_INSTANT && self.failure.is_none() {
            let line = |item: &super::digest::Item| {
                item.line(self.procs.get(item.proc as usize).map_or("-", |proc| &proc.name))
            };
            let last = self.digest.recent().iter().map(line).collect();
            self.failure = Some(WorldError::Livelock { at: self.now, last });
        }
    }

    #[inline(never)]
    fn arrived(&mut self, p: u32, incarnation: u32, arrival: Arrival) -> Step {
        let proc = &mut self.procs[p as usize];
        if proc.incarnation != incarnation || !proc.lives() {
            return Step::Inside;
        }
        let item = match arrival {
            Arrival::Accepted { end, listener, from_host } => {
                let conn = proc.next_conn();
                self.net.bind(end, conn);
                let peer = self.hosts[from_host as usize].address.clone();
                Item::Accepted { conn, listener, peer }
            }
            Arrival::Connected { conn } => Item::Connected { conn },
            Arrival::ConnectFailed { conn, why } => Item::ConnectFailed { conn, why },
            Arrival::Frame { conn, end, frame } => Item::Frame { conn, end, frame },
            Arrival::Oversized { conn, announced } => Item::Oversized { conn, announced },
            Arrival::Sent { conn, bytes_left } => Item::Sent { conn, bytes_left },
            Arrival::Closed { conn, why } => Item::Closed { conn, why },
        };
        self.deliver(p, item);
        Step::Ran(ProcId(p))
    }

    /// Delivers an input to a process: immediately if the process is free, otherwise through its inbox.
    #[inline]
    pub(super) fn deliver(&mut self, p: u32, item: Item) {
        let proc = &mut self.procs[p as usize];
        if !proc.is_free() || !proc.inbox.is_empty() {
            proc.inbox.push_back(item);
            return;
        }
        self.take(p, item);
        self.take_waiting(p);
    }

    /// Feeds a process from its inbox until it is busy.
    #[inline(always)]
    fn take_waiting(&mut self, p: u32) {
        if !self.procs[p as usize].inbox.is_empty() {
            self.take_inbox(p);
        }
    }

    #[inline(never)]
    fn take_inbox(&mut self, p: u32) {
        while self.failure.is_none() {
            let proc = &mut self.procs[p as usize];
            if !proc.is_free() {
                return;
            }
            let Some(item) = proc.inbox.pop_front() else { return };
            self.tick();
            self.take(p, item);
        }
    }

    /// Passes one input to a process.
    fn take(&mut self, p: u32, item: Item) {
        match item {
            Item::Frame { conn, end, frame } => {
                if let Some(frame) = self.net.hold_back(end, frame) {
                    self.take_frame(p, conn, end, frame);
                }
            }
            Item::Timer => {
                let proc = &mut self.procs[p as usize];
                proc.timer_waits = false;
                // An earlier input may already have handled the deadline.
                if proc.slot.deadline().is_none_or(|deadline| deadline > self.now.mono()) {
                    return self.arm_timer(p);
                }
                self.digest.item(ItemKind::Timer, self.now, p, 0, 0);
                self.take_other(p, Item::Timer);
            }
            other => {
                self.digest_input(p, &other);
                self.take_other(p, other);
            }
        }
    }

    #[inline(always)]
    fn take_frame(&mut self, p: u32, conn: ConnId, end: EndRef, frame: Rope) {
        let bytes = frame.len();
        self.net.taken(&mut self.agenda, self.now, end, bytes);
        self.counts.frames += 1;
        self.counts.frame_bytes += bytes as u64;
        self.digest.item(ItemKind::FrameTaken, self.now, p, conn.0, bytes as u64);
        // For the film: this frame is the cause of the process's next outputs.
        if let Some(tape) = &mut self.tape {
            tape.taken(self.now, p, end, self.net.proc_at(end.peer()), bytes);
        }
        if let Some(disk_cost) = self.handle(p, (conn, frame)) {
            self.spend(p, true, bytes, disk_cost);
        }
    }

    fn take_other(&mut self, p: u32, item: Item) {
        if let Some(tape) = &mut self.tape {
            tape.other_input(p);
        }
        if let Some(disk_cost) = self.handle(p, item) {
            self.spend(p, false, 0, disk_cost);
        }
    }

    #[inline(never)]
    fn digest_input(&mut self, p: u32, item: &Item) {
        let (kind, a, len) = match item {
            Item::Accepted { conn, .. } => (ItemKind::Accepted, conn.0, 0),
            Item::Connected { conn } => (ItemKind::Connected, conn.0, 0),
            Item::ConnectFailed { conn, why } => (ItemKind::ConnectFailed, conn.0, *why as u64),
            Item::Oversized { conn, announced } => (ItemKind::Oversized, conn.0, *announced as u64),
            Item::Sent { conn, bytes_left } => (ItemKind::Sent, conn.0, *bytes_left as u64),
            Item::Closed { conn, why } => (ItemKind::Closed, conn.0, *why as u64),
            Item::Synced { ticket, result } => (ItemKind::DiskSynced, ticket.0, u64::from(result.is_err())),
            Item::Stdin { bytes } => {
                self.digest.bytes(ItemKind::Stdin, self.now, p, 0, std::slice::from_ref(bytes));
                return;
            }
            Item::Start => (ItemKind::Verb, 1, 0),
            Item::Shutdown => (ItemKind::Verb, 2, 0),
            Item::StdinClosed => (ItemKind::Stdin, 1, 0),
            Item::Frame { .. } | Item::Timer => unreachable!("frames and timers are digested by take_frame and take"),
        };
        self.digest.item(kind, self.now, p, a, len);
    }

    /// Calls the process's state machine. Returns the time spent on its disk, or `None` if it panicked.
    #[inline(always)]
    fn handle(&mut self, p: u32, item: impl IntoInput) -> Option<Nanos> {
        self.counts.events += 1;
        let World { procs, hosts, chunks, agenda, digest, now, .. } = self;
        let proc = &mut procs[p as usize];
        let host = &mut hosts[proc.host as usize];
        let clocks = host.clock.now(*now);
        let mut disk = DiskPort {
            disk: &mut host.disk,
            chunks,
            agenda,
            digest,
            now: *now,
            host: proc.host,
            proc: p,
            incarnation: proc.incarnation,
            cost: Nanos::ZERO,
        };
        let (slot, out, client_out) = (&mut proc.slot, &mut proc.out, &mut proc.client_out);
        let full_check = self.counts.events.is_multiple_of(FULL_CHECK_EVERY);
        let handled = catch_unwind(AssertUnwindSafe(
            #[inline(always)]
            || match slot {
                Slot::Empty => {}
                Slot::Node(node) => {
                    if let Some(input) = item.for_node() {
                        node.handle(clocks, input, &mut disk, out);
                    }
                    if full_check {
                        node.check_invariants();
                    }
                }
                Slot::Client(process) => {
                    if let Some(input) = item.for_client() {
                        process.handle(clocks, input, &StdCodecs, client_out);
                    }
                }
                Slot::Machine(machine) => {
                    if let Some(input) = item.for_node() {
                        machine.handle(clocks, input, &mut disk, out);
                    }
                }
            },
        ));
        let cost = disk.cost;
        if let Err(panic) = handled {
            self.assertion(p, &panic_text(&*panic));
            return None;
        }
        Some(cost)
    }

    #[cold]
    #[inline(never)]
    fn assertion(&mut self, p: u32, text: &str) {
        let (at, proc, name) = (self.now, ProcId(p), self.procs[p as usize].name.to_string());
        self.failure = Some(WorldError::Assertion { at, proc, name, text: text.to_owned() });
    }

    /// Keeps the process busy for the cost of its input and outputs. The outputs are applied afterwards.
    #[inline(always)]
    fn spend(&mut self, p: u32, request: bool, taken: usize, disk_cost: Nanos) {
        let proc = &mut self.procs[p as usize];
        let cost = proc.spec.cost;
        let mut nanos = disk_cost.0;
        if request {
            nanos += cost.request.0;
        }
        if cost.kib != Nanos::ZERO {
            nanos += (taken + proc.bytes_to_send()) as u64 * cost.kib.0 / 1024;
        }
        if nanos == 0 {
            self.carry_out(p);
            self.arm_timer(p);
            return;
        }
        let until = self.now + Nanos(nanos);
        (proc.busy_until, proc.stalled) = (Some(until), disk_cost);
        self.agenda.push(until, Kind::Wake, p, proc.incarnation);
    }

    /// Ends a process's busy period.
    #[inline(always)]
    fn wake(&mut self, p: u32, incarnation: u32) -> Step {
        let proc = &mut self.procs[p as usize];
        if proc.incarnation != incarnation || proc.busy_until != Some(self.now) {
            return Step::Inside;
        }
        if proc.paused {
            proc.missed_wake = true;
            return Step::Inside;
        }
        self.free(p);
        Step::Ran(ProcId(p))
    }

    /// Applies a process's pending outputs and feeds it from its inbox.
    #[inline(always)]
    pub(super) fn free(&mut self, p: u32) {
        self.procs[p as usize].busy_until = None;
        self.carry_out(p);
        self.arm_timer(p);
        self.take_waiting(p);
    }

    /// Schedules a timer for a process's deadline, unless an earlier one is already scheduled.
    #[inline(always)]
    fn arm_timer(&mut self, p: u32) {
        let proc = &mut self.procs[p as usize];
        if proc.timer_waits {
            return;
        }
        let Some(deadline) = proc.slot.deadline() else { return };
        let at = SimTime(deadline.0).max(self.now);
        if proc.timers.last().is_none_or(|soonest| at < *soonest) {
            proc.timers.push(at);
            self.agenda.push(at, Kind::Timer, p, proc.incarnation);
        }
    }

    fn timer(&mut self, p: u32, incarnation: u32) -> Step {
        let proc = &mut self.procs[p as usize];
        if proc.incarnation != incarnation || proc.timers.is_empty() {
            return Step::Inside;
        }
        let due = proc.timers.pop();
        assert_eq!(due, Some(self.now), "a process's timers fire in order of time");
        if proc.timer_waits {
            return Step::Inside;
        }
        if proc.slot.deadline().is_none_or(|deadline| deadline > self.now.mono()) {
            self.arm_timer(p);
            return Step::Inside;
        }
        proc.timer_waits = true;
        self.deliver(p, Item::Timer);
        Step::Ran(ProcId(p))
    }

    #[inline(never)]
    fn sync_done(&mut self, host: u32, ticket: u32) -> Step {
        let disk = &mut self.hosts[host as usize].disk;
        let Some(synced) = disk.sync_done(&mut self.chunks, self.now, ticket) else { return Step::Inside };
        let proc = &self.procs[synced.proc as usize];
        if proc.incarnation != synced.incarnation || !proc.lives() {
            return Step::Inside;
        }
        let item = Item::Synced { ticket: Ticket(u64::from(ticket)), result: synced.result };
        self.deliver(synced.proc, item);
        Step::Ran(ProcId(synced.proc))
    }

    /// Completes the start of a process: creates its state machine and opens its ports.
    #[cold]
    #[inline(never)]
    pub(super) fn boot(&mut self, p: u32, incarnation: u32) -> Step {
        let proc = &mut self.procs[p as usize];
        if proc.incarnation != incarnation || proc.state != ProcState::Starting {
            return Step::Inside;
        }
        if proc.paused {
            proc.missed_boot = true;
            return Step::Inside;
        }
        assert_eq!(proc.executed, incarnation, "the runtime executed the process before it runs");
        proc.state = ProcState::Running;
        if let Some(tape) = &mut self.tape {
            tape.other_input(p);
        }
        match self.open(p) {
            Some(Ok(slot)) => {
                self.procs[p as usize].slot = slot;
                self.comings += 1;
            }
            Some(Err(why)) => {
                self.digest.text(ItemKind::Exit, self.now, p, 2, &why);
                self.end_process(p, ProcState::Halted, Leaving::Exit);
                self.happens(Some(ProcId(p)), What::Proc(ProcEvent::OpenFailed { why }));
                return Step::Ran(ProcId(p));
            }
            None => return Step::Ran(ProcId(p)),
        }
        self.tell_ports(p);
        self.happens(Some(ProcId(p)), What::Proc(ProcEvent::Running));
        if matches!(self.procs[p as usize].slot, Slot::Client(_)) {
            // `Start` must precede any standard input that arrived in the meantime.
            self.procs[p as usize].inbox.push_front(Item::Start);
        }
        self.free(p);
        Step::Ran(ProcId(p))
    }

    /// Registers a process's open ports with the network, since a node opens and closes listeners while it
    /// runs. Established connections are not affected.
    #[cold]
    #[inline(never)]
    pub(super) fn tell_ports(&mut self, p: u32) {
        let proc = &mut self.procs[p as usize];
        (proc.ports_mark, proc.ports_open) = (proc.slot.ports_mark(), proc.slot.has_all_ports_open());
        let (host, incarnation) = (proc.host, proc.incarnation);
        self.net.stop_listening(p);
        for (port, listener, frame_limit) in self.procs[p as usize].slot.listeners() {
            self.net.listen(Listening { host, port, listener, frame_limit, proc: p, incarnation });
        }
    }

    /// Creates the state machine of a new incarnation. Returns `None` if that panicked.
    fn open(&mut self, p: u32) -> Option<Result<Slot, String>> {
        let World { procs, hosts, chunks, agenda, digest, now, spec, net, .. } = self;
        let proc = &mut procs[p as usize];
        let resolves = |name: &str| net.resolve(proc.host, name).is_some();
        let host = &mut hosts[proc.host as usize];
        let clocks: Now = host.clock.now(*now);
        let seed = derive_seed(spec.seed, &format!("process/{}/{}", proc.name, proc.incarnation));
        let mut disk = DiskPort {
            disk: &mut host.disk,
            chunks,
            agenda,
            digest,
            now: *now,
            host: proc.host,
            proc: p,
            incarnation: proc.incarnation,
            cost: Nanos::ZERO,
        };
        let incarnation = proc.incarnation;
        let make = proc.spec.make.clone();
        let made = catch_unwind(AssertUnwindSafe(|| match &make {
            Make::Node(setup) => {
                let config = NodeConfig::clone(&setup.config);
                match Node::open(config, seed, clocks, Arc::new(StdCodecs), &mut disk) {
                    Ok(node) => {
                        node.check_invariants();
                        Ok(Slot::Node(Box::new(node)))
                    }
                    Err(error) => Err(error.to_string()),
                }
            }
            Make::Client(make) => {
                let boot = ClientBoot { seed, incarnation, now: clocks, resolves: &resolves };
                Ok(Slot::Client(Box::new(make(boot)?)))
            }
            Make::Machine(make) => {
                Ok(Slot::Machine(make(Boot { seed, incarnation, now: clocks, disk: &mut disk })))
            }
        }));
        match made {
            Ok(made) => Some(made),
            Err(panic) => {
                self.assertion(p, &panic_text(&*panic));
                None
            }
        }
    }

    /// Durably formats the disk of a Kafka node, with new directory ids.
    pub(super) fn format_disk(&mut self, p: u32, cluster: &NewCluster, times: u32) -> Result<(), String> {
        let World { procs, hosts, chunks, agenda, digest, now, spec, .. } = self;
        let proc = &mut procs[p as usize];
        let Make::Node(setup) = &proc.spec.make else { return Ok(()) };
        let host = &mut hosts[proc.host as usize];
        let clocks = host.clock.now(*now);
        let mut disk = DiskPort {
            disk: &mut host.disk,
            chunks,
            agenda,
            digest,
            now: *now,
            host: proc.host,
            proc: p,
            incarnation: proc.incarnation,
            cost: Nanos::ZERO,
        };
        let seed = derive_seed(spec.seed, &format!("format/{}/{times}", proc.name));
        Node::format(&setup.config, cluster, seed, clocks, &StdCodecs, &mut disk)
            .map_err(|e| e.to_string())?;
        // The format tool waits until everything is durable.
        host.disk.power_loss(chunks, *now, Unsynced::Kept);
        Ok(())
    }

    /// Handles a process that exited by itself, and queues it for the runtime to reap.
    #[cold]
    #[inline(never)]
    pub(super) fn end_process(&mut self, p: u32, state: ProcState, how: Leaving) {
        self.ended.push(ProcId(p));
        self.gone(p, state, how);
    }

    /// Releases the state, connections and open files of a process that has ended.
    pub(super) fn gone(&mut self, p: u32, state: ProcState, how: Leaving) {
        self.tell_of_the_last_step(p);
        self.comings += 1;
        let proc = &mut self.procs[p as usize];
        proc.clear(state);
        self.net.process_left(&mut self.agenda, self.now, p, how);
        if proc.owns_disk() {
            self.hosts[proc.host as usize].disk.process_gone(&mut self.chunks);
        }
    }

    /// Emits the events of a process that dies within a step. Its frames are never sent, but its other
    /// effects have happened and are on its disk.
    fn tell_of_the_last_step(&mut self, p: u32) {
        for output in std::mem::take(&mut self.procs[p as usize].out.items) {
            if let Output::Event(event) = output {
                self.happens(Some(ProcId(p)), What::Node(event));
            }
        }
    }
}
