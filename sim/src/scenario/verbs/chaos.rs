//! Random faults, drawn from the seed. What they are and when they come is in `runner::chaos`.

use super::Form;
use crate::problem::Problem;
use crate::scenario::shape::{Field, Object, ObjectId, Shape, opt, req};
use crate::scenario::tree::Tree;
use crate::scenario::units::{Duration, DurationRange};
use crate::scenario::{Verb, read};

/// The verb `chaos`.
pub(super) static CHAOS: Form = Form {
    key: opt("chaos", CHAOS_SHAPE, "Inject random faults, drawn from the seed."),
    beside: &[],
    read: |verb, _| Ok(Verb::Chaos(Box::new(chaos(verb.value)?))),
};

const CHAOS_SHAPE: Shape = Shape::Object(&Object {
    id: ObjectId::Chaos,
    name: "chaos",
    doc: "Random faults, drawn from the seed. They never break what keep names.",
    fields: &[
        req("for", Shape::Duration, "How long chaos lasts."),
        opt("every", Shape::DurationRange, "The pause between two faults. Default: 2s..10s."),
        opt(
            "faults",
            Shape::Object(&Object {
                id: ObjectId::FaultWeights,
                name: "fault weights",
                doc: "How often each kind is drawn, relative to the others. faults.md describes the kinds.",
                fields: &CHAOS_KINDS,
            }),
            "Weights of the kinds of faults. Default: 1 for every kind that keep can cover.",
        ),
        opt(
            "keep",
            Shape::Object(&Object {
                id: ObjectId::ChaosKeep,
                name: "what chaos keeps",
                doc: "The faults never break this, not even for a moment.",
                fields: &[
                    opt("quorum", Shape::Bool, "true: a majority of the controllers."),
                    opt("min_isr", Shape::Bool, "true: min.insync.replicas for every partition."),
                    opt("brokers", Shape::Int(0, 1000), "At least this many running brokers."),
                ],
            }),
            "What the faults never break. Default: nothing.",
        ),
        opt(
            "swarm",
            Shape::Bool,
            "true: each seed draws its own subset of the kinds, its own weights and its own rate. \
             Default: true.",
        ),
    ],
});

const fn weight(name: &'static str) -> Field {
    opt(name, Shape::Int(0, 1_000_000), "The weight of this kind. Default: 0, never drawn.")
}

const CHAOS_KINDS: [Field; 19] = [
    weight("kill"),
    weight("crash_loop"),
    weight("stop"),
    weight("power_off"),
    weight("wipe"),
    weight("stale_disk"),
    weight("pause"),
    weight("cut"),
    weight("link"),
    weight("disk"),
    weight("clock"),
    weight("client_kill"),
    weight("client_stop"),
    weight("hostile"),
    weight("admin"),
    weight("voters"),
    weight("bit_flip"),
    weight("lost_sync"),
    weight("unclean_election"),
];

/// A kind of fault that chaos draws.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChaosKind {
    /// kill -9 of a node, which is started again after a while.
    Kill,
    /// kill -9 or a power loss of a node again and again, each soon after its start.
    CrashLoop,
    /// A controlled shutdown of a node, which is started again.
    Stop,
    /// A power loss of a node's host, which is started again.
    PowerOff,
    /// A node loses its disk, and starts with an empty one.
    Wipe,
    /// A broker starts with an old copy of its disk, or with another's.
    StaleDisk,
    /// SIGSTOP and SIGCONT, of a node or a client.
    Pause,
    /// A cut between hosts, and its end; a jam, connections that break, names that nobody resolves.
    Cut,
    /// Slow, lossy or narrow links, and their end.
    Link,
    /// Something wrong with a node's disk, a log directory or a partition's files, and its end.
    Disk,
    /// A node's or a client's wall clock steps or drifts, and is set right.
    Clock,
    /// kill -9 of a client, which is started again.
    ClientKill,
    /// A client closes, and is started again.
    ClientStop,
    /// A hostile client of the scenario that has not been started runs for a while.
    Hostile,
    /// What operators do: reassignments, settings, new, larger and deleted topics, elections, rolling restarts.
    Admin,
    /// A controller is taken out of the quorum and put back, where voters can be changed.
    Voters,
    /// A bit flips on a node's disk. Nothing covers it: only if it is named.
    BitFlip,
    /// A power loss after syncs that lied. Nothing covers it: only if it is named.
    LostSync,
    /// Unclean elections. Nothing covers them: only if they are named.
    UncleanElection,
}

