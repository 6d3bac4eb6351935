//! Experiments as a command line has them. Proofs print these words, and `highwater run` reads them.

use std::fmt::{self, Display};
use std::str::FromStr;
use std::sync::Arc;

use account::condense;
use scenario::Verb;
use scenario::text::quote_argument;
use sim::runner::experiment::{Experiment, StepLog, Timing};

use crate::step_effects::is_fault;

/// The number of faults in a row from which they are written as a range. Chaos makes hundreds.
const MIN_RANGE: usize = 6;

/// An experiment whose steps are given by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExperimentRequest {
    /// Each is a step with all its parts and rounds, or a range of faults such as `3..9`.
    pub without: Vec<String>,
    pub other_latencies: Option<OtherLatencies>,
}

/// Another draw of all latencies from a step on. It is written `STEP:DRAW`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OtherLatencies {
    step: String,
    draw: u64,
}

/// A name that is no step of the run, or none that can be left out.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "\"{name}\" in {option} names no step that this run takes, other than a wait or an expectation\n  = help: {help}"
)]
pub struct UnknownStep {
    option: &'static str,
    name: String,
    help: String,
}

impl ExperimentRequest {
    pub(super) fn of(experiment: &Experiment) -> ExperimentRequest {
        let log = &experiment.original;
        let name = |index: usize| log.steps[index].name.clone();
        let is_next_fault = |one: &usize, next: &usize| {
            let mut between = (one + 1..*next).map(|index| &log.steps[index]);
            is_fault(&log.steps[*one]) && is_fault(&log.steps[*next]) && !between.any(|it| is_fault(it))
        };

        let mut without = Vec::new();
        for row in experiment.omitted.chunk_by(is_next_fault) {
            match row {
                [first, .., last] if row.len() >= MIN_RANGE => {
                    without.push(format!("{}..{}", name(*first), name(*last)));
                }
                _ => without.extend(row.iter().copied().map(name)),
            }
        }
        let other_latencies =
            experiment.timing.map(|it| OtherLatencies { step: name(it.from_step), draw: it.salt });
        ExperimentRequest { without, other_latencies }
    }

    /// Returns the options of `highwater run`, each after a space.
    pub fn arguments(&self) -> String {
        let mut line = String::new();
        if !self.without.is_empty() {
            line += &format!(" --without {}", quote_argument(&self.without.join(",")));
        }
        if let Some(latencies) = &self.other_latencies {
            line += &format!(" --other-latencies {}", quote_argument(&latencies.to_string()));
        }
        line
    }

    /// Finds the named steps among those of the unchanged run.
    pub fn experiment(&self, original: StepLog) -> Result<Experiment, UnknownStep> {
        let mut omitted = Vec::new();
        for word in &self.without {
            omitted.extend(steps_of(&original, word).ok_or_else(|| unknown(&original, "--without", word))?);
        }
        omitted.sort_unstable();
        omitted.dedup();

        let mut timing = None;
        if let Some(OtherLatencies { step, draw }) = &self.other_latencies {
            let first = named(&original, step).next();
            let from_step = first.ok_or_else(|| unknown(&original, "--other-latencies", step))?;
            timing = Some(Timing { from_step, salt: *draw });
        }
        Ok(Experiment { original: Arc::new(original), omitted, timing })
    }
}

/// Returns the indexes of a step's parts and rounds.
fn named<'a>(log: &'a StepLog, name: &'a str) -> impl Iterator<Item = usize> + 'a {
    (0..log.steps.len()).filter(move |index| {
        let executed = &log.steps[*index];
        let rest = executed.name.strip_prefix(name);
        !matches!(executed.step.verb, Verb::Expect(_))
            && rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '#', '/']))
    })
}

/// Returns `None` if a name or a range selects nothing.
fn steps_of(log: &StepLog, word: &str) -> Option<Vec<usize>> {
    let steps: Vec<usize> = match word.split_once("..") {
        None => named(log, word).collect(),
        Some((first, last)) => {
            let range = named(log, first).next()?..=named(log, last).last()?;
            range.filter(|index| is_fault(&log.steps[*index])).collect()
        }
    };
    (!steps.is_empty()).then_some(steps)
}

fn unknown(log: &StepLog, option: &'static str, name: &str) -> UnknownStep {
    let faults = log.steps.iter().filter(|it| is_fault(it));
    let faults: Vec<String> = faults.map(|it| format!("{} ({})", it.name, it.cause.text)).collect();
    let help = match faults.is_empty() {
        true => "this run has no faults".to_owned(),
        false => format!("steps count from 0, and the faults are {}", condense::list(faults.iter(), ", ")),
    };
    UnknownStep { option, name: name.to_owned(), help }
}

impl Display for OtherLatencies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.step, self.draw)
    }
}

impl FromStr for OtherLatencies {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<OtherLatencies, &'static str> {
        const EXPECTED: &str = "expected a step and a number from 1, such as 3:1";
        let (step, draw) = text.split_once(':').ok_or(EXPECTED)?;
        let draw = draw.parse().ok().filter(|draw| *draw > 0).ok_or(EXPECTED)?;
        Ok(OtherLatencies { step: step.to_owned(), draw })
    }
}
