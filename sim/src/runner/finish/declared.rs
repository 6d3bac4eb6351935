//! Compares the findings of a run with what its scenario declares in `finally`.

use std::collections::BTreeSet;

use checkers::suite::Finding;
use checkers::{Checker, Detail};
use reports::plain::counted;
use reports::{ViolationReport, condense};
use scenario::{ClusterId, ExpectedViolation, ExpectedViolations};

use super::report::describe_subject;
use super::same_event::is_same_event;
use crate::runner::{Mismatch, RunFailure, ScenarioRunner};

impl ScenarioRunner {
    /// Describes the first thing in which the checkers' results differ from what `finally` allows.
    pub fn violation_mismatch(&self) -> Option<(Mismatch, String)> {
        self.mismatch_of_findings().or_else(|| self.forbidden_loss())
    }

    /// Describes the messages that the ledger counts as lost, if `finally.fail_on_loss` is set.
    fn forbidden_loss(&self) -> Option<(Mismatch, String)> {
        let finally = &self.scenario.finally;
        if !finally.fail_on_loss {
            return None;
        }
        let lost = self.observer.ledger_report(&self.scenario).total().lost;
        if lost == 0 {
            return None;
        }

        let checker = Checker::LostWrite.name();
        let messages = counted(lost, "acknowledged message");
        let mut reason =
            format!("the run lost {messages}, and --fail-on-loss (finally.fail_on_loss) allows none");
        let mut required = finally.violations.iter().flat_map(ExpectedViolations::required);
        if required.any(|violation| violation.name == checker) {
            reason +=
                ". The scenario requires this loss in finally.violations, so it cannot pass with that option";
        }

        // A story opens at the finding with which the reason begins.
        let findings = self.violation_reports();
        Some(match findings.iter().position(|finding| finding.name == checker) {
            Some(index) => {
                (Mismatch::Unexpected(index), format!("{checker} on {}: {reason}", findings[index].subject))
            }
            None => (Mismatch::Loss, reason),
        })
    }

