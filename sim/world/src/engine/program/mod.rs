//! Runs a user's program as a process of the world.
//!
//! The program is a [`Guest`], which runs in slices of virtual time. To the event loop, the program is a process with a
//! deadline, so the path of a frame has no branch for it:
//!
//! 1. An input is only queued, which makes the deadline due.
//! 2. At the deadline, a slice runs with all queued inputs. The new deadline is the slice's end.
//! 3. At the slice's end its outputs take effect. A program that is killed before has sent and printed nothing of them.
//!
//! A [function] has the same slices, but runs in this process. A [node] of Apache Kafka is a program too.

mod broker_addresses;
mod buffers;
pub mod builtin;
mod dir_image;
pub mod function;
mod host;
mod inspection;
pub mod leftovers;
pub mod node;
mod node_disk;
pub mod saved_files;
mod sockets;
mod state_dir;
mod writes;

use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;

use broker_core::disk::{DiskError, Ticket};
use guest::Guest;
use guest::protocol::{
    self, ExitStatus, Input, Launch, NodeFiles, Output, Resume, ThreadDelays, UnlistedName,
};
use wire::Rope;
use wire::sans_io::{ConnId, Endpoint, Instant, Nanos};

pub use broker_addresses::BrokerAddresses;
pub use buffers::{Chunk, FrameBuffer, LineBuffer};
pub use dir_image::DirImage;
pub use state_dir::StateDir;

use wire::sorted::SortedMap;

use super::World;
use super::process::{InboxItem, ProcessFactory, Slot};
use crate::digest::ItemKind;
use crate::rng::derive_seed;
use crate::time::WALL_EPOCH_MS;
use crate::{ProcId, ProgramEvent, SimEventKind, SimTime, WorldError};
use function::{Function, RunningFunction};
pub use host::{DIR_VARIABLE, INSTANCE_VARIABLE, ProgramHost};
use sockets::Sockets;

/// The longest virtual time that a program may run without waiting. A system call takes a microsecond, so this is
/// very many calls; the start of a JVM takes a few tenths of a second.
const MAX_BUSY_TIME: Nanos = Nanos::from_secs(3);
/// Replaces [`MAX_BUSY_TIME`] from a program's first use of the network until the end of the run. Libraries such as
/// kafka-python spin while a response is overdue, up to their request timeout.
const MAX_BUSY_TIME_AFTER_REQUEST: Nanos = Nanos::from_secs(60);

/// The most system calls that a trace keeps, which bounds its memory.
const MAX_TRACED_CALLS: usize = 5_000_000;

/// The parameters of a program's process.
#[derive(Clone, Debug)]
pub struct ProgramSpec {
    /// The executable and its arguments. It is empty for a function.
    pub command: Vec<String>,
    /// The working directory, relative to the scenario's folder.
    pub dir: Option<String>,
    /// The [`saved_files`] that listings of the working directory leave out.
    pub unlisted: Vec<UnlistedName>,
    /// The variables that the scenario sets.
    pub env: SortedMap<String, String>,
    /// The content of [`builtin::CONFIG_FILE`], for a built-in program.
    pub builtin: Option<String>,
    /// Further names of its host, which only programs resolve.
    pub aliases: Vec<String>,
    pub options: LaunchOptions,
    /// Counts from 1.
    pub instance: u32,
    pub code: ProgramCode,
    /// The endpoints of the brokers, ordered by id.
    pub brokers: Vec<Endpoint>,
    pub broker_addresses: BrokerAddresses,
    /// The real processor time of all programs together at which this one is stopped.
    pub cpu_limit: Option<Nanos>,
}

