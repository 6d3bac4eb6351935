//! The line of a run's verdict, whose words must agree with its figures.

use crate::RunReport;

impl RunReport {
    /// Returns the first words of the line. A run that lacks a required violation has the verdict `violation` too.
    pub fn verdict_label(&self) -> &'static str {
        if self.lacks_violation() { "NOT AS EXPECTED" } else { self.verdict.label() }
    }

    /// Returns true if the run has failed only because a violation that `finally.violations` requires is missing.
    pub fn lacks_violation(&self) -> bool {
        self.verdict == crate::Verdict::Violation && self.unsettled.lacks_violation
    }

    /// Returns the rest of the line. It begins with the violation that has failed the run, unless the figures show one.
    pub fn verdict_text(&self) -> String {
        let counts = self.counts();
        let shows_harm = counts.lost > 0 || counts.results.is_some_and(|it| it.missing + it.repeated > 0);
        let deciding = self.unsettled.violation.and_then(|index| self.violations.get(index));

        let figures = self.summary();
        self.after_replay_result(match deciding.filter(|_| !shows_harm) {
            Some(found) if found.invariant().is_some() => format!("an invariant is broken; {figures}"),
            Some(found) => format!("{}; {figures}", found.name),
            None => figures,
        })
    }
}
