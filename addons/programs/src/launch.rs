//! Builds the process of a program: its command, its directory and its variables.

use std::sync::Arc;

use guest::protocol::ThreadDelays;
use scenario::Client;
use scenario::program::Program;
use sim::build::bootstrap;
use sim::runner::ScenarioRunner;
use wire::sans_io::Nanos;
use world::program::{LaunchOptions, saved_files};
use world::{ProcessFactory, ProgramCode, ProgramSpec};

use crate::observer::ProgramRun;

/// Returns the factory for the next incarnation of an instance.
pub(crate) fn factory(runner: &ScenarioRunner, client: &Client, process: &str) -> ProcessFactory {
    let program = client.program().expect("the add-on gets only programs");
    let mut spec = program_spec(runner, client, program, process);

    if client.kind.is_stand_in() {
        let first = runner.observer.messages_created(process);
        spec.env.insert("HIGHWATER_FIRST_MESSAGE".to_owned(), first.to_string());
    }
    if program.server.is_some() {
        ProgramRun::of(runner).servers.configure(&client.name, &mut spec);
    }
    ProcessFactory::Program(Arc::new(spec))
}

pub(crate) fn program_spec(
    runner: &ScenarioRunner,
    client: &Client,
    program: &Program,
    process: &str,
) -> ProgramSpec {
    let scenario = &runner.scenario;
    let host = &runner.addons().host;

    let index = client.processes().iter().position(|name| name == process).unwrap_or(0);
    let code = match program.is_function() {
        true => scenario.functions.get(&client.name).cloned().map(ProgramCode::Function),
        false => host.clone().map(ProgramCode::Command),
    };
    let thread_delays =
        program.thread_delays.map(|range| ThreadDelays { min_nanos: range.low.0, max_nanos: range.high.0 });
    ProgramSpec {
        command: program.command.clone(),
        builtin: program.builtin.as_ref().map(|builtin| builtin.to_json()),
        dir: program.dir.clone(),
        unlisted: saved_files::all(scenario.programs().map(|(client, _)| client.name.as_str())),
        env: scenario.variables_of(program, host.as_deref()),
        aliases: program.aliases.clone(),
        options: LaunchOptions { thread_delays, ..LaunchOptions::default() },
        instance: index as u32 + 1,
        code: code.expect("a run begins only if its programs are allowed"),
        brokers: bootstrap(scenario),
        broker_addresses: scenario.broker_addresses(),
        cpu_limit: scenario.cpu_limit.map(|limit| Nanos(limit.0)),
    }
}