/// How a process differs from the default, which is a user's program.
#[derive(Clone, Debug, Default)]
pub struct LaunchOptions {
    /// It does not run as root, and is stopped with SIGINT: at SIGTERM, PostgreSQL waits for its clients to leave.
    pub is_server: bool,
    /// Its standard output is no terminal, for which tools would format it, and long lines stay whole.
    pub prints_data: bool,
    /// It is a liveness probe, whose requests are not intercepted.
    pub is_probe: bool,
    /// The process whose `HIGHWATER_DIR` it uses.
    pub shares_dir_of: Option<ProcId>,
    /// Written to `HIGHWATER_DIR` before its first start.
    pub files: Option<Arc<DirImage>>,
    pub thread_delays: Option<ThreadDelays>,
    /// Set for a node of Apache Kafka, which gets `files` anew at each start.
    pub node: Option<NodeFiles>,
}

/// What runs in a program's process.
#[derive(Clone, Debug)]
pub enum ProgramCode {
    /// The program's command, on this machine.
    Command(Arc<ProgramHost>),
    Function(Function),
}

impl ProgramSpec {
    /// Returns the program's whole environment, except `HIGHWATER_DIR`, whose value is `dir`. `bootstrap` is a list of
    /// `host:port`.
    pub fn environment(&self, bootstrap: &str, dir: &Path) -> Vec<(String, String)> {
        self.host().environment(self, bootstrap, dir)
    }

    pub fn working_dir(&self) -> std::path::PathBuf {
        self.host().working_dir_of(self.dir.as_deref())
    }

    fn host(&self) -> &ProgramHost {
        match &self.code {
            ProgramCode::Command(host) => host,
            ProgramCode::Function(_) => unreachable!("a function is not launched as a command"),
        }
    }
}

/// The reason why a run cannot go on with a program.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProgramError {
    #[error(transparent)]
    Supervisor(#[from] protocol::Error),
    #[error(
        "cannot prepare HIGHWATER_DIR in {folder}: {0}; set TMPDIR to a writable folder on a disk with room",
        folder = std::env::temp_dir().display()
    )]
    StateDir(String),
    #[error(
        "has run for {seconds} s of virtual time without waiting for anything; look for a loop that neither sleeps nor polls, in it or in a library"
    )]
    NeverWaits { seconds: u64 },
    #[error(
        "has tried to connect {} times in one second, last to {address}:{port}; make it wait between attempts",
        sockets::MAX_CONNECTS_PER_SECOND
    )]
    ConnectLoop { address: Ipv4Addr, port: u16 },
    #[error("has written more than {} MiB to a connection whose peer does not read", sockets::MAX_BACKLOG_BYTES >> 20)]
    Backlog,
    #[error("has written or printed more than {} MiB without waiting for anything", function::MAX_PENDING_BYTES >> 20)]
    Flood,
    #[error("has a task that is always ready to run; look for a loop that yields but never sleeps or polls")]
    Yields,
    #[error("made a report that cannot be read ({0}); use a `highwater` executable of the library's version")]
    InvalidReport(String),
    #[error(
        "has changed /{path} in a way that the simulated disk cannot repeat ({error}); please report this"
    )]
    DiskDiffers { path: String, error: DiskError },
}

impl ProgramError {
    /// Returns true if the run has reached its [`ProgramSpec::cpu_limit`], which is no fault of this program.
    pub fn is_cpu_limit(&self) -> bool {
        matches!(self, Self::Supervisor(protocol::Error::OverBudget { .. }))
    }

    /// Returns true if the cause is this machine or the command, and not what the program did in this run.
    pub fn prevents_start(&self) -> bool {
        use protocol::Error::{DiskFull, Exec, Internal, UnsupportedPlatform};
        matches!(
            self,
            Self::StateDir(_)
                | Self::Supervisor(UnsupportedPlatform | Exec { .. } | DiskFull { .. } | Internal { .. })
        )
    }
}

/// A system call of a program, for a trace.
#[derive(Clone, Debug)]
pub struct TracedCall {
    /// The number of the last item of the digest before the call.
    pub after_item: u64,
    pub proc: ProcId,
    pub text: String,
}

/// An input that waits for the next slice.
pub(super) enum QueuedInput {
    Frame(ConnId, Rope),
    Other(InboxItem),
}

enum Executor {
    Guest(Box<dyn Guest>),
    Function(RunningFunction),
}

