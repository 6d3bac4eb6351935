//! An interactive shell on the lab host of a simulated cluster, which runs the commands of Kafka lab sheets
//! unchanged.
//!
//! [`Shell`] takes lines and returns what a terminal would show. It does no IO and does not depend on a
//! terminal, so both the command line and the web page can drive it:
//!
//! 1. Show [`Shell::prompt`] and read a line, or several if the user pastes them.
//! 2. Call [`Shell::line`], or [`Shell::interrupt`] for ^C and [`Shell::end_of_input`] for ^D.
//! 3. Show the [`Reply`], write its files, and open an editor if it requests one.
//! 4. Repeat until the reply says that the shell has exited.
//!
//! Time is virtual: a command takes as long as it would in the cluster, and by default no time passes between
//! lines.
//!
//! Each module depends only on those below it in this list:
//!
//! - `session`: [`Shell`], the scheduler of tasks, history and completion.
//! - `commands`: the table of commands, and their implementations.
//! - `host`: the state that commands work on: terminals, tasks, pipes, files and the cluster.
//! - `cluster`, `filter`, `tutorial`: the simulated cluster; `grep` and its like; tolerance for pasted text.
//! - `lang`: the parser and the interpreter.
//! - `date`, `failure`, `files`, `options`, `words`: small utilities.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

mod cluster;
mod commands;
mod date;
mod files;
mod filter;
pub mod grade;
mod host;
mod lang;
mod options;
mod session;
mod tutorial;
mod words;

use bash::failure;
pub use cluster::alias::Alias;
pub use commands::faults::Act;
pub use failure::Failure;
pub use files::{FileError, FileKind, Folder};
pub use grade::{Grade, grade};
pub use session::{CommandFailure, Entered, PromptMiss, Reply, Sheet, Shell};

/// Maximum virtual duration of a session.
pub(crate) const LIMIT: &str = "2000h";

/// Output of the `help` command. It fits in 60 columns.
pub const HELP: &str = "\
This is the lab host of a simulated Kafka cluster. Type the
commands of your lab sheet unchanged: Kafka's tools, docker,
docker compose, pipes and loops.

  status       nodes, leaders, replicas, groups
  why          explain the last ISR change, and outages
  rate 800     chart messages per second, and dips below 800
  kill NODE    also stop, start, pause, resume, power off
  isolate NODE cut its links; or `cut NODE off from NODE`
  heal NODE    restore its links
  wait 10s     advance time
  pace 1x      advance it in real time; `pace off` stops
  back         undo a command; also `back 10s`, `back to 3`
  history      list the commands with their numbers
  tab NAME     open or switch to a terminal
  edit FILE    edit a file on the lab host
  save FILE    write the session for `highwater run`
  grade NAME   compare the session with an exercise
  ^C           end the foreground command
  exit         leave the shell
";
