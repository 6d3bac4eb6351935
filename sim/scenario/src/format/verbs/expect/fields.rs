//! Schema of an expectation.

use super::ExpectField;
use crate::format::names::{REFERENCE, TARGET};
use crate::format::value_sets::{CHECKERS, ERRORS, NODE_EVENTS};
use crate::syntax::schema::{Object, ObjectId, Schema, opt, req};
use crate::syntax::value_set::ValueSet;

const BOUNDS: Object = Object {
    id: ObjectId::Bounds,
    name: "bounds",
    doc: "Give `at_least`, `at_most` or both, or else `not`.",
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
    doc: "Give `at_least`, `at_most` or both, or else `not`. A plain number is in milliseconds.",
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
    doc: "A rate is measured over a window of time that ends now. The whole window must come after the last \
          step that changed something, such as a `kill`. A plain number is per second.",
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
    doc: "A negation accepts every value except one.",
    fields: &[req("not", Schema::Json, "The value that is not accepted.")],
};

const ID: Schema = Schema::Either(
    &[Schema::Int(-1, 1_000_000), Schema::Text, REFERENCE],
    "a broker id, an alias defined with \"as\", or a reference",
);

const LEADER: Schema = Schema::Either(
    &[Schema::Int(-1, 1_000_000), Schema::Text, Schema::List(&ID), REFERENCE, Schema::Object(&NOT)],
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

const BOOLEAN: Schema = Schema::Either(&[Schema::Bool, Schema::Object(&NOT)], "true or false");

pub(super) const NODE_STATES: [&str; 7] =
    ["starting", "running", "fenced", "stopping", "paused", "down", "halted"];

/// Group states of both the classic and the consumer protocol.
pub(super) const GROUP_STATES: [&str; 7] =
    ["Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Assigning", "Reconciling", "Dead"];

const STATES: &[ValueSet] = &[
    ValueSet::short(|| NODE_STATES.to_vec()).for_subject("node"),
    ValueSet::short(|| GROUP_STATES.to_vec()).for_subject("group"),
];

/// Keys that select the subject of an expectation.
pub const SUBJECTS: [&str; 9] =
    ["partition", "topic", "client", "group", "quorum", "node", "intercept", "mirror", "violation"];

/// Returns the fields that are valid for one of [`SUBJECTS`].
pub(super) fn expectation_fields(subject: &str) -> &'static [ExpectField] {
    use ExpectField::*;
    match subject {
        "partition" | "topic" => {
            &[Leader, Isr, IsrSize, Elr, Replicas, LeaderEpoch, LogEnd, HighWatermark, SameLog]
        }
        "client" => &[
            Sent,
            Acked,
            Failed,
            Indefinite,
            Received,
            Lost,
            Duplicated,
            Processed,
            Committed,
            Aborted,
            AckedRate,
            ReceivedRate,
            Latency,
            LastError,
            LongestOutage,
            Printed,
            Starts,
        ],
        "group" => &[
            State,
            Members,
            Assigned,
            Lag,
            Committed,
            Rebalances,
            Processed,
            Reprocessed,
            Missed,
            LongestOutage,
        ],
        "quorum" => &[Leader, Epoch, Voters, Lag],
        "node" => &[State, Event, Partition],
        "intercept" => &[Hits],
        "mirror" => &[
            Copied,
            Behind,
            Missing,
            Duplicated,
            Aborted,
            Shifted,
            MissingAtFailover,
            WritePause,
            Reread,
            Skipped,
            ReadPause,
        ],
        "violation" => &[],
        // The reference calls this for each of `SUBJECTS`, so its test would reach a missing arm.
        other => unreachable!("{other} is not a subject"),
    }
}