/// One incarnation of a program.
pub(super) struct ProgramSlot {
    executor: Executor,
    spec: Arc<ProgramSpec>,
    inputs: Vec<QueuedInput>,
    /// The outputs of the last slice, until its end.
    outputs: Vec<Output>,
    slice_end: SimTime,
    /// The time at which the program must run even without an input.
    wake_at: Option<SimTime>,
    /// Set if an intercept has chosen a write for a kill, which follows the world's current step.
    awaits_kill: bool,
    /// The virtual time that the program has run since all its threads last waited.
    busy: Nanos,
    max_busy: Nanos,
    /// True once the run is over, so that no fault can be the reason for spinning any more.
    is_finishing: bool,
    /// The generation of the host names that the program knows.
    names_generation: Option<u64>,
    sockets: Sockets,
    stdout: LineBuffer,
    stderr: LineBuffer,
    partial_report: Vec<u8>,
    /// The thread of a node that waits for each sync.
    syncing: SortedMap<Ticket, i32>,
}

impl ProgramSlot {
    #[cold]
    #[inline(never)]
    pub fn queue(&mut self, input: QueuedInput) {
        self.inputs.push(input);
    }

    /// Accounts for the slice that began at `start`. Fails if the program has been busy for too long.
    fn count_busy_time(&mut self, start: SimTime) -> Result<(), ProgramError> {
        self.busy = Nanos(self.busy.0 + self.slice_end.since(start).0);
        if self.busy > self.max_busy {
            return Err(ProgramError::NeverWaits { seconds: self.busy.0 / 1_000_000_000 });
        }
        if self.outputs.iter().any(|output| matches!(output, Output::Send { .. } | Output::Connect { .. })) {
            self.max_busy = MAX_BUSY_TIME_AFTER_REQUEST;
        }
        if self.wake_at != Some(self.slice_end) {
            self.busy = Nanos::ZERO;
        }
        Ok(())
    }

    #[inline(never)]
    pub fn deadline(&self) -> Option<Instant> {
        let has_work = !self.inputs.is_empty() || !self.outputs.is_empty();
        if has_work { Some(self.slice_end) } else { self.wake_at }
            .filter(|_| !self.awaits_kill)
            .map(SimTime::mono)
    }
}

impl World {
    /// Starts the next incarnation of a program. A failure stops the world, and gives `None`.
    pub(super) fn open_program(&mut self, p: u32, spec: Arc<ProgramSpec>) -> Option<Slot> {
        let executor = self.launch(p, &spec).map_err(|error| self.fail_program(p, error)).ok()?;
        let stdout = if spec.options.prints_data { LineBuffer::unlimited() } else { LineBuffer::default() };
        // A server may load or recover much data before its first connection.
        let is_server = spec.options.is_server || spec.options.node.is_some();
        let max_busy = if is_server { MAX_BUSY_TIME_AFTER_REQUEST } else { MAX_BUSY_TIME };
        Some(Slot::Program(Box::new(ProgramSlot {
            executor,
            spec,
            inputs: Vec::new(),
            outputs: Vec::new(),
            slice_end: self.now,
            wake_at: Some(self.now),
            awaits_kill: false,
            busy: Nanos::ZERO,
            max_busy,
            is_finishing: false,
            names_generation: None,
            sockets: Sockets::default(),
            stdout,
            stderr: LineBuffer::default(),
            partial_report: Vec::new(),
            syncing: SortedMap::new(),
        })))
    }

