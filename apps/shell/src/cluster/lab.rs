//! The cluster of a session: the simulated world, its scenario runner, and the steps executed so far.
//!
//! Everything that a session does goes through [`Lab::play`] and [`Lab::advance`] and is recorded as scenario
//! steps. A scenario file with these steps therefore replays the session with the same digest.

use std::path::Path;
use std::sync::Arc;

use account::{CommandOutput, TimelineEntry};
use scenario::{Cluster, NodeDef};
use serde_json::{Value, json};
use sim::build;
use sim::runner::environment::view::SimView;
use sim::runner::{RunFailure, ScenarioRunner};
use wire::sorted::{SortedMap, SortedSet};
use world::{ProcId, ProcState, Runtime, SimTime, Simulation, World};

use super::alias::Alias;
use super::client_log::WarningLog;
use super::containers::Container;
use super::project::Project;
use super::replay::Journal;
use super::settings::Settings;
use super::step::{CommandStep, SessionStep};

/// Interval at which watched processes are checked, in nanoseconds.
const POLL_INTERVAL: u64 = 10_000_000;

/// Interval at which a watched picture is checked, in nanoseconds.
const PICTURE_INTERVAL: u64 = 250_000_000;

/// Configuration from which a cluster is started.
#[derive(Clone, Debug, PartialEq)]
pub struct Setup {
    /// A scenario file as JSON; its steps are ignored.
    pub document: Value,
    pub seed: u64,
    /// Names of the nodes in the compose or properties files that the cluster was imported from.
    pub aliases: Vec<Alias>,
    pub project: Project,
}

impl Setup {
    /// Returns the setup of a cluster that was not imported.
    pub fn new(mut document: Value, seed: u64) -> Setup {
        document["limit"] = crate::LIMIT.into();
        remove_invariants(&mut document);
        Setup { document, seed, aliases: Vec::new(), project: Project::default() }
    }
}

/// Removes a scenario's invariants, and their names in `finally`. They describe its steps, and not those of a session.
fn remove_invariants(document: &mut Value) {
    let removed = document.as_object_mut().and_then(|keys| keys.shift_remove("invariants"));
    let Some(Value::Array(invariants)) = removed else { return };
    let is_removed = |violation: &Value| {
        let name = violation.get("name").unwrap_or(violation);
        name == scenario::Checker::Invariant.name()
            || invariants.iter().any(|invariant| invariant["name"] == *name)
    };

    for pointer in ["/finally/violations", "/finally/violations/has", "/finally/violations/lacks"] {
        if let Some(Value::Array(violations)) = document.pointer_mut(pointer) {
            violations.retain(|violation| !is_removed(violation));
        }
    }
}

/// The file with which `kafka-server-start` has started a node.
#[derive(Clone, Debug)]
pub struct ServerFile {
    /// The path as typed.
    pub argument: String,
    pub path: String,
    /// The absolute paths of its log directories on the lab host.
    pub log_dirs: Vec<String>,
}

/// Conditions that end [`Lab::advance`] early.
#[derive(Clone, Debug, Default)]
pub struct Watch {
    /// Stop when one of these processes exits.
    pub ends: Vec<ProcId>,
    /// Stop when one of these processes prints.
    pub prints: Vec<ProcId>,
    /// Stop when the picture has changed. The value is true if a flush counts as a change.
    pub picture: Option<bool>,
}

