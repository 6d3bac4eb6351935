//! Tests of the terminal report.

use account::{
    CommandOutput, ExplanationReport, GroupReport, KeyEventRow, RemedyReport, StepReport, TimelineEntry,
    ViolationReport,
};

use super::*;

pub(super) fn report() -> RunReport {
    let long = "a sentence that is much too long for one line of a terminal of eighty columns, so that it has to be wrapped";
    RunReport {
        scenario: "kill-broker-1".into(),
        file: Some("kill-broker-1.json".into()),
        clusters: Vec::new(),
        variant: None,
        title: long.into(),
        about: Some(long.into()),
        seed: 7,
        digest: format!("b3{}", "0".repeat(32)),
        verdict: Verdict::Violation,
        reason: Some(long.into()),
        unsettled: Default::default(),
        proof: None,
        unproved: None,
        what_if: None,
        virtual_seconds: 61.2,
        wall_seconds: 0.11,
        events: 1,
        frames: 2,
        frame_bytes: 3,
        steps: vec![StepReport {
            held: Some(false),
            output: Some(CommandOutput { stdout: long.into(), ..Default::default() }),
            ..Default::default()
        }],
        violations: vec![ViolationReport {
            name: "lost-write".into(),
            claim: long.into(),
            is_expected: false,
            guaranteed: true,
            reason: None,
            evidence: None,
            at_seconds: 31.0,
            subject: "purchases-0".into(),
            cluster: None,
            explanation: long.into(),
            count: 2,
            proof: None,
            analysis: Some(ExplanationReport {
                summary: String::new(),
                lost_at_seconds: None,
                rows: vec![KeyEventRow {
                    at_seconds: 1234.5678,
                    actor: "controller-101".into(),
                    event: long.into(),
                    offsets: "1234567-1234567".into(),
                }],
                remedy: Some(RemedyReport {
                    text: long.into(),
                    settings: vec![long.into()],
                    risk: Some(long.into()),
                    helps: Some(true),
                    command: None,
                }),
            }),
        }],
        clients: [(
            "shop".to_owned(),
            ClientReport {
                sent: 123_456,
                acked: 123_456,
                latency_ms: Some([1.2, 4.0, 9120.0]),
                ..Default::default()
            },
        )]
        .into(),
        invariants: Vec::new(),
        outages: Vec::new(),
        ledger: Default::default(),
        programs: Default::default(),
        mirrors: Vec::new(),
        scope: Default::default(),
        groups: [(
            "billing".to_owned(),
            GroupReport {
                state: "CompletingRebalance".into(),
                members: 2,
                committed: [("purchases-0".to_owned(), 7)].into(),
                missed: 3,
                ..Default::default()
            },
        )]
        .into(),
        options: Default::default(),
        coverage: Default::default(),
        timeline: [Tone::Step, Tone::Note, Tone::Section, Tone::Output, Tone::Plain, Tone::Good, Tone::Bad]
            .map(|tone| TimelineEntry {
                at_seconds: 1234.5678,
                actor: "controller-101".into(),
                text: long.into(),
                tone,
                kind: account::EntryKind::Other,
            })
            .into(),
        partitions: vec![PartitionReport {
            partition: "purchases-0".into(),
            leader: None,
            leader_epoch: 12,
            replicas: vec![1, 2, 3],
            isr: vec![],
            elr: vec![1],
            log_end: Some(1_234_567),
            high_watermark: None,
        }],
        warnings: vec![long.into()],
        reproduce: "highwater run scenarios/labs/kill-broker-1.json --seed 7".into(),
        schedule: Vec::new(),
        spans: Default::default(),
        pictured: None,
    }
}

#[test]
fn no_line_is_wider_than_the_page() {
    let levels = [Verbosity::Quiet, Verbosity::Normal, Verbosity::Verbose];
    for (level, width) in levels.into_iter().flat_map(|level| [(level, 60), (level, 200)]) {
        let page = anstream::adapter::strip_str(&render_at(level, &report(), None, width)).to_string();
        let widest = page.lines().map(|line| line.chars().count()).max();
        assert!(widest <= Some(width), "{widest:?} of {width} columns: {page}");
    }
    let page = anstream::adapter::strip_str(&render(&report())).to_string();
    assert!(page.contains("lost-write on purchases-0, guarantee broken"), "{page}");
    assert_eq!(page.lines().last(), Some("highwater run scenarios/labs/kill-broker-1.json --seed 7"));
}

#[test]
fn a_reason_that_a_finding_explains_is_printed_once() {
    use account::{Problem, ProblemKind};

    let mut report = RunReport { reason: Some("shop-57 is lost.".into()), ..report() };
    let kind = ProblemKind::Unexpected(0);
    report.unsettled.problems.push(Problem { kind, reason: "shop-57 is lost.".into() });
    for explanation in ["shop-57 is lost. Commit later.", "Something else is wrong."] {
        report.violations[0].explanation = explanation.into();
        for level in [Verbosity::Quiet, Verbosity::Normal, Verbosity::Verbose] {
            let page = render_at(level, &report, None, WIDTH);
            assert_eq!(page.matches("shop-57 is lost.").count(), 1, "{page}");
        }
    }
}

