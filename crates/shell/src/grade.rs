//! Grades a saved session against an exercise: which of the exercise's goals were reached, and which were
//! not.
//!
//! The goals are the exercise's expectations, in order, and the output required of its console consumers. The
//! session is replayed, and the next goal is polled until it holds. A goal counts only while the same nodes
//! and producers are down as at that point of the exercise, so "writes continue without broker-1" cannot be
//! reached by starting broker-1.

use std::sync::Arc;

use scenario::{Client, ClientKind, Command, Expect, Pattern, Scenario, Step, Target, VerbKind};
use sim::build;
use sim::runner::environment::view::SimView;
use sim::runner::steps::evaluate;
use sim::runner::{RunFailure, ScenarioRunner};
use wire::sorted::SortedSet;
use world::{ProcId, ProcState, Runtime, Simulation, World};

use crate::failure::Failure;

/// Interval at which the next goal is checked, in nanoseconds.
const POLL_INTERVAL: u64 = 100_000_000;

/// The exercise that the shell's `grade` names, with its text if it is a file on the lab host.
#[derive(Clone, Copy, Debug)]
pub struct Exercise<'a> {
    pub name: &'a str,
    pub text: Option<&'a str>,
}

/// Grades the text of a saved session. Returns the report, and whether the exercise is solved. The front end
/// supplies it, because it has the built-in exercises.
pub type GradeFn = fn(Exercise<'_>, &str) -> Result<(String, bool), Failure>;

/// A goal of an exercise.
#[derive(Clone, Debug)]
struct Goal {
    text: String,
    note: Option<String>,
    condition: Condition,
    /// Nodes and producers that are down at this point of the exercise.
    down: SortedSet<String>,
}

#[derive(Clone, Debug)]
enum Condition {
    /// An expectation must hold.
    Holds(Box<Expect>),
    /// A console consumer must have printed the output that this command expects.
    Read(Box<Command>),
}

/// The result for one goal.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GoalResult {
    /// Description of the goal.
    pub text: String,
    /// The exercise's note on the goal.
    pub note: Option<String>,
    /// Time at which the goal was reached, in virtual seconds.
    pub at: Option<f64>,
    /// The state observed at the last check.
    pub found: String,
}

/// The result of grading a session.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Grade {
    /// The goals, in the order of the exercise.
    pub results: Vec<GoalResult>,
    /// Reason why the run failed, if it did; for example, a lost message.
    pub failed: Option<String>,
}

impl Grade {
    /// True if all goals were reached and the run did not fail.
    pub fn is_solved(&self) -> bool {
        self.failed.is_none() && self.results.iter().all(|result| result.at.is_some())
    }
}

/// Replays `session` with `seed` and grades it against `exercise`.
pub fn grade(exercise: &Scenario, session: &Scenario, seed: u64) -> Result<Grade, String> {
    let drawn = |scenario: &Scenario| scenario.drawn(seed).map_err(|problem| problem.to_string());
    let (exercise, mut session) = (drawn(exercise)?, drawn(session)?);
    let steps = unroll(&std::mem::take(&mut session.steps))?;
    let world = build::world(&session, seed).map_err(|e| e.to_string())?;
    let runner = ScenarioRunner::new(Arc::new(session), seed);
    let grader = Grader::new(goals(&exercise)?);
    let outcome = world::run_in(Runtime::Plain, world, async move |stage| {
        let (mut runner, mut grader) = (runner, grader);
        let ended = grader.replay(&mut runner, stage, steps).await;
        (grader, ended)
    });
    let (_, (grader, ended)) = outcome.map_err(|crash| crash.to_string())?;
    let failed = ended.err().map(|failure| failure.to_string());
    Ok(Grade { results: grader.results, failed })
}

