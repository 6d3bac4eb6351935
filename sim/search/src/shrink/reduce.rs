//! The reduction loop, which tries ever smaller scenarios.

use std::collections::BTreeSet;

use account::{RunReport, Verdict};
use rayon::prelude::*;
use scenario::{Duration, LoadError, Scenario, VerbKind};
use serde_json::{Value, json};
use sim::runner::{self, Addons, RunError, Setup};
use wire::sorted::SortedMap;
use world::program::function::Function;
use xxhash_rust::xxh3::xxh3_64;

use super::cause::Circumstances;
use super::fixed_steps::{FixedSteps, format_duration};
use super::goal::{CandidateRun, Goal};
use super::parts;
use crate::sweep::pool::interrupted;

/// The inputs that all candidates share.
#[derive(Clone, Debug)]
pub struct Target {
    pub seed: u64,
    pub addons: Addons,
    /// The code of the clients of the kind `function`, by their names.
    pub functions: SortedMap<String, Function>,
}

impl Target {
    /// Returns the target for a scenario without programs.
    pub fn of_seed(seed: u64) -> Target {
        Target { seed, addons: Addons::default(), functions: SortedMap::new() }
    }
}

/// The resources that shrinking may use.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Wall-clock seconds.
    pub seconds: f64,
    /// The number of candidates to run in parallel; 0 means one per core.
    pub jobs: usize,
}

/// The state of a reduction, with the size of the best scenario so far.
#[derive(Clone, Debug, PartialEq)]
pub struct Progress {
    /// The number of candidates that were run.
    pub attempts: u64,
    /// The number of steps, including waits.
    pub steps: usize,
    pub nodes: usize,
    pub clients: usize,
    pub virtual_seconds: f64,
    /// The name of the current phase.
    pub phase: &'static str,
}

/// The result of shrinking.
#[derive(Clone, Debug)]
pub struct Shrunk {
    /// The reduced scenario file.
    pub document: Value,
    /// The report of its run.
    pub report: RunReport,
    /// The size of the fixed schedule before any reduction.
    pub before: Progress,
    /// The size of the result.
    pub after: Progress,
    /// True if no smaller scenario was found; false if the time ran out.
    pub finished: bool,
}

/// Why a scenario that is being shrunk has no report.
#[derive(Debug, thiserror::Error)]
pub enum AttemptError {
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error("error: {0}")]
    Run(#[from] RunError),
}

/// Runs a scenario file. Returns an error if it cannot be run.
pub fn attempt(
    document: &Value,
    target: &Target,
    limit: Option<Duration>,
) -> Result<CandidateRun, AttemptError> {
    let mut scenario = parse(document, target)?;
    if let Some(limit) = limit {
        scenario.lower_limit(limit);
    }
    let outcome = runner::run(&scenario, &Setup::new(target.seed, &target.addons))?;
    Ok(outcome.into())
}

fn parse(document: &Value, target: &Target) -> Result<Scenario, LoadError> {
    let file = target.addons.parse_generated("shrunk.json".as_ref(), document.to_string())?;
    let mut scenario = target.addons.checked_scenario(&file)?;
    scenario.functions.clone_from(&target.functions);
    Ok(scenario)
}

