//! The cluster of a session: the simulated world, its scenario runner, and the steps executed so far.
//!
//! Everything that a session does goes through [`Lab::play`] and [`Lab::advance`] and is recorded as scenario
//! steps. A scenario file with these steps therefore replays the session with the same digest.

use std::path::Path;
use std::sync::Arc;

use reports::{CommandOutput, TimelineEntry};
use serde_json::{Value, json};
use sim::runner::build;
use sim::runner::view::Look;
use sim::runner::{RunFailure, ScenarioRunner};
use sim::scenario::{self, NodeDef};
use sim::world::{self, ProcId, ProcState, Runtime, Stage, World};
use wire::sorted::{SortedMap, SortedSet};

use super::alias::Alias;
use super::client_log::Log;
use super::step::{Deed, Run};

/// Interval at which watched processes are checked, in nanoseconds.
const GLANCE: u64 = 10_000_000;

/// Configuration from which a cluster is started.
#[derive(Clone, Debug, PartialEq)]
pub struct Setup {
    /// A scenario file as JSON; its steps are ignored.
    pub document: Value,
    pub seed: u64,
    /// Names of the nodes in the compose or properties files that the cluster was imported from.
    pub aliases: Vec<Alias>,
}

/// Conditions that end [`Lab::advance`] early.
#[derive(Clone, Debug, Default)]
pub struct Watch {
    /// Stop when one of these processes exits.
    pub ends: Vec<ProcId>,
    /// Stop when one of these processes prints.
    pub prints: Vec<ProcId>,
}

/// A simulated cluster that is driven step by step.
#[derive(Clone)]
pub struct Lab {
    /// `None` while the simulation is running, and after the simulator has crashed.
    pub(crate) place: Option<Box<(World, ScenarioRunner)>>,
    pub(super) setup: Setup,
    pub(super) deeds: Vec<Deed>,
    /// Expectations for what the user has seen, each with the number of steps that precede it.
    pub(crate) seen: Vec<(usize, Value)>,
    /// Arguments of the background commands.
    pub(crate) tools: SortedMap<ProcId, Vec<String>>,
    pub(crate) log: Log,
    /// Brokers that are provisioned but that the user has not started yet.
    pub spare: SortedSet<String>,
    /// Node name by lab host port, for brokers started with `kafka-server-start`.
    pub ports: SortedMap<u16, String>,
    /// Properties file by node name, for brokers started with `kafka-server-start`.
    pub files: SortedMap<String, String>,
    /// Node name by the container name given to `docker run`.
    pub given: SortedMap<String, String>,
}

impl Lab {
    /// Starts a cluster and waits until it is ready.
    pub fn start(setup: &Setup) -> Result<Lab, String> {
        let mut document = setup.document.clone();
        document["steps"] = json!([]);
        let sheet =
            scenario::parse(Path::new("session.json"), document.to_string()).map_err(|e| e.to_string())?;
        let scenario = sheet.variant(None).map_err(|e| e.to_string())?;
        let scenario = scenario.drawn(setup.seed).map_err(|problem| problem.to_string())?;
        let world = build::world(&scenario, setup.seed).map_err(|e| e.to_string())?;
        let mut player = ScenarioRunner::new(Arc::new(scenario), setup.seed);
        player.observer.session_log = Some(Box::default());
        let mut lab = Lab {
            place: Some(Box::new((world, player))),
            setup: Setup { document, ..setup.clone() },
            deeds: Vec::new(),
            seen: Vec::new(),
            tools: SortedMap::new(),
            log: Log::default(),
            spare: SortedSet::new(),
            ports: SortedMap::new(),
            files: SortedMap::new(),
            given: SortedMap::new(),
        };
        let begun =
            lab.tell(async |player: &mut ScenarioRunner, stage: &mut Stage| player.begin(stage).await)?;
        begun.map_err(because)?;
        Ok(lab)
    }

    /// Runs a closure inside the simulation. If the simulator itself fails, the world is lost.
    pub(super) fn tell<T, F>(&mut self, story: F) -> Result<T, String>
    where
        T: Send + 'static,
        F: AsyncFnOnce(&mut ScenarioRunner, &mut Stage) -> T + Send + 'static,
    {
        let Some(place) = self.place.take() else {
            return Err("the cluster was lost; use `back` to restore it".to_owned());
        };
        let (world, player) = *place;
        let told = world::run_in(Runtime::Plain, world, async move |stage| {
            let mut player = player;
            let told = story(&mut player, stage).await;
            (player, told)
        });
        let (world, (player, told)) = told.map_err(|crash| crash.to_string())?;
        self.place = Some(Box::new((world, player)));
        Ok(told)
    }

    fn place(&self) -> Option<(&World, &ScenarioRunner)> {
        self.place.as_deref().map(|(world, player)| (world, player))
    }

    /// True if the simulator has failed and the world was lost.
    pub fn is_gone(&self) -> bool {
        self.place.is_none()
    }

    // --- executing steps

