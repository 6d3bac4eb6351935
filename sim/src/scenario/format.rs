//! The schema of the scenario format: every key of every object, with its documentation.

use serde_json::{Map, Value, json};

use super::Attack;
use super::end::FINALLY;
use super::shape::{Field, Object, ObjectId, Shape, opt, req};
use super::step::STEP;
use super::values::TAIL;

const NAMES: Shape = Shape::List(&Shape::Text);
const CONFIG: Shape = Shape::Map(&Shape::Scalar);
const IDS: Shape = Shape::List(&Shape::Int(0, 1_000_000));

/// Schema of a scenario file.
pub const SCENARIO: Shape = Shape::Object(&Object {
    id: ObjectId::Scenario,
    name: "a scenario",
    doc: "A cluster, its topics and clients, and what happens to them.",
    fields: &[
        opt("$schema", Shape::Text, "The JSON Schema of this format, for editors."),
        req("title", Shape::Text, "A one-line summary."),
        opt("about", Shape::Text, "The question that the scenario answers."),
        opt("from", Shape::Text, "The source: a lab sheet, a paper or a bug."),
        req("cluster", CLUSTER, "The brokers and controllers."),
        opt("topics", Shape::List(&TOPIC), "Topics that exist from the start."),
        opt("clients", Shape::Map(&CLIENT), "The clients, by name."),
        req("steps", Shape::List(&STEP), "The steps, in order."),
        opt("finally", FINALLY, "Conditions that must hold at the end of the run."),
        opt("variants", Shape::Map(&VARIANT), "Named variations of this scenario, each with one thing changed."),
        opt("limit", Shape::Duration, "Maximum virtual time of a run. Default: 1h."),
        opt(
            "sometimes",
            NAMES,
            "Domain events that at least one run of a sweep should reach, such as LogTruncated.",
        ),
        opt(
            "swarm",
            Shape::Map(&Shape::Either(
                &[Shape::List(&Shape::Json), Shape::Text],
                "values to draw from such as [1, 3, 5], or a range of whole numbers such as \"3..5\"",
            )),
            "Maps JSON pointers into this file to possible values. Each seed draws one value per pointer.",
        ),
    ],
});

const CLUSTER: Shape = Shape::Object(&Object {
    id: ObjectId::Cluster,
    name: "a cluster",
    doc: "With a count, brokers get the ids 1, 2, … and controllers 101, 102, …",
    fields: &[
        req(
            "brokers",
            Shape::Either(
                &[Shape::Int(1, 1000), IDS, Shape::Map(&NODE)],
                "a count, a list of ids, or an object by id",
            ),
            "The brokers. Use an object keyed by id to set the rack and config of each one.",
        ),
        opt(
            "controllers",
            Shape::Either(
                &[Shape::Words(&["combined"]), Shape::Int(1, 99), IDS, Shape::Map(&NODE)],
                "a count, a list of ids, an object by id, or \"combined\"",
            ),
            "The controllers. \"combined\" gives every broker both roles. Default: 1.",
        ),
        opt("config", CONFIG, "Kafka settings for every node."),
        opt("network", NETWORK, "Initial settings of all network links."),
        opt("host", HOST, "Processing times of the nodes and their disks."),
        opt(
            "mutants",
            NAMES,
            "Known bugs to enable in all nodes and clients. docs/mutants.md lists them.",
        ),
    ],
});

const NODE: Shape = Shape::Object(&Object {
    id: ObjectId::Node,
    name: "a node",
    doc: "A broker or controller.",
    fields: &[
        opt("rack", Shape::Text, "The rack of the node (broker.rack)."),
        opt(
            "voter",
            Shape::Bool,
            "If false, this controller is not a voter when the cluster starts. Default: true.",
        ),
        opt("config", CONFIG, "Kafka settings for this node."),
    ],
});

const NETWORK: Shape = Shape::Object(&Object {
    id: ObjectId::Network,
    name: "a network",
    doc: "These settings apply to every link, in each direction.",
    fields: &[
        opt("latency", Shape::DurationRange, "One-way latency. Default: 200us..600us."),
        opt("bandwidth", Shape::Bandwidth, "Bandwidth from one host to another. Default: unlimited."),
        opt("loss", Shape::Share, "Fraction of packets that are lost and retransmitted. Default: 0."),
        opt("tail", TAIL, "Tail latency: a different latency for a fraction of the messages."),
        opt("connect", Shape::DurationRange, "Extra time for connection setup. Default: none."),
    ],
});

