//! Reads the JSON document of a film, of this or an earlier build. Keys that earlier builds did not write are optional.

use std::collections::BTreeMap;

use history::film::document::FORMAT;
use serde::Deserialize;

use crate::spans::Micros;

/// The reason why a text is not a usable film.
#[derive(Debug, thiserror::Error)]
pub enum FilmError {
    #[error("the film is damaged: {0}\n  = help: write it again with highwater run --film FILE")]
    Syntax(#[from] serde_json::Error),
    #[error(
        "the film has the format {0}, expected {FORMAT}\n  = help: open it with the highwater that wrote it"
    )]
    Version(u64),
    #[error(
        "the film is damaged: {0} is out of range\n  = help: write it again with highwater run --film FILE"
    )]
    Range(String),
}

#[derive(Debug, Deserialize)]
pub(crate) struct Document {
    pub film: u64,
    pub scenario: Scenario,
    pub digest: String,
    pub verdict: String,
    pub why: Option<String>,
    pub end: Micros,
    pub processes: Vec<String>,
    pub nodes: Vec<Node>,
    pub clients: Vec<Client>,
    pub groups: Vec<String>,
    pub partitions: Vec<Partition>,
    pub results: Results,
    #[serde(default)]
    pub steps: Vec<Step>,
    pub violations: Vec<Violation>,
    pub facts: Vec<Fact>,
    pub links: Option<Vec<Link>>,
    #[serde(default)]
    pub faults: Vec<HostFault>,
    #[serde(default)]
    pub voters: Vec<Voters>,
    #[serde(default)]
    pub texts: Vec<String>,
    pub appends: Table,
    pub ends: Table,
    pub starts: Table,
    pub watermarks: Table,
    pub reads: Table,
    pub commits: Table,
    pub markers: Table,
    pub messages: Table,
    pub frames: Table,
    pub transactional: Option<Table>,
    pub processing: Option<Table>,
    pub errors: Option<Table>,
    pub resends: Option<Table>,
    pub compactions: Option<Table>,
    pub coordinators: Option<Table>,
    pub removed_commits: Option<Table>,
    pub offline: Option<Table>,
    pub fetch_errors: Option<Table>,
    pub story: Option<serde::de::IgnoredAny>,
    /// Written last, so a truncated film lacks it.
    #[serde(rename = "complete")]
    _complete: bool,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Scenario {
    pub title: String,
    pub seed: u64,
    #[serde(default)]
    pub targets_coordinator: bool,
}

#[derive(Clone, Debug, Deserialize)]
pub struct Node {
    pub name: String,
    pub id: i32,
    pub roles: Vec<String>,
    pub rack: Option<String>,
    #[serde(default)]
    pub cluster: String,
}

#[derive(Clone, Debug, Deserialize)]
pub struct Client {
    pub name: String,
    pub kind: String,
    pub processes: Vec<String>,
    pub group: Option<String>,
    pub topics: Vec<String>,
    pub isolation: Option<String>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Partition {
    pub topic: String,
    pub partition: i32,
    #[serde(default)]
    pub cluster: String,
}

/// The figures of the run's report.
#[derive(Debug, Deserialize)]
pub struct Results {
    pub clients: BTreeMap<String, ClientResult>,
    pub groups: BTreeMap<String, GroupResult>,
    pub options: BTreeMap<String, String>,
    #[serde(default)]
    pub mirrors: Vec<Mirror>,
}

#[derive(Debug, Deserialize)]
pub struct ClientResult {
    pub duplicated: i64,
}

#[derive(Debug, Deserialize)]
pub struct GroupResult {
    pub reprocessed: i64,
    pub missed: Option<i64>,
}

#[derive(Clone, Debug, Deserialize)]
pub struct Mirror {
    pub source: String,
    pub target: String,
    pub topic: String,
    pub remote_topic: String,
    pub copied: i64,
    pub duplicated: i64,
    pub aborted: i64,
    pub shifted: i64,
    pub failover: Option<Failover>,
}

#[derive(Clone, Debug, Deserialize)]
pub struct Failover {
    pub missing: i64,
    pub groups: BTreeMap<String, GroupFailover>,
}

#[derive(Clone, Debug, Deserialize)]
pub struct GroupFailover {
    pub reread: i64,
    pub skipped: i64,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Step {
    pub index: usize,
    pub verb: String,
    pub held: Option<bool>,
    pub detail: String,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Violation {
    pub name: String,
    pub promised: bool,
    pub at_seconds: f64,
    pub subject: String,
    #[serde(default)]
    pub cluster: String,
    pub explanation: String,
}

/// A fault of the links between two sets of hosts.
#[derive(Debug, Deserialize)]
pub struct Link {
    pub kind: String,
    pub from: Vec<String>,
    pub to: Vec<String>,
    pub one_way: bool,
    pub since: Micros,
    pub until: Option<Micros>,
}

/// A fault of a disk or a clock.
#[derive(Debug, Deserialize)]
pub struct HostFault {
    pub process: String,
    pub text: String,
    pub since: Micros,
    pub until: Option<Micros>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Voters {
    pub at: Micros,
    #[serde(default)]
    pub cluster: String,
    pub voters: Vec<i32>,
}

#[derive(Debug, Deserialize)]
pub struct Fact {
    pub at: Micros,
    #[serde(default)]
    pub who: String,
    #[serde(default)]
    pub cluster: String,
    pub cause: Option<usize>,
    #[serde(default)]
    pub text: String,
    #[serde(flatten)]
    pub kind: Kind,
}

/// The fields of a fact that claims depend on.
#[derive(Debug, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum Kind {
    Step {
        verb: String,
    },
    Note,
    Violation {
        violation: usize,
    },
    Line {
        event: Option<String>,
    },
    Process {
        event: String,
    },
    Partition {
        partition: usize,
        leader: i32,
        replicas: Vec<i32>,
        isr: Vec<i32>,
        elr: Vec<i32>,
        reason: Reason,
    },
    Leads {
        partition: usize,
    },
    Follows {
        partition: usize,
        leader: i32,
    },
    Truncated {
        partition: usize,
        to: i64,
    },
    Topic {
        topic: String,
        exists: bool,
    },
    Setting {
        resource: String,
        name: String,
        value: Option<String>,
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
    },
    Leaving {
        broker: i32,
    },
    Controller {
        active: bool,
    },
    Elected,
    Group {
        group: String,
        state: String,
    },
    Joined {
        group: String,
        client: String,
    },
    Left {
        group: String,
        /// The member's id in the film, and its name once the film has been parsed.
        member: String,
        client: Option<String>,
        why: String,
    },
    Assigned {
        group: String,
        members: Vec<Member>,
    },
    Owns {
        partitions: Vec<usize>,
    },
    Position {
        partition: usize,
    },
    Transaction {
        id: String,
        state: String,
    },
    #[serde(other)]
    Other,
}

/// The reason for a change of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, serde::Serialize)]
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
    #[serde(other)]
    Other,
}

#[derive(Debug, Deserialize)]
pub struct Member {
    pub client: String,
    pub partitions: Vec<usize>,
}

/// Delta-encoded columns, by name.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct Table(BTreeMap<String, Vec<i64>>);

/// No time or offset of a run is larger, and sums of a few such numbers cannot overflow.
const MAX_NUMBER: i64 = 1 << 53;

/// The most records that the rows of one table may span. Claims visit each of them.
const MAX_RECORDS: i64 = 1 << 31;

/// Returns the `client.id` or `group.instance.id` with which a member id begins.
fn member_name(member: &str) -> &str {
    const UUID_LEN: usize = 36;
    member.len().checked_sub(UUID_LEN + 1).and_then(|end| member.get(..end)).unwrap_or(member)
}

impl Table {
    pub fn has(&self, column: &str) -> bool {
        self.0.contains_key(column)
    }
}

impl Document {
    pub fn parse(text: &str) -> Result<Document, FilmError> {
        let mut document: Document = serde_json::from_str(text)?;
        if document.film != FORMAT {
            return Err(FilmError::Version(document.film));
        }
        let is_time = |at: Micros| (0..MAX_NUMBER).contains(&at);
        let known = |partition: &usize| *partition < document.partitions.len();
        let is_valid = |fact: &Fact| match &fact.kind {
            Kind::Partition { partition, .. }
            | Kind::Leads { partition }
            | Kind::Follows { partition, .. }
            | Kind::Truncated { partition, .. }
            | Kind::Position { partition } => known(partition),
            Kind::Assigned { members, .. } => members.iter().flat_map(|member| &member.partitions).all(known),
            _ => true,
        };
        let is_cause = |cause: usize| cause < document.facts.len();
        let wrong = |fact: &Fact| !is_time(fact.at) || !is_valid(fact) || !fact.cause.is_none_or(is_cause);
        if let Some(index) = document.facts.iter().position(wrong) {
            return Err(FilmError::Range(format!("a field of fact {index}")));
        }
        let links = document.links.iter().flatten().flat_map(|link| [link.since, link.until.unwrap_or(0)]);
        let faults = document.faults.iter().flat_map(|fault| [fault.since, fault.until.unwrap_or(0)]);
        let voters = document.voters.iter().map(|change| change.at);
        if !links.chain(faults).chain(voters).chain([document.end]).all(is_time) {
            return Err(FilmError::Range("a time".to_owned()));
        }
        for fact in &mut document.facts {
            if let Kind::Left { member, client, .. } = &mut fact.kind {
                *member = client.take().unwrap_or_else(|| member_name(member).to_owned());
            }
        }
        Ok(document)
    }

