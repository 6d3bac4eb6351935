//! The verbs of steps. Each verb's type, schema and parser are defined together. `runner::steps` executes
//! them.

pub(crate) mod chaos;
mod clock;
pub(crate) mod command;
mod disks;
pub(crate) mod expect;
mod intercept;
mod members;
mod network;
mod processes;
mod repeat;
mod roll;
pub(crate) mod send;
pub(crate) mod show;

pub use account::VerbKind;
pub use chaos::{Chaos, Keep};
pub use clock::Clock;
pub use command::{Command, Pattern, TypedInput, tools};
pub use disks::{DiskFault, Restore, RestoreSource, Snapshot};
pub(crate) use disks::{cluster_id, disk_fault_word};
pub use expect::Expect;
pub use intercept::Intercept;
pub use members::RemoveMember;
pub use network::{Cut, Heal, Link, NamesFault};
pub use repeat::Repeat;
pub use roll::{Roll, RollUntil};
pub use send::{Acks, NamedMessage, SendStep};

use super::names::Names;
use crate::diagnostic::Diagnostic;
use crate::syntax::schema::{Field, Schema, opt};
use crate::syntax::tree::Tree;
use crate::{DurationRange, Target, Unsynced};

/// The action of a step.
#[derive(Clone, Debug, PartialEq)]
pub enum Verb {
    /// Advances virtual time.
    Wait(DurationRange),
    /// Runs a kafka-* command.
    Command(Box<Command>),
    /// Writes to the standard input of a background command.
    Type(TypedInput),
    /// Sends messages with names.
    Send(SendStep),
    /// kill -9
    Kill(Vec<Target>),
    /// SIGTERM. The flag is true if the step waits for the process to exit.
    Stop(Vec<Target>, bool),
    /// Cuts the power, so that the page cache is lost.
    PowerOff(Vec<Target>, Unsynced),
    /// SIGSTOP
    Pause(Vec<Target>),
    /// SIGCONT
    Resume(Vec<Target>),
    /// Starts a new incarnation of a process.
    Start(Vec<Target>),
    /// Restarts processes one after the other.
    Roll(Box<Roll>),
    /// Replaces a node's disk with an empty one.
    Wipe(Target),
    /// Saves the content of a node's disk under a name.
    Snapshot(Snapshot),
    /// Replaces a node's disk with saved or copied content.
    Restore(Restore),
    /// Partitions the network.
    Cut(Cut),
    /// Ends a network partition, or all faults.
    Heal(Heal),
    /// Resets the connections between two sets of hosts.
    Reset(Cut),
    /// Changes the settings of links.
    Link(Link),
    /// Starts or ends a DNS failure.
    Names(NamesFault),
    /// Starts a fault on single requests.
    Intercept(Box<Intercept>),
    /// Ends the intercept with this name.
    Release(String),
    /// Removes members from a consumer group.
    RemoveMember(RemoveMember),
    /// Starts or ends a disk fault.
    Disk(DiskFault),
    /// Changes a wall clock.
    Clock(Clock),
    /// Injects random faults.
    Chaos(Box<Chaos>),
    /// Checks a condition.
    Expect(Box<Expect>),
    /// A stop of a lesson, with its headline.
    Show(String),
    /// Repeats steps.
    Repeat(Repeat),
}

impl Verb {
    /// Returns true if the step begins a fault. Some verbs of faults can also end them.
    pub fn injects_fault(&self) -> bool {
        match self {
            Verb::Link(link) => link.settings.is_some(),
            Verb::Names(fault) => !fault.resolved,
            Verb::Disk(fault) => fault.fault.is_some() || fault.size.is_some(),
            Verb::Clock(clock) => clock.step.is_some() || clock.drift_ppm.is_some(),
            other => other.kind().is_fault(),
        }
    }

    pub fn as_wait(&self) -> Option<DurationRange> {
        if let Verb::Wait(duration) = self { Some(*duration) } else { None }
    }

    pub fn as_command(&self) -> Option<&Command> {
        if let Verb::Command(command) = self { Some(command) } else { None }
    }

    pub fn as_expect(&self) -> Option<&Expect> {
        if let Verb::Expect(expect) = self { Some(expect) } else { None }
    }

    pub fn as_repeat(&self) -> Option<&Repeat> {
        if let Verb::Repeat(repeat) = self { Some(repeat) } else { None }
    }

    /// Returns the processes that this step ends, in order or not.
    pub fn ended_targets(&self) -> &[Target] {
        match self {
            Verb::Kill(targets) | Verb::Stop(targets, _) | Verb::PowerOff(targets, _) => targets,
            _ => &[],
        }
    }

    /// Returns the processes that this step starts.
    pub fn started_targets(&self) -> &[Target] {
        match self {
            Verb::Start(targets) => targets,
            Verb::Roll(roll) => &roll.targets,
            _ => &[],
        }
    }

