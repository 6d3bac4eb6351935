//! Command history, and the snapshots of the host that `back` restores.
//!
//! Only a few snapshots keep their simulated cluster, which is nearly all of their memory. The others get it back by a
//! replay from an earlier one.

use std::fmt::Write;

use crate::cluster::lab::Lab;
use crate::cluster::replay::PendingOutput;
use crate::host::Host;

/// Maximum number of commands that can be undone.
const MAX_UNDO: usize = 60;
/// Maximum number of snapshots that keep their cluster.
const MAX_CLUSTERS: usize = 4;
/// Interval between snapshots within a wait, in nanoseconds.
pub const SNAPSHOT_INTERVAL: u64 = 15_000_000_000;
/// Maximum number of characters of a command that `history` shows.
const MAX_SHOWN_CHARS: usize = 200;
/// The number of commands after which a [`Fallback`] is taken anew.
const FALLBACK_INTERVAL: usize = 50;

/// What a crash of the simulator restores in a sheet that never goes back.
///
/// The host grows with each tool that has run. So with a copy before each command, the time of a long sheet would grow
/// with the square of its length.
#[derive(Clone)]
pub struct Fallback {
    host: Box<Host>,
    /// The number of commands that have begun since the copy.
    commands: usize,
}

impl Fallback {
    pub fn of(host: &Host) -> Fallback {
        Fallback { host: Box::new(host.clone()), commands: 0 }
    }

    pub fn before_command(&mut self, host: &Host) {
        if self.commands == FALLBACK_INTERVAL {
            *self = Fallback::of(host);
        }
        self.commands += 1;
    }

    /// Returns the copy, and the number of commands that it undoes.
    pub fn last(&self) -> (&Host, usize) {
        (&self.host, self.commands)
    }
}

/// The state of the host before a command or a stretch of time.
#[derive(Clone)]
pub struct Snapshot {
    /// The command's number in the history.
    pub number: u32,
    /// The command line as typed.
    pub line: String,
    pub host: Box<Host>,
    pub kind: SnapshotKind,
    /// The virtual time in nanoseconds.
    now: u64,
    /// Set if the host's cluster has been dropped.
    pending_output: Option<PendingOutput>,
}

impl Snapshot {
    fn has_cluster(&self) -> bool {
        self.host.lab.as_ref().is_some_and(|lab| !lab.is_lost())
    }
}

/// The activity that followed a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotKind {
    /// A command that changed something.
    Command,
    /// A command that only advanced time.
    Wait,
    /// The remainder of a wait.
    MidWait,
    /// Time that passed at the prompt because of `pace`.
    Pace,
}

/// An entry of the command history.
#[derive(Clone, Debug)]
struct HistoryEntry {
    at: f64,
    line: String,
}

/// The typed commands, and snapshots for undoing the most recent ones.
#[derive(Clone, Default)]
pub struct History {
    /// Commands are numbered from 1.
    entries: Vec<HistoryEntry>,
    snapshots: Vec<Snapshot>,
    /// Number of the last command whose snapshot was discarded.
    last_discarded: u32,
}

impl History {
    /// Appends a command that was typed at `at` virtual seconds.
    pub fn push_line(&mut self, line: &str, at: f64) {
        self.entries.push(HistoryEntry { at, line: line.trim().to_owned() });
    }

    /// Returns the number of the last command.
    fn last_number(&self) -> u32 {
        self.entries.len() as u32
    }

    /// Stores a snapshot of the host from before the last command, or from before time advanced after it.
    pub fn push_snapshot(&mut self, mut host: Host, kind: SnapshotKind) {
        host.screen.clear();
        let is_mid_wait = |snapshot: &Snapshot| snapshot.kind == SnapshotKind::MidWait;
        while self.snapshots.iter().filter(|snapshot| !is_mid_wait(snapshot)).count() >= MAX_UNDO {
            self.last_discarded = self.snapshots.remove(0).number;
        }

        let line = self.entries.last().map_or(String::new(), |typed| typed.line.clone());
        let now = host.now();
        let host = Box::new(host);
        self.snapshots.push(Snapshot {
            number: self.last_number(),
            line,
            host,
            kind,
            now,
            pending_output: None,
        });
        self.drop_surplus_cluster();
    }

