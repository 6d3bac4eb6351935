//! Finds the expectations that describe a run: those that it has checked and met, and that no change has rewritten. Also
//! finds the faults that its `chaos` steps have drawn.

use std::collections::BTreeMap;

use account::{FinalCheck, RunReport, Verdict};
use scenario::{DrawnChaos, Duration, Scenario, SetAside, Verb};
use sim::runner::PlannedStep;

/// How much longer than in the original run an expectation may wait. Any change shifts retries and heartbeats.
const GRACE_SECONDS: f64 = 1.0;
const UNHURRIED: Duration = Duration(u64::MAX);

/// The path of each step that is set aside, with the longest time that it may wait.
type Waits = BTreeMap<Vec<usize>, Duration>;

/// `run` is the report of `original`.
pub(super) fn of(original: &Scenario, run: &RunReport, changed: &Scenario) -> SetAside {
    // Changes add up: a what-if of a what-if is that of the first run with the changes of both.
    let met = original.what_if.clone().unwrap_or_else(|| met_by(original, run));
    let old = verbs_by_path(original);

    let mut steps = met.steps.unwrap_or_else(|| with_all_steps(original, waits(original, run)));
    let mut checks = vec![FinalCheck::InterceptsFired, FinalCheck::BackgroundCommands];
    for (path, verb) in verbs_by_path(changed) {
        if old.get(&path).is_some_and(|old| expects_same(old, &verb)) {
            continue;
        }
        steps.remove(&path);
        match verb {
            Verb::Intercept(_) => checks.retain(|it| *it != FinalCheck::InterceptsFired),
            Verb::Command(command) if command.background.is_some() => {
                checks.retain(|it| *it != FinalCheck::BackgroundCommands)
            }
            _ => {}
        }
    }

    let finals = original.finally.expect.iter().zip(&changed.finally.expect).enumerate();
    checks
        .extend(finals.filter(|(_, (old, new))| old == new).map(|(index, _)| FinalCheck::Expectation(index)));
    checks.retain(|check| met.final_checks.as_ref().is_none_or(|met| met.contains(check)));

    let has_same_violations = changed.finally.violations == original.finally.violations;
    SetAside {
        steps: Some(steps),
        final_checks: Some(checks),
        required_violations: met.required_violations && has_same_violations,
        exact_violations: met.exact_violations && has_same_violations,
        chaos: met.chaos.or_else(|| Some(drawn_chaos(original, run))),
    }
}

/// Like [`of`], but also sets aside what the original has not met, and what a change has rewritten.
pub(super) fn everything(original: &Scenario, run: &RunReport, changed: &Scenario) -> SetAside {
    let SetAside { steps, chaos, .. } = of(original, run, changed);
    SetAside { steps: Some(with_all_steps(changed, steps.unwrap_or_default())), chaos, ..SetAside::ALL }
}

fn with_all_steps(scenario: &Scenario, mut waits: Waits) -> Waits {
    for planned in PlannedStep::expand(&scenario.steps) {
        waits.entry(planned.path).or_insert(UNHURRIED);
    }
    waits
}

fn drawn_chaos(scenario: &Scenario, run: &RunReport) -> Vec<DrawnChaos> {
    let planned = PlannedStep::expand(&scenario.steps).into_iter().zip(&run.steps);
    let begun =
        planned.filter(|(it, report)| matches!(it.step.verb, Verb::Chaos(_)) && report.held.is_some());

    // The schedule of a step that was cut short never undoes its open faults, so that step draws its faults anew.
    let completed = begun.take_while(|(_, report)| report.held == Some(true));

    let mut all = Vec::new();
    for (number, (planned, _)) in (0..).zip(completed) {
        let schedule = run.schedule.iter().filter(|it| it.chaos_number == number).cloned().collect();
        all.push(DrawnChaos { step: planned.step, schedule });
    }
    all
}

/// Returns the steps that did not fail the run.
fn waits(scenario: &Scenario, run: &RunReport) -> Waits {
    let mut steps = Waits::new();
    let mut started_at = 0.0;
    for (position, planned) in PlannedStep::expand(&scenario.steps).into_iter().enumerate() {
        // A step in a `repeat` is met only if it has held in every round. No step runs after one that has failed.
        let Some(step) = run.steps.get(position).filter(|step| step.held == Some(true) || step.is_set_aside)
        else {
            steps.remove(&planned.path);
            continue;
        };
        let wait = Duration(((step.at_seconds - started_at + GRACE_SECONDS) * 1e9) as u64);
        let longest = steps.entry(planned.path).or_default();
        *longest = wait.max(*longest);
        started_at = step.at_seconds;
    }
    steps
}

fn met_by(scenario: &Scenario, run: &RunReport) -> SetAside {
    let has_passed = run.verdict == Verdict::Pass;
    let mut required = scenario.finally.violations.has.iter();
    let has_required = !run.lacks_violation() && required.all(|it| run.has_violation(&it.name));
    SetAside {
        steps: Some(waits(scenario, run)),
        final_checks: Some(run.unsettled.met_final_checks.clone()),
        required_violations: has_passed || has_required,
        exact_violations: has_passed,
        chaos: None,
    }
}

fn verbs_by_path(scenario: &Scenario) -> BTreeMap<Vec<usize>, Verb> {
    PlannedStep::expand(&scenario.steps)
        .into_iter()
        .map(|planned| (planned.path, planned.step.verb))
        .collect()
}

/// A command with other arguments may print something else, so only what it expects is compared.
fn expects_same(old: &Verb, new: &Verb) -> bool {
    let (Verb::Command(old), Verb::Command(new)) = (old, new) else { return old == new };
    old.prints == new.prints
        && old.prints_error == new.prints_error
        && old.lacks == new.lacks
        && old.exit == new.exit
}
