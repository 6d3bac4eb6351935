//! Explains findings: the history of the affected record, the decisive events, and a change that would have
//! prevented the finding.
//!
//! The first run records nothing for this purpose. If it has findings, the same seed is replayed, event for
//! event and at the same cost, while a [`Recording`] keeps the events that concern them. [`explanation`]
//! summarizes these in at most five sentences and a table. `remedy` lists changes that might have prevented
//! the finding, and `trial` runs the same seed with each change in turn until one does.

pub(crate) mod effect;
pub mod explanation;

use account::{ExplanationReport, RunReport, ViolationReport};
use checkers::evidence::settings::Settings;
use checkers::suite::Finding;
use checkers::{Detail, ExemptionKind, Subject};
use scenario::{Scenario, Verb};
use sim::observer::recording::{Recording, Watch};
use sim::runner::environment::capabilities::any_verb;
use sim::runner::{self, RunError, RunOptions};

use crate::trial::{Budget, TRIAL_RATIO, Trials};
use explanation::Context;

/// Maximum number of findings to explain for a run. Further ones nearly always have the same cause.
const MAX_EXPLAINED: usize = 8;
/// The virtual time for all trials together, as a multiple of the run's length. The run and its replay add two more.
const TOTAL_RATIO: f64 = 7.0;

/// Adds explanations of a run's findings to its report. Remedies are tried until one helps or the time budget
/// is spent; `unlimited` removes the budget.
pub fn explain(
    scenario: &Scenario,
    options: &RunOptions,
    findings: &[Finding],
    report: &mut RunReport,
    unlimited: bool,
) -> Result<(), RunError> {
    // The findings about programs are the last ones, and have their explanations already.
    let unexplained = findings.iter().take_while(|f| !matches!(f.violation.detail, Detail::Program { .. }));
    let explained = &findings[..unexplained.count().min(MAX_EXPLAINED)];
    if explained.is_empty() {
        return Ok(());
    }
    // Remedies apply to the scenario as resolved for this seed.
    let scenario = &runner::drawn(scenario, options)?;
    let cluster_of = |violation: &ViolationReport| {
        violation
            .cluster
            .as_ref()
            .and_then(|name| scenario.cluster_named(name))
            .unwrap_or(&scenario.cluster)
            .id
    };
    let recordings = explained.iter().zip(&report.violations);
    let recordings = recordings
        .map(|(finding, violation)| Recording::new(watched(finding)).in_cluster(cluster_of(violation)))
        .collect();
    let handle = options.handle.clone();
    handle.iter().for_each(|handle| handle.begin_trial());
    let replay =
        runner::run(scenario, &RunOptions { recordings, handle, ..RunOptions::of_seed(options.seed) })?;
    if replay.report.verdict == account::Verdict::Interrupted {
        return Ok(());
    }
    let mut explanations = Vec::new();
    let mut trials = Trials::new(options, report, budget(scenario, report, unlimited));
    for ((finding, recording), violation) in explained.iter().zip(&replay.recordings).zip(&report.violations)
    {
        let scenario = &scenario.seen_from(recording.cluster);
        let explanation = explanation::build(&Context {
            violation: &finding.violation,
            found_at: finding.at,
            origin: replay.origin,
            acks: acks(scenario, finding),
            recording,
        });
        // A remedy that was tried for another finding costs nothing, so it comes first.
        let mut remedies: Vec<_> = trials.tried().cloned().collect();
        remedies.extend(crate::remedy::finding::candidates(scenario, finding));
        if let Some(invariant) = report.invariant_of(violation) {
            remedies.extend(crate::remedy::finding::for_invariant(scenario, finding, invariant.causes()));
        }
        let helps = |trial: &RunReport| effect::prevents(scenario, violation, report, trial).then_some(());
        let remedy = trials.first_effective(scenario, remedies, helps);
        let remedy = remedy.map(|(remedy, ())| trials.describe(remedy, true));
        let text = scenario.secrets.hide_known(&explanation.text).into_owned();
        let summary = scenario.secrets.hide_known(&explanation.summary).into_owned();
        explanations.push((text, ExplanationReport { summary, rows: explanation.rows, remedy }));
    }
    for (violation, (text, explanation)) in report.violations.iter_mut().zip(explanations) {
        (violation.explanation, violation.analysis) = (text, Some(explanation));
    }
    Ok(())
}

/// The events behind a broken invariant are those of the partition that has broken it.
fn watched(Finding { violation, .. }: &Finding) -> Watch {
    let partition = violation.partition().map(|it| Subject::Partition(it.topic.to_string(), it.partition));
    Watch { subject: partition.unwrap_or_else(|| violation.subject.clone()), offset: violation.offset }
}

fn budget(scenario: &Scenario, report: &RunReport, unlimited: bool) -> Budget {
    // A virtual second of a program costs hundreds of times as much as one of the cluster.
    let ratio = if scenario.programs().next().is_some() { TRIAL_RATIO } else { TOTAL_RATIO };
    if unlimited { Budget::Unlimited } else { Budget::VirtualSeconds(ratio * report.virtual_seconds) }
}

/// Returns the `acks` of the producer of a finding's message, or of the topic's producers if they all have the same.
fn acks(scenario: &Scenario, finding: &Finding) -> String {
    // The `acks` then differ from message to message. The reason of an allowed loss names them.
    if any_verb(&scenario.steps, &|verb| matches!(verb, Verb::Send(send) if send.acks.is_some())) {
        return String::new();
    }

    let producers = Settings::from_scenario(scenario).producers;
    let sender = match finding.violation.detail {
        Detail::Message(message) | Detail::TwoMessages(message, _) | Detail::Order { message, .. } => {
            Some(message.client as usize)
        }
        _ => None,
    };
    let candidates = producers.iter().enumerate().filter(|(index, producer)| {
        finding.violation.subject.topic() == Some(&producer.topic)
            && sender.is_none_or(|sender| sender == *index)
    });
    let mut values =
        candidates.map(|(_, producer)| producer.weak_acks.map_or("acks=all", ExemptionKind::label));
    let first = values.next();
    first.filter(|first| values.all(|other| other == *first)).unwrap_or_default().to_owned()
}
