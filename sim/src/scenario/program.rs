//! The client kind `program`: a user's own executable, and the guarantee that it must give.

use std::path::PathBuf;

use supervisor::protocol::SupervisorCommand;
use wire::sorted::SortedMap;

#[derive(Clone, Debug, PartialEq)]
pub struct Program {
    /// The executable and its arguments. No shell interprets them.
    pub command: Vec<String>,
    pub env: SortedMap<String, String>,
    pub delivery: Option<Delivery>,
}

/// The relation between a program's inputs and its results.
#[derive(Clone, Debug, PartialEq)]
pub struct Delivery {
    /// The input topic. Without one, the program is a producer and only its own requests are checked.
    pub from: Option<String>,
    pub to: Sink,
    pub guarantee: Guarantee,
    /// Requires that the results for each key appear in the order of their inputs.
    pub ordered: bool,
}

/// The place where a program's results appear.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sink {
    Topic(String),
    Stdout,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guarantee {
    AtMostOnce,
    AtLeastOnce,
    ExactlyOnce,
}

/// The user's permission to run programs, with what they need from this machine. It is no part of a scenario file.
#[derive(Clone, Debug, PartialEq)]
pub struct ProgramHost {
    pub supervisor: SupervisorCommand,
    /// The scenario's folder.
    pub working_dir: PathBuf,
    /// The caller's variables that locate executables and libraries, such as `PATH` and `PYTHONPATH`.
    pub env: Vec<(String, String)>,
}
