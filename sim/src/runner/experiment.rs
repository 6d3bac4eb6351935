//! Records the steps of a run, and runs the same seed again without some of them.
//!
//! Deleting a step from the scenario would change more than that step: expectations would end at other times or fail,
//! and chaos would draw other faults. An experiment therefore follows the scenario only up to the first omitted step,
//! and so is identical to the original until then. From there on it takes the recorded steps at their recorded times.
//!
//! A role such as `leader_of` selects its node anew, as it would in the file. Otherwise a proof could mislead:
//!
//! 1. A step kills the leader, broker-1, and loses messages.
//! 2. A later step kills the leader, now broker-2, and loses more.
//! 3. Without the first step, broker-2 is a follower. To kill it would lose nothing, and blame all on the first step.

use std::sync::Arc;

use account::{Cause, CauseKind, CausingStep, StepReport, Tone};
use scenario::{Step, Target, Verb};
use wire::sorted::SortedMap;
use world::{ProcId, SentRequests, SimTime, World};

use super::environment::{ClusterProbe, Environment};
use super::target::targets_of;
use super::{RunFailure, ScenarioRunner};

/// The steps that a simulated run has executed, with `repeat`, `roll` and `chaos` expanded, and without `wait`.
#[derive(Clone, Debug, Default)]
pub struct StepLog {
    pub steps: Vec<Arc<ExecutedStep>>,
    pub ending: Ending,
    /// True if the run lacks a violation that `finally.violations` requires.
    pub(super) lacks_violation: bool,
    /// The end of the last step.
    ended_at: Moment,
    /// The number of planned steps that had begun by then.
    begun: usize,
}

impl StepLog {
    /// Adds what each command has sent, at the end of a run.
    pub(super) fn add_requests(&mut self, world: &World) {
        for executed in &mut self.steps {
            if let Some(proc) = executed.process {
                Arc::make_mut(executed).requests = world.sent_requests(proc);
            }
        }
    }
}

/// When a step was taken. An expectation can be met between two events that have the same time.
#[derive(Clone, Copy, Debug, Default)]
struct Moment {
    time: SimTime,
    /// The number of events at this time that preceded the step. `None` if no event remained.
    events_before: Option<u32>,
}

impl Moment {
    fn of(probe: &impl ClusterProbe) -> Moment {
        let time = probe.now();
        let unfinished = probe.world().filter(|world| world.next_at() == Some(time));
        Moment { time, events_before: unfinished.map(World::steps_at_instant) }
    }

    /// Returns true if the remaining events of the current time come after this moment.
    fn precedes_rest_of_instant(self, world: &World) -> bool {
        world.now() == self.time && self.events_before.is_some_and(|count| world.steps_at_instant() >= count)
    }
}

/// The place at which a run has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Ending {
    /// At its start, or while it waited between two recorded steps.
    #[default]
    Aborted,
    /// In the last recorded step, which did not hold.
    FailedStep,
    /// In the phase after the last step.
    Finish,
    /// At the expectation with this index in `finally.expect`.
    FinalExpectation(usize),
}

#[derive(Clone, Debug)]
pub struct ExecutedStep {
    pub step: Step,
    /// Its name on the command line: `3`, `3.1#2` in the second round of a `repeat`, or `3/2` for the second part of
    /// a `roll` or of `chaos`.
    pub name: String,
    /// The step as a proof names it.
    pub cause: Cause,
    /// The processes that each of its targets selected.
    pub targets: Vec<(Target, Vec<String>)>,
    /// What a command has sent.
    pub requests: SentRequests,
    /// The process of a command.
    process: Option<ProcId>,
    at: Moment,
    /// The number of planned steps that had begun, with the one to which it belongs.
    begun: usize,
    aliases: SortedMap<String, Vec<String>>,
    /// The number of commands before it, which names a command's process and thereby its random stream.
    commands: u32,
    in_chaos: bool,
    in_roll: bool,
}

impl ExecutedStep {
    pub fn place(&self) -> &CausingStep {
        self.cause.step.as_ref().expect("the cause of an executed step is that step")
    }

    /// Returns true for a `start` that also changes settings, an address or a release. Omitting it leaves the plain start.
    pub fn reconfigures(&self) -> bool {
        self.step.reconfigures()
    }
}

