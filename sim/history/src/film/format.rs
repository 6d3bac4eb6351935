//! The document of a film, for writing and for reading. `docs/schemas/film.schema.json` describes it, and
//! `page/src/film/format.ts` reads it.
//!
//! The names of the fields are a public interface. `None` is written as `null` unless a field says otherwise.
//! Keys that earlier builds did not write are optional, and those that only the page needs are not read.

use std::collections::BTreeMap;

use broker_core::event::ConfigResource;
pub use checkers::handling::{Action, DependencyFault};
pub use checkers::mistake::Mistake;
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};

pub use super::mechanism::format::{AcksChange, FilmCause, FilmHold, FilmTimer, FilmWait, OffsetsPartition};
pub use super::read::FilmError;
pub use super::table::Columns;

/// The format version. Incremented when a reader of earlier films would misread a new one.
pub const FORMAT: u64 = 1;

/// Microseconds since step 0 started.
pub type Micros = i64;

#[derive(Debug, Serialize, Deserialize)]
pub struct Document {
    pub film: u64,
    #[serde(skip_deserializing)]
    pub program: String,
    pub scenario: Scenario,
    pub digest: String,
    /// The version of Apache Kafka that the nodes ran, and the checkers that could not judge them, as in `run --json`.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub kafka: Value,
    pub verdict: String,
    /// The first words of the terminal's last line, such as `NOT RECOVERED`.
    #[serde(skip_deserializing)]
    pub verdict_label: &'static str,
    /// The rest of that line, with the separator.
    #[serde(skip_deserializing)]
    pub verdict_text: String,
    pub why: Option<String>,
    /// The proof for an unmet expectation or a cluster that did not recover, as in `run --json`.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub proof: Value,
    /// The comparison with the original run, as in `run --json`.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub what_if: Value,
    #[serde(skip_deserializing)]
    pub reproduce: String,
    pub end: Micros,
    pub processes: Vec<String>,
    #[serde(skip_deserializing, skip_serializing_if = "Vec::is_empty")]
    pub clusters: Vec<String>,
    pub nodes: Vec<Node>,
    pub clients: Vec<Client>,
    pub groups: Vec<String>,
    pub partitions: Vec<Partition>,
    #[serde(skip_deserializing)]
    pub fates: &'static [&'static str],
    /// The names of requests, by API key.
    #[serde(skip_deserializing)]
    pub apis: Map<String, Value>,
    /// This and the next three are parts of the document of `run --json`, whose format `reports::json` defines.
    pub results: Map<String, Value>,
    #[serde(default)]
    pub steps: Vec<Value>,
    #[serde(default)]
    pub findings: Vec<Value>,
    pub violations: Vec<Value>,
    #[serde(default)]
    pub outages: Vec<Outage>,
    pub facts: Vec<Fact>,
    #[serde(default)]
    pub losses: Vec<Loss>,
    pub appends: Columns,
    pub ends: Columns,
    pub starts: Columns,
    pub watermarks: Columns,
    pub reads: Columns,
    pub commits: Columns,
    pub markers: Columns,
    pub transactional: Option<Columns>,
    pub processing: Option<Columns>,
    pub messages: Columns,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<MessageName>,
    pub frames: Columns,
    pub links: Option<Vec<Link>>,
    #[serde(default)]
    pub faults: Vec<HostFault>,
    #[serde(default)]
    pub voters: Vec<Voters>,
    /// The `acks` of each command that produces, by process.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub command_acks: BTreeMap<String, String>,
    #[serde(default)]
    pub texts: Vec<String>,
    pub errors: Option<Columns>,
    pub resends: Option<Columns>,
    #[serde(skip_deserializing)]
    pub positions: Columns,
    pub coordinators: Option<Columns>,
    pub removed_commits: Option<Columns>,
    #[serde(default)]
    pub records: Columns,
    pub compactions: Option<Columns>,
    pub offline: Option<Columns>,
    pub fetch_errors: Option<Columns>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub traces: Vec<Trace>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub intercepts: Vec<Intercept>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub timers: Vec<FilmTimer>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waits: Vec<FilmWait>,
    #[serde(skip_deserializing, skip_serializing_if = "Vec::is_empty")]
    pub holds: Vec<FilmHold>,
    #[serde(skip_deserializing, skip_serializing_if = "Vec::is_empty")]
    pub offsets_partitions: Vec<OffsetsPartition>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub flushed: Option<Columns>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub acks_changes: Vec<AcksChange>,
    /// For each violation about a repeated or misplaced record: its index, and the time at which that was written.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub appended: Vec<(usize, Micros)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub focus: Option<Focus>,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub output: Option<Output>,
    /// Tells whether a film that was read has a story. That is derived from this document, and inserted into its text.
    #[serde(skip_serializing)]
    pub story: Option<IgnoredAny>,
    /// Likewise.
    #[serde(skip_serializing)]
    pub replica_states: Option<IgnoredAny>,
    /// Likewise.
    #[serde(skip_serializing)]
    pub loss_times: Option<IgnoredAny>,
    /// Written last, so a truncated film lacks it.
    pub complete: bool,
}

