//! The findings of a run's problems that no checker reports, such as an unmet expectation.

use super::{Finding, Severity};
use crate::{InvariantOutcome, InvariantReport, Problem, ProblemKind, RunReport, Verdict, outage};

pub(super) fn findings(report: &RunReport) -> Vec<Finding> {
    let problems = report.unsettled.problems.iter().enumerate();
    let of_problems =
        problems.filter_map(|(index, it)| Some(Finding { problem: Some(index), ..finding(report, it)? }));

    // That a failure has left invariants open is no news.
    let is_open = |it: &&InvariantReport| {
        matches!(it.outcome, InvariantOutcome::Undecided { .. }) && !report.has_ended_early()
    };
    let of_invariants = report.invariants.iter().filter(is_open).map(|invariant| Finding {
        severity: Severity::Undecided,
        rule: Verdict::Undecided.name().to_owned(),
        claim: format!("\"{}\" {}", invariant.name, invariant.result()),
        line: Some(invariant.line).filter(|line| *line > 0),
        at_seconds: report.virtual_seconds,
        ..Finding::default()
    });
    of_problems.chain(of_invariants).collect()
}

/// Returns the index of the first problem that a finding has, which is its place among the errors.
pub(super) fn first_of(report: &RunReport, finding: &Finding) -> Option<usize> {
    let is_own =
        |problem: &Problem| problem.kind.violation().is_some_and(|index| finding.violations.contains(&index));
    finding.problem.or_else(|| report.unsettled.problems.iter().position(is_own))
}

fn finding(report: &RunReport, problem: &Problem) -> Option<Finding> {
    let (claim, rest) = claim_and_rest(&problem.reason);
    let bare = |verdict: Verdict| Finding {
        severity: if verdict.is_failure() { Severity::Error } else { Severity::Undecided },
        rule: verdict.name().to_owned(),
        claim: claim.trim_end_matches(['.', ':']).to_owned(),
        at_seconds: report.virtual_seconds,
        what: rest.trim_end().to_owned(),
        ..Finding::default()
    };

    Some(match problem.kind {
        ProblemKind::End(Verdict::Interrupted) | ProblemKind::Unexpected(_) => {
            return None;
        }
        ProblemKind::End(verdict @ (Verdict::Expectation | Verdict::Liveness)) => {
            ending(report, bare(verdict))
        }
        ProblemKind::End(verdict) => bare(verdict),
        ProblemKind::Missing(_) | ProblemKind::Loss => bare(Verdict::Violation),
        ProblemKind::UnmeasuredInvariant(index) => Finding {
            line: Some(report.invariants[index].line).filter(|line| *line > 0),
            ..bare(Verdict::Expectation)
        },
        ProblemKind::IdleClients => bare(Verdict::Expectation),
        ProblemKind::UncheckedMessages | ProblemKind::UncomparedState => bare(Verdict::Undecided),
    })
}

/// Splits a reason after its first line. If that line ends with the heading of a quote, the heading goes with the quote.
fn claim_and_rest(reason: &str) -> (&str, &str) {
    let Some((first, rest)) = reason.split_once('\n') else { return (reason, "") };
    match first.rsplit_once(". ").filter(|_| first.ends_with(':')) {
        Some((claim, _)) => (claim, reason[claim.len() + 1..].trim_start()),
        None => (first, rest),
    }
}

/// Explains the failure that has ended the run.
fn ending(report: &RunReport, bare: Finding) -> Finding {
    let unsettled = &report.unsettled;
    let step = report.steps.iter().find(|step| step.fails_run());
    let own = Some(bare.what.clone()).filter(|what| !what.is_empty());

    let finding = Finding {
        line: step.map(|step| step.line).filter(|line| *line > 0),
        at_seconds: step.map_or(bare.at_seconds, |step| step.at_seconds),
        subjects: unsettled.causes.iter().filter_map(|cause| cause.actor.clone()).collect(),
        what: Vec::from_iter(own.into_iter().chain(outage::observed(&unsettled.causes))).join("\n"),
        help: unsettled.advice.clone(),
        ..bare
    };
    // If the expectation has only come too early, a cause would distract from the advice.
    finding.blamed(report, report.proof.as_ref().filter(|_| !unsettled.would_have_held))
}
