//! Plays a scenario: start-up, steps, expectations. The player is a value beside the world: both can be cloned between
//! two steps, and the copy plays on to the same end.

use std::sync::Arc;

use reports::{StepReport, Tone};
use wire::sorted::{SortedMap, SortedSet};

use super::chaos::Scheduled;
use super::expectation::{Clock, next_look};
use super::export::Export;
use super::handle::Handle;
use super::observer::Observer;
use crate::scenario::{Scenario, Step, Verb, Who};
use crate::world::chance::{Chance, derive};
use crate::world::{SimTime, Stage, VerbError, World, WorldError};
/// What depends on time alone is looked at again after this much of it.
pub(super) const GLANCE: u64 = 10_000_000;

/// Why a run ended before its end.
#[derive(Clone, Debug, PartialEq)]
pub enum Stop {
    /// A step did not hold.
    Expectation(String),
    /// The cluster did not get there in time.
    Liveness(String),
    /// A node stopped on an assertion.
    Crash(String),
    /// Somebody outside wanted it to end.
    Interrupted,
}

impl From<WorldError> for Stop {
    fn from(error: WorldError) -> Stop {
        match error {
            WorldError::Livelock { .. } => Stop::Liveness(error.to_string()),
            WorldError::Assertion { .. } => Stop::Crash(error.to_string()),
        }
    }
}

/// A step with the names that a repetition bound.
#[derive(Clone, Debug)]
struct Planned {
    /// `3`; `4.2 #3` is the third round of the second step in the repetition that is step 4.
    label: String,
    step: Step,
    bindings: Vec<(String, Who)>,
}

/// Plays one scenario.
#[derive(Clone)]
pub struct Player {
    /// What is played.
    pub scenario: Arc<Scenario>,
    /// What is known so far.
    pub observer: Observer,
    /// The steps that were played.
    pub reports: Vec<StepReport>,
    plan: Arc<Vec<Planned>>,
    next: usize,
    /// That of the step that is played.
    label: String,
    /// For whoever waits for the run.
    pub(super) handle: Option<Arc<Handle>>,
    /// Names kept with `as`, by what they stand for.
    pub(super) kept: SortedMap<String, Vec<String>>,
    /// The last step that changed something.
    pub(super) changed_at: SimTime,
    pub(super) chance: Chance,
    pub(super) commands: u32,
    /// What chaos did.
    pub schedule: Vec<Scheduled>,
    /// What chaos broke that it was to keep: there is nothing, or chaos or the core is wrong.
    pub not_kept: Vec<String>,
    /// How many times chaos came.
    pub(super) chaoses: u32,
    /// Whether it is chaos that plays a step.
    pub(super) in_chaos: bool,
    pub(super) seed: u64,
    /// Clients that showed nothing, though nobody expected that, with the reason.
    pub silent: Vec<String>,
    /// How far a wall clock was wrong at most, in nanoseconds.
    pub(super) leapt: u64,
    /// The nodes that have lost their power or their disk in this run.
    pub(super) damaged: SortedSet<i32>,
}

impl Player {
    /// A player at the beginning.
    pub fn new(scenario: Arc<Scenario>, seed: u64) -> Player {
        let mut plan = Vec::new();
        flatten(&scenario.steps, ("", ""), &[], &mut plan);
        Player {
            observer: Observer::new(&scenario),
            scenario,
            reports: Vec::new(),
            plan: Arc::new(plan),
            next: 0,
            label: String::new(),
            handle: None,
            kept: SortedMap::new(),
            changed_at: SimTime::ZERO,
            chance: derive(seed, "steps"),
            commands: 0,
            schedule: Vec::new(),
            not_kept: Vec::new(),
            chaoses: 0,
            in_chaos: false,
            seed,
            silent: Vec::new(),
            leapt: 0,
            damaged: SortedSet::new(),
        }
    }

    /// From now on the clients' history is kept, to be written as a file: see [`Observer::take_history`].
    pub fn keep_history(&mut self) {
        self.observer.keep_history(Export::new(&self.scenario, self.seed));
    }

    /// One more step behind all others: whoever plays by hand thinks of the next one when the last has been played.
    pub fn add(&mut self, step: Step) {
        let label = step.index.to_string();
        Arc::make_mut(&mut self.plan).push(Planned { label, step, bindings: Vec::new() });
    }

    /// How many steps there are, repetitions counted out.
    pub fn len(&self) -> usize {
        self.plan.len()
    }

    /// Whether there is no step at all.
    pub fn is_empty(&self) -> bool {
        self.plan.is_empty()
    }

    /// How many steps were played.
    pub fn played(&self) -> usize {
        self.next
    }

    // --- time

