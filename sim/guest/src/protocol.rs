//! The messages between the simulated world and the supervisor of one program.
//!
//! The world drives the program in slices. It sends a [`Resume`] whenever there is an input or the program's deadline is
//! due, and the supervisor responds with a [`Slice`]. Between two slices, every thread of the program is stopped.

use std::net::Ipv4Addr;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The start of the name of a [`Launch::state_dir`] in a temporary directory, by which programs' listings leave it out.
pub const STATE_DIR_PREFIX: &str = "highwater-program-";

/// The value of `HIGHWATER_DIR`. It has one component, because `realpath` examines each.
pub const STATE_DIR: &str = "/highwater-dir";

/// The directory in [`Launch::state_dir`] that is the root of [`NodeFiles::data_dirs`].
pub const DISK_DIR: &str = "disk";

/// The path at which a node sees its working directory.
pub const INSTALLATION_DIR: &str = "/highwater-kafka";

/// The parameters of one incarnation of a program.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Launch {
    /// The program and its arguments. The program is looked up in the `PATH` of `env`.
    pub command: Vec<String>,
    /// The environment. The supervisor adds `HIGHWATER_DIR`, and defaults for `TERM`, `NO_COLOR` and
    /// `PYTHONDONTWRITEBYTECODE`.
    pub env: Vec<(String, String)>,
    pub working_dir: PathBuf,
    /// The names under which Highwater may save files in `working_dir`, even during the run. Listings leave them out.
    /// If there are any, the program does not see the directory's real time either.
    pub unlisted: Vec<UnlistedName>,
    /// The real directory behind `HIGHWATER_DIR`. Its name differs between runs, so the program sees a fixed path instead.
    pub state_dir: PathBuf,
    pub host_name: String,
    pub address: Ipv4Addr,
    /// Decides the order of threads and all random bytes.
    pub seed: [u8; 32],
    /// Makes the program see itself as the user `nobody`, and the real user's files as its own. This is for servers
    /// that refuse to run as root, or as a user without a name. It takes no rights away.
    pub unprivileged: bool,
    /// Whether standard output is a terminal.
    pub terminal: bool,
    pub thread_delays: Option<ThreadDelays>,
    /// Fills [`Slice::trace`].
    pub trace: bool,
    /// Set if the program is a node of the cluster. It then sees `working_dir` as [`INSTALLATION_DIR`], and what it
    /// prints does not end a slice.
    pub node: Option<NodeFiles>,
}

/// An entry of a program's working directory that its listings leave out.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum UnlistedName {
    Exact(String),
    Numbered(NumberedName),
}

impl UnlistedName {
    pub fn matches(&self, name: &str) -> bool {
        match self {
            UnlistedName::Exact(exact) => exact == name,
            UnlistedName::Numbered(numbered) => numbered.matches(name),
        }
    }
}

/// The file names that differ only in a number, such as `billing-seed-7.json`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NumberedName {
    pub prefix: String,
    pub suffix: String,
}

impl NumberedName {
    pub fn with_number(&self, number: u64) -> String {
        format!("{}{number}{}", self.prefix, self.suffix)
    }

    /// Whether [`Self::with_number`] makes this name, or it has a second number because that one was taken, as in
    /// `billing-seed-7-2.json`. A number is never written as `01` or `+1`.
    fn matches(&self, name: &str) -> bool {
        let is_number = |digits: &str| digits.parse::<u64>().is_ok_and(|number| number.to_string() == digits);
        let numbers = name.strip_prefix(&self.prefix).and_then(|rest| rest.strip_suffix(&self.suffix));
        numbers.is_some_and(|numbers| numbers.splitn(2, '-').all(is_number))
    }
}

/// The files of a node, which the world copies to a simulated disk.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NodeFiles {
    /// Absolute paths as the node sees them. They are stored below [`DISK_DIR`], and each change in them is an
    /// [`Output::Disk`].
    pub data_dirs: Vec<PathBuf>,
}

/// A change below [`DISK_DIR`], to which the paths are relative. Writes to mapped memory are not seen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiskChange {
    FileCreated(String),
    DirCreated(String),
    Written {
        path: String,
        offset: u64,
        bytes: Vec<u8>,
    },
    Resized {
        path: String,
        len: u64,
    },
    Renamed {
        from: String,
        to: String,
    },
    Removed(String),
    /// A thread waits in `fsync` until [`Input::Synced`].
    Sync {
        path: String,
        thread: i32,
    },
}

