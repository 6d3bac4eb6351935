//! The checks of one run: its steps that check something, the checkers, its messages, its end and its invariants.
//!
//! The first failure ends a run and names its verdict, so all its failed checks have that verdict.

use crate::plain::counted;
use crate::{
    Check, INVARIANT, InvariantKind, InvariantReport, InvariantStatus, ProgramWarning, Remark, RunReport,
    StepReport, Verdict, ViolationReport, outage,
};

const THE_END: &str = "the end";

impl RunReport {
    pub fn checks(&self) -> Vec<Check> {
        let steps = self.steps.iter().enumerate().filter_map(|(index, step)| step_check(self, index, step));
        let invariants = Vec::from_iter(self.invariants.iter().map(|it| invariant_check(self, it)));
        let mut checks = Vec::from_iter(steps.chain([checkers_check(self)]).chain(messages_check(self)));

        // The check "the end" reports the failures that have no check of their own: no recovery, nondeterminism and ^C.
        let is_told = checks.iter().any(|check| check.verdict == self.verdict);
        let is_invariant = self.deciding_invariant().is_some() || self.verdict == Verdict::Undecided;
        if self.verdict == Verdict::Pass {
            checks.push(Check::held(THE_END));
        } else if !(is_told || is_invariant && invariants.iter().any(|check| check.verdict == self.verdict)) {
            checks.push(Check::new(THE_END, self.verdict, vec![verdict_remark(self)]));
        }
        checks.extend(invariants);

        for (name, program) in &self.programs {
            checks.extend(program.warnings.iter().map(|it| warning_check(name, it, &self.reproduce)));
        }
        checks
    }

    /// Lets a run in which nothing has failed pass only if each of its checks has.
    pub fn fold_checks(&mut self) {
        if self.verdict != Verdict::Pass {
            return;
        }

        let checks = self.checks();
        self.verdict = Verdict::of_checks(&checks);
        let open = checks.into_iter().find(|check| check.verdict != Verdict::Pass);
        self.reason = open.map(|mut check| check.remarks.swap_remove(0).message);
    }

    /// Returns the line at which a failed run is reported: that of the failed invariant or step, or of the last step before
    /// the first violation.
    pub fn failure_line(&self) -> usize {
        if let Some(invariant) = self.deciding_invariant() {
            return invariant.line.max(1);
        }

        let failed = self.steps.iter().find(|s| s.fails_run());
        let violation = self.violations.iter().find(|v| v.guaranteed).or(self.violations.first());
        let line = match (failed, violation) {
            (Some(step), _) => step.line,
            (None, Some(violation)) => match self.invariant_of(violation) {
                Some(invariant) => invariant.line,
                None => line_at(self, violation.at_seconds),
            },
            (None, None) => self.steps.iter().rfind(|s| s.held.is_some()).map_or(1, |s| s.line),
        };
        line.max(1)
    }

    /// Returns true if neither a failure nor ^C has ended the run.
    fn is_unbroken(&self) -> bool {
        matches!(self.verdict, Verdict::Pass | Verdict::Undecided)
    }
}

fn line_at(report: &RunReport, seconds: f64) -> usize {
    let started = report.steps.iter().rfind(|s| s.held.is_some() && s.at_seconds <= seconds);
    started.map_or(1, |step| step.line.max(1))
}

pub(crate) fn warning_check(program: &str, warning: &ProgramWarning, reproduce: &str) -> Check {
    let name = format!("warning about {program}: {}", warning.name);
    let remark = Remark {
        detail: warning.text.clone(),
        reproduce: reproduce.to_owned(),
        ..Remark::new(warning.name, &name)
    };
    Check::warned(name, remark)
}

fn step_check(report: &RunReport, index: usize, step: &StepReport) -> Option<Check> {
    if !step.verb.is_check() && step.held != Some(false) {
        return None;
    }

    // The position in the report makes the names of repeated steps unique.
    let text = if step.text.is_empty() { step.verb.word() } else { &step.text };
    let name = format!("step {} #{index}: {text}", step.index);
    Some(match step.held {
        Some(true) => Check::held(name),
        // A what-if sets steps aside, and an experiment goes on after them or ends before them.
        _ if step.is_set_aside || report.is_unbroken() => {
            Check::excused(name, "it describes the original run")
        }
        None => Check::unfinished(name, Verdict::Undecided, "an earlier step failed"),
        Some(false) => {
            let remark = Remark {
                line: step.line.max(1),
                detail: report.with_explanation(&step.detail),
                reproduce: report.reproduce.clone(),
                ..Remark::new(
                    Verdict::Expectation.name(),
                    format!("step {} does not hold: {text}", step.index),
                )
            };
            Check::new(name, report.verdict, vec![remark])
        }
    })
}