const HOST: Shape = Shape::Object(&Object {
    id: ObjectId::Host,
    name: "a host",
    doc: "Processing times of a node and its disk.",
    fields: &[
        opt("request", Shape::Duration, "Time to handle a request. Default: 10us."),
        opt("per_kib", Shape::Duration, "Extra time for each KiB of a request. Default: 1us."),
        opt("fsync", Shape::DurationRange, "Time to flush to disk. Default: 200us..2ms."),
        opt(
            "start",
            Shape::DurationRange,
            "Time from the start of a process until it accepts connections. Default: 300ms..600ms.",
        ),
    ],
});

const TOPIC: Shape = Shape::Object(&Object {
    id: ObjectId::Topic,
    name: "a topic",
    doc: "A topic has either partitions and replication_factor, or assignment.",
    fields: &[
        req("name", Shape::Text, "The topic's name."),
        opt(
            "partitions",
            Shape::Int(1, 100_000),
            "Number of partitions. Default: num.partitions of the cluster, or 1.",
        ),
        opt(
            "replication_factor",
            Shape::Int(1, 1000),
            "Number of replicas of each partition. Default: default.replication.factor of the cluster, \
             or 1.",
        ),
        opt(
            "assignment",
            Shape::List(&IDS),
            "For each partition, the ids of the brokers that hold its replicas. The first one is the preferred leader.",
        ),
        opt("config", CONFIG, "Kafka settings for this topic."),
    ],
});

const CLIENT: Shape = Shape::Object(&Object {
    id: ObjectId::Client,
    name: "a client",
    doc: "A client has exactly one of these kinds.",
    fields: &[
        opt("producer", PRODUCER, "Sends messages at a constant rate."),
        opt("consumer", CONSUMER, "Reads messages, in a group or from assigned partitions."),
        opt("transactional", TRANSACTIONAL, "Reads one topic and writes to another, in transactions."),
        opt("admin", ADMIN, "Runs a command repeatedly."),
        opt("hostile", HOSTILE, "Sends invalid requests."),
    ],
});

/// Keys that select the kind of a client.
pub const CLIENT_KINDS: [&str; 5] = ["producer", "consumer", "transactional", "admin", "hostile"];

/// Hints for keys that users tend to put where they have no meaning: object name, key and explanation.
pub const ELSEWHERE: [(ObjectId, &str, &str); 2] = [
    (ObjectId::Producer, "rack", "Kafka's producers have no rack: client.rack is a setting of consumers"),
    (ObjectId::AdminClient, "rack", "Kafka's tools have no rack: client.rack is a setting of consumers"),
];

const COMMON: [Field; 4] = [
    opt("config", CONFIG, "Kafka settings for the client."),
    opt(
        "start",
        Shape::Words(&["now", "later"]),
        "\"later\": the client does not run until a step starts it. Default: \"now\".",
    ),
    opt(
        "instances",
        Shape::Int(1, 1000),
        "Number of processes. Two or more are called NAME.1, NAME.2, … Default: 1.",
    ),
    opt("rack", Shape::Text, "The rack of the client (client.rack)."),
];

const PRODUCER: Shape = Shape::Object(&Object {
    id: ObjectId::Producer,
    name: "a producer",
    doc: "Sends the values NAME-0, NAME-1, … at regular intervals, padded to size.",
    fields: &[
        COMMON[0],
        COMMON[1],
        COMMON[2],
        req("topic", Shape::Text, "The topic to send to."),
        opt("rate", Shape::Rate, "Messages per second, minute or hour. Default: 10/s."),
        opt(
            "count",
            Shape::Int(0, i64::MAX),
            "Number of messages to send, after which the producer flushes and stays idle. Default: no limit.",
        ),
        opt(
            "keys",
            Shape::Int(0, 1_000_000_000),
            "Number of distinct keys, used in turn: k0, k1, … Default: 0, which means no keys.",
        ),
        opt("size", Shape::Size, "Size of a value. Default: 100 bytes."),
        opt("partition", Shape::Int(0, 100_000), "Send all messages to this partition."),
    ],
});

