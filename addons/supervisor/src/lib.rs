//! Supervises an unmodified Linux program: it runs in virtual time, with a seeded order of threads and simulated sockets.
//!
//! Each program has a supervisor process of its own, which traces it with ptrace and seccomp. One thread of the program
//! runs at a time. The supervisor emulates every system call that waits, reads a clock, draws random bytes or
//! communicates; memory and regular files remain real. This is not a sandbox.
//!
//! 1. Make an executable call [`serve`] for some command line, and name that in a [`SupervisorCommand`].
//! 2. Call [`Supervisor::start`].
//! 3. Call [`Guest::resume`] whenever there is an input or the deadline of the last [`Slice`] is due.
//! 4. Drop the supervisor after an exit or an error, or to kill the program.

pub mod dns;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod linux;
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
mod unsupported;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use guest::inspection::{StackDump, ThreadState};
use guest::protocol::{Error, Launch, Resume, Slice};
use guest::{Guest, Launcher};

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
use linux as platform;
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
use unsupported as platform;

/// Whether this platform can run programs. If not, [`Supervisor::start`] returns [`Error::UnsupportedPlatform`].
pub const SUPPORTED: bool = cfg!(all(target_os = "linux", target_arch = "x86_64"));

/// The only argument with which the `highwater` executable becomes a supervisor process.
pub const SUPERVISE_ARGUMENT: &str = "supervise";

/// The command that starts a supervisor process, which must call [`serve`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SupervisorCommand {
    pub executable: PathBuf,
    pub args: Vec<OsString>,
}

impl SupervisorCommand {
    /// Returns the command for the `highwater` executable at this path.
    pub fn of_highwater(executable: &Path) -> SupervisorCommand {
        SupervisorCommand { executable: executable.to_owned(), args: vec![SUPERVISE_ARGUMENT.into()] }
    }
}

impl Launcher for SupervisorCommand {
    fn launch(&self, launch: &Launch) -> Result<Box<dyn Guest>, Error> {
        Ok(Box::new(Supervisor::start(self, launch)?))
    }
}

/// A running program and its supervisor process. Dropping it kills both, and returns when they are gone.
///
/// The thread that starts it stays bound to the program's core until then, which makes an exchange several times cheaper.
#[derive(Debug)]
pub struct Supervisor(platform::Handle);

impl Supervisor {
    /// Starts the program, which stays stopped before its first instruction.
    pub fn start(command: &SupervisorCommand, launch: &Launch) -> Result<Supervisor, Error> {
        platform::Handle::start(command, launch).map(Supervisor)
    }
}

impl Guest for Supervisor {
    fn resume(&mut self, resume: &Resume) -> Result<Slice, Error> {
        self.0.resume(resume)
    }

    fn threads(&mut self) -> Result<Vec<ThreadState>, Error> {
        self.0.threads()
    }

    fn dump_stacks(&mut self) -> Result<Vec<StackDump>, Error> {
        self.0.dump_stacks()
    }
}

/// The main function of a supervisor process. It must be called before any thread is started.
pub fn serve() -> ExitCode {
    platform::serve()
}
