//! Schema of an expectation.

use super::{ExpectField, Subject};
use crate::format::names::{REFERENCE, TARGET};
use crate::syntax::schema::{Object, ObjectId, Schema, opt, req};

const BOUNDS: Object = Object {
    id: ObjectId::Bounds,
    name: "bounds",
    doc: "A lower bound, an upper bound, or both; or a value that is not allowed.",
    fields: &[
        opt("at_least", Schema::Number, "Inclusive lower bound."),
        opt("at_most", Schema::Number, "Inclusive upper bound."),
        opt("not", Schema::Json, "Any value except this one."),
    ],
};

const NUMBER: Schema = Schema::Either(
    &[Schema::Number, Schema::Object(&BOUNDS)],
    "a number, { \"at_least\": …, \"at_most\": … } or { \"not\": … }",
);

const TIME_BOUNDS: Object = Object {
    id: ObjectId::TimeBounds,
    name: "bounds of time",
    doc: "A lower bound, an upper bound, or both; or a value that is not allowed.",
    fields: &[
        opt("at_least", TIME, "Inclusive lower bound."),
        opt("at_most", TIME, "Inclusive upper bound."),
        opt("not", Schema::Json, "Any value except this one."),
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
    doc: "A rate is measured over a window of time. The last step that changed something must be \
          before the window.",
    fields: &[
        opt("at_least", PER_SECOND, "Inclusive lower bound."),
        opt("at_most", PER_SECOND, "Inclusive upper bound."),
        opt("not", Schema::Json, "Any value except this one."),
        req("over", Schema::Duration, "The length of the window, which ends at the current time."),
    ],
});

