//! The failure that a shrunk scenario must reproduce.

use account::{ProblemKind, RunReport, Verdict, ViolationReport};
use sim::runner::{Outcome, RunFailure, StepFailure};

/// The result of running a candidate scenario.
#[derive(Clone, Debug)]
pub struct CandidateRun {
    pub report: RunReport,
    /// The conditions that the cluster was still waiting for, if the run ended early.
    pub waits: Vec<String>,
    /// The reason why the run ended early.
    pub failure: Option<RunFailure>,
}

impl From<Outcome> for CandidateRun {
    fn from(outcome: Outcome) -> CandidateRun {
        let Outcome { report, waits, failure, .. } = outcome;
        CandidateRun { report, waits, failure }
    }
}

impl CandidateRun {
    /// Returns true if the verdict is due to a finding that the scenario requires and the run lacks.
    fn lacks_finding(&self) -> bool {
        self.report.verdict == Verdict::Violation
            && matches!(self.report.mismatch(), Some(ProblemKind::Missing(_)))
    }
}

/// The failure to reproduce.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Goal {
    pub verdict: Verdict,
    /// The checker that fired, and whether it found a broken guarantee.
    pub violation: Option<(String, bool)>,
    /// The scenario's own invariant, if the violation is that this one is broken.
    pub invariant: Option<String>,
    /// Why Kafka allows that finding. `None` stands for any reason.
    pub exemption: Option<String>,
    /// True if the run failed because it lacks a finding that the scenario requires.
    pub lacks_finding: bool,
    /// The assertion message, with its numbers masked.
    pub assertion: Option<String>,
    /// The reason why an expectation failed, or why the cluster did not settle.
    pub cause: Option<Signature>,
}

/// Identifies a failure that no checker reported.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signature {
    /// The expected and the actual value, with counts masked.
    reason: String,
    /// The conditions that the cluster was waiting for, with counts masked.
    waits: Vec<String>,
    /// The original message of the run.
    message: String,
}

impl Signature {
    fn from_run(run: &CandidateRun) -> Signature {
        let message = run.report.reason.clone().unwrap_or_default();
        let waits = run.waits.iter().map(|text| mask_counts(text)).collect();
        let reason = match &run.failure {
            // The expected value comes from the scenario file, so it is not masked.
            Some(RunFailure::Expectation(StepFailure { reason, found: Some(found) })) => {
                format!("{reason}; found {}", mask_counts(found))
            }
            // The pending conditions follow the reason, and are compared separately.
            Some(RunFailure::Liveness(reason)) => mask_counts(reason),
            _ => mask_counts(&message),
        };
        Signature { reason, waits, message }
    }

    /// Returns true if a smaller run failed for this cause. It may be waiting for fewer conditions, but not
    /// for others.
    fn matches(&self, run: &CandidateRun) -> bool {
        let other = Signature::from_run(run);
        let waits = other.waits.iter().all(|text| self.waits.contains(text));
        other.reason == self.reason && waits && other.waits.is_empty() == self.waits.is_empty()
    }
}

