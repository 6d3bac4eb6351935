//! Adds the stacks of programs to a report.
//!
//! Taking stacks ends a program, so they come from another run of the same seed, which stops at the time in question.
//! The verdict and all counts remain those of the first run.

use account::Verdict;
use account::snapshot::{Occasion, ProcessSnapshot};
use scenario::{Duration, Scenario};
use sim::runner::addons::DumpedProcess;
use sim::runner::{self, Outcome, RunError, Setup};

const DIFFERENT_RUN: &str =
    "The run that took these stacks did not repeat the first one, so they may mislead.";

/// The reason why there are no stacks for the time that the user has asked for.
#[derive(Debug, thiserror::Error)]
pub enum StacksError {
    #[error("--stacks-at {at}: the run ends at {end_seconds:.3} s\n  = help: give an earlier time")]
    AfterEnd { at: Duration, end_seconds: f64 },
    #[error(transparent)]
    Run(#[from] RunError),
}

/// Adds stacks to the snapshots of programs that have stalled, and the whole dumps to [`Outcome::output`]. It makes no
/// run unless there is such a program.
pub fn add_to_stalls(scenario: &Scenario, setup: &Setup, outcome: &mut Outcome) -> Result<(), RunError> {
    let snapshots = outcome.report.programs.values().flat_map(|program| &program.snapshots);
    let supervised = snapshots.filter(|it| it.occasion == Occasion::Stall && !it.threads.is_empty());
    let mut times: Vec<Duration> = supervised.map(time_of).collect();
    times.sort_unstable();
    times.dedup();

    for at in times {
        for dumped in replay(scenario, setup, outcome, at)? {
            let program = outcome.report.programs.get_mut(&dumped.client);
            let mut stalls = program.into_iter().flat_map(|program| &mut program.snapshots);
            let Some(stall) = stalls.find(|it| it.process == dumped.snapshot.process && time_of(it) == at)
            else {
                continue;
            };
            *stall = ProcessSnapshot {
                occasion: Occasion::Stall,
                at_seconds: stall.at_seconds,
                ..dumped.snapshot
            };
            outcome.output.iter_mut().for_each(|output| *output += &dumped.output);
        }
    }
    Ok(())
}

/// Adds a snapshot of each of the user's programs at a time of the report, and the whole dumps to [`Outcome::output`].
pub fn add_at(
    scenario: &Scenario,
    setup: &Setup,
    outcome: &mut Outcome,
    at: Duration,
) -> Result<(), StacksError> {
    let end_seconds = outcome.report.virtual_seconds;
    if outcome.report.verdict == Verdict::Interrupted {
        return Ok(());
    }
    if at.as_secs_f64() > end_seconds {
        return Err(StacksError::AfterEnd { at, end_seconds });
    }

    let all = replay(scenario, setup, outcome, at)?;
    // A run that fails in a program's own slice ends within an instant, which the second run does not get beyond.
    if all.is_empty() && !setup.is_stopped() {
        return Err(StacksError::AfterEnd { at, end_seconds });
    }
    for dumped in all {
        outcome.report.programs.entry(dumped.client).or_default().snapshots.push(dumped.snapshot);
        outcome.output.iter_mut().for_each(|output| *output += &dumped.output);
    }
    Ok(())
}

fn time_of(snapshot: &ProcessSnapshot) -> Duration {
    Duration((snapshot.at_seconds * 1e9).round() as u64)
}

/// Returns nothing if the run is interrupted, or ends before `at`.
fn replay(
    scenario: &Scenario,
    setup: &Setup,
    first: &Outcome,
    at: Duration,
) -> Result<Vec<DumpedProcess>, RunError> {
    setup.limits.handle.iter().for_each(|handle| handle.begin_trial());
    let mut again =
        Setup { limits: setup.limits.clone(), experiment: setup.experiment.clone(), ..setup.for_rerun() };
    again.recorders.stacks_at = Some(at);
    let mut second = runner::run(scenario, &again)?;

    if second.trail.divergence(&first.trail).is_some_and(|it| it.differs_by_frame.is_some()) {
        second.dumped.iter_mut().for_each(|dumped| dumped.snapshot.caveat = Some(DIFFERENT_RUN.to_owned()));
    }
    Ok(second.dumped)
}
