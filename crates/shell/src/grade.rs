//! Marks a session by an exercise: what of that which the exercise expects was reached, and what was not.
//!
//! The goals are the exercise's own expectations, in their order, and what its console consumers must have read. The
//! session is played again, and each goal is looked at all the time until it holds. It counts only while the same nodes
//! and producers are down as at that place of the exercise: "it goes on without broker-1" is not reached by starting
//! broker-1.

use std::sync::Arc;

use sim::runner::build;
use sim::runner::evaluate;
use sim::runner::view::Look;
use sim::runner::{RunFailure, ScenarioRunner};
use sim::scenario::{Client, ClientKind, Command, Expect, Pattern, Scenario, Step, Verb, Who};
use sim::world::{self, ProcId, ProcState, Runtime, Stage, World};
use wire::sorted::SortedSet;

/// How often somebody looks whether a goal is reached, in nanoseconds.
const GLANCE: u64 = 100_000_000;

/// Something that an exercise wants.
#[derive(Clone, Debug)]
struct Goal {
    text: String,
    note: Option<String>,
    wanted: Wanted,
    /// What is down at this place of the exercise.
    down: SortedSet<String>,
}

#[derive(Clone, Debug)]
enum Wanted {
    /// That this holds.
    Holds(Box<Expect>),
    /// That a consumer has read this.
    Read(Box<Command>),
}

/// What became of a goal.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Mark {
    /// In words.
    pub text: String,
    /// What the exercise says to it.
    pub note: Option<String>,
    /// When it was reached, in virtual seconds.
    pub at: Option<f64>,
    /// What was found instead when somebody looked last.
    pub found: String,
}

/// A session, marked.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Grade {
    /// The goals, in the order of the exercise.
    pub marks: Vec<Mark>,
    /// Why the session ended badly, if it did: a message was lost, for example.
    pub failed: Option<String>,
}

impl Grade {
    /// Whether everything was reached.
    pub fn is_solved(&self) -> bool {
        self.failed.is_none() && self.marks.iter().all(|mark| mark.at.is_some())
    }
}

/// Marks a session: it is played with this seed.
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

/// Steps with their repetitions written out.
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
                return Err(format!("line {}: a \"{word}\" like this cannot be marked", step.line));
            }
            _ => all.push(step.clone()),
        }
    }
    Ok(all)
}

// --- what an exercise wants

fn is_writer(client: &Client) -> bool {
    matches!(client.kind, ClientKind::Producer { .. } | ClientKind::Transactional { .. })
}

/// Nodes and producers: what is down among them says at which place of the exercise somebody is.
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
        return Err("this exercise expects nothing, so there is nothing to mark".to_owned());
    }
    Ok(goals)
}

/// Whether a command shows what only a consumer can know: which messages there are.
fn reads(command: &Command) -> bool {
    command.words[0] == "kafka-console-consumer"
        && !(command.prints.is_empty() && command.prints_error.is_empty())
}

// --- what a session has reached

/// What a consumer has read.
struct Consumed {
    words: Vec<String>,
    out: String,
    err: String,
    down: SortedSet<String>,
}

/// Looks at a session while it is played.
struct Examiner {
    goals: Vec<Goal>,
    marks: Vec<Mark>,
    /// The first goal that is not reached yet.
    next: usize,
    /// Since when it holds, if it must do so for a while.
    since: Option<u64>,
    consumed: Vec<Consumed>,
    /// Consumers that run on.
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

    /// A step of the session. One that does not hold does not end the examination.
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

    /// Time passes, at most so much, until something holds.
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

    /// What the session itself expects: it waits for that, as it did, and goes on in any case.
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

    /// Looks at the next goals. At the end the clients have stopped, and everything was read.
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
                    "it did not last long enough".clone_into(&mut mark.found);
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

    /// Consumers that have ended since have said what they read.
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

    /// Whether a consumer of the same topic, that asked the same brokers, has read what it must have read.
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
            None if none => Err("no consumer like this has run to its end".to_owned()),
            None => Err("such a consumer has run, and printed something else".to_owned()),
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

/// Nodes and producers that do not run now.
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
        (missing, more) if missing.is_empty() => format!("this is about a time when {more} is up"),
        (missing, _) => format!("this is about a time when {missing} is down"),
    }
}
