//! Detects programs that do not work at all: those that crash, never connect or print without end.
//! A run with such a program has tested nothing, so it does not pass.
//!
//! Only events are used, so the rules are the same on real nodes.

use std::collections::VecDeque;
use std::fmt;

use supervisor::protocol::Notice;
use wire::sans_io::Nanos;
use wire::sorted::{SortedMap, SortedSet};

use scenario::Scenario;
use world::{ProcEvent, ProgramEvent, SimEvent, SimEventKind, SimTime};

use super::missing_file::{self, MissingFile};

/// The number of lines of standard error that a message quotes, and the characters of each.
const STDERR_LINES: usize = 12;
const STDERR_LINE_CHARS: usize = 300;
/// The output of one process in one run.
pub const MAX_OUTPUT_LINES: u64 = 500_000;
pub const MAX_OUTPUT_BYTES: u64 = 64 << 20;
/// The crashes after which a program that has never connected is not restarted again. It may be waiting for another.
const MAX_CRASHES_UNCONNECTED: u32 = 5;
/// The consecutive crashes after which a run ends. A correct program may crash for as long as the cluster is down.
const MAX_CRASHES: u32 = 60;
/// The consecutive crashes from which a program counts as being in a loop at the end of a run.
const CRASH_LOOP: u32 = 3;
/// An incarnation that lives this long ends a series of crashes.
const STABLE_LIFETIME: Nanos = Nanos::from_secs(10);
/// The number of refused addresses that a message names.
const MAX_REFUSED: usize = 4;

/// The health of all programs of a run.
#[derive(Clone, Debug, Default)]
pub struct ProgramHealth {
    processes: SortedMap<String, Health>,
    fatal: Option<ProgramProblem>,
}

#[derive(Clone, Debug, Default)]
struct Health {
    /// The name of the client of which the process is an instance.
    client: String,
    restarts: bool,
    has_delivery: bool,
    is_function: bool,
    is_builtin: bool,
    /// The start of the current or last incarnation.
    started_at: Option<SimTime>,
    asked_to_stop: bool,
    /// Whether any incarnation got a response from a node, or reached another program.
    connected: bool,
    listens: bool,
    sent_request: bool,
    refused: SortedSet<String>,
    /// The exit code of the last incarnation, if that failed without being asked to stop.
    crash_code: Option<i32>,
    total_crashes: u32,
    /// The length of the current series of crashes, and the longest life of its incarnations.
    crashes: u32,
    longest_life: Nanos,
    /// The end of the standard error of the current or last incarnation, and of the last one that crashed.
    stderr: Stderr,
    crash_stderr: Stderr,
    /// The lines that said that something was not found, before the process had connected.
    not_found: Stderr,
    lines: u64,
    bytes: u64,
    notices: Vec<Notice>,
}

/// The last lines of standard error.
#[derive(Clone, Debug, Default)]
pub struct Stderr(VecDeque<String>);

impl fmt::Display for Stderr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.0.is_empty() {
            f.write_str(". Its standard error ends with:")?;
        }
        self.0.iter().try_for_each(|line| write!(f, "\n  | {line}"))
    }
}

/// The reason why a program has not worked.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ProgramProblem {
    #[error("{name} could not start: {reason}")]
    CannotStart { name: String, reason: String },
    #[error("{name} exited with {code} before it had connected to a broker{stderr}")]
    CrashedAtOnce { name: String, code: i32, stderr: Stderr },
    #[error("{name} exited with {code} and was not started again{stderr}")]
    Crashed { name: String, code: i32, stderr: Stderr },
    #[error("{name} crashes in a loop: it failed {crashes} times in a row{stderr}")]
    CrashLoop { name: String, crashes: u32, stderr: Stderr },
    #[error("{name} never connected to a broker{}; the brokers are at {brokers}, without TLS{stderr}",
        if refused.is_empty() { String::new() } else { format!(" (it tried {})", refused.join(", ")) })]
    NeverConnected { name: String, brokers: &'static str, refused: Vec<String>, stderr: Stderr },
    #[error("{name} printed more than {MAX_OUTPUT_LINES} lines or {} MiB; make it log less", MAX_OUTPUT_BYTES >> 20)]
    TooMuchOutput { name: String },
}

impl ProgramProblem {
    /// Returns whether a program that had connected has crashed.
    pub(crate) fn is_crash(&self) -> bool {
        matches!(self, ProgramProblem::Crashed { .. } | ProgramProblem::CrashLoop { .. })
    }
}

