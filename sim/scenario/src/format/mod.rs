//! The schema of the scenario format: every key of every object, with its documentation.
//!
//! Each file below has one part of the format: its schema, its type and its reader. `build` reads a whole file.

pub(crate) mod acls;
pub(crate) mod addresses;
pub(crate) mod advice;
pub(crate) mod attack;
pub mod broker_addresses;
pub(crate) mod build;
pub mod builtin;
pub(crate) mod caveats;
pub mod chapter;
pub(crate) mod client_keys;
pub(crate) mod cluster_from;
pub(crate) mod clusters;
pub mod condition;
mod delivery;
pub(crate) mod dependencies;
pub(crate) mod end;
mod guessed_keys;
mod http;
pub mod ids;
pub(crate) mod invariants;
pub(crate) mod kafka_versions;
pub mod liveness;
pub(crate) mod mirror;
pub(crate) mod model;
pub(crate) mod named_settings;
pub(crate) mod names;
pub(crate) mod no_effect;
pub(crate) mod overrides;
pub(crate) mod placement;
mod poison;
pub mod program;
pub(crate) mod properties;
pub mod record_schemas;
mod roles;
pub mod saved_failure;
pub(crate) mod security;
pub mod server;
pub(crate) mod setting_changes;
pub(crate) mod settings;
pub(crate) mod step;
pub(crate) mod swarm;
pub mod templates;
mod value_sets;
pub(crate) mod value_templates;
pub(crate) mod values;
pub(crate) mod verbs;
pub(crate) mod violations;
pub(crate) mod what_if;

use serde_json::{Map, Value, json};

use crate::syntax::schema::{Object, ObjectId, Schema, opt, req};
use client_keys::CLIENT;
pub use client_keys::{CLIENT_KINDS, runs_executable};
use end::FINALLY;
use step::STEP;
use value_sets::{EVENTS, MUTANTS};
use values::TAIL;

const NAMES: Schema = Schema::List(&Schema::Text);
const CONFIG: Schema = Schema::Map(&Schema::Scalar);
const IDS: Schema = Schema::List(&Schema::Int(0, 1_000_000));

/// Schema of a scenario file.
pub const SCENARIO: Schema = Schema::Object(&Object {
    id: ObjectId::Scenario,
    name: "a scenario",
    doc: "A scenario is one JSON object. It may have comments and trailing commas. It needs `steps`, and \
          one of `cluster`, `clusters` and `cluster_from`.",
    fields: &[
        opt("$schema", Schema::Text, "The JSON Schema of this format, for editors."),
        opt(
            "title",
            Schema::Text,
            "A one-line summary. Default: the name of the file, without its extension.",
        ),
        opt("about", Schema::Text, "The question that the scenario answers."),
        opt(
            "from",
            Schema::Text,
            "Where the scenario comes from, such as a lab sheet, a paper or a bug report.",
        ),
        caveats::DIFFERENCES,
        caveats::DEFECTS,
        saved_failure::FIELD,
        opt("cluster", CLUSTER, "The brokers and controllers."),
        opt(
            "clusters",
            Schema::Map(&CLUSTER),
            "In place of `cluster`: [several clusters](../clusters.md), each under its name.",
        ),
        cluster_from::FIELD,
        opt(
            "links",
            Schema::List(&CLUSTER_LINK),
            "The initial settings of the network between two clusters.",
        )
        .taking("a list of [links between clusters](#a-link-between-clusters)"),
        opt(
            "topics",
            Schema::List(&TOPIC),
            "The topics that exist from the start. With `clusters`, each cluster has its own `topics` \
             instead.",
        ),
        opt("clients", Schema::Map(&CLIENT), "The clients, each under a name that you choose."),
        invariants::KEY,
        req("steps", Schema::List(&STEP), "The steps, in order."),
        opt("finally", FINALLY, "What happens after the last step, and what must hold then."),
        opt(
            "variants",
            Schema::Map(&VARIANT),
            "Variations of this scenario, each under a name that you choose.",
        ),
        opt(
            "limit",
            Schema::Duration,
            "The longest virtual time that a run may take. Default: one hour, and six hours including the \
             recovery of a restored cluster.",
        ),
        what_if::KEY,
        opt(
            "cpu_limit",
            Schema::Duration,
            "The most processor time that all programs of a simulated run may use together. Default: no \
             limit.",
        ),
        opt(
            "sometimes",
            NAMES,
            "Events that at least one run of a [sweep](../seeds.md) should reach. The sweep lists those that \
             no run reached.",
        )
        .with_values(&[EVENTS]),
        opt(
            "swarm",
            Schema::Map(&Schema::Either(
                &[Schema::List(&Schema::Json), Schema::Text],
                "values to draw from such as [1, 3, 5], or a range of whole numbers such as \"3..5\"",
            )),
            "Values that each seed draws at random. Each key is a JSON pointer into this file. Its value is \
             a list of choices, or a range of whole numbers such as `\"3..5\"`.",
        ),
        chapter::KEY,
        chapter::LANGUAGE,
        chapter::LABELS,
    ],
});