/// A run without some steps of an earlier one, which had the same scenario and seed.
#[derive(Clone, Debug)]
pub struct Experiment {
    pub original: Arc<StepLog>,
    /// Indexes in [`StepLog::steps`].
    pub omitted: Vec<usize>,
    pub timing: Option<Timing>,
}

/// Other latencies for all frames from a step on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// Index in [`StepLog::steps`].
    pub from_step: usize,
    /// With 0, the latencies stay as they were.
    pub salt: u64,
}

impl Experiment {
    /// Returns the index of the first step at which it differs from the original run.
    pub fn first_change(&self) -> Option<usize> {
        self.omitted.iter().copied().chain(self.timing.map(|timing| timing.from_step)).min()
    }

    pub(super) fn changes(&self, step: usize) -> bool {
        self.omitted.contains(&step) || self.timing.is_some_and(|timing| timing.from_step == step)
    }
}

#[derive(Clone, Default)]
pub(super) struct Replay {
    pub log: StepLog,
    pub experiment: Option<Experiment>,
    /// True from the first omitted step on. A step may then find its process in another state than it did.
    pub has_diverged: bool,
    /// The aliases that steps have defined since then. The others keep their recorded processes.
    new_aliases: SortedMap<String, Vec<String>>,
}

impl Replay {
    /// Names the step that has just been recorded by its first line in the timeline.
    pub fn describe_step(&mut self, text: &str) {
        if let Some(last) = self.log.steps.last_mut().filter(|last| last.cause.text.is_empty()) {
            text.clone_into(&mut Arc::make_mut(last).cause.text);
        }
    }

    /// Records the process of the command that has just been recorded.
    pub fn add_command(&mut self, proc: ProcId) {
        if let Some(last) = self.log.steps.last_mut().filter(|_| !self.has_diverged) {
            Arc::make_mut(last).process = Some(proc);
        }
    }

    pub fn end_steps(&mut self, probe: &impl ClusterProbe, begun: usize) {
        self.log.ended_at = Moment::of(probe);
        self.log.begun = begun;
    }
}

impl ScenarioRunner {
    /// Executes and records a step. At the first one that an experiment changes, it unwinds to [`Self::replay_rest`].
    pub(super) async fn execute<E: Environment>(
        &mut self,
        env: &mut E,
        step: &Step,
        report: &mut StepReport,
    ) -> Result<(), RunFailure> {
        let is_recorded = env.simulator().is_some()
            && !matches!(step.verb, Verb::Wait(_) | Verb::Repeat(_) | Verb::Roll(_) | Verb::Chaos(_));
        if is_recorded {
            let index = self.replay.log.steps.len();
            self.take_checkpoint_if_due(env, index, ScenarioRunner::abandon_step);
            if self.replay.experiment.as_ref().is_some_and(|it| it.changes(index)) {
                self.replay.has_diverged = true;
                return Err(RunFailure::Interrupted);
            }
            let executed = self.executed_step(env.probe(), step);
            self.replay.log.steps.push(Arc::new(executed));
        }
        let result = self.count_and_apply(env, step, report).await;
        if is_recorded && matches!(result, Err(RunFailure::Expectation(_))) {
            self.replay.log.ending = Ending::FailedStep;
        }
        result
    }

    fn executed_step(&self, probe: &impl ClusterProbe, step: &Step) -> ExecutedStep {
        let (label, path) = self.current_step();
        let at = Moment::of(probe);
        let place =
            CausingStep { index: step.index, label, path, at_seconds: self.observer.seconds(at.time) };
        let resolved = |target: &Target| Some((target.clone(), self.resolve_all(probe, target).ok()?));

        let begun = self.steps_executed();
        let mut name = self.label.replace(' ', "");
        if self.in_chaos || self.is_in_roll() {
            let earlier_parts = self.replay.log.steps.iter().rev().take_while(|it| it.begun == begun).count();
            name = format!("{name}/{}", earlier_parts + 1);
        }

        ExecutedStep {
            step: step.clone(),
            name,
            cause: Cause { kind: CauseKind::Step, step: Some(place), ..Cause::default() },
            targets: targets_of(&step.verb).into_iter().flatten().filter_map(resolved).collect(),
            requests: SentRequests::default(),
            process: None,
            at,
            begun,
            aliases: self.aliases.clone(),
            commands: self.commands,
            in_chaos: self.in_chaos,
            in_roll: self.is_in_roll(),
        }
    }