/// A simulated cluster that is driven step by step.
#[derive(Clone)]
pub struct Lab {
    /// `None` while the simulation is running, after the simulator has crashed, and after [`Lab::drop_cluster`].
    pub(crate) sim: Option<Box<(World, ScenarioRunner)>>,
    pub(super) journal: Journal,
    pub(super) setup: Setup,
    is_filmed: bool,
    pub(super) steps: Vec<SessionStep>,
    /// Expectations for what the user has seen, each with the number of steps that precede it.
    pub(crate) observed: Vec<(usize, Value)>,
    /// The background commands, without their input and files.
    pub(crate) tools: SortedMap<ProcId, CommandStep>,
    pub(crate) log: WarningLog,
    /// Nodes that are provisioned but that the user has not started yet.
    pub spare: SortedSet<String>,
    /// Node name by lab host port, for brokers started with `kafka-server-start`.
    pub ports: SortedMap<u16, String>,
    /// The nodes that were started with `kafka-server-start`.
    pub servers: SortedMap<String, ServerFile>,
    /// The settings of the file with which each node was last started, if it has one.
    pub started_with: SortedMap<String, Settings>,
    pub containers: Vec<Container>,
    /// Nodes whose disk was emptied and that have not been started since.
    pub erased: SortedSet<String>,
    /// Keys of the named volumes that were removed.
    pub removed_volumes: SortedSet<String>,
    /// The nodes, clients and clusters that are cut off from the network.
    pub disconnected: SortedSet<String>,
}

impl Lab {
    /// Starts a cluster and waits until it is ready.
    pub fn start(setup: &Setup, is_filmed: bool) -> Result<Lab, String> {
        Lab::start_with_steps(setup, json!([]), is_filmed)
    }

    /// Starts a cluster and executes the steps of a scenario, with which the saved session then begins.
    pub fn start_with_steps(setup: &Setup, steps: Value, is_filmed: bool) -> Result<Lab, String> {
        let mut document = setup.document.clone();
        document["steps"] = steps;
        let file =
            scenario::parse(Path::new("session.json"), document.to_string()).map_err(|e| e.to_string())?;
        let scenario = file.variant(None).map_err(|e| e.to_string())?;
        let scenario = scenario.drawn(setup.seed).map_err(|problem| problem.to_string())?;
        let world = build::world(&scenario, setup.seed).map_err(|e| e.to_string())?;
        let mut runner = ScenarioRunner::new(Arc::new(scenario), setup.seed);
        runner.observer.session_log = Some(Box::default());
        if is_filmed {
            runner.film_session();
        }
        let mut lab = Lab {
            sim: Some(Box::new((world, runner))),
            journal: Journal::default(),
            setup: Setup { document, ..setup.clone() },
            is_filmed,
            steps: Vec::new(),
            observed: Vec::new(),
            tools: SortedMap::new(),
            log: WarningLog::default(),
            spare: SortedSet::new(),
            ports: SortedMap::new(),
            servers: SortedMap::new(),
            started_with: setup.project.settings.clone(),
            containers: Vec::new(),
            erased: SortedSet::new(),
            removed_volumes: SortedSet::new(),
            disconnected: SortedSet::new(),
        };
        let started = lab.run_in_sim(async |runner: &mut ScenarioRunner, stage: &mut Simulation| {
            runner.begin(stage).await?;
            while runner.step(stage).await? {}
            Ok(())
        })?;
        started.map_err(failure_message)?;
        lab.journal = Journal::starting_at(lab.sim.as_deref().expect("the cluster has started").clone());
        lab.define_containers();
        Ok(lab)
    }

    /// Takes the names, mounts and settings of edited files. The running nodes do not change.
    pub fn update_setup(&mut self, setup: &Setup) {
        self.setup = Setup { document: self.setup.document.take(), ..setup.clone() };
        self.define_containers();
    }

    /// Runs a closure inside the simulation. If the simulator itself fails, the world is lost.
    pub(super) fn run_in_sim<T, F>(&mut self, body: F) -> Result<T, String>
    where
        T: Send + 'static,
        F: AsyncFnOnce(&mut ScenarioRunner, &mut Simulation) -> T + Send + 'static,
    {
        let Some(sim) = self.sim.take() else {
            return Err("the cluster was lost; use `back` to restore it".to_owned());
        };
        let (world, runner) = *sim;
        let result = world::run_in(Runtime::Plain, world, async move |stage| {
            let mut runner = runner;
            let result = body(&mut runner, stage).await;
            (runner, result)
        });
        let (world, (runner, result)) = result.map_err(|crash| crash.to_string())?;
        self.sim = Some(Box::new((world, runner)));
        Ok(result)
    }

    pub(super) fn sim(&self) -> Option<(&World, &ScenarioRunner)> {
        self.sim.as_deref().map(|(world, runner)| (world, runner))
    }

