//! Follows the goals of a task through a replay. They are reached in order, and stay reached.

use std::sync::Arc;

use scenario::chapter::Goal;
use scenario::condition::{Input, Test};
use scenario::{Client, ClientKind, Command, Condition, Scenario, Target};
use sim::runner::ScenarioRunner;
use sim::runner::environment::view::SimView;
use sim::runner::steps::evaluate::{Evaluation, evaluate};
use wire::sorted::SortedSet;
use world::{ProcState, World};

use super::counts::{self, Baselines};
use super::outputs::ToolOutputs;
use super::result::GoalResult;

/// Reading all logs is costly. Within a wait, it is repeated only after this many nanoseconds.
const SCAN_INTERVAL: u64 = 1_000_000_000;
/// That interval grows by its own length for each this many frames, or else the cost of a busy run would be quadratic.
const FRAMES_PER_INTERVAL: u64 = 20_000;

/// The occasion of a check.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Occasion {
    WithinWait,
    BetweenSteps,
    /// The clients have stopped, and the final read is complete.
    AfterRun,
}

#[derive(Clone, Default)]
pub(super) struct GoalProgress {
    goals: Arc<Vec<Goal>>,
    /// For an exercise, the nodes and producers that must be down at each goal. A task states such things itself.
    phases: Option<Arc<Vec<SortedSet<String>>>>,
    /// For each goal, how often its violation had occurred in the set-up.
    earlier_violations: Vec<u64>,
    pub results: Vec<GoalResult>,
    /// Index of the first goal that has not been reached.
    next: usize,
    /// Time since which that goal has held, if it must hold for some duration.
    since: Option<u64>,
    /// The indexes of that goal's conditions whose event has occurred.
    seen_events: SortedSet<usize>,
    /// Where that goal's counts began, if it is relative.
    baselines: Baselines,
    next_scan: u64,
    outputs: ToolOutputs,
}

impl GoalProgress {
    /// Begins after the set-up of a task. Its events and violations are not the student's.
    pub fn of_task(goals: &[Goal], runner: &mut ScenarioRunner, world: &World) -> GoalProgress {
        runner.observer.node_events.clear();
        let earlier = |goal: &Goal| {
            goal.violation.as_ref().map_or(0, |name| violations(&runner.validated_against_logs(world), name))
        };
        let result = |goal: &Goal| GoalResult { text: goal.label.clone(), ..GoalResult::default() };
        GoalProgress {
            earlier_violations: goals.iter().map(earlier).collect(),
            results: goals.iter().map(result).collect(),
            goals: Arc::new(goals.iter().map(with_separate_checks).collect()),
            ..GoalProgress::default()
        }
    }

    pub fn of_exercise(goals: Vec<Goal>, phases: Vec<SortedSet<String>>) -> GoalProgress {
        assert_eq!(goals.len(), phases.len());
        let result = |goal: &Goal| GoalResult {
            text: goal.label.clone(),
            note: goal.note.clone(),
            ..GoalResult::default()
        };
        GoalProgress {
            earlier_violations: vec![0; goals.len()],
            results: goals.iter().map(result).collect(),
            goals: Arc::new(goals),
            phases: Some(Arc::new(phases)),
            ..GoalProgress::default()
        }
    }

    /// Takes in the command that the runner has just executed or started.
    pub fn add_command(&mut self, runner: &ScenarioRunner, world: &World, command: &Command) {
        let mut wanted = self.goals[self.next..].iter().filter_map(|goal| goal.command.as_ref());
        if wanted.any(|wanted| wanted.words[0] == command.words[0]) {
            self.outputs.add(runner, world, command, down(runner, world));
        }
    }

    /// Checks the next goals.
    pub fn check(&mut self, runner: &mut ScenarioRunner, world: &World, occasion: Occasion) {
        let down = if self.phases.is_some() { down(runner, world) } else { SortedSet::new() };
        self.outputs.collect(runner, world, &down);

        let goals = self.goals.clone();
        for goal in &goals[self.next..] {
            let goal = self.baselines.anchored(goal, runner, world);
            let found = self.measure(&goal, runner, world, &down, occasion);
            match self.require_duration(&goal, found, world.now().0, occasion) {
                Ok(found) => self.reach(found, runner.observer.seconds(world.now())),
                Err(found) => {
                    self.results[self.next].found = found;
                    break;
                }
            }
        }

        // In a task, events and outputs count only for the goal whose turn it is. Otherwise a description of the
        // healthy cluster from before the fault would pass for one from after the repair.
        if self.phases.is_none() {
            runner.observer.node_events.clear();
            self.outputs.end_check();
        }
    }

    /// Marks the open goals that no further steps can reach.
    pub fn find_dead_ends(&mut self, runner: &mut ScenarioRunner, world: &World) {
        for (index, goal) in self.goals.iter().enumerate().skip(self.next) {
            // The counts of a later relative goal have not begun.
            if goal.is_relative && index > self.next {
                continue;
            }

            let goal = self.baselines.anchored(goal, runner, world);
            let is_passed = |condition| counts::has_passed_for_good(condition, runner, world);
            self.results[index].is_out_of_reach = goal.conditions.iter().any(is_passed);
        }
    }

    fn reach(&mut self, found: String, seconds: f64) {
        let result = &mut self.results[self.next];
        assert!(result.at.is_none(), "a goal is reached once");
        result.found = found;
        result.at = Some(seconds);

        self.next += 1;
        self.since = None;
        self.seen_events.clear();
        self.baselines = Baselines::default();
        self.outputs.forget_earlier();
        self.next_scan = 0;
    }

