//! The state of a run and the loop over its steps.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use account::withheld::WithheldFaults;
use account::{EntryKind, StepReport, Tone, VerbKind};
use checkers::Checker;
use scenario::{ClusterId, Duration, Scenario, Step, Target, Verb};
use wire::sans_io::Nanos;
use wire::sorted::{SortedMap, SortedSet};
use world::rng::{SimRng, derive};
use world::{SimTime, World};

use super::addons::{AddonError, Addons, Moment};
use super::checkpoint::CheckpointState;
use super::environment::capabilities::Support;
use super::environment::{ConditionInputs, Environment};
use super::experiment::{Ending, Replay};
use super::halts::Halts;
use super::handle::Handle;
use super::recovery::overdue::OverdueRecovery;
use super::script::{NoScript, Script};
use super::steps::chaos::Scheduled;
use super::steps::command::BackgroundCommand;
use super::steps::look_ahead::LateExpectation;
use super::{Filming, RunFailure, Setup};
use crate::observer::Observer;
use crate::observer::export::Export;

/// A step after all repetitions were expanded.
#[derive(Clone, Debug)]
pub struct PlannedStep {
    /// `3` is step 3. `4.2 #3` is the third round of step 2 inside the `repeat` that is step 4.
    pub(super) label: String,
    /// The indexes of the label, such as 4 and 2.
    pub path: Vec<usize>,
    pub step: Step,
    /// The aliases that the enclosing repetitions define for this round.
    bindings: Vec<(String, Target)>,
}

impl PlannedStep {
    /// Returns the steps in the order of their execution.
    pub fn expand(steps: &[Step]) -> Vec<PlannedStep> {
        let mut plan = Vec::new();
        expand_repeats(steps, (&[], ""), &[], &mut plan);
        plan
    }
}

/// Receives the verb and the timeline's line of a step, before the step takes effect.
pub type StepListener = Arc<dyn Fn(VerbKind, &str) + Send + Sync>;

/// Executes one scenario in an [`Environment`]: [`begin`](Self::begin), then [`step`](Self::step) until it returns
/// `false`, then [`finish`](Self::finish).
///
/// The runner does not own its environment. A runner and a simulated world can be cloned between two steps, and the
/// clones reach the same end.
#[derive(Clone)]
pub struct ScenarioRunner {
    /// The scenario, seen from the selected cluster.
    pub scenario: Arc<Scenario>,
    /// The scenario, seen from each cluster.
    pub(super) scenarios: Vec<Arc<Scenario>>,
    /// The cluster of each process that a `start` step has moved.
    pub(super) moved: SortedMap<String, ClusterId>,
    pub observer: Observer,
    /// The reports of the steps that were executed.
    pub reports: Vec<StepReport>,
    pub step_listener: Option<StepListener>,
    /// Interrupts a simulated run once it returns true. Unlike a [`Handle`], it does so at the same event each time.
    pub is_over_budget: Option<fn(&World) -> bool>,
    pub(super) addons: Addons,
    pub(super) halts: Halts,
    pub(super) invariants: super::invariants::Invariants,
    /// See [`Recorders::stacks_at`](super::Recorders::stacks_at).
    stacks_at: Option<Duration>,
    pub(super) replay: Replay,
    pub(super) checkpoint: CheckpointState,
    pub(super) plan: Arc<Vec<PlannedStep>>,
    next_step: usize,
    /// The label and the path of the current step.
    pub(super) label: String,
    pub(super) path: Vec<usize>,
    pub(super) handle: Option<Arc<Handle>>,
    ignore_failed_expectations: bool,
    pub(super) ignored_failure: Option<RunFailure>,
    /// The first step of a what-if that had to hold, and did not.
    pub(super) deferred_failure: Option<RunFailure>,
    /// The names of the expectations of a what-if that did not hold, and did not have to.
    pub(super) set_aside: Vec<String>,
    pub(super) met_final_checks: Vec<account::FinalCheck>,
    /// The last failure whose causes were looked up, with what was found.
    pub(super) explained: Option<(RunFailure, account::Unsettled)>,
    /// The expectation that has not come true in time, if it has ended the run.
    pub(super) late_expectation: Option<Box<LateExpectation>>,
    /// Prepares for intercepts that are not among the scenario's steps. It does not affect the result.
    pub(super) expects_intercepts: bool,
    pub(super) seed: u64,
    pub(super) rng: SimRng,
    /// The processes behind each name that `as`, `repeat` or a background command defined.
    pub(super) aliases: SortedMap<String, Vec<String>>,
    /// The `acks` of each producer for which a `send` step has set them.
    pub(super) producer_acks: SortedMap<String, scenario::Acks>,
    /// The time of the last step that changed the cluster.
    pub(super) changed_at: SimTime,
    /// The number of `command` steps so far, without those of chaos.
    pub(super) commands: u32,
    pub(super) background_commands: Vec<BackgroundCommand>,
    /// The steps that chaos executed.
    pub(super) schedule: Vec<Scheduled>,
    pub(super) withheld_faults: WithheldFaults,
    /// The steps that had no effect, the kinds of faults that chaos left out, and the breaches of its `keep`. Each breach
    /// is a bug in chaos or in the nodes.
    pub(super) step_warnings: Vec<String>,
    /// The number of `chaos` steps that have ended.
    pub(super) chaos_count: u32,
    /// Set if chaos draws only the faults that the nodes of an add-on can have.
    pub(super) possible_faults: Option<Support>,
    /// Whether chaos generated the current step.
    pub(super) in_chaos: bool,
    /// A message for each client that unexpectedly made no progress.
    pub(super) stalled_clients: Vec<String>,
    pub(super) max_clock_skew: u64,
    /// The edits of the settings of nodes by `start` steps, in order.
    pub(super) setting_changes: Vec<(String, scenario::SettingChanges)>,
    /// The releases of Apache Kafka on which steps have started nodes, other than the first one.
    pub(super) later_kafka_versions: Vec<String>,
    /// The latest address of each node that a `start` step has given one.
    pub(super) addresses: SortedMap<String, String>,
    /// The nodes that start later, and that no step has started yet.
    pub(super) not_joined: SortedSet<String>,
    /// The nodes that the add-on keeps down while the cluster is restored.
    pub(super) kept_down: Vec<String>,
    /// The scenario's `limit`, and from the final recovery on its `recovery_limit`.
    pub(super) time_limit: Duration,
    /// A copy of the run, if it has ended because `finally.within` has passed.
    pub(super) overdue_recovery: Option<Box<OverdueRecovery>>,
    /// The stalls that a known bug of Kafka has excused.
    pub(super) recovery_warnings: Vec<String>,
    /// The checkers of the nodes' background work that had something to check.
    pub(super) background_checkers: Vec<Checker>,
    /// The ids of the nodes that have lost power or their disk.
    pub(super) damaged: SortedSet<(ClusterId, i32)>,
}

