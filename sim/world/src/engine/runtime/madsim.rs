//! The madsim backend: each process is a madsim node, and a single plug-in forwards their lifecycle to the
//! world.
//!
//! The design avoids these pitfalls, all observed in madsim 0.2.34:
//!
//! - `restart` alone does not reset plug-ins, so a start always kills first.
//! - A new incarnation may boot before the old one's future is dropped. Processes are therefore distinguished
//!   by incarnation, and no `Drop` does any work (which could also deadlock under the executor's lock).
//! - Multiple plug-ins are reset in hash order, so there is only one.
//! - An extra idle task shifts later timestamps. Without functions, the only tasks are the world's and the bodies of
//!   the madsim nodes, which wait forever, and the world's time does not come from madsim.
//! - A timer cannot be cancelled, so only a world with functions uses any.
//! - A panic in a task ends the whole runtime, unless its node restarts on panics, which it does seconds later. Each
//!   incarnation of a function therefore gets a new node, and that restart concerns an empty one.
//! - Killing a paused node drops its tasks under the executor's lock, so a node is resumed first.
//!
//! While a lifecycle verb passes through the runtime, the plug-in owns the world. After a start, the world's
//! task yields until the process has been executed. At all other times the task owns the world and takes no
//! lock.

use std::future::pending;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use madsim::plugin::Simulator;
use madsim::runtime::{Handle, Runtime};
use madsim::task::NodeId;
use madsim::time::{Sleep, TimeHandle};
use wire::sorted::SortedMap;

use super::super::World;
use super::super::program::function::Process;
use super::functions::{BusyProbe, panicked};
use super::{Backend, Simulation, last_panic_text};
use crate::ProcId;
use crate::SimTime;
use crate::net::ExitKind;

#[derive(Default)]
struct Plugin {
    shared: Mutex<Shared>,
}

#[derive(Default)]
struct Shared {
    /// Set only while a lifecycle verb passes through the runtime.
    world: Option<Box<World>>,
    procs: SortedMap<NodeId, ProcId>,
    /// The nodes that have tasks of a function.
    functions: SortedMap<NodeId, Process>,
    /// The process whose madsim node is being created.
    creating: Option<ProcId>,
    /// Exit kind of the next process that is reset.
    exit_kind: Option<ExitKind>,
}

impl Plugin {
    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().expect("no code panics while holding the plug-in's lock")
    }

    fn executed(&self, proc: ProcId) {
        // After `Nodes::spawn`, the body may first be polled when the run has ended.
        if let Some(world) = &mut self.shared().world {
            world.executed(proc);
        }
    }

    fn has_executed(&self, proc: ProcId) -> bool {
        let shared = self.shared();
        let world = shared.world.as_ref().expect("the world is lent to the plug-in during a start");
        world.procs[proc.0 as usize].executed == world.incarnation(proc)
    }
}

impl Simulator for Plugin {
    fn new(_: &madsim::rand::GlobalRng, _: &TimeHandle, _: &madsim::Config) -> Plugin {
        Plugin::default()
    }

    fn create_node(&self, id: NodeId) {
        let mut shared = self.shared();
        if let Some(proc) = shared.creating.take() {
            shared.procs.insert(id, proc);
        }
    }

    fn reset_node(&self, id: NodeId) {
        let mut shared = self.shared();
        let exit_kind = shared.exit_kind.unwrap_or(ExitKind::Killed);
        let (proc, function) = (shared.procs.get(&id).copied(), shared.functions.remove(&id));
        match (&mut shared.world, proc, function) {
            (Some(world), Some(proc), _) => world.reset(proc, exit_kind),
            // Outside a verb, only the executor kills a node.
            (None, _, Some(process)) => panicked(&process, &last_panic_text()),
            _ => {}
        }
    }
}

/// The madsim nodes of a world's processes.
pub(super) struct Nodes {
    runtime: Rc<Runtime>,
    handle: Handle,
    time: TimeHandle,
    plugin: Arc<Plugin>,
    nodes: Vec<Option<NodeId>>,
    pub probe: BusyProbe,
}

/// Runs `driver` in a new madsim runtime.
pub(super) fn block_on<T, F: AsyncFnOnce(&mut Simulation) -> T>(world: World, driver: F) -> (World, T) {
    let runtime = Rc::new(Runtime::with_seed_and_config(world.seed(), madsim::Config::default()));
    runtime.add_simulator::<Plugin>();
    runtime.clone().block_on(async move {
        let mut world = Some(Box::new(world));
        let nodes = Nodes::enter(runtime, &mut world).await;
        let mut sim = Simulation { world, backend: Backend::Madsim(nodes) };
        let result = driver(&mut sim).await;
        if let Backend::Madsim(nodes) = &sim.backend {
            nodes.drop_functions(sim.world());
        }
        (sim.into_world(), result)
    })
}

