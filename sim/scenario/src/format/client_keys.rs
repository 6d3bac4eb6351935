//! The schema of a client: its kinds, the keys of each kind, and the keys that several kinds share.

use super::delivery::DELIVERY;
use super::{
    CONFIG, NAMES, broker_addresses, builtin, dependencies, http, mirror, placement, poison, record_schemas,
    security, server, templates, value_templates,
};
use crate::Attack;
use crate::syntax::schema::{Field, Object, ObjectId, Schema, opt, req};

pub(super) const CLIENT: Schema = Schema::Object(&Object {
    id: ObjectId::Client,
    name: "a client",
    doc: "A client is an object with exactly one of these keys, which selects its kind.",
    fields: &[
        opt("producer", PRODUCER, "Sends messages at a constant rate."),
        opt("consumer", CONSUMER, "Reads messages, in a group or from assigned partitions."),
        opt("transactional", TRANSACTIONAL, "Reads one topic and writes to another, in transactions."),
        opt("admin", ADMIN, "Runs a command repeatedly."),
        opt("hostile", HOSTILE, "Sends invalid requests."),
        opt("mirror", mirror::MIRROR, "Copies topics from one cluster to another, as MirrorMaker 2 does."),
        opt("program", PROGRAM, "Runs your own executable. Needs `--allow-programs`."),
        opt("http_client", http::HTTP_CLIENT, "Sends HTTP requests to a program. Needs `--allow-programs`."),
        opt("http_stub", http::HTTP_STUB, "Answers the HTTP requests of programs. Needs `--allow-programs`."),
        opt(
            "schema_registry",
            record_schemas::SCHEMA_REGISTRY,
            "Serves schemas to programs. Needs `--allow-programs`.",
        ),
        opt("postgres", server::POSTGRES, "Runs the installed PostgreSQL. Needs `--allow-programs`."),
        opt("redis", server::REDIS, "Runs the installed Redis. Needs `--allow-programs`."),
        opt(
            "function",
            FUNCTION,
            "Runs your own async Rust function. Needs [the Rust library](../library.md).",
        ),
    ],
});

/// Keys that select the kind of a client.
pub const CLIENT_KINDS: [&str; 13] = [
    "producer",
    "consumer",
    "transactional",
    "admin",
    "hostile",
    "mirror",
    "program",
    "http_client",
    "http_stub",
    "schema_registry",
    "postgres",
    "redis",
    "function",
];

/// Returns whether a client of this kind runs an executable on this machine.
pub fn runs_executable(kind: &str) -> bool {
    matches!(kind, "program" | "postgres" | "redis") || builtin::KINDS.contains(&kind)
}

pub(crate) const COMMON: [Field; 4] = [
    opt("config", CONFIG, "Kafka settings for the client, such as `acks`."),
    opt(
        "start",
        Schema::Words(&["now", "later"]),
        "With `\"later\"`, the client does not run until a step starts it. Default: `\"now\"`.",
    ),
    opt(
        "instances",
        Schema::Int(1, 1000),
        "The number of copies that run. Two or more are called `NAME.1`, `NAME.2`, … Default: `1`.",
    ),
    opt("rack", Schema::Text, "The rack of the client (`client.rack`). Default: none."),
];

pub(crate) const RESTART: Field = opt(
    "restart",
    Schema::Duration,
    "If the client is killed or fails, it starts again after this delay. It stays down after `stop`, and \
     after it exits with code 0. For a program with a `delivery`, the delay doubles with each crash within \
     10 s of a start, up to 30 s. Default: it stays down.",
);

/// The keys that several kinds of clients share. The reference page describes them once.
pub(crate) const SHARED_CLIENT_KEYS: [Field; 9] = [
    COMMON[0],
    COMMON[1],
    COMMON[2],
    COMMON[3],
    RESTART,
    placement::CLUSTER,
    placement::LOCATION,
    security::USER,
    security::PASSWORD,
];

