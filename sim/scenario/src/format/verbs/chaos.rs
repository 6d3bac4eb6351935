//! Syntax of the `chaos` verb. `runner::chaos` generates and schedules the faults.

use super::VerbSpec;
use crate::Verb;
use crate::diagnostic::Diagnostic;
use crate::syntax::read;
use crate::syntax::schema::{Field, Object, ObjectId, Schema, opt, req};
use crate::syntax::tree::Tree;
use crate::units::{Duration, DurationRange};

pub(super) static CHAOS: VerbSpec = VerbSpec {
    key: opt("chaos", CHAOS_SCHEMA, "Inject random faults, drawn from the seed."),
    extra_keys: &["cluster"],
    parse: |verb, _| Ok(Verb::Chaos(Box::new(chaos(verb.value)?))),
};

const CHAOS_SCHEMA: Schema = Schema::Object(&Object {
    id: ObjectId::Chaos,
    name: "chaos",
    doc: "Random faults, drawn from the seed. They never break the properties listed in keep.",
    fields: &[
        req("for", Schema::Duration, "How long chaos lasts."),
        opt("every", Schema::DurationRange, "The interval between faults. Default: 2s..10s."),
        opt(
            "faults",
            Schema::Object(&Object {
                id: ObjectId::FaultWeights,
                name: "fault weights",
                doc: "How often each kind is drawn, relative to the others. faults.md describes the kinds.",
                fields: &CHAOS_KINDS,
            }),
            "Weights of the kinds of faults. Default: 1 for every kind that keep can cover, except those on single requests.",
        ),
        opt(
            "keep",
            Schema::Object(&Object {
                id: ObjectId::ChaosKeep,
                name: "what chaos keeps",
                doc: "Properties that the faults never break, not even briefly.",
                fields: &[
                    opt("quorum", Schema::Bool, "If true, a majority of the controllers stays available."),
                    opt(
                        "min_isr",
                        Schema::Bool,
                        "If true, every partition keeps min.insync.replicas replicas in sync.",
                    ),
                    opt("brokers", Schema::Int(0, 1000), "Minimum number of running brokers."),
                ],
            }),
            "Properties that the faults never break. Default: none.",
        ),
        opt(
            "swarm",
            Schema::Bool,
            "If true, each seed draws its own subset of the kinds, its own weights and its own rate. \
             Default: true.",
        ),
    ],
});

const CHAOS_KINDS: [Field; ChaosKind::ALL.len()] = {
    let weight =
        opt("", Schema::Int(0, 1_000_000), "The weight of this kind. Default: 0, which means never.");
    let mut fields = [weight; ChaosKind::ALL.len()];
    let mut index = 0;
    while index < fields.len() {
        fields[index].name = ChaosKind::ALL[index].word();
        index += 1;
    }
    fields
};

/// A kind of fault that chaos can inject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr, strum::VariantArray)]
#[strum(serialize_all = "snake_case", const_into_str)]
pub enum ChaosKind {
    /// kill -9 of a node, followed by a restart.
    Kill,
    /// Repeated kill -9 or power loss of a node, each soon after it starts.
    CrashLoop,
    /// Controlled shutdown of a node, followed by a restart.
    Stop,
    /// Power loss of a node's host, followed by a restart.
    PowerOff,
    /// A node restarts with an empty disk.
    Wipe,
    /// A broker restarts with an old copy of its disk, or with another broker's disk.
    StaleDisk,
    /// SIGSTOP and SIGCONT of a node or a client.
    Pause,
    /// A temporary network partition, jammed link or DNS failure, or a connection reset.
    Cut,
    /// Temporarily slow, lossy or bandwidth-limited links.
    Link,
    /// A temporary fault of a node's disk, a log directory or a partition's files.
    Disk,
    /// A temporary step or drift of a node's or a client's wall clock.
    Clock,
    /// kill -9 of a client, followed by a restart.
    ClientKill,
    /// Clean shutdown of a client, followed by a restart.
    ClientStop,
    /// Runs one of the scenario's hostile clients that is not running already.
    Hostile,
    /// Operator actions: reassignments, configuration changes, creating, growing and deleting topics,
    /// elections, and rolling restarts.
    Admin,
    /// Removes a controller from a dynamic quorum and adds it back.
    Voters,
    /// Flips a bit on a node's disk. `keep` cannot cover this, so it needs an explicit weight.
    BitFlip,
    /// A power loss after faked fsyncs. `keep` cannot cover this, so it needs an explicit weight.
    LostSync,
    /// An unclean election. `keep` cannot cover this, so it needs an explicit weight.
    UncleanElection,
    /// Loses requests of a client, or their responses.
    RequestDrop,
    /// Responds to requests of a client with a transient error.
    RequestError,
    /// Delays requests of a client, or their responses.
    RequestDelay,
    /// Kills a client just before or after one of its requests is applied, and restarts it.
    RequestKill,
}

