//! The session: takes input lines, returns terminal output, and keeps the snapshots for `back`.

mod check;
mod complete;
mod entered;
mod filmed;
mod history;
mod input;
mod markdown;
mod next_change;
mod scheduler;
mod sheet;
mod terminals;
#[cfg(test)]
mod tests;
mod time;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};

use crate::cluster::alias::Alias;
use crate::cluster::lab::Setup;
use crate::cluster::project::{Origin, Project, project_name};
use crate::cluster::status;
use crate::cluster::step::SessionStep;
use crate::commands::{filters, jobs};
use crate::files::Folder;
use crate::host::task::Body;
use crate::host::{Host, Tab};
use crate::lang::state::{Script, Source, TaskId};
use crate::lang::syntax::List;
use crate::tutorial::paste::{self, LineKind, PastedFile};
use crate::words::parse_duration;
pub use entered::{CommandFailure, Entered, PromptMiss};
use history::{Fallback, History, SnapshotKind};
pub use markdown::Sheet;
use scheduler::TYPING_DELAY;
use sheet::SheetStyle;

/// The title of a saved session.
const TITLE: &str = "A session on the lab host";

/// Number of bytes of recent output that are compared with a lab sheet's sample output.
const RECENT_OUTPUT_BYTES: usize = 16 << 10;

/// The effects of a line of input.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reply {
    /// Text to show on the terminal.
    pub text: String,
    /// Files to write: name and contents.
    pub files: Vec<(String, String)>,
    /// Path and contents of a lab host file to edit. Pass the result to [`Shell::edited`].
    pub edit: Option<(String, String)>,
    /// True if the shell has exited.
    pub exited: bool,
}

/// A shell on the lab host.
#[derive(Clone)]
pub struct Shell {
    host: Host,
    history: History,
    /// Set in a sheet that never goes back, in place of the snapshots of the history.
    fallback: Option<Fallback>,
    /// Virtual seconds that pass per real second at the prompt.
    pace: Option<f64>,
    /// Virtual nanoseconds that have accrued at the prompt but have not been simulated yet.
    pending_time: u64,
    /// The lines of an incomplete command.
    incomplete: String,
    held: input::Held,
    /// Set while the contents of a file are being pasted.
    file: Option<PastedFile>,
    /// True once the note about skipped lines has been shown.
    skipped: bool,
    /// Number of hints about terminals and long-running commands so far.
    hints_shown: u32,
    sheet: SheetStyle,
}

impl Shell {
    /// Creates a shell whose cluster starts on demand: the cluster of `scenario`, or three brokers and a
    /// controller.
    pub fn new(scenario: Option<Value>, seed: u64) -> Shell {
        let origin = if scenario.is_some() { Origin::Scenario } else { Origin::BuiltIn };
        let document = scenario.unwrap_or_else(|| {
            json!({
                "title": TITLE,
                "cluster": {
                    "brokers": 3,
                    "controllers": 1,
                    "config": { "auto.create.topics.enable": true, "group.initial.rebalance.delay.ms": 0 },
                },
            })
        });
        let mut host = Host::new(Setup::new(document, seed));
        host.setup.project.origin = origin;
        let (history, pace, pending_time, sheet) = (History::default(), None, 0, SheetStyle::default());
        Shell {
            host,
            history,
            fallback: None,
            pace,
            pending_time,
            incomplete: String::new(),
            held: input::Held::default(),
            file: None,
            skipped: false,
            hints_shown: 0,
            sheet,
        }
    }

    /// Creates a shell whose cluster was imported from `files`, which are in a folder with the name `folder`.
    pub fn from_import(
        imported: &import::Imported,
        files: &[(String, String)],
        folder: &str,
        seed: u64,
    ) -> Result<Shell, String> {
        let is_compose = |name: &str| imported.project.is_some() && !name.ends_with(".env");
        let on_host = |(name, text): &(String, String)| {
            (
                format!("{}/{}", crate::files::HOME, name.rsplit(['/', '\\']).next().unwrap_or(name)),
                text.clone(),
            )
        };
        let compose_files = files.iter().filter(|(name, _)| is_compose(name)).map(on_host).collect();
        let name = project_name(folder);
        let project = Project { origin: Origin::Arguments, name, files: compose_files, ..Project::default() };
        let setup = Setup::from_import(imported, project, seed)?;
        let mut shell = Shell::new(None, seed).with_files(Vec::new(), files);
        shell.host.setup = setup;
        Ok(shell)
    }

