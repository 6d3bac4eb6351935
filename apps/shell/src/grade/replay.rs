//! Replays a student's steps, and checks the goals and the rules meanwhile.

use account::{InvariantKind, InvariantOutcome, InvariantReport};
use scenario::{Expect, Step, Verb, VerbKind};
use sim::runner::{RunFailure, ScenarioRunner};
use world::{Runtime, Simulation, World};

use super::goals::{GoalProgress, Occasion, evaluate_in_cluster};
use super::result::{Forbidden, Grade, InvariantResult};
use super::rules::TaskRules;

/// Interval at which the next goal is checked within a wait, in nanoseconds.
pub(super) const POLL_INTERVAL: u64 = 100_000_000;

// One student's file must not hold up a class. Each limit takes some seconds to reach, and none depends on the machine.
pub(super) const MAX_STEPS: usize = 10_000;
/// Two hours, in nanoseconds.
const MAX_WAITS: u64 = 7_200_000_000_000;
/// This and the next are about ten times what the largest exercise needs.
const MAX_EVENTS: u64 = 2_000_000;
const MAX_FRAME_BYTES: u64 = 500_000_000;
/// Bounds the memory that nested `repeat` steps take.
const MAX_UNROLLED_STEPS: usize = 200_000;

/// A run between two steps. A clone continues in the same way.
#[derive(Clone)]
pub(super) struct Replay {
    world: World,
    pub player: StepPlayer,
}

/// All of a [`Replay`] but its world, which the simulation owns while it runs.
#[derive(Clone)]
pub(super) struct StepPlayer {
    pub runner: ScenarioRunner,
    goals: GoalProgress,
    /// An exercise has none.
    rules: Option<TaskRules>,
    /// The reason why the run cannot go on.
    failure: Option<RunFailure>,
}

impl Replay {
    pub fn new(
        world: World,
        runner: ScenarioRunner,
        goals: GoalProgress,
        rules: Option<TaskRules>,
    ) -> Replay {
        Replay { world, player: StepPlayer { runner, goals, rules, failure: None } }
    }

    /// Continues the run with `body`, unless it has failed. The error is a crash of the simulator.
    pub fn run<F>(self, body: F) -> Result<Replay, String>
    where
        F: AsyncFnOnce(&mut StepPlayer, &mut Simulation) -> Result<(), RunFailure> + Send + 'static,
    {
        let Replay { world, player } = self;
        let outcome = world::run_in(Runtime::Plain, world, async move |stage| {
            let mut player = player;
            if player.failure.is_none() {
                player.failure = body(&mut player, stage).await.err();
            }
            player
        });
        let (world, player) = outcome.map_err(|crash| crash.to_string())?;
        Ok(Replay { world, player })
    }

    /// Runs the session of an exercise from the start of its cluster to the final read.
    pub fn run_exercise(self, steps: Vec<Step>) -> Result<Grade, String> {
        let ended = self.run(async move |player: &mut StepPlayer, stage: &mut Simulation| {
            player.runner.begin(stage).await?;
            player.check_goals(stage, Occasion::BetweenSteps);
            for step in &steps {
                player.play(stage, step, 0).await?;
            }

            // Only what the student has done counts, and a restored cluster could meet or spoil a goal.
            let ended = player.runner.finish_without_restoring(stage).await;
            player.check_goals(stage, Occasion::AfterRun);
            ended
        })?;
        Ok(ended.into_grade())
    }

    pub fn into_grade(self) -> Grade {
        let StepPlayer { mut runner, mut goals, rules, failure } = self.player;
        if rules.is_some() {
            goals.find_dead_ends(&mut runner, &self.world);
        }

        let mut grade = Grade { results: goals.results, ..Grade::default() };
        if let Some(rules) = rules {
            runner.end_invariants(&self.world);
            grade.invariants = runner.invariant_reports().into_iter().map(invariant_result).collect();
            grade.forbidden = rules.broken;
            grade.faults = rules.faults.total();
        }

        match failure {
            Some(RunFailure::Interrupted) => grade.forbidden = grade.forbidden.or(Some(Forbidden::TooLong)),
            other => grade.failed = other.map(|failure| failure.to_string()),
        }
        grade
    }
}

impl StepPlayer {
    /// Executes a step. If it is a wait, `waited` nanoseconds of it have passed already.
    pub async fn play(&mut self, stage: &mut Simulation, step: &Step, waited: u64) -> Result<(), RunFailure> {
        match &step.verb {
            // This processes the events that are due now.
            Verb::Wait(range) if range.low.0 == 0 => self.runner.run_for(stage, 0)?,
            Verb::Wait(range) => self.wait(stage, range.low.0 - waited)?,
            Verb::Expect(expect) => self.expect(stage, expect)?,
            _ => self.act(stage, step).await?,
        }
        self.check_goals(stage, Occasion::BetweenSteps);
        Ok(())
    }