impl Goal {
    /// Returns the failure of a run: the violation `named` if given, otherwise the one that decided the
    /// verdict, or the verdict itself. Returns `None` if there is no such failure.
    pub fn from_run(run: &CandidateRun, named: Option<&str>) -> Option<Goal> {
        let report = &run.report;
        let verdict = report.verdict;
        let goal = |violation: Option<&ViolationReport>, assertion| {
            let exemption = violation.and_then(|v| v.reason.clone());
            let invariant = violation.and_then(ViolationReport::invariant).map(str::to_owned);
            let violation = violation.map(|v| (v.name.clone(), v.guaranteed));
            let ended = matches!(
                verdict,
                Verdict::Expectation | Verdict::Liveness | Verdict::Violation | Verdict::Undecided
            );
            let cause = (ended && violation.is_none()).then(|| Signature::from_run(run));
            Some(Goal {
                verdict,
                violation,
                invariant,
                exemption,
                lacks_finding: run.lacks_finding(),
                assertion,
                cause,
            })
        };
        if let Some(name) = named {
            let found = report.violations.iter().filter(|v| v.name == name || v.invariant() == Some(name));
            let found: Vec<_> = found.collect();
            let best = found.iter().find(|v| v.guaranteed).or(found.first())?;
            return goal(Some(best), None);
        }
        let broken_guarantee = report.violations.iter().find(|v| v.guaranteed && v.invariant().is_none());
        // The first one may be required by the scenario, while another event fails the run.
        let is_about_first_guarantee = |index: usize| {
            let event = report.violations[index].primary(&report.violations);
            broken_guarantee.is_some_and(|first| first.primary(&report.violations) == event)
        };
        match verdict {
            Verdict::Crash => goal(None, report.reason.as_deref().map(mask_numbers)),
            Verdict::Violation => match report.mismatch() {
                Some(ProblemKind::Unexpected(index))
                    if !report.violations[*index].guaranteed
                        || report.deciding_invariant().is_some()
                        || !is_about_first_guarantee(*index) =>
                {
                    goal(Some(&report.violations[*index]), None)
                }
                Some(ProblemKind::Missing(_) | ProblemKind::Loss) => goal(None, None),
                _ => goal(broken_guarantee.or(report.violations.first()), None),
            },
            Verdict::Liveness | Verdict::Expectation | Verdict::Undecided => {
                // A checker's finding is more specific than the point at which the run got stuck.
                goal(broken_guarantee, None)
            }
            Verdict::Pass | Verdict::Nondeterministic | Verdict::Interrupted => {
                let promised = report.violations.iter().find(|v| v.guaranteed);
                promised.and_then(|found| goal(Some(found), None))
            }
        }
    }

    /// Returns true if a run reproduces this failure. A violation also counts if it now decides a run that
    /// originally got stuck.
    pub fn is_reproduced_by(&self, run: &CandidateRun) -> bool {
        let report = &run.report;
        match (&self.violation, &self.assertion) {
            (Some(_), _) => {
                let ended = report.verdict == self.verdict
                    || matches!(self.verdict, Verdict::Expectation | Verdict::Liveness)
                        && report.verdict == Verdict::Violation;
                ended && self.violation_in(report).is_some() && (self.lacks_finding || !run.lacks_finding())
            }
            (None, Some(text)) => {
                report.verdict == Verdict::Crash
                    && report.reason.as_deref().map(mask_numbers).as_ref() == Some(text)
            }
            (None, None) => {
                report.verdict == self.verdict && self.cause.as_ref().is_none_or(|cause| cause.matches(run))
            }
        }
    }

    /// Returns the first violation of a run that is the one to reproduce.
    pub(super) fn violation_in<'a>(&self, report: &'a RunReport) -> Option<&'a ViolationReport> {
        let (name, promised) = self.violation.as_ref()?;
        report.violations.iter().find(|v| {
            let has_exemption = self.exemption.is_none() || v.reason == self.exemption;
            v.name == *name
                && v.guaranteed == *promised
                && v.invariant() == self.invariant.as_deref()
                && has_exemption
        })
    }

    /// Describes this failure as it appears in a run that reproduces it, with the figures of that run.
    pub fn describe(&self, run: &CandidateRun) -> String {
        assert!(self.is_reproduced_by(run), "only a run that shows the failure can describe it");
        let cause = self.cause.as_ref().map(|_| Signature::from_run(run));
        Goal { cause, ..self.clone() }.to_string()
    }
}

impl std::fmt::Display for Goal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if let Some(name) = &self.invariant {
            return write!(f, "the broken {}", account::invariant_title(name, 0));
        }
        match (&self.violation, &self.assertion, &self.cause) {
            (Some((name, true)), ..) => write!(f, "{name} with a broken guarantee"),
            (Some((name, false)), ..) => write!(f, "{name}"),
            (None, Some(text), _) => write!(f, "the assertion \"{text}\""),
            (None, None, Some(cause)) => write!(f, "this: {}", cause.message),
            (None, None, None) => write!(f, "the verdict {}", self.verdict.name()),
        }
    }
}

/// Returns the first line with its numbers masked, because nodes, offsets and times change as a scenario
/// shrinks.
pub(super) fn mask_numbers(reason: &str) -> String {
    let line = reason.lines().next().unwrap_or_default();
    let mut text = String::new();
    for c in line.chars() {
        match c {
            '0'..='9' if text.ends_with('#') => {}
            '0'..='9' => text.push('#'),
            _ => text.push(c),
        }
    }
    text
}

