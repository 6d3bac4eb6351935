//! Grades a saved session against an exercise: which of the exercise's goals were reached, and which were
//! not.
//!
//! The goals are the exercise's expectations, in order, and the output required of its console consumers. The
//! session is replayed, and the next goal is polled until it holds. A goal counts only while the same nodes
//! and producers are down as at that point of the exercise, so "writes continue without broker-1" cannot be
//! reached by starting broker-1.

use std::sync::Arc;

use sim::runner::build;
use sim::runner::evaluate;
use sim::runner::view::Look;
use sim::runner::{RunFailure, ScenarioRunner};
use sim::scenario::{Client, ClientKind, Command, Expect, Pattern, Scenario, Step, Verb, Who};
use sim::world::{self, ProcId, ProcState, Runtime, Stage, World};
use wire::sorted::SortedSet;

/// Interval at which the next goal is checked, in nanoseconds.
const GLANCE: u64 = 100_000_000;

/// A goal of an exercise.
#[derive(Clone, Debug)]
struct Goal {
    text: String,
    note: Option<String>,
    wanted: Wanted,
    /// Nodes and producers that are down at this point of the exercise.
    down: SortedSet<String>,
}

#[derive(Clone, Debug)]
enum Wanted {
    /// An expectation must hold.
    Holds(Box<Expect>),
    /// A console consumer must have printed the output that this command expects.
    Read(Box<Command>),
}

/// The result for one goal.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Mark {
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
    pub marks: Vec<Mark>,
    /// Reason why the run failed, if it did; for example, a lost message.
    pub failed: Option<String>,
}

impl Grade {
    /// True if all goals were reached and the run did not fail.
    pub fn is_solved(&self) -> bool {
        self.failed.is_none() && self.marks.iter().all(|mark| mark.at.is_some())
    }
}

/// Replays `session` with `seed` and grades it against `exercise`.
pub fn grade(exercise: &Scenario, session: &Scenario, seed: u64) -> Result<Grade, String> {
    let drawn = |scenario: &Scenario| scenario.drawn(seed).map_err(|problem| problem.to_string());
    let (exercise, mut session) = (drawn(exercise)?, drawn(session)?);
    let steps = written_out(&std::mem::take(&mut session.steps))?;
    let world = build::world(&session, seed).map_err(|e| e.to_string())?;
    let player = ScenarioRunner::new(Arc::new(session), seed);
    let examiner = Examiner::new(goals(&exercise)?);
    let told = world::run_in(Runtime::Plain, world, async move |stage| {
        let (mut player, mut examiner) = (player, examiner);
        let ended = examiner.examine(&mut player, stage, steps).await;
        (examiner, ended)
    });
    let (_, (examiner, ended)) = told.map_err(|crash| crash.to_string())?;
    let failed = ended.err().map(|failure| failure.to_string());
    Ok(Grade { marks: examiner.marks, failed })
}

