//! Advisories: failed runs that do not fail a test, because the service may be right by design.

use account::{StepReport, Verdict};
use scenario::Checker;
use search::sweep::summary::{RunSummary, failure_reason};
use serde::{Deserialize, Serialize};

use crate::faults::ServiceFaultKind;
use crate::findings::{self, Finding};
use crate::results::record::{Counts, RunRecord};
use crate::runs::Run;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Advisory {
    /// The name of the fault.
    pub fault: String,
    /// The limit of the verdict, such as "only with one instance".
    pub limit: String,
    /// The explanation. Its first line can stand alone.
    pub reason: String,
    /// The options that turn it into a failure.
    pub required_by: String,
    /// The entries that would accept its findings.
    pub entries: Vec<String>,
}

impl Advisory {
    /// Returns `None` if a run has passed, or if its failure counts.
    pub fn of(run: &Run) -> Option<Advisory> {
        let kind = run.kinds().next()?;
        let has_other_faults = run.kinds().any(|kind| !run.setup.runs_apart(kind));
        if run.has_passed() || has_other_faults || run.kept_as.is_some() || run.is_rejected {
            return None;
        }

        let limit = match kind {
            ServiceFaultKind::Tombstone if run.setup.is_advisory(kind) => "not with tombstones",
            ServiceFaultKind::SecondInstance if run.setup.is_advisory(kind) => "only with one instance",
            ServiceFaultKind::OffsetGaps if may_store_offsets(run) => "its state depends on offsets",
            _ => return None,
        };

        let other_option = if kind == ServiceFaultKind::SecondInstance { " or --instances 2" } else { "" };
        Some(Advisory {
            fault: kind.name().to_owned(),
            limit: limit.to_owned(),
            reason: reason(run),
            required_by: format!("--faults {}{other_option}", kind.name()),
            entries: findings::entries_for(run),
        })
    }

    /// Puts the advisory in place of all else that its run has shown, so that no total and no exit code depends on it.
    pub fn replace_failure(self, line: &mut RunSummary, record: &mut RunRecord) {
        line.verdict = Verdict::Pass;
        line.failure = None;
        line.counts = Some(Default::default());
        line.reason.clear();
        line.violations.clear();
        line.warnings.clear();

        record.counts = Counts::default();
        record.unfinished = None;
        record.warnings.clear();
        record.crashes.clear();
        record.faults.iter_mut().for_each(|fault| fault.has_fired = true);
        record.advisory = Some(self);
    }
}

/// Returns true if a run has ended at once, because its program has exited at a tombstone.
fn has_exited_at_tombstone(run: &Run) -> bool {
    run.has_failed()
        && run.result.report.steps.iter().any(StepReport::fails_run)
        && run.fired_faults().iter().map(|fault| fault.kind).eq([ServiceFaultKind::Tombstone])
}

/// Returns true if only the final state is wrong. A correct service may keep offsets there, to detect duplicates.
fn may_store_offsets(run: &Run) -> bool {
    // Such a service may commit nothing to Kafka, or stay one short in each partition. One that stops halfway has stalled.
    let inputs = &run.outcomes().inputs;
    let uncommitted = inputs.iter().filter(|input| !input.is_committed).count();
    let partitions = run.setup.options.partitions as usize * run.setup.options.from.len();

    run.has_failed()
        && (uncommitted == inputs.len() || uncommitted <= partitions)
        && !run.setup.options.chosen.contains(&ServiceFaultKind::OffsetGaps)
        && Finding::all_of(run).iter().all(|finding| finding.name == Checker::DifferentState.name())
}

fn reason(run: &Run) -> String {
    let report = &run.result.report;
    if has_exited_at_tombstone(run) {
        let name = &run.setup.options.name;
        return match run.crashes().last().filter(|crash| !crash.error.is_empty()) {
            Some(crash) => format!("{name} crashed: {}", crash.error),
            None => format!("{name} exited."),
        };
    }
    let deciding = report.violations.iter().find(|violation| violation.guaranteed);
    deciding.map_or_else(|| failure_reason(report), |violation| violation.explanation.clone())
}
