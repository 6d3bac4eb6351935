//! The reduction loop, which tries ever smaller scenarios.

use std::collections::BTreeSet;

use rayon::prelude::*;
use reports::{RunReport, Verdict};
use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_64;

use super::fixed_steps::{FixedSteps, span};
use super::goal::{Goal, Tried};
use super::parts;
use crate::runner::{self, RunError, RunOptions};
use crate::scenario::{self, Duration, LoadError, VerbKind};
use crate::sweep::pool::interrupted;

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
    pub doing: &'static str,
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
pub fn attempt(document: &Value, seed: u64, limit: Option<Duration>) -> Result<Tried, AttemptError> {
    let sheet = scenario::parse("shrunk.json".as_ref(), document.to_string())?;
    let mut scenario = sheet.variant(None)?;
    if let Some(limit) = limit {
        scenario.limit = scenario.limit.min(limit);
    }
    let options = RunOptions::of_seed(seed);
    let outcome = runner::run(&scenario, &options)?;
    Ok(Tried { report: outcome.report, waits: outcome.waits })
}

/// Shrinks a scenario whose run reproduces `goal`. Returns `None` if the failure disappears once the steps
/// are fixed.
pub fn shrink(
    document: &Value,
    report: RunReport,
    seed: u64,
    goal: &Goal,
    limits: Limits,
    tell: &mut dyn FnMut(&Progress),
) -> Option<Shrunk> {
    let limit = Duration(((report.virtual_seconds * 1.5 + 120.0) * 1e9) as u64);
    let pool = crate::sweep::pool::threads(limits.jobs).ok()?;
    let limit = Duration(limit.0 + patience(&report));
    let (best, report) = first_story(document, &report, seed, goal, limit)?;
    let shown = |story: &FixedSteps| shows(&story.document(), seed, limit, goal).is_some();
    let quiet = goal.cause.is_some().then(|| best.quiet()).filter(|quiet| !shown(quiet)).is_some();
    let taken = runner::stopwatch();
    let mut reducer = Reducer {
        goal,
        seed,
        limit,
        quiet,
        pool,
        out_of_time: Box::new(move || taken() > limits.seconds || interrupted()),
        tried: BTreeSet::new(),
        attempts: 0,
        best,
        report,
        doing: "",
        tell,
    };
    let before = reducer.progress();
    let finished = reducer.reduce();
    let after = reducer.progress();
    Some(Shrunk { document: reducer.best.document(), report: reducer.report, before, after, finished })
}

/// Returns the time, in nanoseconds, to wait for a cluster that does not settle: the length of the original
/// run, however short the scenario gets.
fn patience(report: &RunReport) -> u64 {
    if report.verdict == Verdict::Liveness { (report.virtual_seconds.ceil() * 1e9) as u64 } else { 0 }
}

/// Runs a scenario file, and returns the report if it reproduces the goal.
fn shows(document: &Value, seed: u64, limit: Duration, goal: &Goal) -> Option<RunReport> {
    let tried = attempt(document, seed, Some(limit)).ok()?;
    goal.shown_by(&tried).then_some(tried.report)
}

/// Returns the first fixed schedule that reproduces the goal. It tries exact waits in place of ranges and
/// expectations, then also keeps the failed expectation. A longer final deadline is tried before the original
/// one, to distinguish slow progress from none.
fn first_story(
    document: &Value,
    report: &RunReport,
    seed: u64,
    goal: &Goal,
    limit: Duration,
) -> Option<(FixedSteps, RunReport)> {
    let mut patient = document.clone();
    if goal.cause.is_some() && patience(report) > 0 {
        patient["finally"]["within"] = json!(span(patience(report)));
    }
    let sheets = if patient == *document { vec![document] } else { vec![&patient, document] };
    sheets.into_iter().find_map(|sheet| {
        [false, true].into_iter().find_map(|keep| {
            let story = FixedSteps::of(sheet, &report.steps, keep);
            let report = shows(&story.document(), seed, limit, goal)?;
            Some((story, report))
        })
    })
}

struct Reducer<'a> {
    goal: &'a Goal,
    seed: u64,
    limit: Duration,
    /// True if the goal is not reached without faults. Candidates must keep that property, since an
    /// expectation that can never hold is a different failure.
    quiet: bool,
    pool: rayon::ThreadPool,
    out_of_time: Box<dyn Fn() -> bool>,
    /// Hashes of the files that have been run.
    tried: BTreeSet<u64>,
    attempts: u64,
    best: FixedSteps,
    report: RunReport,
    doing: &'static str,
    tell: &'a mut dyn FnMut(&Progress),
}

