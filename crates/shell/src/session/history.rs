//! Command history, and the snapshots of the host that `back` restores.

use std::fmt::Write;

use crate::host::Host;

/// Maximum number of commands that can be undone.
const MOST: usize = 60;
/// Maximum number of snapshots within waits. They keep `back` from having to repeat a long wait.
const WAYS: usize = 24;
/// Interval between snapshots within a wait, in nanoseconds.
pub const STOP: u64 = 15_000_000_000;
/// Maximum number of characters of a command that `history` shows.
const SHOWN: usize = 200;

/// The state of the host before a command or a stretch of time.
#[derive(Clone)]
pub struct Moment {
    /// The command's number in the history.
    pub number: u32,
    /// The command line as typed.
    pub line: String,
    pub host: Box<Host>,
    pub then: Then,
}

/// The activity that followed a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Then {
    /// A command that changed something.
    Command,
    /// A command that only advanced time.
    Wait,
    /// The remainder of a wait.
    Rest,
    /// Time that passed at the prompt because of `pace`.
    Pace,
}

/// An entry of the command history.
#[derive(Clone, Debug)]
struct Typed {
    at: f64,
    line: String,
}

/// The typed commands, and snapshots for undoing the most recent ones.
#[derive(Clone, Default)]
pub struct Past {
    /// Commands are numbered from 1.
    typed: Vec<Typed>,
    moments: Vec<Moment>,
    /// Number of the last command whose snapshot was discarded.
    lost: u32,
}

impl Past {
    /// Appends a command that was typed at `at` virtual seconds.
    pub fn type_line(&mut self, line: &str, at: f64) {
        self.typed.push(Typed { at, line: line.trim().to_owned() });
    }

    /// Returns the number of the last command.
    fn number(&self) -> u32 {
        self.typed.len() as u32
    }

    /// Stores a snapshot of the host from before the last command, or from before time advanced after it.
    pub fn keep(&mut self, mut host: Host, then: Then) {
        host.screen.clear();
        let is_way = |moment: &Moment| moment.then == Then::Rest;
        while self.moments.iter().filter(|moment| !is_way(moment)).count() >= MOST {
            self.lost = self.moments.remove(0).number;
        }
        if self.moments.iter().filter(|moment| is_way(moment)).count() == WAYS {
            // Drop every other one, so that older snapshots are further apart.
            let mut number = 0;
            self.moments.retain(|moment| {
                number += u32::from(is_way(moment));
                !is_way(moment) || number % 2 == 0
            });
        }
        let line = self.typed.last().map_or(String::new(), |typed| typed.line.clone());
        self.moments.push(Moment { number: self.number(), line, host: Box::new(host), then });
    }

    /// Returns the kind of snapshot to take when time passes at the prompt, or `None` if the last snapshot is
    /// recent enough.
    pub fn stop(&self, now: u64) -> Option<Then> {
        match self.moments.last() {
            Some(moment) if matches!(moment.then, Then::Pace | Then::Rest) => {
                (now >= moment.host.now() + STOP).then_some(Then::Rest)
            }
            _ => Some(Then::Pace),
        }
    }

    /// Removes the last command and returns the snapshot from before it.
    pub fn last(&mut self) -> Option<Moment> {
        while self.moments.last().is_some_and(|moment| matches!(moment.then, Then::Pace | Then::Rest)) {
            self.moments.pop();
        }
        let moment = self.moments.pop()?;
        self.typed.truncate(moment.number as usize - 1);
        Some(moment)
    }

    /// Removes the commands from `number` on and returns the snapshot from before them, or `None` if they
    /// changed nothing.
    pub fn before(&mut self, number: u32) -> Result<Option<Moment>, String> {
        if number == 0 || number > self.number() {
            return Err(format!("there is no command {number}: `history` lists them"));
        }
        if number <= self.lost {
            let first = self.lost + 1;
            return Err(format!(
                "command {number} is too old; the earliest command you can go back to is {first}"
            ));
        }
        let at = self.moments.iter().position(|moment| moment.number >= number);
        let moment = at.map(|at| self.moments.drain(at..).next().expect("`position` returned a valid index"));
        self.typed.truncate(number as usize - 1);
        Ok(moment)
    }

    /// Rewinds to the last snapshot taken at or before `time`, in nanoseconds, and returns it.
    pub fn at(&mut self, time: u64) -> Option<Moment> {
        let was = |moment: &Moment| moment.host.lab.is_some() && moment.host.now() <= time;
        let at = self.moments.iter().rposition(was)?;
        let moment = self.moments.drain(at..).next()?;
        // A wait stays in the history when going back into the middle of it.
        let typed = if moment.then == Then::Command { moment.number - 1 } else { moment.number };
        self.typed.truncate(typed as usize);
        Some(moment)
    }

    /// Renders the output of the `history` command.
    pub fn history(&self) -> String {
        let mut text = String::new();
        for (number, Typed { at, line }) in (1..).zip(&self.typed) {
            let first = line.lines().next().unwrap_or_default();
            let mut shown: String = first.chars().take(SHOWN).collect();
            if shown.len() < line.len() {
                shown.push_str(" …");
            }
            let _ = writeln!(text, "{number:5}  {:>9}  {shown}", format!("{at:.1}s"));
        }
        text
    }
}