    pub fn check_goals(&mut self, stage: &Simulation, occasion: Occasion) {
        self.goals.check(&mut self.runner, stage.world(), occasion);
    }

    /// Lets `span` nanoseconds pass, and checks the goals meanwhile.
    pub fn wait(&mut self, stage: &mut Simulation, span: u64) -> Result<(), RunFailure> {
        let mut remaining = span;
        while remaining > 0 {
            let slice = remaining.min(POLL_INTERVAL);
            self.runner.run_for(stage, slice)?;
            remaining -= slice;
            self.check_goals(stage, Occasion::WithinWait);
        }
        Ok(())
    }

    /// Handles an expectation of the session itself: waits as the session did, then continues whether or not it held.
    fn expect(&mut self, stage: &mut Simulation, expect: &Expect) -> Result<(), RunFailure> {
        let mut remaining = expect.within.map_or(0, |within| within.0);
        while remaining > 0 && !evaluate_in_cluster(&mut self.runner, stage.world(), &expect.condition).holds
        {
            let slice = remaining.min(POLL_INTERVAL);
            self.wait(stage, slice)?;
            remaining -= slice;
        }
        self.wait(stage, expect.holds_for.map_or(0, |span| span.0))
    }

    /// A step that fails, such as a command with an error, does not end the replay.
    async fn act(&mut self, stage: &mut Simulation, step: &Step) -> Result<(), RunFailure> {
        // A broken rule does end it, so that no goal is reached by forbidden means.
        let admitted = match &mut self.rules {
            Some(rules) => {
                Some(rules.admit(step, &self.runner, stage.world()).ok_or(RunFailure::Interrupted)?)
            }
            None => None,
        };

        self.runner.add_step(step.clone());
        match self.runner.step(stage).await {
            Ok(_) | Err(RunFailure::Expectation(_)) => {}
            Err(other) => return Err(other),
        }
        if let Some((rules, admitted)) = self.rules.as_mut().zip(admitted)
            && !rules.count_faults(admitted, stage.world())
        {
            return Err(RunFailure::Interrupted);
        }

        if let Some(command) = step.verb.as_command() {
            self.goals.add_command(&self.runner, stage.world(), command);
        }
        Ok(())
    }
}

fn invariant_result(report: InvariantReport) -> InvariantResult {
    let problem = match report.outcome {
        InvariantOutcome::Broken { at_seconds, found, .. } => Some(format!("{found}, at {at_seconds:.1}s")),
        InvariantOutcome::Reached { .. } => None,
        _ => (report.kind == InvariantKind::Sometimes).then(|| "it has held at no moment".to_owned()),
    };
    InvariantResult { label: report.name, holds: problem.is_none(), found: problem.unwrap_or_default() }
}

/// Returns true if the steps are too many or too long to be marked.
pub(super) fn exceeds_limits(steps: &[Step]) -> bool {
    let durations = steps.iter().flat_map(|step| match &step.verb {
        Verb::Wait(range) => [Some(range.low), None],
        Verb::Expect(expect) => [expect.within, expect.holds_for],
        _ => [None, None],
    });
    steps.len() > MAX_STEPS || durations.flatten().map(|span| span.0).fold(0, u64::saturating_add) > MAX_WAITS
}

pub(super) fn is_over_budget(world: &World) -> bool {
    let counts = world.counts();
    counts.events > MAX_EVENTS || counts.frame_bytes > MAX_FRAME_BYTES
}

/// Returns the steps with all `repeat` steps unrolled.
pub(super) fn unroll(steps: &[Step]) -> Result<Vec<Step>, String> {
    let mut all = Vec::new();
    for step in steps {
        match step.verb.as_repeat() {
            Some(repeat) if repeat.each.is_empty() => {
                let round = unroll(&repeat.steps)?;
                let count = round.len().saturating_mul(repeat.times as usize);
                if all.len().saturating_add(count) > MAX_UNROLLED_STEPS {
                    return Err(format!(
                        "line {}: more than {MAX_UNROLLED_STEPS} steps cannot be graded",
                        step.line
                    ));
                }
                all.extend(round.iter().cycle().take(count).cloned());
            }
            None if !matches!(step.verb.kind(), VerbKind::Chaos | VerbKind::Roll) => all.push(step.clone()),
            _ => {
                let word = step.verb.word();
                return Err(format!("line {}: this kind of \"{word}\" step cannot be graded", step.line));
            }
        }
    }
    Ok(all)
}
