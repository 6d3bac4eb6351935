//! Generates the cluster, topics and clients of a scenario, and supplies valid names for the keys that refer
//! to them.

use client::config::ClientKind as Kind;
use scenario::BOOTSTRAP_SERVERS;
use scenario::format::CLIENT_KINDS;
use scenario::schema::ObjectId;
use serde_json::{Map, Value, json};

use super::commands;
use super::rng::GeneratorRng;
use super::schema_values::{self, Choice, ValueSource};
use super::settings::{self, Scope};
use super::size::Size;

/// A generated topic.
#[derive(Clone, Debug)]
pub struct Topic {
    pub name: String,
    pub partitions: i64,
    /// True if the topic is compacted and therefore rejects messages without keys.
    pub compacted: bool,
}

/// A generated client.
#[derive(Clone, Debug, Default)]
pub struct Client {
    pub name: String,
    pub kind: &'static str,
    /// The group of which it is a member.
    pub group: Option<String>,
    /// The topic that it copies from, if any.
    pub from: Option<String>,
    /// The topic that it writes to, if any.
    pub to: Option<String>,
    /// True if its messages may have no keys.
    pub keyless: bool,
    /// True if a step starts it instead of the start of the run.
    pub starts_later: bool,
}

/// Generates a scenario, and tracks the nodes, topics and clients generated so far.
#[derive(Clone, Debug)]
pub struct ScenarioGenerator {
    rng: GeneratorRng,
    /// The number of partitions, topics and groups beyond the few that every scenario has.
    pub size: Size,
    /// The factor by which Kafka's default timeouts and intervals are shortened.
    pub speedup: i64,
    /// The ids of brokers.
    pub brokers: Vec<i64>,
    /// The ids of controllers.
    pub controllers: Vec<i64>,
    /// True if the voter set is stored in the metadata log and can change (KIP-853).
    pub dynamic_quorum: bool,
    /// True for `auto.create.topics.enable`.
    pub auto_create: bool,
    /// True if the liveness phase includes an idle period of many minutes.
    pub idle_period: bool,
    pub allows_hostile_clients: bool,
    /// The settings and features that the nodes lack. Topics and commands do not use them.
    pub unavailable: Vec<&'static str>,
    /// The `cleanup.policy` of topics that have none of their own.
    pub cleanup: String,
    /// The topics that exist from the start.
    pub topics: Vec<Topic>,
    /// The clients generated so far.
    pub clients: Vec<Client>,
}

/// Log directories of brokers that have several.
const DIRS: &str = "/disks/a,/disks/b";
/// The group names. There are few, so that clients of different kinds share a group.
const GROUPS: [&str; 3] = ["g1", "g2", "g3"];

/// The largest topic that is drawn: Kafka creates a topic in one batch of at most 10,000 records.
const MAX_PARTITIONS: i64 = 9_000;

/// The setting that makes a consumer a static member.
const STATIC_ID: &str = "group.instance.id";

impl ScenarioGenerator {
    /// Creates the generator for a seed, and chooses the brokers and controllers.
    pub fn new(seed: u64) -> ScenarioGenerator {
        let mut rng = GeneratorRng::for_purpose(seed, "cluster");
        let few = [(3, 1), (1, 2), (10, 3), (3, 4), (3, 5)];
        let count = if rng.one_in(16) { rng.between(6, 20) } else { *rng.weighted(&few) };
        let brokers: Vec<i64> = (1..=count).collect();
        let combined = count <= 5 && rng.one_in(6);
        let controllers = match combined {
            true => brokers.clone(),
            false => (101..101 + *rng.weighted(&[(3, 1), (4, 3), (1, 5)])).collect(),
        };
        let dynamic_quorum = !combined && controllers.len() > 1 && rng.one_in(3);
        let speedup = *rng.weighted(&[(3, 1), (2, 3), (5, 8)]);
        let auto_create = rng.one_in(8);
        // Even an idle cluster sends frames, in proportion to its speedup and its number of broker pairs.
        let idle_period = count <= 5 && rng.one_in(2 * speedup as usize);
        let size = Size::draw(&mut GeneratorRng::for_purpose(seed, "size"), count);
        // So does each consumer, and each periodic task visits every partition.
        let idle_period = idle_period && size.groups <= 4 && size.replicas_per_broker <= 600;
        ScenarioGenerator {
            rng,
            size,
            idle_period,
            speedup,
            brokers,
            controllers,
            dynamic_quorum,
            auto_create,
            allows_hostile_clients: true,
            unavailable: Vec::new(),
            cleanup: String::new(),
            topics: Vec::new(),
            clients: Vec::new(),
        }
    }