/// Shrinks a scenario whose run reproduces `goal`. Returns `None` if the failure disappears once the steps
/// are fixed.
pub fn shrink(
    document: &Value,
    report: RunReport,
    target: &Target,
    goal: &Goal,
    limits: Limits,
    on_progress: &mut dyn FnMut(&Progress),
) -> Option<Shrunk> {
    let limit = Duration(((report.virtual_seconds * 1.5 + 120.0) * 1e9) as u64);
    let pool = crate::sweep::pool::threads(limits.jobs).ok()?;
    let limit = Duration(limit.0 + liveness_deadline(&report));
    let (best, report) = initial_schedule(document, &report, target, goal, limit)?;
    let reproduces =
        |schedule: &FixedSteps| run_if_reproduces(&schedule.document(), target, limit, goal).is_some();
    let needs_faults = (goal.cause.is_some() || goal.invariant.is_some())
        .then(|| best.without_faults())
        .filter(|needs_faults| !reproduces(needs_faults))
        .is_some();
    let circumstances = Circumstances::of(goal, &parse(&best.document(), target).ok()?, &report);

    let elapsed = runner::stopwatch();
    let mut reducer = Reducer {
        criteria: Criteria { goal, target, limit, needs_faults, circumstances },
        pool,
        out_of_time: Box::new(move || elapsed() > limits.seconds || interrupted()),
        tried: BTreeSet::new(),
        attempts: 0,
        best,
        report,
        phase: "",
        on_progress,
    };
    let before = reducer.progress();
    let finished = reducer.reduce();
    let after = reducer.progress();
    Some(Shrunk { document: reducer.best.document(), report: reducer.report, before, after, finished })
}

/// Returns the time, in nanoseconds, to wait for a cluster that does not settle: the length of the original
/// run, however short the scenario gets.
fn liveness_deadline(report: &RunReport) -> u64 {
    if report.verdict == Verdict::Liveness { (report.virtual_seconds.ceil() * 1e9) as u64 } else { 0 }
}

/// Runs a scenario file, and returns the report if it reproduces the goal.
fn run_if_reproduces(document: &Value, target: &Target, limit: Duration, goal: &Goal) -> Option<RunReport> {
    let tried = attempt(document, target, Some(limit)).ok()?;
    goal.is_reproduced_by(&tried).then_some(tried.report)
}

/// Returns the first fixed schedule that reproduces the goal. It tries exact waits in place of ranges and
/// expectations, then also keeps the failed expectation. A longer final deadline is tried before the original
/// one, to distinguish slow progress from none.
fn initial_schedule(
    document: &Value,
    report: &RunReport,
    target: &Target,
    goal: &Goal,
    limit: Duration,
) -> Option<(FixedSteps, RunReport)> {
    let mut extended = document.clone();
    if goal.cause.is_some() && liveness_deadline(report) > 0 {
        extended["finally"]["within"] = json!(format_duration(liveness_deadline(report)));
    }
    let files = if extended == *document { vec![document] } else { vec![&extended, document] };
    files.into_iter().find_map(|file| {
        [false, true].into_iter().find_map(|keep| {
            let schedule = FixedSteps::from_run(file, &report.steps, keep);
            let report = run_if_reproduces(&schedule.document(), target, limit, goal)?;
            Some((schedule, report))
        })
    })
}

/// What a candidate must show to be adopted.
struct Criteria<'a> {
    goal: &'a Goal,
    target: &'a Target,
    limit: Duration,
    /// True if the goal is not reached without faults. Candidates must keep that property, since an
    /// expectation that can never hold is a different failure.
    needs_faults: bool,
    circumstances: Option<Circumstances>,
}

/// What a candidate has less of than the best scenario so far.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reduction {
    Steps,
    /// Time, nodes, topics, clients, load or settings.
    Surroundings,
}

impl Criteria<'_> {
    /// Runs a candidate, and returns its report if it shows the same failure.
    fn report_of(&self, schedule: &FixedSteps, reduction: Reduction) -> Option<RunReport> {
        let report = self.run(schedule)?;
        let without_faults = self.needs_faults.then(|| schedule.without_faults().document());
        if without_faults
            .is_some_and(|file| run_if_reproduces(&file, self.target, self.limit, self.goal).is_some())
        {
            return None;
        }

        // The scenario needs each of its faults by now. If the candidate can spare one, its other surroundings have
        // become a part of the cause: a failure that needed two dead brokers now needs one, and a missing setting.
        let keeps_faults = reduction == Reduction::Surroundings && self.circumstances.is_some();
        if keeps_faults && schedule.without_each_fault().any(|fewer| self.run(&fewer).is_some()) {
            return None;
        }
        Some(report)
    }

    fn run(&self, schedule: &FixedSteps) -> Option<RunReport> {
        let report = run_if_reproduces(&schedule.document(), self.target, self.limit, self.goal)?;
        self.circumstances.as_ref().is_none_or(|kept| kept.hold_in(&report)).then_some(report)
    }
}

