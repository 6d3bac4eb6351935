//! A [`Simulation`] combines a world with the runtime that executes its processes.
//!
//! The world steps itself, so a runtime only executes, kills and pauses processes, and reports this to the
//! world. There are two runtimes, which give identical digests (`sim/tests/runtimes.rs`):
//!
//! - madsim, if its cfg is set (as it is in a checkout): each process is a madsim node (`madsim.rs`);
//! - a plain one, otherwise and in a browser: lifecycle changes are applied to the world directly.
//!
//! Only madsim can run a user's async function (`functions.rs`).

#[cfg(madsim)]
mod functions;
#[cfg(madsim)]
mod madsim;
mod signals;

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::panic::{self, AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::Once;
use std::task::{Context, Poll, Waker};

use super::World;
use super::step::{Step, WorldError};
use super::verbs::VerbError;
use crate::ProcId;
use crate::ProcState;
use crate::disk::Unsynced;
use crate::net::ExitKind;
use crate::time::SimTime;

/// The reason why a run has not returned its world.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Crash {
    /// A panic in the simulator itself. A panic in a simulated process is a [`WorldError::Assertion`].
    #[error("the simulator stopped on an assertion: {0}")]
    Assertion(String),
    /// The thread of the run cannot be stopped, and is abandoned.
    #[error(
        "a function has run for {seconds} s of real time without waiting; look for a loop in which no `.await` \
         waits, or for a call that blocks its thread, such as `std::thread::sleep`"
    )]
    Blocked { seconds: u32 },
}

/// The runtime that executes the processes of a world.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Runtime {
    #[cfg(madsim)]
    #[default]
    Madsim,
    /// No runtime: lifecycle changes are applied to the world directly.
    #[cfg_attr(not(madsim), default)]
    Plain,
}

/// Runtime-specific state of the processes.
enum Backend {
    #[cfg(madsim)]
    Madsim(madsim::Nodes),
    Plain,
}

/// A world together with its runtime. All lifecycle verbs go through this type.
pub struct Simulation {
    /// `None` only while a lifecycle verb passes through the runtime.
    world: Option<Box<World>>,
    backend: Backend,
}

/// Runs `driver` on a world in this build's default runtime. Returns the world and the driver's result.
pub fn run<T, F>(world: World, driver: F) -> Result<(World, T), Crash>
where
    T: Send + 'static,
    F: AsyncFnOnce(&mut Simulation) -> T + Send + 'static,
{
    run_in(Runtime::default(), world, driver)
}

/// Like [`run`], but in the given runtime.
pub fn run_in<T, F>(runtime: Runtime, world: World, driver: F) -> Result<(World, T), Crash>
where
    T: Send + 'static,
    F: AsyncFnOnce(&mut Simulation) -> T + Send + 'static,
{
    install_panic_hook();
    #[cfg(madsim)]
    let (host, (running, finished)) = (world.functions.clone(), std::sync::mpsc::channel());
    #[cfg(madsim)]
    let watch = move || host.map_or(Ok(()), |host| functions::watch(&host, &finished));
    #[cfg(not(madsim))]
    let watch = || Ok(());
    with_large_stack(watch, move || {
        #[cfg(madsim)]
        let _running = running;
        IN_WORLD.set(true);
        let result = catch_unwind(AssertUnwindSafe(|| match runtime {
            #[cfg(madsim)]
            Runtime::Madsim => madsim::block_on(world, driver),
            Runtime::Plain => block_on(world, driver),
        }));
        IN_WORLD.set(false);
        result.map_err(|panic| Crash::Assertion(panic_text(&*panic)))
    })
}

/// Runs `driver` without a runtime. Its future must complete on the first poll.
fn block_on<T, F: AsyncFnOnce(&mut Simulation) -> T>(world: World, driver: F) -> (World, T) {
    let mut sim = Simulation { world: Some(Box::new(world)), backend: Backend::Plain };
    let result = pin!(driver(&mut sim)).poll(&mut Context::from_waker(Waker::noop()));
    let Poll::Ready(result) = result else {
        unreachable!("a driver awaits only the verbs of its simulation, which complete immediately")
    };
    (sim.into_world(), result)
}

/// Runs `body` on a new thread, because a run needs a large stack and madsim needs a fresh thread. Meanwhile this
/// thread runs `watch`, whose error abandons the other.
#[cfg(not(target_family = "wasm"))]
fn with_large_stack<T: Send + 'static>(
    watch: impl FnOnce() -> Result<(), Crash>,
    body: impl FnOnce() -> Result<T, Crash> + Send + 'static,
) -> Result<T, Crash> {
    let thread = std::thread::Builder::new().name("world".into()).stack_size(16 << 20).spawn(body);
    let thread =
        thread.map_err(|error| Crash::Assertion(format!("cannot spawn the simulation thread: {error}")))?;
    watch()?;
    thread.join().unwrap_or_else(|panic| Err(Crash::Assertion(panic_text(&*panic))))
}