    /// Switches to the random stream for another purpose.
    pub(crate) fn switch_stream(&mut self, seed: u64, purpose: &str) {
        self.rng = GeneratorRng::for_purpose(seed, purpose);
    }

    /// Returns true if every broker is also a controller.
    pub(crate) fn is_combined(&self) -> bool {
        self.brokers == self.controllers
    }

    /// Returns the names of the brokers.
    pub(crate) fn broker_names(&self) -> Vec<String> {
        self.brokers.iter().map(|id| format!("broker-{id}")).collect()
    }

    /// Returns the names of all nodes.
    pub fn nodes(&self) -> Vec<String> {
        let others = self.controllers.iter().filter(|id| !self.brokers.contains(id));
        self.broker_names().into_iter().chain(others.map(|id| format!("controller-{id}"))).collect()
    }

    /// Returns the names of the clients, for use as targets of steps.
    pub(crate) fn client_names(&self) -> Vec<String> {
        self.clients.iter().map(|client| client.name.clone()).collect()
    }

    /// Returns a random replication factor.
    pub fn replicas(&mut self) -> i64 {
        let max = self.brokers.len() as i64;
        match self.rng.below(8) {
            0 => self.rng.between(1, max.min(5)),
            _ => max.min(3),
        }
    }

    /// Returns a random partition of an initial topic.
    pub fn partition(&mut self) -> String {
        let topic = self.rng.pick(&self.topics).clone();
        format!("{}-{}", topic.name, self.rng.between(0, topic.partitions - 1))
    }

    /// Returns a random topic name, occasionally that of the scratch topic.
    pub fn topic(&mut self) -> String {
        if self.rng.one_in(16) {
            return commands::SCRATCH_TOPIC.to_owned();
        }
        self.rng.pick(&self.topics).name.clone()
    }

    /// Returns a topic for a producer. The scratch topic is rare unless topics are auto-created, since
    /// writing to a missing topic tests little.
    fn producer_topic(&mut self) -> String {
        let odds = if self.auto_create { 4 } else { 256 };
        if self.rng.one_in(odds) {
            return commands::SCRATCH_TOPIC.to_owned();
        }
        self.rng.pick(&self.topics).name.clone()
    }

    /// Returns a topic to read, usually one that a client writes to.
    fn source(&mut self) -> String {
        let written: Vec<String> = self.clients.iter().filter_map(|client| client.to.clone()).collect();
        if written.is_empty() || self.rng.one_in(8) { self.topic() } else { self.rng.pick(&written).clone() }
    }

    /// Returns a target topic for a copy of `from`. Cycles are excluded because they would grow forever.
    fn target(&mut self, from: &str) -> Option<String> {
        let mut upstream = vec![from.to_owned()];
        let mut next = 0;
        while let Some(topic) = upstream.get(next).cloned() {
            let copiers = self.clients.iter().filter(|client| client.to.as_ref() == Some(&topic));
            let sources: Vec<String> = copiers.filter_map(|client| client.from.clone()).collect();
            upstream
                .extend(sources.into_iter().filter(|source| !upstream.contains(source)).collect::<Vec<_>>());
            next += 1;
        }
        // A compacted topic rejects messages without keys.
        let keyless = self.is_keyless(from);
        let is_allowed = |topic: &&Topic| !(upstream.contains(&topic.name) || keyless && topic.compacted);
        let candidates: Vec<&Topic> = self.topics.iter().filter(is_allowed).collect();
        if candidates.is_empty() { None } else { Some(self.rng.pick(&candidates).name.clone()) }
    }

