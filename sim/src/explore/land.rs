//! Generates the cluster, topics and clients of a scenario, and supplies valid names for the keys that refer
//! to them.

use client::config::ClientKind as Kind;
use serde_json::{Map, Value, json};

use super::commands;
use super::dice::Dice;
use super::settings::{self, Whose};
use super::shapes::{self, Word, Words};
use super::size::Size;
use crate::scenario::BOOTSTRAP_SERVERS;
use crate::scenario::format::CLIENT_KINDS;
use crate::scenario::shape::ObjectId;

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
    pub later: bool,
}

/// Generates a scenario, and tracks the nodes, topics and clients generated so far.
#[derive(Clone, Debug)]
pub struct Land {
    dice: Dice,
    /// The number of partitions, topics and groups beyond the few that every scenario has.
    pub size: Size,
    /// The factor by which Kafka's default timeouts and intervals are shortened.
    pub pace: i64,
    /// The ids of brokers.
    pub brokers: Vec<i64>,
    /// The ids of controllers.
    pub controllers: Vec<i64>,
    /// True if the voter set is stored in the metadata log and can change (KIP-853).
    pub voters_change: bool,
    /// True for `auto.create.topics.enable`.
    pub auto_create: bool,
    /// True if the liveness phase includes an idle period of many minutes.
    pub lull: bool,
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
const MOST_PARTITIONS: i64 = 9_000;

/// The setting that makes a consumer a static member.
const STATIC_ID: &str = "group.instance.id";

impl Land {
    /// Creates the generator for a seed, and chooses the brokers and controllers.
    pub fn of(seed: u64) -> Land {
        let mut dice = Dice::of(seed, "cluster");
        let few = [(3, 1), (1, 2), (10, 3), (3, 4), (3, 5)];
        let count = if dice.one_in(16) { dice.between(6, 20) } else { *dice.weighted(&few) };
        let brokers: Vec<i64> = (1..=count).collect();
        let combined = count <= 5 && dice.one_in(6);
        let controllers = match combined {
            true => brokers.clone(),
            false => (101..101 + *dice.weighted(&[(3, 1), (4, 3), (1, 5)])).collect(),
        };
        let voters_change = !combined && controllers.len() > 1 && dice.one_in(3);
        let pace = *dice.weighted(&[(3, 1), (2, 3), (5, 8)]);
        let auto_create = dice.one_in(8);
        // Even an idle cluster sends frames, in proportion to its speedup and its number of broker pairs.
        let lull = count <= 5 && dice.one_in(2 * pace as usize);
        let size = Size::draw(&mut Dice::of(seed, "size"), count);
        // So does each consumer, and each periodic task visits every partition.
        let lull = lull && size.groups <= 4 && size.replicas_per_broker <= 600;
        Land {
            dice,
            size,
            lull,
            pace,
            brokers,
            controllers,
            voters_change,
            auto_create,
            cleanup: String::new(),
            topics: Vec::new(),
            clients: Vec::new(),
        }
    }

    /// Switches to the random stream for another purpose.
    pub fn turn(&mut self, seed: u64, purpose: &str) {
        self.dice = Dice::of(seed, purpose);
    }

    /// Returns true if every broker is also a controller.
    pub fn is_combined(&self) -> bool {
        self.brokers == self.controllers
    }

    /// Returns the names of the brokers.
    pub fn broker_names(&self) -> Vec<String> {
        self.brokers.iter().map(|id| format!("broker-{id}")).collect()
    }

    /// Returns the names of all nodes.
    pub fn nodes(&self) -> Vec<String> {
        let others = self.controllers.iter().filter(|id| !self.brokers.contains(id));
        self.broker_names().into_iter().chain(others.map(|id| format!("controller-{id}"))).collect()
    }

    /// Returns the names of the clients, for use as targets of steps.
    pub fn client_names(&self) -> Vec<String> {
        self.clients.iter().map(|client| client.name.clone()).collect()
    }

    /// Returns a random replication factor.
    pub fn replicas(&mut self) -> i64 {
        let most = self.brokers.len() as i64;
        match self.dice.below(8) {
            0 => self.dice.between(1, most.min(5)),
            _ => most.min(3),
        }
    }

    /// Returns a random partition of an initial topic.
    pub fn partition(&mut self) -> String {
        let topic = self.dice.pick(&self.topics).clone();
        format!("{}-{}", topic.name, self.dice.between(0, topic.partitions - 1))
    }

    /// Returns a random topic name, occasionally that of the scratch topic.
    pub fn topic(&mut self) -> String {
        if self.dice.one_in(16) {
            return commands::SCRATCH.to_owned();
        }
        self.dice.pick(&self.topics).name.clone()
    }

