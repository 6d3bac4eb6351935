//! The result of a run or sweep as test cases for a CI system, with a line of the scenario file for each
//! failure. [`crate::junit`], [`crate::github`] and [`crate::sarif`] serialize it.

use crate::{
    INVARIANT, InvariantKind, InvariantReport, InvariantStatus, ProgramWarning, RunReport, StepReport,
    Verdict, ViolationReport, outage,
};

/// The rules of the warnings about a program's crashes.
pub const CRASH_WARNING: &str = "recovered-crash";
pub const RETRIABLE_CRASH_WARNING: &str = "crash-under-retriable-faults";

/// The rules of an audit's findings, and of the differences between its cluster and the real one.
pub const AUDIT_FINDING: &str = "audit";
pub const DIFFERENCE_WARNING: &str = "difference";
/// The warning about a part of the real cluster that an audit has not read.
pub const UNREAD_WARNING: &str = "not-read";
/// The warning about an entry for an accepted finding that no longer occurs.
pub const UNUSED_ENTRY_WARNING: &str = "unused-entry";
/// The warning about something in a folder that a sweep has left out.
pub const SKIPPED_WARNING: &str = "skipped";
/// The rule of a `sometimes` invariant that no run of a sweep has reached.
pub const UNREACHED_INVARIANT: &str = "unreached-invariant";

/// A scenario as a test suite.
#[derive(Clone, Debug, PartialEq)]
pub struct Suite {
    pub name: String,
    /// Path of the scenario file, relative to the working directory.
    pub file: String,
    /// Wall-clock duration.
    pub seconds: f64,
    /// The text beside the verdict: what became of the messages, and which faults were applied.
    pub summary: Option<String>,
    pub cases: Vec<Case>,
}

/// A test case: one check of the scenario.
#[derive(Clone, Debug, PartialEq)]
pub struct Case {
    /// Unique within the suite.
    pub name: String,
    /// Wall-clock or virtual duration.
    pub seconds: f64,
    /// Line in the scenario file.
    pub line: usize,
    pub outcome: Outcome,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    Passed,
    /// Not executed, for this reason.
    Skipped(String),
    Failed(Vec<Failure>),
    /// Passed, with a warning. Its `rule` is the warning's name.
    Warned(Failure),
    /// Passed, because the team has accepted this failure or warning.
    Accepted {
        remark: Failure,
        reason: String,
    },
}

impl Outcome {
    /// Returns the failures or the warning, with the word that SARIF has for their level.
    pub(crate) fn remarks(&self) -> (&'static str, &[Failure]) {
        match self {
            Outcome::Failed(failures) => ("error", failures),
            Outcome::Warned(warning) => ("warning", std::slice::from_ref(warning)),
            Outcome::Accepted { remark, .. } => ("note", std::slice::from_ref(remark)),
            Outcome::Passed | Outcome::Skipped(_) => ("note", &[]),
        }
    }
}

/// The reason why a case failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The name of a checker, or a verdict.
    pub rule: String,
    /// True if Highwater itself failed, as opposed to a check.
    pub error: bool,
    /// The file that `line` is in, unless it is that of the suite.
    pub file: Option<String>,
    pub line: usize,
    /// A one-line summary.
    pub message: String,
    /// The full explanation.
    pub detail: String,
    /// The command that reproduces the failure.
    pub reproduce: String,
}

impl Failure {
    pub(crate) fn file_in<'a>(&'a self, suite: &'a Suite) -> &'a str {
        self.file.as_deref().unwrap_or(&suite.file)
    }

    /// Returns the detail, followed by the command that reproduces the failure.
    pub fn text(&self) -> String {
        let label = if self.reproduce.is_empty() { "" } else { "Reproduce with: " };
        format!("{}\n{label}{}", self.detail.trim_end(), self.reproduce).trim().to_owned()
    }
}

/// Returns the line at which a failed run is reported: that of the failed invariant or step, or of the last step before
/// the first violation.
pub fn failure_line(report: &RunReport) -> usize {
    if let Some(invariant) = report.deciding_invariant() {
        return invariant.line.max(1);
    }

    let failed = report.steps.iter().find(|s| s.fails_run());
    let violation = report.violations.iter().find(|v| v.guaranteed).or(report.violations.first());
    let line = match (failed, violation) {
        (Some(step), _) => step.line,
        (None, Some(violation)) => match report.invariant_of(violation) {
            Some(invariant) => invariant.line,
            None => line_at(report, violation.at_seconds),
        },
        (None, None) => report.steps.iter().rfind(|s| s.held.is_some()).map_or(1, |s| s.line),
    };
    line.max(1)
}

fn line_at(report: &RunReport, seconds: f64) -> usize {
    let started = report.steps.iter().rfind(|s| s.held.is_some() && s.at_seconds <= seconds);
    started.map_or(1, |step| step.line.max(1))
}

