//! `command` and `type` steps: a `kafka-*` tool on the lab host.

use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use client::command::CommandProcess;
use client::{Input, Process};
use rand_core::SeedableRng;
use reports::{CommandOutput, StepReport, Tone};
use sim::runner::command::{Hosts, compare, spec_of};
use sim::runner::play::Stop;
use sim::scenario::{Command, LAB, Step, Typed, Who};
use sim::world::ClientMaker;

use crate::play::Live;

/// What a command that is ended from outside exits with: 128 and SIGTERM.
const TERMINATED: i32 = 143;

impl Hosts for Live {
    fn file(&self, node: &str, path: &str) -> Option<Vec<u8>> {
        std::fs::read(self.disk_path(node, path)).ok()
    }

    fn names_of(&self, who: &Who) -> Result<Vec<String>, String> {
        Live::names_of(self, who)
    }
}

impl Live {
    /// Where a file of a node's disk really is.
    pub(crate) fn disk_path(&self, node: &str, path: &str) -> PathBuf {
        self.nodes.dir().join(node).join(path.trim_start_matches('/'))
    }

    /// Runs a command and compares what it printed. One in the background runs on under its name.
    pub(crate) fn command(
        &mut self,
        step: &Step,
        command: &Command,
        report: &mut StepReport,
    ) -> Result<(), Stop> {
        self.tell_step(step, command.line.clone());
        self.commands += 1;
        let asked = command.background.clone().unwrap_or_else(|| format!("command-{}", self.commands));
        let others = (2..).map(|count: u32| format!("{asked}.{count}"));
        let mut names = std::iter::once(asked.clone()).chain(others);
        let name = names.find(|name| !self.cast.knows(name)).expect("they are without end");
        if command.background.is_some() {
            // From now on its name means the latest.
            self.player.keep(&asked, &name);
        }
        let spec = spec_of(&self.scenario, self, command).map_err(Stop::Expectation)?;
        let proc = self.cast.proc(&name);
        self.player.observer.command(proc, &name, &spec.words);
        let maker: ClientMaker = Arc::new(move |boot| {
            let mut spec = spec.clone();
            spec.resolve(boot.resolves);
            Ok(Process::Command(Box::new(CommandProcess::new(spec, client::Rng::from_seed(boot.seed)))))
        });
        self.launch(&name, command.on.as_deref().unwrap_or(LAB), &maker)?;
        self.write(&name, command.stdin.as_deref().unwrap_or(""), !command.stdin_open)
            .map_err(Stop::Expectation)?;
        if command.background.is_some() {
            return Ok(());
        }
        let ended = self.watch(command.timeout.0, |live| !live.cast.runs(&name))?;
        if !ended && let Ok(outside) = self.cast.outside(&name) {
            outside.kill();
        }
        let now = self.hear();
        let console = self.player.observer.consoles.remove(&proc).unwrap_or_default();
        let exit = Some(self.cast.exit(&name).unwrap_or(TERMINATED));
        let output = CommandOutput { stdout: console.stdout, stderr: console.stderr, exit };
        for line in output.stdout.lines().chain(output.stderr.lines()) {
            self.player.observer.tell(now, "", line.to_owned(), Tone::Output);
        }
        let found = compare(command, &output, ended);
        report.output = Some(output);
        found.map_err(Stop::Expectation)
    }

    /// Writes to the standard input of a command that runs in the background.
    pub(crate) fn type_into(&mut self, step: &Step, typed: &Typed) -> Result<(), Stop> {
        self.tell_step(step, format!("type into {}: {}", typed.into, typed.text.trim_end()));
        let names = self.names_of(&Who::Name(typed.into.clone())).map_err(Stop::Expectation)?;
        let name = names.first().unwrap_or(&typed.into);
        self.cast.outside(name).map_err(|why| Stop::Expectation(format!("type: {why}")))?;
        self.write(name, &typed.text, typed.ends).map_err(Stop::Expectation)
    }

    fn write(&self, name: &str, text: &str, ends: bool) -> Result<(), String> {
        // One that has ended already reads nothing.
        let Ok(outside) = self.cast.outside(name) else { return Ok(()) };
        if !text.is_empty() {
            outside.tell(Input::Stdin { bytes: Bytes::from(text.to_owned()) });
        }
        if ends {
            outside.tell(Input::StdinClosed);
        }
        Ok(())
    }
}