    /// Returns a topic for a producer. The scratch topic is rare unless topics are auto-created, since
    /// writing to a missing topic tests little.
    fn written(&mut self) -> String {
        let seldom = if self.auto_create { 4 } else { 256 };
        if self.dice.one_in(seldom) {
            return commands::SCRATCH.to_owned();
        }
        self.dice.pick(&self.topics).name.clone()
    }

    /// Returns a topic to read, usually one that a client writes to.
    fn source(&mut self) -> String {
        let written: Vec<String> = self.clients.iter().filter_map(|client| client.to.clone()).collect();
        if written.is_empty() || self.dice.one_in(8) {
            self.topic()
        } else {
            self.dice.pick(&written).clone()
        }
    }

    /// Returns a target topic for a copy of `from`. Cycles are excluded because they would grow forever.
    fn target(&mut self, from: &str) -> Option<String> {
        let mut before = vec![from.to_owned()];
        let mut next = 0;
        while let Some(topic) = before.get(next).cloned() {
            let copiers = self.clients.iter().filter(|client| client.to.as_ref() == Some(&topic));
            let sources: Vec<String> = copiers.filter_map(|client| client.from.clone()).collect();
            before.extend(sources.into_iter().filter(|source| !before.contains(source)).collect::<Vec<_>>());
            next += 1;
        }
        // A compacted topic rejects messages without keys.
        let keyless = self.is_keyless(from);
        let can_be = |topic: &&Topic| !(before.contains(&topic.name) || keyless && topic.compacted);
        let ends: Vec<&Topic> = self.topics.iter().filter(can_be).collect();
        if ends.is_empty() { None } else { Some(self.dice.pick(&ends).name.clone()) }
    }

    /// Returns a group name, often that of a group which already has members.
    fn group(&mut self) -> String {
        let taken: Vec<String> = self.clients.iter().filter_map(|client| client.group.clone()).collect();
        if taken.is_empty() || self.dice.one_in(2) {
            (*self.dice.pick(&GROUPS)).to_owned()
        } else {
            self.dice.pick(&taken).clone()
        }
    }

    /// Returns true if a client writes messages without keys to the topic.
    fn is_keyless(&self, topic: &str) -> bool {
        self.clients.iter().any(|client| client.keyless && client.to.as_deref() == Some(topic))
    }

    pub fn cluster(&mut self) -> Option<Value> {
        let mut cluster = shapes::object(self, shapes::table(shapes::scenario(), "cluster"))?;
        if let Some(policy) = cluster["config"]["log.cleanup.policy"].as_str() {
            policy.clone_into(&mut self.cleanup);
        }
        // A topic with more replicas than brokers is never created, so no group would have a coordinator.
        let most = self.brokers.len() as i64;
        if let Some(config) = cluster.get_mut("config").and_then(Value::as_object_mut) {
            config.retain(|name, value| {
                !name.ends_with("replication.factor") || value.as_i64().is_none_or(|factor| factor <= most)
            });
        }
        Some(cluster)
    }

    /// Generates a few small topics, and further ones that bring the cluster to its size.
    pub fn draw_topics(&mut self) -> Option<Value> {
        let mut all = Vec::new();
        for name in ["a", "b", "c", "d"].into_iter().take(1 + self.dice.below(4)) {
            let partitions = self.dice.scale(1, 6);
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
            let share = if left == 1 { missing } else { self.dice.between(1, (2 * missing / left).max(1)) };
            let factor = self.replicas();
            let partitions = ((share + factor - 1) / factor).min(MOST_PARTITIONS);
            let mut topic = self.draw_topic(&format!("t{}", self.topics.len()), partitions)?;
            topic["replication_factor"] = json!(factor);
            missing -= partitions * factor;
            all.push(topic);
        }
        Some(Value::Array(all))
    }

    fn draw_topic(&mut self, name: &str, partitions: i64) -> Option<Value> {
        self.topics.push(Topic { name: name.to_owned(), partitions, compacted: false });
        let topic = shapes::object(self, shapes::table(shapes::scenario(), "topics"))?;
        let policy = topic["config"]["cleanup.policy"].as_str().unwrap_or(&self.cleanup);
        self.topics.last_mut().expect("the topic was pushed above").compacted = policy.contains("compact");
        Some(topic)
    }

