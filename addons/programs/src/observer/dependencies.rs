//! Follows the programs that others need: whether each is ready, and whether anything has connected to it.

use scenario::Scenario;
use scenario::program::Server;
use wire::sans_io::Nanos;
use wire::sorted::SortedMap;
use world::{ProcEvent, ProgramEvent, SimEventKind, SimTime, World};

/// The time from a program's first connection after which it is taken for one that neither listens nor exits.
const WORKER_START: Nanos = Nanos::from_secs(3);

/// Returns whether PostgreSQL has logged that it accepts sessions. It listens earlier, during its recovery.
pub(crate) fn is_postgres_ready(event: &SimEventKind) -> bool {
    matches!(event, SimEventKind::Stderr(line) if line.contains("database system is ready to accept connections"))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Readiness {
    Starting,
    Ready,
    /// It has used another program or a broker, and exited with 0, as a migration does.
    Completed,
    /// With the exit code, unless it was killed or never started.
    Down(Option<i32>),
}

/// The dependencies of a run, by the names of their processes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Dependencies(SortedMap<String, Dependency>);

#[derive(Clone, Debug)]
struct Dependency {
    client: String,
    is_postgres: bool,
    readiness: Readiness,
    is_paused: bool,
    is_stopping: bool,
    /// The last time at which it became ready or was resumed.
    available_since: SimTime,
    /// The time at which this incarnation first reached a broker or a program.
    connected_at: Option<SimTime>,
    /// Whether any incarnation had a connection with a broker or a program, in either direction.
    is_used: bool,
}

impl Dependencies {
    pub(super) fn new(scenario: &Scenario) -> Dependencies {
        let mut all = SortedMap::new();
        for (client, program) in scenario.programs().filter(|(client, _)| scenario.is_dependency(client)) {
            let initial = Dependency {
                client: client.name.clone(),
                is_postgres: matches!(program.server, Some(Server::Postgres(_))),
                readiness: Readiness::Down(None),
                is_paused: false,
                is_stopping: false,
                available_since: SimTime::ZERO,
                connected_at: None,
                is_used: false,
            };
            all.extend(client.processes().into_iter().map(|name| (name, initial.clone())));
        }
        Dependencies(all)
    }

    pub(super) fn record(&mut self, process: &str, at: SimTime, event: &SimEventKind) {
        if let SimEventKind::Program(ProgramEvent::ConnectedToProgram { peer }) = event
            && let Some(peer) = self.0.get_mut(&**peer)
        {
            peer.is_used = true;
        }
        if let Some(dependency) = self.0.get_mut(process) {
            dependency.record(at, event);
        }
    }

    pub(crate) fn readiness(&self, process: &str, now: SimTime) -> Readiness {
        self.0.get(process).expect("the process is that of a dependency").readiness(now)
    }

    /// Returns whether a client is a dependency that never had a connection.
    pub(crate) fn is_unused(&self, client: &str) -> bool {
        let mut instances = self.0.values().filter(|dependency| dependency.client == client).peekable();
        instances.peek().is_some() && instances.all(|instance| !instance.is_used)
    }

    /// Returns whether one of `needs` is cut off from a process, or has been down or paused after `since`.
    pub(super) fn had_outage(&self, world: &World, process: &str, needs: &[String], since: SimTime) -> bool {
        self.0.iter().filter(|(_, dependency)| needs.contains(&dependency.client)).any(
            |(name, dependency)| {
                let hosts = world.host(process).zip(world.host(name));
                let is_cut =
                    hosts.is_some_and(|(a, b)| world.links().blocked(a, b) || world.links().blocked(b, a));
                let is_up =
                    matches!(dependency.readiness(world.now()), Readiness::Ready | Readiness::Completed);
                is_cut || !is_up || dependency.is_paused || dependency.available_since > since
            },
        )
    }
}

impl Dependency {
    fn readiness(&self, now: SimTime) -> Readiness {
        match (self.readiness, self.connected_at) {
            (Readiness::Starting, Some(at)) if now >= at + WORKER_START => Readiness::Ready,
            (readiness, _) => readiness,
        }
    }

    fn record(&mut self, at: SimTime, event: &SimEventKind) {
        let accepts = match self.is_postgres {
            true => is_postgres_ready(event),
            false => matches!(event, SimEventKind::Program(ProgramEvent::Listening { .. })),
        };
        match event {
            _ if accepts && self.readiness == Readiness::Starting => {
                self.readiness = Readiness::Ready;
                self.available_since = at;
            }
            SimEventKind::Program(
                ProgramEvent::Response { .. } | ProgramEvent::ConnectedToProgram { .. },
            ) => {
                self.connected_at.get_or_insert(at);
                self.is_used = true;
            }
            SimEventKind::Proc(change) => self.on_process_event(at, change),
            _ => {}
        }
    }

    fn on_process_event(&mut self, at: SimTime, event: &ProcEvent) {
        match event {
            ProcEvent::Started { .. } => {
                self.readiness = Readiness::Starting;
                self.connected_at = None;
                self.is_paused = false;
                self.is_stopping = false;
            }
            ProcEvent::Paused => self.is_paused = true,
            ProcEvent::Resumed => {
                self.is_paused = false;
                self.available_since = at;
            }
            ProcEvent::AskedToStop => self.is_stopping = true,
            ProcEvent::Exited { code: 0 } if self.connected_at.is_some() && !self.is_stopping => {
                self.readiness = Readiness::Completed;
            }
            ProcEvent::Exited { code } => self.readiness = Readiness::Down(Some(*code)),
            ProcEvent::Killed | ProcEvent::PowerLost { .. } => self.readiness = Readiness::Down(None),
            _ => {}
        }
    }
}