    /// Drops the cluster that leaves the shortest replay. The newest stays, because most users undo one command.
    fn drop_surplus_cluster(&mut self) {
        let kept: Vec<usize> =
            (0..self.snapshots.len()).filter(|at| self.snapshots[*at].has_cluster()).collect();
        if kept.len() <= MAX_CLUSTERS {
            return;
        }

        let time = |position: usize| self.snapshots[kept[position]].now;
        let gap =
            |position: &usize| time(position + 1).saturating_sub(position.checked_sub(1).map_or(0, time));
        let index = kept[(0..kept.len() - 1).min_by_key(gap).expect("several snapshots have a cluster")];

        let snapshot = &mut self.snapshots[index];
        if snapshot.kind == SnapshotKind::MidWait {
            // A snapshot inside a wait is only a cache for replays, so it can be dropped.
            self.snapshots.remove(index);
        } else {
            snapshot.pending_output = snapshot.host.lab.as_mut().and_then(Lab::drop_cluster);
        }
    }

    /// Removes the snapshots from `index` on, and returns the first of them with its cluster.
    fn rewind(&mut self, index: usize) -> Snapshot {
        let mut snapshot = self.snapshots.drain(index..).next().expect("the index is that of a snapshot");
        if let Some((lab, output)) = snapshot.host.lab.as_mut().zip(snapshot.pending_output.take()) {
            lab.replay(output, self.snapshots.iter().rev().filter_map(|earlier| earlier.host.lab.as_ref()));
        }
        snapshot
    }

    /// Returns the kind of snapshot to take when time passes at the prompt, or `None` if the last snapshot is
    /// recent enough.
    pub fn due_snapshot(&self, now: u64) -> Option<SnapshotKind> {
        match self.snapshots.last() {
            Some(snapshot) if matches!(snapshot.kind, SnapshotKind::Pace | SnapshotKind::MidWait) => {
                (now >= snapshot.now + SNAPSHOT_INTERVAL).then_some(SnapshotKind::MidWait)
            }
            _ => Some(SnapshotKind::Pace),
        }
    }

    /// Removes the snapshots from within the last wait.
    pub fn discard_mid_wait_snapshots(&mut self) {
        while self.snapshots.last().is_some_and(|snapshot| snapshot.kind == SnapshotKind::MidWait) {
            self.snapshots.pop();
        }
    }

    /// Removes the last command and returns the snapshot from before it.
    pub fn undo_last(&mut self) -> Option<Snapshot> {
        while self
            .snapshots
            .last()
            .is_some_and(|snapshot| matches!(snapshot.kind, SnapshotKind::Pace | SnapshotKind::MidWait))
        {
            self.snapshots.pop();
        }
        let snapshot = self.rewind(self.snapshots.len().checked_sub(1)?);
        self.entries.truncate(snapshot.number as usize - 1);
        Some(snapshot)
    }

    /// Removes the commands from `number` on and returns the snapshot from before them, or `None` if they
    /// changed nothing.
    pub fn rewind_to_command(&mut self, number: u32) -> Result<Option<Snapshot>, String> {
        if number == 0 || number > self.last_number() {
            return Err(format!("there is no command {number}: `history` lists them"));
        }
        if number <= self.last_discarded {
            let first = self.last_discarded + 1;
            return Err(format!(
                "command {number} is too old; the earliest command you can go back to is {first}"
            ));
        }
        let index = self.snapshots.iter().position(|snapshot| snapshot.number >= number);
        let snapshot = index.map(|index| self.rewind(index));
        self.entries.truncate(number as usize - 1);
        Ok(snapshot)
    }

    /// Rewinds to the last snapshot taken at or before `time`, in nanoseconds, and returns it.
    pub fn rewind_to_time(&mut self, time: u64) -> Option<Snapshot> {
        let is_earlier = |snapshot: &Snapshot| snapshot.host.lab.is_some() && snapshot.now <= time;
        let snapshot = self.rewind(self.snapshots.iter().rposition(is_earlier)?);
        // A wait stays in the history when going back into the middle of it.
        let typed =
            if snapshot.kind == SnapshotKind::Command { snapshot.number - 1 } else { snapshot.number };
        self.entries.truncate(typed as usize);
        Some(snapshot)
    }

    /// Renders the output of the `history` command.
    pub fn render(&self) -> String {
        let mut text = String::new();
        for (number, HistoryEntry { at, line }) in (1..).zip(&self.entries) {
            let first = line.lines().next().unwrap_or_default();
            let mut shown: String = first.chars().take(MAX_SHOWN_CHARS).collect();
            if shown.len() < line.len() {
                shown.push_str(" …");
            }
            let _ = writeln!(text, "{number:5}  {:>9}  {shown}", format!("{at:.1}s"));
        }
        text
    }
}
