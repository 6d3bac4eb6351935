//! The simulated [`Environment`]: virtual time, simulated links and disks, and direct access to the state of nodes.

use std::borrow::Cow;
use std::sync::Arc;

use broker_core::coordinator::TRANSACTION_TOPIC;
use broker_core::node::NodeState;
use bytes::Bytes;
use checkers::transactions::OpenTransactions;
use scenario::{Client, Duration, LAB, Scenario};
use wire::sans_io::{Endpoint, Nanos};
use world::intercept::Control;
use world::{
    Between, LinkSpec, ProcId, ProcSpec, ProcState, ProcessFactory, SimTime, Simulation, WorkCost, World,
};

use super::capabilities::{Capabilities, Capability, Unsupported};
use super::view::SimView;
use super::{
    ClusterProbe, ConditionInputs, Environment, EnvironmentError, Links, NetworkChange, ProcessAction,
    TimeDependence,
};
use crate::build;
use crate::observer::logs::LogContent;
use crate::runner::addons::Phase;
use crate::runner::recovery::{UnreadCursor, pending, readers};
use crate::runner::startup::topic_maker::TopicCreator;
use crate::runner::steps::evaluate::View;
use crate::runner::{RunFailure, ScenarioRunner};

/// The interval at which conditions are evaluated even without an event, in nanoseconds.
pub(crate) const POLL_INTERVAL: u64 = 10_000_000;

/// The nodes of an add-on can have [fewer](crate::runner::addons::NodeAddon::support).
impl Capabilities for Simulation {
    fn supports(&self, capability: Capability) -> Result<(), Unsupported> {
        let world = self.world();
        let has_releases = || world.procs().any(|proc| world.distribution_of(proc).is_some());
        match capability {
            Capability::ReleaseChanges if !has_releases() => {
                Err(Unsupported("Highwater's own nodes cannot change their release"))
            }
            _ => Ok(()),
        }
    }
}

impl Environment for Simulation {
    type Probe = World;

    const STARTUP_TIMEOUT: Duration = Duration(60_000_000_000);
    const EXPECTATION_GRACE: Option<Duration> = None;

    #[inline]
    fn probe(&self) -> &World {
        self.world()
    }

    fn advance(
        &mut self,
        runner: &mut ScenarioRunner,
        deadline: SimTime,
        inputs: &ConditionInputs,
        mut done: impl FnMut(&ScenarioRunner, &World) -> bool,
    ) -> Result<bool, RunFailure> {
        if runner.halts.are_set() {
            return crate::runner::halts::advance(runner, self, deadline, inputs, &mut done);
        }
        if let Some(at) = runner.stacks_due().filter(|at| *at <= deadline) {
            return advance_to_stacks(runner, self, at, deadline, inputs.time, &mut done);
        }
        advance(runner, self, deadline, inputs.time, done)
    }

    fn deliver_events(&mut self, runner: &mut ScenarioRunner) {
        runner.observe(self.world_mut());
    }

    fn add_process(&mut self, spec: ProcSpec) -> ProcId {
        self.world_mut().add_proc(spec)
    }

    fn set_factory(&mut self, proc: ProcId, factory: ProcessFactory) {
        self.world_mut().set_factory(proc, factory);
    }

    async fn control(&mut self, proc: ProcId, action: ProcessAction) -> Result<(), EnvironmentError> {
        match action {
            ProcessAction::Start => self.start(proc).await?,
            ProcessAction::Kill => self.kill(proc).await?,
            ProcessAction::Stop => self.stop(proc).await?,
            ProcessAction::Pause => self.pause(proc).await?,
            ProcessAction::Resume => self.resume(proc).await?,
            ProcessAction::PowerOff(unsynced) => self.power_off(self.world().host_of(proc), unsynced).await?,
        }
        Ok(())
    }

    fn start_now(&mut self, proc: ProcId) -> Result<(), EnvironmentError> {
        Ok(self.restart(proc)?)
    }

    fn finish_program(&mut self, proc: ProcId) {
        self.world_mut().finish_program(proc);
    }

    fn write_stdin(&mut self, proc: ProcId, bytes: Bytes) -> Result<(), EnvironmentError> {
        Ok(self.world_mut().stdin(proc, bytes)?)
    }

    fn close_stdin(&mut self, proc: ProcId) -> Result<(), EnvironmentError> {
        Ok(self.world_mut().close_stdin(proc)?)
    }