    pub(crate) fn is_filmed(&self) -> bool {
        self.is_filmed
    }

    /// True if the simulator has failed and the world was lost.
    pub fn is_lost(&self) -> bool {
        self.sim.is_none()
    }

    // --- executing steps

    /// Executes and records a step. Returns the output of a foreground command.
    pub fn play(&mut self, mut session_step: SessionStep) -> Result<Option<CommandOutput>, String> {
        let step = session_step.to_step(self.opening_steps().len() + self.steps.len());
        self.journal.add_step(step.clone());
        let (played, mut output) =
            self.run_in_sim(async move |runner: &mut ScenarioRunner, stage: &mut Simulation| {
                runner.add_step(step);
                let played = runner.step(stage).await;
                (played, runner.reports.last().and_then(|report| report.output.clone()))
            })?;
        if let (SessionStep::Run(run), Some(output)) = (&mut session_step, &mut output) {
            // A session has no expectations: the saved file will expect the observed exit status.
            run.exit = output.exit.unwrap_or(0);
            // The client library logs while it retries, and the tool prints its own error last.
            output.stderr.insert_str(0, &self.take_log(None, run));
            output.stdout = run.addresses.output(&run.words, std::mem::take(&mut output.stdout));
        } else if let Err(stop) = played {
            return Err(failure_message(stop));
        }
        self.steps.push(session_step);
        Ok(output)
    }

    /// Executes and records a step as a scenario file has it, if it is valid there.
    pub(crate) fn play_written(&mut self, json: Value) -> Result<(), String> {
        let (_, runner) = self.sim().ok_or("the cluster was lost; use `back` to restore it")?;
        let intercepts = runner.observer.intercepts.iter().filter_map(|(name, _)| name.map(str::to_owned));
        let step = scenario::parse_step(&runner.scenario, 0, &json, &intercepts.collect())
            .map_err(|error| error.text)?;
        self.play(SessionStep::Written(Arc::new((json, step)))).map(drop)
    }

    /// Starts a background command under a new process name.
    pub fn launch(&mut self, mut run: CommandStep) -> Result<ProcId, String> {
        let base_name =
            run.words.first().map_or("command", |name| name.rsplit('-').next().unwrap_or(name)).to_owned();
        let free = |name: &String| self.sim().is_some_and(|(world, _)| world.proc(name).is_none());
        let name =
            (1..).map(|count: u32| format!("{base_name}-{count}")).find(|name| free(name) || self.is_lost());
        run.background = name.clone();
        let tool = CommandStep {
            words: run.words.clone(),
            addresses: run.addresses.clone(),
            ..CommandStep::default()
        };
        self.play(SessionStep::Run(run))?;
        let proc = name.and_then(|name| self.proc(&name)).ok_or("the command did not start")?;
        self.tools.insert(proc, tool);
        Ok(proc)
    }

    /// Processes all events that are due at the current time.
    pub(crate) fn run_due_events(&mut self) -> Result<(), String> {
        self.journal.add_run_until(SimTime(self.now()));
        self.run_in_sim(async move |runner: &mut ScenarioRunner, stage: &mut Simulation| {
            runner.run_for(stage, 0)
        })?
        .map_err(failure_message)
    }