/// Builds the suite of a run: a case for each step that checks something, one for the checkers, one for
/// each invariant, and one for any other failure.
pub fn run_suite(report: &RunReport, file: String) -> Suite {
    let mut name = report.scenario.clone();
    if let Some(variant) = &report.variant {
        name.push_str(&format!(" ({variant})"));
    }
    let mut cases: Vec<Case> =
        report.steps.iter().enumerate().filter_map(|(index, s)| step_case(report, index, s)).collect();
    cases.push(checkers_case(report));
    if report.verdict != Verdict::Violation
        && report.deciding_invariant().is_none()
        && !cases.iter().any(|c| matches!(c.outcome, Outcome::Failed(_)))
    {
        cases.push(verdict_case(report));
    }
    cases.extend(report.invariants.iter().map(|invariant| invariant_case(report, invariant)));
    for (program, warnings) in report.programs.iter().map(|(name, program)| (name, &program.warnings)) {
        cases.extend(warnings.iter().map(|warning| warning_case(program, warning, &report.reproduce)));
    }
    Suite { name, file, seconds: report.wall_seconds, summary: Some(report.verdict_text()), cases }
}

/// Builds the case of a warning about a program, which passes.
pub fn warning_case(program: &str, warning: &ProgramWarning, reproduce: &str) -> Case {
    let name = format!("warning about {program}: {}", warning.name);
    let outcome = Outcome::Warned(Failure {
        rule: warning.name.to_owned(),
        error: false,
        file: None,
        line: 1,
        message: name.clone(),
        detail: warning.text.clone(),
        reproduce: reproduce.to_owned(),
    });
    Case { name, seconds: 0.0, line: 1, outcome }
}

/// Builds the suite of a scenario that could not be run: one error at `line`, or else at the first line.
pub fn invalid_scenario_suite(file: &str, diagnostic: &str, line: Option<usize>) -> Suite {
    let message = diagnostic.lines().next().unwrap_or_default();
    let failure = Failure {
        rule: "invalid".to_owned(),
        error: true,
        file: None,
        line: line.unwrap_or(1),
        message: message.strip_prefix("error: ").unwrap_or(message).to_owned(),
        detail: diagnostic.to_owned(),
        reproduce: String::new(),
    };
    let outcome = Outcome::Failed(vec![failure]);
    let case = Case { name: "the scenario can be run".to_owned(), seconds: 0.0, line: 1, outcome };
    Suite { name: file.to_owned(), file: file.to_owned(), seconds: 0.0, summary: None, cases: vec![case] }
}

fn step_case(report: &RunReport, index: usize, step_case: &StepReport) -> Option<Case> {
    if !step_case.verb.is_check() && step_case.held != Some(false) {
        return None;
    }
    let text = if step_case.text.is_empty() { step_case.verb.word() } else { &step_case.text };
    let outcome = match step_case.held {
        Some(true) => Outcome::Passed,
        None => Outcome::Skipped("an earlier step failed".to_owned()),
        Some(false) if step_case.is_set_aside => Outcome::Skipped("it describes the original run".to_owned()),
        Some(false) => Outcome::Failed(vec![Failure {
            rule: "expectation".to_owned(),
            error: false,
            file: None,
            line: step_case.line.max(1),
            message: format!("step {} does not hold: {text}", step_case.index),
            detail: report.with_explanation(&step_case.detail),
            reproduce: report.reproduce.clone(),
        }]),
    };
    // The position in the report makes the names of repeated steps unique.
    Some(Case {
        name: format!("step {} #{index}: {text}", step_case.index),
        seconds: 0.0,
        line: step_case.line.max(1),
        outcome,
    })
}

fn invariant_case(report: &RunReport, invariant: &InvariantReport) -> Case {
    let line = invariant.line.max(1);
    let name = crate::invariant_title(&invariant.name, 0);
    let failed = |rule: &str, problem: &str| {
        let causes = report.invariant_causes(invariant);
        let mut detail = invariant.statement();
        if !causes.is_empty() {
            detail += &format!("\nWhy: {}.", outage::because(&causes));
        }
        let message = format!("{name} {problem}");
        let reproduce = report.reproduce.clone();
        Outcome::Failed(vec![Failure {
            rule: rule.to_owned(),
            error: false,
            file: None,
            line,
            message,
            detail,
            reproduce,
        }])
    };

    // A failed step ends a run, perhaps before the first measurement or the fault that matters.
    let has_all_steps = report.steps.iter().all(|step| step.held == Some(true) || step.is_set_aside);
    let outcome = match invariant.status() {
        InvariantStatus::Broken if invariant.must_break => Outcome::Passed,
        InvariantStatus::Broken => failed(INVARIANT, "is broken"),
        InvariantStatus::Reached => Outcome::Passed,
        _ if !has_all_steps && report.verdict != Verdict::Pass => {
            Outcome::Skipped("the run ended before its last step".to_owned())
        }
        InvariantStatus::Undecided => Outcome::Skipped(invariant.statement()),
        InvariantStatus::Held => Outcome::Passed,
        InvariantStatus::NeverMeasured if invariant.kind != InvariantKind::Sometimes => {
            failed(Verdict::Expectation.name(), "was never measured")
        }
        InvariantStatus::NeverMeasured | InvariantStatus::NotReached => {
            Outcome::Skipped("this run did not reach it".to_owned())
        }
    };
    Case { name, seconds: 0.0, line, outcome }
}