const CONSUMER: Shape = Shape::Object(&Object {
    id: ObjectId::Consumer,
    name: "a consumer",
    doc: "A consumer has either topics and group, or partitions.",
    fields: &[
        COMMON[0],
        COMMON[1],
        COMMON[2],
        COMMON[3],
        opt("topics", NAMES, "Topics to read as a member of group."),
        opt(
            "group",
            Shape::Text,
            "The id of the consumer group. With partitions, only its committed offsets are used.",
        ),
        opt(
            "partitions",
            NAMES,
            "Partitions to read, such as purchases-0, without being a member of a group.",
        ),
        opt(
            "from",
            Shape::Either(
                &[Shape::Words(&["beginning", "end"]), Shape::Map(&Shape::Int(0, i64::MAX))],
                "\"beginning\", \"end\", or offsets by partition",
            ),
            "Where a consumer with partitions starts to read. Default: at its group's committed offsets, or else \
             according to auto.offset.reset.",
        ),
        opt("processing", Shape::Duration, "Time to process a record. Default: 0s."),
        opt(
            "commit",
            Shape::Words(&["auto", "before", "after", "none"]),
            "When a group's offsets are committed: \"auto\" at Kafka's interval, \"before\" or \"after\" \
             the records of a poll are processed, or never. Default: \"auto\".",
        ),
    ],
});

const TRANSACTIONAL: Shape = Shape::Object(&Object {
    id: ObjectId::TransactionalClient,
    name: "a transactional client",
    doc: "Combines a consumer and a producer. Each setting in config applies to the one that supports it, or to \
          both.",
    fields: &[
        COMMON[0],
        COMMON[1],
        COMMON[2],
        COMMON[3],
        req("from", Shape::Text, "The topic to read."),
        req("to", Shape::Text, "The topic to write to."),
        req("group", Shape::Text, "The id of its consumer group."),
        opt("transaction_size", Shape::Int(1, 1_000_000), "Number of records in a transaction. Default: 1."),
        opt("abort_every", Shape::Int(0, 1_000_000), "Abort every Nth transaction. Default: 0, which means never."),
        opt("processing", Shape::Duration, "Time to process a record. Default: 0s."),
    ],
});

const ADMIN: Shape = Shape::Object(&Object {
    id: ObjectId::AdminClient,
    name: "an admin client",
    doc: "Runs a command repeatedly.",
    fields: &[
        COMMON[0],
        COMMON[1],
        COMMON[2],
        req("every", Shape::DurationRange, "The pause between two runs of the command."),
        req("command", Shape::Text, "A kafka-* command line."),
    ],
});

const HOSTILE: Shape = Shape::Object(&Object {
    id: ObjectId::HostileClient,
    name: "a hostile client",
    doc: "Sends corrupt, oversized, outdated and random frames, generated from the seed.",
    fields: &[
        COMMON[1],
        COMMON[2],
        opt("rate", Shape::Rate, "Frames per second, minute or hour. Default: 20/s."),
        opt(
            "count",
            Shape::Int(0, i64::MAX),
            "Number of frames to send, after which the client stays idle. Default: no limit.",
        ),
        opt(
            "targets",
            Shape::Either(
                &[Shape::Text, NAMES],
                "a node's name, \"brokers\", \"controllers\", or a list of them",
            ),
            "The nodes to send to. Default: all brokers.",
        ),
        opt(
            "sends",
            Shape::List(&Shape::Words(&Attack::WORDS)),
            "The kinds of frames to send. Default: all kinds.",
        ),
    ],
});

const VARIANT: Shape = Shape::Object(&Object {
    id: ObjectId::Variant,
    name: "a variant",
    doc: "The same scenario with one thing changed.",
    fields: &[
        opt("about", Shape::Text, "What is different, and why."),
        opt("set", Shape::Map(&Shape::Json), "Maps JSON pointers into this file to their new values."),
        opt("finally", FINALLY, "Replaces the scenario's finally."),
    ],
});

/// Returns the JSON Schema (draft-07) of scenario files.
pub fn schema() -> Value {
    let mut definitions = Map::new();
    let root = SCENARIO.schema(&mut definitions);
    json!({
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "Highwater scenario",
        "$ref": root["$ref"],
        "definitions": definitions,
    })
}