/// Returns the steps with all `repeat` steps unrolled.
fn unroll(steps: &[Step]) -> Result<Vec<Step>, String> {
    let mut all = Vec::new();
    for step in steps {
        match step.verb.as_repeat() {
            Some(repeat) if repeat.each.is_empty() => {
                for _ in 0..repeat.times {
                    all.extend(unroll(&repeat.steps)?);
                }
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

// --- goals of an exercise

fn is_writer(client: &Client) -> bool {
    matches!(client.kind, ClientKind::Producer { .. } | ClientKind::Transactional { .. })
}

/// Returns the nodes and producers. The subset that is down identifies the current phase of the exercise.
fn actors(scenario: &Scenario) -> Vec<String> {
    let nodes = scenario.all_nodes().map(|node| node.name.clone());
    nodes.chain(scenario.clients.iter().filter(|c| is_writer(c)).map(|c| c.name.clone())).collect()
}

/// Resolves `brokers`, `controllers`, `dc1`, `dc1/brokers` and `dc1/controllers`.
fn nodes_named(scenario: &Scenario, name: &str) -> Vec<String> {
    let mut names = Vec::new();
    for cluster in scenario.clusters() {
        let is_group = |group: &str| name == group || name == cluster.qualify(group);
        let nodes = cluster.nodes.iter().filter(|node| {
            name == cluster.name
                || (node.broker && is_group("brokers"))
                || (node.controller && is_group("controllers"))
        });
        names.extend(nodes.map(|node| node.name.clone()));
    }
    names
}

/// Evaluates an expectation in the cluster that it concerns.
fn evaluate_in_cluster(runner: &mut ScenarioRunner, world: &World, expect: &Expect) -> evaluate::Evaluation {
    let (cluster, condition) = runner.localize(&expect.condition);
    runner.in_cluster(cluster, |runner| evaluate::evaluate(&condition, &SimView { runner, world }))
}

fn goals(exercise: &Scenario) -> Result<Vec<Goal>, String> {
    let actors = actors(exercise);
    let mut down: SortedSet<String> =
        exercise.clients.iter().filter(|c| is_writer(c) && c.starts_later).map(|c| c.name.clone()).collect();
    let mut goals = Vec::new();
    for step in unroll(&exercise.steps)? {
        let named = |targets: &[Target]| {
            let resolve = |target: &Target| match target {
                Target::Name(name) if actors.contains(name) => vec![name.clone()],
                Target::Name(name) => nodes_named(exercise, name),
                _ => Vec::new(),
            };
            targets.iter().flat_map(resolve).collect::<Vec<String>>()
        };
        down.extend(named(step.verb.ended_targets()));
        named(step.verb.started_targets()).iter().for_each(|name| _ = down.remove(name));
        let (text, condition) = if let Some(expect) = step.verb.as_expect() {
            (expect.to_string(), Condition::Holds(expect.clone().into()))
        } else if let Some(command) =
            step.verb.as_command().filter(|command| expects_consumer_output(command))
        {
            (command.line.clone(), Condition::Read(command.clone().into()))
        } else {
            continue;
        };
        goals.push(Goal { text, note: step.note.clone(), condition, down: down.clone() });
    }
    if goals.is_empty() {
        return Err("this exercise has no expectations, so there is nothing to grade".to_owned());
    }
    Ok(goals)
}

/// True if the command is a console consumer with expected output, the only evidence of which messages are
/// readable.
fn expects_consumer_output(command: &Command) -> bool {
    command.words[0] == "kafka-console-consumer"
        && !(command.prints.is_empty() && command.prints_error.is_empty())
}

// --- progress of a session

/// Arguments and output of a console consumer that has exited.
struct Consumed {
    words: Vec<String>,
    out: String,
    err: String,
    down: SortedSet<String>,
}

/// Checks the goals while a session is replayed.
struct Grader {
    goals: Vec<Goal>,
    results: Vec<GoalResult>,
    /// Index of the first goal that has not been reached.
    next: usize,
    /// Time since which that goal has held, if it must hold for some duration.
    since: Option<u64>,
    consumed: Vec<Consumed>,
    /// Console consumers that are still running in the background.
    running: Vec<(ProcId, Vec<String>)>,
}

impl Grader {
    fn new(goals: Vec<Goal>) -> Grader {
        let result = |goal: &Goal| GoalResult {
            text: goal.text.clone(),
            note: goal.note.clone(),
            ..GoalResult::default()
        };
        let results = goals.iter().map(result).collect();
        Grader { goals, results, next: 0, since: None, consumed: Vec::new(), running: Vec::new() }
    }

    async fn replay(
        &mut self,
        runner: &mut ScenarioRunner,
        stage: &mut Simulation,
        steps: Vec<Step>,
    ) -> Result<(), RunFailure> {
        runner.begin(stage).await?;
        for step in steps {
            self.check_goals(runner, stage.world(), false);
            // Goals are checked while time passes, so the grader advances the clock itself.
            if let Some(duration) = step.verb.as_wait() {
                self.advance(runner, stage, duration.low.0, |_, _| false)?;
            } else if let Some(expect) = step.verb.as_expect() {
                self.expect(runner, stage, expect)?;
            } else {
                self.play(runner, stage, step).await?;
            }
        }
        self.check_goals(runner, stage.world(), false);
        let ended = runner.finish(stage).await;
        self.check_goals(runner, stage.world(), true);
        ended
    }

    /// Executes a step of the session. A failed expectation does not end the grading.
    async fn play(
        &mut self,
        runner: &mut ScenarioRunner,
        stage: &mut Simulation,
        step: Step,
    ) -> Result<(), RunFailure> {
        let command = step.verb.as_command().cloned();
        runner.add_step(step);
        match runner.step(stage).await {
            Ok(_) | Err(RunFailure::Expectation(_)) => {}
            Err(other) => return Err(other),
        }
        let Some(command) = command.filter(|command| command.words[0] == "kafka-console-consumer") else {
            return Ok(());
        };
        if let Some(name) = &command.background {
            let names = runner.resolve(stage.world(), &Target::Name(name.clone())).unwrap_or_default();
            let proc = names.last().and_then(|name| stage.world().proc(name));
            self.running.extend(proc.map(|proc| (proc, command.words.clone())));
        } else if let Some(output) = runner.reports.last().and_then(|report| report.output.clone()) {
            let down = down(runner, stage.world());
            self.consumed.push(Consumed {
                words: command.words,
                out: output.stdout,
                err: output.stderr,
                down,
            });
        }
        Ok(())
    }

    /// Advances time by at most `span` nanoseconds, stopping early once the predicate holds.
    fn advance(
        &mut self,
        runner: &mut ScenarioRunner,
        stage: &mut Simulation,
        span: u64,
        done: impl Fn(&mut ScenarioRunner, &World) -> bool,
    ) -> Result<(), RunFailure> {
        let mut remaining = span;
        while remaining > 0 && !done(runner, stage.world()) {
            let next = remaining.min(POLL_INTERVAL);
            runner.run_for(stage, next)?;
            remaining -= next;
            self.check_goals(runner, stage.world(), false);
        }
        Ok(())
    }

    /// Handles an expectation of the session itself: waits as the session did, then continues whether or not
    /// it held.
    fn expect(
        &mut self,
        runner: &mut ScenarioRunner,
        stage: &mut Simulation,
        expect: &Expect,
    ) -> Result<(), RunFailure> {
        let holds =
            |runner: &mut ScenarioRunner, world: &World| evaluate_in_cluster(runner, world, expect).holds;
        self.advance(runner, stage, expect.within.map_or(0, |within| within.0), holds)?;
        self.advance(runner, stage, expect.holds_for.map_or(0, |span| span.0), |_, _| false)
    }

    /// Checks the next goals. With `at_end`, the clients have stopped and the final read is complete.
    fn check_goals(&mut self, runner: &mut ScenarioRunner, world: &World, at_end: bool) {
        self.collect(runner, world);
        let (now, currently_down) = (world.now().0, down(runner, world));
        while let Some(goal) = self.goals.get(self.next) {
            let found = match (&goal.condition, currently_down == goal.down) {
                (Condition::Read(command), _) => self.was_read(command, &goal.down),
                (_, false) => Err(phase_mismatch(&goal.down, &currently_down)),
                (Condition::Holds(expect), true) => {
                    let evaluation = evaluate_in_cluster(runner, world, expect);
                    if evaluation.holds { Ok(evaluation.found) } else { Err(evaluation.found) }
                }
            };
            let span = match &goal.condition {
                Condition::Holds(expect) => expect.holds_for.map_or(0, |span| span.0),
                Condition::Read(_) => 0,
            };
            let result = &mut self.results[self.next];
            match found {
                Ok(_) if span > 0 && (at_end || now - *self.since.get_or_insert(now) < span) => {
                    "it did not hold for long enough".clone_into(&mut result.found);
                    return;
                }
                Ok(found) => {
                    result.found = found;
                    result.at = Some(runner.observer.seconds(world.now()));
                    self.next += 1;
                    self.since = None;
                }
                Err(found) => {
                    result.found = found;
                    self.since = None;
                    return;
                }
            }
        }
    }

    /// Collects the output of the background consumers that have exited.
    fn collect(&mut self, runner: &ScenarioRunner, world: &World) {
        let ended = |proc: &ProcId| matches!(world.state(*proc), ProcState::Down | ProcState::Halted);
        let (done, running) = self.running.drain(..).partition(|(proc, _)| ended(proc));
        self.running = running;
        for (proc, words) in done {
            let console = runner.observer.consoles.get(&proc).cloned().unwrap_or_default();
            let down = down(runner, world);
            self.consumed.push(Consumed { words, out: console.stdout, err: console.stderr, down });
        }
    }

    /// Checks that a consumer with the same topic, partition and bootstrap servers printed the required
    /// output.
    fn was_read(&self, expected: &Command, down: &SortedSet<String>) -> Result<String, String> {
        let same = |words: &[String]| {
            ["--topic", "--bootstrap-server", "--partition"]
                .iter()
                .all(|o| option_value(words, o) == option_value(&expected.words, o))
        };
        let is_match = |one: &&Consumed| {
            one.down == *down
                && in_order(&expected.prints, &one.out)
                && in_order(&expected.prints_error, &one.err)
        };
        let mut matching = self.consumed.iter().filter(|one| same(&one.words)).peekable();
        let none = matching.peek().is_none();
        match matching.find(is_match) {
            Some(_) => Ok("read".to_owned()),
            None if none => Err("no matching consumer has run to completion".to_owned()),
            None => Err("a matching consumer ran but printed different output".to_owned()),
        }
    }
}

fn option_value<'a>(words: &'a [String], option: &str) -> Option<&'a String> {
    words.iter().zip(words.iter().skip(1)).find(|(word, _)| *word == option).map(|(_, value)| value)
}

fn in_order(patterns: &[Pattern], text: &str) -> bool {
    let mut from = 0;
    patterns.iter().all(|pattern| pattern.find(text, from).inspect(|end| from = *end).is_some())
}

/// Returns the nodes and producers that are currently down.
fn down(runner: &ScenarioRunner, world: &World) -> SortedSet<String> {
    let is_down = |name: &String| {
        let processes = runner.resolve(world, &Target::Name(name.clone())).unwrap_or_default();
        processes.iter().all(|process| {
            let state = world.proc(process).map(|proc| world.state(proc));
            matches!(state, None | Some(ProcState::Down | ProcState::Halted))
        })
    };
    actors(&runner.scenario).into_iter().filter(is_down).collect()
}

fn phase_mismatch(expected: &SortedSet<String>, currently_down: &SortedSet<String>) -> String {
    let list = |names: Vec<&String>| names.into_iter().cloned().collect::<Vec<_>>().join(", ");
    let (missing, more) =
        (expected.difference(currently_down).collect(), currently_down.difference(expected).collect());
    match (list(missing), list(more)) {
        (missing, more) if missing.is_empty() => format!("this goal must be reached while {more} is up"),
        (missing, _) => format!("this goal must be reached while {missing} is down"),
    }
}
