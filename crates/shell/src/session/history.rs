//! What was typed, with its numbers, and the host as it was before: the way back.

use std::fmt::Write;

use crate::host::Host;

/// So many commands can be taken back.
const MOST: usize = 60;
/// So many moments in the middle of waits are kept, so that going back there does not repeat a long wait.
const WAYS: usize = 24;
/// They are so far apart, in nanoseconds.
pub const STOP: u64 = 15_000_000_000;
/// So much of a command is shown.
const SHOWN: usize = 200;

/// The host as it was before a command.
#[derive(Clone)]
pub struct Moment {
    /// The number of the command.
    pub number: u32,
    /// As it was typed.
    pub line: String,
    /// The host.
    pub host: Box<Host>,
    /// What came then.
    pub then: Then,
}

/// What came after a moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Then {
    /// A command that did something.
    Command,
    /// A command that did nothing but let time pass.
    Wait,
    /// The rest of a wait.
    Rest,
    /// Time that passed while nobody typed.
    Pace,
}

/// A command that was typed.
#[derive(Clone, Debug)]
struct Typed {
    at: f64,
    line: String,
}

/// All that was typed, and what can be taken back of it.
#[derive(Clone, Default)]
pub struct Past {
    /// The first has the number 1.
    typed: Vec<Typed>,
    moments: Vec<Moment>,
    /// The last command that is too long ago.
    lost: u32,
}

impl Past {
    /// One more command, at so many seconds.
    pub fn type_line(&mut self, line: &str, at: f64) {
        self.typed.push(Typed { at, line: line.trim().to_owned() });
    }

    /// The number of the last command.
    fn number(&self) -> u32 {
        self.typed.len() as u32
    }

    /// Keeps the host as it was before the last command, or before time passed after it.
    pub fn keep(&mut self, mut host: Host, then: Then) {
        host.screen.clear();
        let is_way = |moment: &Moment| moment.then == Then::Rest;
        while self.moments.iter().filter(|moment| !is_way(moment)).count() >= MOST {
            self.lost = self.moments.remove(0).number;
        }
        if self.moments.iter().filter(|moment| is_way(moment)).count() == WAYS {
            // The longer ago, the farther apart.
            let mut number = 0;
            self.moments.retain(|moment| {
                number += u32::from(is_way(moment));
                !is_way(moment) || number % 2 == 0
            });
        }
        let line = self.typed.last().map_or(String::new(), |typed| typed.line.clone());
        self.moments.push(Moment { number: self.number(), line, host: Box::new(host), then });
    }

    /// What to keep of a moment at which time passes and nobody types: nothing, if the last stop is near.
    pub fn stop(&self, now: u64) -> Option<Then> {
        match self.moments.last() {
            Some(moment) if matches!(moment.then, Then::Pace | Then::Rest) => {
                (now >= moment.host.now() + STOP).then_some(Then::Rest)
            }
            _ => Some(Then::Pace),
        }
    }

    /// The moment before the last command; from here on there was neither.
    pub fn last(&mut self) -> Option<Moment> {
        while self.moments.last().is_some_and(|moment| matches!(moment.then, Then::Pace | Then::Rest)) {
            self.moments.pop();
        }
        let moment = self.moments.pop()?;
        self.typed.truncate(moment.number as usize - 1);
        Some(moment)
    }

    /// The moment before a command with this number; nothing, if nothing has changed since.
    pub fn before(&mut self, number: u32) -> Result<Option<Moment>, String> {
        if number == 0 || number > self.number() {
            return Err(format!("there is no command {number}: `history` lists them"));
        }
        if number <= self.lost {
            let first = self.lost + 1;
            return Err(format!(
                "command {number} is too long ago; the first that you can go back to is {first}"
            ));
        }
        let at = self.moments.iter().position(|moment| moment.number >= number);
        let moment = at.map(|at| self.moments.drain(at..).next().expect("it is there"));
        self.typed.truncate(number as usize - 1);
        Ok(moment)
    }

    /// The last moment that was not later than this, in nanoseconds.
    pub fn at(&mut self, time: u64) -> Option<Moment> {
        let was = |moment: &Moment| moment.host.lab.is_some() && moment.host.now() <= time;
        let at = self.moments.iter().rposition(was)?;
        let moment = self.moments.drain(at..).next()?;
        // Whoever goes back into the middle of a wait has typed it.
        let typed = if moment.then == Then::Command { moment.number - 1 } else { moment.number };
        self.typed.truncate(typed as usize);
        Some(moment)
    }

    /// What the shell's own `history` prints.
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