    /// Returns the scenario from which the cluster starts, to be changed before the first command.
    pub fn initial_scenario_mut(&mut self) -> &mut Value {
        &mut self.host.setup.document
    }

    /// Enables the command `grade`.
    pub fn with_tasks(mut self, find_task: crate::grade::FindTask) -> Shell {
        self.host.find_task = Some(find_task);
        self
    }

    /// Treats all input as a lab sheet, even lines that arrive one at a time: anything that looks like sample
    /// output is skipped.
    pub fn with_sheet(mut self) -> Shell {
        self.sheet.always = true;
        self
    }

    /// Makes the files of a course visible in the initial working directory.
    pub fn with_folder(mut self, folder: Arc<dyn Folder>) -> Shell {
        self.host.files.folder = Some(folder);
        self
    }

    /// Returns the flag with which another thread interrupts a call of [`Shell::line`], as ^C does.
    pub fn interrupt_flag(&self) -> Arc<AtomicBool> {
        self.host.interrupted.clone()
    }

    /// Sets the imported node names, and copies the files that the cluster was imported from to the lab host.
    pub fn with_files(mut self, aliases: Vec<Alias>, files: &[(String, String)]) -> Shell {
        self.host.setup.aliases = aliases;
        for (name, text) in files {
            let last = name.rsplit(['/', '\\']).next().unwrap_or(name);
            let folder = if last.ends_with(".properties") { "/opt/kafka/config" } else { crate::files::HOME };
            if let Err(error) = self.host.files.write(&format!("{folder}/{last}"), text, false) {
                self.host.note(&error.at(last).message);
            }
        }
        self
    }

    /// Returns false if the next line continues a command, or is the input of one.
    pub fn awaits_command(&self) -> bool {
        let foreground = self.host.tabs[self.host.active_tab].foreground;
        self.incomplete.is_empty() && foreground.is_none_or(|job| self.host.terminal_reader(job).is_none())
    }

    /// Returns the prompt, which shows the virtual time and any nodes that are not running.
    pub fn prompt(&self) -> String {
        let tab = &self.host.tabs[self.host.active_tab];
        if !self.awaits_command() {
            return "> ".to_owned();
        }
        let mut parts = Vec::new();
        if let Some(lab) = &self.host.lab {
            parts.push(format!("{:.1}s", lab.seconds()));
            parts.extend(Some(status::unavailable_nodes(lab).join(", ")).filter(|text| !text.is_empty()));
        }
        parts.extend(tab.named.then(|| tab.name.clone()));
        let shown = |node: &String| self.host.lab.as_ref().map_or(node.clone(), |lab| lab.display_name(node));
        parts.extend(tab.env.container.as_ref().map(shown));
        parts.push("$ ".to_owned());
        parts.join(" ")
    }

    /// The exit status of the last command.
    pub fn status(&self) -> u8 {
        (self.host.status & 0xff) as u8
    }

    /// Returns the completions for the last word of `line`.
    pub fn completions(&self, line: &str) -> Vec<String> {
        self.host.completions(line)
    }

    /// Processes a line, or several that were pasted at once.
    pub fn line(&mut self, text: &str) -> Reply {
        if !self.sheet.always {
            self.sheet = SheetStyle { pasted: text.trim_end().contains('\n'), ..SheetStyle::default() };
        }
        self.sheet.pasted |= self.sheet.always;
        for line in unix_lines(text.strip_suffix('\r').unwrap_or(text)).split('\n') {
            if !self.host.exited && !self.host.is_interrupted() {
                self.take_line(line);
            }
        }
        if self.host.interrupted.swap(false, Ordering::Relaxed) {
            self.host.status = 130;
            return self.interrupt();
        }
        self.reply()
    }

