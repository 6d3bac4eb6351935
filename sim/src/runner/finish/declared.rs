//! Compares the findings of a run with what its scenario declares in `finally`.
//!
//! Two things fail a run by default: a broken guarantee, and harm to a message. `has` can declare either, and `allow` only
//! the second.
//!
//! An exemption says whose fault a violation is, and not whether the run passes. So the checkers in `Checker::HARMS` fail
//! a run even with an exemption. Generated scenarios that look only for broken guarantees declare all harm.

use std::collections::BTreeSet;

use account::ledger::Account;
use account::plain::counted;
use account::{Declared, ProblemKind, ViolationReport, condense};
use checkers::suite::Finding;
use checkers::{Checker, Detail, ExemptionKind, Subject};
use scenario::{ClusterId, DeclaredViolation};

use super::report::{client_groups, describe_subject};
use super::same_event::{is_harm_of, is_same_event};
use crate::runner::{RunFailure, ScenarioRunner};

/// A finding with its cluster.
type Found<'a> = (ClusterId, &'a Finding);

impl ScenarioRunner {
    /// Describes all in which the checkers' results differ from what `finally` declares, the most telling first.
    pub fn mismatches(&self) -> Vec<(ProblemKind, String)> {
        let findings = self.observer.findings();
        let found = (self.forbidden_findings(&findings).into_iter())
            .chain(self.broken_guarantees(&findings))
            .chain(self.forbidden_loss(&findings))
            .chain(self.undeclared_harm(&findings))
            .chain(self.missing_findings(&findings));

        // Several rules can object to one finding.
        let mut mismatches: Vec<(ProblemKind, String)> = Vec::new();
        for (mismatch, reason) in found {
            if mismatches.iter().all(|(known, _)| *known != mismatch) {
                mismatches.push((mismatch, reason));
            }
        }
        mismatches
    }

    /// Describes the acknowledged messages of which nobody knows whether they are there, unless that is declared.
    pub(super) fn unchecked_messages(&self) -> Option<String> {
        let finally = &self.scenario.finally;
        let declared = || finally.violations.has.iter().chain(&finally.violations.allow);
        let is_declared = |account: &Account| {
            !finally.fail_on_loss && declared().any(|entry| covers(entry, Checker::Unseen, &account.topic))
        };

        let accounts = self.observer.ledger_report(&self.scenario).accounts;
        let account = accounts.iter().find(|it| !it.balance.unchecked.is_empty() && !is_declared(it))?;
        let advice = match finally.fail_on_loss {
            true => "--fail-on-loss (finally.fail_on_loss) requires that all are".to_owned(),
            false => format!("to pass without that, {}", self.how_to_allow(Checker::Unseen)),
        };
        Some(format!("not every message in {} could be checked; {advice}", account.topic))
    }

