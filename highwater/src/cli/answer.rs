//! Finds the answer to a scenario's question, for the terminal.

use reports::terminal::Verbosity;
use reports::{Answer, Verdict};
use scenario::Scenario;
use sim::runner::experiment::Experiment;
use sim::runner::{self, Outcome, RunOptions};
use story::Story;

/// A larger run gets no answer, since filming it would delay its report.
const MAX_FRAMES: u64 = 100_000;

/// Returns the answer if `about` asks a question. It comes from a film, for which the seed is run again if necessary.
pub(super) fn of_run(
    scenario: &Scenario,
    outcome: &Outcome,
    experiment: Option<Experiment>,
    verbosity: Verbosity,
) -> Option<Answer> {
    let report = &outcome.report;
    let has_ended =
        !matches!(report.verdict, Verdict::Interrupted | Verdict::Nondeterministic | Verdict::Crash);
    let has_question = report.about.as_ref().is_some_and(|about| about.contains('?'));
    let is_wanted = has_question && verbosity != Verbosity::Quiet;
    if !is_wanted || !has_ended || report.frames > MAX_FRAMES || !report.programs.is_empty() {
        return None;
    }
    let drawn = scenario.drawn(report.seed).ok()?;
    if let Some(film) = &outcome.film {
        return Story::of(film, &drawn, report).answer();
    }
    let filmed =
        runner::run(scenario, &RunOptions { film: true, experiment, ..RunOptions::of_seed(report.seed) })
            .ok()?;
    Story::of(filmed.film.as_ref()?, &drawn, &filmed.report).answer()
}
