//! Judges what a student has entered: whether it has succeeded, and whether it answers a prompt of the tab Type.
//!
//! The page's ticks and the rehearsal of `highwater learn` both use this, so a prompt that passes one passes the other.

use scenario::Pattern;

use super::{Reply, Shell};

/// A line or a pasted block that has been run.
#[derive(Clone, Debug)]
pub struct Entered {
    typed: String,
    /// The output, without the echo of pasted lines.
    pub printed: String,
    /// `None` if it has succeeded.
    pub failure: Option<CommandFailure>,
}

/// How a command has failed. One that fails silently, as grep does without a match, counts as a success.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandFailure {
    /// The exit status is not 0.
    Status,
    /// It has reported an error, although the exit status is 0. Kafka's console producer exits with 0 after a timeout,
    /// and `a; b` has the status of `b`.
    PrintedError,
}

/// Why a command does not do what its prompt says.
#[derive(Debug)]
pub enum PromptMiss<'a> {
    Lacks(&'a Pattern),
    Fails(CommandFailure),
}

impl Shell {
    /// Runs a typed line or a pasted sheet, as the page's terminal does. Only the lines of a sheet are echoed.
    pub fn enter(&mut self, text: &str) -> (Reply, Entered) {
        let is_sheet = text.trim_end().contains('\n');
        let (reply, failure) = self.judged(|shell| {
            shell.run_as_block(|shell| {
                if is_sheet { shell.paste(text) } else { shell.line(text.trim_end_matches(['\r', '\n'])) }
            })
        });

        let is_echo = |line: &&str| {
            let echoed = line.strip_prefix(['$', '>']).map(str::trim);
            is_sheet && echoed.is_some_and(|echoed| text.contains(echoed))
        };
        let printed: String = reply.text.split_inclusive('\n').filter(|line| !is_echo(line)).collect();
        let failure = failure.filter(|_| !printed.trim().is_empty());
        (reply, Entered { typed: text.to_owned(), printed, failure })
    }

    /// Calls `run`, and returns how the commands that it has started have failed.
    pub fn judged(&mut self, run: impl FnOnce(&mut Shell) -> Reply) -> (Reply, Option<CommandFailure>) {
        let earlier_errors = self.host.errors;
        let foreground = self.foreground_job();
        let background = Vec::from_iter(self.host.tasks.keys().copied().filter(|id| Some(*id) != foreground));
        self.host.jobs_with_errors.clear();
        let reply = run(self);

        // A command that still runs has no status yet.
        let has_bad_status = self.status() != 0 && self.foreground_job().is_none();
        let has_printed_error = self.host.errors > earlier_errors
            || self.host.jobs_with_errors.iter().any(|job| !background.contains(job));
        let failure = match (has_bad_status, has_printed_error) {
            (true, _) => Some(CommandFailure::Status),
            (false, true) => Some(CommandFailure::PrintedError),
            (false, false) => None,
        };
        (reply, failure)
    }
}

impl Entered {
    /// Checks the command of a prompt. It must print all of `prints` in their order, which is how a prompt says that it is
    /// meant to fail. Without patterns it must succeed.
    pub fn check<'a>(&self, prints: &'a [Pattern]) -> Result<(), PromptMiss<'a>> {
        if prints.is_empty() {
            return self.failure.map_or(Ok(()), |failure| Err(PromptMiss::Fails(failure)));
        }
        let find =
            |from, pattern: &'a Pattern| pattern.find(&self.printed, from).ok_or(PromptMiss::Lacks(pattern));
        prints.iter().try_fold(0, find).map(|_| ())
    }

    /// Returns true if this answers the prompt for `command`. Another command does too if it prints the prompt's patterns.
    pub fn answers(&self, command: &str, prints: &[Pattern]) -> bool {
        let command = squeezed(command);
        let is_meant = !prints.is_empty() || !command.is_empty() && squeezed(&self.typed).contains(&command);
        is_meant && self.check(prints).is_ok()
    }
}

/// Joins continued lines, and replaces each run of white space by one space.
fn squeezed(text: &str) -> String {
    Vec::from_iter(text.replace("\\\n", " ").split_whitespace()).join(" ")
}