    /// Handles ^C: discards an incomplete command or ends the foreground job.
    pub fn interrupt(&mut self) -> Reply {
        self.file = None;
        if !std::mem::take(&mut self.incomplete).is_empty() {
            return self.reply();
        }
        if let Some(job) = self.host.tabs[self.host.active_tab].foreground {
            self.snapshot_before("^C");
            jobs::interrupt(&mut self.host, job);
            self.host.status = 130;
            self.reap_jobs();
        }
        self.reply()
    }

    /// Handles ^D: closes the input of the foreground command, leaves a container's shell, or ends the
    /// session.
    pub fn end_of_input(&mut self) -> Reply {
        if !std::mem::take(&mut self.incomplete).is_empty() {
            self.host.show(self.host.active_tab, "bash: syntax error: unexpected end of file\n");
            self.host.status = 2;
            return self.reply();
        }
        let foreground_job = self.host.tabs[self.host.active_tab].foreground;
        match foreground_job {
            Some(job) if self.host.terminal_reader(job).is_some() => {
                self.type_into(job, "", true);
                self.host.wait_for_job(job);
                self.reap_jobs();
            }
            Some(_) => {}
            None if self.host.tabs[self.host.active_tab].env.leave() => {}
            None => self.host.exited = true,
        }
        self.reply()
    }

    /// Ends a script: delivers pending input to the commands that read it, and leaves other jobs running.
    pub fn finish(&mut self) -> Reply {
        self.abandon_incomplete();
        for tab in 0..self.host.tabs.len() {
            if let Some(job) =
                self.host.tabs[tab].foreground.filter(|job| self.host.terminal_reader(*job).is_some())
            {
                self.type_into(job, "", true);
                self.host.advance(TYPING_DELAY);
            }
        }
        self.host.exited = true;
        self.reply()
    }

    /// Stores the new contents of a file that was opened through [`Reply::edit`].
    pub fn edited(&mut self, path: &str, text: &str) {
        self.snapshot_before(&format!("edit {path}"));
        if let Err(error) = self.host.files.write(path, text, false) {
            self.host.note(&error.at(path).message);
        }
    }

    fn reply(&mut self) -> Reply {
        let edits = self.host.edit_request.take();
        if !self.host.screen.is_empty() {
            self.host.recent_output.clone_from(&self.host.screen);
            let shown = &mut self.host.recent_output;
            shown.truncate(shown.floor_char_boundary(RECENT_OUTPUT_BYTES));
        }
        let text_of = |path: String| {
            (path.clone(), self.host.files.text(&path).map_or(String::new(), |t| t.to_string()))
        };
        Reply {
            edit: edits.map(text_of),
            text: std::mem::take(&mut self.host.screen),
            files: std::mem::take(&mut self.host.saved_files),
            exited: self.host.exited,
        }
    }

    fn cwd(&self) -> &str {
        &self.host.tabs[self.host.active_tab].env.cwd
    }

    fn foreground_job(&self) -> Option<TaskId> {
        self.host.tabs[self.host.active_tab].foreground
    }

    /// True if a command such as `cat > FILE` takes all lines, up to ^D.
    fn is_reading_text(&self) -> bool {
        let reader =
            self.host.tabs[self.host.active_tab].foreground.and_then(|job| self.host.terminal_reader(job));
        reader
            .and_then(|id| self.host.tasks.get(&id))
            .is_some_and(|task| matches!(task.body, Body::Filter(_)))
    }

    fn is_reading_input(&self) -> bool {
        self.host.tabs[self.host.active_tab]
            .foreground
            .is_some_and(|job| self.host.terminal_reader(job).is_some())
    }

