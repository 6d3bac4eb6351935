//! The findings of the checkers and of the scenario's own invariants.
//!
//! An invariant that a loss or an outage has broken is no finding of its own. It joins that of the event.

use super::{Finding, Fix, Severity, blame, index_in, outages};
use crate::invariant::Watched;
use crate::plain::{self, thousands};
use crate::related::{self, Related};
use crate::{
    INVARIANT, InvariantOutcome, InvariantReport, OutageReport, ProblemKind, RunReport, ViolationReport,
    outage,
};

/// The seconds after the end of an outage in which a figure over a window, such as a rate, still shows it.
const AFTERMATH_SECONDS: f64 = 1.0;

const UNSEEN: &str = "unseen";

/// The harms whose number is their claim: the checker, and the words after the count in the singular and the plural.
const COUNTED_HARMS: [(&str, &str, &str); 5] = [
    ("lost-write", "acknowledged message is lost", "acknowledged messages are lost"),
    ("duplicate", "duplicate is in the log", "duplicates are in the log"),
    ("mirror-duplicate", "record was copied twice", "records were copied twice"),
    ("mirror-skip", "record is missing among the copies", "records are missing among the copies"),
    (UNSEEN, "acknowledged message could not be read", "acknowledged messages could not be read"),
];

/// A finding that is being assembled, and the invariants that its event has broken.
struct Event<'a> {
    finding: Finding,
    broken: Vec<&'a InvariantReport>,
}

pub(super) fn findings(report: &RunReport) -> Vec<Finding> {
    let (of_invariants, of_checkers): (Vec<_>, Vec<_>) = related::grouped(report)
        .into_iter()
        .partition(|group| report.invariant_of(group.primaries[0]).is_some());
    let event = |group: &Related<'_>| Event { finding: of_group(report, group), broken: Vec::new() };
    let mut events = Vec::from_iter(of_checkers.iter().map(event));

    for group in of_invariants {
        add_invariant(report, group.primaries[0], &mut events);
    }
    events.into_iter().map(|event| judged(report, event)).collect()
}

fn of_group(report: &RunReport, group: &Related<'_>) -> Finding {
    let first = group.primaries[0];
    let count = group.primaries.iter().map(|violation| violation.count).sum();
    let counted = counted_claim(report, first, count);

    let subjects = match group.primaries.len() - 1 {
        0 => first.subject.clone(),
        others => format!("{} and {others} more", first.subject),
    };
    let times = if counted.is_none() && count > 1 { format!(" ({count} times)") } else { String::new() };
    let check = format!("{} on {subjects}{times}, {}", first.name, first.guarantee());

    let others = || group.members.iter().copied().filter(|member| !std::ptr::eq(*member, first));
    let members = || [first].into_iter().chain(others());
    let summary = first.analysis.as_ref().map(|analysis| &analysis.summary).filter(|it| !it.is_empty());
    let lost_at = first.analysis.as_ref().and_then(|analysis| analysis.lost_at_seconds);
    let evidence = first.evidence.as_ref().filter(|_| first.is_loss());

    let finding = Finding {
        rule: first.name.clone(),
        claim: counted.unwrap_or_else(|| first.claim.clone()),
        check: Some(check),
        at_seconds: members().map(|it| it.at_seconds).chain(lost_at).fold(f64::INFINITY, f64::min),
        subjects: group.primaries.iter().map(|violation| violation.subject.clone()).collect(),
        what: summary.or(evidence).unwrap_or(&first.explanation).clone(),
        fix: fix_of(first),
        violations: members().map(|violation| index_in(&report.violations, violation)).collect(),
        ..Finding::default()
    };
    finding.blamed(report, first.proof.as_ref())
}

fn fix_of(violation: &ViolationReport) -> Option<Fix> {
    blame::fix_of_violation(violation.analysis.as_ref()?.remedy.as_ref()?)
}

fn counted_claim(report: &RunReport, violation: &ViolationReport, count: u64) -> Option<String> {
    let (_, one, many) = COUNTED_HARMS.iter().find(|(name, ..)| *name == violation.name)?;
    let claim = format!("{} {}", thousands(count), if count == 1 { one } else { many });

    // A lost transaction counts once, and no client has it among its lost messages.
    let has_transactions = violation.is_loss() && count > report.ledger.total().lost;
    Some(if has_transactions { claim.replace("message", "write") } else { claim })
}

fn add_invariant<'a>(report: &'a RunReport, violation: &ViolationReport, events: &mut Vec<Event<'a>>) {
    let invariant = report.invariant_of(violation).expect("the caller has selected the invariants");
    let index = index_in(&report.violations, violation);

    let Some(position) = event_behind(report, invariant, events) else {
        let finding =
            Finding { fix: fix_of(violation), violations: vec![index], ..of_invariant(invariant, violation) };
        events.push(Event { finding: finding.blamed(report, violation.proof.as_ref()), broken: Vec::new() });
        return;
    };

    let event = &mut events[position];
    if event.broken.is_empty() {
        event.finding.line = Some(invariant.line);
        // An outage is an error only once it has lasted too long, but a loss is one from its start.
        let is_outage = !event.finding.outages.is_empty();
        event.finding.at_seconds =
            if is_outage { violation.at_seconds } else { violation.at_seconds.min(event.finding.at_seconds) };
    }
    event.finding.violations.push(index);
    event.broken.push(invariant);
}

