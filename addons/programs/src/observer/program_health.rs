//! Detects programs that do not work at all: those that crash, never connect or print without end.
//! A run with such a program has tested nothing, so it does not pass.
//!
//! Only events are used, so the rules are the same on real nodes.

use std::collections::VecDeque;

use guest::protocol::Notice;
use sim::observer::restarts::STABLE_LIFETIME;
use wire::sans_io::Nanos;
use wire::sorted::{SortedMap, SortedSet};
use wire::{ApiKey, Reader};
use world::program::ProgramHost;

use scenario::Scenario;
use scenario::builtin::Report;
use scenario::program::Source;
use world::{ProcEvent, ProgramEvent, SimEvent, SimEventKind, SimTime, World};

use super::crashes::{Crashes, Exit, LastErrors, fault_signal};
use super::dependencies::Dependencies;
use super::last_error::LastError;
use super::missing_feature::FeatureUse;
use super::missing_file::{self, MissingFile};
use super::program_output::{Output, Quote, without_styles};

/// The number of lines that are searched for the name of a missing file.
const NOT_FOUND_LINES: usize = 12;
/// The output of one process in one run.
pub const MAX_OUTPUT_LINES: u64 = 500_000;
pub const MAX_OUTPUT_BYTES: u64 = 64 << 20;
/// A short time to catch up must not end the run while a fault still keeps the program from connecting.
const MIN_TIME_TO_CONNECT: Nanos = Nanos::from_secs(60);
/// The consecutive crashes from which a program counts as being in a loop at the end of a run.
const CRASH_LOOP: u32 = 3;
/// The number of refused addresses that a message names.
const MAX_REFUSED: usize = 4;

/// The health of all programs of a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct ProgramHealth {
    processes: SortedMap<String, Health>,
    pub(crate) dependencies: Dependencies,
    nodes: Vec<String>,
    /// By client.
    crashes: SortedMap<String, Crashes>,
    /// The time for which a program may keep crashing before any of its instances has connected.
    time_to_connect: Nanos,
    fatal: Option<ProgramProblem>,
}

#[derive(Clone, Debug, Default)]
struct Health {
    /// The name of the client of which the process is an instance.
    client: String,
    restarts: bool,
    has_delivery: bool,
    /// Such a service may connect to Kafka late, or leave that to a relay.
    takes_requests: bool,
    /// Such a program may state messages that it has handed to another one.
    is_producer: bool,
    calls_program: bool,
    is_function: bool,
    is_server: bool,
    is_dependency: bool,
    needs: Vec<String>,
    is_builtin: bool,
    /// The start of the current or last incarnation.
    started_at: Option<SimTime>,
    asked_to_stop: bool,
    /// Whether any incarnation got a response from a node, or reached another program.
    connected: bool,
    /// The ports on which any incarnation has listened.
    ports: SortedSet<u16>,
    sent_request: bool,
    /// The number of requests of all incarnations, and the last one.
    requests: (u64, Option<(ApiKey, SimTime)>),
    refused: SortedSet<String>,
    refused_outside_cluster: SortedSet<String>,
    /// The exit code of the last incarnation, if that failed without being asked to stop.
    crash_code: Option<i32>,
    /// The length of the current series of crashes, and the longest life of its incarnations.
    crashes: u32,
    longest_life: Nanos,
    first_crash_of_series: SimTime,
    /// Whether it was still in a loop of crashes when its time to catch up was over.
    crashes_without_end: bool,
    output: Output,
    last_errors: LastErrors,
    last_error: LastError,
    /// The output up to the last crash.
    crash_output: Quote,
    /// Whether the last incarnation has exited with 0 without being asked to stop.
    has_finished: bool,
    /// The lines that said that something was not found, before the process had connected.
    not_found: VecDeque<String>,
    lines: u64,
    bytes: u64,
    notices: Vec<Notice>,
    features: FeatureUse,
    /// What the schema registry has refused or not checked.
    registry_problems: SortedSet<String>,
}