    /// Generates the clients, with at least one producer and one consumer.
    pub fn draw_clients(&mut self) -> Option<Value> {
        let table = shapes::table(shapes::scenario(), "clients");
        let (mut all, count) = (Map::new(), 2 + self.dice.below(5));
        // A transactional client needs two topics.
        let can_be = |kind: &&str| self.topics.len() > 1 || *kind != "transactional";
        // Transactional clients have the most complex interaction with the cluster, so they get a higher
        // weight.
        let kinds = CLIENT_KINDS.into_iter().chain(["transactional"; 2]);
        let kinds: Vec<&str> = kinds.filter(can_be).collect();
        for number in 0..count + self.size.groups {
            let kind = match number {
                0 => "producer",
                1 => "consumer",
                _ if number >= count => "consumer",
                _ => *self.dice.pick(&kinds),
            };
            let name = format!("{kind}-{number}");
            self.clients.push(Client { name: name.clone(), kind, ..Client::default() });
            let mut client = shapes::object(self, shapes::table(table, kind))?;
            let is_member = kind == "transactional" || client.get("topics").is_some();
            if number >= count && is_member {
                client["group"] = json!(format!("g{}", GROUPS.len() + 1 + number - count));
            }
            let copied = client["from"].as_str().is_some_and(|from| self.is_keyless(from));
            let drawn = self.clients.last_mut().expect("the client was pushed above");
            let word = |key: &str| client[key].as_str().map(str::to_owned);
            drawn.group = word("group").filter(|_| is_member);
            drawn.from = word("from").filter(|_| kind == "transactional");
            drawn.to = word(if kind == "producer" { "topic" } else { "to" });
            drawn.keyless = if kind == "producer" { client["keys"] == 0 } else { copied };
            drawn.later = client["start"] == "later";
            all.insert(name, json!({ kind: client }));
        }
        Some(Value::Object(all))
    }

    fn brokers_in_file(&mut self) -> Value {
        if self.dice.one_in(2) {
            return json!(self.brokers.len());
        }
        let racks = ["a", "b", "c"];
        let node =
            |(place, id): (usize, &i64)| (id.to_string(), json!({ "rack": racks[place % racks.len()] }));
        Value::Object(self.brokers.iter().enumerate().map(node).collect())
    }

    fn node_settings(&mut self) -> Value {
        let mut drawn = if self.pace > 1 { settings::beat(Whose::Node, self.pace) } else { Map::new() };
        let count = self.dice.below(8);
        drawn.append(&mut settings::some(&mut self.dice, Whose::Node, count, self.pace));
        drawn.retain(|name, _| self.size.allows(name));
        if self.dice.one_in(5) {
            drawn.insert("log.dirs".to_owned(), json!(DIRS));
        }
        if self.auto_create {
            drawn.insert("auto.create.topics.enable".to_owned(), json!(true));
        }
        if self.voters_change {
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
            if self.pace > 1 {
                drawn.append(&mut settings::beat(Whose::Client(*kind), self.pace));
            }
            let count = self.dice.below(5);
            drawn.append(&mut settings::some(&mut self.dice, Whose::Client(*kind), count, self.pace));
        }
        if kinds.contains(&Kind::Consumer) {
            drawn.insert("auto.offset.reset".to_owned(), json!("earliest"));
            if self.dice.one_in(4) {
                let name = &self.clients.last().expect("a client is pushed before its settings are generated").name;
                drawn.insert(STATIC_ID.to_owned(), json!(name));
            }
        }
        json!(drawn)
    }

    /// Generates the values for the keys of the cluster, its nodes and its topics.
    fn of_cluster(&mut self, object: ObjectId, key: &str) -> Option<Word> {
        Some(Word::Is(match (object, key) {
            (ObjectId::Cluster, "brokers") => self.brokers_in_file(),
            (ObjectId::Cluster, "controllers") if self.is_combined() => json!("combined"),
            (ObjectId::Cluster, "controllers") => json!(self.controllers.len()),
            (ObjectId::Cluster, "config") => self.node_settings(),
            (ObjectId::Cluster, "mutants") => return Some(Word::Away),
            // A node with an empty disk must receive one MiB of the metadata log within one request timeout.
            (ObjectId::Network, "bandwidth") => {
                json!(format!("{}KiB/s", self.dice.scale(1_024 * self.pace, 20_000)))
            }
            (ObjectId::Network, "latency") => json!(format!("100us..{}us", self.dice.scale(200, 5_000))),
            (ObjectId::Network, "connect") => json!(shapes::durations(&mut self.dice, 1, 50)),
            // Latencies above the session timeout would keep brokers fenced forever.
            (ObjectId::LatencyTail, "latency") => {
                json!(shapes::durations(&mut self.dice, 10, 4_000 / self.pace))
            }
            (ObjectId::Host, "start") => json!(shapes::durations(&mut self.dice, 100, 2_000)),
            (ObjectId::Host, "fsync") => json!(shapes::durations(&mut self.dice, 1, 10)),
            (ObjectId::Host, _) => json!(format!("{}us", self.dice.scale(1, 20))),
            (ObjectId::Topic, "name") => json!(self.topics.last()?.name),
            (ObjectId::Topic, "partitions") => json!(self.topics.last()?.partitions),
            (ObjectId::Topic, "replication_factor") => json!(self.replicas()),
            (ObjectId::Topic, "assignment") => return Some(Word::Away),
            (ObjectId::Topic, "config") => {
                let count = self.dice.below(5);
                json!(settings::some(&mut self.dice, Whose::Topic, count, self.pace))
            }
            _ => return None,
        }))
    }

