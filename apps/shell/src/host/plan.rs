//! What a command such as `docker restart` still has to do. It is plain data, so that other tasks run while it
//! waits for a shutdown, and a session can be cloned meanwhile.

use std::collections::VecDeque;

use crate::cluster::settings::Settings;
use crate::cluster::step::SessionStep;

/// The effect of a signal on a JVM.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// Signal 0, which only tests that the process exists.
    Probe,
    /// SIGTERM, SIGINT and SIGHUP, which all run the shutdown hooks.
    Terminate,
    Kill,
    Stop,
    Continue,
}

/// One action. Names are those of nodes or clients.
#[derive(Clone, Debug)]
pub enum Action {
    Signal(String, Signal),
    /// Waits until these have exited, for at most this many nanoseconds.
    AwaitExit(Vec<String>, u64),
    /// Starts a process unless it is running. With settings, a node takes these instead of its previous ones.
    Start(String, Option<Settings>),
    AwaitReady(String),
    /// Removes the container.
    Remove(String),
    /// Empties the disk.
    Erase(String),
    Step(SessionStep),
    Print(String),
    PrintError(String),
    /// Reports why an operand has failed.
    Fail(String),
    Note(String),
}

#[derive(Clone, Debug, Default)]
pub struct Plan {
    pub actions: VecDeque<Action>,
    /// The end of the current wait.
    pub deadline: Option<u64>,
    pub status: i32,
}

impl Plan {
    pub fn push(&mut self, action: Action) {
        self.actions.push_back(action);
    }

    /// Prints a note on standard error.
    pub fn note(&mut self, text: &str) {
        self.push(Action::Note(text.to_owned()));
    }

    /// Reports that one operand has failed. The others are still processed.
    pub fn fail(&mut self, reason: &str) {
        self.push(Action::Fail(reason.to_owned()));
        self.status = 1;
    }

    /// Sends SIGTERM to all of these and waits for them, for at most `timeout` nanoseconds.
    pub fn terminate(&mut self, names: &[String], timeout: u64) {
        self.actions.extend(names.iter().map(|name| Action::Signal(name.clone(), Signal::Terminate)));
        self.push(Action::AwaitExit(names.to_vec(), timeout));
    }
}
