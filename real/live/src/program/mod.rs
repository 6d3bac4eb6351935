//! Runs a user's program natively, as a child process that reaches the brokers through the proxy.
//!
//! `stop` signals only that process, whereas `kill` and `pause` act on its process group. Programs reach each other at
//! `localhost`, so two runs can compete for a port. A request and a line that is printed just after it may be recorded
//! in the opposite order.

mod default_ports;
mod output;
mod socket_owner;

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use os::GroupSignal;
use os::process_group::{ExitWaiter, ProcessGroup, fatal_signal};
use server::proxy::ProxyClient;
use sim::runner::environment::ProcessAction;
use world::program::DIR_VARIABLE;
use world::{ProcEvent, ProcId, ProgramSpec};

pub use default_ports::{DefaultPorts, PortWarning};
pub(crate) use output::Capture;

use crate::inbox::EventSender;

/// The variables that keep a program from writing escape sequences to its terminal, unless its `env` sets them.
const PLAIN_TERMINAL: [(&str, &str); 2] = [("TERM", "dumb"), ("NO_COLOR", "1")];

/// The parts of a run that a program's incarnation needs.
pub(crate) struct Launch<'a> {
    pub proc: ProcId,
    pub spec: &'a ProgramSpec,
    pub state_dir: &'a Path,
    pub proxy: &'a ProxyClient,
    pub default_ports: &'a DefaultPorts,
    pub events: &'a EventSender,
}

/// One incarnation of a program. Dropping it kills all its processes.
pub(crate) struct RunningProgram {
    group: ProcessGroup,
    pub output: Arc<Capture>,
    proxy: ProxyClient,
    default_ports: DefaultPorts,
    was_killed: bool,
}

impl RunningProgram {
    pub(crate) fn start(launch: &Launch<'_>) -> io::Result<RunningProgram> {
        let Launch { spec, proxy, default_ports, .. } = *launch;
        let (name, arguments) = spec.command.split_first().expect("a command is not empty");
        let dir = spec.working_dir();
        if !dir.is_dir() {
            return Err(io::Error::other(format!("its directory {} does not exist", dir.display())));
        }
        let bootstrap: Vec<String> = proxy.addresses().iter().map(ToString::to_string).collect();
        // Platforms differ in the directory from which they resolve a relative path.
        let mut command = Command::new(if name.contains('/') { dir.join(name) } else { PathBuf::from(name) });
        command
            .args(arguments)
            .current_dir(dir)
            .env_clear()
            .envs(PLAIN_TERMINAL)
            .envs(spec.environment(&bootstrap.join(","), launch.state_dir))
            .env(DIR_VARIABLE, launch.state_dir)
            .stdin(Stdio::null());
        let output = Capture::attach(&mut command, launch.proc, launch.events.clone())?;
        let group = default_ports.add(proxy, || ProcessGroup::spawn(&mut command))?;
        let (proxy, default_ports) = (proxy.clone(), default_ports.clone());
        Ok(RunningProgram { group, output, proxy, default_ports, was_killed: false })
    }

    pub(crate) fn exit_waiter(&self) -> ExitWaiter {
        self.group.exit_waiter()
    }

    /// Sends the signal of an action, without waiting for its effect.
    pub(crate) fn signal(&mut self, action: ProcessAction) {
        match action {
            ProcessAction::Start => unreachable!("a running program is not started"),
            ProcessAction::Stop => self.group.terminate(),
            ProcessAction::Resume => {
                self.group.signal(GroupSignal::Continue);
                self.proxy.set_paused(false);
            }
            ProcessAction::Pause => {
                self.proxy.set_paused(true);
                self.group.signal(GroupSignal::Stop);
            }
            ProcessAction::Kill | ProcessAction::PowerOff(_) => {
                self.proxy.set_paused(true);
                self.group.signal(GroupSignal::Kill);
                self.was_killed = true;
            }
        }
    }

    /// Kills the program's remaining processes, and emits its last requests and lines. Returns the event of its end.
    pub(crate) fn finish(mut self) -> ProcEvent {
        self.proxy.set_paused(true);
        self.default_ports.remove(&self.group);
        let status = self.group.end();
        self.proxy.disconnect();
        self.output.finish();
        match status.map(|status| (status.code(), fatal_signal(status))) {
            Ok((Some(code), _)) => ProcEvent::Exited { code },
            Ok(_) if self.was_killed => ProcEvent::Killed,
            // As a shell reports it.
            Ok((None, signal)) => ProcEvent::Exited { code: 128 + signal.unwrap_or(0) },
            Err(error) => ProcEvent::Halted { reason: format!("its exit status is unknown: {error}") },
        }
    }
}
