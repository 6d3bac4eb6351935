//! Explains findings: the history of the affected record, the decisive events, and a change that would have
//! prevented the finding.
//!
//! The first run records nothing for this purpose. If it has findings, the same seed is replayed, event for
//! event and at the same cost, while a [`Recording`] keeps the events that concern them. [`explanation`]
//! summarizes these in at most five sentences and a table. `remedy` lists changes that might have prevented
//! the finding, and `trial` runs the same seed with each change in turn until one does.

pub(crate) mod effect;
pub mod explanation;

use account::{ExplanationReport, OutageKind, OutageReport, RemedyReport, RunReport, ViolationReport};
use checkers::evidence::settings::Settings;
use checkers::suite::Finding;
use checkers::{Detail, ExemptionKind, Subject};
use scenario::{ClusterId, Scenario, Verb};
use sim::observer::recording::{Recording, Watch};
use sim::runner::RunError;
use sim::runner::environment::capabilities::any_verb;
use world::SimTime;

use crate::trial::{Remedy, Trials};
use explanation::Context;

/// Each recording slows the replay down. Further violations nearly always have the same cause as one of these.
const MAX_EXPLAINED: usize = 8;

/// Adds explanations to the first of the violations in `order`, which has indexes in `findings`.
pub(crate) fn explain(
    trials: &mut Trials<'_>,
    findings: &[Finding],
    order: &[usize],
    origin: SimTime,
    report: &mut RunReport,
) -> Result<(), RunError> {
    let scenario = trials.scenario;
    let unexplained = order.iter().copied().filter(|index| !is_of_program(&findings[*index]));
    let explained: Vec<usize> = unexplained.take(MAX_EXPLAINED).collect();
    if explained.is_empty() {
        return Ok(());
    }

    let recording = |index: &usize| {
        Recording::new(watched(&findings[*index]))
            .in_cluster(cluster_of(scenario, &report.violations[*index]))
    };
    let Some(recordings) = trials.replay(explained.iter().map(recording).collect())? else { return Ok(()) };

    for (index, recording) in explained.into_iter().zip(&recordings) {
        let finding = &findings[index];
        let explanation = explanation::build(&Context {
            violation: &finding.violation,
            found_at: finding.at,
            origin,
            acks: acks(&scenario.seen_from(recording.cluster), finding),
            recording,
        });

        let violation = &mut report.violations[index];
        violation.explanation = scenario.secrets.hide_known(&explanation.text).into_owned();
        let summary = scenario.secrets.hide_known(&explanation.summary).into_owned();
        let lost_at_seconds = explanation.lost_at_seconds;
        violation.analysis =
            Some(ExplanationReport { summary, lost_at_seconds, rows: explanation.rows, remedy: None });
    }
    Ok(())
}

/// Returns true if a finding has its explanation and its advice already, since the checkers of programs give both.
pub(crate) fn is_of_program(finding: &Finding) -> bool {
    matches!(finding.violation.detail, Detail::Program { .. })
}

/// Returns the first change with which all of `violations` are gone. The first of them is the report of `finding`.
pub(crate) fn remedy(
    trials: &mut Trials<'_>,
    finding: &Finding,
    violations: &[ViolationReport],
) -> Option<RemedyReport> {
    let original = trials.original;
    let scenario = &trials.scenario.seen_from(cluster_of(trials.scenario, &violations[0]));

    let mut remedies = crate::remedy::finding::candidates(scenario, finding);
    if let Some(invariant) = original.invariant_of(&violations[0]) {
        let proof = violations[0].proof.as_ref();
        remedies.extend(crate::remedy::finding::for_invariant(scenario, finding, invariant.causes(), proof));
    }

    // A group that has missed messages has also lost its position, and the chain of that outage names the settings.
    let is_its_reset = |outage: &&OutageReport| {
        outage.kind == OutageKind::Reset && account::outage::subject(outage) == violations[0].subject
    };
    if let Some(reset) = original.outages.iter().find(is_its_reset) {
        remedies.extend(crate::remedy::outage::candidates(scenario, reset).into_iter().map(|it| it.remedy));
    }

    // A remedy that was tried for another finding costs nothing. One that fits this finding too comes first.
    let is_tried = |remedy: &Remedy| trials.tried().any(|tried| tried.settings == remedy.settings);
    remedies.sort_by_key(|remedy| !is_tried(remedy));
    remedies.extend(trials.tried().cloned());

    let helps = |trial: &RunReport| effect::prevents(scenario, violations, original, trial).then_some(());
    let (remedy, ()) = trials.first_effective(scenario, remedies, helps)?;
    Some(trials.describe(remedy, true))
}

fn cluster_of(scenario: &Scenario, violation: &ViolationReport) -> ClusterId {
    let named = violation.cluster.as_ref().and_then(|name| scenario.cluster_named(name));
    named.unwrap_or(&scenario.cluster).id
}

/// The events behind a broken invariant are those of the partition that has broken it.
fn watched(Finding { violation, .. }: &Finding) -> Watch {
    let partition = violation.partition().map(|it| Subject::Partition(it.topic.to_string(), it.partition));
    Watch { subject: partition.unwrap_or_else(|| violation.subject.clone()), offset: violation.offset }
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