    /// Advances time by `span` nanoseconds, or less if a condition of `watch` is met.
    pub fn advance(&mut self, span: u64, watch: Watch) -> Result<(), String> {
        let (passed, ended) =
            self.run_in_sim(async move |runner: &mut ScenarioRunner, stage: &mut Simulation| {
                let is_idle = watch.ends.is_empty() && watch.prints.is_empty();
                let idle_slice = if watch.picture.is_some() { PICTURE_INTERVAL } else { span };
                let slice = if is_idle { idle_slice } else { POLL_INTERVAL };
                let picture = watch.picture.map(|flushes| runner.picture_version(flushes));

                let mut passed = 0;
                while passed < span {
                    let next = slice.min(span - passed);
                    if let Err(stop) = runner.run_for(stage, next) {
                        return (passed, Err(stop));
                    }
                    passed += next;
                    if watch.picture.map(|flushes| runner.picture_version(flushes)) != picture {
                        break;
                    }
                    let has_ended = |proc: &ProcId| is_down(stage.world().state(*proc));
                    let has_printed = |proc: &ProcId| runner.observer.consoles.contains_key(proc);
                    if watch.ends.iter().any(has_ended) || watch.prints.iter().any(has_printed) {
                        break;
                    }
                }
                (passed, Ok(()))
            })?;
        if span > 0 {
            self.journal.add_run_until(SimTime(self.now()));
        }
        let was_seen = self.observed.last().is_some_and(|(index, _)| *index == self.steps.len());
        match self.steps.last_mut() {
            Some(SessionStep::Wait(before)) if !was_seen => *before += passed,
            _ if passed > 0 => self.steps.push(SessionStep::Wait(passed)),
            _ => {}
        }
        ended.map_err(failure_message)
    }

    /// Returns the standard output and standard error that a process has written since the last call.
    pub fn take_output(&mut self, proc: ProcId) -> (String, String) {
        let consoles = self.sim.as_mut().map(|sim| &mut sim.1.observer.consoles);
        let console = consoles.and_then(|consoles| consoles.remove(&proc)).unwrap_or_default();
        let Some(tool) = self.tools.get(&proc).cloned() else { return (console.stdout, console.stderr) };
        let logged = self.take_log(Some(proc), &tool);
        (tool.addresses.output(&tool.words, console.stdout), logged + &console.stderr)
    }

    /// Returns the new log lines of a tool's client library. Without a process, those of tools that have ended.
    fn take_log(&mut self, proc: Option<ProcId>, tool: &CommandStep) -> String {
        let Some((world, runner)) = self.sim.as_deref_mut() else { return String::new() };
        let Some(session_log) = &mut runner.observer.session_log else { return String::new() };
        self.log.lines(world, session_log, &self.tools, proc, tool)
    }

    // --- queries

    pub fn aliases(&self) -> &[Alias] {
        &self.setup.aliases
    }

    pub fn project(&self) -> &Project {
        &self.setup.project
    }

    /// Returns the node's container name if it was imported with one, and its own name otherwise.
    pub fn display_name(&self, node: &str) -> String {
        let alias = self.aliases().iter().find(|alias| alias.node == node);
        alias.and_then(Alias::container).unwrap_or(node).to_owned()
    }

    /// Returns each client of the scenario with the names of its processes.
    pub fn clients(&self) -> Vec<(String, Vec<String>)> {
        let clients = self.sim().map_or(&[][..], |(_, runner)| &runner.scenario.clients);
        clients.iter().map(|client| (client.name.clone(), client.processes())).collect()
    }

    /// Returns the virtual time in nanoseconds.
    pub fn now(&self) -> u64 {
        self.sim().map_or(0, |(world, _)| world.now().0)
    }

    /// Returns the lab host's wall clock in Unix milliseconds.
    pub fn wall_ms(&self) -> i64 {
        let clock =
            |(world, _): (&World, &ScenarioRunner)| Some(world.clocks(world.host(scenario::LAB)?).wall_ms);
        self.sim().and_then(clock).unwrap_or(0)
    }

    /// Returns the virtual seconds since the cluster became ready.
    pub fn seconds(&self) -> f64 {
        self.sim().map_or(0.0, |(world, runner)| runner.observer.seconds(world.now()))
    }

    /// Returns the scenario's steps that were executed before the session's own.
    pub fn opening_steps(&self) -> &[Value] {
        self.setup.document["steps"].as_array().map_or(&[], Vec::as_slice)
    }

    /// True if the session has cut a link at some time.
    pub fn has_cut_links(&self) -> bool {
        self.steps.iter().any(|step| match step {
            SessionStep::Written(written) => matches!(written.1.verb, scenario::Verb::Cut(_)),
            step => matches!(step, SessionStep::Cut(..) | SessionStep::Disconnect(_)),
        })
    }

    pub fn step_count(&self) -> usize {
        self.steps.len()
    }