    fn launch(&mut self, p: u32, spec: &Arc<ProgramSpec>) -> Result<Executor, ProgramError> {
        let proc = &self.procs[p as usize];
        let seed = derive_seed(self.spec.seed, &format!("process/{}/{}", proc.name, proc.incarnation));
        if let ProgramCode::Function(function) = &spec.code {
            return Ok(Executor::Function(self.launch_function(p, spec, function, seed)));
        }
        let state_dir = self
            .prepare_state_dir(p, &spec.options)
            .map_err(|error| ProgramError::StateDir(error.to_string()))?;
        let proc = &self.procs[p as usize];
        if let Some(config) = &spec.builtin {
            std::fs::write(state_dir.path().join(builtin::CONFIG_FILE), config)
                .map_err(|error| ProgramError::StateDir(error.to_string()))?;
        }
        let brokers: Vec<String> = spec.brokers.iter().map(|at| format!("{}:{}", at.host, at.port)).collect();
        let launch = Launch {
            command: spec.command.clone(),
            env: spec.environment(&brokers.join(","), Path::new(protocol::STATE_DIR)),
            working_dir: spec.working_dir(),
            unlisted: spec.unlisted.clone(),
            terminal: !spec.options.prints_data && !spec.options.is_server,
            unprivileged: spec.options.is_server,
            state_dir: state_dir.path().to_owned(),
            host_name: proc.name.to_string(),
            address: address_of(proc.host),
            seed,
            thread_delays: spec.options.thread_delays,
            trace: self.traced_calls.is_some(),
            node: spec.options.node.clone(),
        };
        Ok(Executor::Guest(spec.host().launcher.launch(&launch)?))
    }

    fn prepare_state_dir(&mut self, p: u32, options: &LaunchOptions) -> std::io::Result<Arc<StateDir>> {
        let own = self.procs[p as usize].state_dir.clone();
        let is_first_start = own.is_none();
        let shared =
            || options.shares_dir_of.and_then(|owner| self.procs[owner.0 as usize].state_dir.clone());
        let dir = own.or_else(shared).map_or_else(|| StateDir::create().map(Arc::new), Ok)?;
        if let Some(files) = options.files.as_ref().filter(|_| is_first_start || options.node.is_some()) {
            files.write(dir.path())?;
        }
        if options.node.is_some() {
            self.write_real_disk(p, dir.path())?;
        }
        self.procs[p as usize].state_dir = Some(dir.clone());
        Ok(dir)
    }

    /// Returns the real directory behind the `HIGHWATER_DIR` of a program that has been started.
    pub fn state_dir(&self, proc: ProcId) -> Option<&Path> {
        self.procs[proc.0 as usize].state_dir.as_deref().map(StateDir::path)
    }

    /// Handles a program's deadline: applies the outputs of the slice that has ended, and runs the next one if it is due.
    #[cold]
    #[inline(never)]
    pub(super) fn on_program_deadline(&mut self, p: u32) {
        self.apply_program_outputs(p);
        let now = self.now.mono();
        if self.program(p).and_then(|program| program.deadline()).is_some_and(|due| due <= now)
            && let Err(error) = self.take_program_inputs(p).and_then(|inputs| self.run_slice(p, inputs))
        {
            self.fail_program(p, error);
        }
    }

    fn run_slice(&mut self, p: u32, inputs: Vec<Input>) -> Result<(), ProgramError> {
        let write_limit = self.write_limit(p);
        let (now, skew) = (self.now, self.clock_skew(self.procs[p as usize].host));
        let wall = (WALL_EPOCH_MS * 1_000_000).saturating_add(now.0 as i64).saturating_add(skew);
        self.counts.events += 1;
        let limit = self.program(p).and_then(|program| program.spec.cpu_limit);
        let processor_budget =
            limit.map(|limit| limit.0.saturating_sub(self.processor_times().map(|(_, used)| used.0).sum()));
        let program = self.program(p).expect("only a running program has a deadline");
        if program.is_finishing && inputs.contains(&Input::Terminate) {
            program.max_busy = MAX_BUSY_TIME;
        }
        let resume = Resume { monotonic: now.0, wall, inputs, write_limit, processor_budget };
        let slice = match &mut program.executor {
            Executor::Guest(guest) => guest.resume(&resume)?,
            Executor::Function(function) => function.resume(resume)?,
        };
        program.slice_end = SimTime(slice.end).max(now);
        program.wake_at = slice.deadline.map(|at| SimTime(at).max(program.slice_end));
        program.outputs = slice.outputs;
        let result = program.count_busy_time(now);
        if !slice.leftovers.is_empty() {
            let files = program.spec.host().leftovers.clone();
            for (path, access) in slice.leftovers {
                files.add(&self.procs[p as usize].name, path.into(), access);
            }
        }
        self.count_writes(p, slice.writes);
        self.procs[p as usize].processor_nanos += slice.processor_nanos;
        if let Some(calls) = &mut self.traced_calls {
            let (after_item, room) = (self.digest.items(), MAX_TRACED_CALLS - calls.len());
            let call = |text| TracedCall { after_item, proc: ProcId(p), text };
            calls.extend(slice.trace.into_iter().take(room).map(call));
        }
        result
    }

