//! Syntax of the disk verbs: `wipe`, `snapshot`, `restore` and `disk`.

use world::Between;

use super::VerbSpec;
use crate::diagnostic::Diagnostic;
use crate::format::names::{Names, TARGET, one_node};
use crate::format::values::parse_partition;
use crate::syntax::read;
use crate::syntax::schema::{Object, ObjectId, Schema, opt, req};
use crate::syntax::tree::Tree;
use crate::{After, CorruptionTarget, Duration, DurationRange, FaultKind, Target, Verb, same_dir, units};

pub(super) static WIPE: VerbSpec = VerbSpec {
    key: opt(
        "wipe",
        TARGET,
        "Replaces a node's disk with an empty disk, formatted for the same cluster and node id.",
    ),
    extra_keys: &["covered", "cluster_id"],
    parse: |verb, names| Ok(Verb::Wipe(one_node(verb.value, names)?)),
};

pub(super) const CLUSTER_ID: crate::syntax::schema::Field = opt(
    "cluster_id",
    Schema::Text,
    "wipe: Formats the new disk with this cluster id, such as `\"other\"`. Default: the id of the node's \
     cluster.",
);

pub(crate) fn cluster_id(tree: &Tree) -> Result<String, Diagnostic> {
    let id = read::string(tree)?;
    if id.is_empty()
        || id.len() > 64
        || !id.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'))
    {
        let text = format!("\"{id}\" is not a cluster id: expected 1 to 64 ASCII alphanumerics, '_' and '-'");
        return Err(tree.error(text));
    }
    Ok(id)
}

pub(super) static SNAPSHOT: VerbSpec = VerbSpec {
    key: opt(
        "snapshot",
        SNAPSHOT_SCHEMA,
        "Saves the current content of a node's disk, for a later `restore` step.",
    ),
    extra_keys: &[],
    parse: |verb, names| Ok(Verb::Snapshot(snapshot(verb.value, names)?)),
};

pub(super) static RESTORE: VerbSpec = VerbSpec {
    key: opt(
        "restore",
        RESTORE_SCHEMA,
        "Replaces the disk of a node that is down. The new disk has no faults.",
    ),
    extra_keys: &["covered"],
    parse: |verb, names| Ok(Verb::Restore(restore(verb.value, names)?)),
};

pub(super) static DISK: VerbSpec = VerbSpec {
    key: opt(
        "disk",
        DISK_SCHEMA,
        "Starts or ends a fault of a node's disk, or changes the size of the disk.",
    ),
    extra_keys: &[],
    parse: |verb, names| Ok(Verb::Disk(disk(verb.value, names)?)),
};

#[derive(Clone, Debug, PartialEq)]
pub struct DiskFault {
    pub node: Target,
    /// The fault to inject; `None` clears the faults, unless there is a `size`.
    pub fault: Option<FaultKind>,
    /// The new size of the disk, in bytes.
    pub size: Option<u64>,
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
            None if self.size.is_some() => "size",
            None => "none",
            Some(kind) => disk_fault_word(kind),
        }
    }
}

pub(crate) fn disk_fault_word(kind: FaultKind) -> &'static str {
    match kind {
        FaultKind::Full => "full",
        FaultKind::Slow(_) => "slow",
        FaultKind::ReadError => "read_error",
        FaultKind::WriteError => "write_error",
        FaultKind::SyncError => "sync_error",
        FaultKind::LyingSync => "lying_sync",
        FaultKind::BitFlip(..) => "bit_flip",
        FaultKind::Offline => "offline",
    }
}

/// Saves the content of a node's disk under a name.
#[derive(Clone, Debug, PartialEq)]
pub struct Snapshot {
    pub node: Target,
    /// Name by which `restore` refers to the snapshot.
    pub name: String,
}

/// Replaces the disk of a stopped node with saved or copied content.
#[derive(Clone, Debug, PartialEq)]
pub struct Restore {
    pub node: Target,
    pub from: RestoreSource,
}

/// Source of the content of a restored disk.
#[derive(Clone, Debug, PartialEq)]
pub enum RestoreSource {
    /// A snapshot, by name.
    Snapshot(String),
    /// The current content of a node's disk.
    Node(Target),
}

