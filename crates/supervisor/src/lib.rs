//! Runs an unmodified Linux program in virtual time, with a seeded order of threads and simulated sockets.

pub mod protocol;

use std::process::ExitCode;

use protocol::{Error, Launch, Resume, Slice, SupervisorCommand};

/// A running program and its supervisor process. Dropping it kills both.
#[derive(Debug)]
pub struct Supervisor {}

impl Supervisor {
    /// Starts the program, which stays stopped before its first instruction.
    pub fn start(_command: &SupervisorCommand, _launch: &Launch) -> Result<Supervisor, Error> {
        Err(Error::UnsupportedPlatform)
    }

    /// Runs the program for one slice.
    pub fn resume(&mut self, _resume: &Resume) -> Result<Slice, Error> {
        Err(Error::UnsupportedPlatform)
    }
}

/// The main function of a supervisor process. It must be called before any thread is started.
pub fn serve() -> ExitCode {
    ExitCode::FAILURE
}
