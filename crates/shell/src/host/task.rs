//! What runs on the lab host: shell scripts, filters, Kafka's tools and its servers, with the pipes between them.
//!
//! They are data, so that a session can be copied in the middle of a loop. The session's scheduler
//! lets each go on until it waits.

use sim::world::ProcId;
use wire::sorted::SortedMap;

use crate::filter::Filter;
use crate::lang::state::{Io, Script, State, TaskId};

/// One of them.
#[derive(Clone)]
pub struct Task {
    /// What was typed to start it: its number is that of the first task.
    pub job: TaskId,
    /// Where it reads and prints.
    pub io: Io,
    /// Whether the pipes at its ends are closed when it ends.
    pub owns_pipes: bool,
    /// What it does.
    pub body: Body,
    /// What it waits for.
    pub state: State,
}

/// What a task is.
#[derive(Clone)]
pub enum Body {
    /// A part of a script.
    Script(Box<Script>),
    /// `grep`, `head` and their like.
    Filter(Filter),
    /// A `kafka-*` command.
    Tool(Tool),
    /// Kafka's server, as long as it runs.
    Server(String),
    /// Another task, and until when it may run: `timeout`.
    Limit(TaskId, u64),
    /// Nodes that were asked to stop, until when they may take, and whether they start again.
    Leaving(Vec<String>, u64, bool),
}

impl From<Script> for Body {
    fn from(script: Script) -> Body {
        Body::Script(Box::new(script))
    }
}

/// A `kafka-*` command.
#[derive(Clone)]
pub struct Tool {
    /// Its words.
    pub words: Vec<String>,
    /// The node on whose host it runs.
    pub on: Option<String>,
    /// The files that its words name.
    pub files: SortedMap<String, String>,
    /// Its process, once it has one.
    pub proc: Option<ProcId>,
    /// Whether it was told that no more input comes.
    pub input_ended: bool,
}
