//! The session: takes input lines, returns terminal output, and keeps the snapshots for `back`.

mod complete;
mod history;
mod scheduler;
mod time;

use serde_json::{Value, json};

use crate::cluster::alias::Alias;
use crate::cluster::lab::Setup;
use crate::cluster::status;
use crate::cluster::step::SessionStep;
use crate::commands::{self, filters, jobs};
use crate::files::{HOME, absolute};
use crate::host::task::Body;
use crate::host::{Host, Tab};
use crate::lang::parse::{ParseError, parse};
use crate::lang::state::{Script, ShellEnv, Source, State, TaskId};
use crate::lang::syntax::List;
use crate::tutorial::paste::{self, LineKind, PastedFile};
use crate::tutorial::windows;
use crate::words::parse_duration;
use history::{History, SnapshotKind};
use scheduler::TYPING_DELAY;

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
    /// Virtual seconds that pass per real second at the prompt.
    pace: Option<f64>,
    /// Virtual nanoseconds that have accrued at the prompt but have not been simulated yet.
    pending_time: u64,
    /// The lines of an incomplete command.
    incomplete: String,
    /// Set while the contents of a file are being pasted.
    file: Option<PastedFile>,
    /// True once the note about skipped lines has been shown.
    skipped: bool,
    /// Number of hints about terminals and long-running commands so far.
    hints_shown: u32,
    sheet: SheetStyle,
}

/// The conventions of a lab sheet, as inferred from its lines so far.
#[derive(Clone, Debug, Default)]
struct SheetStyle {
    /// True if all input comes from a lab sheet, even lines that arrive one at a time.
    always: bool,
    /// True if the current line comes from a lab sheet and was not typed.
    pasted: bool,
    /// True if commands have prompts, so that a line without one may be sample output.
    prompts: bool,
    /// The prompt before the current command, if it has one.
    prompt: Option<String>,
    /// True if the current line follows sample output, such as a table header.
    after_output: bool,
    /// True if producer messages are prefixed with `>`.
    marks_messages: bool,
    /// True if the previous line was blank.
    after_blank: bool,
}

impl Shell {
    /// Creates a shell whose cluster starts on demand: the cluster of `scenario`, or three brokers and a
    /// controller.
    pub fn new(scenario: Option<Value>, seed: u64) -> Shell {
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
        let mut document = document;
        document["limit"] = crate::LIMIT.into();
        let host = Host::new(Setup { document, seed, aliases: Vec::new() });
        let (history, pace, pending_time, sheet) = (History::default(), None, 0, SheetStyle::default());
        Shell {
            host,
            history,
            pace,
            pending_time,
            incomplete: String::new(),
            file: None,
            skipped: false,
            hints_shown: 0,
            sheet,
        }
    }

    /// Treats all input as a lab sheet, even lines that arrive one at a time: anything that looks like sample
    /// output is skipped.
    pub fn with_sheet(mut self) -> Shell {
        self.sheet.always = true;
        self
    }

    /// Sets the imported node names, and copies the files that the cluster was imported from to the lab host.
    pub fn with_files(mut self, aliases: Vec<Alias>, files: &[(String, String)]) -> Shell {
        self.host.setup.aliases = aliases;
        for (name, text) in files {
            let last = name.rsplit(['/', '\\']).next().unwrap_or(name);
            let folder = if last.ends_with(".properties") { "/opt/kafka/config" } else { crate::files::HOME };
            if let Err(error) = self.host.files.write(&format!("{folder}/{last}"), text, false) {
                self.host.note(&format!("{last}: {error}"));
            }
        }
        self
    }