impl Reducer<'_> {
    fn progress(&self) -> Progress {
        let sheet = &self.best.sheet;
        let count = |value: &Value| match value {
            Value::Number(n) => n.as_u64().unwrap_or(0) as usize,
            Value::Array(list) => list.len(),
            Value::Object(map) => map.len(),
            _ => 0,
        };
        let controllers = sheet["cluster"].get("controllers").map_or(1, count);
        Progress {
            attempts: self.attempts,
            steps: self.best.steps(),
            nodes: count(&sheet["cluster"]["brokers"]) + controllers,
            clients: count(&sheet["clients"]),
            virtual_seconds: self.report.virtual_seconds,
            doing: self.doing,
        }
    }

    /// Reduces until nothing more can be removed (returns true) or the time runs out.
    fn reduce(&mut self) -> bool {
        self.cut_off_after();
        loop {
            let before = self.best.clone();
            self.doing = "steps";
            self.events(true);
            self.events(false);
            self.pairs();
            self.doing = "waits";
            self.no_waits();
            self.doing = "nodes, topics, clients";
            self.parts();
            self.doing = "durations";
            self.durations();
            self.join();
            if (self.out_of_time)() {
                return false;
            }
            if self.best == before {
                return true;
            }
        }
    }

    /// Adopts the first candidate that reaches the goal, and returns its index.
    fn first(&mut self, candidates: Vec<FixedSteps>) -> Option<usize> {
        let jobs = self.pool.current_num_threads();
        let mut fresh = Vec::new();
        for (at, story) in candidates.into_iter().enumerate() {
            let document = story.document();
            if self.tried.insert(xxh3_64(document.to_string().as_bytes())) {
                fresh.push((at, story, document));
            }
        }
        let mut fresh = fresh.into_iter();
        loop {
            let some: Vec<_> = fresh.by_ref().take(jobs).collect();
            if some.is_empty() || (self.out_of_time)() {
                return None;
            }
            let (seed, limit, goal, quiet) = (self.seed, self.limit, self.goal, self.quiet);
            let run = |story: &FixedSteps, document: &Value| {
                let report = shows(document, seed, limit, goal)?;
                let by_itself = quiet && shows(&story.quiet().document(), seed, limit, goal).is_some();
                (!by_itself).then_some(report)
            };
            let reports: Vec<Option<RunReport>> = self
                .pool
                .install(|| some.par_iter().map(|(_, story, document)| run(story, document)).collect());
            self.attempts += some.len() as u64;
            let reached = some.into_iter().zip(reports).find_map(|((at, story, _), r)| Some((at, story, r?)));
            if let Some((at, story, report)) = reached {
                (self.best, self.report) = (story, report);
                let progress = self.progress();
                (self.tell)(&progress);
                return Some(at);
            }
            let progress = self.progress();
            (self.tell)(&progress);
        }
    }

    /// Removes the steps after the violation, which cannot have caused it.
    fn cut_off_after(&mut self) {
        let Some((name, _)) = &self.goal.violation else { return };
        let Some(found) = self.report.violations.iter().find(|v| v.name == *name) else { return };
        let (mut now, until) = (0, (found.at_seconds * 1e9) as u64);
        let after = self.best.events.iter().position(|event| {
            now += event.gap;
            let later = now > until;
            now += event.took;
            later
        });
        if let Some(at) = after {
            let mut story = self.best.clone();
            story.events.truncate(at);
            story.rest = 0;
            let with_time = {
                let mut s = story.clone();
                s.rest = self.best.gap(at);
                s
            };
            self.first(vec![story, with_time]);
        }
    }

    /// Removes halves, then quarters and so on down to single steps, starting from the end.
    fn events(&mut self, keep_time: bool) {
        let mut size = self.best.events.len().div_ceil(2).max(1);
        loop {
            let len = self.best.events.len();
            let starts = (0..len).step_by(size).rev();
            let without = |start: usize| self.best.without(start..(start + size).min(len), keep_time);
            let candidates: Vec<FixedSteps> = starts.map(without).collect();
            let more = self.first(candidates).is_some();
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
    fn pairs(&mut self) {
        loop {
            let mut candidates = Vec::new();
            for first in 0..self.best.events.len() {
                let names = names(&self.best.events[first].step);
                let later = (first + 1..self.best.events.len())
                    .filter(|at| !names_disjoint(&names, &self.best.events[*at].step));
                for second in later.take(3) {
                    let story = self.best.without(second..second + 1, true);
                    candidates.push(story.without(first..first + 1, true));
                }
            }
            if self.first(candidates).is_none() {
                return;
            }
        }
    }

    /// Removes delays, which makes the file shorter and the run faster.
    fn no_waits(&mut self) {
        let with = |story: &FixedSteps, at: usize| {
            let mut story = story.clone();
            *story.gap_mut(at) = 0;
            story
        };
        let mut none = self.best.clone();
        (0..=none.events.len()).for_each(|at| *none.gap_mut(at) = 0);
        self.first(vec![none]);
        let mut at = self.best.events.len() + 1;
        while at > 0 {
            at -= 1;
            if self.best.gap(at) > 0 {
                self.first(vec![with(&self.best, at)]);
            }
        }
    }

    /// Reduces the cluster, topics and clients until nothing more can be removed.
    fn parts(&mut self) {
        loop {
            let (mut at, mut any) = (0, false);
            loop {
                let sheets = parts::candidates(&self.best.sheet, self.goal.cause.is_some());
                if at >= sheets.len() {
                    break;
                }
                let with = |sheet: Value| FixedSteps { sheet, ..self.best.clone() };
                match self.first(sheets.into_iter().skip(at).map(with).collect()) {
                    // Earlier candidates were tried on the larger file, and are tried again in the next
                    // round.
                    Some(taken) => (at, any) = (at + taken, true),
                    None => break,
                }
            }
            if !any || (self.out_of_time)() {
                return;
            }
        }
    }

    /// Replaces each delay by the shortest round duration that still reproduces the failure.
    fn durations(&mut self) {
        for at in (0..=self.best.events.len()).rev() {
            let now = self.best.gap(at);
            let round = (6..12).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)));
            let mut times: Vec<u64> = round.filter(|time| *time < now).collect();
            // If none of these works, round the delay to a second, a tenth of a second, and so on.
            for unit in [1_000_000_000, 100_000_000, 10_000_000, 1_000_000, 1_000] {
                times.extend([now / unit * unit, now.div_ceil(unit) * unit].into_iter().filter(|t| *t > 0));
            }
            let simpler = |time: &u64| *time < now || digits(*time) < digits(now);
            let with = |time: u64| {
                let mut story = self.best.clone();
                *story.gap_mut(at) = time;
                story
            };
            let candidates: Vec<FixedSteps> = times.into_iter().filter(simpler).map(with).collect();
            self.first(candidates);
        }
    }

    /// Merges adjacent steps that apply the same verb to different nodes.
    fn join(&mut self) {
        let mut at = 1;
        while at < self.best.events.len() {
            let joined = joined(&self.best.events[at - 1].step, &self.best.events[at].step);
            let candidate = joined.map(|step| {
                let mut story = self.best.clone();
                story.events.remove(at);
                story.events[at - 1].step = step;
                story
            });
            if self.first(candidate.into_iter().collect()).is_none() {
                at += 1;
            }
        }
    }
}

/// Returns the number of digits in a formatted duration.
fn digits(ns: u64) -> usize {
    super::fixed_steps::span(ns).chars().filter(char::is_ascii_digit).count()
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
fn joined(first: &Value, second: &Value) -> Option<Value> {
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
    fn steps_that_join() {
        assert_eq!(
            joined(&json!({ "kill": "a" }), &json!({ "kill": ["b", "c"] })),
            Some(json!({ "kill": ["a", "b", "c"] }))
        );
        assert_eq!(joined(&json!({ "kill": "a" }), &json!({ "stop": "b" })), None);
        assert_eq!(joined(&json!({ "stop": "a", "wait": false }), &json!({ "stop": "b" })), None);
    }

    #[test]
    fn a_step_is_about_whom_it_names() {
        let names = names(&json!({ "cut": { "between": [["broker-1"], "rest"] } }));
        assert!(!names_disjoint(&names, &json!({ "start": "broker-1" })));
        assert!(names_disjoint(&names, &json!({ "start": "broker-2" })));
    }
}