const MAX_REGISTRY_PROBLEMS: usize = 10;

/// The reason why a program has not worked.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum ProgramProblem {
    #[error("{name} {problem}")]
    WrongProtocol { name: String, problem: String },
    #[error("{name} could not start: {reason}")]
    CannotStart { name: String, reason: String },
    #[error("{name} exited with {code} before it had connected to a broker{output}")]
    CrashedAtOnce { name: String, code: i32, output: Quote },
    #[error("{name} exited with {code} and was not started again{output}")]
    Crashed { name: String, code: i32, output: Quote },
    #[error("{name} exited with 0, but other programs need it; a server must stay in the foreground{output}")]
    StoppedServing { name: String, output: Quote },
    #[error("{name} crashes in a loop: it failed {crashes} times in a row{output}")]
    CrashLoop { name: String, crashes: u32, output: Quote },
    #[error("{name} never connected to a broker{}; the brokers are at {brokers}, without TLS{output}",
        if refused.is_empty() { String::new() } else { format!(" (it tried {})", refused.join(", ")) })]
    NeverConnected { name: String, brokers: &'static str, refused: Vec<String>, output: Quote },
    #[error("{name} printed more than {MAX_OUTPUT_LINES} lines or {} MiB; repair what it complains about, or make it log less{output}", MAX_OUTPUT_BYTES >> 20)]
    TooMuchOutput { name: String, output: Quote },
}

impl ProgramProblem {
    /// Returns whether a program that had connected has crashed.
    pub(crate) fn is_crash(&self) -> bool {
        matches!(self, ProgramProblem::Crashed { .. } | ProgramProblem::CrashLoop { .. })
    }
}

impl ProgramHealth {
    pub(crate) fn new(scenario: &Scenario, is_on_kafka: bool) -> ProgramHealth {
        let nodes = scenario.all_nodes().map(|node| node.name.clone()).collect();
        let mut health = ProgramHealth {
            dependencies: Dependencies::new(scenario),
            nodes,
            time_to_connect: Nanos(scenario.finally.catch_up_time().0).max(MIN_TIME_TO_CONNECT),
            ..ProgramHealth::default()
        };
        for (client, program) in scenario.programs() {
            let (restarts, has_delivery) = (client.restart.is_some(), program.delivery.is_some());
            let is_function = program.is_function();
            let initial = Health {
                client: client.name.clone(),
                restarts,
                has_delivery,
                is_function,
                is_producer: program.delivery.as_ref().is_some_and(|it| it.from.is_empty()),
                takes_requests: program
                    .delivery
                    .iter()
                    .flat_map(|it| &it.from)
                    .any(|from| matches!(from, Source::Requests(_))),
                is_server: program.server.is_some(),
                is_dependency: scenario.is_dependency(client),
                needs: program.needs.clone(),
                is_builtin: program.builtin.is_some(),
                features: FeatureUse::new(is_on_kafka),
                ..Health::default()
            };
            health.processes.extend(client.processes().into_iter().map(|name| (name, initial.clone())));
        }
        health
    }

