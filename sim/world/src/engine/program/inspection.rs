//! Looks into a running program, to explain what it is doing.

use guest::Guest;
use guest::inspection::{StackDump, ThreadState};

use super::Executor;
use crate::ProcId;
use crate::engine::World;

impl World {
    /// Returns what each thread of a program waits for, which changes nothing. Returns `None` unless the process is a
    /// guest.
    pub fn program_threads(&mut self, proc: ProcId) -> Option<Vec<ThreadState>> {
        self.guest(proc)?.threads().ok()
    }

    /// Returns the stacks that the runtimes of a program print. This ends the program, so the world must not go on.
    pub fn dump_stacks(&mut self, proc: ProcId) -> Option<Vec<StackDump>> {
        self.guest(proc)?.dump_stacks().ok()
    }

    fn guest(&mut self, proc: ProcId) -> Option<&mut dyn Guest> {
        match &mut self.program(proc.0)?.executor {
            Executor::Guest(guest) => Some(&mut **guest),
            Executor::Function(_) => None,
        }
    }
}