impl ScenarioRunner {
    /// Creates a runner for a scenario whose `swarm` was already drawn.
    pub fn new(scenario: Arc<Scenario>, seed: u64) -> ScenarioRunner {
        let plan = PlannedStep::expand(&scenario.steps);
        let seen_from =
            |id| if id == scenario.cluster.id { scenario.clone() } else { Arc::new(scenario.seen_from(id)) };
        let scenarios: Vec<Arc<Scenario>> =
            scenario.clusters().map(|cluster| seen_from(cluster.id)).collect();
        let scenario = scenarios[0].clone();
        ScenarioRunner {
            observer: Observer::new(&scenario),
            addresses: SortedMap::new(),
            not_joined: scenario
                .all_nodes()
                .filter(|node| node.starts_later)
                .map(|node| node.name.clone())
                .collect(),
            kept_down: Vec::new(),
            time_limit: scenario.limit,
            overdue_recovery: None,
            recovery_warnings: Vec::new(),
            background_checkers: Vec::new(),
            scenarios,
            moved: SortedMap::new(),
            scenario,
            reports: Vec::new(),
            step_listener: None,
            is_over_budget: None,
            addons: Addons::default(),
            halts: Halts::default(),
            invariants: Default::default(),
            stacks_at: None,
            replay: Replay::default(),
            checkpoint: CheckpointState::default(),
            plan: Arc::new(plan),
            next_step: 0,
            label: String::new(),
            path: Vec::new(),
            handle: None,
            ignore_failed_expectations: false,
            ignored_failure: None,
            deferred_failure: None,
            set_aside: Vec::new(),
            met_final_checks: Vec::new(),
            explained: None,
            late_expectation: None,
            expects_intercepts: false,
            seed,
            rng: derive(seed, "steps"),
            producer_acks: SortedMap::new(),
            aliases: SortedMap::new(),
            changed_at: SimTime::ZERO,
            commands: 0,
            background_commands: Vec::new(),
            schedule: Vec::new(),
            step_warnings: Vec::new(),
            withheld_faults: WithheldFaults::default(),
            chaos_count: 0,
            possible_faults: None,
            in_chaos: false,
            stalled_clients: Vec::new(),
            max_clock_skew: 0,
            setting_changes: Vec::new(),
            later_kafka_versions: Vec::new(),
            damaged: SortedSet::new(),
        }
    }