    fn change_network(&mut self, change: NetworkChange<'_>) -> Result<(), Unsupported> {
        let world = self.world_mut();
        match change {
            NetworkChange::Cut { links: Links { a, b, direction }, reset } => {
                world.cut(a, b, direction, reset)
            }
            NetworkChange::Jam(Links { a, b, direction }) => world.jam(a, b, direction),
            NetworkChange::ResetConnections(Links { a, b, .. }) => world.break_connections(a, b),
            NetworkChange::Heal(Links { a, b, direction }) => world.heal(a, b, direction),
            NetworkChange::HealAllCuts => world.heal_cuts(),
            NetworkChange::Configure {
                links: Links { a, b, direction }, settings: Some(settings), ..
            } if world.has_sites() => {
                world.change_links(a, b, direction, |initial| build::link_spec(settings, initial));
            }
            NetworkChange::Configure { links: Links { a, b, direction }, settings, defaults } => {
                let defaults = build::link_spec(defaults, LinkSpec::default());
                world.set_link(
                    a,
                    b,
                    direction,
                    settings.map(|settings| build::link_spec(settings, defaults)),
                );
            }
            NetworkChange::NameResolution { at, of, resolves } => world.set_resolved(at, of, resolves),
        }
        Ok(())
    }

    fn intercept(&mut self, control: Control) -> Result<(), Unsupported> {
        let too_late = Unsupported("a run whose scenario has no intercept cannot get one later");
        self.control_intercepts(control).then_some(()).ok_or(too_late)
    }

    fn heal_everything(&mut self) {
        self.world_mut().heal_everything();
    }

    async fn create_topics(
        &mut self,
        runner: &mut ScenarioRunner,
        deadline: SimTime,
    ) -> Result<(), RunFailure> {
        let broker = build::bootstrap(&runner.scenario).swap_remove(0);
        let login = runner.scenario.cluster.security.as_ref().and_then(|it| it.login(scenario::ADMIN_USER));
        let scenario = runner.scenario.clone();
        let acls = scenario.cluster.declared_acls();
        let topics = runner
            .addons
            .nodes
            .as_ref()
            .map_or(Cow::Borrowed(&scenario.topics[..]), |nodes| nodes.topics(&scenario));
        let maker = TopicCreator::new(acls.cloned(), &topics, broker, login.cloned());
        let proc = self.add_process(ProcSpec {
            name: runner.scenario.cluster.host_name("topic-maker"),
            host: LAB.to_owned(),
            start: Between::exactly(Nanos::ZERO),
            cost: WorkCost::NONE,
            factory: ProcessFactory::Machine(Arc::new(move |_| Box::new(maker.clone()))),
        });
        self.start(proc).await.map_err(|error| RunFailure::in_verb("start", error))?;
        let result = |world: &World| world.machine::<TopicCreator>(proc).and_then(|maker| maker.done.clone());
        advance(runner, self, deadline, TimeDependence::None, |_, world| result(world).is_some())?;
        let timeout =
            || RunFailure::liveness("the declared topics were not created within 60 s of the start");
        result(self.world()).ok_or_else(timeout)?.map_err(RunFailure::liveness)?;
        if let Some(acls) = acls {
            // A denial is not retriable, so no client may reach a broker before the ACLs do.
            let have_acls = |world: &World| {
                let mut nodes =
                    scenario.cluster.nodes.iter().filter_map(|node| world.node_view(world.proc(&node.name)?));
                nodes.all(|node| node.image().security.acls.len() == acls.len())
            };
            if !advance(runner, self, deadline, TimeDependence::None, |_, world| have_acls(world))? {
                return Err(RunFailure::liveness(
                    "the declared ACLs did not reach all nodes within 60 s of the start",
                ));
            }
        }
        self.kill(proc).await.map_err(|error| RunFailure::in_verb("kill", error))
    }

    fn check_invariants(&mut self) -> Result<(), RunFailure> {
        Ok(self.world_mut().check_nodes()?)
    }

    fn simulator(&mut self) -> Option<&mut Simulation> {
        Some(self)
    }
}