    /// Takes the remaining steps of an experiment. Returns whether the original went on to the phase after its steps.
    pub(super) async fn replay_rest<E: Environment>(&mut self, env: &mut E) -> Result<bool, RunFailure> {
        let Experiment { original, omitted, timing } =
            self.replay.experiment.clone().expect("only an experiment diverges");
        // The step at which the run has diverged has not failed.
        self.current_report().held = None;

        for (index, executed) in original.steps.iter().enumerate().skip(self.replay.log.steps.len()) {
            let has_failed = original.ending == Ending::FailedStep && index + 1 == original.steps.len();
            if matches!(executed.step.verb, Verb::Expect(_)) && !has_failed {
                continue;
            }
            self.wait_until(env, executed.at)?;
            self.pass_over_steps(executed.begun, env.now());
            self.take_checkpoint_if_due(env, index, |_| ());
            if let Some(timing) = timing.filter(|timing| timing.from_step == index && timing.salt != 0) {
                let simulation = env.simulator().expect("only simulated steps are recorded");
                simulation.world_mut().reseed_links(timing.salt);
            }

            // An omitted step still begins the windows of later expectations.
            self.mark_change(env.now(), &executed.step);
            let step = match omitted.contains(&index) {
                true => self.omit(env.now(), executed),
                false => Some(executed.step.clone()),
            };
            let Some(step) = step else { continue };
            match self.replay_step(env, executed, &step).await {
                // It needed an omitted step, as the wipe of a disk needs the kill before it.
                Err(RunFailure::Expectation(reason)) if !has_failed => {
                    self.current_report().held = None;
                    self.add_remark(env.now(), executed, format!("has no effect now: {reason}"));
                }
                result => result?,
            }
        }

        self.wait_until(env, original.ended_at)?;
        self.pass_over_steps(original.begun, env.now());
        Ok(matches!(original.ending, Ending::Finish | Ending::FinalExpectation(_)))
    }

    /// Returns what is left of an omitted step: of a `start` with new settings, the plain start.
    fn omit(&mut self, now: SimTime, executed: &ExecutedStep) -> Option<Step> {
        if executed.reconfigures() {
            self.add_remark(now, executed, format!("left out: the changes of {}", executed.cause.text));
            return Some(executed.step.without_reconfiguration());
        }

        self.add_remark(now, executed, format!("left out: {}", executed.cause.text));
        if let Some(alias) = &executed.step.alias {
            self.replay.new_aliases.remove(alias);
        }
        None
    }

    fn add_remark(&mut self, now: SimTime, executed: &ExecutedStep, text: String) {
        self.observer.add_entry(now, &executed.place().label, text, Tone::Step);
    }

    fn current_report(&mut self) -> &mut StepReport {
        self.reports.last_mut().expect("an experiment diverges in a step")
    }

    fn wait_until<E: Environment>(&mut self, env: &mut E, at: Moment) -> Result<(), RunFailure> {
        if at.time <= env.now() {
            return Ok(());
        }
        let timeout = at.time.since(env.now()).0;
        self.run_until(env, timeout, |_, probe| {
            probe.world().is_some_and(|it| at.precedes_rest_of_instant(it))
        })?;
        Ok(())
    }

    async fn replay_step<E: Environment>(
        &mut self,
        env: &mut E,
        executed: &Arc<ExecutedStep>,
        step: &Step,
    ) -> Result<(), RunFailure> {
        self.aliases.clone_from(&executed.aliases);
        for (alias, names) in self.replay.new_aliases.iter() {
            self.aliases.insert(alias.clone(), names.clone());
        }
        self.commands = executed.commands;
        self.in_chaos = executed.in_chaos;

        let mut report = self.current_report().clone();
        let result = self.count_and_apply(env, step, &mut report).await;
        report.at_seconds = self.observer.seconds(env.now());
        report.held = Some(result.is_ok());
        *self.current_report() = report;

        if let Some((alias, names)) = step.alias.as_ref().and_then(|it| Some((it, self.aliases.get(it)?))) {
            self.replay.new_aliases.insert(alias.clone(), names.clone());
        }
        self.in_chaos = false;
        self.select(scenario::ClusterId::FIRST);
        if executed.in_roll {
            // A roll starts its processes itself.
            for name in executed.targets.iter().flat_map(|(_, names)| names) {
                self.observer.restarts.cancel(name);
            }
        }
        result
    }
}