    /// Sends a line to the foreground command if it is input for that command. Returns true if the line was
    /// consumed.
    fn forward_input(&mut self, line: &str) -> bool {
        let Some(job) = self.host.tabs[self.host.active_tab].foreground else { return false };
        if !self.is_reading_input() || paste::control_key(line).is_some() {
            return false;
        }
        let is_tool = !self.is_reading_text();
        let kind = match paste::classify_line(line) {
            LineKind::Input(_) if is_tool && self.is_command_among_messages(line) => LineKind::Command,
            LineKind::Input(text) if is_tool && self.sheet.pasted => {
                self.pasted_message(&text).map_or(LineKind::Ignored, LineKind::Input)
            }
            // Sheets leave out the ^D after `cat > FILE`.
            LineKind::Command
                if !is_tool && self.sheet.pasted && !line.starts_with(' ') && self.sheet.after_blank =>
            {
                self.type_into(job, "", true);
                self.reap_jobs();
                LineKind::Command
            }
            _ if !is_tool => LineKind::Input(line.to_owned()),
            kind => kind,
        };
        match kind {
            LineKind::Input(text) => {
                self.echo("> ", &text);
                self.sheet.marks_messages = line.trim_start().starts_with('>');
                self.snapshot_before(line);
                self.type_into(job, &format!("{text}\n"), false);
                if is_tool {
                    self.host.advance(TYPING_DELAY);
                }
                self.reap_jobs();
                true
            }
            LineKind::Ignored => true,
            LineKind::Command => false,
        }
    }

    fn type_into(&mut self, job: TaskId, text: &str, ends: bool) {
        let Some(id) = self.host.terminal_reader(job) else { return };
        let Some(mut task) = self.host.tasks.remove(&id) else { return };
        match &mut task.body {
            Body::Tool(tool) => {
                tool.input_ended = ends;
                let into =
                    tool.proc.and_then(|proc| Some(self.host.lab.as_ref()?.name(proc))).unwrap_or_default();
                let step = SessionStep::Type { into, text: text.to_owned(), ends };
                if let Err(error) = self.host.play_step(step) {
                    self.host.note(&error);
                }
            }
            Body::Filter(filter) => task.state = filters::feed(&mut self.host, filter, &task.io, text, ends),
            _ => {}
        }
        self.host.tasks.insert(id, task);
        self.host.run_until_blocked();
    }

    /// Runs a command that controls the session itself. Returns false for any other command.
    fn session_command(&mut self, words: &[&str]) -> bool {
        match words {
            [first, ..] if paste::control_key(first) == Some('C') => self.interrupt_quietly(),
            [first, ..] if paste::control_key(first) == Some('D') => self.end_quietly(),
            ["back"] => self.back(None),
            ["back", time] if parse_duration(time).is_some() => self.back(parse_duration(time)),
            ["back", "to", number] if number.parse::<u32>().is_ok() => {
                self.back_to(number.parse().unwrap_or(0));
            }
            ["back", ..] => {
                self.host.note("`back` undoes the last command, `back 10s` the last ten seconds, `back to 3` everything from command 3 on");
            }
            ["history", ..] => self.host.show(self.host.active_tab, &self.history.render()),
            ["wait" | "sleep", time] if parse_duration(time).is_some() => {
                self.wait(parse_duration(time).unwrap_or(0), words)
            }
            ["pace", rest @ ..] => self.set_pace(rest),
            ["tab"] => {
                let name = |(index, tab): (usize, &Tab)| {
                    format!("{} {}\n", if index == self.host.active_tab { "*" } else { " " }, tab.name)
                };
                let text: String = self.host.tabs.iter().enumerate().map(name).collect();
                self.host.show(self.host.active_tab, &text);
            }
            ["tab", name] => self.tab(name),
            ["save", name] => self.save(name),
            ["save"] => self.host.note("save expects a file name: save my-lab.json"),
            ["fg", rest @ ..] => self.foreground(rest.first().copied()),
            _ => return false,
        }
        true
    }

    /// Like [`Shell::interrupt`], but leaves the output for the caller's reply.
    fn interrupt_quietly(&mut self) {
        let reply = self.interrupt();
        self.host.screen.insert_str(0, &reply.text);
    }

    fn end_quietly(&mut self) {
        let reply = self.end_of_input();
        self.host.screen.insert_str(0, &reply.text);
    }

