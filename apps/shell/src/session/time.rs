//! Time control in a session: `wait`, `pace` and `back`.

use super::history::{SNAPSHOT_INTERVAL, Snapshot, SnapshotKind};
use super::{Reply, Shell};

/// Granularity at which time advances at the prompt, in nanoseconds.
const TICK: u64 = 10_000_000;
const MAX_PACE: f64 = 1_000.0;

impl Shell {
    /// Returns the virtual seconds that pass per real second at the prompt, or `None` if time is stopped
    /// there.
    pub fn pace(&self) -> Option<f64> {
        self.pace
    }

    /// Advances virtual time at the session's pace for `real` nanoseconds spent at the prompt.
    pub fn tick(&mut self, real: u64) -> Reply {
        let Some(pace) = self.pace.filter(|_| self.host.lab.is_some() && !self.host.exited) else {
            return Reply::default();
        };
        self.pending_time += (real as f64 * pace) as u64;
        let due = self.pending_time / TICK * TICK;
        self.pending_time -= due;
        self.pass(due)
    }

    /// Lets `span` nanoseconds of virtual time pass at the prompt.
    pub fn pass(&mut self, span: u64) -> Reply {
        if span > 0 && self.host.lab.is_some() {
            if let Some(kind) = self.history.due_snapshot(self.host.now()) {
                self.history.push_snapshot(self.host.clone(), kind);
            }
            self.host.advance(span);
            self.reap_jobs();
        }
        self.reply()
    }

    /// Runs `wait DURATION`.
    pub(super) fn wait(&mut self, span: u64, words: &[&str]) {
        // Start the cluster before taking the snapshot: there is no earlier time to go back to.
        if let Err(error) = self.host.lab().map(|_| ()) {
            return self.host.note(&error);
        }
        let before = self.snapshot();
        self.add_to_history(&words.join(" "));
        if let Some(lab) = &mut self.host.lab {
            lab.log.reset_counts();
        }
        if self.host.tabs[self.host.active_tab].foreground.is_some() {
            self.switch_terminal();
        }
        if let Some(before) = &before {
            self.history.push_snapshot(before.clone(), SnapshotKind::Wait);
        }
        let mut remaining = span;
        loop {
            let (next, started) = (remaining.min(SNAPSHOT_INTERVAL), self.host.now());
            self.host.advance(next);
            self.reap_jobs();
            if self.recover_from_crash(before.as_ref()) {
                // The recovery has rolled this wait back, so its snapshots are stale.
                self.history.discard_mid_wait_snapshots();
                return;
            }
            remaining -= next;
            if remaining == 0 || self.host.now() == started {
                break;
            }
            if before.is_some() {
                self.history.push_snapshot(self.host.clone(), SnapshotKind::MidWait);
            }
        }
        self.host.status = 0;
    }

    pub(super) fn back(&mut self, by: Option<u64>) {
        let Some(by) = by else {
            return match self.history.undo_last() {
                Some(snapshot) => self.restore(snapshot),
                None => self.host.note("there is nothing to undo"),
            };
        };
        let target = self.host.now().saturating_sub(by);
        let Some(snapshot) = self.history.rewind_to_time(target) else {
            return self
                .host
                .note("the history does not reach back that far; `back` undoes one command at a time");
        };
        let (kind, line) = (snapshot.kind, snapshot.line.clone());
        let earlier = std::mem::replace(&mut self.host, *snapshot.host).rewound_to;
        // A command cannot be resumed in the middle, but a wait can end at any time.
        if kind != SnapshotKind::Command && self.host.now() < target {
            self.history.push_snapshot(self.host.clone(), kind);
            self.host.advance(target - self.host.now());
        }
        self.record_rewind(&line, earlier);
    }

    /// Undoes all commands from `number` on.
    pub(super) fn back_to(&mut self, number: u32) {
        match self.history.rewind_to_command(number) {
            Ok(Some(snapshot)) => self.restore(snapshot),
            Ok(None) => self.host.note("nothing has changed since then"),
            Err(error) => self.host.note(&error),
        }
    }

    fn restore(&mut self, snapshot: Snapshot) {
        let earlier = std::mem::replace(&mut self.host, *snapshot.host).rewound_to;
        self.record_rewind(&snapshot.line, earlier);
    }

    /// `earlier` is the time of a rewind that the front end has not taken yet.
    fn record_rewind(&mut self, before: &str, earlier: Option<f64>) {
        let now = self.host.lab.as_ref().map_or(0.0, |lab| lab.seconds());
        self.host.rewound_to = Some(earlier.map_or(now, |earlier| earlier.min(now)));
        self.host.note(&format!("back at {now:.1}s, before: {before}"));
    }

    /// Runs `pace 1x` or `pace off`. Without arguments, prints the current pace.
    pub(super) fn set_pace(&mut self, words: &[&str]) {
        let speed = |word: &str| word.trim_end_matches(['x', 'X']).parse::<f64>().ok();
        match words {
            [] => {}
            ["off" | "0" | "0x"] => self.pace = None,
            [word] if speed(word).is_some_and(|speed| speed > 0.0 && speed <= MAX_PACE) => {
                self.pace = speed(word)
            }
            _ => return self.host.note("pace expects a speed from 0.01x to 1000x, or off: pace 1x"),
        }
        self.pending_time = 0;
        match self.pace {
            Some(pace) => self
                .host
                .note(&format!("while you type, time passes at {pace}x; this has no effect in a script")),
            None => self.host.note("time passes only while commands run, and with `wait 10s`"),
        }
    }
}
