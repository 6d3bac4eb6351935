//! The state of a running script: its stack, variables and streams. It is plain data, so a session can be cloned at any point.

use std::sync::Arc;

use wire::sorted::SortedMap;

use super::syntax::{Command, Connector, List, Pipeline};

pub type TaskId = u32;

/// The scheduling state of a task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    /// Runnable.
    Ready,
    /// Sleeping until this virtual time, in nanoseconds.
    Sleeping(u64),
    /// Waiting for these tasks to exit.
    Waiting(Vec<TaskId>),
    /// Waiting for input or for its simulated process.
    Running,
    /// Exited with this status.
    Ended(i32),
}

/// The standard streams of a task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Io {
    pub input: Source,
    pub out: Sink,
    pub err: Sink,
}

/// Where input comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// Typed by the user.
    Terminal,
    /// A pipe. Input from a file is a closed pipe that holds its contents.
    Pipe(u32),
    /// `/dev/null`
    Null,
}

/// Where output goes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sink {
    /// The terminal with this index.
    Terminal(usize),
    /// A pipe to the next command.
    Pipe(u32),
    /// Appended to the file at this path.
    File(String),
    /// `/dev/null`
    Null,
}

/// A pipe between two tasks.
#[derive(Clone, Debug, Default)]
pub struct Pipe {
    /// Text that has not been read yet.
    pub text: String,
    /// True once the writer has exited.
    pub closed: bool,
    /// True once the reader has exited.
    pub reader_closed: bool,
}

impl Pipe {
    /// Returns a closed pipe that holds a text.
    pub fn full(text: String) -> Pipe {
        Pipe { text, closed: true, reader_closed: false }
    }
}

/// The execution state of a shell or subshell.
#[derive(Clone, Default)]
pub struct Script {
    /// The interpreter's stack, innermost frame last.
    pub frames: Vec<Frame>,
    pub env: ShellEnv,
    /// The exit status of the last command.
    pub status: i32,
    /// True if the script was typed on a terminal, so that `exit` leaves that terminal's shell.
    pub interactive: bool,
    /// True if the script exists only to redirect input or output, so that changes to its environment apply
    /// to its parent.
    pub shares_env: bool,
}

/// The environment of a shell: working directory, container, variables and functions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShellEnv {
    pub cwd: String,
    /// The node in whose container the shell runs; `None` for the lab host.
    pub container: Option<String>,
    pub variables: SortedMap<String, String>,
    pub functions: SortedMap<String, Arc<List>>,
    /// Positional parameters, from `$1`.
    pub arguments: Vec<String>,
    /// The container of each enclosing shell, to which `exit` returns.
    pub enclosing: Vec<Option<String>>,
}

impl ShellEnv {
    /// Opens a nested shell in the given node's container, or on the lab host.
    pub fn enter(&mut self, container: Option<String>) {
        self.enclosing.push(std::mem::replace(&mut self.container, container));
    }

    /// Leaves the innermost nested shell. Returns false if there is none.
    pub fn leave(&mut self) -> bool {
        let enclosing = self.enclosing.pop();
        let is_inner = enclosing.is_some();
        self.container = enclosing.flatten();
        is_inner
    }
}

/// A frame of the interpreter's stack.
#[derive(Clone)]
pub enum Frame {
    /// A list and the index of its next command.
    List(Arc<List>, usize),
    /// The remaining pipelines of an `&&` and `||` chain, in reverse order.
    Chain(Vec<(Connector, Pipeline)>),
    /// A command, the output of its finished command substitutions, and the pipe of the one that is running.
    Command(Box<Command>, Vec<String>, Option<u32>),
    /// Collects the exit status of these tasks.
    Join(Vec<TaskId>),
    /// Negates the exit status.
    Not,
    /// A function call: the caller's positional parameters, and the previous values of local variables.
    Call(Vec<String>, Vec<(String, Option<String>)>),
    /// `read`: the variable names, the field separators and the input.
    Read(Vec<String>, String, Source),
    /// A `while`, `until` or arithmetic `for` loop.
    Loop {
        /// True if the loop ends when the condition succeeds.
        until: bool,
        test: Arc<List>,
        body: Arc<List>,
        /// True while the condition is running, false during the body.
        testing: bool,
    },
    /// A `for` loop: the variable, the remaining values in reverse order, and the body.
    For(String, Vec<String>, Arc<List>),
    /// An `if`: the remaining branches in reverse order, the `else` branch, and whether a condition is
    /// running.
    If(Vec<(Arc<List>, Arc<List>)>, Option<Arc<List>>, bool),
}

impl Script {
    /// Creates a script that runs `list`.
    pub fn new(list: List, env: ShellEnv, status: i32) -> Script {
        Script { frames: vec![Frame::List(Arc::new(list), 0)], env, status, ..Script::default() }
    }
}
