//! Syntax of the network verbs: `cut`, `reset`, `heal`, `link` and `names`.

use super::VerbSpec;
use crate::diagnostic::Diagnostic;
use crate::format::names::{Names, SIDE, check_distinct, side};
use crate::format::values::{TAIL, link_settings, parse_direction};
use crate::syntax::schema::{Object, ObjectId, Schema, opt, req};
use crate::syntax::tree::Tree;
use crate::{Direction, LinkSettings, Target, Verb};

pub(super) static CUT: VerbSpec = VerbSpec {
    key: opt(
        "cut",
        CUT_SCHEMA,
        "Starts a network partition between two sets of hosts. Nothing is delivered between them, and their \
         connections stay open.",
    ),
    extra_keys: &[],
    parse: |verb, names| Ok(Verb::Cut(cut(verb.value, names)?)),
};

pub(super) static RESET: VerbSpec = VerbSpec {
    key: opt(
        "reset",
        RESET_SCHEMA,
        "Resets the open connections between two sets of hosts. New connections still succeed.",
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
        "Ends faults. An object with `between` ends that network partition, and `\"all\"` ends every \
         network partition. `\"everything\"` ends all faults of the network, disks and clocks, and all \
         intercepts.",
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
    key: opt(
        "link",
        LINK_SCHEMA,
        "Changes the latency, bandwidth, packet loss or idle timeout between two sets of hosts.",
    ),
    extra_keys: &[],
    parse: |verb, names| Ok(Verb::Link(link(verb.value, names)?)),
};

pub(super) static NAMES: VerbSpec = VerbSpec {
    key: opt("names", NAMES_SCHEMA, "Makes the lookup of host names fail, as when DNS is down."),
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
    doc: "A cut has two sides. Each side is [a name, an id or a node reference](#a-node-reference), or a \
          list of these.",
    fields: &[
        req("between", BETWEEN, "The two sides.").taking("a list of two sides"),
        opt(
            "direction",
            Schema::Words(&["both", "forth", "back"]),
            "`\"forth\"` drops only what the first side sends to the second. `\"back\"` drops only the \
             opposite direction. Default: `\"both\"`.",
        ),
        opt("reset", Schema::Bool, "If true, the open connections are reset at once. Default: `false`."),
        opt(
            "jam",
            Schema::Bool,
            "If true, new connections are accepted, but nothing is delivered on them. Default: `false`.",
        ),
    ],
});

const RESET_SCHEMA: Schema = Schema::Object(&Object {
    id: ObjectId::Reset,
    name: "a reset",
    doc: "A reset has two sides, like [a cut](#a-cut).",
    fields: &[req("between", BETWEEN, "The two sides.").taking("a list of two sides")],
});

const LINK_SCHEMA: Schema = Schema::Object(&Object {
    id: ObjectId::Link,
    name: "a link",
    doc: "The change lasts until the next `link` step for these hosts, or until `\"heal\": \"everything\"`. \
          A setting that the step leaves out has its initial value, as in [the cluster's \
          `network`](#a-network).",
    fields: &[
        req("from", SIDE, "The hosts at one end."),
        req("to", SIDE, "The hosts at the other end."),
        opt("latency", Schema::DurationRange, "The time that a packet takes in one direction."),
        opt("loss", Schema::Share, "The fraction of packets that are lost, and that TCP sends again."),
        opt("bandwidth", Schema::Bandwidth, "The bandwidth from one host to another."),
        opt("tail", TAIL, "A different latency for a fraction of the traffic."),
        opt("connect", Schema::DurationRange, "Extra time to open a connection."),
        opt(
            "idle_timeout",
            Schema::Duration,
            "A connection that has been idle for this long stays open, but delivers nothing more. Some load \
             balancers do this. A timeout above two hours has no effect, because TCP then sends a \
             keepalive.",
        ),
        opt(
            "direction",
            Schema::Words(&["both", "forth", "back"]),
            "`\"forth\"` changes only the direction from `from` to `to`. `\"back\"` changes only the \
             opposite direction. Default: `\"both\"`.",
        ),
        opt(
            "default",
            Schema::Bool,
            "If true, all settings return to their initial values. Default: `false`.",
        ),
    ],
});

const NAMES_SCHEMA: Schema = Schema::Object(&Object {
    id: ObjectId::NamesFault,
    name: "a fault of name resolution",
    doc: "New connections fail. Open connections are not affected.",
    fields: &[
        req(
            "fault",
            Schema::Words(&["unknown", "none"]),
            "With `\"unknown\"`, the host name is not found. `\"none\"` ends the fault.",
        ),
        opt("at", SIDE, "The hosts whose lookups fail. Default: all hosts."),
        opt("of", SIDE, "The hosts whose names are not found. Default: all hosts."),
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
