//! Records what programs are doing, when they have stalled or when their stacks are asked for.
//!
//! The waits of threads are read without running the program, so every run records them for a stall. Stacks end the
//! program. So they come from a second run of the same seed, which ends at [`Recorders::stacks_at`].
//!
//! [`Recorders::stacks_at`]: sim::runner::Recorders::stacks_at

use account::snapshot::{LoggedError, Occasion, ProcessSnapshot, ThreadReport, WaitReport};
use checkers::{Checker, Subject};
use guest::inspection::{StackDump, ThreadState};
use scenario::Client;
use sim::runner::addons::DumpedProcess;
use sim::runner::{RunFailure, ScenarioRunner};
use world::{ProcState, SimTime};

use super::ProgramRunner;
use crate::observer::{ProgramRun, stack_dumps, transcript};

#[derive(Clone, Debug, Default)]
pub(crate) struct Snapshots {
    pub dumped: Vec<DumpedProcess>,
    /// Each with the name of its client.
    stalls: Vec<(String, ProcessSnapshot)>,
}

impl ProgramRunner<'_> {
    /// Records the instances of a program whose time to make progress is over, unless it has stalled before.
    pub(super) fn record_stall(&mut self, client: &Client) {
        if self.run().snapshots.stalls.iter().any(|(name, _)| *name == client.name) {
            return;
        }

        let now = self.now();
        for process in client.processes() {
            let Some(proc) = self.probe().process(&process).filter(|proc| self.probe().is_alive(*proc))
            else {
                continue;
            };
            // The crash is the problem of such a process, and not where it happens to be.
            if self.run().health.is_in_crash_loop(&process, now) {
                continue;
            }
            let threads = self.stage.world_mut().and_then(|world| world.program_threads(proc));
            let snapshot = self.snapshot(&process, now, Occasion::Stall, threads.unwrap_or_default());
            if !snapshot.threads.is_empty() || snapshot.last_error.is_some() {
                self.run_mut().snapshots.stalls.push((client.name.clone(), snapshot));
            }
        }
    }

    /// Takes the stacks of all the user's programs. The run cannot go on afterwards.
    pub(super) fn take_stacks(&mut self, at: SimTime) {
        let at = at.max(self.now());
        let scenario = self.scenario();
        for (client, _) in scenario.programs().filter(|(_, program)| program.has_own_command()) {
            for process in client.processes() {
                let world = self.stage.world_mut().expect("only the simulator takes stacks");
                let proc = world.proc(&process);
                let is_paused = proc.is_some_and(|proc| world.state(proc) == ProcState::Paused);
                let threads = proc.and_then(|proc| world.program_threads(proc));
                let dumps = proc.and_then(|proc| world.dump_stacks(proc)).unwrap_or_default();

                let is_running = threads.is_some();
                let mut snapshot =
                    self.snapshot(&process, at, Occasion::Request, threads.unwrap_or_default());
                self.add_stacks(&mut snapshot, &dumps);
                snapshot.caveat = caveat(&snapshot, &dumps, is_running, is_paused).map(str::to_owned);

                let output = dumps
                    .iter()
                    .map(|dump| transcript::stack_lines(self.stage.runner(), at, &process, &dump.text));
                let dumped =
                    DumpedProcess { client: client.name.clone(), snapshot, output: output.collect() };
                self.run_mut().snapshots.dumped.push(dumped);
            }
        }
    }

    fn add_stacks(&self, snapshot: &mut ProcessSnapshot, dumps: &[StackDump]) {
        for dump in dumps {
            let text = self.stage.runner().scenario.secrets.hide(&dump.text);
            snapshot.stacks.extend(stack_dumps::parse(dump.language, &text));
        }
        // Linux keeps 15 bytes of a thread's name, and Python does not pass it on at all.
        for thread in &mut snapshot.threads {
            if let Some(stack) = snapshot.stacks.iter().find(|stack| stack.thread == Some(thread.id)) {
                thread.name.clone_from(&stack.name);
            }
        }
    }

    fn snapshot(
        &self,
        process: &str,
        at: SimTime,
        occasion: Occasion,
        threads: Vec<ThreadState>,
    ) -> ProcessSnapshot {
        let seconds = |nanos: u64| self.stage.runner().observer.seconds(SimTime(nanos));
        let report = |thread: ThreadState| ThreadReport {
            id: thread.id,
            name: self.scenario().secrets.hide(&thread.name).into_owned(),
            wait: thread.wait.map(|wait| WaitReport {
                object: wait.object,
                is_lock: wait.is_lock,
                since_seconds: seconds(wait.since),
                until_seconds: wait.until.map(seconds),
            }),
        };
        let last_error = self.run().health.last_error(process);
        ProcessSnapshot {
            process: process.to_owned(),
            at_seconds: seconds(at.0),
            occasion,
            last_error: last_error.map(|(at, lines)| LoggedError { at_seconds: seconds(at.0), lines }),
            threads: threads.into_iter().map(report).collect(),
            stacks: Vec::new(),
            caveat: None,
        }
    }
}

/// Returns the snapshots of a program's stall, if it is a finding or has kept the program from connecting. A program
/// that has lost an input runs out of time too, but has not stalled unless one of its calls hangs.
pub(crate) fn stalls_of(
    runner: &ScenarioRunner,
    client: &str,
    result: &Result<(), RunFailure>,
) -> Vec<ProcessSnapshot> {
    let run = ProgramRun::of(runner);
    let has_hung_call = run.verdicts.programs.has_hung_call(client);
    let is_finding = runner.observer.findings().iter().any(|(_, finding)| {
        let checker = finding.violation.checker;
        (checker == Checker::NoProgress || checker == Checker::MissingResult && has_hung_call)
            && matches!(&finding.violation.subject, Subject::Program(name) if name == client)
    });
    let hangs_at_start = result.is_err() && !run.health.has_connected(client);
    if !is_finding && !hangs_at_start {
        return Vec::new();
    }
    let stalls = run.snapshots.stalls.iter().filter(|(name, _)| name == client);
    stalls.map(|(_, snapshot)| snapshot.clone()).collect()
}

fn caveat(
    snapshot: &ProcessSnapshot,
    dumps: &[StackDump],
    is_running: bool,
    is_paused: bool,
) -> Option<&'static str> {
    if !is_running {
        Some("It was not running.")
    } else if dumps.is_empty() {
        Some("Highwater can get stacks only from the JVM, Go and Python.")
    } else if snapshot.stacks.is_empty() {
        Some(
            "Its runtime printed no stacks. It may still have been starting, or may ignore the signal for them.",
        )
    } else {
        is_paused.then_some("It was paused.")
    }
}
