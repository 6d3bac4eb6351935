//! The state of a running script: its stack, variables and streams. It is plain data, so a session can be cloned at any point.

use std::sync::Arc;

use wire::sorted::SortedMap;

use super::syntax::{Command, Joint, List, Pipeline};

/// A task's number.
pub type TaskId = u32;

/// What a task waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    /// Nothing.
    Ready,
    /// A moment.
    Asleep(u64),
    /// The ends of others.
    Waits(Vec<TaskId>),
    /// Input, or its process.
    Runs,
    /// It has ended with this status.
    Ended(i32),
}

/// Where a task reads and prints.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Io {
    /// Standard input.
    pub input: Source,
    /// Standard output.
    pub out: Sink,
    /// Standard error.
    pub err: Sink,
}

/// Where input comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// Somebody types it.
    Terminal,
    /// A pipe; a file is one that is full and closed.
    Pipe(u32),
    /// There is none.
    Nothing,
}

/// Where output goes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sink {
    /// The screen of a terminal.
    Terminal(usize),
    /// The next command.
    Pipe(u32),
    /// The end of a file.
    File(String),
    /// Nowhere.
    Nothing,
}

/// Text on its way.
#[derive(Clone, Debug, Default)]
pub struct Pipe {
    /// What nobody has read yet.
    pub text: String,
    /// Nobody writes any more.
    pub closed: bool,
    /// Nobody reads any more.
    pub unread: bool,
}

impl Pipe {
    /// Returns a closed pipe that holds a text.
    pub fn full(text: String) -> Pipe {
        Pipe { text, closed: true, unread: false }
    }
}

/// A shell: what it still has to do, and what it knows.
#[derive(Clone, Default)]
pub struct Script {
    /// What it is doing, the innermost last.
    pub frames: Vec<Frame>,
    /// What it knows.
    pub place: Place,
    /// The exit status of the last command.
    pub status: i32,
    /// Whether it was typed on a terminal, which `exit` then leaves.
    pub typed: bool,
    /// Whether what it sets counts for the script that waits for it, too: it only reads or prints elsewhere.
    pub shares: bool,
}

/// Where a shell is, and its variables.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Place {
    /// The working directory.
    pub cwd: String,
    /// The node in whose container it is.
    pub on: Option<String>,
    /// The variables.
    pub variables: SortedMap<String, String>,
    /// The functions, with what they do.
    pub functions: SortedMap<String, Arc<List>>,
    /// `$1` and those behind it.
    pub arguments: Vec<String>,
    /// Where one was before each shell that was opened inside this one: `exit` goes back there.
    pub outside: Vec<Option<String>>,
}

impl Place {
    /// Opens a shell inside this one, in a node's container or where one is.
    pub fn enter(&mut self, on: Option<String>) {
        self.outside.push(std::mem::replace(&mut self.on, on));
    }

    /// Leaves the innermost shell, if there is one inside the first.
    pub fn leave(&mut self) -> bool {
        let outside = self.outside.pop();
        let is_inner = outside.is_some();
        self.on = outside.flatten();
        is_inner
    }
}

/// A place in a script.
#[derive(Clone)]
pub enum Frame {
    /// The next command of a list.
    List(Arc<List>, usize),
    /// What is left of pipelines joined by `&&` and `||`, the next one last.
    Chain(Vec<(Joint, Pipeline)>),
    /// A command, what its inner commands have printed, and the pipe of the one that runs.
    Command(Box<Command>, Vec<String>, Option<u32>),
    /// Commands whose end it waits for.
    Join(Vec<TaskId>),
    /// What comes out is turned round.
    Not,
    /// A function at work: the arguments of its caller, and the variables that get their values back.
    Call(Vec<String>, Vec<(String, Option<String>)>),
    /// `read`: the names of its variables, what stands between their values, and where the line comes from.
    Read(Vec<String>, String, Source),
    /// A loop, and whether its test runs.
    Loop {
        /// Whether it ends when the test holds.
        until: bool,
        /// The test.
        test: Arc<List>,
        /// What is repeated.
        body: Arc<List>,
        /// Whether it is the test that runs now.
        testing: bool,
    },
    /// The values that are left, the next one last.
    For(String, Vec<String>, Arc<List>),
    /// Tests that are left, the next one last; whether one runs.
    If(Vec<(Arc<List>, Arc<List>)>, Option<Arc<List>>, bool),
}

impl Script {
    /// A shell that has commands to run.
    pub fn new(list: List, place: Place, status: i32) -> Script {
        Script { frames: vec![Frame::List(Arc::new(list), 0)], place, status, ..Script::default() }
    }
}