/// Masks counts, offsets and times, which change as a scenario shrinks. Names and replica lists are kept, and
/// so is zero, which indicates a different failure than a positive count.
fn mask_counts(text: &str) -> String {
    let (mut out, mut rest, mut in_list) = (String::new(), text, false);
    while let Some(c) = rest.chars().next() {
        let is_number = |c: char| c.is_ascii_digit() || c == '.';
        let length = rest.find(|c| !is_number(c)).unwrap_or(rest.len());
        let number = rest[..length].trim_end_matches('.');
        let in_name = out.ends_with(|c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.'));
        if !c.is_ascii_digit() || in_name || in_list || number.parse() == Ok(0.0) {
            let taken = if c.is_ascii_digit() { number.len() } else { c.len_utf8() };
            out.push_str(&rest[..taken]);
            rest = &rest[taken..];
            in_list = c == '[' || in_list && c != ']';
            continue;
        }
        out.push('#');
        rest = &rest[number.len()..];
        // Mask the unit of a duration too.
        let unit = ["ns", "us", "ms", "s", "m", "h"].into_iter().find(|unit| {
            rest.strip_prefix(unit).is_some_and(|after| !after.starts_with(char::is_alphanumeric))
        });
        rest = &rest[unit.map_or(0, str::len)..];
    }
    out
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::shrink::reduce::{Target, attempt};

    #[test]
    fn assertion_messages_are_compared_without_numbers() {
        assert_eq!(mask_numbers("broker-2: offset 1234 < 9\nafter"), "broker-#: offset # < #");
    }

    #[test]
    fn causes_are_compared_without_counts() {
        for (text, want) in [
            ("ISR [1, 3]", "ISR [1, 3]"),
            ("acked 120, lost 0", "acked #, lost 0"),
            ("acked rate 0.0/s over 5s", "acked rate 0.0/s over #"),
            ("acked rate 12.5/s over 5s", "acked rate #/s over #"),
            (
                "orders-10 waits for broker-2, which is at 90 of 100.",
                "orders-10 waits for broker-2, which is at # of #.",
            ),
            ("and within 1m it did not", "and within # it did not"),
            ("shop.1 has read", "shop.1 has read"),
        ] {
            assert_eq!(mask_counts(text), want);
        }
    }

    /// Returns a run with this outcome.
    fn ended(verdict: Verdict, reason: &str, waits: &[&str]) -> CandidateRun {
        let file = json!({ "title": "t", "cluster": { "brokers": 1, "controllers": 1 }, "steps": [{ "wait": "1ms" }] });
        let mut tried = attempt(&file, &Target::of_seed(1), None).unwrap();
        (tried.report.verdict, tried.report.reason) = (verdict, Some(reason.to_owned()));
        tried.waits = waits.iter().map(|text| (*text).to_owned()).collect();
        tried
    }

    #[test]
    fn an_expectation_that_fails_for_another_reason_is_another_failure() {
        let expectation = |found: &str, waits: &[&str]| {
            ended(Verdict::Expectation, &format!("expected orders-0: ISR size 3; found {found}"), waits)
        };
        let down =
            ["broker-2 is down", "orders-0 waits for broker-2, which is down", "prices-0 has no leader"];
        let goal = Goal::from_run(&expectation("ISR [1, 3]", &down), None).unwrap();
        assert!(goal.is_reproduced_by(&expectation("ISR [1, 3]", &down[..2])));
        assert!(!goal.is_reproduced_by(&expectation("there is no partition orders-0", &down)));
        assert!(!goal.is_reproduced_by(&expectation("ISR [1]", &down)));
        assert!(!goal.is_reproduced_by(&expectation("ISR [1, 3]", &["broker-3 is down"])));
        assert!(!goal.is_reproduced_by(&expectation("ISR [1, 3]", &[])));
    }

    #[test]
    fn a_cluster_that_waits_for_something_else_is_another_failure() {
        let stuck = |waits: &[&str]| {
            let reason = format!(
                "everything was healed, and within 1m the cluster did not come to rest: {}",
                waits[0]
            );
            ended(Verdict::Liveness, &reason, waits)
        };
        let goal = Goal::from_run(&stuck(&["group billing has read orders-0 up to 7 of 90"]), None).unwrap();
        assert!(goal.is_reproduced_by(&stuck(&["group billing has read orders-0 up to 1 of 9"])));
        assert!(!goal.is_reproduced_by(&stuck(&["group billing is PreparingRebalance, not Stable"])));
    }
}