fn invariant_check(report: &RunReport, invariant: &InvariantReport) -> Check {
    let name = crate::invariant_title(&invariant.name, 0);
    let failed = |rule: &str, problem: &str| {
        let causes = report.invariant_causes(invariant);
        let mut detail = invariant.statement();
        if !causes.is_empty() {
            detail += &format!("\nWhy: {}.", outage::because(&causes));
        }
        let remark = Remark {
            line: invariant.line.max(1),
            detail,
            reproduce: report.reproduce.clone(),
            ..Remark::new(rule, format!("{name} {problem}"))
        };
        Check::new(&name, report.verdict, vec![remark])
    };

    // A failed step ends a run, perhaps before the first measurement or the fault that matters.
    let has_all_steps = report.steps.iter().all(|step| step.held == Some(true) || step.is_set_aside);
    match invariant.status() {
        InvariantStatus::Broken if invariant.must_break => Check::held(name),
        InvariantStatus::Broken if report.is_unbroken() => Check::excused(name, "the scenario lets it break"),
        InvariantStatus::Broken => failed(INVARIANT, "is broken"),
        InvariantStatus::Reached => Check::held(name),
        _ if !has_all_steps && !report.is_unbroken() => {
            Check::unfinished(name, Verdict::Undecided, "the run ended before its last step")
        }
        InvariantStatus::Held => Check::held(name),
        // Another run of a sweep may reach it.
        _ if invariant.kind == InvariantKind::Sometimes => Check::excused(name, "this run did not reach it"),
        InvariantStatus::NeverMeasured if !report.is_unbroken() => {
            failed(Verdict::Expectation.name(), "was never measured")
        }
        _ => Check::undecided(name, invariant.line, invariant.statement()),
    }
}

fn checkers_check(report: &RunReport) -> Check {
    let built_in: Vec<&ViolationReport> =
        report.violations.iter().filter(|v| v.invariant().is_none()).collect();
    let is_only_own = report.deciding_invariant().is_some() && built_in.iter().all(|v| !v.guaranteed);
    let held = Check { seconds: report.wall_seconds, ..Check::held("checkers") };
    if report.verdict != Verdict::Violation || is_only_own {
        return held;
    }

    let mut remarks: Vec<Remark> = built_in.iter().map(|v| violation_remark(report, v)).collect();

    // If Kafka allows the finding that fails the run, only the run's reason says why it does.
    let reason = report.reason.as_deref().unwrap_or_default();
    let is_deciding = |v: &ViolationReport| reason.starts_with(&v.title());
    if let Some(index) = built_in.iter().position(|v| !v.guaranteed && is_deciding(v)) {
        remarks[..=index].rotate_right(1);
        remarks[0].detail = format!("{reason}\n{}", remarks[0].detail);
    }
    if remarks.is_empty() {
        // A violation that `finally` expects was not found.
        remarks.push(verdict_remark(report));
    }
    Check { verdict: Verdict::Violation, remarks, ..held }
}

/// Returns a check if the fate of some messages is unknown. The checkers judge that of the others.
fn messages_check(report: &RunReport) -> Option<Check> {
    const NAME: &str = "each acknowledged message was checked";
    let unchecked = report.counts().unchecked;
    (unchecked > 0 && report.verdict == Verdict::Undecided).then(|| {
        let message = format!("{} not checked", counted(unchecked, "acknowledged message"));
        Check::new(NAME, Verdict::Undecided, vec![Remark { message, ..verdict_remark(report) }])
    })
}

fn violation_remark(report: &RunReport, finding: &ViolationReport) -> Remark {
    let qualifier = match (&finding.reason, finding.guaranteed) {
        (_, true) => ", a guarantee of this configuration".to_owned(),
        (Some(reason), _) => format!(" ({reason})"),
        (None, _) => String::new(),
    };
    Remark {
        rule: finding.name.clone(),
        error: false,
        file: None,
        line: line_at(report, finding.at_seconds),
        message: format!("{} on {}{qualifier}", finding.name, finding.subject),
        detail: finding.explanation.clone(),
        reproduce: report.reproduce.clone(),
    }
}

fn verdict_remark(report: &RunReport) -> Remark {
    let reason = report.reason.clone().unwrap_or_default();
    let rule = report.verdict.name();
    Remark {
        error: matches!(report.verdict, Verdict::Crash | Verdict::Nondeterministic),
        line: report.failure_line(),
        detail: report.with_explanation(&reason),
        reproduce: report.reproduce.clone(),
        ..Remark::new(rule, format!("{rule}: {}", reason.lines().next().unwrap_or_default()))
    }
}