    /// Returns a group name, often that of a group which already has members.
    fn group(&mut self) -> String {
        let taken: Vec<String> = self.clients.iter().filter_map(|client| client.group.clone()).collect();
        if taken.is_empty() || self.rng.one_in(2) {
            (*self.rng.pick(&GROUPS)).to_owned()
        } else {
            self.rng.pick(&taken).clone()
        }
    }

    /// Returns true if a client writes messages without keys to the topic.
    fn is_keyless(&self, topic: &str) -> bool {
        self.clients.iter().any(|client| client.keyless && client.to.as_deref() == Some(topic))
    }

    pub fn cluster(&mut self) -> Option<Value> {
        let mut cluster =
            schema_values::object(self, schema_values::object_schema(schema_values::scenario(), "cluster"))?;
        if let Some(policy) = cluster["config"]["log.cleanup.policy"].as_str() {
            policy.clone_into(&mut self.cleanup);
        }
        // A topic with more replicas than brokers is never created, so no group would have a coordinator.
        let max = self.brokers.len() as i64;
        if let Some(config) = cluster.get_mut("config").and_then(Value::as_object_mut) {
            config.retain(|name, value| {
                !name.ends_with("replication.factor") || value.as_i64().is_none_or(|factor| factor <= max)
            });
        }
        Some(cluster)
    }

    /// Generates a few small topics, and further ones that bring the cluster to its size.
    pub(crate) fn draw_topics(&mut self) -> Option<Value> {
        let mut all = Vec::new();
        for name in ["a", "b", "c", "d"].into_iter().take(1 + self.rng.below(4)) {
            let partitions = self.rng.log_uniform(1, 6);
            all.push(self.draw_topic(name, partitions)?);
        }
        let replicas =
            |topic: &Value| Some(topic["partitions"].as_i64()? * topic["replication_factor"].as_i64()?);
        let wanted = self.size.replicas_per_broker * self.brokers.len() as i64;
        let mut missing = wanted - all.iter().filter_map(replicas).sum::<i64>();
        for left in (1..=self.size.topics).rev() {
            if missing <= 0 {
                break;
            }
            let share = if left == 1 { missing } else { self.rng.between(1, (2 * missing / left).max(1)) };
            let factor = self.replicas();
            let partitions = ((share + factor - 1) / factor).min(MAX_PARTITIONS);
            let mut topic = self.draw_topic(&format!("t{}", self.topics.len()), partitions)?;
            topic["replication_factor"] = json!(factor);
            missing -= partitions * factor;
            all.push(topic);
        }
        Some(Value::Array(all))
    }

    fn draw_topic(&mut self, name: &str, partitions: i64) -> Option<Value> {
        self.topics.push(Topic { name: name.to_owned(), partitions, compacted: false });
        let topic =
            schema_values::object(self, schema_values::object_schema(schema_values::scenario(), "topics"))?;
        let policy = topic["config"]["cleanup.policy"].as_str().unwrap_or(&self.cleanup);
        self.topics.last_mut().expect("the topic was pushed above").compacted = policy.contains("compact");
        Some(topic)
    }