const PRODUCER: Schema = Schema::Object(&Object {
    id: ObjectId::Producer,
    name: "a producer",
    doc: "A producer sends messages at a constant rate. The messages of a producer called shop are named \
          `shop-0`, `shop-1` and so on. By default, each value is that name, padded to `size`.",
    fields: &[
        COMMON[0],
        COMMON[1],
        COMMON[2],
        RESTART,
        placement::CLUSTER,
        placement::LOCATION,
        security::USER,
        security::PASSWORD,
        req("topic", Schema::Text, "The topic to send to."),
        opt("rate", Schema::Rate, "How often it sends a message. Default: `\"10/s\"`."),
        opt(
            "count",
            Schema::Int(0, i64::MAX),
            "The number of messages to send. The producer then stays idle. With 0, it sends only the \
             messages of [`send` steps](#step-send). Default: no limit.",
        ),
        opt(
            "keys",
            Schema::Int(0, 1_000_000_000),
            "The number of different keys, used in turn: `k0`, `k1`, … With 0, messages have no key. \
             Default: `0`.",
        ),
        opt(
            "size",
            Schema::Size,
            "The size of each value. It cannot be combined with templates, formats or schemas. Default: \
             `100`.",
        ),
        value_templates::VALUE,
        templates::TOMBSTONES,
        templates::KEY,
        templates::HEADERS,
        templates::FIRST,
        templates::KEY_FORMAT,
        templates::VALUE_FORMAT,
        record_schemas::VALUE_SCHEMA,
        record_schemas::KEY_SCHEMA,
        opt(
            "partition",
            Schema::Int(0, 100_000),
            "Sends all messages to this partition. Default: the producer's partitioner chooses.",
        ),
    ],
});

const CONSUMER: Schema = Schema::Object(&Object {
    id: ObjectId::Consumer,
    name: "a consumer",
    doc: "Give a consumer either `topics` and `group`, or `partitions`.",
    fields: &[
        COMMON[0],
        COMMON[1],
        COMMON[2],
        RESTART,
        placement::CLUSTER,
        placement::LOCATION,
        security::USER,
        security::PASSWORD,
        COMMON[3],
        opt("topics", NAMES, "The topics to read as a member of `group`."),
        opt(
            "group",
            Schema::Text,
            "The id of the consumer group. A consumer with `partitions` commits its offsets under this id, \
             but does not join the group.",
        ),
        opt("partitions", NAMES, "The partitions to read, such as `orders-0`, without joining a group."),
        opt(
            "from",
            Schema::Either(
                &[Schema::Words(&["beginning", "end"]), Schema::Map(&Schema::Int(0, i64::MAX))],
                "\"beginning\", \"end\", or offsets by partition",
            ),
            "Only with `partitions`: where to start reading. An object gives an offset for each partition, \
             as in `{ \"orders-0\": 10 }`. Default: the group's committed offsets, or else \
             `auto.offset.reset`.",
        ),
        opt("processing", Schema::Duration, "The time to process one message. Default: `\"0s\"`."),
        poison::KEY,
        opt(
            "commit",
            Schema::Words(&["auto", "before", "after", "none"]),
            "When the consumer commits its offsets. `\"auto\"` commits every `auto.commit.interval.ms`. \
             `\"before\"` and `\"after\"` commit before or after it processes the messages of a poll. \
             `\"none\"` never commits. Default: `\"auto\"`.",
        ),
    ],
});

const TRANSACTIONAL: Schema = Schema::Object(&Object {
    id: ObjectId::TransactionalClient,
    name: "a transactional client",
    doc: "A transactional client reads one topic and writes each message to another topic, in transactions. \
          Its `config` takes the settings of both a consumer and a producer.",
    fields: &[
        COMMON[0],
        COMMON[1],
        COMMON[2],
        RESTART,
        placement::CLUSTER,
        placement::LOCATION,
        security::USER,
        security::PASSWORD,
        COMMON[3],
        req("from", Schema::Text, "The topic to read."),
        req("to", Schema::Text, "The topic to write to."),
        req("group", Schema::Text, "The id of its consumer group."),
        opt(
            "transaction_size",
            Schema::Int(1, 1_000_000),
            "The number of messages in a transaction. Default: `1`.",
        ),
        opt(
            "abort_every",
            Schema::Int(0, 1_000_000),
            "With 3, the client aborts every third transaction. With 0, it aborts none. Default: `0`.",
        ),
        opt("processing", Schema::Duration, "The time to process one message. Default: `\"0s\"`."),
        poison::KEY,
    ],
});