    /// Generates the values for the keys of clients.
    fn of_client(&mut self, object: ObjectId, key: &str, so_far: &Map<String, Value>) -> Option<Word> {
        let away = Some(Word::Away);
        Some(Word::Is(match (object, key) {
            (ObjectId::Producer, "config") => self.client_settings(&[Kind::Producer]),
            (ObjectId::Consumer, "config") => self.client_settings(&[Kind::Consumer]),
            (ObjectId::TransactionalClient, "config") => {
                self.client_settings(&[Kind::Consumer, Kind::Producer])
            }
            (ObjectId::AdminClient, "config" | "rack") | (ObjectId::Producer, "rack") => return away,
            (_, "start") if !self.dice.one_in(5) => return away,
            (_, "start") => json!("later"),
            // Two processes with the same instance id would fence each other.
            (_, "instances") if so_far.get("config").is_some_and(|c| c.get(STATIC_ID).is_some()) => {
                return away;
            }
            (_, "instances") if !self.dice.one_in(3) => return away,
            (_, "instances") => json!(self.dice.between(1, 3)),
            (_, "rack") => json!(self.dice.pick(&["a", "b", "c"])),
            (_, "processing") if !self.dice.one_in(3) => return away,
            // A consumer that is slower than the producers never catches up.
            (_, "processing") => json!(shapes::duration(&mut self.dice, 1, 4)),
            (ObjectId::TransactionalClient, "transaction_size") => match self.dice.below(8) {
                0 => json!(self.dice.scale(1, 10)),
                _ => json!(self.dice.scale(20, 200)),
            },
            (ObjectId::Producer, "topic") => json!(self.written()),
            (ObjectId::TransactionalClient, "from") => json!(self.source()),
            (ObjectId::Producer, "count") if !self.dice.one_in(6) => return away,
            (ObjectId::Producer, "count") => json!(self.dice.scale(10, 1_000)),
            (ObjectId::Producer, "keys") => {
                let chosen = so_far.get("topic").and_then(Value::as_str);
                let needs_key = |topic: &Topic| topic.compacted && chosen == Some(&topic.name);
                let least = i64::from(self.topics.iter().any(needs_key));
                let most = self.size.replicas_per_broker.max(50);
                json!(self.dice.scale(0, most).max(least))
            }
            (ObjectId::Producer, "partition") => return away,
            (ObjectId::TransactionalClient, "to") => match self.target(so_far.get("from")?.as_str()?) {
                Some(target) => json!(target),
                None => return away,
            },
            // A client that aborts every transaction copies the same messages forever.
            (ObjectId::TransactionalClient, "abort_every") => match self.dice.between(0, 7) {
                1 => json!(0),
                every => json!(every),
            },
            (ObjectId::TransactionalClient, "group") => json!(self.group()),
            // A consumer either subscribes or has manually assigned partitions.
            (ObjectId::Consumer, "topics") if self.dice.one_in(4) => return away,
            (ObjectId::Consumer, "topics") => {
                let mut topics = vec![self.source()];
                let other = self.dice.pick(&self.topics).name.clone();
                if self.dice.one_in(2) && !topics.contains(&other) {
                    topics.push(other);
                }
                json!(topics)
            }
            (ObjectId::Consumer, "group") if so_far.contains_key("topics") => json!(self.group()),
            // A consumer with manual assignment commits to a group of its own.
            (ObjectId::Consumer, "group") if !so_far.contains_key("instances") && self.dice.one_in(2) => {
                json!(format!("of-{}", self.clients.last()?.name))
            }
            (ObjectId::Consumer, "partitions") if !so_far.contains_key("topics") => json!([self.partition()]),
            (ObjectId::Consumer, "from") if !so_far.contains_key("group") => json!("beginning"),
            (ObjectId::Consumer, "group" | "partitions" | "from") => return away,
            (ObjectId::AdminClient, "every") => json!(shapes::durations(&mut self.dice, 300, 5_000)),
            (ObjectId::AdminClient, "command") => json!(commands::without_files(self)),
            (ObjectId::HostileClient, "targets") => json!(["brokers", "controllers"]),
            _ => return None,
        }))
    }
}

impl Words for Land {
    fn word(&mut self, object: ObjectId, key: &str, so_far: &Map<String, Value>) -> Word {
        let known = self.of_cluster(object, key).or_else(|| self.of_client(object, key, so_far));
        known.or_else(|| self.of_step(object, key, so_far)).unwrap_or(Word::Any)
    }

    fn dice(&mut self) -> &mut Dice {
        &mut self.dice
    }
}