    /// Returns the prompt, which shows the virtual time and any nodes that are not running.
    pub fn prompt(&self) -> String {
        let tab = &self.host.tabs[self.host.active_tab];
        if !self.incomplete.is_empty()
            || tab.foreground.is_some_and(|job| self.host.terminal_reader(job).is_some())
        {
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
        for line in text.split('\n') {
            if !self.host.exited {
                self.process_line(line);
                self.sheet.after_blank = line.trim().is_empty();
                self.sheet.after_output &= !self.sheet.after_blank;
            }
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
        let unfinished = !self.incomplete.is_empty();
        if unfinished {
            let _ = self.end_of_input();
            self.host.show(self.host.active_tab, "bash: syntax error: unexpected end of file\n");
        }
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
            self.host.note(&format!("{path}: {error}"));
        }
    }

    fn reply(&mut self) -> Reply {
        let edits = self.host.edit_request.take();
        if !self.host.screen.is_empty() {
            self.host.recent_output.clone_from(&self.host.screen);
            let shown = &mut self.host.recent_output;
            let limit =
                (0..=RECENT_OUTPUT_BYTES.min(shown.len())).rev().find(|index| shown.is_char_boundary(*index));
            shown.truncate(limit.unwrap_or(0));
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

    // --- processing one line

    fn process_line(&mut self, line: &str) {
        if self.incomplete.is_empty() && (self.consume_non_command(line) || self.forward_input(line)) {
            return;
        }
        let text = self.normalize_command(line);
        let words: Vec<&str> = text.split_whitespace().collect();
        if self.incomplete.is_empty() && (self.session_command(&words) || self.is_sample_output(line, &words))
        {
            return;
        }
        self.incomplete.push_str(&text);
        match parse(&self.incomplete) {
            Ok(list) => {
                let text = std::mem::take(&mut self.incomplete);
                if !list.0.is_empty() {
                    self.run(list, &text);
                }
            }
            Err(ParseError::Incomplete) => self.incomplete.push('\n'),
            Err(ParseError::Syntax(error)) => {
                self.incomplete.clear();
                self.host.show(self.host.active_tab, &format!("bash: {error}\n"));
                self.host.status = 2;
            }
        }
    }

    /// Strips the prompt from a line and translates it to this shell's syntax.
    fn normalize_command(&mut self, line: &str) -> String {
        let line = line.trim_end_matches('\r');
        let text = if self.incomplete.is_empty() {
            let (text, prompted) = paste::strip_prompt(line);
            self.sheet.prompt = prompted.then(|| line[..line.len() - text.len()].to_owned());
            self.sheet.prompts |= prompted;
            text
        } else if self.sheet.prompt.is_some() {
            paste::strip_continuation_prompt(line)
        } else {
            line
        };
        // Windows commands use different line continuation characters.
        let prompt = self.sheet.prompt.as_deref().unwrap_or_default();
        let first = self.incomplete.lines().next().unwrap_or(text);
        match windows::is_windows_command(first, prompt) {
            true => paste::normalize(&windows::translate(text)),
            false => paste::normalize(text),
        }
    }

    /// True if a line of a lab sheet is sample output: it does not start with a known command, and the sheet
    /// marks commands with prompts, the line follows other output, or the same text was just printed here.
    fn is_sample_output(&mut self, line: &str, words: &[&str]) -> bool {
        let Some(first) = words.first().filter(|_| self.sheet.pasted && self.sheet.prompt.is_none()) else {
            return false;
        };
        let env = &self.host.tabs[self.host.active_tab].env;
        if commands::is_known_command(&self.host, env, first) {
            return false;
        }
        let text = line.trim();
        let is_same = |shown: &str| {
            shown.trim() == text || shown.split_once(" | ").is_some_and(|(_, shown)| shown.trim() == text)
        };
        let found =
            self.sheet.prompts || self.sheet.after_output || self.host.recent_output.lines().any(is_same);
        if found {
            self.note_skipped_line();
        }
        found
    }

    fn note_skipped_line(&mut self) {
        if !std::mem::replace(&mut self.skipped, true) {
            self.host.note("this line is text of the lab sheet, not a command; such lines are skipped");
        }
    }

    /// True if a pasted line after producer messages is the lab sheet's text and not another message.
    fn ends_messages(&self, line: &str) -> bool {
        let is_text = paste::is_prose(line, commands::is_utility) || paste::is_output(line);
        let is_set_off = self.sheet.marks_messages || self.sheet.after_blank;
        self.sheet.pasted && is_set_off && is_text && !line.trim_start().starts_with('>')
    }

    /// Consumes the text between the commands of a lab sheet: file contents, sample output, settings and
    /// prose. Returns false for any other line.
    fn consume_non_command(&mut self, line: &str) -> bool {
        if let Some(file) = self.file {
            let (inside, more) = file.accepts(line);
            self.file = Some(file).filter(|_| more);
            if inside {
                return true;
            }
        }
        if self.is_reading_input() && !self.ends_messages(line) {
            return false;
        }
        if let Some(file) = paste::heading(line).filter(|_| self.sheet.pasted) {
            self.select_config_file(file);
            return true;
        }
        if let Some(file) = PastedFile::detect(line) {
            self.file = Some(file);
            self.host.note("skipping the contents of a file, which this lab does not need; start the cluster with docker compose up -d");
            return true;
        }
        if paste::is_setting(line) {
            self.write_setting(line);
            return true;
        }
        if paste::is_output(line) {
            self.sheet.after_output = true;
            return true;
        }
        let is_prose = paste::is_prose(line, commands::is_utility) && !paste::strip_prompt(line).1;
        if is_prose {
            self.note_skipped_line();
        }
        is_prose
    }

    /// Directs the following settings to `file`, if it exists.
    fn select_config_file(&mut self, file: &str) {
        let cwd = &self.host.tabs[self.host.active_tab].env.cwd;
        let name = file.rsplit('/').next().unwrap_or(file);
        let paths = [absolute(cwd, file), format!("{HOME}/config/{name}")];
        if let Some(path) = paths.into_iter().find(|path| self.host.files.text(path).is_some()) {
            self.host.draft_config = Some(path);
        }
    }

    /// Appends a setting to the file that was last copied or edited.
    fn write_setting(&mut self, line: &str) {
        let Some(path) = self.host.draft_config.clone() else {
            return self.host.note(
                "this is a setting, but there is no file to add it to; copy one first (cp config/server.properties config/server-1.properties)",
            );
        };
        self.snapshot_before(line);
        let text = format!("{}\n", line.trim());
        match self.host.files.write(&path, &text, true) {
            Ok(()) => self.host.note(&format!("written to {path}")),
            Err(error) => self.host.note(&format!("{path}: {error}")),
        }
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
        let Some(reader) = self.host.terminal_reader(job) else { return false };
        if paste::control_key(line).is_some() {
            return false;
        }
        let is_tool = self.host.tasks.get(&reader).is_some_and(|task| matches!(task.body, Body::Tool(_)));
        match if is_tool { paste::classify_line(line) } else { LineKind::Input(line.to_owned()) } {
            LineKind::Input(text) => {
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
        let before = self.host.clone();
        self.sheet.marks_messages = false;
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
        self.host.wait_for_job(job);
        self.reap_jobs();
        if self.recover_from_crash(&before) {
            return;
        }
        if let Some(job) = self.host.tabs[active].foreground {
            self.name_terminal(active, job);
        }
        let keeps_running = self.host.tabs[active].foreground.is_some() && !self.is_reading_input();
        if keeps_running {
            self.hint("the command keeps running; ^C ends it, and your next command opens another terminal");
        }
        self.snapshot_if_changed(before);
    }

    /// If the simulator has failed, restores `before` and returns true.
    fn recover_from_crash(&mut self, before: &Host) -> bool {
        let broken = self.host.lab.as_ref().is_some_and(|lab| lab.is_lost());
        if broken {
            let text = std::mem::take(&mut self.host.screen);
            self.host = before.clone();
            self.host.screen.clear();
            let note = "this is a bug in Highwater; the command has been undone";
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

    // --- terminals

    /// Names a terminal after the job that runs in it, unless the user has named it.
    fn name_terminal(&mut self, index: usize, job: TaskId) {
        let tasks = self.host.tasks.values().filter(|task| task.job == job);
        let mut name_hint = tasks.filter_map(|task| match &task.body {
            Body::Tool(tool) => tool.words[0].rsplit('-').next().map(str::to_owned),
            Body::Server(node) => Some(node.clone()),
            _ => None,
        });
        let name_hint = name_hint.next_back().unwrap_or_else(|| "loop".to_owned());
        let others = (2..).map(|count: u32| format!("{name_hint}-{count}"));
        let tabs = &self.host.tabs;
        let free =
            |name: &String| tabs.iter().enumerate().all(|(other, tab)| other == index || tab.name != *name);
        let name = std::iter::once(name_hint.clone()).chain(others).find(free);
        if let Some(name) = name.filter(|_| !tabs[index].named) {
            self.host.tabs[index].name = name;
        }
    }

    /// Leaves the foreground job running and switches to another terminal with the same environment.
    fn switch_terminal(&mut self) {
        let active = self.host.active_tab;
        let name = self.host.tabs[active].name.clone();
        let env = self.host.tabs[active].env.clone();
        // Reuse an idle terminal if there is one.
        let idle = self.host.tabs.iter().position(|tab| tab.foreground.is_none() && !tab.named);
        self.host.active_tab = idle.unwrap_or(self.host.tabs.len());
        if idle.is_none() {
            let name = self.host.tabs.len() + 1;
            self.host.tabs.push(Tab { name: name.to_string(), ..Tab::default() });
        }
        self.host.tabs[self.host.active_tab].env = env;
        self.hint(&format!("switched to another terminal; `tab {name}` returns to the previous one"));
    }

    /// Prints a hint about terminals, but only the first three times.
    fn hint(&mut self, text: &str) {
        self.hints_shown += 1;
        if self.hints_shown <= 3 {
            self.host.note(text);
        }
    }

    fn tab(&mut self, name: &str) {
        let known = self.host.tabs.iter().position(|tab| tab.name == name);
        self.host.active_tab = known.unwrap_or(self.host.tabs.len());
        if known.is_none() {
            let env = self.host.tabs[0].env.clone();
            let env = ShellEnv { container: None, enclosing: Vec::new(), ..env };
            self.host.tabs.push(Tab { name: name.to_owned(), named: true, env, ..Tab::default() });
        }
    }

    fn foreground(&mut self, which: Option<&str>) {
        let number = which.and_then(|text| text.trim_start_matches('%').parse::<u32>().ok());
        let found = self.host.jobs.iter().rposition(|job| which.is_none() || Some(job.number) == number);
        let Some(index) = found else {
            self.host.show(
                self.host.active_tab,
                &format!("bash: fg: {}: no such job\n", which.unwrap_or("current")),
            );
            self.host.status = 1;
            return;
        };
        self.snapshot_before("fg");
        let job = self.host.jobs.remove(index);
        let active = self.host.active_tab;
        self.host.show(active, &format!("{}\n", job.text));
        self.host.tabs[active].foreground = Some(job.task);
        self.host.wait_for_job(job.task);
        self.reap_jobs();
    }

    /// Removes finished jobs and reports those that ran in the background.
    fn reap_jobs(&mut self) {
        self.host.collect_output();
        self.host.run_until_blocked();
        let host = &mut self.host;
        for tab in &mut host.tabs {
            let Some(job) = tab.foreground else { continue };
            let Some(State::Ended(status)) = host.tasks.get(&job).map(|task| task.state.clone()) else {
                tab.foreground = tab.foreground.filter(|job| host.tasks.contains_key(job));
                continue;
            };
            host.status = status;
            tab.foreground = None;
            if let Some(Body::Script(script)) = host.tasks.remove(&job).map(|task| task.body) {
                tab.env = script.env;
            }
            host.tasks.retain(|_, task| task.job != job);
        }
        let ended = host.jobs.iter().filter(|job| host.has_ended(job.task));
        let ended: Vec<(u32, TaskId, String)> =
            ended.map(|job| (job.number, job.task, job.text.clone())).collect();
        for (number, task, text) in ended {
            host.show(host.active_tab, &format!("[{number}]+  Done  {text}\n"));
            host.jobs.retain(|job| job.task != task);
            host.tasks.retain(|_, other| other.job != task);
        }
        if host.tasks.is_empty() {
            host.pipes.clear();
        }
    }

    // --- saving

    fn save(&mut self, name: &str) {
        let Some(lab) = &self.host.lab else {
            return self.host.note("there is nothing to save yet: docker compose up -d starts a cluster");
        };
        match lab.to_scenario(TITLE) {
            Ok((text, digest)) => {
                let run = format!("highwater run {name} --seed {}", self.host.setup.seed);
                let count = lab.step_count();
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