    fn require_duration(
        &mut self,
        goal: &Goal,
        found: Result<String, String>,
        now: u64,
        occasion: Occasion,
    ) -> Result<String, String> {
        let found = found.inspect_err(|_| self.since = None)?;
        let span = goal.holds_for.map_or(0, |span| span.0);
        let since = *self.since.get_or_insert(now);
        if span > 0 && (occasion == Occasion::AfterRun || now - since < span) {
            return Err("it did not hold for long enough".to_owned());
        }
        Ok(found)
    }

    /// Returns what was found. It is an error unless all parts of the goal hold now.
    fn measure(
        &mut self,
        goal: &Goal,
        runner: &mut ScenarioRunner,
        world: &World,
        down: &SortedSet<String>,
        occasion: Occasion,
    ) -> Result<String, String> {
        match (self.phases.as_ref().map(|phases| &phases[self.next]), &goal.command) {
            (Some(phase), Some(command)) => return self.outputs.was_read(command, phase),
            (Some(phase), None) if phase != down => return Err(phase_mismatch(phase, down)),
            _ => {}
        }

        // An event lasts no time, so it is remembered until the other parts hold.
        for (index, condition) in goal.conditions.iter().enumerate() {
            if is_event(condition) && evaluate_in_cluster(runner, world, condition).holds {
                self.seen_events.insert(index);
            }
        }

        // An exercise ends with a final read, and until then uses the running counts. A task has no such end.
        let needs_scan =
            self.phases.is_none() && (goal.violation.is_some() || goal.conditions.iter().any(reads_logs));
        let mut found = Vec::new();
        for (index, condition) in goal.conditions.iter().enumerate() {
            let is_scanned = needs_scan && reads_logs(condition);
            if !self.seen_events.contains(&index) && !is_scanned {
                found.push(require(runner, world, condition)?);
            }
        }
        if let Some(command) = &goal.command {
            found.push(self.outputs.was_printed(runner, command)?);
        }
        if needs_scan {
            found.push(self.scan_if_due(goal, runner, world, occasion)?);
        }
        Ok(found.join("; "))
    }

    /// Measures the parts of a goal that only whole logs show, such as a loss.
    fn scan_if_due(
        &mut self,
        goal: &Goal,
        runner: &ScenarioRunner,
        world: &World,
        occasion: Occasion,
    ) -> Result<String, String> {
        let now = world.now().0;
        if occasion == Occasion::WithinWait && now < self.next_scan {
            return Err(self.results[self.next].found.clone());
        }
        self.next_scan = now + SCAN_INTERVAL * (1 + world.counts().frames / FRAMES_PER_INTERVAL);
        let mut scanned = runner.validated_against_logs(world);

        let mut found = Vec::new();
        for condition in goal.conditions.iter().filter(|condition| reads_logs(condition)) {
            found.push(require(&mut scanned, world, condition)?);
        }
        if let Some(name) = &goal.violation {
            if violations(&scanned, name) <= self.earlier_violations[self.next] {
                return Err(format!("no {name}"));
            }
            found.push(name.clone());
        }

        // A goal with a duration has to hold at the next check too.
        self.next_scan = now;
        Ok(found.join("; "))
    }
}

/// Splits the conditions on events and on whole logs into their checks. An event can then be remembered, and the logs
/// are read only when all else holds. Those of a relative goal are split too, because each count has its own baseline.
fn with_separate_checks(goal: &Goal) -> Goal {
    let is_split = |condition: &Condition| {
        goal.is_relative || condition.depends_on(Input::Events) || reads_logs(condition)
    };
    let separate = |condition: &Condition| match is_split(condition) {
        true => condition.checks.iter().map(|check| condition.with_only(check.clone())).collect(),
        false => vec![condition.clone()],
    };
    Goal { conditions: goal.conditions.iter().flat_map(separate).collect(), ..goal.clone() }
}

fn is_event(condition: &Condition) -> bool {
    condition.atoms().iter().all(|atom| matches!(atom, (Test::Event(..), false)))
}

fn reads_logs(condition: &Condition) -> bool {
    condition.depends_on(Input::WholeLogs)
}

fn violations(runner: &ScenarioRunner, name: &str) -> u64 {
    let findings = runner.observer.findings().into_iter();
    findings.filter(|(_, finding)| finding.matches_name(name)).map(|(_, finding)| finding.count).sum()
}

fn require(runner: &mut ScenarioRunner, world: &World, condition: &Condition) -> Result<String, String> {
    let Evaluation { holds, found } = evaluate_in_cluster(runner, world, condition);
    if holds { Ok(found) } else { Err(found) }
}

/// Evaluates a condition in the cluster that it concerns.
pub(super) fn evaluate_in_cluster(
    runner: &mut ScenarioRunner,
    world: &World,
    condition: &Condition,
) -> Evaluation {
    let (cluster, condition) = runner.localize(condition);
    runner.in_cluster(cluster, |runner| evaluate(&condition, &SimView { runner, world }))
}

pub(super) fn is_writer(client: &Client) -> bool {
    matches!(client.kind, ClientKind::Producer { .. } | ClientKind::Transactional { .. })
}

/// Returns the nodes and producers. The subset that is down identifies the current phase of the exercise.
pub(super) fn actors(scenario: &Scenario) -> Vec<String> {
    let nodes = scenario.all_nodes().map(|node| node.name.clone());
    nodes.chain(scenario.clients.iter().filter(|c| is_writer(c)).map(|c| c.name.clone())).collect()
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

fn phase_mismatch(expected: &SortedSet<String>, down: &SortedSet<String>) -> String {
    let missing: Vec<String> = expected.difference(down).cloned().collect();
    let more: Vec<String> = down.difference(expected).cloned().collect();
    match missing.is_empty() {
        true => format!("this goal must be reached while {} is up", more.join(", ")),
        false => format!("this goal must be reached while {} is down", missing.join(", ")),
    }
}
