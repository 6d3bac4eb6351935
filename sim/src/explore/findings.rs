//! What went wrong in drawn scenarios, by its cause.

use std::sync::{Arc, Mutex};

use reports::Verdict;
use wire::sorted::{SortedMap, SortedSet};

use super::ending::{Ending, Written};
use super::{draw, name};
use crate::runner::{self, RunError, RunOptions};
use crate::shrink::{Goal, Tried, write};
use crate::sweep::line::Line;

/// A run of what a seed drew.
#[derive(Clone, Debug)]
pub struct Run {
    /// What is kept of it.
    pub line: Line,
    /// What went wrong, if something did.
    pub cause: Option<String>,
    /// The file.
    pub text: String,
    /// The largest number of replicas on one broker; 0 if the run crashed.
    pub partitions_per_broker: usize,
    /// Why findings of the checkers were no broken guarantees, by kind.
    pub exempt_findings: SortedSet<&'static str>,
    /// Why liveness expectations were waived, by kind.
    pub waived_expectations: SortedSet<&'static str>,
}

/// The kind of exemption of a run in which a client got nothing through.
const SILENT_CLIENT: &str = "a client got nothing through";

/// A generated scenario that cannot be run.
#[derive(Debug, thiserror::Error)]
#[error("error: what seed {seed} draws cannot be run: {source}\n  = help: {}", reproduce(*seed))]
pub struct ExploreError {
    pub seed: u64,
    pub source: RunError,
}

/// Draws a scenario and runs it, and writes its end meanwhile.
pub fn run(seed: u64) -> Result<Run, ExploreError> {
    let mut drawn = draw(seed);
    let written = Written::default();
    let ending = Arc::new(Mutex::new(Ending::of(&drawn, written.clone())));
    let options =
        RunOptions { reproduce: reproduce(seed), script: Some(ending.clone()), ..RunOptions::of_seed(seed) };
    let (mut exempt_findings, mut waived_expectations) = (SortedSet::new(), SortedSet::new());
    let mut partitions_per_broker = 0;
    let (line, cause) = match runner::run(&drawn.scenario, &options) {
        Ok(outcome) => {
            let ending = ending.lock().expect("a run that panics has no outcome");
            exempt_findings.extend(outcome.findings.iter().filter_map(|found| Some(found.excuse?.words())));
            waived_expectations = ending.waived.clone();
            waived_expectations.extend(outcome.only_lacks_progress.then_some(SILENT_CLIENT));
            partitions_per_broker = ending.partitions_per_broker;
            let tried = Tried { report: outcome.report, waits: outcome.waits };
            // Nobody promised that the settings that were drawn let everybody's messages through.
            let cause = if outcome.only_lacks_progress { None } else { cause(&tried) };
            (Line::of(0, &tried.report), cause)
        }
        Err(RunError::Crash(crash)) => {
            let why = crash.to_string();
            (Line::failed(0, seed, Verdict::Crash, why.clone()), Some(plain(&why)))
        }
        Err(source) => return Err(ExploreError { seed, source }),
    };
    let steps = drawn.document["steps"].as_array_mut().expect("they were drawn");
    steps.append(&mut written.steps());
    let text = write::text(&drawn.document);
    Ok(Run { line, cause, text, partitions_per_broker, exempt_findings, waived_expectations })
}

/// The line that runs what a seed draws.
pub fn reproduce(seed: u64) -> String {
    format!("highwater run {} --seed {seed}", name(seed))
}

/// Why a run went wrong: the same for all that went wrong in the same way and at the same place.
fn cause(run: &Tried) -> Option<String> {
    let goal = Goal::of(run, None)?;
    if goal.cause.is_none() {
        return Some(goal.to_string());
    }
    // Behind the colon stands what the cluster waits for; the first of it is enough.
    let why = run.report.why.as_deref().unwrap_or_default();
    let (_, what) = why.split_once(": ").unwrap_or(("", why));
    Some(format!("{}: {}", goal.verdict.word(), plain(what.split("; ").next().unwrap_or(what))))
}

/// A text without the words that have numbers: names, offsets and times are others in each run.
fn plain(text: &str) -> String {
    let first = text.lines().next().unwrap_or_default();
    let words =
        first.split(' ').map(|word| if word.contains(|c: char| c.is_ascii_digit()) { "…" } else { word });
    let mut plain: Vec<&str> = words.collect();
    plain.dedup();
    plain.join(" ")
}

/// Findings by their causes.
#[derive(Clone, Debug, Default)]
pub struct Findings(SortedMap<String, Finding>);

/// What was found several times.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The first run, which is shown and shrunk.
    pub first: Line,
    /// Its file.
    pub text: String,
    /// Its seeds.
    pub seeds: Vec<u64>,
}

impl Findings {
    /// Adds what a run found.
    pub fn add(&mut self, run: &Run) {
        let Some(cause) = &run.cause else { return };
        let finding = || Finding { first: run.line.clone(), text: run.text.clone(), seeds: Vec::new() };
        self.0.entry(cause.clone()).or_insert_with(finding).seeds.push(run.line.seed);
    }

    /// By cause, those of the lowest seed first.
    pub fn all(&self) -> Vec<(&str, &Finding)> {
        let mut all: Vec<(&str, &Finding)> =
            self.0.iter().map(|(cause, found)| (cause.as_str(), found)).collect();
        all.sort_by_key(|(_, found)| found.first.seed);
        all
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn names_and_numbers_are_no_part_of_a_cause() {
        let why = "group g1 waits for consumer-2 since 10.5 s";
        assert_eq!(super::plain(why), "group … waits for … since … s");
    }
}