impl ChaosKind {
    /// All kinds, in the order of the manual.
    pub const ALL: &[ChaosKind] = <ChaosKind as strum::VariantArray>::VARIANTS;

    /// Returns the kind's name in scenario files.
    pub const fn word(self) -> &'static str {
        self.into_str()
    }

    /// Returns true if the kind is drawn without `faults`: `keep` can cover it, so that all guarantees hold despite
    /// it, and it needs no proxy in front of the brokers.
    pub fn is_default(self) -> bool {
        !matches!(self, ChaosKind::BitFlip | ChaosKind::LostSync | ChaosKind::UncleanElection)
            && !self.is_intercept()
    }

    /// Returns true if the kind acts on single requests.
    pub fn is_intercept(self) -> bool {
        use ChaosKind::*;
        matches!(self, RequestDrop | RequestError | RequestDelay | RequestKill)
    }
}

/// Properties that chaos preserves at all times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Keep {
    /// A majority of the voters is running, is connected, and has all committed records.
    pub quorum: bool,
    /// Every partition has `min.insync.replicas` unharmed replicas in sync.
    pub min_isr: bool,
    /// Minimum number of running brokers.
    pub brokers: usize,
}

/// Parameters of a `chaos` step.
#[derive(Clone, Debug, PartialEq)]
pub struct Chaos {
    pub span: Duration,
    /// Interval between faults.
    pub every: DurationRange,
    /// Kinds with a nonzero weight, in the order of the manual.
    pub faults: Vec<(ChaosKind, u32)>,
    pub keep: Keep,
    /// If true, each seed draws its own subset of the kinds, its own weights and its own rate.
    pub swarm: bool,
}

fn chaos(tree: &Tree) -> Result<Chaos, Diagnostic> {
    let default_interval = DurationRange { low: Duration(2_000_000_000), high: Duration(10_000_000_000) };
    let every = tree.optional("every", read::duration_range)?.unwrap_or(default_interval);
    if every.high.0 == 0 {
        let at = tree.field("every").map_or(tree.span.clone(), |t| t.span.clone());
        return Err(Diagnostic::new(
            at,
            "the interval between faults is zero, expected one such as \"2s..10s\"",
        ));
    }
    let weight = |kind: ChaosKind| match tree.field("faults") {
        None => u32::from(kind.is_default()),
        Some(faults) => faults.field(kind.word()).and_then(Tree::integer).unwrap_or(0) as u32,
    };
    let faults: Vec<(ChaosKind, u32)> = ChaosKind::ALL
        .iter()
        .copied()
        .map(|kind| (kind, weight(kind)))
        .filter(|(_, weight)| *weight > 0)
        .collect();
    if faults.is_empty() {
        let at = tree.field("faults").map_or(tree.span.clone(), |t| t.span.clone());
        return Err(Diagnostic::new(at, "chaos has no kind of fault, expected at least one weight above 0")
            .help("without \"faults\", every kind that \"keep\" can cover has the weight 1, except those on single requests"));
    }
    let keep = tree.field("keep");
    let flag = |key: &str| keep.and_then(|k| k.field(key)).and_then(Tree::boolean).unwrap_or(false);
    Ok(Chaos {
        span: read::duration(tree.required("for")?)?,
        every,
        faults,
        keep: Keep {
            quorum: flag("quorum"),
            min_isr: flag("min_isr"),
            brokers: keep.and_then(|k| k.field("brokers")).and_then(Tree::integer).unwrap_or(0) as usize,
        },
        swarm: tree.field("swarm").and_then(Tree::boolean).unwrap_or(true),
    })
}
