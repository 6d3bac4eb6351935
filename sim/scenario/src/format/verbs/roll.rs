//! Syntax of the `roll` verb.

use super::{VerbInput, VerbSpec};
use crate::diagnostic::Diagnostic;
use crate::format::names::{Names, TARGETS, targets};
use crate::syntax::read;
use crate::syntax::schema::{Field, Schema, opt};
use crate::syntax::tree::Tree;
use crate::{Duration, Target, Verb};

pub(super) static ROLL: VerbSpec = VerbSpec {
    key: opt(
        "roll",
        TARGETS,
        "Does a rolling restart: it restarts nodes, or the instances of a client, one after the other.",
    ),
    extra_keys: &["until", "signal", "down", "gap", "within", "config", "unset", "kafka"],
    parse: |verb, names| Ok(Verb::Roll(Box::new(roll(verb, names)?))),
};

/// Keys that accompany only `roll`.
pub(super) const EXTRA_KEYS: [Field; 4] = [
    opt(
        "until",
        Schema::Words(&["isr", "ready", "started"]),
        "roll: What to wait for after each node starts. With `\"isr\"`, a broker must be in the ISR of all \
         its partitions, and a controller must have caught up. With `\"ready\"`, the node must accept \
         requests. `\"started\"` does not wait. Default: `\"isr\"`.",
    ),
    opt(
        "signal",
        Schema::Words(&["stop", "kill"]),
        "roll: How to end each node or instance. Default: `\"stop\"`.",
    ),
    opt("down", Schema::Duration, "roll: How long each node or instance stays down. Default: `\"0s\"`."),
    opt(
        "gap",
        Schema::Duration,
        "roll: An extra pause before the next node or instance is ended. Default: `\"0s\"`.",
    ),
];

const DEFAULT_WITHIN: Duration = Duration(600_000_000_000);

/// A rolling restart.
#[derive(Clone, Debug, PartialEq)]
pub struct Roll {
    pub targets: Vec<Target>,
    pub until: RollUntil,
    /// True for SIGKILL, false for SIGTERM.
    pub kills: bool,
    /// The time for which each process is down.
    pub down: Duration,
    /// The pause between two processes.
    pub gap: Duration,
    /// The longest wait for `until`, for each node.
    pub within: Duration,
}

/// The state of a restarted node at which a rolling restart continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RollUntil {
    Started,
    /// A broker is unfenced, and a controller runs.
    Ready,
    /// A broker is also in the ISR of all its partitions, and no voter lags behind the quorum's leader.
    InSync,
}

fn roll(verb: &VerbInput<'_>, names: &mut Names<'_>) -> Result<Roll, Diagnostic> {
    let (step, targets) = (verb.step, targets(verb.value, names)?);
    let is_client = |target: &Target| matches!(target, Target::Name(name) if names.clients.contains(name));
    let wait_key = step.field("until").or_else(|| step.field("within"));
    if let Some(key) = wait_key.filter(|_| targets.iter().all(is_client)) {
        return Err(key
            .error("a roll waits for nodes, but not for clients")
            .help("\"gap\" sets a pause between two instances"));
    }
    let until = match step.field("until").and_then(Tree::text) {
        Some("started") => RollUntil::Started,
        Some("ready") => RollUntil::Ready,
        _ => RollUntil::InSync,
    };
    if let Some(within) = step.field("within").filter(|_| until == RollUntil::Started) {
        return Err(within.error("this roll waits for nothing").help("remove \"within\""));
    }
    Ok(Roll {
        targets,
        until,
        kills: step.field("signal").and_then(Tree::text) == Some("kill"),
        down: step.optional("down", read::duration)?.unwrap_or_default(),
        gap: step.optional("gap", read::duration)?.unwrap_or_default(),
        within: step.optional("within", read::duration)?.unwrap_or(DEFAULT_WITHIN),
    })
}