fn checkers_case(report: &RunReport) -> Case {
    let built_in: Vec<&ViolationReport> =
        report.violations.iter().filter(|v| v.invariant().is_none()).collect();
    let is_only_own = report.deciding_invariant().is_some() && built_in.iter().all(|v| !v.guaranteed);
    let failed = report.verdict == Verdict::Violation && !is_only_own;
    let outcome = if failed {
        let mut failures: Vec<Failure> = built_in.iter().map(|v| violation_failure(report, v)).collect();
        // If Kafka allows the finding that fails the run, only the run's reason says why it does.
        let reason = report.reason.as_deref().unwrap_or_default();
        let is_deciding = |v: &ViolationReport| reason.starts_with(&v.title());
        if let Some(index) = built_in.iter().position(|v| !v.guaranteed && is_deciding(v)) {
            failures[..=index].rotate_right(1);
            failures[0].detail = format!("{reason}\n{}", failures[0].detail);
        }
        if failures.is_empty() {
            // A violation that `finally` expects was not found.
            failures.push(verdict_failure(report));
        }
        Outcome::Failed(failures)
    } else {
        Outcome::Passed
    };
    Case { name: "checkers".to_owned(), seconds: report.wall_seconds, line: 1, outcome }
}

fn violation_failure(report: &RunReport, finding: &ViolationReport) -> Failure {
    let qualifier = match (&finding.reason, finding.guaranteed) {
        (_, true) => ", a guarantee of this configuration".to_owned(),
        (Some(reason), _) => format!(" ({reason})"),
        (None, _) => String::new(),
    };
    Failure {
        rule: finding.name.clone(),
        error: false,
        file: None,
        line: line_at(report, finding.at_seconds),
        message: format!("{} on {}{qualifier}", finding.name, finding.subject),
        detail: finding.explanation.clone(),
        reproduce: report.reproduce.clone(),
    }
}

fn verdict_case(report: &RunReport) -> Case {
    let outcome = match report.verdict {
        Verdict::Pass => Outcome::Passed,
        _ => Outcome::Failed(vec![verdict_failure(report)]),
    };
    Case { name: "the end".to_owned(), seconds: 0.0, line: 1, outcome }
}

fn verdict_failure(report: &RunReport) -> Failure {
    let reason = report.reason.clone().unwrap_or_default();
    Failure {
        rule: report.verdict.name().to_owned(),
        error: matches!(report.verdict, Verdict::Crash | Verdict::Nondeterministic),
        file: None,
        line: failure_line(report),
        message: format!("{}: {}", report.verdict.name(), reason.lines().next().unwrap_or_default()),
        detail: report.with_explanation(&reason),
        reproduce: report.reproduce.clone(),
    }
}

#[cfg(test)]
pub(crate) fn example() -> Suite {
    let failure = Failure {
        rule: "lost-write".to_owned(),
        error: false,
        file: None,
        line: 12,
        message: "lost-write on purchases-0".to_owned(),
        detail: "shop-7 <&> was acknowledged.\nNobody found it: 100 %.".to_owned(),
        reproduce: "highwater run a.json --seed 7".to_owned(),
    };
    let case = |name: &str, outcome| Case { name: name.to_owned(), seconds: 0.25, line: 3, outcome };
    let cases = vec![
        case("step 1: expect", Outcome::Passed),
        case("checkers", Outcome::Failed(vec![failure.clone(), Failure { error: true, ..failure }])),
        case("step 2: expect", Outcome::Skipped("an earlier step failed".to_owned())),
    ];
    Suite { name: "a".to_owned(), file: "scenarios/a.json".to_owned(), seconds: 0.5, summary: None, cases }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_format_has_the_summary_although_nothing_failed() {
        let summary = "2 acknowledged, 2 lost; <a> read nothing";
        let suite = Suite { summary: Some(summary.to_owned()), cases: Vec::new(), ..example() };
        let element =
            "<system-out>2 acknowledged, 2 lost; &lt;a&gt; read nothing</system-out>\n    </testsuite>";
        assert!(crate::junit::document(std::slice::from_ref(&suite)).contains(element));
        assert_eq!(crate::github::annotations(&suite), format!("::notice title=a::{summary}\n"));
        let run = &crate::sarif::document(&[suite], "0.1.0")["runs"][0];
        assert_eq!(run["properties"]["summary"], summary);
        assert_eq!(run["results"], serde_json::json!([]));
    }
}