pub(crate) const EXPECT: Schema = Schema::Object(&Object {
    id: ObjectId::Expectation,
    name: "an expectation",
    doc: "An expectation names one subject, such as a partition or a client, and gives conditions on the \
          fields of that subject. All conditions must hold at the same moment.",
    fields: &[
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
             mirror: Only this topic counts, by its name on the source. Default: all topics.",
        ),
        opt(
            "client",
            Schema::Text,
            "The name of a client, of one instance, or of a background command. The counts of a client \
             cover all its instances, also across restarts. A command has only the field `printed`.",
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
            "The source cluster and the target cluster of a [mirror](clusters.md#the-mirror), as in \
             `\"dc1->dc2\"`.",
        ),
        opt(
            "violation",
            WORD,
            "A checker that must have reported a violation by now. This subject has no other fields.",
        )
        .with_values(&[CHECKERS]),
        opt(
            "leader",
            LEADER,
            "The leader. `\"none\"` means that there is no leader. A list accepts any of its brokers.\n\
             quorum: The active controller. `\"none\"` means that there is no active controller.",
        )
        .taking(
            "an id, a name, a [node reference](#a-node-reference), a list of these, or a \
             [negation](#a-negation)\n\
             quorum: an id, a name, a [node reference](#a-node-reference) or a [negation](#a-negation)",
        ),
        opt("isr", SET, "The in-sync replicas, in any order.")
            .taking("a list of ids or names, or [`has` and `lacks`](#has-and-lacks)"),
        opt("isr_size", NUMBER, "The number of in-sync replicas."),
        opt("elr", SET, "The eligible leader replicas, in any order.")
            .taking("a list of ids or names, or [`has` and `lacks`](#has-and-lacks)"),
        opt("replicas", ORDERED, "The replicas, in the order of the assignment.")
            .taking("a list of ids or names, or a [negation](#a-negation)"),
        opt("leader_epoch", NUMBER, "The leader epoch."),
        opt("log_end", NUMBER, "The log end offset of the current leader."),
        opt("high_watermark", NUMBER, "The high watermark of the current leader."),
        opt("same_log", BOOLEAN, "Whether the logs of all in-sync replicas are equal, byte for byte."),
        opt("sent", NUMBER, "The number of messages that the client has sent."),
        opt("acked", NUMBER, "The number of messages that were acknowledged."),
        opt("failed", NUMBER, "The number of messages that failed and are certainly not in the log."),
        opt("indefinite", NUMBER, "The number of messages that failed, but may be in the log."),
        opt("received", NUMBER, "The number of messages that the client has received."),
        opt(
            "lost",
            NUMBER,
            "The number of messages that were acknowledged, but are missing from the log now.",
        ),
        opt(
            "duplicated",
            NUMBER,
            "client: The number of extra copies of the client's messages in the log.\n\
             mirror: The number of extra copies on the target.",
        ),
        opt("processed", NUMBER, "The number of messages that were processed."),
        opt("reprocessed", NUMBER, "How often the group processed a message that it had processed before."),
        opt(
            "missed",
            NUMBER,
            "The number of messages that the group will never process, because the group has skipped them, \
             or because retention has removed them before they were read.",
        ),
        opt(
            "committed",
            Schema::Either(
                &[Schema::Number, Schema::Object(&BOUNDS), Schema::Map(&NUMBER)],
                "a number, or offsets by partition",
            ),
            "client: The number of committed transactions.\n\
             group: The sum of the committed offsets. An object gives the offset of each partition, as in \
             `{ \"orders-0\": 10 }`.",
        )
        .taking(
            "client: a number or [bounds](#bounds)\n\
             group: a number, [bounds](#bounds) or an object",
        ),
        opt("starts", NUMBER, "The number of times that a program has been started, including the first."),
        opt(
            "aborted",
            NUMBER,
            "client: The number of aborted transactions.\n\
             mirror: The number of messages that were aborted on the source, but whose copy on the target \
             is an ordinary message.",
        ),
        opt("acked_rate", RATE, "The acknowledged messages per second."),
        opt("received_rate", RATE, "The received messages per second."),
        opt(
            "latency",
            Schema::Object(&Object {
                id: ObjectId::Latencies,
                name: "latencies",
                doc: "Latency is the time from sending a message to its acknowledgement. Give at least one \
                      of `p50`, `p99` and `max`. A plain duration is an upper bound.",
                fields: &[
                    opt("p50", TIMES, "The median.")
                        .taking("a duration or [bounds of time](#bounds-of-time)"),
                    opt("p99", TIMES, "The 99th percentile.")
                        .taking("a duration or [bounds of time](#bounds-of-time)"),
                    opt("max", TIMES, "The highest latency.")
                        .taking("a duration or [bounds of time](#bounds-of-time)"),
                    opt(
                        "over",
                        Schema::Duration,
                        "With `\"10s\"`, only the acknowledgements of the last 10 seconds count. Default: \
                         the whole run.",
                    ),
                ],
            }),
            "The time from sending a message to its acknowledgement.",
        ),
        opt(
            "last_error",
            WORD,
            "The error of the last failed attempt to send, or the error that ended the client. Three values \
             are not errors of Kafka. `\"none\"` means no error, `\"FATAL_RECORD\"` means a fatal `poison` \
             message, and `\"START_FAILED\"` means that the client could not start. A misspelled name is \
             accepted, and never matches.",
        )
        .with_values(&[ERRORS]),
        opt(
            "longest_outage",
            TIMES,
            "The longest [outage](outages.md) so far, or 0 if there was none. A plain duration is an upper \
             bound.",
        )
        .taking("a duration or [bounds of time](#bounds-of-time)"),
        opt("printed", WORD, "A text that a background command, or any instance of a program, has printed."),
        opt(
            "state",
            WORD,
            "node: The state of the node. A `\"fenced\"` broker runs, but the controller does not let it \
             lead or join an ISR. A `\"halted\"` node has ended by itself after an error.\n\
             group: The state of the group, under Kafka's name.",
        )
        .with_values(STATES),
        opt("members", NUMBER, "The number of members."),
        opt(
            "assigned",
            Schema::Map(&Schema::List(&Schema::Text)),
            "The partitions of each member, as in `{ \"billing\": [\"orders-0\"] }`. Members that you leave \
             out are not checked.",
        ),
        opt(
            "lag",
            NUMBER,
            "group: The high watermark minus the committed offset, summed over the group's partitions.\n\
             quorum: The number of metadata records by which the slowest voter is behind the leader.",
        ),
        opt("rebalances", NUMBER, "The number of completed rebalances."),
        opt("epoch", NUMBER, "The epoch of the quorum."),
        opt("voters", SET, "The voters of the quorum, in any order.")
            .taking("a list of ids or names, or [`has` and `lacks`](#has-and-lacks)"),
        opt(
            "event",
            WORD,
            "An event that the node has reported since the previous step. `expect` and `show` do not count \
             as steps here.",
        )
        .with_values(&[NODE_EVENTS]),
        opt("hits", NUMBER, "The number of requests that the intercept has acted on."),
        opt("copied", NUMBER, "The number of messages that have a copy on the target."),
        opt("behind", NUMBER, "The number of messages that the mirror has yet to copy."),
        opt("missing", NUMBER, "The number of acknowledged messages that have no copy on the target."),
        opt("shifted", NUMBER, "The number of messages whose copy has a different offset."),
        opt(
            "missing_at_failover",
            NUMBER,
            "The number of acknowledged messages that had no copy on the target at the failover. The \
             failover is the moment at which the first client continues on the target.",
        ),
        opt(
            "write_pause",
            TIMES,
            "The time from the last acknowledgement on the source to the first on the target. A plain \
             duration is an upper bound.",
        )
        .taking("a duration or [bounds of time](#bounds-of-time)"),
        opt(
            "reread",
            NUMBER,
            "The number of messages that a group has received on the source, and again on the target.",
        ),
        opt(
            "skipped",
            NUMBER,
            "The number of messages that a group has skipped on the target, and received on neither \
             cluster.",
        ),
        opt(
            "read_pause",
            TIMES,
            "The time from a group's last message on the source to its first on the target. A plain \
             duration is an upper bound.",
        )
        .taking("a duration or [bounds of time](#bounds-of-time)"),
    ],
});