    /// `event` is quoted, and `original` is the same with its secrets, for what decides a verdict.
    pub(crate) fn record(
        &mut self,
        name: &str,
        event: &SimEvent,
        original: &SimEventKind,
        world: Option<&World>,
    ) {
        let Some(health) = self.processes.get_mut(name) else { return };
        self.dependencies.record(name, event.at, original);
        health.features.record(original);
        if let Some((kind, line)) = health.output.record(&event.kind) {
            health.last_errors.record(event.at, kind, line);
            health.last_error.record(event.at, kind, line);
        }
        let had_outage = |health: &Health| {
            let since = health.started_at.unwrap_or(event.at);
            world.is_some_and(|world| self.dependencies.had_outage(world, name, &health.needs, since))
        };
        // To exit and be restarted is a correct way to wait for a database.
        let mut is_waiting = false;
        if let SimEventKind::Proc(ProcEvent::Exited { code }) = event.kind
            && code != 0
        {
            is_waiting = health.restarts && had_outage(health);
            if fault_signal(code).is_some() || !is_waiting && !health.asked_to_stop {
                let exit =
                    Exit { process: name, at: event.at, code, was_asked_to_stop: health.asked_to_stop };
                self.crashes.get_or_default(health.client.clone()).add(
                    &exit,
                    &health.last_errors,
                    &health.output,
                );
            }
        }
        let problem = match original {
            SimEventKind::Proc(ProcEvent::Exited { code: 0 }) if health.serves() && !health.asked_to_stop => {
                Some(ProgramProblem::StoppedServing { name: name.to_owned(), output: health.output.quote() })
            }
            SimEventKind::Proc(_) if is_waiting => None,
            SimEventKind::Proc(change) => health.on_process_event(name, event.at, change),
            SimEventKind::Stdout(line) => health.count_output(name, line),
            SimEventKind::Stderr(line) => {
                if !health.connected && missing_file::is_not_found(line) {
                    if health.not_found.len() == NOT_FOUND_LINES {
                        health.not_found.pop_front();
                    }
                    health.not_found.push_back(without_styles(line.trim_end()));
                }
                health.count_output(name, line)
            }
            SimEventKind::Program(ProgramEvent::Report(report))
                if matches!(**report, Report::BadRequest { .. }) =>
            {
                report
                    .problem()
                    .map(|problem| ProgramProblem::WrongProtocol { name: name.to_owned(), problem })
            }
            SimEventKind::Intercept(hit) => {
                // It has reached a broker, and only the fault keeps the response from it.
                health.connected |= hit.api.kafka().is_some();
                None
            }
            // Only a fault hides the name of a node.
            SimEventKind::Program(ProgramEvent::Notice(Notice::UnknownHost { name }))
                if self.nodes.contains(name) =>
            {
                None
            }
            SimEventKind::Program(kind) => return health.on_program_event(event.at, kind),
            _ => None,
        };
        let has_exited = matches!(original, SimEventKind::Proc(ProcEvent::Exited { .. }));
        let problem = problem.or_else(|| has_exited.then(|| self.never_starts(name, event.at))?);
        self.fatal = self.fatal.take().or(problem);
    }

    /// Returns the problem of a program that has crashed for all of its time, without getting as far as a connection.
    fn never_starts(&self, process: &str, now: SimTime) -> Option<ProgramProblem> {
        let health = &self.processes[process];
        let is_overdue = health.crash_code.is_some()
            && health.crashes >= CRASH_LOOP
            && now >= health.first_crash_of_series + self.time_to_connect;
        (is_overdue && !self.has_connected(&health.client)).then(|| health.crash_loop(process))
    }

    /// Returns whether any instance of a program has sent a request to a broker.
    pub(crate) fn uses_kafka(&self, client: &str) -> bool {
        self.processes.values().any(|health| health.client == client && health.sent_request)
    }

