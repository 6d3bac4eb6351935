//! The contract between the world and a built-in program: Highwater's own executable, supervised like any other.

use super::{ProgramError, Stream};
use crate::ProgramEvent;
use crate::digest::ItemKind;
use crate::engine::World;

/// The only argument with which the `highwater` executable becomes a built-in program.
pub const ARGUMENT: &str = "built-in";

/// A supervisor is the `highwater` executable too, so its child finds that under a name that is the same everywhere.
pub const COMMAND: [&str; 2] = ["/proc/self/exe", ARGUMENT];

/// The file in `HIGHWATER_DIR` that says what the program does. It can be too large for an argument.
pub const CONFIG_FILE: &str = "config.json";

impl World {
    /// Emits the reports that `bytes` completes. Unlike printed lines, they have no maximum length.
    pub(super) fn read_reports(&mut self, p: u32, bytes: &[u8]) {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            let program = self.program(p).expect("only a running program has outputs");
            program.partial_report.extend_from_slice(part);
            if !part.ends_with(b"\n") {
                return;
            }
            let line = std::mem::take(&mut program.partial_report);
            let line = String::from_utf8_lossy(&line);
            self.digest.text(ItemKind::Stdout, self.now, p, Stream::Stdout as u64, &line);
            match serde_json::from_str(&line) {
                Ok(report) => self.emit_program_event(p, ProgramEvent::Report(report)),
                Err(error) => self.fail_program(p, ProgramError::InvalidReport(error.to_string())),
            }
        }
    }
}
