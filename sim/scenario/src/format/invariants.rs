//! The key `invariants`: conditions on a whole run.

use super::condition::schema::CONDITION;
use super::condition::{Condition, FieldCheck, Input, Subject, Test, Usage, condition};
use super::names::Names;
use crate::diagnostic::Diagnostic;
use crate::syntax::read;
use crate::syntax::schema::{Field, Object, ObjectId, Schema, opt};
use crate::syntax::tree::Tree;
use crate::{Duration, InvariantKind, Target};

#[derive(Clone, Debug, PartialEq)]
pub struct Invariant {
    /// Unique in its scenario.
    pub name: String,
    pub kind: InvariantKind,
    pub condition: Condition,
    /// For how long at a time the invariant may be broken.
    pub grace: Option<Duration>,
    /// The line of the file on which it begins.
    pub line: usize,
}

const KINDS: [(&str, InvariantKind); 3] = [
    ("always", InvariantKind::Always),
    ("never", InvariantKind::Never),
    ("sometimes", InvariantKind::Sometimes),
];

pub(crate) const HOW_TO_WRITE: &str = "put the condition under \"always\", \"never\" or \"sometimes\", as in \
    { \"always\": { \"topic\": \"orders\", \"isr_size\": { \"at_least\": 2 } } }";

const INVARIANT: Schema = Schema::Object(&Object {
    id: ObjectId::Invariant,
    name: "an invariant",
    doc: "An [invariant](../invariants.md) is a condition on a whole run. It has one of `always`, `never` and \
          `sometimes`.",
    fields: &[
        opt("name", Schema::Text, "The name in reports. Default: the condition in words."),
        opt("always", CONDITION, "A condition that must hold at every moment."),
        opt("never", CONDITION, "A condition that must hold at no moment."),
        opt(
            "sometimes",
            CONDITION,
            "A condition that must hold at some moment, in at least one run of a sweep.",
        ),
        opt(
            "grace",
            Schema::Duration,
            "For how long at a time `always` or `never` may be broken. Default: not at all.",
        ),
    ],
});

pub(super) const KEY: Field =
    opt("invariants", Schema::List(&INVARIANT), "The conditions that are watched through all steps.");

/// Reads the invariants. They can use the names that any step defines.
pub(crate) fn invariants(tree: Option<&Tree>, names: &mut Names<'_>) -> Result<Vec<Invariant>, Diagnostic> {
    let mut all: Vec<Invariant> = Vec::new();
    for tree in tree.map_or(&[][..], Tree::one_or_many) {
        let invariant = invariant(tree, names)?;
        if let Some(earlier) = all.iter().find(|earlier| earlier.name == invariant.name) {
            let text = format!("the invariant on line {} is also called \"{}\"", earlier.line, earlier.name);
            return Err(tree.field("name").unwrap_or(tree).error(text).help("give each its own \"name\""));
        }
        all.push(invariant);
    }
    Ok(all)
}

fn invariant(tree: &Tree, names: &mut Names<'_>) -> Result<Invariant, Diagnostic> {
    let mut given = KINDS.into_iter().filter_map(|(key, kind)| Some((key, kind, tree.field(key)?)));
    let Some((key, kind, value)) = given.next() else {
        return Err(tree.error_at_start("this invariant has no condition").help(HOW_TO_WRITE));
    };
    if let Some((other, _, value)) = given.next() {
        let text = format!("this invariant has both \"{key}\" and \"{other}\", expected one");
        return Err(value.error(text).help("write two invariants"));
    }

    let condition = condition(value, Usage::DuringRun, names)?;
    check_event(&condition, kind, value)?;
    if let Some(grace) = tree.field("grace") {
        check_grace(&condition, kind, grace)?;
    }
    let grace = tree.optional("grace", read::duration)?;

    let name = match tree.field("name") {
        Some(name) if read::text(name)?.trim().is_empty() => {
            return Err(name.error("found an empty name").help("name the invariant, or remove \"name\""));
        }
        Some(name) => read::string(name)?,
        None => {
            let over = condition.longest_window().map_or(String::new(), |over| format!(" over {over}"));
            let grace = grace.map_or(String::new(), |grace| format!(", grace {grace}"));
            format!("{key} {condition}{over}{grace}")
        }
    };
    Ok(Invariant { name, kind, condition, grace, line: names.line(tree.span.start) })
}

/// An event lasts no time. So it cannot be there at every moment, and its absence at some moment says nothing.
fn check_event(condition: &Condition, kind: InvariantKind, value: &Tree) -> Result<(), Diagnostic> {
    // The event with which a node resigns would come from a node that no longer has the role.
    if let Subject::Node(role) = &condition.subject
        && !matches!(role, Target::Name(_) | Target::Rack(_))
        && condition.depends_on(Input::Events)
    {
        let text = format!("{role} changes during a run, so this invariant could miss an event");
        return Err(value.required("node")?.error(text).help("name a node, or leave out \"node\""));
    }

    for (atom, is_negated) in condition.atoms() {
        if let Test::Event(event, _) = atom
            && is_negated != (kind == InvariantKind::Always)
        {
            let name = event.name;
            let text = format!("every run has moments without {name}, so this invariant checks nothing");
            let help = format!("put {{ \"event\": \"{name}\" }} under \"never\" or \"sometimes\"");
            return Err(value.required("event")?.error(text).help(help));
        }
    }
    Ok(())
}

fn check_grace(condition: &Condition, kind: InvariantKind, grace: &Tree) -> Result<(), Diagnostic> {
    let stays_broken = |check: &FieldCheck| match kind {
        InvariantKind::Never => check.negated().can_only_fail(),
        _ => check.can_only_fail(),
    };

    let problem = if kind == InvariantKind::Sometimes {
        "\"grace\" applies only to \"always\" and \"never\""
    } else if condition.depends_on(Input::Events) {
        "an event lasts no time, so \"grace\" would allow every event"
    } else if condition.checks.iter().all(stays_broken) {
        "this field covers the run so far, so a breach never ends, and \"grace\" could only hide it"
    } else {
        return Ok(());
    };
    Err(grace.error(problem).help("remove \"grace\""))
}