impl ProgramHealth {
    pub(crate) fn new(scenario: &Scenario) -> ProgramHealth {
        let mut health = ProgramHealth::default();
        for (client, program) in scenario.programs() {
            let (restarts, has_delivery) = (client.restart.is_some(), program.delivery.is_some());
            let is_function = program.is_function();
            let initial = Health {
                client: client.name.clone(),
                restarts,
                has_delivery,
                is_function,
                is_builtin: program.builtin.is_some(),
                ..Health::default()
            };
            health.processes.extend(client.processes().into_iter().map(|name| (name, initial.clone())));
        }
        health
    }

    /// Returns true if the scenario has no programs.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.processes.is_empty()
    }

    pub(crate) fn record(&mut self, name: &str, event: &SimEvent) {
        let Some(health) = self.processes.get_mut(name) else { return };
        let problem = match &event.kind {
            SimEventKind::Proc(change) => health.on_process_event(name, event.at, change),
            SimEventKind::Stdout(line) => health.count_output(name, line),
            SimEventKind::Stderr(line) => {
                health.stderr.push(line);
                if !health.connected && missing_file::is_not_found(line) {
                    health.not_found.push(line);
                }
                health.count_output(name, line)
            }
            SimEventKind::Program(event) => return health.on_program_event(event),
            _ => None,
        };
        self.fatal = self.fatal.take().or(problem);
    }

    /// Returns whether any instance of a program has sent a request to a broker.
    pub(crate) fn uses_kafka(&self, client: &str) -> bool {
        self.processes.values().any(|health| health.client == client && health.sent_request)
    }

    /// Returns the problem because of which the run cannot go on.
    pub(crate) fn fatal_problem(&self) -> Option<&ProgramProblem> {
        self.fatal.as_ref()
    }

    /// Returns the first problem of a run that has ended. `sees_listeners` is false where a program's listening sockets
    /// cannot be observed. There, any program without `delivery` may be a server for one that has connected.
    pub(crate) fn final_problem(&self, sees_listeners: bool) -> Option<ProgramProblem> {
        let hidden_servers = !sees_listeners && self.processes.values().any(|health| health.connected);
        let problem = |(name, health): (&String, &Health)| {
            // An instance may be a standby, or may have been killed before it could connect.
            let client_works = self
                .processes
                .values()
                .any(|other| other.client == health.client && other.works(hidden_servers));
            health.final_problem(name, client_works)
        };
        self.fatal.clone().or_else(|| self.processes.iter().find_map(problem))
    }

    /// Fails if a program has crashed before it connected, because a file that its command names does not exist.
    pub fn check_files(&self, scenario: &Scenario) -> Result<(), MissingFile> {
        let Some(ProgramProblem::CrashedAtOnce { name, .. } | ProgramProblem::CrashLoop { name, .. }) =
            self.final_problem(true)
        else {
            return Ok(());
        };
        let health = &self.processes[&name];
        let lines = health.not_found.0.iter().filter(|_| !health.connected);
        missing_file::find(scenario, &name, lines).map_or(Ok(()), Err)
    }

    /// Describes each limit of the supervisor that a program has met, and its crashes.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        self.processes.iter().flat_map(|(name, health)| health.warnings(name))
    }

    /// Returns the end of a process's standard error, as a sentence to append to a message.
    pub fn stderr(&self, process: &str) -> Option<&Stderr> {
        self.processes.get(process).map(|health| &health.stderr)
    }

    /// Returns whether a process is a program. A program may exit at any time.
    pub(crate) fn contains(&self, process: &str) -> bool {
        self.processes.contains_key(process)
    }
}

impl Stderr {
    fn push(&mut self, line: &str) {
        if self.0.len() == STDERR_LINES {
            self.0.pop_front();
        }
        let line: String = line.trim_end().chars().take(STDERR_LINE_CHARS).collect();
        self.0.push_back(reports::plain::sanitize_line(&line.replace('\t', "  ")).into_owned());
    }
}

impl Health {
    fn count_output(&mut self, name: &str, line: &str) -> Option<ProgramProblem> {
        self.lines += 1;
        self.bytes += line.len() as u64;
        let is_too_much = self.lines > MAX_OUTPUT_LINES || self.bytes > MAX_OUTPUT_BYTES;
        is_too_much.then(|| ProgramProblem::TooMuchOutput { name: name.to_owned() })
    }

