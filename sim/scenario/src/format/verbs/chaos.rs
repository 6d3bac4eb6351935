//! Syntax of the `chaos` verb. `runner::chaos` generates and schedules the faults.

use super::VerbSpec;
use crate::Verb;
use crate::diagnostic::Diagnostic;
use crate::fault_kinds::{FaultKind, Use};
use crate::syntax::read;
use crate::syntax::schema::{Field, Object, ObjectId, Schema, opt, req};
use crate::syntax::tree::Tree;
use crate::units::{Duration, DurationRange};

pub(super) static CHAOS: VerbSpec = VerbSpec {
    key: opt(
        "chaos",
        CHAOS_SCHEMA,
        "Injects random faults, which the seed decides. [Faults and chaos](../faults.md) explains the rules.",
    ),
    extra_keys: &["cluster"],
    parse: |verb, _| Ok(Verb::Chaos(Box::new(chaos(verb.value)?))),
};

const CHAOS_SCHEMA: Schema = Schema::Object(&Object {
    id: ObjectId::Chaos,
    name: "chaos",
    doc: "Use `faults` to choose the kinds of faults, and `keep` to limit their damage.",
    fields: &[
        req("for", Schema::Duration, "How long chaos lasts."),
        opt("every", Schema::DurationRange, "The time between two faults. Default: `\"2s..10s\"`."),
        opt(
            "faults",
            Schema::Object(&Object {
                id: ObjectId::FaultWeights,
                name: "fault weights",
                doc: "Each key is a kind of fault. Its weight says how often it is drawn, relative to the \
                      other kinds. A kind that you leave out is never drawn.",
                fields: &CHAOS_KINDS,
            }),
            "The kinds of faults to draw from. Default: the weight 1 for every kind except `bit_flip`, \
             `lost_sync`, `unclean_election` and those that begin with `request_` or `node_request_`.",
        ),
        opt(
            "keep",
            Schema::Object(&Object {
                id: ObjectId::ChaosKeep,
                name: "what chaos keeps",
                doc: "Chaos chooses its faults so that these properties hold at every moment. Faults of the \
                      kinds `bit_flip`, `lost_sync` and `unclean_election` can still lose data.",
                fields: &[
                    opt(
                        "quorum",
                        Schema::Bool,
                        "If true, a majority of the controllers stays available. Default: `false`.",
                    ),
                    opt(
                        "min_isr",
                        Schema::Bool,
                        "If true, every partition keeps at least `min.insync.replicas` replicas in sync. \
                         Default: `false`.",
                    ),
                    opt(
                        "brokers",
                        Schema::Int(0, 1000),
                        "The least number of brokers that keep running. Default: `0`.",
                    ),
                ],
            }),
            "The properties that the faults must not break. Default: none.",
        ),
        opt(
            "swarm",
            Schema::Bool,
            "If true, the seeds of a sweep differ more. Each seed may leave out some kinds of faults, \
             change the weights of the others, and inject faults less often. Default: `true`.",
        ),
    ],
});

const CHAOS_KINDS: [Field; FaultKind::IN_CHAOS.len()] = {
    let weight = opt("", Schema::Int(0, 1_000_000), "");
    let mut fields = [weight; FaultKind::IN_CHAOS.len()];
    let mut index = 0;
    while index < fields.len() {
        fields[index].name = FaultKind::IN_CHAOS[index].name();
        fields[index].doc = FaultKind::IN_CHAOS[index].description();
        index += 1;
    }
    fields
};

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
    pub faults: Vec<(FaultKind, u32)>,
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
    let weight = |kind: FaultKind| match tree.field("faults") {
        None => u32::from(kind.row().in_chaos == Use::ByDefault),
        Some(faults) => faults.field(kind.name()).and_then(Tree::integer).unwrap_or(0) as u32,
    };
    let faults: Vec<(FaultKind, u32)> = FaultKind::IN_CHAOS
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