const SNAPSHOT_SCHEMA: Schema = Schema::Object(&Object {
    id: ObjectId::Snapshot,
    name: "a snapshot",
    doc: "A snapshot is a copy of the files on a node's disk.",
    fields: &[
        req("node", TARGET, "The node whose disk is saved."),
        req("name", Schema::Text, "A name for the snapshot, which `restore` uses."),
    ],
});

const RESTORE_SCHEMA: Schema = Schema::Object(&Object {
    id: ObjectId::Restore,
    name: "a restored disk",
    doc: "Give either `snapshot` or `from` as the content of the new disk.",
    fields: &[
        req("node", TARGET, "The node whose disk is replaced. It must be down."),
        opt("snapshot", Schema::Text, "The name of a snapshot."),
        opt("from", TARGET, "A node whose current disk content is copied."),
    ],
});

const DISK_SCHEMA: Schema = Schema::Object(&Object {
    id: ObjectId::DiskFault,
    name: "a disk fault",
    doc: "Give either `fault` or `size`. A fault lasts until a `disk` step with `\"fault\": \"none\"`, or \
          until `\"heal\": \"everything\"`.",
    fields: &[
        req("node", TARGET, "The node whose disk has the fault."),
        opt(
            "fault",
            Schema::Words(&[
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
            "The kind of fault. With `\"lying_sync\"`, syncs report success but make nothing durable. With \
             `\"offline\"`, every operation fails. `\"none\"` ends the faults.",
        ),
        opt(
            "size",
            Schema::Size,
            "The new size of the disk of each log directory. With `dir`, only that directory changes. A \
             file that Kafka has deleted takes up space until `file.delete.delay.ms` has passed.",
        ),
        opt(
            "stall",
            Schema::DurationRange,
            "With `\"slow\"`: the extra time for each write and each sync. A read also takes this extra \
             time if its data was written before the fault began. Default: `\"1s\"`.",
        ),
        opt("bits", Schema::Int(1, 10_000), "With `\"bit_flip\"`: the number of bits to flip. Default: `1`."),
        opt(
            "where",
            Schema::Words(&["both", "disk", "cache"]),
            "With `\"bit_flip\"`: whether the bits flip on the disk, in the page cache, or in both. With \
             `\"disk\"`, the node reads correct data from its page cache until it loses power. With \
             `\"cache\"`, the node reads damaged data until it loses power. Default: `\"both\"`.",
        ),
        opt("dir", Schema::Text, "Restricts the fault to this log directory. Default: all directories."),
        opt(
            "partition",
            Schema::Text,
            "Restricts the fault to the files of this partition. Default: all files.",
        ),
        opt(
            "after",
            Schema::Either(&[Schema::Int(0, i64::MAX), Schema::Text], "a size or a duration"),
            "Delays the fault. With a size, the fault begins once that many more bytes have been written to \
             the affected files. Default: it begins at once.",
        )
        .taking("a duration or a size"),
    ],
});

fn snapshot(tree: &Tree, names: &mut Names<'_>) -> Result<Snapshot, Diagnostic> {
    let name = read::string(tree.required("name")?)?;
    names.snapshots.insert(name.clone());
    Ok(Snapshot { node: one_node(tree.required("node")?, names)?, name })
}

fn restore(tree: &Tree, names: &mut Names<'_>) -> Result<Restore, Diagnostic> {
    let from = match (tree.field("snapshot"), tree.field("from")) {
        (Some(snapshot), None) => {
            let name = read::text(snapshot)?;
            if !names.snapshots.contains(name) {
                let known: Vec<&str> = names.snapshots.iter().map(String::as_str).collect();
                let diagnostic = snapshot.error(format!("no earlier step takes a snapshot \"{name}\""));
                let diagnostic = diagnostic.help("{ \"snapshot\": { \"node\": …, \"name\": … } } takes one");
                return Err(diagnostic.suggest(name, &known));
            }
            RestoreSource::Snapshot(name.to_owned())
        }
        (None, Some(node)) => RestoreSource::Node(one_node(node, names)?),
        _ => {
            return Err(tree.error_at_start("a restored disk needs either snapshot, or a node in from"));
        }
    };
    Ok(Restore { node: one_node(tree.required("node")?, names)?, from })
}

fn disk(tree: &Tree, names: &mut Names<'_>) -> Result<DiskFault, Diagnostic> {
    if let Some(size) = tree.optional("size", read::size)? {
        return resize(tree, size, names);
    }
    let Some(fault) = tree.field("fault") else {
        let span = tree.span.start..tree.span.start + 1;
        return Err(Diagnostic::new(span, "a disk step needs either \"fault\" or \"size\""));
    };
    let word = read::text(fault)?;
    let fault_specific_keys = [("stall", "slow"), ("bits", "bit_flip"), ("where", "bit_flip")];
    for (key, to) in fault_specific_keys {
        if let Some(part) = tree.field(key).filter(|_| word != to) {
            return Err(part
                .error(format!("\"{key}\" does not go with \"{word}\""))
                .help(format!("it belongs to the disk fault \"{to}\"")));
        }
    }
    if let Some(part) = tree.field("after").filter(|_| word == "none") {
        return Err(part
            .error("\"after\" does not go with \"none\"")
            .help("put a wait before this step instead"));
    }
    let node = one_node(tree.required("node")?, names)?;
    let dir = tree.field("dir").map(|dir| log_dir(dir, &node, names)).transpose()?;
    let partition = match tree.field("partition") {
        Some(at) => {
            let (topic, partition) = parse_partition(read::text(at)?, &at.span)?;
            names.check_topic(&topic, &at.span)?;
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
                let stall = tree.optional("stall", read::duration_range)?.unwrap_or(stall);
                let nanos = |d: Duration| wire::sans_io::Nanos(d.0);
                Some(FaultKind::Slow(Between { low: nanos(stall.low), high: nanos(stall.high) }))
            }
            "read_error" => Some(FaultKind::ReadError),
            "write_error" => Some(FaultKind::WriteError),
            "sync_error" => Some(FaultKind::SyncError),
            "lying_sync" => Some(FaultKind::LyingSync),
            "bit_flip" => {
                let target = match tree.field("where").and_then(Tree::text) {
                    Some("disk") => CorruptionTarget::Medium,
                    Some("cache") => CorruptionTarget::Cache,
                    _ => CorruptionTarget::Both,
                };
                let bits = tree.field("bits").and_then(Tree::integer).unwrap_or(1);
                Some(FaultKind::BitFlip(bits as u32, target))
            }
            "offline" => Some(FaultKind::Offline),
            _ => None,
        },
        size: None,
        dir,
        partition,
        after: tree.field("after").map_or(Ok(After::Now), after)?,
    })
}