    /// Converts the queued inputs for the guest, after the host names if they have changed.
    fn take_program_inputs(&mut self, p: u32) -> Result<Vec<Input>, ProgramError> {
        let generation = Some(self.net.names_generation());
        let program = self.program(p).expect("only a running program has a deadline");
        let queued = std::mem::take(&mut program.inputs);
        let is_server = program.spec.options.is_server;
        // For the film: a program that was woken by a timeout does not act on the last frame.
        let timed_out = queued.is_empty() && program.wake_at != Some(program.slice_end);
        let mut inputs = Vec::new();
        if std::mem::replace(&mut program.names_generation, generation) != generation {
            let spec = program.spec.clone();
            inputs.push(Input::Hosts(self.hosts_file(self.procs[p as usize].host, &spec)));
            self.net.witness_missing_names(self.procs[p as usize].host);
        }
        if let Some(capture) = self.capture.as_mut().filter(|_| timed_out) {
            capture.other_input(p);
        }
        for input in queued {
            inputs.extend(match input {
                QueuedInput::Frame(conn, frame) => self.program_received(p, conn, frame),
                QueuedInput::Other(InboxItem::Shutdown) if is_server => Some(Input::Interrupt),
                QueuedInput::Other(InboxItem::Shutdown) => Some(Input::Terminate),
                QueuedInput::Other(InboxItem::Synced { ticket, .. }) => self.on_node_synced(p, ticket),
                QueuedInput::Other(item) => self.socket_input(p, item)?,
            });
        }
        Ok(inputs)
    }

    /// Returns the aliases of programs that resolve at a host. One that several programs have leads to `localhost`,
    /// where the port selects among them.
    fn program_aliases(&self, at: u32) -> SortedMap<String, Ipv4Addr> {
        let mut aliases = SortedMap::new();
        for proc in self.procs.iter().filter(|proc| self.net.resolve(at, self.host_name(proc.host)).is_some())
        {
            let ProcessFactory::Program(spec) = &proc.spec.factory else { continue };
            for alias in &spec.aliases {
                let address = aliases.entry(alias.clone()).or_insert(address_of(proc.host));
                if *address != address_of(proc.host) {
                    *address = Ipv4Addr::LOCALHOST;
                }
            }
        }
        aliases
    }

    fn apply_program_outputs(&mut self, p: u32) {
        for output in self.program(p).map(|program| std::mem::take(&mut program.outputs)).unwrap_or_default()
        {
            self.apply_program_output(p, output);
        }
    }

