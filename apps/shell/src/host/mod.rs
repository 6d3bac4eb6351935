//! The lab host: terminals, files, running tasks and the cluster. `back` restores a snapshot of all of it.
//!
//! Commands operate on this state. It depends on neither the commands nor the scheduler.

pub mod plan;
pub mod task;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use wire::sorted::{SortedMap, SortedSet};

use crate::cluster::lab::{Lab, Setup};
use crate::cluster::names;
use crate::cluster::step::SessionStep;
use crate::failure::{Failure, refusal};
use crate::files::{Files, HOME};
use crate::lang::expand::INITIAL_VARIABLES;
use crate::lang::state::{Io, Pipe, Script, ShellEnv, Sink, Source, State, TaskId};
use task::{Body, Task};

/// Maximum size of the output that is buffered for the next reply, in bytes.
const MAX_SCREEN_BYTES: usize = 8 << 20;
/// PIDs that tasks skip, because nodes have them.
const NODE_PIDS: std::ops::Range<u32> = 1_000..100_000;
/// Maximum size of the unread text in a pipe, in bytes.
const MAX_PIPE_BYTES: usize = 64 << 20;

/// A terminal.
#[derive(Clone, Debug, Default)]
pub struct Tab {
    /// Set by the user, or derived from the command that runs in the tab.
    pub name: String,
    /// True if the user chose the name.
    pub named: bool,
    /// The foreground job.
    pub foreground: Option<TaskId>,
    pub env: ShellEnv,
    /// Output after the last newline, held back until the line is complete.
    pub partial: String,
}

/// A background job.
#[derive(Clone, Debug)]
pub struct Job {
    /// The job number, as in `%1`.
    pub number: u32,
    /// The job's root task.
    pub task: TaskId,
    /// The command line as typed.
    pub text: String,
}

#[derive(Clone)]
pub struct Host {
    /// Configuration from which the cluster is started.
    pub setup: Setup,
    /// The cluster, once it is up.
    pub lab: Option<Lab>,
    /// True if `docker compose down` ran while there was no cluster. No container is then presumed to run.
    pub is_taken_down: bool,
    /// True if every cluster of this host records a film.
    pub is_filmed: bool,
    /// The containers of `docker run`, as the services of a compose file.
    pub run_services: serde_json::Map<String, serde_json::Value>,
    pub files: Files,
    pub tabs: Vec<Tab>,
    /// Index of the active terminal.
    pub active_tab: usize,
    pub tasks: SortedMap<TaskId, Task>,
    pub jobs: Vec<Job>,
    /// The exit status of each background job that has left `jobs`, for `wait`. It is 143 for one that was killed.
    pub past_jobs: SortedMap<TaskId, i32>,
    pub pipes: SortedMap<u32, Pipe>,
    /// The exit status of the last command.
    pub status: i32,
    /// Output that has not been returned in a reply yet.
    pub screen: String,
    /// The start of the most recent output, used to recognize sample output in a lab sheet.
    pub recent_output: String,
    /// Files for the front end to write: name and contents.
    pub saved_files: Vec<(String, String)>,
    /// The sessions that `save` has written, by name.
    pub saved_sessions: SortedMap<String, std::sync::Arc<str>>,
    pub find_task: Option<crate::grade::FindTask>,
    /// The chapter whose Check this session is.
    pub chapter: Option<std::sync::Arc<scenario::ScenarioFile>>,
    /// Path of a file for the front end to open in an editor.
    pub edit_request: Option<String>,
    /// The properties file that was last copied or edited; pasted settings are appended to it.
    pub draft_config: Option<String>,
    /// True once the user has exited the shell.
    pub exited: bool,
    /// Set by the front end when the user types ^C while a command runs.
    pub interrupted: Arc<AtomicBool>,
    /// Number of commands that this shell could not run.
    pub refusals: u32,
    /// Number of error messages of the shell and of its own commands, including the refusals.
    pub errors: u32,
    /// The earliest time to which the cluster has gone back, in seconds, until the front end takes it.
    pub rewound_to: Option<f64>,
    /// The jobs in which one of Kafka's tools has printed an error. Several of them then exit with 0.
    pub jobs_with_errors: SortedSet<TaskId>,
    /// The notes and refusals that were shown since the last line of input.
    said: SortedSet<String>,
    last_id: u32,
}