    /// Returns the verb without its arguments.
    pub fn kind(&self) -> VerbKind {
        match self {
            Verb::Wait(_) => VerbKind::Wait,
            Verb::Command(_) => VerbKind::Command,
            Verb::Type(_) => VerbKind::Type,
            Verb::Send(_) => VerbKind::Send,
            Verb::Kill(_) => VerbKind::Kill,
            Verb::Stop(..) => VerbKind::Stop,
            Verb::PowerOff(..) => VerbKind::PowerOff,
            Verb::Pause(_) => VerbKind::Pause,
            Verb::Resume(_) => VerbKind::Resume,
            Verb::Start(_) => VerbKind::Start,
            Verb::Roll(_) => VerbKind::Roll,
            Verb::Wipe(_) => VerbKind::Wipe,
            Verb::Snapshot(_) => VerbKind::Snapshot,
            Verb::Restore(_) => VerbKind::Restore,
            Verb::Cut(_) => VerbKind::Cut,
            Verb::Reset(_) => VerbKind::Reset,
            Verb::Heal(_) => VerbKind::Heal,
            Verb::Link(_) => VerbKind::Link,
            Verb::Names(_) => VerbKind::Names,
            Verb::Intercept(_) => VerbKind::Intercept,
            Verb::Release(_) => VerbKind::Release,
            Verb::RemoveMember(_) => VerbKind::RemoveMember,
            Verb::Disk(_) => VerbKind::Disk,
            Verb::Clock(_) => VerbKind::Clock,
            Verb::Chaos(_) => VerbKind::Chaos,
            Verb::Expect(_) => VerbKind::Expect,
            Verb::Show(_) => VerbKind::Show,
            Verb::Repeat(_) => VerbKind::Repeat,
        }
    }

    /// Returns the verb's key in scenario files.
    pub fn word(&self) -> &'static str {
        self.kind().word()
    }

    /// Returns the command line, if this is a `command`.
    pub fn command_line(&self) -> Option<&str> {
        if let Verb::Command(command) = self { Some(&command.line) } else { None }
    }
}

/// The syntax of a verb in scenario files.
pub struct VerbSpec {
    /// The verb's key, with the schema of its value and its documentation.
    key: Field,
    /// Keys that can accompany the verb, in addition to those that every step accepts.
    pub(crate) extra_keys: &'static [&'static str],
    pub(crate) parse: fn(&VerbInput<'_>, &mut Names<'_>) -> Result<Verb, Diagnostic>,
}

impl VerbSpec {
    /// Returns the verb's key in scenario files.
    pub fn word(&self) -> &'static str {
        self.key.name
    }
}

/// Input to a verb's parser.
pub(crate) struct VerbInput<'a> {
    /// Value of the verb's key.
    pub value: &'a Tree,
    /// The enclosing step.
    pub step: &'a Tree,
    /// The variant that is being built.
    pub variant: Option<&'a str>,
}

/// All verbs, in the order of the manual.
pub static VERBS: [&VerbSpec; 28] = [
    &processes::WAIT,
    &command::COMMAND,
    &command::TYPE,
    &send::SEND,
    &processes::KILL,
    &processes::STOP,
    &processes::POWER_OFF,
    &processes::PAUSE,
    &processes::RESUME,
    &processes::START,
    &roll::ROLL,
    &disks::WIPE,
    &disks::SNAPSHOT,
    &disks::RESTORE,
    &network::CUT,
    &network::RESET,
    &network::HEAL,
    &network::LINK,
    &network::NAMES,
    &intercept::INTERCEPT,
    &intercept::RELEASE,
    &members::REMOVE_MEMBER,
    &disks::DISK,
    &clock::CLOCK,
    &chaos::CHAOS,
    &expect::EXPECT,
    &show::SHOW,
    &repeat::REPEAT,
];

const COVERED: Field = opt(
    "covered",
    Schema::Bool,
    "power_off, wipe, restore: Kafka may lose messages when a disk loses data, so such a loss is normally \
     not a broken guarantee. If true, Highwater checks at this step whether [enough other \
     nodes](../faults.md#require-that-kafka-survives-a-lost-disk) have the data. If they do, a loss that this \
     step causes fails the run. Default: `false`.",
);

/// Concatenates the keys of a step: the verbs, the keys that every step accepts, and the keys of particular
/// verbs.
pub(crate) const fn keys<const ALL: usize>(verbs: [Field; 28], common: &[Field]) -> [Field; ALL] {
    let groups: [&[Field]; 11] = [
        &verbs,
        common,
        &expect::EXTRA_KEYS,
        &command::EXTRA_KEYS,
        &send::EXTRA_KEYS,
        &show::EXTRA_KEYS,
        &processes::EXTRA_KEYS,
        &roll::EXTRA_KEYS,
        &[COVERED, disks::CLUSTER_ID, super::addresses::STEP_KEY, super::kafka_versions::STEP_KEY],
        &super::placement::STEP_KEYS,
        &super::setting_changes::STEP_KEYS,
    ];
    let mut keys = [COVERED; ALL];
    let (mut index, mut part) = (0, 0);
    while part < groups.len() {
        let mut i = 0;
        while i < groups[part].len() {
            keys[index] = groups[part][i];
            (index, i) = (index + 1, i + 1);
        }
        part += 1;
    }
    assert!(index == ALL, "ALL must equal the total number of keys");
    keys
}

/// The key of each verb.
pub(crate) static VERB_KEYS: [Field; 28] = {
    let mut keys = [COVERED; 28];
    let mut index = 0;
    while index < keys.len() {
        keys[index] = VERBS[index].key;
        index += 1;
    }
    keys
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verb_kinds_match_the_format_in_order() {
        let kinds: Vec<&str> = VerbKind::ALL.iter().map(|kind| kind.word()).collect();
        assert_eq!(kinds, VERBS.map(VerbSpec::word));
    }
}
