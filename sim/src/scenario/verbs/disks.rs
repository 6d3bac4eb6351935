//! Syntax of the disk verbs: `wipe`, `snapshot`, `restore` and `disk`.

use super::Form;
use crate::problem::Problem;
use crate::scenario::names::{Names, WHO, one_node};
use crate::scenario::nearest::suggestion;
use crate::scenario::shape::{Object, ObjectId, Shape, opt, req};
use crate::scenario::tree::Tree;
use crate::scenario::values::partition_of;
use crate::scenario::{After, Duration, DurationRange, FaultKind, Rot, Verb, Who, read, same_dir, units};
use crate::world::Between;

pub(super) static WIPE: Form = Form {
    key: opt("wipe", WHO, "Replace a node's disk with an empty one, formatted for the same cluster and node id."),
    beside: &["covered"],
    read: |verb, names| Ok(Verb::Wipe(one_node(verb.value, names)?)),
};

pub(super) static SNAPSHOT: Form = Form {
    key: opt("snapshot", SNAPSHOT_SHAPE, "Save the current content of a node's disk, for restore."),
    beside: &[],
    read: |verb, names| Ok(Verb::Snapshot(snapshot(verb.value, names)?)),
};

pub(super) static RESTORE: Form = Form {
    key: opt(
        "restore",
        RESTORE_SHAPE,
        "Replace the disk of a node that is down with a healthy one that has saved or copied content.",
    ),
    beside: &["covered"],
    read: |verb, names| Ok(Verb::Restore(restore(verb.value, names)?)),
};

pub(super) static DISK: Form = Form {
    key: opt("disk", DISK_SHAPE, "Start a disk fault. It lasts until a disk step with the fault \"none\"."),
    beside: &[],
    read: |verb, names| Ok(Verb::Disk(disk(verb.value, names)?)),
};

#[derive(Clone, Debug, PartialEq)]
pub struct DiskFault {
    pub node: Who,
    /// The fault to inject; `None` clears the faults.
    pub fault: Option<FaultKind>,
    /// Restricts the fault to this log directory.
    pub dir: Option<String>,
    /// Restricts the fault to this partition's files.
    pub partition: Option<(String, i32)>,
    /// Delay before the fault starts.
    pub after: After,
}

impl DiskFault {
    /// Returns the fault's name in scenario files.
    pub fn word(&self) -> &'static str {
        match self.fault {
            None => "none",
            Some(FaultKind::Full) => "full",
            Some(FaultKind::Slow(_)) => "slow",
            Some(FaultKind::ReadError) => "read_error",
            Some(FaultKind::WriteError) => "write_error",
            Some(FaultKind::SyncError) => "sync_error",
            Some(FaultKind::LyingSync) => "lying_sync",
            Some(FaultKind::BitFlip(..)) => "bit_flip",
            Some(FaultKind::Offline) => "offline",
        }
    }
}

/// Saves the content of a node's disk under a name.
#[derive(Clone, Debug, PartialEq)]
pub struct Snapshot {
    pub node: Who,
    /// Name by which `restore` refers to the snapshot.
    pub name: String,
}

/// Replaces the disk of a stopped node with saved or copied content.
#[derive(Clone, Debug, PartialEq)]
pub struct Restore {
    pub node: Who,
    pub from: Source,
}

/// Source of the content of a restored disk.
#[derive(Clone, Debug, PartialEq)]
pub enum Source {
    /// A snapshot, by name.
    Snapshot(String),
    /// The current content of a node's disk.
    Node(Who),
}

const SNAPSHOT_SHAPE: Shape = Shape::Object(&Object {
    id: ObjectId::Snapshot,
    name: "a snapshot",
    doc: "A copy of the current files on a node's disk.",
    fields: &[
        req("node", WHO, "The node whose disk is saved."),
        req("name", Shape::Text, "The name by which restore refers to the snapshot."),
    ],
});

const RESTORE_SHAPE: Shape = Shape::Object(&Object {
    id: ObjectId::Restore,
    name: "a restored disk",
    doc: "The new content is either a snapshot, or a copy of a node's disk.",
    fields: &[
        req("node", WHO, "The node whose disk is replaced. It must be down."),
        opt("snapshot", Shape::Text, "The name of a snapshot."),
        opt("from", WHO, "A node whose current disk content is copied."),
    ],
});

const DISK_SHAPE: Shape = Shape::Object(&Object {
    id: ObjectId::DiskFault,
    name: "a disk fault",
    doc: "A disk fault lasts until a disk step with the fault \"none\" or a heal of \"everything\".",
    fields: &[
        req("node", WHO, "The node whose disk has the fault."),
        req(
            "fault",
            Shape::Words(&[
                "full",
                "slow",
                "read_error",
                "write_error",
                "sync_error",
                "lying_sync",
                "bit_flip",
                "offline",
                "none",
            ]),
            "The kind of fault. With \"lying_sync\", syncs report success but make nothing durable. \
             \"none\" ends faults.",
        ),
        opt("stall", Shape::DurationRange, "slow: extra time for every operation. Default: 1s."),
        opt("bits", Shape::Int(1, 10_000), "bit_flip: number of bits. Default: 1."),
        opt(
            "where",
            Shape::Words(&["both", "disk", "cache"]),
            "bit_flip: on the \"disk\", where the page cache hides it until a power loss, or in the \
             \"cache\", where a power loss undoes it. Default: \"both\".",
        ),
        opt("dir", Shape::Text, "Restrict the fault to this log directory."),
        opt("partition", Shape::Text, "Restrict the fault to the files of this partition."),
        opt(
            "after",
            Shape::Either(&[Shape::Int(0, i64::MAX), Shape::Text], "a size or a duration"),
            "Delay the fault by this duration, or until this many more bytes have been written to the affected files.",
        ),
    ],
});