    /// Executes and records a step. Returns the output of a foreground command.
    pub fn play(&mut self, mut deed: Deed) -> Result<Option<CommandOutput>, String> {
        let step = deed.step(self.deeds.len());
        let (played, mut output) =
            self.tell(async move |player: &mut ScenarioRunner, stage: &mut Stage| {
                player.add_step(step);
                let played = player.step(stage).await;
                (played, player.reports.last().and_then(|report| report.output.clone()))
            })?;
        if let (Deed::Run(run), Some(output)) = (&mut deed, &mut output) {
            // A session has no expectations: the saved file will expect the observed exit status.
            run.exit = output.exit.unwrap_or(0);
            // The client library logs while it retries, and the tool prints its own error last.
            output.stderr.insert_str(0, &self.log_of(None, &run.words));
        } else if let Err(stop) = played {
            return Err(because(stop));
        }
        self.deeds.push(deed);
        Ok(output)
    }

    /// Starts a background command under a new process name.
    pub fn launch(&mut self, mut run: Run) -> Result<ProcId, String> {
        let what =
            run.words.first().map_or("command", |name| name.rsplit('-').next().unwrap_or(name)).to_owned();
        let free = |name: &String| self.place().is_some_and(|(world, _)| world.proc(name).is_none());
        let name =
            (1..).map(|count: u32| format!("{what}-{count}")).find(|name| free(name) || self.is_gone());
        run.background = name.clone();
        let words = run.words.clone();
        self.play(Deed::Run(run))?;
        let proc = name.and_then(|name| self.proc(&name)).ok_or("the command did not start")?;
        self.tools.insert(proc, words);
        Ok(proc)
    }

    /// Processes all events that are due at the current time.
    pub(crate) fn settle(&mut self) -> Result<(), String> {
        self.tell(async move |player: &mut ScenarioRunner, stage: &mut Stage| player.run_for(stage, 0))?
            .map_err(because)
    }

    /// Advances time by `span` nanoseconds, or less if a condition of `watch` is met.
    pub fn pass(&mut self, span: u64, watch: Watch) -> Result<(), String> {
        let (passed, ended) = self.tell(async move |player: &mut ScenarioRunner, stage: &mut Stage| {
            let is_idle = watch.ends.is_empty() && watch.prints.is_empty();
            let slice = if is_idle { span } else { GLANCE };
            let mut passed = 0;
            while passed < span {
                let next = slice.min(span - passed);
                if let Err(stop) = player.run_for(stage, next) {
                    return (passed, Err(stop));
                }
                passed += next;
                let has_ended = |proc: &ProcId| is_down(stage.world().state(*proc));
                let has_printed = |proc: &ProcId| player.observer.consoles.contains_key(proc);
                if watch.ends.iter().any(has_ended) || watch.prints.iter().any(has_printed) {
                    break;
                }
            }
            (passed, Ok(()))
        })?;
        let was_seen = self.seen.last().is_some_and(|(at, _)| *at == self.deeds.len());
        match self.deeds.last_mut() {
            Some(Deed::Wait(before)) if !was_seen => *before += passed,
            _ if passed > 0 => self.deeds.push(Deed::Wait(passed)),
            _ => {}
        }
        ended.map_err(because)
    }

    /// Returns the standard output and standard error that a process has written since the last call.
    pub fn printed(&mut self, proc: ProcId) -> (String, String) {
        let consoles = self.place.as_mut().map(|place| &mut place.1.observer.consoles);
        let console = consoles.and_then(|consoles| consoles.remove(&proc)).unwrap_or_default();
        let words = self.tools.get(&proc).cloned().unwrap_or_default();
        let logged = if words.is_empty() { String::new() } else { self.log_of(Some(proc), &words) };
        (console.stdout, logged + &console.stderr)
    }

    /// Returns the new log lines of a tool's client library. Without a process, those of tools that have ended.
    fn log_of(&mut self, proc: Option<ProcId>, words: &[String]) -> String {
        let Some((world, player)) = self.place.as_deref_mut() else { return String::new() };
        let Some(witness) = &mut player.observer.session_log else { return String::new() };
        self.log.lines(world, witness, &self.tools, proc, words)
    }

    // --- queries

    pub fn aliases(&self) -> &[Alias] {
        &self.setup.aliases
    }

    /// Returns the node's container name if it was imported with one, and its own name otherwise.
    pub fn shown(&self, node: &str) -> String {
        let alias = self.aliases().iter().find(|alias| alias.node == node);
        alias.and_then(Alias::container).unwrap_or(node).to_owned()
    }

    /// Returns each client of the scenario with the names of its processes.
    pub fn clients(&self) -> Vec<(String, Vec<String>)> {
        let clients = self.place().map_or(&[][..], |(_, player)| &player.scenario.clients);
        clients.iter().map(|client| (client.name.clone(), client.processes())).collect()
    }

    /// Returns the virtual time in nanoseconds.
    pub fn now(&self) -> u64 {
        self.place().map_or(0, |(world, _)| world.now().0)
    }

    /// Returns the lab host's wall clock in Unix milliseconds.
    pub fn wall_ms(&self) -> i64 {
        let clock = |(world, _): (&World, &ScenarioRunner)| {
            Some(world.clocks(world.host(sim::scenario::LAB)?).wall_ms)
        };
        self.place().and_then(clock).unwrap_or(0)
    }

