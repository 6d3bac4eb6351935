//! The format of a film, except for its tables of numbers. `docs/film.md` describes it, and `page/src/film/format.ts` reads it.
//!
//! The names and the order of the fields are a public interface. `None` is written as `null` unless a field says otherwise.

use std::collections::BTreeMap;

use reports::{VerbKind, json as report};
use serde::Serialize;

/// The keys before the tables.
#[derive(Serialize)]
pub(super) struct Head<'a> {
    pub film: u64,
    pub program: &'a str,
    pub scenario: Scenario<'a>,
    pub digest: &'a str,
    pub verdict: &'static str,
    pub why: Option<&'a str>,
    pub reproduce: &'a str,
    pub end: i64,
    pub processes: Vec<&'a str>,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    pub clusters: &'a [String],
    pub nodes: Vec<Node<'a>>,
    pub clients: Vec<Client<'a>>,
    pub groups: Vec<&'a str>,
    pub partitions: Vec<Partition<'a>>,
    pub fates: &'static [&'static str],
    pub apis: Apis,
    pub results: Results<'a>,
    pub steps: Vec<report::Step<'a>>,
    pub violations: Vec<report::Violation<'a>>,
    pub outages: Vec<Outage<'a>>,
    pub facts: Vec<Fact<'a>>,
}

/// The worst of the outages that have one cause.
#[derive(Serialize)]
pub(super) struct Outage<'a> {
    pub from: i64,
    pub to: i64,
    pub summary: String,
    pub causes: Vec<String>,
    pub remedy: Option<&'a str>,
}

#[derive(Serialize)]
pub(super) struct Scenario<'a> {
    pub name: &'a str,
    pub title: &'a str,
    pub about: Option<&'a str>,
    pub variant: Option<&'a str>,
    pub seed: u64,
    pub set: &'a [String],
    pub text: &'a str,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub targets_coordinator: bool,
}

#[derive(Serialize)]
pub(super) struct Node<'a> {
    pub name: &'a str,
    pub id: i32,
    pub roles: Vec<&'static str>,
    pub rack: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<&'a str>,
}

#[derive(Serialize)]
pub(super) struct Client<'a> {
    pub name: &'a str,
    pub kind: &'static str,
    pub processes: Vec<String>,
    pub group: Option<String>,
    pub topics: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub acks: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub isolation: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<&'a str>,
}

#[derive(Serialize)]
pub(super) struct Partition<'a> {
    pub topic: &'a str,
    pub partition: i32,
    pub replicas: Vec<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<&'a str>,
}

/// The names of requests, written as an object whose keys are their API keys.
pub(super) struct Apis(pub Vec<(i16, &'static str)>);

impl Serialize for Apis {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().copied())
    }
}

#[derive(Serialize)]
pub(super) struct Results<'a> {
    pub clients: report::Named<'a, report::Client<'a>>,
    pub groups: report::Named<'a, report::Group<'a>>,
    pub options: &'a BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub mirrors: Vec<report::Mirror<'a>>,
}

#[derive(Serialize)]
pub(super) struct Fact<'a> {
    pub at: i64,
    pub kind: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub who: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub frame: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tone: Option<&'static str>,
    #[serde(flatten)]
    pub fields: FactFields<'a>,
}

/// The keys that depend on the kind of a fact. The name of a variant is the value of `kind`.
#[derive(Serialize, strum::IntoStaticStr)]
#[serde(untagged)]
#[strum(serialize_all = "lowercase")]
pub(super) enum FactFields<'a> {
    Step {
        verb: VerbKind,
    },
    Note {},
    Section {},
    Output {},
    Violation {
        violation: usize,
    },
    Line {
        #[serde(skip_serializing_if = "Option::is_none")]
        event: Option<&'static str>,
    },
    Process {
        event: &'static str,
        state: &'static str,
    },
    Disk {},
    Clock {},
    Partition {
        partition: u32,
        leader: i32,
        epoch: i32,
        replicas: &'a [i32],
        isr: &'a [i32],
        elr: &'a [i32],
        reason: String,
    },
    Leads {
        partition: u32,
        epoch: i32,
        offset: i64,
    },
    Follows {
        partition: u32,
        epoch: i32,
        leader: i32,
    },
    Truncated {
        partition: u32,
        from: i64,
        to: i64,
        watermark: i64,
    },
    Topic {
        topic: &'a str,
        exists: bool,
    },
    Setting {
        resource: String,
        name: &'a str,
        value: Option<&'a str>,
    },
    Fenced {
        broker: i32,
        reason: String,
    },
    Unfenced {
        broker: i32,
    },
    Registered {
        broker: i32,
        clean: bool,
    },
    Leaving {
        broker: i32,
    },
    Controller {
        active: bool,
        epoch: i32,
    },
    Elected {
        epoch: i32,
        votes: &'a [i32],
    },
    Group {
        group: &'a str,
        state: &'static str,
        generation: i32,
    },
    Joined {
        group: &'a str,
        client: &'a str,
    },
    Left {
        group: &'a str,
        member: &'a str,
        #[serde(skip_serializing_if = "Option::is_none")]
        client: Option<&'a str>,
        why: &'a str,
    },
    Assigned {
        group: &'a str,
        generation: i32,
        members: Vec<Member<'a>>,
    },
    Owns {
        partitions: &'a [u32],
        lost: bool,
    },
    Position {
        partition: u32,
        from: i64,
        to: i64,
    },
    Transaction {
        id: &'a str,
        state: &'static str,
    },
    Acknowledged {
        partition: Option<u32>,
        count: u64,
        since: i64,
    },
}

#[derive(Serialize)]
pub(super) struct Member<'a> {
    pub client: &'a str,
    pub partitions: &'a [u32],
}