    /// Creates a runner with the parts of `setup` that concern it and its observer. Those that concern the environment, the
    /// scenario or the script are the caller's to apply.
    pub fn with_setup(scenario: Arc<Scenario>, setup: &Setup) -> Result<ScenarioRunner, AddonError> {
        let Setup { addons, recorders, limits, .. } = setup;
        let mut runner = ScenarioRunner::new(scenario, setup.seed);
        runner.replay.experiment.clone_from(&setup.experiment);
        runner.handle.clone_from(&limits.handle);
        runner.ignore_failed_expectations = limits.ignores_failed_expectations;
        runner.possible_faults = limits.faults.or_else(|| addons.nodes.as_ref()?.support());

        runner.addons.clone_from(addons);
        runner.invariants.add_closures(&addons.invariants);
        runner.for_each_cluster(|runner| runner.observer.checkers.skip(addons.skipped_checkers()));
        // All programs use the same cluster.
        let cluster = runner.scenario.programs().next().map(|(client, _)| client.clusters[0]);
        if let Some((addon, cluster)) = addons.clients.as_ref().zip(cluster) {
            runner.observer.follow(addon.begin(&runner.scenario, setup)?, cluster);
        }

        runner.stacks_at = recorders.stacks_at;
        runner.checkpoint.wanted.clone_from(&recorders.checkpoints);
        runner.observer.start_recordings(recorders.recordings.clone());
        runner.record_evidence_for_recovery();
        if recorders.history {
            runner.observer.start_export(Export::new(&runner.scenario, setup.seed));
        }
        if recorders.film != Filming::Off {
            let builder = runner.observer.recorder.start(recorders.film == Filming::WithBytes);
            builder.set_scenario(&runner.scenario);
            builder.max_frames = if let Filming::UpToFrames(max) = recorders.film { Some(max) } else { None };
        }
        Ok(runner)
    }

    pub fn addons(&self) -> &Addons {
        &self.addons
    }

    /// Returns false for a node that starts later, and that no step has started yet.
    pub fn has_joined(&self, node: &str) -> bool {
        !self.not_joined.contains(node)
    }

    /// Returns the words that say how far the run has got, such as `in step 3`.
    pub fn describe_progress(&self) -> String {
        match self.replay.log.ending {
            Ending::Finish => "after the last step".to_owned(),
            _ if self.label.is_empty() => "before the first step".to_owned(),
            _ => format!("in step {}", self.label),
        }
    }

    /// Returns the time at which the run must end for stacks. It is known once the cluster has started.
    #[inline]
    pub(super) fn stacks_due(&self) -> Option<SimTime> {
        let after = self.stacks_at.filter(|_| self.observer.origin != SimTime::ZERO)?;
        Some(self.observer.origin + Nanos(after.0))
    }

    /// Appends a step to the plan, as the shell and scripts do while the run is in progress.
    pub fn add_step(&mut self, step: Step) {
        let label = step.index.to_string();
        Arc::make_mut(&mut self.plan).push(PlannedStep {
            label,
            path: vec![step.index],
            step,
            bindings: Vec::new(),
        });
    }

    /// Replaces the steps that have not begun.
    pub(super) fn replace_remaining_steps(&mut self, steps: &[Step]) {
        let plan = Arc::make_mut(&mut self.plan);
        plan.truncate(self.next_step);
        expand_repeats(steps, (&[], ""), &[], plan);
    }

    /// Returns true if a report is made of a step that does not hold, and not only a comparison with another run.
    pub(super) fn reports_failed_step(&self) -> bool {
        !self.ignore_failed_expectations
            && self.replay.experiment.is_none()
            && self.scenario.what_if.is_none()
    }

    /// Returns the number of steps, with repetitions expanded.
    pub fn step_count(&self) -> usize {
        self.plan.len()
    }

    pub fn steps_executed(&self) -> usize {
        self.next_step
    }

    /// Returns the largest error of a wall clock so far, in nanoseconds.
    pub fn max_clock_skew(&self) -> u64 {
        self.max_clock_skew
    }

    /// Returns the time of the last step that changed the cluster. Windows of expectations do not begin before it.
    pub fn changed_at(&self) -> SimTime {
        self.changed_at
    }

