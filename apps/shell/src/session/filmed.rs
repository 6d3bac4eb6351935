//! A session behind the page: it is filmed, and takes clicks as well as lines.

use serde_json::Value;

use super::sheet::SheetStyle;
use super::{Reply, Shell};
use crate::cluster::lab::Lab;
use crate::cluster::names;
use crate::commands::faults::{Act, perform_on};
use crate::lang::parse::parse;
use crate::session::unix_lines;

impl Shell {
    /// Creates a filmed session and starts its cluster. Unlike [`Shell::new`], it executes the steps of `scenario`.
    pub fn filmed(scenario: Option<Value>, seed: u64) -> Result<Shell, String> {
        let steps = scenario.as_ref().and_then(|document| document.get("steps").cloned());
        let mut shell = Shell::new(scenario, seed);
        shell.host.is_filmed = true;
        let steps = steps.unwrap_or_else(|| Value::Array(Vec::new()));
        shell.host.lab = Some(Lab::start_with_steps(&shell.host.setup, steps, true)?);
        Ok(shell)
    }

    /// Returns the film so far of a [filmed](Shell::filmed) session and its story, unless it has no cluster at the moment.
    pub fn film(&self, program: &str, name: &str, title: &str) -> Option<(String, story::Story)> {
        self.host.lab.as_ref()?.to_film(program, name, title)
    }

    /// Returns the earliest time, in seconds of its film, to which the session has gone back since the last call. A new
    /// cluster begins at 0.
    pub fn take_rewind(&mut self) -> Option<f64> {
        self.host.rewound_to.take()
    }

    /// Returns the session as a scenario file, and the digest of a run of that file.
    pub fn scenario(&self, title: &str) -> Result<(String, String), String> {
        self.host
            .lab
            .as_ref()
            .ok_or("there is no cluster: docker compose up -d starts one")?
            .to_scenario(title)
    }

    /// Returns a value for `--bootstrap-server` in the first cluster: one broker, or three if one may not respond.
    pub fn bootstrap_servers(&self) -> String {
        let Some(lab) = &self.host.lab else { return self.host.addresses().join(",") };
        let mut brokers = lab.brokers();
        brokers.retain(|name| lab.cluster_of(name).map(|c| c.id) == lab.clusters().next().map(|c| c.id));
        brokers.sort_by_key(|name| !lab.is_ready(name));
        let is_cut = lab.has_cut_links() || !lab.opening_steps().is_empty();
        brokers
            .iter()
            .take(if is_cut { 3 } else { 1 })
            .map(|name| names::host_address(lab, name))
            .collect::<Vec<_>>()
            .join(",")
    }

    /// Processes a pasted lab sheet, and shows each command before its output.
    pub fn paste(&mut self, text: &str) -> Reply {
        self.sheet = SheetStyle { pasted: true, echoes: true, ..SheetStyle::default() };
        let mut all = Reply::default();
        for line in unix_lines(text).split('\n') {
            if self.host.is_interrupted() {
                break;
            }
            self.take_line(line);
            self.continue_after_exit();
            let reply = self.reply();
            all.text.push_str(&reply.text);
            all.files.extend(reply.files);
            all.edit = reply.edit.or(all.edit);
        }
        self.sheet = SheetStyle::default();
        all
    }

    /// Runs a command, even while typed lines go to a producer or continue an incomplete command.
    pub fn command(&mut self, line: &str) -> Reply {
        self.host.forget_notes();
        match parse(line) {
            _ if self.session_command(&line.split_whitespace().collect::<Vec<_>>()) => {}
            Ok(list) => self.run(list, line),
            Err(_) => self.host.note("this is not a complete command"),
        }
        self.reply()
    }

    /// Returns the number of jobs in the background.
    pub fn job_count(&self) -> usize {
        self.host.jobs.len()
    }

    /// Continues the session after `exit`.
    pub fn reopen(&mut self) {
        self.host.exited = false;
    }

    /// Performs an act and lets `span` nanoseconds pass, as one command that `back` undoes. An act that would change nothing
    /// is refused.
    pub fn act(&mut self, act: &Act, target: &str, span: u64) -> Result<Reply, String> {
        self.host.forget_notes();
        let mut lab = self.host.lab()?.clone();
        let steps = lab.step_count();
        perform_on(&mut lab, act, target)?;
        if lab.step_count() == steps {
            return Err(format!("{}: this changes nothing now", act.describe(target)));
        }
        self.snapshot_before(&act.describe(target));
        self.host.lab = Some(lab);
        self.reap_jobs();
        self.host.advance(span);
        self.reap_jobs();
        Ok(self.reply())
    }
}