/// The inclusive range of the time for which a thread that could run is now and then held back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ThreadDelays {
    pub min_nanos: u64,
    pub max_nanos: u64,
}

/// Lets the program run, after applying the inputs in order.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Resume {
    /// The monotonic clock in nanoseconds. It is never before the end of the previous slice.
    pub monotonic: u64,
    /// The wall clock at the same instant, in nanoseconds since 1970. A fault can set it back.
    pub wall: i64,
    pub inputs: Vec<Input>,
    /// The real processor time that the program may still use, in nanoseconds. With `None`, it is not measured.
    pub processor_budget: Option<u64>,
    /// The writes that this slice may make. The next one ends it with [`Output::BeforeWrite`]. With `None`, writes are
    /// not counted.
    pub write_limit: Option<WriteCounts>,
}

/// A kind of system call whose effect outlasts the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WriteKind {
    /// A write to standard output.
    Output,
    /// A call that changes the content of a regular file, or creates, renames or removes an entry of a directory.
    File,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteCounts {
    pub output: u64,
    pub file: u64,
}

impl WriteCounts {
    pub fn of(&mut self, kind: WriteKind) -> &mut u64 {
        match kind {
            WriteKind::Output => &mut self.output,
            WriteKind::File => &mut self.file,
        }
    }
}

/// Identifies a connection within an incarnation. The supervisor numbers outgoing connections from 1. The world numbers
/// incoming ones from [`SocketId::FIRST_ACCEPTED`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SocketId(pub u64);

impl SocketId {
    pub const FIRST_ACCEPTED: SocketId = SocketId(1 << 32);
}

/// An event for the program. One that names a socket which the program has closed is ignored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Input {
    /// Replaces the names that the program can resolve. It is the first input of the first slice.
    Hosts(Vec<(String, Ipv4Addr)>),
    Connected {
        socket: SocketId,
    },
    ConnectFailed {
        socket: SocketId,
        error: SocketError,
    },
    /// A peer has connected to a port of [`Output::Listen`].
    Accepted {
        socket: SocketId,
        port: u16,
        peer: Ipv4Addr,
    },
    Received {
        socket: SocketId,
        bytes: Vec<u8>,
    },
    /// The peer sends nothing more, but may still read.
    HalfClosed {
        socket: SocketId,
    },
    /// This many of the sent bytes wait for the peer to read, or for the link.
    Backlog {
        socket: SocketId,
        bytes: usize,
    },
    /// The connection has ended. `None` is an orderly close.
    Closed {
        socket: SocketId,
        error: Option<SocketError>,
    },
    /// Ends a [`DiskChange::Sync`].
    Synced {
        thread: i32,
    },
    /// SIGTERM. For SIGKILL, drop the `Supervisor`.
    Terminate,
    /// SIGINT.
    Interrupt,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SocketError {
    Refused,
    Reset,
    TimedOut,
    Unreachable,
}

/// The options of a socket that take effect in the network.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TcpOptions {
    pub keep_alive: Option<KeepAlive>,
    pub user_timeout_nanos: Option<u64>,
    /// Set by SO_LINGER with no time, and by unread data.
    pub resets_on_close: bool,
}

/// All values are positive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeepAlive {
    pub idle_nanos: u64,
    pub interval_nanos: u64,
    pub probes: u32,
}

/// The result of a [`Resume`].
///
/// A slice ends with the first system call that has an output, so a program that is killed before the slice's end has
/// had no later effect. Only after [`Output::Send`] does it go on for a moment: those bytes can be lost on their way in
/// any case. It also ends when all threads wait for long, or after a bounded virtual time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slice {
    /// The monotonic clock at the end of the slice, when the outputs take effect.
    pub end: u64,
    pub outputs: Vec<Output>,
    /// The time at which to resume without an input: `end` if a thread is ready, otherwise the earliest timeout.
    pub deadline: Option<u64>,
    /// The writes within [`Resume::write_limit`].
    pub writes: WriteCounts,
    /// The real processor time of the program and its supervisor that no earlier slice has reported. It is measured only
    /// now and then, and must not influence a run.
    pub processor_nanos: u64,
    /// One line for each system call, if [`Launch::trace`] is set.
    pub trace: Vec<String>,
    /// The uses of files that an earlier run has changed, each with the absolute path. They must not influence a run.
    pub leftovers: Vec<(String, FileAccess)>,
}