#[test]
fn warnings_about_programs_are_printed_at_every_level() {
    let warning = account::ProgramWarning { name: "weak-acks", text: "billing uses acks=1.".into() };
    let program = account::ProgramReport { starts: 1, warnings: vec![warning], ..Default::default() };
    let mut report = report();
    report.programs.insert("billing".into(), program);
    for level in [Verbosity::Quiet, Verbosity::Normal, Verbosity::Verbose] {
        let page = render_at(level, &report, None, WIDTH);
        assert_eq!(page.matches("[weak-acks]").count(), 1, "{page}");
    }
}

#[test]
fn a_long_name_is_shortened_before_the_figures_of_its_row() {
    let mut report = report();
    report.partitions[0].partition = "main/mm2-offset-syncs.analytics.internal-7".into();
    let page = anstream::adapter::strip_str(&render(&report)).to_string();
    assert!(page.contains("high watermark\nmain/mm2-offs…rnal-7    none"), "{page}");
}

#[test]
fn the_verdict_says_what_it_covers() {
    use account::ledger::{Account, Balance, Reader, Removal, Unchecked, Unread};
    use account::scope::{IdleClient, Unapplied, UnappliedFault, Work};

    let mut report = RunReport { verdict: Verdict::Pass, reason: None, violations: Vec::new(), ..report() };
    assert_eq!(report.summary(), "no message acknowledged; no faults");
    let account = |balance| Account { balance, ..Account::default() };
    report.ledger.accounts.push(account(Balance { acknowledged: 2017, present: 2017, ..Balance::default() }));
    report.scope.applied_faults = 1;
    assert_eq!(report.summary(), "2,017 acknowledged, all present; 1 of 1 faults applied");

    let (removed, unchecked) = ([(Removal::Retention, 4)].into(), [(Unchecked::NoLeader, 2)].into());
    report.ledger.accounts.push(account(Balance {
        acknowledged: 7,
        present: 0,
        lost: 1,
        removed,
        unchecked,
    }));
    let reason = account::ledger::UnreadReason::Expired;
    report.ledger.unread.push(Unread {
        reader: Reader::Group("g".into()),
        topic: "t".into(),
        reason,
        records: 3,
    });
    let fault =
        UnappliedFault { step: "2".into(), verb: account::VerbKind::Kill, reason: Unapplied::AlreadyDown };
    report.scope.unapplied_faults.push(fault);
    report.scope.idle.push(IdleClient {
        name: "mm".into(),
        work: Work::Copy,
        reason: Some("it failed".into()),
    });
    let page = anstream::adapter::strip_str(&render(&report)).to_string();
    let expected = "
PASS  2,024 acknowledged, 1 lost, 2 not checked, 4 expired, 2,017 present; 3
      missed; mm copied nothing; 1 of 2 faults applied
  2 messages were not checked, because their partition has no leader.
  3 records of t were never processed: retention removed them before group g
    got there.
  mm copied nothing: it failed.
  No effect, because the process was down: kill in step 2.
";
    assert!(page.contains(expected), "{page}");
}

#[test]
fn untrusted_text_is_sanitized() {
    let text = "low \u{1b}[2J stock\n::warning::of\tpens\n##[error]x";
    let mut report =
        RunReport { title: text.into(), reproduce: "highwater run 'a\u{1b}b'".into(), ..report() };
    report.clients = [("sh\u{7}op\n".to_owned(), ClientReport::default())].into();
    report.timeline[0].actor = "::x\u{1b}c".into();
    let raw = render(&report);
    let page = anstream::adapter::strip_str(&raw).to_string();
    for shown in
        ["low ␛[2J stock\n", "\n\\::warning::of pens\n", "\n##\\[error]x\n", "\nsh␇op␊ ", "::x␛c", "'a␛b'"]
    {
        assert!(page.contains(shown), "{shown} is not in\n{page}");
    }
    assert!(!raw.contains("\u{1b}[2J") && !raw.contains('\u{7}'));
}

#[test]
fn json_document_has_the_documented_keys() {
    let document = crate::json::document(&report());
    let keys: Vec<&str> = document.as_object().unwrap().keys().map(String::as_str).collect();
    for key in [
        "scenario",
        "variant",
        "seed",
        "digest",
        "verdict",
        "virtual_seconds",
        "wall_seconds",
        "events",
        "frames",
        "frame_bytes",
        "steps",
        "violations",
        "clients",
        "groups",
        "options",
    ] {
        assert!(keys.contains(&key), "{key}");
    }
    assert_eq!(document["clients"]["shop"]["latency_ms"]["max"], 9120.0);
    assert_eq!(document["violations"][0]["promised"], true);
    assert_eq!(document["groups"]["billing"]["committed"]["purchases-0"], 7);
    assert_eq!(document["groups"]["billing"]["missed"], 3);
    assert_eq!(document["violations"][0]["events"][0]["who"], "controller-101");
    assert_eq!(document["violations"][0]["remedy"]["helps"], true);
}
