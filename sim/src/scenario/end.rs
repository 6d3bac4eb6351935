//! The `finally` section: the actions after the last step, and the conditions that must hold then.

use super::names::Names;
use super::shape::{Object, ObjectId, Shape, opt, req};
use super::tree::{Kind, Tree};
use super::verbs::expect::{self, EXPECT_SHAPE};
use super::{Duration, Expect, read};
use crate::problem::Problem;

/// The `finally` section of a scenario.
#[derive(Clone, Debug, PartialEq)]
pub struct Finally {
    /// Violations that the checkers must find. If `None`, no guarantee may be violated.
    pub violations: Option<WantedViolations>,
    /// Expectations for the very end of the run.
    pub expect: Vec<Expect>,
    /// Maximum time for consumers to catch up.
    pub within: Duration,
    /// If true, all nodes are started and all faults are healed first.
    pub restore: bool,
}

/// Violations that the checkers must find.
#[derive(Clone, Debug, PartialEq)]
pub enum WantedViolations {
    /// Exactly these.
    Exactly(Vec<WantedViolation>),
    /// All of the first list, and none of the second.
    HasLacks(Vec<WantedViolation>, Vec<WantedViolation>),
}

/// An expected violation: a checker's name, optionally restricted to one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WantedViolation {
    pub name: String,
    pub topic: Option<String>,
}

const VIOLATION: Shape = Shape::Either(
    &[
        Shape::Text,
        Shape::Object(&Object {
            id: ObjectId::Violation,
            name: "a violation",
            doc: "A violation reported by a checker, optionally restricted to one topic.",
            fields: &[
                req("name", Shape::Text, "The name of the checker."),
                opt("topic", Shape::Text, "Match only violations on this topic."),
            ],
        }),
    ],
    "a checker's name, or { \"name\": …, \"topic\": … }",
);

pub(super) const FINALLY: Shape = Shape::Object(&Object {
    id: ObjectId::Finally,
    name: "the end",
    doc: "What happens after the last step, and what must hold then.",
    fields: &[
        opt(
            "violations",
            Shape::Either(
                &[
                    Shape::List(&VIOLATION),
                    Shape::Object(&Object {
                        id: ObjectId::Violations,
                        name: "violations",
                        doc: "Violations that must be found, and violations that must not.",
                        fields: &[
                            opt("has", Shape::List(&VIOLATION), "Violations that must be found. Others may be found too."),
                            opt("lacks", Shape::List(&VIOLATION), "Violations that must not be found."),
                        ],
                    }),
                ],
                "a list of checkers' names, or { \"has\": […], \"lacks\": […] }",
            ),
            "The checkers must find exactly these violations, exempt or not. Default: any that are \
             exempt.",
        ),
        opt(
            "expect",
            Shape::Either(&[EXPECT_SHAPE, Shape::List(&EXPECT_SHAPE)], "an expectation or a list of them"),
            "Expectations that must hold at the very end.",
        ),
        opt("within", Shape::Duration, "Maximum time for consumers to catch up. Default: 60s."),
        opt("restore", Shape::Bool, "If true, all nodes are started and all faults are healed first. Default: false."),
    ],
});

pub(super) fn finally(tree: Option<&Tree>, names: &mut Names<'_>) -> Result<Finally, Problem> {
    let field = |key: &str| tree.and_then(|t| t.field(key));
    let within = field("within").map(read::duration).transpose()?;
    let violations = match field("violations") {
        None => None,
        Some(list) if matches!(list.kind, Kind::List(_)) => {
            Some(WantedViolations::Exactly(wanted_all(Some(list))?))
        }
        Some(both) => {
            Some(WantedViolations::HasLacks(wanted_all(both.field("has"))?, wanted_all(both.field("lacks"))?))
        }
    };
    let expect = match field("expect") {
        None => Vec::new(),
        Some(list) => list
            .one_or_many()
            .iter()
            .map(|e| expect::no_rates(e).and_then(|()| expect::expect(e, None, None, names)))
            .collect::<Result<_, _>>()?,
    };
    Ok(Finally {
        violations,
        expect,
        within: within.unwrap_or(Duration(60_000_000_000)),
        restore: field("restore").and_then(Tree::boolean).unwrap_or(false),
    })
}

fn wanted_all(tree: Option<&Tree>) -> Result<Vec<WantedViolation>, Problem> {
    tree.map_or(&[][..], Tree::one_or_many).iter().map(wanted).collect()
}

fn wanted(tree: &Tree) -> Result<WantedViolation, Problem> {
    let name_tree = tree.field("name").unwrap_or(tree);
    let name = read::string(name_tree)?;
    expect::checker_name(&name, &name_tree.span)?;
    Ok(WantedViolation { name, topic: tree.field("topic").and_then(Tree::text).map(str::to_owned) })
}
