//! Keeps the last error that a process has printed, however many other lines follow it.

use wire::sans_io::Nanos;
use world::SimTime;

use super::program_output::{LineKind, readable};

/// An exception belongs to an error that was logged at most this long before it.
const SAME_ENTRY: Nanos = Nanos::from_millis(100);

#[derive(Clone, Debug, Default)]
pub(super) struct LastError {
    logged: Option<(SimTime, String)>,
    /// An exception that is newer than `logged`. Of a chain in Java, this is the root cause.
    exception: Option<(SimTime, String)>,
    /// A warning, or a line on standard error without a level. It is quoted only if there is no error.
    other: Option<(SimTime, String)>,
}

impl LastError {
    pub(super) fn record(&mut self, at: SimTime, kind: LineKind, line: &str) {
        let entry = || Some((at, line.to_owned()));
        match kind {
            LineKind::Error => {
                self.logged = entry();
                self.exception = None;
            }
            LineKind::Exception => {
                self.logged.take_if(|(logged_at, _)| at.since(*logged_at) > SAME_ENTRY);
                self.exception = entry();
            }
            LineKind::Warning | LineKind::Message => self.other = entry(),
            LineKind::Routine => {}
        }
    }

    pub(super) fn lines(&self) -> Option<(SimTime, Vec<String>)> {
        let mut entries: Vec<&(SimTime, String)> = self.logged.iter().chain(&self.exception).collect();
        if entries.is_empty() {
            entries.extend(&self.other);
        }
        Some((entries.first()?.0, entries.iter().map(|(_, line)| readable(line)).collect()))
    }
}

#[cfg(test)]
mod tests {
    use world::SimEventKind;

    use super::*;
    use crate::observer::program_output::Output;

    #[test]
    fn an_error_and_its_cause_outlast_later_lines() {
        let log = "ERROR earlier\nERROR shutting down\na.StreamsException: failed\n\tat a.B.c(B.java:1)\n\
                   Caused by: a.TooLargeException: 2 MB\n"
            .to_owned()
            + &"INFO state is ERROR\nWARN closing\n".repeat(50);
        let mut output = Output::default();
        let mut last = LastError::default();
        for line in log.lines() {
            if let Some((kind, line)) = output.record(&SimEventKind::Stderr(line.to_owned())) {
                last.record(SimTime::ZERO, kind, line);
            }
        }
        assert_eq!(last.lines().unwrap().1, ["ERROR shutting down", "Caused by: a.TooLargeException: 2 MB"]);
    }
}