impl Document {
    /// Writes one JSON object on one line.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("all keys of a film are strings") + "\n"
    }

    /// Returns true if the film shows real nodes.
    pub fn is_live(&self) -> bool {
        self.digest.is_empty()
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Scenario {
    #[serde(skip_deserializing)]
    pub name: String,
    pub title: String,
    #[serde(skip_deserializing)]
    pub about: Option<String>,
    #[serde(skip_deserializing)]
    pub variant: Option<String>,
    pub seed: u64,
    #[serde(skip_deserializing)]
    pub set: Vec<String>,
    #[serde(skip_deserializing)]
    pub text: String,
    /// The file with its variant and `set` applied, if `set` has a setting by its name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub changed_text: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub targets_coordinator: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Node {
    pub name: String,
    pub id: i32,
    pub roles: Vec<String>,
    pub rack: Option<String>,
    /// Empty, here and below, if the scenario has no `clusters`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster: String,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Client {
    pub name: String,
    pub kind: String,
    pub processes: Vec<String>,
    pub group: Option<String>,
    pub topics: Vec<String>,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub acks: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub isolation: Option<String>,
    #[serde(skip_deserializing, skip_serializing_if = "String::is_empty")]
    pub cluster: String,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Partition {
    pub topic: String,
    pub partition: i32,
    #[serde(skip_deserializing)]
    pub replicas: Vec<i32>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster: String,
}

/// The name and the key of a message that has a name of its own. `process` and `number` are as in the table `messages`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MessageName {
    pub process: u32,
    pub number: u64,
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
}

/// An outage of the report. A film without `findings` has only the worst of those that have one cause.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Outage {
    pub from: Micros,
    pub to: Micros,
    pub summary: String,
    pub causes: Vec<String>,
    pub remedy: Option<String>,
    pub client: String,
    pub partitions: Vec<String>,
    /// The messages that failed, or whose outcome is unknown.
    pub unsuccessful: u64,
    /// The middle of the phase that `causes` explain.
    pub explained_at: Option<Micros>,
    /// As in `run --json`.
    pub proof: Value,
    /// As in `run --json`.
    pub tried: Value,
}

/// What a program did with the first message of a finding. See [`checkers::handling::Handling`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Trace {
    pub violation: usize,
    pub mistake: Mistake,
    pub message: Option<String>,
    pub partition: usize,
    pub offset: Option<i64>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub partial: bool,
    pub steps: Vec<TraceStep>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TraceStep {
    pub at: Micros,
    pub process: String,
    pub action: Action,
}

/// The lines that programs have printed.
#[derive(Debug, Serialize)]
pub struct Output {
    /// A row for each line. `stream` is 1 for standard output, and 2 for standard error.
    pub table: Columns,
    pub lines: Vec<String>,
    /// The number of later lines that were not kept.
    pub omitted: u64,
}