    /// Runs the whole scenario: the start, its steps, the steps of the script, and the end.
    pub async fn run_to_end<E: Environment>(
        &mut self,
        env: &mut E,
        script: &mut dyn Script<E::Probe>,
    ) -> Result<(), RunFailure> {
        script.before_run(self);
        let result = self.run_phases(env, script).await;
        // The leaders of real nodes may have changed since they were polled, so their messages stay unchecked.
        if let Some(simulation) = env.simulator() {
            self.close_ledgers_early(simulation.world());
            self.for_each_cluster(|runner| runner.check_node_failures(simulation.world()));
        }
        self.end_invariants(env.probe());
        script.after_run(self, env.probe());
        result
    }

    /// Runs the whole scenario in an environment whose operations block the thread instead of suspending.
    ///
    /// # Panics
    ///
    /// Panics if a future of the environment is not ready when it is first polled.
    pub fn run_blocking<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        match pin!(self.run_to_end(env, &mut NoScript)).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(result) => result,
            Poll::Pending => panic!("a blocking environment never suspends"),
        }
    }

    async fn run_phases<E: Environment>(
        &mut self,
        env: &mut E,
        script: &mut dyn Script<E::Probe>,
    ) -> Result<(), RunFailure> {
        if !self.checkpoint.is_resumed {
            self.begin(env).await?;
        }
        // The copy that an experiment continues from has left the scenario's own steps already.
        let stepped = if self.replay.has_diverged { Ok(()) } else { self.run_steps(env, script).await };
        self.replay.end_steps(env.probe(), self.next_step);
        if !self.replay.has_diverged {
            stepped?;
        } else if !Box::pin(self.replay_rest(env)).await? {
            return Ok(());
        }
        self.replay.log.ending = Ending::Finish;
        let finished = self.finish(env).await;
        let is_unfinished =
            matches!(finished, Err(RunFailure::Interrupted | RunFailure::Crash(_) | RunFailure::CpuLimit(_)));
        let end = Moment::End { is_simulated: env.simulator().is_some() };
        match self.addon_failure(end).filter(|_| !is_unfinished) {
            Some(failure) => Err(failure),
            None => self.tolerate(finished),
        }
    }

    pub(super) async fn run_steps<E: Environment>(
        &mut self,
        env: &mut E,
        script: &mut dyn Script<E::Probe>,
    ) -> Result<(), RunFailure> {
        loop {
            match self.step(env).await {
                Ok(true) => {}
                Ok(false) if script.add_steps(self, env.probe()) => {}
                Ok(false) => return Ok(()),
                Err(RunFailure::Expectation(_))
                    if self.ignore_failed_expectations || script.tolerates_failure(self, env.probe()) => {}
                Err(failure @ RunFailure::Expectation(_)) if self.scenario.what_if.is_some() => {
                    self.defer(failure)
                }
                Err(failure) => return Err(failure),
            }
        }
    }

    fn tolerate(&mut self, finished: Result<(), RunFailure>) -> Result<(), RunFailure> {
        match finished {
            Err(failure @ RunFailure::Expectation(_)) if self.ignore_failed_expectations => {
                self.ignored_failure = Some(failure);
                Ok(())
            }
            result => result,
        }
    }

    /// Executes the next step. Returns `false` if none is left.
    pub async fn step<E: Environment>(&mut self, env: &mut E) -> Result<bool, RunFailure> {
        let Some(planned) = self.plan.get(self.next_step).cloned() else { return Ok(false) };
        self.next_step += 1;
        self.prepare(env, &planned)?;
        self.perform(env, planned).await.map(|()| true)
    }

    /// Brings the roles of the nodes up to date, and defines the aliases of the repetitions around a step.
    pub fn prepare<E: Environment>(&mut self, env: &mut E, planned: &PlannedStep) -> Result<(), RunFailure> {
        env.refresh(self, &ConditionInputs::metadata());
        for (alias, target) in &planned.bindings {
            let names = self.resolve(env.probe(), target)?;
            self.aliases.insert(alias.clone(), names);
        }
        Ok(())
    }

    /// Executes a step that was [prepared](Self::prepare), and appends its report. It need not be in the plan.
    pub async fn perform<E: Environment>(
        &mut self,
        env: &mut E,
        planned: PlannedStep,
    ) -> Result<(), RunFailure> {
        let PlannedStep { label, path, step, .. } = planned;
        self.label = label;
        self.path = path;
        let mut report = self.begin_step(env.now(), &step);
        let result = self.execute(env, &step, &mut report).await;
        self.select(ClusterId::FIRST);
        self.end_step(env.now(), &step, report, &result);
        result
    }

    fn begin_step(&mut self, now: SimTime, step: &Step) -> StepReport {
        if let Some(section) = &step.section {
            self.observer.add_entry(now, "", section.clone(), Tone::Section);
        }
        self.mark_change(now, step);
        StepReport { note: step.note.clone(), section: step.section.clone(), ..empty_report(step) }
    }

    /// Keeps later expectations from seeing what happened before this step.
    pub(super) fn mark_change(&mut self, now: SimTime, step: &Step) {
        if !matches!(step.verb, Verb::Expect(_) | Verb::Show(_)) {
            self.observer.node_events.clear();
        }
        if !matches!(step.verb, Verb::Wait(_) | Verb::Expect(_) | Verb::Show(_) | Verb::Command(_)) {
            self.changed_at = now;
            self.observer.forget_warnings();
        }
    }

    fn end_step(
        &mut self,
        now: SimTime,
        step: &Step,
        mut report: StepReport,
        result: &Result<(), RunFailure>,
    ) {
        report.at_seconds = self.observer.seconds(now);
        report.held = Some(result.is_ok());
        if matches!(step.verb, Verb::Chaos(_)) {
            self.changed_at = now;
        }
        match (result, &step.note) {
            (Ok(()), Some(note)) if note_follows(&step.verb) => {
                self.observer.add_entry(now, "", note.clone(), Tone::Note);
            }
            (Err(RunFailure::Expectation(reason)), _) => {
                report.detail = reason.to_string();
                let source = format!("step {}", self.label);
                report.is_set_aside = self.is_set_aside(step);
                let (result, tone) = match report.is_set_aside {
                    true => ("set aside", Tone::Step),
                    false => ("did not hold", Tone::Bad),
                };
                self.observer.add_entry_of_kind(
                    EntryKind::FailedStep,
                    now,
                    &source,
                    format!("{result}: {reason}"),
                    tone,
                );
            }
            _ => {}
        }
        self.reports.push(report);
    }

    /// Leaves the current step of the plan, as a failure does that unwinds it.
    pub(super) fn abandon_step(&mut self) {
        if self.in_chaos {
            self.leave_chaos();
        }
        self.select(ClusterId::FIRST);
        self.reports.push(empty_report(&self.plan[self.next_step - 1].step));
    }

    pub(super) fn leave_chaos(&mut self) {
        self.for_each_cluster(|runner| runner.observer.checkers.covered(false));
        self.in_chaos = false;
        self.chaos_count += 1;
    }

    pub(super) fn remaining_steps(&self) -> &[PlannedStep] {
        &self.plan[self.next_step..]
    }

    /// Moves on in the plan until `count` steps have begun, without taking them. Only their waits count as done.
    pub(super) fn pass_over_steps(&mut self, count: usize, now: SimTime) {
        let at_seconds = self.observer.seconds(now);
        for planned in &self.plan[self.next_step..count] {
            let held = matches!(planned.step.verb, Verb::Wait(_)).then_some(true);
            self.reports.push(StepReport { at_seconds, held, ..empty_report(&planned.step) });
            self.label.clone_from(&planned.label);
            self.path.clone_from(&planned.path);
        }
        self.next_step = count;
    }

    /// Returns a report for each step that the run did not reach.
    pub(super) fn skipped_steps(&self) -> impl Iterator<Item = StepReport> {
        self.remaining_steps().iter().map(|planned| empty_report(&planned.step))
    }

    /// Returns the name of the current step in the timeline, and its [path](account::CausingStep::path).
    pub(super) fn current_step(&self) -> (String, Vec<usize>) {
        if self.in_chaos {
            return ("chaos".to_owned(), Vec::new());
        }
        (format!("step {}", self.label), self.path.clone())
    }

    pub(super) fn is_in_roll(&self) -> bool {
        self.plan[..self.next_step].last().is_some_and(|planned| matches!(planned.step.verb, Verb::Roll(_)))
    }

    /// Adds the line of the current step to the timeline.
    pub(super) fn log_step(&mut self, now: SimTime, step: &Step, text: String) {
        let text = if matches!(step.verb, Verb::Command(_) | Verb::Type(_)) {
            self.scenario.secrets.hide(&text).into_owned()
        } else {
            self.scenario.secrets.hide_known(&text).into_owned()
        };
        if let Some(reel) = self.observer.recorder.builder() {
            reel.step(step.verb.kind());
        }
        if let Some(listener) = &self.step_listener {
            listener(step.verb.kind(), &text);
        }
        let (source, path) = self.current_step();
        self.replay.describe_step(&text);
        self.observer.outages.history.add_step(now, step, &path, &source, &text);
        self.observer.add_entry_of_kind(EntryKind::Step(step.verb.kind()), now, &source, text, Tone::Step);
        if let Some(note) = step.note.as_ref().filter(|_| !note_follows(&step.verb)) {
            self.observer.add_entry(now, "", note.clone(), Tone::Note);
        }
    }

    /// Lets `nanos` nanoseconds pass.
    pub fn run_for<E: Environment>(&mut self, env: &mut E, nanos: u64) -> Result<(), RunFailure> {
        self.run_until(env, nanos, |_, _| false).map(|_| ())
    }

    /// Lets time pass until `done`, which depends on events alone, returns true. Returns `false` after `timeout`
    /// nanoseconds.
    pub fn run_until<E: Environment>(
        &mut self,
        env: &mut E,
        timeout: u64,
        done: impl FnMut(&ScenarioRunner, &E::Probe) -> bool,
    ) -> Result<bool, RunFailure> {
        let deadline = env.now() + Nanos(timeout);
        self.advance(env, deadline, &ConditionInputs::default(), done)
    }

    /// Publishes the run's progress to its [`Handle`], and fails if a stop was requested, or if a producer could not
    /// encode a message.
    #[inline]
    pub fn check_interrupt(&self, now: SimTime) -> Result<(), RunFailure> {
        match &self.handle {
            Some(handle) if handle.update(now.0) => Err(RunFailure::Interrupted),
            _ => self.observer.clients.check_encoded().map_err(RunFailure::expectation),
        }
    }

    /// Stops filming a run that has outgrown [`Filming::UpToFrames`].
    #[inline]
    pub(super) fn drop_long_film(&mut self, world: &mut World) {
        let max_frames = self.observer.recorder.builder().and_then(|builder| builder.max_frames);
        if max_frames.is_some_and(|max_frames| world.counts().frames > max_frames) {
            self.observer.recorder.take();
            world.take_capture();
        }
    }

    /// Fails if the run has exceeded the scenario's `limit`. `clock` names the kind of time in the message.
    #[inline]
    pub fn check_time_limit(&self, now: SimTime, clock: &str) -> Result<(), RunFailure> {
        if now.since(self.observer.origin).0 > self.time_limit.0 {
            return Err(self.time_limit_exceeded(clock));
        }
        Ok(())
    }

    #[cold]
    fn time_limit_exceeded(&self, clock: &str) -> RunFailure {
        RunFailure::Liveness(format!("the run exceeded its limit of {} {clock}", self.time_limit))
    }
}

