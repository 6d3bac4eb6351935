//! The checks of a command in suites, one for each file, and the rules that their remarks name.

use crate::{Check, Finding, Remark, RunReport, Severity, Verdict};

/// The rules of the warnings about a program's crashes.
pub const CRASH_WARNING: &str = "recovered-crash";
pub const RETRIABLE_CRASH_WARNING: &str = "crash-under-retriable-faults";

/// The rules of an audit's findings, and of the differences between its cluster and the real one.
pub const AUDIT_FINDING: &str = "audit";
pub const DIFFERENCE: &str = "difference";
/// The rule of a part of the real cluster that an audit has not read.
pub const UNREAD: &str = "not-read";
/// The warning about an entry for an accepted finding that no longer occurs.
pub const UNUSED_ENTRY_WARNING: &str = "unused-entry";
/// The rule of something in a folder that a sweep has left out.
pub const SKIPPED: &str = "skipped";
/// The rule of a line of a valid scenario that does nothing, or that is probably a mistake.
pub const SCENARIO_WARNING: &str = "scenario-warning";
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
    pub checks: Vec<Check>,
    /// The findings that fail no check. Only JUnit has a place for them that raises no alarm.
    pub other_findings: Vec<Finding>,
}

impl Verdict {
    /// Returns the verdict of a command, which its exit code and all its reports follow.
    pub fn of_suites(suites: &[Suite]) -> Verdict {
        Verdict::of_checks(suites.iter().flat_map(|suite| &suite.checks))
    }
}

impl Suite {
    pub fn of_run(report: &RunReport, file: String) -> Suite {
        let mut name = report.scenario.clone();
        if let Some(variant) = &report.variant {
            name.push_str(&format!(" ({variant})"));
        }
        let summary = Some(report.verdict_text());
        let mut other_findings = report.findings();
        other_findings.retain(|finding| finding.severity > Severity::Undecided);
        Suite { name, file, seconds: report.wall_seconds, summary, checks: report.checks(), other_findings }
    }

    /// Returns the suite of a scenario that could not be run: one error at `line`, or else at the first line.
    pub fn of_invalid_scenario(file: &str, diagnostic: &str, line: Option<usize>) -> Suite {
        let message = diagnostic.lines().next().unwrap_or_default();
        let remark = Remark {
            error: true,
            line: line.unwrap_or(1),
            detail: diagnostic.to_owned(),
            ..Remark::new("invalid", message.strip_prefix("error: ").unwrap_or(message))
        };
        Suite::of_file(file, Check::new("the scenario can be run", Verdict::Undecided, vec![remark]))
    }

    /// Returns the suite that stands in a report until its command has ended.
    pub fn unfinished() -> Suite {
        let message = "unfinished: Highwater is still running, or it ended without a result";
        let remark = Remark { error: true, ..Remark::new("unfinished", message) };
        Suite::of_file("highwater", Check::new("the command has finished", Verdict::Undecided, vec![remark]))
    }

    /// Returns the suite of a file of which nothing was run.
    pub fn of_file(file: &str, check: Check) -> Suite {
        Suite {
            name: file.to_owned(),
            file: file.to_owned(),
            seconds: 0.0,
            summary: None,
            checks: vec![check],
            other_findings: Vec::new(),
        }
    }

    pub fn file_of<'a>(&'a self, remark: &'a Remark) -> &'a str {
        remark.file.as_deref().unwrap_or(&self.file)
    }
}
