//! What a film has about users' programs: their output, and their steps for the message of each finding.

use std::sync::Arc;

use checkers::{Detail, Violation};
use scenario::ClusterId;
use scenario::secrets::Secrets;
use world::{SimEvent, SimEventKind, SimTime};

use super::format::{self, Action, Trace, TraceStep};
use super::table::Table;
use super::{Film, FilmBuilder};

/// The limits for all programs together. A browser holds the output in memory.
const MAX_LINES: usize = 500_000;
const MAX_BYTES: usize = 32 << 20;

#[derive(Clone, Debug, Default)]
pub struct Output {
    /// The names of the programs' processes.
    pub(super) processes: Vec<String>,
    /// For each line: time, process and file descriptor.
    rows: Table<3>,
    lines: Vec<String>,
    bytes: usize,
    omitted: u64,
}

impl Output {
    fn push(&mut self, row: [i64; 3], line: &str) {
        self.bytes = self.bytes.saturating_add(line.len());
        if self.lines.len() == MAX_LINES || self.bytes > MAX_BYTES {
            self.omitted += 1;
            return;
        }
        self.rows.push(row);
        self.lines.push(line.to_owned());
    }
}

impl FilmBuilder {
    /// Records an event if it is the output of a program.
    pub fn record_output(&mut self, name: &str, proc: u32, event: &SimEvent) {
        let (stream, text) = match &event.kind {
            SimEventKind::Stdout(text) => (1, text),
            SimEventKind::Stderr(text) => (2, text),
            _ => return,
        };
        let output = &mut self.film.output;
        if output.processes.iter().any(|known| known == name) {
            text.lines().for_each(|line| output.push([event.at.0 as i64, proc.into(), stream], line));
        }
    }

    /// Returns the trace of the finding with this index, if it is about one message of a program.
    pub(super) fn trace(&self, violation: usize, cluster: ClusterId, finding: &Violation) -> Option<Trace> {
        let Detail::Program { mistake, handling: Some(handling), .. } = &finding.detail else { return None };
        let step = |(at, process, action): &(SimTime, Arc<str>, Action)| TraceStep {
            at: self.film.micros(*at),
            process: process.to_string(),
            action: action.clone(),
        };
        Some(Trace {
            violation,
            mistake: *mistake,
            message: handling.message.clone(),
            partition: *self.partition_indexes.get(&(cluster, handling.partition.clone()))? as usize,
            offset: handling.offset,
            partial: handling.is_partial,
            steps: handling.steps.iter().map(step).collect(),
        })
    }
}

impl Film {
    /// Pages are passed on, so standard output also loses the passwords that only their place gives away.
    pub(super) fn output_without(&self, secrets: &Secrets) -> Option<format::Output> {
        let output = &self.output;
        (!output.processes.is_empty()).then(|| format::Output {
            table: self.columns(&output.rows, ["at", "process", "stream"]),
            lines: output
                .lines
                .iter()
                .map(|line| secrets.hide(&without_colours(line)).into_owned())
                .collect(),
            omitted: output.omitted,
        })
    }

    pub(super) fn traces_without(&self, secrets: &Secrets) -> Vec<Trace> {
        let hidden = |name: &String| secrets.hide_known(name).into_owned();
        self.traces
            .iter()
            .map(|it| Trace { message: it.message.as_ref().map(hidden), ..it.clone() })
            .collect()
    }
}

/// Removes a terminal's colours. Between a name and its value, they would keep a password from being recognised.
fn without_colours(line: &str) -> String {
    let mut parts = line.split("\x1b[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';').strip_prefix('m') {
            Some(text) => plain.push_str(text),
            None => plain.extend(["\x1b[", part]),
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_beyond_a_limit_are_counted() {
        for (line, fitting) in [(String::new(), MAX_LINES), ("x".repeat(MAX_BYTES / 4), 4)] {
            let mut output = Output::default();
            (0..fitting).for_each(|_| output.push([0; 3], &line));
            assert_eq!(output.omitted, 0);
            output.push([0; 3], "x");
            output.push([0; 3], "");
            assert_eq!((output.lines.len(), output.rows.len(), output.omitted), (fitting, fitting, 2));
        }
    }
}
