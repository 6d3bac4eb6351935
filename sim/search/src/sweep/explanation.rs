//! Picks the finding that explains a kind of failure.
//!
//! A sweep keeps only a summary of each run. So it repeats one run of each kind, with the reruns that show a cause and a
//! fix, and selects from the findings of that report. Without such a report, the summary's reason is all that it knows.

use std::collections::BTreeMap;

use account::{Finding, RunReport, Severity, Verdict, ViolationReport, invariant_title};

use super::failures::FailureKind;
use super::invariants::RunKey;
use super::summary::RunSummary;

/// The reports of the runs that were repeated.
pub type Reruns = BTreeMap<RunKey, RunReport>;

/// Returns the finding that has decided the verdict of a run. `report` is that of its repetition.
pub fn of_failure(run: &RunSummary, report: Option<&RunReport>) -> Finding {
    let severity = if run.verdict == Verdict::Undecided { Severity::Undecided } else { Severity::Error };
    let unexplained = || Finding {
        severity,
        claim: title(run),
        line: Some(run.source_line),
        what: run.reason.clone(),
        ..Finding::default()
    };
    report.and_then(|report| deciding(run, report)).unwrap_or_else(unexplained)
}

fn deciding(run: &RunSummary, report: &RunReport) -> Option<Finding> {
    match &run.failure {
        Some(FailureKind::Invariant { name }) if run.verdict == Verdict::Violation => {
            of_invariant(report, name)
        }
        // One checker can find several kinds of failure, each with its own reason.
        Some(FailureKind::Finding { checker, cause }) => {
            of_violation(report, |it| it.name == *checker && it.reason == *cause)
                .or_else(|| of_violation(report, |it| it.name == *checker))
        }
        // The lines of a merge may be those of another build, whose failure does not repeat.
        _ if report.verdict != run.verdict => None,
        _ => report.findings().into_iter().next(),
    }
}

pub fn of_invariant(report: &RunReport, name: &str) -> Option<Finding> {
    of_violation(report, |violation| violation.invariant() == Some(name))
}

/// Returns the finding of a checker, unless it is also that of an invariant, whose own check explains it.
pub(super) fn of_checker_alone(report: &RunReport, checker: &str) -> Option<Finding> {
    let finding = of_violation(report, |violation| violation.name == checker)?;
    let has_invariant =
        finding.violations.iter().any(|index| report.violations[*index].invariant().is_some());
    (!has_invariant).then_some(finding)
}

/// Returns the most serious finding that has such a violation.
pub fn of_violation(report: &RunReport, is_sought: impl Fn(&ViolationReport) -> bool) -> Option<Finding> {
    let has_it =
        |finding: &Finding| finding.violations.iter().any(|index| is_sought(&report.violations[*index]));
    report.findings().into_iter().find(has_it)
}

/// Names the kind of a run's failure, in words that are the same with any seed.
pub fn title(run: &RunSummary) -> String {
    match &run.failure {
        _ if run.verdict == Verdict::Undecided => "a run is undecided".to_owned(),
        Some(FailureKind::Finding { checker, cause: None }) => format!("{checker}, guarantee broken"),
        Some(FailureKind::Finding { checker, cause: Some(cause) }) => format!("{checker} ({cause})"),
        Some(FailureKind::Invariant { name }) => {
            let problem = if run.verdict == Verdict::Violation { "is broken" } else { "was never measured" };
            format!("{} {problem}", invariant_title(name, 0))
        }
        Some(FailureKind::MissingFinding { checker }) => format!("no {checker}"),
        Some(FailureKind::Step { index, line }) => format!("step {index} (line {line}) did not hold"),
        Some(FailureKind::Finally { .. }) => "an expectation of \"finally\" did not hold".to_owned(),
        Some(FailureKind::IdleClient) => "a client made no progress".to_owned(),
        Some(FailureKind::Stuck { .. } | FailureKind::Message { .. }) | None => {
            run.verdict.label().to_lowercase()
        }
    }
}
