//! Syntax of the network verbs: `cut`, `reset`, `heal`, `link` and `names`.

use super::VerbSpec;
use crate::diagnostic::Diagnostic;
use crate::format::IDLE_TIMEOUT;
use crate::format::names::{Names, SIDE, check_distinct, side};
use crate::format::values::{TAIL, link_settings, parse_direction};
use crate::syntax::schema::{Object, ObjectId, Schema, opt, req};
use crate::syntax::tree::Tree;
use crate::{Direction, LinkSettings, Target, Verb};

pub(super) static CUT: VerbSpec = VerbSpec {
    key: opt(
        "cut",
        CUT_SCHEMA,
        "Cut the network between two sets of hosts: nothing is delivered, and connections are not reset.",
    ),
    extra_keys: &[],
    parse: |verb, names| Ok(Verb::Cut(cut(verb.value, names)?)),
};

pub(super) static RESET: VerbSpec = VerbSpec {
    key: opt(
        "reset",
        RESET_SCHEMA,
        "Reset the existing connections between two sets of hosts. New connections still succeed.",
    ),
    extra_keys: &[],
    parse: |verb, names| Ok(Verb::Reset(cut(verb.value, names)?)),
};

pub(super) static HEAL: VerbSpec = VerbSpec {
    key: opt(
        "heal",
        Schema::Either(
            &[Schema::Words(&["all", "everything"]), CUT_SCHEMA],
            "{ \"between\": [[…], […]] }, \"all\" or \"everything\"",
        ),
        "End one cut, \"all\" cuts, or \"everything\": all network, disk and clock faults, and all intercepts.",
    ),
    extra_keys: &[],
    parse: |verb, names| {
        Ok(Verb::Heal(match verb.value.text() {
            Some("all") => Heal::All,
            Some(_) => Heal::Everything,
            None => Heal::Between(cut(verb.value, names)?),
        }))
    },
};

pub(super) static LINK: VerbSpec = VerbSpec {
    key: opt("link", LINK_SCHEMA, "Change the latency, bandwidth, packet loss or idle timeout of links."),
    extra_keys: &[],
    parse: |verb, names| Ok(Verb::Link(link(verb.value, names)?)),
};

pub(super) static NAMES: VerbSpec = VerbSpec {
    key: opt("names", NAMES_SCHEMA, "Make host name resolution fail."),
    extra_keys: &[],
    parse: |verb, names| Ok(Verb::Names(names_fault(verb.value, names)?)),
};

/// A network partition between the host sets `a` and `b`.
#[derive(Clone, Debug, PartialEq)]
pub struct Cut {
    pub a: Vec<Target>,
    pub b: Vec<Target>,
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
    /// All network, disk and clock faults, and all intercepts.
    Everything,
    /// One cut.
    Between(Cut),
}

/// A change to the links between two sets of hosts.
#[derive(Clone, Debug, PartialEq)]
pub struct Link {
    pub from: Vec<Target>,
    pub to: Vec<Target>,
    pub direction: Direction,
    /// New settings; `None` restores the initial ones.
    pub settings: Option<LinkSettings>,
}

/// A DNS failure.
#[derive(Clone, Debug, PartialEq)]
pub struct NamesFault {
    /// The hosts that cannot resolve names; all if empty.
    pub at: Vec<Target>,
    /// The hosts whose names cannot be resolved; all if empty.
    pub of: Vec<Target>,
    /// If true, the step ends the failure.
    pub resolved: bool,
}

/// Schema of the two sides of a cut.
const BETWEEN: Schema = Schema::Pair(&SIDE);

const CUT_SCHEMA: Schema = Schema::Object(&Object {
    id: ObjectId::Cut,
    name: "a cut",
    doc: "A cut separates two sets of nodes and clients. \"lab\" is the host that runs commands, \"rest\" is \
          all other hosts.",
    fields: &[
        req("between", BETWEEN, "The two sets."),
        opt(
            "direction",
            Schema::Words(&["both", "forth", "back"]),
            "\"forth\" drops only what the first set sends to the second, \"back\" only the opposite. \
             Default: \"both\".",
        ),
        opt("reset", Schema::Bool, "If true, also reset the existing connections immediately."),
        opt("jam", Schema::Bool, "If true, connections are accepted, but nothing is delivered on them."),
    ],
});