    /// Returns the number of steps that have started, signalled, wiped, cut off or reconnected a node.
    pub fn node_step_count(&self) -> usize {
        let targets = self.steps.iter().filter_map(SessionStep::target);
        targets.filter(|name| self.cluster_of(name).or(self.named_cluster(name)).is_some()).count()
    }

    /// Returns the number of steps that have started a node.
    pub fn node_start_count(&self) -> usize {
        let is_start =
            |step: &&SessionStep| matches!(step, SessionStep::Start(_) | SessionStep::StartWith(..));
        let targets = self.steps.iter().filter(is_start).filter_map(SessionStep::target);
        targets.filter(|name| self.cluster_of(name).or(self.named_cluster(name)).is_some()).count()
    }

    /// True if all steps after the first `steps` are waits.
    pub fn only_waited_since(&self, steps: usize) -> bool {
        self.steps.iter().skip(steps).all(|session_step| matches!(session_step, SessionStep::Wait(_)))
    }

    /// True if the session has only waited since the cluster started.
    pub fn is_unused(&self) -> bool {
        self.opening_steps().is_empty() && self.only_waited_since(0)
    }

    /// Returns the clusters; the only one has no name unless the scenario gives it one.
    pub fn clusters(&self) -> impl Iterator<Item = &Cluster> {
        self.sim().into_iter().flat_map(|(_, runner)| runner.scenario.clusters())
    }

    pub fn cluster_of(&self, node: &str) -> Option<&Cluster> {
        self.sim()?.1.scenario.cluster_of_node(node)
    }

    /// Returns the cluster with this name.
    pub fn named_cluster(&self, name: &str) -> Option<&Cluster> {
        self.clusters().find(|cluster| cluster.name == name && !name.is_empty())
    }

    /// Returns all nodes, by cluster and id.
    pub fn nodes(&self) -> Vec<&NodeDef> {
        self.clusters().flat_map(|cluster| &cluster.nodes).collect()
    }

    /// Returns the names of the brokers, excluding spare ones.
    pub fn brokers(&self) -> Vec<&str> {
        let brokers = self.nodes().into_iter().filter(|node| node.broker && !self.spare.contains(&node.name));
        brokers.map(|node| node.name.as_str()).collect()
    }

    pub fn is_only_controller(&self, name: &str) -> bool {
        self.nodes().iter().any(|node| node.name == name && !node.broker)
    }

    /// Returns the PID of a node: 1000 plus its id in the first cluster, 2000 plus its id in the second, and so on.
    pub fn pid(&self, name: &str) -> u32 {
        let id = self.nodes().iter().find(|node| node.name == name).map_or(0, |node| node.id.unsigned_abs());
        let cluster = self.cluster_of(name).map_or(0, |cluster| u32::from(cluster.id.0));
        // Ids from 1001 are those that ZooKeeper generated.
        let stride = if self.nodes().iter().any(|node| node.id >= 1_000) { 5_000 } else { 1_000 };
        1_000 + cluster * stride + id
    }

    /// True if no process of a node, client or tool is alive.
    pub fn is_down(&self, name: &str) -> bool {
        is_down(self.node_state(name))
    }

    /// Returns the status with which a node or client has exited. A JVM exits with 128 plus the signal.
    pub fn last_exit_status(&self, name: &str) -> i32 {
        let status = |step: &SessionStep| match step {
            SessionStep::Kill(other) if other == name => Some(137),
            SessionStep::Stop(other, _) if other == name => Some(143),
            SessionStep::Start(other) if other == name => Some(0),
            _ => None,
        };
        match self.node_state(name) {
            ProcState::Halted => 1,
            _ => self.steps.iter().rev().find_map(status).unwrap_or(0),
        }
    }

    pub fn proc(&self, name: &str) -> Option<ProcId> {
        self.sim()?.0.proc(name)
    }

    pub fn name(&self, proc: ProcId) -> String {
        self.sim().map_or_else(String::new, |(world, _)| world.name(proc).to_string())
    }

    pub fn state(&self, proc: ProcId) -> ProcState {
        self.sim().map_or(ProcState::Down, |(world, _)| world.state(proc))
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
        self.sim()?.0.exit_code(proc)
    }

