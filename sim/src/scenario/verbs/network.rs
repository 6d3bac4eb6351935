//! The network: cuts and their end, broken connections, links, and names that nobody resolves.

use super::Form;
use crate::problem::Problem;
use crate::scenario::names::{Names, SIDE, not_itself, side};
use crate::scenario::shape::{Object, ObjectId, Shape, opt, req};
use crate::scenario::tree::Tree;
use crate::scenario::values::{TAIL, direction_of, link_settings};
use crate::scenario::{Direction, LinkSettings, Verb, Who};

/// The verb `cut`.
pub(super) static CUT: Form = Form {
    key: opt(
        "cut",
        CUT_SHAPE,
        "Cut the network between two sets: nothing is delivered, and connections are not reset.",
    ),
    beside: &[],
    read: |verb, names| Ok(Verb::Cut(cut(verb.value, names)?)),
};

/// The verb `reset`.
pub(super) static RESET: Form = Form {
    key: opt("reset", RESET_SHAPE, "Break the existing connections between two sets. New ones can be made."),
    beside: &[],
    read: |verb, names| Ok(Verb::Reset(cut(verb.value, names)?)),
};

/// The verb `heal`.
pub(super) static HEAL: Form = Form {
    key: opt(
        "heal",
        Shape::Either(
            &[Shape::Words(&["all", "everything"]), CUT_SHAPE],
            "{ \"between\": [[…], […]] }, \"all\" or \"everything\"",
        ),
        "End one cut, \"all\" cuts, or \"everything\": all network, disk and clock faults.",
    ),
    beside: &[],
    read: |verb, names| {
        Ok(Verb::Heal(match verb.value.text() {
            Some("all") => Heal::All,
            Some(_) => Heal::Everything,
            None => Heal::Between(cut(verb.value, names)?),
        }))
    },
};

/// The verb `link`.
pub(super) static LINK: Form = Form {
    key: opt("link", LINK_SHAPE, "Change links from now on: latency, bandwidth, loss."),
    beside: &[],
    read: |verb, names| Ok(Verb::Link(link(verb.value, names)?)),
};

/// The verb `names`.
pub(super) static NAMES: Form = Form {
    key: opt("names", NAMES_SHAPE, "Make the resolution of host names fail."),
    beside: &[],
    read: |verb, names| Ok(Verb::Names(names_fault(verb.value, names)?)),
};

/// A cut.
#[derive(Clone, Debug, PartialEq)]
pub struct Cut {
    /// The first set.
    pub a: Vec<Who>,
    /// The second set.
    pub b: Vec<Who>,
    /// Which way.
    pub direction: Direction,
    /// Breaks connections at once.
    pub reset: bool,
    /// Connections are accepted, and nothing is delivered on them.
    pub jam: bool,
}

/// The end of cuts, or of all faults.
#[derive(Clone, Debug, PartialEq)]
pub enum Heal {
    /// All cuts.
    All,
    /// All network, disk and clock faults.
    Everything,
    /// One cut.
    Between(Cut),
}

/// A change of links.
#[derive(Clone, Debug, PartialEq)]
pub struct Link {
    /// One end.
    pub from: Vec<Who>,
    /// The other.
    pub to: Vec<Who>,
    /// Which way.
    pub direction: Direction,
    /// The new settings; absent for "as the cluster began".
    pub settings: Option<LinkSettings>,
}

/// Hosts that cannot find others by their names.
#[derive(Clone, Debug, PartialEq)]
pub struct NamesFault {
    /// The hosts that cannot resolve names; all if empty.
    pub at: Vec<Who>,
    /// The hosts whose names cannot be resolved; all if empty.
    pub of: Vec<Who>,
    /// Whether the names can be resolved again.
    pub resolved: bool,
}

/// Two sides.
const BETWEEN: Shape = Shape::Pair(&SIDE);