    /// Returns whether any instance of a program has got as far as to connect, or to take requests.
    pub(crate) fn has_connected(&self, client: &str) -> bool {
        self.processes.values().any(|health| health.client == client && health.connected)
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
            let hands_over = health.is_producer
                && !health.sent_request
                && (health.calls_program || hidden_servers)
                && self.processes.values().any(|other| other.sent_request && other.connected);
            health.final_problem(name, client_works || hands_over, self.has_connected(&health.client))
        };
        // A broken dependency explains the problems of those that need it.
        let dependencies = self.processes.iter().filter(|(_, health)| health.is_dependency);
        self.fatal.clone().or_else(|| dependencies.chain(self.processes.iter()).find_map(problem))
    }

    /// Fails if a program has crashed before it connected, because a file that its command names does not exist.
    pub fn check_files(&self, scenario: &Scenario, host: Option<&ProgramHost>) -> Result<(), MissingFile> {
        let Some(ProgramProblem::CrashedAtOnce { name, .. } | ProgramProblem::CrashLoop { name, .. }) =
            self.final_problem(true)
        else {
            return Ok(());
        };
        let health = &self.processes[&name];
        let lines = health.not_found.iter().filter(|_| !health.connected);
        missing_file::find(scenario, host, &name, lines).map_or(Ok(()), Err)
    }

    /// Returns the different crashes of a program, each with the first sentence of its text.
    pub(crate) fn crashes(
        &self,
        client: &str,
        seconds: &dyn Fn(SimTime) -> f64,
    ) -> Vec<(account::Crash, String)> {
        self.crashes.get(client).map_or_else(Vec::new, |crashes| crashes.reports(client, seconds))
    }

    /// Describes each limit of the supervisor that a program has met.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        self.processes
            .iter()
            .flat_map(|(name, health)| [health.warnings(name), self.missing_servers(name, health)].concat())
    }

    /// Returns a warning for each instance of a program that has asked for TLS, or another feature that the brokers lack.
    pub(crate) fn missing_features(&self, client: &str) -> Vec<String> {
        let warning = |(name, health): (&String, &Health)| match health.notices.contains(&Notice::TlsToBroker)
        {
            true => Some(format!("{name} {}", Notice::TlsToBroker)),
            false => health.features.missing().map(|feature| format!("{name} {feature}")),
        };
        self.processes.iter().filter(|(_, health)| health.client == client).filter_map(warning).collect()
    }

    /// Describes the addresses that a process has tried, and at whose ports no program has ever listened.
    fn missing_servers(&self, name: &str, health: &Health) -> Vec<String> {
        let ports = || self.processes.values().flat_map(|health| &health.ports);
        let is_missing = |address: &&String| !ports().any(|port| address.ends_with(&format!(":{port}")));
        let missing = health.refused_outside_cluster.iter().filter(is_missing);
        missing
            .map(|address| {
                format!("{name} could not connect to {address}, where nothing listens in the simulation")
            })
            .collect()
    }

    /// Returns the most telling lines of a process.
    pub(crate) fn quote(&self, process: &str) -> Quote {
        self.processes.get(process).map(|health| health.output.quote()).unwrap_or_default()
    }

    /// Returns sentences, after a full stop, that quote a service which has exited with 0. Many log why they cannot start,
    /// and then shut down as usual, so their last line does not have the cause.
    pub(crate) fn quote_early_exit(&self) -> Option<String> {
        let mut services =
            self.processes.iter().filter(|(_, health)| health.has_delivery && !health.is_producer);
        let (name, health) = services.find(|(_, health)| health.has_finished)?;
        Some(format!(". {name} exited by itself with 0{}", health.output.quote()))
    }

    /// Returns the time and the lines of the last error that a process has printed since its start.
    pub(crate) fn last_error(&self, process: &str) -> Option<(SimTime, Vec<String>)> {
        self.processes.get(process)?.last_error.lines()
    }

    /// Returns whether a process is down or has only just been started again, after a series of crashes.
    pub(crate) fn is_in_crash_loop(&self, process: &str, now: SimTime) -> bool {
        self.processes.get(process).is_some_and(|health| {
            let is_young = health.started_at.is_some_and(|at| now < at + STABLE_LIFETIME);
            health.crashes >= CRASH_LOOP && (is_young || health.crash_code.is_some())
        })
    }

    /// Records that a process was still in a loop of crashes when its time to catch up was over.
    pub(crate) fn on_endless_crashes(&mut self, process: &str) {
        self.processes.get_mut(process).expect("it is a program").crashes_without_end = true;
    }

    /// Returns the number of a process's requests to brokers, and the API and the time of the last.
    pub(crate) fn requests(&self, process: &str) -> (u64, Option<(ApiKey, SimTime)>) {
        self.processes.get(process).map(|health| health.requests).unwrap_or_default()
    }

    /// Forgets what the servers have printed so far.
    pub(crate) fn forget_server_output(&mut self) {
        for health in self.processes.values_mut().filter(|health| health.is_server) {
            health.output = Output::default();
        }
    }

    /// Returns the errors of the first instance of a program that has printed any.
    pub(crate) fn errors(&self, client: &str) -> Vec<String> {
        let instances = self.processes.values().filter(|health| health.client == client);
        instances.map(|health| health.output.errors()).find(|errors| !errors.is_empty()).unwrap_or_default()
    }
}