/// Like [`advance`], but lets the add-on take stacks and ends the run if it reaches `at`.
///
/// An earlier deadline would change the moments at which `done` is evaluated, and so the run. Therefore the time is
/// examined only at those moments, and can be passed by up to [`POLL_INTERVAL`].
#[cold]
fn advance_to_stacks(
    runner: &mut ScenarioRunner,
    stage: &mut Simulation,
    at: SimTime,
    deadline: SimTime,
    dependence: TimeDependence,
    done: &mut dyn FnMut(&ScenarioRunner, &World) -> bool,
) -> Result<bool, RunFailure> {
    let mut has_arrived = false;
    let is_done = advance(runner, stage, deadline, dependence, |runner, world| {
        let is_done = done(runner, world);
        let is_idle_until_then =
            dependence == TimeDependence::None && world.next_at().is_none_or(|next| next > at);
        has_arrived = world.now() >= at || !is_done && is_idle_until_then;
        is_done || has_arrived
    })?;
    if !has_arrived {
        return Ok(is_done);
    }
    runner.run_addon_now(stage, Phase::Dump(at))?;
    Err(RunFailure::Interrupted)
}

/// The main loop of a simulated run: see [`Environment::advance`].
fn advance(
    runner: &mut ScenarioRunner,
    stage: &mut Simulation,
    deadline: SimTime,
    dependence: TimeDependence,
    mut done: impl FnMut(&ScenarioRunner, &World) -> bool,
) -> Result<bool, RunFailure> {
    #[cfg(madsim)]
    if stage.world().has_functions() {
        return super::functions::advance(runner, stage, deadline, dependence, &mut done);
    }
    runner.observe(stage.world_mut());
    if done(runner, stage.world()) {
        return Ok(true);
    }
    let mut last_interval = stage.world().now().0 / POLL_INTERVAL;
    loop {
        let next_event = stage.world().next_at().filter(|next| *next <= deadline);
        let timed_change = next_timed_change(dependence, runner, stage.world().now());
        if let Some(at) = timed_change.filter(|at| *at < next_event.unwrap_or(deadline)) {
            stage.run_until(at)?;
            runner.observe(stage.world_mut());
            if done(runner, stage.world()) {
                return Ok(true);
            }
            continue;
        }
        if next_event.is_none() {
            break;
        }
        let limit = timed_change.map_or(deadline, |at| at.min(deadline));
        let poll_at = next_poll(runner, stage.world().now());
        let had_events = loop {
            stage.run_until_event(limit, poll_at)?;
            let had_events = runner.observe(stage.world_mut());
            // Fast path: `poll_at` stays valid unless consumers process records or a config change is propagating.
            let is_busy =
                runner.observer.clients.processing.due().is_some() || runner.observer.config_change_pending();
            if is_busy || timed_change.is_some() || stage.world().must_poll(limit, poll_at) {
                break had_events;
            }
            if done(runner, stage.world()) {
                return Ok(true);
            }
        };
        let now = stage.world().now();
        let interval = now.0 / POLL_INTERVAL;
        if interval != last_interval {
            runner.sample_outages_if_due(stage.world());
        }
        if (had_events || interval != last_interval) && done(runner, stage.world()) {
            return Ok(true);
        }
        if interval != last_interval {
            runner.check_interrupt(now)?;
            if runner.is_over_budget.is_some_and(|is_over| is_over(stage.world())) {
                return Err(RunFailure::Interrupted);
            }
            runner.drop_long_film(stage.world_mut());
        }
        last_interval = interval;
        runner.check_time_limit(now, "virtual time")?;
    }
    stage.run_until(deadline)?;
    runner.observe(stage.world_mut());
    runner.sample_outages_if_due(stage.world());
    Ok(done(runner, stage.world()))
}

/// Returns the first instant after `now` at which a condition can change without an event.
pub(crate) fn next_timed_change(
    dependence: TimeDependence,
    runner: &ScenarioRunner,
    now: SimTime,
) -> Option<SimTime> {
    match dependence {
        TimeDependence::None => None,
        TimeDependence::Processing => {
            runner.observer.clients.processing.due().filter(|due| *due > now.0).map(SimTime)
        }
        TimeDependence::Window => Some(next_interval(now)),
    }
}

/// Returns the time from which the world must return after each step even without an event: the next poll interval, the
/// end of a record's processing, or the run's time limit. It is `now` while a config change is propagating.
pub(crate) fn next_poll(runner: &ScenarioRunner, now: SimTime) -> SimTime {
    if runner.observer.config_change_pending() {
        return now;
    }
    let processed = runner.observer.clients.processing.due().map_or(SimTime::END, SimTime);
    let over_limit = runner.observer.origin.0.saturating_add(runner.time_limit.0).saturating_add(1);
    next_interval(now).min(processed).min(SimTime(over_limit))
}

fn next_interval(now: SimTime) -> SimTime {
    SimTime((now.0 / POLL_INTERVAL + 1) * POLL_INTERVAL)
}

impl ClusterProbe for World {
    #[inline]
    fn now(&self) -> SimTime {
        World::now(self)
    }