    /// Generates the clients, with at least one producer and one consumer.
    pub(crate) fn draw_clients(&mut self) -> Option<Value> {
        let table = schema_values::object_schema(schema_values::scenario(), "clients");
        let (mut all, count) = (Map::new(), 2 + self.rng.below(5));
        // A transactional client needs two topics, programs and functions the user's code, and a mirror two clusters.
        let is_allowed = |kind: &&str| {
            !scenario::format::runs_executable(kind)
                && !matches!(*kind, "function" | "mirror")
                && (self.allows_hostile_clients || *kind != "hostile")
                && (self.topics.len() > 1 || *kind != "transactional")
        };
        // Transactional clients have the most complex interaction with the cluster, so they get a higher
        // weight.
        let kinds = CLIENT_KINDS.into_iter().chain(["transactional"; 2]);
        let kinds: Vec<&str> = kinds.filter(is_allowed).collect();
        for number in 0..count + self.size.groups {
            let kind = match number {
                0 => "producer",
                1 => "consumer",
                _ if number >= count => "consumer",
                _ => *self.rng.pick(&kinds),
            };
            let name = format!("{kind}-{number}");
            self.clients.push(Client { name: name.clone(), kind, ..Client::default() });
            let mut client = schema_values::object(self, schema_values::object_schema(table, kind))?;
            let is_member = kind == "transactional" || client.get("topics").is_some();
            if number >= count && is_member {
                client["group"] = json!(format!("g{}", GROUPS.len() + 1 + number - count));
            }
            let copied = client["from"].as_str().is_some_and(|from| self.is_keyless(from));
            let drawn = self.clients.last_mut().expect("the client was pushed above");
            let string = |key: &str| client[key].as_str().map(str::to_owned);
            drawn.group = string("group").filter(|_| is_member);
            drawn.from = string("from").filter(|_| kind == "transactional");
            drawn.to = string(if kind == "producer" { "topic" } else { "to" });
            drawn.keyless = if kind == "producer" { client["keys"] == 0 } else { copied };
            drawn.starts_later = client["start"] == "later";
            all.insert(name, json!({ kind: client }));
        }
        Some(Value::Object(all))
    }

    fn brokers_value(&mut self) -> Value {
        if self.rng.one_in(2) {
            return json!(self.brokers.len());
        }
        let racks = ["a", "b", "c"];
        let node =
            |(index, id): (usize, &i64)| (id.to_string(), json!({ "rack": racks[index % racks.len()] }));
        Value::Object(self.brokers.iter().enumerate().map(node).collect())
    }

    fn node_settings(&mut self) -> Value {
        let mut drawn =
            if self.speedup > 1 { settings::scaled_timeouts(Scope::Node, self.speedup) } else { Map::new() };
        let count = self.rng.below(8);
        drawn.append(&mut settings::random(&mut self.rng, Scope::Node, count, self.speedup));
        drawn.retain(|name, _| self.size.allows(name));
        if self.rng.one_in(5) {
            drawn.insert("log.dirs".to_owned(), json!(DIRS));
        }
        if self.auto_create {
            drawn.insert("auto.create.topics.enable".to_owned(), json!(true));
        }
        if self.dynamic_quorum {
            let servers: Vec<String> =
                self.controllers.iter().map(|id| format!("controller-{id}:9093")).collect();
            drawn.insert(BOOTSTRAP_SERVERS.to_owned(), json!(servers.join(",")));
            drawn.insert("controller.quorum.auto.join.enable".to_owned(), json!(true));
        }
        json!(drawn)
    }

    fn client_settings(&mut self, kinds: &[Kind]) -> Value {
        let mut drawn = Map::new();
        for kind in kinds {
            if self.speedup > 1 {
                drawn.append(&mut settings::scaled_timeouts(Scope::Client(*kind), self.speedup));
            }
            let count = self.rng.below(5);
            drawn.append(&mut settings::random(&mut self.rng, Scope::Client(*kind), count, self.speedup));
        }
        if kinds.contains(&Kind::Consumer) {
            drawn.insert("auto.offset.reset".to_owned(), json!("earliest"));
            if self.rng.one_in(4) {
                let name =
                    &self.clients.last().expect("a client is pushed before its settings are generated").name;
                drawn.insert(STATIC_ID.to_owned(), json!(name));
            }
        }
        json!(drawn)
    }