    /// Lets things happen until `until`, or until `enough` says so; whether it did. What happened is observed.
    pub(super) fn advance(
        &mut self,
        stage: &mut Stage,
        until: SimTime,
        clock: Clock,
        mut enough: impl FnMut(&Player, &World) -> bool,
    ) -> Result<bool, Stop> {
        self.observer.observe(stage.world_mut());
        if enough(self, stage.world()) {
            return Ok(true);
        }
        let mut glance = stage.world().now().0 / GLANCE;
        loop {
            let next = stage.world().next_at().filter(|next| *next <= until);
            let alone = next_look(clock, self, stage.world().now());
            if let Some(at) = alone.filter(|at| *at < next.unwrap_or(until)) {
                stage.run_until(at)?;
                self.observer.observe(stage.world_mut());
                if enough(self, stage.world()) {
                    return Ok(true);
                }
                continue;
            }
            if next.is_none() {
                break;
            }
            let limit = alone.map_or(until, |at| at.min(until));
            let look = self.must_look(stage.world().now());
            let happened = loop {
                stage.run_quietly(limit, look)?;
                let happened = self.observer.observe(stage.world_mut());
                // Until the next glance, only work of consumers and news of settings move the next look.
                let is_busy = self.observer.clients.processing.due().is_some()
                    || self.observer.judge.is_asking_around();
                if is_busy || alone.is_some() || stage.world().must_look(limit, look) {
                    break happened;
                }
                if enough(self, stage.world()) {
                    return Ok(true);
                }
            };
            let bin = stage.world().now().0 / GLANCE;
            if (happened || bin != glance) && enough(self, stage.world()) {
                return Ok(true);
            }
            if bin != glance && self.handle.as_ref().is_some_and(|h| h.reached(stage.world().now().0)) {
                return Err(Stop::Interrupted);
            }
            glance = bin;
            self.within_limit(stage)?;
        }
        stage.run_until(until)?;
        self.observer.observe(stage.world_mut());
        Ok(enough(self, stage.world()))
    }

    /// From when on each step of the world matters, even if nothing is told: at the next glance, when a record is done,
    /// beyond the run's limit. While brokers hear of a setting one after the other, each does.
    fn must_look(&self, now: SimTime) -> SimTime {
        if self.observer.judge.is_asking_around() {
            return now;
        }
        let glance = SimTime((now.0 / GLANCE + 1) * GLANCE);
        let done = self.observer.clients.processing.due().map_or(SimTime::END, SimTime);
        let over = SimTime(self.observer.origin.0.saturating_add(self.scenario.limit.0).saturating_add(1));
        glance.min(done).min(over)
    }

    fn within_limit(&self, stage: &Stage) -> Result<(), Stop> {
        let limit = self.scenario.limit;
        if stage.world().now().since(self.observer.origin).0 > limit.0 {
            return Err(Stop::Liveness(format!("the run exceeded its limit of {limit} virtual time")));
        }
        Ok(())
    }

    /// Lets so much time pass.
    pub fn pass(&mut self, stage: &mut Stage, span: u64) -> Result<(), Stop> {
        let until = stage.world().now() + wire::drive::Nanos(span);
        self.advance(stage, until, Clock::Events, |_, _| false).map(|_| ())
    }

    /// Lets things happen for at most `span`, until something holds; whether it did.
    pub fn until(
        &mut self,
        stage: &mut Stage,
        span: u64,
        enough: impl FnMut(&Player, &World) -> bool,
    ) -> Result<bool, Stop> {
        self.watch(stage, span, Clock::Events, enough)
    }

    /// The same for what may hold without an event.
    pub(super) fn watch(
        &mut self,
        stage: &mut Stage,
        span: u64,
        clock: Clock,
        enough: impl FnMut(&Player, &World) -> bool,
    ) -> Result<bool, Stop> {
        let until = stage.world().now() + wire::drive::Nanos(span);
        self.advance(stage, until, clock, enough)
    }

    pub(super) fn verb(&self, done: Result<(), VerbError>, word: &str) -> Result<(), Stop> {
        done.map_err(|e| Stop::Expectation(format!("{word}: {e}")))
    }

    // --- steps

    /// Plays the next step; `false` when there is none left. A step that does not hold ends the run.
    pub async fn step(&mut self, stage: &mut Stage) -> Result<bool, Stop> {
        let at = stage.world().now();
        let names_of = |player: &Player, who: &Who| player.names_of(stage.world(), who);
        let Some((step, mut report)) = self.next_step(at, names_of)? else { return Ok(false) };
        let played = self.play(stage, &step, &mut report).await;
        self.step_ended(stage.world().now(), &step, report, played).map(|()| true)
    }

