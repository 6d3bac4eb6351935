//! The mechanism in the document of a film. `page/src/film/mechanism.ts` reads it.

use serde::{Deserialize, Serialize};

use crate::film::format::Micros;
use crate::wait::{TimerKind, WaitKind};

/// A timer that is running out from `since` to `until`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FilmTimer {
    pub kind: TimerKind,
    pub owner: String,
    pub process: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partition: Option<u32>,
    pub started: Micros,
    pub deadline: Micros,
    #[serde(skip_deserializing)]
    pub setting: &'static str,
    pub since: Micros,
    pub until: Option<Micros>,
}

/// Why something waits at one moment.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FilmWait {
    pub at: Micros,
    pub kind: WaitKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub process: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub numbers: Vec<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partition: Option<u32>,
    pub causes: Vec<FilmCause>,
}

/// A [`account::Cause`] without its words.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FilmCause {
    /// The name of an [`account::CauseKind`].
    pub kind: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub actor: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub setting: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needs: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deadline: Option<Micros>,
}

/// A time in which one kind of a node's requests is held.
#[derive(Clone, Debug, Serialize)]
pub struct FilmHold {
    pub process: String,
    pub api: &'static str,
    pub since: Micros,
    pub until: Option<Micros>,
}

/// A state of the partition of `__consumer_offsets` that has a group's offsets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OffsetsPartition {
    pub at: Micros,
    pub group: String,
    pub number: i32,
    pub leader: i32,
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
}

/// The `acks` that a `send` step has given a producer.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AcksChange {
    pub at: Micros,
    pub process: String,
    pub acks: String,
}
