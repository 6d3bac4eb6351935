//! Decides which expectations count in a run that asks "what if": one with other settings, or without some steps.
//!
//! What the original run has met describes that run, and is set aside. What it has failed stays, since that is the
//! question. Invariants, checkers and the recovery are judged as in any run.

use scenario::{Duration, Step};

use super::experiment::{Ending, Experiment};
use super::{RunFailure, ScenarioRunner};

impl ScenarioRunner {
    /// Returns true if the run no longer follows the story that its scenario describes.
    pub(super) fn has_left_story(&self) -> bool {
        self.replay.has_diverged || self.scenario.what_if.is_some()
    }

    /// Returns true if the current step need not hold.
    pub(super) fn is_step_set_aside(&self) -> bool {
        self.scenario.what_if.as_ref().is_some_and(|aside| self.steps_executed() <= aside.steps)
    }

    /// Shortens the `within` of an expectation that may never come true, so that later faults keep about their times.
    pub(super) fn paced(&self, step: &Step, within: Duration) -> Duration {
        let aside = self.scenario.what_if.as_ref().filter(|_| self.is_step_set_aside());
        let longest = aside.and_then(|aside| aside.waits.get(&(step.line, step.index)));
        longest.map_or(within, |longest| within.min(*longest))
    }

    /// Lets a what-if go on after a step that does not hold. Unless the step is set aside, the run fails at its end.
    pub(super) fn defer(&mut self, failure: RunFailure) {
        if !self.is_step_set_aside() {
            self.deferred_failure.get_or_insert(failure);
        }
    }

    pub(super) fn checks_final_expectation(&self, index: usize) -> bool {
        let has_failed = |it: &Experiment| it.original.ending == Ending::FinalExpectation(index);
        self.replay.experiment.as_ref().is_none_or(has_failed)
            && self.scenario.what_if.as_ref().is_none_or(|aside| index >= aside.final_expectations)
    }

    /// Returns true if the change may have removed the cause of a violation that the scenario requires.
    pub(super) fn may_prevent_violation(&self) -> bool {
        let omits_cause = |it: &Experiment| !it.omitted.is_empty() && !it.original.lacks_violation;
        (self.replay.has_diverged && self.replay.experiment.as_ref().is_some_and(omits_cause))
            || self.scenario.what_if.as_ref().is_some_and(|aside| aside.required_violations)
    }

    /// Returns true if the list in `finally.violations` only says what the original run has found.
    pub(super) fn may_add_violation(&self) -> bool {
        self.scenario.what_if.as_ref().is_some_and(|aside| aside.exact_violations)
    }
}
