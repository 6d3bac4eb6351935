//! The end of a scenario: what is done after the last step, and what must hold then.

use super::names::Names;
use super::shape::{Object, ObjectId, Shape, opt, req};
use super::tree::{Kind, Tree};
use super::verbs::expect::{self, EXPECT_SHAPE};
use super::{Duration, Expect, read};
use crate::problem::Problem;

/// What is done after the last step, and what must hold then.
#[derive(Clone, Debug, PartialEq)]
pub struct Finally {
    /// What the checkers must find; absent: nothing promised may be broken.
    pub violations: Option<WantedViolations>,
    /// Holds after everything.
    pub expect: Vec<Expect>,
    /// How long consumers may take to catch up.
    pub within: Duration,
    /// Start, heal and repair everything first.
    pub restore: bool,
}

/// What the checkers must find.
#[derive(Clone, Debug, PartialEq)]
pub enum WantedViolations {
    /// Exactly these.
    Exactly(Vec<WantedViolation>),
    /// At least the first, none of the second.
    HasLacks(Vec<WantedViolation>, Vec<WantedViolation>),
}

/// A checker's name, perhaps on one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WantedViolation {
    /// The checker.
    pub name: String,
    /// The topic.
    pub topic: Option<String>,
}

const VIOLATION: Shape = Shape::Either(
    &[
        Shape::Text,
        Shape::Object(&Object {
            id: ObjectId::Violation,
            name: "a violation",
            doc: "A violation that a checker found. With topic, only on that topic.",
            fields: &[
                req("name", Shape::Text, "The name of the checker."),
                opt("topic", Shape::Text, "The topic."),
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
                            opt("has", Shape::List(&VIOLATION), "At least these."),
                            opt("lacks", Shape::List(&VIOLATION), "None of these."),
                        ],
                    }),
                ],
                "a list of checkers' names, or { \"has\": […], \"lacks\": […] }",
            ),
            "The checkers must find exactly these violations, excused or not. Default: any that are \
             excused.",
        ),
        opt(
            "expect",
            Shape::Either(&[EXPECT_SHAPE, Shape::List(&EXPECT_SHAPE)], "an expectation or a list of them"),
            "What must hold at the very end.",
        ),
        opt("within", Shape::Duration, "The longest time for consumers to catch up. Default: 60s."),
        opt("restore", Shape::Bool, "true: first start all nodes and end all faults. Default: false."),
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