fn resize(tree: &Tree, size: u64, names: &mut Names<'_>) -> Result<DiskFault, Diagnostic> {
    if let Some(other) = tree.entries().iter().find(|entry| !["node", "size", "dir"].contains(&&*entry.key)) {
        return Err(other
            .key_error(format!("\"{}\" does not go with \"size\"", other.key))
            .help("a step either resizes a disk or starts a fault"));
    }
    let node = one_node(tree.required("node")?, names)?;
    let dir = tree.field("dir").map(|dir| log_dir(dir, &node, names)).transpose()?;
    Ok(DiskFault { node, fault: None, size: Some(size), dir, partition: None, after: After::Now })
}

/// Parses a size or a duration, depending on the unit.
fn after(tree: &Tree) -> Result<After, Diagnostic> {
    if let Some(bytes) = tree.integer() {
        return Ok(After::Bytes(bytes as u64));
    }
    let text = tree.text().unwrap_or_default();
    match (units::duration(text), units::size(text)) {
        (Some(time), _) => Ok(After::Time(wire::sans_io::Nanos(time.0))),
        (None, Some(bytes)) => Ok(After::Bytes(bytes)),
        (None, None) => Err(tree.error(format!(
            "found {}, expected a duration such as \"10s\" or a size such as \"64KiB\"",
            tree.describe()
        ))),
    }
}

/// Parses a log directory and checks that the node has it. A node reference is not checked, since it is
/// resolved only when the step runs.
fn log_dir(tree: &Tree, node: &Target, names: &Names<'_>) -> Result<String, Diagnostic> {
    let dir = read::string(tree)?;
    let Target::Name(node) = node else { return Ok(dir) };
    let Some((_, known)) = names.log_dirs.iter().find(|(name, _)| name == node) else { return Ok(dir) };
    if known.iter().any(|d| same_dir(d, &dir)) {
        return Ok(dir);
    }
    Err(tree
        .error(format!("{node} has no log directory \"{dir}\""))
        .help(format!("log directories of {node}: {}", known.join(", "))))
}