const CUT_SHAPE: Shape = Shape::Object(&Object {
    id: ObjectId::Cut,
    name: "a cut",
    doc: "Between two sets of nodes and clients. \"lab\" is the host that runs commands, \"rest\" is \
          all other hosts.",
    fields: &[
        req("between", BETWEEN, "The two sets."),
        opt(
            "direction",
            Shape::Words(&["both", "forth", "back"]),
            "\"forth\" drops only what the first set sends to the second, \"back\" only the opposite. \
             Default: \"both\".",
        ),
        opt("reset", Shape::Bool, "true: also break the existing connections at once."),
        opt("jam", Shape::Bool, "true: connections are accepted, but nothing is delivered on them."),
    ],
});

const RESET_SHAPE: Shape = Shape::Object(&Object {
    id: ObjectId::Reset,
    name: "a reset",
    doc: "Between two sets of nodes and clients. \"lab\" is the host that runs commands, \"rest\" is \
          all other hosts.",
    fields: &[req("between", BETWEEN, "The two sets.")],
});

const LINK_SHAPE: Shape = Shape::Object(&Object {
    id: ObjectId::Link,
    name: "a link",
    doc: "The change lasts until a link step with \"default\": true.",
    fields: &[
        req("from", SIDE, "One end of the links."),
        req("to", SIDE, "The other end."),
        opt("latency", Shape::DurationRange, "Latency in one direction."),
        opt("loss", Shape::Share, "Share of packets that are lost and sent again."),
        opt("bandwidth", Shape::Bandwidth, "Bandwidth from one host to another."),
        opt("tail", TAIL, "Another latency for a share of the messages."),
        opt(
            "connect",
            Shape::DurationRange,
            "Extra time for the setup of connections that are opened in this direction.",
        ),
        opt(
            "direction",
            Shape::Words(&["both", "forth", "back"]),
            "\"forth\" changes only from → to, \"back\" only to → from. Default: \"both\".",
        ),
        opt("default", Shape::Bool, "true: go back to the state at the start."),
    ],
});

const NAMES_SHAPE: Shape = Shape::Object(&Object {
    id: ObjectId::NamesFault,
    name: "a fault of name resolution",
    doc: "Existing connections are not affected. New ones fail.",
    fields: &[
        req(
            "fault",
            Shape::Words(&["unknown", "none"]),
            "\"unknown\": the host name is not found. \"none\" ends the fault.",
        ),
        opt("at", SIDE, "The hosts that cannot resolve names. Default: all."),
        opt("of", SIDE, "The hosts whose names cannot be resolved. Default: all."),
    ],
});

fn cut(tree: &Tree, names: &mut Names<'_>) -> Result<Cut, Problem> {
    let between = tree.need("between")?;
    let [first, second] = between.one_or_many() else { return Err(BETWEEN.refuse(between)) };
    let (a, b) = (side(first, names)?, side(second, names)?);
    not_itself(&a, &b, second)?;
    Ok(Cut {
        a,
        b,
        direction: direction_of(tree.field("direction")),
        reset: tree.field("reset").and_then(Tree::boolean).unwrap_or(false),
        jam: tree.field("jam").and_then(Tree::boolean).unwrap_or(false),
    })
}

fn link(tree: &Tree, names: &mut Names<'_>) -> Result<Link, Problem> {
    let back = tree.field("default").and_then(Tree::boolean) == Some(true);
    let settings = link_settings(Some(tree))?;
    if back == (settings != LinkSettings::default()) {
        return Err(Problem::new(
            tree.span.start..tree.span.start + 1,
            "a link needs either latency, loss, bandwidth, tail or connect, or \"default\": true",
        ));
    }
    let to_tree = tree.need("to")?;
    let (from, to) = (side(tree.need("from")?, names)?, side(to_tree, names)?);
    not_itself(&from, &to, to_tree)?;
    Ok(Link {
        from,
        to,
        direction: direction_of(tree.field("direction")),
        settings: (!back).then_some(settings),
    })
}

fn names_fault(tree: &Tree, names: &mut Names<'_>) -> Result<NamesFault, Problem> {
    let mut hosts = |key: &str| match tree.field(key) {
        Some(hosts) => side(hosts, names),
        None => Ok(Vec::new()),
    };
    Ok(NamesFault {
        at: hosts("at")?,
        of: hosts("of")?,
        resolved: tree.field("fault").and_then(Tree::text) == Some("none"),
    })
}
