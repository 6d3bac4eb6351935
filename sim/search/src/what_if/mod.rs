//! "What if": the seed of a run again, with changes to its scenario.
//!
//! A change is an argument of `--what-if`. The trial of a remedy, the page and the command line all get their scenario
//! from [`WhatIf::scenario`], so a printed command repeats its run exactly.

mod edited_json;
mod from_edit;
mod set_aside;

use std::borrow::Cow;

use account::{RunReport, Verdict};
use scenario::text::quote_argument;
use scenario::{Scenario, Step, Verb};

pub(crate) use edited_json::write_edits;

/// The change that sets all expectations aside.
const MARK: &str = "/what_if=true";

/// Changes to a scenario, each as `--set` takes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WhatIf {
    pub changes: Vec<String>,
}

impl WhatIf {
    /// Returns the changed scenario as the seed draws it, with the expectations set aside that `run` has met, and with
    /// the faults that its chaos has drawn. `run` is the report of `original`. An error is rendered for the user.
    pub fn scenario(&self, original: &Scenario, run: &RunReport) -> Result<Scenario, String> {
        let mut changed = self.apply(original, run.seed)?;
        let aside = match self.is_marked() {
            true => set_aside::everything(original, run, &changed),
            false => set_aside::of(original, run, &changed),
        };
        remove_narration(&mut changed.steps);
        Ok(Scenario { what_if: Some(aside), ..changed })
    }

    fn is_marked(&self) -> bool {
        self.changes.iter().any(|change| change == MARK)
    }

    /// Returns the overrides for the film of the changed run, whose `overrides` end with the changes. They mark the
    /// scenario as a what-if, so that an edited copy has the same rules. The mark sets all expectations aside, so a run
    /// that fails one does not get it.
    pub fn film_overrides(&self, overrides: &[String], changed: &RunReport) -> Vec<String> {
        let has_failed = changed.verdict == Verdict::Expectation || changed.lacks_violation();
        let needs_mark = !self.changes.is_empty() && !self.is_marked() && !has_failed;
        overrides.iter().cloned().chain(needs_mark.then(|| MARK.to_owned())).collect()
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

/// Removes the words that tell the original story, such as "These acknowledged messages are lost".
fn remove_narration(steps: &mut [Step]) {
    for step in steps {
        step.note = None;
        match &mut step.verb {
            Verb::Show(headline) => "a picture of the lesson".clone_into(headline),
            Verb::Repeat(repeat) => remove_narration(&mut repeat.steps),
            _ => {}
        }
    }
}
