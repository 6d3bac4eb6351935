//! Collects what the commands that list a program's results print. They are not clients of the scenario.

use scenario::secrets::Secrets;
use world::{ProcEvent, ProcId, ProgramEvent, SimEvent, SimEventKind, SimTime};

use super::program_output::Output;

/// A command in the `to` of a delivery.
#[derive(Clone, Debug)]
pub(crate) struct ResultCommand {
    /// The index of its program in `Scenario::programs`.
    pub program: usize,
    /// Its index in `to`.
    pub sink: usize,
    /// Whether it runs once before any input, instead of at the end. It then keeps its lines.
    pub is_initial: bool,
    /// The processes of its program.
    pub instances: Vec<String>,
    /// Its own processes, which run together.
    pub procs: Vec<ProcId>,
    /// Whether it has ever connected to its program, and so cannot run after that has stopped.
    pub asks_program: bool,
    pub state: State,
    /// The standard output of the current run.
    pub lines: Vec<String>,
    /// For quoting the current or last run.
    pub output: Output,
    /// The errors on standard error alone, since results may have any words.
    pub stderr: Output,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    NotRun,
    /// Until the runner has taken its lines. `left` counts the processes that have not ended.
    Running {
        since: SimTime,
        left: usize,
        failure: Option<i32>,
    },
    Succeeded,
    Failed {
        code: i32,
    },
    TimedOut,
}

impl ResultCommand {
    pub(crate) fn is_running(&self) -> bool {
        matches!(self.state, State::Running { .. })
    }

    pub(crate) fn begin(&mut self, now: SimTime) {
        assert!(!self.is_running(), "a command has one run at a time");
        self.state = State::Running { since: now, left: self.procs.len(), failure: None };
        self.lines.clear();
        self.output = Output::default();
        self.stderr = Output::default();
    }

    pub(super) fn record(&mut self, event: &SimEvent, secrets: &Secrets) {
        let State::Running { left, failure, .. } = &mut self.state else { return };
        if !event.proc.is_some_and(|proc| self.procs.contains(&proc)) {
            return;
        }
        match &event.kind {
            SimEventKind::Stdout(line) if !line.trim().is_empty() => {
                self.lines.push(line.trim_end_matches(['\r', '\n']).to_owned());
                self.output.record(&SimEventKind::Stdout(secrets.hide_known(line).into_owned()));
            }
            SimEventKind::Stderr(line) => {
                let hidden = SimEventKind::Stderr(secrets.hide(line).into_owned());
                self.output.record(&hidden);
                self.stderr.record(&hidden);
            }
            SimEventKind::Program(ProgramEvent::ConnectedToProgram { peer }) => {
                self.asks_program |= self.instances.iter().any(|instance| **instance == **peer);
            }
            SimEventKind::Proc(ProcEvent::Exited { code }) => {
                *left -= 1;
                *failure = failure.or((*code != 0).then_some(*code));
            }
            _ => {}
        }
    }
}