const RESET_SCHEMA: Schema = Schema::Object(&Object {
    id: ObjectId::Reset,
    name: "a reset",
    doc: "A reset affects the connections between two sets of nodes and clients. \"lab\" is the host that runs commands, \"rest\" is \
          all other hosts.",
    fields: &[req("between", BETWEEN, "The two sets.")],
});

const LINK_SCHEMA: Schema = Schema::Object(&Object {
    id: ObjectId::Link,
    name: "a link",
    doc: "The change lasts until a link step with \"default\": true.",
    fields: &[
        req("from", SIDE, "One end of the links."),
        req("to", SIDE, "The other end."),
        opt("latency", Schema::DurationRange, "One-way latency."),
        opt("loss", Schema::Share, "Fraction of packets that are lost and retransmitted."),
        opt("bandwidth", Schema::Bandwidth, "Bandwidth from one host to another."),
        opt("tail", TAIL, "Tail latency: a different latency for a fraction of the messages."),
        opt(
            "connect",
            Schema::DurationRange,
            "Extra time for the setup of connections that are opened in this direction.",
        ),
        opt("idle_timeout", Schema::Duration, IDLE_TIMEOUT),
        opt(
            "direction",
            Schema::Words(&["both", "forth", "back"]),
            "\"forth\" changes only from → to, \"back\" only to → from. Default: \"both\".",
        ),
        opt("default", Schema::Bool, "If true, restore the initial settings."),
    ],
});

const NAMES_SCHEMA: Schema = Schema::Object(&Object {
    id: ObjectId::NamesFault,
    name: "a fault of name resolution",
    doc: "Existing connections are not affected. New ones fail.",
    fields: &[
        req(
            "fault",
            Schema::Words(&["unknown", "none"]),
            "\"unknown\": the host name is not found. \"none\" ends the fault.",
        ),
        opt("at", SIDE, "The hosts that cannot resolve names. Default: all."),
        opt("of", SIDE, "The hosts whose names cannot be resolved. Default: all."),
    ],
});

fn cut(tree: &Tree, names: &mut Names<'_>) -> Result<Cut, Diagnostic> {
    let between = tree.required("between")?;
    let [first, second] = between.one_or_many() else { return Err(BETWEEN.mismatch(between)) };
    let (a, b) = (side(first, names)?, side(second, names)?);
    check_distinct(&a, &b, second)?;
    names.warn_if_unconnected(&a, &b);
    Ok(Cut {
        a,
        b,
        direction: parse_direction(tree.field("direction")),
        reset: tree.field("reset").and_then(Tree::boolean).unwrap_or(false),
        jam: tree.field("jam").and_then(Tree::boolean).unwrap_or(false),
    })
}

fn link(tree: &Tree, names: &mut Names<'_>) -> Result<Link, Diagnostic> {
    let restore_default = tree.field("default").and_then(Tree::boolean) == Some(true);
    let settings = link_settings(Some(tree))?;
    if restore_default == (settings != LinkSettings::default()) {
        return Err(tree.error_at_start("a link needs either latency, loss, bandwidth, tail, connect or idle_timeout, or \"default\": true",
        ));
    }
    let to_tree = tree.required("to")?;
    let (from, to) = (side(tree.required("from")?, names)?, side(to_tree, names)?);
    check_distinct(&from, &to, to_tree)?;
    names.warn_if_unconnected(&from, &to);
    Ok(Link {
        from,
        to,
        direction: parse_direction(tree.field("direction")),
        settings: (!restore_default).then_some(settings),
    })
}

fn names_fault(tree: &Tree, names: &mut Names<'_>) -> Result<NamesFault, Diagnostic> {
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
