//! The verbs of steps. Each has one home: its type, what a file may say, and how that is read. What a verb does is in
//! `runner::verbs`.

pub(super) mod chaos;
mod clock;
pub(super) mod command;
mod disks;
pub(super) mod expect;
mod network;
mod processes;
mod repeat;

pub use chaos::{Chaos, ChaosKind, Keep};
pub use clock::Clock;
pub use command::{Command, Pattern, Typed, tools};
pub use disks::{DiskFault, Restore, Snapshot, Source};
pub use expect::{Expect, ExpectField, Quantile, Subject, Want};
pub use network::{Cut, Heal, Link, NamesFault};
pub use repeat::Repeat;
pub use reports::VerbKind;

use super::names::Names;
use super::shape::{Field, Shape, opt};
use super::tree::Tree;
use super::{Duration, DurationRange, Unsynced, Who};
use crate::problem::Problem;

/// What a step does.
#[derive(Clone, Debug, PartialEq)]
pub enum Verb {
    /// Let virtual time pass.
    Wait(DurationRange),
    /// Run a kafka-* command.
    Command(Box<Command>),
    /// Write to the standard input of a command in the background.
    Type(Typed),
    /// kill -9
    Kill(Vec<Who>),
    /// SIGTERM; whether the step waits until the process has ended.
    Stop(Vec<Who>, bool),
    /// The page cache is lost.
    PowerOff(Vec<Who>, Unsynced),
    /// SIGSTOP
    Pause(Vec<Who>),
    /// SIGCONT
    Resume(Vec<Who>),
    /// A new process.
    Start(Vec<Who>),
    /// A new, empty disk.
    Wipe(Who),
    /// Saves the content of a node's disk under a name.
    Snapshot(Snapshot),
    /// A disk with saved or copied content.
    Restore(Restore),
    /// A cut.
    Cut(Cut),
    /// The end of a cut.
    Heal(Heal),
    /// Connections between two sets break.
    Reset(Cut),
    /// A link's settings.
    Link(Link),
    /// Name resolution.
    Names(NamesFault),
    /// A disk fault.
    Disk(DiskFault),
    /// A wall clock.
    Clock(Clock),
    /// Random faults.
    Chaos(Box<Chaos>),
    /// What must hold.
    Expect(Box<Expect>),
    /// Repeated steps.
    Repeat(Repeat),
}

impl Verb {
    /// Returns the verb without its arguments.
    pub fn kind(&self) -> VerbKind {
        match self {
            Verb::Wait(_) => VerbKind::Wait,
            Verb::Command(_) => VerbKind::Command,
            Verb::Type(_) => VerbKind::Type,
            Verb::Kill(_) => VerbKind::Kill,
            Verb::Stop(..) => VerbKind::Stop,
            Verb::PowerOff(..) => VerbKind::PowerOff,
            Verb::Pause(_) => VerbKind::Pause,
            Verb::Resume(_) => VerbKind::Resume,
            Verb::Start(_) => VerbKind::Start,
            Verb::Wipe(_) => VerbKind::Wipe,
            Verb::Snapshot(_) => VerbKind::Snapshot,
            Verb::Restore(_) => VerbKind::Restore,
            Verb::Cut(_) => VerbKind::Cut,
            Verb::Reset(_) => VerbKind::Reset,
            Verb::Heal(_) => VerbKind::Heal,
            Verb::Link(_) => VerbKind::Link,
            Verb::Names(_) => VerbKind::Names,
            Verb::Disk(_) => VerbKind::Disk,
            Verb::Clock(_) => VerbKind::Clock,
            Verb::Chaos(_) => VerbKind::Chaos,
            Verb::Expect(_) => VerbKind::Expect,
            Verb::Repeat(_) => VerbKind::Repeat,
        }
    }

    /// The word in the file.
    pub fn word(&self) -> &'static str {
        self.kind().word()
    }

    /// Returns the command line, if this is a `command`.
    pub fn command_line(&self) -> Option<&str> {
        if let Verb::Command(command) = self { Some(&command.line) } else { None }
    }

    /// Returns the time limit of an `expect`, if it has one.
    pub fn within_mut(&mut self) -> Option<&mut Duration> {
        if let Verb::Expect(expect) = self { expect.within.as_mut() } else { None }
    }
}

/// A verb as a file has it.
pub struct Form {
    /// Its word, its value, and what it does.
    key: Field,
    /// Keys that may stand beside it, besides those that every step takes.
    pub(super) beside: &'static [&'static str],
    pub(super) read: fn(&Written<'_>, &mut Names<'_>) -> Result<Verb, Problem>,
}

impl Form {
    /// The word in the file.
    pub fn word(&self) -> &'static str {
        self.key.name
    }
}

/// A verb in a file, about to be read.
pub(super) struct Written<'a> {
    /// What stands behind its word.
    pub value: &'a Tree,
    /// The whole step.
    pub step: &'a Tree,
    /// The variant for which the file is read.
    pub variant: Option<&'a str>,
}

/// All verbs, in the order of the manual.
pub static VERBS: [&Form; 22] = [
    &processes::WAIT,
    &command::COMMAND,
    &command::TYPE,
    &processes::KILL,
    &processes::STOP,
    &processes::POWER_OFF,
    &processes::PAUSE,
    &processes::RESUME,
    &processes::START,
    &disks::WIPE,
    &disks::SNAPSHOT,
    &disks::RESTORE,
    &network::CUT,
    &network::RESET,
    &network::HEAL,
    &network::LINK,
    &network::NAMES,
    &disks::DISK,
    &clock::CLOCK,
    &chaos::CHAOS,
    &expect::EXPECT,
    &repeat::REPEAT,
];

const COVERED: Field = opt(
    "covered",
    Shape::Bool,
    "power_off, wipe, restore: with true, the loss excuses no violation if enough other nodes \
     hold the lost data at that moment. Default: false.",
);

/// The keys of a step: the verbs, those that every step takes, and those that belong to some verbs.
pub(super) const fn keys<const ALL: usize>(verbs: [Field; 22], common: &[Field]) -> [Field; ALL] {
    let beside: [&[Field]; 6] =
        [&verbs, common, &expect::BESIDE, &command::BESIDE, &processes::BESIDE, &[COVERED]];
    let mut keys = [COVERED; ALL];
    let (mut at, mut part) = (0, 0);
    while part < beside.len() {
        let mut i = 0;
        while i < beside[part].len() {
            keys[at] = beside[part][i];
            (at, i) = (at + 1, i + 1);
        }
        part += 1;
    }
    assert!(at == ALL, "every key has its place");
    keys
}

/// The verbs' own keys.
pub(super) static VERB_KEYS: [Field; 22] = {
    let mut keys = [COVERED; 22];
    let mut at = 0;
    while at < keys.len() {
        keys[at] = VERBS[at].key;
        at += 1;
    }
    keys
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verb_kinds_match_the_format_in_order() {
        let kinds: Vec<&str> = VerbKind::ALL.iter().map(|kind| kind.word()).collect();
        assert_eq!(kinds, VERBS.map(Form::word));
    }
}