    /// Takes the next step, whatever world it is to be played in, with its report as it begins.
    pub fn next_step(
        &mut self,
        at: SimTime,
        names_of: impl Fn(&Player, &Who) -> Result<Vec<String>, String>,
    ) -> Result<Option<(Step, StepReport)>, Stop> {
        let Some(planned) = self.plan.get(self.next).cloned() else { return Ok(None) };
        self.next += 1;
        for (name, who) in &planned.bindings {
            let names = names_of(self, who).map_err(Stop::Expectation)?;
            self.kept.insert(name.clone(), names);
        }
        self.label = planned.label;
        let step = planned.step;
        if let Some(section) = &step.section {
            self.observer.tell(at, "", section.clone(), Tone::Section);
        }
        if !matches!(step.verb, Verb::Wait(_) | Verb::Expect(_) | Verb::Command(_)) {
            self.changed_at = at;
        }
        if !matches!(step.verb, Verb::Expect(_)) {
            self.observer.node_events.clear();
        }
        if !matches!(step.verb, Verb::Wait(_) | Verb::Expect(_) | Verb::Command(_)) {
            self.observer.forget_warnings();
        }
        let report = StepReport {
            index: step.index,
            verb: step.verb.kind(),
            line: step.line,
            note: step.note.clone(),
            section: step.section.clone(),
            ..StepReport::default()
        };
        Ok(Some((step, report)))
    }

    /// A step was played.
    pub fn step_ended(
        &mut self,
        now: SimTime,
        step: &Step,
        mut report: StepReport,
        played: Result<(), Stop>,
    ) -> Result<(), Stop> {
        report.at_seconds = self.observer.seconds(now);
        report.held = Some(played.is_ok());
        if let Err(Stop::Expectation(why)) = &played {
            report.detail.clone_from(why);
        }
        if matches!(step.verb, Verb::Chaos(_)) {
            self.changed_at = now;
        }
        // What was seen is explained once it was seen.
        if let (Ok(()), true, Some(note)) = (&played, looks(&step.verb), &step.note) {
            self.observer.tell(now, "", note.clone(), Tone::Note);
        }
        self.reports.push(report);
        played.map_err(|stop| match stop {
            Stop::Expectation(why) => {
                let who = format!("step {}", self.label);
                self.observer.tell(now, &who, format!("did not hold: {why}"), Tone::Bad);
                Stop::Expectation(why)
            }
            other => other,
        })
    }

    /// From now on a name of the file means this process.
    pub fn keep(&mut self, name: &str, process: &str) {
        self.keep_all(name, vec![process.to_owned()]);
    }

    /// The same for several.
    pub fn keep_all(&mut self, name: &str, processes: Vec<String>) {
        self.kept.insert(name.to_owned(), processes);
    }

    /// The steps that were not reached, for the report.
    pub fn not_run(&self) -> Vec<StepReport> {
        let rest = self.plan[self.next..].iter();
        rest.map(|p| StepReport {
            index: p.step.index,
            verb: p.step.verb.kind(),
            line: p.step.line,
            ..StepReport::default()
        })
        .collect()
    }

    pub(super) fn tell_step(&mut self, stage: &Stage, step: &Step, text: String) {
        self.tell_step_at(stage.world().now(), step, text);
    }

    /// A step's line in the timeline, and its note.
    pub fn tell_step_at(&mut self, at: SimTime, step: &Step, text: String) {
        if let Some(reel) = self.observer.camera.reel() {
            reel.step(step.verb.kind());
        }
        let who = if self.in_chaos { "chaos".to_owned() } else { format!("step {}", self.label) };
        self.observer.tell(at, &who, text, Tone::Step);
        // What is to come is told before it comes.
        if let Some(note) = step.note.as_ref().filter(|_| !looks(&step.verb)) {
            self.observer.tell(at, "", note.clone(), Tone::Note);
        }
    }

    /// How far a wall clock was wrong at most, in nanoseconds.
    pub fn leapt(&self) -> u64 {
        self.leapt
    }

    /// When the last step began that changed something.
    pub fn changed_at(&self) -> SimTime {
        self.changed_at
    }
}

/// Whether a step looks at something, and changes nothing by itself: its note says what was seen.
fn looks(verb: &Verb) -> bool {
    matches!(verb, Verb::Expect(_) | Verb::Command(_))
}

/// Writes repetitions out. Labels have what stands before the step's own number, and after it.
fn flatten(
    steps: &[Step],
    (before, after): (&str, &str),
    bindings: &[(String, Who)],
    plan: &mut Vec<Planned>,
) {
    for step in steps {
        let within = format!("{before}{}.", step.index);
        let round = |round: usize| format!("{after} #{round}");
        match &step.verb {
            Verb::Repeat(repeat) if repeat.each.is_empty() => {
                for times in 1..=repeat.times {
                    flatten(&repeat.steps, (&within, &round(times as usize)), bindings, plan);
                }
            }
            Verb::Repeat(repeat) => {
                for (times, who) in (1..).zip(&repeat.each) {
                    let mut bound = bindings.to_vec();
                    bound.push((repeat.name.clone().unwrap_or_default(), who.clone()));
                    flatten(&repeat.steps, (&within, &round(times)), &bound, plan);
                }
            }
            _ => plan.push(Planned {
                label: format!("{before}{}{after}", step.index),
                step: step.clone(),
                bindings: bindings.to_vec(),
            }),
        }
    }
}