/// Returns true if a scenario can have this key at its top level.
pub fn is_scenario_key(key: &str) -> bool {
    matches!(SCENARIO, Schema::Object(object) if object.fields.iter().any(|field| field.name == key))
}

const CLUSTER: Schema = Schema::Object(&Object {
    id: ObjectId::Cluster,
    name: "a cluster",
    doc: "A cluster has brokers, which store the messages, and controllers, which store the metadata.",
    fields: &[
        req(
            "brokers",
            Schema::Either(
                &[Schema::Int(1, 1000), IDS, Schema::Map(&NODE)],
                "a count, a list of ids, or an object by id",
            ),
            "The number of brokers, a list of their ids, or an object with an entry for each id. With a \
             number, the ids are 1, 2, …",
        ),
        opt(
            "controllers",
            Schema::Either(
                &[Schema::Words(&["combined"]), Schema::Int(1, 99), IDS, Schema::Map(&NODE)],
                "a count, a list of ids, an object by id, or \"combined\"",
            ),
            "The controllers, written like `brokers`. With a number, the ids are 101, 102, … `\"combined\"` \
             makes every broker a controller too. Default: `1`, unless a broker has `\"controller\": true`.",
        ),
        opt(
            "version",
            Schema::Scalar,
            "The [version of Kafka](../kafka.md) that the nodes behave as, from `\"3.7\"` to `\"4.3\"`. For a \
             version outside this range, Highwater uses the nearest version in it. Default: `\"4.3\"`.",
        )
        .taking("a string"),
        opt("config", CONFIG, "Kafka settings for every node."),
        opt(
            "topics",
            Schema::List(&TOPIC),
            "Only inside `clusters`: the topics of this cluster that exist from the start.",
        ),
        opt("security", security::SECURITY, "Users, passwords and ACLs. Default: no authentication."),
        opt("network", NETWORK, "The initial latency, bandwidth and packet loss of the network."),
        opt("host", HOST, "The speed of the nodes and their disks."),
        opt(
            "restart",
            Schema::Duration,
            "If a node is killed or ends after an error, it starts again after this delay. A node can have \
             its own `restart` instead. Default: nodes stay down.",
        ),
        opt("mutants", NAMES, "Known bugs to switch on in all nodes and clients. Default: none.")
            .with_values(&[MUTANTS]),
    ],
});

const NODE: Schema = Schema::Object(&Object {
    id: ObjectId::Node,
    name: "a node",
    doc: "A node is a broker or a controller.",
    fields: &[
        opt(
            "controller",
            Schema::Bool,
            "If true, this broker is a controller too. Default: `false`, unless `controllers` is \
             `\"combined\"`.",
        ),
        opt("rack", Schema::Text, "The rack of the node (`broker.rack`). Default: none."),
        opt(
            "zone",
            Schema::Text,
            "In a [search](../audit.md): the zone that the node is in. All nodes of a zone fail together. \
             Kafka does not see this key. Default: the node's rack.",
        ),
        opt(
            "storage",
            Schema::Words(&["persistent", "ephemeral"]),
            "In a [search](../audit.md): `\"ephemeral\"` means that the node's disk is deleted with its pod. \
             Default: `\"persistent\"`.",
        ),
        opt(
            "voter",
            Schema::Bool,
            "If false, this controller is not a voter when the cluster starts. The cluster's `config` must \
             then have `controller.quorum.bootstrap.servers`. Default: `true`.",
        ),
        opt("config", CONFIG, "Kafka settings for this node. They override the cluster's `config`."),
        opt(
            "start",
            Schema::Words(&["now", "later"]),
            "With `\"later\"`, the node does not run until a step starts it. Default: `\"now\"`.",
        ),
        opt(
            "restart",
            Schema::Duration,
            "If the node is killed or ends after an error, it starts again after this delay. It stays down \
             after `stop` and `power_off`. Default: the cluster's `restart`.",
        ),
        addresses::NODE_KEY,
    ],
});

const IDLE_TIMEOUT: &str = "A connection that has been idle for this long stays open, but delivers nothing \
    more. Some load balancers do this. Default: none.";

const NETWORK: Schema = Schema::Object(&Object {
    id: ObjectId::Network,
    name: "a network",
    doc: "These settings apply to every link between two hosts, in each direction.",
    fields: &[
        opt(
            "latency",
            Schema::DurationRange,
            "The time that a packet takes in one direction. Default: `\"200us..600us\"`.",
        ),
        opt("bandwidth", Schema::Bandwidth, "The bandwidth from one host to another. Default: no limit."),
        opt(
            "loss",
            Schema::Share,
            "The fraction of packets that are lost, and that TCP sends again. Default: `0`.",
        ),
        opt("tail", TAIL, "A different latency for a fraction of the traffic. Default: none."),
        opt("connect", Schema::DurationRange, "Extra time to open a connection. Default: none."),
        opt("idle_timeout", Schema::Duration, IDLE_TIMEOUT),
    ],
});

