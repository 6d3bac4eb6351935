//! `finally.violations`: the violations that a scenario requires, allows or forbids.

use super::condition::{check_checker_name, checker_of_run};
use super::names::Names;
use super::value_sets::CHECKERS;
use crate::checker_names::{Checker, Concern};
use crate::diagnostic::Diagnostic;
use crate::syntax::nearest::suggestion;
use crate::syntax::read;
use crate::syntax::schema::{Object, ObjectId, Schema, opt};
use crate::syntax::tree::{Kind, Tree};

/// What a scenario declares about its violations. By default, a run fails on a broken guarantee and on harm to a message.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DeclaredViolations {
    /// The checkers must find these. Their causes and effects may occur too.
    pub has: Vec<DeclaredViolation>,
    /// These may occur wherever Kafka allows them.
    pub allow: Vec<DeclaredViolation>,
    /// These must not occur, even if another list covers them.
    pub lacks: Vec<DeclaredViolation>,
    /// True for a plain list, which forbids everything that is not in `has`.
    pub is_exhaustive: bool,
}

/// The name of an invariant, or that of a checker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeclaredViolation {
    pub name: String,
    /// The only topic that matches. For `missed`, it is a group.
    pub scope: Option<String>,
}

const VIOLATION: Schema = Schema::Either(
    &[
        Schema::Text,
        Schema::Object(&Object {
            id: ObjectId::Violation,
            name: "a violation",
            doc: "This form selects the violations on one topic, or those of one group. Write either `name` and \
                  `topic`, or one of the other keys alone, as in `{ \"lost-write\": \"clicks\" }`.",
            fields: &[
                opt(
                    "name",
                    Schema::Text,
                    "The checker that reports the violation, or the name of an invariant.",
                )
                .with_values(&[CHECKERS]),
                opt("topic", Schema::Text, "Only violations on this topic match. Default: any topic."),
                opt("lost-write", Schema::Text, "Lost messages of this topic."),
                opt("duplicate", Schema::Text, "Duplicates in this topic."),
                opt("nonmonotonic-send", Schema::Text, "Messages that are out of order in this topic."),
                opt("missed", Schema::Text, "Messages that this group has skipped."),
                opt("G1a", Schema::Text, "Aborted messages of this topic that a consumer has read."),
                opt("torn-transaction", Schema::Text, "Transactions of which this topic has only a part."),
                opt("mirror-skip", Schema::Text, "Messages of this topic that a mirror has skipped."),
                opt(
                    "mirror-duplicate",
                    Schema::Text,
                    "Messages of this topic that a mirror has copied twice.",
                ),
                opt("mirror-reorder", Schema::Text, "Messages of this topic that a mirror has reordered."),
                opt("unseen", Schema::Text, "Messages of this topic that could not be checked."),
            ],
        }),
    ],
    "a checker's name, or an object such as { \"lost-write\": TOPIC }",
);

const LISTS: Object = Object {
    id: ObjectId::Violations,
    name: "violations",
    doc: "This form requires, allows and forbids violations. Harm to a message fails the run unless `has` or \
          `allow` names it. A broken guarantee fails it unless `has` names it, or one of its causes or effects.",
    fields: &[
        opt("has", Schema::List(&VIOLATION), "The violations that the checkers must report.")
            .with_values(&[CHECKERS]),
        opt(
            "allow",
            Schema::List(&VIOLATION),
            "The harm that may occur where Kafka allows it. It never excuses a broken guarantee.",
        )
        .with_values(&[CHECKERS]),
        opt("lacks", Schema::List(&VIOLATION), "The violations that the checkers must not report.")
            .with_values(&[CHECKERS]),
    ],
};

pub(super) const VIOLATIONS: Schema = Schema::Either(
    &[Schema::List(&VIOLATION), Schema::Object(&LISTS)],
    "a list of checkers' names, or { \"has\": […], \"allow\": […], \"lacks\": […] }",
);

