//! "What if": the seed of a run again, with changes to its scenario.
//!
//! A change is an argument of `--what-if`. The trial of a remedy and the command line both get their scenario from
//! [`WhatIf::scenario`], so the command that a remedy prints repeats its trial exactly.

mod edited_json;
mod from_edit;

use std::borrow::Cow;
use std::collections::BTreeMap;

use reports::{RunReport, StepReport, Verdict};
use scenario::text::quote_argument;
use scenario::{Duration, Expect, Scenario, SetAside, Step, Verb};

pub(crate) use edited_json::node_keys;

/// How much longer than in the original run an expectation may wait. Any change shifts retries and heartbeats.
const GRACE_SECONDS: f64 = 1.0;

/// The line and the index of a step, which tell the steps in a `repeat` from the others.
type StepPlace = (usize, usize);

/// Changes to a scenario, each as `--set` takes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WhatIf {
    pub changes: Vec<String>,
}

impl WhatIf {
    /// Returns the changed scenario as the seed draws it, with the expectations set aside that `run` has met. `run` is
    /// the report of `original`. An error is rendered for the user.
    pub fn scenario(&self, original: &Scenario, run: &RunReport) -> Result<Scenario, String> {
        let mut changed = self.apply(original, run.seed)?;
        // Changes add up: a what-if of a what-if is that of the first run with the changes of both.
        let mut aside = original.what_if.clone().unwrap_or_else(|| met_by(run));

        // What the user has rewritten is meant for the new run.
        let old = expectations(&original.steps);
        let new = expectations(&changed.steps);
        aside.waits.retain(|place, _| new.contains_key(place) && old.get(place) == new.get(place));
        if changed.finally.violations != original.finally.violations {
            aside.required_violations = false;
            aside.exact_violations = false;
        }
        if changed.finally.expect != original.finally.expect {
            aside.final_expectations = 0;
        }

        remove_narration(&mut changed.steps);
        Ok(Scenario { what_if: Some(aside), ..changed })
    }

    /// Returns the changed scenario with all its expectations. This finds a mistake before anything has run.
    pub fn apply(&self, original: &Scenario, seed: u64) -> Result<Scenario, String> {
        let changed = original.with_changes(&self.changes)?;
        changed.drawn(seed).map_err(|problem| format!("error: with seed {seed}: {problem}"))
    }

    /// Returns the changes without the passwords of the changed scenario.
    pub fn shown(&self, changed: &Scenario) -> Vec<String> {
        self.changes.iter().map(|change| changed.secrets.hide(change).into_owned()).collect()
    }

    /// Returns the options of `highwater run`, each after a space.
    pub fn arguments(&self, changed: &Scenario) -> String {
        self.shown(changed).iter().map(|change| format!(" --what-if {}", quoted(change))).collect()
    }
}

/// An equals sign inside an argument needs no quotes.
fn quoted(change: &str) -> Cow<'_, str> {
    let is_plain = change.split('=').all(|part| quote_argument(part) == part);
    if is_plain { change.into() } else { quote_argument(change) }
}

/// Returns the expectations that describe a run. Those from its failure on are what a change is meant to meet.
fn met_by(run: &RunReport) -> SetAside {
    let failed_step = run.steps.iter().position(|step| step.held != Some(true));
    let failed_final = failed_step.map(|_| 0).or(run.unsettled.final_expectation);
    SetAside {
        steps: failed_step.unwrap_or(usize::MAX),
        final_expectations: failed_final.unwrap_or(usize::MAX),
        required_violations: !run.lacks_violation(),
        exact_violations: run.verdict == Verdict::Pass,
        waits: longest_waits(&run.steps[..failed_step.unwrap_or(run.steps.len())]),
    }
}

fn longest_waits(steps: &[StepReport]) -> BTreeMap<StepPlace, Duration> {
    let mut waits: BTreeMap<StepPlace, Duration> = BTreeMap::new();
    let mut started_at = 0.0;
    for step in steps {
        let wait = Duration(((step.at_seconds - started_at + GRACE_SECONDS) * 1e9) as u64);
        let longest = waits.entry((step.line, step.index)).or_default();
        *longest = wait.max(*longest);
        started_at = step.at_seconds;
    }
    waits
}

fn expectations(steps: &[Step]) -> BTreeMap<StepPlace, &Expect> {
    let mut all = BTreeMap::new();
    for step in steps {
        match &step.verb {
            Verb::Expect(expect) => _ = all.insert((step.line, step.index), &**expect),
            Verb::Repeat(repeat) => all.extend(expectations(&repeat.steps)),
            _ => {}
        }
    }
    all
}

/// Removes the words that tell the original story, such as "These acknowledged messages are lost".
fn remove_narration(steps: &mut [Step]) {
    for step in steps {
        step.note = None;
        match &mut step.verb {
            Verb::Show(headline) => "a stop of the lesson".clone_into(headline),
            Verb::Repeat(repeat) => remove_narration(&mut repeat.steps),
            _ => {}
        }
    }
}