    /// Generates the values for the keys of the cluster, its nodes and its topics.
    fn cluster_value(&mut self, object: ObjectId, key: &str) -> Option<Choice> {
        Some(Choice::Fixed(match (object, key) {
            (ObjectId::Cluster, "brokers") => self.brokers_value(),
            (ObjectId::Cluster, "controllers") if self.is_combined() => json!("combined"),
            (ObjectId::Cluster, "controllers") => json!(self.controllers.len()),
            (ObjectId::Cluster, "config") => self.node_settings(),
            (ObjectId::Cluster, "mutants" | "topics" | "security" | "restart" | "version")
            | (ObjectId::NodeReference, "rack")
            | (_, "poison")
            | (_, "cluster" | "location" | "user" | "password") => {
                return Some(Choice::Omit);
            }
            // The deadlines for liveness assume that these resources are sufficient.
            (ObjectId::Host, "disk" | "bandwidth" | "recovery") | (_, "idle_timeout") => {
                return Some(Choice::Omit);
            }
            // A node with an empty disk must receive one MiB of the metadata log within one request timeout.
            (ObjectId::Network, "bandwidth") => {
                json!(format!("{}KiB/s", self.rng.log_uniform(1_024 * self.speedup, 20_000)))
            }
            (ObjectId::Network, "latency") => json!(format!("100us..{}us", self.rng.log_uniform(200, 5_000))),
            (ObjectId::Network, "connect") => json!(schema_values::duration_range(&mut self.rng, 1, 50)),
            // Latencies above the session timeout would keep brokers fenced forever.
            (ObjectId::LatencyTail, "latency") => {
                json!(schema_values::duration_range(&mut self.rng, 10, 4_000 / self.speedup))
            }
            (ObjectId::Host, "start") => json!(schema_values::duration_range(&mut self.rng, 100, 2_000)),
            (ObjectId::Host, "fsync") => json!(schema_values::duration_range(&mut self.rng, 1, 10)),
            (ObjectId::Host, _) => json!(format!("{}us", self.rng.log_uniform(1, 20))),
            (ObjectId::Topic, "name") => json!(self.topics.last()?.name),
            (ObjectId::Topic, "partitions") => json!(self.topics.last()?.partitions),
            (ObjectId::Topic, "replication_factor") => json!(self.replicas()),
            (ObjectId::Topic, "assignment" | "replicas") => return Some(Choice::Omit),
            (ObjectId::Topic, "config") => {
                let count = self.rng.below(5);
                let mut drawn = settings::random(&mut self.rng, Scope::Topic, count, self.speedup);
                drawn.retain(|name, _| !self.unavailable.contains(&name.as_str()));
                json!(drawn)
            }
            _ => return None,
        }))
    }

