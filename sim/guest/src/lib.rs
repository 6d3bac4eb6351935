//! The messages between the simulated world and a guest: a foreign program that runs in slices of virtual time.
//!
//! The world knows such a program only as a [`Guest`], and exchanges the messages of [`protocol`] with it. The crate
//! `supervisor` makes a guest of a Linux program. The library runs an async function by the same messages.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

pub mod inspection;
pub mod protocol;

use std::fmt::Debug;

use inspection::{StackDump, ThreadState};
use protocol::{Error, Launch, Resume, Slice};

/// One incarnation of a program, which is stopped between two slices. Dropping it kills the program.
pub trait Guest: Send {
    /// Runs the program for one slice. Call it whenever there is an input, or the deadline of the last slice is due.
    fn resume(&mut self, resume: &Resume) -> Result<Slice, Error>;

    /// Returns what each thread waits for. The program does not run, and cannot notice this.
    fn threads(&mut self) -> Result<Vec<ThreadState>, Error>;

    /// Makes each process whose runtime is known print its stacks. This ends the program: it cannot be resumed.
    fn dump_stacks(&mut self) -> Result<Vec<StackDump>, Error>;
}

/// The means to start guests on this machine. The simulator has none of its own, so only its caller can execute anything.
pub trait Launcher: Debug + Send + Sync {
    /// Starts a program, which stays stopped before its first instruction.
    fn launch(&self, launch: &Launch) -> Result<Box<dyn Guest>, Error>;
}