fn snapshot(tree: &Tree, names: &mut Names<'_>) -> Result<Snapshot, Problem> {
    let name = read::string(tree.need("name")?)?;
    names.snapshots.insert(name.clone());
    Ok(Snapshot { node: one_node(tree.need("node")?, names)?, name })
}

fn restore(tree: &Tree, names: &mut Names<'_>) -> Result<Restore, Problem> {
    let from = match (tree.field("snapshot"), tree.field("from")) {
        (Some(snapshot), None) => {
            let name = read::text(snapshot)?;
            if !names.snapshots.contains(name) {
                let known: Vec<&str> = names.snapshots.iter().map(String::as_str).collect();
                let problem = Problem::new(
                    snapshot.span.clone(),
                    format!("no earlier step takes a snapshot \"{name}\""),
                );
                return Err(match suggestion(name, &known) {
                    Some(help) => problem.help(help),
                    None => problem.help("{ \"snapshot\": { \"node\": …, \"name\": … } } takes one"),
                });
            }
            Source::Snapshot(name.to_owned())
        }
        (None, Some(node)) => Source::Node(one_node(node, names)?),
        _ => {
            return Err(Problem::new(
                tree.span.start..tree.span.start + 1,
                "a restored disk needs either snapshot, or a node in from",
            ));
        }
    };
    Ok(Restore { node: one_node(tree.need("node")?, names)?, from })
}

fn disk(tree: &Tree, names: &mut Names<'_>) -> Result<DiskFault, Problem> {
    let fault = tree.need("fault")?;
    let word = read::text(fault)?;
    let belongs = [("stall", "slow"), ("bits", "bit_flip"), ("where", "bit_flip")];
    for (key, to) in belongs {
        if let Some(part) = tree.field(key).filter(|_| word != to) {
            return Err(Problem::new(part.span.clone(), format!("\"{key}\" does not go with \"{word}\""))
                .help(format!("it belongs to the disk fault \"{to}\"")));
        }
    }
    if let Some(part) = tree.field("after").filter(|_| word == "none") {
        return Err(Problem::new(part.span.clone(), "\"after\" does not go with \"none\"")
            .help("put a wait before this step instead"));
    }
    let node = one_node(tree.need("node")?, names)?;
    let dir = tree.field("dir").map(|dir| log_dir(dir, &node, names)).transpose()?;
    let partition = match tree.field("partition") {
        Some(at) => {
            let (topic, partition) = partition_of(read::text(at)?, &at.span)?;
            names.topic_used(&topic, &at.span)?;
            Some((topic, partition))
        }
        None => None,
    };
    Ok(DiskFault {
        node,
        fault: match word {
            "full" => Some(FaultKind::Full),
            "slow" => {
                let second = Duration(1_000_000_000);
                let stall = DurationRange { low: second, high: second };
                let stall = tree.maybe("stall", read::durations)?.unwrap_or(stall);
                let nanos = |d: Duration| wire::drive::Nanos(d.0);
                Some(FaultKind::Slow(Between { low: nanos(stall.low), high: nanos(stall.high) }))
            }
            "read_error" => Some(FaultKind::ReadError),
            "write_error" => Some(FaultKind::WriteError),
            "sync_error" => Some(FaultKind::SyncError),
            "lying_sync" => Some(FaultKind::LyingSync),
            "bit_flip" => {
                let rot = match tree.field("where").and_then(Tree::text) {
                    Some("disk") => Rot::Medium,
                    Some("cache") => Rot::Cache,
                    _ => Rot::Both,
                };
                let bits = tree.field("bits").and_then(Tree::integer).unwrap_or(1);
                Some(FaultKind::BitFlip(bits as u32, rot))
            }
            "offline" => Some(FaultKind::Offline),
            _ => None,
        },
        dir,
        partition,
        after: tree.field("after").map_or(Ok(After::Now), after)?,
    })
}

/// Parses a size or a duration, depending on the unit.
fn after(tree: &Tree) -> Result<After, Problem> {
    if let Some(bytes) = tree.integer() {
        return Ok(After::Bytes(bytes as u64));
    }
    let text = tree.text().unwrap_or_default();
    match (units::duration(text), units::size(text)) {
        (Some(time), _) => Ok(After::Time(wire::drive::Nanos(time.0))),
        (None, Some(bytes)) => Ok(After::Bytes(bytes)),
        (None, None) => Err(Problem::new(
            tree.span.clone(),
            format!("found {}, expected a duration such as \"10s\" or a size such as \"64KiB\"", tree.what()),
        )),
    }
}

/// Parses a log directory and checks that the node has it. A node reference is not checked, since it is
/// resolved only when the step runs.
fn log_dir(tree: &Tree, node: &Who, names: &Names<'_>) -> Result<String, Problem> {
    let dir = read::string(tree)?;
    let Who::Name(node) = node else { return Ok(dir) };
    let Some((_, known)) = names.log_dirs.iter().find(|(name, _)| name == node) else { return Ok(dir) };
    if known.iter().any(|d| same_dir(d, &dir)) {
        return Ok(dir);
    }
    Err(Problem::new(tree.span.clone(), format!("{node} has no log directory \"{dir}\""))
        .help(format!("log directories of {node}: {}", known.join(", "))))
}
