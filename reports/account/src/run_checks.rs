//! The checks of one run, which give its verdict: its steps that check something, the checkers, its clients, its
//! messages, its end and its invariants.
//!
//! A failure that ends a run names the verdict, whatever else was found until then. So all failed checks of such a run
//! have that verdict.

use std::collections::BTreeSet;

use crate::{
    Check, Finding, InvariantKind, InvariantReport, OutcomeKind, ProblemKind, ProgramWarning, Remark,
    RunReport, Severity, StepReport, Verdict,
};

const ENDED_EARLY: &str = "the run ended before its last step";

impl RunReport {
    pub fn checks(&self) -> Vec<Check> {
        // Only a problem needs them, and most runs of a sweep have none.
        let findings = if self.unsettled.problems.is_empty() { Vec::new() } else { self.findings() };

        let steps = self.steps.iter().enumerate();
        let mut checks =
            Vec::from_iter(steps.filter_map(|(index, step)| step_check(self, index, step, &findings)));
        checks.push(checkers_check(self, &findings));
        checks.extend(findings.iter().filter_map(|finding| own_check(self, finding)));
        checks.extend(end_check(self, &findings));
        checks.extend(self.invariants.iter().map(|invariant| invariant_check(self, invariant, &findings)));

        for (name, program) in &self.programs {
            checks.extend(program.warnings.iter().map(|it| warning_check(name, it, &self.reproduce)));
        }
        checks
    }

    /// Sets the verdict to the worst of the checks, and gives its reason.
    pub fn fold_checks(&mut self) {
        let checks = self.checks();
        self.verdict = Verdict::of_checks(&checks);

        let of_problem = self.unsettled.problems.first().map(|problem| &problem.reason);
        assert!(of_problem.is_none() || self.verdict != Verdict::Pass, "each problem is under a check");

        // An invariant that is undecided has no problem.
        let open = checks.iter().find(|check| check.verdict != Verdict::Pass);
        let reason = of_problem.or(open.map(|check| &check.remarks[0].message));
        self.reason = reason.filter(|reason| !reason.is_empty()).cloned();
    }

    /// Returns the line at which a failed run is reported.
    pub fn failure_line(&self) -> usize {
        let first = self.findings().into_iter().find(|finding| finding.severity <= Severity::Undecided);
        self.line_of(first.as_ref())
    }

    /// A finding without a line is reported at the last step that ran.
    fn line_of(&self, finding: Option<&Finding>) -> usize {
        finding.and_then(|finding| finding.line).or_else(|| self.line_at(f64::INFINITY)).unwrap_or(1)
    }

    fn remark(&self, finding: &Finding) -> Remark {
        let broken_tool = [Verdict::Crash, Verdict::Nondeterministic].map(Verdict::name);
        Remark {
            error: broken_tool.contains(&finding.rule.as_str()),
            line: self.line_of(Some(finding)),
            detail: finding.details(),
            reproduce: self.reproduce.clone(),
            ..Remark::new(&finding.rule, &finding.claim)
        }
    }

    /// Returns the verdict of the failure or of the ^C that has ended the run.
    fn ending(&self) -> Option<Verdict> {
        match self.deciding_problem()? {
            ProblemKind::End(verdict) => Some(*verdict),
            _ => None,
        }
    }

    /// Returns a check that has failed. `own` is its verdict in a run that has reached its end.
    fn failed(&self, name: &str, own: Verdict, remarks: Vec<Remark>) -> Check {
        Check::new(name, self.ending().unwrap_or(own), remarks)
    }

    /// Returns true if the run may have ended before the fault that matters, or before the first measurement.
    pub(crate) fn has_ended_early(&self) -> bool {
        self.ending().is_some() && !self.steps.iter().all(|step| step.held == Some(true) || step.is_set_aside)
    }
}

pub fn warning_check(program: &str, warning: &ProgramWarning, reproduce: &str) -> Check {
    let name = format!("warning about {program}: {}", warning.name);
    let remark = Remark {
        detail: warning.text.clone(),
        reproduce: reproduce.to_owned(),
        ..Remark::new(warning.name, &name)
    };
    Check::warned(name, remark)
}

fn step_check(report: &RunReport, index: usize, step: &StepReport, findings: &[Finding]) -> Option<Check> {
    if !step.verb.is_check() && step.held != Some(false) {
        return None;
    }

    // The position in the report makes the names of repeated steps unique.
    let text = if step.text.is_empty() { step.verb.word() } else { &step.text };
    let name = format!("step {} #{index}: {text}", step.index);
    Some(match step.held {
        Some(true) => Check::held(name),
        // A what-if sets steps aside, and an experiment goes on after them or ends before them.
        _ if step.is_set_aside || report.ending().is_none() => {
            Check::excused(name, "it describes the original run")
        }
        None => Check::unfinished(name, Verdict::Undecided, "an earlier step failed"),
        Some(false) => {
            // A what-if goes on after a step that does not hold, and only the first one is a finding.
            let is_first = report.steps.iter().position(StepReport::fails_run) == Some(index);
            let is_own = |it: &&Finding| matches!(problem_kind(report, it), Some(ProblemKind::End(verdict)) if *verdict != Verdict::Nondeterministic);
            let remark = match findings.iter().find(is_own).filter(|_| is_first) {
                Some(finding) => report.remark(finding),
                None => Remark {
                    line: step.line.max(1),
                    detail: step.detail.clone(),
                    reproduce: report.reproduce.clone(),
                    ..Remark::new(
                        Verdict::Expectation.name(),
                        format!("step {} does not hold: {text}", step.index),
                    )
                },
            };
            report.failed(&name, Verdict::Expectation, vec![remark])
        }
    })
}

