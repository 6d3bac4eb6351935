//! Decides which further runs a report is worth, and makes them: the replay that explains findings, the experiments that
//! prove causes, and the trials of remedies.

use reports::{RunReport, Verdict};
use scenario::Scenario;
use sim::runner::{self, Outcome, RunError, RunOptions};

use crate::trial::Budget;

/// The size up to which further runs hardly delay a report.
const SMALL_RUN_FRAMES: u64 = 50_000;
/// The number of experiments. Twelve find one fault among a hundred.
const RUNS_FOR_FINDINGS: u64 = 24;
const RUNS_FOR_OUTAGES: u64 = 12;
/// The frames of all experiments, which bound the wait after a long run.
const MAX_EXPERIMENT_FRAMES: u64 = 5_000_000;

/// How much may be spent on the outages of a run that has passed. Findings and failures are always investigated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effort {
    /// Their causes are proved, if the run is small.
    Causes,
    /// Remedies are tried too.
    Remedies,
    /// The same for a run of any size, because a person can interrupt it.
    Interactive,
    /// Nothing has a budget.
    Unlimited,
}

/// Adds explanations, proofs and remedies to the report of a run. The verdict stays as it is, also if the handle of
/// `options` is stopped meanwhile.
pub fn investigate(
    scenario: &Scenario,
    options: &RunOptions,
    outcome: &mut Outcome,
    effort: Effort,
) -> Result<(), RunError> {
    let report = &mut outcome.report;
    let has_failed = report.verdict != Verdict::Pass;
    let has_finding = has_failed || !report.violations.is_empty();
    let has_symptom = has_finding || !report.outages.is_empty();
    // Another run would use as much processor time, and end somewhere else.
    let is_cut_short = matches!(outcome.failure, Some(runner::RunFailure::CpuLimit(_)));
    // Each run on Apache Kafka takes about as long as its virtual time.
    let is_too_costly = scenario.distribution().is_some() && effort != Effort::Unlimited;
    if !has_symptom
        || is_too_costly
        || is_cut_short
        || matches!(report.verdict, Verdict::Interrupted | Verdict::Nondeterministic)
    {
        return Ok(());
    }
    let is_unlimited = effort == Effort::Unlimited;
    crate::explain::explain(scenario, options, &outcome.findings, report, is_unlimited)?;

    // A virtual second of a program costs hundreds of times as much as one of the cluster.
    let has_programs = scenario.programs().next().is_some();
    // Outages are what `chaos` is meant to cause, and nobody can replace its faults.
    let has_chaos = !report.schedule.is_empty();
    let is_affordable = has_failed || report.frames <= SMALL_RUN_FRAMES || effort == Effort::Interactive;
    let wants_outages = is_affordable && !has_chaos && !has_programs;
    if is_unlimited || wants_outages || (has_finding && !has_programs) {
        let runs = if has_finding { RUNS_FOR_FINDINGS } else { RUNS_FOR_OUTAGES };
        let budget = if is_unlimited { Budget::Unlimited } else { experiment_budget(report, runs) };
        crate::proof::prove(&runner::drawn(scenario, options)?, options, outcome, budget);
    }
    if is_unlimited || (wants_outages && effort >= Effort::Remedies) {
        crate::outage_trials::try_remedies(scenario, options, &mut outcome.report, is_unlimited)?;
    }
    Ok(())
}

fn experiment_budget(report: &RunReport, runs: u64) -> Budget {
    let affordable = MAX_EXPERIMENT_FRAMES / report.frames.max(1);
    Budget::Runs(runs.min(affordable) as usize)
}
