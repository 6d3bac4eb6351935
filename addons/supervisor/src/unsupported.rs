//! The refusal on platforms other than Linux on x86-64.

use std::process::ExitCode;

use guest::inspection::{StackDump, ThreadState};
use guest::protocol::{Error, Launch, Resume, Slice};

use crate::SupervisorCommand;

#[derive(Debug)]
pub enum Handle {}

impl Handle {
    pub fn start(_command: &SupervisorCommand, _launch: &Launch) -> Result<Handle, Error> {
        Err(Error::UnsupportedPlatform)
    }

    pub fn resume(&mut self, _resume: &Resume) -> Result<Slice, Error> {
        match *self {}
    }

    pub fn threads(&mut self) -> Result<Vec<ThreadState>, Error> {
        match *self {}
    }

    pub fn dump_stacks(&mut self) -> Result<Vec<StackDump>, Error> {
        match *self {}
    }
}

pub fn serve() -> ExitCode {
    eprintln!("{}", Error::UnsupportedPlatform);
    ExitCode::FAILURE
}
