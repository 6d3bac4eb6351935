//! The keys `differences` and `defects`: what a verdict on an imported cluster must be read with.

use broker_core::config::Release;

use crate::diagnostic::Diagnostic;
use crate::syntax::read;
use crate::syntax::schema::{Field, Object, ObjectId, Schema, opt, req};
use crate::syntax::tree::Tree;

const CAVEAT: Schema = Schema::Object(&Object {
    id: ObjectId::Caveat,
    name: "a difference or a defect",
    doc: "[`highwater import`](../audit.md#import-a-cluster) writes these entries. Remove an entry when it is no longer true.",
    fields: &[
        req("text", Schema::Text, "A description of the difference or the defect."),
        opt("file", Schema::Text, "The imported file in which it was found."),
        opt("line", Schema::Int(1, u32::MAX as i64), "The line in that file."),
        opt(
            "name",
            Schema::Text,
            "The stable name of its kind, by which it can be [accepted](../audit.md#accept-a-finding).",
        ),
        opt("about", Schema::List(&Schema::Text), "The keys, topics or files that it is about."),
        opt(
            "unread",
            Schema::Bool,
            "True if a part of the cluster was not read. Any other difference is an approximation.",
        ),
        opt(
            "facts",
            Schema::List(&Schema::Text),
            "The facts that a difference leaves unknown, or on which a defect rests: `brokers`, `controllers`, \
             `zones`, `storage`, `listeners`, `version`, `settings`, `setting:NAME`, `topics` or `topic:NAME`. An \
             audit reports no finding that rests on an unknown fact.",
        ),
        opt(
            "render",
            Schema::Text,
            "The command that renders the files which were not read. Highwater only prints it.",
        ),
    ],
});

pub(super) const DIFFERENCES: Field = opt(
    "differences",
    Schema::List(&CAVEAT),
    "The differences between an imported scenario and the real cluster that can change a verdict. Reports \
     print them beside the verdict.",
)
.taking("a list of [differences](#a-difference-or-a-defect)");

pub(super) const DEFECTS: Field = opt(
    "defects",
    Schema::List(&CAVEAT),
    "Problems of the real cluster that the imported scenario does not reproduce, such as replicas that are \
     out of sync. Each defect fails an [audit](../audit.md).",
)
.taking("a list of [defects](#a-difference-or-a-defect)");

/// A difference from the real cluster, or a defect of it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Caveat {
    pub text: String,
    pub file: Option<String>,
    pub line: Option<usize>,
    /// The stable name of its kind. Entries that were written by hand or by an earlier release have none.
    pub name: Option<String>,
    /// Distinguishes it from others of its kind, in the words of the user's files.
    pub about: Vec<String>,
    /// True if a part of the real cluster was not read, and false for an approximation.
    pub is_unread: bool,
    /// The facts that a difference leaves unknown, or on which a defect rests.
    pub facts: Vec<ClusterFact>,
    /// The command that renders what was not read.
    pub render: Option<String>,
}

impl Caveat {
    /// The name of the difference with which the import replaces ZooKeeper.
    pub const ZOOKEEPER: &str = "zookeeper";
    /// The end of its text, by which it is recognised in scenarios whose differences have no names.
    pub const ZOOKEEPER_REPLACEMENT: &str = "a KRaft controller for each ZooKeeper server";
    /// The name of the difference of a version that Highwater does not have.
    pub const NEAREST_VERSION: &str = "nearest-version";
}

/// Something about the real cluster that an import may have had to guess, and on which a finding may rest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClusterFact {
    /// Which brokers there are.
    Brokers,
    /// Which voters or ZooKeeper servers there are.
    Controllers,
    Zones,
    Storage,
    Listeners,
    Version,
    /// Every setting of the nodes.
    Settings,
    Setting(String),
    /// The replicas and the settings of every topic in the scenario.
    Topics,
    Topic(String),
}