/// A browser has no threads, and the linker determines the stack size.
#[cfg(target_family = "wasm")]
fn with_large_stack<T>(
    _watch: impl FnOnce() -> Result<(), Crash>,
    body: impl FnOnce() -> Result<T, Crash>,
) -> Result<T, Crash> {
    body()
}

/// Returns the time that the tasks of functions see.
pub(super) fn task_time() -> SimTime {
    #[cfg(madsim)]
    if let Some(time) = ::madsim::time::TimeHandle::try_current() {
        return SimTime(time.elapsed().as_nanos() as u64);
    }
    SimTime::ZERO
}

impl Simulation {
    pub fn world(&self) -> &World {
        self.world.as_ref().expect("the simulation owns the world between verbs")
    }

    /// Returns the world, for verbs that do not go through the runtime.
    pub fn world_mut(&mut self) -> &mut World {
        self.world.as_mut().expect("the simulation owns the world between verbs")
    }

    fn into_world(self) -> World {
        *self.world.expect("the simulation owns the world between verbs")
    }

    /// Processes the next event. Returns `None` if the event queue is empty.
    #[inline]
    pub fn step(&mut self) -> Result<Option<Step>, WorldError> {
        let world = self.world_mut();
        let step = world.step();
        if !world.exited.is_empty() {
            self.reap();
        }
        step
    }

    /// Processes events up to and including `limit`. Returns early once an event has been emitted, or after a
    /// step at or after `poll_at`, so a caller that polls on return misses nothing.
    #[inline(always)]
    pub fn run_until_event(&mut self, limit: SimTime, poll_at: SimTime) -> Result<(), WorldError> {
        loop {
            self.world_mut().step_until_event(limit, poll_at);
            if self.world().exited.is_empty() {
                return self.world().check_failure();
            }
            self.reap();
            if self.world().must_poll(limit, poll_at) {
                return self.world().check_failure();
            }
        }
    }

    /// Advances time to `at`, processing all events up to and including that instant.
    pub fn run_until(&mut self, at: SimTime) -> Result<(), WorldError> {
        while self.world().next_at().is_some_and(|next| next <= at) {
            self.step()?;
        }
        self.world_mut().idle_until(at);
        Ok(())
    }

    /// Starts a process.
    pub async fn start(&mut self, proc: ProcId) -> Result<(), VerbError> {
        // Waiting for the runtime would let the tasks of functions run.
        if self.world().has_functions() {
            return self.restart(proc);
        }
        self.world().check_can_start(proc)?;
        if self.was_started(proc) {
            self.terminate(proc, ExitKind::Killed);
        }
        self.world_mut().start_incarnation(proc);
        match &mut self.backend {
            #[cfg(madsim)]
            Backend::Madsim(nodes) => nodes.start(&mut self.world, proc).await,
            Backend::Plain => self.world_mut().executed(proc),
        }
        Ok(())
    }

    /// Starts a process again, without waiting for the runtime to execute it. The result is that of [`Self::start`].
    pub fn restart(&mut self, proc: ProcId) -> Result<(), VerbError> {
        self.world().check_can_start(proc)?;
        if self.was_started(proc) {
            self.terminate(proc, ExitKind::Killed);
        }
        self.world_mut().start_incarnation(proc);
        match &mut self.backend {
            #[cfg(madsim)]
            Backend::Madsim(nodes) => nodes.spawn(&mut self.world, proc),
            Backend::Plain => {}
        }
        self.world_mut().executed(proc);
        Ok(())
    }

    /// kill -9.
    pub async fn kill(&mut self, proc: ProcId) -> Result<(), VerbError> {
        self.world().check_alive(proc)?;
        self.world_mut().kill_verb(proc);
        self.terminate(proc, ExitKind::Killed);
        self.world_mut().killed(proc);
        Ok(())
    }

    /// SIGTERM: starts an orderly shutdown, which is complete when the process is down.
    pub async fn stop(&mut self, proc: ProcId) -> Result<(), VerbError> {
        if self.world_mut().request_stop(proc)? {
            self.terminate(proc, ExitKind::Exit);
        }
        if !self.world().exited.is_empty() {
            self.reap();
        }
        Ok(())
    }

