//! A prompt on the lab host of a simulated cluster, on which lab sheets can be typed as they stand.
//!
//! [`Shell`] takes lines and gives back what a terminal would show. It does no IO and knows no terminal, so a command
//! line and a web page can both drive it:
//!
//! 1. Show [`Shell::prompt`], read a line (or several at once, if somebody pastes).
//! 2. [`Shell::line`]; ^C is [`Shell::interrupt`], ^D is [`Shell::end_of_input`].
//! 3. Show the [`Reply`], write its files, open its editor.
//! 4. Go to 1, until the reply says that the shell was left.
//!
//! Time is virtual: a command takes what it takes in the cluster, and between two lines nothing happens.
//!
//! Each module depends only on those below it in this list:
//!
//! - `session`: [`Shell`], the scheduler of tasks, history and completion.
//! - `commands`: the table of commands, and their implementations.
//! - `host`: the state that commands work on: terminals, tasks, pipes, files and the cluster.
//! - `cluster`, `filter`, `tutorial`: the simulated cluster; `grep` and its like; tolerance for pasted text.
//! - `lang`: the parser and the interpreter.
//! - `date`, `files`, `words`: small utilities.

mod cluster;
mod commands;
mod date;
mod files;
mod filter;
pub mod grade;
mod host;
mod lang;
mod session;
mod tutorial;
mod words;

pub use cluster::alias::Alias;
pub use grade::{Grade, grade};
pub use session::{Reply, Shell};

/// The longest virtual time of a session.
pub(crate) const LIMIT: &str = "2000h";

/// What `help` prints.
pub const HELP: &str = "\
This is the lab host of a simulated Kafka cluster. Type the commands of your lab sheet as they stand:
kafka-topics, kafka-console-producer and the other tools, docker and docker compose, pipes and loops.

  status        nodes, leaders, replicas, groups       why          what led to the last change of a leader or ISR
  wait 10s      let time pass                          pace 1x      let time run like a clock; `pace off`
  back          take the last command back             back 10s     ten seconds; `back to 3` before command 3
  history       what was typed, with its numbers       rate 800     messages per second, and when there were fewer
  tab NAME      another terminal, or back to one       save FILE    write the session as a scenario for `highwater run`
  ^C            end what runs in front                 edit FILE    change a file of the lab host
  exit          leave
";
