//! Lifecycle of the tools that run until they finish or are stopped, such as the console clients and
//! performance tests.
//!
//! Such a tool implements `LongRunningTool`. It starts from the command line, handles every input from then
//! on, and prints its final output when it is done. The exit code is emitted once, after all other output.

use alloc::boxed::Box;

use wire::Codecs;
use wire::drive::{Instant, Now};

use super::CommandSpec;
use super::session::{Exception, Stop, Terminal};
use crate::Rng;
use crate::io::{Input, Output, Outputs};

/// A tool that runs as a state machine from its start to its exit.
pub(super) trait Work: Clone {
    /// Parses the command line and creates the clients. On failure, prints the error and returns the exit
    /// code.
    fn begin(spec: &CommandSpec, terminal: &mut Terminal<'_>, rng: &mut Rng) -> Result<Self, i32>;

    /// Handles one input. The first is [`Input::Start`].
    fn handle(&mut self, now: Now, input: &Input, codecs: &dyn Codecs, out: &mut Outputs);

    /// Returns the time at which the tool needs [`Input::Timer`].
    fn deadline(&self) -> Option<Instant>;

    /// True if the tool is ready for more standard input.
    fn takes_input(&self) -> bool {
        true
    }

    /// Returns the exit code once the tool is done and its clients are closed.
    fn ended(&self) -> Option<i32>;

    /// Prints the final output and releases the connections.
    fn end(&mut self, now: Now, code: i32, out: &mut Outputs);
}

/// Runs a `LongRunningTool` as a process.
#[derive(Clone)]
pub(super) struct Running<W> {
    rng: Rng,
    work: Option<Box<W>>,
    exited: bool,
}

impl<W: Work> Running<W> {
    pub fn new(rng: Rng) -> Running<W> {
        Running { rng, work: None, exited: false }
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.work.as_ref().filter(|_| !self.exited).and_then(|work| work.deadline())
    }

    pub fn takes_input(&self) -> bool {
        self.work.as_ref().is_none_or(|work| work.takes_input())
    }

    pub fn handle(
        &mut self,
        spec: &CommandSpec,
        now: Now,
        input: &Input,
        codecs: &dyn Codecs,
        out: &mut Outputs,
    ) {
        if self.exited {
            return;
        }
        if matches!(input, Input::Start) {
            match W::begin(spec, &mut Terminal { now, out }, &mut self.rng) {
                Ok(work) => self.work = Some(Box::new(work)),
                Err(code) => return self.exit(code, out),
            }
        }
        // SIGTERM may arrive before `Input::Start`.
        let Some(work) = &mut self.work else { return self.exit(super::TERMINATED, out) };
        work.handle(now, input, codecs, out);
        if let Some(code) = work.ended() {
            work.end(now, code, out);
            self.exit(code, out);
        }
    }

    fn exit(&mut self, code: i32, out: &mut Outputs) {
        self.exited = true;
        out.items.push(Output::Exit { code });
    }
}

/// Returns the exit code of a tool that failed to start. `report` prints an exception as the Java tool does.
pub(super) fn not_begun(stop: Stop, tell: impl FnOnce(&Exception)) -> i32 {
    match stop {
        Stop::Exit(code) => code,
        Stop::Thrown(exception) => {
            tell(&exception);
            1
        }
        Stop::Wait => unreachable!("starting a tool never waits for an admin call"),
    }
}
