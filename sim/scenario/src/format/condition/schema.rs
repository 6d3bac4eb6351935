//! The schema of a condition, which is derived from the table of fields.

use super::{FieldType, FigureUnit, MEASURABLES, Measurable, Named, NodeList, Reaction};
use crate::format::names::{REFERENCE, TARGET};
use crate::format::value_sets::{CHECKERS, ERRORS, NODE_EVENTS};
use crate::syntax::schema::{Field, Object, ObjectId, Schema, opt, req};
use crate::syntax::value_set::ValueSet;

const BOUNDS: Object = Object {
    id: ObjectId::Bounds,
    name: "bounds",
    doc: "Give at least one key. All must hold.",
    fields: &[
        opt("at_least", Schema::Number, "The lowest value that is accepted."),
        opt("at_most", Schema::Number, "The highest value that is accepted."),
        opt("not", Schema::Json, "The value that is not accepted."),
    ],
};

const NUMBER: Schema = Schema::Either(
    &[Schema::Number, Schema::Object(&BOUNDS)],
    "a number, { \"at_least\": …, \"at_most\": … } or { \"not\": … }",
);

const TIME_BOUNDS: Object = Object {
    id: ObjectId::TimeBounds,
    name: "bounds of time",
    doc: "Give at least one key. All must hold. A plain number is in milliseconds.",
    fields: &[
        opt("at_least", TIME, "The lowest value that is accepted."),
        opt("at_most", TIME, "The highest value that is accepted."),
        opt("not", Schema::Json, "The value that is not accepted."),
    ],
};

const TIME: Schema = Schema::Either(
    &[Schema::Number, Schema::Duration],
    "a duration such as \"5s\", or milliseconds as a number",
);

const TIMES: Schema = Schema::Either(
    &[Schema::Number, Schema::Duration, Schema::Object(&TIME_BOUNDS)],
    "a duration, or { \"at_least\": …, \"at_most\": … }",
);

const PER_SECOND: Schema = Schema::Either(&[Schema::Number, Schema::Rate], "a rate such as \"90/s\"");

const RATE: Schema = Schema::Object(&Object {
    id: ObjectId::Rate,
    name: "a rate over a window",
    doc: "A rate is measured over a window of time that ends now. For `expect`, the whole window must come \
          after the last step that changed something, such as a `kill`. For an invariant, it must come after \
          the client's first start. A plain number is per second.",
    fields: &[
        opt("at_least", PER_SECOND, "The lowest value that is accepted."),
        opt("at_most", PER_SECOND, "The highest value that is accepted."),
        opt("not", Schema::Json, "The value that is not accepted."),
        req("over", Schema::Duration, "The length of the window."),
    ],
});

const NOT: Object = Object {
    id: ObjectId::Negation,
    name: "a negation",
    doc: "A negation accepts every value except one. It does not hold if there is nothing to measure.",
    fields: &[req("not", Schema::Json, "The value that is not accepted.")],
};

const ID: Schema = Schema::Either(
    &[Schema::Int(-1, 1_000_000), Schema::Text, REFERENCE],
    "a broker id, an alias defined with \"as\", or a reference",
);

const LEADER_CHOICE: Schema =
    Schema::Either(&[ID, Schema::Object(&NOT)], "a broker id, an alias defined with \"as\", or a reference");

const LEADER: Schema = Schema::Either(
    &[
        Schema::Int(-1, 1_000_000),
        Schema::Text,
        Schema::List(&LEADER_CHOICE),
        REFERENCE,
        Schema::Object(&NOT),
    ],
    "a broker id, a list of ids, \"none\", an alias defined with \"as\", or { \"not\": … }",
);

const HAS_LACKS: Object = Object {
    id: ObjectId::HasLacks,
    name: "has and lacks",
    doc: "This form checks some members of a set, and ignores the others.",
    fields: &[
        opt("has", Schema::List(&ID), "The set must have all of these nodes."),
        opt("lacks", Schema::List(&ID), "The set must have none of these nodes."),
        opt("not", Schema::Json, "The set that is not accepted."),
    ],
};

const SET: Schema = Schema::Either(
    &[Schema::List(&ID), Schema::Object(&HAS_LACKS)],
    "a list of broker ids, { \"has\": […], \"lacks\": […] } or { \"not\": […] }",
);

const ORDERED: Schema = Schema::Either(
    &[Schema::List(&ID), Schema::Object(&NOT)],
    "a list of broker ids in order, or { \"not\": […] }",
);

const WORD: Schema = Schema::Either(&[Schema::Text, Schema::Object(&NOT)], "a word, or { \"not\": … }");

const WORDS: Schema = Schema::Either(
    &[Schema::Text, Schema::List(&Schema::Text), Schema::Object(&NOT)],
    "a word, a list of words, or { \"not\": … }",
);

const BOOLEAN: Schema = Schema::Either(&[Schema::Bool, Schema::Object(&NOT)], "true or false");

const OFFSETS: Schema = Schema::Either(
    &[Schema::Number, Schema::Object(&BOUNDS), Schema::Map(&NUMBER)],
    "a number, or offsets by partition",
);

const ASSIGNED: Schema = Schema::Map(&Schema::List(&Schema::Text));