const PLAIN_FACTS: [(&str, ClusterFact); 8] = [
    ("brokers", ClusterFact::Brokers),
    ("controllers", ClusterFact::Controllers),
    ("zones", ClusterFact::Zones),
    ("storage", ClusterFact::Storage),
    ("listeners", ClusterFact::Listeners),
    ("version", ClusterFact::Version),
    ("settings", ClusterFact::Settings),
    ("topics", ClusterFact::Topics),
];

impl ClusterFact {
    /// Returns true if `other` is this fact, or a part of it.
    pub fn includes(&self, other: &ClusterFact) -> bool {
        match (self, other) {
            (ClusterFact::Settings, ClusterFact::Setting(_))
            | (ClusterFact::Topics, ClusterFact::Topic(_)) => true,
            _ => self == other,
        }
    }

    fn read(tree: &Tree) -> Result<ClusterFact, Diagnostic> {
        let text = read::text(tree)?;
        let fact = match text.split_once(':') {
            Some(("setting", name)) => Some(ClusterFact::Setting(name.to_owned())),
            Some(("topic", name)) => Some(ClusterFact::Topic(name.to_owned())),
            _ => PLAIN_FACTS.into_iter().find(|(name, _)| *name == text).map(|(_, fact)| fact),
        };
        fact.ok_or_else(|| {
            let names = PLAIN_FACTS.map(|(name, _)| name).join(", ");
            tree.error(format!("there is no fact \"{text}\""))
                .help(format!("expected {names}, setting:NAME or topic:NAME"))
        })
    }
}

impl std::fmt::Display for ClusterFact {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            ClusterFact::Setting(name) => write!(f, "setting:{name}"),
            ClusterFact::Topic(name) => write!(f, "topic:{name}"),
            plain => {
                let row = PLAIN_FACTS.into_iter().find(|(_, fact)| fact == plain);
                f.write_str(row.expect("the table has every other fact").0)
            }
        }
    }
}

impl crate::Scenario {
    /// Returns true if the real cluster has ZooKeeper servers in place of the controllers, so that advice must name those.
    pub fn replaces_zookeeper(&self) -> bool {
        self.differences.iter().any(|difference| match &difference.name {
            Some(name) => name == Caveat::ZOOKEEPER,
            None => difference.text.contains(Caveat::ZOOKEEPER_REPLACEMENT),
        })
    }
}

impl std::fmt::Display for Caveat {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match (&self.file, self.line) {
            (Some(file), Some(line)) => write!(f, "{file}:{line}: {}", self.text),
            (Some(file), None) => write!(f, "{file}: {}", self.text),
            (None, _) => f.write_str(&self.text),
        }
    }
}

pub(super) fn read(root: &Tree, key: &str) -> Result<Vec<Caveat>, Diagnostic> {
    let caveat = |tree: &Tree| {
        let list = |key: &str| tree.field(key).map_or(&[][..], Tree::one_or_many).iter();
        Ok(Caveat {
            text: read::string(tree.required("text")?)?,
            file: tree.optional("file", read::string)?,
            line: tree.optional("line", read::integer::<u32>)?.map(|line| line as usize),
            name: tree.optional("name", read::string)?,
            about: list("about").map(read::string).collect::<Result<_, _>>()?,
            is_unread: tree.field("unread").and_then(Tree::boolean).unwrap_or(false),
            facts: list("facts").map(ClusterFact::read).collect::<Result<_, _>>()?,
            render: tree.optional("render", read::string)?,
        })
    };
    root.field(key).map_or(&[][..], Tree::one_or_many).iter().map(caveat).collect()
}

/// Returns the difference that a cluster has if no release has its version.
pub(super) fn of_version(version: (u32, u32)) -> Option<Caveat> {
    let (release, (major, minor)) = (Release::nearest(version), version);
    let text = || format!("Kafka {major}.{minor} runs as {release}, the nearest version that Highwater has");
    (release.number != version).then(|| Caveat {
        text: text(),
        name: Some(Caveat::NEAREST_VERSION.to_owned()),
        ..Caveat::default()
    })
}