    /// Returns the consumer groups named in commands or in the scenario.
    pub fn groups(&self) -> SortedSet<String> {
        let mut groups = SortedSet::new();
        for session_step in &self.steps {
            let SessionStep::Run(run) = session_step else { continue };
            let group_options =
                run.words.iter().zip(run.words.iter().skip(1)).filter(|(option, _)| *option == "--group");
            groups.extend(group_options.map(|(_, group)| group.clone()));
            groups
                .extend(run.words.iter().filter_map(|word| word.strip_prefix("--group=")).map(str::to_owned));
        }
        let scenario = self.sim().map(|(_, runner)| runner.scenario.clone());
        for client in scenario.iter().flat_map(|scenario| &scenario.clients) {
            if let scenario::ClientKind::Consumer { group: Some(group), .. } = &client.kind {
                groups.insert(group.clone());
            }
        }
        groups
    }

    pub fn timeline(&self) -> &[TimelineEntry] {
        self.sim().map_or(&[], |(_, runner)| &runner.observer.timeline.entries)
    }

    /// Returns the read-only view of the cluster against which expectations are evaluated.
    pub fn view(&self) -> Option<SimView<'_>> {
        self.sim().map(|(world, runner)| SimView { runner, world })
    }

    /// Calls `inspect` with the view of each cluster.
    pub fn for_each_view(&self, mut inspect: impl FnMut(&SimView<'_>)) {
        if let Some((world, runner)) = self.sim() {
            runner.inspect_each_cluster(|runner| inspect(&SimView { runner, world }));
        }
    }

    /// Returns the contents of a file on a node's disk.
    pub fn file(&self, node: &str, path: &str) -> Option<Vec<u8>> {
        let (world, _) = self.sim()?;
        world.file(world.host(node)?, path.trim_start_matches('/'))
    }

    /// Returns the paths of a node's log directories on its simulated disk.
    pub fn log_dirs(&self, name: &str) -> Vec<String> {
        let dirs = |cluster: &Cluster| Some(cluster.log_dirs(cluster.nodes.iter().find(|n| n.name == name)?));
        self.cluster_of(name).and_then(dirs).unwrap_or_default()
    }

    /// Returns the log directories that a server's file names on the lab host.
    pub fn server_log_dirs(&self, node: &str) -> &[String] {
        let imported = self.project().paths.get(node).map(|paths| &paths.log_dirs);
        self.servers.get(node).map(|server| &server.log_dirs).or(imported).map_or(&[], Vec::as_slice)
    }

    /// Returns the paths of the files on a node's disk, without the leading slash.
    pub fn list_files(&self, node: &str) -> Vec<String> {
        let files = |(world, _): (&World, &ScenarioRunner)| Some(world.files(world.host(node)?));
        self.sim().and_then(files).unwrap_or_default()
    }

    /// Returns the settings of the simulated node.
    pub fn settings(&self, node: &str) -> Option<SortedMap<String, String>> {
        self.sim()?.1.node_settings(node)
    }

    /// Returns a node's configuration in the format of `server.properties`: that of its files, if it has any.
    pub fn properties_text(&self, node: &str) -> Option<String> {
        let given = self.started_with.get(node).cloned();
        Some(given.or_else(|| self.settings(node).map(Settings::new))?.to_string())
    }

    /// Returns the address of a node's first listener for clients, or else of its controller listener.
    pub fn endpoint(&self, node: &str) -> String {
        let ports = self.settings(node).map(Settings::new).unwrap_or_default().client_ports();
        let default =
            if self.is_only_controller(node) { scenario::CONTROLLER_PORT } else { scenario::BROKER_PORT };
        format!("{node}:{}", ports.first().unwrap_or(&default))
    }
}

fn is_down(state: ProcState) -> bool {
    matches!(state, ProcState::Down | ProcState::Halted)
}

fn failure_message(stop: RunFailure) -> String {
    match stop {
        RunFailure::Crash(reason) => {
            format!("a node stopped on an assertion, which is a bug of Highwater: {reason}")
        }
        other => other.to_string(),
    }
}