    /// Runs commands in the active terminal, or in another one if the active terminal is busy.
    fn run(&mut self, list: List, text: &str) {
        let before = self.snapshot();
        self.sheet.marks_messages = false;
        self.sheet.expects_command = false;
        self.sheet.after_output = false;
        self.add_to_history(text);
        if let Some(lab) = &mut self.host.lab {
            lab.log.reset_counts();
        }
        if self.host.tabs[self.host.active_tab].foreground.is_some() {
            self.switch_terminal();
        }
        let active = self.host.active_tab;
        let mut script = Script::new(list, self.host.tabs[active].env.clone(), self.host.status);
        script.interactive = true;
        let job = self.host.start_script(script, active, Source::Terminal);
        self.host.tabs[active].foreground = Some(job);
        (self.sheet.last_command, self.sheet.last_job) = (text.to_owned(), Some(job));
        self.host.wait_for_job(job);
        self.reap_jobs();
        if self.recover_from_crash(before.as_ref()) {
            return;
        }
        if let Some(job) = self.host.tabs[active].foreground {
            self.name_terminal(active, job);
        }
        let keeps_running = self.host.tabs[active].foreground.is_some() && !self.is_reading_input();
        if keeps_running && !self.host.is_interrupted() {
            self.hint("the command keeps running; ^C ends it, and your next command opens another terminal");
        }
        if let Some(before) = before {
            self.snapshot_if_changed(before);
        }
    }

    /// Returns a copy of the host for `back`, unless the session never goes back.
    fn snapshot(&mut self) -> Option<Host> {
        let Some(fallback) = &mut self.fallback else { return Some(self.host.clone()) };
        fallback.before_command(&self.host);
        None
    }

    /// If the simulator has failed, restores `before` or else the fallback, and returns true.
    fn recover_from_crash(&mut self, before: Option<&Host>) -> bool {
        let broken = self.host.lab.as_ref().is_some_and(|lab| lab.is_lost());
        if broken {
            let (earlier, undone) = match before {
                Some(before) => (before, 1),
                None => self.fallback.as_ref().expect("a session without snapshots has a fallback").last(),
            };
            let text = std::mem::take(&mut self.host.screen);
            self.host = earlier.clone();
            self.host.screen.clear();

            let undone = if undone == 1 {
                "the command has".to_owned()
            } else {
                format!("the last {undone} commands have")
            };
            let note = format!("this is a bug in Highwater; {undone} been undone");
            self.host.show(self.host.active_tab, &format!("{text}  = note: {note}\n"));
        }
        broken
    }

    fn add_to_history(&mut self, line: &str) {
        self.history.push_line(line, self.host.lab.as_ref().map_or(0.0, |lab| lab.seconds()));
    }

    /// Adds `line` to the history, with a snapshot of the host from before it takes effect.
    fn snapshot_before(&mut self, line: &str) {
        self.add_to_history(line);
        self.history.push_snapshot(self.host.clone(), SnapshotKind::Command);
    }

    /// Stores `before` as a snapshot if the last command changed anything.
    fn snapshot_if_changed(&mut self, before: Host) {
        let steps = |host: &Host| host.lab.as_ref().map(|lab| lab.step_count());
        let envs =
            |host: &Host| host.tabs.iter().map(|tab| (tab.env.clone(), tab.foreground)).collect::<Vec<_>>();
        let same = steps(&before) == steps(&self.host)
            && before.now() == self.host.now()
            && before.files == self.host.files
            && envs(&before) == envs(&self.host);
        if same {
            return;
        }
        let waited = match (&before.lab, &self.host.lab) {
            (Some(old), Some(new)) => new.only_waited_since(old.step_count()),
            _ => false,
        };
        self.history.push_snapshot(before, if waited { SnapshotKind::Wait } else { SnapshotKind::Command });
    }

    fn save(&mut self, name: &str) {
        let Some(lab) = &self.host.lab else {
            return self.host.note("there is nothing to save yet: docker compose up -d starts a cluster");
        };
        match lab.to_scenario(TITLE) {
            Ok((text, digest)) => {
                let run = format!("highwater run {name} --seed {}", self.host.setup.seed);
                let count = lab.step_count();
                self.host.saved_sessions.insert(name.to_owned(), text.as_str().into());
                self.host.saved_files.push((name.to_owned(), text));
                self.host.note(&format!("{count} steps; {run} replays them, with the digest {digest}"));
            }
            Err(error) => {
                self.host.note(&error);
                self.host.status = 1;
            }
        }
    }
}

/// Replaces the line ends CR LF and CR by LF.
fn unix_lines(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}