fn empty_report(step: &Step) -> StepReport {
    StepReport { index: step.index, verb: step.verb.kind(), line: step.line, ..StepReport::default() }
}

/// Returns whether a step's note explains its result, and so follows it in the timeline. Other notes announce an effect.
fn note_follows(verb: &Verb) -> bool {
    matches!(verb, Verb::Expect(_) | Verb::Command(_))
}

/// Appends the steps to `plan`, with each `repeat` expanded. `outer` and `suffix` tell the
/// repetitions around them and their rounds.
fn expand_repeats(
    steps: &[Step],
    (outer, suffix): (&[usize], &str),
    bindings: &[(String, Target)],
    plan: &mut Vec<PlannedStep>,
) {
    for step in steps {
        let path = [outer, &[step.index]].concat();
        let inner_suffix = |round: usize| format!("{suffix} #{round}");
        match &step.verb {
            Verb::Repeat(repeat) if repeat.each.is_empty() => {
                for round in 1..=repeat.times {
                    expand_repeats(&repeat.steps, (&path, &inner_suffix(round as usize)), bindings, plan);
                }
            }
            Verb::Repeat(repeat) => {
                for (round, target) in (1..).zip(&repeat.each) {
                    let mut bindings = bindings.to_vec();
                    bindings.push((repeat.name.clone().unwrap_or_default(), target.clone()));
                    expand_repeats(&repeat.steps, (&path, &inner_suffix(round)), &bindings, plan);
                }
            }
            _ => plan.push(PlannedStep {
                label: path.iter().map(usize::to_string).collect::<Vec<_>>().join(".") + suffix,
                path,
                step: step.clone(),
                bindings: bindings.to_vec(),
            }),
        }
    }
}