const LATENCIES: Schema = Schema::Object(&Object {
    id: ObjectId::Latencies,
    name: "latencies",
    doc: "Latency is the time from when a message is due to its acknowledgement. Give at least one \
          of `p50`, `p99` and `max`. A plain duration is an upper bound. An upper bound also counts \
          the messages that still wait, and have already waited longer than it allows. A message is due \
          when the producer's `rate` schedules it, even if `send` is blocked then. A message that has failed \
          has no latency, so check `failed` and `indefinite` too.",
    fields: &[
        opt("p50", TIMES, "The median.").taking("a duration or [bounds of time](#bounds-of-time)"),
        opt("p99", TIMES, "The 99th percentile.").taking("a duration or [bounds of time](#bounds-of-time)"),
        opt("max", TIMES, "The highest latency.").taking("a duration or [bounds of time](#bounds-of-time)"),
        opt(
            "over",
            Schema::Duration,
            "With `\"10s\"`, only the acknowledgements of the last 10 seconds count. Default: \
             the whole run.",
        ),
    ],
});

const NODE_STATES: &[ValueSet] = &[ValueSet::short(|| Named::NodeState.names())];
const REACTIONS: &[ValueSet] = &[ValueSet::short(|| Reaction::ALL.map(Reaction::name).to_vec())];
const GROUP_STATES: &[ValueSet] = &[ValueSet::short(|| Named::GroupState.names())];

/// The keys that select a subject, or narrow it. `violation` is a subject and a field at once.
const SELECTORS: [Field; 8] = [
    opt(
        "partition",
        Schema::Text,
        "The partition, such as `orders-0`.\n\
         node: With `event`: only events of this partition count.",
    ),
    opt(
        "topic",
        Schema::Text,
        "The topic. The conditions must hold for each of its partitions.\n\
         node: With `event`: only events of this topic's partitions count.\n\
         mirror: Only this topic counts, by its name on the source. Default: all topics.",
    ),
    opt(
        "client",
        Schema::Text,
        "The name of a client, of one instance, or of a background command. The counts of a client \
         cover all its instances, also across restarts. A message tool is a mirror, or an `admin` \
         client that sends or reads messages.",
    ),
    opt(
        "group",
        Schema::Text,
        "The id of the consumer group.\n\
         mirror: Only this group counts. Default: all groups whose consumers have moved to the target \
         cluster.",
    ),
    opt(
        "quorum",
        Schema::Either(&[Schema::Bool, Schema::Text], "true, or the name of a cluster"),
        "The quorum of controllers. Write `true`, or with `clusters` the name of a cluster.",
    )
    .taking("`true` or a string"),
    opt("node", TARGET, "The node."),
    opt(
        "intercept",
        Schema::Text,
        "The name that `as` gave the intercept. Without `within`, this expectation waits up to 60 s.",
    ),
    opt(
        "mirror",
        Schema::Text,
        "The source cluster and the target cluster of a [mirror](../clusters.md#the-mirror), as in \
         `\"dc1->dc2\"`.",
    ),
];

/// A key that several subjects have is here once for each.
const KEYS: [Field; SELECTORS.len() + MEASURABLES.len()] = {
    let mut keys = [SELECTORS[0]; SELECTORS.len() + MEASURABLES.len()];
    let mut index = 0;
    while index < keys.len() {
        keys[index] = if index < SELECTORS.len() {
            SELECTORS[index]
        } else {
            key_of(&MEASURABLES[index - SELECTORS.len()])
        };
        index += 1;
    }
    keys
};

pub(crate) const CONDITION: Schema = Schema::Object(&Object {
    id: ObjectId::Expectation,
    name: "an expectation",
    doc: "An expectation names one thing to check, such as a partition or a client, and gives conditions on \
          its fields. All conditions must hold at the same moment.",
    fields: &KEYS,
});

/// Returns the key of a field, with the schema of its type.
pub(crate) const fn key_of(field: &Measurable) -> Field {
    let key = Field { subject: Some(field.subject.key()), ..opt(field.key, WORD, field.doc) };
    match field.value {
        FieldType::Number(figure) if matches!(figure.unit(), FigureUnit::Milliseconds) => {
            Field { schema: TIMES, ..key }.taking("a duration or [bounds of time](#bounds-of-time)")
        }
        FieldType::Number(_) => Field { schema: NUMBER, ..key },
        FieldType::Rate(_) => Field { schema: RATE, ..key },
        FieldType::Latency => Field { schema: LATENCIES, ..key },
        FieldType::Offsets => {
            Field { schema: OFFSETS, ..key }.taking("a number, [bounds](#bounds) or an object")
        }
        FieldType::Leader(_) => Field { schema: LEADER, ..key }.taking(
            "an id, a name, a [node reference](#a-node-reference), a [negation](#a-negation), or a list of \
             these",
        ),
        FieldType::Nodes(NodeList::Replicas) => {
            Field { schema: ORDERED, ..key }.taking("a list of ids or names, or a [negation](#a-negation)")
        }
        FieldType::Nodes(_) => Field { schema: SET, ..key }
            .taking("a list of ids or names, or [`has` and `lacks`](#has-and-lacks)"),
        FieldType::Name(Named::LastError) => key.with_values(&[ERRORS]),
        FieldType::Name(Named::GroupState) => key.with_values(GROUP_STATES),
        FieldType::Name(Named::NodeState) => key.with_values(NODE_STATES),
        FieldType::SameLog => Field { schema: BOOLEAN, ..key },
        FieldType::Printed => key,
        FieldType::Reactions => Field { schema: WORDS, ..key }.with_values(REACTIONS),
        FieldType::Assigned => Field { schema: ASSIGNED, ..key },
        FieldType::Event => key.with_values(&[NODE_EVENTS]),
        FieldType::Violation => key.with_values(&[CHECKERS]),
    }
}

/// Returns the keys that narrow a subject.
pub(crate) fn filters_of(subject: &str) -> &'static [&'static str] {
    match subject {
        "mirror" => &["topic", "group"],
        "node" => &["partition", "topic"],
        _ => &[],
    }
}