    fn apply_program_output(&mut self, p: u32, output: Output) {
        // An earlier output may have ended the program, by its exit or through an intercept.
        if self.program(p).is_none() {
            return;
        }
        let output = if self.is_apache_node(p) { self.apply_node_output(p, output) } else { Some(output) };
        let Some((output, program)) = output.zip(self.program(p)) else { return };
        match output {
            Output::Disk(_) => unreachable!("only a node reports the changes of its files"),
            Output::Connect { socket, address, port } => self.program_connect(p, socket, address, port),
            Output::Listen { port } => self.program_listen(p, port),
            Output::StopListening { port } => self.net.close_port(p, port),
            Output::Send { socket, bytes } => self.program_send(p, socket, &bytes),
            Output::Configure { socket, options } => self.program_configure(p, socket, options),
            Output::Window { socket, is_full } => self.program_window(p, socket, is_full),
            Output::HalfClose { socket } => self.program_half_close(p, socket),
            Output::Close { socket } => self.program_close(p, socket),
            Output::Stdout(bytes) if program.spec.builtin.is_some() => self.read_reports(p, &bytes),
            Output::Stdout(bytes) => {
                let lines = program.stdout.push(&bytes);
                lines.into_iter().for_each(|line| self.print(p, Stream::Stdout, line));
            }
            Output::Stderr(bytes) => {
                let lines = program.stderr.push(&bytes);
                lines.into_iter().for_each(|line| self.print(p, Stream::Stderr, line));
            }
            Output::BeforeWrite(kind) => self.on_stopped_write(p, kind),
            Output::Notice(notice) => self.emit_program_event(p, ProgramEvent::Notice(notice)),
            Output::Exit(ExitStatus::Code(code)) => self.exit(p, code),
            // As a shell reports it.
            Output::Exit(ExitStatus::Signal(signal)) => self.exit(p, 128 + signal),
        }
    }

    /// Emits the incomplete lines of a program that is ending. Other processes have none.
    pub(super) fn flush_program_output(&mut self, p: u32) {
        let Some(program) = self.program(p) else { return };
        for (stream, line) in
            [(Stream::Stdout, program.stdout.finish()), (Stream::Stderr, program.stderr.finish())]
        {
            if let Some(line) = line {
                self.print(p, stream, line);
            }
        }
    }

    fn print(&mut self, p: u32, stream: Stream, line: String) {
        if self.is_apache_node(p) {
            return self.add_to_node_log(p, line);
        }
        self.digest.text(ItemKind::Stdout, self.now, p, stream as u64, &line);
        let event = match stream {
            Stream::Stdout => SimEventKind::Stdout(line),
            Stream::Stderr => SimEventKind::Stderr(line),
        };
        self.push_event(Some(ProcId(p)), event);
    }

    fn emit_program_event(&mut self, p: u32, event: ProgramEvent) {
        if !self.is_apache_node(p) {
            self.emit(Some(ProcId(p)), SimEventKind::Program(event));
        }
    }

    fn fail_program(&mut self, p: u32, error: ProgramError) {
        if let ProgramError::Supervisor(protocol::Error::OverBudget { nanos }) = error {
            self.procs[p as usize].processor_nanos += nanos;
        }
        let name = self.procs[p as usize].name.to_string();
        self.failure.get_or_insert(WorldError::Program { name, error });
    }

    fn program(&mut self, p: u32) -> Option<&mut ProgramSlot> {
        match &mut self.procs[p as usize].slot {
            Slot::Program(program) => Some(program),
            _ => None,
        }
    }

    /// Notes that the next SIGTERM of a program ends the run. It must not be spinning then.
    pub fn finish_program(&mut self, proc: ProcId) {
        if let Some(program) = self.program(proc.0) {
            program.is_finishing = true;
        }
    }

    /// Returns the real processor time of each program that has used any. It is measured only with a
    /// [`ProgramSpec::cpu_limit`], and differs between runs.
    pub fn processor_times(&self) -> impl Iterator<Item = (&str, Nanos)> {
        let measured = self.procs.iter().filter(|proc| proc.processor_nanos > 0);
        measured.map(|proc| (&*proc.name, Nanos(proc.processor_nanos)))
    }

    /// Takes the system calls of programs since [`World::start_trace`] or the last call.
    pub fn take_traced_calls(&mut self) -> Vec<TracedCall> {
        self.traced_calls.as_mut().map(std::mem::take).unwrap_or_default()
    }
}

/// The values are the file descriptors.
#[derive(Clone, Copy)]
enum Stream {
    Stdout = 1,
    Stderr = 2,
}

/// Returns the IP address of a host.
pub(super) fn address_of(host: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(0x0a00_0000 | ((host / 250) << 8) | (host % 250 + 1))
}