impl Health {
    /// Returns whether the process is a dependency that only accepts connections.
    fn serves(&self) -> bool {
        self.is_dependency && !self.ports.is_empty() && !self.connected && !self.has_delivery
    }

    fn count_output(&mut self, name: &str, line: &str) -> Option<ProgramProblem> {
        self.lines += 1;
        self.bytes += line.len() as u64;
        let exceeds = |lines: u64, bytes: u64| lines > MAX_OUTPUT_LINES || bytes > MAX_OUTPUT_BYTES;
        // Only the first line beyond the limit, because a quote is expensive.
        let is_too_much =
            exceeds(self.lines, self.bytes) && !exceeds(self.lines - 1, self.bytes - line.len() as u64);
        is_too_much
            .then(|| ProgramProblem::TooMuchOutput { name: name.to_owned(), output: self.output.quote() })
    }

    fn on_program_event(&mut self, at: SimTime, event: &ProgramEvent) {
        match event {
            ProgramEvent::Request { frame, .. } => {
                let api = Reader::new(frame).i16().ok().and_then(ApiKey::from_i16);
                self.requests = (self.requests.0 + 1, api.map(|api| (api, at)).or(self.requests.1));
                self.sent_request = true;
            }
            ProgramEvent::Response { .. } => self.connected = true,
            ProgramEvent::ConnectedToProgram { .. } if !self.has_delivery => self.connected = true,
            ProgramEvent::ConnectedToProgram { .. } => self.calls_program = true,
            ProgramEvent::Listening { port } => {
                self.ports.insert(*port);
                self.connected |= self.takes_requests;
            }
            ProgramEvent::Refused { address, is_node } => {
                if self.refused.len() < MAX_REFUSED {
                    self.refused.insert(address.clone());
                }
                if !is_node && self.refused_outside_cluster.len() < 2 * MAX_REFUSED {
                    self.refused_outside_cluster.insert(address.clone());
                }
            }
            // The user cannot change what a server asks of the kernel.
            ProgramEvent::Notice(notice)
                if (self.is_server || self.is_builtin) && *notice != Notice::Preempted => {}
            ProgramEvent::Notice(notice) if !self.notices.contains(notice) => {
                self.notices.push(notice.clone())
            }
            ProgramEvent::Report(report)
                if matches!(**report, Report::Registered { .. } | Report::Refused { .. })
                    && self.registry_problems.len() < MAX_REGISTRY_PROBLEMS =>
            {
                self.registry_problems.extend(report.problem());
            }
            _ => {}
        }
    }

    fn on_process_event(&mut self, name: &str, at: SimTime, event: &ProcEvent) -> Option<ProgramProblem> {
        let life = at.since(self.started_at.unwrap_or(at));
        match event {
            ProcEvent::Started { .. } => {
                (self.started_at, self.asked_to_stop, self.crash_code) = (Some(at), false, None);
                self.has_finished = false;
                self.output.restart();
                self.last_errors = LastErrors::default();
                self.last_error = LastError::default();
            }
            ProcEvent::OpenFailed { reason } => {
                return Some(ProgramProblem::CannotStart { name: name.to_owned(), reason: reason.clone() });
            }
            ProcEvent::Exited { code } if *code != 0 && !self.asked_to_stop => {
                return self.on_crash(name, at, *code, life);
            }
            ProcEvent::AskedToStop
            | ProcEvent::Killed
            | ProcEvent::PowerLost { .. }
            | ProcEvent::Exited { .. } => {
                self.asked_to_stop |= *event == ProcEvent::AskedToStop;
                // The incarnation has outlived those that crashed, or has finished its work.
                self.has_finished = matches!(event, ProcEvent::Exited { .. }) && !self.asked_to_stop;
                if life > self.longest_life || self.has_finished {
                    self.end_series_of_crashes();
                }
            }
            _ => {}
        }
        None
    }

