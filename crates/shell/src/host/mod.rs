//! The lab host: its terminals, its files, what runs on it, and the cluster beside it. `back` takes all of it back.
//!
//! This is the state that commands work on. Neither a command nor the scheduler is reachable from here.

pub mod task;

use wire::sorted::SortedMap;

use crate::cluster::lab::{Lab, Setup};
use crate::cluster::step::Deed;
use crate::files::{Files, HOME};
use crate::lang::state::{Io, Pipe, Place, Script, Sink, Source, State, TaskId};
use task::{Body, Task};

/// Output that was not fetched yet is held up to this size.
const SCREEN: usize = 8 << 20;
/// A terminal.
#[derive(Clone, Debug, Default)]
pub struct Tab {
    /// As the user or its command named it.
    pub name: String,
    /// Whether the user did.
    pub named: bool,
    /// What runs in front.
    pub front: Option<TaskId>,
    /// Where its shell is.
    pub place: Place,
    /// The beginning of a line of which the end is not printed yet.
    pub partial: String,
}

/// Something that runs behind what is typed.
#[derive(Clone, Debug)]
pub struct Job {
    /// `%1`
    pub number: u32,
    /// Its first task.
    pub task: TaskId,
    /// As it was typed.
    pub text: String,
}

/// The lab host.
#[derive(Clone)]
pub struct Host {
    /// What a cluster is started from.
    pub setup: Setup,
    /// The cluster, once it is up.
    pub lab: Option<Lab>,
    /// The files.
    pub files: Files,
    /// The terminals.
    pub tabs: Vec<Tab>,
    /// The one in which is typed.
    pub here: usize,
    /// Everything that runs.
    pub tasks: SortedMap<TaskId, Task>,
    /// What runs behind.
    pub jobs: Vec<Job>,
    /// The pipes between commands.
    pub pipes: SortedMap<u32, Pipe>,
    /// The exit status of the last command.
    pub status: i32,
    /// What was printed and not fetched.
    pub screen: String,
    /// What was printed last, as far as a sheet may show it again.
    pub shown: String,
    /// Files for whoever drives the shell: name and text.
    pub given: Vec<(String, String)>,
    /// A file of the lab host that somebody wants to edit.
    pub edits: Option<String>,
    /// The settings file that is being written for a further server.
    pub draft: Option<String>,
    /// Whether the shell was left.
    pub left: bool,
    numbers: u32,
}

impl Host {
    /// A host without a cluster.
    pub fn new(setup: Setup) -> Host {
        // A shell draws its random numbers from the seed, too.
        let variables = [("RANDOM".to_owned(), setup.seed.to_string())].into();
        let place = Place { cwd: HOME.to_owned(), variables, ..Place::default() };
        Host {
            setup,
            lab: None,
            files: Files::default(),
            tabs: vec![Tab { name: "1".to_owned(), place, ..Tab::default() }],
            here: 0,
            tasks: SortedMap::new(),
            jobs: Vec::new(),
            pipes: SortedMap::new(),
            status: 0,
            screen: String::new(),
            shown: String::new(),
            given: Vec::new(),
            edits: None,
            draft: None,
            left: false,
            numbers: 0,
        }
    }

    /// A number that nothing else has.
    pub fn number(&mut self) -> u32 {
        self.numbers += 1;
        self.numbers
    }

    /// The cluster; started first if there is none.
    pub fn lab(&mut self) -> Result<&mut Lab, String> {
        if self.lab.is_none() {
            let lab = Lab::start(&self.setup)?;
            let (brokers, controllers) =
                (lab.brokers().len(), lab.nodes().iter().filter(|n| n.controller).count());
            let count = |n: usize, what: &str| format!("{n} {what}{}", if n == 1 { "" } else { "s" });
            let text =
                format!("{} and {} are up", count(brokers, "broker"), count(controllers, "controller"));
            self.lab = Some(lab);
            self.note(&text);
        }
        self.lab.as_mut().ok_or_else(|| "there is no cluster".to_owned())
    }