    /// Generates the values for the keys of clients.
    fn client_value(
        &mut self,
        object: ObjectId,
        key: &str,
        earlier_keys: &Map<String, Value>,
    ) -> Option<Choice> {
        let omit = Some(Choice::Omit);
        Some(Choice::Fixed(match (object, key) {
            (ObjectId::Producer, "config") => self.client_settings(&[Kind::Producer]),
            (ObjectId::Consumer, "config") => self.client_settings(&[Kind::Consumer]),
            (ObjectId::TransactionalClient, "config") => {
                self.client_settings(&[Kind::Consumer, Kind::Producer])
            }
            (ObjectId::AdminClient, "config" | "rack") | (ObjectId::Producer, "rack") => return omit,
            (_, "start") if !self.rng.one_in(5) => return omit,
            (_, "start") => json!("later"),
            // Two processes with the same instance id would fence each other.
            (_, "instances") if earlier_keys.get("config").is_some_and(|c| c.get(STATIC_ID).is_some()) => {
                return omit;
            }
            (_, "instances") if !self.rng.one_in(3) => return omit,
            (_, "instances") => json!(self.rng.between(1, 3)),
            (_, "rack") => json!(self.rng.pick(&["a", "b", "c"])),
            (_, "processing") if !self.rng.one_in(3) => return omit,
            // A consumer that is slower than the producers never catches up.
            (_, "processing") => json!(schema_values::duration(&mut self.rng, 1, 4)),
            (ObjectId::TransactionalClient, "transaction_size") => match self.rng.below(8) {
                0 => json!(self.rng.log_uniform(1, 10)),
                _ => json!(self.rng.log_uniform(20, 200)),
            },
            (ObjectId::Producer, "topic") => json!(self.producer_topic()),
            (ObjectId::TransactionalClient, "from") => json!(self.source()),
            (ObjectId::Producer, "count") if !self.rng.one_in(6) => return omit,
            (ObjectId::Producer, "count") => json!(self.rng.log_uniform(10, 1_000)),
            (ObjectId::Producer, "keys") => {
                let chosen = earlier_keys.get("topic").and_then(Value::as_str);
                let needs_key = |topic: &Topic| topic.compacted && chosen == Some(&topic.name);
                let least = i64::from(self.topics.iter().any(needs_key));
                let max = self.size.replicas_per_broker.max(50);
                json!(self.rng.log_uniform(0, max).max(least))
            }
            (ObjectId::Producer, "partition") => return omit,
            // The content of a record matters only to users' programs.
            (
                ObjectId::Producer,
                "value" | "key" | "headers" | "first" | "key_format" | "value_format" | "key_schema"
                | "value_schema",
            ) => return omit,
            // The schedule decides when a client is down.
            (_, "restart") => return omit,
            (ObjectId::TransactionalClient, "to") => match self.target(earlier_keys.get("from")?.as_str()?) {
                Some(target) => json!(target),
                None => return omit,
            },
            // A client that aborts every transaction copies the same messages forever.
            (ObjectId::TransactionalClient, "abort_every") => match self.rng.between(0, 7) {
                1 => json!(0),
                every => json!(every),
            },
            (ObjectId::TransactionalClient, "group") => json!(self.group()),
            // A consumer either subscribes or has manually assigned partitions.
            (ObjectId::Consumer, "topics") if self.rng.one_in(4) => return omit,
            (ObjectId::Consumer, "topics") => {
                let mut topics = vec![self.source()];
                let other = self.rng.pick(&self.topics).name.clone();
                if self.rng.one_in(2) && !topics.contains(&other) {
                    topics.push(other);
                }
                json!(topics)
            }
            (ObjectId::Consumer, "group") if earlier_keys.contains_key("topics") => json!(self.group()),
            // A consumer with manual assignment commits to a group of its own.
            (ObjectId::Consumer, "group")
                if !earlier_keys.contains_key("instances") && self.rng.one_in(2) =>
            {
                json!(format!("of-{}", self.clients.last()?.name))
            }
            (ObjectId::Consumer, "partitions") if !earlier_keys.contains_key("topics") => {
                json!([self.partition()])
            }
            (ObjectId::Consumer, "from") if !earlier_keys.contains_key("group") => json!("beginning"),
            (ObjectId::Consumer, "group" | "partitions" | "from") => return omit,
            (ObjectId::AdminClient, "every") => {
                json!(schema_values::duration_range(&mut self.rng, 300, 5_000))
            }
            (ObjectId::AdminClient, "command") => json!(commands::without_files(self)),
            (ObjectId::HostileClient, "targets") => json!(["brokers", "controllers"]),
            _ => return None,
        }))
    }
}

impl ValueSource for ScenarioGenerator {
    fn choose(&mut self, object: ObjectId, key: &str, earlier_keys: &Map<String, Value>) -> Choice {
        let known = self.cluster_value(object, key).or_else(|| self.client_value(object, key, earlier_keys));
        known.or_else(|| self.step_value(object, key, earlier_keys)).unwrap_or(Choice::Any)
    }

    fn rng(&mut self) -> &mut GeneratorRng {
        &mut self.rng
    }
}