const ADMIN: Schema = Schema::Object(&Object {
    id: ObjectId::AdminClient,
    name: "an admin client",
    doc: "An admin client repeats one of Kafka's commands. If the cluster refuses the command, the run \
          continues.",
    fields: &[
        COMMON[0],
        COMMON[1],
        COMMON[2],
        RESTART,
        placement::CLUSTER,
        placement::LOCATION,
        security::USER,
        security::PASSWORD,
        req("every", Schema::DurationRange, "The pause between two runs of the command."),
        req(
            "command",
            Schema::Text,
            "The command line of one of [Kafka's tools](../kafka.md), such as `kafka-topics`.",
        ),
    ],
});

const HOSTILE: Schema = Schema::Object(&Object {
    id: ObjectId::HostileClient,
    name: "a hostile client",
    doc: "A hostile client sends corrupt, oversized, outdated and random requests, to test that the nodes \
          survive them.",
    fields: &[
        COMMON[1],
        COMMON[2],
        RESTART,
        placement::CLUSTER,
        placement::LOCATION,
        opt("rate", Schema::Rate, "How often it sends a request. Default: `\"20/s\"`."),
        opt(
            "count",
            Schema::Int(0, i64::MAX),
            "The number of requests to send. The client then stays idle. Default: no limit.",
        ),
        opt(
            "targets",
            Schema::Either(
                &[Schema::Text, NAMES],
                "a node's name, \"brokers\", \"controllers\", or a list of them",
            ),
            "The nodes to send to: their names, `\"brokers\"` or `\"controllers\"`. Default: `\"brokers\"`.",
        ),
        opt(
            "sends",
            Schema::List(&Schema::Words(Attack::WORDS)),
            "The kinds of invalid requests to send. Default: all kinds.",
        ),
    ],
});

const CRASHES: Field = opt(
    "crashes",
    Schema::Words(&["warn", "fail"]),
    "With `\"warn\"`, a crash gives a warning. With `\"fail\"`, a crash is the violation `program-crash`, \
     even if the client restarts. Default: `\"warn\"`.",
);

const PROGRAM: Schema = Schema::Object(&Object {
    id: ObjectId::Program,
    name: "a program",
    doc: "A [program](../programs.md) is your own executable, with any Kafka library. It finds the brokers in \
          `KAFKA_BOOTSTRAP_SERVERS`, or at `localhost:9092`.",
    fields: &[
        COMMON[1],
        COMMON[2],
        RESTART,
        placement::CLUSTER,
        placement::LOCATION,
        req("command", NAMES, "The executable and its arguments. No shell interprets them."),
        opt(
            "dir",
            Schema::Text,
            "The working directory, relative to the scenario's folder. Default: the scenario's folder.",
        ),
        opt(
            "env",
            CONFIG,
            "Environment variables. In a value, Highwater replaces `$HIGHWATER_DIR` by the path of the \
             instance's own directory, which survives restarts. It replaces `$HIGHWATER_ENV` by the value that the same \
             variable has in your environment, which keeps a secret out of the file.",
        ),
        dependencies::NEEDS,
        dependencies::ALIASES,
        broker_addresses::FIELD,
        opt(
            "thread_delays",
            Schema::DurationRange,
            "Now and then, Highwater delays one thread of the program for this long, as a busy machine \
             would. A delay can be at most 10 s. All delays together take at most a tenth of the virtual \
             time. Default: no delays.",
        ),
        super::liveness::FIELD,
        opt(
            "delivery",
            DELIVERY,
            "The inputs and results of the program, and the guarantee to check. Default: results are not \
             checked.",
        ),
        CRASHES,
        opt(
            "shared_ids",
            Schema::Words(&["warn", "fail"]),
            "Instances that use the same `transactional.id` or `group.instance.id` fence each other. With \
             `\"warn\"`, that gives a warning. With `\"fail\"`, it is the violation `shared-id`. Default: \
             `\"warn\"`.",
        ),
    ],
});

const FUNCTION: Schema = Schema::Object(&Object {
    id: ObjectId::Function,
    name: "a function",
    doc: "A function is async Rust code that you supply with `Scenario::function` of [the Rust \
          library](../library.md). Highwater checks it like a program.",
    fields: &[
        COMMON[1],
        COMMON[2],
        RESTART,
        placement::CLUSTER,
        placement::LOCATION,
        opt("env", CONFIG, "Values that the function reads with `Context::env`."),
        opt(
            "delivery",
            DELIVERY,
            "The inputs and results of the function, and the guarantee to check. Default: results are not \
             checked.",
        ),
        CRASHES,
    ],
});