    /// Returns the virtual seconds since the cluster became ready.
    pub fn seconds(&self) -> f64 {
        self.place().map_or(0.0, |(world, player)| player.observer.seconds(world.now()))
    }

    pub fn steps(&self) -> usize {
        self.deeds.len()
    }

    /// True if all steps after the first `steps` are waits.
    pub fn only_waited_since(&self, steps: usize) -> bool {
        self.deeds.iter().skip(steps).all(|deed| matches!(deed, Deed::Wait(_)))
    }

    /// All nodes, in the order of their ids.
    pub fn nodes(&self) -> &[NodeDef] {
        self.place().map_or(&[], |(_, player)| &player.scenario.cluster.nodes)
    }

    /// Returns the names of the brokers, excluding spare ones.
    pub fn brokers(&self) -> Vec<&str> {
        let brokers = self.nodes().iter().filter(|node| node.broker && !self.spare.contains(&node.name));
        brokers.map(|node| node.name.as_str()).collect()
    }

    pub fn proc(&self, name: &str) -> Option<ProcId> {
        self.place()?.0.proc(name)
    }

    pub fn name(&self, proc: ProcId) -> String {
        self.place().map_or_else(String::new, |(world, _)| world.name(proc).to_string())
    }

    pub fn state(&self, proc: ProcId) -> ProcState {
        self.place().map_or(ProcState::Down, |(world, _)| world.state(proc))
    }

    pub fn has_ended(&self, proc: ProcId) -> bool {
        is_down(self.state(proc))
    }

    /// Returns the state of a node. For a client, returns the state of one of its running processes, if there
    /// is any.
    pub fn node_state(&self, name: &str) -> ProcState {
        if let Some(proc) = self.proc(name) {
            return self.state(proc);
        }
        let clients = self.clients();
        let processes =
            clients.iter().filter(|(client, _)| client == name).flat_map(|(_, processes)| processes);
        let states = processes.filter_map(|process| Some(self.state(self.proc(process)?)));
        states
            .max_by_key(|state| !matches!(state, ProcState::Down | ProcState::Halted))
            .unwrap_or(ProcState::Down)
    }

    /// Returns the exit code of a process, or `None` if it is running or was killed.
    pub fn exit_code(&self, proc: ProcId) -> Option<i32> {
        self.place()?.0.exit_code(proc)
    }

    /// Returns the consumer groups named in commands or in the scenario.
    pub fn groups(&self) -> SortedSet<String> {
        let mut groups = SortedSet::new();
        for deed in &self.deeds {
            let Deed::Run(run) = deed else { continue };
            let behind =
                run.words.iter().zip(run.words.iter().skip(1)).filter(|(option, _)| *option == "--group");
            groups.extend(behind.map(|(_, group)| group.clone()));
            groups
                .extend(run.words.iter().filter_map(|word| word.strip_prefix("--group=")).map(str::to_owned));
        }
        let scenario = self.place().map(|(_, player)| player.scenario.clone());
        for client in scenario.iter().flat_map(|scenario| &scenario.clients) {
            if let scenario::ClientKind::Consumer { group: Some(group), .. } = &client.kind {
                groups.insert(group.clone());
            }
        }
        groups
    }

    pub fn timeline(&self) -> &[TimelineEntry] {
        self.place().map_or(&[], |(_, player)| &player.observer.timeline.entries)
    }

    /// Returns the read-only view of the cluster against which expectations are evaluated.
    pub fn look(&self) -> Option<Look<'_>> {
        self.place().map(|(world, player)| Look { player, world })
    }

    /// Returns the paths of the files on a node's disk, without the leading slash.
    pub fn files_of(&self, node: &str) -> Vec<String> {
        let files = |(world, _): (&World, &ScenarioRunner)| Some(world.files(world.host(node)?));
        self.place().and_then(files).unwrap_or_default()
    }

    /// Returns a node's configuration in the format of `server.properties`.
    pub fn settings_of(&self, node: &str) -> Option<String> {
        let (_, player) = self.place()?;
        let def = player.scenario.cluster.nodes.iter().find(|def| def.name == node)?;
        let config = sim::scenario::node_config(&player.scenario, def);
        Some(config.iter().map(|(key, value)| format!("{key}={value}\n")).collect())
    }

    /// Returns the port of a broker's client listener, if one is configured.
    pub fn port(&self, node: &str) -> Option<u16> {
        let settings = self.settings_of(node)?;
        let listeners = settings.lines().find_map(|line| line.strip_prefix("listeners="))?;
        let clients = listeners.split(',').find(|listener| !listener.starts_with("CONTROLLER"))?;
        clients.rsplit(':').next()?.parse().ok()
    }
}

fn is_down(state: ProcState) -> bool {
    matches!(state, ProcState::Down | ProcState::Halted)
}

fn because(stop: RunFailure) -> String {
    match stop {
        RunFailure::Crash(why) => {
            format!("a node stopped on an assertion, which is a bug of Highwater: {why}")
        }
        other => other.to_string(),
    }
}