/// The time from the first to the last request of a process that an intercept has harmed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Intercept {
    /// The fact of its step.
    pub fact: usize,
    pub process: String,
    pub api: String,
    pub since: Micros,
    pub until: Micros,
}

/// What an unmet expectation, a broken invariant or the finding of an audit, is about.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Focus {
    pub kind: FocusKind,
    /// For a quorum, the name of its cluster.
    pub name: String,
    /// The harms that would explain it, the worst first.
    pub harms: Vec<Harm>,
    /// The expectation, and the state that was found.
    pub unmet: Option<(String, String)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FocusKind {
    Partition,
    Topic,
    Client,
    Group,
    Quorum,
    #[serde(other)]
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Harm {
    /// One of the scenario's own invariants is broken.
    Invariant,
    Loss,
    Missed,
    Reprocessed,
    Duplicate,
    Outage,
    #[serde(other)]
    Other,
}

/// Why a partition has lost the messages that were `acknowledged` from a time on.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Loss {
    pub partition: usize,
    pub acknowledged: Micros,
    /// The facts of the steps that reruns have shown to cause it.
    pub causes: Vec<usize>,
    /// Whether the leader that lacked them won an unclean election.
    pub unclean: bool,
}

/// A fault of all links from the hosts `from` to the hosts `to`, and back unless it is `one_way`.
#[derive(Debug, Serialize, Deserialize)]
pub struct Link {
    pub kind: String,
    pub from: Vec<String>,
    pub to: Vec<String>,
    pub one_way: bool,
    pub since: Micros,
    pub until: Option<Micros>,
}

impl Link {
    pub fn holds_at(&self, at: Micros) -> bool {
        self.since <= at && self.until.is_none_or(|until| at < until)
    }

    /// Returns the start, and the end if it has one.
    pub fn bounds(&self) -> impl Iterator<Item = Micros> + use<> {
        std::iter::once(self.since).chain(self.until)
    }
}

/// A fault of a disk or a clock.
#[derive(Debug, Serialize, Deserialize)]
pub struct HostFault {
    pub process: String,
    #[serde(skip_deserializing)]
    pub kind: &'static str,
    #[serde(rename = "text")]
    pub fault: Fault,
    pub since: Micros,
    pub until: Option<Micros>,
}

/// What is wrong with a disk or a clock. Films have these words, so they cannot change.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    strum::IntoStaticStr,
    strum::EnumString,
)]
#[serde(into = "&str", from = "String")]
pub enum Fault {
    #[strum(to_string = "disk errors")]
    DiskErrors,
    #[strum(to_string = "disk full")]
    DiskFull,
    #[strum(to_string = "disk offline")]
    DiskOffline,
    #[strum(to_string = "disk skips syncs")]
    DiskSkipsSyncs,
    #[strum(to_string = "slow disk")]
    SlowDisk,
    #[strum(to_string = "wrong clock")]
    WrongClock,
}

impl From<String> for Fault {
    fn from(text: String) -> Fault {
        // A later build may have more faults of disks.
        text.parse().unwrap_or(Fault::DiskErrors)
    }
}