fn invariant_check(report: &RunReport, invariant: &InvariantReport, findings: &[Finding]) -> Check {
    let name = crate::invariant_title(&invariant.name, 0);
    let is_own = |index: &usize| report.violations[*index].invariant() == Some(&invariant.name);
    let is_forbidden = report
        .unsettled
        .problems
        .iter()
        .filter_map(|problem| problem.kind.violation())
        .any(|index| is_own(&index));
    let is_unmeasured = |finding: &Finding| matches!(problem_kind(report, finding), Some(ProblemKind::UnmeasuredInvariant(index)) if report.invariants[*index] == *invariant);
    let failed = |verdict: Verdict| {
        let own = findings.iter().filter(|it| it.violations.iter().any(is_own) || is_unmeasured(it));
        report.failed(&name, verdict, own.map(|finding| report.remark(finding)).collect())
    };

    match invariant.status() {
        _ if is_forbidden => failed(Verdict::Violation),
        OutcomeKind::Broken if invariant.must_break => Check::held(name),
        OutcomeKind::Broken => Check::excused(name, "the scenario lets it break"),
        OutcomeKind::Reached => Check::held(name),
        _ if report.has_ended_early() => Check::unfinished(name, Verdict::Undecided, ENDED_EARLY),
        OutcomeKind::Held => Check::held(name),
        // Another run of a sweep may reach it.
        _ if invariant.kind == InvariantKind::Sometimes => Check::excused(name, "this run did not reach it"),
        OutcomeKind::NeverMeasured => failed(Verdict::Expectation),
        _ => Check::undecided(name, invariant.line, invariant.statement()),
    }
}

fn problem_kind<'a>(report: &'a RunReport, finding: &Finding) -> Option<&'a ProblemKind> {
    Some(&report.unsettled.problems[finding.problem?].kind)
}

fn checkers_check(report: &RunReport, findings: &[Finding]) -> Check {
    const NAME: &str = "checkers";
    let forbidden = report.unsettled.problems.iter().filter_map(|problem| problem.kind.violation());
    let of_checkers =
        BTreeSet::from_iter(forbidden.filter(|it| report.invariant_of(&report.violations[*it]).is_none()));
    let is_own = |finding: &&Finding| {
        problem_kind(report, finding).is_some_and(ProblemKind::is_mismatch)
            || finding.violations.iter().any(|index| of_checkers.contains(index))
    };
    let remarks = Vec::from_iter(findings.iter().filter(is_own).map(|finding| report.remark(finding)));

    let check = if !remarks.is_empty() {
        report.failed(NAME, Verdict::Violation, remarks)
    } else if report.has_ended_early() {
        Check::unfinished(NAME, Verdict::Undecided, ENDED_EARLY)
    } else {
        Check::held(NAME)
    };
    Check { seconds: report.wall_seconds, ..check }
}

/// Returns the check of a problem that is not about a step, a checker or an invariant.
fn own_check(report: &RunReport, finding: &Finding) -> Option<Check> {
    let remarks = || vec![report.remark(finding)];
    match problem_kind(report, finding)? {
        ProblemKind::IdleClients => {
            Some(report.failed("each client made progress", Verdict::Expectation, remarks()))
        }
        ProblemKind::UncheckedMessages => {
            Some(Check::new("each acknowledged message was checked", Verdict::Undecided, remarks()))
        }
        ProblemKind::UncomparedState => {
            Some(Check::new("the final state was compared", Verdict::Undecided, remarks()))
        }
        _ => None,
    }
}

/// Returns the check for the failure that ended the run, unless a failed step's check reports it.
fn end_check(report: &RunReport, findings: &[Finding]) -> Option<Check> {
    const NAME: &str = "the end";
    let Some(verdict) = report.ending() else { return Some(Check::held(NAME)) };

    // Only a second run shows nondeterminism, so no step reports it.
    if verdict != Verdict::Nondeterministic && report.steps.iter().any(StepReport::fails_run) {
        return None;
    }

    // ^C is no finding.
    let finding = findings.iter().find(|finding| finding.problem == Some(0));
    let remark = finding.map_or_else(|| Remark::new(verdict.name(), verdict.name()), |it| report.remark(it));
    Some(Check::new(NAME, verdict, vec![remark]))
}
