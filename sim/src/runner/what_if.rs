//! Decides which expectations count in a run that asks "what if": one with other settings, or without some steps.
//!
//! What the original run has met describes that run, and is set aside. What it has failed or never checked stays, since that is the
//! question. Invariants, checkers and the recovery are judged as in any run.

use account::{FinalCheck, RunReport};
use scenario::{DrawnChaos, Duration, Step};

use super::experiment::{Ending, Experiment};
use super::{RunFailure, ScenarioRunner};

impl ScenarioRunner {
    /// Returns true if the run no longer follows the story that its scenario describes.
    pub(super) fn has_left_story(&self) -> bool {
        self.replay.has_diverged || self.scenario.what_if.is_some()
    }

    /// Returns true if the current step need not hold. A repair may find nothing to repair, but a fault must occur.
    pub(super) fn is_set_aside(&self, step: &Step) -> bool {
        let Some(aside) = &self.scenario.what_if else { return false };
        let verb = step.verb.kind();
        (verb.is_check() || verb.is_recovery())
            && aside.steps.as_ref().is_none_or(|met| met.contains_key(&self.path))
    }

    /// Returns what the current `chaos` step did in the original run, unless a change has rewritten that step.
    pub(super) fn original_chaos(&self) -> Option<&DrawnChaos> {
        let original = self.scenario.what_if.as_ref()?.chaos.as_ref()?.get(self.chaos_count as usize)?;
        let current = &self.plan[..self.steps_executed()].last()?.step;
        (original.step.verb == current.verb && original.step.placement == current.placement)
            .then_some(original)
    }

    /// Returns true if a step says that other copies cover its loss of data, and `keep` has not just made sure of that.
    pub(super) fn must_verify_cover(&self, step: &Step) -> bool {
        step.covered && (!self.in_chaos || self.original_chaos().is_some() || self.replay.has_diverged)
    }

    /// Shortens the `within` of an expectation that may never come true, so that later faults keep about their times.
    pub(super) fn paced(&self, within: Duration) -> Duration {
        let longest = self.scenario.what_if.as_ref().and_then(|aside| aside.steps.as_ref()?.get(&self.path));
        longest.map_or(within, |longest| within.min(*longest))
    }

    /// Lets a what-if go on after a step that does not hold. Unless the step is set aside, the run fails at its end.
    pub(super) fn defer(&mut self, failure: RunFailure) {
        // A step whose `repeat` finds no target has no report.
        let has_report = self.reports.len() == self.steps_executed();
        if has_report && self.reports.last().is_some_and(|step| step.is_set_aside) {
            self.set_aside.push(format!("step {}", self.label));
        } else {
            self.deferred_failure.get_or_insert(failure);
        }
    }

    /// An experiment checks only the final expectation that the original did not meet.
    pub(super) fn checks_final_expectation(&self, index: usize) -> bool {
        self.replay.experiment.as_ref().is_none_or(|it| it.original.ending == Ending::FinalExpectation(index))
    }

    /// Records the result of a check after the last step. Returns true if it fails the run.
    pub(super) fn fails_final_check(&mut self, check: FinalCheck, holds: bool) -> bool {
        if holds {
            self.met_final_checks.push(check);
            return false;
        }
        let Some(aside) = &self.scenario.what_if else { return true };
        if aside.final_checks.as_ref().is_some_and(|met| !met.contains(&check)) {
            return true;
        }

        self.set_aside.push(match check {
            FinalCheck::InterceptsFired => "an intercept that never fired".to_owned(),
            FinalCheck::BackgroundCommands => "the result of a background command".to_owned(),
            FinalCheck::Expectation(index) => {
                format!("finally.expect ({})", self.scenario.finally.expect[index])
            }
        });
        false
    }

    /// Names the expectations that were set aside, and did not hold.
    pub(super) fn unmet_and_set_aside(&self, report: &RunReport) -> Vec<String> {
        let mut all = self.set_aside.clone();
        let Some(aside) = &self.scenario.what_if else { return all };
        let declared = &self.scenario.finally.violations;

        if aside.required_violations {
            let missing = declared.has.iter().filter(|it| !report.has_violation(&it.name));
            all.extend(missing.map(|it| format!("the required {}", it.name)));
        }
        if aside.exact_violations && declared.is_exhaustive {
            let findings = self.observer.findings();
            let mut harmless = findings.iter().filter(|(_, it)| it.exemption_kind.is_some() && !it.is_harm());
            if harmless.any(|(_, found)| !declared.has.iter().any(|it| found.matches_name(&it.name))) {
                all.push("the list in finally.violations".to_owned());
            }
        }
        all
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
