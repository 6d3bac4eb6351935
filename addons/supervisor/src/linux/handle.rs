//! The world's end of a supervisor process.

use std::cell::RefCell;
use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Weak};

use guest::inspection::{StackDump, ThreadState};
use guest::protocol::{Error, Launch, Resume, Slice};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::channel::Channel;
use super::{Request, internal, sys};
use crate::SupervisorCommand;

/// Follows any failure of the supervisor's own start. Emulators hide themselves, and each fails at another call.
const CONTAINERS: &str = "If this is a container: Docker's default seccomp profile is enough, but an emulated amd64 \
                          container, as on a Mac with Rosetta or QEMU, has no usable ptrace";

#[derive(Debug)]
pub struct Handle {
    /// `None` after the supervisor has ended.
    channel: Option<Channel>,
    process: Child,
    _binding: Option<Arc<CoreBinding>>,
}

impl Handle {
    pub fn start(command: &SupervisorCommand, launch: &Launch) -> Result<Handle, Error> {
        // The supervisor and the program inherit the binding.
        let binding = CoreBinding::of_this_thread();
        let mut process = Command::new(&command.executable)
            .args(&command.args)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            // Signals from the terminal, such as SIGWINCH, must not reach the program.
            .process_group(0)
            .spawn()
            .map_err(|error| internal(&format!("start as {}", command.executable.display()), error))?;
        let input = OwnedFd::from(process.stdout.take().expect("stdout is piped"));
        let output = OwnedFd::from(process.stdin.take().expect("stdin is piped"));
        let channel = Some(Channel::new(File::from(input), File::from(output)));
        let mut handle = Handle { channel, process, _binding: binding };
        handle.request::<()>(launch).map_err(|error| match error {
            Error::Internal { action, reason } => internal(&action, format!("{reason}. {CONTAINERS}")),
            other => other,
        })?;
        Ok(handle)
    }

    pub fn resume(&mut self, resume: &Resume) -> Result<Slice, Error> {
        self.request(&Request::Resume(resume))
    }

    pub fn threads(&mut self) -> Result<Vec<ThreadState>, Error> {
        self.request(&Request::<&Resume>::Threads)
    }

    pub fn dump_stacks(&mut self) -> Result<Vec<StackDump>, Error> {
        self.request(&Request::<&Resume>::DumpStacks)
    }

    fn request<T: DeserializeOwned>(&mut self, request: &impl Serialize) -> Result<T, Error> {
        let response = match &mut self.channel {
            Some(channel) => channel.send(request).and_then(|()| channel.receive()),
            None => Err(io::ErrorKind::BrokenPipe.into()),
        };
        response.unwrap_or_else(|error| {
            self.channel = None;
            let reason =
                self.process.wait().map_or(error.to_string(), |status| format!("it ended with {status}"));
            Err(internal("respond", reason))
        })
    }
}

impl Drop for Handle {
    /// Waits until the supervisor has reaped the program, whose file locks a successor may need.
    fn drop(&mut self) {
        self.channel = None;
        // An error means that the process is already gone.
        let _ = self.process.wait();
    }
}

/// Keeps a thread on one core. Waking a process on another core costs up to five times as much.
#[derive(Debug)]
struct CoreBinding {
    thread: sys::Pid,
    allowed: Vec<usize>,
    /// An abstract socket name that marks the core as taken, for all threads and processes. It carries no data, and
    /// the kernel releases it even after `kill -9`.
    _claim: UnixDatagram,
}

impl CoreBinding {
    /// With more runs than this on every core, a binding gains nothing.
    const MAX_CLAIMS_PER_CORE: usize = 16;

    /// Returns the binding that all programs of this thread share, or `None` if the host refuses it.
    fn of_this_thread() -> Option<Arc<CoreBinding>> {
        thread_local!(static BINDING: RefCell<Weak<CoreBinding>> = const { RefCell::new(Weak::new()) });
        BINDING.with_borrow_mut(|shared| {
            let binding = shared.upgrade().or_else(|| CoreBinding::claim().map(Arc::new))?;
            *shared = Arc::downgrade(&binding);
            Some(binding)
        })
    }

    /// Binds this thread to a core with the fewest claims, preferably its current one.
    fn claim() -> Option<CoreBinding> {
        let thread = sys::thread_id();
        let mut allowed = sys::affinity().ok()?;
        let current = sys::current_core();
        allowed.sort_by_key(|&core| Some(core) != current);
        let (core, claim) = (0..Self::MAX_CLAIMS_PER_CORE).find_map(|level| {
            allowed.iter().find_map(|&core| {
                let name = SocketAddr::from_abstract_name(format!("highwater-core-{core}-{level}")).ok()?;
                Some((core, UnixDatagram::bind_addr(&name).ok()?))
            })
        })?;
        sys::set_affinity(thread, &[core]).ok()?;
        Some(CoreBinding { thread, allowed, _claim: claim })
    }
}

impl Drop for CoreBinding {
    fn drop(&mut self) {
        if sys::thread_id() == self.thread {
            // A thread that stays bound is only slower.
            let _ = sys::set_affinity(self.thread, &self.allowed);
        }
    }
}
