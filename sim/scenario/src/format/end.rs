//! The `finally` section: the actions after the last step, and the conditions that must hold then.

use super::condition::schema::CONDITION;
use super::condition::{Condition, Usage, condition};
use super::names::Names;
use super::value_sets::CHECKERS;
use super::violations::{DeclaredViolations, VIOLATIONS, violations};
use crate::diagnostic::Diagnostic;
use crate::syntax::read;
use crate::syntax::schema::{Object, ObjectId, Schema, opt};
use crate::syntax::tree::Tree;
use crate::{Client, Duration};

/// The `finally` section of a scenario.
#[derive(Clone, Debug, PartialEq)]
pub struct Finally {
    pub violations: DeclaredViolations,
    /// If true, the loss of an acknowledged message fails the run, whatever Kafka or `violations` allows.
    pub fail_on_loss: bool,
    /// Expectations for the very end of the run.
    pub expect: Vec<Condition>,
    /// The user's deadline for catching up and for the recovery.
    pub within: Option<Duration>,
    /// If true, all nodes are started and all faults are healed first.
    pub restore: bool,
    /// If true, the brokers that are down after the last step stay down while programs catch up.
    pub leave_down: bool,
}

impl Finally {
    /// Returns the time to catch up where no setting bounds it: for programs, for mirrors, and for consumers whose faults
    /// may never end.
    pub fn catch_up_time(&self) -> Duration {
        const DEFAULT: Duration = Duration(60_000_000_000);
        self.within.unwrap_or(DEFAULT)
    }
}

pub(crate) const FINALLY: Schema = Schema::Object(&Object {
    id: ObjectId::Finally,
    name: "the end",
    doc: "The key `finally` says what happens after the last step, and what must hold then.",
    fields: &[
        opt(
            "violations",
            VIOLATIONS,
            "Declares violations. With a plain list, the run fails if a listed violation is missing, or if any \
             other is reported. Default: the run fails on a broken guarantee, and on \
             [harm to a message](../invariants.md#harm-to-messages).",
        )
        .with_values(&[CHECKERS])
        .taking(
            "a list of [checkers](checkers.md), of names of [invariants](../invariants.md) or of [violations on a topic](#a-violation), or [`has`, \
             `allow` and `lacks`](#violations)",
        ),
        opt(
            "fail_on_loss",
            Schema::Bool,
            "If true, the run fails when an acknowledged message is lost, even if `violations` requires or \
             allows the loss. The option `--fail-on-loss` sets this key. Default: `false`.",
        ),
        opt(
            "expect",
            Schema::Either(&[CONDITION, Schema::List(&CONDITION)], "an expectation or a list of them"),
            "Expectations that must hold at the very end, after all clients have stopped. They are checked \
             once, and do not wait.",
        ),
        opt(
            "within",
            Schema::Duration,
            "How long to wait after the last step for consumers, mirrors and programs to catch up, and for \
             a restored cluster to recover. It does not apply to `expect`. Default: a restored cluster and its \
             consumers get as long as their settings require, and all others get 60 seconds.",
        ),
        opt(
            "restore",
            Schema::Bool,
            "If true, Highwater heals all faults and starts the nodes that are down, and the cluster must \
             then recover. A scenario with `chaos` or a `delivery` is always restored. Default: `false`.",
        ),
        opt(
            "leave_down",
            Schema::Bool,
            "If true, brokers that are down after the last step stay down while programs catch up. This \
             finds a program that waits for a dead broker. The scenario must have a program with a \
             `delivery`. Default: `false`.",
        ),
    ],
});

pub(crate) fn finally(root: &Tree, clients: &[Client], names: &mut Names<'_>) -> Result<Finally, Diagnostic> {
    let field = |key: &str| root.field("finally")?.field(key);
    let within = field("within").map(read::duration).transpose()?;
    let violations = violations(root, names)?;
    let expect = match field("expect") {
        None => Vec::new(),
        Some(list) => list
            .one_or_many()
            .iter()
            .map(|tree| condition(tree, Usage::AtEnd, names))
            .collect::<Result<_, _>>()?,
    };
    let leave_down = field("leave_down").filter(|tree| tree.boolean() == Some(true));
    let has_delivery = clients.iter().filter_map(Client::program).any(|program| program.delivery.is_some());
    if let Some(tree) = leave_down.filter(|_| !has_delivery) {
        let diagnostic =
            tree.error("\"leave_down\" checks the progress of programs, but none has a \"delivery\"");
        return Err(diagnostic.help("give a program a \"delivery\", or remove \"leave_down\""));
    }
    Ok(Finally {
        violations,
        fail_on_loss: field("fail_on_loss").and_then(Tree::boolean).unwrap_or(false),
        expect,
        within,
        restore: field("restore").and_then(Tree::boolean).unwrap_or(false),
        leave_down: leave_down.is_some(),
    })
}
