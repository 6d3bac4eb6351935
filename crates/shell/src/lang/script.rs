//! The script interpreter. A script is an explicit stack of frames, so it can be suspended anywhere and
//! cloned.

use std::cell::Cell;
use std::collections::VecDeque;
use std::sync::Arc;

use wire::sorted::SortedMap;

use super::expand::{Scope, command_substitutions, elements};
use super::state::{Frame, Io, Pipe, Script, Sink, Source, State, TaskId};
use super::syntax::{Command, CommandKind, Item, List, Pipeline, RedirectTarget, STDOUT_AND_STDERR, Word};
use crate::files::{Files, absolute, glob_matches};

/// Number of interpreter steps that run without time passing. A script that never blocks then sleeps for one
/// loop delay.
const MAX_STEPS_PER_TICK: u32 = 20_000;
/// Minimum duration of a loop iteration, in nanoseconds.
const LOOP_DELAY: u64 = 1_000_000;

/// The result of dispatching a command.
pub enum Outcome<Body> {
    /// The command exited with this status.
    Ended(i32),
    /// The command continues as a separate task.
    Runs(Body),
    /// The script sleeps for this many nanoseconds.
    Sleeps(u64),
    /// The script waits for these tasks.
    Waits(Vec<TaskId>),
    /// The script runs a list of commands, with new positional parameters if it is a function call.
    Calls(Arc<List>, Option<Vec<String>>),
}

/// The services that a script needs from the machine on which it runs.
pub trait Context {
    /// The body of a task: a script, or a command that keeps running.
    type Body: From<Script>;

    /// Runs a command that is not part of the language. `words` is not empty.
    fn run(&mut self, script: &mut Script, io: &Io, words: Vec<String>) -> Outcome<Self::Body>;
    /// Starts a task within a job. If it `owns_pipes`, those of `io` are closed when it ends.
    fn spawn(&mut self, job: TaskId, body: Self::Body, io: Io, owns_pipes: bool) -> TaskId;
    /// Starts a background job that `jobs` lists as `text`. Returns its number and its first task.
    fn spawn_job(&mut self, script: Script, io: Io, text: String) -> (u32, TaskId);
    /// Removes a task. Returns its last state, and its script if it is one.
    fn reap(&mut self, task: TaskId) -> Option<(State, Option<Script>)>;
    /// Registers a pipe and returns its number.
    fn add_pipe(&mut self, pipe: Pipe) -> u32;
    fn pipes(&mut self) -> &mut SortedMap<u32, Pipe>;
    fn files(&mut self) -> &mut Files;
    fn write(&mut self, sink: &Sink, text: &str);
    /// Returns the virtual time in nanoseconds, or `None` while there is no cluster.
    fn now(&self) -> Option<u64>;
    /// Whether the session has ended, which ends every script.
    fn has_exited(&self) -> bool;
}

/// A command's words and redirections, expanded.
struct Expanded {
    assignments: Vec<(String, String)>,
    words: Vec<String>,
    /// Variables assigned by arithmetic expansions.
    assigned: SortedMap<String, String>,
    redirects: Vec<(u8, Redirection)>,
}

enum Redirection {
    Read(String),
    Write(String, bool),
    Here(String),
    Same(u8),
}

/// Stores an array as the variables `NAME[0]`, `NAME[1]` and so on. `NAME` itself holds the first element.
fn set_array(variables: &mut SortedMap<String, String>, name: &str, append: bool, values: Vec<String>) {
    let mut all = if append { elements(variables, name) } else { Vec::new() };
    let prefix = format!("{name}[");
    variables.retain(|known, _| !known.starts_with(&prefix));
    all.extend(values);
    variables.insert(name.to_owned(), all.first().cloned().unwrap_or_default());
    variables.extend(all.into_iter().enumerate().map(|(index, value)| (format!("{name}[{index}]"), value)));
}

/// True if the script is in an infinite loop.
pub fn runs_forever(script: &Script) -> bool {
    let always = |test: &List| match test.0.as_slice() {
        [Item { first: Pipeline { negated: false, commands }, rest, .. }] if rest.is_empty() => {
            match &commands[..] {
                [Command { kind: CommandKind::Arithmetic(text), .. }] => text.trim() == "1",
                [Command { kind: CommandKind::Simple { words, .. }, .. }] => {
                    let words: Vec<&str> = words.iter().filter_map(|word| word.plain()).collect();
                    matches!(words[..], ["true" | ":" | "sleep", ..] | ["[", "1" | "true", "]"])
                }
                _ => false,
            }
        }
        // `for ((;;))`
        [_, Item { text, .. }] => text == "((1))",
        _ => false,
    };
    script.frames.iter().any(|frame| matches!(frame, Frame::Loop { until: false, test, .. } if always(test)))
}

