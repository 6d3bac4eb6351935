//! The state of nodes and clients over time.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use history::film::format::{Document, Kind};

use crate::spans::{self, Micros, Span};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    Running,
    /// The process exists, but does not listen yet.
    Starting,
    Dead,
    Paused,
    Stopped,
}

impl Status {
    pub fn label(self) -> &'static str {
        match self {
            Status::Running => "running",
            Status::Starting => "starting",
            Status::Dead => "dead",
            Status::Paused => "paused",
            Status::Stopped => "stopped",
        }
    }

    /// Returns true if the process has lost its memory.
    pub fn is_down(self) -> bool {
        !matches!(self, Status::Running | Status::Paused)
    }
}

#[derive(Clone, Debug)]
pub struct Process {
    pub name: String,
    pub status: Vec<Span<Status>>,
    /// The times at which it ended, even if it was started again at once.
    pub exits: Vec<Micros>,
    /// The times at which its disk lost data or was replaced. What the disk holds is unknown until its logs are open.
    pub disk_losses: Vec<Micros>,
    pub power_losses: Vec<Micros>,
}

impl Process {
    fn new(name: &str, status: Vec<Span<Status>>) -> Process {
        let name = name.to_owned();
        Process { name, status, exits: Vec::new(), disk_losses: Vec::new(), power_losses: Vec::new() }
    }

    pub(super) fn unknown() -> &'static Process {
        static UNKNOWN: LazyLock<Process> = LazyLock::new(|| {
            Process::new("", vec![Span { from: 0, to: Micros::MAX, value: Status::Running }])
        });
        &UNKNOWN
    }

    pub fn at(&self, at: Micros) -> &Span<Status> {
        spans::at(&self.status, at)
    }

    pub fn runs(&self, at: Micros) -> bool {
        self.at(at).value == Status::Running
    }

    pub fn changes(&self) -> impl Iterator<Item = Micros> {
        self.status.iter().map(|span| span.from)
    }

    /// Returns the first time from `from` on at which the process ended.
    pub(crate) fn next_exit(&self, from: Micros) -> Option<Micros> {
        self.exits.get(self.exits.partition_point(|at| *at < from)).copied()
    }

    pub(crate) fn last_disk_loss(&self, at: Micros) -> Option<Micros> {
        self.disk_losses.iter().copied().rfind(|loss| *loss <= at)
    }
}

/// Returns the processes by the film's index.
pub(super) fn read(document: &Document) -> Vec<Process> {
    let mut events: BTreeMap<&str, Vec<(Micros, &str)>> = BTreeMap::new();
    for fact in &document.facts {
        if let Kind::Process { event, .. } = &fact.kind {
            events.entry(&fact.who).or_default().push((fact.at, event));
        }
    }
    let process = |name: &String| {
        let events = events.get(&**name).map_or(&[][..], Vec::as_slice);
        // The recording of a real cluster has no events of what ran before it began.
        let ran = events.first().is_some_and(|(_, event)| *event != "started")
            || events.is_empty()
                && document.nodes.iter().any(|node| node.name == *name)
                && document.is_live();
        let mut changes = vec![(0, if ran { Status::Running } else { Status::Stopped })];
        let mut process = Process::new(name, Vec::new());
        for (at, event) in events.iter().copied() {
            // A process that is stopped before it runs ends without another event.
            let is_aborted = event == "asked_to_stop" && changes[changes.len() - 1].1 == Status::Starting;
            let status = if is_aborted { Some(Status::Stopped) } else { status_after(event) };
            changes.extend(status.map(|status| (at, status)));
            process.exits.extend(matches!(status, Some(Status::Dead | Status::Stopped)).then_some(at));
            process.disk_losses.extend(matches!(event, "power_lost" | "wiped" | "restored").then_some(at));
            process.power_losses.extend((event == "power_lost").then_some(at));
        }
        Process { status: spans::spans(&changes, document.end), ..process }
    };
    document.processes.iter().map(process).collect()
}

fn status_after(event: &str) -> Option<Status> {
    Some(match event {
        "started" => Status::Starting,
        "running" | "resumed" => Status::Running,
        "killed" | "power_lost" | "halted" | "open_failed" => Status::Dead,
        "paused" => Status::Paused,
        "exited" => Status::Stopped,
        _ => return None,
    })
}
