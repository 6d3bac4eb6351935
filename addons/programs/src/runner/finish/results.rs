//! Runs the commands that list a program's results, such as a query of its database.
//!
//! A command is a second process on the program's host, with the same directory, variables and `HIGHWATER_DIR`. It runs
//! whenever the wait for the program asks for results, and a last time when the program has stopped. One that connects
//! to the program itself has its last run just before that.
//!
//! It also runs before any input is sent. Every run has the same inputs, so results that an earlier one has left in a
//! file would hide any loss.

use std::sync::Arc;

use scenario::program::Program;
use scenario::{Client, Scenario};
use sim::runner::environment::ProcessAction;
use sim::runner::{RunFailure, ScenarioRunner};
use wire::sans_io::Nanos;
use world::program::{DIR_VARIABLE, INSTANCE_VARIABLE, LaunchOptions, ProgramHost};
use world::{ProcId, ProcSpec, ProcessFactory, ProgramCode, SimTime};

use crate::launch;
use crate::observer::ProgramRun;
use crate::observer::program_output::readable;
use crate::observer::result_commands::{ResultCommand, State};
use crate::runner::ProgramRunner;

const TIMEOUT_SECONDS: u64 = 30;
const TIMEOUT: Nanos = Nanos::from_secs(TIMEOUT_SECONDS);

impl ProgramRunner<'_> {
    /// Runs all commands before any input is sent. They may fail, since the program has yet to create its tables.
    pub(in crate::runner) async fn read_initial_results(&mut self) -> Result<(), RunFailure> {
        self.add_result_commands(true);
        self.run_result_commands(|_| true).await?;

        let run = self.run_mut();
        run.initial_results = std::mem::take(&mut run.result_commands);
        run.health.forget_server_output();
        self.stage.mark_change();
        Ok(())
    }

    /// Creates the processes of all commands, without starting them.
    pub(super) fn add_result_commands(&mut self, is_initial: bool) {
        let scenario = self.scenario();
        let host = self.stage.runner().addons().host.clone();
        for (index, (client, program)) in scenario.programs().enumerate() {
            for (sink, words) in program.delivery.iter().flat_map(|delivery| delivery.commands()) {
                let instances = client.processes();
                let is_local = instances.len() == 1
                    || reads_each_instance(&scenario, host.as_deref(), client, program, words);
                let mut procs: Vec<ProcId> = Vec::new();
                for instance in &instances[..if is_local { instances.len() } else { 1 }] {
                    let mut spec = launch::program_spec(self.stage.runner(), client, program, instance);
                    let host = host.clone().expect("a run begins only if its commands are allowed");
                    // sqlite3 would create an empty database before the program does.
                    let shares_dir_of = self.probe().process(instance).filter(|_| is_local && !is_initial);
                    spec.command = words.to_vec();
                    spec.code = ProgramCode::Command(host);
                    spec.options =
                        LaunchOptions { prints_data: true, shares_dir_of, ..LaunchOptions::default() };
                    self.run().servers.provide_clients(&mut spec);
                    let mut name = format!("{instance}-{}results", if is_initial { "initial-" } else { "" });
                    while self.probe().process(&name).is_some() {
                        name.push('+');
                    }
                    let factory = ProcessFactory::Program(Arc::new(spec));
                    procs.push(self.stage.add_process(ProcSpec::with_factory(&name, instance, factory)));
                }
                self.run_mut().result_commands.push(ResultCommand {
                    program: index,
                    sink,
                    is_initial,
                    instances,
                    procs,
                    asks_program: false,
                    state: State::NotRun,
                    lines: Vec::new(),
                    output: Default::default(),
                    stderr: Default::default(),
                });
            }
        }
    }

    /// Starts the selected commands, unless they are running.
    pub(super) async fn start_result_commands(
        &mut self,
        selects: impl Fn(&ResultCommand) -> bool,
    ) -> Result<(), RunFailure> {
        let now = self.now();
        let mut procs = Vec::new();
        for command in self.run_mut().result_commands.iter_mut().filter(|it| selects(it) && !it.is_running())
        {
            command.begin(now);
            procs.extend(&command.procs);
        }

        for proc in procs {
            self.control(proc, ProcessAction::Start).await?;
        }
        Ok(())
    }

    /// Passes the lines of the commands that have succeeded to the verdict, and kills those whose time is over.
    pub(super) async fn collect_results(&mut self) -> Result<(), RunFailure> {
        let now = self.now();
        let run = self.run_mut();
        let mut procs = Vec::new();
        for command in run.result_commands.iter_mut().filter(|command| is_over(command, now)) {
            command.state = match command.state {
                State::Running { failure: Some(code), .. } => State::Failed { code },
                State::Running { left: 0, .. } if command.is_initial => State::Succeeded,
                State::Running { left: 0, since, .. } => {
                    let lines = std::mem::take(&mut command.lines);
                    run.verdicts.programs.on_results(command.program, command.sink, since, lines);
                    State::Succeeded
                }
                _ => State::TimedOut,
            };
            procs.extend(&command.procs);
        }

        for proc in procs {
            if self.probe().is_alive(proc) {
                self.control(proc, ProcessAction::Kill).await?;
            }
        }
        self.stage.deliver_events();
        Ok(())
    }

    /// Runs the selected commands to their end, after the runs that are in progress.
    pub(super) async fn run_result_commands(
        &mut self,
        selects: impl Fn(&ResultCommand) -> bool,
    ) -> Result<(), RunFailure> {
        self.await_result_commands().await?;
        self.start_result_commands(selects).await?;
        self.await_result_commands().await
    }

    async fn await_result_commands(&mut self) -> Result<(), RunFailure> {
        while self.run().result_commands.iter().any(ResultCommand::is_running) {
            self.run_until(TIMEOUT.0, |runner, probe| has_results_to_collect(runner, probe.now()))?;
            self.collect_results().await?;
        }
        Ok(())
    }

    /// Returns a program and a line that was among its results before any input was sent.
    fn stale_result(&self) -> Option<(usize, String)> {
        let scenario = self.scenario();
        let programs = &self.run().verdicts.programs;
        self.run().initial_results.iter().find_map(|command| {
            let (_, program) = scenario.programs().nth(command.program)?;
            // A state in a new database may well begin with rows that have the ids of inputs.
            let may_be_seeded =
                !program.delivery.as_ref()?.is_counted(command.sink) && !program.needs.is_empty();
            let line = programs
                .first_result(command.program, command.sink, &command.lines)
                .filter(|_| !may_be_seeded)?;
            Some((command.program, readable(&scenario.secrets.hide_known(line))))
        })
    }

    /// Fails if results were there before their inputs.
    pub(super) fn check_initial_results(&self) -> Result<(), RunFailure> {
        let Some((index, line)) = self.stale_result() else { return Ok(()) };
        let (client, _) = self.stage.runner().scenario.programs().nth(index).expect("the index is valid");
        Err(RunFailure::expectation(format!(
            "the results command of {} printed a result before any input was sent, which could hide a loss. Keep the \
             program's files in $HIGHWATER_DIR, since all runs share other files, and leave out the rows of SQL files. \
             It printed:\n  | {line}",
            client.name
        )))
    }

    /// Keeps a program from being judged if the last run of one of its commands has failed.
    pub(super) fn discard_incomplete_results(&mut self) {
        let run = self.run_mut();
        for command in run.result_commands.iter().filter(|it| it.state != State::Succeeded) {
            run.verdicts.programs.on_results_failed(command.program);
        }
    }
}