fn one_command(command: Command, text: String) -> List {
    let first = Pipeline { negated: false, commands: vec![command] };
    List(vec![Item { first, rest: Vec::new(), background: false, text }])
}

/// Runs scripts on a [`Context`].
pub struct Interpreter<'a, C> {
    pub context: &'a mut C,
}

impl<C: Context> Interpreter<'_, C> {
    /// Runs a script until it blocks or exits.
    pub fn run_script(&mut self, job: TaskId, script: &mut Script, io: &Io) -> State {
        for _ in 0..MAX_STEPS_PER_TICK {
            if self.context.has_exited() {
                return State::Ended(script.status);
            }
            if let Some(state) = self.step(job, script, io) {
                return state;
            }
        }
        State::Sleeping(self.context.now().unwrap_or(0) + LOOP_DELAY)
    }

    /// Executes one frame. Returns the task's new state if the script blocks or exits.
    fn step(&mut self, job: TaskId, script: &mut Script, io: &Io) -> Option<State> {
        let Some(frame) = script.frames.pop() else { return Some(State::Ended(script.status)) };
        match frame {
            Frame::List(list, index) => {
                let item = list.0.get(index).cloned()?;
                script.frames.push(Frame::List(list, index + 1));
                self.item(job, script, io, item)
            }
            Frame::Chain(mut rest) => {
                let (connector, pipeline) = rest.pop()?;
                script.frames.push(Frame::Chain(rest));
                let should_run = (connector == super::syntax::Connector::And) == (script.status == 0);
                if should_run { self.pipeline(job, script, io, pipeline) } else { None }
            }
            Frame::Command(command, outputs, pipe) => self.command(job, script, io, *command, outputs, pipe),
            Frame::Join(tasks) => {
                for id in tasks {
                    let Some((state, inner)) = self.context.reap(id) else { continue };
                    if let State::Ended(status) = state {
                        script.status = status;
                    }
                    if let Some(inner) = inner
                        && inner.shares_env
                    {
                        script.env = inner.env;
                    }
                }
                None
            }
            Frame::Not => {
                script.status = i32::from(script.status == 0);
                None
            }
            Frame::Call(arguments, locals) => {
                script.env.arguments = arguments;
                for (name, before) in locals {
                    match before {
                        Some(value) => script.env.variables.insert(name, value),
                        None => script.env.variables.remove(&name),
                    };
                }
                None
            }
            Frame::Read(names, separators, input) => self.read_line(script, names, separators, input),
            frame => self.resume_control_flow(script, frame),
        }
    }

    /// Implements `read`: takes one line from a pipe or file.
    fn read_line(
        &mut self,
        script: &mut Script,
        names: Vec<String>,
        separators: String,
        input: Source,
    ) -> Option<State> {
        let pipe = match input {
            Source::Pipe(pipe) => self.context.pipes().get_mut(&pipe),
            _ => None,
        };
        let Some(pipe) = pipe.filter(|pipe| !pipe.closed || !pipe.text.is_empty()) else {
            script.status = 1;
            return None;
        };
        let Some(end) = pipe.text.find('\n').or_else(|| pipe.closed.then_some(pipe.text.len())) else {
            script.frames.push(Frame::Read(names, separators, input));
            return Some(State::Running);
        };
        let rest = pipe.text.split_off((end + 1).min(pipe.text.len()));
        let line = std::mem::replace(&mut pipe.text, rest);
        let is_separator = |c: char| separators.contains(c);
        let mut remaining =
            line.trim_end_matches('\n').trim_matches(|c: char| c.is_whitespace() && is_separator(c));
        let (last, others) = names.split_last()?;
        for name in others {
            let (value, rest) = remaining.split_once(is_separator).unwrap_or((remaining, ""));
            script.env.variables.insert(name.clone(), value.to_owned());
            remaining = rest.trim_start_matches(|c: char| c.is_whitespace() && is_separator(c));
        }
        script.env.variables.insert(last.clone(), remaining.to_owned());
        script.status = 0;
        None
    }

    /// Continues a loop or an `if` after its condition or body has finished.
    fn resume_control_flow(&mut self, script: &mut Script, frame: Frame) -> Option<State> {
        match frame {
            Frame::Loop { until, test, body, testing: true } => {
                if (script.status == 0) == until {
                    script.status = 0;
                    return None;
                }
                script.frames.push(Frame::Loop { until, test, body: body.clone(), testing: false });
                script.frames.push(Frame::List(body, 0));
            }
            Frame::Loop { until, test, body, testing: false } => {
                script.frames.push(Frame::Loop { until, test: test.clone(), body, testing: true });
                script.frames.push(Frame::List(test, 0));
                // Without a cluster there is no clock; `run_script` catches infinite loops.
                return self.context.now().map(|now| State::Sleeping(now + LOOP_DELAY));
            }
            Frame::For(name, mut values, body) => {
                let value = values.pop()?;
                script.env.variables.insert(name.clone(), value);
                script.frames.push(Frame::For(name, values, body.clone()));
                script.frames.push(Frame::List(body, 0));
            }
            Frame::If(mut arms, other, true) => {
                let (_, then) = arms.pop()?;
                script.frames.push(match script.status {
                    0 => Frame::List(then, 0),
                    _ => Frame::If(arms, other, false),
                });
            }
            Frame::If(arms, other, false) => match (arms.last().cloned(), other) {
                (Some((test, _)), other) => {
                    script.frames.push(Frame::If(arms, other, true));
                    script.frames.push(Frame::List(test, 0));
                }
                (None, Some(other)) => script.frames.push(Frame::List(other, 0)),
                (None, None) => script.status = 0,
            },
            _ => {}
        }
        None
    }

    fn item(&mut self, job: TaskId, script: &mut Script, io: &Io, mut item: Item) -> Option<State> {
        if !item.background {
            script.frames.push(Frame::Chain(item.rest.into_iter().rev().collect()));
            return self.pipeline(job, script, io, item.first);
        }
        item.background = false;
        let text = item.text.clone();
        let background = Script::new(List(vec![item]), script.env.clone(), 0);
        let io = Io { input: Source::Null, ..io.clone() };
        let (number, task) = self.context.spawn_job(background, io.clone(), text);
        self.context.write(&io.err, &format!("[{number}] {task}\n"));
        script.env.variables.insert("!".to_owned(), task.to_string());
        script.status = 0;
        None
    }

    fn pipeline(
        &mut self,
        job: TaskId,
        script: &mut Script,
        io: &Io,
        mut pipeline: Pipeline,
    ) -> Option<State> {
        if pipeline.negated {
            script.frames.push(Frame::Not);
        }
        if pipeline.commands.len() == 1 {
            let command = pipeline.commands.remove(0);
            script.frames.push(Frame::Command(Box::new(command), Vec::new(), None));
            return None;
        }
        let last = pipeline.commands.len() - 1;
        let mut input = io.input;
        let mut tasks = Vec::new();
        for (index, command) in pipeline.commands.into_iter().enumerate() {
            let mut task_io = Io { input, ..io.clone() };
            if index < last {
                let pipe = self.context.add_pipe(Pipe::default());
                task_io.out = Sink::Pipe(pipe);
                input = Source::Pipe(pipe);
            }
            let part = Script::new(one_command(command, String::new()), script.env.clone(), script.status);
            tasks.push(self.context.spawn(job, part.into(), task_io, true));
        }
        script.frames.push(Frame::Join(tasks.clone()));
        Some(State::Waiting(tasks))
    }

    fn command(
        &mut self,
        job: TaskId,
        script: &mut Script,
        io: &Io,
        command: Command,
        mut outputs: Vec<String>,
        pipe: Option<u32>,
    ) -> Option<State> {
        if let Some(pipe) = pipe.and_then(|pipe| self.context.pipes().remove(&pipe)) {
            outputs.push(pipe.text.trim_end_matches('\n').to_owned());
        }
        if let Some(list) = command_substitutions(&command).get(outputs.len()) {
            let pipe = self.context.add_pipe(Pipe::default());
            let inner = Script {
                frames: vec![Frame::List(list.clone(), 0)],
                env: script.env.clone(),
                ..Script::default()
            };
            let input = if matches!(io.input, Source::Pipe(_)) { io.input } else { Source::Null };
            let task_io = Io { input, out: Sink::Pipe(pipe), err: io.err.clone() };
            let task = self.context.spawn(job, inner.into(), task_io, false);
            script.frames.push(Frame::Command(Box::new(command), outputs, Some(pipe)));
            script.frames.push(Frame::Join(vec![task]));
            return Some(State::Waiting(vec![task]));
        }
        let mut expanded = self.expanded(script, &command, outputs.into());
        script.env.variables.extend(std::mem::take(&mut expanded.assigned));
        let io = match self.apply_redirects(&script.env.cwd, &expanded.redirects, io) {
            Ok(io) => io,
            Err(error) => {
                self.context.write(&io.err, &format!("bash: {error}\n"));
                script.status = 1;
                return None;
            }
        };
        match command.kind {
            CommandKind::Simple { .. } => {
                self.simple(job, script, &io, expanded, !command.redirects.is_empty())
            }
            CommandKind::Arithmetic(_) => {
                script.status = i32::from(expanded.words[0] == "0");
                None
            }
            CommandKind::Function { name, body } => {
                script.env.functions.insert(name, body);
                script.status = 0;
                None
            }
            CommandKind::Array { name, append, .. } => {
                set_array(&mut script.env.variables, &name, append, expanded.words);
                script.status = 0;
                None
            }
            CommandKind::Subshell(list) => {
                let frames = vec![Frame::List(list, 0)];
                let inner = Script { frames, env: script.env.clone(), ..Script::default() };
                Some(self.join(job, script, inner.into(), io))
            }
            kind if !command.redirects.is_empty() => {
                let inner = one_command(Command { kind, redirects: Vec::new() }, String::new());
                let inner =
                    Script { shares_env: true, ..Script::new(inner, script.env.clone(), script.status) };
                Some(self.join(job, script, inner.into(), io))
            }
            kind => {
                let frame = compound_frame(script, kind, expanded.words);
                script.frames.push(frame);
                None
            }
        }
    }

    fn expanded(&mut self, script: &Script, command: &Command, outputs: VecDeque<String>) -> Expanded {
        let env = &script.env;
        let mut scope = Scope {
            variables: &env.variables,
            arguments: &env.arguments,
            assigned: SortedMap::new(),
            random: Cell::default(),
            status: script.status,
            outputs,
            files: self.context.files(),
            cwd: &env.cwd,
        };
        let (mut assignments, mut words) = (Vec::new(), Vec::new());
        match &command.kind {
            CommandKind::Simple { assignments: unexpanded, words: all } => {
                assignments =
                    unexpanded.iter().map(|(name, word)| (name.clone(), scope.text(word))).collect();
                words = scope.arguments(all);
            }
            CommandKind::For { values, .. } | CommandKind::Array { values, .. } => {
                words = scope.arguments(values)
            }
            CommandKind::Arithmetic(text) => words.push(scope.arithmetic(text).to_string()),
            // The index of the first branch whose pattern matches.
            CommandKind::Case { word, arms } => {
                let text = scope.text(word);
                let mut is_match =
                    |pattern: &Word| glob_matches(scope.text(pattern).as_bytes(), text.as_bytes());
                let arm = arms.iter().position(|(patterns, _)| patterns.iter().any(&mut is_match));
                words.push(arm.map_or_else(String::new, |arm| arm.to_string()));
            }
            _ => {}
        }
        let redirects = command.redirects.iter().map(|redirect| {
            let to = match &redirect.to {
                RedirectTarget::Read(word) => Redirection::Read(scope.text(word)),
                RedirectTarget::Write(word) => Redirection::Write(scope.text(word), false),
                RedirectTarget::Append(word) => Redirection::Write(scope.text(word), true),
                // Command substitution has stripped the trailing newline.
                RedirectTarget::HereDocument(word) if word.0.iter().all(|part| !part.quoted) => {
                    match scope.text(word) {
                        text if text.is_empty() => Redirection::Here(text),
                        text => Redirection::Here(text + "\n"),
                    }
                }
                RedirectTarget::HereDocument(word) => Redirection::Here(scope.text(word)),
                RedirectTarget::Duplicate(fd) => Redirection::Same(*fd),
            };
            (redirect.fd, to)
        });
        let redirects = redirects.collect();
        scope.assigned.extend(scope.random.get().map(|state| ("RANDOM".to_owned(), state.to_string())));
        Expanded { assignments, words, assigned: scope.assigned, redirects }
    }

    fn apply_redirects(&mut self, cwd: &str, redirects: &[(u8, Redirection)], io: &Io) -> Result<Io, String> {
        let mut io = io.clone();
        for (fd, to) in redirects {
            let sink = match to {
                Redirection::Here(text) => {
                    io.input = Source::Pipe(self.context.add_pipe(Pipe::full(text.clone())));
                    continue;
                }
                Redirection::Read(path) => {
                    let text = match path.as_str() {
                        "/dev/null" => "".into(),
                        _ => self
                            .context
                            .files()
                            .text(&absolute(cwd, path))
                            .cloned()
                            .ok_or(format!("{path}: No such file or directory"))?,
                    };
                    io.input = Source::Pipe(self.context.add_pipe(Pipe::full(text.to_string())));
                    continue;
                }
                Redirection::Write(path, _) if path == "/dev/null" => Sink::Null,
                Redirection::Write(path, append) => {
                    let absolute = absolute(cwd, path);
                    self.context
                        .files()
                        .write(&absolute, "", *append)
                        .map_err(|error| format!("{path}: {error}"))?;
                    Sink::File(absolute)
                }
                Redirection::Same(2) => io.err.clone(),
                Redirection::Same(_) => io.out.clone(),
            };
            if *fd == 1 || *fd == STDOUT_AND_STDERR {
                io.out = sink.clone();
            }
            if *fd == 2 || *fd == STDOUT_AND_STDERR {
                io.err = sink;
            }
        }
        Ok(io)
    }

    /// Runs a simple command. `redirected` is true if it does not use the script's own input and output.
    fn simple(
        &mut self,
        job: TaskId,
        script: &mut Script,
        io: &Io,
        expanded: Expanded,
        redirected: bool,
    ) -> Option<State> {
        if expanded.words.is_empty() {
            script.env.variables.extend(expanded.assignments);
            script.status = 0;
            return None;
        }
        if expanded.words[0] == "read" {
            let names = expanded.words[1..].iter().filter(|word| !word.starts_with('-')).cloned().collect();
            let split = expanded.assignments.into_iter().find(|(name, _)| name == "IFS");
            let separators = split.map_or_else(|| " \t".to_owned(), |(_, separators)| separators);
            script.frames.push(Frame::Read(names, separators, io.input));
            return None;
        }
        match self.context.run(script, io, expanded.words) {
            Outcome::Ended(status) => {
                script.status = status;
                None
            }
            Outcome::Runs(body) => Some(self.join(job, script, body, io.clone())),
            Outcome::Sleeps(span) => {
                script.status = 0;
                Some(State::Sleeping(self.context.now().unwrap_or(0) + span))
            }
            Outcome::Waits(tasks) => Some(State::Waiting(tasks)),
            Outcome::Calls(list, arguments) => {
                let mut frames = Vec::new();
                if let Some(arguments) = arguments {
                    let before = std::mem::replace(&mut script.env.arguments, arguments);
                    frames.push(Frame::Call(before, Vec::new()));
                }
                frames.push(Frame::List(list, 0));
                if !redirected {
                    script.frames.append(&mut frames);
                    return None;
                }
                let inner = Script { frames, env: script.env.clone(), shares_env: true, ..Script::default() };
                Some(self.join(job, script, inner.into(), io.clone()))
            }
        }
    }

    fn join(&mut self, job: TaskId, script: &mut Script, body: C::Body, io: Io) -> State {
        let task = self.context.spawn(job, body, io, false);
        script.frames.push(Frame::Join(vec![task]));
        State::Waiting(vec![task])
    }
}

/// Returns the frame that executes a compound command whose words have been expanded.
fn compound_frame(script: &mut Script, kind: CommandKind, words: Vec<String>) -> Frame {
    match kind {
        CommandKind::Loop { until, first, test, body } => {
            script.frames.push(Frame::Loop { until, test: test.clone(), body, testing: true });
            Frame::List(first.unwrap_or(test), 0)
        }
        CommandKind::Case { arms, .. } => {
            script.status = 0;
            let chosen = words[0].parse().ok().and_then(|arm: usize| arms.get(arm));
            Frame::List(chosen.map_or_else(Arc::default, |(_, list)| list.clone()), 0)
        }
        CommandKind::For { name, body, .. } => Frame::For(name, words.into_iter().rev().collect(), body),
        CommandKind::If { arms, otherwise } => Frame::If(arms.into_iter().rev().collect(), otherwise, false),
        CommandKind::Group(list) => Frame::List(list, 0),
        _ => Frame::List(Arc::default(), 0),
    }
}