impl Host {
    /// Creates a host whose cluster has not started yet.
    pub fn new(setup: Setup) -> Host {
        // `$RANDOM` is derived from the seed too.
        let variables = [("RANDOM".to_owned(), setup.seed.to_string())].into();
        let mut env = ShellEnv { cwd: HOME.to_owned(), variables, ..ShellEnv::default() };
        env.export(INITIAL_VARIABLES.map(|(name, value)| (name.to_owned(), value.to_owned())));
        Host {
            setup,
            lab: None,
            is_taken_down: false,
            is_filmed: false,
            run_services: serde_json::Map::new(),
            files: Files::default(),
            tabs: vec![Tab { name: "1".to_owned(), env, ..Tab::default() }],
            active_tab: 0,
            tasks: SortedMap::new(),
            jobs: Vec::new(),
            past_jobs: SortedMap::new(),
            pipes: SortedMap::new(),
            status: 0,
            screen: String::new(),
            recent_output: String::new(),
            saved_files: Vec::new(),
            saved_sessions: SortedMap::new(),
            find_task: None,
            chapter: None,
            edit_request: None,
            draft_config: None,
            exited: false,
            interrupted: Arc::default(),
            refusals: 0,
            errors: 0,
            rewound_to: None,
            jobs_with_errors: SortedSet::new(),
            said: SortedSet::new(),
            last_id: 0,
        }
    }

    /// Returns a new ID for a task or pipe.
    pub fn next_id(&mut self) -> u32 {
        self.last_id = if self.last_id + 1 == NODE_PIDS.start { NODE_PIDS.end } else { self.last_id + 1 };
        self.last_id
    }

    /// True if a task may have had this PID.
    pub fn has_issued(&self, pid: u32) -> bool {
        pid <= self.last_id && !NODE_PIDS.contains(&pid)
    }

    /// Drops the cluster, so that another can start. The clock starts again, and the tools that still run end.
    pub fn discard_cluster(&mut self) {
        if self.lab.take().is_none() {
            return;
        }
        self.rewound_to = Some(0.0);
        for task in self.tasks.values_mut() {
            match (&mut task.body, &task.state) {
                (_, State::Ended(_)) => {}
                // An empty plan ends at its next turn and closes its pipes.
                (Body::Tool(_) | Body::Server(_) | Body::Stopping(_), _) => {
                    task.body = Body::Stopping(plan::Plan { status: 143, ..Default::default() });
                    task.state = State::Ready;
                }
                (_, State::Sleeping(_)) => task.state = State::Ready,
                _ => {}
            }
        }
    }

    /// Returns the cluster, starting it if necessary.
    pub fn lab(&mut self) -> Result<&mut Lab, String> {
        if self.lab.is_none() {
            let mut lab = Lab::start(&self.setup, self.is_filmed)?;
            lab.hold_back_profiles()?;
            let (brokers, controllers) = (
                lab.brokers().len(),
                lab.nodes().iter().filter(|n| n.controller && !lab.is_down(&n.name)).count(),
            );
            let count = |n: usize, noun: &str| format!("{n} {noun}{}", if n == 1 { "" } else { "s" });
            let text =
                format!("{} and {} are up", count(brokers, "broker"), count(controllers, "controller"));
            self.lab = Some(lab);
            self.note(&text);
        }
        self.lab.as_mut().ok_or_else(|| "there is no cluster".to_owned())
    }

    /// Returns the virtual time in nanoseconds, or 0 without a cluster.
    pub fn now(&self) -> u64 {
        self.lab.as_ref().map_or(0, Lab::now)
    }

    // --- printing

    /// Prints on a terminal. Lines from an inactive terminal are prefixed with its name.
    pub fn show(&mut self, tab: usize, text: &str) {
        if self.screen.len() > MAX_SCREEN_BYTES {
            return;
        }
        let Some(terminal) = self.tabs.get_mut(tab) else { return };
        if tab == self.active_tab {
            self.screen.push_str(&std::mem::take(&mut terminal.partial));
            self.screen.push_str(text);
        } else {
            let mut all = std::mem::take(&mut terminal.partial);
            all.push_str(text);
            let complete = all.rfind('\n').map_or(0, |end| end + 1);
            for line in all[..complete].lines() {
                self.screen.extend([terminal.name.as_str(), " | ", line, "\n"]);
            }
            terminal.partial = all.split_off(complete);
        }
        if self.screen.len() > MAX_SCREEN_BYTES {
            self.screen.push_str("\n  = note: too much output; the rest is omitted\n");
        }
    }