    /// SIGSTOP.
    pub async fn pause(&mut self, proc: ProcId) -> Result<(), VerbError> {
        self.world().check_alive(proc)?;
        if self.world().is_paused(proc) {
            let name = self.world().name(proc).to_string();
            return Err(VerbError::NotRunning { name, state: ProcState::Paused });
        }
        match &self.backend {
            #[cfg(madsim)]
            Backend::Madsim(nodes) => nodes.pause(proc),
            Backend::Plain => {}
        }
        self.world_mut().paused(proc);
        Ok(())
    }

    /// SIGCONT.
    pub async fn resume(&mut self, proc: ProcId) -> Result<(), VerbError> {
        if !self.world().is_paused(proc) {
            return Err(VerbError::NotPaused(self.world().name(proc).to_string()));
        }
        match &self.backend {
            #[cfg(madsim)]
            Backend::Madsim(nodes) => nodes.resume(proc),
            Backend::Plain => {}
        }
        self.world_mut().resumed(proc);
        Ok(())
    }

    /// Cuts the power of a host, which ends all its processes.
    pub async fn power_off(&mut self, host: u32, unsynced: Unsynced) -> Result<(), VerbError> {
        let alive = self.world().alive_on(host);
        if alive.is_empty() {
            let name = self.world().host_name(host).to_string();
            return Err(VerbError::NotRunning { name, state: ProcState::Down });
        }
        for proc in &alive {
            self.terminate(*proc, ExitKind::PowerLost);
        }
        self.world_mut().power_lost(host, &alive, unsynced);
        Ok(())
    }

    fn was_started(&self, proc: ProcId) -> bool {
        match &self.backend {
            #[cfg(madsim)]
            Backend::Madsim(nodes) => nodes.has_node(proc),
            Backend::Plain => self.world().incarnation(proc) > 0,
        }
    }

    /// Ends a process through the runtime, which then updates the world.
    fn terminate(&mut self, proc: ProcId, exit_kind: ExitKind) {
        match &mut self.backend {
            #[cfg(madsim)]
            Backend::Madsim(nodes) => nodes.kill(&mut self.world, proc, exit_kind),
            Backend::Plain => self.world_mut().reset(proc, exit_kind),
        }
    }

    /// Removes the processes that have exited by themselves from the runtime, and delivers the signals of intercepts.
    #[cold]
    fn reap(&mut self) {
        self.deliver_signals();
        for proc in std::mem::take(&mut self.world_mut().exited) {
            // If the process is alive again, a verb has restarted it and has already updated the runtime.
            if !self.world().procs[proc.0 as usize].is_alive() {
                self.terminate(proc, ExitKind::Exit);
            }
        }
    }
}

thread_local! {
    static IN_WORLD: Cell<bool> = const { Cell::new(false) };
    static PANIC_LOCATION: RefCell<Option<String>> = const { RefCell::new(None) };
    /// For panics that madsim catches, since it does not pass them on.
    static PANIC_MESSAGE: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Installs a panic hook so that panics inside a world go into its report instead of to standard error.
///
/// The hook of the host program still receives every panic outside a world. If the host sets a hook later, a run's
/// assertions go to that one too, and its report lacks their location.
fn install_panic_hook() {
    static ONCE: Once = Once::new();
    // Changing the hook on a panicking thread, as from a destructor, would abort the process.
    if std::thread::panicking() {
        return;
    }
    ONCE.call_once(|| {
        let previous_hook = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            // A panic that aborts, as in WebAssembly, never reaches a report.
            if IN_WORLD.get() && cfg!(panic = "unwind") {
                PANIC_LOCATION.set(info.location().map(|at| format!("{}:{}", at.file(), at.line())));
                PANIC_MESSAGE.set(Some(panic_message(info.payload()).to_owned()));
            } else {
                previous_hook(info);
            }
        }));
    });
}

/// Returns a panic's message and source location.
pub(super) fn panic_text(panic: &(dyn Any + Send)) -> String {
    let text = panic_message(panic);
    PANIC_MESSAGE.set(None);
    match PANIC_LOCATION.take() {
        Some(at) => format!("{text} ({at})"),
        None => text.to_owned(),
    }
}

/// Returns the message and source location of this thread's last panic.
#[cfg(madsim)]
fn last_panic_text() -> String {
    PANIC_MESSAGE.take().map_or_else(|| panic_text(&()), |message| panic_text(&message))
}

fn panic_message(panic: &(dyn Any + Send)) -> &str {
    match (panic.downcast_ref::<&str>(), panic.downcast_ref::<String>()) {
        (Some(text), _) => text,
        (None, Some(text)) => text,
        (None, None) => "a panic without a message",
    }
}