impl ChaosKind {
    /// All kinds, in the order of the manual.
    pub const ALL: [ChaosKind; 19] = [
        ChaosKind::Kill,
        ChaosKind::CrashLoop,
        ChaosKind::Stop,
        ChaosKind::PowerOff,
        ChaosKind::Wipe,
        ChaosKind::StaleDisk,
        ChaosKind::Pause,
        ChaosKind::Cut,
        ChaosKind::Link,
        ChaosKind::Disk,
        ChaosKind::Clock,
        ChaosKind::ClientKill,
        ChaosKind::ClientStop,
        ChaosKind::Hostile,
        ChaosKind::Admin,
        ChaosKind::Voters,
        ChaosKind::BitFlip,
        ChaosKind::LostSync,
        ChaosKind::UncleanElection,
    ];

    /// The word in the file.
    pub fn word(self) -> &'static str {
        match self {
            ChaosKind::Kill => "kill",
            ChaosKind::CrashLoop => "crash_loop",
            ChaosKind::Stop => "stop",
            ChaosKind::PowerOff => "power_off",
            ChaosKind::Wipe => "wipe",
            ChaosKind::StaleDisk => "stale_disk",
            ChaosKind::Pause => "pause",
            ChaosKind::Cut => "cut",
            ChaosKind::Link => "link",
            ChaosKind::Disk => "disk",
            ChaosKind::Clock => "clock",
            ChaosKind::ClientKill => "client_kill",
            ChaosKind::ClientStop => "client_stop",
            ChaosKind::Hostile => "hostile",
            ChaosKind::Admin => "admin",
            ChaosKind::Voters => "voters",
            ChaosKind::BitFlip => "bit_flip",
            ChaosKind::LostSync => "lost_sync",
            ChaosKind::UncleanElection => "unclean_election",
        }
    }

    /// Whether `keep` can cover it: then what was promised holds whatever it does. Others are drawn only if the scenario
    /// gives them a weight.
    pub fn can_be_covered(self) -> bool {
        !matches!(self, ChaosKind::BitFlip | ChaosKind::LostSync | ChaosKind::UncleanElection)
    }
}

/// What chaos never breaks, not for an instant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Keep {
    /// A majority of the voters runs, is connected, and has what is committed.
    pub quorum: bool,
    /// `min.insync.replicas` of every partition are in sync and unharmed.
    pub min_isr: bool,
    /// The least number of running brokers.
    pub brokers: usize,
}

/// Random faults from the seed.
#[derive(Clone, Debug, PartialEq)]
pub struct Chaos {
    /// How long.
    pub span: Duration,
    /// The pause between two faults.
    pub every: DurationRange,
    /// Weights of the kinds, in the order of the manual; those of weight 0 are left out.
    pub faults: Vec<(ChaosKind, u32)>,
    /// What is never broken.
    pub keep: Keep,
    /// Each seed draws its own subset of the kinds, its own weights and its own rate.
    pub swarm: bool,
}

fn chaos(tree: &Tree) -> Result<Chaos, Problem> {
    let seldom = DurationRange { low: Duration(2_000_000_000), high: Duration(10_000_000_000) };
    let every = tree.maybe("every", read::durations)?.unwrap_or(seldom);
    if every.high.0 == 0 {
        let at = tree.field("every").map_or(tree.span.clone(), |t| t.span.clone());
        return Err(Problem::new(
            at,
            "there is no pause between the faults, expected one such as \"2s..10s\"",
        ));
    }
    let weight = |kind: ChaosKind| match tree.field("faults") {
        None => u32::from(kind.can_be_covered()),
        Some(faults) => faults.field(kind.word()).and_then(Tree::integer).unwrap_or(0) as u32,
    };
    let faults: Vec<(ChaosKind, u32)> = ChaosKind::ALL
        .into_iter()
        .map(|kind| (kind, weight(kind)))
        .filter(|(_, weight)| *weight > 0)
        .collect();
    if faults.is_empty() {
        let at = tree.field("faults").map_or(tree.span.clone(), |t| t.span.clone());
        return Err(Problem::new(at, "chaos has no kind of fault, expected at least one weight above 0")
            .help("without \"faults\", every kind that \"keep\" can cover has the weight 1"));
    }
    let keep = tree.field("keep");
    let truth = |key: &str| keep.and_then(|k| k.field(key)).and_then(Tree::boolean).unwrap_or(false);
    Ok(Chaos {
        span: read::duration(tree.need("for")?)?,
        every,
        faults,
        keep: Keep {
            quorum: truth("quorum"),
            min_isr: truth("min_isr"),
            brokers: keep.and_then(|k| k.field("brokers")).and_then(Tree::integer).unwrap_or(0) as usize,
        },
        swarm: tree.field("swarm").and_then(Tree::boolean).unwrap_or(true),
    })
}