/// Returns the steps with all `repeat` steps unrolled.
fn written_out(steps: &[Step]) -> Result<Vec<Step>, String> {
    let mut all = Vec::new();
    for step in steps {
        match &step.verb {
            Verb::Repeat(repeat) if repeat.each.is_empty() => {
                for _ in 0..repeat.times {
                    all.extend(written_out(&repeat.steps)?);
                }
            }
            Verb::Repeat(_) | Verb::Chaos(_) => {
                let word = step.verb.word();
                return Err(format!("line {}: this kind of \"{word}\" step cannot be graded", step.line));
            }
            _ => all.push(step.clone()),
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
    let nodes = scenario.cluster.nodes.iter().map(|node| node.name.clone());
    nodes.chain(scenario.clients.iter().filter(|c| is_writer(c)).map(|c| c.name.clone())).collect()
}

fn goals(exercise: &Scenario) -> Result<Vec<Goal>, String> {
    let actors = actors(exercise);
    let mut down: SortedSet<String> =
        exercise.clients.iter().filter(|c| is_writer(c) && c.later).map(|c| c.name.clone()).collect();
    let mut goals = Vec::new();
    for step in written_out(&exercise.steps)? {
        let named = |whom: &[Who]| {
            let of = |who: &Who| match who {
                Who::Name(name) if name == "brokers" => {
                    actors.iter().filter(|a| a.starts_with("broker-")).cloned().collect()
                }
                Who::Name(name) => actors.iter().filter(|actor| *actor == name).cloned().collect(),
                _ => Vec::new(),
            };
            whom.iter().flat_map(of).collect::<Vec<String>>()
        };
        let (text, wanted) = match &step.verb {
            Verb::Kill(whom) | Verb::Stop(whom, _) | Verb::PowerOff(whom, _) => {
                down.extend(named(whom));
                continue;
            }
            Verb::Start(whom) => {
                named(whom).iter().for_each(|name| _ = down.remove(name));
                continue;
            }
            Verb::Expect(expect) => {
                let text = expect.to_string();
                (text, Wanted::Holds(expect.clone()))
            }
            Verb::Command(command) if reads(command) => (command.line.clone(), Wanted::Read(command.clone())),
            _ => continue,
        };
        goals.push(Goal { text, note: step.note.clone(), wanted, down: down.clone() });
    }
    if goals.is_empty() {
        return Err("this exercise has no expectations, so there is nothing to grade".to_owned());
    }
    Ok(goals)
}

/// True if the command is a console consumer with expected output, the only evidence of which messages are
/// readable.
fn reads(command: &Command) -> bool {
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
struct Examiner {
    goals: Vec<Goal>,
    marks: Vec<Mark>,
    /// Index of the first goal that has not been reached.
    next: usize,
    /// Time since which that goal has held, if it must hold for some duration.
    since: Option<u64>,
    consumed: Vec<Consumed>,
    /// Console consumers that are still running in the background.
    running: Vec<(ProcId, Vec<String>)>,
}

impl Examiner {
    fn new(goals: Vec<Goal>) -> Examiner {
        let mark = |goal: &Goal| Mark { text: goal.text.clone(), note: goal.note.clone(), ..Mark::default() };
        let marks = goals.iter().map(mark).collect();
        Examiner { goals, marks, next: 0, since: None, consumed: Vec::new(), running: Vec::new() }
    }

    async fn examine(
        &mut self,
        player: &mut ScenarioRunner,
        stage: &mut Stage,
        steps: Vec<Step>,
    ) -> Result<(), RunFailure> {
        player.begin(stage).await?;
        for step in steps {
            self.look(player, stage.world(), false);
            match &step.verb {
                Verb::Wait(span) => self.pass(player, stage, span.low.0, |_, _| false)?,
                Verb::Expect(expect) => self.expect(player, stage, expect)?,
                _ => self.play(player, stage, step).await?,
            }
        }
        self.look(player, stage.world(), false);
        let ended = player.finish(stage).await;
        self.look(player, stage.world(), true);
        ended
    }

    /// Executes a step of the session. A failed expectation does not end the grading.
    async fn play(
        &mut self,
        player: &mut ScenarioRunner,
        stage: &mut Stage,
        step: Step,
    ) -> Result<(), RunFailure> {
        let command = if let Verb::Command(command) = &step.verb { Some(command.clone()) } else { None };
        player.add_step(step);
        match player.step(stage).await {
            Ok(_) | Err(RunFailure::Expectation(_)) => {}
            Err(other) => return Err(other),
        }
        let Some(command) = command.filter(|command| command.words[0] == "kafka-console-consumer") else {
            return Ok(());
        };
        if let Some(name) = &command.background {
            let names = player.resolve(stage.world(), &Who::Name(name.clone())).unwrap_or_default();
            let proc = names.last().and_then(|name| stage.world().proc(name));
            self.running.extend(proc.map(|proc| (proc, command.words.clone())));
        } else if let Some(output) = player.reports.last().and_then(|report| report.output.clone()) {
            let down = down(player, stage.world());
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
    fn pass(
        &mut self,
        player: &mut ScenarioRunner,
        stage: &mut Stage,
        span: u64,
        enough: impl Fn(&ScenarioRunner, &World) -> bool,
    ) -> Result<(), RunFailure> {
        let mut left = span;
        while left > 0 && !enough(player, stage.world()) {
            let next = left.min(GLANCE);
            player.run_for(stage, next)?;
            left -= next;
            self.look(player, stage.world(), false);
        }
        Ok(())
    }

    /// Handles an expectation of the session itself: waits as the session did, then continues whether or not
    /// it held.
    fn expect(
        &mut self,
        player: &mut ScenarioRunner,
        stage: &mut Stage,
        expect: &Expect,
    ) -> Result<(), RunFailure> {
        let holds =
            |player: &ScenarioRunner, world: &World| evaluate::holds(expect, &Look { player, world }).is_ok();
        self.pass(player, stage, expect.within.map_or(0, |within| within.0), holds)?;
        self.pass(player, stage, expect.holds_for.map_or(0, |span| span.0), |_, _| false)
    }

    /// Checks the next goals. With `at_end`, the clients have stopped and the final read is complete.
    fn look(&mut self, player: &ScenarioRunner, world: &World, at_end: bool) {
        self.collect(player, world);
        let (now, present) = (world.now().0, down(player, world));
        while let Some(goal) = self.goals.get(self.next) {
            let found = match (&goal.wanted, present == goal.down) {
                (Wanted::Read(command), _) => self.was_read(command, &goal.down),
                (_, false) => Err(other_place(&goal.down, &present)),
                (Wanted::Holds(expect), true) => evaluate::holds(expect, &Look { player, world }),
            };
            let span = match &goal.wanted {
                Wanted::Holds(expect) => expect.holds_for.map_or(0, |span| span.0),
                Wanted::Read(_) => 0,
            };
            let mark = &mut self.marks[self.next];
            match found {
                Ok(_) if span > 0 && (at_end || now - *self.since.get_or_insert(now) < span) => {
                    "it did not hold for long enough".clone_into(&mut mark.found);
                    return;
                }
                Ok(found) => {
                    mark.found = found;
                    mark.at = Some(player.observer.seconds(world.now()));
                    self.next += 1;
                    self.since = None;
                }
                Err(found) => {
                    mark.found = found;
                    self.since = None;
                    return;
                }
            }
        }
    }

    /// Collects the output of the background consumers that have exited.
    fn collect(&mut self, player: &ScenarioRunner, world: &World) {
        let ended = |proc: &ProcId| matches!(world.state(*proc), ProcState::Down | ProcState::Halted);
        let (done, running) = self.running.drain(..).partition(|(proc, _)| ended(proc));
        self.running = running;
        for (proc, words) in done {
            let console = player.observer.consoles.get(&proc).cloned().unwrap_or_default();
            let down = down(player, world);
            self.consumed.push(Consumed { words, out: console.stdout, err: console.stderr, down });
        }
    }

    /// Checks that a consumer with the same topic, partition and bootstrap servers printed the required
    /// output.
    fn was_read(&self, wanted: &Command, at: &SortedSet<String>) -> Result<String, String> {
        let same = |words: &[String]| {
            ["--topic", "--bootstrap-server", "--partition"]
                .iter()
                .all(|o| behind(words, o) == behind(&wanted.words, o))
        };
        let fits = |one: &&Consumed| {
            one.down == *at && in_order(&wanted.prints, &one.out) && in_order(&wanted.prints_error, &one.err)
        };
        let mut alike = self.consumed.iter().filter(|one| same(&one.words)).peekable();
        let none = alike.peek().is_none();
        match alike.find(fits) {
            Some(_) => Ok("read".to_owned()),
            None if none => Err("no matching consumer has run to completion".to_owned()),
            None => Err("a matching consumer ran but printed different output".to_owned()),
        }
    }
}

fn behind<'a>(words: &'a [String], option: &str) -> Option<&'a String> {
    words.iter().zip(words.iter().skip(1)).find(|(word, _)| *word == option).map(|(_, value)| value)
}

fn in_order(patterns: &[Pattern], text: &str) -> bool {
    let mut from = 0;
    patterns.iter().all(|pattern| pattern.find(text, from).inspect(|end| from = *end).is_some())
}

/// Returns the nodes and producers that are currently down.
fn down(player: &ScenarioRunner, world: &World) -> SortedSet<String> {
    let is_down = |name: &String| {
        let processes = player.resolve(world, &Who::Name(name.clone())).unwrap_or_default();
        processes.iter().all(|process| {
            let state = world.proc(process).map(|proc| world.state(proc));
            matches!(state, None | Some(ProcState::Down | ProcState::Halted))
        })
    };
    actors(&player.scenario).into_iter().filter(is_down).collect()
}

fn other_place(wanted: &SortedSet<String>, present: &SortedSet<String>) -> String {
    let list = |names: Vec<&String>| names.into_iter().cloned().collect::<Vec<_>>().join(", ");
    let (missing, more) = (wanted.difference(present).collect(), present.difference(wanted).collect());
    match (list(missing), list(more)) {
        (missing, more) if missing.is_empty() => format!("this goal must be reached while {more} is up"),
        (missing, _) => format!("this goal must be reached while {missing} is down"),
    }
}