/// Fails if the last run of a command has failed.
pub(crate) fn check_result_commands(runner: &ScenarioRunner) -> Result<(), RunFailure> {
    let run = ProgramRun::of(runner);
    for command in &run.result_commands {
        let problem = match command.state {
            State::Failed { code } => format!("exited with {code}"),
            State::TimedOut => format!("did not exit within {TIMEOUT_SECONDS} s"),
            _ => continue,
        };
        let (client, program) = runner.scenario.programs().nth(command.program).expect("the index is valid");
        let mut commands = program.delivery.iter().flat_map(|delivery| delivery.commands());
        let (_, words) = commands.find(|(sink, _)| *sink == command.sink).expect("the index is valid");
        let line = match &runner.scenario.secrets.hide_arguments(words)[..] {
            [shell, option, script] if shell == "sh" && option == "-c" => script.clone(),
            words => words.join(" "),
        };
        let name = &client.name;
        let line = account::plain::sanitize_line(&line);
        let mut quote = command.output.quote();
        quote.add(&format!("{name} logged:"), &run.health.errors(name));
        let text =
            format!("the results of {name} are unknown, because the command `{line}` {problem}{quote}");
        return Err(RunFailure::expectation(text));
    }
    Ok(())
}

pub(super) fn has_results_to_collect(runner: &ScenarioRunner, now: SimTime) -> bool {
    ProgramRun::of(runner).result_commands.iter().any(|command| is_over(command, now))
}

fn is_over(command: &ResultCommand, now: SimTime) -> bool {
    matches!(command.state, State::Running { since, left, .. } if left == 0 || now >= since + TIMEOUT)
}

/// Returns whether a command runs once for each instance of its program. That is wrong for a shared database, whose
/// rows would all be repeated, and necessary for the files of the instances.
fn reads_each_instance(
    scenario: &Scenario,
    host: Option<&ProgramHost>,
    client: &Client,
    program: &Program,
    words: &[String],
) -> bool {
    let own = program.own_variables(host);
    let with_dir = own.iter().filter(|(_, value)| value.contains(DIR_VARIABLE));
    let mut variables = with_dir.map(|(name, _)| name.as_str()).chain([DIR_VARIABLE, INSTANCE_VARIABLE]);
    let is_used = |name: &str| {
        words.iter().any(|word| word.contains(&format!("${name}")) || word.contains(&format!("${{{name}")))
    };
    let may_share = scenario.programs().any(|(other, it)| other.name != client.name && it.builtin.is_none());
    !may_share || variables.any(is_used)
}