    /// Prints a note that a real shell would not, such as a difference between this lab and the lab sheet's
    /// setup.
    pub fn note(&mut self, text: &str) {
        self.note_to(&Sink::Terminal(self.active_tab), text);
    }

    /// Writes a note to a task's output. A terminal shows it once for each line of input.
    pub fn note_to(&mut self, sink: &Sink, text: &str) {
        let line = format!("  = note: {text}\n");
        if !matches!(sink, Sink::Terminal(_)) || text.contains('\n') || self.said.insert(line.clone()) {
            self.write(sink, &line);
        }
    }

    /// Lets notes and refusals be shown again. A loop shows each of them once.
    pub fn forget_notes(&mut self) {
        self.said.clear();
    }

    /// Says that this shell cannot do something. No redirection hides it.
    pub fn refuse(&mut self, message: &str) {
        self.refusals += 1;
        self.errors += 1;
        if self.said.insert(message.to_owned()) {
            self.show(self.active_tab, &format!("{message}\n"));
        }
    }

    /// Prints a command's error message.
    pub fn report(&mut self, io: &Io, failure: impl Into<Failure>) {
        let Failure { message, is_refusal } = failure.into();
        if is_refusal {
            self.refuse(&message);
        } else {
            self.errors += 1;
            self.write(&io.err, &format!("{message}\n"));
        }
    }

    pub fn is_interrupted(&self) -> bool {
        self.interrupted.load(Ordering::Relaxed)
    }

    /// Writes to a task's output. Returns false if a pipe has no reader or a file cannot be written.
    pub fn write(&mut self, sink: &Sink, text: &str) -> bool {
        match sink {
            _ if text.is_empty() => {}
            Sink::Terminal(tab) => self.show(*tab, text),
            Sink::Pipe(pipe) => {
                let Some(pipe) = self.pipes.get_mut(pipe).filter(|pipe| !pipe.reader_closed) else {
                    return false;
                };
                if pipe.text.len() + text.len() > MAX_PIPE_BYTES {
                    self.refuse(
                        &refusal(&format!("bash: more than {} MiB in a pipe", MAX_PIPE_BYTES >> 20)).message,
                    );
                    return false;
                }
                pipe.text.push_str(text);
            }
            Sink::File(path) => {
                if let Err(error) = self.files.write(path, text, true) {
                    self.refuse(&error.at(path).message);
                    return false;
                }
            }
            Sink::Null => {}
        }
        true
    }

    // --- tasks

    /// Starts a task in `job`, or as the root of a new job.
    pub fn spawn(&mut self, job: Option<TaskId>, body: Body, io: Io) -> TaskId {
        let id = self.next_id();
        let task = Task { job: job.unwrap_or(id), io, body, state: State::Ready };
        self.tasks.insert(id, task);
        id
    }

    /// Starts a job for a command line typed on a terminal.
    pub fn start_script(&mut self, script: Script, tab: usize, input: Source) -> TaskId {
        let io = Io { input, out: Sink::Terminal(tab), err: Sink::Terminal(tab) };
        self.spawn(None, Body::Script(Box::new(script)), io)
    }

    /// True if the task has exited or was removed.
    pub fn has_ended(&self, id: TaskId) -> bool {
        self.tasks.get(&id).is_none_or(|task| matches!(task.state, State::Ended(_)))
    }

    /// Returns the exit status of a background job that has ended.
    pub fn job_status(&self, job: TaskId) -> i32 {
        match self.tasks.get(&job).map(|task| &task.state) {
            Some(State::Ended(status)) => *status,
            _ => self.past_jobs.get(&job).copied().unwrap_or(127),
        }
    }

    // --- the cluster

    /// Returns the broker addresses that are reachable from the lab host.
    pub fn addresses(&self) -> Vec<String> {
        let Some(lab) = &self.lab else { return vec!["localhost:9092".to_owned()] };
        lab.brokers().into_iter().map(|broker| names::host_address(lab, broker)).collect()
    }

    /// Executes and records a step, starting the cluster if necessary.
    pub fn play_step(&mut self, play_step: SessionStep) -> Result<(), String> {
        self.lab()?.play(play_step).map(|_| ())
    }
}