const NOT: Object = Object {
    id: ObjectId::Negation,
    name: "a negation",
    doc: "Any value except this one.",
    fields: &[req("not", Schema::Json, "Any value except this one.")],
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
    doc: "The set must have some members, and must not have others.",
    fields: &[
        opt("has", Schema::List(&ID), "The set has all of these."),
        opt("lacks", Schema::List(&ID), "The set has none of these."),
        opt("not", Schema::Json, "Any set except this one."),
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

/// Keys that select the subject of an expectation.
pub(super) const SUBJECTS: [&str; 9] =
    ["partition", "topic", "client", "group", "quorum", "node", "intercept", "mirror", "violation"];

/// Returns the fields that are valid for a subject.
pub(super) fn expectation_fields(subject: &Subject) -> &'static [ExpectField] {
    use ExpectField::*;
    match subject {
        Subject::Partition(..) | Subject::Topic(_) => {
            &[Leader, Isr, IsrSize, Elr, Replicas, LeaderEpoch, LogEnd, HighWatermark, SameLog]
        }
        Subject::Client(_) => &[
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
        ],
        Subject::Group(_) => &[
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
        Subject::Quorum => &[Leader, Epoch, Voters, Lag],
        Subject::Node(_) => &[State, Event, Partition],
        Subject::Intercept(_) => &[Hits],
        Subject::Mirror(_) => &[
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
        Subject::Violation(_) => &[],
    }
}

pub(crate) const EXPECT: Schema = Schema::Object(&Object {
    id: ObjectId::Expectation,
    name: "an expectation",
    doc: "An expectation has one subject (the keys from partition to violation) and conditions on its fields. All fields must hold at the same moment.",
    fields: &[
        opt("partition", Schema::Text, "A partition such as purchases-0."),
        opt("topic", Schema::Text, "All partitions of a topic."),
        opt(
            "client",
            Schema::Text,
            "A client, with all its instances and restarts; or a background command, for which only \
             \"printed\" is available.",
        ),
        opt("group", Schema::Text, "A consumer group."),
        opt(
            "quorum",
            Schema::Either(&[Schema::Bool, Schema::Text], "true, or the name of a cluster"),
            "The metadata quorum.",
        ),
        opt("node", TARGET, "A node."),
        opt(
            "intercept",
            Schema::Text,
            "An intercept, by the name that \"as\" gave it. \"within\" defaults to 60s.",
        ),
        opt(
            "mirror",
            Schema::Text,
            "The topics that mirrors copy from one cluster to another, such as dc1->dc2. \"topic\" selects one of \
             them by its name on the source, and \"group\" one of the groups that have moved.",
        ),
        opt("violation", WORD, "The name of a checker that has already reported a violation."),
        opt("leader", LEADER, "The broker id of the leader."),
        opt("isr", SET, "The in-sync replicas, in any order."),
        opt("isr_size", NUMBER, "The number of in-sync replicas."),
        opt("elr", SET, "The eligible leader replicas, in any order."),
        opt("replicas", ORDERED, "The replicas, in assignment order."),
        opt("leader_epoch", NUMBER, "The leader epoch."),
        opt("log_end", NUMBER, "The log end offset of the current leader."),
        opt("high_watermark", NUMBER, "The high watermark of the current leader."),
        opt("same_log", BOOLEAN, "Whether all in-sync replicas have the same record bytes."),
        opt("sent", NUMBER, "Messages that the client has produced."),
        opt("acked", NUMBER, "Messages that were acknowledged."),
        opt("failed", NUMBER, "Messages that failed and are certainly not in the log."),
        opt("indefinite", NUMBER, "Messages with an unknown outcome: they failed, but may be in the log."),
        opt("received", NUMBER, "Records received."),
        opt("lost", NUMBER, "Messages that were acknowledged but are missing from the log."),
        opt("duplicated", NUMBER, "Extra copies of messages in the log, or of records on a mirror's target."),
        opt("processed", NUMBER, "Records processed."),
        opt("reprocessed", NUMBER, "Repeats: each time that the group processed a record again."),
        opt(
            "missed",
            NUMBER,
            "Records that the group never processed, because it skipped them or they expired first.",
        ),
        opt(
            "committed",
            Schema::Either(
                &[Schema::Number, Schema::Object(&BOUNDS), Schema::Map(&NUMBER)],
                "a number, or offsets by partition",
            ),
            "For a client: committed transactions. For a group: committed offsets.",
        ),
        opt(
            "aborted",
            NUMBER,
            "For a client: aborted transactions. For a mirror: aborted records that it has made visible.",
        ),
        opt("acked_rate", RATE, "Acknowledged messages per second."),
        opt("received_rate", RATE, "Records received per second."),
        opt(
            "latency",
            Schema::Object(&Object {
                id: ObjectId::Latencies,
                name: "latencies",
                doc: "Time from send to acknowledgement. A plain duration is an upper bound.",
                fields: &[
                    opt("p50", TIMES, "Median."),
                    opt("p99", TIMES, "99th percentile."),
                    opt("max", TIMES, "Maximum."),
                    opt(
                        "over",
                        Schema::Duration,
                        "Consider only the acknowledgements in a window of this length that ends now. Default: the whole run.",
                    ),
                ],
            }),
            "Time from send to acknowledgement.",
        ),
        opt(
            "last_error",
            WORD,
            "Kafka's name for the error of the last failed attempt to send, or for the error that ended the client; \"none\" without either. A fatal record gives FATAL_RECORD, and a client that could not start has START_FAILED.",
        ),
        opt(
            "longest_outage",
            TIMES,
            "The longest time so far in which a client or a group was refused, stalled or behind; 0 without an outage.",
        ),
        opt(
            "printed",
            WORD,
            "A string that a background command, or any instance of a program, has printed.",
        ),
        opt("state", WORD, "The state of a node or a group."),
        opt("members", NUMBER, "The number of members of a group."),
        opt(
            "assigned",
            Schema::Map(&Schema::List(&Schema::Text)),
            "The partitions of each member, by the member's name.",
        ),
        opt(
            "lag",
            NUMBER,
            "For a group: the sum of high watermark − committed offset over its partitions. For the quorum: \
             how far the slowest voter is behind.",
        ),
        opt("rebalances", NUMBER, "The number of completed rebalances."),
        opt("epoch", NUMBER, "The quorum's epoch."),
        opt("voters", SET, "The quorum's voters."),
        opt("event", WORD, "A domain event of the node since the last step that was not an expect."),
        opt("hits", NUMBER, "The number of requests on which an intercept has acted."),
        opt("copied", NUMBER, "Records that have a copy on a mirror's target."),
        opt("behind", NUMBER, "Records that a mirror has yet to copy."),
        opt("missing", NUMBER, "Acknowledged messages that have no copy on a mirror's target."),
        opt("shifted", NUMBER, "Records whose copy has another offset."),
        opt(
            "missing_at_failover",
            NUMBER,
            "Acknowledged messages that had no copy when the first client resumed on a mirror's target.",
        ),
        opt(
            "write_pause",
            TIMES,
            "Time from the last acknowledgement on a mirror's source to the first on its target. A plain duration is \
             an upper bound.",
        ),
        opt(
            "reread",
            NUMBER,
            "Records that a group has received on a mirror's source and again on its target.",
        ),
        opt(
            "skipped",
            NUMBER,
            "Records that a group has passed on a mirror's target and received on neither cluster.",
        ),
        opt(
            "read_pause",
            TIMES,
            "Time from a group's last record on a mirror's source to its first on the target. A plain duration is an \
             upper bound.",
        ),
    ],
});