    fn process(&self, name: &str) -> Option<ProcId> {
        self.proc(name)
    }

    #[inline]
    fn process_state(&self, proc: ProcId) -> ProcState {
        self.state(proc)
    }

    fn exit_code(&self, proc: ProcId) -> Option<i32> {
        World::exit_code(self, proc)
    }

    fn host(&self, name: &str) -> Option<u32> {
        World::host(self, name)
    }

    fn hosts(&self) -> impl Iterator<Item = u32> {
        World::hosts(self)
    }

    fn read_file(&self, node: &str, path: &str) -> Option<Vec<u8>> {
        self.file(self.host(node)?, path)
    }

    fn active_controller(&self, scenario: &Scenario) -> Option<String> {
        let is_active = |name: &str| Some(self.node_view(self.proc(name)?)?.is_active_controller());
        let mut nodes = scenario.cluster.nodes.iter();
        nodes
            .find(|node| node.controller && is_active(&node.name) == Some(true))
            .map(|node| node.name.clone())
    }

    fn brokers_ready(&self, scenario: &Scenario) -> bool {
        let mut brokers = scenario.cluster.nodes.iter().filter(|node| node.broker && !node.starts_later);
        let are_running = brokers.all(|broker| {
            let node = self.proc(&broker.name).and_then(|proc| self.node_view(proc));
            node.is_some_and(|node| node.state() == NodeState::Running)
        });
        // An observer sees that a broker is unfenced a moment before the broker opens its port.
        let listens =
            |at: &Endpoint| self.host(&at.host).is_some_and(|host| self.is_listening(host, at.port));
        are_running && (!self.has_observed_nodes() || build::bootstrap(scenario).iter().all(listens))
    }

    fn has_offline_log_dir(&self, proc: ProcId) -> bool {
        self.node_view(proc).is_some_and(|node| node.has_offline_log_dir())
    }

    fn view<'a>(&'a self, runner: &'a ScenarioRunner) -> impl View + 'a {
        sim_view(self, runner)
    }

    fn has_running_leader(&self, runner: &ScenarioRunner, topic: &str, partition: i32) -> bool {
        sim_view(self, runner).leader_log(topic, partition).is_some()
    }

    fn log_content(&self, runner: &ScenarioRunner, topic: &str, partition: i32) -> Option<LogContent> {
        sim_view(self, runner).content(topic, partition)
    }

    fn world(&self) -> Option<&World> {
        Some(self)
    }

    fn has_open_transaction(&self, runner: &ScenarioRunner, topic: &str, partition: i32) -> bool {
        sim_view(self, runner).has_open_transaction(topic, partition) == Some(true)
    }

    fn hanging_transactions(&self, runner: &ScenarioRunner) -> OpenTransactions {
        let mut hanging = OpenTransactions::default();
        let partitions = &runner.observer.cluster.partitions;
        let count = partitions.keys().filter(|(topic, _)| topic == TRANSACTION_TOPIC).count() as i32;
        let nodes =
            runner.scenario.cluster.nodes.iter().filter_map(|node| self.node_view(self.proc(&node.name)?));
        let nodes: Vec<_> = nodes.collect();
        if (0..count).any(|partition| !nodes.iter().any(|node| node.coordinates_transactions(partition))) {
            return hanging;
        }
        nodes
            .iter()
            .flat_map(|node| node.unfinished_transactions())
            .for_each(|producer| hanging.unfinished(producer));
        for (topic, partition) in partitions.keys().filter(|(topic, _)| !topic.starts_with("__")) {
            for (first_offset, producer) in sim_view(self, runner).open_transaction_starts(topic, *partition)
            {
                hanging.open((topic.clone(), *partition), producer, first_offset);
            }
        }
        hanging
    }

    fn consumers_caught_up(&self, runner: &ScenarioRunner, cursor: &mut UnreadCursor) -> bool {
        readers::is_all_read(&sim_view(self, runner), cursor)
    }

    fn unread_by(&self, runner: &ScenarioRunner, consumer: &Client) -> Option<String> {
        readers::unread_by(&sim_view(self, runner), consumer)
    }

    fn pending(&self, runner: &ScenarioRunner) -> Vec<String> {
        pending::pending(runner, self)
    }

    fn is_only_damaged(&self, runner: &ScenarioRunner) -> bool {
        runner.is_damaged_only(self)
    }
}

fn sim_view<'a>(world: &'a World, runner: &'a ScenarioRunner) -> SimView<'a> {
    SimView { runner, world }
}
