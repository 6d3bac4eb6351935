//! Time control in a session: `wait`, `pace` and `back`.

use super::history::{Moment, STOP, Then};
use super::{Reply, Shell};

/// Granularity at which time advances at the prompt, in nanoseconds.
const TICK: u64 = 10_000_000;
const FASTEST: f64 = 1_000.0;

impl Shell {
    /// Returns the virtual seconds that pass per real second at the prompt, or `None` if time is stopped
    /// there.
    pub fn pace(&self) -> Option<f64> {
        self.pace
    }

    /// Advances virtual time at the session's pace for `real` nanoseconds spent at the prompt.
    pub fn tick(&mut self, real: u64) -> Reply {
        let Some(pace) = self.pace.filter(|_| self.host.lab.is_some() && !self.host.left) else {
            return Reply::default();
        };
        self.owed += (real as f64 * pace) as u64;
        let due = self.owed / TICK * TICK;
        if due > 0 {
            self.owed -= due;
            if let Some(then) = self.past.stop(self.host.now()) {
                self.past.keep(self.host.clone(), then);
            }
            self.host.pass(due);
            self.sweep();
        }
        self.reply()
    }

    /// Runs `wait DURATION`.
    pub(super) fn wait(&mut self, span: u64, words: &[&str]) {
        // Start the cluster before taking the snapshot: there is no earlier time to go back to.
        if let Err(why) = self.host.lab().map(|_| ()) {
            return self.host.note(&why);
        }
        let before = self.host.clone();
        self.type_line(&words.join(" "));
        if let Some(lab) = &mut self.host.lab {
            lab.log.forget();
        }
        if self.host.tabs[self.host.here].front.is_some() {
            self.another_terminal();
        }
        self.past.keep(before.clone(), Then::Wait);
        let mut left = span;
        loop {
            let (next, began) = (left.min(STOP), self.host.now());
            self.host.pass(next);
            self.sweep();
            if self.is_broken(&before) {
                return;
            }
            left -= next;
            if left == 0 || self.host.now() == began {
                break;
            }
            self.past.keep(self.host.clone(), Then::Rest);
        }
        self.host.status = 0;
    }

    pub(super) fn back(&mut self, by: Option<u64>) {
        let Some(by) = by else {
            return match self.past.last() {
                Some(moment) => self.return_to(moment),
                None => self.host.note("there is nothing to undo"),
            };
        };
        let target = self.host.now().saturating_sub(by);
        let Some(moment) = self.past.at(target) else {
            return self
                .host
                .note("the history does not reach back that far; `back` undoes one command at a time");
        };
        let (then, line) = (moment.then, moment.line.clone());
        self.host = *moment.host;
        // A command cannot be resumed in the middle, but a wait can end at any time.
        if then != Then::Command && self.host.now() < target {
            self.past.keep(self.host.clone(), then);
            self.host.pass(target - self.host.now());
        }
        self.tell_where(&line);
    }

    /// Undoes all commands from `number` on.
    pub(super) fn back_to(&mut self, number: u32) {
        match self.past.before(number) {
            Ok(Some(moment)) => self.return_to(moment),
            Ok(None) => self.host.note("nothing has changed since then"),
            Err(why) => self.host.note(&why),
        }
    }

    fn return_to(&mut self, moment: Moment) {
        self.host = *moment.host;
        self.tell_where(&moment.line);
    }

    fn tell_where(&mut self, before: &str) {
        let now = self.host.lab.as_ref().map_or(0.0, |lab| lab.seconds());
        self.host.note(&format!("back at {now:.1}s, before: {before}"));
    }

    /// Runs `pace 1x` or `pace off`. Without arguments, prints the current pace.
    pub(super) fn set_pace(&mut self, words: &[&str]) {
        let speed = |word: &str| word.trim_end_matches(['x', 'X']).parse::<f64>().ok();
        match words {
            [] => {}
            ["off" | "0" | "0x"] => self.pace = None,
            [word] if speed(word).is_some_and(|speed| speed > 0.0 && speed <= FASTEST) => {
                self.pace = speed(word)
            }
            _ => return self.host.note("pace expects a speed from 0.01x to 1000x, or off: pace 1x"),
        }
        self.owed = 0;
        match self.pace {
            Some(pace) => self.host.note(&format!(
                "while you type, time passes at {pace}x; this has no effect in a script"
            )),
            None => self.host.note("time passes only while commands run, and with `wait 10s`"),
        }
    }
}