pub(super) fn violations(root: &Tree, names: &Names<'_>) -> Result<DeclaredViolations, Diagnostic> {
    let Some(tree) = root.field("finally").and_then(|finally| finally.field("violations")) else {
        return Ok(DeclaredViolations::default());
    };
    let invariants = root.field("invariants").map_or(&[][..], Tree::one_or_many);
    let list = |items: &[Tree]| -> Result<Vec<_>, _> {
        items.iter().map(|item| violation(item, invariants, names)).collect()
    };
    if matches!(tree.kind, Kind::List(_)) {
        return Ok(DeclaredViolations {
            has: list(tree.one_or_many())?,
            is_exhaustive: true,
            ..DeclaredViolations::default()
        });
    }

    let items = |key: &str| tree.field(key).map_or(&[][..], Tree::one_or_many);
    let declared = DeclaredViolations {
        has: list(items("has"))?,
        allow: list(items("allow"))?,
        lacks: list(items("lacks"))?,
        is_exhaustive: false,
    };
    for (place, allowed) in items("allow").iter().zip(&declared.allow) {
        check_allowed(place, allowed, &declared.lacks)?;
    }
    Ok(declared)
}

/// Refuses an entry of `allow` that could never let a run pass.
fn check_allowed(
    place: &Tree,
    allowed: &DeclaredViolation,
    lacks: &[DeclaredViolation],
) -> Result<(), Diagnostic> {
    let name = &allowed.name;
    if Checker::named(name).and_then(Checker::harm).is_none() {
        let harms = Checker::HARMS.map(|(checker, _)| checker.name()).join(", ");
        let problem = place.error(format!("\"allow\" takes only harm to messages, and \"{name}\" is none"));
        return Err(
            problem.help(format!("remove it, or move it to \"has\" to require it. \"allow\" takes {harms}"))
        );
    }

    let covers =
        |it: &DeclaredViolation| it.name == *name && (it.scope.is_none() || it.scope == allowed.scope);
    if lacks.iter().any(covers) {
        let problem = place.error(format!("\"allow\" permits {name}, but \"lacks\" forbids it"));
        return Err(problem.help("remove it from one of the two lists"));
    }
    Ok(())
}

fn violation(tree: &Tree, invariants: &[Tree], names: &Names<'_>) -> Result<DeclaredViolation, Diagnostic> {
    let qualified = |scope: &Tree| names.qualified(read::text(scope)?, &scope.span);
    let is_object = matches!(tree.kind, Kind::Map(_));
    if is_object {
        let is_long_form = |key: &str| matches!(key, "name" | "topic");
        match tree.entries() {
            [only] if !is_long_form(&only.key) => {
                return Ok(DeclaredViolation {
                    name: only.key.clone(),
                    scope: Some(qualified(&only.value)?),
                });
            }
            all if tree.field("name").is_some() && all.iter().all(|entry| is_long_form(&entry.key)) => {}
            _ => {
                let problem = tree.error("this entry does not name exactly one checker");
                return Err(problem.help("write one entry for each, such as { \"lost-write\": \"clicks\" }"));
            }
        }
    }

    let name_tree = tree.field("name").unwrap_or(tree);
    let name = read::string(name_tree)?;
    let checker =
        if names_invariant(name_tree, invariants)? { Checker::Invariant } else { checker_of_run(name_tree)? };

    match (tree.field("topic"), checker.concern()) {
        (Some(topic), Concern::Nodes | Concern::Program | Concern::Invariant) => {
            let text = format!("a violation of {name} has no topic, so this entry can never match");
            Err(topic.error(text).help(format!("write only \"{name}\"")))
        }
        (Some(topic), Concern::Group) => {
            let text = format!("a violation of {name} belongs to a group, and not to a topic");
            Err(topic.error(text).help(format!("write {{ \"{name}\": GROUP }}")))
        }
        _ => Ok(DeclaredViolation { name, scope: tree.optional("topic", qualified)? }),
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_harm_has_a_short_form() {
        let keys: Vec<&str> = VIOLATION.objects()[0].fields.iter().map(|field| field.name).collect();
        let harms = Checker::HARMS.iter().filter(|(checker, _)| checker.concern() != Concern::Program);
        assert_eq!(keys[2..], Vec::from_iter(harms.map(|(checker, _)| checker.name())));
    }
}
