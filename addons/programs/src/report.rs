//! Builds the programs' part of the report of a run.

use std::collections::BTreeMap;

use account::{Problem, ProblemKind, ProgramReport};
use sim::runner::addons::ClientReports;
use sim::runner::{RunFailure, ScenarioRunner};
use world::SimTime;

use crate::observer::ProgramRun;
use crate::runner::snapshots;

/// A wait begins with the first message after its fault, so a little of it is always unseen.
const MIN_UNSEEN_SECONDS: f64 = 2.0;

pub(crate) fn reports(
    runner: &ScenarioRunner,
    now: SimTime,
    result: &Result<(), RunFailure>,
) -> ClientReports {
    let run = ProgramRun::of(runner);
    let mut programs = run.verdicts.reports.clone();
    for (index, (client, _)) in runner.scenario.programs().enumerate() {
        let Some(program) = programs.get_mut(&client.name) else { continue };
        let commands = run.result_commands.iter().filter(|command| command.program == index);
        program.errors = run.health.errors(&client.name);
        program.errors.extend(commands.flat_map(|command| command.stderr.errors()));
    }

    add_crashes(runner, &mut programs);
    for (client, program) in &mut programs {
        program.needs_missing_feature = !run.health.missing_features(client).is_empty();
        program.unseen_wait = unseen_wait_of(runner, client, now);
        program.snapshots = snapshots::stalls_of(runner, client, result);
        run.liveness_probes.report(client, program, &|at| runner.observer.seconds(at));
    }

    let crashes = programs.values().flat_map(|program| &program.crashes);
    let warnings = run.health.warnings().chain(crashes.map(|crash| crash.text.clone())).collect();
    // A client that needs a missing feature, such as TLS, cannot work at all.
    let mut missing =
        runner.scenario.programs().flat_map(|(client, _)| run.health.missing_features(&client.name));

    let uncompared = run.verdicts.uncompared_states.iter().cloned();
    let problems = uncompared.map(|reason| Problem { kind: ProblemKind::UncomparedState, reason }).collect();
    ClientReports {
        programs,
        problems,
        caveat: run.left_down.warning.clone(),
        warnings,
        likely_cause: missing.next(),
    }
}

/// Adds the crashes of programs, also of those that were not judged because the run has ended early.
fn add_crashes(runner: &ScenarioRunner, programs: &mut BTreeMap<String, ProgramReport>) {
    let run = ProgramRun::of(runner);
    for (index, (client, _)) in runner.scenario.programs().enumerate() {
        for (crash, _) in run.crashes(&runner.observer, &client.name) {
            let unjudged = || run.verdicts.programs.activity(index);
            programs.entry(client.name.clone()).or_insert_with(unjudged).crashes.push(crash);
        }
    }
}

/// Describes the wait that a program may have had, if that is clearly longer than its outages.
fn unseen_wait_of(runner: &ScenarioRunner, program: &str, now: SimTime) -> Option<String> {
    let processes = runner.scenario.clients.iter().find(|client| client.name == program)?.processes();
    let unseen = ProgramRun::of(runner).translator.longest_unseen_wait(&processes)?;

    let seen =
        runner.observer.outages.longest(now, |process, _| processes.iter().any(|name| name == process));
    (unseen.seconds() >= seen + MIN_UNSEEN_SECONDS).then(|| unseen.describe(program, runner.observer.origin))
}