struct Reducer<'a> {
    criteria: Criteria<'a>,
    pool: rayon::ThreadPool,
    out_of_time: Box<dyn Fn() -> bool>,
    /// Hashes of the files that have been run.
    tried: BTreeSet<u64>,
    attempts: u64,
    best: FixedSteps,
    report: RunReport,
    phase: &'static str,
    on_progress: &'a mut dyn FnMut(&Progress),
}

impl Reducer<'_> {
    fn progress(&self) -> Progress {
        let file = &self.best.file;
        let count = |value: &Value| match value {
            Value::Number(n) => n.as_u64().unwrap_or(0) as usize,
            Value::Array(list) => list.len(),
            Value::Object(map) => map.len(),
            _ => 0,
        };
        let nodes =
            |cluster: &Value| count(&cluster["brokers"]) + cluster.get("controllers").map_or(1, count);
        let named = file["clusters"].as_object().map(|clusters| clusters.values().map(nodes).sum());
        Progress {
            attempts: self.attempts,
            steps: self.best.steps(),
            nodes: named.unwrap_or_else(|| nodes(&file["cluster"])),
            clients: count(&file["clients"]),
            virtual_seconds: self.report.virtual_seconds,
            phase: self.phase,
        }
    }

    /// Reduces until nothing more can be removed (returns true) or the time runs out.
    fn reduce(&mut self) -> bool {
        self.remove_steps_after_violation();
        loop {
            let before = self.best.clone();
            self.phase = "steps";
            self.remove_needless_steps();
            self.phase = "waits";
            self.remove_waits();
            self.phase = "nodes, topics, clients";
            self.remove_parts();
            self.phase = "durations";
            self.round_durations();
            self.merge_steps();
            if (self.out_of_time)() {
                return false;
            }
            if self.best == before {
                return true;
            }
        }
    }

    /// Removes steps until each remaining one is needed.
    fn remove_needless_steps(&mut self) {
        loop {
            self.remove_steps(true);
            let count = self.best.events.len();
            self.remove_steps(false);
            self.remove_pairs();
            if self.best.events.len() == count {
                return;
            }
        }
    }

    /// Adopts the first candidate that shows the same failure, and returns its index.
    fn adopt_first(&mut self, reduction: Reduction, candidates: Vec<FixedSteps>) -> Option<usize> {
        let jobs = self.pool.current_num_threads();
        let mut fresh = Vec::new();
        for (index, schedule) in candidates.into_iter().enumerate() {
            if self.tried.insert(xxh3_64(schedule.document().to_string().as_bytes())) {
                fresh.push((index, schedule));
            }
        }
        let mut fresh = fresh.into_iter();
        loop {
            let batch: Vec<_> = fresh.by_ref().take(jobs).collect();
            if batch.is_empty() || (self.out_of_time)() {
                return None;
            }
            let criteria = &self.criteria;
            let reports: Vec<Option<RunReport>> = self.pool.install(|| {
                batch.par_iter().map(|(_, schedule)| criteria.report_of(schedule, reduction)).collect()
            });
            self.attempts += batch.len() as u64;
            let reached =
                batch.into_iter().zip(reports).find_map(|((index, schedule), r)| Some((index, schedule, r?)));
            if let Some((index, schedule, report)) = reached {
                (self.best, self.report) = (schedule, report);
                let progress = self.progress();
                (self.on_progress)(&progress);
                return Some(index);
            }
            let progress = self.progress();
            (self.on_progress)(&progress);
        }
    }

    /// Removes the steps after the violation, which cannot have caused it.
    fn remove_steps_after_violation(&mut self) {
        let Some(found) = self.criteria.goal.violation_in(&self.report) else { return };
        let (mut now, until) = (0, (found.at_seconds * 1e9) as u64);
        let after = self.best.events.iter().position(|event| {
            now += event.gap;
            let later = now > until;
            now += event.took;
            later
        });
        if let Some(index) = after {
            let mut schedule = self.best.clone();
            schedule.events.truncate(index);
            schedule.trailing_gap = 0;
            let with_time = {
                let mut s = schedule.clone();
                s.trailing_gap = self.best.gap(index);
                s
            };
            self.adopt_first(Reduction::Steps, vec![schedule, with_time]);
        }
    }

    /// Removes halves, then quarters and so on down to single steps, starting from the end.
    fn remove_steps(&mut self, keep_time: bool) {
        let mut size = self.best.events.len().div_ceil(2).max(1);
        loop {
            let len = self.best.events.len();
            let starts = (0..len).step_by(size).rev();
            let without = |start: usize| self.best.without(start..(start + size).min(len), keep_time);
            let candidates: Vec<FixedSteps> = starts.map(without).collect();
            let more = self.adopt_first(Reduction::Steps, candidates).is_some();
            if (self.out_of_time)() || !more && size == 1 {
                return;
            }
            if !more {
                size = size.div_ceil(2);
            }
            size = size.min(self.best.events.len().max(1));
        }
    }

    /// Removes pairs of steps that can only go together, such as a kill and the following start.
    fn remove_pairs(&mut self) {
        loop {
            let mut candidates = Vec::new();
            for first in 0..self.best.events.len() {
                let names = names(&self.best.events[first].step);
                let later = (first + 1..self.best.events.len())
                    .filter(|index| !names_disjoint(&names, &self.best.events[*index].step));
                for second in later.take(3) {
                    let schedule = self.best.without(second..second + 1, true);
                    candidates.push(schedule.without(first..first + 1, true));
                }
            }
            if self.adopt_first(Reduction::Steps, candidates).is_none() {
                return;
            }
        }
    }

    /// Removes delays, which makes the file shorter and the run faster.
    fn remove_waits(&mut self) {
        let with = |schedule: &FixedSteps, index: usize| {
            let mut schedule = schedule.clone();
            *schedule.gap_mut(index) = 0;
            schedule
        };
        let mut none = self.best.clone();
        (0..=none.events.len()).for_each(|index| *none.gap_mut(index) = 0);
        self.adopt_first(Reduction::Surroundings, vec![none]);
        let mut index = self.best.events.len() + 1;
        while index > 0 {
            index -= 1;
            if self.best.gap(index) > 0 {
                self.adopt_first(Reduction::Surroundings, vec![with(&self.best, index)]);
            }
        }
    }

    /// Reduces the cluster, topics and clients until nothing more can be removed.
    fn remove_parts(&mut self) {
        loop {
            let (mut index, mut any) = (0, false);
            loop {
                let files = parts::candidates(&self.best.file, self.criteria.goal.cause.is_some());
                if index >= files.len() {
                    break;
                }
                let with = |file: Value| FixedSteps { file, ..self.best.clone() };
                match self
                    .adopt_first(Reduction::Surroundings, files.into_iter().skip(index).map(with).collect())
                {
                    // Earlier candidates were tried on the larger file, and are tried again in the next
                    // round.
                    Some(adopted) => (index, any) = (index + adopted, true),
                    None => break,
                }
            }
            if !any || (self.out_of_time)() {
                return;
            }
        }
    }

    /// Replaces each delay by the shortest round duration that still reproduces the failure.
    fn round_durations(&mut self) {
        for index in (0..=self.best.events.len()).rev() {
            let now = self.best.gap(index);
            let round = (6..12).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)));
            let mut times: Vec<u64> = round.filter(|time| *time < now).collect();
            // If none of these works, round the delay to a second, a tenth of a second, and so on.
            for unit in [1_000_000_000, 100_000_000, 10_000_000, 1_000_000, 1_000] {
                times.extend([now / unit * unit, now.div_ceil(unit) * unit].into_iter().filter(|t| *t > 0));
            }
            let simpler = |time: &u64| *time < now || digits(*time) < digits(now);
            let with = |time: u64| {
                let mut schedule = self.best.clone();
                *schedule.gap_mut(index) = time;
                schedule
            };
            let candidates: Vec<FixedSteps> = times.into_iter().filter(simpler).map(with).collect();
            self.adopt_first(Reduction::Surroundings, candidates);
        }
    }

    /// Merges adjacent steps that apply the same verb to different nodes.
    fn merge_steps(&mut self) {
        let mut index = 1;
        while index < self.best.events.len() {
            let merged = merged(&self.best.events[index - 1].step, &self.best.events[index].step);
            let candidate = merged.map(|step| {
                let mut schedule = self.best.clone();
                schedule.events.remove(index);
                schedule.events[index - 1].step = step;
                schedule
            });
            if self.adopt_first(Reduction::Steps, candidate.into_iter().collect()).is_none() {
                index += 1;
            }
        }
    }
}

