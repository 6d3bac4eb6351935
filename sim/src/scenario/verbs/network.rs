//! Syntax of the network verbs: `cut`, `reset`, `heal`, `link` and `names`.

use super::Form;
use crate::problem::Problem;
use crate::scenario::names::{Names, SIDE, not_itself, side};
use crate::scenario::shape::{Object, ObjectId, Shape, opt, req};
use crate::scenario::tree::Tree;
use crate::scenario::values::{TAIL, direction_of, link_settings};
use crate::scenario::{Direction, LinkSettings, Verb, Who};

pub(super) static CUT: Form = Form {
    key: opt(
        "cut",
        CUT_SHAPE,
        "Cut the network between two sets of hosts: nothing is delivered, and connections are not reset.",
    ),
    beside: &[],
    read: |verb, names| Ok(Verb::Cut(cut(verb.value, names)?)),
};

pub(super) static RESET: Form = Form {
    key: opt("reset", RESET_SHAPE, "Reset the existing connections between two sets of hosts. New connections still succeed."),
    beside: &[],
    read: |verb, names| Ok(Verb::Reset(cut(verb.value, names)?)),
};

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

pub(super) static LINK: Form = Form {
    key: opt("link", LINK_SHAPE, "Change the latency, bandwidth or packet loss of links."),
    beside: &[],
    read: |verb, names| Ok(Verb::Link(link(verb.value, names)?)),
};

pub(super) static NAMES: Form = Form {
    key: opt("names", NAMES_SHAPE, "Make host name resolution fail."),
    beside: &[],
    read: |verb, names| Ok(Verb::Names(names_fault(verb.value, names)?)),
};

/// A network partition between the host sets `a` and `b`.
#[derive(Clone, Debug, PartialEq)]
pub struct Cut {
    pub a: Vec<Who>,
    pub b: Vec<Who>,
    pub direction: Direction,
    /// If true, existing connections are reset immediately.
    pub reset: bool,
    /// If true, connections are accepted, but nothing is delivered on them.
    pub jam: bool,
}

/// The faults that a `heal` step ends.
#[derive(Clone, Debug, PartialEq)]
pub enum Heal {
    /// All cuts.
    All,
    /// All network, disk and clock faults.
    Everything,
    /// One cut.
    Between(Cut),
}

/// A change to the links between two sets of hosts.
#[derive(Clone, Debug, PartialEq)]
pub struct Link {
    pub from: Vec<Who>,
    pub to: Vec<Who>,
    pub direction: Direction,
    /// New settings; `None` restores the initial ones.
    pub settings: Option<LinkSettings>,
}

/// A DNS failure.
#[derive(Clone, Debug, PartialEq)]
pub struct NamesFault {
    /// The hosts that cannot resolve names; all if empty.
    pub at: Vec<Who>,
    /// The hosts whose names cannot be resolved; all if empty.
    pub of: Vec<Who>,
    /// If true, the step ends the failure.
    pub resolved: bool,
}

/// Schema of the two sides of a cut.
const BETWEEN: Shape = Shape::Pair(&SIDE);

const CUT_SHAPE: Shape = Shape::Object(&Object {
    id: ObjectId::Cut,
    name: "a cut",
    doc: "A cut separates two sets of nodes and clients. \"lab\" is the host that runs commands, \"rest\" is \
          all other hosts.",
    fields: &[
        req("between", BETWEEN, "The two sets."),
        opt(
            "direction",
            Shape::Words(&["both", "forth", "back"]),
            "\"forth\" drops only what the first set sends to the second, \"back\" only the opposite. \
             Default: \"both\".",
        ),
        opt("reset", Shape::Bool, "If true, also reset the existing connections immediately."),
        opt("jam", Shape::Bool, "If true, connections are accepted, but nothing is delivered on them."),
    ],
});

const RESET_SHAPE: Shape = Shape::Object(&Object {
    id: ObjectId::Reset,
    name: "a reset",
    doc: "A reset affects the connections between two sets of nodes and clients. \"lab\" is the host that runs commands, \"rest\" is \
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
        opt("latency", Shape::DurationRange, "One-way latency."),
        opt("loss", Shape::Share, "Fraction of packets that are lost and retransmitted."),
        opt("bandwidth", Shape::Bandwidth, "Bandwidth from one host to another."),
        opt("tail", TAIL, "Tail latency: a different latency for a fraction of the messages."),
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
        opt("default", Shape::Bool, "If true, restore the initial settings."),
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
