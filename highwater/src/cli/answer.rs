//! Finds the answer to a scenario's question, for the terminal.

use account::{Answer, Verdict};
use reports::terminal::Verbosity;
use scenario::Scenario;
use sim::runner::Outcome;
use story::Story;

/// A larger run gets no answer, since filming it would delay its report.
pub(super) const MAX_FRAMES: u64 = 100_000;

/// Returns true if `about` asks a question that the report would answer. The run must then be filmed.
pub(super) fn is_wanted(scenario: &Scenario, verbosity: Verbosity) -> bool {
    let has_question = scenario.about.as_ref().is_some_and(|about| about.contains('?'));
    has_question && verbosity != Verbosity::Quiet && scenario.programs().next().is_none()
}

/// Returns the answer, if one is wanted and the run has a film.
pub(super) fn of_run(scenario: &Scenario, outcome: &Outcome, verbosity: Verbosity) -> Option<Answer> {
    let report = &outcome.report;
    let has_ended =
        !matches!(report.verdict, Verdict::Interrupted | Verdict::Nondeterministic | Verdict::Crash);
    if !is_wanted(scenario, verbosity) || !has_ended || report.frames > MAX_FRAMES {
        return None;
    }

    let drawn = scenario.drawn(report.seed).ok()?;
    Story::of(outcome.film.as_ref()?, &drawn, report, &reports::json::document(report)).answer()
}