/// A use of an existing file. Of several, the greatest tells what the file is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FileAccess {
    /// The program has learned that it exists.
    Lookup,
    /// It was opened to be replaced or extended.
    Write,
    Read,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Output {
    Connect {
        socket: SocketId,
        address: Ipv4Addr,
        port: u16,
    },
    Listen {
        port: u16,
    },
    StopListening {
        port: u16,
    },
    /// Bytes of the stream, split at arbitrary points.
    Send {
        socket: SocketId,
        bytes: Vec<u8>,
    },
    /// Like [`Output::Send`], this and the next do not end the slice at once.
    Configure {
        socket: SocketId,
        options: TcpOptions,
    },
    /// The receive buffer has become full, or has room again.
    Window {
        socket: SocketId,
        is_full: bool,
    },
    /// The program sends nothing more, but may still read.
    HalfClose {
        socket: SocketId,
    },
    Close {
        socket: SocketId,
    },
    Stdout(Vec<u8>),
    Stderr(Vec<u8>),
    /// Only a sync ends the slice.
    Disk(DiskChange),
    /// A thread is about to exceed [`Resume::write_limit`]. Always the last output. The next slice consists of that
    /// write alone, so the program can be killed just before or just after it.
    BeforeWrite(WriteKind),
    /// Each distinct notice is reported once.
    Notice(Notice),
    /// The program's first process has ended, and its descendants were killed. Always the last output.
    Exit(ExitStatus),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExitStatus {
    Code(i32),
    Signal(i32),
}

/// A limit of the supervisor that the program has met, and after which it goes on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Notice {
    #[error("used the system call {name}, which the simulator does not support; it failed with ENOSYS")]
    UnsupportedCall { name: String },
    #[error(
        "computed for over a second without a system call and was interrupted, so this run may not repeat"
    )]
    Preempted,
    #[error("used {feature}, which the simulator does not support; the call failed")]
    UnsupportedFeature { feature: String },
    /// A call has succeeded, but not with the effect that it has on Linux.
    #[error("{description}")]
    Difference { description: String },
    #[error(
        "looked up the host {name}, which did not resolve; `highwater test` adds hosts with --broker-address, --with and \
         --stub"
    )]
    UnknownHost { name: String },
    /// The world reports this one, because only it knows which connections lead to brokers.
    #[error(
        "began a TLS handshake with a broker, but the simulated brokers have no TLS; set security.protocol to \
         PLAINTEXT, or to SASL_PLAINTEXT if it logs in"
    )]
    TlsToBroker,
    #[error("sent UDP datagrams, which the simulator discards")]
    DatagramsDiscarded,
    #[error("has a thread that has spun in a loop without a system call for over a second")]
    Spinning,
    #[error("is deadlocked: every thread waits for a lock or a condition without a timeout")]
    Deadlock,
}

/// The reason why a program cannot start or go on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Error {
    #[error(
        "programs run in the simulator only on Linux on x86-64; on Windows, use WSL, and elsewhere add --live to run them \
         on real nodes in real time. An emulated amd64 container, as on a Mac with Rosetta or QEMU, is not enough"
    )]
    UnsupportedPlatform,
    #[error("cannot run \"{command}\": {reason}")]
    Exec { command: String, reason: String },
    #[error("has more than {limit} threads and processes; look for a loop that starts them without end")]
    TooManyTasks { limit: usize },
    #[error("has printed more than {mebibytes} MiB; look for a loop that prints without end, or log less")]
    TooMuchOutput { mebibytes: usize },
    #[error("has left more than {mebibytes} MiB unread in its connections; read them, or send less to it")]
    TooMuchUnread { mebibytes: usize },
    #[error("spins in a loop without a system call, and no other thread can end that loop")]
    EndlessLoop,
    #[error(
        "has computed for {seconds} s of processor time without waiting; look for an endless loop or a busy wait, in it or in a library"
    )]
    EndlessComputation { seconds: u64 },
    #[error(
        "was blocked for {seconds} s by something outside the simulator, such as a device; \
         add --live to run it in real time"
    )]
    Blocked { seconds: u64 },
    /// `is_temporary` is true if `folder` is the one that holds [`Launch::state_dir`].
    #[error(
        "cannot write to {}: {reason}. The disk of this machine is full, so the run says nothing about the \
         program; free some space{}",
        folder.display(),
        if *is_temporary { ", or set TMPDIR to a folder on a larger disk" } else { "" }
    )]
    DiskFull { folder: PathBuf, is_temporary: bool, reason: String },
    /// `nanos` takes the place of [`Slice::processor_nanos`].
    #[error("has used up its processor time")]
    OverBudget { nanos: u64 },
    #[error("the supervisor failed to {action}: {reason}")]
    Internal { action: String, reason: String },
}