    /// Describes the first difference between the findings and `finally.violations`. A broken guarantee is a
    /// difference too, unless that key names it or another finding of the same event.
    fn mismatch_of_findings(&self) -> Option<(Mismatch, String)> {
        type Found<'a> = (ClusterId, &'a Finding);
        let findings = self.observer.findings();
        let matches = |wanted: &ExpectedViolation, (cluster, finding): &Found<'_>| {
            let topic = finding
                .violation
                .subject
                .topic()
                .map(|topic| self.scenario.cluster_by_id(*cluster).qualify(topic));
            finding.matches_name(&wanted.name) && (wanted.topic.is_none() || wanted.topic == topic)
        };
        let is_listed =
            |list: &[ExpectedViolation], found: &Found<'_>| list.iter().any(|w| matches(w, found));
        let missing = |required: &[ExpectedViolation]| {
            if self.may_prevent_violation() {
                return None;
            }

            let has_run = |name: &str| self.scenario.skipped_checkers().iter().all(|it| it.name() != name);
            let missing = required
                .iter()
                .find(|wanted| has_run(&wanted.name) && !findings.iter().any(|f| matches(wanted, f)))?;
            Some((
                Mismatch::Missing(missing.name.clone()),
                format!("{} was expected and not found", missing.name),
            ))
        };
        let describe = |index: Option<usize>, problem: &str| {
            let (cluster, Finding { violation, .. }) = &findings[index?];
            let subject = describe_subject(self.scenario.cluster_by_id(*cluster), &violation.subject);
            Some((Mismatch::Unexpected(index?), format!("{} on {subject} {problem}", violation.checker)))
        };
        let restricted = (0..findings.len()).filter(|index| !findings[*index].1.is_always_tolerated());
        let broken_guarantee = |required: &[ExpectedViolation]| {
            let is_expected = |found: &Found<'_>| {
                let mut listed = findings.iter().filter(|it| it.0 == found.0 && is_listed(required, it));
                is_listed(required, found) || listed.any(|(_, expected)| is_same_event(expected, found.1))
            };
            let broken = (0..findings.len()).filter(|index| findings[*index].1.exemption_kind.is_none());
            let index = self.most_direct(broken.filter(|index| !is_expected(&findings[*index])).collect())?;
            match &findings[index].1.violation.detail {
                Detail::Program { summary, .. } => Some((Mismatch::Unexpected(index), summary.clone())),
                _ => describe(Some(index), "violates a guarantee of this configuration"),
            }
        };

        match &self.scenario.finally.violations {
            None => broken_guarantee(&[]),
            Some(ExpectedViolations::Exactly(listed)) if self.may_add_violation() => broken_guarantee(listed),
            Some(ExpectedViolations::Exactly(allowed)) => {
                let extra = restricted.filter(|index| !is_listed(allowed, &findings[*index]));
                describe(self.most_direct(extra.collect()), "is not listed in finally.violations")
                    .or_else(|| missing(allowed))
            }
            Some(ExpectedViolations::HasLacks(required, forbidden)) => {
                let forbidden = restricted.filter(|index| is_listed(forbidden, &findings[*index]));
                describe(self.most_direct(forbidden.collect()), "is ruled out by finally.violations")
                    .or_else(|| broken_guarantee(required).map(|broken| self.advise_on_has(broken, required)))
                    .or_else(|| missing(required))
            }
        }
    }

    /// Adds to the reason for a broken guarantee how `has` could expect it too.
    fn advise_on_has(
        &self,
        (mismatch, reason): (Mismatch, String),
        has: &[ExpectedViolation],
    ) -> (Mismatch, String) {
        let (Mismatch::Unexpected(index), [_, ..]) = (&mismatch, has) else { return (mismatch, reason) };

        let checker = self.observer.findings()[*index].1.violation.checker;
        let advice = format!("If you expect this too, add \"{checker}\" to \"has\" in finally.violations");
        (mismatch, format!("{}. {advice}", reason.trim_end_matches('.')))
    }

    /// Fails if `lacks` forbids a violation on a topic that has never existed, and so has checked nothing.
    pub(super) fn check_topics_of_violations(&self) -> Result<(), RunFailure> {
        let Some(ExpectedViolations::HasLacks(_, forbidden)) = &self.scenario.finally.violations else {
            return Ok(());
        };

        let mut known = BTreeSet::new();
        self.inspect_each_cluster(|runner| {
            let declared = runner.scenario.topics.iter().map(|topic| &topic.name);
            let existing = runner.observer.cluster.partitions.keys().map(|(topic, _)| topic);
            known.extend(declared.chain(existing).map(|topic| runner.scenario.cluster.qualify(topic)));
        });
        // A topic that is gone by now was named by the command that deleted it.
        let is_in_command = |topic: &str| {
            let (_, local) = self.scenario.split_name(topic);
            self.scenario.any_command(&|words| words.iter().any(|word| word == local))
        };

        let mut topics = forbidden.iter().filter_map(|violation| violation.topic.as_ref());
        let Some(topic) = topics.find(|topic| !known.contains(*topic) && !is_in_command(topic)) else {
            return Ok(());
        };
        Err(RunFailure::expectation(format!(
            "finally.violations forbids a violation on the topic \"{topic}\", which this run does not have; remove \"topic\", or name one of: {}",
            condense::list(known.iter(), ", ")
        )))
    }

    /// Returns the one among these findings that names the event of the first most directly. The effects of a loss are
    /// often detected before the loss itself.
    fn most_direct(&self, indices: Vec<usize>) -> Option<usize> {
        let all = self.violation_reports();
        let candidates: Vec<ViolationReport> = indices.iter().map(|index| all[*index].clone()).collect();
        let primary = candidates.first()?.primary(&candidates);
        indices.into_iter().find(|index| all[*index] == *primary)
    }
}