    fn end_series_of_crashes(&mut self) {
        self.crashes = 0;
        self.longest_life = Nanos::ZERO;
    }

    fn on_crash(&mut self, name: &str, at: SimTime, code: i32, life: Nanos) -> Option<ProgramProblem> {
        if life >= STABLE_LIFETIME && self.connected {
            self.end_series_of_crashes();
        }
        if self.crashes == 0 {
            self.first_crash_of_series = at;
        }
        self.crashes += 1;
        self.longest_life = self.longest_life.max(life);
        (self.crash_code, self.crash_output) = (Some(code), self.output.quote());

        let name = name.to_owned();
        let output = self.crash_output.clone();
        match self.restarts {
            false if self.serves() => Some(ProgramProblem::Crashed { name, code, output }),
            false if !self.connected => Some(ProgramProblem::CrashedAtOnce { name, code, output }),
            _ => None,
        }
    }

    fn crash_loop(&self, name: &str) -> ProgramProblem {
        ProgramProblem::CrashLoop {
            name: name.to_owned(),
            crashes: self.crashes,
            output: self.crash_output.clone(),
        }
    }

    /// Returns whether the process has connected, or is a server for other programs.
    fn works(&self, hidden_servers: bool) -> bool {
        self.is_builtin
            || self.takes_requests
            || self.connected
            || (!self.has_delivery && !self.sent_request && (!self.ports.is_empty() || hidden_servers))
    }

    fn warnings(&self, name: &str) -> Vec<String> {
        let mut warnings: Vec<String> =
            self.notices.iter().map(|notice| format!("{name} {notice}")).collect();
        warnings.extend(self.features.missing().map(|feature| format!("{name} {feature}")));
        warnings.extend(self.registry_problems.iter().map(|problem| format!("{name} {problem}")));
        warnings
    }

    /// Both flags are true if they hold for any instance of the program.
    fn final_problem(
        &self,
        name: &str,
        client_works: bool,
        has_client_connected: bool,
    ) -> Option<ProgramProblem> {
        self.started_at?;
        // Such a program has had its time to recover, so it does not matter how often it has exited before.
        if self.has_delivery && self.restarts && has_client_connected {
            return self.crashes_without_end.then(|| self.crash_loop(name));
        }
        if self.crashes >= CRASH_LOOP && (self.crash_code.is_some() || !self.has_delivery || !self.connected)
        {
            return Some(self.crash_loop(name));
        }

        let (name, output) = (name.to_owned(), self.crash_output.clone());
        match self.crash_code {
            Some(code) if !self.connected => Some(ProgramProblem::CrashedAtOnce { name, code, output }),
            Some(code) if !self.restarts => Some(ProgramProblem::Crashed { name, code, output }),
            _ if client_works => None,
            _ => {
                let unknown = self.notices.iter().filter_map(|notice| match notice {
                    Notice::UnknownHost { name } => Some(name),
                    _ => None,
                });
                let refused = self.refused.iter().chain(unknown).cloned().collect();
                let brokers = if self.is_function {
                    "Context::bootstrap_servers()"
                } else {
                    "$KAFKA_BOOTSTRAP_SERVERS"
                };
                Some(ProgramProblem::NeverConnected { name, brokers, refused, output: self.output.quote() })
            }
        }
    }
}