const CLUSTER_LINK: Schema = Schema::Object(&Object {
    id: ObjectId::ClusterLink,
    name: "a link between clusters",
    doc: "In a scenario with [several clusters](../clusters.md), each cluster has its own data centre. These \
          settings apply between the hosts of two data centres, in each direction.",
    fields: &[
        req("between", Schema::Pair(&Schema::Text), "The names of the two clusters."),
        opt(
            "latency",
            Schema::DurationRange,
            "The time that a packet takes in one direction. Default: `\"200us..600us\"`.",
        ),
        opt("bandwidth", Schema::Bandwidth, "The bandwidth from one host to another. Default: no limit."),
        opt(
            "loss",
            Schema::Share,
            "The fraction of packets that are lost, and that TCP sends again. Default: `0`.",
        ),
        opt("tail", TAIL, "A different latency for a fraction of the traffic. Default: none."),
        opt("connect", Schema::DurationRange, "Extra time to open a connection. Default: none."),
        opt("idle_timeout", Schema::Duration, IDLE_TIMEOUT),
    ],
});

const HOST: Schema = Schema::Object(&Object {
    id: ObjectId::Host,
    name: "a host",
    doc: "These keys set the speed and the resources of every node.",
    fields: &[
        opt("request", Schema::Duration, "The time to handle a request. Default: `\"10us\"`."),
        opt("per_kib", Schema::Duration, "Extra time for each KiB of a request. Default: `\"1us\"`."),
        opt(
            "fsync",
            Schema::DurationRange,
            "The time to sync a file to the disk. Default: `\"200us..2ms\"`.",
        ),
        opt(
            "start",
            Schema::DurationRange,
            "The time from the start of a node until it accepts connections. Default: `\"300ms..600ms\"`.",
        ),
        opt("disk", Schema::Size, "The size of the disk of each log directory. Default: no limit."),
        opt(
            "bandwidth",
            Schema::Bandwidth,
            "The most that a node can send over all its links together. The same limit applies to what it \
             receives. Default: no limit.",
        ),
        opt(
            "recovery",
            Schema::Bandwidth,
            "The speed at which one thread recovers logs after an unclean shutdown. Default: \
             `\"100MiB/s\"`.",
        ),
    ],
});

pub(crate) const TOPIC: Schema = Schema::Object(&Object {
    id: ObjectId::Topic,
    name: "a topic",
    doc: "Give a topic either `partitions` and `replication_factor`, or `assignment`.",
    fields: &[
        req("name", Schema::Text, "The topic's name."),
        opt(
            "partitions",
            Schema::Int(1, 100_000),
            "The number of partitions. Default: `1`, unless the cluster's `config` sets `num.partitions`.",
        ),
        opt(
            "replication_factor",
            Schema::Int(1, 1000),
            "The number of replicas of each partition. Default: `1`, unless the cluster's `config` sets \
             `default.replication.factor`.",
        ),
        opt("replicas", Schema::Int(1, 1000), "Another name for `replication_factor`."),
        opt(
            "assignment",
            Schema::List(&IDS),
            "For each partition, the ids of the brokers that hold its replicas. The first broker is the \
             preferred leader.",
        ),
        opt("config", CONFIG, "Kafka settings for this topic."),
    ],
});

const VARIANT: Schema = Schema::Object(&Object {
    id: ObjectId::Variant,
    name: "a variant",
    doc: "A variant is the same scenario with something changed.",
    fields: &[
        opt("about", Schema::Text, "What is different, and why."),
        opt(
            "set",
            Schema::Map(&Schema::Json),
            "The values to change. Each key is a JSON pointer into this file.",
        ),
        opt("then", Schema::List(&STEP), "Further steps, which follow those of the scenario."),
        opt(
            "answer",
            Schema::Text,
            "In a [lesson](../lessons.md): the text of a button that answers the lesson's last question. A \
             student who clicks that button sees this variant.",
        ),
        opt(
            "finally",
            FINALLY,
            "Replaces the scenario's `finally`. The scenario's `fail_on_loss` still applies, unless the \
             variant has its own.",
        ),
    ],
});

/// Returns the JSON Schema (draft-07) of scenario files.
pub fn schema() -> Value {
    let mut definitions = Map::new();
    let root = SCENARIO.json_schema(&mut definitions);
    json!({
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "Highwater scenario",
        "$ref": root["$ref"],
        "definitions": definitions,
    })
}
