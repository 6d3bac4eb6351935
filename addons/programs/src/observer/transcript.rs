//! Keeps all that the programs of a run have printed, for a file.
//!
//! A run ends when a program exceeds the limits of [`program_health`](super::program_health), which bounds the text.

use std::fmt::Write;
use std::sync::Arc;

use account::plain::sanitize_line;
use scenario::Scenario;
use scenario::secrets::Secrets;
use sim::runner::ScenarioRunner;
use wire::sorted::SortedSet;
use world::{ProcEvent, SimEvent, SimEventKind, SimTime};

use super::program_output::without_styles;

#[derive(Clone, Debug)]
pub(crate) struct Transcript {
    processes: SortedSet<String>,
    lines: Vec<Line>,
}

#[derive(Clone, Debug)]
struct Line {
    at: SimTime,
    process: Arc<str>,
    /// `out` or `err`, or dashes for a start, a signal or an exit.
    source: &'static str,
    text: String,
}

impl Transcript {
    pub(super) fn new(scenario: &Scenario) -> Transcript {
        let processes = scenario.programs().flat_map(|(client, _)| client.processes()).collect();
        Transcript { processes, lines: Vec::new() }
    }

    pub(super) fn record(&mut self, process: &Arc<str>, event: &SimEvent) {
        let (source, text) = match &event.kind {
            _ if !self.processes.contains(&**process) => return,
            SimEventKind::Stdout(text) => ("out", text.clone()),
            SimEventKind::Stderr(text) => ("err", text.clone()),
            SimEventKind::Proc(change) if *change != ProcEvent::Running => ("---", change.to_string()),
            _ => return,
        };
        self.lines.push(Line { at: event.at, process: process.clone(), source, text });
    }

    /// Returns the output of all programs in the order of time. Times are those of the report.
    pub fn text(&self, runner: &ScenarioRunner) -> String {
        let width = self.processes.iter().map(|name| name.chars().count()).max().unwrap_or(0);
        let mut file = String::new();
        for Line { at, process, source, text } in &self.lines {
            let seconds = runner.observer.seconds(*at);
            let text = shown(text, &runner.scenario.secrets);
            writeln!(file, "{seconds:11.6} {process:width$} {source} {text}")
                .expect("a string takes any text");
        }
        file
    }
}

/// Returns the stacks that a runtime has printed, as lines of [`Transcript::text`].
pub(crate) fn stack_lines(runner: &ScenarioRunner, at: SimTime, process: &str, dump: &str) -> String {
    let seconds = runner.observer.seconds(at);
    let line = |text| format!("{seconds:11.6} {process} stk {}\n", shown(text, &runner.scenario.secrets));
    dump.lines().map(line).collect()
}

/// Files are passed on, so as in a film, standard output also loses the passwords that only their place gives away.
fn shown(line: &str, secrets: &Secrets) -> String {
    let line = without_styles(line.trim_end_matches(['\n', '\r']));
    sanitize_line(&secrets.hide(&line)).into_owned()
}