impl HostFault {
    pub fn holds_at(&self, at: Micros) -> bool {
        self.since <= at && self.until.is_none_or(|until| at < until)
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Voters {
    pub at: Micros,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster: String,
    pub voters: Vec<i32>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Fact {
    pub at: Micros,
    #[serde(flatten)]
    pub kind: Kind,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub who: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<usize>,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub frame: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub tone: Option<&'static str>,
}

impl Fact {
    /// Returns its line of the timeline, or "" if it has none.
    pub fn text(&self) -> &str {
        self.text.as_deref().unwrap_or_default()
    }
}

/// The keys that depend on the kind of a fact. The name of a variant is the value of `kind`.
///
/// A key that no sentence depends on has a default, so an earlier film may lack it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum Kind {
    Step {
        verb: String,
    },
    Note,
    Section,
    Output,
    Violation {
        violation: usize,
    },
    Line {
        #[serde(skip_serializing_if = "Option::is_none")]
        event: Option<String>,
    },
    Process {
        event: String,
        #[serde(default)]
        state: String,
    },
    Disk,
    Clock,
    Partition {
        partition: usize,
        leader: i32,
        #[serde(default)]
        epoch: i32,
        replicas: Vec<i32>,
        isr: Vec<i32>,
        elr: Vec<i32>,
        reason: Reason,
    },
    Leads {
        partition: usize,
        #[serde(default)]
        epoch: i32,
        #[serde(default)]
        offset: i64,
    },
    Follows {
        partition: usize,
        #[serde(default)]
        epoch: i32,
        leader: i32,
    },
    Truncated {
        partition: usize,
        #[serde(default)]
        from: i64,
        to: i64,
        #[serde(default)]
        watermark: i64,
    },
    Topic {
        topic: String,
        exists: bool,
    },
    Setting {
        #[serde(serialize_with = "as_text", deserialize_with = "resource_from_text")]
        resource: ConfigResource,
        name: String,
        value: Option<String>,
    },
    Fenced {
        broker: i32,
        reason: String,
        /// The last heartbeat, if the session has expired.
        #[serde(skip_serializing_if = "Option::is_none")]
        silent_since: Option<Micros>,
    },
    Unfenced {
        broker: i32,
    },
    Registered {
        broker: i32,
        #[serde(default)]
        clean: bool,
    },
    Leaving {
        broker: i32,
    },
    Controller {
        active: bool,
        #[serde(default)]
        epoch: i32,
    },
    Elected {
        #[serde(default)]
        epoch: i32,
        #[serde(default)]
        votes: Vec<i32>,
    },
    Group {
        group: String,
        state: String,
        #[serde(default)]
        generation: i32,
    },
    Joined {
        group: String,
        client: String,
    },
    Left {
        group: String,
        member: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        client: Option<String>,
        why: String,
    },
    Assigned {
        group: String,
        #[serde(default)]
        generation: i32,
        members: Vec<Member>,
    },
    Owns {
        partitions: Vec<usize>,
        #[serde(default)]
        lost: bool,
    },
    Position {
        partition: usize,
        #[serde(default)]
        from: i64,
        #[serde(default)]
        to: i64,
    },
    Transaction {
        id: String,
        state: String,
    },
    Acknowledged {
        partition: Option<u32>,
        #[serde(default)]
        count: u64,
        #[serde(default)]
        since: Micros,
    },
    /// A `Line` about a failed authentication, which a story tells apart. It is never written.
    LoginFailed,
    /// A kind that a later build has added. It is never written.
    #[serde(other)]
    Unread,
}

/// The reason for a change of a partition. Films have these names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::EnumString)]
#[serde(from = "String")]
pub enum Reason {
    BrokerFenced,
    BrokerUnfenced,
    ControlledShutdown,
    BrokerRegistered,
    AlterPartition,
    PreferredElection,
    UncleanElection,
    Reassignment,
    LogDirFailure,
    Created,
    ConfigChange,
    DirectoryAssigned,
    /// A new controller has loaded the state.
    Loaded,
    Other,
}

impl From<String> for Reason {
    fn from(name: String) -> Reason {
        name.parse().unwrap_or(Reason::Other)
    }
}

fn as_text<S: Serializer>(resource: &ConfigResource, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(resource)
}

/// Reads the resource of a setting, which a film has as `topic orders`, `broker 1` or `broker default`.
fn resource_from_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ConfigResource, D::Error> {
    let text = String::deserialize(deserializer)?;
    Ok(match text.split_once(' ') {
        Some(("topic", topic)) => ConfigResource::Topic(topic.into()),
        Some(("broker", "default")) => ConfigResource::BrokerDefault,
        Some(("broker", id)) => ConfigResource::Broker(id.to_owned()),
        _ => ConfigResource::Other(text),
    })
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Member {
    pub client: String,
    pub partitions: Vec<usize>,
}