    /// Returns true if the film shows real nodes.
    pub fn is_live(&self) -> bool {
        self.digest.is_empty()
    }

    /// Decodes these columns of a table. Indexes are checked, and a table that is absent has no rows.
    pub fn rows<'a, const N: usize>(
        &self,
        table: impl Into<Option<&'a Table>>,
        columns: [&str; N],
    ) -> Result<Vec<[i64; N]>, FilmError> {
        let Some(table) = table.into() else { return Ok(Vec::new()) };
        let mut rows = vec![[0; N]; table.0.get(columns[0]).map_or(0, Vec::len)];
        for (index, name) in columns.into_iter().enumerate() {
            let error = || FilmError::Range(format!("the column \"{name}\" of a table"));
            let range = match name {
                "process" | "from" | "to" => 0..self.processes.len() as i64,
                "partition" => -1..self.partitions.len() as i64,
                "group" => 0..self.groups.len() as i64,
                _ => -1..MAX_NUMBER,
            };
            let column = table.0.get(name).filter(|column| column.len() == rows.len()).ok_or_else(error)?;
            let mut sum: i64 = 0;
            for (row, difference) in rows.iter_mut().zip(column) {
                sum = sum.wrapping_add(*difference);
                // A client can send any API key, and commit any offset.
                let is_any = matches!(name, "api" | "offset");
                row[index] = if is_any { sum.clamp(range.start, range.end - 1) } else { sum };
                if !range.contains(&row[index]) {
                    return Err(error());
                }
            }
        }
        if let Some(first) = columns.iter().position(|name| *name == "first") {
            let sizes = rows.iter().map(|row| (row[first + 1] - row[first]).abs());
            if sizes.fold(0, i64::saturating_add) > MAX_RECORDS {
                return Err(FilmError::Range("the number of records of a table".to_owned()));
            }
        }
        Ok(rows)
    }
}