/// Returns the position of the loss or the outage that has broken an invariant. An outage is added to `events`.
fn event_behind(
    report: &RunReport,
    invariant: &InvariantReport,
    events: &mut Vec<Event<'_>>,
) -> Option<usize> {
    let InvariantOutcome::Broken { at_seconds, .. } = invariant.outcome else { return None };
    match invariant.watched.as_ref()? {
        Watched::Harm { checker, subject } => {
            let is_its_harm = |finding: &Finding| {
                finding.rule == *checker && finding.subjects.iter().any(|it| is_of(report, subject, it))
            };
            let candidates = events.iter().enumerate().filter(|(_, event)| is_its_harm(&event.finding));
            let distance = |event: &Event<'_>| (event.finding.at_seconds - at_seconds).abs();
            candidates.min_by(|a, b| distance(a.1).total_cmp(&distance(b.1))).map(|(position, _)| position)
        }
        Watched::Service(subject) => {
            let is_open = |it: &OutageReport| {
                it.from_seconds <= at_seconds && at_seconds <= it.to_seconds + AFTERMATH_SECONDS
            };
            let candidates = report.outages.iter().filter(|it| is_open(it) && outage::concerns(it, subject));
            let outage = candidates.min_by(|a, b| a.from_seconds.total_cmp(&b.from_seconds))?;

            let index = index_in(&report.outages, outage);
            let known = events.iter().position(|event| event.finding.outages.first() == Some(&index));
            Some(known.unwrap_or_else(|| {
                events.push(Event { finding: of_outage(report, outage), broken: Vec::new() });
                events.len() - 1
            }))
        }
    }
}

/// Returns true if the subject of a violation is a group itself, or a partition to which a producer has written.
fn is_of(report: &RunReport, owner: &str, subject: &str) -> bool {
    let topic = subject.rsplit_once('-').map(|(topic, _)| topic);
    let mut accounts = report.ledger.accounts.iter();
    owner == subject || accounts.any(|account| account.producer == owner && Some(&*account.topic) == topic)
}

/// Returns the finding of an outage that has broken an invariant, together with the others of its cause.
fn of_outage(report: &RunReport, outage: &OutageReport) -> Finding {
    let groups = outage::grouped(&report.outages);
    let is_same = |other: &&OutageReport| std::ptr::eq(*other, outage);
    let group =
        groups.into_iter().find(|group| group.iter().any(is_same)).expect("each outage is in a group");

    let ordered = Vec::from_iter([outage].into_iter().chain(group.into_iter().filter(|it| !is_same(it))));
    Finding { rule: INVARIANT.to_owned(), ..outages::finding(report, &ordered) }
}

fn of_invariant(invariant: &InvariantReport, violation: &ViolationReport) -> Finding {
    // A closure has no condition to show, and an invariant without a name is called by its condition.
    let has_condition = invariant.line > 0 && !invariant.name.contains(&invariant.condition);
    let check = has_condition.then(|| format!("{}: {}", invariant.kind.word(), invariant.condition));
    let chain = invariant.causes();

    Finding {
        rule: INVARIANT.to_owned(),
        claim: format!("\"{}\" {}", invariant.name, invariant.result()),
        line: Some(invariant.line).filter(|line| *line > 0),
        check,
        at_seconds: violation.at_seconds,
        subjects: chain.iter().filter_map(|cause| cause.actor.clone()).collect(),
        what: outage::observed(chain).unwrap_or_default(),
        ..Finding::default()
    }
}

/// Completes a finding with the invariants that it breaks, and with what it means for the verdict.
fn judged(report: &RunReport, Event { mut finding, broken }: Event<'_>) -> Finding {
    if !broken.is_empty() {
        let names = Vec::from_iter(broken.iter().map(|invariant| format!("\"{}\"", invariant.name)));
        finding.claim += &format!(", which breaks {}", plain::list(&names));
    }

    let objection = report.unsettled.problems.iter().find_map(|problem| match problem.kind {
        ProblemKind::Unexpected(index) if finding.violations.contains(&index) => {
            Some((&report.violations[index], problem.reason.as_str()))
        }
        _ => None,
    });
    let has_unchecked_messages =
        report.unsettled.problems.iter().any(|it| it.kind == ProblemKind::UncheckedMessages);
    let mut violations = finding.violations.iter().map(|index| &report.violations[*index]);
    finding.severity = match objection {
        Some(_) => Severity::Error,
        None if violations.clone().any(|violation| violation.is_expected) => Severity::Expected,
        // The check of real nodes has no list of problems.
        None if violations.any(|violation| violation.guaranteed) => Severity::Error,
        None if finding.rule == UNSEEN && has_unchecked_messages => Severity::Undecided,
        None => Severity::Allowed,
    };

    finding.help = objection.and_then(|(violation, reason)| help(report, violation, reason));
    finding.line = finding.line.or_else(|| report.line_at(finding.at_seconds));
    finding
}

/// Returns the reason why a violation fails the run, unless the rest of its finding says so already.
fn help(report: &RunReport, violation: &ViolationReport, reason: &str) -> Option<String> {
    let is_statement =
        report.invariant_of(violation).is_some_and(|invariant| invariant.statement() == reason);
    if is_statement || violation.explanation.starts_with(reason) {
        return None;
    }

    match reason.strip_prefix(&violation.title()).and_then(|rest| rest.strip_prefix(' ')) {
        Some(ViolationReport::BROKEN_GUARANTEE) => None,
        Some(predicate) => Some(format!("{} {predicate}", violation.name)),
        None => Some(reason.to_owned()),
    }
}