impl Nodes {
    /// Creates madsim nodes for the processes that are already running, as in a cloned world.
    async fn enter(runtime: Rc<Runtime>, world: &mut Option<Box<World>>) -> Nodes {
        let mut nodes = Nodes {
            runtime,
            handle: Handle::current(),
            time: TimeHandle::current(),
            plugin: madsim::plugin::simulator::<Plugin>(),
            nodes: Vec::new(),
            probe: BusyProbe::default(),
        };
        let present = world.as_ref().expect("the world has not been lent to the plug-in yet");
        let is_alive = |proc: &ProcId| present.check_alive(*proc).is_ok();
        let alive: Vec<(ProcId, bool)> =
            present.procs().filter(is_alive).map(|proc| (proc, present.is_paused(proc))).collect();
        for (proc, paused) in alive {
            nodes.lend(world);
            nodes.create(proc);
            for _ in 0..2 {
                madsim::task::yield_now().await;
            }
            nodes.take_back(world);
            if paused {
                nodes.pause(proc);
            }
        }
        nodes
    }

    /// Executes a process that the world has started.
    pub(super) async fn start(&mut self, world: &mut Option<Box<World>>, proc: ProcId) {
        self.spawn(world, proc);
        self.lend(world);
        while !self.plugin.has_executed(proc) {
            madsim::task::yield_now().await;
        }
        self.take_back(world);
    }

    /// Creates or restarts a process's node. Its body runs when the world's task next yields.
    pub(super) fn spawn(&mut self, world: &mut Option<Box<World>>, proc: ProcId) {
        let is_function = world.as_ref().is_some_and(|world| world.is_function(proc));
        self.lend(world);
        match self.find(proc).filter(|_| !is_function) {
            Some(node) => self.handle.restart(node),
            None => self.create(proc),
        }
        self.take_back(world);
    }

    /// Returns true if the process has a madsim node in this runtime.
    pub(super) fn has_node(&self, proc: ProcId) -> bool {
        self.find(proc).is_some()
    }

    /// Kills a process's node. The plug-in then updates the world.
    pub(super) fn kill(&mut self, world: &mut Option<Box<World>>, proc: ProcId, exit_kind: ExitKind) {
        let node = self.node(proc);
        self.plugin.shared().exit_kind = Some(exit_kind);
        self.lend(world);
        self.handle.resume(node);
        self.handle.kill(node);
        self.take_back(world);
    }

    pub(super) fn pause(&self, proc: ProcId) {
        self.handle.pause(self.node(proc));
    }

    pub(super) fn resume(&self, proc: ProcId) {
        self.handle.resume(self.node(proc));
    }

    pub(super) fn runtime(&self) -> Rc<Runtime> {
        self.runtime.clone()
    }

    /// Reads madsim's clock.
    pub(super) fn now(&self) -> SimTime {
        SimTime(self.time.elapsed().as_nanos() as u64)
    }

    pub(super) fn timer(&self, at: SimTime) -> Sleep {
        let mut timer = self.time.sleep(Duration::ZERO);
        // Only `reset` allows less than a millisecond.
        Pin::new(&mut timer).reset(self.time.now_instant() + Duration::from_nanos(at.since(self.now()).0));
        timer
    }

    /// Spawns the first task of a function's incarnation.
    pub(super) fn spawn_function(&self, process: Process, task: impl Future<Output = ()> + Send + 'static) {
        let node = self.node(process.id());
        self.plugin.shared().functions.insert(node, process);
        self.handle.get_node(node).expect("madsim never removes a node").spawn(task);
    }

    pub(super) fn pause_functions(&self) {
        self.plugin.shared().functions.keys().for_each(|node| self.handle.pause(*node));
    }

    /// Makes the executor drop the remaining tasks of functions, without an effect on the world. madsim would leak them.
    fn drop_functions(&self, world: &World) {
        let functions = std::mem::take(&mut self.plugin.shared().functions);
        for node in functions.keys() {
            self.handle.resume(*node);
            self.handle.kill(*node);
        }
        if let Some(host) = &world.functions {
            host.state().booted.clear();
        }
    }

    fn find(&self, proc: ProcId) -> Option<NodeId> {
        self.nodes.get(proc.0 as usize).copied().flatten()
    }

    fn node(&self, proc: ProcId) -> NodeId {
        self.find(proc).expect("a process that runs has a node")
    }

    fn create(&mut self, proc: ProcId) {
        self.plugin.shared().creating = Some(proc);
        let plugin = self.plugin.clone();
        let shared = self.plugin.shared();
        let world = shared.world.as_ref().expect("the world is lent to the plug-in while a node is created");
        let builder = self.handle.create_node().name(world.name(proc).to_string());
        let builder = if world.is_function(proc) { builder.restart_on_panic() } else { builder };
        drop(shared);
        let node = builder
            .init(move || {
                let plugin = plugin.clone();
                async move {
                    plugin.executed(proc);
                    pending::<()>().await;
                }
            })
            .build();
        let at = proc.0 as usize;
        if self.nodes.len() <= at {
            self.nodes.resize(at + 1, None);
        }
        self.nodes[at] = Some(node.id());
    }

    /// Lends the world to the plug-in, and advances madsim's clock to the world's time. It
    /// may already be ahead, since the executor advances it slightly on every poll.
    fn lend(&self, world: &mut Option<Box<World>>) {
        let now = world.as_ref().map_or(Duration::ZERO, |world| Duration::from_nanos(world.now().0));
        self.time.advance(now.saturating_sub(self.time.elapsed()));
        self.plugin.shared().world = world.take();
    }

    fn take_back(&self, world: &mut Option<Box<World>>) {
        *world = self.plugin.shared().world.take();
    }
}
