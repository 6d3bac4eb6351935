//! The `finally` section: the actions after the last step, and the conditions that must hold then.

use super::condition::schema::CONDITION;
use super::condition::{Condition, Usage, check_checker_name, checker_of_run, condition};
use super::names::Names;
use super::value_sets::CHECKERS;
use crate::checker_names::{Checker, Concern};
use crate::diagnostic::Diagnostic;
use crate::syntax::nearest::suggestion;
use crate::syntax::read;
use crate::syntax::schema::{Object, ObjectId, Schema, opt, req};
use crate::syntax::tree::{Kind, Tree};
use crate::{Client, Duration};

/// The `finally` section of a scenario.
#[derive(Clone, Debug, PartialEq)]
pub struct Finally {
    /// Violations that the checkers must find. If `None`, no guarantee may be violated.
    pub violations: Option<ExpectedViolations>,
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

/// Violations that the checkers must find.
#[derive(Clone, Debug, PartialEq)]
pub enum ExpectedViolations {
    /// Exactly these.
    Exactly(Vec<ExpectedViolation>),
    /// Requires all of the first list, and forbids all of the second. A broken guarantee is forbidden too, unless it
    /// belongs to the same event as a required violation.
    HasLacks(Vec<ExpectedViolation>, Vec<ExpectedViolation>),
}

impl ExpectedViolations {
    /// Returns those that the checkers must find.
    pub fn required(&self) -> &[ExpectedViolation] {
        match self {
            ExpectedViolations::Exactly(required) | ExpectedViolations::HasLacks(required, _) => required,
        }
    }
}

/// An expected violation: the name of an invariant, or that of a checker, optionally restricted to one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectedViolation {
    pub name: String,
    pub topic: Option<String>,
}

const VIOLATION: Schema = Schema::Either(
    &[
        Schema::Text,
        Schema::Object(&Object {
            id: ObjectId::Violation,
            name: "a violation",
            doc: "This form selects the violations of one checker on one topic.",
            fields: &[
                req(
                    "name",
                    Schema::Text,
                    "The checker that reports the violation, or the name of an invariant.",
                )
                .with_values(&[CHECKERS]),
                opt("topic", Schema::Text, "Only violations on this topic match. Default: any topic."),
            ],
        }),
    ],
    "a checker's name, or { \"name\": …, \"topic\": … }",
);

const VIOLATIONS: Object = Object {
    id: ObjectId::Violations,
    name: "violations",
    doc: "This form requires some violations and forbids others. A broken guarantee that is in neither \
          list still fails the run, unless it is a cause or an effect of a violation in `has`.",
    fields: &[
        opt("has", Schema::List(&VIOLATION), "The violations that the checkers must report.")
            .with_values(&[CHECKERS]),
        opt("lacks", Schema::List(&VIOLATION), "The violations that the checkers must not report.")
            .with_values(&[CHECKERS]),
    ],
};

pub(crate) const FINALLY: Schema = Schema::Object(&Object {
    id: ObjectId::Finally,
    name: "the end",
    doc: "The key `finally` says what happens after the last step, and what must hold then.",
    fields: &[
        opt(
            "violations",
            Schema::Either(
                &[Schema::List(&VIOLATION), Schema::Object(&VIOLATIONS)],
                "a list of checkers' names, or { \"has\": […], \"lacks\": […] }",
            ),
            "With a list, the run fails if a listed violation is missing, or if any other is reported. That \
             includes the violations that [Kafka allows](checkers.md). Default: the run fails on any \
             violation that Kafka does not allow.",
        )
        .with_values(&[CHECKERS])
        .taking(
            "a list of [checkers](checkers.md), of names of [invariants](invariants.md) or of [violations on a topic](#a-violation), or [`has` \
             and `lacks`](#violations)",
        ),
        opt(
            "fail_on_loss",
            Schema::Bool,
            "If true, the run fails when an acknowledged message is lost, even if Kafka allows the loss or \
             `violations` lists it. The option `--fail-on-loss` sets this key. Default: `false`.",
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
    let invariants = root.field("invariants").map_or(&[][..], Tree::one_or_many);
    let within = field("within").map(read::duration).transpose()?;
    let violations = match field("violations") {
        None => None,
        Some(list) if matches!(list.kind, Kind::List(_)) => {
            Some(ExpectedViolations::Exactly(expected_violations(Some(list), invariants, names)?))
        }
        Some(both) => Some(ExpectedViolations::HasLacks(
            expected_violations(both.field("has"), invariants, names)?,
            expected_violations(both.field("lacks"), invariants, names)?,
        )),
    };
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

fn expected_violations(
    tree: Option<&Tree>,
    invariants: &[Tree],
    names: &Names<'_>,
) -> Result<Vec<ExpectedViolation>, Diagnostic> {
    tree.map_or(&[][..], Tree::one_or_many)
        .iter()
        .map(|tree| expected_violation(tree, invariants, names))
        .collect()
}

fn expected_violation(
    tree: &Tree,
    invariants: &[Tree],
    names: &Names<'_>,
) -> Result<ExpectedViolation, Diagnostic> {
    let name_tree = tree.field("name").unwrap_or(tree);
    let name = read::string(name_tree)?;
    let checker =
        if names_invariant(name_tree, invariants)? { Checker::Invariant } else { checker_of_run(name_tree)? };

    if let (Some(topic), Concern::Nodes | Concern::Program | Concern::Invariant) =
        (tree.field("topic"), checker.concern())
    {
        let text = format!("a violation of {name} has no topic, so this entry can never match");
        return Err(topic.error(text).help(format!("write only \"{name}\"")));
    }
    let topic = tree.optional("topic", |topic| names.qualified(read::text(topic)?, &topic.span))?;
    Ok(ExpectedViolation { name, topic })
}

/// Returns true if the name of a violation refers to the scenario's own invariants, and false for a built-in checker.
fn names_invariant(tree: &Tree, invariants: &[Tree]) -> Result<bool, Diagnostic> {
    let name = read::text(tree)?;
    let Err(unknown) = check_checker_name(name, &tree.span) else {
        return Ok(name == Checker::Invariant.name());
    };

    match invariants.iter().find(|it| it.field("name").and_then(Tree::text) == Some(name)) {
        Some(invariant) if invariant.field("sometimes").is_some() => {
            let problem = tree.error(format!("\"{name}\" has \"sometimes\", and so is never a violation"));
            Err(problem.help("name an invariant with \"always\" or \"never\""))
        }
        Some(_) => Ok(true),
        None => {
            let own: Vec<&str> = invariants.iter().filter_map(|it| it.field("name")?.text()).collect();
            let misspelled = |help| tree.error(format!("there is no invariant \"{name}\"")).help(help);
            Err(suggestion(name, &own).map_or(unknown, misspelled))
        }
    }
}
