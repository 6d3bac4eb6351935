//! Tests of how violations, invariants and outages become findings.

use super::*;
use crate::invariant::Watched;
use crate::ledger::{Account, Balance};
use crate::{
    Cause, ExplanationReport, INVARIANT, InvariantKind, InvariantOutcome, InvariantReport, OutagePhase,
    OutageReport, Problem, ProblemKind, RemedyReport, ViolationReport,
};

fn violation(name: &str, subject: &str) -> ViolationReport {
    ViolationReport {
        name: name.to_owned(),
        subject: subject.to_owned(),
        guaranteed: name == INVARIANT,
        count: 2,
        at_seconds: 9.0,
        ..ViolationReport::default()
    }
}

/// Returns a run that has failed because the invariant "bound" on line 7 broke at 9 s.
fn with_broken_invariant(watched: Watched) -> RunReport {
    let outcome = InvariantOutcome::Broken {
        at_seconds: 9.0,
        since_seconds: 9.0,
        found: String::new(),
        causes: Vec::new(),
    };
    let invariant = InvariantReport {
        name: "bound".to_owned(),
        kind: InvariantKind::Always,
        condition: String::new(),
        line: 7,
        watched: Some(watched),
        outcome,
        must_break: false,
        closest: Vec::new(),
        grace_seconds: None,
        longest_breach_seconds: 0.0,
        unmeasured_seconds: 0.0,
        unmeasured_reason: None,
    };

    let mut report = RunReport { violations: vec![violation(INVARIANT, "bound")], ..RunReport::default() };
    let kind = ProblemKind::Unexpected(0);
    report.unsettled.problems.push(Problem { kind, reason: invariant.statement() });
    report.invariants.push(invariant);
    report
}

fn with_loss_in(partition: &str) -> RunReport {
    let mut report =
        with_broken_invariant(Watched::Harm { checker: "lost-write", subject: "shop".to_owned() });
    let balance = Balance { lost: 2, ..Balance::default() };
    report.ledger.accounts.push(Account { producer: "shop".to_owned(), topic: "orders".to_owned(), balance });
    report.violations.extend(["inconsistent-offsets", "lost-write"].map(|name| violation(name, partition)));
    report
}

fn outage(client: &str, from_seconds: f64, step: usize) -> OutageReport {
    let text = "t-0 has no leader".to_owned();
    let wait =
        Cause { kind: crate::CauseKind::NoLeader, text, onsets: vec![step as f64], ..Cause::default() };
    OutageReport {
        client: client.to_owned(),
        from_seconds,
        to_seconds: from_seconds + 8.0,
        ended: true,
        phases: vec![OutagePhase { total_seconds: 8.0, causes: vec![wait], ..OutagePhase::default() }],
        ..OutageReport::default()
    }
}

#[test]
fn a_loss_its_effects_and_its_invariant_are_one_finding() {
    let findings = with_loss_in("orders-0").findings();

    assert_eq!(findings.len(), 1);
    assert_eq!(findings[0].claim, "2 acknowledged messages are lost, which breaks \"bound\"");
    assert_eq!((findings[0].severity, findings[0].line), (Severity::Error, Some(7)));
    assert_eq!(findings[0].violations, [2, 1, 0]);
}

#[test]
fn a_loss_of_another_producer_does_not_explain_an_invariant() {
    let findings = with_loss_in("audit-0").findings();

    let kinds = Vec::from_iter(findings.iter().map(|finding| (finding.severity, finding.rule.as_str())));
    assert_eq!(kinds, [(Severity::Error, INVARIANT), (Severity::Allowed, "lost-write")]);
}

#[test]
fn an_invariant_on_a_client_joins_the_outage_that_is_open_when_it_breaks() {
    let mut report = with_broken_invariant(Watched::Service("shop".to_owned()));
    report.outages = vec![outage("clerk", 2.0, 1), outage("shop.2", 3.0, 1), outage("shop.1", 30.0, 5)];
    let findings = report.findings();

    let kinds = Vec::from_iter(findings.iter().map(|finding| (finding.severity, finding.outages.clone())));
    assert_eq!(kinds, [(Severity::Error, vec![1, 0]), (Severity::Outage, vec![2])]);
    assert!(findings[0].claim.starts_with("shop.2 was stalled"), "{findings:?}");
}

#[test]
fn nothing_is_blamed_or_recommended_without_a_rerun() {
    let mut report = with_loss_in("orders-0");
    let untried = RemedyReport { settings: vec!["shop: acks=all".to_owned()], ..RemedyReport::default() };
    report.violations[2].analysis = Some(ExplanationReport { remedy: Some(untried), ..Default::default() });
    report.outages.push(outage("shop", 2.0, 1));
    let findings = report.findings();

    assert!(findings.iter().all(|finding| finding.cause.is_none() && finding.fix.is_none()), "{findings:?}");
    assert_eq!(findings[1].what, "t-0 has no leader.");
}

#[test]
fn a_loss_that_the_scenario_allows_is_no_part_of_the_error() {
    let violations = ["clicks-0", "orders-0"].map(|partition| violation("lost-write", partition));
    let mut report = RunReport { violations: violations.into(), ..RunReport::default() };
    let kind = ProblemKind::Unexpected(1);
    report.unsettled.problems.push(Problem { kind, reason: String::new() });

    let kinds =
        Vec::from_iter(report.findings().into_iter().map(|finding| (finding.severity, finding.violations)));
    assert_eq!(kinds, [(Severity::Error, vec![1]), (Severity::Allowed, vec![0])]);
}

#[test]
fn an_undecided_invariant_is_a_finding() {
    let mut report = with_broken_invariant(Watched::Service("shop".to_owned()));
    report.violations.clear();
    report.unsettled.problems.clear();
    report.invariants[0].outcome = InvariantOutcome::Undecided { reason: "its grace is open".to_owned() };

    let finding = &report.findings()[0];
    assert_eq!(
        (finding.severity, &*finding.claim),
        (Severity::Undecided, "\"bound\" is undecided: its grace is open")
    );
}