    /// Returns the checkers that `allow` must name for the harm of this run.
    pub fn harms(&self) -> Vec<&'static str> {
        let findings = self.observer.findings();
        let is_found = |checker: Checker| match checker {
            Checker::Unseen => !self.observer.ledger_report(&self.scenario).total().unchecked.is_empty(),
            _ => findings.iter().any(|(_, it)| it.violation.checker == checker && it.is_harm()),
        };
        Checker::HARMS.iter().filter(|(checker, _)| is_found(*checker)).map(|(it, _)| it.name()).collect()
    }

    /// Returns what would fail a run that has passed, had its scenario not declared it.
    pub(super) fn declared_failures(&self) -> Declared {
        let declared = &self.scenario.finally.violations;
        let findings = self.observer.findings();
        let mut names = Declared::default();

        for name in self.harms() {
            let checker = Checker::named(name).expect("a kind of harm is a checker");
            let mut own = findings.iter().filter(|(_, it)| it.violation.checker == checker);
            let is_expected = declared.has.iter().any(|entry| entry.name == name)
                || own.any(|found| self.is_expected(found, &findings));
            let list = if is_expected { &mut names.expected } else { &mut names.allowed };
            list.extend(checker.harm());
        }

        let guarantees = || findings.iter().filter(|(_, it)| it.exemption_kind.is_none());
        if guarantees().any(|(_, it)| it.violation.checker != Checker::Invariant) && names.expected.is_empty()
        {
            names.expected.push("the broken guarantee");
        }
        if guarantees().any(|(_, it)| it.violation.checker == Checker::Invariant) {
            names.expected.push("the broken invariant");
        }
        names
    }

    /// Describes the findings that `lacks` names, or that a plain list does not name.
    fn forbidden_findings(&self, findings: &[Found<'_>]) -> Vec<(ProblemKind, String)> {
        let declared = &self.scenario.finally.violations;
        let (indices, problem) = if declared.is_exhaustive && !self.may_add_violation() {
            let is_unlisted = |found: &Found<'_>| !self.is_listed(&declared.has, found);
            (self.most_direct_first(findings, is_unlisted), "is not listed in finally.violations")
        } else {
            let is_ruled_out = |found: &Found<'_>| self.is_listed(&declared.lacks, found);
            (self.most_direct_first(findings, is_ruled_out), "is ruled out by finally.violations")
        };
        indices.into_iter().map(|index| self.unexpected(findings, index, problem)).collect()
    }

    fn broken_guarantees(&self, findings: &[Found<'_>]) -> Vec<(ProblemKind, String)> {
        let is_broken =
            |found: &Found<'_>| found.1.exemption_kind.is_none() && !self.is_expected(found, findings);
        let describe = |index: usize| {
            let violation = &findings[index].1.violation;
            let reason = match &violation.detail {
                Detail::Program { summary, .. } => summary.clone(),
                _ => format!("{} {}", self.title(&findings[index]), ViolationReport::BROKEN_GUARANTEE),
            };
            (ProblemKind::Unexpected(index), self.advise_on_has(reason, violation.checker))
        };
        self.most_direct_first(findings, is_broken).into_iter().map(describe).collect()
    }

    /// Describes the messages that the ledger counts as lost, if `finally.fail_on_loss` is set.
    fn forbidden_loss(&self, findings: &[Found<'_>]) -> Option<(ProblemKind, String)> {
        let finally = &self.scenario.finally;
        if !finally.fail_on_loss {
            return None;
        }
        let lost = self.observer.ledger_report(&self.scenario).total().lost;
        if lost == 0 {
            return None;
        }

        let checker = Checker::LostWrite;
        let messages = counted(lost, "acknowledged message");
        let mut reason =
            format!("the run lost {messages}, and --fail-on-loss (finally.fail_on_loss) allows none");
        if finally.violations.has.iter().any(|violation| violation.name == checker.name()) {
            reason +=
                ". The scenario requires this loss in finally.violations, so it cannot pass with that option";
        }

        // A story opens at the finding with which the reason begins.
        Some(match findings.iter().position(|(_, finding)| finding.violation.checker == checker) {
            Some(index) => {
                (ProblemKind::Unexpected(index), format!("{}: {reason}", self.title(&findings[index])))
            }
            None => (ProblemKind::Loss, reason),
        })
    }

    /// Describes harm to a message that Kafka allows, and that the scenario does not.
    fn undeclared_harm(&self, findings: &[Found<'_>]) -> Vec<(ProblemKind, String)> {
        let is_undeclared = |found: &Found<'_>| {
            found.1.is_harm()
                && !self.is_expected(found, findings)
                && !self.is_listed(&self.scenario.finally.violations.allow, found)
                && !self.is_left_to_delivery(found)
        };
        let describe = |index: usize| {
            let finding = findings[index].1;
            let cause = finding.exemption_kind?;
            let advice = self.how_to_allow(finding.violation.checker);
            let problem =
                format!("is allowed by Kafka ({cause}), but not by the scenario. To accept it, {advice}");
            Some(self.unexpected(findings, index, &problem))
        };
        self.most_direct_first(findings, is_undeclared).into_iter().filter_map(describe).collect()
    }

    fn missing_findings(&self, findings: &[Found<'_>]) -> Vec<(ProblemKind, String)> {
        if self.may_prevent_violation() {
            return Vec::new();
        }

        let has_run = |name: &str| self.addons.skipped_checkers().iter().all(|it| it.name() != name);
        let required = self.scenario.finally.violations.has.iter();
        required
            .filter(|entry| has_run(&entry.name) && !findings.iter().any(|found| self.matches(entry, found)))
            .map(|it| {
                (ProblemKind::Missing(it.name.clone()), format!("{} was expected and not found", it.name))
            })
            .collect()
    }

    /// Returns true if `has` names a finding, or another finding of the same event.
    pub(super) fn is_expected(&self, found: &Found<'_>, findings: &[Found<'_>]) -> bool {
        let required = &self.scenario.finally.violations.has;
        let accompanies = if found.1.exemption_kind.is_some() { is_harm_of } else { is_same_event };
        let mut listed = findings.iter().filter(|it| it.0 == found.0 && self.is_listed(required, it));
        self.is_listed(required, found) || listed.any(|(_, expected)| accompanies(expected, found.1))
    }

    /// Returns true for repeated or reordered results of a program, whose `delivery` says whether they may occur.
    fn is_left_to_delivery(&self, found: &Found<'_>) -> bool {
        let Finding { violation, exemption_kind, .. } = found.1;
        let is_of_program = matches!(violation.detail, Detail::Program { .. })
            || *exemption_kind == Some(ExemptionKind::SentByProgram);
        let is_judged =
            is_of_program && matches!(violation.checker, Checker::Duplicate | Checker::NonmonotonicSend);
        let Some(topic) = found.1.violation.subject.topic().filter(|_| is_judged) else { return false };
        let mut deliveries = self.scenario.programs().filter_map(|(_, program)| program.delivery.as_ref());
        found.0 == self.observer.cluster_of_addon()
            && deliveries
                .any(|it| it.result_topics().any(|own| own == topic) || it.is_dead_letter_topic(topic))
    }

    fn is_listed(&self, list: &[DeclaredViolation], found: &Found<'_>) -> bool {
        list.iter().any(|entry| self.matches(entry, found))
    }

    fn matches(&self, entry: &DeclaredViolation, (cluster, finding): &Found<'_>) -> bool {
        let scope = match &finding.violation.subject {
            Subject::Group(group) => Some(group.as_str()),
            subject => subject.topic(),
        };
        let scope = scope.map(|name| self.scenario.cluster_by_id(*cluster).qualify(name));
        finding.matches_name(&entry.name) && (entry.scope.is_none() || entry.scope == scope)
    }

    fn title(&self, (cluster, Finding { violation, .. }): &Found<'_>) -> String {
        let subject = describe_subject(self.scenario.cluster_by_id(*cluster), &violation.subject);
        format!("{} on {subject}", violation.checker)
    }

    fn unexpected(&self, findings: &[Found<'_>], index: usize, problem: &str) -> (ProblemKind, String) {
        (ProblemKind::Unexpected(index), format!("{} {problem}", self.title(&findings[index])))
    }

    /// Says what to add to the scenario, as a clause.
    fn how_to_allow(&self, checker: Checker) -> String {
        let declared = &self.scenario.finally.violations;
        if declared.is_exhaustive {
            format!("write finally.violations as {{ \"has\": […], \"allow\": [\"{checker}\"] }}")
        } else if declared.allow.is_empty() && declared.has.is_empty() && declared.lacks.is_empty() {
            format!("add \"violations\": {{ \"allow\": [\"{checker}\"] }} to \"finally\"")
        } else {
            format!("add \"{checker}\" to \"allow\" in finally.violations")
        }
    }

    /// Adds to the reason for a broken guarantee how `has` could expect it too.
    fn advise_on_has(&self, reason: String, checker: Checker) -> String {
        if self.scenario.finally.violations.has.is_empty() {
            return reason;
        }

        let advice = format!("If you expect this too, add \"{checker}\" to \"has\" in finally.violations");
        format!("{}. {advice}", reason.trim_end_matches('.'))
    }

    /// Fails if `lacks` forbids a violation on a topic or a group that has never existed, and so has checked nothing.
    pub(super) fn check_topics_of_violations(&self) -> Result<(), RunFailure> {
        let forbidden = &self.scenario.finally.violations.lacks;
        if forbidden.is_empty() {
            return Ok(());
        }

        let (mut known, mut groups) = (BTreeSet::new(), BTreeSet::new());
        self.inspect_each_cluster(|runner| {
            let readers = client_groups(&runner.scenario).map(String::as_str);
            let readers = readers.chain(runner.observer.checkers.ledger.groups());
            groups.extend(readers.map(|group| runner.scenario.cluster.qualify(group)));
            let declared = runner.scenario.topics.iter().map(|topic| &topic.name);
            let existing = runner.observer.cluster.partitions.keys().map(|(topic, _)| topic);
            known.extend(declared.chain(existing).map(|topic| runner.scenario.cluster.qualify(topic)));
        });
        // A topic that is gone by now was named by the command that deleted it.
        let is_in_command = |topic: &str| {
            let (_, local) = self.scenario.split_name(topic);
            self.scenario.any_command(&|words| words.iter().any(|word| word == local))
        };

        for DeclaredViolation { name, scope } in forbidden {
            let (noun, known) =
                if name == Checker::Missed.name() { ("group", &groups) } else { ("topic", &known) };
            if let Some(scope) = scope.as_ref().filter(|it| !known.contains(*it) && !is_in_command(it)) {
                return Err(RunFailure::expectation(format!(
                    "finally.violations forbids a violation on the {noun} \"{scope}\", which this run does not have; write only \"{name}\", or name one of: {}",
                    condense::list(known.iter(), ", ")
                )));
            }
        }
        Ok(())
    }

    /// Returns the indices of the selected findings. They begin with the one that names the event of the earliest most
    /// directly, because the effects of a loss are often detected before the loss itself.
    fn most_direct_first(&self, findings: &[Found<'_>], selects: impl Fn(&Found<'_>) -> bool) -> Vec<usize> {
        let mut indices: Vec<usize> =
            (0..findings.len()).filter(|index| selects(&findings[*index])).collect();
        if indices.is_empty() {
            return indices;
        }

        let all = self.violation_reports();
        let candidates: Vec<ViolationReport> = indices.iter().map(|index| all[*index].clone()).collect();
        let primary = candidates[0].primary(&candidates);
        indices.sort_by_key(|index| all[*index] != *primary);
        indices
    }
}

fn covers(entry: &DeclaredViolation, checker: Checker, topic: &str) -> bool {
    entry.name == checker.name() && entry.scope.as_ref().is_none_or(|scope| scope == topic)
}