    fn on_program_event(&mut self, event: &ProgramEvent) {
        match event {
            ProgramEvent::Request { .. } => self.sent_request = true,
            ProgramEvent::Response { .. } => self.connected = true,
            ProgramEvent::ConnectedToProgram if !self.has_delivery => self.connected = true,
            ProgramEvent::Listening { .. } => self.listens = true,
            ProgramEvent::Refused { address } if self.refused.len() < MAX_REFUSED => {
                self.refused.insert(address.clone());
            }
            ProgramEvent::Notice(notice) if !self.notices.contains(notice) => {
                self.notices.push(notice.clone())
            }
            _ => {}
        }
    }

    fn on_process_event(&mut self, name: &str, at: SimTime, event: &ProcEvent) -> Option<ProgramProblem> {
        let life = at.since(self.started_at.unwrap_or(at));
        match event {
            ProcEvent::Started { .. } => {
                (self.started_at, self.asked_to_stop, self.crash_code) = (Some(at), false, None);
                self.stderr = Stderr::default();
            }
            ProcEvent::OpenFailed { reason } => {
                return Some(ProgramProblem::CannotStart { name: name.to_owned(), reason: reason.clone() });
            }
            ProcEvent::Exited { code } if *code != 0 && !self.asked_to_stop => {
                return self.on_crash(name, *code, life);
            }
            ProcEvent::AskedToStop
            | ProcEvent::Killed
            | ProcEvent::PowerLost { .. }
            | ProcEvent::Exited { .. } => {
                self.asked_to_stop |= *event == ProcEvent::AskedToStop;
                // The incarnation has outlived those that crashed, or has finished its work.
                let has_finished = matches!(event, ProcEvent::Exited { .. }) && !self.asked_to_stop;
                if life > self.longest_life || has_finished {
                    (self.crashes, self.longest_life) = (0, Nanos::ZERO);
                }
            }
            _ => {}
        }
        None
    }

    fn on_crash(&mut self, name: &str, code: i32, life: Nanos) -> Option<ProgramProblem> {
        if life >= STABLE_LIFETIME && self.connected {
            (self.crashes, self.longest_life) = (0, Nanos::ZERO);
        }
        self.crashes += 1;
        self.total_crashes += 1;
        self.longest_life = self.longest_life.max(life);
        (self.crash_code, self.crash_stderr) = (Some(code), self.stderr.clone());
        let (name, crashes, stderr) = (name.to_owned(), self.crashes, self.stderr.clone());
        let limit = if self.connected { MAX_CRASHES } else { MAX_CRASHES_UNCONNECTED };
        if !self.restarts && !self.connected {
            return Some(ProgramProblem::CrashedAtOnce { name, code, stderr });
        }
        (crashes >= limit).then_some(ProgramProblem::CrashLoop { name, crashes, stderr })
    }

    /// Returns whether the process has connected, or is a server for other programs.
    fn works(&self, hidden_servers: bool) -> bool {
        self.is_builtin
            || self.connected
            || (!self.has_delivery && !self.sent_request && (self.listens || hidden_servers))
    }

    fn warnings(&self, name: &str) -> Vec<String> {
        let mut warnings: Vec<String> =
            self.notices.iter().map(|notice| format!("{name} {notice}")).collect();
        match self.total_crashes {
            0 => {}
            1 => warnings.push(format!("{name} crashed once{}", self.crash_stderr)),
            count => warnings.push(format!("{name} crashed {count} times{}", self.crash_stderr)),
        }
        warnings
    }

    fn final_problem(&self, name: &str, client_works: bool) -> Option<ProgramProblem> {
        self.started_at?;
        let (name, stderr) = (name.to_owned(), self.crash_stderr.clone());
        // A program with `delivery` has had to catch up, so crashes during an earlier outage do not count against it.
        let is_looping = self.crashes >= CRASH_LOOP
            && (self.crash_code.is_some() || !self.has_delivery || !self.connected);
        match self.crash_code {
            _ if is_looping => Some(ProgramProblem::CrashLoop { name, crashes: self.crashes, stderr }),
            Some(code) if !self.connected => Some(ProgramProblem::CrashedAtOnce { name, code, stderr }),
            Some(code) if !self.restarts => Some(ProgramProblem::Crashed { name, code, stderr }),
            _ if client_works => None,
            _ => {
                let refused = self.refused.iter().cloned().collect();
                let brokers = if self.is_function {
                    "Context::bootstrap_servers()"
                } else {
                    "$KAFKA_BOOTSTRAP_SERVERS"
                };
                Some(ProgramProblem::NeverConnected { name, brokers, refused, stderr: self.stderr.clone() })
            }
        }
    }
}
