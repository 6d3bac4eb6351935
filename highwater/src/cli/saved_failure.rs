//! `highwater run` for a scenario that `highwater test` has saved: it tells a fix from a run that has missed the bug.

use std::sync::Arc;

use account::{RunReport, Verdict};
use scenario::Scenario;
use search::sweep::failure_id::has_missed_fault;
use service_test::saved_failure::{SavedFailure, Timing};
use sim::runner::handle::Handle;
use sim::runner::{self, Setup};

use super::input::Input;
use super::record;

/// The result of the other timings.
pub struct Retrial {
    /// The timing whose run is reported in place of the first.
    pub timing: Option<Timing>,
    /// Stands beside the verdict.
    pub note: String,
    pub is_interrupted: bool,
}

/// Returns the note for a run that the user has changed, and that has passed.
pub fn note_on_other_run(failure: &SavedFailure) -> String {
    let nodes = if failure.was_on_kafka() { " on Apache Kafka" } else { "" };
    format!(
        "This is not the run for which the file was saved. To see whether its {} is fixed, run it{nodes} with --seed {} and \
         without other changes.",
        failure.finding, failure.seed
    )
}

/// Tries the other timings if the first run, with the recorded seed, has neither failed nor been the recorded run.
pub fn retry(
    failure: &SavedFailure,
    input: &Input,
    scenario: &Scenario,
    first: &RunReport,
    handle: &Arc<Handle>,
) -> Result<Option<Retrial>, String> {
    let has_missed = has_missed_fault(first);
    if !has_missed && (first.verdict != Verdict::Pass || first.digest == failure.digest) {
        return Ok(None);
    }
    let Input { file, addons, .. } = input;
    let changes = failure.changes(scenario, addons, &record::build());
    let retrial =
        |timing, text: String| Retrial { timing, note: format!("{changes} {text}"), is_interrupted: false };

    let document = file.document(None, &[]).map_err(|error| error.to_string())?;
    let mut passed = Vec::new();
    for timing in failure.timings(&document) {
        let scenario =
            file.with_overrides(None, timing.delay.as_slice()).map_err(|error| error.to_string())?;
        let options = Setup::new(timing.seed, addons).stoppable(handle);
        let report = runner::run(&scenario, &options).map_err(|error| format!("error: {error}"))?.report;
        match report.verdict {
            Verdict::Interrupted => {
                return Ok(Some(Retrial { is_interrupted: true, ..retrial(None, String::new()) }));
            }
            Verdict::Pass => passed.push(timing),
            _ if has_missed_fault(&report) => {}
            _ => {
                let text = "The recorded seed no longer shows the failure, but this other timing of its faults fails.";
                return Ok(Some(retrial(Some(timing), text.to_owned())));
            }
        }
    }

    let count = passed.len() + usize::from(!has_missed);
    let text = match count {
        0 => "Its faults did not all fire in any other timing either.".to_owned(),
        1 => format!("Its faults fired in only one timing, and there was no {}.", failure.finding),
        _ => format!("Its faults fired in {count} timings, and there was no {}.", failure.finding),
    };
    Ok(Some(retrial(passed.into_iter().next().filter(|_| has_missed), text)))
}