    /// The present moment; 0 without a cluster.
    pub fn now(&self) -> u64 {
        self.lab.as_ref().map_or(0, Lab::now)
    }

    // --- printing

    /// Prints on a terminal. What comes from another one than the user's has its name before each line.
    pub fn show(&mut self, tab: usize, text: &str) {
        if self.screen.len() > SCREEN {
            return;
        }
        let Some(there) = self.tabs.get_mut(tab) else { return };
        if tab == self.here {
            self.screen.push_str(&std::mem::take(&mut there.partial));
            self.screen.push_str(text);
        } else {
            let mut all = std::mem::take(&mut there.partial);
            all.push_str(text);
            let whole = all.rfind('\n').map_or(0, |end| end + 1);
            for line in all[..whole].lines() {
                self.screen.extend([there.name.as_str(), " | ", line, "\n"]);
            }
            there.partial = all.split_off(whole);
        }
        if self.screen.len() > SCREEN {
            self.screen.push_str("\n  = note: more was printed than fits here; it is left out\n");
        }
    }

    /// Says something that no shell would: where this lab and the sheet's differ.
    pub fn note(&mut self, text: &str) {
        self.show(self.here, &format!("  = note: {text}\n"));
    }

    /// Writes where a task prints; `false` if nobody reads it.
    pub fn write(&mut self, sink: &Sink, text: &str) -> bool {
        match sink {
            _ if text.is_empty() => {}
            Sink::Terminal(tab) => self.show(*tab, text),
            Sink::Pipe(pipe) => {
                let Some(pipe) = self.pipes.get_mut(pipe).filter(|pipe| !pipe.unread) else { return false };
                pipe.text.push_str(text);
            }
            Sink::File(path) => {
                if let Err(why) = self.files.write(path, text, true) {
                    self.show(self.here, &format!("{path}: {why}\n"));
                    return false;
                }
            }
            Sink::Nothing => {}
        }
        true
    }

    // --- tasks

    /// Starts a task; without a job it is the first of a new one.
    pub fn spawn(&mut self, job: Option<TaskId>, body: Body, io: Io, owns_pipes: bool) -> TaskId {
        let id = self.number();
        let task = Task { job: job.unwrap_or(id), io, owns_pipes, body, state: State::Ready };
        self.tasks.insert(id, task);
        id
    }

    /// Starts a shell of its own for what was typed on a terminal.
    pub fn start_script(&mut self, script: Script, tab: usize, input: Source) -> TaskId {
        let io = Io { input, out: Sink::Terminal(tab), err: Sink::Terminal(tab) };
        self.spawn(None, Body::Script(Box::new(script)), io, false)
    }

    /// Whether a task has ended, or was ended.
    pub fn has_ended(&self, id: TaskId) -> bool {
        self.tasks.get(&id).is_none_or(|task| matches!(task.state, State::Ended(_)))
    }

    // --- the cluster

    /// Where the brokers are found from the lab host.
    pub fn addresses(&self) -> Vec<String> {
        let Some(lab) = &self.lab else { return vec!["localhost:9092".to_owned()] };
        let all = lab.aliases().iter().flat_map(|alias| alias.addresses.clone());
        let mut ports: Vec<String> = all.filter(|address| address.starts_with("localhost:")).collect();
        if ports.is_empty() {
            ports.extend(lab.ports.keys().map(|port| format!("localhost:{port}")));
        }
        if ports.is_empty() {
            ports.extend(
                (9092..).zip(lab.brokers()).map(|(port, _): (u16, &str)| format!("localhost:{port}")),
            );
        }
        ports
    }

    /// Plays a step.
    pub fn deed(&mut self, deed: Deed) -> Result<(), String> {
        self.lab()?.play(deed).map(|_| ())
    }
}