/// Returns the number of digits in a formatted duration.
fn digits(ns: u64) -> usize {
    super::fixed_steps::format_duration(ns).chars().filter(char::is_ascii_digit).count()
}

/// Returns all strings in a step, which include the names of its targets.
fn names(step: &Value) -> BTreeSet<String> {
    fn collect(value: &Value, names: &mut BTreeSet<String>) {
        match value {
            Value::String(text) => drop(names.insert(text.clone())),
            Value::Array(list) => list.iter().for_each(|v| collect(v, names)),
            Value::Object(map) => map.values().for_each(|v| collect(v, names)),
            _ => {}
        }
    }
    let mut all = BTreeSet::new();
    collect(step, &mut all);
    all
}

fn names_disjoint(known: &BTreeSet<String>, step: &Value) -> bool {
    names(step).is_disjoint(known)
}

/// Merges two steps with the same verb on nodes, if they differ only in their targets.
fn merged(first: &Value, second: &Value) -> Option<Value> {
    let (a, b) = (first.as_object()?, second.as_object()?);
    let mut verbs = VerbKind::ALL.iter().filter(|verb| verb.takes_processes()).map(|verb| verb.word());
    let verb = verbs.find(|verb| a.contains_key(*verb) && b.contains_key(*verb))?;
    let others = |map: &serde_json::Map<String, Value>| {
        map.iter().filter(|(key, _)| *key != verb).map(|(k, v)| (k.clone(), v.clone())).collect::<Vec<_>>()
    };
    if others(a) != others(b) || a.contains_key("as") {
        return None;
    }
    let list = |value: &Value| value.as_array().cloned().unwrap_or_else(|| vec![value.clone()]);
    let mut step = a.clone();
    step[verb] = Value::Array([list(&a[verb]), list(&b[verb])].concat());
    Some(Value::Object(step))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_with_the_same_verb_are_merged() {
        assert_eq!(
            merged(&json!({ "kill": "a" }), &json!({ "kill": ["b", "c"] })),
            Some(json!({ "kill": ["a", "b", "c"] }))
        );
        assert_eq!(merged(&json!({ "kill": "a" }), &json!({ "stop": "b" })), None);
        assert_eq!(merged(&json!({ "stop": "a", "wait": false }), &json!({ "stop": "b" })), None);
    }

    #[test]
    fn names_returns_the_targets_of_a_step() {
        let names = names(&json!({ "cut": { "between": [["broker-1"], "rest"] } }));
        assert!(!names_disjoint(&names, &json!({ "start": "broker-1" })));
        assert!(names_disjoint(&names, &json!({ "start": "broker-2" })));
    }
}
