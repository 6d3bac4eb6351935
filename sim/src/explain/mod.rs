//! Explains findings: the history of the affected record, the decisive events, and a change that would have
//! prevented the finding.
//!
//! The run itself keeps nothing for that. When it has found something, the same seed runs again and keeps what concerns
//! the findings ([`Recording`]): that is the same run, event by event, and costs as little. [`story`] tells it in at most
//! five sentences and a table; [`remedy`] lists what might have prevented it, and [`trial`] runs the same seed with one
//! change after the other until one has.

pub mod change;
pub mod circumstances;
pub mod remedy;
pub mod story;
pub mod trial;

use reports::{RemedyReport, RunReport, StoryReport};

use crate::checkers::evidence::settings::Settings;
use crate::checkers::judge::Finding;
use crate::checkers::{Detail, Excuse};
use crate::runner::observer::recording::{Recording, Watch};
use crate::runner::{self, RunError, RunOptions};
use crate::scenario::Scenario;
use story::Scene;
use trial::Trials;

/// Maximum number of findings to explain for a run. Further ones nearly always have the same cause.
const EXPLAINED: usize = 8;

/// Adds explanations of a run's findings to its report. Remedies are tried until one helps or the time budget
/// is spent; `unlimited` removes the budget.
pub fn explain(
    scenario: &Scenario,
    options: &RunOptions,
    findings: &[Finding],
    report: &mut RunReport,
    patient: bool,
) -> Result<(), RunError> {
    let explained = &findings[..findings.len().min(EXPLAINED)];
    if explained.is_empty() {
        return Ok(());
    }
    // Remedies apply to the scenario as resolved for this seed.
    let scenario = &runner::drawn(scenario, options)?;
    let watched = |f: &Finding| Watch { subject: f.breach.subject.clone(), offset: f.breach.offset };
    let recordings: Vec<Recording> = explained.iter().map(|f| Recording::of(watched(f))).collect();
    let again = runner::run(scenario, &RunOptions { recordings, ..RunOptions::of_seed(options.seed) })?;
    let mut stories = Vec::new();
    let mut trials = Trials::of(scenario, options, report, findings, patient);
    for ((finding, recording), violation) in explained.iter().zip(&again.recordings).zip(&report.violations) {
        let told = story::tell(&Scene {
            breach: &finding.breach,
            found: finding.at,
            origin: again.origin,
            acks: acks(scenario, finding),
            facts: &recording.facts,
        });
        let remedies = remedy::of(scenario, finding, &report.steps, violation.at_seconds);
        let remedy = trials.first(finding, remedies);
        let remedy = remedy.map(|r| RemedyReport { text: r.text, settings: r.settings, helps: Some(true) });
        stories.push((told.text, StoryReport { rows: told.rows, remedy }));
    }
    for (violation, (text, story)) in report.violations.iter_mut().zip(stories) {
        (violation.explanation, violation.story) = (text, Some(story));
    }
    Ok(())
}

/// Returns the `acks` of the producer of a finding's message, or of the topic's producers if they all have the same.
fn acks(scenario: &Scenario, finding: &Finding) -> String {
    let producers = Settings::of(scenario).producers;
    let sender = match finding.breach.detail {
        Detail::Message(message) | Detail::TwoMessages(message, _) | Detail::Order { message, .. } => {
            Some(message.client as usize)
        }
        _ => None,
    };
    let candidates = producers.iter().enumerate().filter(|(index, producer)| {
        finding.breach.subject.topic() == Some(&producer.topic)
            && sender.is_none_or(|sender| sender == *index)
    });
    let mut values = candidates.map(|(_, producer)| producer.weak_acks.map_or("acks=all", Excuse::words));
    let first = values.next();
    first.filter(|first| values.all(|other| other == *first)).unwrap_or_default().to_owned()
}
